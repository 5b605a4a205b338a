#include "dataplane/balance/groups.h"

#include "base/hash/random.h"
#include "tests/unit/base/balance/pick.h"

#define PICKS 100000u

// What Envoy's documentation gives as examples, and edges.
static void what_is_too_much_for_a_group_overflows(void **state)
{
    static const struct {
        uint32_t count;
        struct balance_group groups[3];
        uint32_t percents[3];
    } cases[] = {
        {1, {{10, 10}}, {100}},
        {2, {{100, 100}, {100, 100}}, {100, 0}},
        {2, {{72, 100}, {72, 100}}, {100, 0}},
        {2, {{71, 100}, {71, 100}}, {99, 1}},
        {2, {{50, 100}, {50, 100}}, {70, 30}},
        {2, {{25, 100}, {100, 100}}, {35, 65}},
        {2, {{25, 100}, {25, 100}}, {50, 50}},
        {2, {{0, 100}, {1, 100}}, {0, 100}},
        {3, {{25, 100}, {25, 100}, {100, 100}}, {35, 35, 30}},
        {3, {{5, 100}, {0, 0}, {5, 100}}, {50, 0, 50}},
        {3, {{0, 100}, {0, 100}, {0, 100}}, {100, 0, 0}},
    };
    struct random random = random_from_seed(4);
    for (size_t c = 0; c < sizeof(cases) / sizeof(cases[0]); c++) {
        const struct balance_groups shares =
            balance_groups_share(cases[c].groups, cases[c].count, BALANCE_OVERPROVISIONING);
        uint32_t picked[BALANCE_GROUPS_MAX] = {0};
        for (uint32_t i = 0; i < PICKS; i++)
            picked[balance_groups_pick(&shares, random_next(&random))]++;
        for (uint32_t g = 0; g < 3; g++) {
            uint32_t fair = cases[c].percents[g] * (PICKS / 100);
            uint32_t off = fair > 0 && fair < PICKS ? PICKS / 100 : 0;
            assert_in_range(picked[g], fair - off, fair + off);
        }
    }
}

static void the_last_of_all_groups_can_be_reached(void **state)
{
    struct balance_group groups[BALANCE_GROUPS_MAX] = {0};
    groups[BALANCE_GROUPS_MAX - 1] = (struct balance_group){UINT32_MAX, UINT32_MAX};
    const struct balance_groups shares =
        balance_groups_share(groups, BALANCE_GROUPS_MAX, BALANCE_OVERPROVISIONING);
    for (uint64_t i = 0; i < 1000; i++)
        assert_int_equal(balance_groups_pick(&shares, i), BALANCE_GROUPS_MAX - 1);
    const struct balance_groups nothing_known = {.last = 0};
    assert_int_equal(balance_groups_pick(&nothing_known, 12345), 0);
}

// The hash that chose a group chooses a member in it, too: all must get their part.
static void a_group_knows_all_of_its_members(void **state)
{
    static struct pick_pool pool;
    static const struct balance_group groups[] = {{50, 100}, {10, 10}};
    static const struct balancer_ops *const policies[] = {&balance_maglev, &balance_two_choices};
    const struct balance_groups shares = balance_groups_share(groups, 2, BALANCE_OVERPROVISIONING);
    for (size_t p = 0; p < 2; p++) {
        pick_pool_init(&pool, 10);
        struct balancer *balancer = pick_build(policies[p], &pool);
        uint32_t picked[10] = {0}, all = 0;
        for (uint32_t i = 0; i < PICKS; i++) {
            struct random before = pool.random;
            uint32_t member = pick_next(balancer, &pool);
            if (balance_groups_pick(&shares, random_next(&before)) == 1) {
                picked[member]++;
                all++;
            }
        }
        for (uint32_t m = 0; m < 10; m++)
            assert_in_range(picked[m], all / 10 - all / 80, all / 10 + all / 80);
        balancer_destroy(balancer);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_too_much_for_a_group_overflows),
        cmocka_unit_test(the_last_of_all_groups_can_be_reached),
        cmocka_unit_test(a_group_knows_all_of_its_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
