// Compaction under power cuts: whatever it got to, each key's last record is there, nothing is
// there that was not appended, and a tombstone goes last.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes/byteorder.h"
#include "base/hash/crc32c.h"
#include "storage/log/maintenance/cleaner.h"
#include "storage/record/batch_builder.h"
#include "tests/seeds.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define DISK_SIZE    (12u << 20)
#define KEYS         150u
#define RECORDS      60000u
#define BATCH        20u
#define TOMBSTONE_MS 5000u
#define ROUNDS       30u

struct entry_sent {
    uint32_t key; // KEYS: none
    uint32_t value;
    uint32_t value_size; // 0: a tombstone
    int64_t time_ms;
};

struct history {
    struct small_log log;
    struct random random;
    uint64_t seed;
    struct entry_sent sent[RECORDS]; // by offset
    uint32_t count;
    uint64_t now_ms, erase_ms;
};

static void append_some(struct history *history, uint32_t batches)
{
    static uint8_t values[BATCH][400];
    static uint32_t keys[BATCH];
    struct record records[BATCH];
    for (uint32_t b = 0; b < batches; b++) {
        uint32_t count = 1 + (uint32_t)random_below(&history->random, BATCH);
        for (uint32_t i = 0; i < count; i++) {
            struct entry_sent *sent = &history->sent[history->count++];
            assert_true(history->count < RECORDS);
            *sent = (struct entry_sent){
                .key = (uint32_t)random_below(&history->random, KEYS + 1),
                .value = history->count,
                .time_ms = (int64_t)(history->now_ms + i),
            };
            if (random_below(&history->random, 6) > 0 || sent->key == KEYS)
                sent->value_size = 4 + (uint32_t)random_below(&history->random, 396);
            keys[i] = sent->key;
            memset(values[i], (int)history->count, sizeof(values[i]));
            memcpy(values[i], &sent->value, 4);
            records[i] = (struct record){.timestamp_ms = sent->time_ms};
            if (sent->key < KEYS)
                records[i].key = span_of(&keys[i], 4);
            if (sent->value_size > 0)
                records[i].value = span_of(values[i], sent->value_size);
        }
        enum compression compression =
            (enum compression)random_below(&history->random, COMPRESSION_COUNT);
        assert_int_equal(small_log_append(&history->log, records, count, compression),
                         history->count - count);
    }
}

static void check_record(const struct history *history, const struct record *record)
{
    const struct entry_sent *sent = &history->sent[record->offset];
    uint32_t key = KEYS, value = 0;
    if (record->key.data)
        memcpy(&key, record->key.data, 4);
    if (record->value.data)
        memcpy(&value, record->value.data, 4);
    if (key != sent->key || record->value.size != sent->value_size ||
        (sent->value_size > 0 && value != sent->value) || record->timestamp_ms != sent->time_ms)
        fail_msg("seed %lu: offset %ld is not as it was", history->seed, record->offset);
}

// Reads all, and marks which offsets are there.
static void read_all(struct history *history, bool *there)
{
    static uint8_t room[SMALL_LOG_BATCH];
    struct store_offsets offsets = partition_offsets(small_log_partition(&history->log));
    assert_int_equal(offsets.next, history->count);
    for (uint64_t offset = offsets.first; offset < offsets.next;) {
        struct store_read read;
        small_log_read(&history->log, offset, 50000, &read);
        if (read.count == 0)
            break;
        for (uint32_t i = 0; i < read.count; i++) {
            struct cursor cursor = cursor_of(read.pieces[i]);
            struct batch batch;
            while (batch_read(&cursor, &batch) == BATCH_OK) {
                struct record_reader reader;
                struct record record;
                assert_true((uint64_t)batch_next_offset(&batch) > offset);
                offset = (uint64_t)batch_next_offset(&batch);
                assert_int_equal(record_reader_init(&reader, &batch, history->log.compressor, room,
                                                    sizeof(room)),
                                 ERROR_NONE);
                while (!record_next(&reader, &record)) {
                    check_record(history, &record);
                    there[record.offset] = true;
                }
            }
        }
        partition_read_end(&read);
    }
}

