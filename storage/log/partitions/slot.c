// Places for batches that are still arriving. A slot changes nothing that the log stores, and never
// makes another producer wait: a run has at most one, which gives way to any append.

#include "storage/log/partitions/partitions.h"

#define RUN_SIZE_MAX (256U << 10)

// A run that was filled is followed by one of twice its size.
uint32_t run_next_size(const struct partition *partition, uint32_t size)
{
    uint32_t run = partition->open ? 2 * extent_capacity(partition->newest) : DEVICE_BLOCK;
    return MAX(MIN(run, RUN_SIZE_MAX), size);
}

void slot_open(struct partitions *partitions, struct partition *partition, struct store_slot *slot)
{
    struct extent *run =
        partition->open && slot->size <= STORE_SMALL_MAX ? partition->newest : NULL;
    slot->bytes = slot->spare;
    if (run && run->slot)
        return;
    if (run && slot->size <= extent_capacity(run) - run->size) {
        slot->bytes = extent_memory(&partitions->arena, run) + run->size;
    } else {
        uint32_t size = run ? run_next_size(partition, slot->size) : slot->size;
        slot->extent = partitions_reserve(partitions, size, &slot->bytes);
        if (!slot->extent)
            return;
    }
    slot->run = run;
    if (run)
        run->slot = slot;
}

void slot_detach(struct store_slot *slot)
{
    if (slot->run)
        slot->run->slot = NULL;
    slot->run = NULL;
}

void slot_close(struct store_slot *slot)
{
    slot_detach(slot);
    if (slot->extent)
        extent_release(slot->extent);
    slot->extent = NULL;
    slot->bytes = slot->spare;
}

void slot_evict(struct extent *run)
{
    struct store_slot *slot = run->slot;
    if (!slot)
        return;
    memcpy(slot->spare, slot->bytes, slot->size);
    slot_close(slot);
}
