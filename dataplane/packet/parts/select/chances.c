// A second chance (docs/design/packet-plane.md#second-chance): a packet of a flow that is
// not known here and does not begin a connection may belong to a member that had the flow before
// members changed, or before this appliance began. It carries a list of those, in the ring's order,
// which follows from the configuration alone; a member that does not know the connection sends the
// packet on. Such flows are not remembered here, since only their members know whose they are.
//
//  - With half of the servers drained, a list of N misses one flow in 2^N. With a third of the
//    servers new, it misses one in 3^N.
//  - N is also the amplification factor of an ACK flood on the server network.
//  - A server in TIME-WAIT passes the packet on, because the client may have reused its port with
//    another server. The list ends with the flow's own server, which therefore still answers a
//    repeated FIN.
//  - Fragments and ICMP errors get no second chance, and a dead hop loses packets for two seconds.
//  - The list ignores a slow start, so it finds the connections that survived a drain.
#include "dataplane/packet/parts/select/select.h"
#include "dataplane/packet/tables/servers.h"

// Who could have had it: the first members of the ring's order but the flow's own, which comes once
// more at the end. What nobody knows ends there, so that a UDP flow which begins is taken by its
// own member, and a segment of a connection that is none is refused by it.
void chances_find(struct stage *stage, uint16_t service, uint64_t hash, uint16_t member,
                  struct chances *chances)
{
    const struct tables *tables = stage->tables;
    const struct tables_pool *pool = tables->services[service].pool;
    uint32_t order[GUE_HOPS_MAX];
    uint32_t found =
        pool->balancer->ops->rank(pool->balancer, hash, order, pool->second_chance + 1);
    const bool any_dead = tables->has_dead_members || tables->has_removed_members;
    const bool tcp = tables->services[service].protocol == IPPROTO_TCP;
    bool own_found = false;
    uint32_t count = 0;
    for (uint32_t i = 0; i < found; i++) {
        const uint16_t slot = (uint16_t)pool->members[order[i]];
        own_found |= slot == member;
        // A dead server would not pass the packet on.
        bool skipped = any_dead && (tcp ? server_is_reset(tables, service, slot)
                                        : server_is_dead(tables, service, slot));
        chances->hops[count] = tables->members[slot].address;
        count += (slot != member) & !skipped & (count < pool->second_chance);
    }
    chances->count = count;
    if (!own_found) // there may be more drained ones before it
        stats_add(stage->counters.second_chances_cut, 1);
    if (chances->count > 0)
        chances->hops[chances->count++] = tables->members[member].address;
    stats_add(stage->counters.second_chances, 1);
}

uint16_t chances_first(const struct stage *stage, uint16_t service, uint64_t hash)
{
    const struct tables_pool *pool = stage->tables->services[service].pool;
    const struct balancer *ring = pool->balancer;
    uint32_t order[GUE_HOPS_MAX];
    uint32_t found = ring->ops->rank(ring, hash, order, pool->second_chance + 1);
    for (uint32_t i = 0; i < found; i++) {
        const uint16_t slot = (uint16_t)pool->members[order[i]];
        if (!server_is_reset(stage->tables, service, slot))
            return slot;
    }
    return CHOOSE_NONE;
}
