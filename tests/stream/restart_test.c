// Requests and connections that wait for the backend `blue` while a reload leads to `green`.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/keys/signature.h"
#include "tests/stream/stream_rig.h"
#include "tests/test.h"

#define GET(path) "GET " path " HTTP/1.1\r\nHost: h\r\n\r\n"
#define POST      "POST / HTTP/1.1\r\nHost: h\r\n"
#define OK        "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
#define SECRET    "0123456789abcdef"
#define ACTIVE    "servers: [{name: a, address: %/a}],"
#define DRAINED   "servers: [{name: a, address: %/a, state: drain}],"
#define BLUE      "{name: site, backend: blue}"
#define GREEN     "{name: site, backend: green}"

enum {
    SERVER_BLUE,
    SERVER_GREEN
};

static struct stream_rig rig;
static int holder, holders_server;
static const char *limit; // of each server; the tests run with that of the node and of a worker

static void configure(const char *blue, const char *routes, const char *listener)
{
    rig_configure(&rig,
                  RIG_HEAD
                  "rate-limits: [{name: ten, key: address, rate: 10/d},\n"
                  "  {name: new, key: address, rate: 10/d},\n"
                  "  {name: two, key: address, algorithm: concurrent, max-concurrent: 2}]\n"
                  "waiting-rooms: [{name: room, rate: 1/d, burst: 1, max-wait: 7d}]\n"
                  "authentication: [{name: links, signed-url: {file: %%/keys, single-use: on}}]\n"
                  "backends: [{%s name: blue, %s: 1, queue-timeout: 10s},\n"
                  "  {name: green, %s: 1, queue-timeout: 10s,\n"
                  "   servers: [{name: b, address: %%/b}]}]\n"
                  "listeners: [{%s name: web, address: %%/web}]\n"
                  "routes: [{name: held, paths: [/held], backend: blue},\n"
                  "  {name: busy, paths: [/busy], backend: green}, %s]\n",
                  blue, limit, limit, listener, routes);
}

static int set_up(void **state)
{
    limit = *state;
    rig_clock_stop();
    rig_open_alone(&rig, NULL, NULL);
    rig_write_file(&rig, "keys", "k:" SECRET "\n");
    return 0;
}

static int tear_down(void **state)
{
    close(holder);
    close(holders_server);
    rig_close(&rig);
    return 0;
}

static int receive_at(uint32_t index)
{
    int server = rig_accept_at(&rig, index);
    rig_read_head(server);
    return server;
}

static void await_queue(uint64_t count)
{
    RIG_AWAIT(rig_count(&rig, STREAM_BACKEND_WAITING, LEDGER_BACKEND) == count);
}

// Returns a client that waits for `blue`.
static int enqueue(const char *routes, const char *listener, const char *request)
{
    configure(ACTIVE, routes, listener);
    holder = rig_request(&rig, GET("/held"));
    holders_server = receive_at(SERVER_BLUE);
    int client = rig_request(&rig, request);
    await_queue(1);
    return client;
}

static void change(const char *blue, const char *routes, const char *listener)
{
    configure(blue, routes, listener);
    rig_outlast_ms(&rig, 200);
}

static long status_of(int client)
{
    long status = strtol(rig_read_head(client) + strlen("HTTP/1.1"), NULL, 10);
    close(client);
    return status;
}

static void expect_service(int client, int server)
{
    rig_say(server, OK);
    assert_int_equal(status_of(client), 200);
    close(server);
}

