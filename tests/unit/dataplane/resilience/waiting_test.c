#include "dataplane/resilience/waiting.h"

#include <string.h>

#include "base/hash/random.h"
#include "tests/test.h"

#define MS 1000000ull

static const struct waiting_limits limits = {
    .entries = 6,
    .time_ns = {1000 * MS, 500 * MS, 200 * MS},
    .standing_ns = 100 * MS,
    .standing_time_ns = 20 * MS,
};

// Requests are named by letters: capitals are important, digits are not. Of one client are those
// whose letters are 16 apart in the alphabet of characters: 'a' and 'q', 'b' and 'r'.
static struct waiting_entry entries[128];

static char name_of(const struct waiting_entry *entry)
{
    return entry ? (char)(entry - entries) : '-';
}

static char add(struct waiting *waiting, char name, uint64_t now_ms)
{
    enum waiting_priority priority = name >= 'a'   ? WAITING_NORMAL
                                     : name >= 'A' ? WAITING_HIGH
                                                   : WAITING_LOW;
    entries[(uint8_t)name].since_ns = now_ms * MS;
    return name_of(waiting_add(waiting, &limits, &entries[(uint8_t)name], priority, (uint8_t)name,
                               now_ms * MS));
}

static void add_all(struct waiting *waiting, const char *names, uint64_t now_ms)
{
    for (; *names; names++)
        assert_int_equal(add(waiting, *names, now_ms), '-');
}

static void assert_served(struct waiting *waiting, const char *names, uint64_t now_ms)
{
    char served[32] = "";
    for (size_t i = 0; i <= strlen(names); i++)
        served[i] = name_of(waiting_take(waiting, &limits, now_ms * MS));
    served[strlen(names) + 1] = '\0';
    assert_int_equal(served[strlen(names)], '-');
    served[strlen(names)] = '\0';
    assert_string_equal(served, names);
    assert_int_equal(waiting->count, 0);
}

static void serves_the_important_first_and_clients_in_turn(void **state)
{
    static const struct {
        const char *come, *served;
    } cases[] = {
        {"", ""},       {"abc", "abc"}, {"1aA", "Aa1"}, {"1aA2bB", "ABab12"},
        {"aqb", "abq"}, // q is a's second
        {"bra", "abr"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct waiting waiting = {0};
        add_all(&waiting, cases[i].come, 0);
        assert_served(&waiting, cases[i].served, 0);
    }
}

static void nobody_is_passed_over_for_ever(void **state)
{
    struct waiting waiting = {0};
    char served[20] = "";
    add_all(&waiting, "1aA", 0);
    for (size_t i = 0; i + 1 < sizeof(served); i++) {
        served[i] = name_of(waiting_take(&waiting, &limits, 0));
        add(&waiting, served[i], 0); // there are always more
    }
    assert_string_equal(served, "AAAAAAAAa1AAAAAAAa1");
}

static void a_full_queue_pushes_out_the_least_important(void **state)
{
    static const struct {
        const char *waiting;
        char comes, leaves;
    } cases[] = {
        {"abcde1", 'f', '1'}, {"abcde1", 'A', '1'}, {"abcdef", '1', '1'}, {"ABCDEF", 'a', 'a'},
        {"aqbcde", 'f', 'q'}, {"bcdeaq", 'A', 'q'}, {"bcdefa", 'q', 'q'},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct waiting waiting = {0};
        add_all(&waiting, cases[i].waiting, 0);
        assert_int_equal(add(&waiting, cases[i].comes, 1), cases[i].leaves);
        assert_int_equal(waiting.count, limits.entries);
    }
}

static char expires(struct waiting *waiting, uint64_t now_ms)
{
    return name_of(waiting_expire(waiting, &limits, now_ms * MS));
}

static void nobody_waits_longer_than_his_priority_may(void **state)
{
    // Without the rule for standing queues.
    struct waiting_limits patient = limits;
    patient.standing_ns = 1000000 * MS;
    struct waiting waiting = {0};
    add_all(&waiting, "Aa1", 5000);
    static const struct {
        uint64_t after_ms;
        char name;
    } steps[] = {{200, '1'}, {500, 'a'}, {1000, 'A'}};
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        uint64_t at_ns = (5000 + steps[i].after_ms) * MS;
        assert_null(waiting_expire(&waiting, &patient, at_ns - 1));
        assert_int_equal(name_of(waiting_expire(&waiting, &patient, at_ns)), steps[i].name);
        assert_null(waiting_expire(&waiting, &patient, at_ns));
    }
}

