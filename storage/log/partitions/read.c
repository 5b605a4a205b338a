// Reading: what was appended lately is in memory and is sent from there. The rest comes from its
// segment by one read, is checked, and stays in memory for as long as it is being sent.
#include <string.h>

#include "storage/log/partitions/partitions.h"
#include "storage/record/batch_walk.h"

#define REACH_MAX      (1u << 20)   // bytes that are read because what is wanted may begin there
#define SINCE_SIZE_MAX (128u << 10) // bytes that are looked at at once for a time

static void add_piece(struct store_read *read, struct extent *extent, const uint8_t *from,
                      uint64_t size)
{
    extent_use(extent);
    extent->readers++;
    read->extents[read->count] = extent;
    read->pieces[read->count++] = span_of(from, size);
}

// Whole batches from `from` on, of `size_max` bytes together, but at least `least` of them.
static uint32_t whole_batches(const uint8_t *from, uint32_t size, uint32_t size_max, bool one)
{
    uint32_t taken = 0;
    if (size <= size_max)
        return size;
    while (taken < size) {
        uint32_t next = taken + batch_size_at(from + taken);
        if (next > size_max && !(one && taken == 0))
            break;
        taken = next;
    }
    return taken;
}

bool read_take(struct store_read *read, struct extent *extent, struct span batches, uint32_t *left)
{
    const uint8_t *from = batches.data, *end = from + batches.size;
    while (read->count == 0 && from < end && batch_next_offset_at(from) <= read->offset)
        from += batch_size_at(from);
    uint32_t size = whole_batches(from, (uint32_t)(end - from), *left, read->count == 0);
    if (size > 0)
        add_piece(read, extent, from, size);
    *left -= size < *left ? size : *left;
    return from + size == end;
}

static void read_memory(struct partitions *partitions, struct extent *extent,
                        struct store_read *read)
{
    for (uint32_t left = read->size_max; read->count < STORE_PIECES; extent = extent->newer) {
        struct span batches = span_of(extent_memory(&partitions->arena, extent), extent->durable);
        // Where the topic's durability was changed, what follows may last before this does.
        if (!read_take(read, extent, batches, &left) || extent->durable < extent->size ||
            !extent->newer || extent->newer->first_offset != extent->next_offset)
            return;
    }
}

uint32_t find_segment(const struct partitions *partitions, const struct partition *partition,
                      uint64_t offset)
{
    uint32_t low = 0, high = partition->segment_count;
    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        uint32_t number = partition_segment(partition, middle);
        if (partitions->directory.segments[number].first_offset <= offset)
            low = middle;
        else
            high = middle;
    }
    return low;
}

static struct hint *hint_of(struct partitions *partitions, const struct partition *partition,
                            uint64_t offset)
{
    uint64_t mixed =
        (offset ^ ((uint64_t)partition_number(&partitions->directory, partition) << 40)) *
        UINT64_C(0x9e3779b97f4a7c15);
    return &partitions->hints[mixed / (UINT64_MAX / HINTS + 1)]; // the top bits depend on all
}

// The extent that has the offset in memory, or NULL; `after` is the first one behind it. Each large
// batch is an extent, so the search begins near the offset where it can.
static struct extent *find_extent(struct partitions *partitions, const struct partition *partition,
                                  uint64_t offset, struct extent **after)
{
    struct extent *extent = hint_of(partitions, partition, offset)->extent;
    if (!extent || extent->partition != partition)
        extent = partition->oldest;
    extent = extent && extent->newer && extent->newer->next_offset > offset ? extent->newer
                                                                            : partition->newest;
    *after = extent ? extent->newer : NULL;
    while (extent && extent->first_offset > offset) {
        *after = extent;
        extent = extent->older;
    }
    return extent && offset < extent->next_offset ? extent : NULL;
}

// Keeps where the last piece ended.
static void remember_end(const struct store_read *read)
{
    struct partitions *partitions = read->partitions;
    if (read->count == 0)
        return;
    struct extent *extent = read->extents[read->count - 1];
    const struct span *piece = &read->pieces[read->count - 1];
    const uint8_t *end = piece->data + piece->size,
                  *memory = extent_memory(&partitions->arena, extent);
    bool whole = end == memory + extent->size;
    uint64_t next = whole ? extent->next_offset : load_be64(end);
    *hint_of(partitions, read->partition, next) = (struct hint){
        .offset = next,
        .segment = extent->segment,
        .mark = partitions->directory.segments[extent->segment].mark,
        .at = extent->at + (uint32_t)(end - memory),
        .extent = extent->partition ? extent : NULL,
        .loaded = extent->partition ? (struct loaded_blocks){0} : read->loaded,
    };
}

