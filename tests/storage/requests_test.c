// Requests of newer clients, asked of a broker: what they change, and what they leave alone.
#include <stdlib.h>
#include <string.h>

#include "base/bytes/byteorder.h"
#include "storage/kafka/broker.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define DISK_SIZE   (8u << 20)
#define NAMED_TIMES 90000u

static const struct store_topic options = {
    .retention_ms = 1000, .retention_bytes = 2000, .durability = STORE_NOTHING};

struct asking {
    struct broker_exchange exchange; // first
    struct small_log log;
    struct timer_wheel timers;
    struct broker *broker;
};

static void taken(struct broker_exchange *exchange)
{
}

static void answered(struct broker_exchange *exchange)
{
}

static const struct broker_user user = {.taken = taken, .answered = answered};

static void open_broker(struct asking *asking)
{
    small_log_open(&asking->log, DISK_SIZE, &options);
    timer_wheel_init(&asking->timers, 1000000, 0);
    const struct broker_options with = {
        .store = asking->log.store, .timers = &asking->timers, .partitions = 1};
    assert_int_equal(broker_create(&with, &asking->broker), ERROR_NONE);
}

static void close_broker(struct asking *asking)
{
    broker_destroy(asking->broker);
    small_log_close(&asking->log);
}

// Returns what of the answer follows its size and the number of the request.
static const uint8_t *ask(struct asking *asking, struct kafka_request request)
{
    asking->exchange = (struct broker_exchange){.user = &user, .request = request};
    broker_ask(asking->broker, &asking->exchange, 0);
    small_log_settle(&asking->log);
    assert_int_equal(asking->exchange.output.piece_count, 1);
    return (const uint8_t *)asking->exchange.output.pieces[0].iov_base + 8;
}

static int16_t adjust(struct asking *asking, const char *name, int8_t operation, const char *value)
{
    struct kafka_config_change change = {.name = span_of(name, strlen(name)),
                                         .operation = operation};
    struct kafka_incremental_configs_resource resource = {.resource_type = 2,
                                                          .resource_name = span_of("t", 1)};
    struct kafka_incremental_alter_configs_request request = {.validate_only = false};
    if (value)
        change.value = span_of(value, strlen(value));
    resource.configs.items = &change;
    resource.configs.count = 1;
    request.resources.items = &resource;
    request.resources.count = 1;
    const uint8_t *answer =
        ask(asking, (struct kafka_request){.header = {.api = KAFKA_INCREMENTAL_ALTER_CONFIGS},
                                           .incremental_alter_configs = &request});
    int16_t error = (int16_t)load_be16(answer + 4 + 4); // behind a time and the number of results
    broker_end(&asking->exchange);
    return error;
}

static void one_setting_changes_and_the_others_stay(void **state)
{
    struct asking asking;
    open_broker(&asking);
    assert_int_equal(adjust(&asking, "retention.ms", 0, "5"), KAFKA_ERROR_NONE);
    assert_int_equal(small_log_topic(&asking.log, "t").retention_ms, 5);
    assert_int_equal(small_log_topic(&asking.log, "t").retention_bytes, 2000);
    assert_int_equal(small_log_topic(&asking.log, "t").durability, STORE_NOTHING);
    assert_int_equal(adjust(&asking, "retention.bytes", 0, "3000"), KAFKA_ERROR_NONE);
    assert_int_equal(adjust(&asking, "retention.bytes", 1, NULL), KAFKA_ERROR_NONE);
    assert_int_equal(small_log_topic(&asking.log, "t").retention_ms, 5);
    assert_true(small_log_topic(&asking.log, "t").retention_bytes == UINT64_MAX);
    assert_int_equal(adjust(&asking, "retention.ms", 2, "6"), KAFKA_ERROR_INVALID_CONFIG);
    assert_int_equal(adjust(&asking, "retention.ms", 0, "much"), KAFKA_ERROR_INVALID_CONFIG);
    assert_int_equal(small_log_topic(&asking.log, "t").retention_ms, 5);
    close_broker(&asking);
}

// Admin clients do not retry a timeout, so the broker waits for room.
static void a_change_waits_for_room_in_the_journal(void **state)
{
    static struct store_waiter waiters[2000];
    struct asking asking;
    uint32_t count = 0;
    enum error error;
    open_broker(&asking);
    struct store_topic same = small_log_topic(&asking.log, "t");
    do {
        assert_true(count < 2000);
        waiters[count].done = small_log_changed;
        error = store_change_topic(asking.log.store, &same, &waiters[count++]);
    } while (!error);
    assert_int_equal(error, ERROR_FULL);
    assert_int_equal(adjust(&asking, "retention.ms", 0, "5"), KAFKA_ERROR_NONE);
    assert_int_equal(small_log_topic(&asking.log, "t").retention_ms, 5);
    close_broker(&asking);
}

