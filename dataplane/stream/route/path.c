// Compares a request's normalized path with a route's. Percent-escapes equal the bytes that they
// stand for. A run of slashes, encoded or not, equals one slash, because many servers merge them.
#include <stdio.h>
#include <stdlib.h>

#include "dataplane/stream/http/path.h"
#include "dataplane/stream/route/route_priv.h"

char *route_path_compile(const char *text)
{
    char *rule = strdup(text);
    if (!rule)
        return NULL;
    size_t size = http_remove_dot_segments((uint8_t *)rule, strlen(rule));
    size_t kept = 0;
    for (size_t i = 0; i < size; i++) {
        if (rule[i] != '/' || kept == 0 || rule[kept - 1] != '/')
            rule[kept++] = rule[i];
    }
    rule[kept] = '\0';
    return rule;
}

char *route_prefix_compile(const char *text)
{
    char *starred;
    if (asprintf(&starred, "%s**", text) < 0)
        return NULL;
    char *rule = route_path_compile(starred);
    free(starred);
    return rule;
}

// Returns the size of the slash at `at`, which may be encoded, or 0.
static size_t separator_size(struct span path, size_t at)
{
    size_t end = at;
    return at < path.size && http_decode_next(path, &end) == '/' ? end - at : 0;
}

// Returns the end of the run of separators at `at`. A "." segment can be part of it: beside an
// encoded slash, normalization does not see one.
static size_t skip_separators(struct span path, size_t at)
{
    for (size_t size; (size = separator_size(path, at)) > 0;) {
        at += size;
        size_t next = at + (at < path.size && path.data[at] == '.');
        if (next == path.size || separator_size(path, next) > 0)
            at = next;
    }
    return at;
}

static bool is_same(uint8_t a, uint8_t b, uint8_t steps)
{
    return a == b || (steps & READING_CASE && ascii_lower(a) == ascii_lower(b));
}

// Compares one byte of a rule, other than a slash, and advances both positions.
static bool byte_matches(const char **rule, struct span path, size_t *at, uint8_t steps)
{
    uint8_t wanted = (uint8_t)**rule;
    if (*at == path.size)
        return false;
    if (wanted != '%' && path.data[*at] != '%') {
        ++*rule;
        return is_same(path.data[(*at)++], wanted, steps);
    }
    size_t taken = 0;
    wanted = http_decode_next(span_of(*rule, strnlen(*rule, 3)), &taken);
    *rule += taken;
    // A rule's %2F is part of a name, as in the APIs of GitLab and RabbitMQ.
    bool separates = path.data[*at] == '/' && !(steps & READING_DECODED);
    return is_same(http_decode_next(path, at), wanted, steps) && !separates;
}

// Compares from `at` on, in every spelling.
static __attribute__((noinline)) bool rest_matches(const char *rule, struct span path, size_t at,
                                                   uint8_t steps, uint32_t *prefix_size)
{
    while (*rule && *rule != '*') {
        if (*rule != '/') {
            if (!byte_matches(&rule, path, &at, steps))
                return false;
            continue;
        }
        size_t begin = at;
        // A name in the rule may start with %2F, as RabbitMQ's default virtual host does.
        bool merges = steps & ROUTE_OWN && !(rule[1] == '%' && strncasecmp(rule + 2, "2f", 2) == 0);
        at = merges ? skip_separators(path, at) : at + (at < path.size && path.data[at] == '/');
        // `/below/*` also matches `/below`.
        if (at == begin && !(at == path.size && rule[1] == '*' && !rule[2]))
            return false;
        rule++;
    }
    if (*rule == '*')
        *prefix_size = (uint32_t)at;
    return *rule == '*' || at == path.size;
}

// Returns true if a slash before `at` cannot be the start of a run.
static bool ends_run(struct span path, size_t at)
{
    return at == path.size || path.data[at] > '/';
}

