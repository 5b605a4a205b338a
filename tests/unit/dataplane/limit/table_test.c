#include "dataplane/limit/table.h"

#include "base/hash/random.h"
#include "base/os/clock.h"
#include "dataplane/limit/top.h"
#include "tests/test.h"

#define S NANOSECONDS_PER_SECOND

static struct limit_policy per_hour(const struct limit_algorithm *algorithm, uint32_t count)
{
    return limit_policy_complete((struct limit_policy){
        .algorithm = algorithm, .count = count, .burst = count, .period_ns = 3600 * S});
}

static bool passes(const struct limit_table *table, const struct limit_policy *policy,
                   uint64_t hash, uint64_t now_ns)
{
    struct limit_receipt receipt;
    const struct limit_request request = {policy, hash, 1, now_ns};
    return limit_table_take(table, &request, &receipt).allowed;
}

// With a quota of one, every one-off key has used as much as the client that is being limited.
static void one_off_keys_displace_only_each_other(void **unused)
{
    const struct limit_algorithm *const algorithms[] = {&limit_token_bucket, &limit_fixed_window,
                                                        &limit_sliding_window};
    for (size_t i = 0; i < 3; i++) {
        const struct limit_policy policy = per_hour(algorithms[i], 1);
        struct random random = random_from_seed(i);
        struct limit_table table;
        assert_int_equal(limit_table_init(&table, 1024), ERROR_NONE);
        uint64_t limited[100];
        for (size_t j = 0; j < 100; j++) {
            limited[j] = random_next(&random);
            assert_true(passes(&table, &policy, limited[j], S));
            assert_false(passes(&table, &policy, limited[j], S));
        }
        for (uint64_t j = 0; j < 1000000; j++)
            assert_true(passes(&table, &policy, random_next(&random), S + (j * 1000)));
        for (size_t j = 0; j < 100; j++)
            assert_false(passes(&table, &policy, limited[j], 3 * S));
        uint64_t newcomer = random_next(&random);
        assert_true(passes(&table, &policy, newcomer, 3 * S));
        assert_false(passes(&table, &policy, newcomer, 3 * S));
        limit_table_fini(&table);
    }
}

// The table is full of expired keys. A count of 4 is 0 in the two bits that a count of 3 needs.
static void keys_with_other_periods_keep_their_cells(void **unused)
{
    const struct limit_algorithm *const algorithms[] = {&limit_sliding_window,
                                                        &limit_sliding_counter};
    for (size_t i = 0; i < 2; i++) {
        const struct limit_policy hourly = per_hour(algorithms[i], 4);
        struct limit_policy brief = per_hour(algorithms[i], 3);
        brief.period_ns = 7 * S;
        struct limit_table table;
        assert_int_equal(limit_table_init(&table, 4), ERROR_NONE);
        limit_table_add_policy(&table, &brief);
        limit_table_add_policy(&table, &hourly);
        uint64_t now_ns = 100000 * S;
        for (size_t j = 0; j < 4; j++)
            assert_true(passes(&table, &hourly, 4, now_ns));
        for (uint64_t key = 8; key < 400; key += 4, now_ns += 5 * S) {
            for (size_t j = 0; j < 4; j++)
                assert_int_equal(passes(&table, &brief, key, now_ns), j < 3);
        }
        assert_false(passes(&table, &hourly, 4, now_ns));
        limit_table_fini(&table);
    }
}

static void a_full_table_remembers_nearly_all_keys(void **unused)
{
    const struct limit_policy policy = per_hour(&limit_token_bucket, 1);
    struct limit_table table;
    assert_int_equal(limit_table_init(&table, 100000), ERROR_NONE);
    struct random random = random_from_seed(1);
    for (uint32_t i = 0; i < 100000; i++)
        assert_true(passes(&table, &policy, random_next(&random), S));
    random = random_from_seed(1);
    uint32_t forgotten = 0;
    for (uint32_t i = 0; i < 100000; i++)
        forgotten += limit_table_state(
                         &table, &(struct limit_request){&policy, random_next(&random), 1, S}) == 0;
    assert_in_range(forgotten, 1, 1000);
    limit_table_fini(&table);
}

static void looking_takes_nothing_and_a_reset_forgets(void **unused)
{
    const struct limit_policy policy = per_hour(&limit_concurrent, 1);
    const struct limit_request request = {&policy, 0x1234, 1, S};
    struct limit_table table;
    struct limit_receipt receipt;
    assert_int_equal(limit_table_init(&table, 4), ERROR_NONE);
    assert_true(limit_table_take(&table, &request, NULL).allowed);
    assert_true(limit_table_take(&table, &request, &receipt).allowed);
    assert_false(limit_table_take(&table, &request, NULL).allowed);
    limit_table_reset(&table, request.hash);
    assert_true(passes(&table, &policy, 0x5678, S)); // in the same cell
    limit_table_refund(&receipt, &policy, 1);
    assert_false(passes(&table, &policy, 0x5678, S));
    assert_true(passes(&table, &policy, request.hash, S));
    limit_table_fini(&table);
}

