#include "storage/log/journal/now.h"

#include "base/log.h"
#include "storage/log/format/scan.h"

static void ended(struct device_operation *operation, enum error error)
{
    struct wait *wait = (struct wait *)operation;
    wait->ended = true;
    wait->error = error;
}

enum error wait_for(struct device *device, struct wait *wait)
{
    while (!wait->ended)
        device_wait(device);
    return wait->error;
}

enum error read_now(struct device *device, uint64_t offset, void *memory, uint64_t size)
{
    struct wait wait = {.operation.done = ended};
    device_read(device, offset, memory, (uint32_t)size, &wait.operation);
    return wait_for(device, &wait);
}

static bool read_block(struct device *device, uint64_t offset, void *memory)
{
    for (uint32_t i = 0; i < SALVAGE_TRIES; i++)
        if (!read_now(device, offset, memory, DEVICE_BLOCK))
            return true;
    return false;
}

// Returns true if the disk still reads one of the superblocks.
static bool is_alive(struct device *device, void *block)
{
    return read_block(device, 0, block) ||
           (device->size >= 2 * DEVICE_BLOCK && read_block(device, DEVICE_BLOCK, block));
}

static enum error read_blocks(struct device *device, uint64_t offset, uint8_t *memory,
                              uint64_t size, uint32_t bad_max, bool *unreadable)
{
    uint32_t bad = 0;
    *unreadable = false;
    if (!read_now(device, offset, memory, size))
        return ERROR_NONE;
    for (uint64_t at = 0; at < size; at += DEVICE_BLOCK) {
        if (read_block(device, offset + at, memory + at))
            continue;
        if (++bad > bad_max || !is_alive(device, memory + at))
            return ERROR_DEVICE;
        scan_unreadable(memory + at, DEVICE_BLOCK);
    }
    *unreadable = bad > 0;
    if (bad > 0)
        log_warning("log: unreadable blocks are treated as corrupt", LOG_UINT("blocks", bad),
                    LOG_UINT("from", offset), LOG_UINT("until", offset + size),
                    LOG_STRING("remedy", "replace the disk"));
    return ERROR_NONE;
}

enum error read_around_rot(struct device *device, uint64_t offset, void *memory, uint64_t size)
{
    bool unreadable;
    return read_blocks(device, offset, memory, size, SALVAGE_BLOCKS_MAX, &unreadable);
}

enum error read_segment_now(struct device *device, uint64_t offset, void *memory, uint64_t size,
                            bool *unreadable)
{
    return read_blocks(device, offset, memory, size, UINT32_MAX, unreadable);
}

void write_soon(struct device *device, const struct device_write *write, struct wait *wait)
{
    *wait = (struct wait){.operation.done = ended};
    device_write(device, write, false, &wait->operation);
}

enum error write_now(struct device *device, uint64_t offset, const void *memory, uint64_t size)
{
    struct wait wait;
    struct device_write write = {.offset = offset, .memory = memory, .size = (uint32_t)size};
    write_soon(device, &write, &wait);
    return wait_for(device, &wait);
}

enum error flush_now(struct device *device)
{
    struct wait wait = {.operation.done = ended};
    device_flush(device, &wait.operation);
    return wait_for(device, &wait);
}
