// Moves a response that has begun to the newest configuration, so that a long one, such as a stream
// of events, holds no older one. What remains of a response is to be passed on, counted and logged.
// It keeps its server, its filters' states and the timeouts of its backend.
//
// A response stays if the newest configuration lacks its route or its set of filters, or if a
// handler or a filter still needs the old one.
//
// Copying what a response needs when it begins would be simpler, but every request would pay for
// it.
#include "base/containers/container.h"
#include "dataplane/stream/exchange/exchange_priv.h"
#include "dataplane/stream/upstream/attempt_log.h"
#include "dataplane/stream/upstream/heir.h"

// Returns the index of the object of the same name in `next`, or CONFIG_NONE. A name keeps its
// slot, and a reload seldom moves an object far.
static uint32_t find_namesake(const struct exchange_env *env, const struct exchange_env *next,
                              enum ledger_kind kind, uint32_t index)
{
    const uint32_t slot = env->placement->slots[kind][index], count = next->placement->counts[kind];
    for (uint32_t i = 0; i < count; i++) {
        if (next->placement->slots[kind][(index + i) % count] == slot)
            return (index + i) % count;
    }
    return CONFIG_NONE;
}

// Returns the exchange's own upstream, or that of its attached subrequest.
static struct upstream *upstream_of(struct exchange *exchange)
{
    return CONTAINER_OF((uintptr_t)exchange->stream.attempt, struct upstream, dispatch.attempt);
}

static bool may_migrate(struct exchange *exchange, const struct config_listener *listener,
                        const struct config_http_route *route)
{
    const struct http_stream *stream = &exchange->stream;
    const struct handler *handler = exchange_is_handling(exchange) ? exchange->handler : NULL;
    for (const struct body_link *link = exchange->body.first; link; link = link->next) {
        if (!link->filter->may_migrate)
            return false;
    }
    bool has_lower_limit =
        http_max_body_bytes(listener, route) < http_max_body_bytes(stream->listener, stream->route);
    return !exchange->mirror && (stream->attempt->last || !stream->backend) &&
           !(has_lower_limit && http_has_body(&stream->request) && !stream->body_ended) &&
           (!handler || (handler->may_migrate && handler->may_migrate(exchange, route))) &&
           upstream_may_migrate(upstream_of(exchange));
}

// Takes the reference to the set of `heir`, which may be NULL.
static void move_servers(struct exchange *exchange, struct server *heir, struct backend_set *newest)
{
    struct upstream *upstream = upstream_of(exchange);
    struct attempt *attempt = &upstream->dispatch.attempt;
    struct backend_set *held =
        upstream != &exchange->upstream ? upstream->dispatch.owners_set : NULL;
    struct attempt_log *log = exchange->stream.attempt_log;
    for (uint32_t i = 0; log && i < log->count; i++) {
        const struct server *server = log->entries[i].server;
        log->entries[i].server = server == attempt->last ? heir
                                 : server                ? server->cell->newest
                                                         : NULL;
    }
    if (upstream->ops)
        upstream_migrate(upstream, heir, newest);
    else
        *attempt = (struct attempt){.last = heir}; // it may be a copy of that of a cache fetch
    if (held) {                                    // the reference of the subrequest
        backend_set_acquire(newest);
        backend_set_release(held);
    }
    exchange->stream.backend = heir ? heir->backend : NULL;
    if (exchange->newer_backends)
        backend_set_release(exchange->newer_backends);
    exchange->newer_backends = heir ? heir->backend->set : NULL;
}

void exchange_migrate(struct exchange *exchange, const struct exchange_env *env,
                      const struct config_listener *listener)
{
    struct http_stream *stream = &exchange->stream;
    const struct exchange_env *old = exchange->env;
    if (!exchange_has_responded(exchange) ||
        (env == old && !(stream->attempt->last && stream->attempt->last->backend->is_replaced)))
        return;
    const struct config_http_route *route = NULL;
    if (stream->route) {
        uint32_t index = find_namesake(old, env, LEDGER_ROUTE, stream->route->index);
        if (index == CONFIG_NONE)
            return;
        route = &env->filters->config->http_routes[index];
    }
    if (!may_migrate(exchange, listener, route))
        return;
    struct server *last = stream->attempt->last, *heir = last ? server_acquire_heir(last) : NULL;
    if ((last && !heir) || !filter_run_migrate(&exchange->filters, env->chains, stream)) {
        if (heir)
            backend_set_release(heir->backend->set);
        return;
    }
    move_servers(exchange, heir, env->backends);
    if (exchange->backend != CONFIG_NONE)
        exchange->backend = find_namesake(old, env, LEDGER_BACKEND, exchange->backend);
    for (struct hop *hop = &exchange->hops.first; hop; hop = hop->next)
        hop->route = hop == exchange->hops.own ? route : NULL;
    struct stream_binding binding = stream->binding;
    binding.env = env->filters;
    binding.listener = listener;
    exchange_move(exchange, &(struct move){.route = route, .env = env, .binding = &binding});
}
