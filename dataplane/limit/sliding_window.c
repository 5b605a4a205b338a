// Sliding window: the period is divided into slots, and the units in a key's live slots may not
// exceed `count`. A slot expires one period after it began, so no unit counts for longer than a
// period. A client that never exceeds `count` in any period is therefore never refused.
//
// State: the tick at which the newest slot expires, modulo 2^24, and 40 bits of counters. A larger
// `count` needs wider counters, and so has fewer slots. The first slot begins with a key's first
// unit. The script of the rate-limit store knows this layout.
//
//   `count` up to   3   7  15  31  63  255  1023  8191  1000000
//   slots          20  12  10   8   6    5     4     3        2
#include "dataplane/limit/algorithm.h"

#define COUNTERS_BITS 40U
#define COUNTERS_MASK ((UINT64_C(1) << COUNTERS_BITS) - 1)
#define WIDTH_MAX     20U
#define PERIOD_TICKS  960 // each number of slots divides it
#define LAG_TICKS     480 // how far a state may be ahead of a thread's clock
_Static_assert(LIMIT_SLIDING_COUNT_MAX < 1U << WIDTH_MAX, "a full slot fits");

struct window {
    int64_t expiry;    // of the newest slot, in ticks from now
    uint64_t counters; // the newest slot in the lowest bits
    uint32_t width;    // of a counter
};

static uint32_t width_of(uint32_t count)
{
    return (uint32_t)min_u64(32U - (uint32_t)__builtin_clz(count | 2U), WIDTH_MAX);
}

static int64_t slot_ticks(uint32_t width)
{
    static const uint16_t ticks[WIDTH_MAX + 1] = {480, 480, 48,  80,  96,  120, 160,
                                                  192, 192, 240, 240, 320, 320, 320,
                                                  480, 480, 480, 480, 480, 480, 480};
    return ticks[width];
}

static uint64_t tick_ns(const struct limit_policy *policy)
{
    return policy->period_ns / PERIOD_TICKS;
}

uint64_t limit_sliding_slot_ns(const struct limit_policy *policy)
{
    return (uint64_t)slot_ticks(width_of(policy->count)) * tick_ns(policy);
}

static uint64_t mask_of(uint64_t bits)
{
    return (UINT64_C(1) << bits) - 1;
}

// Drops the slots that have expired.
static struct window live(struct window window)
{
    // A later expiry is that of an old state whose time has wrapped around.
    if (window.expiry <= 0 || window.expiry > PERIOD_TICKS + LAG_TICKS)
        return (struct window){.width = window.width};
    uint32_t ticks = (uint32_t)min_u64((uint64_t)window.expiry, PERIOD_TICKS);
    uint32_t slots = 1 + ((ticks - 1) / (uint32_t)slot_ticks(window.width));
    window.counters &= mask_of((uint64_t)slots * window.width);
    return window;
}

static struct window window_of(uint64_t state, uint32_t width, uint64_t now_ticks)
{
    uint64_t ahead = ((state >> COUNTERS_BITS) - now_ticks) & mask_of(64 - COUNTERS_BITS);
    return live((struct window){(int64_t)ahead, state & COUNTERS_MASK, width});
}

static struct window window_at(const struct limit_policy *policy, uint64_t state, uint64_t now_ns)
{
    return window_of(state, width_of(policy->count), now_ns / tick_ns(policy));
}

static uint64_t state_of(struct window window, uint64_t now_ticks)
{
    return (now_ticks + (uint64_t)window.expiry) << COUNTERS_BITS | window.counters;
}

static uint64_t units_of(struct window window)
{
    uint64_t units = 0;
    for (uint64_t rest = window.counters; rest != 0; rest >>= window.width)
        units += rest & mask_of(window.width);
    return units;
}

// Adds units to the latest slot that expires no later than they do. A counter saturates.
static void add(struct window *window, int64_t expiry, uint64_t units)
{
    int64_t ticks = slot_ticks(window->width);
    if (window->counters == 0)
        window->expiry = expiry;
    for (; expiry >= window->expiry + ticks; window->expiry += ticks)
        window->counters <<= window->width;
    uint32_t shift = 0;
    for (int64_t at = window->expiry; at > expiry; at -= ticks)
        shift += window->width;
    if (shift + window->width > COUNTERS_BITS)
        return;
    uint64_t room = ~(window->counters >> shift) & mask_of(window->width);
    window->counters += min_u64(units, room) << shift;
}

