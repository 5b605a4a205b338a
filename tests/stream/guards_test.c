// The guards of derived targets and of listeners, through a worker.
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/stream/guards_rig.h"
#include "tests/test.h"

static void a_script_has_the_guards_of_its_own_path(void **unused)
{
    static const struct site sites[] = {
        {NULL,
         GUARD("/api/*", LOGIN "," APP) SCRIPTS SITE,
         {{"GET /index.php/api/x", SERVER, NULL}}},
        {NULL,
         GUARD("/a.php", LOGIN "," PHP) SCRIPTS SITE,
         {{"GET /a.php/", 401, NULL},
          {"GET /a.php/x.php", 401, NULL},
          {"GET /a.php/x", SERVER, ALICE},
          {"GET /index.php/x", SERVER, NULL}}},
        {NULL,
         GUARD("/a.php", LOGIN ", require: {users: [bob]}," PHP) SCRIPTS SITE,
         {{"GET /a.php/x", 403, ALICE}}},
        {NULL, GUARD("/a.php", DENY) SCRIPTS SITE, {{"GET /a.php/x", 403, NULL}}},
        {NULL,
         GUARD("/a.php", "respond: {status: 403, body: '{host}', variables: on}") SCRIPTS SITE,
         {{"GET /a.php/x", 403, NULL}}},
        {NULL, GUARD("/a.php", "internal: on," PHP) SCRIPTS SITE, {{"GET /a.php/x", 404, NULL}}},
        {NULL,
         GUARD("/a.php", "rate-limits: [*once]," PHP) SCRIPTS SITE,
         {{"GET /a.php/1", SERVER, NULL}, {"GET /a.php/2", 429, NULL}, {"GET /a.php", 429, NULL}}},
        {NULL,
         GUARD("/a.php", "waf: on," PHP) SCRIPTS SITE,
         {{"GET /a.php/?q=evil", 403, NULL}, {"GET /a.php/?q=good", SERVER, NULL}}},
        {NULL,
         GUARD("/a.php", "origin-check: on," PHP) SCRIPTS SITE,
         {{"DELETE /a.php/", 403, "Origin: http://x\r\n"}, {"DELETE /a.php/", SERVER, NULL}}},
        {NULL,
         GUARD("/a.php", "waiting-room: room," PHP) SCRIPTS SITE,
         {{"GET /a.php/", SERVER, NULL}, {"GET /a.php/", 429, NULL}}},
        {NULL,
         GUARD("/admin/index.php", LOGIN "," PHP) REST(PHP),
         {{"GET /admin/", 401, NULL}, {"GET /", SERVER, NULL}}},
        {NULL,
         "{name: named, internal: on, " PHP "}, " GUARD("/a.php", DENY)
             REST("reroute: {route: named}"),
         {{"GET /a.php/x", 403, NULL}}},
        // An open pattern does not open the scripts, but an earlier path inside one does.
        {NULL,
         "{name: css, path-regex: ['\\.css$'], " PHP "}, " REST(LOGIN "," PHP),
         {{"GET /a.php/b.css", 401, NULL}}},
        {NULL,
         "{name: open, paths: [/a.php/open/*], " PHP "}, " REST(LOGIN "," PHP),
         {{"GET /a.php/open/x", SERVER, NULL}, {"GET /a.php/x", 401, NULL}}},
        {NULL,
         GUARD("/a.php", LOGIN "," PHP) "{name: open, paths: [/a.php/*], " PHP "}",
         {{"GET /a.php/x", 401, NULL}}},
    };
    CHECK_SITES(sites);
}

static void a_path_of_the_server_has_the_guards_of_its_url(void **unused)
{
    static const struct site sites[] = {
        {NULL,
         GUARD("/admin/*", LOGIN ", reroute: /index.php") SCRIPTS SITE,
         {{"GET /index.php/admin/x", 401, NULL}, {"GET /a.php/admin/x", SERVER, NULL}}},
        {NULL,
         GUARD("/admin/*", DENY) REST("backend: php, cgi: {root: %, script: /a.php}"),
         {{"GET /a.php/admin/x", 403, NULL}, {"GET /a.php/x", SERVER, NULL}}},
        {NULL,
         GUARD("/shop/admin/*", DENY) REST("backend: php, cgi: {script: /shop}"),
         {{"GET /admin/x", 403, NULL}, {"GET /x", SERVER, NULL}}},
        {NULL,
         GUARD("/admin/*", DENY) REST("backend: php, cgi: {script: /shop}"),
         {{"GET /shop/admin/x", 403, NULL}, {"GET /shop/x", SERVER, NULL}}},
        {NULL,
         GUARD("/a.php", LOGIN "," PHP) "{name: blog, paths: [/blog/*], backend: php, cgi: {root: "
                                        "%, script: '/{1}'}}",
         {{"GET /blog/a.php/x", 401, NULL}, {"GET /blog/index.php", SERVER, NULL}}},
        {NULL,
         GUARD("/admin/*", LOGIN
               "," APP) "{name: v1, paths: [/v1/*], rewrite: {path: /}, " APP "},"
                        "{name: elsewhere, paths: [/other/*], rewrite: {path: /}, backend: other},"
                        "{name: entrance, paths: [/secret/*], rewrite: {path: /admin/}, " APP "},"
                        "{name: fixed, paths: [/status], rewrite: {path: /admin/status}, " APP "}",
         {{"GET /v1/admin/x", 401, NULL},
          {"GET /v1/admin/x", SERVER, ALICE},
          {"GET /v1/x", SERVER, NULL},
          {"GET /other/admin/x", SERVER, NULL},
          {"GET /secret/x", SERVER, NULL},
          {"GET /status", SERVER, NULL}}},
        {NULL,
         GUARD("/admin/*",
               LOGIN ", split: [{backend: other}, {backend: app}]") "{name: v1, paths: [/v1/*], "
                                                                    "rewrite: {path: /}, " APP "}",
         {{"GET /v1/admin/x", 401, NULL}}},
        {APP ",",
         GUARD("/admin/*",
               DENY) "{name: v1, paths: [/v1/*], rewrite: {path: /}, " APP "},"
                     "{name: elsewhere, paths: [/other/*], rewrite: {path: /}, backend: other}",
         {{"GET /v1/admin/x", 403, NULL}, {"GET /other/admin/x", SERVER, NULL}}},
        {NULL,
         "{name: v1, paths: [/v1/*], rewrite: {path: /}, " APP "}, " REST(LOGIN "," APP),
         {{"GET /v1/x", SERVER, NULL}}},
        {NULL,
         GUARD("/api/admin/*", DENY) "{name: api, path-prefixes: [/api], rewrite: {path: /}, " APP
                                     "}",
         {{"GET /apiadmin/x", 403, NULL}, {"GET /apix", SERVER, NULL}}},
        {NULL,
         GUARD("/api/admin/*", DENY) "{name: api, path-prefixes: [/api], "
                                     "rewrite: {path: \"/v2{path}\"}, " APP "}",
         {{"GET /apiadmin/x", SERVER, NULL}}},
    };
    CHECK_SITES(sites);
}

