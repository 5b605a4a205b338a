// DescribeProducers, DescribeTransactions and ListTransactions (KIP-664).
#include <stdlib.h>

#include "storage/kafka/transactions/transactions_priv.h"

static const char *const state_names[] = {
#define STATE_NAME(name, text) text,
    TRANSACTION_STATE_LIST(STATE_NAME)
#undef STATE_NAME
        "PrepareEpochFence", // valid filters that no id here has
    "Dead",
};

#define STATE_NAMES COUNT_OF(state_names)

const char *transaction_state_name(enum transaction_state state)
{
    return state_names[state];
}

// Lists the partitions of the topics that the client may see. Returns false without memory.
static bool describe_topics(struct broker_exchange *exchange, const struct transaction *transaction,
                            struct kafka_described_transaction *described)
{
    uint32_t count = transaction->partition_count;
    struct kafka_transaction_topic *topics = broker_array(exchange, transaction_topic, count);
    int32_t *indexes = broker_take(exchange, count * sizeof(*indexes));
    const struct topic *last = NULL;
    described->topics.items = topics;
    for (uint32_t i = 0; i < count && topics && indexes; i++) {
        const struct topic *topic = partitions_find_topic_id(
            exchange->broker->options.store->partitions, transaction->partitions[i].topic_id);
        if (!topic || !principal_may(exchange->principal, CONFIG_RIGHT_DESCRIBE, CONFIG_TOPIC,
                                     topic_view(topic).name))
            continue;
        if (topic != last)
            topics[described->topics.count++] =
                (struct kafka_transaction_topic){topic_view(topic).name, {&indexes[i], 0}};
        indexes[i] = (int32_t)transaction->partitions[i].index;
        topics[described->topics.count - 1].partitions.count++;
        last = topic;
    }
    return topics && indexes;
}

static bool describe(const struct transactions *transactions, struct broker_exchange *exchange,
                     struct span id, struct kafka_described_transaction *described)
{
    const struct transaction *transaction = transaction_find(transactions, id);
    described->transactional_id = id;
    if (principal_check(exchange->principal, CONFIG_RIGHT_DESCRIBE, CONFIG_GROUP, id))
        described->error_code = KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    else if (!transaction)
        described->error_code =
            id.size ? KAFKA_ERROR_TRANSACTIONAL_ID_NOT_FOUND : KAFKA_ERROR_INVALID_REQUEST;
    if (!transaction || described->error_code)
        return true;
    described->state = span_of_string(state_names[transaction->state]);
    described->timeout_ms = transaction->timeout_ms;
    described->start_time_ms = transaction->start_ms;
    described->producer_id = transaction->producer_id;
    described->producer_epoch = transaction->epoch;
    return describe_topics(exchange, transaction, described);
}

void transactions_describe(struct transactions *transactions, struct broker_exchange *exchange)
{
    const struct kafka_describe_transactions_request *request =
        exchange->request.describe_transactions;
    uint32_t count = request->transactional_ids.count;
    struct kafka_described_transaction *items =
        broker_array(exchange, described_transaction, count);
    if (!items)
        return broker_fail(exchange);
    for (uint32_t i = 0; i < count; i++)
        if (!describe(transactions, exchange, request->transactional_ids.items[i], &items[i]))
            return broker_fail(exchange);
    const struct kafka_describe_transactions_response response = {.transactions = {items, count}};
    broker_answer(exchange, &response, 0);
}

struct listing {
    struct broker_exchange *exchange;
    uint32_t states;       // a bit for each wanted state
    int64_t *producer_ids; // the request's, in ascending order
    struct kafka_listed_transaction *items;
    uint32_t count;
};

static int compare_producer_ids(const void *one, const void *other)
{
    int64_t a = *(const int64_t *)one, b = *(const int64_t *)other;
    return (a > b) - (a < b);
}

static void list(struct listing *listing, const struct transaction_list *transactions)
{
    const struct broker_exchange *exchange = listing->exchange;
    const struct kafka_list_transactions_request *request = exchange->request.list_transactions;
    uint32_t ids = request->producer_id_filters.count;
    int64_t now_ms = broker_unix_ms(exchange->broker);
    for (const struct transaction *at = TAILQ_FIRST(transactions); at; at = TAILQ_NEXT(at, link))
        if ((listing->states >> at->state & 1) &&
            (request->duration_filter_ms < 0 ||
             now_ms - at->start_ms > request->duration_filter_ms) &&
            (ids == 0 || bsearch(&at->producer_id, listing->producer_ids, ids, sizeof(int64_t),
                                 compare_producer_ids)) &&
            principal_may(exchange->principal, CONFIG_RIGHT_DESCRIBE, CONFIG_GROUP, at->id))
            listing->items[listing->count++] = (struct kafka_listed_transaction){
                at->id, at->producer_id, span_of_string(state_names[at->state])};
}

