// A span is a borrowed run of bytes: where it starts and how long it is. It owns nothing.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/number.h"

struct span {
    const uint8_t *data; // borrowed
    size_t size;         // bytes
};

static inline struct span span_of(const void *data, size_t size)
{
    return (struct span){.data = data, .size = size};
}

// Returns an empty span for NULL.
static inline struct span span_of_string(const char *text)
{
    return span_of(text, text ? strlen(text) : 0);
}

// Whether there is nothing in it but zeros.
static inline bool span_is_zero(struct span span)
{
    return span.size == 0 ||
           (span.data[0] == 0 && memcmp(span.data, span.data + 1, span.size - 1) == 0);
}

static inline bool span_equal(struct span a, struct span b)
{
    return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

// Whether a text, which is not empty, stands anywhere in it.
static inline bool span_has_text(struct span span, const char *text)
{
    return span.size > 0 && memmem(span.data, span.size, text, strlen(text));
}
