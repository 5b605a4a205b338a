// Validates the records of a produced batch, as Kafka's LogValidator does.
//
// The CRC only proves that the batch arrived as it was sent. A malformed record would stop every
// consumer of the partition, so uncompressed batches are always parsed. A compressed batch is
// decompressed only if a topic setting needs its keys or timestamps, or the topic has a record
// rule.
#include <inttypes.h>
#include <stdio.h>

#include "base/hash/crc32c.h"
#include "base/log.h"
#include "storage/kafka/data/data_priv.h"
#include "storage/kafka/topics/topic_config.h"

// Bad records that a response names for one batch. A response that has taken NAMING_BYTES_MAX names
// only the first of each further batch.
#define NAMED_MAX        10000u
#define NAMING_BYTES_MAX (1u << 20)

struct rules {
    bool needs_keys, limits_time;
    int64_t earliest_ms, latest_ms;
    const char *further; // for broker_record_rules.check(), or NULL
};

static struct rules rules_of(const struct broker_context *broker, const struct store_topic *topic)
{
    struct rules rules = {.needs_keys = topic->compacted};
    const struct broker_record_rules *further = &broker->options.record_rules;
    if (further->find)
        rules.further = further->find(further->context, topic->name);
    if (topic->settings.size == 0 || topic->stamped)
        return rules;
    struct topic_settings settings;
    topic_settings_load(&settings, topic);
    int64_t before_ms = topic_settings_time_limit_ms(&settings, TOPIC_TIMESTAMP_BEFORE_MAX_MS);
    int64_t after_ms = topic_settings_time_limit_ms(&settings, TOPIC_TIMESTAMP_AFTER_MAX_MS);
    int64_t now_ms = broker_unix_ms(broker);
    rules.limits_time = before_ms < INT64_MAX || after_ms < INT64_MAX;
    if (__builtin_sub_overflow(now_ms, before_ms, &rules.earliest_ms))
        rules.earliest_ms = INT64_MIN;
    if (__builtin_add_overflow(now_ms, after_ms, &rules.latest_ms))
        rules.latest_ms = INT64_MAX;
    return rules;
}

static bool is_mistimed(const struct rules *rules, const struct record *record)
{
    return rules->limits_time && record->timestamp_ms != -1 &&
           (record->timestamp_ms < rules->earliest_ms || record->timestamp_ms > rules->latest_ms);
}

// Returns why the record is invalid apart from its timestamp (static storage), or NULL.
static const char *find_problem(const struct broker_context *broker, const struct rules *rules,
                                const struct record *record)
{
    const struct broker_record_rules *further = &broker->options.record_rules;
    const char *problem =
        rules->further ? further->check(further->context, rules->further, record) : NULL;
    if (!problem && rules->needs_keys && !record->key.data)
        return "A compacted topic does not accept a record without a key.";
    return problem;
}

static struct span explain_time(struct broker_exchange *exchange, const struct rules *rules,
                                const struct record *record)
{
    return broker_message(exchange,
                          "Timestamp %" PRId64 " is outside the range that the topic allows, "
                          "%" PRId64 " to %" PRId64 ".",
                          record->timestamp_ms, rules->earliest_ms, rules->latest_ms);
}

