// Templates from the configuration to their text: variables, captures, and values that try to leave
// their place.
#include "tests/test.h"

#include <stdio.h>

#include "base/config/config.h"
#include "dataplane/stream/http/parse.h"
#include "dataplane/stream/http/path.h"
#include "dataplane/stream/route/matcher.h"
#include "dataplane/stream/route/route.h"
#include "tests/read_config.h"
#include "tests/unit/dataplane/stream/http/head.h"

#define REFUSED "(refused)"

struct row {
    const char *route; // its keys, with one template
    const char *target;
    const char *headers;
    const char *expected;
};

#define REDIRECT(url)      "respond: {status: 302, location: '" url "'}"
#define REWRITE(path)      "backend: b, rewrite: {path: '" path "'}"
#define HOST(host)         "backend: b, rewrite: {host: '" host "'}"
#define NAMED(name, value) "backend: b, response-headers: [{name: " name ", value: '" value "'}]"
#define HEADER(value)      NAMED("X", value)
#define MATCHING(regex)    "path-regex: '" regex "', "

static struct span lookup(void *context, enum variable variable,
                          char buffer[static VARIABLE_VALUE_SIZE])
{
    return span_of_string(variable == VARIABLE_SCHEME ? "https" : "CN=a\r\nX: y");
}

static const struct text_template *only_template(const struct template_set *set)
{
    if (set->response.count > 0)
        return set->response.items[0].value;
    if (set->body)
        return set->body;
    if (set->location)
        return set->location;
    return set->path ? set->path : set->host;
}

static const char *expand(const struct row *row)
{
    static char text[HTTP_HEAD_SIZE_MAX];
    static char result[1024];
    snprintf(text, sizeof(text),
             "stream: {cores: 0}\nlisteners: [{name: l, address: ':80'}]\n"
             "backends: [{name: b}]\nroutes: [{name: r, %s}]\n",
             row->route);
    struct config *config = read_node_config(text, "n");
    struct http_routes *routes;
    char why[ERRBUF_SIZE];
    assert_int_equal(http_routes_create(config, &routes, why), ERROR_NONE);
    struct router *router = router_create(routes);
    snprintf(text, sizeof(text), "GET %s HTTP/1.1\r\nHost: site.test:8080\r\n%s\r\n", row->target,
             row->headers);
    struct http_field fields[8];
    struct http_message message = parse_head(HTTP_REQUEST, text, fields, 8);
    assert_true(http_normalize_path(&message));
    const struct route_request request = {.message = &message,
                                          .client = &(struct ip_address){.bytes = {0}}};
    struct route_match match;
    assert_true(router_find(router, &request, &match));
    const struct template_input input = {
        .request = &message,
        .original_path = span_of(row->target, strcspn(row->target, "?")),
        .captures = &match.captures,
        .lookup = lookup,
    };
    struct byte_writer out = {.data = (uint8_t *)result, .capacity = sizeof(result) - 1};
    const struct text_template *template = only_template(http_routes_templates(routes)->routes);
    struct matcher *matcher = router_matcher(router);
    bool expanded = !match.refused && (matcher ? matcher_expand(matcher, template, &input, &out)
                                               : template_expand(template, &input, &out));
    result[out.size] = '\0';
    router_destroy(router);
    http_routes_destroy(routes);
    config_destroy(config);
    return expanded ? result : REFUSED;
}

static void check(const struct row *rows, size_t count)
{
    for (const struct row *row = rows; row < rows + count; row++) {
        const char *got = expand(row);
        if (strcmp(got, row->expected) != 0)
            fail_msg("%s for %.80s: got %s, wanted %s", row->route, row->target, got,
                     row->expected);
    }
}

#define CHECK_ROWS(rows) check(rows, sizeof(rows) / sizeof((rows)[0]))

