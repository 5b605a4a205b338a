// Random clients and fetches on several workers, in a store that is too small for them. The same
// workers run interleaved by a seed, and then on real threads. Three things are checked:
//  - every byte that a reader gets is the origin's, until the reader releases it;
//  - no lookup finds a version whose fetch began before a purge that has returned;
//  - every request ends, although a worker polls only when it has worked or was woken.
// SEED=n repeats one seed.
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/hash/random.h"
#include "tests/unit/dataplane/cache/rig.h"

#define WORKERS 3U
#define CLIENTS 6U // per worker, and as many fetches
#define KEYS    24U
#define TAGS    4U

struct meta {
    uint64_t version, size;
    uint64_t started; // the origin's clock just after the fetch started
};

struct fetcher {
    struct cache_fetch fetch; // first
    bool waiting;
    enum {
        FETCHER_IDLE,
        FETCHER_HEAD,
        FETCHER_BODY
    } state;
    uint32_t key;
    const char *variant;
    struct cache_object *old;
    struct meta meta;
    uint64_t offset, end;
};

struct client {
    struct cache_reader reader; // first; its waiter also waits for fetches
    bool waiting;
    struct cache_object *object;
    struct span held; // read, and not yet released
};

struct worker {
    struct cache_thread *thread;
    sem_t woken;
    struct random random;
    uint32_t requests_left;
    uint64_t bytes_checked, waits;
    struct client clients[CLIENTS];
    struct fetcher fetchers[CLIENTS];
};

static char keys[KEYS][32];
static const char *const tags[TAGS] = {"t0", "t1", "t2", "t3"};
static uint64_t scale; // of the memory and the bodies; 64 gives several shards
static _Atomic uint64_t origin_clock;
static _Atomic uint64_t purged_at[KEYS]; // the origin's clock before a purge that has returned

static uint64_t below(struct worker *worker, uint64_t bound)
{
    return random_below(&worker->random, bound);
}

static const struct meta *meta_of(const struct cache_object *object)
{
    return (const struct meta *)cache_object_meta(object).data;
}

static void wake(void *context)
{
    CHECK(sem_post(&((struct worker *)context)->woken) == 0);
}

static void client_ready(struct cache_waiter *waiter)
{
    struct client *client = (struct client *)waiter;
    CHECK(client->waiting);
    client->waiting = false;
}

static void fetcher_ready(struct cache_waiter *waiter)
{
    ((struct fetcher *)waiter)->waiting = false;
}

static void purge_something(struct worker *worker)
{
    uint32_t key = (uint32_t)below(worker, KEYS);
    // The clock's increment does not order memory, so that it cannot hide a race in the store.
    uint64_t before = atomic_fetch_add_explicit(&origin_clock, 1, memory_order_relaxed);
    struct cache_purge purge = {.kind = CACHE_PURGE_TAG, .text = span_of_string(tags[key % TAGS])};
    const struct cache_key cache_key = rig_key(keys[key]);
    uint64_t choice = below(worker, 4);
    purge.soft = choice == 0;
    if (choice == 1)
        purge = (struct cache_purge){.text = span_of_string(keys[key] + strlen("http://"))};
    if (choice == 2)
        cache_invalidate(worker->thread, &cache_key);
    else
        cache_purge(rig.store, &purge);
    if (!purge.soft)
        atomic_store_explicit(&purged_at[key], before, memory_order_release);
}

static void end_fetch(struct worker *worker, struct fetcher *fetcher)
{
    cache_fetch_end(worker->thread, &fetcher->fetch, 0);
    cache_object_release(worker->thread, fetcher->old);
    *fetcher = (struct fetcher){.fetch.waiter.ready = fetcher_ready};
}

// Makes the client a reader of the object, and takes the reference.
static void begin_reading(struct worker *worker, struct client *client, struct cache_object *object)
{
    uint64_t size = meta_of(object)->size;
    uint64_t first = below(worker, 3) ? 0 : below(worker, size + 1);
    uint64_t end = cache_object_run_end(object, first);
    client->reader.resumable = below(worker, 2);
    if (cache_reader_open(worker->thread, &client->reader, object, first, end))
        client->object = object;
    else
        cache_object_release(worker->thread, object);
}

