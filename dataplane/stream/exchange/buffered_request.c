// Receives a whole request body before the upstream request starts, and then supplies it to that
// request. If the temporary file cannot take the body, the request starts early and is streamed.
#include "dataplane/resilience/deadline.h"
#include "dataplane/stream/exchange/body_queue.h"
#include "dataplane/stream/exchange/exchange_priv.h"

struct buffered_request {
    struct body_queue *queue;
    uint64_t began_ns;
    bool received; // the client has sent the whole body
    bool started;  // the upstream request
};

// RFC 9110 section 10.1.1: no server sees the request yet, so Weir meets the expectation.
static void send_continue(struct exchange *exchange)
{
    struct http_message *request = &exchange->stream.request;
    struct http_message response;
    http_message_init(&response, NULL, 0);
    response.status = 100;
    exchange->downstream->send_interim(exchange, &response);
    request->expects_continue = exchange->upstream.awaits_continue = false;
    request->nominated |= HTTP_FIELD_BIT(HTTP_EXPECT);
}

void buffered_request_start(struct exchange *exchange)
{
    CHECK(!exchange->buffered_request);
    struct buffered_request *self =
        buffers_allocate(exchange_scratch(exchange)->buffers, sizeof(*self));
    if (self)
        *self =
            (struct buffered_request){.queue = body_queue_create(exchange, BODY_QUEUE_REQUEST_FILE),
                                      .began_ns = http_stream_now_ns(&exchange->stream)};
    exchange->buffered_request = self;
    if (!self || !self->queue) {
        exchange_refuse(exchange, REFUSAL_NO_MEMORY);
        return;
    }
    if (exchange->stream.request.expects_continue)
        send_continue(exchange);
    if (exchange->downstream->start_body(exchange))
        exchange_flow(exchange);
}

void buffered_request_destroy(struct exchange *exchange)
{
    struct buffered_request *self = exchange->buffered_request;
    exchange->buffered_request = NULL;
    if (self->queue)
        body_queue_destroy(self->queue);
    buffers_free(exchange_scratch(exchange)->buffers, self, sizeof(*self));
}

bool buffered_request_add(struct exchange *exchange, const struct body_slice *slice)
{
    exchange->buffered_request->received = slice->end;
    return body_queue_push(exchange->buffered_request->queue, slice->data);
}

uint32_t buffered_request_window(const struct exchange *exchange)
{
    const struct buffered_request *self = exchange->buffered_request;
    return self->received ? 0 : body_queue_window(self->queue);
}

bool buffered_request_is_collecting(const struct exchange *exchange)
{
    return exchange->buffered_request && !exchange->buffered_request->started;
}

// Passes up to `max` bytes to the upstream request, if the queue has them in memory.
static enum refusal send_slice(struct exchange *exchange, uint32_t max, bool *sent)
{
    struct buffered_request *self = exchange->buffered_request;
    struct body_slice slice = {.end = false};
    enum refusal refusal = body_queue_take(self->queue, max, &slice.data);
    slice.end = self->received && body_queue_is_empty(self->queue);
    *sent = slice.data.buffer || slice.end;
    return *sent && !upstream_send_body(&exchange->upstream, &slice) ? REFUSAL_NO_MEMORY : refusal;
}

static enum refusal prepare_upstream(struct exchange *exchange)
{
    struct buffered_request *self = exchange->buffered_request;
    struct http_stream *stream = &exchange->stream;
    self->started = true;
    if (self->received) {
        stream->request.body = HTTP_BODY_LENGTH;
        stream->request.body_size = stream->body_bytes;
    } else if (stream->request.body != HTTP_BODY_LENGTH && exchange_uses_cgi(exchange)) {
        return REFUSAL_TEMP_FILE; // the server needs the length
    }
    // The upload does not count against the deadline, or a server would be blamed for it.
    if (stream->deadline_ns != DEADLINE_NONE)
        stream->deadline_ns += elapsed_ns(self->began_ns, http_stream_now_ns(stream));
    exchange->upstream.dispatch.deadline_ns = stream->deadline_ns;
    // A short body leaves with the headers.
    bool sent;
    return send_slice(exchange, transport_limit_window(stream->env->transport, BUFFER_LARGE_SIZE),
                      &sent);
}

// The rest of the body waits for an established connection, so another server can still get it.
static enum refusal send_rest(struct exchange *exchange)
{
    struct upstream *upstream = &exchange->upstream;
    enum refusal refusal = REFUSAL_NONE;
    for (bool sent = true; sent && refusal == REFUSAL_NONE;) {
        upstream_flow(upstream, exchange_can_send(exchange));
        if (upstream->body_ended || !upstream->established || !upstream->accepts_body)
            break;
        uint32_t max =
            transport_limit_window(exchange->stream.env->transport, upstream_window(upstream));
        refusal = send_slice(exchange, max, &sent);
    }
    return refusal;
}

bool buffered_request_flow(struct exchange *exchange)
{
    struct buffered_request *self = exchange->buffered_request;
    if (!self->received)
        body_queue_spill(self->queue);
    if (!self->received && !body_queue_has_overflowed(self->queue))
        return true;
    bool starts = !self->started;
    enum refusal refusal = starts ? prepare_upstream(exchange) : send_rest(exchange);
    if (exchange->upstream.body_ended)
        buffered_request_destroy(exchange);
    if (refusal != REFUSAL_NONE)
        exchange_refuse(exchange, refusal);
    else if (starts)
        upstream_start(&exchange->upstream); // this ends the exchange, or updates its flow control
    return refusal == REFUSAL_NONE && !starts;
}
