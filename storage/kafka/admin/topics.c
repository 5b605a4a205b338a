// CreateTopics, DeleteTopics and CreatePartitions. The checks and their errors follow Kafka's
// ControllerApis and ReplicationControlManager.
#include "storage/kafka/admin/configs.h"

#define CONFIGS_VERSION 5 // CreateTopics returns the settings from this version on (KIP-525)

#define DUPLICATE_TOPIC "The request names this topic more than once."

// CreateTopics

static bool check_name(struct change *change, const struct request_key *key)
{
    if (!change_is_authorized(change, key->name))
        return false;
    if (key->duplicated)
        change_refuse(change, KAFKA_ERROR_INVALID_REQUEST, DUPLICATE_TOPIC);
    else if (!broker_is_topic_name(key->name))
        change_refuse(change, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION,
                      "Topic name '%.*s' is invalid. Use 1 to 249 ASCII letters, digits, '.', '_' "
                      "and '-', other than '.' and '..'.",
                      BROKER_QUOTED(key->name));
    else if (partitions_find_topic(change_store(change)->partitions, key->name))
        change_refuse(change, KAFKA_ERROR_TOPIC_ALREADY_EXISTS, "Topic '%.*s' already exists.",
                      BROKER_QUOTED(key->name));
    else if (broker_is_internal(key->name))
        change_refuse(change, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION,
                      "Topic name '%.*s' is reserved for consumer group offsets.",
                      BROKER_QUOTED(key->name));
    return !*change->error_code;
}

static bool check_replicas(struct change *change, struct span topic, const int32_t *brokers,
                           uint32_t count)
{
    if (count == 0)
        return change_refuse(change, KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT,
                             "Each partition must be assigned to a broker.");
    return (count == 1 && brokers[0] == change->changes->exchange->broker->options.node) ||
           configs_accept_replicas(change, topic, KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT,
                                   "An assignment other than to broker 1 alone");
}

static bool check_assignments(struct change *change, const struct kafka_creatable_topic *asked)
{
    uint32_t count = asked->assignments.count;
    if (asked->num_partitions != -1 || asked->replication_factor != -1)
        return change_refuse(
            change, KAFKA_ERROR_INVALID_REQUEST,
            "With a replica assignment, the partition count and the replication factor "
            "must be -1.");
    bool *seen = broker_take(change->changes->exchange, count * sizeof(*seen));
    if (!seen)
        return change_refuse(change, KAFKA_ERROR_REQUEST_TIMED_OUT, "The broker is out of memory.");
    for (uint32_t i = 0; i < count; i++) {
        const struct kafka_replica_assignment *item = &asked->assignments.items[i];
        if ((uint32_t)item->index >= count || seen[item->index])
            return change_refuse(change, KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT,
                                 "The assignment must name each partition from 0 to %u once.",
                                 count - 1);
        seen[item->index] = true;
        if (!check_replicas(change, asked->name, item->broker_ids.items, item->broker_ids.count))
            return false;
    }
    return true;
}

// Returns the number of partitions, or 0 after refusing the item.
static uint32_t count_partitions(struct change *change, const struct kafka_creatable_topic *asked)
{
    if (asked->assignments.count > 0)
        return check_assignments(change, asked) ? asked->assignments.count : 0;
    if (asked->replication_factor < 1 && asked->replication_factor != -1) {
        change_refuse(change, KAFKA_ERROR_INVALID_REPLICATION_FACTOR,
                      "The replication factor must be positive, or -1 for the default.");
        return 0;
    }
    if (asked->replication_factor > 1 &&
        !configs_accept_replicas(change, asked->name, KAFKA_ERROR_INVALID_REPLICATION_FACTOR,
                                 "A replication factor above 1"))
        return 0;
    if (asked->num_partitions == -1)
        return broker_default_partitions(change->changes->exchange->broker);
    if (asked->num_partitions > 0)
        return (uint32_t)asked->num_partitions;
    change_refuse(change, KAFKA_ERROR_INVALID_PARTITIONS,
                  "The partition count must be positive, or -1 for the default.");
    return 0;
}

