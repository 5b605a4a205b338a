// The commands that an entry of the kind ENTRY_COMMAND holds: one or more, each behind its length
// (four bytes, big-endian).
#pragma once

#include "base/bytes/cursor.h"

#define COMMANDS_LENGTH_BYTES 4u

// Takes the next command; an empty span at the end, and where the bytes are none.
static inline struct span commands_next(struct cursor *cursor)
{
    if (cursor_left(cursor) == 0)
        return (struct span){0};
    uint32_t size = cursor_be32(cursor);
    return cursor_span(cursor, size);
}

static inline bool commands_are_valid(struct span bytes)
{
    struct cursor cursor = cursor_of(bytes);
    while (cursor_left(&cursor) > 0)
        if (commands_next(&cursor).size == 0)
            return false;
    return bytes.size > 0;
}
