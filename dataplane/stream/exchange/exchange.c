// The start and the end of an exchange, and its pauses.
#include <stdlib.h>

#include "base/containers/container.h"
#include "base/transport/tls/acme_challenges.h"
#include "dataplane/resilience/deadline.h"
#include "dataplane/stream/exchange/move/move_priv.h"
#include "dataplane/stream/filter/compress.h"

// A request without valid headers has no route, and gets the chain of its listener.
static void ensure_chain(struct exchange *exchange)
{
    if (!exchange->filters.chain)
        filter_run_init(&exchange->filters, exchange->env->chains, &exchange->stream);
    CHECK(exchange->filters.chain);
}

void exchange_cancel(struct exchange *exchange, enum refusal reason)
{
    struct http_stream *stream = &exchange->stream;
    if (exchange->mirror)
        exchange->env->mirroring->abandon(exchange);
    exchange_stop_handler(exchange);
    exchange_set_state(exchange, EXCHANGE_ENDED);
    if (exchange->body.first)
        body_chain_destroy(exchange);
    if (exchange->buffered_request)
        exchange->env->buffering->destroy(exchange);
    claim_release(exchange->env->claims, &exchange->claim);
    stream->refusal = (uint8_t)reason;
    if (stream->grpc)
        grpc_reply_settle(stream, stream->status);
    if (hops_have_moved(exchange))
        hops_restore_request(exchange);
    exchange_count(exchange);
    ensure_chain(exchange);
    attempt_list_finish(&stream->attempts, stream->attempt, http_stream_now_ns(stream));
    filter_run_done(&exchange->filters, stream);
    if (stream->attempts)
        free(stream->attempts);
    if (exchange->restart) {
        replay_drop(&exchange->restart->body, exchange_memory(exchange));
        buffers_free(exchange_memory(exchange), exchange->restart, sizeof(struct restart));
    }
    exchange_release_trail(exchange);
}

static void close_stream(struct exchange *exchange, bool complete)
{
    exchange_cancel(exchange, (enum refusal)exchange->stream.refusal);
    exchange->downstream->close(exchange, complete);
}

void exchange_finish(struct exchange *exchange, bool complete)
{
    if (exchange->state == EXCHANGE_DIVERTING) {
        if (!hops_leave_response(exchange))
            exchange_refuse(exchange, (enum refusal)exchange->stream.refusal);
        return;
    }
    if (!exchange->body.first) {
        close_stream(exchange, complete);
        return;
    }
    exchange_stop_handler(exchange);
    exchange->upstream.accepts_body = false;
    if (body_chain_settle(exchange, complete))
        close_stream(exchange, !exchange->body.broken);
    else
        exchange->downstream->flow(exchange);
}

void exchange_respond(struct exchange *exchange, const struct config_answer *answer)
{
    if (exchange->state == EXCHANGE_DIVERTING && hops_leave_response(exchange))
        return;
    exchange_stop_handler(exchange);
    ensure_chain(exchange);
    if (answer->status >= 400) // before an error page changes the route
        exchange_record_failure(exchange);
    if (answer->status >= 400 && !answer->body && !answer->to &&
        hops_take_error_page(exchange, answer->status))
        return;
    if (exchange->stream.grpc && answer->status != 200)
        exchange_finish(exchange, grpc_reply_send(exchange, answer));
    else
        exchange_finish(exchange,
                        !exchange_has_responded(exchange) && local_reply_send(exchange, answer));
}

void exchange_refuse(struct exchange *exchange, enum refusal reason)
{
    struct http_stream *stream = &exchange->stream;
    if (reason == REFUSAL_BANNED || reason == REFUSAL_BLOCK_LIST) // before exchange_start()
        stream->grpc = grpc_is_call(&stream->request);
    if (stream->client_deadline && http_stream_now_ns(stream) >= stream->deadline_ns)
        reason = REFUSAL_GRPC_TIMEOUT;
    const struct config_answer plain = {.status = refusal_status(reason)};
    const struct backend *backend = exchange->stream.backend;
    bool has_page =
        backend && stream->proxied && backend->config->answer.status && plain.status >= 500;
    exchange->stream.refusal = (uint8_t)reason;
    exchange_respond(exchange, has_page ? &backend->config->answer : &plain);
}

