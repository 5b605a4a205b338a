#include "dataplane/ban/prefix_set.h"

#include <stdlib.h>

#if defined(__AVX2__)
#include <immintrin.h>
#endif

#include "base/bytes/byteorder.h"
#include "base/containers/array.h"
#include "base/os/pages.h"
#include "dataplane/ban/prefix_burst.h"

#define INDEX_BITS  16U
#define INDEX_SLOTS (1U << INDEX_BITS)

#define LEAF_RANGES 8U
#define WINDOW      16U // leaf ends that are compared at once

__extension__ typedef unsigned __int128 number_v6;

struct range_v6 {
    number_v6 first, last;
};

static number_v6 number_of(const struct ip_address *address)
{
    return (number_v6)load_be64(address->bytes) << 64 | load_be64(address->bytes + 8);
}

// The lower 32 bits of an IPv4 prefix's range are its IPv4 range.
static struct range_v6 range_of(const struct ip_prefix *prefix)
{
    number_v6 host = prefix->length == 128 ? 0 : ~(number_v6)0 >> prefix->length;
    number_v6 number = number_of(&prefix->address);
    return (struct range_v6){number & ~host, number | host};
}

static bool append(struct prefix_ranges *ranges, const void *item, size_t size)
{
    if (!array_grow(&ranges->items, ranges->count, &ranges->capacity, size))
        return false;
    memcpy((uint8_t *)ranges->items + (ranges->count++ * size), item, size);
    return true;
}

static bool add(struct prefix_set *set, struct range_v6 range, bool is_v4)
{
    const struct prefix_range_v4 v4 = {(uint32_t)range.first, (uint32_t)range.last};
    return is_v4 ? append(&set->v4, &v4, sizeof(v4)) : append(&set->v6, &range, sizeof(range));
}

bool prefix_set_add(struct prefix_set *set, const struct ip_prefix *prefix)
{
    return add(set, range_of(prefix), ip_is_v4(&prefix->address));
}

bool prefix_set_add_range(struct prefix_set *set, const struct ip_address *first,
                          const struct ip_address *last)
{
    return add(set, (struct range_v6){number_of(first), number_of(last)},
               ip_is_v4(first) && ip_is_v4(last));
}

bool prefix_set_add_all(struct prefix_set *set, const struct ip_prefix *prefixes, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (!prefix_set_add(set, &prefixes[i]))
            return false;
    }
    return true;
}

