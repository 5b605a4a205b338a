// One request takes each kind of move. What its client sent, and what must happen only once,
// survive all of them.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/keys/signature.h"
#include "tests/stream/content.h"
#include "tests/test.h"

#define SECRET "0123456789abcdef"
#define TAG    "W/\"1-weir-gzip\""
#define CHUNK  "1\r\nx\r\n"
#define GUARDS "authentication: [links], rate-limits: [ten],"
#define FORWARDS                                                         \
    GUARDS "timeout: 60s, mirror: {backend: shadow}, compression: on,\n" \
           " request-headers: [{name: Sent, value: '{original_target}'}],"
#define SITE(keys) "{name: site, paths: [/Own], " keys "}"
#define NEXT(name) "{name: next, paths: [/next], " FORWARDS "backend: " name "},"

enum {
    SERVER_APP, // of both `blue` and `green`
    SERVER_MIRROR
};

struct move {
    const char *routes;
    const char *response;     // of the first server, if that moves the request
    const char *newer_routes; // replace `routes` while the request is queued; or NULL
    const char *path;         // that the last server gets
    long left_ms;             // of the deadline, for that server
    uint32_t other_left;      // of the limit that only the route of a reading has
};

static const struct move hop = {
    .routes = "{name: lower, paths: [/own], authentication: [links], rate-limits: [ten, other],"
              " backend: green}," SITE(FORWARDS "backend: green"),
    .path = "/Own",
    .left_ms = 60000,
    .other_left = 9};
static const struct move reroute = {
    .routes = NEXT("green") SITE(GUARDS "reroute: /next"), .path = "/next", .left_ms = 60000};
// The last route's timeout counts from the end of an earlier response.
static const struct move error_page = {
    .routes =
        NEXT("green") SITE(FORWARDS "backend: blue, error-pages: [{status: 404, reroute: /next,"
                                    " keep-status: off, intercept: on}]"),
    .response = "404 Not Found",
    .path = "/next",
    .left_ms = 60000};
static const struct move accel_redirect = {.routes = NEXT("green")
                                               SITE(FORWARDS "backend: blue, accel-redirect: on"),
                                           .response = "200 OK\r\nX-Accel-Redirect: /next",
                                           .path = "/next",
                                           .left_ms = 60000};
static const struct move restart = {.routes = SITE(FORWARDS "backend: blue"),
                                    .newer_routes = SITE(FORWARDS "backend: green"),
                                    .path = "/Own",
                                    .left_ms = 59000};
static const struct move reroute_and_restart = {.routes =
                                                    NEXT("blue") SITE(GUARDS "reroute: /next"),
                                                .newer_routes = SITE(FORWARDS "backend: green"),
                                                .path = "/Own",
                                                .left_ms = 59000};

static char target[256], id[64];
static int client, server;

static void configure(const char *routes, const char *blue_state)
{
    rig_configure(&rig,
                  "node: {name: test}\nstream: {cores: [0], connections: 256, memory: 8MiB,\n"
                  " access-log: {path: %%/log, format: '{target} {request_id} {status}'}}\n"
                  "rate-limits: [{name: ten, key: address, rate: 10/d},\n"
                  "  {name: other, key: address, rate: 10/d}]\n"
                  "authentication: [{name: links, signed-url: {file: %%/keys, single-use: on}}]\n"
                  "backends: [{name: blue, max-connections: 1, queue-timeout: 10s,\n"
                  "   servers: [{name: a, address: %%/a, %s}]},\n"
                  "  {name: green, servers: [{name: a, address: %%/a}]},\n"
                  "  {name: shadow, servers: [{name: b, address: %%/b}]}]\n"
                  "listeners: [{name: web, address: %%/web}]\n"
                  "routes: [{name: held, paths: [/held], backend: blue}, %s]\n",
                  blue_state, routes);
}

static int send_request(void)
{
    return rig_requestf(&rig,
                        "GET %s HTTP/1.1\r\nHost: h\r\nAccept-Encoding: gzip\r\n"
                        "If-None-Match: " TAG "\r\nMark: own\r\n\r\n",
                        target);
}

static int set_up(void **state)
{
    rig_clock_stop();
    rig_open_as(&rig, RIG_HEAD "listeners: [{name: web, address: %/web}]\n");
    rig_write_file(&rig, "keys", "k:" SECRET "\n");
    char message[128], hex[DIGEST_TEXT_SIZE];
    snprintf(message, sizeof(message), "GET\nh\n/Own?expires=%ld&key-id=k", time(NULL) + 600);
    const struct span line = span_of_string(message);
    const struct digest mac = digest_hmac_lines(span_of_string(SECRET), &line, 1);
    snprintf(target, sizeof(target), "%s&signature=%s", strchr(message, '/'),
             digest_format(&mac, hex));
    return chdir(rig.folder);
}

