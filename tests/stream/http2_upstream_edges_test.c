// HTTP/2 to servers: large and sensitive fields, and what Weir lacks to open a connection.
#include <nghttp2/nghttp2.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "dataplane/stream/observe/refusal.h"
#include "tests/stream/content.h"
#include "tests/stream/frames.h"
#include "tests/stream/http2_upstream_rig.h"
#include "tests/test.h"

#define GET       "GET / HTTP/1.1\r\nHost: h\r\n\r\n"
#define LARGE_GET "GET / HTTP/1.1\r\nHost: h\r\nCookie: %09000d\r\n\r\n"
#define CHUNKED   "POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"

static atomic_bool library_lacks_memory;

// The linker's --wrap prescribes these names.
// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
ssize_t __real_nghttp2_session_mem_recv(nghttp2_session *session, const uint8_t *in, size_t size);
ssize_t __wrap_nghttp2_session_mem_recv(nghttp2_session *session, const uint8_t *in, size_t size);

ssize_t __wrap_nghttp2_session_mem_recv(nghttp2_session *session, const uint8_t *in, size_t size)
{
    return library_lacks_memory ? NGHTTP2_ERR_NOMEM
                                : __real_nghttp2_session_mem_recv(session, in, size);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static int set_up(void **unused)
{
    client_count = peer_count = 0;
    library_lacks_memory = false;
    rig_open_as(&rig, RIG_HEAD "cache: {memory: 16MiB}\n"
                               "backends: [{name: app, connections: {protocol: http2},\n"
                               "  servers: [{name: a, address: %/a}]}]\n"
                               "listeners: [{name: web, address: %/web, backend: app}]\n"
                               "routes: [{name: c, paths: [/cached], backend: app, cache: on}]\n");
    return 0;
}

static int large_request(void)
{
    char text[10000];
    snprintf(text, sizeof(text), LARGE_GET, 0);
    return request(text);
}

// Accepts a connection, and reads the headers of its first request.
static struct peer *accept_request(bool end, const char *lines)
{
    struct peer *server = accept_server();
    peer_expect_headers(server, 1, end, lines);
    return server;
}

static void respond(struct peer *server, uint32_t stream, int client)
{
    peer_send_headers(server, stream, END_STREAM, ":status: 200\n");
    assert_int_equal(content_read(client), 200);
}

static uint32_t server_slot(void)
{
    return streams_slot(rig.streams, LEDGER_SERVER, 0);
}

static void await_outcomes(enum outcome outcome, uint64_t count)
{
    content_await(STREAM_SERVER_REQUESTS, server_slot() * OUTCOMES + outcome, count);
}

static void a_request_with_large_headers_fails_alone(void **unused)
{
    int before = request(GET);
    struct peer *shared = accept_request(true, "");
    int large = large_request();
    struct peer *single = accept_request(true, "");
    int after = request(GET);
    peer_expect_headers(shared, 3, true, "!cookie:\n");
    peer_send_goaway(single, 1, NGHTTP2_ENHANCE_YOUR_CALM);
    peer_close(&peers[--peer_count]);
    assert_int_equal(content_read(large), 431);
    await_outcomes(OUTCOME_ABANDONED, 1);
    respond(shared, 1, before);
    respond(shared, 3, after);
}

static void requests_with_large_headers_reuse_idle_connections(void **unused)
{
    int client = large_request();
    struct peer *server = accept_request(true, "");
    respond(server, 1, client);
    content_await(STREAM_SERVER_IDLE, server_slot(), 1);
    client = large_request();
    peer_expect_headers(server, 3, true, "");
    int small = request(GET);
    struct peer *other = accept_request(true, "!cookie:\n");
    respond(other, 1, small);
    peer_send_goaway(other, 1, NGHTTP2_NO_ERROR);
    peer_expect_end(&peers[--peer_count]);
    respond(server, 3, client);
    for (uint32_t stream = 5; stream <= 7; stream += 2) { // it is shared again
        request(GET);
        peer_expect_headers(server, stream, true, "");
    }
}

// The server may still object to the headers.
static void a_cancelled_request_with_large_headers_ends_its_connection(void **unused)
{
    char text[10000];
    snprintf(text, sizeof(text),
             "PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\nA: %09000d\r\n\r\n", 0);
    request(text);
    accept_request(false, "");
    close(clients[--client_count]);
    peer_expect_end(&peers[--peer_count]);
}

// nghttp2 1.67 and 1.68 would end the connection after 1,000 of these frames.
static void data_in_flight_to_a_cancelled_stream_harms_no_other(void **unused)
{
    int bystander = request(GET);
    struct peer *server = accept_request(true, "");
    request(GET);
    peer_expect_headers(server, 3, true, "");
    peer_send_headers(server, 3, 0, ":status: 200\n");
    close(clients[--client_count]);
    peer_send_text(server, 3, 0, "x");
    peer_expect_reset(server, 3, NGHTTP2_CANCEL);
    for (int i = 0; i < 2000; i++)
        peer_send_text(server, 3, 0, "x");
    respond(server, 1, bystander);
}

static void send_until_held_up(int client)
{
    static const char bytes[65536];
    while (!rig_is_held_up(client))
        assert_true(send(client, bytes, sizeof(bytes), MSG_DONTWAIT) > 0);
}

// Reads this much DATA. Returns a set with bit N for stream N.
static uint32_t read_senders(struct peer *server, uint32_t size)
{
    uint32_t senders = 0;
    for (struct frame frame; size > 0; size -= frame.size) {
        assert_true(peer_next(server, &frame));
        assert_int_equal(frame.type, DATA);
        senders |= 1U << frame.stream;
    }
    return senders;
}

static void neither_of_two_long_calls_starves(void **unused)
{
    static const char call[] = "POST / HTTP/1.1\r\nHost: h\r\nContent-Type: application/grpc\r\n"
                               "Transfer-Encoding: chunked\r\n\r\n10000000\r\n";
    int older = request(call);
    struct peer *server = accept_with(NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 1 << 30);
    peer_expect_headers(server, 1, false, "");
    int newer = request(call);
    peer_expect_headers(server, 3, false, "");
    send_until_held_up(older);
    read_senders(server, NGHTTP2_INITIAL_CONNECTION_WINDOW_SIZE);
    for (uint32_t updates = 1; updates <= 8; updates *= 8) { // credit at once, and frame by frame
        send_until_held_up(older);
        send_until_held_up(newer);
        uint32_t credit = 8 * FRAME_SIZE_MAX / updates, senders = 0;
        for (uint32_t i = 0; i < updates; i++) {
            peer_send_number(server, WINDOW_UPDATE, 0, credit);
            senders |= read_senders(server, credit);
        }
        assert_int_equal(senders, 1U << 1 | 1U << 3);
    }
}

static void a_request_without_a_host_gets_one_that_names_no_site(void **unused)
{
    request("GET / HTTP/1.0\r\n\r\n");
    accept_request(true, "!:authority\nhost: unknown.invalid\n");
}

static void a_lack_of_descriptors_is_not_the_fault_of_the_server(void **unused)
{
    int client = request(GET);
    struct peer *server = accept_request(true, "");
    peer_send_goaway(server, 1, NGHTTP2_NO_ERROR);
    respond(server, 1, client);
    peer_expect_end(&peers[--peer_count]);
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){3, limit.rlim_max}), 0);
    rig_say(client, GET);
    long status = content_read(client);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(status, 503);
    content_await(STREAM_REFUSALS, REFUSAL_NO_DESCRIPTORS, 1);
    await_outcomes(OUTCOME_ABANDONED, 1);
}

