// Shares, limits and verdicts on servers mean the same with 1 worker and with 64. Each client has
// its own TCP connection, so that the requests reach many workers.
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/stream/stream_rig.h"
#include "tests/test.h"

#define GET(path)   "GET " path " HTTP/1.1\r\nHost: h\r\n\r\n"
#define OK          "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
#define KEPT        "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
#define UNAVAILABLE "HTTP/1.1 503 No\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
#define ONE         "servers: [{name: a, address: %/a}], "
#define TWO         "servers: [{name: a, address: %/a}, {name: b, address: %/b}], "
#define WEIGHTED    "servers: [{name: a, address: %/a}, {name: b, address: %/b, weight: 3}], "

static struct stream_rig rig;
static struct sockaddr_in address;
static uint32_t workers;
static _Atomic uint32_t wakes;

void __real_transport_wake(struct transport *transport);
void __wrap_transport_wake(struct transport *transport);

void __wrap_transport_wake(struct transport *transport)
{
    atomic_fetch_add_explicit(&wakes, 1, memory_order_relaxed);
    __real_transport_wake(transport);
}

static void configure(const char *backend)
{
    char text[2048], cores[256] = "";
    for (size_t i = 0; i < workers; i++)
        strcpy(cores + 2 * i, "0,");
    snprintf(text, sizeof(text),
             "node: {name: test}\nstream: {cores: [%s], connections: 256, memory: 8MiB}\n"
             "listeners: [{name: web, address: '127.0.0.1:%u', backend: app}]\n"
             "routes: [{name: high, paths: [/high], priority: high, backend: app}]\n"
             "backends: [{name: app, queue-timeout: 1h, %s}]\n",
             cores, ntohs(address.sin_port), backend);
    (rig.streams ? rig_change_to : rig_open_as)(&rig, text);
}

// With a stopped clock, only a freed place can end a wait in the queue.
static int set_up(void **state)
{
    rig.streams = NULL;
    address = rig_free_address();
    rig_clock_stop();
    return 0;
}

static int tear_down(void **state)
{
    rig_close(&rig);
    return 0;
}

static int request(const char *text)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_return_code(connect(fd, (struct sockaddr *)&address, sizeof(address)), errno);
    rig_say(fd, text);
    return fd;
}

static uint64_t queued(void)
{
    return rig_count(&rig, STREAM_BACKEND_WAITING, LEDGER_BACKEND);
}

static int queue_request(const char *text)
{
    uint64_t before = queued();
    int client = request(text);
    RIG_AWAIT(queued() == before + 1);
    return client;
}

static int receive(uint32_t *index)
{
    int server = rig_accept(&rig, index);
    rig_read_head(server);
    return server;
}

// The proxy closes the connection after it has counted the outcome.
static void respond(int server, const char *response)
{
    rig_say(server, response);
    rig_hear_end(server);
    close(server);
}

static long status_of(int client)
{
    long status = strtol(rig_read_head(client) + strlen("HTTP/1.1"), NULL, 10);
    close(client);
    return status;
}

// Returns the index of the server that has responded.
static uint32_t visit(const char *from_a, const char *from_b)
{
    uint32_t index;
    int client = request(GET("/")), server = receive(&index);
    respond(server, index ? from_b : from_a);
    status_of(client);
    return index;
}

static void turns_continue_across_workers_and_reloads(void **state)
{
    for (const char *expected = "babbbabbbabb"; *expected; expected++) {
        configure(WEIGHTED "balancer: weighted-round-robin");
        rig_clock_skip_ms(100);
        assert_int_equal(visit(OK, OK), *expected - 'a');
    }
}

static void a_busy_server_is_avoided_after_a_reload(void **state)
{
    configure(*state);
    uint32_t busy;
    int client = request(GET("/")), server = receive(&busy);
    configure(*state);
    for (uint32_t i = 0; i < 12; i++)
        assert_int_not_equal(visit(OK, OK), busy);
    respond(server, OK);
    assert_int_equal(status_of(client), 200);
}

static void five_failures_eject_a_server(void **state)
{
    configure(TWO "balancer: round-robin");
    uint32_t failures = 0;
    for (uint32_t i = 0; i < 40; i++)
        failures += visit(OK, UNAVAILABLE);
    assert_int_equal(failures, 5);
    assert_string_equal(rig_server_view(&rig, 1).state, "ejected");
    assert_int_equal(rig_server_view(&rig, 1).workers, workers);
}