static void a_file_has_the_guards_of_its_own_path(void **unused)
{
    static const struct site sites[] = {
        {NULL,
         GUARD("/admin/index.html", LOGIN "," FILES) REST(FILES),
         {{"GET /admin/", 401, NULL}, {"GET /admin/", 200, ALICE}, {"GET /", 200, NULL}}},
        {NULL,
         GUARD("/a.html", DENY) REST("files: {root: %, try: ['{path}', '{path}.html']}"),
         {{"GET /a", 403, NULL}, {"GET /index", 200, NULL}}},
        {NULL,
         GUARD("/pub/a b.html", DENY) REST("files: {root: %, try: ['{path}.html']}"),
         {{"GET /pub/a%20b", 403, NULL}}},
        {NULL,
         GUARD("/a.html", LOGIN "," FILES) REST("files: {root: %, fallback: /a.html}"),
         {{"GET /missing", 401, NULL}}},
        {NULL,
         GUARD("/a.html", "internal: on," FILES) REST("files: {root: %, try: ['{path}.html']}"),
         {{"GET /a", 200, NULL}, {"GET /a.html", 404, NULL}}},
        {NULL, GUARD("/a.html", LOGIN "," FILES) REST(FILES), {{"GET /a.html.gz", 401, NULL}}},
        {NULL,
         GUARD("/admin/*",
               LOGIN "," FILES) "{name: s, paths: [/static/*], files: {root: %, strip-prefix: on}}",
         {{"GET /static/admin/a.html", 401, NULL}, {"GET /static/a.html", 200, NULL}}},
        {NULL,
         GUARD("/static/admin/*",
               DENY) "{name: s, path-prefixes: [/static], files: {root: %, strip-prefix: on}}",
         {{"GET /staticadmin/a.html", 403, NULL}, {"GET /statica.html", 200, NULL}}},
        // A route for all other paths guards only its own content.
        {NULL,
         "{name: home, paths: [/], " FILES "}, " REST(LOGIN "," FILES),
         {{"GET /", 401, NULL}}},
        {NULL, "{name: home, paths: [/], " FILES "}, " REST(LOGIN "," APP), {{"GET /", 200, NULL}}},
        {NULL, "{name: home, paths: [/], " FILES "}, " REST(DENY), {{"GET /", 200, NULL}}},
    };
    CHECK_SITES(sites);
}

static void a_guarded_precompressed_file_is_left_out(void **unused)
{
    static const struct site site = {
        NULL,
        GUARD("/a.html.gz",
              LOGIN "," FILES) "{name: f, path-regex: ['\\.(css|html)$'], "
                               "files: {root: %, precompressed: [gzip]}}, " REST(DENY),
        {{"GET /a.html", 200, GZIP}}};
    check_sites(&site, 1);
    assert_string_equal(received.body, "a.html");
    assert_int_equal(guards_fetch("GET /b.css", GZIP), 200);
    assert_string_equal(received.body, "b.css.gz");
}

