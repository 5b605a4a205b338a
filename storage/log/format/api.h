// What the log's users see of its format.
#pragma once

#include <stdint.h>

#define STORE_SETTINGS_MAX 256u // bytes of store_topic.settings

// What an acknowledged record survives.
// X(name, word)
#define STORE_DURABILITY_LIST(X)            \
    X(STORE_POWER_CUT, "power-cut")         \
    X(STORE_PROCESS_CRASH, "process-crash") \
    X(STORE_NOTHING, "none")

enum store_durability {
#define STORE_ENUMERATOR(name, word) name,
    STORE_DURABILITY_LIST(STORE_ENUMERATOR)
#undef STORE_ENUMERATOR
    STORE_DURABILITIES,
};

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
