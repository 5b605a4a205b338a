// The store with a disk tier on a real file in the working directory.
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "dataplane/cache/tier_priv.h"
#include "tests/files.h"
#include "tests/unit/dataplane/cache/rig.h"

#define KEY       "http://a.test/x"
#define DISK_SIZE (64 * MIB)
#define SLICES_ID 77
#define SOFT      (UINT64_C(1) << 32)

#define TIER_TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

// Turns the event loop until the condition holds.
#define AWAIT(condition)                                                                        \
    for (uint64_t deadline = clock_monotonic_ns() + 120 * NANOSECONDS_PER_SECOND; !(condition); \
         turn())                                                                                \
    assert_true(clock_monotonic_ns() < deadline)

static struct ring *ring;
static char path[64], copy_path[64];
static const char *removals_path;
static uint64_t memory;

static void wake(void *context)
{
    ring_wake(ring);
}

static void turn(void)
{
    cache_thread_poll(rig.a);
    cache_thread_poll(rig.b);
    ring_turn(ring, NANOSECONDS_PER_MILLISECOND);
}

static void start(uint64_t disk_size)
{
    const struct cache_store_options options = {.memory = memory,
                                                .seed = {1, 2},
                                                .threads = memory > 64 * MIB ? 3 : 2, // 3: shards
                                                .disk_path = path,
                                                .disk_size = disk_size,
                                                .removals_path = removals_path};
    assert_int_equal(cache_store_create(&options, &rig.store), ERROR_NONE);
    rig.a = cache_thread_attach(rig.store, wake, NULL);
    rig.b = cache_thread_attach(rig.store, wake, NULL);
    cache_tier_attach(rig.b, ring);
}

static void stop(void)
{
    cache_thread_detach(rig.a);
    cache_thread_detach(rig.b);
    cache_store_destroy(rig.store);
}

static void restart(void)
{
    stop();
    start(0);
}

static int set_up(void **state)
{
    char why[RING_WHY_SIZE];
    rig_set_up(state);
    rig_tear_down(state);
    memory = 6 * MIB;
    (void)snprintf(path, sizeof(path), "tier-%d.cache", getpid());
    (void)snprintf(copy_path, sizeof(copy_path), "tier-%d.copy", getpid());
    assert_int_equal(ring_create(&(struct ring_options){256, 512, 0, 0}, &ring, why), ERROR_NONE);
    start(DISK_SIZE);
    return 0;
}

static int tear_down(void **state)
{
    stop();
    ring_destroy(ring);
    return unlink(path);
}

static struct cache_disk_stats stats(void)
{
    struct cache_disk_stats result;
    assert_true(cache_tier_stats(rig.store, &result));
    return result;
}

static bool is_on_disk(const char *text)
{
    struct cache_key key = rig_key(text);
    return cache_tier_has(rig.store, &key);
}

static enum cache_sync sync_now(void)
{
    struct cache_waiter waiter = {.ready = rig_ready};
    enum cache_sync result = cache_sync(rig.a, &waiter);
    AWAIT(!waiter.thread);
    return result == CACHE_SYNC_WAIT ? waiter.outcome : result;
}

static void copy_file(const char *from, const char *to)
{
    static uint8_t chunk[MIB];
    FILE *in = fopen(from, "rb");
    FILE *out = fopen(to, "wb");
    assert_true(in && out);
    for (size_t size; (size = fread(chunk, 1, sizeof(chunk), in)) > 0;)
        assert_int_equal(fwrite(chunk, 1, size, out), size);
    assert_int_equal(fclose(in) | fclose(out), 0);
}

// Restarts from the file as it is now, as after kill -9.
static void crash(void)
{
    copy_file(path, copy_path);
    stop();
    assert_int_equal(rename(copy_path, path), 0);
    start(0);
}

struct request {
    struct cache_load load; // first
    struct cache_reader reader;
    struct cache_object *object;
    bool done;
};

static void loaded(struct cache_load *load, struct cache_object *object)
{
    struct request *request = (struct request *)load;
    request->done = true;
    request->object = object;
    if (object)
        assert_true(cache_reader_open(rig.b, &request->reader, object, 0, CACHE_SIZE_UNKNOWN));
}

