#include "controlplane/cluster/journal.h"

#include <stdlib.h>
#include <string.h>

#include "controlplane/cluster/journal_priv.h"
#include "tests/test.h"
#include "tests/unit/controlplane/cluster/keeper.h"

static struct keeper keeper;

static int set_up(void **state)
{
    keeper_init(&keeper, 1);
    keeper_settle(&keeper);
    return 0;
}

static int tear_down(void **state)
{
    keeper_fini(&keeper);
    return 0;
}

static void what_is_asked_for_meanwhile_goes_out_together(void **state)
{
    keeper_vote(&keeper, 1, 1);
    journal_submit(keeper.journal);
    uint64_t writes = keeper.disk.writes;
    for (uint64_t i = 1; i <= 20; i++) {
        keeper_append(&keeper, i, 1, 10);
        journal_submit(keeper.journal);
    }
    assert_int_equal(keeper.disk.writes, writes);
    assert_true(lossy_disk_step(&keeper.disk));
    assert_int_equal(keeper.promised, 1);
    keeper_settle(&keeper);
    assert_int_equal(keeper.disk.writes, writes + 1);
    assert_int_equal(keeper.promised, 21);
}

static void nothing_is_written_where_nothing_is_asked_for(void **state)
{
    keeper_append(&keeper, 1, 1, 10);
    keeper_settle(&keeper);
    uint64_t writes = keeper.disk.writes;
    keeper_settle(&keeper);
    assert_int_equal(keeper.disk.writes, writes);
}

static void promises_do_not_wait_for_a_snapshot(void **state)
{
    keeper_append(&keeper, 1, 9, 10);
    keeper_settle(&keeper); // to journal-0
    keeper.disk.slow[1] = true;
    keeper_snapshot(&keeper, 8, 6, 10000);
    keeper_append(&keeper, 10, 1, 10);
    keeper_settle(&keeper);
    assert_int_equal(keeper.promised, keeper.asked);
    keeper_restart(&keeper, true);
    assert_int_equal(keeper.stored, 0);
    assert_int_equal(keeper.first, 1);
}

static void a_snapshot_takes_the_place_of_entries(void **state)
{
    keeper_append(&keeper, 1, 9, 10);
    keeper_snapshot(&keeper, 8, 6, 10000);
    keeper_snapshot(&keeper, 9, 9, 10000); // is not stored: the first one is being written
    keeper_settle(&keeper);
    assert_int_equal(keeper.promised, keeper.asked);
    keeper_restart(&keeper, true);
    assert_int_equal(keeper.stored, 8);
    assert_int_equal(keeper.first, 6);
}

static void the_disk_holds_two_snapshots_and_what_came_after_them(void **state)
{
    for (uint64_t i = 1; i < 500; i += 10) {
        for (uint64_t j = i; j < i + 10; j++) {
            keeper_append(&keeper, j, 1, 100);
            keeper_settle(&keeper);
        }
        keeper_snapshot(&keeper, i + 9, i + 8, 10000);
        keeper_settle(&keeper);
    }
    for (uint32_t i = 0; i < JOURNAL_FILES; i++)
        assert_in_range(keeper.disk.files[i].size, 1, 20 * JOURNAL_BLOCK);
}

static void a_full_disk_ends_promises_and_loses_nothing(void **state)
{
    keeper_append(&keeper, 1, 9, 10);
    keeper_settle(&keeper);
    keeper.disk.space = keeper.disk.files[0].size + 2 * JOURNAL_BLOCK;
    keeper_snapshot(&keeper, 8, 8, 100000);
    keeper_append(&keeper, 10, 1, 10); // the entries need no snapshot
    keeper_settle(&keeper);
    assert_int_equal(keeper.promised, keeper.asked);
    assert_int_equal(keeper.failures, 0);
    keeper_append(&keeper, 11, 1, 10);
    keeper_settle(&keeper);
    uint64_t promised = keeper.promised;
    keeper_append(&keeper, 12, 1, 10);
    keeper_settle(&keeper);
    keeper_append(&keeper, 13, 1, 10);
    keeper_settle(&keeper);
    assert_int_equal(keeper.promised, promised);
    assert_int_equal(keeper.failed, ERROR_NO_SPACE);
    assert_int_equal(keeper.failures, 1);
    keeper.disk.space = SIZE_MAX;
    keeper_restart(&keeper, false);
    keeper_append(&keeper, 12, 1, 10);
    keeper_settle(&keeper);
    assert_int_equal(keeper.promised, 1);
}

static void a_leaders_snapshot_needs_its_room(void **state)
{
    keeper_vote(&keeper, 1, 1);
    keeper_settle(&keeper);
    keeper.disk.space = keeper.disk.files[0].size + 2 * JOURNAL_BLOCK;
    keeper_install(&keeper, 8, 100000);
    keeper_settle(&keeper);
    assert_int_equal(keeper.failed, ERROR_NO_SPACE);
    assert_int_equal(keeper.promised, 1);
}

