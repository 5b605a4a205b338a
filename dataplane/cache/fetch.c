// Fetches: which one holds the claim for a key, and how each publishes its response.
#include "dataplane/cache/store_priv.h"

static uint32_t fetch_bucket(const struct cache_key *key)
{
    return (uint32_t)(key->hash % FETCH_BUCKETS);
}

static struct cache_fetch *fetch_of(struct cache_link *link)
{
    return CONTAINER_OF(link, struct cache_fetch, link);
}

static bool has_key(const struct cache_fetch *fetch, const struct cache_key *key)
{
    return fetch->key.hash == key->hash && span_equal(fetch->key.text, key->text);
}

static void start(struct cache_shard *shard, struct cache_fetch *fetch, const struct cache_key *key,
                  struct cache_link *buckets)
{
    CHECK(!fetch->shard);
    *fetch = (struct cache_fetch){
        .waiter.ready = fetch->waiter.ready,
        .is_conditional = fetch->is_conditional,
        .key = *key,
        .shard = shard,
        .purges_known = purge_known_at_start(shard->store),
    };
    list_init(&fetch->waiters);
    list_append(&buckets[fetch_bucket(key)], &fetch->link);
}

static struct cache_fetch *find_claim(struct cache_shard *shard, const struct cache_key *key,
                                      struct span group, bool is_conditional)
{
    struct cache_link *list = &shard->claims[fetch_bucket(key)];
    for (struct cache_link *link = list->next; link != list; link = link->next) {
        struct cache_fetch *fetch = fetch_of(link);
        if (has_key(fetch, key) && span_equal(fetch->group, group) && !fetch->invalidated &&
            (is_conditional || !fetch->is_conditional))
            return fetch;
    }
    return NULL;
}

enum cache_claim cache_fetch_claim(struct cache_thread *thread, struct cache_fetch *fetch,
                                   const struct cache_query *query, const struct cache_object *seen,
                                   struct span group, struct cache_waiter *waiter)
{
    struct cache_shard *shard = shard_of_hash(thread->store, query->key.hash);
    enum cache_claim claim = CACHE_CLAIM_WON;
    bool other_variants;
    CHECK(!waiter || !waiter->thread);
    shard_lock(shard);
    struct cache_fetch *holder = find_claim(shard, &query->key, group, fetch->is_conditional);
    if (index_lookup(shard, query, &other_variants) != seen) {
        claim = CACHE_CLAIM_CHANGED;
    } else if (holder) {
        claim = CACHE_CLAIM_BUSY;
        if (waiter) {
            holder->was_awaited = true;
            waiter->short_wait_ms = holder->short_wait_ms;
            waiter_arm(shard, thread, waiter, &holder->waiters);
        }
    } else {
        start(shard, fetch, &query->key, shard->claims);
        fetch->group = group;
    }
    shard_unlock(shard);
    return claim;
}

void cache_fetch_start(struct cache_thread *thread, struct cache_fetch *fetch,
                       const struct cache_key *key)
{
    struct cache_shard *shard = shard_of_hash(thread->store, key->hash);
    shard_lock(shard);
    start(shard, fetch, key, shard->fetches);
    shard_unlock(shard);
}

void cache_fetch_set_short_wait(struct cache_fetch *fetch, uint32_t wait_ms)
{
    shard_lock(fetch->shard);
    fetch->short_wait_ms = wait_ms;
    for (struct cache_link *link = fetch->waiters.next; link != &fetch->waiters; link = link->next)
        ((struct cache_waiter *)link)->short_wait_ms = wait_ms;
    shard_unlock(fetch->shard);
}

void cache_fetch_end(struct cache_thread *thread, struct cache_fetch *fetch, uint32_t outcome)
{
    struct cache_shard *shard = fetch->shard;
    if (!shard)
        return;
    shard_lock(shard);
    fill_abort(shard, thread, fetch);
    waiters_wake(thread, &fetch->waiters, outcome);
    list_remove(&fetch->link);
    shard_unlock(shard);
    cache_waiter_cancel(&fetch->waiter);
    fetch->shard = NULL;
}