static void header_values_stay_text(void **state)
{
    static const struct row rows[] = {
        {HEADER("{method} {scheme} {host} {authority} {path} {query} {target}"), "/a/../%62?c=%20",
         "", "GET https site.test site.test:8080 /b c=%20 /a/../%62?c=%20"},
        {HEADER("{header:x-a}|{header:None}|{cookie:b}|{query:q}"), "/?p=1&%71=a%0D%0Ab&q=2",
         "X-A: 1\r\nCookie: a=1; b=2\r\nX-A: {host}\r\n", "1, {host}||2|a%0D%0Ab"},
        {HEADER("{header:Cookie}"), "/", "Cookie: a=1\r\nCookie: b=y\x01z\r\n", "a=1; b=y%01z"},
        {HEADER("{client_subject}"), "/", "", "CN=a%0D%0AX: y"},
        {MATCHING("^/é(.*)") HEADER("{1}"), "/%C3%A9%0D%0AX:%20y", "", "%0D%0AX:%20y"},
        {HEADER("{\"a\":{\"b\":[{}]},\"ua\":\"{header:A}\"}"), "/", "A: x\",\"y\\\r\n",
         "{\"a\":{\"b\":[{}]},\"ua\":\"x\\\",\\\"y\\\\\"}"},
        {HEADER("{{host}} {{header:A}} {{ {} {3F2504E0-4F89-11D3-9A0C-0305E82C3301}"), "/", "",
         "{host} {header:A} {{ {} {3F2504E0-4F89-11D3-9A0C-0305E82C3301}"},
        {NAMED("Set-Cookie", "l={query:l}; Path=/"), "/?l=a;Domain=x", "",
         "l=a%3BDomain=x; Path=/"},
        {NAMED("Location", "{path}/"), "//other.test", "", "/other.test/"},
    };
    CHECK_ROWS(rows);
}

static void redirects_stay_on_the_site(void **state)
{
    static const struct row rows[] = {
        {REDIRECT("https://{host}{target}"), "/a%7E/b?c=d&e", "", "https://site.test/a%7E/b?c=d&e"},
        {REDIRECT("https://{host}:8443{path}?{query}"), "/a", "", "https://site.test:8443/a"},
        {REDIRECT("{scheme}://www.{authority}{path}?x=1&{query}#top"), "/a", "",
         "https://www.site.test:8080/a?x=1#top"},
        {REDIRECT("{path}?{query}"), "///other.test?a=b&c", "", "/other.test?a=b&c"},
        {REDIRECT("{target}"), "/\\other.test", "", "/%5Cother.test"},
        {REDIRECT("/{path}"), "/other.test", "", "/other.test"},
        {REDIRECT("//cdn.test{path}"), "/a", "", "//cdn.test/a"},
        {REDIRECT("{query:next}"), "/?next=https://other.test", "", "https%3A%2F%2Fother.test"},
        {REDIRECT("/{header:A}"), "/", "A: /other.test\r\n", "/%2Fother.test"},
        {"paths: /go/*, " REDIRECT("{1}"), "/go/https://other.test/a:b", "",
         "https%3A//other.test/a:b"},
        {MATCHING("^/go(.*)") REDIRECT("/{1}"), "/go/other.test", "", "/other.test"},
        {MATCHING("^/go(.*)") REDIRECT("https://new.test{1}"), "/go@other.test", "",
         "https://new.test/@other.test"},
        {MATCHING("^/go(.*)") REDIRECT("https://{host}{1}.html"), "/go.other", "",
         "https://site.test/.other.html"},
        {MATCHING("^/go(.*)") REDIRECT("https://new.test:81{1}"), "/go/a", "",
         "https://new.test:81/a"},
        {"paths: /t/*, " REDIRECT("https://{1}.new.test/"), "/t/shop", "",
         "https://shop.new.test/"},
        {"paths: /t/*, " REDIRECT("https://{1}.new.test/"), "/t/other.test/", "", REFUSED},
        {REDIRECT("https://a-{header:A}.new.test/"), "/", "A: other.test#\r\n", REFUSED},
        {REDIRECT("https://new.test:{query:p}/"), "/?p=1@other.test", "", REFUSED},
        {REDIRECT("/login?next={target}"), "/a%20b?c=d&e", "", "/login?next=/a%2520b%3Fc%3Dd%26e"},
    };
    CHECK_ROWS(rows);
}

