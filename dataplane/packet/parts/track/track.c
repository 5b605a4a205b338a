// Changes the state of flows, and informs the limits, the affinities and the counters.
#include "dataplane/packet/parts/track/track.h"

#include "dataplane/packet/parts/lifetime/udp.h"
#include "dataplane/packet/parts/limit/limiter.h"
#include "dataplane/packet/parts/nat/nat.h"
#include "dataplane/packet/parts/select/clients.h"
#include "dataplane/packet/tables/servers.h"

// Returns true if a packet moves its flow away from a dead server.
static bool flow_leaves_server(const struct stage *stage, struct flow *flow, uint8_t tcp_flags,
                               int32_t silent_ms)
{
    const struct tables *tables = stage->tables;
    enum flow_state state = flow_state_of(stage->flows, flow);
    if (!(tables->has_dead_members || tables->has_removed_members) || (flow->flags & FLOW_IS_REPLY))
        return false;
    // A SYN on an active connection is a duplicate or forged. On a silent one, the client has
    // reconnected from the same port, as NFS clients do.
    if (!flow_is_udp(state) &&
        (!is_bare_syn(tcp_flags) || (flow_is_earned(state) && silent_ms < TCP_TRIAL_MS)))
        return false;
    return server_is_replaced(tables, flow_client_key(stage->flows, flow).endpoint, flow->member);
}

void flow_enter(struct stage *stage, struct flow *flow, enum flow_state state, uint16_t service)
{
    const enum flow_state before = flow_state_of(stage->flows, flow);
    const bool was_finished = flow_is_finished(before);
    flow_set(stage->flows, flow, state, stage->now_ms + stage->tables->timeouts_ms[state]);
    if (flow_is_finished(state) == was_finished)
        return;
    const struct flow_pair *pair = flow_pair_of(stage->flows, flow);
    if (pair)
        service = pair->service;
    if (stage->tables->affinity_min_ms > 0 && flow_is_earned(before))
        clients_flow_closed(stage, flow, service);
    finished_count_change(stage, service, flow, pair != NULL, was_finished);
}

static enum flow_direction direction_of(const struct flow *flow)
{
    return flow->flags & FLOW_IS_REPLY ? FLOW_REPLY : FLOW_FORWARD;
}

bool flow_reopens(const struct stage *stage, struct flow *flow, uint8_t tcp_flags)
{
    enum flow_state state = flow_state_of(stage->flows, flow);
    int32_t age_ms = flow_silent_ms(stage, flow, state);
    return tcp_reopens(state, direction_of(flow), tcp_flags, flow->flags & FLOW_TWO_WAY, age_ms) ||
           flow_leaves_server(stage, flow, tcp_flags, age_ms);
}

bool flow_reconnects(const struct stage *stage, const struct flow *flow, uint8_t tcp_flags)
{
    return is_bare_syn(tcp_flags) && !(flow->flags & FLOW_IS_REPLY) &&
           flow_is_finished(flow_state_of(stage->flows, flow));
}

// It has come from `before` to `after`, which it has earned.
static void end_probation(struct stage *stage, struct flow *flow, enum flow_state before,
                          enum flow_state after, uint16_t endpoint, uint64_t hash)
{
    if (flow->flags & FLOW_IS_REPLY) {
        const struct flow_key client = flow_client_key(stage->flows, flow);
        hash = flow_hash(stage->flows, &client);
        endpoint = client.endpoint;
    }
    if (after == FLOW_TCP_ESTABLISHED && !tcp_on_trial(before))
        handshakes_end(&stage->handshakes, hash, flow->member, stage->now_ticks);
    flow_end_probation(stage->flows, flow);
    stats_add(&stage->counters.vip_flows_earned[endpoint], 1);
    clients_flow_confirmed(stage, flow, endpoint);
}

// Whether a segment shows that the client heard the member's answer, which who made up his address
// did not: by the number that it acknowledges; or as the member sends data, which it does only over
// a connection that it has, or (with a PROXY header) acknowledges what went with the client's
// acknowledgement. Where no answer with SYN was seen, as of a connection that is older than the
// flow, all do.
static bool completes(const struct flow_pair *pair, enum flow_direction direction,
                      const struct wire_segment *says)
{
    bool by_header = introduction_reached(pair) > INTRODUCTION_AWAITED;
    if (direction == FLOW_REPLY)
        return !(says->flags & WIRE_TCP_SYN) &&
               (says->has_data || (by_header && introduction_takes(pair, says->acknowledged)));
    if (by_header)
        return introduction_reached(pair) == INTRODUCTION_TAKEN;
    return track_acknowledges_server(pair, says->acknowledged);
}

// The member's answer to a SYN of a flow that has earned nothing. With a PROXY header
// `stream_begins` is the client's, and introduce.c's; once in 2^32 it is 0, and nothing is asked.
static void remember_answer(struct flow_pair *pair, const struct wire_segment *says)
{
    if ((says->flags & WIRE_TCP_SYN) && introduction_reached(pair) < INTRODUCTION_AWAITED)
        pair->stream_begins = says->sequence + 1;
}

// Weir does not follow sequence numbers on the fast path. It knows the upper half of the client's
// number from the handshake, or from the server's last segment that changed the state. A blind RST
// is within 128 KiB of that once in 32768 tries. A server's RST came by the server's port.
static bool is_valid_reset(const struct flow_pair *pair, enum flow_direction direction,
                           const struct wire_segment *says)
{
    if (direction == FLOW_REPLY)
        return true;
    enum introduction introduction = introduction_reached(pair);
    if (pair->state == FLOW_TCP_OPENING || pair->state == FLOW_TCP_PICKED_UP ||
        (introduction != INTRODUCTION_NONE && introduction <= INTRODUCTION_AWAITED))
        return false;
    uint32_t known =
        introduction == INTRODUCTION_NONE ? pair->client_begins : pair->stream_begins >> 16;
    return (uint16_t)((says->sequence >> 16) - known) <= 1;
}

