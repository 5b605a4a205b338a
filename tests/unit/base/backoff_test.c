#include "base/backoff.h"

#include "tests/test.h"

static void doubles_up_to_its_limit(void **state)
{
    static const struct {
        uint64_t first_ns, max_ns;
        uint32_t failures;
        uint64_t limit_ns;
    } cases[] = {
        {10, 100, 0, 10},
        {10, 100, 1, 10},
        {10, 100, 2, 20},
        {10, 100, 4, 80},
        {10, 100, 5, 100},
        {10, 100, 64, 100},
        {10, 100, 65, 100},
        {10, 100, UINT32_MAX, 100},
        {200, 100, 1, 100},
        {0, 100, 9, 0},
        {1, UINT64_MAX, 64, 1ull << 63},
        {3, UINT64_MAX, 64, UINT64_MAX},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_int_equal(backoff_limit(cases[i].first_ns, cases[i].max_ns, cases[i].failures),
                         cases[i].limit_ns);
}

static void jitter_is_even_over_its_range(void **state)
{
    struct random random = random_from_seed(3);
    uint32_t full[11] = {0}, half[11] = {0};
    for (int i = 0; i < 11000; i++) {
        full[backoff_full_jitter(10, 100, 1, &random)]++;
        half[backoff_half_jitter(10, 100, 1, &random)]++;
    }
    for (int i = 0; i <= 10; i++) {
        assert_in_range(full[i], 850, 1150);
        assert_in_range(half[i], i < 5 ? 0 : 1650, i < 5 ? 0 : 2050);
    }
}

static void the_next_delay_follows_the_same_series(void **state)
{
    uint64_t delay = 0;
    for (uint32_t failures = 1; failures < 70; failures++) {
        delay = backoff_next(3, UINT64_MAX - 1, delay);
        assert_int_equal(delay, backoff_limit(3, UINT64_MAX - 1, failures));
    }
    assert_int_equal(backoff_next(200, 100, 0), 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(doubles_up_to_its_limit),
        cmocka_unit_test(the_next_delay_follows_the_same_series),
        cmocka_unit_test(jitter_is_even_over_its_range),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