static void the_backend_breaker_counts_the_successes_of_all_workers(void **state)
{
    configure(ONE "backend-breaker: {consecutive-errors: 0, error-percent: 50}");
    for (uint32_t i = 0; i < 50; i++)
        visit(i < 25 ? OK : UNAVAILABLE, NULL);
    assert_int_equal(status_of(request(GET("/"))), 503);
    assert_string_equal(rig_backend_view(&rig).state, "breaker-open");
}

// The budget is 30 retries in its window, and one for every fifth request.
static void the_retry_budget_counts_for_the_node(void **state)
{
    configure(TWO "retry: {statuses: [404], backoff: 1ms}");
    for (uint32_t i = 0; i < 60; i++) {
        int client = request(GET("/"));
        while (!rig_is_readable(client, 1)) {
            if (rig_is_readable(rig.servers[0], 0) || rig_is_readable(rig.servers[1], 0)) {
                respond(receive(NULL), "HTTP/1.0 404 No\r\nContent-Length: 0\r\n\r\n");
                rig_clock_skip_ms(3);
            }
        }
        assert_int_equal(status_of(client), 404);
    }
    assert_int_equal(rig_count(&rig, STREAM_BACKEND_RETRIES, LEDGER_BACKEND), 30 + 60 / 5);
}

static void the_queue_keeps_its_order_and_its_length(void **state)
{
    configure(*state);
    int clients[8] = {request(GET("/"))}, server = receive(NULL);
    configure(*state);
    for (uint32_t i = 2; i < 8; i++)
        clients[i] = queue_request(GET("/"));
    int leaving = queue_request(GET("/")), last = queue_request(GET("/"));
    clients[1] = request(GET("/high"));
    assert_int_equal(status_of(last), 503);
    RIG_AWAIT(queued() == 8);
    setsockopt(leaving, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger));
    close(leaving);
    for (uint32_t i = 0; i < 8; i++) {
        RIG_AWAIT(queued() == 7 - i);
        respond(i == 0 ? server : receive(NULL), OK);
        assert_int_equal(status_of(clients[i]), 200);
    }
}

static void only_total_connections_counts_a_response_in_progress(void **state)
{
    configure(ONE "total-requests: 1, total-connections: 2");
    int fds[6];
    for (uint32_t i = 0; i < 4; i += 2) {
        fds[i] = request(GET("/"));
        fds[i + 1] = receive(NULL);
        rig_say(fds[i + 1], "HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nx");
        rig_read_head(fds[i]);
    }
    fds[4] = queue_request(GET("/"));
    wakes = 0;
    rig_say(fds[1], "x");
    RIG_AWAIT(wakes > 0); // the worker would otherwise sleep until its next timer
    fds[5] = receive(NULL);
    for (uint32_t i = 0; i < 6; i++)
        close(fds[i]);
}

static void a_lowered_limit_binds_the_places_that_old_requests_free(void **state)
{
    configure(ONE "total-connections: 100");
    int clients[3], servers[2];
    for (uint32_t i = 0; i < 2; i++) {
        clients[i] = request(GET("/"));
        servers[i] = receive(NULL);
    }
    configure(ONE "total-connections: 1");
    clients[2] = queue_request(GET("/"));
    respond(servers[0], OK);
    assert_int_equal(status_of(clients[0]), 200);
    assert_false(rig_is_readable(rig.servers[0], 100));
    assert_int_equal(queued(), 1);
    respond(servers[1], OK);
    respond(receive(NULL), OK);
    assert_int_equal(status_of(clients[1]), 200);
    assert_int_equal(status_of(clients[2]), 200);
}

static void a_queued_request_finds_a_server_that_has_returned(void **state)
{
    char why[ERRBUF_SIZE];
    bool changed;
    configure(TWO "total-connections: 1");
    assert_int_equal(streams_drain(rig.streams, "app", "b", true, &changed, why), ERROR_NONE);
    int first = request(GET("/")), server = receive(NULL), second = queue_request(GET("/"));
    assert_int_equal(streams_drain(rig.streams, "app", "b", false, &changed, why), ERROR_NONE);
    rig_clock_skip_ms(200);
    respond(receive(NULL), OK);
    assert_int_equal(status_of(second), 200);
    respond(server, OK);
    assert_int_equal(status_of(first), 200);
}

