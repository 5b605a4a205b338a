// Weighted rendezvous hashing (Schindelhauer and Schomaker, 2005): a key belongs to the candidate
// with the highest score. Users' data is placed by it, so the result must never change.
#pragma once

#include <math.h>
#include <stdint.h>

// `hash` is that of the key and the candidate together.
static inline double rendezvous_score(uint64_t hash, uint32_t weight)
{
    double uniform = ((double)(hash >> 12) + 0.5) * 0x1p-52; // above 0 and below 1
    return weight / -log(uniform);
}
