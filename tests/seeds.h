// The seeds that a simulation runs. SEED=N repeats one, and SEEDS=N runs that many.
#pragma once

#include <stdint.h>
#include <stdlib.h>

static inline uint64_t seeds_first(void)
{
    const char *seed = getenv("SEED");
    return seed ? strtoull(seed, NULL, 10) : 1;
}

static inline uint64_t seeds_count(uint64_t by_default)
{
    const char *seeds = getenv("SEEDS");
    if (seeds)
        return strtoull(seeds, NULL, 10);
    return getenv("SEED") ? 1 : by_default;
}
