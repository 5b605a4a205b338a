// Consumer lag: how many records lie between a group's committed offsets and the ends of its
// partitions. As in Kafka, a partition without a committed offset has no lag. Records that
// retention has deleted do not count. Runs on the broker's thread.
#pragma once

#include "base/bytes/span.h"

struct coordinator;

// All spans are borrowed for the duration of a callback.
struct lag_partition {
    struct span topic;
    uint32_t index;
    int64_t committed_offset;
    uint64_t next_offset, lag;
};

struct lag_group {
    struct span id;
    const char *state; // Kafka's name for it
    uint32_t members, topics;
    uint64_t lag;
};

// A total is reported after its parts. Each callback may be NULL.
struct lag_visitor {
    void (*partition)(void *context, const struct lag_partition *partition);
    void (*topic)(void *context, struct span group, struct span topic, uint64_t lag);
    void (*group)(void *context, const struct lag_group *group);
    void *context;
};

// Visits the group `id`, or all groups if `id` is NULL.
void coordinator_visit_lag(const struct coordinator *coordinator, const struct span *id,
                           const struct lag_visitor *visitor);