static enum error check_sizes(const struct cache_fetch *fetch, const struct cache_content *content)
{
    CHECK(fetch->shard && content->meta.size <= CACHE_META_MAX);
    bool fits = fetch->key.text.size <= CACHE_FIELD_MAX &&
                content->variant.size <= CACHE_FIELD_MAX && content->tags.size <= CACHE_FIELD_MAX &&
                content->head.size <= fetch->shard->arena.size / 8;
    return fits ? ERROR_NONE : ERROR_TOO_LARGE;
}

static struct cache_object *create_object(struct cache_fetch *fetch,
                                          const struct cache_content *content, uint32_t inline_size,
                                          uint32_t part_count)
{
    const struct object_plan plan = {&fetch->key, content, inline_size, part_count};
    void *memory = memory_allocate(fetch->shard, object_plan_size(&plan));
    return memory ? object_init(memory, &plan, fetch->purges_known) : NULL;
}

// Gives up the claim, and adds the object to the index if it is `wanted` and still valid. Returns
// true if it was added.
static bool publish(struct cache_thread *thread, struct cache_fetch *fetch,
                    struct cache_object *object, bool wanted)
{
    struct cache_shard *shard = fetch->shard;
    bool added = wanted && !fetch->invalidated && !object_is_purged(shard->store, object);
    if (added)
        index_insert(shard, object);
    if (shard->store->has_disk)
        tier_remove(shard->store, fetch->key.hash, cache_object_variant(object));
    list_remove(&fetch->link);
    list_append(&shard->fetches[fetch_bucket(&fetch->key)], &fetch->link);
    waiters_wake(thread, &fetch->waiters, 0);
    return added;
}

static struct cache_object *begin(struct cache_thread *thread, struct cache_fetch *fetch,
                                  const struct cache_content *content,
                                  const struct cache_fill *fill)
{
    struct cache_shard *shard = fetch->shard;
    if (!fill_create_body(shard, fetch, fill))
        return NULL;
    struct cache_object *object = ranges_create_object(fetch, content, fill);
    if (!object)
        large_unpin(shard, fetch->body);
    body_release(shard, fetch->body);
    if (!object) {
        fetch->body = NULL;
        return NULL;
    }
    atomic_init(&object->flags, fill->partial ? CACHE_OBJECT_PARTIAL : 0);
    atomic_init(&object->counts, 2); // the caller's reference and the fetch's
    fetch->object = object;
    bool has_size = fill->size != CACHE_SIZE_UNKNOWN;
    if (has_size && fill->size > fetch->size_max)
        fill_become_stream(shard, fetch);
    else if (fetch->body->is_slice || (has_size && large_fits(shard, 0, fill->size)))
        large_charge(shard, fetch->body, fill->size);
    else
        fetch->over_budget = has_size;
    if (!fetch->disk_position) // a load publishes its object when it is complete
        publish(thread, fetch, object, fetch->lag_max == 0);
    return object;
}

enum error fetch_begin_fill(struct cache_thread *thread, struct cache_fetch *fetch,
                            const struct cache_content *content, const struct cache_fill *fill,
                            struct cache_object **object)
{
    CHECK(!fetch->body);
    CHECK(!fill->partial || (fill->first < CACHE_SIZE_UNKNOWN - fill->size &&
                             fill->first + fill->size <= fill->total));
    enum error error = check_sizes(fetch, content);
    if (error)
        return error;
    fetch->memory_only = fill->memory_only;
    fetch->size_max = min_u64(fill->size_max, cache_store_body_max(thread->store));
    struct cache_object *created = begin(thread, fetch, content, fill);
    if (!created)
        return ERROR_NO_MEMORY;
    *object = created;
    return ERROR_NONE;
}

