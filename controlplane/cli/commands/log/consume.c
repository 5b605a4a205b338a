// `weirctl topic consume`: a topic's records, a value a line.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes/escape.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/commands/log/reader.h"
#include "controlplane/cli/commands/log/topic.h"
#include "controlplane/cli/view/terminal.h"

static const struct option_rule option_from = {
    "--from", "POSITION", OPTION_TEXT,
    .help = "beginning, end, an offset, a time or an age [beginning]"};
static const struct option_rule option_follow = {"--follow",
                                                 .help = "wait for new records until interrupted"};

// Text as text. What is no UTF-8 has no string in JSON, and comes as hexadecimal digits under
// another key.
static void set_bytes(json_t *record, const char *key, const void *data, size_t size)
{
    json_t *text = data ? json_stringn(data, size) : json_null();
    if (text) {
        json_object_set_new(record, key, text);
        return;
    }
    char other[16];
    char *digits = malloc(2 * size + 1);
    if (!digits)
        return;
    escape_hex(data, size, digits);
    snprintf(other, sizeof(other), "%s_hex", key);
    json_object_set_new(record, other, json_string(digits));
    free(digits);
}

static json_t *headers_of(const rd_kafka_message_t *message)
{
    json_t *list = json_array();
    rd_kafka_headers_t *headers;
    const char *name;
    const void *value;
    size_t size;
    if (rd_kafka_message_headers(message, &headers))
        return list;
    for (size_t i = 0; rd_kafka_header_get_all(headers, i, &name, &value, &size) == 0; i++) {
        json_t *header = json_pack("{s:o}", "name", ipc_text(name));
        set_bytes(header, "value", value, size);
        json_array_append_new(list, header);
    }
    return list;
}

static void print_json(const rd_kafka_message_t *message)
{
    rd_kafka_timestamp_type_t kind;
    json_t *record = json_pack("{s:i, s:I, s:I}", "partition", (int)message->partition, "offset",
                               (json_int_t)message->offset, "time_ms",
                               (json_int_t)rd_kafka_message_timestamp(message, &kind));
    set_bytes(record, "key", message->key, message->key_len);
    set_bytes(record, "value", message->payload, message->len);
    json_object_set_new(record, "headers", headers_of(message));
    terminal_print_json(record, stdout, JSON_COMPACT);
    fputc('\n', stdout);
    json_decref(record);
}

static enum cli_exit print(struct topic_reader *reader, const rd_kafka_message_t *message)
{
    if (kafka_is_placeholder(message)) {
        fprintf(stderr,
                "weirctl: topic %s partition %" PRId32 " offset %" PRId64
                ": skipped, because the batch cannot be decoded\n",
                rd_kafka_topic_name(message->rkt), message->partition, message->offset);
        return CLI_OK;
    }
    if (options_given(reader->options, &option_json)) {
        print_json(message);
    } else {
        terminal_print_value(message->payload, message->len, stdout);
        fputc('\n', stdout);
    }
    reader->left--;
    return CLI_OK;
}

static enum cli_exit topic_consume(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    struct topic_reader reader = {
        .options = options,
        .take = print,
        .follows = options_given(options, &option_follow),
        .left = options_given(options, &option_count) ? options_number(options, &option_count)
                                                      : UINT64_MAX,
    };
    struct topic_place from;
    json_t *topic;
    enum cli_exit result = topic_place_of(options, &option_from, &from);
    if (result == CLI_OK)
        result = topic_describe(options, invocation->arguments[0], &topic);
    if (result != CLI_OK)
        return result;
    rd_kafka_topic_partition_list_t *starts = rd_kafka_topic_partition_list_new(0);
    result = topic_locate(options, topic, from, starts);
    if (result == CLI_OK)
        result = topic_read(&reader, topic, starts);
    if (result == CLI_OK && reader.records == 0)
        fputs("no records to read; use --follow to wait for new ones\n", stderr);
    rd_kafka_topic_partition_list_destroy(starts);
    json_decref(topic);
    return result;
}

const struct command consume_commands[] = {
    {
        .words = {"topic", "consume"},
        .arguments = {ARGUMENT_NAME},
        .names = {"show.topics", "topics", NULL},
        .usage = "NAME",
        .help = "print a topic's records, one value per line",
        .example = "weirctl topic consume orders --from 15m --follow",
        .options = {&option_json, &option_count, &option_from, &option_follow, &option_partition},
        .run = topic_consume,
    },
    {.words = {NULL}},
};
