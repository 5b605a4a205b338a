// Shares rate limits among nodes through a Valkey or Redis server, the store. One thread collects
// the units that the workers have allowed, sends them in batches, and merges the totals of all
// nodes into the limits' tables. Workers never wait for it. Only the main thread calls these
// functions. See docs/design/guards.md#rate-limit-store.
//
// The store holds totals. With increments, a node that misses an entry could never learn the total.
// The nodes' clocks need not agree. Each node holds all nodes' keys, or a client would get a fresh
// burst on each. The script computes its key names, which rules out Redis Cluster. hiredis only
// formats and parses: Debian 12's version has no TLS, and blocks while it resolves names.
#pragma once

#include "base/config/config.h"
#include "base/error.h"
#include "dataplane/stream/filter/rate_limit/limiter/ratelimit.h"

struct limit_sync;

enum limit_store_metric {
    LIMIT_STORE_UP,
    LIMIT_STORE_EXCHANGES,
    LIMIT_STORE_ERRORS,
    LIMIT_STORE_PENDING,
    LIMIT_STORE_DROPPED,
    LIMIT_STORE_METRICS,
};

// `stats` is borrowed, and has the metrics from `family` on. The thread counts as the writer after
// the workers. ERROR_NO_MEMORY.
enum error limit_sync_create(uint32_t workers, struct stats *stats, size_t family,
                             struct limit_sync **sync);
// Sends the remaining counts if the store replies promptly. NULL is allowed.
void limit_sync_destroy(struct limit_sync *sync);

// Returns the mailbox for a worker's `rate_limiter.reports`.
struct mailbox *limit_sync_inbox(struct limit_sync *sync, uint32_t worker);

// Starts the thread when a configuration first has a store. `errbuf`: ERRBUF_SIZE.
enum error limit_sync_prepare(struct limit_sync *sync, const struct config *config, char *errbuf);
// Switches to the limits of a prepared configuration, and takes a reference to them.
void limit_sync_commit(struct limit_sync *sync, struct rate_limits *limits);

// Queues the reset of a key for the other nodes, if its limit is shared. `id` is from the key's
// view. Returns false if the queue is full.
bool limit_sync_reset(struct limit_sync *sync, const struct rate_limits *limits, uint32_t index,
                      uint64_t id);

enum limit_sync_state {
    LIMIT_SYNC_CONNECTING, // no exchange has succeeded or failed yet
    LIMIT_SYNC_UP,
    LIMIT_SYNC_DOWN,
};

struct limit_sync_status {
    enum limit_sync_state state;
    error_buffer error; // why the store is down, in printable ASCII
};

struct limit_sync_status limit_sync_status(struct limit_sync *sync);

// Writes the store's address as the configuration has it, and returns `out`.
#define LIMIT_SYNC_ADDRESS_SIZE 272U
const char *limit_sync_address(const struct config_limit_store *store,
                               char out[static LIMIT_SYNC_ADDRESS_SIZE]);

// Reports the store's files that cannot be used, for --check.
void limit_sync_validate(const struct config *config, struct reader *reader);