static void a_lack_of_memory_is_not_the_fault_of_the_server(void **unused)
{
    library_lacks_memory = true;
    int client = request(GET);
    accept_server();
    assert_int_equal(content_read(client), 503);
    content_await(STREAM_REFUSALS, REFUSAL_NO_MEMORY, 1);
    await_outcomes(OUTCOME_ABANDONED, 1);
}

static void responses_of_lax_servers_pass(void **unused)
{
    static const struct {
        const char *fields, *name, *value;
    } rows[] = {
        {"grpc-message: no such user: \ncontent-length: 2\n", "grpc-message", "no such user:%20"},
        {"x: \ta\1b\x7f\ncontent-length: 2\n", "x", "a b"},
        {"content-length:  2 \n", "Content-Length", "2"},
        {"content-length: 2, 02\ncontent-length: 2\n", "Content-Length", "2"},
        {"te: gzip\ncontent-length: 2\n", "te", ""},
        {"host: pod 1\ncontent-length: 2\n", "host", "pod 1"},
        {"retry_after: 1\ncontent-length: 2\n", "retry_after", "1"},
    };
    int client = request(GET);
    struct peer *server = accept_request(true, "");
    uint32_t stream = 1;
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        char block[256];
        snprintf(block, sizeof(block), ":status: 200\n%s", rows[i].fields);
        peer_send_headers(server, stream, 0, block);
        peer_send_text(server, stream, END_STREAM, "ok");
        assert_int_equal(content_read(client), 200);
        assert_string_equal(content_header(rows[i].name), rows[i].value);
        rig_say(client, GET);
        peer_expect_headers(server, stream += 2, true, "");
    }
    peer_send_headers(server, stream, 0, ":status: 204\ncontent-length: 2\n");
    peer_send_text(server, stream, END_STREAM, "no");
    assert_int_equal(content_read_head(client), 204);
    rig_say(client, GET);
    peer_expect_headers(server, stream += 2, true, "");
    respond(server, stream, client);
}

