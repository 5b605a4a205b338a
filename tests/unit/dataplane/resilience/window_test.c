#include "dataplane/resilience/window.h"

#include "tests/test.h"

#define LENGTH 1000u

static void the_period_before_counts_as_far_as_it_is_covered(void **state)
{
    static const struct {
        uint64_t now_ns;
        uint64_t sum;
    } steps[] = {{5000, 100}, {5999, 100}, {6000, 100}, {6250, 75}, {6500, 50}, {6999, 0}};
    struct window window = {0};
    window_advance(&window, LENGTH, 5000);
    window.current[1] = 100;
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        window_advance(&window, LENGTH, steps[i].now_ns);
        assert_int_equal(window_sum(&window, 1, LENGTH, steps[i].now_ns), steps[i].sum);
        assert_int_equal(window_sum(&window, 0, LENGTH, steps[i].now_ns), 0);
    }
}

static void a_steady_rate_is_seen_as_it_is(void **state)
{
    struct window window = {0};
    for (uint64_t now_ns = 10000; now_ns < 20000; now_ns++) {
        window_advance(&window, LENGTH, now_ns);
        window.current[0] += now_ns % 10 == 0;
        if (now_ns >= 11000)
            assert_in_range(window_sum(&window, 0, LENGTH, now_ns), 99, 101);
    }
}

static void a_long_pause_forgets_all(void **state)
{
    struct window window = {0};
    window_advance(&window, LENGTH, 5000);
    window.current[0] = 100;
    window_advance(&window, LENGTH, 7000);
    assert_int_equal(window_sum(&window, 0, LENGTH, 7000), 0);
}

static void past_events_count_only_as_far_as_they_are_in_the_window(void **state)
{
    static const struct {
        struct window_events events;
        uint64_t sum;
    } rows[] = {
        {{80, 4500, 5000}, 80}, {{80, 1000, 5000}, 20}, {{80, 0, 3999}, 0}, {{1, 0, 4500}, 1}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct window window = {.began_ns = 0};
        window_add(&window, 0, LENGTH, &rows[i].events, 5000);
        assert_int_equal(window_sum(&window, 0, LENGTH, 5000), rows[i].sum);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(past_events_count_only_as_far_as_they_are_in_the_window),
        cmocka_unit_test(the_period_before_counts_as_far_as_it_is_covered),
        cmocka_unit_test(a_steady_rate_is_seen_as_it_is),
        cmocka_unit_test(a_long_pause_forgets_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
