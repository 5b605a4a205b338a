// HTTP/3 between a scripted QUIC client and scripted servers.
#include "tests/test.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "tests/ban.h"
#include "tests/stream/quic_client.h"

#define HEAD(method, path) \
    ":method " method "\n:scheme https\n:authority h\n:path " path "\nx-request-id 7\n"
#define FORWARDED_FROM(client)                                    \
    "X-Forwarded-For: " client "\r\nX-Forwarded-Proto: https\r\n" \
    "Forwarded: for=" client ";host=h;proto=https\r\n"
#define FORWARDED   FORWARDED_FROM("127.0.0.1")
#define SEEN(line)  line " HTTP/1.1\r\nHost: h\r\nx-request-id: 7\r\n"
#define OK          "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
#define ALT_SVC     "alt-svc h3=\":443\"; ma=3600\n"
#define RESPONSE_OK ":status 200\n" ALT_SVC "content-length 2\n\nok"
#define LARGE_BYTES (3U << 20)

enum {
    NO_ERROR = 0x100,
    INTERNAL_ERROR = 0x102,
    EXCESSIVE_LOAD = 0x107,
    REQUEST_REJECTED = 0x10b,
    REQUEST_CANCELLED = 0x10c,
    REQUEST_INCOMPLETE = 0x10d,
    MESSAGE_ERROR = 0x10e,
};

static struct stream_rig rig;
static struct quic_client client;
static uint8_t large[LARGE_BYTES];

static const char *configuration(const char *stream, const char *listener, const char *sections)
{
    static char text[2048];
    const char *directory = quic_certificate_directory();
    (void)snprintf(text, sizeof(text),
                   "node: {name: test}\nstream: {cores: [0], %s}\n"
                   "certificates: [{name: h, chain: %s/chain, key: %s/key}]\n"
                   "backends: [{name: app, servers: [{name: a, address: %%/a}]}]\n"
                   "routes: [{name: own, paths: [/own], respond: {status: 200},\n"
                   " response-headers: [{name: X-Client, value: '{client}'}]}]\n"
                   "listeners: [{name: web, address: '%s:%d', backend: app,\n"
                   "  tls: {certificates: [h]}, %s}]\n%s",
                   stream ? stream : "connections: 256, memory: 64MiB", directory, directory,
                   quic_server_address(), QUIC_PORT, listener, sections);
    return text;
}

static void start(const char *limits)
{
    char listener[256];
    (void)snprintf(listener, sizeof(listener), "http3: on, limits: {%s}", limits);
    rig_open_as(&rig, configuration(NULL, listener, ""));
    quic_connect(&client);
}

static int stop(void **state)
{
    if (client.quic)
        quic_close(&client);
    rig_close(&rig);
    return 0;
}

static struct quic_stream *request(const char *fields, bool ends)
{
    struct quic_stream *stream = quic_stream_open(&client);
    assert_non_null(stream);
    quic_write_fields(stream, fields);
    stream->out_ends = ends;
    quic_flush(&client);
    return stream;
}

static const char *response_of(const struct quic_stream *stream)
{
    QUIC_AWAIT(&client, stream->in_ended || stream->reset_code || client.closed);
    if (!stream->in_ended)
        fail_msg("stream %" PRId64 " is reset with %#" PRIx64
                 ", or the connection closed with %#" PRIx64,
                 stream->id, stream->reset_code, client.close_code);
    return quic_stream_text(stream);
}

static void assert_contains(const char *text, const char *part)
{
    if (!strstr(text, part))
        fail_msg("`%s` lacks `%s`", text, part);
}

static int accept_server(void)
{
    QUIC_AWAIT(&client, rig_is_readable(rig.servers[0], 0));
    return rig_accept(&rig, NULL);
}

static void expect_at_server(int server, const char *text)
{
    char peeked[1024];
    QUIC_AWAIT(&client, recv(server, peeked, sizeof(peeked), MSG_PEEK | MSG_DONTWAIT) >=
                            (ssize_t)strlen(text));
    rig_hear(server, text);
}

static int expect_get(void)
{
    int server = accept_server();
    expect_at_server(server, SEEN("GET /") FORWARDED "\r\n");
    return server;
}

static void await_end_at_server(int server)
{
    char rest[4096];
    QUIC_AWAIT(&client, recv(server, rest, sizeof(rest), MSG_DONTWAIT) == 0);
    close(server);
}

