// Produce, Fetch and ListOffsets treat flags, limits and special values as Kafka does.
#include "base/hash/crc32c.h"
#include "storage/record/batch_builder.h"
#include "tests/storage/broker_rig.h"
#include "tests/test.h"

#define WAIT_MS        500
#define MAX_TIMESTAMP  (-3)
#define EARLIEST_LOCAL (-4)
#define LATEST_TIERED  (-5)
#define CRC_AT         17u
#define CRC_FROM       21u

static const uint8_t filler[20000];

static int16_t produce(struct broker_rig *rig, const char *topic, struct record record,
                       enum compression compression)
{
    const struct kafka_produce_response_partition *result =
        rig_produce(rig, topic, 0, small_log_batch(&rig->log, record, compression));
    assert_int_equal(result->error_code != 0, result->error_message.size > 0);
    return result->error_code;
}

static void fill(struct broker_rig *rig, const char *topic, int32_t partition, uint32_t batches)
{
    const struct record record = {.value = span_of(filler, sizeof(filler))};
    for (uint32_t i = 0; i < batches; i++)
        assert_int_equal(
            rig_produce(rig, topic, partition, small_log_batch(&rig->log, record, COMPRESSION_NONE))
                ->error_code,
            KAFKA_ERROR_NONE);
}

static void topic_settings_limit_what_is_produced(void **state)
{
    rig_create(*state, "n", 1,
               "cleanup.policy=compact;max.message.bytes=1000;"
               "message.timestamp.difference.max.ms=5000;message.timestamp.after.max.ms=100");
    for (enum compression how = 0; how < COMPRESSION_COUNT; how++) {
        struct record record = {.timestamp_ms = RIG_NOW_MS};
        assert_int_equal(produce(*state, "n", record, how), KAFKA_ERROR_INVALID_RECORD);
        record.key = span_of_string("");
        assert_int_equal(produce(*state, "n", record, how), KAFKA_ERROR_NONE);
        record.timestamp_ms = RIG_NOW_MS + 4000;
        assert_int_equal(produce(*state, "n", record, how), KAFKA_ERROR_INVALID_TIMESTAMP);
        record.timestamp_ms = RIG_NOW_MS - 6000;
        assert_int_equal(produce(*state, "n", record, how), KAFKA_ERROR_INVALID_TIMESTAMP);
        record.timestamp_ms = RIG_NOW_MS - 4000;
        record.value = span_of(filler, 2000); // the limit applies after compression
        assert_int_equal(produce(*state, "n", record, how),
                         how == COMPRESSION_NONE ? KAFKA_ERROR_MESSAGE_TOO_LARGE : 0);
    }
}

// Repeats the pattern, in which k is a record without a key and t one with a bad timestamp.
static const struct kafka_produce_response_partition *
produce_pattern(struct broker_rig *rig, const char *pattern, uint32_t count)
{
    struct batch header = batch_new(RIG_NOW_MS);
    struct batch_builder builder;
    struct span bytes;
    batch_builder_init(&builder, &header, rig->log.memory, SMALL_LOG_BATCH);
    for (uint32_t i = 0; i < count; i++) {
        char kind = pattern[i % strlen(pattern)];
        const struct record record = {.offset = i,
                                      .timestamp_ms = RIG_NOW_MS + (kind == 't' ? 5000 : 0),
                                      .key = span_of_string(kind == 'k' ? NULL : "")};
        assert_false(batch_builder_append(&builder, &record));
    }
    assert_false(batch_builder_finish(&builder, COMPRESSION_LZ4, rig->log.compressor,
                                      rig->log.packed, &bytes));
    return rig_produce(rig, "n", 0, bytes);
}

