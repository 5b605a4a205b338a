// What a topic's settings do to its records over time.
#include <string.h>

#include "storage/log/maintenance/cleaner.h"
#include "storage/record/batch_builder.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define DISK_SIZE (16u << 20)
#define LARGE     100000u // bytes: two such values fill a segment
#define NEVER     UINT64_MAX

static void change(struct small_log *log, struct store_topic options)
{
    struct store_waiter waiter = {.done = small_log_changed};
    options.name = span_of("t", 1);
    options.partitions = 1;
    assert_int_equal(store_change_topic(log->store, &options, &waiter), ERROR_NONE);
    small_log_settle(log);
}

// A size of 0 makes a tombstone.
static void append(struct small_log *log, int64_t time_ms, uint32_t key, uint32_t size)
{
    static const uint8_t value[LARGE];
    struct record record = {.timestamp_ms = time_ms,
                            .key = span_of(&key, sizeof(key)),
                            .value = span_of(size ? value : NULL, size)};
    small_log_append(log, &record, 1, COMPRESSION_NONE);
}

static void maintain(struct small_log *log, uint64_t now_ms)
{
    for (uint32_t i = 0; i < 2; i++) { // the first round may have to write records out of memory
        cleaner_retain(log->store->cleaner, now_ms);
        small_log_settle(log);
    }
    for (uint32_t i = 0; cleaner_compact(log->store->cleaner, now_ms, 256u << 10); i++) {
        assert_true(i < 1000);
        small_log_settle(log);
    }
}

static bool has_offset(struct small_log *log, uint64_t offset)
{
    struct store_read read = {.count = 0};
    if (offset < partition_offsets(small_log_partition(log)).first)
        return false;
    small_log_read(log, offset, 1, &read);
    bool found = read.count > 0 && batch_next_offset_at(read.pieces[0].data) == offset + 1;
    partition_read_end(&read);
    return found;
}

static void settings_survive_restarts_and_changes(void **state)
{
    const struct store_topic options = {.expires = true,
                                        .batch_size_max = 1000,
                                        .dirty_ppm = 1,
                                        .segment_ms = 2,
                                        .compaction_lag_min_ms = 3,
                                        .compaction_lag_max_ms = 4,
                                        .settings = span_of("opaque", 6)};
    struct small_log log;
    small_log_open(&log, DISK_SIZE, &options);
    change(&log, small_log_topic(&log, "t"));
    for (uint32_t i = 0; i < 2; i++) { // from the journal, then from a snapshot
        small_log_restart(&log, true);
        struct store_topic found = small_log_topic(&log, "t");
        assert_true(found.expires && found.batch_size_max == 1000 && found.dirty_ppm == 1);
        assert_true(found.segment_ms == 2 && found.compaction_lag_min_ms == 3);
        assert_int_equal(found.compaction_lag_max_ms, 4);
        assert_true(span_equal(found.settings, options.settings));
    }
    const struct record record = {.value = span_of(log.packed, 1000)};
    memset(log.packed, 0, 1000);
    assert_int_equal(small_log_try_append(&log, &record), ERROR_TOO_LARGE);
    change(&log, (struct store_topic){.compacted = true});
    small_log_restart(&log, true);
    assert_true(small_log_topic(&log, "t").segment_ms == 0 &&
                small_log_topic(&log, "t").settings.size == 0);
    small_log_close(&log);
}

