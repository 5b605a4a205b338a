#include "storage/log/partitions/isolation.h"

#include <stdlib.h>

#include "storage/log/partitions/partitions.h"

#define CHECKS_PER_CALL 16384u // ranges

// Returns the position of the first open transaction that begins at `offset` or later.
static uint32_t find_open(const struct partition *partition, uint64_t offset)
{
    uint32_t at = partition->open_count;
    while (at > 0 && partition->open_offsets[at - 1] >= offset)
        at--;
    return at;
}

enum error isolation_open(struct partitions *partitions, struct partition *partition,
                          uint64_t first_offset)
{
    uint64_t *offsets =
        reallocarray(partition->open_offsets, partition->open_count + 1, sizeof(*offsets));
    if (!offsets)
        return ERROR_NO_MEMORY;
    partition->open_offsets = offsets;
    uint32_t at = find_open(partition, first_offset);
    memmove(offsets + at + 1, offsets + at, (partition->open_count++ - at) * sizeof(*offsets));
    offsets[at] = first_offset;
    directory_recount(&partitions->directory, partition);
    return ERROR_NONE;
}

void isolation_close(struct partitions *partitions, struct partition *partition,
                     uint64_t first_offset)
{
    uint64_t *offsets = partition->open_offsets;
    uint32_t at = find_open(partition, first_offset);
    CHECK(at < partition->open_count && offsets[at] == first_offset);
    memmove(offsets + at, offsets + at + 1, (--partition->open_count - at) * sizeof(*offsets));
    directory_recount(&partitions->directory, partition);
    if (at == 0)
        partition_take_watches(partition, &partitions->woken);
}

const struct producer *isolation_next_producer(const struct partitions *partitions,
                                               const struct partition *partition,
                                               uint32_t *position)
{
    const struct directory *directory = &partitions->directory;
    return producers_next_in(directory->producers, partition_number(directory, partition),
                             position);
}

bool isolation_has_marker(const struct partitions *partitions, const struct partition *partition,
                          int64_t producer_id, uint64_t first_offset)
{
    const struct directory *directory = &partitions->directory;
    return producers_has_marker(directory->producers, partition_number(directory, partition),
                                producer_id, first_offset);
}

struct aborted *isolation_aborted(struct partitions *partitions)
{
    return &partitions->aborted;
}

static bool is_obsolete(const struct partitions *partitions, const struct aborted_range *range)
{
    const struct partition *partition =
        partitions_find_id(partitions, range->topic_id, range->partition);
    return !partition || range->end_offset <= partition->first_offset ||
           range->end_offset <= partition->purged_offset;
}

uint32_t isolation_find_obsolete(struct partitions *partitions, struct aborted_range *found,
                                 uint32_t max)
{
    const struct aborted_range *range;
    uint32_t count = 0;
    for (uint32_t i = 0;
         i < CHECKS_PER_CALL && count < max && (range = aborted_visit(&partitions->aborted)); i++)
        if (is_obsolete(partitions, range))
            found[count++] = *range;
    return count;
}

bool isolation_is_aborted(const struct partitions *partitions, const struct partition *partition,
                          const struct batch *batch)
{
    if ((batch->attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL)) != BATCH_TRANSACTIONAL)
        return false;
    struct aborted_range point = {.partition = partition->index,
                                  .producer_id = batch->producer_id,
                                  .first_offset = (uint64_t)batch->base_offset,
                                  .end_offset = (uint64_t)batch->base_offset + 1};
    memcpy(point.topic_id, partition->topic->options.id, sizeof(point.topic_id));
    return aborted_has(&partitions->aborted, &point);
}

uint64_t isolation_merges(const struct partitions *partitions)
{
    return partitions->journal->figures.merges;
}

// Returns the size of the batches at the start of `piece` that begin before `offset`.
static size_t size_before(struct span piece, uint64_t offset)
{
    size_t size = 0;
    while (size < piece.size && load_be64(piece.data + size) < offset)
        size += batch_size_at(piece.data + size);
    return size;
}

void isolation_cut_read(struct store_read *read)
{
    const struct partition *partition = read->partition;
    if (read->count == 0)
        return;
    if (partition->life != read->life || read->offset < partition->first_offset)
        return partition_read_end(read);
    while (read->count > 0 && partition->open_count > 0) {
        struct span *last = &read->pieces[read->count - 1];
        last->size = size_before(*last, partition->open_offsets[0]);
        if (last->size > 0)
            return;
        read_drop_last(read);
    }
}

void partition_hold(struct partitions *partitions, struct partition *partition, uint64_t offset)
{
    if (partition->held_end == 0 || offset < partition->held_end)
        partition->held_end = offset + 1;
    directory_recount(&partitions->directory, partition);
}

void partition_release_hold(struct partitions *partitions, struct partition *partition)
{
    partition->held_end = 0;
    directory_recount(&partitions->directory, partition);
}
