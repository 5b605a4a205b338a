// One worker's part in copying flows to other nodes and to the next process.
//
//     export.c     finds the flows to send by scanning the table, so packets pay nothing
//     snapshot.c   lists the flows, for the comparison with the peers
//     command.c    executes the main thread's commands
//     resolve.c    finds the VIP, the server and the worker of a record
//     import.c     turns records into flows
//     lookup.c     handles a mid-stream packet whose flow may be at another worker or node
//
// The main thread may call these functions in place of a worker that is stopped.
// docs/internals/flow-sync.md
#pragma once

#include "base/containers/mailbox.h"
#include "base/hash/siphash.h"
#include "dataplane/packet/context/budget.h"
#include "dataplane/packet/flow/record.h"
#include "dataplane/packet/parts/sync/snapshot.h"
#include "dataplane/packet/tables/guests.h"

#define SYNC_QUERY_SLOTS    4096U
#define SYNC_AFFINITY_SLOTS 4096U
#define SYNC_SERVER_SLOTS   4096U
#define SYNC_PEERS          CONFIG_SYNC_PEERS_MAX

struct stage;
struct tables;
struct sync_mark;

// From a worker to the main thread.
struct sync_export {
    bool ends_snapshot; // the snapshot is complete; there is no record
    bool of_table;      // part of the whole table, for the peers that wait for it
    uint16_t skipped;   // a bit for each peer that does not need the record
    uint16_t origin;
    // Not for the peers: the record goes to worker `rival` as SYNC_CONTEST, and its flow is at
    // `home`. Without an `origin` it is a flow that has won, and also goes to its owner.
    bool is_contest;
    uint16_t rival, home;
    struct flow_record record;
};

struct sync_import {
    uint16_t home; // the worker that holds the flow. If it is another, this one notes where it is
    uint16_t origin;
    uint32_t delay_ms; // the record may have been this long on its way
    uint32_t serial;   // of the tables for which flow_sync_resolve() has set `key`, or 0
    struct flow_key key;
    struct flow_record record;
};

enum sync_remedy {
    SYNC_REMEDY_SEND,   // count the flow, and send it again
    SYNC_REMEDY_AWAIT,  // count the flow; another node sends it
    SYNC_REMEDY_DELETE, // the origin of the copy no longer has the flow
};

// From the main thread to a worker.
struct sync_command {
    enum sync_command_type {
        SYNC_IMPORT,
        SYNC_CONTEST,      // the record's flow is at another worker; remove one that loses to it
        SYNC_END_FETCHING, // flows may begin for the packets that the records do not explain
        SYNC_SNAPSHOT,
        SYNC_MISSING, // a peer lacks an entry of the snapshot
        SYNC_TALLY,   // the check has no further missing entries
    } type;
    union {
        struct sync_import import;
        uint64_t secrets[FOLD_SECRETS]; // SYNC_SNAPSHOT: the key of the ids
        struct sync_missing {
            uint32_t peer, check; // a slot, and the serial number of the check
            enum sync_remedy remedy;
            struct sync_entry entry;
        } missing;
    };
};

// Determines which flows a node carries. Only that node may end a flow.
enum sync_role {
    SYNC_ROLE_PASSIVE, // none: the node is a standby, is drained or is starting
    SYNC_ROLE_SHARED,  // those whose last packet passed this node
    SYNC_ROLE_ACTIVE,  // all: it is the active node of a VRRP pair
};

// The main thread's current instructions to all workers.
struct sync_orders {
    uint16_t min_age_ms;
    bool has_peers;     // some peer is connected
    bool hurry;         // traffic is about to leave this node, so young flows are sent too
    uint16_t tables;    // how often the whole table has been requested
    uint8_t role;       // enum sync_role
    bool has_lost_link; // of some port
};

// A cache of server slots, by pool and server address.
struct sync_servers {
    uint16_t slots[SYNC_SERVER_SLOTS];
};

struct flow_sync {
    struct flow_table *redirects; // owned; FullNAT flows whose `member` is the worker that has them
    struct sync_servers servers;

    // The rest is in use only with `flow-sync`.
    struct mailbox *exports;  // owned; of struct sync_export
    struct mailbox *commands; // owned; of struct sync_command
    struct sync_mark *marks;  // owned; by the position of a flow
    struct sync_orders orders;
    bool needs_review;           // see sync_take_review()
    uint64_t unmatched, no_room; // skipped records of peers; the main thread reads both
    struct rate_budget query_budget;
    uint32_t position, pass_began_ms, stepped_ms;
    uint32_t steps_done; // in this pass
    uint32_t table_position;
    uint16_t tables_sent;
    uint32_t affinity_slot; // the next one of the whole table, after its flows
    bool flows_sent;        // of the whole table

    struct sync_snapshot *snapshot; // owned
    struct sync_listing {
        bool is_running;
        uint8_t number; // of snapshots begun
        uint32_t position, credited_ms;
        int32_t credit; // in flows
        uint64_t secrets[FOLD_SECRETS];
    } listing;
    // The flows that each peer lacks. The main thread reads `result`, which is check << 32 | count.
    struct sync_tally {
        uint32_t check, count;
        _Atomic uint64_t result;
    } tallies[SYNC_PEERS];

    struct sync_query {
        uint32_t hash, first_ms, last_ms;
    } queries[SYNC_QUERY_SLOTS];
    struct sync_affinity { // those that were sent recently
        uint32_t hash, sent_ms;
    } affinities[SYNC_AFFINITY_SLOTS];
};

// The first creates what imports need, and the second what peers need. ERROR_NO_MEMORY.
enum error flow_sync_init(struct stage *stage);
enum error flow_sync_enable(struct stage *stage);
void flow_sync_fini(struct stage *stage);

// Continues the scans. Call it once per iteration if `exports` exists. A `busy` worker does little.
void flow_sync_turn(struct stage *stage, struct sync_orders orders, bool busy);

// Executes messages from `commands`. The stage's tables must be at least as new as they are.
void flow_sync_execute(struct stage *stage, const struct sync_command *commands, uint32_t count);

// Calls `visit` for every flow that can be restored. The first worker adds the affinities.
void flow_sync_export_all(struct stage *stage,
                          void (*visit)(void *context, const struct flow_record *record),
                          void *context);

// The workers that a flow record concerns. They differ only for a FullNAT flow whose local port
// belongs to another worker than its client's address and port.
struct sync_route {
    uint16_t home;     // holds the flow
    uint16_t owner;    // looks for it when a client's packet arrives
    bool is_scattered; // any worker may have a flow of this client's address and port
};

// Looks up the record's VIP once for the functions below. They repeat that only with other tables.
void flow_sync_resolve(const struct tables *tables, struct sync_import *import);

// Returns false if the tables lack the record's VIP, server or local address. Any thread.
bool flow_sync_route(const struct tables *tables, struct siphash_key owner_key,
                     const struct sync_import *import, struct sync_route *route);

// Adds the guests that a record needs and the tables lack. Returns true if the list has grown.
bool flow_sync_invite(const struct tables *tables, struct sync_servers *cache,
                      const struct sync_import *import, struct tables_guests *guests);

// Fetches the buckets that flow_sync_import() will read for a record that has a route.
void flow_sync_prefetch(const struct stage *stage, const struct sync_import *import);

// Creates or updates a flow or an affinity. Open flows take at most `used_max` entries.
// Returns false if the record is skipped.
bool flow_sync_import(struct stage *stage, const struct sync_import *import, uint32_t used_max);
