// Topics come and go, and others get their numbers and their segments: what the journal still has
// of the old ones does not come back in their place.
#include <stdio.h>
#include <string.h>

#include "storage/log/maintenance/cleaner.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define DISK_SIZE (4u << 20)

static const struct store_topic topic = {.name = {(const uint8_t *)"t", 1},
                                         .partitions = 1,
                                         .retention_ms = UINT64_MAX,
                                         .retention_bytes = UINT64_MAX};

// What is appended to it is not flushed.
static const struct store_topic unsafe_topic = {.name = {(const uint8_t *)"t", 1},
                                                .partitions = 1,
                                                .durability = STORE_PROCESS_CRASH,
                                                .retention_ms = UINT64_MAX,
                                                .retention_bytes = UINT64_MAX};

static void renew_topic(struct small_log *log, const struct store_topic *options)
{
    struct store_waiter waiter = {.done = small_log_changed};
    small_log_delete_topic(log, options->name);
    assert_int_equal(store_create_topic(log->store, options, &waiter), ERROR_NONE);
    small_log_settle(log);
}

static void append(struct small_log *log, uint32_t number)
{
    char text[32];
    size_t size = (size_t)snprintf(text, sizeof(text), "record %u", number);
    small_log_append_value(log, text, size);
}

static void check(struct small_log *log, uint32_t number)
{
    char text[32];
    size_t size = (size_t)snprintf(text, sizeof(text), "record %u", number);
    struct store_read read = {.count = 0};
    struct record_reader reader;
    struct record record;
    struct batch batch;
    small_log_read(log, 0, 4096, &read);
    assert_int_equal(read.count, 1);
    struct cursor cursor = cursor_of(read.pieces[0]);
    assert_int_equal(batch_read(&cursor, &batch), BATCH_OK);
    assert_int_equal(record_reader_init(&reader, &batch, NULL, NULL, 0), ERROR_NONE);
    assert_int_equal(record_next(&reader, &record), ERROR_NONE);
    assert_int_equal(record.value.size, size);
    assert_memory_equal(record.value.data, text, size);
    partition_read_end(&read);
}

static void a_deleted_topic_does_not_come_back_in_a_new_one(void **state)
{
    for (uint32_t count = 1; count < 60; count++) {
        struct small_log log;
        small_log_open(&log, DISK_SIZE, &topic);
        for (uint32_t i = 0; i < count; i++) {
            renew_topic(&log, &topic);
            append(&log, i);
        }
        small_log_restart(&log, true);
        check(&log, count - 1);
        small_log_close(&log);
    }
}

// The journal gets to the disk, what lies in segments does not.
static void lose_segments(struct disk *disk)
{
    for (uint64_t i = 0; i < disk->cache_count; i++) {
        struct disk_write *write = &disk->cache[i];
        if (write->size < STORE_SMALL_MAX)
            memcpy(disk->stable + write->offset, write->bytes, write->size);
        write->size = 0;
    }
}

static void append_large(struct small_log *log, uint8_t content)
{
    static uint8_t value[STORE_SMALL_MAX];
    memset(value, content, sizeof(value));
    small_log_append_value(log, value, sizeof(value));
}

static void what_did_not_get_to_its_segment_is_not_what_was_there_before(void **state)
{
    for (uint8_t count = 1; count < 20; count++) { // later, a snapshot has all of it flushed
        struct small_log log;
        small_log_open(&log, DISK_SIZE, &unsafe_topic);
        for (uint8_t i = 0; i < count; i++) {
            renew_topic(&log, &unsafe_topic);
            append_large(&log, i);
        }
        lose_segments(log.disk);
        small_log_restart(&log, true);
        assert_int_equal(partition_offsets(small_log_partition(&log)).next, 0);
        small_log_close(&log);
    }
}

static const struct device_calls *usual;
static uint64_t segments_from; // bytes: what is written from there on never gets to the disk

static void write_journal_only(struct device *device, const struct device_write *write,
                               bool awaited, struct device_operation *operation)
{
    if (write->offset < segments_from)
        usual->write(device, write, awaited, operation);
}

// Records that all look the same but for whose they are.
static void append_of(struct small_log *log, uint8_t owner)
{
    static uint8_t value[3000];
    memset(value, owner, sizeof(value));
    small_log_append_value(log, value, sizeof(value));
}

