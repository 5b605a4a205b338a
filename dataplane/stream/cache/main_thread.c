// The main thread as a user of the store: it waits for purges to become durable, and reads an
// object from the disk tier for `cache explain`. Nothing is set up before the first such request.
#include "base/os/wakeup.h"
#include "dataplane/stream/cache/cache_priv.h"
#include "dataplane/stream/cache/show_priv.h"

#define LOAD_NS (50 * NANOSECONDS_PER_MILLISECOND) // for which the main thread may block

static void wake(void *context)
{
    main_wake();
}

struct cache_thread *cache_access_thread(struct http_cache *cache)
{
    if (!cache->main_thread)
        cache->main_thread = cache_thread_attach(cache->store, wake, NULL);
    return cache->main_thread;
}

struct inspection {
    struct cache_load load; // first
    struct cache_thread *thread;
    cache_visitor *visit;
    void *context;
    bool is_done;
};

static void loaded(struct cache_load *load, struct cache_object *object)
{
    struct inspection *inspection = (struct inspection *)load;
    if (object)
        inspection->visit(inspection->context, object);
    cache_object_release(inspection->thread, object);
    inspection->is_done = true;
}

static bool select_any(void *context, struct span variant)
{
    return true;
}

static bool attach_to_disk(struct http_cache *cache)
{
    const struct ring_options options = {.submissions = 16, .completions = 64};
    error_buffer why;
    if (!cache->main_ring && ring_create(&options, &cache->main_ring, why) == ERROR_NONE)
        cache_tier_attach(cache->main_thread, cache->main_ring);
    return cache->main_ring;
}

void cache_access_load(struct http_cache *cache, const struct cache_key *key, cache_visitor *visit,
                       void *context)
{
    const struct cache_query query = {.key = *key, .selects = select_any};
    struct inspection inspection = {.load = {.done = loaded, .inspects = true},
                                    .thread = cache_access_thread(cache),
                                    .visit = visit,
                                    .context = context};
    if (!attach_to_disk(cache) ||
        !cache_tier_load(inspection.thread, &inspection.load, &query, NULL))
        return;
    uint64_t ends_ns = clock_monotonic_ns() + LOAD_NS;
    while (!inspection.is_done && clock_monotonic_ns() < ends_ns) {
        ring_turn(cache->main_ring, NANOSECONDS_PER_MILLISECOND);
        cache_thread_poll(inspection.thread);
    }
    cache_load_cancel(&inspection.load);
}

void cache_access_turn(const struct http_cache *cache)
{
    if (cache && cache->main_ring)
        ring_turn(cache->main_ring, 0);
    if (cache && cache->main_thread)
        cache_thread_poll(cache->main_thread);
}

void cache_access_stop(struct http_cache *cache)
{
    if (!cache || !cache->main_thread)
        return;
    cache_thread_detach(cache->main_thread);
    ring_destroy(cache->main_ring);
    cache->main_thread = NULL;
    cache->main_ring = NULL;
}
