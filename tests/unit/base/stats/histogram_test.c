#include "base/stats/histogram.h"

#include <stdlib.h>

#include "base/hash/random.h"
#include "tests/test.h"

#define DURATIONS 10000

static void each_duration_lies_in_its_bucket(void **state)
{
    struct random random = random_from_seed(7);
    for (uint32_t i = 0; i < 100000; i++) {
        uint64_t ns = random_next(&random) >> (24 + i % 40);
        uint32_t bucket = histogram_bucket(ns);
        assert_true(histogram_begin_ns(bucket) <= ns);
        assert_true(ns < histogram_begin_ns(bucket + 1));
    }
    assert_int_equal(histogram_bucket(UINT64_MAX), HISTOGRAM_BUCKETS - 1);
}

static int compare(const void *a, const void *b)
{
    uint64_t one = *(const uint64_t *)a, other = *(const uint64_t *)b;
    return one < other ? -1 : one > other;
}

static void quantiles_are_told_within_an_eighth(void **state)
{
    static uint64_t durations[DURATIONS];
    static struct histogram histogram;
    struct random random = random_from_seed(8);
    for (uint32_t i = 0; i < DURATIONS; i++) {
        durations[i] = 8192 + (random_next(&random) >> (28 + i % 16));
        histogram_add(&histogram.sum_ns, durations[i]);
    }
    qsort(durations, DURATIONS, sizeof(durations[0]), compare);
    assert_int_equal(histogram_count(&histogram), DURATIONS);
    static const double shares[] = {0.01, 0.5, 0.9, 0.99, 0.999};
    for (size_t i = 0; i < sizeof(shares) / sizeof(shares[0]); i++) {
        uint64_t exact = durations[(size_t)(shares[i] * DURATIONS) - 1];
        uint64_t told = histogram_quantile_ns(&histogram, shares[i]);
        assert_in_range(told, exact - exact / 8, exact + exact / 8);
    }
}

static void without_any_there_is_no_quantile(void **state)
{
    const struct histogram none = {.sum_ns = 0};
    assert_int_equal(histogram_quantile_ns(&none, 0.99), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_duration_lies_in_its_bucket),
        cmocka_unit_test(quantiles_are_told_within_an_eighth),
        cmocka_unit_test(without_any_there_is_no_quantile),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
