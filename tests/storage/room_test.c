// Who waits for room gets it, or is told that there is none: neither the log nor its broker stands
// still for ever, whatever the disk, a topic's end or other clients do.
#include <stdlib.h>
#include <string.h>

#include "base/bytes/byteorder.h"
#include "base/hash/crc32c.h"
#include "storage/kafka/broker.h"
#include "storage/log/maintenance/cleaner.h"
#include "storage/record/batch_builder.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define DISK_SIZE  (24u << 20)
#define VALUE_SIZE 30000u
#define BATCH_MAX  (3u << 20)
#define CONSUMERS  130u
#define PARTITIONS 16u
#define BIG_SIZE   150000u

static struct span make_batch(uint32_t size)
{
    static uint8_t memory[BATCH_MAX + 1000], value[BATCH_MAX];
    struct batch header = batch_new(1);
    struct batch_builder builder;
    struct record record = {.timestamp_ms = 1, .value = span_of(value, size)};
    struct span bytes;
    batch_builder_init(&builder, &header, memory, sizeof(memory));
    assert_int_equal(batch_builder_append(&builder, &record), ERROR_NONE);
    assert_int_equal(batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &bytes),
                     ERROR_NONE);
    return bytes;
}

static void appended(struct store_append *append, enum error error)
{
    assert_int_equal(error, ERROR_NONE);
    free(append);
}

static enum error append_to(struct small_log *log, struct partition *partition, uint32_t size)
{
    struct store_append *append = calloc(1, sizeof(*append));
    append->done = appended;
    enum error error = small_log_start_append(log, partition, make_batch(size), append);
    if (error)
        free(append);
    return error;
}

static enum error append(struct small_log *log, uint32_t size)
{
    return append_to(log, small_log_partition(log), size);
}

// Takes the write of a snapshot off the disk's hands.
static bool hold_snapshot(struct small_log *log, struct disk_operation *held)
{
    struct disk *disk = log->disk;
    const struct superblock *layout = &log->store->journal->layout;
    for (uint32_t i = 0; i < disk->waiting_count; i++) {
        struct disk_operation *one = &disk->waiting[i];
        if (one->act != DISK_WRITE || one->offset < snapshot_offset(layout, 0) ||
            one->offset >= segment_offset(layout, 0))
            continue;
        *held = *one;
        *one = disk->waiting[--disk->waiting_count];
        return true;
    }
    return false;
}

static void a_slow_snapshot_does_not_stop_the_journal(void **state)
{
    struct small_log log;
    struct disk_operation held;
    bool holds = false;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    small_log_restart(&log, false);
    for (uint32_t i = 0; i < 200; i++) {
        append(&log, VALUE_SIZE);
        store_submit(log.store);
        do
            holds = holds || hold_snapshot(&log, &held);
        while (disk_step(log.disk));
    }
    assert_true(holds);
    log.disk->waiting[log.disk->waiting_count++] = held;
    small_log_settle(&log);
    for (uint32_t i = 0; i < 100; i++) {
        assert_int_equal(append(&log, VALUE_SIZE), ERROR_NONE);
        small_log_settle(&log);
    }
    small_log_restart(&log, true);
    small_log_close(&log);
}

// Consumers ask for as much as they like.
static void nobody_waits_for_more_memory_than_there_is(void **state)
{
    struct small_log log = {.disk = disk_create(DISK_SIZE, 1)};
    struct store_options options = {
        .memory = 2u << 20, .journal_size = 512u << 10, .segment_size = 4u << 20};
    struct store_topic topic = small_log_forever;
    struct store_waiter waiter = {.done = small_log_changed};
    char why[ERRBUF_SIZE];
    assert_int_equal(store_open(&log.disk->device, &options, &log.store, why), ERROR_NONE);
    topic.name = span_of("t", 1);
    topic.partitions = 1;
    assert_int_equal(store_create_topic(log.store, &topic, &waiter), ERROR_NONE);
    for (uint32_t i = 0; i < 120; i++) {
        small_log_settle(&log);
        assert_int_equal(append(&log, VALUE_SIZE), ERROR_NONE);
    }
    small_log_settle(&log);
    struct store_read read = {.count = 0};
    small_log_read(&log, 0, INT32_MAX, &read);
    assert_true(read.count > 0);
    partition_read_end(&read);
    assert_int_equal(append(&log, BATCH_MAX), ERROR_TOO_LARGE);
    small_log_close(&log);
}

