#include "dataplane/packet/worker/rate_limits.h"

#include "dataplane/packet/worker/plane_priv.h"

static bool view_limit(const struct plane *plane, const char *name, struct plane_limit_view *view)
{
    const struct l4_limit *limit = l4_limit_named(plane->tables->limits, name);
    if (!limit)
        return false;
    uint32_t slot = limit->state->slot;
    *view = (struct plane_limit_view){
        .passed = stats_reader_sum(plane->reader, COUNTER_LIMIT_PASSED, slot),
        .dropped = stats_reader_sum(plane->reader, COUNTER_LIMIT_DROPPED, slot),
        .would_drop = stats_reader_sum(plane->reader, COUNTER_LIMIT_WOULD_DROP, slot),
        .top = &limit->state->top,
    };
    return true;
}

static bool inspect_key(const struct plane *plane, const char *name, const char *text, bool reset,
                        struct rate_limit_key_view *view)
{
    const struct l4_limit *limit = l4_limit_named(plane->tables->limits, name);
    CHECK(limit);
    struct l4_subject subject;
    if (!l4_limit_key_parse(limit, plane->tables, text, &subject))
        return false;
    struct limit_request request;
    const struct l4_quota *quota = l4_limit_resolve(limit, plane->tables, &subject, &request);
    if (reset)
        l4_limit_reset(limit, request.hash);
    uint64_t now_ns = request.now_ns = clock_monotonic_ns();
    uint64_t state = limit_table_state(&limit->state->table, &request);
    const struct limit_policy *policy = &quota->policy;
    struct limit_decision current, next;
    policy->algorithm->take(policy, state, 0, now_ns, &current);
    policy->algorithm->take(policy, state, 1, now_ns, &next);
    *view = (struct rate_limit_key_view){.quota = policy->burst,
                                         .remaining = current.remaining,
                                         .wait_ns = next.wait_ns,
                                         .reset_ns = current.reset_ns,
                                         .overridden = quota != &limit->quota};
    return true;
}

struct limit_viewer plane_limit_viewer(const struct plane *plane)
{
    return (struct limit_viewer){.plane = plane, .view = view_limit, .inspect = inspect_key};
}
