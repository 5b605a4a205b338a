// What flow synchronization needs of the packet plane. Main thread.
#pragma once

#include "dataplane/packet/worker/plane.h"
#include "dataplane/sync/group.h"

struct sync_plane exchange_describe(struct plane *plane);

// Sets what the workers send. Each increment of `orders.tables` makes every worker send its whole
// table, followed by FLOW_RECORD_TABLE_END.
void exchange_set_orders(struct plane *plane, struct sync_orders orders);

// Publishes tables that have the current guests. They stay guests for some seconds.
void exchange_publish_guests(struct plane *plane);

// The main thread's slots of the metrics.
struct exchange_counters {
    uint64_t *peers, *synchronized, *sent, *skipped, *rejected;
    uint64_t *missing; // by the slot of a peer
};
#define EXCHANGE_REASONS 5 // slots of `rejected`

// `reasons` label the slots of `rejected`.
struct exchange_counters exchange_counters(struct plane *plane,
                                           const char *const reasons[static EXCHANGE_REASONS]);
// Labels a peer's slots. A slot without a `peer` is not exported.
void exchange_label_peer(struct plane *plane, uint32_t slot, const char *peer);

// Sums over all threads.
struct exchange_totals {
    uint64_t applied, skipped, queries;
    uint64_t unmatched, no_room; // parts of `skipped`
    uint64_t flows;              // those that have not finished
};
struct exchange_totals exchange_totals(const struct plane *plane);
