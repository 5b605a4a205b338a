// Where everything lies on a device: decided when the log is formatted, extended when it grows.
#include <string.h>

#include "base/hash/crc32c.h"
#include "base/hash/random.h"
#include "storage/log/format/format.h"

#define JOURNAL_SIZE_MIN        (512u << 10)
#define JOURNAL_SIZE_MAX        FORMAT_JOURNAL_SIZE_MAX
#define SEGMENT_SIZE_MIN        (2u << 20)
#define SEGMENT_SIZE_ENOUGH     (64u << 20)
#define PARTITIONS_MIN          256u
#define SETTINGS_SHARE          128ull // bytes of a snapshot, for each topic on average
#define PRODUCER_SHARE          16384u // bytes of the device, for each: 1.3 % of it at most
#define PRODUCERS_PER_PARTITION 2u     // at least
#define PRODUCERS_MAX           (PRODUCERS_PER_PARTITION * FORMAT_PARTITIONS_MAX)

static uint64_t power_of_two(uint64_t wanted, uint64_t least, uint64_t most)
{
    uint64_t size = least;
    while (size < wanted && size < most)
        size *= 2;
    return size;
}

// A batch lies in one segment, and leaves what is too short for it: few large segments waste little
// by that. Each partition has one at least: many small ones are enough for many partitions.
static uint64_t segment_size(uint64_t size)
{
    uint64_t least = power_of_two(size / 2048, SEGMENT_SIZE_MIN, SEGMENT_SIZE_ENOUGH);
    return power_of_two(size / 16384, least, UINT32_MAX / 2);
}

// Returns the bytes of a snapshot with all entries except those of topics.
static uint64_t snapshot_without_topics(uint64_t partitions, uint64_t segments, uint64_t producers)
{
    return sizeof(struct frame) + partitions * sizeof(struct entry_partition) +
           segments * sizeof(struct entry_segment) + producers * sizeof(struct entry_producer);
}

static uint64_t snapshot_size(uint64_t partitions, uint64_t segments, uint64_t producers)
{
    uint64_t topic = sizeof(struct entry_topic) + round_up_u64(FORMAT_NAME_SIZE, 8);
    return round_up_u64(snapshot_without_topics(partitions, segments, producers) +
                            partitions * topic,
                        DEVICE_BLOCK);
}

uint64_t layout_topic_bytes(const struct superblock *layout)
{
    return layout->snapshot_size - snapshot_without_topics(layout->partition_max,
                                                           layout->segment_count,
                                                           layout->producer_max);
}

// As many as may write at once: who is forgotten while it sends a batch again has that twice.
static uint32_t producers(uint64_t size, uint32_t partitions)
{
    uint64_t wanted = size / PRODUCER_SHARE, least = PRODUCERS_PER_PARTITION * partitions;
    if (wanted > PRODUCERS_MAX)
        wanted = PRODUCERS_MAX;
    return (uint32_t)(wanted > least ? wanted : least);
}

// Sets the limits, and the size of a snapshot that reaches them. Nothing gets smaller.
static void set_limits(struct superblock *layout, uint64_t size, uint64_t segments)
{
    uint64_t partitions = segments > PARTITIONS_MIN ? segments : PARTITIONS_MIN;
    if (layout->partition_max < partitions)
        layout->partition_max = (uint32_t)partitions;
    if (layout->producer_max < producers(size, layout->partition_max))
        layout->producer_max = producers(size, layout->partition_max);
    uint64_t snapshot = snapshot_size(layout->partition_max, segments, layout->producer_max) +
                        round_up_u64(layout->partition_max * SETTINGS_SHARE, DEVICE_BLOCK);
    if (layout->snapshot_size < snapshot)
        layout->snapshot_size = snapshot;
}

// Places the snapshots between the journal and the segments.
static void set_first_offsets(struct superblock *layout)
{
    layout->snapshots_at = journal_offset(layout) + layout->journal_size;
    layout->segments_at = snapshot_offset(layout, 2);
}

enum error layout_make(uint64_t size, uint64_t journal, uint64_t segment, struct superblock *layout)
{
    *layout = (struct superblock){
        .magic = FORMAT_SUPERBLOCK,
        .version = FORMAT_VERSION,
        .journal_size =
            journal ? journal : power_of_two(size / 16, JOURNAL_SIZE_MIN, JOURNAL_SIZE_MAX),
        .segment_size = segment ? segment : segment_size(size),
    };
    random_os_bytes(&layout->name, sizeof(layout->name));
    uint64_t segments = size / layout->segment_size;
    if (segments > FORMAT_SEGMENTS_MAX)
        segments = FORMAT_SEGMENTS_MAX;
    set_limits(layout, size, segments);
    set_first_offsets(layout);
    uint64_t before = segment_offset(layout, 0);
    if (before >= size || (size - before) / layout->segment_size == 0)
        return ERROR_TOO_LARGE;
    uint64_t fit = (size - before) / layout->segment_size;
    layout->segment_count = (uint32_t)(fit < segments ? fit : segments);
    layout_seal(layout);
    return ERROR_NONE;
}

