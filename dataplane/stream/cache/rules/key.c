// The cache key. What the server gets of the URL is what the key has: see forward.c.
#include "base/config/features/authentication/authentication.h"
#include "base/config/model/listeners.h"
#include "dataplane/stream/cache/rules/rules_priv.h"
#include "dataplane/stream/http/path.h"

#define SORTED_MAX 256U // query parameters
#define REROUTED   "\n:rerouted "

bool cache_key_has_header(const struct config_cache_key *key, struct span name)
{
    return span_is_listed(name, key->headers, key->header_count, http_same_variable);
}

bool cache_key_has_cookie(const struct config_cache_key *key, struct span name)
{
    return span_is_listed(name, key->cookies, key->cookie_count, span_equal);
}

static bool has_credential_parameter(const struct cache_request *request)
{
    struct span query = http_part(request->message, request->message->query), name, value;
    while (http_pair_next(&query, '&', &name, &value)) {
        if (cache_login_has_parameter(request, name))
            return true;
    }
    return false;
}

bool cache_key_filters_query(const struct cache_request *request)
{
    const struct config_cache_key *key = &request->route->cache.key;
    return key->query != CONFIG_CACHE_QUERY_KEEP || (key->query_count | key->ignored_query_count) ||
           (request->route->authentication_count > 0 && has_credential_parameter(request));
}

bool cache_key_is_exact(const struct config_http_route *route)
{
    const struct config_cache_key *key = &route->cache.key;
    return (key->header_count | key->cookie_count | route->split_count) == 0 &&
           !config_cache_key_has_identity(key);
}

void cache_key_put_cookies(struct byte_writer *out, const struct cache_request *request)
{
    const struct config_cache_key *key = &request->route->cache.key;
    size_t start = out->size;
    for (uint32_t i = 0; i < key->cookie_count; i++) {
        const struct http_field *field = NULL;
        while ((field = http_find(request->message, HTTP_COOKIE, field))) {
            struct span pairs = http_value(request->message, field), name, value;
            while (http_pair_next(&pairs, ';', &name, &value)) {
                if (!span_equal(name, span_of_string(key->cookies[i])))
                    continue;
                bytes_put(out, out->size > start ? TEXT("; ") : TEXT(""));
                bytes_put(out, name);
                bytes_put_u8(out, '=');
                bytes_put(out, value);
            }
        }
    }
}

// Encodes the same bytes as the HTTP/1 writer.
static void put_encoded(struct byte_writer *out, struct span text, bool is_path)
{
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        const char escape[] = {'%', "0123456789ABCDEF"[byte >> 4], "0123456789ABCDEF"[byte & 15]};
        if (byte >= 0x80 || (byte == '\\' && is_path))
            bytes_put(out, span_of(escape, sizeof(escape)));
        else
            bytes_put_u8(out, byte);
    }
}

static struct span parameter_name(struct span parameter)
{
    return cache_text_cut(&parameter, '=');
}

static bool is_listed(struct span name, char *const *patterns, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (cache_text_decodes_to(name, patterns[i], true))
            return true;
    }
    return false;
}

// Compares decoded names, so that all spellings of a URL have one order for a purge to match.
static bool sorts_before(struct span a, struct span b)
{
    size_t in_a = 0, in_b = 0;
    while (in_a < a.size && in_b < b.size) {
        int order = http_decode_next(a, &in_a) - http_decode_next(b, &in_b);
        if (order != 0)
            return order < 0;
    }
    return in_b < b.size;
}

static void put_parameter(struct byte_writer *out, struct span parameter, size_t query_at)
{
    bytes_put_u8(out, out->size == query_at ? '?' : '&');
    put_encoded(out, parameter, false);
}

// The sort is stable, because the order of parameters of one name has a meaning.
static __attribute__((noinline)) void
put_filtered_query(struct byte_writer *out, const struct cache_request *request, struct span query)
{
    const struct config_cache_key *key = &request->route->cache.key;
    struct {
        struct span name, whole;
    } sorted[SORTED_MAX];
    size_t count = 0, query_at = out->size;
    while (query.size > 0 && key->query != CONFIG_CACHE_QUERY_DROP && !out->failed) {
        struct span parameter = cache_text_cut(&query, '&'), name = parameter_name(parameter);
        if (parameter.size == 0 || cache_login_has_parameter(request, name) ||
            is_listed(name, key->ignored_queries, key->ignored_query_count) ||
            (key->query_count > 0 && !is_listed(name, key->queries, key->query_count)))
            continue;
        if (key->query != CONFIG_CACHE_QUERY_SORT) {
            put_parameter(out, parameter, query_at);
        } else if (count == SORTED_MAX) {
            out->failed = true;
        } else {
            size_t at = count++;
            for (; at > 0 && sorts_before(name, sorted[at - 1].name); at--)
                sorted[at] = sorted[at - 1];
            sorted[at].name = name;
            sorted[at].whole = parameter;
        }
    }
    for (size_t i = 0; i < count; i++)
        put_parameter(out, sorted[i].whole, query_at);
}

