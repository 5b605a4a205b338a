// Overwrites the free segments that have held records of a compacted topic, so that a value which
// compaction has deleted leaves the disk. The log's thread.
//
// Nothing of this is stored. After a start, every free segment may hold such values. So the eraser
// reads each range first, and writes only where the range is not blank. It needs no flush either:
// the next start finds what a power failure has undone.
//
// The eraser marks its segment as busy during each read and write, so no partition can take the
// segment then. Between two ranges, a partition can, and the eraser gives the segment up. An erased
// segment moves to the front of the free list, so that partitions take the others last.
#pragma once

#include "storage/device/device.h"

#define ERASE_RANGE (256U << 10) // bytes of one read or write

struct cleaner;

struct eraser {
    uint8_t *memory; // of ERASE_RANGE bytes; owned
    bool is_busy;    // a read or write is in flight
    bool has_work;
    uint32_t at, size;    // bytes: the range in `directory.erasing`
    uint64_t ready_ms;    // when the next range may begin
    uint64_t snapshot_ms; // when it may ask for the next snapshot
    struct device_operation operation;
};

// Suspects all free segments of a log that has been recovered, if it has a compacted topic.
void erase_suspect_free_segments(struct cleaner *cleaner);

// Starts to write zeros at a byte `offset` of the device. `size` is at most ERASE_RANGE.
void erase_write_zeros(struct cleaner *cleaner, uint64_t offset, uint32_t size,
                       struct device_operation *operation);