static void begin_request(struct request *request, const char *key, const char *variant)
{
    const struct cache_query query = rig_query(key, variant);
    struct cache_object *object = rig_lookup(key, variant);
    *request = (struct request){.load.done = loaded,
                                .reader = {.waiter.ready = rig_ready, .resumable = true}};
    if (object || !cache_tier_load(rig.b, &request->load, &query, NULL))
        loaded(&request->load, object);
}

// Returns the version, plus SOFT if it is soft-purged, or 0 for a miss. Checks every byte.
static uint64_t end_request(struct request *request, enum cache_read expected)
{
    AWAIT(request->done);
    if (!request->object)
        return 0;
    uint64_t version = rig_version(request->object);
    enum cache_read result;
    AWAIT((result = rig_drain(&request->reader, version)) != CACHE_READ_WAIT);
    assert_int_equal(result, expected);
    if (cache_object_is(request->object, CACHE_OBJECT_SOFT_PURGED))
        version += SOFT;
    cache_reader_close(rig.b, &request->reader);
    cache_object_release(rig.b, request->object);
    cache_thread_poll(rig.b);
    return version;
}

static uint64_t get(const char *key, const char *variant)
{
    struct request request;
    begin_request(&request, key, variant);
    return end_request(&request, CACHE_READ_END);
}

static void put_on_disk(const struct response *response)
{
    uint64_t writes = stats().writes;
    rig_put(response);
    // A full queue takes the object on a later hit.
    AWAIT(get(response->key, response->variant) == response->version && stats().writes > writes &&
          is_on_disk(response->key));
}

// Pushes everything out of memory, with objects that are used once.
static void evict_all(void)
{
    static uint32_t serial;
    for (uint32_t i = 0; i < 300; i++) {
        char key[64];
        (void)snprintf(key, sizeof(key), "http://scan.test/%u", serial++);
        rig_put(&(struct response){.key = key, .size = 30000});
    }
}

static void purge(enum cache_purge_kind kind, const char *text, bool soft)
{
    cache_purge(rig.store, &(struct cache_purge){kind, soft, span_of_string(text)});
}

// Changes a byte of the stored body of `version`, at about `offset`.
static void corrupt(uint64_t version, uint64_t offset)
{
    uint8_t *image = malloc(DISK_SIZE);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    assert_int_equal(pread(fd, image, DISK_SIZE, 0), DISK_SIZE);
    struct span bytes = rig_bytes(version, 0, 64);
    uint8_t *at = memmem(image, DISK_SIZE, bytes.data, bytes.size);
    assert_non_null(at);
    at += offset;
    *at ^= 1;
    assert_int_equal(pwrite(fd, at, 1, at - image), 1);
    assert_int_equal(fsync(fd), 0);
    close(fd);
    free(image);
}

static void an_object_is_written_on_its_second_use(void **state)
{
    const struct response refetched = {.key = "http://a.test/refetched", .version = 2, .size = 9};
    rig_put(&refetched);
    evict_all();
    put_on_disk(&(struct response){.key = KEY, .version = 1, .size = 100});
    assert_int_equal(stats().writes, 1);
    assert_int_equal(get(refetched.key, NULL), 0);
    rig_put(&refetched);
    AWAIT(is_on_disk(refetched.key));
    assert_int_equal(rig_stats().memory_bytes, 6 * MIB);
}

static void objects_of_all_sizes_survive_a_clean_stop(void **state)
{
    const uint64_t sizes[] = {0, 1, 16385, 256 * KIB, 256 * KIB + 1, 512 * KIB, MIB};
    char key[64];
    for (uint32_t i = 0; i < COUNT(sizes); i++) {
        (void)snprintf(key, sizeof(key), "http://a.test/%u", i);
        rig_put(&(struct response){.key = key, .head = "head", .version = i + 1, .size = sizes[i]});
    }
    restart();
    for (uint32_t i = 0; i < COUNT(sizes); i++) {
        (void)snprintf(key, sizeof(key), "http://a.test/%u", i);
        assert_int_equal(get(key, NULL), i + 1);
        struct cache_object *object = rig_lookup(key, NULL);
        assert_int_equal(cache_object_size(object), sizes[i]);
        assert_true(span_equal(cache_object_head(object), span_of_string("head")));
        cache_object_release(rig.b, object);
    }
    restart();
    assert_int_equal(stats().objects, COUNT(sizes));
}

