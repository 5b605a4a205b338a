#include "controlplane/cli/commands/log/topic.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/ipc/json_get.h"
#include "controlplane/cli/client/kafka.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/client/show.h"
#include "controlplane/cli/commands/log/reader.h"

#define TRANSACTION_POLLS   100
#define TRANSACTION_POLL_US 50000U

const struct option_rule option_partition = {"--partition", "N", OPTION_NUMBER, .allows_zero = true,
                                             .help = "only this partition, numbered from 0"};
static const struct option_rule option_partitions = {
    "--partitions", "N", OPTION_NUMBER, .help = "number of partitions [log.create-topics]"};
static const struct option_rule option_durability = {
    "--durability", "LEVEL", OPTION_TEXT,
    .help = "failure that records survive: power-cut, process-crash or none [power-cut]"};
static const struct option_rule option_retention = {
    "--retention", "AGE", OPTION_AGE,
    .help = "how long records are kept, or `forever` [log.retention]"};
static const struct option_rule option_retention_bytes = {
    "--retention-bytes", "SIZE", OPTION_BYTES,
    .help = "size limit per partition, such as 10GiB, or `none` [log.retention-bytes]"};
static const struct option_rule option_when_full = {
    "--when-full", "ACTION", OPTION_TEXT, .help = "in a full log: refuse or drop-oldest [refuse]"};
static const struct option_rule option_compacted = {"--compacted",
                                                    .help = "keep the last record of each key"};

static enum error print_log(const json_t *log, FILE *out, FILE *notes)
{
    static const struct view view = {
        .rows = "log",
        .columns =
            {
                {"LOG", "path", VIEW_TEXT, NULL},
                {"SIZE", "size_bytes", VIEW_BYTES, NULL},
                {"USED", "used_bytes", VIEW_BYTES, NULL},
                {"SYNC-METHOD", "commit", VIEW_TEXT, NULL},
            },
    };
    json_t *rows = json_pack("{s:[O]}", "log", log);
    enum error error = rows ? view_print(&view, rows, true, out, notes) : ERROR_INVALID;
    json_decref(rows);
    fputc('\n', out);
    return error;
}

static enum error view_topics(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view topics = {
        .rows = "topics",
        .none = "no topics; create one with weirctl topic create",
        .columns =
            {
                {"TOPIC", "name", VIEW_TEXT, NULL},
                {"PARTITIONS", "partitions", VIEW_COUNT, NULL},
                {"RECORDS", "records", VIEW_COUNT, NULL},
                {"SIZE", "bytes", VIEW_BYTES, NULL},
                {"DURABILITY", "durability", VIEW_TEXT, NULL},
                {"RETENTION", "retention_s", VIEW_AGE, NULL},
            },
    };
    enum error error = print_log(json_object_get(result, "log"), out, notes);
    if (!error)
        error = view_print(&topics, result, all, out, notes);
    json_int_t rotten = get_integer(result, "rotten_bytes");
    if (!error && rotten > 0)
        fprintf(notes,
                "%lld bytes are corrupt and their records are lost; see the data plane's log\n",
                (long long)rotten);
    if (!error && get_flag(result, "failed"))
        fputs("the log has failed and refuses records; see the data plane's log\n", notes);
    return error;
}

static enum error view_topic(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view_column lines[] = {
        {"topic", "name", VIEW_TEXT, NULL},
        {"durability", "durability", VIEW_TEXT, NULL},
        {"retention", "retention_s", VIEW_AGE, NULL},
        {"retention per partition", "retention_bytes", VIEW_BYTES, NULL},
        {"compacted", "compacted", VIEW_YES_NO, NULL},
        {"records", "records", VIEW_COUNT, NULL},
        {"size", "bytes", VIEW_BYTES, NULL},
    };
    static const struct view partitions = {
        .rows = "partitions",
        .columns =
            {
                {"PARTITION", "partition", VIEW_COUNT, NULL},
                {"FIRST-OFFSET", "first_offset", VIEW_COUNT, NULL},
                {"NEXT-OFFSET", "next_offset", VIEW_COUNT, NULL},
                {"SIZE", "bytes", VIEW_BYTES, NULL},
                {"STABLE-OFFSET", "stable_offset", VIEW_COUNT, NULL},
            },
    };
    static const struct view configs = {
        .rows = "configs",
        .columns =
            {
                {"SETTING", "name", VIEW_TEXT, NULL},
                {"VALUE", "value", VIEW_TEXT, NULL},
            },
    };
    enum error error = view_print_lines(lines, COUNT_OF(lines), result, out);
    if (!error)
        error = view_print_below(&partitions, result, all, out, notes);
    return error ? error : view_print_if_any(&configs, result, true, out, notes);
}

