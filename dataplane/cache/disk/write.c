// Gathers records into large sequential writes. The writer's thread.
#include "base/check.h"
#include "dataplane/cache/disk/disk_priv.h"

#define FILL_TIME_NS     (20 * NANOSECONDS_PER_MILLISECOND) // before a partial buffer is written
#define BUSY_POLL_NS     (20 * NANOSECONDS_PER_MILLISECOND)
#define SHARDS_PER_SWEEP 2U

static void update_written(struct cache_disk *disk)
{
    uint64_t written = disk->head;
    for (uint32_t i = 0; i < disk->buffer_count; i++)
        if (disk->buffers[i].state != DISK_BUFFER_FREE && disk->buffers[i].position < written)
            written = disk->buffers[i].position;
    disk->written = written;
}

// The records of a failed write stay in the index. A read of one fails its checksum.
static void buffer_written(struct device_operation *operation, enum error error)
{
    struct disk_buffer *buffer = (struct disk_buffer *)operation;
    buffer->state = DISK_BUFFER_FREE;
    if (error)
        disk_fail_write(buffer->disk, error);
    update_written(buffer->disk);
}

static void write_buffer(struct cache_disk *disk)
{
    struct disk_buffer *buffer = disk->filling;
    uint32_t used = (uint32_t)(disk->head - buffer->position);
    const struct device_write write = {.offset = disk_offset_of(disk, buffer->position),
                                       .memory = buffer->memory,
                                       .size = (uint32_t)round_up_u64(used, DEVICE_BLOCK)};
    memset(buffer->memory + used, 0, write.size - used);
    disk->head = buffer->position + write.size;
    disk->filling = NULL;
    buffer->state = DISK_BUFFER_WRITING;
    buffer->since_ns = disk->now_ns;
    buffer->operation.done = buffer_written;
    disk_count(&disk->written_bytes, write.size);
    device_write(disk->device, &write, false, &buffer->operation);
}

static uint64_t bytes_to_device_end(const struct cache_disk *disk, uint64_t position)
{
    return disk->layout.data_bytes - position % disk->layout.data_bytes;
}

// Makes `filling` a buffer with space for `size` bytes at the head. Returns false if the record has
// to wait for a write or a commit.
static bool reserve(struct cache_disk *disk, uint32_t size)
{
    if (disk->filling) {
        uint64_t from = disk->filling->position, needed = disk->head + size - from;
        if (needed <= disk->buffer_bytes && needed <= bytes_to_device_end(disk, from))
            return disk->head + size <= disk->limit;
        write_buffer(disk);
    }
    uint64_t position = disk->head;
    if (size > bytes_to_device_end(disk, position))
        position += bytes_to_device_end(disk, position);
    for (uint32_t i = 0; i < disk->buffer_count && position + size <= disk->limit; i++) {
        struct disk_buffer *buffer = &disk->buffers[i];
        if (buffer->state == DISK_BUFFER_FREE) {
            buffer->state = DISK_BUFFER_FILLING;
            buffer->position = position;
            disk->head = position;
            buffer->since_ns = disk->now_ns;
            disk->filling = buffer;
            return true;
        }
    }
    return false;
}

enum error cache_disk_append(struct cache_disk *disk, const struct span *parts, uint32_t part_count,
                             struct cache_disk_extent *extent)
{
    size_t payload = 0;
    for (uint32_t i = 0; i < part_count; i++)
        payload += parts[i].size;
    CHECK(payload <= CACHE_DISK_PAYLOAD_MAX);
    uint32_t size = (uint32_t)(sizeof(struct disk_record_header) + payload);
    uint32_t padded = (uint32_t)round_up_u64(size, DISK_RECORD_ALIGN);
    if (disk->stopping || !cache_disk_is_in_service(disk))
        return ERROR_DEVICE;
    if (disk_journal_is_crowded(disk) || !reserve(disk, padded))
        return ERROR_FULL;

    uint64_t position = disk->head;
    uint8_t *start = disk->filling->memory + (position - disk->filling->position);
    struct disk_record_header *header = (struct disk_record_header *)start;
    uint8_t *at = start + sizeof(*header);
    for (uint32_t i = 0; i < part_count; i++)
        if (parts[i].size > 0)
            at = mempcpy(at, parts[i].data, parts[i].size);
    memset(at, 0, padded - size);
    *header = (struct disk_record_header){.size = (uint32_t)payload, .position = position};
    header->crc = disk_salted_crc(disk->seed, header, size);
    disk->head = position + padded;

    uint64_t touched = round_up_u64(position % DEVICE_BLOCK + size, DEVICE_BLOCK);
    *extent = disk_extent(position, (uint32_t)(touched / DEVICE_BLOCK));
    if (disk->head - disk->filling->position + padded > disk->buffer_bytes)
        write_buffer(disk); // another record of this size would not fit
    return ERROR_NONE;
}

uint64_t cache_disk_poll(struct cache_disk *disk, uint64_t now_ns)
{
    disk->now_ns = now_ns;
    disk_fault_poll(disk);
    if (disk->filling && (disk->stopping || now_ns - disk->filling->since_ns >= FILL_TIME_NS))
        write_buffer(disk);
    bool busy = disk_commit_poll(disk);
    busy |= disk_index_sweep(disk, SHARDS_PER_SWEEP);
    return now_ns + (busy || disk->filling ? BUSY_POLL_NS : NANOSECONDS_PER_SECOND);
}

void cache_disk_stop(struct cache_disk *disk)
{
    disk->stopping = true;
    if (disk->filling)
        write_buffer(disk);
    // One more attempt, whatever the last result was.
    disk->commit.retry_ns = 0;
    disk_commit_poll(disk);
}

bool cache_disk_is_stopped(const struct cache_disk *disk)
{
    for (uint32_t i = 0; i < disk->buffer_count; i++)
        if (disk->buffers[i].state != DISK_BUFFER_FREE)
            return false;
    return disk->stopping && !disk->commit.running;
}

bool cache_disk_is_written(const struct cache_disk *disk, struct cache_disk_extent extent)
{
    return cache_disk_position(extent) < disk->written;
}

uint64_t cache_disk_head(const struct cache_disk *disk)
{
    return disk->head;
}

uint64_t cache_disk_floor(const struct cache_disk *disk)
{
    return disk->floor;
}

// The log is as long as the disk allows, or as the index does. Its oldest quarter goes next.
uint64_t cache_disk_rewrite_below(const struct cache_disk *disk)
{
    uint64_t floor = disk->floor, used = disk->head - floor;
    uint64_t slots = (uint64_t)disk->index.capacity_max * disk->index.shard_count;
    bool nearly_full =
        used > disk->layout.data_bytes / 4 * 3 || disk->index.objects > slots / 8 * 5;
    return nearly_full ? floor + used / 4 : floor;
}
