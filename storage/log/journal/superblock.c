// No message here suggests erasing or formatting a device that holds data: what looks like foreign
// data may be a log whose beginning was overwritten.
#include "storage/log/journal/superblock.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/os/pages.h"
#include "storage/log/journal/now.h"

#define CHUNK_SIZE (1u << 20)

static const char formatting_marker[] = "weirlog is being formatted";

#define refuse(why, ...) error_explain(why, ERRBUF_SIZE, ERROR_INVALID, __VA_ARGS__)

static bool is_frame(const void *block)
{
    const struct frame *frame = block;
    return frame->magic == FORMAT_FRAME && frame->size >= sizeof(*frame) &&
           frame->position <= FORMAT_POSITION_MAX && frame->needed <= frame->position &&
           (frame->position | frame->needed) % DEVICE_BLOCK == 0;
}

// Returns true if the device has remains of a superblock, the journal or the first snapshot.
static bool has_remains(struct device *device, uint8_t *chunk)
{
    uint64_t end = 3 * DEVICE_BLOCK + FORMAT_JOURNAL_SIZE_MAX;
    if (end > device->size)
        end = device->size;
    for (uint64_t from = 0; from < end; from += CHUNK_SIZE) {
        uint64_t size = MIN(end - from, CHUNK_SIZE);
        if (read_now(device, from, chunk, size))
            continue;
        for (uint64_t at = 0; at < size; at += DEVICE_BLOCK)
            if (is_frame(chunk + at) ||
                (from + at < 2 * DEVICE_BLOCK &&
                 memcmp(chunk + at, FORMAT_SUPERBLOCK, sizeof(FORMAT_SUPERBLOCK)) == 0))
                return true;
    }
    return false;
}

// Decides about a device without a valid superblock. `chunk` begins with its first block.
static enum error check_formattable(struct device *device, enum store_format format, uint8_t *chunk,
                                    char *why)
{
    struct device_contents contents;
    bool interrupted = memcmp(chunk, formatting_marker, sizeof(formatting_marker)) == 0;
    device_inspect(device, &contents);
    if (contents.signature[0])
        return refuse(why,
                      "not a Weir log: found a signature of type '%s'; nothing was changed. Check "
                      "the path",
                      contents.signature);
    if (interrupted || contents.fill == DEVICE_BLANK || format == STORE_FORMAT_FORCED)
        return ERROR_NONE;
    if (has_remains(device, chunk))
        return refuse(why, "the log is damaged: both superblocks are corrupt; nothing was changed. "
                           "Keep a copy, then restore the log from a backup (see 'Recovery' in "
                           "docs/topics/storage_log.md)");
    if (format == STORE_FORMAT_REQUESTED)
        return ERROR_NONE;
    if (contents.fill == DEVICE_UNREADABLE)
        return error_explain(why, ERRBUF_SIZE, ERROR_DEVICE,
                             "no log found, and part of it cannot be read; nothing was changed. "
                             "Check the kernel log");
    if (contents.fill == DEVICE_UNVERIFIED)
        return refuse(why, "no log found, and it is too large to verify that it is empty; nothing "
                           "was changed. If this is a new, unused disk, initialize it once with "
                           "weir-dataplane --format-log PATH");
    return refuse(why, "not a Weir log: it contains unknown data; nothing was changed. Check the "
                       "path (see 'Files and disks' in docs/topics/storage_log.md)");
}

// A crash while the log grows can leave two valid copies that differ. The larger layout is the
// newer one, and its snapshots were flushed before it was written. Of two versions, the higher one
// is the newer one.
static enum error choose_layout(const uint8_t *blocks, struct superblocks *found, char *why)
{
    struct superblock copies[2];
    for (uint32_t i = 0; i < 2; i++) {
        memcpy(&copies[i], blocks + i * DEVICE_BLOCK, sizeof(copies[i]));
        if (layout_is_any(&copies[i]) && !layout_is_supported(&copies[i]))
            return refuse(why,
                          "the log has format %u, and this version of Weir reads formats %u to %u; "
                          "nothing was changed. Use the version that wrote it",
                          copies[i].version, FORMAT_VERSION_MIN, FORMAT_VERSION_MAX);
        struct superblock layout = copies[i];
        found->valid[i] = layout_load(&layout);
        if (found->valid[i] && (layout.segment_count > found->layout.segment_count ||
                                layout.version > found->layout.version))
            found->layout = layout;
    }
    for (uint32_t i = 0; i < 2; i++)
        found->current[i] =
            found->valid[i] && memcmp(&copies[i], &found->layout, sizeof(copies[i])) == 0;
    return ERROR_NONE;
}

