// What lies on the disk: a superblock (and its copy), the journal, two snapshots, then the
// segments. When a log grows, its snapshots need more space and move into a range of the new
// segments; nothing else ever moves.
//
// The journal and the snapshots are made of frames, and frames of entries. The journal is written
// in a circle: a position counts the bytes that were ever written to it, and says where a frame
// lies by its remainder. A frame knows its position, the container's secret name and the sum of the
// frame before it, so neither what an earlier round left behind nor what a producer made up passes
// for one. A snapshot is one frame whose entries, read by the same code, say all that the journal
// said before its position.
//
// Segments hold nothing but record batches, with zeros up to the next block where a write ended.
// Their last block is kept for an index (storage/log/partitions/index.h). Whose a batch is, it does
// not say: the journal does, and where it lacks that, its chain does
// (storage/log/partitions/strangers.h).
#pragma once

#include <stdint.h>
#include <sys/param.h>

#include "base/bytes/span.h"
#include "storage/device/device.h"
#include "storage/log/format/api.h"
#include "storage/log/format/producer.h"

#define FORMAT_VERSION     4u
#define FORMAT_VERSION_MIN 3u // older logs down to this format are converted when they are opened
#define FORMAT_VERSION_MAX 5u // of a log in which transactions were used: see superblock.c
#define FORMAT_SUPERBLOCK  "weirlog"
#define FORMAT_FRAME       0x4c524557u // "WERL"
#define FORMAT_NAME_SIZE   249u        // of a topic, as Kafka has it

#define FORMAT_POSITION_MAX     (UINT64_C(1) << 62) // of the journal; offsets end there, too
#define FORMAT_JOURNAL_SIZE_MAX (64u << 20)
#define FORMAT_SEGMENTS_MAX     65536u
#define FORMAT_PARTITIONS_MAX   65536u

// Only a frame above this share of the journal is written while others are in flight. Recovery
// relies on both limits.
#define FORMAT_OVERTAKING_SHARE 128u
#define FORMAT_FRAMES_IN_FLIGHT 7u

struct superblock {
    char magic[8];
    uint32_t version;
    uint32_t sum;  // CRC-32C of the fields before `snapshots_at`, with a zero here
    uint64_t name; // of the container: random, and told to nobody
    uint64_t journal_size, snapshot_size, segment_size; // bytes, of each
    uint32_t segment_count;
    uint32_t partition_max; // and as many topics
    uint32_t producer_max;
    // Since format 4. These fields have their own checksum, so that a program that knows only
    // format 3 still recognizes the superblock as one of a newer format.
    uint32_t offsets_sum;
    uint64_t snapshots_at, segments_at; // bytes from the start of the device
};

struct frame {
    uint32_t magic;
    uint32_t sum;        // CRC-32C of what follows, to `size`
    uint32_t size;       // bytes with this header, without the zeros up to the next block
    uint32_t sum_before; // of the frame before
    uint64_t name;       // the superblock's
    uint64_t position;
    uint64_t before;  // the position of the frame before
    uint64_t needed;  // what begins before it is in segments and snapshots by now
    uint64_t flushed; // what ended before it had been flushed
};

// Before each entry's own fields. Entries begin at multiples of 8.
struct entry {
    uint32_t size; // bytes with this and what follows the fields, without zeros behind it
    uint32_t type;
};

// A topic as it is now.
struct entry_topic {
    struct entry entry;
    uint32_t topic;      // its number
    uint32_t durability; // enum store_durability
    uint8_t id[16];      // never used again, unlike name and number
    uint64_t retention_ms, retention_bytes;
    uint64_t tombstone_ms;
    uint32_t batch_size_max;
    uint8_t compacted, stamped; // by key; with the time of arrival
    uint8_t expires;            // retention applies although the topic is compacted
    uint8_t drops_oldest;       // when the log is full; releases up to 0.3.0 write 0 and ignore it
    // The name follows.
};

// Further settings of a topic (since format 4). A topic without this entry has zeros for all.
struct entry_settings {
    struct entry entry;
    uint32_t topic;
    uint32_t dirty_ppm;
    uint64_t segment_ms;
    uint64_t compaction_lag_min_ms, compaction_lag_max_ms;
    // Up to STORE_SETTINGS_MAX bytes follow, which the log does not interpret.
};

struct entry_topic_gone {
    struct entry entry;
    uint32_t topic, zero; // and with it, its partitions and their segments
};

struct entry_partition {
    struct entry entry;
    uint32_t partition, topic; // their numbers
    uint32_t index, zero;      // among its topic's
    uint64_t first_offset;     // what was before is gone, or was never there
    uint64_t next_offset;
};

#define FORMAT_CLOCK_STEPS 4U

struct clock_step {
    uint64_t size_ms, age_ms;
};

