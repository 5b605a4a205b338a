// A batch without the records that compaction leaves out. What stays is as it was: offsets, times,
// headers, the producer and the compression.
#pragma once

#include "storage/log/maintenance/keys.h"
#include "storage/record/batch.h"

struct clock_history;
struct extent;
struct partitions;

// What is left out: records whose key is there again, and tombstones that were kept long enough.
struct rewrite {
    const struct keys *keys;
    const struct clock_history *clock; // borrowed
    bool is_tight;   // no new delete horizons, and a high compression level for a batch that grows
    uint64_t until;  // an offset: tombstones behind it stay
    uint64_t now_ms; // since 1970
    uint64_t tombstone_ms;   // how long one is kept
    uint64_t retention_ms;   // older batches are left out as a whole; UINT64_MAX: none
    bool keeps_tombstones;   // all of them
    uint64_t expired_offset; // tombstones before it have expired, if they have no horizon
    uint64_t from, to; // offsets at which a batch is split: only the part between them is written
    uint64_t due_ms;   // output: when the first of the kept tombstones expires, or UINT64_MAX
};

enum rewritten {
    REWRITTEN_SAME,       // it stays as it is
    REWRITTEN_SMALLER,    // `bytes` are there instead
    REWRITTEN_GONE,       // nothing is left
    REWRITTEN_UNREADABLE, // it stays as it is, whatever is in it
    REWRITTEN_LATER,      // there is no memory just now
};

// `*bytes` lie in `*memory`, which the caller releases if it is not NULL.
enum rewritten batch_rewrite(struct partitions *partitions, struct rewrite *rewrite,
                             const struct batch *batch, struct span *bytes, struct extent **memory);
