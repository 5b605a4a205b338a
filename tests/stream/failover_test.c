// When a request goes to another server, when it does not, and what counts against a server's
// limits. outage_test.c covers long failures in simulated time.
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "tests/stream/call.h"

#define UPGRADE REQUEST("GET", "/", "Connection: upgrade\r\nUpgrade: websocket\r\n")
#define STREAM  "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n"

// Longer than the windows in which a FIN counts as a half-close or as crossing the request.
#define LATE_MS 400

static void open_with_dead_servers(struct stream_rig *rig, const char *balancer,
                                   const char *protocol)
{
    char text[2048];
    size_t size = (size_t)snprintf(
        text, sizeof(text),
        RIG_HEAD "listeners: [{name: web, protocol: %s, address: %%/web, backend: app}]\n"
                 "backends: [{name: app, balancer: %s, connections: {max-idle: 0}, servers: [\n ",
        protocol, balancer);
    for (int i = 0; i < 14; i++)
        size += (size_t)snprintf(text + size, sizeof(text) - size,
                                 "{name: s%d, address: %%/dead%d},\n ", i, i);
    snprintf(text + size, sizeof(text) - size, "{name: a, address: %%/a}]}]\n");
    rig_open(rig, NULL, NULL);
    rig_change_to(rig, text);
}

// More servers refuse than there are attempts, and more often than the retry budget allows.
static void one_server_of_many_is_enough(void **state)
{
    static const char *const balancers[] = {"two-choices",          "least-requests", "round-robin",
                                            "weighted-round-robin", "maglev",         "ring"};
    for (size_t i = 0; i < 2 * sizeof(balancers) / sizeof(balancers[0]); i++) {
        struct stream_rig rig;
        open_with_dead_servers(&rig, balancers[i / 2], i % 2 ? "tcp" : "http");
        for (int j = 0; j < 30; j++) {
            struct call call = call_begin(&rig, REQUEST("POST", "/", "Content-Length: 0\r\n"));
            rig_say(call.server, OK_EMPTY);
            rig_hear(call.client, "HTTP/1.1 200 ");
            call_close(call);
        }
        rig_close(&rig);
    }
}

static void a_server_that_only_fails_still_gets_requests(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, "connections: {max-idle: 0},");
    for (int i = 0; i < 40; i++) {
        struct call call = call_begin(&rig, GET);
        call_respond(call, UNAVAILABLE);
        call_close(call);
    }
    rig_close(&rig);
}

// Returns the server that gets a request after server a has failed twenty.
static uint32_t server_after_failures(const char *fallback)
{
    char text[512];
    snprintf(text, sizeof(text),
             RIG_HEAD
             "listeners: [{name: web, address: %%/web, backend: app}]\n"
             "backends: [{name: app, servers: [{name: a, address: %%/a}], fallback: spare,\n"
             "  connections: {max-idle: 0}, breaker: {open-duration: 1h}},\n"
             " {name: spare, connections: {max-idle: 0}, %s}]\n",
             fallback);
    struct stream_rig rig;
    rig_open(&rig, NULL, NULL);
    rig_change_to(&rig, text);
    struct call call;
    for (int i = 0; i <= 20; i++) {
        call = call_begin(&rig, GET);
        call_respond(call, UNAVAILABLE);
        call_close(call);
    }
    rig_close(&rig);
    return call.which;
}

static void only_a_fallback_with_servers_precedes_the_last_resort(void **state)
{
    assert_int_equal(server_after_failures("servers: [{name: b, address: %/b}]"), 1);
    assert_int_equal(server_after_failures("respond: {status: 503}"), 0);
}

static void a_response_timeout_is_not_retried(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, "timeout: 100ms,");
    struct call call = call_begin(&rig, GET);
    rig_hear(call.client, "HTTP/1.1 504 ");
    call_expect_no_other(&rig);
    call_close(call);
    rig_close(&rig);
}

