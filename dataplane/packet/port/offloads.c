// What a device offers to do, what of it is used, and why the rest is not: for people. The choice
// itself is made where a port is configured.
//
// DPDK's capability bits do not say how an offload behaves, so Weir computes outer checksums and
// inserts VLAN tags in software. TX offloads would also turn off vector transmission on i40e, iavf,
// ixgbe and bnxt. Calling `rte_eth_tx_prepare()` would add a pass for every driver, and could be
// verified only on the hardware.
#include <ctype.h>
#include <stdio.h>

#include "dataplane/packet/port/port_priv.h"

struct reason {
    uint64_t offloads;
    const char *why;
};

#define NOTHING_SPLIT  "packets are forwarded without segmentation"
#define NOTHING_MERGED "packets are forwarded without coalescing"

// Why one that is offered is not used.
static const struct reason rx_unused[] = {
    {RTE_ETH_RX_OFFLOAD_VLAN_STRIP | RTE_ETH_RX_OFFLOAD_VLAN_FILTER,
     "no port on this device has a `vlan`"},
    {RTE_ETH_RX_OFFLOAD_TCP_CKSUM | RTE_ETH_RX_OFFLOAD_UDP_CKSUM,
     "the device verifies only one of TCP and UDP, so both are verified in software"},
    {RTE_ETH_RX_OFFLOAD_TCP_LRO, NOTHING_MERGED},
    {RTE_ETH_RX_OFFLOAD_SCATTER, "one buffer holds the largest frame of the port's MTU"},
    {RTE_ETH_RX_OFFLOAD_RSS_HASH, "the flow table uses its own keyed hash"},
};
static const struct reason tx_unused[] = {
    {RTE_ETH_TX_OFFLOAD_IPV4_CKSUM, "computed in software, which keeps the driver's fast TX path"},
    {RTE_ETH_TX_OFFLOAD_VLAN_INSERT,
     "tags are inserted in software, which keeps the driver's fast TX path"},
    {RTE_ETH_TX_OFFLOAD_TCP_CKSUM | RTE_ETH_TX_OFFLOAD_UDP_CKSUM,
     "checksums are updated incrementally, without reading the payload"},
    {RTE_ETH_TX_OFFLOAD_TCP_TSO | RTE_ETH_TX_OFFLOAD_UDP_TSO, NOTHING_SPLIT},
    {RTE_ETH_TX_OFFLOAD_MULTI_SEGS, "every packet is sent from a single buffer"},
    {RTE_ETH_TX_OFFLOAD_MBUF_FAST_FREE, "it requires all buffers of a queue to come from one pool, "
                                        "but another device or LACP has its own"},
};

static const char *why_unused(const struct port *port, bool sends, uint64_t offload)
{
    const char *why = sends ? NULL : port_driver_why_avoided(port, offload);
    const struct reason *reasons = sends ? tx_unused : rx_unused;
    size_t count = sends ? RTE_DIM(tx_unused) : RTE_DIM(rx_unused);
    for (size_t i = 0; !why && i < count; i++) {
        if (reasons[i].offloads & offload)
            why = reasons[i].why;
    }
    return why ? why : "not needed";
}

// What is done without one that is not offered.
static const char *why_missed(bool sends, bool tagged, uint64_t offload)
{
    if (sends && offload == RTE_ETH_TX_OFFLOAD_IPV4_CKSUM)
        return "computed in software";
    if (!sends && (offload & RTE_ETH_RX_OFFLOAD_CHECKSUM))
        return "verified in software";
    if (tagged &&
        offload == (sends ? RTE_ETH_TX_OFFLOAD_VLAN_INSERT : RTE_ETH_RX_OFFLOAD_VLAN_STRIP))
        return sends ? "tags are inserted in software" : "tags are stripped in software";
    return NULL;
}

// DPDK's "IPV4_CKSUM" as "rx-ipv4-cksum".
static void name_offload(bool sends, uint64_t offload, char name[static PORT_OFFLOAD_NAME_SIZE])
{
    const char *said =
        sends ? rte_eth_dev_tx_offload_name(offload) : rte_eth_dev_rx_offload_name(offload);
    snprintf(name, PORT_OFFLOAD_NAME_SIZE, "%s-%s", sends ? "tx" : "rx", said);
    for (char *at = name; *at; at++)
        *at = *at == '_' ? '-' : (char)tolower((unsigned char)*at);
}

void port_walk_offloads(const struct port *port,
                        void (*visit)(void *context, const struct port_offload *offload),
                        void *context)
{
    const struct port *device = port->carrier ? port->carrier : port;
    for (int sends = 0; sends < 2; sends++) {
        const struct port_offloads *of = sends ? &device->tx_offloads : &device->rx_offloads;
        for (uint32_t bit = 0; bit < 64; bit++) {
            uint64_t offload = 1ull << bit;
            struct port_offload view = {.offered = (of->offered & offload) != 0,
                                        .used = (of->used & offload) != 0};
            view.why = view.used      ? ""
                       : view.offered ? why_unused(device, sends, offload)
                                      : why_missed(sends, device->vlans != NULL, offload);
            if (!view.why)
                continue;
            name_offload(sends, offload, view.name);
            visit(context, &view);
        }
    }
}
