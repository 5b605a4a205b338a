// Conditional and range requests that the cache answers itself (RFC 9111 section 4.3.2).
#include "base/check.h"
#include "dataplane/stream/cache/rules/rules_priv.h"
#include "dataplane/stream/http/conditional.h"
#include "dataplane/stream/http/date.h"

void cache_reply_plan(const struct http_message *request, struct cache_stored stored, uint64_t size,
                      struct cache_reply *reply)
{
    const struct cache_meta *meta = stored.meta;
    *reply = (struct cache_reply){.status = meta->status, .end = size};
    // RFC 9110 section 13.2.1: conditions do not apply to redirects and errors.
    if (!(request->known & HTTP_CONDITIONS) || meta->status >= 300)
        return;
    const struct http_representation representation = {
        .etag = cache_head_value_at(stored.head, meta->etag_at),
        .modified_s = meta->modified_s,
        .size = meta->status == 200 ? size : CACHE_SIZE_UNKNOWN,
        // A weak ETag says that bodies with this date may differ, as compressed ones do.
        .strong_modified =
            meta->flags & CACHE_META_STRONG_MODIFIED && cache_has_strong_validator(stored),
        .is_cached = true,
    };
    struct http_selection selection = http_select(request, &representation, meta->stored_ms / 1000);
    if (selection.status != 200)
        *reply = (struct cache_reply){selection.status, selection.range.first, selection.range.end,
                                      selection.is_multipart};
}

bool cache_is_unmodified(const struct http_message *request, const struct http_message *response,
                         int64_t now_ms)
{
    struct http_representation representation = {.etag = cache_field_value(response, HTTP_ETAG),
                                                 .size = CACHE_SIZE_UNKNOWN,
                                                 .is_cached = true};
    if (!http_date_parse(cache_field_value(response, HTTP_LAST_MODIFIED), now_ms / 1000,
                         &representation.modified_s))
        representation.modified_s = INT64_MAX;
    return response->status < 300 &&
           http_select(request, &representation, now_ms / 1000).status == 304;
}

// RFC 9110 section 15.4.5: a 304 leaves out what describes the body. A 416 must not inherit the
// lifetime of the body, or a cache further on would store it.
static bool is_sent(uint16_t status, struct span name)
{
    static const char *const of_body[] = {"content-disposition", "content-encoding",
                                          "content-language", "content-type", NULL};
    static const char *const of_error[] = {"accept-ranges", "access-control-allow-origin",
                                           "cache-status",  "date",
                                           "etag",          "server",
                                           "vary",          NULL};
    if (status == 416)
        return cache_text_is_any(name, of_error);
    if (!http_starts_with(name, "content-"))
        return true;
    return !http_same(name, TEXT("content-range")) && !cache_head_is_digest(name) &&
           !(status == 304 && cache_text_is_any(name, of_body));
}

size_t cache_reply_write_head(const struct cache_reply *reply, struct span head, uint64_t size,
                              uint8_t *out, size_t capacity)
{
    CHECK(reply->status == 206 || reply->status == 304 || reply->status == 416);
    struct byte_writer text = byte_writer_of(out, capacity);
    struct span lines, name, value;
    bytes_put(&text, TEXT("HTTP/1.1 "));
    bytes_put_decimal(&text, reply->status);
    bytes_put_u8(&text, ' ');
    bytes_put_string(&text, http_reason(reply->status));
    bytes_put(&text, TEXT("\r\n"));
    cache_head_status_line(head, &lines);
    while (cache_head_next(&lines, &name, &value)) {
        if (is_sent(reply->status, name))
            put_line(&text, name, value);
    }
    if (reply->status != 304) {
        bytes_put(&text, TEXT("Content-Range: bytes "));
        if (reply->status == 206) {
            bytes_put_decimal(&text, reply->first);
            bytes_put_u8(&text, '-');
            bytes_put_decimal(&text, reply->end - 1);
        } else {
            bytes_put_u8(&text, '*');
        }
        bytes_put_u8(&text, '/');
        if (size == CACHE_SIZE_UNKNOWN)
            bytes_put_u8(&text, '*');
        else
            bytes_put_decimal(&text, size);
        bytes_put(&text, TEXT("\r\n"));
    }
    bytes_put(&text, TEXT("\r\n"));
    return text.failed ? 0 : text.size;
}
