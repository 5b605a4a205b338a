// HTTP/2 to servers. The test is the HTTP/1.1 clients, and the servers frame by frame.
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/stream/content.h"
#include "tests/stream/frames.h"
#include "tests/stream/http2_upstream_rig.h"
#include "tests/test.h"

#define HTTP2   "connections: {protocol: http2},"
#define GET     "GET / HTTP/1.1\r\nHost: h\r\n\r\n"
#define POST    "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\n\r\nbody"
#define CHUNKED "POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"
#define OK      ":status: 200\ncontent-length: 2\n"
// The example of RFC 6455 section 1.3
#define WEBSOCKET                                                           \
    "GET /chat HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\n"              \
    "Upgrade: websocket\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n" \
    "Sec-WebSocket-Version: 13\r\n\r\n"

static void configure_with(const char *backend, const char *servers, const char *route)
{
    rig_configure(&rig,
                  RIG_HEAD "backends: [{name: app, %s servers: [{name: a, address: %%/a}, %s]}]\n"
                           "listeners: [{name: web, address: %%/web}]\n"
                           "routes: [{name: r, %s backend: app}]\n",
                  backend, servers, route);
}

static void configure(const char *backend)
{
    configure_with(backend, "", "");
}

static int set_up(void **unused)
{
    client_count = peer_count = 0;
    int result = content_open(unused);
    configure(HTTP2);
    return result;
}

// The descriptor stays open until the test ends.
static void hang_up(int fd)
{
    assert_int_equal(shutdown(fd, SHUT_RDWR), 0);
}

// Returns the code of the last GOAWAY before the end of the connection, or -1.
static int expect_close(struct peer *server)
{
    int code = -1;
    struct frame frame;
    while (peer_next(server, &frame))
        code = frame.type == GOAWAY ? frame.payload[7] : code;
    return code;
}

static void expect_get(struct peer *server, uint32_t stream)
{
    peer_expect_headers(server, stream, true, ":method: GET\n");
}

static void expect_post(struct peer *server, uint32_t stream)
{
    peer_expect_headers(server, stream, false, ":method: POST\ncontent-length: 4\n");
    peer_expect_text(server, stream, true, "body");
}

static void respond(struct peer *server, uint32_t stream, int client)
{
    peer_send_headers(server, stream, 0, OK);
    peer_send_text(server, stream, END_STREAM, "ok");
    assert_int_equal(content_read(client), 200);
    assert_string_equal(received.body, "ok");
}

// Returns a connection that has served stream 1.
static struct peer *used_server(void)
{
    int client = request(GET);
    struct peer *server = accept_server();
    expect_get(server, 1);
    respond(server, 1, client);
    return server;
}

static uint64_t count_of(enum stream_counter family)
{
    return content_count(family, streams_slot(rig.streams, LEDGER_SERVER, 0));
}

static void await_count(enum stream_counter family, uint64_t value)
{
    content_await(family, streams_slot(rig.streams, LEDGER_SERVER, 0), value);
}

