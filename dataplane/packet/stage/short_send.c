// The less common rewrites of the fast path: SYN proxy, NAT64, PROXY protocol and TOA.
#include "dataplane/packet/stage/short_send.h"

// What an introduction that is complete asks of a plain packet, of either side. False: it is not
// complete, or the packet is about another connection.
static bool go_on_introduced(const struct plain *plain, uint8_t *frame,
                             const struct flow_pair *pair, bool reply)
{
    const struct wire_addition addition = introduction_addition(pair);
    if (!addition.taken || plain->wire.tcp_flags & WIRE_TCP_SYN)
        return false;
    uint8_t *tcp = frame + (plain->wire.v4 ? WIRE_SHORT_V4_L4 : WIRE_SHORT_V6_L4);
    uint32_t ip_header_size = plain->wire.v4 ? WIRE_IPV4_SIZE : WIRE_IPV6_SIZE;
    if (!reply)
        wire_stream_shift(tcp, addition.size);
    else if (plain->wire.tcp_flags & WIRE_TCP_ACK)
        wire_stream_unshift(tcp, plain->wire.ip_size - ip_header_size, &addition);
    return true;
}

bool splice_plain(const struct stage *stage, uint8_t *frame, const struct plain *plain,
                  const struct flow_pair *pair, bool reply)
{
    uint32_t ip_header_size = plain->wire.v4 ? WIRE_IPV4_SIZE : WIRE_IPV6_SIZE;
    return syn_splice_plain(stage, pair, frame + WIRE_SHORT_IP + ip_header_size,
                            plain->wire.ip_size - ip_header_size, plain->wire.tcp_flags, reply);
}

// Whether a plain packet may become one of the other version at once: what it is then fits its way
// and its buffer, and nobody's segment size has to be lowered.
static bool may_cross(const struct stage *stage, const struct rte_mbuf *mbuf,
                      const struct plain *plain, const struct flow_pair *pair)
{
    if (plain->wire.tcp_flags & WIRE_TCP_SYN)
        return false;
    return !plain->wire.v4 ||
           (plain->wire.ip_size + WIRE_CROSS_GROWTH <= stage->tables->ports[pair->way_port].mtu &&
            rte_pktmbuf_headroom(mbuf) >= WIRE_CROSS_GROWTH);
}

// As the general stages know it.
static struct wire_packet packet_of(const struct plain *plain)
{
    return (struct wire_packet){
        .kind = plain->wire.v4 ? WIRE_IPV4 : WIRE_IPV6,
        .protocol = plain->wire.protocol,
        .l3_offset = WIRE_SHORT_IP,
        .l4_offset = plain->wire.v4 ? WIRE_SHORT_V4_L4 : WIRE_SHORT_V6_L4,
        .end = (uint16_t)(WIRE_SHORT_IP + plain->wire.ip_size),
    };
}

static uint8_t *cross_plain(struct stage *stage, struct rte_mbuf *mbuf, const struct plain *plain,
                            const struct flow_pair *pair, const struct wire_sides *sides,
                            struct wire_packet *packet)
{
    uint8_t *frame = rte_pktmbuf_mtod(mbuf, uint8_t *);
    wire_cross_transport(frame, packet, sides, 0); // which a whole packet always can
    frame[WIRE_SHORT_IP + (plain->wire.v4 ? 8 : 7)]--;
    uint16_t id = plain->wire.v4 ? 0 : (uint16_t)fullnat_identify(stage, pair->member, 16);
    frame = wire_cross_header(frame, packet, sides->source, sides->destination, id);
    if (plain->wire.v4)
        rte_pktmbuf_prepend(mbuf, WIRE_CROSS_GROWTH);
    else
        rte_pktmbuf_adj(mbuf, WIRE_CROSS_GROWTH);
    return frame;
}

// Whether a plain datagram to a member, and the header that tells its client, fit its way and its
// buffer.
static bool may_introduce(const struct stage *stage, const struct rte_mbuf *mbuf,
                          const struct plain *plain, const struct flow_pair *pair)
{
    const struct wire_packet whole = {.fragment = false};
    uint32_t size = datagram_header_size(&whole, pair);
    return plain->wire.ip_size + size <= stage->tables->members[pair->member].ip_size_max &&
           rte_pktmbuf_headroom(mbuf) >= size;
}

uint8_t *go_beyond(struct stage *stage, struct rte_mbuf *mbuf, const struct plain *plain,
                   const struct flow_pair *pair, const struct wire_sides *sides, bool reply)
{
    uint8_t *frame = rte_pktmbuf_mtod(mbuf, uint8_t *);
    bool crossing = pair->beyond & BEYOND_CROSSES;
    if (crossing && !may_cross(stage, mbuf, plain, pair))
        return NULL;
    if (is_syn_proxied(pair) && !splice_plain(stage, frame, plain, pair, reply))
        return NULL;
    bool datagrams = introduction_reached(pair) == INTRODUCTION_DATAGRAMS;
    if (datagrams ? !reply && !may_introduce(stage, mbuf, plain, pair)
                  : introduction_reached(pair) && !go_on_introduced(plain, frame, pair, reply))
        return NULL;
    struct wire_packet packet = packet_of(plain);
    if (crossing) {
        frame = cross_plain(stage, mbuf, plain, pair, sides, &packet);
    } else {
        if (!reply && !wire_short_is_atomic(frame, &plain->wire))
            wire_short_identify(frame, (uint16_t)fullnat_identify(stage, pair->member, 16));
        wire_short_translate_both(frame, &plain->wire, sides);
    }
    return datagrams && !reply ? datagram_introduce(stage, mbuf, frame, &packet, pair) : frame;
}
