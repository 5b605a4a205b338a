// Shares, limits and verdicts on servers mean the same with 1 worker and with 64. Each client has
// its own TCP connection, so that the requests reach many workers.
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/stream/frames.h"
#include "tests/stream/stream_rig.h"
#include "tests/test.h"

#define GET(path)   "GET " path " HTTP/1.1\r\nHost: h\r\n\r\n"
#define OK          "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
#define KEPT        "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
#define UNAVAILABLE "HTTP/1.1 503 No\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
#define ONE         "servers: [{name: a, address: %/a}], "
#define OTHER       "servers: [{name: b, address: %/b}], "
#define BACKUP      "servers: [{name: a, address: %/a}, {name: b, address: %/b, priority: 1}], "
#define UPLOAD      "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\n"
#define TWO         "servers: [{name: a, address: %/a}, {name: b, address: %/b}], "
#define WEIGHTED    "servers: [{name: a, address: %/a}, {name: b, address: %/b, weight: 3}], "

static struct stream_rig rig;
static struct sockaddr_in address;
static uint32_t workers;
static const char *protocol, *backend_name;
static _Atomic uint32_t wakes;
// Lets time pass in a reload after worker 0 has adopted it, and before most other workers have.
static _Atomic enum {
    DELAY_NONE,
    DELAY_WANTED,
    DELAY_DUE
} reload_delay;

void __real_transport_wake(struct transport *transport);
void __wrap_transport_wake(struct transport *transport);

void __wrap_transport_wake(struct transport *transport)
{
    atomic_fetch_add_explicit(&wakes, 1, memory_order_relaxed);
    if (reload_delay == DELAY_WANTED && gettid() != getpid()) {
        reload_delay = DELAY_DUE;
    } else if (reload_delay == DELAY_DUE && gettid() == getpid()) {
        reload_delay = DELAY_NONE;
        rig_outlast_ms(&rig, 200);
    }
    __real_transport_wake(transport);
}

static void configure(const char *backend)
{
    char text[2048], cores[256] = "";
    for (size_t i = 0; i < workers; i++)
        strcpy(cores + 2 * i, "0,");
    snprintf(text, sizeof(text),
             "node: {name: test}\nstream: {cores: [%s], connections: 256, memory: 8MiB}\n"
             "listeners: [{name: web, address: '127.0.0.1:%u', protocol: %s, backend: %s}]\n"
             "routes: [{name: high, paths: [/high], priority: high, backend: %s}]\n"
             "backends: [{name: %s, %s%s}]\n",
             cores, ntohs(address.sin_port), protocol, backend_name, backend_name, backend_name,
             strstr(backend, "queue-timeout") ? "" : "queue-timeout: 1h, ", backend);
    (rig.streams ? rig_change_to : rig_open_as)(&rig, text);
}

