// Retention: a partition's oldest segments go, one as a whole, when all that is in one was deleted
// or is older than the topic keeps it, or when the partition has more than it may without it.
#include "storage/log/spool_priv.h"

#define PARTITIONS_A_CALL 16384u // less than a millisecond
#define DROPS_PER_CALL    32u    // each looks at all partitions

bool retention_is_due(const struct spool *spool, const struct partition *partition, uint64_t now_ms)
{
    const struct segment *oldest = &spool->directory.segments[partition_segment(partition, 0)];
    const struct entry_topic *options = &partition->topic->options;
    bool is_newest = partition->segment_count == 1;
    if (options->compacted && !options->expires)
        return false; // the last record of a key is kept for ever
    if (oldest->newest_ms < now_ms && now_ms - oldest->newest_ms > options->retention_ms)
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

struct partition *retention_find_victim(const struct spool *spool)
{
    const struct directory *directory = &spool->directory;
    struct partition *largest = NULL;
    if (directory->dropping_count == 0 || !space_is_short(spool))
        return NULL;
    for (uint32_t i = 0, seen = 0; seen < directory->partition_count; i++) {
        struct partition *partition = &directory->partitions[i];
        seen += partition->topic != NULL;
        if (partition->segment_count > (largest ? largest->segment_count : 1) &&
            partition->topic->options.drops_oldest &&
            !segment_is_held(&directory->segments[partition_segment(partition, 0)]))
            largest = partition;
    }
    return largest;
}

// Drops segments shortly before the log is full, because a freed one is not reusable at once.
static void drop_oldest(struct spool *spool)
{
    struct partition *victim;
    spool->awaits_retention = false;
    for (uint32_t i = 0; i < DROPS_PER_CALL && (victim = retention_find_victim(spool)); i++) {
        uint64_t size = victim->size;
        if (spool->failed || !free_oldest(spool, victim))
            return;
        spool->figures.dropped += size - victim->size;
    }
}

bool spool_awaits_retention(const struct spool *spool)
{
    return spool->awaits_retention;
}

static void retain(struct spool *spool, struct partition *partition, uint64_t now_ms)
{
    while (partition->segment_count > 0 && is_old(spool, partition, now_ms) &&
           free_oldest(spool, partition))
        ;
    // max.compaction.lag.ms also holds for a partition that gets no more records.
    const struct topic *topic = partition->topic;
    if (topic->options.compacted && topic->settings.compaction_lag_max_ms > 0 &&
        journal_fits(spool, sizeof(struct entry_segment)) && roll_is_due(spool, partition, now_ms))
        partition_roll(spool, partition);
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

void spool_hold(struct partition *partition, uint64_t offset)
{
    if (partition->held_end == 0 || offset < partition->held_end)
        partition->held_end = offset + 1;
}

void spool_release_hold(struct partition *partition)
{
    partition->held_end = 0;
}
