// The disk that there is: files behind the ring, past the page cache where the file system can do
// that. What grows a file is written with zeros first, a piece at a time, so that most frames go to
// blocks that the file has: then no metadata has to last with them.
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/reclaim.h"
#include "base/os/shortage.h"
#include "controlplane/cluster/journal.h"

// A commit waits for each step, so a larger one shows in the p99 latency.
#define PREPARED_STEP (128u << 10)
#define READ_MAX      (1u << 30) // Linux takes no more than 2 GiB at once

static const _Alignas(JOURNAL_BLOCK) uint8_t zeros[PREPARED_STEP];

struct file {
    struct ring_operation waits; // first
    struct ring *ring;           // borrowed
    int fd;
    uint64_t ready;                      // bytes that were written before
    uint64_t flushed;                    // of them, those that are durable
    struct journal_write write;          // what is left of it
    struct journal_operation *operation; // NULL: none is under way
    bool prepares, flushes;              // what is in flight, if it is not the write itself
};

struct files {
    struct journal_disk disk; // first
    struct ring *ring;        // borrowed
    struct file files[JOURNAL_FILES];
};

// A large piece prepares its blocks itself.
static void go_on(struct file *file)
{
    const struct journal_write *write = &file->write;
    file->prepares = write->offset + write->size > file->ready && write->size < PREPARED_STEP;
    if (file->prepares)
        ring_write(file->ring, file->fd, file->ready, zeros, PREPARED_STEP, false, &file->waits);
    else
        ring_write(file->ring, file->fd, write->offset, write->memory, write->size, false,
                   &file->waits);
}

static void finish(struct file *file, enum error error)
{
    struct journal_operation *operation = file->operation;
    file->operation = NULL;
    if (error)
        file->ready = file->flushed; // the zeros may be lost too
    file->flushed = file->ready;
    operation->done(operation, error);
}

static enum error error_of(int32_t result)
{
    if (result >= 0 || result == -ENOSPC || result == -EDQUOT)
        return ERROR_NO_SPACE;
    shortage_report("write the journal", -result);
    return ERROR_DEVICE;
}

// A disk that is nearly full takes a part, and says why when it is asked for the rest.
static void wrote(struct ring_operation *waits, int32_t result, uint32_t flags)
{
    struct file *file = (struct file *)waits;
    struct journal_write *write = &file->write;
    if (file->flushes) {
        file->flushes = false;
        return finish(file, result < 0 ? error_of(result) : ERROR_NONE);
    }
    uint32_t blocks = result > 0 ? (uint32_t)result / JOURNAL_BLOCK * JOURNAL_BLOCK : 0;
    if (blocks == 0)
        return finish(file, error_of(result));
    if (file->prepares)
        file->ready += blocks;
    else {
        write->offset += blocks;
        write->memory = (const uint8_t *)write->memory + blocks;
        write->size -= blocks;
        if (write->offset > file->ready)
            file->ready = write->offset;
    }
    if (write->size > 0)
        return go_on(file);
    // fdatasync runs on a thread of this process. RWF_DSYNC would flush in a kernel workqueue,
    // which does not have our priority and adds milliseconds when the CPUs are busy.
    file->flushes = true;
    ring_flush(file->ring, file->fd, &file->waits);
}

static void files_write(struct journal_disk *disk, const struct journal_write *write,
                        struct journal_operation *operation)
{
    struct file *file = &((struct files *)disk)->files[write->file];
    file->write = *write;
    file->operation = operation;
    go_on(file);
}

static enum error read_whole(int fd, uint8_t *memory, size_t size)
{
    for (size_t at = 0; at < size;) {
        size_t left = size - at;
        ssize_t got = pread(fd, memory + at, left < READ_MAX ? left : READ_MAX, (off_t)at);
        if (shortage_check("read the journal", (int)got) <= 0)
            return ERROR_DEVICE;
        at += (size_t)got;
    }
    return ERROR_NONE;
}

// Flushed first: what a program wrote that was killed may be in the disk's cache only.
static enum error files_read(struct journal_disk *disk, uint32_t number, uint8_t **memory,
                             size_t *size)
{
    struct file *file = &((struct files *)disk)->files[number];
    *size = file->ready;
    if (shortage_check("flush the journal", fdatasync(file->fd)) < 0)
        return ERROR_DEVICE;
    if (*size == 0)
        return ERROR_NONE;
    *memory = aligned_alloc(JOURNAL_BLOCK, *size);
    return *memory ? read_whole(file->fd, *memory, *size) : ERROR_NO_MEMORY;
}

static void files_close(struct journal_disk *disk)
{
    struct files *files = (struct files *)disk;
    for (uint32_t i = 0; i < JOURNAL_FILES; i++) {
        while (files->files[i].operation)
            ring_turn(files->ring, UINT64_MAX);
        if (files->files[i].fd >= 0)
            close(files->files[i].fd);
    }
    free(files);
}

static const struct journal_disk_calls files_calls = {
    .read = files_read,
    .write = files_write,
    .close = files_close,
};

static int lock(int fd)
{
    uint32_t attempts = 0;
    while (flock(fd, LOCK_EX | LOCK_NB) < 0)
        if (errno != EWOULDBLOCK || !reclaim_wait(&attempts))
            return -1;
    return 0;
}

static int open_file(struct file *file, int folder, uint32_t number)
{
    char name[32];
    struct stat found;
    snprintf(name, sizeof(name), "journal-%u", number);
    file->fd = openat(folder, name, O_RDWR | O_CREAT | O_CLOEXEC | O_DIRECT, 0600);
    if (file->fd < 0 && errno == EINVAL) // as with some file systems
        file->fd = openat(folder, name, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (file->fd < 0 || lock(file->fd) < 0 || fstat(file->fd, &found) < 0)
        return -1;
    file->ready = file->flushed = (uint64_t)found.st_size / JOURNAL_BLOCK * JOURNAL_BLOCK;
    return 0;
}

static enum error open_files(struct files *files, const char *path, char *why)
{
    int folder = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), result = folder < 0 ? -1 : 0;
    for (uint32_t i = 0; i < JOURNAL_FILES && result == 0; i++)
        result = open_file(&files->files[i], folder, i);
    if (result == 0)
        result = fsync(folder); // names of new files last when their folder does
    int failed = errno;
    if (folder >= 0)
        close(folder);
    if (result == 0)
        return ERROR_NONE;
    if (failed == EWOULDBLOCK)
        return error_explain(why, ERRBUF_SIZE, ERROR_EXISTS,
                             "%s: another process uses this journal: stop it first", path);
    return error_explain(why, ERRBUF_SIZE, ERROR_SYSTEM,
                         "%s: cannot open or create the journal: %s", path, strerror(failed));
}

bool journal_files_exist(const char *folder)
{
    char path[PATH_MAX];
    snprintf(path, sizeof(path), "%s/journal-0", folder);
    return access(path, F_OK) == 0;
}

enum error journal_files_open(struct ring *ring, const char *folder, struct journal_disk **disk,
                              char *why)
{
    struct files *files = calloc(1, sizeof(*files));
    if (!files)
        return error_explain(why, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
    files->disk.calls = &files_calls;
    files->ring = ring;
    for (uint32_t i = 0; i < JOURNAL_FILES; i++)
        files->files[i] = (struct file){.waits = {.done = wrote}, .ring = ring, .fd = -1};
    enum error error = open_files(files, folder, why);
    if (error) {
        files_close(&files->disk);
        return error;
    }
    *disk = &files->disk;
    return ERROR_NONE;
}
