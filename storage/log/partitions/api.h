// The log: topics of partitions, each a row of record batches (Kafka's, version 2) that is appended
// to at its end and read from anywhere, in one container on one device. What it is made of and why:
// docs/design/log.md#journal-and-segments.
//
// One thread owns it. Appending, reading and changing topics finish by a call back, from
// device_wait() or the ring's turn; what waits is embedded in who waits, and stays where it is
// until then.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes/span.h"
#include "base/error.h"
#include "storage/device/device.h"
#include "storage/log/salvage.h"
#include "storage/record/batch.h"

struct spool;
struct topic;
struct partition;
struct extent;

#define SPOOL_PIECES 16u
// A larger batch skips the journal, and is padded to whole blocks by less than a quarter. The Java
// client's full batches are just below 16 KiB.
#define SPOOL_SMALL_MAX 14336u // bytes

#define SPOOL_SETTINGS_MAX 256u // bytes of spool_topic.settings

// The log reserves space for the topic of this name, so it can be written when the log is full.
#define SPOOL_OFFSETS_TOPIC "__consumer_offsets"

// What an acknowledged record survives.
// X(name, word)
#define SPOOL_DURABILITY_LIST(X)            \
    X(SPOOL_POWER_CUT, "power-cut")         \
    X(SPOOL_PROCESS_CRASH, "process-crash") \
    X(SPOOL_NOTHING, "none")

enum spool_durability {
#define SPOOL_ENUMERATOR(name, word) name,
    SPOOL_DURABILITY_LIST(SPOOL_ENUMERATOR)
#undef SPOOL_ENUMERATOR
    SPOOL_DURABILITIES,
};

const char *spool_durability_word(enum spool_durability durability);

// Which devices spool_open() formats. It never formats one that has a foreign signature.
enum spool_format {
    SPOOL_FORMAT_IF_BLANK,  // only one on which every byte is zero; an existing log is opened
    SPOOL_FORMAT_REQUESTED, // also one with unknown data; a log, even a damaged one, is refused
    SPOOL_FORMAT_FORCED,    // also one that holds a log
};

struct spool_options {
    uint64_t memory;                     // bytes, for records
    uint64_t journal_size, segment_size; // of a container that is made; 0: by the device's size
    uint64_t scrub_rate;                 // bytes a second that spool_scrub() reads; 0: none
    uint64_t (*now_ms)(void);            // the time since 1970; NULL: it stands still
    uint64_t flush_ms;                   // how long written records may stay unflushed; 0: no limit
    enum spool_format format;
};

// What opening found, and what was counted since.
struct spool_figures {
    uint64_t appended_records, appended_bytes;
    uint64_t disk_read_bytes; // for who reads what is not in memory any more
    uint64_t recovered;       // batches that were brought from the journal to their segments
    uint64_t unfinished;      // bytes that were not written before the power was cut
    uint64_t journal_rotten;  // bytes that had been written: what was in them is lost
    uint64_t snapshots_rotten;
    uint64_t refused;                // batches for which the disk had no space
    uint64_t rotten;                 // bytes of segments that were found not to hold
    uint64_t mended;                 // batches whose offset was rotten, and is known
    uint64_t compacted;              // bytes that compaction left out
    uint64_t merges;                 // replacements of segments by compaction
    uint64_t dropped;                // bytes that were deleted because of `drops_oldest`
    uint64_t scrubbed, scrub_rotten; // bytes that were looked at, and rot that was found so
};

// Opens the log on a device and grows it to the device's size, or formats the device.
// ERROR_INVALID: the device holds foreign data, or a log that is damaged beyond recovery. `why`
// (ERRBUF_SIZE bytes) has the cause and the remedy.
enum error spool_open(struct device *device, const struct spool_options *options,
                      struct spool **spool, char *why);

// Has the journal say that its last group lasted, if nothing is under way that will: else rot in
// that group looks like a write that was cut short. For once a second.
void spool_seal(struct spool *spool);

// Waits until all that was appended lasts and is sealed, and a snapshot has its offsets. For when
// nobody appends any more, before device_close().
void spool_stop(struct spool *spool);

// What was acknowledged is safe without it: opening is the same after a crash. Nothing may be under
// way any more: device_close() comes first. Nobody is called back. NULL is allowed.
void spool_close(struct spool *spool);

const struct spool_figures *spool_figures(const struct spool *spool);

// The space that producers can get is the difference. Segments that may be dropped are not `used`.
struct spool_space {
    uint64_t bytes, used_bytes; // for producers, without the reserve; a segment counts as a whole
    enum device_commit commit;  // how records come to last there
};
struct spool_space spool_space(const struct spool *spool);

bool spool_has_failed(const struct spool *spool); // its disk did: nothing is appended any more

// Fails the log if its file was deleted or truncated. Call it once a second.
void spool_check_device(struct spool *spool);

