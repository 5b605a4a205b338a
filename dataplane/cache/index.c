// The index: a hash table whose chains are read without a lock and changed under the shard's lock.
//
// The index owns one reference to each of its objects. A lookup announces the bucket that it
// reads. A removed object is retired, and keeps that reference until no thread announces its
// bucket. Both sides use sequentially consistent operations: either the remover sees the
// announcement, or the lookup does not see the object. A thread outside a lookup delays nothing.
//
// A thread caches the references that its lookups take, until its next poll. It keeps those to hot
// objects until its next flush, so their hits write nothing. A cached reference only keeps memory
// alive: every lookup finds its object in the index.
#include "dataplane/cache/store_priv.h"

// Reclaiming reads a cache line of every thread, so it waits for this much work.
#define RETIRED_COUNT_MAX 32U
#define RETIRED_BYTES_MAX (256U << 10)

// Hits beyond this many are counted late. No decision depends on a higher count.
#define HOT_HITS 32U
// Kept objects cannot be evicted, so all threads together keep at most this part of the store.
#define KEPT_DIVISOR 8U

void cache_key_hash(const struct cache_store *store, struct cache_key *key)
{
    key->hash = siphash13(store->seed, key->text.data, key->text.size);
}

struct cache_object *index_lookup(const struct cache_shard *shard, const struct cache_query *query,
                                  bool *other_variants)
{
    uint32_t hash = (uint32_t)query->key.hash;
    *other_variants = false;
    for (struct cache_object *object = shard_follow(shard, shard_bucket(shard, hash)); object;
         object = shard_follow(shard, &object->next)) {
        if (!object_has_key(object, hash, query->key.text) ||
            object_is_purged(shard->store, object))
            continue;
        if (object->variant_size == 0 ||
            query->selects(query->context, cache_object_variant(object)))
            return object;
        *other_variants = true;
    }
    return NULL;
}

static uint32_t held_slot(const struct cache_object *object)
{
    return object->hash % HELD_SLOTS;
}

// Adds `change`, which may be negative. Returns true if no reference is left.
static bool add_counts(struct cache_object *object, uint64_t change)
{
    uint64_t before = atomic_fetch_add_explicit(&object->counts, change, memory_order_acq_rel);
    CHECK(before & REFERENCES_MASK);
    return ((before + change) & REFERENCES_MASK) == 0;
}

static void add_counts_or_free(struct cache_store *store, struct cache_object *object,
                               uint64_t change)
{
    if (!add_counts(object, change))
        return;
    struct cache_shard *shard = shard_of_object(store, object);
    shard_lock(shard);
    object_free(shard, object);
    shard_unlock(shard);
}

static void return_slot(struct cache_thread *thread, struct held_object *held)
{
    uint64_t change = held->hits * ONE_HIT + held->references - 1;
    if (change != 0)
        add_counts_or_free(thread->store, held->object, change);
    held->object = NULL;
}

// A wrong guess only costs a shared write.
static bool is_successor(const struct cache_object *object, const struct cache_object *held)
{
    return object->hash == held->hash &&
           span_equal(cache_object_variant(object), cache_object_variant(held));
}

static void hold(struct cache_thread *thread, struct cache_object *object)
{
    struct held_object *held = &thread->held[held_slot(object)];
    if (held->object == object) {
        held->references++;
        held->hits++;
        return;
    }
    atomic_fetch_add_explicit(&object->counts, ONE_HIT + 1, memory_order_relaxed);
    // A replaced object gets no more hits, so it must not occupy the slot until the next flush.
    if (held->object && is_successor(object, held->object)) {
        thread->kept_bits &= ~(UINT64_C(1) << held_slot(object));
        return_slot(thread, held);
    }
    if (!held->object) {
        *held = (struct held_object){.object = object, .references = 1};
        thread->held_bits |= UINT64_C(1) << held_slot(object);
    }
}

bool index_has(struct cache_thread *thread, const struct cache_query *query)
{
    const struct cache_shard *shard = shard_of_hash(thread->store, query->key.hash);
    bool other_variants;
    atomic_store(&thread->reading, shard_bucket(shard, (uint32_t)query->key.hash));
    bool found = index_lookup(shard, query, &other_variants) != NULL;
    atomic_store_explicit(&thread->reading, NULL, memory_order_release);
    return found;
}

struct cache_object *cache_peek(struct cache_thread *thread, const struct cache_query *query)
{
    const struct cache_shard *shard = shard_of_hash(thread->store, query->key.hash);
    bool other_variants;
    atomic_store(&thread->reading, shard_bucket(shard, (uint32_t)query->key.hash));
    struct cache_object *object = index_lookup(shard, query, &other_variants);
    if (object)
        cache_object_acquire(object);
    atomic_store_explicit(&thread->reading, NULL, memory_order_release);
    return object;
}