static void every_reading_of_a_request_must_pass(void **unused)
{
    static const struct site sites[] = {
        {NULL,
         GUARD("/login", "rate-limits: [*once], backend: other") REST(APP),
         {{"GET /login", SERVER, NULL}, {"GET /LOGIN", 429, NULL}, {"GET /login;x", 429, NULL}}},
        {NULL,
         "{name: g, path-regex: ['^/search'], waf: on, " APP "}, " REST(APP),
         {{"GET /Search?q=evil", 403, NULL}, {"GET /other?q=evil", SERVER, NULL}}},
        {NULL,
         "{name: g, when: [{variable: '{path}', regex: '^/a b/'}], " DENY "}, " REST(APP),
         {{"GET //a%20b/x", 403, NULL}, {"GET /a%20b%2Fx", 403, NULL}, {"GET //x", SERVER, NULL}}},
        {NULL,
         "{name: g, when: [{variable: '{target}', regex: '^/a.20b/', negate: on}], " DENY
         "}, " REST("preserve-target: on," APP),
         {{"GET /a%20b/x", SERVER, NULL}, {"GET /x/../a%20b/x", 400, NULL}}},
        {NULL,
         "{name: short, path-regex: ['^/[A-Z]{5}$'], backend: other}, " GUARD("/admin", DENY)
             REST(APP),
         {{"GET /Admin", 403, NULL}, {"GET /ADMIN", SERVER, NULL}, {"GET /Other", SERVER, NULL}}},
        // A weaker guard does not take requests from a stronger one.
        {NULL,
         GUARD("/pub/*", "origin-check: on," APP) REST(LOGIN "," APP),
         {{"GET /PUB/x", 401, NULL}, {"GET /pub/x", SERVER, NULL}}},
        {NULL, GUARD("/pub/*", "waf: on," APP) REST(DENY), {{"GET /PUB/x", 403, NULL}}},
        {NULL,
         GUARD("/login", "waf: on," APP) "{name: p, preserve-target: on, path-regex: ['^/'], " APP
                                         "}",
         {{"GET /x/../y?q=evil", SERVER, NULL}}},
        {NULL,
         GUARD("/admin/*", "waf: on," APP) "{name: p, preserve-target: on, " APP "}",
         {{"GET /ADMIN/../y?q=evil", 403, NULL}}},
        {NULL,
         GUARD("/admin/*", LOGIN "," APP) "{name: old, paths: [/old/*], reroute: {path: '/{1}', "
                                          "route: rest}}, " REST(APP),
         {{"GET /old/admin/x", 401, NULL}, {"GET /old/x", SERVER, NULL}}},
    };
    CHECK_SITES(sites);
}

#define OPEN(condition) "{name: open, " condition ", authentication: off, " APP "}, "
#define PERCENT         "\\x25" // in double quotes; the rig replaces the character itself
#define CSS             "path-regex: ['\\.css$']"

static void a_route_is_open_only_if_every_reading_is(void **unused)
{
    static const struct site sites[] = {
        {LOGIN "," APP ",",
         OPEN(CSS) "{name: f, paths: [/f]," FILES "}",
         {{"GET /a/B.css", SERVER, NULL},
          {"GET /a;v=1/b.css", SERVER, NULL},
          {"GET /a.jsp;.css", 401, NULL},
          {"GET /a.jsp;.css", SERVER, ALICE}}},
        {NULL,
         OPEN("paths: [\"/pub" PERCENT "2Fa/*\"]") "{name: g, path-regex: ['^/x/y$'], " DENY
                                                   "}, " REST(APP),
         {{"GET //pub%2Fa/x%2Fy", SERVER, NULL}, {"GET //x%2Fy", 403, NULL}}},
        {NULL, OPEN(CSS) REST(DENY), {{"GET /a.jsp;.css", 403, NULL}}},
        {NULL,
         OPEN(CSS) GUARD("/admin/*", LOGIN "," APP) REST(APP),
         {{"GET /admin/a;.css", 401, NULL}, {"GET /a;.css", SERVER, NULL}}},
        {LOGIN ",",
         OPEN("paths: [/pub/*]") REST(APP),
         {{"GET //pub/a", SERVER, NULL},
          {"GET /pub%2Fa", 401, NULL},
          {"GET /%2Fpub/a", 401, NULL},
          {"GET /pub//a", SERVER, NULL}}},
        {LOGIN ",",
         OPEN("path-regex: ['^/[^/]+$']") REST(APP),
         {{"GET /a%2Fb", 401, NULL}, {"GET /a%5Cb", 401, NULL}, {"GET /a%20b", SERVER, NULL}}},
        {LOGIN ",",
         OPEN("path-regex: ['\\.css(;v=1)?$']") REST(APP),
         {{"GET /a.css;v=1", SERVER, NULL}, {"GET /a.jsp;.css", 401, NULL}}},
        {LOGIN ",",
         OPEN("paths: [\"/pub" PERCENT "2Fa/*\"]") REST(APP),
         {{"GET /pub%2Fa/b", SERVER, NULL}, {"GET //pub%2Fa/b", SERVER, NULL}}},
        {NULL,
         "{name: g, when: [{variable: '{path}', regex: 'css$', negate: on}], " DENY "}, " REST(APP),
         {{"GET /a.css", SERVER, NULL}, {"GET /a.jsp;.css", 403, NULL}}},
        {"rate-limits: [*once],",
         "{name: css, " CSS ", rate-limits: off, " APP "}, " REST(APP),
         {{"GET /a", SERVER, NULL}, {"GET /a;.css", 429, NULL}, {"GET /a.css", SERVER, NULL}}},
        {"waf: on,",
         "{name: css, " CSS ", waf: off, " APP "}, " REST(APP),
         {{"GET /a;.css?q=evil", 403, NULL}, {"GET /a.css?q=evil", SERVER, NULL}}},
        // Only a server that keeps case and drops parameters sees the guarded path here.
        {NULL,
         OPEN("paths: [/a/pub/*]") GUARD("/a/*", DENY) REST(APP),
         {{"GET /a;b/PUB/x", 403, NULL}}},
        {NULL,
         GUARD("/a.csv", "rate-limits: [*once], backend: other") REST(APP),
         {{"GET /a.csv/", SERVER, NULL}, {"GET /A.csv", 429, NULL}}},
        {NULL,
         GUARD("/a.csv", "internal: on," APP) REST(APP),
         {{"GET /a.csv/", 404, NULL}, {"GET /b.csv/", SERVER, NULL}}},
        {NULL,
         GUARD("/admin/*", LOGIN "," APP) "{name: p, preserve-target: on, " APP "}",
         {{"GET /x//../admin/a", 401, NULL}, {"GET /x//../a", SERVER, NULL}}},
    };
    CHECK_SITES(sites);
}

