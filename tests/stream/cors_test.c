// CORS and the origin check on the wire.
#include <stdio.h>
#include <string.h>

#include "tests/stream/call.h"

#define CONFIG(more, routes)                                                      \
    RIG_HEAD more "backends: [{name: app, servers: [{name: a, address: %/a}]},\n" \
                  " {name: dead, servers: [{name: x, address: %/none}]}]\n"       \
                  "listeners: [{name: web, address: %/web}]\nroutes: [" routes "]\n"

#define APP        "cors: {origins: 'https://app.test'}"
#define FROM_APP   "Origin: https://app.test\r\n"
#define FROM_OTHER "Origin: https://other.test\r\n"
#define ALLOWS_APP "\r\nAccess-Control-Allow-Origin: https://app.test\r\n"
#define VARIES     "\r\nVary: Origin\r\n"
#define LOCAL      "respond: {status: 200}"
#define WEBSOCKET  "Connection: Upgrade\r\nUpgrade: websocket\r\n"

#define ANNOUNCES(names) "Access-Control-Request-Headers: " names "\r\n"
#define PREFLIGHT(method, path, fields) \
    REQUEST("OPTIONS", path, fields "Access-Control-Request-Method: " method "\r\n")

struct row {
    const char *request;
    const char *status;
    const char *present; // in the response's headers; NULL: no CORS header is there
};

static void check_rows(const struct stream_rig *rig, const struct row *rows, size_t count)
{
    for (const struct row *row = rows; row < rows + count; row++) {
        int client = rig_request(rig, row->request);
        const char *head = rig_read_head(client);
        close(client);
        if (strncmp(head + strlen("HTTP/1.1 "), row->status, 3) != 0 ||
            (row->present ? !strstr(head, row->present) : !!strstr(head, "Access-Control-Allow")))
            fail_msg("expected %s and `%s` for:\n%s%s", row->status,
                     row->present ? row->present : "no CORS header", row->request, head);
    }
}

static void check(const char *config, const struct row *rows, size_t count)
{
    struct stream_rig rig;
    rig_open_as(&rig, config);
    check_rows(&rig, rows, count);
    rig_close(&rig);
}

static void origins_alone_are_enough(void **state)
{
    static const struct row rows[] = {
        {PREFLIGHT("PUT", "/", FROM_APP ANNOUNCES("authorization,content-type") ANNOUNCES("x-a")),
         "204",
         "\r\nVary: Origin, Access-Control-Request-Method, "
         "Access-Control-Request-Headers" ALLOWS_APP
         "Access-Control-Allow-Methods: GET, HEAD, POST, PUT, PATCH, DELETE\r\n"
         "Access-Control-Allow-Headers: authorization, content-type, x-a\r\n"
         "Access-Control-Max-Age: 3600\r\n"},
        {PREFLIGHT("PURGE", "/", FROM_APP), "403", NULL},
        {PREFLIGHT("PUT", "/", FROM_OTHER), "403", NULL},
        {REQUEST("OPTIONS", "/", FROM_APP), "200", ALLOWS_APP}, // not a preflight
        {PREFLIGHT("PUT", "/", ""), "200", NULL},               // neither
        {REQUEST("GET", "/", FROM_APP), "200", ALLOWS_APP},
        {REQUEST("GET", "/", FROM_OTHER), "200", NULL},
        {REQUEST("GET", "/", FROM_OTHER), "200", VARIES},
        {GET, "200", VARIES},
    };
    check(CONFIG("", "{name: r, " LOCAL ", " APP "}"), rows, COUNT_OF(rows));
}

