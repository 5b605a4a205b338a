#include "tests/test.h"

#include <ctype.h>
#include <stdio.h>

#include "dataplane/stream/http/parse.h"
#include "tests/unit/base/config/texts.h"
#include "tests/unit/dataplane/stream/cache/rules/scene.h"

struct parsed {
    struct http_message message;
    struct http_field fields[CACHE_HEAD_FIELDS_MAX + 16];
    char text[1 << 16];
};

struct scene scene;

static const struct http_limits limits = {.start_line_bytes = HTTP_HEAD_SIZE_MAX,
                                          .head_bytes = HTTP_HEAD_SIZE_MAX};

// Parses the concatenation of `parts`, which ends with NULL.
static const struct http_message *parse(struct http_parser *parser, const char *const *parts)
{
    static struct parsed ring[8];
    static size_t next;
    struct parsed *parsed = &ring[next++ % COUNT(ring)];
    char *end = parsed->text;
    for (; *parts; parts++) {
        for (const char *at = *parts; *at; at++) {
            assert_true(end + 5 < parsed->text + sizeof(parsed->text));
            if (*at != '|')
                *end++ = *at;
            else if (end[-1] != '\n')
                end = stpcpy(end, "\r\n");
        }
    }
    end = stpcpy(end, "\r\n");
    http_message_init(&parsed->message, parsed->fields, COUNT(parsed->fields));
    if (http_parse(parser, span_of(parsed->text, (size_t)(end - parsed->text)), &parsed->message) !=
        HTTP_DONE)
        fail_msg("not a valid head: %s", parsed->text);
    return &parsed->message;
}

const struct http_message *request_of(const char *text)
{
    char line[20000] = "GET /";
    size_t size = strcspn(text, "|");
    if (text[strcspn(text, " :")] == ' ') {
        snprintf(line, sizeof(line), "%.*s", (int)size, text);
        text += size;
    }
    bool has_host = strncmp(text, "Host:", 5) == 0 || strstr(text, "|Host:");
    struct http_parser parser;
    http_parser_init(&parser, HTTP_REQUEST, &limits);
    return parse(&parser, (const char *[]){line, " HTTP/1.1|", has_host ? "" : "Host: a.test|",
                                           text, "|", NULL});
}

const struct http_message *response_of(const char *text, enum http_method method)
{
    bool framed = strstr(text, "Content-Length") || strstr(text, "Transfer-Encoding") ||
                  strncmp(text, "304", 3) == 0 || strncmp(text, "204", 3) == 0;
    struct http_parser parser;
    http_parser_init_response(&parser, method, &limits);
    return parse(&parser, (const char *[]){"HTTP/1.1 ", isdigit(text[0]) ? "" : "200 OK|", text,
                                           framed ? "|" : "|Content-Length: 10|", NULL});
}

const struct config_http_route *route_of(const char *keys)
{
    static struct {
        char keys[512];
        struct config *config;
    } known[128];
    size_t at = 0;
    keys = keys ? keys : "backend: b, cache: on";
    while (known[at].config && strcmp(known[at].keys, keys) != 0)
        assert_true(++at < COUNT(known));
    if (!known[at].config) {
        char text[1024];
        snprintf(known[at].keys, sizeof(known[at].keys), "%s", keys);
        snprintf(text, sizeof(text),
                 "stream: {cores: 0}\ncache: {}\nbackends: [{name: b}, {name: c}]\n"
                 "listeners: [{name: l, address: ':80'}]\nroutes: [{name: r, %s}]",
                 keys);
        known[at].config = read_valid(text);
    }
    return &known[at].config->http_routes[0];
}

const struct config_http_route *route_with(const char *cache_keys)
{
    char keys[512];
    snprintf(keys, sizeof(keys), "backend: b, cache: {%s}", cache_keys ? cache_keys : "");
    return route_of(keys);
}

struct cache_request request_on(const struct config_http_route *route, const char *text,
                                uint32_t flags)
{
    struct cache_request request;
    cache_request_init(&request, request_of(text), route, flags, NULL);
    return request;
}

enum cache_reason store(const char *cache_keys, const char *request, const char *response)
{
    scene.request = request_on(route_with(cache_keys), request, 0);
    scene.exchange = (struct cache_exchange){
        .request = &scene.request,
        .response = response_of(response, scene.request.message->method),
        .request_ms = NOON_MS,
        .response_ms = NOON_MS,
    };
    enum cache_reason reason = cache_entry_build(&scene.entry, &scene.exchange);
    scene.stored = (struct cache_stored){&scene.entry.meta, scene.entry.content.head};
    return reason;
}

const char *lines_of(struct span text)
{
    static char lines[1 << 16];
    size_t size = 0;
    assert_true(text.size < sizeof(lines));
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] != '\r')
            lines[size++] = (char)(text.data[i] == '\n' ? '|' : text.data[i]);
    }
    lines[size] = '\0';
    return lines;
}
