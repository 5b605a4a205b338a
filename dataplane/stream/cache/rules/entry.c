// Turns a response into what the store keeps, be it a new response or an update of a stored one.
#include "base/check.h"
#include "dataplane/stream/cache/rules/rules_priv.h"
#include "dataplane/stream/http/conditional.h"

#define MARKER_LIFETIME_MS 120000

// Surrogate-Key separates tags by spaces, and Cache-Tag by commas.
static void put_tags(struct byte_writer *out, const struct http_message *response, struct span name)
{
    const struct http_field *field = NULL;
    while ((field = http_find_name(response, name, field))) {
        struct span value = http_value(response, field);
        for (size_t at = 0, start = 0; at <= value.size; at++) {
            if (at < value.size && !strchr(" \t,", value.data[at]))
                continue;
            if (at > start && out->size > 0)
                bytes_put_u8(out, ' ');
            bytes_put(out, span_of(value.data + start, at - start));
            start = at + 1;
        }
    }
}

static void put_all_tags(struct byte_writer *out, const struct cache_exchange *exchange)
{
    static const char *const built_in[] = {"surrogate-key",   "cache-tag",  "xkey",
                                           "x-magento-tags",  "cache-tags", "x-cache-tags",
                                           "purge-cache-tags"};
    const struct config_route_cache *config = &exchange->request->route->cache;
    for (size_t i = 0; i < COUNT_OF(built_in); i++)
        put_tags(out, exchange->response, span_of_string(built_in[i]));
    for (uint32_t i = 0; i < config->tag_header_count; i++)
        put_tags(out, exchange->response, span_of_string(config->tag_headers[i]));
}

// RFC 9111 section 3.3.
static bool read_part(const struct http_message *response, struct cache_fill *fill)
{
    struct http_range range;
    if (response->repeated & HTTP_FIELD_BIT(HTTP_CONTENT_RANGE) ||
        !http_content_range_parse(cache_field_value(response, HTTP_CONTENT_RANGE), &range,
                                  &fill->total))
        return false;
    fill->partial = true;
    fill->first = range.first;
    fill->size = range.end - range.first;
    return fill->total != CACHE_SIZE_UNKNOWN &&
           (response->body != HTTP_BODY_LENGTH || response->body_size == fill->size);
}

static enum cache_reason set_fill(struct cache_fill *fill, const struct cache_exchange *exchange)
{
    const struct http_message *response = exchange->response;
    uint64_t size_max = exchange->request->route->cache.max_object_bytes;
    uint64_t size = response->body == HTTP_BODY_LENGTH ? response->body_size
                    : http_has_body(response)          ? CACHE_SIZE_UNKNOWN
                                                       : 0;
    *fill = (struct cache_fill){
        .size = size, .total = size, .size_max = size_max ? size_max : UINT64_MAX};
    if (response->status == 206 && !read_part(response, fill))
        return CACHE_REASON_PARTIAL;
    return fill->total != CACHE_SIZE_UNKNOWN && fill->total > fill->size_max
               ? CACHE_REASON_TOO_LARGE
               : CACHE_REASON_NONE;
}

// Sets the metadata and the variant, and returns why the response must not be stored, if so.
static enum cache_reason judge(struct cache_entry *entry, const struct cache_exchange *exchange,
                               struct directives *directives)
{
    const struct http_message *response = exchange->response;
    struct cache_meta *meta = &entry->meta;
    struct byte_writer variant = byte_writer_of(entry->variant, sizeof(entry->variant));
    cache_directives_select(response, directives);
    *meta = (struct cache_meta){.status = response->status == 206 ? 200 : response->status,
                                .fingerprint = exchange->request->route->cache.fingerprint,
                                .version = CACHE_META_VERSION};
    enum cache_reason useless = cache_lifetime_set(meta, exchange, directives);
    enum cache_reason varies = cache_variant_write(exchange->request, response, &variant);
    if (meta->flags & CACHE_META_EXPLICIT || has(directives, DIRECTIVE_PUBLIC) ||
        has(directives, DIRECTIVE_S_MAXAGE))
        meta->flags |= CACHE_META_SHARED;
    if (!(exchange->request->flags & CACHE_REQUEST_ORIGIN) &&
        !http_find_name(response, TEXT("access-control-allow-origin"), NULL))
        meta->flags |= CACHE_META_NO_CORS;
    entry->personal = TEXT("");
    entry->content = (struct cache_content){.meta = span_of(meta, sizeof(*meta)),
                                            .variant = varies ? TEXT("") : bytes_written(&variant),
                                            .tags = TEXT(""),
                                            .head = TEXT("")};
    enum cache_reason reason = cache_response_forbids(exchange, directives);
    reason = reason ? reason : varies;
    reason = reason ? reason : useless;
    return reason ? reason : cache_request_forbids(exchange, directives, meta);
}

