#include "storage/record/batch.h"

#include <stdlib.h>

#include "base/hash/crc32c.h"
#include "tests/test.h"
#include "tests/unit/storage/record/samples.h"

static void every_fault_has_its_verdict(void **state)
{
    enum {
        CRC_STAYS,
        CRC_MENDED
    };
    static const struct {
        uint8_t at, size;
        uint64_t value;
        int crc;
        enum batch_verdict read, produced;
    } rows[] = {
        {0, 8, 77, CRC_STAYS, BATCH_OK, BATCH_OK},    // any base offset
        {12, 4, 77, CRC_STAYS, BATCH_OK, BATCH_OK},   // any leader epoch
        {8, 4, 291, CRC_STAYS, BATCH_CUT, BATCH_CUT}, // one more than there are
        {8, 4, 289, CRC_STAYS, BATCH_BAD_CRC, BATCH_BAD_CRC},
        {8, 4, 49, CRC_STAYS, BATCH_BAD_CRC, BATCH_BAD_CRC},
        {8, 4, 48, CRC_STAYS, BATCH_BAD_LENGTH, BATCH_BAD_LENGTH},
        {8, 4, 0, CRC_STAYS, BATCH_BAD_LENGTH, BATCH_BAD_LENGTH},
        {8, 4, 0x7fffffff, CRC_STAYS, BATCH_BAD_LENGTH, BATCH_BAD_LENGTH},
        {8, 4, 0xffffffff, CRC_STAYS, BATCH_BAD_LENGTH, BATCH_BAD_LENGTH},
        {16, 1, 0, CRC_STAYS, BATCH_OLD_FORMAT, BATCH_OLD_FORMAT},
        {16, 1, 1, CRC_STAYS, BATCH_OLD_FORMAT, BATCH_OLD_FORMAT},
        {16, 1, 3, CRC_STAYS, BATCH_NEW_FORMAT, BATCH_NEW_FORMAT},
        {17, 4, 0, CRC_STAYS, BATCH_BAD_CRC, BATCH_BAD_CRC},
        {100, 1, 0, CRC_STAYS, BATCH_BAD_CRC, BATCH_BAD_CRC},
        {21, 2, 4, CRC_MENDED, BATCH_OK, BATCH_OK},
        {21, 2, 5, CRC_MENDED, BATCH_OK, BATCH_BAD_COMPRESSION},
        {21, 2, 7, CRC_MENDED, BATCH_OK, BATCH_BAD_COMPRESSION},
        {21, 2, 0x08, CRC_MENDED, BATCH_OK, BATCH_BAD_TIME},
        {21, 2, 0x10, CRC_MENDED, BATCH_OK, BATCH_OK},
        {21, 2, 0x20, CRC_MENDED, BATCH_OK, BATCH_SENT_CONTROL},
        {23, 4, 3, CRC_MENDED, BATCH_OK, BATCH_BAD_COUNT},
        {23, 4, 0xffffffff, CRC_MENDED, BATCH_OK, BATCH_BAD_COUNT},
        {57, 4, 2, CRC_MENDED, BATCH_OK, BATCH_BAD_COUNT},
        {57, 4, 0, CRC_MENDED, BATCH_OK, BATCH_BAD_COUNT},
        {57, 4, 0x80000000, CRC_MENDED, BATCH_OK, BATCH_BAD_COUNT},
        {51, 2, 0xffff, CRC_MENDED, BATCH_OK, BATCH_BAD_PRODUCER},
        {53, 4, 0xffffffff, CRC_MENDED, BATCH_OK, BATCH_BAD_PRODUCER},
        {43, 8, UINT64_MAX, CRC_MENDED, BATCH_OK, BATCH_OK}, // not idempotent: kafkajs sends this
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct span sample = sample_read("kafka-python-idempotent");
        uint8_t *bytes = (uint8_t *)(uintptr_t)sample.data;
        for (uint8_t j = 0; j < rows[i].size; j++)
            bytes[rows[i].at + j] = (uint8_t)(rows[i].value >> 8 * (rows[i].size - 1 - j));
        if (rows[i].crc == CRC_MENDED)
            store_be32(bytes + 17, crc32c(0, span_of(bytes + 21, sample.size - 21)));
        struct batch batch;
        struct cursor read = cursor_of(sample), produced = read;
        assert_int_equal(batch_read(&read, &batch), rows[i].read);
        assert_int_equal(batch_read_produced(&produced, &batch), rows[i].produced);
        assert_int_equal(cursor_left(&read), rows[i].read ? sample.size : 0);
        assert_int_equal(cursor_left(&produced), rows[i].produced ? sample.size : 0);
        free(bytes);
    }
}