static void a_request_loses_what_is_specific_to_http1(void **unused)
{
    configure_with(HTTP2, "", "request-headers: [{name: X-Added, value: 'Yes'}],");
    int client =
        request("GET /a%20b?c=d HTTP/1.1\r\nHost: h\r\nConnection: keep-alive, X-Hop, TE\r\n"
                "Keep-Alive: 5\r\nX-Hop: 1\r\nProxy-Connection: x\r\nUpgrade: h2c\r\n"
                "TE: gzip, trailers\r\nX-Mixed-Case:  Value \r\n\r\n");
    struct peer *server = accept_server();
    peer_expect_headers(server, 1, true,
                        ":method: GET\n:scheme: http\n:authority: h\n:path: /a%20b?c=d\n"
                        "te: trailers\nx-mixed-case: Value\nx-added: Yes\n"
                        "!host:\n!connection\n!keep-alive\n!x-hop\n!upgrade\n!gzip\n");
    respond(server, 1, client);
    rig_say(client, "GET / HTTP/1.1\r\nHost: h\r\nTE: gzip\r\n\r\n");
    peer_expect_headers(server, 3, true, "!te:\n");
    peer_send_headers(server, 3, END_STREAM, ":status: 404\n");
    rig_hear(client, "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n");
    rig_say(client, "HEAD / HTTP/1.1\r\nHost: h\r\n\r\n");
    peer_expect_headers(server, 5, true, ":method: HEAD\n");
    peer_send_headers(server, 5, END_STREAM, OK);
    rig_hear(client, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n");
    rig_say(client, "GET / HTTP/1.0\r\n\r\n");
    peer_expect_headers(server, 7, true, ":path: /\n!:authority\n");
}

// Short header blocks are sent as literals, and long ones are compressed.
static void request_headers_of_any_size_arrive(void **unused)
{
    struct peer *server = used_server();
    int client = request("");
    char text[1024], lines[1024];
    for (uint32_t size = 1, stream = 3; size < 700; size += 7, stream += 2) {
        const char *method = size % 3 ? "OPTIONS" : "A-METHOD-WITH-A-VERY-LONG-NAME-INDEED";
        snprintf(text, sizeof(text), "%s / HTTP/1.1\r\nHost: h\r\nX-A: %0*u\r\n\r\n", method,
                 (int)size, 7);
        snprintf(lines, sizeof(lines), ":method: %s\n:path: /\nx-a: %0*u\n", method, (int)size, 7);
        rig_say(client, text);
        peer_expect_headers(server, stream, true, lines);
        respond(server, stream, client);
    }
}

static void requests_share_a_connection_up_to_the_stream_limit(void **unused)
{
    int first = request(GET);
    struct peer *server = accept_silently(NULL);
    int second = request(GET);
    await_count(STREAM_SERVER, 2);
    int third = request(GET);
    await_count(STREAM_SERVER, 3);
    peer_send_setting(server, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, 2);
    expect_get(server, 1);
    expect_get(server, 3);
    struct peer *other = accept_with(NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, 1);
    expect_get(other, 1);
    peer_sync(server);
    respond(server, 3, second);
    rig_say(second, GET);
    expect_get(server, 5);
    respond(other, 1, third);
    respond(server, 5, second);
    respond(server, 1, first);
    await_count(STREAM_SERVER_IDLE, 2);
    assert_int_equal(count_of(STREAM_SERVER_CONNECTIONS), 2);
}

static void bodies_and_trailers_flow_both_ways_at_once(void **unused)
{
    int client = request(CHUNKED "2\r\nab\r\n");
    struct peer *server = accept_server();
    peer_expect_headers(server, 1, false, "!transfer-encoding\n!content-length\n");
    peer_expect_text(server, 1, false, "ab");
    peer_send_headers(server, 1, 0, ":status: 200\n");
    assert_int_equal(content_read_head(client), 200);
    peer_send_text(server, 1, 0, "AB");
    rig_hear(client, "2\r\nAB");
    rig_say(client, "2\r\ncd\r\n0\r\nX-Sum: 7\r\n\r\n");
    peer_expect_text(server, 1, false, "cd");
    peer_expect_headers(server, 1, true, "x-sum: 7\n");
    peer_send_headers(server, 1, END_STREAM, "x-result: 0\n");
    rig_hear(client, "\r\n0\r\nx-result: 0\r\n\r\n");
}

static void interim_responses_pass(void **unused)
{
    int client = request("POST / HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\n"
                         "Content-Length: 4\r\n\r\n");
    struct peer *server = accept_server();
    peer_expect_headers(server, 1, false, "expect: 100-continue\n");
    peer_send_headers(server, 1, 0, ":status: 100\n");
    assert_int_equal(content_read_head(client), 100);
    rig_say(client, "body");
    peer_expect_text(server, 1, true, "body");
    peer_send_headers(server, 1, 0, ":status: 103\nlink: </a>\n");
    assert_int_equal(content_read_head(client), 103);
    respond(server, 1, client);
}

static void a_stalled_client_holds_up_only_its_own_stream(void **unused)
{
    const size_t size = 16 << 20;
    int stalled = request(GET);
    struct peer *server = accept_server();
    expect_get(server, 1);
    peer_send_headers(server, 1, 0, ":status: 200\ncontent-length: 16777216\n");
    size_t sent = 0;
    for (uint32_t quiet = 0; quiet < 3;) {
        size_t more = peer_fill_window(server, 1, size - sent);
        peer_sync(server);
        sent += more;
        quiet = more ? 0 : quiet + 1;
    }
    assert_true(sent < size / 2);
    int other = request(GET);
    expect_get(server, 3);
    assert_true(server->window >= 65535);
    respond(server, 3, other);
    assert_int_equal(content_read_head(stalled), 200);
    static char bytes[65536];
    for (size_t got = 0; got < size;) {
        if (got == sent) {
            peer_sync(server);
            sent += peer_fill_window(server, 1, size - sent);
        }
        ssize_t more = got < sent ? read(stalled, bytes, sizeof(bytes)) : 0;
        assert_true(more >= 0);
        got += (size_t)more;
    }
}

// None of them is given up, and the shared connection is still read.
static void many_stalled_clients_do_not_block_the_connection(void **unused)
{
    struct peer *server = used_server();
    const struct timeval patience = {.tv_sec = 20};
    setsockopt(server->fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
    uint32_t stream = 3;
    for (; client_count < 60; stream += 2) {
        request(GET);
        expect_get(server, stream);
        peer_send_headers(server, stream, 0, ":status: 200\n");
        while (peer_fill_window(server, stream, SIZE_MAX / 2) > 0)
            peer_sync(server);
    }
    int client = request(GET);
    expect_get(server, stream);
    respond(server, stream, client);
    assert_true(content_count(STREAM_MEMORY, 0) < content_count(STREAM_MEMORY_LIMIT, 0));
}

static void a_closed_window_holds_up_only_its_own_upload(void **unused)
{
    int client = request("PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 100000000\r\n\r\n");
    struct peer *server = accept_with(NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 0);
    peer_send_number(server, WINDOW_UPDATE, 0, 1 << 30);
    peer_expect_headers(server, 1, false, ":method: PUT\n");
    static char bytes[65536];
    memset(bytes, 'x', sizeof(bytes));
    for (uint32_t i = 0; !rig_is_held_up(client); i++) {
        assert_true(i < 200);
        assert_true(send(client, bytes, sizeof(bytes), MSG_DONTWAIT) > 0);
    }
    int other = request(POST);
    peer_expect_headers(server, 3, false, ":method: POST\n");
    peer_send_number(server, WINDOW_UPDATE, 3, 4);
    peer_expect_text(server, 3, true, "body");
    respond(server, 3, other);
    peer_send_number(server, WINDOW_UPDATE, 1, 3);
    peer_expect_text(server, 1, false, "xxx");
    peer_sync(server);
}

static void goaway_resends_only_what_was_not_processed(void **unused)
{
    configure(HTTP2 "retry: {attempts: 1},");
    int first = request(POST);
    struct peer *server = accept_server();
    expect_post(server, 1);
    int second = request(CHUNKED "2\r\nab\r\n0\r\nX-Sum: 7\r\n\r\n");
    peer_expect_headers(server, 3, false, "");
    peer_send_goaway(server, 1, NGHTTP2_NO_ERROR);
    struct peer *next = accept_server();
    peer_expect_headers(next, 1, false, ":method: POST\n");
    peer_expect_text(next, 1, false, "ab");
    peer_expect_headers(next, 1, true, "x-sum: 7\n");
    respond(next, 1, second);
    respond(server, 1, first);
    expect_close(server);
    peer_sync(next);
}

// The server's window has let through only a part of the body, which came in many reads.
static void a_long_upload_survives_goaway(void **unused)
{
    struct peer *server = used_server();
    int client = request("PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 500000\r\n\r\n");
    peer_expect_headers(server, 3, false, "");
    char *body = content_pattern(500000);
    size_t sent = 0;
    for (struct frame frame; sent < 60000; sent += 1000) {
        assert_int_equal(send(client, body + sent, 1000, 0), 1000);
        peer_expect(server, DATA, 3, &frame);
    }
    for (ssize_t more; sent < 500000 && !rig_is_held_up(client); sent += (size_t)more)
        assert_true((more = send(client, body + sent, 500000 - sent, MSG_DONTWAIT)) > 0);
    peer_send_goaway(server, 1, NGHTTP2_NO_ERROR);
    struct peer *next = accept_with(NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 500000);
    peer_send_number(next, WINDOW_UPDATE, 0, 500000);
    peer_expect_headers(next, 1, false, ":method: PUT\n");
    body[sent] = '\0';
    peer_expect_text(next, 1, sent == 500000, body);
    free(body);
}

static void a_refused_stream_is_resent_once_and_then_moves_on(void **unused)
{
    configure_with(HTTP2 "retry: {backoff: 1ms},", "{name: b, address: %/b, priority: 1}", "");
    int client = request(POST);
    struct peer *server = accept_server();
    for (uint32_t stream = 1; stream <= 3; stream += 2) {
        expect_post(server, stream);
        peer_send_number(server, RST_STREAM, stream, NGHTTP2_REFUSED_STREAM);
    }
    uint32_t index;
    struct peer *other = accept_silently(&index);
    assert_int_equal(index, 1);
    peer_send_setting(other, 0, 0);
    expect_post(other, 1);
    peer_send_number(other, RST_STREAM, 1, NGHTTP2_REFUSED_STREAM);
    assert_int_equal(content_read(client), 502);
}

static void a_request_that_may_have_run_is_not_resent(void **unused)
{
    struct peer *server = used_server();
    int client = request(POST);
    expect_post(server, 3);
    peer_send_number(server, RST_STREAM, 3, NGHTTP2_INTERNAL_ERROR);
    assert_int_equal(content_read(client), 502);
    client = request(POST);
    expect_post(server, 5);
    peer_send_goaway(server, 5, NGHTTP2_NO_ERROR);
    hang_up(server->fd);
    assert_int_equal(content_read(client), 502);
    assert_int_equal(count_of(STREAM_SERVER_CONNECTIONS), 1);
}

static void cancellation_passes_in_both_directions(void **unused)
{
    int client = request(CHUNKED);
    struct peer *server = accept_server();
    peer_expect_headers(server, 1, false, "");
    hang_up(client);
    peer_expect_reset(server, 1, NGHTTP2_CANCEL);
    // Even NO_ERROR does not complete a response.
    client = request(GET);
    expect_get(server, 3);
    peer_send_headers(server, 3, 0, ":status: 200\n");
    assert_int_equal(content_read_head(client), 200);
    peer_send_number(server, RST_STREAM, 3, NGHTTP2_NO_ERROR);
    rig_await_end(client);
    // RFC 9113 section 8.1: after a complete response, it only stops the upload.
    client = request(CHUNKED);
    peer_expect_headers(server, 5, false, "");
    peer_send_headers(server, 5, END_STREAM, ":status: 413\n");
    peer_send_number(server, RST_STREAM, 5, NGHTTP2_NO_ERROR);
    assert_int_equal(content_read(client), 413);
}

static void malformed_responses_fail_only_their_stream(void **unused)
{
    static const char *const blocks[] = {
        "x-a: no status\n",
        ":status: 200\n:status: 200\n",
        ":status: 20\n",
        ":status: 101\n",
        ":status: 200\n:path: /\n",
        "x-a: 1\n:status: 200\n",
        ":status: 200\nX-Upper: 1\n",
        ":status: 200\nx-a: 1\r\\nx-b: 2\n",
        ":status: 200\nx-a: 1\\nx-b: 2\n",
        ":status: 200\nx a: 1\n",
        ":status: 200\nx-a:b: 1\n",
        ":status: 200\nconnection: close\n",
        ":status: 200\ntransfer-encoding: chunked\n",
        ":status: 200\ncontent-length: 0\ncontent-length: 1\n",
        ":status: 200\ncontent-length: +0\n",
        ":status: 200\ncontent-length: 5\n",
        ":status: 100\n",
    };
    int bystander = request(GET), client = request("");
    struct peer *server = accept_server();
    expect_get(server, 1);
    uint32_t stream = 3;
    for (size_t i = 0; i < 3 * COUNT_OF(blocks); i++, stream += 2) { // these earn the resets
        rig_say(client, GET);
        expect_get(server, stream);
        respond(server, stream, client);
    }
    for (size_t i = 0; i < COUNT_OF(blocks); i++, stream += 2) {
        rig_say(client, GET);
        struct frame frame;
        while (peer_next(server, &frame) && frame.type == RST_STREAM)
            ;
        assert_int_equal(frame.stream, stream);
        peer_send_headers(server, stream, END_STREAM, blocks[i]);
        long status = content_read(client);
        if ((status == 100 ? content_read(client) : status) != 502)
            fail_msg("accepted:\n%s", blocks[i]);
    }
    respond(server, 1, bystander);
}

static void a_status_above_599_counts_as_5xx(void **unused)
{
    int client = request(GET);
    struct peer *server = accept_server();
    expect_get(server, 1);
    peer_send_headers(server, 1, END_STREAM, ":status: 999\n");
    assert_int_equal(content_read(client), 999);
    uint32_t slot = streams_slot(rig.streams, LEDGER_LISTENER, 0);
    content_await(STREAM_LISTENER_REQUESTS, slot * STATUS_CLASSES + 5, 1);
}

// Surplus bytes would be the start of the client's next response.
static void a_body_never_exceeds_its_framing(void **unused)
{
    static const struct {
        const char *request, *response;
    } cases[] = {
        {GET, OK},
        {GET, ":status: 204\n"},
        {GET, ":status: 304\ncontent-length: 19\n"},
        {"HEAD / HTTP/1.1\r\nHost: h\r\n\r\n", ":status: 200\ncontent-length: 19\n"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        int client = request(cases[i].request);
        struct peer *server = accept_server();
        peer_expect_headers(server, 1, true, "");
        peer_send_headers(server, 1, 0, cases[i].response);
        assert_true(content_read_head(client) < 400);
        peer_send_text(server, 1, END_STREAM, "HTTP/1.1 200 OK\r\n\r\n");
        peer_send_goaway(server, 1, NGHTTP2_NO_ERROR);
        expect_close(server);
        shutdown(client, SHUT_WR);
        rig_await_end(client);
    }
}

static void a_server_without_http2_gets_no_request(void **unused)
{
    configure_with(HTTP2, "{name: b, address: %/b, priority: 1}", "");
    int client = request(POST);
    struct peer *server = accept_silently(NULL);
    rig_say(server->fd, "HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n");
    struct peer *other = accept_server();
    expect_post(other, 1);
    respond(other, 1, client);
}

static void a_connection_that_accepts_no_stream_is_a_failure(void **unused)
{
    int client = request(GET);
    struct peer *server = accept_with(NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, 0);
    assert_int_equal(content_read(client), 502);
    expect_close(server);
    configure("connections: {protocol: http2, connect-timeout: 50ms},");
    client = request(GET);
    assert_int_equal(content_read(client), 504);
}

static void a_timeout_cancels_only_the_stream(void **unused)
{
    configure(HTTP2 "timeout: 1100ms,");
    struct peer *server = used_server();
    int client = request(GET);
    expect_get(server, 3);
    peer_sync(server);
    rig_outlast_ms(&rig, 1100);
    assert_int_equal(content_read(client), 504);
    peer_expect_reset(server, 3, NGHTTP2_CANCEL);
    client = request(GET);
    expect_get(server, 5);
    rig_outlast_ms(&rig, 1100);
    assert_int_equal(content_read(client), 504);
    peer_expect_reset(server, 5, NGHTTP2_CANCEL);
    peer_sync(server);
}

static void the_timeout_of_a_route_replaces_the_wait_for_the_header(void **unused)
{
    configure_with(HTTP2 "timeout: 5s,", "", "timeout: 1h,");
    struct peer *server = used_server();
    int client = request(GET);
    expect_get(server, 3);
    peer_sync(server);
    rig_outlast_ms(&rig, 6000);
    peer_send_headers(server, 3, 0, OK);
    assert_int_equal(content_read_head(client), 200);
    rig_outlast_ms(&rig, 6000);
    peer_expect_reset(server, 3, NGHTTP2_CANCEL);
}

static void protocol_errors_and_floods_end_the_connection(void **unused)
{
    static const struct {
        uint8_t type, size;
        uint32_t stream, repeats;
        int code;
    } cases[] = {
        {PUSH_PROMISE, 8, 1, 1, NGHTTP2_PROTOCOL_ERROR},
        {DATA, 1, 0, 1, NGHTTP2_PROTOCOL_ERROR},
        {CONTINUATION, 0, 1, 1, NGHTTP2_PROTOCOL_ERROR},
        {WINDOW_UPDATE, 4, 0, 1, NGHTTP2_PROTOCOL_ERROR},
        {PING, 8, 0, 3000, NGHTTP2_ENHANCE_YOUR_CALM},
        {SETTINGS, 0, 0, 3000, NGHTTP2_ENHANCE_YOUR_CALM},
    };
    static uint8_t frames[3000 * 17];
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        int client = request(POST);
        struct peer *server = accept_server();
        expect_post(server, 1);
        // Frames that arrive one by one get replies one by one, which fill the socket before
        // GOAWAY.
        const uint8_t frame[17] = {
            [2] = cases[i].size, cases[i].type, [8] = (uint8_t)cases[i].stream};
        uint8_t *end = frames;
        for (uint32_t j = 0; j < cases[i].repeats; j++)
            end = mempcpy(end, frame, 9U + cases[i].size);
        assert_true(send(server->fd, frames, (size_t)(end - frames), MSG_NOSIGNAL) > 0);
        assert_int_equal(content_read(client), 502);
        assert_int_equal(expect_close(server), cases[i].code);
    }
}

static void many_headers_pass_and_too_many_bytes_do_not(void **unused)
{
    static char block[100000];
    char *end = stpcpy(block, OK);
    for (uint32_t i = 0; i < 300; i++)
        end = stpcpy(end, "set-cookie: a=b\n");
    int client = request(GET);
    struct peer *server = accept_server();
    expect_get(server, 1);
    peer_send_headers(server, 1, 0, block);
    peer_send_text(server, 1, END_STREAM, "ok");
    assert_int_equal(content_read(client), 200);
    assert_true(strlen(received.head) > 300 * strlen("set-cookie: a=b\r\n"));
    for (uint32_t i = 0; i < 4000; i++)
        end = stpcpy(end, "set-cookie: a=b\n");
    rig_say(client, GET);
    expect_get(server, 3);
    peer_send_headers(server, 3, 0, block);
    assert_int_equal(content_read(client), 502);
}

static void connections_survive_a_reload_and_end_with_their_server(void **unused)
{
    int old = request(GET);
    struct peer *server = accept_server();
    expect_get(server, 1);
    configure(HTTP2 "timeout: 50s,");
    int client = request(GET);
    expect_get(server, 3);
    respond(server, 3, client);
    configure("");
    rig_say(client, GET);
    int http1 = clients[client_count++] = rig_accept(&rig, NULL);
    rig_hear(http1, "GET / HTTP/1.1\r\n");
    respond(server, 1, old);
    assert_int_equal(expect_close(server), NGHTTP2_NO_ERROR);
    await_count(STREAM_SERVER_IDLE, 0);
}

static void idle_connections_follow_their_limits(void **unused)
{
    configure("connections: {protocol: http2, idle-timeout: 20ms},");
    assert_int_equal(expect_close(used_server()), NGHTTP2_NO_ERROR);
    configure("connections: {protocol: http2, max-idle: 0},");
    assert_int_equal(expect_close(used_server()), NGHTTP2_NO_ERROR);
    configure("connections: {protocol: http2, min-idle: 1},");
    struct peer *server = accept_server();
    peer_sync(server);
    await_count(STREAM_SERVER_IDLE, 1);
    int client = request(GET);
    expect_get(server, 1);
    respond(server, 1, client);
}

static void a_proxy_header_or_a_login_gets_a_connection_of_its_own(void **unused)
{
    struct peer *shared = used_server();
    int client = request("GET / HTTP/1.1\r\nHost: h\r\nAuthorization: NTLM abc\r\n\r\n");
    struct peer *own = accept_server();
    expect_get(own, 1);
    int other = request(GET);
    expect_get(shared, 3);
    respond(shared, 3, other);
    peer_send_number(own, RST_STREAM, 1, NGHTTP2_HTTP_1_1_REQUIRED);
    expect_close(own);
    int pinned = clients[client_count++] = rig_accept(&rig, NULL);
    content_read_head(pinned);
    rig_say(pinned, "HTTP/1.1 204 No Content\r\n\r\n");
    assert_int_equal(content_read(client), 204);
    rig_say(client, GET);
    rig_hear(pinned, "GET / HTTP/1.1\r\n");
    configure("connections: {protocol: http2, send-proxy-protocol: on},");
    for (uint32_t i = 0; i < 2; i++) {
        rig_say(other, GET);
        int fd = rig_accept(&rig, NULL);
        uint8_t header[16 + 36];
        assert_int_equal(recv(fd, header, sizeof(header), MSG_WAITALL), sizeof(header));
        assert_memory_equal(header, "\r\n\r\n\0\r\nQUIT\n", 12);
        own = &peers[peer_count++];
        peer_open_server(own, fd);
        peer_send_setting(own, 0, 0);
        expect_get(own, 1);
        respond(own, 1, other);
    }
}

static void websocket_uses_extended_connect(void **unused)
{
    int client = request(WEBSOCKET);
    struct peer *server = accept_with(NGHTTP2_SETTINGS_ENABLE_CONNECT_PROTOCOL, 1);
    peer_expect_headers(server, 1, false,
                        ":method: CONNECT\n:protocol: websocket\n:path: /chat\n:scheme: http\n"
                        "sec-websocket-version: 13\n!sec-websocket-key\n!upgrade\n");
    peer_send_headers(server, 1, 0, ":status: 200\nsec-websocket-protocol: chat\n");
    peer_send_text(server, 1, 0, "hello");
    assert_int_equal(content_read_head(client), 101);
    assert_string_equal(content_header("Sec-WebSocket-Accept"), "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
    assert_string_equal(content_header("Upgrade"), "websocket");
    assert_string_equal(content_header("sec-websocket-protocol"), "chat");
    rig_hear(client, "hello");
    int denied = request(WEBSOCKET);
    peer_expect_headers(server, 3, false, ":method: CONNECT\n");
    peer_send_headers(server, 3, END_STREAM, ":status: 403\n");
    assert_int_equal(content_read(denied), 403);
    struct frame frame;
    peer_expect(server, RST_STREAM, 3, &frame);
    rig_say(client, "bye");
    shutdown(client, SHUT_WR);
    peer_expect_text(server, 1, true, "bye");
    peer_send_text(server, 1, END_STREAM, "done");
    rig_hear(client, "done");
    rig_await_end(client);
    await_count(STREAM_SERVER_IDLE, 1);
}

static void other_upgrades_use_http1(void **unused)
{
    request(WEBSOCKET);
    struct peer *server = accept_server(); // without RFC 8441
    int http1 = clients[client_count++] = rig_accept(&rig, NULL);
    rig_hear(http1, "GET /chat HTTP/1.1\r\n");
    request("GET /x HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n");
    http1 = clients[client_count++] = rig_accept(&rig, NULL);
    rig_hear(http1, "GET /x HTTP/1.1\r\n");
    peer_sync(server);
}

static void connect_opens_a_tunnel_on_a_stream(void **unused)
{
    configure_with(HTTP2, "", "methods: [CONNECT],");
    int client = request("CONNECT h:25 HTTP/1.1\r\nHost: h:25\r\n\r\n");
    struct peer *server = accept_server();
    peer_expect_headers(server, 1, false, ":method: CONNECT\n:authority: h:25\n!:path\n!:scheme\n");
    peer_send_headers(server, 1, 0, ":status: 200\n");
    assert_int_equal(content_read_head(client), 200);
    rig_say(client, "ping");
    peer_expect_text(server, 1, false, "ping");
    peer_send_number(server, RST_STREAM, 1, NGHTTP2_CONNECT_ERROR);
    rig_await_end(client);
}

static void the_cache_and_a_mirror_use_http2(void **unused)
{
    rig_close(&rig);
    rig_open_as(&rig, RIG_HEAD
                "cache: {memory: 8MiB}\n"
                "backends: [{name: app, " HTTP2 " servers: [{name: a, address: %/a}]},\n"
                "           {name: plain, servers: [{name: b, address: %/b}]}]\n"
                "listeners: [{name: web, address: %/web}]\n"
                "routes: [{name: m, methods: [POST], backend: plain, mirror: {backend: app}},\n"
                "         {name: c, backend: app, cache: on}]\n");
    int client = request(GET);
    struct peer *server = accept_server();
    expect_get(server, 1);
    peer_send_headers(server, 1, 0, OK "cache-control: max-age=100\n");
    peer_send_text(server, 1, END_STREAM, "ok");
    assert_int_equal(content_read(client), 200);
    rig_say(client, GET);
    assert_int_equal(content_read(client), 200);
    assert_string_equal(received.body, "ok");
    request(CHUNKED "2\r\nbo\r\n2\r\ndy\r\n0\r\n\r\n");
    expect_post(server, 3);
    clients[client_count++] = rig_accept(&rig, NULL);
}

static void a_fallback_gets_the_body_in_its_own_version(void **unused)
{
    rig_change_to(&rig, RIG_HEAD "backends: [{name: app, " HTTP2
                                 " fallback: old, servers: [{name: a, address: %/a}]},\n"
                                 "           {name: old, servers: [{name: b, address: %/b}]}]\n"
                                 "listeners: [{name: web, address: %/web, backend: app}]\n");
    request(CHUNKED "2\r\nab\r\n0\r\nX-Sum: 7\r\n\r\n");
    hang_up(accept_silently(NULL)->fd);
    int http1 = clients[client_count++] = rig_accept(&rig, NULL);
    content_read_head(http1);
    rig_hear(http1, "2\r\nab\r\n0\r\nX-Sum: 7\r\n\r\n");
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(a_request_loses_what_is_specific_to_http1),
        TEST(request_headers_of_any_size_arrive),
        TEST(requests_share_a_connection_up_to_the_stream_limit),
        TEST(bodies_and_trailers_flow_both_ways_at_once),
        TEST(interim_responses_pass),
        TEST(a_stalled_client_holds_up_only_its_own_stream),
        TEST(many_stalled_clients_do_not_block_the_connection),
        TEST(a_closed_window_holds_up_only_its_own_upload),
        TEST(goaway_resends_only_what_was_not_processed),
        TEST(a_long_upload_survives_goaway),
        TEST(a_refused_stream_is_resent_once_and_then_moves_on),
        TEST(a_request_that_may_have_run_is_not_resent),
        TEST(cancellation_passes_in_both_directions),
        TEST(malformed_responses_fail_only_their_stream),
        TEST(a_status_above_599_counts_as_5xx),
        TEST(a_body_never_exceeds_its_framing),
        TEST(a_server_without_http2_gets_no_request),
        TEST(a_connection_that_accepts_no_stream_is_a_failure),
        TEST(a_timeout_cancels_only_the_stream),
        TEST(the_timeout_of_a_route_replaces_the_wait_for_the_header),
        TEST(protocol_errors_and_floods_end_the_connection),
        TEST(many_headers_pass_and_too_many_bytes_do_not),
        TEST(connections_survive_a_reload_and_end_with_their_server),
        TEST(idle_connections_follow_their_limits),
        TEST(a_proxy_header_or_a_login_gets_a_connection_of_its_own),
        TEST(websocket_uses_extended_connect),
        TEST(other_upgrades_use_http1),
        TEST(connect_opens_a_tunnel_on_a_stream),
        TEST(the_cache_and_a_mirror_use_http2),
        TEST(a_fallback_gets_the_body_in_its_own_version),
    };
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
