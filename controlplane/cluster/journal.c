#include "controlplane/cluster/journal.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/hash/random.h"
#include "base/log.h"
#include "base/number.h"
#include "base/os/clock.h"
#include "controlplane/cluster/journal_priv.h"

#define ANOTHER_DISK "replace the disk, remove this node from the cluster and join again"
#define MORE_MEMORY  "add memory, or reduce the cluster's state"
#define NO_SNAPSHOT  "the log grew too much since the last snapshot; restart this node"

struct journal {
    struct journal_options options;
    struct journal_disk *disk; // owned
    uint64_t term, vote;
    struct journal_kept kept;
    uint64_t asked, gathered, lasting; // numbers: the latest, the last group's, the last told
    struct journal_volume volume;      // that groups go to
    struct journal_writing group;
    // What the file that is free is to hold (number 0: nothing). Once its first frame, with a
    // snapshot, is written, it takes over.
    struct journal_volume next;
    struct journal_writing snapshot;
    uint64_t next_first; // entry that it keeps
    bool replaced;       // is all that `volume` says: it takes no more
    bool failed;
    uint64_t began_ns; // to write the group
    struct journal_counts counts;
};

static void fail(struct journal *journal, enum error error, const char *remedy)
{
    char why[ERRBUF_SIZE];
    if (journal->failed)
        return;
    journal->failed = true;
    error_explain(why, sizeof(why), error, "cannot write the journal (%s): %s", error_text(error),
                  remedy);
    journal->options.fails(journal->options.context, error, why);
}

static bool gather(struct journal *journal, struct journal_writing *writing,
                   const struct journal_volume *volume, const struct snapshot *snapshot,
                   uint64_t first)
{
    struct journal_frame frame = {.term = journal->term, .vote = journal->vote, .first = first};
    enum error error = journal_write_make(writing, volume, &frame, snapshot,
                                          journal_kept_from(&journal->kept, first));
    if (error)
        fail(journal, error, MORE_MEMORY);
    return !error;
}

static void add_frame(struct journal_volume *volume, const struct journal_writing *writing)
{
    volume->frames++;
    volume->end += writing->size;
    volume->sum = writing->sum;
}

static void failed_to_write(struct journal *journal, enum error error)
{
    fail(journal, error,
         error == ERROR_NO_SPACE ? "free disk space and restart this node" : ANOTHER_DISK);
}

// A volume is the latest when its second frame lasts: until then the other file is not free.
static void start_snapshot(struct journal *journal)
{
    struct journal_writing *writing = &journal->snapshot;
    if (writing->memory && writing->at == 0 && journal->volume.frames != 1)
        journal_write_start(writing);
}

static void snapshot_written(struct journal *journal, enum error error)
{
    if (!error)
        return add_frame(&journal->next, &journal->snapshot);
    if (journal->replaced || (error != ERROR_NO_SPACE && !journal->options.waits_for_disk))
        return failed_to_write(journal, error);
    // Nothing is lost: all that a snapshot of our own stands for is in the volume that there is.
    journal->next.number = 0;
    log_warning(error == ERROR_NO_SPACE
                    ? "snapshot skipped because the disk is full; the journal keeps growing"
                    : "snapshot skipped because the disk has failed; the journal keeps growing",
                LOG_UINT("journal_bytes", journal->volume.end));
}

static void group_written(struct journal *journal, enum error error)
{
    if (journal->failed)
        return;
    if (error)
        return failed_to_write(journal, error);
    add_frame(&journal->volume, &journal->group);
    journal->counts.bytes = journal->volume.end;
    journal->counts.base = journal->volume.base;
    histogram_add((uint64_t *)&journal->counts.flushes, clock_monotonic_ns() - journal->began_ns);
    start_snapshot(journal);
    if (journal->gathered == journal->lasting)
        return;
    journal->lasting = journal->gathered;
    journal->options.lasts(journal->options.context, journal->lasting);
}

