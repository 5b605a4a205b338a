// Rewrites a packet whose server or client is known, and finds its next hop. The sender of a packet
// that cannot be forwarded gets an ICMP error.
#pragma once

#include "dataplane/packet/context/burst.h"
#include "dataplane/packet/context/packet.h"
#include "dataplane/packet/wire/handshake.h"

// What we say by ICMP of our own, each within limits of its own: nobody uses up another's.
enum answer_kind {
    ANSWER_TOO_BIG, // what fits a way, without which connections hang; and what routers say of it
    ANSWER_UNDELIVERABLE,
    ANSWER_ECHO,
    ANSWER_KINDS,
};

// And each receiver's errors within a share of them; many have one of so many.
#define ANSWER_SHARES 256u

// The state of forwarding on one worker.
struct forwarder {
    uint16_t reply_port; // by which the fast path last sent a reply that it had to route
    struct rate_budget answers[ANSWER_KINDS];
    struct rate_budget answer_shares[ANSWER_SHARES];
    uint16_t tunnel_ids[UINT8_MAX + 1]; // by the last byte of a server's address
};

// forward.c: one packet to a member, or a member's reply to a client. Of an ICMP error (`about`)
// the packet that it quotes was sent the other way. To a FullNAT member packet->pair is needed.
void forward_to_member(struct stage *stage, struct packet *packet, uint32_t member_slot,
                       uint32_t service_slot);
void forward_reply(struct stage *stage, struct packet *packet, struct flow_pair *pair);

// A packet of our own, to an address.
void forward_own(struct stage *stage, struct packet *packet, const struct ip_address *destination);

// Counts a client's packet or a reply for its VIP and server.
void forward_tally(struct stage *stage, const struct packet *packet, uint32_t bytes);
// A piece of a packet with VERDICT_SPLIT: it gets a verdict of its own.
void forward_piece(struct stage *stage, struct packet *piece);

// Lowers the MSS of a SYN to fit its server's tunnel. `v4` is the SYN's IP version.
void member_clamp_mss(struct stage *stage, const struct rte_mbuf *mbuf, uint8_t *tcp, bool v4,
                      const struct tables_member *member);

// split.c: does what output_dispatch() does, and also carries out VERDICT_SPLIT.
void forward_dispatch(struct stage *stage, const struct packet *packet);

// icmp_answer.c: tells the sender of a packet that is dropped why, where that may be told.
void answer_too_big(struct stage *stage, const struct packet *packet, uint32_t mtu);
void answer_time_exceeded(struct stage *stage, const struct packet *packet);
void answer_port_unreachable(struct stage *stage, const struct packet *packet);
// Whether one more error may be sent to a receiver now; where not, it is counted.
bool answer_is_due(struct stage *stage, enum answer_kind kind, const struct ip_address *receiver);
// The same of an answer to an echo request, which the caller drops where not.
bool answer_echo_is_due(struct stage *stage);

// segment.c: returns false if there is no buffer. The caller treats that as a packet lost in the
// network.
bool segment_allocate(struct stage *stage, uint16_t port, struct packet *packet);
// Overwrites a packet with a segment between a client and its VIP.
void segment_compose(const struct stage *stage, struct packet *packet,
                     const struct flow_key *client, bool to_client,
                     const struct wire_handshake *segment);

// send.c: these take the packets in `set`, whose flows are up to date. A packet that needs more
// than a rewrite, for example because it is too large, goes through forward.c.
void fast_send_to_servers(struct fast_burst *burst, const struct burst_servers *servers,
                          uint32_t set);
void fast_send_to_clients(struct fast_burst *burst, const struct burst_servers *servers,
                          uint32_t set);
// The same in either direction, for flows that have `beyond` set.
void fast_send_extended(struct fast_burst *burst, const struct burst_servers *servers,
                        uint32_t set);
// These two defer the packets that they cannot send.
void fast_send_static_replies(struct fast_burst *burst, uint32_t set);
void fast_send_with_hops(struct fast_burst *burst, const struct burst_servers *servers,
                         const uint64_t *balance_hashes, uint32_t set);

// extended.c: returns false if a packet of a flow with `beyond` needs the general path, because its
// SYN proxy or its PROXY header is not done with the handshake.
bool fast_can_extend(const struct fast_burst *burst, size_t i, const struct flow_pair *pair);
// Rewrites such a packet, except for its MAC addresses. `size_max` is the largest IP packet that
// its next hop takes. Returns the new start of the frame, or NULL if the packet needs forward.c and
// is unchanged.
uint8_t *fast_rewrite_extended(struct fast_burst *burst, size_t i, const struct flow_pair *pair,
                               uint32_t size_max);