static void every_bad_record_of_a_batch_is_named(void **state)
{
    rig_create(*state, "n", 1, "cleanup.policy=compact;message.timestamp.after.max.ms=100");
    const struct kafka_produce_response_partition *result = produce_pattern(*state, "-k-tk", 5);
    assert_int_equal(result->error_code, KAFKA_ERROR_INVALID_TIMESTAMP);
    assert_int_equal(result->record_errors.count, 3);
    for (uint32_t i = 0; i < 3; i++) {
        const struct kafka_produce_record_error *item = &result->record_errors.items[i];
        assert_int_equal(item->batch_index, ((int[]){1, 3, 4})[i]);
        assert_true(span_has_text(item->error_message, i == 1 ? "Timestamp" : "without a key"));
    }
    result = produce_pattern(*state, "k", 10001);
    assert_int_equal(result->error_code, KAFKA_ERROR_INVALID_RECORD);
    assert_int_equal(result->record_errors.count, 10000);
    assert_true(span_has_text(result->error_message, "10001 records are invalid"));
}

static void a_malformed_record_with_a_valid_crc_is_refused(void **state)
{
    struct broker_rig *rig = *state;
    struct span batch =
        small_log_batch(&rig->log, (struct record){.value = span_of_string("v")}, COMPRESSION_NONE);
    rig->log.memory[BATCH_HEADER_SIZE] += 2; // the record's length
    store_be32(rig->log.memory + CRC_AT,
               crc32c(0, span_of(batch.data + CRC_FROM, batch.size - CRC_FROM)));
    assert_int_equal(rig_produce(rig, "t", 0, batch)->error_code, KAFKA_ERROR_INVALID_RECORD);
    assert_int_equal(rig_produce(rig, "t", 0, span_of_string(""))->error_code,
                     KAFKA_ERROR_INVALID_RECORD);
    assert_int_equal(partition_offsets(small_log_partition(&rig->log)).next, 0);
}

static void only_a_wrong_crc_is_worth_a_retry(void **state)
{
    struct broker_rig *rig = *state;
    struct span batch =
        small_log_batch(&rig->log, (struct record){.value = span_of_string("v")}, COMPRESSION_NONE);
    assert_int_equal(rig_produce(rig, "t", 0, span_of(batch.data, batch.size - 1))->error_code,
                     KAFKA_ERROR_INVALID_RECORD);
    rig->log.memory[CRC_AT] ^= 1;
    assert_int_equal(rig_produce(rig, "t", 0, batch)->error_code, KAFKA_ERROR_CORRUPT_MESSAGE);
}

static void a_transactional_batch_needs_a_transactional_id(void **state)
{
    struct broker_rig *rig = *state;
    struct batch header = batch_new(RIG_NOW_MS);
    struct batch_builder builder;
    struct span batch;
    header.attributes = BATCH_TRANSACTIONAL;
    header.producer_id = header.base_sequence = header.producer_epoch = 0;
    batch_builder_init(&builder, &header, rig->log.memory, SMALL_LOG_BATCH);
    assert_false(batch_builder_append(&builder, &(struct record){.timestamp_ms = RIG_NOW_MS}));
    assert_false(batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &batch));
    assert_int_equal(rig_produce(rig, "t", 0, batch)->error_code,
                     KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
}

static void an_error_without_a_response_is_passed_to_the_connection(void **state)
{
    struct broker_rig *rig = *state;
    const struct kafka_produce_request_partition partition = {
        .records = small_log_batch(&rig->log, (struct record){0}, COMPRESSION_ZSTD)};
    const struct kafka_produce_request_topic topic = {span_of_string("t"), {&partition, 1}};
    const struct kafka_produce_request request = {.acks = 0, .topics = {&topic, 1}};
    assert_null(rig_ask(rig, KAFKA_PRODUCE, 7, &request));
    assert_int_equal(rig->unreported, KAFKA_ERROR_NONE);
    assert_null(rig_ask(rig, KAFKA_PRODUCE, 6, &request));
    assert_int_equal(rig->unreported, KAFKA_ERROR_UNSUPPORTED_COMPRESSION_TYPE);
}

