// Routes the packets of VIPs with `quic-lb` (draft-ietf-quic-load-balancers-21), on any worker and
// without creating flows. The fast path sends packets with a short header and a routable connection
// ID. All others take the general path.
#include "dataplane/packet/stage/quic.h"

#include "dataplane/packet/stage/short_send.h"

_Static_assert(STAGE_BURST <= QUIC_LB_BATCH_MAX, "a burst is decoded at once");

static inline const struct quic_vip *quic_of(const struct tables *tables, uint16_t endpoint)
{
    return endpoint < ENDPOINT_NUMBER_MEMBERS ? tables->services[endpoint].quic : NULL;
}

// Returns the format of a connection ID, or NULL if the VIP cannot decode it.
static inline const struct quic_format *find_format(const struct quic_vip *quic, struct span cid)
{
    const struct quic_format *format = &quic->formats[quic_lb_config_id(cid)];
    return format->servers && quic_lb_can_decode(&format->lb, cid) ? format : NULL;
}

static inline uint16_t find_member(const struct quic_servers *servers,
                                   const union quic_lb_server_id *id)
{
    return servers->entries[quic_servers_find(servers, id)].member;
}

static void count_routed(struct stage *stage, uint16_t service, uint32_t config_id, uint32_t count)
{
    stats_add(&stage->counters.quic_routed[service * QUIC_LB_CONFIGS + config_id], count);
}

// Returns the connection ID of a plain packet. It is empty for a long header.
static inline struct span short_header_cid(const struct rte_mbuf *mbuf, const struct plain *plain)
{
    const uint32_t at = (plain->wire.v4 ? WIRE_SHORT_V4_L4 : WIRE_SHORT_V6_L4) + WIRE_UDP_SIZE;
    const struct span datagram = span_of(rte_pktmbuf_mtod_offset(mbuf, const uint8_t *, at),
                                         WIRE_SHORT_IP + plain->wire.ip_size - at);
    return quic_lb_is_long(datagram) ? span_of(datagram.data, 0) : quic_lb_find_cid(datagram);
}

// The packets of a burst that have one VIP and one config ID.
struct batch {
    const struct quic_format *format;
    uint16_t service;
    uint32_t count;
    uint8_t indexes[STAGE_BURST]; // in the burst
    const uint8_t *cids[STAGE_BURST];
};

static void gather(struct batch *restrict batch, struct rte_mbuf *const *mbufs,
                   const struct plain *plain, uint32_t first, uint32_t end)
{
    const struct quic_lb *lb = &batch->format->lb;
    uint32_t count = 0;
    for (uint32_t i = first; i < end; i++) {
        if (UNLIKELY(plain[i].kind != KIND_FLOW || plain[i].endpoint != batch->service))
            continue;
        const struct span cid = short_header_cid(mbufs[i], &plain[i]);
        if (UNLIKELY(!quic_lb_can_decode(lb, cid) || quic_lb_config_id(cid) != lb->config_id))
            continue;
        batch->indexes[count] = (uint8_t)i;
        batch->cids[count++] = cid.data;
    }
    batch->count = count;
}

static __attribute__((noinline)) const struct rule *find_rule(const struct stage *stage,
                                                              const struct plain *plain)
{
    const struct newcomer newcomer = newcomer_of(plain, false, false);
    return admit_rule(stage, &newcomer);
}

// Makes each packet of the batch KIND_TAKEN or KIND_GENERAL. Returns how many were sent.
static uint32_t send_batch(struct stage *stage, const struct batch *batch, struct rte_mbuf **mbufs,
                           struct plain *plain)
{
    union quic_lb_server_id ids[STAGE_BURST];
    quic_lb_decode(&batch->format->lb, batch->cids, batch->count, ids);
    const struct quic_servers *servers = batch->format->servers;
    const struct tables_member *members = stage->tables->members;
    const struct neighbour_table *neighbours = stage->neighbours;
    const bool has_rules = stage->tables->rules != NULL;
    struct tally *member_tallies = stage->counters.members;
    struct output output = output_open(stage, 0);
    uint32_t sent = 0, sent_bytes = 0;
    for (uint32_t i = 0, count = batch->count; i < count; i++) {
        struct plain *packet = &plain[batch->indexes[i]];
        struct rte_mbuf *mbuf = mbufs[batch->indexes[i]];
        const uint16_t slot = find_member(servers, &ids[i]);
        const struct tables_member *member = &members[slot];
        const struct neighbour_view hop = neighbour_view(neighbours, member->neighbour);
        const struct rule *rule = UNLIKELY(has_rules) ? find_rule(stage, packet) : NULL;
        const uint32_t bytes = rte_pktmbuf_pkt_len(mbuf);
        uint8_t *frame;
        if (UNLIKELY(slot == 0 || (rule && rule->denies) ||
                     !can_be_sender_of_key(stage, packet->wire.v4, packet->words) ||
                     !can_forward(packet, member, hop) ||
                     !(frame = rewrite_one_way(stage, mbuf, packet, packet->wire.v4, member,
                                               member->forward)))) {
            packet->kind = KIND_GENERAL;
            continue;
        }
        if (UNLIKELY(rule))
            rules_apply(stage, rule);
        tally_packet(&member_tallies[slot], bytes);
        sent++;
        sent_bytes += bytes;
        packet->kind = KIND_TAKEN;
        output_add(stage, &output, mbuf, frame, member->out_port, hop);
    }
    output_close(stage, output);
    stats_add(&stage->counters.vips[batch->service].packets, sent);
    stats_add(&stage->counters.vips[batch->service].bytes, sent_bytes);
    count_routed(stage, batch->service, batch->format->lb.config_id, sent);
    return sent;
}