static void cold_ended(struct device_operation *operation, enum error error);

static void cold_tried(struct device_operation *operation, enum error error)
{
    struct store_read *read = CONTAINER_OF(operation, struct store_read, operation);
    struct partitions *partitions = read->partitions;
    struct extent *extent = read->extents[0];
    // The segment's last block may still grow, and unreadable blocks deserve another try.
    uint32_t until = MIN(read->from + extent->size, read->end / DEVICE_BLOCK * DEVICE_BLOCK);
    read->loaded = (struct loaded_blocks){.memory = extent_memory(&partitions->arena, extent),
                                          .from = read->from,
                                          .until = error ? 0 : until,
                                          .expiry = extent_expiry(&partitions->arena, extent)};
    if (!error)
        return cold_ended(operation, error);
    operation->done = cold_ended;
    salvage_read(&read->salvage, partitions->device,
                 segment_offset(partitions->layout, read->segment) + read->from,
                 extent_memory(&partitions->arena, extent), extent->size, operation);
}

// Copies the blocks from `read->from` on that the last disk read has loaded, but at most `size_max`
// bytes. Returns their size. They are verified with the rest of the new read.
static uint32_t copy_loaded(const struct store_read *read, uint8_t *memory, uint32_t size_max)
{
    const struct loaded_blocks *loaded = &read->loaded;
    if (read->from >= loaded->until || arena_position(&read->partitions->arena) > loaded->expiry)
        return 0;
    uint32_t size = MIN(loaded->until - read->from, size_max);
    memcpy(memory, loaded->memory + (read->from - loaded->from), size);
    return size;
}

// Starts to read what follows `read->at` in the segment, as far as it is on the disk. False: that
// is nothing.
static bool read_disk(struct store_read *read, uint32_t size, enum error *error)
{
    struct partitions *partitions = read->partitions;
    uint32_t from = read->at / DEVICE_BLOCK * DEVICE_BLOCK;
    uint32_t whole = (uint32_t)round_up_u64(read->end - from, DEVICE_BLOCK);
    if (read->at >= read->end)
        return false;
    size = (uint32_t)round_up_u64(size, DEVICE_BLOCK);
    if (size > whole)
        size = whole;
    uint8_t *memory;
    struct extent *extent = partitions_reserve(partitions, size, &memory);
    if (!extent) {
        *error = ERROR_FULL;
        return true;
    }
    extent->size = size;
    read->extents[0] = extent;
    read->from = from;
    read->operation.done = cold_tried;
    partitions->directory.segments[read->segment].busy++;
    uint32_t copied = copy_loaded(read, memory, size - DEVICE_BLOCK);
    device_read(partitions->device,
                segment_offset(partitions->layout, read->segment) + from + copied, memory + copied,
                size - copied, &read->operation);
    partitions->journal->figures.disk_read_bytes += size - copied;
    read->under_way = true;
    return true;
}

static void read_from(struct store_read *read, uint32_t at, uint64_t offset)
{
    read->at = at;
    read->expected = offset;
    read->reach = 0;
    read->loaded.until = 0;
}

static bool use_hint(struct store_read *read, const struct segment *segment)
{
    const struct hint *hint = hint_of(read->partitions, read->partition, read->offset);
    if (hint->offset != read->offset || hint->segment != read->segment ||
        hint->mark != segment->mark || hint->mark == 0)
        return false;
    read_from(read, hint->at, hint->offset);
    read->loaded = hint->loaded;
    return true;
}

static bool use_index(struct store_read *read, const struct index *index)
{
    const struct segment *segment = &read->partitions->directory.segments[read->segment];
    bool by_time = read->time_ms != UINT64_MAX;
    uint64_t wanted = by_time ? UINT32_MAX : read->offset - segment->first_offset;
    const struct index_entry *entry =
        index_find(index, wanted < UINT32_MAX ? (uint32_t)wanted : UINT32_MAX, read->time_ms);
    if (!entry || entry->at >= segment->used)
        return false;
    read_from(read, entry->at, segment->first_offset + entry->offset);
    if (by_time && read->offset < read->expected)
        read->offset = read->expected;
    uint32_t end = entry + 1 < index->entries + index->count ? entry[1].at : segment->used;
    read->reach = end > entry->at && end - entry->at < REACH_MAX ? end - entry->at : REACH_MAX;
    read->sought = true;
    return true;
}

