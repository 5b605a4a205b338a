// Rewrites the packets of the fast path and queues them. The packets are sorted into sets by their
// forwarding mode, IP version and protocol, so that the branches of each loop are predictable.
#include "dataplane/packet/context/output.h"
#include "dataplane/packet/context/senders.h"
#include "dataplane/packet/parts/forward/forward.h"
#include "dataplane/packet/parts/forward/next_hop.h"
#include "dataplane/packet/parts/forward/wrap_priv.h"
#include "dataplane/packet/parts/nat/nat.h"
#include "dataplane/packet/wire/fast_rewrite.h"
#include "dataplane/packet/wire/hop.h"

// A port's outbox while a loop fills it. Its `count` is out of date until output_close().
struct output {
    struct rte_mbuf **next;
    uint64_t mac;
    uint16_t port;
};

// The outbox has room for a whole burst afterwards.
static inline __attribute__((always_inline)) struct output output_open(struct stage *stage,
                                                                       uint16_t port)
{
    struct outbox *box = &stage->outboxes[port];
    if (unlikely(box->count + STAGE_BURST > COUNT_OF(box->packets)))
        stage_flush_port(stage, port);
    return (struct output){.next = box->packets + box->count,
                           .mac = wire_mac_word(stage->ports[port]->mac.addr_bytes),
                           .port = port};
}

static inline __attribute__((always_inline)) void output_close(struct stage *stage,
                                                               struct output output)
{
    struct outbox *box = &stage->outboxes[output.port];
    box->count = (uint32_t)(output.next - box->packets);
    if (unlikely(box->count == COUNT_OF(box->packets)))
        stage_flush_port(stage, output.port);
}

static inline __attribute__((always_inline)) void
output_add(struct output *output, struct rte_mbuf *mbuf, uint8_t *frame, const void *hop)
{
    memcpy(frame, hop, sizeof(struct neighbour_view)); // cheaper than two stores of only the MAC
    const uint32_t low = (uint32_t)output->mac, high = (uint32_t)(output->mac >> 16);
    memcpy(frame + WIRE_MAC_SIZE, &low, sizeof(low));
    memcpy(frame + WIRE_MAC_SIZE + 2, &high, sizeof(high));
    *output->next++ = mbuf;
}

// Queues a packet without a loop's state.
static inline void send_one(struct stage *stage, struct rte_mbuf *mbuf, uint8_t *frame,
                            uint16_t port, struct neighbour_view hop)
{
    memcpy(frame, &hop, sizeof(hop));
    memcpy(frame + WIRE_MAC_SIZE, stage->ports[port]->mac.addr_bytes, WIRE_MAC_SIZE);
    outbox_add(stage, port, mbuf);
}

// Returns the packets in `set` that have the IP version and protocol of its first one.
static inline uint32_t first_class(const struct fast_burst *burst, uint32_t set)
{
    const size_t first = bitset_first(set);
    const uint32_t v6 = burst->wire.v6, udp = burst->wire.udp;
    return set & (v6 >> first & 1 ? v6 : ~v6) & (udp >> first & 1 ? udp : ~udp);
}

// Forwards the packets in `set` one by one. Their flows are up to date, so they skip the lookup.
static __attribute__((noinline)) void
forward_each(struct fast_burst *burst, const struct burst_servers *servers, uint32_t set)
{
    while (set) {
        const size_t i = bitset_pop(&set);
        struct packet packet;
        packet_init(&packet, burst->mbufs[i], burst->port, burst->handed);
        CHECK(wire_parse(span_of(packet.frame, burst->wire.sizes[i]), burst->wire.sizes[i],
                         WIRE_KNOWN_IPV4_CHECKSUM_GOOD, &packet.wire) == DROP_NONE);
        if (config_forward_two_way(servers->forwards[i]))
            packet.pair = servers->pairs[i];
        if (burst->replies >> i & 1)
            forward_reply(burst->stage, &packet, packet.pair);
        else
            forward_to_member(burst->stage, &packet, servers->members[i], burst->keys.endpoints[i]);
        forward_dispatch(burst->stage, &packet);
    }
}