static void forget_before(struct history *history, uint64_t offset)
{
    struct small_log *log = &history->log;
    struct store_waiter waiter = {.done = small_log_changed};
    assert_int_equal(
        partition_forget_before(log->store->partitions, small_log_partition(log), offset, &waiter),
        ERROR_NONE);
    small_log_settle(log);
    assert_int_equal(partition_offsets(small_log_partition(log)).first, offset);
}

static uint32_t check_all(struct history *history)
{
    uint64_t first = partition_offsets(small_log_partition(&history->log)).first;
    bool *there = calloc(RECORDS, sizeof(*there));
    bool last_seen[KEYS] = {false}, last_gone[KEYS] = {false};
    uint32_t count = 0;
    read_all(history, there);
    const struct store_verification *found = small_log_verify(&history->log);
    if (found->rot_count > 0)
        fail_msg("seed %lu: %lu to %lu are said to be lost", history->seed,
                 found->rots[0].first_offset, found->rots[0].next_offset);
    for (uint32_t i = history->count; i-- > 0;) {
        const struct entry_sent *sent = &history->sent[i];
        count += there[i];
        bool is_last = sent->key == KEYS || !last_seen[sent->key];
        bool may_go =
            sent->value_size == 0 && history->now_ms >= (uint64_t)sent->time_ms + TOMBSTONE_MS;
        if (is_last && !there[i] && !may_go && i >= first)
            fail_msg("seed %lu: the last of key %u, at %u, is gone", history->seed, sent->key, i);
        if (sent->key == KEYS)
            continue;
        if (there[i] && last_gone[sent->key])
            fail_msg("seed %lu: key %u is there again, at %u", history->seed, sent->key, i);
        last_gone[sent->key] |= is_last && !there[i];
        last_seen[sent->key] = true;
    }
    free(there);
    return count;
}

// Now and then the power is cut, anywhere.
static void compact_some(struct history *history)
{
    struct small_log *log = &history->log;
    if (random_below(&history->random, 2) == 0)
        log->disk->left = random_below(&history->random, 120);
    for (uint32_t i = 0; i < 200 && !log->disk->cut; i++) {
        cleaner_compact(log->store->cleaner, history->now_ms, 60000);
        cleaner_erase(log->store->cleaner, history->erase_ms += 500);
        journal_seal(log->store->journal);
        for (uint64_t steps = random_below(&history->random, 4); steps > 0; steps--)
            disk_step(log->disk);
    }
    if (log->disk->cut)
        small_log_restart(log, true);
    log->disk->left = UINT64_MAX;
    small_log_settle(log);
}

static void compact_all(struct history *history)
{
    for (uint32_t i = 0; i < 2000; i++) {
        cleaner_compact(history->log.store->cleaner, history->now_ms, 60000);
        small_log_settle(&history->log);
    }
}

static const struct store_topic options = {.retention_ms = UINT64_MAX,
                                           .retention_bytes = UINT64_MAX,
                                           .compacted = true,
                                           .tombstone_ms = TOMBSTONE_MS};

static void run_seed(struct history *history, uint64_t seed)
{
    *history = (struct history){.seed = seed, .random = random_from_seed(seed), .now_ms = 1000000};
    struct store_topic topic = options;
    if (seed % 3 == 0)
        topic.compaction_lag_max_ms = 2000; // segments roll early, also to an empty one
    small_log_open(&history->log, DISK_SIZE, &topic);
    if (seed % 2 == 0)
        history->log.disk->device.commit = DEVICE_FORCES_UNIT_ACCESS;
    for (uint32_t round = 0; round < ROUNDS; round++) {
        append_some(history, (uint32_t)random_below(&history->random, 150));
        if (topic.compaction_lag_max_ms > 0) {
            history->now_ms += 1000 * random_below(&history->random, 2);
            cleaner_retain(history->log.store->cleaner, history->now_ms);
        }
        compact_some(history);
        if (random_below(&history->random, 8) == 0) {
            struct store_offsets offsets = partition_offsets(small_log_partition(&history->log));
            forget_before(history, offsets.first + random_below(&history->random,
                                                                offsets.next - offsets.first + 1));
        }
        check_all(history);
        history->now_ms += 1000;
    }
    compact_all(history);
    uint32_t left = check_all(history);
    assert_true(left < history->count / 2);
    assert_true(small_log_partition(&history->log)->segment_count < 20);
    small_log_close(&history->log);
}

