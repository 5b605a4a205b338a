// Connections to servers: how many stay open, how they close, and what Weir may lack to open one.
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>

#include "base/os/descriptors.h"
#include "base/ring/ring.h"
#include "dataplane/stream/observe/refusal.h"
#include "tests/stream/call.h"
#include "tests/stream/content.h"

#define PEAK 150U
#define BASE 128U // idle connections that are no surplus

static atomic_bool lacks_ports; // towards server a
static void (*connect_done)(struct ring_operation *operation, int32_t result, uint32_t flags);

static void fail_for_ports(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    operation->done = connect_done;
    connect_done(operation, -EADDRNOTAVAIL, flags);
}

// The linker's --wrap prescribes these names.
// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
void __real_ring_connect(struct ring *ring, int fd, const struct sockaddr *address, socklen_t size,
                         struct ring_operation *operation);
void __wrap_ring_connect(struct ring *ring, int fd, const struct sockaddr *address, socklen_t size,
                         struct ring_operation *operation);

void __wrap_ring_connect(struct ring *ring, int fd, const struct sockaddr *address, socklen_t size,
                         struct ring_operation *operation)
{
    const char *path = ((const struct sockaddr_un *)(const void *)address)->sun_path;
    if (lacks_ports && strcmp(strrchr(path, '/'), "/a") == 0) {
        connect_done = operation->done;
        operation->done = fail_for_ports;
        fd = -1;
    }
    __real_ring_connect(ring, fd, address, size, operation);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static struct call calls[PEAK];

static int set_up(void **unused)
{
    lacks_ports = false;
    descriptors_raise_limit();
    rig_open_as(&rig, "node: {name: test}\nstream: {cores: [0], connections: 512, memory: 16MiB}\n"
                      "backends: [{name: app, servers: [{name: a, address: %/a}]}]\n"
                      "listeners: [{name: web, address: %/web, backend: app}]\n");
    return chdir(rig.folder);
}

static void configure(const char *listener, const char *connections, const char *servers)
{
    rig_configure(&rig,
                  "node: {name: test}\nstream: {cores: [0], connections: 512, memory: 16MiB}\n"
                  "backends: [{name: app, connections: {%s}, servers: [%s]}]\n"
                  "listeners: [{%s, name: web, backend: app}]\n",
                  connections, servers, listener);
}

static uint32_t slot_of_a(void)
{
    return streams_slot(rig.streams, LEDGER_SERVER, 0);
}

static void await_idle(uint32_t count)
{
    for (int i = 0; i < 400 && content_count(STREAM_SERVER_IDLE, slot_of_a()) != count; i++)
        assert_true(rig_is_silent(rig.servers[0]));
    assert_int_equal(content_count(STREAM_SERVER_IDLE, slot_of_a()), count);
}

static void run_peak(void)
{
    for (uint32_t i = 0; i < PEAK; i++)
        calls[i] = call_begin(&rig, GET);
    for (uint32_t i = 0; i < PEAK; i++)
        call_respond(calls[i], OK_EMPTY);
}

static void end_peak(void)
{
    for (uint32_t i = 0; i < PEAK; i++)
        call_close(calls[i]);
}

static void the_connections_of_a_peak_serve_the_next(void **unused)
{
    run_peak();
    await_idle(PEAK);
    for (uint32_t i = 0; i < PEAK; i++)
        rig_say(calls[i].client, GET);
    for (uint32_t i = 0; i < PEAK; i++)
        call_receive(calls[i].server);
    call_expect_no_other(&rig);
    end_peak();
}

static void a_connection_that_is_busy_during_a_reload_is_reused(void **unused)
{
    struct call call = call_begin(&rig, GET), slow = call_begin(&rig, GET);
    configure("address: %/web", "", "{name: b, address: %/b, weight: 0}, {name: a, address: %/a}");
    call_respond(call, OK_EMPTY);
    rig_say(call.client, GET);
    call_receive(call.server);
    call_expect_no_other(&rig);
    call_close(call);
    configure("address: %/web", "", "{name: b, address: %/b}");
    call_respond(slow, OK_EMPTY);
    rig_await_end(slow.server);
    call_close(slow);
}

static void max_idle_caps_them(void **unused)
{
    configure("address: %/web", "max-idle: 140", "{name: a, address: %/a}");
    run_peak();
    rig_await_end(calls[PEAK - 1].server);
    await_idle(140);
    end_peak();
}

static void the_surplus_gives_way_to_clients(void **unused)
{
    int clients[60];
    run_peak();
    await_idle(PEAK);
    for (size_t i = 0; i < 60; i++)
        clients[i] = rig_connect(&rig);
    await_idle(BASE);
    for (size_t i = 0; i < 60; i++)
        close(clients[i]);
    end_peak();
}

static void the_surplus_closes_when_descriptors_are_scarce(void **unused)
{
    run_peak();
    await_idle(PEAK);
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    const rlim_t open = descriptors_measure().open;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){open + 160, limit.rlim_max}), 0);
    descriptors_measure();
    await_idle(BASE);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){open - PEAK, limit.rlim_max}), 0);
    descriptors_measure();
    await_idle(0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    descriptors_measure();
    end_peak();
}

