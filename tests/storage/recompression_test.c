// Compaction of batches that grow: by a delete horizon, or because they compress worse.
#include <string.h>

#include "storage/log/maintenance/cleaner.h"
#include "storage/record/batch_builder.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define LZ4_BLOCK    65536U
#define TWIN_SIZE    30000U
#define FAR_SIZE     2300000U // more than the window of zstd's default level
#define TOMBSTONE_MS 5000U
#define LAG_MS       2000U

static struct small_log rig;
static uint8_t noise[2 * LZ4_BLOCK], raw[5 * FAR_SIZE];
static uint64_t now_ms;

static struct record record_of(const char *key, const uint8_t *value, size_t size)
{
    return (struct record){.timestamp_ms = (int64_t)now_ms,
                           .key = key ? span_of_string(key) : span_of(NULL, 0),
                           .value = span_of(value, size)};
}

static void append(struct record record)
{
    small_log_append(&rig, &record, 1, COMPRESSION_NONE);
}

static void open_log(void)
{
    const struct store_topic topic = {
        .compacted = true, .tombstone_ms = TOMBSTONE_MS, .compaction_lag_max_ms = LAG_MS};
    struct random random = random_from_seed(1);
    for (size_t i = 0; i < sizeof(noise); i++)
        noise[i] = (uint8_t)random_below(&random, 256);
    now_ms = 1000000;
    small_log_open(&rig, 12U << 20, &topic);
}

// Each LZ4 block has two equal values. Without the record "deleted", `growth` bytes of the second
// pair move into the first block, where they have no match.
static void append_twins(uint32_t growth)
{
    static const uint8_t zeros[TWIN_SIZE];
    struct record records[] = {
        record_of("deleted", zeros, growth),
        record_of(NULL, noise, (LZ4_BLOCK - growth) / 2),
        record_of(NULL, noise, (LZ4_BLOCK - growth) / 2),
        record_of(NULL, noise + LZ4_BLOCK, TWIN_SIZE),
        record_of(NULL, noise + LZ4_BLOCK, TWIN_SIZE),
    };
    small_log_append(&rig, records, COUNT_OF(records), COMPRESSION_LZ4);
}

static void open_with_batch(uint32_t growth)
{
    open_log();
    append_twins(growth);
}

// Closes the newest segment, and compacts when tombstones have expired. Compaction must then rest.
static void compact_later(void)
{
    if (space_available(rig.store->cleaner, NULL) > 0)
        append(record_of("other", noise, 1));
    now_ms += TOMBSTONE_MS + 1;
    cleaner_retain(rig.store->cleaner, now_ms);
    small_log_settle(&rig);
    for (uint32_t i = 0; i < 400; i++, small_log_fill_up(&rig))
        assert_true(!cleaner_compact(rig.store->cleaner, now_ms, 60000) || i < 300);
}

