// The kernel's network interfaces, in this process's namespace.
#pragma once

#include <ifaddrs.h>
#include <netinet/in.h>

#include "base/wire/ip.h"

// Returns true for 0.0.0.0 and ::, which stand for the addresses of all interfaces.
static inline bool ip_is_wildcard(const struct ip_address *address)
{
    const struct ip_address v4 = ip_from_v4(&(uint32_t){0});
    return ip_equal(address, &v4) || ip_equal(address, &(struct ip_address){.bytes = {0}});
}

// The family must be AF_INET or AF_INET6.
static inline struct ip_address ip_from_socket(const struct sockaddr *address)
{
    const void *any = address;
    return address->sa_family == AF_INET
               ? ip_from_v4(&((const struct sockaddr_in *)any)->sin_addr)
               : ip_from_v6(&((const struct sockaddr_in6 *)any)->sin6_addr);
}

// Returns false if the entry of getifaddrs() has no IP address.
bool interface_address(const struct ifaddrs *entry, struct ip_address *address);

// Returns true if any interface has an address in the prefix.
bool interface_any_in(const struct ifaddrs *entries, const struct ip_prefix *prefix);

// Returns false if the interface is missing, is down or has no carrier.
bool interface_has_link(const char *name);
