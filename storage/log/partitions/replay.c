// Opening: the newest snapshot says what there was, the journal what came after it and what is not
// in segments yet. All of that is brought to its segments, so that the log begins with an empty
// journal; nothing is overwritten before, so a crash meanwhile costs nothing. How long it takes
// depends on the journal's size, never on the log's.
//
// A frame that is missing although the journal went on behind it was lost before it lasted, or it
// is rot: a later frame knows how far all had been flushed. Either way, what follows is kept,
// except for frames that may have overtaken it.
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/os/pages.h"
#include "storage/log/now.h"
#include "storage/log/spool_priv.h"
#include "storage/log/strangers.h"
#include "storage/record/batch.h"

#define WRITES    32u
#define RUN_BYTES (512u << 10) // at least those of a run

struct recovery {
    struct spool *spool;
    uint8_t *journal;            // what lies on the disk; owned
    const struct frame **frames; // in the order in which they were written; owned
    uint32_t frame_count;
    uint64_t flushed;  // as the last frame on the disk says
    uint64_t snapshot; // the position of the one that was read
    // Batches that the journal holds, which may not be in their segments yet; owned.
    const struct entry_batch **held;
    uint32_t held_count;
    const struct entry_batch **known; // these and those that were written there at once; owned
    uint32_t known_count;
    bool missing, torn;  // frames; before they lasted
    bool has_cut;        // a partition lacks entries, which later ones may refer to
    bool *cut;           // partitions whose last batches are not there, by number; owned
    bool *kept;          // partitions of which a run is left as it is on the disk; owned
    struct wait *writes; // WRITES of them, each with RUN_BYTES of `runs`; owned
    uint8_t *runs;       // owned
};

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
        if (!frame_may_overtake(&recovery->spool->layout, frame->size) ||
            frame->before < recovery->flushed || frame->before < recovery->snapshot)
            break;
        size += frame->size;
        if (i == 0 || recovery->frames[i - 1]->position != frame->before) {
            recovery->frame_count = i;
            dropped = size;
        }
    }
    recovery->spool->figures.unfinished += dropped;
    if (dropped > 0)
        log_warning("log: group commits after an incomplete one dropped: a torn write, or "
                    "corruption of the last writes before a crash",
                    LOG_UINT("bytes", dropped));
}

