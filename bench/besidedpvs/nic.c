// A simulated NIC with two ports, which is preloaded into a DPDK program that has two net_null
// devices. The rte_ functions here replace those of DPDK.
//
// It does a real driver's work: it allocates, fills in and frees mbufs. It offers the checksum
// offloads of a real NIC, on which DPVS relies, and which DPDK's virtual drivers lack.
#include "bench/besidedpvs/nic.h"

#include <dlfcn.h>
#include <rte_ethdev.h>

#include "bench/besidedpvs/run.h"

#define NEXT(function) ((typeof(&(function)))dlsym(RTLD_NEXT, #function))

static struct nic_port ports[NIC_PORTS];
static void *queues[NIC_PORTS] = {&ports[NIC_FRONT], &ports[NIC_BACK]};

static void post_buffers(struct nic_port *port, uint32_t count)
{
    if (rte_pktmbuf_alloc_bulk(port->pool, port->posted, count) != 0)
        rte_exit(EXIT_FAILURE, "simulated NIC: the pool %s has no mbufs left\n", port->pool->name);
}

static void begin_batch(struct nic_port *port)
{
    if (port->frees_fast && port->tx_count > 0)
        rte_mempool_put_bulk(port->tx[0]->pool, (void **)port->tx, port->tx_count);
    else
        rte_pktmbuf_free_bulk(port->tx, port->tx_count);
    port->tx_count = port->rx_next = 0;
    port->rx_count = port->posted_count;
    port->posted_count = 0;
    memcpy(port->rx, port->posted, port->rx_count * sizeof(struct rte_mbuf *));
    memcpy(port->rx_lengths, port->posted_lengths, port->rx_count * sizeof(uint16_t));
    if (port->rx_count > 0)
        post_buffers(port, port->rx_count);
}

static bool is_drained(const struct nic_port *port)
{
    return port->rx_next == port->rx_count;
}

static uint16_t receive(void *queue, struct rte_mbuf **packets, uint16_t wanted)
{
    struct nic_port *port = queue;
    if (port->id == NIC_FRONT && is_drained(port) && is_drained(&ports[NIC_BACK]) &&
        run_exchange(ports)) {
        begin_batch(&ports[NIC_FRONT]);
        begin_batch(&ports[NIC_BACK]);
    }
    const uint32_t first = port->rx_next, count = RTE_MIN(wanted, port->rx_count - first);
    for (uint32_t i = 0; i < count; i++) {
        struct rte_mbuf *packet = packets[i] = port->rx[first + i];
        packet->pkt_len = packet->data_len = port->rx_lengths[first + i];
        packet->port = port->id;
        packet->ol_flags = RTE_MBUF_F_RX_IP_CKSUM_GOOD | RTE_MBUF_F_RX_L4_CKSUM_GOOD;
    }
    port->rx_next += count;
    return (uint16_t)count;
}

static uint16_t transmit(void *queue, struct rte_mbuf **packets, uint16_t offered)
{
    struct nic_port *port = queue;
    const size_t count = RTE_MIN(offered, RTE_DIM(port->tx) - port->tx_count);
    memcpy(port->tx + port->tx_count, packets, count * sizeof(struct rte_mbuf *));
    port->tx_count += (uint32_t)count;
    return (uint16_t)count;
}

static struct nic_port *find_port(uint16_t id)
{
    if (id >= NIC_PORTS)
        rte_exit(EXIT_FAILURE, "simulated NIC: the program has more than two devices\n");
    return &ports[id];
}

int rte_eth_dev_info_get(uint16_t port_id, struct rte_eth_dev_info *dev_info)
{
    const int result = NEXT(rte_eth_dev_info_get)(port_id, dev_info);
    if (result == 0) {
        dev_info->rx_offload_capa = RTE_ETH_RX_OFFLOAD_CHECKSUM;
        dev_info->tx_offload_capa = RTE_ETH_TX_OFFLOAD_IPV4_CKSUM | RTE_ETH_TX_OFFLOAD_TCP_CKSUM |
                                    RTE_ETH_TX_OFFLOAD_MBUF_FAST_FREE;
    }
    return result;
}

// net_null would refuse the offloads, here and for its queues.
int rte_eth_dev_configure(uint16_t port_id, uint16_t nb_rx_queue, uint16_t nb_tx_queue,
                          const struct rte_eth_conf *eth_conf)
{
    const struct rte_eth_conf plain = {.rxmode.mtu = eth_conf->rxmode.mtu};
    find_port(port_id)->frees_fast = eth_conf->txmode.offloads & RTE_ETH_TX_OFFLOAD_MBUF_FAST_FREE;
    return NEXT(rte_eth_dev_configure)(port_id, nb_rx_queue, nb_tx_queue, &plain);
}

int rte_eth_rx_queue_setup(uint16_t port_id, uint16_t rx_queue_id, uint16_t nb_rx_desc,
                           unsigned socket_id, const struct rte_eth_rxconf *rx_conf,
                           struct rte_mempool *mb_pool)
{
    find_port(port_id)->pool = mb_pool;
    return NEXT(rte_eth_rx_queue_setup)(port_id, rx_queue_id, nb_rx_desc, socket_id, NULL, mb_pool);
}

int rte_eth_tx_queue_setup(uint16_t port_id, uint16_t tx_queue_id, uint16_t nb_tx_desc,
                           unsigned socket_id, const struct rte_eth_txconf *tx_conf)
{
    return NEXT(rte_eth_tx_queue_setup)(port_id, tx_queue_id, nb_tx_desc, socket_id, NULL);
}

int rte_eth_dev_start(uint16_t port_id)
{
    const int result = NEXT(rte_eth_dev_start)(port_id);
    if (result != 0)
        return result;
    struct nic_port *port = find_port(port_id);
    port->id = port_id;
    post_buffers(port, NIC_BATCH);
    struct rte_eth_fp_ops *ops = &rte_eth_fp_ops[port_id];
    ops->rxq.data = ops->txq.data = &queues[port_id];
    ops->rx_pkt_burst = receive;
    ops->tx_pkt_burst = transmit;
    return rte_eth_macaddr_get(port_id, &port->mac);
}
