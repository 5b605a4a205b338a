// The whole log on a disk that loses its power. Runs are made of steps by chance, from seeds; what
// was acknowledged must be there after each cut, unchanged and in order, and nothing else but what
// was under way.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/hash/crc32c.h"
#include "base/log.h"
#include "storage/log/partitions/producers.h"
#include "storage/log/store.h"
#include "storage/record/batch_builder.h"
#include "tests/seeds.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define DISK_SIZE    (24u << 20)
#define MEMORY       (6u << 20)
#define JOURNAL_SIZE (512u << 10)
#define SEGMENT_SIZE (256u << 10)
#define PARTITIONS   5u
#define UNDER_WAY    64u
#define BATCH_MAX    (SEGMENT_SIZE - 4096u)
#define RETENTION    (2u << 20)
#define STEPS        4000u
// The journal, the snapshots and the first segments.
#define ROT_FROM (2u * DEVICE_BLOCK)
#define ROT_SIZE (3u << 20)

static const struct span topic_name = {(const uint8_t *)"t", 1};
static const struct span durable_name = {(const uint8_t *)"d", 1};
static uint8_t noise[2 * BATCH_MAX]; // values are slices of it

enum scenario {
    POWER_CUTS,
    ROT, // something may be lost, if that is told
    // The topic only survives process crashes, and its flushes are slow. The disk is so small that
    // segments are reused during one flush. Row 0 is another topic, which survives power cuts.
    SLOW_FLUSHES,
};

struct sent {
    uint64_t first_offset, next_offset;
    uint32_t size, sum;
    int32_t sequence;
    uint64_t time_ms; // of all its records
    bool acknowledged;
};

// What a partition should hold. It has one producer, an idempotent one, which sends its last
// batches again after a restart.
struct row {
    struct sent *batches;
    uint32_t count, room;
    int32_t sequence; // of its next batch
    struct {
        uint8_t *bytes; // owned
        uint32_t size;
    } last[PRODUCER_BATCHES]; // the newest last
};

struct sending {
    struct store_append append; // first
    struct run *run;
    uint32_t row, number;
    bool used;
};

struct run {
    uint64_t seed;
    struct random random;
    struct disk *disk;
    struct store *store;
    struct row rows[PARTITIONS];
    struct sending sending[UNDER_WAY];
    struct store_waiter creating;
    bool created;
    uint8_t *batch; // BATCH_MAX bytes
    uint64_t acknowledged, cuts, lost, now_ms;
    bool rots, is_relaxed; // ROT; SLOW_FLUSHES
    bool loses_unflushed;  // the last restart did
    bool has_warned;       // an attempt at that restart did, before a power cut ended it
};

static uint32_t sum_of(struct span batch)
{
    return crc32c(0, span_of(batch.data + 21, batch.size - 21));
}

static struct partition *partition_of(const struct run *run, uint32_t row)
{
    return partitions_find(run->store->partitions,
                           run->is_relaxed && row == 0 ? durable_name : topic_name, row);
}

// Now and then the power is cut while the log is being opened.
static void open_store(struct run *run)
{
    struct store_options options = {
        .memory = MEMORY, .journal_size = JOURNAL_SIZE, .segment_size = SEGMENT_SIZE};
    char why[ERRBUF_SIZE] = "";
    if (random_below(&run->random, 4) == 0)
        run->disk->left = random_below(&run->random, 60);
    int warnings = memfd_create("warnings", 0);
    assert_true(warnings >= 0);
    log_configure(LOG_WARNING, false, warnings);
    run->has_warned = false;
    while (store_open(&run->disk->device, &options, &run->store, why)) {
        if (!run->disk->cut)
            fail_msg("seed %lu: %s", run->seed, why);
        disk_restart(run->disk, true);
        run->loses_unflushed = true;
        run->has_warned = lseek(warnings, 0, SEEK_CUR) > 0;
    }
    log_configure(LOG_WARNING, false, STDERR_FILENO);
    close(warnings);
    run->disk->left = UINT64_MAX;
}

