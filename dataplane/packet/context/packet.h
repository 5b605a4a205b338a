// A packet on the general path, and the verdict that a part gives it.
#pragma once

#include "dataplane/packet/context/context.h"
#include "dataplane/packet/wire/fragment.h"
#include "dataplane/packet/wire/icmp_error.h"

// What the SYN proxy sent in response to a packet.
enum observe_syn_proxy {
    OBSERVE_SYN_NONE,
    OBSERVE_SYN_COOKIE,  // a SYN-ACK to the client
    OBSERVE_SYN_CONNECT, // a SYN to the server
    OBSERVE_SYN_SPLICE,  // an ACK to the server, and a window update to the client
    OBSERVE_SYN_RESET,   // a RST to the client
};

enum verdict {
    VERDICT_NONE,           // no stage has decided yet
    VERDICT_SEND,           // on out_port, Ethernet header complete
    VERDICT_HOLD,           // on out_port, once the MAC of next_hop is known
    VERDICT_PUNT,           // to the kernel, through in_port's TAP interface
    VERDICT_PUNT_NEIGHBOUR, // the same, ARP, neighbour discovery or VRRP
    VERDICT_PUNT_CHECK,     // a reply to a health check: through out_port's TAP interface
    VERDICT_CONSUMED,       // it was for us and has been understood
    VERDICT_DELIVER,        // to the link of the stream worker `owner`
    VERDICT_HANDOFF,
    VERDICT_FOLLOW, // a later fragment: where its first one went
    VERDICT_AWAIT,  // a first fragment: anew when the last one has come
    VERDICT_SPLIT,  // on out_port, in fragments of at most size_max bytes
    VERDICT_DROP,
};

struct packet {
    struct rte_mbuf *mbuf;
    uint8_t *frame; // where the Ethernet header starts
    struct wire_packet wire;
    uint8_t verdict;   // enum verdict
    uint8_t reason;    // enum drop_reason, of VERDICT_DROP
    uint8_t syn_proxy; // enum observe_syn_proxy
    bool handed;       // another worker gave it to us: it is not handed on
    bool followed;     // a first fragment, where others are to follow
    bool reply;        // of what is forwarded: a member's, to a client
    bool wide;         // its key is from wide_find_key()
    bool crosses;      // of VERDICT_SPLIT: pieces of it become IPv6
    bool searched;     // an ICMP error or a fragment whose flow is sought at all workers
    uint16_t origin;   // the worker that began the search for an ICMP error
    uint16_t in_port;
    uint16_t out_port;
    uint16_t owner;   // of VERDICT_HANDOFF: the worker
    uint16_t service; // slot; 0: of none, or not known (yet)
    uint16_t member;  // slot; 0: not known (yet)
    uint16_t limit;   // slot of the rate limit that dropped it; 0: none
    uint16_t metered; // slot of the service whose limits have counted it already; 0: none
    struct wire_fragment fragment; // of a fragment, as it came
    struct ip_address next_hop;    // of VERDICT_HOLD
    struct neighbour_view hop;     // of VERDICT_SPLIT: who next_hop is
    uint16_t tunnel;               // of VERDICT_SPLIT: the member whose it is, 0: none
    uint16_t size_max;             // 0: it fits
    uint16_t added;                // FullNAT: bytes of ours in front of a datagram's data
    struct flow_pair *pair;        // while it is forwarded: of a two-way flow its record
    uint16_t local;                // FullNAT: slot of the local address
    struct ip_address far_side;    // FullNAT: what took the sender's, or the receiver's, place
    uint32_t identification;       // FullNAT: of a datagram to a member, unless it is atomic
    uint32_t message_size; // of the ICMP message that a first fragment begins; 0: not known yet
    const struct icmp_error *about; // while an ICMP error is forwarded: what it is about
    const struct chances *chances;  // while it is forwarded: who else may know its connection
};

struct burst {
    uint32_t count;
    struct observe_tap *tap; // its packets are watched; NULL: they are not
    struct packet packets[STAGE_BURST];
    // Of packets that may belong to a flow, without gaps: keys and their hashes.
    uint32_t key_count;
    uint8_t packet_of[STAGE_BURST];
    struct flow_key keys[STAGE_BURST];
    uint64_t hashes[STAGE_BURST];
};

// A packet without a verdict.
void packet_init(struct packet *packet, struct rte_mbuf *mbuf, uint16_t port, bool handed);
// A packet for stage_walk().
void burst_add(struct burst *burst, struct rte_mbuf *mbuf, uint16_t port, bool handed);

static inline void packet_drop(struct packet *packet, enum drop_reason reason)
{
    packet->verdict = VERDICT_DROP;
    packet->reason = (uint8_t)reason;
}

static inline struct span packet_udp_payload(const struct packet *packet)
{
    const uint32_t at = packet->wire.l4_offset + WIRE_UDP_SIZE;
    CHECK(at <= packet->wire.end); // a packet with ports has its whole UDP header
    return span_of(packet->frame + at, packet->wire.end - at);
}

static inline bool packet_is_icmp(const struct packet *packet)
{
    return packet->wire.protocol == IPPROTO_ICMP || packet->wire.protocol == IPPROTO_ICMPV6;
}

static inline bool is_group_mac(const uint8_t *mac)
{
    return mac[0] & 1;
}

static inline bool is_bare_syn(uint8_t tcp_flags)
{
    return (tcp_flags & (WIRE_TCP_SYN | WIRE_TCP_ACK)) == WIRE_TCP_SYN;
}

// Returns true for UDP to the address and port of a listener.
bool local_has_udp_listener(const struct tables *tables, const struct packet *packet);

// Lowers the MSS of a SYN. `tcp` is its TCP header in the mbuf's first piece.
void clamp_mss(struct stage *stage, const struct rte_mbuf *mbuf, uint8_t *tcp, uint16_t mss_max);

// A packet that belongs to no flow.
struct newcomer {
    const uint64_t *words; // its flow's key: of IPv4 one word, else three
    uint64_t hash;         //
    uint16_t endpoint;     // of the key
    bool v4;               // false for a wide key
    uint8_t protocol;
    uint8_t tcp_flags; // 0: UDP
    bool handed;
    uint64_t client_hash; // the client's key in the affinity table; 0: not computed yet
};

// Its key in full.
static inline struct flow_key newcomer_key(const struct newcomer *newcomer)
{
    return flow_key_of_words(newcomer->words, newcomer->v4);
}
