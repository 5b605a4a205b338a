// Requests of an HTTP/2 client to an HTTP/1.1 server: translation (RFC 9113 section 8), flow
// control, cancellation, tunnels, timeouts and shutdown.
#include "base/os/clock.h"
#include "tests/test.h"

#include <arpa/inet.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/stream/http2_client.h"

#define GET       REQUEST("GET", "/")
#define POST      REQUEST("POST", "/")
#define WEBSOCKET ":protocol: websocket\n" REQUEST("CONNECT", "/chat")
#define CHUNKED   "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
#define EMPTY     "HTTP/1.1 204 No Content\r\n\r\n"

static void assert_starts_with(const char *text, const char *prefix)
{
    if (strncmp(text, prefix, strlen(prefix)) != 0)
        fail_msg("`%s` does not start with `%s`", text, prefix);
}

static void finish(int server)
{
    close(server);
    peer_close(&client);
}

static void messages_are_translated(void **state)
{
    client_connect();
    peer_send_headers(&client, 1, END_STREAM,
                      REQUEST("GET", "/a/../b?c") "cookie: a=1\nte: trailers\nhost: H\n"
                                                  "cookie: b=2\ncontent_length: 5\n");
    int server = content_accept();
    assert_starts_with(received.head, "GET /b?c HTTP/1.1\r\nHost: h\r\ncookie: a=1; b=2\r\nX-");
    assert_string_equal(content_header("Transfer-Encoding"), "");
    rig_say(server, "HTTP/1.1 103 Early Hints\r\nLink: </s>\r\n\r\n"
                    "HTTP/1.1 200 OK\r\nConnection: keep-alive, X-Hop\r\nKeep-Alive: timeout=5\r\n"
                    "X-Hop: 1\r\nUpgrade: x\r\nProxy-Connection: x\r\nX-Blank:\r\nX-Name:  v \r\n"
                    "Transfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\nX-Sum: 1\r\n\r\n");
    peer_expect_headers(&client, 1, false, ":status: 103\nlink: </s>\n");
    peer_expect_headers(&client, 1, false,
                        ":status: 200\nx-blank: \nx-name: v\n!connection\n!keep-alive\n!x-hop\n"
                        "!upgrade\n!transfer-encoding\n!content-length\n");
    peer_expect_text(&client, 1, false, "ok");
    peer_expect_headers(&client, 1, true, "x-sum: 1\n!:status\n");

    peer_send_headers(&client, 3, END_STREAM, ":method: HEAD\n:scheme: http\n:path: /\nhost: x\n");
    content_read_head(server);
    assert_starts_with(received.head, "HEAD / HTTP/1.1\r\nHost: x\r\n");
    rig_say(server, "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n");
    peer_expect_headers(&client, 3, true, "content-length: 9\n");

    peer_send_headers(&client, 5, END_STREAM, REQUEST("OPTIONS", "*"));
    content_read_head(server);
    assert_starts_with(received.head, "OPTIONS * HTTP/1.1\r\n");
    rig_say(server, "HTTP/1.0 200 OK\r\n\r\nuntil the end");
    peer_expect_headers(&client, 5, false, "!content-length\n");
    close(server);
    peer_expect_text(&client, 5, true, "until the end");
    peer_close(&client);
}

// Short blocks are sent as literals, and long ones are compressed.
static void response_headers_of_any_size_pass(void **state)
{
    static const int sizes[] = {126, 127, 254, 255, 470, 3000, 128, 3000};
    static char text[4096];
    client_connect();
    for (uint32_t i = 0; i < COUNT_OF(sizes); i++) {
        peer_send_headers(&client, 2 * i + 1, END_STREAM, GET);
        int server = content_accept();
        snprintf(
            text, sizeof(text),
            "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.0 204 OK\r\nAZ^_: 1\r\nAZ^_`-azAZ^_: %0*d\r\n\r\n",
            sizes[i], 1);
        rig_say(server, text);
        peer_expect_headers(&client, 2 * i + 1, false, ":status: 100\n!az\n");
        snprintf(text, sizeof(text), ":status: 204\naz^_: 1\naz^_`-azaz^_: %0*d\n", sizes[i], 1);
        peer_expect_headers(&client, 2 * i + 1, true, text);
        rig_hear_end(server);
    }
    peer_close(&client);
}

