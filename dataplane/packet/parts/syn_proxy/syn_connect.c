// Opens the connection to the server once a client has returned a valid cookie.
//
//     client               Weir                 server
//       SYN ------------->
//       <----------------- SYN-ACK, window 0
//       ACK -------------> SYN ---------------->            the flow begins
//                          <---------------- SYN-ACK
//       <----------------- window update; ACK ->            the flow is spliced
//
// The SYN and the ACK to the server are built as the client would have sent them, and forwarded
// like the client's own packets. NAT, NAT64, TOA and the PROXY header need no special case.
#include "dataplane/packet/parts/admission/admit.h"
#include "dataplane/packet/parts/forward/forward.h"
#include "dataplane/packet/parts/limit/limiter.h"
#include "dataplane/packet/parts/nat/splice.h"
#include "dataplane/packet/parts/syn_proxy/syn_priv.h"
#include "dataplane/packet/parts/syn_proxy/syn_proxy.h"
#include "dataplane/packet/parts/sync/lookup.h"
#include "dataplane/packet/parts/track/track.h"
#include "dataplane/packet/tables/servers.h"
#include "dataplane/packet/wire/mss.h"

// The SYN is retransmitted after 1, 3, 7, 15... ticks.
#define TICK_MS 250u

// The lowest MSS of a server that is honoured. It bounds the parts that one segment is cut into.
#define SERVER_MSS_MIN 88

static void timer_start(struct stage *stage, struct syn_connection *connection)
{
    struct syn_connection *all = syn_connections(stage);
    uint32_t number = (uint32_t)(connection - all);
    connection->due_ms = stage->now_ms + TICK_MS;
    connection->previous = all[0].previous;
    connection->next = 0;
    all[all[0].previous].next = number;
    all[0].previous = number;
}

static void timer_stop(struct stage *stage, const struct syn_connection *connection)
{
    struct syn_connection *all = syn_connections(stage);
    all[connection->previous].next = connection->next;
    all[connection->next].previous = connection->previous;
}

void syn_proxy_flow_ended(struct stage *stage, const struct flow_pair *pair)
{
    const struct syn_connection *connection = syn_connection_of(stage, pair);
    if (!connection->spliced)
        timer_stop(stage, connection);
}

static void send_to_client(struct stage *stage, struct packet *packet,
                           const struct flow_key *client, const struct wire_handshake *segment)
{
    segment_compose(stage, packet, client, true, segment);
    forward_own(stage, packet, &client->peer);
}

static void send_to_server(struct stage *stage, struct packet *packet, struct flow_pair *pair,
                           const struct wire_handshake *segment)
{
    const struct flow_key client = flow_pair_client_key(pair);
    segment_compose(stage, packet, &client, false, segment);
    packet->pair = pair;
    forward_to_member(stage, packet, pair->member, pair->service);
}

// The client already considers the connection established, so a failure is reported by a RST.
static void reset_client(struct stage *stage, struct packet *packet, const struct flow_key *client,
                         uint32_t cookie)
{
    const struct wire_handshake reset = {.sequence = cookie + 1, .flags = WIRE_TCP_RST};
    packet->syn_proxy = OBSERVE_SYN_RESET;
    send_to_client(stage, packet, client, &reset);
    stats_add(&stage->counters.vip_syn_resets[client->endpoint], 1);
}

static void send_reset(struct stage *stage, uint16_t port, const struct flow_key *client,
                       uint32_t cookie)
{
    struct packet packet;
    if (!segment_allocate(stage, port, &packet))
        return;
    reset_client(stage, &packet, client, cookie);
    forward_dispatch(stage, &packet);
}

static void send_syn(struct stage *stage, struct packet *packet, struct flow_pair *pair)
{
    const struct syn_connection *connection = syn_connection_of(stage, pair);
    uint8_t scale = connection->offer.scale == WIRE_SCALE_NONE ? 0 : connection->offer.scale;
    const struct wire_handshake syn = {
        .sequence = connection->client_isn,
        .tsval = connection->client_tsval,
        .window = (uint16_t)RTE_MIN((uint32_t)connection->client_window << scale, 0xffffu),
        .flags = WIRE_TCP_SYN,
        .offer = connection->offer,
    };
    send_to_server(stage, packet, pair, &syn);
}

