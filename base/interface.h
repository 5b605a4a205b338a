// The kernel's network interfaces, in this process's namespace.
#pragma once

#include <ifaddrs.h>

#include "base/ip.h"

// Returns false if the entry of getifaddrs() has no IP address.
bool interface_address(const struct ifaddrs *entry, struct ip_address *address);

// Returns true if any interface has an address in the prefix.
bool interface_any_in(const struct ifaddrs *entries, const struct ip_prefix *prefix);

// Returns false if the interface is missing, is down or has no carrier.
bool interface_has_link(const char *name);
