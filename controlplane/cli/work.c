// `weirctl topic work`: runs a command for each record, as a member of a consumer group.
//
// An offset is committed only after the command has succeeded or the dead-letter topic has
// acknowledged the record, so delivery is at least once. The worker does not poll while a command
// runs. librdkafka's thread keeps sending heartbeats, and a rebalance waits for the commit, so no
// other worker gets a record that is in progress. During a backoff the worker does poll.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "controlplane/cli/kafka.h"
#include "controlplane/cli/request.h"
#include "controlplane/cli/task.h"
#include "controlplane/cli/topic.h"

#define BACKOFF_MAX_MS 3600000u
#define NAME_SIZE      288 // a topic's name and a suffix

struct worker {
    const struct options *options;
    const char *topic, *group, *dead_letter_topic;
    struct task_runner runner;
    struct kafka *consumer, *producer;
    rd_kafka_queue_t *events, *commits;
    uint64_t left;   // records until --count is reached
    bool is_revoked; // the partitions were revoked since the current record arrived
    bool is_delivered;
    rd_kafka_resp_err_t delivery_error;
    // The record that failed last. It keeps its count if a rebalance returns it to this worker.
    struct {
        int32_t partition;
        int64_t offset;
        uint64_t attempts;
    } failed;
};

static enum cli_exit commit(struct worker *worker, const rd_kafka_topic_partition_list_t *offsets)
{
    rd_kafka_resp_err_t error =
        rd_kafka_commit_queue(kafka_client(worker->consumer), offsets, worker->commits, NULL, NULL);
    if (!error) {
        rd_kafka_event_t *event;
        while (!(event = rd_kafka_queue_poll(worker->commits, KAFKA_LOOK_MS)))
            if (kafka_is_lost(worker->consumer))
                return kafka_lost();
        error = rd_kafka_event_error(event);
        rd_kafka_event_destroy(event);
    }
    if (!error)
        return CLI_OK;
    if (kafka_is_lost(worker->consumer))
        return kafka_lost();
    fprintf(stderr, "weirctl: group %s: offset not committed, so a record may run again: %s\n",
            worker->group, rd_kafka_err2str(error));
    bool rejoins = error == RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID ||
                   error == RD_KAFKA_RESP_ERR_ILLEGAL_GENERATION ||
                   error == RD_KAFKA_RESP_ERR_REBALANCE_IN_PROGRESS ||
                   error == RD_KAFKA_RESP_ERR__ASSIGNMENT_LOST;
    return rejoins ? CLI_OK : CLI_REFUSED;
}

// Commits offset 0 for partitions that the group has never read. Without a committed offset, their
// records would not count as lag.
static enum cli_exit commit_beginnings(struct worker *worker,
                                       const rd_kafka_topic_partition_list_t *assigned)
{
    rd_kafka_topic_partition_list_t *known = rd_kafka_topic_partition_list_copy(assigned);
    rd_kafka_topic_partition_list_t *unread = rd_kafka_topic_partition_list_new(0);
    if (known->cnt > 0 &&
        !rd_kafka_committed(kafka_client(worker->consumer), known, REQUEST_TIMEOUT_MS))
        for (int i = 0; i < known->cnt; i++)
            if (!known->elems[i].err && known->elems[i].offset < 0)
                rd_kafka_topic_partition_list_add(unread, worker->topic, known->elems[i].partition)
                    ->offset = 0;
    enum cli_exit result = unread->cnt > 0 ? commit(worker, unread) : CLI_OK;
    rd_kafka_topic_partition_list_destroy(unread);
    rd_kafka_topic_partition_list_destroy(known);
    return result;
}

static enum cli_exit rebalance(struct worker *worker, rd_kafka_event_t *event)
{
    rd_kafka_t *client = kafka_client(worker->consumer);
    rd_kafka_topic_partition_list_t *partitions = rd_kafka_event_topic_partition_list(event);
    if (rd_kafka_event_error(event) != RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS) {
        worker->is_revoked = true;
        rd_kafka_assign(client, NULL);
        return CLI_OK;
    }
    enum cli_exit result = commit_beginnings(worker, partitions);
    rd_kafka_resume_partitions(client, partitions); // a pause outlives the assignment
    rd_kafka_resp_err_t error = rd_kafka_assign(client, partitions);
    return error && result == CLI_OK ? kafka_refused(worker->topic, error) : result;
}

// Waits for one event. A record is returned in `*fetched`, which the caller destroys.
static enum cli_exit poll_group(struct worker *worker, int timeout_ms, rd_kafka_event_t **fetched)
{
    rd_kafka_poll(kafka_client(worker->consumer), 0); // discards reports of connection errors
    rd_kafka_event_t *event = rd_kafka_queue_poll(worker->events, timeout_ms);
    enum cli_exit result = CLI_OK;
    *fetched = NULL;
    if (kafka_is_lost(worker->consumer)) {
        result = kafka_lost();
    } else if (rd_kafka_event_type(event) == RD_KAFKA_EVENT_FETCH) {
        *fetched = event;
        return CLI_OK;
    } else if (rd_kafka_event_type(event) == RD_KAFKA_EVENT_REBALANCE) {
        result = rebalance(worker, event);
    } else if (rd_kafka_event_type(event) == RD_KAFKA_EVENT_ERROR &&
               rd_kafka_event_error(event) != RD_KAFKA_RESP_ERR__MAX_POLL_EXCEEDED) {
        result = kafka_refused_because(worker->topic, rd_kafka_event_error_string(event));
    }
    rd_kafka_event_destroy(event);
    return result;
}