// Embedded in who waits.
struct spool_waiter {
    void (*done)(struct spool_waiter *waiter, enum error error);
    struct spool_waiter *next; // the log's
};

// Waits until the disk has ended something. For who has nothing else to do, as at start.
void spool_wait(struct spool *spool);

// Starts writing what came together since the last call. For the end of each turn.
void spool_submit(struct spool *spool);

// Returns in how many milliseconds spool_submit() must be called to keep `flush_ms`, or UINT64_MAX.
uint64_t spool_flush_due_ms(const struct spool *spool);

// Calls back in spool_submit(), and so after all appends that are being acknowledged together.
void spool_defer(struct spool *spool, struct spool_waiter *waiter);

// Calls back when something has made room, after ERROR_FULL.
void spool_wait_for_room(struct spool *spool, struct spool_waiter *waiter);

// All that records are received into and sent from: for who wants the kernel to keep it at hand.
struct span spool_memory(const struct spool *spool);

struct spool_topic {
    struct span name; // up to 249 bytes
    uint32_t partitions;
    enum spool_durability durability;
    uint64_t retention_ms, retention_bytes; // of a partition; UINT64_MAX: no limit
    bool compacted;                         // the last record of each key is kept
    uint64_t tombstone_ms;                  // and one without a value for as long as this
    bool stamped;                           // records have the time at which they came
    uint8_t id[16];                         // of one that is there: never another one's
    bool expires; // retention also applies to a compacted topic (cleanup.policy=compact,delete)
    bool drops_oldest; // its oldest segments are deleted when the log is nearly full
    // For the following fields, 0 selects the default.
    uint32_t batch_size_max;        // bytes; larger batches get ERROR_TOO_LARGE
    uint32_t dirty_ppm;             // uncompacted share that starts compaction; default 500000
    uint64_t segment_ms;            // time span of a segment's records; default 7 days
    uint64_t compaction_lag_min_ms; // younger records are not compacted
    uint64_t compaction_lag_max_ms; // older records are compacted whatever the dirty share
    // Stored for the caller and not interpreted. In a view, valid until the topic changes.
    struct span settings;
};

// The retention for new topics, which their creators apply. It is not stored. 0: not configured.
struct spool_defaults {
    uint64_t retention_ms, retention_bytes;
};
struct spool_defaults *spool_defaults(struct spool *spool);

struct spool_limits {
    uint32_t batch_size_max, segment_size; // bytes
    // A compacted partition counts as two. The offsets topic does not count.
    uint32_t partitions_max, partitions_free;
};
struct spool_limits spool_limits(const struct spool *spool);

// Checks whether a topic with these options fits the log's limits, as a new topic or as a change to
// the topic of that name. ERROR_NO_SPACE: it does not, and retrying does not help. ERROR_INVALID:
// `settings` is too long. `why` (ERRBUF_SIZE bytes) names the limit and the remedy.
enum error spool_check_topic(const struct spool *spool, const struct spool_topic *options,
                             char *why);

// ERROR_EXISTS; ERROR_INVALID: a bad name or partition count; ERROR_FULL: the journal is busy, try
// again; the errors of spool_check_topic(). `waiter` is called when the topic is durable.
enum error spool_create_topic(struct spool *spool, const struct spool_topic *options,
                              struct spool_waiter *waiter);

// The options of the topic of this name; it may have more partitions than before, not fewer
// (ERROR_INVALID). ERROR_NOT_FOUND, ERROR_FULL, and the errors of spool_check_topic().
enum error spool_change_topic(struct spool *spool, const struct spool_topic *options,
                              struct spool_waiter *waiter);

// What is before the offset is gone from now on. ERROR_NOT_FOUND: consumers do not see so far.
// `waiter` may be NULL.
enum error spool_forget_before(struct spool *spool, struct partition *partition, uint64_t offset,
                               struct spool_waiter *waiter);

// With all that is in it. ERROR_NOT_FOUND, ERROR_FULL: no room just now.
enum error spool_delete_topic(struct spool *spool, struct span name, struct spool_waiter *waiter);

// NULL: there is none. Good until the topic is deleted.
struct topic *spool_find_topic(const struct spool *spool, struct span name);
struct topic *spool_find_topic_id(const struct spool *spool, const uint8_t id[16]);

uint32_t spool_topic_count(const struct spool *spool);
// The next one of all; `place` begins with 0. NULL: no more.
struct topic *spool_next_topic(const struct spool *spool, uint32_t *place);
struct spool_topic spool_topic_view(const struct topic *topic);

// NULL: there is none. Good until the topic is deleted.
struct partition *spool_partition(const struct spool *spool, struct span topic, uint32_t index);
struct partition *spool_partition_by_id(const struct spool *spool, const uint8_t topic_id[16],
                                        uint32_t index);

