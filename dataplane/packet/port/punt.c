// The kernel's share of a port: a TAP interface with the port's MAC and addresses, so that the
// kernel takes what is handed to it and answers from the right address.
// docs/design/packet-plane.md#the-exception-path says
// why a TAP interface.
#include <errno.h>
#include <net/if.h>
#include <rte_errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "dataplane/packet/port/port_priv.h"

static enum error fail(const struct config_port *config, const char *what, int result, char *why)
{
    const char *said = port_eal_log_first_error();
    snprintf(why, ERRBUF_SIZE,
             "port %s: punt interface %s: %s: %s; the port can run without punt, but then the "
             "kernel receives no traffic from it",
             config->name, config->punt.interface, what, said[0] ? said : rte_strerror(-result));
    return ERROR_DEVICE;
}

// net_tap wants as many receive as transmit queues.
static enum error configure(const struct config_port *config, const struct rte_eth_dev_info *info,
                            uint32_t workers, struct port *port, char *why)
{
    port->punt_queues =
        (uint16_t)RTE_MIN(workers, (uint32_t)RTE_MIN(info->max_rx_queues, info->max_tx_queues));
    uint16_t mtu = (uint16_t)RTE_MIN(port->mtu, RTE_ETHER_MTU);
    struct rte_eth_conf conf = {.rxmode.mtu = mtu};
    const unsigned any_socket = (unsigned)SOCKET_ID_ANY;
    int result = rte_eth_dev_configure(port->punt_id, port->punt_queues, port->punt_queues, &conf);
    for (uint16_t i = 0; i < port->punt_queues && result == 0; i++) {
        result = rte_eth_rx_queue_setup(port->punt_id, i, PORT_PUNT_DESCRIPTORS, any_socket, NULL,
                                        port->buffers);
        if (result == 0)
            result =
                rte_eth_tx_queue_setup(port->punt_id, i, PORT_PUNT_DESCRIPTORS, any_socket, NULL);
    }
    if (result < 0)
        return fail(config, "cannot set up one queue for each of node.cores", result, why);
    result = rte_eth_dev_set_mtu(port->punt_id, mtu);
    if (result == 0 && port->mtu > mtu)
        result = port_punt_jumbo_open(port);
    if (result < 0)
        return fail(config, "cannot set the port's MTU", result, why);
    return ERROR_NONE;
}

// A kernel without IPv6 is no reason not to run: the port answers for its addresses by itself.
static enum error add_address(const struct config_port *config, uint32_t interface,
                              const struct ip_prefix *prefix, char *why)
{
    int result = port_kernel_address_set(interface, prefix, true);
    if (result == 0)
        return ERROR_NONE;
    char text[IP_TEXT_SIZE];
    ip_prefix_format(prefix, text);
    if (!ip_is_v4(&prefix->address) && (result == EOPNOTSUPP || result == EACCES)) {
        log_warning("IPv6 is disabled in the kernel", LOG_STRING("port", config->name),
                    LOG_STRING("address", text));
        return ERROR_NONE;
    }
    snprintf(why, ERRBUF_SIZE, "port %s: punt interface %s: cannot add the port's address %s: %s",
             config->name, config->punt.interface, text, strerror(result));
    return ERROR_SYSTEM;
}

static bool has_address(const struct config_port *config, const struct ip_prefix *prefix)
{
    for (uint32_t i = 0; i < config->address_count; i++) {
        if (config->addresses[i].length == prefix->length &&
            ip_equal(&config->addresses[i].address, &prefix->address))
            return true;
    }
    return false;
}

// The kernel has an IPv6 address once on an interface: with another length it is to go first.
static bool changes_length(const struct config_port *from, const struct ip_prefix *prefix)
{
    for (uint32_t i = 0; i < from->address_count && !ip_is_v4(&prefix->address); i++) {
        if (from->addresses[i].length != prefix->length &&
            ip_equal(&from->addresses[i].address, &prefix->address))
            return true;
    }
    return false;
}

// Takes away what only the first `count` addresses of `from` have. What is gone already, by the
// operator's hand, is as it should be.
static void delete_addresses(uint32_t interface, const struct config_port *from, uint32_t count,
                             const struct config_port *besides)
{
    for (uint32_t i = 0; i < count; i++) {
        if (!has_address(besides, &from->addresses[i]))
            port_kernel_address_set(interface, &from->addresses[i], false);
    }
}

