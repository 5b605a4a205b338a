#include "base/config/model/packet_memory.h"

#include <inttypes.h>
#include <linux/bpf.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/bytes/text.h"
#include "base/check.h"
#include "base/os/host.h"

#define NODE_PATH "/sys/devices/system/node/node%d"

#define CACHE_LINE     64U
#define MBUF_OVERHEAD  152U // struct rte_mempool_objhdr and struct rte_mbuf
#define MBUF_HEADROOM  128U // suits the outer headers of IPIP
#define MBUF_DATA_MIN  2048U
#define FRAME_OVERHEAD 26U // Ethernet, two VLAN tags, FCS
#define VLAN_TAG       4U
// Intel NICs round a buffer's size down: igb and ixgbe to 1024 bytes, i40e, ice and iavf to 128.
#define BUFFER_SIZE_STEP 1024U
// net_af_xdp has rings of this size, whatever `descriptors` is.
#define QUEUE_BUFFERS_MIN 2048U

#define PAGE_BYTES_MIN (2ULL << 20)   // arm64 also has smaller huge pages
#define DEFAULT_BYTES  (512ULL << 20) // of node.memory
#define TABLES_BYTES   (32ULL << 20)  // of DPDK and its drivers

static bool same_device(const struct config_port *a, const struct config_port *b)
{
    return strcmp(a->device, b->device) == 0;
}

static bool owns_pool(const struct config *config, const struct config_port *port)
{
    const struct config_port *first = config->ports;
    while (!same_device(first, port))
        first++;
    return first == port;
}

// Each member of a bond has the queue.
static uint32_t queue_buffers(const struct config_port *port)
{
    uint32_t size = QUEUE_BUFFERS_MIN;
    while (size < port->descriptors)
        size *= 2;
    return size * MAX(port->bond.member_count, 1U);
}

// A received packet may wait in the transmit queue of any port.
uint32_t packet_buffers_queued(const struct config *config, const struct config_port *port,
                               uint32_t workers, uint32_t rx_queues)
{
    uint32_t buffers = rx_queues * queue_buffers(port);
    for (uint32_t i = 0; i < config->port_count; i++) {
        const struct config_port *other = &config->ports[i];
        if (owns_pool(config, other))
            buffers += workers * queue_buffers(other);
        if (same_device(port, other) && other->punt.interface[0])
            buffers += workers * PACKET_BUFFERS_PUNT;
    }
    return buffers + (workers + 1) * PACKET_BUFFERS_CACHE * 3 / 2;
}

// A worker takes from all its inboxes in each iteration, so few are full at once.
uint32_t packet_buffers_held(const struct config *config)
{
    uint32_t workers = config->node.core_count;
    uint32_t each = PACKET_BUFFERS_WORKER + config->port_count * PACKET_BUFFERS_OUTBOXES +
                    MIN(workers, 2U) * PACKET_BUFFERS_INBOX;
    return workers * each + PACKET_BUFFERS_MAIN;
}

// An AF_XDP frame also has the kernel's headroom, and must fit into one page with its mbuf.
uint32_t packet_buffer_room(uint32_t mtu, bool xdp)
{
    uint32_t frame = mtu + FRAME_OVERHEAD;
    uint32_t data =
        xdp ? roundup(frame + XDP_PACKET_HEADROOM, CACHE_LINE) : roundup(frame, BUFFER_SIZE_STEP);
    uint32_t max = xdp ? (uint32_t)getpagesize() - MBUF_OVERHEAD : UINT16_MAX;
    return MIN(MBUF_HEADROOM + MAX(data, MBUF_DATA_MIN), max);
}

// A buffer that fits into an ordinary page never crosses into the next one.
uint64_t packet_buffer_bytes(uint32_t room, bool huge_pages)
{
    uint64_t bytes = roundup((uint64_t)MBUF_OVERHEAD + room, CACHE_LINE);
    uint64_t page = (uint64_t)getpagesize();
    return huge_pages || bytes > page ? bytes : page / (page / bytes);
}

static uint64_t pool_bytes(const struct config *config, const struct config_port *port,
                           uint32_t queues_max, bool huge_pages)
{
    uint32_t workers = MAX(config->node.core_count, 1U), mtu = 0;
    for (uint32_t i = 0; i < config->port_count; i++) {
        const struct config_port *other = &config->ports[i];
        if (same_device(port, other))
            mtu = MAX(mtu, other->mtu + (other->vlan ? VLAN_TAG : 0));
    }
    uint32_t queues = MIN(port->queues ? MIN(port->queues, workers) : workers, queues_max);
    uint32_t room = packet_buffer_room(mtu, string_starts_with(port->device, "net_af_xdp"));
    return (packet_buffers_queued(config, port, workers, queues) + packet_buffers_held(config)) *
           packet_buffer_bytes(room, huge_pages);
}

