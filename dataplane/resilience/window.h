// Counts over the last while, in 32 bytes: those of the current period, and those of the period
// before as far as the window still covers it, as if they had been spread evenly (Cloudflare, "How
// we built rate limiting capable of scaling to millions of domains", 2017). Zero: nothing counted.
#pragma once

#include <stdint.h>
#include <string.h>

#define WINDOW_COUNTS 3

struct window {
    uint64_t began_ns; // the current period
    uint32_t current[WINDOW_COUNTS];
    uint32_t before[WINDOW_COUNTS];
};

// Brings the window to `now_ns`: before it is counted or summed.
static inline void window_advance(struct window *window, uint64_t length_ns, uint64_t now_ns)
{
    uint64_t passed_ns = now_ns - window->began_ns;
    if (passed_ns < length_ns)
        return;
    memset(window->before, 0, sizeof(window->before));
    if (passed_ns - length_ns < length_ns) {
        memcpy(window->before, window->current, sizeof(window->before));
        now_ns = window->began_ns + length_ns;
    }
    memset(window->current, 0, sizeof(window->current));
    window->began_ns = now_ns;
}

// Of one of the counts; `now_ns` is that of the last window_advance().
static inline uint64_t window_sum(const struct window *window, uint32_t count, uint64_t length_ns,
                                  uint64_t now_ns)
{
    uint64_t covered_ns = length_ns - (now_ns - window->began_ns);
    __extension__ typedef unsigned __int128 wide;
    return window->current[count] +
           (uint64_t)((wide)window->before[count] * covered_ns / length_ns);
}

// Events whose exact times are unknown. They count as if they had been spread evenly.
struct window_events {
    uint64_t count, from_ns, to_ns;
};

static inline uint64_t window_events_since(const struct window_events *events, uint64_t since_ns)
{
    __extension__ typedef unsigned __int128 wide;
    if (since_ns <= events->from_ns)
        return events->count;
    if (since_ns > events->to_ns)
        return 0;
    return events->count - (uint64_t)((wide)events->count * (since_ns - events->from_ns) /
                                      (events->to_ns - events->from_ns));
}

// Adds past events to one of the counts, and brings the window to `now_ns`.
static inline void window_add(struct window *window, uint32_t count, uint64_t length_ns,
                              const struct window_events *events, uint64_t now_ns)
{
    if (events->from_ns > window->began_ns) // an empty window begins with them
        window_advance(window, length_ns, events->from_ns);
    window_advance(window, length_ns, now_ns);
    uint64_t before_ns = window->began_ns > length_ns ? window->began_ns - length_ns : 0;
    uint64_t current = window_events_since(events, window->began_ns);
    window->current[count] += (uint32_t)current;
    window->before[count] += (uint32_t)(window_events_since(events, before_ns) - current);
}
