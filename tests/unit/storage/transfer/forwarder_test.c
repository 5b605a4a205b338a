// Forwarding to librdkafka's mock cluster of three brokers.
#include <librdkafka/rdkafka.h>
#include <librdkafka/rdkafka_mock.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "tests/test.h"
#include "tests/unit/storage/transfer/rig.h"

#define DISK_SIZE   (8u << 20)
#define PATIENCE_NS (60ull * NANOSECONDS_PER_SECOND)
#define BROKERS     3
#define API_PRODUCE 0
#define VALUE_SIZE  200u
#define BATCH       50u // records
#define SOURCES_MAX 8u

struct subject {
    struct rig rig;
    rd_kafka_t *owner; // of the cluster
    rd_kafka_mock_cluster_t *cluster;
    uint32_t produced[SOURCES_MAX]; // by source
};

// What a value begins with. A source is any number that identifies a partition of the log.
struct mark {
    uint32_t source, number;
};

static rd_kafka_t *new_client(rd_kafka_type_t type, const char *brokers)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    rd_kafka_conf_set_log_cb(conf, NULL);
    rd_kafka_conf_set(conf, "bootstrap.servers", brokers, NULL, 0);
    rd_kafka_conf_set(conf, "enable.partition.eof", "true", NULL, 0);
    rd_kafka_conf_set(conf, "fetch.wait.max.ms", "10", NULL, 0);
    return rd_kafka_new(type, conf, NULL, 0);
}

static void forward(struct subject *subject, const char *keys)
{
    char text[512];
    snprintf(text, sizeof(text), "forward: [{name: f, brokers: [%s], %s}]",
             rd_kafka_mock_cluster_bootstraps(subject->cluster), keys);
    rig_reload(&subject->rig, text);
}

static int set_up(void **state)
{
    struct subject *subject = *state = calloc(1, sizeof(*subject));
    subject->owner = new_client(RD_KAFKA_PRODUCER, "");
    subject->cluster = rd_kafka_mock_cluster_new(subject->owner, BROKERS);
    assert_false(rd_kafka_mock_topic_create(subject->cluster, "t", 1, BROKERS));
    rig_open(&subject->rig, DISK_SIZE, "");
    return 0;
}

static int tear_down(void **state)
{
    struct subject *subject = *state;
    rig_close(&subject->rig);
    rd_kafka_mock_cluster_destroy(subject->cluster);
    rd_kafka_destroy(subject->owner);
    free(subject);
    return 0;
}

static struct transfer_status status_of(const struct subject *subject)
{
    struct transfer_status status = {.error = NULL};
    transfer_forwarder_status(subject->rig.transfer, 0, &status);
    return status;
}

static bool has_error(const struct subject *subject, const char *text)
{
    return status_of(subject).error && strstr(status_of(subject).error, text);
}

// Each turn refreshes the status. The log's clock runs up to 50 times as fast as the real one.
static void turn(struct subject *subject)
{
    subject->rig.now_ms += 100;
    rig_turn(&subject->rig);
    usleep(2000);
}

#define RUN_UNTIL(subject, condition)                                                     \
    do {                                                                                  \
        uint64_t deadline_ns = clock_monotonic_ns() + PATIENCE_NS;                        \
        for (turn(subject); !(condition); turn(subject))                                  \
            if (clock_monotonic_ns() > deadline_ns)                                       \
                fail_msg("never: %s; error: %s", #condition,                              \
                         status_of(subject).error ? status_of(subject).error : "(none)"); \
    } while (0)

static void drain(struct subject *subject)
{
    RUN_UNTIL(subject, status_of(subject).name && status_of(subject).counts.lag == 0);
}

static enum error try_produce(struct subject *subject, const char *topic, uint32_t partition,
                              uint32_t source, enum compression compression)
{
    static uint8_t values[BATCH][VALUE_SIZE];
    struct record records[BATCH];
    for (uint32_t i = 0; i < BATCH; i++) {
        const struct mark mark = {source, subject->produced[source] + i};
        memcpy(values[i], &mark, sizeof(mark));
        records[i] = (struct record){.timestamp_ms = (int64_t)subject->rig.now_ms,
                                     .key = span_of_string("the only key"),
                                     .value = span_of(values[i], VALUE_SIZE)};
    }
    enum error error = rig_append(&subject->rig, topic, partition, records, BATCH, compression);
    subject->produced[source] += error ? 0 : BATCH;
    return error;
}