// All frames that the journal still has, of this round and of the one before.
static enum error find_frames(struct recovery *recovery)
{
    const struct superblock *layout = &recovery->spool->layout;
    uint64_t size = layout->journal_size;
    enum error error =
        read_around_rot(recovery->spool->device, journal_offset(layout), recovery->journal, size);
    for (uint64_t at = 0, next; !error && at < size; at = next) {
        struct span rest = span_of(recovery->journal + at, size - at);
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
    struct spool *spool = recovery->spool;
    uint64_t size = stored->snapshot_size;
    const struct frame *newest = NULL;
    for (uint32_t slot = 0; slot < 2; slot++) {
        uint8_t *memory = spool->snapshots.memory + slot * size;
        enum error error =
            read_around_rot(spool->device, snapshot_offset(stored, slot), memory, size);
        if (error)
            return error;
        const struct frame *frame =
            frame_check(&spool->layout, span_of(memory, size), ((struct frame *)memory)->position);
        if (!frame)
            spool->figures.snapshots_rotten++;
        else if (!newest || frame->position > newest->position ||
                 (frame->position == newest->position && frame->needed > newest->needed)) {
            newest = frame;
            spool->snapshots.slot = !slot;
        }
    }
    if (!newest)
        return ERROR_INVALID;
    recovery->snapshot = newest->position;
    const struct entry *entry;
    for (uint32_t at = 0; (entry = frame_next(newest, &at));) {
        enum error error = directory_apply(&spool->directory, entry, 0);
        if (error)
            return error;
    }
    spool->journal.position = newest->position;
    spool->journal.needed = newest->needed;
    spool->journal.before = newest->before;
    spool->journal.sum_before = newest->sum_before;
    return ERROR_NONE;
}

static void report_cut(struct spool *spool, const struct entry_batch *entry)
{
    const struct partition *partition = &spool->directory.partitions[entry->partition];
    const char *name = partition->topic ? partition->topic->name : "";
    spool->figures.unfinished += entry->size;
    log_warning("log: partition truncated at an incomplete batch: a torn write, or corruption of "
                "the last write before a crash",
                LOG_STRING("topic", name), LOG_UINT("partition", partition->index),
                LOG_UINT("offset", entry->first_offset), LOG_UINT("bytes", entry->size));
}

// A large batch was written to its segment beside the journal's last group, which may have been cut
// short. If it is not there, its place is made zero: who had the segment before may have left one
// that has the same offset.
static enum error check_placed(struct spool *spool, const struct entry_batch *entry, bool *placed)
{
    uint64_t whole = round_up_u64(entry->size, DEVICE_BLOCK);
    uint64_t offset = segment_offset(&spool->layout, entry->segment) + entry->at;
    void *memory;
    enum error error = pages_map(whole, &memory);
    if (error)
        return error;
    bool unreadable;
    error = read_segment_now(spool->device, offset, memory, whole, &unreadable);
    struct cursor cursor = cursor_of(span_of(memory, entry->size));
    struct batch batch;
    *placed = !error && batch_read(&cursor, &batch) == BATCH_OK &&
              memcmp(memory, entry + 1, BATCH_HEADER_SIZE) == 0;
    // A bad sector is no sign of a torn write. The batch and those after it may have been
    // acknowledged, so it stays as a corrupt range, unless another batch is seen in its place.
    if (!error && unreadable)
        *placed = scan_is_unreadable(memory) || memcmp(memory, entry + 1, BATCH_HEADER_SIZE) == 0;
    if (!error && !*placed) {
        report_cut(spool, entry);
        memset(memory, 0, whole);
        error = write_now(spool->device, offset, memory, whole);
    }
    // A torn last sector passes the CRC if the batch ends like the old data in its place. The old
    // data after it would then be read as batches, and could hide the following ones.
    uint8_t *padding = (uint8_t *)memory + entry->size;
    if (!error && !unreadable && !span_is_zero(span_of(padding, whole - entry->size))) {
        memset(padding, 0, whole - entry->size);
        error = write_now(spool->device, offset + whole - DEVICE_BLOCK,
                          (uint8_t *)memory + whole - DEVICE_BLOCK, DEVICE_BLOCK);
    }
    pages_unmap(memory, whole);
    return error;
}

// Where the journal lacks a frame, it may be the one that gave a partition its segment. That may
// hold more than the journal still says, from the last offset that is known on.
static void give_segment(struct directory *directory, const struct entry_batch *batch)
{
    uint64_t offset = directory->partitions[batch->partition].next_offset;
    struct entry_segment entry = {
        .entry = {.size = sizeof(entry), .type = ENTRY_SEGMENT},
        .segment = batch->segment,
        .partition = batch->partition,
        .first_offset = offset,
        .next_offset = offset,
        .mark = batch->mark,
        .unsure = 1,
    };
    directory_apply(directory, &entry.entry, 0);
}

// Where the journal lacks a frame, what it said may be in any partition's newest segment: that is
// as old as it is here, and may have any time.
static void doubt_times(struct spool *spool)
{
    const struct directory *directory = &spool->directory;
    uint64_t now_ms = spool->now_ms();
    for (uint32_t i = 0; i < directory->partition_max; i++) {
        const struct partition *partition = &directory->partitions[i];
        if (partition->segment_count == 0)
            continue;
        uint32_t newest = partition_segment(partition, partition->segment_count - 1);
        struct segment *segment = &directory->segments[newest];
        segment->unsure = 1;
        segment->newest_ms = MAX(segment->newest_ms, now_ms);
    }
}

// What came to a partition after a batch that is not there was not acknowledged either, and goes
// with it: else its producer, who sends all of it again, would be told that the batch comes late.
// A frame that was lost before it lasted had batches only that need not survive a power cut.
static bool is_cut_at(struct recovery *recovery, uint32_t number, uint64_t offset)
{
    if (number >= recovery->spool->layout.partition_max)
        return false;
    const struct partition *partition = &recovery->spool->directory.partitions[number];
    recovery->cut[number] |= recovery->torn && partition->topic &&
                             partition->topic->options.durability != SPOOL_POWER_CUT &&
                             offset > partition->next_offset;
    return recovery->cut[number];
}

static bool is_cut(struct recovery *recovery, const struct entry *entry)
{
    const struct entry_segment *segment = (const struct entry_segment *)entry;
    const struct entry_batch *batch = (const struct entry_batch *)entry;
    const struct entry_partition *deletion = (const struct entry_partition *)entry;
    if (entry->type == ENTRY_SEGMENT && entry->size >= sizeof(*segment))
        return is_cut_at(recovery, segment->partition, segment->first_offset);
    if (entry->type == ENTRY_PARTITION && entry->size >= sizeof(*deletion) && deletion->next_offset)
        return is_cut_at(recovery, deletion->partition, deletion->next_offset);
    return entry->type == ENTRY_BATCH && is_cut_at(recovery, batch->partition, batch->first_offset);
}

// Whether a batch can be where its entry says.
static bool is_sound(const struct superblock *layout, const struct entry_batch *batch)
{
    uint32_t size = batch->size;
    return batch->entry.size >= sizeof(*batch) && batch->segment < layout->segment_count &&
           batch->partition < layout->partition_max && size >= BATCH_HEADER_SIZE &&
           size <= layout->segment_size && batch->at <= layout->segment_size - size &&
           batch->run <= batch->at && batch->run % DEVICE_BLOCK == 0 &&
           batch->entry.size - sizeof(*batch) == (batch->placed ? BATCH_HEADER_SIZE : size) &&
           (!batch->placed || batch->at % DEVICE_BLOCK == 0);
}

// Where the journal lacks frames, one of them may have taken a segment from who had it.
static enum error apply_after_gap(struct directory *directory, const struct entry *entry)
{
    const struct entry_segment *segment = (const struct entry_segment *)entry;
    const struct entry_batch *batch = (const struct entry_batch *)entry;
    if (entry->type == ENTRY_SEGMENT && entry->size >= sizeof(*segment) &&
        segment->segment < directory->segment_count)
        directory_lose(directory, segment->segment);
    if (entry->type == ENTRY_BATCH) {
        const struct partition *owner = directory->segments[batch->segment].partition;
        if (owner && (partition_number(directory, owner) != batch->partition ||
                      directory->segments[batch->segment].mark != batch->mark))
            directory_lose(directory, batch->segment);
        give_segment(directory, batch);
    }
    enum error error = directory_apply(directory, entry, 0);
    return error == ERROR_INVALID ? ERROR_NONE : error;
}

// A large batch of the last groups may not have got to its place.
static enum error find_placed(struct recovery *recovery, const struct frame *frame,
                              const struct entry_batch *batch, bool *placed)
{
    *placed = true;
    if (!batch->placed || frame->position < recovery->flushed)
        return ERROR_NONE;
    enum error error = check_placed(recovery->spool, batch, placed);
    recovery->cut[batch->partition] |= !error && !*placed;
    recovery->has_cut |= !error && !*placed;
    return error;
}

static enum error apply(struct recovery *recovery, const struct frame *frame,
                        const struct entry *entry)
{
    struct spool *spool = recovery->spool;
    const struct entry_batch *batch = (const struct entry_batch *)entry;
    bool is_batch = entry->type == ENTRY_BATCH, placed = true;
    if (is_batch && !is_sound(&spool->layout, batch))
        return ERROR_INVALID;
    if (is_cut(recovery, entry))
        return ERROR_NONE;
    if (is_batch)
        recovery->known[recovery->known_count++] = batch;
    if (is_batch && !batch->placed)
        recovery->held[recovery->held_count++] = batch;
    if (frame->position < recovery->snapshot)
        return ERROR_NONE;
    enum error error = is_batch ? find_placed(recovery, frame, batch, &placed) : ERROR_NONE;
    if (error || !placed)
        return error;
    error = directory_apply(&spool->directory, entry, 0);
    bool is_incomplete = recovery->missing || recovery->has_cut;
    return error == ERROR_INVALID && is_incomplete ? apply_after_gap(&spool->directory, entry)
                                                   : error;
}

// Says what a gap in the journal means.
static void report_missing(struct recovery *recovery, uint64_t from, uint64_t until)
{
    struct spool_figures *figures = &recovery->spool->figures;
    // Before the snapshot, an earlier start may have left a gap that dropped frames do not know of.
    const struct frame *last = recovery->frames[recovery->frame_count - 1];
    bool lasted = from < (from < recovery->snapshot ? last->flushed : recovery->flushed);
    recovery->missing = true;
    doubt_times(recovery->spool);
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
    const struct superblock *layout = &recovery->spool->layout;
    for (uint32_t i = 0; i < 2; i++) {
        const struct frame *frame =
            (const struct frame *)(recovery->journal + end % layout->journal_size);
        if (frame->magic == FORMAT_FRAME && frame->name == layout->name && frame->position == end) {
            recovery->spool->figures.unfinished += frame->size;
            log_warning("log: incomplete last group commit dropped: a torn write, or corruption of "
                        "the last write before a crash",
                        LOG_UINT("position", end), LOG_UINT("bytes", frame->size));
        }
        end = round_up_u64(end, layout->journal_size);
    }
}

static enum error apply_frames(struct recovery *recovery)
{
    struct journal *journal = &recovery->spool->journal;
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
        const struct entry *entry;
        for (uint32_t at = 0; (entry = frame_next(frame, &at));) {
            enum error error = apply(recovery, frame, entry);
            if (error)
                return error;
        }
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
    struct spool *spool = recovery->spool;
    enum error error = ERROR_NONE;
    for (uint64_t at = 0; at < spool->layout.journal_size && !error; at += DEVICE_BLOCK) {
        uint8_t *block = recovery->journal + at;
        const struct frame *frame = (const struct frame *)block;
        if (frame->magic != FORMAT_FRAME || frame->name != spool->layout.name ||
            frame->position < spool->journal.position ||
            frame->position % spool->layout.journal_size != at)
            continue;
        memset(block, 0, DEVICE_BLOCK);
        error = write_now(spool->device, journal_offset(&spool->layout) + at, block, DEVICE_BLOCK);
    }
    return error;
}

static int by_place(const void *a, const void *b)
{
    const struct entry_batch *one = *(const struct entry_batch *const *)a;
    const struct entry_batch *other = *(const struct entry_batch *const *)b;
    if (one->segment != other->segment)
        return one->segment < other->segment ? -1 : 1;
    if (one->at != other->at)
        return one->at < other->at ? -1 : 1;
    return one->first_offset < other->first_offset ? -1 : one->first_offset > other->first_offset;
}

// Whether the batch still belongs where it says: its segment may be used anew by now.
static bool is_current(const struct directory *directory, const struct entry_batch *batch)
{
    const struct segment *segment = &directory->segments[batch->segment];
    return segment->partition && segment->mark == batch->mark;
}

// Waits until a write has ended, and returns its number.
static enum error find_write(struct recovery *recovery, uint32_t *free)
{
    for (;;) {
        for (*free = 0; *free < WRITES; (*free)++)
            if (recovery->writes[*free].ended)
                return recovery->writes[*free].error;
        device_wait(recovery->spool->device);
    }
}

// Writes a run of batches to its segment, closed up where one is missing.
static enum error write_run(struct recovery *recovery, const struct entry_batch **batches,
                            uint32_t count)
{
    struct spool *spool = recovery->spool;
    const struct entry_batch *last = batches[count - 1];
    uint64_t whole = round_up_u64(last->at + last->size - last->run, DEVICE_BLOCK);
    uint32_t number, used = 0;
    enum error error = find_write(recovery, &number);
    if (error || whole > RUN_BYTES)
        return error ? error : ERROR_INVALID;
    uint8_t *memory = recovery->runs + (size_t)number * RUN_BYTES;
    for (uint32_t i = 0; i < count; i++) {
        if (batches[i]->size > whole - used)
            return ERROR_INVALID;
        memcpy(memory + used, batches[i] + 1, batches[i]->size);
        used += batches[i]->size;
    }
    memset(memory + used, 0, whole - used);
    struct device_write write = {
        .offset = segment_offset(&spool->layout, last->segment) + last->run,
        .memory = memory,
        .size = (uint32_t)whole,
    };
    write_soon(spool->device, &write, &recovery->writes[number]);
    spool->figures.recovered += count;
    return ERROR_NONE;
}

static enum error is_written(struct spool *spool, const struct entry_batch *batch, bool *written)
{
    uint32_t from = batch->at / DEVICE_BLOCK * DEVICE_BLOCK;
    uint64_t whole = round_up_u64(batch->at + batch->size - from, DEVICE_BLOCK);
    uint64_t offset = segment_offset(&spool->layout, batch->segment) + from;
    void *memory;
    enum error error = pages_map(whole, &memory);
    if (error)
        return error;
    bool unreadable;
    error = read_segment_now(spool->device, offset, memory, whole, &unreadable);
    *written = !error && memcmp((uint8_t *)memory + batch->at - from, batch + 1, batch->size) == 0;
    pages_unmap(memory, whole);
    return error;
}

// A run whose beginning the journal no longer needed is in its segment. So it is where the journal
// lost the beginning, unless it was not written yet.
static enum error bring_run(struct recovery *recovery, const struct entry_batch **batches,
                            uint32_t count)
{
    bool written = batches[0]->at != batches[0]->run;
    if (written && recovery->missing) {
        enum error error = is_written(recovery->spool, batches[0], &written);
        if (error)
            return error;
    }
    recovery->kept[batches[0]->partition] |= written;
    return written ? ERROR_NONE : write_run(recovery, batches, count);
}

// A run may have got to its segment with batches that never lasted in the journal. Behind the last
// one that did, they would be read in place of those that get their offsets next.
static enum error clear_end(struct spool *spool, const struct partition *partition)
{
    uint32_t newest = partition_segment(partition, partition->segment_count - 1);
    uint32_t used = spool->directory.segments[newest].used, within = used % DEVICE_BLOCK;
    uint64_t offset = segment_offset(&spool->layout, newest) + used - within;
    void *memory;
    if (within == 0)
        return ERROR_NONE;
    enum error error = pages_map(DEVICE_BLOCK, &memory);
    if (error)
        return error;
    bool unreadable;
    error = read_segment_now(spool->device, offset, memory, DEVICE_BLOCK, &unreadable);
    uint8_t *end = (uint8_t *)memory + within;
    if (!error && !unreadable && !span_is_zero(span_of(end, DEVICE_BLOCK - within))) {
        memset(end, 0, DEVICE_BLOCK - within);
        error = write_now(spool->device, offset, memory, DEVICE_BLOCK);
    }
    pages_unmap(memory, DEVICE_BLOCK);
    return error;
}

static enum error clear_ends(struct recovery *recovery)
{
    const struct directory *directory = &recovery->spool->directory;
    enum error error = ERROR_NONE;
    for (uint32_t i = 0; i < directory->partition_max && !error; i++)
        if ((recovery->kept[i] || recovery->missing) && directory->partitions[i].segment_count > 0)
            error = clear_end(recovery->spool, &directory->partitions[i]);
    return error;
}

// Leaves out those that belong nowhere any more, and sorts the others. Returns how many there are.
static uint32_t find_current(const struct directory *directory, const struct entry_batch **batches,
                             uint32_t count)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < count; i++)
        if (is_current(directory, batches[i]))
            batches[kept++] = batches[i];
    qsort(batches, kept, sizeof(*batches), by_place);
    return kept;
}

