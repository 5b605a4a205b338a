// The transaction coordinator, one request at a time. bank_test.c adds concurrency and crashes.
#include <stdio.h>

#include "storage/kafka/transactions/admin.h"
#include "storage/log/format/format.h"
#include "storage/log/partitions/isolation.h"
#include "storage/record/batch_builder.h"
#include "storage/record/marker.h"
#include "tests/storage/broker_rig.h"
#include "tests/test.h"

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
#define TIMEOUT_MS 60000
#define LARGE      100000u // bytes: two such records fill a segment

struct session {
    struct span name;
    int64_t id;
    int16_t epoch;
    int32_t sequence;
};

static struct broker_rig *rig;
static const int32_t first = 0;
static const struct span t = {(const uint8_t *)"t", 1}, g = {(const uint8_t *)"g", 1};

static int setup(void **state)
{
    rig_setup(state);
    rig = *state;
    return 0;
}

static int16_t init(struct session *session, int32_t timeout_ms)
{
    const struct kafka_init_producer_id_response *response =
        ASK(INIT_PRODUCER_ID, init_producer_id, 4, session->name, timeout_ms, session->id,
            session->epoch);
    if (!response->error_code)
        *session =
            (struct session){session->name, response->producer_id, response->producer_epoch, 0};
    return response->error_code;
}

static struct session open_session(const char *name)
{
    struct session session = {span_of_string(name), -1, -1, 0};
    assert_int_equal(init(&session, TIMEOUT_MS), 0);
    return session;
}

static int16_t add(const struct session *session, struct span topic)
{
    return ASK(ADD_PARTITIONS_TO_TXN, add_partitions_to_txn, 3, session->name, session->id,
               session->epoch, ONE(transaction_topic, topic, {&first, 1}))
        ->PARTITION->error_code;
}

static int16_t end(const struct session *session, bool commits)
{
    return ASK(END_TXN, end_txn, 3, session->name, session->id, session->epoch, commits)
        ->error_code;
}

// The record's key is `text[0]`, and its value begins with `text[1]`. A NULL session is a producer
// without transactions, and one without a name is idempotent.
static int16_t produce(struct session *session, const char *text, uint32_t size)
{
    static uint8_t value[LARGE];
    struct batch header = batch_new(RIG_NOW_MS);
    struct batch_builder builder;
    struct span batch;
    if (session) {
        header.attributes = session->name.data ? BATCH_TRANSACTIONAL : 0;
        header.producer_id = session->id;
        header.producer_epoch = session->epoch;
        header.base_sequence = session->sequence;
    }
    value[0] = (uint8_t)text[1];
    batch_builder_init(&builder, &header, rig->log.memory, SMALL_LOG_BATCH);
    batch_builder_append(
        &builder, &(struct record){0, RIG_NOW_MS, span_of(text, 1), .value = span_of(value, size)});
    batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &batch);
    int16_t error =
        ASK(PRODUCE, produce, 9, session ? session->name : span_of_string(NULL), -1, 1000,
            ONE(produce_request_topic, t, ONE(produce_request_partition, 0, batch)))
            ->PARTITION->error_code;
    if (session && !error)
        session->sequence++;
    return error;
}

static void write_record(struct session *session, const char *text)
{
    assert_int_equal(add(session, t), 0);
    assert_int_equal(produce(session, text, 1), 0);
}

static int16_t stage(const struct session *session, int32_t generation, int64_t offset)
{
    assert_int_equal(ASK(ADD_OFFSETS_TO_TXN, add_offsets_to_txn, 3, session->name, session->id,
                         session->epoch, g)
                         ->error_code,
                     0);
    return ASK(TXN_OFFSET_COMMIT, txn_offset_commit, 3, session->name, g, session->id,
               session->epoch, generation,
               .topics =
                   ONE(txn_offset_topic, t, ONE(txn_offset_partition, .committed_offset = offset)))
        ->PARTITION->error_code;
}

// Returns the offset, or the negated error.
static int64_t committed(bool require_stable)
{
    const struct kafka_offset_fetch_response_partition *found =
        ASK(OFFSET_FETCH, offset_fetch, 7, g, ONE(offset_fetch_request_topic, t, {&first, 1}),
            .require_stable = require_stable)
            ->PARTITION;
    return found->error_code ? -found->error_code : found->committed_offset;
}

static int64_t list_offset(int8_t isolation, int64_t timestamp)
{
    return ASK(LIST_OFFSETS, list_offsets, 7, -1, isolation,
               ONE(list_offsets_request_topic, t,
                   ONE(list_offsets_request_partition, .timestamp = timestamp)))
        ->PARTITION->offset;
}

