// A journal in real files, through the ring.
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "controlplane/cluster/journal.h"
#include "tests/test.h"

#define STATE_SIZE (5u << 19) // several pieces, the last one a small one

struct fixture {
    char folder[32];
    struct ring *ring;
    struct journal *journal;
    struct journal_contents contents;
    uint64_t promised;
};

static void lasts(void *context, uint64_t number)
{
    ((struct fixture *)context)->promised = number;
}

static void fails(void *context, enum error error, const char *why)
{
    fail_msg("%s", why);
}

static void open_journal(struct fixture *fixture)
{
    const struct journal_options options = {
        .growth_max = 64u << 20, .lasts = lasts, .fails = fails, .context = fixture};
    struct journal_disk *disk;
    char why[ERRBUF_SIZE] = "";
    assert_int_equal(journal_files_open(fixture->ring, fixture->folder, &disk, why), ERROR_NONE);
    assert_int_equal(journal_open(disk, &options, &fixture->journal, &fixture->contents, why),
                     ERROR_NONE);
    fixture->promised = 0;
}

static int set_up(void **state)
{
    static struct fixture fixture;
    char why[RING_WHY_SIZE];
    fixture = (struct fixture){.folder = "journal_test.XXXXXX"};
    assert_non_null(mkdtemp(fixture.folder));
    if (ring_create(&(struct ring_options){.submissions = 8, .completions = 64}, &fixture.ring,
                    why)) {
        print_message("%s\n", why);
        return 1;
    }
    open_journal(&fixture);
    *state = &fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    char path[64];
    journal_contents_free(&fixture->contents);
    journal_close(fixture->journal);
    ring_destroy(fixture->ring);
    for (uint32_t i = 0; i < JOURNAL_FILES; i++) {
        snprintf(path, sizeof(path), "%s/journal-%u", fixture->folder, i);
        assert_int_equal(unlink(path), 0);
    }
    assert_int_equal(rmdir(fixture->folder), 0);
    return 0;
}

static void wait_for(struct fixture *fixture, uint64_t number)
{
    while (fixture->promised < number) {
        journal_submit(fixture->journal);
        ring_turn(fixture->ring, UINT64_MAX);
    }
}

static void start_again(struct fixture *fixture)
{
    journal_contents_free(&fixture->contents);
    journal_close(fixture->journal);
    open_journal(fixture);
}

static void what_lasts_is_there_at_the_next_start(void **state)
{
    static uint8_t bytes[100000];
    struct fixture *fixture = *state;
    const struct journal_contents *contents = &fixture->contents;
    const struct entry entries[] = {
        {.term = 3, .kind = ENTRY_MEMBERSHIP, .data = span_of("one", 3)},
        {.term = 3, .kind = ENTRY_COMMAND, .data = span_of(bytes, sizeof(bytes))},
        {.term = 3, .kind = ENTRY_BARRIER},
    };
    assert_int_equal(contents->term, 0);
    assert_int_equal(contents->first, 1);
    journal_vote(fixture->journal, 3, 4);
    wait_for(fixture, journal_append(fixture->journal, 1, entries, 3));
    start_again(fixture);
    assert_int_equal(contents->term, 3);
    assert_int_equal(contents->vote, 4);
    assert_int_equal(contents->count, 3);
    assert_memory_equal(contents->entries[0].data.data, "one", 3);
    assert_memory_equal(contents->entries[1].data.data, bytes, sizeof(bytes));
}

// Over and over, so that both files are written anew.
static void snapshots_take_turns(void **state)
{
    static uint8_t bytes[STATE_SIZE];
    struct fixture *fixture = *state;
    const struct journal_contents *contents = &fixture->contents;
    const struct entry entry = {.term = 1, .kind = ENTRY_COMMAND, .data = span_of(bytes, 6000)};
    for (uint32_t index = 10; index < 60; index += 10) {
        memset(bytes, (int)index, sizeof(bytes));
        const struct snapshot snapshot = {
            .index = index, .term = 1, .state = span_of(bytes, STATE_SIZE - index * 1000)};
        journal_snapshot(fixture->journal, &snapshot, index + 1);
        for (uint32_t i = 1; i < 5; i++)
            wait_for(fixture, journal_append(fixture->journal, index + i, &entry, 1));
        start_again(fixture);
        assert_int_equal(contents->snapshot.index, index);
        assert_int_equal(contents->snapshot.state.size, snapshot.state.size);
        assert_memory_equal(contents->snapshot.state.data, bytes, snapshot.state.size);
        assert_int_equal(contents->first, index + 1);
        assert_int_equal(contents->count, 4);
    }
}

static void files_grow_before_they_are_needed(void **state)
{
    static const uint8_t bytes[20000];
    const struct entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = span_of(bytes, sizeof(bytes))};
    struct fixture *fixture = *state;
    struct stat found;
    char path[64];
    wait_for(fixture, journal_vote(fixture->journal, 1, 1));
    snprintf(path, sizeof(path), "%s/journal-0", fixture->folder);
    assert_int_equal(stat(path, &found), 0);
    assert_int_equal(found.st_size, 128 << 10);
    for (uint64_t index = 1; index < 8; index++)
        wait_for(fixture, journal_append(fixture->journal, index, &entry, 1));
    assert_int_equal(stat(path, &found), 0);
    assert_int_equal(found.st_size, 256 << 10);
    start_again(fixture);
    assert_int_equal(fixture->contents.count, 7);
}

static void a_journal_has_one_user(void **state)
{
    struct fixture *fixture = *state;
    struct journal_disk *disk;
    char why[ERRBUF_SIZE] = "";
    assert_int_equal(journal_files_open(fixture->ring, fixture->folder, &disk, why), ERROR_EXISTS);
    assert_non_null(strstr(why, "another process"));
    assert_int_equal(journal_files_open(fixture->ring, "no/such", &disk, why), ERROR_SYSTEM);
    assert_non_null(strstr(why, "no/such"));
}

static void *let_go_later(void *argument)
{
    usleep(20000);
    close(*(int *)argument);
    return NULL;
}

// As after its process was killed.
static void a_user_that_goes_is_waited_for(void **state)
{
    struct fixture *fixture = *state;
    pthread_t thread;
    char path[64];
    journal_contents_free(&fixture->contents);
    journal_close(fixture->journal);
    snprintf(path, sizeof(path), "%s/journal-0", fixture->folder);
    int fd = open(path, O_RDWR);
    assert_int_equal(flock(fd, LOCK_EX), 0);
    assert_int_equal(pthread_create(&thread, NULL, let_go_later, &fd), 0);
    open_journal(fixture);
    pthread_join(thread, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_lasts_is_there_at_the_next_start, set_up, tear_down),
        cmocka_unit_test_setup_teardown(snapshots_take_turns, set_up, tear_down),
        cmocka_unit_test_setup_teardown(files_grow_before_they_are_needed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_journal_has_one_user, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_user_that_goes_is_waited_for, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