// The failing disk tears each write, so only a repetition of the data can pass the restart.
static void a_failed_write_waits_and_is_repeated(void **state)
{
    keeper.waits_for_disk = true;
    keeper_restart(&keeper, false);
    for (uint64_t round = 1; round <= 12; round++) {
        uint64_t last = keeper.states[keeper.asked].last, promised = keeper.promised;
        keeper.disk.errors = 1;
        if (round % 3 == 0)
            keeper_install(&keeper, last + 5, 600000);
        else if (round % 3 == 2)
            keeper_snapshot(&keeper, last, last, 1000);
        keeper_vote(&keeper, round, 1);
        keeper_append(&keeper, keeper.states[keeper.asked].last + 1, 2, 300000);
        for (uint32_t retry = 0; retry < 3; retry++) {
            keeper_settle(&keeper);
            assert_int_equal(journal_stall(keeper.journal), ERROR_DEVICE);
            assert_int_equal(keeper.promised, promised);
            journal_retry(keeper.journal);
        }
        keeper.disk.errors = 0;
        keeper_settle(&keeper);
        assert_int_equal(journal_stall(keeper.journal), ERROR_NONE);
        assert_int_equal(keeper.promised, keeper.asked);
        assert_int_equal(keeper.failures, 0);
        keeper_restart(&keeper, true);
    }
}

static void what_waits_for_a_slow_disk_is_bounded(void **state)
{
    keeper.growth_max = 64u << 10;
    keeper_restart(&keeper, false);
    keeper.disk.slow[0] = keeper.disk.slow[1] = true;
    for (uint64_t i = 1; i < 1000; i++) {
        keeper_append(&keeper, i, 1, 1000);
        journal_submit(keeper.journal);
    }
    assert_int_equal(keeper.failed, ERROR_TOO_LARGE);
    assert_int_equal(keeper.failures, 1);
    keeper_restart(&keeper, true);
}

static void votes_without_end_are_bounded(void **state)
{
    keeper.growth_max = 20 * JOURNAL_BLOCK;
    keeper_append(&keeper, 1, 3, 10);
    keeper_settle(&keeper);
    for (uint64_t start = 0; start < 3; start++) {
        keeper_restart(&keeper, false);
        assert_int_equal(keeper.failures, start);
        for (uint64_t term = 1; term < 40; term++) {
            keeper_vote(&keeper, 100 * start + term, 1);
            keeper_settle(&keeper);
        }
        assert_int_equal(keeper.failed, ERROR_TOO_LARGE);
        assert_in_range(keeper.promised, 9, 30);
    }
}

// How the files are read: they are in `read`, and `frame` is the last one of the latest volume.
struct reading {
    struct journal_volume volume;
    struct journal_contents contents;
    bool torn;
};

static enum error read_files(struct reading *reading)
{
    struct span files[JOURNAL_FILES];
    char why[ERRBUF_SIZE] = "";
    for (uint32_t i = 0; i < JOURNAL_FILES; i++)
        files[i] = span_of(keeper.disk.files[i].bytes, keeper.disk.files[i].size);
    enum error error =
        journal_read(files, &reading->volume, &reading->contents, &reading->torn, why);
    if (error)
        assert_non_null(strstr(why, "join again"));
    else
        free(reading->contents.entries);
    return error;
}

// Bits of each frame change, one after the other: header, first and last bytes of what is in it.
static void rot_is_refused_but_for_the_last_frame(void **state)
{
    struct reading whole, rotten;
    keeper_append(&keeper, 1, 5, 10000);
    keeper_settle(&keeper);
    keeper_snapshot(&keeper, 4, 3, 10000);
    keeper_settle(&keeper);
    for (uint64_t i = 6; i < 10; i++) {
        keeper_append(&keeper, i, 1, 10000);
        keeper_settle(&keeper);
    }
    assert_int_equal(read_files(&whole), ERROR_NONE);
    assert_false(whole.torn);
    assert_int_equal(whole.contents.count, 7);
    struct lossy_file *file = &keeper.disk.files[whole.volume.file];
    struct journal_frame frame;
    struct span payload;
    for (size_t at = 0; at < whole.volume.end;) {
        assert_true(journal_frame_read(span_of(file->bytes, file->size), at, &frame, &payload));
        size_t used = JOURNAL_HEADER_SIZE + frame.size;
        bool last = frame.number + 1 == whole.volume.frames;
        for (size_t i = 0; i < used; i += i < JOURNAL_HEADER_SIZE ? 1 : 97) {
            file->bytes[at + i] ^= 0x10;
            assert_int_equal(read_files(&rotten), last ? ERROR_NONE : ERROR_INVALID);
            if (last) {
                assert_int_equal(rotten.contents.count, whole.contents.count - 1);
                assert_int_equal(rotten.torn, i >= JOURNAL_HEADER_SIZE);
            }
            file->bytes[at + i] ^= 0x10;
        }
        at += journal_round_up(used);
    }
    assert_int_equal(read_files(&rotten), ERROR_NONE);
}

