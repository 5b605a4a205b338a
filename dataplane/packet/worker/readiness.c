#include "dataplane/packet/worker/readiness.h"

#include "dataplane/packet/worker/plane_priv.h"

static enum bgp_state member_state(const struct plane *plane, uint32_t slot)
{
    const struct tables_member *member = &plane->tables->members[slot];
    const struct tables_share *share = &plane->tables->shares[slot];
    if (!plane->link_up[member->out_port])
        return BGP_NO_LINK;
    if (!share->active || share->down || member->weight == 0)
        return BGP_NO_SERVERS;
    uint8_t next_hop = neighbour_view(plane->neighbours, member->neighbour).state;
    if (next_hop == NEIGHBOUR_FAILED)
        return BGP_NO_SERVERS;
    uint32_t mark = marks_find(&plane->marks, member->pool_name, member->name);
    // The tables follow a new verdict with a delay.
    if (health_is_down(&plane->marks.health, mark))
        return BGP_NO_SERVERS;
    if (health_awaits_verdict(&plane->marks.health, mark))
        return BGP_UNCHECKED;
    return next_hop == NEIGHBOUR_REACHABLE ? BGP_READY : BGP_RESOLVING;
}

enum bgp_state readiness_of_pool(const struct plane *plane, uint32_t index)
{
    CHECK(index < plane->tables->pool_count);
    const struct tables_pool *compiled = plane->tables->pools[index];
    enum bgp_state state = BGP_NO_SERVERS;
    for (uint32_t i = 0; i < compiled->member_count && state != BGP_READY; i++)
        state = bgp_state_best(state, member_state(plane, compiled->members[i]));
    return state;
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
            readiness_of_pool(plane, i) == BGP_NO_SERVERS)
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
