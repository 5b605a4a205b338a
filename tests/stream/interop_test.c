// What real clients and old servers send passes through in strict form; what is ambiguous does not.
#include "tests/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/stream/stream_rig.h"

#define ID        "X-Request-Id: 7\r\n"
#define PROTO     "X-Forwarded-Proto: http\r\n"
#define GET(path) "GET " path " HTTP/1.1\r\nHost: h\r\n" ID
#define POST      "POST / HTTP/1.1\r\nHost: h\r\n" ID
#define STATUS    "HTTP/1.1 200 OK\r\n"
#define LENGTH    "Content-Length: 2\r\n\r\nok"
#define OK        STATUS LENGTH
#define CHUNKED   STATUS "Transfer-Encoding: chunked\r\n\r\n"
#define CODED     "Transfer-Encoding: chunked\r\n\r\n"
#define SWITCH    "HTTP/1.1 101 Switching Protocols\r\n"
#define TO(what)  "Connection: upgrade\r\nUpgrade: " what "\r\n\r\n"
#define BAD       "HTTP/1.1 502 Bad Gateway\r\n"

#define BACKEND "backends: [{name: app, servers: [{name: a, address: %/a}]}]\n"

// What the client sends, the server gets, the server sends, and the client gets.
struct trip {
    const char *sent, *asked, *answered, *got;
};

// Leaves no idle connection behind: the server closes it, and waits until Weir has, too.
static void travel(const struct stream_rig *rig, const struct trip *trip, bool bytewise)
{
    int client = rig_request(rig, trip->sent);
    int server = rig_accept(rig, NULL);
    rig_hear(server, trip->asked);
    size_t size = strlen(trip->answered);
    for (size_t at = 0, step = bytewise ? 1 : size; at < size; at += step) {
        if (send(server, trip->answered + at, step, MSG_NOSIGNAL) < 0)
            break; // already refused
        usleep(bytewise ? 200 : 0);
    }
    rig_hear(client, trip->got);
    shutdown(server, SHUT_WR);
    close(client);
    rig_hear_end(server);
}

static void travel_all(const struct trip *trips, size_t count)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    for (size_t i = 0; i < count; i++)
        travel(&rig, &trips[i], false);
    rig_close(&rig);
}

static void targets_pass_as_clients_send_them(void **state)
{
    static const struct trip trips[] = {
        {GET("/<a>{b}`?q=up{job=\"a\"}\\<") "\r\n", GET("/<a>{b}`?q=up{job=\"a\"}\\<") PROTO "\r\n",
         OK, OK},
        {GET("/\xc3\xa9\\?\xc3\xa9") "\r\n", GET("/%C3%A9%5C?%C3%A9") PROTO "\r\n", OK, OK},
        {GET(" / ") "Expect:\r\n\r\n", GET("/") PROTO "\r\n", OK, OK},
        {"GET / HTTP/1.0\r\n" ID "\r\n", "GET / HTTP/1.0\r\n" ID PROTO "\r\n", OK,
         STATUS "Content-Length: 2\r\nConnection: close\r\n\r\nok"},
    };
    travel_all(trips, COUNT_OF(trips));
}

static void sloppy_requests_leave_in_strict_form(void **state)
{
#define AT(host) "GET / HTTP/1.1\r\nHost: " host "\r\n" ID
    static const struct trip trips[] = {
        {"\n\r\nPOST / HTTP/1.1\nHost: h\nX-Request-Id: 7\nA:\nContent-Length: 02\n\nhi",
         POST "A: \r\n" PROTO "Content-Length: 2\r\n\r\nhi", OK, OK},
        {POST CODED "0000000000000002 ;\r\nhi\r\n0 \r\n\r\n",
         POST PROTO CODED "2\r\nhi\r\n0\r\n\r\n", OK, OK},
        {GET("ws://h/a") "Expect: a\r\n\r\n", GET("/a") PROTO "\r\n", OK, OK},
        {POST "Expect: a\r\nExpect: b, 100-continue\r\n\r\n",
         POST "Expect: 100-continue\r\n" PROTO "\r\n", OK, OK},
        {POST "Cookie: a=b\001c\r\n\r\n", POST "Cookie: a=b\001c\r\n" PROTO "\r\n", OK, OK},
        {AT("h:-1") "\r\n", AT("h") PROTO "\r\n", OK, OK},
        {AT("h:80:80") "\r\n", AT("h:80") PROTO "\r\n", OK, OK},
        {AT("[fe80::1%eth0]:80") "\r\n", AT("[fe80::1%eth0]:80") PROTO "\r\n", OK, OK},
    };
    travel_all(trips, COUNT_OF(trips));
}

