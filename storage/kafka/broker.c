#include <stdio.h>
#include <stdlib.h>

#include "storage/kafka/admin/changes.h"
#include "storage/kafka/groups/groups.h"
#include "storage/kafka/transactions/transactions.h"
#include "storage/log/isolation.h"

#define CLOCK_STEP_MIN_MS 2000 // less may be a delay between the readings of the two clocks

#define OUTPUT_SIZE_MIN 512u
#define PIECES_MIN      4u
#define MESSAGE_SIZE    512u

enum error broker_create(const struct broker_options *options, struct broker **broker)
{
    struct broker *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    made->options = *options;
    made->now_ns = options->now_ns;
    timer_init(&made->look, memory_look);
    enum error error = lending_create(spool_memory(options->spool), &made->lending);
    if (!error)
        error = transactions_create(made);
    if (!error)
        error = coordinator_create(made);
    if (!error)
        error = transactions_start(made->transactions);
    if (error) {
        transactions_destroy(made->transactions);
        coordinator_destroy(made->coordinator);
        free(made->lending);
        free(made);
        return error;
    }
    *broker = made;
    return ERROR_NONE;
}

void broker_destroy(struct broker *broker)
{
    if (!broker)
        return;
    transactions_destroy(broker->transactions);
    coordinator_destroy(broker->coordinator);
    timer_cancel(broker->options.timers, &broker->look);
    compressor_destroy(broker->compressor);
    lending_leave(broker->lending);
    memory_leave(broker);
}

void broker_set_policy(struct broker *broker, struct broker_policy policy)
{
    broker->policy = policy;
}

void broker_follow_clock(struct broker *broker, uint64_t now_ns, int64_t unix_ms)
{
    uint64_t since_ms = (now_ns - broker->options.now_ns) / NANOSECONDS_PER_MILLISECOND;
    int64_t step_ms = unix_ms - broker->options.unix_ms - (int64_t)since_ms;
    if (llabs(step_ms) < CLOCK_STEP_MIN_MS)
        return;
    broker->now_ns = now_ns; // an earlier time could now be before 1970
    broker->options.unix_ms += step_ms;
    transactions_step_clock(broker->transactions, step_ms);
    groups_restart_retention(coordinator_groups(broker->coordinator), unix_ms);
}

struct broker_figures broker_figures(const struct broker *broker)
{
    const struct groups_figures *groups = groups_figures(coordinator_groups(broker->coordinator));
    struct broker_figures figures = broker->figures;
    figures.groups = groups->groups;
    figures.members = groups->members;
    figures.rebalances = groups->rebalances;
    figures.expired_members = groups->expired_members;
    figures.aborted_ranges = isolation_aborted(broker->options.spool)->count;
    return figures;
}

void broker_end_silently(struct broker_exchange *exchange)
{
    exchange->output = (struct kafka_output){.piece_count = 0};
    exchange->user->answered(exchange);
}

void broker_fail(struct broker_exchange *exchange)
{
    if (memory_wait(exchange))
        return;
    exchange->output = (struct kafka_output){.failed = true};
    exchange->user->answered(exchange);
}

void broker_write(struct broker_exchange *exchange, union kafka_response answer, size_t pieces)
{
    struct kafka_output *output = &exchange->output;
    exchange->has_begun = true;
    for (size_t room = OUTPUT_SIZE_MIN;; room *= 4) {
        *output = (struct kafka_output){.room = room, .piece_room = pieces + PIECES_MIN};
        output->bytes = broker_take(exchange, room);
        output->pieces = broker_take(exchange, output->piece_room * sizeof(*output->pieces));
        output->failed = !output->bytes || !output->pieces;
        if (output->failed)
            return;
        kafka_response_write(output, &exchange->request.header, answer);
        if (!output->failed)
            return;
    }
}

void broker_answer(struct broker_exchange *exchange, union kafka_response answer, size_t pieces)
{
    broker_write(exchange, answer, pieces);
    exchange->user->answered(exchange);
}

int16_t kafka_error_of(enum error error)
{
    switch (error) {
    case ERROR_NONE:
        return KAFKA_ERROR_NONE;
    case ERROR_NOT_FOUND:
        return KAFKA_ERROR_OFFSET_OUT_OF_RANGE;
    case ERROR_TOO_LARGE:
        return KAFKA_ERROR_MESSAGE_TOO_LARGE;
    case ERROR_EXISTS:
        return KAFKA_ERROR_TOPIC_ALREADY_EXISTS;
    case ERROR_FULL: // just now
        return KAFKA_ERROR_REQUEST_TIMED_OUT;
    case ERROR_INVALID:
        return KAFKA_ERROR_UNKNOWN_SERVER_ERROR;
    default: // not the client's fault, so it may retry
        return KAFKA_ERROR_KAFKA_STORAGE_ERROR;
    }
}

const char *broker_error_text(enum error error)
{
    switch (error) {
    case ERROR_DEVICE:
        return "The log's disk has failed. See the log of weir-dataplane.";
    case ERROR_NO_SPACE:
        return "The log is full. Lower the retention of topics, delete one, raise log.size, or run "
               "weirctl topic alter NAME --when-full drop-oldest.";
    case ERROR_FULL:
        return "The log's memory or journal stayed busy until the timeout. Try again.";
    case ERROR_TIMEOUT:
        return "An earlier batch of this producer was refused. Send that batch again first.";
    default:
        return error_text(error);
    }
}

