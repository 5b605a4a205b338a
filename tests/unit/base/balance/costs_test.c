#include "base/balance/costs.h"

#include "tests/unit/base/balance/pick.h"

static struct pick_pool pool;

static const struct balancer_ops *const policies[] = {
    &balance_maglev,      &balance_ring,
    &balance_source_hash, &balance_round_robin,
    &balance_two_choices, &balance_weighted_round_robin,
    &balance_failover,    &balance_least_connections};
#define POLICIES (sizeof(policies) / sizeof(policies[0]))

// Costs are what the pool's members carry; who carries CLOSED is closed.
#define CLOSED UINT64_MAX

struct costs {
    struct balance_costs base;
    uint32_t bound_percent; // 0: none
    uint64_t carried;
    uint32_t asked;
};

static uint64_t cost_of(const struct balance_costs *base, uint32_t index)
{
    struct costs *costs = (struct costs *)base;
    uint64_t load = *pick_load(&pool, index);
    costs->asked++;
    if (load == CLOSED || pool.members[index].weight == 0)
        return BALANCE_CLOSED;
    if (costs->bound_percent > 0) {
        uint64_t shares = 0;
        for (uint32_t i = 0; i < pool.count; i++)
            shares += balance_share(&pool.members[i]);
        if (load >= balance_bound(costs->carried, balance_share(&pool.members[index]), shares,
                                  costs->bound_percent))
            return BALANCE_CLOSED;
    }
    return load + 1;
}

static uint64_t idle_cost_of(const struct balance_costs *base, uint32_t index)
{
    return cost_of(base, index) == BALANCE_CLOSED ? BALANCE_CLOSED : 0;
}

static struct costs costs_of_pool(uint32_t bound_percent)
{
    return (struct costs){.base = {.of = cost_of, .members = pool.count},
                          .bound_percent = bound_percent};
}

static uint32_t pick_by(const struct balancer *balancer, struct costs *costs, uint64_t hash)
{
    const struct balance_request request = {.hash = hash, .cursor = &pool.cursor};
    return balancer_pick_by_cost(balancer, &request, &costs->base);
}

static void nobody_gets_anything_who_is_closed(void **state)
{
    for (size_t p = 0; p < POLICIES; p++) {
        for (uint32_t open = 0; open <= 20; open += 5) {
            pick_pool_init(&pool, 20);
            for (uint32_t m = open; m < 20; m++)
                *pick_load(&pool, m) = CLOSED;
            struct balancer *balancer = pick_build(policies[p], &pool);
            struct costs costs = costs_of_pool(0);
            for (int i = 0; i < 1000; i++) {
                uint32_t picked = pick_by(balancer, &costs, random_next(&pool.random));
                assert_true(open == 0 ? picked == BALANCE_NONE : picked < open);
            }
            balancer_destroy(balancer);
        }
    }
}

static void the_only_one_open_of_many_is_found(void **state)
{
    for (size_t p = 0; p < POLICIES; p++) {
        pick_pool_init(&pool, 1000);
        for (uint32_t m = 0; m < 1000; m++)
            *pick_load(&pool, m) = m == 777 ? 0 : CLOSED;
        struct balancer *balancer = pick_build(policies[p], &pool);
        struct costs costs = costs_of_pool(0);
        for (int i = 0; i < 20; i++)
            assert_int_equal(pick_by(balancer, &costs, random_next(&pool.random)), 777);
        balancer_destroy(balancer);
    }
}

static void where_all_are_open_a_hash_goes_where_it_always_went(void **state)
{
    static const struct balancer_ops *const by_hash[] = {&balance_maglev, &balance_ring};
    for (size_t p = 0; p < 2; p++) {
        pick_pool_init(&pool, 20);
        struct balancer *balancer = pick_build(by_hash[p], &pool);
        struct costs costs = costs_of_pool(0);
        uint32_t moved[20] = {0};
        for (int i = 0; i < 20000; i++) {
            uint64_t hash = random_next(&pool.random);
            uint32_t home = pick_hash(balancer, &pool.cursor, hash);
            assert_int_equal(pick_by(balancer, &costs, hash), home);
            *pick_load(&pool, 7) = CLOSED;
            uint32_t other = pick_by(balancer, &costs, hash);
            assert_int_equal(pick_by(balancer, &costs, hash), other);
            assert_true(home == 7 ? other != 7 : other == home);
            moved[other] += home == 7;
            *pick_load(&pool, 7) = 0;
        }
        // What was its own is spread over all, not given to a neighbour.
        for (uint32_t m = 0; m < 20; m++)
            assert_in_range(moved[m], m == 7 ? 0 : 15, m == 7 ? 0 : 110);
        balancer_destroy(balancer);
    }
}