// Waits for `delay_ms`, a signal or a rebalance. The partitions are paused meanwhile.
static enum cli_exit back_off(struct worker *worker, uint64_t delay_ms)
{
    rd_kafka_t *client = kafka_client(worker->consumer);
    rd_kafka_topic_partition_list_t *assigned;
    rd_kafka_resp_err_t error = rd_kafka_assignment(client, &assigned);
    if (error)
        return kafka_refused(worker->topic, error);
    rd_kafka_pause_partitions(client, assigned);
    uint64_t until_ns = clock_monotonic_ns() + delay_ms * NANOSECONDS_PER_MILLISECOND, now_ns;
    enum cli_exit result = CLI_OK;
    while (result == CLI_OK && !worker->is_revoked && (now_ns = clock_monotonic_ns()) < until_ns &&
           !task_runner_is_stopping(&worker->runner)) {
        uint64_t left_ms = (until_ns - now_ns) / NANOSECONDS_PER_MILLISECOND + 1;
        rd_kafka_event_t *fetched;
        result =
            poll_group(worker, left_ms < KAFKA_LOOK_MS ? (int)left_ms : KAFKA_LOOK_MS, &fetched);
        if (fetched) { // a later commit would skip it
            rd_kafka_event_destroy(fetched);
            result = kafka_refused_because(worker->topic, "a paused partition delivered a record");
        }
    }
    if (!worker->is_revoked)
        rd_kafka_resume_partitions(client, assigned);
    rd_kafka_topic_partition_list_destroy(assigned);
    return result;
}

static void delivered(rd_kafka_t *client, const rd_kafka_message_t *message, void *context)
{
    struct worker *worker = context;
    worker->is_delivered = true;
    worker->delivery_error = message->err;
}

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

static enum cli_exit dead_letter(struct worker *worker, const rd_kafka_message_t *record,
                                 const char *failure)
{
    rd_kafka_t *client = kafka_client(worker->producer);
    rd_kafka_headers_t *headers;
    headers = rd_kafka_message_headers(record, &headers) ? rd_kafka_headers_new(5)
                                                         : rd_kafka_headers_copy(headers);
    set_header(headers, "weir-source-topic", worker->topic);
    set_number_header(headers, "weir-source-partition", record->partition);
    set_number_header(headers, "weir-source-offset", record->offset);
    set_number_header(headers, "weir-attempts", (int64_t)worker->failed.attempts);
    set_header(headers, "weir-error", failure);
    rd_kafka_resp_err_t error = rd_kafka_producev(
        client, RD_KAFKA_V_TOPIC(worker->dead_letter_topic),
        RD_KAFKA_V_KEY(record->key, record->key_len),
        RD_KAFKA_V_VALUE(record->payload, record->len), RD_KAFKA_V_HEADERS(headers),
        RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_END);
    if (error) {
        rd_kafka_headers_destroy(headers);
        return kafka_refused(worker->dead_letter_topic, error);
    }
    for (worker->is_delivered = false; !worker->is_delivered; rd_kafka_poll(client, KAFKA_LOOK_MS))
        if (kafka_is_lost(worker->producer))
            return kafka_lost();
    return worker->delivery_error ? kafka_refused(worker->dead_letter_topic, worker->delivery_error)
                                  : CLI_OK;
}

static enum cli_exit finish(struct worker *worker, const rd_kafka_message_t *record)
{
    rd_kafka_topic_partition_list_t *offsets = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(offsets, worker->topic, record->partition)->offset =
        record->offset + 1;
    enum cli_exit result = commit(worker, offsets);
    rd_kafka_topic_partition_list_destroy(offsets);
    worker->left--;
    return result;
}

static uint64_t backoff_ms(const struct worker *worker)
{
    uint64_t delay_ms = worker->options->values[OPTION_BACKOFF].number;
    for (uint64_t i = 1; i < worker->failed.attempts && delay_ms < BACKOFF_MAX_MS; i++)
        delay_ms *= 2;
    return delay_ms < BACKOFF_MAX_MS ? delay_ms : BACKOFF_MAX_MS;
}

