// Any bytes as what a producer sent, as a batch whose length and CRC are right, and as a range of
// the disk: what is read lies in what was given, records that are copied read the same, and a walk
// gets to its end and leaves nothing out.
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash/crc32c.h"
#include "storage/record/batch_builder.h"
#include "storage/record/batch_walk.h"
#include "tests/fuzz/fuzz.h"

#define ROOM_SIZE (16u << 10)

static struct compressor *compressor;

static void read_produced(struct span bytes)
{
    struct cursor cursor = cursor_of(bytes);
    struct batch batch;
    enum batch_verdict verdict;
    size_t size = 0;
    while ((verdict = batch_read_produced(&cursor, &batch)) == BATCH_OK) {
        CHECK(batch.bytes.data == bytes.data + size && batch.record_count > 0);
        size += batch.bytes.size;
    }
    CHECK(size + cursor_left(&cursor) == bytes.size);
    CHECK(batch_verdict_text(verdict));
}

static bool equal(struct span one, struct span other)
{
    return !one.data == !other.data && one.size == other.size &&
           (one.size == 0 || memcmp(one.data, other.data, one.size) == 0);
}

// Reads two batches side by side.
static void check_same(const struct batch *batch, uint8_t *room, struct span copy)
{
    struct cursor cursor = cursor_of(copy);
    struct batch other;
    struct record_reader readers[2];
    struct record records[2];
    CHECK(batch_read(&cursor, &other) == BATCH_OK && cursor_left(&cursor) == 0);
    CHECK(record_reader_init(&readers[0], batch, compressor, room, ROOM_SIZE) == ERROR_NONE);
    CHECK(record_reader_init(&readers[1], &other, NULL, NULL, 0) == ERROR_NONE);
    while (record_next(&readers[0], &records[0]) == ERROR_NONE) {
        CHECK(record_next(&readers[1], &records[1]) == ERROR_NONE);
        CHECK(records[0].offset == records[1].offset);
        CHECK(records[0].timestamp_ms == records[1].timestamp_ms);
        CHECK(equal(records[0].key, records[1].key) && equal(records[0].value, records[1].value));
        CHECK(equal(records[0].headers, records[1].headers));
    }
    CHECK(record_next(&readers[1], &records[1]) == ERROR_EMPTY);
}

static void copy_records(const struct batch *batch)
{
    // No copy is larger: ours are the shortest numbers, and a delta of a timestamp is never longer
    // than the one it was read from.
    uint8_t *room = malloc(ROOM_SIZE), *memory = malloc(BATCH_HEADER_SIZE + 2 * ROOM_SIZE);
    CHECK(room && memory);
    struct record_reader reader;
    struct record record;
    struct batch_builder builder;
    struct span copy;
    enum error error = record_reader_init(&reader, batch, compressor, room, ROOM_SIZE);
    batch_builder_init(&builder, batch, memory, BATCH_HEADER_SIZE + 2 * ROOM_SIZE);
    while (!error && !(error = record_next(&reader, &record)))
        if (batch_builder_append(&builder, &record) == ERROR_FULL)
            break; // without a compression the room is no limit
    CHECK(batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &copy) == ERROR_NONE);
    if (error == ERROR_EMPTY)
        check_same(batch, room, copy);
    free(room);
    free(memory);
}

// What a fuzzer does not find by itself: the length and the CRC of a single batch.
static void read_repaired(struct span bytes)
{
    if (bytes.size < BATCH_HEADER_SIZE)
        return;
    uint8_t *repaired = malloc(bytes.size);
    CHECK(repaired);
    memcpy(repaired, bytes.data, bytes.size);
    store_be32(repaired + 8, (uint32_t)bytes.size - 12);
    repaired[16] = 2;
    store_be32(repaired + 17, crc32c(0, span_of(repaired + 21, bytes.size - 21)));
    struct cursor cursor = cursor_of(span_of(repaired, bytes.size));
    struct batch batch;
    CHECK(batch_read(&cursor, &batch) == BATCH_OK);
    copy_records(&batch);
    batch_stamp(repaired, 1234567890123, 5);
    batch_stamp_append_time(repaired, 1700000000000);
    cursor = cursor_of(span_of(repaired, bytes.size));
    CHECK(batch_read(&cursor, &batch) == BATCH_OK && batch.max_timestamp_ms == 1700000000000);
    copy_records(&batch);
    free(repaired);
}

static void walk(struct span bytes, bool more)
{
    struct batch_walk walk = {.range = bytes, .batch_size_max = 10000, .more = more};
    size_t at = 0;
    enum batch_walk_step step;
    while ((step = batch_walk_next(&walk)) == BATCH_WALK_FOUND || step == BATCH_WALK_ROT) {
        struct span found = step == BATCH_WALK_FOUND ? walk.batch.bytes : walk.rot;
        CHECK(found.size > 0 && found.data + found.size == bytes.data + walk.at);
        for (; bytes.data + at < found.data; at++)
            CHECK(bytes.data[at] == 0); // nothing else is skipped
        CHECK(bytes.data + at == found.data);
        at = walk.at;
    }
    CHECK(step == BATCH_WALK_CUT ? more && walk.at < bytes.size : walk.at == bytes.size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (!compressor)
        CHECK(compressor_create(&compressor) == ERROR_NONE);
    struct span bytes = span_of(data, size);
    read_produced(bytes);
    read_repaired(bytes);
    walk(bytes, false);
    walk(bytes, true);
    return 0;
}
