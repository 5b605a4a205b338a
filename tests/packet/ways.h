// From a client by a virtual address to a member, and back to the address that the member knows.
#pragma once

#include "tests/packet/traffic.h"

struct way {
    const char *vip, *client, *member, *local; // `local`: whom the member answers
};

static const struct way fullnat_ways[] = {
    {"10.1.0.100", "10.1.0.10", "10.2.0.11", "10.2.0.200"},
    {"fd00:1::100", "fd00:1::10", "fd00:2::11", "fd00:2::200"},
    {"fd00:1::101", "fd00:1::10", "10.2.0.11", "10.2.0.200"}, // the member sees IPv4
};
#define FULLNAT_WAYS (sizeof(fullnat_ways) / sizeof(fullnat_ways[0]))

// Configurations with TCP on the first two ways, and on all three. `told` is how the members learn
// the client's address.
#define FULLNAT_TWO_WAYS(told)                                                 \
    FULLNAT_PORTS                                                              \
    "node: {name: test, cores: 0, flows: {per-worker: 4096}}\n"                \
    "pools:\n"                                                                 \
    "  - {name: p4, forward: fullnat, client-address: " told ",\n"             \
    "     members: [{name: m, address: 10.2.0.11, port: 8080}]}\n"             \
    "  - {name: p6, forward: fullnat, client-address: " told ",\n"             \
    "     members: [{name: m, address: 'fd00:2::11', port: 8080}]}\n"          \
    "vips:\n"                                                                  \
    "  - {name: t4, address: 10.1.0.100, port: 80, protocol: tcp, pool: p4}\n" \
    "  - {name: t6, address: 'fd00:1::100', port: 80, protocol: tcp, pool: p6}\n"
#define FULLNAT_ALL_WAYS(told) \
    FULLNAT_TWO_WAYS(told)     \
    "  - {name: t64, address: 'fd00:1::101', port: 80, protocol: tcp, pool: p4}\n"

static inline struct frame_spec from_client_of(const struct way *way)
{
    return (struct frame_spec){
        .destination_mac = front_mac,
        .source_mac = client_mac,
        .source = way->client,
        .destination = way->vip,
        .source_port = CLIENT_PORT,
        .destination_port = 80,
    };
}

// `port`: that which the member answers.
static inline struct frame_spec from_member_of(const struct way *way, uint16_t port)
{
    return (struct frame_spec){
        .destination_mac = back_mac,
        .source_mac = member_mac,
        .source = way->member,
        .destination = way->local,
        .source_port = MEMBER_PORT,
        .destination_port = port,
    };
}

// A client's packet as its member must get it, from `port`.
static inline struct frame_spec as_at_member(const struct way *way, struct frame_spec spec,
                                             uint16_t port)
{
    spec.source = way->local;
    spec.source_port = port;
    spec.destination = way->member;
    spec.destination_port = MEMBER_PORT;
    spec.ttl = 63;
    return with_macs(spec, member_mac, back_mac);
}

// A member's packet as the client must get it.
static inline struct frame_spec as_at_client(const struct way *way, struct frame_spec spec)
{
    spec.source = way->vip;
    spec.source_port = 80;
    spec.destination = way->client;
    spec.destination_port = CLIENT_PORT;
    spec.ttl = 63;
    return with_macs(spec, client_mac, front_mac);
}