static void a_request_takes_the_new_route_and_is_counted_once(void **state)
{
    int client = enqueue("{name: site, backend: blue, rate-limits: [two], waiting-room: room}",
                         "rate-limits: [ten],", GET("/"));
    change(DRAINED,
           "{name: site, backend: green, rate-limits: [new, two], waiting-room: room,\n"
           " request-headers: [{name: Colour, value: green}]}",
           "rate-limits: [ten],");
    int server = rig_accept_at(&rig, SERVER_GREEN);
    assert_non_null(strstr(rig_read_head(server), "Colour: green"));
    assert_int_equal(rig_rate_limit_remaining(&rig, 0, "::", false), 8);
    assert_int_equal(rig_rate_limit_remaining(&rig, 1, "::", false), 9);
    assert_int_equal(rig_rate_limit_remaining(&rig, 2, "::", false), 1);
    uint64_t decisions = 0;
    for (uint32_t instance = 0; instance < 64; instance++)
        decisions += rig_sum(&rig, rig_family(&rig, "weir_rate_limit_decisions_total"), instance);
    assert_int_equal(decisions, 4); // one for each limit, and one for the holder
    rig_say(server, OK);
    const char *head = rig_read_head(client);
    assert_true(strstr(head, "HTTP/1.1 200") && strstr(head, "Set-Cookie"));
    close(server);
    close(client);
    assert_int_equal(status_of(rig_request(&rig, GET("/"))), 429); // the room admits no second one
}

static void a_request_passes_the_guards_of_the_new_route(void **state)
{
    int client = enqueue(BLUE, "", GET("/"));
    change(DRAINED, "{name: site, backend: green, authentication: [links]}", "");
    assert_int_equal(status_of(client), 403);
    assert_false(rig_is_readable(rig.servers[SERVER_GREEN], 0));
}

static void a_single_use_signature_serves_its_request_and_no_other(void **state)
{
    char parameters[64], message[128], hex[DIGEST_TEXT_SIZE], request[512];
    snprintf(parameters, sizeof(parameters), "expires=%ld&key-id=k", time(NULL) + 600);
    snprintf(message, sizeof(message), "GET\nh\n/?%s", parameters);
    const struct span line = span_of_string(message);
    const struct digest mac = digest_hmac_lines(span_of_string(SECRET), &line, 1);
    snprintf(request, sizeof(request), GET("/?%s&signature=%s"), parameters,
             digest_format(&mac, hex));
    int client = enqueue("{name: site, backend: blue, authentication: [links]}", "", request);
    change(DRAINED, "{name: site, backend: green, authentication: [links]}", "");
    expect_service(client, receive_at(SERVER_GREEN));
    assert_int_equal(status_of(rig_request(&rig, request)), 403);
}

static void a_body_arrives_whole(void **state)
{
    int first = enqueue(BLUE, "", POST "Content-Length: 4\r\n\r\nab");
    int second =
        rig_request(&rig, POST "Transfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\nSum: 1\r\n\r\n");
    await_queue(2);
    rig_say(first, "c");
    change(DRAINED, GREEN, "");
    int server = rig_accept_at(&rig, SERVER_GREEN);
    for (int left = 2; left-- > 0; server = left ? rig_accept_at(&rig, SERVER_GREEN) : -1) {
        bool is_chunked = strstr(rig_read_head(server), "chunked");
        if (!is_chunked)
            rig_say(first, "d");
        rig_hear(server, is_chunked ? "1\r\nx\r\n0\r\nSum: 1\r\n\r\n" : "abcd");
        expect_service(is_chunked ? second : first, server);
    }
}

static void a_rerouted_request_starts_from_its_own_path(void **state)
{
    int client = enqueue("{name: site, paths: [/own], reroute: {path: /held}}", "", GET("/own"));
    change(DRAINED, "{name: site, paths: [/own], backend: green}", "");
    int server = rig_accept_at(&rig, SERVER_GREEN);
    assert_non_null(strstr(rig_read_head(server), "GET /own "));
    expect_service(client, server);
}

static void a_request_keeps_its_deadline_and_its_time_in_the_queue(void **state)
{
    int timed = enqueue("{name: timed, paths: [/timed], timeout: 8s, backend: blue}," BLUE, "",
                        GET("/timed"));
    int client = rig_request(&rig, GET("/")), busy = rig_request(&rig, GET("/busy"));
    int server = receive_at(SERVER_GREEN);
    await_queue(2);
    rig_outlast_ms(&rig, 6000);
    change(DRAINED, "{name: site, timeout: 1h, backend: green}", "");
    await_queue(0);
    assert_false(rig_is_readable(timed, 0));
    rig_outlast_ms(&rig, 2000);
    assert_int_equal(status_of(timed), 503);
    assert_false(rig_is_readable(client, 0));
    rig_outlast_ms(&rig, 2000);
    assert_int_equal(status_of(client), 503);
    expect_service(busy, server);
}