static int16_t fetch(struct asking *asking, const uint8_t id[16])
{
    const struct kafka_fetch_request_partition partition = {.max_bytes = 1000};
    struct kafka_fetch_request_topic topic = {.partitions = {&partition, 1}};
    struct kafka_fetch_request request = {.max_bytes = 1000, .topics = {&topic, 1}};
    memcpy(topic.topic_id.bytes, id, sizeof(topic.topic_id.bytes));
    const uint8_t *answer =
        ask(asking, (struct kafka_request){.header = {.api = KAFKA_FETCH, .version = 13},
                                           .fetch = &request});
    // Behind tags, a time, an error, the session, the number of topics: the id, and so on.
    const uint8_t *topic_at = answer + 1 + 4 + 2 + 4 + 1;
    assert_memory_equal(topic_at, id, 16);
    int16_t error = (int16_t)load_be16(topic_at + 16 + 1 + 4);
    broker_end(&asking->exchange);
    return error;
}

static void a_topic_is_read_by_its_id(void **state)
{
    struct asking asking;
    struct store_topic topic;
    open_broker(&asking);
    topic = small_log_topic(&asking.log, "t");
    assert_int_equal(fetch(&asking, topic.id), KAFKA_ERROR_NONE);
    topic.id[0] ^= 1;
    assert_int_equal(fetch(&asking, topic.id), KAFKA_ERROR_UNKNOWN_TOPIC_ID);
    close_broker(&asking);
}

// As with Kafka, the last one counts.
static void a_partition_that_is_named_often_waits_once(void **state)
{
    struct kafka_fetch_request_partition *partitions = calloc(NAMED_TIMES, sizeof(*partitions));
    const struct kafka_fetch_request_topic topics[2] = {
        {.name = span_of("t", 1), .partitions = {partitions, NAMED_TIMES - 1}},
        {.name = span_of("t", 1), .partitions = {&partitions[NAMED_TIMES - 1], 1}}};
    const struct kafka_fetch_request request = {
        .max_wait_ms = 1000, .min_bytes = 1, .max_bytes = 1000, .topics = {topics, 2}};
    for (uint32_t i = 0; i < NAMED_TIMES - 1; i++)
        partitions[i].fetch_offset = 7; // which is none
    struct asking asking;
    open_broker(&asking);
    asking.exchange = (struct broker_exchange){
        .user = &user,
        .request = {.header = {.api = KAFKA_FETCH, .version = 11}, .fetch = &request}};
    broker_ask(asking.broker, &asking.exchange, 0);
    assert_int_equal(asking.exchange.output.piece_count, 0);
    assert_true(broker_figures(asking.broker).memory < 120 * NAMED_TIMES);
    broker_cancel(&asking.exchange);
    assert_int_equal(asking.exchange.output.piece_count, 1);
    // Behind size, number, a time, an error and the session: the topics with their partitions.
    const uint8_t *answer = (const uint8_t *)asking.exchange.output.pieces[0].iov_base + 18;
    assert_memory_equal(answer, "\0\0\0\2\0\1t\0\0\0\1\0\0\0\0\0\0", 17);
    broker_end(&asking.exchange);
    close_broker(&asking);
    free(partitions);
}