static const struct kafka_fetch_response_partition *
fetch(struct broker_rig *rig, const char *name, struct kafka_fetch_request request,
      const struct kafka_fetch_request_partition *partitions, uint32_t count)
{
    const struct kafka_fetch_request_topic topic = {.name = span_of_string(name),
                                                    .partitions = {partitions, count}};
    request.topics.items = &topic;
    request.topics.count = 1;
    const struct kafka_fetch_response *response = rig_ask(rig, KAFKA_FETCH, 12, &request);
    assert_int_equal(response->error_code, KAFKA_ERROR_NONE);
    return response->topics.items[0].partitions.items;
}

static size_t batches_of(const struct kafka_fetch_response_partition *partition)
{
    return partition->records.items[0].size / sizeof(filler);
}

static void min_bytes_waits_only_at_the_end_of_the_partition(void **state)
{
    struct broker_rig *rig = *state;
    const struct kafka_fetch_request request = {
        .max_wait_ms = WAIT_MS, .min_bytes = 500000, .max_bytes = 1 << 20};
    fill(rig, "t", 0, 60);
    for (int restarts = 0; restarts < 2; restarts++) { // from memory, then from the disk
        struct kafka_fetch_request_partition partition = {.max_bytes = 1 << 20};
        while (partition.fetch_offset < 35) {
            partition.fetch_offset += (int64_t)batches_of(fetch(rig, "t", request, &partition, 1));
            assert_int_equal(rig->waited_ms, 0);
        }
        partition.fetch_offset = 59;
        assert_int_equal(batches_of(fetch(rig, "t", request, &partition, 1)), 1);
        assert_true(rig->waited_ms >= WAIT_MS);
        rig_restart(rig);
    }
}

static void only_the_first_partition_may_exceed_a_limit(void **state)
{
    struct kafka_fetch_request_partition partitions[3] = {{.index = 0, .max_bytes = 100},
                                                          {.index = 1, .max_bytes = 100},
                                                          {.index = 2, .max_bytes = 100}};
    rig_create(*state, "n", 3, "");
    fill(*state, "n", 1, 2);
    fill(*state, "n", 2, 2);
    struct kafka_fetch_request request = {.max_bytes = 1 << 20};
    const struct kafka_fetch_response_partition *got = fetch(*state, "n", request, partitions, 3);
    assert_true(batches_of(&got[1]) == 1 && batches_of(&got[2]) == 0);
    partitions[2].max_bytes = 1 << 20;
    got = fetch(*state, "n", request, partitions, 3);
    assert_true(batches_of(&got[1]) == 1 && batches_of(&got[2]) == 2);
    request.max_bytes = 30000;
    got = fetch(*state, "n", request, partitions, 3);
    assert_true(batches_of(&got[1]) == 1 && batches_of(&got[2]) == 0);
}

static void fetch_checks_epochs_and_sessions(void **state)
{
    struct kafka_fetch_request request = {.isolation_level = 1};
    struct kafka_fetch_request_partition partition = {.current_leader_epoch = -1};
    assert_non_null(fetch(*state, "t", request, &partition, 1)->aborted_transactions.items);
    assert_int_equal(fetch(*state, "none", request, &partition, 1)->high_watermark, -1);
    partition.current_leader_epoch = 1;
    assert_int_equal(fetch(*state, "t", request, &partition, 1)->error_code,
                     KAFKA_ERROR_UNKNOWN_LEADER_EPOCH);
    request.session_id = request.session_epoch = 5;
    const struct kafka_fetch_response *response = rig_ask(*state, KAFKA_FETCH, 12, &request);
    assert_int_equal(response->error_code, KAFKA_ERROR_FETCH_SESSION_ID_NOT_FOUND);
}

// Names partition 0 `times` times.
static const struct kafka_list_offsets_response_partition *
list(struct broker_rig *rig, int16_t version, int64_t timestamp, uint32_t times)
{
    const struct kafka_list_offsets_request_partition partitions[2] = {
        {.timestamp = timestamp, .max_num_offsets = 1}, {.timestamp = timestamp}};
    const struct kafka_list_offsets_request_topic topic = {span_of_string("t"),
                                                           {partitions, times}};
    const struct kafka_list_offsets_request request = {.topics = {&topic, 1}};
    const struct kafka_list_offsets_response *response =
        rig_ask(rig, KAFKA_LIST_OFFSETS, version, &request);
    return response->topics.items[0].partitions.items;
}