static inline bool can_reach(const struct tables_member *member, struct neighbour_view hop,
                             uint32_t ip_size)
{
    return hop.state == NEIGHBOUR_REACHABLE && ip_size <= member->ip_size_max;
}

// Does what member_wrap() does, for an IPv4 packet and an IPIP or GRE tunnel over IPv4.
static inline __attribute__((always_inline)) uint8_t *
wrap_v4(struct rte_mbuf *mbuf, uint8_t *frame, uint32_t ip_size, const struct tables_member *member)
{
    if (unlikely(rte_pktmbuf_headroom(mbuf) < WIRE_TUNNEL_ROOM - WIRE_FAST_IP))
        return NULL;
    const struct wire_tunnel_header *header = &member->tunnel.of[true];
    const uint16_t size = header->size;
    mbuf->data_off -= size;
    mbuf->data_len += size;
    mbuf->pkt_len += size;
    return wire_tunnel_write_v4(frame + WIRE_FAST_IP, ip_size, header) - WIRE_FAST_IP;
}

// Rewrites a client's packet, except for its MAC addresses. Returns the new start of the frame, or
// NULL if the packet needs forward.c and is unchanged.
static inline __attribute__((always_inline)) uint8_t *
rewrite_for_server(struct fast_burst *burst, const struct burst_servers *servers, size_t i,
                   const struct tables_member *member, enum config_forward forward, bool v4)
{
    uint8_t *frame = burst->wire.frames[i];
    const struct wire_summary *summary = &burst->wire.summaries[i];
    if (forward == CONFIG_FORWARD_DIRECT) {
        wire_hop(frame + WIRE_FAST_IP, v4);
        return frame;
    }
    if (config_forward_tunnels(forward)) {
        const bool gue = forward == CONFIG_FORWARD_GUE;
        if (v4 && !gue && likely(member->tunnel.of[true].is_fixed_v4))
            return wrap_v4(burst->mbufs[i], frame, summary->ip_size, member);
        return member_wrap(burst->mbufs[i], frame + WIRE_FAST_IP, summary->ip_size, member, gue);
    }
    const uint16_t port = fast_server_port(burst, i, member);
    if (forward != CONFIG_FORWARD_FULLNAT) {
        wire_fast_translate(frame, v4, summary->protocol, false, &member->address, port);
        return frame;
    }
    const struct flow_pair *pair = servers->pairs[i];
    const struct wire_sides sides = {.source = &pair->answered,
                                     .source_port = pair->answered_port,
                                     .destination = &member->address,
                                     .destination_port = port};
    if (unlikely(!wire_fast_is_atomic(frame, v4)))
        wire_fast_identify(frame, (uint16_t)fullnat_identify(burst->stage, pair->member, 16));
    wire_fast_translate_both(frame, v4, summary->protocol, &sides);
    return frame;
}

static inline void tally_sent(const struct fast_burst *burst, const struct counters *counters,
                              size_t i, uint16_t member)
{
    const uint32_t size = burst->wire.sizes[i];
    tally_packet(&counters->members[member], size);
    tally_packet(&counters->vips[burst->keys.endpoints[i]], size);
}

