// What servers are judged by, and how they come back.
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/stream/call.h"

#define UPGRADE                                                                  \
    "GET / HTTP/1.1\r\nHost: h\r\nConnection: upgrade\r\nUpgrade: websocket\r\n" \
    "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: eA==\r\n\r\n"
#define FAULT "HTTP/1.1 500 Internal Server Error\r\nContent-Length: 0\r\n\r\n"

#define FRESH "connections: {max-idle: 0}, "

static struct call open_tunnel(const struct stream_rig *rig)
{
    struct call call = call_begin(rig, UPGRADE);
    rig_say(call.server, SWITCHED);
    rig_hear(call.client, "HTTP/1.1 101 ");
    return call;
}

static void trials_that_go_on_for_long_are_over(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, FRESH "breaker: {consecutive-errors: 2, open-duration: 10ms},");
    call_serve(&rig, GET, UNAVAILABLE);
    call_serve(&rig, GET, UNAVAILABLE);
    rig_outlast_ms(&rig, 20);
    struct call trials[3];
    for (size_t i = 0; i < 3; i++)
        trials[i] = open_tunnel(&rig);
    call_serve(&rig, GET, OK);
    for (size_t i = 0; i < 3; i++)
        call_close(trials[i]);
    rig_close(&rig);
}

static void how_long_a_tunnel_lasts_says_nothing_of_its_server(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, FRESH);
    struct call tunnel = open_tunnel(&rig);
    for (bool other = false; !other;) {
        struct call call = call_begin(&rig, GET);
        other = call.which != tunnel.which;
        if (other)
            rig_outlast_ms(&rig, 100);
        call_finish(call, OK);
    }
    rig_outlast_ms(&rig, 900);
    call_close(tunnel);
    rig_settle(&rig);
    uint32_t count = 0;
    for (uint32_t i = 0; i < 64; i++) {
        struct call call = call_begin(&rig, GET);
        count += call.which == tunnel.which;
        call_finish(call, OK);
    }
    assert_in_range(count, 32, 64);
    rig_close(&rig);
}

static const char *state_of_a(const struct stream_rig *rig)
{
    struct streams_server_view view = rig_server_view(rig, 0);
    return view.why ? view.why : view.state;
}

static void a_server_that_is_slow_gets_nothing(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, FRESH "panic: 0, breaker: {slow-threshold: 50ms, min-requests: 4},");
    for (uint32_t i = 0; i < 4; i++) {
        assert_string_equal(state_of_a(&rig), "active");
        struct call call = call_begin(&rig, GET);
        if (i % 2)
            rig_outlast_ms(&rig, 60);
        call_finish(call, OK);
    }
    assert_string_equal(state_of_a(&rig), "rate of slow responses");
    call_expect_local(&rig, GET, "HTTP/1.1 503 ");
    rig_close(&rig);
}

static void failed_trials_continue_an_outage(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, FRESH "breaker: {consecutive-errors: 1, open-duration: 10ms},");
    call_serve(&rig, GET, UNAVAILABLE);
    rig_settle(&rig);
    const uint64_t since_ms = rig_server_view(&rig, 0).since_ms;
    rig_outlast_ms(&rig, 20);
    call_serve(&rig, GET, UNAVAILABLE);
    rig_settle(&rig);
    const uint32_t slot = streams_slot(rig.streams, LEDGER_SERVER, 0);
    assert_int_equal(rig_sum(&rig, STREAM_SERVER_OPENINGS, slot), 2);
    assert_string_equal(state_of_a(&rig), cause_help(CAUSE_STATUS));
    assert_int_equal(rig_server_view(&rig, 0).since_ms, since_ms);

    rig_outlast_ms(&rig, 40);
    for (size_t i = 0; i < 3; i++)
        call_serve(&rig, GET, OK);
    call_serve(&rig, GET, UNAVAILABLE);
    rig_settle(&rig);
    assert_true(rig_server_view(&rig, 0).since_ms > since_ms);
    rig_close(&rig);
}

static void a_slow_client_makes_no_server_slow(void **state)
{
    struct stream_rig rig;
    rig_clock_stop();
    rig_open_alone(&rig, NULL,
                   FRESH "breaker: {slow-threshold: 800ms, slow-percent: 1, min-requests: 1},");
    struct call call =
        call_begin(&rig, "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\n\r\nab");
    rig_outlast_ms(&rig, 900);
    rig_relay(call.client, call.server, "cd");
    call_finish(call, OK);
    struct call tunnel = open_tunnel(&rig);
    rig_outlast_ms(&rig, 900);
    call_close(tunnel);
    call_serve(&rig, GET, OK);
    assert_string_equal(state_of_a(&rig), "active");
    rig_close(&rig);
}

