#include "base/os/clock.h"
#include "dataplane/stream/cache/catch_up.h"
#include "tests/unit/dataplane/cache/rig.h"

#define START_MS 1000000

static struct catch_up node;
static struct config_cache config;
static int64_t now_ms;

static void start(uint64_t max_delay_s)
{
    config = (struct config_cache){.catch_up_timeout_ns = UINT64_C(60) * NANOSECONDS_PER_SECOND,
                                   .max_purge_delay_ns = max_delay_s * NANOSECONDS_PER_SECOND};
    now_ms = START_MS;
    catch_up_init(&node, rig.store);
    catch_up_confirm(&node, &config, now_ms, now_ms);
}

static void run_for(int seconds)
{
    for (int i = 0; i < seconds; i++) {
        now_ms += 1000;
        catch_up_turn(&node, &config, now_ms);
    }
}

static bool serves(int64_t stored_ms)
{
    return !catch_up_distrusts(&node, stored_ms, now_ms);
}

static void a_node_runs_on_without_its_control_plane(void **state)
{
    start(0);
    run_for(100);
    now_ms += CATCH_UP_PAUSE_MS;
    run_for(100);
    assert_true(serves(START_MS));
    assert_int_equal(cache_purge_sequence(rig.store), 0);
}

static void a_suspended_node_needs_a_later_confirmation(void **state)
{
    start(0);
    now_ms += 100000;
    assert_false(serves(START_MS)); // before the main thread has run
    assert_true(catch_up_confirm(&node, &config, START_MS, now_ms));
    assert_true(catch_up_confirm(&node, &config, START_MS, now_ms));
    assert_false(serves(START_MS));
    assert_true(serves(now_ms));
    assert_false(catch_up_confirm(&node, &config, now_ms, now_ms));
    assert_true(serves(START_MS));
    assert_int_equal(cache_purge_sequence(rig.store), 0);
}

static void the_timeout_purges_once(void **state)
{
    start(0);
    catch_up_begin(&node, now_ms);
    run_for(59);
    assert_int_equal(cache_purge_sequence(rig.store), 0);
    run_for(200);
    assert_int_equal(cache_purge_sequence(rig.store), 1);
}

static void max_purge_delay_bounds_the_age_without_contact(void **state)
{
    start(10);
    run_for(9);
    assert_true(serves(1));
    for (int i = 0; i < 100; i++) {
        run_for(1);
        assert_false(serves(now_ms - 10001));
        assert_true(serves(now_ms - 9000));
    }
    assert_true(catch_up_confirm(&node, &config, now_ms, now_ms));
    assert_true(serves(1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(a_node_runs_on_without_its_control_plane),
        RIG_TEST(a_suspended_node_needs_a_later_confirmation),
        RIG_TEST(the_timeout_purges_once),
        RIG_TEST(max_purge_delay_bounds_the_age_without_contact),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
