// A position's record, with integers big-endian:
//
//   key:   version (2 bytes), topic id (16), partition (4), the owner's name
//   value: the next offset (8); a tombstone for offset 0
#include <search.h>
#include <stdlib.h>

#include "base/check.h"
#include "storage/kafka/broker.h"
#include "storage/record/batch_builder.h"
#include "storage/transfer/positions_priv.h"

#define KEY_VERSION     0x5752u // "WR"
#define KEY_FIXED_SIZE  22u
#define BATCH_SIZE      (64u << 10)
#define LOAD_SIZE       (256u << 10)
#define BUSY_RETRY_MS   10u
#define FAILED_RETRY_MS 1000u

#define positions_of(pointer, member) \
    ((struct positions *)((uint8_t *)(pointer) - offsetof(struct positions, member)))

static struct partition *find_partition(const struct positions *positions)
{
    return partitions_find(positions->store->partitions, span_of_string(STORE_OFFSETS_TOPIC), 0);
}

static int compare_keys(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct position_key));
}

struct position *positions_get(struct positions *positions, const struct position_key *key)
{
    struct position **found = tfind(key, &positions->tree, compare_keys);
    if (found)
        return *found;
    struct position *position = calloc(1, sizeof(*position));
    if (!position)
        return NULL;
    position->key = *key;
    if (!tsearch(position, &positions->tree, compare_keys)) {
        free(position);
        return NULL;
    }
    position->next = positions->all;
    positions->all = position;
    return position;
}

void positions_move(struct positions *positions, struct position *position, uint64_t offset,
                    uint64_t due_ms)
{
    position->offset = offset;
    if (!positions->dirty || due_ms < positions->due_ms)
        positions->due_ms = due_ms;
    if (position->dirty)
        return;
    position->dirty = true;
    position->next_dirty = NULL;
    *positions->dirty_end = position;
    positions->dirty_end = &position->next_dirty;
}

void positions_prune(struct positions *positions)
{
    struct position *position;
    for (struct position **link = &positions->all; (position = *link);) {
        bool is_stale =
            !position->used && !position->dirty && !position->in_write &&
            !partitions_find_topic_id(positions->store->partitions, position->key.topic_id);
        if (is_stale && position->stored == 0) {
            *link = position->next;
            tdelete(position, &positions->tree, compare_keys);
            free(position);
            continue;
        }
        if (is_stale)
            positions_move(positions, position, 0, 0);
        link = &position->next;
    }
}

bool position_decode(struct span key, struct span value, struct position_key *decoded,
                     uint64_t *offset)
{
    struct cursor cursor = cursor_of(key);
    uint16_t version = cursor_be16(&cursor);
    const uint8_t *id = cursor_take(&cursor, sizeof(decoded->topic_id));
    *decoded = (struct position_key){.partition = cursor_be32(&cursor)};
    if (!cursor_ok(&cursor) || version != KEY_VERSION ||
        cursor_left(&cursor) >= POSITION_OWNER_SIZE || (value.data && value.size != 8))
        return false;
    memcpy(decoded->topic_id, id, sizeof(decoded->topic_id));
    memcpy(decoded->owner, cursor.at, cursor_left(&cursor));
    *offset = value.data ? load_be64(value.data) : 0;
    return true;
}

static enum error load_batch(struct positions *positions, const struct batch *batch)
{
    struct record_reader reader;
    struct record record;
    if (batch_compression(batch) != COMPRESSION_NONE ||
        record_reader_init(&reader, batch, NULL, NULL, 0))
        return ERROR_NONE;
    while (record_next(&reader, &record) == ERROR_NONE) {
        struct position_key key;
        uint64_t offset;
        if (!position_decode(record.key, record.value, &key, &offset))
            continue;
        struct position *position = positions_get(positions, &key);
        if (!position)
            return ERROR_NO_MEMORY;
        position->offset = position->stored = offset;
    }
    return ERROR_NONE;
}

static void load_ended(struct store_read *read, enum error error)
{
    struct positions *positions = positions_of(read, read);
    positions->reading = false;
    positions->loaded = !error && read->count == 0;
    for (uint32_t i = 0; !error && i < read->count; i++) {
        struct cursor cursor = cursor_of(read->pieces[i]);
        struct batch batch;
        while (!error && batch_read(&cursor, &batch) == BATCH_OK) {
            error = load_batch(positions, &batch);
            if (!error)
                positions->load_offset = (uint64_t)batch_next_offset(&batch);
        }
    }
    positions->load_error = error;
    partition_read_end(read);
}