// Sections 8.1.1 to 8.3.1 and 8.5.
static void malformed_requests_are_reset(void **state)
{
    static const char *const requests[] = {
        GET "X: y\n",
        GET "x y: z\n",
        GET "x:y: z\n",
        GET "x\\ny: z\n",
        GET "x: a\r\\nhost: other\n",
        GET "x: a\\nb\n",
        GET "x: a\rb\n",
        GET "connection: close\n",
        GET "keep-alive: 1\n",
        GET "proxy-connection: close\n",
        GET "upgrade: websocket\n",
        GET "te: gzip\n",
        POST "transfer-encoding: chunked\n",
        POST "content-length: 1\n",
        POST "content-length: +0\n",
        POST "content-length: 1 \n",
        POST "transfer-encoding: chunked \n",
        POST "content-length: 0, 0\n",
        POST "content-length: 0\ncontent-length: 1\n",
        GET ":status: 200\n",
        GET ":other: x\n",
        GET ":path: /b\n",
        "x: y\n" GET,
        ":protocol: websocket\n" GET,
        ":scheme: http\n:authority: h\n:path: /\n",
        ":method: GET\n:authority: h\n:path: /\n",
        ":method: GET\n:scheme: http\n:authority: h\n",
        ":method: GET\n:scheme: http\n:path: /\n",
        ":method: CONNECT\n",
        REQUEST("CONNECT", "/"),
        REQUEST("GET", ""),
        REQUEST("GET", "*"),
        REQUEST("GET", "http://other/"),
        REQUEST("GET", "/ HTTP/1.1\r\\nx: y"),
        REQUEST("GET", "/a b"),
        REQUEST("GET /admin", "/"),
    };
    const uint32_t count = COUNT_OF(requests);
    client_connect();
    for (uint32_t i = 0; i < count; i++) {
        struct frame frame;
        peer_send_headers(&client, 2 * i + 1, END_STREAM, requests[i]);
        if (!peer_next(&client, &frame) || frame.type != RST_STREAM ||
            frame.payload[3] != PROTOCOL_ERROR)
            fail_msg("not reset:\n%s", requests[i]);
    }
    client_expect_service(2 * count + 1);
    await_refusals(REFUSAL_HTTP2_PROTOCOL, count);
    assert_true(rig_is_silent(rig.servers[0]));
    peer_close(&client);
}

static void an_invalid_authority_is_named_as_the_reason(void **state)
{
    static const char *const requests[] = {
        GET ":authority: i\n",
        GET "host: h\nhost: h\n",
        GET "host: h i\n",
        ":method: GET\n:scheme: http\n:authority: user@h\n:path: /\n",
        ":method: GET\n:scheme: http\n:authority: h\r\\nx: y\n:path: /\n",
        ":method: GET\n:scheme: http\n:authority: h i\n:path: /\n",
        ":method: GET\n:scheme: http\n:authority: h#i\n:path: /\n",
    };
    const uint32_t count = COUNT_OF(requests);
    client_connect();
    for (uint32_t i = 0; i < count; i++) {
        peer_send_headers(&client, 2 * i + 1, END_STREAM, requests[i]);
        peer_expect_reset(&client, 2 * i + 1, PROTOCOL_ERROR);
    }
    await_refusals((enum refusal)HTTP_FAULT_HOST, count);
    assert_true(rig_is_silent(rig.servers[0]));
    peer_close(&client);
}

static void requests_of_lax_clients_pass(void **state)
{
    client_connect();
    peer_send_headers(
        &client, 1, 0,
        ":method: POST\n:scheme: ws\n:authority: h\n:path: /a%2Fb..%2F.c\n"
        "x-blanks:  a b\t\nx-control: a\1b\nx-ends: \177a\1\1\ncookie: a=1\1\ncookie: b=2\n");
    int server = content_accept();
    assert_starts_with(received.head, "POST /a%2Fb..%2F.c HTTP/1.1\r\n");
    assert_string_equal(content_header("x-ends"), "a");
    assert_string_equal(content_header("cookie"), "a=1 ; b=2");
    assert_string_equal(content_header("x-blanks"), "a b");
    assert_string_equal(content_header("x-control"), "a\1b");
    peer_send_headers(&client, 1, END_STREAM, "authorization: a\nx_real_ip: b\nx-sum: 1 \n");
    rig_hear(server, "0\r\nx-sum: 1\r\n\r\n");
    close(server);
    peer_close(&client);
}

