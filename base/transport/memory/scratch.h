// Where a worker writes what is short (heads of messages and of chunks) before it is sent: one
// after the other into a small buffer, which lives until the last of them has gone.
#pragma once

#include "base/transport/memory/buffer.h"

struct scratch {
    struct buffers *buffers; // borrowed
    struct buffer *buffer;   // NULL: none yet
    uint32_t used;           // bytes
};

// Room for at least `size` bytes, up to BUFFER_SMALL_SIZE; `*room` is how many there are. NULL: no
// memory.
uint8_t *scratch_reserve(struct scratch *scratch, uint32_t size, uint32_t *room);

// The first `size` bytes of what was reserved last, written by now.
struct piece scratch_take(struct scratch *scratch, uint32_t size);

// Makes one piece of several that are short together: copying them costs less than it does to send
// (and with TLS to encrypt) each. Returns how many there are now.
uint32_t scratch_join(struct scratch *scratch, struct piece *pieces, uint32_t count);

void scratch_fini(struct scratch *scratch);

// Makes a piece of any size, and returns its bytes for writing. NULL: no memory.
uint8_t *scratch_create(struct scratch *scratch, uint32_t size, struct piece *piece);

// Copies bytes into a new piece. Returns false if out of memory.
bool scratch_copy(struct scratch *scratch, struct span bytes, struct piece *piece);