static void ordinary_urls_pass_an_open_route(void **unused)
{
    static const struct site sites[] = {
        {LOGIN ",",
         OPEN("paths: [/api/*, '/m;v=1/*', \"/q/" PERCENT "2F/*\"], path-prefixes: [/app/, /@]")
             REST(APP),
         {{"GET /api/cart;jsessionid=1A2B", SERVER, NULL},
          {"GET /api/v4/projects/Group%2Fname/", SERVER, NULL},
          {"GET /@scope%2fname", SERVER, NULL},
          {"GET /app/", SERVER, NULL},
          {"GET /app", 401, NULL},
          {"GET /m;v=1/a", SERVER, NULL},
          {"GET /q/%2F/a", SERVER, NULL}}},
        {NULL,
         OPEN("path-regex: ['^/id/[A-Z]+/$', \"^/@[^/]+" PERCENT "2[fF][^/]+$\"]") REST(DENY),
         {{"GET /id/AB/", SERVER, NULL}, {"GET /@scope%2Fname", SERVER, NULL}}},
        {NULL,
         OPEN("path-prefixes: [/a/pub/]") GUARD("/a/*", DENY) REST(APP),
         {{"GET /a/pub/", SERVER, NULL}}},
    };
    CHECK_SITES(sites);
}

static void expect_forwarded(const char *request, const char *start)
{
    assert_int_equal(guards_fetch(request, ALICE), SERVER);
    assert_memory_equal(server_got, start, strlen(start));
}

#define ORDERS(keys) \
    "{name: orders, path-regex: ['^/o/([0-9a-f]+)$'], rewrite: {path: '/v2/{1}'}, " keys "}, "
#define NAMES_USER "request-headers: [{name: X-Who, value: '{user}'}, {name: X-Other, value: x}]"

static void only_the_own_reading_chooses_the_route(void **unused)
{
    static const struct site site = {NULL,
                                     ORDERS(LOGIN "," NAMES_USER "," APP) REST(APP),
                                     {{"GET /o/3F", 401, NULL}, {"GET /o/3f;a", 401, NULL}}};
    check_sites(&site, 1);
    expect_forwarded("DELETE /o/3f", "DELETE /v2/3f ");
    expect_forwarded("DELETE /o/3f;a", "DELETE /o/3f;a ");
    expect_forwarded("DELETE /o/3F", "DELETE /o/3F ");
    assert_non_null(memmem(server_got, server_got_size, "X-Who: alice", 12));
    assert_null(memmem(server_got, server_got_size, "X-Other", 7));
    guards_configure("", ORDERS(LOGIN "," NAMES_USER "," APP) REST("backend: other"));
    expect_forwarded("GET /o/3F", "GET /o/3F ");
    assert_null(memmem(server_got, server_got_size, "X-Who", 5));
}

#define OWN_PART(path) GUARD(path, LOGIN ", rewrite: {path: '/data/{user}/{1}'}," APP)

static void another_spelling_keeps_what_a_login_protects(void **unused)
{
    static const struct site site = {
        NULL, ORDERS(LOGIN "," NAMES_USER "," APP) REST(APP), {{"GET /o/3F", 401, NULL}}};
    check_sites(&site, 1);
    assert_int_equal(guards_fetch("GET /o/3F", ALICE "X-Other: forged\r\n"), SERVER);
    assert_null(memmem(server_got, server_got_size, "forged", 6));
    assert_int_equal(guards_fetch("GET /p", "X-Other: honest\r\n"), SERVER);
    assert_non_null(memmem(server_got, server_got_size, "honest", 6));

    guards_configure("", OWN_PART("/data/*") REST(APP));
    expect_forwarded("GET /data/A;b", "GET /data/alice/A;b ");
    assert_int_equal(guards_fetch("GET /Data/bob/a", ALICE), 403);
    assert_int_equal(guards_fetch("GET /data;a/bob/a", ALICE), 403);
    guards_configure(LOGIN ",",
                     GUARD("/data/*", "rewrite: {path: '/data/{user}/{1}'}," APP) REST(APP));
    assert_int_equal(guards_fetch("GET /Data/bob/a", ALICE), 403);
    guards_configure("", OWN_PART("/data/*") REST("backend: other"));
    expect_forwarded("GET /Data/bob/a", "GET /Data/bob/a ");
}

static void a_reading_has_the_requirements_of_an_inherited_login(void **unused)
{
    static const struct site site = {LOGIN ",",
                                     GUARD("/admin/*", "require: {users: [bob]}," APP) REST(APP),
                                     {{"GET /ADMIN/x", 403, ALICE}, {"GET /X", SERVER, ALICE}}};
    check_sites(&site, 1);
}

