// Metadata and DescribeCluster: which topics there are, and that all of them are here. A topic that
// is not there may be created because somebody asks for it.
#include <stdio.h>

#include "base/log.h"
#include "storage/kafka/admin/admin.h"

#define ENDPOINT_BROKERS     1 // KIP-919
#define ENDPOINT_CONTROLLERS 2

struct metadata {
    struct broker_exchange *exchange;
    struct store_waiter created;
    struct kafka_metadata_response answer;
    struct kafka_metadata_topic *topics; // of the answer
    struct request_key *keys;            // by requested topic
    uint32_t next;                       // requested topic to look at
    bool starves;                        // there was no memory for some of them
};

static const int32_t *only_node(const struct broker_context *broker)
{
    return &broker->options.node;
}

static bool add_partitions(struct broker_exchange *exchange, uint32_t count,
                           struct kafka_metadata_topic *topic)
{
    struct kafka_metadata_partition *partitions = broker_array(exchange, metadata_partition, count);
    if (!partitions)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        partitions[i].index = (int32_t)i;
        partitions[i].leader_id = exchange->broker->options.node;
        partitions[i].leader_epoch = 0;
        KAFKA_ARRAY_SET(partitions[i].replica_nodes, only_node(exchange->broker), 1);
        KAFKA_ARRAY_SET(partitions[i].isr_nodes, only_node(exchange->broker), 1);
    }
    KAFKA_ARRAY_SET(topic->partitions, partitions, count);
    return true;
}

// The topic may be gone, and its place be another's, before the answer is written.
static bool fill_topic(struct broker_exchange *exchange, const struct topic *found,
                       struct kafka_metadata_topic *topic)
{
    struct store_topic view = topic_view(found);
    topic->name = broker_copy(exchange, view.name);
    if (!topic->name.data)
        return false;
    memcpy(topic->topic_id.bytes, view.id, sizeof(view.id));
    topic->is_internal = broker_is_internal(view.name);
    if (exchange->request.metadata->include_topic_authorized_operations)
        topic->authorized_operations =
            principal_operations(exchange->principal, CONFIG_TOPIC, view.name);
    return add_partitions(exchange, view.partitions, topic);
}

static void created(struct store_waiter *waiter, enum error error);

// A topic id takes precedence: the Java client sends an empty name with it, not a null one.
static bool is_by_id(const struct kafka_metadata_request_topic *asked)
{
    return !asked->name.data || !span_is_zero(span_of(&asked->topic_id, sizeof(asked->topic_id)));
}

// The response has no field for a message, so the cause of a lasting failure is logged.
static int16_t error_of_creation(struct span name, enum error error)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    char text[256];
    if (error == ERROR_FULL)
        return KAFKA_ERROR_LEADER_NOT_AVAILABLE; // clients ask again
    if (error != ERROR_NO_SPACE)
        return kafka_error_of(error);
    snprintf(text, sizeof(text), "%.*s", BROKER_QUOTED(name));
    log_limited(&limit, LOG_WARNING, "topic not auto-created: the partition limit is reached",
                LOG_STRING("topic", text),
                LOG_STRING("remedy", "delete unused topics, or use a larger log"));
    return KAFKA_ERROR_INVALID_PARTITIONS;
}

// Returns the error for a topic that does not exist, or none if it is being created.
static int16_t handle_missing(struct metadata *metadata,
                              const struct kafka_metadata_request_topic *asked)
{
    const struct broker_options *options = &metadata->exchange->broker->options;
    if (is_by_id(asked))
        return KAFKA_ERROR_UNKNOWN_TOPIC_ID;
    if (!broker_is_topic_name(asked->name))
        return KAFKA_ERROR_INVALID_TOPIC_EXCEPTION;
    if (!metadata->exchange->request.metadata->allow_auto_topic_creation ||
        options->partitions == 0 || broker_is_internal(asked->name))
        return KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    if (broker_check_topic(metadata->exchange, CONFIG_RIGHT_ADMIN, asked->name))
        return KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    struct store_topic topic = broker_new_topic(partitions_defaults(options->store->partitions),
                                                asked->name, options->partitions);
    metadata->created.done = created;
    return error_of_creation(asked->name,
                             store_create_topic(options->store, &topic, &metadata->created));
}

// Looks at the requested topics from metadata->next on. False: it waits for one to be created.
static bool look_at_asked(struct metadata *metadata)
{
    struct broker_exchange *exchange = metadata->exchange;
    const struct store *store = exchange->broker->options.store;
    const struct kafka_metadata_request *request = exchange->request.metadata;
    for (; metadata->next < request->topics.count; metadata->next++) {
        if (metadata->keys[metadata->next].repeats)
            continue;
        struct kafka_metadata_topic *topic = &metadata->topics[metadata->answer.topics.count];
        const struct kafka_metadata_request_topic *asked = &request->topics.items[metadata->next];
        const struct topic *found =
            is_by_id(asked) ? partitions_find_topic_id(store->partitions, asked->topic_id.bytes)
                            : partitions_find_topic(store->partitions, asked->name);
        topic->name = is_by_id(asked) ? span_of(NULL, 0) : asked->name;
        topic->topic_id = asked->topic_id;
        struct span name = found ? topic_view(found).name : topic->name;
        if (name.data && broker_check_topic(exchange, CONFIG_RIGHT_DESCRIBE, name))
            topic->error_code = KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
        else if (found)
            metadata->starves |= !fill_topic(exchange, found, topic);
        else
            topic->error_code = handle_missing(metadata, asked);
        if (!found && !topic->error_code)
            return false;
        metadata->answer.topics.count++;
    }
    return true;
}

