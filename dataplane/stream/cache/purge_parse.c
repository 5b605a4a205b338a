#include "dataplane/stream/cache/purge_parse.h"

#include <ctype.h>
#include <stdio.h>

#include "base/bytes/span_text.h"
#include "dataplane/stream/route/route.h"

#define OPERATORS  "\\^$|?*+()[]{}" // of regular expressions, except the dot
#define SEPARATORS " \t,"
#define NOT_UNDERSTOOD                                                               \
    "is not understood; add it to `cache.tag-headers` if it names tags, or else to " \
    "`cache.harmless-headers`"

enum header_role {
    HEADER_OTHER,
    HEADER_TAGS,
    HEADER_SOFT_TAGS,
    HEADER_TAGS_OR_REGEX,
    // Each of the following may appear once.
    HEADER_TAG_REGEX,
    HEADER_URL,
    HEADER_HOST,
    HEADER_CONTENT_TYPE,
    HEADER_POOL,
    HEADER_METHOD,
    HEADER_SOFT,
    HEADER_ROLES
};

static const struct {
    const char *name;
    enum header_role role;
    bool needs_ban;
} headers[] = {
    {"Surrogate-Key", HEADER_TAGS, false},
    {"Cache-Tag", HEADER_TAGS, false},
    {"xkey", HEADER_TAGS, false},
    {"xkey-purge", HEADER_TAGS, false},
    {"xkey-softpurge", HEADER_SOFT_TAGS, false},
    {"Cache-Tags", HEADER_TAGS_OR_REGEX, false},           // Drupal
    {"Purge-Cache-Tags", HEADER_TAGS_OR_REGEX, false},     // Drupal
    {"X-Cache-Tags", HEADER_TAGS_OR_REGEX, false},         // FOSHttpCache
    {"X-Cache-Tags-Pattern", HEADER_TAGS_OR_REGEX, false}, // Proxy Cache Purge
    {"X-Magento-Tags-Pattern", HEADER_TAG_REGEX, false},
    {"X-Pool", HEADER_POOL, false}, // Magento
    {"X-Url", HEADER_URL, true},
    {"X-Host", HEADER_HOST, true},
    {"X-Content-Type", HEADER_CONTENT_TYPE, true},
    {"X-Purge-Method", HEADER_METHOD, false},
    {"Soft-Purge", HEADER_SOFT, false},
};

static const char *const subjects[HEADER_ROLES] = {
    [HEADER_TAG_REGEX] = "tags ", [HEADER_URL] = "url ",
    [HEADER_HOST] = "host (?i)",  [HEADER_CONTENT_TYPE] = "content-type: ",
    [HEADER_POOL] = "x-pool: ",
};

struct parser {
    const struct http_message *request;
    struct purge_plan *plan;
    uint8_t *buffer;
    size_t size;                      // of the output, which may exceed the buffer
    struct span values[HEADER_ROLES]; // empty: the header is absent
    struct span unknown;              // the name of a header whose purpose is not known
    bool has_hard_tags, has_soft_tags;
};

static bool is(struct span text, const char *word)
{
    return http_same(text, span_of_string(word));
}

static bool has_method(const struct http_message *request, const char *name)
{
    return span_equal(http_part(request, request->method_text), span_of_string(name));
}

bool purge_is_method(const struct http_message *request)
{
    return request->method == HTTP_METHOD_OTHER &&
           (has_method(request, "PURGE") || has_method(request, "BAN") ||
            has_method(request, "PURGEKEYS") || has_method(request, "URIBAN"));
}

static bool has_any(struct span text, const char *bytes)
{
    return span_until(text, bytes).size < text.size;
}

static void put_byte(struct parser *parser, uint8_t byte)
{
    if (parser->size < PURGE_PLAN_TEXT_MAX)
        parser->buffer[parser->size] = byte;
    parser->size++;
}

static void put(struct parser *parser, struct span text)
{
    for (size_t i = 0; i < text.size; i++)
        put_byte(parser, text.data[i]);
}

static bool refuse(struct parser *parser, const char *message)
{
    (void)snprintf(parser->plan->errbuf, ERRBUF_SIZE, "%s", message);
    return false;
}

static bool refuse_header(struct parser *parser, struct span name, const char *problem)
{
    (void)snprintf(parser->plan->errbuf, ERRBUF_SIZE, "the header %.*s %s",
                   name.size < 64 ? (int)name.size : 64, (const char *)name.data, problem);
    return false;
}

