#include "storage/log/maintenance/verify.h"

#include <string.h>

#include "storage/log/maintenance/cleaner.h"

#define PATIENCE_MS 2000u // after somebody asked

static void tell(struct verify *verify, const struct rot *rot)
{
    struct store_verification *result = &verify->result;
    if (rot->next_offset <= verify->first)
        return; // gone anyway
    result->rot_count++;
    if (result->rots_listed < STORE_ROTS_MAX)
        result->rots[result->rots_listed++] = (struct store_rot){
            .partition = verify->partition,
            .size = rot->size,
            .first_offset = rot->first_offset,
            .next_offset = rot->next_offset,
        };
}

static void found(struct scan *scan, const struct rot *rot)
{
    tell(CONTAINER_OF(scan, struct verify, disk.scan), rot);
}

static void end(struct verify *verify, enum error error)
{
    verify->result.done = true;
    verify->result.error = error;
}

// The oldest segment with something behind what was looked at. What of it is only in memory yet is
// written now. False: all of the partition was looked at.
static bool choose(struct cleaner *cleaner, struct partition *partition)
{
    struct verify *verify = &cleaner->verify;
    const struct segment *segments = cleaner->directory->segments;
    if (verify->offset >= verify->end || partition->segment_count == 0)
        return false;
    uint32_t index = find_segment(cleaner->partitions, partition, verify->offset);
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
        run_close(cleaner->partitions, partition);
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

static void go_on(struct cleaner *cleaner);

static void range_read(struct device_operation *operation, enum error error)
{
    struct cleaner *cleaner = CONTAINER_OF(operation, struct cleaner, verify.disk.operation);
    struct verify *verify = &cleaner->verify;
    uint32_t before = verify->disk.scan.at;
    if (disk_scan_end(cleaner, &verify->disk, error))
        verify->result.checked += verify->disk.scan.at - before;
    go_on(cleaner);
}

// Reads the segment's next range. False: it has to wait for the disk, or for memory.
static bool read_segment(struct cleaner *cleaner, const struct partition *partition)
{
    struct verify *verify = &cleaner->verify;
    const struct segment *segment = &cleaner->directory->segments[verify->disk.segment];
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
        return disk_scan_begin(cleaner, &verify->disk, range_read);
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

static void go_on(struct cleaner *cleaner)
{
    struct verify *verify = &cleaner->verify;
    while (!verify->disk.under_way && !verify->result.done &&
           cleaner->journal->now_ms() < verify->until_ms) {
        const struct topic *topic = partitions_find_topic_id(cleaner->partitions, verify->topic);
        if (!topic || cleaner->journal->failed)
            return end(verify, topic ? cleaner->journal->failed : ERROR_NOT_FOUND);
        if (verify->partition == topic->partition_count)
            return end(verify, ERROR_NONE);
        struct partition *partition =
            &cleaner->directory->partitions[topic->partitions[verify->partition]];
        if (!verify->begun)
            begin_partition(verify, partition);
        if (!verify->chosen && !choose(cleaner, partition)) {
            verify->partition++;
            verify->begun = false;
        } else if (!read_segment(cleaner, partition))
            return;
    }
}

enum error cleaner_verify(struct cleaner *cleaner, struct span name)
{
    struct verify *verify = &cleaner->verify;
    const struct topic *topic = partitions_find_topic(cleaner->partitions, name);
    if (!topic)
        return ERROR_NOT_FOUND;
    if (verify->disk.under_way ||
        (!verify->result.done && cleaner->journal->now_ms() < verify->until_ms))
        return ERROR_EXISTS;
    *verify = (struct verify){.partition = 0};
    memcpy(verify->topic, topic->options.id, sizeof(verify->topic));
    for (uint32_t i = 0; i < topic->partition_count; i++)
        verify->result.size += cleaner->directory->partitions[topic->partitions[i]].size;
    return ERROR_NONE;
}

const struct store_verification *cleaner_verification(struct cleaner *cleaner)
{
    cleaner->verify.until_ms = cleaner->journal->now_ms() + PATIENCE_MS;
    go_on(cleaner);
    return &cleaner->verify.result;
}
