#include "base/transport/memory/chunk_queue.h"

#define CHUNK_MIN 1024U
#define CHUNK_MAX 16384U

// Each chunk is twice as large as the one before, so many short frames cost little memory.
static struct buffer *add_chunk(struct chunk_queue *queue, struct buffers *buffers, size_t wanted)
{
    size_t capacity = queue->first ? 2 * (size_t)queue->last->capacity : CHUNK_MIN;
    capacity = MAX(wanted, capacity);
    capacity = MIN(capacity, CHUNK_MAX);
    struct buffer *chunk = buffer_create(buffers, (uint32_t)capacity);
    if (!chunk)
        return NULL;
    *(queue->first ? &queue->last->next : &queue->first) = chunk;
    queue->last = chunk;
    return chunk;
}

bool chunk_queue_append(struct chunk_queue *queue, struct buffers *buffers, struct span data)
{
    while (data.size > 0) {
        struct buffer *chunk = queue->last;
        if (!queue->first || chunk->filled == chunk->capacity)
            chunk = add_chunk(queue, buffers, data.size);
        if (!chunk)
            return false;
        uint32_t size = chunk->capacity - chunk->filled;
        size = data.size < size ? (uint32_t)data.size : size;
        memcpy(chunk->data + chunk->filled, data.data, size);
        chunk->filled += size;
        data = span_of(data.data + size, data.size - size);
    }
    return true;
}
