// The requests of transactional producers. The checks and their errors follow Kafka's
// TransactionCoordinator.
//
// The request that begins a transaction waits for a flush. Otherwise an EndTxn after a restart
// could mean either that transaction or the previous one, and could confirm the opposite of its
// decision.
//
// Further partitions are added only in memory, and older versions began transactions in memory too.
// The first transaction of an id after a restart therefore adds a partition with its first batch.
// No request of an earlier transaction can arrive late then, because the restart has closed all
// connections.
#include "base/hash/random.h"
#include "storage/kafka/transactions/transactions_priv.h"

#define INIT_FENCED_VERSION 4 // the first versions that know PRODUCER_FENCED (KIP-588)
#define FENCED_VERSION      2

#define OFFSET_RECORD_SIZE 40u // bytes, at most, without the names and the metadata

#define NOT_AVAILABLE KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE // clients retry

// A response that may have to wait.
struct reply {
    struct transaction_waiter waiter; // first
    union {
        struct kafka_init_producer_id_response init;
        struct kafka_add_partitions_to_txn_response partitions;
        struct kafka_add_offsets_to_txn_response group;
        struct kafka_end_txn_response end;
        struct kafka_txn_offset_commit_response offsets;
    };
    struct transactions *transactions;
    struct groups_waiter staging;
    struct kafka_partition_result *results; // of all topics of `partitions` or `offsets`
    uint32_t result_count;
};

static int16_t fenced(const struct broker_exchange *exchange)
{
    const struct kafka_header *header = &exchange->request.header;
    int16_t since = header->api == KAFKA_INIT_PRODUCER_ID ? INIT_FENCED_VERSION : FENCED_VERSION;
    bool is_known = header->version >= since && header->api != KAFKA_PRODUCE &&
                    header->api != KAFKA_TXN_OFFSET_COMMIT;
    return is_known ? KAFKA_ERROR_PRODUCER_FENCED : KAFKA_ERROR_INVALID_PRODUCER_EPOCH;
}

static int16_t check_id(const struct broker_exchange *exchange, struct span id)
{
    if (principal_check(exchange->principal, CONFIG_RIGHT_READ, CONFIG_GROUP, id))
        return KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    return id.size == 0 || id.size > TRANSACTION_ID_SIZE_MAX ? KAFKA_ERROR_INVALID_REQUEST
                                                             : KAFKA_ERROR_NONE;
}

// Finds the id of a request, and checks that the request comes from its current producer.
static int16_t find_producer(struct transactions *transactions,
                             const struct broker_exchange *exchange, struct span id,
                             int64_t producer_id, int16_t epoch, struct transaction **found)
{
    int16_t error = check_id(exchange, id);
    struct transaction *transaction = *found = error ? NULL : transaction_find(transactions, id);
    if (error)
        return error;
    if (!transaction || transaction->producer_id != producer_id)
        return KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING;
    if (transaction->epoch != epoch || epoch == INT16_MAX) // which only fences
        return fenced(exchange);
    transaction->update_ms = broker_unix_ms(exchange->broker);
    return KAFKA_ERROR_NONE;
}

// Responds once the transaction's appends are durable, or at once without a transaction.
static void respond(struct broker_exchange *exchange, struct reply *reply,
                    struct transaction *transaction,
                    void (*fail)(struct transaction_waiter *waiter))
{
    if (!transaction)
        return broker_answer(exchange, &reply->init, 0); // written as the request's API
    reply->waiter = (struct transaction_waiter){.exchange = exchange,
                                                .transaction = transaction,
                                                .response.init_producer_id = &reply->init,
                                                .fail = fail};
    TAILQ_INSERT_TAIL(&transaction->waiters, &reply->waiter, link);
    exchange->state = &reply->waiter;
    transaction_advance(transaction);
    transactions_answer(transaction->transactions);
}

