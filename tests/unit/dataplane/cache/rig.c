#include "tests/unit/dataplane/cache/rig.h"

#include "base/hash/random.h"

// A prime, so that bytes from a wrong offset or version are noticed.
#define PATTERN_SIZE 100003U

struct rig rig;
static uint8_t pattern[PATTERN_SIZE];

static void count_wake(void *context)
{
    ++*(uint32_t *)context;
}

static void create(uint64_t memory, enum cache_policy_kind policy, uint32_t threads)
{
    const struct cache_store_options options = {
        .memory = memory, .policy = policy, .seed = {1, 2}, .threads = threads};
    rig = (struct rig){0};
    assert_int_equal(cache_store_create(&options, &rig.store), ERROR_NONE);
    rig.a = cache_thread_attach(rig.store, count_wake, &rig.wakes_a);
    rig.b = cache_thread_attach(rig.store, count_wake, &rig.wakes_b);
}

int rig_set_up(void **state)
{
    struct random random = random_from_seed(1);
    for (uint32_t i = 0; i < PATTERN_SIZE; i++)
        pattern[i] = (uint8_t)random_next(&random);
    create(8 * MIB, CACHE_POLICY_S3_FIFO, 2);
    return 0;
}

int rig_tear_down(void **state)
{
    cache_purge(rig.store, &(struct cache_purge){.kind = CACHE_PURGE_ALL});
    for (uint64_t cursor = 0; cache_store_scan(rig.store, &cursor, NULL, NULL);)
        ;
    struct cache_store_stats stats = rig_stats();
    assert_int_equal(stats.objects + stats.markers, 0);
    assert_int_equal(stats.filling_bytes + stats.pinned_bytes, 0);
    assert_int_equal(stats.used_bytes, stats.index_bytes);
    cache_thread_detach(rig.a);
    cache_thread_detach(rig.b);
    cache_store_destroy(rig.store);
    return 0;
}

void rig_recreate(uint64_t memory, enum cache_policy_kind policy, uint32_t threads)
{
    rig_tear_down(NULL);
    create(memory, policy, threads);
}

void rig_ready(struct cache_waiter *waiter)
{
    rig.readies++;
}

struct cache_store_stats rig_stats(void)
{
    struct cache_store_stats stats;
    cache_thread_poll(rig.a);
    cache_thread_poll(rig.b);
    cache_thread_flush(rig.a);
    cache_thread_flush(rig.b);
    for (int pass = 0; pass < 2; pass++) // a shard may return loans to one that comes before it
        cache_store_stats(rig.store, &stats);
    return stats;
}

struct cache_key rig_key(const char *text)
{
    size_t host_at = strcspn(text, "/") + 2;
    struct cache_key key = {
        .text = span_of_string(text),
        .host_at = (uint8_t)host_at,
        .target_at = (uint16_t)(host_at + strcspn(text + host_at, "/")),
        .target_end = (uint16_t)strcspn(text, "|"),
    };
    cache_key_hash(rig.store, &key);
    return key;
}

static bool selects(void *context, struct span variant)
{
    return span_equal(span_of_string(context), variant);
}

struct cache_query rig_query(const char *key, const char *variant)
{
    return (struct cache_query){rig_key(key), selects, (void *)variant};
}

struct span rig_bytes(uint64_t version, uint64_t offset, uint64_t size)
{
    uint64_t at = (version * 7919 + offset) % PATTERN_SIZE;
    return span_of(pattern + at, size < PATTERN_SIZE - at ? size : PATTERN_SIZE - at);
}

bool rig_bytes_match(uint64_t version, uint64_t offset, struct span bytes)
{
    for (size_t at = 0; at < bytes.size;) {
        struct span expected = rig_bytes(version, offset + at, bytes.size - at);
        if (memcmp(expected.data, bytes.data + at, expected.size) != 0)
            return false;
        at += expected.size;
    }
    return true;
}

