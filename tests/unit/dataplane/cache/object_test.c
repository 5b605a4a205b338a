// Finished objects: their fields, variants, new heads, ranges, and inspection.
#include <stdio.h>

#include "base/hash/random.h"
#include "tests/unit/dataplane/cache/rig.h"

#define KEY "http://example.com/a"

static void assert_text(struct span span, const char *text)
{
    assert_true(span_equal(span, span_of_string(text)));
}

static void an_object_returns_what_was_stored(void **state)
{
    static const uint64_t sizes[] = {0, 1, 4096, 4097, 16384, 16385, 300000, 2 * MIB};
    for (uint64_t i = 0; i < 2 * COUNT(sizes); i++) {
        uint64_t size = sizes[i / 2];
        rig_put(&(struct response){.key = KEY,
                                   .variant = "gzip",
                                   .tags = "x y",
                                   .head = "Etag: 1",
                                   .version = i + 1,
                                   .size = size,
                                   .size_unknown = i % 2});
        assert_int_equal(rig_find(KEY, "gzip"), i + 1);
        struct cache_object *object = rig_lookup(KEY, "gzip");
        assert_text(cache_object_key(object).text, KEY);
        assert_text(cache_object_variant(object), "gzip");
        assert_text(cache_object_tags(object), "x y");
        assert_text(cache_object_head(object), "Etag: 1");
        assert_int_equal(cache_object_size(object), size);
        assert_int_equal(cache_object_run_end(object, 0), size);
        struct span body;
        assert_int_equal(cache_object_inline_body(object, &body), size <= 16384);
        assert_int_equal(rig_read(object, i + 1, size / 3, size / 2), CACHE_READ_END);
        struct cache_store_stats stats = rig_stats();
        assert_int_equal(stats.objects, 1);
        assert_int_equal(stats.used_bytes - stats.index_bytes, cache_object_memory(object));
        assert_in_range(cache_object_memory(object), size, size + size / 1000 + 520);
        cache_object_release(rig.b, object);
    }
}

static void keys_with_equal_hashes_stay_apart(void **state)
{
    rig_put(&(struct response){.key = KEY, .version = 1});
    struct cache_query query = rig_query("http://example.com/b", NULL);
    query.key.hash = rig_key(KEY).hash;
    bool other_variants;
    assert_null(cache_lookup(rig.b, &query, &other_variants));
    assert_false(other_variants);
    assert_int_equal(cache_invalidate(rig.a, &query.key), 0);
}

static void variants_replace_only_their_own_kind(void **state)
{
    static const struct {
        const char *stored;
        uint64_t en, de, objects; // afterwards; the version is the row's number
    } steps[] = {
        {"en", 1, 0, 1}, {"de", 1, 2, 2}, {"en", 3, 2, 2}, {NULL, 4, 4, 1}, {"de", 0, 5, 1},
    };
    for (uint64_t i = 0; i < COUNT(steps); i++) {
        rig_put(&(struct response){
            .key = KEY, .variant = steps[i].stored, .version = i + 1, .size = 10});
        assert_int_equal(rig_find(KEY, "en"), steps[i].en);
        assert_int_equal(rig_find(KEY, "de"), steps[i].de);
        assert_int_equal(rig_stats().objects, steps[i].objects);
    }
    const struct cache_query query = rig_query(KEY, "en");
    bool other_variants;
    assert_null(cache_lookup(rig.b, &query, &other_variants));
    assert_true(other_variants);
}

static void a_key_keeps_its_newest_variants(void **state)
{
    char variant[16];
    for (uint32_t i = 1; i <= CACHE_VARIANTS_MAX + 2; i++) {
        (void)snprintf(variant, sizeof(variant), "%u", i);
        rig_put(&(struct response){.key = KEY, .variant = variant, .version = i});
    }
    assert_int_equal(rig_stats().objects, CACHE_VARIANTS_MAX);
    assert_int_equal(rig_find(KEY, "2"), 0);
    assert_int_equal(rig_find(KEY, "3"), 3);
}

