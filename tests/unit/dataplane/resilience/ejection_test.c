#include "dataplane/resilience/ejection.h"

#include "tests/test.h"

#define S       1000000000ull
#define MEMBERS 10u

static const struct ejection_limits limits = {
    .errors_in_row = 3,
    .deviations_percent = 190,
    .requests_min = 50,
    .members_min = 5,
    .ejected_percent_max = 20,
    .ejected_ns = 30 * S,
    .ejected_ns_max = 100 * S,
};

struct pool {
    struct ejection_member members[MEMBERS];
    enum ejection_reason reasons[MEMBERS];
    struct ejection ejection;
};

static void pool_init(struct pool *pool, uint32_t count)
{
    *pool = (struct pool){.ejection = {.members = pool->members, .count = count}};
}

static enum ejection_reason fails(struct pool *pool, uint32_t index, uint32_t times, uint64_t now_s)
{
    enum ejection_reason reason = EJECTION_UNCHANGED;
    for (uint32_t i = 0; i < times; i++)
        reason = ejection_end(&pool->ejection, &limits, index, OUTCOME_ERROR, now_s * S);
    return reason;
}

static void succeeds(struct pool *pool, uint32_t index, uint32_t times)
{
    for (uint32_t i = 0; i < times; i++)
        ejection_end(&pool->ejection, &limits, index, OUTCOME_SUCCESS, 0);
}

static void review(struct pool *pool, uint64_t now_s)
{
    ejection_review(&pool->ejection, &limits, now_s * S, pool->reasons);
}

static void ejects_after_errors_in_a_row_and_readmits(void **state)
{
    struct pool pool;
    pool_init(&pool, MEMBERS);
    assert_int_equal(fails(&pool, 4, 2, 0), EJECTION_UNCHANGED);
    succeeds(&pool, 4, 1);
    assert_int_equal(fails(&pool, 4, 2, 0), EJECTION_UNCHANGED);
    assert_false(pool.ejection.members[4].ejected);
    assert_int_equal(ejection_end(&pool.ejection, &limits, 4, OUTCOME_ABANDONED, 0),
                     EJECTION_UNCHANGED);
    assert_int_equal(fails(&pool, 4, 1, 1), EJECTION_ERRORS_IN_ROW);
    for (uint32_t i = 0; i < MEMBERS; i++)
        assert_int_equal(!pool.ejection.members[i].ejected, i != 4);
    review(&pool, 30);
    assert_true(pool.ejection.members[4].ejected);
    review(&pool, 31);
    assert_int_equal(pool.reasons[4], EJECTION_OVER);
    assert_false(pool.ejection.members[4].ejected);
    assert_int_equal(pool.ejection.ejected, 0);
    assert_int_equal(pool.ejection.erring, 0);
}

static void ejects_for_longer_each_time(void **state)
{
    static const uint64_t times_s[] = {30, 60, 90, 100, 100};
    struct pool pool;
    pool_init(&pool, MEMBERS);
    uint64_t now_s = 0;
    for (size_t i = 0; i < sizeof(times_s) / sizeof(times_s[0]); i++) {
        assert_int_equal(fails(&pool, 0, 3, now_s), EJECTION_ERRORS_IN_ROW);
        review(&pool, now_s + times_s[i] - 1);
        assert_true(pool.ejection.members[0].ejected);
        now_s += times_s[i];
        review(&pool, now_s);
        assert_false(pool.ejection.members[0].ejected);
    }
    for (int i = 0; i < 5; i++)
        review(&pool, ++now_s); // five in which it stood by
    fails(&pool, 0, 3, now_s);
    assert_int_equal(pool.members[0].until_ns, (now_s + 30) * S);
}

static void ejects_no_more_than_a_part(void **state)
{
    struct pool pool;
    pool_init(&pool, MEMBERS);
    assert_int_equal(fails(&pool, 0, 3, 0), EJECTION_ERRORS_IN_ROW);
    assert_int_equal(fails(&pool, 1, 3, 0), EJECTION_ERRORS_IN_ROW);
    assert_int_equal(fails(&pool, 2, 3, 0), EJECTION_UNCHANGED);
    // Of few members one may always go, but not the only one.
    pool_init(&pool, 2);
    assert_int_equal(fails(&pool, 0, 3, 0), EJECTION_ERRORS_IN_ROW);
    assert_int_equal(fails(&pool, 1, 3, 0), EJECTION_UNCHANGED);
    pool_init(&pool, 1);
    assert_int_equal(fails(&pool, 0, 3, 0), EJECTION_UNCHANGED);
}

static void ejects_nobody_while_half_of_the_others_fail(void **state)
{
    struct pool pool;
    pool_init(&pool, MEMBERS);
    for (uint32_t i = 0; i < 5; i++)
        fails(&pool, i, 1, 0);
    assert_int_equal(fails(&pool, 9, 3, 0), EJECTION_UNCHANGED);
    succeeds(&pool, 0, 1);
    assert_int_equal(fails(&pool, 9, 1, 0), EJECTION_ERRORS_IN_ROW);
}

// Errors are spread, never in a row.
static void ask(struct pool *pool, uint32_t index, uint32_t requests, uint32_t errors)
{
    for (uint32_t i = 0; i < errors; i++) {
        fails(pool, index, 1, 0);
        succeeds(pool, index, 1);
    }
    succeeds(pool, index, requests - 2 * errors);
}

// One member of some has another share of successes than the others.
static void ejects_who_does_worse_than_the_others(void **state)
{
    static const struct {
        uint32_t members, requests, errors, errors_of_others;
        bool ejected;
    } cases[] = {
        {10, 100, 20, 0, true},   {10, 100, 4, 0, false}, // many deviations, but hardly any harm
        {10, 100, 20, 20, false}, {10, 100, 45, 10, true},
        {10, 49, 20, 0, false}, // too few requests
        {4, 100, 50, 0, false}, // too few members
        {5, 100, 50, 0, true},
    };
    for (size_t c = 0; c < sizeof(cases) / sizeof(cases[0]); c++) {
        struct pool pool;
        pool_init(&pool, cases[c].members);
        // Who stays does so in the next review, too: each looks at what came since the last one.
        for (uint64_t now_s = 10; now_s <= (cases[c].ejected ? 10 : 20); now_s += 10) {
            for (uint32_t i = 0; i < cases[c].members; i++)
                ask(&pool, i, cases[c].requests,
                    i == 3 ? cases[c].errors : cases[c].errors_of_others);
            review(&pool, now_s);
            for (uint32_t i = 0; i < cases[c].members; i++)
                assert_int_equal(pool.reasons[i], i == 3 && cases[c].ejected ? EJECTION_SUCCESS_RATE
                                                                             : EJECTION_UNCHANGED);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ejects_after_errors_in_a_row_and_readmits),
        cmocka_unit_test(ejects_for_longer_each_time),
        cmocka_unit_test(ejects_no_more_than_a_part),
        cmocka_unit_test(ejects_nobody_while_half_of_the_others_fail),
        cmocka_unit_test(ejects_who_does_worse_than_the_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
