// DeleteRecords: moves the start offset of partitions forward.
#include "storage/kafka/admin/changes.h"

#define HIGH_WATERMARK (-1) // as an offset: delete everything

// The request's offset waits in the result's `low_watermark` until the item starts.
static void trim(struct change *change, uint32_t item)
{
    struct span name = change->changes->keys[item].name;
    struct kafka_deleted_records_partition *result =
        (struct kafka_deleted_records_partition *)change->changes->results + item;
    struct partition *partition =
        partitions_find(change_store(change)->partitions, name, (uint32_t)result->index);
    change->error_code = &result->error_code;
    const struct topic *found = change_find_topic(change, name);
    if (found && !partition)
        result->error_code = KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    if (found && partition) {
        struct store_topic topic = topic_view(found);
        struct store_offsets offsets = partition_offsets(partition);
        int64_t offset =
            result->low_watermark == HIGH_WATERMARK ? (int64_t)offsets.next : result->low_watermark;
        if (topic.compacted && !topic.expires) // it holds state, not history
            result->error_code = KAFKA_ERROR_POLICY_VIOLATION;
        else if (offset < 0)
            result->error_code = KAFKA_ERROR_OFFSET_OUT_OF_RANGE;
        else {
            // An offset before the start succeeds: Kafka Streams repeats its requests.
            uint64_t start = (uint64_t)offset > offsets.first ? (uint64_t)offset : offsets.first;
            result->low_watermark = (int64_t)start;
            change_submit(change, partition_forget_before(change_store(change)->partitions,
                                                          partition, start, &change->waiter));
        }
    }
    if (result->error_code)
        result->low_watermark = -1;
}

void broker_delete_records(struct broker_exchange *exchange)
{
    const struct kafka_delete_records_request *request = exchange->request.delete_records;
    uint32_t count = 0, item = 0;
    for (uint32_t i = 0; i < request->topics.count; i++)
        count += request->topics.items[i].partitions.count;
    struct kafka_deleted_records_topic *topics =
        broker_array(exchange, deleted_records_topic, request->topics.count);
    struct kafka_deleted_records_partition *partitions =
        broker_array(exchange, deleted_records_partition, count);
    struct changes *changes = topics && partitions ? changes_create(exchange, count) : NULL;
    if (!changes)
        return broker_fail(exchange);
    changes->results = partitions;
    KAFKA_ARRAY_SET(changes->trimmed.topics, topics, request->topics.count);
    for (uint32_t i = 0; i < request->topics.count; i++) {
        const struct kafka_delete_records_topic *asked = &request->topics.items[i];
        topics[i].name = asked->name;
        KAFKA_ARRAY_SET(topics[i].partitions, partitions + item, asked->partitions.count);
        for (uint32_t k = 0; k < asked->partitions.count; k++, item++) {
            changes->keys[item].name = asked->name;
            partitions[item].index = asked->partitions.items[k].index;
            partitions[item].low_watermark = asked->partitions.items[k].offset;
        }
    }
    changes_run(changes, trim);
}
