// What a shared cache must not store (RFC 9111 section 3), and what Weir does not store because it
// could be one user's. docs/design/cache.md#rules gives the reasons.
#include "dataplane/stream/cache/rules/rules_priv.h"

// These depend on the request's conditions, framing or sender. RFC 6585 forbids the last four.
static bool answers_one_request(uint16_t status)
{
    static const uint16_t statuses[] = {226, 304, 407, 408, 411, 412, 413, 416,
                                        417, 421, 425, 428, 429, 431, 511};
    for (size_t i = 0; i < COUNT_OF(statuses); i++) {
        if (status == statuses[i])
            return true;
    }
    return status < 200 || status > 599;
}

// Returns true for the final statuses that RFC 9110 defines, and for 451.
static bool is_understood(uint16_t status)
{
    return (status >= 200 && status <= 206) || (status >= 300 && status <= 304) || status == 307 ||
           status == 308 || (status >= 400 && status <= 417) || status == 421 || status == 422 ||
           status == 426 || status == 451 || (status >= 500 && status <= 505);
}

// Such a response is made for the cookie's new value, and the key has the old one.
static bool changes_key_cookie(const struct cache_exchange *exchange)
{
    const struct cache_request *request = exchange->request;
    const struct http_field *field = NULL;
    while ((field = http_find(exchange->response, HTTP_SET_COOKIE, field))) {
        struct span rest = http_value(exchange->response, field), old;
        struct span value = cache_text_cut(&rest, ';'), name = cache_text_cut(&value, '=');
        if (cache_key_has_cookie(&request->route->cache.key, name) &&
            !(http_cookie(request->message, name, &old) && span_equal(old, value)))
            return true;
    }
    return false;
}

enum cache_reason cache_response_forbids(const struct cache_exchange *exchange,
                                         const struct directives *directives)
{
    const struct http_message *response = exchange->response;
    if (answers_one_request(response->status))
        return CACHE_REASON_STATUS;
    // RFC 9111 section 5.2.2.3: must-understand takes the place of no-store.
    if (has(directives, DIRECTIVE_MUST_UNDERSTAND)) {
        if (!is_understood(response->status))
            return CACHE_REASON_MUST_UNDERSTAND;
    } else if (has(directives, DIRECTIVE_NO_STORE)) {
        return CACHE_REASON_NO_STORE;
    }
    if (has(directives, DIRECTIVE_PRIVATE))
        return CACHE_REASON_PRIVATE;
    if (http_has(response, HTTP_SET_COOKIE) &&
        exchange->request->route->cache.set_cookie == CONFIG_CACHE_SET_COOKIE_PASS &&
        !cache_directives_name(directives, TEXT("set-cookie")))
        return CACHE_REASON_SET_COOKIE;
    if (http_has(response, HTTP_SET_COOKIE) && changes_key_cookie(exchange))
        return CACHE_REASON_SET_COOKIE;
    if (exchange->request->route->accel_redirect == CONFIG_ON &&
        http_find_name(response, TEXT("x-accel-redirect"), NULL))
        return CACHE_REASON_ACCEL_REDIRECT;
    if (http_has(response, HTTP_TRAILER) && response->body == HTTP_BODY_CHUNKED)
        return CACHE_REASON_TRAILERS;
    if (http_starts_with(cache_field_value(response, HTTP_CONTENT_TYPE), "text/event-stream"))
        return CACHE_REASON_EVENT_STREAM;
    return CACHE_REASON_NONE;
}

// Common frameworks obey these headers.
bool cache_header_overrides_url(struct span name)
{
    static const char *const names[] = {"x-forwarded-prefix",   "x-forwarded-scheme",
                                        "x-forwarded-ssl",      "x-host",
                                        "x-http-method",        "x-http-method-override",
                                        "x-method-override",    "x-original-host",
                                        "x-original-url",       "x-rewrite-url",
                                        "x-original-uri",       "x-script-name",
                                        "x-forwarded-protocol", "x-url-scheme"};
    return ascii_lower(name.data[0]) == 'x' &&
           span_is_listed(name, names, COUNT_OF(names), http_same_variable);
}