// Sends the packets in `set` that leave by the same port as its first one. It stops at a packet
// that needs forward.c, so the loop makes no call. Returns the packets that it has not sent.
static inline __attribute__((always_inline)) uint32_t
send_class(struct fast_burst *restrict burst, const struct burst_servers *restrict servers,
           uint32_t set, enum config_forward forward, bool v4, bool copies_df)
{
    struct stage *stage = burst->stage;
    const struct tables_member *members = stage->tables->members;
    const struct neighbour_readers neighbours = neighbour_readers_of(stage->neighbours);
    const struct counters counters = {.members = stage->counters.members,
                                      .vips = stage->counters.vips};
    struct output output =
        output_open(stage, members[servers->members[bitset_first(set)]].out_port);
    uint32_t elsewhere = 0;
    for (; set; set &= set - 1) {
        const size_t i = bitset_first(set);
        const uint16_t slot = servers->members[i];
        const struct tables_member *member = &members[slot];
        if (config_forward_tunnels(forward)) // the outer headers go into another cache line
            __builtin_prefetch(burst->wire.frames[(i + 2) % STAGE_BURST] - 1, 1);
        DCHECK(slot < stage->tables->member_limit && member->used &&
               member->forward == servers->forwards[i]);
        if (unlikely(member->out_port != output.port)) {
            elsewhere |= set & -set;
            continue;
        }
        const struct neighbour_view hop = neighbour_read(neighbours, member->neighbour);
        if (unlikely(!can_reach(member, hop, burst->wire.summaries[i].ip_size)))
            break;
        uint8_t *frame = rewrite_for_server(burst, servers, i, member, forward, v4);
        if (config_forward_tunnels(forward) && unlikely(!frame))
            break;
        if (copies_df)
            member_copy_df(stage, frame,
                           wire_tunnel_may_fragment(burst->wire.frames[i] + WIRE_FAST_IP), member);
        tally_sent(burst, &counters, i, slot);
        output_add(&output, burst->mbufs[i], frame, &hop);
    }
    output_close(stage, output);
    return set | elsewhere;
}

// Each forwarding mode gets a loop without the code of the others.
static inline __attribute__((always_inline)) uint32_t
send_by_mode(struct fast_burst *burst, const struct burst_servers *servers, uint32_t set,
             enum config_forward forward, bool v4)
{
    switch (forward) {
    case CONFIG_FORWARD_DIRECT:
        return send_class(burst, servers, set, CONFIG_FORWARD_DIRECT, v4, false);
    case CONFIG_FORWARD_IPIP:
    case CONFIG_FORWARD_GRE:
        if (v4 && set & burst->wire.udp)
            return send_class(burst, servers, set, CONFIG_FORWARD_GRE, v4, true);
        return send_class(burst, servers, set, CONFIG_FORWARD_GRE, v4, false);
    case CONFIG_FORWARD_GUE:
        if (v4 && set & burst->wire.udp)
            return send_class(burst, servers, set, CONFIG_FORWARD_GUE, v4, true);
        return send_class(burst, servers, set, CONFIG_FORWARD_GUE, v4, false);
    case CONFIG_FORWARD_NAT:
    case CONFIG_FORWARD_STATIC_NAT:
        return send_class(burst, servers, set, CONFIG_FORWARD_NAT, v4, false);
    case CONFIG_FORWARD_FULLNAT:
        break;
    }
    return send_class(burst, servers, set, CONFIG_FORWARD_FULLNAT, v4, false);
}

static __attribute__((noinline)) uint32_t send_v4(struct fast_burst *burst,
                                                  const struct burst_servers *servers, uint32_t set,
                                                  enum config_forward forward)
{
    return send_by_mode(burst, servers, set, forward, true);
}

static __attribute__((noinline)) uint32_t send_v6(struct fast_burst *burst,
                                                  const struct burst_servers *servers, uint32_t set,
                                                  enum config_forward forward)
{
    return send_by_mode(burst, servers, set, forward, false);
}

// Lowers the MSS of SYNs that go into a tunnel. forward.c does that for those that it gets.
static void clamp_syns(struct fast_burst *burst, const struct burst_servers *servers, uint32_t set,
                       bool v4)
{
    struct stage *stage = burst->stage;
    for (set &= wire_where_flags(burst->wire.summaries, WIRE_TCP_SYN, WIRE_TCP_SYN); set;) {
        const size_t i = bitset_pop(&set);
        uint8_t *tcp = wire_fast_l4(burst->wire.frames[i], v4);
        if (tcp[12] < (WIRE_TCP_SIZE / 4 + 1) << 4)
            continue; // it has no options
        const struct tables_member *member = &stage->tables->members[servers->members[i]];
        if (can_reach(member, neighbour_view(stage->neighbours, member->neighbour),
                      burst->wire.summaries[i].ip_size))
            member_clamp_mss(stage, burst->mbufs[i], tcp, v4, member);
    }
}

