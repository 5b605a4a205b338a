// The load of bench/macro/log: producers in the log's own process, so that the log and the disk are
// measured and no network is. Prints acknowledged batches, their bytes, the seconds that took, and
// within how many microseconds half of them were acknowledged, and 99 in 100.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/os/clock.h"
#include "base/stats/histogram.h"
#include "bench/macro/log_batch.h"
#include "bench/macro/timed_device.h"
#include "storage/log/store.h"

#define PRODUCERS_MAX 1024u
#define MEMORY        (256u << 20)
#define RETAIN_NS     (NANOSECONDS_PER_SECOND / 10)
#define SEGMENT_SIZE  (64u << 20) // as on a disk of a terabyte
#define FLUSH_MS      1000u       // the default of log.flush-interval
#define TOPIC         span_of("load", 4)

struct producer {
    struct store_append append; // first
    uint64_t appended_ns;
    bool waits; // for its acknowledgement
};

struct load {
    struct ring *ring;
    struct device *device;
    struct store *store;
    struct batch batch;
    struct producer producers[PRODUCERS_MAX];
    uint32_t producer_count;
    uint64_t acknowledged;
    struct histogram latencies;
    bool created;
    struct store_waiter creating;
};

static struct load load;

static void fail(const char *why)
{
    fprintf(stderr, "log-load: %s\n", why);
    exit(1);
}

static void created(struct store_waiter *waiter, enum error error)
{
    CHECK(!error);
    load.created = true;
}

static enum store_durability read_durability(const char *word)
{
    for (enum store_durability durability = 0; durability < STORE_DURABILITIES; durability++) {
        if (strcmp(word, durability_word(durability)) == 0)
            return durability;
    }
    fail("unknown durability");
    return STORE_NOTHING;
}

static uint64_t now_ms(void)
{
    return clock_realtime_ns() / NANOSECONDS_PER_MILLISECOND;
}

static void open_log(const char *path, uint64_t size, enum store_durability durability)
{
    static char why[ERRBUF_SIZE];
    struct ring_options ring = {.submissions = 256, .completions = 4096};
    struct device_options options = {.path = path, .size = size};
    struct store_options memory = {
        .memory = MEMORY, .segment_size = SEGMENT_SIZE, .now_ms = now_ms, .flush_ms = FLUSH_MS};
    struct store_topic topic = {
        .name = TOPIC,
        .partitions = 1,
        .durability = durability,
        .retention_ms = UINT64_MAX,
        .retention_bytes = size / 8,
    };
    bool is_simulated = strcmp(path, "--simulated") == 0;
    struct device *device = is_simulated ? timed_device(size) : NULL;
    if (ring_create(&ring, &load.ring, why) ||
        (!is_simulated && device_open(load.ring, &options, &device, why)))
        fail(why);
    load.device = device;
    if (store_open(device, &memory, &load.store, why))
        fail(why);
    while (device->ready < device->size)
        device_wait(device); // what is measured is no first writing of a file
    struct span records = partitions_memory(load.store->partitions);
    if (is_simulated) // takes the page faults now, as pinning does
        memset((void *)(uintptr_t)records.data, 0, records.size);
    else if (ring_pin(load.ring, (void *)(uintptr_t)records.data, records.size))
        fail("cannot lock the log's memory: raise ulimit -l");
    load.creating.done = created;
    CHECK(!store_create_topic(load.store, &topic, &load.creating));
    for (store_submit(load.store); !load.created;)
        device_wait(device);
}

static void make_batch(uint32_t size)
{
    struct cursor cursor = cursor_of(log_batch_make(size, 1));
    CHECK(batch_read_produced(&cursor, &load.batch) == BATCH_OK);
}

static void acknowledged(struct store_append *append, enum error error)
{
    CHECK(!error);
    struct producer *producer = (struct producer *)append;
    uint64_t took_ns = clock_monotonic_ns() - producer->appended_ns;
    producer->waits = false;
    load.latencies.buckets[histogram_bucket(took_ns)]++;
    load.acknowledged++;
}

static void turn(struct partition *partition)
{
    for (uint32_t i = 0; i < load.producer_count; i++) {
        struct producer *producer = &load.producers[i];
        if (producer->waits)
            continue;
        producer->append.done = acknowledged;
        producer->appended_ns = clock_monotonic_ns();
        enum error error = store_append(load.store, partition, &load.batch, &producer->append);
        if (error == ERROR_FULL)
            break;
        CHECK(!error);
        producer->waits = true;
        if (load.batch.bytes.size > STORE_SMALL_MAX)
            ring_turn(load.ring, 0); // it came alone, as from a socket
    }
    store_submit(load.store);
    device_wait(load.device);
}

int main(int argc, char **argv)
{
    if (argc != 7)
        fail("usage: log-load FILE|--simulated FILE-MIB BATCH-BYTES PRODUCERS SECONDS DURABILITY");
    uint64_t seconds = strtoull(argv[5], NULL, 10);
    load.producer_count = (uint32_t)strtoul(argv[4], NULL, 10);
    if (load.producer_count == 0 || load.producer_count > PRODUCERS_MAX)
        fail("1 to 1024 producers");
    make_batch((uint32_t)strtoul(argv[3], NULL, 10));
    open_log(argv[1], strtoull(argv[2], NULL, 10) << 20, read_durability(argv[6]));
    struct partition *partition = partitions_find(load.store->partitions, TOPIC, 0);
    uint64_t begun = clock_monotonic_ns(), now, retained = begun;
    while ((now = clock_monotonic_ns()) - begun < seconds * NANOSECONDS_PER_SECOND) {
        turn(partition);
        if (now - retained < RETAIN_NS)
            continue;
        cleaner_retain(load.store->cleaner, 2);
        retained = now;
    }
    printf("%lu %lu %.3f %lu %lu\n", load.acknowledged, load.acknowledged * load.batch.bytes.size,
           (double)(now - begun) / NANOSECONDS_PER_SECOND,
           histogram_quantile_ns(&load.latencies, 0.5) / 1000,
           histogram_quantile_ns(&load.latencies, 0.99) / 1000);
    return 0;
}
