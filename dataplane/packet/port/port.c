#include "dataplane/packet/port/port.h"

#include <errno.h>
#include <inttypes.h>
#include <net/if.h>
#include <rte_eal.h>
#include <rte_errno.h>
#include <rte_lcore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "base/number.h"
#include "base/os/clock.h"
#include "base/os/host.h"
#include "base/os/shortage.h"
#include "dataplane/packet/port/port_priv.h"

#define MEBIBYTE (1024u * 1024u)

_Static_assert(RTE_PKTMBUF_HEADROOM == 128 && sizeof(struct rte_mbuf) == 128,
               "packet_buffer_room() assumes these sizes");

// What port_open() knows on its way.
struct opening {
    const struct config *config;
    const struct config_port *want;
    uint32_t workers;
    uint32_t extra_buffers;
    struct rte_eth_dev_info info;
    uint32_t device_mtu; // what the device is told: the largest of the ports that share it
    bool uses_xdp;       // the device, or a member of its bond
    struct port *port;
    char *why;
};

static enum error fail(const struct opening *opening, const char *what, int result)
{
    const char *said = port_eal_log_first_error();
    snprintf(opening->why, ERRBUF_SIZE, "port %s (%s): %s: %s", opening->want->name,
             opening->want->device, what, said[0] ? said : rte_strerror(-result));
    return ERROR_DEVICE;
}

static enum error fail_queues(const struct opening *opening, uint32_t descriptors, int result)
{
    const struct rte_eth_dev_info *info = &opening->info;
    const struct rte_eth_desc_lim *rx = &info->rx_desc_lim, *tx = &info->tx_desc_lim;
    char what[320];
    snprintf(
        what, sizeof(what),
        "cannot set up %u RX and %u TX queues of %u descriptors (change the port's queues or "
        "descriptors: the device supports up to %u RX and %u TX queues of %u to %u descriptors)",
        opening->port->rx_queues, opening->port->tx_queues, descriptors, info->max_rx_queues,
        info->max_tx_queues, RTE_MAX(rx->nb_min, tx->nb_min), RTE_MIN(rx->nb_max, tx->nb_max));
    return fail(opening, what, result);
}

// Drivers that refuse different numbers of receive and transmit queues.
static bool wants_paired_queues(const struct port *port)
{
    return strcmp(port->driver, "net_af_xdp") == 0 || strcmp(port->driver, "net_tap") == 0 ||
           port->member_count > 0; // which may be such
}

// Receive queues that workers can serve.
static uint32_t queues_served(const struct opening *opening)
{
    uint32_t queues = opening->want->queues;
    return queues > 0 ? RTE_MIN(queues, opening->workers) : opening->workers;
}

static void choose_queues(const struct opening *opening)
{
    struct port *port = opening->port;
    uint32_t rx = RTE_MIN(queues_served(opening), opening->info.max_rx_queues);
    uint32_t tx = RTE_MIN(opening->workers, opening->info.max_tx_queues);
    if (wants_paired_queues(port))
        rx = tx = RTE_MIN(rx, tx);
    port->rx_queues = (uint16_t)rx;
    port->tx_queues = (uint16_t)tx;
}

// What the driver has around an IP packet in its largest frame.
static uint32_t frame_overhead(const struct rte_eth_dev_info *info)
{
    bool told = info->max_mtu != UINT16_MAX && info->max_rx_pktlen > info->max_mtu;
    return told ? info->max_rx_pktlen - info->max_mtu : RTE_ETHER_HDR_LEN + RTE_ETHER_CRC_LEN;
}

// DPDK holds the frame against the device's limit, not the MTU alone, and some drivers (net_tap)
// tell only that one truly.
static uint32_t mtu_max(const struct rte_eth_dev_info *info)
{
    uint32_t overhead = frame_overhead(info);
    uint32_t fits = info->max_rx_pktlen > overhead ? info->max_rx_pktlen - overhead : 0;
    return RTE_MIN(info->max_mtu, fits);
}

static const char *mtu_remedy(const char *driver)
{
    return strcmp(driver, "net_af_xdp") == 0
               ? "AF_XDP limits a frame to one page; lower the mtu, or use a native DPDK driver"
               : "set the port's mtu within that range";
}