// The Java client reads the list of settings unless topic_config_error_code is set.
static void describe_created(struct broker_exchange *exchange, const struct store_topic *topic,
                             const struct topic_settings *settings,
                             struct kafka_created_topic *result)
{
    if (exchange->request.header.version < CONFIGS_VERSION)
        return;
    const struct topic *created =
        partitions_find_topic(exchange->broker->options.store->partitions, topic->name);
    if (created)
        memcpy(result->topic_id.bytes, topic_view(created).id, sizeof(result->topic_id));
    result->num_partitions = (int32_t)topic->partitions;
    result->replication_factor = 1;
    if (!configs_describe_created(exchange, settings, result))
        result->topic_config_error_code = KAFKA_ERROR_REQUEST_TIMED_OUT;
}

static void create_topic(struct change *change, uint32_t item)
{
    struct changes *changes = change->changes;
    const struct kafka_create_topics_request *request = changes->exchange->request.create_topics;
    const struct kafka_creatable_topic *asked = &request->topics.items[item];
    struct kafka_created_topic *result = (struct kafka_created_topic *)changes->results + item;
    struct store_topic topic = {.name = asked->name};
    struct topic_settings settings;
    uint8_t stored[STORE_SETTINGS_MAX];
    result->name = asked->name;
    change->error_code = &result->error_code;
    change->error_message = &result->error_message;
    if (!check_name(change, &changes->keys[item]) ||
        !configs_read(change, asked->configs.items, asked->configs.count, &settings) ||
        !configs_accept(change, &topic, &settings))
        return;
    topic.partitions = count_partitions(change, asked);
    topic_settings_inherit(&settings, partitions_defaults(change_store(change)->partitions), NULL);
    topic_settings_store(&settings, &topic, stored);
    if (topic.partitions == 0 || !change_fits(change, &topic, KAFKA_ERROR_INVALID_PARTITIONS))
        return;
    enum error error = ERROR_NONE;
    if (!request->validate_only) {
        error = store_create_topic(change_store(change), &topic, &change->waiter);
        change_submit(change, error);
    }
    if (!error)
        describe_created(changes->exchange, &topic, &settings, result);
}

void broker_create_topics(struct broker_exchange *exchange)
{
    const struct kafka_create_topics_request *request = exchange->request.create_topics;
    uint32_t count = request->topics.count;
    struct kafka_created_topic *topics = broker_array(exchange, created_topic, count);
    struct changes *changes = topics ? changes_create(exchange, count) : NULL;
    if (!changes)
        return broker_fail(exchange);
    changes->created.topics.items = changes->results = topics;
    changes->result_count = &changes->created.topics.count;
    changes->result_size = sizeof(*topics);
    for (uint32_t i = 0; i < count; i++)
        changes->keys[i].name = request->topics.items[i].name;
    changes_run(changes, create_topic);
}

// DeleteTopics

// Finds the name of a topic that the request gives by id. Returns false after refusing the item.
static bool resolve_id(struct change *change, struct kafka_deleted_topic *result)
{
    bool has_id = !span_is_zero(span_of(&result->topic_id, sizeof(result->topic_id)));
    if (has_id == (result->name.data != NULL))
        return change_refuse(change, KAFKA_ERROR_INVALID_REQUEST,
                             "Give either the topic's name or its id.");
    if (!has_id)
        return true;
    const struct topic *topic =
        partitions_find_topic_id(change_store(change)->partitions, result->topic_id.bytes);
    if (!topic)
        return change_refuse(change, KAFKA_ERROR_UNKNOWN_TOPIC_ID, "No topic has this id.");
    if (!change_is_authorized(change, topic_view(topic).name))
        return false; // before the response has the name
    result->name = broker_copy(change->changes->exchange, topic_view(topic).name);
    return true;
}

// Up to version 5 the request has a list of names; later ones have names or ids.
static struct kafka_deletable_topic deletable(const struct kafka_delete_topics_request *request,
                                              uint32_t item)
{
    if (request->topics.count > 0)
        return request->topics.items[item];
    return (struct kafka_deletable_topic){.name = request->topic_names.items[item]};
}

