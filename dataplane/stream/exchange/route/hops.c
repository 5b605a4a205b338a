// The list of a request's hops, and their verdicts.
#include "dataplane/stream/exchange/exchange_priv.h"

#define HOPS_MAX 16U // readings and derived targets on one route

void hops_fail(struct exchange *exchange, enum refusal reason)
{
    struct hop_list *hops = &exchange->hops;
    if (reason == REFUSAL_NONE)
        return;
    if (hops->own->reason == REFUSAL_NONE)
        hops->own->reason = (uint8_t)reason;
    hops->due = hops->own;
}

void hops_mark_refused(struct exchange *exchange)
{
    hop_settle(exchange->hops.own, HOP_REFUSED);
}

// Returns NULL if out of memory.
static struct hop *append(struct exchange *exchange, const struct hop *hop, struct span path)
{
    struct hop *added = buffers_allocate(exchange_memory(exchange), sizeof(*added));
    if (!added)
        return NULL;
    *added = *hop;
    if (!body_piece_append(exchange_memory(exchange), &added->path, path)) {
        buffers_free(exchange_memory(exchange), added, sizeof(*added));
        return NULL;
    }
    return exchange->hops.last = exchange->hops.last->next = added;
}

bool hops_add(struct exchange *exchange, const struct hop *hop, struct span path)
{
    struct hop_list *hops = &exchange->hops;
    if (hop->kind == HOP_REQUEST) {
        CHECK(!hops->first.next);
        hops->first = *hop;
        hops->due = &hops->first;
        return true;
    }
    bool is_full = !hop_moves_request(hop) && hops->count == HOPS_MAX;
    struct hop *added = is_full ? NULL : append(exchange, hop, path);
    if (!added) {
        hops_fail(exchange, is_full ? (enum refusal)HTTP_FAULT_TARGET : REFUSAL_NO_MEMORY);
    } else if (hop_moves_request(added)) { // the hops of the route that it leaves are over
        exchange->stream.hop = hops->own = hops->due = added;
        hops->run = NULL;
        hops->count = 0;
    } else {
        hops->due = hops->due ? hops->due : added;
        hops->count++;
        if (exchange->env->observer)
            exchange->env->observer->hop_added(exchange, added, NULL);
    }
    return added != NULL;
}

const struct config_http_route *hops_refused_on(const struct exchange *exchange)
{
    const struct config_http_route *route = NULL;
    for (const struct hop *hop = &exchange->hops.first; hop; hop = hop->next) {
        if (hop->names_target)
            route = NULL;
        if (hop_moves_request(hop) && hop->verdict >= HOP_REFUSED)
            route = hop->route ? hop->route : &exchange->stream.listener->defaults;
    }
    return route;
}

bool hops_follow_refusal(const struct exchange *exchange)
{
    const struct hop *hop = &exchange->hops.first;
    while (hop && hop->kind != HOP_REFUSAL_PAGE)
        hop = hop->next;
    return hop != NULL;
}

void hops_destroy(struct exchange *exchange)
{
    struct hop_list *hops = &exchange->hops;
    for (struct hop *hop; (hop = hops->first.next) != NULL;) {
        hops->first.next = hop->next;
        piece_drop(exchange_memory(exchange), &hop->path);
        buffers_free(exchange_memory(exchange), hop, sizeof(*hop));
    }
    hops_init(exchange);
}
