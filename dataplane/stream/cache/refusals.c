#include "dataplane/stream/cache/refusals.h"

#include "base/check.h"
#include "base/hash/crc32c.h"

#define SLOT_MASK ((1U << CACHE_REFUSAL_SLOT_BITS) - 1)
#define TIME_MASK ((1U << 27) - 1) // seconds; wraps after four years

union slot {
    uint64_t word;
    struct {
        uint64_t fingerprint : 19; // the bits of the hash that do not select the slot
        uint64_t reason : 8;
        uint64_t status : 10;
        uint64_t time_s : 27;
    };
};

static uint32_t hash_url(const struct cache_key *key)
{
    const uint8_t *url = key->text.data + key->host_at;
    return crc32c(0, span_of(url, (size_t)key->target_end - key->host_at));
}

void cache_refusals_note(struct cache_refusals *table, const struct cache_key *key,
                         enum cache_reason reason, uint16_t status, int64_t now_ms)
{
    CHECK(reason > CACHE_REASON_NONE && reason < CACHE_REASONS);
    uint32_t hash = hash_url(key);
    uint32_t fingerprint = hash >> CACHE_REFUSAL_SLOT_BITS;
    const union slot slot = {.fingerprint = fingerprint & 0x7ffffU,
                             .reason = (uint8_t)reason,
                             .status = status & 0x3ffU,
                             .time_s = (uint64_t)(now_ms / 1000) & TIME_MASK};
    _Atomic uint64_t *word = &table->slots[hash & SLOT_MASK];
    // A hot URL would otherwise move its cache line between the workers with every request.
    if (atomic_load_explicit(word, memory_order_relaxed) != slot.word)
        atomic_store_explicit(word, slot.word, memory_order_relaxed);
}

bool cache_refusals_find(const struct cache_refusals *table, const struct cache_key *key,
                         int64_t now_ms, struct cache_refusal *refusal)
{
    uint32_t hash = hash_url(key);
    const union slot slot = {
        .word = atomic_load_explicit(&table->slots[hash & SLOT_MASK], memory_order_relaxed)};
    if (slot.reason == CACHE_REASON_NONE || slot.fingerprint != hash >> CACHE_REFUSAL_SLOT_BITS)
        return false;
    uint32_t age_s = ((uint32_t)(now_ms / 1000) - (uint32_t)slot.time_s) & TIME_MASK;
    *refusal = (struct cache_refusal){
        .reason = (enum cache_reason)slot.reason,
        .status = (uint16_t)slot.status,
        .age_s = age_s > TIME_MASK / 2 ? 0 : age_s, // the clock was set back
    };
    return true;
}
