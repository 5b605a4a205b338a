// What the stream plane does with what health checks found out.
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "dataplane/resilience/health.h"
#include "tests/stream/call.h"

#define IN_TURN "connections: {max-idle: 0}, balancer: round-robin,"

// `why` NULL: the server is up.
static void hear(const struct stream_rig *rig, const char *server, const char *why)
{
    struct health_finding finding = {.pool = "app", .member = server, .why = why};
    struct health_report report = {.findings = &finding, .count = 1};
    streams_hear_health(rig->streams, &report);
    assert_int_equal(report.changed, 1);
}

static uint32_t share_of_b(const struct stream_rig *rig)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < 16; i++)
        count += call_serve(rig, GET, OK);
    return count;
}

static void a_server_that_is_down_gets_nothing_until_it_is_up(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, IN_TURN);
    assert_int_equal(share_of_b(&rig), 8);
    hear(&rig, "b", "refused");
    assert_int_equal(share_of_b(&rig), 0);
    rig_change(&rig, NULL, IN_TURN "panic: 10,");
    assert_int_equal(share_of_b(&rig), 0);
    assert_string_equal(rig_server_view(&rig, 1).state, "down");
    assert_string_equal(rig_server_view(&rig, 1).why, "refused");
    assert_true(rig_server_view(&rig, 1).since_ms > 0 && !rig_server_view(&rig, 1).usable);
    hear(&rig, "b", NULL);
    assert_int_equal(share_of_b(&rig), 8);
    rig_close(&rig);
}

static void a_server_that_is_up_again_begins_with_less(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, IN_TURN "slow-start: 1h,");
    assert_int_equal(share_of_b(&rig), 8);
    hear(&rig, "b", "refused");
    hear(&rig, "b", NULL);
    assert_in_range(share_of_b(&rig), 0, 6);
    assert_string_equal(rig_server_view(&rig, 1).state, "slow-start");
    uint32_t slot = streams_slot(rig.streams, LEDGER_SERVER, 1);
    uint64_t until_ms = rig_sum(&rig, STREAM_SERVER_WARM, slot);
    rig_outlast_ms(&rig, 5);
    rig_change(&rig, NULL, IN_TURN "slow-start: 1h, panic: 10,"); // does not begin it anew
    call_serve(&rig, GET, OK);
    assert_int_equal(rig_sum(&rig, STREAM_SERVER_WARM, slot), until_ms);
    rig_close(&rig);
}

static void where_too_few_are_up_all_are_used(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, IN_TURN);
    hear(&rig, "a", "refused");
    assert_int_equal(share_of_b(&rig), 16); // half of them is enough
    assert_false(rig_backend_view(&rig).panics);
    hear(&rig, "b", "refused");
    assert_int_equal(share_of_b(&rig), 8);
    assert_true(rig_backend_view(&rig).panics);
    rig_change(&rig, NULL, IN_TURN "panic: 0,");
    call_expect_local(&rig, GET, "HTTP/1.1 503 ");
    hear(&rig, "b", NULL);
    assert_int_equal(share_of_b(&rig), 16);
    assert_false(rig_backend_view(&rig).panics);
    rig_close(&rig);
}

// Another group that is well takes the place of one that is not.
static void who_is_down_is_not_used_while_another_group_is_well(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, IN_TURN);
    rig_change_to(&rig, RIG_HEAD "listeners: [{name: web, address: %/web, backend: app}]\n"
                                 "backends: [{name: app, connections: {max-idle: 0}, servers: [\n"
                                 "  {name: a, address: %/a}, {name: c, address: %/a},\n"
                                 "  {name: b, address: %/b, priority: 1}]}]\n");
    hear(&rig, "a", "refused");
    hear(&rig, "c", "refused");
    assert_int_equal(share_of_b(&rig), 16);
    rig_close(&rig);
}

static void who_is_up_again_is_tried_at_once(void **state)
{
    struct stream_rig rig;
    rig_open_alone(
        &rig, NULL,
        "connections: {max-idle: 0}, panic: 0, breaker: {consecutive-errors: 5, open-duration: 1h},"
        "backend-breaker: {consecutive-errors: 5, open-duration: 1h},");
    for (uint32_t i = 0; i < 5; i++)
        call_serve(&rig, GET, UNAVAILABLE);
    call_expect_local(&rig, GET, "HTTP/1.1 503 ");
    hear(&rig, "a", "refused");
    hear(&rig, "a", NULL); // no request came between
    call_serve(&rig, GET, OK);
    rig_close(&rig);
}

