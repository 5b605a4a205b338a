// What a member of a cluster must not forget, on one disk: its term and vote, the entries of its
// log, and the snapshot that older ones led to.
//
// A journal is written in volumes, each of which stands alone: it begins with a snapshot, the
// latest vote and the entries that were kept, and goes on with a frame for all that was asked for
// while the frame before it was being written. Two files take turns. A snapshot begins a volume in
// the file that is free while the other one goes on, and takes over when it has all that was asked
// for. So the disk holds two snapshots and what came after them, no file is made, renamed or
// removed, and most writes touch no metadata.
//
// A frame that was being written when the power went is cut off at the next start: nobody was told
// that it lasts. One that is broken though later ones exist was promised and is lost: such a
// journal is refused, since a member that forgets may vote twice.
//
// One thread owns a journal.
#pragma once

#include <stdbool.h>

#include "base/error.h"
#include "base/stats/histogram.h"
#include "controlplane/cluster/entry.h"
#include "controlplane/cluster/journal_disk.h"

#define JOURNAL_SNAPSHOT_MAX (1u << 30) // bytes, with the entries that are kept

struct journal;

struct journal_options {
    // Bytes that may come between two snapshots: more fail, on disk and in memory.
    uint64_t growth_max;
    // If the disk is full or fails, keep the write for journal_retry() instead of calling `fails`.
    bool waits_for_disk;
    // All up to this number lasts: no loss of power undoes it. May ask for more, but not close.
    void (*lasts)(void *context, uint64_t number);
    // Nothing more will last: the member takes no further part until it is started again. `why` is
    // a sentence with the remedy. May come from within any call.
    void (*fails)(void *context, enum error error, const char *why);
    void *context;
};

// What a journal held when it was opened. All of it is the caller's, for journal_contents_free().
struct journal_contents {
    uint64_t term, vote; // 0: none yet
    struct snapshot snapshot;
    uint64_t first; // of the entries; they follow the snapshot, or begin within what it stands for
    struct entry *entries;
    size_t count;
    uint8_t *memory; // that all spans are in
};

// Reads what there is, and waits for that. Takes `disk`, also when it fails. ERROR_INVALID: rotten;
// ERROR_UNSUPPORTED: another version's; ERROR_DEVICE, ERROR_NO_MEMORY: `why` (ERRBUF_SIZE
// bytes) has a sentence with the remedy.
enum error journal_open(struct journal_disk *disk, const struct journal_options *options,
                        struct journal **journal, struct journal_contents *contents, char *why);
void journal_contents_free(struct journal_contents *contents);

// Waits for what is being written, and tells of it no more. NULL is allowed.
void journal_close(struct journal *journal);

// Each of these returns a number, by which `lasts` will tell that it does; not before the next
// journal_submit(). Everything is copied.

uint64_t journal_vote(struct journal *journal, uint64_t term, uint64_t vote);

// Entries from index `first` on, in the place of what stood there and behind. There is no gap.
uint64_t journal_append(struct journal *journal, uint64_t first, const struct entry *entries,
                        size_t count);

// In the place of the entries before `first`. It lasts when these do, so nothing waits for it to be
// written; one that comes while another is being written is not stored: the entries still are.
//
// Where `first` is behind the snapshot's index, it came from the leader, and all entries go, those
// behind it as well. Nothing that is asked for later lasts before it.
uint64_t journal_snapshot(struct journal *journal, const struct snapshot *snapshot, uint64_t first);

struct journal_counts {
    uint64_t bytes;           // of what a start would read
    uint64_t base;            // a start would neither apply nor send the entries up to this one
    struct histogram flushes; // how long it took until what was asked for lasted
};
const struct journal_counts *journal_counts(const struct journal *journal);

// Starts writing what was asked for since the last call. For the end of each turn of the loop.
void journal_submit(struct journal *journal);

// Returns ERROR_NO_SPACE or ERROR_DEVICE while a write waits for the disk. Nothing becomes durable
// until it succeeds.
enum error journal_stall(const struct journal *journal);
// Writes the data again before it flushes, because a failed flush may have dropped dirty pages.
void journal_retry(struct journal *journal);
