// The multicast groups that a virtual function must receive. The list is derived from the running
// configuration and the kernel each time, so no change can be missed. A full filter keeps the first
// groups, so the list starts with the most important. It does not depend on the VRRP role. Main
// thread.

#include "dataplane/packet/worker/plane_priv.h"

static const struct rte_ether_addr lacp = {{0x01, 0x80, 0xc2, 0, 0, 0x02}};
static const struct rte_ether_addr vrrp_ipv4 = {{0x01, 0x00, 0x5e, 0, 0, 0x12}}; // 224.0.0.18
static const struct rte_ether_addr vrrp_ipv6 = {{0x33, 0x33, 0, 0, 0, 0x12}};    // ff02::12
static const struct rte_ether_addr all_nodes = {{0x33, 0x33, 0, 0, 0, 0x01}};    // ff02::1

// RFC 4291 section 2.7.1, RFC 2464 section 7.
static void add_solicited_node(struct port_multicast *list, const struct ip_address *address)
{
    const uint8_t *bytes = address->bytes;
    const struct rte_ether_addr group = {{0x33, 0x33, 0xff, bytes[13], bytes[14], bytes[15]}};
    if (!ip_is_v4(address))
        port_multicast_add(list, group);
}

// keepalived joins its group itself, but must not wait for the next look at the kernel's groups.
static void add_vrrp(struct port_multicast *list, const struct plane *plane, uint32_t index)
{
    const char *interface = plane->config->vrrp.interface;
    if (!interface[0] || strcmp(interface, plane->config->ports[index].punt.interface) != 0)
        return;
    port_multicast_add(list, vrrp_ipv4);
    port_multicast_add(list, vrrp_ipv6);
}

static void add_own(struct port_multicast *list, const struct plane *plane, uint32_t index)
{
    const struct config_port *port = &plane->config->ports[index];
    const struct config_vrrp *vrrp = &plane->config->vrrp;
    for (uint32_t i = 0; i < port->address_count; i++) {
        add_solicited_node(list, &port->addresses[i].address);
        for (uint32_t f = 0; f < vrrp->address_count; f++) {
            if (ip_prefix_contains(&port->addresses[i], &vrrp->addresses[f]))
                add_solicited_node(list, &vrrp->addresses[f]);
        }
    }
}

static void add_punt(struct port_multicast *list, const struct plane *plane, uint32_t index)
{
    port_multicast_add_punt(list, plane->shared.ports[index]);
}

// Includes the local addresses of peers, which this node may adopt at any time.
static void add_vips_and_locals(struct port_multicast *list, const struct plane *plane,
                                uint32_t index)
{
    const struct tables *tables = plane->tables;
    for (uint32_t slot = 0; slot < tables->service_limit; slot++) {
        const struct tables_service *service = &tables->services[slot];
        const struct endpoint *vip =
            service->used ? endpoint_find(tables->endpoints, &service->address, 0, 0) : NULL;
        if (vip && vip->value == index)
            add_solicited_node(list, &service->address);
    }
    for (uint32_t slot = 0; slot < tables->local_limit; slot++) {
        if (tables->locals[slot].used && tables->locals[slot].out_port == index)
            add_solicited_node(list, &tables->locals[slot].address);
    }
}

static void update_device(const struct plane *plane, struct port *carrier)
{
    static void (*const sources[])(struct port_multicast *, const struct plane *,
                                   uint32_t) = {add_vrrp, add_own, add_punt, add_vips_and_locals};
    struct port_multicast list = {.count = 0};
    if (carrier->speaks_lacp)
        port_multicast_add(&list, lacp);
    port_multicast_add(&list, all_nodes);
    for (size_t i = 0; i < COUNT_OF(sources); i++) {
        for (uint32_t p = 0; p < plane->shared.port_count; p++) {
            if (plane->shared.ports[p] == carrier || plane->shared.ports[p]->carrier == carrier)
                sources[i](&list, plane, p);
        }
    }
    port_multicast_set(carrier, &list);
}

void plane_update_multicast(struct plane *plane)
{
    for (uint32_t p = 0; p < plane->shared.port_count && plane->has_ports; p++) {
        struct port *port = plane->shared.ports[p];
        if (port->needs_multicast_list && !port->carrier)
            update_device(plane, port);
    }
}
