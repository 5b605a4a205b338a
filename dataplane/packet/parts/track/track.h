// Connection tracking: applies a packet to its flow's state, timeout and counts.
#pragma once

#include "base/bytes/byteorder.h"
#include "dataplane/packet/context/burst.h"
#include "dataplane/packet/parts/lifetime/lifetime.h"
#include "dataplane/packet/wire/stream.h"

// A packet of a flow, and what it says (UDP: nothing): its state after it, and its time. `hash`: of
// the packet's key, as `endpoint` is. Returns false if a concurrency limit refuses the packet.
bool flow_follow(struct stage *stage, struct flow *flow, const struct wire_segment *says,
                 uint16_t endpoint, uint64_t hash);
// Returns true if a packet replaces its flow with a new one, because the old connection is over or
// its server is dead. `tcp_flags` is 0 for UDP.
bool flow_reopens(const struct stage *stage, struct flow *flow, uint8_t tcp_flags);
// Returns true for a client's SYN on a connection whose end is not certain yet. Unless
// flow_reopens() is true, the new connection keeps the flow and its server.
bool flow_reconnects(const struct stage *stage, const struct flow *flow, uint8_t tcp_flags);

// Sets the state of a flow, restarts its timeout, and counts it as finished or active. `service`
// counts only for a one-way flow.
void flow_enter(struct stage *stage, struct flow *flow, enum flow_state state, uint16_t service);

// Returns true if a client acknowledges the server's SYN-ACK, or if Weir has seen none. With Fast
// Open (RFC 7413), the client may also acknowledge a window of data.
static inline bool track_acknowledges_server(const struct flow_pair *pair, uint32_t acknowledged)
{
    return acknowledged - pair->stream_begins <= UINT16_MAX || pair->stream_begins == 0;
}

// Does what flow_follow() does, if packet `i` makes a common transition and its VIP needs no other
// part for that. Otherwise it changes nothing, and returns false. The flow must not have `beyond`
// set. `two_way` should be a constant.
static inline __attribute__((always_inline)) bool track_common(const struct fast_burst *burst,
                                                               size_t i, struct flow *flow,
                                                               struct flow_pair *pair, bool two_way)
{
    struct stage *stage = burst->stage;
    const struct tables *tables = stage->tables;
    const enum tcp_sender sender = two_way ? flow->flags & TCP_SERVER : TCP_ONE_WAY;
    const uint8_t flags = burst->wire.summaries[i].tcp_flags;
    const uint16_t service = two_way ? pair->service : (uint16_t)burst->keys.endpoints[i];
    uint8_t *state = two_way ? &pair->state : &flow->state;
    const struct tcp_transition *transition = tcp_transition_of(*state, sender, flags);
    if (unlikely(!transition->is_common ||
                 tables->plans[service].steps & (PLAN_COUNTS_FLOWS | PLAN_KEEPS_CLIENTS)))
        return false;
    const uint8_t next = transition->next;
    if (two_way) {
        const uint8_t *tcp =
            wire_fast_l4(burst->wire.frames[i], likely(!burst->wire.v6) || fast_is_v4(burst, i));
        if (next == FLOW_TCP_ESTABLISHED &&
            unlikely(!track_acknowledges_server(pair, load_be32(tcp + 8))))
            return false;
        if (sender == TCP_SERVER && likely(flags & WIRE_TCP_ACK))
            pair->client_begins = load_be16(tcp + 8);
        if (next != FLOW_TCP_CLOSING)
            pair->stream_begins = next == FLOW_TCP_ANSWERED ? load_be32(tcp + 4) + 1 : 0;
    }
    *(two_way ? &pair->expires_ms : &flow->expires_ms) = stage->now_ms + tables->timeouts_ms[next];
    *state = next;
    if (next == FLOW_TCP_ESTABLISHED) {
        stats_add(&stage->counters.vip_flows_earned[service], 1);
        flow_end_probation_at(stage->flows, flow, !(burst->keys.long_keys >> i & 1));
        handshakes_end(&stage->handshakes, burst->keys.hashes[i], flow->member, stage->now_ticks);
    } else if (next == FLOW_TCP_CLOSING) {
        finished_count_change(stage, service, flow, two_way, false);
    } else if (two_way && next == FLOW_TCP_ANSWERED) {
        stats_add(&stage->counters.vip_nat_replies[service], 1);
    }
    return true;
}