static void a_line_end_after_a_body_starts_no_request(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    rig_change_to(&rig, RIG_HEAD BACKEND "listeners: [{name: web, address: %/web, backend: app,\n"
                                         "  limits: {header-timeout: 500ms, idle-timeout: 1s}}]\n");
    int client = rig_request(&rig, POST LENGTH "\r\n");
    int server = rig_accept(&rig, NULL);
    rig_hear(server, POST PROTO LENGTH);
    rig_relay(server, client, OK);
    char byte;
    assert_int_equal(recv(client, &byte, 1, 0), 0); // closed as idle, without a 408
    close(client);
    close(server);
    rig_close(&rig);
}

static void any_protocol_but_http2_may_follow(void **state)
{
    static const struct trip trips[] = {
        {POST TO("SPDY/3.1"), POST PROTO TO("SPDY/3.1"), SWITCH TO("SPDY/3.1") "data",
         SWITCH TO("SPDY/3.1") "data"},
        {POST "Content-Length: 2\r\n" TO("tcp") "{}",
         POST PROTO "Content-Length: 2\r\n" TO("tcp") "{}", SWITCH "\r\n", SWITCH TO("tcp")},
        {POST TO("H2C, a, HTTP/2.0\r\nUpgrade: h2, b/1"), POST PROTO TO("a, b/1"), OK, OK},
        {POST TO("h2c"), POST PROTO "\r\n", SWITCH TO("h2c"), BAD},
        {POST TO("a"), POST PROTO TO("a"), SWITCH TO("h2c"), BAD},
    };
    travel_all(trips, COUNT_OF(trips));
}

static void sloppy_responses_are_repaired(void **state)
{
    static const char *const rows[][2] = {
        {"HTTP/1.1 200 OK\nContent-Length: 2\n\nok", OK},
        {"\r\nHTTP/1.0  200  OK\r\nA : b\n \tc\r\nContent-Length: 2\r\n\nok",
         STATUS "A: b c\r\n" LENGTH},
        {"HTTP/1.1 100 Continue\n\nHTTP/1.1 200\nContent-Length: 2\n\nok",
         "HTTP/1.1 100 Continue\r\n\r\n" OK},
        {STATUS "Content-Length: 002\r\nContent-Length: 2, 2\r\n\r\nok", OK},
        {STATUS "A: b\001c\r\n" LENGTH, STATUS "A: b c\r\n" LENGTH},
        {CHUNKED "1  \nx\n0\n\n", CHUNKED "1\r\nx\r\n0\r\n\r\n"},
        {CHUNKED "00000000000000001;a=b/c\r\nx\r\n0;\n\r\n", CHUNKED "1\r\nx\r\n0\r\n\r\n"},
        {"HTTP/1.0 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", CHUNKED "0\r\n\r\n"},
        {"HTTP/2.0 200 OK\r\n" LENGTH, OK},
        {STATUS "Content-Length: 3\r\n" LENGTH, BAD},
        {STATUS "Content-Length: 1\r\n" CODED "0\r\n\r\n", CHUNKED "0\r\n\r\n"},
        {STATUS "Transfer-Encoding:\r\n" LENGTH, OK},
        {STATUS "Transfer-Encoding: identity\r\n" LENGTH, OK},
        {CHUNKED "0\r\nA: b\nC: d\r\n\n", CHUNKED "0\r\nA: b\r\nC: d\r\n\r\n"},
        {CHUNKED "0\r\nA: b\r\n c\r\n\r\n", CHUNKED "0\r\n\r\n"},
        {CHUNKED "0\r\nA: b\001\r\n\r\n", CHUNKED "0\r\n\r\n"},
        {STATUS "Transfer-Encoding: gzip\n" LENGTH, BAD},
        {STATUS "Transfer-Encoding:\r\n chunked\r\n\r\n", BAD},
        {STATUS "A: b\rContent-Length: 9\r\n" LENGTH, BAD},
        {"SSH-2.0-OpenSSH\r\n", BAD},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        const struct trip trip = {GET("/") "\r\n", GET("/") PROTO "\r\n", rows[i][0], rows[i][1]};
        struct stream_rig rig;
        rig_open_alone(&rig, NULL, NULL);
        travel(&rig, &trip, false);
        travel(&rig, &trip, true);
        rig_close(&rig);
    }
}

