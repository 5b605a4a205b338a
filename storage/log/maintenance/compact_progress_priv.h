// What later passes of compaction may rely on. compact.h describes skipped batches.
#pragma once

#include "storage/log/maintenance/cleaner.h"

// Records that the pass leaves batches as they are, with any obsolete records in them.
void compaction_note_skip(struct compaction *compaction);

// Makes skipped batches due again if the space that they lacked is available. No pass may be
// running.
void compaction_note_space(const struct cleaner *cleaner, struct partition *partition);

// Returns true if the records before `offset` have removed all that they make obsolete.
bool compaction_is_applied(const struct compaction *compaction, uint64_t offset);

// Records that the pass has copied all of its segments.
void compaction_note_pass(const struct compaction *compaction);
