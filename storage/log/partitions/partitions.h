// The parts of the log, and who calls whom: an append (partition.c) puts a batch into its
// partition's memory and into the journal's group (journal.c); what the journal alone holds is
// written to segments before its room is needed (settle.c), as a description of the whole is
// (snapshot.c); opening (recover.c) brings both together.
#pragma once

#include <sys/param.h>

#include "base/hash/random.h"
#include "storage/log/aborted.h"
#include "storage/log/arena.h"
#include "storage/log/compact.h"
#include "storage/log/directory.h"
#include "storage/log/erase.h"
#include "storage/log/format.h"
#include "storage/log/index.h"
#include "storage/log/read_cache.h"
#include "storage/log/scrub.h"
#include "storage/log/spool.h"
#include "storage/log/verify.h"
#include "storage/record/record.h"

struct waiters {
    struct spool_waiter *first, *last;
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
    struct spool *spool;
};

struct journal {
    uint64_t position; // of the next frame
    uint64_t before;   // of the last one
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
};

// The background flush (flush.c).
struct flushing {
    bool is_running;
    struct journal_mark target; // durable when the running flush completes
    uint64_t interval_ms;       // spool_options.flush_ms
    uint64_t oldest_ms;         // when the oldest unflushed frame was written
    uint64_t uncovered_ms;      // the same for the frames after `target`
    uint64_t placed_flushed;    // `journal.placed` up to `journal.flushed`
    struct device_operation operation;
};

// Extents whose records only the journal holds, in the order in which they were opened.
struct settling {
    struct extent *first, *last;
    struct extent *unclosed; // the first that may still be open
    uint64_t flushes_begun, flushes_done;
    bool pressed; // all of them, not only those that the journal needs gone
    struct device_operation flush;
};

struct snapshots {
    uint8_t *memory;        // for one; owned
    uint64_t newest, older; // the journal's positions at which the two on the disk were taken
    uint64_t taken;         // of the one under way, or 0
    uint32_t size;          // bytes of one that waits for its group to last, or 0
    uint32_t slot;          // where the next one goes
    bool is_wanted;         // the directory has a change that the journal lacks
    struct device_operation operation;
};

// The rewriting of the superblocks while the log is in use (superblock.c).
struct conversion {
    struct extent *block; // NULL: no write is in flight
    uint32_t steps;       // writes and flushes that have begun
    struct device_operation operation;
};

// Where a read ended. Who goes on from there finds it without an index.
struct hint {
    uint64_t offset;
    uint32_t segment, mark;
    uint32_t at;           // bytes from the segment's start
    struct extent *extent; // in which the read ended; it may have been reused since
};

#define HINTS 1024u

struct spool {
    struct device *device; // borrowed
    uint64_t (*now_ms)(void);
    struct superblock layout;
    struct arena arena;
    struct directory directory;
    struct journal journal;
    struct flushing flushing;
    struct settling settling;
    struct snapshots snapshots;
    struct indexes indexes;
    struct hint hints[HINTS];      // by partition and offset
    struct compressor *compressor; // made when one is needed; owned
    uint64_t unpacked;             // bytes that it has made since compaction looked last
    struct compaction compaction;
    struct eraser eraser;
    struct scrub scrub;
    struct verify verify;
    struct aborted aborted;
    struct conversion conversion;
    uint64_t reserved_bytes; // of isolation_reserve_records()
    struct waiters wanting_room;
    struct spool_watch *woken; // called by spool_submit()
    struct spool_figures figures;
    struct spool_defaults defaults;
    uint32_t retained;    // the partition at which spool_retain() goes on
    uint32_t free_wanted; // segments, by space_demand()
    bool follows_clock;   // spool_follow_clock() has been called,
    uint64_t followed_ms; // last at this monotonic time
    enum error failed;    // of the disk: nothing is written any more
    struct read_cache read_cache;
};

#define spool_of(pointer, member) \
    ((struct spool *)((uint8_t *)(pointer) - offsetof(struct spool, member)))

static inline uint64_t journal_offset(const struct superblock *layout)
{
    return 2 * DEVICE_BLOCK;
}

static inline uint64_t snapshot_offset(const struct superblock *layout, uint32_t slot)
{
    return layout->snapshots_at + slot * layout->snapshot_size;
}

