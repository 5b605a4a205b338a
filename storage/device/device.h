// Blocks that last: a file that was written once from end to end, or a disk without a file system.
// Reading and writing go past the page cache, by the ring's thread, and finish by a call back. What
// was written lasts when device_commit() says so; how that is brought about, the device found out
// when it was opened. It knows nothing of what its blocks hold.
//
// Offsets, sizes and memory are multiples of DEVICE_BLOCK. Memory is the device's until the call
// back. Tests put another device behind the same calls: one that loses power.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"
#include "base/ring/ring.h"

#define DEVICE_BLOCK 4096u

#define DEVICE_SIZE_DEFAULT (1ull << 30) // bytes of a new file
#define DEVICE_VERIFIED_MAX (4ull << 30) // bytes that device_inspect() reads at most

// How a commit becomes one that lasts.
// X(name, text)
#define DEVICE_COMMIT_LIST(X)                                              \
    X(DEVICE_WRITES_LAST, "plain writes (the disk has no volatile cache)") \
    X(DEVICE_FORCES_UNIT_ACCESS, "synchronous writes (O_DSYNC, FUA)")      \
    X(DEVICE_FLUSHES, "fdatasync after each group commit")

enum device_commit {
#define DEVICE_ENUMERATOR(name, text) name,
    DEVICE_COMMIT_LIST(DEVICE_ENUMERATOR)
#undef DEVICE_ENUMERATOR
};

// Embedded in what waits for it; stays where it is until it is called back.
// ERROR_DEVICE: the disk failed. ERROR_FULL: the file system has no room after all.
struct device_operation {
    void (*done)(struct device_operation *operation, enum error error);
    // The device's own:
    struct ring_operation waits;
    struct device *device;
    uint32_t size;
    uint64_t offset;   // of a write; otherwise UINT64_MAX
    uint64_t began_ns; // of a commit
};

struct device_write {
    uint64_t offset;
    const void *memory;
    uint32_t size; // bytes
};

struct device {
    const struct device_calls *calls;
    uint64_t size; // bytes
    // Below it, writing costs nothing but the write. Grows until it is `size`: a new file is
    // written once from end to end while its first part is in use. Nothing is written above it.
    uint64_t ready;
    enum device_commit commit;
    bool has_recovered; // see device_retry()
};

enum device_fill {
    DEVICE_BLANK, // every byte is zero
    DEVICE_HAS_DATA,
    DEVICE_UNVERIFIED, // all that was read is zero, but there is too much to read
    DEVICE_UNREADABLE,
};

struct device_contents {
    char signature[48]; // a file system, RAID member or partition table that libblkid found, or ""
    enum device_fill fill;
};

// `extend`, `prepare`, `is_intact` and `retry` are NULL for a device that has a fixed size and is
// always ready. `read_on` is NULL for one that uses no ring, and `release` for one without a lock.
struct device_calls {
    void (*inspect)(struct device *device, struct device_contents *contents);
    void (*extend)(struct device *device);
    enum error (*prepare)(struct device *device, uint64_t used, uint64_t needed, char *why);
    bool (*is_intact)(struct device *device);
    void (*retry)(struct device *device, bool probes);
    void (*read)(struct device *device, uint64_t offset, void *memory, uint32_t size,
                 struct device_operation *operation);
    void (*read_on)(struct device *device, struct ring *ring, uint64_t offset, void *memory,
                    uint32_t size, struct device_operation *operation);
    void (*write)(struct device *device, const struct device_write *write, bool awaited,
                  struct device_operation *operation);
    void (*commit)(struct device *device, const struct device_write *write,
                   struct device_operation *operation);
    void (*flush)(struct device *device, struct device_operation *operation);
    enum error (*release)(struct device *device, char *why);
    void (*wait)(struct device *device);
    void (*close)(struct device *device);
};

struct device_options {
    const char *path;
    uint64_t size;   // bytes of a file; 0: an existing file's size, or DEVICE_SIZE_DEFAULT
    bool read_only;  // nothing is made, and nothing written
    bool must_exist; // a missing or empty file is an error
    // The device holds the cache, not the log. A file is then only allocated, and not filled with
    // zeros. It may shrink. The caller reports errors.
    bool for_cache;
    // Slots of a histogram (base/stats/histogram.h): how long each device_commit() took. Or NULL.
    uint64_t *commit_times;
};