// The disk says that a frame lasts, but what was there before a power cut still is.
static void a_write_that_the_disk_lost_is_noticed(void **state)
{
    static uint8_t before[JOURNAL_BLOCK];
    struct lossy_file *file = &keeper.disk.files[0];
    struct reading reading;
    assert_int_equal(read_files(&reading), ERROR_NONE);
    size_t end = reading.volume.end;
    for (uint64_t vote = 1; vote < 3; vote++) {
        keeper_restart(&keeper, true);
        keeper_vote(&keeper, 1, vote);
        keeper_settle(&keeper);
        if (vote == 1) {
            memcpy(before, file->bytes + end, sizeof(before));
            memset(file->bytes + end, 0, sizeof(before));
            keeper.promised = 0;
        }
    }
    keeper_vote(&keeper, 2, 1);
    keeper_settle(&keeper);
    assert_int_equal(read_files(&reading), ERROR_NONE);
    memcpy(file->bytes + end, before, sizeof(before));
    assert_int_equal(read_files(&reading), ERROR_INVALID);
}

static void another_versions_files_are_refused(void **state)
{
    struct reading reading;
    for (size_t at = 0; at < keeper.disk.files[0].size; at += JOURNAL_BLOCK)
        keeper.disk.files[0].bytes[at + 7]++;
    assert_int_equal(read_files(&reading), ERROR_UNSUPPORTED);
}

// Not taken for a new journal: it would promise anew.
static void a_journal_without_its_beginning_is_refused(void **state)
{
    struct reading reading;
    keeper_vote(&keeper, 1, 1);
    keeper_settle(&keeper);
    memset(keeper.disk.files[0].bytes, 0, JOURNAL_BLOCK);
    assert_int_equal(read_files(&reading), ERROR_INVALID);
}

static void files_of_two_journals_are_refused(void **state)
{
    static struct keeper other;
    struct reading reading;
    keeper_init(&other, 2);
    keeper_append(&other, 1, 2, 10);
    keeper_settle(&other);
    keeper_snapshot(&other, 1, 1, 10);
    keeper_settle(&other);
    struct lossy_file kept = keeper.disk.files[1];
    keeper.disk.files[1] = other.disk.files[1];
    assert_int_equal(read_files(&reading), ERROR_INVALID);
    keeper.disk.files[1] = kept;
    keeper_fini(&other);
}

// A client that knows how frames look stores some, where blocks begin.
static void what_clients_store_is_not_taken_for_frames(void **state)
{
    _Alignas(8) static uint8_t data[4 * JOURNAL_BLOCK];
    struct journal_frame frame = {.volume = 1u << 30, .number = 7, .name = 1};
    struct reading reading;
    uint32_t entry_header = (uint32_t)journal_entry_size(&(struct entry){.term = 1});
    for (uint32_t i = 1; i < 4; i++)
        journal_frame_write(&frame, data + i * JOURNAL_BLOCK - JOURNAL_HEADER_SIZE - entry_header);
    const struct entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = span_of(data, 3 * JOURNAL_BLOCK)};
    journal_append(keeper.journal, 1, &entry, 1);
    keeper.asked++;
    keeper_settle(&keeper);
    assert_int_equal(read_files(&reading), ERROR_NONE);
    assert_int_equal(reading.contents.count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_is_asked_for_meanwhile_goes_out_together, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(nothing_is_written_where_nothing_is_asked_for, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(promises_do_not_wait_for_a_snapshot, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_snapshot_takes_the_place_of_entries, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_disk_holds_two_snapshots_and_what_came_after_them,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_disk_ends_promises_and_loses_nothing, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_leaders_snapshot_needs_its_room, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_failed_write_waits_and_is_repeated, set_up, tear_down),
        cmocka_unit_test_setup_teardown(what_waits_for_a_slow_disk_is_bounded, set_up, tear_down),
        cmocka_unit_test_setup_teardown(votes_without_end_are_bounded, set_up, tear_down),
        cmocka_unit_test_setup_teardown(rot_is_refused_but_for_the_last_frame, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_write_that_the_disk_lost_is_noticed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(another_versions_files_are_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_journal_without_its_beginning_is_refused, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(files_of_two_journals_are_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(what_clients_store_is_not_taken_for_frames, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
