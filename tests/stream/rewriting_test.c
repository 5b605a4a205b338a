// Header edits, redirects and rewrites on the wire.
#include <stdio.h>
#include <string.h>

#include "tests/stream/call.h"

#define CONFIG(listener, routes)                                                          \
    RIG_HEAD "backends: [{name: app, servers: [{name: a, address: %/a}]},\n"              \
             " {name: dead, servers: [{name: x, address: %/none}]},\n"                    \
             " {name: away, servers: [{name: x, address: %/none}],\n"                     \
             "  respond: {status: 302, location: 'https://status.test/?from={host}'}}]\n" \
             "listeners: [{name: web, address: %/web, " listener "}]\nroutes: [" routes "]\n"

static void open_with(struct stream_rig *rig, const char *config)
{
    rig_open_alone(rig, NULL, NULL);
    rig_change_to(rig, config);
}

static void assert_has(const char *head, const char *text)
{
    if (!strstr(head, text))
        fail_msg("no `%s` in:\n%s", text, head);
}

static const char *local_response(const struct stream_rig *rig, const char *request)
{
    int client = rig_request(rig, request);
    const char *head = rig_read_head(client);
    close(client);
    return head;
}

static struct call forward(const struct stream_rig *rig, const char *request)
{
    struct call call = {.client = rig_request(rig, request)};
    call.server = rig_accept(rig, NULL);
    return call;
}

static void a_route_edits_after_its_listener(void **state)
{
    struct stream_rig rig;
    open_with(&rig, CONFIG("request-headers: [{name: A, value: l}, {name: B, value: l}],"
                           "response-headers: [{name: C, value: l}, {name: D, value: l}]",
                           "{name: r, backend: app, request-headers: [{name: a, value: '{route}'},"
                           " {name: B, value: '{listener}', add: on}, {name: Gone},"
                           " {name: Kept, value: '2', add: on}, {name: Who, value: '{sni}'}],"
                           " response-headers: [{name: C}, {name: Vary, value: Origin, add: on},"
                           " {name: E, value: '{backend}/{server}'}, {name: E, value: '2'}]}"));
    struct call call =
        forward(&rig, REQUEST("GET", "/", "A: c\r\nGone: c\r\nKept: 1\r\nWho: c\r\n"));
    const char *head = rig_read_head(call.server);
    assert_has(head, "\r\nKept: 1\r\n");
    assert_has(head, "\r\nB: l\r\na: r\r\nB: web\r\nKept: 2\r\n\r\n");
    assert_null(strstr(head, ": c\r\n"));
    rig_say(call.server, RESPONSE("200 OK", "C: s\r\nD: s\r\nVary: Accept\r\n"));
    rig_hear(call.client,
             RESPONSE("200 OK", "Vary: Accept\r\nD: l\r\nVary: Origin\r\nE: app/a\r\nE: 2\r\n"));
    call_close(call);
    rig_close(&rig);
}

static void local_responses_and_errors_get_the_headers(void **state)
{
    struct stream_rig rig;
    open_with(&rig,
              CONFIG("response-headers: [{name: L, value: '<{query}{header:B}>'},"
                     " {name: Id, value: 'x{request_id}'}]",
                     "{name: a, paths: /dead, backend: dead, response-headers: [{name: Cors, value:"
                     " '{header:Origin}'}, {name: Cache-Control, value: max-age=60}]},"
                     "{name: b, paths: /away, backend: away},"
                     "{name: c, paths: /t/*, respond: {status: 301, location: '//{1}.test/'}}"));
    const char *head = local_response(&rig, REQUEST("GET", "/dead?q", "Origin: o\r\n"));
    assert_has(head, "HTTP/1.1 502 ");
    assert_has(head, "\r\nL: <q>\r\n");
    assert_has(head, "\r\nCors: o\r\n");
    assert_null(strstr(head, "Cache-Control"));
    head = local_response(&rig, REQUEST("GET", "/away", "X-Request-Id: 7\r\n"));
    assert_has(head, "\r\nLocation: https://status.test/?from=h\r\n");
    assert_has(head, "\r\nId: x7\r\n");
    assert_has(local_response(&rig, REQUEST("GET", "/t/a", "")), "\r\nLocation: //a.test/\r\n");
    assert_has(local_response(&rig, REQUEST("GET", "/t/a/", "")), "HTTP/1.1 400 ");
    head = local_response(&rig, REQUEST("GET", "/unrouted", ""));
    assert_has(head, "HTTP/1.1 404 ");
    assert_int_equal(strcspn(strstr(head, "Id: x"), "\r"), strlen("Id: x") + 32);
    head = local_response(&rig, REQUEST("GET", "/?q", "Bad header\r\n"));
    assert_has(head, "HTTP/1.1 400 ");
    assert_has(head, "\r\nL: <>\r\n");
    rig_close(&rig);
}

