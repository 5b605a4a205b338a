#include "storage/log/journal/recover.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/os/pages.h"
#include "storage/log/journal/now.h"

static int by_position(const void *a, const void *b)
{
    uint64_t one = (*(const struct frame *const *)a)->position;
    uint64_t other = (*(const struct frame *const *)b)->position;
    return one < other ? -1 : one > other;
}

// A frame that an earlier start did not find may be there again, where the journal has gone on
// without it. Then it needs more than the one before it, or the next one names another sum.
static void drop_stale(struct recovery *recovery)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < recovery->frame_count; i++) {
        const struct frame *frame = recovery->frames[i];
        const struct frame *before = kept > 0 ? recovery->frames[kept - 1] : NULL;
        if (before && frame->needed < before->needed)
            continue;
        if (before && frame->before == before->position && frame->sum_before != before->sum)
            kept--;
        recovery->frames[kept++] = frame;
    }
    recovery->frame_count = kept;
}

// The last frames may have been in flight together. If one of them is torn, those after it were not
// acknowledged, and may depend on it. A small frame proves that all before it had been written.
static void drop_overtaking(struct recovery *recovery)
{
    const uint32_t count = recovery->frame_count;
    uint64_t size = 0, dropped = 0;
    for (uint32_t i = count; i-- > 0 && count - i < FORMAT_FRAMES_IN_FLIGHT;) {
        const struct frame *frame = recovery->frames[i];
        if (!frame_may_overtake(&recovery->journal->layout, frame->size) ||
            frame->before < recovery->flushed || frame->before < recovery->snapshot)
            break;
        size += frame->size;
        if (i == 0 || recovery->frames[i - 1]->position != frame->before) {
            recovery->frame_count = i;
            dropped = size;
        }
    }
    recovery->journal->figures.unfinished += dropped;
    if (dropped > 0)
        log_warning("log: group commits after an incomplete one dropped: a torn write, or "
                    "corruption of the last writes before a crash",
                    LOG_UINT("bytes", dropped));
}

// All frames that the journal still has, of this round and of the one before.
static enum error find_frames(struct recovery *recovery)
{
    const struct superblock *layout = &recovery->journal->layout;
    uint64_t size = layout->journal_size;
    enum error error =
        read_around_rot(recovery->journal->device, journal_offset(layout), recovery->bytes, size);
    for (uint64_t at = 0, next; !error && at < size; at = next) {
        struct span rest = span_of(recovery->bytes + at, size - at);
        const struct frame *frame = (const struct frame *)rest.data;
        next = at + DEVICE_BLOCK;
        if (frame->position % size != at || !frame_check(layout, rest, frame->position))
            continue;
        recovery->frames[recovery->frame_count++] = frame;
        next = at + round_up_u64(frame->size, DEVICE_BLOCK);
    }
    qsort(recovery->frames, recovery->frame_count, sizeof(*recovery->frames), by_position);
    drop_stale(recovery);
    if (recovery->frame_count > 0)
        recovery->flushed = recovery->frames[recovery->frame_count - 1]->flushed;
    drop_overtaking(recovery);
    return error;
}

// Reads the newer snapshot that holds.
static enum error read_snapshot(struct recovery *recovery, const struct superblock *stored)
{
    struct journal *journal = recovery->journal;
    uint64_t size = stored->snapshot_size;
    const struct frame *newest = NULL;
    for (uint32_t slot = 0; slot < 2; slot++) {
        uint8_t *memory = journal->snapshots.memory + slot * size;
        enum error error =
            read_around_rot(journal->device, snapshot_offset(stored, slot), memory, size);
        if (error)
            return error;
        const struct frame *frame = frame_check(&journal->layout, span_of(memory, size),
                                                ((struct frame *)memory)->position);
        if (!frame)
            journal->figures.snapshots_rotten++;
        else if (!newest || frame->position > newest->position ||
                 (frame->position == newest->position && frame->needed > newest->needed)) {
            newest = frame;
            journal->snapshots.slot = !slot;
        }
    }
    if (!newest)
        return ERROR_INVALID;
    recovery->snapshot = newest->position;
    journal->position = newest->position;
    journal->needed = newest->needed;
    journal->before = newest->before;
    journal->sum_before = newest->sum_before;
    return recovery->apply(recovery, newest, true);
}