static void a_request_is_translated_in_both_directions(void **state)
{
    start("");
    struct quic_stream *stream = request(HEAD("GET", "/a?b") "cookie a=1\ncookie b=2\n", true);
    int server = accept_server();
    expect_at_server(server, SEEN("GET /a?b") "cookie: a=1; b=2\r\n" FORWARDED "\r\n");
    struct rig_clients shown = rig_list_clients(&rig);
    assert_string_equal(shown.last.http, "3");
    assert_string_equal(shown.last.server, "a");
    rig_say(server, "HTTP/1.1 103 Hints\r\nLink: </s>\r\n\r\n"
                    "HTTP/1.1 200 OK\r\nKeep-Alive: timeout=9\r\nTransfer-Encoding: chunked\r\n\r\n"
                    "2\r\nok\r\n0\r\nX-Sum: 1\r\n\r\n");
    assert_string_equal(response_of(stream),
                        ":status 103\nlink </s>\n\n:status 200\n" ALT_SVC "\nokx-sum 1\n\n");

    stream = request(HEAD("POST", "/"), false);
    expect_at_server(server, SEEN("POST /") FORWARDED "Transfer-Encoding: chunked\r\n\r\n");
    quic_write_frame(stream, H3_DATA, span_of_string("body"));
    quic_write_fields(stream, "x-sum 2\n");
    stream->out_ends = true;
    expect_at_server(server, "4\r\nbody\r\n0\r\nx-sum: 2\r\n\r\n");
    rig_say(server, OK);
    assert_string_equal(response_of(stream), RESPONSE_OK);
    close(server);
}

static void weir_responds_to_what_it_cannot_forward(void **state)
{
    static char long_field[2048];
    static char crumbs[8192];
    (void)snprintf(long_field, sizeof(long_field), HEAD("GET", "/") "x %01500d\n", 0);
    char *end = stpcpy(crumbs, HEAD("GET", "/own"));
    for (int i = 0; i < 400; i++)
        end = stpcpy(end, "cookie a\n");
    const char *const cases[][2] = {
        {":method GET\n:scheme https\n:authority other\n:path /\n", ":status 421"},
        {":method CONNECT\n:authority h:1\n", ":status 501"},
        {HEAD("GET", "/") "host other\n", ":status 400"},
        {HEAD("GET", "/own") "cookie a=1; \n", ":status 400"},
        {HEAD("GET", "/own") "x  a\n", ":status 400"},
        {HEAD("GET", "/own") "x a\rb:c\n", ":status 400"},
        {HEAD("GET", "/own") "x \r\n", ":status 400"},
        {HEAD("GET", "/own") "x@y a\n", ":status 400"},
        {HEAD("GET", "/own") " nameless\n", ":status 400"},
        {HEAD("GET", "/own") "host a b\n", ":status 400"},
        {long_field, ":status 431"},
        {crumbs, ":status 431"},
        {":method GET\n:scheme https\n:authority h:8443\n:path /own\n", "h3=\":8443\""},
    };
    start("max-header-size: 1KiB");
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        assert_contains(response_of(request(cases[i][0], true)), cases[i][1]);
}

static void a_malformed_request_reaches_no_server(void **state)
{
    static const char *const cases[] = {
        HEAD("GET", "/a b"),
        HEAD("GET", "/") "Upper case\n",
        HEAD("GET", "/") "transfer-encoding chunked\n",
        HEAD("GET", "/") "upgrade websocket\n",
        HEAD("GET", "/") ":status 200\n",
        HEAD("GET\r", "/"),
        ":method GET\n:scheme https\n:authority h\rx\n:path /\n",
    };
    start("");
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        const struct quic_stream *stream = request(cases[i], true);
        QUIC_AWAIT(&client, stream->reset_code == MESSAGE_ERROR);
        RIG_AWAIT(rig_sum(&rig, STREAM_REFUSALS, REFUSAL_HTTP3_PROTOCOL) == i + 1);
    }
    assert_false(rig_is_readable(rig.servers[0], 0));
    struct quic_stream *stream = request(HEAD("POST", "/"), false);
    quic_write_frame(stream, H3_DATA, span_of_string("body"));
    quic_write_fields(stream, "x-trailer a \n");
    QUIC_AWAIT(&client, stream->reset_code == MESSAGE_ERROR);
}

static void a_slow_reader_holds_up_only_its_own_server(void **state)
{
    client.withholds_credit = true;
    start("");
    struct quic_stream *stream = request(HEAD("GET", "/"), true);
    int server = expect_get();
    rig_say(server, "HTTP/1.1 200 OK\r\nContent-Length: 3145728\r\n\r\n");
    size_t sent = 0;
    for (ssize_t more = 1; more > 0 || stream->in_size < 65536 || !rig_is_held_up(server);) {
        more = send(server, large + sent, LARGE_BYTES - sent, MSG_DONTWAIT);
        sent += more > 0 ? (size_t)more : 0;
        assert_true(sent < LARGE_BYTES / 2);
        quic_turn(&client);
    }
    assert_contains(response_of(request(HEAD("GET", "/own"), true)), ":status 200");
    client.withholds_credit = false;
    ngtcp2_conn_extend_max_stream_offset(client.quic, stream->id, 65536);
    while (sent < LARGE_BYTES) {
        ssize_t more = send(server, large + sent, LARGE_BYTES - sent, MSG_DONTWAIT);
        sent += more > 0 ? (size_t)more : 0;
        quic_turn(&client);
    }
    assert_memory_equal(strstr(response_of(stream), "\n\n") + 2, large, LARGE_BYTES);
    close(server);
}

