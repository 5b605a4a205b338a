// The state of an idempotent producer, as it is stored.
#pragma once

#include <stdint.h>

#define PRODUCER_BATCHES 5u

// Of one producer in one partition.
struct producer {
    int64_t id;
    uint32_t partition;
    int16_t epoch;
    uint16_t count; // of batches that are known
    struct {
        uint64_t first_offset;
        int32_t sequence; // of the first record
        int32_t records;
    } batches[PRODUCER_BATCHES]; // the newest last; no records: a marker, or a refused first batch
};