static void what_is_kept_for_ever_does_not_become_too_old(void **state)
{
    struct store_topic compacted = {
        .retention_ms = 1000, .retention_bytes = UINT64_MAX, .compacted = true};
    struct small_log log;
    small_log_open(&log, DISK_SIZE, &compacted);
    assert_int_equal(append(&log, VALUE_SIZE), ERROR_NONE);
    for (uint32_t i = 0; i < 3; i++) {
        small_log_settle(&log);
        cleaner_retain(log.store->cleaner, 1000000);
    }
    assert_int_equal(partition_offsets(small_log_partition(&log)).first, 0);
    small_log_close(&log);
}

static void not_found(struct store_find *find, enum error error)
{
    fail();
}

// Its time can be asked for, but is not waited for.
static void what_is_dated_ahead_is_as_old_as_it_is_here(void **state)
{
    const struct store_topic brief = {.retention_ms = 1000, .retention_bytes = UINT64_MAX};
    const int64_t year_ms = INT64_C(365) * 24 * 3600 * 1000;
    struct record record = {.timestamp_ms = year_ms, .value = span_of("v", 1)};
    struct store_find find = {.done = not_found};
    struct small_log log;
    enum error error;
    small_log_open(&log, DISK_SIZE, &brief);
    small_log_append(&log, &record, 1, COMPRESSION_NONE);
    assert_true(
        partition_find_time(log.store->partitions, small_log_partition(&log), 2000, &find, &error));
    assert_int_equal(find.timestamp_ms, year_ms);
    cleaner_retain(log.store->cleaner, 2000); // has it written to its segment
    small_log_settle(&log);
    cleaner_retain(log.store->cleaner, 2000);
    assert_int_equal(partition_offsets(small_log_partition(&log)).first, 1);
    small_log_close(&log);
}

static void a_slow_reader_does_not_hold_back_retention(void **state)
{
    const struct store_topic small = {.retention_ms = UINT64_MAX, .retention_bytes = 1};
    struct small_log log;
    struct store_read read = {.count = 0};
    small_log_open(&log, DISK_SIZE, &small);
    for (uint32_t i = 0; i < 5; i++) {
        assert_int_equal(append(&log, 100000), ERROR_NONE);
        small_log_settle(&log);
    }
    small_log_read(&log, 0, 1000, &read);
    uint32_t sum = crc32c(0, read.pieces[0]);
    cleaner_retain(log.store->cleaner, 1);
    assert_int_equal(small_log_partition(&log)->segment_count, 1);
    for (uint32_t i = 0; i < 100; i++) {
        assert_int_equal(append(&log, 100000), ERROR_NONE);
        small_log_settle(&log);
        cleaner_retain(log.store->cleaner, 1);
    }
    assert_int_equal(crc32c(0, read.pieces[0]), sum);
    partition_read_end(&read);
    small_log_close(&log);
}

// A client and its broker.
struct asking {
    struct broker_exchange exchange; // first
    struct small_log log;
    struct timer_wheel timers;
    struct broker *broker;
    uint32_t answers;
    struct extent *taken[64];
    uint32_t taken_count;
};

static void taken(struct broker_exchange *exchange)
{
}

static void answered(struct broker_exchange *exchange)
{
    ((struct asking *)exchange)->answers++;
}

static const struct broker_user user = {.taken = taken, .answered = answered};

static void open_broker(struct asking *asking)
{
    *asking = (struct asking){.exchange.user = &user};
    small_log_open(&asking->log, DISK_SIZE, &small_log_forever);
    timer_wheel_init(&asking->timers, 1000000, 0);
    const struct broker_options options = {.store = asking->log.store, .timers = &asking->timers};
    assert_int_equal(broker_create(&options, &asking->broker), ERROR_NONE);
}