static void concurrent_requests_share_one_read(void **state)
{
    struct request requests[5];
    rig_put(&(struct response){.key = KEY, .version = 1, .size = 100});
    restart();
    for (size_t i = 0; i < COUNT(requests); i++)
        begin_request(&requests[i], KEY, NULL);
    cache_load_cancel(&requests[4].load);
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(end_request(&requests[i], CACHE_READ_END), 1);
    assert_int_equal(stats().reads, 1);
    assert_false(requests[4].done);

    restart();
    begin_request(&requests[0], KEY, NULL);
    begin_request(&requests[1], KEY, NULL);
    cache_load_cancel(&requests[0].load);
    assert_int_equal(end_request(&requests[1], CACHE_READ_END), 1);
}

static void a_request_gets_its_own_variant(void **state)
{
    const char *const variants[] = {"en", "fr", "de"};
    struct request requests[3];
    for (uint32_t i = 0; i < 3; i++)
        rig_put(
            &(struct response){.key = KEY, .variant = variants[i], .version = i + 1, .size = 9});
    restart();
    assert_int_equal(get(KEY, "it"), 0);
    for (uint32_t i = 0; i < 3; i++)
        begin_request(&requests[i], KEY, variants[i]);
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(end_request(&requests[i], CACHE_READ_END), i + 1);
}

static void purges_survive_a_crash(void **state)
{
    const struct {
        const char *key, *tags, *text;
        enum cache_purge_kind kind;
        bool soft;
    } cases[] = {
        {"http://a.test/url|part", NULL, "a.test/url", CACHE_PURGE_URL, false},
        {"http://a.test/path", NULL, "/path", CACHE_PURGE_URL, true},
        {"http://a.test/dir/file", NULL, "a.test/dir/", CACHE_PURGE_PREFIX, false},
        {"http://b.test:81/", NULL, "b.test", CACHE_PURGE_HOST, false},
        {"http://a.test/hard", "x red", "red", CACHE_PURGE_TAG, false},
        {"http://a.test/soft", "blue x", "blue", CACHE_PURGE_TAG, true},
    };
    put_on_disk(&(struct response){.key = KEY, .tags = "x", .version = 1});
    for (size_t i = 0; i < COUNT(cases); i++) {
        put_on_disk(&(struct response){.key = cases[i].key, .tags = cases[i].tags, .version = 1});
        purge(cases[i].kind, cases[i].text, cases[i].soft);
    }
    put_on_disk(&(struct response){.key = "http://a.test/dir/later", .tags = "red", .version = 2});
    purge(CACHE_PURGE_TAG, "unused", false);
    assert_int_equal(sync_now(), CACHE_SYNC_DONE);
    crash();
    for (size_t i = 0; i < COUNT(cases); i++)
        assert_int_equal(get(cases[i].key, NULL), cases[i].soft ? 1 + SOFT : 0);
    assert_int_equal(get(KEY, NULL), 1);
    assert_int_equal(get("http://a.test/dir/later", NULL), 2);
    for (int soft = 1; soft >= 0; soft--) {
        purge(CACHE_PURGE_ALL, NULL, soft);
        restart();
        assert_int_equal(get(KEY, NULL), soft ? 1 + SOFT : 0);
    }
}

static void replace(uint32_t how, const char *text)
{
    const struct cache_key key = rig_key(text);
    const struct response newer = {.key = text, .variant = how ? "en" : NULL, .version = 2};
    const struct cache_content content = rig_content(&newer);
    struct cache_fetch fetch = {0};
    struct cache_object *object = NULL;
    cache_fetch_start(rig.a, &fetch, &key);
    if (how < 2)
        object = rig_begin(&fetch, &newer);
    else if (how == 2)
        assert_int_equal(cache_fetch_mark(rig.a, &fetch, &content), ERROR_NONE);
    else
        cache_invalidate(rig.a, &key);
    cache_fetch_end(rig.a, &fetch, 0);
    cache_object_release(rig.a, object);
}

