// A producer. An idempotent one reacts to errors as librdkafka's rd_kafka_handle_Produce_error() or
// Java's TransactionManager.canRetry() does, so the witness sees what an error code leads to. Any
// other producer forgets its batches after an error or a lost connection.
#include <stdlib.h>

#include "base/check.h"
#include "base/hash/crc32c.h"
#include "storage/record/batch_builder.h"
#include "storage/record/batch_priv.h"
#include "tests/storage/actors.h"

#define SMALL_MAX 1500u
#define LARGE_MAX (100u << 10) // some are written beside the journal
#define ROOM      1000u        // bytes, beside the value

static void drop(struct producer *producer, struct outgoing *batch)
{
    free(batch->bytes);
    producer->count--;
    producer->asked--;
    memmove(batch, batch + 1,
            (size_t)(producer->window + producer->count - batch) * sizeof(*batch));
}

static void assign_sequence(struct producer *producer, struct outgoing *batch)
{
    struct numbering *numbering = &producer->numberings[batch->partition];
    uint8_t *bytes = batch->bytes;
    store_be16(bytes + BATCH_AT_PRODUCER_EPOCH, (uint16_t)numbering->epoch);
    store_be32(bytes + BATCH_AT_BASE_SEQUENCE, (uint32_t)numbering->sequence);
    store_be32(bytes + BATCH_AT_CRC,
               crc32c(0, span_of(bytes + BATCH_AT_ATTRIBUTES, batch->size - BATCH_AT_ATTRIBUTES)));
    numbering->sequence += batch_header_at(bytes).record_count;
}

// No request is in flight any more.
static void prepare_retries(struct producer *producer)
{
    while (producer->id < 0 && producer->count > 0)
        drop(producer, producer->window);
    for (uint32_t partition = 0; partition < WITNESS_PARTITIONS; partition++) {
        struct numbering *numbering = &producer->numberings[partition];
        if (!numbering->needs_bump)
            continue;
        *numbering = (struct numbering){.epoch = (int16_t)(numbering->epoch + 1)};
        for (uint32_t i = 0; i < producer->count; i++)
            if (producer->window[i].partition == partition)
                assign_sequence(producer, &producer->window[i]);
    }
    for (uint32_t i = 0; i < producer->count; i++)
        producer->window[i].is_retry = true;
    producer->asked = 0;
    producer->drains = false;
}

void producer_vanish(struct producer *producer)
{
    client_vanish(&producer->actor.client);
    prepare_retries(producer);
}

static void add_batch(struct producer *producer)
{
    static uint8_t memory[LARGE_MAX + ROOM], value[LARGE_MAX];
    struct random *random = producer->actor.random;
    struct witness *witness = producer->actor.witness;
    int64_t time_ms = witness_next_ms(witness);
    uint32_t size =
        (uint32_t)random_below(random, one_in(&producer->actor, 16) ? LARGE_MAX : SMALL_MAX);
    struct batch header = batch_new(time_ms);
    uint32_t partition =
        producer->partition + (uint32_t)random_below(random, producer->more_partitions + 1);
    header.producer_id = producer->id;
    for (uint32_t i = 0; i + 8 <= size; i += 8) {
        uint64_t next = random_next(random);
        memcpy(value + i, &next, 8);
    }
    struct batch_builder builder;
    struct record record = {.timestamp_ms = time_ms, .value = span_of(value, size)};
    int64_t records = 1 + (int64_t)random_below(random, 3);
    batch_builder_init(&builder, &header, memory, sizeof(memory));
    for (; record.offset < records; record.offset++, record.value.size = 0)
        CHECK(!batch_builder_append(&builder, &record));
    struct span batch;
    CHECK(!batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &batch));
    struct outgoing *last = &producer->window[producer->count++];
    *last = (struct outgoing){.bytes = memcpy(malloc(batch.size), batch.data, batch.size),
                              .size = (uint32_t)batch.size,
                              .partition = partition,
                              .number = witness_send(witness, producer->topic, partition, batch)};
    if (producer->id >= 0)
        assign_sequence(producer, last);
}

