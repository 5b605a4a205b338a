// The rings of the simulated NIC. Only the subject's packet worker uses them.
#pragma once

#include <rte_ether.h>
#include <rte_mbuf.h>
#include <stdbool.h>

#define NIC_BATCH 256U // the most frames that are in the subject at once

enum {
    NIC_FRONT,
    NIC_BACK,
    NIC_PORTS
}; // DPDK's port IDs: towards the clients, and the servers

struct nic_port {
    uint16_t id;
    struct rte_ether_addr mac;
    struct rte_mempool *pool; // borrowed from the subject
    bool frees_fast;          // RTE_ETH_TX_OFFLOAD_MBUF_FAST_FREE

    // The hosts write the next batch into these mbufs.
    struct rte_mbuf *posted[NIC_BATCH];
    uint16_t posted_lengths[NIC_BATCH];
    uint32_t posted_count;

    // The current batch, of which the subject has taken `rx_next` frames.
    struct rte_mbuf *rx[NIC_BATCH];
    uint16_t rx_lengths[NIC_BATCH];
    uint32_t rx_count, rx_next;

    // What the subject has sent, with space for frames of its own.
    struct rte_mbuf *tx[2 * NIC_BATCH];
    uint32_t tx_count;
};