// These are valid frames, which would be ambiguous as HTTP/1.1.
static void ambiguous_requests_are_refused(void **state)
{
    static const char *const requests[] = {
        GET "host: other\n",
        GET "x: a\1\nauthorization: a\1\n",
        REQUEST("GET", "/files/..%2Fok"),
        POST "transfer-encoding: chunked\1\n",
        POST "content-length: 1\0011\n",
        GET "te: trailers\1\n",
        ":method: GET\n:scheme: other\n:authority: h\n:path: http://other/\n",
        ":method: CONNECT\n:authority: h\n",
        ":protocol: h2c\n" REQUEST("CONNECT", "/"),
        REQUEST("GET", "/a#b"),
        REQUEST("TRACE", "/"),
    };
    client_connect();
    for (uint32_t i = 0; i < COUNT_OF(requests); i++) {
        peer_send_headers(&client, 2 * i + 1, 0, requests[i]);
        peer_expect_headers(&client, 2 * i + 1, false, ":status: 400\n");
        peer_expect_error(&client, 2 * i + 1, "Bad Request");
        peer_send_number(&client, RST_STREAM, 2 * i + 1, CANCEL);
    }
    assert_true(rig_is_silent(rig.servers[0]));
    peer_close(&client);
}

// Section 8.1. A client that waits for its window to open must not wait for ever.
static void an_upload_is_stopped_after_an_early_response(void **state)
{
    client_connect();
    peer_send_headers(&client, 1, 0, REQUEST("TRACE", "/"));
    peer_expect_headers(&client, 1, false, ":status: 400\n");
    peer_expect_error(&client, 1, "Bad Request");
    peer_send_text(&client, 1, 0, "discarded");
    peer_expect_reset(&client, 1, NO_ERROR);
    client_expect_service(3);
    peer_close(&client);
}

// Section 8.1.1: the server never gets a byte beyond Content-Length, nor a short body as complete.
static void a_wrong_length_ends_the_request(void **state)
{
    static const char *const endings[] = {"cGET /admin HTTP/1.1\r\n\r\n", ""};
    client_connect();
    for (uint32_t i = 0; i < 2; i++) {
        peer_send_headers(&client, 2 * i + 1, 0, POST "content-length: 3\n");
        peer_send_text(&client, 2 * i + 1, 0, "ab");
        int server = content_accept();
        rig_hear(server, "ab");
        peer_send_text(&client, 2 * i + 1, END_STREAM, endings[i]);
        peer_expect_reset(&client, 2 * i + 1, PROTOCOL_ERROR);
        rig_hear_end(server);
    }
    peer_close(&client);
}

static void both_bodies_flow_at_once(void **state)
{
    client_connect();
    peer_send_headers(&client, 1, 0, POST "expect: 100-continue\n");
    int server = content_accept();
    assert_string_equal(content_header("Transfer-Encoding"), "chunked");
    rig_say(server, "HTTP/1.1 100 Continue\r\n\r\n" CHUNKED);
    peer_expect_headers(&client, 1, false, ":status: 100\n");
    peer_expect_headers(&client, 1, false, ":status: 200\n");
    peer_send(&client, DATA, 8, 1, "\2ping\0\0", 7); // with padding
    rig_hear(server, "4\r\nping");
    rig_say(server, "4\r\npong\r\n");
    peer_expect_text(&client, 1, false, "pong");
    peer_send_headers(&client, 1, END_STREAM, "x-sum: 1\nauthorization: late\n");
    rig_hear(server, "\r\n0\r\nx-sum: 1\r\n\r\n");
    rig_say(server, "0\r\n\r\n");
    peer_expect_text(&client, 1, true, "");
    finish(server);
}

static void either_side_cancels(void **state)
{
    client_connect();
    peer_send_headers(&client, 1, END_STREAM, GET);
    int server = content_accept();
    peer_send_number(&client, RST_STREAM, 1, CANCEL);
    rig_hear_end(server);
    await_refusals(REFUSAL_CLIENT_GONE, 1);

    peer_send_headers(&client, 3, END_STREAM, GET);
    server = content_accept();
    rig_say(server, CHUNKED "1\r\nx\r\n");
    peer_expect_headers(&client, 3, false, ":status: 200\n");
    peer_expect_text(&client, 3, false, "x");
    close(server);
    peer_expect_reset(&client, 3, INTERNAL_ERROR);

    peer_send_headers(&client, 5, END_STREAM, GET);
    server = content_accept();
    peer_close(&client);
    rig_hear_end(server);
}