static int listen_on_loopback(struct sockaddr_in *address)
{
    int fd = rig_bind_loopback(address);
    assert_int_equal(listen(fd, 16), 0);
    return fd;
}

// Makes server a listen by TCP.
static void configure_tcp(const char *listener, const char *connections)
{
    struct sockaddr_in address;
    char server[64];
    close(rig.servers[0]);
    rig.servers[0] = listen_on_loopback(&address);
    snprintf(server, sizeof(server), "{name: a, address: '127.0.0.1:%u'}", ntohs(address.sin_port));
    configure(listener, connections, server);
}

static void frequent_closes_are_resets(void **unused)
{
    configure_tcp("address: %/web", "max-idle: 0");
    uint32_t fins = 0;
    for (char byte; fins < 2000; fins++) {
        struct call call = call_begin(&rig, GET);
        call_respond(call, OK_EMPTY);
        bool was_reset = recv(call.server, &byte, 1, 0) < 0 && errno == ECONNRESET;
        call_close(call);
        if (was_reset)
            break;
    }
    assert_in_range(fins, 128, 1999);
}

// Returns the idle time of TCP keepalive on the worker's end of a connection, or 0 without it.
static int keepalive_towards(int fd)
{
    struct sockaddr_in ours, peer;
    socklen_t size = sizeof(ours);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&ours, &size), 0);
    for (int other = 0; other < 1024; other++) {
        int is_on = 0, idle_s = 0;
        size = sizeof(peer);
        if (getpeername(other, (struct sockaddr *)&peer, &size) != 0 || size != sizeof(peer) ||
            peer.sin_family != AF_INET || peer.sin_port != ours.sin_port)
            continue;
        size = sizeof(int);
        assert_int_equal(getsockopt(other, SOL_SOCKET, SO_KEEPALIVE, &is_on, &size), 0);
        assert_int_equal(getsockopt(other, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, &size), 0);
        return is_on ? idle_s : 0;
    }
    return -1;
}

