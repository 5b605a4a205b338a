// Creates the flows of a batch. Its keys are distinct. The flows are sorted into sets by their
// first state, the length of their keys and their forwarding mode, and each set takes a loop of its
// own.
//
// A one-way packet that gets no flow is still forwarded, because its server knows the connection.
// A two-way packet is refused, because the reply would not find its client.
//
// These cheaper ways to create flows are rejected. The figures are from prototypes in
// `packet_bench`.
//  - One entry for both directions saves 13% of the instructions of a NAT SYN, and 9% of a
//    connection. It infers the VIP from a reply's source, so a server with several VIPs would need
//    a second scheme.
//  - A one-way entry for an embryonic NAT flow has the same limit, and a handshake could later find
//    no room for its record. It saves 31% of a flood, but nothing if the server answers. Waiting
//    for the ACK then saves 15%, but doubles the size of an IPv4 slot.
//  - No entry for a SYN saves about 40% of that packet, but a pool change would send the ACK to
//    another server.
//  - Both entries of a NAT flow in one bucket saves 3%, but costs established packets 5%, because
//    buckets overflow more often.
#include "dataplane/packet/parts/admission/admit.h"
#include "dataplane/packet/parts/admission/wide.h"
#include "dataplane/packet/parts/lifetime/lifetime.h"
#include "dataplane/packet/parts/nat/fullnat.h"
#include "dataplane/packet/parts/nat/nat.h"

// The buckets that are swept for a flow that finds no room. A flood pays for them with each packet.
#define RECLAIM_BUCKETS 4U

// The servers' side of a batch's two-way flows.
struct server_sides {
    struct flow_burst keys;
    struct fullnat_lease leases[STAGE_BURST]; // of `fullnat`
    uint32_t fullnat;                         // set
};

// Fills the reply keys of the flows in `set`, whose keys are short if `v4`. Returns the flows that
// need prepare_any(): their key is wide, their server has the other IP version, or the first local
// address that they try has no free port.
static inline __attribute__((always_inline)) uint32_t
prepare_alike(struct stage *restrict stage, const struct admissions *restrict batch, uint32_t set,
              bool v4, bool fullnat, struct server_sides *restrict sides)
{
    const struct tables *tables = stage->tables;
    const struct flow_table *flows = stage->flows;
    const struct flow_burst *keys = batch->keys;
    uint32_t others = 0;
    while (set) {
        const size_t i = bitset_pop(&set);
        const uint16_t slot = batch->servers.members[i];
        const struct tables_member *member = &tables->members[slot];
        uint16_t endpoint = member->sole_endpoints[v4][!(batch->datagrams >> i & 1)];
        if (unlikely(endpoint < ENDPOINT_NUMBER_MEMBERS) && ip_is_v4(&member->address) == v4)
            endpoint = admit_member_endpoint(tables, slot, (uint16_t)keys->endpoints[i]);
        if (unlikely(endpoint < ENDPOINT_NUMBER_MEMBERS || (!v4 && keys->long_words[i][2] >> 32))) {
            others |= bitset_of(i);
            continue;
        }
        const void *peer = keys->long_words[i];
        uint64_t word = v4 ? keys->words[i] : keys->long_words[i][2] << 32;
        if (fullnat) {
            const struct fullnat_lease lease =
                fullnat_take_first(stage, member, v4, keys->hashes[i], endpoint);
            if (unlikely(!lease.local)) {
                others |= bitset_of(i);
                continue;
            }
            const struct ip_address *local = &tables->locals[lease.local].address;
            sides->leases[i] = lease;
            peer = local;
            word = flow_word_v4(v4 ? wire_load32(local->bytes + FLOW_KEY_V4_AT) : 0, lease.port, 0);
        }
        sides->keys.endpoints[i] = endpoint;
        if (v4)
            sides->keys.words[i] = flow_word_at(word, endpoint);
        else
            flow_words_v6_init(sides->keys.long_words[i], peer, flow_word_at(word, endpoint));
        flow_burst_reach(flows, &sides->keys, i, v4);
    }
    return others;
}

static void refuse_two_way(struct stage *stage, struct admissions *batch,
                           const struct server_sides *sides, size_t i, enum drop_reason reason)
{
    if (sides->fullnat >> i & 1 && sides->leases[i].local)
        fullnat_give_back(stage, (uint16_t)sides->keys.endpoints[i], sides->leases[i].local,
                          sides->leases[i].number);
    admit_refuse(batch, bitset_of(i), reason);
}

