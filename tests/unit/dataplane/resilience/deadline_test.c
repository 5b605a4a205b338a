#include "dataplane/resilience/deadline.h"

#include "tests/test.h"

static void each_try_gets_what_is_left(void **state)
{
    // A request of 1000 that is tried for 400 at a time.
    uint64_t deadline = 5000 + 1000;
    static const uint64_t tries[][2] = {
        {5000, 400}, {5400, 400}, {5800, 200}, {6000, 0}, {7000, 0}};
    for (size_t i = 0; i < sizeof(tries) / sizeof(tries[0]); i++) {
        uint64_t now = tries[i][0];
        uint64_t until = min_u64(now + 400, deadline);
        assert_int_equal(deadline_left(until, now), tries[i][1]);
    }
}

static void no_deadline_is_never_reached(void **state)
{
    assert_int_equal(deadline_left(DEADLINE_NONE, 5000), DEADLINE_NONE);
    assert_int_equal(min_u64(DEADLINE_NONE, 5000), 5000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_try_gets_what_is_left),
        cmocka_unit_test(no_deadline_is_never_reached),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
