#include "base/balance/warmup.h"

#include "base/hash/random.h"
#include "tests/test.h"

static void a_share_grows_in_even_steps(void **state)
{
    static const struct {
        uint64_t now_ns;
        uint32_t held_back;
        uint64_t next_ns;
    } rows[] = {
        {5000, 15, 5100}, {5099, 15, 5100}, {5100, 14, 5200}, {5799, 8, 5800},
        {6499, 1, 6500},  {6500, 0, 0},     {99999, 0, 0},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        uint64_t next_ns = 0;
        assert_int_equal(balance_held_back(5000, 1600, rows[i].now_ns, &next_ns),
                         rows[i].held_back);
        assert_int_equal(next_ns, rows[i].next_ns);
    }
}

static void so_many_requests_pass_it_over(void **state)
{
    struct random random = random_from_seed(3);
    uint32_t passed[BALANCE_STEPS] = {0};
    const uint32_t requests = 160000;
    for (uint32_t i = 0; i < requests; i++) {
        uint64_t hash = random_next(&random);
        for (uint32_t held = 0; held < BALANCE_STEPS; held++) {
            bool passes = balance_passes_over(held, hash);
            passed[held] += passes;
            assert_true(held == 0 || passes || !balance_passes_over(held - 1, hash));
        }
    }
    for (uint32_t held = 0; held < BALANCE_STEPS; held++) {
        uint32_t fair = requests / BALANCE_STEPS * held;
        assert_in_range(passed[held], fair - fair / 20, fair + fair / 20);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_share_grows_in_even_steps),
        cmocka_unit_test(so_many_requests_pass_it_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