// Fills the reply key of any flow, or refuses the flow.
static __attribute__((noinline)) void prepare_any(struct stage *stage, struct admissions *batch,
                                                  size_t i, struct server_sides *sides)
{
    const struct tables *tables = stage->tables;
    const uint16_t slot = batch->servers.members[i];
    const struct tables_member *member = &tables->members[slot];
    const struct flow_key client = flow_burst_key(batch->keys, i);
    struct flow_key reply = {.peer = client.peer,
                             .port = client.port,
                             .endpoint = admit_member_endpoint(tables, slot, client.endpoint)};
    DCHECK(reply.endpoint != 0);
    enum drop_reason reason = DROP_NONE;
    if (sides->fullnat >> i & 1) {
        sides->leases[i] = fullnat_search(stage, member, batch->keys->hashes[i], reply.endpoint);
        reply.peer = tables->locals[sides->leases[i].local].address;
        reply.port = sides->leases[i].port;
        if (!sides->leases[i].local)
            reason = DROP_LOCAL_PORTS_FULL;
        else if (client.vip_port && wide_reply_is_taken(stage, &client, slot, reply))
            reason = DROP_FLOW_CONFLICT;
    } else if (client.vip_port &&
               tables_endpoint_port(member, &tables->services[client.endpoint]) == 0) {
        reply.vip_port = client.vip_port;
    }
    flow_burst_set_key(stage->flows, &sides->keys, i, &reply);
    if (reason != DROP_NONE)
        refuse_two_way(stage, batch, sides, i, reason);
}

// All ports are taken before any flow is inserted. Taking a port may evict an embryonic flow, and
// the caller still needs the records of this batch.
static __attribute__((noinline)) void prepare_two_way(struct stage *stage, struct admissions *batch,
                                                      uint32_t set, struct server_sides *sides)
{
    sides->fullnat = set & servers_where(&batch->servers, CONFIG_FORWARD_FULLNAT);
    const uint32_t nat = set & ~sides->fullnat, v6 = batch->keys->long_keys;
    sides->keys.long_keys = v6;
    uint32_t others = prepare_alike(stage, batch, nat & ~v6, true, false, sides);
    others |= prepare_alike(stage, batch, nat & v6, false, false, sides);
    others |= prepare_alike(stage, batch, sides->fullnat & ~v6, true, true, sides);
    others |= prepare_alike(stage, batch, sides->fullnat & v6, false, true, sides);
    while (others)
        prepare_any(stage, batch, bitset_pop(&others), sides);
}

// Returns true if a flow only waits for its timeout, so that a new one may take its reply key. The
// client of a removed UDP VIP would otherwise have to stay silent until its flow expires.
static bool gives_way(const struct stage *stage, const struct flow *flow)
{
    const struct flow_pair *pair = flow_pair_of(stage->flows, flow);
    return flow_is_over(stage, flow) || (pair && flow_is_udp((enum flow_state)pair->state) &&
                                         stage->tables->services[pair->service].removed);
}

// Handles a two-way flow that could not be inserted.
static __attribute__((noinline)) void retry_or_refuse(struct stage *stage, struct admissions *batch,
                                                      const struct server_sides *sides, size_t i,
                                                      const struct flow_start *start)
{
    const struct flow_key reply = flow_burst_key(&sides->keys, i);
    struct flow *rival = flow_find(stage->flows, &reply, sides->keys.hashes[i], stage->now_ms);
    if (rival && !(sides->fullnat >> i & 1) && gives_way(stage, rival)) {
        flow_remove(stage->flows, rival);
        rival = NULL;
        if (!flow_burst_insert_pairs(stage->flows, batch->keys, &sides->keys, bitset_of(i), start,
                                     batch->servers.pairs))
            return;
    }
    refuse_two_way(stage, batch, sides, i, rival ? DROP_FLOW_CONFLICT : DROP_FLOW_TABLE_FULL);
}

static void complete_fullnat(const struct tables_member *members, struct admissions *restrict batch,
                             const struct server_sides *sides, uint32_t set)
{
    const uint32_t long_keys = batch->keys->long_keys | sides->keys.long_keys;
    while (set) {
        const size_t i = bitset_pop(&set);
        struct flow_pair *pair = batch->servers.pairs[i];
        const struct tables_member *member = &members[pair->member];
        pair->local = sides->leases[i].local;
        pair->local_number = sides->leases[i].number;
        if (likely(member->client_address == CONFIG_CLIENT_ADDRESS_NONE && !long_keys))
            continue;
        if (member->client_address != CONFIG_CLIENT_ADDRESS_NONE)
            pair->beyond = (uint8_t)introduction_of(member, batch->summaries[i].protocol);
        if (long_keys >> i & 1 && !ip_same_version(&pair->client, &pair->answered))
            pair->beyond |= BEYOND_CROSSES;
        if (unlikely(pair->beyond))
            batch->extended |= bitset_of(i);
    }
}