static void a_refusal_is_the_response_of_the_guards_route(void **unused)
{
    static const struct site site = {
        NULL,
        GUARD("/x/*", LOGIN ", error-pages: [{status: 401, reroute: {route: page}}]," APP) //
        "{name: page, internal: on, " APP "}, " REST(FILES),
        {{"GET /X/a", 401, NULL}}};
    check_sites(&site, 1);
    guards_configure("",
                     GUARD("/x/*", LOGIN ", error-pages: [{status: 401, reroute: '/{1}'}]," APP) //
                     "{name: f, paths: [/401.html], " FILES "}, " REST(APP));
    assert_int_equal(guards_fetch("GET /X/401.html", NULL), 401);
    assert_string_equal(received.body, "401.html");
    assert_non_null(content_header("WWW-Authenticate"));
    guards_configure(
        "", "{name: old, path-regex: ['^/old/(.*)'], response-headers: [{name: X-Why, value: "
            "old}], respond: {status: 410, body: 'no {1}', variables: on}}, " REST(
                "cors: {origins: ['*']}," APP));
    assert_int_equal(guards_fetch("GET /OLD/Ab", NULL), 410);
    assert_string_equal(received.body, "no Ab");
    assert_string_equal(content_header("X-Why"), "old");
}

static void a_server_gets_one_leading_slash_unless_the_target_is_preserved(void **unused)
{
    static const struct site sites[] = {
        {NULL,
         GUARD("/admin/*", LOGIN "," APP) REST("preserve-target: on," APP),
         {{"GET //x/admin/a", 401, NULL}, {"GET ///x/y/../admin", 401, NULL}}},
        {NULL,
         GUARD("/admin/*", LOGIN "," APP) "{name: s, paths: [/index.php], preserve-target: on, " PHP
                                          "}, " SITE,
         {{"GET //x/admin/a", 401, NULL}, {"GET //x/a", SERVER, NULL}}},
        {NULL,
         GUARD("/admin/*", DENY) REST("backend: php, cgi: {root: %, script: /index.php, params: "
                                      "[{name: REQUEST_URI, value: '{target}'}]}"),
         {{"GET //x/admin/a", 403, NULL}, {"GET //x/a", SERVER, NULL}}},
        {NULL,
         OPEN("paths: [/api/*]") REST(DENY),
         {{"GET //x/api/a", 403, NULL}, {"GET /\\x/a", 400, NULL}}},
    };
    CHECK_SITES(sites);
    expect_forwarded("GET //api//a", "GET /api//a ");
    expect_forwarded("GET /x/..///api/a", "GET /api/a ");
    guards_configure("", GUARD("/admin/*", LOGIN "," APP) REST("preserve-target: on," APP));
    expect_forwarded("GET //api/a", "GET //api/a ");
}

static void a_listener_with_guards_refuses_unsafe_escapes(void **unused)
{
    static const struct site sites[] = {
        {NULL,
         GUARD("/x", DENY) REST(APP),
         {{"GET /%u0078", 400, NULL},
          {"GET /x%0A", 400, NULL},
          {"GET /a%1f", 400, NULL},
          {"GET /a%7F", 400, NULL},
          {"GET /100%", 400, NULL},
          {"GET /100%25%20%FF", SERVER, NULL},
          {"GET /a?b=%0A%zz", SERVER, NULL}}},
        {"rate-limits: [*once],", REST(APP), {{"GET /a%", 400, NULL}}},
        {"allow-unsafe-escapes: on,",
         GUARD("/x", DENY) REST(APP),
         {{"GET /100%", SERVER, NULL}, {"GET /a%0A", SERVER, NULL}}},
        {"allowed-escapes: [\"\\x251f\", \"\\x250D\"],",
         GUARD("/x", DENY) REST(APP),
         {{"GET /a%1Fb", SERVER, NULL},
          {"GET /Icon%0d", SERVER, NULL},
          {"GET /a%1F%0A", 400, NULL},
          {"GET /%u002e", 400, NULL}}},
        {NULL, REST(APP), {{"GET /100%", SERVER, NULL}, {"GET /a%0A", SERVER, NULL}}},
    };
    CHECK_SITES(sites);
}

#define TO(url) "Destination: " url "\r\n"

static void a_destination_has_the_guards_of_its_url(void **unused)
{
    static const struct site sites[] = {
        {"backend: app,",
         GUARD("/private/*", LOGIN "," APP),
         {{"MOVE /a", 401, TO("HTTP://elsewhere:80/private/a?b")},
          {"COPY /a", 401, TO("/PRIVATE%2Fa")},
          {"MOVE /a", 401, TO("/private")},
          {"MOVE /a", SERVER, TO("/private/a") ALICE},
          {"MOVE /a", SERVER, TO("https://h/open/a%20b")},
          {"COPY /db/a", SERVER, TO("b?rev=1")},
          {"POST /a", SERVER, TO("/private/a")}}},
        {NULL,
         GUARD("/private/*", LOGIN "," APP) REST(APP),
         {{"MOVE /a", 401, TO("//private/a")},
          {"MOVE /a", 401, TO("//h/private/a")},
          {"MOVE /open/a", 401, TO("private/a")},
          {"MOVE /a", 400, TO("/open/../private/a")},
          {"MOVE /a", 400, TO("/open/a#/../../private/a")},
          {"MOVE /a", 400, TO("http://h%2Fprivate/a")},
          {"MOVE /a", 400, TO("http%3A//h/private/a")}}},
        {NULL,
         GUARD("/d/private/*", DENY) REST(APP),
         {{"MOVE /d/a", 403, TO("private/a")},
          {"MOVE /a", 400, TO("/b") TO("/d/private/a")},
          {"MOVE /a", 400, TO("/d/pri\tvate/a")},
          {"MOVE /a", 400, TO("/d/%u0070rivate/a")}}},
        {LOGIN ", backend: app,",
         GUARD("/open/*", "authentication: off," APP),
         {{"MOVE /open/a", 401, TO("/a")}, {"MOVE /open/a", SERVER, TO("/open/b")}}},
        {NULL, REST(APP), {{"MOVE /a", SERVER, TO("/b/../c%")}}},
    };
    CHECK_SITES(sites);
}

