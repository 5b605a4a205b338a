// How long things took, counted in buckets whose width grows with what they hold: eight to each
// doubling, from 8 µs on, so that a quantile is told within an eighth. Half a page holds a
// microsecond and an hour. The statistics segment has histograms as rows of slots
// (STATS_HISTOGRAM).
#pragma once

#include <stdint.h>

#include "base/stats/stats.h"

#define HISTOGRAM_BUCKETS 239u

struct histogram {
    uint64_t sum_ns;
    uint64_t buckets[HISTOGRAM_BUCKETS];
};
#define HISTOGRAM_SLOTS (sizeof(struct histogram) / sizeof(uint64_t))

// The bucket of a duration. The last one has all that are longer than those before.
static inline uint32_t histogram_bucket(uint64_t ns)
{
    uint64_t unit = ns >> 10; // about a microsecond
    if (unit < 8)
        return (uint32_t)unit;
    uint32_t doubling = 63u - (uint32_t)__builtin_clzll(unit);
    uint32_t bucket = 8 * (doubling - 2) + (uint32_t)(unit >> (doubling - 3) & 7);
    return bucket < HISTOGRAM_BUCKETS ? bucket : HISTOGRAM_BUCKETS - 1;
}

// The shortest duration of a bucket; that of HISTOGRAM_BUCKETS ends the last one.
uint64_t histogram_begin_ns(uint32_t bucket);

uint64_t histogram_count(const struct histogram *histogram);

// The duration that `share` (0 to 1) of all are no longer than; 0 without any.
uint64_t histogram_quantile_ns(const struct histogram *histogram, double share);

// Counts one in the slots of an instance. The writer's thread.
static inline void histogram_add(uint64_t *slots, uint64_t ns)
{
    stats_add(slots, ns);
    stats_add(slots + 1 + histogram_bucket(ns), 1);
}
