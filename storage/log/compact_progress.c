// Records in a partition what a pass of compaction has done. The log's thread.
#include <string.h>

#include "base/log.h"
#include "storage/log/compact_progress_priv.h"

void compaction_note_skip(struct compaction *compaction)
{
    struct partition *partition = compaction->partition;
    compaction->rewrite.keeps_tombstones = true;
    if (compaction->in_place)
        return; // such a pass never counts as complete
    if (!partition->has_skipped && partition->tried_offset == 0) {
        char name[FORMAT_NAME_SIZE + 1] = "";
        memcpy(name, partition->topic->name, partition->topic->name_size);
        log_warning("log: compaction cannot rewrite a batch: old values and tombstones stay",
                    LOG_STRING("topic", name), LOG_UINT("partition", partition->index),
                    LOG_UINT("offset", compaction->offset),
                    LOG_STRING("remedy", "produce the live keys near this offset again"));
    }
    partition->has_skipped = true;
}

bool compaction_is_applied(const struct compaction *compaction, uint64_t offset)
{
    return offset <= compaction->rewrite.until && !compaction->partition->has_skipped;
}

void compaction_note_pass(const struct compaction *compaction)
{
    const struct rewrite *rewrite = &compaction->rewrite;
    struct partition *partition = compaction->partition;
    partition->clean_offset = rewrite->until;
    if (rewrite->until == compaction->closed) { // or the table of keys was full
        partition->whole_offset = compaction->whole_end;
        partition->tried_offset = partition->has_skipped ? rewrite->until : 0;
        if (partition->has_skipped)
            partition->clean_offset = 0;
        partition->has_skipped = false;
    }
    if (rewrite->expired_offset == partition->horizon_offset) {
        partition->horizon_offset = rewrite->until;
        partition->horizon_ms = rewrite->now_ms;
    }
    partition->due_ms = UINT64_MAX;
    if (rewrite->due_ms < UINT64_MAX && !rewrite->keeps_tombstones)
        partition->due_ms = MIN(rewrite->due_ms, partition->horizon_ms + rewrite->tombstone_ms);
    if (!rewrite->keeps_tombstones)
        partition->purged_offset = MIN(compaction->end, compaction->closed);
}