static struct cache_object *update(struct cache_object *old, const char *head)
{
    const struct cache_key key = rig_key(KEY);
    const struct response response = {.head = head, .version = rig_version(old)};
    const struct cache_content content = rig_content(&response);
    struct cache_fetch fetch = {0};
    struct cache_object *object = NULL;
    cache_fetch_start(rig.b, &fetch, &key);
    assert_int_equal(cache_fetch_update(rig.b, &fetch, old, &content, &object), ERROR_NONE);
    cache_fetch_end(rig.b, &fetch, 0);
    return object;
}

static void a_new_head_keeps_the_body(void **state)
{
    for (uint64_t size = 100; size <= 1000000; size *= 100) {
        rig_put(&(struct response){.key = KEY, .head = "old", .version = 1, .size = size});
        struct cache_object *old = rig_lookup(KEY, NULL);
        uint64_t before = rig_stats().used_bytes;
        struct cache_object *object = update(old, "a longer head");
        assert_in_range(rig_stats().used_bytes - before, 1, 11000);
        assert_text(cache_object_head(old), "old");
        assert_int_equal(rig_read(old, 1, 0, size), CACHE_READ_END);
        assert_int_equal(cache_object_hits(object), cache_object_hits(old));
        cache_object_release(rig.b, old);
        assert_int_equal(rig_stats().objects, 1);
        assert_ptr_equal(rig_lookup(KEY, NULL), object);
        assert_int_equal(rig_read(object, 1, 0, size), CACHE_READ_END);
        cache_object_release(rig.b, object);
        cache_object_release(rig.b, object);
    }
}

static void a_new_head_does_not_bring_back_a_replaced_body(void **state)
{
    rig_put(&(struct response){.key = KEY, .version = 1, .size = 100000});
    struct cache_object *old = rig_lookup(KEY, NULL);
    rig_put(&(struct response){.key = KEY, .version = 2, .size = 10});
    struct cache_object *object = update(old, "new");
    cache_object_release(rig.b, old);
    assert_int_equal(rig_find(KEY, NULL), 2);
    assert_int_equal(rig_read(object, 1, 0, 100000), CACHE_READ_END);
    cache_object_release(rig.b, object);
}

static void a_removed_object_lives_until_its_last_reference(void **state)
{
    rig_put(&(struct response){.key = KEY, .version = 1, .size = 100000});
    struct cache_object *object = rig_lookup(KEY, NULL);
    assert_ptr_equal(rig_lookup(KEY, NULL), object);
    cache_object_acquire(object);
    cache_object_remove(rig.a, object);
    cache_object_remove(rig.a, object);
    assert_null(rig_lookup(KEY, NULL));
    cache_object_release(rig.a, object);
    cache_object_release(rig.b, object);
    assert_int_equal(rig_stats().pinned_bytes, cache_object_memory(object));
    assert_int_equal(cache_object_hits(object), 2);
    assert_int_equal(rig_read(object, 1, 0, 100000), CACHE_READ_END);
    cache_object_release(rig.b, object);
    assert_int_equal(rig_stats().pinned_bytes, 0);
}

static void hits_do_not_write_to_a_hot_object(void **state)
{
    rig_put(&(struct response){.key = KEY, .version = 1, .size = 100000});
    for (int i = 0; i < 100; i++)
        rig_find(KEY, NULL);
    struct cache_object *object = rig_lookup(KEY, NULL);
    uint64_t counts = object->counts;
    assert_int_equal(rig_find(KEY, NULL), 1);
    assert_int_equal(object->counts, counts);
    cache_object_remove(rig.a, object);
    assert_null(rig_lookup(KEY, NULL));
    cache_thread_flush(rig.b);
    assert_int_equal(cache_object_hits(object), 102);
    cache_object_release(rig.b, object);
}