static void replaced_and_invalidated_objects_do_not_return(void **state)
{
    const char *const keys[] = {"http://a.test/0", "http://a.test/1", "http://a.test/2", KEY};
    for (uint32_t how = 0; how < COUNT(keys); how++) {
        put_on_disk(&(struct response){.key = keys[how], .variant = "en", .version = 1});
        put_on_disk(&(struct response){.key = keys[how], .variant = "fr", .version = 1});
        replace(how, keys[how]);
    }
    assert_int_equal(sync_now(), CACHE_SYNC_DONE);
    crash();
    for (uint32_t how = 0; how < COUNT(keys); how++)
        assert_int_equal(get(keys[how], "en"), 0);
    assert_int_equal(stats().objects, 2); // the other variant of keys 1 and 2
}

static void a_change_during_a_load_wins(void **state)
{
    for (uint32_t how = 0; how < 3; how++) {
        struct request request;
        rig_put(&(struct response){.key = KEY, .version = 1, .size = 600 * KIB});
        restart();
        begin_request(&request, KEY, NULL);
        AWAIT(stats().reads > 0);
        if (how == 0)
            purge(CACHE_PURGE_HOST, "a.test", false);
        else if (how == 1)
            replace(3, KEY);
        else
            rig_put(&(struct response){.key = KEY, .version = 2});
        assert_int_equal(end_request(&request, CACHE_READ_END), how == 2 ? 2 : 0);
        assert_int_equal(get(KEY, NULL), how == 2 ? 2 : 0);
    }
}

static void a_corrupt_piece_is_a_miss(void **state)
{
    rig_put(&(struct response){.key = KEY, .version = 1, .size = MIB});
    stop();
    corrupt(1, 800 * KIB);
    start(0);
    assert_int_equal(get(KEY, NULL), 0);
    assert_int_equal(stats().corrupt, 1);
    assert_false(is_on_disk(KEY));
}

static void loads_that_exceed_the_memory_together_keep_their_records(void **state)
{
    struct request requests[4];
    const char *const keys[] = {"http://a.test/0", "http://a.test/1", "http://a.test/2", KEY};
    uint32_t hits = 0;
    for (uint32_t i = 0; i < COUNT(keys); i++)
        put_on_disk(&(struct response){.key = keys[i], .version = i + 1, .size = 1500 * KIB});
    restart();
    for (uint32_t i = 0; i < COUNT(keys); i++)
        begin_request(&requests[i], keys[i], NULL);
    for (uint32_t i = 0; i < COUNT(keys); i++)
        hits += end_request(&requests[i], CACHE_READ_END) == i + 1;
    assert_in_range(hits, 1, COUNT(keys) - 1);
    for (uint32_t i = 0; i < COUNT(keys); i++)
        assert_int_equal(get(keys[i], NULL), i + 1);
}

static void a_hot_object_outlives_the_recycling_of_its_segment(void **state)
{
    const char *cold = "http://a.test/cold";
    stop();
    start(16 * MIB);
    put_on_disk(&(struct response){.key = cold, .version = 1});
    put_on_disk(&(struct response){.key = KEY, .version = 2});
    for (uint32_t i = 0; i < 40; i++) {
        char key[64];
        (void)snprintf(key, sizeof(key), "http://b.test/%u", i);
        put_on_disk(&(struct response){.key = key, .version = 3, .size = 600 * KIB});
        assert_int_equal(get(KEY, NULL), 2);
    }
    assert_false(is_on_disk(cold));
    assert_true(is_on_disk(KEY));
}