static void origins_match_as_a_whole(void **state)
{
#define ALLOWED(origin)                                    \
    {REQUEST("GET", "/", "Origin: " origin "\r\n"), "200", \
     "\r\nAccess-Control-Allow-Origin: " origin "\r\n"}
#define FOREIGN(origin) {REQUEST("GET", "/", "Origin: " origin "\r\n"), "200", NULL}
    static const struct row rows[] = {
        ALLOWED("https://app.test"),
        ALLOWED("https://a.wild.test"),
        ALLOWED("https://a-1.b.wild.test"),
        ALLOWED("http://[::1]:3000"),
        FOREIGN("http://app.test"),
        FOREIGN("https://app.test:8443"),
        FOREIGN("https://app.test.other.test"),
        FOREIGN("https://wild.test"),
        FOREIGN("https://.wild.test"),
        FOREIGN("https://notwild.test"),
        FOREIGN("http://ab.wild.test"),
        FOREIGN("https://a.wild.test:8443"),
        FOREIGN("https://other.test/.wild.test"),
        FOREIGN("https://*.wild.test"),
        FOREIGN("null"),
        FOREIGN(""),
        FOREIGN("https://app.test\r\nOrigin: https://other.test"),
        {REQUEST("GET", "/any", FROM_OTHER), "200", "\r\nAccess-Control-Allow-Origin: *\r\n"},
        {REQUEST("GET", "/any", ""), "200", "\r\nAccess-Control-Allow-Origin: *\r\n"},
    };
    check(CONFIG("", "{name: any, paths: /any, " LOCAL ", cors: {origins: '*'}},"
                     "{name: r, " LOCAL ", cors: {origins: ['https://App.test',"
                     " 'https://*.wild.test', 'http://[::1]:3000']}}"),
          rows, COUNT_OF(rows));
}

static void lists_narrow_a_preflight(void **state)
{
    static const struct row rows[] = {
        {PREFLIGHT("PURGE", "/", FROM_APP ANNOUNCES("x-a")), "204",
         "\r\nAccess-Control-Allow-Credentials: true\r\nAccess-Control-Allow-Methods: GET, "
         "PURGE\r\n"
         "Access-Control-Allow-Headers: x-a\r\nAccess-Control-Max-Age: 0\r\n"},
        {PREFLIGHT("HEAD", "/", FROM_APP), "204", ALLOWS_APP},
        {PREFLIGHT("POST", "/", FROM_APP), "403", NULL},
        {PREFLIGHT("GET", "/", FROM_APP ANNOUNCES("x-a, x-c")), "403", NULL},
        {PREFLIGHT("GET", "/", FROM_APP ANNOUNCES("x-a") ANNOUNCES("x-c")), "403", NULL},
        {REQUEST("GET", "/", FROM_APP), "200",
         "\r\nAccess-Control-Allow-Credentials: true\r\nAccess-Control-Expose-Headers: A, B\r\n"},
    };
    struct stream_rig rig;
    rig_open_as(&rig, CONFIG("", "{name: r, " LOCAL ", cors: {origins: 'https://app.test',"
                                 " credentials: on, methods: [GET, PURGE], headers: [X-A, X-B],"
                                 " expose-headers: [A, B], max-age: 0s}}"));
    check_rows(&rig, rows, COUNT_OF(rows));
    rig_change_to(&rig, CONFIG("", "{name: r, " LOCAL ", " APP "}"));
    char request[8192];
    snprintf(request, sizeof(request), PREFLIGHT("GET", "/", FROM_APP ANNOUNCES("%0*d")), 4094, 0);
    check_rows(&rig, &(struct row){request, "204", ALLOWS_APP}, 1);
    snprintf(request, sizeof(request), PREFLIGHT("GET", "/", FROM_APP ANNOUNCES("%0*d")), 4095, 0);
    check_rows(&rig, &(struct row){request, "403", NULL}, 1);
    rig_close(&rig);
}

