// Keeps the list of pattern purges on the disk, as one record that each change replaces. The record
// is newer than all records that it applies to, so it is recycled after them.
//
// A purge sets PURGE_MARK_PATTERN at once, and the tier's thread writes the list later. A list that
// is older than that mark is incomplete. The disk then starts empty.
#include <stdlib.h>

#include "base/bytes/cursor.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "dataplane/cache/purge_priv.h"

#define LIST_MAGIC UINT64_C(0x3173656772757057)
// A start spends at most about this long on compiling the list.
#define COMPILE_TIME_NS (UINT64_C(5) * NANOSECONDS_PER_SECOND)

// The record is a header, and then each entry followed by its text.
struct list_header {
    uint64_t magic;
    uint64_t forgotten_position;
};

struct list_entry {
    uint64_t position;
    uint32_t text_size;
    uint32_t soft;
};

#define LIST_BYTES_MAX                                                             \
    (sizeof(struct list_header) + CACHE_PATTERNS_MAX * sizeof(struct list_entry) + \
     PURGE_TEXT_BYTES_MAX)

_Static_assert(LIST_BYTES_MAX <= CACHE_DISK_PAYLOAD_MAX, "the list fits into one record");

static const struct cache_disk_id list_id = {0};

static struct span encode_list(const struct purge_patterns *patterns, uint64_t floor, uint8_t *out)
{
    const struct list_header header = {LIST_MAGIC, patterns->forgotten.position};
    uint8_t *at = mempcpy(out, &header, sizeof(header));
    for (uint32_t i = 0; i < patterns->count; i++) {
        const struct purge_pattern *pattern = patterns->list[i];
        const struct list_entry entry = {pattern->moment.position, (uint32_t)pattern->text_size,
                                         pattern->soft};
        if (entry.position > floor)
            at = mempcpy(mempcpy(at, &entry, sizeof(entry)), pattern->text, entry.text_size);
    }
    return span_of(out, (size_t)(at - out));
}

// After a failure, the next step tries again. The lock orders the record with the marks of purges.
static void save_list(struct purge_table *table)
{
    struct purge_patterns *patterns = table->patterns;
    uint8_t *buffer = malloc(LIST_BYTES_MAX);
    if (!buffer)
        return;
    CHECK(pthread_mutex_lock(&table->lock) == 0);
    struct span payload = encode_list(patterns, cache_disk_floor(table->disk), buffer);
    if (cache_disk_append(table->disk, &payload, 1, &patterns->saving) == ERROR_NONE) {
        cache_disk_publish(table->disk, list_id, patterns->saving);
        cache_disk_mark(table->disk, PURGE_MARK_COMMIT, 0);
        patterns->saving_change = cache_disk_changes(table->disk);
        patterns->saving_after = patterns->unsaved_after;
        patterns->unsaved_after = UINT64_MAX;
    }
    CHECK(pthread_mutex_unlock(&table->lock) == 0);
    free(buffer);
}

void purge_disk_step(struct cache_store *store)
{
    struct purge_patterns *patterns = store->purges.patterns;
    struct cache_disk *disk = store->purges.disk;
    if (!cache_disk_is_in_service(disk))
        return;
    if (patterns->saving_after != UINT64_MAX && cache_disk_is_written(disk, patterns->saving) &&
        cache_disk_durable(disk) >= patterns->saving_change)
        patterns->saving_after = UINT64_MAX;
    if (patterns->saving_after == UINT64_MAX && patterns->unsaved_after != UINT64_MAX)
        save_list(&store->purges);
    // A mark ends with the records before it, so it is renewed before they are recycled.
    if (patterns->is_clustered && patterns->clustered_position <= cache_disk_rewrite_below(disk)) {
        patterns->clustered_position = cache_disk_head(disk);
        cache_disk_mark(disk, PURGE_MARK_CLUSTERED, 0);
    }
}

uint64_t purge_disk_durable(const struct cache_store *store)
{
    // save_list() moves the number from the first field to the second.
    uint64_t limit = store->purges.patterns->unsaved_after;
    limit = min_u64(limit, store->purges.patterns->saving_after);
    return min_u64(limit, cache_disk_durable(store->purges.disk));
}

static bool take(struct cursor *cursor, void *out, size_t size)
{
    const uint8_t *bytes = cursor_take(cursor, size);
    if (bytes)
        memcpy(out, bytes, size);
    return bytes;
}

static bool decode_list(struct cache_store *store, struct span payload)
{
    struct purge_patterns *patterns = store->purges.patterns;
    struct cursor cursor = cursor_of(payload);
    struct list_header header;
    if (!take(&cursor, &header, sizeof(header)) || header.magic != LIST_MAGIC)
        return false;
    patterns->position = patterns->forgotten.position = header.forgotten_position;
    uint64_t deadline_ns = clock_monotonic_ns() + COMPILE_TIME_NS;
    while (cursor_left(&cursor) > 0) {
        struct list_entry entry;
        if (!take(&cursor, &entry, sizeof(entry)) || clock_monotonic_ns() > deadline_ns)
            return false;
        struct span text = span_of(cursor_take(&cursor, entry.text_size), entry.text_size);
        struct purge_pattern *pattern;
        error_buffer errbuf;
        if (!text.data || purge_pattern_create(text, entry.soft, &pattern, errbuf))
            return false;
        pattern->moment.position = entry.position;
        purge_patterns_add(store, pattern);
    }
    return true;
}

struct list_read {
    struct cache_store *store;
    bool is_done, is_valid;
};

static void list_was_read(void *context, enum error error, struct span payload)
{
    struct list_read *read = context;
    read->is_done = true;
    read->is_valid = !error && decode_list(read->store, payload);
}

static bool load_list(struct cache_store *store)
{
    struct cache_disk *disk = store->purges.disk;
    struct cache_disk_id id = list_id;
    struct cache_disk_extent extent;
    struct ring *ring;
    error_buffer errbuf;
    if (!cache_disk_find(disk, &id, UINT64_MAX, &extent) ||
        cache_disk_is_marked(disk, PURGE_MARK_PATTERN, 0, extent) ||
        ring_create(&(struct ring_options){.submissions = 16, .completions = 64}, &ring, errbuf))
        return false;
    struct list_read read = {.store = store};
    struct cache_disk_reader *reader = cache_disk_reader_create(disk, ring, NULL);
    if (reader && cache_disk_read(reader, extent, clock_monotonic_ns(), list_was_read, &read)) {
        while (!read.is_done) {
            ring_turn(ring, NANOSECONDS_PER_MILLISECOND);
            cache_disk_reader_expire(reader, clock_monotonic_ns());
        }
    }
    cache_disk_reader_destroy(reader);
    ring_destroy(ring);
    return read.is_valid;
}

void purge_disk_load(struct cache_store *store)
{
    struct cache_disk *disk = store->purges.disk;
    cache_set_clustered(store, cache_disk_has_marks(disk, PURGE_MARK_CLUSTERED));
    if (!cache_disk_has_marks(disk, PURGE_MARK_PATTERN) || load_list(store))
        return;
    log_warning("cache: the pattern purges could not be restored, so the disk tier starts empty");
    cache_disk_clear(disk);
}

void cache_set_clustered(struct cache_store *store, bool is_clustered)
{
    store->purges.patterns->is_clustered = is_clustered;
}

bool cache_is_clustered(const struct cache_store *store)
{
    return store->purges.patterns->is_clustered;
}
