#include "storage/log/partitions/index.h"

#include <string.h>

#include "base/hash/crc32c.h"
#include "base/os/pages.h"
#include "storage/log/partitions/partitions.h"

#define INDEX_MAGIC    0x58444e49u // "INDX"
#define INDEXES_MIN    64u
#define INDEX_SHARE    64u    // of the log's memory: a part of so many
#define INDEX_IDLE_MS  10000u // between two looks at what was not used
#define INDEXES_A_CALL 64u

_Static_assert(sizeof(struct index) == 2048, "an open segment's index takes 2 KiB");

enum error indexes_init(struct indexes *indexes, uint64_t memory, uint32_t partitions)
{
    uint64_t count = memory / INDEX_SHARE / sizeof(struct index);
    if (count > partitions)
        count = partitions;
    if (count < INDEXES_MIN)
        count = INDEXES_MIN;
    *indexes = (struct indexes){.count = (uint32_t)count, .free = INDEX_NONE};
    return pages_map(count * sizeof(struct index), (void **)&indexes->pool);
}

void indexes_fini(struct indexes *indexes)
{
    pages_unmap(indexes->pool, indexes->count * sizeof(struct index));
    *indexes = (struct indexes){.count = 0};
}

void index_init(struct index *index, uint32_t segment, uint32_t mark)
{
    *index = (struct index){
        .magic = INDEX_MAGIC, .segment = segment, .mark = mark, .step = DEVICE_BLOCK};
}

// Leaves out every second one.
static uint32_t thin(struct index_entry *entries, uint32_t count)
{
    uint32_t left = 0;
    for (uint32_t i = 0; i < count; i += 2)
        entries[left++] = entries[i];
    return left;
}

void index_add(struct index *index, const struct segment *segment, uint32_t at, uint64_t offset)
{
    uint64_t from_first = offset - segment->first_offset;
    index->used = 1;
    if (at < index->next || from_first > UINT32_MAX)
        return;
    if (index->count == INDEX_ENTRIES) {
        index->count = thin(index->entries, index->count);
        index->step *= 2;
    }
    index->entries[index->count++] = (struct index_entry){
        .newest_ms = segment->newest_ms, .at = at, .offset = (uint32_t)from_first};
    index->next = at + index->step;
}

const struct index_entry *index_find(const struct index *index, uint32_t offset, uint64_t time_ms)
{
    uint32_t low = 0, high = index->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        const struct index_entry *entry = &index->entries[middle];
        if (entry->offset <= offset && (entry->at == 0 || entry->newest_ms < time_ms))
            low = middle + 1;
        else
            high = middle;
    }
    return low > 0 ? &index->entries[low - 1] : NULL;
}

void index_join(struct index *index, const struct index *other)
{
    struct index_entry entries[2 * INDEX_ENTRIES];
    uint32_t count = 0, i = 0, last = index->entries[index->count - 1].at;
    for (; i < other->count && other->entries[i].at < index->entries[0].at; i++)
        entries[count++] = other->entries[i];
    memcpy(entries + count, index->entries, index->count * sizeof(*entries));
    count += index->count;
    for (; i < other->count; i++)
        if (other->entries[i].at > last)
            entries[count++] = other->entries[i];
    while (count > INDEX_ENTRIES)
        count = thin(entries, count);
    memcpy(index->entries, entries, count * sizeof(*entries));
    index->count = count;
}

static uint32_t sum_of(const struct index *index)
{
    size_t skipped = offsetof(struct index, segment);
    return crc32c(0, span_of((const uint8_t *)index + skipped, sizeof(*index) - skipped));
}

void index_seal(struct index *index)
{
    index->sum = sum_of(index);
}

bool index_holds(const struct index *index, uint32_t segment, uint32_t mark)
{
    return index->magic == INDEX_MAGIC && index->segment == segment && index->mark == mark &&
           mark != 0 && index->count <= INDEX_ENTRIES && index->sum == sum_of(index);
}

static struct extent *extent_of(struct device_operation *operation)
{
    return CONTAINER_OF(operation, struct extent, writing);
}

static void saved(struct device_operation *operation, enum error error)
{
    struct extent *extent = extent_of(operation);
    struct partitions *partitions = extent->partitions;
    struct segment *segment = &partitions->directory.segments[extent->segment];
    segment->busy--;
    segment->saving = false;
    extent_release(extent);
    if (error)
        return journal_fail(partitions->journal, error);
    journal_wake(partitions->journal);
}

static void write_block(struct extent *extent)
{
    struct partitions *partitions = extent->partitions;
    uint8_t *memory = extent_memory(&partitions->arena, extent);
    index_seal((struct index *)memory);
    memset(memory + sizeof(struct index), 0, DEVICE_BLOCK - sizeof(struct index));
    struct device_write write = {.offset =
                                     segment_index_offset(partitions->layout, extent->segment),
                                 .memory = memory,
                                 .size = DEVICE_BLOCK};
    extent->writing.done = saved;
    device_write(partitions->device, &write, false, &extent->writing);
}

