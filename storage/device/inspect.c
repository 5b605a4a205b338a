#include "storage/device/inspect_priv.h"

#include <blkid/blkid.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "base/bytes/span.h"
#include "base/os/pages.h"
#include "base/os/shortage.h"

#define CHUNK_SIZE (1u << 20)
#define GLANCE_MAX (64ull << 20) // bytes that are read of a disk too large to be read in full

static void find_signature(const char *path, struct device_contents *contents)
{
    blkid_probe probe = blkid_new_probe_from_filename(path);
    if (!probe)
        return;
    const char *type = NULL;
    blkid_probe_enable_partitions(probe, 1);
    blkid_probe_set_superblocks_flags(probe, BLKID_SUBLKS_TYPE | BLKID_SUBLKS_BADCSUM);
    // Unlike blkid_do_safeprobe(), this also gives a result if there are several signatures.
    if (blkid_do_fullprobe(probe) == 0) {
        if (blkid_probe_lookup_value(probe, "TYPE", &type, NULL) == 0)
            snprintf(contents->signature, sizeof(contents->signature), "%s", type);
        else if (blkid_probe_lookup_value(probe, "PTTYPE", &type, NULL) == 0)
            snprintf(contents->signature, sizeof(contents->signature), "%s partition table", type);
    }
    blkid_free_probe(probe);
}

// Returns the first block from `at` on that is not in a hole, or UINT64_MAX if there is none.
static uint64_t skip_holes(int fd, uint64_t at)
{
    off_t data = lseek(fd, (off_t)at, SEEK_DATA);
    if (data < 0)
        return errno == ENXIO ? UINT64_MAX : at;
    return (uint64_t)data / DEVICE_BLOCK * DEVICE_BLOCK;
}

// Reads to the real end of the file, which may lie within a block.
static enum device_fill find_data(int fd, uint64_t budget, void *chunk)
{
    for (uint64_t at = 0; (at = skip_holes(fd, at)) != UINT64_MAX; at += CHUNK_SIZE) {
        ssize_t size = pread(fd, chunk, CHUNK_SIZE, (off_t)at);
        if (shortage_check("read the disk", (int)size) < 0)
            return DEVICE_UNREADABLE;
        if (size > 0 && !span_is_zero(span_of(chunk, (size_t)size)))
            return DEVICE_HAS_DATA;
        if ((uint64_t)size > budget)
            return DEVICE_UNVERIFIED;
        if (size < CHUNK_SIZE)
            break;
        budget -= CHUNK_SIZE;
    }
    return DEVICE_BLANK;
}

void inspect_contents(int fd, const char *path, bool is_disk, uint64_t size,
                      struct device_contents *contents)
{
    void *chunk;
    *contents = (struct device_contents){.fill = DEVICE_UNREADABLE};
    find_signature(path, contents);
    if (pages_map(CHUNK_SIZE, &chunk))
        return;
    bool too_large = is_disk && size > DEVICE_VERIFIED_MAX;
    contents->fill = find_data(fd, too_large ? GLANCE_MAX : DEVICE_VERIFIED_MAX, chunk);
    pages_unmap(chunk, CHUNK_SIZE);
}
