// Decides whether a device may be used, formats it if necessary, and divides the memory.
#include <stdlib.h>

#include "base/check.h"
#include "base/log.h"
#include "dataplane/cache/disk/disk_priv.h"

#define MIB (UINT64_C(1) << 20)

static uint64_t clamp(uint64_t value, uint64_t min, uint64_t max)
{
    return value < min ? min : value > max ? max : value;
}

// The journal has one entry for each KiB of data.
static struct disk_layout layout_of(uint64_t device_bytes)
{
    struct disk_layout layout = {
        .journal_blocks = clamp(device_bytes / 64, 0, 4096 * MIB) / DEVICE_BLOCK,
        .segment_bytes = clamp(device_bytes / 256 / MIB * MIB, MIB / 2, 16 * MIB),
    };
    layout.data_offset = (DISK_SUPERBLOCKS + layout.journal_blocks) * DEVICE_BLOCK;
    layout.data_bytes =
        (device_bytes - layout.data_offset) / layout.segment_bytes * layout.segment_bytes;
    return layout;
}

static void *allocate_blocks(size_t size)
{
    void *memory = aligned_alloc(DEVICE_BLOCK, size);
    return memory ? memset(memory, 0, size) : NULL;
}

// The index gets what the buffers leave: about two thirds of a small budget, most of a large one.
static enum error allocate(struct cache_disk *disk)
{
    uint64_t memory = disk->options.memory_bytes;
    uint64_t read_bytes = clamp(memory / 4, 0, 8 * MIB * disk->options.readers);
    disk->reader_bytes = read_bytes / disk->options.readers;
    disk->buffer_bytes = memory >= 32 * MIB ? 4 * DISK_BUFFER_BYTES : DISK_BUFFER_BYTES;
    disk->buffer_count = (uint32_t)clamp(memory / 8 / disk->buffer_bytes, 1, DISK_BUFFERS_MAX);
    disk->journal.capacity = (uint32_t)clamp(memory / 32 / DEVICE_BLOCK, 16, 1024);
    size_t journal_bytes = (size_t)disk->journal.capacity * DEVICE_BLOCK;
    disk->journal.blocks = allocate_blocks(journal_bytes);
    disk->commit.superblock = allocate_blocks(DEVICE_BLOCK);
    if (!disk->journal.blocks || !disk->commit.superblock)
        return ERROR_NO_MEMORY;
    for (uint32_t i = 0; i < disk->buffer_count; i++) {
        disk->buffers[i].disk = disk;
        disk->buffers[i].memory = allocate_blocks(disk->buffer_bytes);
        if (!disk->buffers[i].memory)
            return ERROR_NO_MEMORY;
    }
    uint64_t write_bytes = (uint64_t)disk->buffer_count * disk->buffer_bytes;
    return disk_index_init(&disk->index, memory - read_bytes - write_bytes - journal_bytes);
}

static bool has_magic(const struct disk_superblock *superblock)
{
    return memcmp(superblock->magic, DISK_MAGIC, sizeof(DISK_MAGIC)) == 0;
}

static bool is_valid(const struct disk_superblock *superblock)
{
    return has_magic(superblock) && superblock->version == DISK_FORMAT_VERSION &&
           superblock->crc == disk_superblock_crc(superblock) && superblock->floor > 0 &&
           superblock->floor <= superblock->limit && superblock->limit < DISK_POSITION_MAX &&
           superblock->limit % DEVICE_BLOCK == 0 && superblock->journal_end < DISK_POSITION_MAX &&
           superblock->journal_start <= superblock->limit &&
           superblock->entry_count <= DISK_BLOCK_ENTRIES;
}