static void a_preflight_takes_the_route_of_its_request(void **state)
{
#define AGE(seconds) "cors: {origins: 'https://app.test', max-age: " seconds "s"
    static const struct row rows[] = {
        {PREFLIGHT("PURGE", "/", FROM_APP), "204", "Methods: PURGE\r\nAccess-Control-Max-Age: 1\r"},
        {PREFLIGHT("PUT", "/", FROM_APP ANNOUNCES("a,x-version")), "204", "Max-Age: 2\r"},
        {PREFLIGHT("PUT", "/cookie", FROM_APP), "204", "Max-Age: 3\r"},
        {PREFLIGHT("PUT", "/", FROM_APP), "204", "Max-Age: 4\r"},
        {PREFLIGHT("DELETE", "/", FROM_APP), "403", NULL},
        {PREFLIGHT("PUT", "/plain", FROM_APP), "202", NULL},
        {PREFLIGHT("PUT", "/plain", FROM_APP ANNOUNCES("x-key")), "202", NULL},
        {PREFLIGHT("DELETE", "/plain", FROM_APP), "202", NULL},
    };
    check(CONFIG(
              "",
              "{name: a, methods: purge, " LOCAL ", " AGE(
                  "1") "}},"
                       "{name: b, headers: [{name: X-Version, value: '2'}], " LOCAL ", " AGE(
                           "2") "}},"
                                "{name: c, paths: /cookie, cookies: [{name: c}], " LOCAL ", " AGE(
                                    "3") ", credentials: on}},"
                                         "{name: d, methods: DELETE, " LOCAL "},"
                                         "{name: e, headers: [{name: X-Key, value: k}], " LOCAL "},"
                                         "{name: f, paths: /plain, respond: {status: 202}},"
                                         "{name: g, " LOCAL ", " AGE("4") "}}"),
          rows, COUNT_OF(rows));
}

static void own_errors_are_readable(void **state)
{
    static const struct row rows[] = {
        {PREFLIGHT("PUT", "/", FROM_APP), "204", ALLOWS_APP},
        {REQUEST("GET", "/", FROM_APP), "503", ALLOWS_APP},
        {REQUEST("GET", "/", FROM_APP), "429", ALLOWS_APP},
        {PREFLIGHT("PUT", "/", FROM_APP), "204", ALLOWS_APP},
        {REQUEST("GET", "/dead", FROM_APP), "502", ALLOWS_APP},
    };
    check(CONFIG("rate-limits: [{name: one, rate: 1/h}]\n"
                 "authentication: [{name: sso, forward: {backend: dead, path: /}}]\n",
                 "{name: a, paths: /dead, backend: dead, " APP "},"
                 "{name: b, backend: app, rate-limits: one, authentication: sso, " APP "}"),
          rows, COUNT_OF(rows));
}

static void the_servers_headers_are_replaced_also_in_cache_hits(void **state)
{
    static const struct row hits[] = {
        {REQUEST("GET", "/", FROM_APP), "200", ALLOWS_APP},
        {REQUEST("GET", "/", FROM_OTHER), "200", NULL},
        {GET, "200", VARIES},
        {REQUEST("GET", "/", FROM_APP "If-None-Match: \"1\"\r\n"), "304", ALLOWS_APP},
    };
    struct stream_rig rig;
    rig_open_as(&rig,
                CONFIG("cache: {memory: 16MiB}\n", "{name: r, backend: app, cache: on, " APP "}"));
    struct call call = call_begin(&rig, REQUEST("POST", "/a", FROM_APP "Content-Length: 0\r\n"));
    rig_say(call.server, RESPONSE("200 OK", "access-control-allow-origin: *\r\n"
                                            "Access-Control-Allow-Credentials: true\r\n"
                                            "Access-Control-Expose-Headers: A\r\n"
                                            "Vary: Accept, origin\r\n"));
    rig_hear(
        call.client,
        RESPONSE(
            "200 OK",
            "Vary: Accept, origin\r\nCache-Status: weir; fwd=method; fwd-status=200" ALLOWS_APP));
    call_again(call, GET);
    call_respond(call, RESPONSE("200 OK", "Access-Control-Allow-Origin: *\r\nETag: \"1\"\r\n"
                                          "Cache-Control: max-age=3600\r\n"));
    check_rows(&rig, hits, COUNT_OF(hits));
    call_close(call);
    rig_close(&rig);
}