static void a_slow_server_holds_up_the_upload(void **state)
{
    rig_open_as(&rig, configuration("connections: 256, memory: 4MiB", "http3: on", ""));
    quic_connect(&client);
    struct quic_stream *stream = request(HEAD("PUT", "/") "content-length 3145728\n", false);
    int server = accept_server();
    expect_at_server(server, SEEN("PUT /") FORWARDED "Content-Length: 3145728\r\n\r\n");
    quic_write_frame(stream, H3_DATA, span_of(large, LARGE_BYTES));
    stream->out_ends = true;
    for (size_t before = 0; stream->out_sent != before;) {
        before = stream->out_sent;
        rig_settle(&rig);
        for (int i = 0; i < 20; i++)
            quic_turn(&client);
    }
    assert_true(stream->out_sent < LARGE_BYTES);
    static uint8_t received[LARGE_BYTES];
    for (size_t size = 0; size < LARGE_BYTES; quic_turn(&client)) {
        ssize_t more = recv(server, received + size, LARGE_BYTES - size, MSG_DONTWAIT);
        assert_int_not_equal(more, 0);
        size += more > 0 ? (size_t)more : 0;
    }
    assert_memory_equal(received, large, LARGE_BYTES);
    rig_say(server, OK);
    assert_string_equal(response_of(stream), RESPONSE_OK);
    close(server);
    quic_close(&client);
    RIG_AWAIT(rig_sum(&rig, STREAM_MEMORY, 0) < 16384);
}

static void an_upload_is_discarded_after_an_early_response(void **state)
{
    start("max-body-size: 1KiB");
    // The client sends one byte less than it announces, and must then be told to stop.
    struct quic_stream *stream = request(HEAD("PUT", "/") "content-length 3145729\n", false);
    quic_write_frame(stream, H3_DATA, span_of(large, LARGE_BYTES));
    assert_contains(response_of(stream), ":status 413");
    QUIC_AWAIT(&client, stream->closed);
    assert_true(stream->out_sent > LARGE_BYTES);
}

static void a_body_needs_no_limit(void **state)
{
    start("max-body-size: off");
    request(HEAD("PUT", "/") "content-length 2199023255552\n", false);
    int server = accept_server();
    expect_at_server(server, "PUT / HTTP/1.1\r\n");
    close(server);
}

static void either_side_can_break_off(void **state)
{
    start("");
    struct quic_stream *stream = request(HEAD("GET", "/"), true);
    int server = expect_get();
    ngtcp2_conn_shutdown_stream(client.quic, 0, stream->id, REQUEST_CANCELLED);
    await_end_at_server(server);
    RIG_AWAIT(rig_sum(&rig, STREAM_REFUSALS, REFUSAL_CLIENT_GONE) == 1);

    stream = request(HEAD("GET", "/"), true);
    server = expect_get();
    rig_say(server, "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\npart");
    QUIC_AWAIT(&client, strstr(quic_stream_text(stream), "part"));
    close(server);
    QUIC_AWAIT(&client, stream->reset_code == INTERNAL_ERROR);

    request(HEAD("GET", "/"), true);
    server = expect_get();
    quic_close(&client);
    rig_hear_end(server);
}

static void stop_sending_alone_ends_a_request(void **state)
{
    start("");
    struct quic_stream *stream = request(HEAD("POST", "/") "content-length 9\n", false);
    int server = accept_server();
    ngtcp2_conn_shutdown_stream_read(client.quic, 0, stream->id, REQUEST_CANCELLED);
    await_end_at_server(server);
    QUIC_AWAIT(&client, stream->closed);
    assert_int_equal(rig_sum(&rig, STREAM_REFUSALS, REFUSAL_CLIENT_GONE), 1);
}