static inline uint64_t segment_offset(const struct superblock *layout, uint32_t segment)
{
    return layout->segments_at + segment * layout->segment_size;
}

// What batches may take of a segment.
static inline uint32_t segment_room(const struct directory *directory)
{
    return directory->segment_size - DEVICE_BLOCK;
}

#define AHEAD_MS_MAX (3600ull * 1000) // as Kafka's message.timestamp.after.max.ms

// The latest time of records that came by `now_ms`: dated further ahead, they would be kept for as
// long as that. Such are as old as they are here, and their segment is unsure of its times.
static inline uint64_t limit_time(uint64_t newest_ms, uint64_t now_ms)
{
    return newest_ms > now_ms + AHEAD_MS_MAX ? now_ms : newest_ms;
}

#define REGION_MAX (256u << 20) // bytes: what is decompressed into it keeps everybody waiting

// More memory than this nobody waits for: it may never come.
static inline uint64_t largest_region(const struct spool *spool)
{
    return MIN((uint64_t)spool->arena.pages * ARENA_PAGE / 8, REGION_MAX);
}

// Of a new use of a segment.
static inline uint32_t segment_mark(void)
{
    uint32_t mark;
    random_os_bytes(&mark, sizeof(mark));
    return mark | 1;
}

static inline uint64_t segment_index_offset(const struct superblock *layout, uint32_t segment)
{
    return segment_offset(layout, segment + 1) - DEVICE_BLOCK;
}

// aging.c: as spool_aging_time_ms().
uint64_t aging_time_ms(const struct clock_history *clock, uint64_t now_ms, uint64_t limit_ms);

// layout.c
enum error layout_make(uint64_t size, const struct spool_options *options,
                       struct superblock *layout);

// Adds the segments that fit into a device of `size` bytes. Returns false if there are none.
bool layout_grow(struct superblock *layout, uint64_t size);

void layout_seal(struct superblock *layout);         // sets the checksums
bool layout_is_any(const struct superblock *layout); // of whichever version
bool layout_is_supported(const struct superblock *layout);

// Validates a superblock that was read from the device and converts it to the current format.
bool layout_load(struct superblock *layout);

// Returns the size in bytes that the device must have.
uint64_t layout_end(const struct superblock *layout);

// Returns how many segments the snapshots occupy, starting at `*first`.
uint32_t layout_snapshot_segments(const struct superblock *layout, uint32_t *first);

// Returns the bytes that a snapshot has for the names and settings of all topics.
uint64_t layout_topic_bytes(const struct superblock *layout);

// topic.c

#define TOPIC_ENTRIES_SIZE_MAX \
    (sizeof(struct entry_topic) + 256 + sizeof(struct entry_settings) + SPOOL_SETTINGS_MAX)

// Returns topic_described_size() of a topic that has these options.
uint32_t topic_entries_size(const struct spool_topic *options);

// space.c

// Returns the partition of SPOOL_OFFSETS_TOPIC, or NULL.
struct partition *offsets_partition(const struct spool *spool);

// Returns the number of free segments, including the one that compaction is writing to.
uint32_t space_free(const struct spool *spool);

// Returns the number of segments that a partition can get, including those that may be dropped for
// it. Every threshold uses this number. NULL stands for a partition that may use no reserve.
uint32_t space_available(const struct spool *spool, const struct partition *partition);

// Returns how many of the available segments are free now.
uint32_t space_takeable(const struct spool *spool, const struct partition *partition);

// Asks spool_retain() for one more free segment. Returns false if nothing may be dropped.
bool space_demand(struct spool *spool);

// Returns true if the partition may take segments from the reserve for tombstones.
bool space_may_borrow(const struct spool *spool, const struct partition *partition);

// Returns true if a batch of `size` bytes would use the space that is reserved for tombstones.
bool space_is_for_tombstones(const struct spool *spool, const struct partition *partition,
                             uint32_t size);

// Returns true if the partition can take a batch of `size` bytes, and still has space for its
// reserved markers.
bool space_fits_batch(const struct spool *spool, const struct partition *partition, uint32_t size);

// Returns true if producers are about to run out of segments.
bool space_is_short(const struct spool *spool);

// Returns true if there is enough free space to close a segment that is not full.
bool space_allows_early_roll(const struct spool *spool);

