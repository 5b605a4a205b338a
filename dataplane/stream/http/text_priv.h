// Small things about spans of text.
#pragma once

#include "base/bytes/span_text.h"

// What follows the first `size` bytes, if anything does.
static inline struct span text_from(struct span text, size_t size)
{
    return size < text.size ? span_of(text.data + size, text.size - size) : span_of(text.data, 0);
}
