// Device resets. A virtual function asks for one when its physical function was reset, and ENA when
// its watchdog fires. The device stays dead until the application resets and configures it again.
#include <rte_errno.h>
#include <rte_timer.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/log.h"
#include "dataplane/packet/port/bond_compat.h"
#include "dataplane/packet/port/port_priv.h"

// By DPDK's port id. The EAL's interrupt thread sets a flag, and the main thread clears it.
static _Atomic bool requested[RTE_MAX_ETHPORTS];

static int note_request(uint16_t id, enum rte_eth_event_type event, void *context, void *result)
{
    atomic_store(&requested[id], true);
    return 0;
}

void port_resets_listen(void)
{
    int result =
        rte_eth_dev_callback_register(RTE_ETH_ALL, RTE_ETH_EVENT_INTR_RESET, note_request, NULL);
    if (result < 0)
        log_warning("device reset requests unavailable: restart Weir if a port stays down",
                    LOG_STRING("why", rte_strerror(-result)));
}

void port_run_driver_timers(void)
{
    // Fails without harm if no driver has initialized the timer library.
    rte_timer_manage();
}

bool port_reset_requested(const struct port *port)
{
    for (uint32_t i = 0; i < port_device_count(port) && !port->carrier; i++) {
        if (!(port->reset_devices >> i & 1) && atomic_load(&requested[port_device_id(port, i)]))
            return true;
    }
    return false;
}

void port_reset_begin(struct port *port)
{
    for (uint32_t i = 0; i < port_device_count(port); i++) {
        uint16_t id = port_device_id(port, i);
        if ((port->reset_devices >> i & 1) || !atomic_load(&requested[id]))
            continue;
        port->reset_devices |= 1u << i;
        if (port->member_count > 0)
            rte_eth_bond_member_remove(port->id, id);
    }
}

static bool fail(const char *what, int result, char *why)
{
    const char *said = port_eal_log_first_error();
    snprintf(why, ERRBUF_SIZE, "%s: %s", what, said[0] ? said : rte_strerror(-result));
    return false;
}

// A virtual function may come back with a new random address, which no neighbour knows.
static int restore_mac(const struct port *port)
{
    struct rte_ether_addr now, wanted = port->mac;
    int result = rte_eth_macaddr_get(port->id, &now);
    if (result < 0 || rte_is_same_ether_addr(&now, &wanted))
        return result;
    return rte_eth_dev_default_mac_addr_set(port->id, &wanted);
}

static bool restart_device(struct port *port, char *why)
{
    int result;
    if ((result = port_configure_device(port)) < 0 || (result = port_set_up_queues(port)) < 0 ||
        (result = port_set_device_mtu(port)) < 0)
        return fail("cannot configure the device", result, why);
    if ((result = restore_mac(port)) < 0)
        return fail(
            "cannot restore the MAC address (if the host has assigned another, restart Weir)",
            result, why);
    if ((result = rte_eth_dev_start(port->id)) < 0)
        return fail("cannot start the device", result, why);
    return true;
}

// The bond configures and starts a device that is added to it.
static bool restart_member(const struct port *port, uint32_t index, char *why)
{
    int result = rte_eth_bond_member_add(port->id, port->members[index]);
    return result >= 0 || fail("cannot add the device to its bond", result, why);
}

static bool reset_device(struct port *port, uint32_t index, char *why)
{
    uint16_t id = port_device_id(port, index);
    port_eal_log_forget();
    atomic_store(&requested[id], false);
    // For a driver that has no reset, a stop and a new configuration are all that can be done.
    int result = rte_eth_dev_reset(id);
    if (result == -ENOTSUP)
        result = rte_eth_dev_stop(id);
    if (result < 0)
        return fail("cannot reset the device", result, why);
    bool started =
        port->member_count > 0 ? restart_member(port, index, why) : restart_device(port, why);
    if (started && port_nic_set_link(port, id, why))
        log_warning("link settings lost in a device reset", LOG_STRING("why", why));
    return started;
}

enum error port_reset_finish(struct port *port, char *why)
{
    uint32_t before = port->reset_devices;
    for (uint32_t i = 0; i < port_device_count(port); i++) {
        if ((port->reset_devices >> i & 1) && reset_device(port, i, why))
            port->reset_devices &= ~(1u << i);
    }
    if (port->reset_devices != before)
        port_set_up_filters(port);
    return port->reset_devices ? ERROR_DEVICE : ERROR_NONE;
}
