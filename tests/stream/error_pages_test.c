// Error pages through a worker.
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/stream/content.h"
#include "tests/test.h"

#define GET "GET / HTTP/1.1\r\nHost: h\r\n\r\n"

static void local_errors_get_the_page_of_the_route_or_the_listener(void **unused)
{
    content_write("l.html", "listener");
    content_write("r", "route");
    content_configure("error-pages: [{status: [400-404, 503], file: %/l.html}],",
                      "{name: a, paths: [/503], respond: {status: 503}, error-pages: &p\n"
                      "  [{status: 503, file: %/r, content-type: application/problem+json}]},"
                      "{name: b, paths: [/403], respond: {status: 403}, error-pages: *p},"
                      "{name: c, paths: [/body], respond: {status: 503, body: own}},"
                      "{name: d, paths: [/410], respond: {status: 410}}");
    assert_int_equal(content_fetch("GET /503", ""), 503);
    assert_string_equal(received.body, "route");
    assert_string_equal(content_header("Content-Type"), "application/problem+json");
    assert_int_equal(content_fetch("GET /403", ""), 403);
    assert_string_equal(received.body, "listener");
    assert_string_equal(content_header("Content-Type"), "text/html; charset=utf-8");
    assert_int_equal(content_fetch("HEAD /no-route", ""), 404);
    assert_string_equal(content_header("Content-Length"), "8");
    assert_int_equal(content_fetch("GET /", "Not a header\r\n"), 400);
    assert_string_equal(received.body, "listener");
    assert_int_equal(content_fetch("GET /body", ""), 503);
    assert_string_equal(received.body, "own");
    assert_int_equal(content_fetch("GET /410", ""), 410);
    content_expect_error("Gone");
    content_write("404.http", "HTTP/1.0 404 Not Found\r\nContent-Type: text/x\r\nA: b\r\n\r\nbody");
    content_configure("error-pages: [{status: 404, file: %/404.http}],",
                      "{name: a, respond: {status: 404}}");
    assert_int_equal(content_fetch("GET /", ""), 404);
    assert_string_equal(received.body, "body");
    assert_string_equal(content_header("Content-Type"), "text/x");
}

// Lets `server` respond to the next request of `client`, and returns the status that arrives.
static long relay(int client, int server, const char *response)
{
    content_read(server);
    rig_say(server, response);
    return content_read(client);
}

static void responses_of_servers_are_replaced_only_on_request(void **unused)
{
    content_write("p.html", "page");
    content_configure("error-pages: [{status: [404, 502], file: %/p.html},"
                      "              {status: [401, 500], file: %/p.html, intercept: on}],",
                      "{name: r, backend: app}");
    int client = rig_request(&rig, GET GET GET "POST / HTTP/1.1\r\nHost: h\r\n\r\n");
    int server = rig_accept(&rig, NULL);
    assert_int_equal(relay(client, server, "HTTP/1.1 404 \r\nContent-Length: 3\r\n\r\napp"), 404);
    assert_string_equal(received.body, "app");

    assert_int_equal(relay(client, server,
                           "HTTP/1.1 401 \r\nWWW-Authenticate: Basic\r\nContent-Encoding: br\r\n"
                           "Content-Length: 5\r\n\r\ntrace"),
                     401);
    assert_string_equal(received.body, "page");
    assert_string_equal(content_header("WWW-Authenticate"), "Basic");
    assert_string_equal(content_header("Content-Encoding"), "");

    // A body that never ends costs the server its connection, but not the client.
    assert_int_equal(
        relay(client, server, "HTTP/1.1 500 \r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n"),
        500);
    assert_string_equal(received.body, "page");
    rig_hear_end(server);

    server = rig_accept(&rig, NULL);
    content_read(server);
    close(server);
    assert_int_equal(content_read(client), 502);
    assert_string_equal(received.body, "page");
    close(client);
}

static void a_reload_reads_the_file_again(void **unused)
{
    static const char pages[] = "error-pages: [{status: 404, file: %/p}],";
    char *large = content_pattern(4U << 20);
    content_write("p", large);
    content_configure(pages, "");
    int slow = rig_request(&rig, GET);
    content_await(STREAM_REFUSALS, REFUSAL_NO_ROUTE, 1);

    content_write("p", "");
    content_configure(pages, "");
    assert_int_equal(content_fetch("GET /", ""), 404);
    assert_string_equal(content_header("Content-Length"), "0");
    assert_int_equal(content_read(slow), 404);
    assert_true(strcmp(received.body, large) == 0);
    close(slow);
    free(large);

    static const char config[] = RIG_HEAD
        "listeners: [{name: web, address: %/web, error-pages: [{status: 404, file: %/p}]}]";
    assert_int_equal(truncate("p", (4U << 20) + 1), 0);
    rig_refuse_change(&rig, config);
    assert_int_equal(unlink("p"), 0);
    rig_refuse_change(&rig, config);
    assert_int_equal(mkfifo("p", 0644), 0);
    rig_refuse_change(&rig, config);
    assert_int_equal(content_fetch("GET /", ""), 404);
}

static void own_errors_carry_a_request_id_that_is_a_plain_word(void **unused)
{
    content_write("page", "page");
    content_configure("error-pages: [{status: 403, file: %/page}],",
                      "{name: a, paths: [/403], respond: {status: 403}},"
                      "{name: b, paths: [/200], respond: {status: 200}}");
    assert_int_equal(content_fetch("GET /", "X-Request-Id: ticket-7\r\n"), 404);
    assert_string_equal(received.body, "Not Found\nRequest ID: ticket-7\n");
    assert_int_equal(content_fetch("GET /", "Not a header\r\n"), 400);
    content_expect_error("Bad Request");
    assert_int_equal(content_fetch("GET /403", ""), 403);
    assert_string_equal(received.body, "page");
    assert_int_equal(strlen(content_header("X-Request-Id")), 32);
    assert_int_equal(content_fetch("GET /200", ""), 200);
    assert_string_equal(content_header("X-Request-Id"), "");

    char header[128];
    for (int size = 64; size <= 65; size++) {
        (void)snprintf(header, sizeof(header), "X-Request-Id: %0*d\r\n", size, 0);
        assert_int_equal(content_fetch("GET /", header), 404);
        assert_int_equal(strlen(content_header("X-Request-Id")), size == 64 ? 64 : 0);
    }
    assert_int_equal(content_fetch("GET /", "X-Request-Id: call <b>us</b>\r\n"), 404);
    assert_string_equal(received.body, "Not Found");
    assert_string_equal(content_header("X-Request-Id"), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CONTENT_TEST(local_errors_get_the_page_of_the_route_or_the_listener),
        CONTENT_TEST(responses_of_servers_are_replaced_only_on_request),
        CONTENT_TEST(own_errors_carry_a_request_id_that_is_a_plain_word),
        CONTENT_TEST(a_reload_reads_the_file_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
