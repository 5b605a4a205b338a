// A packet worker's context: its time, tables, flows, statistics and output. The parts and the
// pipeline get it as their first argument. One worker thread owns it, except where a field says so.
#pragma once

#include "base/containers/datagram_link.h"
#include "dataplane/balance/affinity.h"
#include "dataplane/packet/context/budget.h"
#include "dataplane/packet/context/drops.h"
#include "dataplane/packet/context/handshakes.h"
#include "dataplane/packet/flow/probation.h"
#include "dataplane/packet/port/port.h"
#include "dataplane/packet/tables/tables.h"

#define STAGE_BURST 32

// Bits in which a flow remembers the slot of a neighbour.
#define STAGE_NEIGHBOUR_BITS 24

// Packets that wait for the end of the burst to be sent together.
struct outbox {
    uint32_t count;
    struct rte_mbuf *packets[2 * STAGE_BURST];
};

struct stage {
    // The worker sets these in each iteration.
    uint32_t now_ms;
    uint32_t now_ticks; // in units of 2^HANDSHAKE_TICK_BITS cycles
    struct {
        uint64_t now_ns; // 0: a rate limit reads the clock when it needs it
    } limits;
    const struct tables *tables;  // shared, immutable
    struct datagram_links *links; // NULL: there is no stream plane
    bool backlog;                 // a receive queue had a full burst

    // The worker's place in the node. All pointers are borrowed.
    _Atomic bool standby; // writer: the main thread; another node answers for the shared addresses
    uint32_t worker;
    const struct neighbour_table *neighbours; // written by the main thread
    struct port *const *ports;                // immutable after start
    struct siphash_key owner_key;      // selects the worker that owns a NAT flow; the same for all
    _Atomic uint64_t *turn_counters;   // by pool slot; all workers write them
    struct affinity_table *affinities; // all workers write it

    struct flow_table *flows;
    struct probation probations[PROBATION_SETS]; // the limits on its embryonic flows
    struct {
        bool has_imports; // flows may have been imported
        // The peers' tables have not arrived, and the node is not yet meant to get traffic. It
        // still does if it restarts faster than its neighbours notice.
        bool is_fetching;
    } sync;

    // The state of the parts. No part may use the pointer to a type of another part (tests/tidy).
    struct stage_parts *parts; // owned; the memory that stage_init() allocates for them
    struct pressure *pressure;
    struct finished *finished;
    struct stage_bans *bans;
    struct rules_scan *recheck;
    struct observe_tap *tap; // the worker sets it in each iteration; NULL: no trace runs
    struct sampler *sampler;
    struct pool_cursor *cursors; // by pool slot
    struct clients_scan *clients;
    struct nat *nat;
    struct stage_limits *limiter;
    struct forwarder *forwarder;
    struct admitter *admitter;
    struct flow_sync *flow_sync;
    struct fragments *fragments;
    struct fragment_follower *follower;
    struct icmp_relay *icmp;
    struct syn_proxy *syn_proxy;
    struct flow_ending *ending;

    // Statistics.
    struct counters counters;
    struct drops drops;           // by service
    struct handshakes handshakes; // by member
    struct meter meter;
    enum drop_reason last_drop;

    // Output.
    struct mailbox *news;               // to the main thread
    struct mailbox *held;               // to the main thread
    struct mailbox **handoff;           // to each worker; [worker] itself is NULL
    struct handoff_doorbell *doorbells; // by worker; shared
    uint64_t handoff_unpublished; // workers whose mailbox has messages that they cannot see yet
    uint32_t handoff_messages;    // the number of those messages
    uint16_t handoff_turns;       // iterations since the oldest of them
    struct outbox outboxes[CONFIG_PORTS_MAX];
    struct outbox punts[CONFIG_PORTS_MAX];
    struct rate_budget punt_budgets[CONFIG_PORTS_MAX];
    // The kernel's own ARP and neighbour discovery goes on while other packets are over the rate.
    struct rate_budget neighbour_budgets[CONFIG_PORTS_MAX];

    const uint64_t *flow_counts[CONFIG_WORKERS_MAX]; // each worker's counters.members[0].flows

    struct rate_budget check_budget; // of VERDICT_PUNT_CHECK
};

static inline enum probation_set probation_set_of(uint8_t protocol)
{
    return protocol == IPPROTO_TCP ? PROBATION_TCP : PROBATION_UDP;
}