// Begins a volume. It replaces one that has not taken over yet.
static void begin_volume(struct journal *journal, const struct snapshot *snapshot, uint64_t first)
{
    journal_write_give_up(&journal->snapshot);
    journal->next = (struct journal_volume){
        .number = journal->volume.number + 1,
        .name = journal->volume.name,
        .file = 1 - journal->volume.file,
        .base = min_u64(first, snapshot->index),
        .missing = journal_kept_next(&journal->kept),
    };
    journal->next_first = first;
    journal->snapshot.may_wait = journal->options.waits_for_disk && journal->replaced;
    if (gather(journal, &journal->snapshot, &journal->next, snapshot, first))
        start_snapshot(journal);
}

static void take_over(struct journal *journal)
{
    journal->volume = journal->next;
    journal->volume.begun = journal->volume.end;
    journal->next = (struct journal_volume){.number = 0};
    journal->replaced = false;
    journal_kept_drop(&journal->kept, journal->next_first);
}

void journal_submit(struct journal *journal)
{
    struct journal_volume *volume = &journal->volume;
    if (journal->failed || journal->group.memory)
        return;
    if (journal->next.frames > 0)
        take_over(journal);
    if (journal->replaced || (journal->gathered == journal->asked && volume->frames != 1))
        return;
    if (volume->end - volume->begun >= journal->options.growth_max) {
        if (journal->next.number == 0)
            fail(journal, ERROR_TOO_LARGE, NO_SNAPSHOT);
        return;
    }
    if (!gather(journal, &journal->group, volume, NULL, volume->missing))
        return;
    journal->gathered = journal->asked;
    volume->missing = journal_kept_next(&journal->kept);
    journal->began_ns = clock_monotonic_ns();
    journal_write_start(&journal->group);
}

enum error journal_stall(const struct journal *journal)
{
    return journal->group.stall ? journal->group.stall : journal->snapshot.stall;
}

void journal_retry(struct journal *journal)
{
    journal_write_retry(&journal->group);
    journal_write_retry(&journal->snapshot);
}

const struct journal_counts *journal_counts(const struct journal *journal)
{
    return &journal->counts;
}

uint64_t journal_vote(struct journal *journal, uint64_t term, uint64_t vote)
{
    journal->term = term;
    journal->vote = vote;
    return ++journal->asked;
}

static void miss(struct journal_volume *volume, uint64_t first)
{
    if (first < volume->missing)
        volume->missing = first;
}

static enum error keep(struct journal *journal, const struct entry *entry)
{
    if (journal->kept.size + journal_entry_size(entry) > journal->options.growth_max)
        return ERROR_TOO_LARGE;
    return journal_kept_append(&journal->kept, entry);
}

uint64_t journal_append(struct journal *journal, uint64_t first, const struct entry *entries,
                        size_t count)
{
    enum error error = ERROR_NONE;
    if (journal->failed)
        return ++journal->asked;
    journal_kept_cut(&journal->kept, first);
    miss(&journal->volume, first);
    miss(&journal->next, first);
    for (size_t i = 0; i < count && !error; i++)
        error = keep(journal, &entries[i]);
    if (error)
        fail(journal, error, error == ERROR_TOO_LARGE ? NO_SNAPSHOT : MORE_MEMORY);
    return ++journal->asked;
}

uint64_t journal_snapshot(struct journal *journal, const struct snapshot *snapshot, uint64_t first)
{
    struct journal_kept *kept = &journal->kept;
    bool replaces = first > snapshot->index;
    if (journal->failed || (!replaces && journal->next.number > 0))
        return ++journal->asked;
    if (replaces) {
        journal->replaced = true;
        journal_kept_cut(kept, kept->first);
        kept->first = snapshot->index + 1;
    }
    CHECK(snapshot->index < journal_kept_next(kept));
    begin_volume(journal, snapshot, first > kept->first ? first : kept->first);
    return ++journal->asked;
}

