// Produce: every partition's records are appended, and the answer goes when all of them last.
#include "storage/kafka/data/data_priv.h"
#include "storage/kafka/data/intake.h"
#include "storage/kafka/topics/topics.h"
#include "storage/kafka/transactions/transactions.h"

#define ZSTD_VERSION    7     // the first version that may carry zstd (KIP-110)
#define PATIENCE_MS_MAX 30000 // a request that waits for room keeps others from having it

struct produce;

struct part {
    struct store_append append; // first
    struct produce *produce;
    const struct kafka_produce_request_topic *topic;
    const struct kafka_produce_request_partition *asked;
    struct store_slot *slot; // has the records in place of `asked`, or NULL: see records_of()
    struct kafka_produce_response_partition *answer;
    struct partition *partition; // of the last attempt, if the client may write to it
};

struct produce {
    struct broker_data *data;
    struct broker_exchange *exchange;
    struct store_waiter waiting; // for room
    struct kafka_produce_response answer;
    struct part *parts;
    uint32_t count, next; // parts, and the one to append next
    uint32_t under_way;
    bool taken;
    struct timer patience; // for room
    bool late;             // it has waited long enough
};

static int16_t error_of_batch(enum batch_verdict verdict)
{
    static const int16_t errors[] = {
#define BATCH_ERROR(name, error, text) [name] = KAFKA_ERROR_##error,
        BATCH_VERDICT_LIST(BATCH_ERROR)
#undef BATCH_ERROR
    };
    return errors[verdict];
}

static void set_error(struct part *part, int16_t error, const char *message)
{
    part->answer->error_code = error;
    part->answer->error_message = span_of_string(message);
    part->answer->base_offset = -1;
}

static void set_append_error(struct part *part, enum error error)
{
    if (error == ERROR_INVALID)
        set_error(part, KAFKA_ERROR_OUT_OF_ORDER_SEQUENCE_NUMBER,
                  "The batch's sequence number does not follow the producer's previous batch.");
    else if (error == ERROR_REFUSED)
        set_error(part, KAFKA_ERROR_INVALID_PRODUCER_EPOCH,
                  "The producer has already written with a newer epoch.");
    else if (error == ERROR_TOO_LARGE)
        set_error(part, KAFKA_ERROR_MESSAGE_TOO_LARGE,
                  "The batch is larger than the topic's max.message.bytes.");
    else if (error)
        set_error(part, kafka_error_of(error), broker_error_text(error));
}

static void answer_when_done(struct produce *produce)
{
    struct broker_exchange *exchange = produce->exchange;
    if (!produce->taken || produce->under_way > 0)
        return;
    produce->answer.throttle_time_ms = broker_charge(exchange, QUOTA_PRODUCE, 0);
    for (uint32_t i = 0; i < produce->count; i++) {
        int16_t error = produce->parts[i].answer->error_code;
        broker_count_error(exchange->broker, error);
        if (error && exchange->request.produce->acks == 0)
            exchange->unreported = error;
    }
    if (exchange->request.produce->acks == 0)
        broker_end_silently(exchange);
    else
        broker_answer(exchange, &produce->answer, 0);
}

static void appended(struct store_append *append, enum error error)
{
    struct part *part = (struct part *)append;
    set_append_error(part, error);
    part->produce->under_way--;
    answer_when_done(part->produce);
}

static struct span records_of(const struct part *part)
{
    return part->slot ? span_of(part->slot->bytes, part->slot->size) : part->asked->records;
}

// Reads the part's only batch. Returns false after setting the part's error.
static bool read_batch(struct part *part, struct batch *batch)
{
    struct cursor cursor = cursor_of(records_of(part));
    enum batch_verdict verdict = batch_read_produced(&cursor, batch);
    if (verdict == BATCH_OLD_FORMAT)
        produce_log_old_format(part->produce->data, part->produce->exchange);
    // Clients retry CORRUPT_MESSAGE, which cannot help a batch that was sent truncated.
    if (verdict == BATCH_END || verdict == BATCH_CUT ||
        (verdict == BATCH_OK && cursor_left(&cursor) > 0))
        set_error(part, KAFKA_ERROR_INVALID_RECORD,
                  "A Produce request must have exactly one whole batch for each partition.");
    else if (verdict != BATCH_OK)
        set_error(part, error_of_batch(verdict), batch_verdict_text(verdict));
    else if (batch_compression(batch) == COMPRESSION_ZSTD &&
             part->produce->exchange->request.header.version < ZSTD_VERSION)
        set_error(part, KAFKA_ERROR_UNSUPPORTED_COMPRESSION_TYPE, "zstd needs Produce version 7.");
    else
        return true;
    return false;
}

