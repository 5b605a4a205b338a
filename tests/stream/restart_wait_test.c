// Requests wait while all servers refuse connections. Each test runs with 1 worker and with 4.
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "dataplane/resilience/health.h"
#include "tests/stream/stream_rig.h"
#include "tests/test.h"

#define GET(path) "GET " path " HTTP/1.1\r\nHost: h\r\n\r\n"
#define POST      "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\n\r\nbody"
#define OK        "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
#define WAIT      "restart-wait: 1s, "
#define ONE       "servers: [{name: a, address: %/a}], "
#define TWO       "servers: [{name: a, address: %/a}, {name: b, address: %/b}], "
#define CROWD     24

static struct stream_rig rig;
static struct sockaddr_in address;
static const char *cores, *protocol;

static void configure(const char *backend)
{
    char text[2048];
    snprintf(text, sizeof(text),
             "node: {name: test}\nstream: {cores: [%s], connections: 256, memory: 8MiB}\n"
             "cache: {memory: 16MiB}\n"
             "listeners: [{name: web, address: '127.0.0.1:%u', protocol: %s, backend: app}]\n%s"
             "backends: [{name: app, %s}, {name: other, servers: [{name: b, address: %%/b}]}]\n",
             cores, ntohs(address.sin_port), protocol,
             strcmp(protocol, "http") != 0
                 ? ""
                 : "routes: [{name: hurried, paths: [/hurried], timeout: 300ms, backend: app},\n"
                   " {name: high, paths: [/high], priority: high, backend: app},\n"
                   " {name: cached, paths: [/cached], cache: on, backend: app},\n"
                   " {name: copied, paths: [/copied], mirror: {backend: app}, backend: other}]\n",
             backend);
    (rig.streams ? rig_change_to : rig_open_as)(&rig, text);
}

static int set_up(void **state)
{
    rig.streams = NULL;
    protocol = "http";
    address = rig_free_address();
    rig_clock_stop();
    return 0;
}

static int tear_down(void **state)
{
    rig_close(&rig);
    return 0;
}

static struct sockaddr_un path_of(uint32_t server)
{
    struct sockaddr_un path = {.sun_family = AF_UNIX};
    snprintf(path.sun_path, sizeof(path.sun_path), "%s/%c", rig.folder, 'a' + server);
    return path;
}

// The socket of a is missing afterwards, and that of b stays without a listener.
static void stop_server(uint32_t server)
{
    close(rig.servers[server]);
    rig.servers[server] = -1;
    if (server == 0)
        unlink(path_of(server).sun_path);
}

static void start_server(uint32_t server)
{
    const struct sockaddr_un path = path_of(server);
    unlink(path.sun_path);
    int fd = rig.servers[server] = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_return_code(bind(fd, (const struct sockaddr *)&path, sizeof(path)), errno);
    assert_return_code(listen(fd, 64), errno);
}

static void report_health(const char *failure)
{
    struct health_finding finding = {.pool = "app", .member = "a", .why = failure};
    streams_hear_health(rig.streams, &(struct health_report){.findings = &finding, .count = 1});
}

static uint64_t count(enum stream_counter family)
{
    return rig_count(&rig, family, LEDGER_BACKEND);
}

// The failover after a refusal needs a tick of the clock.
static int request(const char *text)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_return_code(connect(fd, (struct sockaddr *)&address, sizeof(address)), errno);
    rig_say(fd, text);
    rig_outlast_ms(&rig, 2);
    return fd;
}

// Lets time pass until the socket is readable, and fails if that takes longer than `time_ms`.
static int await(int fd, uint32_t time_ms)
{
    for (uint32_t past_ms = 0; past_ms < time_ms && !rig_is_readable(fd, 0); past_ms += 25)
        rig_outlast_ms(&rig, 25);
    assert_true(rig_is_readable(fd, RIG_PATIENCE_MS));
    return fd;
}

static int hold(const char *text)
{
    const uint64_t before = count(STREAM_BACKEND_WAITING);
    int client = request(text);
    for (uint32_t i = 0; i < 20 && count(STREAM_BACKEND_WAITING) == before; i++)
        rig_outlast_ms(&rig, 2);
    RIG_AWAIT(count(STREAM_BACKEND_WAITING) == before + 1);
    return client;
}

static void serve(uint32_t index, const char *end, const char *response)
{
    await(rig.servers[index], 400);
    int server = rig_accept_at(&rig, index);
    rig_read_through(server, end);
    rig_say(server, response);
    close(server);
}

static void expect(int client, long status, uint32_t within_ms)
{
    const char *head = rig_read_head(await(client, within_ms));
    assert_int_equal(strtol(head + strlen("HTTP/1.1"), NULL, 10), status);
    close(client);
}

