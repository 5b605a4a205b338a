// Frames for fuzz targets, in memory of exactly their size, so that a byte read or written beyond
// is seen.
#pragma once

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "dataplane/packet/wire/parse.h"
#include "tests/fuzz/fuzz.h"
#include "tests/packet/frame.h"

// A copy in `room` bytes, at least `size`; what is behind the copy is zero. The caller frees it.
static inline uint8_t *copy_of(const uint8_t *bytes, size_t size, size_t room)
{
    uint8_t *copy = calloc(1, room > 0 ? room : 1);
    CHECK(copy);
    if (size > 0)
        memcpy(copy, bytes, size);
    return copy;
}

// An address of a documentation network: 198.51.100.LAST or 2001:db8::LAST.
static inline struct ip_address example_address(bool v4, uint8_t last)
{
    const uint8_t bytes[16] = {0x20, 0x01, 0x0d, 0xb8, [15] = last};
    const uint8_t four_bytes[4] = {198, 51, 100, last};
    return v4 ? ip_from_v4(four_bytes) : ip_from_v6(bytes);
}

// Such a message has the other zero of one's complement as its checksum. An update makes it right.
static inline bool is_all_zeros(const uint8_t *frame, const struct wire_packet *packet)
{
    for (size_t at = packet->l4_offset; at < packet->end; at++)
        if (frame[at] != 0)
            return false;
    return true;
}

// Checks an input as it is, and with its checksums made right, which the fuzzer then need not
// guess.
static inline int check_frames(const uint8_t *data, size_t size,
                               void (*check)(const uint8_t *frame, size_t size))
{
    static struct frame fixed;
    uint8_t *frame = copy_of(data, size, size);
    check(frame, size);
    if (size > 0 && size <= sizeof(fixed.bytes)) {
        memcpy(fixed.bytes, data, size);
        fixed.size = size;
        frame_fix_checksums(&fixed);
        memcpy(frame, fixed.bytes, size);
        check(frame, size);
    }
    free(frame);
    return 0;
}