static void delete_topic(struct change *change, uint32_t item)
{
    struct changes *changes = change->changes;
    struct kafka_deletable_topic asked = deletable(changes->exchange->request.delete_topics, item);
    struct kafka_deleted_topic *result = (struct kafka_deleted_topic *)changes->results + item;
    result->name = asked.name;
    result->topic_id = asked.topic_id;
    change->error_code = &result->error_code;
    change->error_message = &result->error_message;
    if (changes->keys[item].duplicated)
        return (void)change_refuse(change, KAFKA_ERROR_INVALID_REQUEST, DUPLICATE_TOPIC);
    const struct topic *topic =
        resolve_id(change, result) ? change_find_topic(change, result->name) : NULL;
    if (!topic)
        return;
    memcpy(result->topic_id.bytes, topic_view(topic).id, sizeof(result->topic_id));
    enum error error =
        partitions_delete_topic(change_store(change)->partitions, result->name, &change->waiter);
    change_submit(change, error);
    if (!error)
        coordinator_forget_topic(changes->coordinator, result->name);
}

void broker_delete_topics(struct coordinator *coordinator, struct broker_exchange *exchange)
{
    const struct kafka_delete_topics_request *request = exchange->request.delete_topics;
    uint32_t count = request->topics.count > 0 ? request->topics.count : request->topic_names.count;
    struct kafka_deleted_topic *topics = broker_array(exchange, deleted_topic, count);
    struct changes *changes = topics ? changes_create(exchange, count) : NULL;
    if (!changes)
        return broker_fail(exchange);
    changes->coordinator = coordinator;
    changes->deleted.topics.items = changes->results = topics;
    changes->result_count = &changes->deleted.topics.count;
    changes->result_size = sizeof(*topics);
    for (uint32_t i = 0; i < count; i++) {
        struct request_key *key = &changes->keys[i];
        key->name = deletable(request, i).name;
        key->number = !key->name.data;
        if (key->number)
            key->name = span_of(&request->topics.items[i].topic_id, sizeof(struct kafka_uuid));
    }
    changes_run(changes, delete_topic);
}

// CreatePartitions

static bool check_growth(struct change *change, const struct kafka_create_partitions_topic *asked,
                         uint32_t partitions)
{
    if (asked->count <= (int32_t)partitions)
        return change_refuse(
            change, KAFKA_ERROR_INVALID_PARTITIONS,
            "The topic has %u partitions already. The new count must be higher, not %d.",
            partitions, asked->count);
    // Some clients send an empty list instead of a null one.
    uint32_t added = (uint32_t)asked->count - partitions, assigned = asked->assignments.count;
    if (assigned > 0 && assigned != added)
        return change_refuse(change, KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT,
                             "The request adds %u partitions but assigns %u.", added, assigned);
    for (uint32_t i = 0; i < assigned; i++) {
        const struct kafka_create_partitions_assignment *item = &asked->assignments.items[i];
        if (!check_replicas(change, asked->name, item->broker_ids.items, item->broker_ids.count))
            return false;
    }
    return true;
}

static void add_partitions(struct change *change, uint32_t item)
{
    struct changes *changes = change->changes;
    const struct kafka_create_partitions_request *request =
        changes->exchange->request.create_partitions;
    const struct kafka_create_partitions_topic *asked = &request->topics.items[item];
    struct kafka_create_partitions_result *result =
        (struct kafka_create_partitions_result *)changes->results + item;
    result->name = asked->name;
    change->error_code = &result->error_code;
    change->error_message = &result->error_message;
    if (changes->keys[item].duplicated)
        return (void)change_refuse(change, KAFKA_ERROR_INVALID_REQUEST, DUPLICATE_TOPIC);
    const struct topic *found = change_find_topic(change, asked->name);
    if (!found)
        return;
    struct store_topic topic = topic_view(found);
    if (!check_growth(change, asked, topic.partitions))
        return;
    topic.partitions = (uint32_t)asked->count;
    if (change_fits(change, &topic, KAFKA_ERROR_INVALID_PARTITIONS) && !request->validate_only)
        change_submit(change, store_change_topic(change_store(change), &topic, &change->waiter));
}

void broker_create_partitions(struct broker_exchange *exchange)
{
    const struct kafka_create_partitions_request *request = exchange->request.create_partitions;
    uint32_t count = request->topics.count;
    struct kafka_create_partitions_result *results =
        broker_array(exchange, create_partitions_result, count);
    struct changes *changes = results ? changes_create(exchange, count) : NULL;
    if (!changes)
        return broker_fail(exchange);
    changes->extended.results.items = changes->results = results;
    changes->result_count = &changes->extended.results.count;
    changes->result_size = sizeof(*results);
    for (uint32_t i = 0; i < count; i++)
        changes->keys[i].name = request->topics.items[i].name;
    changes_run(changes, add_partitions);
}
