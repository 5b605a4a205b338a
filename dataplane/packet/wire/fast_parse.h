// Parses a burst of frames for the fast path. A plain packet is an untagged frame for our MAC
// address with an IPv4 header without options, or an IPv6 header without extensions. It is not a
// fragment, has a hop left, and has a valid TCP or UDP header with a source port. wire_parse()
// accepts every plain packet with the same result (tests/fuzz/packet_parse_fuzz.c). A frame that is
// not plain may still be valid.
#pragma once

#include <netinet/in.h>
#include <stdbool.h>

#include "base/containers/bitset.h"
#include "dataplane/packet/wire/load.h"
#include "dataplane/packet/wire/parse.h"

// Offsets in a plain frame.
enum {
    WIRE_FAST_IP = WIRE_ETHERNET_SIZE,
    WIRE_FAST_V4_SOURCE = WIRE_FAST_IP + WIRE_IPV4_SOURCE,
    WIRE_FAST_V4_DESTINATION = WIRE_FAST_IP + WIRE_IPV4_DESTINATION,
    WIRE_FAST_V6_SOURCE = WIRE_FAST_IP + WIRE_IPV6_SOURCE,
    WIRE_FAST_V6_DESTINATION = WIRE_FAST_IP + WIRE_IPV6_DESTINATION,
    WIRE_FAST_V4_L4 = WIRE_FAST_IP + WIRE_IPV4_SIZE,
    WIRE_FAST_V6_L4 = WIRE_FAST_IP + WIRE_IPV6_SIZE,
};

// The parser may read this many bytes of a buffer, however short its frame is.
#define WIRE_FAST_READ_SIZE 80

struct wire_summary {
    uint16_t ip_size; // bytes of the IP packet
    uint8_t protocol;
    uint8_t tcp_flags; // 0 unless the protocol is TCP
};

// An end of a packet is one word: four bytes of address, the port and the protocol, as they lie in
// the packet. An IPv6 end has the last four bytes of its address.
static inline uint64_t wire_end(uint32_t address, uint16_t port, uint8_t protocol)
{
    return address | (uint64_t)port << 32 | (uint64_t)protocol << 48;
}

static inline uint16_t wire_end_port(uint64_t end)
{
    return (uint16_t)(end >> 32);
}

struct wire_burst {
    // The caller fills these two.
    _Alignas(32) uint8_t *frames[BITSET_SIZE]; // borrowed
    uint32_t sizes[BITSET_SIZE];
    // Of an IP packet that is not plain, only the addresses are valid.
    uint64_t sources[BITSET_SIZE], destinations[BITSET_SIZE]; // ends
    struct wire_summary summaries[BITSET_SIZE];
    uint32_t plain, v6, udp; // sets; the last two are valid for plain packets
};

// Parses the first `count` frames. `mac` is from wire_mac_word(). Unless `checksums_known`, it
// verifies the IPv4 header checksums. It points the unused slots at the first frame, so a later
// pass may prefetch from any slot.
void wire_fast_parse(struct wire_burst *burst, uint32_t count, uint64_t mac, bool checksums_known);

// Returns the positions of the summaries whose TCP flags in `mask` are `flags`.
static inline uint32_t wire_where_flags(const struct wire_summary *summaries, uint8_t mask,
                                        uint8_t flags)
{
    _Static_assert(offsetof(struct wire_summary, tcp_flags) == 3, "the top byte of a word");
    return bitset_where_word(summaries, (uint32_t)mask << 24, (uint32_t)flags << 24);
}

static inline uint32_t wire_where_protocol(const struct wire_summary *summaries, uint8_t protocol)
{
    _Static_assert(offsetof(struct wire_summary, protocol) == 2, "the third byte of a word");
    return bitset_where_word(summaries, 0xffU << 16, (uint32_t)protocol << 16);
}

static inline uint64_t wire_mac_word(const uint8_t *mac)
{
    return wire_load32(mac) | (uint64_t)wire_load16(mac + 4) << 32;
}

static inline uint8_t *wire_fast_l4(uint8_t *frame, bool v4)
{
    return frame + (v4 ? WIRE_FAST_V4_L4 : WIRE_FAST_V6_L4);
}

// Returns the bytes of the TCP or UDP header and its data.
static inline uint32_t wire_fast_l4_size(struct wire_summary summary, bool v4)
{
    return summary.ip_size - (uint32_t)(v4 ? WIRE_IPV4_SIZE : WIRE_IPV6_SIZE);
}

// Returns the destination of an IPv4 packet that has no options and is not a fragment, or else 0.
// It validates nothing else, so it suits only packets that are about to be dropped.
static inline uint64_t wire_fast_peek_destination(const uint8_t *frame)
{
    const uint8_t *ip = frame + WIRE_FAST_IP;
    if ((wire_load32(ip - 2) & 0xffffff) != 0x450008 || wire_load16(ip + 6) & 0xff3f)
        return 0;
    return wire_end(wire_load32(frame + WIRE_FAST_V4_DESTINATION),
                    wire_load16(frame + WIRE_FAST_V4_L4 + 2), ip[9]);
}
