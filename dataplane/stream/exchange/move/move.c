// Carries out every move of a request. The other files decide whether it moves, and where to.
//
// What the client sent, and what happens only once, survive each move. A move resets only whole
// groups of fields (filter/stream.h), so a new field needs no code here.
#include <stdlib.h>

#include "dataplane/stream/exchange/exchange_priv.h"

void exchange_release_trail(struct exchange *exchange)
{
    if (exchange->stream.script_root)
        free(exchange->stream.script_root);
    if (exchange->hops.first.next)
        hops_destroy(exchange);
    if (exchange->newer_backends)
        backend_set_release(exchange->newer_backends);
}

void exchange_forget_backend(struct exchange *exchange)
{
    memset(&exchange->upstream, 0, UPSTREAM_ZEROED_SIZE);
    exchange->stream.backend = NULL;
    exchange->stream.tries = 0;
    exchange->stream.server_times = (struct http_server_times){0};
}

static void reset_trail(struct exchange *exchange)
{
    if (hops_have_moved(exchange))
        hops_restore_request(exchange);
    filter_run_abandon(&exchange->filters, &exchange->stream);
    exchange_release_trail(exchange);
    exchange_forget_backend(exchange);
    exchange->stream.trail = (struct stream_trail){.grpc_status = GRPC_NO_STATUS};
    exchange->trail = (struct exchange_trail){0};
    hops_init(exchange);
}

static void reset_routed(struct exchange *exchange)
{
    CHECK(exchange->state == EXCHANGE_ROUTING);
    if (exchange->mirror) // its copy is of the request as the old route sends it
        exchange->env->mirroring->abandon(exchange);
    exchange->stream.routed = (struct stream_routed){0};
    exchange->routed = (struct exchange_routed){.backend = CONFIG_NONE};
}

// The codec's reference moves too, so the old configuration may be gone afterwards.
static void rebind(struct exchange *exchange, const struct move *move)
{
    struct backend_set *old = exchange->env->backends;
    exchange->env = move->env;
    exchange->stream.binding = *move->binding;
    backend_set_acquire(move->env->backends);
    backend_set_release(old);
}

void exchange_move(struct exchange *exchange, const struct move *move)
{
    const struct config_http_route *left = move->env ? NULL : exchange->stream.route;
    if (move->entry && move->env)
        reset_trail(exchange);
    if (move->entry)
        reset_routed(exchange);
    if (move->env)
        rebind(exchange, move);
    if (move->entry)
        exchange_enter_route(exchange, move->entry, left);
    else
        exchange->stream.route = move->route;
}