static void topic_created(struct store_waiter *waiter, enum error error)
{
    struct run *run = (struct run *)((uint8_t *)waiter - offsetof(struct run, creating));
    run->created = !error;
}

static void create_topic(struct run *run, struct span name, uint32_t partitions,
                         enum store_durability durability)
{
    struct store_topic options = {.name = name,
                                  .partitions = partitions,
                                  .durability = durability,
                                  .retention_ms = UINT64_MAX,
                                  .retention_bytes = run->is_relaxed ? 1 : RETENTION};
    run->created = false;
    run->creating.done = topic_created;
    assert_int_equal(store_create_topic(run->store, &options, &run->creating), ERROR_NONE);
    store_submit(run->store);
    while (!run->created)
        assert_true(disk_step(run->disk));
}

static void acknowledged(struct store_append *append, enum error error)
{
    struct sending *sending = (struct sending *)append;
    sending->used = false;
    if (error)
        return;
    sending->run->rows[sending->row].batches[sending->number].acknowledged = true;
    sending->run->acknowledged++;
}

static struct span make_batch(struct run *run, struct row *row, uint32_t size)
{
    const uint8_t *value = noise + random_below(&run->random, BATCH_MAX);
    struct batch_builder builder;
    struct batch header = batch_new(1);
    header.producer_id = run->rots || run->is_relaxed ? -1 : row - run->rows;
    header.producer_epoch = 0;
    header.base_sequence = row->sequence;
    batch_builder_init(&builder, &header, run->batch, BATCH_MAX);
    struct span batch;
    int64_t time_ms = (int64_t)(run->now_ms + random_below(&run->random, 20000));
    struct record record = {.timestamp_ms = time_ms, .value = span_of(value, size)};
    uint32_t records = 1 + (uint32_t)random_below(&run->random, 3);
    row->sequence += (int32_t)records;
    for (uint32_t i = 0; i < records; i++) {
        record.offset = i;
        assert_int_equal(batch_builder_append(&builder, &record), ERROR_NONE);
        record.value.size = 0;
    }
    assert_int_equal(batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &batch),
                     ERROR_NONE);
    return batch;
}

static struct sending *free_sending(struct run *run)
{
    for (uint32_t i = 0; i < UNDER_WAY; i++)
        if (!run->sending[i].used)
            return &run->sending[i];
    return NULL;
}

static struct sent *sent_before(struct row *row, int32_t sequence)
{
    for (uint32_t i = row->count; i-- > 0;)
        if (row->batches[i].sequence == sequence)
            return &row->batches[i];
    return NULL;
}

// False: there is no room just now.
static bool send_batch(struct run *run, uint32_t row, struct span bytes)
{
    struct sending *sending = free_sending(run);
    struct cursor cursor = cursor_of(bytes);
    struct row *kept = &run->rows[row];
    struct batch batch;
    assert_int_equal(batch_read_produced(&cursor, &batch), BATCH_OK);
    sending->append.done = acknowledged;
    enum error error = store_append(run->store, partition_of(run, row), &batch, &sending->append);
    if (error == ERROR_FULL || error == ERROR_NO_SPACE)
        return false;
    assert_int_equal(error, ERROR_NONE);
    struct sent *before = sent_before(kept, batch.base_sequence);
    if (before)
        assert_int_equal(sending->append.first_offset, before->first_offset);
    if (!before && kept->count == kept->room) {
        kept->room = kept->room ? 2 * kept->room : 64;
        kept->batches = realloc(kept->batches, kept->room * sizeof(*kept->batches));
    }
    sending->run = run;
    sending->row = row;
    sending->number = before ? (uint32_t)(before - kept->batches) : kept->count++;
    sending->used = true;
    kept->batches[sending->number] = (struct sent){
        .first_offset = sending->append.first_offset,
        .next_offset = sending->append.first_offset + (uint32_t)batch.last_offset_delta + 1,
        .size = (uint32_t)bytes.size,
        .sum = sum_of(bytes),
        .sequence = batch.base_sequence,
        .time_ms = (uint64_t)batch.max_timestamp_ms,
        .acknowledged = before && before->acknowledged,
    };
    return true;
}