static void no_server_receives_a_request_twice(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, "retry: {attempts: 10},");
    struct call call = call_begin(&rig, GET);
    close(call.server);
    uint32_t second;
    call.server = rig_accept(&rig, &second);
    assert_int_not_equal(second, call.which);
    close(call.server);
    rig_hear(call.client, "HTTP/1.1 502 ");
    call_expect_no_other(&rig);
    close(call.client);
    rig_close(&rig);
}

static void a_request_on_a_stale_connection_prefers_another_server(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, "balancer: round-robin,");
    struct call first = call_begin(&rig, GET), second = call_begin(&rig, GET);
    call_respond(first, OK_EMPTY);
    call_respond(second, OK_EMPTY);
    call_again(first, GET);
    close(first.server);
    call_receive(second.server);
    rig_relay(second.server, first.client, OK_EMPTY);
    call_expect_no_other(&rig);
    close(first.client);
    call_close(second);
    rig_close(&rig);
}

static void a_late_close_is_no_stale_connection(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    struct call call = call_begin(&rig, GET);
    call_respond(call, OK_EMPTY);
    call_again(call, GET);
    rig_outlast_ms(&rig, LATE_MS);
    close(call.server);
    rig_hear(call.client, "HTTP/1.1 502 ");
    call_expect_no_other(&rig);
    close(call.client);
    rig_close(&rig);
}

// Whether the client closes right after its request, later, or during the response.
static void a_client_that_closes_ends_its_request(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, NULL);
    for (uint32_t i = 0; i < 3; i++) {
        struct call call = call_begin(&rig, GET);
        if (i == 2)
            call_respond(call, STREAM);
        if (i > 0)
            rig_outlast_ms(&rig, LATE_MS);
        close(call.client);
        rig_hear_end(call.server);
        call_expect_no_other(&rig);
        assert_int_equal(rig_sum(&rig, STREAM_REFUSALS, REFUSAL_CLIENT_GONE), i + 1);
    }
    rig_close(&rig);
}

static void a_queued_request_of_a_gone_client_never_runs(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, "max-requests: 1, queue-timeout: 1h,");
    struct call first = call_begin(&rig, GET);
    int gone = rig_request(&rig, GET);
    shutdown(gone, SHUT_WR);
    rig_hear_end(gone);
    call_respond(first, OK_EMPTY);
    assert_true(rig_is_silent(first.server));
    call_expect_no_other(&rig);
    call_close(first);
    rig_close(&rig);
}

// One client queues three requests, and another client's request overtakes the last two. The two
// IPv6 addresses have the same XOR of their halves.
static void clients_take_turns_in_the_queue(void **state)
{
    static const char *const pairs[][2] = {
        {"TCP4 192.0.2.1 192.0.2.9", "TCP4 192.0.2.2 192.0.2.9"},
        {"TCP6 2001:db8:0:1::2 2001:db8::9", "TCP6 2001:db8:0:2::1 2001:db8::9"},
    };
    for (size_t i = 0; i < COUNT_OF(pairs); i++) {
        struct stream_rig rig;
        rig_open_alone(&rig, "accept-proxy-protocol: ['::/0'],",
                       "max-requests: 1, queue-timeout: 1h,");
        int clients[5], server = -1;
        for (uint32_t j = 0; j < COUNT_OF(clients); j++) {
            clients[j] = rig_requestf(&rig, "PROXY %s 1000 80\r\n" REQUEST("GET", "/%u", ""),
                                      pairs[i][j == 4], j);
            if (j == 0)
                server = rig_accept(&rig, NULL);
            RIG_AWAIT(rig_count(&rig, STREAM_BACKEND_WAITING, LEDGER_BACKEND) == j);
        }
        char order[4] = "";
        for (size_t j = 0; j < 3; j++) {
            order[j] = rig_read_head(server)[strlen("GET /")];
            rig_say(server, OK_EMPTY);
        }
        assert_non_null(strchr(order, '4'));
        for (size_t j = 0; j < COUNT_OF(clients); j++)
            close(clients[j]);
        close(server);
        rig_close(&rig);
    }
}

