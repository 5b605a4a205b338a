#include "dataplane/packet/worker/peer_locals.h"

#include "base/log.h"
#include "dataplane/packet/wire/neighbourhood.h"
#include "dataplane/packet/worker/plane_priv.h"

#define TICK_NS    (10ull * NANOSECONDS_PER_MILLISECOND)
#define SEND_BURST 128 // addresses per tick, so that the worker's inbox does not overflow

// Tells the workers whether to answer for the address in `slot`.
static void publish_adoption(struct plane *plane, uint32_t slot)
{
    static struct log_limit limit = LOG_LIMIT(16, 10ull * NANOSECONDS_PER_SECOND);
    struct peer_locals *locals = &plane->peer_locals;
    bool adopted = locals->adoptions[slot].state == ADOPTION_ADOPTED;
    if (adopted == atomic_load_explicit(&locals->adopted[slot], memory_order_relaxed))
        return;
    atomic_store_explicit(&locals->adopted[slot], adopted, memory_order_relaxed);
    char address[IP_TEXT_SIZE];
    log_limited(&limit, LOG_INFO,
                adopted ? "adopted the local address of a peer"
                        : "released the local address of a peer",
                LOG_STRING("address", ip_format(&plane->tables->locals[slot].address, address)));
}

// In a VRRP pair, only the active node answers for local addresses, including its peer's. An
// address that its owner no longer lists may have been given up. Without VRRP, a standby is a node
// that cannot serve clients.
static bool is_unanswered(const struct plane *plane, const struct tables_local *local)
{
    return !plane->workers[0]->stage.standby &&
           (plane->config->vrrp.interface[0] || local->removed ||
            !(local->peers & ~plane->peer_locals.silent));
}

static void follow_silence(struct plane *plane, uint64_t now_ns)
{
    struct peer_locals *locals = &plane->peer_locals;
    const struct tables *tables = plane->tables;
    for (uint32_t slot = 1; slot < tables->local_limit; slot++) {
        const struct tables_local *local = &tables->locals[slot];
        if (!local->peers)
            continue;
        // Without a link, the lack of an answer says nothing about the owner.
        bool silent = is_unanswered(plane, local) && plane->link_up[local->out_port];
        adoption_set_silent(&locals->adoptions[slot], silent, now_ns);
        publish_adoption(plane, slot);
    }
}

void peer_locals_forget(struct plane *plane, uint32_t slot)
{
    plane->peer_locals.adoptions[slot] = (struct adoption){.state = ADOPTION_IDLE};
    atomic_store_explicit(&plane->peer_locals.adopted[slot], false, memory_order_relaxed);
}

static void send_probe(struct plane *plane, const struct tables_local *local)
{
    uint8_t frame[NEIGHBOURHOOD_FRAME_MAX];
    const uint8_t *mac = plane->shared.ports[local->out_port]->mac.addr_bytes;
    plane_transmit(plane, local->out_port, frame, neighbourhood_probe(frame, &local->address, mac));
}

void peer_locals_turn(struct plane *plane, uint64_t now_ns)
{
    struct peer_locals *locals = &plane->peer_locals;
    if (now_ns - locals->ticked_ns < TICK_NS)
        return;
    locals->ticked_ns = now_ns;
    follow_silence(plane, now_ns);
    for (uint32_t slot = 1, sent = 0; slot < plane->tables->local_limit && sent < SEND_BURST;
         slot++) {
        const struct tables_local *local = &plane->tables->locals[slot];
        if (!local->peers)
            continue;
        enum adoption_action action =
            adoption_step(&locals->adoptions[slot], now_ns, random_next(&locals->random));
        publish_adoption(plane, slot);
        if (action == ADOPTION_PROBE)
            send_probe(plane, local);
        else if (action == ADOPTION_ANNOUNCE)
            plane_announce_address(plane, local->out_port, &local->address);
        sent += action != ADOPTION_WAIT;
    }
}

void peer_locals_take_claim(struct plane *plane, const struct news_message *news, uint64_t now_ns)
{
    const struct tables *tables = plane->tables;
    struct peer_locals *locals = &plane->peer_locals;
    uint16_t slot = endpoint_number(tables->endpoints, ENDPOINT_LOCAL, &news->address, 0, 0);
    const uint8_t *own_mac = plane->shared.ports[news->port]->mac.addr_bytes;
    if (slot == 0 || !tables->locals[slot].peers ||
        memcmp(news->mac, own_mac, sizeof(news->mac)) == 0)
        return;
    adoption_yield(&locals->adoptions[slot], now_ns, random_next(&locals->random));
    publish_adoption(plane, slot);
}

static bool is_listed(const struct tables_peer_locals *list, uint32_t peer,
                      const struct ip_address *addresses, uint32_t count)
{
    uint32_t matched = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->items[i].peer != peer)
            continue;
        if (matched == count || !ip_equal(&list->items[i].address, &addresses[matched++]))
            return false;
    }
    return matched == count;
}

static enum error replace_addresses(struct plane *plane, uint32_t peer,
                                    const struct ip_address *addresses, uint32_t count, char *why)
{
    struct tables_peer_locals *list = &plane->peer_locals.list;
    const struct tables_peer_locals before = *list;
    list->count = 0;
    for (uint32_t i = 0; i < before.count; i++) {
        if (before.items[i].peer != peer)
            list->items[list->count++] = before.items[i];
    }
    enum error error = ERROR_FULL;
    if (count > TABLES_PEER_LOCALS_MAX - list->count) {
        snprintf(why, ERRBUF_SIZE,
                 "the peers have more than %d local addresses together: shorten their "
                 "`local-addresses`",
                 TABLES_PEER_LOCALS_MAX);
    } else {
        for (uint32_t i = 0; i < count; i++)
            list->items[list->count++] = (struct tables_peer_local){addresses[i], peer};
        error = plane_publish(plane, plane->config, plane->tables->revision, why);
    }
    if (error)
        *list = before;
    return error;
}

enum error plane_set_peer_locals(struct plane *plane, uint32_t peer,
                                 const struct ip_address *addresses, uint32_t count, bool silent,
                                 char *why)
{
    CHECK(peer < PLANE_PEERS_MAX);
    struct peer_locals *locals = &plane->peer_locals;
    if (silent != (locals->silent >> peer & 1)) {
        locals->silent ^= (uint16_t)(1u << peer);
        follow_silence(plane, clock_monotonic_ns());
    }
    if (is_listed(&locals->list, peer, addresses, count))
        return ERROR_NONE;
    return replace_addresses(plane, peer, addresses, count, why);
}