static void a_stalled_download_blocks_no_other_stream(void **state)
{
    static char bytes[65536];
    client_connect();
    peer_send_setting(&client, INITIAL_WINDOW_SIZE, 2);
    peer_send_headers(&client, 1, END_STREAM, GET);
    int server = content_accept();
    rig_say(server, "HTTP/1.1 200 OK\r\nContent-Length: 1000000000\r\n\r\nab");
    peer_expect_headers(&client, 1, false, ":status: 200\n");
    peer_expect_text(&client, 1, false, "ab");
    for (size_t sent = 0; !rig_is_held_up(server);) {
        ssize_t more = send(server, bytes, sizeof(bytes), MSG_DONTWAIT);
        sent += more > 0 ? (size_t)more : 0;
        assert_true(sent < 2 << 20);
    }
    client_expect_service(3);
    finish(server);
}

// Stream 1 uses up the window of the connection with a download, and stream 3 waits to send.
// Returns the server's connection.
static int queue_behind_a_download(const char *download)
{
    static char bytes[65536];
    client_connect();
    peer_send_setting(&client, INITIAL_WINDOW_SIZE, 1 << 30);
    peer_send_headers(&client, 1, END_STREAM, download);
    int server = content_accept();
    rig_say(server, "HTTP/1.1 200 OK\r\nContent-Length: 1000000000\r\n\r\n");
    while (!rig_is_held_up(server))
        assert_true(send(server, bytes, sizeof(bytes), MSG_DONTWAIT) > 0);
    peer_expect_headers(&client, 1, false, ":status: 200\n");
    struct frame frame;
    for (uint32_t size = 0; size < 65535; size += frame.size)
        peer_expect(&client, DATA, 1, &frame);
    peer_send_headers(&client, 3, END_STREAM, REQUEST("GET", "/ok"));
    peer_expect_headers(&client, 3, false, ":status: 200\n");
    return server;
}

static void downloads_take_turns_at_the_window_of_the_connection(void **state)
{
    int server = queue_behind_a_download(GET);
    struct frame frame = {.stream = 0};
    for (uint32_t turn = 0; frame.stream != 3; turn++) {
        assert_true(turn < 3);
        peer_send_number(&client, WINDOW_UPDATE, 0, 1000);
        assert_true(peer_next(&client, &frame));
    }
    finish(server);
}

static void a_stream_behind_a_more_urgent_one_does_not_time_out(void **state)
{
    client_configure("limits: {body-timeout: 1s},");
    int server = queue_behind_a_download(GET "priority: u=0\n");
    struct frame frame;
    uint64_t until_ns = clock_monotonic_ns() + 1600ULL * NANOSECONDS_PER_MILLISECOND;
    while (clock_monotonic_ns() < until_ns) {
        peer_send_number(&client, WINDOW_UPDATE, 0, 1);
        peer_expect(&client, DATA, 1, &frame);
        poll(NULL, 0, 10); // a slow reader
    }
    peer_send_number(&client, RST_STREAM, 1, CANCEL);
    peer_send_number(&client, WINDOW_UPDATE, 0, 2);
    peer_expect_text(&client, 3, true, "ok");
    finish(server);
}

// The client cannot reopen the window of stream 3 before it has read the frames of stream 1.
static void a_stream_whose_last_frame_is_still_queued_does_not_time_out(void **state)
{
    enum {
        FRAMES = 40,
        FRAME_BYTES = 10
    };
    client_configure("limits: {body-timeout: 1s},");
    content_write("files", "more than forty bytes, so that each frame has one of them");
    client_connect();
    peer_send_setting(&client, INITIAL_WINDOW_SIZE, 1);
    peer_send_headers(&client, 1, END_STREAM, REQUEST("GET", "/files"));
    peer_expect_headers(&client, 1, false, ":status: 200\n");
    peer_expect_text(&client, 1, false, "m");
    // A Unix socket shows its reader's progress only write by write, so each frame gets its own.
    for (int i = 1; i <= FRAMES; i++) {
        peer_send_number(&client, WINDOW_UPDATE, 1, 1);
        for (int unread = 0, tries = 0; unread < i * FRAME_BYTES; poll(NULL, 0, 1)) {
            assert_true(tries++ < 20000);
            assert_int_equal(ioctl(client.fd, FIONREAD, &unread), 0);
        }
    }
    peer_send_number(&client, RST_STREAM, 1, CANCEL);
    peer_send_headers(&client, 3, END_STREAM, REQUEST("GET", "/ok"));
    struct frame frame;
    for (int i = 0; i < FRAMES; i++) {
        poll(NULL, 0, 45); // a slow reader
        peer_expect(&client, DATA, 1, &frame);
    }
    peer_expect_headers(&client, 3, false, ":status: 200\n");
    peer_expect_text(&client, 3, false, "o");
    peer_send_number(&client, WINDOW_UPDATE, 3, 1);
    peer_expect_text(&client, 3, true, "k");
    peer_close(&client);
}

