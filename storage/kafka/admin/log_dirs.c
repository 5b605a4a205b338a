// DescribeLogDirs: the disk usage of partitions. The log counts as the broker's only directory.
#include "storage/kafka/admin/admin.h"

// Describes `count` partitions: those in `indices`, or the first ones if that is NULL. Partitions
// that do not exist are left out, as in Kafka. Returns false if there is no memory.
static bool describe_topic(struct broker_exchange *exchange, struct span name,
                           const int32_t *indices, uint32_t count,
                           struct kafka_log_dir_topic *topic)
{
    struct kafka_log_dir_partition *items = broker_array(exchange, log_dir_partition, count);
    if (!items)
        return false;
    *topic = (struct kafka_log_dir_topic){.name = name, .partitions = {items, 0}};
    for (uint32_t i = 0; i < count; i++) {
        int32_t index = indices ? indices[i] : (int32_t)i;
        const struct partition *partition =
            partitions_find(exchange->broker->options.store->partitions, name, (uint32_t)index);
        if (partition)
            items[topic->partitions.count++] = (struct kafka_log_dir_partition){
                .index = index, .size_bytes = (int64_t)partition_offsets(partition).bytes};
    }
    return true;
}

// A null list of topics asks for all of them. Returns false if there is no memory.
static bool describe_topics(struct broker_exchange *exchange, struct kafka_log_dir *dir)
{
    const struct kafka_describe_log_dirs_request *request = exchange->request.describe_log_dirs;
    const struct store *store = exchange->broker->options.store;
    const struct kafka_log_dir_request_topic *asked = request->topics.items;
    uint32_t count = asked ? request->topics.count : partitions_topic_count(store->partitions),
             place = 0;
    struct kafka_log_dir_topic *topics = broker_array(exchange, log_dir_topic, count);
    if (!topics)
        return false;
    dir->topics.items = topics;
    for (uint32_t i = 0; i < count; i++) {
        struct kafka_log_dir_topic *topic = &topics[dir->topics.count];
        if (asked) {
            if (!describe_topic(exchange, asked[i].name, asked[i].partitions.items,
                                asked[i].partitions.count, topic))
                return false;
        } else {
            struct store_topic view = topic_view(partitions_next_topic(store->partitions, &place));
            if (!describe_topic(exchange, view.name, NULL, view.partitions, topic))
                return false;
        }
        dir->topics.count += topic->partitions.count > 0;
    }
    return true;
}

void broker_describe_log_dirs(struct broker_exchange *exchange)
{
    const struct broker_options *options = &exchange->broker->options;
    const struct kafka_describe_log_dirs_response refusal = {
        .error_code = principal_check_cluster(exchange->principal)};
    if (refusal.error_code)
        return broker_answer(exchange, &refusal, 0);
    struct kafka_log_dir dir = kafka_log_dir_default;
    dir.path = options->path;
    if (journal_has_failed(options->store->journal)) {
        dir.error_code = KAFKA_ERROR_KAFKA_STORAGE_ERROR;
    } else {
        struct store_space space = space_usage(options->store->cleaner);
        dir.total_bytes = (int64_t)space.bytes;
        dir.usable_bytes =
            space.used_bytes < space.bytes ? (int64_t)(space.bytes - space.used_bytes) : 0;
        if (!describe_topics(exchange, &dir))
            return broker_fail(exchange);
    }
    const struct kafka_describe_log_dirs_response answer = {.results = {&dir, 1}};
    broker_answer(exchange, &answer, 0);
}
