// Received bytes that were copied to wait for their reader.
#pragma once

#include "base/transport/memory/buffer.h"

// Starts zeroed.
struct chunk_queue {
    struct buffer *first, *last; // `last` is valid only if `first` is not NULL
};

// Returns false if out of memory. A part of the data may then have been added.
bool chunk_queue_append(struct chunk_queue *queue, struct buffers *buffers, struct span data);

// Removes the first chunk. Returns a piece without a buffer if the queue is empty.
static inline struct piece chunk_queue_take(struct chunk_queue *queue)
{
    struct buffer *chunk = queue->first;
    if (!chunk)
        return (struct piece){.buffer = NULL};
    queue->first = chunk->next;
    return (struct piece){.buffer = chunk, .size = chunk->filled};
}