static enum error go_on(struct store_read *read);

// While something was read, its segment may have been merged into another: then all begins again.
// False: what was wanted is deleted.
static bool is_there(struct store_read *read, const struct segment *segment)
{
    const struct partition *partition = read->partition;
    if (segment->partition != partition)
        read->segment = SEGMENT_NONE;
    return partition->life == read->life && read->offset >= partition->first_offset &&
           read->offset < partition->visible_offset;
}

// Where the segment has none for what is wanted, it is read from where it was learned so far.
static void use_disk_index(struct store_read *read, const struct index *index)
{
    struct partitions *partitions = read->partitions;
    const struct index *newest = read->partition->segment_index;
    uint32_t until = partitions->directory.segments[read->segment].used;
    if (index && use_index(read, index))
        return;
    if (!index && newest && newest->segment == read->segment)
        index = newest;
    if (index && index->count > 0)
        until = index->entries[0].at;
    index_learn_from(partitions, read->segment, until);
    if (!use_index(read, &partitions->indexes.learning.index))
        read->reach = REACH_MAX;
}

static void index_read(struct device_operation *operation, enum error error)
{
    struct store_read *read = CONTAINER_OF(operation, struct store_read, operation);
    struct partitions *partitions = read->partitions;
    struct extent *extent = read->extents[0];
    struct segment *segment = &partitions->directory.segments[read->segment];
    const struct index *index = (const struct index *)extent_memory(&partitions->arena, extent);
    segment->busy--;
    read->under_way = false;
    bool holds = !error && index_holds(index, read->segment, segment->mark);
    if (segment->partition == read->partition)
        use_disk_index(read, holds ? index : NULL);
    extent_release(extent);
    error = is_there(read, segment) ? go_on(read) : ERROR_NOT_FOUND;
    if (!read->under_way)
        read->done(read, error);
}

// Begins as near to what is wanted as is known: where a read ended, or by the segment's index, in
// memory or on the disk; then that is under way.
static enum error seek(struct store_read *read, const struct segment *segment)
{
    struct partitions *partitions = read->partitions;
    const struct index *index = read->partition->segment_index;
    bool by_time = read->time_ms != UINT64_MAX;
    read->unsought = false;
    bool from_start = read->offset <= segment->first_offset;
    if ((from_start ? !by_time : use_hint(read, segment)) || segment->used <= read->size_max ||
        segment->mark == 0 || (by_time && segment->unsure) ||
        (index && index->segment == read->segment && use_index(read, index)))
        return ERROR_NONE;
    uint8_t *memory;
    struct extent *extent = partitions_reserve(partitions, DEVICE_BLOCK, &memory);
    if (!extent)
        return ERROR_FULL;
    read->extents[0] = extent;
    read->operation.done = index_read;
    partitions->directory.segments[read->segment].busy++;
    read->under_way = true;
    device_read(partitions->device, segment_index_offset(partitions->layout, read->segment), memory,
                DEVICE_BLOCK, &read->operation);
    return ERROR_NONE;
}

// Finds where to go on: in memory, or on the disk. Ends with pieces, with an error, or under way.
static enum error go_on(struct store_read *read)
{
    struct partitions *partitions = read->partitions;
    const struct partition *partition = read->partition;
    enum error error = ERROR_NONE;
    for (;;) {
        struct extent *after, *extent = find_extent(partitions, partition, read->offset, &after);
        if (extent) {
            read_memory(partitions, extent, read);
            remember_end(read);
            return ERROR_NONE;
        }
        uint32_t index = find_segment(partitions, partition, read->offset);
        uint32_t number = partition_segment(partition, index);
        const struct segment *segment = &partitions->directory.segments[number];
        if (read->segment != number) {
            read->segment = number;
            read->unsought = true;
            read_from(read, 0, segment->first_offset);
        }
        if (read->unsought) {
            error = seek(read, segment);
            if (error || read->under_way)
                return error;
            continue;
        }
        read->end = after && after->segment == number ? after->at : segment->used;
        if (read_disk(read, read->size_max + read->reach + DEVICE_BLOCK, &error))
            return error;
        // Nothing there has the offset: what follows it is next.
        if (after && after->segment == number)
            read->offset = after->first_offset;
        else if (index + 1 < partition->segment_count) {
            number = partition_segment(partition, index + 1);
            read->offset = partitions->directory.segments[number].first_offset;
        } else
            return ERROR_NONE;
    }
}