// Some peers respond to each DATA frame that was in flight when they cancelled its stream.
static void resets_for_data_in_flight_do_not_end_the_connection(void **state)
{
    enum {
        FRAMES = 1500
    };
    char *text = content_pattern(1 << 20);
    content_write("files", text);
    free(text);
    client_connect();
    peer_send_setting(&client, INITIAL_WINDOW_SIZE, 0);
    peer_send_headers(&client, 1, END_STREAM, REQUEST("GET", "/files"));
    peer_expect_headers(&client, 1, false, ":status: 200\n");
    struct frame frame;
    for (uint32_t i = 0; i < FRAMES; i++) {
        peer_send_number(&client, WINDOW_UPDATE, 1, 1);
        peer_expect(&client, DATA, 1, &frame);
    }
    peer_send_number(&client, RST_STREAM, 1, CANCEL);
    for (uint32_t i = 0; i < FRAMES; i++)
        peer_send_number(&client, RST_STREAM, 1, STREAM_CLOSED);
    peer_send_setting(&client, INITIAL_WINDOW_SIZE, 100);
    client_expect_service(3);
    peer_close(&client);
}

static void a_stalled_upload_blocks_no_other_stream(void **state)
{
    client_connect();
    peer_send_headers(&client, 1, 0, POST "content-length: 1000000000\n");
    int server = content_accept();
    size_t sent = 0;
    for (size_t more; (more = peer_fill_window(&client, 1, 1 << 20)) > 0; sent += more) {
        peer_sync(&client);
        assert_true(sent < 16 << 20);
    }
    peer_send_headers(&client, 3, 0, POST "content-length: 2\n");
    peer_send_text(&client, 3, END_STREAM, "up");
    int other = content_accept();
    rig_hear(other, "up");
    rig_say(other, EMPTY);
    peer_expect_headers(&client, 3, true, ":status: 204\n");
    static char bytes[65536];
    while (sent > 0) { // nothing was lost meanwhile
        ssize_t got = recv(server, bytes, sizeof(bytes), 0);
        assert_in_range(got, 1, sent);
        sent -= (size_t)got;
    }
    peer_sync(&client);
    assert_true(peer_fill_window(&client, 1, 1) > 0);
    close(other);
    finish(server);
}

static int open_with_stopped_clock(void **state)
{
    rig_clock_stop();
    return client_open_rig(state);
}

#define TIMED_TEST(test) \
    cmocka_unit_test_setup_teardown(test, open_with_stopped_clock, content_close)

static void the_window_grows_while_the_server_keeps_up(void **state)
{
    static char bytes[32768];
    client_connect();
    peer_send_headers(&client, 1, 0, POST "content-length: 1000000000\n");
    int server = content_accept();
    for (int i = 0; i < 48; i++) {
        assert_int_equal(peer_fill_window(&client, 1, sizeof(bytes)), sizeof(bytes));
        assert_int_equal(recv(server, bytes, sizeof(bytes), MSG_WAITALL), sizeof(bytes));
        peer_sync(&client);
    }
    assert_in_range(client.initial_window + client.credit[0], 2 << 20, 4 << 20);
    finish(server);
}

// Section 6.1. The window has grown and shrunk before, so nghttp2 itself would not renew it.
static void padding_does_not_use_up_a_window(void **state)
{
    static char bytes[32768];
    static const uint8_t padding[256] = {255};
    client_connect();
    peer_send_headers(&client, 1, 0, POST "content-length: 1048577\n");
    int server = content_accept();
    for (int i = 0; i < 32; i++) {
        assert_int_equal(peer_fill_window(&client, 1, sizeof(bytes)), sizeof(bytes));
        assert_int_equal(recv(server, bytes, sizeof(bytes), MSG_WAITALL), sizeof(bytes));
        peer_sync(&client);
    }
    for (int i = 0; i < 600; i++) {
        assert_true(client.initial_window + client.credit[0] >= (int64_t)sizeof(padding));
        peer_send(&client, DATA, PADDED, 1, padding, sizeof(padding));
        peer_sync(&client);
    }
    peer_send_text(&client, 1, END_STREAM, "!");
    rig_hear(server, "!");
    finish(server);
}

