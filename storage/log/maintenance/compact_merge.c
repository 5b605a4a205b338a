// The new segments of a merge, and the journal entry that puts them in the place of the old ones.
// The log's thread.
#include "storage/log/maintenance/compact_priv.h"

void merge_release_segments(struct cleaner *cleaner)
{
    struct merge *merge = &cleaner->compaction.merge;
    while (merge->spill_count > 0)
        directory_unreserve(cleaner->directory, merge->spills[--merge->spill_count].segment);
    if (merge->segment != SEGMENT_NONE)
        directory_unreserve(cleaner->directory, merge->segment);
    merge->segment = SEGMENT_NONE;
}

void merge_begin_segment(struct compaction *compaction, uint64_t first_offset)
{
    struct merge *merge = &compaction->merge;
    merge->overflows = false;
    merge->output_from = merge->output_size = merge->output_wanted = merge->residue_end = 0;
    merge->whole = merge->grown = (struct segment){.first_offset = first_offset};
    merge->mark = segment_mark();
    compaction->full = false;
    compaction->step = COMPACT_COPY;
}

bool merge_may_spill(const struct cleaner *cleaner)
{
    const struct compaction *compaction = &cleaner->compaction;
    return !compaction->rewrite.is_tight && compaction->merge.spill_count < FORMAT_SPILLS_MAX &&
           compaction->partition != offsets_partition(cleaner->partitions) &&
           space_available(cleaner, NULL) > 0;
}

void merge_spill(struct cleaner *cleaner)
{
    struct compaction *compaction = &cleaner->compaction;
    struct merge *merge = &compaction->merge;
    if (space_takeable(cleaner, NULL) == 0)
        return;
    uint64_t newest_ms = limit_time(merge->grown.newest_ms, compaction->rewrite.now_ms);
    merge->spill_indexes[merge->spill_count] = merge->index;
    merge->spills[merge->spill_count++] = (struct spill){
        .next_offset = compaction->offset,
        .newest_ms = newest_ms,
        .segment = merge->segment,
        .used = merge->grown.used,
        .mark = merge->mark,
        .clean = compaction_is_applied(compaction, compaction->offset),
        .unsure = newest_ms != merge->grown.newest_ms,
    };
    merge->segment = SEGMENT_NONE;
    merge->changed = true;
    compaction->packs = true; // or each full segment that grows a little would become two
    merge_begin_segment(compaction, compaction->offset);
}

// Drops the cached records of the old segments.
static void forget_extents(struct partition *partition, uint64_t first, uint64_t next)
{
    for (struct extent *extent = partition->oldest, *newer; extent; extent = newer) {
        newer = extent->newer;
        if (extent->first_offset >= first && extent->first_offset < next)
            partition_forget(extent);
    }
}

bool merge_includes_newest(const struct compaction *compaction)
{
    return compaction->copies_newest && compaction->merge.whole.next_offset >= compaction->end;
}

bool merge_is_clean(const struct compaction *compaction)
{
    return compaction_is_applied(compaction, compaction->merge.whole.next_offset) &&
           !merge_includes_newest(compaction);
}

bool merge_takes_from_next(const struct compaction *compaction)
{
    const struct merge *merge = &compaction->merge;
    return compaction->packs && merge->overflows && merge->whole.used > 0 &&
           merge->grown.used > merge->whole.used;
}

bool merge_has_effect(const struct compaction *compaction)
{
    const struct merge *merge = &compaction->merge;
    return merge->count > 1 || merge->whole_changed || merge_takes_from_next(compaction);
}

// Returns an ENTRY_MERGED where that is enough.
static struct entry_packed describe_merge(const struct cleaner *cleaner)
{
    const struct compaction *compaction = &cleaner->compaction;
    const struct merge *merge = &compaction->merge;
    uint64_t newest_ms = limit_time(merge->whole.newest_ms, compaction->rewrite.now_ms);
    uint64_t previous_ms = limit_time(merge->previous.newest_ms, compaction->rewrite.now_ms);
    struct entry_packed entry = {
        .merged = {.entry = {.size = sizeof(entry), .type = ENTRY_PACKED},
                   .partition = partition_number(cleaner->directory, compaction->partition),
                   .first = merge->first,
                   .count = merge->count,
                   .segment = merge->whole.used > 0 ? merge->segment : SEGMENT_NONE,
                   .used = merge->whole.used,
                   .mark = merge->mark,
                   .newest_ms = newest_ms,
                   .unsure = newest_ms != merge->whole.newest_ms,
                   .clean = merge_is_clean(compaction)},
        .first_offset = merge->first_offset,
        .next_offset = merge->whole.next_offset,
        .previous_newest_ms = previous_ms,
        .previous_used = merge->previous.used,
        .previous_mark = merge->previous.mark,
        .previous_clean = compaction_is_applied(compaction, merge->previous.next_offset),
        .previous_unsure = previous_ms != merge->previous.newest_ms,
    };
    if (merge->previous.used == 0 && merge->spill_count == 0 && !merge_includes_newest(compaction))
        entry.merged.entry = (struct entry){.size = sizeof(entry.merged), .type = ENTRY_MERGED};
    return entry;
}

bool merge_commit(struct cleaner *cleaner)
{
    struct compaction *compaction = &cleaner->compaction;
    struct merge *merge = &compaction->merge;
    struct partition *partition = compaction->partition;
    const struct entry_packed entry = describe_merge(cleaner);
    uint64_t before = partition->size;
    CHECK(!merge->is_dry_run);
    uint32_t spills_size = merge->spill_count * (uint32_t)sizeof(struct spill);
    if (!journal_fits(cleaner->journal, sizeof(entry) + spills_size) ||
        partition_make_room(partition, merge->spill_count))
        return false;
    if (merge_includes_newest(compaction)) {
        if (partition->open)
            run_close(cleaner->partitions, partition);
        index_forget(cleaner->partitions, partition);
    }
    forget_extents(partition, cleaner->directory->segments[merge->first].first_offset,
                   merge->whole.next_offset);
    enum error error =
        partitions_change(cleaner->partitions, &entry.merged.entry, merge->spills, spills_size);
    CHECK(!error);
    journal_request_sync(cleaner->journal); // the old segments are reused only after that
    cleaner->journal->figures.compacted += before - MIN(partition->size, before);
    cleaner->journal->figures.merges++;
    while (merge->spill_count > 0)
        index_write(cleaner->partitions, &merge->spill_indexes[--merge->spill_count]);
    if (entry.merged.segment == SEGMENT_NONE)
        return true;
    merge->segment = SEGMENT_NONE;
    while (!merge_takes_from_next(compaction) &&
           merge->index.entries[merge->index.count - 1].at >= merge->whole.used)
        merge->index.count--;
    index_write(cleaner->partitions, &merge->index);
    return true;
}
