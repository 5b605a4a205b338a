// Sliding counter, the estimate of HAProxy's stick tables: the units of the current period, plus a
// share of the previous period's that falls evenly to zero. Refused units count too, so a client
// that stays above the rate stays refused. The first period begins with a key's first unit.
//
// State: the tick at which the current period ends, modulo 2^24, and two counters of 20 bits.
#include "dataplane/limit/algorithm.h"

#define PERIOD_TICKS INT64_C(1000)
#define TICKS_WRAP   (INT64_C(1) << 24)
#define UNITS_BITS   20U
#define UNITS_MAX    ((UINT64_C(1) << UNITS_BITS) - 1)
_Static_assert(LIMIT_SLIDING_COUNT_MAX < UNITS_MAX, "a full counter is above each quota");

struct counter {
    uint64_t left; // ticks of the current period
    uint64_t previous, current;
};

static struct counter counter_at(uint64_t state, uint64_t now_ticks)
{
    int64_t left = (int64_t)(((state >> (2 * UNITS_BITS)) - now_ticks) % TICKS_WRAP);
    left -= left > TICKS_WRAP / 2 ? TICKS_WRAP : 0;
    // An end beyond the next period is that of an old state whose time has wrapped around.
    if (state == 0 || left <= -PERIOD_TICKS || left > 2 * PERIOD_TICKS)
        return (struct counter){.left = PERIOD_TICKS};
    if (left <= 0)
        return (struct counter){(uint64_t)(left + PERIOD_TICKS), state & UNITS_MAX, 0};
    return (struct counter){(uint64_t)left, state >> UNITS_BITS & UNITS_MAX, state & UNITS_MAX};
}

static uint64_t units_of(struct counter counter)
{
    return counter.current + (counter.previous * counter.left / PERIOD_TICKS);
}

// Returns the ticks until at most `units` are left.
static uint64_t ticks_until(struct counter counter, uint64_t units)
{
    if (units_of(counter) <= units)
        return 0;
    if (counter.current > units)
        counter = (struct counter){counter.left + PERIOD_TICKS, counter.current, 0};
    return counter.left - ((((units - counter.current + 1) * PERIOD_TICKS) - 1) / counter.previous);
}

static uint64_t take(const struct limit_policy *policy, uint64_t state, uint32_t cost,
                     uint64_t now_ns, struct limit_decision *decision)
{
    uint64_t tick_ns = policy->period_ns / PERIOD_TICKS;
    struct counter counter = counter_at(state, now_ns / tick_ns);
    counter.current = min_u64(counter.current + cost, UNITS_MAX);
    bool allowed = units_of(counter) <= policy->count;
    *decision = (struct limit_decision){
        .allowed = allowed,
        .remaining = (uint32_t)limit_excess(policy->count, units_of(counter)),
        .wait_ns = allowed ? 0 : ticks_until(counter, limit_excess(policy->count, cost)) * tick_ns,
        .reset_ns = ticks_until(counter, 0) * tick_ns,
    };
    return ((now_ns / tick_ns) + counter.left) << (2 * UNITS_BITS) |
           counter.previous << UNITS_BITS | counter.current;
}

static uint64_t weight(const struct limit_policy *policy, uint64_t state, uint64_t now_ns)
{
    return units_of(counter_at(state, now_ns / (policy->period_ns / PERIOD_TICKS)));
}

const struct limit_algorithm limit_sliding_counter = {
    .take = take, .weight = weight, .counts_ticks = true};