static void a_request_outlasts_a_restart(void **state)
{
    configure(*state);
    stop_server(0);
    stop_server(1);
    int client = hold(POST);
    rig_outlast_ms(&rig, 1500);
    start_server(0);
    serve(0, "body", OK);
    expect(client, 200, 0);
    assert_int_equal(count(STREAM_BACKEND), 1);
}

static void a_relay_outlasts_a_restart(void **state)
{
    protocol = "tcp";
    configure(ONE WAIT);
    stop_server(0);
    int client = hold("hello");
    start_server(0);
    serve(0, "hello", "welcome");
    rig_hear(client, "welcome");
    close(client);
    stop_server(0);
    client = hold("");
    rig_hear_end(await(client, 1100));
}

static void a_dead_backend_fails_at_once_until_it_accepts_again(void **state)
{
    configure(ONE WAIT);
    stop_server(0);
    int first = hold(GET("/"));
    rig_outlast_ms(&rig, 700);
    int second = hold(GET("/"));
    expect(first, 502, 350);
    expect(second, 502, 25);
    expect(request(GET("/")), 502, 25);
    assert_int_equal(count(STREAM_BACKEND_WAITING), 0);
    start_server(0);
    int client = request(GET("/"));
    serve(0, "\r\n\r\n", OK);
    expect(client, 200, 0);
    stop_server(0);
    close(hold(GET("/")));
    RIG_AWAIT(count(STREAM_BACKEND_WAITING) == 0);
}

static void a_quiet_minute_ends_an_outage_that_nobody_has_seen_end(void **state)
{
    configure(ONE WAIT);
    stop_server(0);
    expect(hold(GET("/")), 502, 1050);
    for (int i = 0; i < 3; i++) {
        rig_clock_skip_ms(50000);
        expect(request(GET("/")), 502, 25);
    }
    rig_clock_skip_ms(61000);
    expect(hold(GET("/")), 502, 1050);
}

static void a_server_that_is_long_dead_does_not_end_the_wait(void **state)
{
    configure(TWO WAIT "balancer: round-robin");
    stop_server(1);
    for (int i = 0; i < 2; i++) { // nothing waits while a accepts
        int client = request(GET("/"));
        serve(0, "\r\n\r\n", OK);
        expect(client, 200, 0);
    }
    rig_outlast_ms(&rig, 1100);
    stop_server(0);
    int client = hold(GET("/"));
    start_server(0);
    serve(0, "\r\n\r\n", OK);
    expect(client, 200, 0);
}

static void a_server_that_is_down_by_its_check_is_awaited(void **state)
{
    configure(*state);
    stop_server(0);
    int client = hold(GET("/"));
    report_health("refused");
    rig_outlast_ms(&rig, 300);
    start_server(0);
    rig_outlast_ms(&rig, 200);
    assert_false(rig_is_readable(rig.servers[0], 0));
    report_health(NULL);
    serve(0, "\r\n\r\n", OK);
    expect(client, 200, 0);
}

static void by_default_a_server_need_not_pass_its_check_first(void **state)
{
    configure(ONE WAIT);
    stop_server(0);
    report_health("refused");
    int client = hold(GET("/"));
    start_server(0);
    serve(0, "\r\n\r\n", OK);
    expect(client, 200, 0);
}

static void a_request_does_not_wait(void **state)
{
    configure(*state);
    stop_server(0);
    expect(request(GET("/")), 502, 25);
}

static void a_request_that_was_sent_does_not_wait(void **state)
{
    configure(TWO WAIT);
    stop_server(1);
    int client = request(GET("/"));
    await(rig.servers[0], 25);
    int server = rig_accept_at(&rig, 0);
    rig_read_head(server);
    stop_server(0);
    int other = hold(GET("/"));
    close(server);
    expect(client, 502, 100);
    close(other);
}

static void a_fallback_comes_first(void **state)
{
    configure(ONE WAIT "fallback: other");
    stop_server(0);
    int client = request(GET("/"));
    serve(1, "\r\n\r\n", OK);
    expect(client, 200, 0);
}

static void a_deadline_comes_first(void **state)
{
    configure(ONE WAIT);
    stop_server(0);
    expect(hold(GET("/hurried")), 502, 350);
}

