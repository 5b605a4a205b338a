// The most frequent keys of the recent past, in a table of fixed size. Pure.
//
// A key competes with the three others of its set by majority vote (Misra and Gries), so frequent
// keys stay, and a count is never too high.
#pragma once

#include "base/bytes/span.h"

#define RANKING_SIZE     256U
#define RANKING_KEY_SIZE 216U

struct ranking_entry {
    uint64_t hash;
    uint64_t last_ns;   // when it was counted last
    uint64_t counts[2]; // in the period of `last_ns`, and in the one before
    uint32_t size;
    _Alignas(8) uint8_t key[RANKING_KEY_SIZE];
};

// A zeroed one is empty.
struct ranking {
    struct ranking_entry entries[RANKING_SIZE];
};

// The recent past is the current period of this length, and the one before.
#define RECENT_PERIOD_NS 60000000000ULL

// `key` has at most RANKING_KEY_SIZE bytes.
void ranking_add(struct ranking *ranking, struct span key, uint64_t hash, uint64_t count,
                 uint64_t now_ns);

// Sums the entries of several rankings by key, in place. Returns the number of those that are
// recent. They come first, the most frequent first, and have their sum in `counts[0]`.
size_t ranking_merge(struct ranking_entry *entries, size_t count, uint64_t now_ns);
