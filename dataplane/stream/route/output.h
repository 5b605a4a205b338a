// A bounded buffer in which a header value or a URL is built.
#pragma once

#include "base/byte_writer.h"

struct text_output {
    uint8_t *data; // borrowed
    size_t size, capacity;
    bool failed; // something did not fit, or was not allowed where it stood
};

static inline void text_output_put(struct text_output *out, struct span text)
{
    out->failed |= text.size > out->capacity - out->size;
    if (out->failed || text.size == 0)
        return;
    memcpy(out->data + out->size, text.data, text.size);
    out->size += text.size;
}

static inline void text_output_byte(struct text_output *out, uint8_t byte)
{
    out->failed |= out->size == out->capacity;
    if (!out->failed)
        out->data[out->size++] = byte;
}

static inline bool text_output_ends_in(const struct text_output *out, uint8_t byte)
{
    return out->size > 0 && out->data[out->size - 1] == byte;
}

// Reduces the slashes at `start` to one. A reference that starts with two names another host.
static inline void text_output_merge_slashes(struct text_output *out, size_t start)
{
    size_t end = start;
    while (end + 1 < out->size && out->data[end] == '/' && out->data[end + 1] == '/')
        end++;
    memmove(out->data + start, out->data + end, out->size - end);
    out->size -= end - start;
}
