// Links of ports, and of the devices that bonds are made of. Main thread.
#include <string.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "dataplane/packet/worker/plane_priv.h"

static void count_link_down(struct plane *plane, uint32_t index, uint32_t member)
{
    stats_add(&plane->counters.bond_link_downs[index * CONFIG_BOND_MAX + member], 1);
}

static void tell_member(const struct port *port, const struct port_member *member,
                        enum port_member_state before)
{
    if (member->state == PORT_MEMBER_DOWN)
        log_warning("bond member link down", LOG_STRING("port", port->name),
                    LOG_STRING("device", member->name));
    else
        log_info("bond member state changed", LOG_STRING("port", port->name),
                 LOG_STRING("device", member->name),
                 LOG_STRING("before", port_member_state_text(before)),
                 LOG_STRING("state", port_member_state_text(member->state)),
                 LOG_UINT("mbps", member->speed_mbps));
}

// The switch has yet to learn where our addresses are now.
static void take_over(struct plane *plane, uint32_t index, uint32_t member)
{
    struct plane_bond *bond = &plane->bonds[index];
    if (plane->shared.ports[index]->bond_mode != CONFIG_BOND_ACTIVE_BACKUP ||
        bond->carrier == member)
        return;
    bond->carrier = member;
    if (!plane->negotiating[index])
        stats_add(&plane->counters.port_failovers[index], 1);
    plane_announce(plane);
}

// Flows are spread evenly, so all together carry what the slowest of them can.
static void tell_uneven(const struct port *port, const struct port_member *members)
{
    const struct port_member *slow = NULL, *fast = NULL;
    for (uint32_t i = 0; i < port->member_count; i++) {
        const struct port_member *at = &members[i];
        if (at->state != PORT_MEMBER_ACTIVE || at->speed_mbps == 0)
            continue;
        slow = !slow || at->speed_mbps < slow->speed_mbps ? at : slow;
        fast = !fast || at->speed_mbps > fast->speed_mbps ? at : fast;
    }
    if (slow && slow->speed_mbps != fast->speed_mbps)
        log_warning("active bond members have different speeds", LOG_STRING("port", port->name),
                    LOG_STRING("slow", slow->name), LOG_UINT("slow-mbps", slow->speed_mbps),
                    LOG_STRING("fast", fast->name), LOG_UINT("fast-mbps", fast->speed_mbps),
                    LOG_STRING("remedy", "bond devices of the same speed, or use active-backup"));
}

static void look_at_members(struct plane *plane, uint32_t index)
{
    struct port *port = plane->shared.ports[index];
    // After a start, the links of all members are equally new.
    bool is_starting = plane->negotiating[index] && !plane->bonds[index].was_up[0] &&
                       plane->bonds[index].inherited.member == 0;
    port_bond_choose_active(port, is_starting ? 0 : plane->config->ports[index].bond.up_delay_ns,
                            clock_monotonic_ns());
    struct port_member members[CONFIG_BOND_MAX];
    bool changed = false;
    for (uint32_t i = 0; i < port->member_count; i++) {
        enum port_member_state before = plane->bonds[index].states[i];
        port_member_look(port, i, &members[i]);
        if (members[i].state == before)
            continue;
        changed = true;
        plane->bonds[index].states[i] = members[i].state;
        plane->bonds[index].was_up[i] = true;
        tell_member(port, &members[i], before);
        if (members[i].state == PORT_MEMBER_DOWN)
            count_link_down(plane, index, i);
        if (members[i].state == PORT_MEMBER_ACTIVE)
            take_over(plane, index, i);
    }
    if (changed)
        tell_uneven(port, members);
}

// Workers tell by it why a device refuses.
static void set_link(struct plane *plane, uint32_t index, bool up)
{
    plane->link_up[index] = up;
    plane->link_was_up[index] |= up;
    atomic_store_explicit(&plane->shared.ports[index]->link_down, !up, memory_order_relaxed);
}

