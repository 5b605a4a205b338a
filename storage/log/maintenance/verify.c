#include "storage/log/verify.h"

#include <string.h>

#include "storage/log/spool_priv.h"

#define PATIENCE_MS 2000u // after somebody asked

static void tell(struct verify *verify, const struct rot *rot)
{
    struct spool_verification *result = &verify->result;
    if (rot->next_offset <= verify->first)
        return; // gone anyway
    result->rot_count++;
    if (result->rots_listed < SPOOL_ROTS_MAX)
        result->rots[result->rots_listed++] = (struct spool_rot){
            .partition = verify->partition,
            .size = rot->size,
            .first_offset = rot->first_offset,
            .next_offset = rot->next_offset,
        };
}

static void found(struct scan *scan, const struct rot *rot)
{
    tell(&spool_of(scan, verify.disk.scan)->verify, rot);
}

static void end(struct verify *verify, enum error error)
{
    verify->result.done = true;
    verify->result.error = error;
}

// The oldest segment with something behind what was looked at. What of it is only in memory yet is
// written now. False: all of the partition was looked at.
static bool choose(struct spool *spool, struct partition *partition)
{
    struct verify *verify = &spool->verify;
    const struct segment *segments = spool->directory.segments;
    if (verify->offset >= verify->end || partition->segment_count == 0)
        return false;
    uint32_t index = find_segment(spool, partition, verify->offset);
    if (segments[partition_segment(partition, index)].next_offset <= verify->offset)
        index++;
    if (index == partition->segment_count)
        return false;
    verify->disk.segment = partition_segment(partition, index);
    const struct segment *segment = &segments[verify->disk.segment];
    if (segment->first_offset > verify->offset && !segment->merged && !verify->merged)
        tell(verify,
             &(struct rot){.first_offset = verify->offset, .next_offset = segment->first_offset});
    if (partition->open && partition->newest->segment == verify->disk.segment)
        run_close(spool, partition);
    verify->merged = segment->merged;
    verify->disk.mark = segment->mark;
    verify->used = segment->used;
    verify->first_offset = segment->first_offset;
    verify->next_offset = segment->next_offset;
    verify->chosen = true;
    verify->scanning = false;
    return true;
}

static bool is_on_disk(const struct verify *verify, const struct partition *partition)
{
    for (const struct extent *extent = partition->oldest; extent; extent = extent->newer)
        if (extent->segment == verify->disk.segment && extent->at < verify->used &&
            extent->uses > extent->readers && extent->flush == 0)
            return false;
    return true;
}

static void go_on(struct spool *spool);

static void range_read(struct device_operation *operation, enum error error)
{
    struct spool *spool = spool_of(operation, verify.disk.operation);
    struct verify *verify = &spool->verify;
    uint32_t before = verify->disk.scan.at;
    if (disk_scan_end(spool, &verify->disk, error))
        verify->result.checked += verify->disk.scan.at - before;
    go_on(spool);
}

// Reads the segment's next range. False: it has to wait for the disk, or for memory.
static bool read_segment(struct spool *spool, const struct partition *partition)
{
    struct verify *verify = &spool->verify;
    const struct segment *segment = &spool->directory.segments[verify->disk.segment];
    if (segment->partition != partition || segment->mark != verify->disk.mark) {
        verify->chosen = false; // it was merged into another, or is gone
        return true;
    }
    if (!verify->scanning) {
        if (!is_on_disk(verify, partition))
            return false;
        verify->disk.scan =
            scan_segment(verify->used, verify->first_offset, verify->next_offset, found);
        verify->disk.scan.whole = !verify->merged;
        verify->scanning = true;
    }
    if (verify->disk.scan.at < verify->disk.scan.used)
        return disk_scan_begin(spool, &verify->disk, range_read);
    verify->offset = verify->next_offset;
    verify->chosen = false;
    return true;
}

static void begin_partition(struct verify *verify, const struct partition *partition)
{
    verify->begun = true;
    verify->first = verify->offset = partition->first_offset;
    verify->end = partition->next_offset;
    verify->merged = true; // nobody misses what is before its first segment
    verify->chosen = false;
}

static void go_on(struct spool *spool)
{
    struct verify *verify = &spool->verify;
    while (!verify->disk.under_way && !verify->result.done && spool->now_ms() < verify->until_ms) {
        const struct topic *topic = spool_find_topic_id(spool, verify->topic);
        if (!topic || spool->failed)
            return end(verify, topic ? spool->failed : ERROR_NOT_FOUND);
        if (verify->partition == topic->partition_count)
            return end(verify, ERROR_NONE);
        struct partition *partition =
            &spool->directory.partitions[topic->partitions[verify->partition]];
        if (!verify->begun)
            begin_partition(verify, partition);
        if (!verify->chosen && !choose(spool, partition)) {
            verify->partition++;
            verify->begun = false;
        } else if (!read_segment(spool, partition))
            return;
    }
}

enum error spool_verify(struct spool *spool, struct span name)
{
    struct verify *verify = &spool->verify;
    const struct topic *topic = spool_find_topic(spool, name);
    if (!topic)
        return ERROR_NOT_FOUND;
    if (verify->disk.under_way || (!verify->result.done && spool->now_ms() < verify->until_ms))
        return ERROR_EXISTS;
    *verify = (struct verify){.partition = 0};
    memcpy(verify->topic, topic->options.id, sizeof(verify->topic));
    for (uint32_t i = 0; i < topic->partition_count; i++)
        verify->result.size += spool->directory.partitions[topic->partitions[i]].size;
    return ERROR_NONE;
}

const struct spool_verification *spool_verification(struct spool *spool)
{
    spool->verify.until_ms = spool->now_ms() + PATIENCE_MS;
    go_on(spool);
    return &spool->verify.result;
}