// The client's sequence number is part of the cookie. A segment that follows lost data therefore
// fails, and cannot start the server's stream at the wrong byte.
static bool check_cookie(struct stage *stage, const struct packet *packet,
                         struct syn_connection *connection)
{
    const uint8_t *ip = packet->frame + packet->wire.l3_offset;
    const uint8_t *tcp = packet->frame + packet->wire.l4_offset;
    bool v4 = packet->wire.kind == WIRE_IPV4;
    struct wire_handshake ack;
    wire_handshake_read(tcp, &ack);
    if ((ack.flags & (WIRE_TCP_SYN | WIRE_TCP_ACK)) != WIRE_TCP_ACK || packet->wire.fragment)
        return false;
    *connection = (struct syn_connection){.cookie = ack.acknowledged - 1,
                                          .client_isn = ack.sequence - 1,
                                          .client_tsval = ack.tsval,
                                          .proxy_tsval = ack.tsecr,
                                          .client_window = ack.window,
                                          .in_port = packet->in_port};
    const struct cookie_keys *keys = syn_guard_keys(stage);
    if (cookie_check(keys, ip, v4, tcp, &ack, connection->client_isn, &connection->offer))
        return true;
    // After a lost ACK, a window probe or a keepalive repeats the SYN's sequence number.
    connection->client_isn = ack.sequence;
    return wire_stream_occupies(packet->frame, &packet->wire) <= 1 &&
           cookie_check(keys, ip, v4, tcp, &ack, connection->client_isn, &connection->offer);
}

static void connect_server(struct stage *stage, struct packet *packet, const struct newcomer *ack,
                           const struct syn_connection *validated)
{
    struct newcomer syn = *ack;
    syn.tcp_flags = WIRE_TCP_SYN;
    struct admission admission;
    admit_choose(stage, &syn, &admission);
    admit_begin(stage, &syn, &admission);
    admit_count(stage, &admission);
    if (admission.verdict != VERDICT_SEND) {
        DCHECK(admission.verdict == VERDICT_DROP);
        const struct flow_key client = newcomer_key(ack);
        if (admission.reason != DROP_ACCESS)
            send_reset(stage, packet->in_port, &client, validated->cookie);
        packet_drop(packet, (enum drop_reason)admission.reason);
        packet->limit = admission.limit;
        return;
    }
    // The client has proved its address, so a flood on another VIP must not evict the flow.
    flow_end_probation(stage->flows, admission.flow);
    struct flow_pair *pair = flow_pair_of(stage->flows, admission.flow);
    struct syn_connection *connection = syn_connection_of(stage, pair);
    *connection = *validated;
    pair->beyond |= BEYOND_SYN_PROXY;
    if (stage->tables->limits)
        limit_flow_opens(stage, admission.flow);
    pair->expires_ms += 2 * TICK_MS; // the timer ends the flow first, and resets the client
    timer_start(stage, connection);
    packet->syn_proxy = OBSERVE_SYN_CONNECT;
    send_syn(stage, packet, pair);
}

enum syn_verdict syn_proxy_admit(struct stage *stage, struct packet *packet,
                                 const struct newcomer *newcomer)
{
    uint16_t service = newcomer->endpoint;
    if ((newcomer->tcp_flags & WIRE_TCP_RST) || !admit_is_due_here(stage, newcomer))
        return SYN_PASSED;
    if (is_bare_syn(newcomer->tcp_flags)) {
        if (!syn_guard_admit(stage, service, 1))
            return SYN_PASSED;
        if (packet->wire.fragment)
            packet_drop(packet, DROP_FRAGMENT);
        else if (is_group_mac(packet->frame + WIRE_MAC_SIZE))
            packet_drop(packet, DROP_ETHERNET_FOREIGN);
        else
            syn_answer_packet(stage, packet);
        return SYN_DECIDED;
    }
    struct syn_connection connection;
    if (check_cookie(stage, packet, &connection)) {
        stats_add(&stage->counters.vip_cookies_accepted[service], 1);
        syn_repeat_cancel(stage, connection.cookie);
        connect_server(stage, packet, newcomer, &connection);
        return SYN_DECIDED;
    }
    if (!syn_guard_is_strict(stage, service))
        return SYN_PASSED;
    // An ordinary handshake may have been evicted before the proxy started.
    if (resume_flow(stage, newcomer))
        return SYN_RESUMED;
    if (sync_concerns(stage, newcomer) && sync_query_peers(stage, packet, newcomer))
        return SYN_DECIDED;
    stats_add(&stage->counters.vip_cookies_rejected[service], 1);
    // The promised window is zero, so no segment of a valid handshake can overtake its ACK.
    if ((newcomer->tcp_flags & (WIRE_TCP_SYN | WIRE_TCP_ACK)) == WIRE_TCP_ACK &&
        !packet->wire.fragment && !is_group_mac(packet->frame + WIRE_MAC_SIZE))
        reply_with_reset(stage, packet);
    packet_drop(packet, DROP_SYN_COOKIE);
    return SYN_DECIDED;
}

