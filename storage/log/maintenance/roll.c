// Rolling by time. Retention and compaction act only on closed segments, so the segment of a slow
// partition is closed before it is full: when a record's time falls into a later period than the
// segment's newest record. Periods count from 1970, so the rule needs no state and holds across
// restarts.
//
// A closed segment occupies its full size however little it holds. A partition therefore rolls only
// where that lets records go earlier, and never at the cost of filling the log.
#include "storage/log/maintenance/compact_priv.h"

#define SEGMENT_MS_DEFAULT  (7ull * 24 * 3600 * 1000)
#define ROLLS_PER_RETENTION 4u // more would barely shorten the life of a record
#define SPARSE_SEGMENTS_MAX 8u // mostly empty segments that a partition may have

enum error take_segment(struct cleaner *cleaner, struct partition *partition)
{
    bool borrows = space_may_borrow(cleaner, partition) && space_takeable(cleaner, NULL) == 0;
    if (space_takeable(cleaner, partition) == 0)
        return borrows && compaction_demand_borrowed(cleaner) ? ERROR_FULL
                                                              : space_refuse(cleaner, partition);
    if (segment_next_free(cleaner->partitions) == SEGMENT_NONE)
        return ERROR_FULL;
    return partition_add_segment(cleaner->partitions, partition, borrows);
}

void partition_roll(struct cleaner *cleaner, struct partition *partition)
{
    if (segment_next_free(cleaner->partitions) == SEGMENT_NONE)
        return;
    if (partition->open)
        run_close(cleaner->partitions, partition);
    take_segment(cleaner, partition); // without memory for that, the partition keeps its segment
}

// Returns UINT64_MAX if the topic gains nothing from rolling.
static uint64_t period_ms(const struct topic *topic, uint32_t segment_size)
{
    const struct entry_topic *options = &topic->options;
    uint64_t period = topic->settings.segment_ms ? topic->settings.segment_ms : SEGMENT_MS_DEFAULT;
    uint64_t lag_max = topic->settings.compaction_lag_max_ms;
    bool expires = !options->compacted || options->expires;
    if (topic_limits_lag(topic) && period > lag_max / 2)
        period = lag_max / 2;
    if (!options->compacted && options->retention_bytes >= segment_size) {
        if (options->retention_ms == UINT64_MAX)
            return UINT64_MAX;
        if (period < options->retention_ms / ROLLS_PER_RETENTION)
            period = options->retention_ms / ROLLS_PER_RETENTION;
    }
    if (expires && period > options->retention_ms)
        period = options->retention_ms;
    return period > 0 ? period : 1;
}

static bool may_roll(const struct cleaner *cleaner, const struct partition *partition)
{
    const struct directory *directory = cleaner->directory;
    uint32_t count = partition->segment_count;
    if (!journal_fits(cleaner->journal, sizeof(struct entry_segment)) ||
        space_takeable(cleaner, NULL) == 0 || compaction_blocks(cleaner, partition))
        return false;
    // max.compaction.lag.ms gets one segment at a time, because compaction returns it.
    if (topic_limits_lag(partition->topic) && !compaction_has_dirty_segment(cleaner, partition))
        return true;
    return count < SPARSE_SEGMENTS_MAX + 2 * partition->size / directory->segment_size &&
           space_allows_early_roll(cleaner);
}

void roll_if_due(struct cleaner *cleaner, struct partition *partition, uint64_t time_ms)
{
    const struct directory *directory = cleaner->directory;
    if (partition->segment_count == 0)
        return;
    const struct segment *newest = directory_newest(directory, partition);
    if (newest->used > 0 && time_ms > newest->newest_ms) {
        uint64_t period = period_ms(partition->topic, directory->segment_size);
        partition->is_roll_due |= time_ms / period > newest->newest_ms / period;
    }
    if (partition->is_roll_due && may_roll(cleaner, partition))
        partition_roll(cleaner, partition);
}
