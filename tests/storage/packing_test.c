// A simulation of scattered deletes in a log that is full of live keys, with power failures during
// compaction. Every tombstone must be accepted, and the space must come back. A second simulation
// deletes from batches that then outgrow their segments.
//
//   SEEDS=5000 tests packing   more seeds
//   SEED=17 tests packing      one seed again
#include <string.h>

#include "storage/log/maintenance/cleaner.h"
#include "storage/record/batch_builder.h"
#include "tests/seeds.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define PARTITIONS_MAX 6U
#define KEYS_MAX       12288U // of a partition
#define KEY_SIZE       300U   // the tombstones exceed the reserve
#define VALUE_SIZE     600U
#define BATCH_MAX      130U // records: nearly half of a segment

#define TWINS      4U // equal values that fill one LZ4 block, with their keys
#define TWIN_SIZE  16072U
#define BLOCKS_MAX 14U // of a batch: nearly a segment after compression
#define RAW_SIZE   (1U << 20)

#define EXPECT(condition) expect(condition, #condition)

struct model {
    uint32_t keys;                 // the value of each key has the key as its offset
    uint64_t tombstones[KEYS_MAX]; // their offsets, or 0
};

static struct {
    struct small_log log;
    struct random random;
    struct model partitions[PARTITIONS_MAX];
    uint8_t noise[TWIN_SIZE * 8];
    bool has_twins;
    uint32_t count;
    uint64_t seed, now_ms;
} run;

static uint8_t raw[RAW_SIZE], compressed[COMPRESSED_SIZE_MAX(RAW_SIZE)];

static void expect(bool holds, const char *condition)
{
    if (!holds)
        fail_msg("SEED=%lu: %s", run.seed, condition);
}

static uint32_t below(uint32_t bound)
{
    return (uint32_t)random_below(&run.random, bound);
}

static struct partition *partition_at(uint32_t index)
{
    return partitions_find(run.log.store->partitions, span_of_string("t"), index);
}

// Leaves disk operations in flight, so that appends meet every step of a pass.
static void compact_some(uint32_t steps)
{
    struct disk *disk = run.log.disk;
    disk->left = below(run.has_twins ? 6 : 100) == 0 ? below(20) : UINT64_MAX;
    for (; steps > 0 && !disk->cut; steps--) {
        cleaner_compact(run.log.store->cleaner, ++run.now_ms, 150000);
        cleaner_erase(run.log.store->cleaner, 100 * run.now_ms);
        store_submit(run.log.store);
        for (uint32_t i = below(6); i > 0; i--)
            disk_step(disk);
    }
    if (disk->cut)
        small_log_restart(&run.log, true);
    disk->left = UINT64_MAX;
}

// After a deletion, each later LZ4 block of twins has two different values: the batch doubles.
static struct span value_of(uint32_t key)
{
    if (run.has_twins)
        return span_of(run.noise + (size_t)(key / TWINS % 8) * TWIN_SIZE, TWIN_SIZE);
    return span_of(run.noise + key * 8UL, VALUE_SIZE);
}

// Returns false if the batch is refused.
static bool produce(uint32_t index, const uint32_t *keys, uint32_t count, bool deletes)
{
    const struct batch header = batch_new(1);
    struct batch_builder builder;
    struct span bytes;
    batch_builder_init(&builder, &header, raw, RAW_SIZE);
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t key[KEY_SIZE / 4] = {keys[i]};
        const struct record record = {.offset = i,
                                      .timestamp_ms = 1,
                                      .key = span_of(key, sizeof(key)),
                                      .value = deletes ? span_of(NULL, 0) : value_of(keys[i])};
        EXPECT(!batch_builder_append(&builder, &record));
    }
    EXPECT(!batch_builder_finish(&builder,
                                 !run.has_twins && below(10) ? COMPRESSION_NONE : COMPRESSION_LZ4,
                                 run.log.compressor, compressed, &bytes));
    struct store_append append = {.done = small_log_appended};
    enum error error;
    for (uint32_t i = 0; (error = small_log_start_append(&run.log, partition_at(index), bytes,
                                                         &append)) == ERROR_FULL;
         i++) {
        EXPECT(i < 5000);
        compact_some(10);
    }
    cleaner_compact(run.log.store->cleaner, run.now_ms, 150000); // the batch is not visible yet
    small_log_settle(&run.log);
    for (uint32_t i = 0; deletes && i < count; i++)
        run.partitions[index].tombstones[keys[i]] = append.first_offset + i;
    return !error;
}

