// The journal: the log's device, group commit (journal.c), background flushes (flush.c) and
// snapshots (snapshot.c). It stores entries, and does not know what they mean.
#pragma once

#include "base/containers/container.h"
#include "storage/log/format/format.h"
#include "storage/log/journal/api.h"

struct waiters {
    struct store_waiter *first, *last;
};

// The end of a frame, and the journal's fields of these names when it was closed.
struct journal_mark {
    uint64_t position, placed, sealed, needed;
};

enum group_state {
    GROUP_OPEN,
    GROUP_CLOSED, // waits for earlier groups, or see `is_ordered`
    GROUP_WRITING,
    GROUP_WRITTEN, // waits for its large batches, or for earlier groups
};

// What comes together: one frame, one write, one flush.
struct group {
    uint8_t *memory;  // the frame, in the arena
    uint32_t room;    // bytes
    uint32_t used;    // bytes
    uint32_t placing; // batches of it that are being written to their segments
    bool lasting;     // somebody wants it to survive a power cut
    bool is_ordered;  // its frame is written only after its large batches
    bool owes_flush;  // when its frame and its large batches are written
    struct waiters waiters;
    enum group_state state;
    struct journal_mark mark;
    struct device_write write;
    struct device_operation operation;
    struct journal *journal;
};

// The background flush (flush.c).
struct flushing {
    bool is_running;
    struct journal_mark target; // durable when the running flush completes
    uint64_t interval_ms;       // store_options.flush_ms
    uint64_t oldest_ms;         // when the oldest unflushed frame was written
    uint64_t uncovered_ms;      // the same for the frames after `target`
    uint64_t freed;             // see journal_await_release()
    uint64_t placed_flushed;    // `journal.placed` up to `journal.flushed`
    struct device_operation operation;
};

struct snapshots {
    uint8_t *memory;        // for one; owned
    uint64_t newest, older; // the journal's positions at which the two on the disk were taken
    uint64_t taken;         // of the one under way, or 0
    uint32_t size;          // bytes of one that waits for its group to last, or 0
    uint32_t used;          // bytes, while one is described
    uint32_t slot;          // where the next one goes
    bool is_wanted;         // the directory has a change that the journal lacks
    struct device_operation operation;
};

// The rewriting of the superblocks while the log is in use (superblock.c).
struct conversion {
    _Alignas(DEVICE_BLOCK) uint8_t block[DEVICE_BLOCK];
    uint32_t steps; // writes and flushes that have begun
    struct device_operation operation;
};

enum journal_event {
    JOURNAL_POLLING,  // the owner may add entries, and must call journal_await_release()
    JOURNAL_ADVANCED, // something is written: the owner must call journal_keep_from()
    JOURNAL_SNAPSHOT, // the owner must describe all that there is, by snapshot_add()
};

struct journal {
    struct device *device; // borrowed
    uint64_t (*now_ms)(void);
    void (*notify)(void *owner, enum journal_event event);
    void *owner;
    struct superblock layout;
    struct store_figures figures; // every layer counts here
    enum error failed;            // of the disk: nothing is written any more
    uint64_t position;            // of the next frame
    uint64_t before;              // of the last one
    uint32_t sum_before;
    uint64_t flushed;            // what ended before it had been flushed
    uint64_t sealed;             // the same, as the last frame says it
    uint64_t filled;             // where the last frame with entries ends
    uint64_t needed;             // what begins before it is in segments and snapshots
    uint64_t released;           // the same, as recovery would find it: that may be overwritten
    uint64_t placed;             // bytes of large batches since the log was opened
    uint64_t announced;          // `sealed` of the last frame that is durable
    struct journal_mark written; // the last frame that has completed, with all before it
    // A ring: `in_flight` closed groups from `oldest` on, and then the one that gathers.
    struct group groups[FORMAT_FRAMES_IN_FLIGHT + 1];
    uint32_t group_count, oldest, in_flight;
    struct waiters at_once; // who does not wait for the disk
    struct waiters wanting_room;
    struct flushing flushing;
    struct snapshots snapshots;
    struct conversion conversion;
};

