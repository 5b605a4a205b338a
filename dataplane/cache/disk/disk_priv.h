// The state of the disk tier. Lock order: a shard of the index, then the journal.
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include "base/os/clock.h"
#include "dataplane/cache/disk/format_priv.h"

#define DISK_BUFFER_BYTES (264U << 10) // the smallest write buffer; it holds the largest record
#define DISK_BUFFERS_MAX  4U
#define DISK_READ_COUNTS  64U
#define DISK_MARK_SLOTS   1024U

// A hash table with linear probing, in which all variants of a key share one home slot.
struct disk_shard {
    _Alignas(64) pthread_mutex_t lock;
    struct disk_entry *entries; // owned; an empty slot has a zero extent
    uint32_t capacity, count;
};

struct disk_index {
    struct disk_shard *shards; // owned
    uint32_t shard_count;      // a power of two
    uint32_t capacity_max;     // of one shard
    _Atomic uint64_t objects, bytes;
    _Atomic uint64_t mark_kinds[CACHE_DISK_MARK_KINDS / 64]; // a bitmap
    _Atomic uint64_t newest_marks[DISK_MARK_SLOTS];          // positions, by the hash of the mark
    // The writer's:
    uint64_t swept_floor;
    uint32_t sweep_next, sweep_left;
};

// The journal blocks that are not durable yet. Block `end` is the partial one.
struct disk_journal {
    pthread_mutex_t lock;
    struct disk_journal_block *blocks; // owned; a ring, by block number
    uint32_t capacity;
    uint64_t first, end;
    uint32_t entry_count; // in block `end`
    bool dirty;           // there are entries that no commit has seen
};

// One commit at a time: full journal blocks, a flush, then each superblock in turn.
struct disk_commit {
    struct device_operation operation;
    struct disk_superblock *superblock; // owned
    bool running;
    uint64_t next_block; // to be written
    uint32_t next_copy;  // of the superblock
    uint64_t changes;    // that this commit makes durable
    uint64_t shadow_end; // the shadow's entries that it makes durable
    uint64_t began_ns;
    uint64_t retry_ns; // after a failure, no commit begins before this time
    bool failed;       // the last one did
};

enum disk_buffer_state {
    DISK_BUFFER_FREE,
    DISK_BUFFER_FILLING,
    DISK_BUFFER_WRITING,
};

struct disk_buffer {
    struct device_operation operation; // first
    struct cache_disk *disk;
    uint8_t *memory; // owned
    enum disk_buffer_state state;
    uint64_t position; // of the first byte
    uint64_t since_ns; // in this state
};

struct disk_read_counts {
    _Alignas(64) _Atomic uint64_t reads, bytes;
};

struct cache_disk {
    struct device *device; // borrowed
    struct cache_disk_options options;
    struct disk_layout layout;
    struct siphash_key seed;
    uint64_t reader_bytes; // that one reader may have in flight

    // floor <= head <= limit, and written <= head.
    _Atomic uint64_t floor;   // writers: any thread, under the journal's lock
    _Atomic uint64_t head;    // the position of the next record; writer: the writer's thread
    _Atomic uint64_t written; // records below it can be read; writer: the writer's thread
    _Atomic uint64_t changes; // writers: any thread, under the journal's lock
    _Atomic uint64_t durable; // writer: the writer's thread
    _Atomic enum cache_disk_fault fault;
    struct disk_index index;
    struct disk_journal journal;
    struct disk_shadow *shadow; // borrowed, or NULL; guarded by the journal's lock

    _Alignas(64) _Atomic uint64_t writes, written_bytes, errors, corrupt;
    _Atomic uint32_t next_reader;
    struct disk_read_counts read_counts[DISK_READ_COUNTS]; // readers take them in turn

    // The writer's:
    _Alignas(64) uint64_t now_ns;
    uint64_t limit; // is durable: nothing is written at or above it
    struct disk_commit commit;
    struct disk_buffer buffers[DISK_BUFFERS_MAX];
    struct disk_buffer *filling; // or NULL
    uint32_t buffer_bytes, buffer_count;
    bool stopping;
    bool alarm;        // the fault has been logged
    uint64_t probe_ns; // the earliest time for a test write
    uint64_t probe_delay_ns;
    uint64_t checked_ns; // when device_is_intact() was last called
};

static inline void disk_count(_Atomic uint64_t *counter, uint64_t amount)
{
    atomic_fetch_add_explicit(counter, amount, memory_order_relaxed);
}

static inline uint64_t disk_offset_of(const struct cache_disk *disk, uint64_t position)
{
    return disk->layout.data_offset + position % disk->layout.data_bytes;
}

static inline uint64_t disk_journal_offset(const struct cache_disk *disk, uint64_t number)
{
    return (DISK_SUPERBLOCKS + number % disk->layout.journal_blocks) * DEVICE_BLOCK;
}

// fault.c

// Takes the tier out of service. Any thread.
void disk_fail(struct cache_disk *disk, enum cache_disk_fault fault);
void disk_fail_write(struct cache_disk *disk, enum error error);

// Logs a new fault, and checks that the file is still there.
void disk_fault_poll(struct cache_disk *disk);

// Returns true if a commit should test whether the disk works again.
bool disk_probe_is_due(const struct cache_disk *disk);

// Returns the tier to service if the commit that just succeeded counts as that test.
void disk_probe_passed(struct cache_disk *disk);

// index.c

enum error disk_index_init(struct disk_index *index, uint64_t memory_bytes);
void disk_index_fini(struct disk_index *index);

// Applies an entry of the journal at startup.
void disk_index_replay(struct cache_disk *disk, struct disk_entry entry);

// Drops the entries below the floor from at most `shards` shards. Returns true if more remain.
bool disk_index_sweep(struct cache_disk *disk, uint32_t shards);

// journal.c

// Adds an entry. Any thread. Removals and marks count as changes, and wake the writer.
void disk_journal_add(struct cache_disk *disk, struct disk_entry entry);

// Gives up all records below `floor`. Any thread.
void disk_raise_floor(struct cache_disk *disk, uint64_t floor);

// Returns true if records must wait, so that the rest of the journal's buffer is left to removals.
bool disk_journal_is_crowded(struct cache_disk *disk);

// Begins a commit if one is due. Returns true if entries remain for a later one.
bool disk_commit_poll(struct cache_disk *disk);
void disk_commit_begin(struct cache_disk *disk);

// shadow.c. These calls need the journal's lock, and do nothing without a shadow.

void disk_shadow_add(struct cache_disk *disk, struct disk_entry entry);
void disk_shadow_set_floor(struct cache_disk *disk, uint64_t floor);
uint64_t disk_shadow_end(const struct cache_disk *disk);
// Forgets the entries before `end`.
void disk_shadow_release(struct cache_disk *disk, uint64_t end);

// Repeats what the last run had not committed, and starts using the shadow. At startup only.
void disk_shadow_adopt(struct cache_disk *disk);

// recover.c

// Rebuilds the index from the journal. `buffer` has DISK_BUFFER_BYTES bytes.
void disk_recover(struct cache_disk *disk, const struct disk_superblock *superblock,
                  uint8_t *buffer);

// Reads and waits. At startup only.
enum error disk_read_now(struct device *device, uint64_t offset, void *memory, uint32_t size);
