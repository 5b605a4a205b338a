// LACP's fast rate (IEEE 802.1AX). DPDK never asks its partner for it, and has no setting to do so.
// A TX callback therefore sets the LACP_Timeout flag in each LACPDU, and DPDK's long timeout gets
// the value of the short one. The callback runs on the workers, and the rest on the main thread.
#include <rte_errno.h>
#include <rte_malloc.h>

#include "dataplane/packet/port/bond_compat.h"
#include "dataplane/packet/port/port_priv.h"

#define FAST_PERIODIC_MS 1000

// By DPDK's port id and queue; owned. They stay in place when the device is reset.
static const struct rte_eth_rxtx_callback *callbacks[RTE_MAX_ETHPORTS][CONFIG_WORKERS_MAX];

// The bond sends an LACPDU as a burst of its own, on any queue.
static uint16_t set_timeout_flag(uint16_t id, uint16_t queue, struct rte_mbuf **packets,
                                 uint16_t count, void *context)
{
    if (count != 1 || packets[0]->data_len != sizeof(struct lacpdu_header))
        return count;
    struct lacpdu_header *frame = rte_pktmbuf_mtod(packets[0], struct lacpdu_header *);
    if (frame->eth_hdr.ether_type == RTE_BE16(RTE_ETHER_TYPE_SLOW) &&
        frame->lacpdu.subtype == SLOW_SUBTYPE_LACP)
        frame->lacpdu.actor.state |= STATE_LACP_SHORT_TIMEOUT;
    return count;
}

int port_lacp_set_fast_timers(const struct port *port)
{
    struct rte_eth_bond_8023ad_conf conf;
    int result = rte_eth_bond_8023ad_conf_get(port->id, &conf);
    if (result < 0)
        return result;
    conf.long_timeout_ms = 3 * FAST_PERIODIC_MS;
    // DPDK keeps distributing to an expired partner for this long, and then probes it slowly.
    conf.short_timeout_ms = 1;
    conf.slow_periodic_ms = FAST_PERIODIC_MS;
    return rte_eth_bond_8023ad_setup(port->id, &conf);
}

int port_lacp_add_callbacks(const struct port *port)
{
    for (uint32_t i = 0; i < port->member_count; i++) {
        uint16_t id = port->members[i];
        for (uint16_t queue = 0; queue < port->tx_queues; queue++) {
            callbacks[id][queue] = rte_eth_add_tx_callback(id, queue, set_timeout_flag, NULL);
            if (!callbacks[id][queue])
                return -rte_errno;
        }
    }
    return 0;
}

void port_lacp_remove_callbacks(const struct port *port)
{
    for (uint32_t i = 0; i < port->member_count; i++) {
        uint16_t id = port->members[i];
        for (uint16_t queue = 0; queue < port->tx_queues && callbacks[id][queue]; queue++) {
            if (rte_eth_remove_tx_callback(id, queue, callbacks[id][queue]) == 0)
                rte_free((void *)(uintptr_t)callbacks[id][queue]);
            callbacks[id][queue] = NULL;
        }
    }
}
