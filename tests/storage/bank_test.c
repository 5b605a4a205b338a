// Exactly-once under crashes. Tellers turn numbered orders into a debit and a credit in different
// partitions, a balance in a compacted topic, and a group offset, all in one transaction. A seed
// decides when tellers, connections, the broker and the power fail. In the end the committed
// records must be exactly those of the orders before the committed offsets.
//
// With an odd seed, a filler takes all free segments and gives them back, again and again. Couriers
// send pipelined batches meanwhile. Offset commits and the ends of transactions must not fail.
//
//   SEEDS=5000 bank_test     more of it
//   SEED=17 bank_test        one seed again; random topic ids vary the order of its markers
#include <stdlib.h>
#include <string.h>

#include "base/os/clock.h"
#include "storage/record/batch_builder.h"
#include "storage/record/marker.h"
#include "tests/seeds.h"
#include "tests/storage/courier.h"
#include "tests/storage/disk.h"
#include "tests/test.h"

#define TELLERS    3u
#define LEDGERS    3u // partitions; the balances follow them as one more
#define BALANCES   LEDGERS
#define PARTITIONS (LEDGERS + 1)
#define COURIERS   3u
#define BALLAST    50u // partitions of the filler; each takes a segment with its first batch
#define STEPS      4000u
#define ORDERS_MAX STEPS
#define LARGE      20000u // bytes: such a batch is written beside the journal, and can be torn
#define BEGIN_MS   UINT64_C(1700000000000)

#define ONE(type, ...) {&(const struct kafka_##type){__VA_ARGS__}, 1}

struct posting {
    uint32_t teller, order;
    bool is_credit, is_doomed;
};

enum phase {
    INIT,
    FIND_OFFSET,
    ADD,
    PRODUCE,
    ADD_GROUP,
    COMMIT_OFFSET,
    END,
    RECANT, // it tries the opposite of its decision
};

struct teller {
    struct client client; // first
    uint32_t number;
    enum phase phase;
    int64_t id;
    int16_t epoch;
    int32_t sequences[PARTITIONS];
    uint32_t order, acknowledged; // the next one; the end of those whose commit was acknowledged
    uint32_t leg;                 // 0 is the debit, 1 the credit, and 2 the balance
    uint32_t size;                // of the value, so that a retry is the same batch
    bool aborts;
};

struct auditor {
    struct client client; // first
    int64_t offsets[PARTITIONS];
    uint32_t at_end; // a bit for each partition
    uint8_t legs[TELLERS][ORDERS_MAX][2];
    uint32_t balances[TELLERS];
};

struct neighbour {
    struct client client;       // first
    int64_t sent, acknowledged; // offsets of its group
    bool has_found;             // its offset
};

struct filler {
    struct client client; // first
    uint32_t sent;        // batches
};

static struct {
    uint64_t seed;
    struct random random;
    struct disk *disk;
    struct timer_wheel timers;
    struct switchboard switchboard;
    struct teller tellers[TELLERS];
    struct auditor auditor;
    struct neighbour neighbour;
    struct filler filler;
    struct courier couriers[COURIERS];
    uint32_t audited[TELLERS]; // the end of the orders that were ever seen
    uint64_t now_ns, commits, aborts, resumed, compacted, ended_full, refused;
} run;

