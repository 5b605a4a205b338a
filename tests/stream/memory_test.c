// What a worker holds for waiting work, and what it does at its limits (docs/topics/sizing.md).
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/stream/content.h"
#include "tests/test.h"

#define OK          "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
#define CLIENTS_MAX 900
#define ROUTES      16

static int fds[2 * CLIENTS_MAX];
static uint32_t fd_count;

// The backends of /0 to /15 each take one request, never respond, and queue the others.
static int open_rig(void **unused)
{
    char text[4000];
    size_t size = (size_t)snprintf(
        text, sizeof(text),
        "node: {name: test}\n"
        "stream: {cores: [0], connections: 4096, memory: 4MiB, access-log: {path: %%/log}}\n"
        "listeners: [{name: web, address: %%/web, backend: app}]\nroutes:\n");
    for (int i = 0; i < ROUTES; i++)
        size += (size_t)snprintf(text + size, sizeof(text) - size,
                                 " - {name: r%d, paths: [/%d], backend: b%d}\n", i, i, i);
    size += (size_t)snprintf(text + size, sizeof(text) - size,
                             "backends:\n - {name: app, servers: [{name: a, address: %%/a}]}\n");
    for (int i = 0; i < ROUTES; i++)
        size += (size_t)snprintf(text + size, sizeof(text) - size,
                                 " - {name: b%d, max-requests: 1, queue: 1000, queue-timeout: 60s,"
                                 " servers: [{name: b, address: %%/b}]}\n",
                                 i);
    assert_true(size < sizeof(text));
    rig_open_as(&rig, text);
    return chdir(rig.folder);
}

static int close_rig(void **state)
{
    while (fd_count > 0)
        close(fds[--fd_count]);
    return content_close(state);
}

static int keep(int fd)
{
    assert_true(fd_count < 2 * CLIENTS_MAX);
    return fds[fd_count++] = fd;
}

static uint64_t held_bytes(void)
{
    return content_count(STREAM_MEMORY, 0) - content_count(STREAM_MEMORY_RESERVED, 0);
}

// The worker publishes its gauges at the end of each iteration.
static void await_held_below(uint64_t bytes)
{
    for (int i = 0; i < 20000 && held_bytes() > bytes; i++)
        usleep(1000);
    assert_in_range(held_bytes(), 0, bytes);
}

// Sends a request with a cookie to a slow route. Returns false if it is refused.
static bool start_waiting(uint32_t route, int cookie_size)
{
    static char text[16384];
    snprintf(text, sizeof(text), "GET /%u HTTP/1.1\r\nHost: h\r\nCookie: %0*d\r\n\r\n", route,
             cookie_size, 0);
    uint64_t reserved = content_count(STREAM_MEMORY_RESERVED, 0);
    int client = keep(rig_connect(&rig));
    rig_say(client, text);
    for (int i = 0; content_count(STREAM_MEMORY_RESERVED, 0) == reserved; i++) {
        assert_true(i < 200000);
        if (rig_is_readable(client, 0)) {
            assert_int_equal(content_read(client), 503);
            return false;
        }
        usleep(100);
    }
    return true;
}

static void a_waiting_request_holds_its_own_bytes(void **unused)
{
    for (int i = 0; i < 100; i++)
        assert_true(start_waiting(0, 5000));
    await_held_below((uint64_t)100 * (5000 * 3 / 2 + 4096));
}

static void a_slow_backend_leaves_memory_for_others(void **unused)
{
    uint32_t count = 0;
    while (start_waiting(0, 8000))
        count++;
    assert_in_range(count, 100, 250);
    assert_in_range(content_count(STREAM_MEMORY, 0), 2U << 20, 3U << 20);
    assert_true(content_count(STREAM_REFUSALS, REFUSAL_NO_MEMORY) > 0);
    int client = keep(rig_connect(&rig));
    rig_say(client, "GET / HTTP/1.1\r\nHost: h\r\n\r\n");
    int server = keep(rig_accept_at(&rig, 0));
    content_read_head(server);
    rig_say(server, OK);
    assert_int_equal(content_read(client), 200);
}

static void admitted_requests_finish_at_the_limit(void **unused)
{
    int first = keep(rig_connect(&rig));
    rig_say(first, "GET / HTTP/1.1\r\nHost: h\r\n\r\n");
    int server = keep(rig_accept_at(&rig, 0));
    content_read_head(server);
    for (uint32_t i = 0; start_waiting(i % ROUTES, 8000); i++)
        continue;
    assert_in_range(content_count(STREAM_MEMORY, 0), 3U << 20, 4U << 20);
    char *body = content_pattern(100000);
    rig_say(server, "HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\n");
    rig_say(server, body);
    assert_int_equal(content_read(first), 200);
    assert_string_equal(received.body, body);
    free(body);
    assert_true(content_count(STREAM_STARVED, 0) > 0);
}