// journal.c

// `memory` is the log's, in bytes. The owner then provides that of each group. ERROR_NO_MEMORY.
enum error journal_init(struct journal *journal, uint64_t memory);
void journal_fini(struct journal *journal);

void journal_poll(struct journal *journal); // as store_submit()
void journal_stop(struct journal *journal); // as store_stop()
void journal_wake(struct journal *journal); // calls all who wait for room

struct group *journal_group(struct journal *journal); // the one that gathers

// Whether it has room for `size` bytes of entries.
bool journal_fits(const struct journal *journal, uint64_t size);

// Copies an entry and what follows its fields to the group. It counts only after journal_add().
const struct entry *journal_stage(struct journal *journal, const struct entry *entry,
                                  const void *rest, uint32_t rest_size);
void journal_add(struct journal *journal, const struct entry *staged);

// Holds the gathering group back while a large batch of `size` bytes is written to its segment.
struct group *journal_begin_placing(struct journal *journal, uint32_t size, bool is_ordered);
void journal_end_placing(struct group *group, enum error error);

// Fills in a frame's header, and the zeros behind it. Returns its bytes on the disk.
uint32_t journal_close_frame(const struct journal *journal, void *memory, uint32_t used,
                             uint64_t position);

// Calls back when what was added so far is as durable as asked for.
void journal_wait(struct journal *journal, enum store_durability durability,
                  struct store_waiter *waiter);

// Calls back when all that was added so far lasts.
void journal_wait_for_last(struct journal *journal, struct store_waiter *waiter);

// The disk failed: what waits is told so, and nothing is written any more.
void journal_fail(struct journal *journal, enum error error);

// The frames from `position` on have records that are in no segment yet.
static inline void journal_keep_from(struct journal *journal, uint64_t position)
{
    journal->needed = MIN(position, journal->snapshots.older);
}

// The segment that will be taken next was freed at `position`; UINT64_MAX: there is none.
static inline void journal_await_release(struct journal *journal, uint64_t position)
{
    journal->flushing.freed = position;
}

// Makes the gathering group survive a power cut, although nobody may wait for it.
static inline void journal_request_sync(struct journal *journal)
{
    journal_group(journal)->lasting = true;
}

static inline void journal_request_snapshot(struct journal *journal)
{
    journal->snapshots.is_wanted = true;
}

// flush.c

// Records that the oldest frame in flight has been written.
void flush_note_written(struct journal *journal, struct journal_mark mark);

// Records that the journal and its large batches are durable up to `mark`.
void flush_note_durable(struct journal *journal, struct journal_mark mark);

// Starts a background flush if the frames that have been written need one.
void flush_if_due(struct journal *journal);

// Returns true if the next free segment only waits for a frame to record a completed flush.
bool flush_needs_frame(const struct journal *journal);

// Returns true if the disk is so far behind that the next commit must wait for a flush.
bool flush_is_overdue(const struct journal *journal);

// snapshot.c

void snapshot_add(struct journal *journal, const struct entry *entry, const void *rest,
                  uint32_t rest_size);

// Describes all that there is, as of this position. Returns the bytes in the snapshots' memory.
uint32_t snapshot_describe(struct journal *journal, uint64_t position);

// A group is closed: takes a snapshot if one is due. It goes to the disk when that group lasts.
bool snapshot_take(struct journal *journal);
void snapshot_write(struct journal *journal);

// All groups have lasted: writes a snapshot of them, due or not. False: it is there.
bool snapshot_catch_up(struct journal *journal);

// The journal has no room, and takes no snapshot before it has: the newer one takes the older one's
// place, too, so that what is before it may go. It also records `journal.needed`.
void snapshot_repeat(struct journal *journal);

enum error snapshots_make(struct journal *journal); // both, and waits
