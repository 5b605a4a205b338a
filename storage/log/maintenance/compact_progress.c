// Records in a partition what a pass of compaction has done. The log's thread.
#include "base/log.h"
#include "storage/log/maintenance/compact_priv.h"

void compaction_note_skip(struct compaction *compaction)
{
    struct partition *partition = compaction->partition;
    compaction->rewrite.keeps_tombstones = true;
    if (compaction->in_place)
        return; // such a pass never counts as complete
    uint32_t lacking = compaction->rewrite.is_tight ? compaction->merge.lacking_count : 0;
    if (lacking > 0 && (partition->lacking_count == 0 || lacking < partition->lacking_count))
        partition->lacking_count = lacking;
    if (!partition->has_skipped && partition->tried_offset == 0) {
        const char *remedy =
            lacking > 0
                ? "free some space, or increase log.size"
                : "run weirctl topic verify; if it finds no corruption, increase log.memory";
        log_warning("log: compaction cannot rewrite a batch: old values and tombstones stay",
                    LOG_STRING("topic", partition->topic->name),
                    LOG_UINT("partition", partition->index), LOG_UINT("offset", compaction->offset),
                    LOG_STRING("remedy", remedy));
    }
    partition->has_skipped = true;
}

void compaction_note_space(const struct cleaner *cleaner, struct partition *partition)
{
    if (partition->lacking_count > 0 && !partition->has_skipped &&
        space_available(cleaner, NULL) >= partition->lacking_count)
        partition->tried_offset = partition->lacking_count = 0;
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
