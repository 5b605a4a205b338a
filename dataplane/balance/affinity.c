// An entry changes by a compare-and-swap of its state word. A new client also needs its hash
// stored, and must not get two entries. So a thread first claims a slot, then stores the hash, then
// looks for a rival in the other slots, and then commits the claim. Of two rivals, at least one
// sees the other. It yields to a committed entry, and revokes a claim. A thread that stalls
// therefore blocks only the slot that it has claimed.
#include "dataplane/balance/affinity.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/os/pages.h"

#define BUCKET_SLOTS 4U
#define BUCKETS_MAX  (1U << 28)

// How often a thread reads a rival's claim before it takes the rival to have stalled.
#define CLAIM_POLLS 256U

enum kind {
    KIND_FREE,
    KIND_CLAIMED, // only the claiming thread commits or frees it
    KIND_REVOKED, // only the claiming thread frees it
    KIND_PROVISIONAL,
    KIND_CONFIRMED,
};

#define KIND_MASK 7U

#define TAG_BITS 12
#define TAG_MASK ((1U << TAG_BITS) - 1)

union state {
    uint64_t word;
    struct {
        uint32_t expires_ms;
        uint16_t member;
        uint16_t kind : 3;       // enum kind
        uint16_t tag : TAG_BITS; // of the hash; identifies a claim before its hash is stored
    };
};

struct slot {
    _Atomic uint64_t state; // union state
    _Atomic uint64_t hash;  // written under a claim
};

struct bucket {
    _Alignas(64) struct slot slots[BUCKET_SLOTS];
};
_Static_assert(sizeof(struct bucket) == 64, "a bucket is one cache line");

struct affinity_table {
    struct bucket *buckets;        // owned
    struct affinity_label *labels; // owned; by slot. Their words are accessed atomically
    uint32_t mask;                 // buckets less one
};

// The labels follow the buckets.
static size_t mapped_size(size_t buckets)
{
    return buckets * (sizeof(struct bucket) + BUCKET_SLOTS * sizeof(struct affinity_label));
}

enum error affinity_create(uint64_t capacity, struct affinity_table **table)
{
    uint32_t buckets = 1;
    while (buckets < BUCKETS_MAX && buckets * BUCKET_SLOTS < capacity)
        buckets *= 2;
    struct affinity_table *created = malloc(sizeof(*created));
    if (!created)
        return ERROR_NO_MEMORY;
    void *memory;
    enum error error = pages_map(mapped_size(buckets), &memory);
    if (error) {
        free(created);
        return error;
    }
    *created = (struct affinity_table){.buckets = memory, .mask = buckets - 1};
    created->labels = (struct affinity_label *)(created->buckets + buckets);
    *table = created;
    return ERROR_NONE;
}

void affinity_destroy(struct affinity_table *table)
{
    if (!table)
        return;
    pages_unmap(table->buckets, mapped_size((size_t)table->mask + 1));
    free(table);
}

uint32_t affinity_table_buckets(const struct affinity_table *table)
{
    return table->mask + 1;
}

static struct bucket *bucket_of(const struct affinity_table *table, uint64_t hash)
{
    return &table->buckets[hash >> 32 & table->mask];
}

void affinity_prefetch(const struct affinity_table *table, uint64_t hash)
{
    __builtin_prefetch(bucket_of(table, hash), 1);
}

static uint16_t tag_of(uint64_t hash)
{
    return hash & TAG_MASK;
}

static union state load(const struct slot *slot)
{
    return (union state){.word = atomic_load(&slot->state)};
}

static bool replace(struct slot *slot, union state before, union state after)
{
    return atomic_compare_exchange_strong(&slot->state, &before.word, after.word);
}

static bool is_entry(union state state)
{
    return state.kind >= KIND_PROVISIONAL;
}

static bool is_live(union state state, uint32_t now_ms)
{
    return is_entry(state) && (int32_t)(state.expires_ms - now_ms) > 0;
}

static bool is_protected(union state state, uint32_t now_ms)
{
    return state.kind == KIND_CONFIRMED && is_live(state, now_ms);
}

// Returns true if a slot in `state` is the client's entry, expired or not.
static bool is_entry_of(const struct slot *slot, union state state, uint64_t hash)
{
    return state.tag == tag_of(hash) && is_entry(state) && atomic_load(&slot->hash) == hash;
}

static bool is_claim_for(union state state, uint64_t hash)
{
    return state.kind == KIND_CLAIMED && state.tag == tag_of(hash);
}

