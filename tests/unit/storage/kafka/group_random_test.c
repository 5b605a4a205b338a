// Consumers that do anything at any time, over a log that is slow, fails and restarts. Whatever the
// seed: a generation has one leader, its members agree on it and share no part, nobody waits longer
// than the timeouts say, what was committed stays, and in the end nothing is left.
#include "tests/test.h"
#include "tests/unit/storage/kafka/groups_lab.h"

#include <string.h>

#include "base/hash/random.h"
#include "base/os/clock.h"

#define RUNS         200
#define STEPS        600
#define CONSUMERS    6u
#define STORE_MS     2000 // the log is not slower
#define REBALANCE_MS 20000
#define WEEK_MS      (7 * 24 * 3600 * 1000ll)

static struct lab lab;
static struct random dice;
static struct consumer consumers[CONSUMERS];
static int64_t committed[CONSUMERS]; // by each in its own partition; -1: none
static int64_t attempted[CONSUMERS]; // the last one, which may or may not have been stored

static bool one_in(uint64_t count)
{
    return random_below(&dice, count) == 0;
}

static void renew(uint32_t i)
{
    static const char *const names[] = {"a", "b", "c", "d", "e", "f"};
    static const char *const instances[] = {NULL, NULL, NULL, "i", "j", NULL};
    lab_vanish(&consumers[i]);
    consumers[i] = lab_consumer(&lab, names[i]);
    consumers[i].instance = instances[i];
    consumers[i].rebalance_ms = REBALANCE_MS;
    consumers[i].join_version = one_in(2) ? 9 : 3 + 2 * (instances[i] != NULL);
    consumers[i].protocols[1] = one_in(2) ? "sticky" : NULL;
}

// As far as it knows.
static bool is_member(const struct consumer *consumer)
{
    return consumer->generation > 0 && consumer->id[0] && !consumer->waits && !consumer->error;
}

static void check_waiting(const struct consumer *consumer)
{
    uint64_t limit_ms = REBALANCE_MS + STORE_MS + 10;
    if (consumer->waits)
        assert_true(lab.now.monotonic_ns - consumer->asked_ns <=
                    limit_ms * NANOSECONDS_PER_MILLISECOND);
}

static void check_pair(const struct consumer *a, const struct consumer *b)
{
    if (!is_member(a) || !is_member(b) || a->generation != b->generation ||
        !strstr(lab.text, a->id) || !strstr(lab.text, b->id))
        return;
    assert_false(a->leads && b->leads);
    assert_string_equal(a->protocol, b->protocol);
    assert_false(a->part[0] && strcmp(a->part, b->part) == 0);
}

// Who does not know yet that he was left behind learns it when he next asks.
static void check_all(void)
{
    struct span id = span_of("g", 1);
    struct kafka_describe_groups_request request = {.groups = {&id, 1}};
    bool was_slow = lab.is_slow;
    lab.is_slow = true;
    lab_ask(&lab, KAFKA_DESCRIBE_GROUPS, 5, &request);
    lab.is_slow = was_slow;
    for (uint32_t i = 0; i < CONSUMERS; i++) {
        check_waiting(&consumers[i]);
        for (uint32_t j = 0; j < i; j++)
            check_pair(&consumers[i], &consumers[j]);
    }
}

static void check_offset(uint32_t i)
{
    int64_t offset = lab_offset(&lab, "g", (int32_t)i);
    assert_true(offset == committed[i] || offset == attempted[i]);
    committed[i] = offset;
}

static void commit(uint32_t i)
{
    struct consumer *consumer = &consumers[i];
    bool was_slow = lab.is_slow;
    lab.is_slow = false;
    attempted[i]++;
    if (lab_commit(consumer, (int32_t)i, attempted[i]) == KAFKA_ERROR_NONE)
        committed[i] = attempted[i];
    assert_int_equal(lab_offset(&lab, "g", (int32_t)i), committed[i]);
    lab.is_slow = was_slow;
}