// Records how the server's SYN-ACK differs from the one that the client received.
static void splice_flow(struct stage *stage, const struct flow_pair *pair,
                        const struct wire_handshake *syn_ack)
{
    struct syn_connection *connection = syn_connection_of(stage, pair);
    const struct tables_member *member = &stage->tables->members[pair->member];
    const struct wire_offer *client = &connection->offer;
    struct wire_offer server = syn_ack->offer;
    bool v4 = ip_is_v4(&member->address), client_scales = client->scale != WIRE_SCALE_NONE;
    bool both_scale = client_scales && server.scale != WIRE_SCALE_NONE;
    if (server.mss == 0)
        server.mss = v4 ? WIRE_MSS_LEAST_V4 : WIRE_MSS_LEAST_V6;
    server.mss = (uint16_t)RTE_MAX(server.mss, SERVER_MSS_MIN);
    connection->splice = (struct wire_splice){
        .sequence_delta = syn_ack->sequence - connection->cookie,
        .timestamp_delta = syn_ack->tsval - connection->proxy_tsval,
        .server_scale = both_scale ? server.scale : 0,
        .promised_scale = client_scales ? SYN_PROMISED_SCALE : 0,
        .client_unscale = client_scales && !both_scale ? client->scale : 0,
        .server_has_sack = server.sack,
        .server_has_timestamps = server.timestamps,
    };
    connection->server_mss = server.mss;
    connection->spliced = true;
    timer_stop(stage, connection);
    syn_guard_learn(stage, pair->service, client, &server);
}

static void acknowledge_server(struct stage *stage, struct flow_pair *pair)
{
    const struct syn_connection *connection = syn_connection_of(stage, pair);
    const struct wire_handshake ack = {
        .sequence = connection->client_isn + 1,
        .acknowledged = connection->cookie + 1,
        .tsval = connection->client_tsval,
        .tsecr = connection->proxy_tsval,
        .window = connection->client_window,
        .flags = WIRE_TCP_ACK,
        .offer = connection->offer,
    };
    const struct wire_segment says = {
        .sequence = ack.sequence,
        .acknowledged = ack.acknowledged + connection->splice.sequence_delta,
        .flags = ack.flags,
    };
    const struct flow_key client = flow_pair_client_key(pair);
    flow_follow(stage, flow_entry(stage->flows, &client), &says, pair->service,
                flow_hash(stage->flows, &client));
    struct packet packet;
    if (!segment_allocate(stage, connection->in_port, &packet))
        return;
    send_to_server(stage, &packet, pair, &ack);
    forward_dispatch(stage, &packet);
}

// Acknowledges the server's SYN-ACK, and turns it into the update that opens the client's window.
// A retransmitted SYN-ACK means that the ACK was lost, and gets the same treatment.
static void complete_handshake(struct stage *stage, struct packet *packet, struct flow *flow,
                               uint64_t hash)
{
    struct flow_pair *pair = flow_pair_of(stage->flows, flow);
    const struct syn_connection *connection = syn_connection_of(stage, pair);
    const uint8_t *tcp = packet->frame + packet->wire.l4_offset;
    const struct wire_segment says =
        wire_segment_read(tcp, (size_t)packet->wire.end - packet->wire.l4_offset);
    flow_follow(stage, flow, &says, pair->member_endpoint, hash);
    if (introduction_reached(pair))
        introduction_answered(packet, pair); // subtracts the PROXY header from the window
    acknowledge_server(stage, pair);
    struct wire_handshake syn_ack;
    wire_handshake_read(tcp, &syn_ack);
    const struct wire_handshake update = {
        .sequence = connection->cookie + 1,
        .acknowledged = connection->client_isn + 1,
        .tsval = connection->proxy_tsval,
        .tsecr = connection->client_tsval,
        .window = syn_ack.window >> connection->splice.promised_scale,
        .flags = WIRE_TCP_ACK,
        .offer = connection->offer,
    };
    const struct flow_key client = flow_pair_client_key(pair);
    packet->syn_proxy = OBSERVE_SYN_SPLICE;
    send_to_client(stage, packet, &client, &update);
}

static bool intercept_reply(struct stage *stage, struct packet *packet, struct flow *flow,
                            uint64_t hash)
{
    struct flow_pair *pair = flow_pair_of(stage->flows, flow);
    const struct syn_connection *connection = syn_connection_of(stage, pair);
    struct wire_handshake reply;
    wire_handshake_read(packet->frame + packet->wire.l4_offset, &reply);
    bool syn = reply.flags & WIRE_TCP_SYN;
    if (connection->spliced && !syn)
        return false;
    bool same_isn = reply.sequence == connection->cookie + connection->splice.sequence_delta;
    if (connection->syn_forwarded && !same_isn) {
        // The client has opened a new connection with the server itself, on the same ports.
        pair->beyond &= (uint8_t)~BEYOND_SYN_PROXY;
        return false;
    }
    packet->service = pair->service;
    packet->member = pair->member;
    bool answers_syn = (reply.flags & WIRE_TCP_ACK) && !packet->wire.fragment &&
                       reply.acknowledged == connection->client_isn + 1;
    if (answers_syn && (reply.flags & WIRE_TCP_RST)) {
        const struct flow_key client = flow_pair_client_key(pair);
        stats_add(&stage->counters.member_refusals[pair->member], 1);
        stats_add(&stage->counters.vip_nat_replies[pair->service], 1);
        reset_client(stage, packet, &client, connection->cookie);
        flow_remove(stage->flows, flow);
    } else if (answers_syn && syn && (!connection->spliced || same_isn)) {
        if (!connection->spliced)
            splice_flow(stage, pair, &reply);
        complete_handshake(stage, packet, flow, hash);
    } else {
        packet_drop(packet, DROP_SYN_PROXY_REPLY);
    }
    return true;
}