static void expect_no_reuse(const char *answer)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    int client = rig_request(&rig, GET("/") "\r\n");
    int server = rig_accept(&rig, NULL);
    rig_hear(server, GET("/") PROTO "\r\n");
    rig_say(server, answer);
    rig_hear(client, CHUNKED "0\r\n\r\n");
    rig_hear_end(server);
    close(client);
    rig_close(&rig);
}

static void a_connection_with_faulty_framing_is_not_reused(void **state)
{
    expect_no_reuse("HTTP/1.0 200 OK\r\nConnection: keep-alive\r\n" CODED "0\r\n\r\n");
    expect_no_reuse(STATUS "Content-Length: 5\r\n" CODED "0\r\n\r\n");
}

static void a_response_may_have_hundreds_of_fields(void **state)
{
    char answer[4096] = STATUS;
    char *end = answer + strlen(answer);
    for (int i = 0; i < 500; i++)
        end = stpcpy(end, "A: b\r\n");
    strcpy(end, LENGTH);
    travel_all(&(struct trip){GET("/") "\r\n", GET("/") PROTO "\r\n", answer, answer}, 1);
}

// Reads until `end` has come, and returns all that did.
static const char *hear_until(int fd, const char *end)
{
    static char heard[80000];
    heard[0] = '\0';
    for (size_t size = 0; !strstr(heard, end);) {
        ssize_t more = recv(fd, heard + size, sizeof(heard) - 1 - size, 0);
        assert_true(more > 0);
        size += (size_t)more;
        heard[size] = '\0';
    }
    return heard;
}

static void ask_long(int client, const char *prefix, int size)
{
    static char request[70000];
    snprintf(request, sizeof(request), "GET %s%0*d HTTP/1.1\r\nHost: h\r\n\r\n", prefix, size, 1);
    rig_say(client, request);
}

static void a_url_may_be_as_long_as_the_header_limit(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    int client = rig_connect(&rig);
    ask_long(client, "/", 17000);
    rig_hear(client, "HTTP/1.1 414 ");
    close(client);
    rig_change_to(&rig, RIG_HEAD BACKEND
                  "listeners: [{name: web, address: %/web, limits: {max-header-size: 64KiB}}]\n"
                  "routes: [{name: a, paths: /old/*, rewrite: {path: '/new/'}, backend: app},\n"
                  " {name: b, respond: {status: 308, location: 'https://{host}{path}?{query}'},\n"
                  "  response-headers: [{name: A, value: b}, {name: Content-Type}]}]\n");
    client = rig_connect(&rig);
    ask_long(client, "/old/", 60000);
    int server = rig_accept(&rig, NULL);
    const char *heard = hear_until(server, "\r\n\r\n");
    assert_memory_equal(heard, "GET /new/0", 10);
    assert_memory_equal(heard + 9 + 60000 - 1, "1 HTTP/1.1", 10);
    rig_relay(server, client, OK);
    ask_long(client, "/", 60000);
    heard = hear_until(client, "01\r\nA: b\r\nContent-Length: 18\r\n\r\n");
    assert_non_null(strstr(heard, "Location: https://h/000"));
    assert_null(strstr(heard, "Content-Type"));
    close(client);
    close(server);
    rig_close(&rig);
}

static void a_route_denies_connections_without_http(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    rig_change_to(
        &rig, RIG_HEAD BACKEND
        "listeners: [{name: web, address: %/web, protocol: tcp, backend: app,\n"
        "  accept-proxy-protocol: '::/128'}]\n"
        "routes: [{name: r, listeners: web, from: 10.0.0.0/8, respond: {status: 403}}]\n");
    int denied = rig_request(&rig, "PROXY TCP6 ::ffff:10.0.0.1 ::2 1000 80\r\nfirst");
    rig_hear_end(denied);
    int allowed = rig_request(&rig, "PROXY TCP6 ::ffff:192.0.2.1 ::2 1000 80\r\nsecond");
    int server = rig_accept(&rig, NULL);
    rig_hear(server, "second");
    close(allowed);
    close(server);
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(targets_pass_as_clients_send_them),
        cmocka_unit_test(sloppy_requests_leave_in_strict_form),
        cmocka_unit_test(a_line_end_after_a_body_starts_no_request),
        cmocka_unit_test(any_protocol_but_http2_may_follow),
        cmocka_unit_test(sloppy_responses_are_repaired),
        cmocka_unit_test(a_connection_with_faulty_framing_is_not_reused),
        cmocka_unit_test(a_response_may_have_hundreds_of_fields),
        cmocka_unit_test(a_url_may_be_as_long_as_the_header_limit),
        cmocka_unit_test(a_route_denies_connections_without_http),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
