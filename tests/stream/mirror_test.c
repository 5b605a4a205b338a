// Request mirroring through a worker. It has room for 16 copies, with 2 MiB of bodies together.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/stream/call.h"
#include "tests/stream/content.h"

#define CHUNKED "POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"

static int client, server;

static void configure(const char *mirror)
{
    char route[256];
    snprintf(route, sizeof(route),
             "{name: r, backend: app, rewrite: {host: inner}, mirror: {backend: shadow, %s}}",
             mirror);
    content_configure("", route);
    client = rig_connect(&rig);
    server = -1;
}

static int close_all(void **unused)
{
    close(client);
    close(server);
    return content_close(unused);
}

static uint32_t instance_of(enum mirror_result result)
{
    return streams_slot(rig.streams, LEDGER_BACKEND, 1) * MIRROR_RESULTS + result;
}

static void await_result(enum mirror_result result, uint64_t count)
{
    content_await(STREAM_BACKEND_MIRRORED, instance_of(result), count);
}

static void read_original(void)
{
    if (server < 0)
        server = rig_accept_at(&rig, 0);
    content_read(server);
}

static void respond_to_original(void)
{
    rig_say(server, OK);
    assert_int_equal(content_read(client), 200);
    assert_string_equal(received.body, "ok");
}

static void get(void)
{
    rig_say(client, GET);
    read_original();
    respond_to_original();
}

// Sends the body in steps that the socket buffers hold, because this thread is also the server.
static void post(const char *body, size_t size)
{
    char text[32768];
    snprintf(text, sizeof(text), "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: %zu\r\n\r\n", size);
    rig_say(client, text);
    if (server < 0)
        server = rig_accept_at(&rig, 0);
    content_read_head(server);
    for (size_t at = 0; at < size; at += sizeof(text)) {
        size_t step = size - at < sizeof(text) ? size - at : sizeof(text);
        assert_int_equal(write(client, body + at, step), step);
        assert_int_equal(recv(server, text, step, MSG_WAITALL), step);
    }
    respond_to_original();
}

static void the_copy_equals_the_original_and_outlives_it(void **unused)
{
    configure("timeout: 1h");
    rig_say(client, "PUT /p?q HTTP/1.1\r\nHost: h\r\nX: y\r\nContent-Length: 2\r\n\r\nhi");
    read_original();
    char original[sizeof(received.head)];
    memcpy(original, received.head, sizeof(original));
    assert_string_equal(content_header("Host"), "inner");
    respond_to_original();
    shutdown(client, SHUT_RDWR);
    content_configure("", "{name: other, backend: app}");

    int mirror = rig_accept_at(&rig, 1);
    content_read(mirror);
    assert_string_equal(received.head, original);
    assert_string_equal(received.body, "hi");
    rig_say(mirror, "HTTP/1.1 500 \r\nContent-Length: 3\r\n\r\nbad");
    await_result(MIRROR_COMPLETED, 1);
    close(mirror);
}

static void a_large_body_arrives_whole_at_a_late_mirror(void **unused)
{
    configure("timeout: 1h");
    char *body = content_pattern(1U << 20);
    post(body, 1U << 20);
    int mirror = rig_accept_at(&rig, 1);
    content_read(mirror);
    assert_true(strcmp(received.body, body) == 0);
    rig_say(mirror, OK);
    await_result(MIRROR_COMPLETED, 1);
    close(mirror);
    free(body);
}

static void a_chunked_body_gets_a_length(void **unused)
{
    configure("timeout: 1h");
    rig_say(client, "POST / HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\n"
                    "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n");
    server = rig_accept_at(&rig, 0);
    rig_say(client, "1\r\nc\r\n0\r\n\r\n");
    int mirror = rig_accept_at(&rig, 1);
    content_read(mirror);
    assert_string_equal(received.body, "abc");
    assert_string_equal(content_header("Expect"), "");
    close(mirror);
}

static void oversized_and_unfinished_requests_are_not_copied(void **unused)
{
    configure("max-body-size: 4B");
    post("12345", 5);
    await_result(MIRROR_TOO_LARGE, 1);
    int chunked = rig_connect(&rig), unfinished = rig_connect(&rig);
    rig_say(chunked, CHUNKED "5\r\n12345\r\n");
    await_result(MIRROR_TOO_LARGE, 2);
    rig_say(unfinished, CHUNKED "1\r\n1\r\n");
    close(unfinished);
    await_result(MIRROR_INCOMPLETE, 1);
    assert_true(rig_is_silent(rig.servers[1]));
    close(chunked);
}

static void a_stalled_mirror_loses_copies_and_no_request(void **unused)
{
    configure("timeout: 1h");
    char *body = content_pattern(1U << 20);
    for (uint32_t i = 0; i < 12; i++) // more than the worker's buffers hold
        post(body, 1U << 20);
    content_await(STREAM_LARGE_BUFFERS, 0, 0);
    assert_in_range(content_count(STREAM_BACKEND_MIRRORED, instance_of(MIRROR_OVERLOADED)), 8, 11);
    for (uint32_t i = 0; i < 100; i++)
        get();
    await_result(MIRROR_OVERLOADED, 12 + 100 - 16);
    free(body);
    assert_int_equal(shutdown(rig.servers[1], SHUT_RDWR), 0);
    for (int mirror; (mirror = accept(rig.servers[1], NULL, NULL)) >= 0;)
        close(mirror);
    await_result(MIRROR_FAILED, 16);
}

static void a_silent_mirror_times_out(void **unused)
{
    configure("timeout: 20ms");
    get();
    await_result(MIRROR_FAILED, 1);
}

static void a_share_of_requests_is_copied_even_to_a_dead_mirror(void **unused)
{
    configure("percent: 25");
    assert_int_equal(unlink("b"), 0);
    for (uint32_t i = 0; i < 1000; i++)
        get();
    // The mean is 250 with a standard deviation of 14, and up to 16 are still in flight.
    assert_in_range(content_count(STREAM_BACKEND_MIRRORED, instance_of(MIRROR_FAILED)) +
                        content_count(STREAM_BACKEND_MIRRORED, instance_of(MIRROR_OVERLOADED)),
                    130, 360);
}

#define MIRROR_TEST(test) cmocka_unit_test_setup_teardown(test, content_open, close_all)

int main(void)
{
    const struct CMUnitTest tests[] = {
        MIRROR_TEST(the_copy_equals_the_original_and_outlives_it),
        MIRROR_TEST(a_large_body_arrives_whole_at_a_late_mirror),
        MIRROR_TEST(a_chunked_body_gets_a_length),
        MIRROR_TEST(oversized_and_unfinished_requests_are_not_copied),
        MIRROR_TEST(a_stalled_mirror_loses_copies_and_no_request),
        MIRROR_TEST(a_silent_mirror_times_out),
        MIRROR_TEST(a_share_of_requests_is_copied_even_to_a_dead_mirror),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