// An MTU is that of IP packets, and most drivers allow for tags in the frame around one. Where one
// does not, the packet has to be so much smaller than what it takes; but for a kernel's interface
// that has tags beside its frames.
static uint32_t tag_size(const struct opening *opening)
{
    const struct rte_eth_dev_info *info = &opening->info;
    bool beside = info->if_index != 0 && (info->rx_offload_capa & RTE_ETH_RX_OFFLOAD_VLAN_STRIP) &&
                  (info->tx_offload_capa & RTE_ETH_TX_OFFLOAD_VLAN_INSERT);
    uint32_t needed = RTE_ETHER_HDR_LEN + RTE_ETHER_CRC_LEN + RTE_VLAN_HLEN;
    bool lacks = opening->port->vlans && !beside && frame_overhead(info) < needed;
    return lacks ? RTE_VLAN_HLEN : 0;
}

// The kernel's interfaces have frames of their MTU with a tag without being told.
static enum error choose_mtu(struct opening *opening)
{
    const struct config *config = opening->config;
    const struct rte_eth_dev_info *info = &opening->info;
    uint32_t tag = tag_size(opening), carrier = (uint32_t)(opening->want - config->ports);
    for (uint32_t i = carrier; i < config->port_count; i++) {
        const struct config_port *want = &config->ports[i];
        if (port_carrier_of(config, i) != carrier)
            continue;
        if (want->mtu < info->min_mtu || want->mtu + tag > mtu_max(info)) {
            snprintf(opening->why, ERRBUF_SIZE,
                     "port %s (%s): mtu %" PRIu32
                     " is not supported: the device allows %u to %" PRIu32 ": %s",
                     want->name, want->device, want->mtu, info->min_mtu, mtu_max(info) - tag,
                     mtu_remedy(opening->port->driver));
            return ERROR_UNSUPPORTED;
        }
        uint32_t needed = want->mtu + (info->if_index == 0 ? tag : 0);
        opening->device_mtu = RTE_MAX(opening->device_mtu, needed);
    }
    opening->port->mtu = (uint16_t)opening->want->mtu;
    return ERROR_NONE;
}

// A bond can do what all its members can do. DPDK does not pass all of that on.
static int narrow_to_members(struct opening *opening)
{
    struct port *port = opening->port;
    struct rte_eth_dev_info *info = &opening->info, member;
    uint32_t overhead = UINT32_MAX;
    int result = 0;
    for (uint32_t i = 0; i < port->member_count && result == 0; i++) {
        result = rte_eth_dev_info_get(port->members[i], &member);
        if (result < 0)
            break;
        port_driver_note(&member, port);
        opening->uses_xdp |= strcmp(member.driver_name, "net_af_xdp") == 0;
        port_driver_limit_queues(&member, opening->want->queues);
        info->max_rx_queues = (uint16_t)RTE_MIN(info->max_rx_queues, member.max_rx_queues);
        info->max_tx_queues = (uint16_t)RTE_MIN(info->max_tx_queues, member.max_tx_queues);
        info->min_mtu = (uint16_t)RTE_MAX(info->min_mtu, member.min_mtu);
        info->max_mtu = (uint16_t)RTE_MIN(info->max_mtu, mtu_max(&member));
        overhead = RTE_MIN(overhead, frame_overhead(&member));
    }
    if (port->member_count > 0)
        info->max_rx_pktlen = info->max_mtu + overhead;
    return result;
}

static bool has_pci_device(const struct config_port *want)
{
    char address[HOST_PCI_ADDRESS_SIZE];
    bool pci = host_pci_address(want->device, address);
    for (uint32_t i = 0; i < want->bond.member_count; i++)
        pci |= host_pci_address(want->bond.members[i], address);
    return pci;
}

static enum error describe(struct opening *opening)
{
    struct port *port = opening->port;
    int result = rte_eth_dev_info_get(port->id, &opening->info);
    if (result == 0)
        result = narrow_to_members(opening);
    if (result < 0)
        return fail(opening, "cannot read device information", result);
    snprintf(port->driver, sizeof(port->driver), "%s", opening->info.driver_name);
    opening->uses_xdp |= strcmp(port->driver, "net_af_xdp") == 0;
    port->kernel_interface = opening->info.if_index;
    port->link_negotiates = has_pci_device(opening->want) || port->speaks_lacp;
    port_driver_note(&opening->info, port);
    port_driver_limit_queues(&opening->info, opening->want->queues);
    choose_queues(opening);
    if (port->rx_queues == 0 || port->tx_queues == 0) {
        snprintf(opening->why, ERRBUF_SIZE,
                 "port %s (%s): the device has no %s queues: use another device",
                 opening->want->name, opening->want->device,
                 port->rx_queues == 0 ? "receive" : "transmit");
        return ERROR_DEVICE;
    }
    return choose_mtu(opening);
}

