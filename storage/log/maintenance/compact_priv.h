// The parts of compaction. compact.h describes packing, spilling and skipped batches.
#pragma once

#include "storage/log/maintenance/cleaner.h"

#define COMPACTION_RETRY_MS 30000U // after a pass that could not do its work

static inline const struct segment *segment_at(const struct cleaner *cleaner,
                                               const struct partition *partition, uint32_t index)
{
    return &cleaner->directory->segments[partition_segment(partition, index)];
}

// compact_due.c: the conditions on which a pass begins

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

// compact_merge.c: the new segments of the current merge

// Frees the new segments that are not committed.
void merge_release_segments(struct cleaner *cleaner);

// Lets the copy continue in an empty segment.
void merge_begin_segment(struct compaction *compaction, uint64_t first_offset);

bool merge_may_spill(const struct cleaner *cleaner);

// Sets the new segment aside, and begins another. It must be flushed and not empty. Does nothing
// while the available segments have yet to be dropped.
void merge_spill(struct cleaner *cleaner);

bool merge_includes_newest(const struct compaction *compaction);
bool merge_is_clean(const struct compaction *compaction);

// Returns true if the new segment is to keep the records that follow its whole old segments.
bool merge_takes_from_next(const struct compaction *compaction);

// Returns true if the whole old segments so far are worth replacing.
bool merge_has_effect(const struct compaction *compaction);

// Replaces the old segments. Returns false, without a change, if the journal or the heap is full.
bool merge_commit(struct cleaner *cleaner);

// compact_progress.c: what later passes may rely on

// Records that the pass leaves batches as they are, with any obsolete records in them.
void compaction_note_skip(struct compaction *compaction);

// Makes skipped batches due again if the space that they lacked is available. No pass may be
// running.
void compaction_note_space(const struct cleaner *cleaner, struct partition *partition);

// Returns true if the records before `offset` have removed all that they make obsolete.
bool compaction_is_applied(const struct compaction *compaction, uint64_t offset);

// Records that the pass has copied all of its segments.
void compaction_note_pass(const struct compaction *compaction);
