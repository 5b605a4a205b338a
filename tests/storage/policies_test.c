// A simulation of random mixes of topic policies in a log that fills, with holds and power
// failures. It checks progress: limits in time hold, and a write is refused only if nothing may be
// freed.
//
//   SEEDS=5000 tests policies   more seeds
//   SEED=17 tests policies      one seed again
#include "storage/log/maintenance/cleaner.h"
#include "tests/seeds.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define TOPICS  6U
#define SECONDS 70U
#define LARGE   80000U // bytes: three such values fill a segment
#define SLACK_S 3U     // for the steps of the maintenance
#define NEVER   UINT64_MAX

#define EXPECT(condition) expect(condition, #condition)

struct model {
    char name[2];
    struct store_topic options;
    uint32_t rate;             // large records per second
    uint32_t keys;             // that they update
    uint64_t ends[SECONDS];    // the next offset after each second
    uint64_t secrets[SECONDS]; // the end offset of the value that was deleted in each second, or 0
    uint64_t secret;           // the same for the value that is deleted next
    uint64_t held;             // an offset, or NEVER
    uint32_t since;            // the second of the last hold or restart
};

static struct {
    struct small_log log;
    struct random random;
    struct model topics[TOPICS];
    uint64_t seed, refusals, erasures, dropped;
    uint32_t second;
} run;

static void expect(bool holds, const char *condition)
{
    if (!holds)
        fail_msg("SEED=%lu, second %u: %s", run.seed, run.second, condition);
}

static uint32_t below(uint32_t bound)
{
    return (uint32_t)random_below(&run.random, bound);
}

static uint64_t now_ms(void)
{
    return (1000 + (uint64_t)run.second) * 1000;
}

static struct partition *partition_of(const struct model *topic)
{
    return partitions_find(run.log.store->partitions, span_of_string(topic->name), 0);
}

static void create_topic(uint32_t index)
{
    struct model *topic = &run.topics[index];
    bool compacted = index > 0 && index < 4 && below(3) > 0, deletes = !compacted || below(3) == 0;
    *topic = (struct model){
        .name = {(char)('a' + index)},
        .options = {.compacted = compacted,
                    .expires = compacted && deletes,
                    .drops_oldest = deletes && below(index == 0 ? 2 : 4) == 0,
                    .retention_ms =
                        index > 0 && deletes && below(4) ? (3 + below(6)) * 1000ULL : NEVER,
                    .retention_bytes = index > 0 && deletes && !below(4) ? 600000 : NEVER,
                    .compaction_lag_max_ms = compacted && below(3) ? (4 + below(6)) * 1000ULL : 0,
                    .compaction_lag_min_ms = below(2) * 1000ULL,
                    .tombstone_ms = below(20) * 1000ULL,
                    .segment_ms = below(3) * 2000ULL},
        .rate = index == 0 ? 5 + below(5) : below(3) == 0,
        .keys = 1 + below(12),
        .held = NEVER};
    assert_false(small_log_put_topic(&run.log, topic->name, 1, topic->options));
}

static void maintain(void)
{
    for (uint32_t round = 0; round < 3; round++) {
        cleaner_retain(run.log.store->cleaner, now_ms());
        small_log_settle(&run.log);
        for (uint32_t i = 0; cleaner_compact(run.log.store->cleaner, now_ms(), STORE_COMPACT_STEP);
             i++) {
            EXPECT(i < 5000);
            small_log_settle(&run.log);
        }
    }
}

static uint32_t count_droppable(void)
{
    uint32_t count = 0;
    for (const struct model *topic = run.topics; topic < run.topics + TOPICS; topic++) {
        const struct partition *partition = partition_of(topic);
        for (uint32_t i = 0; topic->options.drops_oldest && i + 1 < partition->segment_count; i++)
            count += run.log.store->partitions->directory.segments[partition_segment(partition, i)]
                         .next_offset <= topic->held;
    }
    return count;
}

