// Examines and edits a URL while it is being written.
#pragma once

#include "base/bytes/byte_writer.h"

static inline bool text_output_ends_in(const struct byte_writer *out, uint8_t byte)
{
    return out->size > 0 && out->data[out->size - 1] == byte;
}

// Reduces the slashes at `start` to one. A reference that starts with two names another host.
static inline void text_output_merge_slashes(struct byte_writer *out, size_t start)
{
    size_t end = start;
    while (end + 1 < out->size && out->data[end] == '/' && out->data[end + 1] == '/')
        end++;
    memmove(out->data + start, out->data + end, out->size - end);
    out->size -= end - start;
}