void transactions_cancel(struct broker_exchange *exchange)
{
    struct transaction_waiter *waiter = exchange->state;
    if (!waiter || !waiter->transaction)
        return; // its response is about to be sent
    TAILQ_REMOVE(&waiter->transaction->waiters, waiter, link);
    exchange->state = NULL;
    broker_end_silently(exchange);
}

static void refuse_results(struct reply *reply, int16_t error)
{
    for (uint32_t i = 0; i < reply->result_count; i++)
        if (!reply->results[i].error_code)
            reply->results[i].error_code = error;
}

static void fail_results(struct transaction_waiter *waiter)
{
    refuse_results((struct reply *)waiter, NOT_AVAILABLE);
}

// InitProducerId

// Ids are random: they are new without being counted on the disk.
static int64_t new_producer_id(void)
{
    int64_t id;
    random_os_bytes(&id, sizeof(id));
    return id & INT64_MAX;
}

static void fail_init(struct transaction_waiter *waiter)
{
    ((struct reply *)waiter)->init = (struct kafka_init_producer_id_response){
        .error_code = NOT_AVAILABLE, .producer_id = -1, .producer_epoch = -1};
}

// Finds or creates the id, and checks that the request may take it over.
static int16_t check_init(struct transactions *transactions, const struct broker_exchange *exchange,
                          struct transaction **found)
{
    const struct kafka_init_producer_id_request *request = exchange->request.init_producer_id;
    int16_t error = check_id(exchange, request->transactional_id);
    if (error)
        return error;
    if ((request->producer_id == -1) != (request->producer_epoch == -1))
        return KAFKA_ERROR_INVALID_REQUEST;
    if (request->transaction_timeout_ms <= 0 ||
        request->transaction_timeout_ms > transactions_max_timeout_ms(exchange->broker))
        return KAFKA_ERROR_INVALID_TRANSACTION_TIMEOUT;
    struct transaction *transaction = *found =
        transaction_find(transactions, request->transactional_id);
    if (!transaction) {
        *found = transactions_make_room(transactions)
                     ? transaction_create(transactions, request->transactional_id)
                     : NULL;
        transactions_schedule(transactions);
        return *found ? KAFKA_ERROR_NONE : NOT_AVAILABLE;
    }
    // A producer that names its epoch wants to recover from an error, not to fence (KIP-360).
    if (request->producer_id != -1 &&
        (request->producer_id != transaction->producer_id ||
         request->producer_epoch != transaction->epoch) &&
        (request->producer_id != transaction->last_producer_id ||
         request->producer_epoch != transaction->last_epoch))
        return fenced(exchange);
    return !TAILQ_EMPTY(&transaction->waiters) || transaction_is_decided(transaction)
               ? KAFKA_ERROR_CONCURRENT_TRANSACTIONS
               : KAFKA_ERROR_NONE;
}

// An open transaction is aborted first. The producer then has to repeat its request.
static int16_t bump_epoch(const struct broker_exchange *exchange, struct transaction *transaction)
{
    const struct kafka_init_producer_id_request *request = exchange->request.init_producer_id;
    bool is_open = transaction->state == TRANSACTION_ONGOING;
    bool is_retry = request->producer_id != -1 &&
                    request->producer_id == transaction->last_producer_id &&
                    request->producer_epoch == transaction->last_epoch;
    if (is_open)
        transaction_fence(transaction);
    else if (transaction->producer_id < 0 || transaction->epoch >= INT16_MAX - !is_retry) {
        transaction->producer_id = new_producer_id();
        transaction->epoch = 0;
    } else if (!is_retry)
        transaction->epoch++;
    transaction->last_producer_id = request->producer_id;
    transaction->last_epoch = request->producer_epoch;
    transaction->update_ms = broker_unix_ms(exchange->broker);
    if (is_open)
        return KAFKA_ERROR_CONCURRENT_TRANSACTIONS;
    transaction->state = TRANSACTION_EMPTY;
    transaction->start_ms = -1;
    transaction->timeout_ms = request->transaction_timeout_ms;
    transaction->must_store = true;
    transaction->is_recovered = false;
    return KAFKA_ERROR_NONE;
}