enum error cache_fill_begin(struct cache_thread *thread, struct cache_fetch *fetch,
                            const struct cache_content *content, const struct cache_fill *fill,
                            struct cache_object **object)
{
    shard_lock(fetch->shard);
    enum error error = fetch_begin_fill(thread, fetch, content, fill, object);
    shard_unlock(fetch->shard);
    return error;
}

static struct cache_object *update(struct cache_thread *thread, struct cache_fetch *fetch,
                                   struct cache_object *old, const struct cache_content *content)
{
    struct cache_object *object = create_object(fetch, content, old->inline_size, old->part_count);
    if (!object)
        return NULL;
    atomic_init(&object->flags, old->flags & (CACHE_OBJECT_PARTIAL | CACHE_OBJECT_MARKER));
    if (old->part_count > 0)
        object_set_parts(object, object_parts(old), object_parts(old)->bodies);
    else
        memcpy(object_inline_data(object), object_inline_data(old), old->inline_size);
    bool wanted = old->place == PLACE_STORED && !object_is_purged(thread->store, old);
    if (!publish(thread, fetch, object, wanted))
        return object;
    index_commit(fetch->shard, object, old);
    if (thread->store->has_disk)
        tier_commit(fetch, object);
    return object;
}

enum error cache_fetch_update(struct cache_thread *thread, struct cache_fetch *fetch,
                              struct cache_object *old, const struct cache_content *content,
                              struct cache_object **object)
{
    enum error error = check_sizes(fetch, content);
    if (error)
        return error;
    CHECK(object_has_key(old, (uint32_t)fetch->key.hash, fetch->key.text));
    shard_lock(fetch->shard);
    struct cache_object *created = update(thread, fetch, old, content);
    shard_unlock(fetch->shard);
    if (!created)
        return ERROR_NO_MEMORY;
    *object = created;
    return ERROR_NONE;
}

enum error cache_fetch_mark(struct cache_thread *thread, struct cache_fetch *fetch,
                            const struct cache_content *content)
{
    enum error error = check_sizes(fetch, content);
    if (error)
        return error;
    struct cache_shard *shard = fetch->shard;
    shard_lock(shard);
    struct cache_object *marker = create_object(fetch, content, 0, 0);
    if (marker) {
        atomic_init(&marker->flags, CACHE_OBJECT_MARKER);
        if (publish(thread, fetch, marker, true))
            index_commit(shard, marker, NULL);
        object_release_locked(shard, marker);
    }
    shard_unlock(shard);
    return marker ? ERROR_NONE : ERROR_NO_MEMORY;
}

static void invalidate_fetches(struct cache_link *list, const struct cache_key *key)
{
    for (struct cache_link *link = list->next; link != list; link = link->next) {
        if (has_key(fetch_of(link), key))
            fetch_of(link)->invalidated = true;
    }
}

uint32_t cache_invalidate(struct cache_thread *thread, const struct cache_key *key)
{
    struct cache_shard *shard = shard_of_hash(thread->store, key->hash);
    uint32_t hash = (uint32_t)key->hash;
    uint32_t count = 0;
    shard_lock(shard);
    invalidate_fetches(&shard->claims[fetch_bucket(key)], key);
    invalidate_fetches(&shard->fetches[fetch_bucket(key)], key);
    for (struct cache_object *object = shard_follow(shard, shard_bucket(shard, hash)); object;
         object = shard_follow(shard, &object->next)) {
        if (object_has_key(object, hash, key->text)) {
            object->flags |= CACHE_OBJECT_PURGED;
            index_remove(shard, object);
            count++;
        }
    }
    if (thread->store->has_disk)
        tier_remove(thread->store, key->hash, (struct span){0});
    shard->stats.invalidated += count;
    index_reclaim_if_due(shard);
    shard_unlock(shard);
    return count;
}
