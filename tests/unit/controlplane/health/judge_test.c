#include "tests/test.h"

#include "base/os/clock.h"
#include "controlplane/health/judge.h"

#define SECOND ((uint64_t)NANOSECONDS_PER_SECOND)

static const struct config_health how = {.interval_ns = 2 * SECOND, .rise = 2, .fall = 3};

// A row of checks, + good and - failed, and the state after each.
struct row {
    const char *checks;
    const char *states;
};

static const struct row rows[] = {
    {"+++", "UUU"},         {"---+", "??DD"},       {"--+", "??U"},
    {"+--+--+", "UUUUUUU"}, {"+---+-+", "UUUDDDD"}, {"+---++-", "UUUDDUU"},
};

static void changes_after_enough_checks_in_a_row(void **state)
{
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct judge judge = {.state = HEALTH_UNKNOWN};
        for (size_t j = 0; rows[i].checks[j]; j++) {
            enum health_state before = judge.state;
            bool changed = judge_take(&judge, &how, rows[i].checks[j] == '+');
            assert_int_equal(changed, judge.state != before);
            assert_int_equal("?UD"[judge.state], rows[i].states[j]);
        }
    }
}

static void assert_between(uint64_t value, uint64_t least, uint64_t most)
{
    assert_true(value >= least && value <= most);
}

static void asks_more_often_while_something_changes(void **state)
{
    struct random random = random_from_seed(1);
    struct judge judge = {.state = HEALTH_UNKNOWN};
    uint64_t least = UINT64_MAX, most = 0;
    for (int i = 0; i < 1000; i++) {
        assert_between(judge_first_ns(&how, &random), 0, SECOND / 2);
        judge = (struct judge){.state = HEALTH_UNKNOWN};
        assert_between(judge_pause_ns(&judge, &how, &random, 0), SECOND * 11 / 20,
                       SECOND * 12 / 20);
        judge_take(&judge, &how, true);
        uint64_t pause = judge_pause_ns(&judge, &how, &random, 0);
        least = pause < least ? pause : least;
        most = pause > most ? pause : most;
        judge_take(&judge, &how, false);
        assert_between(judge_pause_ns(&judge, &how, &random, 0), SECOND * 11 / 20,
                       SECOND * 12 / 20);
    }
    assert_between(least, SECOND * 22 / 10, SECOND * 222 / 100);
    assert_between(most, SECOND * 238 / 100, SECOND * 24 / 10);
    struct config_health steady = how;
    steady.fast_interval_ns = 3 * SECOND;
    assert_between(judge_pause_ns(&judge, &steady, &random, 0), SECOND * 33 / 10, SECOND * 36 / 10);
    steady.down_interval_ns = 10 * SECOND;
    judge = (struct judge){.state = HEALTH_DOWN};
    assert_between(judge_pause_ns(&judge, &steady, &random, 0), 11 * SECOND, 12 * SECOND);
    judge_take(&judge, &steady, true);
    assert_between(judge_pause_ns(&judge, &steady, &random, 0), SECOND * 33 / 10, SECOND * 36 / 10);
}

static void finds_out_soon_though_it_asks_seldom(void **state)
{
    const struct config_health seldom = {.interval_ns = 3600 * SECOND, .rise = 2, .fall = 3};
    struct random random = random_from_seed(1);
    struct judge judge = {.state = HEALTH_UNKNOWN};
    assert_between(judge_first_ns(&seldom, &random), 0, SECOND);
    judge_take(&judge, &seldom, false);
    assert_between(judge_pause_ns(&judge, &seldom, &random, 0), SECOND, 2 * SECOND);
    judge_take(&judge, &seldom, true);
    assert_between(judge_pause_ns(&judge, &seldom, &random, 0), 3600 * SECOND, 4320 * SECOND);
}

static void checks_share_wakeups_within_their_jitter(void **state)
{
    struct random random = random_from_seed(1);
    const struct judge up = {.state = HEALTH_UP};
    for (int i = 0; i < 10000; i++) {
        const uint64_t now_ns = random_below(&random, 1000 * SECOND);
        const uint64_t tenth_ns = (10 + random_below(&random, 100)) * NANOSECONDS_PER_MILLISECOND;
        const struct config_health often = {.interval_ns = 10 * tenth_ns};
        const uint64_t pause_ns = judge_pause_ns(&up, &often, &random, now_ns);
        assert_between(pause_ns, 11 * tenth_ns, 12 * tenth_ns);
        if (often.interval_ns >= SECOND / 5)
            assert_int_equal((now_ns + pause_ns) % (SECOND * 16 / 1000), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(changes_after_enough_checks_in_a_row),
        cmocka_unit_test(asks_more_often_while_something_changes),
        cmocka_unit_test(checks_share_wakeups_within_their_jitter),
        cmocka_unit_test(finds_out_soon_though_it_asks_seldom),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