enum error positions_load(struct positions *positions)
{
    struct partition *partition = find_partition(positions);
    positions->loaded |= !partition;
    while (!positions->loaded && !positions->reading && !positions->load_error) {
        enum error error;
        uint64_t first = partition_offsets(partition).first;
        if (positions->load_offset < first)
            positions->load_offset = first;
        positions->reading = true;
        if (partition_read(positions->store->partitions, partition, positions->load_offset,
                           LOAD_SIZE, &positions->read, &error))
            load_ended(&positions->read, error);
    }
    enum error error = positions->load_error;
    positions->load_error = ERROR_NONE;
    return error;
}

static void write_ended(struct store_append *append, enum error error)
{
    struct positions *positions = positions_of(append, append);
    struct position *position;
    positions->busy = false;
    positions->commits += !error;
    while ((position = positions->written)) {
        positions->written = position->next_written;
        position->in_write = false;
        if (error)
            positions_move(positions, position, position->offset, 0);
        else
            position->stored = position->writing;
    }
}

static void topic_created(struct store_waiter *waiter, enum error error)
{
    positions_of(waiter, created)->busy = false;
}

static enum error add_record(struct batch_builder *builder, const struct position *position)
{
    uint8_t key[KEY_FIXED_SIZE + POSITION_OWNER_SIZE], value[8];
    size_t owner_size = strlen(position->key.owner);
    store_be16(key, KEY_VERSION);
    memcpy(key + 2, position->key.topic_id, sizeof(position->key.topic_id));
    store_be32(key + 18, position->key.partition);
    memcpy(key + KEY_FIXED_SIZE, position->key.owner, owner_size);
    store_be32(value, (uint32_t)(position->offset >> 32));
    store_be32(value + 4, (uint32_t)position->offset);
    const struct record record = {
        .offset = builder->batch.record_count,
        .timestamp_ms = builder->batch.base_timestamp_ms,
        .key = span_of(key, KEY_FIXED_SIZE + owner_size),
        .value = position->offset ? span_of(value, sizeof(value)) : span_of(NULL, 0),
    };
    return batch_builder_append(builder, &record);
}

// Appends as many dirty positions as fit into one batch.
static enum error write_dirty(struct positions *positions, struct partition *partition,
                              uint64_t now_ms)
{
    uint8_t memory[BATCH_SIZE];
    struct batch batch = batch_new((int64_t)now_ms);
    struct batch_builder builder;
    struct position *position;
    struct span bytes;
    batch_builder_init(&builder, &batch, memory, sizeof(memory));
    while ((position = positions->dirty) && !add_record(&builder, position)) {
        positions->dirty = position->next_dirty;
        position->dirty = false;
        position->in_write = true;
        position->writing = position->offset;
        position->next_written = positions->written;
        positions->written = position;
    }
    if (!positions->dirty)
        positions->dirty_end = &positions->dirty;
    CHECK(!batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &bytes));
    struct cursor cursor = cursor_of(bytes);
    CHECK(batch_read(&cursor, &batch) == BATCH_OK);
    enum error error = store_append(positions->store, partition, &batch, &positions->append);
    if (error)
        write_ended(&positions->append, error);
    return error;
}

uint64_t positions_turn(struct positions *positions, uint64_t now_ms)
{
    if (!positions->dirty || positions->busy)
        return UINT64_MAX;
    uint64_t due_ms = MAX(positions->due_ms, positions->retry_ms);
    if (now_ms < due_ms)
        return due_ms;
    struct partition *partition = find_partition(positions);
    const struct store_topic topic = broker_offsets_topic();
    enum error error = partition
                           ? write_dirty(positions, partition, now_ms)
                           : store_create_topic(positions->store, &topic, &positions->created);
    positions->busy = !error;
    if (!error)
        return UINT64_MAX;
    positions->retry_ms = now_ms + (error == ERROR_FULL ? BUSY_RETRY_MS : FAILED_RETRY_MS);
    return positions->retry_ms;
}

void positions_init(struct positions *positions, struct store *store)
{
    *positions = (struct positions){.store = store,
                                    .dirty_end = &positions->dirty,
                                    .append.done = write_ended,
                                    .created.done = topic_created,
                                    .read.done = load_ended};
}

void positions_fini(struct positions *positions)
{
    tdestroy(positions->tree, free);
}
