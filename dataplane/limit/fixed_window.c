// Fixed window: `count` units pass in a window that opens with a key's first unit. Keys therefore
// do not all return at the same moment.
//
// State: the window's end in milliseconds (40 bits, 34 years), and the units used (24 bits).
#include <stddef.h>

#include "base/os/clock.h"
#include "dataplane/limit/algorithm.h"

#define USED_BITS 24U
#define USED_MASK ((1U << USED_BITS) - 1)
_Static_assert(LIMIT_COUNT_MAX <= USED_MASK, "a full window fits");

static uint64_t end_ns_of(uint64_t state)
{
    return (state >> USED_BITS) * NANOSECONDS_PER_MILLISECOND;
}

static uint64_t used_of(const struct limit_policy *policy, uint64_t state, uint64_t now_ns)
{
    return end_ns_of(state) > now_ns ? state & USED_MASK : 0;
}

static uint64_t take(const struct limit_policy *policy, uint64_t state, uint32_t cost,
                     uint64_t now_ns, struct limit_decision *decision)
{
    if (used_of(policy, state, now_ns) == 0)
        state = (now_ns + policy->period_ns) / NANOSECONDS_PER_MILLISECOND << USED_BITS;
    bool allowed = (state & USED_MASK) + cost <= policy->count;
    if (allowed)
        state += cost;
    uint64_t left_ns = end_ns_of(state) - now_ns;
    *decision = (struct limit_decision){
        .allowed = allowed,
        .remaining = (uint32_t)limit_excess(policy->count, state & USED_MASK),
        .wait_ns = allowed ? 0 : left_ns,
        .reset_ns = state & USED_MASK ? left_ns : 0,
    };
    return state;
}

static uint64_t refund(const struct limit_policy *policy, uint64_t state, uint32_t cost,
                       uint64_t taken)
{
    bool same_window = state >> USED_BITS == taken >> USED_BITS;
    return same_window ? state - min_u64(cost, state & USED_MASK) : state;
}

static struct limit_usage usage_of(const struct limit_policy *policy, uint64_t state,
                                   uint64_t now_ns)
{
    uint32_t used = (uint32_t)used_of(policy, state, now_ns);
    return (struct limit_usage){.left_ns = used ? end_ns_of(state) - now_ns : 0, .detail = used};
}

static uint64_t merge(const struct limit_policy *policy, uint64_t state,
                      const struct limit_usage *usage, uint64_t now_ns)
{
    uint64_t left_ns = min_u64(usage->left_ns, policy->period_ns);
    uint64_t other = (now_ns + left_ns) / NANOSECONDS_PER_MILLISECOND << USED_BITS |
                     min_u64(usage->detail, USED_MASK);
    return used_of(policy, other, now_ns) > used_of(policy, state, now_ns) ? other : state;
}

const struct limit_algorithm limit_fixed_window = {take,  refund, used_of, usage_of,
                                                   merge, NULL,   false};