// Returns the number of values and tombstones of a key. "" counts the records without a key, and
// NULL counts all.
static uint32_t count_records(const char *key)
{
    uint32_t count = 0;
    for (uint64_t offset = 0; offset < small_log_partition(&rig)->next_offset;) {
        struct store_read read;
        struct batch batch;
        struct record_reader reader;
        struct record record;
        small_log_read(&rig, offset, 1, &read);
        assert_true(read.count > 0);
        struct cursor cursor = cursor_of(read.pieces[0]);
        assert_int_equal(batch_read(&cursor, &batch), BATCH_OK);
        assert_false(record_reader_init(&reader, &batch, rig.compressor, raw, sizeof(raw)));
        while (!record_next(&reader, &record))
            count += !key || span_equal(record.key, span_of_string(key));
        offset = (uint64_t)batch_next_offset(&batch);
        partition_read_end(&read);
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
    assert_int_equal(count_records(""), 4);
    small_log_close(&rig);
}

static void fill_segment_and_delete(void)
{
    append(record_of("filler", noise, 130000));
    append(record_of("other", noise, 1));
    compact_later(); // rewrites the segment without padding
    uint64_t left =
        segment_room(&rig.store->partitions->directory) - small_log_partition(&rig)->size;
    append(record_of("last", noise, left - 200));
    compact_later();
    append(record_of("deleted", NULL, 0));
}

static void keep_log_full(void)
{
    append(record_of("other", noise, 1)); // the last batch always stays
    assert_false(small_log_put_topic(&rig, "other", 1, small_log_forever));
    small_log_fill_up(&rig);
}

// Three segments grow by an eighth. Their values have no keys, so they all stay.
static void full_segments_spill_and_are_packed(void **state)
{
    open_log();
    for (uint32_t i = 0; i < 3; i++) {
        append_twins(TWIN_SIZE);
        append(record_of(NULL, noise, 120000));
        append(record_of(NULL, noise, 76000));
    }
    append(record_of("deleted", NULL, 0));
    assert_int_equal(small_log_partition(&rig)->segment_count, 3);
    compact_later();
    small_log_restart(&rig, true);
    assert_int_equal(small_log_partition(&rig)->segment_count, 4 + 1); // the newest is empty
    assert_int_equal(count_records("deleted"), 1);
    assert_int_equal(count_records(""), 3 * 6);
    small_log_close(&rig);
}

// Appends a batch that needs four segments at the default level. Only one more can be taken.
static void open_with_far_matches(bool drops_oldest)
{
    static uint8_t value[FAR_SIZE], compressed[COMPRESSED_SIZE_MAX(sizeof(raw))];
    struct store_topic other = small_log_forever;
    struct batch_builder builder;
    struct span bytes;
    open_log();
    rig.memory_size = 192U << 20;
    small_log_restart(&rig, false);
    memcpy(value, noise, sizeof(noise));
    const struct batch header = batch_new((int64_t)now_ms);
    batch_builder_init(&builder, &header, raw, sizeof(raw));
    for (int64_t i = 0; i < 5; i++) {
        struct record record = record_of(i ? NULL : "deleted", value, i ? FAR_SIZE : 1);
        record.offset = i;
        assert_false(batch_builder_append(&builder, &record));
    }
    compressor_set_strong(rig.compressor, true);
    assert_false(
        batch_builder_finish(&builder, COMPRESSION_ZSTD, rig.compressor, compressed, &bytes));
    small_log_append_batch(&rig, bytes);
    append(record_of("deleted", NULL, 0));
    partition_roll(rig.store->cleaner, small_log_partition(&rig));
    other.drops_oldest = drops_oldest;
    assert_false(small_log_put_topic(&rig, "ballast", 1, other));
    for (; space_takeable(rig.store->cleaner, NULL) > 1; small_log_settle(&rig))
        partition_roll(rig.store->cleaner,
                       partitions_find(rig.store->partitions, span_of_string("ballast"), 0));
}

static void spills_take_no_reserved_segment(void **state)
{
    for (uint32_t drops_oldest = 0; drops_oldest < 2; drops_oldest++) {
        open_with_far_matches(drops_oldest);
        uint32_t free_count = space_free(rig.store->cleaner);
        for (uint32_t i = 0; i < 100; i++, small_log_settle(&rig))
            cleaner_compact(rig.store->cleaner, now_ms, 60000);
        // The merge waits for retention with its one spill, or has given it back.
        assert_int_equal(space_free(rig.store->cleaner), free_count - drops_oldest);
        assert_int_equal(count_records("deleted"), 2);
        if (!drops_oldest)
            small_log_delete_topic(&rig, span_of_string("ballast"));
        for (uint32_t i = 0; i < 100; i++, small_log_settle(&rig)) {
            cleaner_retain(rig.store->cleaner, now_ms);
            cleaner_compact(rig.store->cleaner, now_ms, 60000);
        }
        small_log_restart(&rig, true);
        assert_int_equal(small_log_partition(&rig)->segment_count, 4 + 1);
        assert_int_equal(count_records("deleted"), 1);
        assert_int_equal(count_records(""), 4);
        small_log_close(&rig);
    }
}

static void a_contradictory_spill_changes_nothing(void **state)
{
    open_with_batch(TWIN_SIZE);
    struct directory *directory = &rig.store->partitions->directory;
    const struct partition *partition = small_log_partition(&rig);
    uint32_t old = partition_segment(partition, 0);
    const struct spill rows[] = {
        {.segment = old, .next_offset = 2},
        {.segment = 10, .next_offset = 2},
        {.segment = 11, .next_offset = 2},
        {.segment = directory->segment_count, .next_offset = 2},
        {.segment = 12, .next_offset = 1},
        {.segment = 12, .next_offset = 6},
        {.segment = 12, .next_offset = 2, .used = SMALL_LOG_SEGMENT + 1},
        {.segment = 12, .next_offset = 2}, // valid
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        const struct {
            struct entry_packed packed;
            struct spill spills[2];
        } entry = {
            .packed = {.merged = {.entry = {.size = sizeof(entry), .type = ENTRY_PACKED},
                                  .partition = partition_number(directory, partition),
                                  .first = old,
                                  .count = 1,
                                  .segment = 10},
                       .next_offset = 5},
            .spills = {{.segment = 11, .next_offset = 1}, rows[i]},
        };
        bool is_valid = i + 1 == COUNT_OF(rows);
        assert_int_equal(directory_apply(directory, &entry.packed.merged.entry, 0),
                         is_valid ? ERROR_NONE : ERROR_INVALID);
        assert_int_equal(partition->segment_count, is_valid ? 3 : 1);
    }
    small_log_close(&rig);
}

// The first guess of its decompressed size is above the limit, but the real size is not.
static void a_large_incompressible_batch_is_rewritten(void **state)
{
    open_log();
    struct record records[] = {record_of("deleted", noise, 1),
                               record_of("a", noise, SMALL_LOG_BATCH - 90)};
    small_log_append(&rig, records, COUNT_OF(records), COMPRESSION_LZ4);
    assert_true(4 * small_log_partition(&rig)->size > largest_region(rig.store->partitions));
    append(record_of("deleted", NULL, 0));
    compact_later();
    assert_int_equal(count_records("deleted"), 1);
    small_log_close(&rig);
}

static void a_full_log_gets_the_high_level_of_its_producer(void **state)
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
        keep_log_full();
        compact_later();
        compact_later();
        assert_int_equal(count_records("deleted"), 0);
        assert_int_equal(count_records("a"), 1);
        small_log_close(&rig);
    }
}

