// Connects the directory with the journal: entries go down, and the journal's events come up.
#include "storage/log/partitions/partitions.h"

struct writer {
    struct description description; // first
    struct journal *journal;
};

static void add_entry(struct description *description, const struct entry *entry, const void *rest,
                      uint32_t rest_size)
{
    snapshot_add(((struct writer *)description)->journal, entry, rest, rest_size);
}

// Runs are settled in the order in which they were opened.
static void find_settled(struct partitions *partitions)
{
    struct directory *directory = &partitions->directory;
    for (uint32_t i = 0; i < directory->segment_count; i++) {
        directory->segments[i].settled = directory->segments[i].used;
        directory->segments[i].settled_chain = directory->segments[i].chain;
    }
    for (const struct extent *run = partitions->settling.first; run; run = run->opened_next) {
        struct segment *segment = &directory->segments[run->segment];
        if (!run->partition || run->at >= segment->settled)
            continue;
        segment->settled = run->at;
        segment->settled_chain = run->chain;
    }
}

static void describe(struct partitions *partitions)
{
    struct writer writer = {.description.tell = add_entry, .journal = partitions->journal};
    find_settled(partitions);
    directory_describe(&partitions->directory, &writer.description);
    if (partitions->directory.clock.time_ms > 0 &&
        writer.journal->snapshots.used + DIRECTORY_CLOCK_SIZE <= partitions->layout->snapshot_size)
        directory_describe_clock(&partitions->directory, &writer.description);
}

static void on_journal_event(void *owner, enum journal_event event)
{
    struct partitions *partitions = owner;
    if (event == JOURNAL_ADVANCED)
        return settle(partitions);
    if (event == JOURNAL_SNAPSHOT)
        return describe(partitions);
    watches_call(&partitions->woken);
    uint32_t next = partitions->directory.free_first;
    journal_await_release(partitions->journal, next == SEGMENT_NONE
                                                   ? UINT64_MAX
                                                   : partitions->directory.segments[next].freed);
}

enum error partitions_init(struct partitions *partitions, struct journal *journal, uint64_t memory)
{
    partitions->journal = journal;
    partitions->device = journal->device;
    partitions->layout = &journal->layout;
    journal->notify = on_journal_event;
    journal->owner = partitions;
    if (extents_init(&partitions->arena, memory, partition_forget) ||
        directory_init(&partitions->directory, partitions->layout) ||
        indexes_init(&partitions->indexes, memory, partitions->layout->partition_max))
        return ERROR_NO_MEMORY;
    for (uint32_t i = 0; i < journal->group_count; i++)
        if (!partitions_reserve(partitions, journal->groups[i].room, &journal->groups[i].memory))
            return ERROR_NO_MEMORY;
    return ERROR_NONE;
}

void partitions_fini(struct partitions *partitions)
{
    aborted_fini(&partitions->aborted);
    compressor_destroy(partitions->compressor);
    indexes_fini(&partitions->indexes);
    directory_fini(&partitions->directory);
    extents_fini(&partitions->arena);
}

struct span partitions_memory(const struct partitions *partitions)
{
    return span_of(partitions->arena.memory, (size_t)partitions->arena.pages * ARENA_PAGE);
}
