// Arithmetic. MIN() and MAX() keep the type of their arguments, but evaluate one of them twice.
// Use min_u64() and max_u64() on the results of calls and on atomic variables.
#pragma once

#include <stdint.h>

#ifndef MIN // <sys/param.h> has the same two
#define MIN(a, b) ((a) < (b) ? (a) : (b))
#define MAX(a, b) ((a) > (b) ? (a) : (b))
#endif

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

static inline uint64_t min_u64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t max_u64(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static inline uint64_t round_up_u64(uint64_t value, uint64_t unit)
{
    return (value + unit - 1) / unit * unit;
}
