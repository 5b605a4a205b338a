// Small batches lie in the journal first, together with their neighbours, and in memory, in runs of
// one partition's. A run is written to its segment as it lies there once it is full, or once the
// journal or the memory must be free for others. What was written so and flushed is settled.
#include <string.h>

#include "storage/log/partitions/partitions.h"

// Something has made room: goes on with what waited for it.
static void go_on(struct partitions *partitions)
{
    settle(partitions);
    journal_wake(partitions->journal);
    journal_poll(partitions->journal);
}

static void run_written(struct device_operation *operation, enum error error)
{
    struct extent *extent = CONTAINER_OF(operation, struct extent, writing);
    struct partitions *partitions = extent->partitions;
    partitions->directory.segments[extent->segment].busy--;
    if (error)
        return journal_fail(partitions->journal, error);
    extent->flush = partitions->settling.flushes_begun + 1;
    go_on(partitions);
}

void run_open(struct partitions *partitions, struct extent *extent)
{
    struct settling *settling = &partitions->settling;
    extent_use(extent);
    extent->partitions = partitions;
    extent->journaled = partitions->journal->position;
    extent->chain = partitions->directory.segments[extent->segment].chain;
    extent->opened_next = NULL;
    if (settling->first)
        settling->last->opened_next = extent;
    else
        settling->first = extent;
    settling->last = extent;
    if (!settling->unclosed)
        settling->unclosed = extent;
}

void extent_write(struct partitions *partitions, struct extent *extent, bool is_awaited)
{
    uint8_t *memory = extent_memory(&partitions->arena, extent);
    uint32_t whole = (uint32_t)round_up_u64(extent->size, DEVICE_BLOCK);
    memset(memory + extent->size, 0, whole - extent->size);
    struct device_write write = {
        .offset = segment_offset(partitions->layout, extent->segment) + extent->at,
        .memory = memory,
        .size = whole,
    };
    partitions->directory.segments[extent->segment].busy++;
    device_write(partitions->device, &write, is_awaited, &extent->writing);
}

void run_close(struct partitions *partitions, struct partition *partition)
{
    CHECK(partition->open);
    partition->open = false;
    slot_evict(partition->newest);
    partition->newest->writing.done = run_written;
    extent_write(partitions, partition->newest, false);
}

static void flushed(struct device_operation *operation, enum error error)
{
    struct partitions *partitions = CONTAINER_OF(operation, struct partitions, settling.flush);
    if (error)
        return journal_fail(partitions->journal, error);
    partitions->settling.flushes_done = partitions->settling.flushes_begun;
    partitions->settling.pressed = false;
    go_on(partitions);
}

static void forget_settled(struct settling *settling)
{
    struct extent *extent;
    while ((extent = settling->first) && extent->flush > 0 &&
           extent->flush <= settling->flushes_done) {
        if (settling->unclosed == extent)
            settling->unclosed = extent->opened_next;
        settling->first = extent->opened_next;
        extent_release(extent);
    }
}

static void close_before(struct partitions *partitions, uint64_t horizon)
{
    struct extent *extent;
    while ((extent = partitions->settling.unclosed) && extent->journaled < horizon) {
        partitions->settling.unclosed = extent->opened_next;
        if (extent->partition && extent->partition->open && extent->partition->newest == extent)
            run_close(partitions, extent->partition);
    }
}

void settle(struct partitions *partitions)
{
    struct settling *settling = &partitions->settling;
    uint64_t half = partitions->layout->journal_size / 2;
    uint64_t horizon =
        settling->pressed ? UINT64_MAX : MAX(partitions->journal->position, half) - half;
    if (partitions->journal->failed)
        return;
    close_before(partitions, horizon);
    forget_settled(settling);
    const struct extent *first = settling->first;
    journal_keep_from(partitions->journal,
                      first ? first->journaled : partitions->journal->position);
    if (first && first->flush > 0 && first->journaled < horizon &&
        settling->flushes_begun == settling->flushes_done) {
        settling->flushes_begun++;
        settling->flush.done = flushed;
        device_flush(partitions->device, &settling->flush);
    }
}

void settle_all(struct partitions *partitions)
{
    partitions->settling.pressed = true;
    settle(partitions);
}

struct extent *partitions_reserve(struct partitions *partitions, uint32_t size, uint8_t **memory)
{
    struct extent *extent = extents_take(&partitions->arena, size);
    if (extent)
        *memory = extent_memory(&partitions->arena, extent);
    else
        settle_all(partitions);
    return extent;
}

void partitions_release(struct extent *extent)
{
    extent_release(extent);
}
