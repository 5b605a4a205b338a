// The access list: who may begin to talk to us. Compiled from the configuration's rules by the main
// thread into a multi-bit trie for each IP version (librte_acl), constant afterwards and read by
// all workers. The cost of a match is a walk over the bytes of the packet's tuple, whatever the
// number of rules.
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/config/model/model.h"
#include "base/error.h"
#include "base/wire/ip.h"

#define ACCESS_BURST_MAX 64
#define ACCESS_NO_RULE   UINT32_MAX

// A rule stands for every combination of its lists' items, and all rules for
// CONFIG_COMBINATIONS_MAX at most.
#define ACCESS_WHY_SIZE 256

#define ACCESS_FILTER_BITS (1U << 16)

struct access_list {
    struct rte_acl_ctx *v4; // owned; NULL if no rule has that version
    struct rte_acl_ctx *v6; // owned
    // By `v4`: a bit for each value of access_filter_bit() that occurs in a rule's source networks.
    uint64_t filters[2][ACCESS_FILTER_BITS / 64];
};

// A packet as rules see it. Both addresses are of one version. Ports in network byte order, 0 for
// protocols that have none.
struct access_key {
    uint8_t protocol; // IPPROTO_*
    uint8_t zero[3];
    struct ip_address source;
    struct ip_address destination;
    uint16_t source_port;
    uint16_t destination_port;
};

// `rules` is borrowed for the call. NULL and ERROR_NONE for no rules. ERROR_TOO_LARGE above
// CONFIG_COMBINATIONS_MAX, ERROR_NO_MEMORY where DPDK's memory cannot hold the tries; `why`
// (ACCESS_WHY_SIZE bytes) has a sentence.
enum error access_list_create(const struct config_access_rule *rules, uint32_t count,
                              struct access_list **list, char *why);
void access_list_destroy(struct access_list *list); // NULL is allowed

// The first rule, as its index in the configuration, that matches each of `count` keys (at most
// ACCESS_BURST_MAX), or ACCESS_NO_RULE.
void access_match(const struct access_list *list, const struct access_key *keys, uint32_t count,
                  uint32_t *rules);

// A VIP, as rules see it.
struct access_target {
    struct ip_address address;
    struct config_port_range ports;
    uint8_t protocol;
};

// Which of the packets to a VIP a rule matches.
enum access_scope {
    ACCESS_SCOPE_NONE,
    ACCESS_SCOPE_SOURCES, // only packets for whose source access_may_name() is true
    ACCESS_SCOPE_PORTS,   // some packets from any source
    ACCESS_SCOPE_ALL,
};

enum access_scope access_rule_scope(const struct config_access_rule *rule,
                                    const struct access_target *target);

// Returns false if an IPv4 address, in network byte order, is in no source network of any rule.
// Networks of length 0 do not count.
static inline bool access_may_name_v4(const struct access_list *list, uint32_t address)
{
    const uint16_t bit = (uint16_t)address;
    return list->filters[true][bit / 64] >> bit % 64 & 1;
}

// Returns the first two bytes of an IPv4 address, or the next two of an IPv6 address, which vary
// more than its first.
static inline uint16_t access_filter_bit(const struct ip_address *address)
{
    uint16_t bit;
    memcpy(&bit, address->bytes + (ip_is_v4(address) ? 12 : 2), sizeof(bit));
    return bit;
}

// Does what access_may_name_v4() does, for either version.
static inline bool access_may_name(const struct access_list *list, const struct ip_address *address)
{
    const uint16_t bit = access_filter_bit(address);
    return list->filters[ip_is_v4(address)][bit / 64] >> bit % 64 & 1;
}
