// Passes the ports from one process to another in a binary upgrade. Main thread.
//
// A device has one user at a time, so one process closes it and the other opens it. Between
// port_handover_begin() and port_handover_end(), closing and opening leave the TAP interfaces as
// they are: up, with their addresses, routes and rules. The kernel's connections over a punt
// interface, such as BGP sessions, therefore survive.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/config/model/model.h"

struct port;

// What the next user of a port needs to know before it has the device.
struct port_handover_port {
    uint8_t mac[6];
    uint32_t buffer_count; // 0 if the port uses the pool of another one
    uint32_t buffer_room;
    int buffer_node;
    uint32_t rss_entries; // the size of its RSS table, or 0 if Weir cannot steer with it
    uint32_t rx_queues_max;
};

struct port_handover {
    bool huge_pages;
    bool physical_addresses; // DPDK's IOVA mode, which follows the devices that it starts with
    uint32_t port_count;
    struct port_handover_port ports[CONFIG_PORTS_MAX];
};

// Returns true if every port is a PCI, AF_XDP or TAP device, or a bond of PCI or TAP devices. No
// other kind can be handed over.
bool port_handover_supports(const struct config *config);
uint32_t port_handover_count_pci(const struct config *config);

// Describes the settings that must be the same in both processes. The caller frees the text.
// Different releases compare it, so its format must not change.
char *port_handover_layout(const struct config *config);

// Returns false if the free huge pages do not suffice for a second process. `why` (ERRBUF_SIZE)
// then has the remedy.
bool port_handover_has_huge_pages(const struct config *config, char *why);

void port_handover_describe(struct port *const *ports, uint32_t count, uint32_t workers,
                            struct port_handover *handover);

// The old process calls it before port_stop(), and the new one before port_system_start().
void port_handover_begin(const struct port_handover *handover);
// Creates the packet buffers that port_open() is likely to need.
void port_handover_create_buffers(void);
// Stops the ports, and returns when another process can open their devices.
void port_handover_release(struct port *const *ports, uint32_t count);
// A TAP interface that no process has open disappears now. Does nothing outside a handover.
void port_handover_end(void);
