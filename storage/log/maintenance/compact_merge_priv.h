// The new segments of the current merge. compact.h describes packing and spilling.
#pragma once

#include "storage/log/maintenance/cleaner.h"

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