// ERROR_FULL: there is no room just now.
static enum error append(struct part *part)
{
    struct produce *produce = part->produce;
    struct broker_exchange *exchange = produce->exchange;
    struct store *store = exchange->broker->options.store;
    struct partition *partition =
        partitions_find(store->partitions, part->topic->name, (uint32_t)part->asked->index);
    struct batch batch;
    part->partition = NULL;
    if (broker_check_topic(exchange, CONFIG_RIGHT_WRITE, part->topic->name))
        set_error(part, KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED, BROKER_NOT_AUTHORIZED);
    else if (!partition)
        set_error(part, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION,
                  "The topic or partition does not exist.");
    else if (broker_is_internal(part->topic->name))
        set_error(part, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION,
                  "Clients cannot write to an internal topic.");
    else
        part->partition = partition;
    if (part->answer->error_code || !read_batch(part, &batch))
        return ERROR_NONE;
    const struct store_topic topic =
        topic_view(partitions_find_topic(store->partitions, part->topic->name));
    enum error error = produce_check(produce->data, exchange, &topic, &batch, part->answer);
    if (error || part->answer->error_code)
        return error;
    struct transaction_partition *joined = NULL;
    if (batch.attributes & BATCH_TRANSACTIONAL)
        error = transactions_admit(produce->data->transactions, exchange, &topic, &batch,
                                   part->answer, &joined);
    if (error || part->answer->error_code)
        return error;
    uint64_t before = partition_offsets(partition).appended;
    part->append.done = appended;
    error = part->slot ? store_append_received(store, partition, &batch, part->slot, &part->append)
                       : store_append(store, partition, &batch, &part->append);
    if (error == ERROR_FULL)
        return error;
    if (joined && partition_offsets(partition).appended > before) // not a duplicate
        joined->end_offset = partition_offsets(partition).appended;
    set_append_error(part, error);
    if (!error) {
        part->answer->base_offset = (int64_t)part->append.first_offset;
        part->answer->log_append_time_ms = part->append.time_ms;
    }
    part->answer->log_start_offset = (int64_t)partition_offsets(partition).first;
    produce->under_way += !error;
    return ERROR_NONE;
}

static void note_refused(struct part *part)
{
    struct span records = records_of(part);
    if (!part->partition || records.size < BATCH_HEADER_SIZE)
        return;
    const struct batch batch = batch_header_at(records.data);
    part->append.done = appended;
    part->produce->under_way += partition_note_refused(
        part->produce->exchange->broker->options.store->partitions, part->partition, &batch,
        produce_is_retriable(part->answer->error_code), &part->append);
}

static void out_of_patience(struct timer *timer, uint64_t now_ns, void *context)
{
    struct produce *produce = CONTAINER_OF(timer, struct produce, patience);
    produce->late = true; // seen when the log has it look again
}

static void wait_for_room(struct produce *produce)
{
    struct broker_exchange *exchange = produce->exchange;
    const struct broker_context *broker = exchange->broker;
    int32_t patience_ms = exchange->request.produce->timeout_ms;
    if (patience_ms < 0 || patience_ms > PATIENCE_MS_MAX)
        patience_ms = PATIENCE_MS_MAX;
    if (!timer_is_running(&produce->patience))
        timer_start(broker->options.timers, &produce->patience,
                    broker->now_ns + (uint64_t)patience_ms * NANOSECONDS_PER_MILLISECOND);
    journal_wait_for_room(broker->options.store->journal, &produce->waiting);
}