// Returns a word for each batch: its key and value, C or A for a marker. `!` precedes a batch at
// which the response lists an aborted transaction.
static const char *fetch(int8_t isolation, int64_t offset)
{
    static char text[256];
    char *at = text;
    for (int64_t before = -1; offset > before;) {
        const struct kafka_fetch_response_partition *found =
            ASK(FETCH, fetch, 12, .max_bytes = 1 << 20, .isolation_level = isolation,
                .topics = ONE(fetch_request_topic, t,
                              .partitions = ONE(fetch_request_partition, .fetch_offset = offset,
                                                .max_bytes = 1 << 20)))
                ->PARTITION;
        struct cursor cursor =
            cursor_of(found->records.count ? found->records.items[0] : span_of(NULL, 0));
        struct batch batch;
        assert_int_equal(found->error_code, 0);
        for (uint32_t i = 1; i < found->aborted_transactions.count; i++)
            assert_true(found->aborted_transactions.items[i - 1].first_offset <
                        found->aborted_transactions.items[i].first_offset);
        for (before = offset; batch_read(&cursor, &batch) == BATCH_OK;
             offset = batch_next_offset(&batch)) {
            struct record_reader reader;
            struct record record;
            record_reader_init(&reader, &batch, NULL, NULL, 0);
            assert_int_equal(record_next(&reader, &record), ERROR_NONE);
            *at++ = ' ';
            for (uint32_t i = 0; i < found->aborted_transactions.count; i++)
                if (found->aborted_transactions.items[i].first_offset == batch.base_offset &&
                    found->aborted_transactions.items[i].producer_id == batch.producer_id)
                    *at++ = '!';
            if (batch.attributes & BATCH_CONTROL)
                *at++ = marker_is_abort(&batch) ? 'A' : 'C';
            else
                at = mempcpy(at, (uint8_t[]){record.key.data[0], record.value.data[0]}, 2);
        }
    }
    *at = '\0';
    return text + (at > text);
}

static void configure(const char *settings)
{
    ASK(DELETE_TOPICS, delete_topics, 5, .topic_names = {&t, 1});
    assert_int_equal(rig_create(rig, "t", 1, settings)->error_code, 0);
}

static void clean(void)
{
    for (uint32_t i = 0; i < 100; i++) {
        cleaner_retain(rig->log.store->cleaner, RIG_NOW_MS);
        cleaner_compact(rig->log.store->cleaner, RIG_NOW_MS, 1u << 20);
        rig_pass(rig, 10);
    }
}

// Leaves no space in the log for a record of `least_size` bytes in the topic "t".
static void fill(uint32_t least_size)
{
    for (uint32_t size = LARGE; size >= least_size; size /= 10)
        while (produce(NULL, "x1", size) == 0)
            ;
}

static void readers_stop_at_the_oldest_open_transaction(void **state)
{
    struct session one = open_session("one"), two = open_session("two");
    assert_int_equal(list_offset(1, RIG_NOW_MS), -1);
    write_record(&one, "a1");
    write_record(&two, "b1");
    produce(NULL, "c1", 1);
    write_record(&one, "a2");
    assert_string_equal(fetch(0, 0), "a1 b1 c1 a2");
    assert_string_equal(fetch(1, 0), "");
    assert_int_equal(list_offset(0, RIG_NOW_MS), 0);
    assert_int_equal(list_offset(1, RIG_NOW_MS), -1);
    assert_int_equal(end(&one, false), 0);
    assert_string_equal(fetch(1, 0), "!a1");
    assert_int_equal(list_offset(0, -1), 5);
    assert_int_equal(list_offset(1, -1), 1);
    assert_int_equal(end(&two, true), 0);
    write_record(&one, "a3");
    assert_int_equal(end(&one, true), 0);
    rig_pass(rig, 1000);
    for (uint32_t i = 0; i < 2; i++, rig_restart(rig)) {
        assert_string_equal(fetch(1, 0), "!a1 b1 c1 a2 A C a3 C");
        assert_string_equal(fetch(1, 2), "c1 !a2 A C a3 C");
        assert_string_equal(fetch(1, 4), "!A C a3 C");
        assert_string_equal(fetch(1, 5), "C a3 C");
    }
}

// The first marker in the response ends the transaction that begins last in it.
static void aborted_transactions_are_listed_in_order(void **state)
{
    struct session one = open_session("one"), two = open_session("two");
    write_record(&one, "a1");
    write_record(&two, "b1");
    assert_int_equal(end(&one, false), 0);
    assert_int_equal(end(&two, false), 0);
    assert_string_equal(fetch(1, 1), "!b1 !A A");
}

