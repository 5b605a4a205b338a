// Durability levels: what is read while a topic's level changes, and the background flush.
#include "storage/record/batch_builder.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define DISK_SIZE (8u << 20)
#define SMALL     100u         // bytes of a value
#define LARGE     6000u        // more than is left of the run that has the small ones
#define PLACED    60000u       // written directly to its segment
#define GROUP     8u           // batches per frame; with fewer, a snapshot would flush first
#define JOURNAL   (512u << 10) // small_log's

// Nobody waits for it.
static enum error try_append(struct small_log *log, uint32_t value_size,
                             struct store_append *append)
{
    static const uint8_t value[PLACED];
    const struct batch header = batch_new(1);
    const struct record record = {.value = span_of(value, value_size)};
    struct batch_builder builder;
    struct span bytes;
    batch_builder_init(&builder, &header, log->memory, SMALL_LOG_BATCH);
    assert_int_equal(batch_builder_append(&builder, &record), ERROR_NONE);
    batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &bytes);
    append->done = small_log_appended;
    return small_log_start_append(log, small_log_partition(log), bytes, append);
}

static void append(struct small_log *log, uint32_t value_size, struct store_append *append)
{
    assert_int_equal(try_append(log, value_size, append), ERROR_NONE);
}

static void what_does_not_last_yet_is_not_read(void **state)
{
    const struct store_topic careful = {.retention_ms = UINT64_MAX, .retention_bytes = UINT64_MAX};
    struct small_log log;
    struct store_append appends[4];
    small_log_open(&log, DISK_SIZE, &careful);
    append(&log, SMALL, &appends[0]);
    small_log_settle(&log);
    append(&log, SMALL, &appends[1]);
    append(&log, SMALL, &appends[2]);
    struct store_topic options = small_log_topic(&log, "t");
    struct store_waiter waiter = {.done = small_log_changed};
    options.durability = STORE_NOTHING;
    assert_int_equal(store_change_topic(log.store, &options, &waiter), ERROR_NONE);
    append(&log, LARGE, &appends[3]);
    store_submit(log.store);
    assert_int_equal(partition_offsets(small_log_partition(&log)).next, 4);
    for (uint64_t offset = 1; offset < 3; offset++) {
        struct store_read read;
        small_log_read(&log, offset, DEVICE_BLOCK, &read);
        assert_int_equal(read.count, 0);
        partition_read_end(&read);
    }
    small_log_settle(&log);
    struct store_read read;
    small_log_read(&log, 2, DEVICE_BLOCK, &read);
    assert_int_equal(read.count, 1);
    partition_read_end(&read);
    small_log_close(&log);
}

static void acknowledgements_continue_during_a_flush_up_to_a_limit(void **state)
{
    const struct store_topic topic = {.durability = STORE_PROCESS_CRASH,
                                      .retention_ms = UINT64_MAX,
                                      .retention_bytes = UINT64_MAX};
    struct small_log log;
    struct store_append appends[GROUP];
    small_log_open(&log, 4 * DISK_SIZE, &topic);
    uint64_t sent = 0;
    while (partition_offsets(small_log_partition(&log)).next == sent) {
        for (uint32_t i = 0; i < GROUP; i++)
            append(&log, PLACED, &appends[i]);
        sent += GROUP;
        store_submit(log.store);
        while (disk_step_except_flushes(log.disk))
            ;
    }
    assert_true(sent * PLACED > 8 * JOURNAL && sent * PLACED <= 17 * JOURNAL);
    small_log_settle(&log);
    small_log_restart(&log, true);
    assert_int_equal(partition_offsets(small_log_partition(&log)).next, sent);
    small_log_close(&log);
}

static uint64_t clock_ms;

static uint64_t now_ms(void)
{
    return clock_ms;
}

// Returns true if a record is acknowledged at this time although no flush ends.
static bool is_acknowledged_at(struct small_log *log, uint64_t time_ms)
{
    static struct store_append one;
    uint64_t before = partition_offsets(small_log_partition(log)).next;
    clock_ms = time_ms;
    append(log, SMALL, &one);
    store_submit(log->store);
    while (disk_step_except_flushes(log->disk))
        ;
    return partition_offsets(small_log_partition(log)).next > before;
}