// Adds the pools' rings and padding, the descriptor rings and the tables.
static uint64_t with_overhead(uint64_t pools)
{
    return roundup(pools + pools / 8 + TABLES_BYTES, PAGE_BYTES_MIN);
}

static uint64_t read_count(const char *pool, const char *file)
{
    int64_t count = host_read_number(pool, "/%s", file);
    return count > 0 ? (uint64_t)count : 0;
}

static const char *node_directory(const struct packet_memory *plan, int node, char path[static 48])
{
    snprintf(path, 48, NODE_PATH, node);
    return plan->is_numa ? path : "/sys/kernel/mm";
}

static void read_pages(struct packet_memory *plan, const char *root, int index, uint64_t held_bytes)
{
    struct packet_memory_node *node = &plan->nodes[index];
    uint64_t reserved = 0;
    char path[48];
    glob_t pools;
    host_glob(root, &pools, "%s/hugepages/hugepages-*kB", node_directory(plan, index, path));
    for (size_t i = 0; i < pools.gl_pathc; i++) {
        const char *pool = pools.gl_pathv[i];
        uint64_t bytes = strtoull(strrchr(pool, '-') + 1, NULL, 10) * 1024;
        uint64_t count = read_count(pool, "nr_hugepages");
        reserved += bytes * count;
        node->free_bytes += bytes * read_count(pool, "free_hugepages");
        if (bytes >= PAGE_BYTES_MIN && (plan->page_bytes == 0 || bytes <= plan->page_bytes)) {
            plan->page_bytes = bytes;
            node->page_count = count;
        }
    }
    globfree(&pools);
    // The kernel does not tell every user on which nodes a process has its pages.
    node->free_bytes = MIN(node->free_bytes + held_bytes, reserved);
    plan->free_bytes += node->free_bytes;
    plan->reserved_bytes += reserved;
}

struct topology {
    const char *root;
    uint32_t nodes;      // one bit for each node that has CPUs: DPDK uses no others
    int worker_node;     // the node with the most workers
    uint32_t main_nodes; // the nodes on which the main thread may run
};

static struct topology read_topology(const struct config_node *config, const char *root)
{
    struct topology topology = {.root = root};
    char list[HOST_CPUS_TEXT_SIZE];
    cpu_set_t inherited;
    if (!host_read_field(root, "Cpus_allowed_list:", list, sizeof(list), "/proc/self/status") ||
        !host_cpus_parse(list, &inherited))
        CPU_ZERO(&inherited);
    for (int node = 0, max = -1; node < PACKET_MEMORY_NODES; node++) {
        cpu_set_t cpus;
        if (!host_read_cpus(root, &cpus, NODE_PATH "/cpulist", node) || CPU_COUNT(&cpus) == 0)
            continue;
        topology.nodes |= 1U << node;
        int workers = 0;
        for (uint32_t i = 0; i < config->core_count; i++)
            workers += CPU_ISSET(config->cores[i], &cpus);
        topology.worker_node = workers > max ? node : topology.worker_node;
        max = MAX(max, workers);
        CPU_AND(&cpus, &cpus, &inherited);
        topology.main_nodes |= CPU_COUNT(&cpus) > 0 ? 1U << node : 0;
    }
    return powerof2(topology.nodes) ? (struct topology){.root = root, .nodes = 1} : topology;
}

// Returns the node of the NIC, or that of the workers for a device without one.
static int device_node(const struct topology *topology, const char *device)
{
    char name[HOST_PCI_ADDRESS_SIZE];
    const char *iface = strstr(device, ",iface=");
    int64_t node = -1;
    if (host_pci_address(device, name))
        node = host_read_number(topology->root, "/sys/bus/pci/devices/%s/numa_node", name);
    else if (iface && sscanf(iface, ",iface=%15[^,]", name) == 1)
        node = host_read_number(topology->root, "/sys/class/net/%s/device/numa_node", name);
    bool is_known = node >= 0 && node < PACKET_MEMORY_NODES && (topology->nodes >> node & 1);
    return is_known ? (int)node : topology->worker_node;
}

