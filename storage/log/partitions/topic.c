// Topics are made and deleted by entries, as everything changes.
#include <string.h>

#include "base/bytes/byteorder.h"
#include "base/hash/random.h"
#include "storage/log/spool_priv.h"

// Of a topic's id. The rest is its number: who asks by id may ask for very many.
#define ID_RANDOM_SIZE 12u

static const char *const durabilities[] = {
#define WORD(name, word) [name] = word,
    SPOOL_DURABILITY_LIST(WORD)
#undef WORD
};

const char *spool_durability_word(enum spool_durability durability)
{
    return durabilities[durability];
}

struct topic *spool_find_topic(const struct spool *spool, struct span name)
{
    return directory_find(&spool->directory, name);
}

struct topic *spool_next_topic(const struct spool *spool, uint32_t *place)
{
    const struct directory *directory = &spool->directory;
    while (*place < directory->topic_max) {
        struct topic *topic = &directory->topics[(*place)++];
        if (topic->name_size > 0)
            return topic;
    }
    return NULL;
}

struct topic *spool_find_topic_id(const struct spool *spool, const uint8_t id[16])
{
    uint32_t number = load_be32(id + ID_RANDOM_SIZE);
    if (number >= spool->directory.topic_max)
        return NULL;
    struct topic *topic = &spool->directory.topics[number];
    bool found =
        topic->name_size > 0 && memcmp(topic->options.id, id, sizeof(topic->options.id)) == 0;
    return found ? topic : NULL;
}

struct spool_defaults *spool_defaults(struct spool *spool)
{
    return &spool->defaults;
}

uint32_t spool_topic_count(const struct spool *spool)
{
    uint32_t place = 0, count = 0;
    while (spool_next_topic(spool, &place))
        count++;
    return count;
}

uint32_t spool_partitions_created(const struct spool *spool)
{
    return spool->directory.lives;
}

struct spool_topic spool_topic_view(const struct topic *topic)
{
    struct spool_topic view = {
        .name = span_of(topic->name, topic->name_size),
        .partitions = topic->partition_count,
        .durability = (enum spool_durability)topic->options.durability,
        .retention_ms = topic->options.retention_ms,
        .retention_bytes = topic->options.retention_bytes,
        .compacted = topic->options.compacted,
        .tombstone_ms = topic->options.tombstone_ms,
        .stamped = topic->options.stamped,
        .expires = topic->options.expires,
        .drops_oldest = topic->options.drops_oldest,
        .batch_size_max = topic->options.batch_size_max,
        .dirty_ppm = topic->settings.dirty_ppm,
        .segment_ms = topic->settings.segment_ms,
        .compaction_lag_min_ms = topic->settings.compaction_lag_min_ms,
        .compaction_lag_max_ms = topic->settings.compaction_lag_max_ms,
        .settings = span_of(topic->opaque, topic->opaque_size),
    };
    memcpy(view.id, topic->options.id, sizeof(view.id));
    return view;
}

static uint32_t free_topic(const struct directory *directory)
{
    uint32_t number = 0;
    while (number < directory->topic_max && directory->topics[number].name_size > 0)
        number++;
    return number;
}

static enum error add_partitions(struct spool *spool, uint32_t topic, uint32_t count)
{
    struct directory *directory = &spool->directory;
    uint32_t index = directory->topics[topic].partition_count, end = index + count;
    enum error error = ERROR_NONE;
    for (uint32_t number = 0; index < end && !error; number++) {
        if (directory->partitions[number].topic)
            continue;
        struct entry_partition entry = {
            .entry = {.size = sizeof(entry), .type = ENTRY_PARTITION},
            .partition = number,
            .topic = topic,
            .index = index++,
        };
        error = journal_change(spool, &entry.entry, NULL, 0);
    }
    space_warn_if_overcommitted(spool);
    return error;
}

static bool has_settings(const struct spool_topic *options)
{
    return options->dirty_ppm || options->segment_ms || options->compaction_lag_min_ms ||
           options->compaction_lag_max_ms || options->settings.size;
}

uint32_t topic_entries_size(const struct spool_topic *options)
{
    uint64_t size = sizeof(struct entry_topic) + round_up_u64(options->name.size, 8);
    if (has_settings(options))
        size += sizeof(struct entry_settings) + round_up_u64(options->settings.size, 8);
    return (uint32_t)size;
}

// A new one, or one that is there, as it is from now on.
static enum error write_topic(struct spool *spool, uint32_t number,
                              const struct spool_topic *options)
{
    struct entry_topic entry = {
        .entry = {.size = sizeof(entry), .type = ENTRY_TOPIC},
        .topic = number,
        .durability = options->durability,
        .retention_ms = options->retention_ms,
        .retention_bytes = options->retention_bytes,
        .tombstone_ms = options->tombstone_ms,
        .compacted = options->compacted,
        .stamped = options->stamped,
        .expires = options->expires,
        .drops_oldest = options->drops_oldest,
        .batch_size_max = options->batch_size_max,
    };
    memcpy(entry.id, options->id, sizeof(entry.id));
    struct entry_settings settings = {
        .entry = {.size = sizeof(settings), .type = ENTRY_SETTINGS},
        .topic = number,
        .dirty_ppm = options->dirty_ppm,
        .segment_ms = options->segment_ms,
        .compaction_lag_min_ms = options->compaction_lag_min_ms,
        .compaction_lag_max_ms = options->compaction_lag_max_ms,
    };
    enum error error =
        journal_change(spool, &entry.entry, options->name.data, (uint32_t)options->name.size);
    if (error || !has_settings(options))
        return error;
    return journal_change(spool, &settings.entry, options->settings.data,
                          (uint32_t)options->settings.size);
}