// Returns true if the client used TLS, be it to Weir or to a trusted proxy.
static bool is_https(const struct cache_request *request)
{
    const struct http_message *message = request->message;
    if (request->flags & CACHE_REQUEST_TRUSTED && http_has(message, HTTP_X_FORWARDED_PROTO))
        return span_equal(cache_field_value(message, HTTP_X_FORWARDED_PROTO), TEXT("https"));
    return request->flags & CACHE_REQUEST_HTTPS;
}

// Adds a forwarding header, unless it only repeats what the key has.
static void put_claim(struct byte_writer *out, const struct http_message *message,
                      enum http_field_id id, struct span implied)
{
    if (!http_has(message, id) || (!(message->repeated & HTTP_FIELD_BIT(id)) &&
                                   span_equal(cache_field_value(message, id), implied)))
        return;
    struct span name = span_of_string(http_field_name(id));
    bytes_put_u8(out, '\n');
    bytes_put(out, name);
    cache_variant_put_value(out, message, name);
}

// RFC 7239. The parameters `for` and `by` differ by client and do not change the URL.
static void put_forwarded(struct byte_writer *out, struct span value, struct span host,
                          struct span scheme)
{
    while (value.size > 0) {
        struct span element = cache_text_cut(&value, ','), name, claim;
        while (http_pair_next(&element, ';', &name, &claim)) {
            bool is_host = http_same(name, TEXT("host"));
            if (claim.size >= 2 && claim.data[0] == '"' && claim.data[claim.size - 1] == '"')
                claim = span_of(claim.data + 1, claim.size - 2);
            if ((!is_host && !http_same(name, TEXT("proto"))) ||
                span_equal(claim, is_host ? host : scheme))
                continue;
            bytes_put(out, is_host ? TEXT("\n:host ") : TEXT("\n:proto "));
            bytes_put(out, claim);
        }
    }
}

// Servers build links and redirects from these headers. A peer on a Unix socket passes on the first
// two without being trusted.
static void put_forwarding(struct byte_writer *out, const struct cache_request *request, bool https)
{
    const struct http_message *message = request->message;
    struct span host = http_part(message, message->authority);
    struct span scheme = https ? TEXT("https") : TEXT("http");
    bool preserves = config_preserves_forwarding(request->listener, request->route);
    // Weir then adds no header in place of a missing one, so no value is implied.
    if (preserves)
        host = scheme = TEXT("\n");
    put_claim(out, message, HTTP_X_FORWARDED_HOST, host);
    put_claim(out, message, HTTP_X_FORWARDED_PORT, https ? TEXT("443") : TEXT("80"));
    if (!(request->flags & CACHE_REQUEST_TRUSTED) && !preserves)
        return;
    put_claim(out, message, HTTP_X_FORWARDED_PROTO, scheme);
    const struct http_field *field = NULL;
    while ((field = http_find(message, HTTP_FORWARDED, field)))
        put_forwarded(out, http_value(message, field), host, scheme);
}

// Returns true if another request for the same key could match another route, which may lead to
// another backend.
static bool is_conditional(const struct config_http_route *route)
{
    return route->listener_count > 0 || config_route_has_conditions(route);
}

// Writes the values that the server gets for a header. CR precedes each one that Weir sets. The
// client's value also counts if Weir has removed or read it, because it may have chosen the server
// or the content.
static void put_edited_value(struct byte_writer *out, const struct cache_request *request,
                             const struct http_changes *changes, struct span name)
{
    const struct config_rewrite *rewrite = &request->route->rewrite;
    bool replaced = false;
    for (size_t i = 0; i < changes->edit_count; i++)
        replaced |= changes->edits[i].kind == HTTP_SET && http_same(changes->edits[i].name, name);
    if (!replaced || cache_header_is_copied(request, name) ||
        cache_template_reads(rewrite->inputs, name))
        cache_variant_put_value(out, request->message, name);
    for (size_t i = 0; i < changes->edit_count; i++) {
        const struct http_edit *edit = &changes->edits[i];
        if (!http_same_variable(edit->name, name))
            continue;
        if (edit->kind != HTTP_REMOVE) {
            bytes_put_u8(out, '\r');
            bytes_put(out, edit->value);
        } else if (!replaced) { // a removal may have a condition
            bytes_put(out, TEXT("\r\r"));
        }
    }
}

