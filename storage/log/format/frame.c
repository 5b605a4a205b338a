#include <string.h>

#include "base/hash/crc32c.h"
#include "storage/log/format/format.h"

uint32_t frame_sum(const struct frame *frame)
{
    size_t skipped = offsetof(struct frame, size);
    return crc32c(0, span_of((const uint8_t *)frame + skipped, frame->size - skipped));
}

uint32_t frame_close(struct frame *frame)
{
    frame->magic = FORMAT_FRAME;
    frame->sum = frame_sum(frame);
    uint32_t whole = (uint32_t)round_up_u64(frame->size, DEVICE_BLOCK);
    memset((uint8_t *)frame + frame->size, 0, whole - frame->size);
    return whole;
}

const struct frame *frame_check(const struct superblock *layout, struct span memory,
                                uint64_t position)
{
    const struct frame *frame = (const struct frame *)memory.data;
    if (memory.size < sizeof(*frame) || frame->magic != FORMAT_FRAME ||
        frame->name != layout->name || frame->position != position ||
        position > FORMAT_POSITION_MAX || frame->needed > position ||
        (position | frame->needed) % DEVICE_BLOCK != 0 || frame->size < sizeof(*frame) ||
        frame->size > memory.size || frame->sum != frame_sum(frame))
        return NULL;
    return frame;
}

const struct entry *frame_next(const struct frame *frame, uint32_t *at)
{
    if (*at == 0)
        *at = sizeof(*frame);
    uint32_t left = frame->size - *at;
    const struct entry *entry = (const struct entry *)((const uint8_t *)frame + *at);
    if (*at > frame->size || left < sizeof(*entry) || entry->size < sizeof(*entry) ||
        entry->size > left)
        return NULL;
    *at += (uint32_t)round_up_u64(entry->size, 8);
    return entry;
}

uint32_t entry_write(void *to, const struct entry *entry, const void *rest, uint32_t rest_size)
{
    uint32_t size = entry->size + rest_size, whole = (uint32_t)round_up_u64(size, 8);
    memcpy(to, entry, entry->size);
    if (rest_size > 0)
        memcpy((uint8_t *)to + entry->size, rest, rest_size);
    memset((uint8_t *)to + size, 0, whole - size);
    ((struct entry *)to)->size = size;
    return whole;
}