static struct limit_policy quota_of(const struct limit_algorithm *algorithm, uint32_t count,
                                    uint32_t burst)
{
    if (algorithm == &limit_policer)
        return limit_policer_policy(count, 3600 * S, burst);
    return limit_policy_complete((struct limit_policy){
        .algorithm = algorithm, .count = count, .burst = burst, .period_ns = 3600 * S});
}

static void a_changed_quota_keeps_the_units_used(void **unused)
{
    static const struct {
        const struct limit_algorithm *algorithm;
        uint32_t count, burst, used;
        uint32_t new_count, new_burst, idle_s, left;
    } rows[] = {
        {&limit_token_bucket, 100, 20, 6, 1000, 20, 0, 14},
        {&limit_token_bucket, 1000, 20, 6, 100, 20, 0, 14},
        {&limit_token_bucket, 10, 10, 10, 3600, 10, 5, 5},      // the new rate applies at once
        {&limit_token_bucket, 1000, 1000, 500, 10, 10, 360, 1}, // no debt beyond the new burst
        {&limit_token_bucket, 3600, 1000, 500, 3600, 10, 3, 3},
        {&limit_leaky_bucket, 100, 20, 6, 1000, 20, 0, 14},
        {&limit_policer, 100, 20, 6, 1000, 20, 0, 14},
        {&limit_policer, 4000000000, 20, 6, 100, 20, 0, 14},
        {&limit_fixed_window, 10, 10, 6, 100, 100, 0, 94},
        {&limit_sliding_window, 10, 10, 6, 100, 100, 0, 94},
        {&limit_sliding_window, 1000, 1000, 6, 10, 10, 0, 4},
        {&limit_sliding_window, 1000, 1000, 500, 10, 10, 3500, 0},
        {&limit_sliding_window, 1000, 1000, 500, 10, 10, 3600, 10},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        const struct limit_policy old = quota_of(rows[i].algorithm, rows[i].count, rows[i].burst);
        const struct limit_policy new =
            quota_of(rows[i].algorithm, rows[i].new_count, rows[i].new_burst);
        struct limit_table table;
        assert_int_equal(limit_table_init(&table, 4), ERROR_NONE);
        limit_table_set_quotas(&table, limit_quota_hash(&old, 0), S);
        for (uint32_t j = 0; j < rows[i].used; j++)
            assert_true(passes(&table, &old, 42, 9000 * S));
        limit_table_set_quotas(&table, limit_quota_hash(&new, 0), 9000 * S);
        uint64_t now_ns = (9000 + rows[i].idle_s) * S;
        limit_table_set_quotas(&table, limit_quota_hash(&new, 0), now_ns); // an unrelated reload
        uint32_t left = 0;
        while (passes(&table, &new, 42, now_ns))
            left++;
        if (left != rows[i].left)
            fail_msg("row %zu: %u left", i, left);
        limit_table_fini(&table);
    }
}

static void workers_with_different_quotas_share_a_key(void **unused)
{
    const struct limit_policy policies[] = {quota_of(&limit_token_bucket, 100, 20),
                                            quota_of(&limit_token_bucket, 1000, 20)};
    struct limit_table table;
    assert_int_equal(limit_table_init(&table, 4), ERROR_NONE);
    for (uint32_t i = 0; i < 2; i++)
        limit_table_set_quotas(&table, limit_quota_hash(&policies[i], 0), (1 + (i * 8999)) * S);
    for (uint32_t i = 0; i < 30; i++)
        assert_int_equal(passes(&table, &policies[i % 2], 42, (9000 * S) + i), i < 20);
    limit_table_fini(&table);
}

static void the_top_key_survives_rare_ones(void **unused)
{
    static struct limit_top top;
    static const char texts[2][LIMIT_TOP_TEXT_SIZE] = {"frequent", "rare"};
    struct random random = random_from_seed(1);
    for (uint32_t i = 0; i < 10000; i++) {
        bool rare = i % 10 != 0;
        uint64_t hash = rare ? random_next(&random) : 42;
        if (limit_top_add(&top, hash, 1))
            limit_top_name(&top, hash, texts[rare]);
    }
    struct limit_top_key keys[LIMIT_TOP_SLOTS];
    assert_true(limit_top_read(&top, keys) > 1);
    assert_string_equal(keys[0].text, "frequent");
    assert_in_range(keys[0].count, 700, 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_off_keys_displace_only_each_other),
        cmocka_unit_test(keys_with_other_periods_keep_their_cells),
        cmocka_unit_test(a_full_table_remembers_nearly_all_keys),
        cmocka_unit_test(looking_takes_nothing_and_a_reset_forgets),
        cmocka_unit_test(a_changed_quota_keeps_the_units_used),
        cmocka_unit_test(workers_with_different_quotas_share_a_key),
        cmocka_unit_test(the_top_key_survives_rare_ones),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