struct cache_content rig_content(const struct response *response)
{
    return (struct cache_content){
        .meta = span_of(&response->version, sizeof(response->version)),
        .variant = span_of_string(response->variant),
        .tags = span_of_string(response->tags),
        .head = span_of_string(response->head),
    };
}

uint64_t rig_version(const struct cache_object *object)
{
    return *(const uint64_t *)cache_object_meta(object).data;
}

struct cache_object *rig_begin(struct cache_fetch *fetch, const struct response *response)
{
    const struct cache_key key = rig_key(response->key);
    const struct cache_content content = rig_content(response);
    const struct cache_fill fill = {
        .size = response->size_unknown ? CACHE_SIZE_UNKNOWN : response->size,
        .size_max = response->size_max ? response->size_max : UINT64_MAX,
        .partial = response->total != 0,
        .first = response->first,
        .total = response->total,
        .combine = response->combine,
        .representation = response->representation,
    };
    fetch->waiter.ready = rig_ready;
    if (!fetch->shard)
        cache_fetch_start(rig.a, fetch, &key);
    struct cache_object *object = NULL;
    assert_int_equal(cache_fill_begin(rig.a, fetch, &content, &fill, &object), ERROR_NONE);
    return object;
}

uint64_t rig_append(struct cache_fetch *fetch, uint64_t version, uint64_t offset, uint64_t end)
{
    while (offset < end) {
        struct span bytes = rig_bytes(version, offset, end - offset);
        size_t taken = cache_fill_append(rig.a, fetch, bytes);
        offset += taken;
        if (taken < bytes.size)
            break;
    }
    return offset;
}

void rig_complete(struct cache_fetch *fetch, struct cache_object *object,
                  const struct response *response)
{
    uint64_t end = response->first + response->size;
    assert_int_equal(rig_append(fetch, response->version, response->first, end), end);
    assert_true(cache_fill_finish(rig.a, fetch));
    cache_fetch_end(rig.a, fetch, 0);
    cache_object_release(rig.a, object);
}

void rig_put(const struct response *response)
{
    struct cache_fetch fetch = {0};
    rig_complete(&fetch, rig_begin(&fetch, response), response);
}

struct cache_object *rig_lookup(const char *key, const char *variant)
{
    const struct cache_query query = rig_query(key, variant);
    bool other_variants;
    return cache_lookup(rig.b, &query, &other_variants);
}

uint64_t rig_find(const char *key, const char *variant)
{
    struct cache_object *object = rig_lookup(key, variant);
    if (!object)
        return 0;
    uint64_t version = rig_version(object);
    if (!cache_object_is_filling(object) && !cache_object_is(object, CACHE_OBJECT_PARTIAL))
        assert_int_equal(rig_read(object, version, 0, CACHE_SIZE_UNKNOWN), CACHE_READ_END);
    cache_object_release(rig.b, object);
    cache_thread_poll(rig.b);
    return version;
}

enum cache_read rig_drain(struct cache_reader *reader, uint64_t version)
{
    struct span bytes;
    enum cache_read result;
    while ((result = cache_reader_next(rig.b, reader, 50000, &bytes)) == CACHE_READ_DATA) {
        assert_in_range(bytes.size, 1, 50000);
        assert_true(rig_bytes_match(version, reader->position - bytes.size, bytes));
        cache_reader_release(rig.b, reader, bytes.size);
    }
    return result;
}

enum cache_read rig_read(struct cache_object *object, uint64_t version, uint64_t first,
                         uint64_t end)
{
    struct cache_reader reader = {.waiter.ready = rig_ready};
    assert_true(cache_reader_open(rig.b, &reader, object, first, end));
    enum cache_read result = rig_drain(&reader, version);
    if (result == CACHE_READ_END)
        assert_int_equal(reader.position,
                         end == CACHE_SIZE_UNKNOWN ? cache_object_size(object) : end);
    cache_reader_close(rig.b, &reader);
    return result;
}
