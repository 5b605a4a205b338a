// Queues a response body in front of the codec, for `buffering` and `bandwidth`. Bytes that the
// client can take at once pass without a copy. If the handler finishes first, the exchange lives on
// until the rest is sent.
#include "base/clock.h"
#include "dataplane/stream/exchange/body_queue.h"
#include "dataplane/stream/exchange/exchange_priv.h"
#include "dataplane/stream/http1/codec.h"
#include "dataplane/stream/http1/trailers.h"

// A response may use a file once it has lasted this long. Most to fast clients never need one.
#define GRACE_NS (10ULL * NANOSECONDS_PER_MILLISECOND)
// A limited response is sent in this many slices per second, or more.
#define SLICES_PER_SECOND 10U
// A limited response makes up for a late timer by at most this.
#define CATCH_UP_NS (100ULL * NANOSECONDS_PER_MILLISECOND)

struct buffered_response {
    struct timer timer; // first; ends the grace period, or a pause of the bandwidth limit
    struct exchange *exchange;
    struct body_queue *queue;
    struct piece trailers;    // serialized; `buffer` is NULL if there are none
    uint64_t rate_bytes;      // per second; 0: unlimited
    uint64_t unlimited_bytes; // the rest of `bandwidth.after`
    uint64_t next_send_ns;    // the earliest time of the next slice
    uint64_t progress_ns;     // when the codec last had space
    bool may_spill;           // `buffering.response`
    bool spills;              // the grace period is over
    bool received;            // the handler has sent its last slice
    bool started;             // the codec has got a slice, and has sent the headers
};

static struct transport *transport_of(const struct buffered_response *self)
{
    return self->exchange->stream.env->transport;
}

static void set_spilling(struct buffered_response *self, bool spills)
{
    self->spills = spills;
    body_queue_set_storage(self->queue, spills ? BODY_QUEUE_RESPONSE_FILE : BODY_QUEUE_MEMORY);
}

static void timer_fired(struct timer *timer, uint64_t now_ns, void *context)
{
    struct buffered_response *self = (struct buffered_response *)timer;
    set_spilling(self, self->may_spill);
    exchange_flow(self->exchange);
}

void buffered_response_start(struct exchange *exchange, const struct http_message *response)
{
    const struct http_stream *stream = &exchange->stream;
    const struct config_http_route *route = stream->route;
    bool is_short = response->body == HTTP_BODY_LENGTH && response->body_size <= WINDOW_MIN;
    bool may_spill =
        !is_short && stream->proxied && !stream->local &&
        exchange_buffers(exchange, route ? route->buffering.response : CONFIG_BUFFERING_AUTO);
    const struct config_bandwidth limit = route ? route->bandwidth : (struct config_bandwidth){0};
    if ((!may_spill && limit.rate_bytes == 0) || !http_has_body(response) || stream->grpc ||
        response->body == HTTP_BODY_TUNNEL || (stream->local && response->status >= 400))
        return;
    CHECK(!exchange->buffered_response);
    struct buffers *buffers = exchange_scratch(exchange)->buffers;
    struct buffered_response *self = buffers_allocate(buffers, sizeof(*self));
    if (!self)
        return;
    *self = (struct buffered_response){.exchange = exchange,
                                       .queue = body_queue_create(exchange, BODY_QUEUE_MEMORY),
                                       .rate_bytes = limit.rate_bytes,
                                       .unlimited_bytes = limit.after_bytes,
                                       .next_send_ns = http_stream_now_ns(stream),
                                       .progress_ns = http_stream_now_ns(stream),
                                       .may_spill = may_spill};
    timer_init(&self->timer, timer_fired);
    if (self->queue)
        exchange->buffered_response = self;
    else
        buffers_free(buffers, self, sizeof(*self));
}

void buffered_response_destroy(struct exchange *exchange)
{
    struct buffered_response *self = exchange->buffered_response;
    struct buffers *buffers = exchange_scratch(exchange)->buffers;
    exchange->buffered_response = NULL;
    timer_cancel(transport_timers(transport_of(self)), &self->timer);
    body_queue_destroy(self->queue);
    piece_drop(buffers, &self->trailers);
    buffers_free(buffers, self, sizeof(*self));
}

static bool codec_can_send(const struct buffered_response *self)
{
    return !self->started || self->exchange->downstream->can_send(self->exchange);
}

// Returns the size of the next slice by the client's window and the bandwidth limit.
static uint32_t slice_bytes(const struct buffered_response *self)
{
    uint32_t window = transport_limit_window(transport_of(self),
                                             self->exchange->downstream->window(self->exchange));
    uint64_t allowed = self->unlimited_bytes + self->rate_bytes / SLICES_PER_SECOND + 1;
    return self->rate_bytes > 0 && allowed < window ? (uint32_t)allowed : window;
}

