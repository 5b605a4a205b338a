// gRPC calls. The test is the server, frame by frame, and a client that uses HTTP/1.1 with
// trailers: nothing about a call depends on the client's codec. tests/smoke/stream/grpc_test.py has
// real peers.
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "dataplane/stream/http/grpc.h"
#include "tests/stream/content.h"
#include "tests/stream/frames.h"
#include "tests/test.h"

#define HTTP2    "connections: {protocol: http2},"
#define HEAD     "POST /a.B/C HTTP/1.1\r\nHost: h\r\nContent-Type: application/grpc\r\n"
#define CALL     HEAD "Content-Length: 1\r\n\r\nm"
#define STREAM   HEAD "Transfer-Encoding: chunked\r\n\r\n"
#define RESPONSE ":status: 200\ncontent-type: application/grpc\n"

#define CALL_WITHIN(timeout) HEAD "grpc-timeout: " timeout "\r\nContent-Length: 1\r\n\r\nm"

static int client;
static struct peer server;
static uint32_t stream; // of the last call; 0: the server has no connection
static struct frame headers;

static void configure(const char *backend, const char *route)
{
    rig_configure(&rig,
                  RIG_HEAD
                  "backends: [{name: app, %s servers: [{name: a, address: %%/a}]}]\n"
                  "listeners: [{name: web, address: %%/web, limits: {body-timeout: 200ms}}]\n"
                  "routes: [{name: r, %s backend: app}]\n",
                  backend, route);
}

static int set_up(void **unused)
{
    client = -1;
    stream = 0;
    int result = content_open(unused);
    configure(HTTP2, "");
    return result;
}

static int tear_down(void **unused)
{
    close(client);
    if (stream)
        peer_close(&server);
    return content_close(unused);
}

static void send_call(const char *request)
{
    if (client >= 0)
        close(client);
    client = rig_request(&rig, request);
}

// Sends a call, and reads its headers at the server.
static void call(const char *request)
{
    send_call(request);
    if (stream == 0) {
        peer_open_server(&server, rig_accept(&rig, NULL));
        peer_send_setting(&server, 0, 0);
    }
    stream += stream ? 2 : 1;
    peer_expect(&server, HEADERS, stream, &headers);
    if (!strstr(request, "chunked"))
        peer_expect_text(&server, stream, true, "m");
}

static void begin_response(void)
{
    peer_send_headers(&server, stream, 0, RESPONSE);
    assert_int_equal(content_read_head(client), 200);
}

static void expect_trailers_only(enum grpc_status status)
{
    assert_int_equal(content_read_head(client), 200);
    assert_string_equal(content_header("content-type"), "application/grpc");
    assert_true(*content_header("grpc-status"));
    assert_int_equal(strtol(content_header("grpc-status"), NULL, 10), status);
}

static void expect_trailer(enum grpc_status status)
{
    char text[64];
    snprintf(text, sizeof(text), "0\r\ngrpc-status: %d\r\n", status);
    rig_hear(client, text);
}

static void await_outcomes(enum outcome outcome, uint64_t count)
{
    uint32_t slot = streams_slot(rig.streams, LEDGER_SERVER, 0);
    content_await(STREAM_SERVER_REQUESTS, (slot * OUTCOMES) + outcome, count);
}

static void await_calls(enum grpc_status status, uint64_t count)
{
    uint32_t slot = streams_slot(rig.streams, LEDGER_GRPC_BACKEND, 0);
    content_await(STREAM_BACKEND_GRPC_CALLS, (slot * GRPC_STATUSES) + status, count);
}

static void the_status_decides_the_outcome(void **unused)
{
    static const struct {
        enum grpc_status status;
        enum outcome outcome;
    } cases[] = {
        {GRPC_UNAVAILABLE, OUTCOME_ERROR},   {GRPC_OK, OUTCOME_SUCCESS},
        {GRPC_INTERNAL, OUTCOME_FAULT},      {GRPC_NOT_FOUND, OUTCOME_SUCCESS},
        {GRPC_UNKNOWN, OUTCOME_FAULT},       {GRPC_UNIMPLEMENTED, OUTCOME_SUCCESS},
        {GRPC_CANCELLED, OUTCOME_ABANDONED}, {GRPC_DEADLINE_EXCEEDED, OUTCOME_ABANDONED},
    };
    uint64_t counts[OUTCOMES] = {0};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        char text[128];
        snprintf(text, sizeof(text), RESPONSE "grpc-status: %d\n", cases[i].status);
        call(CALL);
        peer_send_headers(&server, stream, END_STREAM, text);
        expect_trailers_only(cases[i].status);
        call(CALL);
        begin_response();
        peer_send_headers(&server, stream, END_STREAM, text + strlen(RESPONSE));
        expect_trailer(cases[i].status);
        await_outcomes(cases[i].outcome, counts[cases[i].outcome] += 2);
        await_calls(cases[i].status, 2);
    }
}