// A log that hangs is waited for as long as a data plane is.
static const struct kafka_setting patience[] = {{"socket.timeout.ms", "10000"}, {NULL, NULL}};

// Returns the broker's error for the one topic of a request. `message` is borrowed from the event.
static rd_kafka_resp_err_t error_of(rd_kafka_event_t *event, const char **message)
{
    size_t count = 0;
    const rd_kafka_topic_result_t **topics;
    if (rd_kafka_event_AlterConfigs_result(event)) {
        const rd_kafka_ConfigResource_t **resources =
            rd_kafka_AlterConfigs_result_resources(event, &count);
        *message = count > 0 ? rd_kafka_ConfigResource_error_string(resources[0]) : NULL;
        return count > 0 ? rd_kafka_ConfigResource_error(resources[0]) : RD_KAFKA_RESP_ERR__BAD_MSG;
    }
    if (rd_kafka_event_DeleteRecords_result(event)) {
        const rd_kafka_topic_partition_list_t *list = rd_kafka_DeleteRecords_result_offsets(event);
        for (int i = 0; i < list->cnt; i++)
            if (list->elems[i].err)
                return list->elems[i].err;
        return RD_KAFKA_RESP_ERR_NO_ERROR;
    }
    if (rd_kafka_event_CreateTopics_result(event))
        topics = rd_kafka_CreateTopics_result_topics(event, &count);
    else if (rd_kafka_event_CreatePartitions_result(event))
        topics = rd_kafka_CreatePartitions_result_topics(event, &count);
    else
        topics = rd_kafka_DeleteTopics_result_topics(event, &count);
    *message = count > 0 ? rd_kafka_topic_result_error_string(topics[0]) : NULL;
    return count > 0 ? rd_kafka_topic_result_error(topics[0]) : RD_KAFKA_RESP_ERR__BAD_MSG;
}

// Reports an error unless it is `tolerated`.
static enum cli_exit await_result_or(struct kafka *kafka, rd_kafka_queue_t *queue,
                                     const char *topic, rd_kafka_resp_err_t tolerated)
{
    rd_kafka_event_t *event = kafka_await(kafka, queue);
    if (!event)
        return kafka_lost();
    const char *message = NULL;
    rd_kafka_resp_err_t error = rd_kafka_event_error(event);
    if (!error)
        error = error_of(event, &message);
    enum cli_exit result = CLI_OK;
    if (error && error != tolerated) {
        // librdkafka's version of DeleteTopics carries no message.
        bool explained = message && strcmp(message, rd_kafka_err2str(error)) != 0;
        result = explained ? kafka_refused_because(topic, message) : kafka_refused(topic, error);
    }
    rd_kafka_event_destroy(event);
    return result;
}

static enum cli_exit await_result(struct kafka *kafka, rd_kafka_queue_t *queue, const char *topic)
{
    return await_result_or(kafka, queue, topic, RD_KAFKA_RESP_ERR_NO_ERROR);
}

enum cli_exit topic_create_if_missing(struct kafka *kafka, const char *name)
{
    error_buffer why;
    rd_kafka_NewTopic_t *topic = rd_kafka_NewTopic_new(name, 1, 1, why, sizeof(why));
    if (!topic)
        return kafka_refused_because(name, why);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(kafka_client(kafka));
    rd_kafka_CreateTopics(kafka_client(kafka), &topic, 1, NULL, queue);
    enum cli_exit result =
        await_result_or(kafka, queue, name, RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS);
    rd_kafka_queue_destroy(queue);
    rd_kafka_NewTopic_destroy(topic);
    return result;
}

static enum cli_exit done(const struct options *options, const char *topic, const char *what)
{
    if (options_given(options, &option_json)) {
        request_print_new(json_pack("{s:s, s:b}", "name", topic, what, true));
    } else
        printf("topic %s %s\n", topic, what);
    return CLI_OK;
}