static void add_ports(struct packet_memory *plan, const struct config *config,
                      const struct topology *topology)
{
    for (uint32_t i = 0; i < config->port_count; i++) {
        const struct config_port *port = &config->ports[i];
        if (!owns_pool(config, port))
            continue;
        const char *device = port->bond.member_count ? port->bond.members[0] : port->device;
        int node = plan->port_nodes[i] = device_node(topology, device);
        plan->nodes[node].share_bytes += pool_bytes(config, port, UINT32_MAX, true);
        // The other members share that pool, but have their rings on their own nodes.
        for (uint32_t j = 1; j < port->bond.member_count; j++)
            plan->nodes[device_node(topology, port->bond.members[j])].share_bytes += PAGE_BYTES_MIN;
        plan->ordinary_advised_bytes += pool_bytes(config, port, UINT32_MAX, false);
        // A kernel interface may have only one queue.
        plan->ordinary_min_bytes +=
            pool_bytes(config, port, strstr(device, "iface") ? 1 : UINT32_MAX, false);
    }
    plan->ordinary_advised_bytes = with_overhead(plan->ordinary_advised_bytes);
}

// Places the part of node.memory that no port needs, beginning at the first port's node. The first
// round leaves half of each node's pages to the next process of an upgrade.
static void place_surplus(struct packet_memory *plan, uint64_t bytes)
{
    for (int i = 0; i < 2 * PACKET_MEMORY_NODES; i++) {
        struct packet_memory_node *node =
            &plan->nodes[(plan->port_nodes[0] + i) % PACKET_MEMORY_NODES];
        uint64_t max =
            node->free_bytes / PAGE_BYTES_MIN / (i < PACKET_MEMORY_NODES ? 2 : 1) * PAGE_BYTES_MIN;
        uint64_t taken = max > node->share_bytes ? MIN(bytes, max - node->share_bytes) : 0;
        node->share_bytes += taken;
        bytes -= taken;
    }
    plan->nodes[plan->port_nodes[0]].share_bytes += bytes;
}

struct packet_memory packet_memory_plan(const struct config *config, const char *root,
                                        uint64_t held_bytes)
{
    const struct topology topology = read_topology(&config->node, root);
    struct packet_memory plan = {.is_numa = topology.nodes != 1};
    add_ports(&plan, config, &topology);
    uint64_t needed = 0, wanted = config->node.memory_bytes;
    for (int i = 0; i < PACKET_MEMORY_NODES; i++) {
        if (topology.nodes >> i & 1)
            read_pages(&plan, root, i, held_bytes);
        // If the main thread has only one node, DPDK aborts without pages there for its tables.
        if (plan.nodes[i].share_bytes > 0 || topology.main_nodes == 1U << i)
            plan.nodes[i].share_bytes = with_overhead(plan.nodes[i].share_bytes);
        needed += plan.nodes[i].share_bytes;
    }
    plan.ordinary_bytes =
        wanted == DEFAULT_BYTES ? MAX(wanted, plan.ordinary_advised_bytes) : wanted;
    plan.huge_bytes = MAX(needed, roundup(wanted, PAGE_BYTES_MIN));
    place_surplus(&plan, plan.huge_bytes - needed);
    plan.missing_bytes = plan.huge_bytes;
    for (int i = 0; i < PACKET_MEMORY_NODES; i++)
        plan.missing_bytes -= MIN(plan.nodes[i].share_bytes, plan.nodes[i].free_bytes);
    return plan;
}

bool packet_memory_lacks(const struct packet_memory *plan, int node,
                         struct packet_memory_shortage *shortage)
{
    CHECK(plan->page_bytes > 0);
    const struct packet_memory_node *pages = &plan->nodes[node];
    if (pages->share_bytes <= pages->free_bytes)
        return false;
    char place[32] = "", path[48];
    if (plan->is_numa)
        snprintf(place, sizeof(place), " on NUMA node %d", node);
    snprintf(shortage->message, sizeof(shortage->message),
             "DPDK needs %" PRIu64 " MiB of huge pages%s, but %" PRIu64 " MiB are available",
             pages->share_bytes >> 20, place, pages->free_bytes >> 20);
    shortage->page_count =
        pages->page_count + howmany(pages->share_bytes - pages->free_bytes, plan->page_bytes);
    snprintf(shortage->command, sizeof(shortage->command),
             "echo %" PRIu64 " > %s/hugepages/hugepages-%" PRIu64 "kB/nr_hugepages",
             shortage->page_count, node_directory(plan, node, path), plan->page_bytes / 1024);
    return true;
}