#define TCP      "protocol: tcp,"
#define FAILOVER "balancer: failover, health: {check: tcp}, connections: {max-idle: 0},"

static struct call open_session(const struct stream_rig *rig, uint32_t expected)
{
    struct call session = {.client = rig_connect(rig)};
    session.server = rig_accept(rig, &session.which);
    assert_int_equal(session.which, expected);
    rig_relay(session.server, session.client, "hello");
    return session;
}

static void close_session(const struct stream_rig *rig, struct call session, bool was_reset)
{
    if (was_reset) {
        rig_hear_end(session.client);
        rig_hear_end(session.server);
    } else {
        rig_settle(rig);
        rig_relay(session.client, session.server, "query");
        call_close(session);
    }
}

// Every session begins under an older configuration, which has no `reset-connections`.
static void each_setting_resets_for_its_own_events(void **state)
{
    static const char *const settings[] = {FAILOVER, FAILOVER "reset-connections: down,",
                                           FAILOVER "reset-connections: down-or-removed,",
                                           FAILOVER "reset-connections: down-removed-or-replaced,"};
    for (uint32_t i = 0; i < 4; i++) {
        struct stream_rig rig;
        rig_open(&rig, TCP, FAILOVER);
        struct call session = open_session(&rig, 0);
        rig_change(&rig, TCP, settings[i]);
        hear(&rig, "a", "demoted");
        close_session(&rig, session, i >= CONFIG_RESET_DOWN);
        session = open_session(&rig, 1);
        hear(&rig, "a", NULL);
        close_session(&rig, session, i >= CONFIG_RESET_DOWN_REMOVED_OR_REPLACED);
        hear(&rig, "a", "demoted");
        session = open_session(&rig, 1);
        rig_configure(&rig,
                      RIG_HEAD
                      "listeners: [{name: web, address: 'unix:%%/web', " TCP " backend: app}]\n"
                      "backends: [{name: app, %s servers: [{name: b, address: 'unix:%%/a'}]}]\n",
                      settings[i]);
        close_session(&rig, session, i >= CONFIG_RESET_DOWN_OR_REMOVED);
        rig_close(&rig);
    }
}

static void without_failback_the_active_server_stays_until_it_is_drained(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, FAILOVER "failback: off,");
    assert_int_equal(share_of_b(&rig), 0);
    assert_string_equal(rig_server_view(&rig, 1).state, "standby");
    hear(&rig, "a", "refused");
    hear(&rig, "a", NULL);
    rig_change(&rig, NULL, FAILOVER "failback: off, timeout: 30s,");
    assert_int_equal(share_of_b(&rig), 16);
    bool changed;
    char why[ERRBUF_SIZE];
    assert_int_equal(streams_drain(rig.streams, "app", "b", true, &changed, why), ERROR_NONE);
    assert_int_equal(streams_drain(rig.streams, "app", "b", false, &changed, why), ERROR_NONE);
    assert_int_equal(share_of_b(&rig), 0);
    rig_close(&rig);
}

static void failover_uses_a_server_that_is_down_only_if_panic_is_written(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, FAILOVER);
    hear(&rig, "a", "replica");
    assert_int_equal(share_of_b(&rig), 16);
    hear(&rig, "b", "replica");
    call_expect_local(&rig, GET, "HTTP/1.1 503 ");
    rig_change(&rig, NULL, FAILOVER "panic: 1,");
    assert_int_equal(share_of_b(&rig), 16);
    rig_change(&rig, NULL, FAILOVER);
    call_expect_local(&rig, GET, "HTTP/1.1 503 ");
    hear(&rig, "a", NULL);
    assert_int_equal(share_of_b(&rig), 0);
    rig_close(&rig);
}

static void failover_still_uses_a_healthy_server_whose_breaker_is_open(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, FAILOVER "breaker: {consecutive-errors: 5, open-duration: 1h},");
    for (uint32_t i = 0; i < 10; i++)
        assert_int_equal(call_serve(&rig, GET, UNAVAILABLE), 0);
    assert_int_equal(share_of_b(&rig), 0);
    rig_close(&rig);
}