static void a_response_without_a_status_counts_as_the_client_sees_it(void **unused)
{
    call(CALL);
    peer_send_headers(&server, stream, END_STREAM, ":status: 404\ngrpc-status: 0\n");
    assert_int_equal(content_read_head(client), 404);
    await_calls(GRPC_UNIMPLEMENTED, 1);
    call(CALL);
    begin_response();
    peer_send_text(&server, stream, END_STREAM, "");
    await_calls(GRPC_UNKNOWN, 1);
}

static void a_reset_becomes_a_status(void **unused)
{
    call(CALL);
    peer_send_number(&server, RST_STREAM, stream, NGHTTP2_CANCEL);
    expect_trailers_only(GRPC_CANCELLED);
    await_outcomes(OUTCOME_ABANDONED, 1);
    call(CALL);
    begin_response();
    peer_send_number(&server, RST_STREAM, stream, NGHTTP2_INTERNAL_ERROR);
    expect_trailer(GRPC_INTERNAL);
    await_outcomes(OUTCOME_RESET, 1);
}

static void trailers_cannot_end_a_body_of_known_length(void **unused)
{
    call(CALL);
    peer_send_headers(&server, stream, 0, RESPONSE "content-length: 9\n");
    assert_int_equal(content_read_head(client), 200);
    peer_send_number(&server, RST_STREAM, stream, NGHTTP2_CANCEL);
    rig_await_end(client);
}

static void no_server_is_blamed_for_the_clients_deadline(void **unused)
{
    send_call(CALL_WITHIN("0n"));
    expect_trailers_only(GRPC_DEADLINE_EXCEEDED);
    assert_true(rig_is_silent(rig.servers[0]));
    call(CALL_WITHIN("500m"));
    peer_expect_reset(&server, stream, NGHTTP2_CANCEL);
    expect_trailers_only(GRPC_DEADLINE_EXCEEDED);
    call(CALL_WITHIN("500m"));
    begin_response();
    expect_trailer(GRPC_DEADLINE_EXCEEDED);
    await_outcomes(OUTCOME_ABANDONED, 2);
    content_await(STREAM_REFUSALS, REFUSAL_GRPC_TIMEOUT, 3);
}

static void the_routes_deadline_counts_against_the_server(void **unused)
{
    configure(HTTP2, "timeout: 500ms,");
    call(CALL_WITHIN("1H"));
    const char *value = strstr((const char *)headers.payload, "grpc-timeout: ");
    assert_non_null(value);
    value += strlen("grpc-timeout: ");
    uint64_t left_ns;
    assert_true(grpc_timeout_parse(span_of(value, strcspn(value, "\n")), &left_ns));
    assert_in_range(left_ns, 1, 500000000);
    assert_null(strstr(value, "grpc-timeout"));
    begin_response();
    expect_trailer(GRPC_DEADLINE_EXCEEDED);
    await_outcomes(OUTCOME_TIMEOUT, 1);
}

static int set_up_with_stopped_clock(void **unused)
{
    rig_clock_stop();
    return set_up(unused);
}

// The reset wakes the worker, which reads it before it looks at its timers.
static void a_reset_after_the_deadline_is_a_timeout(void **unused)
{
    call(CALL_WITHIN("10S"));
    peer_send_number(&server, RST_STREAM, stream, NGHTTP2_CANCEL);
    expect_trailers_only(GRPC_CANCELLED);
    for (int has_responded = 0; has_responded < 2; has_responded++) {
        call(CALL_WITHIN("10S"));
        if (has_responded)
            begin_response();
        rig_settle(&rig);
        rig_clock_skip_ms(10000);
        peer_send_number(&server, RST_STREAM, stream, NGHTTP2_CANCEL);
        (has_responded ? expect_trailer : expect_trailers_only)(GRPC_DEADLINE_EXCEEDED);
    }
    await_calls(GRPC_DEADLINE_EXCEEDED, 2);
    await_outcomes(OUTCOME_ABANDONED, 3);
}

