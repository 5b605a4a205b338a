// Checks VIPs with a port range or per-packet scheduling.
#include "base/config/balancers.h"
#include "base/config/features/rate_limits/rate_limits.h"
#include "base/config/validate/validate_priv.h"

static bool share_address(const struct config_vip *one, const struct config_vip *other)
{
    return one->protocol == other->protocol && ip_equal(&one->address, &other->address);
}

static void check_overlaps(struct reader *reader, const struct config_vip *vip)
{
    const struct tree_node *node = validate_node_of(reader, &vip->ports, vip);
    uint32_t earlier = 0;
    for (const struct config_vip *other = reader->config->vips; other < vip; other++) {
        if (!config_vip_is_wide(other) || !share_address(vip, other))
            continue;
        earlier++;
        if (config_vip_has_range(vip) && config_vip_has_range(other) &&
            other->ports.first <= vip->ports.last && vip->ports.first <= other->ports.last) {
            complain(reader, node,
                     "the range overlaps that of VIP %s (%u-%u)\nonly a single port can take "
                     "precedence over a range; split one of the ranges",
                     other->name, other->ports.first, other->ports.last);
            return;
        }
    }
    if (earlier == CONFIG_WIDE_VIPS_MAX)
        complain(reader, node,
                 "too many VIPs with a port range or `scheduling: per-packet` on this address\nthe "
                 "limit is %u for each protocol; join ranges, or use another address",
                 CONFIG_WIDE_VIPS_MAX);
}

// Returns true if a range gets the packets for a port.
static bool range_serves(const struct config *config, const struct config_vip *range, uint16_t port)
{
    if (port < range->ports.first || port > range->ports.last)
        return false;
    for (uint32_t v = 0; v < config->vip_count; v++) {
        const struct config_vip *vip = &config->vips[v];
        if (vip->port == port && !config_vip_has_range(vip) && share_address(vip, range))
            return false;
    }
    return true;
}

// A server as one VIP uses it.
struct use {
    const struct config_vip *vip;
    const struct config_member *member;
};

// Returns the port at which the server answers, or 0 if that is any port of a range.
static uint16_t port_of(struct use use)
{
    return use.member->port || config_vip_has_range(use.vip) ? use.member->port : use.vip->port;
}

// Replies from a range's server are recognized by its address, and all others by address and port.
// Returns a port from which a reply could be either, or 0.
static uint16_t shared_port(const struct config *config, struct use one, struct use other)
{
    const uint16_t port = port_of(one) | port_of(other);
    if ((port_of(one) && port_of(other)) || !ip_equal(&one.member->address, &other.member->address))
        return 0;
    return range_serves(config, port_of(one) ? other.vip : one.vip, port) ? port : 0;
}

// Looks for a VIP that shares a port of the server with `use`. Returns that port, or 0.
static uint16_t find_shared_port(const struct config *config, struct use use,
                                 const struct config_vip **with)
{
    if (!config_forward_translates(config->pools[use.vip->pool].forward))
        return 0;
    for (uint32_t v = 0; v < config->vip_count; v++) {
        const struct config_vip *vip = *with = &config->vips[v];
        const struct config_pool *pool = &config->pools[vip->pool];
        if ((port_of(use) && !config_vip_has_range(vip)) || vip->protocol != use.vip->protocol ||
            !config_forward_translates(pool->forward))
            continue;
        for (uint32_t m = 0; m < pool->member_count; m++) {
            uint16_t port = shared_port(config, use, (struct use){vip, &pool->members[m]});
            if (port)
                return port;
        }
    }
    return 0;
}

bool validate_member_shares_port(const struct config *config, uint32_t pool_index,
                                 const struct config_member *member)
{
    const struct config_vip *with;
    for (uint32_t v = 0; v < config->vip_count; v++) {
        if (config->vips[v].pool == pool_index &&
            find_shared_port(config, (struct use){&config->vips[v], member}, &with))
            return true;
    }
    return false;
}

