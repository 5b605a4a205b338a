// Retention: a partition's oldest segments go, one as a whole, when all that is in one was deleted
// or is older than the topic keeps it, or when the partition has more than it may without it.
#include "storage/log/spool_priv.h"

#define PARTITIONS_A_CALL 16384u // less than a millisecond
#define DROPS_PER_CALL    32u    // each looks at all partitions

static bool has_expired(const struct spool *spool, const struct partition *partition,
                        uint64_t time_ms, uint64_t now_ms)
{
    const struct entry_topic *options = &partition->topic->options;
    now_ms = spool_aging_time_ms(spool, now_ms, options->retention_ms);
    return (!options->compacted || options->expires) && time_ms < now_ms &&
           now_ms - time_ms > options->retention_ms;
}

bool retention_is_due(const struct spool *spool, const struct partition *partition, uint64_t now_ms)
{
    const struct segment *oldest = &spool->directory.segments[partition_segment(partition, 0)];
    const struct entry_topic *options = &partition->topic->options;
    bool is_newest = partition->segment_count == 1;
    if (options->compacted && !options->expires)
        return false; // the last record of a key is kept for ever
    if (has_expired(spool, partition, oldest->newest_ms, now_ms))
        return true;
    return !is_newest && partition->size - oldest->used >= options->retention_bytes;
}

static bool is_old(const struct spool *spool, const struct partition *partition, uint64_t now_ms)
{
    const struct segment *oldest = &spool->directory.segments[partition_segment(partition, 0)];
    if (oldest->used > 0 && oldest->next_offset <= partition->first_offset)
        return true; // somebody deleted all of it
    return !segment_is_held(oldest) && retention_is_due(spool, partition, now_ms);
}

// What is in memory of the oldest segment is forgotten. False: some of it is still to be written.
static bool leave_memory(struct spool *spool, struct partition *partition)
{
    uint32_t number = partition_segment(partition, 0);
    struct extent *extent;
    while ((extent = partition->oldest) && extent->segment == number) {
        if (extent->uses > extent->readers) {
            settle_all(spool);
            return false;
        }
        partition_forget(extent);
    }
    return true;
}

// Returns false if the segment cannot be freed yet.
static bool free_oldest(struct spool *spool, struct partition *partition)
{
    if (!journal_fits(spool, sizeof(struct entry_segment_free)) || !leave_memory(spool, partition))
        return false;
    struct entry_segment_free entry = {
        .entry = {.size = sizeof(entry), .type = ENTRY_SEGMENT_FREE},
        .segment = partition_segment(partition, 0),
    };
    if (partition->segment_count == 1)
        index_forget(spool, partition);
    enum error error = journal_change(spool, &entry.entry, NULL, 0);
    CHECK(!error);
    // A power cut must not bring back aborted batches whose ranges are forgotten by then.
    journal_group(spool)->lasting |= spool->aborted.count > 0;
    return true;
}

// Returns the largest partition that may drop a segment. There must be one.
static struct partition *find_victim(const struct directory *directory)
{
    struct partition *largest = NULL;
    for (uint32_t i = 0, seen = 0; seen < directory->partition_count; i++) {
        struct partition *partition = &directory->partitions[i];
        seen += partition->topic != NULL;
        if (partition->droppable_count > 0 &&
            (!largest || partition->segment_count > largest->segment_count))
            largest = partition;
    }
    CHECK(largest);
    return largest;
}

static void drop_oldest(struct spool *spool)
{
    for (uint32_t i = 0; i < DROPS_PER_CALL && spool_awaits_retention(spool); i++) {
        struct partition *victim = find_victim(&spool->directory);
        uint64_t size = victim->size;
        if (!free_oldest(spool, victim))
            return;
        spool->figures.dropped += size - victim->size;
    }
    spool->free_wanted = 0;
}

// A partition that has no space to roll notes where its segment would have ended. When the records
// before that offset have expired, it moves its first offset there.
static void expire_without_roll(struct spool *spool, struct partition *partition, uint64_t now_ms)
{
    if (partition->expiry_offset > partition->first_offset &&
        has_expired(spool, partition, partition->expiry_ms, now_ms) &&
        !partition_is_held_before(partition, partition->expiry_offset))
        spool_forget_before(spool, partition, partition->expiry_offset,
                            NULL); // or at the next call
    if (partition->expiry_offset > partition->first_offset || !partition->is_roll_due)
        return;
    partition->expiry_offset = partition->next_offset;
    partition->expiry_ms = 0;
    for (uint32_t i = 0; i < partition->segment_count; i++) {
        const struct segment *segment = &spool->directory.segments[partition_segment(partition, i)];
        partition->expiry_ms = MAX(partition->expiry_ms, segment->newest_ms);
    }
}

static void retain(struct spool *spool, struct partition *partition, uint64_t now_ms)
{
    while (partition->segment_count > 0 && is_old(spool, partition, now_ms) &&
           free_oldest(spool, partition))
        ;
    // max.compaction.lag.ms also holds for a partition that gets no more records.
    roll_if_due(spool, partition, topic_limits_lag(partition->topic) ? now_ms : 0);
    expire_without_roll(spool, partition, now_ms);
}

void spool_retain(struct spool *spool, uint64_t now_ms)
{
    struct directory *directory = &spool->directory;
    indexes_sweep(spool, now_ms);
    for (uint32_t i = 0; i < PARTITIONS_A_CALL && !spool->failed; i++) {
        struct partition *partition = &directory->partitions[spool->retained];
        spool->retained = (spool->retained + 1) % directory->partition_max;
        if (partition->topic)
            retain(spool, partition, now_ms);
        if (spool->retained == 0)
            break;
    }
    drop_oldest(spool);
    // Consumers that took what was lent to them, and a new file that has grown, tell nobody.
    waiters_call(&spool->wanting_room, ERROR_NONE);
}

void spool_hold(struct spool *spool, struct partition *partition, uint64_t offset)
{
    if (partition->held_end == 0 || offset < partition->held_end)
        partition->held_end = offset + 1;
    directory_recount(&spool->directory, partition);
}

void spool_release_hold(struct spool *spool, struct partition *partition)
{
    partition->held_end = 0;
    directory_recount(&spool->directory, partition);
}