static void charge(struct buffered_response *self, uint32_t size, uint64_t now_ns)
{
    uint64_t unlimited = size < self->unlimited_bytes ? size : self->unlimited_bytes;
    self->unlimited_bytes -= unlimited;
    if (self->next_send_ns + CATCH_UP_NS < now_ns)
        self->next_send_ns = now_ns - CATCH_UP_NS;
    self->next_send_ns += (size - unlimited) * NANOSECONDS_PER_SECOND / self->rate_bytes;
}

// Destroys `self` after the last slice.
static bool pass_slice(struct buffered_response *self, const struct body_slice *slice)
{
    self->started = true;
    self->progress_ns = transport_now_ns(transport_of(self));
    bool sent = self->exchange->downstream->send_body(self->exchange, slice);
    if (slice->end)
        buffered_response_destroy(self->exchange);
    return sent;
}

static bool pass_last(struct buffered_response *self, struct piece data)
{
    struct http1_trailers space;
    http_message_init(&space.message, space.fields, HTTP1_TRAILER_FIELDS);
    const struct body_slice slice = {
        .data = data, .end = true, .trailers = trailers_restore(&self->trailers, &space.message)};
    return pass_slice(self, &slice);
}

// Sends as long as there are bytes, bandwidth, and space in the codec.
static enum refusal pump(struct buffered_response *self)
{
    uint64_t now_ns = transport_now_ns(transport_of(self));
    while (codec_can_send(self)) {
        self->progress_ns = now_ns;
        struct body_slice slice = {.end = false};
        if (now_ns >= self->next_send_ns && !body_queue_is_empty(self->queue)) {
            enum refusal refusal = body_queue_take(self->queue, slice_bytes(self), &slice.data);
            if (refusal != REFUSAL_NONE)
                return refusal;
        }
        if (self->received && body_queue_is_empty(self->queue))
            return pass_last(self, slice.data) ? REFUSAL_NONE : REFUSAL_NO_MEMORY;
        if (!slice.data.buffer && self->started)
            break;
        if (self->rate_bytes > 0)
            charge(self, slice.data.size, now_ns);
        if (!pass_slice(self, &slice))
            return REFUSAL_NO_MEMORY;
    }
    body_queue_spill(self->queue);
    struct timer_wheel *timers = transport_timers(transport_of(self));
    // Each slice from the server restarts the client's timeout, so a stalled client must stop them.
    if (now_ns - self->progress_ns > self->exchange->stream.listener->limits.body_timeout_ns &&
        !codec_can_send(self))
        set_spilling(self, false);
    else if (self->next_send_ns > now_ns)
        timer_start(timers, &self->timer, self->next_send_ns);
    else if (self->may_spill && !self->spills && !timer_is_running(&self->timer))
        timer_start(timers, &self->timer, now_ns + GRACE_NS);
    return REFUSAL_NONE;
}

static bool passes_directly(const struct buffered_response *self)
{
    return self->rate_bytes == 0 && body_queue_is_empty(self->queue) && codec_can_send(self);
}

bool buffered_response_send(struct exchange *exchange, const struct body_slice *slice)
{
    struct buffered_response *self = exchange->buffered_response;
    CHECK(!self->received);
    if (passes_directly(self))
        return pass_slice(self, slice) && (slice->end || pump(self) == REFUSAL_NONE);
    bool kept = body_queue_push(self->queue, slice->data) &&
                (!slice->trailers ||
                 trailers_keep(exchange_scratch(exchange), slice->trailers, &self->trailers));
    self->received = slice->end && kept;
    return pump(self) == REFUSAL_NONE && kept;
}

bool buffered_response_can_send(const struct exchange *exchange)
{
    const struct buffered_response *self = exchange->buffered_response;
    return body_queue_window(self->queue) > 0 && (self->spills || codec_can_send(self));
}

uint32_t buffered_response_window(struct exchange *exchange)
{
    const struct buffered_response *self = exchange->buffered_response;
    return self->spills && !passes_directly(self) ? body_queue_window(self->queue)
                                                  : slice_bytes(self);
}

bool buffered_response_may_splice(const struct exchange *exchange)
{
    const struct buffered_response *self = exchange->buffered_response;
    return !self->spills && passes_directly(self);
}

bool buffered_response_flow(struct exchange *exchange)
{
    enum refusal refusal = pump(exchange->buffered_response);
    if (refusal != REFUSAL_NONE)
        exchange_refuse(exchange, refusal);
    else if (!exchange->buffered_response && exchange->draining)
        exchange_finish(exchange, true);
    else
        return true;
    return false;
}
