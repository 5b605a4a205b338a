#include "base/stats/histogram.h"

uint64_t histogram_begin_ns(uint32_t bucket)
{
    if (bucket < 8)
        return (uint64_t)bucket << 10;
    return (uint64_t)(8 + bucket % 8) << (bucket / 8 - 1 + 10);
}

uint64_t histogram_count(const struct histogram *histogram)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < HISTOGRAM_BUCKETS; i++)
        count += histogram->buckets[i];
    return count;
}

uint64_t histogram_quantile_ns(const struct histogram *histogram, double share)
{
    double left = share * (double)histogram_count(histogram);
    for (uint32_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        double here = (double)histogram->buckets[i];
        if (here > 0 && left <= here) {
            // As if those of a bucket were spread evenly over it.
            uint64_t begin_ns = histogram_begin_ns(i),
                     width_ns = histogram_begin_ns(i + 1) - begin_ns;
            return begin_ns + (uint64_t)((double)width_ns * left / here);
        }
        left -= here;
    }
    return 0;
}
