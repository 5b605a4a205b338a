// A log on a simulated disk with its internal consumers, and a clock that the test owns.
#pragma once

#include "storage/transfer/transfer.h"
#include "tests/storage/small_log.h"

#define RIG_START_MS 1800000000000ull

struct rig {
    struct small_log log;
    struct transfer *transfer;
    uint64_t now_ms;
    char keys[1024]; // of `log` in the configuration
};

// The log has a topic "t" of one partition.
void rig_open(struct rig *rig, uint64_t disk_size, const char *keys);
void rig_close(struct rig *rig);
void rig_reload(struct rig *rig, const char *keys);

// Stops in good order, and starts again.
void rig_restart(struct rig *rig);

// Starts again after a power failure. What was not durable is lost.
void rig_crash(struct rig *rig);

// Creates or changes a topic. With NULL options it has no retention limit.
void rig_topic(struct rig *rig, const char *name, uint32_t partitions,
               const struct store_topic *options);
void rig_delete_topic(struct rig *rig, const char *name);
struct partition *rig_partition(const struct rig *rig, const char *topic, uint32_t index);

// Appends one batch, and waits until it is durable.
enum error rig_append(struct rig *rig, const char *topic, uint32_t index, struct record *records,
                      uint32_t count, enum compression compression);

// One event-loop iteration with retention, and all of its disk I/O. Returns transfer_turn()'s time.
uint64_t rig_turn(struct rig *rig);