static void close_broker(struct asking *asking)
{
    broker_end(&asking->exchange);
    small_log_settle(&asking->log);
    broker_destroy(asking->broker);
    small_log_close(&asking->log);
}

static void take_memory(struct asking *asking)
{
    uint8_t *memory;
    for (uint32_t size = 256u << 10; size >= DEVICE_BLOCK; size /= 2)
        while ((asking->taken[asking->taken_count] =
                    partitions_reserve(asking->log.store->partitions, size, &memory)))
            asking->taken_count++;
    small_log_settle(&asking->log);
}

static void give_memory_back(struct asking *asking)
{
    while (asking->taken_count > 0)
        partitions_release(asking->taken[--asking->taken_count]);
}

static void produce(struct asking *asking)
{
    static struct kafka_produce_request_partition partition;
    static struct kafka_produce_request_topic topic;
    static struct kafka_produce_request request;
    partition.records = make_batch(VALUE_SIZE);
    topic.name = span_of("t", 1);
    topic.partitions.items = &partition;
    topic.partitions.count = 1;
    request = (struct kafka_produce_request){.acks = -1, .timeout_ms = 5000};
    request.topics.items = &topic;
    request.topics.count = 1;
    asking->exchange.request =
        (struct kafka_request){.header = {.api = KAFKA_PRODUCE, .version = 7}, .produce = &request};
    broker_ask(asking->broker, &asking->exchange, 0);
}

// Behind size, number, count and name of topics, count and index of partitions.
static int16_t error_of_produce(const struct asking *asking)
{
    const uint8_t *answer = asking->exchange.output.pieces[0].iov_base;
    return (int16_t)load_be16(answer + 4 + 4 + 4 + 3 + 4 + 4);
}

static void a_producer_waits_until_memory_is_given_back(void **state)
{
    struct asking asking;
    open_broker(&asking);
    take_memory(&asking);
    produce(&asking);
    small_log_settle(&asking.log);
    assert_int_equal(asking.answers, 0);
    give_memory_back(&asking);
    cleaner_retain(asking.log.store->cleaner, 1);
    small_log_settle(&asking.log);
    assert_int_equal(asking.answers, 1);
    assert_int_equal(error_of_produce(&asking), KAFKA_ERROR_NONE);
    close_broker(&asking);
}

static void a_producer_is_told_that_there_is_no_room(void **state)
{
    struct asking asking;
    open_broker(&asking);
    take_memory(&asking);
    produce(&asking);
    timer_wheel_advance(&asking.timers, 6000000000, NULL);
    cleaner_retain(asking.log.store->cleaner, 1);
    assert_int_equal(asking.answers, 1);
    assert_int_equal(error_of_produce(&asking), KAFKA_ERROR_REQUEST_TIMED_OUT);
    give_memory_back(&asking);
    close_broker(&asking);
}

static void who_waits_for_records_hears_of_the_end_of_their_topic(void **state)
{
    const struct kafka_fetch_request_partition partition = {.max_bytes = 1000};
    struct kafka_fetch_request_topic topic = {.name = span_of("t", 1)};
    struct kafka_fetch_request request = {
        .max_wait_ms = 1000000, .min_bytes = 1, .max_bytes = 1000};
    struct store_waiter waiter = {.done = small_log_changed};
    struct asking asking;
    topic.partitions.items = &partition;
    topic.partitions.count = 1;
    request.topics.items = &topic;
    request.topics.count = 1;
    open_broker(&asking);
    asking.exchange.request =
        (struct kafka_request){.header = {.api = KAFKA_FETCH, .version = 11}, .fetch = &request};
    broker_ask(asking.broker, &asking.exchange, 0);
    assert_int_equal(asking.answers, 0);
    assert_int_equal(partitions_delete_topic(asking.log.store->partitions, topic.name, &waiter),
                     ERROR_NONE);
    assert_int_equal(asking.answers, 1);
    close_broker(&asking);
}