static void a_backend_that_can_serve_keeps_its_queue(void **state)
{
    int client = enqueue(BLUE, "", GET("/"));
    change(ACTIVE, GREEN, "");
    rig_say(holders_server, OK);
    expect_service(client, receive_at(SERVER_BLUE));
}

static void a_request_tries_the_new_route_before_its_wait_fails(void **state)
{
    int client = enqueue(BLUE, "", GET("/"));
    int stuck = rig_request(&rig, GET("/held"));
    await_queue(2);
    change(ACTIVE, GREEN, "");
    rig_outlast_ms(&rig, 10000);
    expect_service(client, receive_at(SERVER_GREEN));
    assert_int_equal(status_of(stuck), 503);
}

static void a_drain_by_command_after_the_switch_moves_the_queue(void **state)
{
    int client = enqueue(BLUE, "", GET("/"));
    change(ACTIVE, GREEN, "");
    char errbuf[ERRBUF_SIZE];
    assert_int_equal(streams_drain(rig.streams, "blue", "a", true, &(bool){false}, errbuf),
                     ERROR_NONE);
    rig_outlast_ms(&rig, 200);
    expect_service(client, receive_at(SERVER_GREEN));
}

// The clock stands after the reload, so each freed place must wake the next request.
static void without_another_route_the_old_servers_serve(void **state)
{
    int clients[] = {enqueue(BLUE, "", GET("/")), -1};
    clients[1] = rig_request(&rig, GET("/other"));
    await_queue(2);
    change(DRAINED, "{name: site, paths: [/], backend: blue}", "");
    assert_int_equal(status_of(rig_request(&rig, GET("/"))), 503);
    rig_say(holders_server, OK);
    for (size_t i = 0; i < COUNT_OF(clients); i++) {
        int server = rig_accept_at(&rig, SERVER_BLUE);
        expect_service(clients[strstr(rig_read_head(server), "/other") != NULL], server);
    }
}

static void reset_connections_forbids_the_old_servers(void **state)
{
    int client = enqueue(BLUE, "", GET("/"));
    change(DRAINED "reset-connections: down-or-removed,", BLUE, "");
    assert_int_equal(status_of(client), 503);
}

static void a_connection_takes_the_new_backend_and_is_counted_once(void **state)
{
    int client = enqueue(BLUE, "protocol: tcp, backend: blue, rate-limits: [ten, two],", "line");
    change(DRAINED, BLUE, "protocol: tcp, backend: green, rate-limits: [ten, two, new],");
    int server = rig_accept_at(&rig, SERVER_GREEN);
    rig_hear(server, "line");
    assert_int_equal(rig_rate_limit_remaining(&rig, 0, "::", false), 8);
    assert_int_equal(rig_rate_limit_remaining(&rig, 1, "::", false), 9);
    assert_int_equal(rig_rate_limit_remaining(&rig, 2, "::", false), 0);
    close(server);
    close(client);
}

int main(void)
{
#define TEST(test)                                                                          \
    cmocka_unit_test_prestate_setup_teardown(test, set_up, tear_down, "total-connections"), \
        cmocka_unit_test_prestate_setup_teardown(test, set_up, tear_down, "max-connections")
    const struct CMUnitTest tests[] = {
        TEST(a_request_takes_the_new_route_and_is_counted_once),
        TEST(a_request_passes_the_guards_of_the_new_route),
        TEST(a_single_use_signature_serves_its_request_and_no_other),
        TEST(a_body_arrives_whole),
        TEST(a_rerouted_request_starts_from_its_own_path),
        TEST(a_request_keeps_its_deadline_and_its_time_in_the_queue),
        TEST(a_backend_that_can_serve_keeps_its_queue),
        TEST(a_request_tries_the_new_route_before_its_wait_fails),
        TEST(a_drain_by_command_after_the_switch_moves_the_queue),
        TEST(without_another_route_the_old_servers_serve),
        TEST(reset_connections_forbids_the_old_servers),
        TEST(a_connection_takes_the_new_backend_and_is_counted_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
