// Whether a request may use the cache, and what it asks of it.
#include "dataplane/stream/cache/rules/rules_priv.h"

#define DIRECTIVE_FIELDS (HTTP_FIELD_BIT(HTTP_CACHE_CONTROL) | HTTP_FIELD_BIT(HTTP_PRAGMA))
#define PRECONDITIONS    (HTTP_FIELD_BIT(HTTP_IF_MATCH) | HTTP_FIELD_BIT(HTTP_IF_UNMODIFIED_SINCE))
#define NOTABLE_FIELDS                                                       \
    (DIRECTIVE_FIELDS | PRECONDITIONS | HTTP_FIELD_BIT(HTTP_AUTHORIZATION) | \
     HTTP_FIELD_BIT(HTTP_COOKIE) | HTTP_FIELD_BIT(HTTP_ORIGIN))

// Fields that Connection may name without hiding anything from the server.
#define HARMLESS_NOMINATIONS \
    (HTTP_FIELD_BIT(HTTP_TE) | HTTP_FIELD_BIT(HTTP_HTTP2_SETTINGS) | HTTP_FIELD_BIT(HTTP_EXPECT))

static bool has_header(const struct http_message *message, const struct config_condition *condition)
{
    for (uint32_t i = 0; i < message->field_count; i++) {
        struct span value = http_value(message, &message->fields[i]);
        if (cache_text_names_header(condition->name, http_name(message, &message->fields[i])) &&
            (!condition->value || span_equal(value, span_of_string(condition->value))))
            return true;
    }
    return false;
}

// Servers differ in which of several pairs of one name they use, so every pair counts.
static bool has_pair(struct span pairs, uint8_t separator, const struct config_condition *condition)
{
    struct span name, value;
    while (http_pair_next(&pairs, separator, &name, &value)) {
        if (cache_text_decodes_to(name, condition->name, true) &&
            (!condition->value || span_equal(value, span_of_string(condition->value)) ||
             cache_text_decodes_to(value, condition->value, false)))
            return true;
    }
    return false;
}

static bool meets_bypass(const struct config_cache_bypass *bypass,
                         const struct http_message *message)
{
    bool meets = false;
    for (uint32_t i = 0; i < bypass->header_count; i++)
        meets = meets || has_header(message, &bypass->headers[i]);
    for (uint32_t i = 0; i < bypass->query_count; i++)
        meets = meets || has_pair(http_part(message, message->query), '&', &bypass->queries[i]);
    for (uint32_t i = 0; i < bypass->cookie_count; i++) {
        const struct http_field *field = NULL;
        while (!meets && (field = http_find(message, HTTP_COOKIE, field)))
            meets = has_pair(http_value(message, field), ';', &bypass->cookies[i]);
    }
    return meets;
}

// Weir has checked only the first cookie of a name.
static bool has_unkeyed_cookie(const struct cache_request *request)
{
    const struct config_cache_key *key = &request->route->cache.key;
    const struct http_message *message = request->message;
    const char *checked = request->login.cookie;
    const struct http_field *field = NULL;
    if (request->login.all_cookies || cache_key_has_header(key, TEXT("cookie")))
        return false;
    while ((field = http_find(message, HTTP_COOKIE, field))) {
        struct span pairs = http_value(message, field), name, value;
        while (http_pair_next(&pairs, ';', &name, &value)) {
            if (checked && span_equal(name, span_of_string(checked)))
                checked = NULL;
            else if (name.size + value.size > 0 && !cache_key_has_cookie(key, name))
                return true;
        }
    }
    return false;
}

static uint32_t seconds_of(const struct directives *directives, enum directive directive)
{
    return has(directives, directive) ? directives->seconds[directive] : CACHE_UNSET;
}