#define EXPECT(condition)                                   \
    do {                                                    \
        if (!(condition))                                   \
            fail_msg("SEED=%lu: %s", run.seed, #condition); \
    } while (0)

static bool one_in(uint64_t bound)
{
    return random_below(&run.random, bound) == 0;
}

static uint64_t now_ms(void)
{
    return BEGIN_MS + run.now_ns / NANOSECONDS_PER_MILLISECOND;
}

static struct span topic_of(uint32_t partition)
{
    return span_of_string(partition < LEDGERS     ? "ledger"
                          : partition == BALANCES ? "balances"
                                                  : "ballast");
}

static int32_t index_of(uint32_t partition)
{
    return (int32_t)(partition < PARTITIONS ? partition % LEDGERS : partition - PARTITIONS);
}

static bool fills(void)
{
    return run.seed % 2;
}

static bool recants(void)
{
    return run.seed / 2 % 2;
}

static bool is_full(void)
{
    const struct store_space space = space_usage(run.switchboard.store->cleaner);
    return space.used_bytes == space.bytes;
}

static struct span name_of(const struct teller *teller)
{
    return span_of_string(teller->client.name);
}

static uint32_t partition_of(const struct teller *teller)
{
    return teller->leg == 2 ? BALANCES : (teller->order + teller->leg) % LEDGERS;
}

static void produce(struct client *client, struct span id, uint32_t partition,
                    const struct batch *header, struct posting posting, uint32_t size)
{
    static uint8_t memory[2 * LARGE], value[LARGE];
    const struct record record = {.timestamp_ms = (int64_t)now_ms(),
                                  .key = span_of(&posting.teller, sizeof(posting.teller)),
                                  .value = span_of(memcpy(value, &posting, sizeof(posting)), size)};
    struct batch_builder builder;
    struct span batch;
    batch_builder_init(&builder, header, memory, sizeof(memory));
    assert_int_equal(batch_builder_append(&builder, &record), ERROR_NONE);
    batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &batch);
    const struct kafka_produce_request request = {
        id, -1, 30000,
        ONE(produce_request_topic, topic_of(partition),
            ONE(produce_request_partition, index_of(partition), batch))};
    client_ask(client, KAFKA_PRODUCE, &request, 0);
}

static void post(struct teller *teller)
{
    struct batch header = batch_new((int64_t)now_ms());
    header.attributes = BATCH_TRANSACTIONAL;
    header.producer_id = teller->id;
    header.producer_epoch = teller->epoch;
    header.base_sequence = teller->sequences[partition_of(teller)];
    produce(&teller->client, name_of(teller), partition_of(teller), &header,
            (struct posting){teller->number, teller->order, teller->leg == 1, teller->aborts},
            teller->size);
}

