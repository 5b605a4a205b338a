// Formatting, growing and refusing a device, with a power cut at every step.
#include <stdlib.h>
#include <string.h>

#include "storage/log/check.h"
#include "storage/log/maintenance/cleaner.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define SMALL_SIZE (4u << 20)
#define LARGE_SIZE (12u << 20)
#define VALUE_SIZE 100000u

static enum error try_open(struct disk *disk, enum store_format format, char *why)
{
    const struct store_options options = {.memory = 4u << 20,
                                          .journal_size = 512u << 10,
                                          .segment_size = SMALL_LOG_SEGMENT,
                                          .format = format};
    struct store *store = NULL;
    enum error error = store_open(&disk->device, &options, &store, why);
    disk_restart(disk, true);
    store_close(store);
    return error;
}

static void append(struct small_log *log, uint32_t size)
{
    static uint8_t value[VALUE_SIZE];
    memset(value, (int)(partition_offsets(small_log_partition(log)).next % 251), size);
    small_log_append_value(log, value, size);
}

static void fill(struct small_log *log)
{
    while (space_available(log->store->cleaner, NULL) > 0)
        append(log, VALUE_SIZE);
    append(log, 100); // only the journal has this one
}

static void check_records(struct small_log *log, uint64_t count)
{
    assert_int_equal(partition_offsets(small_log_partition(log)).next, count);
    for (uint64_t offset = 0; offset < count; offset++) {
        struct store_read read = {.count = 0};
        small_log_read(log, offset, 1, &read);
        assert_int_equal(read.count, 1);
        assert_int_equal(batch_next_offset_at(read.pieces[0].data), offset + 1);
        assert_int_equal(read.pieces[0].data[read.pieces[0].size - 2], offset % 251);
        partition_read_end(&read);
    }
}

static void resize(struct disk *disk, uint64_t size)
{
    disk->blocks = realloc(disk->blocks, size);
    disk->stable = realloc(disk->stable, size);
    if (size > disk->device.size) {
        memset(disk->blocks + disk->device.size, 0x55, size - disk->device.size);
        memset(disk->stable + disk->device.size, 0x55, size - disk->device.size);
    }
    disk->device.size = disk->device.ready = size;
}

static void overwrite(struct disk *disk, uint64_t offset, int byte, uint64_t size)
{
    memset(disk->blocks + offset, byte, size);
    memset(disk->stable + offset, byte, size);
}

static void assert_refused(struct disk *disk, enum store_format format, const char *expected)
{
    char why[ERRBUF_SIZE] = "";
    uint8_t *before = malloc(disk->device.size);
    memcpy(before, disk->blocks, disk->device.size);
    assert_int_equal(try_open(disk, format, why), ERROR_INVALID);
    if (!strstr(why, expected) || strstr(why, "zero") || strstr(why, "--format"))
        fail_msg("%s", why);
    assert_memory_equal(before, disk->blocks, disk->device.size);
    free(before);
}

static void interrupted_formatting_starts_again(void **state)
{
    char why[ERRBUF_SIZE];
    enum error error = ERROR_DEVICE;
    for (uint64_t operations = 0; error; operations++) {
        struct disk *disk = disk_create(SMALL_SIZE, operations);
        disk->left = operations;
        error = try_open(disk, STORE_FORMAT_IF_BLANK, why);
        assert_int_equal(try_open(disk, STORE_FORMAT_IF_BLANK, why), ERROR_NONE);
        disk_destroy(disk);
    }
}

static void unknown_data_is_formatted_only_on_request(void **state)
{
    char why[ERRBUF_SIZE];
    struct disk *disk = disk_create(SMALL_SIZE, 1);
    overwrite(disk, SMALL_SIZE - 1, 1, 1);
    assert_refused(disk, STORE_FORMAT_IF_BLANK, "not a Weir log");
    assert_int_equal(try_open(disk, STORE_FORMAT_REQUESTED, why), ERROR_NONE);
    assert_refused(disk, STORE_FORMAT_REQUESTED, "already contains a Weir log");
    assert_int_equal(try_open(disk, STORE_FORMAT_IF_BLANK, why), ERROR_NONE);
    disk_destroy(disk);
}

static void a_damaged_log_is_named_and_left_alone(void **state)
{
    const struct {
        int byte;
        uint64_t size;
    } damages[] = {{0, 2 * DEVICE_BLOCK}, {'x', 2 * DEVICE_BLOCK}, {0, 512u << 10}};
    for (size_t i = 0; i < COUNT_OF(damages); i++) {
        struct small_log log;
        char why[ERRBUF_SIZE];
        small_log_open(&log, SMALL_SIZE, &small_log_forever);
        append(&log, 100);
        overwrite(log.disk, 0, damages[i].byte, damages[i].size);
        assert_refused(log.disk, STORE_FORMAT_IF_BLANK, "the log is damaged");
        assert_refused(log.disk, STORE_FORMAT_REQUESTED, "the log is damaged");
        assert_int_equal(try_open(log.disk, STORE_FORMAT_FORCED, why), ERROR_NONE);
        small_log_restart(&log, true);
        assert_int_equal(partitions_topic_count(log.store->partitions), 0);
        small_log_close(&log);
    }
}

