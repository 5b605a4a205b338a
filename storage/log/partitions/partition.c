// Appending. A batch gets its offset and its place in its partition's newest segment. Small ones
// join the partition's run in memory and are copied to the journal's group; large ones are written
// to their place from where they were received, and the group says only that they are there.
#include <string.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "storage/log/partitions/partitions.h"

// What a batch adds to a group at most, besides itself.
#define ENTRIES_OF_BATCH ((uint32_t)(sizeof(struct entry_segment) + sizeof(struct entry_batch)) + 8)

enum error partitions_change(struct partitions *partitions, const struct entry *entry,
                             const void *rest, uint32_t rest_size)
{
    const struct entry *staged = journal_stage(partitions->journal, entry, rest, rest_size);
    enum error error =
        directory_apply(&partitions->directory, staged, partitions->journal->position);
    if (!error)
        journal_add(partitions->journal, staged);
    return error;
}

void partition_forget(struct extent *extent)
{
    struct partition *partition = extent->partition;
    if (extent->older)
        extent->older->newer = extent->newer;
    else
        partition->oldest = extent->newer;
    if (extent->newer)
        extent->newer->older = extent->older;
    else
        partition->newest = extent->older;
    extent->partition = NULL;
}

bool segment_is_reusable(const struct partitions *partitions, uint32_t number)
{
    const struct segment *segment = &partitions->directory.segments[number];
    // flush.c says why a freed segment has to wait.
    return segment->busy == 0 && segment->freed < partitions->journal->announced &&
           segment_offset(partitions->layout, number + 1) <= partitions->device->ready;
}

uint32_t segment_next_free(const struct partitions *partitions)
{
    uint32_t number = partitions->directory.free_first;
    return number != SEGMENT_NONE && segment_is_reusable(partitions, number) ? number
                                                                             : SEGMENT_NONE;
}

enum error partition_add_segment(struct partitions *partitions, struct partition *partition,
                                 bool borrows)
{
    struct entry_segment entry = {
        .entry = {.size = sizeof(entry), .type = ENTRY_SEGMENT},
        .segment = partitions->directory.free_first,
        .partition = partition_number(&partitions->directory, partition),
        .first_offset = partition->next_offset,
        .next_offset = partition->next_offset,
        .mark = segment_mark(),
        .borrowed = borrows,
    };
    index_save(partitions, partition);
    return partitions_change(partitions, &entry.entry, NULL, 0);
}

bool partition_fits(const struct partitions *partitions, const struct partition *partition,
                    uint32_t size)
{
    return (size <= STORE_SMALL_MAX && partition->open &&
            size <= extent_capacity(partition->newest) - partition->newest->size) ||
           size <= directory_tail(&partitions->directory, partition);
}

// The next run or large batch goes behind the last one.
static void list_at_end(struct partitions *partitions, struct partition *partition,
                        struct extent *extent)
{
    extent->segment = partition_segment(partition, partition->segment_count - 1);
    extent->at =
        (uint32_t)round_up_u64(partitions->directory.segments[extent->segment].used, DEVICE_BLOCK);
    extent->first_offset = extent->next_offset = partition->next_offset;
    extent->partition = partition;
    extent->older = partition->newest;
    if (partition->newest)
        partition->newest->newer = extent;
    else
        partition->oldest = extent;
    partition->newest = extent;
}

// The run takes over the slot's memory, if that has its own.
static enum error make_run(struct partitions *partitions, struct partition *partition,
                           struct store_slot *slot)
{
    uint32_t wanted = run_next_size(partition, slot->size);
    if (slot->extent)
        slot_detach(slot);
    if (partition->open)
        run_close(partitions, partition);
    uint32_t left = directory_tail(&partitions->directory, partition);
    struct extent *extent = slot->extent
                                ? slot->extent
                                : extents_take(&partitions->arena, wanted < left ? wanted : left);
    if (!extent) {
        settle_all(partitions);
        return ERROR_FULL;
    }
    slot->extent = NULL;
    extent_trim(extent, MIN(extent_capacity(extent), left));
    list_at_end(partitions, partition, extent);
    partition->open = true;
    run_open(partitions, extent);
    extent_release(extent); // settle.c has its own use of it
    return ERROR_NONE;
}

