// Token bucket: `burst` units pass at once, and one comes back per interval.
#include "base/os/clock.h"
#include "dataplane/limit/bucket_priv.h"

#define SKEW_MAX_NS (50 * NANOSECONDS_PER_MILLISECOND)

static uint64_t take(const struct limit_policy *policy, uint64_t state, uint32_t cost,
                     uint64_t now_ns, struct limit_decision *decision)
{
    uint64_t capacity_ns = policy->burst * policy->interval_ns;
    // A thread whose clock lags must not refuse the last unit of a burst that another thread began.
    // The allowance is less than one unit, so it never lets a larger burst pass.
    uint64_t skew_ns = MIN(policy->interval_ns / 4, SKEW_MAX_NS);
    uint64_t debt_ns = bucket_debt_ns(policy, state, now_ns);
    uint64_t wanted_ns = debt_ns + (cost * policy->interval_ns);
    bool allowed = wanted_ns <= capacity_ns + skew_ns;
    if (allowed)
        debt_ns = wanted_ns;
    *decision = (struct limit_decision){
        .allowed = allowed,
        .remaining = (uint32_t)(limit_excess(capacity_ns + skew_ns, debt_ns) / policy->interval_ns),
        .wait_ns = allowed ? 0 : wanted_ns - capacity_ns,
        .reset_ns = debt_ns,
    };
    return now_ns + debt_ns;
}

const struct limit_algorithm limit_token_bucket = {
    take, bucket_refund, bucket_debt_ns, bucket_usage, bucket_merge, bucket_rescale, false};