static void a_standing_queue_serves_the_newest_and_sheds_the_others(void **state)
{
    struct waiting waiting = {0};
    add_all(&waiting, "aqcde", 5000);
    for (size_t name = 'c'; name <= 'e'; name++)
        waiting_remove(&waiting, &entries[name]);
    add_all(&waiting, "b", 5085);
    assert_int_equal(expires(&waiting, 5099), '-');
    assert_int_equal(expires(&waiting, 5100), 'a');
    assert_int_equal(expires(&waiting, 5100), 'q');
    assert_int_equal(expires(&waiting, 5104), '-');
    add_all(&waiting, "r", 5104); // of the client of b, and newer
    assert_served(&waiting, "rb", 5104);
    // Once empty it is a buffer again.
    add_all(&waiting, "br", 5200);
    assert_int_equal(expires(&waiting, 5299), '-');
    assert_served(&waiting, "br", 5299);
}

// Two clients each send their next request when the last one is served.
static void a_queue_with_short_waits_keeps_its_order(void **state)
{
    struct waiting waiting = {0};
    add_all(&waiting, "aq", 0); // one lane, so only the order decides
    for (uint64_t now_ms = 5, turn = 0; now_ms < 1000; now_ms += 5, turn++) {
        assert_int_equal(expires(&waiting, now_ms), '-');
        char name = name_of(waiting_take(&waiting, &limits, now_ms * MS));
        assert_int_equal(name, "aq"[turn % 2]);
        assert_int_equal(add(&waiting, name, now_ms), '-');
    }
}

// Each request waits 60 ms, which is long. One client in twenty gives up.
static void a_queue_that_serves_nearly_all_in_time_refuses_none(void **state)
{
    struct waiting waiting = {0};
    add_all(&waiting, "aq", 0);
    for (uint64_t turn = 1; turn < 200; turn++) {
        assert_int_equal(expires(&waiting, 30 * turn), '-');
        add(&waiting, name_of(waiting_take(&waiting, &limits, 30 * turn * MS)), 30 * turn);
        if (turn % 20 == 0) {
            add(&waiting, 'b', 30 * turn);
            waiting_remove(&waiting, &entries['b']);
        }
    }
}

static void who_leaves_is_not_served(void **state)
{
    struct waiting waiting = {0};
    add_all(&waiting, "aqbrc", 0);
    waiting_remove(&waiting, &entries['q']);
    waiting_remove(&waiting, &entries['b']);
    waiting_remove(&waiting, &entries['c']);
    assert_served(&waiting, "ar", 0);
}

// Whatever happens, each entry leaves once, and by age within its priority where time is over.
static void counts_stay_right_over_many_steps(void **state)
{
    struct random random = random_from_seed(9);
    struct waiting waiting = {0};
    bool waits[128] = {false};
    uint32_t count = 0;
    for (uint64_t now_ms = 0; now_ms < 100000; now_ms++) {
        uint8_t name = (uint8_t)('0' + random_below(&random, 70));
        struct waiting_entry *left = NULL;
        if (!waits[name]) {
            waits[name] = true;
            count++;
            entries[name].since_ns = now_ms * MS;
            left = waiting_add(&waiting, &limits, &entries[name], name % WAITING_PRIORITIES, name,
                               now_ms * MS);
        } else if (random_below(&random, 2)) {
            waiting_remove(&waiting, &entries[name]);
            left = &entries[name];
        } else {
            left = random_below(&random, 2) ? waiting_take(&waiting, &limits, now_ms * MS)
                                            : waiting_expire(&waiting, &limits, now_ms * MS);
        }
        if (left) {
            assert_true(waits[left - entries]);
            waits[left - entries] = false;
            count--;
        }
        assert_int_equal(waiting.count, count);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(serves_the_important_first_and_clients_in_turn),
        cmocka_unit_test(nobody_is_passed_over_for_ever),
        cmocka_unit_test(a_full_queue_pushes_out_the_least_important),
        cmocka_unit_test(nobody_waits_longer_than_his_priority_may),
        cmocka_unit_test(a_standing_queue_serves_the_newest_and_sheds_the_others),
        cmocka_unit_test(a_queue_with_short_waits_keeps_its_order),
        cmocka_unit_test(a_queue_that_serves_nearly_all_in_time_refuses_none),
        cmocka_unit_test(who_leaves_is_not_served),
        cmocka_unit_test(counts_stay_right_over_many_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