// Neither by the time of its route, nor by leaving.
static void a_client_that_stops_is_no_failure_of_its_server(void **state)
{
    struct stream_rig rig;
    rig_clock_stop();
    rig_open_alone(&rig, NULL, NULL);
    rig_change_to(&rig, RIG_HEAD
                  "backends: [{name: app, panic: 0, connections: {max-idle: 0},\n"
                  "  breaker: {consecutive-errors: 1, slow-threshold: 800ms, slow-percent: 1,\n"
                  "    min-requests: 1, open-duration: 1h},\n"
                  "  servers: [{name: a, address: %/a}]}]\n"
                  "listeners: [{name: web, address: %/web, backend: app}]\n"
                  "routes: [{name: timed, paths: [/timed], backend: app,\n"
                  "  timeout: 1s}]\n");
    struct call call =
        call_begin(&rig, "POST /timed HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\n\r\nab");
    rig_outlast_ms(&rig, 1100);
    rig_hear(call.client, "HTTP/1.1 504 ");
    call_close(call);
    assert_string_equal(state_of_a(&rig), "active");
    call = call_begin(&rig, "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\n\r\nab");
    rig_outlast_ms(&rig, 900);
    close(call.client);
    rig_hear_end(call.server);
    assert_string_equal(state_of_a(&rig), "active");
    call = call_begin(&rig, "GET /timed HTTP/1.1\r\nHost: h\r\n\r\n");
    rig_say(call.server, "HTTP/1.1 200 OK\r\nContent-Length: 1000000000\r\n\r\n");
    static const char bytes[65536];
    while (send(call.server, bytes, sizeof(bytes), MSG_DONTWAIT | MSG_NOSIGNAL) > 0 ||
           errno == EAGAIN)
        rig_outlast_ms(&rig, 10); // until it is cut off
    call_close(call);
    assert_string_equal(state_of_a(&rig), "active");
    call_serve(&rig, GET, OK);
    rig_close(&rig);
}

// Servers have no breakers of their own.
#define OVERALL(...)                                                                               \
    FRESH "breaker: {consecutive-errors: 0, error-percent: 0}, backend-breaker: {" __VA_ARGS__ "}" \
          ","

static void a_backend_that_fails_as_a_whole_rests(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, OVERALL("consecutive-errors: 3, open-duration: 1s"));
    for (uint32_t i = 0; i < 3; i++) {
        assert_string_equal(rig_backend_view(&rig).state, "active");
        call_serve(&rig, GET, UNAVAILABLE);
    }
    struct streams_backend_view view = rig_backend_view(&rig);
    assert_string_equal(view.state, "breaker-open");
    assert_string_equal(view.why, "errors in a row");
    assert_int_equal(view.workers, 1);
    rig_change(&rig, NULL, OVERALL("consecutive-errors: 2")); // does not mend it
    assert_int_equal(rig_backend_view(&rig).since_ms, view.since_ms);
    call_expect_local(&rig, GET, "HTTP/1.1 503 ");
    assert_int_equal(rig_sum(&rig, STREAM_REFUSALS, REFUSAL_OVERALL_BREAKER), 1);
    rig_outlast_ms(&rig, 1000);
    struct call trials[3];
    for (size_t i = 0; i < 3; i++)
        trials[i] = call_begin(&rig, GET);
    assert_string_equal(rig_backend_view(&rig).state, "breaker-half-open");
    call_expect_local(&rig, GET, "HTTP/1.1 503 ");
    for (size_t i = 0; i < 3; i++)
        call_finish(trials[i], OK);
    assert_string_equal(rig_backend_view(&rig).state, "active");
    call_serve(&rig, GET, OK);
    rig_close(&rig);
}

// Who knows a request at which servers fail shuts out nobody with it.
static void a_request_that_always_fails_opens_no_breaker(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL,
                   FRESH
                   "panic: 0, breaker: {consecutive-errors: 1, min-requests: 1, open-duration: 1h},"
                   "backend-breaker: {consecutive-errors: 1, min-requests: 1, open-duration: 1h},");
    for (uint32_t i = 0; i < 20; i++)
        call_serve(&rig, GET, FAULT);
    assert_string_equal(rig_backend_view(&rig).state, "active");
    call_serve(&rig, GET, UNAVAILABLE);
    call_expect_local(&rig, GET, "HTTP/1.1 503 ");
    rig_close(&rig);
}

