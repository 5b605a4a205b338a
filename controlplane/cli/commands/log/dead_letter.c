// Each letter gets a new producer. A producer that stays would remember a topic that was deleted,
// and its metadata requests would create that topic again.
#include "controlplane/cli/commands/log/dead_letter.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/number.h"
#include "controlplane/cli/commands/log/topic.h"

#define REFERENCE_HEADER "weir-record-omitted"
#define TOPIC_HEADER     "weir-source-topic"
#define PARTITION_HEADER "weir-source-partition"
#define OFFSET_HEADER    "weir-source-offset"
#define ATTEMPTS_HEADER  "weir-attempts"
#define ERROR_HEADER     "weir-error"
#define POSITION_SIZE    320
#define PLAIN_SIZE_MAX   1000000u // bytes; the log closes the connection for a much larger request

const struct option_rule option_dead_letter = {
    "--dead-letter", "TOPIC", OPTION_TEXT,
    .help = "topic for records that keep failing [TOPIC.dead-letter]"};

// In the order in which they are tried.
enum form {
    FORM_PLAIN,
    FORM_COMPRESSED,
    FORM_REFERENCE,
};

struct delivery {
    struct kafka *producer;
    struct kafka_report report;
};

static void set_header(rd_kafka_headers_t *headers, const char *name, const char *value)
{
    rd_kafka_header_remove(headers, name);
    rd_kafka_header_add(headers, name, -1, value, -1);
}

static void set_number_header(rd_kafka_headers_t *headers, const char *name, int64_t number)
{
    char text[24];
    snprintf(text, sizeof(text), "%" PRId64, number);
    set_header(headers, name, text);
}

static rd_kafka_headers_t *make_headers(const struct dead_letter *letter, enum form form)
{
    rd_kafka_headers_t *headers;
    if (form == FORM_REFERENCE || rd_kafka_message_headers(letter->record, &headers))
        headers = rd_kafka_headers_new(6);
    else
        headers = rd_kafka_headers_copy(headers);
    set_header(headers, TOPIC_HEADER, letter->source_topic);
    set_number_header(headers, PARTITION_HEADER, letter->partition);
    set_number_header(headers, OFFSET_HEADER, letter->offset);
    set_number_header(headers, ATTEMPTS_HEADER, (int64_t)letter->attempts);
    set_header(headers, ERROR_HEADER, letter->error);
    if (form == FORM_REFERENCE)
        set_header(headers, REFERENCE_HEADER, letter->record ? "too-large" : "undecodable");
    return headers;
}

static size_t record_size(const rd_kafka_message_t *record)
{
    size_t total = record->key_len + record->len, size;
    rd_kafka_headers_t *headers;
    const char *name;
    const void *value;
    if (!rd_kafka_message_headers(record, &headers))
        for (size_t i = 0; !rd_kafka_header_get_all(headers, i, &name, &value, &size); i++)
            total += strlen(name) + size + 2;
    return total;
}

static size_t format_position(const char *topic, int32_t partition, int64_t offset,
                              char position[POSITION_SIZE])
{
    snprintf(position, POSITION_SIZE, "%s/%" PRId32 "/%" PRId64, topic, partition, offset);
    return strlen(position);
}

// Waits for the broker's verdict, which goes to `delivery->report.error`. With `position_as_key`,
// the letter's key is its record's position.
static enum cli_exit produce(struct delivery *delivery, const char *topic,
                             const struct dead_letter *letter, enum form form, bool position_as_key)
{
    rd_kafka_t *client = kafka_client(delivery->producer);
    char position[POSITION_SIZE], empty[] = "";
    rd_kafka_message_t content =
        form == FORM_REFERENCE ? (rd_kafka_message_t){.payload = empty} : *letter->record;
    if (position_as_key) {
        content.key = position;
        content.key_len =
            format_position(letter->source_topic, letter->partition, letter->offset, position);
    }
    rd_kafka_headers_t *headers = make_headers(letter, form);
    delivery->report.error = rd_kafka_producev(
        client, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_KEY(content.key, content.key_len),
        RD_KAFKA_V_VALUE(content.payload, content.len), RD_KAFKA_V_HEADERS(headers),
        RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_END);
    if (delivery->report.error) {
        rd_kafka_headers_destroy(headers);
        return CLI_OK;
    }
    return kafka_await_report(delivery->producer, &delivery->report) ? CLI_OK : kafka_lost();
}

static enum cli_exit open_producer(const struct options *options, const char *topic, enum form form,
                                   struct delivery *delivery)
{
    // Without retries, a closed connection can be told from a full log.
    const struct kafka_setting settings[] = {
        {"compression.codec", form == FORM_COMPRESSED ? "zstd" : "none"},
        {"retries", form == FORM_COMPRESSED ? "0" : "1000"},
        {"message.timeout.ms", "30000"},
        {"message.max.bytes", "1000000000"}, // the broker decides what is too large
        {"linger.ms", "0"},
        {NULL, NULL}};
    enum cli_exit result = kafka_open(options, RD_KAFKA_PRODUCER, settings, kafka_store_report,
                                      &delivery->report, &delivery->producer);
    if (result != CLI_OK)
        return result;
    result = topic_create_if_missing(delivery->producer, topic);
    if (result != CLI_OK)
        kafka_close(delivery->producer);
    return result;
}