void fast_send_to_servers(struct fast_burst *burst, const struct burst_servers *servers,
                          uint32_t set)
{
    burst->pending &= ~set;
    uint32_t slow = 0;
    while (set) {
        const enum config_forward forward = servers->forwards[bitset_first(set)];
        const bool v4 = fast_is_v4(burst, bitset_first(set));
        uint32_t same = first_class(burst, set) & servers_where(servers, forward);
        set &= ~same;
        if (config_forward_tunnels(forward))
            clamp_syns(burst, servers, same, v4);
        while (same) {
            const size_t first = bitset_first(same);
            same = v4 ? send_v4(burst, servers, same, forward)
                      : send_v6(burst, servers, same, forward);
            if (unlikely(same >> first & 1))
                slow |= fast_rest_of_flow(burst, first, same);
            same &= ~slow;
        }
    }
    if (unlikely(slow))
        forward_each(burst, servers, slow);
}

static inline bool can_reach_client(const struct tables *tables, const struct next_hop *hop,
                                    uint32_t ip_size)
{
    return hop->view.state == NEIGHBOUR_REACHABLE && ip_size <= tables->ports[hop->port].mtu;
}

static inline __attribute__((always_inline)) void rewrite_for_client(struct fast_burst *burst,
                                                                     size_t i,
                                                                     const struct wire_sides *sides,
                                                                     bool fullnat, bool v4)
{
    uint8_t *frame = burst->wire.frames[i];
    const uint8_t protocol = burst->wire.summaries[i].protocol;
    if (fullnat)
        wire_fast_translate_both(frame, v4, protocol, sides);
    else
        wire_fast_translate(frame, v4, protocol, true, sides->source, sides->source_port);
}

// Sends the replies in `set` whose flows remember a next hop on the port of the latest
// reply. It stops at a packet that is too large. Returns the packets that it has not sent.
static inline __attribute__((always_inline)) uint32_t
send_recalled(struct fast_burst *restrict burst, const struct burst_servers *restrict servers,
              uint32_t set, bool fullnat, bool v4)
{
    struct stage *stage = burst->stage;
    const struct tables_service *services = stage->tables->services;
    const struct neighbour_readers neighbours = neighbour_readers_of(stage->neighbours);
    const uint8_t routes = stage->tables->route_generation;
    struct output output = output_open(stage, stage->forwarder->reply_port);
    const uint16_t mtu = stage->tables->ports[output.port].mtu;
    const struct counters counters = {.vip_replies = stage->counters.vip_replies,
                                      .member_replies = stage->counters.member_replies};
    // Most replies have the same gateway, so a next hop is checked only when it changes.
    uint64_t checked = UINT64_MAX;
    uint64_t hop = 0; // a struct neighbour_view, which gcc would not keep in a register
    uint32_t others = 0;
    for (; set; set &= set - 1) {
        const size_t i = bitset_first(set);
        const struct flow_pair *pair = servers->pairs[i];
        if (unlikely(next_hop_memory(pair) != checked)) {
            struct neighbour_view recalled;
            if (!next_hop_recall(neighbours, routes, pair, &recalled) ||
                pair->way_port != output.port) {
                others |= set & -set;
                continue;
            }
            memcpy(&hop, &recalled, sizeof(hop));
            checked = next_hop_memory(pair);
        }
        if (unlikely(burst->wire.summaries[i].ip_size > mtu))
            break;
        const struct tables_service *service = &services[pair->service];
        const struct wire_sides sides = {.source = &service->address,
                                         .source_port = service->port,
                                         .destination = &pair->client,
                                         .destination_port = pair->client_port};
        tally_reply(&counters, pair->service, pair->member, burst->wire.sizes[i]);
        rewrite_for_client(burst, i, &sides, fullnat, v4);
        output_add(&output, burst->mbufs[i], burst->wire.frames[i], &hop);
    }
    output_close(stage, output);
    return set | others;
}

static __attribute__((noinline)) uint32_t send_recalled_class(struct fast_burst *burst,
                                                              const struct burst_servers *servers,
                                                              uint32_t set, bool fullnat)
{
    if (!fast_is_v4(burst, bitset_first(set)))
        return send_recalled(burst, servers, set, fullnat, false);
    return fullnat ? send_recalled(burst, servers, set, true, true)
                   : send_recalled(burst, servers, set, false, true);
}

