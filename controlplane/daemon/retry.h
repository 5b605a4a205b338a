// When an update that the data plane has refused is tried again. A pure policy.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/backoff.h"
#include "base/os/clock.h"

#define RETRY_DELAY_MIN_NS (1ULL * NANOSECONDS_PER_SECOND)
#define RETRY_DELAY_MAX_NS (10ULL * NANOSECONDS_PER_SECOND)

enum retry_kind {
    RETRY_NEVER,         // nothing is refused, or the update may crash the data plane
    RETRY_AFTER_RESTART, // only another process can take the update
    RETRY_SOON,          // the cause, such as a file or an address, may go away at any time
};

// Starts as all zeros.
struct retry {
    enum retry_kind kind;
    uint64_t delay_ns, due_ns;
    uint64_t run; // identifies the process that has refused
};

static inline void retry_schedule(struct retry *retry, enum retry_kind kind, uint64_t run,
                                  uint64_t now_ns)
{
    uint64_t delay_ns = backoff_next(RETRY_DELAY_MIN_NS, RETRY_DELAY_MAX_NS, retry->delay_ns);
    *retry =
        (struct retry){.kind = kind, .delay_ns = delay_ns, .due_ns = now_ns + delay_ns, .run = run};
}

static inline bool retry_is_due(const struct retry *retry, uint64_t run, uint64_t now_ns)
{
    return retry->kind != RETRY_NEVER &&
           (run != retry->run || (retry->kind == RETRY_SOON && now_ns >= retry->due_ns));
}
