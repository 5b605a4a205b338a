#include "storage/log/partitions/salvage.h"

#include "base/log.h"
#include "base/os/clock.h"
#include "storage/log/format/scan.h"
#include "storage/log/journal/now.h"

#define PROBES 2u // one for each superblock

// After SALVAGE_TRIES failures, reads a superblock instead: if that works, the disk is still there.
static void read_next(struct salvage *salvage)
{
    uint64_t offset = salvage->offset + salvage->at;
    if (salvage->tries >= SALVAGE_TRIES)
        offset = (uint64_t)(salvage->tries - SALVAGE_TRIES) * DEVICE_BLOCK;
    device_read(salvage->device, offset, salvage->memory + salvage->at, DEVICE_BLOCK,
                &salvage->operation);
}

static void finish(struct salvage *salvage, enum error error)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    if (!error && salvage->bad > 0)
        log_limited(&limit, LOG_ERROR, "log: unreadable blocks: the records in them are skipped",
                    LOG_UINT("blocks", salvage->bad), LOG_UINT("from", salvage->offset),
                    LOG_UINT("until", salvage->offset + salvage->size),
                    LOG_STRING("remedy", "replace the disk"));
    salvage->caller->done(salvage->caller, error);
}

static void block_read(struct device_operation *operation, enum error error)
{
    struct salvage *salvage = (struct salvage *)operation;
    if (error && ++salvage->tries == SALVAGE_TRIES + PROBES)
        return finish(salvage, error);
    if (error)
        return read_next(salvage);
    if (salvage->tries >= SALVAGE_TRIES) {
        if (++salvage->bad > SALVAGE_BLOCKS_MAX)
            return finish(salvage, ERROR_DEVICE);
        scan_unreadable(salvage->memory + salvage->at, DEVICE_BLOCK);
    }
    salvage->tries = 0;
    salvage->at += DEVICE_BLOCK;
    if (salvage->at < salvage->size)
        read_next(salvage);
    else
        finish(salvage, ERROR_NONE);
}

void salvage_read(struct salvage *salvage, struct device *device, uint64_t offset, void *memory,
                  uint32_t size, struct device_operation *caller)
{
    *salvage = (struct salvage){.operation.done = block_read,
                                .device = device,
                                .caller = caller,
                                .memory = memory,
                                .offset = offset,
                                .size = size};
    read_next(salvage);
}