struct span broker_message_v(struct broker_exchange *exchange, const char *format,
                             va_list arguments)
{
    char text[MESSAGE_SIZE];
    vsnprintf(text, sizeof(text), format, arguments);
    for (char *at = text; *at; at++)
        if (*at < ' ' || *at > '~')
            *at = '?';
    return broker_copy(exchange, broker_text(text));
}

struct span broker_message(struct broker_exchange *exchange, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    struct span message = broker_message_v(exchange, format, arguments);
    va_end(arguments);
    return message;
}

static void api_versions(struct broker_exchange *exchange)
{
    struct kafka_output *output = &exchange->output;
    *output = (struct kafka_output){.room = OUTPUT_SIZE_MIN, .piece_room = 1};
    output->bytes = broker_take(exchange, output->room);
    output->pieces = broker_take(exchange, sizeof(*output->pieces));
    if (output->bytes && output->pieces)
        kafka_api_versions_write(output, &exchange->request.header);
    exchange->user->answered(exchange);
}

void broker_handle(struct broker_exchange *exchange)
{
    switch (exchange->request.header.api) {
    case KAFKA_PRODUCE:
        return broker_produce(exchange);
    case KAFKA_FETCH:
        return broker_fetch(exchange);
    case KAFKA_LIST_OFFSETS:
        return broker_list_offsets(exchange);
    case KAFKA_METADATA:
        return broker_metadata(exchange);
    case KAFKA_API_VERSIONS:
        return api_versions(exchange);
    case KAFKA_CREATE_TOPICS:
        return broker_create_topics(exchange);
    case KAFKA_DELETE_TOPICS:
        return broker_delete_topics(exchange);
    case KAFKA_CREATE_PARTITIONS:
        return broker_create_partitions(exchange);
    case KAFKA_DESCRIBE_ACLS:
        return broker_describe_acls(exchange);
    case KAFKA_DESCRIBE_CONFIGS:
        return broker_describe_configs(exchange);
    case KAFKA_ALTER_CONFIGS:
        return broker_alter_configs(exchange);
    case KAFKA_INCREMENTAL_ALTER_CONFIGS:
        return broker_incremental_alter_configs(exchange);
    case KAFKA_DELETE_RECORDS:
        return broker_delete_records(exchange);
    case KAFKA_DESCRIBE_CLUSTER:
        return broker_describe_cluster(exchange);
    case KAFKA_DESCRIBE_LOG_DIRS:
        return broker_describe_log_dirs(exchange);
    case KAFKA_OFFSET_FOR_LEADER_EPOCH:
        return broker_offset_for_leader_epoch(exchange);
    case KAFKA_INIT_PRODUCER_ID:
    case KAFKA_ADD_PARTITIONS_TO_TXN:
    case KAFKA_ADD_OFFSETS_TO_TXN:
    case KAFKA_TXN_OFFSET_COMMIT:
    case KAFKA_END_TXN:
        return transactions_handle(exchange);
    case KAFKA_DESCRIBE_PRODUCERS:
        return transactions_describe_producers(exchange);
    case KAFKA_DESCRIBE_TRANSACTIONS:
        return transactions_describe(exchange);
    case KAFKA_LIST_TRANSACTIONS:
        return transactions_list(exchange);
    case KAFKA_FIND_COORDINATOR:
        return broker_find_coordinator(exchange);
    default: // all that is left is about groups
        return coordinator_ask(exchange);
    }
}

void broker_ask(struct broker *broker, struct broker_exchange *exchange, uint64_t now_ns)
{
    broker->now_ns = now_ns;
    exchange->broker = broker;
    memory_begin(exchange);
    if (exchange->request.header.api != KAFKA_PRODUCE)
        exchange->user->taken(exchange);
    broker_handle(exchange);
}

void broker_cancel(struct broker_exchange *exchange)
{
    if (memory_cancel(exchange))
        return broker_end_silently(exchange);
    switch (exchange->request.header.api) {
    case KAFKA_PRODUCE:
        return broker_produce_cancel(exchange);
    case KAFKA_FETCH:
        return broker_fetch_cancel(exchange);
    case KAFKA_LIST_OFFSETS:
        return broker_list_offsets_cancel(exchange);
    case KAFKA_CREATE_TOPICS:
    case KAFKA_DELETE_TOPICS:
    case KAFKA_CREATE_PARTITIONS:
    case KAFKA_ALTER_CONFIGS:
    case KAFKA_INCREMENTAL_ALTER_CONFIGS:
    case KAFKA_DELETE_RECORDS:
        return changes_cancel(exchange);
    case KAFKA_INIT_PRODUCER_ID:
    case KAFKA_ADD_PARTITIONS_TO_TXN:
    case KAFKA_ADD_OFFSETS_TO_TXN:
    case KAFKA_TXN_OFFSET_COMMIT:
    case KAFKA_END_TXN:
        return transactions_cancel(exchange);
    default:
        return coordinator_cancel(exchange);
    }
}

void broker_end(struct broker_exchange *exchange)
{
    if (exchange->request.header.api == KAFKA_FETCH)
        broker_fetch_end(exchange);
    memory_end(exchange);
}
