// Rebuilds the index from the journal at startup.
//
// A journal block that cannot be read may have held removals. They concern only earlier records, so
// the floor rises to the `start` of the next good block. The same rule covers the oldest blocks,
// which the ring has overwritten.
#include "base/log.h"
#include "dataplane/cache/disk/disk_priv.h"

#define BLOCKS_PER_READ (DISK_BUFFER_BYTES / DEVICE_BLOCK)

struct blocking_read {
    struct device_operation operation; // first
    bool done;
    enum error error;
};

static void read_finished(struct device_operation *operation, enum error error)
{
    struct blocking_read *read = (struct blocking_read *)operation;
    read->done = true;
    read->error = error;
}

enum error disk_read_now(struct device *device, uint64_t offset, void *memory, uint32_t size)
{
    struct blocking_read read = {.operation.done = read_finished};
    device_read(device, offset, memory, size, &read.operation);
    while (!read.done)
        device_wait(device);
    return read.error;
}

static bool is_intact(const struct cache_disk *disk, const struct disk_journal_block *block,
                      uint64_t number)
{
    return block->number == number && block->start <= disk->head &&
           block->crc == disk_salted_crc(disk->seed, block, sizeof(*block));
}

// Returns the last block before which every entry is below the floor, or lost. The time to start
// therefore follows from the number of objects, not from the size of the journal.
static uint64_t find_first_block(struct cache_disk *disk, uint64_t end,
                                 struct disk_journal_block *block)
{
    uint64_t low = end > disk->layout.journal_blocks ? end - disk->layout.journal_blocks : 0;
    for (uint64_t high = end; high - low > 1;) {
        uint64_t middle = low + (high - low) / 2;
        if (disk_read_now(disk->device, disk_journal_offset(disk, middle), block, DEVICE_BLOCK) ||
            !is_intact(disk, block, middle) || block->start <= disk->floor)
            low = middle;
        else
            high = middle;
    }
    return low;
}

// Returns true unless the block before `end` was replayed.
static bool replay_blocks(struct cache_disk *disk, uint64_t first, uint64_t end,
                          struct disk_journal_block *blocks)
{
    bool after_gap = true;
    for (uint64_t number = first; number < end;) {
        uint64_t count = disk->layout.journal_blocks - number % disk->layout.journal_blocks;
        count = MIN(count, end - number);
        count = MIN(count, BLOCKS_PER_READ);
        enum error error = disk_read_now(disk->device, disk_journal_offset(disk, number), blocks,
                                         (uint32_t)count * DEVICE_BLOCK);
        for (uint32_t i = 0; i < count; i++, number++) {
            if (error || !is_intact(disk, &blocks[i], number)) {
                // An interrupted commit may have overwritten the oldest blocks.
                disk_count(&disk->corrupt, end - number < disk->layout.journal_blocks / 2);
                after_gap = true;
                continue;
            }
            if (after_gap)
                disk_raise_floor(disk, blocks[i].start);
            after_gap = false;
            for (uint32_t e = 0; e < DISK_BLOCK_ENTRIES; e++)
                disk_index_replay(disk, blocks[i].entries[e]);
        }
    }
    return after_gap;
}

void disk_recover(struct cache_disk *disk, const struct disk_superblock *superblock,
                  uint8_t *buffer)
{
    struct disk_journal_block *blocks = (struct disk_journal_block *)buffer;
    uint64_t end = superblock->journal_end;
    disk->floor = superblock->floor;
    disk->limit = superblock->limit;
    disk->head = superblock->limit;
    disk->written = superblock->limit;
    if (replay_blocks(disk, find_first_block(disk, end, blocks), end, blocks))
        disk_raise_floor(disk, superblock->journal_start);
    if (disk->corrupt > 0)
        log_warning("cache: the disk's journal is corrupt, older objects are dropped",
                    LOG_STRING("path", disk->options.path), LOG_UINT("blocks", disk->corrupt));

    struct disk_journal *journal = &disk->journal;
    struct disk_journal_block *partial = &journal->blocks[end % journal->capacity];
    journal->first = journal->end = end;
    journal->entry_count = superblock->entry_count;
    partial->start = superblock->journal_start;
    for (uint32_t i = 0; i < superblock->entry_count; i++) {
        partial->entries[i] = superblock->entries[i];
        disk_index_replay(disk, superblock->entries[i]);
    }
    disk_index_sweep(disk, UINT32_MAX);
}
