#include "base/os/mapped_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "base/os/file.h"
#include "base/os/shortage.h"
#include "base/os/state_store.h"

// The file may have keys, and its directory may be writable by others.
static bool is_usable(const struct mapped_file *file, int fd)
{
    struct stat status;
    uint64_t magic;
    return fstat(fd, &status) == 0 && S_ISREG(status.st_mode) && status.st_uid == geteuid() &&
           (status.st_mode & 077) == 0 && status.st_size == (off_t)file->size &&
           shortage_check("read a file", (int)pread(fd, &magic, sizeof(magic), 0)) ==
               (int)sizeof(magic) &&
           magic == file->magic;
}

// The blocks are allocated now, because a write to the mapping could not report a full disk.
static int create_file(const char *path, size_t size)
{
    unlink(path);
    int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int error = fd < 0 ? 0 : posix_fallocate(fd, 0, (off_t)size);
    if (error) {
        close(fd);
        errno = error;
    }
    return error ? -1 : fd;
}

// Returns NULL on failure. On a file system that has failed, the first store would raise SIGBUS.
static void *map_shared(int fd, size_t size)
{
    void *memory =
        fd < 0 ? MAP_FAILED : mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (memory == MAP_FAILED)
        return NULL;
    if (madvise(memory, 1, MADV_POPULATE_WRITE) == 0 || errno != EFAULT)
        return memory;
    munmap(memory, size);
    errno = EIO;
    return NULL;
}

// Closes `fd`, which may be -1. The copy has as much of it as can be read.
static int copy_to_memory(int fd, size_t size)
{
    int copy = memfd_create("weir-state", MFD_CLOEXEC);
    if (copy >= 0 && (fchmod(copy, 0600) != 0 || ftruncate(copy, (off_t)size) != 0))
        fd_close(&copy);
    if (copy >= 0 && fd >= 0)
        sendfile(copy, fd, &(off_t){0}, size);
    fd_close(&fd);
    return copy;
}

void *mapped_file_map(const char *path, int fd, size_t size, const char *warning)
{
    void *memory = map_shared(fd, size);
    if (!memory) {
        log_warning(warning, LOG_STRING("path", path), LOG_STRING("cause", strerror(errno)));
        fd = copy_to_memory(fd, size);
        memory = map_shared(fd, size);
    }
    if (memory)
        state_store_keep(path, fd);
    else
        fd_close(&fd);
    return memory;
}

static void *map_file(const struct mapped_file *file, const char *socket_path)
{
    char path[PATH_MAX];
    snprintf(path, sizeof(path), "%s.%s", socket_path, file->suffix);
    int fd = state_store_descriptor(path);
    if (fd < 0)
        fd = open(path, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    const bool may_be_intact = fd < 0 && shortage_report("open a file", errno);
    if (fd >= 0 && !is_usable(file, fd)) {
        log_warning(file->damaged, LOG_STRING("path", path));
        fd_close(&fd);
    }
    if (fd < 0 && !may_be_intact)
        fd = create_file(path, file->size);
    return mapped_file_map(path, fd, file->size, file->unavailable);
}

void *mapped_file_open(const struct mapped_file *file, const char *socket_path)
{
    void *state = socket_path ? map_file(file, socket_path) : NULL;
    if (!state)
        state = mmap(NULL, file->size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (state == MAP_FAILED)
        return NULL;
    return memcpy(state, &file->magic, sizeof(file->magic));
}

void mapped_file_close(const struct mapped_file *file, void *state)
{
    if (state)
        munmap(state, file->size);
}
