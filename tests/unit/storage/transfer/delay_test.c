// Delay topics on a simulated disk and clock.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash/random.h"
#include "storage/kafka/broker.h"
#include "storage/log/partitions/isolation.h"
#include "storage/record/batch_builder.h"
#include "storage/transfer/delay_record_priv.h"
#include "storage/transfer/unpack_priv.h"
#include "tests/test.h"
#include "tests/unit/storage/transfer/rig.h"

#define DISK_SIZE   (24u << 20)
#define KEYS        "delay-topics: [{topic: t, target: out}]"
#define RECORDS_MAX 20000u
#define BATCH       100u
#define HOUR_MS     3600000ull

struct subject {
    struct rig rig;
    struct random random;
    uint32_t count;
    uint64_t due_ms[RECORDS_MAX];
    uint64_t delivered_ms[RECORDS_MAX]; // the first time; 0: never
    uint32_t duplicates;
};

struct made_record {
    uint8_t headers[64];
    uint32_t value[16]; // the record's number first
};

static int set_up(void **state)
{
    struct subject *subject = *state = calloc(1, sizeof(*subject));
    subject->random = random_from_seed(7);
    rig_open(&subject->rig, DISK_SIZE, KEYS);
    rig_topic(&subject->rig, "out", 1, NULL);
    return 0;
}

static int tear_down(void **state)
{
    rig_close(&((struct subject *)*state)->rig);
    free(*state);
    return 0;
}

static struct transfer_status status_of(const struct subject *subject)
{
    struct transfer_status status;
    assert_true(transfer_delay_status(subject->rig.transfer, &status));
    return status;
}

static struct record with_header(struct made_record *made, const char *text)
{
    const struct record_header header = {span_of_string(DELAY_HEADER), span_of_string(text)};
    uint8_t *end = record_header_write(made->headers, &header);
    return (struct record){.value = span_of(made->value, sizeof(made->value)),
                           .headers = span_of(made->headers, (size_t)(end - made->headers)),
                           .header_count = 1};
}

// Records with an odd number have it as their key, and the others have no key.
static void produce(struct subject *subject, uint32_t partition, uint32_t count, uint64_t min_ms,
                    uint64_t spread_ms)
{
    struct made_record made[BATCH];
    struct record records[BATCH];
    for (uint32_t i = 0; i < count; i++) {
        uint32_t number = subject->count++;
        char text[24];
        subject->due_ms[number] =
            subject->rig.now_ms + min_ms + random_next(&subject->random) % (spread_ms + 1);
        snprintf(text, sizeof(text), "%" PRIu64, subject->due_ms[number]);
        made[i] = (struct made_record){.value = {number}};
        records[i] = with_header(&made[i], text);
        records[i].timestamp_ms = (int64_t)subject->rig.now_ms;
        records[i].key = number % 2 ? span_of(made[i].value, 4) : span_of(NULL, 0);
    }
    enum compression compression = subject->count / BATCH % COMPRESSION_COUNT;
    assert_false(rig_append(&subject->rig, "t", partition, records, count, compression));
}

static void run_for(struct subject *subject, uint64_t duration_ms)
{
    struct rig *rig = &subject->rig;
    for (uint64_t end_ms = rig->now_ms + duration_ms; rig->now_ms < end_ms;) {
        uint64_t next_ms = rig_turn(rig);
        assert_true(next_ms >= rig->now_ms);
        rig->now_ms = next_ms < end_ms ? next_ms : end_ms;
    }
}

static void note(struct subject *subject, const struct record *record)
{
    uint32_t number;
    uint64_t due_ms = 0;
    memcpy(&number, record->value.data, sizeof(number));
    assert_true(number < subject->count && delay_read_header(record, &due_ms));
    assert_int_equal(due_ms, subject->due_ms[number]);
    assert_int_equal(record->key.data != NULL, number % 2);
    assert_true(span_equal(record->key, span_of(&number, number % 2 * sizeof(number))));
    assert_true((uint64_t)record->timestamp_ms >= due_ms);
    if (subject->delivered_ms[number])
        subject->duplicates++;
    else
        subject->delivered_ms[number] = (uint64_t)record->timestamp_ms;
}