// Returns the same units in counters of another width.
static struct window convert(struct window window, uint32_t width)
{
    if (window.width == width)
        return window;
    struct window other = {.width = width};
    for (; window.counters != 0; window.counters >>= window.width) {
        add(&other, window.expiry, window.counters & mask_of(window.width));
        window.expiry -= slot_ticks(window.width);
    }
    return live(other);
}

// Returns the ticks until at most `units` are left.
static uint64_t ticks_until(struct window window, uint64_t units)
{
    for (uint64_t newer = 0; window.counters != 0; window.counters >>= window.width) {
        newer += window.counters & mask_of(window.width);
        if (newer > units)
            return (uint64_t)window.expiry;
        window.expiry -= slot_ticks(window.width);
    }
    return 0;
}

static uint64_t take(const struct limit_policy *policy, uint64_t state, uint32_t cost,
                     uint64_t now_ns, struct limit_decision *decision)
{
    uint64_t now_ticks = now_ns / tick_ns(policy);
    uint64_t past_ns = now_ns % tick_ns(policy);
    struct window window = window_of(state, width_of(policy->count), now_ticks);
    uint64_t units = units_of(window);
    bool allowed = units + cost <= policy->count;
    uint64_t wait_ticks = 0;
    if (!allowed) {
        wait_ticks = ticks_until(window, limit_excess(policy->count, cost));
    } else if (cost > 0) {
        // A thread whose clock lags uses the newest slot too.
        add(&window, MAX(window.expiry, PERIOD_TICKS), cost);
        units += cost;
    }
    *decision = (struct limit_decision){
        .allowed = allowed,
        .remaining = (uint32_t)limit_excess(policy->count, units),
        .wait_ns = limit_excess(wait_ticks * tick_ns(policy), past_ns),
        .reset_ns = limit_excess(ticks_until(window, 0) * tick_ns(policy), past_ns),
    };
    return state_of(window, now_ticks);
}

// Removes the units from the slot that counted them.
static uint64_t refund(const struct limit_policy *policy, uint64_t state, uint32_t cost,
                       uint64_t taken)
{
    uint32_t width = width_of(policy->count);
    uint64_t age =
        ((state >> COUNTERS_BITS) - (taken >> COUNTERS_BITS)) & mask_of(64 - COUNTERS_BITS);
    if (age >= PERIOD_TICKS)
        return state;
    uint64_t shift = age / (uint64_t)slot_ticks(width) * width;
    return state - (min_u64(cost, (state >> shift) & mask_of(width)) << shift);
}

static uint64_t weight(const struct limit_policy *policy, uint64_t state, uint64_t now_ns)
{
    return units_of(window_at(policy, state, now_ns));
}

// `detail` is the width of a counter, above the counters.
static struct limit_usage usage_of(const struct limit_policy *policy, uint64_t state,
                                   uint64_t now_ns)
{
    struct window window = window_at(policy, state, now_ns);
    uint64_t expiry_ns = window.counters ? (uint64_t)window.expiry * tick_ns(policy) : 0;
    return (struct limit_usage){limit_excess(expiry_ns, now_ns % tick_ns(policy)),
                                (uint64_t)window.width << COUNTERS_BITS | window.counters};
}

static uint64_t merge(const struct limit_policy *policy, uint64_t state,
                      const struct limit_usage *usage, uint64_t now_ns)
{
    uint64_t width = usage->detail >> COUNTERS_BITS;
    if (width < 2 || width > WIDTH_MAX)
        return state;
    uint64_t left_ns = min_u64(usage->left_ns, policy->period_ns) + (now_ns % tick_ns(policy));
    struct window other = {(int64_t)(left_ns / tick_ns(policy)), usage->detail & COUNTERS_MASK,
                           (uint32_t)width};
    other = convert(live(other), width_of(policy->count));
    return units_of(other) > weight(policy, state, now_ns)
               ? state_of(other, now_ns / tick_ns(policy))
               : state;
}

static uint64_t rescale(const struct limit_policy *policy, uint64_t state, uint32_t old_count,
                        uint64_t changed_ns, uint64_t now_ns)
{
    uint64_t now_ticks = now_ns / tick_ns(policy);
    struct window old = window_of(state, width_of(old_count), now_ticks);
    return state_of(convert(old, width_of(policy->count)), now_ticks);
}

const struct limit_algorithm limit_sliding_window = {take,  refund,  weight, usage_of,
                                                     merge, rescale, true};
