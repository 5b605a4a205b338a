// How a journal's parts see each other: volumes, the frames they consist of, and the entries that
// are kept in memory because a next volume will need them.
#pragma once

#include "base/bytes/cursor.h"
#include "controlplane/cluster/journal.h"

#define JOURNAL_HEADER_SIZE 72u // of a frame, which begins at a block
#define JOURNAL_INDEX_MAX   (UINT64_MAX >> 1)

struct journal_volume {
    uint64_t number; // one more than the volume before it
    uint64_t name; // drawn once for all volumes, and nobody's but ours to know: what clients store
                   // is not taken for a frame
    uint32_t file;
    uint64_t base;    // see struct journal_counts
    uint64_t frames;  // that last
    uint64_t end;     // of them, in bytes
    uint64_t begun;   // where its first frame, with the snapshot, ended
    uint32_t sum;     // of the last frame
    uint64_t missing; // entries from this one on are not in it, or not as they are by now
};

// All numbers are big-endian, in this order, behind eight bytes of magic.
struct journal_frame {
    uint64_t volume, name;
    uint64_t number; // within its volume, from 0
    uint64_t term, vote;
    uint64_t first;       // entry in it; what stood there and behind is void
    uint32_t before;      // the sum of the frame before it
    uint32_t size;        // bytes behind the header: in the first frame a snapshot, then entries
    uint32_t payload_sum; // of them
    uint32_t sum;         // of what stands before it in the header
};

static inline size_t journal_round_up(size_t size)
{
    return (size + JOURNAL_BLOCK - 1) / JOURNAL_BLOCK * JOURNAL_BLOCK;
}

// Writes the header to `memory`, where the payload stands behind it already, and zeros up to the
// end of its last block. Sums are found here.
void journal_frame_write(struct journal_frame *frame, uint8_t *memory);

// Whether a frame begins there. `payload` has no data where the file ends too early; its sum is not
// looked at.
bool journal_frame_read(struct span file, size_t at, struct journal_frame *frame,
                        struct span *payload);
bool journal_frame_is_whole(const struct journal_frame *frame, struct span payload);

size_t journal_snapshot_size(const struct snapshot *snapshot);
uint8_t *journal_snapshot_write(const struct snapshot *snapshot, uint8_t *to); // returns its end
void journal_snapshot_read(struct cursor *cursor, struct snapshot *snapshot);

size_t journal_entry_size(const struct entry *entry);
void journal_entry_write(const struct entry *entry, uint8_t *to);
void journal_entry_read(struct cursor *cursor, struct entry *entry);

// Entries that follow each other, as they are written.
struct journal_kept {
    uint64_t first;
    size_t count;
    uint8_t *bytes; // owned
    size_t size, room;
    size_t *starts; // of each; owned
    size_t starts_room;
};

static inline uint64_t journal_kept_next(const struct journal_kept *kept)
{
    return kept->first + kept->count;
}

enum error journal_kept_append(struct journal_kept *kept, const struct entry *entry);
void journal_kept_cut(struct journal_kept *kept, uint64_t from);    // that one and those behind it
void journal_kept_drop(struct journal_kept *kept, uint64_t before); // those before that one
struct span journal_kept_from(const struct journal_kept *kept, uint64_t from);
void journal_kept_fini(struct journal_kept *kept);

// A frame on its way to the disk, one after the other.
struct journal_writing {
    struct journal_operation operation; // first
    struct journal_disk *disk;          // borrowed
    struct journal *journal;
    void (*done)(struct journal *journal, enum error error);
    uint8_t *memory;   // owned; NULL: there is no frame
    uint8_t *given_up; // of a frame that this one replaces, but the disk still reads; owned
    size_t size, at;   // bytes; of which these are written, or under way
    uint64_t offset;
    uint32_t file, sum;
    bool stopped;        // nobody is called back, and no next piece is written
    bool may_wait;       // an error of the disk stalls the frame instead of failing it
    bool stalled;        // no write is in flight; journal_write_retry() continues at `at`
    enum error stall;    // of the last write, if the frame waits
    uint32_t piece_size; // of the write in flight
};

// Makes the next frame of a volume, of which `frame` has term, vote and first entry. `snapshot` may
// be NULL. ERROR_NO_MEMORY, ERROR_TOO_LARGE.
enum error journal_write_make(struct journal_writing *writing, const struct journal_volume *volume,
                              struct journal_frame *frame, const struct snapshot *snapshot,
                              struct span entries);
void journal_write_start(struct journal_writing *writing);
// Another frame comes in its place, which must be made and started.
void journal_write_give_up(struct journal_writing *writing);
void journal_write_retry(struct journal_writing *writing); // no effect unless it is stalled
void journal_write_fini(struct journal_writing *writing);

// Finds the latest volume that took over, and what it says. Spans of `contents` are in its file's;
// its entries are the caller's, for free(). `torn`: a frame that was never promised was cut off.
// ERROR_EMPTY: there is none yet; else as journal_open().
enum error journal_read(const struct span files[JOURNAL_FILES], struct journal_volume *volume,
                        struct journal_contents *contents, bool *torn, char *why);