static void a_response_that_ends_wrongly_is_cut_off(void **unused)
{
    static const struct {
        const char *headers, *trailers; // NULL: DATA ends the stream
        uint8_t flags;
    } rows[] = {
        {":status: 200\ncontent-length: 1\n", NULL, END_STREAM},
        {":status: 200\ncontent-length: 1\n", "x: y\n", END_STREAM},
        {":status: 200\n", "x: y\n", 0},
        {":status: 200\n", ":status: 200\n", END_STREAM},
        {":status: 200\n", "x: a\\nb\n", END_STREAM},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        int client = request(GET);
        struct peer *server = accept_request(true, "");
        peer_send_goaway(server, 1, NGHTTP2_NO_ERROR);
        peer_send_headers(server, 1, 0, rows[i].headers);
        assert_int_equal(content_read_head(client), 200);
        if (rows[i].trailers)
            peer_send_headers(server, 1, rows[i].flags, rows[i].trailers);
        else
            peer_send_text(server, 1, rows[i].flags, "");
        rig_await_end(client);
        content_await(STREAM_REFUSALS, REFUSAL_SERVER_GONE, i + 1);
    }
}

static void trailing_metadata_passes_whatever_its_names(void **unused)
{
    static const char *const names[] = {"authorization", "retry-after", "x-request-id",
                                        "host",          "user_agent",  "cookie"};
    char block[4096] = "content-length: 5\nconnection: close\n", heard[4096] = "0\r\n";
    char *block_end = block + strlen(block), *heard_end = heard + strlen(heard);
    for (size_t i = 0; i < 100; i++) {
        const char *name = names[i % COUNT_OF(names)];
        block_end += snprintf(block_end, 32, "%s: %zu \n", name, i);
        heard_end += snprintf(heard_end, 32, "%s: %zu\r\n", name, i);
    }
    snprintf(heard_end, 32, "\r\n");
    int client = request(GET);
    struct peer *server = accept_request(true, "");
    peer_send_headers(server, 1, 0, ":status: 200\n");
    assert_int_equal(content_read_head(client), 200);
    peer_send_headers(server, 1, END_STREAM, block);
    rig_hear(client, heard);
}

// Reads a PING, and returns its payload in `ping + 9`.
static void expect_ping(const struct peer *server, uint8_t ping[17])
{
    assert_int_equal(recv(server->fd, ping, 17, MSG_WAITALL), 17);
    assert_int_equal(ping[3], PING);
}

