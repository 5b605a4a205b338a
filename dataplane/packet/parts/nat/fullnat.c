// FullNAT: a flow's packets reach its member from a local address of ours and a port there, to
// which the member answers, wherever it is. Ports are each worker's own, so that a reply tells
// which worker owns its flow (docs/design/packet-plane.md#fullnat-ports): by its hash,
// where devices spread packets so, and else by the port.
//
// All clients share a source address, so a server could mix the fragments of two clients. Weir
// therefore assigns a new IP identification to fragments and to IPv4 datagrams without DF (RFC
// 6864). Replies keep theirs, because a shared counter would make it predictable.
#include "dataplane/packet/parts/nat/fullnat.h"

#include "dataplane/packet/parts/lifetime/lifetime.h"
#include "dataplane/packet/parts/nat/nat.h"

// Who finds no port free asks so many of those that were given out first whether they may go, and
// then looks at so many flows: those whose time has passed keep their ports until they are swept.
#define RECLAIM_PORTS 16u
#define RECLAIM_FLOWS 256u

static const struct tables_locals *locals_towards(const struct stage *stage,
                                                  const struct tables_member *member)
{
    return &stage->tables->ports[member->out_port].locals[ip_is_v4(&member->address)];
}

static struct fullnat_lease borrow(struct stage *stage, const struct tables_locals *locals,
                                   uint64_t hash, uint16_t endpoint)
{
    uint32_t first = fullnat_first_local(locals, hash);
    for (uint32_t i = 0; i < locals->count; i++) {
        uint32_t at = first + i < locals->count ? first + i : first + i - locals->count;
        const struct fullnat_lease lease = fullnat_take_at(stage, locals->slots[at], endpoint);
        if (lease.local)
            return lease;
        stats_add(&stage->counters.local_refusals[locals->slots[at]], 1);
    }
    return (struct fullnat_lease){.local = 0};
}

// Returns true if a flow has expired or is finished. A RST that may be forged does not count yet.
static bool is_done(const struct stage *stage, const struct flow *flow)
{
    return !flow_is_live(stage->flows, flow, stage->now_ms) || flow_is_over(stage, flow) ||
           flow_state_of(stage->flows, flow) == FLOW_UDP_ANSWERED;
}

// Frees the port of one of the oldest flows to the same endpoint. That is a finished flow if there
// is one, and otherwise an embryonic one, which a flood can create at will
// (docs/design/packet-plane.md#embryonic-flows). Returns true if a port is free.
static bool take_from_another(struct stage *stage, const struct tables_member *member,
                              uint64_t hash, uint16_t endpoint)
{
    const struct tables_locals *locals = locals_towards(stage, member);
    if (locals->count == 0)
        return false;
    const struct tables_local *local =
        &stage->tables->locals[locals->slots[fullnat_first_local(locals, hash)]];
    uint32_t bank = fullnat_bank(stage->tables, endpoint);
    bool has_finished = stage->counters.member_finished[member - stage->tables->members] > 0;
    struct flow *victim = NULL;
    for (uint32_t i = 0; i < (has_finished ? RECLAIM_FLOWS : RECLAIM_PORTS); i++) {
        uint32_t number = local_ports_turn(local->ports, stage->worker, bank);
        uint16_t port = fullnat_port(stage, local, endpoint, number);
        struct flow_key key = {
            .peer = local->address, .port = __builtin_bswap16(port), .endpoint = endpoint};
        struct flow *flow = flow_entry(stage->flows, &key);
        if (!flow)
            continue; // towards another endpoint, in the same bank
        if (is_done(stage, flow)) {
            victim = flow;
            break;
        }
        enum flow_state state = flow_state_of(stage->flows, flow);
        if (!victim && !flow_is_earned(state) && state != FLOW_TCP_RESET)
            victim = flow;
        if (victim && (!has_finished || i >= RECLAIM_PORTS))
            break;
    }
    if (!victim)
        return false;
    stats_add(stage->counters.local_evictions, flow_is_live(stage->flows, victim, stage->now_ms));
    flow_remove(stage->flows, victim);
    return true;
}

