// Threads that share one table.
#include <pthread.h>

#include "base/hash/random.h"
#include "base/os/clock.h"
#include "dataplane/limit/table.h"
#include "dataplane/limit/top.h"
#include "tests/test.h"

#define THREADS 4
#define TURNS   20000
#define HOT_KEY UINT64_C(0x9e3779b97f4a7c14)

struct shared {
    struct limit_table table;
    struct limit_policy policy;
    struct limit_top top;
    _Atomic uint64_t seed;
    _Atomic uint32_t passed;
    _Atomic uint32_t inside;
    _Atomic bool exceeded;
};

static bool take(struct shared *shared, uint64_t hash, struct limit_receipt *receipt)
{
    const struct limit_request request = {&shared->policy, hash, 1, NANOSECONDS_PER_SECOND};
    return limit_table_take(&shared->table, &request, receipt).allowed;
}

static void run(struct shared *shared, void *(*body)(void *))
{
    pthread_t threads[THREADS];
    for (size_t i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, body, shared), 0);
    for (size_t i = 0; i < THREADS; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
}

static void *use_hot_and_one_off_keys(void *context)
{
    static const char text[LIMIT_TOP_TEXT_SIZE] = "hot";
    struct shared *shared = context;
    struct random random = random_from_seed(shared->seed++);
    struct limit_receipt receipt;
    struct limit_top_key keys[LIMIT_TOP_SLOTS];
    for (uint32_t i = 0; i < TURNS; i++) {
        if (take(shared, HOT_KEY, &receipt))
            shared->passed++;
        else if (limit_top_add(&shared->top, HOT_KEY, 1))
            limit_top_name(&shared->top, HOT_KEY, text);
        take(shared, random_next(&random), &receipt);
        if (i % 1000 == 0 && limit_top_read(&shared->top, keys) > 1)
            shared->exceeded = true;
    }
    return NULL;
}

// The table is one bucket, so all the one-off keys are evicted next to the hot key.
static void exactly_the_quota_passes(void **unused)
{
    static struct shared shared;
    shared.policy =
        limit_policy_complete((struct limit_policy){.algorithm = &limit_token_bucket,
                                                    .count = 30000,
                                                    .burst = 30000,
                                                    .period_ns = 60 * NANOSECONDS_PER_SECOND});
    assert_int_equal(limit_table_init(&shared.table, 4), ERROR_NONE);
    struct limit_receipt receipt;
    for (; shared.passed < 10; shared.passed++)
        assert_true(take(&shared, HOT_KEY, &receipt));
    run(&shared, use_hot_and_one_off_keys);
    assert_int_equal(shared.passed, 30000);
    assert_false(shared.exceeded);
    limit_table_fini(&shared.table);
}

static void *enter_and_leave(void *context)
{
    struct shared *shared = context;
    for (uint32_t i = 0; i < TURNS; i++) {
        struct limit_receipt receipt;
        if (!take(shared, HOT_KEY, &receipt))
            continue;
        if (++shared->inside > shared->policy.count)
            shared->exceeded = true;
        shared->inside--;
        limit_table_refund(&receipt, &shared->policy, 1);
    }
    return NULL;
}

static void concurrent_units_are_neither_exceeded_nor_lost(void **unused)
{
    static struct shared shared = {.policy = {.algorithm = &limit_concurrent, .count = 1}};
    assert_int_equal(limit_table_init(&shared.table, 4), ERROR_NONE);
    run(&shared, enter_and_leave);
    assert_false(shared.exceeded);
    const struct limit_request hot = {.policy = &shared.policy, .hash = HOT_KEY};
    assert_int_equal(limit_table_state(&shared.table, &hot), 0);
    limit_table_fini(&shared.table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(exactly_the_quota_passes),
        cmocka_unit_test(concurrent_units_are_neither_exceeded_nor_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