static void go_on(struct metadata *metadata)
{
    if (!look_at_asked(metadata))
        return;
    if (metadata->starves)
        broker_fail(metadata->exchange);
    else
        broker_answer(metadata->exchange, &metadata->answer, 0);
}

static void created(struct store_waiter *waiter, enum error error)
{
    struct metadata *metadata = CONTAINER_OF(waiter, struct metadata, created);
    if (error) {
        metadata->topics[metadata->answer.topics.count++].error_code = kafka_error_of(error);
        metadata->next++;
    }
    go_on(metadata); // finds it now
}

// A topic that is requested twice is described once.
static struct request_key *make_keys(struct broker_exchange *exchange)
{
    const struct kafka_metadata_request *request = exchange->request.metadata;
    struct request_key *keys = broker_take(exchange, request->topics.count * sizeof(*keys));
    if (!keys)
        return NULL;
    for (uint32_t i = 0; i < request->topics.count; i++) {
        const struct kafka_metadata_request_topic *asked = &request->topics.items[i];
        keys[i].number = is_by_id(asked);
        keys[i].name =
            keys[i].number ? span_of(&asked->topic_id, sizeof(asked->topic_id)) : asked->name;
    }
    request_keys_mark(keys, request->topics.count);
    return keys;
}

// Adds the topics that the client has a right on, and counts them.
static bool add_all(struct broker_exchange *exchange, struct kafka_metadata_topic *topics,
                    uint32_t *count)
{
    uint32_t place = 0;
    *count = 0;
    const struct topic *topic;
    while ((topic = partitions_next_topic(exchange->broker->options.store->partitions, &place)))
        if (principal_may(exchange->principal, CONFIG_RIGHT_DESCRIBE, CONFIG_TOPIC,
                          topic_view(topic).name) &&
            !fill_topic(exchange, topic, &topics[(*count)++]))
            return false;
    return true;
}

// In version 0 no topic means all of them; later NULL does.
void broker_metadata(struct broker_exchange *exchange)
{
    const struct broker_options *options = &exchange->broker->options;
    const struct kafka_metadata_request *request = exchange->request.metadata;
    bool all = !request->topics.items ||
               (exchange->request.header.version == 0 && request->topics.count == 0);
    uint32_t count =
        all ? partitions_topic_count(options->store->partitions) : request->topics.count;
    struct metadata *metadata = broker_take(exchange, sizeof(*metadata));
    struct kafka_metadata_broker *node = broker_array(exchange, metadata_broker, 1);
    struct kafka_metadata_topic *topics = broker_array(exchange, metadata_topic, count);
    struct request_key *keys = make_keys(exchange);
    if (!metadata || !node || !topics || !keys || (all && !add_all(exchange, topics, &count)))
        return broker_fail(exchange);
    *node = (struct kafka_metadata_broker){
        .node_id = options->node, .host = broker_host(exchange), .port = options->port};
    metadata->exchange = exchange;
    metadata->answer = kafka_metadata_response_default;
    KAFKA_ARRAY_SET(metadata->answer.brokers, node, 1);
    metadata->answer.cluster_id = options->cluster;
    metadata->answer.controller_id = options->node;
    KAFKA_ARRAY_SET(metadata->answer.topics, topics, all ? count : 0);
    if (request->include_cluster_authorized_operations)
        metadata->answer.authorized_operations = principal_cluster_operations(exchange->principal);
    metadata->topics = topics;
    metadata->keys = keys;
    go_on(metadata);
}

void broker_describe_cluster(struct broker_exchange *exchange)
{
    const struct broker_options *options = &exchange->broker->options;
    const struct kafka_describe_cluster_request *request = exchange->request.describe_cluster;
    struct kafka_describe_cluster_response answer = kafka_describe_cluster_response_default;
    struct kafka_cluster_broker node = {
        .node_id = options->node, .host = broker_host(exchange), .port = options->port};
    if (request->endpoint_type != ENDPOINT_BROKERS) {
        answer.error_code = request->endpoint_type == ENDPOINT_CONTROLLERS
                                ? KAFKA_ERROR_MISMATCHED_ENDPOINT_TYPE
                                : KAFKA_ERROR_UNSUPPORTED_ENDPOINT_TYPE;
        answer.error_message =
            span_of_string("This endpoint is a broker. Weir has no controllers.");
        return broker_answer(exchange, &answer, 0);
    }
    if (request->include_cluster_authorized_operations)
        answer.authorized_operations = principal_cluster_operations(exchange->principal);
    answer.cluster_id = options->cluster;
    answer.controller_id = options->node;
    KAFKA_ARRAY_SET(answer.brokers, &node, 1);
    broker_answer(exchange, &answer, 0);
}
