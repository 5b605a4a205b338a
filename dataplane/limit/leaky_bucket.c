// Leaky bucket as a queue: `burst` units pass at once, and further ones are delayed until they
// conform to the rate. A unit is refused only if it would wait longer than `max_delay_ns`.
#include "dataplane/limit/bucket_priv.h"

static uint64_t take(const struct limit_policy *policy, uint64_t state, uint32_t cost,
                     uint64_t now_ns, struct limit_decision *decision)
{
    uint64_t debt_ns = bucket_debt_ns(policy, state, now_ns);
    uint64_t delay_ns = limit_excess(debt_ns, (policy->burst - 1) * policy->interval_ns);
    bool allowed = delay_ns <= policy->max_delay_ns;
    if (allowed)
        debt_ns += cost * policy->interval_ns;
    uint64_t room_ns = limit_excess(policy->burst * policy->interval_ns, debt_ns);
    *decision = (struct limit_decision){
        .allowed = allowed,
        .remaining = (uint32_t)(room_ns / policy->interval_ns),
        .wait_ns = allowed ? delay_ns : delay_ns - policy->max_delay_ns,
        .reset_ns = debt_ns,
    };
    return now_ns + debt_ns;
}

const struct limit_algorithm limit_leaky_bucket = {
    take, bucket_refund, bucket_debt_ns, bucket_usage, bucket_merge, bucket_rescale, false};