static enum flow_state next_tcp_state(const struct stage *stage, const struct flow *flow,
                                      enum flow_state before, const struct wire_segment *says,
                                      int32_t age_ms)
{
    enum flow_direction direction = direction_of(flow);
    struct flow_pair *pair = flow_pair_of(stage->flows, flow);
    bool complete = pair && completes(pair, direction, says);
    enum flow_state after =
        tcp_next_state(before, direction, says->flags, pair != NULL, complete, age_ms);
    if (pair && (says->flags & WIRE_TCP_RST) && after != FLOW_TCP_CLOSING &&
        after != FLOW_TCP_ABORTED && is_valid_reset(pair, direction, says))
        after = FLOW_TCP_RESET_VALID;
    if (pair && direction == FLOW_REPLY && (says->flags & WIRE_TCP_ACK) &&
        !flow_is_quiet((uint8_t)before, says->flags) &&
        introduction_reached(pair) == INTRODUCTION_NONE)
        pair->client_begins = (uint16_t)(says->acknowledged >> 16);
    if (pair && direction == FLOW_REPLY && after == FLOW_TCP_ANSWERED)
        remember_answer(pair, says);
    if (pair && direction == FLOW_REPLY && before == FLOW_TCP_OPENING &&
        (says->flags & WIRE_TCP_RST))
        stats_add(&stage->counters.member_refusals[pair->member], 1);
    if (pair && direction == FLOW_REPLY && before == FLOW_TCP_OPENING && after != before)
        stats_add(&stage->counters.vip_nat_replies[pair->service], 1);
    // From then on it is not asked, whatever comes between.
    if (pair && flow_is_earned(after) && introduction_reached(pair) == INTRODUCTION_NONE)
        pair->stream_begins = 0;
    return after;
}

// Spoofed sources can keep sending too. Unanswered streams are therefore confirmed only while
// confirmed flows fill less than half of the table.
static bool has_room_for_stream(const struct stage *stage)
{
    const uint32_t embryonic = flow_table_on_probation(stage->flows, PROBATION_UDP);
    return flow_table_used(stage->flows) <
           flow_table_capacity(stage->flows) / 2 + finished_entries(stage) + 2 * embryonic;
}

static enum flow_state next_udp_state(const struct stage *stage, const struct flow *flow,
                                      enum flow_state before, int32_t age_ms)
{
    struct flow_pair *pair = flow_pair_of(stage->flows, flow);
    const enum flow_state after = udp_next_state(before, direction_of(flow), pair != NULL, age_ms);
    if (!pair || after != FLOW_UDP_OPENING)
        return after;
    pair->sending_ms = udp_sending_ms(pair->sending_ms, age_ms);
    return pair->sending_ms == UDP_STREAM_MS && has_room_for_stream(stage) ? FLOW_UDP : after;
}

// A flow that is certainly finished leaves the probation set, so that it never displaces one that
// waits. If a reset handshake continues after all, it returns to the set.
static void review_probation(struct stage *stage, struct flow *flow, enum flow_state before,
                             enum flow_state after)
{
    if (after == FLOW_UDP_ANSWERED || after == FLOW_TCP_RESET_VALID) {
        flow_end_probation(stage->flows, flow);
    } else if (before == FLOW_TCP_RESET_VALID && !flow_is_earned(after)) {
        const struct flow_key client = flow_client_key(stage->flows, flow);
        flow_begin_probation(stage->flows, flow_entry(stage->flows, &client),
                             flow_key_is_v4(&client), PROBATION_TCP);
    }
}

// A client that sends again after this long is taken to have missed the reply.
#define RETRY_MIN_MS 500

bool flow_follow(struct stage *stage, struct flow *flow, const struct wire_segment *says,
                 uint16_t endpoint, uint64_t hash)
{
    enum flow_state before = flow_state_of(stage->flows, flow);
    bool udp = flow_is_udp(before), both = flow->flags & FLOW_TWO_WAY;
    int32_t age_ms = flow_silent_ms(stage, flow, before);
    // An adopted flow has a longer timeout than its state, also after the VIP has stopped adopting.
    if (before == FLOW_TCP_PICKED_UP && !both &&
        (age_ms < 0 || tables_adopts(&stage->tables->services[endpoint])))
        age_ms += (int32_t)flow_adoption_extra_ms(stage->tables);
    enum flow_state after = udp ? next_udp_state(stage, flow, before, age_ms)
                                : next_tcp_state(stage, flow, before, says, age_ms);
    if (both && after == before && age_ms >= RETRY_MIN_MS)
        hairpin_check(stage, flow_pair_of(stage->flows, flow));
    if (stage->tables->limits && flow_is_earned(after) != flow_is_earned(before)) {
        if (flow_is_earned(before))
            limit_flow_closes(stage, flow);
        else if (!limit_flow_opens(stage, flow))
            return false;
    }
    if (flow_is_earned(after) && !flow_is_earned(before))
        end_probation(stage, flow, before, after, endpoint, hash);
    else if (after != before)
        review_probation(stage, flow, before, after);
    // The scan for dead servers may have passed this flow already.
    if (udp && flow_is_earned(after))
        after = server_is_dead(stage->tables, endpoint, flow->member) ? FLOW_UDP_STALE : FLOW_UDP;
    bool on_trial = udp ? udp_on_trial(after, both) : tcp_on_trial(after);
    if (after != before || !on_trial)
        flow_enter(stage, flow, after, endpoint);
    return true;
}
