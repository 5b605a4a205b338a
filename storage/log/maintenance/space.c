// Space accounting: how many topics and partitions fit, and who may take a free segment.
//
// Producers cannot take the last free segments. One is reserved for compaction, which needs it to
// free others. A few more are reserved for consumer group offsets, so that consumers can work off
// a full log. Open transactions reserve what they need to end: space for their markers, and for
// their records in the offsets topic.
//
// A compacted partition can borrow a reserved segment for tombstones. Compaction then packs the
// partition, which returns the segment unless the tombstones take more space than they have freed.
// It has to wait for a transaction, so each partition also keeps some space of its own.
//
// Segments that may be dropped count as available. They are dropped as others are taken, a little
// ahead, because a freed segment is reusable only after two flushes.
#include "base/log.h"
#include "base/os/clock.h"
#include "storage/log/maintenance/cleaner.h"

#define COMPACTION_SEGMENTS  1u
#define OFFSETS_SEGMENTS_MIN 3u  // a compacted one, a full one, and the one that is appended to
#define OFFSETS_SHARE        64u // the offsets topic is guaranteed 1/64 of the segments
#define OFFSETS_SPARES       2u  // one to append to, and one in case compaction frees none
#define GROUPS_SHARE         4u  // transactions leave 1/4 of a segment for new offsets
#define EARLY_ROLL_SHARE     8u  // closing the offsets topic's segment is worth it when 1/8 is used
#define ROLL_SEGMENTS        1u  // a partition takes a new segment before it frees an old one
#define SHORT_SHARE          16u // space is short when producers have less than 1/16 left
#define TOMBSTONE_SHARE      16u // of its newest segment, which a partition keeps in a full log
#define TOMBSTONE_SEGMENTS   2u  // one partition may be unable to return its own

// A small log accepts this many partitions even though not all of them can hold data at once, so
// that applications which create many mostly empty partitions can be tried on it.
#define PARTITION_LIMIT_MIN 64u

static const struct span offsets_name = {(const uint8_t *)STORE_OFFSETS_TOPIC,
                                         sizeof(STORE_OFFSETS_TOPIC) - 1};

static uint32_t minus(uint32_t from, uint32_t amount)
{
    return from > amount ? from - amount : 0;
}

static uint32_t offsets_quota(const struct directory *directory)
{
    uint32_t share = directory->usable_count / OFFSETS_SHARE;
    return MAX(share, OFFSETS_SEGMENTS_MIN);
}

uint32_t space_free(const struct cleaner *cleaner)
{
    const struct compaction *compaction = &cleaner->compaction;
    bool borrowed = compaction->partition && compaction->merge.segment != SEGMENT_NONE;
    return cleaner->directory->free_count + borrowed;
}

// Returns how many segments the offsets topic needs to take `more_bytes` and the reserved bytes,
// and to be compacted for ever after. It assumes that no record is obsolete.
static uint32_t offsets_need(const struct cleaner *cleaner, const struct partition *offsets,
                             uint64_t more_bytes)
{
    const struct directory *directory = cleaner->directory;
    uint64_t bytes = cleaner->reserved_bytes + more_bytes;
    if (bytes + (offsets ? offsets->size : 0) <= segment_room(directory))
        return OFFSETS_SEGMENTS_MIN;
    return (offsets ? offsets->segment_count : 0) + OFFSETS_SPARES +
           directory_segments_for(directory, bytes,
                                  offsets ? directory_tail(directory, offsets) : 0);
}

// Returns the number of free segments that the offsets topic may take.
static uint32_t offsets_available(const struct cleaner *cleaner)
{
    return minus(space_free(cleaner), COMPACTION_SEGMENTS + cleaner->directory->spare_count);
}

// The newest segment is never compacted, so a compacted partition needs a second one.
static uint64_t segments_needed(bool compacted, uint64_t partitions)
{
    return compacted ? 2 * partitions : partitions;
}