uint32_t affinity_find(const struct affinity_table *table, uint64_t hash, uint32_t now_ms)
{
    const struct slot *slots = bucket_of(table, hash)->slots;
    for (uint32_t i = 0; i < BUCKET_SLOTS; i++) {
        union state state = load(&slots[i]);
        if (is_entry_of(&slots[i], state, hash))
            return is_live(state, now_ms) ? state.member : AFFINITY_NONE;
    }
    return AFFINITY_NONE;
}

void affinity_sweep(struct affinity_table *table, uint32_t first, uint32_t count, uint32_t now_ms)
{
    for (uint32_t b = 0; b < count; b++) {
        struct slot *slots = table->buckets[(first + b) & table->mask].slots;
        for (uint32_t i = 0; i < BUCKET_SLOTS; i++) {
            // Only what changes is written: pages that nobody used stay untouched.
            union state state = load(&slots[i]);
            if (is_entry(state) && !is_live(state, now_ms))
                replace(&slots[i], state, (union state){.word = 0});
        }
    }
}

// A slot and the state in which it was seen.
struct place {
    struct slot *slot; // NULL: all slots are claimed
    union state state;
    bool is_own; // it is the client's entry
};

// The slot with the lowest rank is evicted. A claimed one has the highest.
static inline uint64_t rank_of(union state state, uint32_t now_ms)
{
    const uint32_t left_ms = state.expires_ms - now_ms;
    const uint64_t rank = (uint64_t)state.kind << 32 | left_ms;
    if (!is_entry(state))
        return state.kind == KIND_FREE ? 0 : UINT64_MAX;
    return (int32_t)left_ms > 0 ? rank : 0;
}

// Returns the client's entry, or else the slot to evict. Only slots with the client's tag take a
// branch that depends on the data.
static inline struct place find_place(struct bucket *bucket, uint64_t hash, uint32_t now_ms)
{
    union state states[BUCKET_SLOTS];
    uint64_t best = UINT64_MAX; // the rank, and below it the slot
    for (size_t i = 0; i < BUCKET_SLOTS; i++) {
        struct slot *slot = &bucket->slots[i];
        union state state = load(slot);
        if (__builtin_expect(state.tag == tag_of(hash), 0)) {
            for (uint32_t polls = 0; is_claim_for(state, hash) && polls < CLAIM_POLLS; polls++)
                state = load(slot);
            if (is_entry_of(slot, state, hash))
                return (struct place){.slot = slot, .state = state, .is_own = true};
        }
        const uint64_t ranked = rank_of(state, now_ms) * BUCKET_SLOTS + i;
        states[i] = state;
        best = ranked < best ? ranked : best;
    }
    if (best >= UINT64_MAX * BUCKET_SLOTS)
        return (struct place){.slot = NULL};
    return (struct place){.slot = &bucket->slots[best % BUCKET_SLOTS],
                          .state = states[best % BUCKET_SLOTS]};
}

// Revokes the other claims for a client. Returns false if the client has an entry.
static bool exclude_rivals(struct bucket *bucket, const struct slot *own, uint64_t hash)
{
    for (size_t i = 1; i < BUCKET_SLOTS; i++) {
        struct slot *slot = &bucket->slots[((size_t)(own - bucket->slots) + i) % BUCKET_SLOTS];
        union state state = load(slot);
        if (__builtin_expect(state.tag != tag_of(hash), 1))
            continue;
        while (is_claim_for(state, hash) &&
               !replace(slot, state, (union state){.kind = KIND_REVOKED}))
            state = load(slot);
        if (is_entry_of(slot, state, hash))
            return false;
    }
    return true;
}

// Returns false if another thread interfered.
static bool insert(struct bucket *bucket, struct place place, uint64_t hash, union state entry)
{
    union state claim = entry;
    claim.kind = KIND_CLAIMED;
    if (!replace(place.slot, place.state, claim))
        return false;
    atomic_store_explicit(&place.slot->hash, hash, memory_order_release);
    if (exclude_rivals(bucket, place.slot, hash) && replace(place.slot, claim, entry))
        return true;
    atomic_store(&place.slot->state, 0);
    return false;
}

struct policy {
    enum kind kind;    // the least that the entry becomes
    uint32_t replaces; // the member that the update may replace
    bool forces;       // it replaces any member, and may evict a confirmed entry
};

struct result {
    uint32_t member; // AFFINITY_NONE: the client has no entry
    bool evicted;    // a live, confirmed entry
};

// Returns `wanted`, combined with the client's live entry.
static union state merge(union state entry, union state wanted, struct policy policy)
{
    if (policy.forces || entry.member == policy.replaces)
        entry.member = wanted.member;
    if (wanted.kind > entry.kind)
        entry.kind = wanted.kind;
    if ((int32_t)(wanted.expires_ms - entry.expires_ms) > 0)
        entry.expires_ms = wanted.expires_ms;
    return entry;
}