static inline struct cache_object *look_up(struct cache_thread *thread,
                                           const struct cache_query *query, bool counts_first_hit,
                                           bool *other_variants)
{
    const struct cache_shard *shard = shard_of_hash(thread->store, query->key.hash);
    atomic_store(&thread->reading, shard_bucket(shard, (uint32_t)query->key.hash));
    struct cache_object *object = index_lookup(shard, query, other_variants);
    if (object) {
        if (counts_first_hit || cache_object_hits(object) > 0)
            cache_policy_hit(shard->policy, &object->node);
        hold(thread, object);
    }
    atomic_store_explicit(&thread->reading, NULL, memory_order_release);
    if (object && atomic_load_explicit(&object->disk_position, memory_order_relaxed) <
                      atomic_load_explicit(&thread->store->rewrite_below, memory_order_relaxed))
        tier_offer(thread->store, object);
    return object;
}

struct cache_object *cache_lookup(struct cache_thread *thread, const struct cache_query *query,
                                  bool *other_variants)
{
    return look_up(thread, query, true, other_variants);
}

struct cache_object *cache_slice_lookup(struct cache_thread *thread,
                                        const struct cache_slice_query *slice)
{
    bool other_variants;
    return look_up(thread, &slice->query, false, &other_variants);
}

void cache_object_acquire(struct cache_object *object)
{
    uint64_t before = atomic_fetch_add_explicit(&object->counts, 1, memory_order_relaxed);
    CHECK(before & REFERENCES_MASK);
}

void cache_object_acquire_local(struct cache_thread *thread, struct cache_object *object)
{
    struct held_object *held = &thread->held[held_slot(object)];
    if (held->object == object)
        held->references++;
    else
        cache_object_acquire(object);
}

void cache_object_release(struct cache_thread *thread, struct cache_object *object)
{
    if (!object)
        return;
    struct held_object *held = &thread->held[held_slot(object)];
    if (held->object == object && held->references > 0)
        held->references--;
    else
        add_counts_or_free(thread->store, object, (uint64_t)-1);
}

void object_release_locked(struct cache_shard *shard, struct cache_object *object)
{
    if (add_counts(object, (uint64_t)-1))
        object_free(shard, object);
}

static bool keep_if_hot(struct cache_thread *thread, const struct cache_object *object)
{
    if (cache_object_hits(object) < HOT_HITS || cache_object_is_filling(object))
        return false;
    uint64_t bytes = thread->kept_bytes + cache_object_memory(object);
    if (bytes * thread->store->thread_count > thread->store->capacity / KEPT_DIVISOR)
        return false;
    thread->kept_bytes = bytes;
    thread->kept_bits |= UINT64_C(1) << held_slot(object);
    return true;
}

void index_return_held(struct cache_thread *thread)
{
    for (; thread->held_bits; thread->held_bits &= thread->held_bits - 1) {
        struct held_object *held = &thread->held[__builtin_ctzll(thread->held_bits)];
        if (!keep_if_hot(thread, held->object))
            return_slot(thread, held);
    }
}

void cache_thread_flush(struct cache_thread *thread)
{
    for (uint64_t bits = thread->held_bits | thread->kept_bits; bits; bits &= bits - 1)
        return_slot(thread, &thread->held[__builtin_ctzll(bits)]);
    thread->held_bits = thread->kept_bits = thread->kept_bytes = 0;
}

// Returns the link that points to an object in the index.
static _Atomic uint32_t *link_to(struct cache_shard *shard, const struct cache_object *object)
{
    _Atomic uint32_t *link = shard_bucket(shard, object->hash);
    for (struct cache_object *at; (at = shard_follow(shard, link)) != object; link = &at->next)
        CHECK(at);
    return link;
}

static void insert_at(struct cache_shard *shard, _Atomic uint32_t *link,
                      struct cache_object *object)
{
    CHECK(object->place == PLACE_NONE);
    // No other thread knows the object yet.
    atomic_store_explicit(&object->counts, object->counts + 1, memory_order_relaxed);
    atomic_store_explicit(&object->next, *link, memory_order_relaxed);
    object->place = PLACE_FILLING;
    shard->stats.objects++;
    shard->stats.markers += cache_object_is(object, CACHE_OBJECT_MARKER);
    atomic_store_explicit(link, arena_offset(&shard->arena, object), memory_order_release);
}

