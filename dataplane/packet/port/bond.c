// Bonding: several devices that are one port's, by DPDK's bonding device. It watches the members'
// links, by their interrupts or every MONITOR_MS, and moves on to another by itself, in the EAL's
// interrupt thread: what is read of it here is a moment's.
#include <errno.h>
#include <rte_errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/log.h"
#include "dataplane/packet/port/bond_compat.h"
#include "dataplane/packet/port/port_priv.h"

#define MONITOR_MS    20
#define DISCARD_BURST 32

// A bond looks at those links that do not interrupt for the first time after it has started.
#define SETTLE_ROUNDS 5

static enum error fail(const char *device, const char *what, int result, char *why)
{
    const char *said = port_eal_log_first_error();
    snprintf(why, ERRBUF_SIZE, "device %.100s: %s: %s", device, what,
             said[0] ? said : rte_strerror(-result));
    return ERROR_DEVICE;
}

// net_tap says that it interrupts when its link changes, notes the change, and tells nobody. A bond
// that took it at its word would not look.
static void unsay_interrupts(uint16_t id)
{
    struct rte_eth_dev_info info;
    if (rte_eth_dev_info_get(id, &info) == 0 && strcmp(info.driver_name, "net_tap") == 0)
        *(uint32_t *)(uintptr_t)info.dev_flags &= ~(uint32_t)RTE_ETH_DEV_INTR_LSC;
}

static enum error attach_members(const struct config_bond *bond, uint32_t queues, struct port *port,
                                 char *why)
{
    enum error error = ERROR_NONE;
    for (uint32_t i = 0; i < bond->member_count; i++) {
        error = port_device_attach(bond->members[i], queues, &port->members[i], why);
        if (error)
            break;
        unsay_interrupts(port->members[port->member_count++]);
    }
    return error;
}

// A member takes the address of the first one, in active-backup mode only at a failover. An
// untrusted virtual function refuses that if its host has assigned its address.
static void check_mac_change(const struct config_bond *bond, const struct port *port)
{
    struct rte_ether_addr shared, own;
    if (rte_eth_macaddr_get(port->members[0], &shared) < 0)
        return;
    for (uint32_t i = 1; i < port->member_count; i++) {
        uint16_t id = port->members[i];
        bool is_vf = port_driver_multicast_max(id) > 0;
        if (!is_vf || rte_eth_macaddr_get(id, &own) < 0)
            continue;
        if (rte_eth_dev_default_mac_addr_set(id, &shared) == 0)
            rte_eth_dev_default_mac_addr_set(id, &own);
        else
            log_warning(
                "bond member cannot take the bond's MAC address, so it cannot carry traffic",
                LOG_STRING("port", port->name), LOG_STRING("device", bond->members[i]),
                LOG_STRING("remedy", "give all members the same MAC address; " PORT_TRUST_REMEDY));
    }
}

static int set_up(const struct port *port)
{
    int result = rte_eth_bond_xmit_policy_set(port->id, BALANCE_XMIT_POLICY_LAYER34);
    if (result == 0 && port->lacp_is_fast)
        result = port_lacp_set_fast_timers(port);
    return result == 0 ? rte_eth_bond_link_monitoring_set(port->id, MONITOR_MS) : result;
}

static enum error add_members(const struct config_port *want, const struct port *port, char *why)
{
    int result = set_up(port);
    if (result < 0)
        return fail(want->device, "cannot set bond.mode", result, why);
    for (uint32_t i = 0; i < port->member_count; i++) {
        result = rte_eth_bond_member_add(port->id, port->members[i]);
        if (result < 0)
            return fail(want->bond.members[i],
                        "cannot be added to a bond (remove it from bond.members)", result, why);
    }
    result = rte_eth_bond_primary_set(port->id, port->members[0]);
    return result < 0 ? fail(want->device, "cannot make the first of bond.members the primary",
                             result, why)
                      : ERROR_NONE;
}

static bool is_tap(uint16_t id)
{
    struct rte_eth_dev_info info;
    return rte_eth_dev_info_get(id, &info) == 0 && strcmp(info.driver_name, "net_tap") == 0;
}

static void detach_taps(struct port *port)
{
    uint32_t left = 0;
    for (uint32_t i = 0; i < port->member_count; i++) {
        if (is_tap(port->members[i]))
            port_device_detach(port->members[i]);
        else
            port->members[left++] = port->members[i];
    }
    port->member_count = left;
}

static void detach_members(struct port *port)
{
    while (port->member_count > 0)
        port_device_detach(port->members[--port->member_count]);
}