// Opens a disk or a file, or creates the file. Nothing that exists is changed, and nothing can be
// written before device_prepare(). `ring` outlives the device. ERROR_EXISTS: it is in use;
// ERROR_UNSUPPORTED: a file system without direct I/O; ERROR_FULL, ERROR_INVALID, ERROR_SYSTEM...:
// `why` (ERRBUF_SIZE bytes) has a sentence with the remedy.
enum error device_open(struct ring *ring, const struct device_options *options,
                       struct device **device, char *why);

// Looks for data on the device. Blocks, and changes nothing.
static inline void device_inspect(struct device *device, struct device_contents *contents)
{
    device->calls->inspect(device, contents);
}

// Grows a file to the size in its options. If that is not possible, logs why and keeps the size.
static inline void device_extend(struct device *device)
{
    if (device->calls->extend)
        device->calls->extend(device);
}

// Makes the device writable, once the caller knows that it may write. The first `used` bytes may
// hold the caller's data. At least `needed` bytes are ready on return; the rest follows in the
// background. `why` has ERRBUF_SIZE bytes.
static inline enum error device_prepare(struct device *device, uint64_t used, uint64_t needed,
                                        char *why)
{
    return device->calls->prepare ? device->calls->prepare(device, used, needed, why) : ERROR_NONE;
}

// Returns false, and logs why, if writes may succeed although the next start would not find them:
// another program has deleted or truncated the file, or one of the device's own flushes has failed.
static inline bool device_is_intact(struct device *device)
{
    return !device->calls->is_intact || device->calls->is_intact(device);
}

// Call it once a second. It resumes the filling of a new file after a failed write. A caller that
// has stopped writing after a failure sets `probes`: the device then tests the disk in the
// background, changes no data, and sets `has_recovered` on success. Writes from before the failure
// may still be lost.
static inline void device_retry(struct device *device, bool probes)
{
    if (device->calls->retry)
        device->calls->retry(device, probes);
}

// Makes the device read-only. Another process can open it once the reads in flight have ended. No
// write may be in flight. `why` has ERRBUF_SIZE bytes.
static inline enum error device_release(struct device *device, char *why)
{
    return device->calls->release ? device->calls->release(device, why) : ERROR_NONE;
}

// Waits for what is under way, and calls back. The writing of a new file goes on at the next
// device_open().
static inline void device_close(struct device *device)
{
    if (device)
        device->calls->close(device);
}

static inline void device_read(struct device *device, uint64_t offset, void *memory, uint32_t size,
                               struct device_operation *operation)
{
    device->calls->read(device, offset, memory, size, operation);
}

// Reads on the ring of another thread, which also gets the callback. The caller must wait for the
// read before device_close().
static inline void device_read_on(struct device *device, struct ring *ring, uint64_t offset,
                                  void *memory, uint32_t size, struct device_operation *operation)
{
    if (device->calls->read_on)
        device->calls->read_on(device, ring, offset, memory, size, operation);
    else
        device_read(device, offset, memory, size, operation);
}

// May be lost with the power until a device_flush() that began after its call back has ended. If it
// is `awaited`, a commit that begins after its call back makes it last, too.
static inline void device_write(struct device *device, const struct device_write *write,
                                bool awaited, struct device_operation *operation)
{
    device->calls->write(device, write, awaited, operation);
}

// Writes, and calls back when that lasts. Several commits may be in flight, and end in any order.
// With DEVICE_FLUSHES, `write` may be NULL: the commit then covers only earlier writes.
static inline void device_commit(struct device *device, const struct device_write *write,
                                 struct device_operation *operation)
{
    device->calls->commit(device, write, operation);
}

static inline void device_flush(struct device *device, struct device_operation *operation)
{
    device->calls->flush(device, operation);
}

// Waits until something has ended, and calls back. For who has nothing else to do, as at start.
static inline void device_wait(struct device *device)
{
    device->calls->wait(device);
}

const char *device_commit_text(enum device_commit commit);
