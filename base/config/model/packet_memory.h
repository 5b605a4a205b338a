// The memory that DPDK needs for a configuration, and the NUMA nodes that must provide it. The data
// plane sizes its pools and starts DPDK by these functions, and `weirctl doctor` checks by them.
// `root` is as in base/os/host.h.
#pragma once

#include "base/config/model/model.h"

#define PACKET_MEMORY_NODES     32 // DPDK's limit
#define PACKET_MEMORY_TEXT_SIZE 160

// Numbers of packet buffers.
#define PACKET_BUFFERS_CACHE    256U  // a thread's mempool cache, which may grow by half
#define PACKET_BUFFERS_PUNT     256U  // a queue of a punt interface
#define PACKET_BUFFERS_WORKER   800U  // a worker's burst, held packets and fragments
#define PACKET_BUFFERS_OUTBOXES 128U  // a worker's outboxes for one port
#define PACKET_BUFFERS_INBOX    1024U // hand-offs between two workers
#define PACKET_BUFFERS_MAIN     1024U // packets that wait for a neighbour

// Returns the number of buffers for all queues and caches in the pool of `port`, which is the first
// port of its device.
uint32_t packet_buffers_queued(const struct config *config, const struct config_port *port,
                               uint32_t workers, uint32_t rx_queues);
// Returns the number of further buffers of each pool that the packet plane may hold.
uint32_t packet_buffers_held(const struct config *config);
// Returns the data room of a buffer, with its headroom.
uint32_t packet_buffer_room(uint32_t mtu, bool xdp);
uint64_t packet_buffer_bytes(uint32_t room, bool huge_pages);

// Huge pages of all sizes, on one NUMA node.
struct packet_memory_node {
    uint64_t free_bytes;
    uint64_t share_bytes; // what DPDK takes here; above `free_bytes` if pages are missing
    uint64_t page_count;  // of the size `page_bytes`, free or not
};

struct packet_memory {
    // With huge pages, DPDK takes node.memory or what the ports need, whichever is more.
    uint64_t huge_bytes, free_bytes, reserved_bytes, missing_bytes;
    uint64_t page_bytes; // the size to reserve; 0: the kernel has no huge pages
    bool is_numa;        // false: nodes[0] is the whole machine
    struct packet_memory_node nodes[PACKET_MEMORY_NODES];
    int port_nodes[CONFIG_PORTS_MAX]; // of each port's pool
    // Without them, it is limited to `ordinary_bytes`. The exact need depends on the drivers, and
    // lies between the other two.
    uint64_t ordinary_bytes, ordinary_min_bytes, ordinary_advised_bytes;
};

// `held_bytes` of huge pages belong to the running data plane, and count as free.
struct packet_memory packet_memory_plan(const struct config *config, const char *root,
                                        uint64_t held_bytes);

struct packet_memory_shortage {
    char message[PACKET_MEMORY_TEXT_SIZE];
    char command[PACKET_MEMORY_TEXT_SIZE]; // reserves the missing pages
    uint64_t page_count;                   // after that command
};
// Returns true if the node lacks huge pages. The kernel must support them.
bool packet_memory_lacks(const struct packet_memory *plan, int node,
                         struct packet_memory_shortage *shortage);
