// Variable-length integers as protobuf and Kafka encode them: seven bits per byte, the lowest
// first. A `uvarint` is unsigned. A `varint` is signed and zigzag-encoded, like protobuf's sint64.
#pragma once

#include "base/bytes/cursor.h"

#define VARINT_SIZE_MAX 10U

static inline uint64_t uvarint_read(struct cursor *cursor)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 7 * VARINT_SIZE_MAX; shift += 7) {
        uint8_t byte = cursor_u8(cursor);
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (!(byte & 0x80))
            return value;
    }
    cursor->failed = true;
    return 0;
}

// Fails on a sixth byte, or on a value of more than 32 bits (KIP-482).
static inline uint32_t uvarint_read32(struct cursor *cursor)
{
    const uint8_t *start = cursor->at;
    uint64_t value = uvarint_read(cursor);
    if (value <= UINT32_MAX && cursor->at - start <= 5)
        return (uint32_t)value;
    cursor->failed = true;
    return 0;
}

// Returns the bytes that a value takes: at most VARINT_SIZE_MAX.
static inline size_t uvarint_size(uint64_t value)
{
    return (size_t)(63 - __builtin_clzll(value | 1)) / 7 + 1;
}

// Returns the first byte after the value.
static inline uint8_t *uvarint_write(uint8_t *out, uint64_t value)
{
    for (; value > 0x7f; value >>= 7)
        *out++ = (uint8_t)(value | 0x80);
    *out++ = (uint8_t)value;
    return out;
}

static inline uint64_t varint_bits(int64_t value)
{
    return (uint64_t)value << 1 ^ (uint64_t)(value >> 63);
}

static inline int64_t varint_read(struct cursor *cursor)
{
    uint64_t bits = uvarint_read(cursor);
    return (int64_t)(bits >> 1 ^ (0 - (bits & 1)));
}

static inline size_t varint_size(int64_t value)
{
    return uvarint_size(varint_bits(value));
}

static inline uint8_t *varint_write(uint8_t *out, int64_t value)
{
    return uvarint_write(out, varint_bits(value));
}
