// The cache's memory store: a hit including the hash of its key, and a miss that stores an object.
#include <stdio.h>

#include "bench/cache_client.h"
#include "bench/shim/shim.h"
#include "dataplane/cache/purge.h"

static void create(struct client *client, uint64_t memory, uint32_t batch)
{
    const struct cache_store_options options = {.memory = memory, .seed = {1, 2}, .threads = 2};
    struct cache_store *store = NULL;
    CHECK(cache_store_create(&options, &store) == ERROR_NONE);
    attach(client, store, batch);
}

static void lookup(struct bench_state *state, int64_t objects)
{
    struct client client;
    create(&client, MEMORY, 16);
    for (uint64_t number = 0; number < (uint64_t)objects; number++)
        miss(&client, number, 1024);
    struct random random = random_from_seed(1);
    while (bench_next(state))
        hits(&client, &random, (uint64_t)objects);
    bench_items(state, REQUESTS, "hit");
    cache_store_destroy(client.store);
}

// The first hit of an object after pattern purges that do not cover it.
static void pending_patterns(struct bench_state *state, int64_t count)
{
    struct client client;
    create(&client, MEMORY, 1);
    miss(&client, 0, 1024);
    for (int i = 0; i < count; i++) {
        char text[64], errbuf[ERRBUF_SIZE];
        snprintf(text, sizeof(text), "url /%d/.*\\.css", i);
        CHECK(!cache_purge_pattern(client.store, span_of_string(text), false, errbuf));
    }
    const struct cache_query query = query_for(&client, 0);
    while (bench_next(state)) {
        bool other_variants;
        struct cache_object *object = cache_lookup(client.thread, &query, &other_variants);
        CHECK(object);
        object->purges_known = 0;
        cache_object_release(client.thread, object);
        cache_thread_poll(client.thread);
    }
    bench_items(state, 1, "hit");
    cache_store_destroy(client.store);
}

// The store is full, so each object evicts another.
static void insert(struct bench_state *state, int64_t size)
{
    struct client client;
    create(&client, MEMORY / 4, 1);
    uint64_t number = 0;
    while (number < MEMORY / 4 / (uint64_t)size)
        miss(&client, number++, (uint64_t)size);
    while (bench_next(state)) {
        for (uint32_t i = 0; i < REQUESTS; i++)
            miss(&client, number++, (uint64_t)size);
    }
    bench_items(state, REQUESTS, "miss");
    cache_store_destroy(client.store);
}

int main(int argc, char **argv)
{
    bench_add("cache_lookup_objects", lookup, 1000);
    bench_add("cache_lookup_objects", lookup, 100000);
    bench_add("cache_pending_patterns", pending_patterns, 1);
    bench_add("cache_pending_patterns", pending_patterns, CACHE_PATTERNS_MAX);
    bench_add("cache_insert_bytes", insert, 1024);
    bench_add("cache_insert_bytes", insert, sizeof(zeros));
    return bench_main(argc, argv);
}
