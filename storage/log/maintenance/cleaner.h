// The cleaner: it keeps the account of space, decides what may be appended, and frees segments by
// retention and compaction. It also erases and scrubs them.
#pragma once

#include "storage/log/maintenance/compact.h"
#include "storage/log/maintenance/erase.h"
#include "storage/log/maintenance/verify.h"
#include "storage/log/partitions/partitions.h"

struct cleaner {
    struct journal *journal; // these three are borrowed
    struct partitions *partitions;
    struct directory *directory;
    struct compaction compaction;
    struct eraser eraser;
    struct scrub scrub;
    struct verify verify;
    uint64_t reserved_bytes; // of isolation_reserve_records()
    uint32_t retained;       // the partition at which cleaner_retain() goes on
    uint32_t free_wanted;    // segments, by space_demand()
    bool follows_clock;      // cleaner_follow_clock() has been called,
    uint64_t followed_ms;    // last at this monotonic time
};

// aging.c: as cleaner_aging_time_ms().
uint64_t aging_time_ms(const struct clock_history *clock, uint64_t now_ms, uint64_t limit_ms);

// space.c

// Returns the number of free segments, including the one that compaction is writing to.
uint32_t space_free(const struct cleaner *cleaner);

// Returns the number of segments that a partition can get, including those that may be dropped for
// it. Every threshold uses this number. NULL stands for a partition that may use no reserve.
uint32_t space_available(const struct cleaner *cleaner, const struct partition *partition);

// Returns how many of the available segments are free now.
uint32_t space_takeable(const struct cleaner *cleaner, const struct partition *partition);

// Asks cleaner_retain() for one more free segment. Returns false if nothing may be dropped.
bool space_demand(struct cleaner *cleaner);

// Returns true if the partition may take segments from the reserve for tombstones.
bool space_may_borrow(const struct cleaner *cleaner, const struct partition *partition);

// Returns true if a batch of `size` bytes would use the space that is reserved for tombstones.
bool space_is_for_tombstones(const struct cleaner *cleaner, const struct partition *partition,
                             uint32_t size);

// Returns true if the partition can take a batch of `size` bytes, and still has space for its
// reserved markers.
bool space_fits_batch(const struct cleaner *cleaner, const struct partition *partition,
                      uint32_t size);

// Returns true if producers are about to run out of segments.
bool space_is_short(const struct cleaner *cleaner);

// Returns true if there is enough free space to close a segment that is not full.
bool space_allows_early_roll(const struct cleaner *cleaner);

// Logs a warning if there are more partitions than can hold records at the same time.
void space_warn_if_overcommitted(const struct cleaner *cleaner);

// admit.c

// Makes a place for a batch that partition_admits() has accepted, or refuses it as store_append()
// does. It fills in the batch's max timestamp.
enum error cleaner_admit(struct cleaner *cleaner, struct partition *partition, struct batch *batch);

// roll.c

static inline bool topic_limits_lag(const struct topic *topic)
{
    return topic->options.compacted && topic->settings.compaction_lag_max_ms > 0;
}

// Gives the partition a new segment. The journal must have space for the entry. ERROR_NO_SPACE: the
// log is full; ERROR_FULL: a segment may become available soon.
enum error take_segment(struct cleaner *cleaner, struct partition *partition);

// Closes the partition's newest segment if another one is ready. The journal must have space for
// the entry.
void partition_roll(struct cleaner *cleaner, struct partition *partition);

// Closes the newest segment if its period ends before `time_ms`. A roll for which there is no space
// stays due.
void roll_if_due(struct cleaner *cleaner, struct partition *partition, uint64_t time_ms);

// compact_due.c

// Returns true if the partition is being compacted or is about to be, which may free segments.
bool compaction_is_pending(const struct cleaner *cleaner, const struct partition *partition);

// Asks for a pass as soon as possible. Returns false if no pass would free space in the partition.
bool compaction_demand(struct cleaner *cleaner, const struct partition *partition);

// Does the same for each partition that has borrowed a segment.
bool compaction_demand_borrowed(struct cleaner *cleaner);

// Returns true if appends must wait, because the partition's newest segment is being copied.
static inline bool compaction_blocks(const struct cleaner *cleaner,
                                     const struct partition *partition)
{
    return cleaner->compaction.partition == partition && cleaner->compaction.copies_newest;
}
