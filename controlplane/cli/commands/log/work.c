// `weirctl topic work`: runs a command for each record, as a member of a consumer group.
//
// An offset is committed only after the command has succeeded or the dead-letter topic has
// acknowledged the record, so delivery is at least once. The worker does not poll while a command
// runs. librdkafka's thread keeps sending heartbeats, and a rebalance waits for the commit, so no
// other worker gets a record that is in progress. A partition is paused while its record waits for
// a retry, and the worker continues with the others.
//
// A task's count of attempts is the metadata of the committed offset, so it outlasts the worker. It
// is committed before a retry, and before the first task of an assignment. A task that has killed
// its worker is always such a task. Other first attempts are committed only if they fail.
//
// librdkafka identifies a topic by its name, and fetches records ahead. So the worker asks the data
// plane whether the topic is still the same and the record still exists. It connects for each
// question, because the data plane has few places for clients, and there may be many workers.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/containers/link.h"
#include "base/ipc/json_get.h"
#include "base/os/clock.h"
#include "controlplane/cli/client/kafka.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/commands/log/dead_letter.h"
#include "controlplane/cli/commands/log/task.h"
#include "controlplane/cli/commands/log/topic.h"

#define BACKOFF_MAX_MS 3600000u
#define NAME_SIZE      288 // a topic's name and a suffix

#define ATTEMPTS_PREFIX "weir-attempts="
#define METADATA_SIZE   40

#define IDLE_CHECK_NS (1ull * NANOSECONDS_PER_SECOND)
// The check after a commit also serves the partition's next task, if that starts at once.
#define CHECK_VALID_NS NANOSECONDS_PER_MILLISECOND

static const struct option_rule option_group = {
    "--group", "NAME", OPTION_TEXT,
    .help = "consumer group that shares the records [TOPIC.workers]"};
static const struct option_rule option_attempts = {
    "--attempts", "N", OPTION_NUMBER, 5,
    .help = "runs of the command before a record is a dead letter [5]"};
static const struct option_rule option_backoff = {
    "--backoff", "TIME", OPTION_DURATION, 1000,
    .help = "delay before the first retry; it doubles up to 1h [1s]"};

// The current record of a partition.
struct task {
    int32_t partition;
    int64_t offset;
    uint64_t attempts; // that were begun, by any worker
    uint64_t due_ns;   // of the next attempt; 0: the first
    bool is_paused;
    bool is_inherited;                // the first one since the partition was assigned
    rd_kafka_event_t *event;          // owned; NULL: the record has not arrived yet
    const rd_kafka_message_t *record; // part of `event`
    struct task *next;
};

struct worker {
    const struct options *options;
    const char *topic, *group, *dead_letter_topic;
    struct task_runner runner;
    struct kafka *consumer;
    rd_kafka_queue_t *events;
    uint64_t left;       // records until --count is reached
    struct task *tasks;  // at most one for each partition
    json_t *description; // of the topic at the start
    uint64_t checked_ns; // when check_topic() last ran
    bool is_replaced;    // another topic has its name now
    struct {
        int32_t partition;
        int64_t first_offset;
        uint64_t expires_ns;
    } committed; // what the check after the last commit has found
};

// Gets the topic's description with one partition, or with all for RD_KAFKA_PARTITION_UA. It is an
// error if the topic was deleted. The caller releases `*description` on CLI_OK.
static enum cli_exit describe(struct worker *worker, int32_t partition, json_t **description)
{
    json_t *arguments = json_pack("{s:s, s:i}", "name", worker->topic, "partition", partition);
    *description = NULL;
    enum cli_exit result =
        arguments ? request_query(worker->options, "show.topic", arguments, description, NULL)
                  : request_no_memory();
    if (result != CLI_OK)
        return result;
    const json_t *id = json_object_get(worker->description, "id");
    worker->is_replaced = !json_equal(id, json_object_get(*description, "id"));
    if (!worker->is_replaced)
        return CLI_OK;
    json_decref(*description);
    return kafka_refused_because(worker->topic, "the topic was deleted and created again\n"
                                                "  start the worker again to run the new tasks");
}

