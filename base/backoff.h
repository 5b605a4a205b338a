// Exponential backoff: each delay is twice the one before, up to a limit. Jitter keeps clients that
// failed together from returning together. Full jitter makes the least work for the server
// (Brooker, "Exponential backoff and jitter", AWS Architecture Blog, 2015). The delays have any one
// unit.
#pragma once

#include <stdint.h>

#include "base/hash/random.h"

// Returns the delay after `failures`, counted from 1: first, 2 * first, 4 * first... max.
static inline uint64_t backoff_limit(uint64_t first, uint64_t max, uint64_t failures)
{
    uint64_t doublings = failures > 0 ? failures - 1 : 0;
    return doublings >= 64 || first > max >> doublings ? max : first << doublings;
}

// Returns the delay that follows `previous`, which is 0 before the first failure.
static inline uint64_t backoff_next(uint64_t first, uint64_t max, uint64_t previous)
{
    return previous ? backoff_limit(previous, max, 2) : backoff_limit(first, max, 1);
}

// Returns a delay between 0 and the limit.
static inline uint64_t backoff_full_jitter(uint64_t first, uint64_t max, uint64_t failures,
                                           struct random *random)
{
    return random_below(random, backoff_limit(first, max, failures) + 1);
}

// Returns a delay between half the limit and the limit, for callers that need some pause.
static inline uint64_t backoff_half_jitter(uint64_t first, uint64_t max, uint64_t failures,
                                           struct random *random)
{
    uint64_t limit = backoff_limit(first, max, failures);
    return limit - random_below(random, limit / 2 + 1);
}