// A bond resets what is taken out of it, and net_tap of DPDK 24.11 looks for queues that are gone
// by then. Closed before, it is passed over, with some words of DPDK's.
void port_bond_detach(struct port *port)
{
    char name[RTE_ETH_NAME_MAX_LEN];
    CHECK(rte_eth_dev_get_name_by_port(port->id, name) == 0);
    port_lacp_remove_callbacks(port);
    bool keeps_interfaces = false;
    for (uint32_t i = 0; i < port->member_count; i++)
        keeps_interfaces |= port_handover_is_tap(port->members[i]);
    if (keeps_interfaces)
        port_handover_shield(true);
    rte_eth_dev_stop(port->id); // stops the members too
    if (keeps_interfaces)
        port_handover_shield(false);
    detach_taps(port);
    port_device_detach(port->id);
    // A bond with closed members cannot describe itself, so it is still plugged in.
    rte_eth_bond_free(name);
    detach_members(port);
}

static enum error create(const struct config_port *want, struct port *port, char *why)
{
    static const uint8_t modes[] = {[CONFIG_BOND_ACTIVE_BACKUP] = BONDING_MODE_ACTIVE_BACKUP,
                                    [CONFIG_BOND_BALANCE_XOR] = BONDING_MODE_BALANCE,
                                    [CONFIG_BOND_LACP] = BONDING_MODE_8023AD};
    int socket = rte_eth_dev_socket_id(port->members[0]);
    if (socket < 0) // any node that has memory
        socket = port_memory_node(0, port->members[0]);
    int id = rte_eth_bond_create(want->device, modes[want->bond.mode],
                                 (uint8_t)(socket < 0 ? 0 : socket));
    if (id < 0)
        return fail(want->device, "DPDK cannot create the bond", id, why);
    port->id = (uint16_t)id;
    CHECK(port_device_claim(port->id));
    enum error error = add_members(want, port, why);
    if (error)
        port_bond_detach(port);
    return error;
}

enum error port_bond_attach(const struct config_port *want, uint32_t queues, struct port *port,
                            char *why)
{
    CHECK(want->bond.member_count <= CONFIG_BOND_MAX);
    port->bond_mode = want->bond.mode;
    port->speaks_lacp = want->bond.mode == CONFIG_BOND_LACP;
    port->lacp_is_fast = port->speaks_lacp && want->bond.lacp_rate == CONFIG_LACP_FAST;
    enum error error = attach_members(&want->bond, queues, port, why);
    if (!error) {
        port->primary = port->members[0];
        check_mac_change(&want->bond, port);
        port_eal_log_forget();
        error = create(want, port, why);
    }
    if (error)
        detach_members(port);
    return error;
}

// All members hear what is sent to the bond. DPDK sees to it in the other modes.
static void share_mac(const struct port *port)
{
    struct rte_ether_addr mac = port->mac;
    for (uint32_t i = 0; i < port->member_count; i++) {
        int result = rte_eth_dev_default_mac_addr_set(port->members[i], &mac);
        if (result < 0 && result != -ENOTSUP)
            log_warning("bond member may not receive frames addressed to the bond",
                        LOG_STRING("port", port->name), LOG_UINT("id", port->members[i]),
                        LOG_STRING("why", rte_strerror(-result)));
    }
}

void port_bond_settle(const struct port *port)
{
    if (port->speaks_lacp)
        share_mac(port);
    uint32_t speed_mbps;
    for (int i = 0; i < SETTLE_ROUNDS && !port->speaks_lacp; i++) {
        if (port_bond_link_up(port, &speed_mbps))
            return;
        usleep(MONITOR_MS * 1000);
    }
}

const char *port_member_state_text(enum port_member_state state)
{
    static const char *const texts[] = {[PORT_MEMBER_ACTIVE] = "active",
                                        [PORT_MEMBER_STANDBY] = "standby",
                                        [PORT_MEMBER_WAITING] = "waiting",
                                        [PORT_MEMBER_DOWN] = "down"};
    return texts[state];
}

// Whether the bond counts a member among those that may carry, which it finds out by itself.
static bool is_in_use(const struct port *port, uint16_t id)
{
    uint16_t used[CONFIG_BOND_MAX];
    int count = rte_eth_bond_active_members_get(port->id, used, CONFIG_BOND_MAX);
    for (int i = 0; i < count; i++) {
        if (used[i] == id)
            return true;
    }
    return false;
}