static void init_producer_id(struct broker_exchange *exchange, struct reply *reply)
{
    struct kafka_init_producer_id_response *response = &reply->init;
    struct transaction *transaction = NULL;
    bool is_transactional = exchange->request.init_producer_id->transactional_id.data;
    int16_t error = is_transactional ? check_init(reply->transactions, exchange, &transaction)
                                     : principal_check_producer(exchange->principal);
    if (error)
        transaction = NULL;
    if (transaction)
        error = bump_epoch(exchange, transaction);
    *response = (struct kafka_init_producer_id_response){
        .error_code = error, .producer_id = -1, .producer_epoch = -1};
    if (!error) {
        response->producer_id = transaction ? transaction->producer_id : new_producer_id();
        response->producer_epoch = transaction ? transaction->epoch : 0;
    }
    respond(exchange, reply, transaction, fail_init);
}

// AddPartitionsToTxn, AddOffsetsToTxn

static int16_t check_partition(const struct broker_exchange *exchange, struct span topic,
                               int32_t index)
{
    if (broker_check_topic(exchange, CONFIG_RIGHT_WRITE, topic) || broker_is_internal(topic))
        return KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    return partitions_find(exchange->broker->options.store->partitions, topic, (uint32_t)index)
               ? KAFKA_ERROR_NONE
               : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
}

static int16_t add_topic(struct transaction *transaction,
                         const struct kafka_transaction_topic *topic)
{
    const struct topic *found =
        partitions_find_topic(transaction->transactions->store->partitions, topic->name);
    int16_t error = KAFKA_ERROR_NONE;
    for (uint32_t i = 0; i < topic->partitions.count && !error; i++) {
        const struct store_topic view = topic_view(found);
        error =
            transaction_add_partition(transaction, view.id, (uint32_t)topic->partitions.items[i]);
    }
    return error;
}

// No partition is added unless all of them exist and may be written.
static void add_partitions(struct broker_exchange *exchange, struct reply *reply)
{
    const struct kafka_add_partitions_to_txn_request *request =
        exchange->request.add_partitions_to_txn;
    uint32_t count = 0;
    for (uint32_t i = 0; i < request->topics.count; i++)
        count += request->topics.items[i].partitions.count;
    struct kafka_partition_results *topics =
        broker_array(exchange, partition_results, request->topics.count);
    struct kafka_partition_result *results = broker_array(exchange, partition_result, count),
                                  *result = results;
    if (!topics || !results)
        return broker_fail(exchange);
    struct transaction *transaction;
    int16_t error = find_producer(reply->transactions, exchange, request->transactional_id,
                                  request->producer_id, request->producer_epoch, &transaction);
    bool is_denied = error == KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    for (uint32_t i = 0; i < request->topics.count; i++) {
        const struct kafka_transaction_topic *topic = &request->topics.items[i];
        topics[i] =
            (struct kafka_partition_results){topic->name, {result, topic->partitions.count}};
        for (uint32_t k = 0; k < topic->partitions.count; k++, result++) {
            result->index = topic->partitions.items[k];
            result->error_code =
                is_denied ? error : check_partition(exchange, topic->name, result->index);
            error = result->error_code && !is_denied ? KAFKA_ERROR_OPERATION_NOT_ATTEMPTED : error;
        }
    }
    if (!error)
        error = transaction_begin(transaction, (size_t)count * TRANSACTION_PARTITION_SIZE);
    bool is_open = !error;
    for (uint32_t i = 0; i < request->topics.count && !error; i++)
        error = add_topic(transaction, &request->topics.items[i]);
    reply->results = results;
    reply->result_count = count;
    reply->partitions =
        (struct kafka_add_partitions_to_txn_response){.topics = {topics, request->topics.count}};
    refuse_results(reply, error);
    respond(exchange, reply, is_open ? transaction : NULL, fail_results);
}

