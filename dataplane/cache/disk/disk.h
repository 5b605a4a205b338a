// The cache's disk tier: a circular log of opaque, checksummed records, and an index in memory of
// 16 bytes per entry. It knows neither HTTP nor the store.
// docs/design/cache.md#disk-tier
//
// Every record has a position that grows with each write and is never used again. Records below the
// floor are gone. The floor rises when a segment is recycled, when the index is full, and when a
// removal may have been lost. Any record may be lost; a removed record never returns once the
// removal is durable.
//
// One thread, the writer, owns the device. Other threads look up and remove under short sharded
// locks, and read on their own rings. None of them waits for the disk.
#pragma once

#include "base/bytes/span.h"
#include "base/hash/siphash.h"
#include "storage/device/device.h"

#define CACHE_DISK_SIZE_MIN     (8U << 20)   // bytes of a device
#define CACHE_DISK_MEMORY_MIN   (1U << 20)   // bytes
#define CACHE_DISK_PAYLOAD_MAX  (260U << 10) // bytes of one record
#define CACHE_DISK_VARIANTS_MAX 16U          // records with one key
#define CACHE_DISK_SHADOW_BYTES (64U << 10)
#define CACHE_DISK_MARK_KINDS   65536U

#define CACHE_DISK_READ_TIMEOUT_NS  UINT64_C(2000000000)
#define CACHE_DISK_WRITE_TIMEOUT_NS UINT64_C(5000000000)

struct cache_disk;
struct cache_disk_reader;

// Both fields are hashes. Different objects can share an id, so the payload must hold the full key.
struct cache_disk_id {
    uint64_t key; // the low 48 bits count
    uint16_t variant;
};

// The location of a record. All zeros: no record.
struct cache_disk_extent {
    uint64_t packed;
};

static inline uint64_t cache_disk_position(struct cache_disk_extent extent)
{
    return extent.packed >> 12 << 6;
}

// The reason why the tier is out of service. It returns by itself once a test write succeeds.
// X(enumerator, state, reason)
#define CACHE_DISK_FAULT_LIST(X)                                                               \
    X(CACHE_DISK_OK, "ok", "")                                                                 \
    X(CACHE_DISK_SLOW_READ, "slow", "a read took more than 2 s")                               \
    X(CACHE_DISK_SLOW_WRITE, "slow", "a write took more than 5 s")                             \
    X(CACHE_DISK_READ_ERROR, "failed", "reads fail; check the kernel log")                     \
    X(CACHE_DISK_WRITE_ERROR, "failed", "writes fail; check the kernel log")                   \
    X(CACHE_DISK_FULL, "failed", "the file system is full")                                    \
    X(CACHE_DISK_RELEASED, "failed", "it was given to a new process; upgrade or restart Weir") \
    X(CACHE_DISK_FILE_LOST, "failed", "the file was deleted or truncated; restart Weir")

enum cache_disk_fault {
#define CACHE_DISK_ENUMERATOR(fault, state, reason) fault,
    CACHE_DISK_FAULT_LIST(CACHE_DISK_ENUMERATOR)
#undef CACHE_DISK_ENUMERATOR
};

struct cache_disk_stats {
    bool alarm;         // the tier is out of service, and the cache uses memory only
    const char *state;  // "ok", "slow" or "failed"
    const char *reason; // the cause of the alarm, or ""; valid while the tier exists
    uint64_t size_bytes, used_bytes;
    uint64_t objects; // includes recycled ones until the index has been swept
    uint64_t index_bytes;
    // Counters:
    uint64_t hits;                  // objects loaded into memory
    uint64_t reads, read_bytes;     // records, and bytes from the device
    uint64_t writes, written_bytes; // objects, and bytes to the device
    uint64_t errors;                // I/O errors and timeouts
    uint64_t corrupt;               // records and journal blocks that failed verification
    uint64_t dropped;               // objects not written because the write queue was full
};

struct cache_disk_options {
    const char *path;           // for log messages; borrowed
    uint64_t memory_bytes;      // for the index and all buffers; at least CACHE_DISK_MEMORY_MIN
    uint32_t readers;           // the number of readers that share the read buffers
    uint32_t payload_version;   // a disk with another version starts empty
    struct siphash_key entropy; // random: becomes the seed of a new disk
    // CACHE_DISK_SHADOW_BYTES of memory that outlives the process, or NULL. Removals and marks are
    // copied there at once, so that only a power failure can undo those that are not durable yet.
    void *shadow;
    void (*wake)(void *context); // asks for cache_disk_poll(); called by any thread
    void *context;
};

// The writer's thread.

// Loads the index from `device`, which stays the caller's. Blocks. Formats a device that is blank,
// or that holds a cache in another format or size. Changes nothing on a device with other data.
// On failure `why` (ERRBUF_SIZE bytes) has the reason and the remedy.
enum error cache_disk_open(struct device *device, const struct cache_disk_options *options,
                           struct cache_disk **disk, char *why);

// Marks a device as an empty cache, also if it is too large to verify that it is blank. Blocks.
// Changes nothing on a device on which it finds other data.
enum error cache_disk_claim(struct device *device, const char *path, char *why);

// Makes the next cache_disk_open() with this shadow drop all records. It is for a run that goes on
// without its disk, and so cannot record removals.
void cache_disk_distrust(void *shadow);

// Starts the writes that are due. Call it after each wake and each completion on the device.
// Returns the time by which it must be called again.
uint64_t cache_disk_poll(struct cache_disk *disk, uint64_t now_ns);