static uint32_t under_way(const struct run *run, uint32_t row)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < UNDER_WAY; i++)
        count += run->sending[i].used && run->sending[i].row == row;
    return count;
}

static void append(struct run *run)
{
    uint32_t small = run->seed % 2 ? 2000 : 12000; // larger frames are in flight together
    uint32_t large =
        random_below(&run->random, run->is_relaxed ? 2 : 8) == 0 ? BATCH_MAX - 200 : small;
    uint32_t number = (uint32_t)random_below(&run->random, PARTITIONS);
    if (under_way(run, number) == PRODUCER_BATCHES)
        return;
    if (run->is_relaxed && number == 0 && random_below(&run->random, 16) > 0)
        return; // its commits would leave little to the background flush
    struct row *row = &run->rows[number];
    int32_t sequence = row->sequence;
    struct span bytes = make_batch(run, row, (uint32_t)random_below(&run->random, large));
    if (!send_batch(run, number, bytes)) {
        row->sequence = sequence;
        return;
    }
    free(row->last[0].bytes);
    memmove(row->last, row->last + 1, (PRODUCER_BATCHES - 1) * sizeof(row->last[0]));
    row->last[PRODUCER_BATCHES - 1].bytes = memcpy(malloc(bytes.size), bytes.data, bytes.size);
    row->last[PRODUCER_BATCHES - 1].size = (uint32_t)bytes.size;
}

// Nobody was told, or the answer was lost: the producer cannot know.
static void send_again(struct run *run, uint32_t row)
{
    for (uint32_t i = 0; i < PRODUCER_BATCHES; i++) {
        struct span bytes = span_of(run->rows[row].last[i].bytes, run->rows[row].last[i].size);
        while (bytes.size > 0 && !(free_sending(run) && send_batch(run, row, bytes))) {
            store_submit(run->store);
            if (!disk_step(run->disk)) // the log is full
                cleaner_retain(run->store->cleaner, run->now_ms);
        }
    }
}

// Reads once, and compares with what was sent. Returns the offset behind it.
static uint64_t read_once(struct run *run, uint32_t row, uint64_t offset, bool *found)
{
    struct store_read read = {.done = small_log_read_ended};
    enum error error;
    uint32_t size = (uint32_t)random_below(&run->random, 2 * SEGMENT_SIZE);
    if (!partition_read(run->store->partitions, partition_of(run, row), offset, size, &read,
                        &error))
        while (read.under_way)
            assert_true(disk_step(run->disk));
    assert_int_equal(error, ERROR_NONE);
    struct row *kept = &run->rows[row];
    uint32_t number = 0;
    while (number < kept->count && kept->batches[number].next_offset <= offset)
        number++;
    for (uint32_t i = 0; i < read.count; i++) {
        struct cursor cursor = cursor_of(read.pieces[i]);
        struct batch batch;
        while (batch_read(&cursor, &batch) == BATCH_OK) {
            while (number < kept->count &&
                   kept->batches[number].first_offset < (uint64_t)batch.base_offset)
                number++;
            const struct sent *sent = &kept->batches[number];
            if (number == kept->count || sent->first_offset != (uint64_t)batch.base_offset ||
                sent->size != batch.bytes.size || sent->sum != sum_of(batch.bytes))
                fail_msg("seed %lu, after %lu cuts: partition %u has something else at %lu",
                         run->seed, run->cuts, row, (uint64_t)batch.base_offset);
            found[number++] = true;
            offset = (uint64_t)batch_next_offset(&batch);
        }
        assert_int_equal(cursor_left(&cursor), 0);
    }
    offset = read.count > 0 ? offset : UINT64_MAX;
    partition_read_end(&read);
    return offset;
}

