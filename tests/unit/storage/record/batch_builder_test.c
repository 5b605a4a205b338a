#include "storage/record/batch_builder.h"

#include <stdlib.h>

#include "tests/test.h"
#include "tests/unit/storage/record/samples.h"

static struct compressor *compressor;

static struct batch read_back(struct span bytes)
{
    struct cursor cursor = cursor_of(bytes);
    struct batch batch;
    assert_int_equal(batch_read(&cursor, &batch), BATCH_OK);
    assert_int_equal(cursor_left(&cursor), 0);
    return batch;
}

static void what_was_appended_is_read_back(void **state)
{
    uint8_t headers[64], *end = headers;
    const struct record_header both[] = {{span_of_string("h"), span_of_string("v")},
                                         {span_of_string(""), span_of_string(NULL)}};
    size_t size = 0;
    for (int i = 0; i < 2; i++) {
        end = record_header_write(end, &both[i]);
        size += record_header_size(&both[i]);
    }
    assert_int_equal(end - headers, size);
    const struct record records[] = {
        {.offset = 0,
         .timestamp_ms = 1000,
         .key = span_of_string("k"),
         .value = span_of_string("value")},
        {.offset = 1, .timestamp_ms = 999, .value = span_of_string("")},
        {.offset = 2,
         .timestamp_ms = 5000000000000,
         .key = span_of_string(""),
         .header_count = 2,
         .headers = span_of(headers, size)},
    };
    for (enum compression kind = COMPRESSION_NONE; kind < COMPRESSION_COUNT; kind++) {
        uint8_t memory[200], out[COMPRESSED_SIZE_MAX(sizeof(memory))];
        char text[300];
        struct batch_builder builder;
        struct span bytes;
        const struct batch header = batch_new(1000);
        batch_builder_init(&builder, &header, memory, sizeof(memory));
        for (int i = 0; i < 3; i++)
            assert_int_equal(batch_builder_append(&builder, &records[i]), ERROR_NONE);
        assert_int_equal(batch_builder_finish(&builder, kind, compressor, out, &bytes), ERROR_NONE);
        struct cursor cursor = cursor_of(bytes);
        struct batch batch;
        assert_int_equal(batch_read_produced(&cursor, &batch), BATCH_OK);
        assert_int_equal(batch_compression(&batch), kind);
        assert_int_equal(batch.max_timestamp_ms, 5000000000000);
        sample_print(&batch, compressor, text, sizeof(text));
        assert_string_equal(text, "0 +0 k=value\n1 +-1 ~=\n2 +4999999999000 =~ {h=v} {=~}\n");
    }
}

// The producers' own bytes come out again where nothing was compressed.
static void a_copy_is_the_same_to_the_byte(void **state)
{
    static const char *const names[] = {"kafka-python-idempotent", "librdkafka-none",
                                        "kafkajs-none", "kafka-python-transactional"};
    for (int i = 0; i < 4; i++) {
        struct span sample = sample_read(names[i]), copy;
        struct batch batch = read_back(sample);
        struct record_reader reader;
        struct record record;
        struct batch_builder builder;
        uint8_t memory[SAMPLE_SIZE_MAX];
        batch_builder_init(&builder, &batch, memory, sample.size);
        assert_int_equal(record_reader_init(&reader, &batch, NULL, NULL, 0), ERROR_NONE);
        while (record_next(&reader, &record) == ERROR_NONE)
            assert_int_equal(batch_builder_append(&builder, &record), ERROR_NONE);
        assert_int_equal(batch_builder_append(&builder, &record), ERROR_FULL);
        assert_int_equal(batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &copy),
                         ERROR_NONE);
        assert_int_equal(copy.size, sample.size);
        assert_memory_equal(copy.data, sample.data, copy.size);
        free((void *)(uintptr_t)sample.data);
    }
}

// Consumers go on at the offset behind a batch, and duplicates are known by its last sequence.
static void compaction_keeps_the_last_offset(void **state)
{
    const struct batch header = {.base_offset = 100,
                                 .last_offset_delta = 9,
                                 .attributes = BATCH_APPEND_TIME | COMPRESSION_GZIP,
                                 .max_timestamp_ms = 77};
    const struct record record = {.offset = 104, .timestamp_ms = 77, .key = span_of_string("k")};
    for (int kept = 0; kept < 2; kept++) {
        uint8_t memory[100], out[COMPRESSED_SIZE_MAX(sizeof(memory))];
        char text[100];
        struct batch_builder builder;
        struct span bytes;
        batch_builder_init(&builder, &header, memory, sizeof(memory));
        if (kept)
            assert_int_equal(batch_builder_append(&builder, &record), ERROR_NONE);
        assert_int_equal(batch_builder_finish(&builder, COMPRESSION_GZIP, compressor, out, &bytes),
                         ERROR_NONE);
        struct batch batch = read_back(bytes);
        assert_int_equal(batch_next_offset(&batch), 110);
        assert_int_equal(batch.record_count, kept);
        assert_int_equal(batch.max_timestamp_ms, 77);
        sample_print(&batch, compressor, text, sizeof(text));
        assert_string_equal(text, kept ? "104 +77 k=~\n" : "");
    }
}

static int create(void **state)
{
    return compressor_create(&compressor);
}

static int destroy(void **state)
{
    compressor_destroy(compressor);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_appended_is_read_back),
        cmocka_unit_test(a_copy_is_the_same_to_the_byte),
        cmocka_unit_test(compaction_keeps_the_last_offset),
    };
    return cmocka_run_group_tests(tests, create, destroy);
}
