// A condition matches by meaning, however the route or the request spells it. A deny route also
// matches what only some servers take for the same.
#include "tests/test.h"

#include <stdio.h>
#include <string.h>

#include "base/config/config.h"
#include "dataplane/stream/http/parse.h"
#include "dataplane/stream/http/path.h"
#include "dataplane/stream/route/route.h"
#include "tests/read_config.h"
#include "tests/unit/dataplane/stream/http/head.h"

enum matched_by {
    NEITHER,
    GUARD_ONLY, // the deny route refuses the request without taking it
    BOTH,
};

struct row {
    const char *condition;
    const char *request; // its head without the empty line
    enum matched_by expected;
};

#define PATH(target)        "GET " target " HTTP/1.1\r\nHost: h\r\n"
#define HOST(host)          "GET / HTTP/1.1\r\nHost: " host "\r\n"
#define HEADER(field)       PATH("/") field "\r\n"
#define WHEN(subject, test) "when: [{variable: '{" subject "}', " test "}]"
#define LABEL               "abcdefghijklmnopqrstuvwxyzabcdefghijklmnopqrstuvwxyzabcdefgh."

static enum matched_by matches(const struct row *row, int status)
{
    char text[1024];
    snprintf(text, sizeof(text),
             "stream: {cores: 0}\nlisteners: [{name: l, address: ':80'}]\n"
             "maps: [{name: m, from: '{path}', entries: [{regex: '^/[A-Z]$', value: '0'},\n"
             "  {regex: ^/Ab, value: '1'}, {regex: '^/.$', value: '1'}, {regex: ., value: '0'}]}]\n"
             "routes: [{name: r, %s, respond: {status: %d}}]\n",
             row->condition, status);
    struct config *config = read_node_config(text, "n");
    struct http_routes *routes;
    char why[ERRBUF_SIZE];
    assert_int_equal(http_routes_create(config, &routes, why), ERROR_NONE);
    struct router *router = router_create(routes);
    snprintf(text, sizeof(text), "%s\r\n", row->request);
    struct http_field fields[8];
    struct http_message message = parse_head(HTTP_REQUEST, text, fields, 8);
    assert_true(http_normalize_path(&message));
    const struct ip_address client = {.bytes = {0}};
    struct route_match match;
    bool found = router_find(
        router, &(struct route_request){.message = &message, .client = &client}, &match);
    router_destroy(router);
    http_routes_destroy(routes);
    config_destroy(config);
    return found ? BOTH : match.rival_count > 0 ? GUARD_ONLY : NEITHER;
}

static void check(const struct row *rows, size_t count)
{
    for (const struct row *row = rows; row < rows + count; row++) {
        enum matched_by denied = matches(row, 403);
        enum matched_by served = matches(row, 200);
        if (denied != row->expected || served != (row->expected == BOTH ? BOTH : NEITHER))
            fail_msg("%s\n%sdeny route: %d, other route: %d", row->condition, row->request, denied,
                     served);
    }
}