static int tear_down(void **state)
{
    close(client);
    close(server);
    RIG_AWAIT(rig_count(&rig, STREAM_LISTENER, LEDGER_LISTENER) == 0);
    return content_close(state);
}

static int receive_at(uint32_t index)
{
    int fd = rig_accept_at(&rig, index);
    content_read_head(fd);
    return fd;
}

static void receive_copy(void)
{
    int mirror = receive_at(SERVER_MIRROR);
    snprintf(id, sizeof(id), "%s", content_header("X-Request-Id"));
    assert_int_equal(strlen(id), 32);
    content_respond(mirror, "200 OK");
}

// The request waits for `blue` for one second, until a reload drains that and leads to `green`.
static void queue_and_reload(const struct move *move)
{
    int holder = content_request("GET /held", ""), holders_server = receive_at(SERVER_APP);
    client = send_request();
    RIG_AWAIT(rig_count(&rig, STREAM_BACKEND_WAITING, LEDGER_BACKEND) == 1);
    rig_outlast_ms(&rig, 800);
    receive_copy();
    configure(move->newer_routes, "state: drain");
    rig_outlast_ms(&rig, 200);
    RIG_AWAIT(rig_count(&rig, STREAM_BACKEND_WAITING, LEDGER_BACKEND) == 0);
    content_respond(holders_server, "200 OK");
    assert_int_equal(content_finish(holder), 200);
}

// Takes the request to its last server, which must get what the client sent.
static void make_move(const struct move *move)
{
    configure(move->routes, "");
    if (move->newer_routes) {
        queue_and_reload(move);
    } else {
        client = send_request();
        rig_outlast_ms(&rig, 1000);
        receive_copy();
    }
    if (move->response)
        content_respond(receive_at(SERVER_APP), move->response);
    server = receive_at(SERVER_APP);
    assert_memory_equal(received.head + strlen("GET "), move->path, strlen(move->path));
    assert_string_equal(content_header("Sent"), target);
    assert_string_equal(content_header("Mark"), "own");
    assert_non_null(strstr(content_header("If-None-Match"), "\"1\""));
    assert_string_equal(content_header("X-Request-Id"), id);
    long left_ms = strtol(content_header("X-Envoy-Expected-Rq-Timeout-Ms"), NULL, 10);
    assert_in_range(left_ms, move->left_ms - 200, move->left_ms + 200);
}

static uint32_t count_in_log(const char *wanted)
{
    char line[512];
    uint32_t count = 0;
    FILE *log = fopen("log", "r");
    assert_non_null(log);
    while (fgets(line, sizeof(line), log))
        count += strstr(line, wanted) != NULL;
    fclose(log);
    return count;
}

// A second request with the signature is refused, and is logged after the first.
static void expect_once(const struct move *move, int status)
{
    assert_int_equal(rig_rate_limit_remaining(&rig, 0, "::", false), 9);
    if (move->other_left > 0)
        assert_int_equal(rig_rate_limit_remaining(&rig, 1, "::", false), move->other_left);
    rig_outlast_ms(&rig, 1000);
    assert_false(rig_is_readable(rig.servers[SERVER_MIRROR], 0));
    assert_int_equal(content_finish(send_request()), 403);
    rig_outlast_ms(&rig, 1000);
    RIG_AWAIT(count_in_log(" 403") == 1);
    char end[128];
    snprintf(end, sizeof(end), "%s %d", id, status);
    assert_int_equal(count_in_log(id), 1);
    assert_int_equal(count_in_log(end), 1);
    assert_int_equal(count_in_log("/Own?"), 2);
}

static void state_survives(void **state)
{
    make_move(*state);
    rig_say(server, "HTTP/1.1 304 Not Modified\r\nETag: \"1\"\r\n\r\n");
    assert_int_equal(content_read_head(client), 304);
    assert_string_equal(content_header("ETag"), TAG);
    expect_once(*state, 304);
}

static uint32_t old_generations(void)
{
    uint32_t count = 0;
    for (const struct generation_holders *it = streams_generations(rig.streams)->next; it;
         it = it->next)
        count += it->workers;
    return count;
}

static void state_survives_a_migration_too(void **state)
{
    const struct move *move = *state;
    make_move(move);
    rig_say(server, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
    assert_int_equal(content_read_head(client), 200);
    configure(move->newer_routes ? move->newer_routes : move->routes, "weight: 2");
    RIG_AWAIT(old_generations() == 0);
    rig_relay(server, client, CHUNK "0\r\n\r\n");
    expect_once(move, 200);
}

int main(void)
{
#define TEST(test, move) {#test ": " #move, test, set_up, tear_down, (void *)(uintptr_t)&(move)}
#define TESTS(move)      TEST(state_survives, move), TEST(state_survives_a_migration_too, move)
    const struct CMUnitTest tests[] = {
        TESTS(hop),        TESTS(reroute),
        TESTS(error_page), TESTS(accel_redirect),
        TESTS(restart),    TESTS(reroute_and_restart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