// A file system may have been made over an old cache, so a signature counts before the magic.
// `confirmed`: the operator has said that a device too large to be read in full is unused.
static enum error check_ownership(struct device *device, const char *path,
                                  const struct disk_superblock *copies, bool confirmed, char *why)
{
    if (is_valid(&copies[0]) && is_valid(&copies[1]))
        return ERROR_NONE;
    struct device_contents contents;
    device_inspect(device, &contents);
    if (contents.signature[0])
        return error_explain(why, ERRBUF_SIZE, ERROR_INVALID,
                             "%s: not a Weir cache: found a signature of type '%s'; nothing was "
                             "changed. Check cache.disk",
                             path, contents.signature);
    if (has_magic(&copies[0]) || has_magic(&copies[1]) || contents.fill == DEVICE_BLANK ||
        (contents.fill == DEVICE_UNVERIFIED && confirmed))
        return ERROR_NONE;
    if (contents.fill == DEVICE_UNVERIFIED)
        return error_explain(why, ERRBUF_SIZE, ERROR_INVALID,
                             "%s: not a Weir cache, and too large to verify that it is empty; "
                             "nothing was changed. If it is unused, run weir-dataplane "
                             "--format-cache PATH once, and restart",
                             path);
    return error_explain(why, ERRBUF_SIZE, ERROR_INVALID,
                         "%s: not a Weir cache: it contains other data; nothing was changed. Check "
                         "cache.disk, or delete the file, or erase the device with blkdiscard -z",
                         path);
}

// Reads both superblocks, and fails unless the cache may use the device.
static enum error inspect(struct device *device, const char *path, struct disk_superblock *copies,
                          bool confirmed, char *why)
{
    if (device->size >= sizeof(*copies) * DISK_SUPERBLOCKS &&
        disk_read_now(device, 0, copies, sizeof(*copies) * DISK_SUPERBLOCKS))
        return error_explain(why, ERRBUF_SIZE, ERROR_DEVICE,
                             "%s: cannot be read; check the kernel log", path);
    return check_ownership(device, path, copies, confirmed, why);
}

struct claim {
    struct device_operation operation; // first
    enum error error;
    bool done;
};

static void claim_written(struct device_operation *operation, enum error error)
{
    struct claim *claim = (struct claim *)operation;
    claim->error = error;
    claim->done = true;
}

// The superblocks get only the magic and the version. The next start then formats the device.
static enum error write_claim(struct device *device, const char *path,
                              struct disk_superblock *copies, char *why)
{
    for (uint32_t i = 0; i < DISK_SUPERBLOCKS; i++)
        copies[i] = (struct disk_superblock){.magic = DISK_MAGIC, .version = DISK_FORMAT_VERSION};
    const struct device_write write = {.memory = copies, .size = DISK_SUPERBLOCKS * DEVICE_BLOCK};
    struct claim claim = {.operation.done = claim_written};
    device_commit(device, &write, &claim.operation);
    while (!claim.done)
        device_wait(device);
    if (claim.error)
        return error_explain(why, ERRBUF_SIZE, claim.error,
                             "%s: cannot be written; check the kernel log", path);
    return ERROR_NONE;
}

