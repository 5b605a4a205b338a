// `weirctl topic produce`: each line of the standard input becomes a record.
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "controlplane/cli/client/kafka.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/commands/log/topic.h"

#define LINE_BYTES_MAX 1000000 // librdkafka's `message.max.bytes`
#define READ_BYTES     65536

static const struct option_rule option_key_separator = {
    "--key-separator", "TEXT", OPTION_TEXT, .help = "split each line into key and value at TEXT"};

struct production {
    const char *topic;
    const char *separator; // of key and value; NULL: there are no keys
    struct kafka *kafka;
    rd_kafka_topic_t *handle;
    uint64_t acknowledged;
    bool has_read_all;
    rd_kafka_resp_err_t error; // the first one's
};

static void fail(struct production *production, rd_kafka_resp_err_t error)
{
    if (!production->error)
        production->error = error;
}

static void delivered(rd_kafka_t *client, const rd_kafka_message_t *message, void *context)
{
    struct production *production = context;
    if (message->err)
        fail(production, message->err);
    else
        production->acknowledged++;
}

static bool can_continue(const struct production *production)
{
    return !production->error && !kafka_is_lost(production->kafka);
}

// Gives a record to librdkafka, and waits while that has as many as it takes. False: no use to go
// on.
static bool give(struct production *production, const char *line, size_t size)
{
    const char *value = line, *key = NULL;
    size_t key_size = 0;
    if (production->separator) {
        size_t length = strlen(production->separator);
        const char *found = memmem(line, size, production->separator, length);
        key = found ? line : NULL;
        key_size = found ? (size_t)(found - line) : 0;
        value = found ? found + length : line;
    }
    size_t value_size = size - (size_t)(value - line);
    while (rd_kafka_produce(production->handle, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY,
                            (void *)(uintptr_t)value, value_size, key, key_size, NULL) != 0) {
        if (rd_kafka_last_error() == RD_KAFKA_RESP_ERR__QUEUE_FULL)
            rd_kafka_poll(kafka_client(production->kafka), KAFKA_LOOK_MS);
        else
            fail(production, rd_kafka_last_error());
        if (!can_continue(production))
            return false;
    }
    return true;
}

// Gives the complete lines at the start of `text`, and removes them from it. The first `searched`
// bytes have no line end. False: no use to go on.
static bool give_complete_lines(struct production *production, char *text, size_t *size,
                                size_t searched)
{
    char *line = text, *const end = text + *size;
    for (char *stop, *from = text + searched; (stop = memchr(from, '\n', (size_t)(end - from)));
         from = line = stop + 1)
        if (!give(production, line, (size_t)(stop - line)))
            return false;
    *size = (size_t)(end - line);
    memmove(text, line, *size);
    if (*size > LINE_BYTES_MAX)
        fail(production, RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE);
    return true;
}

// Takes acknowledgements while a pipe is idle. Returns as read() does, or 0 after a failure.
static ssize_t read_input(struct production *production, char *text)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    for (int wait_ms = 0; can_continue(production); wait_ms = KAFKA_LOOK_MS) {
        const long ready = TEMP_FAILURE_RETRY(poll(&input, 1, wait_ms));
        rd_kafka_poll(kafka_client(production->kafka), 0);
        if (ready != 0 && can_continue(production))
            return TEMP_FAILURE_RETRY(read(STDIN_FILENO, text, READ_BYTES));
    }
    return 0;
}

// CLI_LOCAL: the input cannot be read.
static enum cli_exit give_lines(struct production *production)
{
    char *text = memory_need(LINE_BYTES_MAX + READ_BYTES);
    size_t size = 0;
    ssize_t got;
    while ((got = read_input(production, text + size)) > 0) {
        size += (size_t)got;
        if (!give_complete_lines(production, text, &size, size - (size_t)got))
            break;
    }
    const int error = got < 0 ? errno : 0;
    production->has_read_all = got == 0 && can_continue(production);
    if (production->has_read_all && size > 0)
        give(production, text, size);
    free(text);
    return error ? CLI_FAIL(CLI_LOCAL, "cannot read standard input: %s\n", strerror(error))
                 : CLI_OK;
}

static enum cli_exit produce(struct production *production)
{
    rd_kafka_t *client = kafka_client(production->kafka);
    production->handle = rd_kafka_topic_new(client, production->topic, NULL);
    if (!production->handle)
        return kafka_refused(production->topic, rd_kafka_last_error());
    enum cli_exit result = give_lines(production);
    rd_kafka_topic_destroy(production->handle);
    while (rd_kafka_outq_len(client) > 0 && !kafka_is_lost(production->kafka))
        rd_kafka_poll(client, KAFKA_LOOK_MS);
    rd_kafka_poll(client, 0);
    if (rd_kafka_outq_len(client) > 0 ||
        (kafka_is_lost(production->kafka) && !production->has_read_all))
        return kafka_lost();
    return production->error ? kafka_refused(production->topic, production->error) : result;
}

static enum cli_exit topic_produce(const struct invocation *invocation)
{
    static const struct kafka_setting settings[] = {
        {"enable.idempotence", "true"}, // what is sent again after a cut connection is stored once
        {"message.timeout.ms", "30000"},
        {"sticky.partitioning.linger.ms", "0"}, // or a burst of tasks would all reach one worker
        {NULL, NULL}};
    const struct options *options = invocation->options;
    struct production production = {.topic = invocation->arguments[0],
                                    .separator = options_text(options, &option_key_separator)};
    json_t *topic;
    enum cli_exit result = topic_describe(options, production.topic, &topic);
    if (result != CLI_OK)
        return result;
    json_decref(topic);
    result =
        kafka_open(options, RD_KAFKA_PRODUCER, settings, delivered, &production, &production.kafka);
    if (result != CLI_OK)
        return result;
    result = produce(&production);
    kafka_close(production.kafka);
    if (options_given(options, &option_json)) {
        request_print_new(json_pack("{s:I}", "records", (json_int_t)production.acknowledged));
    } else
        printf("%" PRIu64 " record%s acknowledged\n", production.acknowledged,
               production.acknowledged == 1 ? "" : "s");
    return result;
}

const struct command produce_commands[] = {
    {
        .words = {"topic", "produce"},
        .arguments = {ARGUMENT_NAME},
        .names = {"show.topics", "topics", NULL},
        .usage = "NAME",
        .help = "append each line of standard input and wait for acknowledgement",
        .example = "weirctl topic produce orders < orders.txt",
        .options = {&option_json, &option_key_separator},
        .target = TARGET_PLANE_CHANGE,
        .run = topic_produce,
    },
    {.words = {NULL}},
};