static bool add_keys(uint32_t index, uint32_t count)
{
    struct model *model = &run.partitions[index];
    uint32_t keys[BATCH_MAX];
    for (uint32_t i = 0; i < count; i++)
        keys[i] = model->keys + i;
    EXPECT(model->keys + count <= KEYS_MAX);
    if (!produce(index, keys, count, false))
        return false;
    model->keys += count;
    return true;
}

static void delete_keys(uint32_t index, uint32_t count)
{
    uint32_t keys[BATCH_MAX];
    for (uint32_t i = 0; i < count; i++)
        keys[i] = below(run.partitions[index].keys);
    EXPECT(produce(index, keys, count, true));
}

// Returns how many of the batch's records are the last of their key.
static uint32_t check_batch(const struct model *model, const struct batch *batch, bool is_compacted)
{
    struct record_reader reader;
    struct record record;
    uint32_t key, count = 0;
    EXPECT(!record_reader_init(&reader, batch, run.log.compressor, raw, RAW_SIZE));
    while (!record_next(&reader, &record)) {
        memcpy(&key, record.key.data, sizeof(key));
        EXPECT(!record.value.data ||
               (record.offset == key && span_equal(record.value, value_of(key))));
        bool is_last = (uint64_t)record.offset == MAX(model->tombstones[key], key);
        EXPECT(is_last || !is_compacted);
        count += is_last;
    }
    return count;
}

static void check_partition(uint32_t index, bool is_compacted)
{
    uint32_t count = 0;
    for (uint64_t offset = 0; offset < partition_at(index)->next_offset;) {
        struct store_read read = {.done = small_log_read_ended};
        struct batch batch;
        enum error error;
        partition_read_shared(run.log.store->partitions, partition_at(index), offset, below(300000),
                              true, &read, &error);
        small_log_settle(&run.log);
        EXPECT(read.count > 0);
        for (uint32_t i = 0; i < read.count; i++) {
            for (struct cursor cursor = cursor_of(read.pieces[i]);
                 batch_read(&cursor, &batch) == BATCH_OK;) {
                EXPECT((uint64_t)batch.base_offset >= offset);
                offset = (uint64_t)batch_next_offset(&batch);
                count += check_batch(&run.partitions[index], &batch, is_compacted);
            }
        }
        partition_read_end(&read);
    }
    EXPECT(count == run.partitions[index].keys);
}

static uint64_t read_clock(void)
{
    return run.now_ms;
}

static void open_log(uint64_t seed, uint32_t partitions_max, struct store_topic options)
{
    options.compacted = true;
    options.tombstone_ms = 86400000;
    memset(&run, 0, sizeof(run));
    run.random = random_from_seed(run.seed = seed);
    for (size_t i = 0; i < sizeof(run.noise); i++)
        run.noise[i] = (uint8_t)below(256);
    run.count = 1 + below(partitions_max);
    small_log_open(&run.log, 8U << 20, &options);
    run.log.disk->device.commit = below(2) ? DEVICE_FLUSHES : DEVICE_FORCES_UNIT_ACCESS;
    EXPECT(!small_log_put_topic(&run.log, "t", run.count, options));
}

