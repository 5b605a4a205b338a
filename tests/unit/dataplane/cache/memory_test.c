// The cap, the overhead, fragmentation and eviction.
#include <stdio.h>
#include <sys/mman.h>

#include "base/hash/random.h"
#include "dataplane/cache/store_priv.h"
#include "tests/unit/dataplane/cache/rig.h"

static const char *key_of(uint64_t number)
{
    static char key[64];
    (void)snprintf(key, sizeof(key), "http://example.com/%010llu", (unsigned long long)number);
    return key;
}

static void put(uint64_t number, uint64_t size)
{
    rig_put(&(struct response){
        .key = key_of(number), .version = number, .size = size, .size_unknown = number % 3 == 0});
}

static void add_size(void *context, const struct cache_object *object)
{
    *(uint64_t *)context += cache_object_size(object);
}

static uint64_t body_bytes(void)
{
    uint64_t bytes = 0;
    for (uint64_t cursor = 0; cache_store_scan(rig.store, &cursor, add_size, &bytes);)
        ;
    return bytes;
}

// Each phase writes twice the cap. Hits on recent objects make some outlive their neighbours.
static void memory_stays_useful_when_the_mix_of_sizes_changes(void **state)
{
    static const struct {
        uint32_t bits_min, bits_max; // of a size
        uint64_t percent_min;        // of the cap that holds bodies afterwards
    } phases[] = {{7, 19, 85}, {10, 10, 80}, {18, 18, 80}, {9, 14, 85}, {7, 19, 85}};
    for (uint32_t policy = 0; policy < CACHE_POLICY_KINDS; policy++) {
        rig_recreate(16 * MIB, policy, 2);
        struct random random = random_from_seed(policy);
        uint64_t number = 0;
        for (size_t i = 0; i < COUNT(phases); i++) {
            for (uint64_t written = 0; written < 32 * MIB;) {
                uint64_t bits = phases[i].bits_min +
                                random_below(&random, phases[i].bits_max - phases[i].bits_min + 1);
                uint64_t size = (UINT64_C(1) << bits) + random_below(&random, UINT64_C(1) << bits);
                put(++number, size);
                written += size;
                if (random_below(&random, 4) == 0)
                    assert_int_equal(rig_find(key_of(number), NULL), number);
            }
            assert_in_range(body_bytes() * 100 / (16 * MIB), phases[i].percent_min, 99);
        }
        struct cache_store_stats stats = rig_stats();
        assert_int_equal(stats.stored, number);
        assert_int_equal(stats.evicted + stats.objects, number);
        assert_int_equal(stats.allocation_failures + stats.pinned_bytes, 0);
    }
}

static uint64_t count_extents(uint64_t number)
{
    struct cache_object *object = rig_lookup(key_of(number), NULL);
    struct cache_reader reader = {0};
    struct span bytes;
    uint64_t count = 0;
    assert_true(cache_reader_open(rig.b, &reader, object, 0, CACHE_SIZE_UNKNOWN));
    while (cache_reader_next(rig.b, &reader, SIZE_MAX, &bytes) == CACHE_READ_DATA)
        count++;
    cache_reader_close(rig.b, &reader);
    cache_object_release(rig.b, object);
    return count;
}

static void extents_stay_large_among_long_lived_small_objects(void **state)
{
    rig_recreate(32 * MIB, CACHE_POLICY_S3_FIFO, 2);
    struct random random = random_from_seed(1);
    uint64_t bytes = 0;
    uint64_t extents = 1;
    for (uint32_t i = 0; i < 100000; i++) {
        uint64_t number = 1 + random_below(&random, UINT64_C(2) << random_below(&random, 17));
        struct cache_object *object = rig_lookup(key_of(number), NULL);
        cache_object_release(rig.b, object);
        cache_thread_poll(rig.b);
        if (object)
            continue;
        put(number, number % 50 ? 200 + number * 7919 % 8000 : 300 * KIB);
        if (number % 50 == 0 && i > 50000) {
            bytes += 300 * KIB;
            extents += count_extents(number);
        }
    }
    assert_in_range(bytes / extents, 16 * KIB, 256 * KIB);
}

// The key has 29 bytes and the metadata 8. The rest of the 200 bytes is for larger metadata.
static void a_full_store_spends_little_on_each_object(void **state)
{
    rig_recreate(32 * MIB, CACHE_POLICY_S3_FIFO, 2);
    for (uint64_t number = 1; number <= 60000; number++)
        rig_put(&(struct response){.key = key_of(number), .size = KIB});
    assert_in_range(32 * MIB / rig_stats().objects - KIB, 100, 200 - 32);
}