// With a stopped clock, only a freed place can end a wait in the queue.
static int set_up(void **state)
{
    rig.streams = NULL;
    protocol = "http";
    backend_name = "app";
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

// Returns a client that waits in the queue. `*holder` and `*server` have the only place.
static int queue_behind(int *holder, int *server, const char *text)
{
    *holder = request(GET("/"));
    *server = receive(NULL);
    return queue_request(text);
}

static void a_new_limit_counts_the_running_requests(void **state)
{
    configure(ONE);
    int first = request(GET("/")), server = receive(NULL);
    configure(*state);
    int second = queue_request(GET("/"));
    respond(server, OK);
    respond(receive(NULL), OK);
    assert_int_equal(status_of(first), 200);
    assert_int_equal(status_of(second), 200);
}

// A request that has got its place from the queue must not count for ever.
static void a_limit_can_be_removed_and_restored(void **state)
{
    configure(ONE "total-requests: 1");
    int holder, server, client = queue_behind(&holder, &server, GET("/"));
    configure(*state);
    rig_outlast_ms(&rig, 200);
    respond(receive(NULL), OK);
    respond(server, OK);
    assert_int_equal(status_of(client) + status_of(holder), 400);
    configure(ONE "total-requests: 1");
    client = queue_behind(&holder, &server, GET("/"));
    respond(server, OK);
    respond(receive(NULL), OK);
    assert_int_equal(status_of(client) + status_of(holder), 400);
}

// The clock stands, so the reload itself serves the queue. The middle configuration is freed.
static void the_queue_follows_reloads_in_its_order(void **state)
{
    configure(ONE "total-connections: 1, sticky-cookie: s");
    int holder, old, clients[6] = {queue_behind(&holder, &old, GET("/"))};
    for (uint32_t i = 1; i < 6; i++)
        clients[i] = queue_request(GET("/"));
    for (uint32_t i = 0; i < 6; i++) {
        configure(OTHER "total-connections: 1, sticky-cookie: s");
        if (i == 1)
            respond(old, OK);
        int server = rig_accept_at(&rig, 1);
        rig_read_head(server);
        respond(server, OK);
        assert_non_null(strstr(rig_read_head(clients[i]), "Set-Cookie: s="));
        close(clients[i]);
    }
    assert_int_equal(status_of(holder), 200);
    assert_false(rig_is_readable(rig.servers[0], 0));
}

static void a_queued_client_gets_the_new_server(void **state)
{
    protocol = "tcp";
    configure(ONE "total-connections: 1");
    int holder, old, client = queue_behind(&holder, &old, GET("/"));
    configure(*state);
    rig_outlast_ms(&rig, 200);
    int server = rig_accept_at(&rig, 1);
    rig_hear(server, GET("/"));
    assert_false(rig_is_readable(rig.servers[0], 0));
    for (const int *fd = (int[]){holder, old, client, server, -1}; *fd >= 0; fd++)
        close(*fd);
}

static void a_retry_selects_from_the_newest_configuration(void **state)
{
    configure(ONE);
    int client = request(GET("/")), server = receive(NULL);
    configure("servers: [{name: a, address: %/a, weight: 1000}, {name: b, address: %/b}]");
    close(server);
    rig_outlast_ms(&rig, 1000);
    server = rig_accept_at(&rig, 1);
    rig_read_head(server);
    respond(server, OK);
    assert_int_equal(status_of(client), 200);
}

static void a_renamed_backend_keeps_its_queue(void **state)
{
    configure(ONE "total-connections: 1");
    int holder, server, client = queue_behind(&holder, &server, GET("/"));
    backend_name = "renamed";
    configure(ONE "total-connections: 1");
    rig_outlast_ms(&rig, 200);
    respond(server, OK);
    respond(receive(NULL), OK);
    assert_int_equal(status_of(client) + status_of(holder), 400);
}

static void a_shorter_queue_timeout_reaches_the_queue(void **state)
{
    configure(ONE "total-connections: 1");
    int holder, server, client = queue_behind(&holder, &server, GET("/"));
    configure(ONE "total-connections: 1, queue-timeout: 1s");
    rig_outlast_ms(&rig, 1200);
    assert_int_equal(status_of(client), 503);
    respond(server, OK);
    assert_int_equal(status_of(holder), 200);
}

static void a_backup_takes_nothing_from_a_full_primary(void **state)
{
    char why[ERRBUF_SIZE];
    bool changed;
    configure(BACKUP "total-connections: 1");
    int holder, server, clients[3] = {queue_behind(&holder, &server, GET("/"))};
    clients[1] = queue_request(GET("/"));
    clients[2] = queue_request(GET("/"));
    respond(server, OK);
    server = rig_accept_at(&rig, 0);
    rig_outlast_ms(&rig, 200);
    assert_int_equal(queued(), 2);
    assert_int_equal(streams_drain(rig.streams, "app", "a", true, &changed, why), ERROR_NONE);
    rig_read_head(server);
    respond(server, OK);
    for (uint32_t i = 0; i < 2; i++) {
        server = rig_accept_at(&rig, 1);
        rig_read_head(server);
        respond(server, OK);
    }
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(status_of(clients[i]), 200);
    close(holder);
}

static void slow_start_scales_the_limit(void **state)
{
    int fds[16], count = 0;
    configure(OTHER "total-connections: 4, slow-start: 16s");
    while (count < 8) {
        fds[count++] = request(GET("/"));
        fds[count++] = receive(NULL);
    }
    while (count < 13)
        fds[count++] = queue_request(GET("/"));
    configure(TWO "total-connections: 4, slow-start: 16s");
    rig_outlast_ms(&rig, 200);
    RIG_AWAIT(queued() == 4);
    rig_outlast_ms(&rig, 8000);
    RIG_AWAIT(queued() == 3);
    configure(ONE "total-connections: 4, slow-start: 16s"); // no warm server is left
    rig_outlast_ms(&rig, 200);
    RIG_AWAIT(queued() == 1);
    while (count > 0)
        close(fds[--count]);
}

// The requests look at the new configuration in the opposite of their order.
static void requests_keep_their_order_in_another_queue(void **state)
{
    configure(ONE "total-connections: 1");
    int holder, server, clients[4] = {queue_behind(&holder, &server, GET("/"))};
    for (uint32_t i = 1; i < 4; i++) {
        rig_outlast_ms(&rig, 80);
        clients[i] = queue_request(GET("/"));
    }
    configure(*state);
    for (uint32_t i = 0; i < 12; i++)
        rig_outlast_ms(&rig, 10);
    respond(server, OK);
    for (uint32_t i = 0; i < 4; i++) {
        respond(receive(NULL), OK);
        assert_int_equal(status_of(clients[i]), 200);
    }
    close(holder);
}

// Returns a request with the cookie of the next response. It is valid until the next call.
static const char *sticky_request(void)
{
    static char text[256];
    int first = request(GET("/"));
    respond(receive(NULL), OK);
    const char *cookie = strstr(rig_read_head(first), "Set-Cookie") + strlen("Set-");
    snprintf(text, sizeof(text), "GET / HTTP/1.1\r\nHost: h\r\n%.*s\r\n\r\n",
             (int)strcspn(cookie, ";"), cookie);
    close(first);
    return text;
}

static void sticky_clients_get_the_whole_limit_of_a_cold_server(void **state)
{
    int clients[4], servers[3];
    configure(ONE "sticky-cookie: s");
    const char *sticky = sticky_request();
    configure(OTHER "sticky-cookie: s");
    rig_outlast_ms(&rig, 4100);
    configure(TWO "sticky-cookie: s, total-connections: 3, slow-start: 4s");
    for (size_t i = 0; i < 3; i++) {
        clients[i] = request(sticky);
        servers[i] = receive(NULL);
    }
    clients[3] = queue_request(sticky);
    respond(servers[0], OK);
    servers[0] = receive(NULL);
    for (size_t i = 0; i < 3; i++)
        respond(servers[i], OK);
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(status_of(clients[i]), 200);
}

static void a_raised_limit_does_not_apply_to_a_removed_server(void **state)
{
    configure(ONE "total-connections: 1");
    int holder, server, clients[6] = {queue_behind(&holder, &server, GET("/"))};
    for (size_t i = 1; i < 6; i++)
        clients[i] = queue_request(GET("/"));
    reload_delay = DELAY_WANTED;
    configure(OTHER "total-connections: 8");
    reload_delay = DELAY_NONE;
    rig_outlast_ms(&rig, 200);
    for (uint32_t i = 0, index; i < 6; i++) {
        respond(receive(&index), OK);
        assert_int_equal(index, 1);
    }
    for (size_t i = 0; i < 6; i++)
        assert_int_equal(status_of(clients[i]), 200);
    respond(server, OK);
    assert_int_equal(status_of(holder), 200);
}

static void a_request_displaces_one_from_another_queue(void **state)
{
    configure(ONE "total-connections: 1, queue: 1, sticky-cookie: s");
    const char *sticky = sticky_request();
    int holder, server, bound = queue_behind(&holder, &server, sticky),
                        high = request(GET("/high"));
    assert_int_equal(status_of(bound), 503);
    respond(server, OK);
    respond(receive(NULL), OK);
    assert_int_equal(status_of(high) + status_of(holder), 400);
}

// The kernel's clock tells a close from a half-close, so this waits in real time.
static void a_client_that_closes_leaves_the_queue(void **state)
{
    configure(ONE "total-connections: 1");
    int holder, server, client = queue_behind(&holder, &server, UPLOAD);
    rig_say(client, "xx");
    usleep(CONNECTION_HALF_CLOSE_NS / 1000 * 5 / 4);
    close(client);
    RIG_AWAIT(queued() == 0);
    close(holder);
    close(server);
}

// The pause is longer than that after which an HTTP client counts as gone.
static void a_queued_sender_that_closes_keeps_its_data(void **state)
{
    protocol = "tcp";
    configure(ONE "total-connections: 1");
    int holder, server, client = queue_behind(&holder, &server, "line");
    usleep(CONNECTION_HALF_CLOSE_NS / 1000 * 5 / 4);
    close(client);
    rig_outlast_ms(&rig, 1000);
    assert_int_equal(queued(), 1);
    close(holder);
    close(server);
    server = rig_accept(&rig, NULL);
    rig_hear(server, "line");
    rig_hear_end(server);
}

static void a_queued_connection_leaves_at_a_reset_or_as_configured(void **state)
{
    protocol = "tcp";
    const bool resets = strlen(*state) == 0;
    configure(resets ? ONE "total-connections: 1" : *state);
    int holder, server, client = queue_behind(&holder, &server, "line");
    setsockopt(client, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = resets},
               sizeof(struct linger));
    close(client);
    RIG_AWAIT(queued() == 0);
    close(holder);
    close(server);
}

