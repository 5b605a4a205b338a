// How long to wait before the next try: twice as long each time, up to a limit, and by chance
// somewhere below that, so that those who failed together do not return together. Of the kinds of
// jitter, the full one makes the least work for who is being tried (Brooker, "Exponential backoff
// and jitter", AWS Architecture Blog, 2015).
#pragma once

#include <stdint.h>

#include "base/hash/random.h"

// Before the try after `failures` (from 1 on): first_ns, 2 * first_ns, 4 * first_ns... max_ns.
static inline uint64_t backoff_limit(uint64_t first_ns, uint64_t max_ns, uint32_t failures)
{
    uint32_t doublings = failures > 0 ? failures - 1 : 0;
    if (doublings >= 64 || first_ns > max_ns >> doublings)
        return max_ns;
    return first_ns << doublings;
}

// Between nothing and the limit.
static inline uint64_t backoff_full_jitter(uint64_t first_ns, uint64_t max_ns, uint32_t failures,
                                           struct random *random)
{
    return random_below(random, backoff_limit(first_ns, max_ns, failures) + 1);
}

// Between half the limit and the limit: where some rest is the point.
static inline uint64_t backoff_half_jitter(uint64_t first_ns, uint64_t max_ns, uint32_t failures,
                                           struct random *random)
{
    uint64_t limit_ns = backoff_limit(first_ns, max_ns, failures);
    return limit_ns - random_below(random, limit_ns / 2 + 1);
}