// The ring is exact. Maglev's table without the member differs in a few entries.
static void a_closed_member_counts_as_absent_for_a_hash(void **state)
{
    static const struct balancer_ops *const by_hash[] = {&balance_ring, &balance_maglev,
                                                         &balance_source_hash};
    static const uint32_t weights[] = {1, 30, 5, 10, 2, 7};
    for (size_t p = 0; p < COUNT_OF(by_hash); p++) {
        pick_pool_init(&pool, COUNT_OF(weights));
        for (uint32_t m = 0; m < pool.count; m++)
            pool.members[m].weight = weights[m];
        struct balancer *all = pick_build(by_hash[p], &pool);
        pool.members[1].weight = pool.members[4].weight = 0;
        struct balancer *fewer = pick_build(by_hash[p], &pool);
        struct costs costs = costs_of_pool(0);
        uint32_t differences = 0;
        for (int i = 0; i < 10000; i++) {
            uint64_t hash = random_next(&pool.random);
            differences += pick_by(all, &costs, hash) != pick_hash(fewer, &pool.cursor, hash);
        }
        assert_in_range(differences, 0, by_hash[p] == &balance_ring ? 0 : 300);
        balancer_destroy(all);
        balancer_destroy(fewer);
    }
}

static void open_members_share_the_part_of_a_closed_one_by_weight(void **state)
{
    static const uint32_t closed_weights[] = {1, 3, 1000};
    for (size_t p = 0; p < POLICIES; p++) {
        for (size_t w = 0; w < COUNT_OF(closed_weights) && policies[p] != &balance_failover; w++) {
            pick_pool_init(&pool, 4);
            pool.members[1].weight = closed_weights[w];
            pool.members[3].weight = policies[p] == &balance_round_robin ? 1 : 2;
            *pick_load(&pool, 1) = CLOSED;
            struct balancer *balancer = pick_build(policies[p], &pool);
            struct costs costs = costs_of_pool(0);
            costs.base.of = idle_cost_of;
            uint32_t picked[4] = {0};
            for (int i = 0; i < 4000; i++)
                picked[pick_by(balancer, &costs, random_next(&pool.random))]++;
            const uint32_t fair = 4000 / (2 + pool.members[3].weight);
            assert_in_range(picked[0], fair * 85 / 100, fair * 115 / 100);
            assert_in_range(picked[2], fair * 85 / 100, fair * 115 / 100);
            balancer_destroy(balancer);
        }
    }
}

static void loads_are_bounded(void **state)
{
    static const struct balancer_ops *const by_hash[] = {&balance_maglev, &balance_ring};
    static const uint32_t percents[] = {105, 125, 200};
    for (size_t p = 0; p < 2; p++) {
        for (size_t c = 0; c < 3; c++) {
            pick_pool_init(&pool, 50);
            pool.members[3].weight = 4;
            struct balancer *balancer = pick_build(by_hash[p], &pool);
            struct costs costs = costs_of_pool(percents[c]);
            for (uint32_t i = 0; i < 10000; i++) { // of a thousand clients
                uint32_t member =
                    pick_by(balancer, &costs, random_below(&pool.random, 1000) << 54 | 99);
                assert_true(member != BALANCE_NONE);
                ++*pick_load(&pool, member);
                costs.carried++;
            }
            for (uint32_t m = 0; m < 50; m++) {
                uint64_t fair = 10000 * pool.members[m].weight / 53;
                assert_in_range(*pick_load(&pool, m), 0, fair * percents[c] / 100 + 2);
            }
            assert_in_range(costs.asked, 10000, 80000);
            balancer_destroy(balancer);
        }
    }
}

