// Cache directives from Cache-Control (RFC 9111 section 5.2), CDN-Cache-Control (RFC 9213) and
// Surrogate-Control (W3C Edge Architecture Specification).
#include "dataplane/stream/cache/rules/rules_priv.h"

#define BIT(directive) (1U << (directive))
#define NAME(text)     {(const uint8_t *)(text), sizeof(text) - 1}

static const struct span names[DIRECTIVES] = {
    [DIRECTIVE_MAX_AGE] = NAME("max-age"),
    [DIRECTIVE_S_MAXAGE] = NAME("s-maxage"),
    [DIRECTIVE_STALE_WHILE_REVALIDATE] = NAME("stale-while-revalidate"),
    [DIRECTIVE_STALE_IF_ERROR] = NAME("stale-if-error"),
    [DIRECTIVE_MIN_FRESH] = NAME("min-fresh"),
    [DIRECTIVE_MAX_STALE] = NAME("max-stale"),
    [DIRECTIVE_NO_STORE] = NAME("no-store"),
    [DIRECTIVE_NO_CACHE] = NAME("no-cache"),
    [DIRECTIVE_PRIVATE] = NAME("private"),
    [DIRECTIVE_MUST_REVALIDATE] = NAME("must-revalidate"),
    [DIRECTIVE_PROXY_REVALIDATE] = NAME("proxy-revalidate"),
    [DIRECTIVE_MUST_UNDERSTAND] = NAME("must-understand"),
    [DIRECTIVE_PUBLIC] = NAME("public"),
    [DIRECTIVE_IMMUTABLE] = NAME("immutable"),
    [DIRECTIVE_ONLY_IF_CACHED] = NAME("only-if-cached"),
};

// Returns DIRECTIVES for an extension.
static enum directive directive_of(struct span name)
{
    enum directive directive = 0;
    while (directive < DIRECTIVES &&
           (name.size != names[directive].size || !http_same(name, names[directive])))
        directive++;
    return directive;
}

static bool is_quoted(struct span text)
{
    if (text.size < 2 || text.data[0] != '"')
        return false;
    size_t at = 1;
    while (at < text.size && text.data[at] != '"')
        at += text.data[at] == '\\' ? 2 : 1;
    return at == text.size - 1;
}

static struct span unquoted(struct span text)
{
    return is_quoted(text) ? span_of(text.data + 1, text.size - 2) : text;
}

// Records the fields that `private` or `no-cache` names. Returns false if the directive has to
// apply to the whole response, as RFC 9111 section 5.2.2.4 allows.
static bool add_list(struct directives *directives, struct span list)
{
    static const char *const essential[] = {
        "cache-control", "cdn-cache-control", "content-encoding", "content-type", "vary", NULL};
    struct span rest = list, name;
    bool named = false;
    while (http_list_next(&rest, &name)) {
        if (cache_text_token_size(name) != name.size || cache_text_is_any(name, essential))
            return false;
        named = true;
    }
    if (!named || directives->list_count == DIRECTIVE_LISTS_MAX)
        return false;
    directives->lists[directives->list_count++] = list;
    return true;
}

// RFC 9111 section 4.2.1: the first occurrence counts, and an invalid value means "stale".
static void add(struct directives *directives, enum directive directive, struct span value)
{
    bool may_name = directive == DIRECTIVE_NO_CACHE || directive == DIRECTIVE_PRIVATE;
    if (directive == DIRECTIVES || (may_name && add_list(directives, value)))
        return;
    if (directive <= DIRECTIVE_MAX_STALE && !has(directives, directive)) {
        uint32_t seconds = cache_text_seconds(value);
        bool unlimited = directive == DIRECTIVE_MAX_STALE && value.size == 0;
        directives->seconds[directive] = unlimited                ? 1U << 31
                                         : seconds == CACHE_UNSET ? 0
                                                                  : seconds;
    }
    directives->present |= BIT(directive);
}

// A malformed element may be meant as a restriction, as in `public; private`. It grants nothing.
static void add_element(struct directives *directives, struct span element)
{
    struct span name = span_of(element.data, cache_text_token_size(element));
    struct span value = after(element, name.size + 1);
    enum directive directive = directive_of(name);
    bool valid = name.size == element.size ||
                 (element.data[name.size] == '=' &&
                  (is_quoted(value) || cache_text_token_size(value) == value.size));
    if (valid)
        add(directives, directive, unquoted(value));
    else if (directive >= DIRECTIVE_NO_STORE && directive <= DIRECTIVE_PRIVATE)
        directives->present |= BIT(directive);
    directives->malformed |= !valid;
}