static void list_offsets_finds_the_highest_timestamp(void **state)
{
    assert_int_equal(list(*state, 7, MAX_TIMESTAMP, 1)->offset, -1);
    for (int64_t i = 0; i < 50; i++) { // over several segments; 11, 28 and 45 have the highest
        const struct record record = {.timestamp_ms = 1000 + (i * 3) % 17,
                                      .value = span_of(filler, sizeof(filler))};
        assert_int_equal(produce(*state, "t", record, COMPRESSION_NONE), KAFKA_ERROR_NONE);
    }
    for (int restarts = 0; restarts < 2; restarts++) {
        const struct kafka_list_offsets_response_partition *found =
            list(*state, 7, MAX_TIMESTAMP, 1);
        assert_int_equal(found->offset, 11);
        assert_int_equal(found->timestamp, 1016);
        rig_restart(*state);
    }
    assert_int_equal(list(*state, 7, 1004, 1)->offset, 2);
    assert_int_equal(list(*state, 7, INT64_MAX, 1)->leader_epoch, -1);
    assert_int_equal(list(*state, 6, MAX_TIMESTAMP, 1)->error_code,
                     KAFKA_ERROR_UNSUPPORTED_VERSION);
    assert_int_equal(list(*state, 7, -1, 2)->error_code, KAFKA_ERROR_INVALID_REQUEST);
    assert_int_equal(list(*state, 0, -1, 1)->old_style_offsets.items[0], 50);
}

static void list_offsets_stays_above_the_log_start(void **state)
{
    static const int64_t times_ms[] = {1000, 1900, 1200, 1300};
    struct broker_rig *rig = *state;
    struct batch header = batch_new(times_ms[0]);
    struct batch_builder builder;
    struct span bytes;
    batch_builder_init(&builder, &header, rig->log.memory, SMALL_LOG_BATCH);
    for (int64_t i = 0; i < 4; i++) {
        const struct record record = {.offset = i, .timestamp_ms = times_ms[i]};
        assert_int_equal(batch_builder_append(&builder, &record), ERROR_NONE);
    }
    assert_false(batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &bytes));
    assert_int_equal(rig_produce(rig, "t", 0, bytes)->error_code, KAFKA_ERROR_NONE);
    const struct kafka_delete_records_partition partition = {0, 2}; // inside the batch
    const struct kafka_delete_records_topic topic = {span_of_string("t"), {&partition, 1}};
    const struct kafka_delete_records_request request = {.topics = {&topic, 1}};
    rig_ask(rig, KAFKA_DELETE_RECORDS, 2, &request);
    assert_int_equal(list(rig, 7, 0, 1)->offset, 2);
    assert_int_equal(list(rig, 7, 0, 1)->timestamp, 1200);
    assert_int_equal(list(rig, 7, 1500, 1)->offset, -1);
    assert_int_equal(list(rig, 7, MAX_TIMESTAMP, 1)->offset, 3);
    assert_int_equal(list(rig, 8, EARLIEST_LOCAL, 1)->offset, 2);
    assert_int_equal(list(rig, 7, EARLIEST_LOCAL, 1)->error_code, KAFKA_ERROR_UNSUPPORTED_VERSION);
    assert_int_equal(list(rig, 8, LATEST_TIERED, 1)->error_code, KAFKA_ERROR_UNSUPPORTED_VERSION);
    assert_int_equal(list(rig, 9, LATEST_TIERED, 1)->error_code, KAFKA_ERROR_NONE);
    assert_int_equal(list(rig, 9, LATEST_TIERED, 1)->offset, -1);
}

