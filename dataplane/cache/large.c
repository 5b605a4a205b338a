// Keeps large bodies from displacing the other objects. Eviction cannot free a body while it is
// filling or being read, and a slow client reads a large one for minutes. The eviction policy also
// does not see a body until it is complete, when the space for it has been taken already.
#include "dataplane/cache/store_priv.h"

// A body of this fraction of the store counts towards `busy_bytes`.
#define COUNTED_DIVISOR 256U
// A body of this fraction of the store evicts only objects that are less popular than itself.
#define LARGE_DIVISOR 32U
// No smaller body is either of the two.
#define SIZE_MIN (1U << 20)
// A body with this many requests is left to the policy, because hits may be from long ago.
#define DEMAND_MAX 16U
// A large body leaves this fraction of the store for new objects and for the windows of streams.
#define SLACK_DIVISOR 8U
// The sample from which the size of the popular objects is estimated.
#define SAMPLE_OBJECTS 512U
#define SAMPLE_BUCKETS 65536U

static bool is_at_least(const struct cache_shard *shard, uint64_t size, uint32_t divisor)
{
    return size >= max_u64(SIZE_MIN, min_u64(shard->store->capacity, ARENA_SIZE_MAX) / divisor);
}

// The charge changes only while the fill has a pin, so the first and the last pin see a fixed one.
void large_pin(struct cache_shard *shard, struct cache_body *body)
{
    if (atomic_fetch_add(&body->pins, 1) == 0 && body->charge > 0)
        atomic_fetch_add(&shard->store->busy_bytes, body->charge);
}

void large_unpin(struct cache_shard *shard, struct cache_body *body)
{
    uint32_t before = atomic_fetch_sub(&body->pins, 1);
    CHECK(before > 0);
    if (before == 1 && body->charge > 0)
        atomic_fetch_sub(&shard->store->busy_bytes, body->charge);
}

void large_charge(struct cache_shard *shard, struct cache_body *body, uint64_t bytes)
{
    uint64_t charge = body->is_slice                               ? CACHE_SLICE_SIZE
                      : is_at_least(shard, bytes, COUNTED_DIVISOR) ? bytes
                                                                   : 0;
    CHECK(body->state == BODY_FILLING && body->pins > 0);
    if (charge != body->charge)
        atomic_fetch_add(&shard->store->busy_bytes, charge - body->charge);
    body->charge = charge;
}

static uint64_t busy_besides(const struct cache_shard *shard, uint64_t charge)
{
    // A last unpin can overtake the first pin of another thread, so the sum may be negative.
    int64_t others = (int64_t)(shard->store->busy_bytes - charge);
    return (others > 0 ? (uint64_t)others : 0) + shard->store->reserved_bytes;
}

bool large_has_space(const struct cache_shard *shard, uint64_t charge, uint64_t size)
{
    return busy_besides(shard, charge) + size <= shard->store->capacity / 3 * 2;
}

bool large_fits(const struct cache_shard *shard, uint64_t charge, uint64_t size)
{
    return !is_at_least(shard, size, COUNTED_DIVISOR) || large_has_space(shard, charge, size);
}

// Returns the slot of the fetch's key, which takes it from any other key.
static struct demand *demand_of(struct cache_shard *shard, const struct cache_fetch *fetch)
{
    uint32_t hash = (uint32_t)fetch->key.hash;
    struct demand *demand = &shard->demands[hash % DEMAND_SLOTS];
    if (demand->hash != hash)
        *demand = (struct demand){.hash = hash};
    return demand;
}

uint32_t large_count_demand(struct cache_shard *shard, const struct cache_fetch *fetch)
{
    uint32_t hash = (uint32_t)fetch->key.hash;
    struct demand *demand = demand_of(shard, fetch);
    if (demand->count < DEMAND_MAX)
        demand->count++;
    uint64_t count = demand->count;
    for (const struct cache_object *object = shard_follow(shard, shard_bucket(shard, hash)); object;
         object = shard_follow(shard, &object->next)) {
        if (object->place == PLACE_STORED && object_has_key(object, hash, fetch->key.text))
            count += cache_object_hits(object);
    }
    return (uint32_t)min_u64(count, DEMAND_MAX);
}

// Estimates the memory of the objects that `spare` names. Hashes spread them evenly over the index.
static uint64_t estimate_spared(const struct cache_shard *shard, const struct spare *spare)
{
    uint64_t bytes = 0, end = min_u64(shard->bucket_count, SAMPLE_BUCKETS);
    uint32_t buckets = 0, objects = 0;
    do {
        for (const struct cache_object *object = shard_follow(shard, &shard->buckets[buckets]);
             object; object = shard_follow(shard, &object->next), objects++) {
            if (object->place == PLACE_STORED && memory_is_spared(spare, object))
                bytes += shard_weight(shard, cache_object_memory(object));
        }
    } while (++buckets < end && objects < SAMPLE_OBJECTS);
    return min_u64(bytes * (shard->bucket_count * UINT64_C(16) / buckets) / 16,
                   shard->stored_bytes) *
           shard->store->shard_count;
}

// Among objects of about its own size, a body displaces only a few, and the policy chooses well.
static struct spare spare_of(const struct cache_fetch *fetch, uint64_t size)
{
    return (struct spare){.hits_min = fetch->demand < DEMAND_MAX ? fetch->demand : 0,
                          .size_max = size / 2};
}

// A fill that gave up only when eviction fails would hold all free memory until its readers end.
bool large_may_grow(struct cache_shard *shard, struct cache_fetch *fetch, uint64_t size,
                    struct spare *spare)
{
    const struct cache_body *body = fetch->body;
    *spare = (struct spare){0};
    if (size > body->charge && !large_fits(shard, body->charge, size))
        return false;
    if (!is_at_least(shard, size, LARGE_DIVISOR))
        return true;
    bool is_first = fetch->demand == 0;
    if (is_first)
        fetch->demand = large_count_demand(shard, fetch);
    *spare = spare_of(fetch, size);
    if (is_first)
        fetch->spared_bytes = estimate_spared(shard, spare);
    if (fetch->spared_bytes == 0 || (!is_first && body->end != CACHE_SIZE_UNKNOWN))
        return true;
    uint64_t taken = fetch->spared_bytes + shard->store->capacity / SLACK_DIVISOR +
                     busy_besides(shard, body->charge);
    uint64_t room = shard->store->capacity - min_u64(taken, shard->store->capacity);
    // A body of unknown size may yet become a stream, which keeps the memory that it has.
    if (body->end == CACHE_SIZE_UNKNOWN)
        room -= min_u64(room / 2, fetch->spared_bytes);
    return size <= room;
}