static enum error fail_memory(const struct opening *opening, const char *what)
{
    const struct port_words *words = port_words();
    const struct packet_memory plan = packet_memory_plan(opening->config, "", 0);
    uint64_t have = (rte_eal_has_hugepages() ? plan.huge_bytes : plan.ordinary_bytes) / MEBIBYTE;
    uint64_t need = plan.ordinary_advised_bytes / MEBIBYTE;
    char remedy[192] = "reserve more huge pages on the device's NUMA node";
    if (!rte_eal_has_hugepages())
        snprintf(remedy, sizeof(remedy), "set it to %" PRIu64 "MiB%s",
                 need > have ? need : 2 * have, words->fewer_buffers);
    snprintf(opening->why, ERRBUF_SIZE,
             "port %s: no memory for %s: %s is %" PRIu64 " MiB for all ports, %s",
             opening->port->name, what, words->memory, have, remedy);
    return ERROR_NO_MEMORY;
}

struct rte_mempool *port_pool_create(const char *name, uint32_t count, uint32_t room, int node)
{
    return rte_pktmbuf_pool_create(name, count, PACKET_BUFFERS_CACHE, 0, (uint16_t)room, node);
}

static enum error create_buffers(const struct opening *opening)
{
    struct port *port = opening->port;
    uint32_t carrier = (uint32_t)(opening->want - opening->config->ports);
    uint32_t count =
        opening->extra_buffers +
        packet_buffers_queued(opening->config, opening->want, opening->workers, port->rx_queues);
    uint32_t room =
        packet_buffer_room(opening->device_mtu, strcmp(port->driver, "net_af_xdp") == 0);
    // Such a buffer takes a regular page in any case, and AF_XDP needs its size to say so.
    if (opening->uses_xdp && !rte_eal_has_hugepages())
        room = RTE_MAX(room, port_xdp_page_room());
    char name[RTE_MEMPOOL_NAMESIZE], what[64];
    snprintf(name, sizeof(name), "port%u", port->id);
    int node = port_memory_node(carrier, port->id);
    port->buffers = port_handover_take_pool(carrier, count, room, node);
    if (!port->buffers)
        port->buffers = port_pool_create(name, count, room, node);
    if (port->buffers && (!opening->uses_xdp || port_xdp_buffers_fit(port->buffers)))
        return ERROR_NONE;
    if (!port->buffers && rte_errno == EINVAL) {
        snprintf(opening->why, ERRBUF_SIZE,
                 "port %s: DPDK has no mempool driver: apt-get install librte-meta-mempool",
                 port->name);
        return ERROR_NOT_FOUND;
    }
    snprintf(what, sizeof(what), "%" PRIu32 " packet buffers (about %" PRIu64 " MiB)", count,
             count * packet_buffer_bytes(room, rte_eal_has_hugepages()) / MEBIBYTE);
    return fail_memory(opening, what);
}

// stage/vlan.c strips the tags that the device leaves, and inserts all tags. The insertion offload
// would take i40e, iavf, ixgbe and bnxt off their vector TX path, for untagged frames too.
static void choose_vlan_offloads(const struct opening *opening, struct rte_eth_conf *conf)
{
    struct port *port = opening->port;
    uint64_t rx = opening->info.rx_offload_capa & ~port->rx_offloads.avoided;
    conf->rxmode.offloads |= rx & (RTE_ETH_RX_OFFLOAD_VLAN_STRIP | RTE_ETH_RX_OFFLOAD_VLAN_FILTER);
    port->rx_filters_vlans = (rx & RTE_ETH_RX_OFFLOAD_VLAN_FILTER) != 0;
}

