// Joins the store to dataplane/cache/disk.
//
//   tier_record.c   an object as a record's payload
//   tier_admit.c    what the store calls when objects are stored, used, removed and purged
//   tier_write.c    copies objects to the disk, on the tier's thread
//   tier_buffer.c   read buffers that become bodies
//   tier_load.c     loads objects, on the workers
//   tier.c          the thread, opening and closing, and waiting for durability
//
// The lock of a store's shard orders all changes to a key, in memory and on disk. The tier's lock
// and the locks of the disk are taken inside it.
#pragma once

#include <semaphore.h>

#include "dataplane/cache/store_priv.h"
#include "dataplane/cache/tier.h"

// The layout of a payload and the hashes of keys and purges. Changing one needs a new version.
#define TIER_RECORD_VERSION 2U

// A body that does not fit into its object's record is stored before it, in pieces of this size.
#define TIER_PIECE_BYTES ((uint32_t)CACHE_SLICE_SIZE)
#define TIER_PIECES_MAX  16384U
#define TIER_QUEUE_SLOTS 8192U // half of them are reserved for slices and heads
// The spans of one record: its header, and the extents of a piece, which may consist of many
// ranges.
#define TIER_PARTS_MAX (CACHE_PARTS_MAX + 1024U)

// Begins the record of an object. The metadata, key, variant, tags and head follow, and then the
// body or the extents of its pieces, aligned to 8 bytes.
struct tier_record_header {
    uint64_t body_size; // without the bytes in slices
    uint64_t slices_id, total_size;
    uint32_t head_size;
    uint32_t piece_count; // 0: the body is in this record
    uint16_t key_size, target_at, target_end, variant_size, tags_size;
    uint8_t host_at, meta_size;
    uint32_t unused;
};

// A parsed record. Its spans point into the payload.
struct tier_record {
    struct cache_key key; // without its hash
    struct cache_content content;
    uint64_t body_size, slices_id, total_size;
    uint32_t piece_count;
    struct span rest; // the body or the extents
};

struct tier_queued {
    struct cache_object *object;     // a reference, which prevents its eviction
    struct cache_disk_extent record; // zero unless it has been appended
};

// The object that is being written.
struct tier_job {
    struct tier_queued *queued;       // NULL: none
    struct cache_disk_extent *pieces; // owned; NULL if the body fits into the object's record
    uint32_t piece_count;             // written so far
};

struct cache_tier {
    // Constant once the store is in use.
    struct cache_store *store;
    struct cache_disk *disk; // NULL: it could not be opened
    error_buffer failure;    // says why
    char *path;              // owned
    void *shadow;            // a mapping, or NULL
    struct ring *ring;       // of the tier's thread
    struct device *device;
    uint64_t memory_bytes; // the tier's share of cache.memory
    uint64_t body_max;     // bytes
    uint64_t queue_bytes_max, slices_max;
    pthread_t pthread;
    sem_t opened, started;
    struct cache_store_options options; // its texts are valid only in tier_open()
    struct cache_tier *stalled;         // owned, or NULL: the tier that this one replaces

    // Fingerprints of recently stored objects, four to a word. Writers: all threads.
    _Atomic uint64_t *seen; // owned
    uint32_t seen_count;

    _Alignas(CACHE_LINE) pthread_mutex_t lock; // guards the queue
    struct tier_queued queue[TIER_QUEUE_SLOTS];
    // The entries before `queue_next` have been taken. They leave once their records can be read.
    uint32_t queue_first, queue_next, queue_end;
    uint64_t queue_bytes, untaken_bytes;
    _Atomic uint32_t queued_slices; // also read without the lock
    bool idle;                      // the thread will not look at the queue soon unless it is woken

    // Waiters. The lock of the store's first shard guards these lists.
    struct cache_link syncs; // each `outcome` holds the change that it waits for
    struct cache_link ticks;
    struct cache_link slice_writers;
    _Atomic bool has_syncs, has_slice_writers;

    // The thread clears `must_release` when it has served it, and explains in `failure`.
    _Atomic bool must_release, is_released;
    enum error release_error;

    _Atomic bool stopping;
    _Atomic uint64_t dropped;
    struct tier_job job;
    struct span parts[TIER_PARTS_MAX];
    uint64_t ticked_ns;
    struct cache_thread *thread; // the tier's
};

static inline struct cache_disk_id tier_id(const struct cache_store *store, uint64_t key_hash,
                                           struct span variant)
{
    uint64_t hash = variant.size > 0 ? siphash13(store->seed, variant.data, variant.size) : 0;
    return (struct cache_disk_id){key_hash, variant.size > 0 ? (uint16_t)(1 + hash % 65535) : 0};
}

// Works like cache_disk_find(). A released disk misses the purges, so it supplies only slices.
static inline bool tier_find(const struct cache_store *store, const struct cache_key *key,
                             struct cache_disk_id *id, uint64_t below,
                             struct cache_disk_extent *extent)
{
    return cache_disk_find(store->tier->disk, id, below, extent) &&
           (cache_disk_is_in_service(store->tier->disk) || cache_key_is_slice(*key));
}

// tier_record.c

// Fills `parts` with the start of an object's record. They point to `header` and into the object.
void tier_record_describe(const struct cache_object *object, uint32_t piece_count,
                          struct tier_record_header *header, struct span parts[3]);
// Returns the number of pieces that an object needs, or -1 if it does not fit into a record.
int32_t tier_record_pieces(const struct cache_object *object);
// Returns false if the payload is not a record of an object.
bool tier_record_parse(struct span payload, struct tier_record *record);

// tier_buffer.c. No lock is held.

// Returns NULL if the record had better be copied. `offset` is that of a piece in the fill's body.
void *tier_buffer_allocate(struct cache_fetch *fetch, uint32_t size, uint64_t offset);
void tier_buffer_free(void *store, void *buffer);
// Appends `bytes` to the fill, and takes their buffer, which may be NULL. Returns false if memory
// has run short.
bool tier_buffer_append(struct cache_thread *thread, struct cache_fetch *fetch, void *buffer,
                        struct span bytes);

// tier_write.c

// Writes until the disk makes it wait, or a commit may be due. Returns true if it could go on.
bool tier_write_step(struct cache_tier *tier);
// Releases the objects whose records can be read, and wakes the writers of slices.
void tier_write_retire(struct cache_tier *tier);
// Returns true if the queue has been written.
bool tier_write_is_done(struct cache_tier *tier);
// Gives up the job and the queue.
void tier_write_abandon(struct cache_tier *tier);
