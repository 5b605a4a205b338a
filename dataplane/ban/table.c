#include "dataplane/ban/table.h"

#include "base/check.h"
#include "base/hash/random.h"
#include "base/os/pages.h"

#define BUCKETS_SIZE (BAN_TABLE_BUCKETS * sizeof(struct ban_bucket))

enum error ban_table_init(struct ban_table *table)
{
    void *buckets = NULL;
    enum error error = pages_map(BUCKETS_SIZE, &buckets);
    *table = (struct ban_table){.buckets = buckets};
    random_os_bytes(table->secrets, sizeof(table->secrets));
    return error;
}

void ban_table_fini(struct ban_table *table)
{
    pages_unmap(table->buckets, BUCKETS_SIZE);
}

static uint64_t tag_v6(const struct ban_table *table, const uint8_t *address, uint32_t host_bits)
{
    uint64_t high = load_be64(address);
    const uint64_t words[3] = {host_bits < 64 ? high : high >> (host_bits - 64),
                               host_bits < 64 ? load_be64(address + 8) >> host_bits : 0, host_bits};
    return fold_words3(table->secrets, words) | 1U;
}

static uint64_t tag_of(const struct ban_table *table, const struct ip_prefix *prefix)
{
    CHECK(prefix->length > 0 && prefix->length <= 128);
    const uint8_t *bytes = prefix->address.bytes;
    uint32_t host_bits = 128U - prefix->length;
    return ip_is_v4(&prefix->address) ? ban_tag_v4(table, load_be32(bytes + 12), host_bits)
                                      : tag_v6(table, bytes, host_bits);
}

bool ban_table_contains_v6(const struct ban_table *table, const uint8_t *address)
{
    for (uint32_t word = 0; word < 2; word++) {
        uint64_t sizes = atomic_load_explicit(&table->sizes_v6[word], memory_order_relaxed);
        for (; sizes; sizes &= sizes - 1) {
            uint64_t tag = tag_v6(table, address, (64 * word) + (uint32_t)__builtin_ctzll(sizes));
            if (ban_table_find_tag(table, tag) != BAN_NO_CELL)
                return true;
        }
    }
    return false;
}

uint32_t ban_table_find(const struct ban_table *table, const struct ip_prefix *prefix)
{
    return ban_table_find_tag(table, tag_of(table, prefix));
}

static void count_size(struct ban_table *table, const struct ip_prefix *prefix, bool is_added)
{
    bool v4 = ip_is_v4(&prefix->address);
    uint32_t host_bits = 128U - prefix->length;
    uint32_t *count = &table->counts[v4][host_bits];
    if (is_added ? (*count)++ == 0 : --*count == 0)
        atomic_fetch_xor(v4 ? &table->sizes_v4 : &table->sizes_v6[host_bits / 64],
                         UINT64_C(1) << (host_bits % 64));
}

uint32_t ban_table_insert(struct ban_table *table, const struct ip_prefix *prefix)
{
    uint64_t tag = tag_of(table, prefix);
    count_size(table, prefix, true);
    for (uint32_t at = ban_home_bucket(tag);; at = (at + 1) % BAN_TABLE_BUCKETS) {
        struct ban_bucket *bucket = &table->buckets[at];
        for (uint32_t i = 0; i < BAN_BUCKET_TAGS; i++) {
            if (atomic_load(&bucket->tags[i]) != 0)
                continue;
            atomic_store(&bucket->tags[i], tag);
            return (at * BAN_BUCKET_TAGS) + i;
        }
        atomic_fetch_add(&bucket->overflowed, 1);
    }
}

void ban_table_remove(struct ban_table *table, const struct ip_prefix *prefix)
{
    uint64_t tag = tag_of(table, prefix);
    uint32_t cell = ban_table_find_tag(table, tag);
    CHECK(cell != BAN_NO_CELL);
    uint32_t last = cell / BAN_BUCKET_TAGS;
    atomic_store(&table->buckets[last].tags[cell % BAN_BUCKET_TAGS], 0);
    for (uint32_t at = ban_home_bucket(tag); at != last; at = (at + 1) % BAN_TABLE_BUCKETS)
        atomic_fetch_sub(&table->buckets[at].overflowed, 1);
    count_size(table, prefix, false);
}
