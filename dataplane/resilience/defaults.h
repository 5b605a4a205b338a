// Resilience parameters that have no configuration key. The schema holds the defaults of the
// others. docs/topics/resilience.md explains the mechanisms.
#pragma once

#include "base/os/clock.h"
#include "dataplane/resilience/budget.h"
#include "dataplane/resilience/ejection.h"

#define RESILIENCE_MS ((uint64_t)NANOSECONDS_PER_MILLISECOND)

#define LATENCY_HALF_LIFE_NS (5000 * RESILIENCE_MS)

#define BREAKER_TRIALS         3u
#define BREAKER_EXTRA_TRIAL_NS (1000 * RESILIENCE_MS)

// A trial at a server that hangs costs its client the whole timeout, so these are rarer.
#define BREAKER_TRIALS_HANGING         1u
#define BREAKER_EXTRA_TRIAL_NS_HANGING (30000 * RESILIENCE_MS)

// The longest open period, as a multiple of `open-duration`. A trial at a server that refuses
// connections costs no request anything, and behind the backend breaker there is no other server.
#define BREAKER_OPEN_FACTOR         64u
#define BREAKER_OPEN_FACTOR_REFUSED 4u
#define BREAKER_OPEN_FACTOR_BACKEND 8u

static const struct ejection_limits ejection_limits_default = {
    .errors_in_row = 5,
    .deviations_percent = 190,
    .requests_min = 100,
    .members_min = 5,
    .ejected_percent_max = 10,
    .ejected_ns = 10000 * RESILIENCE_MS,
    .ejected_ns_max = 300000 * RESILIENCE_MS,
};
#define EJECTION_REVIEW_NS_DEFAULT (10000 * RESILIENCE_MS)

#define BUDGET_WINDOW_NS      (10000 * RESILIENCE_MS)
#define BUDGET_PER_SECOND_MIN 3u

#define RETRY_DELAY_NS_MAX (250 * RESILIENCE_MS)