// Those that try whether all is well may end under the configuration before.
static void trials_count_across_a_reload(void **state)
{
    static const char *const backends[] = {
        FRESH "panic: 0, breaker: {consecutive-errors: 1, open-duration: 10ms},",
        OVERALL("consecutive-errors: 1, open-duration: 10ms"),
    };
    for (size_t i = 0; i < sizeof(backends) / sizeof(backends[0]); i++) {
        struct stream_rig rig;
        rig_open_alone(&rig, NULL, backends[i]);
        call_serve(&rig, GET, UNAVAILABLE);
        rig_outlast_ms(&rig, 20);
        struct call trials[3];
        for (size_t j = 0; j < 3; j++)
            trials[j] = call_begin(&rig, GET);
        rig_change(&rig, NULL, backends[i]);
        for (size_t j = 0; j < 3; j++)
            call_finish(trials[j], OK);
        RIG_AWAIT(!rig_server_view(&rig, 0).why && !rig_backend_view(&rig).why);
        call_serve(&rig, GET, OK);
        rig_close(&rig);
    }
}

static void its_fallback_takes_over_at_once(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    rig_change_to(
        &rig, RIG_HEAD
        "backends: [{name: app, backend-breaker: {consecutive-errors: 1, open-duration: 1h},\n"
        "  servers: [{name: a, address: %/a}], fallback: spare},\n"
        " {name: spare, servers: [{name: b, address: %/b}]}]\n"
        "listeners: [{name: web, address: %/web, backend: app}]\n");
    call_serve(&rig, GET, UNAVAILABLE);
    struct call call = call_begin(&rig, GET);
    assert_int_equal(call.which, 1);
    call_finish(call, OK);
    rig_close(&rig);
}

static void connections_without_http_are_heard_as_well(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    rig_change_to(
        &rig, RIG_HEAD
        "backends: [{name: app, backend-breaker: {consecutive-errors: 1, open-duration: 1h},\n"
        "  servers: [{name: gone, address: %/gone}]}]\n"
        "listeners: [{name: web, protocol: tcp, address: %/web, backend: app}]\n");
    for (uint64_t i = 0; i < 3; i++) {
        rig_hear_end(rig_connect(&rig));
        assert_int_equal(rig_sum(&rig, STREAM_REFUSALS, REFUSAL_OVERALL_BREAKER), i);
    }
    rig_close(&rig);
}

static void who_waits_for_it_waits_no_longer(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL,
                   "queue-timeout: 1h, max-requests: 1, backend-breaker: {consecutive-errors: 1},");
    struct call call = call_begin(&rig, GET);
    int waiting[8];
    for (size_t i = 0; i < 8; i++)
        waiting[i] = rig_request(&rig, GET);
    assert_true(rig_is_silent(waiting[7]));
    call_finish(call, UNAVAILABLE);
    for (size_t i = 0; i < 8; i++) {
        rig_hear(waiting[i], "HTTP/1.1 503 ");
        close(waiting[i]);
    }
    rig_close(&rig);
}

static void more_than_it_may_have_open_it(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, OVERALL("max-pending: 2"));
    struct call calls[3];
    for (size_t i = 0; i < 3; i++)
        calls[i] = call_begin(&rig, GET);
    assert_string_equal(rig_backend_view(&rig).why, "requests pending");
    call_expect_local(&rig, GET, "HTTP/1.1 503 ");
    for (size_t i = 0; i < 3; i++)
        call_finish(calls[i], OK);
    rig_close(&rig);
}

static void a_request_that_succeeds_at_last_is_no_failure(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, OVERALL("consecutive-errors: 1"));
    for (uint32_t i = 0; i < 3; i++) {
        struct call call = call_begin(&rig, GET);
        close(call.server);
        call.server = rig_accept(&rig, NULL);
        call_finish(call, OK);
    }
    assert_string_equal(rig_backend_view(&rig).state, "active");
    rig_close(&rig);
}

static void servers_that_are_drained_are_no_failure(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, "backend-breaker: {consecutive-errors: 1, open-duration: 1h},");
    char why[ERRBUF_SIZE];
    bool changed;
    assert_int_equal(streams_drain(rig.streams, "app", "a", true, &changed, why), ERROR_NONE);
    call_expect_local(&rig, GET, "HTTP/1.1 503 ");
    call_expect_local(&rig, GET, "HTTP/1.1 503 ");
    assert_int_equal(rig_sum(&rig, STREAM_REFUSALS, REFUSAL_NO_SERVER), 2);
    assert_int_equal(streams_drain(rig.streams, "app", "a", false, &changed, why), ERROR_NONE);
    call_serve(&rig, GET, OK);
    rig_close(&rig);
}