static enum error disown_all_strangers(struct recovery *recovery)
{
    const struct directory *directory = &recovery->spool->directory;
    uint32_t count = find_current(directory, recovery->known, recovery->known_count), end = 0;
    enum error error = ERROR_NONE;
    for (uint32_t i = 0; i < directory->segment_count && !error; i++) {
        uint32_t first = end;
        while (end < count && recovery->known[end]->segment == i)
            end++;
        error = disown_strangers(recovery->spool, i, recovery->known + first, end - first);
    }
    return error;
}

static enum error bring_runs(struct recovery *recovery)
{
    const struct entry_batch **held = recovery->held;
    enum error error = ERROR_NONE;
    recovery->held_count = find_current(&recovery->spool->directory, held, recovery->held_count);
    for (uint32_t i = 0, end; i < recovery->held_count && !error; i = end) {
        for (end = i + 1; end < recovery->held_count && held[end]->segment == held[i]->segment &&
                          held[end]->run == held[i]->run;)
            end++;
        error = bring_run(recovery, &held[i], end - i);
    }
    for (uint32_t i = 0; i < WRITES; i++) {
        enum error failed = wait_for(recovery->spool->device, &recovery->writes[i]);
        error = error ? error : failed;
    }
    error = error ? error : clear_ends(recovery);
    if (!error && recovery->missing)
        error = disown_all_strangers(recovery);
    return error ? error : flush_now(recovery->spool->device);
}