// The client acknowledges SETTINGS after 1.5 s.
static void a_distant_client_gets_a_round_trip_more(void **state)
{
    struct frame frame;
    peer_open_client(&client, rig_connect(&rig));
    client.withholds_acks = true;
    peer_expect(&client, SETTINGS, 0, &frame);
    rig_outlast_ms(&rig, 1500);
    peer_send(&client, SETTINGS, ACK, 0, NULL, 0);
    peer_send_headers(&client, 1, 0, REQUEST("TRACE", "/") "content-length: 5\n");
    peer_expect_headers(&client, 1, false, ":status: 400\n");
    peer_expect_error(&client, 1, "Bad Request");
    peer_send_headers(&client, 3, 0, GET);
    peer_sync(&client);
    for (int tick = 0; tick < 3; tick++)
        rig_outlast_ms(&rig, 510);
    peer_sync(&client); // stream 1 is not reset yet
    peer_send_text(&client, 3, END_STREAM, "");
    int server = content_accept();
    assert_string_equal(content_header("Transfer-Encoding"), "");
    for (int tick = 0; tick < 2; tick++)
        rig_outlast_ms(&rig, 510);
    peer_expect_reset(&client, 1, NO_ERROR);
    finish(server);
}

static void the_cache_serves_hits(void **state)
{
    client_connect();
    peer_send_headers(&client, 1, END_STREAM, REQUEST("GET", "/cached"));
    int server = content_accept();
    rig_say(server, "HTTP/1.1 200 OK\r\nCache-Control: max-age=600\r\nETag: \"e\"\r\n"
                    "Content-Length: 4\r\n\r\nbody");
    for (uint32_t stream = 1; stream <= 5; stream += 2) {
        if (stream > 1)
            peer_send_headers(&client, stream, END_STREAM, REQUEST("GET", "/cached"));
        peer_expect_headers(&client, stream, false,
                            stream > 1 ? ":status: 200\netag: \"e\"\ncontent-length: 4\n!fwd\n"
                                       : ":status: 200\n");
        peer_expect_text(&client, stream, true, "body");
    }
    peer_send_headers(&client, 7, END_STREAM, REQUEST("HEAD", "/cached"));
    peer_expect_headers(&client, 7, true, "content-length: 4\n");
    peer_send_headers(&client, 9, END_STREAM, REQUEST("GET", "/cached") "if-none-match: \"e\"\n");
    peer_expect_headers(&client, 9, true, ":status: 304\n");
    peer_send_headers(&client, 11, END_STREAM, REQUEST("GET", "/cached") "range: bytes=1-2\n");
    peer_expect_headers(&client, 11, false, ":status: 206\n");
    peer_expect_text(&client, 11, true, "od");
    finish(server);
}

static void filters_apply(void **state)
{
    client_configure("limits: {max-body-size: 3}, response-headers: [{name: X-A, value: b}],");
    client_connect();
    peer_send_headers(&client, 1, 0, POST);
    int server = content_accept();
    peer_send_text(&client, 1, 0, "four");
    peer_expect_headers(&client, 1, false, ":status: 413\nx-a: b\n");
    finish(server);
}

static void a_body_needs_no_limit(void **state)
{
    client_configure("limits: {max-body-size: off},");
    client_connect();
    peer_send_headers(&client, 1, 0, POST "content-length: 2199023255552\n");
    int server = content_accept();
    assert_string_equal(content_header("Content-Length"), "2199023255552");
    finish(server);
}

