// Opening: the newest snapshot says what there was, the journal what came after it and what is not
// in segments yet. All of that is brought to its segments, so that the log begins with an empty
// journal; nothing is overwritten before, so a crash meanwhile costs nothing. How long it takes
// depends on the journal's size, never on the log's.
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/os/pages.h"
#include "storage/log/format/scan.h"
#include "storage/log/journal/now.h"
#include "storage/log/journal/recover.h"
#include "storage/log/partitions/strangers.h"
#include "storage/record/batch.h"

#define WRITES    32u
#define RUN_BYTES (512u << 10) // at least those of a run

struct replay {
    struct recovery recovery; // first
    struct partitions *partitions;
    // Batches that the journal holds, which may not be in their segments yet; owned.
    const struct entry_batch **held;
    uint32_t held_count;
    const struct entry_batch **known; // these and those that were written there at once; owned
    uint32_t known_count;
    bool has_cut;        // a partition lacks entries, which later ones may refer to
    bool *cut;           // partitions whose last batches are not there, by number; owned
    bool *kept;          // partitions of which a run is left as it is on the disk; owned
    struct wait *writes; // WRITES of them, each with RUN_BYTES of `runs`; owned
    uint8_t *runs;       // owned
};

static void report_cut(struct partitions *partitions, const struct entry_batch *entry)
{
    const struct partition *partition = &partitions->directory.partitions[entry->partition];
    const char *name = partition->topic ? partition->topic->name : "";
    partitions->journal->figures.unfinished += entry->size;
    log_warning("log: partition truncated at an incomplete batch: a torn write, or corruption of "
                "the last write before a crash",
                LOG_STRING("topic", name), LOG_UINT("partition", partition->index),
                LOG_UINT("offset", entry->first_offset), LOG_UINT("bytes", entry->size));
}