static void a_power_cut_takes_at_most_one_interval(void **state)
{
    const struct store_topic topic = {.durability = STORE_PROCESS_CRASH,
                                      .retention_ms = UINT64_MAX,
                                      .retention_bytes = UINT64_MAX};
    struct small_log log;
    small_log_open(&log, DISK_SIZE, &topic);
    log.now_ms = now_ms;
    log.flush_ms = 1000;
    small_log_restart(&log, true);
    assert_int_equal(journal_flush_due_ms(log.store->journal), UINT64_MAX);
    assert_true(is_acknowledged_at(&log, 5000));
    assert_true(is_acknowledged_at(&log, 5400));
    assert_int_equal(journal_flush_due_ms(log.store->journal), 100);
    assert_true(is_acknowledged_at(&log, 5500)); // and the flush starts
    clock_ms = 5600;
    small_log_settle(&log);
    assert_int_equal(journal_flush_due_ms(log.store->journal), 400); // for the third record
    clock_ms = 6000;
    small_log_settle(&log);
    assert_int_equal(log.disk->cache_count, 0);
    assert_true(is_acknowledged_at(&log, 7000));
    assert_true(is_acknowledged_at(&log, 7999));
    assert_false(is_acknowledged_at(&log, 8000));
    small_log_close(&log);
}

// Returns true if a flush has emptied the disk's cache of records that are `age_ms` old.
static bool is_flushed_at(struct small_log *log, uint32_t value_size, uint64_t age_ms)
{
    struct store_append one;
    append(log, value_size, &one);
    small_log_settle(log);
    assert_true(log->disk->cache_count > 0);
    clock_ms += age_ms;
    small_log_settle(log);
    const bool is_flushed = log->disk->cache_count == 0;
    clock_ms += 1000;
    small_log_settle(log);
    return is_flushed;
}

static void large_batches_are_flushed_early_at_a_limited_rate(void **state)
{
    const struct store_topic topic = {.durability = STORE_PROCESS_CRASH,
                                      .retention_ms = UINT64_MAX,
                                      .retention_bytes = UINT64_MAX};
    struct small_log log;
    small_log_open(&log, DISK_SIZE, &topic);
    log.now_ms = now_ms;
    log.flush_ms = 1000;
    small_log_restart(&log, true);
    assert_true(is_flushed_at(&log, PLACED, 40));
    assert_false(is_flushed_at(&log, PLACED, 39));
    assert_false(is_flushed_at(&log, SMALL, 400));
    small_log_close(&log);
}

static void a_batch_of_16_kb_is_written_once_and_with_its_frame(void **state)
{
    struct small_log log;
    struct store_append one;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    for (uint32_t i = 0; i < 20; i++) {
        log.disk->device.commit = i % 2 ? DEVICE_FLUSHES : DEVICE_FORCES_UNIT_ACCESS;
        append(&log, 16000, &one);
        store_submit(log.store);
        assert_true(log.disk->waiting_count >= 2);
        assert_int_equal(log.disk->waiting[log.disk->waiting_count - 1].size, DEVICE_BLOCK);
        while (partition_offsets(small_log_partition(&log)).next == i)
            assert_true(disk_step(log.disk));
        small_log_restart(&log, true);
        assert_int_equal(partition_offsets(small_log_partition(&log)).next, i + 1);
    }
    small_log_close(&log);
}

// The end of a large batch can equal what the disk held before, so its CRC can miss a torn sector.
static void stale_bytes_after_an_unflushed_batch_are_cleared(void **state)
{
    const struct store_topic topic = {.durability = STORE_PROCESS_CRASH,
                                      .retention_ms = UINT64_MAX,
                                      .retention_bytes = UINT64_MAX};
    struct small_log log;
    struct store_append one;
    small_log_open(&log, DISK_SIZE, &topic);
    append(&log, PLACED, &one);
    small_log_settle(&log);
    const struct disk_write *write = &log.disk->cache[log.disk->cache[0].size < PLACED];
    assert_true(write->size > PLACED);
    log.disk->blocks[write->offset + write->size - 1] = 1;
    small_log_restart(&log, false);
    append(&log, PLACED, &one);
    small_log_settle(&log);
    assert_int_equal(partition_offsets(small_log_partition(&log)).next, 2);
    assert_int_equal(small_log_verify(&log)->rot_count, 0);
    small_log_close(&log);
}

