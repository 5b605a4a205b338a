// What need not survive a power cut is written without a flush, so a later group may get to the
// disk while an earlier one does not.
#include <string.h>

#include "storage/log/maintenance/cleaner.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define DISK_SIZE (16u << 20)

// Of all that was not flushed, everything lasts but the last write but one.
static void lose_last_but_one(struct disk *disk)
{
    for (uint64_t i = 0; i < disk->cache_count; i++) {
        struct disk_write *write = &disk->cache[i];
        if (i + 2 != disk->cache_count)
            memcpy(disk->stable + write->offset, write->bytes, write->size);
        write->size = 0;
    }
}

static void no_records_follow_a_gap(void **state)
{
    const struct store_topic topic = {.durability = STORE_PROCESS_CRASH,
                                      .retention_ms = UINT64_MAX,
                                      .retention_bytes = UINT64_MAX};
    struct small_log log;
    small_log_open(&log, DISK_SIZE, &topic);
    for (uint32_t i = 0; i < 4; i++)
        small_log_append_value(&log, "v", 1);
    lose_last_but_one(log.disk);
    small_log_restart(&log, true);
    assert_int_equal(partition_offsets(small_log_partition(&log)).next, 2);
    small_log_append_value(&log, "v", 1);
    small_log_restart(&log, false);
    assert_int_equal(partition_offsets(small_log_partition(&log)).next, 3);
    small_log_close(&log);
}

#define OVERLAPPING 3u

// Starts one frame after the other, and returns their places on the disk.
static void start_overlapping(struct small_log *log, uint64_t *offsets)
{
    static const uint8_t value[10000];
    static struct store_append appends[OVERLAPPING];
    const struct record record = {.timestamp_ms = 1, .value = span_of(value, sizeof(value))};
    for (uint32_t i = 0; i < OVERLAPPING; i++) {
        appends[i].done = small_log_appended;
        assert_false(small_log_start_append(log, small_log_partition(log),
                                            small_log_batch(log, record, COMPRESSION_NONE),
                                            &appends[i]));
        const struct group *group = journal_group(log->store->journal);
        store_submit(log->store);
        assert_int_equal(group->state, GROUP_WRITING);
        offsets[i] = group->write.offset;
    }
}

// A damaged frame ends the log, unless a later one shows that it had been synced.
static void frames_in_flight_together_leave_no_gap(void **state)
{
    for (uint32_t round = 0; round < 2 * OVERLAPPING; round++) {
        uint32_t damaged = round / 2, is_sealed = round % 2;
        uint64_t offsets[OVERLAPPING];
        struct small_log log;
        small_log_open(&log, DISK_SIZE, &small_log_forever);
        start_overlapping(&log, offsets);
        small_log_settle(&log);
        if (is_sealed)
            small_log_append_value(&log, "v", 1);
        disk_rot(log.disk, offsets[damaged] + 200);
        small_log_restart(&log, true);
        assert_int_equal(store_figures(log.store)->journal_rotten > 0, is_sealed);
        assert_int_equal(store_figures(log.store)->unfinished > 0, !is_sealed);
        small_log_append_value(&log, "v", 1);
        small_log_restart(&log, true);
        assert_int_equal(partition_offsets(small_log_partition(&log)).next,
                         1 + (is_sealed ? OVERLAPPING + 1 : damaged));
        small_log_close(&log);
    }
}

static void a_sync_waits_for_the_frames_that_it_must_cover(void **state)
{
    static const uint8_t value[10000];
    const struct record record = {.timestamp_ms = 1, .value = span_of(value, sizeof(value))};
    struct store_append appends[] = {{.done = small_log_appended}, {.done = small_log_appended}};
    struct store_topic relaxed = small_log_forever;
    struct small_log log;
    relaxed.durability = STORE_PROCESS_CRASH;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    assert_false(small_log_put_topic(&log, "r", 1, relaxed));
    for (uint32_t i = 0; i < 2; i++) {
        assert_false(small_log_start_append(
            &log, partitions_find(log.store->partitions, span_of(&"rt"[i], 1), 0),
            small_log_batch(&log, record, COMPRESSION_NONE), &appends[i]));
        store_submit(log.store);
        assert_int_equal(log.disk->waiting_count, 1);
    }
    small_log_close(&log);
}