static void produce(struct subject *subject, const char *topic, uint32_t partition, uint32_t source)
{
    enum compression compression = subject->produced[source] / BATCH % COMPRESSION_COUNT;
    assert_int_equal(try_produce(subject, topic, partition, source, compression), ERROR_NONE);
}

static void consume(const struct subject *subject, const char *name, int32_t partition,
                    void (*visit)(const rd_kafka_message_t *message, void *context), void *context)
{
    rd_kafka_t *client =
        new_client(RD_KAFKA_CONSUMER, rd_kafka_mock_cluster_bootstraps(subject->cluster));
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client, name, NULL);
    assert_false(rd_kafka_consume_start(topic, partition, 0));
    for (bool ended = false; !ended;) {
        rd_kafka_message_t *message = rd_kafka_consume(topic, partition, 60000);
        assert_non_null(message);
        ended = message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;
        if (!message->err)
            visit(message, context);
        rd_kafka_message_destroy(message);
    }
    rd_kafka_consume_stop(topic, partition);
    rd_kafka_topic_destroy(topic);
    rd_kafka_destroy(client);
}

struct tally {
    uint32_t next[SOURCES_MAX]; // one more than the highest number
    uint32_t duplicates, missing;
};

// A record that overtakes others makes them count as missing.
static void count(const rd_kafka_message_t *message, void *context)
{
    struct tally *tally = context;
    struct mark mark;
    assert_int_equal(message->len, VALUE_SIZE);
    memcpy(&mark, message->payload, sizeof(mark));
    if (mark.number < tally->next[mark.source]) {
        tally->duplicates++;
        return;
    }
    tally->missing += mark.number - tally->next[mark.source];
    tally->next[mark.source] = mark.number + 1;
}

// Checks that a partition of the target has these sources, whole and in order. Returns the number
// of duplicates.
static uint32_t assert_forwarded(const struct subject *subject, const char *topic,
                                 int32_t partition, uint32_t source_bits)
{
    struct tally tally = {.missing = 0};
    consume(subject, topic, partition, count, &tally);
    assert_int_equal(tally.missing, 0);
    for (uint32_t i = 0; i < SOURCES_MAX; i++)
        assert_int_equal(tally.next[i], source_bits >> i & 1 ? subject->produced[i] : 0);
    return tally.duplicates;
}

static void set_down(const struct subject *subject, bool down)
{
    for (int32_t id = 1; id <= BROKERS; id++)
        assert_false(down ? rd_kafka_mock_broker_set_down(subject->cluster, id)
                          : rd_kafka_mock_broker_set_up(subject->cluster, id));
}

static void refuse(const struct subject *subject, rd_kafka_resp_err_t error, uint32_t times)
{
    while (times-- > 0)
        rd_kafka_mock_push_request_errors_array(subject->cluster, API_PRODUCE, 1, &error);
}

static void assert_same_bytes(const void *data, size_t size, struct span expected)
{
    assert_int_equal(data != NULL, expected.data != NULL);
    assert_true(span_equal(span_of(data, size), expected));
}

static void compare(const rd_kafka_message_t *message, void *context)
{
    const struct record *record = (*(const struct record **)context)++;
    struct cursor cursor = cursor_of(record->headers);
    struct record_header header;
    rd_kafka_headers_t *headers = NULL;
    assert_same_bytes(message->key, message->key_len, record->key);
    assert_same_bytes(message->payload, message->len, record->value);
    assert_int_equal(rd_kafka_message_timestamp(message, NULL), record->timestamp_ms);
    rd_kafka_message_headers(message, &headers);
    assert_int_equal(headers ? rd_kafka_header_cnt(headers) : 0, record->header_count);
    for (size_t i = 0; record_header_next(&cursor, &header); i++) {
        const char *name;
        const void *value;
        size_t size;
        assert_false(rd_kafka_header_get_all(headers, i, &name, &value, &size));
        assert_same_bytes(name, strlen(name), header.key);
        assert_same_bytes(value, size, header.value);
    }
}

