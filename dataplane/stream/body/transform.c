#include "dataplane/stream/body/transform.h"

#include "dataplane/stream/filter/header_values.h"

void transform_ask_for_identity(struct http_stream *stream, void *state, struct header_edits *edits)
{
    header_edits_drop(edits, edits->count, "Accept-Encoding");
    header_edits_add(edits, HTTP_SET, "Accept-Encoding", span_of_string("identity"));
}

bool transform_may_apply(struct http_stream *stream, const struct http_message *response)
{
    bool is_own_error = stream->local && response->status >= 400 &&
                        !hops_send_error_page(exchange_of_stream(stream));
    return !is_own_error && !stream->grpc && response->body != HTTP_BODY_TUNNEL;
}

enum body_coding transform_coding_of(const struct http_message *response,
                                     const struct header_edits *edits)
{
    struct span coding = header_first_value(response, edits, HTTP_CONTENT_ENCODING);
    if (coding.size == 0 || http_same(coding, span_of_string("identity")))
        return BODY_CODING_PLAIN;
    return http_same(coding, span_of_string("gzip")) || http_same(coding, span_of_string("x-gzip"))
               ? BODY_CODING_GZIP
               : BODY_CODING_NONE;
}

void transform_edit_headers(const struct http_message *response, bool keeps_last_modified,
                            struct header_edits *edits)
{
    static const char *const obsolete[] = {"Accept-Ranges", "Content-Digest", "Content-Encoding",
                                           "Content-MD5",   "Digest",         "ETag",
                                           "Repr-Digest"};
    for (size_t i = 0; i < COUNT_OF(obsolete); i++)
        header_edits_remove(edits, response, obsolete[i]);
    if (!keeps_last_modified)
        header_edits_remove(edits, response, "Last-Modified");
}

// A multipart response of a server does not show the type of its content.
bool transform_must_repeat(const struct exchange *exchange, enum body_coding coding,
                           uint64_t conditions, const struct http_message *response,
                           const struct header_edits *edits)
{
    const struct http_stream *stream = &exchange->stream;
    uint16_t status = response->status;
    if (exchange->state != EXCHANGE_HANDLING || !(stream->request.known & conditions) ||
        (stream->request.method != HTTP_GET && stream->request.method != HTTP_HEAD))
        return false;
    return coding != BODY_CODING_NONE
               ? status == 206 || status == 304 || status == 416
               : status == 206 && header_first_value(response, edits, HTTP_CONTENT_RANGE).size == 0;
}

void transform_drop_length(struct http_message *response)
{
    if (http_has_body(response))
        response->body = HTTP_BODY_CHUNKED;
    else if (response->body == HTTP_BODY_OMITTED)
        response->body = HTTP_BODY_NONE;
    response->body_size = 0;
}

uint32_t transform_window(struct body_link *link)
{
    if (memory_is_short(buffers_usage(exchange_memory(link->exchange))))
        return WINDOW_MIN;
    uint32_t window = body_window(link->exchange, link->next);
    return window < WINDOW_MIN ? WINDOW_MIN : MIN(window, BUFFER_LARGE_SIZE);
}
