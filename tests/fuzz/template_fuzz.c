// Any bytes as a template, a line feed, and a request. Whatever the two are, a value is one line, a
// redirect that starts with a path names no host, and a rewritten target can be serialized.
// The template also serves as the value of a map, and as a Set-Cookie header.
#include <stdlib.h>

#include "base/check.h"
#include "dataplane/stream/http/parse.h"
#include "dataplane/stream/http/path.h"
#include "dataplane/stream/route/location.h"
#include "dataplane/stream/route/matcher.h"
#include "dataplane/stream/route/set_cookie.h"
#include "tests/fuzz/fuzz.h"

static struct span lookup(void *context, enum variable variable,
                          char buffer[static VARIABLE_VALUE_SIZE])
{
    return *(const struct span *)context;
}

static void check_value(const struct text_template *template, const char *source, struct span value)
{
    if (template->kind == TEMPLATE_SUBJECT || template->kind == TEMPLATE_TEXT)
        return; // nothing is escaped
    bool is_url = template->kind >= TEMPLATE_URL;
    for (size_t i = 0; i < value.size; i++) {
        uint8_t byte = value.data[i];
        bool is_unsafe = (byte < ' ' && byte != '\t') || (is_url && (byte == ' ' || byte == '#'));
        CHECK(!is_unsafe || (byte != 0 && strchr(source, byte)));
    }
    if (template->kind == TEMPLATE_URL && !template->names_host)
        CHECK(value.size < 2 || memcmp(value.data, "//", 2) != 0);
    if (template->kind == TEMPLATE_TARGET && template->variables) {
        const uint8_t *query = memchr(value.data, '?', value.size);
        struct span path = span_of(value.data, query ? (size_t)(query - value.data) : value.size);
        CHECK(path.data[0] == '/' && !span_has_text(path, "/../"));
    }
}

static void expand_all(const char *source, const struct template_input *input)
{
    static uint8_t buffer[4096];
    char *patterns[] = {(char[]){"(.)(?<name>.*)"}};
    const struct config_http_route route = {.patterns = patterns, .pattern_count = 1};
    for (enum template_kind kind = TEMPLATE_HEADER; kind <= TEMPLATE_HOST; kind++) {
        char errbuf[TEMPLATE_ERRBUF_SIZE];
        struct text_template *template;
        if (template_compile(source, kind, &route, &template, errbuf)) {
            CHECK(strchr(errbuf, '\n'));
            continue;
        }
        CHECK(template->variables == template_variables(source));
        struct byte_writer out = {.data = buffer, .capacity = sizeof(buffer)};
        if (input && template_expand(template, input, &out))
            check_value(template, source, span_of(out.data, out.size));
        free(template);
    }
}

static void expand_through_map(char *source, const struct template_input *input)
{
    static uint8_t buffer[4096];
    struct config_map_entry entry = {.regex = (char[]){"(.)(?<name>.*)"}, .value = source};
    struct config_map map = {
        .name = "m", .from = (char[]){"{target}"}, .entries = &entry, .entry_count = 1};
    char errbuf[TEMPLATE_ERRBUF_SIZE];
    struct text_template *template;
    if (strstr(source, "{map:") || template_compile_map_value(&map, 0, &template, errbuf))
        return;
    free(template);
    struct maps maps;
    CHECK(maps_init(&maps, &(struct config){.maps = &map, .map_count = 1}, errbuf) == ERROR_NONE);
    struct matcher *matcher = matcher_create(&maps);
    for (enum template_kind kind = TEMPLATE_HEADER; matcher && kind <= TEMPLATE_HOST; kind++) {
        CHECK(template_compile("{map:m}", kind, NULL, &template, errbuf) == ERROR_NONE);
        template->names_host = strncmp(source, "//", 2) == 0;
        struct byte_writer out = {.data = buffer, .capacity = sizeof(buffer)};
        if (matcher_expand(matcher, template, input, &out))
            check_value(template, source, span_of(out.data, out.size));
        free(template);
    }
    matcher_destroy(matcher);
    maps_fini(&maps);
}

static void edit_cookie(struct span header)
{
    uint8_t buffer[512];
    const struct set_cookie_changes changes = {.flags.secure = CONFIG_COOKIE_FLAG_ON,
                                               .sets_domain = true};
    struct byte_writer out = {.data = buffer, .capacity = sizeof(buffer)};
    set_cookie_write(header, &changes, &out);
    if (out.failed)
        return;
    struct span edited = span_of(buffer, out.size);
    const struct set_cookie before = set_cookie_parse(header), after = set_cookie_parse(edited);
    CHECK(span_equal(before.name, after.name) && span_equal(before.path, after.path));
    CHECK(!after.domain.data && span_has_text(edited, "; Secure"));
}

// The template's text also serves as a server's Location and Refresh.
static void map_back(struct span url, const struct http_message *request)
{
    uint8_t buffer[512];
    struct span path = http_path(request);
    const struct location_map map = {
        .client = {.authority = http_part(request, request->authority), .path = path},
        .server = {.authority = span_of_string("inside"), .path = span_of_string("/in/a")},
        .kept_size = path.size,
    };
    struct byte_writer out = {.data = buffer, .capacity = sizeof(buffer)};
    if (location_map_url(&map, url, &out))
        CHECK(out.size < 2 || memcmp(buffer, "//", 2) != 0 || memcmp(url.data, "//", 2) == 0);
    out = (struct byte_writer){.data = buffer, .capacity = sizeof(buffer)};
    location_map_refresh(&map, url, &out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size > 0 ? memchr(data, '\n', size) : NULL;
    if (!end)
        return 0;
    char *source = calloc((size_t)(end - data) + 1, 1);
    struct span rest = span_of(end + 1, size - (size_t)(end + 1 - data));
    uint8_t *head = malloc(rest.size + 1);
    CHECK(source && head);
    memcpy(source, data, (size_t)(end - data));
    memcpy(head, rest.data, rest.size);
    const struct http_limits limits = {.start_line_bytes = 1024, .head_bytes = 2048};
    struct http_parser parser;
    struct http_field fields[16];
    struct http_message request;
    http_parser_init(&parser, HTTP_REQUEST, &limits);
    http_message_init(&request, fields, 16);
    if (http_parse(&parser, span_of(head, rest.size), &request) == HTTP_DONE &&
        http_normalize_path(&request)) {
        uint16_t length = (uint16_t)http_path(&request).size;
        uint16_t half = length / 2;
        const struct route_captures captures = {
            .path = http_path(&request).data,
            .groups = {{1, (uint16_t)(length - 1)}, {half, (uint16_t)(length - half)}},
            .by_prefix = length % 2 == 0,
        };
        const struct template_input input = {
            .request = &request, .captures = &captures, .lookup = lookup, .context = &rest};
        expand_all(source, &input);
        expand_through_map(source, &input);
        map_back(span_of_string(source), &request);
    } else {
        expand_all(source, NULL);
    }
    edit_cookie(span_of_string(source));
    free(head);
    free(source);
    return 0;
}
