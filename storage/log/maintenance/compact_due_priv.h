// The conditions on which compact.c begins a pass.
#pragma once

#include "storage/log/maintenance/cleaner.h"

#define COMPACTION_RETRY_MS 30000U // after a pass that could not do its work

static inline const struct segment *segment_at(const struct cleaner *cleaner,
                                               const struct partition *partition, uint32_t index)
{
    return &cleaner->directory->segments[partition_segment(partition, index)];
}

// Returns how many segments, from the oldest on, are closed, not held, and older than the
// minimum lag.
uint32_t compaction_count_cleanable(const struct cleaner *cleaner,
                                    const struct partition *partition, uint64_t now_ms);

bool compaction_has_dirty_segment(const struct cleaner *cleaner, const struct partition *partition);

// Returns true if a pass is worth its cost: the share of segments that no pass has seen reaches the
// topic's ratio, one of them nears the maximum lag, or the log is running out of space.
bool compaction_is_dirty(const struct cleaner *cleaner, const struct partition *partition,
                         uint64_t now_ms);

// The offsets topic needs no whole pass, because it has its own reserve to roll into.
bool compaction_allows_whole_pass(const struct cleaner *cleaner, const struct partition *partition,
                                  uint64_t now_ms);

// Without new records, a pass can still remove the tombstones that have expired since the last.
bool compaction_needs_whole_pass(const struct cleaner *cleaner, const struct partition *partition,
                                 uint64_t now_ms);
