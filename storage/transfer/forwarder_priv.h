// One entry of `log.forward`, on the log's thread. It reads the selected partitions, gives the
// batches to its sender, and decides what follows a failure.
#pragma once

#include "storage/transfer/consumer_priv.h"
#include "storage/transfer/sender_priv.h"

struct forwarder {
    struct consumer consumer;              // first
    const struct config_forwarder *config; // of the plan; NULL: removed, and freed when idle
    const struct sender_settings *settings;
    void (*wake)(void *context);
    void *context;
    struct sender *sender;  // or NULL
    uint64_t digest;        // of the sender's settings
    bool stopping;          // the sender was told to stop
    uint64_t sender_errors; // already counted
    struct targets targets;
    struct transfer_counts counts;
    error_buffer sender_error;
    error_buffer error; // empty: none
    struct forwarder *next;
};

// Returns NULL without memory.
struct forwarder *forwarder_create(const char *name, struct positions *positions,
                                   void (*wake)(void *context), void *context);
void forwarder_destroy(struct forwarder *forwarder);

// Borrows both until the next call. With NULL, the forwarder winds down.
void forwarder_configure(struct forwarder *forwarder, const struct config_forwarder *config,
                         const struct sender_settings *settings);

// Returns true if a removed forwarder can be destroyed.
bool forwarder_is_done(const struct forwarder *forwarder);

uint64_t forwarder_turn(struct forwarder *forwarder, uint64_t now_ms);

// Updates `counts` and `error`, and logs a change of state.
void forwarder_refresh(struct forwarder *forwarder, uint64_t now_ms);

// Waits for the sender of a removed forwarder, at most until the monotonic time `until_ns`. Records
// that the sender has not reported by then are forwarded again after the next start.
void forwarder_join(struct forwarder *forwarder, uint64_t until_ns, uint64_t now_ms);

// Returns the lane's current problem, or NULL.
const char *forwarder_lane_error(const struct lane *lane);