// Stores a slice as its writer does. Its bytes are those of version `index`.
static void put_slice(uint32_t index)
{
    struct cache_waiter waiter = {.ready = rig_ready};
    struct cache_slice_query slice;
    struct cache_fetch fetch = {.waiter.ready = rig_ready};
    struct cache_object *object;
    const struct cache_fill fill = {.size = CACHE_SLICE_SIZE, .size_max = CACHE_SLICE_SIZE};
    while (cache_tier_await_space(rig.a, &waiter))
        AWAIT(!waiter.thread);
    cache_slice_query_init(&slice, rig.store, SLICES_ID, index);
    cache_fetch_start(rig.a, &fetch, &slice.query.key);
    assert_int_equal(cache_fill_begin(rig.a, &fetch, &(struct cache_content){0}, &fill, &object),
                     ERROR_NONE);
    assert_int_equal(rig_append(&fetch, index, 0, fill.size), fill.size);
    assert_true(cache_fill_finish(rig.a, &fetch));
    cache_fetch_end(rig.a, &fetch, 0);
    cache_object_release(rig.a, object);
}

struct slice_request {
    struct cache_load load; // first
    uint32_t index;
};

static void check_slice(struct cache_load *load, struct cache_object *object)
{
    struct cache_reader reader = {0};
    assert_non_null(object);
    assert_true(cache_reader_open(rig.b, &reader, object, 0, CACHE_SIZE_UNKNOWN));
    assert_int_equal(rig_drain(&reader, ((struct slice_request *)load)->index), CACHE_READ_END);
    assert_int_equal(reader.position, CACHE_SLICE_SIZE);
    cache_reader_close(rig.b, &reader);
    cache_object_release(rig.b, object);
}

static void no_slice_is_lost_on_its_way_to_the_disk_and_back(void **state)
{
    struct slice_request requests[120];
    struct cache_slice_query slice;
    for (uint32_t end = 0; end < COUNT(requests); end++) {
        put_slice(end);
        for (uint32_t i = 0; i <= end; i++) {
            cache_slice_query_init(&slice, rig.store, SLICES_ID, i);
            assert_true(index_has(rig.a, &slice.query) ||
                        cache_tier_has(rig.store, &slice.query.key));
        }
    }
    restart();
    for (uint32_t i = 0; i < COUNT(requests); i++) {
        requests[i] = (struct slice_request){.load.done = check_slice, .index = i};
        cache_slice_query_init(&slice, rig.store, SLICES_ID, i);
        assert_true(cache_tier_load(rig.b, &requests[i].load, &slice.query, NULL));
    }
    AWAIT(stats().hits == COUNT(requests));
    assert_int_equal(stats().reads, COUNT(requests));
}

static void a_large_record_is_read_into_the_store(void **state)
{
    const char *const heads[] = {"", "1", "12345"};
    memory = 48 * MIB;
    for (uint32_t i = 0; i < COUNT(heads); i++) {
        rig_put(&(struct response){.key = KEY,
                                   .variant = "en",
                                   .head = heads[i],
                                   .version = i + 1,
                                   .size = CACHE_SLICE_SIZE - i});
        restart();
        struct request request;
        begin_request(&request, KEY, "fr");
        assert_true(rig_stats().pinned_bytes > CACHE_SLICE_SIZE);
        assert_int_equal(end_request(&request, CACHE_READ_END), 0);
        if (i == 2)
            purge(CACHE_PURGE_HOST, "a.test", false);
        assert_int_equal(get(KEY, "en"), i == 2 ? 0 : i + 1);
        replace(3, KEY);
        assert_int_equal(rig_stats().used_bytes, rig_stats().index_bytes);
    }
}

static void pieces_are_read_in_parallel_into_all_shards(void **state)
{
    memory = 160 * MIB;
    stop();
    start(8 * DISK_SIZE); // the memory for reads depends on the disk's size
    rig_put(&(struct response){.key = KEY, .version = 1, .size = 5 * MIB + 77});
    restart();
    assert_true(rig.store->shard_count > 1);
    struct request request;
    begin_request(&request, KEY, NULL);
    AWAIT(stats().reads > 0);
    assert_true(rig_stats().used_bytes > rig_stats().index_bytes + 2 * CACHE_SLICE_SIZE);
    AWAIT(request.done);
    assert_true(object_body(request.object)->borrowed > MIB);
    assert_int_equal(end_request(&request, CACHE_READ_END), 1);
    replace(3, KEY);
    for (uint32_t i = 0; i < rig.store->shard_count; i++)
        loans_collect(&rig.store->shards[i]);
    assert_int_equal(rig_stats().used_bytes, rig_stats().index_bytes);
}

