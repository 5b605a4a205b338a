// The health of a log that nobody has open, without changing it: what opening it would bring, and
// every batch that does not hold. For `weirctl log check`.
#pragma once

#include "storage/log/format/scan.h"
#include "storage/log/store.h"

#define HEALTH_ROTS_MAX 1000u // that are listed; all are counted
#define HEALTH_NAME     250u

struct health_topic {
    char name[HEALTH_NAME];
    uint32_t partitions;
    enum store_durability durability;
    bool compacted;
};

struct health_partition {
    uint32_t topic; // among the health's
    uint32_t index; // among the topic's
    uint32_t segments;
    uint64_t first_offset, next_offset;
    uint64_t size; // bytes
    uint64_t rotten;
};

struct health_rot {
    uint32_t partition; // among the health's
    uint32_t segment;
    struct rot rot;
};

struct health {
    // The layout, in bytes.
    uint64_t size, journal_size, snapshot_size, segment_size;
    uint32_t segments, free_segments;
    bool superblocks[2]; // that hold
    struct {
        bool holds;
        uint64_t position; // of the journal, when it was taken
        uint32_t size;     // bytes
    } snapshots[2];
    uint32_t frames;              // that hold, in the journal
    struct store_figures opening; // what opening brings, and finds missing or rotten
    uint32_t topic_count, partition_count;
    struct health_topic *topics;         // owned
    struct health_partition *partitions; // owned
    uint64_t checked;                    // bytes of segments
    uint64_t rot_count;
    uint32_t rots_listed;
    struct health_rot rots[HEALTH_ROTS_MAX];
};

// Errors and `why` as store_open(): then the health has what was found before. `device` is
// borrowed. Free it in either case.
enum error health_check(struct device *device, struct health **health, char *why);
void health_free(struct health *health); // NULL is allowed
