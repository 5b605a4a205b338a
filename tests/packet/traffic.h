// The packets that most tests send between the stations of stations.h, as specs to vary.
#pragma once

#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes/byteorder.h"
#include "base/hash/random.h"
#include "dataplane/packet/wire/parse.h"
#include "tests/packet/frame.h"
#include "tests/packet/stations.h"

enum {
    UDP = 0, // in place of TCP flags
    SYN = WIRE_TCP_SYN,
    ACK = WIRE_TCP_ACK,
    FIN = WIRE_TCP_FIN,
    RST = WIRE_TCP_RST,
    URG = WIRE_TCP_URG,
};

#define CLIENT_PORT 40000
#define MEMBER_PORT 8080

static inline bool is_v6(const char *address)
{
    return strchr(address, ':');
}

// Where the transport header is in a plain frame of this address's IP version.
static inline size_t l4_offset(const char *address)
{
    return is_v6(address) ? FRAME_IPV6_L4 : FRAME_IPV4_L4;
}

// The transport header of a plain frame of either version.
static inline const uint8_t *l4_header(const struct frame *frame)
{
    return frame->bytes + (frame->bytes[12] == 0x86 ? FRAME_IPV6_L4 : FRAME_IPV4_L4);
}

static inline uint16_t ipv4_id_of(const struct frame *frame)
{
    return load_be16(frame->bytes + FRAME_IP_AT + 4);
}

// A segment or a datagram without data, for the MAC address of the front port.
static inline struct frame_spec to_front(const char *source, uint16_t source_port,
                                         const char *destination, uint16_t port, uint8_t flags)
{
    return (struct frame_spec){
        .destination_mac = front_mac,
        .source = source,
        .destination = destination,
        .protocol = flags == UDP ? IPPROTO_UDP : IPPROTO_TCP,
        .source_port = source_port,
        .destination_port = port,
        .tcp_flags = flags,
    };
}

// The same from the usual client, in the VIP's IP version and with some data.
static inline struct frame_spec client_packet(const char *vip, uint16_t port, uint8_t flags)
{
    struct frame_spec spec =
        to_front(is_v6(vip) ? "fd00:1::10" : "10.1.0.10", CLIENT_PORT, vip, port, flags);
    spec.source_mac = client_mac;
    spec.payload_size = 32;
    return spec;
}

static inline struct frame_spec with_macs(struct frame_spec spec, const uint8_t *to,
                                          const uint8_t *from)
{
    spec.destination_mac = to;
    spec.source_mac = from;
    return spec;
}

static inline struct frame_spec with_tcp(struct frame_spec spec, uint8_t flags, uint32_t sequence,
                                         uint32_t acknowledged)
{
    spec.tcp_flags = flags;
    spec.tcp_numbers = true;
    spec.tcp_sequence = sequence;
    spec.tcp_acknowledged = acknowledged;
    return spec;
}

// Adds IP options that say nothing: such a packet takes the general path.
static inline struct frame_spec with_ip_options(struct frame_spec spec)
{
    if (is_v6(spec.destination))
        spec.extensions[spec.extension_count++] = IPPROTO_DSTOPTS;
    else
        spec.ipv4_options = span_of("\x01\x01\x01\x01", 4);
    return spec;
}

// An ICMP error from `source` to the sender of `about`, which it quotes whole. The quotation is
// valid until the next call.
static inline struct frame_spec icmp_error_about(struct frame_spec about, const char *source,
                                                 uint8_t type, uint8_t code, uint32_t rest)
{
    static struct frame quoted;
    frame_build(&quoted, &about);
    return (struct frame_spec){
        .source = source,
        .destination = about.source,
        .protocol = is_v6(source) ? IPPROTO_ICMPV6 : IPPROTO_ICMP,
        .icmp_type = type,
        .icmp_code = code,
        .icmp_rest = rest,
        .payload = quoted.bytes + FRAME_IP_AT,
        .payload_size = (uint16_t)(quoted.size - FRAME_IP_AT),
    };
}

// The same for "fragmentation needed" or "packet too big".
static inline struct frame_spec icmp_too_big(struct frame_spec about, const char *source,
                                             uint32_t mtu)
{
    return icmp_error_about(about, source, is_v6(source) ? 2 : 3, is_v6(source) ? 0 : 4, mtu);
}

// Makes up a client of a flood, in 198.18.0.0/15. Returns its port.
static inline uint16_t random_client(struct random *random, char address[static IP_TEXT_SIZE])
{
    uint64_t bits = random_next(random);
    (void)snprintf(address, IP_TEXT_SIZE, "198.%u.%u.%u", 18 + (unsigned)(bits & 1),
                   (unsigned)(bits >> 8 & 255), (unsigned)(bits >> 16 & 255));
    return (uint16_t)(bits >> 32 | 1024);
}
