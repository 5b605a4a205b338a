// AlterConfigs and IncrementalAlterConfigs (KIP-339). A resource changes as a whole or not at all.
#include "storage/kafka/admin/configs.h"

#include <stdio.h>

#include "base/log.h"

// Applies one entry. `seen` has a bit for each key that the resource has named so far.
static bool apply(struct change *change, const struct kafka_config_change *entry,
                  struct topic_settings *settings, uint64_t *seen)
{
    char errbuf[ERRBUF_SIZE];
    enum topic_key key;
    if (entry->operation < TOPIC_SET || entry->operation > TOPIC_SUBTRACT)
        return change_refuse(change, KAFKA_ERROR_INVALID_REQUEST, "Unknown config operation %d.",
                             entry->operation);
    // As in Kafka, a null value is INVALID_CONFIG only in CreateTopics.
    if (!entry->value.data && entry->operation != TOPIC_DELETE &&
        change->changes->exchange->request.header.api != KAFKA_CREATE_TOPICS)
        return change_refuse(change, KAFKA_ERROR_INVALID_REQUEST,
                             "The value of %.*s must not be null.", BROKER_QUOTED(entry->name));
    bool is_known = topic_key_find(entry->name, &key, errbuf);
    // As in Kafka. MirrorMaker 2 deletes every setting that its source lists with a default.
    if (!is_known && entry->operation == TOPIC_DELETE)
        return true;
    if (!is_known || !topic_settings_change(settings, key, (enum topic_operation)entry->operation,
                                            entry->value, errbuf))
        return change_refuse(change, KAFKA_ERROR_INVALID_CONFIG, "%s", errbuf);
    if (*seen >> key & 1)
        return change_refuse(change, KAFKA_ERROR_INVALID_REQUEST,
                             "The request names %s more than once.", topic_configs[key].name);
    *seen |= UINT64_C(1) << key;
    return true;
}

static bool check(struct change *change, const struct topic_settings *settings)
{
    char errbuf[ERRBUF_SIZE];
    struct store_limits limits = space_limits(change_store(change)->cleaner);
    return topic_settings_check(settings, &limits, errbuf) ||
           change_refuse(change, KAFKA_ERROR_INVALID_CONFIG, "%s", errbuf);
}

bool configs_read(struct change *change, const struct kafka_config_value *items, uint32_t count,
                  struct topic_settings *settings)
{
    uint64_t seen = 0;
    topic_settings_init(settings);
    for (uint32_t i = 0; i < count; i++) {
        const struct kafka_config_change entry = {
            .name = items[i].name, .operation = TOPIC_SET, .value = items[i].value};
        if (!apply(change, &entry, settings, &seen))
            return false;
    }
    return check(change, settings);
}

static void log_no_effect(enum log_level level, struct span topic, const char *setting,
                          const char *reason)
{
    static struct log_limit limit = LOG_LIMIT(20, 60ull * NANOSECONDS_PER_SECOND);
    char name[256];
    snprintf(name, sizeof(name), "%.*s", BROKER_QUOTED(topic));
    log_limited(&limit, level, "topic setting has no effect", LOG_STRING("topic", name),
                LOG_STRING("setting", setting), LOG_STRING("reason", reason));
}

bool configs_accept_replicas(struct change *change, struct span topic, int16_t error,
                             const char *asked)
{
    bool accepts = change->changes->exchange->broker->policy.accepts_replicas;
    if (accepts)
        log_no_effect(LOG_WARNING, topic, asked, "Weir keeps one copy of each record.");
    else
        change_refuse(change, error,
                      "%s is not possible: Weir is a single broker. Use one replica, or set "
                      "log.replica-settings to accept.",
                      asked);
    return accepts;
}

// A value that the topic has already stays valid, because tools write all settings back.
bool configs_accept(struct change *change, const struct store_topic *topic,
                    const struct topic_settings *settings)
{
    struct topic_settings before;
    topic_settings_load(&before, topic);
    int64_t replicas = settings->values[TOPIC_MIN_INSYNC_REPLICAS];
    if (replicas > 1 && replicas != before.values[TOPIC_MIN_INSYNC_REPLICAS] &&
        !configs_accept_replicas(change, topic->name, KAFKA_ERROR_INVALID_CONFIG,
                                 "min.insync.replicas above 1"))
        return false;
    for (enum topic_key key = 0; key < TOPIC_KEYS; key++) {
        const struct topic_config *config = &topic_configs[key];
        int64_t value = settings->values[key];
        if (config->inert && value != config->initial && value != before.values[key])
            log_no_effect(LOG_INFO, topic->name, config->name, config->help);
    }
    return true;
}

