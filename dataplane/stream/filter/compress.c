// Decides whether a response is compressed, and edits its headers. It runs after the filters that
// edit headers, and judges the response as they have left it.
#include "dataplane/stream/filter/compress.h"

#include "base/bytes/byte_writer.h"
#include "dataplane/stream/compress/negotiate.h"
#include "dataplane/stream/filter/header_values.h"
#include "dataplane/stream/filter/service.h"
#include "dataplane/stream/http/conditional.h"

#define ETAG_SIZE_MAX 1024U // a response with a longer one is not compressed

static bool wants_listener(const struct config *config, const struct config_listener *listener)
{
    return listener->compression.enabled == CONFIG_ON;
}

static bool wants_route(const struct config *config, const struct config_http_route *route)
{
    return route->compression.enabled == CONFIG_ON;
}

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

void compress_restore_etags(struct http_stream *stream)
{
    const struct http_message *request = &stream->request;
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
                stream->compression.held |= (uint8_t)(1U << coding);
        }
    }
}

static enum filter_verdict request_headers(struct http_stream *stream, void *state)
{
    if (stream->request.method != HTTP_GET || http_has(&stream->request, HTTP_IF_NONE_MATCH))
        compress_restore_etags(stream);
    return FILTER_CONTINUE;
}

// RFC 9110 section 15.4.5: a 304 has the tag of the response that the client holds.
static void edit_not_modified(const struct http_stream *stream, const struct http_message *response,
                              enum config_coding coding, struct header_edits *edits)
{
    const struct http_message *request = &stream->request;
    uint32_t held = stream->compression.held;
    bool omits_suffix = compress_config(stream)->weak_etag == CONFIG_ON ||
                        span_has_text(header_first_value(request, NULL, HTTP_IF_NONE_MATCH), "W/");
    if (held)
        edit_etag(response, held & 1U << coding ? coding : (enum config_coding)__builtin_ctz(held),
                  false, edits);
    else if (coding != CONFIG_CODINGS &&
             !header_values_list(header_values_of(request, NULL, HTTP_IF_NONE_MATCH),
                                 header_first_value(response, edits, HTTP_ETAG)))
        edit_etag(response, coding, omits_suffix, edits);
}

static bool has_no_transform(const struct http_message *message, const struct header_edits *edits)
{
    return header_values_list(header_values_of(message, edits, HTTP_CACHE_CONTROL),
                              span_of_string("no-transform"));
}

// Returns true if some client could get this resource compressed. A 304 has no length, and mostly
// no type. A no-transform that only an edit adds is meant for the proxies after Weir.
static bool is_compressible(const struct http_stream *stream, const struct http_message *response,
                            const struct header_edits *edits)
{
    const struct config_compression *config = compress_config(stream);
    uint64_t min_bytes =
        stream->esi.template ? 0 : config->min_bytes; // a short template makes a long page
    struct span type = header_first_value(response, edits, HTTP_CONTENT_TYPE);
    bool has_length = response->body == HTTP_BODY_LENGTH || response->body == HTTP_BODY_OMITTED;
    bool has_no_content = response->status == 204 || response->status == 205;
    if (response->status < 200 || has_no_content || response->body == HTTP_BODY_TUNNEL)
        return false;
    if (has_length && response->status != 206 && response->status != 304 &&
        (response->body_size == 0 || response->body_size < min_bytes))
        return false;
    return ((response->status == 304 && type.size == 0) || compress_covers_type(config, type)) &&
           header_first_value(response, edits, HTTP_CONTENT_ENCODING).size == 0 &&
           header_first_value(response, edits, HTTP_ETAG).size <= ETAG_SIZE_MAX &&
           !(has_no_transform(response, NULL) && has_no_transform(response, edits));
}

static void response_headers(struct http_stream *stream, void *state,
                             const struct http_message *response, struct header_edits *edits)
{
    const struct config_compression *config = compress_config(stream);
    const struct http_message *request = &stream->request;
    bool is_own_error = stream->local && response->status >= 400;
    stream->compression.is_wanted = false; // an earlier response may have failed
    if (config->enabled == CONFIG_OFF || is_own_error || stream->is_fragment ||
        !is_compressible(stream, response, edits))
        return;
    struct header_values vary = header_values_of(response, edits, HTTP_VARY);
    if (!header_values_list(vary, span_of_string("accept-encoding")) &&
        !header_values_list(vary, span_of_string("*")))
        header_edits_add(edits, HTTP_ADD, "Vary", span_of_string("Accept-Encoding"));
    enum config_coding coding = compress_choose_coding(config, request, 0);
    if (response->status == 304)
        return edit_not_modified(stream, response, coding, edits);
    // Ranges count the bytes of the uncompressed body.
    stream->compression.is_wanted = coding != CONFIG_CODINGS && response->status != 206 &&
                                    !http_has(request, HTTP_RANGE) &&
                                    !has_no_transform(request, NULL);
    stream->compression.coding = (uint8_t)coding;
}

void compress_edit_headers(const struct http_stream *stream, const struct http_message *response,
                           struct header_edits *edits)
{
    // These describe the uncompressed bytes.
    static const char *const obsolete[] = {"Accept-Ranges", "Content-Digest", "Content-MD5",
                                           "Digest", "Repr-Digest"};
    for (size_t i = 0; i < COUNT_OF(obsolete); i++)
        header_edits_remove(edits, response, obsolete[i]);
    edit_etag(response, stream->compression.coding, compress_config(stream)->weak_etag == CONFIG_ON,
              edits);
    header_edits_add(edits, HTTP_SET, "Content-Encoding",
                     span_of_string(config_coding_names[stream->compression.coding]));
}

// In the order of struct compression_counts.
static const struct stats_family families[] = {
    {"weir_compression_responses_total", "Responses that were sent with a compressed body.",
     STATS_COUNTER, CONFIG_CODINGS, false},
    {"weir_compression_input_bytes_total", "Bytes that encoders have read.", STATS_COUNTER,
     CONFIG_CODINGS, false},
    {"weir_compression_output_bytes_total", "Bytes that encoders have written.", STATS_COUNTER,
     CONFIG_CODINGS, false},
    {"weir_compression_memory_bytes",
     "Memory reserved for the responses that are being compressed.", STATS_GAUGE, 1, false},
    {"weir_compression_skipped_total",
     "Responses sent uncompressed for lack of memory or CPU time.", STATS_COUNTER, 1, true},
    {"weir_compression_cache_hits_total",
     "Responses whose compressed body was already in the cache.", STATS_COUNTER, 1, true},
};

static void start(const struct service_context *context)
{
    char label[STATS_LABEL_SIZE];
    for (uint32_t coding = 0; coding < CONFIG_CODINGS; coding++) {
        (void)snprintf(label, sizeof(label), "encoding=\"%s\"", config_coding_names[coding]);
        for (size_t metric = 0; families[metric].capacity == CONFIG_CODINGS; metric++)
            service_label(context, metric, coding, label);
    }
}

const struct filter filter_compress = {
    .service =
        &(const struct filter_service){.metrics = {METRIC_FAMILIES(families)}, .start = start},
    .wants_listener = wants_listener,
    .wants_route = wants_route,
    .request_headers = request_headers,
    .response_headers = response_headers,
};
