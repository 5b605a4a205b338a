#include "base/os/mapped_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"

// The file may have keys, and its directory may be writable by others.
static bool is_usable(const struct mapped_file *file, int fd)
{
    struct stat status;
    uint64_t magic;
    return fstat(fd, &status) == 0 && S_ISREG(status.st_mode) && status.st_uid == geteuid() &&
           (status.st_mode & 077) == 0 && status.st_size == (off_t)file->size &&
           pread(fd, &magic, sizeof(magic), 0) == sizeof(magic) && magic == file->magic;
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

static void *map_file(const struct mapped_file *file, const char *socket_path)
{
    char path[PATH_MAX];
    snprintf(path, sizeof(path), "%s.%s", socket_path, file->suffix);
    int fd = open(path, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0 && !is_usable(file, fd)) {
        log_warning(file->damaged, LOG_STRING("path", path));
        close(fd);
        fd = -1;
    }
    if (fd < 0)
        fd = create_file(path, file->size);
    void *memory =
        fd < 0 ? MAP_FAILED : mmap(NULL, file->size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (memory == MAP_FAILED)
        log_warning(file->unavailable, LOG_STRING("path", path),
                    LOG_STRING("cause", strerror(errno)));
    if (fd >= 0)
        close(fd);
    return memory;
}

void *mapped_file_open(const struct mapped_file *file, const char *socket_path)
{
    void *state = socket_path ? map_file(file, socket_path) : MAP_FAILED;
    if (state == MAP_FAILED)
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
