// The ways to members in tunnels: the port that leads there has an address for a tunnel's outer
// header, and carries packets that are large enough with the outer headers in front.
#include "base/config/validate/validate_priv.h"
#include "base/wire/gue.h"

// What every network carries whole: RFC 791, RFC 8200 section 5. Nobody sends smaller packets when
// told that one is too big.
#define IP_SIZE_LEAST_V4 68u
#define IP_SIZE_LEAST_V6 1280u

const struct config_port *config_port_towards(const struct config *config,
                                              const struct ip_address *address)
{
    const struct config_port *found = NULL;
    int longest = -1;
    for (uint32_t i = 0; i < config->port_count; i++) {
        const struct config_port *port = &config->ports[i];
        for (uint32_t j = 0; j < port->address_count + port->route_count; j++) {
            const struct ip_prefix *to = j < port->address_count
                                             ? &port->addresses[j]
                                             : &port->routes[j - port->address_count].to;
            if (to->length > longest && ip_same_version(&to->address, address) &&
                ip_prefix_contains(to, address) && !ip_is_of_a_link(&to->address)) {
                longest = to->length;
                found = port;
            }
        }
    }
    return found;
}

// The first IPv6 vip of a pool, or NULL.
static const struct config_vip *v6_vip_of(struct reader *reader, uint32_t pool_index)
{
    for (uint32_t i = 0; i < reader->config->vip_count; i++) {
        const struct config_vip *vip = &reader->config->vips[i];
        if (vip->pool == pool_index && !validate_is_bad(reader, &vip->address) &&
            !ip_is_v4(&vip->address))
            return vip;
    }
    return NULL;
}

// What is put in front of packets to a member.
static uint32_t outer_size(const struct config_pool *pool, bool v4)
{
    uint32_t size = config_forward_outer_size(pool->forward, v4);
    if (pool->forward == CONFIG_FORWARD_GUE && pool->second_chance > 0)
        size += gue_hops_size(pool->second_chance + 1, v4);
    return size;
}

// Complains about the first thing that stands in the way to a member. True: it did.
static bool check_way(struct reader *reader, const struct config_pool *pool,
                      const struct config_vip *v6_vip, const struct config_member *member,
                      const struct config_port *port)
{
    const struct tree_node *node = validate_node_of(reader, &member->address, member);
    bool v4 = ip_is_v4(&member->address);
    if (!ip_source_towards(port->addresses, port->address_count, &member->address)) {
        complain(reader, node,
                 "no tunnel source address: the outgoing port %s has no routable %s address\nadd "
                 "one to its `addresses`",
                 port->name, v4 ? "IPv4" : "IPv6");
        return true;
    }
    if (validate_is_bad(reader, &port->mtu) || validate_is_bad(reader, &pool->second_chance))
        return false;
    uint32_t outer = outer_size(pool, v4);
    uint32_t left = port->mtu > outer ? port->mtu - outer : 0;
    if (left < IP_SIZE_LEAST_V4) {
        complain(reader, node,
                 "only %u bytes are left for a packet: port %s has an `mtu` of %u, and the tunnel "
                 "headers take %u\nraise it to at least %u",
                 left, port->name, port->mtu, outer, outer + IP_SIZE_LEAST_V4);
        return true;
    }
    // FullNAT takes what IPv6 hosts send to IPv4 members in fragments.
    bool may_split = v4 && pool->forward == CONFIG_FORWARD_FULLNAT;
    if (!v6_vip || left >= IP_SIZE_LEAST_V6 || may_split)
        return false;
    complain(reader, node,
             "only %u bytes are left for a packet to VIP %s (line %u): port %s has an `mtu` of %u, "
             "and the tunnel headers take %u\nIPv6 needs a path MTU of %u; raise it to at least %u",
             left, v6_vip->name, validate_node_of(reader, &v6_vip->address, v6_vip)->line,
             port->name, port->mtu, outer, IP_SIZE_LEAST_V6, outer + IP_SIZE_LEAST_V6);
    return true;
}

// One complaint a pool: what is missing for one member is so for most.
static void check_pool(struct reader *reader, uint32_t pool_index)
{
    const struct config *config = reader->config;
    const struct config_pool *pool = &config->pools[pool_index];
    if (!config_forward_tunnels(pool->forward) || validate_is_bad(reader, &pool->forward))
        return;
    const struct config_vip *v6_vip = v6_vip_of(reader, pool_index);
    for (uint32_t i = 0; i < pool->member_count; i++) {
        const struct config_member *member = &pool->members[i];
        if (validate_is_bad(reader, &member->address))
            continue;
        const struct config_port *port = config_port_towards(config, &member->address);
        if (port && check_way(reader, pool, v6_vip, member, port))
            return;
    }
}

// Returns true if a network has a port's own network in it, or is part of one.
static bool overlaps_port(const struct config *config, const struct ip_prefix *network)
{
    for (uint32_t p = 0; p < config->port_count; p++) {
        for (uint32_t i = 0; i < config->ports[p].address_count; i++) {
            const struct ip_prefix *own = &config->ports[p].addresses[i];
            if (ip_prefixes_contain(own, 1, &network->address) ||
                ip_prefixes_contain(network, 1, &own->address))
                return true;
        }
    }
    return false;
}

// A server discards packets from its own address, and from its network's broadcast address.
static void check_tunnel_sources(struct reader *reader, const struct config_port *port)
{
    for (uint32_t i = 0; i < port->tunnel_source_count && reader->problems->count == 0; i++) {
        const struct ip_prefix *network = &port->tunnel_sources[i];
        const struct tree_node *node = validate_node_of(reader, network, port);
        if (!ip_is_unicast(&network->address) || ip_is_link_local(&network->address) ||
            overlaps_port(reader->config, network))
            complain(reader, node,
                     "tunnel sources must be routable, and outside the ports' "
                     "networks\nchoose an unused network, such as `172.16.0.0/24`");
        else if (i > 0 && ip_same_version(&network->address, &port->tunnel_sources[0].address))
            complain(reader, node,
                     "`tunnel-sources` has two networks of one IP version\nremove one");
    }
}

void validate_ways(struct reader *reader)
{
    if (!validate_networks_known(reader))
        return;
    for (uint32_t i = 0; i < reader->config->pool_count; i++)
        check_pool(reader, i);
    for (uint32_t i = 0; i < reader->config->port_count; i++)
        check_tunnel_sources(reader, &reader->config->ports[i]);
}