// Returns the given options as an object of Kafka's setting names and values, or NULL.
static json_t *settings_of(const struct options *options)
{
    static const struct {
        const struct option_rule *option;
        const char *name;
    } numbers[] = {{&option_retention, "retention.ms"},
                   {&option_retention_bytes, "retention.bytes"}};
    const char *durability = options_text(options, &option_durability);
    const char *action = options_text(options, &option_when_full);
    // Text that is not UTF-8 must reach the broker, which refuses it.
    json_t *settings = json_pack("{s:o*, s:o*, s:s*}", "durability",
                                 durability ? json_string_nocheck(durability) : NULL, "when.full",
                                 action ? json_string_nocheck(action) : NULL, "cleanup.policy",
                                 options_given(options, &option_compacted) ? "compact" : NULL);
    for (size_t i = 0; settings && i < COUNT_OF(numbers); i++) {
        if (!options_given(options, numbers[i].option))
            continue;
        // OPTIONS_FOREVER becomes -1, which is that.
        int64_t number = (int64_t)options_number(options, numbers[i].option);
        if (json_object_set_new(settings, numbers[i].name, json_sprintf("%" PRId64, number))) {
            json_decref(settings);
            return NULL;
        }
    }
    return settings;
}

static void warn_if_retention_is_unused(const struct options *options, const json_t *settings)
{
    if (field_is(settings, "cleanup.policy", "compact") &&
        (options_given(options, &option_retention) ||
         options_given(options, &option_retention_bytes)))
        fputs("weirctl: retention has no effect on a topic with cleanup.policy=compact\n", stderr);
}

static enum cli_exit topic_create(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    const char *name = invocation->arguments[0];
    int partitions = options_given(options, &option_partitions)
                         ? (int)options_number(options, &option_partitions)
                         : -1; // as many as log.create-topics says
    error_buffer why;
    rd_kafka_NewTopic_t *topic = rd_kafka_NewTopic_new(name, partitions, 1, why, sizeof(why));
    if (!topic)
        return kafka_refused_because(name, "the partition count exceeds the partition limit");
    json_t *settings = settings_of(options);
    JSON_FOR_EACH_FIELD (key, value, settings)
        rd_kafka_NewTopic_set_config(topic, key, json_string_value(value));
    struct kafka *kafka = NULL;
    enum cli_exit result =
        settings ? kafka_open(options, RD_KAFKA_PRODUCER, patience, NULL, NULL, &kafka)
                 : request_no_memory();
    if (result == CLI_OK) {
        rd_kafka_queue_t *queue = rd_kafka_queue_new(kafka_client(kafka));
        rd_kafka_CreateTopics(kafka_client(kafka), &topic, 1, NULL, queue);
        result = await_result(kafka, queue, name);
        rd_kafka_queue_destroy(queue);
        kafka_close(kafka);
    }
    if (result == CLI_OK)
        warn_if_retention_is_unused(options, settings);
    json_decref(settings);
    rd_kafka_NewTopic_destroy(topic);
    return result == CLI_OK ? done(options, name, "created") : result;
}

// librdkafka 2.0 has no IncrementalAlterConfigs, and AlterConfigs resets the settings that it
// omits. This therefore adds the topic's other settings to `settings` and sends all of them.
static enum cli_exit alter_settings(struct kafka *kafka, rd_kafka_queue_t *queue, const char *name,
                                    const json_t *topic, json_t *settings)
{
    const json_t *configs = json_object_get(topic, "configs");
    if (!json_is_array(configs))
        return request_not_understood("show.topic");
    JSON_FOR_EACH (config, configs) {
        const char *key = get_text(config, "name");
        json_t *value = json_object_get(config, "value");
        if (!key || !json_is_string(value))
            return request_not_understood("show.topic");
        if (!json_object_get(settings, key) && json_object_set(settings, key, value))
            return request_no_memory();
    }
    rd_kafka_ConfigResource_t *resource =
        rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, name);
    JSON_FOR_EACH_FIELD (key, value, settings)
        rd_kafka_ConfigResource_set_config(resource, key, json_string_value(value));
    rd_kafka_AlterConfigs(kafka_client(kafka), &resource, 1, NULL, queue);
    rd_kafka_ConfigResource_destroy(resource);
    return await_result(kafka, queue, name);
}

static enum cli_exit add_partitions(struct kafka *kafka, rd_kafka_queue_t *queue, const char *name,
                                    size_t count)
{
    error_buffer why;
    rd_kafka_NewPartitions_t *wanted = rd_kafka_NewPartitions_new(name, count, why, sizeof(why));
    if (!wanted)
        return kafka_refused_because(name, "the partition count exceeds the partition limit");
    rd_kafka_CreatePartitions(kafka_client(kafka), &wanted, 1, NULL, queue);
    rd_kafka_NewPartitions_destroy(wanted);
    return await_result(kafka, queue, name);
}

