// Writes bytes. `struct byte_writer` is the counterpart of the cursor: a write that does not fit
// makes it fail, and it then ignores all writes, so its user checks once, at the end.
#pragma once

#include "base/bytes/byteorder.h"
#include "base/bytes/span_text.h"

struct byte_writer {
    uint8_t *data; // borrowed
    size_t size, capacity;
    bool failed; // its user may also set this, to refuse the content
};

static inline struct byte_writer byte_writer_of(void *data, size_t capacity)
{
    return (struct byte_writer){.data = data, .capacity = capacity};
}

static inline struct span bytes_written(const struct byte_writer *out)
{
    return span_of(out->data, out->size);
}

static inline void bytes_put(struct byte_writer *out, struct span bytes)
{
    if (out->failed || bytes.size > out->capacity - out->size) {
        out->failed = true;
    } else if (bytes.size > 0) {
        memcpy(out->data + out->size, bytes.data, bytes.size);
        out->size += bytes.size;
    }
}

static inline void bytes_put_u8(struct byte_writer *out, uint8_t byte)
{
    bytes_put(out, span_of(&byte, 1));
}

static inline void bytes_put_string(struct byte_writer *out, const char *text)
{
    bytes_put(out, span_of_string(text));
}

static inline void bytes_put_decimal(struct byte_writer *out, uint64_t number)
{
    uint8_t digits[20];
    bytes_put(out, span_format_decimal(digits + sizeof(digits), number));
}

// The append functions are for memory that was sized beforehand. They return the end of what they
// wrote, as mempcpy() does.
static inline uint8_t *append_span(uint8_t *at, struct span bytes)
{
    return bytes.size > 0 ? mempcpy(at, bytes.data, bytes.size) : at;
}

static inline uint8_t *append_be16(uint8_t *at, uint16_t value)
{
    store_be16(at, value);
    return at + sizeof(value);
}

static inline uint8_t *append_be32(uint8_t *at, uint32_t value)
{
    store_be32(at, value);
    return at + sizeof(value);
}

static inline uint8_t *append_be64(uint8_t *at, uint64_t value)
{
    store_be64(at, value);
    return at + sizeof(value);
}

// Writes three bytes: RFC 3986 section 2.1.
static inline uint8_t *append_percent(void *at, uint8_t byte)
{
    static const uint8_t digits[] = "0123456789ABCDEF";
    return mempcpy(at, (uint8_t[]){'%', digits[byte >> 4], digits[byte & 15]}, 3);
}