static void read_somewhere(struct run *run)
{
    uint32_t row = (uint32_t)random_below(&run->random, PARTITIONS);
    struct store_offsets offsets = partition_offsets(partition_of(run, row));
    bool *found = calloc(run->rows[row].count + 1, sizeof(*found));
    if (offsets.next > offsets.first)
        read_once(run, row,
                  offsets.first + random_below(&run->random, offsets.next - offsets.first), found);
    free(found);
}

// Of the last group nobody knows whether it was acknowledged: that it is incomplete is told.
// A start that was interrupted may have logged and erased it.
static bool is_told(const struct run *run)
{
    const struct store_figures *figures = store_figures(run->store);
    return figures->journal_rotten + figures->rotten + figures->unfinished > 0 || run->has_warned;
}

// Reads all of a partition. What was acknowledged must be there; what is not there is forgotten.
static void check_all(struct run *run, uint32_t row)
{
    struct row *kept = &run->rows[row];
    struct store_offsets offsets = partition_offsets(partition_of(run, row));
    bool *found = calloc(kept->count + 1, sizeof(*found));
    for (uint64_t offset = offsets.first; offset < offsets.next;)
        offset = read_once(run, row, offset, found);
    uint32_t left = 0;
    bool may_lose_tail = run->is_relaxed && row > 0 && run->loses_unflushed;
    for (uint32_t i = 0; i < kept->count; i++) {
        struct sent *sent = &kept->batches[i];
        if (sent->next_offset <= offsets.first)
            continue; // nobody keeps it
        bool lost = sent->acknowledged && !found[i];
        bool is_lost_tail = may_lose_tail && sent->first_offset >= offsets.next;
        if (lost && !is_lost_tail && !(run->rots && is_told(run)))
            fail_msg("seed %lu, after %lu cuts: partition %u lost what was acknowledged at %lu",
                     run->seed, run->cuts, row, sent->first_offset);
        run->lost += lost;
        sent->acknowledged = true;
        if (found[i])
            kept->batches[left++] = *sent;
    }
    kept->count = left;
    free(found);
}

// After check_all(): what is kept is what is there.
static void find_some_time(struct run *run, uint32_t row)
{
    const struct row *kept = &run->rows[row];
    uint64_t time_ms = random_below(&run->random, run->now_ms + 20000), expected = UINT64_MAX;
    struct store_find find =
        small_log_find_time(run->store, run->disk, partition_of(run, row), time_ms);
    for (uint32_t i = kept->count; i-- > 0;)
        if (kept->batches[i].time_ms >= time_ms)
            expected = kept->batches[i].first_offset;
    if (find.offset != expected)
        fail_msg("seed %lu, after %lu cuts: partition %u has time %lu at %ld, not at %ld",
                 run->seed, run->cuts, row, time_ms, (int64_t)expected, (int64_t)find.offset);
}

// What was never acknowledged is no loss.
static void verify(struct run *run)
{
    const struct store_verification *found;
    assert_int_equal(cleaner_verify(run->store->cleaner, topic_name), ERROR_NONE);
    while (!(found = cleaner_verification(run->store->cleaner))->done) {
        store_submit(run->store);
        assert_true(disk_step(run->disk));
    }
    if (found->rot_count > 0)
        fail_msg("seed %lu, after %lu cuts: %lu to %lu of partition %u are said to be lost",
                 run->seed, run->cuts, found->rots[0].first_offset, found->rots[0].next_offset,
                 found->rots[0].partition);
}

static void restart(struct run *run)
{
    if (++run->cuts % 3 == 0)
        store_stop(run->store);
    bool power_cut = random_below(&run->random, 4) > (run->is_relaxed ? 1 : 0);
    run->loses_unflushed = power_cut && run->cuts % 3 != 0;
    disk_restart(run->disk, power_cut);
    if (run->rots)
        disk_rot(run->disk, ROT_FROM + random_below(&run->random, ROT_SIZE));
    store_close(run->store);
    memset(run->sending, 0, sizeof(run->sending));
    open_store(run);
    if (!run->rots && store_figures(run->store)->journal_rotten > 0)
        fail_msg("seed %lu, after %lu cuts: a torn write is taken for corruption", run->seed,
                 run->cuts);
    if (!run->rots)
        verify(run);
    for (uint32_t row = 0; row < PARTITIONS; row++) {
        check_all(run, row);
        for (uint32_t i = 0; i < 10; i++)
            find_some_time(run, row);
        if (!run->rots && !run->is_relaxed)
            send_again(run, row);
    }
}