static void a_bound_is_never_below_what_is_fair(void **state)
{
    assert_int_equal(balance_bound(0, 1, 10, 125), 1);
    assert_int_equal(balance_bound(7, 1, 10, 125), 1);
    assert_int_equal(balance_bound(8, 1, 10, 125), 2);
    assert_int_equal(balance_bound(99, 1, 10, 125), 13);
    assert_int_equal(balance_bound(99, 5, 10, 125), 63);
    assert_int_equal(balance_bound(UINT64_MAX - 1, 1, 2, 100), 1ull << 63);
}

// By cost a slow member of two is passed over always, not by half.
static void two_choices_of_a_small_pool_are_two(void **state)
{
    pick_pool_init(&pool, 2);
    *pick_load(&pool, 0) = 100;
    struct balancer *balancer = pick_build(&balance_two_choices, &pool);
    struct costs costs = costs_of_pool(0);
    for (int i = 0; i < 1000; i++)
        assert_int_equal(pick_by(balancer, &costs, random_next(&pool.random)), 1);
    // A heavier member bears more.
    balancer_destroy(balancer);
    pool.members[0].weight = 1000;
    balancer = pick_build(&balance_two_choices, &pool);
    uint32_t heavy = 0;
    *pick_load(&pool, 1) = 1;
    for (int i = 0; i < 1000; i++)
        heavy += pick_by(balancer, &costs, random_next(&pool.random)) == 0;
    assert_int_equal(heavy, 1000);
    balancer_destroy(balancer);
}

static void least_requests_are_exact_and_equal_ones_take_turns(void **state)
{
    pick_pool_init(&pool, 10);
    *pick_load(&pool, 4) = CLOSED;
    struct balancer *balancer = pick_build(&balance_least_connections, &pool);
    struct costs costs = costs_of_pool(0);
    for (int i = 0; i < 900; i++)
        ++*pick_load(&pool, pick_by(balancer, &costs, 0));
    for (uint32_t m = 0; m < 10; m++)
        assert_true(*pick_load(&pool, m) == (m == 4 ? CLOSED : 100));
    balancer_destroy(balancer);
}

static uint64_t no_cost(const struct balance_costs *base, uint32_t index)
{
    return 0;
}

static void idle_members_take_turns_by_weight(void **state)
{
    static const uint32_t weights[] = {6, 1, 3};
    pick_pool_init(&pool, 3);
    for (uint32_t m = 0; m < 3; m++)
        pool.members[m].weight = weights[m];
    struct balancer *balancer = pick_build(&balance_least_connections, &pool);
    struct costs costs = {.base = {.of = no_cost, .members = pool.count}};
    uint32_t picked[3] = {0};
    for (int i = 0; i < 100; i++)
        picked[pick_by(balancer, &costs, 0)]++;
    for (uint32_t m = 0; m < 3; m++)
        assert_in_range(picked[m], 10 * weights[m] - 2, 10 * weights[m] + 2);
    balancer_destroy(balancer);
}

static void failover_goes_on_in_order(void **state)
{
    pick_pool_init(&pool, 5);
    struct balancer *balancer = pick_build(&balance_failover, &pool);
    struct costs costs = costs_of_pool(0);
    for (uint32_t m = 0; m < 5; m++) {
        assert_int_equal(pick_by(balancer, &costs, 0), m);
        *pick_load(&pool, m) = CLOSED;
    }
    balancer_destroy(balancer);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nobody_gets_anything_who_is_closed),
        cmocka_unit_test(the_only_one_open_of_many_is_found),
        cmocka_unit_test(where_all_are_open_a_hash_goes_where_it_always_went),
        cmocka_unit_test(a_closed_member_counts_as_absent_for_a_hash),
        cmocka_unit_test(open_members_share_the_part_of_a_closed_one_by_weight),
        cmocka_unit_test(loads_are_bounded),
        cmocka_unit_test(a_bound_is_never_below_what_is_fair),
        cmocka_unit_test(two_choices_of_a_small_pool_are_two),
        cmocka_unit_test(least_requests_are_exact_and_equal_ones_take_turns),
        cmocka_unit_test(idle_members_take_turns_by_weight),
        cmocka_unit_test(failover_goes_on_in_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
