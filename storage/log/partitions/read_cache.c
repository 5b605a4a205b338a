#include "storage/log/partitions/read_cache.h"

#include "storage/log/partitions/partitions.h"

// An entry must outlast two turns of its reader, so one turn may take a quarter of the cache.
#define AHEAD_SHARE 4u

static bool is_cold(const struct partition *partition, uint64_t offset)
{
    return offset >= partition->first_offset && offset < partition->visible_offset &&
           (!partition->oldest || offset < partition->oldest->first_offset);
}

// Returns false once the arena has reused the memory, or the segment was deleted or compacted.
static bool is_valid(const struct cached_read *entry)
{
    const struct store_read *read = &entry->read;
    const struct segment *segment = &read->partitions->directory.segments[read->segment];
    return read->extents[0]->pages > 0 && read->extents[0]->cached == entry &&
           segment->partition == read->partition && segment->mark == entry->mark;
}

static struct cached_read *find_entry(struct partitions *partitions,
                                      const struct partition *partition, uint64_t offset)
{
    for (uint32_t i = 0; i < READ_CACHE_ENTRIES; i++) {
        struct cached_read *entry = &partitions->read_cache.entries[i];
        if (entry->life == partition->life && offset >= entry->first_offset &&
            offset < entry->next_offset && (entry->read.under_way || is_valid(entry)))
            return entry;
    }
    return NULL;
}

// Gives a read its share of the entry's batches. Returns true if that includes the last one.
static bool share_batches(const struct cached_read *entry, struct store_read *read)
{
    uint32_t left = read->size_max;
    for (uint32_t i = 0; i < entry->count; i++)
        if (!read_take(read, entry->read.extents[i], entry->read.pieces[i], &left))
            return false;
    return true;
}

static void entry_read(struct store_read *read, enum error error);

// Returns NULL if no disk read was started.
static struct cached_read *start_entry(struct partitions *partitions, struct partition *partition,
                                       uint64_t offset, uint32_t size_max)
{
    struct read_cache *cache = &partitions->read_cache;
    bool is_sequential = find_entry(partitions, partition, offset - 1) != NULL;
    struct cached_read *entry = &cache->entries[cache->hand++ % READ_CACHE_ENTRIES];
    enum error error;
    if (entry->read.under_way)
        return NULL;
    *entry = (struct cached_read){.read.done = entry_read,
                                  .first_offset = offset,
                                  .next_offset = offset + 1,
                                  .is_sequential = is_sequential};
    if (partition_read(partitions, partition, offset, size_max, &entry->read, &error)) {
        partition_read_end(&entry->read);
        return NULL;
    }
    entry->life = partition->life;
    cache->reading_bytes += entry->read.size_max;
    return entry;
}

// May replace `entry`.
static void read_ahead(const struct cached_read *entry, uint32_t size_max)
{
    struct partitions *partitions = entry->read.partitions;
    struct partition *partition = entry->read.partition;
    if (entry->is_sequential && partitions->read_cache.reading_bytes < largest_region(partitions) &&
        is_cold(partition, entry->next_offset) &&
        !find_entry(partitions, partition, entry->next_offset))
        start_entry(partitions, partition, entry->next_offset, size_max);
}

static void entry_read(struct store_read *read, enum error error)
{
    struct cached_read *entry = (struct cached_read *)read;
    struct store_read *waiters = entry->waiters;
    uint32_t ahead_size = 0;
    read->partitions->read_cache.reading_bytes -= read->size_max;
    entry->count = read->count;
    for (struct store_read *waiter = waiters; waiter; waiter = waiter->next)
        if (share_batches(entry, waiter) && waiter->reads_ahead && waiter->size_max > ahead_size)
            ahead_size = waiter->size_max;
    partition_read_end(read);
    // After a gap, the read may have ended among the partition's recent records.
    if (entry->count > 0 && !read->extents[0]->partition) {
        read->extents[0]->cached = entry;
        entry->next_offset = read->extents[0]->next_offset;
        entry->mark = read->partitions->directory.segments[read->segment].mark;
        if (ahead_size > 0)
            read_ahead(entry, ahead_size);
    } else
        entry->life = 0;
    // The callbacks come last, because they may start reads or delete the topic.
    for (struct store_read *next; waiters; waiters = next) {
        next = waiters->next;
        waiters->under_way = false;
        waiters->done(waiters, error);
    }
}

bool partitions_can_read_ahead(const struct partitions *partitions, uint32_t count, uint32_t size)
{
    return count <= READ_CACHE_ENTRIES / AHEAD_SHARE &&
           count * MIN(size, largest_region(partitions)) <=
               (uint64_t)partitions->arena.pages * ARENA_PAGE / AHEAD_SHARE;
}

bool partition_read_shared(struct partitions *partitions, struct partition *partition,
                           uint64_t offset, uint32_t size_max, bool reads_ahead,
                           struct store_read *read, enum error *error)
{
    struct cached_read *entry = NULL;
    if (is_cold(partition, offset) && !(entry = find_entry(partitions, partition, offset)))
        entry = start_entry(partitions, partition, offset, size_max);
    if (!entry)
        return partition_read(partitions, partition, offset, size_max, read, error);
    *error = ERROR_NONE;
    *read = (struct store_read){.done = read->done,
                                .partitions = partitions,
                                .partition = partition,
                                .life = partition->life,
                                .offset = offset,
                                .size_max = size_max,
                                .under_way = entry->read.under_way,
                                .reads_ahead = reads_ahead};
    if (read->under_way) {
        read->next = entry->waiters;
        entry->waiters = read;
    } else if (share_batches(entry, read) && reads_ahead)
        read_ahead(entry, size_max);
    return !read->under_way;
}
