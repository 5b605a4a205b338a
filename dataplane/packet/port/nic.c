// Sets and reads a NIC's speed, FEC and pause frames, and reads its extended statistics.
#include "dataplane/packet/port/nic.h"

#include <rte_errno.h>
#include <stdlib.h>

#include "base/log.h"
#include "dataplane/packet/port/port_priv.h"

// DPDK marks its FEC functions as experimental. They are the same in 22.11 and 24.11.
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

_Static_assert(RTE_ETH_FEC_RS == 3 && RTE_ETH_FC_FULL == 3, "the order of the words in link.h");

static enum error refuse(const struct port *port, uint16_t id, const char *key, const char *value,
                         int result, char *why)
{
    char device[RTE_ETH_NAME_MAX_LEN] = "";
    rte_eth_dev_get_name_by_port(id, device);
    snprintf(why, ERRBUF_SIZE,
             "port %s (%s): the driver refuses link.%s %s: %s; change or remove the key, and use "
             "ethtool if the device has a kernel interface",
             port->name, device, key, value, rte_strerror(-result));
    return ERROR_UNSUPPORTED;
}

enum error port_nic_choose_speed(struct port *port, char *why)
{
    if (port->link.speed == 0)
        return ERROR_NONE;
    const char *word = config_link_speeds[port->link.speed];
    char *unit;
    uint32_t speed = (uint32_t)strtoul(word, &unit, 10);
    port->conf.link_speeds =
        rte_eth_speed_bitflag(*unit == 'G' ? speed * 1000 : speed, RTE_ETH_LINK_FULL_DUPLEX);
    for (uint32_t i = 0; i < port_device_count(port); i++) {
        uint16_t id = port_device_id(port, i);
        struct rte_eth_dev_info info;
        if (rte_eth_dev_info_get(id, &info) < 0 || !(info.speed_capa & port->conf.link_speeds))
            return refuse(port, id, "speed", word, -ENOTSUP, why);
        if (!port_driver_sets_speed(&info))
            log_warning("the driver may ignore link.speed", LOG_STRING("port", port->name),
                        LOG_STRING("driver", info.driver_name),
                        LOG_STRING("remedy", "set the speed with ethtool, or on the switch"));
    }
    return ERROR_NONE;
}

// Keeps the driver's thresholds.
static int set_pause(uint16_t id, enum rte_eth_fc_mode mode)
{
    struct rte_eth_fc_conf conf;
    int result = rte_eth_dev_flow_ctrl_get(id, &conf);
    conf.mode = mode;
    return result < 0 ? result : rte_eth_dev_flow_ctrl_set(id, &conf);
}

enum error port_nic_set_link(const struct port *port, uint16_t id, char *why)
{
    const struct config_link *link = &port->link;
    int result = link->fec ? rte_eth_fec_set(id, RTE_ETH_FEC_MODE_TO_CAPA(link->fec - 1)) : 0;
    if (result < 0)
        return refuse(port, id, "fec", config_link_fecs[link->fec], result, why);
    result = link->pause ? set_pause(id, link->pause - 1) : 0;
    if (result < 0)
        return refuse(port, id, "pause", config_link_pauses[link->pause], result, why);
    return ERROR_NONE;
}

static bool read_name(const struct port *port, uint32_t index, char *device)
{
    return !(port->reset_devices >> index & 1) &&
           rte_eth_dev_get_name_by_port(port_device_id(port, index), device) == 0;
}

static const char *read_fec(uint16_t id)
{
    uint32_t modes = 0;
    if (rte_eth_fec_get(id, &modes) < 0 || modes == 0)
        return NULL;
    int mode = 31 - __builtin_clz(modes); // without a link, several may be enabled
    return mode <= RTE_ETH_FEC_RS ? config_link_fecs[mode + 1] : "llrs";
}

void nic_walk_links(const struct port *port, nic_link_visitor *visit, void *context)
{
    port = port->carrier ? port->carrier : port;
    for (uint32_t i = 0; i < port_device_count(port); i++) {
        uint16_t id = port_device_id(port, i);
        char device[RTE_ETH_NAME_MAX_LEN];
        struct rte_eth_link state;
        struct rte_eth_fc_conf pause;
        if (!read_name(port, i, device) || rte_eth_link_get_nowait(id, &state) < 0)
            continue;
        struct nic_link link = {
            .device = device, .autoneg = state.link_autoneg, .fec = read_fec(id)};
        if (state.link_status && state.link_speed != RTE_ETH_SPEED_NUM_UNKNOWN)
            link.speed_mbps = state.link_speed;
        if (rte_eth_dev_flow_ctrl_get(id, &pause) == 0)
            link.pause = config_link_pauses[pause.mode + 1];
        visit(context, &link);
    }
}

void nic_walk_xstats(const struct port *port, nic_xstat_visitor *visit, void *context)
{
    port = port->carrier ? port->carrier : port;
    for (uint32_t i = 0; i < port_device_count(port); i++) {
        uint16_t id = port_device_id(port, i);
        char device[RTE_ETH_NAME_MAX_LEN];
        int count = read_name(port, i, device) ? rte_eth_xstats_get_names(id, NULL, 0) : 0;
        if (count <= 0)
            continue;
        struct rte_eth_xstat_name *names = calloc((size_t)count, sizeof(*names));
        struct rte_eth_xstat *values = calloc((size_t)count, sizeof(*values));
        int filled = names && values ? rte_eth_xstats_get_names(id, names, (unsigned)count) : 0;
        if (filled > 0 && filled <= count)
            filled = rte_eth_xstats_get(id, values, (unsigned)count);
        for (int j = 0; j < filled && filled <= count; j++)
            visit(context, device, names[j].name, values[j].value);
        free(names);
        free(values);
    }
}