static void memory_is_touched_only_as_it_fills(void **state)
{
    rig_recreate(256 * MIB, CACHE_POLICY_S3_FIFO, 2);
    for (uint64_t number = 1; number <= 100; number++)
        put(number, 10 * KIB);
    static unsigned char pages[256 * MIB / 4096];
    assert_int_equal(mincore(rig.store, 256 * MIB, pages), 0);
    uint64_t resident = 0;
    for (size_t i = 0; i < COUNT(pages); i++)
        resident += (pages[i] & 1) ? 4096 : 0;
    assert_in_range(resident, 1, 16 * MIB);
}

static void hits_protect_objects_from_a_scan(void **state)
{
    for (uint64_t number = 1; number <= 100; number++) {
        put(number, 10 * KIB);
        for (int hit = 0; hit < 3; hit++)
            rig_find(key_of(number), NULL);
    }
    for (uint64_t number = 1000; number < 4000; number++)
        put(number, 10 * KIB);
    for (uint64_t number = 1; number <= 100; number++)
        assert_int_equal(rig_find(key_of(number), NULL), number);
    assert_int_equal(rig_find(key_of(1000), NULL), 0);
}

static void an_object_that_is_being_read_is_not_evicted(void **state)
{
    for (uint32_t policy = 0; policy < CACHE_POLICY_KINDS; policy++) {
        rig_recreate(8 * MIB, policy, 2);
        put(1, 3 * MIB);
        struct cache_object *object = rig_lookup(key_of(1), NULL);
        for (uint64_t number = 2; number < 300; number++) {
            put(number, 100 * KIB);
            assert_int_equal(rig_find(key_of(number), NULL), number);
        }
        assert_int_equal(rig_find(key_of(1), NULL), 1);
        assert_int_equal(rig_stats().pinned_bytes, 0);
        cache_object_release(rig.b, object);
    }
}

static void unfinished_fills_leave_space_for_small_objects(void **state)
{
    struct cache_fetch fetches[4] = {0};
    char keys[COUNT(fetches)][64];
    for (size_t i = 0; i < COUNT(fetches); i++) {
        (void)snprintf(keys[i], sizeof(keys[i]), "http://example.com/large/%zu", i);
        const struct response response = {.key = keys[i], .size = 3 * MIB};
        cache_object_release(rig.a, rig_begin(&fetches[i], &response));
        rig_append(&fetches[i], 0, 0, 2 * MIB + 500 * KIB);
    }
    assert_int_equal(rig_stats().streamed, 3);
    for (uint64_t number = 1; number <= 100; number++)
        put(number, 10 * KIB);
    assert_int_equal(rig_stats().objects, 101);
    for (size_t i = 0; i < COUNT(fetches); i++)
        cache_fetch_end(rig.a, &fetches[i], 0);
}

// Stores a body, or as much of it as a stream without a reader takes. Returns true if it is kept.
static bool download(uint64_t number, uint64_t size)
{
    const struct response response = {
        .key = key_of(number), .version = number, .size = size, .size_unknown = number % 2};
    struct cache_fetch fetch = {0};
    cache_object_release(rig.a, rig_begin(&fetch, &response));
    bool kept = rig_append(&fetch, number, 0, size) == size &&
                cache_fill_use(&fetch) == CACHE_FILL_KEPT && cache_fill_finish(rig.a, &fetch);
    cache_fetch_end(rig.a, &fetch, 0);
    return kept;
}

static uint64_t count_found(uint64_t last)
{
    uint64_t count = 0;
    for (uint64_t number = 1; number <= last; number++)
        count += rig_find(key_of(number), NULL) == number;
    cache_thread_poll(rig.b);
    return count;
}

static void a_large_body_displaces_only_less_popular_objects(void **state)
{
    for (uint32_t policy = 0; policy < CACHE_POLICY_KINDS; policy++) {
        rig_recreate(8 * MIB, policy, 2);
        for (uint64_t number = 1; number <= 600; number++)
            put(number, 10 * KIB);
        assert_int_equal(count_found(600), 600);
        for (uint64_t number = 1000; number < 1004; number++)
            assert_false(download(number, 3 * MIB));
        assert_in_range(count_found(600), 570, 600);
        uint32_t requests = 1;
        while (!download(2000, 3 * MIB))
            assert_in_range(++requests, 2, 16);
    }
}