static void make_hot(const char *variant, uint64_t version)
{
    rig_put(&(struct response){.key = KEY, .variant = variant, .version = version, .size = 100000});
    for (int i = 0; i < 100; i++)
        assert_int_equal(rig_find(KEY, variant), version);
}

static bool a_hit_writes(const char *variant)
{
    struct cache_object *object = rig_lookup(KEY, variant);
    uint64_t counts = object->counts;
    rig_find(KEY, variant);
    bool has_written = object->counts != counts;
    cache_object_release(rig.b, object);
    return has_written;
}

static void a_replaced_hot_object_gives_way_to_its_successor(void **state)
{
    make_hot(NULL, 1);
    struct cache_object *old = rig_lookup(KEY, NULL);
    make_hot(NULL, 2);
    assert_false(a_hit_writes(NULL));
    assert_int_equal(rig_read(old, 1, 0, 100000), CACHE_READ_END);
    cache_object_release(rig.b, old);
}

static void a_hot_object_does_not_give_way_to_another_variant(void **state)
{
    make_hot("gzip", 1);
    make_hot("br", 2);
    assert_true(a_hit_writes("br"));
    assert_false(a_hit_writes("gzip"));
}

// Stores a range of a body of 100000 bytes, and returns the combined object.
static struct cache_object *add_range(uint64_t first, uint64_t end, uint64_t size_max)
{
    struct cache_object *old = rig_lookup(KEY, NULL);
    rig_put(&(struct response){.key = KEY,
                               .version = 1,
                               .first = first,
                               .size = end - first,
                               .total = 100000,
                               .size_max = size_max,
                               .combine = old});
    cache_object_release(rig.b, old);
    return rig_lookup(KEY, NULL);
}

static void ranges_combine_into_the_whole_body(void **state)
{
    static const struct {
        uint64_t first, end;
        uint64_t from_0, from_50000; // the ends of the runs afterwards
        uint32_t parts;
    } steps[] = {
        {50000, 60000, 0, 60000, 1},      {0, 10, 10, 60000, 2},
        {55000, 70000, 10, 70000, 3},     {5, 65000, 70000, 70000, 3},
        {90000, 100000, 70000, 70000, 4}, {70000, 90000, 100000, 100000, 5},
    };
    for (size_t i = 0; i < COUNT(steps); i++) {
        struct cache_object *object = add_range(steps[i].first, steps[i].end, 0);
        assert_true(cache_object_is(object, CACHE_OBJECT_PARTIAL));
        assert_int_equal(cache_object_size(object), 100000);
        assert_int_equal(object->part_count, steps[i].parts);
        assert_int_equal(cache_object_run_end(object, 0), steps[i].from_0);
        assert_int_equal(cache_object_run_end(object, 50000), steps[i].from_50000);
        assert_int_equal(rig_read(object, 1, 50000, steps[i].from_50000), CACHE_READ_END);
        assert_int_equal(rig_read(object, 1, 0, 100000),
                         steps[i].from_0 == 100000 ? CACHE_READ_END : CACHE_READ_FAILED);
        cache_object_release(rig.b, object);
    }
}

static void a_partial_object_drops_its_furthest_ranges_at_a_limit(void **state)
{
    for (uint64_t i = 0; i < CACHE_PARTS_MAX + 10; i++) {
        cache_object_release(rig.b, add_range(i, i + 1, 0));
        cache_thread_poll(rig.b);
    }
    struct cache_object *object = rig_lookup(KEY, NULL);
    assert_false(cache_object_has_range(object, 9, 10));
    assert_int_equal(rig_read(object, 1, 10, CACHE_PARTS_MAX + 10), CACHE_READ_END);
    cache_object_release(rig.b, object);
    object = add_range(0, 100, 1000);
    assert_int_equal(cache_object_run_end(object, 0), 1000);
    cache_object_release(rig.b, object);
}