bool quic_send_plain(struct stage *stage, struct rte_mbuf **mbufs, struct plain *plain,
                     uint32_t count)
{
    uint32_t sent = 0;
    for (uint32_t i = 0; i < count && sent < count; i++) {
        const struct quic_vip *quic =
            plain[i].kind == KIND_FLOW ? quic_of(stage->tables, plain[i].endpoint) : NULL;
        if (!quic)
            continue;
        struct batch batch;
        batch.service = plain[i].endpoint;
        batch.format = find_format(quic, short_header_cid(mbufs[i], &plain[i]));
        if (!batch.format) {
            plain[i].kind = KIND_GENERAL;
            continue;
        }
        gather(&batch, mbufs, plain, i, count);
        sent += send_batch(stage, &batch, mbufs, plain);
    }
    return sent == count;
}

// Returns the slot of the server that a datagram names, or 0.
//
// No other server knows an established connection, so short headers go to their server even if it
// is down. A long header may have an ID that the client chose at random, and must not lead there.
static uint16_t find_named_member(const struct tables *tables, const struct quic_vip *quic,
                                  struct span datagram)
{
    const struct span cid = quic_lb_find_cid(datagram);
    const struct quic_format *format = find_format(quic, cid);
    if (!format)
        return 0;
    union quic_lb_server_id id;
    quic_lb_decode(&format->lb, &cid.data, 1, &id);
    const uint16_t member = find_member(format->servers, &id);
    return quic_lb_is_long(datagram) && tables->shares[member].dead ? 0 : member;
}

// Flows that are older than the VIP's `quic-lb` keep their servers. Returns true if the packet has
// such a flow, or has been handed to the worker that would own it.
static bool follow_older_flow(struct stage *stage, struct packet *packet,
                              const struct flow_key *key, const struct newcomer *newcomer)
{
    struct flow *flow = flow_find(stage->flows, key, newcomer->hash, stage->now_ms);
    if (flow && !flow_reopens(stage, flow, 0)) {
        forward_established(stage, packet, flow, key->endpoint, newcomer->hash);
        return true;
    }
    struct admission elsewhere;
    if (!admit_is_owned(stage, newcomer) || !admit_belongs_elsewhere(stage, newcomer, &elsewhere))
        return false;
    packet->verdict = VERDICT_HANDOFF;
    packet->owner = elsewhere.owner;
    return true;
}

static void route_packet(struct stage *stage, struct packet *packet, const struct flow_key *key,
                         uint64_t hash)
{
    const struct tables_service *service = &stage->tables->services[key->endpoint];
    uint64_t words[FLOW_WORDS_V6];
    const struct newcomer newcomer = {.v4 = flow_key_words(key, words) == FLOW_WORDS_V4,
                                      .words = words,
                                      .hash = hash,
                                      .endpoint = key->endpoint,
                                      .protocol = IPPROTO_UDP,
                                      .handed = packet->handed};
    const struct span datagram = packet_udp_payload(packet);
    uint16_t member = find_named_member(stage->tables, service->quic, datagram);
    if (!member && follow_older_flow(stage, packet, key, &newcomer))
        return;
    if (!can_be_sender_of_key(stage, newcomer.v4, words)) {
        packet_drop(packet, DROP_IP_ADDRESS);
        return;
    }
    if (!rules_apply(stage, admit_rule(stage, &newcomer))) {
        packet_drop(packet, DROP_ACCESS);
        return;
    }
    if (member) {
        count_routed(stage, key->endpoint, quic_lb_config_id(quic_lb_find_cid(datagram)), 1);
    } else {
        stats_add(&stage->counters.quic_unroutable[key->endpoint * 2 + quic_lb_is_long(datagram)],
                  1);
        member = choose_without_flow(stage, &newcomer, service->pool);
    }
    if (member == CHOOSE_NONE)
        packet_drop(packet, DROP_NO_MEMBER);
    else
        forward_to_member(stage, packet, member, key->endpoint);
}

void stage_quic(struct stage *stage, struct burst *burst)
{
    uint32_t kept = 0;
    for (uint32_t k = 0; k < burst->key_count; k++) {
        if (quic_of(stage->tables, burst->keys[k].endpoint)) {
            route_packet(stage, &burst->packets[burst->packet_of[k]], &burst->keys[k],
                         burst->hashes[k]);
            continue;
        }
        burst->packet_of[kept] = burst->packet_of[k];
        burst->keys[kept] = burst->keys[k];
        burst->hashes[kept++] = burst->hashes[k];
    }
    burst->key_count = kept;
}
