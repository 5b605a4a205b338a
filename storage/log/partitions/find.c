// Finding by time: the first segment that has a time as late, near it by the segment's index, then
// batch by batch, and record by record in the first one that says it has it.
#include "storage/log/partitions/partitions.h"
#include "storage/record/record.h"

#define ROOM_TIMES 4u // how much larger a compressed batch's records may be, at first

static bool is_late(const struct store_find *find, int64_t timestamp_ms)
{
    return timestamp_ms >= 0 && (uint64_t)timestamp_ms >= find->time_ms;
}

enum error records_open(struct partitions *partitions, const struct batch *batch,
                        struct record_reader *reader, struct extent **room)
{
    uint64_t size = batch->bytes.size;
    *room = NULL;
    if (batch_compression(batch) == COMPRESSION_NONE)
        return record_reader_init(reader, batch, NULL, NULL, 0);
    enum error error =
        partitions->compressor ? ERROR_NONE : compressor_create(&partitions->compressor);
    while (!error && size < largest_region(partitions)) {
        uint8_t *memory;
        size = MIN(size * ROOM_TIMES, largest_region(partitions));
        *room = partitions_reserve(partitions, (uint32_t)size, &memory);
        if (!*room)
            return ERROR_FULL;
        error = record_reader_init(reader, batch, partitions->compressor, memory, size);
        partitions->unpacked += error ? size : cursor_left(&reader->cursor);
        if (!error)
            return ERROR_NONE;
        partitions_release(*room);
        *room = NULL;
        if (error == ERROR_TOO_LARGE)
            error = ERROR_NONE;
    }
    return error ? error : ERROR_TOO_LARGE;
}

enum error batch_find_max_time(struct partitions *partitions, struct batch *batch)
{
    struct record_reader reader;
    struct record record;
    struct extent *room;
    if (!batch_lacks_max_time(batch))
        return ERROR_NONE;
    enum error error = records_open(partitions, batch, &reader, &room);
    if (error)
        return error == ERROR_FULL ? error : ERROR_NONE;
    int64_t max_ms = batch->max_timestamp_ms;
    while (!record_next(&reader, &record))
        if (record.timestamp_ms > max_ms)
            max_ms = record.timestamp_ms;
    batch->max_timestamp_ms = max_ms;
    if (room)
        partitions_release(room);
    return ERROR_NONE;
}

// Finds the record in a batch that should have it. If none has, or they cannot be read, the batch
// stands for them: else who lies of times could have all that there is decompressed at once.
// Returns false if the only such records may have been deleted.
static bool look_at_records(struct store_find *find, const struct batch *batch)
{
    int64_t first = (int64_t)find->read.partition->first_offset;
    struct record_reader reader;
    struct record record;
    struct extent *room;
    enum error error = records_open(find->read.partitions, batch, &reader, &room);
    while (!error && !(error = record_next(&reader, &record)) &&
           (record.offset < first || !is_late(find, record.timestamp_ms)))
        ;
    if (room)
        partitions_release(room);
    if (error == ERROR_EMPTY && batch->base_offset < first)
        return false;
    int64_t offset = error ? batch->base_offset : record.offset;
    find->offset = (uint64_t)(offset > first ? offset : first);
    find->timestamp_ms = error ? batch->max_timestamp_ms : record.timestamp_ms;
    return true;
}

// Looks at what was read. `next` is the offset behind it.
static bool look(struct store_find *find, uint64_t *next)
{
    bool found = false;
    for (uint32_t i = 0; i < find->read.count && !found; i++) {
        struct cursor cursor = cursor_of(find->read.pieces[i]);
        struct batch batch;
        while (!found && batch_read(&cursor, &batch) == BATCH_OK) {
            uint64_t behind = (uint64_t)batch_next_offset(&batch);
            *next = behind > *next ? behind : *next;
            // Logs of format 3 have batches whose max timestamp was never filled in.
            batch_find_max_time(find->read.partitions, &batch);
            found = is_late(find, batch.max_timestamp_ms) && look_at_records(find, &batch);
        }
    }
    partition_read_end(&find->read);
    return found;
}

// The next offset that may have it: what is in segments that are older as a whole is passed by.
static uint64_t skip_older(const struct store_find *find, uint64_t offset)
{
    const struct partitions *partitions = find->read.partitions;
    const struct partition *partition = find->read.partition;
    for (uint32_t i = find_segment(partitions, partition, offset); i < partition->segment_count;
         i++) {
        const struct segment *segment =
            &partitions->directory.segments[partition_segment(partition, i)];
        if ((segment->newest_ms >= find->time_ms || segment->unsure) &&
            segment->next_offset > offset)
            return segment->first_offset > offset ? segment->first_offset : offset;
    }
    return UINT64_MAX;
}

// True: it has ended.
static bool go_on(struct store_find *find, uint64_t offset, enum error *error)
{
    struct store_read *read = &find->read;
    for (;;) {
        offset = skip_older(find, offset);
        if (offset >= read->partition->visible_offset)
            return true;
        if (!read_since(read->partitions, read->partition, offset, find->time_ms, read, error))
            return false;
        if (*error || read->count == 0 || look(find, &offset))
            return true;
    }
}

static void read_ended(struct store_read *read, enum error error)
{
    struct store_find *find = CONTAINER_OF(read, struct store_find, read);
    uint64_t offset = 0;
    if (error || read->count == 0 || look(find, &offset) || go_on(find, offset, &error))
        find->done(find, error);
}

bool partition_find_time(struct partitions *partitions, struct partition *partition,
                         uint64_t time_ms, struct store_find *find, enum error *error)
{
    *error = ERROR_NONE;
    find->read.done = read_ended;
    find->read.partitions = partitions;
    find->read.partition = partition;
    find->time_ms = time_ms;
    find->offset = UINT64_MAX;
    find->timestamp_ms = -1;
    return go_on(find, partition->first_offset, error);
}
