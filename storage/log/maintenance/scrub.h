// Reads closed segments slowly, round after round, so that rot is found while there still are other
// copies of what it took. It is told once and never mended.
#pragma once

#include "storage/log/scan.h"

#define SCRUB_PLACES 256u // of rot that was told

struct scrub {
    uint64_t rate;         // bytes a second
    uint64_t ready_ms;     // when the next read may begin
    struct disk_scan disk; // its mark is 0 when it is done with the segment
    struct {
        uint32_t mark, at;
    } told[SCRUB_PLACES];
    uint32_t told_next;
};
