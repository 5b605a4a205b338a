// Rate-limiting algorithms as pure functions. The state of a key is one 64-bit word, which is 0 for
// a key that has used nothing. Time is an argument. Threads read their clocks at different moments,
// so a state may be slightly ahead of `now_ns`.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/number.h"

#define LIMIT_COUNT_MAX         10000000U
#define LIMIT_SLIDING_COUNT_MAX 1000000U

struct limit_algorithm;

struct limit_policy {
    const struct limit_algorithm *algorithm;
    uint32_t count;         // units per period, or at the same time
    uint32_t burst;         // buckets: units that pass at once
    uint64_t period_ns;     // whole seconds
    uint64_t interval_ns;   // buckets: the time that one unit stands for
    uint64_t max_delay_ns;  // leaky bucket
    uint64_t fine_interval; // policer: see limit_policer_policy()
    uint32_t stamp;         // see limit_stamp()
    bool counts_refused;    // a table keeps the new state of a refusal too
};

struct limit_decision {
    bool allowed;
    uint32_t remaining; // units that would pass at once after this decision
    uint64_t wait_ns;   // allowed: the delay. Refused: until a retry can pass; 0 if unknown
    uint64_t reset_ns;  // until the whole quota is available again; 0 if unknown
};

// A state in a form that depends on no clock and no quota, so that other nodes can use it.
struct limit_usage {
    uint64_t left_ns; // until the state no longer matters; 0: unused
    // Buckets: `burst` and `count` of the policy in 32 bits each, or 0 if unknown. Fixed window:
    // the units. Sliding window: its slots.
    uint64_t detail;
};

struct limit_algorithm {
    // Decides on `cost` units. Returns the new state, which counts only if they are allowed, or if
    // the policy has `counts_refused`.
    uint64_t (*take)(const struct limit_policy *policy, uint64_t state, uint32_t cost,
                     uint64_t now_ns, struct limit_decision *decision);
    // Returns the state without `cost` units. `taken` is what take() returned for them.
    uint64_t (*refund)(const struct limit_policy *policy, uint64_t state, uint32_t cost,
                       uint64_t taken);
    // Returns how much would be lost by forgetting the key, below 2^63. 0: nothing.
    uint64_t (*weight)(const struct limit_policy *policy, uint64_t state, uint64_t now_ns);

    // The next two are NULL if nodes cannot share the algorithm.
    struct limit_usage (*usage)(const struct limit_policy *policy, uint64_t state, uint64_t now_ns);
    // Returns `state`, or the state of `usage` if that has used more. Merging is idempotent.
    uint64_t (*merge)(const struct limit_policy *policy, uint64_t state,
                      const struct limit_usage *usage, uint64_t now_ns);

    // Converts a state from a policy that had the same period, but `old_count` or another burst,
    // until `changed_ns`. NULL if a state means the same under each policy.
    uint64_t (*rescale)(const struct limit_policy *policy, uint64_t state, uint32_t old_count,
                        uint64_t changed_ns, uint64_t now_ns);

    bool counts_ticks; // a state has its expiry in parts of its own period
};

extern const struct limit_algorithm limit_token_bucket;
extern const struct limit_algorithm limit_leaky_bucket;
extern const struct limit_algorithm limit_fixed_window;
extern const struct limit_algorithm limit_sliding_window;
extern const struct limit_algorithm limit_concurrent;
// Its policy has `counts_refused`. It has no refund().
extern const struct limit_algorithm limit_sliding_counter;

// Returns the length of one slot of a sliding window.
uint64_t limit_sliding_slot_ns(const struct limit_policy *policy);

// A token bucket for up to 2^32 units per second, such as bytes. It has no refund().
extern const struct limit_algorithm limit_policer;
// The same, but it allows everything: for units that have already passed.
extern const struct limit_algorithm limit_policer_overdraft;

// `period_ns` is at most a day, and `burst` is earned within a year.
struct limit_policy limit_policer_policy(uint32_t count, uint64_t period_ns, uint32_t burst);

// A table keeps the stamp of the policy beside each state, to notice a changed quota. A stamp has
// the 17 leading bits of `count`, their position in 5 bits, and a hash of the burst in 8 bits.
#define LIMIT_STAMP_BITS 30U

static inline uint32_t limit_stamp(const struct limit_policy *policy)
{
    uint32_t shift = policy->count >> 17 ? 15U - (uint32_t)__builtin_clz(policy->count) : 0;
    uint32_t burst_hash = (uint32_t)((policy->burst + policy->max_delay_ns) % 251);
    return burst_hash << 22 | shift << 17 | policy->count >> shift;
}

static inline uint32_t limit_stamp_count(uint32_t stamp)
{
    return (stamp & 0x1ffffU) << (stamp >> 17 & 31U);
}

// Derives `stamp` and `interval_ns`. The interval is rounded up, so the rate is never exceeded.
static inline struct limit_policy limit_policy_complete(struct limit_policy policy)
{
    policy.interval_ns = (policy.period_ns + policy.count - 1) / policy.count;
    policy.stamp = limit_stamp(&policy);
    return policy;
}

// Returns a - b, or 0 if b is larger.
static inline uint64_t limit_excess(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}
