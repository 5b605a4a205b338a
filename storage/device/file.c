// The device that there is: a file or a disk behind the ring.
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/check.h"
#include "base/containers/container.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/monitor_client.h"
#include "base/os/pages.h"
#include "base/os/shortage.h"
#include "base/os/write_error.h"
#include "base/stats/histogram.h"
#include "storage/device/cache_priv.h"
#include "storage/device/device.h"
#include "storage/device/inspect_priv.h"
#include "storage/device/prepare_priv.h"

// A new file's first part is written before anybody waits for its device; the rest meanwhile.
#define PREPARED_FIRST (256ull << 20)
#define PREPARED_STEP  (64ull << 20) // between flushes, which make it count
#define ZEROS_SIZE     (1u << 20)

static const _Alignas(DEVICE_BLOCK) uint8_t zeros[ZEROS_SIZE];

struct file {
    struct device device; // first
    struct ring *ring;    // borrowed
    int fd;
    char *path;           // owned
    uint64_t wanted_size; // as in the options
    bool is_disk;
    bool for_cache;         // as in the options
    uint32_t under_way;     // operations
    uint64_t *commit_times; // as in the options
    struct device_operation prepare;
    uint64_t prepared;       // written, but not flushed yet
    bool is_prepare_stalled; // by a failed write
    bool is_unsound; // a flush for `prepare` has failed, and the log's writes may be lost with it
    bool closing;
    bool has_failed;       // a write or a flush, and no probe has succeeded since
    uint64_t probe_offset; // of the write that has failed, or else of the last one
    uint32_t probe_size;
    struct device_operation probe;
    struct device_write probe_write; // its memory is owned, and NULL while no probe runs
};

static enum error error_of(int32_t result, uint32_t size)
{
    if (result >= 0)
        return (uint32_t)result == size ? ERROR_NONE : ERROR_DEVICE;
    return result == -ENOSPC || result == -EDQUOT ? ERROR_FULL : ERROR_DEVICE;
}

static void note_result(struct file *file, const struct device_operation *operation,
                        bool has_failed)
{
    const bool is_write = operation->offset != UINT64_MAX && operation->size > 0;
    if (is_write ? operation == &file->prepare : operation->size > 0)
        return;
    if (is_write && (has_failed || !file->has_failed)) {
        file->probe_offset = operation->offset;
        file->probe_size = operation->size < ZEROS_SIZE ? operation->size : ZEROS_SIZE;
    }
    file->has_failed |= has_failed;
    file->device.has_recovered &= !has_failed;
}

static void finished(struct ring_operation *waits, int32_t result, uint32_t flags)
{
    struct device_operation *operation =
        (struct device_operation *)((uint8_t *)waits - offsetof(struct device_operation, waits));
    static struct log_limit limit = LOG_LIMIT(3, 60ull * NANOSECONDS_PER_SECOND);
    struct file *file = (struct file *)operation->device;
    enum error error = error_of(result, operation->size);
    file->under_way--;
    if (operation == &file->probe)
        return operation->done(operation, error);
    note_result(file, operation, error);
    const char *shortfall = operation->offset == UINT64_MAX
                                ? "short read"
                                : "short write: the disk is full or has shrunk";
    if (error && !file->for_cache)
        log_limited(&limit, LOG_ERROR, "log: I/O error", LOG_STRING("path", file->path),
                    LOG_STRING("error", result < 0 ? strerror(-result) : shortfall));
    else if (error)
        shortage_report("use the cache's disk", -result);
    if (!error && file->is_unsound && operation->size == 0)
        error = ERROR_DEVICE;
    operation->done(operation, error);
}

static struct ring_operation *start(struct file *file, struct device_operation *operation,
                                    uint32_t size)
{
    operation->device = &file->device;
    operation->size = size;
    operation->offset = UINT64_MAX;
    operation->waits.done = finished;
    file->under_way++;
    return &operation->waits;
}

