// The buffering of request and response bodies, and the bandwidth limit.
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/hash/random.h"
#include "base/os/clock.h"
#include "tests/stream/content.h"
#include "tests/test.h"

#define BOTH       "buffering: {request: on, response: on}"
#define GET        "GET / HTTP/1.1\r\nHost: h\r\n\r\n"
#define POST       "POST / HTTP/1.1\r\nHost: h\r\n"
#define OK         "HTTP/1.1 200 OK\r\n"
#define LARGE_SIZE (12U << 20) // more than the rig's memory

static void configure(const char *temp_files, const char *route)
{
    rig_configure(&rig,
                  "node: {name: test}\n"
                  "stream: {cores: [0], connections: 256, memory: 8MiB, temp-files: {%s}}\n"
                  "backends: [{name: app, servers: [{name: dead, address: %%/dead},\n"
                  "                                 {name: a, address: %%/a, priority: 1}]}]\n"
                  "listeners: [{name: web, address: %%/web}]\n"
                  "routes: [{name: r, backend: app, %s}]\n",
                  temp_files, route);
}

// Sends a message from a thread, in writes of random sizes.
struct sender {
    pthread_t thread;
    int fd;
    char *body;
    size_t size;
};

static void *send_body(void *context)
{
    struct sender *sender = context;
    struct random random = random_from_seed(sender->size);
    for (size_t at = 0; at < sender->size;) {
        size_t part = 1 + random_below(&random, 100000), left = sender->size - at;
        ssize_t sent = send(sender->fd, sender->body + at, part < left ? part : left, MSG_NOSIGNAL);
        if (sent <= 0)
            break;
        at += (size_t)sent;
    }
    return NULL;
}

static void start_sending(struct sender *sender, int fd, const char *start, size_t size)
{
    dprintf(fd, "%sContent-Length: %zu\r\n\r\n", start, size);
    *sender = (struct sender){.fd = fd, .body = content_pattern(size), .size = size};
    assert_int_equal(pthread_create(&sender->thread, NULL, send_body, sender), 0);
}

static void expect_message(struct sender *sender, int fd)
{
    content_read(fd);
    assert_int_equal(pthread_join(sender->thread, NULL), 0);
    assert_int_equal(received.body_size, sender->size);
    assert_true(memcmp(received.body, sender->body, sender->size) == 0);
    free(sender->body);
}

static bool server_has_connection(void)
{
    rig_settle(&rig);
    return rig_is_readable(rig.servers[0], 0);
}

static void a_server_gets_a_chunked_upload_whole_and_with_its_length(void **unused)
{
    configure("directory: %", BOTH);
    int client =
        rig_request(&rig, POST "Expect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n");
    assert_int_equal(content_read_head(client), 100);
    rig_say(client, "3\r\nabc\r\n");
    assert_false(server_has_connection());
    rig_say(client, "2\r\nde\r\n0\r\n\r\n");
    int server = rig_accept(&rig, NULL);
    content_read(server);
    assert_string_equal(received.body, "abcde");
    assert_string_equal(content_header("Expect"), "");
    rig_say(server, OK "Content-Length: 0\r\n\r\n");
    assert_int_equal(content_read(client), 200);
    rig_say(client, POST "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n");
    content_read(server);
    assert_string_equal(content_header("Content-Length"), "0");
    close(server);
    close(client);
}

static void large_bodies_wait_in_files(void **unused)
{
    configure("directory: %", BOTH);
    struct sender sender;
    int client = rig_connect(&rig);
    start_sending(&sender, client, POST, LARGE_SIZE);
    int server = rig_accept(&rig, NULL);
    assert_true(content_count(STREAM_TEMP_BYTES, 0) > LARGE_SIZE / 2);
    expect_message(&sender, server);
    content_await(STREAM_TEMP_BYTES, 0, 0);
    start_sending(&sender, server, OK "Connection: close\r\n", LARGE_SIZE);
    rig_await_end(server); // the thread that uses it is not joined yet
    assert_true(content_count(STREAM_TEMP_BYTES, 0) > LARGE_SIZE / 2);
    expect_message(&sender, client);
    close(server);
    content_await(STREAM_TEMP_BYTES, 0, 0);
    assert_int_equal(content_count(STREAM_TEMP_OVERFLOWS, 0), 0);
    close(client);
}