static bool overrides_url(const struct cache_request *request, struct span name)
{
    return cache_header_overrides_url(name) && cache_header_reaches_server(request, name);
}

// Returns true if the request has such a header, and neither the key nor the variant does. The
// request's flags stand for Cookie and Authorization.
static bool has_unkeyed(const struct cache_exchange *exchange,
                        bool (*is_such)(const struct cache_request *request, struct span name))
{
    const struct http_message *request = exchange->request->message;
    for (uint32_t i = 0; i < request->field_count; i++) {
        struct span name = http_name(request, &request->fields[i]);
        uint8_t id = request->fields[i].id;
        if (id != HTTP_COOKIE && id != HTTP_AUTHORIZATION && is_such(exchange->request, name) &&
            !cache_key_has_header(&exchange->request->route->cache.key, name) &&
            !cache_varies_by(exchange->request, exchange->response, name))
            return true;
    }
    return false;
}

// Returns the kind of the request's credentials that neither the key nor the variant has.
static enum cache_reason credentials_of(const struct cache_exchange *exchange,
                                        const struct cache_meta *meta)
{
    const struct cache_request *request = exchange->request;
    if (request->flags & (CACHE_REQUEST_AUTHORIZATION | CACHE_REQUEST_HIDDEN_CREDENTIAL))
        return CACHE_REASON_AUTHORIZATION;
    if (request->flags & CACHE_REQUEST_COOKIE &&
        !(meta->flags & CACHE_META_EXPLICIT &&
          cache_varies_by(request, exchange->response, TEXT("cookie"))))
        return CACHE_REASON_COOKIE;
    return has_unkeyed(exchange, cache_header_is_credential) || cache_adds_credential(request)
               ? CACHE_REASON_CREDENTIAL_HEADER
               : CACHE_REASON_NONE;
}

// Applications give personal responses of every type `max-age`, `Expires` and `must-revalidate` for
// the browser. So these do not count, although RFC 9111 section 3.5 accepts the last.
static bool is_marked_shared(const struct directives *directives, const struct cache_meta *meta,
                             enum cache_reason credentials)
{
    // RFC 9111 section 3.5 does not accept a targeted `max-age` for Authorization.
    bool targeted = directives->target && meta->flags & CACHE_META_EXPLICIT &&
                    credentials != CACHE_REASON_AUTHORIZATION;
    return !directives->overrules &&
           (has(directives, DIRECTIVE_PUBLIC) || has(directives, DIRECTIVE_S_MAXAGE) || targeted);
}

// RFC 9110 section 9.3.3. A POST reaches the server with its query as the client sent it.
static bool post_is_storable(const struct cache_exchange *exchange, const struct cache_meta *meta)
{
    const struct cache_request *request = exchange->request;
    return request->message->method == HTTP_POST && exchange->response->status == 200 &&
           meta->flags & CACHE_META_EXPLICIT &&
           !(request->message->query.at && cache_key_filters_query(request)) &&
           cache_request_bypass(request) == CACHE_REASON_NONE &&
           cache_location_is_target(request, exchange->response);
}

enum cache_reason cache_request_forbids(const struct cache_exchange *exchange,
                                        const struct directives *directives,
                                        struct cache_meta *meta)
{
    const struct http_message *request = exchange->request->message;
    if (request->method != HTTP_GET && request->method != HTTP_HEAD &&
        !post_is_storable(exchange, meta))
        return CACHE_REASON_METHOD;
    if (cache_request_hides_header(request) || has_unkeyed(exchange, overrides_url))
        return CACHE_REASON_UNKEYED_HEADER;
    enum cache_reason credentials = credentials_of(exchange, meta);
    if (credentials)
        meta->flags |= CACHE_META_CREDENTIALS;
    return is_marked_shared(directives, meta, credentials) ? CACHE_REASON_NONE : credentials;
}