static void the_highest_cost_of_all_readings_counts(void **unused)
{
#define QUOTA  "rate-limits: [*forty],"
#define COSTLY "rate-limit-cost: 19," APP
#define STEPS(first, second)                                                                   \
    {                                                                                          \
        {"GET " first, SERVER, NULL}, {"GET " second, SERVER, NULL}, {"GET /a", SERVER, NULL}, \
            {"GET /a", SERVER, NULL},                                                          \
        {                                                                                      \
            "GET /a", 429, NULL                                                                \
        }                                                                                      \
    }
    static const struct site sites[] = {
        {NULL, GUARD("/report", QUOTA COSTLY) REST(QUOTA APP), STEPS("/REPORT", "/report/")},
        {QUOTA, GUARD("/report", COSTLY) REST(APP), STEPS("/REPORT", "/report")},
        {QUOTA APP ",", GUARD("/report", COSTLY), STEPS("/REPORT", "/report/")},
        {QUOTA, GUARD("/a.php", "rate-limit-cost: 19," PHP) SCRIPTS REST(APP),
         STEPS("/a.php/x", "/a.php")},
        {QUOTA, GUARD("/a", APP) REST(COSTLY), STEPS("/A", "/b")},
    };
    CHECK_SITES(sites);
}

#define PAGE(reroute)                                                                    \
    "error-pages: [{status: 401, reroute: " reroute "}, {status: 403, reroute: " reroute \
    "}, {status: 404, reroute: " reroute "}, {status: 429, reroute: " reroute "}],"
#define NAMED(keys) "{name: page, internal: on, " keys "}, "

static void an_error_page_does_not_serve_what_was_refused(void **unused)
{
    static const struct site sites[] = {
        {PAGE("{route: page}"), NAMED(APP) REST(LOGIN "," APP), {{"GET /x", 401, NULL}}},
        {PAGE("{route: page}"),
         NAMED("backend: other") REST(LOGIN "," APP),
         {{"GET /x", SERVER, NULL}}},
        {PAGE("{route: page}"),
         NAMED(APP) GUARD("/x", DENY) REST(APP),
         {{"GET /x", 403, NULL}, {"GET /x/", 403, NULL}}},
        {PAGE("{route: page}"),
         NAMED(APP) GUARD("/x", "internal: on," APP) REST(APP),
         {{"GET /x", 404, NULL}}},
        {PAGE("{route: page}"),
         NAMED("backend: php, cgi: {root: %, script: /index.php}")
             GUARD("/x", LOGIN ", reroute: /a.php") REST(APP),
         {{"GET /x", 401, NULL}}},
        {PAGE("'{path}'"),
         REST("rate-limits: [*once]," APP),
         {{"GET /x", SERVER, NULL}, {"GET /x", 429, NULL}}},
        {PAGE("{route: page}"),
         NAMED("files: {root: %, try: ['{path}', /401.html]}") REST("rate-limits: [*once]," FILES),
         {{"GET /a.html", 200, NULL}, {"GET /a.html", 429, NULL}}},
        {PAGE("{route: page}"), NAMED(FILES) REST(LOGIN "," FILES), {{"GET /a.html", 401, NULL}}},
    };
    CHECK_SITES(sites);
    content_expect_error("Unauthorized");
    guards_configure(PAGE("{route: page}"),
                     NAMED("files: {root: %, try: [/401.html]}") REST(LOGIN "," FILES));
    assert_int_equal(guards_fetch("GET /a.html", NULL), 401);
    assert_string_equal(received.body, "401.html");

    guards_configure(PAGE("/index.php"), GUARD("/admin/*", DENY) SCRIPTS REST(FILES));
    assert_int_equal(guards_fetch("GET /admin/secret", NULL), SERVER);
    assert_null(memmem(server_got, server_got_size, "/admin/secret", 13));
    assert_int_equal(guards_fetch("GET /missing", NULL), SERVER);
    assert_non_null(memmem(server_got, server_got_size, "/missing", 8));
}

#define OWN_PAGE(status, keys) \
    "error-pages: [{status: " #status ", reroute: {route: page}" keys "}],"

static void only_a_deny_route_can_hand_over_by_its_error_page(void **unused)
{
    static const struct site sites[] = {
        {NULL,
         NAMED(APP) GUARD("/x", OWN_PAGE(403, ", keep-status: off") DENY) REST(APP),
         {{"GET /x", SERVER, NULL}}},
        {NULL,
         NAMED(APP) GUARD("/x", OWN_PAGE(403, ", keep-status: off") DENY) REST(DENY),
         {{"GET /x", SERVER, NULL}, {"GET /X", 403, NULL}}},
        {NULL,
         NAMED(APP) "{name: secret, paths: [/x/s], " DENY
                    "}, " GUARD("/x/*", OWN_PAGE(403, ", keep-status: off") DENY) REST(APP),
         {{"GET /x/a", SERVER, NULL}, {"GET /x/s/", 403, NULL}}},
        {NULL, NAMED(APP) GUARD("/x", OWN_PAGE(403, "") DENY) REST(APP), {{"GET /x", 403, NULL}}},
        {OWN_PAGE(403, ", keep-status: off"),
         NAMED(APP) GUARD("/x", DENY) REST(APP),
         {{"GET /x", 403, NULL}}},
        {NULL,
         NAMED(APP) REST(OWN_PAGE(401, ", keep-status: off") LOGIN "," APP),
         {{"GET /x", 401, NULL}}},
    };
    CHECK_SITES(sites);
}

