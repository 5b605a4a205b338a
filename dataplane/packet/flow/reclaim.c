// Frees live flows that the caller can do without. The records of two-way flows are read in order,
// and a freed record is the next to be used. A hand therefore meets the oldest flows first.
//
// In a crowded table, a new one-way flow instead replaces the oldest finished flow of its own
// bucket.
#include "dataplane/packet/flow/burst.h"
#include "dataplane/packet/flow/entry.h"

static uint32_t next_of(uint32_t *position, uint32_t count)
{
    uint32_t at = *position < count ? *position : 0;
    *position = at + 1;
    return at;
}

// Returns the number of entries that have yet to go.
static uint32_t excess_of(const struct flow_table *table, const struct flow_reclaim *reclaim)
{
    return flow_table_used(table) - smaller(flow_table_used(table), reclaim->used_max);
}

static bool pair_may_go(const struct flow_pair *pair, const struct flow_reclaim *reclaim)
{
    return pair->service != 0 &&
           (int32_t)(pair->expires_ms - reclaim->now_ms) <= reclaim->within_ms[true][pair->state];
}

void flow_reclaim_pair(struct flow_table *table, uint32_t number,
                       const struct flow_reclaim *reclaim)
{
    if (pair_may_go(&table->pairs[number], reclaim))
        flow_forget_pair(table, number);
}

static void reclaim_records(struct flow_table *table, uint32_t *position, uint32_t steps,
                            const struct flow_reclaim *reclaim)
{
    const uint32_t wanted = (excess_of(table, reclaim) + 1) / 2, records = table->pool.touched;
    uint32_t numbers[BITSET_SIZE], count = 0, at = *position;
    for (steps = smaller(steps, records); steps > 0 && count < wanted; steps--) {
        const uint32_t number = next_of(&at, records) + 1;
        flow_prefetch_early(&table->pairs[number] + BITSET_SIZE);
        numbers[count] = number;
        count += pair_may_go(&table->pairs[number], reclaim);
    }
    *position = at;
    if (count > 0)
        flow_forget_pairs(table, numbers, count);
}

// Returns the slots of a bucket that have one-way flows which may go.
static inline __attribute__((always_inline)) uint32_t
find_victims(uint64_t *bucket, uint32_t words, const struct flow_reclaim *reclaim)
{
    const struct flow *values = flow_values(bucket, words);
    const int32_t *within_ms = reclaim->within_ms[false];
    uint32_t staying = free_slots(bucket, words);
#if defined(__AVX2__)
    // A vector holds the times of eight states. The other states get that of the first, which is 0.
    enum {
        FIRST = FLOW_TCP_CLOSING - 1
    };
    _Static_assert(FIRST + 8 == FLOW_STATES - 1, "only the last state wraps around");
    const __m256i all = _mm256_load_si256((const __m256i *)values);
    const __m256i limits = _mm256_permutevar8x32_epi32(
        _mm256_loadu_si256((const void *)(within_ms + FIRST)),
        _mm256_subs_epu8(_mm256_srli_epi64(all, 48), _mm256_set1_epi8(FIRST)));
    const __m256i left = _mm256_sub_epi32(all, _mm256_set1_epi32((int)reclaim->now_ms));
    const __m256i needed = _mm256_slli_epi64(_mm256_cmpgt_epi32(left, limits), 32);
    const __m256i two_way = _mm256_slli_epi64(all, 7);
    staying |= (uint32_t)_mm256_movemask_pd(_mm256_castsi256_pd(needed | two_way));
#else
    for (uint32_t slot = 0; slot < FLOW_BUCKET_SLOTS; slot++) {
        const struct flow *flow = &values[slot];
        if (flow->flags & FLOW_TWO_WAY ||
            (int32_t)(flow->expires_ms - reclaim->now_ms) > within_ms[flow->state])
            staying |= bitset_of(slot);
    }
#endif
    return staying ^ bitset_below(FLOW_BUCKET_SLOTS);
}

// Flows of one IP version that have left their buckets, and have yet to be counted out.
struct victims {
    struct flow_freed *freed; // borrowed; room for BITSET_SIZE
    uint32_t count;
    uint64_t units;
};

static inline __attribute__((always_inline)) void evict(struct flow_table *table, struct flow *flow,
                                                        bool v4, struct victims *victims)
{
    victims->freed[victims->count++] = freed_entry(flow, v4);
    victims->units += vacate(table, flow, v4);
}