// MBUF_FAST_FREE requires that a queue's mbufs come from one pool and have one reference. Weir
// never shares an mbuf. Each device has a pool, and DPDK has another for LACP frames.
static bool sends_from_one_pool(const struct opening *opening)
{
    for (uint32_t i = 0; i < opening->config->port_count; i++) {
        if (port_carrier_of(opening->config, i) != 0)
            return false;
    }
    return !opening->port->speaks_lacp;
}

// Uses no offload that merges or splits packets.
//
// The IPv4 checksum of a tunnel header is computed in software. Drivers differ in which header of
// an IPIP or GRE packet they checksum, some need rte_eth_tx_prepare() for it, and the offload takes
// the Intel drivers and bnxt off their vector TX path.
static void choose_offloads(const struct opening *opening, struct rte_eth_conf *conf)
{
    struct port *port = opening->port;
    const uint64_t l4 = RTE_ETH_RX_OFFLOAD_TCP_CKSUM | RTE_ETH_RX_OFFLOAD_UDP_CKSUM;
    uint64_t rx = opening->info.rx_offload_capa & ~port->rx_offloads.avoided;
    port->rx_checks_ipv4 = (rx & RTE_ETH_RX_OFFLOAD_IPV4_CKSUM) != 0;
    port->rx_checks_l4 = (rx & l4) == l4;
    if (port->rx_checks_ipv4)
        conf->rxmode.offloads |= RTE_ETH_RX_OFFLOAD_IPV4_CKSUM;
    if (port->rx_checks_l4)
        conf->rxmode.offloads |= l4;
    if (sends_from_one_pool(opening))
        conf->txmode.offloads |= opening->info.tx_offload_capa & RTE_ETH_TX_OFFLOAD_MBUF_FAST_FREE;
    uint64_t hash = opening->info.flow_type_rss_offloads & PORT_RSS_HASHED;
    if (port->rx_queues > 1 && hash != 0) {
        conf->rxmode.mq_mode = RTE_ETH_MQ_RX_RSS;
        conf->rx_adv_conf.rss_conf.rss_hf = hash;
    }
}

int port_configure_device(const struct port *port)
{
    return rte_eth_dev_configure(port->id, port->rx_queues, port->tx_queues, &port->conf);
}

int port_set_up_queues(struct port *port)
{
    struct rte_eth_dev_info info;
    uint16_t rx_descriptors = port->descriptors, tx_descriptors = port->descriptors;
    int result = rte_eth_dev_info_get(port->id, &info);
    if (result < 0)
        return result;
    result = rte_eth_dev_adjust_nb_rx_tx_desc(port->id, &rx_descriptors, &tx_descriptors);

    unsigned socket = (unsigned)port->buffers->socket_id;
    struct rte_eth_rxconf rx = info.default_rxconf;
    rx.offloads = port->conf.rxmode.offloads;
    if (port->rx_needs_drop && port->rx_queues > 1)
        rx.rx_drop_en = 1;
    for (uint16_t i = 0; i < port->rx_queues && result == 0; i++)
        result = rte_eth_rx_queue_setup(port->id, i, rx_descriptors, socket, &rx, port->buffers);
    struct rte_eth_txconf tx = info.default_txconf;
    tx.offloads = port->conf.txmode.offloads;
    for (uint16_t i = 0; i < port->tx_queues && result == 0; i++)
        result = rte_eth_tx_queue_setup(port->id, i, tx_descriptors, socket, &tx);
    port_xdp_sockets_note(port->id);
    return result;
}

// Devices without an MTU of their own take what comes; a bond tells its members when it starts.
int port_set_device_mtu(const struct port *port)
{
    if (port->member_count > 0)
        return 0;
    int result = rte_eth_dev_set_mtu(port->id, (uint16_t)port->conf.rxmode.mtu);
    return result == -ENOTSUP ? 0 : result;
}

