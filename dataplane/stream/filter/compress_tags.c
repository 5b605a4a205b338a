// The entity tags of compressed responses, and their way back into the server's own validators.
#include <inttypes.h>
#include <stdio.h>

#include "base/bytes/byte_writer.h"
#include "base/bytes/span_text.h"
#include "base/os/clock.h"
#include "dataplane/stream/filter/compress.h"
#include "dataplane/stream/filter/header_values.h"
#include "dataplane/stream/http/conditional.h"
#include "dataplane/stream/http/date.h"
#include "dataplane/stream/http/signature.h"

// The tag for a response that has only Last-Modified. The digits are that time. Their number makes
// a header line with the tag as long as the line with the date that replaces it.
#define DATE_TAG_START  "W/\"weir-last-modified-"
#define DATE_TAG_DIGITS 19
#define DATE_TAG_SIZE   (sizeof(DATE_TAG_START) + DATE_TAG_DIGITS)

_Static_assert(sizeof("If-Match:") + DATE_TAG_SIZE >=
                   sizeof("If-Unmodified-Since: ") + HTTP_DATE_SIZE,
               "the date fits in place of the tag");

// The bytes of an encoder depend on timing, so their tag is weak (RFC 9110 section 8.8.1). A weak
// tag never meets If-Match. The suffix shows that the server's tag was strong, and can be restored.
static void edit_etag(const struct http_message *response, enum config_coding coding,
                      bool omits_suffix, struct header_edits *edits)
{
    struct span etag = header_first_value(response, edits, HTTP_ETAG);
    if (etag.size == 0 || http_starts_with(etag, "W/") ||
        span_has_text(etag, http_etag_suffixes[coding]))
        return;
    const char *suffix = omits_suffix ? "" : http_etag_suffixes[coding];
    size_t at = etag.size - (etag.data[etag.size - 1] == '"');
    uint32_t size = (uint32_t)(strlen("W/") + etag.size + strlen(suffix));
    struct byte_writer text = byte_writer_of((uint8_t *)header_edits_reserve(edits, size), size);
    bytes_put_string(&text, "W/");
    bytes_put(&text, span_of(etag.data, at));
    bytes_put_string(&text, suffix);
    bytes_put(&text, span_of(etag.data + at, etag.size - at));
    header_edits_drop(edits, edits->count, "ETag");
    header_edits_add(edits, HTTP_SET, "ETag", bytes_written(&text));
}

// Removes `W/` from the tag that begins at `tag`, and returns the number of removed bytes.
static size_t remove_weak_prefix(uint8_t *tag, size_t size)
{
    if (size < 2 || memcmp(tag, "W/", 2) != 0)
        return 0;
    memmove(tag, tag + 2, size - 2);
    return 2;
}

// Restores the server's form of each tag that has the suffix, and returns true if there was one.
// Spaces fill the rest of the line.
static bool remove_suffix(const struct http_message *request, struct http_field *field,
                          struct span suffix)
{
    uint8_t *value = (uint8_t *)(uintptr_t)request->bytes + field->value_at;
    size_t size = field->value_size, kept = 0, tag_at = 0;
    bool is_quoted = false;
    for (size_t at = 0; at < size;) {
        size_t end = at + suffix.size;
        if ((end == size || (end < size && strchr("\", ]", value[end]))) &&
            memcmp(value + at, suffix.data, suffix.size) == 0) {
            kept -= remove_weak_prefix(value + tag_at, kept - tag_at);
            tag_at = kept;
            at = end;
            continue;
        }
        is_quoted ^= value[at] == '"';
        if (!is_quoted && strchr(", \t[", value[at]))
            tag_at = kept + 1;
        value[kept++] = value[at++];
    }
    memset(value + kept, ' ', size - kept);
    field->value_size = (uint16_t)kept;
    return kept < size;
}

// A client may not resume by a date if it has a tag (RFC 9110 section 13.1.5), and a weak tag
// resumes nothing. An operator who removes ETag gets none.
static void add_date_tag(struct span date, struct header_edits *edits)
{
    int64_t time_s;
    for (uint32_t i = 0; i < edits->count; i++) {
        if (http_field_id(edits->items[i].name) == HTTP_ETAG)
            return;
    }
    if (!http_date_parse(date, (int64_t)(clock_realtime_ns() / NANOSECONDS_PER_SECOND), &time_s) ||
        time_s < 0)
        return;
    char *text = header_edits_reserve(edits, DATE_TAG_SIZE + 1);
    (void)snprintf(text, DATE_TAG_SIZE + 1, DATE_TAG_START "%0*" PRId64 "\"", DATE_TAG_DIGITS,
                   time_s);
    header_edits_add(edits, HTTP_SET, "ETag", span_of(text, DATE_TAG_SIZE));
}

