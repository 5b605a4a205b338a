// A sector of a segment that cannot be read costs the records in it and nothing else.
#include "storage/log/maintenance/cleaner.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define DISK_SIZE (4u << 20)
#define LARGE     20000u // bytes of a value that is written straight to its segment
#define RECORDS   10u

// Small and large batches alternate, and the last one is large.
static void open_log(struct small_log *log, enum store_durability durability)
{
    static const uint8_t value[LARGE];
    struct store_topic topic = small_log_forever;
    topic.durability = durability;
    small_log_open(log, DISK_SIZE, &topic);
    for (uint32_t i = 0; i < RECORDS; i++)
        small_log_append_value(log, value, i % 2 ? LARGE : 100);
}

static uint32_t count_readable(struct small_log *log)
{
    uint32_t count = 0;
    for (uint64_t offset = 0; offset < RECORDS; count++) {
        struct store_read read = {.count = 0};
        small_log_read(log, offset, 1, &read);
        if (read.count == 0)
            break;
        offset = batch_next_offset_at(read.pieces[0].data);
        partition_read_end(&read);
    }
    return count;
}

static void the_log_opens_whichever_block_fails(void **state)
{
    const uint32_t used_blocks = RECORDS / 2 * 6;
    for (uint32_t block = 0; block <= used_blocks; block++) {
        struct small_log log;
        open_log(&log, block % 2 ? STORE_POWER_CUT : STORE_PROCESS_CRASH);
        const struct superblock *layout = &log.store->journal->layout;
        log.disk->unreadable = block < used_blocks
                                   ? segment_offset(layout, 0) + (uint64_t)block * DEVICE_BLOCK
                                   : segment_index_offset(layout, 0);
        log.disk->unreadable_size = DISK_SECTOR;
        small_log_restart(&log, false);
        assert_int_equal(partition_offsets(small_log_partition(&log)).next, RECORDS);
        assert_int_equal(count_readable(&log), block < used_blocks ? RECORDS - 1 : RECORDS);
        log.disk->unreadable_size = 0; // nothing was overwritten
        assert_int_equal(count_readable(&log), RECORDS);
        small_log_close(&log);
    }
}

// Recovery then reads the segment to find out which batches the lost frame described.
static void the_log_opens_if_the_journal_is_corrupt_too(void **state)
{
    for (uint32_t block = 0; block < RECORDS / 2 * 6; block++) {
        struct small_log log;
        open_log(&log, STORE_POWER_CUT);
        const struct superblock *layout = &log.store->journal->layout;
        disk_rot(log.disk, journal_offset(layout) + (uint64_t)3 * DEVICE_BLOCK + 100);
        log.disk->unreadable = segment_offset(layout, 0) + (uint64_t)block * DEVICE_BLOCK;
        log.disk->unreadable_size = DISK_SECTOR;
        small_log_restart(&log, false);
        assert_true(store_figures(log.store)->journal_rotten > 0);
        assert_int_equal(partition_offsets(small_log_partition(&log)).next, RECORDS);
        assert_in_range(count_readable(&log), RECORDS - 2, RECORDS);
        small_log_close(&log);
    }
}

static void read_failed(struct store_read *read, enum error error)
{
    assert_int_equal(error, ERROR_DEVICE);
}

// Such a disk may come back, so consumers must not skip the records.
static void many_bad_blocks_are_an_error(void **state)
{
    struct small_log log;
    struct store_read read = {.done = read_failed};
    enum error error;
    open_log(&log, STORE_POWER_CUT);
    small_log_restart(&log, false);
    log.disk->unreadable = segment_offset(&log.store->journal->layout, 0);
    log.disk->unreadable_size = SMALL_LOG_SEGMENT;
    assert_false(partition_read(log.store->partitions, small_log_partition(&log), 0, 1u << 20,
                                &read, &error));
    small_log_settle(&log);
    assert_false(read.under_way);
    small_log_close(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_log_opens_whichever_block_fails),
        cmocka_unit_test(the_log_opens_if_the_journal_is_corrupt_too),
        cmocka_unit_test(many_bad_blocks_are_an_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