enum error cache_disk_claim(struct device *device, const char *path, char *why)
{
    if (device->size < CACHE_DISK_SIZE_MIN)
        return error_explain(why, ERRBUF_SIZE, ERROR_INVALID, "%s: smaller than %u MiB", path,
                             CACHE_DISK_SIZE_MIN >> 20);
    struct disk_superblock *copies = allocate_blocks(sizeof(*copies) * DISK_SUPERBLOCKS);
    if (!copies)
        return error_explain(why, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
    enum error error = inspect(device, path, copies, true, why);
    if (!error)
        error = device_prepare(device, 0, device->size, why);
    if (!error)
        error = write_claim(device, path, copies, why);
    free(copies);
    return error;
}

// Returns why the disk's contents cannot be used, or NULL.
static const char *find_mismatch(const struct cache_disk *disk,
                                 const struct disk_superblock *copies,
                                 const struct disk_superblock *newest)
{
    // Another version may have been interrupted between the two copies, or use only one.
    for (uint32_t i = 0; i < DISK_SUPERBLOCKS; i++)
        if (has_magic(&copies[i]) && copies[i].version != DISK_FORMAT_VERSION)
            return "another version of Weir wrote it";
    if (!is_valid(newest))
        return copies[0].commit || copies[1].commit ? "both superblocks are corrupt" : "it is new";
    if (newest->payload_version != disk->options.payload_version)
        return "another version of Weir wrote it";
    return newest->device_bytes == disk->device->size ? NULL : "its size has changed";
}

// Only the superblocks are written. The new seed invalidates all other blocks.
static void format(struct cache_disk *disk, uint64_t last_commit)
{
    uint64_t first_position = disk->layout.data_bytes; // position 0 stands for no record
    *disk->commit.superblock = (struct disk_superblock){
        .magic = DISK_MAGIC,
        .version = DISK_FORMAT_VERSION,
        .device_bytes = disk->device->size,
        .seed = disk->options.entropy,
        .commit = last_commit,
        .floor = first_position,
        .limit = first_position,
        .journal_start = first_position,
        .payload_version = disk->options.payload_version,
    };
}

static enum error load(struct cache_disk *disk, char *why)
{
    struct device *device = disk->device;
    struct disk_superblock *copies = (struct disk_superblock *)disk->buffers[0].memory;
    enum error error = inspect(device, disk->options.path, copies, false, why);
    if (error)
        return error;
    device_extend(device);
    if (device->size < CACHE_DISK_SIZE_MIN)
        return error_explain(why, ERRBUF_SIZE, ERROR_INVALID,
                             "%s: smaller than %u MiB; set cache.disk.size", disk->options.path,
                             CACHE_DISK_SIZE_MIN >> 20);
    error = device_prepare(device, 0, device->size, why);
    if (error)
        return error;

    disk->layout = layout_of(device->size);
    bool second =
        is_valid(&copies[1]) && (!is_valid(&copies[0]) || copies[1].commit > copies[0].commit);
    const struct disk_superblock *newest = &copies[second];
    const char *mismatch = find_mismatch(disk, copies, newest);
    if (mismatch) {
        log_info("cache: the disk tier starts empty", LOG_STRING("path", disk->options.path),
                 LOG_STRING("reason", mismatch));
        format(disk, is_valid(newest) ? newest->commit : 0);
    } else {
        *disk->commit.superblock = *newest;
    }
    disk->commit.next_copy = !second;
    disk->seed = disk->commit.superblock->seed;
    disk_recover(disk, disk->commit.superblock, disk->buffers[0].memory);
    return ERROR_NONE;
}

enum error cache_disk_open(struct device *device, const struct cache_disk_options *options,
                           struct cache_disk **disk, char *why)
{
    CHECK(options->memory_bytes >= CACHE_DISK_MEMORY_MIN && options->readers > 0);
    struct cache_disk *made = aligned_alloc(_Alignof(struct cache_disk), sizeof(*made));
    if (made)
        *made = (struct cache_disk){
            .device = device, .options = *options, .journal.lock = PTHREAD_MUTEX_INITIALIZER};
    enum error error = made ? allocate(made) : ERROR_NO_MEMORY;
    if (error)
        error_explain(why, ERRBUF_SIZE, error, "%s: out of memory", options->path);
    else
        error = load(made, why);
    if (error) {
        cache_disk_close(made);
        return error;
    }
    disk_shadow_adopt(made);
    // The copies may differ after a crash. A removal that finds nothing in the index relies on the
    // loaded state, so that state counts as a change until both copies have it.
    made->changes++;
    disk_commit_begin(made);
    while (made->commit.running)
        device_wait(device);
    *disk = made;
    return ERROR_NONE;
}

void cache_disk_close(struct cache_disk *disk)
{
    if (!disk)
        return;
    disk_index_fini(&disk->index);
    for (uint32_t i = 0; i < disk->buffer_count; i++)
        free(disk->buffers[i].memory);
    free(disk->commit.superblock);
    free(disk->journal.blocks);
    free(disk);
}

struct siphash_key cache_disk_seed(const struct cache_disk *disk)
{
    return disk->seed;
}
