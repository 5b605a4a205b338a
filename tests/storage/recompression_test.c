// Compaction of a batch that compresses worse without its deleted record.
#include "storage/log/spool_priv.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define LZ4_BLOCK    65536U
#define TWIN_SIZE    30000U
#define TOMBSTONE_MS 5000U
#define LAG_MS       2000U

static struct small_log rig;
static uint8_t noise[2 * LZ4_BLOCK];
static uint64_t now_ms;

static struct record record_of(const char *key, const uint8_t *value, size_t size)
{
    return (struct record){
        .timestamp_ms = (int64_t)now_ms, .key = span_of_string(key), .value = span_of(value, size)};
}

static void append(struct record record)
{
    small_log_append(&rig, &record, 1, COMPRESSION_NONE);
}

static void open_log(void)
{
    const struct spool_topic topic = {
        .compacted = true, .tombstone_ms = TOMBSTONE_MS, .compaction_lag_max_ms = LAG_MS};
    struct random random = random_from_seed(1);
    for (size_t i = 0; i < sizeof(noise); i++)
        noise[i] = (uint8_t)random_below(&random, 256);
    now_ms = 1000000;
    small_log_open(&rig, 12U << 20, &topic);
}

// Each LZ4 block has two equal values. Without the record "deleted", `growth` bytes of the second
// pair move into the first block, where they have no match.
static void open_with_batch(uint32_t growth)
{
    static const uint8_t zeros[TWIN_SIZE];
    open_log();
    struct record records[] = {
        record_of("deleted", zeros, growth),
        record_of("a", noise, (LZ4_BLOCK - growth) / 2),
        record_of("b", noise, (LZ4_BLOCK - growth) / 2),
        record_of("c", noise + LZ4_BLOCK, TWIN_SIZE),
        record_of("d", noise + LZ4_BLOCK, TWIN_SIZE),
    };
    small_log_append(&rig, records, COUNT_OF(records), COMPRESSION_LZ4);
}

// Closes the newest segment, and compacts when tombstones have expired. Compaction must then rest.
static void compact_later(void)
{
    append(record_of("other", noise, 1));
    now_ms += TOMBSTONE_MS + 1;
    spool_retain(rig.spool, now_ms);
    small_log_settle(&rig);
    for (uint32_t i = 0; i < 400; i++, small_log_settle(&rig))
        assert_true(!spool_compact(rig.spool, now_ms, 60000) || i < 300);
}

// Returns the number of values and tombstones of a key.
static uint32_t count_records(const char *key)
{
    uint32_t count = 0;
    for (uint64_t offset = 0; offset < small_log_partition(&rig)->next_offset;) {
        struct spool_read read;
        struct batch batch;
        struct record_reader reader;
        struct record record;
        small_log_read(&rig, offset, 1, &read);
        assert_true(read.count > 0);
        struct cursor cursor = cursor_of(read.pieces[0]);
        assert_int_equal(batch_read(&cursor, &batch), BATCH_OK);
        assert_false(
            record_reader_init(&reader, &batch, rig.compressor, rig.memory, SMALL_LOG_BATCH));
        while (!record_next(&reader, &record))
            count += span_equal(record.key, span_of_string(key));
        offset = (uint64_t)batch_next_offset(&batch);
        spool_read_end(&read);
    }
    return count;
}

static void a_batch_grows_where_its_segment_has_room(void **state)
{
    open_with_batch(TWIN_SIZE);
    append(record_of("deleted", NULL, 0));
    uint64_t before = small_log_partition(&rig)->size;
    compact_later();
    assert_true(small_log_partition(&rig)->size > COMPRESSED_SIZE_MAX(before));
    assert_int_equal(count_records("deleted"), 1);
    assert_int_equal(count_records("d"), 1);
    small_log_close(&rig);
}

static void fill_segment_and_delete(void)
{
    append(record_of("filler", noise, 130000));
    append(record_of("other", noise, 1));
    compact_later(); // rewrites the segment without padding
    uint64_t left = segment_room(&rig.spool->directory) - small_log_partition(&rig)->size;
    append(record_of("last", noise, left - 200));
    compact_later();
    append(record_of("deleted", NULL, 0));
}

static void a_full_segment_gets_the_high_level_of_its_producer(void **state)
{
    static const enum compression codecs[] = {COMPRESSION_GZIP, COMPRESSION_LZ4, COMPRESSION_ZSTD};
    static uint8_t text[100000];
    for (size_t c = 0; c < COUNT_OF(codecs); c++) {
        open_log();
        for (size_t i = 0; i < sizeof(text); i++) // four words of ten bytes, in random order
            text[i] = noise[noise[i / 10] % 4 * 10UL + i % 10];
        struct record records[] = {record_of("a", text, sizeof(text)),
                                   record_of("deleted", noise, 1)};
        compressor_set_strong(rig.compressor, true);
        small_log_append(&rig, records, COUNT_OF(records), codecs[c]);
        fill_segment_and_delete();
        compact_later();
        compact_later();
        assert_int_equal(count_records("deleted"), 0);
        assert_int_equal(count_records("a"), 1);
        small_log_close(&rig);
    }
}

static void append_keys(uint32_t count)
{
    static uint32_t keys[1000];
    static struct record records[COUNT_OF(keys)];
    for (uint32_t first = 0; first < count; first += COUNT_OF(keys)) {
        for (uint32_t i = 0; i < COUNT_OF(keys); i++) {
            keys[i] = first + i;
            records[i] = record_of("", noise, 1);
            records[i].key = span_of(&keys[i], sizeof(keys[i]));
        }
        small_log_append(&rig, records, COUNT_OF(records), COMPRESSION_NONE);
    }
}

static void delete_from_full_segment(uint32_t growth, uint32_t later_keys)
{
    open_with_batch(growth);
    fill_segment_and_delete();
    append_keys(later_keys);
    for (uint32_t pass = 0; pass < 12; pass++) {
        compact_later();
        assert_int_equal(count_records("deleted"), 2);
        if (pass % 5 == 4)
            small_log_restart(&rig, true);
    }
    append(record_of("filler", NULL, 0));
    compact_later();
    compact_later();
    assert_int_equal(count_records("deleted") + count_records("filler"), 0);
    assert_int_equal(count_records("d"), 1);
    small_log_close(&rig);
}

static void a_tombstone_stays_as_long_as_its_value(void **state)
{
    delete_from_full_segment(TWIN_SIZE, 0); // the batch is skipped
    delete_from_full_segment(9000, 0);      // the whole segment is skipped
    delete_from_full_segment(9000, 60000);  // more keys than one pass can learn
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_batch_grows_where_its_segment_has_room),
        cmocka_unit_test(a_full_segment_gets_the_high_level_of_its_producer),
        cmocka_unit_test(a_tombstone_stays_as_long_as_its_value),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
