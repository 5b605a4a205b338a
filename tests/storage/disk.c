#include "tests/storage/disk.h"

#include <stdlib.h>
#include <string.h>

#include "base/bytes/span.h"
#include "base/check.h"

static struct disk_operation *add(struct device *device, enum disk_act act, uint64_t offset,
                                  void *memory, uint32_t size, struct device_operation *operation)
{
    struct disk *disk = (struct disk *)device;
    CHECK(disk->waiting_count < DISK_OPERATIONS);
    CHECK(offset % DEVICE_BLOCK == 0 && size % DEVICE_BLOCK == 0);
    CHECK(offset <= device->size && size <= device->size - offset);
    struct disk_operation *added = &disk->waiting[disk->waiting_count++];
    *added = (struct disk_operation){.act = act,
                                     .offset = offset,
                                     .memory = memory,
                                     .size = size,
                                     .before = disk->cache_gone + disk->cache_count,
                                     .operation = operation};
    if (act == DISK_WRITE) {
        added->copy = malloc(size);
        memcpy(added->copy, memory, size);
    }
    return added;
}

static void disk_read(struct device *device, uint64_t offset, void *memory, uint32_t size,
                      struct device_operation *operation)
{
    add(device, DISK_READ, offset, memory, size, operation);
}

static void disk_write(struct device *device, const struct device_write *write, bool awaited,
                       struct device_operation *operation)
{
    add(device, DISK_WRITE, write->offset, (void *)write->memory, write->size, operation)->forced =
        awaited && device->commit == DEVICE_FORCES_UNIT_ACCESS;
}

static void disk_commit(struct device *device, const struct device_write *write,
                        struct device_operation *operation)
{
    if (!write) {
        struct disk_operation *flush = add(device, DISK_FLUSH, 0, NULL, 0, operation);
        flush->before = ((struct disk *)device)->lies ? 0 : flush->before;
        return;
    }
    if (device->commit == DEVICE_FORCES_UNIT_ACCESS)
        return disk_write(device, write, true, operation);
    add(device, DISK_WRITE, write->offset, (void *)write->memory, write->size, operation)->commits =
        true;
}

static void disk_flush(struct device *device, struct device_operation *operation)
{
    add(device, DISK_FLUSH, 0, NULL, 0, operation);
}

static void disk_wait(struct device *device)
{
    CHECK(disk_step((struct disk *)device));
}

static void disk_close(struct device *device)
{
}

static void disk_inspect(struct device *device, struct device_contents *contents)
{
    bool blank = span_is_zero(span_of(((struct disk *)device)->blocks, device->size));
    *contents = (struct device_contents){.fill = blank ? DEVICE_BLANK : DEVICE_HAS_DATA};
}

static const struct device_calls disk_calls = {
    .inspect = disk_inspect,
    .read = disk_read,
    .write = disk_write,
    .commit = disk_commit,
    .flush = disk_flush,
    .wait = disk_wait,
    .close = disk_close,
};

struct disk *disk_create(uint64_t size, uint64_t seed)
{
    struct disk *disk = calloc(1, sizeof(*disk));
    *disk = (struct disk){
        .device = {.calls = &disk_calls, .size = size, .ready = size, .commit = DEVICE_FLUSHES},
        .random = random_from_seed(seed),
        .blocks = calloc(1, size),
        .stable = calloc(1, size),
        .left = UINT64_MAX,
    };
    return disk;
}

static void forget(struct disk *disk)
{
    for (uint32_t i = 0; i < disk->waiting_count; i++)
        free(disk->waiting[i].copy);
    for (uint64_t i = 0; i < disk->cache_count; i++)
        free(disk->cache[i].bytes);
    disk->waiting_count = 0;
    disk->cache_count = 0;
}

void disk_destroy(struct disk *disk)
{
    forget(disk);
    free(disk->cache);
    free(disk->blocks);
    free(disk->stable);
    free(disk);
}

static void keep_in_cache(struct disk *disk, const struct disk_operation *write)
{
    if (disk->cache_count == disk->cache_room) {
        disk->cache_room = disk->cache_room ? 2 * disk->cache_room : 64;
        disk->cache = realloc(disk->cache, disk->cache_room * sizeof(*disk->cache));
    }
    disk->cache[disk->cache_count++] =
        (struct disk_write){.offset = write->offset, .size = write->size, .bytes = write->copy};
}

// Writes that had ended when the flush began are there for ever.
static void flush_cache(struct disk *disk, uint64_t before)
{
    uint64_t count = before > disk->cache_gone ? before - disk->cache_gone : 0;
    for (uint64_t i = 0; i < count; i++) {
        memcpy(disk->stable + disk->cache[i].offset, disk->cache[i].bytes, disk->cache[i].size);
        free(disk->cache[i].bytes);
    }
    disk->cache_count -= count;
    disk->cache_gone += count;
    memmove(disk->cache, disk->cache + count, disk->cache_count * sizeof(*disk->cache));
}