// Returns false if the record is refused. A size of 0 makes a tombstone.
static bool produce(const struct model *topic, uint32_t key, uint32_t size)
{
    static const uint8_t value[LARGE];
    const struct record record = {.timestamp_ms = (int64_t)now_ms(),
                                  .key = span_of(&key, sizeof(key)),
                                  .value = span_of(size ? value : NULL, size)};
    struct span batch = small_log_batch(&run.log, record, COMPRESSION_NONE);
    struct store_append append = {.done = small_log_appended};
    enum error error;
    for (uint32_t i = 0; (error = small_log_start_append(&run.log, partition_of(topic), batch,
                                                         &append)) == ERROR_FULL;
         i++) {
        EXPECT(i < 10);
        maintain();
    }
    small_log_settle(&run.log);
    struct store_space space = space_usage(run.log.store->cleaner);
    EXPECT(run.log.store->partitions->directory.droppable_count == count_droppable());
    EXPECT(!error || (count_droppable() == 0 && space.used_bytes == space.bytes));
    run.refusals += error != ERROR_NONE;
    return !error;
}

static void act(struct model *topic)
{
    struct partition *partition = partition_of(topic);
    for (uint32_t i = 0; i < topic->rate; i++)
        produce(topic, 1 + below(topic->keys), LARGE);
    if (topic->options.compacted && topic->secret > 0) {
        EXPECT(produce(topic, 0, 0) || partition->segment_count == 0);
        topic->secrets[run.second] = topic->secret;
        topic->secret = 0;
    } else if (produce(topic, 0, 10)) {
        topic->secret = partition->next_offset;
    }
    topic->ends[run.second] = partition->next_offset;
    if (topic->held == NEVER && !topic->options.compacted && below(50) == 0) {
        topic->held = partition->first_offset + below(20);
        partition_hold(run.log.store->partitions, partition, topic->held);
    } else if (topic->held != NEVER && below(8) == 0) {
        topic->held = NEVER;
        partition_release_hold(run.log.store->partitions, partition);
    }
    if (topic->held != NEVER)
        topic->since = run.second;
}

static bool has_record(const struct model *topic, uint64_t end)
{
    struct store_read read = {.done = small_log_read_ended};
    enum error error;
    partition_read(run.log.store->partitions, partition_of(topic), end - 1, 1, &read, &error);
    small_log_settle(&run.log);
    bool found = read.count > 0 && batch_next_offset_at(read.pieces[0].data) == end;
    partition_read_end(&read);
    return found;
}

static void check_limits(const struct model *topic)
{
    const struct store_topic *options = &topic->options;
    uint64_t first = partition_of(topic)->first_offset, second = run.second;
    uint64_t retention = options->retention_ms / 1000, life = 2 * retention + SLACK_S;
    uint64_t lag = options->compaction_lag_max_ms / 1000 + SLACK_S;
    EXPECT(first <= topic->held);
    if (!options->compacted && !options->drops_oldest && options->retention_bytes == NEVER)
        EXPECT(first <= (second > retention ? topic->ends[second - retention - 1] : 0));
    if (second >= topic->since + life && topic->ends[second - life] > 0)
        EXPECT(!has_record(topic, topic->ends[second - life]));
    if (lag > SLACK_S && second >= lag && topic->secrets[second - lag] > 0) {
        EXPECT(!has_record(topic, topic->secrets[second - lag]));
        run.erasures++;
    }
    if (options->compacted && !options->expires && topic->secret > 0)
        EXPECT(has_record(topic, topic->secret));
}

static void simulate(void)
{
    run.random = random_from_seed(run.seed);
    run.second = 0;
    small_log_open(&run.log, (10 + below(4)) << 20, &small_log_forever);
    run.log.now_ms = now_ms;
    small_log_restart(&run.log, false);
    for (uint32_t i = 0; i < TOPICS; i++)
        create_topic(i);
    for (; run.second < SECONDS; run.second++) {
        for (uint32_t i = 0; i < TOPICS; i++)
            act(&run.topics[i]);
        maintain();
        for (uint32_t i = 0; i < TOPICS; i++)
            check_limits(&run.topics[i]);
        if (below(60) > 0)
            continue;
        small_log_restart(&run.log, true);
        for (struct model *topic = run.topics; topic < run.topics + TOPICS; topic++) {
            EXPECT(partition_of(topic)->next_offset == topic->ends[run.second]);
            topic->held = NEVER;
            topic->since = run.second;
        }
    }
    run.dropped += store_figures(run.log.store)->dropped;
    small_log_close(&run.log);
}

static void every_policy_holds_in_a_log_that_fills(void **state)
{
    for (run.seed = seeds_first(); run.seed < seeds_first() + seeds_count(12); run.seed++)
        simulate();
    assert_true(getenv("SEED") || (run.refusals > 0 && run.erasures > 0 && run.dropped > 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_policy_holds_in_a_log_that_fills)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
