#include "controlplane/cluster/clock_vote.h"

#include "tests/test.h"

#define TODAY (CLOCK_UNSET_BEFORE_MS + 1000)

static void the_median_of_the_set_clocks_wins(void **state)
{
    struct {
        int64_t times[3];
        uint32_t count;
        int64_t cluster, chosen;
    } rows[] = {
        {{5}, 1, TODAY, 5},
        {{TODAY + 900, TODAY, TODAY + 1}, 3, TODAY + 900, TODAY + 1},
        {{TODAY + 900, TODAY}, 2, TODAY + 1, TODAY},
        {{TODAY - 900, TODAY}, 2, TODAY - 1, TODAY},
        {{5, TODAY, 6}, 3, 5, TODAY},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        assert_int_equal(clock_vote(rows[i].times, rows[i].count, rows[i].cluster), rows[i].chosen);
}

static void a_step_back_counts_but_a_late_heartbeat_does_not(void **state)
{
    struct peer_clock clock = {.is_known = false};
    peer_clock_sample(&clock, TODAY, 0);
    peer_clock_sample(&clock, TODAY + 250, 60000);
    assert_int_equal(clock.offset_ms, TODAY);
    peer_clock_sample(&clock, TODAY + 60000, 60000);
    peer_clock_sample(&clock, 0, 70000);
    assert_int_equal(clock.offset_ms, TODAY);
    peer_clock_sample(&clock, 1000, 71000);
    assert_true(clock.offset_ms == -70000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_median_of_the_set_clocks_wins),
        cmocka_unit_test(a_step_back_counts_but_a_late_heartbeat_does_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