static void insert_two_way(struct stage *stage, struct admissions *batch,
                           const struct server_sides *sides, uint32_t set,
                           const struct flow_start *start)
{
    for (uint32_t failed = flow_burst_insert_pairs(stage->flows, batch->keys, &sides->keys, set,
                                                   start, batch->servers.pairs);
         failed;)
        retry_or_refuse(stage, batch, sides, bitset_pop(&failed), start);
    complete_fullnat(stage->tables->members, batch, sides, set & sides->fullnat & batch->accepted);
}

static void leave_untracked(struct stage *stage, struct admissions *batch, uint32_t set)
{
    batch->untracked |= set;
    while (set)
        pressure_refused(stage, (uint16_t)batch->keys->endpoints[bitset_pop(&set)]);
}

static struct finished_demand demand_of(const struct admissions *batch, uint32_t set)
{
    return (struct finished_demand){.count = bitset_count(set),
                                    .one_way = set & ~servers_two_way(&batch->servers),
                                    .keys = batch->keys};
}

// Evicts finished and expired flows from a crowded table. Returns true if one more flow of this
// kind may have entries. pressure.h has the limits.
static bool make_room_for_one(struct stage *stage, struct finished_demand demand, bool tcp)
{
    const bool two_way = !demand.one_way;
    if (!admit_is_crowded(stage, 1))
        return true;
    const uint32_t capacity = flow_table_capacity(stage->flows);
    if (two_way && tcp) {
        finished_make_room(stage, &demand, capacity - 2);
        return true;
    }
    const uint32_t max =
        two_way ? PRESSURE_DATAGRAMS_MAX(capacity) : PRESSURE_ONE_WAY_MAX(capacity);
    finished_make_room(stage, &demand, RTE_MIN(max - 1, capacity - 2));
    if (flow_table_used(stage->flows) >= max)
        flow_sweep(stage->flows, RECLAIM_BUCKETS, stage->now_ms);
    return flow_table_used(stage->flows) < max;
}

// Returns true if all of the flows may have entries.
static bool make_room_for_all(struct stage *stage, struct finished_demand demand)
{
    const uint32_t count = demand.count;
    if (likely(!admit_is_crowded(stage, count)))
        return true;
    const uint32_t capacity = flow_table_capacity(stage->flows);
    if (count == 1 || 2 * count > capacity - PRESSURE_ONE_WAY_MAX(capacity))
        return false; // make_room_for_one() evicts no more than each flow needs
    finished_make_room(stage, &demand, capacity);
    return flow_table_used(stage->flows) + 2 * count <= PRESSURE_ONE_WAY_MAX(capacity);
}

// Inserts the flows in `set`, which start in one state. In a crowded table, it makes room for them
// one by one.
static void insert_flows(struct stage *stage, struct admissions *batch,
                         const struct server_sides *sides, uint32_t set, enum flow_state state,
                         bool has_room)
{
    const struct flow_start start = {.members = batch->servers.members,
                                     .state = state,
                                     .expires_ms =
                                         stage->now_ms + stage->tables->timeouts_ms[state],
                                     .now_ms = stage->now_ms};
    const uint32_t two_way = servers_two_way(&batch->servers);
    for (uint32_t part; set; set &= ~part) {
        const size_t first = bitset_first(set);
        part = has_room ? set : bitset_of(first);
        if (has_room || make_room_for_one(stage, demand_of(batch, part), !flow_is_udp(state))) {
            if (part & ~two_way)
                leave_untracked(
                    stage, batch,
                    flow_burst_insert(stage->flows, batch->keys, part & ~two_way, &start));
            if (part & two_way)
                insert_two_way(stage, batch, sides, part & two_way, &start);
        } else if (part & two_way) {
            refuse_two_way(stage, batch, sides, first, DROP_FLOW_TABLE_FULL);
        } else {
            leave_untracked(stage, batch, part);
        }
    }
}

// Additions to one tally wait for each other, so the flows in the first one's slot are summed.
static inline void tally_new_flows(struct tally *tallies, const uint32_t *slots, uint32_t set)
{
    const uint32_t slot = slots[bitset_first(set)];
    const uint32_t same = set & bitset_where_word(slots, UINT32_MAX, slot);
    stats_add_two(&tallies[slot].flows_created, bitset_count(same), bitset_count(same));
    for (set &= ~same; set;)
        tally_new_flow(&tallies[slots[bitset_pop(&set)]]);
}

