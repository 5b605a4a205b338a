// Decides whether a batch gets space, before its partition appends it.
#include "storage/log/maintenance/cleaner.h"

// Returns the error of space_refuse() unless the batch has only tombstones.
static enum error refuse_values(struct cleaner *cleaner, const struct partition *partition,
                                const struct batch *batch)
{
    struct record_reader reader;
    struct record record = {.offset = 0};
    struct extent *memory;
    enum error error = records_open(cleaner->partitions, batch, &reader, &memory);
    while (!error && !record.value.data)
        error = record_next(&reader, &record);
    if (memory)
        partitions_release(memory);
    if (error == ERROR_EMPTY)
        return ERROR_NONE;
    return error == ERROR_FULL ? error : space_refuse(cleaner, partition);
}

enum error cleaner_admit(struct cleaner *cleaner, struct partition *partition, struct batch *batch)
{
    uint32_t size = (uint32_t)batch->bytes.size;
    bool is_marker = batch->attributes & BATCH_CONTROL;
    enum error error = compaction_blocks(cleaner, partition) ? ERROR_FULL : ERROR_NONE;
    if (!error && !partition->topic->options.stamped)
        error = batch_find_max_time(cleaner->partitions, batch);
    if (!error && partition->marker_count > 0 && !is_marker &&
        !space_fits_batch(cleaner, partition, size))
        error = space_refuse(cleaner, partition);
    if (error)
        return error;
    uint64_t now_ms = cleaner->journal->now_ms();
    roll_if_due(cleaner, partition, limit_time(newest_time(partition, batch, now_ms), now_ms));
    if (!is_marker && space_is_for_tombstones(cleaner, partition, size))
        error = refuse_values(cleaner, partition, batch);
    if (!error && !partition_fits(cleaner->partitions, partition, size))
        error = take_segment(cleaner, partition);
    if (!error && partition->topic->options.compacted)
        cleaner->compaction.debt += (uint64_t)size * COMPACTION_DEBT_FACTOR;
    return error;
}