static void go_on(struct store_waiter *waiter, enum error error)
{
    struct produce *produce = CONTAINER_OF(waiter, struct produce, waiting);
    struct broker_exchange *exchange = produce->exchange;
    while (produce->next < produce->count) {
        struct part *part = &produce->parts[produce->next];
        if (append(part) == ERROR_FULL) {
            if (!produce->late)
                return wait_for_room(produce);
            set_append_error(part, ERROR_FULL);
        }
        if (part->answer->error_code)
            note_refused(part);
        if (part->slot)
            slot_close(part->slot);
        produce->next++;
    }
    timer_cancel(exchange->broker->options.timers, &produce->patience);
    // Nobody is answered before: what was taken may be answered at once.
    produce->under_way++;
    produce->taken = true;
    exchange->user->taken(exchange);
    produce->under_way--;
    answer_when_done(produce);
}

static bool prepare(struct produce *produce)
{
    struct broker_exchange *exchange = produce->exchange;
    const struct kafka_produce_request *request = exchange->request.produce;
    struct kafka_produce_response_topic *topics =
        broker_array(exchange, produce_response_topic, request->topics.count);
    for (uint32_t i = 0; i < request->topics.count; i++)
        produce->count += request->topics.items[i].partitions.count;
    produce->parts = broker_take(exchange, produce->count * sizeof(*produce->parts));
    if (!topics || !produce->parts)
        return false;
    struct part *part = produce->parts;
    for (uint32_t i = 0; i < request->topics.count; i++) {
        const struct kafka_produce_request_topic *topic = &request->topics.items[i];
        struct kafka_produce_response_partition *answers =
            broker_array(exchange, produce_response_partition, topic->partitions.count);
        if (!answers)
            return false;
        for (uint32_t k = 0; k < topic->partitions.count; k++) {
            answers[k].index = topic->partitions.items[k].index;
            answers[k].base_offset = -1;
            *part++ = (struct part){.produce = produce,
                                    .topic = topic,
                                    .asked = &topic->partitions.items[k],
                                    .answer = &answers[k]};
        }
        topics[i].name = topic->name;
        KAFKA_ARRAY_SET(topics[i].partitions, answers, topic->partitions.count);
    }
    KAFKA_ARRAY_SET(produce->answer.topics, topics, request->topics.count);
    return true;
}

// Returns false if the request was parsed otherwise than it was scanned, and so from a hole.
static bool assign_slots(struct produce *produce, struct intake *intake)
{
    uint32_t next = 0;
    for (uint32_t i = 0; i < produce->count && next < intake->slot_count; i++)
        if (produce->parts[i].asked->records.data == intake->slots[next].spare)
            produce->parts[i].slot = &intake->slots[next++];
    return next == intake->slot_count;
}

// The same error for all of it.
static void refuse(struct produce *produce, int16_t error, const char *message)
{
    for (uint32_t i = 0; i < produce->count; i++)
        set_error(&produce->parts[i], error, message);
    produce->next = produce->count;
}

void broker_produce(struct broker_data *data, struct broker_exchange *exchange)
{
    struct produce *produce = broker_take(exchange, sizeof(*produce));
    const struct kafka_produce_request *request = exchange->request.produce;
    if (!produce)
        return broker_fail(exchange);
    produce->data = data;
    produce->exchange = exchange;
    produce->waiting.done = go_on;
    timer_init(&produce->patience, out_of_patience);
    if (!prepare(produce) || (exchange->intake && !assign_slots(produce, exchange->intake)))
        return broker_fail(exchange);
    exchange->state = produce;
    for (uint32_t i = 0; exchange->principal && i < produce->count; i++)
        broker_charge(exchange, QUOTA_PRODUCE, produce->parts[i].asked->records.size);
    if (request->acks < -1 || request->acks > 1)
        refuse(produce, KAFKA_ERROR_INVALID_REQUIRED_ACKS, "acks must be 0, 1 or -1 (all).");
    go_on(&produce->waiting, ERROR_NONE);
}

void broker_produce_cancel(struct broker_exchange *exchange)
{
    struct produce *produce = exchange->state;
    if (produce)
        produce->late = true;
}