// What the wall clock has done (aging.c). A snapshot ends by repeating an `entry_partition`, which
// this follows. Releases up to 0.5.0 ignore it.
struct clock_history {
    uint64_t time_ms;                            // the last reading, or 0
    uint64_t left_ms;                            // the time before the last large step back
    struct clock_step steps[FORMAT_CLOCK_STEPS]; // forward; the newest is first
};

// A segment that is a partition's newest from now on, or as it is.
struct entry_segment {
    struct entry entry;
    uint32_t segment, partition;
    uint64_t first_offset, next_offset;
    uint64_t newest_ms; // the latest time of a record in it
    uint32_t used;      // bytes
    uint32_t mark;      // of this partition's use of it: random, and known to its index
    uint8_t clean;      // compaction has been there
    uint8_t unsure;     // it may have later times: the journal lacked what came to it
    uint8_t merged;     // compaction has written it: offsets may be missing
    uint8_t borrowed;   // from the reserve for tombstones; releases up to 0.4.0 ignore it
    uint32_t chain;     // of all batches in it
    uint32_t settled, settled_chain; // bytes that have lasted there for sure, and their chain
};

struct entry_segment_free {
    struct entry entry;
    uint32_t segment, zero;
};

// Compaction has put what is left of some of a partition's segments, which follow each other, into
// one, or nothing is left of them.
struct entry_merged {
    struct entry entry;
    uint32_t partition;
    uint32_t first, count; // the oldest of them, and how many
    uint32_t segment;      // or SEGMENT_NONE
    uint32_t used;         // bytes
    uint32_t mark;
    uint64_t newest_ms;
    uint16_t clean, unsure;
    uint32_t zero;
};

// A merge that may include the newest segment, and may leave its first records to the previous
// segment, which already has them after its end. Releases up to 0.4.0 refuse to replay this entry,
// but can read its result from a snapshot.
struct entry_packed {
    struct entry_merged merged;
    uint64_t first_offset, next_offset; // of the new segments
    uint64_t previous_newest_ms;
    uint32_t previous_used; // bytes; 0: the previous segment stays as it is
    uint32_t previous_mark;
    uint32_t previous_clean, previous_unsure;
    // Up to FORMAT_SPILLS_MAX of `struct spill` follow.
};

#define FORMAT_SPILLS_MAX 15U

// A further new segment of a merge whose records have grown. Spills precede `merged.segment`.
struct spill {
    uint64_t next_offset, newest_ms;
    uint32_t segment;
    uint32_t used; // bytes
    uint32_t mark;
    uint16_t clean, unsure;
};

// A batch that lies in its partition's newest segment, or will: it follows, or it was written there
// already (`placed`), and its header follows. A run of bytes that is written to the segment at once
// begins at `run`.
struct entry_batch {
    struct entry entry;
    uint32_t partition, segment;
    uint32_t run, at; // bytes from the segment's start; a run begins with a block
    uint32_t size;    // bytes
    uint32_t chain;   // of the batches before it in the segment: CRC-32C of their headers
    uint32_t mark;    // the segment's, of this use of it
    uint32_t placed;
    uint64_t first_offset, next_offset;
    uint64_t newest_ms;
    int64_t producer; // negative: not idempotent
    int32_t sequence; // negative: a marker (since format 5)
    int16_t epoch;
    uint16_t ahead; // it may have later times
};

struct entry_producer {
    struct entry entry;
    struct producer producer;
};

// X(name, structure)
#define ENTRY_LIST(X)                                \
    X(ENTRY_TOPIC, struct entry_topic)               \
    X(ENTRY_TOPIC_GONE, struct entry_topic_gone)     \
    X(ENTRY_PARTITION, struct entry_partition)       \
    X(ENTRY_SEGMENT, struct entry_segment)           \
    X(ENTRY_SEGMENT_FREE, struct entry_segment_free) \
    X(ENTRY_BATCH, struct entry_batch)               \
    X(ENTRY_PRODUCER, struct entry_producer)         \
    X(ENTRY_MERGED, struct entry_merged)             \
    X(ENTRY_SETTINGS, struct entry_settings)         \
    X(ENTRY_PACKED, struct entry_packed)

enum entry_type {
    ENTRY_NONE,
#define ENTRY_ENUMERATOR(name, structure) name,
    ENTRY_LIST(ENTRY_ENUMERATOR)
#undef ENTRY_ENUMERATOR
};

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

static inline uint64_t segment_index_offset(const struct superblock *layout, uint32_t segment)
{
    return segment_offset(layout, segment + 1) - DEVICE_BLOCK;
}

// layout.c. `journal` and `segment` are sizes in bytes; 0: by the device's size.
enum error layout_make(uint64_t size, uint64_t journal, uint64_t segment,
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

// frame.c
uint32_t frame_sum(const struct frame *frame);

// Completes a header that lacks its magic and sum, and adds the zeros behind the frame.
// Returns its bytes on the disk.
uint32_t frame_close(struct frame *frame);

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