static void check_range(const struct device *device, uint64_t offset, uint32_t size)
{
    CHECK(offset % DEVICE_BLOCK == 0 && size % DEVICE_BLOCK == 0 && size > 0);
    CHECK(offset <= device->size && size <= device->size - offset);
}

static void file_read(struct device *device, uint64_t offset, void *memory, uint32_t size,
                      struct device_operation *operation)
{
    struct file *file = (struct file *)device;
    check_range(device, offset, size);
    ring_read(file->ring, file->fd, offset, memory, size, start(file, operation, size));
}

static void finished_elsewhere(struct ring_operation *waits, int32_t result, uint32_t flags)
{
    struct device_operation *operation =
        (struct device_operation *)((uint8_t *)waits - offsetof(struct device_operation, waits));
    if (result < 0)
        shortage_report("read the disk", -result);
    operation->done(operation, error_of(result, operation->size));
}

static void file_read_on(struct device *device, struct ring *ring, uint64_t offset, void *memory,
                         uint32_t size, struct device_operation *operation)
{
    check_range(device, offset, size);
    operation->size = size;
    operation->waits.done = finished_elsewhere;
    ring_read(ring, ((struct file *)device)->fd, offset, memory, size, &operation->waits);
    ring_submit_early(ring);
}

static void start_write(struct file *file, const struct device_write *write, bool lasting,
                        struct device_operation *operation)
{
    check_range(&file->device, write->offset, write->size);
    ring_write(file->ring, file->fd, write->offset, write->memory, write->size, lasting,
               start(file, operation, write->size));
    operation->offset = write->offset;
}

static void file_write(struct device *device, const struct device_write *write, bool awaited,
                       struct device_operation *operation)
{
    CHECK(write->offset + write->size <= device->ready);
    start_write((struct file *)device, write,
                awaited && device->commit == DEVICE_FORCES_UNIT_ACCESS, operation);
}

static void file_flush(struct device *device, struct device_operation *operation)
{
    struct file *file = (struct file *)device;
    ring_flush(file->ring, file->fd, start(file, operation, 0));
}

static void committed(struct ring_operation *waits, int32_t result, uint32_t flags)
{
    struct device_operation *operation = CONTAINER_OF(waits, struct device_operation, waits);
    struct file *file = (struct file *)operation->device;
    if (file->device.commit == DEVICE_FLUSHES && operation->size > 0 &&
        !error_of(result, operation->size)) {
        note_result(file, operation, false);
        operation->size = 0;
        ring_flush(file->ring, file->fd, waits);
        return;
    }
    if (file->commit_times)
        histogram_add(file->commit_times, clock_monotonic_ns() - operation->began_ns);
    finished(waits, result, flags);
}

static void file_commit(struct device *device, const struct device_write *write,
                        struct device_operation *operation)
{
    if (write)
        file_write(device, write, true, operation);
    else
        file_flush(device, operation);
    operation->began_ns = clock_monotonic_ns();
    operation->waits.done = committed;
}

static void file_wait(struct device *device)
{
    ring_turn(((struct file *)device)->ring, UINT64_MAX);
}

static void file_close(struct device *device)
{
    struct file *file = (struct file *)device;
    file->closing = true;
    while (file->under_way > 0)
        file_wait(device);
    if (file->fd >= 0)
        close(file->fd);
    free(file->path);
    free(file);
}

static void prepare_more(struct file *file);

static void prepare_flushed(struct device_operation *operation, enum error error)
{
    struct file *file = (struct file *)operation->device;
    file->is_unsound = error;
    if (error)
        return;
    file->device.ready = file->prepared;
    prepare_more(file);
}

static void prepare_wrote(struct device_operation *operation, enum error error)
{
    struct file *file = (struct file *)operation->device;
    file->is_prepare_stalled = error;
    if (error)
        return;
    file->prepared += operation->size;
    if (file->prepared < file->device.size && file->prepared - file->device.ready < PREPARED_STEP)
        prepare_more(file);
    else {
        operation->done = prepare_flushed;
        file_flush(&file->device, operation);
    }
}