// DPDK returns to its primary the moment that has a link, and its own up-delay only postpones an
// event. So the primary follows the active member. The first member has the bond's MAC address as
// its own, so the return needs no change of address.
void port_bond_choose_active(struct port *port, uint64_t up_delay_ns, uint64_t now_ns)
{
    if (port->member_count == 0 || port->bond_mode != CONFIG_BOND_ACTIVE_BACKUP)
        return;
    if (!is_in_use(port, port->members[0]))
        port->failback_ns = 0;
    else if (port->failback_ns == 0)
        port->failback_ns = now_ns + up_delay_ns;
    uint16_t active = (uint16_t)rte_eth_bond_primary_get(port->id);
    if (port->failback_ns != 0 && now_ns >= port->failback_ns)
        active = port->members[0];
    if (active != port->primary && is_in_use(port, active) &&
        rte_eth_bond_primary_set(port->id, active) == 0)
        port->primary = active;
}

struct port_failback port_bond_failback(const struct port *port)
{
    if (port->member_count == 0 || port->bond_mode != CONFIG_BOND_ACTIVE_BACKUP)
        return (struct port_failback){.member = 0};
    const int active = rte_eth_bond_primary_get(port->id);
    uint32_t index = port->member_count - 1;
    while (index > 0 && port->members[index] != active)
        index--;
    return (struct port_failback){.member = index, .due_ns = port->failback_ns};
}

void port_bond_resume(struct port *port, struct port_failback failback)
{
    if (failback.member == 0 || failback.member >= port->member_count ||
        port->bond_mode != CONFIG_BOND_ACTIVE_BACKUP ||
        rte_eth_bond_primary_set(port->id, port->members[failback.member]) != 0)
        return;
    port->primary = port->members[failback.member];
    port->failback_ns = failback.due_ns;
}

static bool is_polled(const struct port *port, uint16_t id)
{
    return port->bond_mode == CONFIG_BOND_ACTIVE_BACKUP ? rte_eth_bond_primary_get(port->id) == id
                                                        : is_in_use(port, id);
}

void port_bond_discard_inactive(const struct port *port, uint16_t queue)
{
    for (uint32_t i = 0; i < port->member_count; i++) {
        uint32_t bursts = port->reset_devices >> i & 1 ? 0 : port->descriptors / DISCARD_BURST;
        for (; bursts > 0 && !is_polled(port, port->members[i]); bursts--) {
            struct rte_mbuf *packets[DISCARD_BURST];
            uint16_t count = rte_eth_rx_burst(port->members[i], queue, packets, DISCARD_BURST);
            if (count == 0)
                break;
            rte_pktmbuf_free_bulk(packets, count);
        }
    }
}

static enum port_member_state state_of(const struct port *port, uint16_t id, bool link)
{
    struct rte_eth_bond_8023ad_member_info info;
    if (!is_in_use(port, id))
        return link ? PORT_MEMBER_WAITING : PORT_MEMBER_DOWN;
    switch (port->bond_mode) {
    case CONFIG_BOND_ACTIVE_BACKUP:
        return rte_eth_bond_primary_get(port->id) == id ? PORT_MEMBER_ACTIVE : PORT_MEMBER_STANDBY;
    case CONFIG_BOND_BALANCE_XOR:
        return PORT_MEMBER_ACTIVE;
    case CONFIG_BOND_LACP:
        break;
    }
    bool agreed = rte_eth_bond_8023ad_member_info(port->id, id, &info) == 0 &&
                  (info.actor_state & STATE_DISTRIBUTING) != 0;
    return agreed ? PORT_MEMBER_ACTIVE : PORT_MEMBER_WAITING;
}

void port_member_look(const struct port *port, uint32_t index, struct port_member *member)
{
    CHECK(index < port->member_count);
    uint16_t id = port->members[index];
    struct rte_eth_link link = {.link_speed = RTE_ETH_SPEED_NUM_NONE};
    bool up = rte_eth_link_get_nowait(id, &link) == 0 && link.link_status == RTE_ETH_LINK_UP;
    *member = (struct port_member){.state = state_of(port, id, up)};
    if (up && link.link_speed != RTE_ETH_SPEED_NUM_UNKNOWN)
        member->speed_mbps = link.link_speed;
    if (rte_eth_dev_get_name_by_port(id, member->name) < 0)
        member->name[0] = '\0';
}

bool port_bond_link_up(const struct port *port, uint32_t *speed_mbps)
{
    bool up = false;
    *speed_mbps = 0;
    for (uint32_t i = 0; i < port->member_count; i++) {
        struct port_member member;
        port_member_look(port, i, &member);
        if (member.state == PORT_MEMBER_ACTIVE)
            *speed_mbps += member.speed_mbps;
        up |= member.state == PORT_MEMBER_ACTIVE;
    }
    return up;
}
