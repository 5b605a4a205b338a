// A description of topics, partitions and segments goes to the disk whenever the journal has come
// a quarter further, so that the journal never has to say it all. There are two, of which the older
// one is overwritten; the journal is kept from the older one on, so each of them is enough.

#include "storage/log/spool_priv.h"

struct writer {
    struct description description; // first
    uint8_t *memory;
    uint32_t used;
};

static void add_entry(struct description *description, const struct entry *entry, const void *rest,
                      uint32_t rest_size)
{
    struct writer *writer = (struct writer *)description;
    writer->used += entry_write(writer->memory + writer->used, entry, rest, rest_size);
}

// Runs are settled in the order in which they were opened.
static void find_settled(struct spool *spool)
{
    struct directory *directory = &spool->directory;
    for (uint32_t i = 0; i < directory->segment_count; i++) {
        directory->segments[i].settled = directory->segments[i].used;
        directory->segments[i].settled_chain = directory->segments[i].chain;
    }
    for (const struct extent *run = spool->settling.first; run; run = run->opened_next) {
        struct segment *segment = &directory->segments[run->segment];
        if (!run->partition || run->at >= segment->settled)
            continue;
        segment->settled = run->at;
        segment->settled_chain = run->chain;
    }
}

uint32_t snapshot_describe(struct spool *spool, uint64_t position)
{
    struct writer writer = {
        .description.tell = add_entry,
        .memory = spool->snapshots.memory,
        .used = sizeof(struct frame),
    };
    find_settled(spool);
    directory_describe(&spool->directory, &writer.description);
    if (spool->directory.clock.time_ms > 0 &&
        writer.used + DIRECTORY_CLOCK_SIZE <= spool->layout.snapshot_size)
        directory_describe_clock(&spool->directory, &writer.description);
    return frame_close(spool, writer.memory, writer.used, position);
}

bool snapshot_take(struct spool *spool)
{
    struct snapshots *snapshots = &spool->snapshots;
    uint64_t position = spool->journal.position;
    if (snapshots->taken ||
        (!snapshots->is_wanted && position - snapshots->newest < spool->layout.journal_size / 4))
        return false;
    snapshots->is_wanted = false;
    snapshots->size = snapshot_describe(spool, position);
    snapshots->taken = position;
    return true;
}

static void flushed(struct device_operation *operation, enum error error)
{
    struct spool *spool = spool_of(operation, snapshots.operation);
    struct snapshots *snapshots = &spool->snapshots;
    if (error)
        return spool_fail(spool, error);
    spool->journal.released =
        MAX(spool->journal.released, ((const struct frame *)snapshots->memory)->needed);
    snapshots->older = snapshots->newest;
    snapshots->newest = snapshots->taken;
    snapshots->taken = 0;
    snapshots->slot = !snapshots->slot;
    settle(spool);
    spool_submit(spool);
}

static void written(struct device_operation *operation, enum error error)
{
    struct spool *spool = spool_of(operation, snapshots.operation);
    if (error)
        return spool_fail(spool, error);
    operation->done = flushed;
    device_flush(spool->device, operation);
}

bool snapshot_catch_up(struct spool *spool)
{
    struct snapshots *snapshots = &spool->snapshots;
    if (!snapshots->taken && snapshots->newest < spool->journal.filled) {
        snapshots->taken = spool->journal.position;
        snapshots->size = snapshot_describe(spool, snapshots->taken);
        snapshot_write(spool);
    }
    return snapshots->taken != 0;
}

void snapshot_repeat(struct spool *spool)
{
    struct snapshots *snapshots = &spool->snapshots;
    struct frame *newest = (struct frame *)snapshots->memory;
    if (snapshots->taken ||
        (snapshots->older == snapshots->newest && spool->journal.released == spool->journal.needed))
        return;
    newest->needed = spool->journal.needed;
    newest->sum = frame_sum(newest);
    snapshots->size = (uint32_t)round_up_u64(newest->size, DEVICE_BLOCK);
    snapshots->taken = snapshots->newest;
    snapshot_write(spool);
}

void snapshot_write(struct spool *spool)
{
    struct snapshots *snapshots = &spool->snapshots;
    if (snapshots->size == 0)
        return;
    struct device_write write = {
        .offset = snapshot_offset(&spool->layout, snapshots->slot),
        .memory = snapshots->memory,
        .size = snapshots->size,
    };
    snapshots->size = 0;
    snapshots->operation.done = written;
    device_write(spool->device, &write, false, &snapshots->operation);
}