static void a_log_without_snapshots_is_damaged(void **state)
{
    struct small_log log;
    small_log_open(&log, SMALL_SIZE, &small_log_forever);
    const struct superblock *layout = &log.store->journal->layout;
    overwrite(log.disk, snapshot_offset(layout, 0), 0, 2 * layout->snapshot_size);
    assert_refused(log.disk, STORE_FORMAT_IF_BLANK, "the log is damaged");
    small_log_close(&log);
}

static void a_truncated_log_is_named_and_left_alone(void **state)
{
    const uint64_t sizes[] = {SMALL_SIZE / 2, 2 * DEVICE_BLOCK, DEVICE_BLOCK};
    struct small_log log;
    small_log_open(&log, SMALL_SIZE, &small_log_forever);
    for (size_t i = 0; i < COUNT_OF(sizes); i++) {
        resize(log.disk, sizes[i]);
        assert_refused(log.disk, STORE_FORMAT_IF_BLANK, "the log is truncated");
    }
    small_log_close(&log);
}

static void a_newer_format_is_left_alone(void **state)
{
    struct small_log log;
    small_log_open(&log, SMALL_SIZE, &small_log_forever);
    struct superblock newer = log.store->journal->layout;
    newer.version = FORMAT_VERSION_MAX + 1;
    layout_seal(&newer);
    memcpy(log.disk->blocks, &newer, sizeof(newer));
    memcpy(log.disk->stable, &newer, sizeof(newer));
    assert_refused(log.disk, STORE_FORMAT_IF_BLANK, "Use the version that wrote it");
    small_log_close(&log);
}

static void a_corrupt_superblock_is_repaired(void **state)
{
    struct small_log log;
    small_log_open(&log, SMALL_SIZE, &small_log_forever);
    append(&log, 100);
    for (uint64_t i = 0; i < 4; i++) {
        overwrite(log.disk, i % 2 * DEVICE_BLOCK, 0, DEVICE_BLOCK);
        small_log_restart(&log, true);
        check_records(&log, 1);
    }
    small_log_close(&log);
}

static void a_full_log_grows_whenever_the_power_is_cut(void **state)
{
    char why[ERRBUF_SIZE];
    enum error error = ERROR_DEVICE;
    for (uint64_t operations = 0; error; operations++) {
        struct small_log log;
        small_log_open(&log, SMALL_SIZE, &small_log_forever);
        fill(&log);
        uint64_t count = partition_offsets(small_log_partition(&log)).next;
        resize(log.disk, SMALL_SIZE * 2);
        log.disk->left = operations;
        error = try_open(log.disk, STORE_FORMAT_IF_BLANK, why);
        small_log_restart(&log, true);
        check_records(&log, count);
        assert_in_range(space_available(log.store->cleaner, NULL), 12, 16);
        small_log_close(&log);
    }
}

// The segments that held the snapshots after one step take records after the next.
static void a_log_grows_again_and_again(void **state)
{
    struct small_log log;
    struct health *health;
    char why[ERRBUF_SIZE];
    small_log_open(&log, SMALL_SIZE, &small_log_forever);
    for (uint64_t size = SMALL_SIZE, step = 0; size <= LARGE_SIZE; size += step) {
        step += SMALL_LOG_SEGMENT; // the first steps are too small to be used
        resize(log.disk, size);
        small_log_restart(&log, true);
        if (space_available(log.store->cleaner, NULL) > 0)
            fill(&log);
    }
    uint64_t count = partition_offsets(small_log_partition(&log)).next;
    assert_true(space_usage(log.store->cleaner).bytes > LARGE_SIZE - SMALL_SIZE);
    small_log_restart(&log, true);
    check_records(&log, count);
    assert_int_equal(health_check(&log.disk->device, &health, why), ERROR_NONE);
    assert_int_equal(health->rot_count, 0);
    health_free(health);
    small_log_close(&log);
}

static void growing_raises_the_partition_limit(void **state)
{
    struct small_log log;
    small_log_open(&log, SMALL_SIZE, &small_log_forever);
    resize(log.disk, 80u << 20);
    small_log_restart(&log, true);
    assert_in_range(space_limits(log.store->cleaner).partitions_max, 300, 320);
    small_log_close(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(interrupted_formatting_starts_again),
        cmocka_unit_test(unknown_data_is_formatted_only_on_request),
        cmocka_unit_test(a_damaged_log_is_named_and_left_alone),
        cmocka_unit_test(a_log_without_snapshots_is_damaged),
        cmocka_unit_test(a_truncated_log_is_named_and_left_alone),
        cmocka_unit_test(a_newer_format_is_left_alone),
        cmocka_unit_test(a_corrupt_superblock_is_repaired),
        cmocka_unit_test(a_full_log_grows_whenever_the_power_is_cut),
        cmocka_unit_test(a_log_grows_again_and_again),
        cmocka_unit_test(growing_raises_the_partition_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