static void an_epoch_that_never_existed_has_no_end(void **state)
{
    const struct kafka_epoch_request_partition partitions[2] = {{.leader_epoch = 0},
                                                                {.leader_epoch = 3}};
    const struct kafka_epoch_request_topic topic = {span_of_string("t"), {partitions, 2}};
    const struct kafka_offset_for_leader_epoch_request request = {.topics = {&topic, 1}};
    fill(*state, "t", 0, 2);
    const struct kafka_offset_for_leader_epoch_response *response =
        rig_ask(*state, KAFKA_OFFSET_FOR_LEADER_EPOCH, 4, &request);
    assert_int_equal(response->topics.items[0].partitions.items[0].end_offset, 2);
    assert_int_equal(response->topics.items[0].partitions.items[1].end_offset, -1);
}

static void an_offset_whose_append_is_in_flight_is_in_range(void **state)
{
    struct broker_rig *rig = *state;
    struct store_append append = {.done = small_log_appended};
    struct span batch = small_log_batch(&rig->log, (struct record){0}, COMPRESSION_NONE);
    small_log_start_append(&rig->log, small_log_partition(&rig->log), batch, &append);
    const struct kafka_fetch_request_topic topic = {
        .name = span_of_string("t"), .partitions = ONE(fetch_request_partition, .fetch_offset = 1)};
    assert_int_equal(ASK(FETCH, fetch, 11, .topics = {&topic, 1})->PARTITION->error_code, 0);
}

static void restart_with_more_memory(struct broker_rig *rig)
{
    rig->log.memory_size = 64u << 20;
    rig_restart(rig);
}

static void a_cold_fetch_reads_every_partition(void **state)
{
    struct broker_rig *rig = *state;
    struct kafka_fetch_request_partition partitions[80];
    rig_create(rig, "n", COUNT_OF(partitions), "");
    for (int32_t i = 0; i < (int32_t)COUNT_OF(partitions); i++) {
        fill(rig, "n", i, 3);
        partitions[i] = (struct kafka_fetch_request_partition){
            .index = i, .fetch_offset = 2, .max_bytes = 1 << 20};
    }
    for (int32_t lacks = 0; lacks < 2; lacks++) {
        const struct kafka_fetch_request request = {
            .max_wait_ms = WAIT_MS, .min_bytes = lacks ? 1700000 : 1600000, .max_bytes = 50 << 20};
        restart_with_more_memory(rig);
        const struct kafka_fetch_response_partition *got =
            fetch(rig, "n", request, partitions, COUNT_OF(partitions));
        assert_int_equal(rig->waited_ms > 0, lacks);
        for (size_t i = 0; i < COUNT_OF(partitions); i++)
            assert_int_equal(batches_of(&got[i]), 1);
    }
}

static void a_response_fills_its_limit_and_no_more(void **state)
{
    struct broker_rig *rig = *state;
    restart_with_more_memory(rig);
    fill(rig, "t", 0, 120);
    for (int round = 0; round < 4; round++) { // each limit from memory, then from the disk
        const struct kafka_fetch_request request = {.max_bytes = round % 2 ? 1 << 20 : INT32_MAX};
        struct kafka_fetch_request_partition partition = {
            .fetch_offset = 5, .max_bytes = round % 2 ? INT32_MAX : 1 << 20};
        if (round >= 2)
            rig_restart(rig);
        for (int i = 0; i < 2; i++) {
            struct cursor cursor =
                cursor_of(fetch(rig, "t", request, &partition, 1)->records.items[0]);
            assert_in_range(cursor_left(&cursor), 31 << 15, 1 << 20);
            for (struct batch batch; batch_read(&cursor, &batch) == BATCH_OK;)
                assert_int_equal(batch.base_offset, partition.fetch_offset++);
        }
    }
}