static void incomplete_headers_are_refused_at_their_share(void **unused)
{
    static char text[16000];
    snprintf(text, sizeof(text), "GET / HTTP/1.1\r\nCookie: %015000d", 0);
    for (int i = 0; i < 400; i++)
        rig_say(keep(rig_connect(&rig)), text);
    for (int i = 0; i < 20000 && content_count(STREAM_REFUSALS, REFUSAL_NO_MEMORY) < 200; i++)
        usleep(1000);
    assert_true(content_count(STREAM_REFUSALS, REFUSAL_NO_MEMORY) >= 200);
    await_held_below(4U << 20);
    assert_true(start_waiting(0, 10));
}

// Sends until the receiver takes no more.
static void fill(int fd)
{
    static const char bytes[65536];
    while (send(fd, bytes, sizeof(bytes), MSG_DONTWAIT) > 0 || !rig_is_held_up(fd))
        continue;
}

static void stalled_transfers_wait_in_the_kernel(void **unused)
{
    for (int i = 0; i < 16; i++) {
        bool uploads = i % 2;
        int client = keep(rig_connect(&rig));
        rig_say(client, uploads ? "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 99999999\r\n\r\n"
                                : "GET / HTTP/1.1\r\nHost: h\r\n\r\n");
        int server = keep(rig_accept_at(&rig, 0));
        if (!uploads)
            rig_say(server, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nfffffff\r\n");
        fill(uploads ? client : server);
    }
    await_held_below((uint64_t)16 * 32768);
}

// Returns the server's end, which has read the whole request.
static int upload(const char *method, int *client)
{
    char head[128], *body = content_pattern(100000);
    snprintf(head, sizeof(head), "%s / HTTP/1.1\r\nHost: h\r\nContent-Length: 100000\r\n\r\n",
             method);
    rig_say(*client = keep(rig_connect(&rig)), head);
    rig_say(*client, body);
    int server = keep(rig_accept_at(&rig, 0));
    content_read(server);
    assert_string_equal(received.body, body);
    free(body);
    return server;
}

static void a_body_that_cannot_be_retried_is_not_kept(void **unused)
{
    int client;
    upload("POST", &client);
    await_held_below(20000);
}

static void bodies_for_retries_have_a_budget_and_give_way(void **unused)
{
    int client;
    for (int i = 0; i < 10; i++)
        upload("PUT", &client);
    await_held_below(900000); // an eighth of the limit, in buffers that grow by half
    assert_true(held_bytes() > 400000);
    uint32_t count = 0;
    for (uint64_t before = 0; held_bytes() + 300000 > before; count++) {
        before = held_bytes();
        assert_true(start_waiting(count % ROUTES, 8000));
    }
}

// The worker of content_open() has 256 connections, and so 144 requests. One client gets 6/7.
static void the_number_of_requests_is_limited(void **unused)
{
    static const char other[] = "GET / HTTP/1.1\r\nHost: h\r\nX-Forwarded-For: 10.0.0.1\r\n\r\n";
    rig_change(&rig, "trusted-proxies: ['::'],",
               "max-requests: 1, queue: 1000, queue-timeout: 60s,");
    for (int i = 0; i < 123; i++)
        assert_true(start_waiting(0, 1));
    assert_false(start_waiting(0, 1));
    for (int i = 123; i < 144; i++)
        keep(rig_request(&rig, other));
    rig_settle(&rig);
    assert_int_equal(content_count(STREAM_REFUSALS, REFUSAL_NO_MEMORY), 1);
    assert_int_equal(content_read(keep(rig_request(&rig, other))), 503);
}

static void a_client_keeps_four_pinned_connections(void **unused)
{
    int client = keep(rig_connect(&rig)), servers[5];
    for (int i = 0; i < 5; i++) {
        char text[128];
        snprintf(text, sizeof(text),
                 "GET /%d HTTP/1.1\r\nHost: h\r\nAuthorization: NTLM TlRM\r\n\r\n", i);
        rig_say(client, text);
        servers[i] = keep(rig_accept(&rig, NULL));
        content_read_head(servers[i]);
        rig_say(servers[i], OK);
        assert_int_equal(content_read(client), 200);
    }
    rig_await_end(servers[0]);
    assert_true(rig_is_silent(servers[1]));
}

int main(void)
{
#define TEST(test) cmocka_unit_test_setup_teardown(test, open_rig, close_rig)
    const struct CMUnitTest tests[] = {
        TEST(a_waiting_request_holds_its_own_bytes),
        TEST(a_slow_backend_leaves_memory_for_others),
        TEST(admitted_requests_finish_at_the_limit),
        TEST(incomplete_headers_are_refused_at_their_share),
        TEST(stalled_transfers_wait_in_the_kernel),
        TEST(a_body_that_cannot_be_retried_is_not_kept),
        TEST(bodies_for_retries_have_a_budget_and_give_way),
        TEST(a_client_keeps_four_pinned_connections),
        cmocka_unit_test_setup_teardown(the_number_of_requests_is_limited, content_open, close_rig),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