static struct cache_fill plan_fill(struct worker *worker, struct fetcher *fetcher, bool combine)
{
    struct meta *meta = &fetcher->meta;
    struct cache_fill fill = {.size_max = below(worker, 4) ? UINT64_MAX : 20 * KIB};
    fill.partial = combine || (meta->size > 0 && below(worker, 4) == 0);
    fill.size = meta->size;
    if (fill.partial) {
        fill.first = below(worker, meta->size);
        fill.size = 1 + below(worker, meta->size - fill.first);
        fill.total = meta->size;
        fill.combine = combine ? fetcher->old : NULL;
    }
    fetcher->offset = fill.first;
    fetcher->end = fill.first + fill.size;
    if (!fill.partial && below(worker, 2))
        fill.size = CACHE_SIZE_UNKNOWN;
    return fill;
}

static void receive_head(struct worker *worker, struct fetcher *fetcher, struct client *client)
{
    struct cache_object *old = fetcher->old;
    const struct cache_content content = {
        .meta = span_of(&fetcher->meta, sizeof(fetcher->meta)),
        .variant = span_of_string(below(worker, 8) ? fetcher->variant : NULL),
        .tags = span_of_string(tags[fetcher->key % TAGS]),
        .head = rig_bytes(0, 0, below(worker, 600)),
    };
    uint64_t choice = below(worker, 16);
    bool update = old && choice >= 2 && choice < 6 && !cache_object_is(old, CACHE_OBJECT_MARKER);
    bool combine = old && choice >= 6 && cache_object_is(old, CACHE_OBJECT_PARTIAL);
    if (update || combine) {
        fetcher->meta.version = meta_of(old)->version;
        fetcher->meta.size = meta_of(old)->size;
    }
    struct cache_object *object = NULL;
    if (choice == 1) {
        cache_fetch_mark(worker->thread, &fetcher->fetch, &content);
    } else if (update) {
        cache_fetch_update(worker->thread, &fetcher->fetch, old, &content, &object);
    } else if (choice != 0) {
        const struct cache_fill fill = plan_fill(worker, fetcher, combine);
        if (!cache_fill_begin(worker->thread, &fetcher->fetch, &content, &fill, &object))
            fetcher->state = FETCHER_BODY;
    }
    if (object && !client->object && !client->waiting)
        begin_reading(worker, client, object);
    else
        cache_object_release(worker->thread, object);
    if (fetcher->state != FETCHER_BODY)
        end_fetch(worker, fetcher);
}

static void receive_body(struct worker *worker, struct fetcher *fetcher)
{
    if (fetcher->offset == fetcher->end) {
        CHECK(cache_fill_finish(worker->thread, &fetcher->fetch));
        end_fetch(worker, fetcher);
    } else if (below(worker, 200) == 0) {
        end_fetch(worker, fetcher);
    } else {
        uint64_t size = 1 + below(worker, 60000 * scale);
        uint64_t left = fetcher->end - fetcher->offset;
        struct span bytes =
            rig_bytes(fetcher->meta.version, fetcher->offset, size < left ? size : left);
        size_t taken = cache_fill_append(worker->thread, &fetcher->fetch, bytes);
        fetcher->offset += taken;
        fetcher->waiting = taken < bytes.size;
    }
}

