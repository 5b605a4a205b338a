// What the log has: `weirctl topic list` and `weirctl topic show`.
#include <stdio.h>

#include "base/ipc/json_get.h"
#include "dataplane/daemon/daemon.h"
#include "storage/kafka/topics/topic_config.h"

static void set_limit(json_t *item, const char *key, uint64_t limit, uint64_t unit)
{
    if (limit != UINT64_MAX)
        json_object_set_new(item, key, json_integer((json_int_t)(limit / unit)));
}

static json_t *topic_of(const struct store *store, const struct topic *topic)
{
    struct store_topic view = topic_view(topic);
    uint64_t records = 0, bytes = 0;
    for (uint32_t i = 0; i < view.partitions; i++) {
        struct store_offsets offsets =
            partition_offsets(partitions_find(store->partitions, view.name, i));
        records += offsets.next - offsets.first;
        bytes += offsets.bytes;
    }
    json_t *item = json_pack("{s:s%, s:I, s:I, s:I, s:s, s:b}", "name", view.name.data,
                             view.name.size, "partitions", (json_int_t)view.partitions, "records",
                             (json_int_t)records, "bytes", (json_int_t)bytes, "durability",
                             durability_word(view.durability), "compacted", view.compacted);
    set_limit(item, "retention_s", view.retention_ms, 1000);
    set_limit(item, "retention_bytes", view.retention_bytes, 1);
    return item;
}

struct listing {
    const char *path; // of the log
    json_t *result;
};

// On the log's thread.
static void list(void *context, const struct store *store)
{
    struct listing *listing = context;
    json_t *topics = json_array();
    const struct store_figures *figures = store_figures(store);
    struct store_space space = space_usage(store->cleaner);
    const struct topic *topic;
    for (uint32_t place = 0; (topic = partitions_next_topic(store->partitions, &place));)
        json_array_append_new(topics, topic_of(store, topic));
    json_t *log = json_pack("{s:o, s:I, s:I, s:s}", "path", ipc_text(listing->path), "size_bytes",
                            (json_int_t)space.bytes, "used_bytes", (json_int_t)space.used_bytes,
                            "commit", device_commit_text(space.commit));
    listing->result = json_pack("{s:o, s:o, s:I, s:I, s:I}", "log", log, "topics", topics,
                                "recovered_batches", (json_int_t)figures->recovered,
                                "unfinished_bytes", (json_int_t)figures->unfinished, "rotten_bytes",
                                (json_int_t)(figures->journal_rotten + figures->rotten));
    json_object_set_new(listing->result, "failed",
                        json_boolean(journal_has_failed(store->journal)));
}

void show_topics(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    struct listing listing = {.path = daemon->config->log.path};
    if (log_worker_look(daemon->log, list, &listing))
        log_is_silent(reply);
    reply->result = listing.result;
}

struct question {
    struct span name;
    json_int_t partition; // the only one to list; negative: all
    json_t *result;
};

// Lists the settings that were set for the topic, by their Kafka names.
static json_t *configs_of(const struct store *store, const struct store_topic *view)
{
    struct store_limits limits = space_limits(store->cleaner);
    struct topic_settings settings;
    json_t *configs = json_array();
    topic_settings_load(&settings, view);
    for (enum topic_key key = 0; key < TOPIC_KEYS; key++) {
        char value[TOPIC_VALUE_SIZE];
        if (!topic_settings_has(&settings, key))
            continue;
        topic_settings_format(&settings, key, &limits, value);
        json_array_append_new(
            configs, json_pack("{s:s, s:s}", "name", topic_configs[key].name, "value", value));
    }
    return configs;
}

static void describe(void *context, const struct store *store)
{
    struct question *question = context;
    const struct topic *topic = partitions_find_topic(store->partitions, question->name);
    if (!topic)
        return;
    struct store_topic view = topic_view(topic);
    json_t *partitions = json_array();
    for (uint32_t i = 0; i < view.partitions; i++) {
        if (question->partition >= 0 && question->partition != i)
            continue;
        struct store_offsets offsets =
            partition_offsets(partitions_find(store->partitions, view.name, i));
        json_array_append_new(
            partitions,
            json_pack("{s:I, s:I, s:I, s:I, s:I}", "partition", (json_int_t)i, "first_offset",
                      (json_int_t)offsets.first, "next_offset", (json_int_t)offsets.next, "bytes",
                      (json_int_t)offsets.bytes, "stable_offset", (json_int_t)offsets.stable));
    }
    question->result = topic_of(store, topic);
    json_object_set_new(question->result, "partitions", partitions);
    char id[2 * sizeof(view.id) + 1];
    for (size_t i = 0; i < sizeof(view.id); i++)
        snprintf(id + 2 * i, 3, "%02x", view.id[i]);
    json_object_set_new(question->result, "id", json_string(id));
    json_object_set_new(question->result, "stamped", json_boolean(view.stamped));
    json_object_set_new(question->result, "configs", configs_of(store, &view));
    if (view.compacted)
        set_limit(question->result, "tombstone_s", view.tombstone_ms, 1000);
}

void show_topic(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    struct question question = {.name = span_of_string(get_text(arguments, "name")),
                                .partition = ipc_number_or(arguments, "partition", -1)};
    if (log_worker_look(daemon->log, describe, &question))
        log_is_silent(reply);
    else if (!question.result)
        log_has_no_topic(question.name, reply);
    reply->result = question.result;
}
