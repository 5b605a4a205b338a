// Collects the changes of the index in memory, and commits them.
//
// A commit writes the two superblocks one after the other, and ends when both are durable. A torn
// write then damages one copy at most, and a copy that is corrupted later loses nothing.
#include "base/check.h"
#include "dataplane/cache/disk/disk_priv.h"

#define COMMIT_INTERVAL_NS (100 * NANOSECONDS_PER_MILLISECOND) // for new records
#define COMMIT_RETRY_NS    NANOSECONDS_PER_SECOND

static struct disk_journal_block *block_at(const struct disk_journal *journal, uint64_t number)
{
    return &journal->blocks[number % journal->capacity];
}

// The count comes first: a thread that misses a record because of the floor must see that the floor
// is not durable yet.
static void raise_floor_locked(struct cache_disk *disk, uint64_t floor)
{
    if (floor <= disk->floor)
        return;
    CHECK(floor <= disk->head);
    disk->changes++;
    disk_shadow_set_floor(disk, floor);
    disk->floor = floor;
}

void disk_raise_floor(struct cache_disk *disk, uint64_t floor)
{
    pthread_mutex_lock(&disk->journal.lock);
    raise_floor_locked(disk, floor);
    pthread_mutex_unlock(&disk->journal.lock);
    disk->options.wake(disk->options.context);
}

void disk_journal_add(struct cache_disk *disk, struct disk_entry entry)
{
    struct disk_journal *journal = &disk->journal;
    bool is_change = disk_extent_blocks(entry.extent) == 0;
    if (disk->fault == CACHE_DISK_RELEASED)
        return;
    pthread_mutex_lock(&journal->lock);
    bool wake = is_change && disk->changes == disk->durable;
    if (journal->entry_count == DISK_BLOCK_ENTRIES &&
        journal->end + 1 - journal->first < journal->capacity) {
        journal->end++;
        journal->entry_count = 0;
        block_at(journal, journal->end)->start = disk->head;
    }
    if (journal->entry_count < DISK_BLOCK_ENTRIES) {
        block_at(journal, journal->end)->entries[journal->entry_count++] = entry;
        journal->dirty = true;
        disk->changes += is_change;
        if (is_change)
            disk_shadow_add(disk, entry);
    } else {
        // The disk has not kept up. Giving up every record takes no space.
        raise_floor_locked(disk, disk->head);
    }
    pthread_mutex_unlock(&journal->lock);
    if (wake)
        disk->options.wake(disk->options.context);
}

bool disk_journal_is_crowded(struct cache_disk *disk)
{
    pthread_mutex_lock(&disk->journal.lock);
    bool crowded = disk->journal.end - disk->journal.first >= disk->journal.capacity / 2;
    pthread_mutex_unlock(&disk->journal.lock);
    return crowded;
}

uint64_t cache_disk_changes(const struct cache_disk *disk)
{
    return disk->changes;
}

uint64_t cache_disk_durable(const struct cache_disk *disk)
{
    return disk->durable;
}

static struct cache_disk *disk_of(struct device_operation *operation)
{
    return (struct cache_disk *)((uint8_t *)operation -
                                 offsetof(struct cache_disk, commit.operation));
}

static void commit_failed(struct cache_disk *disk, enum error error)
{
    disk->commit.running = false;
    disk->commit.failed = true;
    disk->commit.retry_ns = disk->now_ns + COMMIT_RETRY_NS;
    disk_fail_write(disk, error);
}

static void commit_succeeded(struct cache_disk *disk)
{
    struct disk_commit *commit = &disk->commit;
    pthread_mutex_lock(&disk->journal.lock);
    disk->journal.first = commit->superblock->journal_end;
    disk->durable = commit->changes;
    disk_shadow_release(disk, commit->shadow_end);
    pthread_mutex_unlock(&disk->journal.lock);
    disk->limit = commit->superblock->limit;
    disk_probe_passed(disk);
    commit->running = commit->failed = false;
}

// After a failure, the next commit begins with the copy that failed. The other one is intact.
static void write_superblock(struct cache_disk *disk,
                             void (*done)(struct device_operation *, enum error))
{
    struct disk_commit *commit = &disk->commit;
    const struct device_write write = {.offset = (uint64_t)commit->next_copy * DEVICE_BLOCK,
                                       .memory = commit->superblock,
                                       .size = DEVICE_BLOCK};
    commit->operation.done = done;
    disk_count(&disk->written_bytes, DEVICE_BLOCK);
    device_commit(disk->device, &write, &commit->operation);
}