static void both_sides_of_a_tunnel_have_tcp_keepalive(void **unused)
{
    struct sockaddr_in address;
    char listener[128];
    close(listen_on_loopback(&address));
    snprintf(listener, sizeof(listener),
             "protocol: tcp, address: '127.0.0.1:%u', limits: {keepalive-time: 7s}",
             ntohs(address.sin_port));
    configure_tcp(listener, "");
    struct call call = {.client = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    assert_int_equal(connect(call.client, (struct sockaddr *)&address, sizeof(address)), 0);
    call.server = rig_accept(&rig, NULL);
    assert_int_equal(keepalive_towards(call.client), 7);
    assert_int_equal(keepalive_towards(call.server), 30);
    call_close(call);
}

static void a_lack_of_ports_is_not_the_fault_of_the_server(void **unused)
{
    static const char *const setups[][2] = {
        {"address: %/web", ""},
        {"address: %/web", "protocol: http2"},
        {"address: %/web, protocol: tcp", ""},
    };
    const uint32_t requests = 10; // more than open a circuit breaker
    uint64_t attempts = 0, refusals = 0;
    lacks_ports = true;
    for (size_t i = 0; i < COUNT_OF(setups); i++) {
        configure(setups[i][0], setups[i][1], "{name: a, address: %/a}");
        for (uint32_t j = 0; j < requests; j++) {
            if (i < 2)
                assert_int_equal(content_fetch("GET /", ""), 503);
            else
                rig_hear_end(rig_connect(&rig));
        }
        content_await(STREAM_REFUSALS, REFUSAL_NO_PORTS, refusals += requests);
        configure(setups[i][0], setups[i][1],
                  "{name: a, address: %/a}, {name: b, address: %/b, priority: 1}");
        struct call call = {.client = rig_connect(&rig)};
        rig_say(call.client, GET);
        call.server = rig_accept(&rig, &call.which);
        assert_int_equal(call.which, 1);
        content_await(STREAM_SERVER_REQUESTS, slot_of_a() * OUTCOMES + OUTCOME_ABANDONED,
                      attempts += requests + 1);
        call_close(call);
    }
}

// Starts a server at the path `tls`, whose page describes the session.
static pid_t start_tls_server(void)
{
    // NOLINTNEXTLINE(cert-env33-c)
    assert_int_equal(system("openssl req -x509 -newkey ed25519 -nodes -days 2 -subj /CN=h "
                            "-keyout key -out chain 2>/dev/null"),
                     0);
    pid_t server = fork();
    assert_true(server >= 0);
    if (server == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        execlp("openssl", "openssl", "s_server", "-quiet", "-www", "-unix", "tls", "-key", "key",
               "-cert", "chain", NULL);
        _exit(1);
    }
    return server;
}

// Returns true if the page says that the worker has resumed a session. Waits for the server.
static bool fetch_is_resumed(void)
{
    static char page[16384];
    for (int i = 0; i < 400; i++) {
        int client = rig_request(&rig, "GET / HTTP/1.0\r\n\r\n");
        ssize_t size = recv(client, page, sizeof(page) - 1, MSG_WAITALL);
        page[size > 0 ? size : 0] = '\0';
        close(client);
        if (strstr(page, "\nNew, ") || strstr(page, "\nReused, "))
            return strstr(page, "\nReused, ");
        assert_true(rig_is_silent(rig.servers[0]));
    }
    fail_msg("no page: %s", page);
    return false;
}

static void tls_sessions_are_resumed_across_reloads(void **unused)
{
    static const char servers[] = "{name: a, address: %/tls}";
    pid_t server = start_tls_server();
    configure("address: %/web", "tls: on, sni: h, ca-file: %/chain", servers);
    assert_false(fetch_is_resumed());
    assert_true(fetch_is_resumed());
    configure("address: %/web", "tls: on, sni: h, ca-file: %/chain", servers);
    assert_true(fetch_is_resumed());
    configure("address: %/web", "tls: on, sni: h, ca-file: %/chain, ciphers: HIGH", servers);
    assert_false(fetch_is_resumed());
    kill(server, SIGKILL);
    waitpid(server, NULL, 0);
}

// It runs first, because the table never shrinks.
static void the_descriptor_table_is_ready_for_a_peak(void **unused)
{
    char line[256] = "";
    FILE *status = fopen("/proc/self/status", "r");
    assert_non_null(status);
    while (strncmp(line, "FDSize:", 7) != 0)
        assert_non_null(fgets(line, sizeof(line), status));
    fclose(status);
    assert_true(strtoul(line + 7, NULL, 10) >= 512);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, content_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_descriptor_table_is_ready_for_a_peak),
        TEST(the_connections_of_a_peak_serve_the_next),
        TEST(a_connection_that_is_busy_during_a_reload_is_reused),
        TEST(max_idle_caps_them),
        TEST(the_surplus_gives_way_to_clients),
        TEST(the_surplus_closes_when_descriptors_are_scarce),
        TEST(frequent_closes_are_resets),
        TEST(both_sides_of_a_tunnel_have_tcp_keepalive),
        TEST(tls_sessions_are_resumed_across_reloads),
        TEST(a_lack_of_ports_is_not_the_fault_of_the_server),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