static inline void count_victims(struct flow_table *table, bool v4, struct victims victims)
{
    if (victims.count == 0)
        return;
    count_removed(v4 ? &table->v4 : &table->v6, victims.count, victims.units);
    table->freed(table->freed_context, victims.freed, victims.count);
}

static inline __attribute__((always_inline)) void
open_full_buckets(struct flow_table *table, uint64_t *const *buckets, uint32_t set, bool v4,
                  const struct flow_reclaim *restrict reclaim)
{
    const uint32_t words = v4 ? FLOW_WORDS_V4 : FLOW_WORDS_V6, wanted = excess_of(table, reclaim);
    struct flow_freed freed[BITSET_SIZE];
    struct victims victims = {.freed = freed};
    while (set) {
        uint64_t *bucket = buckets[bitset_pop(&set)];
        if (free_slots(bucket, words))
            continue;
        const uint32_t slots = find_victims(bucket, words, reclaim);
        if (slots && victims.count < wanted)
            evict(table, flow_values(bucket, words) + bitset_first(slots), v4, &victims);
    }
    count_victims(table, v4, victims);
}

void flow_burst_reclaim(struct flow_table *table, const struct flow_burst *burst, uint32_t set,
                        const struct flow_reclaim *reclaim)
{
    open_full_buckets(table, burst->buckets, set & ~burst->long_keys, true, reclaim);
    open_full_buckets(table, burst->buckets, set & burst->long_keys, false, reclaim);
}

// The victims of consecutive buckets are collected in one word, so that no branch depends on the
// contents of a single bucket.
static inline __attribute__((always_inline)) void
reclaim_buckets(struct flow_table *table, bool v4, uint32_t *position, uint32_t steps,
                const struct flow_reclaim *restrict reclaim)
{
    const struct flow_buckets version = v4 ? table->v4 : table->v6;
    const uint32_t words = v4 ? FLOW_WORDS_V4 : FLOW_WORDS_V6;
    const uint32_t wanted = smaller(excess_of(table, reclaim), BITSET_SIZE);
    struct flow_freed freed[BITSET_SIZE];
    struct victims victims = {.freed = freed};
    while (version.used > 0 && steps > 0 && victims.count < wanted) {
        const uint32_t first = *position < version.count ? *position : 0;
        const uint32_t count = smaller(smaller(steps, version.count - first),
                                       smaller(wanted - victims.count + 1, 64 / FLOW_BUCKET_SLOTS));
        uint64_t slots = 0;
        for (size_t i = count; i-- > 0;) {
            uint64_t *bucket =
                flow_bucket(&version, words, first) + i * FLOW_BUCKET_SLOTS * (words + 1);
            flow_prefetch_early(bucket + (size_t)BITSET_SIZE * FLOW_BUCKET_SLOTS * (words + 1));
            slots = slots << FLOW_BUCKET_SLOTS | find_victims(bucket, words, reclaim);
        }
        for (; slots && victims.count < wanted; slots &= slots - 1) {
            const uint32_t slot = (uint32_t)__builtin_ctzll(slots);
            uint64_t *bucket = flow_bucket(&version, words, first + slot / FLOW_BUCKET_SLOTS);
            evict(table, flow_values(bucket, words) + slot % FLOW_BUCKET_SLOTS, v4, &victims);
        }
        *position = first + (slots ? (uint32_t)__builtin_ctzll(slots) / FLOW_BUCKET_SLOTS : count);
        steps -= count;
    }
    count_victims(table, v4, victims);
}

// The hand stays in the region that last had enough victims, because the others may have none.
void flow_reclaim(struct flow_table *table, struct flow_hand *hand,
                  const struct flow_reclaim *reclaim)
{
    for (uint32_t done = 0; done < reclaim->steps; done += BITSET_SIZE) {
        const uint32_t steps = smaller(reclaim->steps - done, BITSET_SIZE);
        const bool has_one_way = flow_table_used(table) > 2 * flow_table_two_way(table);
        for (uint32_t i = 0; i < FLOW_REGIONS; i++) {
            uint32_t *position = &hand->positions[hand->region];
            if (hand->region == FLOW_REGION_RECORDS && flow_table_two_way(table) > 0)
                reclaim_records(table, position, steps, reclaim);
            else if (hand->region == FLOW_REGION_V4 && has_one_way)
                reclaim_buckets(table, true, position, steps, reclaim);
            else if (hand->region == FLOW_REGION_V6 && has_one_way)
                reclaim_buckets(table, false, position, steps, reclaim);
            if (excess_of(table, reclaim) == 0)
                return;
            hand->region = (hand->region + 1) % FLOW_REGIONS;
        }
    }
}