static void append_keys(uint32_t count, const uint8_t *value)
{
    static uint32_t keys[1000];
    static struct record records[COUNT_OF(keys)];
    for (uint32_t first = 0; first < count; first += COUNT_OF(keys)) {
        for (uint32_t i = 0; i < COUNT_OF(keys); i++) {
            keys[i] = first + i;
            records[i] = record_of("", value, value != NULL);
            records[i].key = span_of(&keys[i], sizeof(keys[i]));
        }
        small_log_append(&rig, records, COUNT_OF(records), COMPRESSION_NONE);
    }
}

static void delete_from_full_segment(uint32_t growth, uint32_t later_keys)
{
    open_with_batch(growth);
    fill_segment_and_delete();
    append_keys(later_keys, noise);
    keep_log_full();
    for (uint32_t pass = 0; pass < 12; pass++) {
        compact_later();
        assert_int_equal(count_records("deleted"), 2);
        if (pass % 5 == 4)
            small_log_restart(&rig, true);
    }
    small_log_delete_topic(&rig, span_of_string("other"));
    compact_later();
    compact_later();
    assert_int_equal(count_records("deleted"), 0);
    assert_int_equal(count_records(""), 4);
    small_log_close(&rig);
}

static void a_tombstone_stays_as_long_as_its_value(void **state)
{
    delete_from_full_segment(TWIN_SIZE, 0); // the batch is skipped
    delete_from_full_segment(9000, 0);      // the whole segment is skipped
    delete_from_full_segment(9000, 60000);  // more keys than one pass can learn
}

// Compacts until the disk has ended `steps` operations. Returns true if compaction ended first.
static bool compact_for(uint32_t steps)
{
    while (steps > 0) {
        bool has_work = cleaner_compact(rig.store->cleaner, now_ms, 60000);
        store_submit(rig.store);
        if (disk_step(rig.disk))
            steps--;
        else if (!has_work)
            return true;
    }
    return false;
}

// The delete horizons of a segment of tombstones do not fit into it.
static void a_split_survives_a_power_cut_at_every_step(void **state)
{
    enum {
        TOMBSTONES = 20000
    };
    uint32_t cuts[2] = {0}; // before and after the split was durable
    for (bool has_ended = false; !has_ended;) {
        open_log();
        append_keys(TOMBSTONES, NULL);
        partition_roll(rig.store->cleaner, small_log_partition(&rig));
        append(record_of("other", noise, 1));
        assert_int_equal(small_log_partition(&rig)->segment_count, 2);
        uint32_t free_count = space_free(rig.store->cleaner);
        has_ended = compact_for(cuts[0] + cuts[1]);
        small_log_restart(&rig, true);
        uint32_t added = small_log_partition(&rig)->segment_count - 2;
        assert_in_range(added, has_ended, 1);
        cuts[added]++;
        assert_int_equal(space_free(rig.store->cleaner), free_count - added);
        assert_int_equal(count_records(NULL), TOMBSTONES + 1);
        assert_true(compact_for(1000));
        assert_int_equal(small_log_partition(&rig)->segment_count, 3);
        assert_int_equal(count_records(NULL), TOMBSTONES + 1);
        assert_int_equal(small_log_verify(&rig)->rot_count, 0);
        small_log_close(&rig);
    }
    assert_true(cuts[0] > 1 && cuts[1] > 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_batch_grows_where_its_segment_has_room),
        cmocka_unit_test(full_segments_spill_and_are_packed),
        cmocka_unit_test(a_split_survives_a_power_cut_at_every_step),
        cmocka_unit_test(spills_take_no_reserved_segment),
        cmocka_unit_test(a_contradictory_spill_changes_nothing),
        cmocka_unit_test(a_large_incompressible_batch_is_rewritten),
        cmocka_unit_test(a_full_log_gets_the_high_level_of_its_producer),
        cmocka_unit_test(a_tombstone_stays_as_long_as_its_value),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