// A request with `X_A` matches these only for some servers.
#define RIVAL(name, path) \
    "{name: " name ", paths: [" path "], headers: [{name: X-A}], waf: on, " PHP "}, "
#define RIVALS_4(name, path) \
    RIVAL(name "1", path) RIVAL(name "2", path) RIVAL(name "3", path) RIVAL(name "4", path)
#define RIVALS(name, path) RIVALS_4(name "a", path) RIVALS_4(name "b", path)
#define X_A                "X_A: 1\r\n"

static void a_request_with_too_many_readings_is_refused(void **unused)
{
    static const struct site sites[] = {
        {NULL, RIVALS("a", "/a") REST(APP), {{"GET /a", SERVER, X_A}}},
        {NULL, RIVALS("a", "/a") RIVAL("b", "/a") REST(APP), {{"GET /a", 400, X_A}}},
        {NULL,
         RIVALS("a", "/a") RIVAL(
             "b",
             "/a") "{name: old, paths: [/old/*], reroute: {path: '/{1}', route: rest}}, " REST(APP),
         {{"GET /old/a", 400, X_A}}},
        {NULL, RIVALS("a", "/a.php") RIVAL("b", "/a.php") REST(PHP), {{"GET /a.php/x", 400, X_A}}},
        {NULL,
         RIVALS("a", "/index.php/x") RIVALS("b", "/index.php") REST(PHP),
         {{"GET /index.php/x", SERVER, X_A}}},
        {NULL,
         RIVALS("a", "/index.php/x") RIVALS("b", "/index.php") RIVAL("c", "/x") REST(PHP),
         {{"GET /index.php/x", 400, X_A}}},
        {NULL,
         GUARD("/admin/*", DENY) REST(APP),
         {{"GET /A;b/c%2Fd//e/", SERVER, NULL}, {"GET /A;b/c%2Fd//e%5Cf/", 400, NULL}}},
    };
    CHECK_SITES(sites);
}

static void routes_inherit_the_guards_of_their_listener(void **unused)
{
    static const struct site sites[] = {
        {LOGIN "," APP ",", "", {{"GET /", 401, NULL}, {"GET /", SERVER, ALICE}}},
        {LOGIN "," APP ",",
         GUARD(
             "/pub/*",
             "authentication: off," APP) "{name: f, paths: [/a.html], " FILES "},"
                                         "{name: g, paths: [/guest], authentication: [guests], " APP
                                         "}",
         {{"GET /pub/x", SERVER, NULL},
          {"GET /PUB/x", 401, NULL},
          {"GET /a.html", 401, NULL},
          {"GET /a.html", 200, ALICE},
          {"GET /guest", 401, ALICE}}},
        {LOGIN ", require: {users: [bob]},",
         GUARD("/a", "require: {users: [alice]}," APP) REST(APP),
         {{"GET /a", SERVER, ALICE}, {"GET /b", 403, ALICE}}},
        {LOGIN ",",
         GUARD("/admin/*",
               "require: {users: [bob]}," APP) "{name: v1, paths: [/v1/*], rewrite: {path: /}, " APP
                                               "}," REST(APP),
         {{"GET /v1/admin/x", 403, ALICE},
          {"GET /ADMIN/x", 403, ALICE},
          {"GET /v1/x", SERVER, ALICE}}},
        {LOGIN ", error-pages: [{status: 404, reroute: /index.php}],",
         GUARD("/pub/*", "authentication: off," FILES) SCRIPTS SITE,
         {{"GET /pub/", 200, NULL}, {"GET /pub/missing?p=7", 401, NULL}}},
        {"waf: detect,",
         GUARD("/a", "waf: on," APP) REST("waf: {body-limit: 2MiB}," APP),
         {{"GET /a?q=evil", 403, NULL}, {"GET /b?q=evil", SERVER, NULL}}},
        {"waf: {exclusions: [{parameters: [p]}]},",
         REST("waf: {exclusions: [{parameters: [q]}]}," APP),
         {{"GET /?p=evil&q=evil", SERVER, NULL}, {"GET /?r=evil", 403, NULL}}},
        {"waf: on," APP ",",
         GUARD("/pub/*", "waf: off," APP) "{name: a, paths: [/a], " APP "}",
         {{"GET /pub/?q=evil", SERVER, NULL},
          {"GET /a?q=evil", 403, NULL},
          {"GET /?q=evil", 403, NULL}}},
        {"origin-check: on,",
         GUARD("/pub/*", "origin-check: off," APP) REST(APP),
         {{"DELETE /pub/", SERVER, "Origin: http://x\r\n"},
          {"DELETE /", 403, "Origin: http://x\r\n"}}},
        {"waiting-room: room,",
         GUARD("/pub/*", "waiting-room: off," APP) REST(APP),
         {{"GET /", SERVER, NULL}, {"GET /", 429, NULL}, {"GET /pub/", SERVER, NULL}}},
        {"rate-limits: [*once],",
         "{name: css, path-regex: ['\\.css$'], rate-limits: off, " PHP "}, " REST(PHP),
         {{"GET /b.css", 404, NULL},
          {"GET /b.css", 404, NULL},
          {"GET /a.php", SERVER, NULL},
          {"GET /a.php", 429, NULL},
          {"GET /a.php/b.css", 429, NULL}}},
        {LOGIN ",",
         "{name: css, path-regex: ['\\.css$'], authentication: off, " PHP "}",
         {{"GET /a.php/b.css", 401, NULL}}},
        {LOGIN ",",
         GUARD("/admin/*", APP) REST("authentication: off," APP),
         {{"GET /ADMIN/x", 401, NULL}, {"GET /x", SERVER, NULL}}},
    };
    CHECK_SITES(sites);
}