// Reads the target, and returns how many records it has.
static uint64_t collect(struct subject *subject)
{
    struct small_log *log = &subject->rig.log;
    struct partition *partition = rig_partition(&subject->rig, "out", 0);
    struct unpacker unpacker = {.offset = 0};
    while (unpacker.offset < partition_offsets(partition).next) {
        struct store_read read = {.done = small_log_read_ended};
        struct record record;
        enum error error;
        if (!partition_read(log->store->partitions, partition, unpacker.offset, 65536, &read,
                            &error))
            small_log_settle(log);
        assert_int_equal(error, ERROR_NONE);
        unpack_begin(&unpacker, read.pieces, read.count, unpacker.offset);
        while (!unpack_next(&unpacker, &record))
            note(subject, &record);
        partition_read_end(&read);
    }
    unpack_fini(&unpacker);
    return unpacker.offset;
}

static void assert_delivered(struct subject *subject, uint64_t late_max_ms)
{
    collect(subject);
    for (uint32_t i = 0; i < subject->count; i++)
        assert_in_range(subject->delivered_ms[i], subject->due_ms[i],
                        subject->due_ms[i] + late_max_ms);
    assert_int_equal(status_of(subject).counts.lag, 0);
}

static void records_in_any_order_arrive_once_and_on_time(void **state)
{
    struct subject *subject = *state;
    run_for(subject, 200);
    for (uint32_t i = 0; i < 100; i++) {
        produce(subject, 0, BATCH, 0, 1u << (i % 16));
        run_for(subject, 37);
        if (i % 40 == 39)
            rig_restart(&subject->rig);
    }
    assert_true(status_of(subject).counts.lag > 0);
    run_for(subject, 34000);
    assert_delivered(subject, 2 * DELAY_TICK_MS);
    assert_int_equal(subject->duplicates, 0);
}

// Nothing stays on the disk for the sake of one record that is due much later.
static void a_long_delay_outlasts_retention_and_holds_no_other_record(void **state)
{
    struct subject *subject = *state;
    const struct store_topic brief = {.retention_ms = 1, .retention_bytes = 1};
    rig_topic(&subject->rig, "t", 1, &brief);
    produce(subject, 0, 1, 30 * 24 * HOUR_MS, 0);
    for (uint32_t i = 0; i < 100; i++)
        produce(subject, 0, BATCH, 1000, 0);
    subject->rig.now_ms += 10;
    run_for(subject, 3000);
    assert_int_equal(status_of(subject).counts.lag, 1);
    uint64_t bytes = partition_offsets(rig_partition(&subject->rig, "t", 0)).bytes;
    for (uint32_t level = 0; level < DELAY_LEVELS; level++)
        bytes += partition_offsets(rig_partition(&subject->rig, BROKER_DELAY_TOPIC, level)).bytes;
    assert_in_range(bytes, 1, 4096);
    rig_reload(&subject->rig, ""); // what is pending does not need the configuration
    rig_restart(&subject->rig);
    while (subject->rig.now_ms + 6 * HOUR_MS < subject->due_ms[0]) {
        subject->rig.now_ms += 5 * HOUR_MS;
        run_for(subject, 200);
    }
    subject->rig.now_ms = subject->due_ms[0] - 5000;
    run_for(subject, 200);
    assert_int_equal(status_of(subject).counts.lag, 1);
    subject->rig.now_ms = subject->due_ms[0];
    run_for(subject, 500);
    assert_delivered(subject, 500);
}

static void power_failures_lose_nothing(void **state)
{
    struct subject *subject = *state;
    struct rig *rig = &subject->rig;
    for (uint32_t round = 0; round < 60 / TEST_SHARE; round++) {
        produce(subject, 0, BATCH, 0, 3000);
        for (uint64_t steps = random_below(&subject->random, 40); steps > 0; steps--) {
            rig->now_ms += 7;
            transfer_turn(rig->transfer, rig->now_ms);
            if (transfer_hold(rig->transfer))
                cleaner_retain(rig->log.store->cleaner, rig->now_ms);
            store_submit(rig->log.store);
            disk_step(rig->log.disk);
        }
        rig_crash(rig);
    }
    run_for(subject, 4000);
    assert_delivered(subject, HOUR_MS);
}