// A batch's CRC says nothing of its offset. One that does not follow the batch before it, while the
// next one follows where it should have been, is rotten, and mended. One that does not fit at all
// was left by who had the segment before, where something is lost: it is nobody's. BATCH_WALK_CUT:
// the next one is to be read first.
static enum batch_walk_step check_offset(struct store_read *read, const struct batch_walk *walk,
                                         struct batch *batch, bool is_lost)
{
    uint64_t found = (uint64_t)batch->base_offset;
    uint64_t records = (uint64_t)batch->last_offset_delta + 1;
    if (found != read->expected) {
        struct batch_walk ahead = *walk;
        uint64_t next = read->partitions->directory.segments[read->segment].next_offset;
        enum batch_walk_step step = batch_walk_next(&ahead);
        if (step == BATCH_WALK_FOUND)
            next = (uint64_t)ahead.batch.base_offset;
        if (found < read->expected || found + records > next) {
            if (step == BATCH_WALK_CUT)
                return step;
            if (is_lost || read->expected + records != next)
                return BATCH_WALK_ROT;
            read->partitions->journal->figures.mended++;
            batch->base_offset = (int64_t)read->expected;
            batch_stamp((uint8_t *)batch->bytes.data, batch->base_offset, batch->leader_epoch);
        }
    }
    read->expected = (uint64_t)batch_next_offset(batch);
    return BATCH_WALK_FOUND;
}

// Whether the batch that the index named is where it said. A run that was brought back after a
// power cut may have been closed up.
static bool is_sought(struct store_read *read, const uint8_t *memory)
{
    const struct segment *segment = &read->partitions->directory.segments[read->segment];
    bool found = !read->sought || load_be64(memory + read->at - read->from) == read->expected;
    read->sought = false;
    if (!found)
        read_from(read, 0, segment->first_offset);
    return found;
}

// A batch behind a gap begins another piece; where there are no more, it moves up to the last one.
// The extent ends with it, and says where on the disk that is.
static void take_batch(struct store_read *read, struct extent *extent, const struct batch *batch)
{
    uint8_t *memory = extent_memory(&read->partitions->arena, extent);
    uint32_t at = (uint32_t)(batch->bytes.data - memory), size = (uint32_t)batch->bytes.size;
    if (read->count == 0 || (at != extent->size && read->count < STORE_PIECES)) {
        add_piece(read, extent, memory + at, 0);
        extent->size = at;
    }
    if (at != extent->size)
        memmove(memory + extent->size, memory + at, size);
    read->pieces[read->count - 1].size += size;
    extent->at = read->from + at - extent->size;
    extent->size += size;
    extent->next_offset = (uint64_t)batch_next_offset(batch);
}

// Takes what was read: from the batch that has the offset, as many as are wanted. False: none of
// them is there.
static bool take_batches(struct store_read *read, struct extent *extent)
{
    struct partitions *partitions = read->partitions;
    const uint8_t *memory = extent_memory(&partitions->arena, extent);
    uint32_t size = extent->size, left = read->end - read->from, taken = 0;
    struct batch_walk walk = {
        .range = span_of(memory, size < left ? size : left),
        .at = read->at - read->from,
        .batch_size_max = partitions->directory.segment_size,
        .more = size < left,
    };
    enum batch_walk_step step;
    bool learns = index_learns(partitions, read->segment, read->at);
    read->cut = false;
    if (!is_sought(read, memory))
        return false;
    bool is_lost = false;
    while ((step = batch_walk_next(&walk)) == BATCH_WALK_FOUND || step == BATCH_WALK_ROT) {
        struct batch *batch = &walk.batch;
        size_t passed = step == BATCH_WALK_ROT ? walk.rot.size : batch->bytes.size;
        if (step == BATCH_WALK_FOUND)
            step = check_offset(read, &walk, batch, is_lost);
        if (step == BATCH_WALK_CUT) {
            walk.at = (size_t)(batch->bytes.data - memory);
            break;
        }
        is_lost = step == BATCH_WALK_ROT;
        if (is_lost) {
            partitions->journal->figures.rotten += passed;
            read->rotten = true;
            continue;
        }
        if (learns)
            index_learn(partitions, read->from + (uint32_t)(batch->bytes.data - memory), batch);
        if ((uint64_t)batch_next_offset(batch) <= read->offset)
            continue;
        if (taken > 0 && taken + batch->bytes.size > read->size_max)
            break;
        taken += (uint32_t)batch->bytes.size;
        take_batch(read, extent, batch);
    }
    read->at = read->from + (uint32_t)walk.at;
    if (learns)
        index_learned(partitions, read->at);
    read->cut = step == BATCH_WALK_CUT;
    if (taken == 0)
        return false;
    extent->segment = read->segment;
    extent_trim(extent, extent->size); // as much was read as the client would have taken
    remember_end(read);
    return true;
}

