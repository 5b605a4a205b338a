// Sends the packets that the kernel writes to a punt interface. They leave unchanged, except for
// health checks via a VIP. Those create no flow, and count for no VIP, server or rate limit.
// docs/design/packet-plane.md#checks-via-the-vip
#include "dataplane/packet/context/output.h"
#include "dataplane/packet/context/senders.h"
#include "dataplane/packet/parts/forward/forward.h"
#include "dataplane/packet/parts/host/host.h"
#include "dataplane/packet/tables/checks.h"
#include "dataplane/packet/wire/checksum.h"
#include "dataplane/packet/wire/neighbourhood.h"

// The server can pass the check on to a container. If it lacks the VIP and routes the check to
// another Weir node, that node drops it, and does not let a healthy server reply.
#define TTL_AT_SERVER 2

// The kernel resolves an on-link VIP before it sends a check. Any MAC address will do.
static bool resolve_vip(struct stage *stage, struct packet *packet, struct span frame)
{
    struct neighbourhood_message message;
    if (neighbourhood_read(frame, &packet->wire, &message) != DROP_NONE || !message.request ||
        !message.sender_known || !tables_checks_have_vip(stage->tables->checks, &message.target))
        return false;
    local_answer_neighbour(stage, packet, &message);
    if (packet->verdict == VERDICT_SEND)
        packet->verdict = VERDICT_PUNT_CHECK;
    return true;
}

// The kernel resets a stale connection with its default TTL. Without that RST, the server would
// refuse every later check from the same port.
static bool is_check(const struct stage *stage, const struct packet *packet)
{
    const struct wire_packet *wire = &packet->wire;
    if (!wire_has_ports(wire) || (wire->ttl != VIA_VIP_TTL && !(wire->tcp_flags & WIRE_TCP_RST)))
        return false;
    const struct ip_address source = wire_source(packet->frame, wire);
    const struct ip_address destination = wire_destination(packet->frame, wire);
    return ntohs(wire->source_port) >= VIA_VIP_PORT_MIN &&
           port_owns(stage, packet->in_port, &source) &&
           tables_checks_have_vip(stage->tables->checks, &destination);
}

static void set_ttl(struct packet *packet, uint8_t ttl)
{
    uint8_t *ip = packet->frame + packet->wire.l3_offset;
    if (packet->wire.kind == WIRE_IPV6) {
        ip[7] = ttl;
        return;
    }
    const uint16_t before = wire_load16(ip + 8);
    ip[8] = ttl;
    const uint16_t checksum =
        checksum_apply(wire_load16(ip + 10), checksum_difference(0, &before, ip + 8, 2));
    memcpy(ip + 10, &checksum, sizeof(checksum));
}

static void forward_check(struct stage *stage, struct packet *packet)
{
    const struct wire_packet *wire = &packet->wire;
    const uint16_t slot = stage->tables->checks->servers[ntohs(wire->source_port) % VIA_VIP_IDS];
    const struct tables_member *server = &stage->tables->members[slot];
    if (slot == 0 || wire->end - wire->l3_offset > server->ip_size_max) {
        packet_drop(packet, slot == 0 ? DROP_NO_SERVICE : DROP_MTU);
        return;
    }
    const bool tunnels = config_forward_tunnels((enum config_forward)server->forward);
    set_ttl(packet, tunnels ? TTL_AT_SERVER + 1 : TTL_AT_SERVER); // encapsulation takes a hop
    packet->tunnel = tunnels ? slot : 0;
    packet->out_port = server->out_port;
    packet->next_hop = server->next_hop;
    packet->hop = neighbour_view(stage->neighbours, server->neighbour);
    forward_piece(stage, packet);
}

// Returns true, and gives the verdict, if the packet is part of a check.
static bool claim_check(struct stage *stage, struct packet *packet)
{
    const struct span frame = span_of(packet->frame, rte_pktmbuf_data_len(packet->mbuf));
    if (packet->mbuf->nb_segs > 1 ||
        wire_parse(frame, (uint32_t)frame.size, 0, &packet->wire) != DROP_NONE)
        return false;
    if (neighbourhood_is_message(&packet->wire))
        return resolve_vip(stage, packet, frame);
    if (!is_check(stage, packet))
        return false;
    forward_check(stage, packet);
    return true;
}

void stage_send_from_kernel(struct stage *stage, uint16_t port, struct rte_mbuf *mbuf)
{
    if (stage->tables->checks) {
        struct packet packet;
        packet_init(&packet, mbuf, port, false);
        if (claim_check(stage, &packet)) {
            output_dispatch(stage, &packet);
            return;
        }
    }
    stage_transmit(stage, port, mbuf);
}