enum error port_prepare_punt(const struct port *port, const struct config_port *from,
                             const struct config_port *to, char *why)
{
    for (uint32_t i = 0; port->punts && i < to->address_count; i++) {
        const struct ip_prefix *prefix = &to->addresses[i];
        if (has_address(from, prefix))
            continue;
        enum error error = add_address(to, port->punt_interface, prefix, why);
        if (error) {
            delete_addresses(port->punt_interface, to, i, from);
            return error;
        }
    }
    return ERROR_NONE;
}

// With the first IPv4 address of a network the kernel takes its others away as well, unless
// promote_secondaries (ip-sysctl) is on: all that shall stay are added again.
static void keep_addresses(uint32_t interface, const struct config_port *from,
                           const struct config_port *to)
{
    for (uint32_t i = 0; i < to->address_count; i++) {
        const struct ip_prefix *prefix = &to->addresses[i];
        char why[ERRBUF_SIZE];
        if ((ip_is_v4(&prefix->address) || changes_length(from, prefix)) &&
            add_address(to, interface, prefix, why))
            log_warning("cannot add address to punt interface: add it with ip address add",
                        LOG_STRING("port", to->name), LOG_STRING("why", why));
    }
}

void port_commit_punt(const struct port *port, const struct config_port *from,
                      const struct config_port *to)
{
    if (!port->punts)
        return;
    delete_addresses(port->punt_interface, from, from->address_count, to);
    keep_addresses(port->punt_interface, from, to);
    port_kernel_routes_change(port->punt_interface, from, to);
}

// net_tap has the kernel tell of frames by a real-time signal. When too many are pending the kernel
// sends SIGIO instead (fcntl(2), F_SETSIG), which by default would end the process.
static void ignore_overflow_signal(void)
{
    struct sigaction action;
    if (sigaction(SIGIO, NULL, &action) == 0 && action.sa_handler == SIG_DFL) {
        action.sa_handler = SIG_IGN;
        sigaction(SIGIO, &action, NULL);
    }
}

enum error port_punt_open(const struct config_port *config, uint32_t workers, struct port *port,
                          char *why)
{
    const char *interface = config->punt.interface;
    ignore_overflow_signal();
    const uint8_t *mac = port->mac.addr_bytes;
    char device[96];
    snprintf(device, sizeof(device), "net_tap_weir%u_%u,iface=%s,mac=%02x:%02x:%02x:%02x:%02x:%02x",
             port->id, port->vlan, interface, mac[0], mac[1], mac[2], mac[3], mac[4], mac[5]);
    // In a handover the interface stays configured, unless the other process has died with it.
    uint32_t kept_interface = port_handover_current() ? if_nametoindex(interface) : 0;
    char said[ERRBUF_SIZE];
    enum error error = port_device_attach(device, workers, &port->punt_id, said);
    if (error)
        return error_explain(why, ERRBUF_SIZE, error, "port %s: punt interface: %.*s", config->name,
                             ERRBUF_SIZE / 2, said);

    struct rte_eth_dev_info info;
    int result = rte_eth_dev_info_get(port->punt_id, &info);
    if (result < 0) {
        error = fail(config, "cannot read device information", result, why);
        goto detach;
    }
    port_driver_limit_queues(&info, 0);
    port->punt_interface = info.if_index;
    bool is_new = port->punt_interface != kept_interface;
    error = configure(config, &info, workers, port, why);
    for (uint32_t i = 0; !error && i < config->address_count && is_new; i++)
        error = add_address(config, port->punt_interface, &config->addresses[i], why);
    if (error)
        goto detach;
    // The interface comes up with its addresses. A routing daemon binds to them at once, and BIRD
    // does not try again if its BFD socket fails.
    result = rte_eth_dev_start(port->punt_id);
    if (result < 0) {
        error = fail(config, "cannot start the device", result, why);
        goto detach;
    }
    port_kernel_routes_open(port->punt_interface, config, is_new);
    port->punts = true;
    return ERROR_NONE;

detach:
    port_punt_jumbo_close(port);
    port_device_detach(port->punt_id);
    return error;
}

void port_punt_close(struct port *port)
{
    if (port->punts) {
        port_kernel_routes_close();
        port_punt_jumbo_close(port);
        port_device_detach(port->punt_id);
    }
    port->punts = false;
}
