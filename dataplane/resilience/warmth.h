// When to make connections to a member that nobody needs yet, so that the next requests find them.
// All that are missing are begun together. Once some failed, or ended right away, there is a rest,
// and then a single one tries the member; the others follow when that has lasted. Each time it does
// not, the rest is twice as long.
//
// One struct a member, of one worker; zero at first.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/backoff.h"
#include "base/os/clock.h"

#define WARMTH_AT_ONCE  16u
#define WARMTH_PAUSE_NS (10ull * NANOSECONDS_PER_MILLISECOND) // until what is missing is looked at
#define WARMTH_LAST_NS  (1ull * NANOSECONDS_PER_SECOND)       // who ends sooner has failed
#define WARMTH_REST_NS  (100ull * NANOSECONDS_PER_MILLISECOND)
#define WARMTH_REST_MAX (30ull * NANOSECONDS_PER_SECOND)

struct warmth {
    uint64_t next_ns;  // nothing is due before
    uint32_t failures; // rests since one lasted
    bool tries;        // a single one was begun last
    bool failed;       // for the caller to set: one did, or there was no room for it
};

// `missing` are wanted, above 0. How many to begin now.
static inline uint32_t warmth_due(struct warmth *warmth, uint32_t missing, struct random *random,
                                  uint64_t now_ns)
{
    if (now_ns < warmth->next_ns)
        return 0;
    if (warmth->failed) {
        warmth->failed = warmth->tries = false;
        warmth->failures++;
        warmth->next_ns =
            now_ns + backoff_half_jitter(WARMTH_REST_NS, WARMTH_REST_MAX, warmth->failures, random);
        return 0;
    }
    if (warmth->tries)
        warmth->failures = 0;
    warmth->tries = warmth->failures > 0;
    warmth->next_ns = now_ns + (warmth->tries ? WARMTH_LAST_NS : WARMTH_PAUSE_NS);
    if (warmth->tries)
        return 1;
    return missing < WARMTH_AT_ONCE ? missing : WARMTH_AT_ONCE;
}
