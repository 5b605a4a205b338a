// Splits text that is in a span.
#pragma once

#include "base/span.h"

// Returns what follows the first `size` bytes, which the text must have.
static inline struct span span_after(struct span text, size_t size)
{
    return span_of(text.data + size, text.size - size);
}

// Removes `prefix` from the start of `*text`. Returns false, and changes nothing, if it is absent.
static inline bool span_take_prefix(struct span *text, const char *prefix)
{
    size_t size = strlen(prefix);
    if (text->size < size || memcmp(text->data, prefix, size) != 0)
        return false;
    *text = span_after(*text, size);
    return true;
}

// Returns the text before the first separator, or all of it, and leaves what follows in `*rest`.
static inline struct span span_cut(struct span *rest, uint8_t separator)
{
    const uint8_t *end = memchr(rest->data, separator, rest->size);
    struct span part = span_of(rest->data, end ? (size_t)(end - rest->data) : rest->size);
    size_t used = part.size + (end != NULL);
    *rest = span_of(rest->data + used, rest->size - used);
    return part;
}

// Skips the byte order mark of UTF-8, if the text starts with one.
static inline struct span span_without_bom(struct span text)
{
    bool has_bom = text.size >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0;
    return has_bom ? span_of(text.data + 3, text.size - 3) : text;
}
