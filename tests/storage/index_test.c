// What a cold read costs, and whether a record is found by its time.
#include <stdlib.h>
#include <string.h>

#include "base/bytes/byteorder.h"
#include "base/hash/crc32c.h"
#include "storage/log/maintenance/cleaner.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define DISK_SIZE   (16u << 20)
#define BATCHES     3000u
#define RECORDS_MAX 4u
#define VALUE_SIZE  700u
#define READ_SIZE   4096u
#define SAME        130u // batches

struct history {
    int64_t times[BATCHES * RECORDS_MAX]; // by offset
    uint64_t count;
};

// Times go up and down a little, as those of producers do.
static void fill(struct small_log *log, struct random *random, struct history *history,
                 uint32_t batches)
{
    uint8_t value[VALUE_SIZE];
    struct record records[RECORDS_MAX];
    for (uint32_t i = 0; i < batches; i++) {
        uint32_t count = 1 + (uint32_t)random_below(random, RECORDS_MAX);
        for (uint32_t k = 0; k < count; k++) {
            int64_t time = (int64_t)(history->count * 10 + random_below(random, 300));
            history->times[history->count++] = time;
            records[k] = (struct record){.timestamp_ms = time, .value = span_of(value, VALUE_SIZE)};
        }
        for (uint32_t k = 0; k < VALUE_SIZE; k++)
            value[k] = (uint8_t)random_next(random);
        small_log_append(log, records, count,
                         (enum compression)random_below(random, COMPRESSION_COUNT));
    }
}

// What is before it is in closed segments.
static uint64_t newest_segment(const struct small_log *log)
{
    const struct partition *partition = small_log_partition(log);
    uint32_t number = partition_segment(partition, partition->segment_count - 1);
    return log->store->partitions->directory.segments[number].first_offset;
}

static uint64_t end_of(const struct store_read *read)
{
    const uint8_t *at = read->pieces[read->count - 1].data;
    const uint8_t *end = at + read->pieces[read->count - 1].size;
    while (at + batch_size_at(at) < end)
        at += batch_size_at(at);
    return batch_next_offset_at(at);
}

static void a_seek_costs_the_index_and_one_range(void **state)
{
    struct small_log log;
    struct random random = random_from_seed(1);
    struct history *history = calloc(1, sizeof(*history));
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    fill(&log, &random, history, BATCHES);
    small_log_restart(&log, false);
    uint64_t sealed = newest_segment(&log);
    assert_true(sealed > history->count / 2);
    for (uint32_t i = 0; i < 500; i++) {
        uint64_t reads = log.disk->reads, bytes = log.disk->read_bytes;
        uint64_t offset = random_below(&random, sealed);
        struct store_read read;
        small_log_read(&log, offset, READ_SIZE, &read);
        assert_true(read.count > 0 && load_be64(read.pieces[0].data) <= offset &&
                    end_of(&read) > offset);
        partition_read_end(&read);
        assert_true(log.disk->reads - reads <= 2);
        assert_true(log.disk->read_bytes - bytes <= SMALL_LOG_SEGMENT / 8);
    }
    small_log_close(&log);
    free(history);
}

// What was open when the program ended has no index, until somebody has read it.
static void an_open_segment_is_scanned_once(void **state)
{
    struct small_log log;
    struct random random = random_from_seed(5);
    struct history *history = calloc(1, sizeof(*history));
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    fill(&log, &random, history, 60);
    for (uint32_t round = 0; round < 3; round++) {
        uint64_t first = newest_segment(&log), end = history->count;
        assert_true(end - first > 60);
        small_log_restart(&log, true);
        if (round > 0)
            fill(&log, &random, history, 10);
        for (uint32_t i = 0; i < 100; i++) {
            uint64_t reads = log.disk->reads, bytes = log.disk->read_bytes;
            uint64_t offset = i == 0 ? end - 1 : first + random_below(&random, end - first);
            struct store_read read;
            small_log_read(&log, offset, READ_SIZE, &read);
            assert_true(read.count > 0 && load_be64(read.pieces[0].data) <= offset);
            partition_read_end(&read);
            assert_true(i == 0 || log.disk->reads - reads <= 2);
            assert_true(i == 0 || log.disk->read_bytes - bytes <= SMALL_LOG_SEGMENT / 8);
            small_log_settle(&log); // the index is being written
        }
    }
    small_log_close(&log);
    free(history);
}