static void a_missing_target_is_created_and_partitions_are_folded(void **state)
{
    struct subject *subject = *state;
    rig_delete_topic(&subject->rig, "out");
    rig_reload(&subject->rig, "create-topics: 2, " KEYS);
    rig_topic(&subject->rig, "t", 3, NULL);
    for (uint32_t i = 0; i < 3; i++)
        produce(subject, i, 10 + i, 0, 500);
    run_for(subject, 1000);
    assert_int_equal(partition_offsets(rig_partition(&subject->rig, "out", 0)).next, 10 + 12);
    assert_int_equal(partition_offsets(rig_partition(&subject->rig, "out", 1)).next, 11);
}

static void a_target_that_was_removed_and_deleted_stays_deleted(void **state)
{
    struct subject *subject = *state;
    produce(subject, 0, 10, 1000, 500);
    run_for(subject, 300);
    rig_reload(&subject->rig, "delay-topics: [{topic: a, target: b}]");
    rig_delete_topic(&subject->rig, "out");
    run_for(subject, 2000);
    assert_null(rig_partition(&subject->rig, "out", 0));
    assert_int_equal(status_of(subject).counts.lost, 10);
    assert_int_equal(status_of(subject).counts.lag, 0);
}

// A user needs no right to create them, and a consumer can subscribe before the first delivery.
static void configured_topics_exist_before_the_first_record(void **state)
{
    struct subject *subject = *state;
    rig_reload(&subject->rig, "create-topics: 2, delay-topics: [{topic: a, target: b}, "
                              "{topic: c, target: out}]");
    run_for(subject, 1000);
    assert_non_null(rig_partition(&subject->rig, "a", 1));
    assert_non_null(rig_partition(&subject->rig, "b", 1));
    assert_non_null(rig_partition(&subject->rig, "c", 1));
    assert_null(rig_partition(&subject->rig, "out", 1));
}

static void an_undeliverable_record_waits_and_blocks_nothing(void **state)
{
    struct subject *subject = *state;
    const struct store_topic compacted = {
        .compacted = true, .retention_ms = UINT64_MAX, .retention_bytes = UINT64_MAX};
    produce(subject, 0, 10, 500, 0);
    rig_topic(&subject->rig, "out", 1, &compacted);
    run_for(subject, 30000);
    assert_int_equal(status_of(subject).counts.records, 5);
    assert_int_equal(status_of(subject).counts.lag, 5);
    assert_non_null(strstr(status_of(subject).error, "topic out: "));
    rig_topic(&subject->rig, "out", 1, NULL);
    run_for(subject, 20000);
    assert_delivered(subject, 50000);
    assert_null(status_of(subject).error);
}

static void a_full_log_postpones_delivery(void **state)
{
    static uint8_t filling[100000];
    struct subject *subject = *state;
    struct record filler = {.value = span_of(filling, sizeof(filling))};
    produce(subject, 0, BATCH, 1000, 1000);
    run_for(subject, 300);
    rig_topic(&subject->rig, "filler", 1, NULL);
    for (uint32_t i = 0; i < 50; i++, run_for(subject, 100))
        while (!rig_append(&subject->rig, "filler", 0, &filler, 1, COMPRESSION_NONE))
            ;
    assert_non_null(strstr(status_of(subject).error, "the log is full"));
    rig_delete_topic(&subject->rig, "filler");
    run_for(subject, 3000);
    assert_delivered(subject, 8000);
    assert_int_equal(subject->duplicates, 0);
}

// The producer fills the log with pending records as far as the broker lets it.
static void pending_records_cannot_block_the_log(void **state)
{
    static uint8_t value[50000];
    struct subject *subject = *state;
    const struct store_topic brief = {.retention_ms = 1, .retention_bytes = 1};
    struct made_record made;
    char text[24];
    rig_topic(&subject->rig, "t", 1, &brief);
    rig_topic(&subject->rig, "out", 1, &brief);
    uint64_t count = 0;
    for (; !transfer_delay_check_space(subject->rig.transfer); count++) {
        snprintf(text, sizeof(text), "%" PRIu64, subject->rig.now_ms + 60000 + count * 37 % 5000);
        struct record record = with_header(&made, text);
        record.value = span_of(value, sizeof(value));
        assert_false(rig_append(&subject->rig, "t", 0, &record, 1, COMPRESSION_NONE));
        run_for(subject, 10);
    }
    assert_true(count * sizeof(value) > DISK_SIZE / 3);
    run_for(subject, 90000);
    assert_int_equal(status_of(subject).counts.records, count);
    assert_null(transfer_delay_check_space(subject->rig.transfer));
}