static void a_refused_large_body_does_not_hold_the_free_memory(void **state)
{
    for (uint64_t number = 1; number <= 550; number++)
        put(number, 10 * KIB);
    assert_int_equal(count_found(550), 550);
    const struct response response = {.key = key_of(1000), .size = 3 * MIB};
    struct cache_fetch fetch = {0};
    struct cache_reader reader = {0};
    struct cache_object *object = rig_begin(&fetch, &response);
    assert_true(cache_reader_open(rig.a, &reader, object, 0, CACHE_SIZE_UNKNOWN));
    assert_in_range(rig_append(&fetch, 0, 0, response.size), 1, 512 * KIB);
    cache_reader_close(rig.a, &reader);
    cache_object_release(rig.a, object);
    cache_fetch_end(rig.a, &fetch, 0);
}

static void slow_readers_of_large_bodies_leave_a_third_of_the_memory(void **state)
{
    struct cache_reader readers[2] = {0};
    struct cache_object *objects[COUNT(readers)];
    for (uint64_t i = 0; i < COUNT(readers); i++) {
        assert_true(download(i + 1, 2 * MIB));
        objects[i] = rig_lookup(key_of(i + 1), NULL);
        assert_true(cache_reader_open(rig.b, &readers[i], objects[i], 0, CACHE_SIZE_UNKNOWN));
    }
    assert_false(download(3, 2 * MIB));
    assert_false(download(4, 2 * MIB));
    for (size_t i = 0; i < COUNT(readers); i++) {
        cache_reader_close(rig.b, &readers[i]);
        cache_object_release(rig.b, objects[i]);
    }
    assert_true(download(4, 2 * MIB));
}

static void the_smallest_store_works_with_the_most_threads(void **state)
{
    rig_recreate(CACHE_MEMORY_MIN, CACHE_POLICY_W_TINYLFU, CACHE_THREADS_MAX);
    for (uint64_t number = 1; number <= 20; number++) {
        put(number, cache_store_body_max(rig.store));
        assert_int_equal(rig_find(key_of(number), NULL), number);
    }
}

static void bodies_and_ranges_larger_than_a_shard_are_kept(void **state)
{
    rig_recreate(128 * MIB, CACHE_POLICY_S3_FIFO, 65);
    assert_int_equal(rig.store->shard_count, 4);
    for (uint64_t number = 1; number <= 6; number++) {
        put(number, 62 * MIB);
        assert_int_equal(rig_find(key_of(number), NULL), number);
    }
    struct response range = {
        .key = key_of(7), .size = 64 * KIB, .total = 48 * MIB, .representation = 1};
    for (; range.first < range.total; range.first += range.size)
        rig_put(&range);
    struct cache_object *object = rig_lookup(key_of(7), NULL);
    assert_int_equal(rig_read(object, 0, 0, range.total), CACHE_READ_END);
    cache_object_release(rig.b, object);
}

static void a_shard_without_victims_recalls_its_loans(void **state)
{
    rig_recreate(64 * MIB, CACHE_POLICY_S3_FIFO, 65);
    put(1, 30 * MIB);
    struct cache_shard *lender = &rig.store->shards[rig.store->shards[0].stats.objects];
    shard_lock(lender);
    void *memory = memory_allocate(lender, 30 * MIB);
    CHECK(memory); // a failed assertion would keep the lock
    arena_free(&lender->arena, memory);
    shard_unlock(lender);
    assert_int_equal(rig_find(key_of(1), NULL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(memory_stays_useful_when_the_mix_of_sizes_changes),
        RIG_TEST(extents_stay_large_among_long_lived_small_objects),
        RIG_TEST(a_full_store_spends_little_on_each_object),
        RIG_TEST(memory_is_touched_only_as_it_fills),
        RIG_TEST(hits_protect_objects_from_a_scan),
        RIG_TEST(an_object_that_is_being_read_is_not_evicted),
        RIG_TEST(unfinished_fills_leave_space_for_small_objects),
        RIG_TEST(a_large_body_displaces_only_less_popular_objects),
        RIG_TEST(a_refused_large_body_does_not_hold_the_free_memory),
        RIG_TEST(slow_readers_of_large_bodies_leave_a_third_of_the_memory),
        RIG_TEST(the_smallest_store_works_with_the_most_threads),
        RIG_TEST(bodies_and_ranges_larger_than_a_shard_are_kept),
        RIG_TEST(a_shard_without_victims_recalls_its_loans),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
