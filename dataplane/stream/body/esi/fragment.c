// The request for a fragment: an exchange of its own, whose codec is a part of the page. It borrows
// the client, the listener and the configuration of the page, and never outlives the page.
#include "dataplane/stream/body/esi/esi_priv.h"
#include "dataplane/stream/body/esi/headers.h"
#include "dataplane/stream/filter/tracing/export/traceparent.h"
#include "dataplane/stream/http/path.h"

struct fragment {
    struct exchange exchange; // first
    struct esi_part *part;
    struct piece head; // of the request
    struct http_field fields[HTTP1_FIELDS_MAX];
};

static struct esi_part *part_of(const struct exchange *exchange)
{
    return ((const struct fragment *)exchange)->part;
}

static void free_fragment(struct esi_part *part)
{
    struct fragment *fragment = (struct fragment *)part->exchange;
    struct buffers *buffers = part->page->buffers;
    CHECK(part->page->running > 0);
    part->page->running--;
    part->exchange = NULL;
    memory_reserve(buffers_usage(buffers),
                   -(int64_t)(WINDOW_MIN + fragment->exchange.window_bytes));
    piece_drop(buffers, &fragment->head);
    buffers_free(buffers, fragment, sizeof(*fragment));
}

static bool can_send(const struct exchange *exchange)
{
    return !part_of(exchange)->source.received.buffer;
}

static uint32_t send_window(struct exchange *exchange)
{
    return memory_is_short(buffers_usage(part_of(exchange)->page->buffers)) ? WINDOW_MIN
                                                                            : BUFFER_LARGE_SIZE;
}

static void ignore_flow(struct exchange *exchange)
{
}

static void ignore_interim(struct exchange *exchange, const struct http_message *response)
{
}

static enum error receive_headers(struct exchange *exchange, const struct http_message *response,
                                  const struct header_edits *edits)
{
    if (response->body == HTTP_BODY_TUNNEL)
        return ERROR_INVALID;
    struct esi_part *part = part_of(exchange);
    struct esi_page *page = part->page;
    enum body_coding encoding = transform_coding_of(response, edits);
    part->status = response->status;
    part->is_template = exchange->stream.esi.template != BODY_CODING_NONE;
    part->source.is_gzip = encoding == BODY_CODING_GZIP;
    part->is_counted = response->body == HTTP_BODY_LENGTH && !part->source.is_gzip;
    uint64_t total = page->fragment_bytes + (part->is_counted ? response->body_size : 0);
    if (response->status >= 300 || response->status == 206) {
        enum refusal refusal = (enum refusal)exchange->stream.refusal;
        part->failure = refusal != REFUSAL_NONE ? refusal_help(refusal) : "unsuccessful status";
    } else if (encoding == BODY_CODING_NONE) {
        part->failure = "its Content-Encoding is not gzip";
    } else if (total > page->config->max_bytes) {
        part->failure = "esi.max-size is exceeded";
    } else {
        page->fragment_bytes = total;
        part->state = ESI_PART_READING;
    }
    return ERROR_NONE;
}

static bool receive_body(struct exchange *exchange, const struct body_slice *slice)
{
    struct esi_part *part = part_of(exchange);
    esi_part_notify(part);
    return body_source_add(&part->source, part->page->buffers, slice);
}

static void close_fragment(struct exchange *exchange, bool complete)
{
    struct esi_part *part = part_of(exchange);
    enum refusal refusal = (enum refusal)exchange->stream.refusal;
    if (!part->source.ended && !part->failure)
        part->failure = refusal_help(refusal != REFUSAL_NONE ? refusal : REFUSAL_SERVER_GONE);
    free_fragment(part);
    esi_part_notify(part);
}

static const struct downstream_ops fragment_ops = {
    .can_send = can_send,
    .window = send_window,
    .flow = ignore_flow,
    .send_interim = ignore_interim,
    .send_headers = receive_headers,
    .send_body = receive_body,
    .close = close_fragment,
};

// The request passes the same parser as that of a client.
static enum refusal build_request(struct fragment *fragment, const struct http_stream *parent)
{
    static const struct http_limits limits = {.start_line_bytes = HTTP_HEAD_SIZE_MAX,
                                              .head_bytes = HTTP_HEAD_SIZE_MAX};
    struct http_stream *stream = &fragment->exchange.stream;
    struct esi_url url = fragment->part->url;
    if (url.target.size == 0)
        return (enum refusal)HTTP_FAULT_TARGET;
    char context[TRACEPARENT_TEXT_SIZE] = "";
    if (parent->tracing.context)
        traceparent_format(parent->tracing.context, context);
    struct span traceparent = span_of(context, parent->tracing.context ? sizeof(context) : 0);
    size_t capacity = esi_request_capacity(&parent->request, url, traceparent);
    uint8_t *head =
        piece_create(fragment->part->page->buffers, (uint32_t)capacity, &fragment->head);
    if (!head)
        return REFUSAL_NO_MEMORY;
    stream->received_head =
        span_of(head, esi_request_write(&parent->request, url, traceparent, head));
    CHECK(stream->received_head.size <= capacity);
    struct http_parser parser;
    http_parser_init(&parser, HTTP_REQUEST, &limits);
    http_message_init(&stream->request, fragment->fields, HTTP1_FIELDS_MAX);
    enum http_verdict verdict = http_parse(&parser, stream->received_head, &stream->request);
    if (verdict == HTTP_DONE && http_normalize_path(&stream->request))
        return REFUSAL_NONE;
    return (enum refusal)(verdict == HTTP_BAD ? parser.fault : HTTP_FAULT_TARGET);
}

static void inherit(struct exchange *exchange, const struct exchange *parent)
{
    struct http_stream *stream = &exchange->stream;
    exchange_init(exchange, &fragment_ops, parent->origin, http_stream_now_ns(&parent->stream));
    exchange_bind(exchange, parent->env, parent->stream.listener);
    stream->is_fragment = true;
    body_chain_require(exchange, &body_filter_buffer);
    stream->authentication.page_accepted_by = parent->stream.authentication.accepted_by;
    stream->binding = parent->stream.binding;
    memcpy(stream->id, parent->stream.id, sizeof(stream->id));
    // A rate limit that has counted the page does not count its fragments.
    memcpy(stream->rate_limit.passes, parent->stream.rate_limit.passes,
           sizeof(stream->rate_limit.passes));
}

void esi_fragment_start(struct esi_part *part)
{
    struct esi_page *page = part->page;
    CHECK(part->state == ESI_PART_QUEUED && !part->exchange);
    part->state = ESI_PART_AWAITING;
    struct fragment *fragment = buffers_allocate(page->buffers, sizeof(*fragment));
    if (!fragment) {
        part->failure = refusal_help(REFUSAL_NO_MEMORY);
        return;
    }
    fragment->part = part;
    fragment->head.buffer = NULL;
    part->exchange = &fragment->exchange;
    page->running++;
    memory_reserve(buffers_usage(page->buffers), WINDOW_MIN);
    inherit(part->exchange, page->link.exchange);
    enum refusal refusal = build_request(fragment, &page->link.exchange->stream);
    if (refusal == REFUSAL_NONE) {
        exchange_start(part->exchange);
    } else {
        part->failure = refusal_help(refusal);
        free_fragment(part);
    }
}

void esi_fragment_stop(struct esi_part *part)
{
    if (!part->exchange || part == &part->page->root)
        return;
    exchange_cancel(part->exchange, (enum refusal)part->exchange->stream.refusal);
    free_fragment(part);
}
