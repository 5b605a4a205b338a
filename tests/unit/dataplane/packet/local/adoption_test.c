// Nodes on one simulated link, of which one owns a local address and the others may adopt it.
#include "dataplane/packet/local/adoption.h"

#include "base/hash/random.h"
#include "base/os/clock.h"
#include "tests/test.h"

#define SURVIVORS 3
#define OWNER     SURVIVORS
#define TICK_MS   10

// A message takes one tick, so those of one tick cross each other.
struct link {
    struct adoption nodes[SURVIVORS];
    enum adoption_action sent[SURVIVORS + 1];
    bool owner_lives;
    int cached; // the node whose announcement the servers heard last
    uint64_t now_ns;
    struct random random;
};

static bool answers(const struct link *link, int node)
{
    return node == OWNER ? link->owner_lives : link->nodes[node].state == ADOPTION_ADOPTED;
}

static int count_adopters(const struct link *link)
{
    int count = 0;
    for (int node = 0; node < SURVIVORS; node++)
        count += answers(link, node);
    return count;
}

static void tick(struct link *link)
{
    enum adoption_action next[SURVIVORS + 1] = {ADOPTION_WAIT};
    link->now_ns += TICK_MS * NANOSECONDS_PER_MILLISECOND;
    for (int from = 0; from <= OWNER; from++) {
        if (link->sent[from] == ADOPTION_ANNOUNCE)
            link->cached = from;
        for (int to = 0; to <= OWNER; to++) {
            if (to != from && link->sent[from] == ADOPTION_PROBE && answers(link, to))
                next[to] = ADOPTION_ANNOUNCE;
            if (to != from && link->sent[from] == ADOPTION_ANNOUNCE && to != OWNER)
                adoption_yield(&link->nodes[to], link->now_ns, random_next(&link->random));
        }
    }
    for (int node = 0; node <= OWNER; node++) {
        if (node != OWNER && next[node] == ADOPTION_WAIT)
            next[node] =
                adoption_step(&link->nodes[node], link->now_ns, random_next(&link->random));
        link->sent[node] = next[node];
    }
}

static void run_for(struct link *link, int ms)
{
    for (; ms > 0; ms -= TICK_MS)
        tick(link);
}

static void set_silent(struct link *link, int nodes, bool silent)
{
    for (int node = 0; node < nodes; node++)
        adoption_set_silent(&link->nodes[node], silent, link->now_ns);
}

static struct link link_of(uint64_t seed, bool owner_lives)
{
    return (struct link){
        .owner_lives = owner_lives, .cached = OWNER, .random = random_from_seed(seed)};
}

static void test_a_living_owner_keeps_its_address_until_it_dies(void **state)
{
    struct link link = link_of(1, true);
    set_silent(&link, SURVIVORS, true);
    for (int i = 0; i < 1000; i++) {
        tick(&link);
        assert_int_equal(count_adopters(&link), 0);
    }
    link.owner_lives = false;
    run_for(&link, 3000);
    assert_int_equal(count_adopters(&link), 1);
}

static void test_an_unanswered_address_is_adopted_after_the_probes(void **state)
{
    struct link link = link_of(1, false);
    run_for(&link, 2000);
    set_silent(&link, 1, true);
    run_for(&link, 270);
    assert_int_equal(count_adopters(&link), 0);
    run_for(&link, 130);
    assert_int_equal(count_adopters(&link), 1);
    assert_int_equal(link.cached, 0);
}

// The owner never announces by itself here, as after a stall.
static void test_the_servers_return_to_the_owner(void **state)
{
    for (int silent = 0; silent <= 1; silent++) {
        struct link link = link_of(1, false);
        set_silent(&link, 1, true);
        run_for(&link, 5000);
        link.owner_lives = true;
        set_silent(&link, 1, silent);
        assert_int_equal(count_adopters(&link), silent);
        run_for(&link, silent ? 1100 : 30);
        assert_int_equal(count_adopters(&link), 0);
        assert_int_equal(link.cached, OWNER);
    }
}

static void test_survivors_settle_on_one_adopter(void **state)
{
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct link link = link_of(seed, false);
        set_silent(&link, SURVIVORS, true);
        run_for(&link, 5000);
        for (int i = 0; i < 500; i++) {
            tick(&link);
            assert_int_equal(count_adopters(&link), 1);
            assert_true(answers(&link, link.cached));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_living_owner_keeps_its_address_until_it_dies),
        cmocka_unit_test(test_an_unanswered_address_is_adopted_after_the_probes),
        cmocka_unit_test(test_the_servers_return_to_the_owner),
        cmocka_unit_test(test_survivors_settle_on_one_adopter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