static void fail_group(struct transaction_waiter *waiter)
{
    ((struct reply *)waiter)->group.error_code = NOT_AVAILABLE;
}

static void add_offsets(struct broker_exchange *exchange, struct reply *reply)
{
    const struct kafka_add_offsets_to_txn_request *request = exchange->request.add_offsets_to_txn;
    struct transaction *transaction;
    int16_t error = find_producer(reply->transactions, exchange, request->transactional_id,
                                  request->producer_id, request->producer_epoch, &transaction);
    if (!error)
        error = principal_check(exchange->principal, CONFIG_RIGHT_READ, CONFIG_GROUP,
                                request->group_id);
    if (!error)
        error = transaction_begin(transaction, 0);
    reply->group.error_code = error;
    respond(exchange, reply, error ? NULL : transaction, fail_group);
}

// Checks that the producer has begun a transaction, before or after the last restart, and that
// its record can grow by `more_bytes`.
static int16_t check_open(struct transaction *transaction, size_t more_bytes)
{
    return transaction->state == TRANSACTION_ONGOING || transaction->is_recovered
               ? transaction_begin(transaction, more_bytes)
               : KAFKA_ERROR_INVALID_TXN_STATE;
}

// TxnOffsetCommit

static void offsets_checked(struct groups_waiter *waiter, union kafka_response response)
{
    struct reply *reply = CONTAINER_OF(waiter, struct reply, staging);
    if (!response.offset_commit)
        return refuse_results(reply, NOT_AVAILABLE);
    struct kafka_partition_result *result = reply->results;
    for (uint32_t i = 0; i < response.offset_commit->topics.count; i++) {
        const struct kafka_partition_results *topic = &response.offset_commit->topics.items[i];
        for (uint32_t k = 0; k < topic->partitions.count; k++)
            *result++ = topic->partitions.items[k];
    }
}

// Lays out the response, and translates the request. Returns false if there is no memory.
static bool prepare_offsets(struct broker_exchange *exchange, struct reply *reply,
                            struct kafka_offset_commit_request *commit)
{
    const struct kafka_txn_offset_commit_request *request = exchange->request.txn_offset_commit;
    uint32_t count = request->topics.count;
    for (uint32_t i = 0; i < count; i++)
        reply->result_count += request->topics.items[i].partitions.count;
    struct kafka_offset_commit_topic *topics = broker_array(exchange, offset_commit_topic, count);
    struct kafka_partition_results *results = broker_array(exchange, partition_results, count);
    struct kafka_offset_commit_partition *offset =
        broker_array(exchange, offset_commit_partition, reply->result_count);
    struct kafka_partition_result *result = reply->results =
        broker_array(exchange, partition_result, reply->result_count);
    if (!topics || !results || !offset || !result)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        const struct kafka_txn_offset_topic *topic = &request->topics.items[i];
        topics[i] =
            (struct kafka_offset_commit_topic){topic->name, {offset, topic->partitions.count}};
        results[i] =
            (struct kafka_partition_results){topic->name, {result, topic->partitions.count}};
        for (uint32_t k = 0; k < topic->partitions.count; k++, offset++, result++) {
            const struct kafka_txn_offset_partition *given = &topic->partitions.items[k];
            offset->index = result->index = given->index;
            offset->committed_offset = given->committed_offset;
            offset->committed_leader_epoch = given->committed_leader_epoch;
            offset->committed_metadata = given->committed_metadata;
        }
    }
    reply->offsets = (struct kafka_txn_offset_commit_response){.topics = {results, count}};
    *commit = (struct kafka_offset_commit_request){.group_id = request->group_id,
                                                   .generation_id = request->generation_id,
                                                   .member_id = request->member_id,
                                                   .group_instance_id = request->group_instance_id,
                                                   .topics = {topics, count}};
    return true;
}

