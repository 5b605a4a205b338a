// Discards a server's response, in favour of an error page or of another route.
#include "base/containers/container.h"
#include "dataplane/stream/body/filters.h"
#include "dataplane/stream/exchange/reply/error_reply.h"

// How long the rest of the response is read, so that its connection can be reused.
#define DRAIN_NS (5ULL * NANOSECONDS_PER_MILLISECOND)

struct interception {
    struct body_link link; // first
    struct timer timer;
    struct piece page; // the body that the client gets instead; may be empty
};

static enum body_need need(const struct config *config, const struct config_listener *listener,
                           const struct config_http_route *route)
{
    bool is_used = route ? route->error_page_count > 0 || route->accel_redirect == CONFIG_ON
                         : listener->error_page_count > 0;
    return is_used ? BODY_OPTIONAL : BODY_UNUSED;
}

static void stop_draining(struct timer *timer, uint64_t now_ns, void *context)
{
    exchange_finish(CONTAINER_OF(timer, struct interception, timer)->link.exchange, true);
}

// Consumes `page`.
static enum error add_link(struct exchange *exchange, struct piece page)
{
    struct interception *self = buffers_allocate(exchange_memory(exchange), sizeof(*self));
    if (!self) {
        piece_drop(exchange_memory(exchange), &page);
        return ERROR_NO_MEMORY;
    }
    self->page = page;
    timer_init(&self->timer, stop_draining);
    timer_start(transport_timers(exchange->stream.env->transport), &self->timer,
                http_stream_now_ns(&exchange->stream) + DRAIN_NS);
    body_chain_append(exchange, &self->link, &body_filter_intercept);
    return ERROR_NONE;
}

enum error intercept_repeat(struct exchange *exchange)
{
    enum error error = add_link(exchange, (struct piece){0});
    return error ? error : reroute_unconditionally(exchange);
}

static void keep_status_headers(const struct http_message *response, struct header_edits *edits)
{
    const char *const *names = error_reply_kept_headers;
    const uint32_t kept_max = 8;
    for (size_t i = 0; names[i]; i++) {
        const struct http_field *field = NULL;
        while (edits->count < kept_max &&
               (field = http_find_name(response, span_of_string(names[i]), field)))
            header_edits_add(edits, HTTP_ADD, names[i], http_value(response, field));
    }
}

static enum error start(struct exchange *exchange, struct http_message *response,
                        struct header_edits *edits)
{
    const struct http_stream *stream = &exchange->stream;
    struct error_reply page;
    const struct http_field *redirect;
    if (stream->local || stream->grpc || response->body == HTTP_BODY_TUNNEL)
        return ERROR_NONE;
    if (reroute_wants_response(exchange, response, &redirect)) {
        enum error error = add_link(exchange, (struct piece){0});
        return error ? error : reroute_response(exchange, response, redirect);
    }
    if (response->status < 400 || !error_reply_find(exchange, response->status, true, &page))
        return ERROR_NONE;
    header_edits_init(edits);
    keep_status_headers(response, edits);
    error_reply_describe(exchange, &page, response, edits);
    return add_link(exchange, page.body);
}

// The page takes the place of the handler's first slice.
static bool send_slice(struct body_link *link, const struct body_slice *slice)
{
    struct interception *self = (struct interception *)link;
    exchange_drop_body(link->exchange, slice);
    if (link->started || link->exchange->state == EXCHANGE_DIVERTING)
        return true;
    const struct body_slice page = {.data = self->page, .end = true};
    self->page.buffer = NULL;
    return body_pass(link, &page);
}

static bool can_send(const struct body_link *link)
{
    return true;
}

static uint32_t window(const struct body_link *link)
{
    return WINDOW_MAX;
}

static void destroy(struct body_link *link)
{
    struct interception *self = (struct interception *)link;
    timer_cancel(transport_timers(link->exchange->stream.env->transport), &self->timer);
    piece_drop(exchange_memory(link->exchange), &self->page);
    buffers_free(exchange_memory(link->exchange), self, sizeof(*self));
}

const struct body_filter body_filter_intercept = {
    .need = need,
    .start = start,
    .send = send_slice,
    .can_send = can_send,
    .window = window,
    .destroy = destroy,
};
