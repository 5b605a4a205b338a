// One packet worker: a thread bound to a core that polls its queue of every port, walks what comes
// through the stages, and never waits for anyone. All it shares is listed in
// docs/internals/threading.md: the tables by epoch, messages by mailbox, counters by statistics
// segment. Private to dataplane/packet/worker, but for its tests.
#pragma once

#include <stdatomic.h>

#include "dataplane/packet/context/handoff.h"
#include "dataplane/packet/stage/stage.h"
#include "dataplane/packet/worker/epoch.h"

#define WORKER_FLOW_PAGE 256

// What all workers of a plane read.
struct worker_shared {
    struct epoch epoch;                     // reader i is worker i
    _Atomic(const struct tables *) tables;  // writer: the main thread
    _Atomic bool stop;                      // writer: the main thread
    struct affinity_table *affinities;      // owned; writers: all workers
    _Atomic uint64_t sync_orders;           // a struct sync_orders; writer: the main thread
    _Atomic(struct datagram_links *) links; // writer: the main thread, once; NULL: there are none
    uint32_t workers;
    uint32_t port_count;
    struct port *ports[CONFIG_PORTS_MAX];
    struct handoff_doorbell doorbells[CONFIG_WORKERS_MAX];
};

// A page of a worker's flows, copied for the main thread: asked for and awaited by it, filled by
// the worker between two bursts.
enum worker_page_state {
    WORKER_PAGE_IDLE,  // the main thread's
    WORKER_PAGE_ASKED, // the worker's
    WORKER_PAGE_READY, // the main thread's
};

struct worker_page {
    _Atomic int state; // enum worker_page_state
    uint32_t position; // of the walk, in and out
    bool more;
    uint32_t count;
    uint32_t now_ms; // the worker's clock
    struct flow_view flows[WORKER_FLOW_PAGE];
};

// The same of who talks most.
struct worker_talkers {
    _Atomic int state; // enum worker_page_state
    struct talkers talkers;
};

// The same of a request to end flows. The worker needs many turns for it.
struct worker_ending {
    _Atomic int state; // enum worker_page_state
    bool begun;        // the worker's own
    struct flow_selector selector;
    uint64_t ended;
};

// The clock of milliseconds wraps every 49 days. It starts two seconds before that, so that a
// comparison that ignores the wrap fails in tests, and not in service.
#define WORKER_CLOCK_START_MS (UINT32_MAX - 2000U)

struct worker {
    uint32_t index;
    uint32_t core;
    struct worker_shared *shared;
    struct stage stage;
    struct handoff_inbox inbox; // the worker owns its mailboxes
    struct worker_page *page;
    struct worker_talkers told; // copied for the main thread
    struct worker_ending ending;
    _Atomic(struct observe_tap *) tap; // writer: the main thread; NULL: nobody watches
    _Atomic(struct ban_reader *) bans; // writer: the main thread, once; NULL: there are none
    uint64_t started_tsc; // the same for all workers, which share the times of affinities
    uint64_t cycles_per_ms;
    uint64_t late_ms;          // in iterations that took too long
    uint32_t idle_turns;       // since something came
    uint32_t rotated_ms;       // when FullNAT's ports last followed the clock
    uint32_t swept_ms;         // when it last looked for what has expired
    uint32_t swept_affinities; // buckets of its part of the affinity table
    uint32_t turn_packets;     // of the last one
};

// The body of the worker's thread: turns until shared->stop. The argument is a struct worker.
int worker_run(void *worker);

// One turn: takes what is there and handles it. Returns how many packets that were.
uint32_t worker_turn(struct worker *worker);