// The cork makes the FIN leave with the last bytes.
static void a_client_that_half_closes_stays_in_the_queue(void **state)
{
    protocol = *state;
    configure(ONE "total-connections: 1");
    int holder, server, client = queue_behind(&holder, &server, UPLOAD);
    rig_outlast_ms(&rig, 1000);
    setsockopt(client, IPPROTO_TCP, TCP_CORK, &(int){1}, sizeof(int));
    rig_say(client, "xx");
    shutdown(client, SHUT_WR);
    rig_outlast_ms(&rig, 200);
    rig_say(server, OK);
    close(server);
    assert_int_equal(status_of(holder), 200);
    server = receive(NULL);
    rig_hear(server, "xx");
    respond(server, OK);
    assert_int_equal(status_of(client), 200);
}

static void a_tunnel_learns_of_a_close_before_the_upgrade(void **state)
{
    configure(ONE);
    int client = request("GET / HTTP/1.1\r\nHost: h\r\nConnection: upgrade\r\n"
                         "Upgrade: websocket\r\n\r\n");
    int server = receive(NULL);
    shutdown(client, SHUT_WR);
    rig_settle(&rig);
    respond(server, "HTTP/1.1 101 Go\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n");
    assert_int_equal(status_of(client), 101);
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
    close(server);
}