void transactions_list(struct transactions *transactions, struct broker_exchange *exchange)
{
    const struct kafka_list_transactions_request *request = exchange->request.list_transactions;
    uint32_t filters = request->state_filters.count, ids = request->producer_id_filters.count;
    struct span *unknown = broker_take(exchange, filters * sizeof(*unknown));
    struct listing listing = {
        .exchange = exchange,
        .states = filters > 0 ? 0 : UINT32_MAX,
        .producer_ids = broker_take(exchange, ids * sizeof(int64_t)),
        .items = broker_array(exchange, listed_transaction, transactions->count),
    };
    if (!unknown || !listing.producer_ids || !listing.items)
        return broker_fail(exchange);
    struct kafka_list_transactions_response response = {.unknown_state_filters.items = unknown};
    for (uint32_t i = 0; i < filters; i++) {
        uint32_t state = 0;
        while (state < STATE_NAMES &&
               !span_equal(request->state_filters.items[i], span_of_string(state_names[state])))
            state++;
        listing.states |= 1u << state;
        if (state == STATE_NAMES)
            unknown[response.unknown_state_filters.count++] = request->state_filters.items[i];
    }
    for (uint32_t i = 0; i < ids; i++)
        listing.producer_ids[i] = request->producer_id_filters.items[i];
    qsort(listing.producer_ids, ids, sizeof(int64_t), compare_producer_ids);
    list(&listing, &transactions->active);
    list(&listing, &transactions->idle);
    KAFKA_ARRAY_SET(response.transactions, listing.items, listing.count);
    broker_answer(exchange, &response, 0);
}

// A transaction that may be open in some partitions.
struct active {
    int64_t producer_id; // first: the key
    const struct transaction *transaction;
};

struct producer_search {
    struct broker_exchange *exchange;
    struct active *active; // in ascending order
    uint32_t count;
};

// Only a producer with an open transaction has a timestamp, which is that of its last request.
static void describe_producer(const struct producer_search *search, const uint8_t topic_id[16],
                              uint32_t index, const struct producer *producer,
                              struct kafka_active_producer *described)
{
    described->producer_id = producer->id;
    described->producer_epoch = producer->epoch;
    described->last_sequence = producer_last_sequence(producer);
    const struct active *active = bsearch(&producer->id, search->active, search->count,
                                          sizeof(*active), compare_producer_ids);
    const struct transaction_partition *joined =
        active ? transaction_find_partition(active->transaction, topic_id, index) : NULL;
    if (!joined || !joined->is_open)
        return;
    described->last_timestamp_ms = active->transaction->update_ms;
    described->open_offset = (int64_t)joined->first_offset;
}

// Returns false without memory.
static bool describe_partition(const struct producer_search *search, struct span name,
                               struct kafka_producers_partition *described)
{
    struct broker_exchange *exchange = search->exchange;
    struct store *store = exchange->broker->options.store;
    uint32_t index = (uint32_t)described->index, count = 0, position = PRODUCER_NONE;
    const struct partition *partition = partitions_find(store->partitions, name, index);
    described->error_code = broker_check_topic(exchange, CONFIG_RIGHT_READ, name);
    if (!described->error_code && !partition)
        described->error_code = KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    if (described->error_code)
        return true;
    while (isolation_next_producer(store->partitions, partition, &position))
        count++;
    struct kafka_active_producer *items = broker_array(exchange, active_producer, count);
    const struct store_topic topic = topic_view(partitions_find_topic(store->partitions, name));
    for (uint32_t i = 0; items && i < count; i++)
        describe_producer(search, topic.id, index,
                          isolation_next_producer(store->partitions, partition, &position),
                          &items[i]);
    KAFKA_ARRAY_SET(described->producers, items, count);
    return items;
}

void transactions_describe_producers(struct transactions *transactions,
                                     struct broker_exchange *exchange)
{
    const struct kafka_describe_producers_request *request = exchange->request.describe_producers;
    struct kafka_producers_topic *topics =
        broker_array(exchange, producers_topic, request->topics.count);
    struct producer_search search = {
        .exchange = exchange,
        .active = broker_take(exchange, transactions->count * sizeof(struct active))};
    if (!topics || !search.active)
        return broker_fail(exchange);
    for (const struct transaction *at = TAILQ_FIRST(&transactions->active); at;
         at = TAILQ_NEXT(at, link))
        search.active[search.count++] = (struct active){at->producer_id, at};
    qsort(search.active, search.count, sizeof(struct active), compare_producer_ids);
    for (uint32_t i = 0; i < request->topics.count; i++) {
        const struct kafka_transaction_topic *topic = &request->topics.items[i];
        struct kafka_producers_partition *partitions =
            broker_array(exchange, producers_partition, topic->partitions.count);
        if (!partitions)
            return broker_fail(exchange);
        topics[i] =
            (struct kafka_producers_topic){topic->name, {partitions, topic->partitions.count}};
        for (uint32_t k = 0; k < topic->partitions.count; k++) {
            partitions[k].index = topic->partitions.items[k];
            if (!describe_partition(&search, topic->name, &partitions[k]))
                return broker_fail(exchange);
        }
    }
    const struct kafka_describe_producers_response response = {
        .topics = {topics, request->topics.count}};
    broker_answer(exchange, &response, 0);
}