static bool intercept_client(struct stage *stage, struct packet *packet, struct flow *flow)
{
    struct flow_pair *pair = flow_pair_of(stage->flows, flow);
    struct syn_connection *connection = syn_connection_of(stage, pair);
    if (connection->spliced) {
        connection->syn_forwarded |= is_bare_syn(packet->wire.tcp_flags);
        return !syn_splice_resegment(stage, packet, pair);
    }
    const struct wire_handshake reset = {.sequence = connection->client_isn + 1,
                                         .flags = WIRE_TCP_RST};
    if ((packet->wire.tcp_flags & WIRE_TCP_RST) && !packet->wire.fragment &&
        wire_stream_sequence(packet->frame + packet->wire.l4_offset) == reset.sequence) {
        send_to_server(stage, packet, pair, &reset);
        flow_remove(stage->flows, flow);
    } else {
        packet_drop(packet, DROP_SYN_PROXY_PENDING);
    }
    return true;
}

bool syn_proxy_intercept(struct stage *stage, struct packet *packet, struct flow *flow,
                         uint64_t hash)
{
    return flow->flags & FLOW_IS_REPLY ? intercept_reply(stage, packet, flow, hash)
                                       : intercept_client(stage, packet, flow);
}

void syn_proxy_give_up(struct stage *stage, struct flow_pair *pair)
{
    const struct syn_connection *connection = syn_connection_of(stage, pair);
    const struct flow_key client = flow_pair_client_key(pair);
    send_reset(stage, connection->in_port, &client, connection->cookie);
    flow_remove(stage->flows, flow_entry(stage->flows, &client));
}

// Sends the SYN to another server. Returns false, with nothing changed, if there is no buffer.
static bool change_server(struct stage *stage, struct flow_pair *pair)
{
    struct syn_connection connection = *syn_connection_of(stage, pair);
    const struct flow_key client = flow_pair_client_key(pair);
    struct packet packet;
    if (!segment_allocate(stage, connection.in_port, &packet))
        return false;
    uint64_t words[FLOW_WORDS_V6];
    const struct newcomer newcomer = {.words = words,
                                      .hash = flow_hash(stage->flows, &client),
                                      .endpoint = client.endpoint,
                                      .v4 = flow_key_words(&client, words) == FLOW_WORDS_V4,
                                      .protocol = IPPROTO_TCP,
                                      .handed = true};
    struct flow *flow = flow_entry(stage->flows, &client);
    if (stage->tables->limits)
        limit_flow_closes(stage, flow);
    flow_remove(stage->flows, flow);
    stats_add(stage->counters.flows_moved, 1);
    connection.ticks = 0;
    packet.service = client.endpoint;
    connect_server(stage, &packet, &newcomer, &connection);
    forward_dispatch(stage, &packet);
    return true;
}

static void tick(struct stage *stage, struct flow_pair *pair)
{
    struct syn_connection *connection = syn_connection_of(stage, pair);
    if ((int32_t)(pair->expires_ms - stage->now_ms) <= (int32_t)(2 * TICK_MS)) {
        syn_proxy_give_up(stage, pair);
        return;
    }
    if (server_is_replaced(stage->tables, pair->service, pair->member) &&
        change_server(stage, pair))
        return;
    timer_stop(stage, connection);
    timer_start(stage, connection);
    connection->ticks++;
    struct packet packet;
    if (!rte_is_power_of_2(connection->ticks + 1) ||
        !segment_allocate(stage, connection->in_port, &packet))
        return;
    stats_add(&stage->counters.vip_syn_retransmits[pair->service], 1);
    send_syn(stage, &packet, pair);
    forward_dispatch(stage, &packet);
}

void syn_connect_turn(struct stage *stage)
{
    const struct syn_connection *all = syn_connections(stage);
    for (uint32_t i = 0; i < STAGE_BURST && all[0].next != 0; i++) {
        if ((int32_t)(stage->now_ms - all[all[0].next].due_ms) < 0)
            return;
        tick(stage, flow_pair_at(stage->flows, all[0].next));
    }
}
