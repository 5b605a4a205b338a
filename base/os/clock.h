// Time as a value. Code that decides by time takes `now` as an argument, in the units its name
// says; only shells and loops read a clock, once a turn.
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

// Of 64 bits, as is whatever they multiply: 32 hold 4.3 seconds.
#define NANOSECONDS_PER_SECOND      UINT64_C(1000000000)
#define NANOSECONDS_PER_MILLISECOND UINT64_C(1000000)
#define NANOSECONDS_PER_MICROSECOND UINT64_C(1000)

// Nanoseconds of CLOCK_MONOTONIC.
uint64_t clock_monotonic_ns(void);
// The same clock at less cost. It is up to 10 ms behind.
uint64_t clock_coarse_ns(void);

// Nanoseconds since 1970-01-01 UTC, for people and logs only: it may jump.
uint64_t clock_realtime_ns(void);

static inline uint64_t clock_realtime_ms(void)
{
    return clock_realtime_ns() / NANOSECONDS_PER_MILLISECOND;
}

// Nanoseconds of CLOCK_MONOTONIC, for a deadline that the kernel keeps. A test may run
// clock_monotonic_ns() far ahead of it.
uint64_t clock_kernel_ns(void);

static inline struct timespec timespec_of(uint64_t time_ns)
{
    return (struct timespec){.tv_sec = (time_t)(time_ns / NANOSECONDS_PER_SECOND),
                             .tv_nsec = (long)(time_ns % NANOSECONDS_PER_SECOND)};
}

// Paces events (GCRA). `*due_ns` is when all earlier events are paid for. Returns false, and
// charges nothing, if that is at least `burst_ns` away.
static inline bool pace_take(uint64_t *due_ns, uint64_t cost_ns, uint64_t burst_ns, uint64_t now_ns)
{
    uint64_t from_ns = *due_ns > now_ns ? *due_ns : now_ns;
    if (from_ns - now_ns >= burst_ns)
        return false;
    *due_ns = from_ns + cost_ns;
    return true;
}
