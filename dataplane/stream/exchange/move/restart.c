// Starts a request again under the newest configuration, if its backend can no longer serve it and
// the new routes lead elsewhere. The request passes all filters of its new route, and is logged and
// counted once. It keeps its deadline and its time in the queue.
//
// It starts from scratch, because the states of its filters point into the old configuration.
// Guards that have counted it leave receipts. Giving the units back would let another client take
// them meanwhile.
#include <stdlib.h>

#include "dataplane/stream/exchange/move/move_priv.h"
#include "dataplane/stream/exchange/route/match.h"

// A buffered request is in a queue or a file, and may be partly sent.
static bool can_restart(const struct exchange *exchange)
{
    return exchange->downstream->bind_newest && exchange->state == EXCHANGE_HANDLING &&
           !exchange->buffered_request && !exchange->upstream.replay.lost &&
           (!hops_have_moved(exchange) || hops_can_restore_request(exchange));
}

// Returns true if the routes of `env` have an action for the request that is worth the move.
static bool leads_elsewhere(const struct exchange *exchange, const struct exchange_env *env,
                            struct http_stream *next)
{
    // Without the path as it was sent, guards would miss its other readings.
    if (env->filters->templates->need_original_path &&
        !exchange->stream.env->templates->need_original_path)
        return false;
    struct route_match match;
    routing_match(env->router, next, NULL, &match);
    uint32_t backend = routing_backend(next, match.route);
    if (backend == CONFIG_NONE)
        return match.route != NULL;
    return dispatch_prefers(&exchange->upstream.dispatch, &env->backends->backends[backend]);
}

// Returns the stream as its codec has passed it on, with what must not happen twice.
static struct http_stream fresh_stream(const struct exchange *exchange)
{
    const struct http_stream *stream = &exchange->stream;
    struct http_stream next = {
        .peer = stream->peer,
        .request = stream->request,
        .received_head = stream->received_head,
        .original_path = stream->original_path,
        .hop = stream->hop,
        .attempt = &exchange->upstream.dispatch.attempt,
        .deadline_ns = stream->deadline_ns,
        .client_deadline = stream->client_deadline,
        .authentication = {.spent_url_signature = stream->authentication.spent_url_signature,
                           .spent_request_signature =
                               stream->authentication.spent_request_signature},
        .times = {.began_ns = stream->times.began_ns,
                  .whole_ns = stream->times.whole_ns,
                  .ready_ns = stream->times.ready_ns},
        .sent_bytes = stream->sent_bytes,
        .grpc = stream->grpc,
        .grpc_status = GRPC_NO_STATUS,
    };
    memcpy(next.id, stream->id, sizeof(next.id));
    if (hops_have_moved(exchange))
        hops_get_original(exchange, &next);
    return next;
}

// Returns false if out of memory, or of space for receipts.
static bool issue_receipts(struct exchange *exchange)
{
    if (!exchange->restart) {
        exchange->restart = buffers_allocate(exchange_memory(exchange), sizeof(struct restart));
        if (!exchange->restart)
            return false;
        *exchange->restart = (struct restart){.has_body = false};
    }
    filter_run_issue_receipts(&exchange->filters, &exchange->stream, &exchange->restart->receipts);
    return !exchange->restart->receipts.has_overflowed;
}

// Releases all that the exchange has of its configuration, except the codec's reference.
static void abandon_route(struct exchange *exchange)
{
    struct restart *restart = exchange->restart;
    struct upstream *upstream = &exchange->upstream;
    const struct config_http_route *route = exchange->stream.route;
    CHECK(!restart->has_body && !upstream->replay.at);
    restart->body_ended = upstream->body_ended;
    restart->body = upstream->replay;
    upstream->replay = (struct replay){.lost = false};
    restart->was_mirrored |= route && route->mirror.percent > 0;
    if (exchange->mirror)
        exchange->env->mirroring->abandon(exchange);
    exchange_stop_handler(exchange);
    free(exchange->stream.script_root);
    if (hops_have_moved(exchange))
        hops_restore_request(exchange);
    filter_run_abandon(&exchange->filters, &exchange->stream);
    hops_destroy(exchange);
    if (exchange->newer_backends)
        backend_set_release(exchange->newer_backends);
}

static void start_again(struct exchange *exchange, const struct exchange_env *env,
                        const struct http_stream *stream)
{
    struct backend_set *old = exchange->env->backends;
    struct restart *restart = exchange->restart;
    const struct claim claim = exchange->claim;
    const uint32_t window_bytes = exchange->window_bytes;
    const uint64_t queued_ns = exchange->upstream.dispatch.waiter.entry.since_ns;
    const bool origin_closed = exchange->upstream.origin_closed;
    exchange_init(exchange, exchange->downstream, exchange->origin, stream->times.began_ns);
    exchange->stream = *stream;
    exchange->stream.receipts = &restart->receipts;
    hops_init(exchange);
    exchange->env = env;
    exchange->restart = restart;
    restart->has_body = http_has_body(&stream->request);
    exchange->claim = claim;
    exchange->window_bytes = window_bytes;
    exchange->upstream.dispatch.waiter.entry.since_ns = queued_ns;
    exchange->upstream.origin_closed = origin_closed;
    backend_set_acquire(env->backends);
    backend_set_release(old);
    // The new route's timeout can only shorten the deadline, and the past wait does not count.
    exchange_enter_route(exchange,
                         &(struct route_entry){.kind = HOP_REQUEST,
                                               .began_ns = http_stream_now_ns(&exchange->stream)});
}

bool exchange_restart(struct exchange *exchange)
{
    if (!can_restart(exchange))
        return false;
    struct http_stream next = fresh_stream(exchange);
    const struct exchange_env *env = exchange->downstream->bind_newest(&next);
    if (!env || !leads_elsewhere(exchange, env, &next) || !issue_receipts(exchange))
        return false;
    abandon_route(exchange);
    next.attempts = exchange->stream.attempts;
    start_again(exchange, env, &next);
    return true;
}

bool restart_was_mirrored(const struct exchange *exchange)
{
    return exchange->restart && exchange->restart->was_mirrored;
}

void restart_destroy(struct exchange *exchange)
{
    replay_drop(&exchange->restart->body, exchange_memory(exchange));
    buffers_free(exchange_memory(exchange), exchange->restart, sizeof(struct restart));
}
