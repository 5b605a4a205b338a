#include "dataplane/stream/files/probe.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/check.h"
#include "dataplane/stream/files/file_path.h"

// Returns a descriptor or a negative errno. With O_PATH, the file system sees no open and no close.
static int open_cached(int directory_fd, const char *path, uint64_t resolve)
{
    struct open_how how = {.flags = O_PATH | O_CLOEXEC,
                           .resolve = RESOLVE_CACHED | RESOLVE_NO_MAGICLINKS | resolve};
    int fd = (int)syscall(SYS_openat2, directory_fd, path, &how, sizeof(how));
    return fd < 0 ? -errno : fd;
}

// A name without symbolic links cannot leave its root, so one call is mostly enough.
static int open_name(const struct file_name *name)
{
    char joined[2 * FILE_PATH_SIZE];
    size_t root_size = strlen(name->root), path_size = strlen(name->path);
    CHECK(root_size < FILE_PATH_SIZE && path_size < FILE_PATH_SIZE);
    memcpy(mempcpy(mempcpy(joined, name->root, root_size), "/", 1), name->path, path_size + 1);
    int fd = open_cached(AT_FDCWD, joined, name->leaves_root ? 0 : RESOLVE_NO_SYMLINKS);
    if (fd != -ELOOP || name->leaves_root)
        return fd;
    int root_fd = open_cached(AT_FDCWD, name->root, 0);
    if (root_fd < 0)
        return root_fd;
    fd = open_cached(root_fd, name->path, RESOLVE_BENEATH);
    close(root_fd);
    return fd;
}

bool file_cached_status(int fd, struct statx *status)
{
    return statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_BASIC_STATS, status) == 0;
}

// FUSE can have a block device too, but it reports no attributes of inodes. ext4, XFS and F2FS have
// both. Any other file system only costs a thread's time.
bool file_is_local(const struct statx *status)
{
    return status->stx_dev_major != 0 && (status->stx_attributes_mask & STATX_ATTR_IMMUTABLE);
}

int file_probe(const struct file_name *name, struct statx *status)
{
    int fd = open_name(name);
    if (fd < 0)
        return fd == -ENOENT || fd == -ENOTDIR ? ENOENT : EAGAIN;
    const bool has_status = file_cached_status(fd, status);
    close(fd);
    return has_status ? 0 : EAGAIN;
}