// Returns a number that no other partition has had since the log was opened. It may be called on a
// deleted partition, and then returns another number.
uint32_t spool_partition_life(const struct partition *partition);

struct spool_offsets {
    uint64_t first, next; // what consumers may see begins and ends there
    uint64_t bytes;       // that it takes of the disk
    uint64_t appended;    // what `next` will be when the appends in flight have ended
    uint64_t stable;      // the last stable offset: no transaction before it is open
};
struct spool_offsets spool_offsets(const struct partition *partition);

// Lets go of what topics keep no longer, of some partitions at each call, and has all who wait for
// room look again: for once a second. `now_ms` since 1970.
void spool_retain(struct spool *spool, uint64_t now_ms);

// Notes steps of the wall clock. Call it after spool_open(), and with each reading of the clock for
// spool_retain() and spool_compact().
void spool_follow_clock(struct spool *spool, uint64_t now_ms, uint64_t monotonic_ms);

// Returns the time by which to judge whether something is older than `limit_ms`. It is `now_ms`
// without the forward steps of that period.
uint64_t spool_aging_time_ms(const struct spool *spool, uint64_t now_ms, uint64_t limit_ms);

// Returns true if spool_retain() should be called now, to drop a segment.
bool spool_awaits_retention(const struct spool *spool);

// Keeps retention and compaction away from the records from `offset` on, until
// spool_release_hold(). Of several holds the lowest applies. Holds are not stored, and do not stop
// spool_forget_before().
void spool_hold(struct spool *spool, struct partition *partition, uint64_t offset);
void spool_release_hold(struct spool *spool, struct partition *partition);

// Returns a number that changes whenever a partition is created.
uint32_t spool_partitions_created(const struct spool *spool);

// Goes on with compaction, by about `budget` bytes that are read, decompressed and written each, in
// the background. What is asked for while that is under way is nothing. Returns whether there is
// more to do.
bool spool_compact(struct spool *spool, uint64_t now_ms, uint32_t budget);

#define SPOOL_COMPACT_STEP (256u << 10) // the usual budget; producers wait during a step

// Returns the budget for a call of spool_compact() that should not wait for the caller's timer, or
// 0. Such calls keep up with the appends to compacted topics, and end a shortage of space.
uint32_t spool_compaction_due(const struct spool *spool);

// Continues to overwrite the segments that compaction has freed, at a bounded rate. `now_ms` is
// monotonic. Returns true if it should be called again soon. It relies on spool_seal().
bool spool_erase(struct spool *spool, uint64_t now_ms);

// Looks at closed segments for rot, as slowly as the options say. Each is logged once.
void spool_scrub(struct spool *spool, uint64_t now_ms);

#define SPOOL_ROTS_MAX 256u // that are listed; all are counted

struct spool_rot {
    uint32_t partition;                 // among its topic's
    uint32_t size;                      // bytes that do not hold; 0: the records are missing
    uint64_t first_offset, next_offset; // what is lost is between them
};

struct spool_verification {
    bool done;
    enum error error;       // the log has stopped; ERROR_NOT_FOUND: the topic was deleted meanwhile
    uint64_t checked, size; // bytes: so far, and what there was at the beginning
    uint64_t rot_count;
    uint32_t rots_listed;
    struct spool_rot rots[SPOOL_ROTS_MAX];
};

// Begins to read all of a topic from the disk, and to look for rot. ERROR_NOT_FOUND; ERROR_EXISTS:
// another verification is under way.
enum error spool_verify(struct spool *spool, struct span topic);

// How it goes. It stops when nobody has asked for two seconds.
const struct spool_verification *spool_verification(struct spool *spool);

struct spool_append {
    void (*done)(struct spool_append *append, enum error error); // it is as durable as its topic is
    uint64_t first_offset;                                       // of its records; known at once
    int64_t time_ms; // that they have all got, by the topic's options; or -1
    // The log's:
    struct spool_waiter waiter;
    struct extent *extent;
    uint64_t next_offset;
    uint32_t end; // bytes in the extent
};

// Appends a batch that batch_read_produced() took; its bytes are free afterwards. One that its
// idempotent producer sent before is not appended again: it has the offset that it got then.
// A missing max timestamp is filled in from the records. A transactional batch or a marker waits
// until it survives a power cut, whatever its topic's durability.
// ERROR_FULL: no room just now; ERROR_NO_SPACE: the log is full, or the partition has no more
// offsets; ERROR_TOO_LARGE: above `batch_size_max` of the log or of the topic;
// ERROR_TIMEOUT: its producer must first retry a refused batch;
// ERROR_INVALID: its producer's batches before it are missing; ERROR_REFUSED: its producer has
// a newer incarnation; ERROR_DEVICE: the disk failed.
enum error spool_append(struct spool *spool, struct partition *partition, const struct batch *batch,
                        struct spool_append *append);

