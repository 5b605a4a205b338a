// The parts of the store's client that need no server.
#include "tests/test.h"

#include <stdlib.h>

#include "base/hash/random.h"
#include "base/os/clock.h"
#include "dataplane/stream/filter/rate_limit/limiter/store_priv.h"

static struct store_pending *pending_create(void)
{
    struct store_pending *pending = calloc(1, sizeof(*pending));
    assert_non_null(pending);
    struct random random = random_from_seed(1);
    for (uint32_t i = 0; i < FOLD_SECRETS; i++)
        pending->salt[i] = random_below(&random, UINT64_MAX);
    return pending;
}

static bool add(struct store_pending *pending, uint64_t id, uint64_t time_ns, bool reset)
{
    const struct store_report report = {
        .id = id, .time_ns = time_ns, .tag = 1, .units = !reset, .reset = reset};
    return store_pending_add(pending, &report);
}

static void a_full_queue_still_counts_its_keys_and_takes_resets(void **state)
{
    struct store_pending *pending = pending_create();
    struct store_report report;
    for (uint32_t round = 0; round < 2; round++) { // the second one wraps around
        uint64_t keys = 0;
        while (add(pending, keys, 1, false))
            keys++;
        assert_in_range(keys, 130000, STORE_PENDING_MAX);
        for (uint64_t id = 0; id < keys; id++)
            assert_true(add(pending, id, 2, false));
        assert_true(add(pending, keys, 3, true));
        for (uint64_t id = 0; id <= keys; id++) {
            assert_true(store_pending_take(pending, &report));
            assert_int_equal(report.id, id);
            assert_int_equal(report.units, id < keys ? 2 : 0);
            assert_int_equal(report.time_ns, id < keys ? 1 : 3);
        }
        assert_false(store_pending_take(pending, &report));
    }
    free(pending);
}

static void a_reset_discards_only_earlier_units(void **state)
{
    struct store_pending *pending = pending_create();
    add(pending, 7, 1, false);
    add(pending, 7, 5, true);
    add(pending, 7, 4, false);
    add(pending, 7, 6, false);
    struct store_report report;
    assert_true(store_pending_take(pending, &report));
    assert_true(report.reset);
    assert_int_equal(report.units, 1);
    free(pending);
}

static void only_one_string_or_error_is_a_reply(void **state)
{
    static const struct {
        const char *bytes;
        enum store_reply_type type;
    } cases[] = {
        {"+OK\r\n", STORE_REPLY_STRING},         {"$2\r\nab\r\n", STORE_REPLY_STRING},
        {"-OOM full\r\n", STORE_REPLY_ERROR},    {"$2\r\na", STORE_REPLY_INCOMPLETE},
        {"$-1\r\n", STORE_REPLY_INVALID},        {"*2000000000\r\n", STORE_REPLY_INVALID},
        {"+OK\r\n+OK\r\n", STORE_REPLY_INVALID}, {"HTTP/1.1 400\r\n", STORE_REPLY_INVALID},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct store_reader reader = {0};
        struct span text;
        assert_int_equal(store_reader_feed(&reader, span_of_string(cases[i].bytes), &text),
                         cases[i].type);
        store_reader_clear(&reader);
    }
}

// A node whose clock is unrelated must have as much left as the node that took the units.
static void usage_does_not_depend_on_clocks(void **state)
{
    static const struct limit_algorithm *const algorithms[] = {
        &limit_token_bucket, &limit_leaky_bucket, &limit_fixed_window, &limit_sliding_window};
    struct random random = random_from_seed(2);
    for (uint32_t round = 0; round < 400; round++) {
        const struct limit_algorithm *algorithm = algorithms[round % 4];
        uint64_t period_ms = round % 8 < 4 ? 1000 : 60000;
        const struct limit_policy policy = limit_policy_complete(
            (struct limit_policy){.algorithm = algorithm,
                                  .count = 50,
                                  .burst = 50,
                                  .period_ns = period_ms * NANOSECONDS_PER_MILLISECOND});
        uint64_t now_ns = random_below(&random, UINT32_MAX) * NANOSECONDS_PER_MILLISECOND;
        uint64_t other_ns = random_below(&random, UINT32_MAX) * NANOSECONDS_PER_MILLISECOND;
        uint64_t own = 0;
        for (uint32_t i = 0; i < 150; i++) {
            struct limit_decision here;
            struct limit_decision there;
            now_ns += random_below(&random, period_ms / 25) * NANOSECONDS_PER_MILLISECOND;
            own = algorithm->take(&policy, own, 1, now_ns, &here);
            struct limit_usage usage = algorithm->usage(&policy, own, now_ns);
            uint64_t other = algorithm->merge(&policy, 0, &usage, other_ns);
            algorithm->take(&policy, other, 0, other_ns, &there);
            // The slots of a sliding window may end up to one tick earlier.
            struct limit_decision soon = here;
            if (algorithm == &limit_sliding_window)
                algorithm->take(&policy, own, 0, now_ns + (policy.period_ns / 960), &soon);
            assert_in_range(there.remaining, here.remaining, soon.remaining);
            assert_int_equal(algorithm->merge(&policy, own, &usage, now_ns), own);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_queue_still_counts_its_keys_and_takes_resets),
        cmocka_unit_test(a_reset_discards_only_earlier_units),
        cmocka_unit_test(only_one_string_or_error_is_a_reply),
        cmocka_unit_test(usage_does_not_depend_on_clocks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