// Returns the size of the read that follows one which ended inside the batch at `read->at`. If that
// batch is whole, check_offset() needs the one after it.
static uint32_t size_after_cut(const struct store_read *read, const struct extent *extent)
{
    uint32_t at = read->at - read->from, left = extent->size - at;
    const uint8_t *batch = extent_memory(&read->partitions->arena, extent) + at;
    if (left < BATCH_HEADER_SIZE || batch_size_at(batch) <= left)
        return 2 * extent->size;
    return MAX(batch_size_at(batch), read->size_max) + DEVICE_BLOCK;
}

static void cold_ended(struct device_operation *operation, enum error error)
{
    struct store_read *read = CONTAINER_OF(operation, struct store_read, operation);
    struct partitions *partitions = read->partitions;
    struct extent *extent = read->extents[0];
    struct segment *segment = &partitions->directory.segments[read->segment];
    segment->busy--;
    read->under_way = false;
    if (!error && segment->partition != read->partition)
        error = is_there(read, segment) ? go_on(read) : ERROR_NOT_FOUND;
    else if (!error && !take_batches(read, extent)) {
        // A batch that ends behind what was read takes a larger read.
        uint32_t larger = read->cut ? size_after_cut(read, extent) : 0;
        if (!larger || !read_disk(read, larger, &error))
            error = go_on(read);
    }
    extent_release(extent);
    if (!read->under_way)
        read->done(read, error);
}

static bool start(struct partitions *partitions, struct partition *partition, uint64_t offset,
                  struct store_read *read, enum error *error)
{
    *error = ERROR_NONE;
    read->partitions = partitions;
    read->partition = partition;
    read->life = partition->life;
    read->offset = offset;
    if (read->size_max > largest_region(partitions))
        read->size_max = (uint32_t)largest_region(partitions);
    read->segment = SEGMENT_NONE;
    read->count = 0;
    read->under_way = read->sought = read->rotten = false;
    if (offset < partition->first_offset || offset > partition->visible_offset)
        *error = ERROR_NOT_FOUND;
    else if (offset < partition->visible_offset)
        *error = go_on(read);
    return !read->under_way;
}

bool partition_read(struct partitions *partitions, struct partition *partition, uint64_t offset,
                    uint32_t size_max, struct store_read *read, enum error *error)
{
    read->size_max = size_max;
    read->time_ms = UINT64_MAX;
    return start(partitions, partition, offset, read, error);
}

bool read_since(struct partitions *partitions, struct partition *partition, uint64_t offset,
                uint64_t time_ms, struct store_read *read, enum error *error)
{
    read->size_max = SINCE_SIZE_MAX;
    read->time_ms = time_ms;
    return start(partitions, partition, offset, read, error);
}

void read_drop_last(struct store_read *read)
{
    struct extent *extent = read->extents[--read->count];
    extent->readers--;
    extent_release(extent);
}

void partition_read_limit(struct store_read *read, uint32_t size_max)
{
    uint32_t count = 0;
    for (struct span *piece = read->pieces; piece < read->pieces + read->count; piece++) {
        uint32_t size = whole_batches(piece->data, (uint32_t)piece->size, size_max, false);
        size_max = size < piece->size ? 0 : size_max - size;
        piece->size = size;
        count += size > 0;
    }
    while (read->count > count)
        read_drop_last(read);
}

uint32_t partition_bytes_after(struct partitions *partitions, const struct partition *partition,
                               uint64_t offset, uint32_t max)
{
    const struct hint *hint = hint_of(partitions, partition, offset);
    uint64_t bytes = 0;
    for (uint32_t i = find_segment(partitions, partition, offset);
         i < partition->segment_count && bytes < max; i++) {
        uint32_t number = partition_segment(partition, i);
        const struct segment *segment = &partitions->directory.segments[number];
        bool is_known =
            hint->offset == offset && hint->segment == number && hint->mark == segment->mark;
        bytes += segment->used - (is_known ? hint->at : 0);
    }
    return (uint32_t)MIN(bytes, max);
}

void partition_read_end(struct store_read *read)
{
    while (read->count > 0)
        read_drop_last(read);
}