// Where a batch is received, so that appending need not copy it. A small batch goes behind its
// partition's newest records. If the log needs that place first, it moves the bytes to `spare`:
// read `bytes` anew after each call into the log.
struct spool_slot {
    uint8_t *spare; // borrowed; the caller sets it and `size`, and zeroes the rest
    uint32_t size;
    uint8_t *bytes;
    struct extent *extent; // held: memory that begins with the batch, or NULL
    struct extent *run;    // the open run that points to this slot, or NULL
};

// Sets `bytes`: to `spare` if there is no better place. The slot must not move until it is closed.
void spool_slot_open(struct spool *spool, struct partition *partition, struct spool_slot *slot);
// Gives up the bytes. It may be called again.
void spool_slot_close(struct spool_slot *slot);

// As spool_append(), for a batch that fills the slot. Close the slot afterwards.
enum error spool_append_received(struct spool *spool, struct partition *partition,
                                 const struct batch *batch, struct spool_slot *slot,
                                 struct spool_append *append);

// Counts and logs that the partition has no space for a batch, and returns ERROR_NO_SPACE. Returns
// ERROR_FULL instead if compaction or spool_retain() may soon make space.
enum error spool_refuse(struct spool *spool, const struct partition *partition);

// Keeps the producer's later batches from overtaking a batch that was refused, for whatever reason.
// Only the header is used. Returns true if the refusal must wait for `append->done`.
bool spool_note_refused(struct spool *spool, const struct partition *partition,
                        const struct batch *batch, bool is_retriable, struct spool_append *append);

// Memory of at least `size` bytes, in whole blocks; until spool_release(). NULL: it is in use.
struct extent *spool_reserve(struct spool *spool, uint32_t size, uint8_t **memory);
void spool_release(struct extent *extent);

// Who waits for records behind the last one that consumers may see. Called once, then it is
// forgotten.
struct spool_watch {
    void (*called)(struct spool_watch *watch);
    // The log's:
    struct spool_watch *next, **link; // NULL: it does not wait
};

// Of a partition that is there until then, or until spool_unwatch(): deleting its topic calls, too.
void spool_watch(struct partition *partition, struct spool_watch *watch);
void spool_unwatch(struct spool_watch *watch);

struct spool_read {
    void (*done)(struct spool_read *read, enum error error);
    struct span pieces[SPOOL_PIECES]; // whole batches; the first has the offset that was asked for
    uint32_t count;                   // 0: there is nothing at or behind it yet
    // The log's:
    struct extent *extents[SPOOL_PIECES];
    struct device_operation operation;
    struct salvage salvage;
    struct spool_read *next; // that waits for the same shared read
    struct spool *spool;
    struct partition *partition;
    uint32_t life; // the partition's: its number may be another's when the disk has ended
    uint64_t offset, expected;
    uint32_t size_max;
    uint32_t segment, at, end; // bytes: where to go on, and what is on the disk
    uint32_t from;             // bytes: where the read under way begins
    uint32_t reach;            // bytes from `at` within which what is wanted begins
    uint64_t time_ms;          // what is older is not wanted
    bool under_way, cut, unsought, sought, rotten;
};

// Reads batches from `offset` on, of `size_max` bytes together, but at least one. True: `pieces`
// are there; false: `done` will be called. They stay until spool_read_end(). ERROR_NOT_FOUND: the
// offset is before the first or behind the last.
bool spool_read(struct spool *spool, struct partition *partition, uint64_t offset,
                uint32_t size_max, struct spool_read *read, enum error *error);
void spool_read_end(struct spool_read *read);

// Releases the batches of a finished read that end after its first `size_max` bytes.
void spool_read_limit(struct spool_read *read, uint32_t size_max);

// Returns an upper bound for the bytes from `offset` on, but at most `max`. It reads nothing.
uint32_t spool_bytes_after(struct spool *spool, const struct partition *partition, uint64_t offset,
                           uint32_t max);

// Like spool_read(), but shares disk reads with other callers, and reads ahead. `rotten` is not
// set.
bool spool_read_shared(struct spool *spool, struct partition *partition, uint64_t offset,
                       uint32_t size_max, struct spool_read *read, enum error *error);

struct spool_find {
    void (*done)(struct spool_find *find, enum error error);
    uint64_t offset; // UINT64_MAX: all records are older
    int64_t timestamp_ms;
    struct spool_read read; // the log's, as the rest
    uint64_t time_ms;
};

// Finds the first record whose time is `time_ms` or later. True: it is there; false: `done` will be
// called. Where a batch's records cannot be read, or lack the time that it tells, its first offset
// and latest time stand for them.
bool spool_find_time(struct spool *spool, struct partition *partition, uint64_t time_ms,
                     struct spool_find *find, enum error *error);