// Reducing regular expressions

// Copies the literal at the start of a regular expression. Returns false if there is none.
static bool take_literal(struct parser *parser, struct span *regex)
{
    size_t at = 0;
    while (at < regex->size) {
        bool is_escaped = regex->data[at] == '\\' && at + 1 < regex->size;
        uint8_t byte = regex->data[at + is_escaped];
        if (strchr(SEPARATORS, byte) ||
            (is_escaped ? !ispunct(byte) : strchr(OPERATORS ".", byte) != NULL))
            break;
        put_byte(parser, byte);
        at += 1U + is_escaped;
    }
    *regex = span_of(regex->data + at, regex->size - at);
    return at > 0;
}

// Takes `(^|,)a(,|$)` or `(^|,)(a|b)(,|$)`, or the same with `\s` for the commas.
static bool take_delimited_tags(struct parser *parser, struct span *regex)
{
    bool has_commas = span_take_prefix(regex, "(^|,)");
    if (!has_commas && !span_take_prefix(regex, "(^|\\s)"))
        return false;
    bool is_group = span_take_prefix(regex, "(");
    do {
        if (!take_literal(parser, regex))
            return false;
        put_byte(parser, ' ');
    } while (is_group && span_take_prefix(regex, "|"));
    return (!is_group || span_take_prefix(regex, ")")) &&
           span_take_prefix(regex, has_commas ? "(,|$)" : "(\\s|$)");
}

static bool reduce_to_tags(struct parser *parser, struct span regex)
{
    parser->plan->kind = PURGE_PLAN_TAGS;
    do {
        bool is_group = regex.size > 1 && regex.data[1] == '(' && span_take_prefix(&regex, "(");
        if (!take_delimited_tags(parser, &regex) || (is_group && !span_take_prefix(&regex, ")")))
            return false;
    } while (span_take_prefix(&regex, "|"));
    return regex.size == 0;
}

static bool reduce_to_path(struct parser *parser, struct span regex)
{
    if (!span_take_prefix(&regex, "^") || !take_literal(parser, &regex) || parser->buffer[0] != '/')
        return false;
    parser->plan->kind = is(regex, "$") ? PURGE_PLAN_PATH : PURGE_PLAN_PATH_PREFIX;
    return regex.size == 0 || is(regex, "$") || is(regex, ".*") || is(regex, ".*$");
}

// Headers

static enum header_role role_of(const struct http_message *request,
                                const struct config_route_cache *config, struct span name)
{
    for (size_t i = 0; i < COUNT_OF(headers); i++) {
        if (is(name, headers[i].name) && (!headers[i].needs_ban || has_method(request, "BAN")))
            return headers[i].role;
    }
    for (uint32_t i = 0; i < config->tag_header_count; i++) {
        if (is(name, config->tag_headers[i]))
            return HEADER_TAGS_OR_REGEX;
    }
    return HEADER_OTHER;
}

// `words` has a space after each.
static bool has_word(struct span name, const char *words)
{
    for (size_t start = 0, at = 0; at <= name.size; at++) {
        if (at < name.size && isalnum(name.data[at]))
            continue;
        for (struct span rest = span_of_string(words); rest.size > 0;) {
            if (http_same(span_cut(&rest, ' '), span_of(name.data + start, at - start)))
                return true;
        }
        start = at + 1;
    }
    return false;
}

// Returns true for a header that is no instruction: a secret, or one for tracing or from a proxy.
static bool is_harmless(const struct config_route_cache *config, struct span name)
{
    for (uint32_t i = 0; i < config->harmless_header_count; i++) {
        struct span listed = span_of_string(config->harmless_headers[i]), start = name;
        if (listed.size > 0 && listed.data[listed.size - 1] == '*' && --listed.size < name.size)
            start.size = listed.size;
        if (http_same(start, listed))
            return true;
    }
    return has_word(name, "token secret auth password signature datadog forwarded envoy ") ||
           (has_word(name, "key ") && has_word(name, "purge api access idempotency "));
}

// Without a header such as X-Ban-Regex, the request means something else.
static bool seems_to_select(struct span name)
{
    return is(name, "X-Url") ||
           has_word(name, "tag tags key keys xkey ykey surrogate regex regexp pattern wildcard "
                          "prefix purge softpurge ban invalidate invalidation flush ");
}

