// Reads all that a topic has from the disk, whatever of it is in memory, too: for who wants to know
// now. It goes on for as long as somebody asks how it goes.
#pragma once

#include "storage/log/maintenance/api.h"
#include "storage/log/maintenance/scrub.h"

struct verify {
    struct store_verification result;
    uint8_t topic[16];  // its id
    uint64_t until_ms;  // when nobody has asked for too long
    uint32_t partition; // among the topic's
    bool begun;         // with that partition:
    uint64_t first;     // what is before it is gone
    uint64_t offset;    // what is before it was looked at
    uint64_t end;       // what is behind it came later
    // The segment that comes next, or is being read:
    bool chosen, scanning;
    bool merged;                        // it, or the one before it
    uint32_t used;                      // bytes
    uint64_t first_offset, next_offset; // of those
    struct disk_scan disk;
};
