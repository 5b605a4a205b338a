// The banned prefixes, as a hash table that any thread reads without a lock. A prefix is stored as
// its keyed 64-bit hash, so one atomic store adds or removes it. A lookup probes one cache line for
// each prefix length in use. The caller serializes writers.
#pragma once

#include <stdatomic.h>

#include "base/bytes/byteorder.h"
#include "base/hash/fold.h"
#include "base/wire/ip.h"

#define BAN_TABLE_BUCKETS 16384U
#define BAN_BUCKET_TAGS   7U
#define BAN_TABLE_CELLS   (BAN_TABLE_BUCKETS * BAN_BUCKET_TAGS)
#define BAN_NO_CELL       UINT32_MAX

struct ban_bucket {
    _Alignas(64) _Atomic uint64_t tags[BAN_BUCKET_TAGS]; // 0: free
    _Atomic uint64_t overflowed; // prefixes that passed this bucket because it was full
};

struct ban_table {
    // Bit n of a word is set while a prefix has n host bits, or 64 + n in the second IPv6 word.
    _Atomic uint64_t sizes_v4, sizes_v6[2];
    uint64_t secrets[FOLD_SECRETS];
    struct ban_bucket *buckets; // owned
    uint32_t counts[2][128];    // prefixes by IP version and host bits; the writer's
};

enum error ban_table_init(struct ban_table *table);
void ban_table_fini(struct ban_table *table);

// These take prefixes without host bits, other than ::/0.
uint32_t ban_table_find(const struct ban_table *table, const struct ip_prefix *prefix);
// Returns the cell. The prefix must be absent, and the table must not be full.
uint32_t ban_table_insert(struct ban_table *table, const struct ip_prefix *prefix);
void ban_table_remove(struct ban_table *table, const struct ip_prefix *prefix);

bool ban_table_contains_v6(const struct ban_table *table, const uint8_t *address);

static inline uint64_t ban_tag_v4(const struct ban_table *table, uint32_t address,
                                  uint32_t host_bits)
{
    return fold_word(table->secrets, (uint64_t)address >> host_bits << 8 | host_bits) | 1U;
}

static inline uint32_t ban_home_bucket(uint64_t tag)
{
    return (uint32_t)(tag >> 32) % BAN_TABLE_BUCKETS;
}

static inline uint32_t ban_table_find_tag(const struct ban_table *table, uint64_t tag)
{
    for (uint32_t at = ban_home_bucket(tag);; at = (at + 1) % BAN_TABLE_BUCKETS) {
        const struct ban_bucket *bucket = &table->buckets[at];
#pragma GCC unroll 7
        for (uint32_t i = 0; i < BAN_BUCKET_TAGS; i++) {
            if (atomic_load_explicit(&bucket->tags[i], memory_order_relaxed) == tag)
                return (at * BAN_BUCKET_TAGS) + i;
        }
        if (atomic_load_explicit(&bucket->overflowed, memory_order_relaxed) == 0)
            return BAN_NO_CELL;
    }
}

// `address` is in host byte order.
static inline bool ban_table_contains_v4(const struct ban_table *table, uint32_t address)
{
    uint64_t sizes = atomic_load_explicit(&table->sizes_v4, memory_order_relaxed);
    for (; sizes; sizes &= sizes - 1) {
        uint64_t tag = ban_tag_v4(table, address, (uint32_t)__builtin_ctzll(sizes));
        if (ban_table_find_tag(table, tag) != BAN_NO_CELL)
            return true;
    }
    return false;
}

static inline bool ban_table_contains(const struct ban_table *table,
                                      const struct ip_address *address)
{
    return ip_is_v4(address) ? ban_table_contains_v4(table, load_be32(address->bytes + 12))
                             : ban_table_contains_v6(table, address->bytes);
}