static void older_read(struct device_operation *operation, enum error error)
{
    struct extent *extent = extent_of(operation);
    uint8_t *memory = extent_memory(&extent->partitions->arena, extent);
    struct index *index = (struct index *)memory;
    const struct index *older = (const struct index *)(memory + DEVICE_BLOCK);
    if (!error && index_holds(older, index->segment, index->mark))
        index_join(index, older);
    write_block(extent);
}

void index_write(struct partitions *partitions, const struct index *index)
{
    struct segment *segment = &partitions->directory.segments[index->segment];
    bool partial = index->count > 0 && (index->entries[0].at > 0 || index->next < segment->used);
    if (index->count == 0 || segment->mark != index->mark || segment->saving ||
        partitions->journal->failed)
        return;
    struct extent *extent = extents_take(&partitions->arena, 2 * DEVICE_BLOCK);
    if (!extent)
        return;
    uint8_t *memory = extent_memory(&partitions->arena, extent);
    memcpy(memory, index, sizeof(*index));
    extent->partitions = partitions;
    extent->segment = index->segment;
    segment->saving = true;
    segment->busy++;
    if (!partial)
        return write_block(extent);
    extent->writing.done = older_read;
    device_read(partitions->device, segment_index_offset(partitions->layout, index->segment),
                memory + DEVICE_BLOCK, DEVICE_BLOCK, &extent->writing);
}

void index_learn_from(struct partitions *partitions, uint32_t number, uint32_t until)
{
    struct learning *learning = &partitions->indexes.learning;
    const struct segment *segment = &partitions->directory.segments[number];
    if (learning->index.segment != number || learning->index.mark != segment->mark) {
        index_init(&learning->index, number, segment->mark);
        learning->seen = (struct segment){.first_offset = segment->first_offset};
    }
    learning->until = until;
}

bool index_learns(const struct partitions *partitions, uint32_t number, uint32_t at)
{
    const struct learning *learning = &partitions->indexes.learning;
    return learning->index.segment == number && learning->index.mark != 0 &&
           learning->index.mark == partitions->directory.segments[number].mark &&
           learning->seen.used >= at && learning->seen.used < learning->until;
}

void index_learn(struct partitions *partitions, uint32_t at, const struct batch *batch)
{
    struct learning *learning = &partitions->indexes.learning;
    if (at < learning->seen.used)
        return;
    index_add(&learning->index, &learning->seen, at, (uint64_t)batch->base_offset);
    int64_t newest_ms = batch_lacks_max_time(batch) ? INT64_MAX : batch->max_timestamp_ms;
    if (newest_ms > (int64_t)learning->seen.newest_ms)
        learning->seen.newest_ms = (uint64_t)newest_ms;
}

void index_learned(struct partitions *partitions, uint32_t at)
{
    struct learning *learning = &partitions->indexes.learning;
    if (at > learning->seen.used)
        learning->seen.used = at;
    if (learning->seen.used >= learning->until)
        index_write(partitions, &learning->index);
}

void index_save(struct partitions *partitions, struct partition *partition)
{
    if (partition->segment_index)
        index_write(partitions, partition->segment_index);
    index_forget(partitions, partition);
}

void index_forget(struct partitions *partitions, struct partition *partition)
{
    struct indexes *indexes = &partitions->indexes;
    struct index *index = partition->segment_index;
    if (!index)
        return;
    partition->segment_index = NULL;
    index->mark = 0;
    index->next = indexes->free;
    indexes->free = (uint32_t)(index - indexes->pool);
}

// NULL: so many partitions are written to that some have none.
static struct index *take(struct indexes *indexes)
{
    if (indexes->free == INDEX_NONE)
        return indexes->taken < indexes->count ? &indexes->pool[indexes->taken++] : NULL;
    struct index *index = &indexes->pool[indexes->free];
    indexes->free = index->next;
    return index;
}

void index_note(struct partitions *partitions, struct partition *partition, uint32_t number,
                uint32_t at, uint64_t offset)
{
    const struct segment *segment = &partitions->directory.segments[number];
    if (!partition->segment_index && segment->mark != 0) {
        partition->segment_index = take(&partitions->indexes);
        if (partition->segment_index)
            index_init(partition->segment_index, number, segment->mark);
    }
    if (partition->segment_index)
        index_add(partition->segment_index, segment, at, offset);
}

void indexes_sweep(struct partitions *partitions, uint64_t now_ms)
{
    struct indexes *indexes = &partitions->indexes;
    if (indexes->swept >= indexes->taken && now_ms - indexes->swept_ms >= INDEX_IDLE_MS) {
        indexes->swept = 0;
        indexes->swept_ms = now_ms;
    }
    for (uint32_t i = 0; i < INDEXES_A_CALL && indexes->swept < indexes->taken; i++) {
        struct index *index = &indexes->pool[indexes->swept++];
        if (index->mark != 0 && !index->used)
            index_save(partitions, partitions->directory.segments[index->segment].partition);
        else
            index->used = 0;
    }
}