static void a_head_is_written_on_its_first_use(void **state)
{
    for (uint64_t size = 0; size <= 2 * CACHE_SLICE_SIZE; size += CACHE_SLICE_SIZE) {
        const struct response response = {.key = KEY, .version = 1};
        const struct cache_key key = rig_key(KEY);
        const struct cache_content content = rig_content(&response);
        const struct cache_fill fill = {
            .size = size, .size_max = size, .slices_id = SLICES_ID, .total = 5000 * MIB};
        struct cache_fetch fetch = {0};
        struct cache_object *head;
        struct request request;
        cache_fetch_start(rig.a, &fetch, &key);
        assert_int_equal(cache_fill_begin(rig.a, &fetch, &content, &fill, &head), ERROR_NONE);
        assert_int_equal(rig_append(&fetch, 1, 0, size), size);
        assert_true(cache_fill_finish(rig.a, &fetch));
        cache_fetch_end(rig.a, &fetch, 0);
        cache_object_release(rig.a, head);
        AWAIT(is_on_disk(KEY));
        restart();
        begin_request(&request, KEY, NULL);
        AWAIT(request.done);
        assert_int_equal(cache_object_slices_id(request.object), SLICES_ID);
        assert_int_equal(cache_object_size(request.object), fill.total);
        assert_int_equal(end_request(&request, CACHE_READ_SLICED), 1);
        assert_int_equal(request.reader.position, size);
    }
}

static void expect_memory_only(const char *reason)
{
    assert_true(stats().alarm);
    assert_non_null(strstr(stats().reason, reason));
    rig_put(&(struct response){.key = KEY, .version = 5});
    assert_int_equal(get(KEY, NULL), 5);
    assert_int_equal(get("http://a.test/other", NULL), 0);
    assert_int_equal(cache_tier_capacity(rig.store), 0);
    for (uint32_t i = 0; i < 20; i++)
        put_slice(i);
}

static void a_file_that_cannot_be_used_leaves_the_memory_tier(void **state)
{
    struct stat found;
    assert_int_equal(unlink(path), 0);
    AWAIT(stats().alarm);
    expect_memory_only("deleted");
    stop();
    start(MIB << 27);
    expect_memory_only("No space left");
    assert_int_equal(sync_now(), CACHE_SYNC_FAILED);
    stop();
    write_file(path, "precious");
    start(DISK_SIZE);
    expect_memory_only("not a Weir cache");
    assert_int_equal(stat(path, &found), 0);
    assert_int_equal(found.st_size, strlen("precious"));
}

// The release counts as overdue after `rounds` of 200 ms.
static enum error release_disk(int rounds, char *why)
{
    cache_tier_release(rig.store);
    for (int i = 0; i < 200 * rounds && cache_tier_poll_release(rig.store, 0, why) == ERROR_EMPTY;
         i++)
        usleep(1000);
    return cache_tier_poll_release(rig.store, UINT64_MAX, why);
}

static void a_released_disk_takes_no_queued_object(void **state)
{
    char why[ERRBUF_SIZE];
    rig_put(&(struct response){.key = KEY, .version = 1, .size = 500});
    assert_int_equal(release_disk(300, why), ERROR_NONE);
    // A worker has read the threshold before the release, and queues its object after it.
    struct cache_tier *tier = rig.store->tier;
    for (bool is_queued = false; !is_queued;) {
        rig.store->rewrite_below = UINT64_MAX;
        assert_int_equal(get(KEY, NULL), 1);
        assert_int_equal(pthread_mutex_lock(&tier->lock), 0);
        is_queued = tier->queue_end > 0;
        assert_int_equal(pthread_mutex_unlock(&tier->lock), 0);
    }
    restart();
    assert_false(is_on_disk(KEY));
}