// RFC 9111 section 5.2.1. Pragma counts only without Cache-Control (section 5.4).
static void read_directives(struct cache_request *request)
{
    const struct http_message *message = request->message;
    struct directives directives;
    cache_directives_read(message, &directives);
    request->max_age_s = seconds_of(&directives, DIRECTIVE_MAX_AGE);
    request->min_fresh_s = seconds_of(&directives, DIRECTIVE_MIN_FRESH);
    request->max_stale_s = seconds_of(&directives, DIRECTIVE_MAX_STALE);
    request->stale_if_error_s = seconds_of(&directives, DIRECTIVE_STALE_IF_ERROR);
    if ((request->max_age_s & request->min_fresh_s & request->max_stale_s) != CACHE_UNSET)
        request->flags |= CACHE_REQUEST_LIMITS_AGE;
    if (http_has(message, HTTP_CACHE_CONTROL)
            ? has(&directives, DIRECTIVE_NO_CACHE)
            : http_field_lists(message, HTTP_PRAGMA, TEXT("no-cache")))
        request->flags |= CACHE_REQUEST_NO_CACHE;
    if (has(&directives, DIRECTIVE_ONLY_IF_CACHED))
        request->flags |= CACHE_REQUEST_ONLY_IF_CACHED;
    if (has(&directives, DIRECTIVE_NO_STORE))
        request->flags |= CACHE_REQUEST_NO_STORE;
}

static void read_fields(struct cache_request *request, bool is_read)
{
    const struct http_message *message = request->message;
    const struct config_route_cache *config = &request->route->cache;
    if (message->known & DIRECTIVE_FIELDS && config->request_directives == CONFIG_ON)
        read_directives(request);
    if (http_has(message, HTTP_AUTHORIZATION) &&
        !cache_key_has_header(&config->key, TEXT("authorization")) &&
        !cache_login_has_header(&request->login, TEXT("authorization")))
        request->flags |= CACHE_REQUEST_AUTHORIZATION;
    if (http_has(message, HTTP_ORIGIN))
        request->flags |= CACHE_REQUEST_ORIGIN;
    bool stripped = is_read && config->cookies == CONFIG_CACHE_COOKIES_STRIP;
    if (http_has(message, HTTP_COOKIE) && !stripped && has_unkeyed_cookie(request))
        request->flags |= CACHE_REQUEST_COOKIE;
}

enum cache_reason cache_request_bypass(const struct cache_request *request)
{
    const struct config_route_cache *config = &request->route->cache;
    const struct config_cache_bypass *bypass = &config->bypass;
    if (request->flags & CACHE_REQUEST_NO_STORE)
        return CACHE_REASON_REQUEST_NO_STORE;
    if ((bypass->header_count | bypass->cookie_count | bypass->query_count) != 0 &&
        meets_bypass(bypass, request->message))
        return CACHE_REASON_BYPASS;
    if (request->flags & CACHE_REQUEST_COOKIE && config->cookies == CONFIG_CACHE_COOKIES_BYPASS)
        return CACHE_REASON_COOKIE_BYPASS;
    return request->route->authentication_count > 0 ? cache_login_bypass(request)
                                                    : CACHE_REASON_NONE;
}

enum cache_reason cache_request_init(struct cache_request *request,
                                     const struct http_message *message,
                                     const struct config_http_route *route, uint32_t flags,
                                     const struct cache_login *login)
{
    *request = (struct cache_request){.message = message,
                                      .login = login ? *login : (struct cache_login){0},
                                      .route = route,
                                      .flags = flags,
                                      .max_age_s = CACHE_UNSET,
                                      .min_fresh_s = CACHE_UNSET,
                                      .max_stale_s = CACHE_UNSET,
                                      .stale_if_error_s = CACHE_UNSET};
    bool is_read = message->method == HTTP_GET || message->method == HTTP_HEAD;
    if (message->known & NOTABLE_FIELDS)
        read_fields(request, is_read);
    if (!is_read)
        return CACHE_REASON_METHOD;
    if (message->upgrade)
        return CACHE_REASON_UPGRADE;
    if (http_has_body(message))
        return CACHE_REASON_REQUEST_BODY;
    if (message->known & PRECONDITIONS)
        return CACHE_REASON_PRECONDITION;
    return cache_request_bypass(request);
}

void cache_request_apply_edits(struct cache_request *request)
{
    if (request->flags & CACHE_REQUEST_COOKIE &&
        !cache_header_reaches_server(request, TEXT("cookie")))
        request->flags &= ~(uint32_t)CACHE_REQUEST_COOKIE;
    if (request->flags & CACHE_REQUEST_AUTHORIZATION &&
        !cache_header_reaches_server(request, TEXT("authorization")))
        request->flags &= ~(uint32_t)CACHE_REQUEST_AUTHORIZATION;
}

bool cache_request_hides_header(const struct http_message *request)
{
    return request->nominates_other || request->nominated & request->known & ~HARMLESS_NOMINATIONS;
}