// Fills begin and end in a random order. In every other round, some are of another representation.
static void concurrent_ranges_accumulate(void **state)
{
    struct random random = random_from_seed(206);
    for (uint32_t round = 0; round < 200; round++) {
        struct response responses[12];
        struct cache_fetch fetches[COUNT(responses)] = {0};
        struct cache_object *objects[COUNT(responses)] = {0};
        const struct cache_key key = rig_key(KEY);
        cache_invalidate(rig.a, &key);
        for (size_t begun = 0, ended = 0; ended < COUNT(responses);) {
            size_t i = random_below(&random, COUNT(responses));
            if (objects[i]) {
                rig_complete(&fetches[i], objects[i], &responses[i]);
                objects[i] = NULL;
                ended++;
            } else if (begun < COUNT(responses)) {
                uint64_t version = round % 2 && begun < 6 ? 2 : 1;
                responses[begun] = (struct response){.key = KEY,
                                                     .version = version,
                                                     .representation = version,
                                                     .first = random_below(&random, 900),
                                                     .size = 1 + random_below(&random, 100),
                                                     .total = 1000};
                objects[begun] = rig_begin(&fetches[begun], &responses[begun]);
                begun++;
            }
        }
        struct cache_object *object = rig_lookup(KEY, NULL);
        for (size_t i = round % 2 ? 6 : 0; i < COUNT(responses); i++)
            assert_int_equal(
                rig_read(object, 1, responses[i].first, responses[i].first + responses[i].size),
                CACHE_READ_END);
        rig_read(object, 1, responses[0].first, 1000); // checks whatever bytes it finds
        cache_object_release(rig.b, object);
        assert_int_equal(rig_stats().objects, 1);
    }
}

static void count_version(void *context, const struct cache_object *object)
{
    ((uint32_t *)context)[rig_version(object)]++;
}

static void inspection_visits_each_object_once_in_every_shard(void **state)
{
    rig_recreate(512 * MIB, CACHE_POLICY_LRU, 8);
    uint32_t visits[2000] = {0};
    char key[64];
    for (uint32_t i = 0; i < COUNT(visits); i++) {
        (void)snprintf(key, sizeof(key), "http://example.com/%u", i / 2);
        rig_put(
            &(struct response){.key = key, .variant = i % 2 ? "a" : "b", .version = i, .size = i});
    }
    for (uint64_t cursor = 0; cache_store_scan(rig.store, &cursor, count_version, visits);)
        ;
    const struct cache_key first = rig_key("http://example.com/0");
    cache_store_visit(rig.store, &first, count_version, visits);
    for (uint32_t i = 0; i < COUNT(visits); i++) {
        assert_int_equal(visits[i], i < 2 ? 2 : 1);
        (void)snprintf(key, sizeof(key), "http://example.com/%u", i / 2);
        assert_int_equal(rig_find(key, i % 2 ? "a" : "b"), i);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(an_object_returns_what_was_stored),
        RIG_TEST(keys_with_equal_hashes_stay_apart),
        RIG_TEST(variants_replace_only_their_own_kind),
        RIG_TEST(a_key_keeps_its_newest_variants),
        RIG_TEST(a_new_head_keeps_the_body),
        RIG_TEST(a_new_head_does_not_bring_back_a_replaced_body),
        RIG_TEST(a_removed_object_lives_until_its_last_reference),
        RIG_TEST(hits_do_not_write_to_a_hot_object),
        RIG_TEST(a_replaced_hot_object_gives_way_to_its_successor),
        RIG_TEST(a_hot_object_does_not_give_way_to_another_variant),
        RIG_TEST(ranges_combine_into_the_whole_body),
        RIG_TEST(a_partial_object_drops_its_furthest_ranges_at_a_limit),
        RIG_TEST(concurrent_ranges_accumulate),
        RIG_TEST(inspection_visits_each_object_once_in_every_shard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
