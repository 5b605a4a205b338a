// The request of a fetch (RFC 9111 section 4.3.1). The server sees the URL and the cookies that the
// key has, so that nothing which the key leaves out can shape a stored response.
#include "base/check.h"
#include "dataplane/stream/cache/rules/rules_priv.h"

#define CREDENTIALS_MAX 32U // headers that one fetch leaves out
#define EDITS_MAX       (7U + CREDENTIALS_MAX)

struct edits {
    struct http_edit items[EDITS_MAX];
    size_t count;
    const struct http_message *message;
};

// Sets a field, or removes it if the value is empty.
static void set(struct edits *edits, struct span name, struct span value)
{
    if (value.size == 0 && !http_has(edits->message, http_field_id(name)))
        return;
    CHECK(edits->count < EDITS_MAX);
    edits->items[edits->count++] =
        (struct http_edit){value.size > 0 ? HTTP_SET : HTTP_REMOVE, name, value};
}

static void set_conditions(struct edits *edits, const struct cache_forward *forward)
{
    const struct cache_meta *meta = forward->stored.meta;
    bool validates = meta && forward->range != CACHE_RANGE_GAP;
    if (!meta && forward->client_conditionals)
        return;
    set(edits, TEXT("If-None-Match"),
        cache_head_value_at(forward->stored.head, validates ? meta->etag_at : 0));
    set(edits, TEXT("If-Modified-Since"),
        cache_head_value_at(forward->stored.head, validates ? meta->modified_at : 0));
}

static void set_range(struct edits *edits, const struct cache_forward *forward,
                      struct byte_writer *text)
{
    bool gap = forward->range == CACHE_RANGE_GAP;
    if (forward->range == CACHE_RANGE_CLIENT)
        return;
    if (gap) {
        CHECK(forward->stored.meta && forward->first < forward->end);
        bytes_put(text, TEXT("bytes="));
        bytes_put_decimal(text, forward->first);
        bytes_put_u8(text, '-');
        if (forward->end != CACHE_SIZE_UNKNOWN)
            bytes_put_decimal(text, forward->end - 1);
    }
    set(edits, TEXT("Range"), bytes_written(text));
    set(edits, TEXT("If-Range"), gap ? cache_strong_validator(forward->stored) : TEXT(""));
}

static bool selects_response(const struct cache_request *request,
                             const struct cache_forward *forward, struct span name)
{
    return cache_header_shapes_key(request, name) || cache_variant_names(forward->variant, name);
}

// Returns true for a header, other than Cookie, that would keep the response from being stored.
static bool is_personal(const struct cache_request *request, const struct cache_forward *forward,
                        const struct http_field *field)
{
    struct span name = http_name(request->message, field);
    return field->id != HTTP_COOKIE && !selects_response(request, forward, name) &&
           (cache_header_is_credential(request, name) || cache_header_overrides_url(name));
}

// Returns false if there are too many.
static bool remove_credentials(struct edits *edits, const struct cache_request *request,
                               const struct cache_forward *forward)
{
    const struct http_message *message = request->message;
    for (uint32_t i = 0, count = 0; i < message->field_count; i++) {
        struct span name = http_name(message, &message->fields[i]);
        if (!is_personal(request, forward, &message->fields[i]))
            continue;
        if (++count > CREDENTIALS_MAX)
            return false;
        edits->items[edits->count++] = (struct http_edit){HTTP_REMOVE, name, TEXT("")};
    }
    return true;
}

static bool strips_cookies(const struct cache_request *request, const struct cache_forward *forward)
{
    const struct config_route_cache *config = &request->route->cache;
    if (config->cookies == CONFIG_CACHE_COOKIES_STRIP)
        return !cache_key_has_header(&config->key, TEXT("cookie"));
    return forward->anonymous && !request->login.all_cookies &&
           !selects_response(request, forward, TEXT("cookie"));
}

// A refresh keeps the cookie that Weir has checked, because the server may need it too.
static void put_kept_cookies(struct byte_writer *out, const struct cache_request *request)
{
    const struct config_route_cache *config = &request->route->cache;
    struct span name = span_of_string(request->login.cookie), value;
    cache_key_put_cookies(out, request);
    if (name.size == 0 || config->cookies == CONFIG_CACHE_COOKIES_STRIP ||
        cache_key_has_cookie(&config->key, name) || !http_cookie(request->message, name, &value))
        return;
    bytes_put(out, out->size > 0 ? TEXT("; ") : TEXT(""));
    bytes_put(out, name);
    bytes_put_u8(out, '=');
    bytes_put(out, value);
}

bool cache_forward_withholds(const struct cache_request *request,
                             const struct cache_forward *forward)
{
    if (!forward->anonymous)
        return false;
    bool withholds = request->flags & CACHE_REQUEST_COOKIE && strips_cookies(request, forward);
    for (uint32_t i = 0; !withholds && i < request->message->field_count; i++)
        withholds = is_personal(request, forward, &request->message->fields[i]);
    return withholds;
}

size_t cache_forward_write(const struct cache_request *request, const struct cache_key *key,
                           const struct cache_forward *forward, uint8_t *out, size_t capacity)
{
    const struct http_message *message = request->message;
    uint8_t range_bytes[48], cookie_bytes[CACHE_KEY_SIZE_MAX];
    struct byte_writer range = byte_writer_of(range_bytes, sizeof(range_bytes));
    struct byte_writer cookies = byte_writer_of(cookie_bytes, sizeof(cookie_bytes));
    struct edits edits;
    edits.count = 0;
    edits.message = message;
    if (forward->anonymous && !remove_credentials(&edits, request, forward))
        return 0;
    set_conditions(&edits, forward);
    set_range(&edits, forward, &range);
    if (forward->as_identity && http_has(message, HTTP_ACCEPT_ENCODING))
        set(&edits, TEXT("Accept-Encoding"), TEXT("identity"));
    if (strips_cookies(request, forward)) {
        put_kept_cookies(&cookies, request);
        set(&edits, TEXT("Cookie"), bytes_written(&cookies));
    }
    // Only a background fetch is made for such a request. The next cache must not answer it 504.
    if (request->flags & CACHE_REQUEST_ONLY_IF_CACHED)
        set(&edits, TEXT("Cache-Control"), TEXT(""));
    struct http_changes changes = {.edits = edits.items, .edit_count = edits.count};
    struct span host = span_of(key->text.data + key->host_at, key->target_at - key->host_at);
    if (!span_equal(host, http_part(message, message->authority)))
        changes.authority = host;
    if (cache_key_filters_query(request))
        changes.target = cache_key_sent_target(key);
    size_t size;
    if (cookies.failed || http_write_request(message, &changes, out, capacity, &size) != ERROR_NONE)
        return 0;
    if (message->method == HTTP_HEAD && forward->as_get) {
        static const uint8_t get[] = {'G', 'E', 'T'};
        memmove(out, out + 1, --size);
        memcpy(out, get, sizeof(get));
    }
    return size;
}