static void who_goes_on_does_not_seek(void **state)
{
    struct small_log log;
    struct random random = random_from_seed(2);
    struct history *history = calloc(1, sizeof(*history));
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    fill(&log, &random, history, BATCHES / 4);
    small_log_restart(&log, false);
    uint64_t offsets[2] = {0, 100}; // of two consumers
    while (offsets[1] < newest_segment(&log))
        for (uint32_t i = 0; i < 2; i++) {
            struct store_read read;
            uint64_t reads = log.disk->reads;
            bool goes_on = offsets[i] != 100;
            small_log_read(&log, offsets[i], READ_SIZE, &read);
            assert_true(log.disk->reads - reads <= (goes_on ? 1 : 2));
            offsets[i] = end_of(&read);
            partition_read_end(&read);
        }
    small_log_close(&log);
    free(history);
}

// An idle partition's index is on the disk, and joined with what comes later.
static void an_idle_partition_has_no_index_in_memory(void **state)
{
    struct small_log log;
    struct random random = random_from_seed(3);
    struct history *history = calloc(1, sizeof(*history));
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    uint64_t now_ms = 1000000;
    while (small_log_partition(&log)->segment_count < 3) {
        fill(&log, &random, history, 20);
        assert_non_null(small_log_partition(&log)->segment_index);
        for (uint32_t i = 0; i < 3; i++)
            cleaner_retain(log.store->cleaner, now_ms += 20000);
        assert_null(small_log_partition(&log)->segment_index);
        small_log_settle(&log);
    }
    uint32_t number = partition_segment(small_log_partition(&log), 0);
    const uint8_t *block =
        log.disk->blocks + segment_index_offset(&log.store->journal->layout, number);
    const struct index *index = (const struct index *)block;
    assert_true(index_holds(index, number, log.store->partitions->directory.segments[number].mark));
    for (uint32_t i = 1; i < index->count; i++)
        assert_true(index->entries[i].at - index->entries[i - 1].at < SMALL_LOG_SEGMENT / 16);
    assert_int_equal(index->entries[0].at, 0);
    assert_true(index->entries[index->count - 1].at > SMALL_LOG_SEGMENT / 8 * 7);
    small_log_close(&log);
    free(history);
}

static void check_time(struct small_log *log, const struct history *history, uint64_t time_ms)
{
    struct store_find find =
        small_log_find_time(log->store, log->disk, small_log_partition(log), time_ms);
    uint64_t expected = 0;
    while (expected < history->count && (uint64_t)history->times[expected] < time_ms)
        expected++;
    if (expected == history->count) {
        assert_int_equal(find.offset, UINT64_MAX);
        return;
    }
    assert_int_equal(find.offset, expected);
    assert_int_equal(find.timestamp_ms, history->times[expected]);
}

static void a_record_is_found_by_its_time(void **state)
{
    struct small_log log;
    struct random random = random_from_seed(4);
    struct history *history = calloc(1, sizeof(*history));
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    check_time(&log, history, 0);
    for (uint32_t round = 0; round < 6; round++) {
        fill(&log, &random, history, BATCHES / 6);
        if (round == 3)
            small_log_restart(&log, true);
        for (uint32_t i = 0; i < 100; i++)
            check_time(&log, history, random_below(&random, history->count * 10 + 400));
        check_time(&log, history, 0);
    }
    small_log_restart(&log, false);
    uint64_t bytes = log.disk->read_bytes;
    for (uint32_t i = 0; i < 100; i++)
        check_time(&log, history, random_below(&random, newest_segment(&log) * 10));
    assert_true(log.disk->read_bytes - bytes < 100 * SMALL_LOG_SEGMENT);
    small_log_close(&log);
    free(history);
}