// Replaces a condition that has only a tag from add_date_tag() with the condition on its date.
// Returns true if there was one.
static bool restore_date(struct http_message *request, enum http_field_id id,
                         enum http_field_id date_id, const char *date_name)
{
    if (!http_has(request, id) || request->repeated & HTTP_FIELD_BIT(id))
        return false;
    struct http_field *field = &request->fields[http_find(request, id, NULL) - request->fields];
    struct span tag = http_value(request, field);
    uint64_t time_s;
    if (tag.size != DATE_TAG_SIZE || !span_take_prefix(&tag, DATE_TAG_START) ||
        !span_parse_decimal(span_of(tag.data, DATE_TAG_DIGITS), DATE_TAG_DIGITS, &time_s))
        return false;
    if (http_has(request, date_id)) { // a browser sends both
        http_remove_fields(request, HTTP_FIELD_BIT(id));
        return true;
    }
    char *line = (char *)(uintptr_t)request->bytes + field->name_at;
    memset(line, ' ', (size_t)field->value_at + field->value_size - field->name_at);
    size_t name_size = strlen(date_name);
    *(char *)mempcpy(line, date_name, name_size) = ':';
    http_date_format((int64_t)min_u64(time_s, INT64_MAX), line + name_size + 2);
    *field = (struct http_field){.name_at = field->name_at,
                                 .value_at = (uint16_t)(field->name_at + name_size + 2),
                                 .value_size = HTTP_DATE_SIZE,
                                 .name_size = (uint8_t)name_size,
                                 .id = (uint8_t)date_id};
    request->known ^= HTTP_FIELD_BIT(id) | HTTP_FIELD_BIT(date_id);
    return true;
}

void compress_restore_etags(struct http_stream *stream)
{
    struct http_message *request = &stream->request;
    if (http_signs_headers(request))
        return;
    stream->client_tags.holds_date_tag |=
        restore_date(request, HTTP_IF_NONE_MATCH, HTTP_IF_MODIFIED_SINCE, "If-Modified-Since");
    if (!http_has(request, HTTP_RANGE))
        restore_date(request, HTTP_IF_MATCH, HTTP_IF_UNMODIFIED_SINCE, "If-Unmodified-Since");
    for (uint32_t i = 0; i < request->field_count; i++) {
        struct http_field *field = &request->fields[i];
        bool has_tags =
            (field->id == HTTP_IF_MATCH && !http_has(request, HTTP_RANGE)) ||
            field->id == HTTP_IF_NONE_MATCH ||
            (field->name_size == 2 && http_starts_with(http_name(request, field), "if")); // WebDAV
        for (uint32_t coding = 0; has_tags && coding < CONFIG_CODINGS; coding++) {
            struct span suffix = span_of_string(http_etag_suffixes[coding]);
            if (span_has_text(http_value(request, field), http_etag_suffixes[coding]) &&
                remove_suffix(request, field, suffix))
                stream->client_tags.held |= (uint8_t)(1U << coding);
        }
    }
}

void compress_tag_body(const struct http_stream *stream, const struct http_message *response,
                       struct header_edits *edits)
{
    if (response->status == 200 && header_first_value(response, edits, HTTP_ETAG).size == 0)
        add_date_tag(header_first_value(response, edits, HTTP_LAST_MODIFIED), edits);
    else
        edit_etag(response, stream->compression.coding,
                  compress_config(stream)->weak_etag == CONFIG_ON, edits);
}

// RFC 9110 section 15.4.5: a 304 has the tag of the response that the client holds.
void compress_tag_not_modified(const struct http_stream *stream,
                               const struct http_message *response, enum config_coding coding,
                               struct header_edits *edits)
{
    const struct http_message *request = &stream->request;
    uint32_t held = stream->client_tags.held;
    bool omits_suffix = compress_config(stream)->weak_etag == CONFIG_ON ||
                        span_has_text(header_first_value(request, NULL, HTTP_IF_NONE_MATCH), "W/");
    if (stream->client_tags.holds_date_tag && !http_has(response, HTTP_ETAG))
        add_date_tag(header_first_value(request, NULL, HTTP_IF_MODIFIED_SINCE), edits);
    else if (held)
        edit_etag(response, held & 1U << coding ? coding : (enum config_coding)__builtin_ctz(held),
                  false, edits);
    else if (coding != CONFIG_CODINGS &&
             !header_values_list(header_values_of(request, NULL, HTTP_IF_NONE_MATCH),
                                 header_first_value(response, edits, HTTP_ETAG)))
        edit_etag(response, coding, omits_suffix, edits);
}