// The directory is missing, so each attempt to use a file counts as an overflow.
static void a_medium_body_needs_a_file_only_on_a_busy_worker(void **unused)
{
    configure("directory: %/missing", BOTH);
    int others[64];
    for (uint64_t is_busy = 0; is_busy < 2; is_busy++) {
        for (size_t i = 0; is_busy && i < 64; i++)
            others[i] = rig_request(&rig, POST "Content-Length: 9\r\n\r\n");
        rig_settle(&rig);
        struct sender sender;
        int client = rig_connect(&rig);
        start_sending(&sender, client, POST, 150000);
        int server = rig_accept(&rig, NULL);
        expect_message(&sender, server);
        assert_int_equal(content_count(STREAM_TEMP_OVERFLOWS, 0), is_busy);
        content_respond(server, "200 OK");
        assert_int_equal(content_finish(client), 200);
    }
    for (size_t i = 0; i < 64; i++)
        close(others[i]);
}

static void bodies_are_streamed_if_no_file_takes_them(void **unused)
{
    const char *settings[] = {"directory: %/missing", "directory: %, max-size: 1MiB"};
    for (uint64_t i = 0; i < 2; i++) {
        configure(settings[i], BOTH);
        struct sender sender;
        int client = rig_connect(&rig);
        start_sending(&sender, client, POST, LARGE_SIZE / 3);
        int server = rig_accept(&rig, NULL);
        expect_message(&sender, server);
        start_sending(&sender, server, OK "Connection: close\r\n", LARGE_SIZE / 3);
        content_await(STREAM_TEMP_OVERFLOWS, 0, 2 * (i + 1));
        assert_true(content_count(STREAM_TEMP_BYTES, 0) <= 512U << 10);
        expect_message(&sender, client);
        close(server);
        close(client);
    }
}

static void a_client_that_leaves_frees_its_file(void **unused)
{
    configure("directory: %", BOTH);
    char *body = content_pattern(1U << 20);
    int client = rig_connect(&rig);
    dprintf(client, POST "Content-Length: 9999999\r\n\r\n%s", body);
    RIG_AWAIT(content_count(STREAM_TEMP_BYTES, 0) > 0);
    close(client);
    content_await(STREAM_TEMP_BYTES, 0, 0);
    assert_false(server_has_connection());
    free(body);
}

static void events_and_trailers_are_not_held_back(void **unused)
{
    configure("directory: %", BOTH ", bandwidth: {rate: 1MiB}");
    int client = rig_request(&rig, GET);
    int server = content_accept();
    rig_say(server, OK "Transfer-Encoding: chunked\r\n\r\n");
    assert_int_equal(content_read_head(client), 200);
    rig_say(server, "1\r\na\r\n");
    rig_hear(client, "1\r\na");
    rig_say(server, "0\r\nX-Sum: 1\r\n\r\n");
    rig_hear(client, "\r\n0\r\nX-Sum: 1\r\n\r\n");
    close(server);
    close(client);
}

// Only the lower bound of the time is checked, which holds on a busy machine too.
static void a_limited_file_takes_its_time(void **unused)
{
    char *body = content_pattern(400U << 10);
    content_write("file", body);
    content_configure("", "{name: r, files: {root: %}, bandwidth: {rate: 1000KiB}}");
    uint64_t began_ns = clock_monotonic_ns();
    assert_int_equal(content_fetch("GET /file", ""), 200);
    assert_true(clock_monotonic_ns() - began_ns > 250ULL * NANOSECONDS_PER_MILLISECOND);
    assert_true(strcmp(received.body, body) == 0);
    content_configure("", "{name: r, files: {root: %}, bandwidth: {rate: 1B, after: 400KiB}}");
    assert_int_equal(content_fetch("GET /file", ""), 200);
    assert_true(strcmp(received.body, body) == 0);
    free(body);
}

static void a_limited_response_does_not_hold_its_server(void **unused)
{
    configure("directory: %", BOTH ", bandwidth: {rate: 1KiB}");
    struct sender sender;
    int client = rig_request(&rig, GET);
    int server = content_accept();
    start_sending(&sender, server, OK "Connection: close\r\n", 2U << 20);
    rig_await_end(server);
    assert_int_equal(pthread_join(sender.thread, NULL), 0);
    close(server);
    free(sender.body);
    assert_true(content_count(STREAM_TEMP_BYTES, 0) > 1U << 20);
    close(client);
    content_await(STREAM_TEMP_BYTES, 0, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CONTENT_TEST(a_server_gets_a_chunked_upload_whole_and_with_its_length),
        CONTENT_TEST(large_bodies_wait_in_files),
        CONTENT_TEST(a_medium_body_needs_a_file_only_on_a_busy_worker),
        CONTENT_TEST(bodies_are_streamed_if_no_file_takes_them),
        CONTENT_TEST(a_client_that_leaves_frees_its_file),
        CONTENT_TEST(events_and_trailers_are_not_held_back),
        CONTENT_TEST(a_limited_file_takes_its_time),
        CONTENT_TEST(a_limited_response_does_not_hold_its_server),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
