// Where a DPDK driver does not behave as its capabilities suggest. docs/reference/devices.md lists
// the drivers that were checked.
#include <rte_eal.h>
#include <rte_version.h>

#include "base/bytes/text.h"
#include "base/number.h"
#include "dataplane/packet/port/port_priv.h"

#define RX_L4_CHECKSUMS (RTE_ETH_RX_OFFLOAD_TCP_CKSUM | RTE_ETH_RX_OFFLOAD_UDP_CKSUM)
#define IAVF_QUEUES     16

struct avoided_offloads {
    const char *driver; // prefix of the driver's name
    uint64_t rx;
    const char *why;
};

static const struct avoided_offloads avoided[] = {
    // The offload negotiates VIRTIO_NET_F_GUEST_CSUM. Without it the sender finishes checksums, or
    // net_vhost does. An incremental update of an unfinished checksum gives a wrong one.
    {"net_virtio", RX_L4_CHECKSUMS, "the host would deliver packets with unfinished checksums"},
    {"net_vhost", RX_L4_CHECKSUMS, "the guest would deliver packets with unfinished checksums"},
    // These drivers accept every VLAN until the first filter is set, and then no untagged unicast.
    {"mlx5", RTE_ETH_RX_OFFLOAD_VLAN_FILTER, "a VLAN filter would block untagged frames"},
    {"net_mlx", RTE_ETH_RX_OFFLOAD_VLAN_FILTER, "a VLAN filter would block untagged frames"},
};

static bool is_driver(const struct rte_eth_dev_info *info, const char *prefix)
{
    return strncmp(info->driver_name, prefix, strlen(prefix)) == 0;
}

// Only these drivers get a list. bnxt would leave all-multicast mode for one, and mlx5 would drop
// traffic while it creates its flow rules again.
static uint32_t multicast_max(const struct rte_eth_dev_info *info)
{
    if (is_driver(info, "net_iavf"))
        return PORT_MULTICAST_MAX;
    // These cut a longer list without an error.
    return is_driver(info, "net_ixgbe_vf") || is_driver(info, "net_e1000_igb_vf") ? 30 : 0;
}

uint32_t port_driver_multicast_max(uint16_t id)
{
    struct rte_eth_dev_info info;
    return rte_eth_dev_info_get(id, &info) == 0 ? multicast_max(&info) : 0;
}

void port_driver_note(const struct rte_eth_dev_info *info, struct port *port)
{
    // By default a full queue of these NICs blocks the packet buffer that all queues share. Other
    // drivers ignore the setting or complain about it.
    port->rx_needs_drop |= is_driver(info, "net_ixgbe") || is_driver(info, "net_e1000_igb") ||
                           is_driver(info, "net_igc");
    port->needs_multicast_list |= multicast_max(info) > 0;
    for (size_t i = 0; i < COUNT_OF(avoided); i++) {
        if (!is_driver(info, avoided[i].driver))
            continue;
        port->rx_offloads.avoided |= avoided[i].rx;
        port->avoid_rules |= 1u << i;
    }
}

const char *port_driver_why_avoided(const struct port *port, uint64_t rx_offload)
{
    for (size_t i = 0; i < COUNT_OF(avoided); i++) {
        if ((port->avoid_rules >> i & 1) && (avoided[i].rx & rx_offload))
            return avoided[i].why;
    }
    return NULL;
}

void port_driver_limit_queues(struct rte_eth_dev_info *info, uint32_t wanted)
{
    uint16_t max = UINT16_MAX;
    // net_tap reports 16 queues. When it starts, it copies two file descriptors per queue into an
    // array of RTE_MP_MAX_FD_NUM, which is 8 in DPDK 22.11.
    if (is_driver(info, "net_tap"))
        max = RTE_MP_MAX_FD_NUM / 2;
    // iavf reports 256 queues, also where the host has no "large VF" support and grants only 16.
    if (is_driver(info, "net_iavf") && wanted <= IAVF_QUEUES)
        max = IAVF_QUEUES;
    info->max_rx_queues = (uint16_t)RTE_MIN(info->max_rx_queues, max);
    info->max_tx_queues = (uint16_t)RTE_MIN(info->max_tx_queues, max);
}

bool port_driver_sets_speed(const struct rte_eth_dev_info *info)
{
    static const char *const drivers[] = {"net_e1000_em", "net_e1000_igb", "net_igc",
                                          "net_ixgbe",    "net_i40e",      "net_bnxt"};
    if (string_is_listed(info->driver_name, drivers, COUNT_OF(drivers), strcmp))
        return true;
    return strcmp(info->driver_name, "net_ice") == 0 &&
           RTE_VERSION >= RTE_VERSION_NUM(24, 11, 0, 0);
}