// Otherwise librdkafka would ask only at its next scan, up to a second later.
static void find_leaders(rd_kafka_t *client, const char *topic)
{
    const struct rd_kafka_metadata *metadata;
    rd_kafka_topic_t *handle = rd_kafka_topic_new(client, topic, NULL);
    if (!handle)
        return;
    if (!rd_kafka_metadata(client, 0, handle, &metadata, KAFKA_LOOK_MS))
        rd_kafka_metadata_destroy(metadata);
    rd_kafka_topic_destroy(handle);
}

static enum cli_exit send_as(const struct options *options, const char *topic,
                             const struct dead_letter *letter, enum form form,
                             rd_kafka_resp_err_t *error)
{
    struct delivery delivery = {.producer = NULL};
    enum cli_exit result = open_producer(options, topic, form, &delivery);
    if (result != CLI_OK)
        return result;
    find_leaders(kafka_client(delivery.producer), topic);
    result = produce(&delivery, topic, letter, form, form == FORM_REFERENCE);
    if (result == CLI_OK && delivery.report.error == RD_KAFKA_RESP_ERR_INVALID_RECORD &&
        form != FORM_REFERENCE && !letter->record->key) // a compacted topic needs a key
        result = produce(&delivery, topic, letter, form, true);
    *error = delivery.report.error;
    kafka_close(delivery.producer);
    return result;
}

static bool is_too_large(const struct dead_letter *letter, rd_kafka_resp_err_t error)
{
    if (error == RD_KAFKA_RESP_ERR__TRANSPORT || error == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT)
        return record_size(letter->record) > PLAIN_SIZE_MAX;
    return error == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE;
}

enum cli_exit dead_letter_send(const struct options *options, const char *topic,
                               const struct dead_letter *letter)
{
    enum form form = FORM_REFERENCE;
    if (letter->record)
        form = record_size(letter->record) > PLAIN_SIZE_MAX ? FORM_COMPRESSED : FORM_PLAIN;
    for (;; form++) {
        rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
        enum cli_exit result = send_as(options, topic, letter, form, &error);
        if (result != CLI_OK || !error)
            return result;
        if (form == FORM_REFERENCE || !is_too_large(letter, error))
            return kafka_refused(topic, error);
        if (form == FORM_COMPRESSED)
            fprintf(stderr,
                    "weirctl: topic %s: the record is too large, so the dead letter has only its "
                    "position\n",
                    topic);
    }
}

enum cli_exit dead_letter_prepare(const struct options *options, const char *topic)
{
    struct delivery delivery = {.producer = NULL};
    enum cli_exit result = open_producer(options, topic, FORM_PLAIN, &delivery);
    if (result == CLI_OK)
        kafka_close(delivery.producer);
    return result;
}

bool dead_letter_is_reference(const rd_kafka_message_t *record)
{
    rd_kafka_headers_t *headers;
    const void *value;
    size_t size;
    return record->len == 0 && !rd_kafka_message_headers(record, &headers) &&
           !rd_kafka_header_get_last(headers, REFERENCE_HEADER, &value, &size);
}

// librdkafka terminates the value of a header.
static const char *header_text(const rd_kafka_message_t *record, const char *name)
{
    rd_kafka_headers_t *headers;
    const void *value = NULL;
    size_t size;
    if (!rd_kafka_message_headers(record, &headers))
        rd_kafka_header_get_last(headers, name, &value, &size);
    return value ? value : "";
}

int32_t dead_letter_source(const rd_kafka_message_t *letter, const char *topic)
{
    if (strcmp(header_text(letter, TOPIC_HEADER), topic) != 0)
        return -1;
    long long partition = strtoll(header_text(letter, PARTITION_HEADER), NULL, 10);
    return partition >= 0 && partition <= INT32_MAX ? (int32_t)partition : 0;
}

rd_kafka_resp_err_t dead_letter_restore(rd_kafka_t *producer, const rd_kafka_message_t *letter,
                                        const char *topic, int32_t partition)
{
    static const char *const added[] = {TOPIC_HEADER, PARTITION_HEADER, OFFSET_HEADER,
                                        ATTEMPTS_HEADER, ERROR_HEADER};
    char position[POSITION_SIZE];
    size_t size = format_position(topic, dead_letter_source(letter, topic),
                                  strtoll(header_text(letter, OFFSET_HEADER), NULL, 10), position);
    bool had_key = letter->key_len != size || memcmp(letter->key, position, size) != 0;
    rd_kafka_headers_t *headers;
    rd_kafka_resp_err_t error = rd_kafka_message_headers(letter, &headers);
    if (error)
        return error;
    headers = rd_kafka_headers_copy(headers);
    for (size_t i = 0; i < COUNT_OF(added); i++)
        rd_kafka_header_remove(headers, added[i]);
    error = rd_kafka_producev(
        producer, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_PARTITION(partition),
        RD_KAFKA_V_KEY(had_key ? letter->key : NULL, had_key ? letter->key_len : 0),
        RD_KAFKA_V_VALUE(letter->payload, letter->len), RD_KAFKA_V_HEADERS(headers),
        RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_END);
    if (error)
        rd_kafka_headers_destroy(headers);
    return error;
}
