// What ethtool would show of a port's device, or of each member of its bond. Main thread. A device
// that is being reset is left out. Texts are valid during the visit.
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct port;

struct nic_link {
    const char *device;
    uint32_t speed_mbps; // 0: no link, or unknown
    bool autoneg;
    const char *fec, *pause; // NULL: the driver does not report it
};
typedef void nic_link_visitor(void *context, const struct nic_link *link);
void nic_walk_links(const struct port *port, nic_link_visitor *visit, void *context);

// The driver's extended statistics.
typedef void nic_xstat_visitor(void *context, const char *device, const char *name, uint64_t value);
void nic_walk_xstats(const struct port *port, nic_xstat_visitor *visit, void *context);
