#include "storage/device/prepare_priv.h"

#include <linux/fiemap.h>
#include <linux/fs.h>
#include <sys/ioctl.h>

union extents {
    struct fiemap map; // ends with as many as it has room for
    uint8_t room[sizeof(struct fiemap) + sizeof(struct fiemap_extent)];
};

// What the file is at `at`, and at least up to `end`.
static enum prepare_state find_state(int fd, uint64_t at, uint64_t size, uint64_t *end)
{
    union extents extents = {.map = {.fm_start = at,
                                     .fm_length = size - at,
                                     .fm_flags = FIEMAP_FLAG_SYNC,
                                     .fm_extent_count = 1}};
    const struct fiemap_extent *extent = extents.map.fm_extents;
    *end = size;
    if (ioctl(fd, FS_IOC_FIEMAP, &extents.map) < 0)
        return PREPARE_WRITTEN;
    if (extents.map.fm_mapped_extents == 0)
        return PREPARE_HOLE;
    *end = extent->fe_logical;
    if (*end > at)
        return PREPARE_HOLE;
    *end += extent->fe_length;
    return extent->fe_flags & FIEMAP_EXTENT_UNWRITTEN ? PREPARE_RESERVED : PREPARE_WRITTEN;
}

uint64_t prepare_skip(int fd, uint64_t at, uint64_t size, enum prepare_state states)
{
    uint64_t end;
    while (at < size && find_state(fd, at, size, &end) & states)
        at = end;
    return at < size ? at : size;
}
