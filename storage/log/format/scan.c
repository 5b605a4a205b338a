#include "storage/log/format/scan.h"

#include <string.h>

#include "storage/record/batch_walk.h"

struct scan scan_segment(uint32_t used, uint64_t first_offset, uint64_t next_offset,
                         void (*found)(struct scan *, const struct rot *))
{
    return (struct scan){
        .used = used,
        .size_max = used < BATCH_HEADER_SIZE ? BATCH_HEADER_SIZE : used,
        .size = SCAN_SIZE,
        .offset = first_offset,
        .end_offset = next_offset,
        .found = found,
    };
}

// The next batch has this offset, or the segment ends with it.
static void end_rot(struct scan *scan, uint32_t at, uint64_t next_offset)
{
    if (scan->rot.size == 0 && scan->whole && next_offset > scan->offset)
        scan->found(scan, &(struct rot){
                              .at = at, .first_offset = scan->offset, .next_offset = next_offset});
    scan->rot.next_offset = next_offset;
    if (scan->rot.size > 0)
        scan->found(scan, &scan->rot);
    scan->rot.size = 0;
}

static void add_rot(struct scan *scan, uint32_t at, size_t size)
{
    if (scan->rot.size == 0)
        scan->rot = (struct rot){.at = at, .first_offset = scan->offset};
    scan->rot.size += (uint32_t)size;
}

// The CRC says nothing of the offset: it lies behind the batch before, and before the next one.
static void look_at_offset(struct scan *scan, const struct batch_walk *walk, uint32_t at)
{
    const struct batch *batch = &walk->batch;
    uint64_t first = (uint64_t)batch->base_offset, next = (uint64_t)batch_next_offset(batch);
    uint64_t end = scan->end_offset;
    struct batch_walk ahead = *walk;
    if (first > scan->offset && batch_walk_next(&ahead) == BATCH_WALK_FOUND &&
        (uint64_t)ahead.batch.base_offset >= scan->offset)
        end = (uint64_t)ahead.batch.base_offset;
    if (first < scan->offset || next > end || next <= first)
        return add_rot(scan, at, sizeof(first));
    end_rot(scan, at, first);
    scan->offset = next;
}

void scan_range(struct scan *scan, struct span range)
{
    uint32_t from = scan->at / BATCH_BLOCK_SIZE * BATCH_BLOCK_SIZE, before = scan->at;
    uint32_t left = scan->used - from;
    struct batch_walk walk = {
        .range = span_of(range.data, range.size < left ? range.size : left),
        .at = scan->at - from,
        .batch_size_max = scan->size_max,
        .more = range.size < left,
    };
    enum batch_walk_step step;
    while ((step = batch_walk_next(&walk)) == BATCH_WALK_FOUND || step == BATCH_WALK_ROT) {
        bool is_rot = step == BATCH_WALK_ROT;
        const struct span *found = is_rot ? &walk.rot : &walk.batch.bytes;
        uint32_t at = from + (uint32_t)(found->data - range.data);
        if (is_rot)
            add_rot(scan, at, found->size);
        else
            look_at_offset(scan, &walk, at);
    }
    scan->at = from + (uint32_t)walk.at;
    bool stays = step == BATCH_WALK_CUT && scan->at / BATCH_BLOCK_SIZE == before / BATCH_BLOCK_SIZE;
    scan->size = stays ? 2 * (uint32_t)range.size : SCAN_SIZE;
    if (scan->at >= scan->used)
        end_rot(scan, scan->at, scan->end_offset);
}

void scan_unreadable(void *memory, uint32_t size)
{
    memset(memory, 0xff, size); // zeros would pass for the end of a write
}

bool scan_is_unreadable(const void *block)
{
    const uint8_t *bytes = block;
    return bytes[0] == 0xff && memcmp(bytes, bytes + 1, DEVICE_BLOCK - 1) == 0;
}
