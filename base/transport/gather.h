// Decides how long an event-loop iteration may wait for more events. Pure.
//
// Measured savings of CPU time: about 14 % for small requests with a window of 50 us. For FastCGI,
// 100 us saves about a quarter, and 200 us another quarter. One to four closed-loop clients see no
// change in rate or latency. docs/design/proxy.md#batched-io
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/number.h"
#include "base/os/clock.h"

#define GATHER_NS             (50ULL * NANOSECONDS_PER_MICROSECOND)
#define GATHER_EVENTS_MIN     4U
#define GATHER_TRANSFERS      8U
#define GATHER_SLOW_SERVER_NS NANOSECONDS_PER_MILLISECOND
#define GATHER_SUSTAINED_NS   (16ULL * NANOSECONDS_PER_MILLISECOND)

struct gather_load {
    uint64_t elapsed_ns;
    uint64_t events;       // in that time
    uint32_t transfers;    // in flight
    bool has_slow_servers; // most requests have waited at least GATHER_SLOW_SERVER_NS for theirs
};

// Returns the shortest window in which several events are likely, or 0. One client that waits for
// its responses therefore sees no delay. A longer window needs requests that mostly wait anyway.
static inline uint64_t gather_window_ns(struct gather_load load)
{
    uint64_t longest_ns = GATHER_NS;
    if (load.transfers >= GATHER_TRANSFERS)
        longest_ns *= load.has_slow_servers ? 4 : 2;
    for (uint64_t window_ns = GATHER_NS; window_ns <= longest_ns; window_ns *= 2) {
        if (load.events * window_ns >= GATHER_EVENTS_MIN * load.elapsed_ns)
            return window_ns;
    }
    return 0;
}

// Returns that window only under sustained load. A lightly loaded worker also sees bursts, as after
// a stall, and those requests are late already. `*busy_ns` is the caller's state, and starts at 0.
static inline uint64_t gather_update(uint64_t *busy_ns, struct gather_load load)
{
    uint64_t window_ns = gather_window_ns(load);
    *busy_ns = window_ns > 0 ? min_u64(*busy_ns + load.elapsed_ns, 2 * GATHER_SUSTAINED_NS)
                             : *busy_ns - min_u64(*busy_ns, load.elapsed_ns / 2);
    return *busy_ns >= GATHER_SUSTAINED_NS ? window_ns : 0;
}