static void records_arrive_as_they_were_produced(void **state)
{
    struct subject *subject = *state;
    const struct span empty = span_of("", 0), text = span_of("a\0b", 3);
    const struct record_header headers[] = {
        {span_of_string("h"), text}, {span_of_string("h"), empty}, {span_of_string("null"), {0}}};
    uint8_t encoded[64], *end = encoded;
    for (size_t i = 0; i < 3; i++)
        end = record_header_write(end, &headers[i]);
    struct record records[] = {
        {.timestamp_ms = 1234567, .key = text, .value = text},
        {.timestamp_ms = 5, .key = empty},
        {.timestamp_ms = RIG_START_MS, .value = empty},
        {.timestamp_ms = 7,
         .headers = span_of(encoded, (size_t)(end - encoded)),
         .header_count = 3},
    };
    assert_false(rig_append(&subject->rig, "t", 0, records, 4, COMPRESSION_NONE));
    forward(subject, "topics: [t]");
    drain(subject);
    const struct record *next = records;
    consume(subject, "t", 0, compare, &next);
    assert_ptr_equal(next, records + 4);
    assert_int_equal(status_of(subject).counts.records, 4);
}

static void partitions_keep_their_order_in_a_target_with_another_count(void **state)
{
    struct subject *subject = *state;
    assert_false(rd_kafka_mock_topic_create(subject->cluster, "edge.a-fewer", 2, BROKERS));
    assert_false(rd_kafka_mock_topic_create(subject->cluster, "edge.a-more", 3, BROKERS));
    forward(subject, "topics: ['a-*', '__*'], topic-prefix: edge.");
    turn(subject);
    rig_topic(&subject->rig, "a-fewer", 2, NULL);
    rig_topic(&subject->rig, "a-more", 2, NULL);
    turn(subject);
    rig_topic(&subject->rig, "a-fewer", 3, NULL);
    for (uint32_t i = 0; i < 50; i++) {
        produce(subject, i % 5 < 3 ? "a-fewer" : "a-more", i % 5 % 3, i % 5);
        produce(subject, "t", 0, 7);
        turn(subject);
    }
    drain(subject);
    assert_int_equal(assert_forwarded(subject, "edge.a-fewer", 0, 1 | 4), 0);
    assert_int_equal(assert_forwarded(subject, "edge.a-fewer", 1, 2), 0);
    assert_int_equal(assert_forwarded(subject, "edge.a-more", 1, 16), 0);
    assert_int_equal(status_of(subject).counts.records, 50 * BATCH);
}

static void forward_one_record(struct subject *subject)
{
    const struct mark values[VALUE_SIZE / sizeof(struct mark)] = {{0, subject->produced[0]++}};
    struct record record = {.timestamp_ms = 1, .value = span_of(values, VALUE_SIZE)};
    assert_false(rig_append(&subject->rig, "t", 0, &record, 1, COMPRESSION_NONE));
    RUN_UNTIL(subject, status_of(subject).counts.records == subject->produced[0]);
}

// After a change of leader, librdkafka can send a batch ahead of one that the old leader refused.
// A broker rejects that sequence number, but the mock does not check it. So each refusal here meets
// a single record.
static void slow_brokers_and_new_leaders_lose_nothing(void **state)
{
    struct subject *subject = *state;
    for (int32_t id = 1; id <= BROKERS; id++)
        rd_kafka_mock_broker_set_rtt(subject->cluster, id, 30);
    forward(subject, "topics: [t]");
    for (int32_t round = 0; round < 4; round++) {
        assert_false(rd_kafka_mock_partition_set_leader(subject->cluster, "t", 0, 1 + round % 3));
        if (round == 2)
            refuse(subject, RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS, 2);
        forward_one_record(subject);
        for (uint32_t i = 0; i < 10; i++, turn(subject))
            produce(subject, "t", 0, 0);
        RUN_UNTIL(subject, status_of(subject).counts.records == subject->produced[0]);
    }
    drain(subject);
    assert_int_equal(assert_forwarded(subject, "t", 0, 1), 0);
}