static void a_value_may_have_8_kib(void **state)
{
    static char config[20000];
    static char value[8193];
    memset(value, 'v', sizeof(value) - 1);
    const char *pattern = CONFIG("backend: app, request-headers: [{name: A, value: &v @}],"
                                 "response-headers: [{name: A, value: *v}]",
                                 "");
    const char *mark = strchr(pattern, '@');
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    for (const char *last = "xy"; *last; last++) { // a reload sees a change in the last byte
        value[sizeof(value) - 2] = *last;
        snprintf(config, sizeof(config), "%.*s%s%s", (int)(mark - pattern), pattern, value,
                 mark + 1);
        rig_change_to(&rig, config);
        struct call call = forward(&rig, GET);
        assert_has(rig_read_head(call.server), value);
        rig_say(call.server, RESPONSE("200 OK", "Connection: close\r\n"));
        assert_has(rig_read_head(call.client), value);
        call_close(call);
    }
    rig_close(&rig);
}

static void a_rewrite_is_undone_in_the_response(void **state)
{
    struct stream_rig rig;
    open_with(&rig, CONFIG("", "{name: a, path-regex: '^/u/([a-z]+)/(.*)', backend: app,"
                               " rewrite: {path: '/home/{2}', host: '{1}.inside'}},"
                               "{name: b, paths: /v1/*, backend: app,"
                               " rewrite: {path: /, keep-location: on}},"
                               "{name: c, backend: app, rewrite: {path: '/t/{header:A}'}}"));
    struct call call = forward(&rig, REQUEST("GET", "/u/ann/a?q", ""));
    assert_has(rig_read_head(call.server), "GET /home/a?q HTTP/1.1\r\nHost: ann.inside\r\n");
    rig_say(call.server, RESPONSE("302 Found", "Refresh: 1; url=/home/c\r\nContent-Location: /x\r\n"
                                               "Location: http://ann.inside/home/a/\r\n"));
    rig_hear(call.client,
             RESPONSE("302 Found", "Content-Location: /x\r\nLocation: http://h/u/ann/a/\r\n"
                                   "Refresh: 1; url=/u/ann/c\r\n"));
    call_again(call, REQUEST("GET", "/v1/a", ""));
    rig_say(call.server, RESPONSE("302 Found", "Location: /b\r\n"));
    rig_hear(call.client, RESPONSE("302 Found", "Location: /b\r\n"));
    assert_has(local_response(&rig, REQUEST("GET", "/", "A: ..\r\n")), "HTTP/1.1 400 ");
    call_close(call);
    rig_close(&rig);
}

static void a_preserved_target_is_sent_as_it_came(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    rig_change_to(&rig,
                  CONFIG("backend: app", "{name: a, paths: /private/*, respond: {status: 403}},"
                                         "{name: b, methods: GET, preserve-target: on,"
                                         " backend: app}"));
    struct call call = forward(&rig, REQUEST("GET", "/b//./k/../e?s=/../", ""));
    assert_has(rig_read_head(call.server), "GET /b//./k/../e?s=/../ HTTP/1.1\r\n");
    call_respond(call, OK_EMPTY);
    rig_say(call.client, REQUEST("GET", "/%7e%41%2f?", ""));
    assert_has(rig_read_head(call.server), "GET /%7e%41%2f? HTTP/1.1\r\n");
    call_respond(call, OK_EMPTY);
    rig_say(call.client, REQUEST("DELETE", "/b/../%41", ""));
    assert_has(rig_read_head(call.server), "DELETE /A HTTP/1.1\r\n");
    call_respond(call, OK_EMPTY);
    assert_has(local_response(&rig, REQUEST("GET", "/b/../private/x", "")), "HTTP/1.1 403 ");
    assert_has(local_response(&rig, REQUEST("GET", "/private/../x", "")), "HTTP/1.1 400 ");
    call_close(call);
    rig_close(&rig);
}

static void conditions_ignore_case_on_request(void **state)
{
    struct stream_rig rig;
    open_with(&rig,
              CONFIG("", "{name: a, headers: [{name: A, value: Yes}], respond: {status: 201}},"
                         "{name: b, headers: [{name: A, value: Yes, ignore-case: on}],"
                         " respond: {status: 202}},"
                         "{name: c, query-params: [{name: q, value: Yes, ignore-case: on}],"
                         " respond: {status: 203}}"));
    assert_has(local_response(&rig, REQUEST("GET", "/", "a: Yes\r\n")), "HTTP/1.1 201 ");
    assert_has(local_response(&rig, REQUEST("GET", "/", "a: yES\r\n")), "HTTP/1.1 202 ");
    assert_has(local_response(&rig, REQUEST("GET", "/?q=y%45s", "")), "HTTP/1.1 203 ");
    assert_has(local_response(&rig, REQUEST("GET", "/?Q=yes", "a: no\r\n")), "HTTP/1.1 404 ");
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_route_edits_after_its_listener),
        cmocka_unit_test(local_responses_and_errors_get_the_headers),
        cmocka_unit_test(a_value_may_have_8_kib),
        cmocka_unit_test(a_rewrite_is_undone_in_the_response),
        cmocka_unit_test(a_preserved_target_is_sent_as_it_came),
        cmocka_unit_test(conditions_ignore_case_on_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