static void an_opt_out_follows_only_a_target_that_the_configuration_names(void **unused)
{
    static const struct site sites[] = {
        {LOGIN ",",
         GUARD("/pub/*", "authentication: off, reroute: '/index.php?q={path}'") SCRIPTS SITE,
         {{"GET /pub/x", SERVER, NULL}, {"GET /x", 401, NULL}, {"GET /index.php", 401, NULL}}},
        {LOGIN ",",
         GUARD("/pub/*", "authentication: off, reroute: '/{1}'") SCRIPTS SITE,
         {{"GET /pub/a.php", 401, NULL}}},
        {LOGIN ",",
         GUARD("/pub/*",
               "authentication: off, reroute: '/admin/{1}'") "{name: i, paths: [/admin/*], "
                                                             "internal: on, " FILES "}",
         {{"GET /pub/a.html", 200, NULL}}},
        {LOGIN ",",
         GUARD("/pub/*", "authentication: off, reroute: /a.php") REST(LOGIN "," PHP),
         {{"GET /pub/x", 401, NULL}}},
        {LOGIN ",",
         GUARD("/", "authentication: off," FILES) REST(FILES),
         {{"GET /", 200, NULL}, {"GET /index.html", 401, NULL}}},
        {LOGIN ",",
         GUARD("/", "authentication: off, files: {root: %, index: index.php}") SCRIPTS SITE,
         {{"GET /", SERVER, NULL}}},
        {LOGIN ",",
         GUARD("/pub/*", "authentication: off, files: {root: %, try: ['/{1}']}") REST(FILES),
         {{"GET /pub/a.html", 401, NULL}}},
        {LOGIN ",",
         GUARD("/admin/index.html", FILES) REST("authentication: off," FILES),
         {{"GET /admin/", 401, NULL}}},
        {LOGIN ",",
         GUARD("/admin/index.php", PHP)
             REST("authentication: off, files: {root: %, index: index.php}"),
         {{"GET /admin/", 401, NULL}}},
        {"waf: on,",
         GUARD("/pub/*", "waf: off, reroute: /index.php") SCRIPTS SITE,
         {{"GET /pub/?q=evil", SERVER, NULL}, {"GET /x?q=evil", 403, NULL}}},
        {LOGIN "," PAGE("{route: page}"),
         NAMED("backend: other") REST("authentication: [guests]," APP),
         {{"GET /x", 401, NULL}}},
    };
    CHECK_SITES(sites);

    guards_configure(LOGIN ",",
                     GUARD("/pub/*", "authentication: off, accel-redirect: on," APP) REST(FILES));
    int client = rig_request(&rig, "GET /pub/x HTTP/1.1\r\nHost: h\r\n\r\n");
    int server = content_accept();
    rig_say(server, "HTTP/1.1 200 OK\r\nX-Accel-Redirect: /a.html\r\nContent-Length: 0\r\n\r\n");
    assert_int_equal(content_read(client), 401);
    close(client);
    close(server);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CONTENT_TEST(a_script_has_the_guards_of_its_own_path),
        CONTENT_TEST(a_path_of_the_server_has_the_guards_of_its_url),
        CONTENT_TEST(a_file_has_the_guards_of_its_own_path),
        CONTENT_TEST(a_guarded_precompressed_file_is_left_out),
        CONTENT_TEST(every_reading_of_a_request_must_pass),
        CONTENT_TEST(a_route_is_open_only_if_every_reading_is),
        CONTENT_TEST(ordinary_urls_pass_an_open_route),
        CONTENT_TEST(only_the_own_reading_chooses_the_route),
        CONTENT_TEST(another_spelling_keeps_what_a_login_protects),
        CONTENT_TEST(a_reading_has_the_requirements_of_an_inherited_login),
        CONTENT_TEST(a_refusal_is_the_response_of_the_guards_route),
        CONTENT_TEST(a_server_gets_one_leading_slash_unless_the_target_is_preserved),
        CONTENT_TEST(a_listener_with_guards_refuses_unsafe_escapes),
        CONTENT_TEST(a_destination_has_the_guards_of_its_url),
        CONTENT_TEST(the_highest_cost_of_all_readings_counts),
        CONTENT_TEST(an_error_page_does_not_serve_what_was_refused),
        CONTENT_TEST(only_a_deny_route_can_hand_over_by_its_error_page),
        CONTENT_TEST(a_request_with_too_many_readings_is_refused),
        CONTENT_TEST(routes_inherit_the_guards_of_their_listener),
        CONTENT_TEST(an_opt_out_follows_only_a_target_that_the_configuration_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