static void prepare_more(struct file *file)
{
    uint64_t left = file->device.size - file->prepared;
    if (left == 0 || file->closing)
        return;
    file->prepare.done = prepare_wrote;
    start_write(file,
                &(struct device_write){.offset = file->prepared,
                                       .memory = zeros,
                                       .size = left < ZEROS_SIZE ? (uint32_t)left : ZEROS_SIZE},
                false, &file->prepare);
}

static void probe_ended(struct device_operation *operation, enum error error)
{
    struct file *file = (struct file *)operation->device;
    pages_unmap((void *)(uintptr_t)file->probe_write.memory, ZEROS_SIZE);
    file->probe_write.memory = NULL;
    file->has_failed = error;
    file->device.has_recovered = !error;
}

static void probe_wrote(struct device_operation *operation, enum error error)
{
    if (error)
        return probe_ended(operation, error);
    operation->done = probe_ended;
    file_flush(operation->device, operation);
}

static void probe_read(struct device_operation *operation, enum error error)
{
    struct file *file = (struct file *)operation->device;
    if (error)
        return probe_ended(operation, error);
    operation->done = probe_wrote;
    start_write(file, &file->probe_write, false, operation);
}

// Returns true if opening the path again would give this file, with all its bytes.
static bool is_at_path(const struct file *file)
{
    struct stat own, named;
    return fstat(file->fd, &own) == 0 && privileged_stat(file->path, &named) == 0 &&
           own.st_dev == named.st_dev && own.st_ino == named.st_ino &&
           (file->is_disk || (uint64_t)own.st_size >= file->device.size);
}

// The probe reads the blocks of the failed write, writes them back, and flushes.
static void file_retry(struct device *device, bool probes)
{
    struct file *file = (struct file *)device;
    void *memory;
    if (file->is_prepare_stalled) {
        file->is_prepare_stalled = false;
        prepare_more(file);
    }
    if (!probes || !file->has_failed || file->probe_write.memory || file->probe_size == 0 ||
        !is_at_path(file) || pages_map(ZEROS_SIZE, &memory))
        return;
    file->probe_write = (struct device_write){file->probe_offset, memory, file->probe_size};
    file->probe.done = probe_read;
    file_read(device, file->probe_offset, memory, file->probe_size, &file->probe);
}

static enum error explain_system(char *why, const char *path, const char *what)
{
    int failed = errno;
    return error_explain(why, ERRBUF_SIZE, failed == ENOSPC ? ERROR_FULL : ERROR_SYSTEM,
                         "%s%s%s: %s", path, *path ? ": " : "", what, write_error_text(failed));
}

// Only a close ends the claim of O_EXCL on a disk. Other threads may be reading, so the descriptor
// keeps its number.
static enum error file_release(struct device *device, char *why)
{
    const struct file *file = (const struct file *)device;
    char descriptor[32];
    (void)snprintf(descriptor, sizeof(descriptor), "/proc/self/fd/%d", file->fd);
    int fd = open(descriptor, O_RDONLY | O_CLOEXEC | O_DIRECT);
    if (fd < 0 && errno == EACCES)
        fd = privileged_open(file->path, O_RDONLY | O_CLOEXEC | O_DIRECT);
    if (fd < 0 && shortage_report("open a file", errno) && !file->is_disk &&
        flock(file->fd, LOCK_UN) == 0)
        return ERROR_NONE; // only the lock claims a file
    enum error error = fd < 0 || dup3(fd, file->fd, O_CLOEXEC) < 0
                           ? explain_system(why, file->path, "cannot open for reading")
                           : ERROR_NONE;
    if (fd >= 0)
        close(fd);
    return error;
}

// A file in /dev would be in memory, and would hide the disk when that appears.
static bool names_a_disk(const char *path)
{
    return strncmp(path, "/dev/", strlen("/dev/")) == 0 &&
           strncmp(path, "/dev/shm/", strlen("/dev/shm/")) != 0;
}

