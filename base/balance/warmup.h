// Slow start: a member that returns begins with a sixteenth of its share, which grows in even steps
// to the whole. Its caches are cold, and by load it would look like the one with most room.
//
// Whoever builds balancers gives them what is held back (balance_member), and builds anew at each
// step. Who picks by cost may leave them as they are, and pass the member over instead.
#pragma once

#include <stdbool.h>

#include "base/balance/balance.h"

// What of BALANCE_STEPS is held back of a member that returned at `returned_ns` and has its whole
// share after `whole_ns`; where that is not 0, `*next_ns` is when it changes.
static inline uint32_t balance_held_back(uint64_t returned_ns, uint64_t whole_ns, uint64_t now_ns,
                                         uint64_t *next_ns)
{
    uint64_t step_ns = whole_ns / BALANCE_STEPS;
    uint64_t steps = (now_ns - returned_ns) / step_ns;
    if (steps + 1 >= BALANCE_STEPS)
        return 0;
    *next_ns = returned_ns + (steps + 1) * step_ns;
    return (uint32_t)(BALANCE_STEPS - 1 - steps);
}

// Whether a request passes the member over: so many of BALANCE_STEPS do, by their hash. Who does so
// now did at each step before, so that where the hash decides, requests come back once.
static inline bool balance_passes_over(uint32_t held_back, uint64_t hash)
{
    // Other bits than those that draw members.
    return hash * 0x9e3779b97f4a7c15u >> 60 < held_back;
}
_Static_assert(BALANCE_STEPS == 16, "four bits say which step a request waits for");
