// Rerouting through a worker, where the order of events matters.
#include <string.h>
#include <unistd.h>

#include "tests/stream/call.h"
#include "tests/stream/content.h"

#define POST(size) "POST /form?q=1 HTTP/1.1\r\nHost: h\r\nContent-Length: " #size "\r\n\r\n"
#define ACCEL(target, size) \
    "HTTP/1.1 200 OK\r\nX-Accel-Redirect: " target "\r\nContent-Length: " #size "\r\n\r\n"
#define ACCEL_ROUTES                                              \
    "{name: f, paths: [/file], internal: on, files: {root: %}},"  \
    "{name: s, paths: [/second], internal: on, backend: shadow}," \
    "{name: a, backend: app, accel-redirect: on}, {name: n, internal: on, backend: shadow}"

// Sends a request, and returns the connection on which server `index` has read its headers.
static int forward(int client, const char *request, uint32_t index)
{
    rig_say(client, request);
    return content_accept_at(index);
}

static void a_body_waits_for_the_last_route(void **unused)
{
    content_configure("", "{name: b, paths: [/app], backend: app, request-headers: [{name: U, "
                          "value: '{original_target}'}]},"
                          "{name: f, files: {root: %, try: ['{path}', '{path}/']}, reroute: /app}");
    int client = rig_connect(&rig), server = forward(client, POST(6) "abc", 0);
    assert_non_null(strstr(received.head, "POST /app?q=1 HTTP"));
    assert_string_equal(content_header("U"), "/form?q=1");
    rig_say(client, "def");
    rig_hear(server, "abcdef");
    rig_say(server, OK);
    assert_int_equal(content_read(client), 200);
    assert_string_equal(content_header("Connection"), "");
    close(client);
    close(server);
}

static void a_server_can_get_nothing_but_the_target(void **unused)
{
    content_configure("preserve-forwarding-headers: on,",
                      "{name: a, paths: [/a/*], backend: app, rewrite: {path: /, force-get: on},"
                      " request-headers: [{name: '*'}, {name: B, value: own}]}");
    int client = rig_connect(&rig);
    int server = forward(client,
                         "PUT /a/b?c HTTP/1.1\r\nHost: h\r\nCookie: a\r\nB: b\r\nC: c\r\n"
                         "Content-Length: 1\r\n\r\nx",
                         0);
    assert_string_equal(received.head, "GET /b?c HTTP/1.1\r\nHost: h\r\nB: own\r\n\r\n");
    rig_say(server, OK);
    assert_int_equal(content_read(client), 200);
    close(client);
    close(server);
}

static void the_eleventh_reroute_fails(void **unused)
{
    content_configure("error-pages: [{status: 404, reroute: /missing}],",
                      "{name: a, path-regex: ['^/x(x*)$'], reroute: '/{1}'},"
                      "{name: b, paths: [/], respond: {status: 200}}");
    assert_int_equal(content_fetch("GET /xxxxxxxxxx", ""), 200);
    assert_int_equal(content_fetch("GET /xxxxxxxxxxx", ""), 500);
    assert_int_equal(content_fetch("GET /missing", ""), 404);
}

static void the_conditions_of_a_named_route_apply(void **unused)
{
    content_write("flag", "");
    content_configure("backend: app,",
                      "{name: n, internal: on, methods: [PUT], respond: {status: 201}},"
                      "{name: m, internal: on, methods: [GET], respond: {status: 202}},"
                      "{name: f, files: {root: %, if-found: {route: n}}, reroute: {route: z}},"
                      "{name: z, respond: {status: 410}}");
    assert_int_equal(content_fetch("PUT /flag", ""), 201);
    assert_int_equal(content_fetch("GET /flag", ""), 202);
    assert_int_equal(content_fetch("DELETE /flag", ""), 404);
    assert_int_equal(content_fetch("GET /other", ""), 410);
    content_configure("", "{name: a, reroute: {route: i}},"
                          "{name: i, paths: [/flag], internal: on, files: {root: %}}");
    assert_int_equal(content_fetch("GET /flag", ""), 404);
}

static void a_redirect_does_not_wait_for_the_servers_body(void **unused)
{
    content_write("file", "file");
    content_configure("", ACCEL_ROUTES);
    int client = rig_connect(&rig), server = forward(client, GET, 0);
    rig_say(server, ACCEL("/file", 3) "abc");
    assert_int_equal(content_read(client), 200);
    assert_string_equal(received.body, "file");
    rig_say(client, GET);
    content_read_head(server); // the connection is reused
    rig_say(server, ACCEL("/file", 1000) "abc");
    assert_int_equal(content_read(client), 200);
    assert_string_equal(received.body, "file");
    close(client);
    close(server);
}

static void the_rest_of_a_body_reaches_no_second_server(void **unused)
{
    content_configure("", ACCEL_ROUTES);
    int client = rig_connect(&rig), first = forward(client, POST(1000) "abc", 0);
    int second = forward(first, ACCEL("/second", 0), 1);
    assert_non_null(strstr(received.head, "GET /second HTTP"));
    assert_string_equal(content_header("Content-Length"), "");
    rig_say(client, GET);
    rig_say(second, "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n");
    assert_int_equal(content_read(client), 204);
    assert_string_equal(content_header("Connection"), "close");
    rig_hear_end(second);
    close(client);
    close(first);

    client = rig_connect(&rig);
    first = forward(client, POST(3) "abc", 0);
    rig_say(first, ACCEL("@n", 0));
    assert_int_equal(content_read(client), 502);
    close(client);
    close(first);
}

static void a_page_has_a_timeout_of_its_own(void **unused)
{
    content_configure(
        "",
        "{name: p, paths: [/page], backend: shadow},"
        "{name: a, backend: app, timeout: 500ms, error-pages: [{status: 504, reroute: /page}]}");
    int client = rig_connect(&rig), silent = forward(client, GET, 0);
    int server = forward(client, "", 1);
    close(silent);
    rig_say(server, OK);
    assert_int_equal(content_read(client), 504);
    assert_string_equal(received.body, "ok");
    close(client);
    close(server);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CONTENT_TEST(a_body_waits_for_the_last_route),
        CONTENT_TEST(a_server_can_get_nothing_but_the_target),
        CONTENT_TEST(the_eleventh_reroute_fails),
        CONTENT_TEST(the_conditions_of_a_named_route_apply),
        CONTENT_TEST(a_redirect_does_not_wait_for_the_servers_body),
        CONTENT_TEST(the_rest_of_a_body_reaches_no_second_server),
        CONTENT_TEST(a_page_has_a_timeout_of_its_own),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