static uint32_t segments_for_partitions(const struct directory *directory)
{
    return minus(directory->usable_count,
                 COMPACTION_SEGMENTS + ROLL_SEGMENTS + offsets_quota(directory));
}

// Returns the number of segments that the partitions of ordinary topics need.
static uint32_t segments_promised(const struct cleaner *cleaner)
{
    const struct directory *directory = cleaner->directory;
    const struct topic *offsets = directory_find(directory, offsets_name);
    uint64_t all = directory->partition_count + directory->compacted_count;
    if (offsets)
        all -= segments_needed(offsets->options.compacted, offsets->partition_count);
    return (uint32_t)all;
}

static uint32_t tombstone_reserve(const struct directory *directory,
                                  const struct partition *offsets)
{
    return MIN(minus(directory->compacted_count, offsets != NULL), TOMBSTONE_SEGMENTS);
}

bool space_may_borrow(const struct cleaner *cleaner, const struct partition *partition)
{
    return partition->topic->options.compacted && partition->segment_count > 0 &&
           partition != offsets_partition(cleaner->partitions);
}

// Returns the number of free segments that a partition must leave. Up to half of the offsets
// topic's quota also serves as the reserve for tombstones.
static uint32_t reserved_from(const struct cleaner *cleaner, const struct partition *partition)
{
    const struct directory *directory = cleaner->directory;
    const struct partition *offsets = offsets_partition(cleaner->partitions);
    uint32_t always = COMPACTION_SEGMENTS + directory->spare_count;
    if (offsets && partition == offsets)
        return always;
    uint32_t quota = offsets_quota(directory), need = offsets_need(cleaner, offsets, 0);
    uint32_t count = offsets ? offsets->segment_count : 0;
    uint32_t kept = minus(MAX(need, quota / 2), count);
    if (partition && space_may_borrow(cleaner, partition))
        return always + kept;
    return always + MAX(kept + tombstone_reserve(directory, offsets), minus(quota, count));
}

static uint32_t share_of(const struct cleaner *cleaner, const struct partition *partition,
                         uint32_t count)
{
    return minus(count, reserved_from(cleaner, partition)) +
           (partition ? partition->spare_count : 0);
}

uint32_t space_available(const struct cleaner *cleaner, const struct partition *partition)
{
    return share_of(cleaner, partition, space_free(cleaner) + cleaner->directory->droppable_count);
}

uint32_t space_takeable(const struct cleaner *cleaner, const struct partition *partition)
{
    return share_of(cleaner, partition, space_free(cleaner));
}

bool space_demand(struct cleaner *cleaner)
{
    cleaner->free_wanted = cleaner->directory->droppable_count > 0 ? space_free(cleaner) + 1 : 0;
    return cleaner->free_wanted > 0;
}

enum error space_refuse(struct cleaner *cleaner, const struct partition *partition)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    if (space_demand(cleaner) || compaction_demand(cleaner, partition))
        return ERROR_FULL;
    cleaner->journal->figures.refused++;
    log_limited(&limit, LOG_ERROR, "the log is full: records are refused",
                LOG_STRING("remedy", "lower retention.ms or retention.bytes, delete topics or "
                                     "records, run weirctl topic alter NAME --when-full "
                                     "drop-oldest, or increase log.size and restart"));
    return ERROR_NO_SPACE;
}

bool cleaner_awaits_retention(const struct cleaner *cleaner)
{
    const struct directory *directory = cleaner->directory;
    if (directory->droppable_count == 0 || cleaner->journal->failed)
        return false;
    uint64_t ahead = MIN(directory->usable_count / SHORT_SHARE,
                         cleaner->journal->layout.journal_size / directory->segment_size);
    return space_takeable(cleaner, NULL) <= ahead || space_free(cleaner) < cleaner->free_wanted;
}

