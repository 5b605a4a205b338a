// The requests of one thread to the cache's memory store, for benchmarks.
#pragma once

#include "base/check.h"
#include "base/hash/random.h"
#include "dataplane/cache/store.h"

#define REQUESTS 1024U
#define MEMORY   (UINT64_C(256) << 20)
#define URL      "https://www.example.com/assets/images/"

struct client {
    struct cache_store *store;
    struct cache_thread *thread;
    char text[sizeof(URL) + 8];
    uint32_t batch; // requests per iteration of the event loop
};

static const uint8_t zeros[1U << 16];

static inline void wake(void *context)
{
}

static inline void attach(struct client *client, struct cache_store *store, uint32_t batch)
{
    *client = (struct client){.store = store, .text = URL, .batch = batch};
    client->thread = cache_thread_attach(store, wake, NULL);
}

static inline struct cache_query query_for(struct client *client, uint64_t number)
{
    memcpy(client->text + strlen(URL), &number, sizeof(number));
    struct cache_query query = {.key = {
                                    .text = span_of(client->text, strlen(URL) + sizeof(number)),
                                    .host_at = strlen("https://"),
                                    .target_at = strlen("https://www.example.com"),
                                    .target_end = strlen(URL) + sizeof(number),
                                }};
    cache_key_hash(client->store, &query.key);
    return query;
}

static inline void miss(struct client *client, uint64_t number, uint64_t size)
{
    const struct cache_query query = query_for(client, number);
    const struct cache_content content = {.meta = span_of(zeros, 48), .head = span_of(zeros, 200)};
    const struct cache_fill fill = {.size = size, .size_max = size};
    struct cache_thread *thread = client->thread;
    struct cache_fetch fetch = {0};
    struct cache_object *object = NULL;
    bool other_variants;
    CHECK(!cache_lookup(thread, &query, &other_variants));
    CHECK(cache_fetch_claim(thread, &fetch, &query, NULL, (struct span){0}, NULL) ==
          CACHE_CLAIM_WON);
    CHECK(cache_fill_begin(thread, &fetch, &content, &fill, &object) == ERROR_NONE);
    CHECK(cache_fill_append(thread, &fetch, span_of(zeros, size)) == size);
    CHECK(cache_fill_finish(thread, &fetch));
    cache_fetch_end(thread, &fetch, 0);
    cache_object_release(thread, object);
}

static inline void hits(struct client *client, struct random *random, uint64_t objects)
{
    for (uint32_t done = 0; done < REQUESTS; done += client->batch) {
        for (uint32_t i = 0; i < client->batch; i++) {
            const struct cache_query query = query_for(client, random_below(random, objects));
            bool other_variants;
            struct cache_object *object = cache_lookup(client->thread, &query, &other_variants);
            CHECK(object);
            cache_object_release(client->thread, object);
        }
        cache_thread_poll(client->thread);
    }
}