static void every_partition_gets_its_turn(void **state)
{
    static const struct {
        int32_t partition_max, response_max;
        size_t share; // batches
    } cases[] = {{100, 1 << 20, 1}, {1 << 20, 50000, 2}, {61000, 90000, 3}};
    struct broker_rig *rig = *state;
    rig_create(rig, "n", 4, "");
    for (int32_t i = 0; i < 4; i++)
        fill(rig, "n", i, 5);
    restart_with_more_memory(rig);
    for (uint32_t k = 0; k < 4 * COUNT_OF(cases); k++) { // the client rotates its list by k
        const struct kafka_fetch_request request = {.max_bytes = cases[k / 4].response_max};
        struct kafka_fetch_request_partition partitions[4];
        uint32_t served = 0;
        for (uint32_t round = 0; round < 4; round++) {
            for (uint32_t i = 0; i < 4; i++)
                partitions[i] =
                    (struct kafka_fetch_request_partition){.index = (int32_t)((i + round * k) % 4),
                                                           .max_bytes = cases[k / 4].partition_max};
            const struct kafka_fetch_response_partition *got =
                fetch(rig, "n", request, partitions, 4);
            rig->fetch_cursor = rig->exchange.fetch_cursor;
            for (uint32_t i = 0; i < 4; i++)
                served |= (uint32_t)(batches_of(&got[i]) == cases[k / 4].share) << got[i].index;
        }
        assert_int_equal(served, 0xf);
    }
}

static void a_fetch_without_memory_pauses_briefly(void **state)
{
    struct broker_rig *rig = *state;
    const struct kafka_fetch_request request = {
        .max_wait_ms = WAIT_MS, .min_bytes = 1, .max_bytes = 1 << 20};
    const struct kafka_fetch_request_partition partition = {.max_bytes = 1 << 20};
    fill(rig, "t", 0, 1);
    rig_restart(rig);
    for (uint8_t *memory; partitions_reserve(rig->log.store->partitions, sizeof(filler), &memory);)
        ;
    assert_int_equal(batches_of(fetch(rig, "t", request, &partition, 1)), 0);
    assert_in_range(rig->waited_ms, 10, WAIT_MS / 5);
}

struct backlog {
    uint32_t partitions, value_size; // the values have up to this size, and at least half of it
    int32_t partition_max;           // bytes in a response
    uint32_t memory_mib;
    uint32_t read_percent_max; // of the bytes on the disk
};

// Returns the batches in each partition, which are about 8 MB together.
static int64_t produce_backlog(struct broker_rig *rig, const struct backlog *backlog)
{
    static const uint8_t value[SMALL_LOG_BATCH];
    uint32_t batches = 11000000 / backlog->value_size / backlog->partitions;
    rig_create(rig, "n", (int32_t)backlog->partitions, "durability=process-crash");
    for (uint32_t i = 0; i < batches * backlog->partitions; i++) {
        uint32_t size = backlog->value_size - i * 7919 % (backlog->value_size / 2);
        struct span batch = small_log_batch(
            &rig->log, (struct record){.value = span_of(value, size)}, COMPRESSION_NONE);
        assert_false(rig_produce(rig, "n", (int32_t)(i % backlog->partitions), batch)->error_code);
    }
    fill(rig, "t", 0, 1); // flushes
    return batches;
}

// Reads `batches` from each partition.
static void catch_up(struct broker_rig *rig, const struct backlog *backlog, int64_t batches)
{
    struct kafka_fetch_request_partition partitions[32];
    for (uint32_t i = 0; i < backlog->partitions; i++)
        partitions[i] = (struct kafka_fetch_request_partition){.index = (int32_t)i,
                                                               .max_bytes = backlog->partition_max};
    for (int64_t left = batches * backlog->partitions; left > 0;) {
        const struct kafka_fetch_response_partition *got =
            fetch(rig, "n", (struct kafka_fetch_request){.max_bytes = 50 << 20}, partitions,
                  backlog->partitions);
        rig->fetch_cursor = rig->exchange.fetch_cursor;
        int64_t before = left;
        for (uint32_t i = 0; i < backlog->partitions; i++) {
            struct cursor cursor = cursor_of(got[i].records.items[0]);
            for (struct batch batch; batch_read(&cursor, &batch) == BATCH_OK; left--)
                assert_int_equal(batch.base_offset, partitions[i].fetch_offset++);
            assert_int_equal(cursor_left(&cursor), 0);
        }
        assert_true(left < before);
    }
}

