// Routes the packets of VIPs with `quic-lb` (draft-ietf-quic-load-balancers-21), on any worker and
// without creating flows. The fast path sends packets with a short header and a routable connection
// ID. All others take the general path.
#include "dataplane/packet/parts/quic/quic.h"
#include "dataplane/packet/context/senders.h"
#include "dataplane/packet/parts/admission/admit.h"
#include "dataplane/packet/parts/ban/rules.h"
#include "dataplane/packet/parts/forward/forward.h"
#include "dataplane/packet/parts/select/select.h"
#include "dataplane/packet/parts/track/track.h"
#include "dataplane/packet/tables/quic.h"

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
static inline struct span short_header_cid(const struct fast_burst *burst, size_t i)
{
    const bool v4 = fast_is_v4(burst, i);
    const struct span datagram =
        span_of(wire_fast_l4(burst->wire.frames[i], v4) + WIRE_UDP_SIZE,
                wire_fast_l4_size(burst->wire.summaries[i], v4) - WIRE_UDP_SIZE);
    return quic_lb_is_long(datagram) ? span_of(datagram.data, 0) : quic_lb_find_cid(datagram);
}

// Decodes the packets in `set` that have connection IDs of this format, and fills in their servers.
// Returns those packets. The server is 0 if an ID names none.
static uint32_t decode(const struct fast_burst *burst, uint32_t set,
                       const struct quic_format *format, struct burst_servers *restrict servers)
{
    const struct quic_lb *lb = &format->lb;
    const uint8_t *cids[STAGE_BURST];
    uint32_t count = 0;
    for (uint32_t left = set; left;) {
        const size_t i = bitset_pop(&left);
        const struct span cid = short_header_cid(burst, i);
        if (unlikely(!quic_lb_can_decode(lb, cid) || quic_lb_config_id(cid) != lb->config_id))
            set &= ~bitset_of(i);
        else
            cids[count++] = cid.data;
    }
    union quic_lb_server_id ids[STAGE_BURST];
    quic_lb_decode(lb, cids, count, ids);
    const union quic_lb_server_id *id = ids;
    for (uint32_t left = set; left;)
        servers->members[bitset_pop(&left)] = find_member(format->servers, id++);
    return set;
}

// Defers the packets that name no server, or whose client may not connect. Returns the others.
static uint32_t screen(struct fast_burst *burst, struct admissions *batch, uint32_t set)
{
    const struct tables_member *members = burst->stage->tables->members;
    uint32_t refused = admit_match_rules(burst->stage, batch, set) |
                       admit_find_false_senders(burst->stage, batch, set);
    for (uint32_t left = set; left;) {
        const size_t i = bitset_pop(&left);
        batch->servers.forwards[i] = members[batch->servers.members[i]].forward;
        if (unlikely(batch->servers.members[i] == 0))
            refused |= bitset_of(i);
    }
    for (; refused; refused &= burst->pending)
        fast_defer(burst, bitset_pop(&refused));
    return set & burst->pending;
}

void quic_send_fast(struct fast_burst *burst)
{
    struct stage *stage = burst->stage;
    const uint32_t set = fast_with_step(burst, PLAN_QUIC);
    if (!set)
        return;
    struct admissions batch;
    fast_start_admissions(burst, &batch, set);
    for (uint32_t left = set; left;) {
        const size_t first = bitset_first(left);
        const uint16_t service = (uint16_t)burst->keys.endpoints[first];
        const struct quic_format *format =
            find_format(quic_of(stage->tables, service), short_header_cid(burst, first));
        if (!format) {
            fast_defer(burst, first);
            left &= burst->pending;
            continue;
        }
        const uint32_t decoded =
            decode(burst, fast_first_endpoint(burst, left), format, &batch.servers);
        const uint32_t routed = screen(burst, &batch, decoded);
        admit_tally(stage, &batch, routed);
        count_routed(stage, service, format->lb.config_id, bitset_count(routed));
        fast_send_to_servers(burst, &batch.servers, routed);
        left &= burst->pending;
    }
}

// Returns the slot of the server that a datagram names, or 0.
//
// No other server knows an established connection, so short headers go to their server even if it
// is down. A long header may have an ID that the client chose at random, and must not lead there.
static uint16_t find_named_member(const struct tables *tables, const struct tables_service *service,
                                  struct span datagram)
{
    const struct span cid = quic_lb_find_cid(datagram);
    const struct quic_format *format = find_format(service->quic, cid);
    if (!format)
        return 0;
    union quic_lb_server_id id;
    quic_lb_decode(&format->lb, &cid.data, 1, &id);
    const uint16_t member = find_member(format->servers, &id);
    return quic_lb_is_long(datagram) && tables_share_in(tables, service->pool, member)->dead
               ? 0
               : member;
}

// Flows that are older than the VIP's `quic-lb` keep their servers.
static bool has_older_flow(const struct stage *stage, const struct flow_key *key, uint64_t hash)
{
    struct flow *flow = flow_find(stage->flows, key, hash, stage->now_ms);
    return flow && !flow_reopens(stage, flow, 0);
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
    uint16_t member = find_named_member(stage->tables, service, datagram);
    if (!member && has_older_flow(stage, key, hash))
        return;
    if (!member && admit_belongs_elsewhere(stage, &newcomer, &packet->owner)) {
        packet->verdict = VERDICT_HANDOFF; // the owner may have such a flow
        return;
    }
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
            struct packet *packet = &burst->packets[burst->packet_of[k]];
            route_packet(stage, packet, &burst->keys[k], burst->hashes[k]);
            if (packet->verdict != VERDICT_NONE)
                continue;
        }
        burst->packet_of[kept] = burst->packet_of[k];
        burst->keys[kept] = burst->keys[k];
        burst->hashes[kept++] = burst->hashes[k];
    }
    burst->key_count = kept;
}
