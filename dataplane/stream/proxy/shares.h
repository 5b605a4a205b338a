// Shares a worker's connection slots, its memory for connections and the process's descriptors
// among clients. docs/design/proxy.md#sharing-among-clients
//
// While one of them is short, a census finds the idle connections, which give way to new clients,
// and the clients above their share, which get nothing more. A worker with room takes no census.
#pragma once

#include "base/transport/memory/holdings.h"
#include "dataplane/stream/proxy/proxy.h"

struct client;
struct proxy_listener;

// What a census has found in one cell of the holdings.
struct tally {
    struct ip_address address; // of most of its connections and requests; valid if `votes` > 0
    uint32_t votes;
    uint32_t idle;  // connections
    uint32_t young; // other connections, and requests, that have begun or progressed recently
    bool is_busy;   // the client is above its share, but waits its turn instead of being refused
    uint64_t idle_bytes;
};

// An idle connection.
struct candidate {
    uint64_t weight; // of its client
    uint32_t idle_ms;
    uint32_t number; // in the pool of clients
    uint16_t cell;
};

// Starts zeroed.
struct shares {
    uint64_t next_ns;    // of the next look at the room
    struct timer timer;  // ends the worker's sleep at that time, while `is_short`
    uint64_t evicted_ns; // when it last closed an idle connection
    uint32_t appeals;    // of other workers, that this one has seen
    bool is_short;
    bool is_sorted;
    bool has_busy;                // a tally has `is_busy`
    struct candidate *candidates; // owned; the next to close is last, once `is_sorted`
    uint32_t candidate_count;
    uint32_t idle, idle_sockets; // the sums of the census
    uint64_t idle_bytes;
    // This worker's part of the process's sums.
    uint32_t published_idle;
    struct {
        uint32_t held, young;
    } published[HOLDER_CELLS];
    struct tally tallies[HOLDER_CELLS];
};

// Call it in every iteration. Returns true if it has closed connections.
bool shares_poll(struct proxy *proxy);
// Takes back what the censuses have published and allocated. Another census may follow.
void shares_fini(struct shares *shares);

// Returns the cell to which the connections from an address are charged.
uint16_t shares_cell(const struct proxy_listener *listener, const struct ip_address *address);
// Returns true, and counts it, if the client of a new connection has its share.
bool shares_refuse(struct proxy_listener *listener, uint16_t cell);
// Ends the tolerance for busy clients if they have kept this new connection waiting.
void shares_note_wait(struct proxy *proxy, struct connection *connection, uint16_t cell);
// Returns true if a client may start a request while the worker has many.
bool shares_admit_request(struct proxy *proxy, const struct ip_address *address);

// Fills in the page's `holders`.
void shares_show(struct proxy *proxy, struct proxy_page *page);
