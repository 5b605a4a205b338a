// Queues a response body, so that the server is free before the receiver has taken it, and paces it
// for `bandwidth`. Bytes that the next link can take at once pass without a copy.
#include "base/containers/container.h"
#include "dataplane/stream/body/body_queue.h"
#include "dataplane/stream/body/buffered_request.h"
#include "dataplane/stream/body/filters.h"
#include "dataplane/stream/http1/trailers.h"

// A response may use a file once it has lasted this long. Most to fast clients never need one.
#define GRACE_NS (10ULL * NANOSECONDS_PER_MILLISECOND)
// A limited response is sent in this many slices per second, or more.
#define SLICES_PER_SECOND 10U
// A limited response makes up for a late timer by at most this.
#define CATCH_UP_NS (100ULL * NANOSECONDS_PER_MILLISECOND)

struct buffered_response {
    struct body_link link; // first
    struct timer timer;    // ends the grace period, or a pause of the bandwidth limit
    struct body_queue *queue;
    struct piece trailers;    // serialized; `buffer` is NULL if there are none
    uint64_t rate_bytes;      // per second; 0: unlimited
    uint64_t unlimited_bytes; // the rest of `bandwidth.after`
    uint64_t next_send_ns;    // the earliest time of the next slice
    uint64_t progress_ns;     // when the next link last had space
    bool may_spill;           // to a temporary file
    bool spills;              // the grace period is over
    bool received;            // the handler has sent its last slice
};

static void set_spilling(struct buffered_response *self, bool spills)
{
    self->spills = spills;
    body_queue_set_storage(self->queue, spills ? BODY_QUEUE_RESPONSE_FILE : BODY_QUEUE_MEMORY);
}

static void timer_fired(struct timer *timer, uint64_t now_ns, void *context)
{
    struct buffered_response *self = CONTAINER_OF(timer, struct buffered_response, timer);
    set_spilling(self, self->may_spill);
    exchange_flow(self->link.exchange);
}

// A response that gets no queue for lack of memory is streamed.
static void add_link(struct exchange *exchange, const struct http_message *response, bool buffers,
                     struct config_bandwidth limit)
{
    const struct http_stream *stream = &exchange->stream;
    bool is_short = response->body == HTTP_BODY_LENGTH && response->body_size <= WINDOW_MIN;
    bool may_spill = buffers && !is_short && !stream->local;
    if ((!may_spill && limit.rate_bytes == 0) || !http_has_body(response) || stream->grpc ||
        response->body == HTTP_BODY_TUNNEL || (stream->local && response->status >= 400))
        return;
    struct buffered_response *self = buffers_allocate(exchange_memory(exchange), sizeof(*self));
    if (!self)
        return;
    *self = (struct buffered_response){.queue = body_queue_create(exchange, BODY_QUEUE_MEMORY),
                                       .rate_bytes = limit.rate_bytes,
                                       .unlimited_bytes = limit.after_bytes,
                                       .next_send_ns = http_stream_now_ns(stream),
                                       .progress_ns = http_stream_now_ns(stream),
                                       .may_spill = may_spill};
    timer_init(&self->timer, timer_fired);
    if (self->queue)
        body_chain_append(exchange, &self->link, &body_filter_buffer);
    else
        buffers_free(exchange_memory(exchange), self, sizeof(*self));
}

static void destroy(struct body_link *link)
{
    struct buffered_response *self = (struct buffered_response *)link;
    timer_cancel(transport_timers(body_transport(&self->link)), &self->timer);
    body_queue_destroy(self->queue);
    piece_drop(exchange_memory(link->exchange), &self->trailers);
    buffers_free(exchange_memory(link->exchange), self, sizeof(*self));
}

// Returns the size of the next slice by the client's window and the bandwidth limit.
static uint32_t slice_bytes(const struct buffered_response *self)
{
    uint32_t window = transport_limit_window(body_transport(&self->link),
                                             body_window(self->link.exchange, self->link.next));
    uint64_t allowed = self->unlimited_bytes + self->rate_bytes / SLICES_PER_SECOND + 1;
    return self->rate_bytes > 0 && allowed < window ? (uint32_t)allowed : window;
}

static void charge(struct buffered_response *self, uint32_t size, uint64_t now_ns)
{
    uint64_t unlimited = MIN(size, self->unlimited_bytes);
    self->unlimited_bytes -= unlimited;
    if (self->next_send_ns + CATCH_UP_NS < now_ns)
        self->next_send_ns = now_ns - CATCH_UP_NS;
    self->next_send_ns += (size - unlimited) * NANOSECONDS_PER_SECOND / self->rate_bytes;
}