// Partitions come last, because adding them cannot be undone.
static enum cli_exit alter(const struct options *options, const char *name, const json_t *topic,
                           json_t *settings)
{
    struct kafka *kafka;
    enum cli_exit result = kafka_open(options, RD_KAFKA_PRODUCER, patience, NULL, NULL, &kafka);
    if (result != CLI_OK)
        return result;
    rd_kafka_queue_t *queue = rd_kafka_queue_new(kafka_client(kafka));
    size_t count = options_number(options, &option_partitions);
    bool has_settings = json_object_size(settings) > 0;
    if (has_settings)
        result = alter_settings(kafka, queue, name, topic, settings);
    if (result == CLI_OK && count > 0 &&
        count != json_array_size(json_object_get(topic, "partitions"))) {
        result = add_partitions(kafka, queue, name, count);
        if (result != CLI_OK && has_settings)
            fputs("  the other settings were changed\n", stderr);
    }
    rd_kafka_queue_destroy(queue);
    kafka_close(kafka);
    return result;
}

static enum cli_exit topic_alter(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    const char *name = invocation->arguments[0];
    json_t *settings = settings_of(options), *topic = NULL;
    if (!settings)
        return request_no_memory();
    enum cli_exit result = CLI_USAGE;
    if (json_object_size(settings) > 0 || options_given(options, &option_partitions))
        result = topic_describe(options, name, &topic);
    else
        fputs("weirctl: `topic alter` requires a setting to change\n"
              "  example: weirctl topic alter orders --retention 12h\n",
              stderr);
    if (result == CLI_OK) {
        result = alter(options, name, topic, settings);
        json_decref(topic);
    }
    if (result == CLI_OK)
        warn_if_retention_is_unused(options, settings);
    json_decref(settings);
    return result == CLI_OK ? done(options, name, "altered") : result;
}

static enum cli_exit topic_delete(const struct invocation *invocation)
{
    const char *name = invocation->arguments[0];
    struct kafka *kafka;
    enum cli_exit result =
        kafka_open(invocation->options, RD_KAFKA_PRODUCER, patience, NULL, NULL, &kafka);
    if (result != CLI_OK)
        return result;
    rd_kafka_DeleteTopic_t *topic = rd_kafka_DeleteTopic_new(name);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(kafka_client(kafka));
    rd_kafka_DeleteTopics(kafka_client(kafka), &topic, 1, NULL, queue);
    result = await_result(kafka, queue, name);
    rd_kafka_queue_destroy(queue);
    rd_kafka_DeleteTopic_destroy(topic);
    kafka_close(kafka);
    return result == CLI_OK ? done(invocation->options, name, "deleted") : result;
}

static enum cli_exit delete_records(const struct options *options, const char *name,
                                    const rd_kafka_topic_partition_list_t *before)
{
    struct kafka *kafka;
    enum cli_exit result = kafka_open(options, RD_KAFKA_PRODUCER, patience, NULL, NULL, &kafka);
    if (result != CLI_OK)
        return result;
    rd_kafka_DeleteRecords_t *request = rd_kafka_DeleteRecords_new(before);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(kafka_client(kafka));
    rd_kafka_DeleteRecords(kafka_client(kafka), &request, 1, NULL, queue);
    result = await_result(kafka, queue, name);
    rd_kafka_queue_destroy(queue);
    rd_kafka_DeleteRecords_destroy(request);
    kafka_close(kafka);
    return result;
}

// Pending records are no longer in their delay topic, so emptying it does not cancel them.
static void warn_if_delay_topic(const struct options *options, const char *name)
{
    json_t *delays;
    if (request_query(options, "show.delays", NULL, &delays, NULL) != CLI_OK)
        return;
    JSON_FOR_EACH (pair, json_object_get(delays, "topics")) {
        if (strcmp(get_text_or(pair, "topic", ""), name) == 0)
            fprintf(stderr,
                    "weirctl: the pending records of this delay topic are still delivered\n"
                    "  cancel them with weirctl delay drop %s\n",
                    get_text_or(pair, "target", ""));
    }
    json_decref(delays);
}

