// What opening reads, and what it makes of damage at the journal's end and of blocks that fail.
#include <string.h>

#include "storage/log/check.h"
#include "storage/log/maintenance/cleaner.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define DISK_SIZE (8u << 20)
#define LARGE     100000u // bytes of a value that is written to its segment at once

static void open_log(struct small_log *log, enum store_durability durability)
{
    const struct store_topic topic = {
        .durability = durability, .retention_ms = UINT64_MAX, .retention_bytes = UINT64_MAX};
    small_log_open(log, DISK_SIZE, &topic);
}

static void append(struct small_log *log, uint32_t size)
{
    static const uint8_t value[LARGE];
    small_log_append_value(log, value, size);
}

static uint64_t next_offset(const struct small_log *log)
{
    return partition_offsets(small_log_partition(log)).next;
}

// Returns the bytes of segments that were read for it.
static uint64_t restart(struct small_log *log)
{
    uint64_t before = log->disk->read_bytes;
    small_log_restart(log, false);
    return log->disk->read_bytes - before - segment_offset(&log->store->journal->layout, 0);
}

static void opening_reads_no_more_of_a_longer_log(void **state)
{
    for (uint32_t count = 10; count < 50; count += 9) {
        struct small_log log;
        open_log(&log, STORE_PROCESS_CRASH);
        uint64_t most =
            4 * log.store->journal->layout.journal_size + 2 * LARGE; // then a flush starts
        for (uint32_t i = 0; i < count; i++)
            append(&log, LARGE);
        assert_in_range(restart(&log), 0, most);
        assert_int_equal(next_offset(&log), count);
        small_log_close(&log);
    }
}

// Where on the disk the next frame goes.
static uint64_t next_frame(const struct small_log *log)
{
    const struct superblock *layout = &log->store->journal->layout;
    return journal_offset(layout) + log->store->journal->position % layout->journal_size;
}

static void rot_in_the_last_batch_of_an_idle_log_is_rot(void **state)
{
    for (enum store_durability durability = 0; durability < STORE_DURABILITIES; durability++) {
        struct small_log log;
        open_log(&log, durability);
        append(&log, LARGE);
        uint64_t end = next_frame(&log);
        for (uint32_t i = 0; i < 5; i++) {
            journal_seal(log.store->journal);
            small_log_settle(&log);
        }
        assert_in_range(next_frame(&log), end, end + 2 * DEVICE_BLOCK); // then the disk may rest
        disk_rot(log.disk, segment_offset(&log.store->journal->layout, 0) + 1000);
        small_log_restart(&log, true);
        assert_int_equal(next_offset(&log), 1);
        assert_int_equal(small_log_verify(&log)->rot_count, 1);
        small_log_close(&log);
    }
}

static void rot_in_the_last_group_of_a_stopped_log_is_rot(void **state)
{
    struct small_log log;
    open_log(&log, STORE_POWER_CUT);
    append(&log, 100);
    uint64_t last = next_frame(&log);
    append(&log, 100);
    store_stop(log.store);
    disk_rot(log.disk, last + 100);
    small_log_restart(&log, true);
    assert_int_equal(store_figures(log.store)->journal_rotten, DEVICE_BLOCK);
    assert_int_equal(next_offset(&log), 2);
    small_log_close(&log);
}

static void no_batch_is_read_after_a_stop(void **state)
{
    struct small_log log;
    open_log(&log, STORE_NOTHING);
    append(&log, LARGE);
    store_stop(log.store);
    disk_restart(log.disk, true);
    assert_int_equal(restart(&log), 0);
    assert_int_equal(next_offset(&log), 1);
    small_log_close(&log);
}

static void a_sector_that_cannot_be_read_is_rot(void **state)
{
    for (uint32_t i = 0; i < 6; i++) {
        struct small_log log;
        struct health *health;
        char why[ERRBUF_SIZE];
        open_log(&log, STORE_POWER_CUT);
        uint64_t frame = next_frame(&log);
        append(&log, 100);
        append(&log, 100);
        store_stop(log.store);
        const struct superblock *layout = &log.store->journal->layout;
        const uint64_t places[] = {
            frame,        next_frame(&log),           0,
            DEVICE_BLOCK, snapshot_offset(layout, 0), snapshot_offset(layout, 1)};
        log.disk->unreadable = places[i];
        log.disk->unreadable_size = DISK_SECTOR;
        small_log_restart(&log, true);
        assert_int_equal(next_offset(&log), 2);
        assert_int_equal(store_figures(log.store)->journal_rotten > 0, places[i] == frame);
        assert_int_equal(health_check(&log.disk->device, &health, why), ERROR_NONE);
        health_free(health);
        small_log_close(&log);
    }
}

// It may come back, with all that is on it.
static void a_disk_that_reads_little_is_left_alone(void **state)
{
    const struct store_options options = {.memory = 4u << 20};
    struct small_log log;
    struct store *store;
    char why[ERRBUF_SIZE];
    open_log(&log, STORE_POWER_CUT);
    append(&log, 100);
    log.disk->unreadable_size = 2 * DEVICE_BLOCK;
    assert_int_equal(store_open(&log.disk->device, &options, &store, why), ERROR_DEVICE);
    log.disk->unreadable = journal_offset(&log.store->journal->layout);
    log.disk->unreadable_size = log.store->journal->layout.journal_size;
    assert_int_equal(store_open(&log.disk->device, &options, &store, why), ERROR_DEVICE);
    log.disk->unreadable_size = 0;
    small_log_restart(&log, true);
    assert_int_equal(next_offset(&log), 1);
    small_log_close(&log);
}

// Two frames cannot be read at one start, so that the journal goes on at the place of the first.
static void lose_two_frames(struct small_log *log)
{
    open_log(log, STORE_POWER_CUT);
    append(log, 100);
    log->disk->unreadable = next_frame(log);
    append(log, 200);
    append(log, 200);
    log->disk->unreadable_size = 2 * DEVICE_BLOCK;
    small_log_restart(log, true);
    log->disk->unreadable_size = 0;
}

static void a_frame_that_comes_back_is_not_the_next_one(void **state)
{
    struct small_log log;
    lose_two_frames(&log);
    append(&log, 100);
    small_log_restart(&log, true);
    assert_int_equal(next_offset(&log), 2);
    small_log_close(&log);
}

static void a_frame_that_was_not_overwritten_breaks_the_chain(void **state)
{
    struct small_log log;
    uint8_t old[DEVICE_BLOCK];
    lose_two_frames(&log);
    uint8_t *frame = log.disk->stable + next_frame(&log);
    memcpy(old, frame, sizeof(old));
    append(&log, 100);
    append(&log, 100);
    memcpy(frame, old, sizeof(old));
    small_log_restart(&log, true);
    assert_int_equal(store_figures(log.store)->journal_rotten, DEVICE_BLOCK);
    assert_int_equal(next_offset(&log), 3);
    small_log_close(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(opening_reads_no_more_of_a_longer_log),
        cmocka_unit_test(rot_in_the_last_batch_of_an_idle_log_is_rot),
        cmocka_unit_test(rot_in_the_last_group_of_a_stopped_log_is_rot),
        cmocka_unit_test(no_batch_is_read_after_a_stop),
        cmocka_unit_test(a_sector_that_cannot_be_read_is_rot),
        cmocka_unit_test(a_disk_that_reads_little_is_left_alone),
        cmocka_unit_test(a_frame_that_comes_back_is_not_the_next_one),
        cmocka_unit_test(a_frame_that_was_not_overwritten_breaks_the_chain),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