// RFC 8441
static void websockets_are_tunnelled(void **state)
{
    client_connect();
    peer_send_headers(&client, 1, 0, WEBSOCKET "sec-websocket-version: 13\n");
    peer_send_text(&client, 1, 0, "early");
    int server = content_accept();
    assert_starts_with(received.head, "GET /chat HTTP/1.1\r\n");
    assert_string_equal(content_header("Upgrade"), "websocket");
    assert_int_equal(strlen(content_header("sec-websocket-key")), 24);
    assert_true(rig_is_silent(server)); // before the 101, these bytes could be a request
    rig_say(server, "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\n"
                    "Upgrade: websocket\r\nSec-WebSocket-Accept: x\r\n\r\nhello");
    peer_expect_headers(&client, 1, false, ":status: 200\n!accept\n!upgrade\n");
    peer_expect_text(&client, 1, false, "hello");
    rig_hear(server, "early");
    client_expect_service(3);
    peer_send_text(&client, 1, END_STREAM, "last");
    rig_hear(server, "last");
    assert_int_equal(recv(server, &(char){0}, 1, 0), 0);
    rig_say(server, "bye");
    close(server);
    peer_expect_text(&client, 1, true, "bye");

    peer_send_headers(&client, 5, 0, WEBSOCKET);
    server = content_accept();
    rig_say(server, EMPTY);
    peer_expect_headers(&client, 5, true, ":status: 502\n");
    finish(server);
}

// Section 8.5
static void connect_is_tunnelled(void **state)
{
    client_connect();
    peer_send_headers(&client, 1, 0, ":method: CONNECT\n:authority: h:443\n");
    int server = content_accept();
    assert_starts_with(received.head, "CONNECT h:443 HTTP/1.1\r\n");
    rig_say(server, "HTTP/1.1 200 OK\r\n\r\n");
    peer_expect_headers(&client, 1, false, ":status: 200\n");
    peer_send_text(&client, 1, 0, "data");
    rig_hear(server, "data");
    peer_send_headers(&client, 1, END_STREAM, "x: y\n");
    peer_expect_reset(&client, 1, PROTOCOL_ERROR);
    rig_hear_end(server);
    peer_close(&client);
}

static void slow_clients_time_out(void **state)
{
    client_configure("limits: {header-timeout: 100ms, body-timeout: 100ms},");
    client_connect();
    peer_send_headers(&client, 1, 0, POST);
    peer_expect_reset(&client, 1, CANCEL);
    peer_send_setting(&client, INITIAL_WINDOW_SIZE, 0);
    peer_send_headers(&client, 3, END_STREAM, REQUEST("GET", "/ok"));
    peer_expect_headers(&client, 3, false, ":status: 200\n");
    peer_expect_reset(&client, 3, CANCEL);
    await_refusals(REFUSAL_BODY_LATE, 1);
    peer_send(&client, HEADERS, 0, 5, "\x82", 1);
    assert_int_equal(peer_expect_end(&client), NO_ERROR);
    await_refusals(REFUSAL_HEAD_LATE, 1);
}

static void a_client_that_does_not_read_times_out(void **state)
{
    client_configure("limits: {body-timeout: 100ms},");
    char *text = content_pattern(4 << 20);
    content_write("files", text);
    free(text);
    client_connect();
    peer_send_setting(&client, INITIAL_WINDOW_SIZE, 1 << 30);
    peer_send_number(&client, WINDOW_UPDATE, 0, 1 << 30);
    peer_send_headers(&client, 1, END_STREAM, REQUEST("GET", "/files"));
    await_refusals(REFUSAL_BODY_LATE, 1);
    assert_int_equal(poll(&(struct pollfd){.fd = client.fd, .events = POLLRDHUP}, 1, 20000), 1);
    peer_close(&client);
}

static void only_connections_without_streams_are_idle(void **state)
{
    client_configure("limits: {idle-timeout: 200ms},");
    peer_open_client(&client, rig_connect(&rig));
    peer_send_headers(&client, 1, END_STREAM, GET);
    int server = content_accept();
    for (int moment = 0; moment < 8; moment++)
        assert_true(rig_is_silent(server));
    peer_sync(&client);
    rig_say(server, EMPTY);
    peer_expect_headers(&client, 1, true, ":status: 204\n");
    assert_int_equal(peer_expect_end(&client), NO_ERROR);
    close(server);
}

static void *stop_workers(void *unused)
{
    streams_destroy(rig.streams);
    rig.streams = NULL;
    return NULL;
}

