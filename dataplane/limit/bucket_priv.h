// What the token bucket and the leaky bucket share. The state of both is the theoretical arrival
// time of the generic cell rate algorithm (GCRA, ITU-T I.371): when all units taken so far will
// have been paid for at the policy's rate.
#pragma once

#include "dataplane/limit/algorithm.h"

static inline uint64_t bucket_refund(const struct limit_policy *policy, uint64_t state,
                                     uint32_t cost, uint64_t taken)
{
    return limit_excess(state, cost * policy->interval_ns);
}

static inline uint64_t bucket_debt_ns(const struct limit_policy *policy, uint64_t state,
                                      uint64_t now_ns)
{
    return limit_excess(state, now_ns);
}

// Returns the time that the units of `debt` take at the policy's rate instead of `old_count`.
static inline uint64_t bucket_scale(const struct limit_policy *policy, uint64_t debt,
                                    uint32_t old_count)
{
    __extension__ unsigned __int128 scaled = (unsigned __int128)debt * old_count / policy->count;
    return scaled < UINT64_MAX / 2 ? (uint64_t)scaled : UINT64_MAX / 2;
}

// The units that were owed at the change are paid back at the new rate since then. A client never
// owes more than the new burst. All times are in the unit of the state.
static inline uint64_t bucket_convert(const struct limit_policy *policy, uint64_t state,
                                      uint32_t old_count, uint64_t changed, uint64_t capacity)
{
    uint64_t debt = bucket_scale(policy, limit_excess(state, changed), old_count);
    return changed + min_u64(debt, capacity);
}

static inline uint64_t bucket_rescale(const struct limit_policy *policy, uint64_t state,
                                      uint32_t old_count, uint64_t changed_ns, uint64_t now_ns)
{
    return bucket_convert(policy, state, old_count, changed_ns,
                          policy->burst * policy->interval_ns);
}

static inline uint64_t bucket_detail(const struct limit_policy *policy)
{
    return (uint64_t)policy->burst << 32 | policy->count;
}

static inline struct limit_usage bucket_usage(const struct limit_policy *policy, uint64_t state,
                                              uint64_t now_ns)
{
    return (struct limit_usage){bucket_debt_ns(policy, state, now_ns), bucket_detail(policy)};
}

static inline uint64_t bucket_merge(const struct limit_policy *policy, uint64_t state,
                                    const struct limit_usage *usage, uint64_t now_ns)
{
    uint64_t other = now_ns + usage->left_ns;
    if (usage->detail != 0 && usage->detail != bucket_detail(policy))
        other = bucket_rescale(policy, other, (uint32_t)usage->detail, now_ns, now_ns);
    return other > now_ns && other > state ? other : state;
}