static void request(struct worker *worker, struct client *client, struct fetcher *fetcher)
{
    uint32_t key = (uint32_t)below(worker, 1 + below(worker, KEYS));
    const char *variant = below(worker, 2) ? "en" : "de";
    const struct cache_query query = rig_query(keys[key], variant);
    uint64_t purged = atomic_load_explicit(&purged_at[key], memory_order_acquire);
    bool other_variants;
    struct cache_object *object = cache_lookup(worker->thread, &query, &other_variants);
    if (object) {
        CHECK(span_equal(cache_object_key(object).text, query.key.text));
        CHECK(meta_of(object)->started >= purged);
        CHECK(rig_bytes_match(0, 0, cache_object_head(object)));
    }
    if (object && !cache_object_is(object, CACHE_OBJECT_MARKER) && below(worker, 4)) {
        begin_reading(worker, client, object);
        return;
    }
    enum cache_claim claim = CACHE_CLAIM_CHANGED;
    if (fetcher->state == FETCHER_IDLE)
        claim = cache_fetch_claim(worker->thread, &fetcher->fetch, &query, object,
                                  span_of_string(variant), &client->reader.waiter);
    client->waiting = claim == CACHE_CLAIM_BUSY;
    if (claim != CACHE_CLAIM_WON) {
        cache_object_release(worker->thread, object);
        return;
    }
    uint64_t now = atomic_fetch_add_explicit(&origin_clock, 1, memory_order_relaxed);
    fetcher->state = FETCHER_HEAD;
    fetcher->key = key;
    fetcher->variant = variant;
    fetcher->old = object;
    fetcher->meta = (struct meta){now, below(worker, 256 * scale << below(worker, 14)), now};
}

static void read_more(struct worker *worker, struct client *client)
{
    struct cache_reader *reader = &client->reader;
    const struct meta *meta = meta_of(client->object);
    CHECK(rig_bytes_match(meta->version, reader->position - client->held.size, client->held));
    cache_reader_release(worker->thread, reader, client->held.size);
    worker->bytes_checked += client->held.size;
    enum cache_read result =
        cache_reader_next(worker->thread, reader, 1 + below(worker, 40000 * scale), &client->held);
    if (result != CACHE_READ_DATA)
        client->held = (struct span){0};
    CHECK(result != CACHE_READ_END || reader->position == meta->size ||
          reader->position == reader->end);
    CHECK(result != CACHE_READ_FAILED || cache_object_is_filling(client->object));
    CHECK(result != CACHE_READ_OVERRUN || reader->resumable);
    client->waiting = result == CACHE_READ_WAIT;
    worker->waits += client->waiting;
    if ((result == CACHE_READ_DATA || result == CACHE_READ_WAIT) && below(worker, 300))
        return;
    cache_reader_close(worker->thread, reader);
    cache_object_release(worker->thread, client->object);
    *client = (struct client){.reader.waiter.ready = client_ready};
}

// Advances one client or fetch. Returns false if all are idle or waiting.
static bool step(struct worker *worker)
{
    uint64_t first = below(worker, UINT64_C(2) * CLIENTS);
    for (uint64_t i = first; i < first + UINT64_C(2) * CLIENTS; i++) {
        struct client *client = &worker->clients[i / 2 % CLIENTS];
        struct fetcher *fetcher = &worker->fetchers[i / 2 % CLIENTS];
        if (i % 2 ? fetcher->waiting || fetcher->state == FETCHER_IDLE : client->waiting)
            continue;
        if (i % 2 && fetcher->state == FETCHER_HEAD) {
            receive_head(worker, fetcher, client);
        } else if (i % 2) {
            receive_body(worker, fetcher);
        } else if (client->object) {
            read_more(worker, client);
        } else if (worker->requests_left == 0) {
            continue;
        } else if (--worker->requests_left % 50 == 0) {
            purge_something(worker);
        } else {
            request(worker, client, fetcher);
        }
        return true;
    }
    return false;
}

// One iteration of an event loop. Returns false if the worker would now sleep.
static bool iterate(struct worker *worker)
{
    for (uint64_t steps = below(worker, 8); steps > 0; steps--)
        step(worker);
    cache_thread_poll(worker->thread);
    return step(worker);
}

static bool is_done(const struct worker *worker)
{
    for (uint32_t i = 0; i < CLIENTS; i++) {
        if (worker->clients[i].object || worker->clients[i].waiting ||
            worker->fetchers[i].state != FETCHER_IDLE)
            return false;
    }
    return worker->requests_left == 0;
}

