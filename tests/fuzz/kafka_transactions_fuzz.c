// Any order of transactional requests, disk operations and crashes, and any bytes as the
// coordinator's stored records. Every request is answered, and in the end no transaction holds back
// a reader. kafka_request_fuzz.c covers the encoding of the requests.
//
// The input is a row of steps: a byte that selects the action, and a byte that is its argument.
#include <stdlib.h>

#include "base/check.h"
#include "base/os/clock.h"
#include "storage/kafka/broker.h"
#include "storage/record/batch_builder.h"
#include "tests/fuzz/fuzz.h"
#include "tests/storage/client.h"
#include "tests/storage/disk.h"

#define PRODUCERS   4u // two for each transactional id
#define PARTITIONS  2u // requests also name a third one
#define STEPS_MAX   300u
#define CRASHES_MAX 4u
#define BEGIN_MS    INT64_C(1700000000000)

#define ONE(type, ...) {&(const struct kafka_##type){__VA_ARGS__}, 1}
#define SEND(API, api, ...)                                                                        \
    client_ask(&producer->client, KAFKA_##API, &(const struct kafka_##api##_request){__VA_ARGS__}, \
               0)

enum action {
    INIT,
    ADD,
    PRODUCE,
    ADD_GROUP,
    COMMIT_OFFSET,
    END,
    DESCRIBE,
    VANISH,
    DISK,
    SETTLE,
    PASS,
    CRASH,
    STORE,
    ACTIONS
};

struct producer {
    struct client client; // first
    int64_t id;
    int16_t epoch;
    int32_t sequence;
};

static struct producer producers[PRODUCERS];
static struct switchboard switchboard;
static struct timer_wheel timers;
static struct disk *disk;
static uint64_t now_ns;
static const struct span topic = {(const uint8_t *)"t", 1};

static void hear(struct client *client, enum kafka_api api, uint64_t about,
                 union kafka_response response)
{
    struct producer *producer = (struct producer *)client;
    if (api == KAFKA_PRODUCE)
        producer->sequence += !response.produce->topics.items->partitions.items->error_code;
    if (api != KAFKA_INIT_PRODUCER_ID || response.init_producer_id->error_code)
        return;
    producer->id = response.init_producer_id->producer_id;
    producer->epoch = response.init_producer_id->producer_epoch;
    producer->sequence = 0;
}

static void settle(void)
{
    do
        store_submit(switchboard.store);
    while (disk_step(disk));
    while (switchboard_send(&switchboard))
        ;
}

static void pass(uint64_t ms)
{
    now_ns += ms * NANOSECONDS_PER_MILLISECOND;
    timer_wheel_advance(&timers, now_ns, NULL);
}

static void start(void)
{
    const struct store_options options = {
        .memory = 1u << 20, .journal_size = 512u << 10, .segment_size = 64u << 10};
    char why[ERRBUF_SIZE];
    CHECK(!store_open(&disk->device, &options, &switchboard.store, why));
    timer_wheel_init(&timers, NANOSECONDS_PER_MILLISECOND, now_ns);
    const struct broker_options broker = {
        .store = switchboard.store,
        .timers = &timers,
        .now_ns = now_ns,
        .unix_ms = BEGIN_MS + (int64_t)(now_ns / NANOSECONDS_PER_MILLISECOND)};
    CHECK(!broker_create(&broker, &switchboard.broker));
}

static void stop(void)
{
    disk->cut = true;
    for (uint32_t i = 0; i < PRODUCERS; i++)
        client_vanish(&producers[i].client);
    settle();
    cleaner_retain(switchboard.store->cleaner, 0);
    settle();
    CHECK(!switchboard.asks);
    broker_destroy(switchboard.broker);
    store_close(switchboard.store);
    disk_restart(disk, true);
}

// The batch is valid until the next call.
static struct span make_batch(const struct batch *header, struct span key, struct span value)
{
    static uint8_t memory[1024];
    struct batch_builder builder;
    struct span bytes;
    batch_builder_init(&builder, header, memory, sizeof(memory));
    CHECK(!batch_builder_append(&builder, &(struct record){.key = key, .value = value}));
    CHECK(!batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &bytes));
    return bytes;
}