bool space_is_for_tombstones(const struct cleaner *cleaner, const struct partition *partition,
                             uint32_t size)
{
    if (!space_may_borrow(cleaner, partition))
        return false;
    const struct directory *directory = cleaner->directory;
    bool is_at_end =
        size + segment_room(directory) / TOMBSTONE_SHARE > directory_tail(directory, partition);
    return (is_at_end || directory_newest(directory, partition)->borrowed) &&
           space_free(cleaner) + partition->spare_count < reserved_from(cleaner, NULL) + is_at_end;
}

bool space_fits_batch(const struct cleaner *cleaner, const struct partition *partition,
                      uint32_t size)
{
    const struct directory *directory = cleaner->directory;
    uint32_t tail = directory_tail(directory, partition);
    uint32_t whole = (uint32_t)round_up_u64(size, DEVICE_BLOCK), taken = whole > tail;
    uint32_t needed = taken + directory_segments_for(
                                  directory, (uint64_t)partition->marker_count * MARKER_RESERVE,
                                  (taken ? segment_room(directory) : tail) - whole);
    return needed == 0 || needed <= space_takeable(cleaner, partition);
}

bool isolation_reserve_marker(struct cleaner *cleaner, struct partition *partition)
{
    if (!space_fits_batch(cleaner, partition, MARKER_RESERVE))
        return false;
    directory_set_markers(cleaner->directory, partition, partition->marker_count + 1);
    return true;
}

// The offsets topic's need may have grown since the reservation, so only its quota has priority.
bool isolation_restore_marker(struct cleaner *cleaner, struct partition *partition)
{
    const struct partition *offsets = offsets_partition(cleaner->partitions);
    struct directory *directory = cleaner->directory;
    uint32_t before = partition->spare_count;
    uint32_t available =
        minus(offsets_available(cleaner),
              minus(offsets_quota(directory), offsets ? offsets->segment_count : 0));
    directory_set_markers(directory, partition, partition->marker_count + 1);
    if (partition->spare_count - before <= available)
        return true;
    isolation_release_marker(cleaner, partition);
    return false;
}

void isolation_release_marker(struct cleaner *cleaner, struct partition *partition)
{
    CHECK(partition->marker_count > 0);
    directory_set_markers(cleaner->directory, partition, partition->marker_count - 1);
}

bool isolation_reserve_records(struct cleaner *cleaner, uint64_t bytes)
{
    const struct directory *directory = cleaner->directory;
    struct partition *offsets = offsets_partition(cleaner->partitions);
    uint32_t room = segment_room(directory), count = offsets ? offsets->segment_count : 0;
    if (offsets_need(cleaner, offsets, bytes + room / GROUPS_SHARE) <=
        count + offsets_available(cleaner)) {
        cleaner->reserved_bytes += bytes;
        return true;
    }
    space_demand(cleaner);
    // Compaction finds the obsolete records only in closed segments.
    if (count > 0 && offsets_available(cleaner) > 0 && !compaction_is_pending(cleaner, offsets) &&
        room - directory_tail(directory, offsets) >= room / EARLY_ROLL_SHARE &&
        journal_fits(cleaner->journal, sizeof(struct entry_segment)))
        partition_roll(cleaner, offsets);
    return false;
}

void isolation_release_records(struct cleaner *cleaner, uint64_t bytes)
{
    CHECK(cleaner->reserved_bytes >= bytes);
    cleaner->reserved_bytes -= bytes;
}

struct store_space space_usage(const struct cleaner *cleaner)
{
    const struct directory *directory = cleaner->directory;
    uint64_t size = directory->segment_size;
    uint32_t count = minus(directory->usable_count, COMPACTION_SEGMENTS + offsets_quota(directory));
    return (struct store_space){
        .bytes = count * size,
        .used_bytes = (count - space_available(cleaner, NULL)) * size,
        .commit = cleaner->journal->device->commit,
    };
}

bool space_is_short(const struct cleaner *cleaner)
{
    return space_available(cleaner, NULL) <= cleaner->directory->usable_count / SHORT_SHARE;
}

bool space_allows_early_roll(const struct cleaner *cleaner)
{
    const struct directory *directory = cleaner->directory;
    uint32_t without_segment = directory->partition_count - directory->populated_count;
    return space_available(cleaner, NULL) > without_segment + directory->usable_count / 4;
}

