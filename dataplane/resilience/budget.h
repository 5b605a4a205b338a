// A retry budget, as in Finagle: retries may be so many per cent of the requests of the last while,
// and a few a second besides, so that a pool with little traffic can retry, too. Without one, a
// pool that is overloaded gets every request as often as it may be tried, and stays overloaded by
// that alone, long after the cause has gone (a retry storm).
//
// One struct per backend; zero at first.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "dataplane/resilience/window.h"

// From the configuration.
struct budget_limits {
    uint64_t window_ns;
    uint32_t percent;        // of requests
    uint32_t per_second_min; // retries beyond these
};

struct budget {
    struct window window;
};

// Counts first attempts.
void budget_add_requests(struct budget *budget, const struct budget_limits *limits,
                         const struct window_events *requests, uint64_t now_ns);

// Takes one retry from the budget; false: there is none left.
bool budget_retry(struct budget *budget, const struct budget_limits *limits, uint64_t now_ns);
