#include "storage/log/scrub.h"

#include "base/log.h"
#include "storage/log/spool_priv.h"

#define SEGMENTS_A_CALL 256u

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
    struct spool *spool = spool_of(scan, scrub.disk.scan);
    const struct partition *partition =
        spool->directory.segments[spool->scrub.disk.segment].partition;
    if (was_told(&spool->scrub, rot->at))
        return;
    spool->figures.scrub_rotten += rot->size;
    log_error("log: corrupt records found on the disk: restore them from another copy",
              LOG_STRING("topic", partition->topic->name), LOG_UINT("partition", partition->index),
              LOG_UINT("first_offset", rot->first_offset),
              LOG_UINT("next_offset", rot->next_offset), LOG_UINT("bytes", rot->size));
}

static void range_read(struct device_operation *operation, enum error error)
{
    struct spool *spool = spool_of(operation, scrub.disk.operation);
    struct disk_scan *disk = &spool->scrub.disk;
    if (disk_scan_end(spool, disk, error))
        spool->figures.scrubbed += disk->size;
}

// Whether all of a segment is on the disk, and stays as it is.
static bool is_closed(const struct spool *spool, uint32_t number)
{
    const struct segment *segment = &spool->directory.segments[number];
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
static bool find_next(struct spool *spool)
{
    struct scrub *scrub = &spool->scrub;
    const struct directory *directory = &spool->directory;
    const struct segment *segment = &directory->segments[scrub->disk.segment];
    if (scrub->disk.mark != 0 && segment->mark == scrub->disk.mark &&
        scrub->disk.scan.at < scrub->disk.scan.used)
        return true;
    scrub->disk.mark = 0;
    for (uint32_t i = 0; i < SEGMENTS_A_CALL; i++) {
        scrub->disk.segment = (scrub->disk.segment + 1) % directory->segment_count;
        if (!is_closed(spool, scrub->disk.segment))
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

void spool_scrub(struct spool *spool, uint64_t now_ms)
{
    struct scrub *scrub = &spool->scrub;
    if (scrub->rate == 0 || scrub->disk.under_way || spool->failed || now_ms < scrub->ready_ms ||
        !find_next(spool))
        return;
    if (disk_scan_begin(spool, &scrub->disk, range_read))
        scrub->ready_ms = now_ms + (uint64_t)scrub->disk.size * 1000 / scrub->rate;
}