static enum error read_files(struct journal *journal, struct journal_contents *contents, char *why)
{
    uint8_t *memory[JOURNAL_FILES] = {NULL};
    struct span files[JOURNAL_FILES] = {{.size = 0}};
    enum error error = ERROR_NONE;
    bool torn = false;
    for (uint32_t i = 0; i < JOURNAL_FILES && !error; i++) {
        error = journal->disk->calls->read(journal->disk, i, &memory[i], &files[i].size);
        files[i].data = memory[i];
    }
    if (error)
        error_explain(why, ERRBUF_SIZE, error, "the journal cannot be read (%s): %s",
                      error_text(error), error == ERROR_NO_MEMORY ? MORE_MEMORY : ANOTHER_DISK);
    else
        error = journal_read(files, &journal->volume, contents, &torn, why);
    if (torn)
        log_warning(
            "discarded a torn write at the end of the journal; it had not been acknowledged",
            LOG_UINT("file", journal->volume.file), LOG_UINT("byte", journal->volume.end));
    for (uint32_t i = 0; i < JOURNAL_FILES; i++)
        if (!error && i == journal->volume.file)
            contents->memory = memory[i];
        else
            free(memory[i]);
    return error;
}

// What there is goes on, or a first volume begins.
static enum error go_on(struct journal *journal, struct journal_contents *contents, char *why)
{
    enum error error = read_files(journal, contents, why);
    // All that may be needed, which costs nothing until it is written to: to grow by moving what is
    // there took 50 ms with 16 MiB, on all members at the same entry.
    journal->kept = (struct journal_kept){.first = 1, .bytes = malloc(journal->options.growth_max)};
    journal->kept.room = journal->kept.bytes ? journal->options.growth_max : 0;
    if (error == ERROR_EMPTY) {
        journal->replaced = true;
        journal->volume.file = JOURNAL_FILES - 1;
        random_os_bytes(&journal->volume.name, sizeof(journal->volume.name));
        begin_volume(journal, &contents->snapshot, 1);
        return ERROR_NONE;
    }
    if (error)
        return error;
    journal->term = contents->term;
    journal->vote = contents->vote;
    journal->kept.first = contents->first;
    journal->volume.base = min_u64(contents->first, contents->snapshot.index);
    journal->counts.base = journal->volume.base;
    for (size_t i = 0; i < contents->count && !error; i++)
        error = journal_kept_append(&journal->kept, &contents->entries[i]);
    if (error)
        return error_explain(why, ERRBUF_SIZE, error, "no memory for the journal: %s", MORE_MEMORY);
    // Many votes, say, and nothing to take a snapshot of.
    if (journal->volume.end - journal->volume.begun > journal->options.growth_max / 2)
        begin_volume(journal, &contents->snapshot, contents->first);
    return ERROR_NONE;
}

enum error journal_open(struct journal_disk *disk, const struct journal_options *options,
                        struct journal **journal, struct journal_contents *contents, char *why)
{
    struct journal *opened = calloc(1, sizeof(*opened));
    *contents = (struct journal_contents){.first = 1};
    if (!opened) {
        disk->calls->close(disk);
        return error_explain(why, ERRBUF_SIZE, ERROR_NO_MEMORY, "no memory for the journal: %s",
                             MORE_MEMORY);
    }
    opened->options = *options;
    opened->disk = disk;
    opened->group = (struct journal_writing){.disk = disk,
                                             .journal = opened,
                                             .done = group_written,
                                             .may_wait = options->waits_for_disk};
    opened->snapshot =
        (struct journal_writing){.disk = disk, .journal = opened, .done = snapshot_written};
    enum error error = go_on(opened, contents, why);
    if (error) {
        journal_contents_free(contents);
        journal_close(opened);
        return error;
    }
    *journal = opened;
    return ERROR_NONE;
}

void journal_contents_free(struct journal_contents *contents)
{
    free(contents->entries);
    free(contents->memory);
}

void journal_close(struct journal *journal)
{
    if (!journal)
        return;
    journal->group.stopped = journal->snapshot.stopped = true;
    journal->disk->calls->close(journal->disk);
    journal_write_fini(&journal->group);
    journal_write_fini(&journal->snapshot);
    journal_kept_fini(&journal->kept);
    free(journal);
}
