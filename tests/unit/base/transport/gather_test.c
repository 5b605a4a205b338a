#include "base/transport/gather.h"
#include "tests/test.h"

static void the_window_follows_the_load(void **state)
{
    static const struct {
        uint64_t events_per_ms;
        uint32_t transfers;
        bool has_slow_servers;
        uint64_t window_us;
    } cases[] = {
        {80, 1, false, 50},  {80, 64, true, 50}, {79, 7, true, 0},
        {79, 8, false, 100}, {40, 8, true, 100}, {39, 8, false, 0},
        {39, 8, true, 200},  {20, 8, true, 200}, {19, 500, true, 0},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        const struct gather_load load = {NANOSECONDS_PER_MILLISECOND, cases[i].events_per_ms,
                                         cases[i].transfers, cases[i].has_slow_servers};
        assert_int_equal(gather_window_ns(load), cases[i].window_us * NANOSECONDS_PER_MICROSECOND);
    }
}

static void only_sustained_load_waits(void **state)
{
    const struct gather_load busy = {NANOSECONDS_PER_MILLISECOND, 100, 64, true};
    const struct gather_load light = {NANOSECONDS_PER_MILLISECOND, 20, 1, false};
    uint64_t busy_ns = 0;
    for (int ms = 0; ms < 1000; ms++)
        assert_int_equal(gather_update(&busy_ns, ms % 40 < 10 ? busy : light), 0);
    for (int ms = 0; ms < 1000; ms++)
        gather_update(&busy_ns, ms % 2 ? busy : light);
    assert_int_equal(gather_update(&busy_ns, busy), GATHER_NS);
    for (int ms = 0; ms < 40; ms++)
        assert_int_equal(gather_update(&busy_ns, light), 0);
    assert_int_equal(gather_update(&busy_ns, busy), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_window_follows_the_load),
                                       cmocka_unit_test(only_sustained_load_waits)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