// Asks for an empty topic "u", and for "t", of which a record is on the disk only.
static void fetch_two(struct asking *asking, int32_t min_bytes)
{
    static const struct kafka_fetch_request_partition partition = {.max_bytes = 1000000};
    static struct kafka_fetch_request_topic topics[2];
    static struct kafka_fetch_request request;
    struct store_topic empty = small_log_forever;
    struct store_waiter waiter = {.done = small_log_changed};
    open_broker(asking);
    append(&asking->log, VALUE_SIZE);
    small_log_settle(&asking->log);
    broker_destroy(asking->broker);
    small_log_restart(&asking->log, false);
    const struct broker_options options = {.store = asking->log.store, .timers = &asking->timers};
    assert_int_equal(broker_create(&options, &asking->broker), ERROR_NONE);
    empty.name = span_of("u", 1);
    empty.partitions = 1;
    assert_int_equal(store_create_topic(asking->log.store, &empty, &waiter), ERROR_NONE);
    small_log_settle(&asking->log);
    for (uint32_t i = 0; i < 2; i++) {
        topics[i].name = span_of(i == 0 ? "u" : "t", 1);
        topics[i].partitions.items = &partition;
        topics[i].partitions.count = 1;
    }
    request = (struct kafka_fetch_request){
        .max_wait_ms = 1000000, .min_bytes = min_bytes, .max_bytes = 1000000};
    request.topics.items = topics;
    request.topics.count = 2;
    asking->exchange.request =
        (struct kafka_request){.header = {.api = KAFKA_FETCH, .version = 11}, .fetch = &request};
    broker_ask(asking->broker, &asking->exchange, 0);
}

static void who_reads_hears_of_the_end_of_a_topic(void **state)
{
    struct asking asking;
    struct store_waiter waiter = {.done = small_log_changed};
    fetch_two(&asking, 1000000);
    assert_int_equal(
        partitions_delete_topic(asking.log.store->partitions, span_of("u", 1), &waiter),
        ERROR_NONE);
    small_log_settle(&asking.log);
    assert_int_equal(asking.answers, 1);
    close_broker(&asking);
}

static uint64_t answer_size(const struct asking *asking)
{
    uint64_t size = 0;
    for (uint32_t i = 0; i < asking->exchange.output.piece_count; i++)
        size += asking->exchange.output.pieces[i].iov_len;
    return size;
}

static void only_what_was_appended_to_is_looked_at_again(void **state)
{
    struct asking asking;
    fetch_two(&asking, VALUE_SIZE + 5000);
    struct small_log *log = &asking.log;
    small_log_settle(log);
    uint64_t reads = log->disk->reads;
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(
            append_to(log, partitions_find(log->store->partitions, span_of("u", 1), 0), 1000),
            ERROR_NONE);
        small_log_settle(log);
        assert_int_equal(log->disk->reads, reads);
        assert_int_equal(asking.answers, 0);
    }
    assert_int_equal(
        append_to(log, partitions_find(log->store->partitions, span_of("u", 1), 0), 1000),
        ERROR_NONE);
    small_log_settle(log);
    assert_int_equal(asking.answers, 1);
    assert_true(answer_size(&asking) > VALUE_SIZE + 5000);
    close_broker(&asking);
}

// Each has another record, and takes nothing of its answer.
static void slow_consumers_leave_memory_to_others(void **state)
{
    struct kafka_fetch_request_partition partition = {.max_bytes = 1};
    const struct kafka_fetch_request_topic topic = {.name = span_of("t", 1),
                                                    .partitions = {&partition, 1}};
    const struct kafka_fetch_request request = {.max_bytes = 1, .topics = {&topic, 1}};
    struct asking asking, *slow = calloc(CONSUMERS, sizeof(*slow));
    open_broker(&asking);
    for (uint32_t i = 0; i < CONSUMERS; i++) {
        assert_int_equal(append(&asking.log, VALUE_SIZE), ERROR_NONE);
        small_log_settle(&asking.log);
    }
    for (uint32_t i = 0; i < CONSUMERS; i++) {
        partition.fetch_offset = i;
        slow[i].exchange = (struct broker_exchange){
            .user = &user,
            .request = {.header = {.api = KAFKA_FETCH, .version = 11}, .fetch = &request}};
        broker_ask(asking.broker, &slow[i].exchange, 0);
        small_log_settle(&asking.log);
        assert_int_equal(slow[i].answers, 1);
    }
    produce(&asking);
    small_log_settle(&asking.log);
    assert_int_equal(asking.answers, 1);
    assert_int_equal(error_of_produce(&asking), KAFKA_ERROR_NONE);
    assert_true(broker_figures(asking.broker).withheld > 0);
    broker_end(&asking.exchange);
    broker_destroy(asking.broker); // while answers are on their way
    for (uint32_t i = 0; i < CONSUMERS; i++)
        broker_end(&slow[i].exchange);
    small_log_close(&asking.log);
    free(slow);
}

