// Byte tests and span helpers that the transformations and the parsers share.
#pragma once

#include <ctype.h>
#include <strings.h>

#include "base/bytes/hex.h"
#include "base/bytes/span_text.h"

static inline bool is_space(uint8_t byte)
{
    return byte == ' ' || (byte >= '\t' && byte <= '\r');
}

// Returns 0 past the end.
static inline uint8_t byte_at(struct span text, size_t offset)
{
    return offset < text.size ? text.data[offset] : 0;
}

// Returns the number that exactly `count` hexadecimal digits at `offset` spell, or -1.
static inline int hex_at(struct span text, size_t offset, size_t count)
{
    int number = 0;
    for (size_t i = 0; i < count; i++) {
        int digit = hex_value(byte_at(text, offset + i));
        if (digit < 0)
            return -1;
        number = number * 16 + digit;
    }
    return number;
}

static inline bool has_prefix(struct span text, const char *prefix)
{
    return text.size >= strlen(prefix) && memcmp(text.data, prefix, strlen(prefix)) == 0;
}

static inline bool equals_nocase(struct span text, const char *word)
{
    return text.size == strlen(word) && span_has_prefix_nocase(text, word);
}

static inline struct span trim_left(struct span text)
{
    while (text.size && is_space(text.data[0]))
        text = span_after(text, 1);
    return text;
}

static inline struct span trim_right(struct span text)
{
    while (text.size && is_space(text.data[text.size - 1]))
        text.size--;
    return text;
}