static void a_stale_response_comes_first(void **state)
{
    configure(ONE WAIT);
    stop_server(0);
    int client = hold(GET("/cached")); // a miss waits
    start_server(0);
    serve(0, "\r\n\r\n",
          "HTTP/1.1 200 OK\r\nCache-Control: max-age=1, stale-while-revalidate=0, "
          "stale-if-error=60\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
    expect(client, 200, 0);
    stop_server(0);
    rig_clock_skip_ms(5000);
    expect(request(GET("/cached")), 200, 25);
}

static void a_mirror_never_waits(void **state)
{
    configure(ONE WAIT);
    stop_server(0);
    int client = request(GET("/copied"));
    serve(1, "\r\n\r\n", OK);
    expect(client, 200, 0);
    rig_outlast_ms(&rig, 25);
    assert_int_equal(count(STREAM_BACKEND), 1);
    assert_int_equal(count(STREAM_BACKEND_WAITING), 0);
}

static void the_queue_bounds_the_wait_for_the_node(void **state)
{
    configure(ONE WAIT "queue: 2");
    stop_server(0);
    int first = hold(GET("/")), second = hold(GET("/"));
    expect(request(GET("/")), 502, 25);
    int high = request(GET("/high"));
    expect(second, 502, 25);
    start_server(0);
    serve(0, "\r\n\r\n", OK);
    serve(0, "\r\n\r\n", OK);
    expect(first, 200, 0);
    expect(high, 200, 0);
}

static void a_crowd_makes_few_attempts_and_returns_one_by_one(void **state)
{
    configure(ONE "restart-wait: 1h");
    stop_server(0);
    int clients[CROWD];
    for (uint32_t i = 0; i < CROWD; i++)
        clients[i] = hold(GET("/"));
    rig_outlast_ms(&rig, 1000);
    assert_in_range(count(STREAM_BACKEND) + count(STREAM_BACKEND_RETRIES), 2, 20);
    start_server(0);
    report_health("refused");
    report_health(NULL);
    rig_outlast_ms(&rig, 100); // all notice it at the same instant
    assert_in_range(count(STREAM_BACKEND_WAITING), CROWD - 2, CROWD);
    for (uint32_t i = 0; i < CROWD; i++)
        serve(0, "\r\n\r\n", OK);
    for (uint32_t i = 0; i < CROWD; i++)
        expect(clients[i], 200, 0);
}

static void a_reload_reaches_the_waiting_requests(void **state)
{
    configure(ONE "restart-wait: 1h");
    stop_server(0);
    int client = hold(GET("/"));
    configure(ONE "restart-wait: 200ms");
    expect(client, 502, 300);
    configure(ONE "restart-wait: 1h");
    client = hold(GET("/"));
    configure("servers: [{name: b, address: %/b}], restart-wait: 1h");
    serve(1, "\r\n\r\n", OK);
    expect(client, 200, 0);
}

#define TEST(function, backend) \
    cmocka_unit_test_prestate_setup_teardown(function, set_up, tear_down, (char[]){backend})
#define LONG  "restart-wait: 3s, "
#define EAGER "breaker: {consecutive-errors: 1, open-duration: 1m}, "

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_request_outlasts_a_restart, ONE LONG "total-requests: 1, queue-timeout: 1ms"),
        TEST(a_request_outlasts_a_restart, ONE LONG EAGER),
        TEST(a_request_outlasts_a_restart, ONE LONG EAGER "panic: 0"),
        TEST(a_request_outlasts_a_restart, TWO LONG "balancer: ring, backend-breaker: {}"),
        TEST(a_request_outlasts_a_restart, // it is ejected instead
             TWO LONG "breaker: {consecutive-errors: 0, error-percent: 0}"),
        TEST(a_relay_outlasts_a_restart, ""),
        TEST(a_dead_backend_fails_at_once_until_it_accepts_again, ""),
        TEST(a_quiet_minute_ends_an_outage_that_nobody_has_seen_end, ""),
        TEST(a_server_that_is_long_dead_does_not_end_the_wait, ""),
        TEST(a_server_that_is_down_by_its_check_is_awaited, ONE WAIT "panic: 0"),
        TEST(a_server_that_is_down_by_its_check_is_awaited, ONE WAIT "balancer: failover"),
        TEST(by_default_a_server_need_not_pass_its_check_first, ""),
        TEST(a_request_does_not_wait, ONE "restart-wait: 0s"),
        TEST(a_request_does_not_wait, ONE WAIT "queue: 0"),
        TEST(a_request_does_not_wait, ONE WAIT "retry: {attempts: 1}"),
        TEST(a_request_that_was_sent_does_not_wait, ""),
        TEST(a_fallback_comes_first, ""),
        TEST(a_deadline_comes_first, ""),
        TEST(a_stale_response_comes_first, ""),
        TEST(a_mirror_never_waits, ""),
        TEST(the_queue_bounds_the_wait_for_the_node, ""),
        TEST(a_crowd_makes_few_attempts_and_returns_one_by_one, ""),
        TEST(a_reload_reaches_the_waiting_requests, ""),
    };
    cores = "0";
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    cores = "0, 0, 0, 0";
    return failed + cmocka_run_group_tests(tests, NULL, NULL);
}
