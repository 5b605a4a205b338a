// Appending. A batch gets its offset and its place in its partition's newest segment. Small ones
// join the partition's run in memory and are copied to the journal's group; large ones are written
// to their place from where they were received, and the group says only that they are there.
#include <string.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "storage/log/spool_priv.h"

// What a batch adds to a group at most, besides itself.
#define ENTRIES_OF_BATCH ((uint32_t)(sizeof(struct entry_segment) + sizeof(struct entry_batch)) + 8)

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

static void list_newest(struct partition *partition, struct extent *extent)
{
    extent->partition = partition;
    extent->older = partition->newest;
    if (partition->newest)
        partition->newest->newer = extent;
    else
        partition->oldest = extent;
    partition->newest = extent;
}

bool segment_is_reusable(const struct spool *spool, uint32_t number)
{
    const struct segment *segment = &spool->directory.segments[number];
    // flush.c says why a freed segment has to wait.
    return segment->busy == 0 && segment->freed < spool->journal.announced &&
           segment_offset(&spool->layout, number + 1) <= spool->device->ready;
}

uint32_t segment_next_free(const struct spool *spool)
{
    uint32_t number = spool->directory.free_first;
    return number != SEGMENT_NONE && segment_is_reusable(spool, number) ? number : SEGMENT_NONE;
}

enum error spool_refuse(struct spool *spool, const struct partition *partition)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    if (space_demand(spool) || compaction_demand(spool, partition))
        return ERROR_FULL;
    spool->figures.refused++;
    log_limited(&limit, LOG_ERROR, "the log is full: records are refused",
                LOG_STRING("remedy", "lower retention.ms or retention.bytes, delete topics or "
                                     "records, run weirctl topic alter NAME --when-full "
                                     "drop-oldest, or increase log.size and restart"));
    return ERROR_NO_SPACE;
}

// ERROR_NO_SPACE: the log is full; ERROR_FULL: a segment may become available soon.
static enum error take_segment(struct spool *spool, struct partition *partition)
{
    uint32_t number = segment_next_free(spool);
    bool borrows = space_may_borrow(spool, partition) && space_takeable(spool, NULL) == 0;
    if (space_takeable(spool, partition) == 0)
        return borrows && compaction_demand_borrowed(spool) ? ERROR_FULL
                                                            : spool_refuse(spool, partition);
    if (number == SEGMENT_NONE)
        return ERROR_FULL;
    struct entry_segment entry = {
        .entry = {.size = sizeof(entry), .type = ENTRY_SEGMENT},
        .segment = number,
        .partition = partition_number(&spool->directory, partition),
        .first_offset = partition->next_offset,
        .next_offset = partition->next_offset,
        .mark = segment_mark(),
        .borrowed = borrows,
    };
    index_save(spool, partition);
    return journal_change(spool, &entry.entry, NULL, 0);
}

void partition_roll(struct spool *spool, struct partition *partition)
{
    if (segment_next_free(spool) == SEGMENT_NONE)
        return;
    if (partition->open)
        run_close(spool, partition);
    take_segment(spool, partition); // without memory for that, the partition keeps its segment
}

// Finds where the next run of at least `size` bytes goes: behind the last one, or to a new segment.
static enum error find_place(struct spool *spool, struct partition *partition, uint32_t size,
                             struct extent *place)
{
    const struct directory *directory = &spool->directory;
    for (;;) {
        if (partition->segment_count > 0) {
            place->segment = partition_segment(partition, partition->segment_count - 1);
            uint32_t used = directory->segments[place->segment].used;
            place->at = (uint32_t)round_up_u64(used, DEVICE_BLOCK);
            if (place->at + round_up_u64(size, DEVICE_BLOCK) <= segment_room(directory))
                return ERROR_NONE;
        }
        enum error error = take_segment(spool, partition);
        if (error)
            return error;
    }
}

// The run takes over the slot's memory, if that has its own.
static enum error make_run(struct spool *spool, struct partition *partition,
                           struct spool_slot *slot)
{
    struct extent place = {.pages = 0};
    uint32_t size = slot->size, wanted = run_next_size(partition, size);
    if (slot->extent)
        slot_detach(slot);
    if (partition->open)
        run_close(spool, partition);
    enum error error = find_place(spool, partition, size, &place);
    if (error)
        return error;
    uint32_t left = segment_room(&spool->directory) - place.at;
    struct extent *extent =
        slot->extent ? slot->extent : extents_take(&spool->arena, wanted < left ? wanted : left);
    if (!extent) {
        settle_all(spool);
        return ERROR_FULL;
    }
    slot->extent = NULL;
    extent_trim(extent, MIN(extent_capacity(extent), left));
    extent->segment = place.segment;
    extent->at = place.at;
    extent->first_offset = extent->next_offset = partition->next_offset;
    list_newest(partition, extent);
    partition->open = true;
    run_open(spool, extent);
    extent_release(extent); // settle.c has its own use of it
    return ERROR_NONE;
}