static void put_parts(struct byte_writer *out, const struct cache_request *request,
                      const char *backend, const struct http_changes *changes)
{
    const struct config_http_route *route = request->route;
    const struct config_cache_key *key = &route->cache.key;
    if (is_conditional(route) || route->internal == CONFIG_ON) {
        bytes_put(out, TEXT("\n:route "));
        bytes_put_string(out, route->name);
    }
    if (request->listener && (request->listener->request_edit_count > 0 ||
                              request->listener->preserve_forwarding == CONFIG_ON)) {
        bytes_put(out, TEXT("\n:listener "));
        bytes_put_string(out, request->listener->name);
    }
    if (route->split_count > 0) {
        bytes_put(out, TEXT("\n:backend "));
        bytes_put_string(out, backend);
    }
    for (uint32_t i = 0; i < key->header_count; i++) {
        bytes_put_u8(out, '\n');
        struct span name = span_of_string(key->headers[i]);
        put_lower(out, name);
        if (changes)
            put_edited_value(out, request, changes, name);
        else
            cache_variant_put_value(out, request->message, name);
    }
    if (key->cookie_count > 0) {
        bytes_put(out, TEXT("\n:cookies "));
        cache_key_put_cookies(out, request);
    }
    if (route->authentication_count > 0)
        cache_login_put_key(out, request);
}

static inline void put_target(struct byte_writer *out, const struct cache_request *request,
                              const struct target *target)
{
    if (target->unsafe)
        put_encoded(out, target->path, true);
    else
        bytes_put(out, target->path);
    if (cache_key_filters_query(request))
        put_filtered_query(out, request, after(target->query, 1));
    else if (target->unsafe)
        put_encoded(out, target->query, false);
    else
        bytes_put(out, target->query);
}

// A front controller such as /index.php selects the page by the URL that the client sent. Purges
// name that URL too.
static void put_original_target(struct byte_writer *out, const struct cache_request *request)
{
    struct span rest = request->original_target;
    struct target target = {.path = cache_text_cut(&rest, '?'), .unsafe = true};
    target.query = after(request->original_target, target.path.size);
    put_target(out, request, &target);
}

// The URL in the key stays the normalized one, so that a purge covers all spellings. After a
// reroute, a CGI server gets the client's whole target, whatever the key keeps of the query.
static void put_preserved(struct byte_writer *out, const struct cache_request *request)
{
    struct span sent =
        request->original_target.size > 0 ? request->original_target : request->original_path;
    if (sent.size == 0)
        return;
    bytes_put(out, TEXT("\n:sent "));
    bytes_put(out, sent);
}

bool cache_key_build_for(const struct cache_request *request, const char *backend,
                         const struct target *target, struct byte_writer *out,
                         struct cache_key *key)
{
    const struct http_message *message = request->message;
    bool https = is_https(request);
    out->capacity = MIN(out->capacity, CACHE_KEY_SIZE_MAX);
    if (https)
        bytes_put(out, TEXT("https://"));
    else
        bytes_put(out, TEXT("http://"));
    key->host_at = (uint8_t)out->size;
    put_lower(out, http_part(message, message->authority));
    key->target_at = (uint16_t)out->size;
    if (request->original_target.size > 0)
        put_original_target(out, request);
    else
        put_target(out, request, target);
    key->target_end = (uint16_t)out->size;
    if (request->original_target.size > 0) {
        bytes_put(out, TEXT(REROUTED));
        put_target(out, request, target);
    }
    if (request->route->preserve_target == CONFIG_ON)
        put_preserved(out, request);
    if (message->known & CACHE_FORWARDING_FIELDS)
        put_forwarding(out, request, https);
    put_parts(out, request, backend, target->changes);
    key->text = bytes_written(out);
    return !out->failed;
}

struct span cache_key_sent_target(const struct cache_key *key)
{
    struct span parts = after(key->text, key->target_end);
    if (!http_starts_with(parts, REROUTED))
        return span_of(key->text.data + key->target_at, key->target_end - key->target_at);
    parts = after(parts, strlen(REROUTED));
    return cache_text_cut(&parts, '\n');
}

bool cache_key_build(const struct cache_request *request, const char *backend, uint8_t *out,
                     size_t capacity, struct cache_key *key)
{
    struct byte_writer text = byte_writer_of(out, capacity);
    const struct target target = cache_target_of(request->message);
    return cache_key_build_for(request, backend, &target, &text, key);
}

bool cache_key_build_edited(const struct cache_request *request, const char *backend,
                            const struct http_changes *changes, uint8_t *out, size_t capacity,
                            struct cache_key *key)
{
    struct byte_writer text = byte_writer_of(out, capacity);
    struct target target = cache_target_of(request->message);
    target.changes = changes;
    return cache_key_build_for(request, backend, &target, &text, key);
}
