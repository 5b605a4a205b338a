// The verdicts on three simulated PostgreSQL servers, with the default interval and timeout.
#include "tests/test.h"

#include <stdio.h>
#include <string.h>

#include "base/os/clock.h"
#include "controlplane/health/postgres/targets.h"
#include "tests/read_config.h"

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
        bool is_silent;                // its checks time out
        bool is_busy;                  // its position advances
        enum postgres_outcome outcome; // of its checks, unless it is silent
        uint32_t checks;               // that have ended
        uint64_t key;                  // of the check in flight
        uint64_t ends_ns;              // 0: there is none
    } servers[SERVERS];
    uint32_t up, ever_up, ever_reset; // bits of servers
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
    struct config *config = read_config(text);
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
        struct postgres_result result = {world->servers[i].outcome, world->servers[i].report};
        if (world->servers[i].is_silent)
            result.outcome = POSTGRES_UNREACHABLE;
        targets_judge(world->targets, world->servers[i].key, &result,
                      result.outcome == POSTGRES_REPORTED ? NULL : "failed", world->now_ns);
    }
    uint32_t count;
    const struct target *all = targets_all(world->targets, &count);
    world->up = 0;
    for (uint32_t i = 0; i < count; i++)
        world->up |= (uint32_t)(all[i].verdict == HEALTH_UP) << (all[i].at.port - 1);
    world->ever_up |= world->up;
    for (const struct target *target; (target = targets_changed(world->targets));) {
        if (target->verdict == HEALTH_DOWN && !target->is_busy)
            world->ever_reset |= 1U << (target->at.port - 1);
    }
    assert_true(!world->has_one_writer || __builtin_popcount(world->up) <= 1);
}