static void send_next(struct producer *producer)
{
    const struct outgoing *next = &producer->window[producer->asked++];
    const struct kafka_produce_request_partition partition = {
        .index = (int32_t)next->partition, .records = span_of(next->bytes, next->size)};
    const struct kafka_produce_request_topic topic = {
        .name = text(topic_of(&producer->actor, producer->topic)->name),
        .partitions = {&partition, 1}};
    const struct kafka_produce_request request = {
        .acks = producer->acks, .timeout_ms = 3000, .topics = {&topic, 1}};
    witness_send_again(producer->actor.witness, next->number);
    client_ask(&producer->actor.client, KAFKA_PRODUCE, &request, next->number);
}

static void ask_id(struct producer *producer)
{
    struct kafka_init_producer_id_request request = kafka_init_producer_id_request_default;
    if (producer->actor.client.under_way == 0)
        client_ask(&producer->actor.client, KAFKA_INIT_PRODUCER_ID, &request, 0);
}

void producer_act(struct actor *actor)
{
    struct producer *producer = (struct producer *)actor;
    if (one_in(actor, 60))
        producer_vanish(producer);
    if (producer->drains && actor->client.under_way == 0)
        prepare_retries(producer);
    if (actor->client.waits || producer->drains)
        return;
    if (producer->kind != NOT_IDEMPOTENT && producer->id < 0)
        return ask_id(producer);
    // A burst is on the wire before its first response arrives.
    for (uint32_t burst = producer->id >= 0 && one_in(actor, 3) ? WINDOW : 1;
         burst > 0 && !actor->client.waits && producer->asked < WINDOW; burst--) {
        if (producer->kind == JAVA && producer->asked > 0 && producer->window[0].is_retry)
            return; // it retries one batch at a time
        if (producer->asked == producer->count)
            add_batch(producer);
        send_next(producer);
    }
    if (producer->drains && one_in(actor, 2))
        producer_vanish(producer); // after a refusal, and before the remaining responses
}

static struct outgoing *oldest_of(struct producer *producer, uint32_t partition)
{
    struct outgoing *batch = producer->window;
    while (batch->partition != partition)
        batch++;
    return batch;
}

static void hear_error(struct producer *producer, const struct outgoing *batch, int16_t error)
{
    struct actor *actor = &producer->actor;
    bool is_oldest = batch == oldest_of(producer, batch->partition);
    bool may_lose =
        topic_of(actor, producer->topic)->durability != STORE_POWER_CUT || actor->witness->rots;
    producer->drains = true;
    // A gap before the oldest batch means that acknowledged records are lost.
    if (error != KAFKA_ERROR_OUT_OF_ORDER_SEQUENCE_NUMBER || (is_oldest && !may_lose))
        actor_check(actor, KAFKA_PRODUCE, producer->topic, error);
    else if (producer->kind == JAVA)
        producer->numberings[batch->partition].needs_bump |= is_oldest;
    else if (is_oldest)
        producer->id = -1; // a fatal error: the application starts again
    else
        for (uint32_t i = 0; i < WITNESS_PARTITIONS; i++)
            producer->numberings[i].needs_bump = true;
}

void producer_hear(struct client *client, enum kafka_api api, uint64_t about,
                   union kafka_response answer)
{
    struct producer *producer = (struct producer *)client;
    if (api == KAFKA_INIT_PRODUCER_ID) {
        producer->id = answer.init_producer_id->producer_id;
        memset(producer->numberings, 0, sizeof(producer->numberings));
        return;
    }
    struct outgoing *batch = producer->window;
    while (batch->number != about)
        CHECK(++batch < producer->window + producer->count);
    if (answer.produce) {
        const struct kafka_produce_response_partition *partition =
            &answer.produce->topics.items[0].partitions.items[0];
        if (partition->error_code)
            return hear_error(producer, batch, partition->error_code);
        witness_acknowledge(producer->actor.witness, (uint32_t)about, partition->base_offset);
    }
    // librdkafka takes the partition's earlier batches as acknowledged too.
    for (; producer->kind == LIBRDKAFKA && batch != oldest_of(producer, batch->partition); batch--)
        drop(producer, oldest_of(producer, batch->partition));
    drop(producer, batch);
}
