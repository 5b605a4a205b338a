// Plays seeded dialogues with and without a feature, and compares what both ends have seen.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/hash/random.h"
#include "tests/stream/content.h"
#include "tests/test.h"

#define SEEDS 4U
#define STEPS 100U
#define PICK(...)      \
    ((const char *[]){ \
        __VA_ARGS__})[random_below(&dice, sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *))]

static struct random dice;
static FILE *transcript;

static char *play(void (*dialogue)(void), uint32_t seed, const char *keys)
{
    char config[1024], *text;
    size_t size;
    (void)snprintf(
        config, sizeof(config),
        RIG_HEAD
        "cache: {memory: 8MiB}\n"
        "backends: [{name: app, servers: [{name: a, address: %%/a}]}]\n"
        "listeners: [{name: web, address: %%/web}]\n"
        "routes: [{name: plain, methods: [PATCH], backend: app}, {name: r, backend: app, %s}]\n",
        keys);
    rig_close(&rig);
    rig_open_as(&rig, config);
    dice = random_from_seed(seed);
    transcript = open_memstream(&text, &size);
    dialogue();
    assert_int_equal(fclose(transcript), 0);
    return text;
}

static void assert_transparent(void (*dialogue)(void), const char *keys)
{
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        char *without = play(dialogue, seed, "cache: off"), *with = play(dialogue, seed, keys);
        size_t at = 0;
        while (with[at] && with[at] == without[at])
            at++;
        if (with[at] != without[at])
            fail_msg("seed %u with %s:\n%.300s\nwithout:\n%.300s", seed, keys, with + at,
                     without + at);
        free(with);
        free(without);
    }
}

static void record_head(void)
{
    for (char *rest = received.head, *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (!strstr(line, "Cache-Status:") && !strstr(line, "Date:"))
            (void)fprintf(transcript, "%s\n", line);
    }
}

static void respond(int server, const char *status, const char *headers, const char *body,
                    bool is_head)
{
    char text[4096];
    (void)snprintf(text, sizeof(text),
                   "HTTP/1.1 %s X\r\nConnection: close\r\n%sContent-Length: %zu\r\n\r\n%s", status,
                   headers, strlen(body), is_head ? "" : body);
    rig_say(server, text);
    close(server);
}

// A fetch for which a later request has waited may outlive its client, so only the last one leaves.
static void respond_or_leave(int client, int server, bool is_head, bool is_last)
{
    if (random_below(&dice, 40) == 0 && is_last) { // rarely: it takes about a second
        close(client);
        rig_hear_end(server);
        return;
    }
    const char *status = PICK("200", "200", "203", "301", "302", "401", "404", "405", "410", "501");
    const char *header =
        PICK("", "", "Cache-Control: public\r\n", "Cache-Control: no-cache\r\n",
             "Set-Cookie: a=b\r\n", "Vary: Origin\r\n", "Accept-Ranges: bytes\r\n");
    respond(server, status, header, PICK("", "one", "other"), is_head);
    (void)(is_head ? content_read_head(client) : content_read(client));
    record_head();
    (void)fputs(is_head ? "" : received.body, transcript);
    close(client);
}

// As for a long poll, the server responds only when it has all requests of a step.
static void dialogue_without_lifetimes(void)
{
    for (uint32_t step = 0; step < STEPS; step++) {
        int clients[3], servers[3];
        char line[32], headers[256];
        const char *method = PICK("GET", "GET", "GET", "GET", "HEAD", "POST", "OPTIONS");
        (void)snprintf(line, sizeof(line), "%s %s", method, PICK("/", "/a?c=1&b", "/%7e"));
        size_t count = step % 10 == 0 ? 3 : 1;
        for (size_t i = 0; i < count; i++) {
            const char *condition =
                PICK("", "", "If-None-Match: \"1\"\r\n", "If-None-Match: *\r\n",
                     "If-Match: \"1\"\r\n", "If-Modified-Since: Sat, 01 Jan 2000 00:00:00 GMT\r\n",
                     "Range: bytes=1-\r\nIf-Range: \"1\"\r\n");
            (void)snprintf(headers, sizeof(headers), "X-Request-Id: 7\r\n%s%s", condition,
                           PICK("", "", "Cookie: a=b\r\n", "Authorization: a\r\n",
                                "Origin: http://o\r\n", "Cache-Control: max-stale\r\n"));
            clients[i] = content_request(line, headers);
            assert_true(rig_is_readable(rig.servers[0], 4000)); // less than a patient wait
            servers[i] = content_accept();
            record_head();
        }
        for (size_t i = 0; i < count; i++)
            respond_or_leave(clients[i], servers[i], strcmp(method, "HEAD") == 0, i + 1 == count);
    }
}

