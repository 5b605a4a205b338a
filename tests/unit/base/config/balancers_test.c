// Compares the traits of every balancer in the tables with what it does.
#include "base/config/balancers.h"

#include "tests/unit/base/balance/pick.h"

#define PICKS   256
#define MEMBERS 8

// The inputs of a series of picks. Each field changes one of them.
struct inputs {
    uint64_t hash_seed;
    uint32_t extra_weight, load, table_size;
};

struct picks {
    uint32_t members[PICKS];
    uint64_t turns;
};

static struct picks pick_series(const struct balancer_ops *ops, struct inputs inputs)
{
    static struct pick_pool pool;
    pick_pool_init(&pool, MEMBERS);
    pool.random = random_from_seed(inputs.hash_seed);
    pool.members[1].weight += inputs.extra_weight;
    for (uint32_t i = 0; i < MEMBERS; i++)
        *pick_load(&pool, i) = 1 + (i == 0 ? inputs.load : 0);
    struct balancer *balancer;
    const struct balance_params params = {.key = {1, 2}, .table_size = inputs.table_size};
    assert_int_equal(ops->create(pool.members, MEMBERS, params, &balancer), ERROR_NONE);
    assert_ptr_equal(balancer->ops, ops);
    struct picks picks;
    for (uint32_t i = 0; i < PICKS; i++)
        picks.members[i] = pick_next(balancer, &pool);
    picks.turns = pool.cursor.next;
    balancer_destroy(balancer);
    return picks;
}

static bool depends_on(const struct balancer_ops *ops, struct inputs changed)
{
    const struct picks usual = pick_series(ops, (struct inputs){0});
    const struct picks other = pick_series(ops, changed);
    return memcmp(usual.members, other.members, sizeof(usual.members)) != 0;
}

static void assert_trait(const struct balancer_ops *ops, const char *trait, bool declared,
                         bool seen)
{
    if (declared != seen)
        fail_msg("%s: `%s` is %d, but its picks say %d", ops->name, trait, declared, seen);
}

static void assert_traits(const struct balancer_ops *ops)
{
    const bool by_turn = pick_series(ops, (struct inputs){0}).turns > 0;
    const bool by_load = depends_on(ops, (struct inputs){.load = 100});
    assert_trait(ops, "by_turn", ops->by_turn, by_turn);
    assert_trait(ops, "by_load", ops->by_load, by_load);
    assert_trait(ops, "by_hash", ops->by_hash,
                 !by_turn && !by_load && depends_on(ops, (struct inputs){.hash_seed = 1}));
    assert_trait(ops, "ignores_weights", ops->ignores_weights,
                 !depends_on(ops, (struct inputs){.extra_weight = 9}));
    assert_trait(ops, "has_table", ops->has_table,
                 depends_on(ops, (struct inputs){.table_size = 1021}));
    assert_true(ops->by_hash || !(ops->by_source || ops->rank));
    assert_true(ops->by_load || !(ops->by_latency || ops->samples));
}

static void the_traits_of_pool_balancers_are_true(void **state)
{
    for (const struct balancer_ops *const *ops = config_pool_balancers; *ops; ops++) {
        assert_traits(*ops);
        const struct picks picks = pick_series(*ops, (struct inputs){0});
        assert_trait(*ops, "has_standby", (*ops)->has_standby,
                     memcmp(picks.members, picks.members + 1, (PICKS - 1) * sizeof(uint32_t)) == 0);
    }
}

static void the_traits_of_backend_balancers_are_true(void **state)
{
    for (const struct balancer_ops *const *ops = config_backend_balancers; *ops; ops++)
        assert_traits(*ops);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_traits_of_pool_balancers_are_true),
        cmocka_unit_test(the_traits_of_backend_balancers_are_true),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