void exchange_flow(struct exchange *exchange)
{
    if (exchange->body.first) {
        body_chain_flow(exchange);
        if (exchange->body.broken || exchange->state == EXCHANGE_DRAINING) {
            exchange_finish(exchange, true);
            return;
        }
    }
    if (exchange->state == EXCHANGE_WAITING && exchange->body_awaited)
        exchange->env->buffering->receive(exchange);
    else if (!exchange_is_handling(exchange) || exchange->handler->flow(exchange))
        exchange->downstream->flow(exchange);
}

// A pause does not count against the deadline, or a server would be blamed for it.
static void resume_request(struct timer *timer, uint64_t now_ns, void *context)
{
    struct exchange *exchange = CONTAINER_OF(timer, struct exchange, pause_timer);
    if (exchange->stream.deadline_ns != DEADLINE_NONE)
        exchange->stream.deadline_ns += elapsed_ns(exchange->paused_ns, now_ns);
    if (exchange->state == EXCHANGE_PAUSED && exchange->stream.times.ready_ns) // it is intended
        exchange->stream.times.ready_ns = now_ns;
    exchange_set_state(exchange, EXCHANGE_ROUTING);
    hops_run(exchange);
}

void exchange_pause(struct exchange *exchange, bool waits)
{
    struct http_stream *stream = &exchange->stream;
    exchange_set_state(exchange, waits ? EXCHANGE_WAITING : EXCHANGE_PAUSED);
    exchange->paused_ns = http_stream_now_ns(stream);
    timer_init(&exchange->pause_timer, resume_request);
    timer_start(transport_timers(stream->env->transport), &exchange->pause_timer,
                stream->resume_ns);
    exchange_flow(exchange);
}

void exchange_wake(struct http_stream *stream)
{
    struct exchange *exchange = exchange_of_stream(stream);
    if (exchange->state == EXCHANGE_DRAINING) // it was refused while it waited
        return;
    CHECK(exchange->state == EXCHANGE_WAITING);
    resume_request(&exchange->pause_timer, http_stream_now_ns(stream), NULL);
}

void exchange_init(struct exchange *exchange, const struct downstream_ops *downstream,
                   struct upstream_origin *origin, uint64_t now_ns)
{
    memset(exchange, 0, offsetof(struct exchange, upstream) + UPSTREAM_ZEROED_SIZE);
    hops_init(exchange);
    exchange->downstream = downstream;
    exchange->origin = origin;
    exchange->stream.attempt = &exchange->upstream.dispatch.attempt;
    exchange->stream.deadline_ns = DEADLINE_NONE;
    exchange->stream.grpc_status = GRPC_NO_STATUS;
    exchange->backend = CONFIG_NONE;
    exchange->stream.times.began_ns = now_ns;
}

void exchange_bind(struct exchange *exchange, const struct exchange_env *env,
                   const struct config_listener *listener)
{
    CHECK(!exchange->env);
    exchange->env = env;
    exchange->stream.env = env->filters;
    exchange->stream.listener = listener;
}

void exchange_start(struct exchange *exchange)
{
    struct http_stream *stream = &exchange->stream;
    stream->times.whole_ns = http_stream_now_ns(stream);
    stream->times.ready_ns = http_has_body(&stream->request) ? 0 : stream->times.whole_ns;
    if (acme_challenges_are_active() && acme_reply_send(exchange))
        return;
    stream->grpc = grpc_is_call(&stream->request);
    if (http_has(&stream->request, HTTP_IF_MATCH)) // also on a route that does not compress
        compress_restore_etags(stream);
    const struct route_entry entry = {.kind = HOP_REQUEST, .began_ns = stream->times.began_ns};
    exchange_enter_route(exchange, &entry, NULL);
}

enum exchange_half_close exchange_half_close(struct exchange *exchange)
{
    if (exchange_is_handling(exchange))
        return exchange->handler->half_close ? exchange->handler->half_close(exchange)
                                             : HALF_CLOSE_IGNORED;
    if (exchange->state == EXCHANGE_DRAINING)
        return HALF_CLOSE_IGNORED;
    if (exchange->state == EXCHANGE_WAITING)
        return HALF_CLOSE_TOLERATED;
    // A filter has paused the request.
    exchange->client_closed = true;
    const struct config_backend *backends = exchange->stream.env->config->backends;
    return exchange->stream.proxied &&
                   backends[exchange->backend].abort_on_close != CONFIG_OVERRIDE_OFF
               ? HALF_CLOSE_ABORTS
               : HALF_CLOSE_IGNORED;
}