// Sends any replies, and looks up their next hops where needed. Returns those that need forward.c.
static __attribute__((noinline)) uint32_t send_routed(struct fast_burst *burst,
                                                      const struct burst_servers *servers,
                                                      uint32_t set)
{
    struct stage *stage = burst->stage;
    uint32_t slow = 0;
    for (; set; set &= ~slow) {
        const size_t i = bitset_pop(&set);
        struct flow_pair *pair = servers->pairs[i];
        const struct next_hop hop = next_hop_of_client(stage, pair, NULL);
        if (unlikely(!can_reach_client(stage->tables, &hop, burst->wire.summaries[i].ip_size))) {
            slow |= fast_rest_of_flow(burst, i, set);
            continue;
        }
        stage->forwarder->reply_port = hop.port;
        tally_reply(&stage->counters, pair->service, pair->member, burst->wire.sizes[i]);
        const struct wire_sides sides = reply_sides(stage->tables, pair);
        rewrite_for_client(burst, i, &sides, is_fullnat(pair), fast_is_v4(burst, i));
        send_one(stage, burst->mbufs[i], burst->wire.frames[i], hop.port, hop.view);
    }
    return slow;
}

// Has the flows of SYN-ACKs remember their next hops, so that send_recalled() can take them.
static __attribute__((noinline)) void
learn_next_hops(const struct stage *stage, const struct burst_servers *servers, uint32_t set)
{
    const uint8_t routes = stage->tables->route_generation;
    while (set) {
        struct flow_pair *pair = servers->pairs[bitset_pop(&set)];
        if (likely(!pair->way)) // a flow with a wide key has flags there
            next_hop_remember(pair, next_hop_find(stage, &pair->client, NULL), routes);
    }
}

void fast_send_to_clients(struct fast_burst *burst, const struct burst_servers *servers,
                          uint32_t set)
{
    burst->pending &= ~set;
    const uint32_t syns = set & wire_where_flags(burst->wire.summaries, WIRE_TCP_SYN, WIRE_TCP_SYN);
    if (syns)
        learn_next_hops(burst->stage, servers, syns);
    const uint32_t fullnat = servers_where(servers, CONFIG_FORWARD_FULLNAT);
    uint32_t unsent = 0;
    for (uint32_t same; set; set &= ~same) {
        const size_t first = bitset_first(set);
        const bool is_full = fullnat >> first & 1;
        same = first_class(burst, set) & (is_full ? fullnat : ~fullnat);
        unsent |= send_recalled_class(burst, servers, same, is_full);
    }
    if (unsent)
        forward_each(burst, servers, send_routed(burst, servers, unsent));
}

// Returns false if the packet needs forward.c and is unchanged.
static bool send_extended(struct fast_burst *burst, size_t i, struct flow_pair *pair)
{
    struct stage *stage = burst->stage;
    const struct tables_member *member = &stage->tables->members[pair->member];
    const bool reply = burst->replies >> i & 1;
    const struct next_hop hop =
        reply ? next_hop_of_client(stage, pair, NULL)
              : (struct next_hop){.view = neighbour_view(stage->neighbours, member->neighbour),
                                  .port = member->out_port};
    if (hop.view.state != NEIGHBOUR_REACHABLE)
        return false;
    uint8_t *frame = fast_rewrite_extended(
        burst, i, pair, reply ? stage->tables->ports[hop.port].mtu : member->ip_size_max);
    if (!frame)
        return false;
    if (reply)
        tally_reply(&stage->counters, pair->service, pair->member, burst->wire.sizes[i]);
    else
        tally_sent(burst, &stage->counters, i, pair->member);
    send_one(stage, burst->mbufs[i], frame, hop.port, hop.view);
    return true;
}

void fast_send_extended(struct fast_burst *burst, const struct burst_servers *servers, uint32_t set)
{
    burst->pending &= ~set;
    uint32_t unsent = 0;
    for (; set; set &= ~unsent) {
        const size_t i = bitset_pop(&set);
        if (unlikely(!send_extended(burst, i, servers->pairs[i])))
            unsent |= fast_rest_of_flow(burst, i, set);
    }
    if (unlikely(unsent))
        forward_each(burst, servers, unsent);
}

