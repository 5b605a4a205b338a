// Stored heads: which header fields they have (RFC 9111 section 3.1), and how to read them.
#include "dataplane/stream/cache/rules/rules_priv.h"
#include "dataplane/stream/http/date.h"
#include "dataplane/stream/http/parse.h"

// Trailers are not stored, so Trailer would announce fields that never come.
#define HOP_BY_HOP                                                             \
    (HTTP_FIELD_BIT(HTTP_CONNECTION) | HTTP_FIELD_BIT(HTTP_CONTENT_LENGTH) |   \
     HTTP_FIELD_BIT(HTTP_HOST) | HTTP_FIELD_BIT(HTTP_HTTP2_SETTINGS) |         \
     HTTP_FIELD_BIT(HTTP_KEEP_ALIVE) | HTTP_FIELD_BIT(HTTP_PROXY_CONNECTION) | \
     HTTP_FIELD_BIT(HTTP_TE) | HTTP_FIELD_BIT(HTTP_TRAILER) |                  \
     HTTP_FIELD_BIT(HTTP_TRANSFER_ENCODING) | HTTP_FIELD_BIT(HTTP_UPGRADE))
#define PERSONAL                                                                     \
    (HTTP_FIELD_BIT(HTTP_AUTHORIZATION) | HTTP_FIELD_BIT(HTTP_PROXY_AUTHORIZATION) | \
     HTTP_FIELD_BIT(HTTP_SET_COOKIE) | HTTP_FIELD_BIT(HTTP_X_REQUEST_ID))

#define SPARE_FIELDS 5U // Date, Vary, and what a reply adds

_Static_assert(sizeof(struct cache_meta) == 56, "the metadata has no padding");

struct span cache_head_status_line(struct span head, struct span *lines)
{
    *lines = head;
    cache_text_cut(lines, '\n');
    return span_of(head.data, head.size - lines->size);
}

bool cache_head_next(struct span *lines, struct span *name, struct span *value)
{
    struct span line = cache_text_cut(lines, '\r');
    *lines = after(*lines, 1);
    *name = cache_text_cut(&line, ':');
    *value = after(line, 1);
    return name->size > 0;
}

struct span cache_head_value_at(struct span head, uint16_t at)
{
    struct span rest = at > 0 ? after(head, at) : TEXT("");
    return cache_text_cut(&rest, '\r');
}

bool cache_head_parse(struct span head, struct http_field *fields, struct http_message *message)
{
    static const struct http_limits limits = {.start_line_bytes = HTTP_HEAD_SIZE_MAX,
                                              .head_bytes = HTTP_HEAD_SIZE_MAX};
    struct http_parser parser;
    http_message_init(message, fields, CACHE_HEAD_FIELDS_MAX);
    http_parser_init_response(&parser, HTTP_GET, &limits);
    return http_parse(&parser, head, message) == HTTP_DONE && parser.size == head.size;
}

bool cache_meta_is_valid(struct span bytes, struct span head)
{
    const int64_t limit_ms = INT64_C(1) << 56; // keeps differences of times from overflowing
    struct cache_meta meta;
    if (bytes.size != sizeof(meta) && bytes.size != sizeof(struct cache_meta_with_id))
        return false;
    memcpy(&meta, bytes.data, sizeof(meta));
    return meta.version == CACHE_META_VERSION && meta.reason == CACHE_REASON_NONE &&
           meta.source < CACHE_SOURCES && meta.status >= 200 && meta.status <= 599 &&
           meta.stored_ms >= 0 && meta.stored_ms < limit_ms && meta.born_ms <= meta.stored_ms &&
           meta.born_ms > -limit_ms && meta.expires_ms > -limit_ms && meta.expires_ms < limit_ms &&
           meta.etag_at < head.size && meta.modified_at < head.size && head.size > 4 &&
           head.size <= CACHE_HEAD_SIZE_MAX &&
           span_equal(after(head, head.size - 4), TEXT("\r\n\r\n"));
}

bool cache_head_is_digest(struct span name)
{
    return http_same(name, TEXT("content-digest")) || http_same(name, TEXT("content-md5"));
}

bool cache_head_is_hop_by_hop(const struct http_message *response, const struct http_field *field)
{
    if (field->id != HTTP_OTHER)
        return (HOP_BY_HOP | response->nominated) & HTTP_FIELD_BIT(field->id);
    return response->nominates_other &&
           http_field_lists(response, HTTP_CONNECTION, http_name(response, field));
}

enum fate {
    FATE_DROPPED,
    FATE_STORED,
    FATE_PERSONAL,
};

