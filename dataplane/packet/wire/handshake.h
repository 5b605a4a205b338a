// Reads and writes the TCP segments of a handshake that Weir takes part in: SYN, SYN-ACK, ACK and
// RST, all without data. The functions are inline because a SYN flood runs them for every packet.
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/bytes/byteorder.h"
#include "dataplane/packet/wire/checksum.h"
#include "dataplane/packet/wire/options.h"

#define WIRE_SCALE_MAX  14 // RFC 7323 section 2.3
#define WIRE_SCALE_NONE 15 // no window scale option

#define WIRE_HANDSHAKE_TTL 64

// The size of the largest frame that wire_handshake_write() produces.
#define WIRE_HANDSHAKE_FRAME_MAX (WIRE_ETHERNET_SIZE + WIRE_IPV6_SIZE + WIRE_TCP_SIZE + 20)

// The options that a SYN or SYN-ACK negotiates.
struct wire_offer {
    uint16_t mss;  // 0: no MSS option
    uint8_t scale; // window scale shift, or WIRE_SCALE_NONE
    bool sack;
    bool timestamps;
};

// A TCP header in host byte order. Without SYN, only `timestamps` of the offer is written.
struct wire_handshake {
    uint32_t sequence, acknowledged;
    uint32_t tsval, tsecr; // valid if offer.timestamps
    uint16_t window;
    uint8_t flags;
    struct wire_offer offer;
};

// The addresses (4 or 16 bytes) and ports (network byte order) of a segment. The addresses may
// point into the frame that is being overwritten.
struct wire_tuple {
    const uint8_t *source, *destination;
    uint16_t source_port, destination_port;
};

// Reads options in any order. Reading stops at a malformed option, as it does in Linux.
void wire_handshake_read_options(const uint8_t *tcp, size_t header_size,
                                 struct wire_handshake *segment);

// Reads a TCP header that a parser has accepted, so the whole header is present.
static inline __attribute__((always_inline)) void
wire_handshake_read(const uint8_t *tcp, struct wire_handshake *segment)
{
    size_t header_size = (tcp[12] >> 4) * 4u;
    const uint8_t *options = tcp + WIRE_TCP_SIZE;
    *segment = (struct wire_handshake){.sequence = load_be32(tcp + 4),
                                       .acknowledged = load_be32(tcp + 8),
                                       .window = load_be16(tcp + 14),
                                       .flags = tcp[13],
                                       .offer = {.scale = WIRE_SCALE_NONE}};
    // Linux's order: MSS, SACK permitted, timestamps, NOP, window scale.
    if (header_size == WIRE_TCP_SIZE + 20 && load_be16(options) == 0x0204 &&
        load_be32(options + 4) == 0x0402080a && load_be32(options + 16) >> 8 == 0x010303 &&
        options[19] <= WIRE_SCALE_MAX) {
        segment->offer = (struct wire_offer){
            .mss = load_be16(options + 2), .scale = options[19], .sack = true, .timestamps = true};
        segment->tsval = load_be32(options + 8);
        segment->tsecr = load_be32(options + 12);
    } else if (header_size > WIRE_TCP_SIZE) {
        wire_handshake_read_options(tcp, header_size, segment);
    }
}

// Appends big-endian words to a header and sums them for its checksum.
struct wire_words {
    uint8_t *at;
    uint64_t sum;
};

static inline __attribute__((always_inline)) void wire_words_add(struct wire_words *words,
                                                                 uint32_t value)
{
    store_be32(words->at, value);
    words->at += sizeof(value);
    words->sum += value;
}

static inline __attribute__((always_inline)) void
wire_handshake_write_options(struct wire_words *words, const struct wire_handshake *segment)
{
    bool syn = segment->flags & WIRE_TCP_SYN, sack = syn && segment->offer.sack;
    if (syn)
        wire_words_add(words, 0x02040000u | segment->offer.mss);
    if (segment->offer.timestamps) {
        wire_words_add(words, sack ? 0x0402080au : 0x0101080au);
        wire_words_add(words, segment->tsval);
        wire_words_add(words, segment->tsecr);
    } else if (sack) {
        wire_words_add(words, 0x01010402u);
    }
    if (syn && segment->offer.scale != WIRE_SCALE_NONE)
        wire_words_add(words, 0x01030300u | segment->offer.scale);
}

// Writes the IP header in front of `tcp_size` bytes. Returns the sum of its addresses.
static inline __attribute__((always_inline)) uint64_t
wire_handshake_write_ip(uint8_t *ip, bool v4, const struct wire_tuple *tuple, uint32_t tcp_size)
{
    const uint32_t hop_limit = WIRE_HANDSHAKE_TTL, address_words = v4 ? 1 : 4;
    uint32_t addresses[8];
    for (uint32_t i = 0; i < address_words; i++) {
        addresses[i] = load_be32(tuple->source + 4 * i);
        addresses[address_words + i] = load_be32(tuple->destination + 4 * i);
    }
    struct wire_words words = {.at = ip + (v4 ? WIRE_IPV4_SOURCE : WIRE_IPV6_SOURCE)};
    for (uint32_t i = 0; i < 2 * address_words; i++)
        wire_words_add(&words, addresses[i]);
    uint64_t address_sum = words.sum;
    words.at = ip;
    if (v4) {
        uint32_t third = hop_limit << 24 | IPPROTO_TCP << 16;
        wire_words_add(&words, 0x45000000u | (WIRE_IPV4_SIZE + tcp_size));
        wire_words_add(&words, 0x4000); // DF, so the identification may be 0 (RFC 6864)
        wire_words_add(&words, third | checksum_finish(words.sum + third));
    } else {
        wire_words_add(&words, 6u << 28);
        wire_words_add(&words, tcp_size << 16 | IPPROTO_TCP << 8 | hop_limit);
    }
    return address_sum;
}

// Writes a frame, except its MAC addresses, and returns its size.
static inline __attribute__((always_inline)) uint32_t wire_handshake_write(
    uint8_t *frame, bool v4, const struct wire_tuple *tuple, const struct wire_handshake *segment)
{
    uint8_t *ip = frame + WIRE_ETHERNET_SIZE, *tcp = ip + (v4 ? WIRE_IPV4_SIZE : WIRE_IPV6_SIZE);
    struct wire_words words = {.at = tcp + WIRE_TCP_SIZE};
    wire_handshake_write_options(&words, segment);
    uint32_t size = (uint32_t)(words.at - tcp);
    store_be16(frame + 2 * WIRE_MAC_SIZE, v4 ? 0x0800 : 0x86dd);
    words.sum += wire_handshake_write_ip(ip, v4, tuple, size) + IPPROTO_TCP + size;
    words.at = tcp;
    wire_words_add(&words,
                   __builtin_bswap32(tuple->source_port | (uint32_t)tuple->destination_port << 16));
    wire_words_add(&words, segment->sequence);
    wire_words_add(&words, segment->acknowledged);
    wire_words_add(&words, size << 26 | (uint32_t)segment->flags << 16 | segment->window);
    wire_words_add(&words, (uint32_t)checksum_finish(words.sum) << 16);
    return (uint32_t)(tcp - frame) + size;
}
