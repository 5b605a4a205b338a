// What is known of consumer groups is read when their broker starts.
#include <string.h>

#include "storage/kafka/broker.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define DISK_SIZE (16u << 20)

static void nothing(struct broker_exchange *exchange)
{
}

static enum error open_broker(struct small_log *log, struct timer_wheel *timers,
                              struct broker **broker)
{
    const struct broker_options options = {.store = log->store, .timers = timers};
    timer_wheel_init(timers, 1000000, 0);
    return broker_create(&options, broker);
}

static void commit_offset(struct small_log *log, struct broker *broker)
{
    static const struct broker_user user = {.taken = nothing, .answered = nothing};
    const struct kafka_offset_commit_partition partition = {.committed_offset = 5};
    const struct kafka_offset_commit_topic topic = {span_of("t", 1), {&partition, 1}};
    struct kafka_offset_commit_request request = kafka_offset_commit_request_default;
    request.group_id = span_of("g", 1);
    request.topics.items = &topic;
    request.topics.count = 1;
    struct broker_exchange exchange = {
        .user = &user,
        .request = {.header = {.api = KAFKA_OFFSET_COMMIT, .version = 7},
                    .offset_commit = &request}};
    broker_ask(broker, &exchange, 0);
    small_log_settle(log);
    assert_int_equal(exchange.output.piece_count, 1);
    broker_end(&exchange);
}

// Else consumers would begin anew.
static void a_broker_that_cannot_read_them_does_not_start(void **state)
{
    struct small_log log;
    struct timer_wheel timers;
    struct broker *broker;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    assert_int_equal(open_broker(&log, &timers, &broker), ERROR_NONE);
    commit_offset(&log, broker);
    broker_destroy(broker);
    small_log_restart(&log, true);
    log.disk->errors = 1;
    assert_int_equal(open_broker(&log, &timers, &broker), ERROR_DEVICE);
    log.disk->errors = 0;
    assert_int_equal(open_broker(&log, &timers, &broker), ERROR_NONE);
    broker_destroy(broker);
    small_log_close(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_broker_that_cannot_read_them_does_not_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