static void simulate(uint64_t seed)
{
    open_log(seed, PARTITIONS_MAX, (struct store_topic){.name.size = 0});
    EXPECT(!small_log_put_topic(&run.log, "other", 1, small_log_forever));
    uint32_t keys = 0, size = 10 + below(BATCH_MAX - 9);
    for (uint32_t i = 0; add_keys(i % run.count, size); i++)
        keys += size;
    for (uint32_t i = 0; i < run.count; i++)
        while (add_keys(i, 10))
            ;
    for (uint32_t deleted = 0; deleted < keys / 2; deleted += size) {
        size = 1 + below(BATCH_MAX);
        delete_keys(below(run.count), size);
        compact_some(below(20));
        small_log_fill_up(&run.log);
        if (below(20) == 0)
            check_partition(below(run.count), false);
    }
    for (uint32_t i = 0; i < 400; i++, small_log_fill_up(&run.log))
        cleaner_compact(run.log.store->cleaner, run.now_ms += 100, STORE_COMPACT_STEP);
    small_log_restart(&run.log, true);
    for (uint32_t i = 0; i < run.count; i++) {
        const struct partition *partition = partition_at(i);
        check_partition(i, true);
        EXPECT((partition->segment_count - 1) * (SMALL_LOG_SEGMENT * 15UL / 16) < partition->size);
    }
    EXPECT(small_log_verify(&run.log)->rot_count == 0);
    small_log_close(&run.log);
}

static void a_full_log_accepts_scattered_tombstones(void **state)
{
    for (uint64_t i = 0; i < seeds_count(6); i++)
        simulate(seeds_first() + i);
}

static void pass_time(uint32_t rounds)
{
    for (; rounds > 0; rounds--) {
        cleaner_retain(run.log.store->cleaner, run.now_ms += 100);
        small_log_settle(&run.log);
        cleaner_compact(run.log.store->cleaner, run.now_ms, STORE_COMPACT_STEP);
        if (below(2))
            small_log_fill_up(&run.log);
        small_log_settle(&run.log);
    }
}

// The log has space, or is full of droppable segments, or stays full until after the last record.
static void simulate_growth(uint64_t seed)
{
    open_log(seed, 1, (struct store_topic){.compaction_lag_max_ms = 1000});
    run.has_twins = true;
    run.log.memory_size = 32U << 20;
    run.log.now_ms = read_clock;
    small_log_restart(&run.log, false);
    for (uint32_t keys = 50 + below(100); run.partitions[0].keys < keys;)
        EXPECT(add_keys(0, TWINS * (1 + below(BLOCKS_MAX))));
    struct store_topic other = small_log_forever;
    other.drops_oldest = seed % 3 == 1;
    bool is_full = seed % 3 == 2;
    if (is_full || other.drops_oldest)
        EXPECT(!small_log_put_topic(&run.log, "other", 1, other));
    for (uint32_t round = 0; round < 3; round++) {
        delete_keys(0, 1 + below(8));
        for (uint32_t i = 0; i < 8; i++) {
            pass_time(below(4));
            compact_some(below(8));
            small_log_settle(&run.log);
        }
        check_partition(0, false);
    }
    if (is_full) {
        pass_time(200);
        small_log_delete_topic(&run.log, span_of_string("other"));
    }
    pass_time(400);
    uint32_t free_count = run.log.store->partitions->directory.free_count;
    EXPECT(!run.log.store->cleaner->compaction.partition);
    check_partition(0, true);
    small_log_restart(&run.log, false);
    EXPECT(run.log.store->partitions->directory.free_count == free_count);
    check_partition(0, true);
    EXPECT(small_log_verify(&run.log)->rot_count == 0);
    small_log_close(&run.log);
}

static void deleted_values_leave_batches_that_grow(void **state)
{
    for (uint64_t i = 0; i < seeds_count(30); i++)
        simulate_growth(seeds_first() + i);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_log_accepts_scattered_tombstones),
        cmocka_unit_test(deleted_values_leave_batches_that_grow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
