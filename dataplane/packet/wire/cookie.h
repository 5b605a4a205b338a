// SYN cookies (RFC 4987 section 3.6). Pure: the caller supplies the secret and the time.
//
// A cookie is the sequence number of a SYN-ACK:
//
//     bits 31..9   MAC over addresses, ports, the client's sequence number and bits 8..0
//     bit  8       parity of the key's period
//     bit  7       SACK permitted
//     bits 6..3    the client's window scale, or WIRE_SCALE_NONE
//     bits 2..0    the client's MSS, rounded down to one of eight values
//
// Clients without timestamps therefore keep SACK and window scaling. For a client with timestamps,
// the TSval of the SYN-ACK carries the exact MSS. docs/design/packet-plane.md#syn-proxy
#pragma once

#include "base/hash/siphash.h"
#include "dataplane/packet/wire/handshake.h"
#include "dataplane/packet/wire/load.h"

// The key changes once per period. A cookie is accepted for one to two periods.
#define COOKIE_PERIOD_S 64u
// The clock of a node that shares the secret may be ahead by this much.
#define COOKIE_SKEW_S 4u

#define COOKIE_DATA_BITS 9

struct cookie_keys {
    struct siphash_key by_parity[2];
    uint32_t parity; // of the current period, whose key signs new cookies
};

// Derives the keys that are valid at `now_s`, in seconds since 1970.
struct cookie_keys cookie_keys_at(struct siphash_key secret, uint64_t now_s);

// Returns the first of the two words that are hashed. `ip` is the header of a client's packet.
static inline uint64_t cookie_address_word(struct siphash_key key, const uint8_t *ip, bool v4)
{
    if (v4)
        return wire_load64(ip + WIRE_IPV4_SOURCE);
    uint64_t addresses[4];
    memcpy(addresses, ip + WIRE_IPV6_SOURCE, sizeof(addresses));
    return siphash13_words(key, addresses, 4);
}

// Returns the second word: the ports and the client's initial sequence number.
static inline uint64_t cookie_port_word(const uint8_t *tcp, uint32_t client_isn)
{
    return wire_load32(tcp) | (uint64_t)client_isn << 32;
}

// Combines the SipHash of both words with the cookie's low bits. The MAC covers those bits, so an
// ACK for the first bytes of a server's data is not mistaken for the end of a handshake.
static inline uint32_t cookie_seal(uint64_t hash, uint32_t data)
{
    uint64_t mixed = (hash ^ data * 0x9e3779b97f4a7c15u) * 0xd6e8feb86659fd93u;
    return (uint32_t)(mixed >> (32 + COOKIE_DATA_BITS)) << COOKIE_DATA_BITS | data;
}

static const uint16_t cookie_mss_table[8] = {256, 536, 1220, 1360, 1400, 1440, 1460, 8940};

// Returns the cookie for a client's offer, whose MSS is not 0.
static inline uint32_t cookie_make(uint64_t hash, uint32_t parity, const struct wire_offer *offer)
{
    uint32_t index = 7;
    while (index > 0 && cookie_mss_table[index] > offer->mss)
        index--;
    return cookie_seal(hash, parity << 8 | (uint32_t)offer->sack << 7 |
                                 (uint32_t)offer->scale << 3 | index);
}

// Returns the TSval of the SYN-ACK. It does not depend on the time, so the replies to a
// retransmitted SYN are identical.
static inline uint32_t cookie_timestamp(uint64_t hash, uint16_t mss)
{
    return (uint32_t)hash << 16 | mss;
}

// Returns true if `ack`, read from the headers at `ip` and `tcp`, acknowledges a cookie that was
// issued for `client_isn`. Fills `offer` with the options of the client's SYN.
bool cookie_check(const struct cookie_keys *keys, const uint8_t *ip, bool v4, const uint8_t *tcp,
                  const struct wire_handshake *ack, uint32_t client_isn, struct wire_offer *offer);
