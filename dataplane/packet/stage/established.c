// Handles the packets that have a flow, on the general path.
#include "dataplane/packet/parts/ending/flow_end.h"
#include "dataplane/packet/parts/forward/forward.h"
#include "dataplane/packet/parts/lifetime/lifetime.h"
#include "dataplane/packet/parts/limit/limiter.h"
#include "dataplane/packet/parts/nat/splice.h"
#include "dataplane/packet/parts/syn_proxy/syn_proxy.h"
#include "dataplane/packet/parts/track/track.h"
#include "dataplane/packet/stage/stage_priv.h"

// Admits a new connection that has to keep the server of the old one. If that server takes no new
// connections, the SYN is dropped. By the time of its retransmission the old connection is over.
static bool admit_reconnection(struct stage *stage, struct packet *packet, struct flow *flow,
                               uint16_t service)
{
    const struct tables *tables = stage->tables;
    const struct tables_member *member = &tables->members[flow->member];
    if (member->removed || member->weight == 0 ||
        !tables_share_in(tables, tables->services[service].pool, flow->member)->active) {
        packet_drop(packet, DROP_PORT_REUSED);
        return false;
    }
    if (limit_has_connections(tables, service) && !limit_reconnection(stage, flow, packet))
        return false;
    stats_add(&stage->counters.vips[service].flows_created, 1);
    stats_add(&stage->counters.members[flow->member].flows_created, 1);
    return true;
}

void forward_established(struct stage *stage, struct packet *packet, struct flow *flow,
                         uint16_t service, uint64_t hash)
{
    struct flow_pair *pair = flow_pair_of(stage->flows, flow);
    if ((flow->flags & FLOW_IS_REPLY) &&
        (reply_is_made_up(stage, packet, pair) || reply_is_left_over(stage, packet, pair)))
        return;
    if (flow_state_of(stage->flows, flow) == FLOW_TCP_ABORTED) {
        flow_answer_aborted(stage, packet, flow);
        return;
    }
    if (flow_reconnects(stage, flow, packet->wire.tcp_flags) &&
        !admit_reconnection(stage, packet, flow, service))
        return;
    if (pair && is_syn_proxied(pair) && syn_proxy_intercept(stage, packet, flow, hash))
        return;
    struct wire_segment says = {.flags = 0};
    if (packet->wire.protocol == IPPROTO_TCP)
        says = wire_segment_read(packet->frame + packet->wire.l4_offset,
                                 (size_t)packet->wire.end - packet->wire.l4_offset);
    if (!flow_follow(stage, flow, &says, service, hash)) {
        packet_drop(packet, DROP_LIMIT_CONCURRENT);
        packet->limit = stage->limiter->refused_by;
        return;
    }
    packet->pair = pair;
    if (flow->flags & FLOW_IS_REPLY)
        forward_reply(stage, packet, pair);
    else
        forward_to_member(stage, packet, flow->member, service);
}

void stage_established(struct stage *stage, struct burst *burst)
{
    for (uint32_t k = 0; k < burst->key_count; k++) {
        struct packet *packet = &burst->packets[burst->packet_of[k]];
        struct flow *flow =
            flow_find(stage->flows, &burst->keys[k], burst->hashes[k], stage->now_ms);
        if (!flow)
            continue;
        if (!flow_reopens(stage, flow, packet->wire.tcp_flags)) {
            forward_established(stage, packet, flow, burst->keys[k].endpoint, burst->hashes[k]);
            continue;
        }
        if (!flow_is_over(stage, flow))
            stats_add(stage->counters.flows_moved, 1);
        if (stage->tables->limits)
            limit_flow_closes(stage, flow);
        flow_remove(stage->flows, flow); // admission creates a new flow
    }
}