static void without_overflow_a_backup_waits_for_the_whole_group(void **state)
{
    struct stream_rig rig;
    rig_open_as(
        &rig, RIG_HEAD
        "listeners: [{name: web, address: 'unix:%/web', backend: app}]\n"
        "backends: [{name: app, priority-overflow: off, health: {check: tcp},\n"
        "  connections: {max-idle: 0}, servers: [{name: a, address: 'unix:%/a'},\n"
        "  {name: b, address: 'unix:%/b', priority: 1}, {name: c, address: 'unix:%/c'}]}]\n");
    hear(&rig, "c", "refused");
    assert_int_equal(share_of_b(&rig) + share_of_b(&rig), 0);
    hear(&rig, "a", "refused");
    assert_int_equal(share_of_b(&rig), 16);
    rig_close(&rig);
}

static void a_majority_of_votes_decides_between_two_primaries(void **state)
{
    struct stream_rig rig;
    rig_open_as(&rig, RIG_HEAD
                "listeners: [{name: web, address: 'unix:%/web', backend: app}]\n"
                "backends: [{name: app, " FAILOVER " servers: [{name: a, address: 'unix:%/a'},\n"
                "    {name: b, address: 'unix:%/b', elected-by: votes}]},\n"
                "  {name: votes, health: {check: tcp}, servers: [{name: x, address: 'unix:%/x'},\n"
                "    {name: y, address: 'unix:%/y'}, {name: z, address: 'unix:%/z'}]}]\n");
    struct health_finding votes[] = {{.pool = "votes", .member = "x"},
                                     {.pool = "votes", .member = "y"}};
    for (uint32_t count = 0; count <= 2; count++) {
        streams_hear_health(rig.streams,
                            &(struct health_report){.findings = votes, .count = count});
        assert_int_equal(share_of_b(&rig), count == 2 ? 16 : 0);
    }
    hear(&rig, "b", "refused");
    assert_int_equal(share_of_b(&rig), 0);
    rig_close(&rig);
}

static void required_health_rules_out_unchecked_and_down_servers(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, IN_TURN "health: {check: tcp}, require-health: on,");
    call_expect_local(&rig, GET, "HTTP/1.1 503 ");
    streams_hear_health(rig.streams, &(struct health_report){.all = true, .is_assumed = true});
    call_expect_local(&rig, GET, "HTTP/1.1 503 ");
    hear(&rig, "b", "replica");
    call_expect_local(&rig, GET, "HTTP/1.1 503 ");
    hear(&rig, "b", NULL);
    assert_int_equal(share_of_b(&rig), 16);
    rig_close(&rig);
}

static void the_command_ends_requests_and_upgraded_connections(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, FAILOVER);
    struct call tunnel = {.client = rig_connect(&rig)};
    rig_say(tunnel.client,
            "GET / HTTP/1.1\r\nHost: h\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n");
    tunnel.server = rig_accept(&rig, NULL);
    rig_hear_some(tunnel.server);
    int client = rig_request(&rig, GET);
    int server = rig_accept(&rig, NULL);
    rig_say(tunnel.server, "HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n");
    rig_hear_some(tunnel.client);
    uint64_t count;
    assert_int_equal(streams_end_connections(rig.streams, "app", "z", &count), ERROR_NOT_FOUND);
    assert_int_equal(streams_end_connections(rig.streams, "app", "b", &count), ERROR_NONE);
    assert_int_equal(count, 0);
    assert_int_equal(streams_end_connections(rig.streams, "app", NULL, &count), ERROR_NONE);
    assert_int_equal(count, 2);
    rig_hear(client, "HTTP/1.1 502 ");
    close_session(&rig, tunnel, true);
    close(client);
    close(server);
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_server_that_is_down_gets_nothing_until_it_is_up),
        cmocka_unit_test(a_server_that_is_up_again_begins_with_less),
        cmocka_unit_test(where_too_few_are_up_all_are_used),
        cmocka_unit_test(who_is_down_is_not_used_while_another_group_is_well),
        cmocka_unit_test(who_is_up_again_is_tried_at_once),
        cmocka_unit_test(each_setting_resets_for_its_own_events),
        cmocka_unit_test(without_failback_the_active_server_stays_until_it_is_drained),
        cmocka_unit_test(failover_uses_a_server_that_is_down_only_if_panic_is_written),
        cmocka_unit_test(failover_still_uses_a_healthy_server_whose_breaker_is_open),
        cmocka_unit_test(without_overflow_a_backup_waits_for_the_whole_group),
        cmocka_unit_test(a_majority_of_votes_decides_between_two_primaries),
        cmocka_unit_test(required_health_rules_out_unchecked_and_down_servers),
        cmocka_unit_test(the_command_ends_requests_and_upgraded_connections),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