static void paths(void **state)
{
    static const struct row rows[] = {
        {WHEN("path", "regex: ^/admin"), PATH("/ADMIN"), GUARD_ONLY},
        {WHEN("path", "value: /Admin"), PATH("/admin"), GUARD_ONLY},
        {WHEN("path", "regex: '^/[A-Z]+$', negate: on"), PATH("/AB"), NEITHER},
        {WHEN("target", "regex: a=b"), PATH("/x?A=B"), NEITHER},
        {WHEN("target", "regex: ^/admin"), PATH("/ADMIN"), GUARD_ONLY},
        {WHEN("path", "regex: '^/id/.*[^A-Z0-9]'"), PATH("/id/1Z9"), NEITHER},
        {WHEN("path", "regex: '^/id/.*[^A-Z0-9]'"), PATH("/ID/1-9"), GUARD_ONLY},
        {WHEN("map:m", "value: '1'"), PATH("/ab"), GUARD_ONLY},
        {WHEN("map:m", "value: '1'"), PATH("/X"), NEITHER},
        {"paths: /caf\xc3\xa9/*", PATH("/caf%c3%A9/x"), BOTH},
        {"paths: /caf%C3%A9/*", PATH("/caf\xc3\xa9"), BOTH},
        {"paths: '/my docs'", PATH("/my%20docs"), BOTH},
        {"paths: /%7Eme/*", PATH("/~me/x"), BOTH},
        {"paths: /@corp/*", PATH("/%40corp/x"), BOTH},
        {"paths: /100%", PATH("/100%25"), BOTH},
        {"paths: '/a#b'", PATH("/a%23b"), BOTH},
        {"paths: /a//b/./c/../*", PATH("/a/b/x"), BOTH},
        {"paths: /admin/*", PATH("/x/%2e%2e//%61dmin"), BOTH},
        {"paths: /admin/*", PATH("/.%2Fadmin/x"), BOTH},
        {"paths: /a%2Fb", PATH("/a%2fb"), BOTH},
        {"paths: /a%2Fb", PATH("/a/b"), GUARD_ONLY},
        {"paths: /admin/*", PATH("/ADMIN/x"), GUARD_ONLY},
        {"paths: /admin/*", PATH("/admin;v=1/x"), GUARD_ONLY},
        {"paths: /admin/*", PATH("/.;/;x/admin"), GUARD_ONLY},
        {"paths: /admin", PATH("/admin;jsessionid=1"), GUARD_ONLY},
        {"paths: /admin/*", PATH("/\\admin%5Cx"), GUARD_ONLY},
        {"paths: /Admin/*", PATH("/admin/x"), GUARD_ONLY},
        {"paths: /admin/*", PATH("//x/admin/y"), NEITHER},
        {"paths: /admin/*", PATH("///admin"), BOTH},
        {"paths: /admin", PATH("/a/..//admin"), BOTH},
        {"paths: /admin/*", PATH("/x//admin"), NEITHER},
        {"paths: /a.csv", PATH("/a.csv/"), GUARD_ONLY},
        {"paths: /a.csv", PATH("/a.csv/."), GUARD_ONLY},
        {"paths: /a.csv", PATH("/a.csv%2F."), GUARD_ONLY},
        {"paths: /a.csv", PATH("/A.csv;b/;c"), GUARD_ONLY},
        {"paths: /a.csv", PATH("/a.csv/x"), NEITHER},
        {"path-prefixes: '/;'", PATH("/a;b"), NEITHER},
        {"paths: /%2F/*", PATH("/a%2Fb"), NEITHER},
        {"paths: /admin/*", PATH("/administrator"), NEITHER},
        {"paths: /admin/*", PATH("/%2561dmin"), NEITHER},
        {"paths: /a/%2A", PATH("/a/b"), NEITHER},
    };
    check(rows, COUNT_OF(rows));
}

static void regular_expressions(void **state)
{
    static const struct row rows[] = {
        {"path-regex: ^/caf\xc3\xa9$", PATH("/caf%C3%A9"), BOTH},
        {"path-regex: ^/caf%C3%A9$", PATH("/caf%c3%a9"), BOTH},
        {"path-regex: ^/caf%c3%a9$", PATH("/caf\xc3\xa9"), BOTH},
        {"path-regex: ^/@corp/", PATH("/%40corp/x"), BOTH},
        {"path-regex: '^/a/[^/]+$'", PATH("/a/b%2Fc"), BOTH},
        {"path-regex: ^/admin/", PATH("//admin%2Fx"), GUARD_ONLY},
        {"path-regex: '\\.php$'", PATH("/x.PHP"), GUARD_ONLY},
        {"path-regex: '\\.jsp$'", PATH("/x.jsp;.css"), GUARD_ONLY},
        {"path-regex: '\\.sql$'", PATH("/a.sql//"), GUARD_ONLY},
        {"path-regex: '^/users/[^/]+$'", PATH("/users/7/"), GUARD_ONLY},
        {"path-regex: ^/Admin/", PATH("/admin/x"), GUARD_ONLY},
        {"path-regex: '^/id/.*[^A-Z0-9]'", PATH("/id/1Z9"), NEITHER},
        {"path-regex: '^/id/.*[^A-Z0-9]'", PATH("/ID/1-9"), GUARD_ONLY},
        {"path-regex: '^/id/(?![A-Z0-9]+$)'", PATH("/id/1Z9"), NEITHER},
        {"path-regex: '^/id/(?-i).*[a-z]'", PATH("/id/1Z9"), NEITHER},
        {"path-regex: [^/Admin, '[A-Z]']", PATH("/other"), NEITHER},
        {"path-regex: '[A-Z]'", PATH("/admin"), NEITHER},
        {"path-regex: '(?P<N>[A-Z])\\S%2F'", PATH("/aa%2F"), NEITHER},
        {"path-regex: '^/(?!API/)'", PATH("/API/x"), NEITHER},
        {"path-regex: '^/(?!api/)'", PATH("/api/"), NEITHER},
        {"path-regex: ^/a/b$", PATH("//a/%2F/b"), BOTH},
        {"path-regex: '^/(?!api/)'", PATH("/api/x"), NEITHER},
        {"path-regex: '^/(?!api/)'", PATH("/app/x"), BOTH},
        {"path-regex: '^/(a(?1)?b)$'", PATH("/aabb"), BOTH},
        {"path-regex: '^/[\\w-.]+\\y$'", PATH("/a-b.y"), BOTH},
        {"path-regex: '(*UTF)/admin'", PATH("/%FF//admin%2F"), BOTH},
        {"path-regex: '%2F'", PATH("/a/b%20"), NEITHER},
    };
    check(rows, COUNT_OF(rows));
}