static bool is_ordinary(const struct http_field *field, struct span name)
{
    return field->id != HTTP_OTHER ||
           has_word(name, "accept priority dnt sec ip client "
                          "request requested correlation trace tracestate baggage b3 "
                          "newrelic amzn cf cdn varnish ");
}

static bool read_other_header(struct parser *parser, const struct config_route_cache *config,
                              const struct http_field *field)
{
    const struct http_message *request = parser->request;
    struct span name = http_name(request, field);
    if (is_harmless(config, name))
        return true;
    if (is(name, "X-Host"))
        return http_same(http_value(request, field), http_part(request, request->authority)) ||
               refuse_header(parser, name, "selects a host only in a BAN; put the host in Host");
    if (!is_ordinary(field, name))
        parser->unknown = name;
    return !seems_to_select(name) || refuse_header(parser, name, NOT_UNDERSTOOD);
}

// Returns false if the list has no tag.
static bool put_tags(struct parser *parser, struct span list, const char *separators)
{
    size_t old_size = parser->size;
    for (size_t start = 0, at = 0; at <= list.size; at++) {
        if (at < list.size && !strchr(separators, list.data[at]))
            continue;
        if (at > start) {
            put(parser, span_of(list.data + start, at - start));
            put_byte(parser, ' ');
        }
        start = at + 1;
    }
    return parser->size > old_size;
}

static bool read_header(struct parser *parser, enum header_role role, struct span name,
                        struct span value)
{
    // Drupal joins tags such as `config:system.site` with `|` or spaces, and escapes nothing.
    if (role == HEADER_TAGS_OR_REGEX && (has_any(value, "\\^$?*+([{") || is(value, ".")))
        role = HEADER_TAG_REGEX;
    if (role < HEADER_TAG_REGEX) {
        *(role == HEADER_SOFT_TAGS ? &parser->has_soft_tags : &parser->has_hard_tags) = true;
        return put_tags(parser, value,
                        role == HEADER_TAGS_OR_REGEX ? SEPARATORS "|" : SEPARATORS) ||
               refuse_header(parser, name, "has no tag");
    }
    if (parser->values[role].size > 0)
        return refuse_header(parser, name, "is repeated; send one request for each pattern");
    parser->values[role] = value;
    return value.size > 0 || refuse_header(parser, name, "is empty");
}

// Plans

// FOSHttpCache sends `.*` for each condition that it does not use.
static bool restricts(const struct parser *parser, enum header_role role)
{
    struct span regex = parser->values[role];
    return regex.size > 0 && (role == HEADER_TAG_REGEX || role == HEADER_POOL || !is(regex, ".*"));
}

static bool plan_conditions(struct parser *parser)
{
    struct span url = parser->values[HEADER_URL], tags = parser->values[HEADER_TAG_REGEX];
    struct span scheme = url;
    span_take_prefix(&scheme, "^");
    if (span_take_prefix(&scheme, "http://") || span_take_prefix(&scheme, "https://"))
        return refuse(parser,
                      "X-Url is matched against the path and query; put the host in X-Host");
    if (tags.size > 0 && restricts(parser, HEADER_POOL))
        return refuse(parser, "send X-Pool and the tags in separate requests");
    uint32_t count = 0;
    for (enum header_role role = HEADER_TAG_REGEX; role <= HEADER_POOL; role++)
        count += restricts(parser, role);
    if (count == 1 && (tags.size > 0 ? reduce_to_tags(parser, tags) : reduce_to_path(parser, url)))
        return true;
    parser->size = 0;
    parser->plan->kind = count > 0 ? PURGE_PLAN_PATTERN : PURGE_PLAN_PATH_PREFIX;
    for (enum header_role role = HEADER_TAG_REGEX; role <= HEADER_POOL; role++) {
        if (restricts(parser, role)) {
            put(parser, span_of_string(subjects[role]));
            put(parser, parser->values[role]);
            put_byte(parser, '\n');
        }
    }
    return true;
}

static bool is_address(struct span authority)
{
    size_t size = 0;
    while (size < authority.size && strchr("0123456789.:", authority.data[size]))
        size++;
    return size == authority.size || authority.data[0] == '[';
}