static void the_origin_check_refuses_other_pages(void **state)
{
#define SITE(value) "Sec-Fetch-Site: " value "\r\n"
    static const struct row rows[] = {
        {REQUEST("POST", "/a", ""), "200", NULL},
        {REQUEST("POST", "/a", SITE("same-origin") "Origin: null\r\n"), "200", NULL},
        {REQUEST("POST", "/a", SITE("none")), "200", NULL},
        {REQUEST("POST", "/a", SITE("same-site") "Origin: http://h\r\n"), "403", NULL},
        {REQUEST("DELETE", "/a", SITE("cross-site")), "403", NULL},
        {REQUEST("GET", "/a", SITE("cross-site") FROM_OTHER), "200", NULL},
        {REQUEST("HEAD", "/a", SITE("cross-site")), "200", NULL},
        {REQUEST("OPTIONS", "/a", SITE("cross-site")), "200", NULL},
        {REQUEST("POST", "/a", "Origin: http://h\r\n"), "200", NULL},
        {REQUEST("POST", "/a", "Origin: https://h\r\n"), "200", NULL},
        {"POST /a HTTP/1.1\r\nHost: H:443\r\nOrigin: https://h\r\n\r\n", "200", NULL},
        {REQUEST("POST", "/a", "Origin: http://h:81\r\n"), "403", NULL},
        {REQUEST("POST", "/a", "Origin: file://h\r\n"), "403", NULL},
        {REQUEST("POST", "/a", "Origin: null\r\n"), "403", NULL},
        {REQUEST("POST", "/a", "Origin: http://h\r\n" FROM_OTHER), "403", NULL},
        {REQUEST("POST", "/A", FROM_OTHER), "403", NULL}, // another spelling
        {REQUEST("GET", "/a", WEBSOCKET FROM_OTHER), "403", NULL},
        {REQUEST("GET", "/a", WEBSOCKET "Origin: http://h\r\n"), "200", NULL},
        {REQUEST("POST", "/a", FROM_APP "X-Forwarded-Host: app.test\r\n"), "403", NULL},
        {REQUEST("POST", "/app", SITE("cross-site") FROM_APP), "200", ALLOWS_APP},
        {REQUEST("GET", "/app", WEBSOCKET FROM_APP), "200", ALLOWS_APP},
        {REQUEST("POST", "/app", SITE("cross-site") FROM_OTHER), "403", NULL},
        {REQUEST("POST", "/any", FROM_OTHER), "403", "\r\nAccess-Control-Allow-Origin: *\r\n"},
        {REQUEST("POST", "/", SITE("cross-site") FROM_OTHER), "200", NULL},
    };
    check(CONFIG("", "{name: a, paths: /a, origin-check: on, " LOCAL "},"
                     "{name: b, paths: /app, origin-check: on, " LOCAL ", " APP "},"
                     "{name: c, paths: /any, origin-check: on, " LOCAL ", cors: {origins: '*'}},"
                     "{name: d, " LOCAL "}"),
          rows, COUNT_OF(rows));
}

static void a_trusted_proxy_names_the_own_origin(void **state)
{
#define PROXY "PROXY TCP4 10.0.0.1 10.0.0.2 1000 80\r\n"
    static const struct row rows[] = {
        {PROXY REQUEST("POST", "/", FROM_APP "X-Forwarded-Host: app.test\r\n"), "200", NULL},
        {PROXY REQUEST("POST", "/", "Origin: http://h\r\n"), "200", NULL},
        {PROXY REQUEST("POST", "/", "Origin: http://h\r\nX-Forwarded-Proto: https\r\n"), "403",
         NULL},
    };
    check(RIG_HEAD "listeners: [{name: web, address: %/web, accept-proxy-protocol: '::/128',"
                   " trusted-proxies: 10.0.0.1/32}]\n"
                   "routes: [{name: r, origin-check: on, " LOCAL "}]\n",
          rows, COUNT_OF(rows));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(origins_alone_are_enough),
        cmocka_unit_test(origins_match_as_a_whole),
        cmocka_unit_test(lists_narrow_a_preflight),
        cmocka_unit_test(a_preflight_takes_the_route_of_its_request),
        cmocka_unit_test(own_errors_are_readable),
        cmocka_unit_test(the_servers_headers_are_replaced_also_in_cache_hits),
        cmocka_unit_test(the_origin_check_refuses_other_pages),
        cmocka_unit_test(a_trusted_proxy_names_the_own_origin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