static void check_range_members(struct reader *reader, const struct config_vip *vip)
{
    const struct config_pool *pool = &reader->config->pools[vip->pool];
    const struct tree_node *node = validate_node_of(reader, &vip->ports, vip);
    for (uint32_t m = 0; m < pool->member_count; m++) {
        const struct use use = {vip, &pool->members[m]};
        if (use.member->port && !config_forward_translates(pool->forward)) {
            complain(reader, validate_node_of(reader, &use.member->port, use.member),
                     "the server has a port, but VIP %s has a range\n`forward: %s` cannot change "
                     "ports; remove `port`, or use `forward: nat` or `fullnat`",
                     vip->name, config_forward_text(pool->forward));
            return;
        }
        const struct config_vip *with;
        uint16_t port = use.member->port ? 0 : find_shared_port(reader->config, use, &with);
        if (port) {
            char address[IP_TEXT_SIZE];
            complain(reader, node,
                     "this range and VIP %s both use port %u of server %s\nits replies would be "
                     "ambiguous; add a VIP for port %u on this address, or leave that port out of "
                     "the range",
                     with->name, port, ip_format(&use.member->address, address), port);
            return;
        }
    }
}

static void check_limits(struct reader *reader, const struct tree_node *node,
                         const uint32_t *limits, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct config_rate_limit *limit = &reader->config->rate_limits[limits[i]];
        if (!config_limit_counts_traffic(limit))
            complain(reader, node,
                     "the limit %s counts connections, and this VIP has none\ngive the limit "
                     "`unit: packets`, or remove `scheduling`",
                     limit->name);
    }
}

static void check_per_packet(struct reader *reader, const struct config_vip *vip)
{
    const struct config_pool *pool = &reader->config->pools[vip->pool];
    const struct tree_node *node = validate_node_of(reader, &vip->scheduling, vip);
    if (vip->protocol != CONFIG_PROTOCOL_UDP) {
        complain(reader, node,
                 "`scheduling: per-packet` does not work with `protocol: %s`\nit is for UDP; "
                 "remove `scheduling`",
                 config_protocol_text(vip->protocol));
        return;
    }
    const struct balancer_ops *ops = config_pool_balancer(pool);
    if (ops->by_load || ops->by_source)
        complain(reader, node,
                 "`balancer: %s` cannot spread packets, because it %s\ngive pool %s `balancer: "
                 "round-robin` or `maglev`, or remove `scheduling`",
                 config_balancer_text(pool->balancer),
                 ops->by_load ? "counts flows" : "keeps a client on one server", pool->name);
    if (pool->affinity.timeout_ns || pool->second_chance)
        complain(reader, node,
                 "`%s` of pool %s keeps packets on one server\nremove it, or remove `scheduling`",
                 pool->second_chance ? "second-chance" : "affinity", pool->name);
    check_limits(reader, node, vip->rate_limits, vip->rate_limit_count);
    check_limits(reader, node, pool->rate_limits, pool->rate_limit_count);
}

void validate_wide_vips(struct reader *reader)
{
    const struct config *config = reader->config;
    if (reader->problems->count > 0)
        return; // these checks follow references
    for (uint32_t v = 0; v < config->vip_count; v++) {
        const struct config_vip *vip = &config->vips[v];
        if (config_vip_is_wide(vip) &&
            config->pools[vip->pool].forward == CONFIG_FORWARD_STATIC_NAT)
            complain(reader, validate_node_of(reader, &vip->pool, vip),
                     "`forward: static-nat` works with neither a port range nor `scheduling: "
                     "per-packet`\nuse `forward: nat`");
        else if (config_vip_is_wide(vip))
            check_overlaps(reader, vip);
        if (config_vip_has_range(vip))
            check_range_members(reader, vip);
        if (vip->scheduling == CONFIG_SCHEDULING_PER_PACKET)
            check_per_packet(reader, vip);
    }
}