// Section 6.8
static void shutdown_loses_no_request(void **state)
{
    client_connect();
    peer_send_headers(&client, 1, END_STREAM, GET);
    int server = content_accept();
    pthread_t stopper;
    assert_int_equal(pthread_create(&stopper, NULL, stop_workers, NULL), 0);
    struct frame frame;
    peer_expect(&client, GOAWAY, 0, &frame);
    assert_memory_equal(frame.payload, "\x7f\xff\xff\xff\0\0\0\0", 8);
    peer_send_headers(&client, 3, END_STREAM, GET); // it crosses the GOAWAY
    peer_expect(&client, GOAWAY, 0, &frame);
    assert_memory_equal(frame.payload, "\0\0\0\3\0\0\0\0", 8);
    peer_send_headers(&client, 5, END_STREAM, REQUEST("GET", "/ok"));
    peer_sync(&client);
    int other = content_accept();
    rig_say(other, EMPTY);
    peer_expect_headers(&client, 3, true, ":status: 204\n");
    close(other);
    rig_say(server, EMPTY);
    peer_expect_headers(&client, 1, true, ":status: 204\n");
    assert_false(peer_next(&client, &frame));
    finish(server);
    assert_int_equal(pthread_join(stopper, NULL), 0);
}

// Each request holds an identity, which LeakSanitizer reports unless the request is ended.
static void a_stop_ends_the_requests_that_outlast_it(void **unused)
{
    content_write("users", "u:{SHA}UWuXg/ylF+7L0dBk2i0WUxCxl1k=\n");
    char text[1024], line[2048];
    snprintf(text, sizeof(text),
             "node: {name: test}\n"
             "stream: {cores: [0], stop-timeout: 10ms, access-log: {path: %s/stop.log}}\n"
             "authentication: [{name: login, basic: {file: %s/users}}]\n"
             "backends: [{name: app, servers: [{name: a, address: %%/a}]}]\n"
             "listeners: [{name: web, address: %%/web}]\n"
             "routes: [{name: r, authentication: [login], backend: app}]\n",
             rig.folder, rig.folder);
    struct stream_rig own;
    rig_open_as(&own, text);
    int http1 = rig_connect(&own), servers[2], stopped = 0;
    rig_say(http1, "GET / HTTP/1.1\r\nHost: h\r\nAuthorization: Basic dTpw\r\n\r\n");
    servers[0] = rig_accept(&own, NULL);
    peer_open_client(&client, rig_connect(&own));
    peer_send_headers(&client, 1, END_STREAM, GET "authorization: Basic dTpw\n");
    servers[1] = rig_accept(&own, NULL);
    rig_close(&own);
    FILE *log = fopen("stop.log", "r");
    while (fgets(line, sizeof(line), log))
        stopped += strstr(line, "stopped") != NULL;
    assert_int_equal(stopped, 2);
    fclose(log);
    peer_close(&client);
    close(http1);
    close(servers[0]);
    close(servers[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLIENT_TEST(messages_are_translated),
        CLIENT_TEST(response_headers_of_any_size_pass),
        CLIENT_TEST(malformed_requests_are_reset),
        CLIENT_TEST(an_invalid_authority_is_named_as_the_reason),
        CLIENT_TEST(requests_of_lax_clients_pass),
        CLIENT_TEST(ambiguous_requests_are_refused),
        CLIENT_TEST(an_upload_is_stopped_after_an_early_response),
        CLIENT_TEST(a_wrong_length_ends_the_request),
        CLIENT_TEST(both_bodies_flow_at_once),
        CLIENT_TEST(either_side_cancels),
        CLIENT_TEST(a_stalled_download_blocks_no_other_stream),
        CLIENT_TEST(downloads_take_turns_at_the_window_of_the_connection),
        CLIENT_TEST(a_stream_behind_a_more_urgent_one_does_not_time_out),
        CLIENT_TEST(a_stream_whose_last_frame_is_still_queued_does_not_time_out),
        CLIENT_TEST(resets_for_data_in_flight_do_not_end_the_connection),
        CLIENT_TEST(a_stalled_upload_blocks_no_other_stream),
        TIMED_TEST(the_window_grows_while_the_server_keeps_up),
        TIMED_TEST(padding_does_not_use_up_a_window),
        TIMED_TEST(a_distant_client_gets_a_round_trip_more),
        CLIENT_TEST(the_cache_serves_hits),
        CLIENT_TEST(filters_apply),
        CLIENT_TEST(a_body_needs_no_limit),
        CLIENT_TEST(websockets_are_tunnelled),
        CLIENT_TEST(connect_is_tunnelled),
        CLIENT_TEST(slow_clients_time_out),
        CLIENT_TEST(a_client_that_does_not_read_times_out),
        CLIENT_TEST(only_connections_without_streams_are_idle),
        CLIENT_TEST(shutdown_loses_no_request),
        CLIENT_TEST(a_stop_ends_the_requests_that_outlast_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
