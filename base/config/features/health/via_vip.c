// Refuses `health.via-vip` where the check cannot work.
#include "base/config/features/health/via_vip.h"

#include "base/config/validate/validate_priv.h"

// The kernel routes the check to the same port, so its reply passes a strict reverse-path filter.
const struct ip_address *config_via_vip_source(const struct config *config,
                                               const struct ip_address *vip)
{
    const struct config_port *port = config_port_towards(config, vip);
    return port ? ip_source_towards(port->addresses, port->address_count, vip) : NULL;
}

uint32_t config_via_vip_addresses(const struct config *config, uint32_t pool,
                                  const struct ip_address *addresses[static CONFIG_VIPS_MAX])
{
    uint32_t count = 0;
    for (uint32_t i = 0; config_checks_via_vip(&config->pools[pool]) && i < config->vip_count;
         i++) {
        if (config->vips[i].pool != pool)
            continue;
        uint32_t first = 0;
        addresses[count] = &config->vips[i].address;
        while (!ip_equal(addresses[first], addresses[count]))
            first++;
        count += first == count;
    }
    return count;
}

static void check_vip(struct reader *reader, const struct tree_node *node,
                      const struct config_vip *vip)
{
    const struct config_port *port = config_port_towards(reader->config, &vip->address);
    if (!port)
        complain(reader, node,
                 "`via-vip` needs a route to VIP %s\nadd a `gateway` of its IP version to the port "
                 "that faces the clients",
                 vip->name);
    else if (!config_via_vip_source(reader->config, &vip->address))
        complain(reader, node,
                 "`via-vip` has no source address for VIP %s\nadd a routable address of its IP "
                 "version to port %s",
                 vip->name, port->name);
    else if (!port->punt.interface[0])
        complain(reader, node,
                 "`via-vip` needs a punt interface to check VIP %s\nadd `punt` to port %s",
                 vip->name, port->name);
}

static void check_pool(struct reader *reader, const struct tree_node *node, uint32_t index)
{
    const struct config *config = reader->config;
    const struct config_pool *pool = &config->pools[index];
    const struct config_health *health = &pool->health;
    if (pool->forward != CONFIG_FORWARD_DIRECT && !config_forward_tunnels(pool->forward))
        complain(reader, node,
                 "`via-vip` needs DSR or a tunnel\nremove it: with NAT, servers get their traffic "
                 "at their own addresses");
    else if (health->check == CONFIG_HEALTH_SCRIPT)
        complain(reader, node,
                 "`via-vip` cannot forward a script's connections\nchoose another type of check");
    else if (health->check == CONFIG_HEALTH_UDP && !health->expect && !health->expect_hex)
        complain(reader, node,
                 "`via-vip` needs a reply, because a server without the VIP is silent\nadd "
                 "`expect` or `expect-hex`");
    bool has_vip = false;
    for (uint32_t i = 0; i < config->vip_count && reader->problems->count == 0; i++) {
        if (config->vips[i].pool != index)
            continue;
        has_vip = true;
        check_vip(reader, node, &config->vips[i]);
    }
    if (!has_vip && reader->problems->count == 0)
        complain(reader, node, "`via-vip` needs a VIP that uses this pool\nadd one, or remove it");
}

void validate_via_vip(struct reader *reader)
{
    const struct config *config = reader->config;
    uint32_t servers = 0;
    // After another error, the ports and VIPs may be incomplete.
    for (uint32_t i = 0; i < config->pool_count && reader->problems->count == 0; i++) {
        const struct config_pool *pool = &config->pools[i];
        if (!config_checks_via_vip(pool))
            continue;
        const struct tree_node *node = validate_node_of(reader, &pool->health.via_vip, pool);
        servers += pool->member_count;
        if (servers < VIA_VIP_IDS)
            check_pool(reader, node, i);
        else
            complain(reader, node,
                     "`via-vip` can check at most %u servers in all pools\nremove it from a pool",
                     VIA_VIP_IDS - 1);
    }
    for (uint32_t i = 0; i < config->backend_count; i++) {
        const struct config_health *health = &config->backends[i].health;
        if (health->via_vip)
            complain(reader, validate_node_of(reader, &health->via_vip, health),
                     "`via-vip` applies only to pools\nremove it");
    }
}