static void start_workers(struct worker *workers, uint64_t seed, uint32_t requests)
{
    scale = seed % 20 == 2 ? 64 : 1;
    rig_recreate(scale * CACHE_MEMORY_MIN << seed % 2,
                 (enum cache_policy_kind)(seed % CACHE_POLICY_KINDS), WORKERS + 2);
    for (uint32_t key = 0; key < KEYS; key++)
        (void)snprintf(keys[key], sizeof(keys[key]), "http://example.com/%u", key);
    for (uint32_t i = 0; i < WORKERS; i++) {
        struct worker *worker = &workers[i];
        *worker = (struct worker){.random = random_from_seed(seed * WORKERS + i),
                                  .requests_left = scale > 1 ? 4000 / TEST_SHARE : requests};
        assert_int_equal(sem_init(&worker->woken, 0, 0), 0);
        worker->thread = cache_thread_attach(rig.store, wake, worker);
        for (uint32_t j = 0; j < CLIENTS; j++) {
            worker->clients[j].reader.waiter.ready = client_ready;
            worker->fetchers[j].fetch.waiter.ready = fetcher_ready;
        }
    }
}

static void stop_workers(struct worker *workers)
{
    for (uint32_t i = 0; i < WORKERS; i++) {
        assert_true(is_done(&workers[i]));
        assert_true(workers[i].bytes_checked > MIB && workers[i].waits > 0);
        cache_thread_detach(workers[i].thread);
    }
    struct cache_store_stats stats = rig_stats();
    assert_true(stats.stored > 0 && (stats.evicted > 0 || scale > 1) && stats.streamed > 0);
    assert_int_equal(stats.pinned_bytes + stats.filling_bytes, 0);
}

static void interleaved_workers_serve_only_right_bytes(void **state)
{
    const char *only = getenv("SEED");
    uint64_t first = only ? strtoull(only, NULL, 10) : 0;
    for (uint64_t seed = first; seed < first + (only ? 1 : 20 / TEST_SHARE); seed++) {
        struct worker workers[WORKERS];
        bool asleep[WORKERS] = {0};
        print_message("seed %llu\n", (unsigned long long)seed);
        start_workers(workers, seed, 3000);
        for (bool busy = true; busy;) {
            busy = false;
            for (uint32_t i = 0; i < WORKERS; i++) {
                if (asleep[i] && sem_trywait(&workers[i].woken) != 0)
                    continue;
                asleep[i] = !iterate(&workers[i]);
                busy = true;
            }
            if (below(workers, 100) == 0)
                cache_store_sweep(rig.store);
        }
        stop_workers(workers);
    }
}

static void *run_worker(void *context)
{
    struct worker *worker = context;
    for (;;) {
        if (iterate(worker))
            continue;
        if (is_done(worker))
            return NULL;
        CHECK(sem_wait(&worker->woken) == 0);
    }
}

static void check_head(void *context, const struct cache_object *object)
{
    CHECK(rig_bytes_match(0, 0, cache_object_head(object)) && cache_object_memory(object) > 0);
}

static void threads_serve_only_right_bytes(void **state)
{
    for (uint64_t seed = 0; seed < 3; seed++) {
        struct worker workers[WORKERS];
        pthread_t threads[WORKERS];
        start_workers(workers, seed, 40000 / TEST_SHARE);
        for (uint32_t i = 0; i < WORKERS; i++)
            assert_int_equal(pthread_create(&threads[i], NULL, run_worker, &workers[i]), 0);
        for (uint32_t i = 0; i < WORKERS; i++) {
            while (pthread_tryjoin_np(threads[i], NULL) != 0) {
                uint64_t cursor = 0;
                cache_store_scan(rig.store, &cursor, check_head, NULL);
                cache_store_sweep(rig.store);
                nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
            }
        }
        stop_workers(workers);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(interleaved_workers_serve_only_right_bytes),
        RIG_TEST(threads_serve_only_right_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