static void a_restart_resumes_and_a_crash_repeats(void **state)
{
    struct subject *subject = *state;
    forward(subject, "topics: [t]");
    produce(subject, "t", 0, 0);
    drain(subject);
    rig_restart(&subject->rig);
    produce(subject, "t", 0, 0);
    drain(subject);
    rig_reload(&subject->rig, ""); // a forwarder that comes back resumes, too
    produce(subject, "t", 0, 0);
    turn(subject);
    forward(subject, "topics: [t], compression: gzip");
    drain(subject);
    assert_int_equal(assert_forwarded(subject, "t", 0, 1), 0);
    for (uint32_t i = 0; i < 20; i++) // until the position is stored
        turn(subject);
    uint64_t before = status_of(subject).counts.records;
    produce(subject, "t", 0, 0);
    RUN_UNTIL(subject, status_of(subject).counts.records == before + BATCH);
    rig_crash(&subject->rig);
    drain(subject);
    assert_int_equal(assert_forwarded(subject, "t", 0, 1), BATCH);
}

static void a_topic_that_is_created_again_starts_over(void **state)
{
    struct subject *subject = *state;
    forward(subject, "topics: [t]");
    produce(subject, "t", 0, 0);
    drain(subject);
    rig_delete_topic(&subject->rig, "t");
    rig_topic(&subject->rig, "t", 1, NULL);
    produce(subject, "t", 0, 2);
    RUN_UNTIL(subject, status_of(subject).counts.records == 2 * BATCH);
    assert_forwarded(subject, "t", 0, 1 | 4);
}

// Each round deletes records that wait in the sender: with their topic, and by DeleteRecords.
static void deleted_records_are_not_sent_when_the_target_returns(void **state)
{
    struct subject *subject = *state;
    struct rig *rig = &subject->rig;
    set_down(subject, true);
    forward(subject, "topics: [t]");
    for (uint32_t round = 0; round < 2; round++) {
        struct store_waiter waiter = {.done = small_log_changed};
        produce(subject, "t", 0, 1);
        RUN_UNTIL(subject, has_error(subject, "Connection refused"));
        if (round == 0) {
            rig_delete_topic(rig, "t");
            rig_topic(rig, "t", 1, NULL);
            for (uint32_t i = 0; i < 3; i++)
                turn(subject);
            continue;
        }
        assert_false(partition_forget_before(rig->log.store->partitions, rig_partition(rig, "t", 0),
                                             BATCH, &waiter));
        RUN_UNTIL(subject, status_of(subject).counts.lost == BATCH);
    }
    set_down(subject, false);
    produce(subject, "t", 0, 0);
    drain(subject);
    assert_forwarded(subject, "t", 0, 1);
}

// Gives each partition records of 120 kB, which compress to almost nothing.
static void produce_bulk(struct subject *subject, const char *topic, uint32_t partitions,
                         uint32_t count)
{
    static const uint8_t zeros[120000];
    struct record record = {.timestamp_ms = 1, .value = span_of(zeros, sizeof(zeros))};
    for (uint32_t i = 0; i < partitions * count; i++)
        assert_false(rig_append(&subject->rig, topic, i % partitions, &record, 1, COMPRESSION_LZ4));
}

// The mock does not answer DescribeConfigs, so nothing shows that the record is at fault.
static void broken_connections_alone_do_not_skip_a_large_record(void **state)
{
    static const uint8_t zeros[1100000];
    struct subject *subject = *state;
    struct record record = {.timestamp_ms = 1, .value = span_of(zeros, sizeof(zeros))};
    for (int i = 0; i < 1000; i++)
        rd_kafka_mock_push_request_errors(subject->cluster, API_PRODUCE, 1,
                                          RD_KAFKA_RESP_ERR__TRANSPORT);
    assert_false(rig_append(&subject->rig, "t", 0, &record, 1, COMPRESSION_ZSTD));
    forward(subject, "topics: [t], on-refused: skip");
    RUN_UNTIL(subject, status_of(subject).counts.skipped > 0 ||
                           (status_of(subject).error &&
                            strstr(status_of(subject).error, "DescribeConfigs")));
    rd_kafka_mock_clear_request_errors(subject->cluster, API_PRODUCE);
    drain(subject);
    assert_int_equal(status_of(subject).counts.skipped, 0);
    assert_int_equal(status_of(subject).counts.records, 1);
}

