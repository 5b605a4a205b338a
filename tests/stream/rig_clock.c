#include "tests/stream/rig_clock.h"

#include <stdatomic.h>

#include "base/os/clock.h"

struct clock {
    _Atomic uint64_t stopped_ns; // the real time at which it stopped; 0: it runs
    _Atomic uint64_t skipped_ns;
};

static struct clock monotonic, realtime;

uint64_t __real_clock_monotonic_ns(void);
uint64_t __wrap_clock_monotonic_ns(void);
uint64_t __real_clock_realtime_ns(void);
uint64_t __wrap_clock_realtime_ns(void);
uint64_t __wrap_clock_coarse_ns(void);

// Relaxed loads: any other order would hide races between workers from the thread sanitizer.
static uint64_t read_ns(struct clock *clock, uint64_t real_ns)
{
    uint64_t stopped_ns = atomic_load_explicit(&clock->stopped_ns, memory_order_relaxed);
    return (stopped_ns ? stopped_ns : real_ns) +
           atomic_load_explicit(&clock->skipped_ns, memory_order_relaxed);
}

uint64_t __wrap_clock_monotonic_ns(void)
{
    return read_ns(&monotonic, __real_clock_monotonic_ns());
}

uint64_t __wrap_clock_realtime_ns(void)
{
    return read_ns(&realtime, __real_clock_realtime_ns());
}

// A worker must not take skipped time for a long turn of its own.
uint64_t __wrap_clock_coarse_ns(void)
{
    return 0;
}

void rig_clock_skip_ms(uint32_t time_ms)
{
    monotonic.skipped_ns += time_ms * NANOSECONDS_PER_MILLISECOND;
    realtime.skipped_ns += time_ms * NANOSECONDS_PER_MILLISECOND;
}

void rig_clock_stop(void)
{
    monotonic.stopped_ns = __real_clock_monotonic_ns();
    realtime.stopped_ns = __real_clock_realtime_ns();
}

void rig_clock_reset(void)
{
    monotonic.stopped_ns = 0;
    realtime.stopped_ns = 0;
    realtime.skipped_ns = 0;
}