// Defines merge_NAME(), which sorts the ranges and joins those that overlap.
#define DEFINE_MERGE(name, tag)                                      \
    static int compare_##name(const void *one, const void *other)    \
    {                                                                \
        const struct tag *a = one;                                   \
        const struct tag *b = other;                                 \
        return (a->first > b->first) - (a->first < b->first);        \
    }                                                                \
                                                                     \
    static void merge_##name(struct prefix_ranges *ranges)           \
    {                                                                \
        struct tag *items = ranges->items;                           \
        if (ranges->count == 0)                                      \
            return;                                                  \
        qsort(items, ranges->count, sizeof(*items), compare_##name); \
        uint32_t open = 0;                                           \
        for (uint32_t i = 1; i < ranges->count; i++) {               \
            if (items[i].first > items[open].last)                   \
                items[++open] = items[i];                            \
            else if (items[i].last > items[open].last)               \
                items[open].last = items[i].last;                    \
        }                                                            \
        ranges->count = open + 1;                                    \
    }

DEFINE_MERGE(v4, prefix_range_v4)
DEFINE_MERGE(v6, range_v6)

// Moves the ranges to aligned memory, on huge pages if they are many. Copies of the last range fill
// the last leaf.
static bool move_to_leaves(struct prefix_ranges *ranges)
{
    const uint32_t capacity = (ranges->count + LEAF_RANGES - 1) / LEAF_RANGES * LEAF_RANGES;
    void *memory;
    if (pages_map(capacity * sizeof(struct prefix_range_v4), &memory) != ERROR_NONE)
        return false;
    struct prefix_range_v4 *items = memory;
    memcpy(items, ranges->items, ranges->count * sizeof(*items));
    for (uint32_t i = ranges->count; i < capacity; i++)
        items[i] = items[i - 1];
    free(ranges->items);
    ranges->items = items;
    ranges->capacity = capacity;
    return true;
}

static void fill_index(struct prefix_set *set)
{
    const struct prefix_range_v4 *items = set->v4.items;
    const uint32_t last_leaf = (set->v4.capacity / LEAF_RANGES) - 1;
    uint32_t *ends = set->v4_leaf_ends;
    for (uint32_t leaf = 0; leaf < last_leaf + WINDOW; leaf++)
        ends[leaf] = leaf < last_leaf ? items[((leaf + 1) * LEAF_RANGES) - 1].last : UINT32_MAX;
    for (uint32_t slot = 0, leaf = 0; slot <= INDEX_SLOTS; slot++) {
        while (leaf < last_leaf && ends[leaf] >> INDEX_BITS < slot)
            leaf++;
        set->v4_index[slot] = leaf;
    }
}

bool prefix_set_seal(struct prefix_set *set)
{
    merge_v4(&set->v4);
    merge_v6(&set->v6);
    if (set->v4.count == 0)
        return true;
    uint32_t *index = calloc(INDEX_SLOTS + 1, sizeof(*index));
    uint32_t *ends = calloc((set->v4.count / LEAF_RANGES) + WINDOW, sizeof(*ends));
    if (!index || !ends || !move_to_leaves(&set->v4)) {
        free(index);
        free(ends);
        return false;
    }
    set->v4_index = index;
    set->v4_leaf_ends = ends;
    fill_index(set);
    return true;
}

void prefix_set_fini(struct prefix_set *set)
{
    if (set->v4_index)
        pages_unmap(set->v4.items, set->v4.capacity * sizeof(struct prefix_range_v4));
    else
        free(set->v4.items);
    free(set->v6.items);
    free(set->v4_index);
    free(set->v4_leaf_ends);
    *set = (struct prefix_set){.v4_index = NULL};
}

// Returns a mask in which bit i is set if `words[i]`, of 16, is `address` or more.
static inline uint32_t reaching(const uint32_t *words, uint32_t address)
{
    uint32_t mask = 0;
#if defined(__AVX2__)
    for (size_t half = 0; half < 2; half++) {
        __m256i eight = _mm256_loadu_si256((const __m256i *)words + half);
        __m256i larger = _mm256_max_epu32(eight, _mm256_set1_epi32((int)address));
        __m256i same = _mm256_cmpeq_epi32(eight, larger);
        mask |= (uint32_t)_mm256_movemask_ps(_mm256_castsi256_ps(same)) << (8 * half);
    }
#else
    for (uint32_t i = 0; i < 16; i++)
        mask |= (uint32_t)(words[i] >= address) << i;
#endif
    return mask;
}

// Returns a leaf from which the first one that ends at `address` or later is within WINDOW.
static inline uint32_t find_window(const struct prefix_set *set, uint32_t address)
{
    const uint32_t *slot = &set->v4_index[address >> INDEX_BITS];
    uint32_t low = slot[0];
    for (uint32_t high = slot[1]; __builtin_expect(high - low >= WINDOW, 0);) {
        uint32_t middle = low + ((high - low) / 2);
        bool is_behind = set->v4_leaf_ends[middle] < address;
        low = is_behind ? middle + 1 : low;
        high = is_behind ? high : middle;
    }
    return low;
}

static inline const struct prefix_range_v4 *find_leaf(const struct prefix_set *set, uint32_t window,
                                                      uint32_t address)
{
    size_t leaf = window + (uint32_t)__builtin_ctz(reaching(set->v4_leaf_ends + window, address));
    return (const struct prefix_range_v4 *)set->v4.items + (leaf * LEAF_RANGES);
}

// Returns the first range of a leaf that ends at `address` or later, or else its last range.
static inline struct prefix_range_v4 find_range(const struct prefix_range_v4 *leaf,
                                                uint32_t address)
{
    // A range that starts at the address or later also ends there or later.
    uint32_t words = reaching((const uint32_t *)leaf, address) | 1U << ((2 * LEAF_RANGES) - 1);
    return leaf[__builtin_ctz(words) / 2];
}

static bool overlaps_v4(const struct prefix_set *set, uint32_t first, uint32_t last)
{
    if (set->v4.count == 0)
        return false;
    struct prefix_range_v4 range =
        find_range(find_leaf(set, find_window(set, first), first), first);
    return range.last >= first && range.first <= last;
}

static bool overlaps_v6(const struct prefix_set *set, struct range_v6 range)
{
    const struct range_v6 *items = set->v6.items;
    uint32_t low = 0;
    for (uint32_t high = set->v6.count; low < high;) {
        uint32_t middle = low + ((high - low) / 2);
        if (items[middle].last < range.first)
            low = middle + 1;
        else
            high = middle;
    }
    return low < set->v6.count && items[low].first <= range.last;
}

bool prefix_set_contains_v4(const struct prefix_set *set, uint32_t address)
{
    return overlaps_v4(set, address, address);
}

// Each pass prefetches what the next one reads.
uint32_t prefix_burst_match_v4(const struct prefix_set *set, const uint32_t *addresses,
                               uint32_t count)
{
    if (set->v4.count == 0)
        return 0;
    const struct prefix_set local = *set; // no store in the loops can change it
    const struct prefix_range_v4 *items = local.v4.items;
    const struct prefix_range_v4 *leaves[PREFIX_BURST_MAX];
    // In a small set, the index alone usually gives the leaf.
    uint32_t undecided = 0;
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t *slot = &local.v4_index[addresses[i] >> INDEX_BITS];
        undecided |= (uint32_t)(slot[0] != slot[1]) << i;
        leaves[i] = items + ((size_t)slot[0] * LEAF_RANGES);
        __builtin_prefetch(local.v4_leaf_ends + slot[0]);
    }
    for (; undecided; undecided &= undecided - 1) {
        uint32_t i = (uint32_t)__builtin_ctz(undecided);
        leaves[i] = find_leaf(&local, find_window(&local, addresses[i]), addresses[i]);
        __builtin_prefetch(leaves[i], 0, 2);
    }
    uint32_t matches = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct prefix_range_v4 range = find_range(leaves[i], addresses[i]);
        matches |= (uint32_t)(addresses[i] - range.first <= range.last - range.first) << i;
    }
    return matches;
}

bool prefix_set_contains(const struct prefix_set *set, const struct ip_address *address)
{
    if (ip_is_v4(address))
        return prefix_set_contains_v4(set, load_be32(address->bytes + 12));
    return overlaps_v6(set, (struct range_v6){number_of(address), number_of(address)});
}

bool prefix_set_overlaps(const struct prefix_set *set, const struct ip_prefix *prefix)
{
    const struct range_v6 range = range_of(prefix);
    if (!ip_is_v4(&prefix->address))
        return overlaps_v6(set, range);
    if (set->v4_index)
        return overlaps_v4(set, (uint32_t)range.first, (uint32_t)range.last);
    // prefix_set_seal() had no memory for the index.
    const struct prefix_range_v4 *items = set->v4.items;
    for (uint32_t i = 0; i < set->v4.count; i++) {
        if (items[i].last >= (uint32_t)range.first && items[i].first <= (uint32_t)range.last)
            return true;
    }
    return false;
}