static enum error examine(struct device *device, enum store_format format, uint8_t *chunk,
                          struct superblocks *found, char *why)
{
    uint64_t size = MIN(device->size, 2 * DEVICE_BLOCK);
    if (size > 0 && read_around_rot(device, 0, chunk, size))
        return error_explain(why, ERRBUF_SIZE, ERROR_DEVICE,
                             "cannot read the superblocks: I/O error; nothing was changed. Check "
                             "the kernel log");
    enum error error =
        format == STORE_FORMAT_FORCED ? ERROR_NONE : choose_layout(chunk, found, why);
    if (error)
        return error;
    found->unformatted = !found->valid[0] && !found->valid[1];
    if (found->unformatted)
        return check_formattable(device, format, chunk, why);
    if (format == STORE_FORMAT_REQUESTED)
        return refuse(why, "already contains a Weir log; nothing was changed");
    uint64_t needed = layout_end(&found->layout);
    if (needed > device->size)
        return refuse(why,
                      "the log is truncated: it has %" PRIu64 " of %" PRIu64 " bytes; nothing was "
                      "changed. Copy it again from the original. If there is none, extend a copy "
                      "to the full length to read the remaining records",
                      device->size, needed);
    return ERROR_NONE;
}

enum error superblocks_read(struct device *device, enum store_format format,
                            struct superblocks *found, char *why)
{
    void *chunk;
    *found = (struct superblocks){.unformatted = false};
    if (pages_map(CHUNK_SIZE, &chunk))
        return error_explain(why, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
    enum error error = examine(device, format, chunk, found, why);
    pages_unmap(chunk, CHUNK_SIZE);
    return error;
}

static enum error write_copy(struct device *device, uint32_t index, const void *bytes, size_t size)
{
    void *block;
    enum error error = pages_map(DEVICE_BLOCK, &block);
    if (error)
        return error;
    memcpy(block, bytes, size);
    error = write_now(device, (uint64_t)index * DEVICE_BLOCK, block, DEVICE_BLOCK);
    pages_unmap(block, DEVICE_BLOCK);
    return error ? error : flush_now(device);
}

enum error superblocks_begin_format(struct device *device)
{
    enum error error = write_copy(device, 0, formatting_marker, sizeof(formatting_marker));
    return error ? error : write_copy(device, 1, formatting_marker, sizeof(formatting_marker));
}

enum error superblocks_write(struct device *device, const struct superblocks *found,
                             const struct superblock *layout)
{
    bool unchanged = memcmp(layout, &found->layout, sizeof(*layout)) == 0;
    // The copy that the next start would rely on goes last. While formatting, that is the marker.
    uint32_t last = found->valid[1] && !found->valid[0] ? 1 : 0;
    for (uint32_t step = 0; step < 2; step++) {
        uint32_t i = step == 0 ? !last : last;
        if (unchanged && found->current[i])
            continue;
        enum error error = write_copy(device, i, layout, sizeof(*layout));
        if (error && (found->valid[i] || found->unformatted))
            return error;
        if (!found->valid[i] && !found->unformatted)
            log_warning(error ? "log: a corrupt superblock cannot be rewritten; replace the disk"
                              : "log: a corrupt superblock was repaired from its copy",
                        LOG_UINT("superblock", i));
    }
    return ERROR_NONE;
}

// Writes and flushes one copy after the other.
static void convert(struct device_operation *operation, enum error error)
{
    struct journal *journal = CONTAINER_OF(operation, struct journal, conversion.operation);
    struct conversion *conversion = &journal->conversion;
    uint32_t step = conversion->steps++;
    const struct device_write write = {
        .offset = step / 2 * DEVICE_BLOCK, .memory = conversion->block, .size = DEVICE_BLOCK};
    operation->done = convert;
    if (!error && step < 4)
        return step % 2 ? device_flush(journal->device, operation)
                        : device_write(journal->device, &write, false, operation);
    if (error)
        return journal_fail(journal, error);
    journal->layout.version = FORMAT_VERSION_MAX;
    layout_seal(&journal->layout);
    log_info("log: converted for transactions; older versions of Weir will refuse it",
             LOG_UINT("format", FORMAT_VERSION_MAX));
    journal_wake(journal);
}

// Some versions that read format 4 would show aborted records. A log without transactions keeps
// that format, so that it can go back to them.
enum error isolation_enable(struct journal *journal)
{
    struct conversion *conversion = &journal->conversion;
    if (journal->failed || journal->layout.version == FORMAT_VERSION_MAX)
        return journal->failed;
    if (conversion->steps > 0)
        return ERROR_FULL;
    struct superblock layout = journal->layout;
    layout.version = FORMAT_VERSION_MAX;
    layout_seal(&layout);
    memcpy(conversion->block, &layout, sizeof(layout));
    convert(&conversion->operation, ERROR_NONE);
    return ERROR_FULL;
}
