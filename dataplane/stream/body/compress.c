// Passes a response body through an encoder, in the coding that filter/compress.c has chosen.
#include "dataplane/stream/filter/compress.h"
#include "base/containers/container.h"
#include "dataplane/stream/body/filters.h"
#include "dataplane/stream/compress/compressor.h"
#include "dataplane/stream/compress/negotiate.h"
#include "dataplane/stream/http1/trailers.h"

struct compressed_body {
    struct compress_job job; // first
    struct body_link link;
    struct piece slices[CONNECTION_PIECES]; // the input, oldest first
    uint32_t slice_count;
    struct piece trailers; // serialized; `buffer` is NULL if there are none
    bool received;         // the handler has sent its last slice
};

static struct compressed_body *body_of(const struct body_link *link)
{
    return CONTAINER_OF((uintptr_t)link, struct compressed_body, link);
}

static void destroy(struct body_link *link)
{
    struct compressed_body *body = body_of(link);
    for (uint32_t i = 0; i < body->slice_count; i++)
        piece_drop(exchange_memory(link->exchange), &body->slices[i]);
    piece_drop(exchange_memory(link->exchange), &body->trailers);
    compress_job_destroy(&body->job);
}

// Compresses from the oldest slice, and releases that once it is consumed.
static enum compress_result compress_slice(struct compressed_body *body, struct piece *output)
{
    struct piece *slice = &body->slices[0];
    struct span input = body->slice_count > 0 ? piece_span(slice) : span_of("", 0);
    enum compress_result result =
        compress_run(&body->job, &input, body->received && body->slice_count <= 1,
                     body_window(body->link.exchange, body->link.next), output);
    if (body->slice_count == 0)
        return result;
    slice->at += slice->size - (uint32_t)input.size;
    slice->size = (uint32_t)input.size;
    if (slice->size > 0)
        return result;
    piece_drop(exchange_memory(body->link.exchange), slice);
    memmove(slice, slice + 1, --body->slice_count * sizeof(*slice));
    return result == COMPRESS_HUNGRY ? COMPRESS_MORE : result;
}

// Compresses as long as there is input, time, and space in the next link.
static enum refusal flow(struct body_link *link)
{
    struct compressed_body *body = body_of(link);
    enum compress_result result = COMPRESS_MORE;
    while (result == COMPRESS_MORE && body_can_pass(link)) {
        struct body_slice slice = {.end = false};
        result = compress_slice(body, &slice.data);
        bool sent = result == COMPRESS_END
                        ? body_pass_last(link, slice.data, &body->trailers)
                        : (link->started && !slice.data.buffer) || body_pass(link, &slice);
        if (!sent)
            return REFUSAL_NO_MEMORY;
    }
    for (uint32_t i = 0; i < body->slice_count; i++)
        piece_keep(exchange_memory(link->exchange), &body->slices[i]);
    return result == COMPRESS_FAILED ? REFUSAL_NO_MEMORY : REFUSAL_NONE;
}

static bool send_slice(struct body_link *link, const struct body_slice *slice)
{
    struct compressed_body *body = body_of(link);
    CHECK(!body->received && body->slice_count < CONNECTION_PIECES);
    if (slice->data.buffer)
        body->slices[body->slice_count++] = slice->data;
    bool kept = !slice->trailers ||
                trailers_keep(exchange_scratch(link->exchange), slice->trailers, &body->trailers);
    body->received = slice->end && kept;
    return flow(link) == REFUSAL_NONE && kept;
}

static bool can_send(const struct body_link *link)
{
    return body_of(link)->slice_count == 0 && body_can_pass(link);
}

static void resume(struct compress_job *job)
{
    exchange_flow(((struct compressed_body *)job)->link.exchange);
}

static bool start_encoder(struct exchange *exchange, uint64_t size)
{
    const struct http_stream *stream = &exchange->stream;
    struct compressed_body *body = (struct compressed_body *)compress_job_create(
        exchange->env->compressor, sizeof(*body), compress_config(stream),
        stream->compression.coding, size);
    if (!body)
        return false;
    body->job.resume = resume;
    body_chain_append(exchange, &body->link, &body_filter_compress);
    return true;
}

// Finds a stored copy or starts an encoder, for the best coding that has memory. Returns false if
// none has.
static bool prepare_body(struct exchange *exchange, const struct http_message *response)
{
    struct http_stream *stream = &exchange->stream;
    bool may_be_stored = exchange_is_handling(exchange) && exchange->handler->use_coding &&
                         !stream->local && !exchange->body.first;
    uint64_t input_size =
        response->body == HTTP_BODY_LENGTH ? response->body_size : COMPRESS_SIZE_UNKNOWN;
    for (uint32_t excluded = 0; stream->compression.coding != CONFIG_CODINGS;) {
        if ((may_be_stored &&
             exchange->handler->use_coding(exchange, stream->compression.coding)) ||
            !http_has_body(response) || start_encoder(exchange, input_size))
            return true;
        excluded |= 1U << stream->compression.coding;
        stream->compression.coding =
            (uint8_t)compress_choose_coding(compress_config(stream), &stream->request, excluded);
    }
    return false;
}

// Without memory for an encoder, the response stays uncompressed.
static enum error start(struct exchange *exchange, struct http_message *response,
                        struct header_edits *edits)
{
    struct http_stream *stream = &exchange->stream;
    const struct compression_counts *counts = &exchange->env->compressor->counts;
    bool has_body = http_has_body(response);
    if (!stream->compression.is_wanted)
        return ERROR_NONE;
    if (!prepare_body(exchange, response)) {
        stats_add(&counts->totals->skipped, 1);
        return ERROR_NONE;
    }
    // Even a stored copy gets no length. Clients such as rclone take a compressed body with a
    // length for an object that was uploaded compressed, and save it as it is.
    response->body_size = 0;
    response->body = has_body ? HTTP_BODY_CHUNKED : HTTP_BODY_NONE;
    compress_edit_headers(stream, response, edits);
    stats_add(&counts->responses[stream->compression.coding], has_body);
    return ERROR_NONE;
}

static enum body_need need(const struct config *config, const struct config_listener *listener,
                           const struct config_http_route *route)
{
    const struct config_compression *own = route ? &route->compression : &listener->compression;
    return own->enabled == CONFIG_ON ? BODY_REQUIRED : BODY_UNUSED;
}

const struct body_filter body_filter_compress = {
    .need = need,
    .start = start,
    .send = send_slice,
    .can_send = can_send,
    .flow = flow,
    .destroy = destroy,
    .may_migrate = true,
};