static void each_keys_last_record_stays(void **state)
{
    struct history *history = malloc(sizeof(*history));
    for (uint64_t seed = seeds_first(); seed < seeds_first() + seeds_count(20); seed++)
        run_seed(history, seed);
    free(history);
}

// Where an administrator deletes records, the log begins within a segment.
static void what_begins_within_a_segment_is_compacted(void **state)
{
    struct history *history = malloc(sizeof(*history));
    *history = (struct history){.random = random_from_seed(1), .now_ms = 1000000};
    small_log_open(&history->log, DISK_SIZE, &options);
    const struct partition *partition = small_log_partition(&history->log);
    const struct segment *segments = history->log.store->partitions->directory.segments;
    while (partition->segment_count < 8)
        append_some(history, 10);
    forget_before(history, segments[partition_segment(partition, 2)].first_offset + 5);
    uint64_t first = partition->first_offset;
    cleaner_retain(history->log.store->cleaner, history->now_ms);
    small_log_settle(&history->log);
    assert_int_equal(partition->segment_count, 6);
    assert_int_equal(partition->first_offset, first);
    compact_all(history);
    check_all(history);
    assert_true(partition->segment_count < 4);
    forget_before(history, partition->next_offset);
    compact_all(history);
    small_log_restart(&history->log, true);
    assert_int_equal(partition_offsets(small_log_partition(&history->log)).first, history->count);
    small_log_close(&history->log);
    free(history);
}

static void append_one(struct history *history, uint32_t key, uint32_t value_size)
{
    static uint8_t value[SMALL_LOG_SEGMENT / 3];
    struct entry_sent *sent = &history->sent[history->count++];
    *sent = (struct entry_sent){.key = key,
                                .value = history->count,
                                .value_size = value_size,
                                .time_ms = (int64_t)history->now_ms};
    memcpy(value, &sent->value, 4);
    struct record record = {.timestamp_ms = sent->time_ms,
                            .key = span_of(&key, 4),
                            .value = span_of(value, value_size)};
    small_log_append(&history->log, &record, 1, COMPRESSION_NONE);
}

// The journal still has a small batch of what was in a segment before.
static void what_compaction_wrote_is_not_overwritten(void **state)
{
    struct history *history = malloc(sizeof(*history));
    for (uint32_t rounds = 1; rounds < 30; rounds++) {
        *history = (struct history){.random = random_from_seed(1), .now_ms = 1000000};
        small_log_open(&history->log, 4u << 20, &options);
        for (uint32_t i = 0; i < rounds; i++) {
            append_one(history, i % KEYS, 100);
            for (uint32_t k = 0; k < 3; k++)
                append_one(history, k, SMALL_LOG_SEGMENT / 3 - 2000);
            for (uint32_t k = 0; k < 10; k++) {
                cleaner_compact(history->log.store->cleaner, history->now_ms, 300000);
                small_log_settle(&history->log);
            }
        }
        small_log_restart(&history->log, false);
        check_all(history);
        small_log_close(&history->log);
    }
    free(history);
}

// A batch that says that it is compressed, and is not.
static void append_broken(struct small_log *log)
{
    static uint8_t bytes[20000];
    store_be32(bytes + 8, sizeof(bytes) - 12); // its length
    store_be32(bytes + 57, 1);                 // of one record
    memset(bytes + 43, 0xff, 14);              // by no idempotent producer
    bytes[16] = 2;
    bytes[22] = COMPRESSION_GZIP;
    store_be32(bytes + 17, crc32c(0, span_of(bytes + 21, sizeof(bytes) - 21)));
    small_log_append_batch(log, span_of(bytes, sizeof(bytes)));
}

