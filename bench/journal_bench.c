// What a member of a cluster waits for before it promises anything: its journal, in the folder
// where this is started. Look at the time, not at cycles: the disk takes most of it.
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "bench/shim/shim.h"
#include "controlplane/cluster/journal.h"

#define ENTRY_SIZE      256u
#define SNAPSHOT_BLOCKS 4096u // groups between snapshots
#define STATE_SIZE      (1u << 20)

static uint64_t promised;

static void lasts(void *context, uint64_t number)
{
    promised = number;
}

static void fails(void *context, enum error error, const char *why)
{
    fprintf(stderr, "%s\n", why);
    abort();
}

static void check(enum error error, const char *why)
{
    if (error)
        fails(NULL, error, why);
}

static void remove_files(const char *folder)
{
    char path[64];
    for (uint32_t i = 0; i < JOURNAL_FILES; i++) {
        snprintf(path, sizeof(path), "%s/journal-%u", folder, i);
        unlink(path);
    }
    rmdir(folder);
}

// So many entries at once, one group after the other, and a snapshot now and then.
static void commit(struct bench_state *state, int64_t count)
{
    static const uint8_t bytes[STATE_SIZE];
    const struct journal_options options = {
        .growth_max = 256u << 20, .lasts = lasts, .fails = fails};
    const struct entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = span_of(bytes, ENTRY_SIZE)};
    char folder[] = "journal_bench.XXXXXX", why[ERRBUF_SIZE];
    struct ring *ring;
    struct journal_disk *disk;
    struct journal *journal;
    struct journal_contents contents;
    CHECK(mkdtemp(folder));
    check(ring_create(&(struct ring_options){.submissions = 8, .completions = 64}, &ring, why),
          why);
    check(journal_files_open(ring, folder, &disk, why), why);
    check(journal_open(disk, &options, &journal, &contents, why), why);
    uint64_t next = 1, number = 0;
    promised = 0;
    for (uint64_t group = 1; bench_next(state); group++) {
        for (int64_t i = 0; i < count; i++)
            number = journal_append(journal, next++, &entry, 1);
        while (promised < number) {
            journal_submit(journal);
            ring_turn(ring, UINT64_MAX);
        }
        if (group % SNAPSHOT_BLOCKS == 0)
            journal_snapshot(journal,
                             &(struct snapshot){
                                 .index = next - 1, .term = 1, .state = span_of(bytes, STATE_SIZE)},
                             next - 1);
    }
    bench_items(state, (uint64_t)count, "entry");
    journal_close(journal);
    ring_destroy(ring);
    remove_files(folder);
}

int main(int argc, char **argv)
{
    bench_add("journal_commit", commit, 1);
    bench_add("journal_commit", commit, 64);
    return bench_main(argc, argv);
}