// Bytes of the group that takes a topic and so many new partitions.
static uint64_t entries_of(uint64_t partitions)
{
    return TOPIC_ENTRIES_SIZE_MAX + partitions * sizeof(struct entry_partition);
}

enum error spool_change_topic(struct spool *spool, const struct spool_topic *options,
                              struct spool_waiter *waiter)
{
    const struct topic *topic = directory_find(&spool->directory, options->name);
    if (spool->failed)
        return spool->failed;
    if (!topic)
        return ERROR_NOT_FOUND;
    if (options->partitions < topic->partition_count)
        return ERROR_INVALID;
    uint32_t more = options->partitions - topic->partition_count;
    char why[ERRBUF_SIZE];
    enum error error = spool_check_topic(spool, options, why);
    if (error)
        return error;
    if (!journal_fits(spool, entries_of(more)))
        return ERROR_FULL;
    struct spool_topic changed = *options;
    memcpy(changed.id, topic->options.id, sizeof(changed.id));
    error = write_topic(spool, topic->options.topic, &changed);
    if (!error)
        error = add_partitions(spool, topic->options.topic, more);
    if (!error)
        journal_wait(spool, SPOOL_POWER_CUT, waiter);
    return error;
}

enum error spool_forget_before(struct spool *spool, struct partition *partition, uint64_t offset,
                               struct spool_waiter *waiter)
{
    struct entry_partition entry = {
        .entry = {.size = sizeof(entry), .type = ENTRY_PARTITION},
        .partition = partition_number(&spool->directory, partition),
        .topic = partition->topic->options.topic,
        .index = partition->index,
        .first_offset = offset,
        .next_offset = partition->next_offset,
    };
    if (spool->failed)
        return spool->failed;
    if (offset < partition->first_offset || offset > partition->visible_offset)
        return ERROR_NOT_FOUND;
    if (!journal_fits(spool, sizeof(entry)))
        return ERROR_FULL;
    enum error error = journal_change(spool, &entry.entry, NULL, 0);
    journal_group(spool)->lasting = true;
    if (!error && waiter)
        journal_wait(spool, SPOOL_POWER_CUT, waiter);
    return error;
}

enum error spool_create_topic(struct spool *spool, const struct spool_topic *options,
                              struct spool_waiter *waiter)
{
    struct directory *directory = &spool->directory;
    if (spool->failed)
        return spool->failed;
    if (options->name.size == 0 || options->name.size > FORMAT_NAME_SIZE ||
        options->partitions == 0 || options->partitions > FORMAT_PARTITIONS_MAX)
        return ERROR_INVALID;
    if (directory_find(directory, options->name))
        return ERROR_EXISTS;
    char why[ERRBUF_SIZE];
    enum error error = spool_check_topic(spool, options, why);
    if (error)
        return error;
    if (!journal_fits(spool, entries_of(options->partitions)))
        return ERROR_FULL; // before all topics are looked at: one request may name very many
    uint32_t number = free_topic(directory);
    if (number == directory->topic_max)
        return ERROR_NO_SPACE;
    struct spool_topic made = *options;
    random_os_bytes(made.id, ID_RANDOM_SIZE);
    store_be32(made.id + ID_RANDOM_SIZE, number);
    error = write_topic(spool, number, &made);
    if (!error)
        error = add_partitions(spool, number, options->partitions);
    if (!error)
        journal_wait(spool, SPOOL_POWER_CUT, waiter);
    return error;
}

// What is not in segments yet need not get there.
static void forget_extents(struct partition *partition)
{
    struct extent *extent;
    while ((extent = partition->newest)) {
        if (partition->open)
            extent->flush = 1;
        partition->open = false;
        slot_evict(extent);
        partition_forget(extent);
    }
}

enum error spool_delete_topic(struct spool *spool, struct span name, struct spool_waiter *waiter)
{
    struct directory *directory = &spool->directory;
    const struct topic *topic = directory_find(directory, name);
    struct entry_topic_gone entry = {.entry = {.size = sizeof(entry), .type = ENTRY_TOPIC_GONE}};
    if (spool->failed)
        return spool->failed;
    if (!topic)
        return ERROR_NOT_FOUND;
    if (!journal_fits(spool, sizeof(entry)))
        return ERROR_FULL;
    struct partition *partitions = directory->partitions;
    struct spool_watch *watches = NULL;
    for (uint32_t i = 0; i < topic->partition_count; i++) {
        forget_extents(&partitions[topic->partitions[i]]);
        index_forget(spool, &partitions[topic->partitions[i]]);
        partition_take_watches(&partitions[topic->partitions[i]], &watches);
    }
    entry.topic = topic->options.topic;
    enum error error = journal_change(spool, &entry.entry, NULL, 0);
    if (!error)
        journal_wait(spool, SPOOL_POWER_CUT, waiter);
    watches_call(&watches); // they see that it is gone
    return error;
}