// The broker accepts all of these small batches. Uncompressed, they are larger than the log.
static void a_compressed_backlog_cannot_block_the_log(void **state)
{
    static uint8_t value[50000];
    struct subject *subject = *state;
    const struct store_topic brief = {.retention_ms = 1, .retention_bytes = 1};
    const uint64_t count = 3 * DISK_SIZE / 2 / sizeof(value);
    struct made_record made;
    char text[24];
    rig_topic(&subject->rig, "t", 4, &brief);
    rig_topic(&subject->rig, "out", 1, &brief);
    for (uint64_t i = 0; i < count; i++) {
        snprintf(text, sizeof(text), "%" PRIu64, subject->rig.now_ms + 60000 + i * 37 % 5000);
        struct record record = with_header(&made, text);
        record.value = span_of(value, sizeof(value));
        assert_null(transfer_delay_check_space(subject->rig.transfer));
        assert_false(rig_append(&subject->rig, "t", i % 4, &record, 1, COMPRESSION_ZSTD));
    }
    run_for(subject, 10000);
    assert_non_null(status_of(subject).error);
    run_for(subject, 90000);
    assert_int_equal(status_of(subject).counts.records, count);
    assert_null(status_of(subject).error);
}

static const struct delay_query everything = {.until_ms = UINT64_MAX, .limit = 10};

// The disk completes at most one operation, and none that the turn has caused.
static void step(struct rig *rig, uint64_t duration_ms)
{
    store_submit(rig->log.store);
    disk_step(rig->log.disk);
    rig->now_ms += duration_ms;
    transfer_turn(rig->transfer, rig->now_ms);
}

static const struct delay_result *run_query(struct subject *subject, struct delay_query query)
{
    uint64_t id;
    assert_int_equal(transfer_delay_begin(subject->rig.transfer, &query, &id), ERROR_NONE);
    for (uint32_t turns = 0; !transfer_delay_poll(subject->rig.transfer, id)->done; turns++) {
        assert_true(turns < 20000);
        step(&subject->rig, 1);
    }
    return transfer_delay_poll(subject->rig.transfer, id);
}

static uint64_t drop(struct subject *subject, uint64_t from_ms, uint64_t until_ms)
{
    const struct delay_query query = {
        .target = span_of_string("out"), .from_ms = from_ms, .until_ms = until_ms, .drops = true};
    return run_query(subject, query)->matched;
}

static void a_listing_has_the_records_that_are_due_first(void **state)
{
    struct subject *subject = *state;
    run_for(subject, 200);
    for (uint32_t i = 0; i < 50; i++)
        produce(subject, 0, BATCH, HOUR_MS, 100 * HOUR_MS);
    const struct delay_result *result = run_query(subject, everything);
    assert_int_equal(result->matched, subject->count);
    assert_int_equal(result->count, 10);
    for (uint32_t i = 0; i < 10; i++) {
        uint32_t earlier = 0;
        for (uint32_t k = 0; k < subject->count; k++)
            earlier += subject->due_ms[k] < result->entries[i].due_ms;
        assert_int_equal(earlier, i);
    }
    rig_restart(&subject->rig); // the records are now read from the disk
    run_for(subject, 200);
    struct delay_query query = everything;
    query.key = span_of("A\0\0", 4);
    result = run_query(subject, query);
    assert_int_equal(result->count, 1);
    assert_int_equal(result->entries->due_ms, subject->due_ms['A']);
    assert_string_equal(result->entries->key.text, "A???");
    query.target = span_of_string("other");
    assert_int_equal(run_query(subject, query)->matched, 0);
}