static inline struct result apply(struct affinity_table *table,
                                  const struct affinity_update *update, struct policy policy)
{
    struct bucket *bucket = bucket_of(table, update->hash);
    union state wanted = {.word = 0};
    wanted.expires_ms = update->expires_ms;
    wanted.member = (uint16_t)update->member;
    wanted.kind = policy.kind & KIND_MASK;
    wanted.tag = update->hash & TAG_MASK;
    for (;;) {
        const struct place place = find_place(bucket, update->hash, update->now_ms);
        if (place.is_own && is_live(place.state, update->now_ms)) {
            union state merged = merge(place.state, wanted, policy);
            if (merged.word == place.state.word || replace(place.slot, place.state, merged))
                return (struct result){.member = merged.member};
            continue;
        }
        bool evicts = is_protected(place.state, update->now_ms);
        if (!place.slot || update->member == AFFINITY_NONE || (evicts && !policy.forces))
            return (struct result){.member = AFFINITY_NONE};
        if (place.is_own ? replace(place.slot, place.state, wanted)
                         : insert(bucket, place, update->hash, wanted))
            return (struct result){.member = update->member, .evicted = evicts};
    }
}

// The common case of affinity_assign(), which ranks no slots. Returns false if the client has no
// live entry with this member, or if another thread interfered.
static bool extend(struct affinity_table *table, const struct affinity_update *update)
{
    struct slot *slots = bucket_of(table, update->hash)->slots;
    for (struct slot *slot = slots; slot < slots + BUCKET_SLOTS; slot++) {
        const union state state = load(slot);
        if (!is_entry_of(slot, state, update->hash))
            continue;
        if (!is_live(state, update->now_ms) || state.member != update->member)
            return false;
        union state extended = state;
        extended.expires_ms = update->expires_ms;
        return (int32_t)(update->expires_ms - state.expires_ms) <= 0 ||
               replace(slot, state, extended);
    }
    return false;
}

uint32_t affinity_assign(struct affinity_table *table, const struct affinity_update *update,
                         uint32_t seen)
{
    DCHECK(update->member <= UINT16_MAX);
    if (seen == update->member && extend(table, update))
        return seen;
    return apply(table, update, (struct policy){.kind = KIND_PROVISIONAL, .replaces = seen}).member;
}

bool affinity_confirm(struct affinity_table *table, const struct affinity_update *update)
{
    DCHECK(update->member <= UINT16_MAX);
    return apply(table, update, (struct policy){.kind = KIND_CONFIRMED, .forces = true}).evicted;
}

void affinity_renew(struct affinity_table *table, const struct affinity_update *update)
{
    apply(table, update, (struct policy){.kind = KIND_CONFIRMED, .replaces = AFFINITY_NONE});
}

void affinity_set_label(struct affinity_table *table, uint64_t hash,
                        const struct affinity_label *label)
{
    const struct bucket *bucket = bucket_of(table, hash);
    for (size_t i = 0; i < BUCKET_SLOTS; i++) {
        if (!is_entry_of(&bucket->slots[i], load(&bucket->slots[i]), hash))
            continue;
        uint64_t *words = table->labels[(size_t)(bucket - table->buckets) * BUCKET_SLOTS + i].words;
        for (size_t w = 0; w < sizeof(label->words) / sizeof(*words); w++) {
            if (__atomic_load_n(&words[w], __ATOMIC_RELAXED) != label->words[w])
                __atomic_store_n(&words[w], label->words[w], __ATOMIC_RELAXED);
        }
    }
}

uint32_t affinity_table_slots(const struct affinity_table *table)
{
    return affinity_table_buckets(table) * BUCKET_SLOTS;
}

bool affinity_read(const struct affinity_table *table, uint32_t slot, struct affinity_update *entry,
                   struct affinity_label *label)
{
    const struct slot *at = &table->buckets[slot / BUCKET_SLOTS].slots[slot % BUCKET_SLOTS];
    const union state state = load(at);
    if (!is_protected(state, entry->now_ms))
        return false;
    entry->hash = atomic_load(&at->hash);
    entry->member = state.member;
    entry->expires_ms = state.expires_ms;
    for (size_t w = 0; w < sizeof(label->words) / sizeof(*label->words); w++)
        label->words[w] = __atomic_load_n(&table->labels[slot].words[w], __ATOMIC_RELAXED);
    return state.tag == tag_of(entry->hash);
}