// Each search by time may have to look at many records.
static void others_have_their_turn_between_searches_by_time(void **state)
{
    const struct kafka_list_offsets_request_partition partitions[3] = {
        {.index = 0, .timestamp = 1}, {.index = 1, .timestamp = 1}, {.index = 2, .timestamp = 1}};
    const struct kafka_list_offsets_request_topic topic = {.name = span_of("t", 1),
                                                           .partitions = {partitions, 3}};
    const struct kafka_list_offsets_request request = {.topics = {&topic, 1}};
    struct asking asking;
    open_broker(&asking);
    struct store_topic wider = small_log_topic(&asking.log, "t");
    struct store_waiter waiter = {.done = small_log_changed};
    wider.partitions = 3;
    assert_int_equal(store_change_topic(asking.log.store, &wider, &waiter), ERROR_NONE);
    small_log_settle(&asking.log);
    const struct broker_exchange first = {
        .user = &user,
        .request = {.header = {.api = KAFKA_LIST_OFFSETS, .version = 1}, .list_offsets = &request}};
    for (uint32_t turns = 0; turns < 3; turns++) {
        asking.exchange = first;
        broker_ask(asking.broker, &asking.exchange, asking.timers.reached * 1000000);
        for (uint32_t i = 0; i < turns; i++) {
            assert_int_equal(asking.exchange.output.piece_count, 0);
            timer_wheel_advance(&asking.timers, (asking.timers.reached + 1) * 1000000, NULL);
        }
        if (turns < 2) // it goes before all is found
            broker_cancel(&asking.exchange);
        assert_int_equal(asking.exchange.output.piece_count, 1);
        broker_end(&asking.exchange);
    }
    assert_true(timer_wheel_idle_until_ns(&asking.timers) == UINT64_MAX);
    close_broker(&asking);
}

// One that is asked for, too, is being made, while another one takes the place of the first.
static void a_deleted_topic_is_not_told_by_anothers_name(void **state)
{
    const struct kafka_metadata_request_topic topics[2] = {{.name = span_of("t", 1)},
                                                           {.name = span_of("new", 3)}};
    const struct kafka_metadata_request request = {.topics = {topics, 2},
                                                   .allow_auto_topic_creation = true};
    struct store_waiter waiters[2] = {{.done = small_log_changed}, {.done = small_log_changed}};
    struct asking asking;
    open_broker(&asking);
    struct store_topic other = options;
    other.name = span_of("u", 1);
    other.partitions = 1;
    asking.exchange = (struct broker_exchange){
        .user = &user,
        .request = {.header = {.api = KAFKA_METADATA, .version = 1}, .metadata = &request}};
    broker_ask(asking.broker, &asking.exchange, 0);
    assert_int_equal(asking.exchange.output.piece_count, 0);
    assert_int_equal(
        partitions_delete_topic(asking.log.store->partitions, topics[0].name, &waiters[0]),
        ERROR_NONE);
    assert_int_equal(store_create_topic(asking.log.store, &other, &waiters[1]), ERROR_NONE);
    small_log_settle(&asking.log);
    assert_int_equal(asking.exchange.output.piece_count, 1);
    const struct iovec *answer = &asking.exchange.output.pieces[0];
    assert_non_null(memmem(answer->iov_base, answer->iov_len, "\0\1t", 3));
    assert_null(memmem(answer->iov_base, answer->iov_len, "\0\1u", 3));
    broker_end(&asking.exchange);
    close_broker(&asking);
}

static void retention_does_not_fail_a_search_by_time(void **state)
{
    const struct kafka_list_offsets_request_partition partition = {.timestamp = 1};
    const struct kafka_list_offsets_request_topic topic = {.name = span_of("t", 1),
                                                           .partitions = {&partition, 1}};
    const struct kafka_list_offsets_request request = {.topics = {&topic, 1}};
    struct asking asking;
    open_broker(&asking);
    small_log_append_value(&asking.log, "x", 1);
    broker_destroy(asking.broker);
    small_log_restart(&asking.log, false);
    const struct broker_options with = {.store = asking.log.store, .timers = &asking.timers};
    assert_int_equal(broker_create(&with, &asking.broker), ERROR_NONE);
    asking.exchange = (struct broker_exchange){
        .user = &user,
        .request = {.header = {.api = KAFKA_LIST_OFFSETS, .version = 1}, .list_offsets = &request}};
    broker_ask(asking.broker, &asking.exchange, 0);
    cleaner_retain(asking.log.store->cleaner, 5000);
    small_log_settle(&asking.log);
    const struct iovec *response = asking.exchange.output.pieces;
    assert_int_equal(load_be16((uint8_t *)response->iov_base + response->iov_len - 18), 0);
    broker_end(&asking.exchange);
    close_broker(&asking);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(retention_does_not_fail_a_search_by_time),
        cmocka_unit_test(one_setting_changes_and_the_others_stay),
        cmocka_unit_test(a_change_waits_for_room_in_the_journal),
        cmocka_unit_test(a_topic_is_read_by_its_id),
        cmocka_unit_test(a_partition_that_is_named_often_waits_once),
        cmocka_unit_test(others_have_their_turn_between_searches_by_time),
        cmocka_unit_test(a_deleted_topic_is_not_told_by_anothers_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