static void add_watch(struct store_watch **watches, struct store_watch *watch)
{
    watch->next = *watches;
    watch->link = watches;
    if (watch->next)
        watch->next->link = &watch->next;
    *watches = watch;
}

void partition_watch(struct partition *partition, struct store_watch *watch)
{
    add_watch(&partition->watches, watch);
}

void partition_unwatch(struct store_watch *watch)
{
    if (!watch->link)
        return;
    *watch->link = watch->next;
    if (watch->next)
        watch->next->link = watch->link;
    watch->link = NULL;
}

void partition_take_watches(struct partition *partition, struct store_watch **watches)
{
    struct store_watch *watch;
    while ((watch = partition->watches)) {
        partition_unwatch(watch);
        add_watch(watches, watch);
    }
}

void watches_call(struct store_watch **watches)
{
    struct store_watch *watch;
    while ((watch = *watches)) {
        partition_unwatch(watch);
        watch->called(watch);
    }
}

static void appended(struct store_waiter *waiter, enum error error)
{
    struct store_append *append = CONTAINER_OF(waiter, struct store_append, waiter);
    // It has no partition where its topic was deleted meanwhile.
    struct partition *partition = append->extent ? append->extent->partition : NULL;
    if (!error && partition) {
        // Where the topic's durability was changed, a later batch may have come first.
        append->extent->durable = MAX(append->extent->durable, append->end);
        partition->visible_offset = MAX(partition->visible_offset, append->next_offset);
        struct store_watch *watches = NULL;
        partition_take_watches(partition, &watches);
        watches_call(&watches);
    }
    if (append->extent)
        extent_release(append->extent);
    append->done(append, error);
}

static bool is_marker(const struct batch *batch)
{
    return batch->attributes & BATCH_CONTROL;
}

// Whether the batch is to be appended. A repeated one waits for what it repeats.
static bool is_new(struct partitions *partitions, const struct partition *partition,
                   const struct batch *batch, struct store_append *append, enum error *error)
{
    const struct directory *directory = &partitions->directory;
    *error = ERROR_NONE;
    if (batch->producer_id < 0 || is_marker(batch))
        return true;
    switch (producers_judge(directory->producers, partition_number(directory, partition),
                            batch->producer_id, batch->producer_epoch, batch->base_sequence,
                            batch->last_offset_delta + 1, &append->first_offset)) {
    case PRODUCER_GOES_ON:
        return true;
    case PRODUCER_REPEATS:
        append->time_ms = -1;
        append->extent = NULL;
        append->waiter.done = appended;
        journal_wait_for_last(partitions->journal, &append->waiter);
        return false;
    case PRODUCER_GAP:
        *error = ERROR_INVALID;
        return false;
    case PRODUCER_DEFERRED:
        *error = ERROR_TIMEOUT;
        return false;
    case PRODUCER_FENCED:
        break;
    }
    *error = ERROR_REFUSED;
    return false;
}

// Makes an unknown producer known. Returns true if `append` waits until that is durable.
static bool store_refusal(struct partitions *partitions, const struct partition *partition,
                          const struct batch *batch, struct store_append *append)
{
    struct directory *directory = &partitions->directory;
    struct entry_producer entry = {.entry = {.size = sizeof(entry), .type = ENTRY_PRODUCER}};
    if (!producers_describe_refusal(directory->producers, partition_number(directory, partition),
                                    batch->producer_id, batch->producer_epoch, batch->base_sequence,
                                    &entry.producer))
        return false;
    // The batch may have timed out on a busy journal. The next snapshot stores the entry then.
    if (!journal_fits(partitions->journal, sizeof(entry))) {
        producers_restore(directory->producers, &entry.producer);
        return false;
    }
    enum error error = partitions_change(partitions, &entry.entry, NULL, 0);
    CHECK(!error);
    append->extent = NULL;
    append->waiter.done = appended;
    journal_wait(partitions->journal, STORE_POWER_CUT, &append->waiter);
    return true;
}