static void hosts(void **state)
{
    static const struct row rows[] = {
        {"hosts: Inner.Test.", HOST("inner.test"), BOTH},
        {"hosts: inner.test", HOST("INNER.test..:8080"), BOTH},
        {"hosts: inner.test", HOST("inner%2Etest"), BOTH},
        {"hosts: inner.test", "GET http://inner.test/ HTTP/1.1\r\nHost: h\r\n", BOTH},
        {"hosts: B\xc3\x9cRO.test", HOST("xn--bro-hoa.test"), BOTH},
        {"hosts: '*.b\xc3\xbcro.test'", HOST("a.xn--bro-hoa.test"), BOTH},
        {"hosts: '*.inner.test'", HOST(LABEL LABEL LABEL LABEL LABEL "inner.test."), BOTH},
        {"hosts: '[2001:DB8:0::1]'", HOST("[2001:db8::0:1]:80"), BOTH},
        {"hosts: '[fe80::1]'", HOST("[FE80::0:1%eth0]:80"), BOTH},
        {"hosts: '[fe80::11]'", HOST("[fe80::1%31]"), NEITHER},
        {"hosts: inner.test", HOST("inner.test:undefined"), BOTH},
        {"hosts: inner.test", "GET ws://inner.test/ HTTP/1.1\r\nHost: h\r\n", BOTH},
        {"hosts: '*.inner.test'", HOST("inner.test"), NEITHER},
        {"hosts: inner.test", HOST("inner.test.example"), NEITHER},
    };
    check(rows, COUNT_OF(rows));
}

static void other_conditions(void **state)
{
    static const struct row rows[] = {
        {"methods: delete", "DELETE / HTTP/1.1\r\nHost: h\r\n", BOTH},
        {"methods: DELETE", "delete / HTTP/1.1\r\nHost: h\r\n", BOTH},
        {"query-params: [{name: debug, value: '1'}]", PATH("/?d%65bug=%31"), BOTH},
        {"query-params: [{name: 'a[]', value: 'x y'}]", PATH("/?a%5B%5D=x+y"), BOTH},
        {"query-params: [{name: q, value: x%20y}]", PATH("/?q=x+y"), BOTH},
        {"query-params: [{name: q, value: x+y}]", PATH("/?q=x%2By"), BOTH},
        {"query-params: [{name: q, value: '1'}]", PATH("/?q=0&q=1"), GUARD_ONLY},
        {"query-params: [{name: q, value: '1'}]", PATH("/?qq=1&q=10"), NEITHER},
        {"cookies: [{name: c, value: a@b}]", HEADER("Cookie: x=1; c=\"a%40b\""), BOTH},
        {"cookies: [{name: c, value: '1'}]", HEADER("Cookie: c=0\r\nCookie: c=1"), GUARD_ONLY},
        {"headers: [{name: X-A, value: ' b '}]", HEADER("x-a: b"), BOTH},
        {"headers: [{name: X-A}]", HEADER("X_A: b"), GUARD_ONLY},
        {"headers: [{name: Host, value: a}]", "GET http://a/ HTTP/1.1\r\nHost: h\r\n", BOTH},
        {"headers: [{name: Host, value: a}]", HOST("a.:80"), GUARD_ONLY},
    };
    check(rows, COUNT_OF(rows));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(paths),
        cmocka_unit_test(regular_expressions),
        cmocka_unit_test(hosts),
        cmocka_unit_test(other_conditions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
