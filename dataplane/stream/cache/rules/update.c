// Whether a 304, a response to HEAD or a 206 is about a stored response, and the headers that
// result (RFC 9111 sections 3.2, 3.4, 4.3.4 and 4.3.5).
#include "dataplane/stream/cache/rules/rules_priv.h"
#include "dataplane/stream/http/conditional.h"

// The stored body depends on these. Some servers compress a 200 and weaken its ETag, but describe
// the uncompressed body in a 304.
#define KEPT_FIELDS                                                               \
    (HTTP_FIELD_BIT(HTTP_CONTENT_ENCODING) | HTTP_FIELD_BIT(HTTP_CONTENT_RANGE) | \
     HTTP_FIELD_BIT(HTTP_ETAG))

struct span cache_strong_validator(struct cache_stored stored)
{
    struct span etag = cache_head_value_at(stored.head, stored.meta->etag_at);
    if (etag.size > 0)
        return http_etag_is_strong(etag) ? etag : TEXT("");
    bool strong = stored.meta->flags & CACHE_META_STRONG_MODIFIED;
    return cache_head_value_at(stored.head, strong ? stored.meta->modified_at : 0);
}

bool cache_has_strong_validator(struct cache_stored stored)
{
    return cache_strong_validator(stored).size > 0;
}

static struct span head_value(struct span head, struct span wanted)
{
    struct span lines, name, value, found = TEXT("");
    cache_head_status_line(head, &lines);
    while (found.size == 0 && cache_head_next(&lines, &name, &value))
        found = http_same(name, wanted) ? value : found;
    return found;
}

struct span cache_head_coding(struct span head)
{
    return head_value(head, TEXT("content-encoding"));
}

bool cache_head_accepts_ranges(struct span head)
{
    return http_same(head_value(head, TEXT("accept-ranges")), TEXT("bytes"));
}

// A response without Content-Type may have left out all headers of the representation.
bool cache_has_same_coding(const struct http_message *response, struct span head)
{
    return http_same(cache_head_coding(head), cache_field_value(response, HTTP_CONTENT_ENCODING)) ||
           (!http_has(response, HTTP_CONTENT_ENCODING) && !http_has(response, HTTP_CONTENT_TYPE));
}

bool cache_update_applies(const struct http_message *response, struct cache_stored stored,
                          uint64_t size)
{
    struct span old_etag = cache_head_value_at(stored.head, stored.meta->etag_at);
    struct span old_modified = cache_head_value_at(stored.head, stored.meta->modified_at);
    struct span etag = cache_field_value(response, HTTP_ETAG);
    struct span modified = cache_field_value(response, HTTP_LAST_MODIFIED);
    bool same_modified = modified.size == 0 || span_equal(modified, old_modified);
    // A fetch sends the validators of one response, so a 304 without any is about that response.
    if (response->status == 304 && etag.size > 0 && old_etag.size > 0)
        return http_etag_weak_match(etag, old_etag);
    if (response->status == 304)
        return cache_has_validator(stored.meta) && (same_modified || old_modified.size == 0);
    if (stored.meta->status != 200 || !cache_has_same_coding(response, stored.head))
        return false;
    if (response->status == 206) {
        struct span validator = cache_strong_validator(stored);
        return validator.size > 0 && span_equal(validator, etag.size > 0 ? etag : modified);
    }
    return (etag.size == 0 || span_equal(etag, old_etag)) && same_modified &&
           (response->body != HTTP_BODY_OMITTED || response->body_size == size);
}

static bool is_update(const struct http_message *response, const struct http_field *field)
{
    return !(KEPT_FIELDS & HTTP_FIELD_BIT(field->id)) &&
           !cache_head_is_hop_by_hop(response, field) &&
           !cache_head_is_digest(http_name(response, field));
}

void cache_update_merge(const struct http_message *response, struct span head,
                        struct byte_writer *out)
{
    struct span lines, name, value;
    bytes_put(out, cache_head_status_line(head, &lines));
    while (cache_head_next(&lines, &name, &value)) {
        const struct http_field *field = http_find_name(response, name, NULL);
        // The old Date would make the update look old.
        if (!(field && is_update(response, field)) && !http_same(name, TEXT("date")))
            put_line(out, name, value);
    }
    for (uint32_t i = 0; i < response->field_count; i++) {
        const struct http_field *field = &response->fields[i];
        if (is_update(response, field))
            put_line(out, http_name(response, field), http_value(response, field));
    }
    bytes_put(out, TEXT("\r\n"));
}