static void a_late_half_close_can_be_allowed(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, "abort-on-close: off,");
    struct call call = call_begin(&rig, GET);
    rig_outlast_ms(&rig, LATE_MS);
    shutdown(call.client, SHUT_WR);
    assert_true(rig_is_silent(call.server));
    rig_say(call.server, OK_EMPTY);
    rig_hear(call.client, "HTTP/1.1 200 ");
    call_close(call);
    rig_close(&rig);
}

static void tunnels_and_streams_free_their_request_slot(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, "max-requests: 1, queue-timeout: 1h,");
    struct call calls[3] = {call_begin(&rig, UPGRADE)};
    for (int i = 1; i < 3; i++) {
        calls[i].client = rig_request(&rig, GET);
        call_expect_no_other(&rig);
        call_respond(calls[i - 1], i == 1 ? SWITCHED : STREAM);
        calls[i].server = rig_accept(&rig, NULL);
    }
    for (int i = 0; i < 3; i++)
        call_close(calls[i]);
    rig_close(&rig);
}

static void only_max_connections_limits_tcp_connections(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, "protocol: tcp,",
                   "max-requests: 1, max-connections: 2, queue-timeout: 10ms,");
    struct call first = call_begin(&rig, "x"), second = call_begin(&rig, "x");
    int third = rig_connect(&rig);
    rig_hear_end(third);
    call_close(first);
    call_close(second);
    rig_close(&rig);
}

static void a_tcp_connection_waits_in_the_queue(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, "protocol: tcp,", "max-connections: 1, queue: 1, queue-timeout: 1h,");
    struct call first = call_begin(&rig, "x");
    int second = rig_connect(&rig), third = rig_connect(&rig);
    struct pollfd ends[] = {{.fd = second, .events = POLLIN}, {.fd = third, .events = POLLIN}};
    assert_int_equal(poll(ends, 2, 30000), 1); // the queue has space for one of them
    int queued = ends[0].revents ? third : second;
    rig_say(queued, "y");
    call_close(first);
    int server = rig_accept(&rig, NULL);
    rig_hear(server, "y");
    close(server);
    close(second);
    close(third);
    rig_close(&rig);
}

// The configured idle timeout is an hour, so only the header can end the connection.
static void an_idle_connection_ends_before_the_servers_timeout(void **state)
{
    static const char *const responses[] = {
        RESPONSE("200 OK", "Connection: keep-alive\r\nKeep-Alive: max=9, Timeout=1\r\n"),
        RESPONSE("200 OK", "Keep-Alive: timeout=0\r\n"),
    };
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, "connections: {idle-timeout: 1h},");
    for (size_t i = 0; i < COUNT_OF(responses); i++) {
        struct call call = call_begin(&rig, GET);
        call_respond(call, responses[i]);
        rig_hear_end(call.server);
        close(call.client);
    }
    struct call call = call_begin(&rig, GET);
    call_respond(call, RESPONSE("200 OK", "Keep-Alive: timeout=60\r\n"));
    call_again(call, GET);
    call_respond(call, RESPONSE("200 OK", "Keep-Alive: timeout=soon\r\n"));
    call_again(call, GET);
    call_close(call);
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_server_of_many_is_enough),
        cmocka_unit_test(a_server_that_only_fails_still_gets_requests),
        cmocka_unit_test(only_a_fallback_with_servers_precedes_the_last_resort),
        cmocka_unit_test(a_response_timeout_is_not_retried),
        cmocka_unit_test(no_server_receives_a_request_twice),
        cmocka_unit_test(a_request_on_a_stale_connection_prefers_another_server),
        cmocka_unit_test(a_late_close_is_no_stale_connection),
        cmocka_unit_test(a_client_that_closes_ends_its_request),
        cmocka_unit_test(a_queued_request_of_a_gone_client_never_runs),
        cmocka_unit_test(clients_take_turns_in_the_queue),
        cmocka_unit_test(a_late_half_close_can_be_allowed),
        cmocka_unit_test(tunnels_and_streams_free_their_request_slot),
        cmocka_unit_test(only_max_connections_limits_tcp_connections),
        cmocka_unit_test(a_tcp_connection_waits_in_the_queue),
        cmocka_unit_test(an_idle_connection_ends_before_the_servers_timeout),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