bool route_path_matches(const char *rule, struct span path, uint8_t steps, uint32_t *prefix_size)
{
    size_t at = 0;
    // Bytes above the slash stand for themselves. `%`, `*` and `.` are below it.
    while (at < path.size && path.data[at] == (uint8_t)rule[at] &&
           (path.data[at] > '/' || (path.data[at] == '/' && ends_run(path, at + 1))))
        at++;
    return (at == path.size && !rule[at]) || rest_matches(rule + at, path, at, steps, prefix_size);
}

bool route_path_next_segment(struct span path, size_t *at, struct span *segment)
{
    while (*at < path.size) {
        size_t begin = *at;
        size_t end = begin;
        uint32_t size = 0; // decoded
        uint8_t last = 0;
        for (; *at < path.size; end = *at, size++) {
            uint8_t byte = http_decode_next(path, at);
            if (byte == ';') {
                const uint8_t *slash = memchr(path.data + *at, '/', path.size - *at);
                *at = slash ? (size_t)(slash - path.data) : path.size;
            }
            if (byte == '/' || byte == '\\' || byte == ';')
                break;
            last = byte;
        }
        *segment = span_of(path.data + begin, end - begin);
        if (size > 1 || (size == 1 && last != '.'))
            return true;
    }
    return false;
}

bool route_path_has_spellings(struct span path)
{
    if (reading_is_plain(path))
        return false;
    for (size_t i = 0; i < path.size; i++) {
        uint8_t byte = path.data[i];
        if (byte == '%' || byte >= 0x80 || (byte == '/' && i > 0 && path.data[i - 1] == '/'))
            return true;
    }
    return false;
}

bool route_path_order_matters(struct span original)
{
    bool is_irregular = false;
    uint32_t last = 0; // the latest decoded bytes
    for (size_t at = 0; at < original.size;) {
        bool is_escaped = original.data[at] == '%';
        last = last << 8 | http_decode_next(original, &at);
        is_irregular |= (uint8_t)last == '/' && (is_escaped || (uint8_t)(last >> 8) == '/');
        if (is_irregular && (last & 0xffffff) == ('/' << 16 | '.' << 8 | '.'))
            return true;
    }
    return false;
}

// Returns false for a separator after an encoded one, so that a long run is searched only once.
static bool starts_run(struct span path, size_t at)
{
    at -= at > 0 && path.data[at - 1] == '.';
    return at < 3 || separator_size(path, at - 3) != 3;
}

// Reads the byte at `*at`, and returns true if the spelling has it as a percent-escape.
static bool next_is_escaped(struct span path, size_t *at, enum route_spelling spelling,
                            uint8_t *byte)
{
    size_t begin = *at;
    *byte = http_decode_next(path, at);
    bool escaped = *at > begin + 1;
    if (spelling == ROUTE_CANONICAL) {
        *at = *byte == '/' ? skip_separators(path, begin) : *at;
        return *byte == '%' && escaped;
    }
    if (spelling == ROUTE_MERGED && *byte == '/' && (!escaped || starts_run(path, begin))) {
        size_t end = skip_separators(path, begin);
        if (memchr(path.data + begin, '/', end - begin)) {
            *at = end;
            return false;
        }
    }
    return spelling == ROUTE_DECODED || spelling == ROUTE_MERGED ? escaped && *byte == '/'
                                                                 : escaped || *byte >= 0x80;
}

size_t route_path_offset(struct span path, enum route_spelling spelling, size_t offset)
{
    size_t at = 0;
    uint8_t byte;
    for (size_t size = 0; size < offset && at < path.size;)
        size += next_is_escaped(path, &at, spelling, &byte) ? 3 : 1;
    return at;
}

struct span route_path_spell(struct span path, enum route_spelling spelling, uint8_t *out)
{
    const char *digits = spelling == ROUTE_LOWER_HEX ? "0123456789abcdef" : "0123456789ABCDEF";
    size_t size = 0;
    for (size_t at = 0; at < path.size;) {
        uint8_t byte;
        if (!next_is_escaped(path, &at, spelling, &byte)) {
            out[size++] = byte;
            continue;
        }
        out[size++] = '%';
        out[size++] = (uint8_t)digits[byte >> 4];
        out[size++] = (uint8_t)digits[byte & 15];
    }
    return span_of(out, size);
}