static int64_t first_offset_in(const json_t *description, int32_t partition)
{
    const json_t *partitions = json_object_get(description, "partitions");
    const json_t *item =
        json_array_get(partitions, json_array_size(partitions) == 1 ? 0 : (size_t)partition);
    return get_integer(item, "first_offset");
}

// Fails if the topic was deleted. `first_offset` gets the partition's oldest offset, or is NULL.
static enum cli_exit check_partition(struct worker *worker, int32_t partition,
                                     int64_t *first_offset)
{
    json_t *description;
    enum cli_exit result = describe(worker, partition, &description);
    if (result != CLI_OK)
        return result;
    if (first_offset)
        *first_offset = first_offset_in(description, partition);
    json_decref(description);
    return CLI_OK;
}

// Notices a deletion while no command runs. A deleted record does not wait for its retry.
static enum cli_exit check_topic(struct worker *worker)
{
    json_t *description;
    worker->checked_ns = clock_monotonic_ns();
    enum cli_exit result =
        describe(worker, worker->tasks ? RD_KAFKA_PARTITION_UA : 0, &description);
    if (result != CLI_OK)
        return result;
    for (struct task *task = worker->tasks; task; task = task->next)
        if (task->is_paused && task->offset < first_offset_in(description, task->partition))
            task->due_ns = worker->checked_ns;
    json_decref(description);
    return CLI_OK;
}

// Returns a list of one partition, which the caller destroys.
static rd_kafka_topic_partition_list_t *list_of(const struct worker *worker, int32_t partition,
                                                int64_t offset)
{
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(list, worker->topic, partition)->offset = offset;
    return list;
}

// Pausing discards the records that were fetched ahead. Resuming continues after the task's.
static void set_paused(struct worker *worker, struct task *task, bool is_paused)
{
    if (task->is_paused == is_paused)
        return;
    rd_kafka_topic_partition_list_t *list = list_of(worker, task->partition, task->offset);
    if (is_paused)
        rd_kafka_pause_partitions(kafka_client(worker->consumer), list);
    else
        rd_kafka_resume_partitions(kafka_client(worker->consumer), list);
    rd_kafka_topic_partition_list_destroy(list);
    task->is_paused = is_paused;
}

static enum cli_exit seek(struct worker *worker, int32_t partition, int64_t offset)
{
    rd_kafka_topic_partition_list_t *list = list_of(worker, partition, offset);
    rd_kafka_error_destroy(
        rd_kafka_seek_partitions(kafka_client(worker->consumer), list, REQUEST_TIMEOUT_MS));
    rd_kafka_resp_err_t error = list->elems[0].err;
    rd_kafka_topic_partition_list_destroy(list);
    bool is_revoked = error == RD_KAFKA_RESP_ERR__STATE;
    return error && !is_revoked ? kafka_refused(worker->topic, error) : CLI_OK;
}

static void remove_task(struct worker *worker, struct task *task)
{
    LINK_FIND_AND_REMOVE(task, &worker->tasks);
    rd_kafka_event_destroy(task->event);
    free(task);
}

// Takes `event` over.
static enum cli_exit add_task(struct worker *worker, rd_kafka_event_t *event)
{
    const rd_kafka_message_t *record = rd_kafka_event_message_next(event);
    struct task **link = &worker->tasks;
    while (*link && (*link)->partition != record->partition)
        link = &(*link)->next;
    if (!*link)
        *link = calloc(1, sizeof(**link));
    struct task *task = *link;
    if (!task || task->event) { // a later commit would skip the record
        rd_kafka_event_destroy(event);
        return task ? kafka_refused_because(worker->topic, "a paused partition delivered a record")
                    : request_no_memory();
    }
    *task = (struct task){.partition = record->partition,
                          .offset = record->offset,
                          .attempts = task->offset == record->offset ? task->attempts : 0,
                          .is_inherited = task->is_inherited,
                          .event = event,
                          .record = record,
                          .next = task->next};
    return CLI_OK;
}

