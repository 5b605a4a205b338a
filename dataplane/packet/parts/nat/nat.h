// Address translation, and what it may include: FullNAT, NAT64, client addresses for the server,
// and the sequence numbers of the SYN proxy.
#pragma once

#include "dataplane/packet/context/packet.h"
#include "dataplane/packet/wire/cross.h"

// Members of FullNAT share so many counters of identifications, so that each comes round late.
#define STAGE_IDENTIFICATIONS 256

// The state of address translation on one worker.
struct nat {
    struct syn_connection *connections; // owned; by flow_pair_number(); 0 heads the timer list
    uint32_t connection_count;
    uint32_t hairpin_reported_ms; // of the last hairpin report; 0: there was none
    uint32_t identifications[STAGE_IDENTIFICATIONS]; // how many fullnat_identify() has given
};

enum error nat_init(struct stage *stage); // ERROR_NO_MEMORY
void nat_fini(struct stage *stage);

// fullnat.c: reserves the local port of an evicted flow again. Returns false if it has been taken.
bool fullnat_borrow_again(struct stage *stage, const struct flow_pair *left);
// The worker whose reply a packet to this address and port is, if that is a local address.
bool fullnat_owner(const struct tables *tables, const struct flow_key *key, uint16_t *owner);

// An identification of so many bits for a datagram to a member, which no other worker gives.
uint32_t fullnat_identify(struct stage *stage, uint32_t member, uint32_t bits);

static inline bool is_fullnat(const struct flow_pair *pair)
{
    return pair->local != 0;
}

// hairpin.c: tells the main thread if the flow's client is on its server's network.
void hairpin_report(struct stage *stage, const struct flow_pair *pair);
// Call for a flow that has waited in vain, at a retransmission or at its end.
static inline void hairpin_check(struct stage *stage, const struct flow_pair *pair)
{
    if (!is_fullnat(pair) && (pair->state == FLOW_TCP_OPENING || pair->state == FLOW_UDP_OPENING))
        hairpin_report(stage, pair);
}

// What a FullNAT flow's packets need beyond the rewriting of addresses and ports, in flow_pair's
// `beyond`: an enum introduction, and this where client and member speak different versions.
#define BEYOND_CROSSES 0x80
// The SYN proxy opened the flow, with NAT or FullNAT.
#define BEYOND_SYN_PROXY 0x40
#define BEYOND_FLAGS     (BEYOND_CROSSES | BEYOND_SYN_PROXY)

// introduce.c: how far a member has been told who the client is.
enum introduction {
    INTRODUCTION_NONE,           // it is not told, or has nothing to be told any more
    INTRODUCTION_DATAGRAMS,      // each has the header
    INTRODUCTION_OPTION_AWAITED, // the option: its SYN-ACK was not seen
    INTRODUCTION_OPTION,         // what acknowledges that carries it
    INTRODUCTION_AWAITED,        // the header: its SYN-ACK was not seen
    INTRODUCTION_DUE,            // nothing was sent behind the SYN
    INTRODUCTION_SENT,           // but nothing of the client's behind it
    INTRODUCTION_FOLLOWED,       //
    INTRODUCTION_TAKEN,          // the member has acknowledged it
};
static inline enum introduction introduction_reached(const struct flow_pair *pair)
{
    return (enum introduction)(pair->beyond & ~BEYOND_FLAGS);
}
enum introduction introduction_of(const struct tables_member *member, uint8_t protocol);
// What was put in front of the client's stream, once the member's SYN-ACK was seen.
struct wire_addition introduction_addition(const struct flow_pair *pair);
// Whether a member that acknowledges so much has the header, once its SYN-ACK was seen.
bool introduction_takes(const struct flow_pair *pair, uint32_t acknowledged);
// A client's packet of a flow with an introduction, its addresses already rewritten. False: it has
// been dropped.
bool introduce(struct stage *stage, struct packet *packet, struct flow_pair *pair);
// The same of a member's.
void introduction_answered(const struct packet *packet, struct flow_pair *pair);
// Writes the header that a segment, a datagram or its first fragment gets; returns its size.
uint32_t introduction_write(const struct stage *stage, const struct flow_pair *pair,
                            const struct wire_packet *wire, uint8_t *out);

// datagrams.c: the size of the header that a datagram gets, whole or in fragments.
uint32_t datagram_header_size(const struct wire_packet *wire, const struct flow_pair *pair);
// Fills `added` of a packet that is to get one; a later fragment has it from its first one.
void datagram_measure(struct packet *packet);
// Puts it into one, or its first fragment, at `frame`, where the mbuf begins. Returns where the
// frame begins then; NULL: there is no room in front of it, and nothing has changed.
uint8_t *datagram_introduce(struct stage *stage, struct rte_mbuf *mbuf, uint8_t *frame,
                            struct wire_packet *wire, const struct flow_pair *pair);
// introduce() of a datagram, or a fragment of one.
bool introduce_datagram(struct stage *stage, struct packet *packet, const struct flow_pair *pair);
// By how much a packet grows on its way to its member.
static inline uint32_t packet_growth(const struct packet *packet)
{
    return packet->wire.fragment && !packet->wire.first_fragment ? 0 : packet->added;
}
// The same as its sender is told, who may send fragments then.
static inline uint32_t packet_growth_told(const struct packet *packet)
{
    return RTE_ALIGN_CEIL(packet_growth(packet), 8u);
}

// cross.c: whether a two-way flow's packet becomes one of the other version on its way to an
// address.
bool crosses(const struct packet *packet, const struct ip_address *destination);
// How such a packet fits a way for IP packets of `size_max` bytes.
struct cross_fit {
    bool fits;
    uint32_t split_size; // where it does not: it may go in pieces of so many bytes; 0: it may not
    uint32_t tell;       // what its sender is told fits
};
struct cross_fit cross_fits(const struct packet *packet, uint32_t size_max);
// Makes it one, with those addresses and ports; a SYN tells no larger segments than fit the way
// back. What goes to a client in pieces keeps its header until each has its own, in cross_piece().
// False: it has been dropped.
bool cross(struct stage *stage, struct packet *packet, const struct wire_sides *sides);

// Whether it can only when the last fragment of its datagram has come.
bool cross_awaits_end(const struct packet *packet, const struct ip_address *destination);
bool cross_piece(struct stage *stage, struct packet *piece);
// The same of an ICMP error.
bool cross_error(struct stage *stage, struct packet *packet,
                 const struct icmp_error_crossing *crossing);

// replies.c: whether a packet of a flow's member came by a port where others than the member are,
// or is about a connection that had the flow's local port before. True: it has been dropped.
bool reply_is_made_up(const struct stage *stage, struct packet *packet,
                      const struct flow_pair *pair);
bool reply_is_left_over(struct stage *stage, struct packet *packet, const struct flow_pair *pair);
// These two make the same decisions, and drop nothing.
enum drop_reason reply_check_origin(const struct tables *tables, const struct flow_pair *pair,
                                    uint16_t in_port, uint16_t source_port);
bool reply_may_be_left_over(const struct flow_pair *pair, uint8_t tcp_flags);
// Answers a segment that has the ACK flag with a RST.
void reply_with_reset(struct stage *stage, const struct packet *packet);

// Returns the addresses and ports with which a reply leaves for its client.
static inline struct wire_sides reply_sides(const struct tables *tables,
                                            const struct flow_pair *pair)
{
    const struct tables_service *service = &tables->services[pair->service];
    return (struct wire_sides){.source = &service->address,
                               .source_port = tables_pair_vip_port(service, pair),
                               .destination = &pair->client,
                               .destination_port = pair->client_port};
}