// A record has 7 bytes at least, and zstd makes 128 KiB of 4 bytes.
static void a_batch_has_no_more_records_than_fit(void **state)
{
    static const struct {
        uint16_t attributes;
        uint32_t records;
        enum batch_verdict verdict;
    } rows[] = {
        {COMPRESSION_NONE, 10, BATCH_OK},
        {COMPRESSION_NONE, 11, BATCH_BAD_COUNT},
        {COMPRESSION_NONE, INT32_MAX, BATCH_BAD_COUNT},
        {COMPRESSION_ZSTD, 10 << 15, BATCH_OK},
        {COMPRESSION_ZSTD, (10 << 15) + 1, BATCH_BAD_COUNT},
        {COMPRESSION_GZIP, INT32_MAX, BATCH_BAD_COUNT},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        uint8_t bytes[BATCH_HEADER_SIZE + 70] = {[16] = 2};
        struct batch batch;
        store_be32(bytes + 8, sizeof(bytes) - 12);
        store_be16(bytes + 21, rows[i].attributes);
        store_be32(bytes + 23, rows[i].records - 1);
        store_be32(bytes + 57, rows[i].records);
        memset(bytes + 43, 0xff, 14); // no producer
        store_be32(bytes + 17, crc32c(0, span_of(bytes + 21, sizeof(bytes) - 21)));
        struct cursor cursor = cursor_of(span_of(bytes, sizeof(bytes)));
        assert_int_equal(batch_read_produced(&cursor, &batch), rows[i].verdict);
    }
}

static void a_header_is_read(void **state)
{
    struct span sample = sample_read("kafka-python-idempotent");
    struct cursor cursor = cursor_of(sample);
    struct batch batch;
    batch_stamp((uint8_t *)(uintptr_t)sample.data, 0x123456789abcdef0, 7);
    assert_int_equal(batch_read(&cursor, &batch), BATCH_OK);
    assert_ptr_equal(batch.bytes.data, sample.data);
    assert_int_equal(batch.bytes.size, sample.size);
    assert_int_equal(batch.base_offset, 0x123456789abcdef0);
    assert_int_equal(batch_next_offset(&batch), 0x123456789abcdef3);
    assert_int_equal(batch.leader_epoch, 7);
    assert_int_equal(batch.attributes, 0);
    assert_int_equal(batch.last_offset_delta, 2);
    assert_int_equal(batch.base_timestamp_ms, 1700000000000);
    assert_int_equal(batch.max_timestamp_ms, 1700000000007);
    assert_int_equal(batch.producer_id, 4711);
    assert_int_equal(batch.producer_epoch, 3);
    assert_int_equal(batch.base_sequence, 90);
    assert_int_equal(batch.record_count, 3);
    free((void *)(uintptr_t)sample.data);
}

static void several_batches_are_read_one_by_one(void **state)
{
    static const char *const names[] = {"kafkajs-gzip", "librdkafka-none", "kafka-python-zstd"};
    uint8_t all[3 * SAMPLE_SIZE_MAX];
    size_t size = 0, sizes[3];
    for (int i = 0; i < 3; i++) {
        struct span sample = sample_read(names[i]);
        memcpy(all + size, sample.data, sample.size);
        size += sizes[i] = sample.size;
        free((void *)(uintptr_t)sample.data);
    }
    struct cursor cursor = cursor_of(span_of(all, size));
    struct batch batch;
    for (int i = 0; i < 3; i++) {
        assert_int_equal(batch_read_produced(&cursor, &batch), BATCH_OK);
        assert_int_equal(batch.bytes.size, sizes[i]);
    }
    assert_int_equal(batch_read_produced(&cursor, &batch), BATCH_END);
    cursor = cursor_of(span_of(all, size - 1));
    assert_int_equal(batch_read_produced(&cursor, &batch), BATCH_OK);
    assert_int_equal(batch_read_produced(&cursor, &batch), BATCH_OK);
    assert_int_equal(batch_read_produced(&cursor, &batch), BATCH_CUT);
}

// "Message Set" in Kafka's documentation: 26 bytes are a whole message without key and value.
static void an_old_message_is_refused_for_what_it_is(void **state)
{
    uint8_t message[26] = {[11] = 14, [16] = 1};
    struct cursor cursor = cursor_of(span_of(message, sizeof(message)));
    struct batch batch;
    assert_int_equal(batch_read_produced(&cursor, &batch), BATCH_OLD_FORMAT);
    assert_non_null(strstr(batch_verdict_text(BATCH_OLD_FORMAT), "Kafka 0.11"));
}

static void stamps_keep_the_crc_right(void **state)
{
    static const char *const names[] = {"kafka-python-none", "kafka-python-lz4", "kafkajs-gzip"};
    for (int i = 0; i < 3; i++) {
        struct span sample = sample_read(names[i]);
        uint8_t *bytes = (uint8_t *)(uintptr_t)sample.data;
        struct cursor cursor = cursor_of(sample);
        struct batch batch;
        batch_stamp(bytes, INT64_MAX - 2, 1 << 30);
        batch_stamp_append_time(bytes, 1800000000000 + i);
        batch_stamp_append_time(bytes, 1900000000000 + i); // twice: it is no different
        assert_int_equal(batch_read(&cursor, &batch), BATCH_OK);
        assert_int_equal(batch.max_timestamp_ms, 1900000000000 + i);
        assert_int_equal(batch.base_timestamp_ms, 1700000000000);
        assert_true(batch.attributes & BATCH_APPEND_TIME);
        assert_int_equal(batch.base_offset, INT64_MAX - 2);
        free(bytes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_fault_has_its_verdict),
        cmocka_unit_test(a_batch_has_no_more_records_than_fit),
        cmocka_unit_test(a_header_is_read),
        cmocka_unit_test(several_batches_are_read_one_by_one),
        cmocka_unit_test(an_old_message_is_refused_for_what_it_is),
        cmocka_unit_test(stamps_keep_the_crc_right),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
