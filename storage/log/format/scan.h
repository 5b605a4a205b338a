// Looks through a segment for rot: batches that do not hold, and offsets that do not go on.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes/span.h"
#include "storage/device/device.h"

#define SCAN_SIZE (256u << 10) // bytes of a range, at first

struct rot {
    uint32_t at, size;                  // bytes, in the segment; 0: the records are missing
    uint64_t first_offset, next_offset; // what is lost is between them
};

struct scan {
    uint32_t at;       // where to go on: bytes from the segment's start
    uint32_t used;     // bytes of the segment
    uint32_t size_max; // of a batch
    uint32_t size;     // bytes of the next range, which begins at the block of `at`
    uint64_t offset;   // that is next
    uint64_t end_offset;
    bool whole;     // compaction has left nothing out: offsets that are missing are told, too
    struct rot rot; // of `size` 0: none since the last batch
    // Is called when it is known where rot ends.
    void (*found)(struct scan *scan, const struct rot *rot);
};

// Of `used` bytes, which have these offsets.
struct scan scan_segment(uint32_t used, uint64_t first_offset, uint64_t next_offset,
                         void (*found)(struct scan *, const struct rot *));

// Looks at the next range, whose memory begins with a block.
void scan_range(struct scan *scan, struct span range);

// Makes memory that the disk could not read into one that holds no batch: it is rot as any other.
void scan_unreadable(void *memory, uint32_t size);
bool scan_is_unreadable(const void *block); // the block is as scan_unreadable() leaves it