static void a_malformed_timeout_is_left_to_the_server(void **unused)
{
    call(CALL_WITHIN("0x"));
    assert_non_null(strstr((const char *)headers.payload, "grpc-timeout: 0x\n"));
}

static void only_the_idle_timeout_ends_a_quiet_call(void **unused)
{
    configure(HTTP2 "timeout: 200ms, grpc-idle-timeout: 600ms,", "");
    uint64_t began_ns = clock_monotonic_ns();
    call(STREAM);
    expect_trailers_only(GRPC_DEADLINE_EXCEEDED);
    assert_true(clock_monotonic_ns() - began_ns >= 550ULL * NANOSECONDS_PER_MILLISECOND);
    peer_expect_reset(&server, stream, NGHTTP2_CANCEL);
    began_ns = clock_monotonic_ns();
    call(CALL);
    begin_response();
    expect_trailer(GRPC_UNAVAILABLE);
    assert_true(clock_monotonic_ns() - began_ns >= 550ULL * NANOSECONDS_PER_MILLISECOND);
    await_outcomes(OUTCOME_ABANDONED, 2);
}

static void the_content_type_does_not_lift_the_timeouts_of_other_servers(void **unused)
{
    call(STREAM);
    peer_send_headers(&server, stream, 0, ":status: 200\ncontent-type: text/html\n");
    content_await(STREAM_REFUSALS, REFUSAL_BODY_LATE, 1);
    configure("timeout: 100ms,", "");
    send_call(CALL);
    expect_trailers_only(GRPC_DEADLINE_EXCEEDED);
    send_call(STREAM);
    content_await(STREAM_REFUSALS, REFUSAL_BODY_LATE, 2);
}

static void metadata_with_underscores_passes_unless_it_could_spoof(void **unused)
{
    configure(HTTP2, "request-headers: [{name: User-Agent, value: ours}],");
    call(
        HEAD
        "x_request_id: 7\r\nif_match: 8\r\nuser_agent: a\r\nx_real_ip: a\r\nx_forwarded_host: a\r\n"
        "content_length: 5\r\nContent-Length: 1\r\n\r\nm");
    const char *text = (const char *)headers.payload;
    assert_non_null(strstr(text, "\nx_request_id: 7\nif_match: 8\n"));
    assert_null(strstr(text, ": a\n"));
    assert_null(strstr(text, "content_length"));
    peer_send_headers(&server, stream, END_STREAM, RESPONSE "grpc-status: 0\n");
    expect_trailers_only(GRPC_OK);
    call("POST / HTTP/1.1\r\nHost: h\r\nx_request_id: 7\r\nContent-Length: 1\r\n\r\nm");
    assert_null(strstr(text, "x_request_id"));
}

static void spaces_around_a_message_are_escaped(void **unused)
{
    call(CALL);
    peer_send_headers(&server, stream, END_STREAM, RESPONSE "grpc-message:  \ngrpc-status: 5\n");
    expect_trailers_only(GRPC_NOT_FOUND);
    assert_string_equal(content_header("grpc-message"), "%20");
    call(CALL);
    begin_response();
    peer_send_headers(&server, stream, END_STREAM, "grpc-message:   a b  \ngrpc-status: 5\n");
    rig_hear(client, "0\r\ngrpc-message: %20 a b %20\r\ngrpc-status: 5\r\n");
}

int main(void)
{
#define GRPC_TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        GRPC_TEST(the_status_decides_the_outcome),
        GRPC_TEST(a_response_without_a_status_counts_as_the_client_sees_it),
        GRPC_TEST(metadata_with_underscores_passes_unless_it_could_spoof),
        GRPC_TEST(spaces_around_a_message_are_escaped),
        GRPC_TEST(a_reset_becomes_a_status),
        GRPC_TEST(trailers_cannot_end_a_body_of_known_length),
        GRPC_TEST(no_server_is_blamed_for_the_clients_deadline),
        GRPC_TEST(the_routes_deadline_counts_against_the_server),
        cmocka_unit_test_setup_teardown(a_reset_after_the_deadline_is_a_timeout,
                                        set_up_with_stopped_clock, tear_down),
        GRPC_TEST(a_malformed_timeout_is_left_to_the_server),
        GRPC_TEST(only_the_idle_timeout_ends_a_quiet_call),
        GRPC_TEST(the_content_type_does_not_lift_the_timeouts_of_other_servers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