static void a_restart_does_not_change_a_decision(void **state)
{
    struct session session = open_session("one");
    for (uint32_t i = 0; i < 4; i++) {
        bool commits = i % 2;
        assert_int_equal(add(&session, t), 0);
        if (i < 2)
            assert_int_equal(produce(&session, "a1", 1), 0);
        rig_restart(rig);
        assert_int_equal(end(&session, commits), 0);
        rig_restart(rig);
        assert_int_equal(end(&session, !commits), KAFKA_ERROR_INVALID_TXN_STATE);
        assert_int_equal(end(&session, commits), 0);
    }
    assert_string_equal(fetch(1, 0), "!a1 A a1 C");
}

static void requests_out_of_order_are_refused(void **state)
{
    struct session session = {span_of_string("one"), -1, -1, 0},
                   stranger = {span_of_string("two"), 1, 0, 0};
    assert_int_equal(init(&session, 900001), KAFKA_ERROR_INVALID_TRANSACTION_TIMEOUT);
    assert_int_equal(init(&session, 0), KAFKA_ERROR_INVALID_TRANSACTION_TIMEOUT);
    assert_int_equal(init(&(struct session){span_of_string(""), -1, -1, 0}, 1),
                     KAFKA_ERROR_INVALID_REQUEST);
    assert_int_equal(init(&session, TIMEOUT_MS), 0);
    assert_int_equal(add(&stranger, t), KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING);
    assert_int_equal(end(&session, true), KAFKA_ERROR_INVALID_TXN_STATE);
    assert_int_equal(produce(&session, "a1", 1), KAFKA_ERROR_INVALID_TXN_STATE);
    assert_int_equal(add(&session, span_of_string(STORE_OFFSETS_TOPIC)),
                     KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
    const struct kafka_partition_result *results =
        ASK(ADD_PARTITIONS_TO_TXN, add_partitions_to_txn, 3, session.name, session.id,
            session.epoch, ONE(transaction_topic, t, {(int32_t[]){0, 1}, 2}))
            ->PARTITION;
    assert_int_equal(results[0].error_code, KAFKA_ERROR_OPERATION_NOT_ATTEMPTED);
    assert_int_equal(results[1].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(stage(&session, -1, 1), 0);
    assert_int_equal(produce(&session, "a1", 1), KAFKA_ERROR_INVALID_TXN_STATE);
    write_record(&session, "a1");
    assert_int_equal(end(&session, true), 0);
    assert_int_equal(end(&session, true), 0);
    assert_int_equal(end(&session, false), KAFKA_ERROR_INVALID_TXN_STATE);
    assert_int_equal(produce(&session, "a2", 1), KAFKA_ERROR_INVALID_TXN_STATE);
    assert_string_equal(fetch(0, 0), "a1 C");
}

static void a_new_producer_fences_the_old_one(void **state)
{
    struct session old = open_session("one"), fresh = {old.name, -1, -1, 0};
    write_record(&old, "a1");
    assert_int_equal(init(&fresh, TIMEOUT_MS), KAFKA_ERROR_CONCURRENT_TRANSACTIONS);
    assert_int_equal(init(&fresh, TIMEOUT_MS), 0);
    assert_true(fresh.id == old.id && fresh.epoch == old.epoch + 2);
    for (uint32_t i = 0; i < 2; i++, rig_restart(rig)) {
        assert_int_equal(add(&old, t), KAFKA_ERROR_PRODUCER_FENCED);
        assert_int_equal(produce(&old, "a2", 1), KAFKA_ERROR_INVALID_PRODUCER_EPOCH);
        assert_int_equal(end(&old, true), KAFKA_ERROR_PRODUCER_FENCED);
        assert_int_equal(ASK(END_TXN, end_txn, 1, old.name, old.id, old.epoch, true)->error_code,
                         KAFKA_ERROR_INVALID_PRODUCER_EPOCH);
        assert_int_equal(init(&old, TIMEOUT_MS), KAFKA_ERROR_PRODUCER_FENCED);
        assert_string_equal(fetch(1, 0), "!a1 A");
    }
}

static void a_producer_bumps_its_epoch_until_it_gets_a_new_id(void **state)
{
    struct session session = open_session("one"), before = session;
    while (session.id == before.id) {
        before = session;
        assert_int_equal(init(&session, TIMEOUT_MS), 0);
        assert_int_equal(session.epoch, session.id == before.id ? before.epoch + 1 : 0);
        struct session retry = before;
        if (session.epoch > 1)
            continue;
        assert_int_equal(init(&retry, TIMEOUT_MS), 0);
        assert_true(retry.id == session.id && retry.epoch == session.epoch);
    }
    assert_int_equal(before.epoch, INT16_MAX - 1);
}

static void offsets_take_effect_with_the_commit(void **state)
{
    struct session session = open_session("one");
    assert_int_equal(stage(&session, 7, 5), KAFKA_ERROR_ILLEGAL_GENERATION);
    assert_int_equal(stage(&session, -1, 4), 0);
    assert_int_equal(stage(&session, -1, 5), 0);
    for (uint32_t i = 0; i < 2; i++, rig_restart(rig)) {
        assert_int_equal(committed(false), -1);
        assert_int_equal(committed(true), -KAFKA_ERROR_UNSTABLE_OFFSET_COMMIT);
        assert_int_equal(ASK(DELETE_GROUPS, delete_groups, 2, {&g, 1})->results.items->error_code,
                         KAFKA_ERROR_NON_EMPTY_GROUP);
    }
    assert_int_equal(end(&session, true), 0);
    assert_int_equal(stage(&session, -1, 6), 0);
    assert_int_equal(end(&session, false), 0);
    for (uint32_t i = 0; i < 2; i++, rig_restart(rig))
        assert_int_equal(committed(true), 5);
}

static void a_topic_can_be_deleted_during_a_transaction(void **state)
{
    struct session session = open_session("one");
    write_record(&session, "a1");
    assert_int_equal(stage(&session, -1, 5), 0);
    configure("");
    produce(NULL, "b1", 1);
    assert_int_equal(end(&session, true), 0);
    for (uint32_t i = 0; i < 2; i++, rig_restart(rig)) {
        assert_string_equal(fetch(1, 0), "b1");
        assert_int_equal(committed(true), -1);
    }
}

static void a_transaction_outlives_a_restart(void **state)
{
    struct session one = open_session("one"), two = open_session("two");
    configure("durability=none");
    write_record(&one, "a1");
    assert_int_equal(add(&two, t), 0);
    rig_restart(rig);
    assert_int_equal(produce(&two, "b1", 1), 0);
    assert_string_equal(fetch(1, 0), "");
    assert_int_equal(end(&one, true), 0);
    assert_int_equal(end(&two, true), 0);
    assert_string_equal(fetch(1, 0), "a1 b1 C C");
}

static void transactions_and_ids_expire(void **state)
{
    struct session session = open_session("one");
    write_record(&session, "a1");
    rig_restart(rig);
    rig_pass(rig, TIMEOUT_MS - 1000);
    assert_string_equal(fetch(1, 0), "");
    rig_pass(rig, 2000);
    assert_int_equal(list_offset(1, -1), 2);
    assert_int_equal(end(&session, true), KAFKA_ERROR_PRODUCER_FENCED);
    assert_int_equal(broker_figures(rig->broker).expired_transactions, 1);
    struct session recovered = session, fresh = {session.name, -1, -1, 0};
    assert_int_equal(init(&recovered, TIMEOUT_MS), 0);
    assert_int_equal(init(&fresh, TIMEOUT_MS), 0);
    assert_int_equal(init(&session, TIMEOUT_MS), KAFKA_ERROR_PRODUCER_FENCED);
    rig_pass(rig, 7 * 24 * 3600 * 1000);
    for (uint32_t i = 0; i < 2; i++, rig_restart(rig)) {
        assert_int_equal(end(&session, true), KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING);
        assert_memory_equal(fetch(1, 0), "!a1", 3);
    }
}

static void the_id_that_is_idle_longest_makes_room(void **state)
{
    struct session busy = open_session("busy"), idle = open_session("idle");
    write_record(&busy, "a1");
    for (uint64_t i = 1; i < space_usage(rig->log.store->cleaner).bytes / 16384; i++) {
        char name[32];
        snprintf(name, sizeof(name), "%lu", i);
        open_session(name);
    }
    assert_int_equal(add(&idle, t), KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING);
    assert_int_equal(end(&busy, true), 0);
}

static void the_largest_transaction_can_commit(void **state)
{
    static const uint8_t metadata[4096];
    struct kafka_txn_offset_partition offsets[20];
    struct session session = open_session("one");
    rig_create(rig, "wide", 20, "");
    write_record(&session, "a1");
    int16_t error = 0;
    int32_t count = 0;
    for (; !error; count++) {
        assert_true(count < 20);
        offsets[count] =
            (struct kafka_txn_offset_partition){count, 1, -1, span_of(metadata, sizeof(metadata))};
        error =
            ASK(TXN_OFFSET_COMMIT, txn_offset_commit, 3, session.name, g, session.id, session.epoch,
                -1, .topics = ONE(txn_offset_topic, span_of_string("wide"), {&offsets[count], 1}))
                ->PARTITION->error_code;
    }
    assert_int_equal(error, KAFKA_ERROR_INVALID_COMMIT_OFFSET_SIZE);
    assert_int_equal(end(&session, true), 0);
    rig_restart(rig);
    assert_int_equal(
        ASK(OFFSET_FETCH, offset_fetch, 7, .group_id = g)->topics.items->partitions.count,
        count - 1);
}

static void compaction_waits_and_then_drops_aborted_records(void **state)
{
    struct session session = open_session("one");
    configure("cleanup.policy=compact;min.cleanable.dirty.ratio=0.01");
    write_record(&session, "a1");
    end(&session, true);
    for (uint32_t i = 0; i < 3; i++)
        produce(NULL, "x1", LARGE);
    write_record(&session, "a2");
    for (uint32_t i = 0; i < 2; i++)
        produce(NULL, "x2", LARGE);
    clean();
    assert_string_equal(fetch(0, 0), "a1 x1 x1 a2 x2 x2");
    end(&session, false);
    for (uint32_t i = 0; i < 2; i++)
        produce(NULL, "y1", LARGE);
    assert_int_equal(broker_figures(rig->broker).aborted_ranges, 1);
    clean();
    for (uint32_t i = 0; i < 2; i++, rig_restart(rig)) {
        assert_string_equal(fetch(0, 0), "a1 x2 y1 y1");
        assert_int_equal(broker_figures(rig->broker).aborted_ranges, 0);
    }
}

// A reader whose position is in a gap advances only when it gets a later batch.
static void compaction_keeps_the_batch_before_the_stable_offset(void **state)
{
    struct session session = open_session("one");
    configure("cleanup.policy=compact;min.cleanable.dirty.ratio=0.01");
    assert_int_equal(add(&session, t), 0);
    for (uint32_t i = 0; i < 2; i++)
        assert_int_equal(produce(&session, "a1", LARGE), 0);
    assert_int_equal(end(&session, true), 0);
    assert_int_equal(add(&session, t), 0);
    assert_int_equal(produce(&session, "b1", LARGE), 0);
    clean();
    assert_string_equal(fetch(1, 0), "a1 C");
}

static void a_full_log_waits_for_the_timeout(void **state)
{
    struct session session = open_session("one");
    configure("retention.bytes=1;retention.ms=-1");
    write_record(&session, "a1");
    fill(1);
    clean();
    assert_int_equal(produce(NULL, "x1", 1), KAFKA_ERROR_KAFKA_STORAGE_ERROR);
    rig_pass(rig, TIMEOUT_MS - 1000);
    int64_t full = list_offset(0, -1); // has no marker yet
    rig_pass(rig, 2000);
    assert_int_equal(list_offset(1, -1), full + 1);
    clean();
    assert_int_equal(end(&session, true), KAFKA_ERROR_PRODUCER_FENCED);
    assert_int_equal(produce(NULL, "x2", 1), 0);
    assert_string_equal(fetch(0, full), "A x2");
    assert_int_equal(broker_figures(rig->broker).aborted_ranges, 0);
}

// After a restart, the first batch or offset begins the transaction.
static void a_batch_that_cannot_begin_a_transaction_is_retried(void **state)
{
    struct session session = open_session("one");
    rig_restart(rig);
    for (uint64_t i = 0; i < space_usage(rig->log.store->cleaner).bytes / 1024; i++)
        aborted_add(isolation_aborted(rig->log.store->partitions),
                    &(struct aborted_range){.first_offset = i, .end_offset = i + 1});
    assert_int_equal(add(&session, t), KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(produce(&session, "a1", 1), KAFKA_ERROR_KAFKA_STORAGE_ERROR);
}

// A producer that starts at 7 is one that the log has forgotten.
static void no_batch_overtakes_a_refused_first_one(void **state)
{
    fill(LARGE);
    for (int32_t start = 0; start <= 7; start += 7) {
        struct session session = open_session(NULL), next = session;
        session.sequence = start;
        next.sequence = start + 1;
        assert_int_equal(produce(&session, "a1", LARGE), KAFKA_ERROR_KAFKA_STORAGE_ERROR);
        struct session stray = next;
        stray.sequence += 2;
        assert_int_equal(produce(&stray, "a4", 1), KAFKA_ERROR_OUT_OF_ORDER_SEQUENCE_NUMBER);
        for (uint32_t i = 0; i < 16; i++) // then the producer has evidently given up "a1"
            assert_int_equal(produce(&next, "a2", 1), KAFKA_ERROR_KAFKA_STORAGE_ERROR);
        for (uint32_t i = 0; i < 2; i++, rig_restart(rig))
            assert_int_equal(produce(&next, "a2", 1), KAFKA_ERROR_OUT_OF_ORDER_SEQUENCE_NUMBER);
        assert_int_equal(produce(&session, "a1", 1), 0);
        assert_int_equal(produce(&next, "a2", 1), 0);
    }
}

static void compact(void)
{
    for (uint32_t i = 0; i < 1000 && cleaner_compact(rig->log.store->cleaner, RIG_NOW_MS, 1u << 20);
         i++)
        rig_pass(rig, 1);
}

// Retries while compaction makes space for the transaction.
static void commit_offset_alone(const struct session *session, int64_t offset)
{
    for (uint32_t i = 0; ASK(ADD_OFFSETS_TO_TXN, add_offsets_to_txn, 3, session->name, session->id,
                             session->epoch, g)
                             ->error_code ||
                         stage(session, -1, offset);
         i++, compact())
        assert_true(i < 3);
    assert_int_equal(end(session, true), 0);
    assert_int_equal(committed(true), offset);
}

// After each restart a marker needs a block of its own, and together they need more than a segment.
static void a_full_log_has_space_for_all_markers(void **state)
{
    static char names[80][4];
    struct session sessions[80];
    for (uint32_t i = 0; i < 80; i++) {
        snprintf(names[i], sizeof(names[i]), "%u", i);
        sessions[i] = open_session(names[i]);
        write_record(&sessions[i], "a1");
    }
    fill(1);
    int64_t full = list_offset(0, -1);
    for (uint32_t i = 0; i < 80; i++) {
        assert_int_equal(end(&sessions[i], i % 2), 0);
        rig_restart(rig);
        assert_int_equal(list_offset(0, -1), full + i + 1);
    }
    assert_int_equal(init(&sessions[79], TIMEOUT_MS), 0);
    commit_offset_alone(&sessions[79], 5);
}

// Each id stays in the offsets topic, so new ids must be refused before they take its reserve.
static void transactions_leave_a_full_log_to_groups(void **state)
{
    static char name[1000];
    static const uint8_t metadata[4000];
    struct session open = open_session("open");
    write_record(&open, "a1");
    fill(1);
    for (uint32_t i = 0, refusals = 0; refusals < 3; i++, compact()) {
        assert_true(i < 1000);
        snprintf(name, sizeof(name), "%0999u", i);
        refusals = init(&(struct session){span_of_string(name), -1, -1, 0}, 1) ? refusals + 1 : 0;
    }
    for (uint32_t i = 0; i < 300; i++, compact())
        assert_int_equal(ASK(OFFSET_COMMIT, offset_commit, 2, g, -1,
                             .topics = ONE(offset_commit_topic, t,
                                           ONE(offset_commit_partition,
                                               .committed_metadata = span_of(metadata, 4000))))
                             ->PARTITION->error_code,
                         0);
    assert_int_equal(end(&open, false), 0);
    configure("");
    open_session("new");
}

// The records of these transactions become obsolete, so compaction keeps making space for more.
static void transactions_of_offsets_work_off_a_full_log(void **state)
{
    struct session session = open_session("one");
    fill(1);
    for (int64_t i = 0; i < 2000; i++)
        commit_offset_alone(&session, i);
    assert_true(store_figures(rig->log.store)->compacted > 0);
}

static void the_first_transactional_id_changes_the_format(void **state)
{
    for (uint32_t version = FORMAT_VERSION; version <= FORMAT_VERSION_MAX; version++) {
        produce(NULL, "a1", 1);
        rig_restart(rig);
        for (uint32_t i = 0; i < 2; i++)
            assert_int_equal(
                ((const struct superblock *)(rig->log.disk->stable + i * DEVICE_BLOCK))->version,
                version);
        open_session("one");
    }
}

static void the_longest_timeout_also_limits_open_transactions(void **state)
{
    struct session session = open_session("one"), other = {span_of_string("two"), -1, -1, 0};
    broker_set_policy(rig->broker, (struct broker_policy){.max_transaction_timeout_ms = 3600000});
    assert_int_equal(init(&other, 3600000), 0);
    write_record(&session, "a1");
    broker_set_policy(rig->broker, (struct broker_policy){.max_transaction_timeout_ms = 2000});
    assert_int_equal(init(&other, 2001), KAFKA_ERROR_INVALID_TRANSACTION_TIMEOUT);
    broker_follow_clock(rig->broker, rig->now_ns, 2 * RIG_NOW_MS); // steps change no timeout
    rig_pass(rig, 1500);
    assert_string_equal(fetch(1, 0), "");
    broker_follow_clock(rig->broker, rig->now_ns, RIG_NOW_MS / 2);
    rig_pass(rig, 1000);
    assert_string_equal(fetch(1, 0), "!a1 A");
}

static void an_operator_aborts_only_an_open_transaction(void **state)
{
    struct session session = open_session("one");
    assert_int_equal(transactions_abort(broker_transactions(rig->broker), g, 0), ERROR_NOT_FOUND);
    write_record(&session, "a1");
    assert_int_equal(end(&session, true), 0);
    assert_int_equal(transactions_abort(broker_transactions(rig->broker), session.name, 0),
                     ERROR_EMPTY);
    write_record(&session, "a2");
    assert_int_equal(transactions_abort(broker_transactions(rig->broker), session.name, 0),
                     ERROR_NONE);
    assert_true(transactions_is_aborting(broker_transactions(rig->broker), session.name));
    rig_pass(rig, 0);
    assert_false(transactions_is_aborting(broker_transactions(rig->broker), session.name));
    rig_restart(rig);
    assert_int_equal(end(&session, true), KAFKA_ERROR_PRODUCER_FENCED);
    assert_string_equal(fetch(1, 0), "a1 C !a2 A");
}

static void transactions_are_listed_and_described(void **state)
{
    struct session one = open_session("one"), two = open_session("two");
    const struct span names[] = {one.name, span_of_string("none")},
                      states[] = {span_of_string("Ongoing"), span_of_string("Odd")};
    write_record(&one, "a1");
    const struct kafka_described_transaction *described =
        ASK(DESCRIBE_TRANSACTIONS, describe_transactions, 0, {names, 2})->transactions.items;
    assert_true(span_equal(described->state, states[0]) &&
                span_equal(described->topics.items->name, t));
    assert_true(described->producer_id == one.id && described->timeout_ms == TIMEOUT_MS &&
                described->start_time_ms == RIG_NOW_MS);
    assert_int_equal(described[1].error_code, KAFKA_ERROR_TRANSACTIONAL_ID_NOT_FOUND);
    const struct kafka_list_transactions_response *listed =
        ASK(LIST_TRANSACTIONS, list_transactions, 1, {states, 2}, .duration_filter_ms = -1);
    assert_true(listed->transactions.count == 1 &&
                listed->transactions.items->producer_id == one.id);
    assert_true(listed->unknown_state_filters.count == 1 &&
                span_equal(listed->unknown_state_filters.items[0], states[1]));
    listed = ASK(LIST_TRANSACTIONS, list_transactions, 1, .producer_id_filters = {&two.id, 1}, -1);
    assert_true(listed->transactions.count == 1 &&
                span_equal(listed->transactions.items->state, span_of_string("Empty")));
    for (uint32_t count = 0; count < 2; count++, rig_pass(rig, 2000))
        assert_int_equal(
            ASK(LIST_TRANSACTIONS, list_transactions, 1, {states, 1}, .duration_filter_ms = 1000)
                ->transactions.count,
            count);
}

static void producers_are_described(void **state)
{
    struct session one = open_session("one"), two = open_session("two");
    write_record(&one, "a1");
    write_record(&one, "a2");
    assert_int_equal(end(&one, true), 0);
    write_record(&two, "b1");
    for (uint32_t i = 0; i < 2; i++, rig_restart(rig)) {
        const struct kafka_producers_partition *found =
            ASK(DESCRIBE_PRODUCERS, describe_producers, 0,
                ONE(transaction_topic, t, {(int32_t[]){0, 1}, 2}))
                ->PARTITION;
        assert_int_equal(found[1].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
        assert_int_equal(found->producers.count, 2);
        const struct kafka_active_producer *items = found->producers.items;
        bool at = items[1].producer_id == one.id;
        assert_true(items[at].producer_id == one.id && items[at].last_sequence == 1 &&
                    items[at].open_offset == -1);
        assert_true(items[!at].producer_id == two.id && items[!at].last_sequence == 0 &&
                    items[!at].open_offset == 3);
    }
}

static void an_id_needs_the_right_to_read_a_group_of_its_name(void **state)
{
    static char *own[] = {"own*"}, *all[] = {"*"};
    uint64_t refusals[AUTH_REFUSALS] = {0};
    struct config_log_user user = {.topics = {.write = all, .write_count = 1},
                                   .groups = {.read = own, .read_count = 1}};
    const int16_t denied = KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    struct session other = open_session("other");
    write_record(&other, "a1");
    rig->principal = &(struct principal){.user = &user, .refusals = refusals};
    struct session session = open_session("own-1");
    assert_int_equal(init(&other, TIMEOUT_MS), denied);
    assert_int_equal(add(&other, t), denied);
    assert_int_equal(produce(&other, "a2", 1), denied);
    assert_int_equal(end(&other, false), denied);
    assert_int_equal(ASK(FIND_COORDINATOR, find_coordinator, 3, .key = other.name, 1)->error_code,
                     denied);
    assert_int_equal(ASK(DESCRIBE_TRANSACTIONS, describe_transactions, 0, {&other.name, 1})
                         ->transactions.items->error_code,
                     denied);
    assert_int_equal(
        ASK(LIST_TRANSACTIONS, list_transactions, 1, .duration_filter_ms = -1)->transactions.count,
        1);
    write_record(&session, "b1");
    assert_int_equal(
        ASK(ADD_OFFSETS_TO_TXN, add_offsets_to_txn, 3, session.name, session.id, session.epoch, g)
            ->error_code,
        KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED);
    assert_int_equal(ASK(TXN_OFFSET_COMMIT, txn_offset_commit, 3, session.name, g, session.id,
                         session.epoch, -1,
                         .topics = ONE(txn_offset_topic, t, ONE(txn_offset_partition, .index = 0)))
                         ->PARTITION->error_code,
                     KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED);
    user.topics.write_count = 0;
    assert_int_equal(add(&session, t), KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
}

// Without its marker, the aborted batch of the first read would hide the committed one.
static void a_response_ends_where_compaction_has_removed_a_marker(void **state)
{
    configure("cleanup.policy=compact");
    struct session one = open_session("one");
    assert_false(add(&one, t) || produce(&one, "a1", LARGE) || produce(NULL, "x1", LARGE) ||
                 produce(NULL, "y1", LARGE) || end(&one, false));
    write_record(&one, "b1");
    assert_false(end(&one, true) || produce(NULL, "z1", LARGE) || produce(NULL, "w1", LARGE));
    rig->log.memory_size = 64u << 20;
    rig_restart(rig);
    assert_string_equal(fetch(1, 0), "!a1 x1 y1 A b1 C z1 w1");
    rig_restart(rig);
    small_log_settle(&rig->log);
    const struct kafka_fetch_request request = {
        .max_bytes = 1 << 20,
        .isolation_level = 1,
        .topics = ONE(fetch_request_topic, t,
                      .partitions = ONE(fetch_request_partition, .max_bytes = 1 << 20))};
    rig->exchange = (struct broker_exchange){
        .user = rig->exchange.user,
        .request = {.header = {.api = KAFKA_FETCH, .version = 12}, .fetch = &request}};
    broker_ask(rig->broker, &rig->exchange, rig->now_ns);
    struct disk *disk = rig->log.disk;
    assert_true(disk_step(disk) && disk->waiting_count == 1);
    const struct disk_operation second_read = disk->waiting[--disk->waiting_count];
    clean();
    disk->waiting[disk->waiting_count++] = second_read;
    small_log_settle(&rig->log);
    assert_int_equal(broker_figures(rig->broker).fetched_bytes / LARGE, 2);
    broker_end(&rig->exchange);
    assert_string_equal(fetch(1, 0), "x1 y1 b1 z1 w1");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(readers_stop_at_the_oldest_open_transaction),
        TEST(aborted_transactions_are_listed_in_order),
        TEST(a_restart_does_not_change_a_decision),
        TEST(requests_out_of_order_are_refused),
        TEST(a_new_producer_fences_the_old_one),
        TEST(a_producer_bumps_its_epoch_until_it_gets_a_new_id),
        TEST(offsets_take_effect_with_the_commit),
        TEST(a_topic_can_be_deleted_during_a_transaction),
        TEST(a_transaction_outlives_a_restart),
        TEST(transactions_and_ids_expire),
        TEST(the_id_that_is_idle_longest_makes_room),
        TEST(the_largest_transaction_can_commit),
        TEST(compaction_waits_and_then_drops_aborted_records),
        TEST(compaction_keeps_the_batch_before_the_stable_offset),
        TEST(a_full_log_waits_for_the_timeout),
        TEST(a_batch_that_cannot_begin_a_transaction_is_retried),
        TEST(no_batch_overtakes_a_refused_first_one),
        TEST(a_full_log_has_space_for_all_markers),
        TEST(transactions_leave_a_full_log_to_groups),
        TEST(transactions_of_offsets_work_off_a_full_log),
        TEST(the_first_transactional_id_changes_the_format),
        TEST(the_longest_timeout_also_limits_open_transactions),
        TEST(an_operator_aborts_only_an_open_transaction),
        TEST(transactions_are_listed_and_described),
        TEST(producers_are_described),
        TEST(an_id_needs_the_right_to_read_a_group_of_its_name),
        TEST(a_response_ends_where_compaction_has_removed_a_marker),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