// Runs the command until the record is finished, revoked, or left for the next worker by a stop.
static enum cli_exit process(struct worker *worker, const rd_kafka_message_t *record)
{
    uint64_t limit = worker->options->values[OPTION_ATTEMPTS].number;
    bool is_known =
        worker->failed.partition == record->partition && worker->failed.offset == record->offset;
    uint64_t attempt = is_known ? worker->failed.attempts : 0;
    enum cli_exit result = CLI_OK;
    worker->is_revoked = false;
    while (result == CLI_OK && !worker->is_revoked && !task_runner_is_stopping(&worker->runner)) {
        char failure[TASK_FAILURE_SIZE];
        result = task_run(&worker->runner, record, ++attempt, failure);
        if (result != CLI_OK)
            return result;
        if (!*failure)
            return finish(worker, record);
        if (task_runner_is_stopping(&worker->runner)) // the stop may have caused the failure
            return CLI_OK;
        worker->failed = (typeof(worker->failed)){record->partition, record->offset, attempt};
        fprintf(stderr,
                "weirctl: topic %s partition %" PRId32 " offset %" PRId64 ": attempt %" PRIu64
                " of %" PRIu64 " failed (%s); ",
                worker->topic, record->partition, record->offset, attempt, limit, failure);
        if (attempt >= limit) {
            fprintf(stderr, "moving the record to %s\n", worker->dead_letter_topic);
            result = dead_letter(worker, record, failure);
            return result == CLI_OK ? finish(worker, record) : result;
        }
        fprintf(stderr, "retrying in %.1f s\n", (double)backoff_ms(worker) / 1000);
        result = back_off(worker, backoff_ms(worker));
    }
    return result;
}

static enum cli_exit work(struct worker *worker)
{
    rd_kafka_t *client = kafka_client(worker->consumer);
    worker->events = rd_kafka_queue_get_consumer(client);
    worker->commits = rd_kafka_queue_new(client);
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(topics, worker->topic, RD_KAFKA_PARTITION_UA);
    rd_kafka_resp_err_t error = rd_kafka_subscribe(client, topics);
    rd_kafka_topic_partition_list_destroy(topics);
    enum cli_exit result = error ? kafka_refused(worker->topic, error) : CLI_OK;
    while (result == CLI_OK && worker->left > 0 && !task_runner_is_stopping(&worker->runner)) {
        rd_kafka_event_t *fetched;
        result = poll_group(worker, KAFKA_LOOK_MS, &fetched);
        if (fetched)
            result = process(worker, rd_kafka_event_message_next(fetched));
        rd_kafka_event_destroy(fetched);
    }
    rd_kafka_queue_destroy(worker->commits);
    rd_kafka_queue_destroy(worker->events);
    return result;
}

static enum cli_exit connect_and_work(struct worker *worker)
{
    // The broker decides whether a dead letter is too large.
    static const struct kafka_setting producer[] = {{"enable.idempotence", "true"},
                                                    {"message.timeout.ms", "30000"},
                                                    {"message.max.bytes", "1000000000"},
                                                    {"linger.ms", "0"},
                                                    {NULL, NULL}};
    _Static_assert(RD_KAFKA_EVENT_REBALANCE == 16, "the value of enabled_events");
    const struct kafka_setting consumer[] = {
        {"group.id", worker->group},
        {"enable.auto.commit", "false"},
        {"auto.offset.reset", "earliest"},
        {"enabled_events", "16"},
        {"session.timeout.ms", "10000"},
        {"heartbeat.interval.ms", "1000"},
        {"max.poll.interval.ms", "86400000"},            // librdkafka's maximum
        {"topic.metadata.refresh.interval.ms", "10000"}, // finds added partitions
        {"fetch.wait.max.ms", "100"}, // a resumed partition waits for the fetch in flight
        {NULL, NULL}};
    enum cli_exit result = kafka_open(worker->options, RD_KAFKA_PRODUCER, producer, delivered,
                                      worker, &worker->producer);
    if (result != CLI_OK)
        return result;
    result = topic_create_if_missing(worker->producer, worker->dead_letter_topic);
    if (result == CLI_OK)
        result =
            kafka_open(worker->options, RD_KAFKA_CONSUMER, consumer, NULL, NULL, &worker->consumer);
    if (result == CLI_OK) {
        result = work(worker);
        kafka_close(worker->consumer); // leaves the group
    }
    kafka_close(worker->producer);
    return result;
}

static const char *name_from(const struct worker *worker, enum option_id option, const char *suffix,
                             char *buffer)
{
    if (options_given(worker->options, option))
        return worker->options->values[option].text;
    snprintf(buffer, NAME_SIZE, "%s%s", worker->topic, suffix);
    return buffer;
}

enum cli_exit topic_work(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    char group[NAME_SIZE], dead_letter_topic[NAME_SIZE];
    struct worker worker = {
        .options = options,
        .topic = invocation->arguments[0],
        .left = options_given(options, OPTION_COUNT) ? options->values[OPTION_COUNT].number
                                                     : UINT64_MAX,
    };
    worker.group = name_from(&worker, OPTION_GROUP, ".workers", group);
    worker.dead_letter_topic =
        name_from(&worker, OPTION_DEAD_LETTER, ".dead-letter", dead_letter_topic);
    if (strcmp(worker.dead_letter_topic, worker.topic) == 0) {
        fputs("weirctl: --dead-letter must name another topic, or a failing record would repeat "
              "forever\n",
              stderr);
        return CLI_USAGE;
    }
    json_t *topic;
    enum cli_exit result = topic_describe(options, worker.topic, &topic);
    if (result != CLI_OK)
        return result;
    json_decref(topic);
    task_runner_init(&worker.runner, invocation->program);
    return connect_and_work(&worker);
}
