// Many clients that ask for much at once: their answers share a limit, and who would go above it
// waits until others have ended.
#include <stdlib.h>

#include "storage/kafka/broker.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define DISK_SIZE  (8u << 20)
#define CLIENTS    16u
#define PARTITIONS 60000u // that each names: all but one are missing, which each is to be told

struct asking {
    struct broker_exchange exchange; // first
    bool answered;
};

static void taken(struct broker_exchange *exchange)
{
}

static void answered(struct broker_exchange *exchange)
{
    ((struct asking *)exchange)->answered = true;
}

static const struct broker_user user = {.taken = taken, .answered = answered};

static void many_answers_share_a_limit(void **state)
{
    struct small_log log;
    struct timer_wheel timers;
    struct broker *broker;
    struct asking *clients = calloc(CLIENTS, sizeof(*clients));
    struct kafka_fetch_request_partition *partitions = calloc(PARTITIONS, sizeof(*partitions));
    struct kafka_fetch_request_topic topic = {.name = span_of("t", 1)};
    struct kafka_fetch_request request = {.max_wait_ms = 1000, .min_bytes = 1, .max_bytes = 1000};
    for (uint32_t i = 0; i < PARTITIONS; i++)
        partitions[i].index = (int32_t)i;
    topic.partitions.items = partitions;
    topic.partitions.count = PARTITIONS;
    request.topics.items = &topic;
    request.topics.count = 1;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    timer_wheel_init(&timers, 1000000, 0);
    const struct broker_options options = {.store = log.store, .timers = &timers};
    assert_int_equal(broker_create(&options, &broker), ERROR_NONE);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        clients[i].exchange = (struct broker_exchange){
            .user = &user,
            .request = {.header = {.api = KAFKA_FETCH, .version = 11}, .fetch = &request}};
        broker_ask(broker, &clients[i].exchange, 0);
        assert_true(broker_figures(broker).memory <= BROKER_MEMORY_ALL);
    }
    assert_true(broker_figures(broker).waited > CLIENTS / 4);
    broker_cancel(&clients[CLIENTS - 1].exchange);
    assert_true(clients[CLIENTS - 1].answered);
    uint32_t ended = 0;
    for (uint64_t now_ns = 0; ended < CLIENTS; now_ns += 100000000) {
        timer_wheel_advance(&timers, now_ns, NULL);
        assert_true(broker_figures(broker).memory <= BROKER_MEMORY_ALL);
        for (uint32_t i = 0; i < CLIENTS; i++) {
            if (!clients[i].answered)
                continue;
            assert_false(clients[i].exchange.output.failed);
            clients[i].answered = false;
            broker_end(&clients[i].exchange);
            ended++;
        }
    }
    assert_int_equal(broker_figures(broker).memory, 0);
    broker_destroy(broker);
    small_log_close(&log);
    free(partitions);
    free(clients);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(many_answers_share_a_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
