// The verdicts on three simulated PostgreSQL servers, with the default interval and timeout.
#include "tests/test.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "controlplane/health/targets.h"

#define SECOND   ((uint64_t)NANOSECONDS_PER_SECOND)
#define STEP_NS  (SECOND / 100)
#define INTERVAL (2 * SECOND)
#define SERVERS  3U
#define SEEDS    30U

struct world {
    struct targets *targets;
    uint64_t now_ns;
    struct {
        struct postgres_report report;
        bool is_silent;   // its checks time out
        bool is_busy;     // its position advances
        uint32_t checks;  // that have ended
        uint64_t key;     // of the check in flight
        uint64_t ends_ns; // 0: there is none
    } servers[SERVERS];
    uint32_t up, ever_up; // bits of servers
    bool has_one_writer;
};

static void configure(struct world *world, const char *role)
{
    char text[512];
    snprintf(text, sizeof(text),
             "node: {name: n}\nbackends:\n  - name: db\n"
             "    health: {check: postgres, user: u, role: %s}\n    servers:\n"
             "      - {name: a, address: '10.0.0.1:1'}\n      - {name: b, address: '10.0.0.1:2'}\n"
             "      - {name: c, address: '10.0.0.1:3'}\n",
             role);
    struct config *config;
    struct config_problems problems;
    assert_int_equal(config_read_text(span_of_string(text), &config, &problems), ERROR_NONE);
    config_problems_fini(&problems);
    assert_int_equal(targets_use(world->targets, config, NULL, world->now_ns), ERROR_NONE);
}

// The first server is the primary.
static struct world start(const char *role, uint64_t seed)
{
    struct world world = {.now_ns = SECOND, .has_one_writer = strcmp(role, "primary") == 0};
    for (uint32_t i = 0; i < SERVERS; i++)
        world.servers[i].report =
            (struct postgres_report){.role = i ? POSTGRES_REPLICA : POSTGRES_PRIMARY,
                                     .position = 1000001,
                                     .instance = i + 1};
    assert_int_equal(targets_create("n", seed, world.now_ns, &world.targets), ERROR_NONE);
    configure(&world, role);
    return world;
}

static void step(struct world *world)
{
    world->now_ns += STEP_NS;
    targets_turn(world->targets, world->now_ns);
    for (const struct target *target; (target = targets_due(world->targets));) {
        uint32_t i = target->at.port - 1U;
        world->servers[i].key = target->key;
        world->servers[i].ends_ns = world->now_ns + (world->servers[i].is_silent ? SECOND : 0);
    }
    for (uint32_t i = 0; i < SERVERS; i++) {
        world->servers[i].report.position += world->servers[i].is_busy ? 2 : 0;
        if (!world->servers[i].ends_ns || world->servers[i].ends_ns > world->now_ns)
            continue;
        world->servers[i].ends_ns = 0;
        world->servers[i].checks++;
        if (world->servers[i].is_silent)
            targets_judge(world->targets, world->servers[i].key, "timed out", world->now_ns);
        else
            targets_judge_postgres(world->targets, world->servers[i].key, &world->servers[i].report,
                                   world->now_ns);
    }
    uint32_t count;
    const struct target *all = targets_all(world->targets, &count);
    world->up = 0;
    for (uint32_t i = 0; i < count; i++)
        world->up |= (uint32_t)(all[i].verdict == HEALTH_UP) << (all[i].at.port - 1);
    world->ever_up |= world->up;
    assert_true(!world->has_one_writer || __builtin_popcount(world->up) <= 1);
}

// Returns the bits of the servers that are up at the end.
static uint32_t pass(struct world *world, uint64_t ns)
{
    world->ever_up = 0;
    for (uint64_t end_ns = world->now_ns + ns; world->now_ns < end_ns;)
        step(world);
    return world->up;
}

static void a_promotion_is_followed_within_two_intervals(void **state)
{
    for (uint32_t seed = 0; seed < 2 * SEEDS; seed++) {
        struct world world = start("primary", seed);
        assert_int_equal(pass(&world, (5 * SECOND) + (7 * STEP_NS * seed)), 1);
        world.servers[0].is_silent = seed % 2;
        world.servers[0].report.role = POSTGRES_REPLICA;
        world.servers[1].report.role = POSTGRES_PRIMARY;
        assert_int_equal(pass(&world, 2 * INTERVAL), 2);
        targets_destroy(world.targets);
    }
}

// After a restart of the control plane, the data plane still uses a server without a verdict.
static void a_silent_server_is_down_when_another_is_the_primary(void **state)
{
    struct world world = start("primary", 1);
    world.servers[2].is_silent = true;
    while (pass(&world, STEP_NS) == 0)
        assert_true(world.now_ns < 10 * SECOND);
    assert_true(targets_all_known(world.targets));
    targets_destroy(world.targets);
}

static void two_primaries_get_no_writes(void **state)
{
    for (uint32_t seed = 0; seed < SEEDS; seed++) {
        struct world world = start("primary", seed);
        world.servers[2].report.role = POSTGRES_PRIMARY;
        pass(&world, 10 * SECOND);
        assert_int_equal(world.ever_up, 0);
        // Neither a reload nor one lost check settles the conflict.
        configure(&world, "primary");
        world.servers[0].is_silent = true;
        for (uint32_t checks = world.servers[0].checks; world.servers[0].checks == checks;)
            assert_int_equal(pass(&world, STEP_NS), 0);
        world.servers[0].is_silent = false;
        pass(&world, 10 * SECOND);
        assert_int_equal(world.ever_up, 0);
        world.servers[0].is_silent = true;
        assert_int_equal(pass(&world, 12 * SECOND), 4);
        world.servers[0].is_silent = false;
        assert_int_equal(pass(&world, 2 * INTERVAL), 0);
        world.servers[0].report.role = POSTGRES_READ_ONLY;
        assert_int_equal(pass(&world, 2 * INTERVAL), 4);
        targets_destroy(world.targets);
    }
}