// Says what a gap in the journal means.
static void report_missing(struct recovery *recovery, uint64_t from, uint64_t until)
{
    struct store_figures *figures = &recovery->journal->figures;
    // Before the snapshot, an earlier start may have left a gap that dropped frames do not know of.
    const struct frame *last = recovery->frames[recovery->frame_count - 1];
    bool lasted = from < (from < recovery->snapshot ? last->flushed : recovery->flushed);
    recovery->missing = true;
    recovery->apply(recovery, NULL, false);
    recovery->torn |= !lasted;
    *(lasted ? &figures->journal_rotten : &figures->unfinished) += until - from;
    log_warning(lasted
                    ? "log: part of the journal is corrupt: acknowledged records are lost"
                    : "log: torn write in the journal: records that were not flushed are dropped",
                LOG_UINT("position", from), LOG_UINT("bytes", until - from));
}

// The last group of all was never acknowledged if it is cut short; if it rotted, it looks the same.
static void report_end(struct recovery *recovery, uint64_t end)
{
    const struct superblock *layout = &recovery->journal->layout;
    for (uint32_t i = 0; i < 2; i++) {
        const struct frame *frame =
            (const struct frame *)(recovery->bytes + end % layout->journal_size);
        if (frame->magic == FORMAT_FRAME && frame->name == layout->name && frame->position == end) {
            recovery->journal->figures.unfinished += frame->size;
            log_warning("log: incomplete last group commit dropped: a torn write, or corruption of "
                        "the last write before a crash",
                        LOG_UINT("position", end), LOG_UINT("bytes", frame->size));
        }
        end = round_up_u64(end, layout->journal_size);
    }
}

static enum error apply_frames(struct recovery *recovery)
{
    struct journal *journal = recovery->journal;
    if (recovery->frame_count == 0)
        return ERROR_NONE;
    journal->needed = MAX(journal->needed, recovery->frames[recovery->frame_count - 1]->needed);
    uint64_t needed = journal->needed, end = needed;
    const struct frame *before = NULL;
    for (uint32_t i = 0; i < recovery->frame_count; i++) {
        const struct frame *frame = recovery->frames[i];
        if (frame->position < needed)
            continue;
        if (frame->before >= needed && (!before || frame->before != before->position))
            report_missing(recovery, end, frame->position);
        enum error error = recovery->apply(recovery, frame, false);
        if (error)
            return error;
        before = frame;
        end = frame->position + round_up_u64(frame->size, DEVICE_BLOCK);
    }
    report_end(recovery, end);
    if (before && end > journal->position) {
        journal->position = end;
        journal->before = before->position;
        journal->sum_before = before->sum;
    }
    if (journal->position < recovery->flushed) // according to a frame that was dropped
        report_missing(recovery, journal->position, recovery->flushed);
    return ERROR_NONE;
}

// Erases the headers of torn frames after the journal's end. A new frame in the same place often
// has the same batches. If it is torn too, its sectors could complete the old frame, which would
// then contradict the new snapshots.
static enum error erase_torn_frames(struct recovery *recovery)
{
    struct journal *journal = recovery->journal;
    enum error error = ERROR_NONE;
    for (uint64_t at = 0; at < journal->layout.journal_size && !error; at += DEVICE_BLOCK) {
        uint8_t *block = recovery->bytes + at;
        const struct frame *frame = (const struct frame *)block;
        if (frame->magic != FORMAT_FRAME || frame->name != journal->layout.name ||
            frame->position < journal->position ||
            frame->position % journal->layout.journal_size != at)
            continue;
        memset(block, 0, DEVICE_BLOCK);
        error =
            write_now(journal->device, journal_offset(&journal->layout) + at, block, DEVICE_BLOCK);
    }
    return error;
}

enum error recovery_run(struct recovery *recovery, const struct superblock *stored)
{
    uint64_t size = recovery->journal->layout.journal_size;
    recovery->frames = calloc(size / DEVICE_BLOCK, sizeof(*recovery->frames));
    if (!recovery->frames || pages_map(size, (void **)&recovery->bytes))
        return ERROR_NO_MEMORY;
    enum error error = read_snapshot(recovery, stored);
    if (!error)
        error = find_frames(recovery);
    if (!error)
        error = apply_frames(recovery);
    return error ? error : erase_torn_frames(recovery);
}

void recovery_fini(struct recovery *recovery)
{
    pages_unmap(recovery->bytes, recovery->journal->layout.journal_size);
    free(recovery->frames);
}
