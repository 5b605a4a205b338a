// Starts a request again under the newest configuration, if its backend can no longer serve it and
// the new routes lead elsewhere. The request passes all filters of its new route, and is logged and
// counted once. It keeps its deadline and its time in the queue.
//
// It starts from scratch, because the states of its filters point into the old configuration.
// Guards that have counted it leave receipts. Giving the units back would let another client take
// them meanwhile.
#include "dataplane/stream/exchange/move/move_priv.h"
#include "dataplane/stream/exchange/route/match.h"

// A buffered request is in a queue or a file, and may be partly sent. A rerouted one must still be
// complete, and no response may have led it to its route.
static bool can_restart(const struct exchange *exchange)
{
    return exchange->downstream->bind_newest && exchange->state == EXCHANGE_HANDLING &&
           !exchange->buffered_request && !exchange->upstream.replay.lost &&
           !exchange->drops_body &&
           !(hops_have_moved(exchange) && exchange->hops.reroute->follows_response);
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

// Stops the handler, and takes back the body and the time in the queue.
static void leave_backend(struct exchange *exchange)
{
    struct restart *restart = exchange->restart;
    struct upstream *upstream = &exchange->upstream;
    CHECK(!restart->has_body && !upstream->replay.at);
    restart->has_body = http_has_body(&hops_get_original(exchange)->request);
    restart->body_ended = upstream->body_ended;
    restart->body = upstream->replay;
    upstream->replay = (struct replay){.lost = false};
    exchange_stop_handler(exchange);
    exchange->queued_ns = upstream->dispatch.waiter.entry.since_ns;
}

bool exchange_restart(struct exchange *exchange)
{
    if (!can_restart(exchange))
        return false;
    struct http_stream *stream = &exchange->stream;
    struct http_stream next = {
        .sent = *hops_get_original(exchange), .binding = stream->binding, .once = stream->once};
    const struct exchange_env *env = exchange->downstream->bind_newest(&next);
    if (!env || !leads_elsewhere(exchange, env, &next) || !issue_receipts(exchange))
        return false;
    stream->receipts = &exchange->restart->receipts;
    leave_backend(exchange);
    // The new route's timeout can only shorten the deadline, and the past wait does not count.
    const struct route_entry entry = {.kind = HOP_REQUEST, .began_ns = http_stream_now_ns(stream)};
    exchange_move(exchange, &(struct move){.entry = &entry, .env = env, .binding = &next.binding});
    return true;
}