// What an index says of a segment that goes on may be of batches that were never acknowledged.
static void forget_indexes(struct directory *directory)
{
    for (uint32_t i = 0; i < directory->partition_max; i++) {
        const struct partition *partition = &directory->partitions[i];
        if (partition->segment_count > 0)
            directory->segments[partition_segment(partition, partition->segment_count - 1)].mark =
                segment_mark();
    }
}

// Both say the same at first: the older one must be enough, too. The one from which the log was
// opened goes last, since the other one may be rotten.
enum error snapshots_make(struct spool *spool)
{
    struct snapshots *snapshots = &spool->snapshots;
    uint64_t position = spool->journal.position;
    uint32_t size = snapshot_describe(spool, position);
    // Only a damaged journal describes more topics than spool_check_topic() admits.
    bool fits = spool->directory.topic_bytes <= layout_topic_bytes(&spool->layout);
    enum error error = fits ? ERROR_NONE : ERROR_INVALID;
    for (uint32_t i = 0; i < 2 && !error; i++) {
        uint64_t offset = snapshot_offset(&spool->layout, i ? !snapshots->slot : snapshots->slot);
        error = write_now(spool->device, offset, snapshots->memory, size);
        if (!error)
            error = flush_now(spool->device);
    }
    snapshots->newest = snapshots->older = position;
    spool->journal.released = spool->journal.needed;
    spool->journal.needed = spool->journal.flushed = position;
    spool->journal.sealed = spool->journal.announced = position;
    return error;
}