static void a_new_limit_closes_the_connections_above_it(void **state)
{
    configure(ONE);
    int clients[6], servers[6];
    for (uint32_t i = 0; i < 6; i++) {
        clients[i] = request(GET("/"));
        servers[i] = receive(NULL);
    }
    for (uint32_t i = 0; i < 6; i++) {
        if (i == 3) // three are idle
            configure(ONE "total-connections: 2");
        rig_say(servers[i], KEPT);
        assert_int_equal(status_of(clients[i]), 200);
        rig_settle(&rig);
    }
    for (uint32_t i = 0; i < 4; i++)
        rig_hear_end(servers[i]);
    rig_outlast_ms(&rig, 300);
    assert_int_equal(rig_count(&rig, STREAM_SERVER_IDLE, LEDGER_SERVER), 2);
    for (uint32_t i = 4; i < 6; i++)
        close(servers[i]);
    rig_outlast_ms(&rig, 300); // also a shared connection closes when its server does
    RIG_AWAIT(rig_count(&rig, STREAM_SERVER_IDLE, LEDGER_SERVER) == 0);
}

// A worker cannot hand an idle HTTP/2 connection to another, which would have to open a second one.
static void the_limit_bounds_the_connections_of_http2(void **state)
{
    configure(ONE "total-connections: 2, connections: {protocol: http2}");
    struct peer server;
    int client = request(GET("/"));
    peer_open_server(&server, rig_accept(&rig, NULL));
    peer_send_setting(&server, 0, 0);
    peer_expect_headers(&server, 1, true, "");
    peer_send_headers(&server, 1, END_STREAM, ":status: 200\n");
    assert_int_equal(status_of(client), 200);
    if (workers > 1) {
        assert_int_equal(peer_expect_end(&server), 0);
        return;
    }
    RIG_AWAIT(rig_count(&rig, STREAM_SERVER_IDLE, LEDGER_SERVER) == 1);
    peer_close(&server);
}

#define PUT ":method: PUT\n:scheme: http\n:authority: h\n:path: /\n"

static void refuse_upload(struct peer *server, uint32_t stream)
{
    peer_send_headers(server, stream, END_STREAM, ":status: 403\n");
    peer_expect_reset(server, stream, 8); // CANCEL
}