static void a_release_has_a_deadline(void **state)
{
    char why[ERRBUF_SIZE], removals[64];
    (void)snprintf(removals, sizeof(removals), "tier-%d.removals", getpid());
    removals_path = removals;
    restart();
    put_on_disk(&(struct response){.key = KEY, .version = 1, .size = 500});
    assert_int_equal(sync_now(), CACHE_SYNC_DONE);
    // The tier's thread needs this lock in every round. It may get to the release before that.
    pthread_mutex_t *lock = &rig.store->tier->lock;
    enum error error = ERROR_NONE;
    assert_int_equal(pthread_mutex_lock(lock), 0);
    for (int i = 0; i < 2 && !error; i++)
        error = release_disk(1, why);
    bool written_off = cache_tier_write_off(rig.store);
    assert_int_equal(pthread_mutex_unlock(lock), 0);
    assert_int_equal(error, ERROR_TIMEOUT);
    assert_true(written_off);
    assert_int_equal(release_disk(300, why), ERROR_NONE);
    restart();
    assert_int_equal(get(KEY, NULL), 0);
    removals_path = NULL;
    assert_int_equal(unlink(removals), 0);
}

static void a_run_without_the_disk_empties_it(void **state)
{
    char removals[80];
    (void)snprintf(removals, sizeof(removals), "%s.removals", path);
    removals_path = removals;
    rig_put(&(struct response){.key = KEY, .version = 1});
    restart();
    assert_int_equal(get(KEY, NULL), 1);
    stop();
    assert_int_equal(rename(path, copy_path), 0);
    assert_int_equal(mkdir(path, 0700), 0);
    start(0);
    assert_true(stats().alarm);
    stop();
    assert_int_equal(rmdir(path), 0);
    assert_int_equal(rename(copy_path, path), 0);
    start(0);
    removals_path = NULL;
    assert_int_equal(unlink(removals), 0);
    assert_int_equal(get(KEY, NULL), 0);
}

static void a_run_with_no_disk_or_another_one_empties_it(void **state)
{
    const char *const others[] = {NULL, copy_path};
    char removals[80];
    (void)snprintf(removals, sizeof(removals), "%s.removals", path);
    removals_path = removals;
    for (size_t i = 0; i < COUNT(others); i++) {
        rig_put(&(struct response){.key = KEY, .version = 1});
        restart();
        assert_int_equal(get(KEY, NULL), 1);
        stop();
        const struct cache_store_options options = {.memory = 6 * MIB,
                                                    .threads = 1,
                                                    .disk_path = others[i],
                                                    .disk_size = 8 * MIB,
                                                    .removals_path = removals};
        assert_int_equal(cache_store_create(&options, &rig.store), ERROR_NONE);
        purge(CACHE_PURGE_ALL, NULL, false);
        cache_store_destroy(rig.store);
        start(0);
        assert_int_equal(get(KEY, NULL), 0);
    }
    removals_path = NULL;
    assert_int_equal(unlink(removals) | unlink(copy_path), 0);
}

static void inspected(struct cache_load *load, struct cache_object *object)
{
    assert_non_null(object);
    assert_int_equal(cache_object_size(object), MIB);
    cache_object_release(rig.b, object);
    ((struct request *)load)->done = true;
}

static void an_inspection_reads_only_the_first_record(void **state)
{
    rig_put(&(struct response){.key = KEY, .version = 1, .size = MIB});
    restart();
    const struct cache_query query = rig_query(KEY, NULL);
    struct request request = {.load = {.done = inspected, .inspects = true}};
    assert_true(cache_tier_load(rig.b, &request.load, &query, NULL));
    AWAIT(request.done);
    assert_int_equal(stats().reads, 1);
    assert_int_equal(get(KEY, NULL), 1);
}

