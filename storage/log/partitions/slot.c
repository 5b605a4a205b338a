// Places for batches that are still arriving. A slot changes nothing that the log stores, and never
// makes another producer wait: a run has at most one, which gives way to any append.

#include "storage/log/spool_priv.h"

#define RUN_SIZE_MAX (256U << 10)

// A run that was filled is followed by one of twice its size.
uint32_t run_next_size(const struct partition *partition, uint32_t size)
{
    uint32_t run = partition->open ? 2 * extent_capacity(partition->newest) : DEVICE_BLOCK;
    return MAX(MIN(run, RUN_SIZE_MAX), size);
}

void spool_slot_open(struct spool *spool, struct partition *partition, struct spool_slot *slot)
{
    struct extent *run =
        partition->open && slot->size <= SPOOL_SMALL_MAX ? partition->newest : NULL;
    slot->bytes = slot->spare;
    if (run && run->slot)
        return;
    if (run && slot->size <= extent_capacity(run) - run->size) {
        slot->bytes = extent_memory(&spool->arena, run) + run->size;
    } else {
        uint32_t size = run ? run_next_size(partition, slot->size) : slot->size;
        slot->extent = spool_reserve(spool, size, &slot->bytes);
        if (!slot->extent)
            return;
    }
    slot->run = run;
    if (run)
        run->slot = slot;
}

void slot_detach(struct spool_slot *slot)
{
    if (slot->run)
        slot->run->slot = NULL;
    slot->run = NULL;
}

void spool_slot_close(struct spool_slot *slot)
{
    slot_detach(slot);
    if (slot->extent)
        extent_release(slot->extent);
    slot->extent = NULL;
    slot->bytes = slot->spare;
}

void slot_evict(struct extent *run)
{
    struct spool_slot *slot = run->slot;
    if (!slot)
        return;
    memcpy(slot->spare, slot->bytes, slot->size);
    spool_slot_close(slot);
}