static void second_copy_written(struct device_operation *operation, enum error error)
{
    if (error)
        return commit_failed(disk_of(operation), error);
    commit_succeeded(disk_of(operation));
}

static void first_copy_written(struct device_operation *operation, enum error error)
{
    struct cache_disk *disk = disk_of(operation);
    if (error)
        return commit_failed(disk, error);
    disk->commit.next_copy ^= 1;
    write_superblock(disk, second_copy_written);
}

static void blocks_flushed(struct device_operation *operation, enum error error)
{
    if (error)
        return commit_failed(disk_of(operation), error);
    write_superblock(disk_of(operation), first_copy_written);
}

// Writes the next run of full blocks. A flush follows the last run, so that a superblock never
// names a block that a power failure can undo.
static void write_blocks(struct device_operation *operation, enum error error)
{
    struct cache_disk *disk = disk_of(operation);
    struct disk_commit *commit = &disk->commit;
    if (error)
        return commit_failed(disk, error);
    uint64_t first = commit->next_block, end = commit->superblock->journal_end;
    if (first == end) {
        operation->done = blocks_flushed;
        return device_flush(disk->device, operation);
    }
    do {
        struct disk_journal_block *block = block_at(&disk->journal, commit->next_block);
        block->number = commit->next_block++;
        block->crc = disk_salted_crc(disk->seed, block, sizeof(*block));
    } while (commit->next_block < end && commit->next_block % disk->journal.capacity != 0 &&
             commit->next_block % disk->layout.journal_blocks != 0);
    const struct device_write write = {.offset = disk_journal_offset(disk, first),
                                       .memory = block_at(&disk->journal, first),
                                       .size =
                                           (uint32_t)(commit->next_block - first) * DEVICE_BLOCK};
    operation->done = write_blocks;
    disk_count(&disk->written_bytes, write.size);
    device_write(disk->device, &write, false, operation);
}

// The limit runs one segment ahead of the head, so that records seldom wait for a commit.
static uint64_t wanted_limit(const struct cache_disk *disk)
{
    uint64_t segment = disk->layout.segment_bytes;
    if (disk->stopping)
        return round_up_u64(disk->head, DEVICE_BLOCK);
    return (disk->head / segment + 2) * segment;
}

void disk_commit_begin(struct cache_disk *disk)
{
    struct disk_commit *commit = &disk->commit;
    struct disk_journal *journal = &disk->journal;
    struct disk_superblock *superblock = commit->superblock;
    CHECK(!commit->running);
    superblock->commit++;
    superblock->limit = wanted_limit(disk);

    pthread_mutex_lock(&journal->lock);
    if (superblock->limit > disk->layout.data_bytes) // recycles the oldest segment
        raise_floor_locked(disk, superblock->limit - disk->layout.data_bytes);
    const struct disk_journal_block *partial = block_at(journal, journal->end);
    superblock->floor = disk->floor;
    superblock->journal_end = journal->end;
    superblock->journal_start = partial->start;
    superblock->entry_count = journal->entry_count;
    memcpy(superblock->entries, partial->entries, journal->entry_count * sizeof(struct disk_entry));
    commit->next_block = journal->first;
    commit->changes = disk->changes;
    commit->shadow_end = disk_shadow_end(disk);
    journal->dirty = false;
    pthread_mutex_unlock(&journal->lock);

    superblock->crc = disk_superblock_crc(superblock);
    commit->running = true;
    commit->began_ns = disk->now_ns;
    if (commit->next_block < superblock->journal_end)
        write_blocks(&commit->operation, ERROR_NONE);
    else
        write_superblock(disk, first_copy_written);
}

bool disk_commit_poll(struct cache_disk *disk)
{
    struct disk_commit *commit = &disk->commit;
    pthread_mutex_lock(&disk->journal.lock);
    bool dirty = disk->journal.dirty;
    bool filling = disk->journal.end - disk->journal.first >= disk->journal.capacity / 4;
    pthread_mutex_unlock(&disk->journal.lock);
    if (commit->running || (commit->failed && disk->now_ns < commit->retry_ns))
        return dirty;
    bool overdue = disk->stopping || disk->now_ns - commit->began_ns >= COMMIT_INTERVAL_NS;
    if (!(dirty && overdue) && !filling && !commit->failed && disk->changes == disk->durable &&
        disk->limit == wanted_limit(disk) && !disk_probe_is_due(disk))
        return dirty;
    disk_commit_begin(disk);
    return false;
}
