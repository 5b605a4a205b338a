// A reply to a check comes from a checked VIP, and its destination port names a checked server.
#include "dataplane/packet/context/check_replies.h"

#include "dataplane/packet/tables/checks.h"

bool check_is_reply(const struct tables *tables, const uint8_t *frame,
                    const struct wire_packet *wire)
{
    if (wire_has_ports(wire)) {
        const uint16_t port = ntohs(wire->destination_port);
        if (port < VIA_VIP_PORT_MIN || tables->checks->servers[port % VIA_VIP_IDS] == 0 ||
            is_bare_syn(wire->tcp_flags))
            return false;
    } else if (!wire->fragment && wire->protocol != IPPROTO_ICMP &&
               wire->protocol != IPPROTO_ICMPV6) {
        return false;
    }
    const struct ip_address source = wire_source(frame, wire);
    return tables_checks_have_vip(tables->checks, &source);
}

void check_note_drop(struct stage *stage, const struct rte_mbuf *mbuf)
{
    const struct span frame = span_of(rte_pktmbuf_mtod(mbuf, void *), rte_pktmbuf_data_len(mbuf));
    struct wire_packet wire;
    if (stage->tables->checks && wire_parse(frame, (uint32_t)frame.size, 0, &wire) == DROP_NONE &&
        wire_has_ports(&wire) && check_is_reply(stage->tables, frame.data, &wire))
        stats_add(&stage->counters.check_drops[ntohs(wire.destination_port) % VIA_VIP_IDS], 1);
}