// A gRPC server ends a connection on which PINGs follow each other without its data between them.
static void a_quiet_server_gets_one_ping_and_must_reply(void **unused)
{
    rig_change_to(&rig, RIG_HEAD "cache: {memory: 16MiB}\n"
                                 "backends: [{name: app, timeout: 1s,\n"
                                 "  connections: {protocol: http2, keepalive-time: 100ms},\n"
                                 "  servers: [{name: a, address: %/a}]}]\n"
                                 "listeners: [{name: web, address: %/web, backend: app}]\n");
    int client = request("POST /s/m HTTP/1.1\r\nHost: h\r\nContent-Type: application/grpc\r\n"
                         "Transfer-Encoding: chunked\r\n\r\n");
    struct peer *server = accept_request(false, "");
    peer_sync(server);
    uint8_t ping[17];
    expect_ping(server, ping);
    peer_send(server, PING, ACK, 0, ping + 9, 8);
    for (int moment = 0; moment < 30; moment++)
        assert_true(rig_is_silent(server->fd));
    peer_send_headers(server, 1, 0, ":status: 200\ncontent-type: application/grpc\n");
    assert_int_equal(content_read_head(client), 200);
    expect_ping(server, ping);
    content_await(STREAM_REFUSALS, REFUSAL_SERVER_GONE, 1);
}

static void large_trailers_survive_a_resend_and_reach_an_http1_client(void **unused)
{
    char text[8192], lines[8192];
    snprintf(text, sizeof(text), CHUNKED "0\r\nX-Sum: %06000d\r\n\r\n", 7);
    snprintf(lines, sizeof(lines), "x-sum: %06000d\n", 7);
    int client = request(text);
    struct peer *server = accept_request(false, "");
    peer_expect_headers(server, 1, true, lines);
    peer_send_number(server, RST_STREAM, 1, NGHTTP2_REFUSED_STREAM);
    peer_expect_headers(server, 3, false, "");
    peer_expect_headers(server, 3, true, lines);
    peer_send_headers(server, 3, 0, ":status: 200\n");
    assert_int_equal(content_read_head(client), 200);
    peer_send_headers(server, 3, END_STREAM, lines);
    snprintf(text, sizeof(text), "0\r\nx-sum: %06000d\r\n\r\n", 7);
    rig_hear(client, text);
}

// RFC 7541 section 7.1.3. Short blocks and long ones have different encoders.
static void fields_stay_never_indexed(void **unused)
{
    struct peer *client = &peers[peer_count++], *server = NULL;
    peer_open_client(client, rig_connect(&rig));
    char text[2048];
    for (uint32_t stream = 1; stream <= 5; stream += 2) {
        int padding = stream == 1 ? 1 : 1000;
        snprintf(text, sizeof(text),
                 ":method: GET\n:scheme: http\n*:authority: h\n:path: /%s\n*x-key: 1\n"
                 "cookie: a=1\n*cookie: b=2\nx-plain: %0*d\n",
                 stream == 5 ? "cached" : "", padding, 0);
        peer_send_headers(client, stream, END_STREAM, text);
        server = server ? server : accept_server();
        peer_expect_headers(server, stream, true,
                            "*:authority: h\n*x-key: 1\n*cookie: a=1; b=2\n!*x-plain\n");
        snprintf(text, sizeof(text),
                 ":status: 200\ncache-control: private\n*x-token: 2\nx-plain: %0*d\n", padding, 0);
        peer_send_headers(server, stream, 0, text);
        peer_expect_headers(client, stream, false, "*x-token: 2\n!*x-plain\n");
        peer_send_headers(server, stream, END_STREAM, "grpc-status: 0\n*x-sum: 3\n");
        peer_expect_headers(client, stream, true, "*x-sum: 3\n!*grpc-status\n");
    }
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_request_with_large_headers_fails_alone),
        TEST(requests_with_large_headers_reuse_idle_connections),
        TEST(a_cancelled_request_with_large_headers_ends_its_connection),
        TEST(data_in_flight_to_a_cancelled_stream_harms_no_other),
        TEST(neither_of_two_long_calls_starves),
        TEST(a_request_without_a_host_gets_one_that_names_no_site),
        TEST(a_lack_of_descriptors_is_not_the_fault_of_the_server),
        TEST(a_lack_of_memory_is_not_the_fault_of_the_server),
        TEST(large_trailers_survive_a_resend_and_reach_an_http1_client),
        TEST(responses_of_lax_servers_pass),
        TEST(a_response_that_ends_wrongly_is_cut_off),
        TEST(trailing_metadata_passes_whatever_its_names),
        TEST(a_quiet_server_gets_one_ping_and_must_reply),
        TEST(fields_stay_never_indexed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
