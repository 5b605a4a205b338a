// Keeps the machine's other interfaces from speaking for Weir's addresses. By default, Linux
// answers ARP for any of its addresses on every interface, and may use any as the source of a
// request. For IPv6, it uses only the interface's own addresses.
#pragma once

#include <ifaddrs.h>

#include "base/config/config.h"

struct config_arp_conflict {
    error_buffer problem; // names the interface, and the setting or the address
    char remedy[192];
};

// Returns true if the kernel gets addresses from Weir: with a punt interface, or with `vrrp`.
bool config_arp_needs_settings(const struct config *config);

// Raises `arp_ignore` and `arp_announce` for all interfaces. Returns true if it has changed one.
bool config_arp_apply_settings(void);

// Finds an interface that can speak for one of Weir's addresses. `root` is as in base/os/host.h.
// `assumes_settings` skips what config_arp_apply_settings() would correct.
bool config_arp_find_conflict(const struct config *config, const char *root,
                              const struct ifaddrs *entries, bool assumes_settings,
                              struct config_arp_conflict *conflict);