// A large batch was written to its segment beside the journal's last group, which may have been cut
// short. If it is not there, its place is made zero: who had the segment before may have left one
// that has the same offset.
static enum error check_placed(struct partitions *partitions, const struct entry_batch *entry,
                               bool *placed)
{
    uint64_t whole = round_up_u64(entry->size, DEVICE_BLOCK);
    uint64_t offset = segment_offset(partitions->layout, entry->segment) + entry->at;
    void *memory;
    enum error error = pages_map(whole, &memory);
    if (error)
        return error;
    bool unreadable;
    error = read_segment_now(partitions->device, offset, memory, whole, &unreadable);
    struct cursor cursor = cursor_of(span_of(memory, entry->size));
    struct batch batch;
    *placed = !error && batch_read(&cursor, &batch) == BATCH_OK &&
              memcmp(memory, entry + 1, BATCH_HEADER_SIZE) == 0;
    // A bad sector is no sign of a torn write. The batch and those after it may have been
    // acknowledged, so it stays as a corrupt range, unless another batch is seen in its place.
    if (!error && unreadable)
        *placed = scan_is_unreadable(memory) || memcmp(memory, entry + 1, BATCH_HEADER_SIZE) == 0;
    if (!error && !*placed) {
        report_cut(partitions, entry);
        memset(memory, 0, whole);
        error = write_now(partitions->device, offset, memory, whole);
    }
    // A torn last sector passes the CRC if the batch ends like the old data in its place. The old
    // data after it would then be read as batches, and could hide the following ones.
    uint8_t *padding = (uint8_t *)memory + entry->size;
    if (!error && !unreadable && !span_is_zero(span_of(padding, whole - entry->size))) {
        memset(padding, 0, whole - entry->size);
        error = write_now(partitions->device, offset + whole - DEVICE_BLOCK,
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
static void doubt_times(struct partitions *partitions)
{
    const struct directory *directory = &partitions->directory;
    uint64_t now_ms = partitions->journal->now_ms();
    for (uint32_t i = 0; i < directory->partition_max; i++) {
        const struct partition *partition = &directory->partitions[i];
        if (partition->segment_count == 0)
            continue;
        struct segment *segment = directory_newest(directory, partition);
        segment->unsure = 1;
        segment->newest_ms = MAX(segment->newest_ms, now_ms);
    }
}

// What came to a partition after a batch that is not there was not acknowledged either, and goes
// with it: else its producer, who sends all of it again, would be told that the batch comes late.
// A frame that was lost before it lasted had batches only that need not survive a power cut.
static bool is_cut_at(struct replay *replay, uint32_t number, uint64_t offset)
{
    if (number >= replay->partitions->layout->partition_max)
        return false;
    const struct partition *partition = &replay->partitions->directory.partitions[number];
    replay->cut[number] |= replay->recovery.torn && partition->topic &&
                           partition->topic->options.durability != STORE_POWER_CUT &&
                           offset > partition->next_offset;
    return replay->cut[number];
}

static bool is_cut(struct replay *replay, const struct entry *entry)
{
    const struct entry_segment *segment = (const struct entry_segment *)entry;
    const struct entry_batch *batch = (const struct entry_batch *)entry;
    const struct entry_partition *deletion = (const struct entry_partition *)entry;
    if (entry->type == ENTRY_SEGMENT && entry->size >= sizeof(*segment))
        return is_cut_at(replay, segment->partition, segment->first_offset);
    if (entry->type == ENTRY_PARTITION && entry->size >= sizeof(*deletion) && deletion->next_offset)
        return is_cut_at(replay, deletion->partition, deletion->next_offset);
    return entry->type == ENTRY_BATCH && is_cut_at(replay, batch->partition, batch->first_offset);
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
static enum error find_placed(struct replay *replay, const struct frame *frame,
                              const struct entry_batch *batch, bool *placed)
{
    *placed = true;
    if (!batch->placed || frame->position < replay->recovery.flushed)
        return ERROR_NONE;
    enum error error = check_placed(replay->partitions, batch, placed);
    replay->cut[batch->partition] |= !error && !*placed;
    replay->has_cut |= !error && !*placed;
    return error;
}

static enum error apply(struct replay *replay, const struct frame *frame, const struct entry *entry)
{
    struct partitions *partitions = replay->partitions;
    const struct entry_batch *batch = (const struct entry_batch *)entry;
    bool is_batch = entry->type == ENTRY_BATCH, placed = true;
    if (is_batch && !is_sound(partitions->layout, batch))
        return ERROR_INVALID;
    if (is_cut(replay, entry))
        return ERROR_NONE;
    if (is_batch)
        replay->known[replay->known_count++] = batch;
    if (is_batch && !batch->placed)
        replay->held[replay->held_count++] = batch;
    if (frame->position < replay->recovery.snapshot)
        return ERROR_NONE;
    enum error error = is_batch ? find_placed(replay, frame, batch, &placed) : ERROR_NONE;
    if (error || !placed)
        return error;
    error = directory_apply(&partitions->directory, entry, 0);
    bool is_incomplete = replay->recovery.missing || replay->has_cut;
    return error == ERROR_INVALID && is_incomplete ? apply_after_gap(&partitions->directory, entry)
                                                   : error;
}

static enum error apply_frame(struct recovery *recovery, const struct frame *frame,
                              bool is_snapshot)
{
    struct replay *replay = (struct replay *)recovery;
    const struct entry *entry;
    enum error error = ERROR_NONE;
    if (!frame)
        doubt_times(replay->partitions);
    for (uint32_t at = 0; frame && !error && (entry = frame_next(frame, &at));)
        error = is_snapshot ? directory_apply(&replay->partitions->directory, entry, 0)
                            : apply(replay, frame, entry);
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
static enum error find_write(struct replay *replay, uint32_t *free)
{
    for (;;) {
        for (*free = 0; *free < WRITES; (*free)++)
            if (replay->writes[*free].ended)
                return replay->writes[*free].error;
        device_wait(replay->partitions->device);
    }
}

// Writes a run of batches to its segment, closed up where one is missing.
static enum error write_run(struct replay *replay, const struct entry_batch **batches,
                            uint32_t count)
{
    struct partitions *partitions = replay->partitions;
    const struct entry_batch *last = batches[count - 1];
    uint64_t whole = round_up_u64(last->at + last->size - last->run, DEVICE_BLOCK);
    uint32_t number, used = 0;
    enum error error = find_write(replay, &number);
    if (error || whole > RUN_BYTES)
        return error ? error : ERROR_INVALID;
    uint8_t *memory = replay->runs + (size_t)number * RUN_BYTES;
    for (uint32_t i = 0; i < count; i++) {
        if (batches[i]->size > whole - used)
            return ERROR_INVALID;
        memcpy(memory + used, batches[i] + 1, batches[i]->size);
        used += batches[i]->size;
    }
    memset(memory + used, 0, whole - used);
    struct device_write write = {
        .offset = segment_offset(partitions->layout, last->segment) + last->run,
        .memory = memory,
        .size = (uint32_t)whole,
    };
    write_soon(partitions->device, &write, &replay->writes[number]);
    partitions->journal->figures.recovered += count;
    return ERROR_NONE;
}

static enum error is_written(struct partitions *partitions, const struct entry_batch *batch,
                             bool *written)
{
    uint32_t from = batch->at / DEVICE_BLOCK * DEVICE_BLOCK;
    uint64_t whole = round_up_u64(batch->at + batch->size - from, DEVICE_BLOCK);
    uint64_t offset = segment_offset(partitions->layout, batch->segment) + from;
    void *memory;
    enum error error = pages_map(whole, &memory);
    if (error)
        return error;
    bool unreadable;
    error = read_segment_now(partitions->device, offset, memory, whole, &unreadable);
    *written = !error && memcmp((uint8_t *)memory + batch->at - from, batch + 1, batch->size) == 0;
    pages_unmap(memory, whole);
    return error;
}

// A run whose beginning the journal no longer needed is in its segment. So it is where the journal
// lost the beginning, unless it was not written yet.
static enum error bring_run(struct replay *replay, const struct entry_batch **batches,
                            uint32_t count)
{
    bool written = batches[0]->at != batches[0]->run;
    if (written && replay->recovery.missing) {
        enum error error = is_written(replay->partitions, batches[0], &written);
        if (error)
            return error;
    }
    replay->kept[batches[0]->partition] |= written;
    return written ? ERROR_NONE : write_run(replay, batches, count);
}

// A run may have got to its segment with batches that never lasted in the journal. Behind the last
// one that did, they would be read in place of those that get their offsets next.
static enum error clear_end(struct partitions *partitions, const struct partition *partition)
{
    uint32_t newest = partition_segment(partition, partition->segment_count - 1);
    uint32_t used = partitions->directory.segments[newest].used, within = used % DEVICE_BLOCK;
    uint64_t offset = segment_offset(partitions->layout, newest) + used - within;
    void *memory;
    if (within == 0)
        return ERROR_NONE;
    enum error error = pages_map(DEVICE_BLOCK, &memory);
    if (error)
        return error;
    bool unreadable;
    error = read_segment_now(partitions->device, offset, memory, DEVICE_BLOCK, &unreadable);
    uint8_t *end = (uint8_t *)memory + within;
    if (!error && !unreadable && !span_is_zero(span_of(end, DEVICE_BLOCK - within))) {
        memset(end, 0, DEVICE_BLOCK - within);
        error = write_now(partitions->device, offset, memory, DEVICE_BLOCK);
    }
    pages_unmap(memory, DEVICE_BLOCK);
    return error;
}

static enum error clear_ends(struct replay *replay)
{
    const struct directory *directory = &replay->partitions->directory;
    enum error error = ERROR_NONE;
    for (uint32_t i = 0; i < directory->partition_max && !error; i++)
        if ((replay->kept[i] || replay->recovery.missing) &&
            directory->partitions[i].segment_count > 0)
            error = clear_end(replay->partitions, &directory->partitions[i]);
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
    qsort(batches, kept, sizeof(const struct entry_batch *), by_place);
    return kept;
}

static enum error disown_all_strangers(struct replay *replay)
{
    const struct directory *directory = &replay->partitions->directory;
    uint32_t count = find_current(directory, replay->known, replay->known_count), end = 0;
    enum error error = ERROR_NONE;
    for (uint32_t i = 0; i < directory->segment_count && !error; i++) {
        uint32_t first = end;
        while (end < count && replay->known[end]->segment == i)
            end++;
        error = disown_strangers(replay->partitions, i, replay->known + first, end - first);
    }
    return error;
}

static enum error bring_runs(struct replay *replay)
{
    const struct entry_batch **held = replay->held;
    enum error error = ERROR_NONE;
    replay->held_count = find_current(&replay->partitions->directory, held, replay->held_count);
    for (uint32_t i = 0, end; i < replay->held_count && !error; i = end) {
        for (end = i + 1; end < replay->held_count && held[end]->segment == held[i]->segment &&
                          held[end]->run == held[i]->run;)
            end++;
        error = bring_run(replay, &held[i], end - i);
    }
    for (uint32_t i = 0; i < WRITES; i++) {
        enum error failed = wait_for(replay->partitions->device, &replay->writes[i]);
        error = error ? error : failed;
    }
    error = error ? error : clear_ends(replay);
    if (!error && replay->recovery.missing)
        error = disown_all_strangers(replay);
    return error ? error : flush_now(replay->partitions->device);
}

// What an index says of a segment that goes on may be of batches that were never acknowledged.
static void forget_indexes(struct directory *directory)
{
    for (uint32_t i = 0; i < directory->partition_max; i++) {
        const struct partition *partition = &directory->partitions[i];
        if (partition->segment_count > 0)
            directory_newest(directory, partition)->mark = segment_mark();
    }
}

static void fini(struct replay *replay)
{
    recovery_fini(&replay->recovery);
    pages_unmap(replay->runs, WRITES * RUN_BYTES);
    free(replay->held);
    free(replay->known);
    free(replay->cut);
    free(replay->kept);
    free(replay->writes);
}

static enum error init(struct replay *replay, struct partitions *partitions)
{
    uint64_t size = partitions->layout->journal_size;
    *replay = (struct replay){
        .partitions = partitions,
        .recovery = {.journal = partitions->journal, .apply = apply_frame},
        .held = calloc(size / sizeof(struct entry_batch), sizeof(const struct entry_batch *)),
        .known = calloc(size / sizeof(struct entry_batch), sizeof(const struct entry_batch *)),
        .cut = calloc(partitions->layout->partition_max, sizeof(*replay->cut)),
        .kept = calloc(partitions->layout->partition_max, sizeof(*replay->kept)),
        .writes = calloc(WRITES, sizeof(*replay->writes)),
    };
    if (!replay->held || !replay->known || !replay->cut || !replay->kept || !replay->writes)
        return ERROR_NO_MEMORY;
    for (uint32_t i = 0; i < WRITES; i++)
        replay->writes[i].ended = true;
    return pages_map(WRITES * RUN_BYTES, (void **)&replay->runs);
}

enum error partitions_recover(struct partitions *partitions, const struct superblock *stored)
{
    struct replay replay;
    enum error error = init(&replay, partitions);
    if (!error)
        error = recovery_run(&replay.recovery, stored);
    if (!error)
        error = bring_runs(&replay);
    fini(&replay);
    forget_indexes(&partitions->directory);
    directory_find_free(&partitions->directory);
    for (uint32_t i = 0; i < partitions->directory.partition_max; i++) {
        struct partition *partition = &partitions->directory.partitions[i];
        partition->visible_offset = partition->next_offset;
        if (partition->segment_count == 0) // rot may have taken the last one
            partition->first_offset = partition->next_offset;
    }
    // Only a damaged journal describes more topics than space_check_topic() admits.
    if (!error && partitions->directory.topic_bytes > layout_topic_bytes(partitions->layout))
        return ERROR_INVALID;
    return error ? error : snapshots_make(partitions->journal);
}
