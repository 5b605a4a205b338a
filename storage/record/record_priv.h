// A length and as many bytes, as records have keys, values and headers.
#pragma once

#include "base/bytes/varint.h"

static inline size_t record_bytes_size(struct span bytes)
{
    return bytes.data ? varint_size((int64_t)bytes.size) + bytes.size : varint_size(-1);
}

static inline uint8_t *record_bytes_write(uint8_t *out, struct span bytes)
{
    if (!bytes.data)
        return varint_write(out, -1);
    out = varint_write(out, (int64_t)bytes.size);
    memcpy(out, bytes.data, bytes.size);
    return out + bytes.size;
}