// A file, new or not, or a disk that nobody has mounted.
static enum error open_path(struct file *file, const struct device_options *options, char *why)
{
    const char *path = options->path;
    struct stat found;
    int flags = (options->read_only ? O_RDONLY : O_RDWR) | O_CLOEXEC | O_DIRECT;
    bool missing = stat(path, &found) < 0;
    if (missing && errno == ENOENT && names_a_disk(path))
        return error_explain(why, ERRBUF_SIZE, ERROR_NOT_FOUND, "%s: no such block device", path);
    if (missing)
        flags |= options->read_only || options->must_exist ? 0 : O_CREAT;
    else if (S_ISBLK(found.st_mode))
        flags |= O_EXCL;
    else if (!S_ISREG(found.st_mode))
        return error_explain(why, ERRBUF_SIZE, ERROR_INVALID,
                             "%s: not a regular file or block device", path);
    file->fd = privileged_open(path, flags);
    if (file->fd < 0 && errno == EINVAL && options->read_only)
        file->fd = open(path, flags & ~O_DIRECT); // a copy may lie anywhere
    if (file->fd < 0 && errno == EINVAL)
        return error_explain(
            why, ERRBUF_SIZE, ERROR_UNSUPPORTED,
            "%s: the file system does not support direct I/O; use ext4, XFS or a block device",
            path);
    if (file->fd < 0 && errno != EBUSY)
        return explain_system(why, path, "cannot open");
    if (file->fd >= 0 && flock(file->fd, LOCK_EX | LOCK_NB) == 0)
        return ERROR_NONE;
    if (errno != EBUSY && errno != EWOULDBLOCK)
        return explain_system(why, path, "cannot lock");
    return error_explain(why, ERRBUF_SIZE, ERROR_EXISTS,
                         "%s: in use by another process, or mounted", path);
}

// A new file's name lasts when its folder does.
static int flush_folder(const char *path)
{
    char *copy = strdup(path);
    int fd = copy ? open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    int result = fd < 0 ? -1 : fsync(fd);
    if (fd >= 0)
        close(fd);
    free(copy);
    return result;
}

// The file gets its size last, so a crash leaves it either unchanged or complete. A failed
// fallocate() keeps the blocks that it got, which would leave the file system full.
static int resize(struct file *file, uint64_t size)
{
    struct stat found;
    struct statfs system;
    if (fstat(file->fd, &found) < 0 || fstatfs(file->fd, &system) < 0)
        return -1;
    off_t added = (off_t)size - found.st_size;
    uint64_t allocated = (uint64_t)found.st_blocks * 512;
    uint64_t spare = allocated > (uint64_t)found.st_size ? allocated - (uint64_t)found.st_size : 0;
    if (system.f_blocks > 0 &&
        (uint64_t)added > system.f_bfree * (uint64_t)system.f_bsize + spare) {
        errno = ENOSPC; // without filling the file system for a moment
        return -1;
    }
    if (fallocate(file->fd, FALLOC_FL_KEEP_SIZE, found.st_size, added) < 0 ||
        ftruncate(file->fd, (off_t)size) < 0 || fsync(file->fd) < 0) {
        int failed = errno;
        if (ftruncate(file->fd, found.st_size) == 0)
            errno = failed;
        return -1;
    }
    file->device.size = size;
    return 0;
}

static enum error make_file(struct file *file, char *why)
{
    if (resize(file, file->wanted_size ? file->wanted_size : DEVICE_SIZE_DEFAULT) < 0)
        return explain_system(why, file->path,
                              file->for_cache ? "cannot allocate cache.disk.size bytes"
                                              : "cannot allocate log.size bytes");
    if (flush_folder(file->path) < 0)
        return explain_system(why, file->path, "cannot sync the directory");
    return ERROR_NONE;
}