static void only_unreplayed_writes_are_lag(void **state)
{
    for (uint32_t seed = 0; seed < SEEDS; seed++) {
        struct world world = start("replica", seed);
        assert_int_equal(pass(&world, 60 * SECOND), 6);
        world.servers[0].report.position = 123ULL * 8192; // a part of a record
        assert_int_equal(pass(&world, 30 * SECOND), 6);
        world.servers[1].report.position = world.servers[0].report.position += 1;
        world.servers[0].is_busy = world.servers[1].is_busy = true;
        assert_int_equal(pass(&world, 10 * SECOND), 6);
        assert_int_equal(pass(&world, 5 * INTERVAL / 2), 2);
        pass(&world, 60 * SECOND);
        assert_int_equal(world.ever_up, 2);
        world.servers[0].is_silent = true;
        assert_int_equal(pass(&world, 30 * SECOND), 2);
        world.servers[2].report.position = world.servers[1].report.position;
        assert_int_equal(pass(&world, 2 * INTERVAL), 6);
        targets_destroy(world.targets);
    }
}

static void a_replica_of_unknown_lag_is_never_used(void **state)
{
    for (uint32_t has_primary = 0; has_primary < 2; has_primary++) {
        struct world world = start("replica", 1);
        world.servers[0].is_silent = !has_primary;
        world.servers[1].report.position--;
        pass(&world, 30 * SECOND);
        assert_int_equal(world.ever_up, has_primary ? 4 : 0);
        assert_true(targets_all_known(world.targets));
        targets_destroy(world.targets);
    }
}

// The second server is promoted. The third has replayed WAL of the first that the second never got.
static struct world start_fork(uint64_t seed)
{
    struct world world = start("replica", seed);
    assert_int_equal(pass(&world, (10 * SECOND) + (7 * STEP_NS * seed)), 6);
    world.servers[0].is_silent = true;
    world.servers[1].report.role = POSTGRES_PRIMARY;
    return world;
}

static void a_replica_ahead_of_its_primary_has_diverged(void **state)
{
    for (uint32_t seed = 0; seed < SEEDS; seed++) {
        struct world world = start_fork(seed);
        world.servers[2].report.position += 100;
        assert_int_equal(pass(&world, 6 * INTERVAL), 0);
        // It stays down when the primary passes its position, and when the primary fails.
        world.servers[1].is_busy = true;
        pass(&world, 30 * SECOND);
        assert_int_equal(world.ever_up, 0);
        world.servers[1].is_busy = false;
        world.servers[1].is_silent = true;
        world.servers[2].report.position += 1000000;
        pass(&world, 30 * SECOND);
        assert_int_equal(world.ever_up, 0);
        // It is rebuilt.
        world.servers[1].is_silent = false;
        world.servers[2].report.position = world.servers[1].report.position;
        world.servers[2].report.instance = 4;
        assert_int_equal(pass(&world, 2 * INTERVAL), 4);
        targets_destroy(world.targets);
    }
}

static void an_old_primary_that_returns_refreshes_no_replica(void **state)
{
    for (uint32_t seed = 0; seed < SEEDS; seed++) {
        struct world world = start_fork(seed);
        world.servers[1].report.position += 2;
        assert_int_equal(pass(&world, 20 * SECOND), 0);
        world.servers[0].is_silent = false;
        world.servers[2].report.position = world.servers[0].report.position += 100;
        pass(&world, 30 * SECOND);
        assert_int_equal(world.ever_up, 0);
        // The operator keeps either primary.
        world.servers[seed % 2].is_silent = true;
        pass(&world, 30 * SECOND);
        assert_int_equal(world.ever_up, seed % 2 ? 4 : 0);
        targets_destroy(world.targets);
    }
}

// Each check finds the replicas beyond the position that the primary has last reported.
static void the_replicas_of_a_busy_primary_are_used(void **state)
{
    for (uint32_t seed = 0; seed < SEEDS; seed++) {
        struct world world = start("replica", seed);
        for (uint32_t i = 0; i < SERVERS; i++)
            world.servers[i].is_busy = true;
        assert_int_equal(pass(&world, 2 * INTERVAL), 6);
        while (world.now_ns < 60 * SECOND)
            assert_int_equal(pass(&world, STEP_NS), 6);
        world.servers[0].is_silent = true;
        world.servers[1].report.role = POSTGRES_PRIMARY;
        while (world.now_ns < 120 * SECOND)
            assert_true(pass(&world, STEP_NS) & 4);
        targets_destroy(world.targets);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_promotion_is_followed_within_two_intervals),
        cmocka_unit_test(a_silent_server_is_down_when_another_is_the_primary),
        cmocka_unit_test(two_primaries_get_no_writes),
        cmocka_unit_test(only_unreplayed_writes_are_lag),
        cmocka_unit_test(a_replica_of_unknown_lag_is_never_used),
        cmocka_unit_test(a_replica_ahead_of_its_primary_has_diverged),
        cmocka_unit_test(an_old_primary_that_returns_refreshes_no_replica),
        cmocka_unit_test(the_replicas_of_a_busy_primary_are_used),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