static void a_consumer_that_catches_up_reads_each_block_once(void **state)
{
    static const struct backlog cases[] = {
        {1, 10000, 128 << 10, 32, 102},  // reads end inside batches
        {1, 100000, 16 << 10, 32, 102},  // batches are larger than reads
        {8, 100000, 128 << 10, 32, 102}, // partitions are at the same offsets
        {8, 10000, 16 << 10, 32, 103},
        {32, 10000, 128 << 10, 4, 106}, // the memory cannot hold a read for each partition
        {16, 10000, 200 << 10, 4, 106},
    };
    for (const struct backlog *backlog = cases; backlog < cases + COUNT_OF(cases); backlog++) {
        rig_teardown(state);
        rig_setup(state);
        struct broker_rig *rig = *state;
        int64_t batches = produce_backlog(rig, backlog);
        rig->log.memory_size = (uint64_t)backlog->memory_mib << 20;
        rig_restart(rig);
        uint64_t before = rig->log.disk->read_bytes, stored = 0;
        catch_up(rig, backlog, batches);
        for (uint32_t i = 0; i < backlog->partitions; i++)
            stored += partition_offsets(
                          partitions_find(rig->log.store->partitions, span_of_string("n"), i))
                          .bytes;
        assert_in_range(rig->log.disk->read_bytes - before, stored,
                        stored * backlog->read_percent_max / 100);
        assert_int_equal(store_figures(rig->log.store)->rotten, 0);
    }
}

static void a_fetch_of_few_partitions_reads_ahead(void **state)
{
    struct broker_rig *rig = *state;
    struct kafka_fetch_request_partition partition = {.max_bytes = 64 << 10};
    fill(rig, "t", 0, 12);
    restart_with_more_memory(rig);
    uint64_t before = rig->log.disk->read_bytes;
    for (int i = 0; i < 2; i++)
        partition.fetch_offset += (int64_t)batches_of(
            fetch(rig, "t", (struct kafka_fetch_request){.max_bytes = 1 << 20}, &partition, 1));
    assert_int_equal(partition.fetch_offset, 6);
    assert_true(rig->log.disk->read_bytes - before >= 9 * sizeof(filler));
}

int main(void)
{
#define WITH_RIG(test) cmocka_unit_test_setup_teardown(test, rig_setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        WITH_RIG(an_offset_whose_append_is_in_flight_is_in_range),
        WITH_RIG(topic_settings_limit_what_is_produced),
        WITH_RIG(every_bad_record_of_a_batch_is_named),
        WITH_RIG(a_malformed_record_with_a_valid_crc_is_refused),
        WITH_RIG(only_a_wrong_crc_is_worth_a_retry),
        WITH_RIG(a_transactional_batch_needs_a_transactional_id),
        WITH_RIG(an_error_without_a_response_is_passed_to_the_connection),
        WITH_RIG(min_bytes_waits_only_at_the_end_of_the_partition),
        WITH_RIG(only_the_first_partition_may_exceed_a_limit),
        WITH_RIG(fetch_checks_epochs_and_sessions),
        WITH_RIG(list_offsets_finds_the_highest_timestamp),
        WITH_RIG(list_offsets_stays_above_the_log_start),
        WITH_RIG(an_epoch_that_never_existed_has_no_end),
        WITH_RIG(a_cold_fetch_reads_every_partition),
        WITH_RIG(a_response_fills_its_limit_and_no_more),
        WITH_RIG(every_partition_gets_its_turn),
        WITH_RIG(a_fetch_without_memory_pauses_briefly),
        WITH_RIG(a_consumer_that_catches_up_reads_each_block_once),
        WITH_RIG(a_fetch_of_few_partitions_reads_ahead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