// Returns the task whose attempt is due first, or NULL.
static struct task *next_task(const struct worker *worker)
{
    struct task *first = NULL;
    for (struct task *task = worker->tasks; task; task = task->next)
        if (task->event && (!first || task->due_ns < first->due_ns))
            first = task;
    return first;
}

static enum cli_exit commit(struct worker *worker, const rd_kafka_topic_partition_list_t *offsets)
{
    rd_kafka_resp_err_t error = kafka_commit(worker->consumer, offsets);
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

static uint64_t stored_attempts(const rd_kafka_topic_partition_t *committed)
{
    char text[METADATA_SIZE] = "";
    if (committed->metadata && committed->metadata_size < sizeof(text))
        memcpy(text, committed->metadata, committed->metadata_size);
    size_t prefix = strlen(ATTEMPTS_PREFIX);
    uint64_t attempts =
        strncmp(text, ATTEMPTS_PREFIX, prefix) == 0 ? strtoull(text + prefix, NULL, 10) : 0;
    return MIN(attempts, INT32_MAX);
}

// Adds a task without its record, which has the count of the partition's previous workers.
static enum cli_exit expect_task(struct worker *worker, const rd_kafka_topic_partition_t *committed)
{
    struct task *task = malloc(sizeof(*task));
    if (!task)
        return request_no_memory();
    *task = (struct task){.partition = committed->partition,
                          .offset = committed->offset,
                          .attempts = stored_attempts(committed),
                          .is_inherited = true,
                          .next = worker->tasks};
    worker->tasks = task;
    return CLI_OK;
}

// Reads the group's offsets. Commits offset 0 for partitions that the group has never read, because
// their records would otherwise not count as lag.
static enum cli_exit load_offsets(struct worker *worker,
                                  const rd_kafka_topic_partition_list_t *assigned)
{
    rd_kafka_topic_partition_list_t *known = rd_kafka_topic_partition_list_copy(assigned);
    rd_kafka_topic_partition_list_t *unread = rd_kafka_topic_partition_list_new(0);
    enum cli_exit result = CLI_OK;
    bool is_read = known->cnt > 0 &&
                   !rd_kafka_committed(kafka_client(worker->consumer), known, REQUEST_TIMEOUT_MS);
    for (int i = 0; i < known->cnt && result == CLI_OK; i++) {
        if (is_read && !known->elems[i].err && known->elems[i].offset < 0)
            rd_kafka_topic_partition_list_add(unread, worker->topic, known->elems[i].partition)
                ->offset = 0;
        result = expect_task(worker, &known->elems[i]);
    }
    if (result == CLI_OK && unread->cnt > 0)
        result = commit(worker, unread);
    rd_kafka_topic_partition_list_destroy(unread);
    rd_kafka_topic_partition_list_destroy(known);
    return result;
}

static enum cli_exit rebalance(struct worker *worker, rd_kafka_event_t *event)
{
    rd_kafka_t *client = kafka_client(worker->consumer);
    rd_kafka_topic_partition_list_t *partitions = rd_kafka_event_topic_partition_list(event);
    while (worker->tasks)
        remove_task(worker, worker->tasks);
    if (rd_kafka_event_error(event) != RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS) {
        rd_kafka_assign(client, NULL);
        return CLI_OK;
    }
    enum cli_exit result = load_offsets(worker, partitions);
    rd_kafka_resume_partitions(client, partitions); // a pause outlives the assignment
    rd_kafka_resp_err_t error = rd_kafka_assign(client, partitions);
    return error && result == CLI_OK ? kafka_refused(worker->topic, error) : result;
}

static enum cli_exit commit_offset(struct worker *worker, int32_t partition, int64_t offset,
                                   uint64_t attempts)
{
    char text[METADATA_SIZE];
    rd_kafka_topic_partition_list_t *list = list_of(worker, partition, offset);
    if (attempts > 0) {
        list->elems[0].metadata = text;
        list->elems[0].metadata_size =
            (size_t)snprintf(text, sizeof(text), ATTEMPTS_PREFIX "%" PRIu64, attempts);
    }
    enum cli_exit result = commit(worker, list);
    list->elems[0].metadata = NULL; // librdkafka would free it
    rd_kafka_topic_partition_list_destroy(list);
    return result;
}

// Commits a position, with the attempts of the record there. A commit names the topic only by its
// name. If the topic was replaced just then, the commit is taken back.
static enum cli_exit store_position(struct worker *worker, int32_t partition, int64_t offset,
                                    uint64_t attempts)
{
    enum cli_exit result = commit_offset(worker, partition, offset, attempts);
    if (result != CLI_OK)
        return result;
    result = check_partition(worker, partition, &worker->committed.first_offset);
    worker->committed.partition = partition;
    worker->committed.expires_ns = result == CLI_OK ? clock_monotonic_ns() + CHECK_VALID_NS : 0;
    if (worker->is_replaced)
        commit_offset(worker, partition, 0, 0);
    return result;
}

// Commits the position after a record, and first writes `letter` unless it is NULL.
static enum cli_exit finish(struct worker *worker, int32_t partition, int64_t offset,
                            const struct dead_letter *letter)
{
    enum cli_exit result = check_partition(worker, partition, NULL);
    if (result == CLI_OK && letter)
        result = dead_letter_send(worker->options, worker->dead_letter_topic, letter);
    return result == CLI_OK ? store_position(worker, partition, offset + 1, 0) : result;
}

static void begin_report(const struct worker *worker, int32_t partition, int64_t offset)
{
    fprintf(stderr, "weirctl: topic %s partition %" PRId32 " offset %" PRId64 ": ", worker->topic,
            partition, offset);
}

// Writes a reference to a record that cannot be decoded, and commits the position after it.
static enum cli_exit finish_undecodable(struct worker *worker, int32_t partition, int64_t offset)
{
    const struct dead_letter letter = {.source_topic = worker->topic,
                                       .partition = partition,
                                       .offset = offset,
                                       .error = "the batch cannot be decoded"};
    begin_report(worker, partition, offset);
    fprintf(stderr, "%s; noting its position in %s\n", letter.error, worker->dead_letter_topic);
    return finish(worker, partition, offset, &letter);
}

static rd_kafka_resp_err_t fetch_committed(struct worker *worker, int32_t partition,
                                           int64_t *offset)
{
    rd_kafka_topic_partition_list_t *list = list_of(worker, partition, 0);
    rd_kafka_resp_err_t error =
        rd_kafka_committed(kafka_client(worker->consumer), list, REQUEST_TIMEOUT_MS);
    error = error ? error : list->elems[0].err;
    *offset = list->elems[0].offset;
    rd_kafka_topic_partition_list_destroy(list);
    return error;
}

// Commits the end of a partition, so that aborted records and markers do not count as lag.
static enum cli_exit commit_end(struct worker *worker, rd_kafka_event_t *event)
{
    rd_kafka_topic_partition_t *at = rd_kafka_event_topic_partition(event);
    if (!at)
        return CLI_OK;
    int32_t partition = at->partition;
    int64_t end = at->offset, committed;
    rd_kafka_topic_partition_destroy(at);
    for (const struct task *task = worker->tasks; task; task = task->next)
        if (task->partition == partition && task->event)
            return CLI_OK;
    if (fetch_committed(worker, partition, &committed) || committed >= end)
        return CLI_OK;
    return finish(worker, partition, end - 1, NULL);
}

// Gives up the partition's next record, in a batch that the log could not check. librdkafka does
// not say where the batch ends, so each of its records causes the error again.
static enum cli_exit skip_undecodable(struct worker *worker, rd_kafka_event_t *event)
{
    rd_kafka_topic_partition_t *at = rd_kafka_event_topic_partition(event);
    if (!at)
        return kafka_refused_because(worker->topic, rd_kafka_event_error_string(event));
    int32_t partition = at->partition;
    int64_t offset = 0;
    rd_kafka_topic_partition_destroy(at);
    int64_t committed;
    rd_kafka_resp_err_t error = fetch_committed(worker, partition, &committed);
    enum cli_exit result =
        error ? kafka_refused(worker->topic, error) : check_partition(worker, partition, &offset);
    if (result != CLI_OK)
        return result;
    offset = MAX(committed, offset);
    result = finish_undecodable(worker, partition, offset);
    return result == CLI_OK ? seek(worker, partition, offset + 1) : result;
}

// Waits for one event, and handles it.
static enum cli_exit poll_group(struct worker *worker, int timeout_ms)
{
    rd_kafka_poll(kafka_client(worker->consumer), 0); // discards reports of connection errors
    rd_kafka_event_t *event = rd_kafka_queue_poll(worker->events, timeout_ms);
    rd_kafka_event_type_t type = rd_kafka_event_type(event);
    rd_kafka_resp_err_t error =
        type == RD_KAFKA_EVENT_ERROR ? rd_kafka_event_error(event) : RD_KAFKA_RESP_ERR_NO_ERROR;
    enum cli_exit result = CLI_OK;
    if (kafka_is_lost(worker->consumer))
        result = kafka_lost();
    else if (type == RD_KAFKA_EVENT_FETCH)
        return add_task(worker, event);
    else if (type == RD_KAFKA_EVENT_REBALANCE)
        result = rebalance(worker, event);
    else if (error == RD_KAFKA_RESP_ERR__PARTITION_EOF)
        result = commit_end(worker, event);
    else if (error == RD_KAFKA_RESP_ERR__BAD_COMPRESSION)
        result = skip_undecodable(worker, event);
    else if (error && error != RD_KAFKA_RESP_ERR__MAX_POLL_EXCEEDED)
        result = kafka_refused_because(worker->topic, rd_kafka_event_error_string(event));
    rd_kafka_event_destroy(event);
    return result;
}

static enum cli_exit finish_task(struct worker *worker, struct task *task,
                                 const struct dead_letter *letter)
{
    enum cli_exit result = finish(worker, task->partition, task->offset, letter);
    set_paused(worker, task, false);
    remove_task(worker, task);
    worker->left--;
    return result;
}

static enum cli_exit handle_failure(struct worker *worker, struct task *task, const char *failure)
{
    uint64_t limit = options_number(worker->options, &option_attempts);
    begin_report(worker, task->partition, task->offset);
    fprintf(stderr, "attempt %" PRIu64 " of %" PRIu64 " failed (%s); ", task->attempts, limit,
            failure);
    if (task->attempts >= limit) {
        fprintf(stderr, "moving the record to %s\n", worker->dead_letter_topic);
        const struct dead_letter letter = {.source_topic = worker->topic,
                                           .partition = task->partition,
                                           .offset = task->offset,
                                           .record = task->record,
                                           .attempts = task->attempts,
                                           .error = failure};
        return finish_task(worker, task, &letter);
    }
    uint64_t delay_ms = backoff_limit(options_number(worker->options, &option_backoff),
                                      BACKOFF_MAX_MS, task->attempts);
    fprintf(stderr, "retrying in %.1f s\n", (double)delay_ms / 1000);
    task->due_ns = clock_monotonic_ns() + delay_ms * NANOSECONDS_PER_MILLISECOND;
    set_paused(worker, task, true);
    return CLI_OK;
}

static enum cli_exit skip_deleted(struct worker *worker, struct task *task, int64_t first_offset)
{
    int32_t partition = task->partition;
    begin_report(worker, partition, task->offset);
    fprintf(stderr, "the record was deleted; continuing at offset %" PRId64 "\n", first_offset);
    set_paused(worker, task, false);
    remove_task(worker, task);
    enum cli_exit result = finish(worker, partition, first_offset - 1, NULL);
    return result == CLI_OK ? seek(worker, partition, first_offset) : result;
}

// Runs the command once.
static enum cli_exit run(struct worker *worker, struct task *task)
{
    char failure[TASK_FAILURE_SIZE];
    bool is_counted = task->is_inherited || task->attempts > 0;
    enum cli_exit result =
        is_counted ? store_position(worker, task->partition, task->offset, task->attempts + 1)
                   : CLI_OK;
    if (result != CLI_OK)
        return result;
    result = task_run(&worker->runner, task->record, task->attempts + 1, failure);
    if (result == CLI_OK && !*failure)
        return finish_task(worker, task, NULL);
    if (result == CLI_OK && !task_runner_is_stopping(&worker->runner)) {
        task->attempts++;
        if (!is_counted)
            result = store_position(worker, task->partition, task->offset, task->attempts);
        return result == CLI_OK ? handle_failure(worker, task, failure) : result;
    }
    // The command did not start, or the stop may have caused its failure. That uses no attempt.
    enum cli_exit restored =
        is_counted ? store_position(worker, task->partition, task->offset, task->attempts) : CLI_OK;
    return result == CLI_OK ? restored : result;
}

// Runs the task, unless it cannot run or has no attempt left.
static enum cli_exit attempt(struct worker *worker, struct task *task)
{
    const bool is_checked = worker->committed.partition == task->partition &&
                            clock_monotonic_ns() < worker->committed.expires_ns;
    worker->committed.expires_ns = 0;
    int64_t first_offset = worker->committed.first_offset;
    enum cli_exit result =
        is_checked ? CLI_OK : check_partition(worker, task->partition, &first_offset);
    if (result != CLI_OK)
        return result;
    if (task->offset < first_offset)
        return skip_deleted(worker, task, first_offset);
    if (kafka_is_placeholder(task->record)) {
        result = finish_undecodable(worker, task->partition, task->offset);
        remove_task(worker, task);
        return result;
    }
    if (dead_letter_is_reference(task->record)) {
        begin_report(worker, task->partition, task->offset);
        fputs("not run, because this dead letter has only the position of its task\n", stderr);
        return finish_task(worker, task, NULL);
    }
    if (task->attempts >= options_number(worker->options, &option_attempts))
        return handle_failure(worker, task, "the worker died");
    return run(worker, task);
}

// Handles one event, and then makes the attempts that are due.
static enum cli_exit step(struct worker *worker)
{
    struct task *task = next_task(worker);
    uint64_t now_ns = clock_monotonic_ns(), wait_ms = KAFKA_LOOK_MS;
    if (task && task->due_ns < now_ns + wait_ms * NANOSECONDS_PER_MILLISECOND)
        wait_ms =
            task->due_ns > now_ns ? (task->due_ns - now_ns) / NANOSECONDS_PER_MILLISECOND + 1 : 0;
    enum cli_exit result = poll_group(worker, (int)wait_ms);
    now_ns = clock_monotonic_ns();
    if (result == CLI_OK && now_ns >= worker->checked_ns + IDLE_CHECK_NS)
        result = check_topic(worker);
    // A new task comes first. Only one retry follows, so that a rebalance need not wait for all.
    bool has_retried = false;
    while (result == CLI_OK && !has_retried && worker->left > 0 && (task = next_task(worker)) &&
           task->due_ns <= now_ns && !task_runner_is_stopping(&worker->runner)) {
        has_retried = task->is_paused;
        result = attempt(worker, task);
    }
    return result;
}

static enum cli_exit work(struct worker *worker)
{
    rd_kafka_t *client = kafka_client(worker->consumer);
    worker->events = rd_kafka_queue_get_consumer(client);
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(topics, worker->topic, RD_KAFKA_PARTITION_UA);
    rd_kafka_resp_err_t error = rd_kafka_subscribe(client, topics);
    rd_kafka_topic_partition_list_destroy(topics);
    enum cli_exit result = error ? kafka_refused(worker->topic, error) : CLI_OK;
    while (result == CLI_OK && worker->left > 0 && !task_runner_is_stopping(&worker->runner))
        result = step(worker);
    while (worker->tasks)
        remove_task(worker, worker->tasks);
    rd_kafka_queue_destroy(worker->events);
    return result;
}

static enum cli_exit connect_and_work(struct worker *worker)
{
    _Static_assert(RD_KAFKA_EVENT_REBALANCE == 16, "the value of enabled_events");
    const struct kafka_setting consumer[] = {
        {"group.id", worker->group},
        {"enable.auto.commit", "false"},
        {"enable.partition.eof", "true"},
        {"auto.offset.reset", "earliest"},
        {"enabled_events", "16"},
        {"session.timeout.ms", "10000"},
        {"heartbeat.interval.ms", "1000"},
        {"max.poll.interval.ms", "86400000"},            // librdkafka's maximum
        {"topic.metadata.refresh.interval.ms", "10000"}, // finds added partitions
        {"fetch.wait.max.ms", "100"}, // a resumed partition waits for the fetch in flight
        {NULL, NULL}};
    enum cli_exit result = dead_letter_prepare(worker->options, worker->dead_letter_topic);
    if (result == CLI_OK)
        result =
            kafka_open(worker->options, RD_KAFKA_CONSUMER, consumer, NULL, NULL, &worker->consumer);
    if (result == CLI_OK) {
        result = work(worker);
        kafka_close(worker->consumer); // leaves the group
    }
    return result;
}

static const char *name_from(const struct worker *worker, const struct option_rule *option,
                             const char *suffix, char *buffer)
{
    if (options_given(worker->options, option))
        return options_text(worker->options, option);
    snprintf(buffer, NAME_SIZE, "%s%s", worker->topic, suffix);
    return buffer;
}

static enum cli_exit topic_work(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    char group[NAME_SIZE], dead_letter_topic[NAME_SIZE];
    struct worker worker = {
        .options = options,
        .topic = invocation->arguments[0],
        .left = options_given(options, &option_count) ? options_number(options, &option_count)
                                                      : UINT64_MAX,
    };
    worker.group = name_from(&worker, &option_group, ".workers", group);
    worker.dead_letter_topic =
        name_from(&worker, &option_dead_letter, DEAD_LETTER_SUFFIX, dead_letter_topic);
    if (strcmp(worker.dead_letter_topic, worker.topic) == 0)
        return CLI_FAIL(CLI_USAGE,
                        "--dead-letter must name another topic, or a failing record would repeat "
                        "forever\n");
    enum cli_exit result = topic_describe(options, worker.topic, &worker.description);
    if (result != CLI_OK)
        return result;
    task_runner_init(&worker.runner, invocation->program);
    result = connect_and_work(&worker);
    task_runner_fini(&worker.runner);
    json_decref(worker.description);
    return result;
}

const struct command work_commands[] = {
    {
        .words = {"topic", "work"},
        .arguments = {ARGUMENT_NAME, ARGUMENT_PROGRAM},
        .names = {"show.topics", "topics", NULL},
        .usage = "NAME -- COMMAND...",
        .help = "run a command for each record, with retries and a dead-letter topic",
        .example = "weirctl topic work emails --attempts 8 -- ./send-email",
        .options = {&option_count, &option_group, &option_attempts, &option_backoff,
                    &option_dead_letter},
        .target = TARGET_PLANE_CHANGE,
        .run = topic_work,
    },
    {.words = {NULL}},
};