// Serves a request on one of `count` kept connections or on a new one. Returns the new count.
static uint32_t visit_kept(int *servers, uint32_t count)
{
    int client = request(GET("/")), server = -1;
    for (char byte; server < 0;) {
        if (rig_is_readable(rig.servers[0], 1))
            servers[count++] = rig_accept(&rig, NULL);
        for (uint32_t i = 0; i < count; i++)
            server = recv(servers[i], &byte, 1, MSG_PEEK | MSG_DONTWAIT) > 0 ? servers[i] : server;
    }
    rig_read_head(server);
    rig_say(server, KEPT);
    assert_int_equal(status_of(client), 200);
    return count;
}

// The clock stands, so the rate is unbounded. Sharing ends after a burst of 4,096.
static void heavy_load_ends_the_sharing_of_idle_connections(void **state)
{
    configure(ONE);
    int servers[50];
    uint32_t count = 0;
    for (uint32_t i = 0; 2 * count < workers; i++) {
        assert_in_range(i, 0, 8000);
        count = visit_kept(servers, count);
    }
    while (count > 0)
        close(servers[--count]);
}

static void light_load_keeps_few_idle_connections(void **state)
{
    configure(ONE);
    int servers[50];
    uint32_t count = 0;
    for (uint32_t i = 0; i < 50; i++)
        count = visit_kept(servers, count);
    assert_in_range(count, 1, 12); // 8 private ones, and a request can overtake a release
    rig_outlast_ms(&rig, 300);
    RIG_AWAIT(rig_count(&rig, STREAM_SERVER_IDLE, LEDGER_SERVER) == count);
    while (count > 0)
        close(servers[--count]);
}

static void a_limit_of_one_opens_one_connection(void **state)
{
    configure(*state);
    int clients[10] = {request(GET("/"))}, server = receive(NULL);
    for (uint32_t i = 1; i < 10; i++)
        clients[i] = queue_request(GET("/"));
    configure(*state);
    for (uint32_t i = 0; i < 10; i++) {
        if (i > 0)
            rig_read_head(server);
        rig_say(server, KEPT);
        assert_int_equal(status_of(clients[i]), 200);
    }
    // What a server sends to an idle connection must reach no client.
    rig_say(server, UNAVAILABLE);
    int client = request(GET("/")), second = receive(NULL);
    rig_say(second, KEPT);
    assert_int_equal(status_of(client), 200);
    configure(*state);
    rig_clock_skip_ms(2000);
    rig_hear_end(second);
    close(second);
    close(server);
}

#define TEST(function, backend) \
    cmocka_unit_test_prestate_setup_teardown(function, set_up, tear_down, (char[]){backend})

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(turns_continue_across_workers_and_reloads, ""),
        TEST(a_busy_server_is_avoided_after_a_reload, TWO),
        TEST(a_busy_server_is_avoided_after_a_reload, TWO "balancer: least-requests"),
        TEST(five_failures_eject_a_server, ""),
        TEST(the_backend_breaker_counts_the_successes_of_all_workers, ""),
        TEST(the_retry_budget_counts_for_the_node, ""),
        TEST(the_queue_keeps_its_order_and_its_length, ONE "total-connections: 1, queue: 8"),
        TEST(the_queue_keeps_its_order_and_its_length,
             TWO "total-requests: 1, queue: 8, balancer: ring"),
        TEST(only_total_connections_counts_a_response_in_progress, ""),
        TEST(a_lowered_limit_binds_the_places_that_old_requests_free, ""),
        TEST(a_queued_request_finds_a_server_that_has_returned, ""),
        TEST(light_load_keeps_few_idle_connections, ""),
        TEST(heavy_load_ends_the_sharing_of_idle_connections, ""),
        TEST(a_limit_of_one_opens_one_connection,
             ONE "total-connections: 1, connections: {idle-timeout: 1s}"),
    };
    int failed = 0;
    for (workers = 1; workers <= 64; workers *= 64)
        failed += cmocka_run_group_tests(tests, NULL, NULL);
    return failed;
}