static void a_slow_topic_does_not_outlive_its_retention(void **state)
{
    const struct {
        uint64_t segment_ms, life_max_ms;
        bool compacted;
    } cases[] = {{0, 40000, false}, {5000, 25000, false}, {1, 25000, false}, {5000, 25000, true}};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct small_log log;
        small_log_open(&log, DISK_SIZE,
                       &(struct store_topic){.retention_ms = 20000,
                                             .retention_bytes = NEVER,
                                             .compacted = cases[i].compacted,
                                             .expires = cases[i].compacted,
                                             .segment_ms = cases[i].segment_ms});
        for (uint32_t second = 0; second < 100; second++) {
            uint64_t now_ms = 1000 + second * UINT64_C(1000), life = cases[i].life_max_ms / 1000;
            append(&log, (int64_t)now_ms, second, 10);
            maintain(&log, now_ms);
            assert_true(has_offset(&log, second > 20 ? second - 20 : 0));
            assert_false(second > life && has_offset(&log, second - life - 1));
            assert_in_range(small_log_partition(&log)->segment_count, 1, 6);
            if (second % 7 == 0)
                small_log_restart(&log, true);
        }
        maintain(&log, 200000);
        assert_int_equal(partition_offsets(small_log_partition(&log)).first, 100);
        small_log_close(&log);
    }
}

static void rolling_does_not_fill_the_log(void **state)
{
    const struct {
        struct store_topic options;
        uint64_t disk_size;
        uint32_t segments;
    } cases[] = {
        {{.retention_ms = NEVER, .retention_bytes = NEVER, .segment_ms = 1}, DISK_SIZE, 1},
        {{.compacted = true, .segment_ms = 1}, DISK_SIZE, 9},
        {{.compacted = true, .segment_ms = 1}, 4u << 20, 5},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct small_log log;
        small_log_open(&log, cases[i].disk_size, &cases[i].options);
        for (uint32_t k = 1; k < 100; k++)
            append(&log, k, k, 10);
        assert_in_range(small_log_partition(&log)->segment_count, 1, cases[i].segments);
        small_log_close(&log);
    }
}

static void young_records_are_not_compacted(void **state)
{
    struct small_log log;
    small_log_open(&log, DISK_SIZE,
                   &(struct store_topic){.compacted = true, .compaction_lag_min_ms = 50000});
    for (uint32_t i = 0; i < 12; i++)
        append(&log, 1000 + i * INT64_C(1000), 0, LARGE);
    for (uint64_t now_ms = 50000; now_ms < 70000; now_ms += 1000) {
        maintain(&log, now_ms);
        for (uint64_t offset = 0; offset < 12; offset++)
            assert_true(has_offset(&log, offset) || now_ms - (1000 + offset * 1000) >= 50000);
    }
    assert_false(has_offset(&log, 0) || has_offset(&log, 6));
    small_log_close(&log);
}

static void an_idle_topic_is_compacted_within_the_maximum_lag(void **state)
{
    struct small_log log;
    small_log_open(&log, DISK_SIZE,
                   &(struct store_topic){
                       .compacted = true, .dirty_ppm = 1000000, .compaction_lag_max_ms = 10000});
    for (uint32_t i = 0; i < 4; i++)
        append(&log, 1000, i, LARGE);
    maintain(&log, 11000);
    append(&log, 20000, 0, 10);
    for (uint64_t now_ms = 20000; now_ms <= 30000; now_ms += 1000)
        maintain(&log, now_ms);
    assert_false(has_offset(&log, 0));
    assert_true(has_offset(&log, 1) && has_offset(&log, 4));
    small_log_close(&log);
}

// Otherwise a consumer would never reach the end offset.
static void the_last_batch_is_never_compacted_away(void **state)
{
    struct small_log log;
    small_log_open(&log, DISK_SIZE,
                   &(struct store_topic){.retention_ms = 100000,
                                         .retention_bytes = NEVER,
                                         .compacted = true,
                                         .expires = true,
                                         .compaction_lag_max_ms = 10000});
    append(&log, 200000, 0, 10);
    append(&log, 1000, 1, 10);
    append(&log, 1000, 2, 10);
    maintain(&log, 220000);
    assert_true(has_offset(&log, 0) && !has_offset(&log, 1) && has_offset(&log, 2));
    small_log_close(&log);
}

static void a_pass_ends_when_compaction_is_turned_off(void **state)
{
    struct small_log log;
    small_log_open(&log, DISK_SIZE, &(struct store_topic){.compacted = true});
    for (uint32_t i = 0; i < 12; i++)
        append(&log, 1000, 0, LARGE);
    assert_true(cleaner_compact(log.store->cleaner, 2000, 256u << 10));
    change(&log, (struct store_topic){.retention_ms = NEVER, .retention_bytes = NEVER});
    maintain(&log, 2000);
    assert_true(has_offset(&log, 0));
    small_log_close(&log);
}