static bool write_content(struct cache_entry *entry, const struct cache_exchange *exchange,
                          const struct directives *directives)
{
    struct byte_writer tags = byte_writer_of(entry->tags, sizeof(entry->tags));
    put_all_tags(&tags, exchange);
    entry->content.tags = bytes_written(&tags);
    return cache_head_write(entry, exchange, directives) && !tags.failed;
}

void cache_entry_mark(struct cache_entry *entry, enum cache_reason reason, int64_t now_ms)
{
    CHECK(reason != CACHE_REASON_NONE);
    entry->meta = (struct cache_meta){.stored_ms = now_ms,
                                      .born_ms = now_ms,
                                      .expires_ms = now_ms + MARKER_LIFETIME_MS,
                                      .status = entry->meta.status,
                                      .reason = (uint8_t)reason,
                                      .version = CACHE_META_VERSION};
    entry->content.meta = span_of(&entry->meta, sizeof(entry->meta));
    entry->content.head = entry->content.tags = entry->personal = TEXT("");
}

enum cache_reason cache_entry_build(struct cache_entry *entry,
                                    const struct cache_exchange *exchange)
{
    const struct http_message *request = exchange->request->message, *response = exchange->response;
    struct directives directives;
    enum cache_reason unfit = set_fill(&entry->fill, exchange);
    enum cache_reason reason = judge(entry, exchange, &directives);
    // The fetch for a HEAD request may have been a GET.
    if (!reason && response->body <= HTTP_BODY_OMITTED && response->status != 204)
        reason = CACHE_REASON_HEAD;
    // RFC 9110 section 15.3.7: the response to If-Range may lack the representation's headers.
    if (!reason && response->status == 206 && http_has(request, HTTP_IF_RANGE) &&
        !http_has(response, HTTP_CONTENT_TYPE))
        reason = CACHE_REASON_PARTIAL;
    reason = reason ? reason : unfit;
    if (!reason && !write_content(entry, exchange, &directives))
        reason = CACHE_REASON_HEADER_SIZE;
    entry->fill.partial &= entry->fill.size != entry->fill.total;
    if (reason)
        cache_entry_mark(entry, reason, exchange->response_ms);
    return reason;
}

enum cache_reason cache_entry_judge_unmodified(struct cache_entry *entry,
                                               const struct cache_exchange *exchange)
{
    struct http_message response = *exchange->response;
    struct cache_exchange whole = *exchange;
    struct directives directives;
    response.status = 200;
    whole.response = &response;
    return judge(entry, &whole, &directives);
}

enum cache_reason cache_entry_update(struct cache_entry *entry,
                                     const struct cache_exchange *exchange,
                                     struct cache_stored stored, uint64_t size)
{
    const struct http_message *response = exchange->response;
    CHECK(response->status == 304 || response->status == 206 || response->status == 200);
    enum cache_reason unfit = set_fill(&entry->fill, exchange);
    if (unfit == CACHE_REASON_PARTIAL || (response->status == 206 && entry->fill.total != size) ||
        !cache_update_applies(response, stored, size))
        return CACHE_REASON_MISMATCH;
    struct byte_writer head = byte_writer_of(entry->merged, sizeof(entry->merged));
    struct http_message merged;
    cache_update_merge(response, stored.head, &head);
    if (head.failed || !cache_head_parse(bytes_written(&head), entry->fields, &merged))
        return CACHE_REASON_HEADER_SIZE;
    struct cache_exchange updated = *exchange;
    struct directives directives;
    updated.response = &merged;
    enum cache_reason reason = judge(entry, &updated, &directives);
    if (!write_content(entry, &updated, &directives))
        return CACHE_REASON_HEADER_SIZE;
    return reason ? reason : unfit;
}
