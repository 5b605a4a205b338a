// Messages out of a stream of bytes: each is preceded by its size (4 bytes, big-endian). What a
// peer says is long takes memory only as it comes.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes/span.h"

#define INBOX_SIZE_BYTES 4u

struct inbox {
    uint32_t size_max; // of a message
    uint8_t *bytes;    // of one that is not whole; owned
    uint32_t got, room;
};

// Takes bytes, and gives each message that is whole by them to `take`, which says whether it wants
// more. False: that did not, a message is empty or too long, or there is no memory.
bool inbox_take(struct inbox *inbox, struct span bytes,
                bool (*take)(void *context, struct span message), void *context);

void inbox_fini(struct inbox *inbox);
