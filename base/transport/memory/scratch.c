#include "base/transport/memory/scratch.h"

#include <string.h>

#define JOINED_MAX 2048u

uint8_t *scratch_reserve(struct scratch *scratch, uint32_t size, uint32_t *room)
{
    DCHECK(size <= BUFFER_SMALL_SIZE);
    struct buffer *buffer = scratch->buffer;
    if (buffer && buffer->uses == 1)
        scratch->used = 0; // all that was written has gone
    if (!buffer || BUFFER_SMALL_SIZE - scratch->used < size) {
        struct buffer *next = buffer_take(scratch->buffers, BUFFER_SMALL);
        if (!next)
            return NULL;
        if (buffer)
            buffer_release(scratch->buffers, buffer);
        scratch->buffer = buffer = next;
        scratch->used = 0;
    }
    *room = BUFFER_SMALL_SIZE - scratch->used;
    return buffer->data + scratch->used;
}

struct piece scratch_take(struct scratch *scratch, uint32_t size)
{
    struct piece piece = {.buffer = scratch->buffer, .at = scratch->used, .size = size};
    DCHECK(size <= BUFFER_SMALL_SIZE - scratch->used);
    scratch->used += size;
    buffer_hold(scratch->buffer);
    return piece;
}

uint32_t scratch_join(struct scratch *scratch, struct piece *pieces, uint32_t count)
{
    uint32_t size = 0, room;
    for (uint32_t i = 0; i < count; i++)
        size += pieces[i].size;
    uint8_t *out = count > 1 && size <= JOINED_MAX ? scratch_reserve(scratch, size, &room) : NULL;
    if (!out)
        return count;
    for (uint32_t i = 0; i < count; i++) {
        memcpy(out, pieces[i].buffer->data + pieces[i].at, pieces[i].size);
        out += pieces[i].size;
        buffer_release(scratch->buffers, pieces[i].buffer);
    }
    pieces[0] = scratch_take(scratch, size);
    return 1;
}

void scratch_fini(struct scratch *scratch)
{
    if (scratch->buffer)
        buffer_release(scratch->buffers, scratch->buffer);
    scratch->buffer = NULL;
}

uint8_t *scratch_create(struct scratch *scratch, uint32_t size, struct piece *piece)
{
    if (size > BUFFER_SMALL_SIZE)
        return piece_create(scratch->buffers, size, piece);
    uint32_t capacity;
    uint8_t *out = scratch_reserve(scratch, size, &capacity);
    if (out)
        *piece = scratch_take(scratch, size);
    return out;
}

bool scratch_copy(struct scratch *scratch, struct span bytes, struct piece *piece)
{
    uint8_t *out = scratch_create(scratch, (uint32_t)bytes.size, piece);
    if (out)
        memcpy(out, bytes.data, bytes.size);
    return out != NULL;
}