// The frame that takes its place can have the same batch, and be torn in another sector.
static void a_torn_frame_does_not_come_back(void **state)
{
    const struct store_topic topic = {.durability = STORE_PROCESS_CRASH,
                                      .retention_ms = UINT64_MAX,
                                      .retention_bytes = UINT64_MAX};
    struct small_log log;
    struct store_append one;
    small_log_open(&log, DISK_SIZE, &topic);
    for (uint32_t i = 0; i < 2; i++) {
        append(&log, 2 * DISK_SECTOR, &one);
        small_log_settle(&log);
    }
    uint64_t torn = log.disk->cache[log.disk->cache_count - 1].offset + DISK_SECTOR;
    for (uint8_t is_torn = 2; is_torn-- > 0;) {
        log.disk->blocks[torn] = is_torn;
        small_log_restart(&log, false);
        assert_int_equal(partition_offsets(small_log_partition(&log)).next, 1);
    }
    small_log_close(&log);
}

// Appends while no flush ends. Returns the error that stopped it.
static enum error fill(struct small_log *log, struct store_append appends[GROUP], bool retains)
{
    enum error error = ERROR_NONE;
    while (!error) {
        for (uint32_t i = 0; i < GROUP && !error; i++)
            error = try_append(log, PLACED, &appends[i]);
        if (retains)
            cleaner_retain(log->store->cleaner, 1);
        store_submit(log->store);
        while (disk_step_except_flushes(log->disk))
            ;
    }
    return error;
}

static void append_when_there_is_room(struct small_log *log, struct store_append *append)
{
    while (try_append(log, PLACED, append) == ERROR_FULL)
        assert_true(disk_step(log->disk));
}

// Recovery must not take new data in a reused segment for a torn write of the old data.
static void a_crash_just_after_a_segment_is_reused_loses_nothing(void **state)
{
    const struct store_topic topic = {
        .durability = STORE_PROCESS_CRASH, .retention_ms = UINT64_MAX, .retention_bytes = 1};
    struct small_log log;
    struct store_append appends[GROUP];
    small_log_open(&log, DISK_SIZE / 2, &topic);
    assert_int_equal(fill(&log, appends, true), ERROR_FULL); // every free segment waits for a flush
    uint64_t acknowledged = partition_offsets(small_log_partition(&log)).next;
    append_when_there_is_room(&log, &appends[0]);
    small_log_restart(&log, false);
    assert_int_equal(partition_offsets(small_log_partition(&log)).next, acknowledged);
    assert_int_equal(small_log_verify(&log)->rot_count, 0);
    small_log_close(&log);
}

// The disk may keep the new data and lose the frame which says that the old data was flushed.
static void a_power_cut_just_after_a_segment_is_reused_loses_nothing_flushed(void **state)
{
    const struct store_topic topic = {
        .durability = STORE_PROCESS_CRASH, .retention_ms = UINT64_MAX, .retention_bytes = 1};
    for (uint64_t seed = 1; seed <= 16; seed++) {
        struct small_log log;
        struct store_append appends[GROUP];
        small_log_open(&log, DISK_SIZE / 2, &topic);
        log.disk->random = random_from_seed(seed);
        assert_int_equal(fill(&log, appends, false), ERROR_NO_SPACE);
        uint64_t flushed = partition_offsets(small_log_partition(&log)).next; // with the release
        cleaner_retain(log.store->cleaner, 1);
        assert_int_equal(fill(&log, appends, false), ERROR_FULL);
        append_when_there_is_room(&log, &appends[0]);
        small_log_restart(&log, true);
        assert_true(partition_offsets(small_log_partition(&log)).next >= flushed);
        assert_int_equal(small_log_verify(&log)->rot_count, 0);
        small_log_close(&log);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_does_not_last_yet_is_not_read),
        cmocka_unit_test(acknowledgements_continue_during_a_flush_up_to_a_limit),
        cmocka_unit_test(a_power_cut_takes_at_most_one_interval),
        cmocka_unit_test(large_batches_are_flushed_early_at_a_limited_rate),
        cmocka_unit_test(a_batch_of_16_kb_is_written_once_and_with_its_frame),
        cmocka_unit_test(stale_bytes_after_an_unflushed_batch_are_cleared),
        cmocka_unit_test(a_torn_frame_does_not_come_back),
        cmocka_unit_test(a_crash_just_after_a_segment_is_reused_loses_nothing),
        cmocka_unit_test(a_power_cut_just_after_a_segment_is_reused_loses_nothing_flushed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
