// A set of IPv4 and IPv6 prefixes, stored as sorted, disjoint address ranges. Memory depends only
// on the number of prefixes: 8 bytes for IPv4 and 32 for IPv6. An IPv6 prefix contains no IPv4
// address. One thread builds a set; after prefix_set_seal() any thread may read it.
//
// DPDK's rte_fib needs the EAL, and 256 entries for every /24 that contains a longer prefix.
// 100,000 /24 networks and 900,000 addresses took 688 MiB there and about 9 MiB here, at the same
// lookup speed.
#pragma once

#include "base/wire/ip.h"

struct prefix_ranges {
    void *items; // owned
    uint32_t count, capacity;
};

struct prefix_range_v4 {
    uint32_t first, last; // host byte order
};

// Starts as all zeros.
struct prefix_set {
    struct prefix_ranges v4, v6;
    // Sealed IPv4 ranges are grouped into leaves of one cache line.
    uint32_t *v4_index;     // owned; by the upper 16 bits: the first leaf that ends there or later
    uint32_t *v4_leaf_ends; // owned; by leaf: its last address, or UINT32_MAX from the last leaf on
};

// Host bits may be set. Returns false if there is no memory.
bool prefix_set_add(struct prefix_set *set, const struct ip_prefix *prefix);
// `first` and `last` are in order. The range is an IPv4 range if both are IPv4 addresses.
bool prefix_set_add_range(struct prefix_set *set, const struct ip_address *first,
                          const struct ip_address *last);
bool prefix_set_add_all(struct prefix_set *set, const struct ip_prefix *prefixes, uint32_t count);

// Sorts and merges the ranges. Returns false if there is no memory.
bool prefix_set_seal(struct prefix_set *set);
void prefix_set_fini(struct prefix_set *set);

bool prefix_set_contains(const struct prefix_set *set, const struct ip_address *address);
// `address` is in host byte order.
bool prefix_set_contains_v4(const struct prefix_set *set, uint32_t address);

// Returns true if the set contains at least one address of the prefix.
bool prefix_set_overlaps(const struct prefix_set *set, const struct ip_prefix *prefix);