bool partition_note_refused(struct partitions *partitions, const struct partition *partition,
                            const struct batch *batch, bool is_retriable,
                            struct store_append *append)
{
    struct directory *directory = &partitions->directory;
    if (partitions->journal->failed || batch->producer_id < 0 || batch->base_sequence < 0)
        return false;
    bool waits = store_refusal(partitions, partition, batch, append);
    producers_note_refusal(directory->producers, partition_number(directory, partition), batch,
                           is_retriable);
    return waits;
}

static enum error find_offsets(struct partitions *partitions, const struct partition *partition,
                               const struct batch *batch)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    if (partition->next_offset + (uint32_t)batch->last_offset_delta < FORMAT_POSITION_MAX)
        return ERROR_NONE;
    partitions->journal->figures.refused++;
    log_limited(&limit, LOG_ERROR, "a partition has no more offsets: records are refused",
                LOG_STRING("remedy", "produce to a new topic"),
                LOG_UINT("partition", partition->index));
    return ERROR_NO_SPACE;
}

uint64_t newest_time(const struct partition *partition, const struct batch *batch, uint64_t now_ms)
{
    bool is_own = !partition->topic->options.stamped && batch->max_timestamp_ms > 0;
    return is_own ? (uint64_t)batch->max_timestamp_ms : now_ms;
}

bool partition_admits(struct partitions *partitions, const struct partition *partition,
                      const struct batch *batch, struct store_append *append, enum error *error)
{
    const struct entry_topic *options = &partition->topic->options;
    size_t size = batch->bytes.size;
    if (!journal_fits(partitions->journal,
                      ENTRIES_OF_BATCH + (size > STORE_SMALL_MAX ? BATCH_HEADER_SIZE : size)))
        *error = ERROR_FULL;
    else if (round_up_u64(size, DEVICE_BLOCK) > segment_room(&partitions->directory) ||
             (options->batch_size_max > 0 && size > options->batch_size_max && !is_marker(batch)))
        *error = ERROR_TOO_LARGE;
    else if (is_new(partitions, partition, batch, append, error))
        return !(*error = find_offsets(partitions, partition, batch));
    return false;
}