static enum error find_size(struct file *file, const struct device_options *options, char *why)
{
    struct stat found;
    if (fstat(file->fd, &found) < 0)
        return explain_system(why, options->path, "cannot read the size");
    bool disk = file->is_disk = S_ISBLK(found.st_mode);
    file->device.commit =
        device_commit_find("/sys/dev/block", disk ? found.st_rdev : found.st_dev, !disk);
    uint64_t size = (uint64_t)found.st_size;
    if (disk && ioctl(file->fd, BLKGETSIZE64, &size) < 0)
        return explain_system(why, options->path, "cannot read the size");
    file->device.size = size / DEVICE_BLOCK * DEVICE_BLOCK;
    if (size == 0 && (disk || options->read_only || options->must_exist))
        return error_explain(why, ERRBUF_SIZE, ERROR_NOT_FOUND, "%s: is empty (0 bytes)",
                             options->path);
    return size == 0 ? make_file(file, why) : ERROR_NONE;
}

static void file_inspect(struct device *device, struct device_contents *contents)
{
    const struct file *file = (const struct file *)device;
    inspect_contents(file->fd, file->path, file->is_disk, device->size, contents);
}

static void resize_cache(struct file *file)
{
    const char *reason = NULL;
    if (file->is_disk)
        reason = "the cache always uses the whole block device";
    else if (file->wanted_size > file->device.size
                 ? resize(file, file->wanted_size) < 0
                 : ftruncate(file->fd, (off_t)file->wanted_size) < 0)
        reason = strerror(errno);
    else
        file->device.size = file->wanted_size;
    if (reason)
        log_warning("cache: cache.disk.size is not applied", LOG_STRING("path", file->path),
                    LOG_UINT("configured_bytes", file->wanted_size),
                    LOG_UINT("actual_bytes", file->device.size), LOG_STRING("reason", reason));
}

static void file_extend(struct device *device)
{
    struct file *file = (struct file *)device;
    if (file->wanted_size == 0 || file->wanted_size == device->size)
        return;
    if (file->for_cache)
        return resize_cache(file);
    const char *reason = NULL;
    if (file->is_disk)
        reason = "the log always uses the whole block device";
    else if (file->wanted_size < device->size)
        reason = "the file is larger, and a log cannot shrink";
    else if (resize(file, file->wanted_size) < 0)
        reason = strerror(errno);
    if (reason)
        log_warning("log: log.size is not applied", LOG_STRING("path", file->path),
                    LOG_UINT("configured_bytes", file->wanted_size),
                    LOG_UINT("actual_bytes", device->size), LOG_STRING("reason", reason));
}

// Reserves the blocks from `at` on. XFS needs free space for the whole range even if it is already
// allocated, so this does not ask twice.
static int allocate(int fd, uint64_t at, uint64_t size)
{
    at = prepare_skip(fd, at, size, PREPARE_RESERVED);
    return at == size ? 0 : fallocate(fd, 0, (off_t)at, (off_t)(size - at));
}

// Writes zeros where nothing was written, and nowhere else.
static int fill_gaps(int fd, uint64_t at, uint64_t until)
{
    while ((at = prepare_skip(fd, at, until, PREPARE_WRITTEN)) < until) {
        uint64_t end = until - at < ZEROS_SIZE ? until : at + ZEROS_SIZE;
        ssize_t wrote = pwrite(fd, zeros, prepare_skip(fd, at, end, PREPARE_EMPTY) - at, (off_t)at);
        if (wrote <= 0)
            return -1;
        at += (uint64_t)wrote;
    }
    return 0;
}

// Returns false for a file as this module leaves it: written up to some block and reserved from
// there on. After the `used` bytes it may also have a hole, as truncate(1) makes one.
static bool is_sparse(int fd, uint64_t written, uint64_t used, uint64_t size)
{
    return written % DEVICE_BLOCK != 0 || prepare_skip(fd, written, size, PREPARE_EMPTY) < size ||
           prepare_skip(fd, written, size, PREPARE_RESERVED) < used;
}

static void warn_if_volatile(const struct file *file)
{
    struct statfs found;
    if (fstatfs(file->fd, &found) == 0 && found.f_type == TMPFS_MAGIC)
        log_warning("log: the file is on tmpfs: no record survives a reboot or a power failure",
                    LOG_STRING("path", file->path));
}

