// Small batches lie in the journal first, together with their neighbours, and in memory, in runs of
// one partition's. A run is written to its segment as it lies there once it is full, or once the
// journal or the memory must be free for others. What was written so and flushed is settled.
#include <string.h>

#include "storage/log/spool_priv.h"

// Something has made room: goes on with what waited for it.
static void go_on(struct spool *spool)
{
    settle(spool);
    waiters_call(&spool->wanting_room, ERROR_NONE);
    spool_submit(spool);
}

static void run_written(struct device_operation *operation, enum error error)
{
    struct extent *extent =
        (struct extent *)((uint8_t *)operation - offsetof(struct extent, writing));
    struct spool *spool = extent->spool;
    spool->directory.segments[extent->segment].busy--;
    if (error)
        return spool_fail(spool, error);
    extent->flush = spool->settling.flushes_begun + 1;
    go_on(spool);
}

void run_open(struct spool *spool, struct extent *extent)
{
    struct settling *settling = &spool->settling;
    extent_use(extent);
    extent->spool = spool;
    extent->journaled = spool->journal.position;
    extent->chain = spool->directory.segments[extent->segment].chain;
    extent->opened_next = NULL;
    if (settling->first)
        settling->last->opened_next = extent;
    else
        settling->first = extent;
    settling->last = extent;
    if (!settling->unclosed)
        settling->unclosed = extent;
}

void run_close(struct spool *spool, struct partition *partition)
{
    struct extent *extent = partition->newest;
    uint8_t *memory = extent_memory(&spool->arena, extent);
    uint32_t whole = (uint32_t)round_up_u64(extent->size, DEVICE_BLOCK);
    CHECK(partition->open);
    partition->open = false;
    slot_evict(extent);
    memset(memory + extent->size, 0, whole - extent->size);
    struct device_write write = {
        .offset = segment_offset(&spool->layout, extent->segment) + extent->at,
        .memory = memory,
        .size = whole,
    };
    extent->writing.done = run_written;
    spool->directory.segments[extent->segment].busy++;
    device_write(spool->device, &write, false, &extent->writing);
}

static void flushed(struct device_operation *operation, enum error error)
{
    struct spool *spool = spool_of(operation, settling.flush);
    if (error)
        return spool_fail(spool, error);
    spool->settling.flushes_done = spool->settling.flushes_begun;
    spool->settling.pressed = false;
    go_on(spool);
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

static void close_before(struct spool *spool, uint64_t horizon)
{
    struct extent *extent;
    while ((extent = spool->settling.unclosed) && extent->journaled < horizon) {
        spool->settling.unclosed = extent->opened_next;
        if (extent->partition && extent->partition->open && extent->partition->newest == extent)
            run_close(spool, extent->partition);
    }
}

void settle(struct spool *spool)
{
    struct settling *settling = &spool->settling;
    struct journal *journal = &spool->journal;
    uint64_t half = spool->layout.journal_size / 2;
    uint64_t horizon = settling->pressed ? UINT64_MAX : MAX(journal->position, half) - half;
    if (spool->failed)
        return;
    close_before(spool, horizon);
    forget_settled(settling);
    const struct extent *first = settling->first;
    journal->needed = MIN(first ? first->journaled : journal->position, spool->snapshots.older);
    if (first && first->flush > 0 && first->journaled < horizon &&
        settling->flushes_begun == settling->flushes_done) {
        settling->flushes_begun++;
        settling->flush.done = flushed;
        device_flush(spool->device, &settling->flush);
    }
}

void settle_all(struct spool *spool)
{
    spool->settling.pressed = true;
    settle(spool);
}
