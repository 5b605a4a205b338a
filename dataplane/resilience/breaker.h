// A circuit breaker (Nygard, "Release It!", 2007): who keeps failing is left alone for a while, so
// that requests fail at once instead of slowly, and it gets rest. For a member, or a whole pool.
//
//             too many errors, slow answers or requests pending
//    CLOSED ----------------------------------------------------> OPEN
//      ^                                                          |  ^
//      |  all trials succeeded                  the time is over  |  |  a trial failed
//      +----------------------------- HALF-OPEN <-----------------+  |
//                                         |                          |
//                                         +--------------------------+
//
// Each time it opens without having been closed for long, it stays open for twice as long as
// before, up to a limit, less some of it by chance, so that nodes do not all try at once.
//
// A trial may be a long poll. While all trials are in flight, the breaker therefore admits a
// further one after `extra_trial_ns`, and doubles that interval each time in case the server hangs.
//
// A fault (OUTCOME_FAULT) opens no breaker. If the server is known to be the cause, the caller
// reports OUTCOME_ERROR instead.
//
// All zeros is a closed breaker. Each request takes a ticket, so that its outcome is ignored if the
// state has changed since it began.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/hash/random.h"
#include "dataplane/resilience/outcome.h"
#include "dataplane/resilience/window.h"

// From the configuration, shared by all breakers of a pool. Of what trips it, 0 is never.
struct breaker_limits {
    uint32_t errors_in_row;
    uint32_t error_percent; // of the requests in the window
    uint32_t slow_percent;  // of them took slow_ns or longer
    uint64_t slow_ns;
    uint32_t pending; // more than so many have not ended
    uint64_t window_ns;
    uint32_t requests_min; // in the window, for a percentage to mean something
    uint64_t open_ns;      // at first
    uint64_t open_ns_max;
    uint32_t trials;         // requests let through while half-open, above 0
    uint64_t extra_trial_ns; // until one more is let through while those are in flight
};

enum breaker_state {
    BREAKER_CLOSED,
    BREAKER_OPEN,
    BREAKER_HALF_OPEN,
};

// X(name, text), for logs and the labels of counters.
#define BREAKER_REASON_LIST(X)                          \
    X(BREAKER_UNCHANGED, "unchanged")                   \
    X(BREAKER_ERRORS_IN_ROW, "errors in a row")         \
    X(BREAKER_ERROR_RATE, "error rate")                 \
    X(BREAKER_SLOW_RATE, "rate of slow responses")      \
    X(BREAKER_PENDING, "requests pending")              \
    X(BREAKER_RESTED, "open duration elapsed")          \
    X(BREAKER_TRIAL_FAILED, "a trial failed")           \
    X(BREAKER_TRIALS_SUCCEEDED, "all trials succeeded") \
    X(BREAKER_RECONNECTED, "accepts connections again")

enum breaker_reason {
#define BREAKER_ENUMERATOR(name, text) name,
    BREAKER_REASON_LIST(BREAKER_ENUMERATOR)
#undef BREAKER_ENUMERATOR
};

const char *breaker_reason_text(enum breaker_reason reason);

struct breaker {
    struct window window; // what ended while closed
    uint64_t at_ns;       // closed: since when; open: until when; half-open: next extra trial
    uint32_t ticket;      // of requests that begin in this state
    uint32_t errors_in_row;
    uint16_t trials; // begun since it is half-open
    uint16_t trials_succeeded;
    uint8_t state;    // enum breaker_state
    uint8_t openings; // without a long time closed between them
};

// A request begins, whether it may or not, and ends after `elapsed_ns`; `*ticket` is for its end.
// Both return BREAKER_UNCHANGED, or why the breaker is now in another state. `pending` counts the
// requests that have not ended, including this one.
enum breaker_reason breaker_begin(struct breaker *breaker, const struct breaker_limits *limits,
                                  uint32_t pending, struct random *random, uint64_t now_ns,
                                  uint32_t *ticket);
enum breaker_reason breaker_end(struct breaker *breaker, const struct breaker_limits *limits,
                                struct random *random, uint32_t ticket, enum outcome outcome,
                                uint64_t elapsed_ns, uint64_t now_ns);

// Closes a breaker that was opened by connection failures, once a connection has succeeded.
enum breaker_reason breaker_reconnected(struct breaker *breaker, uint64_t now_ns);

// Opens the breaker again: a trial that had been counted as a success has failed after all.
enum breaker_reason breaker_revoke_trial(struct breaker *breaker,
                                         const struct breaker_limits *limits, struct random *random,
                                         uint64_t now_ns);

// Counts requests that succeeded in time while the breaker was closed, without breaker_end().
void breaker_add_successes(struct breaker *breaker, const struct breaker_limits *limits,
                           const struct window_events *successes, uint64_t now_ns);

static inline bool breaker_is_slow(const struct breaker_limits *limits, uint64_t elapsed_ns)
{
    return limits->slow_percent > 0 && elapsed_ns >= limits->slow_ns;
}

// Something else says that it is well again: if it is open, it is tried from now on.
static inline void breaker_try(struct breaker *breaker, uint64_t now_ns)
{
    if (breaker->state == BREAKER_OPEN && now_ns < breaker->at_ns)
        breaker->at_ns = now_ns;
}

// Whether a request may begin now: for pickers, changes nothing.
static inline bool breaker_admits(const struct breaker *breaker,
                                  const struct breaker_limits *limits, uint64_t now_ns)
{
    if (breaker->state == BREAKER_CLOSED)
        return true;
    return now_ns >= breaker->at_ns ||
           (breaker->state == BREAKER_HALF_OPEN && breaker->trials < limits->trials);
}