// Sets up the item's result and finds its topic. Returns false after refusing the item.
static bool begin(struct change *change, uint32_t item, struct store_topic *topic)
{
    const struct request_key *key = &change->changes->keys[item];
    struct kafka_altered_resource *result =
        (struct kafka_altered_resource *)change->changes->results + item;
    const struct topic *found = NULL;
    result->resource_type = (int8_t)key->number;
    result->resource_name = key->name;
    change->error_code = &result->error_code;
    change->error_message = &result->error_message;
    if (key->duplicated)
        change_refuse(change, KAFKA_ERROR_INVALID_REQUEST,
                      "The request names this resource more than once.");
    else if (key->number != CONFIG_RESOURCE_TOPIC)
        change_refuse(change, KAFKA_ERROR_INVALID_REQUEST,
                      "Only topic configs can be altered. The broker is configured in the log "
                      "section of Weir's configuration.");
    else
        found = change_find_topic(change, key->name);
    if (found)
        *topic = topic_view(found);
    return found;
}

static void finish(struct change *change, struct topic_settings *settings, struct store_topic topic,
                   bool validate_only)
{
    uint8_t stored[STORE_SETTINGS_MAX];
    if (!configs_accept(change, &topic, settings))
        return;
    struct topic_settings before;
    topic_settings_load(&before, &topic);
    topic_settings_inherit(settings, partitions_defaults(change_store(change)->partitions),
                           &before);
    topic_settings_store(settings, &topic, stored);
    if (change_fits(change, &topic, KAFKA_ERROR_POLICY_VIOLATION) && !validate_only)
        change_submit(change, store_change_topic(change_store(change), &topic, &change->waiter));
}

// Settings that the request does not name return to their defaults.
static void replace(struct change *change, uint32_t item)
{
    const struct kafka_alter_configs_request *request =
        change->changes->exchange->request.alter_configs;
    const struct kafka_alter_configs_resource *asked = &request->resources.items[item];
    struct topic_settings settings;
    struct store_topic topic;
    if (begin(change, item, &topic) &&
        configs_read(change, asked->configs.items, asked->configs.count, &settings))
        finish(change, &settings, topic, request->validate_only);
}

// Settings that the request does not name keep their values.
static void adjust(struct change *change, uint32_t item)
{
    const struct kafka_incremental_alter_configs_request *request =
        change->changes->exchange->request.incremental_alter_configs;
    const struct kafka_incremental_configs_resource *asked = &request->resources.items[item];
    struct topic_settings settings;
    struct store_topic topic;
    uint64_t seen = 0;
    if (!begin(change, item, &topic))
        return;
    topic_settings_load(&settings, &topic);
    for (uint32_t i = 0; i < asked->configs.count; i++)
        if (!apply(change, &asked->configs.items[i], &settings, &seen))
            return;
    if (check(change, &settings))
        finish(change, &settings, topic, request->validate_only);
}

void broker_alter_configs(struct broker_exchange *exchange)
{
    const struct kafka_alter_configs_request *request = exchange->request.alter_configs;
    uint32_t count = request->resources.count;
    struct kafka_altered_resource *results = broker_array(exchange, altered_resource, count);
    struct changes *changes = results ? changes_create(exchange, count) : NULL;
    if (!changes)
        return broker_fail(exchange);
    changes->altered.results.items = changes->results = results;
    changes->altered.results.count = count;
    for (uint32_t i = 0; i < count; i++)
        changes->keys[i] =
            (struct request_key){.name = request->resources.items[i].resource_name,
                                 .number = request->resources.items[i].resource_type};
    changes_run(changes, replace);
}

void broker_incremental_alter_configs(struct broker_exchange *exchange)
{
    const struct kafka_incremental_alter_configs_request *request =
        exchange->request.incremental_alter_configs;
    uint32_t count = request->resources.count;
    struct kafka_altered_resource *results = broker_array(exchange, altered_resource, count);
    struct changes *changes = results ? changes_create(exchange, count) : NULL;
    if (!changes)
        return broker_fail(exchange);
    changes->adjusted.results.items = changes->results = results;
    changes->adjusted.results.count = count;
    for (uint32_t i = 0; i < count; i++) {
        const struct kafka_incremental_configs_resource *asked = &request->resources.items[i];
        changes->keys[i].name = asked->resource_name;
        changes->keys[i].number = asked->resource_type;
    }
    changes_run(changes, adjust);
}