// The uploads come on one connection, and thus to one worker.
static void spare_http2_connections_close_soon_under_the_limit(void **state)
{
    configure(ONE "total-connections: 64, connections: {protocol: http2}");
    struct peer client, servers[2];
    struct frame frame;
    peer_open_client(&client, request(""));
    for (uint32_t i = 0; i < 2; i++) {
        peer_send_headers(&client, (2 * i) + 1, 0, PUT "content-length: 40000\n");
        peer_open_server(&servers[i], rig_accept(&rig, NULL));
        peer_send_setting(&servers[i], 0, 0);
        peer_expect_headers(&servers[i], 1, false, "");
    }
    refuse_upload(&servers[0], 1);
    refuse_upload(&servers[1], 1);
    RIG_AWAIT(rig_count(&rig, STREAM_SERVER_IDLE, LEDGER_SERVER) == 2);
    rig_outlast_ms(&rig, 600);
    if (workers > 1)
        peer_expect(&servers[0], GOAWAY, 0, &frame);
    else
        peer_sync(&servers[0]);
    peer_close(&servers[0]);
    peer_close(&servers[1]);
    peer_close(&client);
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
        TEST(a_new_limit_counts_the_running_requests, ONE "total-requests: 1"),
        TEST(a_limit_can_be_removed_and_restored, ONE),
        TEST(a_limit_can_be_removed_and_restored, ONE "balancer: least-requests"),
        TEST(the_queue_follows_reloads_in_its_order, ""),
        TEST(a_queued_client_gets_the_new_server, TWO "total-connections: 1"),
        TEST(a_queued_client_gets_the_new_server,
             OTHER "total-connections: 1, reset-connections: down-or-removed"),
        TEST(a_queued_client_gets_the_new_server, OTHER "connections: {sni: other}"),
        TEST(a_retry_selects_from_the_newest_configuration, ""),
        TEST(a_renamed_backend_keeps_its_queue, ""),
        TEST(a_shorter_queue_timeout_reaches_the_queue, ""),
        TEST(a_backup_takes_nothing_from_a_full_primary, ""),
        TEST(requests_keep_their_order_in_another_queue,
             ONE "total-connections: 1, balancer: ring"),
        TEST(slow_start_scales_the_limit, ""),
        TEST(sticky_clients_get_the_whole_limit_of_a_cold_server, ""),
        TEST(a_raised_limit_does_not_apply_to_a_removed_server, ""),
        TEST(a_request_displaces_one_from_another_queue, ""),
        TEST(a_client_that_closes_leaves_the_queue, ""),
        TEST(a_queued_sender_that_closes_keeps_its_data, ""),
        TEST(a_queued_connection_leaves_at_a_reset_or_as_configured, ""),
        TEST(a_queued_connection_leaves_at_a_reset_or_as_configured,
             ONE "total-connections: 1, abort-on-close: on"),
        TEST(a_client_that_half_closes_stays_in_the_queue, "http"),
        TEST(a_client_that_half_closes_stays_in_the_queue, "tcp"),
        TEST(a_tunnel_learns_of_a_close_before_the_upgrade, ""),
        TEST(a_new_limit_closes_the_connections_above_it, ""),
        TEST(the_limit_bounds_the_connections_of_http2, ""),
        TEST(spare_http2_connections_close_soon_under_the_limit, ""),
        TEST(a_queued_request_finds_a_server_that_has_returned, ""),
        TEST(light_load_keeps_few_idle_connections, ""),
        TEST(heavy_load_ends_the_sharing_of_idle_connections, ""),
        TEST(a_limit_of_one_opens_one_connection,
             ONE "total-connections: 1, connections: {idle-timeout: 1s}"),
    };
    const struct CMUnitTest per_worker[] = {
        TEST(a_new_limit_counts_the_running_requests, ONE "max-connections: 1"),
        TEST(the_queue_keeps_its_order_and_its_length, ONE "max-requests: 1, queue: 8"),
    };
    workers = 1;
    int failed = cmocka_run_group_tests(per_worker, NULL, NULL);
    for (workers = 1; workers <= 64; workers *= 64)
        failed += cmocka_run_group_tests(tests, NULL, NULL);
    return failed;
}