// Each drop begins while records are on their way, and the power fails as soon as it is done.
static void a_drop_is_exact_and_durable(void **state)
{
    struct subject *subject = *state;
    struct rig *rig = &subject->rig;
    static bool is_dropped[RECORDS_MAX];
    for (uint32_t round = 0; round < 24 / TEST_SHARE; round++) {
        produce(subject, 0, BATCH, 0, 6000);
        for (uint64_t steps = 1 + random_below(&subject->random, 30); steps > 0; steps--)
            step(rig, 7);
        uint64_t from_ms = rig->now_ms + 1000 + random_below(&subject->random, 4000), expected = 0;
        for (uint32_t i = 0; i < subject->count; i++) {
            bool matches = subject->due_ms[i] >= from_ms && subject->due_ms[i] < from_ms + 500;
            expected += matches && !is_dropped[i];
            is_dropped[i] |= matches;
        }
        // A record that a crash has repeated counts twice.
        uint64_t dropped = drop(subject, from_ms, from_ms + 500);
        assert_in_range(dropped, expected, round < 3 ? expected : UINT32_MAX);
        if (round >= 2)
            rig_crash(rig);
    }
    run_for(subject, 7000);
    produce(subject, 0, 1, 2000, 0); // its drop writes nothing but a position
    run_for(subject, 300);
    is_dropped[subject->count - 1] = drop(subject, 0, UINT64_MAX) == 1;
    rig_crash(rig);
    run_for(subject, 3000);
    collect(subject);
    for (uint32_t i = 0; i < subject->count; i++)
        assert_int_equal(subject->delivered_ms[i] == 0, is_dropped[i]);
}

static void a_drop_spares_later_records_and_excludes_other_queries(void **state)
{
    struct subject *subject = *state;
    const struct delay_query all = {.until_ms = UINT64_MAX, .drops = true};
    uint64_t first, second;
    produce(subject, 0, 10, 5000, 0);
    run_for(subject, 300);
    assert_false(transfer_delay_begin(subject->rig.transfer, &all, &first));
    rig_turn(&subject->rig);
    produce(subject, 0, 7, 5000, 0);
    run_for(subject, 1000);
    assert_int_equal(transfer_delay_begin(subject->rig.transfer, &all, &second), ERROR_EXISTS);
    run_for(subject, 1200); // the first client has gone
    assert_int_equal(run_query(subject, everything)->matched, 7);
    assert_null(transfer_delay_poll(subject->rig.transfer, first));
}

static void an_open_transaction_holds_only_its_own_target_and_counts_as_pending(void **state)
{
    struct subject *subject = *state;
    struct rig *rig = &subject->rig;
    struct made_record made = {0};
    struct record record = with_header(&made, "0");
    rig_topic(rig, "held", 1, NULL);
    rig_reload(rig, "delay-topics: [{topic: t, target: out}, {topic: held, target: other}]");
    assert_false(isolation_open(rig->log.store->partitions, rig_partition(rig, "held", 0), 0));
    assert_false(rig_append(rig, "held", 0, &record, 1, COMPRESSION_NONE));
    run_for(subject, 300);
    assert_true(transfer_delay_space(rig->transfer).bytes >= sizeof(made.value));
    produce(subject, 0, 10, 5000, 0);
    assert_int_equal(drop(subject, 0, UINT64_MAX), 10);
}

static void a_drop_frees_a_full_log(void **state)
{
    static uint8_t filling[100000];
    struct subject *subject = *state;
    struct record filler = {.value = span_of(filling, sizeof(filling))};
    produce(subject, 0, BATCH, 1000, 1000);
    run_for(subject, 300);
    rig_topic(&subject->rig, "filler", 1, NULL);
    for (uint32_t i = 0; i < 20; i++, run_for(subject, 100))
        while (!rig_append(&subject->rig, "filler", 0, &filler, 1, COMPRESSION_NONE))
            ;
    uint64_t pending = status_of(subject).counts.lag;
    assert_true(pending > 0);
    assert_true(drop(subject, 0, UINT64_MAX) >= pending);
    run_for(subject, 300);
    assert_int_equal(status_of(subject).counts.lag, 0);
}