// The stage's flows_ended() counts the ends of these flows.
static void count_flows(struct stage *stage, const struct admissions *batch, uint32_t set,
                        uint32_t two_way)
{
    struct tally *vips = stage->counters.vips, *members = stage->counters.members;
    const struct flow_burst *keys = batch->keys;
    for (uint32_t left = set & two_way & batch->syns; left;)
        stats_add(&stage->counters.vip_nat_syns[keys->endpoints[bitset_pop(&left)]], 1);
    const bool sums = bitset_count(set) > STAGE_BURST / 2;
    if (sums) {
        uint32_t slots[STAGE_BURST];
        for (size_t i = 0; i < STAGE_BURST; i++)
            slots[i] = batch->servers.members[i];
        tally_new_flows(vips, keys->endpoints, set);
        tally_new_flows(members, slots, set);
        set &= batch->syns;
    }
    struct handshakes handshakes = stage->handshakes;
    const uint32_t now_ticks = stage->now_ticks, syns = batch->syns;
    while (set) {
        const size_t i = bitset_pop(&set);
        if (!sums) {
            tally_new_flow(&vips[keys->endpoints[i]]);
            tally_new_flow(&members[batch->servers.members[i]]);
        }
        if (sums || syns >> i & 1)
            handshakes_begin(&handshakes, keys->hashes[i], now_ticks);
    }
}

// Gives the timeout of an established flow to the flows in `set`, which begin in mid-stream, if
// their VIPs adopt connections. They stay embryonic, so a flood of ACKs evicts no confirmed flow.
static __attribute__((noinline)) void adopt_flows(struct stage *stage,
                                                  const struct admissions *batch, uint32_t set)
{
    const struct tables *tables = stage->tables;
    while (set) {
        const size_t i = bitset_pop(&set);
        if (!tables_adopts(&tables->services[batch->keys->endpoints[i]]))
            continue;
        const struct flow_key key = flow_burst_key(batch->keys, i);
        struct flow *flow = flow_entry(stage->flows, &key); // a later insertion may have moved it
        if (flow)
            flow->expires_ms += flow_adoption_extra_ms(tables);
    }
}

void admit_create(struct stage *stage, struct admissions *batch)
{
    const uint32_t two_way = batch->accepted & servers_two_way(&batch->servers);
    admit_refuse(batch, two_way & batch->closing, DROP_NO_FLOW);
    const uint32_t set = batch->accepted & ~(batch->closing | batch->uncertain | batch->untracked);
    if (!set)
        return;
    if (set & ~batch->datagrams)
        admit_make_room(stage, PROBATION_TCP, bitset_count(set & ~batch->datagrams));
    if (set & batch->datagrams)
        admit_make_room(stage, PROBATION_UDP, bitset_count(set & batch->datagrams));
    const bool has_room = make_room_for_all(stage, demand_of(batch, set));
    struct server_sides sides;
    if (set & two_way)
        prepare_two_way(stage, batch, set & two_way, &sides);
    const struct {
        enum flow_state state;
        uint32_t set;
    } groups[] = {
        {FLOW_TCP_OPENING, batch->syns},
        {FLOW_TCP_PICKED_UP, ~(batch->syns | batch->datagrams)},
        {FLOW_UDP_OPENING, batch->datagrams},
    };
    for (size_t g = 0; g < COUNT_OF(groups); g++) {
        const uint32_t group = set & groups[g].set & batch->accepted;
        if (!group)
            continue;
        insert_flows(stage, batch, &sides, group, groups[g].state, has_room);
        if (groups[g].state == FLOW_TCP_PICKED_UP && unlikely(stage->tables->has_adopting_services))
            adopt_flows(stage, batch, group & ~(two_way | batch->untracked));
    }
    count_flows(stage, batch, set & batch->accepted & ~batch->untracked, two_way);
}

bool admit_restore(struct stage *stage, const struct flow_pair *record, uint64_t hash)
{
    admit_make_room(stage, PROBATION_TCP, 1);
    make_room_for_one(stage, (struct finished_demand){.count = 1}, true);
    const struct flow_key client = flow_pair_client_key(record), reply = flow_member_key(record);
    const struct flow_pair_keys keys = {hash, flow_hash(stage->flows, &reply)};
    struct flow_pair *pair = flow_draft(stage->flows);
    if (!pair)
        return false;
    *pair = *record;
    struct flow *flow;
    if (flow_insert_pair(stage->flows, pair, &keys, stage->now_ms, &flow)) {
        flow_discard(stage->flows, pair);
        return false;
    }
    flow_begin_probation(stage->flows, flow, flow_key_is_v4(&client), PROBATION_TCP);
    tally_new_flow(&stage->counters.vips[record->service]);
    tally_new_flow(&stage->counters.members[record->member]);
    return true;
}

uint16_t admit_member_endpoint(const struct tables *tables, uint16_t member_slot,
                               uint16_t service_slot)
{
    const struct tables_member *member = &tables->members[member_slot];
    const struct tables_service *service = &tables->services[service_slot];
    return endpoint_number(tables->endpoints, ENDPOINT_MEMBER, &member->address,
                           tables_endpoint_port(member, service),
                           tables_protocol_at(service->protocol, &member->address));
}