// Gives a batch, which is in the extent's memory now, its offset, and tells the journal.
static enum error add_batch(struct partitions *partitions, struct partition *partition,
                            struct extent *extent, const struct batch *batch,
                            struct store_append *append)
{
    bool placed = !partition->open;
    uint32_t size = (uint32_t)batch->bytes.size;
    uint8_t *bytes = extent_memory(&partitions->arena, extent) + extent->size;
    append->first_offset = partition->next_offset;
    append->next_offset = partition->next_offset + (uint32_t)batch->last_offset_delta + 1;
    batch_stamp(bytes, (int64_t)append->first_offset, 0);
    uint64_t now_ms = partitions->journal->now_ms(),
             newest_ms = newest_time(partition, batch, now_ms);
    append->time_ms = partition->topic->options.stamped ? (int64_t)now_ms : -1;
    if (append->time_ms >= 0)
        batch_stamp_append_time(bytes, append->time_ms);
    else
        batch_stamp_max_time(bytes, batch->max_timestamp_ms);
    struct entry_batch entry = {
        .entry = {.size = sizeof(entry), .type = ENTRY_BATCH},
        .partition = partition_number(&partitions->directory, partition),
        .segment = extent->segment,
        .run = extent->at,
        .at = extent->at + extent->size,
        .size = size,
        .chain = partitions->directory.segments[extent->segment].chain,
        .mark = partitions->directory.segments[extent->segment].mark,
        .placed = placed,
        .first_offset = append->first_offset,
        .next_offset = append->next_offset,
        .newest_ms = limit_time(newest_ms, now_ms),
        .ahead = limit_time(newest_ms, now_ms) != newest_ms,
        .producer = batch->producer_id,
        .sequence = is_marker(batch) ? -1 : batch->base_sequence,
        .epoch = batch->producer_epoch,
    };
    index_note(partitions, partition, extent->segment, entry.at, append->first_offset);
    enum error error =
        partitions_change(partitions, &entry.entry, bytes, placed ? BATCH_HEADER_SIZE : size);
    if (error)
        return error;
    partitions->journal->figures.appended_records += append->next_offset - append->first_offset;
    partitions->journal->figures.appended_bytes += size;
    extent->size += size;
    extent->next_offset = append->next_offset;
    append->end = extent->size;
    append->extent = extent;
    extent_use(extent);
    append->waiter.done = appended;
    // A transaction outlives a restart, so it must not lose an acknowledged batch.
    bool is_transactional = batch->attributes & BATCH_TRANSACTIONAL;
    journal_wait(partitions->journal,
                 is_transactional ? STORE_POWER_CUT : partition->topic->options.durability,
                 &append->waiter);
    return ERROR_NONE;
}

static void placed(struct device_operation *operation, enum error error)
{
    struct extent *extent = CONTAINER_OF(operation, struct extent, writing);
    extent->partitions->directory.segments[extent->segment].busy--;
    extent_release(extent);
    journal_end_placing(extent->group, error);
}

// Recovery truncates a partition at a large batch that a power cut has torn, and keeps the rest of
// the frame. That must not happen to the offsets topic, whose records describe the transactional
// batches in the same frame. Its large batches are therefore flushed before their frame is written.
static void flush_placed(struct device_operation *operation, enum error error)
{
    struct extent *extent = CONTAINER_OF(operation, struct extent, writing);
    if (error)
        return placed(operation, error);
    operation->done = placed;
    device_flush(extent->partitions->device, operation);
}

static enum error append_large(struct partitions *partitions, struct partition *partition,
                               const struct batch *batch, struct extent *extent,
                               struct store_append *append)
{
    uint32_t whole = (uint32_t)round_up_u64(batch->bytes.size, DEVICE_BLOCK);
    if (partition->open)
        run_close(partitions, partition);
    CHECK(whole <= extent_capacity(extent));
    list_at_end(partitions, partition, extent);
    enum error error = add_batch(partitions, partition, extent, batch, append);
    CHECK(!error);
    extent->partitions = partitions;
    bool is_ordered = partition == offsets_partition(partitions);
    extent->group = journal_begin_placing(partitions->journal, whole, is_ordered);
    extent->writing.done = is_ordered ? flush_placed : placed;
    extent_use(extent);
    extent_write(partitions, extent, true);
    return ERROR_NONE;
}

enum error partition_append(struct partitions *partitions, struct partition *partition,
                            const struct batch *batch, struct store_slot *slot,
                            struct store_append *append)
{
    uint32_t size = slot->size;
    DCHECK(partition_fits(partitions, partition, size));
    if (size > STORE_SMALL_MAX)
        return append_large(partitions, partition, batch, slot->extent, append);
    if (!partition->open || size > extent_capacity(partition->newest) - partition->newest->size) {
        enum error error = make_run(partitions, partition, slot);
        if (error)
            return error;
    }
    struct extent *run = partition->newest;
    uint8_t *end = extent_memory(&partitions->arena, run) + run->size;
    if (slot->bytes != end) {
        slot_evict(run);
        memcpy(end, slot->bytes, size);
    }
    return add_batch(partitions, partition, run, batch, append);
}