// Moves `ends` to the partitions' next offsets, and waits until no transaction before them is open.
// Such a transaction would commit without its deleted records.
static enum cli_exit await_transactions(const struct options *options, const json_t *topic,
                                        rd_kafka_topic_partition_list_t *ends)
{
    const json_t *partitions = json_object_get(topic, "partitions");
    for (int i = 0; i < ends->cnt; i++)
        ends->elems[i].offset = get_integer(
            json_array_get(partitions, (size_t)ends->elems[i].partition), "next_offset");
    const char *name = get_text_or(topic, "name", "");
    for (int polls = 0, i = 0; polls < TRANSACTION_POLLS; polls++, usleep(TRANSACTION_POLL_US)) {
        json_t *current = NULL;
        enum cli_exit result = topic_describe(options, name, &current);
        if (result != CLI_OK)
            return result;
        while (i < ends->cnt &&
               topic_stable_offset(current, ends->elems[i].partition) >= ends->elems[i].offset)
            i++;
        json_decref(current);
        if (i == ends->cnt)
            return CLI_OK;
    }
    return kafka_refused_because(name, "a transaction is open, so nothing was deleted\n"
                                       "  let it end, or see weirctl transaction list");
}

static enum cli_exit topic_empty(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    const char *name = invocation->arguments[0];
    json_t *topic = NULL;
    enum cli_exit result = topic_describe(options, name, &topic);
    if (result != CLI_OK)
        return result;
    rd_kafka_topic_partition_list_t *ends = rd_kafka_topic_partition_list_new(0);
    result = topic_locate(options, topic, (struct topic_place){.offset = 0}, ends);
    if (result == CLI_OK)
        result = await_transactions(options, topic, ends);
    if (result == CLI_OK)
        result = delete_records(options, name, ends);
    rd_kafka_topic_partition_list_destroy(ends);
    json_decref(topic);
    if (result != CLI_OK)
        return result;
    warn_if_delay_topic(options, name);
    return done(options, name, "emptied");
}

enum cli_exit topic_describe(const struct options *options, const char *name, json_t **topic)
{
    json_t *arguments = json_pack("{s:s}", "name", name);
    if (!arguments)
        return request_not_utf8();
    return request_query(options, "show.topic", arguments, topic, NULL);
}

const struct command topic_commands[] = {
    {
        .words = {"topic", "list"},
        .help = "topics with records, bytes and durability; log usage",
        .example = "weirctl topic list --watch",
        .options = {SHOW_OPTIONS},
        .method = "show.topics",
        .view = view_topics,
    },
    {
        .words = {"topic", "show"},
        .arguments = {ARGUMENT_NAME},
        .names = {"show.topics", "topics", NULL},
        .usage = "NAME",
        .help = "a topic's settings and partition offsets",
        .example = "weirctl topic show orders",
        .options = {SHOW_OPTIONS},
        .method = "show.topic",
        .view = view_topic,
        .run = show_named,
    },
    {
        .words = {"topic", "create"},
        .arguments = {ARGUMENT_NEW},
        .usage = "NAME",
        .help = "create a topic",
        .example = "weirctl topic create orders --partitions 8 --retention 30d",
        .options = {&option_json, &option_partitions, &option_durability, &option_retention,
                    &option_retention_bytes, &option_when_full, &option_compacted},
        .target = TARGET_PLANE_CHANGE,
        .run = topic_create,
    },
    {
        .words = {"topic", "alter"},
        .arguments = {ARGUMENT_NAME},
        .names = {"show.topics", "topics", NULL},
        .usage = "NAME",
        .help = "change the given settings of a topic and keep the others",
        .example = "weirctl topic alter orders --retention 12h",
        .options = {&option_json, &option_partitions, &option_durability, &option_retention,
                    &option_retention_bytes, &option_when_full},
        .target = TARGET_PLANE_CHANGE,
        .run = topic_alter,
    },
    {
        .words = {"topic", "empty"},
        .arguments = {ARGUMENT_NAME},
        .names = {"show.topics", "topics", NULL},
        .usage = "NAME",
        .help = "delete a topic's records, and keep its settings and offsets",
        .example = "weirctl topic empty orders",
        .options = {&option_json, &option_partition},
        .target = TARGET_PLANE_CHANGE,
        .run = topic_empty,
    },
    {
        .words = {"topic", "delete"},
        .arguments = {ARGUMENT_NAME},
        .names = {"show.topics", "topics", NULL},
        .usage = "NAME",
        .help = "delete a topic and all its records",
        .example = "weirctl topic delete orders",
        .options = {&option_json},
        .target = TARGET_PLANE_CHANGE,
        .run = topic_delete,
    },
    {.words = {NULL}},
};