// Large frames fill the journal, so that each replaces some that the one before it still needed.
static void a_torn_frame_destroys_none_that_recovery_expects(void **state)
{
    static const uint8_t value[10000];
    const struct record record = {.timestamp_ms = 1, .value = span_of(value, sizeof(value))};
    struct store_append appends[11];
    for (uint32_t frames = 4; frames < 12; frames++) {
        struct small_log log;
        small_log_open(&log, DISK_SIZE, &small_log_forever);
        struct span batch = small_log_batch(&log, record, COMPRESSION_NONE);
        const struct group *group = NULL;
        for (uint32_t frame = 0; frame <= frames; frame++) {
            small_log_settle(&log);
            group = journal_group(log.store->journal);
            for (uint32_t i = 0; i < 11; i++) {
                appends[i].done = small_log_appended;
                assert_false(
                    small_log_start_append(&log, small_log_partition(&log), batch, &appends[i]));
            }
            for (store_submit(log.store); group->state != GROUP_WRITING;)
                assert_true(disk_step(log.disk));
        }
        disk_restart(log.disk, false);
        disk_rot(log.disk, group->write.offset + 200);
        small_log_restart(&log, false);
        assert_int_equal(store_figures(log.store)->journal_rotten, 0);
        assert_int_equal(partition_offsets(small_log_partition(&log)).next, 11 * frames);
        assert_int_equal(small_log_verify(&log)->rot_count, 0);
        small_log_close(&log);
    }
}

// What came since the last snapshot may be gigabytes.
static void only_segments_with_a_gap_are_read(void **state)
{
    static const uint8_t value[100000];
    struct record record = {.timestamp_ms = 1, .value = span_of(value, sizeof(value))};
    struct small_log log;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    small_log_restart(&log, false);
    const struct superblock *layout = &log.store->journal->layout;
    uint64_t frame = journal_offset(layout) + log.store->journal->position % layout->journal_size;
    for (uint32_t i = 0; i < 24; i++)
        small_log_append(&log, &record, 1, COMPRESSION_NONE);
    uint32_t segments = small_log_partition(&log)->segment_count;
    disk_rot(log.disk, frame + 100);
    uint64_t before = log.disk->reads;
    small_log_restart(&log, true);
    assert_true(store_figures(log.store)->journal_rotten > 0);
    assert_true(log.disk->reads - before < segments);
    small_log_close(&log);
}

// Where a gap had the newest segment lost, one that compaction has written may be the newest.
static void what_follows_compacted_records_lasts(void **state)
{
    struct store_read read = {.count = 0};
    struct small_log log;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    small_log_append_value(&log, "v", 1);
    small_log_restart(&log, false); // it is in its segment by now
    const struct partition *partition = small_log_partition(&log);
    log.store->partitions->directory.segments[partition_segment(partition, 0)].merged = true;
    assert_int_equal(snapshots_make(log.store->journal), ERROR_NONE);
    small_log_append_value(&log, "v", 1);
    small_log_restart(&log, true);
    small_log_read(&log, 1, 1000, &read);
    assert_int_equal(read.count, 1);
    partition_read_end(&read);
    small_log_close(&log);
}

// Offsets end somewhere, which no partition gets to but by records that it never had.
static void a_batch_for_which_there_are_no_offsets_is_refused(void **state)
{
    static const uint8_t value[STORE_SMALL_MAX];
    struct record small = {.value = span_of(value, 1)},
                  large = {.value = span_of(value, sizeof(value))};
    struct small_log log;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    small_log_append_value(&log, "v", 1);
    small_log_partition(&log)->next_offset = FORMAT_POSITION_MAX - 1;
    small_log_append_value(&log, "v", 1);
    assert_int_equal(small_log_try_append(&log, &small), ERROR_NO_SPACE);
    assert_int_equal(small_log_try_append(&log, &large), ERROR_NO_SPACE);
    small_log_restart(&log, true);
    assert_int_equal(partition_offsets(small_log_partition(&log)).next, FORMAT_POSITION_MAX);
    assert_int_equal(small_log_try_append(&log, &large), ERROR_NO_SPACE);
    small_log_close(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_records_follow_a_gap),
        cmocka_unit_test(frames_in_flight_together_leave_no_gap),
        cmocka_unit_test(a_sync_waits_for_the_frames_that_it_must_cover),
        cmocka_unit_test(a_torn_frame_destroys_none_that_recovery_expects),
        cmocka_unit_test(only_segments_with_a_gap_are_read),
        cmocka_unit_test(what_follows_compacted_records_lasts),
        cmocka_unit_test(a_batch_for_which_there_are_no_offsets_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