// Returns by how many bytes the request can increase transaction_batch_size().
static size_t offsets_growth(const struct kafka_txn_offset_commit_request *request)
{
    size_t size = 0;
    for (uint32_t i = 0; i < request->topics.count; i++) {
        const struct kafka_txn_offset_topic *topic = &request->topics.items[i];
        for (uint32_t k = 0; k < topic->partitions.count; k++)
            size += OFFSET_RECORD_SIZE + request->group_id.size + topic->name.size +
                    topic->partitions.items[k].committed_metadata.size;
    }
    return 2 * size;
}

static void commit_offsets(struct broker_exchange *exchange, struct reply *reply)
{
    const struct kafka_txn_offset_commit_request *request = exchange->request.txn_offset_commit;
    struct kafka_offset_commit_request commit;
    if (!prepare_offsets(exchange, reply, &commit))
        return broker_fail(exchange);
    struct transaction *transaction;
    int16_t error = find_producer(reply->transactions, exchange, request->transactional_id,
                                  request->producer_id, request->producer_epoch, &transaction);
    if (!error)
        error = check_open(transaction, offsets_growth(request));
    // Not all clients expect CONCURRENT_TRANSACTIONS in this response. Java clients before 2.0 also
    // fail on COORDINATOR_LOAD_IN_PROGRESS (KAFKA-7296).
    refuse_results(reply, error == KAFKA_ERROR_CONCURRENT_TRANSACTIONS ? NOT_AVAILABLE : error);
    if (error)
        return respond(exchange, reply, NULL, NULL);
    reply->staging =
        (struct groups_waiter){.answer = offsets_checked, .principal = exchange->principal};
    groups_pending_add(reply->transactions->groups, broker_now(exchange->broker), &commit,
                       &transaction->offsets, transaction_offsets_size_max(transaction),
                       &reply->staging);
    transaction->must_store = true;
    respond(exchange, reply, transaction, fail_results);
}

// EndTxn

static void fail_end(struct transaction_waiter *waiter)
{
    ((struct reply *)waiter)->end.error_code = NOT_AVAILABLE;
}

static int16_t decide(struct transaction *transaction, bool commits)
{
    enum transaction_state state = transaction->state;
    bool is_retry =
        commits ? state == TRANSACTION_PREPARE_COMMIT || state == TRANSACTION_COMPLETE_COMMIT
                : state == TRANSACTION_PREPARE_ABORT || state == TRANSACTION_COMPLETE_ABORT;
    if (!is_retry && state != TRANSACTION_ONGOING)
        return KAFKA_ERROR_INVALID_TXN_STATE;
    if (!is_retry)
        transaction_decide(transaction, commits);
    transaction->is_recovered = false;
    return KAFKA_ERROR_NONE;
}

static void end_transaction(struct broker_exchange *exchange, struct reply *reply)
{
    const struct kafka_end_txn_request *request = exchange->request.end_txn;
    struct transaction *transaction;
    int16_t error = find_producer(reply->transactions, exchange, request->transactional_id,
                                  request->producer_id, request->producer_epoch, &transaction);
    if (!error)
        error = decide(transaction, request->committed);
    reply->end.error_code = error;
    respond(exchange, reply, error ? NULL : transaction, fail_end);
}

void transactions_handle(struct transactions *transactions, struct broker_exchange *exchange)
{
    enum kafka_api api = exchange->request.header.api;
    struct reply *reply = broker_take(exchange, sizeof(*reply));
    if (!reply)
        return broker_fail(exchange);
    reply->transactions = transactions;
    if (api == KAFKA_INIT_PRODUCER_ID)
        init_producer_id(exchange, reply);
    else if (api == KAFKA_ADD_PARTITIONS_TO_TXN)
        add_partitions(exchange, reply);
    else if (api == KAFKA_ADD_OFFSETS_TO_TXN)
        add_offsets(exchange, reply);
    else if (api == KAFKA_TXN_OFFSET_COMMIT)
        commit_offsets(exchange, reply);
    else
        end_transaction(exchange, reply);
}