// Returns how many there are.
static uint32_t check_all_of(struct small_log *log, uint8_t owner)
{
    struct store_offsets offsets = partition_offsets(small_log_partition(log));
    uint32_t count = 0;
    for (uint64_t offset = offsets.first; offset < offsets.next;) {
        struct store_read read = {.count = 0};
        small_log_read(log, offset, 1, &read);
        if (read.count == 0)
            break;
        assert_int_equal(read.pieces[0].data[read.pieces[0].size - 2], owner);
        offset = batch_next_offset_at(read.pieces[0].data);
        partition_read_end(&read);
        count++;
    }
    return count;
}

static void fill_all_segments(struct small_log *log)
{
    for (uint32_t i = 0; i < log->store->journal->layout.segment_count; i++) {
        renew_topic(log, &topic);
        for (uint32_t k = 0; k < 3; k++)
            append_of(log, 1);
        small_log_restart(log, false);
    }
    renew_topic(log, &topic);
}

// The journal's first frame of a partition rots, which says that it has the segment. Returns how
// many records are left.
static uint32_t lose_first_frame(uint32_t count, bool segments_are_written)
{
    struct small_log log;
    small_log_open(&log, DISK_SIZE, &topic);
    fill_all_segments(&log);
    const struct superblock *layout = &log.store->journal->layout;
    uint64_t frame = journal_offset(layout) + log.store->journal->position % layout->journal_size;
    struct device_calls calls = *log.disk->device.calls;
    usual = log.disk->device.calls;
    calls.write = write_journal_only;
    segments_from = segments_are_written ? UINT64_MAX : segment_offset(layout, 0);
    log.disk->device.calls = &calls;
    for (uint32_t i = 0; i < count; i++)
        append_of(&log, 2);
    log.disk->device.calls = usual;
    disk_rot(log.disk, frame + 100);
    small_log_restart(&log, !segments_are_written);
    assert_true(store_figures(log.store)->journal_rotten > 0);
    uint32_t left = check_all_of(&log, 2);
    small_log_close(&log);
    return left;
}

static void rot_does_not_show_who_had_the_segment_before(void **state)
{
    static const uint32_t counts[] = {2, 10, 60}; // the last are behind a snapshot
    for (uint32_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++) {
        assert_int_equal(lose_first_frame(counts[i], false), counts[i] - 1);
        assert_int_equal(lose_first_frame(counts[i], true), counts[i]);
    }
}

// Takes the read that is under way off the disk's hands.
static struct disk_operation hold_read(struct disk *disk)
{
    assert_int_equal(disk->waiting_count, 1);
    struct disk_operation held = disk->waiting[--disk->waiting_count];
    assert_int_equal(held.act, DISK_READ);
    return held;
}

struct reading {
    struct store_read read; // first
    struct store_find find;
    uint32_t ended;
};

static void not_there(struct store_read *read, enum error error)
{
    assert_int_equal(error, ERROR_NOT_FOUND);
    ((struct reading *)read)->ended++;
}

static void not_found(struct store_find *find, enum error error)
{
    assert_int_equal(error, ERROR_NOT_FOUND);
    ((struct reading *)((uint8_t *)find - offsetof(struct reading, find)))->ended++;
}

static void who_reads_a_deleted_topic_gets_nothing_of_a_new_one(void **state)
{
    struct small_log log;
    struct reading reading = {.read.done = not_there, .find.done = not_found};
    enum error error;
    small_log_open(&log, DISK_SIZE, &topic);
    append(&log, 1);
    small_log_restart(&log, false);
    struct partition *partition = small_log_partition(&log);
    assert_false(partition_read(log.store->partitions, partition, 0, 4096, &reading.read, &error));
    struct disk_operation held = hold_read(log.disk);
    assert_false(partition_find_time(log.store->partitions, partition, 0, &reading.find, &error));
    struct disk_operation other = hold_read(log.disk);
    renew_topic(&log, &topic);
    assert_ptr_equal(small_log_partition(&log), partition);
    append(&log, 2);
    log.disk->waiting[log.disk->waiting_count++] = held;
    log.disk->waiting[log.disk->waiting_count++] = other;
    small_log_settle(&log);
    assert_int_equal(reading.ended, 2);
    small_log_close(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_reads_a_deleted_topic_gets_nothing_of_a_new_one),
        cmocka_unit_test(a_deleted_topic_does_not_come_back_in_a_new_one),
        cmocka_unit_test(rot_does_not_show_who_had_the_segment_before),
        cmocka_unit_test(what_did_not_get_to_its_segment_is_not_what_was_there_before),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