static enum error configure(const struct opening *opening)
{
    struct port *port = opening->port;
    struct rte_eth_conf *conf = &port->conf;
    conf->rxmode.mtu = opening->device_mtu;
    // Where the device tells of its link by itself, to ask costs nothing.
    conf->intr_conf.lsc = (*opening->info.dev_flags & RTE_ETH_DEV_INTR_LSC) != 0;
    choose_offloads(opening, conf);
    if (port->vlans)
        choose_vlan_offloads(opening, conf);
    port->rx_offloads.offered = opening->info.rx_offload_capa;
    port->rx_offloads.used = conf->rxmode.offloads;
    port->tx_offloads.offered = opening->info.tx_offload_capa;
    port->tx_offloads.used = conf->txmode.offloads;
    // ENA and AF_XDP refuse any other size. Intel NICs would leave their vector RX path, and mlx5
    // would round up by itself, beyond what the pool holds.
    port->descriptors = (uint16_t)rte_align32pow2(opening->want->descriptors);
    int result = port_configure_device(port);
    if (result < 0)
        return fail(opening,
                    "cannot configure the device (change the port's queues, descriptors or mtu)",
                    result);
    result = port_set_up_queues(port);
    if (result == -ENOMEM && strcmp(port->driver, "net_af_xdp") != 0)
        return fail_memory(opening, "its queues");
    if (result < 0)
        return fail_queues(opening, port->descriptors, result);
    result = port_set_device_mtu(port);
    if (result < 0)
        return fail(opening, "cannot set the MTU (lower the port's mtu)", result);
    result = rte_eth_macaddr_get(port->id, &port->mac);
    if (result < 0)
        return fail(opening, "cannot read the MAC address", result);
    return ERROR_NONE;
}

static void detach(struct port *port)
{
    if (port->member_count > 0)
        port_bond_detach(port);
    else
        port_device_detach(port->id);
}

enum error port_open(const struct config *config, uint32_t index, uint32_t workers,
                     uint32_t extra_buffers, struct port **port, char *why)
{
    CHECK(index < config->port_count && workers > 0 && workers <= CONFIG_WORKERS_MAX);
    struct opening opening = {.config = config,
                              .want = &config->ports[index],
                              .workers = workers,
                              .extra_buffers = extra_buffers,
                              .port = calloc(1, sizeof(*opening.port)),
                              .why = why};
    CHECK(opening.port);
    snprintf(opening.port->name, sizeof(opening.port->name), "%s", opening.want->name);
    opening.port->vlan = (uint16_t)opening.want->vlan;
    opening.port->link = opening.want->link;
    opening.port->vlans = port_vlans_create(config, index);

    char said[ERRBUF_SIZE];
    uint32_t queues = queues_served(&opening);
    enum error error =
        opening.want->bond.member_count > 0
            ? port_bond_attach(opening.want, queues, opening.port, said)
            : port_device_attach(opening.want->device, queues, &opening.port->id, said);
    if (error) {
        snprintf(why, ERRBUF_SIZE, "port %s: %.*s", opening.want->name,
                 ERRBUF_SIZE - CONFIG_NAME_SIZE - 8, said);
        goto free_port;
    }
    error = describe(&opening);
    if (!error)
        error = port_nic_choose_speed(opening.port, why);
    if (!error)
        error = create_buffers(&opening);
    if (!error)
        error = configure(&opening);
    if (!error)
        port_handover_restore_mac(opening.port, index);
    if (!error && opening.want->punt.interface[0] != '\0')
        error = port_punt_open(opening.want, workers, opening.port, why);
    if (error)
        goto detach;
    port_kernel_drops_watch(opening.port);
    *port = opening.port;
    return ERROR_NONE;

detach:
    detach(opening.port);
    rte_mempool_free(opening.port->buffers);
free_port:
    free(opening.port->vlans);
    free(opening.port);
    return port_blame_capabilities(config, error, why);
}

void port_set_up_filters(struct port *port)
{
    port_multicast_start(port);
    if (port->member_count > 0)
        port_bond_settle(port);
    if (port->rx_filters_vlans)
        port_vlans_pass(port);
}

enum error port_start(struct port *port, char *why)
{
    if (port->carrier)
        return ERROR_NONE;
    port_eal_log_forget();
    int result = rte_eth_dev_start(port->id);
    if (result == 0 && port->lacp_is_fast)
        result = port_lacp_add_callbacks(port);
    if (result < 0) {
        const char *said = port_eal_log_first_error();
        snprintf(why, ERRBUF_SIZE, "port %s: cannot start the device: %s", port->name,
                 said[0] ? said : rte_strerror(-result));
        return ERROR_DEVICE;
    }
    for (uint32_t i = 0; i < port_device_count(port); i++) {
        enum error error = port_nic_set_link(port, port_device_id(port, i), why);
        if (error)
            return error;
    }
    port_set_up_filters(port);
    port_kernel_drops_watch(port); // a bond opens the sockets of its members only now
    return ERROR_NONE;
}