static enum fate fate_of(const struct cache_exchange *exchange, const struct directives *directives,
                         const struct http_field *field)
{
    const struct http_message *response = exchange->response;
    struct span name = http_name(response, field);
    if (field->id == HTTP_AGE || cache_head_is_hop_by_hop(response, field) ||
        (response->status == 206 &&
         (field->id == HTTP_CONTENT_RANGE || cache_head_is_digest(name))))
        return FATE_DROPPED;
    if (field->id != HTTP_DATE && cache_directives_name(directives, name))
        return FATE_PERSONAL;
    if (field->id == HTTP_SET_COOKIE &&
        exchange->request->route->cache.set_cookie == CONFIG_CACHE_SET_COOKIE_STRIP)
        return FATE_DROPPED;
    if (field->id != HTTP_OTHER)
        return PERSONAL & HTTP_FIELD_BIT(field->id) ? FATE_PERSONAL : FATE_STORED;
    return http_same(name, TEXT("authentication-info")) ||
                   http_same(name, TEXT("proxy-authenticate")) ||
                   http_same(name, TEXT("proxy-authentication-info"))
               ? FATE_PERSONAL
               : FATE_STORED;
}

static void put_status_line(struct byte_writer *out, const struct http_message *response,
                            uint16_t status)
{
    bool own_reason = status != response->status || response->reason.size == 0;
    bytes_put(out, TEXT("HTTP/1.1 "));
    bytes_put_decimal(out, status);
    bytes_put_u8(out, ' ');
    bytes_put(out, own_reason ? span_of_string(http_reason(status))
                              : http_part(response, response->reason));
    bytes_put(out, TEXT("\r\n"));
}

static void note_validator(struct cache_meta *meta, const struct http_message *response,
                           const struct http_field *field, size_t line_at)
{
    uint16_t value_at = (uint16_t)(line_at + field->name_size + 2);
    if (field->value_size == 0 || response->repeated & HTTP_FIELD_BIT(field->id))
        return;
    if (field->id == HTTP_ETAG)
        meta->etag_at = value_at;
    else if (field->id == HTTP_LAST_MODIFIED)
        meta->modified_at = value_at;
}

// Writes one line, with the names of `vary.add` that the response lacks.
static void put_added_vary(struct byte_writer *out, const struct cache_exchange *exchange)
{
    const struct config_cache_vary *vary = &exchange->request->route->cache.vary;
    size_t start = out->size;
    for (uint32_t i = 0; i < vary->added_count; i++) {
        struct span name = span_of_string(vary->added[i]);
        if (http_field_lists(exchange->response, HTTP_VARY, name))
            continue;
        bytes_put(out, out->size == start ? TEXT("Vary: ") : TEXT(", "));
        bytes_put(out, name);
    }
    if (out->size > start)
        bytes_put(out, TEXT("\r\n"));
}

bool cache_head_write(struct cache_entry *entry, const struct cache_exchange *exchange,
                      const struct directives *directives)
{
    const struct http_message *response = exchange->response;
    struct byte_writer out = byte_writer_of(entry->head, sizeof(entry->head));
    bool dated = false, has_personal = false;
    put_status_line(&out, response, entry->meta.status);
    for (uint32_t i = 0; i < response->field_count; i++) {
        const struct http_field *field = &response->fields[i];
        enum fate fate = fate_of(exchange, directives, field);
        has_personal |= fate == FATE_PERSONAL;
        if (fate != FATE_STORED)
            continue;
        dated |= field->id == HTTP_DATE;
        note_validator(&entry->meta, response, field, out.size);
        put_line(&out, http_name(response, field), http_value(response, field));
    }
    put_added_vary(&out, exchange);
    if (!dated) { // RFC 9110 section 6.6.1
        char date[HTTP_DATE_SIZE];
        http_date_format(exchange->response_ms / 1000, date);
        put_line(&out, TEXT("Date"), span_of(date, sizeof(date)));
    }
    bytes_put(&out, TEXT("\r\n"));
    entry->content.head = bytes_written(&out);
    for (uint32_t i = 0; has_personal && i < response->field_count; i++) {
        const struct http_field *field = &response->fields[i];
        if (fate_of(exchange, directives, field) == FATE_PERSONAL)
            put_line(&out, http_name(response, field), http_value(response, field));
    }
    entry->personal = after(bytes_written(&out), entry->content.head.size);
    return !out.failed && response->field_count <= CACHE_HEAD_FIELDS_MAX - SPARE_FIELDS;
}