void cache_directives_read(const struct http_message *message, struct directives *directives)
{
    *directives = (struct directives){.present = 0};
    struct http_elements list = {.message = message, .id = HTTP_CACHE_CONTROL};
    for (struct span element; http_elements_next(&list, &element);)
        add_element(directives, element);
}

// RFC 9213 section 2.1: the last occurrence counts, and a value of the wrong type is not used.
static void add_member(struct directives *directives, const struct dictionary_member *member)
{
    enum directive directive = directive_of(member->key);
    bool timed = directive <= DIRECTIVE_MAX_STALE;
    bool restricts = directive >= DIRECTIVE_NO_STORE && directive <= DIRECTIVE_PRIVATE;
    directives->present &= ~BIT(directive);
    if (timed)
        directives->seconds[directive] = 0;
    if (timed ? member->type == ITEM_INTEGER : member->type == ITEM_TRUE)
        add(directives, directive, member->text);
    else if (restricts && member->type != ITEM_FALSE)
        add(directives, directive, unquoted(member->text));
}

// Returns false if the field is absent, empty or invalid.
static bool read_cdn(const struct http_message *response, struct directives *directives)
{
    const struct http_field *field = NULL;
    bool found = false;
    *directives = (struct directives){.target = CACHE_SOURCE_CDN_CACHE_CONTROL};
    while ((field = http_find_name(response, TEXT("cdn-cache-control"), field))) {
        struct span dictionary = http_value(response, field);
        do {
            struct dictionary_member member;
            if (!cache_dictionary_next(&dictionary, &member))
                return false;
            add_member(directives, &member);
        } while (dictionary.size > 0);
        found = true;
    }
    return found;
}

// Returns false unless the field has `no-store` or `max-age`. A directive that is targeted at a
// device (`max-age=60;name`) counts only if it names the one that ESI routes announce.
static bool read_surrogate(const struct http_message *response, struct directives *directives)
{
    *directives = (struct directives){.target = CACHE_SOURCE_SURROGATE_CONTROL};
    struct http_elements list = {.message = response, .name = "surrogate-control"};
    for (struct span element; http_elements_next(&list, &element);) {
        struct span device = element;
        element = cache_text_cut(&device, ';');
        if (device.size > 0 && !http_same(device, TEXT("weir")))
            continue;
        enum directive directive = directive_of(cache_text_cut(&element, '='));
        if (directive <= DIRECTIVE_STALE_IF_ERROR || directive == DIRECTIVE_NO_STORE)
            add(directives, directive, cache_text_cut(&element, '+'));
    }
    return has(directives, DIRECTIVE_NO_STORE) || has(directives, DIRECTIVE_MAX_AGE);
}

void cache_directives_select(const struct http_message *response, struct directives *directives)
{
    struct directives targeted;
    cache_directives_read(response, directives);
    if (directives->malformed)
        directives->present |= BIT(DIRECTIVE_NO_CACHE);
    // Surrogate-Control has no `private` of its own, so that of Cache-Control stays in force.
    if (!read_cdn(response, &targeted)) {
        if (has(directives, DIRECTIVE_PRIVATE) || !read_surrogate(response, &targeted))
            return;
        memcpy(targeted.lists, directives->lists, sizeof(targeted.lists));
        targeted.list_count = directives->list_count;
    }
    targeted.overrules = has(directives, DIRECTIVE_PRIVATE) || has(directives, DIRECTIVE_NO_STORE);
    *directives = targeted;
}

bool cache_directives_name(const struct directives *directives, struct span name)
{
    for (uint32_t i = 0; i < directives->list_count; i++) {
        struct span list = directives->lists[i], element;
        while (http_list_next(&list, &element)) {
            if (http_same(element, name))
                return true;
        }
    }
    return false;
}

bool cache_is_private(const struct http_message *response)
{
    struct directives directives;
    cache_directives_select(response, &directives);
    return has(&directives, DIRECTIVE_PRIVATE);
}
