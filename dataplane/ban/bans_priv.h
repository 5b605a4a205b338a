// What the files of this module share.
#pragma once

#include <pthread.h>

#include "base/config/model/model.h"
#include "dataplane/ban/bans.h"
#include "dataplane/limit/table.h"

#define BANS_MAX        (BAN_MANUAL_MAX + BAN_AUTOMATIC_MAX)
#define BAN_READERS_MAX (CONFIG_WORKERS_MAX + CONFIG_STREAM_CORES_MAX)

_Static_assert(BANS_MAX <= BAN_TABLE_CELLS / 3, "few buckets overflow, and every probe ends");
_Static_assert(BANS_MAX <= UINT16_MAX, "`item_of_cell` holds an index");

struct bans {
    struct ban_shared shared;
    struct ban_reader readers[BAN_READERS_MAX];
    _Atomic uint32_t reader_count;
    struct block_lists *retired; // the main thread's
    struct limit_table refusals; // by limit and client; lock-free
    _Atomic uint64_t expires_ns; // no ban expires earlier; written under the mutex
    uint64_t swept_ns;           // the main thread's

    pthread_mutex_t mutex; // for writes to `shared`, and for all that follows
    struct prefix_set protected;
    struct ban_counts counts;
    uint64_t serial;
    uint64_t throttle; // the state of a token bucket
    uint16_t item_of_cell[BAN_TABLE_CELLS];
    struct ban items[BANS_MAX]; // without gaps
};

// The caller holds the mutex.
enum ban_result bans_add_locked(struct bans *bans, const struct ban *ban);
// Removes the bans for which `has_ended` returns true.
void bans_sweep_locked(struct bans *bans,
                       bool (*has_ended)(const struct bans *bans, const struct ban *ban));