// The stuck partitions have more records than the sender may keep in flight.
static void partitions_of_a_broker_that_is_down_delay_no_others(void **state)
{
    const uint32_t partitions = 40, count = 34;
    struct subject *subject = *state;
    rig_close(&subject->rig);
    rig_open(&subject->rig, 4 * DISK_SIZE, "");
    assert_false(rd_kafka_mock_topic_create(subject->cluster, "bulk", 1, 1));
    assert_false(rd_kafka_mock_partition_set_leader(subject->cluster, "bulk", 0, 2));
    assert_false(rd_kafka_mock_partition_set_leader(subject->cluster, "t", 0, 1));
    rig_topic(&subject->rig, "bulk", partitions, NULL);
    forward(subject, "topics: [t, bulk]");
    produce_bulk(subject, "bulk", partitions, 1);
    drain(subject);
    assert_false(rd_kafka_mock_broker_set_down(subject->cluster, 2));
    produce_bulk(subject, "bulk", partitions, count);
    RUN_UNTIL(subject, status_of(subject).error);
    for (uint32_t i = 1; i <= 3; i++) { // the later ones surely follow all stuck records
        produce_bulk(subject, "t", 1, count);
        RUN_UNTIL(subject, status_of(subject).counts.records == partitions + i * count);
    }
    assert_false(rd_kafka_mock_broker_set_up(subject->cluster, 2));
    drain(subject);
    assert_int_equal(status_of(subject).counts.records, partitions + (partitions + 3) * count);
}

// The log fills up during the outage. Its positions can still be stored, so it recovers.
static void retention_waits_for_a_target_that_is_down(void **state)
{
    struct subject *subject = *state;
    const struct store_topic brief = {.retention_ms = 1, .retention_bytes = 1};
    rig_topic(&subject->rig, "t", 1, &brief);
    set_down(subject, true);
    forward(subject, "topics: [t]");
    while (try_produce(subject, "t", 0, 0, COMPRESSION_NONE) != ERROR_NO_SPACE) {
        assert_true(subject->produced[0] < DISK_SIZE / VALUE_SIZE);
        rig_turn(&subject->rig);
    }
    rig_restart(&subject->rig);
    RUN_UNTIL(subject, has_error(subject, "Connection refused"));
    assert_int_equal(status_of(subject).counts.lag, subject->produced[0]);
    assert_int_equal(status_of(subject).counts.failing, 1);
    set_down(subject, false);
    RUN_UNTIL(subject, partition_offsets(rig_partition(&subject->rig, "t", 0)).bytes == 0);
    assert_int_equal(assert_forwarded(subject, "t", 0, 1), 0);
    assert_null(status_of(subject).error);
    produce(subject, "t", 0, 0);
}

static void compaction_waits_too(void **state)
{
    struct subject *subject = *state;
    const struct store_topic compacted = {
        .compacted = true, .retention_ms = UINT64_MAX, .retention_bytes = UINT64_MAX};
    rig_topic(&subject->rig, "t", 1, &compacted);
    set_down(subject, true);
    forward(subject, "topics: [t]");
    for (uint32_t i = 0; i < 100; i++, turn(subject))
        assert_false(try_produce(subject, "t", 0, 0, COMPRESSION_NONE));
    set_down(subject, false);
    drain(subject);
    assert_forwarded(subject, "t", 0, 1);
    RUN_UNTIL(subject, store_figures(subject->rig.log.store)->compacted > 0);
}

static void without_the_hold_deleted_records_are_counted(void **state)
{
    struct subject *subject = *state;
    const struct store_topic brief = {.retention_ms = UINT64_MAX, .retention_bytes = 1};
    rig_topic(&subject->rig, "t", 1, &brief);
    set_down(subject, true);
    forward(subject, "topics: [t], hold-retention: off");
    for (uint32_t i = 0; i < 100; i++, turn(subject))
        assert_false(try_produce(subject, "t", 0, 0, COMPRESSION_NONE));
    set_down(subject, false);
    drain(subject);
    struct transfer_counts counts = status_of(subject).counts;
    assert_true(counts.lost > 0);
    assert_int_equal(counts.lost + counts.records, subject->produced[0]);
}