#define SEND(API, api, ...) \
    client_ask(&teller->client, KAFKA_##API, &(const struct kafka_##api##_request){__VA_ARGS__}, 0)

// Sends the request of the teller's phase. After a lost connection that is a retry.
static void teller_act(struct teller *teller)
{
    const struct span id = name_of(teller), group = span_of_string("bank"),
                      orders = span_of_string("orders");
    const int32_t own = (int32_t)teller->number, index = (int32_t)(partition_of(teller) % LEDGERS);
    switch (teller->phase) {
    case INIT:
        return SEND(INIT_PRODUCER_ID, init_producer_id, id, 8000, -1, -1);
    case FIND_OFFSET:
        return SEND(OFFSET_FETCH, offset_fetch, group,
                    ONE(offset_fetch_request_topic, orders, {&own, 1}), .require_stable = true);
    case ADD:
        return SEND(ADD_PARTITIONS_TO_TXN, add_partitions_to_txn, id, teller->id, teller->epoch,
                    ONE(transaction_topic, topic_of(partition_of(teller)), {&index, 1}));
    case PRODUCE:
        return post(teller);
    case ADD_GROUP:
        return SEND(ADD_OFFSETS_TO_TXN, add_offsets_to_txn, id, teller->id, teller->epoch, group);
    case COMMIT_OFFSET:
        return SEND(TXN_OFFSET_COMMIT, txn_offset_commit, id, group, teller->id, teller->epoch, -1,
                    .topics =
                        ONE(txn_offset_topic, orders,
                            ONE(txn_offset_partition, own, .committed_offset = teller->order + 1)));
    case END:
        return SEND(END_TXN, end_txn, id, teller->id, teller->epoch, !teller->aborts);
    case RECANT:
        return SEND(END_TXN, end_txn, id, teller->id, teller->epoch, teller->aborts);
    }
}

static int16_t error_of(enum phase phase, union kafka_response response)
{
    switch (phase) {
    case INIT:
        return response.init_producer_id->error_code;
    case FIND_OFFSET:
        return response.offset_fetch->topics.items->partitions.items->error_code;
    case ADD:
        return response.add_partitions_to_txn->topics.items->partitions.items->error_code;
    case PRODUCE:
        return response.produce->topics.items->partitions.items->error_code;
    case ADD_GROUP:
        return response.add_offsets_to_txn->error_code;
    case COMMIT_OFFSET:
        return response.txn_offset_commit->topics.items->partitions.items->error_code;
    default:
        return response.end_txn->error_code;
    }
}

static void begin_leg(struct teller *teller, uint32_t leg)
{
    teller->phase = ADD;
    teller->leg = leg;
    teller->size = one_in(leg == 2 ? 2 : 12) ? LARGE : sizeof(struct posting);
    if (leg == 0)
        teller->aborts = one_in(4);
}

static void give_up(struct teller *teller)
{
    teller->aborts = true;
    teller->phase = END;
}

static void teller_continue(struct teller *teller, union kafka_response response)
{
    if (teller->phase == INIT) {
        teller->id = response.init_producer_id->producer_id;
        teller->epoch = response.init_producer_id->producer_epoch;
        memset(teller->sequences, 0, sizeof(teller->sequences));
    } else if (teller->phase == FIND_OFFSET) {
        int64_t offset = response.offset_fetch->topics.items->partitions.items->committed_offset;
        teller->order = offset < 0 ? 0 : (uint32_t)offset;
        EXPECT(teller->order >= teller->acknowledged &&
               teller->order >= run.audited[teller->number]);
        return begin_leg(teller, 0);
    } else if (teller->phase == ADD && one_in(20)) {
        return give_up(teller);
    } else if (teller->phase == PRODUCE) {
        teller->sequences[partition_of(teller)]++;
        if (teller->leg < 2)
            return begin_leg(teller, teller->leg + 1);
    } else if (teller->phase == END) {
        *(teller->aborts ? &run.aborts : &run.commits) += 1;
        if (!teller->aborts)
            teller->acknowledged = ++teller->order;
        run.ended_full += is_full();
        if (!recants() || !one_in(3))
            return begin_leg(teller, 0);
    }
    teller->phase++;
}

static void teller_hear(struct client *client, enum kafka_api api, uint64_t about,
                        union kafka_response response)
{
    struct teller *teller = (struct teller *)client;
    int16_t error = error_of(teller->phase, response);
    bool lacks_space = fills() && teller->phase != END &&
                       (error == KAFKA_ERROR_KAFKA_STORAGE_ERROR ||
                        error == KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE);
    EXPECT(error || teller->phase != RECANT);
    if (!error)
        teller_continue(teller, response);
    else if (teller->phase == RECANT && error == KAFKA_ERROR_INVALID_TXN_STATE) {
        if (one_in(8))
            begin_leg(teller, 0);
    } else if (lacks_space && teller->phase == PRODUCE && one_in(8))
        give_up(teller);
    else if (error == KAFKA_ERROR_PRODUCER_FENCED || error == KAFKA_ERROR_INVALID_PRODUCER_EPOCH)
        teller->phase = INIT; // its transaction has timed out
    else if (error != KAFKA_ERROR_CONCURRENT_TRANSACTIONS &&
             error != KAFKA_ERROR_COORDINATOR_LOAD_IN_PROGRESS && !lacks_space && !run.disk->cut)
        fail_msg("SEED=%lu: %s gets %s", run.seed, kafka_api_name(api), kafka_error_name(error));
}

// Large batches without transactions, in the same partitions and in the offsets topic.
static void neighbour_act(void)
{
    static const uint8_t metadata[4000];
    struct kafka_offset_commit_partition offsets[6];
    const struct batch header = batch_new((int64_t)now_ms());
    const struct kafka_offset_fetch_request fetch = {
        span_of_string("other"), .topics = ONE(offset_fetch_request_topic, span_of_string("orders"),
                                               {&(const int32_t){0}, 1})};
    if (!run.neighbour.has_found)
        return client_ask(&run.neighbour.client, KAFKA_OFFSET_FETCH, &fetch, 0);
    if (one_in(2))
        return produce(&run.neighbour.client, span_of(NULL, 0),
                       (uint32_t)random_below(&run.random, LEDGERS), &header,
                       (struct posting){.teller = TELLERS}, LARGE);
    run.neighbour.sent++;
    for (uint32_t i = 0; i < 6; i++)
        offsets[i] = (struct kafka_offset_commit_partition){
            .committed_offset = run.neighbour.sent,
            .committed_metadata = span_of(metadata, sizeof(metadata))};
    const struct kafka_offset_commit_request request = {
        span_of_string("other"), -1,
        .topics = ONE(offset_commit_topic, span_of_string("orders"), {offsets, 6})};
    client_ask(&run.neighbour.client, KAFKA_OFFSET_COMMIT, &request, 0);
}

static void neighbour_hear(struct client *client, enum kafka_api api, uint64_t about,
                           union kafka_response response)
{
    if (api == KAFKA_OFFSET_FETCH) {
        int64_t offset = response.offset_fetch->topics.items->partitions.items->committed_offset;
        EXPECT(offset >= run.neighbour.acknowledged);
        run.neighbour.has_found = true;
    } else if (api == KAFKA_OFFSET_COMMIT) {
        EXPECT(!response.offset_commit->topics.items->partitions.items->error_code);
        run.neighbour.acknowledged = run.neighbour.sent;
    }
}

static void delete_ballast(void)
{
    struct kafka_delete_records_partition partitions[BALLAST];
    for (uint32_t i = 0; i < BALLAST; i++)
        partitions[i] = (struct kafka_delete_records_partition){(int32_t)i, -1};
    const struct kafka_delete_records_request request = {
        ONE(delete_records_topic, topic_of(PARTITIONS), {partitions, BALLAST}), 30000};
    client_ask(&run.filler.client, KAFKA_DELETE_RECORDS, &request, 0);
}

// Keeps the log full for most of the time.
static void filler_act(void)
{
    const struct batch header = batch_new((int64_t)now_ms());
    if (one_in(400))
        delete_ballast();
    else if (!is_full())
        produce(&run.filler.client, span_of(NULL, 0), PARTITIONS + run.filler.sent++ % BALLAST,
                &header, (struct posting){.teller = TELLERS}, sizeof(struct posting));
}

static void filler_hear(struct client *client, enum kafka_api api, uint64_t about,
                        union kafka_response response)
{
}

static void auditor_act(void)
{
    uint32_t partition = (uint32_t)random_below(&run.random, PARTITIONS);
    const struct kafka_fetch_request request = {
        .max_bytes = 1 << 20,
        .isolation_level = 1,
        .topics = ONE(fetch_request_topic, topic_of(partition),
                      .partitions = ONE(fetch_request_partition, (int32_t)(partition % LEDGERS), -1,
                                        run.auditor.offsets[partition],
                                        .max_bytes = one_in(3) ? 100 : 100000))};
    client_ask(&run.auditor.client, KAFKA_FETCH, &request, partition);
}

static void audit(uint32_t partition, const struct batch *batch)
{
    struct record_reader reader;
    struct record record;
    struct posting posting;
    assert_int_equal(record_reader_init(&reader, batch, NULL, NULL, 0), ERROR_NONE);
    assert_int_equal(record_next(&reader, &record), ERROR_NONE);
    memcpy(&posting, record.value.data, sizeof(posting));
    if (posting.teller == TELLERS)
        return;
    EXPECT(!posting.is_doomed);
    if (partition == BALANCES) {
        EXPECT(posting.order >= run.auditor.balances[posting.teller]);
        run.auditor.balances[posting.teller] = posting.order + 1;
    } else
        EXPECT(run.auditor.legs[posting.teller][posting.order][posting.is_credit]++ == 0);
    if (posting.order >= run.audited[posting.teller])
        run.audited[posting.teller] = posting.order + 1;
}

// Filters as Kafka's consumer does: a listed transaction lasts until its producer's abort marker.
static void auditor_hear(struct client *client, enum kafka_api api, uint64_t partition,
                         union kafka_response response)
{
    const struct kafka_fetch_response_partition *fetched =
        response.fetch->topics.items->partitions.items;
    if (run.disk->cut)
        return;
    EXPECT(fetched->error_code == KAFKA_ERROR_NONE);
    bool *is_ended = test_calloc(fetched->aborted_transactions.count + 1, sizeof(bool));
    struct cursor cursor =
        cursor_of(fetched->records.count ? fetched->records.items[0] : span_of(NULL, 0));
    struct batch batch;
    while (batch_read(&cursor, &batch) == BATCH_OK) {
        bool is_aborted = false;
        for (uint32_t i = 0; i < fetched->aborted_transactions.count; i++) {
            const struct kafka_fetch_aborted_transaction *aborted =
                &fetched->aborted_transactions.items[i];
            if (is_ended[i] || aborted->producer_id != batch.producer_id ||
                aborted->first_offset > batch.base_offset)
                continue;
            is_aborted = true;
            is_ended[i] = marker_is_abort(&batch);
        }
        if (!is_aborted && !(batch.attributes & BATCH_CONTROL))
            audit((uint32_t)partition, &batch);
        run.auditor.offsets[partition] = batch_next_offset(&batch);
    }
    test_free(is_ended);
    if (run.auditor.offsets[partition] == fetched->high_watermark)
        run.auditor.at_end |= 1u << partition;
}

static void created(struct store_waiter *waiter, enum error error)
{
}

static void create_topics(struct store *store)
{
    static struct store_waiter waiters[5];
    struct store_topic topics[] = {broker_topic_defaults(span_of_string("orders"), TELLERS),
                                   broker_topic_defaults(topic_of(0), LEDGERS),
                                   broker_topic_defaults(topic_of(BALANCES), 1),
                                   broker_topic_defaults(span_of_string(COURIER_TOPIC), COURIERS),
                                   broker_topic_defaults(topic_of(PARTITIONS), BALLAST)};
    topics[1].durability = (enum store_durability)(run.seed % STORE_DURABILITIES);
    topics[2].compacted = true;
    for (uint32_t i = 0; i < 5; i++) {
        waiters[i].done = created;
        assert_int_equal(store_create_topic(store, &topics[i], &waiters[i]), ERROR_NONE);
    }
    do
        store_submit(store);
    while (disk_step(run.disk));
}

// The auditor starts again from the beginning.
static void start(void)
{
    const struct store_options options = {.memory = 4u << 20,
                                          .journal_size = 512u << 10,
                                          .segment_size = 128u << 10,
                                          .now_ms = now_ms};
    char why[ERRBUF_SIZE] = "";
    if (store_open(&run.disk->device, &options, &run.switchboard.store, why))
        fail_msg("SEED=%lu: %s", run.seed, why);
    if (partitions_topic_count(run.switchboard.store->partitions) == 0)
        create_topics(run.switchboard.store);
    timer_wheel_init(&run.timers, NANOSECONDS_PER_MILLISECOND, run.now_ns);
    const struct broker_options broker = {.store = run.switchboard.store,
                                          .timers = &run.timers,
                                          .now_ns = run.now_ns,
                                          .unix_ms = (int64_t)now_ms()};
    assert_int_equal(broker_create(&broker, &run.switchboard.broker), ERROR_NONE);
    run.resumed += broker_figures(run.switchboard.broker).open_transactions;
    run.auditor = (struct auditor){.client = {&run.switchboard, auditor_hear, .name = "auditor"}};
    run.neighbour.has_found = false;
}

static void stop(bool power_cut)
{
    struct store *store = run.switchboard.store;
    run.disk->cut = power_cut;
    run.disk->stopped = !power_cut;
    for (uint32_t i = 0; i < TELLERS; i++)
        client_vanish(&run.tellers[i].client);
    client_vanish(&run.auditor.client);
    client_vanish(&run.neighbour.client);
    client_vanish(&run.filler.client);
    for (uint32_t i = 0; i < COURIERS; i++)
        client_vanish(&run.couriers[i].client);
    // Retention can make room for a waiting producer, whose write then has to end too.
    for (int round = 0; round < 2; round++) {
        do
            store_submit(store);
        while (disk_step(run.disk));
        cleaner_retain(store->cleaner, now_ms());
    }
    while (switchboard_send(&run.switchboard))
        ;
    EXPECT(!run.switchboard.asks);
    run.compacted += store_figures(store)->compacted;
    broker_destroy(run.switchboard.broker);
    store_close(store);
    disk_restart(run.disk, power_cut);
}

static void run_broker(void)
{
    uint64_t what = random_below(&run.random, 10);
    if (what < 5)
        disk_step(run.disk);
    else if (what < 8)
        store_submit(run.switchboard.store);
    else if (what < 9)
        cleaner_compact(run.switchboard.store->cleaner, now_ms(), 1u << 18);
    else {
        run.now_ns += random_below(&run.random, 200) * NANOSECONDS_PER_MILLISECOND;
        timer_wheel_advance(&run.timers, run.now_ns, NULL);
        cleaner_retain(run.switchboard.store->cleaner, now_ms());
        cleaner_erase(run.switchboard.store->cleaner, now_ms());
    }
    switchboard_send(&run.switchboard);
}

static void step(void)
{
    struct teller *teller = &run.tellers[random_below(&run.random, TELLERS)];
    if (one_in(100)) {
        client_vanish(&teller->client);
        teller->phase = one_in(2) ? INIT : teller->phase;
    }
    if (teller->client.under_way == 0)
        teller_act(teller);
    if (run.auditor.client.under_way == 0 && one_in(4))
        auditor_act();
    if (run.neighbour.client.under_way == 0 && one_in(16))
        neighbour_act();
    if (fills() && !run.filler.client.waits)
        filler_act();
    if (fills() && one_in(4))
        courier_act(&run.couriers[random_below(&run.random, COURIERS)]);
    run_broker();
    // A cut is most likely to do harm while the disk flushes.
    bool flushes = run.disk->cache_count > 0 && run.disk->waiting_count > 0;
    if (one_in(flushes ? 60 : 600)) {
        stop(!one_in(4));
        start();
    }
}

// When the log has space again, the couriers' refused batches and new ones are stored.
static void deliver_the_rest(void)
{
    for (struct courier *courier = run.couriers; courier < run.couriers + COURIERS; courier++) {
        for (uint32_t i = 0, end = courier->made + 1; courier->acknowledged < end; i++) {
            EXPECT(i < 10000);
            if (is_full() && run.filler.client.under_way == 0)
                delete_ballast();
            courier_act(courier);
            run_broker();
        }
        run.refused += courier->refusals;
    }
}

// New tellers end all transactions and find the committed offsets, even in a full log.
static void close_the_books(void)
{
    stop(true);
    start();
    for (struct teller *teller = run.tellers; teller < run.tellers + TELLERS; teller++)
        teller->phase = INIT;
    for (struct teller *teller = run.tellers; teller < run.tellers + TELLERS; teller++)
        for (uint32_t i = 0; teller->phase != ADD; i++, run_broker()) {
            EXPECT(i < 10000);
            if (teller->client.under_way == 0)
                teller_act(teller);
        }
    for (uint32_t i = 0; run.auditor.at_end != (1u << PARTITIONS) - 1; i++, run_broker()) {
        EXPECT(i < 100000);
        if (run.auditor.client.under_way == 0)
            auditor_act();
    }
    for (uint32_t i = 0; i < TELLERS; i++) {
        EXPECT(run.auditor.balances[i] == run.tellers[i].order);
        for (uint32_t order = 0; order < ORDERS_MAX; order++)
            EXPECT(run.auditor.legs[i][order][0] + run.auditor.legs[i][order][1] ==
                   2 * (order < run.tellers[i].order));
    }
    deliver_the_rest();
    stop(true);
}

static void run_seed(uint64_t seed)
{
    static const char *const names[TELLERS] = {"one", "two", "three"};
    run.seed = seed;
    run.random = random_from_seed(seed);
    run.disk = disk_create((fills() ? 8u : 12u) << 20, seed);
    run.disk->is_unedited = true;
    run.switchboard = (struct switchboard){.random = &run.random, .now_ns = &run.now_ns};
    run.now_ns = NANOSECONDS_PER_SECOND;
    run.neighbour = (struct neighbour){{&run.switchboard, neighbour_hear, .name = "neighbour"},
                                       .acknowledged = -1};
    run.filler = (struct filler){.client = {&run.switchboard, filler_hear, .name = "filler"}};
    for (uint32_t i = 0; i < COURIERS; i++)
        run.couriers[i] = (struct courier){{&run.switchboard, courier_hear, .name = "courier"},
                                           .partition = (int32_t)i,
                                           .seed = seed};
    if (seed % 5 == 0)
        run.disk->device.commit = DEVICE_FORCES_UNIT_ACCESS;
    for (uint32_t i = 0; i < TELLERS; i++) {
        run.tellers[i] = (struct teller){
            .client = {&run.switchboard, teller_hear, .name = names[i]}, .number = i};
        run.audited[i] = 0;
    }
    start();
    for (uint32_t i = 0; i < STEPS; i++)
        step();
    close_the_books();
    disk_destroy(run.disk);
}

static void every_total_is_exact(void **state)
{
    uint64_t first = seeds_first(), count = seeds_count(15 / TEST_SHARE + 1);
    for (uint64_t i = 0; i < count; i++)
        run_seed(first + i);
    print_message("%lu commits, %lu aborts, %lu transactions resumed after a crash\n", run.commits,
                  run.aborts, run.resumed);
    print_message("%lu transactions ended in a full log, which refused %lu pipelined batches\n",
                  run.ended_full, run.refused);
    assert_true(run.commits > 0 && run.aborts > 0 && run.resumed > 0 && run.compacted > 0);
    assert_true(count == 1 || (run.ended_full > 0 && run.refused > 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_total_is_exact)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