static uint32_t pages_in_use(const struct small_log *log)
{
    const struct arena *arena = &log->store->partitions->arena;
    uint32_t pages = 0;
    for (uint32_t i = 0; i < arena->pages; i++)
        pages += arena->extents[i].uses > 0 ? arena->extents[i].pages : 0;
    return pages;
}

static void what_cannot_be_decompressed_keeps_no_memory(void **state)
{
    struct history *history = calloc(1, sizeof(*history));
    struct small_log *log = &history->log;
    small_log_open(log, DISK_SIZE, &options);
    while (small_log_partition(log)->segment_count < 4)
        append_broken(log);
    uint32_t before = pages_in_use(log);
    compact_all(history);
    assert_int_equal(pages_in_use(log), before);
    small_log_close(log);
    free(history);
}

// However much memory the log has, and whatever a batch says of itself.
static void records_are_decompressed_within_what_the_compressions_take(void **state)
{
    const struct partitions partitions = {.arena.pages = UINT32_MAX};
    assert_true(largest_region(&partitions) <= COMPRESSION_BYTES_MAX);
    assert_true(largest_region(&partitions) <= BATCH_BUILDER_SIZE_MAX);
}

// All others wait meanwhile.
static void what_gets_large_when_it_is_decompressed_takes_several_calls(void **state)
{
    static const uint8_t zeros[100000];
    const uint32_t budget = 2 * sizeof(zeros);
    struct small_log log;
    small_log_open(&log, DISK_SIZE, &options);
    assert_false(cleaner_compact(log.store->cleaner, 1, budget));
    while (small_log_partition(&log)->segment_count < 2) {
        struct record record = {.key = span_of("k", 1), .value = span_of(zeros, sizeof(zeros))};
        small_log_append(&log, &record, 1, COMPRESSION_ZSTD);
    }
    for (uint64_t offset = 0; offset < 20; offset = log.store->cleaner->compaction.offset) {
        assert_true(cleaner_compact(log.store->cleaner, 1, budget)); // and is asked again soon
        small_log_settle(&log);
        assert_in_range(log.store->cleaner->compaction.offset, offset + 1, offset + 2);
    }
    small_log_close(&log);
}

// Offsets are missing between two segments where the journal has lost the end of the first. With
// few keys, a merge goes across the gap; with many, one begins there.
static void compaction_gets_over_a_gap(void **state)
{
    struct history *history = malloc(sizeof(*history));
    struct small_log *log = &history->log;
    alarm(60); // or it would never end
    for (uint32_t keys = 3; keys <= 9; keys += 6) {
        *history = (struct history){.now_ms = 1000000};
        small_log_open(log, DISK_SIZE, &options);
        for (uint32_t i = 0; i < 13; i++) {
            const struct superblock *layout = &log->store->journal->layout;
            uint64_t frame = log->store->journal->position % layout->journal_size;
            append_one(history, i < 2 ? KEYS - 1 - i : i % keys, 80000);
            if (i == 2)
                disk_rot(log->disk, journal_offset(layout) + frame + 100);
        }
        small_log_restart(log, true);
        compact_all(history);
        assert_false(cleaner_compact(log->store->cleaner, history->now_ms, 60000));
        bool there[13] = {false};
        read_all(history, there);
        for (uint32_t i = 0; i < 13; i++)
            assert_int_equal(there[i], i < 2 || i + keys >= 12);
        small_log_close(log);
    }
    alarm(0);
    free(history);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_keys_last_record_stays),
        cmocka_unit_test(what_begins_within_a_segment_is_compacted),
        cmocka_unit_test(what_compaction_wrote_is_not_overwritten),
        cmocka_unit_test(what_cannot_be_decompressed_keeps_no_memory),
        cmocka_unit_test(records_are_decompressed_within_what_the_compressions_take),
        cmocka_unit_test(what_gets_large_when_it_is_decompressed_takes_several_calls),
        cmocka_unit_test(compaction_gets_over_a_gap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
