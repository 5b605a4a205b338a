// A description of topics, partitions and segments goes to the disk whenever the journal has come
// a quarter further, so that the journal never has to say it all. There are two, of which the older
// one is overwritten; the journal is kept from the older one on, so each of them is enough.

#include "storage/log/journal/journal.h"
#include "storage/log/journal/now.h"

void snapshot_add(struct journal *journal, const struct entry *entry, const void *rest,
                  uint32_t rest_size)
{
    struct snapshots *snapshots = &journal->snapshots;
    snapshots->used += entry_write(snapshots->memory + snapshots->used, entry, rest, rest_size);
}

uint32_t snapshot_describe(struct journal *journal, uint64_t position)
{
    journal->snapshots.used = sizeof(struct frame);
    journal->notify(journal->owner, JOURNAL_SNAPSHOT);
    return journal_close_frame(journal, journal->snapshots.memory, journal->snapshots.used,
                               position);
}

bool snapshot_take(struct journal *journal)
{
    struct snapshots *snapshots = &journal->snapshots;
    uint64_t position = journal->position;
    if (snapshots->taken ||
        (!snapshots->is_wanted && position - snapshots->newest < journal->layout.journal_size / 4))
        return false;
    snapshots->is_wanted = false;
    snapshots->size = snapshot_describe(journal, position);
    snapshots->taken = position;
    return true;
}

static void flushed(struct device_operation *operation, enum error error)
{
    struct journal *journal = CONTAINER_OF(operation, struct journal, snapshots.operation);
    struct snapshots *snapshots = &journal->snapshots;
    if (error)
        return journal_fail(journal, error);
    journal->released = MAX(journal->released, ((const struct frame *)snapshots->memory)->needed);
    snapshots->older = snapshots->newest;
    snapshots->newest = snapshots->taken;
    snapshots->taken = 0;
    snapshots->slot = !snapshots->slot;
    journal->notify(journal->owner, JOURNAL_ADVANCED);
    journal_poll(journal);
}

static void written(struct device_operation *operation, enum error error)
{
    struct journal *journal = CONTAINER_OF(operation, struct journal, snapshots.operation);
    if (error)
        return journal_fail(journal, error);
    operation->done = flushed;
    device_flush(journal->device, operation);
}

bool snapshot_catch_up(struct journal *journal)
{
    struct snapshots *snapshots = &journal->snapshots;
    if (!snapshots->taken && snapshots->newest < journal->filled) {
        snapshots->taken = journal->position;
        snapshots->size = snapshot_describe(journal, snapshots->taken);
        snapshot_write(journal);
    }
    return snapshots->taken != 0;
}

void snapshot_repeat(struct journal *journal)
{
    struct snapshots *snapshots = &journal->snapshots;
    struct frame *newest = (struct frame *)snapshots->memory;
    if (snapshots->taken ||
        (snapshots->older == snapshots->newest && journal->released == journal->needed))
        return;
    newest->needed = journal->needed;
    newest->sum = frame_sum(newest);
    snapshots->size = (uint32_t)round_up_u64(newest->size, DEVICE_BLOCK);
    snapshots->taken = snapshots->newest;
    snapshot_write(journal);
}

void snapshot_write(struct journal *journal)
{
    struct snapshots *snapshots = &journal->snapshots;
    if (snapshots->size == 0)
        return;
    struct device_write write = {
        .offset = snapshot_offset(&journal->layout, snapshots->slot),
        .memory = snapshots->memory,
        .size = snapshots->size,
    };
    snapshots->size = 0;
    snapshots->operation.done = written;
    device_write(journal->device, &write, false, &snapshots->operation);
}

// Both say the same at first: the older one must be enough, too. The one from which the log was
// opened goes last, since the other one may be rotten.
enum error snapshots_make(struct journal *journal)
{
    struct snapshots *snapshots = &journal->snapshots;
    uint64_t position = journal->position;
    uint32_t size = snapshot_describe(journal, position);
    enum error error = ERROR_NONE;
    for (uint32_t i = 0; i < 2 && !error; i++) {
        uint64_t offset = snapshot_offset(&journal->layout, i ? !snapshots->slot : snapshots->slot);
        error = write_now(journal->device, offset, snapshots->memory, size);
        if (!error)
            error = flush_now(journal->device);
    }
    snapshots->newest = snapshots->older = position;
    journal->released = journal->needed;
    journal->needed = journal->flushed = position;
    journal->sealed = journal->announced = position;
    return error;
}