bool plane_look_at_link(struct plane *plane, uint32_t index, uint32_t *speed_mbps)
{
    const struct port *port = plane->shared.ports[index];
    look_at_members(plane, index);
    bool up = port_link_up(port, speed_mbps);
    if (up == plane->link_up[index])
        return up;
    set_link(plane, index, up);
    if (!up) {
        stats_add(&plane->counters.port_link_downs[index], 1);
        log_warning("link down", LOG_STRING("port", port->name));
        return false;
    }
    log_info("link up", LOG_STRING("port", port->name), LOG_UINT("mbps", *speed_mbps));
    plane_announce(plane);
    return true;
}

void plane_watch_links(struct plane *plane)
{
    uint32_t speed_mbps;
    for (uint32_t p = 0; p < plane->shared.port_count; p++)
        plane_look_at_link(plane, p, &speed_mbps);
}

void plane_watch_bonds(struct plane *plane)
{
    for (uint32_t p = 0; p < plane->shared.port_count; p++)
        look_at_members(plane, p);
}

static void note_members(struct plane *plane, uint32_t index)
{
    const struct port *port = plane->shared.ports[index];
    struct plane_bond *bond = &plane->bonds[index];
    for (uint32_t i = 0; i < port->member_count; i++) {
        struct port_member member;
        port_member_look(port, i, &member);
        bond->states[i] = member.state;
        bond->was_up[i] = member.state != PORT_MEMBER_DOWN;
        if (member.state == PORT_MEMBER_ACTIVE)
            bond->carrier = i;
    }
}

static void report_missing_members(struct plane *plane, uint32_t index)
{
    const struct port *port = plane->shared.ports[index];
    for (uint32_t i = 0; i < port->member_count; i++) {
        struct port_member member;
        port_member_look(port, i, &member);
        if (member.state != PORT_MEMBER_DOWN || plane->bonds[index].was_up[i])
            continue;
        count_link_down(plane, index, i);
        log_warning(
            "bond member has no link", LOG_STRING("port", port->name),
            LOG_STRING("device", member.name),
            LOG_STRING("remedy",
                       "check the cable: the bond has less redundancy without this device"));
    }
}

static void report_missing_links(struct plane *plane, uint32_t index)
{
    const struct port *port = plane->shared.ports[index];
    report_missing_members(plane, index);
    if (plane->link_was_up[index])
        return;
    stats_add(&plane->counters.port_link_downs[index], 1);
    log_warning(
        "port has no link", LOG_STRING("port", port->name),
        LOG_STRING(
            "remedy",
            port->speaks_lacp
                ? "enable LACP on the switch: traffic flows once 802.3ad negotiation completes"
                : "check the cable: traffic flows once the link is up"));
}

void plane_note_link(struct plane *plane, uint32_t index)
{
    const struct port *port = plane->shared.ports[index];
    uint32_t speed_mbps;
    note_members(plane, index);
    bool up = port_link_up(port, &speed_mbps);
    set_link(plane, index, up);
    plane->negotiating[index] = port->link_negotiates;
    const char *without = port->link_negotiates ? "negotiating" : "down";
    char firmware[64];
    if (rte_eth_dev_fw_version_get(port->id, firmware, sizeof(firmware)) != 0)
        strcpy(firmware, "unknown");
    log_info("port ready", LOG_STRING("port", port->name), LOG_STRING("driver", port->driver),
             LOG_UINT("rx-queues", port->rx_queues), LOG_UINT("tx-queues", port->tx_queues),
             LOG_STRING("link", up ? "up" : without), LOG_STRING("firmware", firmware));
    if (!port->link_negotiates)
        report_missing_links(plane, index);
}

void plane_end_negotiation(struct plane *plane, uint64_t now_ns)
{
    for (uint32_t p = 0; p < plane->shared.port_count; p++) {
        if (!plane->negotiating[p] || now_ns < plane->started_ns + PLANE_NEGOTIATION_NS)
            continue;
        plane->negotiating[p] = false;
        report_missing_links(plane, p);
    }
}

bool plane_is_negotiating(const struct plane *plane)
{
    return memchr(plane->negotiating, true, sizeof(plane->negotiating)) != NULL;
}