// Compression lets the broker accept far more than the limit, so the intake must stop too.
static void pending_records_keep_to_their_share_of_the_log(void **state)
{
    static uint8_t value[50000];
    struct subject *subject = *state;
    struct rig *rig = &subject->rig;
    struct made_record made;
    char text[24];
    rig_reload(rig, "max-delayed-percent: 20, " KEYS);
    rig_topic(rig, "t", 1, &(struct store_topic){.retention_ms = 1, .retention_bytes = 1});
    snprintf(text, sizeof(text), "%llu", rig->now_ms + 1000 * HOUR_MS);
    uint64_t limit = space_usage(rig->log.store->cleaner).bytes / 5;
    for (enum compression how = COMPRESSION_NONE; how <= COMPRESSION_GZIP; how++) {
        uint64_t count = 0;
        for (; !transfer_delay_check_space(rig->transfer) && count < 300; count++) {
            struct record record = with_header(&made, text);
            record.value = span_of(value, sizeof(value));
            assert_false(rig_append(rig, "t", 0, &record, 1, how));
            run_for(subject, how == COMPRESSION_NONE ? 10 : 0);
        }
        run_for(subject, 1000);
        assert_non_null(strstr(transfer_delay_check_space(rig->transfer), "max-delayed-percent"));
        assert_in_range(transfer_delay_space(rig->transfer).bytes, limit,
                        how == COMPRESSION_NONE ? limit + 2 * sizeof(value) : 2 * limit);
        assert_int_equal(drop(subject, 0, UINT64_MAX), count);
        run_for(subject, 1000);
        assert_null(transfer_delay_check_space(rig->transfer));
        assert_true(space_usage(rig->log.store->cleaner).used_bytes < limit / 4);
    }
}

static void a_removed_delay_topic_delivers_what_it_accepted(void **state)
{
    struct subject *subject = *state;
    struct rig *rig = &subject->rig;
    run_for(subject, 200);
    rig_topic(rig, "t", 2, &(struct store_topic){.retention_ms = 1, .retention_bytes = 1});
    produce(subject, 0, BATCH, 0, 1000);
    produce(subject, 1, BATCH, 0, 1000); // the partition has no lane yet
    rig_reload(rig, "");
    produce(subject, 0, BATCH, 0, 0); // to an ordinary topic
    subject->count -= BATCH;
    rig_reload(rig, "create-topics: 2");
    rig->now_ms += 10;
    run_for(subject, 2000);
    assert_delivered(subject, 2 * DELAY_TICK_MS);
    assert_int_equal(subject->duplicates, 0);
    assert_int_equal(partition_offsets(rig_partition(rig, "t", 0)).bytes, 0); // the hold has ended
}

// The producer gets its acknowledgement after the reload.
static void a_removed_delay_topic_delivers_a_batch_that_was_not_yet_durable(void **state)
{
    struct subject *subject = *state;
    struct rig *rig = &subject->rig;
    struct store_append append = {.done = small_log_appended};
    struct batch batch = batch_new((int64_t)rig->now_ms);
    struct batch_builder builder;
    struct span bytes;
    run_for(subject, 200);
    batch_builder_init(&builder, &batch, rig->log.memory, SMALL_LOG_BATCH);
    assert_false(batch_builder_append(&builder, &(struct record){.value = span_of_string("v")}));
    assert_false(batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &bytes));
    assert_false(small_log_start_append(&rig->log, rig_partition(rig, "t", 0), bytes, &append));
    rig_reload(rig, "");
    run_for(subject, 200);
    assert_int_equal(partition_offsets(rig_partition(rig, "out", 0)).next, 1);
}

static void a_delay_topic_that_comes_back_continues(void **state)
{
    struct subject *subject = *state;
    for (uint32_t pause_ms = 0; pause_ms <= 300; pause_ms += 50) {
        produce(subject, 0, 10, 0, 0);
        rig_reload(&subject->rig, "");
        produce(subject, 0, 10, 0, 0);
        run_for(subject, pause_ms);
        rig_reload(&subject->rig, KEYS);
        run_for(subject, 300);
    }
    assert_delivered(subject, 600);
    assert_int_equal(subject->duplicates, 0);
}