// Sends as long as there are bytes, bandwidth, and space in the next link.
static enum refusal flow(struct body_link *link)
{
    struct buffered_response *self = (struct buffered_response *)link;
    uint64_t now_ns = transport_now_ns(body_transport(&self->link));
    while (body_can_pass(link)) {
        self->progress_ns = now_ns;
        struct body_slice slice = {.end = false};
        if (now_ns >= self->next_send_ns && !body_queue_is_empty(self->queue)) {
            enum refusal refusal = body_queue_take(self->queue, slice_bytes(self), &slice.data);
            if (refusal != REFUSAL_NONE)
                return refusal;
        }
        if (self->received && body_queue_is_empty(self->queue))
            return body_pass_last(link, slice.data, &self->trailers) ? REFUSAL_NONE
                                                                     : REFUSAL_NO_MEMORY;
        if (!slice.data.buffer && link->started)
            break;
        if (self->rate_bytes > 0)
            charge(self, slice.data.size, now_ns);
        if (!body_pass(link, &slice))
            return REFUSAL_NO_MEMORY;
    }
    body_queue_spill(self->queue);
    struct timer_wheel *timers = transport_timers(body_transport(&self->link));
    // Each slice from the server restarts the client's timeout, so a stalled client must stop them.
    if (now_ns - self->progress_ns > self->link.exchange->stream.listener->limits.body_timeout_ns &&
        !body_can_pass(link))
        set_spilling(self, false);
    else if (self->next_send_ns > now_ns)
        timer_start(timers, &self->timer, self->next_send_ns);
    else if (self->may_spill && !self->spills && !timer_is_running(&self->timer))
        timer_start(timers, &self->timer, now_ns + GRACE_NS);
    return REFUSAL_NONE;
}

static bool passes_directly(const struct buffered_response *self)
{
    return self->rate_bytes == 0 && body_queue_is_empty(self->queue) && body_can_pass(&self->link);
}

static bool send_slice(struct body_link *link, const struct body_slice *slice)
{
    struct buffered_response *self = (struct buffered_response *)link;
    CHECK(!self->received);
    if (passes_directly(self)) {
        self->progress_ns = transport_now_ns(body_transport(&self->link));
        return body_pass(link, slice) && (slice->end || flow(link) == REFUSAL_NONE);
    }
    bool kept = body_queue_push(self->queue, slice->data) &&
                (!slice->trailers ||
                 trailers_keep(exchange_scratch(link->exchange), slice->trailers, &self->trailers));
    self->received = slice->end && kept;
    return flow(link) == REFUSAL_NONE && kept;
}

static bool can_send(const struct body_link *link)
{
    const struct buffered_response *self = (const struct buffered_response *)link;
    return body_queue_window(self->queue) > 0 && (self->spills || body_can_pass(link));
}

static uint32_t window(const struct body_link *link)
{
    const struct buffered_response *self = (const struct buffered_response *)link;
    return self->spills && !passes_directly(self) ? body_queue_window(self->queue)
                                                  : slice_bytes(self);
}

static bool is_transparent(const struct body_link *link)
{
    const struct buffered_response *self = (const struct buffered_response *)link;
    return !self->spills && passes_directly(self);
}

static enum body_need need(const struct config *config, const struct config_listener *listener,
                           const struct config_http_route *route)
{
    if (route && route->bandwidth.rate_bytes > 0)
        return BODY_REQUIRED;
    bool buffers = backend_is_cgi(config, route ? route->backend : listener->backend) ||
                   (route && route->buffering.response == CONFIG_BUFFERING_ON);
    for (uint32_t i = 0; route && i < route->split_count; i++)
        buffers |= backend_is_cgi(config, route->split[i].backend);
    return buffers ? BODY_OPTIONAL : BODY_UNUSED;
}

// The parts of an ESI page are read in order. A part that waits must not keep its server busy,
// because an earlier part may be queued for that server. Templates and fragments are thus buffered.
static enum error start(struct exchange *exchange, struct http_message *response,
                        struct header_edits *edits)
{
    const struct http_stream *stream = &exchange->stream;
    const struct config_http_route *route = stream->route;
    bool buffers = (stream->is_fragment && stream->backend) ||
                   (stream->proxied && exchange_buffers(exchange, route ? route->buffering.response
                                                                        : CONFIG_BUFFERING_AUTO));
    add_link(exchange, response, buffers, route ? route->bandwidth : (struct config_bandwidth){0});
    return ERROR_NONE;
}

const struct body_filter body_filter_buffer = {
    .need = need,
    .start = start,
    .send = send_slice,
    .can_send = can_send,
    .window = window,
    .is_transparent = is_transparent,
    .flow = flow,
    .destroy = destroy,
    .may_migrate = true,
};

static enum error start_template(struct exchange *exchange, struct http_message *response,
                                 struct header_edits *edits)
{
    const struct http_stream *stream = &exchange->stream;
    add_link(exchange, response, stream->esi.template && stream->backend && !stream->is_fragment,
             (struct config_bandwidth){0});
    return ERROR_NONE;
}

const struct body_filter body_filter_template_buffer = {.need = esi_need, .start = start_template};