static void a_missing_topic_delays_only_itself(void **state)
{
    struct subject *subject = *state;
    assert_false(rd_kafka_mock_topic_create(subject->cluster, "late", 1, BROKERS));
    rd_kafka_mock_topic_set_error(subject->cluster, "late",
                                  RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART);
    rig_topic(&subject->rig, "late", 1, NULL);
    forward(subject, "topics: [t, late]");
    produce(subject, "late", 0, 1);
    RUN_UNTIL(subject, has_error(subject, "topic late, partition 0: Broker: Unknown topic"));
    produce(subject, "t", 0, 0);
    RUN_UNTIL(subject, status_of(subject).counts.records == BATCH);
    rd_kafka_mock_topic_set_error(subject->cluster, "late", RD_KAFKA_RESP_ERR_NO_ERROR);
    drain(subject);
    assert_int_equal(assert_forwarded(subject, "late", 0, 2), 0);
    assert_null(status_of(subject).error);
}

static void a_refused_record_stops_its_partition_until_it_is_skipped(void **state)
{
    struct subject *subject = *state;
    refuse(subject, RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, 1000);
    forward(subject, "topics: [t]");
    produce(subject, "t", 0, 0);
    RUN_UNTIL(subject, has_error(subject, "offset 0 is refused: Broker: Message size too large"));
    assert_int_equal(status_of(subject).counts.lag, BATCH);
    rig_reload(&subject->rig, "");
    rig_restart(&subject->rig);
    rd_kafka_mock_clear_request_errors(subject->cluster, API_PRODUCE);
    refuse(subject, RD_KAFKA_RESP_ERR_INVALID_RECORD, 2); // the second time in its own batch
    forward(subject, "topics: [t], on-refused: skip");
    drain(subject);
    struct tally tally = {.missing = 0};
    consume(subject, "t", 0, count, &tally);
    assert_int_equal(tally.missing, 1);
    assert_int_equal(tally.next[0], BATCH);
    assert_int_equal(status_of(subject).counts.skipped, 1);
}

// Neither error is the fault of one record, so even `skip` loses nothing.
static void count_in_sequence(const rd_kafka_message_t *message, void *context)
{
    uint32_t *next = context;
    struct mark mark;
    memcpy(&mark, message->payload, sizeof(mark));
    *next += mark.number == *next;
}

// Unlike a broker, the mock does not check sequence numbers. It may accept a batch that was in
// flight behind the refused one, so this test ignores records that come early.
static void refused_batches_and_missing_rights_are_retried_in_order(void **state)
{
    static const rd_kafka_resp_err_t errors[] = {RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED,
                                                 RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE};
    struct subject *subject = *state;
    forward(subject, "topics: [t], on-refused: skip");
    produce(subject, "t", 0, 0);
    drain(subject);
    for (uint32_t round = 0; round < 2; round++) {
        subject->rig.now_ms += 60000;
        produce(subject, "t", 0, 0);
        drain(subject);
        for (uint32_t i = 0; i < 110; i++) // more than one batch of the producer
            assert_false(try_produce(subject, "t", 0, 0, COMPRESSION_LZ4));
        refuse(subject, errors[round], 1);
        drain(subject);
        assert_true(status_of(subject).counts.errors > round);
    }
    uint32_t next = 0;
    consume(subject, "t", 0, count_in_sequence, &next);
    assert_int_equal(next, subject->produced[0]);
    assert_int_equal(status_of(subject).counts.skipped, 0);
}

int main(int argc, char **argv)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(records_arrive_as_they_were_produced),
        TEST(partitions_keep_their_order_in_a_target_with_another_count),
        TEST(slow_brokers_and_new_leaders_lose_nothing),
        TEST(a_restart_resumes_and_a_crash_repeats),
        TEST(a_topic_that_is_created_again_starts_over),
        TEST(deleted_records_are_not_sent_when_the_target_returns),
        TEST(broken_connections_alone_do_not_skip_a_large_record),
        TEST(partitions_of_a_broker_that_is_down_delay_no_others),
        TEST(retention_waits_for_a_target_that_is_down),
        TEST(compaction_waits_too),
        TEST(without_the_hold_deleted_records_are_counted),
        TEST(a_missing_topic_delays_only_itself),
        TEST(a_refused_record_stops_its_partition_until_it_is_skipped),
        TEST(refused_batches_and_missing_rights_are_retried_in_order),
    };
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