static void ask(enum action action, struct producer *producer, uint8_t argument)
{
    const struct span id = span_of((producer - producers) % 2 ? "b" : "a", 1);
    const int32_t index = argument % (int32_t)(PARTITIONS + 1);
    struct batch header = batch_new(0);
    header.attributes = BATCH_TRANSACTIONAL;
    header.producer_id = producer->id;
    header.producer_epoch = producer->epoch;
    header.base_sequence = producer->sequence;
    switch (action) {
    case INIT:
        return SEND(INIT_PRODUCER_ID, init_producer_id, id, 1000 * (argument + 1),
                    index ? producer->id : -1, index ? producer->epoch : -1);
    case ADD:
        return SEND(ADD_PARTITIONS_TO_TXN, add_partitions_to_txn, id, producer->id, producer->epoch,
                    ONE(transaction_topic, topic, {&index, 1}));
    case PRODUCE:
        return SEND(PRODUCE, produce, id, -1, 0,
                    ONE(produce_request_topic, topic,
                        ONE(produce_request_partition, index, make_batch(&header, id, id))));
    case ADD_GROUP:
        return SEND(ADD_OFFSETS_TO_TXN, add_offsets_to_txn, id, producer->id, producer->epoch, id);
    case COMMIT_OFFSET:
        return SEND(
            TXN_OFFSET_COMMIT, txn_offset_commit, id, topic, producer->id, producer->epoch, -1,
            .topics = ONE(txn_offset_topic, topic, ONE(txn_offset_partition, .index = index)));
    case END:
        return SEND(END_TXN, end_txn, id, producer->id, producer->epoch, argument % 2);
    default:
        if (argument % 2)
            return SEND(LIST_TRANSACTIONS, list_transactions, {&id, 1}, {&producer->id, 1},
                        index - 1);
        if (argument % 4)
            return SEND(DESCRIBE_PRODUCERS, describe_producers,
                        ONE(transaction_topic, topic, {&index, 1}));
        return SEND(DESCRIBE_TRANSACTIONS, describe_transactions, {&id, 1});
    }
}

static void stored(struct store_append *append, enum error error)
{
}

// Appends the next bytes of the input to the offsets topic, as the key and the value of a record.
static void store(struct cursor *cursor, uint8_t key_size)
{
    static struct store_append append = {.done = stored};
    uint8_t value_size = cursor_u8(cursor);
    const uint8_t *key = cursor_take(cursor, key_size), *value = cursor_take(cursor, value_size);
    if (!key || !value)
        return;
    struct batch batch = batch_new(0);
    batch = batch_header_at(
        make_batch(&batch, span_of(key, key_size), span_of(value, value_size)).data);
    store_append(
        switchboard.store,
        partitions_find(switchboard.store->partitions, span_of_string(STORE_OFFSETS_TOPIC), 0),
        &batch, &append);
    settle();
}

static void created(struct store_waiter *waiter, enum error error)
{
    CHECK(!error);
}

static void create_topics(void)
{
    const struct store_topic topics[] = {broker_topic_defaults(topic, PARTITIONS),
                                         broker_offsets_topic()};
    for (uint32_t i = 0; i < 2; i++) {
        struct store_waiter waiter = {.done = created};
        CHECK(!store_create_topic(switchboard.store, &topics[i], &waiter));
        settle();
    }
}

static void take_steps(struct cursor *cursor)
{
    for (uint32_t i = 0, crashes = 0; i < STEPS_MAX && cursor_left(cursor) >= 2; i++) {
        enum action action = cursor_u8(cursor) % ACTIONS;
        uint8_t argument = cursor_u8(cursor);
        struct producer *producer = &producers[argument % PRODUCERS];
        if (action < VANISH && !producer->client.waits)
            ask(action, producer, argument / PRODUCERS);
        else if (action == VANISH)
            client_vanish(&producer->client);
        else if (action == DISK && !disk_step(disk))
            store_submit(switchboard.store);
        else if (action == SETTLE)
            settle();
        else if (action == PASS)
            pass(argument * 100u);
        else if (action == STORE)
            store(cursor, argument);
        else if (action == CRASH && crashes++ < CRASHES_MAX) {
            stop();
            start();
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct random random;
    random = random_from_seed(1);
    disk = disk_create(2u << 20, 1);
    switchboard = (struct switchboard){.random = &random, .now_ns = &now_ns};
    now_ns = NANOSECONDS_PER_SECOND;
    for (uint32_t i = 0; i < PRODUCERS; i++)
        producers[i] =
            (struct producer){{&switchboard, hear, .name = "fuzz"}, .id = -1, .epoch = -1};
    start();
    create_topics();
    struct cursor cursor = cursor_of(span_of(data, size));
    take_steps(&cursor);
    settle();
    pass(INT32_MAX + 1000ull); // the longest timeout that a stored record can have
    settle();
    CHECK(!switchboard.asks && broker_figures(switchboard.broker).open_transactions == 0);
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        struct store_offsets offsets =
            partition_offsets(partitions_find(switchboard.store->partitions, topic, i));
        CHECK(offsets.stable == offsets.appended);
    }
    stop();
    disk_destroy(disk);
    return 0;
}
