#include "storage/log/partitions/strangers.h"

#include <string.h>

#include "base/os/pages.h"
#include "storage/log/journal/now.h"
#include "storage/record/batch_walk.h"

// Their CRC holds no more; their length does, so that what follows is found.
static void spoil(struct span range, size_t from, size_t until)
{
    struct batch_walk walk = {
        .range = span_of(range.data, until), .at = from, .batch_size_max = BATCH_SIZE_MAX};
    enum batch_walk_step step;
    while ((step = batch_walk_next(&walk)) == BATCH_WALK_FOUND || step == BATCH_WALK_ROT)
        if (step == BATCH_WALK_FOUND)
            batch_spoil((uint8_t *)walk.batch.bytes.data);
}

// The journal's entry of a batch, or NULL. They are in the order of their offsets, too.
static const struct entry_batch *find_known(const struct batch *batch,
                                            const struct entry_batch *const *known, uint32_t count)
{
    uint32_t low = 0, high = count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (known[middle]->first_offset < (uint64_t)batch->base_offset)
            low = middle + 1;
        else
            high = middle;
    }
    bool found = low < count && memcmp(known[low] + 1, batch->bytes.data, BATCH_HEADER_SIZE) == 0;
    return found ? known[low] : NULL;
}

// Returns whether there are strangers in the range, which begins with the block where the segment
// may not have lasted.
static bool spoil_strangers(const struct segment *segment, struct span range,
                            const struct entry_batch *const *known, uint32_t count)
{
    struct batch_walk walk = {
        .range = range, .at = segment->settled % DEVICE_BLOCK, .batch_size_max = BATCH_SIZE_MAX};
    uint32_t chain = segment->settled_chain;
    size_t vouched = walk.at; // what is before it is the partition's
    bool found = false, unknown = false;
    enum batch_walk_step step;
    while ((step = batch_walk_next(&walk)) == BATCH_WALK_FOUND || step == BATCH_WALK_ROT) {
        if (step == BATCH_WALK_ROT)
            continue;
        const struct entry_batch *entry = find_known(&walk.batch, known, count);
        if (entry && unknown && chain != entry->chain) {
            spoil(range, vouched, (size_t)(walk.batch.bytes.data - range.data));
            found = true;
        }
        chain = chain_add(entry ? entry->chain : chain, walk.batch.bytes.data);
        unknown = !entry;
        if (entry)
            vouched = walk.at;
    }
    if (unknown && chain != segment->chain) {
        spoil(range, vouched, range.size);
        found = true;
    }
    return found;
}

// Whether the journal tells of all that came to the segment since it lasted: then nobody else's is
// there, and it need not be read.
static bool is_all_known(const struct segment *segment, const struct entry_batch *const *known,
                         uint32_t count)
{
    uint32_t chain = segment->settled_chain;
    for (uint32_t i = 0; i < count; i++) {
        if (known[i]->at < segment->settled)
            continue;
        if (known[i]->chain != chain)
            return false;
        chain = chain_add(chain, known[i] + 1);
    }
    return chain == segment->chain;
}

enum error disown_strangers(struct partitions *partitions, uint32_t number,
                            const struct entry_batch *const *known, uint32_t count)
{
    const struct segment *segment = &partitions->directory.segments[number];
    uint32_t from = segment->settled / DEVICE_BLOCK * DEVICE_BLOCK;
    uint64_t whole = round_up_u64(segment->used - from, DEVICE_BLOCK);
    uint64_t offset = segment_offset(partitions->layout, number) + from;
    void *memory;
    if (!segment->partition || segment->settled >= segment->used ||
        is_all_known(segment, known, count))
        return ERROR_NONE;
    enum error error = pages_map(whole, &memory);
    if (error)
        return error;
    bool unreadable;
    error = read_segment_now(partitions->device, offset, memory, whole, &unreadable);
    if (!error && spoil_strangers(segment, span_of(memory, segment->used - from), known, count))
        error = write_now(partitions->device, offset, memory, whole);
    pages_unmap(memory, whole);
    return error;
}
