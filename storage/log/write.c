// The changes that need space: the cleaner admits them, and then the partitions make them.
#include <string.h>

#include "storage/log/maintenance/cleaner.h"
#include "storage/log/store.h"

static enum error put_topic(struct store *store, const struct store_topic *options,
                            struct store_waiter *waiter)
{
    char why[ERRBUF_SIZE];
    enum error error = space_check_topic(store->cleaner, options, why);
    if (!error)
        error = partitions_put_topic(store->partitions, options, waiter);
    if (!error)
        space_warn_if_overcommitted(store->cleaner);
    return error;
}

enum error store_create_topic(struct store *store, const struct store_topic *options,
                              struct store_waiter *waiter)
{
    if (store->journal->failed)
        return store->journal->failed;
    if (options->name.size == 0 || options->name.size > FORMAT_NAME_SIZE ||
        options->partitions == 0 || options->partitions > FORMAT_PARTITIONS_MAX)
        return ERROR_INVALID;
    if (partitions_find_topic(store->partitions, options->name))
        return ERROR_EXISTS;
    return put_topic(store, options, waiter);
}

enum error store_change_topic(struct store *store, const struct store_topic *options,
                              struct store_waiter *waiter)
{
    const struct topic *topic = partitions_find_topic(store->partitions, options->name);
    if (store->journal->failed)
        return store->journal->failed;
    if (!topic)
        return ERROR_NOT_FOUND;
    if (options->partitions < topic->partition_count)
        return ERROR_INVALID;
    return put_topic(store, options, waiter);
}

static enum error append_slot(struct store *store, struct partition *partition,
                              const struct batch *batch, struct store_slot *slot,
                              struct store_append *append)
{
    enum error error;
    struct batch admitted = *batch;
    admitted.bytes.data = slot->bytes;
    if (!partition_admits(store->partitions, partition, &admitted, append, &error))
        return error;
    error = cleaner_admit(store->cleaner, partition, &admitted);
    return error ? error : partition_append(store->partitions, partition, &admitted, slot, append);
}

enum error store_append_received(struct store *store, struct partition *partition,
                                 const struct batch *batch, struct store_slot *slot,
                                 struct store_append *append)
{
    CHECK(batch->bytes.size == slot->size);
    if (store->journal->failed)
        return store->journal->failed;
    if (slot->size <= STORE_SMALL_MAX || slot->extent)
        return append_slot(store, partition, batch, slot, append);
    if (slot->size > largest_region(store->partitions))
        return ERROR_TOO_LARGE;
    struct store_slot copy = {.size = slot->size};
    copy.extent = partitions_reserve(store->partitions, copy.size, &copy.bytes);
    if (!copy.extent)
        return ERROR_FULL;
    memcpy(copy.bytes, slot->bytes, copy.size);
    enum error error = append_slot(store, partition, batch, &copy, append);
    extent_release(copy.extent);
    return error;
}

enum error store_append(struct store *store, struct partition *partition, const struct batch *batch,
                        struct store_append *append)
{
    struct store_slot slot = {.bytes = (uint8_t *)(uintptr_t)batch->bytes.data,
                              .size = (uint32_t)batch->bytes.size};
    return store_append_received(store, partition, batch, &slot, append);
}