// Logs a warning if there are more partitions than can hold records at the same time.
void space_warn_if_overcommitted(const struct spool *spool);

// frame.c
uint32_t frame_sum(const struct frame *frame);

// Fills in a frame's header, and the zeros behind it. Returns its bytes on the disk.
uint32_t frame_close(const struct spool *spool, void *memory, uint32_t used, uint64_t position);

// Returns true if a frame of `size` bytes may be written while earlier ones are in flight.
static inline bool frame_may_overtake(const struct superblock *layout, uint32_t size)
{
    return size > layout->journal_size / FORMAT_OVERTAKING_SHARE;
}

// What of `memory` is a whole frame of this container at this position, or NULL.
const struct frame *frame_check(const struct superblock *layout, struct span memory,
                                uint64_t position);

// The next entry of a frame, or NULL at its end. `at` begins with 0.
const struct entry *frame_next(const struct frame *frame, uint32_t *at);

// Writes an entry and what follows its fields. Returns the bytes up to the next one.
uint32_t entry_write(void *to, const struct entry *entry, const void *rest, uint32_t rest_size);

// journal.c

void waiters_add(struct waiters *waiters, struct spool_waiter *waiter);
void waiters_call(struct waiters *waiters, enum error error); // and forget them

void group_empty(struct group *group);
struct group *journal_group(struct spool *spool); // the one that gathers

// Whether it has room for `size` bytes of entries.
bool journal_fits(const struct spool *spool, uint64_t size);

// Adds an entry with what follows its fields, and does what it says.
enum error journal_change(struct spool *spool, const struct entry *entry, const void *rest,
                          uint32_t rest_size);

// Calls back when what was added so far is as durable as asked for.
void journal_wait(struct spool *spool, enum spool_durability durability,
                  struct spool_waiter *waiter);

// Calls back when all that was added so far lasts.
void journal_wait_for_last(struct spool *spool, struct spool_waiter *waiter);

// Continues after a frame, or the last large batch of a group, has been written.
void journal_advance(struct spool *spool);

// The disk failed: what waits is told so, and nothing is written any more.
void spool_fail(struct spool *spool, enum error error);

// flush.c

// Records that the oldest frame in flight has been written.
void flush_note_written(struct spool *spool, struct journal_mark mark);

// Records that the journal and its large batches are durable up to `mark`.
void flush_note_durable(struct spool *spool, struct journal_mark mark);

// Starts a background flush if the frames that have been written need one.
void flush_if_due(struct spool *spool);

// Returns true if the next free segment only waits for a frame to record a completed flush.
bool flush_needs_frame(const struct spool *spool);

// Returns true if the disk is so far behind that the next commit must wait for a flush.
bool flush_is_overdue(const struct spool *spool);

// index.c

// A batch will be added to its partition's newest segment.
void index_note(struct spool *spool, struct partition *partition, uint32_t segment, uint32_t at,
                uint64_t offset);

// Writes an index to its segment. What cannot be written just now is lost.
void index_write(struct spool *spool, const struct index *index);

// A read found no index for a segment's bytes before `until`: it learns one.
void index_learn_from(struct spool *spool, uint32_t segment, uint32_t until);

// Whether a read that goes on at `at` learns what it passes: then each batch, and how far it got.
bool index_learns(const struct spool *spool, uint32_t segment, uint32_t at);
void index_learn(struct spool *spool, uint32_t at, const struct batch *batch);
void index_learned(struct spool *spool, uint32_t at);

// The partition's index goes from memory to its segment, or its segment is gone.
void index_save(struct spool *spool, struct partition *partition);
void index_forget(struct spool *spool, struct partition *partition);

// The same for those that nobody has used for a while.
void indexes_sweep(struct spool *spool, uint64_t now_ms);

// partition.c
void partition_forget(struct extent *extent); // it is not its partition's any more

// Adds those who watch the partition to a list, and calls all who are on it: who watches again then
// waits for the next time. Any of them may stop watching meanwhile.
void partition_take_watches(struct partition *partition, struct spool_watch **watches);
void watches_call(struct spool_watch **watches);

// Returns true if a free segment may be written to.
bool segment_is_reusable(const struct spool *spool, uint32_t number);

// The next free segment, or SEGMENT_NONE: there is none, or not yet.
uint32_t segment_next_free(const struct spool *spool);

