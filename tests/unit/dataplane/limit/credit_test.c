// 64 workers use one key, in simulated time.
#include "dataplane/limit/credit.h"

#include <string.h>

#include "tests/test.h"

#define S       NANOSECONDS_PER_SECOND
#define WORKERS 64U
#define QUOTA   200000U

static const struct limit_algorithm *const algorithms[] = {
    &limit_token_bucket, &limit_leaky_bucket, &limit_fixed_window, &limit_sliding_window,
    &limit_concurrent};

static struct {
    struct limit_table table;
    struct limit_policy policy;
    struct limit_loans loans;
    struct limit_credits workers[WORKERS];
    uint64_t now_ns;
    uint32_t writes;
    bool releases;
} node;

static void start(const struct limit_algorithm *algorithm, uint64_t period_ns)
{
    limit_table_fini(&node.table);
    memset(&node, 0, sizeof(node));
    assert_int_equal(limit_table_init(&node.table, 4), ERROR_NONE);
    node.policy = limit_policy_complete((struct limit_policy){
        .algorithm = algorithm, .count = QUOTA, .burst = QUOTA, .period_ns = period_ns});
    node.now_ns = 10 * S;
    for (uint32_t i = 0; i < WORKERS; i++)
        node.workers[i].workers = WORKERS;
}

// Sends requests to the first `workers` in turn, and returns how many pass.
static uint32_t offer(uint32_t requests, uint32_t workers, uint64_t step_ns)
{
    uint32_t passed = 0;
    for (uint32_t i = 0; i < requests; i++, node.now_ns += step_ns) {
        const struct limit_request request = {&node.policy, 0x9e3779b97f4a7c14, 1, node.now_ns};
        struct limit_credits *credits = &node.workers[i % workers];
        struct limit_receipt receipt;
        uint64_t before = limit_table_state(&node.table, &request);
        passed += limit_credit_take(credits, &node.loans, &node.table, &request, &receipt).allowed;
        node.writes += before != limit_table_state(&node.table, &request);
        if (node.releases && !limit_credit_keep(credits, &receipt))
            limit_table_refund(&receipt, &node.policy, 1);
    }
    return passed;
}

static void a_hot_key_rarely_writes_below_and_above_its_rate(void **unused)
{
    for (size_t i = 0; i < 5; i++) {
        start(algorithms[i], S);
        node.releases = algorithms[i] == &limit_concurrent;
        assert_int_equal(offer(QUOTA * 9 / 10, WORKERS, 0), QUOTA * 9 / 10);
        assert_true(node.writes < (node.releases ? 1000 : QUOTA / 25));
        assert_true(offer(3 * QUOTA, WORKERS, S / QUOTA / 2) >= QUOTA);
        assert_true(node.writes < QUOTA / 8 || algorithms[i] == &limit_leaky_bucket);
    }
}

static void old_credit_does_not_add_to_a_new_quota(void **unused)
{
    for (size_t i = 0; i < 4; i++) {
        start(algorithms[i], S);
        offer(1, 1, S / 4);
        offer(10 * WORKERS, WORKERS, 0);
        node.now_ns += S * 8 / 10;
        uint32_t passed = offer(QUOTA, 1, 0);
        assert_in_range(passed + offer(9000, WORKERS, 0), QUOTA * 98 / 100, QUOTA);
    }
}

static void idle_workers_hold_little_and_return_it(void **unused)
{
    for (size_t i = 0; i < 5; i++) {
        start(algorithms[i], 2 * S * QUOTA);
        uint32_t passed = offer(110 * WORKERS, WORKERS, 0);
        passed += offer(QUOTA, 1, 0);
        assert_in_range(passed, QUOTA * 99 / 100, QUOTA - 1);
        node.now_ns += LIMIT_CREDIT_NS;
        for (uint32_t w = 0; w < WORKERS; w++)
            limit_credit_expire(&node.workers[w], false, node.now_ns);
        assert_int_equal(passed + offer(9000, 1, 0), QUOTA);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hot_key_rarely_writes_below_and_above_its_rate),
        cmocka_unit_test(old_credit_does_not_add_to_a_new_quota),
        cmocka_unit_test(idle_workers_hold_little_and_return_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
