// An internal consumer. It has a lane for each partition of the topics that it selects, and hands
// each lane's batches to its owner. A lane has at most one piece of work in flight, which keeps the
// partition's order. Lanes with records take turns, and a consumer has one read in flight.
#pragma once

#include "storage/transfer/positions_priv.h"
#include "storage/transfer/transfer.h"

enum lane_state {
    LANE_WATCHING, // for new records
    LANE_READY,    // queued for a read
    LANE_READING,
    LANE_TAKEN, // the owner works on it, until lane_release()
    LANE_SLEEPING,
};

// The owner's struct for a lane begins with this one. The rest begins as zeros.
struct lane {
    struct store_watch watch; // first
    struct consumer *consumer;
    struct position *position;
    struct partition *partition; // use lane_partition()
    struct topic *topic;         // valid as long as the partition
    enum lane_state state;
    bool dropped;       // no longer selected; freed when it is idle
    uint32_t read_size; // bytes; the owner may change it
    uint64_t wake_ms;   // of a sleeping lane
    // Unless this is UINT64_MAX, the lane lasts until that offset, whether it is selected or not.
    // The owner sets it, and leaves the later records of a read alone.
    uint64_t end_offset;
    struct lane *next, *next_ready;
};

struct consumer_ops {
    size_t lane_size;
    uint32_t read_size; // bytes, of a new lane
    uint32_t commit_ms; // how long a position may stay unwritten
    bool (*selects)(const struct consumer *consumer, struct span topic);
    bool (*has_capacity)(const struct consumer *consumer);
    // Gets the committed batches at the lane's position, which are borrowed for the call.
    void (*take)(struct lane *lane, const struct store_read *read, uint64_t now_ms);
    // Called when a lane's topic is deleted or no longer selected. May be NULL.
    void (*drop)(struct lane *lane);
};

struct consumer {
    struct store_read read; // first
    const struct consumer_ops *ops;
    struct positions *positions;
    struct transfer_counts *counts; // borrowed
    char name[POSITION_OWNER_SIZE];
    bool holds; // retention and compaction wait for it
    bool stale; // a lane could not be created or freed: consumer_select() must run again
    struct lane *lanes;
    uint32_t lane_count;
    struct lane *ready, **ready_end;
    struct lane *reading;
    struct store_read committed; // only its pieces, which lie within those of `read`
    uint64_t skipped_end;        // where to continue if `committed` is empty
    bool read_ended;
    enum error read_error;
    uint64_t wake_ms; // no lane sleeps until an earlier time
};

void consumer_init(struct consumer *consumer, const struct consumer_ops *ops,
                   struct positions *positions, const char *name, struct transfer_counts *counts);

// Frees the lanes. No read may be in flight.
void consumer_fini(struct consumer *consumer);

// Creates and drops lanes to match the topics and ops->selects().
void consumer_select(struct consumer *consumer);

// Reads for the lanes that are ready. Returns when to be called again.
uint64_t consumer_turn(struct consumer *consumer, uint64_t now_ms);

// Wakes all sleeping lanes at the next turn.
void consumer_wake(struct consumer *consumer);

// The two passes of transfer_hold(): all consumers release, and then all hold.
void consumer_release_holds(struct consumer *consumer);
void consumer_hold(struct consumer *consumer);

// Returns NULL if the lane's topic was deleted.
struct partition *lane_partition(const struct lane *lane);

// Returns the number of offsets between the lane's position and the end of its partition.
uint64_t lane_lag(const struct lane *lane);
uint64_t consumer_lag(const struct consumer *consumer);

// Ends the owner's work on a lane: the records before `offset` are done. The lane is not read again
// before `wake_ms`, which may be 0.
void lane_release(struct lane *lane, uint64_t offset, uint64_t wake_ms, uint64_t now_ms);
