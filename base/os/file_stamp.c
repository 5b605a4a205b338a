#include "base/os/file_stamp.h"

#include <sys/sysmacros.h>

#include "base/os/clock.h"
#include "base/os/monitor_client.h"

#define TO_NS(time) ((uint64_t)(time).tv_sec * NANOSECONDS_PER_SECOND + (uint64_t)(time).tv_nsec)

struct file_stamp file_stamp_of_stat(const struct stat *status)
{
    return (struct file_stamp){.device = status->st_dev,
                               .inode = status->st_ino,
                               .mode = status->st_mode,
                               .size = (uint64_t)status->st_size,
                               .modified_ns = TO_NS(status->st_mtim),
                               .changed_ns = TO_NS(status->st_ctim)};
}

struct file_stamp file_stamp_of_statx(const struct statx *status)
{
    return (struct file_stamp){.device = makedev(status->stx_dev_major, status->stx_dev_minor),
                               .inode = status->stx_ino,
                               .mode = status->stx_mode,
                               .size = status->stx_size,
                               .modified_ns = TO_NS(status->stx_mtime),
                               .changed_ns = TO_NS(status->stx_ctime)};
}

struct file_stamp file_stamp_of_path(const char *path)
{
    struct stat status;
    return privileged_stat(path, &status) == 0 ? file_stamp_of_stat(&status)
                                               : (struct file_stamp){.size = UINT64_MAX};
}