// Returns the bits of the servers that are up at the end.
static uint32_t pass(struct world *world, uint64_t ns)
{
    world->ever_up = world->ever_reset = 0;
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

// Restarts a server as a primary on a timeline, or with 0 as a replica.
static void restart(struct world *world, uint32_t server, uint64_t timeline)
{
    struct postgres_report *report = &world->servers[server].report;
    world->servers[server].is_silent = false;
    report->role = timeline ? POSTGRES_PRIMARY : POSTGRES_REPLICA;
    report->timeline = timeline;
    report->instance = world->now_ns + server;
}

// The first server is the primary on timeline 1 and fails. The second is promoted.
static struct world fail_over(const char *role, uint64_t seed)
{
    struct world world = start(role, seed);
    world.servers[0].report.timeline = 1;
    pass(&world, (5 * SECOND) + (7 * STEP_NS * seed));
    world.servers[0].is_silent = true;
    restart(&world, 1, 2);
    assert_int_equal(pass(&world, 3 * INTERVAL), world.has_one_writer ? 2 : 4);
    return world;
}

static const char *accept_primary(struct world *world, const char *server)
{
    struct ipc_reply refusal = {.fd = -1};
    targets_accept_primary(world->targets, "db", server, 1, &refusal);
    targets_review_primaries(world->targets, world->now_ns);
    return refusal.code;
}

static void a_replaced_primary_gets_no_writes_until_it_has_followed(void **state)
{
    for (uint32_t seed = 0; seed < SEEDS; seed++) {
        struct world world = fail_over("primary", seed);
        if (seed % 2) // else it was only cut off
            restart(&world, 0, 1);
        world.servers[0].is_silent = false;
        for (uint32_t i = 0; i < 1000; i++)
            assert_int_equal(pass(&world, STEP_NS), 2);
        world.servers[1].is_silent = true;
        configure(&world, "primary");
        assert_int_equal(pass(&world, 30 * SECOND), 0);
        assert_int_equal(world.ever_up & 1, 0);
        // A promotion without the new timeline gives the same number.
        restart(&world, 0, 0);
        pass(&world, 2 * INTERVAL);
        restart(&world, 0, 2);
        pass(&world, 10 * SECOND);
        assert_int_equal(world.ever_up, 0);
        restart(&world, 0, 3);
        assert_int_equal(pass(&world, 2 * INTERVAL), 1);
        targets_destroy(world.targets);
    }
}

static void a_primary_is_replaced_by_one_with_the_same_timeline(void **state)
{
    struct world world = fail_over("primary", 1);
    world.servers[1].is_silent = true;
    restart(&world, 2, 2);
    assert_int_equal(pass(&world, 3 * INTERVAL), 4);
    restart(&world, 1, 2);
    assert_int_equal(pass(&world, 10 * SECOND), 4);
    world.servers[2].is_silent = true;
    assert_int_equal(pass(&world, 30 * SECOND), 0);
    targets_destroy(world.targets);
}

static void another_database_is_not_compared_by_timeline(void **state)
{
    struct world world = fail_over("primary", 1);
    restart(&world, 2, 1);
    world.servers[2].report.system = 7;
    assert_int_equal(pass(&world, 10 * SECOND), 0);
    assert_string_equal(accept_primary(&world, "c"), "conflict");
    world.servers[1].report.role = POSTGRES_READ_ONLY;
    assert_int_equal(pass(&world, 2 * INTERVAL), 4);
    targets_destroy(world.targets);
}

static void a_promotion_beside_a_running_primary_waits_for_the_operator(void **state)
{
    for (uint32_t seed = 0; seed < SEEDS; seed++) {
        struct world world = start("primary", seed);
        world.servers[0].report.timeline = 1;
        assert_int_equal(pass(&world, (5 * SECOND) + (7 * STEP_NS * seed)), 1);
        restart(&world, 1, 2);
        assert_int_equal(pass(&world, 10 * SECOND), 0);
        assert_int_equal(world.ever_up & 2, 0);
        assert_null(accept_primary(&world, seed % 2 ? "b" : "a"));
        assert_int_equal(pass(&world, 10 * SECOND), seed % 2 ? 2 : 1);
        targets_destroy(world.targets);
    }
}

static void the_operator_can_discard_the_newer_timeline(void **state)
{
    struct world world = fail_over("primary", 1);
    assert_string_equal(accept_primary(&world, "a"), "not-primary");
    assert_string_equal(accept_primary(&world, "c"), "not-primary");
    assert_string_equal(accept_primary(&world, "d"), "not-found");
    restart(&world, 0, 1);
    world.servers[1].is_silent = true;
    assert_int_equal(pass(&world, 20 * SECOND), 0);
    assert_null(accept_primary(&world, "a"));
    assert_int_equal(pass(&world, STEP_NS), 1);
    restart(&world, 1, 2);
    assert_int_equal(pass(&world, 10 * SECOND), 1);
    // Once it is rebuilt, its next promotion has the discarded number again.
    restart(&world, 1, 0);
    pass(&world, 2 * INTERVAL);
    world.servers[0].is_silent = true;
    restart(&world, 1, 2);
    assert_int_equal(pass(&world, 3 * INTERVAL), 2);
    targets_destroy(world.targets);
}

// The second node has missed the failover, and sees only the old primary.
static void a_node_learns_of_a_failover_from_the_cluster(void **state)
{
    struct world first = fail_over("primary", 1);
    struct world second = start("primary", 2);
    struct primaries *table = targets_primaries(second.targets);
    restart(&second, 0, 1);
    second.servers[1].is_silent = true;
    table->is_incomplete = true;
    pass(&second, 10 * SECOND);
    assert_int_equal(second.ever_up, 0);
    json_t *stale = json_deep_copy(table->records);
    assert_int_equal(primaries_merge(table, targets_primaries(first.targets)->records), ERROR_NONE);
    assert_int_equal(primaries_merge(table, stale), ERROR_NONE);
    table->is_incomplete = false;
    pass(&second, 10 * SECOND);
    assert_int_equal(second.ever_up, 0);
    // The operator's decision outranks the higher timeline.
    assert_null(accept_primary(&second, "a"));
    restart(&first, 0, 1);
    assert_int_equal(pass(&first, 10 * SECOND), 2);
    assert_int_equal(primaries_merge(targets_primaries(first.targets), table->records), ERROR_NONE);
    targets_review_primaries(first.targets, first.now_ns);
    assert_int_equal(pass(&first, STEP_NS), 1);
    json_decref(stale);
    targets_destroy(first.targets);
    targets_destroy(second.targets);
}

// The text is a stored format.
static void stored_records_are_read(void **state)
{
    json_t *saved = json_loads(
        "{\"records\": {\"db/7\": {\"server\": \"b\", \"replaced\": {\"a\": 2}, \"revision\": 4, "
        "\"chosen\": true, \"timeline\": 2, \"writer\": 9, \"epoch\": 5}}}",
        0, NULL);
    json_t *malformed = json_loads("{\"records\": {\"db/7\": {\"server\": 1}}}", 0, NULL);
    struct primaries table;
    primaries_init(&table);
    assert_int_equal(primaries_machine.load(&table, saved), ERROR_NONE);
    assert_int_equal(primaries_machine.load(&table, malformed), ERROR_INVALID);
    assert_true(primaries_is_replaced(&table, &(struct primary_claim){"db", "a", 7, 2, 1}));
    assert_true(primaries_is_replaced(&table, &(struct primary_claim){"db", "c", 7, 1, 1}));
    assert_false(primaries_is_replaced(&table, &(struct primary_claim){"db", "b", 7, 2, 1}));
    assert_false(primaries_is_replaced(&table, &(struct primary_claim){"other", "a", 7, 1, 1}));
    json_t *again = primaries_machine.save(&table);
    assert_true(json_equal(again, saved));
    json_decref(again);
    json_decref(malformed);
    json_decref(saved);
    primaries_fini(&table);
}

static void a_replaced_primary_makes_no_replica_fresh(void **state)
{
    struct world world = fail_over("replica", 1);
    world.servers[1].report.position += 2;
    assert_int_equal(pass(&world, 20 * SECOND), 0);
    world.servers[1].is_silent = true;
    restart(&world, 0, 1);
    pass(&world, 30 * SECOND);
    assert_int_equal(world.ever_up, 0);
    targets_destroy(world.targets);
}

static void a_full_or_busy_server_keeps_its_sessions(void **state)
{
    static const struct {
        const char *role;
        enum postgres_outcome outcome;
        uint32_t server, up;
    } cases[] = {
        {"primary", POSTGRES_FULL, 0, 1}, {"primary", POSTGRES_BUSY, 0, 0},
        {"replica", POSTGRES_FULL, 1, 4}, {"replica", POSTGRES_BUSY, 1, 4},
        {"any", POSTGRES_FULL, 0, 6},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct world world = start(cases[i].role, i);
        uint32_t server = cases[i].server;
        pass(&world, 10 * SECOND);
        world.servers[server].outcome = cases[i].outcome;
        assert_int_equal(pass(&world, 30 * SECOND), cases[i].up);
        assert_int_equal(world.ever_reset, 0);
        // One lost connection does not prove that it is dead.
        world.servers[server].is_silent = true;
        for (uint32_t checks = world.servers[server].checks;
             world.servers[server].checks == checks;)
            step(&world);
        assert_int_equal(world.ever_reset, 0);
        pass(&world, 15 * SECOND);
        assert_int_equal(world.ever_reset, 1U << server);
        targets_destroy(world.targets);
    }
}

static void a_full_or_busy_primary_loses_its_sessions_to_a_successor(void **state)
{
    for (uint32_t seed = 0; seed < 4; seed++) {
        struct world world = start("primary", seed);
        pass(&world, seed < 2 ? 10 * SECOND : 0); // else the control plane has just started
        world.servers[0].outcome = seed % 2 ? POSTGRES_FULL : POSTGRES_BUSY;
        pass(&world, 30 * SECOND);
        assert_int_equal(world.ever_reset & 1, 0);
        restart(&world, 1, 2);
        assert_int_equal(pass(&world, 2 * INTERVAL), 2);
        assert_int_equal(world.ever_reset & 1, 1);
        targets_destroy(world.targets);
    }
}

static void a_full_primary_is_known_by_its_record_after_a_start(void **state)
{
    for (uint32_t chosen = 0; chosen < 2; chosen++) {
        struct world world = start("primary", chosen);
        const struct primary_claim claim = {"db", chosen ? "a" : "b", 7, 1, 1};
        primaries_choose(targets_primaries(world.targets), &claim);
        world.servers[0].outcome = POSTGRES_FULL;
        assert_int_equal(pass(&world, 30 * SECOND), chosen);
        restart(&world, 1, 2);
        assert_int_equal(pass(&world, 2 * INTERVAL), 2);
        targets_destroy(world.targets);
    }
}

static void replicas_of_a_full_primary_are_judged_by_their_backlog(void **state)
{
    for (uint32_t seed = 0; seed < 2; seed++) {
        struct world world = start("replica", seed);
        pass(&world, 10 * SECOND * seed); // else the control plane has just started
        world.servers[0].outcome = POSTGRES_FULL;
        world.servers[1].report.received = world.servers[2].report.received = 1000001;
        assert_int_equal(pass(&world, 30 * SECOND), 6);
        world.servers[1].report.received += 100;
        world.servers[2].report.received = 0;
        assert_int_equal(pass(&world, 5 * SECOND), 6);
        assert_int_equal(pass(&world, 15 * SECOND), 0);
        world.servers[1].report.position += 100;
        world.servers[2].report.received = 1000001;
        assert_int_equal(pass(&world, 15 * SECOND) & 4, 4);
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
        cmocka_unit_test(a_replaced_primary_gets_no_writes_until_it_has_followed),
        cmocka_unit_test(a_primary_is_replaced_by_one_with_the_same_timeline),
        cmocka_unit_test(another_database_is_not_compared_by_timeline),
        cmocka_unit_test(a_promotion_beside_a_running_primary_waits_for_the_operator),
        cmocka_unit_test(the_operator_can_discard_the_newer_timeline),
        cmocka_unit_test(a_node_learns_of_a_failover_from_the_cluster),
        cmocka_unit_test(stored_records_are_read),
        cmocka_unit_test(a_replaced_primary_makes_no_replica_fresh),
        cmocka_unit_test(a_full_or_busy_server_keeps_its_sessions),
        cmocka_unit_test(a_full_or_busy_primary_loses_its_sessions_to_a_successor),
        cmocka_unit_test(a_full_primary_is_known_by_its_record_after_a_start),
        cmocka_unit_test(replicas_of_a_full_primary_are_judged_by_their_backlog),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
