// Decides when a partition gets a pass of compaction. The log's thread.
#include "storage/log/maintenance/compact_priv.h"

#define DIRTY_PPM_DEFAULT 500000U
#define PPM               1000000ULL
#define WHOLE_PAUSE_MS    1000U   // between whole passes over a partition, unless a producer waits
#define WHOLE_PAUSE_RATE  100000U // bytes of the partition that add 1 ms to that

static uint64_t age_ms(const struct segment *segment, uint64_t now_ms)
{
    return now_ms > segment->newest_ms ? now_ms - segment->newest_ms : 0;
}

uint32_t compaction_count_cleanable(const struct cleaner *cleaner,
                                    const struct partition *partition, uint64_t now_ms)
{
    uint64_t lag_ms = partition->topic->settings.compaction_lag_min_ms;
    uint32_t count = 0;
    now_ms = cleaner_aging_time_ms(cleaner, now_ms, lag_ms);
    while (count + 1 < partition->segment_count &&
           !segment_is_held(segment_at(cleaner, partition, count)) &&
           age_ms(segment_at(cleaner, partition, count), now_ms) >= lag_ms)
        count++;
    return count;
}

static bool may_compact(const struct partition *partition, uint64_t now_ms)
{
    return partition->topic && partition->topic->options.compacted &&
           partition->segment_count > 0 &&
           (now_ms >= partition->retry_ms || partition->retry_ms - now_ms > COMPACTION_RETRY_MS);
}

// Skipped records alone cause no pass, because it would skip them again.
static bool is_seen(const struct partition *partition, const struct segment *segment)
{
    return segment->clean || segment->next_offset <= partition->tried_offset;
}

bool compaction_has_dirty_segment(const struct cleaner *cleaner, const struct partition *partition)
{
    return partition->segment_count >= 2 &&
           !is_seen(partition, segment_at(cleaner, partition, partition->segment_count - 2));
}

bool compaction_is_dirty(const struct cleaner *cleaner, const struct partition *partition,
                         uint64_t now_ms)
{
    const struct topic *topic = partition->topic;
    if (!may_compact(partition, now_ms) || !compaction_has_dirty_segment(cleaner, partition))
        return false;
    uint32_t count = compaction_count_cleanable(cleaner, partition, now_ms);
    uint64_t end = segment_at(cleaner, partition, count)->first_offset;
    if (end > partition->visible_offset || end <= partition->first_offset)
        return false;
    uint64_t clean = 0, dirty = 0, lag_max_ms = topic->settings.compaction_lag_max_ms;
    bool overdue = false;
    for (uint32_t i = 0; i < count; i++) {
        const struct segment *segment = segment_at(cleaner, partition, i);
        if (is_seen(partition, segment)) {
            clean += segment->used / DEVICE_BLOCK;
            continue;
        }
        dirty += cleaner->directory->segment_size / DEVICE_BLOCK; // however little it holds
        // Its oldest record may be older than its newest by the other half (roll.c).
        overdue |= lag_max_ms > 0 && age_ms(segment, now_ms) >= lag_max_ms / 2;
    }
    uint64_t ppm = topic->settings.dirty_ppm ? topic->settings.dirty_ppm : DIRTY_PPM_DEFAULT;
    return dirty > 0 &&
           (overdue || dirty * PPM >= ppm * (dirty + clean) || space_is_short(cleaner));
}

bool compaction_allows_whole_pass(const struct cleaner *cleaner, const struct partition *partition,
                                  uint64_t now_ms)
{
    return may_compact(partition, now_ms) && space_available(cleaner, NULL) == 0 &&
           partition != offsets_partition(cleaner->partitions) &&
           partition->first_offset < partition->visible_offset &&
           compaction_count_cleanable(cleaner, partition, now_ms) == partition->segment_count - 1;
}

bool compaction_needs_whole_pass(const struct cleaner *cleaner, const struct partition *partition,
                                 uint64_t now_ms)
{
    if (!compaction_allows_whole_pass(cleaner, partition, now_ms))
        return false;
    uint64_t passed_ms = now_ms - partition->whole_ms;
    if (passed_ms < WHOLE_PAUSE_MS + partition->size / WHOLE_PAUSE_RATE)
        return partition->is_awaited && partition->whole_offset < partition->visible_offset;
    uint64_t seen_offset = MAX(partition->clean_offset, partition->tried_offset);
    return MIN(partition->whole_offset, seen_offset) < partition->visible_offset ||
           now_ms >= partition->due_ms ||
           passed_ms > MAX(partition->topic->options.tombstone_ms, COMPACTION_RETRY_MS);
}

bool compaction_is_pending(const struct cleaner *cleaner, const struct partition *partition)
{
    return space_free(cleaner) > 0 &&
           (cleaner->compaction.partition == partition ||
            compaction_is_dirty(cleaner, partition, cleaner->journal->now_ms()));
}

bool compaction_demand(struct cleaner *cleaner, const struct partition *partition)
{
    struct compaction *compaction = &cleaner->compaction;
    if (compaction_is_pending(cleaner, partition))
        return true;
    if (space_free(cleaner) == 0 || partition->whole_offset >= partition->next_offset ||
        !compaction_allows_whole_pass(cleaner, partition, cleaner->journal->now_ms()))
        return false;
    cleaner->directory->partitions[partition_number(cleaner->directory, partition)].is_awaited =
        true;
    compaction->debt = MAX(compaction->debt, STORE_COMPACT_STEP);
    compaction->searched = 0;
    compaction->progresses = true;
    return true;
}

bool compaction_demand_borrowed(struct cleaner *cleaner)
{
    const struct directory *directory = cleaner->directory;
    bool is_pending = false;
    for (uint32_t i = 0, seen = 0; seen < directory->populated_count; i++) {
        const struct partition *partition = &directory->partitions[i];
        seen += partition->segment_count > 0;
        if (partition->segment_count > 0 && directory_newest(directory, partition)->borrowed)
            is_pending |= compaction_demand(cleaner, partition);
    }
    return is_pending;
}