void index_remove_victim(struct cache_shard *shard, struct cache_object *object)
{
    // `object->next` stays as it is, for the lookups that are passing the object.
    atomic_store(link_to(shard, object), object->next);
    uint64_t bytes = cache_object_memory(object);
    if (object->place == PLACE_STORED)
        shard->stored_bytes -= bytes;
    object->place = PLACE_NONE;
    shard->stats.objects--;
    shard->stats.markers -= cache_object_is(object, CACHE_OBJECT_MARKER);
    list_append(&shard->retired, &object->node.link);
    shard->retired_bytes += bytes;
    shard->retired_count++;
}

void index_remove(struct cache_shard *shard, struct cache_object *object)
{
    if (object->place == PLACE_STORED)
        cache_policy_remove(shard->policy, &object->node);
    if (object->place != PLACE_NONE)
        index_remove_victim(shard, object);
}

void cache_object_remove(struct cache_thread *thread, struct cache_object *object)
{
    struct cache_shard *shard = shard_of_object(thread->store, object);
    object_abandon_slices(object);
    shard_lock(shard);
    index_remove(shard, object);
    if (thread->store->has_disk) {
        struct cache_key key = cache_object_key(object);
        cache_key_hash(thread->store, &key);
        tier_remove(thread->store, key.hash, cache_object_variant(object));
    }
    index_reclaim_if_due(shard);
    shard_unlock(shard);
}

void index_insert(struct cache_shard *shard, struct cache_object *object)
{
    insert_at(shard, shard_bucket(shard, object->hash), object);
    struct span key = cache_object_key(object).text;
    uint32_t count = 0;
    for (struct cache_object *at = object; at; at = shard_follow(shard, &at->next)) {
        if (object_has_key(at, object->hash, key) && ++count > CACHE_VARIANTS_MAX) {
            index_remove(shard, at);
            shard->stats.evicted++;
        }
    }
}

void index_insert_before(struct cache_shard *shard, const struct cache_object *next,
                         struct cache_object *object)
{
    insert_at(shard, link_to(shard, next), object);
}

static bool replaces(const struct cache_object *object, const struct cache_object *older)
{
    return object_has_key(older, object->hash, cache_object_key(object).text) &&
           (object->variant_size == 0 || older->variant_size == 0 ||
            span_equal(cache_object_variant(object), cache_object_variant(older)));
}

void index_commit(struct cache_shard *shard, struct cache_object *object, struct cache_object *old)
{
    CHECK(object->place == PLACE_FILLING);
    uint64_t bytes = cache_object_memory(object);
    for (struct cache_object *at = object; (at = shard_follow(shard, &at->next));) {
        if (at != old && !replaces(object, at))
            continue;
        if (at->place == PLACE_FILLING && object_is_sibling(object, at))
            continue; // its fill will combine the two
        if (cache_object_slices_id(at) != cache_object_slices_id(object))
            object_abandon_slices(at);
        if (at->place == PLACE_STORED && object->place == PLACE_FILLING) {
            cache_policy_replace(shard->policy, &at->node, &object->node,
                                 shard_weight(shard, bytes));
            object->counts += cache_object_hits(at) * ONE_HIT;
            object->place = PLACE_STORED;
            index_remove_victim(shard, at);
        }
        index_remove(shard, at);
    }
    if (object->place == PLACE_FILLING)
        cache_policy_insert(shard->policy, &object->node, object->hash, shard_weight(shard, bytes));
    object->place = PLACE_STORED;
    shard->stored_bytes += bytes;
    index_reclaim_if_due(shard);
}

void index_reclaim(struct cache_shard *shard)
{
    loans_collect(shard);
    if (shard->retired_count == 0)
        return;
    const struct cache_store *store = shard->store;
    const _Atomic uint32_t *busy[CACHE_THREADS_MAX];
    uint32_t busy_count = 0;
    for (uint32_t i = 0; i < store->thread_count; i++) {
        busy[busy_count] = atomic_load(&store->threads[i].reading);
        busy_count += busy[busy_count] != NULL;
    }
    for (struct cache_link *link = shard->retired.next, *next; link != &shard->retired;
         link = next) {
        next = link->next;
        struct cache_object *object = (struct cache_object *)link;
        uint32_t i = 0;
        while (i < busy_count && busy[i] != shard_bucket(shard, object->hash))
            i++;
        if (i < busy_count)
            continue;
        list_remove(link);
        shard->retired_count--;
        object_release_locked(shard, object);
    }
    shard->retired_bytes = 0;
}

void index_reclaim_if_due(struct cache_shard *shard)
{
    if (shard->retired_count >= RETIRED_COUNT_MAX || shard->retired_bytes >= RETIRED_BYTES_MAX)
        index_reclaim(shard);
}
