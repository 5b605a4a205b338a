// Reads closed segments slowly, round after round, so that rot is found while there still are other
// copies of what it took. It is told once and never mended.
#pragma once

#include "storage/log/format/scan.h"

#define SCRUB_PLACES 256u // of rot that was told

struct cleaner;

// A scan whose ranges are read from the disk while the log goes on.
struct disk_scan {
    struct scan scan;
    uint32_t segment;
    uint32_t mark; // of that segment, when it was chosen
    bool under_way;
    struct extent *extent; // that is being read to
    uint32_t size;         // bytes of it
    struct device_operation operation;
};

// Begins to read the next range; `done` calls disk_scan_end(). False: there is no memory just now.
bool disk_scan_begin(struct cleaner *cleaner, struct disk_scan *disk,
                     void (*done)(struct device_operation *operation, enum error error));

// Looks at what was read. False: the segment is another one by now, and nobody looked.
bool disk_scan_end(struct cleaner *cleaner, struct disk_scan *disk, enum error error);

struct scrub {
    uint64_t rate;         // bytes a second
    uint64_t ready_ms;     // when the next read may begin
    struct disk_scan disk; // its mark is 0 when it is done with the segment
    struct {
        uint32_t mark, at;
    } told[SCRUB_PLACES];
    uint32_t told_next;
};
