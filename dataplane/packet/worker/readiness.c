#include "dataplane/packet/worker/readiness.h"

#include "dataplane/packet/worker/plane_priv.h"

static enum bgp_state member_state(const struct plane *plane, const struct tables_pool *pool,
                                   uint32_t slot, uint32_t address)
{
    const struct tables_member *member = &plane->tables->members[slot];
    const struct tables_share *share = tables_share_in(plane->tables, pool, slot);
    if (!plane->link_up[member->out_port])
        return BGP_NO_LINK;
    if (!share->active || share->down || member->weight == 0)
        return BGP_NO_SERVERS;
    uint8_t next_hop = neighbour_view(plane->neighbours, member->neighbour).state;
    if (next_hop == NEIGHBOUR_FAILED)
        return BGP_NO_SERVERS;
    uint32_t mark = marks_find(&plane->marks, member->pool_name, member->name);
    // The tables follow a new verdict with a delay.
    if (health_fails_vip(&plane->marks.health, mark, address))
        return BGP_NO_SERVERS;
    if (health_awaits_verdict(&plane->marks.health, mark) ||
        health_awaits_vip(&plane->marks.health, mark, address))
        return BGP_UNCHECKED;
    return next_hop == NEIGHBOUR_REACHABLE ? BGP_READY : BGP_RESOLVING;
}

static enum bgp_state pool_state(const struct plane *plane, const struct tables_pool *pool,
                                 uint32_t address)
{
    enum bgp_state state = BGP_NO_SERVERS;
    for (uint32_t i = 0; i < pool->member_count && state != BGP_READY; i++)
        state = bgp_state_best(state, member_state(plane, pool, pool->members[i], address));
    return state;
}

static void examine_addresses(const struct plane *plane, uint32_t index, enum bgp_state *states)
{
    const struct config *config = plane->config;
    const struct tables_pool *pool = plane->tables->pools[index];
    const struct ip_address *addresses[CONFIG_VIPS_MAX];
    const uint32_t count = config_via_vip_addresses(config, index, addresses);
    for (uint32_t a = 0; a < count; a++) {
        const struct tables_pool *variant =
            tables_find_variant(plane->tables, pool->slot, addresses[a]);
        const enum bgp_state state = pool_state(plane, variant ? variant : pool, a);
        for (uint32_t i = 0; i < config->vip_count; i++) {
            if (config->vips[i].pool == index && ip_equal(&config->vips[i].address, addresses[a]))
                states[i] = state;
        }
    }
}

void readiness_of_vips(const struct plane *plane, enum bgp_state *states)
{
    const struct config *config = plane->config;
    enum bgp_state pools[CONFIG_POOLS_MAX];
    for (uint32_t i = 0; i < config->pool_count; i++)
        pools[i] = pool_state(plane, plane->tables->pools[i], VIA_VIP_ANY);
    for (uint32_t i = 0; i < config->vip_count; i++)
        states[i] = pools[config->vips[i].pool];
    for (uint32_t i = 0; i < config->pool_count; i++)
        examine_addresses(plane, i, states);
}

bool readiness_has_client_link(const struct plane *plane, const struct ip_address *address)
{
    bool any_faces_clients = false, any_has_link = false;
    for (uint32_t i = 0; i < plane->config->port_count; i++) {
        const struct config_port *port = &plane->config->ports[i];
        bool faces_clients = port->route_count > 0 ||
                             ip_prefixes_contain(port->addresses, port->address_count, address);
        if (faces_clients && plane->link_up[i])
            return true;
        any_faces_clients |= faces_clients;
        any_has_link |= plane->link_up[i];
    }
    return !any_faces_clients && any_has_link;
}

bool readiness_has_all_links(const struct plane *plane)
{
    for (uint32_t i = 0; i < plane->config->port_count; i++) {
        if (!plane->link_up[i])
            return false;
    }
    return true;
}

bool readiness_has_lost_link(const struct plane *plane)
{
    for (uint32_t i = 0; i < plane->config->port_count; i++) {
        if (!plane->link_up[i] && !plane->negotiating[i])
            return true;
    }
    return false;
}

bool readiness_is_cut_off(const struct plane *plane)
{
    for (uint32_t i = 0; i < plane->config->vip_count; i++) {
        if (readiness_has_client_link(plane, &plane->config->vips[i].address))
            return false;
    }
    return plane->config->vip_count > 0;
}

bool readiness_may_miss_replies(const struct plane *plane)
{
    const struct tables *tables = plane->tables;
    for (uint32_t slot = 1; slot < tables->local_limit; slot++) {
        if (tables->locals[slot].used && !plane->link_up[tables->locals[slot].out_port])
            return true;
    }
    for (uint32_t i = 0; i < tables->pool_count; i++) {
        if (tables->pools[i]->forward == CONFIG_FORWARD_FULLNAT &&
            pool_state(plane, tables->pools[i], VIA_VIP_ANY) == BGP_NO_SERVERS)
            return true;
    }
    return false;
}

bool readiness_punt_lacks_link(const struct plane *plane, const char *interface)
{
    for (uint32_t i = 0; i < plane->config->port_count; i++) {
        if (!plane->link_up[i] && strcmp(plane->config->ports[i].punt.interface, interface) == 0)
            return true;
    }
    return false;
}

uint64_t readiness_stall_ns(const struct plane *plane, struct readiness_progress *progress,
                            uint64_t now_ns)
{
    uint64_t oldest_ns = now_ns;
    for (uint32_t i = 0; i < plane->worker_count; i++) {
        uint64_t turns = __atomic_load_n(plane->workers[i]->stage.counters.turns, __ATOMIC_RELAXED);
        if (!plane->running || turns != progress->workers[i].turns ||
            progress->workers[i].changed_ns == 0)
            progress->workers[i].changed_ns = now_ns;
        progress->workers[i].turns = turns;
        if (progress->workers[i].changed_ns < oldest_ns)
            oldest_ns = progress->workers[i].changed_ns;
    }
    return now_ns - oldest_ns;
}
