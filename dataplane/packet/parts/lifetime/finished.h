// Finished flows: closed or reset connections, and UDP exchanges that the server has answered. They
// stay in the table for late packets, but are no load on their server, and give way when the table
// needs the room. One worker owns this state.
//
// With DSR, only its age tells a closed connection from a half-closed one that waits for its
// response. A list in the order of age would cost each flow more cache lines. A worker instead
// notes at 64 points how many flows had finished by then, which gives the age of the oldest
// quarter. A clock hand frees the flows that have been silent for that long. If it finds too few,
// the age falls by an eighth. If a new flow would get no entry, flows of half that age go, and then
// any finished flow.
#pragma once

#include "dataplane/packet/context/counters.h"
#include "dataplane/packet/flow/burst.h"

// Above this many entries, new flows replace the oldest finished flows.
#define FINISHED_CROWDED(capacity) ((capacity) - (capacity) / 16 * 3)

#define FINISHED_LATEST 1024U
#define FINISHED_MARKS  64U

struct stage;

struct finished {
    uint32_t entries; // of the flow table
    uint32_t freed;   // entries that have left it as finished ones; wraps
    struct flow_hand hand;
    uint32_t searched_ms; // when a search that could wait last found too little
    // How many entries had finished by which time, in a circular queue.
    struct finished_mark {
        uint32_t time_ms, total;
    } marks[FINISHED_MARKS];
    uint32_t last_mark;
    uint32_t review_at; // see finished_turn()
    uint32_t oldest_ms; // the oldest quarter had finished by then
    // The records of the two-way flows that finished last, in a circular queue. In a table that is
    // full of active flows, the hand would take too long to find these.
    uint32_t latest[FINISHED_LATEST];
    uint32_t latest_end, latest_count;
};

// Adds a mark if one is due, and updates `oldest_ms`.
void finished_review(struct finished *finished, uint32_t now_ms);

// Call once a turn. The sum rises both when an entry finishes and when it is freed.
static inline void finished_turn(struct finished *finished, uint32_t now_ms)
{
    if ((int32_t)(finished->entries + 2 * finished->freed - finished->review_at) >= 0)
        finished_review(finished, now_ms);
}

// Counts an imported flow as finished or active.
void finished_count_import(struct stage *stage, uint16_t service, const struct flow *flow);

// Counts out a batch of a flow_free_callback.
void finished_count_ended(struct stage *stage, const struct flow_freed *flows, size_t count);

// Adds `change` to the number of finished flows.
static inline void finished_count(struct finished *finished, const struct counters *counters,
                                  uint16_t service, uint16_t member, bool two_way, int64_t change)
{
    stats_add(&counters->vip_finished[service], (uint64_t)change);
    stats_add(&counters->member_finished[member], (uint64_t)change);
    finished->entries += (uint32_t)(two_way ? 2 * change : change);
}

// The new flows that need room.
struct finished_demand {
    uint32_t count;
    uint32_t one_way;              // the set of those that may replace a flow of their own bucket
    const struct flow_burst *keys; // of `one_way`; borrowed
};

// Evicts finished flows from a crowded table for new flows, which need it to have at most
// `used_max` entries. Pointers to entries may be stale afterwards.
void finished_make_room(struct stage *stage, const struct finished_demand *demand,
                        uint32_t used_max);

// Returns true if an imported flow of `entries` fits within `used_max`. For an open flow, finished
// ones do not count, and give way as they do to a new flow.
bool finished_admit_import(struct stage *stage, enum flow_state state, uint32_t entries,
                           uint32_t used_max);