// Returns false if the packet needs the general path and is unchanged.
static inline __attribute__((always_inline)) bool send_static_reply(struct fast_burst *burst,
                                                                    size_t i, bool v4)
{
    struct stage *stage = burst->stage;
    const struct tables *tables = stage->tables;
    uint8_t *frame = burst->wire.frames[i];
    struct ip_address client;
    const uint64_t words[] = {v4 ? 0 : wire_load64(frame + WIRE_FAST_V6_DESTINATION),
                              v4 ? burst->wire.destinations[i] << 32 | FLOW_V4_MAPPED
                                 : wire_load64(frame + WIRE_FAST_V6_DESTINATION + 8)};
    memcpy(&client, words, sizeof(client));
    // The parser has excluded the other addresses that are not unicast.
    if (unlikely(frame[v4 ? WIRE_FAST_V4_DESTINATION : WIRE_FAST_V6_DESTINATION] >=
                     (v4 ? 224 : 0xff) ||
                 !can_be_sender_of_key(stage, v4, v4 ? &burst->wire.destinations[i] : words)))
        return false;
    const struct route *route = route_lookup(tables->routes, &client);
    if (unlikely(!route || burst->wire.summaries[i].ip_size > tables->ports[route->port].mtu))
        return false;
    const struct neighbour_view hop =
        neighbour_view(stage->neighbours, next_hop_slot(stage, route, &client));
    if (unlikely(hop.state != NEIGHBOUR_REACHABLE))
        return false;
    const struct tables_static_reply *reply =
        &tables->static_replies[burst->keys.endpoints[i] - ENDPOINT_NUMBER_MEMBERS];
    DCHECK(reply->service && !reply->shared);
    const struct tables_service *service = &tables->services[reply->service];
    tally_reply(&stage->counters, reply->service, reply->member, burst->wire.sizes[i]);
    wire_fast_translate(frame, v4, burst->wire.summaries[i].protocol, true, &service->address,
                        service->port);
    send_one(stage, burst->mbufs[i], frame, (uint16_t)route->port, hop);
    return true;
}

void fast_send_static_replies(struct fast_burst *burst, uint32_t set)
{
    for (uint32_t left = set; left;) {
        const size_t i = bitset_pop(&left);
        if (likely(fast_is_v4(burst, i) ? send_static_reply(burst, i, true)
                                        : send_static_reply(burst, i, false)))
            continue;
        fast_defer(burst, i);
        left &= burst->pending;
    }
    burst->pending &= ~set;
}

void fast_send_with_hops(struct fast_burst *burst, const struct burst_servers *servers,
                         const uint64_t *balance_hashes, uint32_t set)
{
    struct stage *stage = burst->stage;
    for (uint32_t left = set; left; left &= burst->pending) {
        const size_t i = bitset_pop(&left);
        const uint16_t slot = servers->members[i], service = (uint16_t)burst->keys.endpoints[i];
        const struct tables_member *member = &stage->tables->members[slot];
        const struct neighbour_view hop = neighbour_view(stage->neighbours, member->neighbour);
        const uint32_t ip_size = burst->wire.summaries[i].ip_size;
        if (unlikely(!can_reach(member, hop, ip_size))) {
            fast_defer(burst, i);
            continue;
        }
        struct chances chances;
        chances_find(stage, service, balance_hashes[i], slot, &chances);
        const bool may_fragment = wire_tunnel_may_fragment(burst->wire.frames[i] + WIRE_FAST_IP);
        uint8_t *frame = chances_wrap(burst->mbufs[i], burst->wire.frames[i] + WIRE_FAST_IP,
                                      ip_size, member, &chances);
        if (unlikely(!frame)) {
            stage_drop_of(stage, burst->mbufs[i], DROP_HEADROOM, service);
            continue;
        }
        member_copy_df(stage, frame, may_fragment, member);
        tally_sent(burst, &stage->counters, i, slot);
        send_one(stage, burst->mbufs[i], frame, member->out_port, hop);
    }
    burst->pending &= ~set;
}