static void tombstones_stay_for_any_length_of_time(void **state)
{
    const uint64_t times[] = {1000, INT64_MAX - 1000000, INT64_MAX, NEVER};
    for (size_t i = 0; i < COUNT_OF(times); i++) {
        struct small_log log;
        small_log_open(&log, DISK_SIZE,
                       &(struct store_topic){.compacted = true, .tombstone_ms = times[i]});
        append(&log, 1000, 1, 0);
        for (uint32_t k = 0; k < 12; k++) {
            append(&log, 1000, 0, LARGE);
            maintain(&log, 2000 + k * UINT64_C(1000));
        }
        assert_int_equal(has_offset(&log, 0), i > 0);
        small_log_close(&log);
    }
}

// Appends three records a second apart, with -1 as the batch's max timestamp.
static void append_without_max_time(struct small_log *log, int64_t time_ms, uint32_t size,
                                    enum compression compression)
{
    static const uint8_t value[LARGE];
    struct batch header = batch_new(time_ms);
    struct batch_builder builder;
    struct span bytes;
    batch_builder_init(&builder, &header, log->memory, SMALL_LOG_BATCH);
    for (int64_t i = 0; i < 3; i++) {
        const struct record record = {
            .offset = i, .timestamp_ms = time_ms + i * 1000, .value = span_of(value, size)};
        assert_int_equal(batch_builder_append(&builder, &record), ERROR_NONE);
    }
    assert_int_equal(
        batch_builder_finish(&builder, compression, log->compressor, log->packed, &bytes),
        ERROR_NONE);
    batch_stamp_max_time((uint8_t *)bytes.data, -1);
    small_log_append_batch(log, bytes);
}

static uint64_t find_time(struct small_log *log, uint64_t time_ms)
{
    struct store_find find = {.done = small_log_found};
    enum error error;
    partition_find_time(log->store->partitions, small_log_partition(log), time_ms, &find, &error);
    assert_int_equal(error, ERROR_NONE);
    small_log_settle(log);
    return find.offset;
}

static void records_are_found_by_time_without_a_max_timestamp(void **state)
{
    struct small_log log;
    struct store_waiter waiter = {.done = small_log_changed};
    small_log_open(&log, DISK_SIZE,
                   &(struct store_topic){.retention_ms = NEVER, .retention_bytes = NEVER});
    append_without_max_time(&log, 1000, 10, COMPRESSION_NONE);
    append_without_max_time(&log, 4000, 10, COMPRESSION_GZIP);
    append_without_max_time(&log, 7000, 10000, COMPRESSION_NONE);
    small_log_restart(&log, true);
    for (uint64_t offset = 0; offset < 9; offset++)
        assert_int_equal(find_time(&log, 1000 + offset * 1000), offset);
    assert_int_equal(find_time(&log, 9001), UINT64_MAX);
    assert_int_equal(
        partition_forget_before(log.store->partitions, small_log_partition(&log), 4, &waiter),
        ERROR_NONE);
    small_log_settle(&log);
    assert_int_equal(find_time(&log, 0), 4); // not the deleted first record of its batch
    small_log_close(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(settings_survive_restarts_and_changes),
        cmocka_unit_test(a_slow_topic_does_not_outlive_its_retention),
        cmocka_unit_test(rolling_does_not_fill_the_log),
        cmocka_unit_test(young_records_are_not_compacted),
        cmocka_unit_test(an_idle_topic_is_compacted_within_the_maximum_lag),
        cmocka_unit_test(the_last_batch_is_never_compacted_away),
        cmocka_unit_test(a_pass_ends_when_compaction_is_turned_off),
        cmocka_unit_test(tombstones_stay_for_any_length_of_time),
        cmocka_unit_test(records_are_found_by_time_without_a_max_timestamp),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