uint32_t layout_snapshot_segments(const struct superblock *layout, uint32_t *first)
{
    *first = 0;
    if (layout->snapshots_at < layout->segments_at)
        return 0;
    *first = (uint32_t)((layout->snapshots_at - layout->segments_at) / layout->segment_size);
    return (uint32_t)(round_up_u64(2 * layout->snapshot_size, layout->segment_size) /
                      layout->segment_size);
}

// The snapshots go to the first new segments. The old layout stays intact until the superblocks are
// rewritten; after that, segments that held the old snapshots are free.
bool layout_grow(struct superblock *layout, uint64_t size)
{
    struct superblock grown = *layout;
    uint64_t segments = (size - layout->segments_at) / layout->segment_size;
    uint32_t first;
    if (segments > FORMAT_SEGMENTS_MAX)
        segments = FORMAT_SEGMENTS_MAX;
    set_limits(&grown, size, segments);
    grown.snapshots_at = layout_end(layout);
    grown.segment_count = (uint32_t)segments;
    if (segments <= layout->segment_count + layout_snapshot_segments(&grown, &first))
        return false;
    layout_seal(&grown);
    *layout = grown;
    return true;
}

uint64_t layout_end(const struct superblock *layout)
{
    return segment_offset(layout, layout->segment_count);
}

static uint32_t head_sum(const struct superblock *layout)
{
    struct superblock copy = *layout;
    copy.sum = 0;
    return crc32c(0, span_of(&copy, offsetof(struct superblock, snapshots_at)));
}

static uint32_t offsets_sum(const struct superblock *layout)
{
    size_t at = offsetof(struct superblock, snapshots_at);
    return crc32c(0, span_of((const uint8_t *)layout + at, sizeof(*layout) - at));
}

void layout_seal(struct superblock *layout)
{
    layout->offsets_sum = offsets_sum(layout);
    layout->sum = head_sum(layout);
}

// Nobody made it who did not mean to; but what it says is memory that is taken and blocks that are
// read.
static bool sizes_hold(const struct superblock *layout)
{
    uint64_t snapshot_min =
        snapshot_size(layout->partition_max, layout->segment_count, layout->producer_max);
    uint64_t snapshot_max =
        snapshot_size(FORMAT_PARTITIONS_MAX, FORMAT_SEGMENTS_MAX, PRODUCERS_MAX) +
        FORMAT_PARTITIONS_MAX * SETTINGS_SHARE;
    return layout->segment_count > 0 && layout->segment_count <= FORMAT_SEGMENTS_MAX &&
           layout->partition_max > 0 && layout->partition_max <= FORMAT_PARTITIONS_MAX &&
           layout->producer_max > 0 && layout->producer_max <= PRODUCERS_MAX &&
           layout->journal_size >= JOURNAL_SIZE_MIN && layout->journal_size <= JOURNAL_SIZE_MAX &&
           layout->segment_size >= 2 * DEVICE_BLOCK && layout->segment_size <= UINT32_MAX &&
           layout->snapshot_size >= snapshot_min && layout->snapshot_size <= snapshot_max &&
           (layout->journal_size | layout->segment_size | layout->snapshot_size) % DEVICE_BLOCK ==
               0;
}

static bool offsets_hold(const struct superblock *layout)
{
    uint64_t journal_end = journal_offset(layout) + layout->journal_size;
    if (layout->segments_at < journal_end || layout->segments_at > UINT32_MAX ||
        layout->segments_at % DEVICE_BLOCK != 0 || layout->snapshots_at > layout_end(layout))
        return false;
    if (layout->snapshots_at < layout->segments_at)
        return layout->snapshots_at == journal_end &&
               snapshot_offset(layout, 2) <= layout->segments_at;
    return (layout->snapshots_at - layout->segments_at) % layout->segment_size == 0 &&
           snapshot_offset(layout, 2) <= layout_end(layout);
}

bool layout_is_any(const struct superblock *layout)
{
    static const char magic[8] = FORMAT_SUPERBLOCK;
    return memcmp(layout->magic, magic, sizeof(magic)) == 0 && layout->sum == head_sum(layout);
}

bool layout_is_supported(const struct superblock *layout)
{
    return layout->version >= FORMAT_VERSION_MIN && layout->version <= FORMAT_VERSION_MAX;
}

bool layout_load(struct superblock *layout)
{
    if (!layout_is_any(layout) || !layout_is_supported(layout) || !sizes_hold(layout))
        return false;
    if (layout->version == 3) {
        layout->version = FORMAT_VERSION;
        set_first_offsets(layout);
        layout_seal(layout);
    }
    return layout->offsets_sum == offsets_sum(layout) && offsets_hold(layout);
}