// What a consumer does next if it does what it should.
static void go_on(struct consumer *consumer)
{
    if (consumer->error || consumer->generation == 0) {
        consumer->part[0] = '\0';
        lab_join(consumer);
    } else if (consumer->asks == KAFKA_JOIN_GROUP) {
        lab_sync(consumer);
    } else {
        lab_heartbeat(consumer);
    }
}

static void restart(void)
{
    for (uint32_t i = 0; i < CONSUMERS; i++)
        if (consumers[i].waits) {
            lab_vanish(&consumers[i]);
            consumers[i].error = LAB_CLOSED;
        }
    lab_restart(&lab, NULL);
    for (uint32_t i = 0; i < CONSUMERS; i++)
        check_offset(i);
}

static void act(uint32_t i)
{
    struct consumer *consumer = &consumers[i];
    if (one_in(40) || consumer->error == KAFKA_ERROR_FENCED_INSTANCE_ID) {
        renew(i);
    } else if (consumer->waits) {
        return;
    } else if (one_in(30) && consumer->id[0]) {
        lab_leave(consumer);
        renew(i);
    } else if (one_in(5) && is_member(consumer)) {
        commit(i);
    } else {
        go_on(consumer);
    }
}

static void step(void)
{
    if (one_in(10))
        lab.is_slow = !lab.is_slow;
    if (one_in(100))
        lab.is_failing = !lab.is_failing;
    if (one_in(200))
        restart();
    act((uint32_t)random_below(&dice, CONSUMERS));
    check_all();
    if (!one_in(3))
        return;
    lab_pass(&lab, (int64_t)random_below(&dice, STORE_MS));
    lab_store(&lab);
    check_all();
}

static void check_nothing_is_left(void)
{
    lab.is_slow = lab.is_failing = false;
    lab_store(&lab);
    for (uint32_t i = 0; i < CONSUMERS; i++)
        lab_vanish(&consumers[i]);
    lab_pass(&lab, WEEK_MS + 600000);
    assert_int_equal(groups_figures(lab.groups)->members, 0);
    assert_int_equal(groups_figures(lab.groups)->groups, 0);
    assert_int_equal(groups_figures(lab.groups)->memory_bytes, 0);
}

static void test_any_order_of_events(void **state)
{
    uint64_t rebalances = 0;
    for (uint64_t seed = 1; seed <= RUNS; seed++) {
        print_message("seed %llu\n", (unsigned long long)seed);
        lab_start(&lab, NULL);
        dice = random_from_seed(seed);
        for (uint32_t i = 0; i < CONSUMERS; i++) {
            consumers[i] = (struct consumer){0};
            renew(i);
            committed[i] = attempted[i] = -1;
        }
        for (int i = 0; i < STEPS; i++)
            step();
        rebalances += groups_figures(lab.groups)->rebalances;
        check_nothing_is_left();
        lab_stop(&lab);
    }
    assert_true(rebalances > 2 * RUNS); // since the last restart of each
}

// Wherever it runs out, the others go on, and what is no longer needed is given back.
static void test_short_of_memory(void **state)
{
    int runs = 0, short_ones = 0;
    for (uint64_t bytes = 0; bytes < 60000; bytes += 300) {
        struct groups_options options = lab_options();
        options.memory_bytes_max = bytes;
        lab_start(&lab, NULL);
        lab_restart(&lab, &options);
        dice = random_from_seed(bytes + 1);
        for (uint32_t i = 0; i < CONSUMERS; i++) {
            consumers[i] = (struct consumer){0};
            renew(i);
        }
        for (int i = 0; i < STEPS; i++) {
            struct consumer *consumer = &consumers[random_below(&dice, CONSUMERS)];
            if (!consumer->waits && one_in(3))
                lab_commit(consumer, (int32_t)random_below(&dice, 100), i);
            else if (!consumer->waits)
                go_on(consumer);
            lab_pass(&lab, (int64_t)random_below(&dice, 500));
        }
        runs++;
        short_ones += groups_figures(lab.groups)->memory_refused > 0;
        check_nothing_is_left();
        lab_stop(&lab);
    }
    assert_true(0 < short_ones && short_ones < runs);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_order_of_events),
        cmocka_unit_test(test_short_of_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