// Copies a record into a write buffer. Its payload is the `parts`, at most CACHE_DISK_PAYLOAD_MAX
// bytes in all. ERROR_FULL: try again after the next poll. ERROR_DEVICE: the tier is out of
// service.
enum error cache_disk_append(struct cache_disk *disk, const struct span *parts, uint32_t part_count,
                             struct cache_disk_extent *extent);

// Enters a record into the index, in place of the one with the same id. The caller orders this with
// removals of the id. Returns false if the key has too many variants.
bool cache_disk_publish(struct cache_disk *disk, struct cache_disk_id id,
                        struct cache_disk_extent extent);

// Makes the following polls write everything at once. Later appends fail with ERROR_DEVICE.
void cache_disk_stop(struct cache_disk *disk);

// Returns true after cache_disk_stop() once all is written, or has failed.
bool cache_disk_is_stopped(const struct cache_disk *disk);

// These two calls give the disk to another process. The first takes it out of service for good, so
// that it can be stopped while other threads use it. The second follows the stop, and ends the use
// of the shadow. The disk must not be polled afterwards. Records can still be found and read, also
// removed ones. A record that the other process has overwritten fails its checksum.
void cache_disk_begin_release(struct cache_disk *disk);
void cache_disk_end_release(struct cache_disk *disk);

// No operation may be in flight on the device, and no reader may be left. NULL is allowed.
void cache_disk_close(struct cache_disk *disk);

// Any thread.

// Returns the key for hashing ids. It stays the same across restarts.
struct siphash_key cache_disk_seed(const struct cache_disk *disk);

// Finds the newest record of `id->key` below position `below`, and sets `id->variant`.
bool cache_disk_find(struct cache_disk *disk, struct cache_disk_id *id, uint64_t below,
                     struct cache_disk_extent *extent);
// Returns true once an appended record can be read.
bool cache_disk_is_written(const struct cache_disk *disk, struct cache_disk_extent extent);

// Removes a record, or with `any_variant` all records of the key.
void cache_disk_remove(struct cache_disk *disk, struct cache_disk_id id, bool any_variant);

// Removes all records.
void cache_disk_clear(struct cache_disk *disk);

// Records that a purge applies to all records written so far. The caller gives meaning to `kind`
// and `hash`. A mark takes one index entry, until the floor passes it.
void cache_disk_mark(struct cache_disk *disk, uint16_t kind, uint64_t hash);

// Returns false if no mark of this kind exists, so that the caller need not compute the hash.
bool cache_disk_has_marks(const struct cache_disk *disk, uint16_t kind);

// Returns true if the mark was set after the record was written, or the record is gone.
bool cache_disk_is_marked(struct cache_disk *disk, uint16_t kind, uint64_t hash,
                          struct cache_disk_extent extent);

// Removals and marks are numbered. One is durable when cache_disk_durable() has reached the value
// that cache_disk_changes() returned after it.
uint64_t cache_disk_changes(const struct cache_disk *disk);
uint64_t cache_disk_durable(const struct cache_disk *disk);

// All records lie from the floor up to the head.
uint64_t cache_disk_head(const struct cache_disk *disk);
uint64_t cache_disk_floor(const struct cache_disk *disk);

// Returns the position below which a record will soon be recycled. A record there that is still in
// use should be written again.
uint64_t cache_disk_rewrite_below(const struct cache_disk *disk);

bool cache_disk_is_in_service(const struct cache_disk *disk);

void cache_disk_stats(const struct cache_disk *disk, struct cache_disk_stats *stats);

// A reader's thread.

// `payload` is valid during the call. ERROR_INVALID: the record is corrupt. ERROR_NOT_FOUND: it was
// recycled. ERROR_DEVICE, ERROR_TIMEOUT. ERROR_CLOSED: the reader is being destroyed.
typedef void cache_disk_read_done(void *context, enum error error, struct span payload);

// Supplies the buffers of reads. They need no alignment.
struct cache_disk_allocator {
    // Receives the context of a read that is starting. NULL: the read uses the heap.
    void *(*allocate)(void *context, uint32_t size);
    void (*release)(void *owner, void *buffer);
    void *owner;
};

// Reads complete on `ring`, which outlives the reader. `allocator` is copied, and may be NULL.
struct cache_disk_reader *cache_disk_reader_create(struct cache_disk *disk, struct ring *ring,
                                                   const struct cache_disk_allocator *allocator);

// For a callback with a payload. Passes the ownership of its buffer to the caller. Returns NULL if
// the buffer is not from the allocator.
void *cache_disk_take_buffer(struct cache_disk_reader *reader);

// Fails the pending reads, and waits for the device to return their buffers. NULL is allowed.
void cache_disk_reader_destroy(struct cache_disk_reader *reader);

// Reads one record with one operation. Calls `done` once, and never before returning. Returns
// false, and does not call back, if the queue is full or the extent is not in the log. Reads with
// the same `context` run in parallel, and succeed in the order in which they were started.
bool cache_disk_read(struct cache_disk_reader *reader, struct cache_disk_extent extent,
                     uint64_t now_ns, cache_disk_read_done *done, void *context);

// Fails all reads if the device has had one for CACHE_DISK_READ_TIMEOUT_NS. The time in the queue
// does not count. Call it several times a second.
void cache_disk_reader_expire(struct cache_disk_reader *reader, uint64_t now_ns);