static void fini(struct recovery *recovery)
{
    uint64_t size = recovery->spool->layout.journal_size;
    pages_unmap(recovery->journal, size);
    pages_unmap(recovery->runs, WRITES * RUN_BYTES);
    free(recovery->frames);
    free(recovery->held);
    free(recovery->known);
    free(recovery->cut);
    free(recovery->kept);
    free(recovery->writes);
}

static enum error init(struct recovery *recovery, struct spool *spool)
{
    uint64_t size = spool->layout.journal_size;
    *recovery = (struct recovery){
        .spool = spool,
        .frames = calloc(size / DEVICE_BLOCK, sizeof(*recovery->frames)),
        .held = calloc(size / sizeof(struct entry_batch), sizeof(*recovery->held)),
        .known = calloc(size / sizeof(struct entry_batch), sizeof(*recovery->known)),
        .cut = calloc(spool->layout.partition_max, sizeof(*recovery->cut)),
        .kept = calloc(spool->layout.partition_max, sizeof(*recovery->kept)),
        .writes = calloc(WRITES, sizeof(*recovery->writes)),
    };
    if (!recovery->frames || !recovery->held || !recovery->known || !recovery->cut ||
        !recovery->kept || !recovery->writes)
        return ERROR_NO_MEMORY;
    for (uint32_t i = 0; i < WRITES; i++)
        recovery->writes[i].ended = true;
    enum error error = pages_map(size, (void **)&recovery->journal);
    return error ? error : pages_map(WRITES * RUN_BYTES, (void **)&recovery->runs);
}

enum error spool_recover(struct spool *spool, const struct superblock *stored)
{
    struct recovery recovery;
    enum error error = init(&recovery, spool);
    if (!error)
        error = read_snapshot(&recovery, stored);
    if (!error)
        error = find_frames(&recovery);
    if (!error)
        error = apply_frames(&recovery);
    if (!error)
        error = erase_torn_frames(&recovery);
    if (!error)
        error = bring_runs(&recovery);
    fini(&recovery);
    forget_indexes(&spool->directory);
    directory_find_free(&spool->directory);
    return error ? error : snapshots_make(spool);
}