#define SLOW_READ_NS (500 * NANOSECONDS_PER_MILLISECOND)
#define READ_BACKOFF 30U

// The last counters of each device, by DPDK's ID. Main thread.
static struct reading {
    struct port_counters counters;
    uint64_t due_ns; // no read begins before
} readings[RTE_MAX_ETHPORTS];

void port_stop(struct port *port)
{
    CHECK(!port->stopped);
    port_punt_close(port);
    port_kernel_drops_forget(port);
    if (!port->carrier)
        detach(port);
    memset(readings, 0, sizeof(readings)); // another device may get the ID
    port->stopped = true;
}

void port_close(struct port *port)
{
    CHECK(port->stopped);
    if (!port->carrier)
        rte_mempool_free(port->buffers);
    free(port->vlans);
    free(port);
}

// net_af_xdp says its link is up whatever the interface below does.
// The socket stays open, because a lack of descriptors must not look like a lost link.
static bool kernel_link_up(uint32_t interface)
{
    static _Thread_local int fd = -1;
    if (fd < 0)
        fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return shortage_report("read the state of a link", errno);
    struct ifreq request = {.ifr_ifindex = (int)interface};
    return ioctl(fd, SIOCGIFNAME, &request) == 0 && ioctl(fd, SIOCGIFFLAGS, &request) == 0 &&
           (request.ifr_flags & IFF_RUNNING) != 0;
}

bool port_link_up(const struct port *port, uint32_t *speed_mbps)
{
    if (port->carrier)
        return port_link_up(port->carrier, speed_mbps);
    if (port->member_count > 0)
        return port_bond_link_up(port, speed_mbps);
    *speed_mbps = 0;
    if (port->reset_devices)
        return false;
    struct rte_eth_link link = {.link_speed = RTE_ETH_SPEED_NUM_NONE};
    bool up = rte_eth_link_get_nowait(port->id, &link) == 0 && link.link_status == RTE_ETH_LINK_UP;
    *speed_mbps = link.link_speed == RTE_ETH_SPEED_NUM_UNKNOWN ? 0 : link.link_speed;
    return up && (port->kernel_interface == 0 || kernel_link_up(port->kernel_interface));
}

// A virtual function may ask its host for the counters, and wait for seconds. The main thread has a
// watchdog, so after a slow read the last counters of that device serve for 30 times as long, and
// those of the other devices for as long again.
static void read_counters(uint16_t id, bool is_reset, struct port_counters *counters)
{
    static uint64_t all_due_ns;
    struct reading *last = &readings[id];
    if (is_reset)
        last->counters = (struct port_counters){.rx_packets = 0};
    *counters = last->counters;
    const uint64_t began_ns = clock_monotonic_ns();
    if (is_reset || began_ns < max_u64(last->due_ns, all_due_ns))
        return;
    struct rte_eth_stats stats;
    const int error = rte_eth_stats_get(id, &stats);
    const uint64_t took_ns = clock_monotonic_ns() - began_ns;
    if (took_ns > SLOW_READ_NS) {
        last->due_ns = began_ns + (READ_BACKOFF * took_ns);
        all_due_ns = began_ns + (2 * took_ns);
    }
    if (error)
        return;
    *counters = last->counters = (struct port_counters){
        .rx_packets = stats.ipackets,
        .rx_bytes = stats.ibytes,
        .tx_packets = stats.opackets,
        .tx_bytes = stats.obytes,
        .rx_missed = stats.imissed,
        .rx_errors = stats.ierrors,
        .tx_errors = stats.oerrors,
        .rx_no_buffer = stats.rx_nombuf,
    };
}

void port_read_counters(const struct port *port, struct port_counters *counters)
{
    // A driver whose reset has failed may have freed what its statistics need.
    const struct port *device = port->carrier ? port->carrier : port;
    read_counters(port->id, device->member_count == 0 && device->reset_devices, counters);
    if (!device->reset_devices)
        counters->rx_missed += port_kernel_drops(device);
}

void port_member_read_counters(const struct port *port, uint32_t index,
                               struct port_counters *counters)
{
    CHECK(index < port->member_count);
    read_counters(port->members[index], port->reset_devices >> index & 1, counters);
}