static void chunks_pass_one_by_one_and_a_stop_cuts_visibly(void **state)
{
    start("");
    struct quic_stream *stream = request(HEAD("POST", "/"), false);
    int server = accept_server();
    expect_at_server(server, SEEN("POST /") FORWARDED "Transfer-Encoding: chunked\r\n\r\n");
    rig_say(server, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
    QUIC_AWAIT(&client, strstr(quic_stream_text(stream), ":status 200"));
    for (char word[] = "word0"; word[4] < '3'; word[4]++) {
        char seen[128] = "";
        quic_write_frame(stream, H3_DATA, span_of_string(word));
        QUIC_AWAIT(&client, recv(server, seen, sizeof(seen) - 1, MSG_PEEK | MSG_DONTWAIT) > 0 &&
                                strstr(seen, word));
        assert_int_equal(dprintf(server, "5\r\n%s\r\n", word), 10);
        QUIC_AWAIT(&client, strstr(quic_stream_text(stream), word));
    }
    rig_close(&rig);
    QUIC_AWAIT(&client, client.closed);
    assert_false(stream->in_ended);
    assert_int_equal(client.close_code, REQUEST_CANCELLED);
    close(server);
    quic_close(&client);
}

static void a_client_may_move_often(void **state)
{
    start("");
    const char *moves = "mmrmmrmrmrrrrrrrmmmmmmmm"; // a migration, or a NAT rebinding
    for (uint32_t i = 0; moves[i]; i++) {
        (moves[i] == 'm' ? quic_migrate : quic_rebind)(&client, i % 2 ? "127.0.0.1" : "127.0.0.2");
        assert_contains(response_of(request(HEAD("GET", "/own"), true)), ":status 200");
    }
}

static void stalled_streams_time_out(void **state)
{
    client.withholds_credit = true;
    start("");
    rig_change_to(
        &rig,
        configuration(NULL, "http3: on, limits: {header-timeout: 50ms, body-timeout: 1s}", ""));
    struct quic_stream *late = quic_stream_open(&client);
    quic_write(late, span_of("\1\40", 2));
    struct quic_stream *stream = request(HEAD("GET", "/"), true);
    int server = expect_get();
    rig_say(server, "HTTP/1.1 200 OK\r\nContent-Length: 3145728\r\n\r\n");
    assert_int_equal(send(server, large, 100000, 0), 100000);
    QUIC_AWAIT(&client, late->reset_code == REQUEST_INCOMPLETE);
    QUIC_AWAIT(&client, stream->reset_code == REQUEST_CANCELLED);
    RIG_AWAIT(rig_sum(&rig, STREAM_REFUSALS, REFUSAL_HEAD_LATE) == 1);
    RIG_AWAIT(rig_sum(&rig, STREAM_REFUSALS, REFUSAL_BODY_LATE) == 1);
    close(server);
}

static void only_a_connection_without_requests_is_idle(void **state)
{
    start("");
    struct quic_stream *stream = request(HEAD("GET", "/"), true);
    int server = expect_get();
    rig_change_to(&rig, configuration(NULL, "http3: on, limits: {idle-timeout: 10ms}", ""));
    uint64_t until_ns = quic_now_ns() + (600 * NANOSECONDS_PER_MILLISECOND);
    QUIC_AWAIT(&client, quic_now_ns() > until_ns); // the input of this test is time
    assert_int_equal(quic_goaways(&client), 0);
    rig_say(server, OK);
    assert_string_equal(response_of(stream), RESPONSE_OK);
    QUIC_AWAIT(&client, client.closed);
    assert_int_equal(client.close_code, NO_ERROR);
    assert_int_equal(quic_goaways(&client), 2);
    close(server);
}

static void a_flood_of_cancellations_closes_the_connection(void **state)
{
    start("max-streams: 1024");
    struct quic_stream *stream;
    while ((stream = quic_stream_open(&client))) {
        assert_true(client.stream_count < 100000);
        ngtcp2_conn_shutdown_stream(client.quic, 0, stream->id, REQUEST_CANCELLED);
    }
    assert_true(client.stream_count > 1000);
    assert_int_equal(client.close_code, EXCESSIVE_LOAD);
    RIG_AWAIT(rig_sum(&rig, STREAM_REFUSALS, REFUSAL_HTTP3_RESETS) == 1);
}

static void max_streams_makes_a_client_wait(void **state)
{
    start("max-streams: 1");
    struct quic_stream *stream = request(HEAD("GET", "/"), true);
    int server = expect_get();
    assert_int_equal(ngtcp2_conn_get_streams_bidi_left(client.quic), 0);
    rig_say(server, OK);
    assert_string_equal(response_of(stream), RESPONSE_OK);
    assert_contains(response_of(request(HEAD("GET", "/own"), true)), ":status 200");
    close(server);
}

// The client acts as Chromium does: it opens no stream after GOAWAY.
static void a_drain_serves_the_requests_that_wait_for_credit(void **state)
{
    start("max-streams: 1");
    struct quic_stream *streams[3] = {request(HEAD("GET", "/"), true)};
    int server = expect_get();
    streams_set_node_drained(rig.streams, true);
    QUIC_AWAIT(&client,
               quic_goaways(&client) > 0 || ngtcp2_conn_get_streams_bidi_left(client.quic) > 0);
    assert_true(ngtcp2_conn_get_streams_bidi_left(client.quic) >= 2);
    streams[1] = request(HEAD("GET", "/"), true);
    streams[2] = request(HEAD("GET", "/"), true);
    QUIC_AWAIT(&client, quic_goaways(&client) == 2);
    for (uint32_t i = 0; i < 3; i++) {
        assert_false(rig_is_readable(rig.servers[0], 0)); // `max-streams` still applies
        if (i > 0)
            expect_at_server(server, SEEN("GET /") FORWARDED "\r\n");
        rig_say(server, OK);
        assert_string_equal(response_of(streams[i]), RESPONSE_OK);
    }
    close(server);
}

static void a_reload_without_http3_lets_requests_finish(void **state)
{
    start("");
    struct quic_stream *stream = request(HEAD("GET", "/"), true);
    int server = expect_get();
    rig_change_to(&rig, configuration(NULL, "http3: off", ""));
    QUIC_AWAIT(&client, quic_goaways(&client) == 2);
    struct quic_stream *late = request(HEAD("GET", "/own"), true);
    QUIC_AWAIT(&client, late->reset_code == REQUEST_REJECTED);

    static struct quic_client next;
    quic_open(&next);
    QUIC_AWAIT(&next, next.closed);
    assert_int_equal(next.close_code, NGTCP2_CONNECTION_REFUSED);
    quic_close(&next);
    rig_change_to(&rig, configuration(NULL, "http3: on", ""));
    quic_connect(&next);

    rig_say(server, OK);
    assert_string_equal(response_of(stream), RESPONSE_OK);
    QUIC_AWAIT(&client, client.closed);
    assert_int_equal(client.close_code, NO_ERROR);
    quic_close(&next);
    close(server);
}

static void a_connection_drains_when_an_access_rule_denies_it(void **state)
{
    start("");
    assert_contains(response_of(request(HEAD("GET", "/own"), true)), ":status 200");
    rig_change_to(&rig, configuration(NULL, "http3: on",
                                      "access: [{name: r, action: deny, from: [10.0.0.0/8]}]\n"));
    assert_contains(response_of(request(HEAD("GET", "/own"), true)), ":status 200");
    assert_int_equal(quic_goaways(&client), 0);
    rig_change_to(&rig, configuration(NULL, "http3: on",
                                      "access: [{name: r, action: deny, from: [127.0.0.0/8]}]\n"));
    assert_contains(response_of(request(HEAD("GET", "/own"), true)), ":status 421");
    QUIC_AWAIT(&client, client.closed);
}

static void a_drained_node_serves_a_new_connection_for_a_second(void **state)
{
    rig_open_as(&rig, configuration(NULL, "http3: on", ""));
    streams_set_node_drained(rig.streams, true);
    uint64_t connected_ns = quic_now_ns();
    quic_connect(&client);
    assert_contains(response_of(request(HEAD("GET", "/own"), true)), ":status 200");
    QUIC_AWAIT(&client, quic_goaways(&client) > 0);
    assert_true(quic_now_ns() - connected_ns >= NANOSECONDS_PER_SECOND);
    QUIC_AWAIT(&client, client.closed);
    assert_int_equal(client.close_code, NO_ERROR);
}

static void a_download_survives_a_smaller_path_mtu(void **state)
{
    static char body[8001];
    memset(body, 'x', sizeof(body) - 1);
    start("");
    QUIC_AWAIT(&client, client.largest_datagram > 1300);
    const struct quic_stream *stream = request(HEAD("GET", "/"), true);
    int server = expect_get();
    client.path_mtu = 1300;
    rig_say(server, "HTTP/1.1 200 OK\r\nContent-Length: 8000\r\n\r\n");
    rig_say(server, body);
    assert_contains(response_of(stream), body);
    close(server);
}

static void assert_refused(const char *source)
{
    static struct quic_client other;
    other.source = source;
    quic_open(&other);
    QUIC_AWAIT(&other, other.closed);
    assert_int_equal(other.close_code, NGTCP2_CONNECTION_REFUSED);
    quic_close(&other);
}

static void rules_and_bans_follow_the_address(void **state)
{
    static const char *const excluded[] = {"127.0.0.3", "127.0.0.4", "127.0.0.5"};
    rig_open_as(&rig,
                configuration(NULL, "http3: on",
                              "access:\n"
                              "- {name: a, action: deny, protocol: tcp, from: [127.0.0.3/32]}\n"
                              "- {name: b, action: deny, protocol: udp, from: [127.0.0.4/32]}\n"
                              "- {name: c, action: allow, protocol: tcp}\n"
                              "- {name: d, action: deny}\n"));
    test_ban(rig.bans, "127.0.0.5/32");
    for (uint32_t i = 0; i < 3; i++) {
        assert_refused(excluded[i]);
        quic_connect(&client);
        assert_contains(response_of(request(HEAD("GET", "/own"), true)), "x-client 127.0.0.1");
        quic_rebind(&client, "127.0.0.2");
        response_of(request(HEAD("GET", "/own"), true));
        QUIC_AWAIT(&client, rig_sum(&rig, rig_family(&rig, "weir_http3_migrations_total"), 0) ==
                                (2 * i) + 1);
        assert_contains(response_of(request(HEAD("GET", "/own"), true)), "x-client 127.0.0.2");
        quic_rebind(&client, excluded[i]);
        request(HEAD("GET", "/own"), true);
        QUIC_AWAIT(&client, client.closed);
        quic_close(&client);
    }
    quic_connect(&client);
    request(HEAD("GET", "/"), true);
    int server = expect_get();
    test_ban(rig.bans, "127.0.0.1/32");
    streams_turn(rig.streams, quic_now_ns());
    QUIC_AWAIT(&client, client.closed);
    await_end_at_server(server);
}

static void many_handshakes_need_retry(void **state)
{
    static struct quic_client others[8];
    rig_open_as(&rig, configuration("connections: 32, memory: 64MiB",
                                    "http3: on, limits: {header-timeout: 1h}", ""));
    for (uint32_t i = 0; i < 4; i++) {
        quic_open(&others[i]);
        RIG_AWAIT(rig_sum(&rig, rig_family(&rig, "weir_http3_connections"), 0) == i + 1);
    }
    for (uint32_t i = 4; i < 8; i++) {
        quic_connect(&others[i]);
        assert_true(ngtcp2_conn_after_retry(others[i].quic));
    }
    for (uint32_t i = 0; i < 8; i++) {
        quic_turn(&others[i]);
        quic_close(&others[i]);
    }
    RIG_AWAIT(rig_sum(&rig, rig_family(&rig, "weir_http3_connections"), 0) == 0);
    quic_connect(&client);
    assert_false(ngtcp2_conn_after_retry(client.quic));
}

// Connects with a token, and replaces it by a new one. Returns true if the server sent a Retry.
static bool needs_retry(struct quic_token *token, const char *source)
{
    client.token = *token;
    client.source = source;
    quic_connect(&client);
    QUIC_AWAIT(&client, memcmp(client.token.bytes, token->bytes, sizeof(token->bytes)) != 0);
    *token = client.token;
    bool retried = ngtcp2_conn_after_retry(client.quic);
    quic_close(&client);
    return retried;
}

// RFC 9000 section 8.1.3. The unfinished handshakes make the server demand proof of an address.
static void a_token_proves_its_address_once_and_for_an_hour(void **state)
{
    static struct quic_client others[4];
    rig_open_as(&rig, configuration("connections: 32, memory: 64MiB",
                                    "http3: on, limits: {header-timeout: 1h}", ""));
    struct quic_token old = {.size = 0}, token = {.size = 0};
    assert_false(needs_retry(&old, NULL));
    rig_outlast_ms(&rig, 3000000);
    assert_false(needs_retry(&token, NULL));
    rig_outlast_ms(&rig, 601000);
    RIG_AWAIT(rig_sum(&rig, rig_family(&rig, "weir_http3_connections"), 0) == 0);
    for (uint32_t i = 0; i < 4; i++) {
        quic_open(&others[i]);
        RIG_AWAIT(rig_sum(&rig, rig_family(&rig, "weir_http3_connections"), 0) == i + 1);
    }
    struct quic_token moved = token, replayed = token, damaged = token;
    damaged.bytes[5] ^= 1;
    assert_true(needs_retry(&old, NULL));
    assert_true(needs_retry(&moved, "127.0.0.2"));
    assert_true(needs_retry(&damaged, NULL));
    assert_false(needs_retry(&token, NULL));
    assert_true(needs_retry(&replayed, NULL));
    for (uint32_t i = 0; i < 4; i++)
        quic_close(&others[i]);
}

// Nothing of the response is acknowledged. Probes add too little before the stream times out.
static void the_initial_congestion_window_has_32_packets(void **state)
{
    start("body-timeout: 500ms");
    if (ngtcp2_version(0)->version_num >> 8 != 0x010b) // see initial_window.c
        skip();
    request(HEAD("GET", "/"), true);
    int server = expect_get();
    rig_say(server, "HTTP/1.1 200 OK\r\nContent-Length: 60000\r\n\r\n");
    assert_int_equal(send(server, large, 60000, 0), 60000);
    for (ssize_t size = 0; size < 38000; size += recv(client.fd, NULL, 0, MSG_TRUNC))
        assert_true(rig_is_readable(client.fd, RIG_PATIENCE_MS));
    close(server);
}

static void idle_connections_give_way_and_leave_the_memory_to_requests(void **state)
{
    static struct quic_client others[24];
    rig_open_as(&rig, configuration("connections: 32, memory: 4MiB", "http3: on", ""));
    for (uint32_t i = 0; i < COUNT_OF(others); i++)
        quic_connect(&others[i]);
    assert_true(rig_sum(&rig, STREAM_MEMORY, 0) < 65536);
    assert_true(rig_sum(&rig, STREAM_CONNECTION_MEMORY, 0) > 24 * 16384);
    rig_outlast_ms(&rig, 1500);
    assert_int_equal(rig_count(&rig, STREAM_LISTENER_EVICTED, LEDGER_LISTENER), 0);
    quic_connect(&client);
    QUIC_AWAIT(&others[0], others[0].closed);
    assert_int_equal(quic_goaways(&others[0]), 1);
    assert_int_equal(others[0].close_code, NO_ERROR);
    assert_int_equal(rig_count(&rig, STREAM_LISTENER_EVICTED, LEDGER_LISTENER), 1);
    for (uint32_t i = 0; i < COUNT_OF(others); i++)
        quic_close(&others[i]);
}

// Of 32 slots, clients have 24, and those of HTTP/3 two more.
static void a_burst_that_has_gone_idle_refuses_nobody(void **state)
{
    static struct quic_client others[26];
    static const char *const sources[] = {"127.0.0.2", "127.0.0.3"};
    rig_open_as(&rig, configuration("connections: 32, memory: 64MiB", "http3: on", ""));
    for (uint32_t i = 0; i < COUNT_OF(others); i++) {
        others[i].source = sources[i % 2];
        quic_connect(&others[i]);
    }
    rig_outlast_ms(&rig, 1500);
    RIG_AWAIT(rig_sum(&rig, rig_family(&rig, "weir_http3_connections"), 0) <= 24);
    rig_outlast_ms(&rig, 1500);
    assert_int_equal(rig_count(&rig, STREAM_LISTENER_EVICTED, LEDGER_LISTENER), 2);
    quic_connect(&client);
    assert_contains(response_of(request(HEAD("GET", "/own"), true)), ":status 200");
    for (uint32_t i = 0; i < COUNT_OF(others); i++)
        quic_close(&others[i]);
}

// The last connection takes the client beyond 6/7 of the 24 that clients may have.
static void a_client_with_unfinished_requests_stops_at_its_share(void **state)
{
    static struct quic_client others[21];
    rig_open_as(&rig, configuration("connections: 32, memory: 64MiB",
                                    "http3: on, limits: {header-timeout: 1h}", ""));
    for (uint32_t i = 0; i < COUNT_OF(others); i++) {
        quic_connect(&others[i]);
        quic_write(quic_stream_open(&others[i]), span_of("\1", 1));
        quic_flush(&others[i]);
    }
    rig_outlast_ms(&rig, 2500);
    assert_refused(NULL);
    assert_int_equal(rig_count(&rig, STREAM_LISTENER_REFUSED, LEDGER_LISTENER), 1);
    client.source = "127.0.0.2";
    quic_connect(&client);
    client.source = NULL;
    assert_contains(response_of(request(HEAD("GET", "/own"), true)), ":status 200");
    for (uint32_t i = 0; i < COUNT_OF(others); i++)
        quic_close(&others[i]);
}

static void a_client_must_ask_for_h3(void **state)
{
    rig_open_as(&rig, configuration(NULL, "http3: on", ""));
    static const char *const protocols[] = {"hq-interop", ""};
    for (uint32_t i = 0; i < 2; i++) {
        client.protocol = protocols[i];
        quic_open(&client);
        QUIC_AWAIT(&client, client.closed);
        assert_int_equal(client.server_control.in_size, 0);
        RIG_AWAIT(rig_sum(&rig, STREAM_REFUSALS, REFUSAL_TLS) > i);
        quic_close(&client);
    }
}

// Returns the size of the reply. The datagram after one that gets none must cause a reply.
static size_t exchange_datagram(uint8_t *datagram, size_t size)
{
    assert_int_equal(send(client.fd, datagram, size, 0), size);
    RIG_AWAIT(rig_is_readable(client.fd, 0));
    return (size_t)recv(client.fd, datagram, 1500, 0);
}

static void stateless_replies_are_smaller_than_their_cause(void **state)
{
    start("");
    ngtcp2_cid cid = *ngtcp2_conn_get_dcid(client.quic);
    quic_rebind(&client, "127.0.0.1");
    uint8_t datagram[1500] = {0xc0, 0x1a, 0x2a, 0x3a, 0x4a, 1, 'd', 1, 's'};
    assert_int_equal(send(client.fd, datagram, 1199, 0), 1199); // too short for a first packet
    assert_int_equal(exchange_datagram(datagram, 1200), 17);
    assert_memory_equal(datagram + 1, "\0\0\0\0\1s\1d\0\0\0\1", 12);
    cid.data[1] ^= 1;
    for (size_t size = 22; size < 60; size++) {
        datagram[0] = 0x40;
        memcpy(datagram + 1, cid.data, cid.datalen);
        assert_in_range(exchange_datagram(datagram, size), 21, size - 1);
    }
    assert_int_equal(rig_sum(&rig, rig_family(&rig, "weir_http3_dropped_total"), 0), 1);
}

static void a_lost_close_is_followed_by_a_stateless_reset(void **state)
{
    start("");
    response_of(request(HEAD("GET", "/own"), true));
    request(HEAD("POST", "/") "content-length 5\n", true);
    RIG_AWAIT(rig_sum(&rig, rig_family(&rig, "weir_http3_connections"), 0) == 0);
    quic_rebind(&client, "127.0.0.2");
    QUIC_AWAIT(&client, client.closed);
    assert_true(client.was_reset);
    assert_int_equal(rig_sum(&rig, STREAM_REFUSALS, REFUSAL_HTTP3_PROTOCOL), 1);
}

int main(void)
{
    for (size_t i = 0; i < LARGE_BYTES; i++)
        large[i] = (uint8_t)('a' + ((i * i + (i >> 12)) % 26));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_request_is_translated_in_both_directions, stop),
        cmocka_unit_test_teardown(weir_responds_to_what_it_cannot_forward, stop),
        cmocka_unit_test_teardown(a_malformed_request_reaches_no_server, stop),
        cmocka_unit_test_teardown(a_slow_reader_holds_up_only_its_own_server, stop),
        cmocka_unit_test_teardown(a_slow_server_holds_up_the_upload, stop),
        cmocka_unit_test_teardown(an_upload_is_discarded_after_an_early_response, stop),
        cmocka_unit_test_teardown(a_body_needs_no_limit, stop),
        cmocka_unit_test_teardown(either_side_can_break_off, stop),
        cmocka_unit_test_teardown(stop_sending_alone_ends_a_request, stop),
        cmocka_unit_test(chunks_pass_one_by_one_and_a_stop_cuts_visibly),
        cmocka_unit_test_teardown(a_client_may_move_often, stop),
        cmocka_unit_test_teardown(a_drain_serves_the_requests_that_wait_for_credit, stop),
        cmocka_unit_test_teardown(stalled_streams_time_out, stop),
        cmocka_unit_test_teardown(only_a_connection_without_requests_is_idle, stop),
        cmocka_unit_test_teardown(a_flood_of_cancellations_closes_the_connection, stop),
        cmocka_unit_test_teardown(max_streams_makes_a_client_wait, stop),
        cmocka_unit_test_teardown(a_reload_without_http3_lets_requests_finish, stop),
        cmocka_unit_test_teardown(a_connection_drains_when_an_access_rule_denies_it, stop),
        cmocka_unit_test_teardown(a_download_survives_a_smaller_path_mtu, stop),
        cmocka_unit_test_teardown(a_drained_node_serves_a_new_connection_for_a_second, stop),
        cmocka_unit_test_teardown(rules_and_bans_follow_the_address, stop),
        cmocka_unit_test_teardown(a_token_proves_its_address_once_and_for_an_hour, stop),
        cmocka_unit_test_teardown(the_initial_congestion_window_has_32_packets, stop),
        cmocka_unit_test_teardown(many_handshakes_need_retry, stop),
        cmocka_unit_test_teardown(idle_connections_give_way_and_leave_the_memory_to_requests, stop),
        cmocka_unit_test_teardown(a_burst_that_has_gone_idle_refuses_nobody, stop),
        cmocka_unit_test_teardown(a_client_with_unfinished_requests_stops_at_its_share, stop),
        cmocka_unit_test_teardown(a_client_must_ask_for_h3, stop),
        cmocka_unit_test_teardown(stateless_replies_are_smaller_than_their_cause, stop),
        cmocka_unit_test_teardown(a_lost_close_is_followed_by_a_stateless_reset, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
