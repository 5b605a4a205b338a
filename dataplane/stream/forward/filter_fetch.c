// The requests that filters send to a backend while their stream waits. The response is buffered.
#include "dataplane/stream/body/buffered_request.h"
#include "dataplane/stream/forward/forward.h"

#define BODY_SIZE_MAX (256U << 10)

struct fetch {
    struct filter_fetch public;
    bool started;              // filter_fetch_start() has returned
    struct piece request_head; // the bytes of `request`, unless they are the stream's
    struct piece reply_head;   // the fields and the bytes of the reply
    struct http_message request;
    struct upstream_origin origin;
    struct upstream upstream;
};

static struct fetch *fetch_of(struct upstream *upstream)
{
    return (struct fetch *)((uint8_t *)upstream - offsetof(struct fetch, upstream));
}

static struct server *select_server(struct upstream *upstream)
{
    const struct exchange *exchange = exchange_of_stream(fetch_of(upstream)->public.stream);
    upstream->dispatch.hash = forward_hash(exchange, upstream->dispatch.backend->config);
    return NULL;
}

static void send_headers(struct upstream *upstream)
{
    // These are about the resource that the client asks for, or about its body.
    static const enum http_field_id unrelated[] = {HTTP_EXPECT,
                                                   HTTP_RANGE,
                                                   HTTP_IF_RANGE,
                                                   HTTP_IF_MATCH,
                                                   HTTP_TRAILER,
                                                   HTTP_IF_NONE_MATCH,
                                                   HTTP_IF_MODIFIED_SINCE,
                                                   HTTP_IF_UNMODIFIED_SINCE,
                                                   HTTP_CONTENT_TYPE,
                                                   HTTP_CONTENT_ENCODING,
                                                   HTTP_ACCEPT_ENCODING};
    struct fetch *fetch = fetch_of(upstream);
    struct header_edits edits;
    header_edits_init(&edits);
    for (size_t i = 0; i < COUNT_OF(unrelated); i++) {
        if (http_has(&fetch->request, unrelated[i]))
            header_edits_add(&edits, HTTP_REMOVE, http_field_name(unrelated[i]), span_of(NULL, 0));
    }
    struct http_changes changes = {.edits = edits.items};
    fetch->public.edit(&fetch->public, &edits, &changes);
    changes.edit_count = edits.count;
    upstream_send_headers(upstream, &changes);
}

static void update_flow(struct upstream *upstream)
{
    upstream_flow(upstream, true);
}

static enum error keep_headers(struct upstream *upstream, const struct http_message *response)
{
    if (response->body == HTTP_BODY_TUNNEL)
        return ERROR_INVALID;
    uint32_t size = 0;
    for (uint32_t i = 0; i < response->field_count; i++) {
        uint32_t end = response->fields[i].value_at + response->fields[i].value_size + 1U;
        size = MAX(end, size);
    }
    struct fetch *fetch = fetch_of(upstream);
    uint32_t fields_size = response->field_count * (uint32_t)sizeof(struct http_field);
    uint8_t *copy =
        piece_create(upstream_buffers(upstream), fields_size + size + 1, &fetch->reply_head);
    if (!copy)
        return ERROR_NO_MEMORY;
    struct http_message *message = &fetch->public.reply.message;
    *message = *response;
    message->reason.size = 0;
    message->fields = memcpy(copy, response->fields, fields_size);
    message->bytes = memcpy(copy + fields_size, response->bytes, size);
    copy[fields_size + size] = '\n'; // the end of the last line
    return ERROR_NONE;
}

// The body of a successful response is of no use to a filter.
static bool keep_body(struct upstream *upstream, const struct body_slice *slice)
{
    struct filter_reply *reply = &fetch_of(upstream)->public.reply;
    struct buffers *buffers = upstream_buffers(upstream);
    struct piece data = slice->data;
    bool kept = data.size == 0 || reply->message.status < 300 ||
                (reply->body.size + data.size <= BODY_SIZE_MAX &&
                 body_piece_append(buffers, &reply->body, piece_span(&data)));
    piece_drop(buffers, &data);
    return kept;
}

static void finish(struct upstream *upstream, enum refusal reason)
{
    struct fetch *fetch = fetch_of(upstream);
    upstream_fini(upstream);
    if (reason != REFUSAL_NONE)
        fetch->public.reply.message.status = 0;
    fetch->public.finished = true;
    if (fetch->started)
        filter_wake(fetch->public.stream);
}

static const struct upstream_ops fetch_ops = {
    .select = select_server,
    .attempt = send_headers,
    .flow = update_flow,
    .interim = forward_ignore_interim,
    .headers = keep_headers,
    .body = keep_body,
    .done = finish,
};

// Turns the stream's request into a GET without a body. Returns false if out of memory.
static bool derive_request(struct fetch *fetch, struct buffers *buffers)
{
    const struct http_stream *stream = fetch->public.stream;
    struct http_message *request = &fetch->request;
    *request = stream->request;
    request->body = HTTP_BODY_NONE;
    request->body_size = 0;
    request->expects_continue = request->upgrade = false;
    if (request->method == HTTP_GET)
        return true;
    size_t size = stream->received_head.size;
    uint8_t *bytes =
        size <= UINT16_MAX ? piece_create(buffers, (uint32_t)size + 3, &fetch->request_head) : NULL;
    if (!bytes)
        return false;
    static const uint8_t get[] = {'G', 'E', 'T'};
    memcpy(mempcpy(bytes, request->bytes, size), get, sizeof(get));
    request->bytes = bytes;
    request->method = HTTP_GET;
    request->method_text = (struct http_part){(uint16_t)size, sizeof(get)};
    return true;
}

static void filter_fetch_end(struct filter_fetch *public)
{
    struct fetch *fetch = (struct fetch *)public;
    struct buffers *buffers = transport_buffers(public->stream->env->transport);
    upstream_fini(&fetch->upstream);
    pin_drop_all(&fetch->origin);
    piece_drop(buffers, &fetch->request_head);
    piece_drop(buffers, &fetch->reply_head);
    piece_drop(buffers, &public->reply.body);
    buffers_free(buffers, fetch, sizeof(*fetch));
}

static struct filter_fetch *filter_fetch_start(const struct filter_fetch *request)
{
    struct exchange *exchange = exchange_of_stream(request->stream);
    struct buffers *buffers = exchange_memory(exchange);
    struct fetch *fetch = buffers_allocate(buffers, sizeof(*fetch));
    if (!fetch)
        return NULL;
    memset(fetch, 0, offsetof(struct fetch, upstream) + UPSTREAM_ZEROED_SIZE);
    fetch->public = *request;
    if (!derive_request(fetch, buffers)) {
        filter_fetch_end(&fetch->public);
        return NULL;
    }
    fetch->origin = *exchange->origin;
    fetch->origin.pinned = NULL;
    upstream_init(&fetch->upstream, &fetch_ops, exchange->env->backends, request->backend,
                  &fetch->request, &fetch->origin);
    fetch->upstream.dispatch.deadline_ns = request->deadline_ns;
    upstream_start(&fetch->upstream);
    fetch->started = true;
    return &fetch->public;
}

const struct filter_host exchange_filter_host = {
    .wake = exchange_wake,
    .hold_body = buffered_request_hold,
    .fetch_start = filter_fetch_start,
    .fetch_end = filter_fetch_end,
};
