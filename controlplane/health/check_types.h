// What differs between the types of health checks. check_types.c has the table.
#pragma once

#include "base/config/model/model.h"

struct probe;
struct probe_request;
struct target;
struct targets;

// Carries out one check.
struct probe_driver {
    enum error (*begin)(struct probe *probe, const struct probe_request *request);
    // Runs for an event of a descriptor from probe_watch(), and at `deadline_ns`.
    void (*turn)(struct probe *probe, uint64_t now_ns);
    uint64_t (*deadline_ns)(const struct probe *probe);
    void (*clear)(struct probe *probe); // also after a `begin` that has failed
};

// All but `driver` is for a type whose check finds more than success or failure.
struct check_type {
    const struct probe_driver *driver;
    // Adds the type's own settings to the key of a target, with siphash_text().
    uint64_t (*extend_key)(uint64_t key, const struct config_health *how);
    // Takes the driver's `result`, instead of the counting towards `rise` and `fall`.
    void (*judge)(struct targets *targets, struct target *target, const void *result,
                  uint64_t now_ns);
    // Runs when `all` replaces the targets. Their `findings` are copies of the previous ones.
    void (*adopt)(struct targets *targets, struct target *all, uint32_t count);
    size_t state_size; // of its state for all targets, which starts as zeros
    void (*init)(void *state);
    void (*fini)(void *state);
};

const struct check_type *check_type_of(enum config_health_check check);
