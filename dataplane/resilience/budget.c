#include "dataplane/resilience/budget.h"

#include "base/os/clock.h"

// The window's counts.
enum {
    REQUESTS,
    RETRIES,
};

void budget_add_requests(struct budget *budget, const struct budget_limits *limits,
                         const struct window_events *requests, uint64_t now_ns)
{
    window_add(&budget->window, REQUESTS, limits->window_ns, requests, now_ns);
}

bool budget_retry(struct budget *budget, const struct budget_limits *limits, uint64_t now_ns)
{
    window_advance(&budget->window, limits->window_ns, now_ns);
    uint64_t requests = window_sum(&budget->window, REQUESTS, limits->window_ns, now_ns);
    uint64_t retries = window_sum(&budget->window, RETRIES, limits->window_ns, now_ns);
    uint64_t always =
        limits->window_ns / NANOSECONDS_PER_MILLISECOND * limits->per_second_min / 1000;
    if (retries >= requests * limits->percent / 100 + always)
        return false;
    budget->window.current[RETRIES]++;
    return true;
}
