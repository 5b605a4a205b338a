// Decides whether a response is compressed, and edits its headers. It runs after the filters that
// edit headers, and judges the response as they have left it.
#include "dataplane/stream/filter/compress.h"

#include "dataplane/stream/compress/negotiate.h"

#define ETAG_SIZE_MAX 1024U // a longer one is removed instead of weakened

static bool wants_listener(const struct config *config, const struct config_listener *listener)
{
    return listener->compression.enabled == CONFIG_ON;
}

static bool wants_route(const struct config *config, const struct config_http_route *route)
{
    return route->compression.enabled == CONFIG_ON;
}

// The values of one header as they will be sent: the message's, and then those of the edits.
struct values {
    const struct http_message *message;
    const struct header_edits *edits; // NULL: none
    enum http_field_id id;
    const struct http_field *field;
    uint32_t edit;
};

static bool edits_field(const struct http_edit *edit, enum http_field_id id)
{
    return http_field_id(edit->name) == id;
}

static struct values values_of(const struct http_message *message, const struct header_edits *edits,
                               enum http_field_id id)
{
    struct values values = {.message = message, .edits = edits, .id = id};
    values.field = http_has(message, id) ? http_find(message, id, NULL) : NULL;
    for (uint32_t i = 0; values.field && edits && i < edits->count; i++) {
        if (edits->items[i].kind != HTTP_ADD && edits_field(&edits->items[i], id))
            values.field = NULL;
    }
    return values;
}

// Returns an empty span after the last value.
static struct span next_value(struct values *values)
{
    while (values->field) {
        struct span value = http_value(values->message, values->field);
        values->field = http_find(values->message, values->id, values->field);
        if (value.size > 0)
            return value;
    }
    while (values->edits && values->edit < values->edits->count) {
        const struct http_edit *edit = &values->edits->items[values->edit++];
        if (edit->kind != HTTP_REMOVE && edit->value.size > 0 && edits_field(edit, values->id))
            return edit->value;
    }
    return span_of("", 0);
}

static struct span first_value(const struct http_message *message, const struct header_edits *edits,
                               enum http_field_id id)
{
    struct values values = values_of(message, edits, id);
    return next_value(&values);
}

static bool lists(struct values values, struct span member)
{
    struct span list, element;
    while ((list = next_value(&values)).size > 0) {
        while (http_list_next(&list, &element)) {
            if (http_same(element, member))
                return true;
        }
    }
    return false;
}

// RFC 9110 section 8.8.3.3: a strong tag would claim that both codings have the same bytes. The
// weak form still matches the server's tag in If-None-Match, and never matches in If-Range.
static void weaken_etag(const struct http_message *response, struct header_edits *edits)
{
    struct span etag = first_value(response, edits, HTTP_ETAG);
    if (etag.size == 0 || (etag.size > 2 && memcmp(etag.data, "W/", 2) == 0))
        return;
    header_edits_drop(edits, edits->count, "ETag");
    if (etag.size > ETAG_SIZE_MAX) {
        header_edits_add(edits, HTTP_REMOVE, "ETag", span_of("", 0));
        return;
    }
    char *text = header_edits_reserve(edits, (uint32_t)etag.size + 2);
    memcpy(mempcpy(text, "W/", 2), etag.data, etag.size);
    header_edits_add(edits, HTTP_SET, "ETag", span_of(text, etag.size + 2));
}

// Returns true if some client could get this resource compressed. A 304 has no length, and mostly
// no type.
static bool is_compressible(const struct config_compression *config,
                            const struct http_message *response, const struct header_edits *edits)
{
    struct span type = first_value(response, edits, HTTP_CONTENT_TYPE);
    bool has_length = response->body == HTTP_BODY_LENGTH || response->body == HTTP_BODY_OMITTED;
    bool has_no_content = response->status == 204 || response->status == 205;
    if (response->status < 200 || has_no_content || response->body == HTTP_BODY_TUNNEL)
        return false;
    if (has_length && response->status != 206 && response->status != 304 &&
        (response->body_size == 0 || response->body_size < config->min_bytes))
        return false;
    return ((response->status == 304 && type.size == 0) || compress_covers_type(config, type)) &&
           first_value(response, edits, HTTP_CONTENT_ENCODING).size == 0 &&
           !lists(values_of(response, edits, HTTP_CACHE_CONTROL), span_of_string("no-transform"));
}

static void response_headers(struct http_stream *stream, void *state,
                             const struct http_message *response, struct header_edits *edits)
{
    const struct config_compression *config = compress_config(stream);
    const struct http_message *request = &stream->request;
    bool is_own_error = stream->local && response->status >= 400;
    if (config->enabled == CONFIG_OFF || is_own_error || !is_compressible(config, response, edits))
        return;
    struct values vary = values_of(response, edits, HTTP_VARY);
    if (!lists(vary, span_of_string("accept-encoding")) && !lists(vary, span_of_string("*")))
        header_edits_add(edits, HTTP_ADD, "Vary", span_of_string("Accept-Encoding"));
    // Ranges count the bytes of the uncompressed body.
    if (response->status == 206 || http_has(request, HTTP_RANGE) ||
        lists(values_of(request, NULL, HTTP_CACHE_CONTROL), span_of_string("no-transform")))
        return;
    enum config_coding coding = compress_choose_coding(config, request, 0);
    if (coding == CONFIG_CODINGS)
        return;
    // RFC 9110 section 15.4.5: a 304 has the tag of the response that the client holds.
    if (response->status != 304) {
        stream->compresses = true;
        stream->coding = (uint8_t)coding;
    } else if (!lists(values_of(request, NULL, HTTP_IF_NONE_MATCH),
                      first_value(response, edits, HTTP_ETAG))) {
        weaken_etag(response, edits);
    }
}

void compress_edit_headers(const struct http_stream *stream, const struct http_message *response,
                           struct header_edits *edits)
{
    // These describe the uncompressed bytes.
    static const char *const obsolete[] = {"Accept-Ranges", "Content-Digest", "Content-MD5",
                                           "Digest", "Repr-Digest"};
    for (size_t i = 0; i < sizeof(obsolete) / sizeof(obsolete[0]); i++) {
        header_edits_drop(edits, edits->count, obsolete[i]);
        if (http_find_name(response, span_of_string(obsolete[i]), NULL))
            header_edits_add(edits, HTTP_REMOVE, obsolete[i], span_of("", 0));
    }
    weaken_etag(response, edits);
    header_edits_add(edits, HTTP_SET, "Content-Encoding",
                     span_of_string(config_coding_names[stream->coding]));
}

const struct filter filter_compress = {
    .wants_listener = wants_listener,
    .wants_route = wants_route,
    .response_headers = response_headers,
};
