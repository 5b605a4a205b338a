// A flow entry has no sequence numbers for a RST, so Weir provokes an ACK with an unacceptable
// segment. If a firewall discards it, the reset waits until the client sends.
#include "dataplane/packet/parts/ending/flow_end.h"

#include "dataplane/packet/parts/forward/forward.h"
#include "dataplane/packet/parts/limit/limiter.h"
#include "dataplane/packet/parts/nat/splice.h"
#include "dataplane/packet/parts/syn_proxy/syn_proxy.h"
#include "dataplane/packet/parts/sync/lookup.h"
#include "dataplane/packet/parts/track/track.h"
#include "dataplane/packet/tables/servers.h"

// A step delays packets by some tens of microseconds. A scan covers a million entries per second.
#define STEP_FLOWS   256U
#define STEPS_PER_MS 4U

// Weir does not track sequence numbers, so it cannot write a RST that the client would accept. The
// client answers this unacceptable segment with an ACK (RFC 9293 section 3.10.7.4), which has them.
static void probe_client(struct stage *stage, const struct flow_key *client)
{
    const struct wire_handshake probe = {.flags = WIRE_TCP_ACK};
    struct packet packet;
    if (!segment_allocate(stage, 0, &packet))
        return;
    segment_compose(stage, &packet, client, true, &probe);
    forward_own(stage, &packet, &client->peer);
    forward_dispatch(stage, &packet);
}

static void reset_server(struct stage *stage, const struct packet *segment, struct flow *flow)
{
    const struct flow_key client = flow_client_key(stage->flows, flow);
    const struct wire_handshake reset = {
        .sequence = wire_stream_sequence(segment->frame + segment->wire.l4_offset),
        .flags = WIRE_TCP_RST};
    struct packet packet;
    if (!segment_allocate(stage, segment->in_port, &packet))
        return;
    segment_compose(stage, &packet, &client, false, &reset);
    packet.pair = flow_pair_of(stage->flows, flow);
    forward_to_member(stage, &packet, flow->member, client.endpoint);
    forward_dispatch(stage, &packet);
}

void flow_answer_aborted(struct stage *stage, struct packet *packet, struct flow *flow)
{
    if ((packet->wire.tcp_flags & (WIRE_TCP_ACK | WIRE_TCP_RST)) == WIRE_TCP_ACK &&
        !packet->wire.fragment && !is_group_mac(packet->frame + WIRE_MAC_SIZE)) {
        reply_with_reset(stage, packet);
        if (!(flow->flags & FLOW_IS_REPLY))
            reset_server(stage, packet, flow);
    }
    packet->service = flow_client_key(stage->flows, flow).endpoint;
    packet->member = flow->member;
    packet_drop(packet, DROP_FLOW_ENDED);
}

static bool awaits_server(const struct stage *stage, const struct flow *flow)
{
    const struct flow_pair *pair = flow_pair_of(stage->flows, flow);
    return pair && is_syn_proxied(pair) && !syn_connection_of(stage, pair)->spliced;
}

// The entry of a TCP connection stays. Without it, the next segment would be picked up mid-stream,
// and a hash would send it to the same server.
static void end_flow(struct stage *stage, struct flow *flow, const struct flow_key *client)
{
    enum flow_state state = flow_state_of(stage->flows, flow);
    stats_add(stage->counters.flows_ended, 1);
    if (stage->tables->limits)
        limit_flow_closes(stage, flow);
    if (awaits_server(stage, flow)) {
        syn_proxy_give_up(stage, flow_pair_of(stage->flows, flow));
    } else if (flow_is_udp(state)) {
        flow_remove(stage->flows, flow);
    } else {
        flow_enter(stage, flow, FLOW_TCP_ABORTED, client->endpoint);
        if (state != FLOW_TCP_OPENING) // its source address may be spoofed
            probe_client(stage, client);
    }
}

// With DSR and tunnels, FLOW_TCP_CLOSING includes a half-closed client that awaits its response.
static bool is_over(const struct stage *stage, const struct flow_view *flow)
{
    enum config_forward forward = stage->tables->members[flow->member].forward;
    return flow->state == FLOW_TCP_ABORTED || flow->state == FLOW_TCP_RESET ||
           flow->state == FLOW_TCP_RESET_VALID ||
           (flow->state == FLOW_TCP_CLOSING && config_forward_two_way(forward));
}