// Like many servers, it compares tags as text.
static void serve_document(const char *method, uint32_t *version)
{
    static const char *const forms[][2] = {
        {"\"", "\""}, {"W/\"", "\""}, {"v", "."}, {"\"", "-gzip\""}};
    char etag[32], headers[128], *body = content_pattern(2000);
    int server = content_accept();
    (void)snprintf(etag, sizeof(etag), "%s%u%s", forms[*version % 4][0], *version,
                   forms[*version % 4][1]);
    (void)snprintf(headers, sizeof(headers), "Content-Type: text/plain\r\nETag: %s\r\n", etag);
    bool matches = strstr(received.head, etag) != NULL;
    record_head();
    if (method[0] == 'P')
        content_respond(server, matches ? "204 X" : "412 X");
    else
        respond(server, matches ? "304" : "200", headers, body, matches || method[0] == 'H');
    *version += method[0] == 'P' && matches;
    free(body);
}

// Three clients read and write one document, each with the last tag that it got.
static void dialogue_with_conditions(void)
{
    static const char *const conditions[][3] = {
        {"GET /", "If-None-Match: ", ""},     {"GET /", "If-None-Match: \"x\", ", ", \"y\""},
        {"HEAD /", "If-None-Match: ", ""},    {"PUT /", "If-Match: ", ""},
        {"PATCH /", "If-Match: ", ", \"y\""}, {"PUT /", "If: ([", "])"}};
    char etags[3][64] = {"\"\"", "\"\"", "\"\""}, headers[256];
    for (uint32_t step = 0, version = 0; step < STEPS; step++) {
        char *etag = etags[random_below(&dice, 3)];
        const char *const *condition = conditions[random_below(&dice, 6)];
        (void)snprintf(headers, sizeof(headers),
                       "X-Request-Id: 7\r\n%s%.63s%s\r\nAccept-Encoding: %s\r\n", condition[1],
                       etag, condition[2], PICK("gzip", "br", "zstd", "identity"));
        int client = content_request(condition[0], headers);
        serve_document(condition[0], &version);
        long status = content_read_head(client);
        (void)fprintf(transcript, "%ld\n", status);
        if (status == 304)
            assert_string_equal(content_header("ETag"), etag);
        if (status == 200)
            (void)snprintf(etag, sizeof(etags[0]), "%.63s", content_header("ETag"));
        close(client);
    }
}

static void the_cache_changes_nothing_without_lifetimes_and_validators(void **unused)
{
    assert_transparent(dialogue_without_lifetimes, "cache: on");
}

static void compression_changes_no_conditional_request(void **unused)
{
    assert_transparent(dialogue_with_conditions, "compression: on");
    assert_transparent(dialogue_with_conditions, "compression: on, cache: on");
}

static void dialogue_with_writes(void)
{
    static const char *const writes[][3] = {{"MOVE /a", "Destination: /b\r\n", "204 X"},
                                            {"PUT /b", "If-Match: \"1\"\r\n", "412 X"},
                                            {"PUT /b", "", "409 X"}};
    for (size_t step = 0; step < 4; step++) {
        int client = content_request("GET /b", "");
        respond(content_accept(), "200", "Cache-Control: max-age=600\r\n", PICK("a", "b"), false);
        content_finish(client);
        (void)fputs(received.body, transcript);
        client = content_request(writes[step % 3][0], writes[step % 3][1]);
        content_respond(content_accept(), writes[step % 3][2]);
        content_read_head(client);
        close(client);
    }
}

static void a_read_after_a_move_or_a_conflict_reaches_the_server(void **unused)
{
    assert_transparent(dialogue_with_writes, "cache: on");
}

static void dialogue_with_a_range(void)
{
    int client = content_request("GET /", "Range: bytes=1-\r\nIf-Match: \"1-weir-gzip\"\r\n");
    content_respond(content_accept(), "412 X");
    assert_string_equal(content_header("If-Match"), "\"1-weir-gzip\"");
    content_finish(client);
}

static void a_range_does_not_continue_a_compressed_body(void **unused)
{
    free(play(dialogue_with_a_range, 1, "compression: on"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CONTENT_TEST(the_cache_changes_nothing_without_lifetimes_and_validators),
        CONTENT_TEST(compression_changes_no_conditional_request),
        CONTENT_TEST(a_read_after_a_move_or_a_conflict_reaches_the_server),
        CONTENT_TEST(a_range_does_not_continue_a_compressed_body),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
