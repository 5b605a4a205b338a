// The header of the PROXY protocol, by which a balancer tells the server behind it who the client
// is: before a connection's first byte, or in front of a datagram.
// https://www.haproxy.org/download/2.9/doc/proxy-protocol.txt
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes/span.h"
#include "base/wire/ip.h"

// What a header says. Ports in host byte order.
struct proxy_header {
    bool local; // the balancer's own connection, a health check: the addresses say nothing
    struct ip_address client, service;
    uint16_t client_port, service_port;
};

enum proxy_header_verdict {
    PROXY_HEADER_DONE, // `*size` bytes of what was received
    PROXY_HEADER_MORE, // more must be received first
    PROXY_HEADER_BAD,  // it is none
};

// Reads a header of version 1 (section 2.1) or 2 (section 2.2) from the first bytes of a
// connection. Longer ones than PROXY_HEADER_READ_MAX are refused.
#define PROXY_HEADER_READ_MAX 2048u
enum proxy_header_verdict proxy_header_read(struct span received, struct proxy_header *header,
                                            uint32_t *size);

#define PROXY_HEADER_SIZE_V4  28u // for IPv4 clients
#define PROXY_HEADER_SIZE_V6  52u
#define PROXY_HEADER_PADDING  4u // makes either a multiple of eight: a TLV that says nothing
#define PROXY_HEADER_SIZE_MAX (PROXY_HEADER_SIZE_V6 + PROXY_HEADER_PADDING)

static inline uint32_t proxy_header_size(bool v4)
{
    return v4 ? PROXY_HEADER_SIZE_V4 : PROXY_HEADER_SIZE_V6;
}

// What is written. Ports in network byte order. A mixed pair is written as mapped IPv6.
struct proxy_header_told {
    const struct ip_address *client;
    const struct ip_address *service;
    uint16_t client_port;
    uint16_t service_port;
    bool datagram; // of UDP, else a connection of TCP
    bool padded;
};

// Writes a header of version 2; returns its size.
uint32_t proxy_header_write(uint8_t *out, const struct proxy_header_told *told);