static void add_watch(struct spool_watch **watches, struct spool_watch *watch)
{
    watch->next = *watches;
    watch->link = watches;
    if (watch->next)
        watch->next->link = &watch->next;
    *watches = watch;
}

void spool_watch(struct partition *partition, struct spool_watch *watch)
{
    add_watch(&partition->watches, watch);
}

void spool_unwatch(struct spool_watch *watch)
{
    if (!watch->link)
        return;
    *watch->link = watch->next;
    if (watch->next)
        watch->next->link = watch->link;
    watch->link = NULL;
}

void partition_take_watches(struct partition *partition, struct spool_watch **watches)
{
    struct spool_watch *watch;
    while ((watch = partition->watches)) {
        spool_unwatch(watch);
        add_watch(watches, watch);
    }
}

void watches_call(struct spool_watch **watches)
{
    struct spool_watch *watch;
    while ((watch = *watches)) {
        spool_unwatch(watch);
        watch->called(watch);
    }
}

static void appended(struct spool_waiter *waiter, enum error error)
{
    struct spool_append *append =
        (struct spool_append *)((uint8_t *)waiter - offsetof(struct spool_append, waiter));
    // It has no partition where its topic was deleted meanwhile.
    struct partition *partition = append->extent ? append->extent->partition : NULL;
    if (!error && partition) {
        // Where the topic's durability was changed, a later batch may have come first.
        append->extent->durable = MAX(append->extent->durable, append->end);
        partition->visible_offset = MAX(partition->visible_offset, append->next_offset);
        struct spool_watch *watches = NULL;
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
static bool is_new(struct spool *spool, const struct partition *partition,
                   const struct batch *batch, struct spool_append *append, enum error *error)
{
    const struct directory *directory = &spool->directory;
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
        journal_wait_for_last(spool, &append->waiter);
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
static bool store_refusal(struct spool *spool, const struct partition *partition,
                          const struct batch *batch, struct spool_append *append)
{
    struct directory *directory = &spool->directory;
    struct entry_producer entry = {.entry = {.size = sizeof(entry), .type = ENTRY_PRODUCER}};
    if (!producers_describe_refusal(directory->producers, partition_number(directory, partition),
                                    batch->producer_id, batch->producer_epoch, batch->base_sequence,
                                    &entry.producer))
        return false;
    // The batch may have timed out on a busy journal. The next snapshot stores the entry then.
    if (!journal_fits(spool, sizeof(entry))) {
        producers_restore(directory->producers, &entry.producer);
        return false;
    }
    enum error error = journal_change(spool, &entry.entry, NULL, 0);
    CHECK(!error);
    append->extent = NULL;
    append->waiter.done = appended;
    journal_wait(spool, SPOOL_POWER_CUT, &append->waiter);
    return true;
}

bool spool_note_refused(struct spool *spool, const struct partition *partition,
                        const struct batch *batch, bool is_retriable, struct spool_append *append)
{
    struct directory *directory = &spool->directory;
    if (spool->failed || batch->producer_id < 0 || batch->base_sequence < 0)
        return false;
    bool waits = store_refusal(spool, partition, batch, append);
    producers_note_refusal(directory->producers, partition_number(directory, partition), batch,
                           is_retriable);
    return waits;
}

static enum error find_offsets(struct spool *spool, const struct partition *partition,
                               const struct batch *batch)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    if (partition->next_offset + (uint32_t)batch->last_offset_delta < FORMAT_POSITION_MAX)
        return ERROR_NONE;
    spool->figures.refused++;
    log_limited(&limit, LOG_ERROR, "a partition has no more offsets: records are refused",
                LOG_STRING("remedy", "produce to a new topic"),
                LOG_UINT("partition", partition->index));
    return ERROR_NO_SPACE;
}

// Returns the time of a batch's newest record. Records without a time are as old as they are here.
static uint64_t newest_time(const struct partition *partition, const struct batch *batch,
                            uint64_t now_ms)
{
    bool is_own = !partition->topic->options.stamped && batch->max_timestamp_ms > 0;
    return is_own ? (uint64_t)batch->max_timestamp_ms : now_ms;
}

// Returns the error of spool_refuse() unless the batch has only tombstones.
static enum error refuse_values(struct spool *spool, const struct partition *partition,
                                const struct batch *batch)
{
    struct record_reader reader;
    struct record record = {.offset = 0};
    struct extent *memory;
    enum error error = records_open(spool, batch, &reader, &memory);
    while (!error && !record.value.data)
        error = record_next(&reader, &record);
    if (memory)
        spool_release(memory);
    if (error == ERROR_EMPTY)
        return ERROR_NONE;
    return error == ERROR_FULL ? error : spool_refuse(spool, partition);
}

// The checks and preparations that small and large batches share. Returns true if the batch is to
// be appended.
static bool admit(struct spool *spool, struct partition *partition, struct batch *batch,
                  struct spool_append *append, enum error *error)
{
    const struct entry_topic *options = &partition->topic->options;
    if (round_up_u64(batch->bytes.size, DEVICE_BLOCK) > segment_room(&spool->directory) ||
        (options->batch_size_max > 0 && batch->bytes.size > options->batch_size_max &&
         !is_marker(batch))) {
        *error = ERROR_TOO_LARGE;
        return false;
    }
    if (!is_new(spool, partition, batch, append, error))
        return false;
    *error =
        compaction_blocks(spool, partition) ? ERROR_FULL : find_offsets(spool, partition, batch);
    if (!*error && !options->stamped)
        *error = batch_find_max_time(spool, batch);
    if (!*error && partition->marker_count > 0 && !is_marker(batch) &&
        !space_fits_batch(spool, partition, (uint32_t)batch->bytes.size))
        *error = spool_refuse(spool, partition);
    if (*error)
        return false;
    uint64_t now_ms = spool->now_ms();
    roll_if_due(spool, partition, limit_time(newest_time(partition, batch, now_ms), now_ms));
    if (!is_marker(batch) && space_is_for_tombstones(spool, partition, (uint32_t)batch->bytes.size))
        *error = refuse_values(spool, partition, batch);
    return !*error;
}

// Gives a batch, which is in the extent's memory now, its offset, and tells the journal.
static enum error add_batch(struct spool *spool, struct partition *partition, struct extent *extent,
                            const struct batch *batch, struct spool_append *append)
{
    bool placed = !partition->open;
    uint32_t size = (uint32_t)batch->bytes.size;
    uint8_t *bytes = extent_memory(&spool->arena, extent) + extent->size;
    append->first_offset = partition->next_offset;
    append->next_offset = partition->next_offset + (uint32_t)batch->last_offset_delta + 1;
    batch_stamp(bytes, (int64_t)append->first_offset, 0);
    uint64_t now_ms = spool->now_ms(), newest_ms = newest_time(partition, batch, now_ms);
    append->time_ms = partition->topic->options.stamped ? (int64_t)now_ms : -1;
    if (append->time_ms >= 0)
        batch_stamp_append_time(bytes, append->time_ms);
    else
        batch_stamp_max_time(bytes, batch->max_timestamp_ms);
    struct entry_batch entry = {
        .entry = {.size = sizeof(entry), .type = ENTRY_BATCH},
        .partition = partition_number(&spool->directory, partition),
        .segment = extent->segment,
        .run = extent->at,
        .at = extent->at + extent->size,
        .size = size,
        .chain = spool->directory.segments[extent->segment].chain,
        .mark = spool->directory.segments[extent->segment].mark,
        .placed = placed,
        .first_offset = append->first_offset,
        .next_offset = append->next_offset,
        .newest_ms = limit_time(newest_ms, now_ms),
        .ahead = limit_time(newest_ms, now_ms) != newest_ms,
        .producer = batch->producer_id,
        .sequence = is_marker(batch) ? -1 : batch->base_sequence,
        .epoch = batch->producer_epoch,
    };
    index_note(spool, partition, extent->segment, entry.at, append->first_offset);
    enum error error =
        journal_change(spool, &entry.entry, bytes, placed ? BATCH_HEADER_SIZE : size);
    if (error)
        return error;
    spool->figures.appended_records += append->next_offset - append->first_offset;
    spool->figures.appended_bytes += size;
    if (partition->topic->options.compacted)
        spool->compaction.debt += (uint64_t)size * COMPACTION_DEBT_FACTOR;
    extent->size += size;
    extent->next_offset = append->next_offset;
    append->end = extent->size;
    append->extent = extent;
    extent_use(extent);
    append->waiter.done = appended;
    // A transaction outlives a restart, so it must not lose an acknowledged batch.
    bool is_transactional = batch->attributes & BATCH_TRANSACTIONAL;
    journal_wait(spool, is_transactional ? SPOOL_POWER_CUT : partition->topic->options.durability,
                 &append->waiter);
    return ERROR_NONE;
}

struct extent *spool_reserve(struct spool *spool, uint32_t size, uint8_t **memory)
{
    struct extent *extent = extents_take(&spool->arena, size);
    if (extent)
        *memory = extent_memory(&spool->arena, extent);
    else
        settle_all(spool);
    return extent;
}

void spool_release(struct extent *extent)
{
    extent_release(extent);
}

static void placed(struct device_operation *operation, enum error error)
{
    struct extent *extent =
        (struct extent *)((uint8_t *)operation - offsetof(struct extent, writing));
    struct spool *spool = extent->spool;
    spool->directory.segments[extent->segment].busy--;
    bool is_last = --extent->group->placing == 0 && extent->group->state != GROUP_OPEN;
    extent_release(extent);
    if (error)
        return spool_fail(spool, error);
    if (is_last)
        journal_advance(spool);
}

// Recovery truncates a partition at a large batch that a power cut has torn, and keeps the rest of
// the frame. That must not happen to the offsets topic, whose records describe the transactional
// batches in the same frame. Its large batches are therefore flushed before their frame is written.
static void flush_placed(struct device_operation *operation, enum error error)
{
    struct extent *extent =
        (struct extent *)((uint8_t *)operation - offsetof(struct extent, writing));
    if (error)
        return placed(operation, error);
    operation->done = placed;
    device_flush(extent->spool->device, operation);
}

static enum error append_large(struct spool *spool, struct partition *partition,
                               const struct batch *batch, struct extent *extent,
                               struct spool_append *append)
{
    uint32_t size = (uint32_t)batch->bytes.size, whole = (uint32_t)round_up_u64(size, DEVICE_BLOCK);
    if (!journal_fits(spool, ENTRIES_OF_BATCH + BATCH_HEADER_SIZE))
        return ERROR_FULL;
    enum error error;
    struct batch admitted = *batch;
    if (!admit(spool, partition, &admitted, append, &error))
        return error;
    if (partition->open)
        run_close(spool, partition);
    error = find_place(spool, partition, size, extent);
    if (error)
        return error;
    CHECK(whole <= extent_capacity(extent));
    extent->first_offset = partition->next_offset;
    list_newest(partition, extent);
    error = add_batch(spool, partition, extent, &admitted, append);
    CHECK(!error);
    uint8_t *memory = extent_memory(&spool->arena, extent);
    memset(memory + size, 0, whole - size);
    struct device_write write = {
        .offset = segment_offset(&spool->layout, extent->segment) + extent->at,
        .memory = memory,
        .size = whole,
    };
    extent->spool = spool;
    extent->group = journal_group(spool);
    extent->group->placing++;
    spool->journal.placed += whole;
    bool is_ordered = partition == offsets_partition(spool);
    extent->group->is_ordered |= is_ordered;
    extent->writing.done = is_ordered ? flush_placed : placed;
    spool->directory.segments[extent->segment].busy++;
    extent_use(extent);
    device_write(spool->device, &write, true, &extent->writing);
    return ERROR_NONE;
}

static enum error append_copy(struct spool *spool, struct partition *partition,
                              const struct batch *batch, struct spool_append *append)
{
    uint8_t *memory;
    if (batch->bytes.size > largest_region(spool))
        return ERROR_TOO_LARGE;
    struct extent *extent = spool_reserve(spool, (uint32_t)batch->bytes.size, &memory);
    if (!extent)
        return ERROR_FULL;
    struct batch copy = *batch;
    copy.bytes = span_of(memcpy(memory, batch->bytes.data, batch->bytes.size), batch->bytes.size);
    enum error error = append_large(spool, partition, &copy, extent, append);
    extent_release(extent);
    return error;
}

enum error spool_append_received(struct spool *spool, struct partition *partition,
                                 const struct batch *batch, struct spool_slot *slot,
                                 struct spool_append *append)
{
    uint32_t size = slot->size;
    struct batch admitted = *batch;
    CHECK(batch->bytes.size == size);
    admitted.bytes.data = slot->bytes;
    if (spool->failed)
        return spool->failed;
    if (size > SPOOL_SMALL_MAX)
        return slot->extent ? append_large(spool, partition, &admitted, slot->extent, append)
                            : append_copy(spool, partition, &admitted, append);
    if (!journal_fits(spool, size + ENTRIES_OF_BATCH))
        return ERROR_FULL;
    enum error error;
    if (!admit(spool, partition, &admitted, append, &error))
        return error;
    if (!partition->open || size > extent_capacity(partition->newest) - partition->newest->size) {
        error = make_run(spool, partition, slot);
        if (error)
            return error;
    }
    struct extent *run = partition->newest;
    uint8_t *end = extent_memory(&spool->arena, run) + run->size;
    if (slot->bytes != end) {
        slot_evict(run);
        memcpy(end, slot->bytes, size);
    }
    return add_batch(spool, partition, run, &admitted, append);
}

enum error spool_append(struct spool *spool, struct partition *partition, const struct batch *batch,
                        struct spool_append *append)
{
    struct spool_slot slot = {.bytes = (uint8_t *)(uintptr_t)batch->bytes.data,
                              .size = (uint32_t)batch->bytes.size};
    return spool_append_received(spool, partition, batch, &slot, append);
}