// Release 0.2.0 marked a purge as it was spelled. Release 0.3.0 normalized it, but kept the port.
static void marks_of_earlier_releases_apply(void **state)
{
    static const struct {
        const char *key, *text;
        enum cache_purge_kind kind;
        uint32_t version;
    } cases[] = {
        {"http://a.test/%61", "a.test/%61", CACHE_PURGE_URL, 0},
        {"http://b.test:81/%62", "b.test:81/b", CACHE_PURGE_URL, 0},
        {"http://c.test:81/c", "c.test:82/c", CACHE_PURGE_URL, 1},
        {"http://d.test:081/", "d.test:081", CACHE_PURGE_HOST, 0},
        {"http://e.test:081/", "e.test:81", CACHE_PURGE_HOST, 0},
        {"http://f.test/", "f.test:", CACHE_PURGE_HOST, 0},
        {"http://g.test:81/", "g.test:", CACHE_PURGE_HOST, 1},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        const struct siphash_key seed = {rig.store->seed.k0,
                                         rig.store->seed.k1 + 1 + cases[i].kind};
        put_on_disk(&(struct response){.key = cases[i].key, .version = 1});
        cache_disk_mark(rig.store->purges.disk, (uint16_t)(cases[i].kind * 2),
                        siphash13(seed, cases[i].text, strlen(cases[i].text)) | 1);
    }
    restart();
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        assert_int_equal(get(cases[i].key, NULL), cases[i].version);
}

static void format_1_starts_empty(void **state)
{
    stop();
    copy_file(FIXTURES "/format1", path);
    start(0);
    assert_int_equal(stats().objects, 0);
    put_on_disk(&(struct response){.key = KEY, .version = 1});
}

// If this fails, raise DISK_FORMAT_VERSION or TIER_RECORD_VERSION. The fixture must then start
// empty.
static void format_2_opens(void **state)
{
    if (getenv("WRITE_FIXTURE")) {
        stop();
        start(8 * MIB);
        put_on_disk(&(struct response){.key = KEY, .variant = "en", .version = 1, .size = 500});
        put_on_disk(&(struct response){.key = "http://a.test/p/q", .version = 2});
        put_on_disk(&(struct response){.key = "http://a.test/t", .tags = "red", .version = 3});
        for (uint32_t i = 0; i < 300; i++)
            purge(CACHE_PURGE_PREFIX, "/p/", false);
        purge(CACHE_PURGE_TAG, "red", true);
        assert_int_equal(sync_now(), CACHE_SYNC_DONE);
        copy_file(path, getenv("WRITE_FIXTURE"));
    }
    stop();
    copy_file(FIXTURES "/format2", path);
    start(0);
    assert_int_equal(get(KEY, "en"), 1);
    assert_int_equal(get("http://a.test/p/q", NULL), 0);
    assert_int_equal(get("http://a.test/t", NULL), 3 + SOFT);
    assert_int_equal(stats().corrupt, 0);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TIER_TEST(an_object_is_written_on_its_second_use),
        TIER_TEST(objects_of_all_sizes_survive_a_clean_stop),
        TIER_TEST(concurrent_requests_share_one_read),
        TIER_TEST(a_request_gets_its_own_variant),
        TIER_TEST(purges_survive_a_crash),
        TIER_TEST(marks_of_earlier_releases_apply),
        TIER_TEST(replaced_and_invalidated_objects_do_not_return),
        TIER_TEST(a_change_during_a_load_wins),
        TIER_TEST(a_corrupt_piece_is_a_miss),
        TIER_TEST(loads_that_exceed_the_memory_together_keep_their_records),
        TIER_TEST(a_hot_object_outlives_the_recycling_of_its_segment),
        TIER_TEST(no_slice_is_lost_on_its_way_to_the_disk_and_back),
        TIER_TEST(a_large_record_is_read_into_the_store),
        TIER_TEST(pieces_are_read_in_parallel_into_all_shards),
        TIER_TEST(a_head_is_written_on_its_first_use),
        TIER_TEST(a_file_that_cannot_be_used_leaves_the_memory_tier),
        TIER_TEST(a_released_disk_takes_no_queued_object),
        TIER_TEST(a_release_has_a_deadline),
        TIER_TEST(a_run_without_the_disk_empties_it),
        TIER_TEST(a_run_with_no_disk_or_another_one_empties_it),
        TIER_TEST(an_inspection_reads_only_the_first_record),
        TIER_TEST(format_1_starts_empty),
        TIER_TEST(format_2_opens),
    };
    log_configure(LOG_ERROR, false, STDERR_FILENO);
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
