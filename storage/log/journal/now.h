// Reading and writing that is waited for: while the log is opened, when nobody does anything else.
#pragma once

#include "storage/device/device.h"

#define SALVAGE_TRIES      3u  // reads of a block before it is given up
#define SALVAGE_BLOCKS_MAX 16u // more bad blocks in one read suggest a failure of the whole disk

enum error read_now(struct device *device, uint64_t offset, void *memory, uint64_t size);
enum error write_now(struct device *device, uint64_t offset, const void *memory, uint64_t size);
enum error flush_now(struct device *device);

// As read_now(), but a block that cannot be read is logged, and holds nothing: it is rot as any
// other. ERROR_DEVICE: all of them fail, or many; that is rather the disk, which may come back.
enum error read_around_rot(struct device *device, uint64_t offset, void *memory, uint64_t size);

// As read_around_rot(), for records: any number of blocks may fail as long as the disk still reads
// a superblock. Sets `unreadable` if a block failed.
enum error read_segment_now(struct device *device, uint64_t offset, void *memory, uint64_t size,
                            bool *unreadable);

// One of several at once: `ended` says when it has.
struct wait {
    struct device_operation operation; // first
    bool ended;
    enum error error;
};

void write_soon(struct device *device, const struct device_write *write, struct wait *wait);
enum error wait_for(struct device *device, struct wait *wait);