// Closes the partition's newest segment if another one is ready. The journal must have space for
// the entry.
void partition_roll(struct spool *spool, struct partition *partition);

// retain.c

// Returns true if retention would delete the partition's oldest segment, were it not held.
bool retention_is_due(const struct spool *spool, const struct partition *partition,
                      uint64_t now_ms);

// roll.c

static inline bool topic_limits_lag(const struct topic *topic)
{
    return topic->options.compacted && topic->settings.compaction_lag_max_ms > 0;
}

// Closes the newest segment if its period ends before `time_ms`. A roll for which there is no space
// stays due.
void roll_if_due(struct spool *spool, struct partition *partition, uint64_t time_ms);

// compact_due.c

// Returns true if the partition is being compacted or is about to be, which may free segments.
bool compaction_is_pending(const struct spool *spool, const struct partition *partition);

// Asks for a pass as soon as possible. Returns false if no pass would free space in the partition.
bool compaction_demand(struct spool *spool, const struct partition *partition);

// Does the same for each partition that has borrowed a segment.
bool compaction_demand_borrowed(struct spool *spool);

// Returns true if appends must wait, because the partition's newest segment is being copied.
static inline bool compaction_blocks(const struct spool *spool, const struct partition *partition)
{
    return spool->compaction.partition == partition && spool->compaction.copies_newest;
}

// read.c

// As spool_read(), but what comes before all that is younger than `time_ms` may be left out.
bool read_since(struct spool *spool, struct partition *partition, uint64_t offset, uint64_t time_ms,
                struct spool_read *read, enum error *error);

// Adds those of the extent's `batches` that the read wants and that fit into `*left` bytes, which
// it reduces. Returns false if some did not fit.
bool read_take(struct spool_read *read, struct extent *extent, struct span batches, uint32_t *left);

// Releases the last piece of a read.
void read_drop_last(struct spool_read *read);

// The index of the newest segment that begins at or before the offset; of the oldest if none does.
uint32_t find_segment(const struct spool *spool, const struct partition *partition,
                      uint64_t offset);

// find.c

// Begins to read the records of a batch, in memory (`room`, or NULL) that is taken for them where
// they are compressed: the caller releases it. ERROR_FULL: there is none just now; others as
// record_reader_init(). With an error, none is taken.
enum error records_open(struct spool *spool, const struct batch *batch,
                        struct record_reader *reader, struct extent **room);

// Sets the max timestamp of `batch`, but not its bytes, from its records if the producer left it
// out. ERROR_FULL: no memory to decompress them just now.
enum error batch_find_max_time(struct spool *spool, struct batch *batch);

// slot.c

// Returns the size of the partition's next run, which begins with a batch of `size` bytes.
uint32_t run_next_size(const struct partition *partition, uint32_t size);

// Moves the batch that is expected to follow the run, if there is one, to its spare memory.
void slot_evict(struct extent *run);

// Ends the slot's claim to follow a run.
void slot_detach(struct spool_slot *slot);

// settle.c

// A partition's newest extent takes more from now on, or does not: then it is written.
void run_open(struct spool *spool, struct extent *extent);
void run_close(struct spool *spool, struct partition *partition);

// Something was committed, written or flushed: goes on with what the journal needs gone.
void settle(struct spool *spool);

// Memory or a segment is wanted: what is in use only because it is not settled yet shall be.
void settle_all(struct spool *spool);

// snapshot.c

// Describes all that there is, as of this position. Returns the bytes in the snapshots' memory.
uint32_t snapshot_describe(struct spool *spool, uint64_t position);

// A group is closed: takes a snapshot if one is due. It goes to the disk when that group lasts.
bool snapshot_take(struct spool *spool);
void snapshot_write(struct spool *spool);

// All groups have lasted: writes a snapshot of them, due or not. False: it is there.
bool snapshot_catch_up(struct spool *spool);

// The journal has no room, and takes no snapshot before it has: the newer one takes the older one's
// place, too, so that what is before it may go. It also records `journal.needed`.
void snapshot_repeat(struct spool *spool);

// recover.c
enum error snapshots_make(struct spool *spool); // both, and waits

// `stored` is the layout on the device. The log's own may be larger.
enum error spool_recover(struct spool *spool, const struct superblock *stored);
