// What comes from a member's address and port is not a reply for that alone.
//
// It may be made up: whoever knows where a member is can send in its name, and so complete
// handshakes that no member knows of. So it is believed by the port alone by which the member is
// reached, or to which the local address belongs that it answers.
//
// Or it may be about another connection. A FullNAT member knows our address and port, not who is
// behind them, and may keep a connection that is over here when the port is another client's by
// now. Until it has answered that one's SYN, all else that it says is for who was there before: it
// stays here, and the member is told that nobody knows that connection, as a host does (RFC 9293
// section 3.10.7.1). docs/design/packet-plane.md#validating-nat-replies
//
// Reusing ports later would not help, because a half-open connection can last for days. For UDP,
// port rotation is the only protection.
#include "dataplane/packet/context/output.h"
#include "dataplane/packet/parts/nat/splice.h"

enum drop_reason reply_check_origin(const struct tables *tables, const struct flow_pair *pair,
                                    uint16_t in_port, uint16_t source_port)
{
    // The reply key of a range's FullNAT flow does not have the server's port.
    if (flow_pair_wide(pair) && !tables->members[pair->member].port &&
        source_port != pair->vip_port)
        return DROP_NO_FLOW;
    if (in_port == tables->members[pair->member].out_port ||
        (is_fullnat(pair) && in_port == tables->locals[pair->local].out_port))
        return DROP_NONE;
    return DROP_MEMBER_PORT;
}

bool reply_is_made_up(const struct stage *stage, struct packet *packet,
                      const struct flow_pair *pair)
{
    const enum drop_reason reason =
        reply_check_origin(stage->tables, pair, packet->in_port, packet->wire.source_port);
    if (reason == DROP_NONE)
        return false;
    if (reason == DROP_MEMBER_PORT)
        packet->service = pair->service;
    packet_drop(packet, reason);
    return true;
}

// The member takes it, as it has the number that the member waits for (RFC 5961 section 3.2), and
// the client's next SYN finds the port free.
void reply_with_reset(struct stage *stage, const struct packet *packet)
{
    const struct port *port = stage->ports[packet->in_port];
    struct rte_mbuf *mbuf = rte_pktmbuf_alloc(port->buffers);
    if (!mbuf || rte_pktmbuf_tailroom(mbuf) < WIRE_STREAM_RESET_MAX) {
        rte_pktmbuf_free(mbuf);
        return;
    }
    uint32_t size = wire_stream_reset(rte_pktmbuf_mtod(mbuf, uint8_t *), packet->frame,
                                      &packet->wire, port->mac.addr_bytes);
    rte_pktmbuf_append(mbuf, (uint16_t)size);
    stage_transmit(stage, packet->in_port, mbuf);
}

bool reply_may_be_left_over(const struct flow_pair *pair, uint8_t tcp_flags)
{
    // With the SYN proxy, the client is past its handshake and would not send the RST itself.
    return (pair->state == FLOW_TCP_OPENING || pair->state == FLOW_TCP_PICKED_UP) &&
           (is_fullnat(pair) || is_syn_proxied(pair)) &&
           !(tcp_flags & (WIRE_TCP_SYN | WIRE_TCP_RST));
}

bool reply_is_left_over(struct stage *stage, struct packet *packet, const struct flow_pair *pair)
{
    if (!reply_may_be_left_over(pair, packet->wire.tcp_flags))
        return false;
    if (packet->wire.tcp_flags & WIRE_TCP_ACK)
        reply_with_reset(stage, packet);
    packet->service = pair->service;
    packet_drop(packet, DROP_LEFT_OVER);
    return true;
}