// Appends a batch whose header tells of a later time than its only record has.
static void append_liar(struct small_log *log, int64_t record_ms, uint32_t told_ms)
{
    const struct record record = {.timestamp_ms = record_ms, .value = span_of("", 0)};
    struct span bytes = small_log_batch(log, record, COMPRESSION_NONE);
    uint8_t *memory = log->memory;
    store_be32(memory + 39, told_ms); // the lower half of the max timestamp
    store_be32(memory + 17, crc32c(0, span_of(memory + 21, bytes.size - 21)));
    small_log_append_batch(log, bytes);
}

// Else one search would look at all records of each.
static void a_batch_that_lies_of_its_time_is_found_by_that(void **state)
{
    struct small_log log;
    struct store_find find = {.done = small_log_found};
    enum error error;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    append_liar(&log, 10, 10);
    append_liar(&log, 10, 2000);
    append_liar(&log, 10, 3000);
    assert_true(
        partition_find_time(log.store->partitions, small_log_partition(&log), 1000, &find, &error));
    assert_int_equal(error, ERROR_NONE);
    assert_int_equal(find.offset, 1);
    assert_int_equal(find.timestamp_ms, 2000);
    small_log_close(&log);
}

// As many as one group takes, all of the same size. They are not stored before the log is settled.
static void append_same(struct small_log *log, int64_t time_ms)
{
    static struct store_append appends[SAME];
    static uint8_t value[VALUE_SIZE];
    struct record record = {.timestamp_ms = time_ms, .value = span_of(value, VALUE_SIZE)};
    for (uint32_t i = 0; i < SAME; i++) {
        struct span bytes = small_log_batch(log, record, COMPRESSION_NONE);
        appends[i].done = small_log_appended;
        assert_int_equal(small_log_start_append(log, small_log_partition(log), bytes, &appends[i]),
                         ERROR_NONE);
    }
}

// What else was under way does not get to the disk.
static void write_only(struct disk *disk, uint64_t offset)
{
    do
        for (uint32_t i = disk->waiting_count; i-- > 0;)
            if (disk->waiting[i].offset != offset) {
                free(disk->waiting[i].copy);
                disk->waiting[i] = disk->waiting[--disk->waiting_count];
            }
    while (disk_step(disk));
}

static void an_index_of_what_was_never_stored_is_forgotten(void **state)
{
    struct small_log log;
    struct history history = {.count = 2 * SAME};
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    append_same(&log, 1);
    small_log_settle(&log);
    small_log_restart(&log, false);
    append_same(&log, 1);
    for (uint32_t i = 0; i < 3; i++)
        cleaner_retain(log.store->cleaner, 1000000 + i * 20000);
    uint32_t number = partition_segment(small_log_partition(&log), 0);
    write_only(log.disk, segment_index_offset(&log.store->journal->layout, number));
    small_log_restart(&log, false);
    assert_int_equal(partition_offsets(small_log_partition(&log)).next, SAME);
    append_same(&log, 1000);
    small_log_settle(&log);
    small_log_restart(&log, false);
    for (uint32_t i = 0; i < 2 * SAME; i++)
        history.times[i] = i < SAME ? 1 : 1000;
    check_time(&log, &history, 500);
    small_log_close(&log);
}

// Each of these batches is written by itself, with zeros up to the next block.
static void a_cold_read_goes_on_behind_padding(void **state)
{
    static const uint8_t value[VALUE_SIZE];
    const uint32_t at_once = STORE_PIECES + 4;
    struct record record = {.timestamp_ms = 1, .value = span_of(value, sizeof(value))};
    struct small_log log;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    for (uint32_t i = 0; i < 2 * at_once; i++) {
        small_log_append(&log, &record, 1, COMPRESSION_NONE);
        settle_all(log.store->partitions);
        small_log_settle(&log);
    }
    small_log_restart(&log, false);
    uint64_t offset = 0, before = log.disk->reads;
    for (uint32_t round = 1; round <= 2; round++) {
        struct store_read read;
        small_log_read(&log, offset, (at_once - 1) * DEVICE_BLOCK, &read);
        for (uint32_t i = 0; i < read.count; i++) {
            struct cursor cursor = cursor_of(read.pieces[i]);
            struct batch batch;
            while (batch_read(&cursor, &batch) == BATCH_OK)
                assert_int_equal(batch.base_offset, offset++);
            assert_int_equal(cursor_left(&cursor), 0);
        }
        partition_read_end(&read);
        assert_in_range(offset, round * (at_once - 1), round * at_once);
        assert_int_equal(log.disk->reads - before, round);
    }
    assert_int_equal(store_figures(log.store)->rotten, 0);
    small_log_close(&log);
}

