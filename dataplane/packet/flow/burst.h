// Looks up and inserts the keys of a burst together. Each step is a short loop, and prefetches what
// the next one reads.
#pragma once

#include "base/containers/bitset.h"
#include "dataplane/packet/flow/flow.h"

struct flow_burst {
    // The caller fills the keys. A short key is one word, and a long key is three.
    uint32_t endpoints[BITSET_SIZE];
    uint64_t words[BITSET_SIZE];
    uint64_t long_words[BITSET_SIZE][FLOW_WORDS_V6];
    uint32_t long_keys; // set
    // flow_burst_reach() fills these two.
    uint64_t hashes[BITSET_SIZE];
    uint64_t *buckets[BITSET_SIZE];    // the first ones
    struct flow *entries[BITSET_SIZE]; // borrowed until the next insert or removal
};

struct flow_matches {
    uint32_t one_way, two_way; // sets
};

// Hashes a key, and prefetches its first bucket. Every key needs this once. `v4` is true for a
// short key, and should be a constant.
static inline __attribute__((always_inline)) void
flow_burst_reach(const struct flow_table *table, struct flow_burst *burst, size_t i, bool v4)
{
    const struct flow_buckets *buckets = v4 ? &table->v4 : &table->v6;
    const uint32_t words = v4 ? FLOW_WORDS_V4 : FLOW_WORDS_V6;
    const uint64_t hash =
        v4 ? flow_hash_v4(table, burst->words[i]) : flow_hash_v6(table, burst->long_words[i]);
    uint64_t *bucket = flow_bucket(buckets, words, flow_first(buckets, hash));
    flow_prefetch_bucket(bucket, words);
    burst->hashes[i] = hash;
    burst->buckets[i] = bucket;
}

// Fills the entries of the keys in `set` that it finds, and prefetches the records of two-way
// flows. An entry may have expired.
struct flow_matches flow_burst_look_up(const struct flow_table *table, struct flow_burst *burst,
                                       uint32_t set);

// Frees a one-way flow that may go from each full first bucket of the keys in `set`, until
// `used_max` is reached. The new flows then need no second bucket.
void flow_burst_reclaim(struct flow_table *table, const struct flow_burst *burst, uint32_t set,
                        const struct flow_reclaim *reclaim);

// What the new flows of a burst start with.
struct flow_start {
    const uint16_t *members; // indexed like the burst
    enum flow_state state;
    uint32_t expires_ms, now_ms;
};

// Adds one-way flows for the keys in `set`, which must be distinct and have no live entries. Puts
// the flows on probation, and fills their entries. Returns the keys for which there is no room.
uint32_t flow_burst_insert(struct flow_table *table, struct flow_burst *burst, uint32_t set,
                           const struct flow_start *start);

// The same for two-way flows. It also fills `pairs`, and also returns the flows whose key in
// `replies` is taken.
uint32_t flow_burst_insert_pairs(struct flow_table *table, struct flow_burst *burst,
                                 const struct flow_burst *replies, uint32_t set,
                                 const struct flow_start *start, struct flow_pair **pairs);

static inline const uint64_t *flow_burst_words(const struct flow_burst *burst, size_t i)
{
    return burst->long_keys >> i & 1 ? burst->long_words[i] : &burst->words[i];
}

// Fills a key, and calls flow_burst_reach().
static inline void flow_burst_set_key(const struct flow_table *table, struct flow_burst *burst,
                                      size_t i, const struct flow_key *key)
{
    const bool is_long = !flow_key_is_v4(key);
    flow_key_words(key, is_long ? burst->long_words[i] : &burst->words[i]);
    burst->long_keys = (burst->long_keys & ~bitset_of(i)) | (uint32_t)is_long << i;
    burst->endpoints[i] = key->endpoint;
    flow_burst_reach(table, burst, i, !is_long);
}

static inline struct flow_key flow_burst_key(const struct flow_burst *burst, size_t i)
{
    return flow_key_of_words(flow_burst_words(burst, i), !(burst->long_keys >> i & 1));
}