// Names each bad record (KIP-467). As in Kafka, one bad timestamp decides the batch's error code.
static void check_each(struct broker_exchange *exchange, struct record_reader *reader,
                       const struct rules *rules, struct kafka_produce_response_partition *answer)
{
    struct kafka_produce_record_error *items = NULL;
    uint32_t bad = 0, capacity = exchange->more_size < NAMING_BYTES_MAX ? NAMED_MAX : 1;
    bool has_bad_time = false;
    struct record record;
    enum error error;
    for (int32_t index = 0; !(error = record_next(reader, &record)); index++) {
        const char *problem = find_problem(exchange->broker, rules, &record);
        if (!problem && !is_mistimed(rules, &record))
            continue;
        has_bad_time |= !problem;
        if (bad == 0) {
            capacity = (uint32_t)reader->left < capacity ? (uint32_t)reader->left + 1 : capacity;
            items = broker_array(exchange, produce_record_error, capacity);
        }
        if (items && bad < capacity)
            items[bad] = (struct kafka_produce_record_error){
                index, problem ? span_of_string(problem) : explain_time(exchange, rules, &record)};
        bad++;
    }
    if (error != ERROR_EMPTY) {
        answer->error_code = KAFKA_ERROR_INVALID_RECORD;
        answer->error_message = span_of_string("The batch contains a malformed record.");
        return;
    }
    if (bad > 0)
        answer->error_code =
            has_bad_time ? KAFKA_ERROR_INVALID_TIMESTAMP : KAFKA_ERROR_INVALID_RECORD;
    if (!items)
        return;
    KAFKA_ARRAY_SET(answer->record_errors, items, MIN(bad, capacity));
    answer->error_message =
        bad == 1 ? items->error_message
                 : broker_message(exchange, "%u records are invalid. The first has index %d: %.*s",
                                  bad, items->batch_index, BROKER_QUOTED(items->error_message));
}

enum error produce_check(struct broker_data *data, struct broker_exchange *exchange,
                         const struct store_topic *topic, const struct batch *batch,
                         struct kafka_produce_response_partition *answer)
{
    const struct rules rules = rules_of(exchange->broker, topic);
    struct record_reader reader;
    struct extent *extent = NULL;
    const struct broker_record_rules *further = &exchange->broker->options.record_rules;
    const char *shortage = rules.further ? further->check_space(further->context) : NULL;
    if (shortage) {
        answer->error_code = KAFKA_ERROR_KAFKA_STORAGE_ERROR;
        answer->error_message = span_of_string(shortage);
        return ERROR_NONE;
    }
    bool compressed = batch_compression(batch) != COMPRESSION_NONE;
    if (compressed && !rules.needs_keys && !rules.limits_time && !rules.further)
        return ERROR_NONE;
    uint64_t size_max = broker_unpacked_max(exchange->broker);
    if (rules.further && size_max > BROKER_RULE_UNPACKED_MAX)
        size_max = BROKER_RULE_UNPACKED_MAX;
    enum error error = compressed ? broker_unpack(data, batch, size_max, &reader, &extent)
                                  : record_reader_init(&reader, batch, NULL, NULL, 0);
    if (!error)
        check_each(exchange, &reader, &rules, answer);
    if (extent)
        partitions_release(extent);
    if (error == ERROR_FULL || error == ERROR_NO_MEMORY)
        return ERROR_FULL;
    if (error == ERROR_TOO_LARGE) {
        answer->error_code = KAFKA_ERROR_MESSAGE_TOO_LARGE;
        answer->error_message = span_of_string(
            rules.further && size_max == BROKER_RULE_UNPACKED_MAX
                ? "The decompressed batch exceeds 64 MiB, the limit of a delay topic."
                : "The decompressed batch exceeds an eighth of log.memory.");
    } else if (error) {
        answer->error_code = KAFKA_ERROR_INVALID_RECORD;
        answer->error_message = span_of_string("The batch cannot be decompressed.");
    }
    return ERROR_NONE;
}

void produce_log_old_format(struct broker_data *data, const struct broker_exchange *exchange)
{
    static struct log_limit limit = LOG_LIMIT(20, 60ull * NANOSECONDS_PER_SECOND);
    char host[256], id[256];
    snprintf(host, sizeof(host), "%.*s", BROKER_QUOTED(exchange->client_host));
    snprintf(id, sizeof(id), "%.*s", BROKER_QUOTED(exchange->request.header.client_id));
    uint32_t hash = crc32c(crc32c(1, span_of_string(host)), span_of_string(id));
    uint32_t *logged = &data->old_clients[hash % BROKER_OLD_CLIENTS];
    if (*logged != hash)
        log_limited(&limit, LOG_WARNING, "Kafka records refused: old message format",
                    LOG_STRING("client", host), LOG_STRING("client_id", id),
                    LOG_STRING("remedy", "configure the client for Kafka 0.11 or later"));
    *logged = hash;
}