// Produce

static const char *admission_message(int16_t error)
{
    switch (error) {
    case KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
        return BROKER_NOT_AUTHORIZED;
    case KAFKA_ERROR_INVALID_PRODUCER_EPOCH:
        return "The transaction was aborted: it has expired, or a newer producer has its id.";
    case KAFKA_ERROR_INVALID_TXN_STATE:
        return "The partition was not added to an open transaction.";
    case KAFKA_ERROR_POLICY_VIOLATION:
        return "The transaction has too many partitions.";
    case NOT_AVAILABLE:
        return "A limit on transactions is reached. See the log of weir-dataplane.";
    default:
        return "The request's transactional id does not have the batch's producer id.";
    }
}

// Rejecting a batch outside a transaction keeps a delayed request from opening one that no producer
// would ever end (KIP-890).
static int16_t check_batch(struct transactions *transactions, struct broker_exchange *exchange,
                           const struct store_topic *topic, uint32_t index,
                           const struct batch *batch, struct transaction **found)
{
    int16_t error =
        find_producer(transactions, exchange, exchange->request.produce->transactional_id,
                      batch->producer_id, batch->producer_epoch, found);
    if (error)
        return error;
    if (transaction_find_partition(*found, topic->id, index))
        return check_open(*found, 0);
    if (!(*found)->is_recovered)
        return KAFKA_ERROR_INVALID_TXN_STATE;
    error = transaction_begin(*found, TRANSACTION_PARTITION_SIZE);
    return error ? error : transaction_add_partition(*found, topic->id, index);
}

enum error transactions_admit(struct transactions *transactions, struct broker_exchange *exchange,
                              const struct store_topic *topic, const struct batch *batch,
                              struct kafka_produce_response_partition *answer,
                              struct transaction_partition **found)
{
    if (!exchange->request.produce->transactional_id.data) {
        answer->error_code = KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
        answer->error_message = span_of_string("A transactional batch needs a transactional id.");
        return ERROR_NONE;
    }
    struct transaction *transaction;
    answer->error_code =
        check_batch(transactions, exchange, topic, (uint32_t)answer->index, batch, &transaction);
    if (answer->error_code == KAFKA_ERROR_CONCURRENT_TRANSACTIONS) {
        answer->error_code = KAFKA_ERROR_NONE;
        return ERROR_FULL; // the markers from before the restart come first
    }
    if (answer->error_code) {
        answer->error_message = span_of_string(admission_message(answer->error_code));
        // Kafka sends no coordinator errors in a Produce response, so not all clients retry them.
        if (answer->error_code == NOT_AVAILABLE)
            answer->error_code = KAFKA_ERROR_KAFKA_STORAGE_ERROR;
        return ERROR_NONE;
    }
    struct transaction_partition *joined = *found =
        transaction_find_partition(transaction, topic->id, (uint32_t)answer->index);
    struct partition *partition = transaction_partition(transaction, joined);
    enum error error = ERROR_NONE;
    if (!transaction_reserve_marker(transaction, joined))
        error = space_refuse(transactions->store->cleaner, partition);
    else if (!joined->is_stored)
        error = transaction_store(transaction);
    if (!error && !joined->is_open) {
        joined->first_offset = partition_offsets(partition).appended;
        error = isolation_open(transactions->store->partitions, partition, joined->first_offset);
        joined->is_open = !error;
    }
    if (!error || error == ERROR_FULL)
        return error;
    answer->error_code = kafka_error_of(error);
    answer->error_message = span_of_string(broker_error_text(error));
    return ERROR_NONE;
}
