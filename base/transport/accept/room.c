#include "base/transport/accept/room.h"

#include "base/transport/transport_priv.h"

#define SOCKETLESS_PART 16U // of a resource, beyond the clients' three quarters

struct room transport_room(const struct transport *transport, enum resource resource)
{
    const struct pool *pool = &transport->connections;
    struct room room = {transport->holdings.limit_bytes, transport->holdings.cost_bytes, 0};
    if (resource == RESOURCE_DESCRIPTORS)
        return (struct room){descriptors_budget(),
                             pool->used + transport->files - transport->idle_connections,
                             descriptors_balance(&transport->descriptors, DESCRIPTORS_CLIENT, 0)};
    if (resource == RESOURCE_SLOTS) {
        room.total = pool->capacity;
        room.used = pool->used + transport->holdings.socketless - transport->idle_connections;
    }
    room.for_clients = (int64_t)(room.total / 4 * 3) - (int64_t)room.used;
    return room;
}

void transport_set_greedy(struct transport *transport, enum resource resource, uint64_t held)
{
    transport->greedy_quarters[resource] = (int64_t)(held / 4);
}

static int64_t balance_of(const struct transport *transport, enum resource resource)
{
    return transport_room(transport, resource).for_clients + transport->greedy_quarters[resource];
}

static uint32_t slots_left(const struct transport *transport)
{
    const int64_t balance = balance_of(transport, RESOURCE_SLOTS);
    const struct pool *pool = &transport->connections;
    return (uint32_t)min_u64(balance > 0 ? (uint64_t)balance : 0, pool->capacity - pool->used);
}

static uint32_t fitting(const struct transport *transport, enum resource resource,
                        enum descriptor_use use)
{
    if (resource == RESOURCE_SLOTS)
        return slots_left(transport);
    const int64_t count = resource == RESOURCE_MEMORY
                              ? balance_of(transport, resource) / TLS_HANDSHAKE_COST_BYTES
                              : descriptors_balance(&transport->descriptors, use,
                                                    (int32_t)transport->greedy_quarters[resource]);
    return count > 0 ? (uint32_t)min_u64((uint64_t)count, UINT32_MAX) : 0;
}

uint32_t transport_fitting_clients(const struct transport *transport, enum descriptor_use use)
{
    return (uint32_t)min_u64(
        min_u64(slots_left(transport), fitting(transport, RESOURCE_MEMORY, use)),
        fitting(transport, RESOURCE_DESCRIPTORS, use));
}

bool transport_lacks(const struct transport *transport, enum resource resource)
{
    return fitting(transport, resource, DESCRIPTORS_CLIENT) == 0;
}

bool transport_is_full(const struct transport *transport)
{
    return transport_fitting_clients(transport, DESCRIPTORS_CLIENT) == 0;
}

bool transport_can_adopt(const struct transport *transport)
{
    return slots_left(transport) > 0;
}

bool transport_admits_socketless(struct transport *transport)
{
    bool admits = true;
    for (enum resource resource = 0; resource < RESOURCES; resource++) {
        if (resource == RESOURCE_DESCRIPTORS || !transport_lacks(transport, resource))
            continue;
        const uint64_t part = transport_room(transport, resource).total / SOCKETLESS_PART;
        transport->holdings.clients_wait = true;
        admits &= balance_of(transport, resource) + (int64_t)part > 0;
    }
    return admits;
}

bool transport_owes_socketless(const struct transport *transport)
{
    return transport->holdings.socketless > 0 && (balance_of(transport, RESOURCE_SLOTS) < 0 ||
                                                  balance_of(transport, RESOURCE_MEMORY) < 0);
}
