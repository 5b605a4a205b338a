#include "dataplane/resilience/budget.h"

#include "tests/test.h"

#define S 1000000000ull

static const struct budget_limits limits = {
    .window_ns = 10 * S, .percent = 20, .per_second_min = 2};

static uint32_t retries_of(struct budget *budget, uint32_t wanted, uint64_t now_ns)
{
    uint32_t granted = 0;
    for (uint32_t i = 0; i < wanted; i++)
        granted += budget_retry(budget, &limits, now_ns);
    return granted;
}

static void retries_are_a_part_of_requests_and_a_few_besides(void **state)
{
    struct budget budget = {0};
    assert_int_equal(retries_of(&budget, 1000, 100 * S), 20); // two a second over the window
    for (int i = 0; i < 1000; i++)
        budget_add_requests(&budget, &limits, &(struct window_events){1, 100 * S, 100 * S},
                            100 * S);
    assert_int_equal(retries_of(&budget, 1000, 100 * S), 200);
    assert_int_equal(retries_of(&budget, 1000, 109 * S), 0);
    assert_int_equal(retries_of(&budget, 1000, 120 * S), 20);
}

static void a_pool_that_fails_always_gets_a_fifth_more(void **state)
{
    struct budget budget = {0};
    uint32_t retries = 0;
    for (uint64_t i = 0; i < 60000; i++) { // a thousand a second, each wants three more tries
        uint64_t now_ns = 100 * S + i * S / 1000;
        budget_add_requests(&budget, &limits, &(struct window_events){1, now_ns, now_ns}, now_ns);
        retries += retries_of(&budget, 3, now_ns);
    }
    assert_in_range(retries, 12000, 12500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(retries_are_a_part_of_requests_and_a_few_besides),
        cmocka_unit_test(a_pool_that_fails_always_gets_a_fifth_more),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