// Returns true if the read did not have to wait for the disk.
static bool read_shared(struct small_log *log, uint64_t offset, uint32_t size,
                        struct store_read *read)
{
    enum error error;
    read->done = small_log_read_ended;
    return partition_read_shared(log->store->partitions, small_log_partition(log), offset, size,
                                 true, read, &error);
}

static void cold_reads_are_shared_and_read_ahead(void **state)
{
    static const uint8_t value[1000];
    const uint32_t count = 6000, size = 64u << 10; // more than the log's memory
    struct store_read reads[4];
    struct small_log log;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    for (uint32_t i = 0; i < count; i++)
        small_log_append_value(&log, value, sizeof(value));
    small_log_restart(&log, false);
    for (uint32_t round = 0; round < 2; round++) {
        uint64_t before = log.disk->read_bytes, waits = 0;
        for (uint64_t offset = 0; offset < count;) {
            for (uint32_t i = 0; i < 3; i++)
                waits += !read_shared(&log, offset, size, &reads[i]);
            small_log_settle(&log);
            assert_int_equal(load_be64(reads[0].pieces[0].data), offset);
            assert_ptr_equal(reads[0].pieces[0].data, reads[2].pieces[0].data);
            uint64_t middle = (offset + end_of(&reads[0])) / 2;
            assert_true(read_shared(&log, middle, 1, &reads[3]));
            assert_int_equal(end_of(&reads[3]), middle + 1);
            offset = end_of(&reads[0]);
            for (uint32_t i = 0; i < 4; i++)
                partition_read_end(&reads[i]);
        }
        assert_int_equal(waits, 2 * 3);
        assert_true(log.disk->read_bytes - before < small_log_partition(&log)->size * 11 / 10);
    }
    small_log_close(&log);
}

static void compacted_records_are_not_served_from_a_shared_read(void **state)
{
    static const uint8_t value[30000];
    struct record record = {.key = span_of("k", 1), .value = span_of(value, sizeof(value))};
    struct store_read read;
    struct small_log log;
    small_log_open(&log, DISK_SIZE, &(struct store_topic){.compacted = true});
    for (uint32_t i = 0; i < 10; i++)
        small_log_append(&log, &record, 1, COMPRESSION_NONE);
    small_log_restart(&log, false);
    for (uint32_t round = 0; round < 2; round++) {
        read_shared(&log, 0, 1, &read);
        do
            small_log_settle(&log);
        while (cleaner_compact(log.store->cleaner, 0, STORE_COMPACT_STEP));
        assert_int_equal(end_of(&read) > 1, round);
        partition_read_end(&read);
    }
    small_log_close(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cold_reads_are_shared_and_read_ahead),
        cmocka_unit_test(compacted_records_are_not_served_from_a_shared_read),
        cmocka_unit_test(a_seek_costs_the_index_and_one_range),
        cmocka_unit_test(an_open_segment_is_scanned_once),
        cmocka_unit_test(who_goes_on_does_not_seek),
        cmocka_unit_test(an_idle_partition_has_no_index_in_memory),
        cmocka_unit_test(a_record_is_found_by_its_time),
        cmocka_unit_test(a_batch_that_lies_of_its_time_is_found_by_that),
        cmocka_unit_test(an_index_of_what_was_never_stored_is_forgotten),
        cmocka_unit_test(a_cold_read_goes_on_behind_padding),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