// Each asks for all there is, which is on the disk only, and takes its time for what it gets.
static void who_asks_for_all_leaves_some_to_others(void **state)
{
    struct kafka_fetch_request_partition partitions[PARTITIONS];
    const struct kafka_fetch_request_topic topic = {.name = span_of("u", 1),
                                                    .partitions = {partitions, PARTITIONS}};
    const struct kafka_fetch_request request = {.max_bytes = INT32_MAX, .topics = {&topic, 1}};
    struct store_topic wide = small_log_forever;
    struct store_waiter waiter = {.done = small_log_changed};
    struct asking slow[2];
    struct small_log *log = &slow[0].log;
    open_broker(&slow[0]);
    wide.name = topic.name;
    wide.partitions = PARTITIONS;
    assert_int_equal(store_create_topic(log->store, &wide, &waiter), ERROR_NONE);
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        partitions[i] = (struct kafka_fetch_request_partition){.index = (int32_t)i,
                                                               .max_bytes = BIG_SIZE + 1000};
        small_log_settle(log);
        assert_int_equal(
            append_to(log, partitions_find(log->store->partitions, wide.name, i), BIG_SIZE),
            ERROR_NONE);
    }
    small_log_settle(log);
    broker_destroy(slow[0].broker);
    small_log_restart(log, false);
    const struct broker_options options = {.store = log->store, .timers = &slow[0].timers};
    assert_int_equal(broker_create(&options, &slow[0].broker), ERROR_NONE);
    for (uint32_t i = 0; i < 2; i++) {
        slow[i].exchange = (struct broker_exchange){
            .user = &user,
            .request = {.header = {.api = KAFKA_FETCH, .version = 11}, .fetch = &request}};
        broker_ask(slow[0].broker, &slow[i].exchange, 0);
        small_log_settle(log);
        assert_true(answer_size(&slow[i]) > BIG_SIZE);
    }
    broker_end(&slow[1].exchange);
    close_broker(&slow[0]);
}

// Large batches hardly move the journal on, so that is in no hurry to be rid of a small one.
static void a_small_batch_does_not_hold_back_retention(void **state)
{
    const struct store_topic small = {.retention_ms = UINT64_MAX, .retention_bytes = 1};
    struct small_log log;
    small_log_open(&log, 4u << 20, &small);
    assert_int_equal(append(&log, 5), ERROR_NONE);
    for (uint32_t i = 0; i < 40; i++) {
        assert_int_equal(append(&log, BIG_SIZE), ERROR_NONE);
        small_log_settle(&log);
        cleaner_retain(log.store->cleaner, 1);
    }
    small_log_close(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_slow_snapshot_does_not_stop_the_journal),
        cmocka_unit_test(nobody_waits_for_more_memory_than_there_is),
        cmocka_unit_test(what_is_kept_for_ever_does_not_become_too_old),
        cmocka_unit_test(what_is_dated_ahead_is_as_old_as_it_is_here),
        cmocka_unit_test(a_slow_reader_does_not_hold_back_retention),
        cmocka_unit_test(a_producer_waits_until_memory_is_given_back),
        cmocka_unit_test(a_producer_is_told_that_there_is_no_room),
        cmocka_unit_test(slow_consumers_leave_memory_to_others),
        cmocka_unit_test(who_asks_for_all_leaves_some_to_others),
        cmocka_unit_test(who_waits_for_records_hears_of_the_end_of_their_topic),
        cmocka_unit_test(who_reads_hears_of_the_end_of_a_topic),
        cmocka_unit_test(only_what_was_appended_to_is_looked_at_again),
        cmocka_unit_test(a_small_batch_does_not_hold_back_retention),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