struct store_limits space_limits(const struct cleaner *cleaner)
{
    const struct directory *directory = cleaner->directory;
    uint32_t batch = segment_room(directory), limit = segments_for_partitions(directory);
    if (limit < PARTITION_LIMIT_MIN)
        limit = PARTITION_LIMIT_MIN;
    if (limit >= directory->partition_max)
        limit = directory->partition_max - 1; // one is for the offsets topic
    return (struct store_limits){
        .batch_size_max = batch < largest_region(cleaner->partitions)
                              ? batch
                              : (uint32_t)largest_region(cleaner->partitions),
        .segment_size = directory->segment_size,
        .partitions_max = limit,
        .partitions_free = minus(limit, segments_promised(cleaner)),
    };
}

// Returns by how much the partitions' need for segments grows if `topic` gets these options.
static uint64_t segments_added(const struct topic *topic, const struct store_topic *options)
{
    uint64_t before = topic ? segments_needed(topic->options.compacted, topic->partition_count) : 0;
    uint64_t after = segments_needed(options->compacted, options->partitions);
    return after > before ? after - before : 0;
}

static enum error check_partitions(const struct cleaner *cleaner, const struct topic *topic,
                                   const struct store_topic *options, char *why)
{
    const struct directory *directory = cleaner->directory;
    struct store_limits limits = space_limits(cleaner);
    uint32_t more = minus(options->partitions, topic ? topic->partition_count : 0);
    uint32_t at_once = (uint32_t)((cleaner->journal->groups[0].room - sizeof(struct frame) -
                                   TOPIC_ENTRIES_SIZE_MAX) /
                                  sizeof(struct entry_partition));
    if (more > directory->partition_max - directory->partition_count ||
        (!span_equal(options->name, offsets_name) &&
         segments_added(topic, options) > limits.partitions_free))
        return error_explain(why, ERRBUF_SIZE, ERROR_NO_SPACE,
                             "partition limit reached: the log has space for %u more of at most %u "
                             "partitions (a compacted partition counts as two); delete topics or "
                             "increase log.size",
                             limits.partitions_free, limits.partitions_max);
    if (more > at_once)
        return error_explain(why, ERRBUF_SIZE, ERROR_NO_SPACE,
                             "one request can add at most %u partitions to a topic", at_once);
    return ERROR_NONE;
}

enum error space_check_topic(const struct cleaner *cleaner, const struct store_topic *options,
                             char *why)
{
    const struct directory *directory = cleaner->directory;
    const struct topic *topic = directory_find(directory, options->name);
    if (options->settings.size > STORE_SETTINGS_MAX)
        return error_explain(why, ERRBUF_SIZE, ERROR_INVALID,
                             "topic settings are longer than %u bytes", STORE_SETTINGS_MAX);
    enum error error = check_partitions(cleaner, topic, options, why);
    if (error)
        return error;
    uint64_t before = topic ? topic_described_size(topic) : 0, after = topic_entries_size(options);
    uint64_t kept = span_equal(options->name, offsets_name) ? 0 : TOPIC_ENTRIES_SIZE_MAX;
    if (after > before && directory->topic_bytes + after - before + kept >
                              layout_topic_bytes(&cleaner->journal->layout))
        return error_explain(why, ERRBUF_SIZE, ERROR_NO_SPACE,
                             "no space left for topic names and settings; delete topics or "
                             "increase log.size");
    return ERROR_NONE;
}

void space_warn_if_overcommitted(const struct cleaner *cleaner)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    uint32_t needed = segments_promised(cleaner),
             usable = segments_for_partitions(cleaner->directory);
    if (needed > usable)
        log_limited(&limit, LOG_WARNING,
                    "log: more partitions than segments: not all of them can hold records",
                    LOG_UINT("segments_needed", needed), LOG_UINT("segments", usable),
                    LOG_STRING("remedy", "increase log.size and restart"));
}
