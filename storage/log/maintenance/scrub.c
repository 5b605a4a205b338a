#include "storage/log/maintenance/scrub.h"

#include "base/log.h"
#include "storage/log/maintenance/cleaner.h"

#define SEGMENTS_A_CALL 256u

bool disk_scan_begin(struct cleaner *cleaner, struct disk_scan *disk,
                     void (*done)(struct device_operation *operation, enum error error))
{
    const struct scan *scan = &disk->scan;
    uint32_t from = scan->at / DEVICE_BLOCK * DEVICE_BLOCK;
    uint64_t left = round_up_u64(scan->used - from, DEVICE_BLOCK);
    uint8_t *memory;
    disk->size = scan->size < left ? scan->size : (uint32_t)left;
    disk->extent = partitions_reserve(cleaner->partitions, disk->size, &memory);
    if (!disk->extent)
        return false;
    disk->operation.done = done;
    disk->under_way = true;
    cleaner->directory->segments[disk->segment].busy++;
    device_read(cleaner->journal->device,
                segment_offset(&cleaner->journal->layout, disk->segment) + from, memory, disk->size,
                &disk->operation);
    return true;
}

bool disk_scan_end(struct cleaner *cleaner, struct disk_scan *disk, enum error error)
{
    struct segment *segment = &cleaner->directory->segments[disk->segment];
    uint8_t *memory = extent_memory(&cleaner->partitions->arena, disk->extent);
    bool same = segment->mark == disk->mark;
    segment->busy--;
    disk->under_way = false;
    if (error) // of old records: the new ones have nothing to do with it
        scan_unreadable(memory, disk->size);
    if (same)
        scan_range(&disk->scan, span_of(memory, disk->size));
    extent_release(disk->extent);
    return same;
}

static bool was_told(struct scrub *scrub, uint32_t at)
{
    for (uint32_t i = 0; i < SCRUB_PLACES; i++)
        if (scrub->told[i].mark == scrub->disk.mark && scrub->told[i].at == at)
            return true;
    scrub->told[scrub->told_next].mark = scrub->disk.mark;
    scrub->told[scrub->told_next].at = at;
    scrub->told_next = (scrub->told_next + 1) % SCRUB_PLACES;
    return false;
}

static void tell(struct scan *scan, const struct rot *rot)
{
    struct cleaner *cleaner = CONTAINER_OF(scan, struct cleaner, scrub.disk.scan);
    const struct partition *partition =
        cleaner->directory->segments[cleaner->scrub.disk.segment].partition;
    if (was_told(&cleaner->scrub, rot->at))
        return;
    cleaner->journal->figures.scrub_rotten += rot->size;
    log_error("log: corrupt records found on the disk: restore them from another copy",
              LOG_STRING("topic", partition->topic->name), LOG_UINT("partition", partition->index),
              LOG_UINT("first_offset", rot->first_offset),
              LOG_UINT("next_offset", rot->next_offset), LOG_UINT("bytes", rot->size));
}

static void range_read(struct device_operation *operation, enum error error)
{
    struct cleaner *cleaner = CONTAINER_OF(operation, struct cleaner, scrub.disk.operation);
    struct disk_scan *disk = &cleaner->scrub.disk;
    if (disk_scan_end(cleaner, disk, error))
        cleaner->journal->figures.scrubbed += disk->size;
}

// Whether all of a segment is on the disk, and stays as it is.
static bool is_closed(const struct cleaner *cleaner, uint32_t number)
{
    const struct segment *segment = &cleaner->directory->segments[number];
    const struct partition *partition = segment->partition;
    if (!partition || segment->mark == 0 || segment->used == 0 ||
        partition_segment(partition, partition->segment_count - 1) == number)
        return false;
    for (const struct extent *extent = partition->oldest; extent; extent = extent->newer)
        if (extent->segment == number && extent->uses > extent->readers)
            return false;
    return true;
}

// Stays in its segment until its end, then finds the next one that is closed.
static bool find_next(struct cleaner *cleaner)
{
    struct scrub *scrub = &cleaner->scrub;
    const struct directory *directory = cleaner->directory;
    const struct segment *segment = &directory->segments[scrub->disk.segment];
    if (scrub->disk.mark != 0 && segment->mark == scrub->disk.mark &&
        scrub->disk.scan.at < scrub->disk.scan.used)
        return true;
    scrub->disk.mark = 0;
    for (uint32_t i = 0; i < SEGMENTS_A_CALL; i++) {
        scrub->disk.segment = (scrub->disk.segment + 1) % directory->segment_count;
        if (!is_closed(cleaner, scrub->disk.segment))
            continue;
        segment = &directory->segments[scrub->disk.segment];
        scrub->disk.mark = segment->mark;
        scrub->disk.scan =
            scan_segment(segment->used, segment->first_offset, segment->next_offset, tell);
        scrub->disk.scan.whole = !segment->merged;
        return true;
    }
    return false;
}

void cleaner_scrub(struct cleaner *cleaner, uint64_t now_ms)
{
    struct scrub *scrub = &cleaner->scrub;
    if (scrub->rate == 0 || scrub->disk.under_way || cleaner->journal->failed ||
        now_ms < scrub->ready_ms || !find_next(cleaner))
        return;
    if (disk_scan_begin(cleaner, &scrub->disk, range_read))
        scrub->ready_ms = now_ms + (uint64_t)scrub->disk.size * 1000 / scrub->rate;
}