static void rewrites_keep_their_directory_and_parameters(void **state)
{
    static const struct row rows[] = {
        {"paths: /v1/*, " REWRITE("/"), "/v1/a%2Fb?c", "", "/a%2Fb?c"},
        {"paths: /v1/*, " REWRITE("/{host}"), "/v1/a", "", "/site.test/a"},
        {"paths: /v1/*, " REWRITE("/x/{1}.json?"), "/v1/a?c", "", "/x/a.json"},
        {"paths: /v1/*, " REWRITE("/i.php?p="), "/v1/a&admin=1?c", "", "/i.php?p=/a%26admin%3D1&c"},
        {REWRITE("{path}.html"), "/a?b", "", "/a.html?b"},
        {REWRITE("/in{target}"), "/a/../../b?c", "", "/in/b?c"},
        {MATCHING("^/u/(?:x)?([0-9]+)/(?<rest>.*)") REWRITE("/{capture:rest}?id={1}"), "/u/7/a/b?c",
         "", "/a/b?id=7&c"},
        {MATCHING("(?i)/[(]\\((A)(b)?/(c)") REWRITE("/{1}-{2}-{3}"), "/x/((a/c", "", "/a--c"},
        {MATCHING("^/s/(.*)") REWRITE("/find?q={1}"), "/s/a+b&c=d%20e", "",
         "/find?q=a%2Bb%26c%3Dd%20e"},
        {MATCHING("^/shop(/|$)(.*)") REWRITE("/{2}"), "/shop", "", "/"},
        {MATCHING("^/a/b(/|$)(.*)") REWRITE("/{2}"), "/a//b/%2Fcart", "", "/cart"},
        {MATCHING("(?<=/)(.)\\1") REWRITE("/{1}"), "/ab/cc", "", "/c"},
        {MATCHING("^/(?|(a)|(b))(?<n>.)") REWRITE("/{capture:n}"), "/bc", "", "/c"},
        {MATCHING("^/(a)?(?(1)b|c)(?#()(?<n>.)") REWRITE("/{capture:n}"), "/cd", "", "/d"},
        {MATCHING("(?nx) ^/ (a) (?<n>.) # (") REWRITE("/{capture:n}"), "/ab", "", "/b"},
        {MATCHING("^/a b/(.*)") REWRITE("/{1}"), "/a%20b/c%3Fd%23", "", "/c%3Fd%23"},
        {MATCHING("^/img(.*)") REWRITE("/static/{1}"), "/img../secret", "", REFUSED},
        {MATCHING("^/(.)-(.)") REWRITE("/static/{1}{2}/x"), "/.-.", "", REFUSED},
        {MATCHING("^/(..)-(.*)") REWRITE("/static/{1}{2}"), "/%2-e", "", "/static/%252e"},
        {REWRITE("/t/{header:A}/x"), "/", "A: a/b?c#d %\r\n", "/t/a%2Fb%3Fc%23d%20%25/x"},
        {REWRITE("/t/{header:A}/x"), "/", "A: ..\r\n", REFUSED},
        {REWRITE("/t/{header:A}/x"), "/", "A: ..\\b\r\n", REFUSED},
        {REWRITE("/t/{header:A}{path}"), "/other/x", "", REFUSED},
        {REWRITE("/t/{query:a}"), "/?a=%2e%2E%2fb", "", REFUSED},
        {REWRITE("/t/{query:a}?"), "/?a=b+c/d", "", "/t/b%20c%2Fd"},
        {REWRITE("/t?u={cookie:u}&{query}"), "/", "Cookie: u=a&admin=1\r\n", "/t?u=a%26admin%3D1"},
        {"paths: /t/*, " HOST("{1}.inside:81"), "/t/shop", "", "shop.inside:81"},
        {HOST("{header:A}"), "/", "A: a.test:81\r\n", "a.test:81"},
        {HOST("{header:A}"), "/", "A: a.test b\r\n", REFUSED},
        {HOST("{header:A}"), "/", "", REFUSED},
    };
    CHECK_ROWS(rows);
}

static void the_cost_of_captures_is_bounded(void **state)
{
    static char target[60000] = "/";
    memset(target + 1, 'a', sizeof(target) - 5);
    memcpy(target + sizeof(target) - 4, "-ab", 4);
    const struct row rows[] = {
        // Exponential and quadratic for a backtracking matcher.
        {MATCHING("^/(?:(a+)+\\1c|.*b)") REWRITE("/{1}"), target, "", REFUSED},
        {MATCHING("([a-z]++)b") REWRITE("/{1}"), target, "", REFUSED},
        {MATCHING("([a-z]+)b") REWRITE("/{1}"), target, "", "/a"},
        {MATCHING("-(a)b$") REWRITE("/{1}"), target, "", "/a"},
    };
    CHECK_ROWS(rows);
}