// All records wait in the level of 12.8 s. When the second one reaches the head, the clock has
// passed its entry time again.
static void a_record_from_before_a_clock_step_delays_no_later_one(void **state)
{
    struct subject *subject = *state;
    run_for(subject, 200);
    produce(subject, 0, 1, 13000, 0);
    run_for(subject, 5000);
    produce(subject, 0, 1, 13000, 0);
    run_for(subject, 200);
    subject->rig.now_ms -= 5000;
    produce(subject, 0, 1, 13000, 0);
    run_for(subject, 20000);
    assert_delivered(subject, 2 * DELAY_TICK_MS);
}

static void a_clock_that_is_set_back_blocks_no_level(void **state)
{
    struct subject *subject = *state;
    subject->rig.now_ms += 24 * HOUR_MS;
    run_for(subject, 200);
    produce(subject, 0, 1, 1000, 0);
    run_for(subject, 200);
    subject->rig.now_ms -= 24 * HOUR_MS;
    produce(subject, 0, 1, 1000, 0);
    run_for(subject, 1500);
    assert_int_equal(collect(subject), 1);
    assert_true(subject->delivered_ms[1] > 0);
}

static void the_broker_is_told_which_records_to_refuse(void **state)
{
    // The last three are a duration, and times in seconds and in microseconds.
    static const char *const invalid[] = {
        "", "-1", "1e9", "12 ", "1234567890123456789", "60000", "1800000000", "1800000000000000"};
    static uint8_t large[SMALL_LOG_SEGMENT];
    struct subject *subject = *state;
    const struct transfer *transfer = subject->rig.transfer;
    struct made_record made;
    assert_null(transfer_delay_target(transfer, span_of_string("out")));
    assert_string_equal(transfer_delay_target(transfer, span_of_string("t")), "out");
    for (size_t i = 0; i < COUNT_OF(invalid); i++) {
        const struct record record = with_header(&made, invalid[i]);
        assert_non_null(transfer_delay_check(transfer, "out", &record));
    }
    struct record record = with_header(&made, "0");
    assert_null(transfer_delay_check(transfer, "out", &record));
    record = with_header(&made, "253402300799999"); // the end of the year 9999
    assert_null(transfer_delay_check(transfer, "out", &record));
    assert_null(transfer_delay_check(transfer, "out", &(struct record){.header_count = 0}));
    rig_topic(&subject->rig, "out", 1, &(struct store_topic){.batch_size_max = 100});
    assert_non_null(transfer_delay_check(transfer, "out", &record));
    record.value = span_of(large, sizeof(large));
    assert_non_null(transfer_delay_check(transfer, "missing", &record));
}

int main(int argc, char **argv)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(records_in_any_order_arrive_once_and_on_time),
        TEST(a_long_delay_outlasts_retention_and_holds_no_other_record),
        TEST(power_failures_lose_nothing),
        TEST(a_missing_target_is_created_and_partitions_are_folded),
        TEST(a_target_that_was_removed_and_deleted_stays_deleted),
        TEST(configured_topics_exist_before_the_first_record),
        TEST(an_undeliverable_record_waits_and_blocks_nothing),
        TEST(a_full_log_postpones_delivery),
        TEST(pending_records_cannot_block_the_log),
        TEST(a_compressed_backlog_cannot_block_the_log),
        TEST(a_listing_has_the_records_that_are_due_first),
        TEST(a_drop_is_exact_and_durable),
        TEST(a_drop_spares_later_records_and_excludes_other_queries),
        TEST(an_open_transaction_holds_only_its_own_target_and_counts_as_pending),
        TEST(a_drop_frees_a_full_log),
        TEST(pending_records_keep_to_their_share_of_the_log),
        TEST(a_removed_delay_topic_delivers_what_it_accepted),
        TEST(a_removed_delay_topic_delivers_a_batch_that_was_not_yet_durable),
        TEST(a_delay_topic_that_comes_back_continues),
        TEST(a_record_from_before_a_clock_step_delays_no_later_one),
        TEST(a_clock_that_is_set_back_blocks_no_level),
        TEST(the_broker_is_told_which_records_to_refuse),
    };
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