static void put_target_pattern(struct parser *parser, struct span target)
{
    put(parser, span_of_string("url ^"));
    put(parser, target);
    if (parser->plan->any_host)
        return;
    put(parser, span_of_string("\nhost (?i)^\\Q"));
    put(parser, route_without_port(http_part(parser->request, parser->request->authority)));
    put(parser, span_of_string("\\E$"));
}

static bool plan_target(struct parser *parser)
{
    const struct http_message *request = parser->request;
    struct purge_plan *plan = parser->plan;
    struct span path = http_path(request), target = path;
    if (request->query.at && request->path.size > 0)
        target.size += 1U + request->query.size;
    bool is_ban = has_method(request, "BAN");
    if (is_ban && is(target, "/"))
        return refuse(parser, "the request names nothing to ban; `BAN /.*` bans the whole site");
    if (is(parser->values[HEADER_METHOD], "exact") || has_method(request, "URIBAN"))
        return true;
    // Applications send `/` when a header selects the objects, whatever its name is.
    if (is(target, "/") && parser->unknown.size > 0)
        return refuse_header(parser, parser->unknown, NOT_UNDERSTOOD);
    // Drupal sends bans to the cache's address. W3 Total Cache does not announce its patterns.
    plan->any_host = is_ban && is_address(http_part(request, request->authority));
    bool is_regex = is_ban || is(parser->values[HEADER_METHOD], "regex") ||
                    span_has_text(path, ".*") || span_has_text(target, "\\.");
    size_t suffix_size = 0;
    if (target.data[target.size - 1] == '*')
        suffix_size = target.size > 1 && target.data[target.size - 2] == '.' ? 2 : 1;
    if (is_regex && has_any(span_of(target.data, target.size - suffix_size), OPERATORS)) {
        plan->kind = PURGE_PLAN_URL_PATTERN;
        put_target_pattern(parser, target);
    } else if (is_regex || suffix_size > 0 || span_has_text(path, "*")) {
        plan->kind = PURGE_PLAN_URL_PREFIX;
    }
    return true;
}

static bool choose_plan(struct parser *parser)
{
    struct span method = parser->values[HEADER_METHOD], soft = parser->values[HEADER_SOFT];
    if (method.size > 0 && !is(method, "default") && !is(method, "exact") && !is(method, "regex") &&
        !is(method, "tags"))
        return refuse(parser, "X-Purge-Method must be default, exact, regex or tags");
    if (soft.size > 0 && !is(soft, "0") && !is(soft, "1"))
        return refuse(parser, "Soft-Purge must be 0 or 1");
    parser->plan->soft = is(soft, "1") || (parser->has_soft_tags && !parser->has_hard_tags);
    bool has_tag_regex = restricts(parser, HEADER_TAG_REGEX);
    if (parser->size > 0) {
        parser->plan->kind = PURGE_PLAN_TAGS;
        return !(has_tag_regex || restricts(parser, HEADER_POOL)) ||
               refuse(parser, "send a list of tags and a pattern in separate requests");
    }
    if (!has_tag_regex && (is(method, "tags") || has_method(parser->request, "PURGEKEYS")))
        return refuse(parser, "the request has no header with tags");
    for (enum header_role role = HEADER_TAG_REGEX; role <= HEADER_POOL; role++) {
        if (parser->values[role].size > 0)
            return plan_conditions(parser);
    }
    return plan_target(parser);
}

bool purge_parse(const struct http_message *request, const struct config_route_cache *config,
                 uint8_t buffer[static PURGE_PLAN_TEXT_MAX], struct purge_plan *plan)
{
    struct parser parser = {.request = request, .plan = plan, .buffer = buffer};
    *plan = (struct purge_plan){.kind = PURGE_PLAN_URL};
    if (request->body_size > 0 || http_has(request, HTTP_TRANSFER_ENCODING))
        return refuse(&parser, "a purge has no body; name the objects in its URL or its headers");
    for (uint32_t i = 0; i < request->field_count; i++) {
        const struct http_field *field = &request->fields[i];
        struct span name = http_name(request, field);
        enum header_role role = role_of(request, config, name);
        if (role == HEADER_OTHER ? !read_other_header(&parser, config, field)
                                 : !read_header(&parser, role, name, http_value(request, field)))
            return false;
    }
    if (!choose_plan(&parser))
        return false;
    plan->text = span_of(buffer, parser.size);
    return parser.size <= PURGE_PLAN_TEXT_MAX || refuse(&parser, "the pattern is too long");
}