static void steps_by_chance(struct run *run)
{
    uint64_t what = random_below(&run->random, 100);
    if (what < 40)
        append(run);
    else if (what < 60)
        store_submit(run->store);
    else if (what < 94 && run->is_relaxed)
        while (disk_step_except_flushes(run->disk) && random_below(&run->random, 4) > 0)
            ;
    else if (what < 95)
        disk_step(run->disk);
    else if (run->is_relaxed)
        cleaner_retain(run->store->cleaner, run->now_ms += 6000);
    else if (what < 99)
        read_somewhere(run);
    else
        cleaner_retain(run->store->cleaner, run->now_ms += 6000);
    if (!run->rots && !run->is_relaxed && what == 95)
        verify(run);
    if (random_below(&run->random, STEPS / (run->is_relaxed ? 16 : 4)) == 0)
        restart(run);
}

static struct run run_seed(uint64_t seed, enum scenario scenario)
{
    struct run run = {.seed = seed,
                      .random = random_from_seed(seed),
                      .batch = malloc(BATCH_MAX),
                      .rots = scenario == ROT,
                      .is_relaxed = scenario == SLOW_FLUSHES};
    run.disk = disk_create(run.is_relaxed ? DISK_SIZE / 4 : DISK_SIZE, seed);
    run.disk->is_unedited = !run.rots;
    if (seed % 7 >= 4)
        run.disk->device.commit = DEVICE_FORCES_UNIT_ACCESS;
    open_store(&run);
    create_topic(&run, topic_name, PARTITIONS,
                 run.is_relaxed ? STORE_PROCESS_CRASH : STORE_POWER_CUT);
    if (run.is_relaxed)
        create_topic(&run, durable_name, 1, STORE_POWER_CUT);
    for (uint32_t i = 0; i < STEPS; i++)
        steps_by_chance(&run);
    restart(&run);
    disk_restart(run.disk, true);
    store_close(run.store);
    disk_destroy(run.disk);
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        free(run.rows[i].batches);
        for (uint32_t k = 0; k < PRODUCER_BATCHES; k++)
            free(run.rows[i].last[k].bytes);
    }
    free(run.batch);
    return run;
}

static struct run run_seeds(enum scenario scenario)
{
    struct run sum = {.acknowledged = 0};
    uint64_t first = seeds_first(), count = seeds_count(24);
    for (uint64_t seed = first; seed < first + count; seed += TEST_SHARE) {
        struct run run = run_seed(seed, scenario);
        sum.acknowledged += run.acknowledged;
        sum.lost += run.lost;
    }
    return sum;
}

static void nothing_acknowledged_is_lost(void **state)
{
    assert_true(run_seeds(POWER_CUTS).acknowledged > 500 / TEST_SHARE);
}

static void what_rots_is_told_and_the_rest_is_kept(void **state)
{
    struct run sum = run_seeds(ROT);
    assert_true(sum.lost > 0 && sum.lost < sum.acknowledged / 20);
}

static void slow_flushes_lose_only_a_tail_and_only_in_a_power_cut(void **state)
{
    struct run sum = run_seeds(SLOW_FLUSHES);
    assert_true(sum.lost > 0 && sum.lost < sum.acknowledged / 4);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_acknowledged_is_lost),
        cmocka_unit_test(slow_flushes_lose_only_a_tail_and_only_in_a_power_cut),
        cmocka_unit_test(what_rots_is_told_and_the_rest_is_kept),
    };
    struct random random = random_from_seed(0);
    for (size_t i = 0; i < sizeof(noise); i++)
        noise[i] = (uint8_t)random_next(&random);
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