static void maps_choose_an_entry(void **state)
{
#define MAP(from, entries) "}]\nmaps: [{name: m, from: '" from "', entries: [" entries "]"
#define TABLE                                                                                     \
    HEADER("{map:m}")                                                                             \
    MAP("{header:A}", "{regex: '^(?<n>a)|^1', value: 'r{capture:n}'}, {regex: a, value: late}, "  \
                      "{equals: ab, value: e}, {equals: '', value: none}, {network: 10.0.0.0/8, " \
                      "value: n}")                                                                \
    ", default: '{method}'"
#define FOUR(name)       "{map:" name "}{map:" name "}{map:" name "}{map:" name "}"
#define FANS(name, next) "}, {name: " name ", from: '" FOUR(next) FOUR(next) "'"
    const struct row rows[] = {
        {TABLE, "/", "A: ab\r\n", "e"},
        {TABLE, "/", "A: ac\r\n", "ra"},
        {TABLE, "/", "", "none"},
        {TABLE, "/", "A: 10.1.2.3\r\n", "n"},
        {TABLE, "/", "A: AB\r\n", "GET"},
        {TABLE ", ignore-case: on", "/", "A: AB\r\n", "e"},
        {HEADER("{map:m}")
             MAP("{map:n}",
                 "{regex: (.)$, value: '{1}{map:n}{1}'}") "}, {name: n, from: '{query}', entries: "
                                                          "[{regex: ^(..), value: '{1}'}]",
         "/?xyz", "", "yxyy"},
        {HEADER("{map:m}") MAP("{target}", "{equals: '/b?c', value: x}"), "/a/../b?c", "", "x"},
        {HEADER("{map:a}") MAP("{path}", "") FANS("a", "b") FANS("b", "c") FANS("c", "d")
             FANS("d", "m"),
         "/", "", REFUSED},
    };
    CHECK_ROWS(rows);
}

static void values_stay_data_in_a_map(void **state)
{
#define ALL(from, value) MAP(from, "{regex: '(.*)', value: '" value "'}")
    const struct row rows[] = {
        {REDIRECT("{map:m}") ALL("{path}", "https://b.test{1}?x=1"), "/a/b%20", "",
         "https://b.test/a/b%20?x=1"},
        {REDIRECT("{map:m}") ALL("{target}", "/n{1}"), "/a?b=1&c", "", "/n/a?b=1&c"},
        {REDIRECT("/?to={map:m}") ALL("{target}", "{1}"), "/a?b&c", "", "/?to=/a%3Fb%26c"},
        {REDIRECT("{map:m}") ALL("{path}", "{1}"), "//other.test", "", "/other.test"},
        {REDIRECT("{map:m}") ALL("{header:A}", "{1}"), "/", "A: http://o\r\n", "http%3A%2F%2Fo"},
        {REDIRECT("https://{map:m}/") ALL("{header:A}", "{1}"), "/", "A: o.test\r\n", REFUSED},
        {REDIRECT("{map:m}{query}") ALL("{path}", "https://"), "/?o.test", "", REFUSED},
        {REDIRECT("https://{map:m}/") ALL("{host}", "{1}"), "/", "", "https://site.test/"},
        {REWRITE("/a/{map:m}/b") ALL("{query}", "{1}"), "/?%2e.", "", REFUSED},
        {HEADER("{map:m}") ALL("{client_subject}", "{1}"), "/", "", "CN=a%0D%0AX: y"},
        {HEADER("{map:m}") ALL("{header:A}", "{1}"), "/", "A: {host}\r\n", "{host}"},
        {NAMED("Set-Cookie", "a={map:m}") ALL("{query}", "{1}; Secure"), "/?b;c", "",
         "a=b%3Bc; Secure"},
    };
    CHECK_ROWS(rows);
}

static void bodies_are_escaped_by_their_type(void **state)
{
#define BODY(type) \
    "respond: {status: 200, variables: on, body: \"<\\n{header:A}\", content-type: " type "}"
    const struct row rows[] = {
        {BODY("text/plain"), "/", "A: <\"\r\n", "<\n<\""},
        {BODY("text/html"), "/", "A: <\"\r\n", "<\n&#60;&#34;"},
        {BODY("application/json"), "/", "A: <\"\r\n", "<\n\\u003c\\u0022"},
    };
    CHECK_ROWS(rows);
}

static void a_plain_prefix_is_replaced_as_text(void **state)
{
    const struct row rows[] = {
        {"path-prefixes: /api, " REWRITE("/v2"), "/apis/a?b", "", "/v2s/a?b"},
        {"path-prefixes: /api, " REWRITE("/{1}.json"), "/apis", "", "/s.json"},
        {"path-prefixes: /api, " REWRITE("/v2/"), "/api../a", "", REFUSED},
        {MATCHING("^/api(/|$)(.*)") REWRITE("/{2}"), "/api", "", "/"},
    };
    CHECK_ROWS(rows);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(header_values_stay_text),
        cmocka_unit_test(redirects_stay_on_the_site),
        cmocka_unit_test(rewrites_keep_their_directory_and_parameters),
        cmocka_unit_test(maps_choose_an_entry),
        cmocka_unit_test(values_stay_data_in_a_map),
        cmocka_unit_test(bodies_are_escaped_by_their_type),
        cmocka_unit_test(a_plain_prefix_is_replaced_as_text),
        cmocka_unit_test(the_cost_of_captures_is_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