// What the cache has of the same sectors is older, and never gets there.
static void pass_cache(struct disk *disk, const struct disk_operation *write)
{
    memcpy(disk->stable + write->offset, write->copy, write->size);
    for (uint64_t i = 0; i < disk->cache_count; i++) {
        const struct disk_write *older = &disk->cache[i];
        for (uint64_t at = write->offset; at < write->offset + write->size; at += DEVICE_BLOCK)
            if (at >= older->offset && at < older->offset + older->size)
                memcpy(older->bytes + (at - older->offset), disk->stable + at, DEVICE_BLOCK);
    }
    free(write->copy);
}

static void end(struct disk *disk, const struct disk_operation *one)
{
    if (one->act == DISK_READ) {
        memcpy(one->memory, disk->blocks + one->offset, one->size);
        disk->reads++;
        disk->read_bytes += one->size;
    }
    if (one->act == DISK_FLUSH)
        flush_cache(disk, one->before);
    if (one->act == DISK_WRITE) {
        CHECK(memcmp(one->copy, one->memory, one->size) == 0);
        memcpy(disk->blocks + one->offset, one->copy, one->size);
        disk->written_bytes += one->size;
        if (one->forced)
            pass_cache(disk, one);
        else
            keep_in_cache(disk, one);
    }
}

// It was under way when the power went or its program ended, or it fails: who waits hears of an
// error, and what gets to the disk is chance.
static void fail(struct disk *disk, struct disk_operation *one)
{
    bool arrives = disk->stopped || (!disk->cut && random_below(&disk->random, 2) == 0);
    if (one->act == DISK_WRITE && arrives)
        memcpy(disk->blocks + one->offset, one->copy, one->size);
    if (one->act == DISK_WRITE && (arrives || disk->cut))
        keep_in_cache(disk, one);
    else
        free(one->copy);
    one->operation->done(one->operation, ERROR_DEVICE);
}

static bool is_unreadable(const struct disk *disk, const struct disk_operation *one)
{
    return one->act == DISK_READ && disk->unreadable_size > 0 &&
           one->offset < disk->unreadable + disk->unreadable_size &&
           disk->unreadable < one->offset + one->size;
}

static bool step(struct disk *disk, uint32_t chosen)
{
    struct disk_operation one = disk->waiting[chosen];
    disk->waiting[chosen] = disk->waiting[--disk->waiting_count];
    if (disk->left-- == 0)
        disk->cut = true;
    bool fails = disk->errors > 0 && random_below(&disk->random, disk->errors) == 0;
    disk->failed |= fails;
    if (disk->cut || disk->stopped || fails || is_unreadable(disk, &one)) {
        fail(disk, &one);
        return true;
    }
    end(disk, &one);
    if (one.commits && !disk->lies)
        disk_flush(&disk->device, one.operation);
    else
        one.operation->done(one.operation, ERROR_NONE);
    return true;
}

bool disk_step(struct disk *disk)
{
    return disk->waiting_count > 0 &&
           step(disk, (uint32_t)random_below(&disk->random, disk->waiting_count));
}

bool disk_step_except_flushes(struct disk *disk)
{
    uint32_t count = disk->waiting_count;
    uint32_t first = count > 0 ? (uint32_t)random_below(&disk->random, count) : 0;
    for (uint32_t i = 0; i < count; i++)
        if (disk->waiting[(first + i) % count].act != DISK_FLUSH)
            return step(disk, (first + i) % count);
    return false;
}

void disk_restart(struct disk *disk, bool power_cut)
{
    power_cut |= disk->cut;
    for (uint32_t i = 0; i < disk->waiting_count; i++) {
        struct disk_operation *one = &disk->waiting[i];
        if (one->act != DISK_WRITE)
            continue;
        if (!power_cut)
            memcpy(disk->blocks + one->offset, one->copy, one->size);
        keep_in_cache(disk, one);
        one->copy = NULL;
    }
    disk->waiting_count = 0;
    disk->cut = disk->stopped = disk->failed = false;
    disk->left = UINT64_MAX;
    if (!power_cut)
        return;
    // A later write of the same sector may have got there while an earlier one did not.
    for (uint64_t i = 0; i < disk->cache_count; i++) {
        bool is_whole = random_below(&disk->random, 3) == 0; // else a large write never would be
        for (uint32_t at = 0; at < disk->cache[i].size; at += DISK_SECTOR)
            if (is_whole || random_below(&disk->random, 2) == 0)
                memcpy(disk->stable + disk->cache[i].offset + at, disk->cache[i].bytes + at,
                       DISK_SECTOR);
        memcpy(disk->blocks + disk->cache[i].offset, disk->stable + disk->cache[i].offset,
               disk->cache[i].size);
    }
    forget(disk);
    if (!disk->is_unedited)
        memcpy(disk->blocks, disk->stable, disk->device.size);
}

void disk_rot(struct disk *disk, uint64_t offset)
{
    disk->blocks[offset] ^= 0x5a;
    disk->stable[offset] ^= 0x5a;
}

// A CRC does not change where its polynomial is added: here that of CRC-32C, lowest bits first.
void disk_rot_unseen(struct disk *disk, uint64_t offset)
{
    uint64_t polynomial = UINT64_C(0x82f63b78) << 1 | 1;
    for (uint32_t i = 0; i < 5; i++) {
        disk->blocks[offset + i] ^= (uint8_t)(polynomial >> 8 * i);
        disk->stable[offset + i] ^= (uint8_t)(polynomial >> 8 * i);
    }
}