static bool is_of_dead_server(const struct stage *stage, const struct flow_view *flow)
{
    if (flow->direction != FLOW_FORWARD ||
        !server_is_dead(stage->tables, flow->service, flow->member))
        return false;
    if (flow_is_udp((enum flow_state)flow->state))
        return flow->state == FLOW_UDP;
    // A handshake moves with its next SYN instead.
    return flow->state != FLOW_TCP_OPENING && !is_over(stage, flow) &&
           server_is_reset(stage->tables, flow->service, flow->member);
}

static bool name_matches(const char *wanted, const char *name)
{
    return !wanted[0] || strcmp(wanted, name) == 0;
}

static bool is_selected(const struct stage *stage, const struct flow_view *flow)
{
    const struct flow_selector *selector = &stage->ending->selector;
    const struct tables_member *member = &stage->tables->members[flow->member];
    return flow->direction == FLOW_FORWARD && !is_over(stage, flow) &&
           (!selector->has_client || ip_equal(&selector->client, &flow->client)) &&
           name_matches(selector->vip, stage->tables->services[flow->service].name) &&
           name_matches(selector->pool, member->pool_name) &&
           name_matches(selector->member, member->name);
}

void flow_end_note_move(struct stage *stage, struct flow *moved)
{
    struct flow_ending *ending = stage->ending;
    if (!ending->dead.active && !ending->selected.active)
        return;
    const struct flow_view flow = flow_view_of(stage->flows, moved);
    ending->dead.repeat |= ending->dead.active && is_of_dead_server(stage, &flow);
    ending->selected.repeat |= ending->selected.active && is_selected(stage, &flow);
}

// The flows that one step found. A walk must not change the table.
struct matches {
    const struct stage *stage;
    bool (*wanted)(const struct stage *stage, const struct flow_view *flow);
    uint32_t count;
    struct flow_key keys[STEP_FLOWS];
};

static bool collect(void *context, const struct flow_view *flow)
{
    struct matches *matches = context;
    if (matches->wanted(matches->stage, flow))
        matches->keys[matches->count++] = flow_view_client_key(flow);
    return true;
}

static void step(struct stage *stage, struct flow_scan *scan)
{
    bool selected = scan == &stage->ending->selected;
    struct matches matches;
    matches.stage = stage;
    matches.wanted = selected ? is_selected : is_of_dead_server;
    matches.count = 0;
    bool more =
        flow_walk(stage->flows, &scan->position, STEP_FLOWS, stage->now_ms, collect, &matches);
    for (uint32_t i = 0; i < matches.count; i++) {
        struct flow *flow = flow_entry(stage->flows, &matches.keys[i]);
        CHECK(flow);
        if (!selected && flow_state_of(stage->flows, flow) == FLOW_UDP) {
            flow_set(stage->flows, flow, FLOW_UDP_STALE, flow_expires_ms(stage->flows, flow));
        } else if (sync_carries(stage, flow)) {
            end_flow(stage, flow, &matches.keys[i]);
            stage->ending->selected_count += selected;
        }
    }
    if (!more)
        *scan = (struct flow_scan){.active = scan->repeat};
}

void flow_end_begin(struct stage *stage, const struct flow_selector *selector)
{
    stage->ending->selector = *selector;
    stage->ending->selected = (struct flow_scan){.active = true};
    stage->ending->selected_count = 0;
}

void flow_end_turn(struct stage *stage)
{
    struct flow_ending *ending = stage->ending;
    const struct tables *tables = stage->tables;
    if (sync_take_review(stage) || ending->serial != tables->serial) {
        // A running pass continues, so that frequent changes cannot keep it from finishing.
        bool needed = tables->has_dead_members || tables->has_removed_members;
        ending->serial = tables->serial;
        ending->dead = (struct flow_scan){.active = needed,
                                          .repeat = needed && ending->dead.active,
                                          .position = needed ? ending->dead.position : 0};
    }
    if (!ending->dead.active && !ending->selected.active)
        return;
    if (ending->step_ms != stage->now_ms) {
        ending->step_ms = stage->now_ms;
        ending->steps = 0;
    }
    if (ending->steps == STEPS_PER_MS)
        return;
    ending->steps++;
    if (ending->dead.active)
        step(stage, &ending->dead);
    if (ending->selected.active)
        step(stage, &ending->selected);
}
