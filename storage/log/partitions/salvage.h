// Repeats a failed read block by block, so that one bad sector costs only the records in it.
// Unreadable blocks are filled with scan_unreadable() and then look like any other corruption.
#pragma once

#include "storage/device/device.h"

struct salvage {
    struct device_operation operation; // first
    struct device *device;
    struct device_operation *caller;
    uint8_t *memory;
    uint64_t offset;
    uint32_t size, at; // bytes
    uint32_t tries;    // failed reads for the block at `at`
    uint32_t bad;      // blocks that were given up
};

// Calls `caller` back. ERROR_DEVICE: the disk as a whole fails. It may come back, so the caller
// must not treat the data as lost.
void salvage_read(struct salvage *salvage, struct device *device, uint64_t offset, void *memory,
                  uint32_t size, struct device_operation *caller);
