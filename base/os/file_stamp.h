// Tells whether a file has changed, without reading it. The change time also covers permissions,
// and tools that restore the modification time. File times advance in ticks, so a file that has
// only just changed can change again and keep its stamp.
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>

// A stamp has no padding, so its bytes can be a key. All zeros differ from every stamp of a path.
struct file_stamp {
    uint64_t device, inode, mode, size, modified_ns, changed_ns;
};

struct file_stamp file_stamp_of_stat(const struct stat *status);
struct file_stamp file_stamp_of_statx(const struct statx *status);

// Follows symbolic links. If the file cannot be examined, `mode` is 0 and errno has the cause. All
// such stamps are equal.
struct file_stamp file_stamp_of_path(const char *path);

static inline bool file_stamp_equal(struct file_stamp a, struct file_stamp b)
{
    return memcmp(&a, &b, sizeof(a)) == 0;
}