static void servers_that_rest_are_used_where_too_few_are_well(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL,
             FRESH "breaker: {consecutive-errors: 1, open-duration: 1h}, balancer: round-robin,");
    call_serve(&rig, GET, UNAVAILABLE);
    struct call first = call_begin(&rig, GET), second = call_begin(&rig, GET);
    assert_int_equal(first.which, second.which); // half of them is enough
    call_finish(first, OK);
    call_finish(second, OK);
    char why[ERRBUF_SIZE];
    bool changed;
    const char *well = first.which ? "b" : "a";
    assert_int_equal(streams_drain(rig.streams, "app", well, true, &changed, why), ERROR_NONE);
    call_serve(&rig, GET, OK);
    assert_int_equal(streams_drain(rig.streams, "app", well, false, &changed, why), ERROR_NONE);
    for (uint32_t failed = 0; failed != 3;)
        failed |= 1u << call_serve(&rig, GET, UNAVAILABLE);
    first = call_begin(&rig, GET);
    second = call_begin(&rig, GET);
    assert_int_not_equal(first.which, second.which);
    call_finish(first, OK);
    call_finish(second, OK);
    rig_close(&rig);
}

// Be they as few as they may.
static void servers_of_the_next_priority_take_over(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    rig_change_to(&rig, RIG_HEAD
                  "backends: [{name: app, breaker: {consecutive-errors: 1, open-duration: 1h},\n"
                  "  connections: {max-idle: 0}, servers: [{name: x, address: %/x},\n"
                  "   {name: y, address: %/y}, {name: z, address: %/z},\n"
                  "   {name: b, address: %/b, priority: 1}]}]\n"
                  "listeners: [{name: web, address: %/web, backend: app}]\n");
    for (uint64_t openings = 0; openings < 3;) {
        int client = rig_request(&rig, GET);
        while (rig_is_silent(client) && rig_is_silent(rig.servers[1]))
            ;
        if (!rig_is_silent(rig.servers[1])) {
            struct call call = {.client = client, .server = rig_accept(&rig, NULL)};
            call_finish(call, OK);
        } else {
            close(client);
        }
        openings = 0;
        for (uint32_t i = 0; i < 3; i++)
            openings +=
                rig_sum(&rig, STREAM_SERVER_OPENINGS, streams_slot(rig.streams, LEDGER_SERVER, i));
    }
    for (uint32_t i = 0; i < 8; i++)
        call_serve(&rig, GET, OK);
    rig_close(&rig);
}

// More requests than there are trials come while its servers rest.
static void it_waits_for_servers_that_rest_longer(void **state)
{
    struct stream_rig rig;
    rig_clock_stop();
    rig_open_alone(&rig, NULL,
                   FRESH "panic: 0, breaker: {consecutive-errors: 1, open-duration: 2s},"
                         "backend-breaker: {consecutive-errors: 1, open-duration: 10ms},");
    call_serve(&rig, GET, UNAVAILABLE);
    rig_outlast_ms(&rig, 20);
    for (uint32_t i = 0; i < 8; i++)
        call_expect_local(&rig, GET, "HTTP/1.1 503 ");
    assert_int_equal(rig_sum(&rig, STREAM_REFUSALS, REFUSAL_NO_SERVER), 8);
    rig_outlast_ms(&rig, 2000);
    call_serve(&rig, GET, OK);
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(trials_that_go_on_for_long_are_over),
        cmocka_unit_test(how_long_a_tunnel_lasts_says_nothing_of_its_server),
        cmocka_unit_test(a_server_that_is_slow_gets_nothing),
        cmocka_unit_test(failed_trials_continue_an_outage),
        cmocka_unit_test(a_slow_client_makes_no_server_slow),
        cmocka_unit_test(a_client_that_stops_is_no_failure_of_its_server),
        cmocka_unit_test(a_backend_that_fails_as_a_whole_rests),
        cmocka_unit_test(a_request_that_always_fails_opens_no_breaker),
        cmocka_unit_test(trials_count_across_a_reload),
        cmocka_unit_test(its_fallback_takes_over_at_once),
        cmocka_unit_test(connections_without_http_are_heard_as_well),
        cmocka_unit_test(who_waits_for_it_waits_no_longer),
        cmocka_unit_test(more_than_it_may_have_open_it),
        cmocka_unit_test(a_request_that_succeeds_at_last_is_no_failure),
        cmocka_unit_test(servers_that_are_drained_are_no_failure),
        cmocka_unit_test(servers_that_rest_are_used_where_too_few_are_well),
        cmocka_unit_test(servers_of_the_next_priority_take_over),
        cmocka_unit_test(it_waits_for_servers_that_rest_longer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