// Finds what was written before, and writes the first part now. Of a sparse copy any part may be in
// use, so that is all of it; and no room is reserved, by which it would not look like one any more.
static enum error file_prepare(struct device *device, uint64_t used, uint64_t needed, char *why)
{
    struct file *file = (struct file *)device;
    if (file->is_disk) {
        device->ready = device->size;
        return ERROR_NONE;
    }
    if (file->for_cache) {
        uint64_t hole = prepare_skip(file->fd, 0, device->size, PREPARE_WRITTEN | PREPARE_RESERVED);
        device->ready = device->size;
        return allocate(file->fd, hole, device->size) < 0
                   ? explain_system(why, file->path, "cannot allocate space for the whole file")
                   : ERROR_NONE;
    }
    warn_if_volatile(file);
    uint64_t written = prepare_skip(file->fd, 0, device->size, PREPARE_WRITTEN);
    bool sparse = is_sparse(file->fd, written, used, device->size);
    if (sparse)
        log_info("log: filling the holes of a sparse file", LOG_STRING("path", file->path));
    else if (allocate(file->fd, written, device->size) < 0)
        return explain_system(why, "", "cannot allocate space for the whole file");
    uint64_t first = needed > PREPARED_FIRST ? needed : PREPARED_FIRST;
    if (sparse || first > device->size)
        first = device->size;
    // The flush is also for what was written before a crash of this program.
    if (fill_gaps(file->fd, written, first) < 0 || fsync(file->fd) < 0)
        return explain_system(why, "", "cannot write");
    device->ready = file->prepared = written > first ? written : first;
    prepare_more(file);
    return ERROR_NONE;
}

static bool file_is_intact(struct device *device)
{
    const struct file *file = (const struct file *)device;
    struct stat found;
    if (file->is_unsound)
        return false;
    if (file->is_disk || fstat(file->fd, &found) < 0)
        return true;
    if (file->for_cache)
        return (uint64_t)found.st_size >= device->size && found.st_nlink > 0;
    if ((uint64_t)found.st_size < device->size) {
        log_error("log: the file was truncated while in use", LOG_STRING("path", file->path),
                  LOG_STRING("remedy", "stop weir-dataplane and restore the file from a backup"));
        return false;
    }
    if (found.st_nlink > 0)
        return true;
    char descriptor[48];
    snprintf(descriptor, sizeof(descriptor), "/proc/%d/fd/%d", getpid(), file->fd);
    log_error("log: the file was deleted or replaced while in use", LOG_STRING("path", file->path),
              LOG_STRING("descriptor", descriptor),
              LOG_STRING("remedy", "to keep the records, copy the descriptor to the path before "
                                   "you stop weir-dataplane"));
    return false;
}

static const struct device_calls file_calls = {
    .inspect = file_inspect,
    .extend = file_extend,
    .prepare = file_prepare,
    .is_intact = file_is_intact,
    .retry = file_retry,
    .read = file_read,
    .read_on = file_read_on,
    .write = file_write,
    .commit = file_commit,
    .flush = file_flush,
    .wait = file_wait,
    .release = file_release,
    .close = file_close,
};

enum error device_open(struct ring *ring, const struct device_options *options,
                       struct device **device, char *why)
{
    struct file *file = calloc(1, sizeof(*file));
    if (!file || !(file->path = strdup(options->path))) {
        free(file);
        return error_explain(why, ERRBUF_SIZE, ERROR_NO_MEMORY, "%s: out of memory", options->path);
    }
    file->device.calls = &file_calls;
    file->ring = ring;
    file->wanted_size = options->size / DEVICE_BLOCK * DEVICE_BLOCK;
    file->commit_times = options->commit_times;
    file->for_cache = options->for_cache;
    file->fd = -1;
    enum error error = open_path(file, options, why);
    if (!error)
        error = find_size(file, options, why);
    if (error) {
        file_close(&file->device);
        return error;
    }
    *device = &file->device;
    return ERROR_NONE;
}