struct fullnat_lease fullnat_search(struct stage *stage, const struct tables_member *member,
                                    uint64_t hash, uint16_t endpoint)
{
    const struct tables_locals *locals = locals_towards(stage, member);
    struct fullnat_lease lease = borrow(stage, locals, hash, endpoint);
    if (!lease.local && take_from_another(stage, member, hash, endpoint))
        lease = borrow(stage, locals, hash, endpoint);
    if (!lease.local && flow_sweep_two_way(stage->flows, RECLAIM_FLOWS, stage->now_ms) > 0)
        lease = borrow(stage, locals, hash, endpoint);
    return lease;
}

bool fullnat_borrow_again(struct stage *stage, const struct flow_pair *left)
{
    if (left->local >= stage->tables->local_limit || left->local_number == FULLNAT_UNRESERVED)
        return false;
    const struct tables_local *local = &stage->tables->locals[left->local];
    if (!local->used || local->removed || !ip_equal(&local->address, &left->answered) ||
        !local_ports_take_number(local->ports, stage->worker,
                                 fullnat_bank(stage->tables, left->member_endpoint),
                                 left->local_number))
        return false;
    stats_add(&stage->counters.local_ports[left->local], 1);
    return true;
}

// The inverse of fullnat_port(). The result is out of range for a port that this worker never uses.
static uint32_t number_of_port(const struct stage *stage, const struct tables_local *local,
                               uint16_t endpoint, uint16_t port)
{
    const struct tables *tables = stage->tables;
    const uint16_t host_port = __builtin_bswap16(port);
    if (host_port < LOCAL_PORTS_FIRST)
        return LOCAL_NUMBER_NONE;
    if (!tables->steer)
        return (host_port - LOCAL_PORTS_FIRST) / tables->workers;
    return steer_number(tables->steer, host_port,
                        fullnat_endpoint_hash(tables, endpoint) ^
                            steer_destination(tables->steer, &local->address, port));
}

bool fullnat_adopt(struct stage *stage, struct flow_pair *pair)
{
    const struct tables *tables = stage->tables;
    const uint16_t slot = endpoint_number(tables->endpoints, ENDPOINT_LOCAL, &pair->answered, 0, 0);
    if (slot == 0 || (tables->locals[slot].removed && !tables->locals[slot].is_guest))
        return false;
    const struct tables_local *local = &tables->locals[slot];
    const uint32_t number =
        number_of_port(stage, local, pair->member_endpoint, pair->answered_port);
    const bool reserved =
        number < local_ports_of_worker(local->ports, stage->worker) &&
        fullnat_port(stage, local, pair->member_endpoint, number) ==
            __builtin_bswap16(pair->answered_port) &&
        local_ports_take_number(local->ports, stage->worker,
                                fullnat_bank(tables, pair->member_endpoint), number);
    pair->local = slot;
    pair->local_number = reserved ? (uint16_t)number : FULLNAT_UNRESERVED;
    stats_add(&stage->counters.local_ports[slot], 1);
    return true;
}

// Behind a local address are many senders, whose datagrams the member must not take for one
// another's: RFC 6864 section 5.3.1. Each worker has a part of all numbers.
uint32_t fullnat_identify(struct stage *stage, uint32_t member, uint32_t bits)
{
    uint32_t workers = stage->tables->workers;
    bits -= workers > 1 ? 32 - (uint32_t)__builtin_clz(workers - 1) : 0;
    uint64_t count = stage->nat->identifications[member % STAGE_IDENTIFICATIONS]++;
    return (uint32_t)((uint64_t)stage->worker << bits | (count & ((1ull << bits) - 1)));
}

bool fullnat_owner(const struct tables *tables, const struct flow_key *key, uint16_t *owner)
{
    uint16_t slot = endpoint_number(tables->endpoints, ENDPOINT_LOCAL, &key->peer, 0, 0);
    if (slot == 0)
        return false;
    if (tables->steer)
        *owner = (uint16_t)steer_worker_of_entry(
            tables->steer, fullnat_endpoint_hash(tables, key->endpoint) ^
                               steer_destination(tables->steer, &key->peer, key->port));
    else
        *owner = (uint16_t)local_ports_owner_in_turn(tables->locals[slot].ports,
                                                     __builtin_bswap16(key->port));
    return true;
}
