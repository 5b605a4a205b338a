#include "tests/storage/courier.h"

#include "storage/record/batch_builder.h"
#include "tests/test.h"

#define LARGE 20000u // bytes

static void send_batch(struct courier *courier, uint32_t number)
{
    static uint8_t memory[2 * LARGE], value[LARGE];
    const struct record record = {.value = span_of(value, courier->sizes[number % COURIER_WINDOW])};
    struct batch header = batch_new(0);
    struct batch_builder builder;
    struct kafka_produce_request_partition partition = {.index = courier->partition};
    header.producer_id = courier->id;
    header.producer_epoch = 0;
    header.base_sequence = (int32_t)(number - courier->first);
    batch_builder_init(&builder, &header, memory, sizeof(memory));
    assert_int_equal(batch_builder_append(&builder, &record), ERROR_NONE);
    batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &partition.records);
    const struct kafka_produce_request_topic topic = {span_of_string(COURIER_TOPIC),
                                                      {&partition, 1}};
    const struct kafka_produce_request request = {
        .acks = -1, .timeout_ms = 1000, .topics = {&topic, 1}};
    client_ask(&courier->client, KAFKA_PRODUCE, &request, number);
}

void courier_act(struct courier *courier)
{
    struct random *random = courier->client.switchboard->random;
    if (courier->client.under_way == 0) {
        courier->sent = courier->acknowledged;
        courier->was_refused = false;
        // The program ends after its last acknowledgement, and starts again with a new id.
        if (courier->acknowledged == courier->end)
            return client_ask(&courier->client, KAFKA_INIT_PRODUCER_ID,
                              &kafka_init_producer_id_request_default, 0);
    }
    if (courier->was_refused)
        return;
    // The whole burst is on the wire before its first response arrives.
    for (uint64_t burst = 1 + random_below(random, COURIER_WINDOW);
         burst > 0 && !courier->client.waits && courier->sent < courier->end &&
         courier->sent < courier->acknowledged + COURIER_WINDOW;
         burst--) {
        if (courier->sent == courier->made)
            courier->sizes[courier->made++ % COURIER_WINDOW] = random_below(random, 4) ? 10 : LARGE;
        send_batch(courier, courier->sent++);
    }
}

void courier_hear(struct client *client, enum kafka_api api, uint64_t number,
                  union kafka_response response)
{
    struct courier *courier = (struct courier *)client;
    if (api == KAFKA_INIT_PRODUCER_ID) {
        courier->id = response.init_producer_id->producer_id;
        courier->first = courier->end;
        courier->end += 1 + (uint32_t)random_below(client->switchboard->random, 8);
        return;
    }
    const struct kafka_produce_response_partition *result =
        response.produce->topics.items->partitions.items;
    int16_t error = result->error_code;
    if (!error && result->base_offset != (int64_t)number)
        fail_msg("SEED=%lu: batch %lu with sequence %lu is acknowledged at offset %ld",
                 courier->seed, number, number - courier->first, result->base_offset);
    if (error && error != KAFKA_ERROR_KAFKA_STORAGE_ERROR && error != KAFKA_ERROR_REQUEST_TIMED_OUT)
        fail_msg("SEED=%lu: batch %lu gets %s", courier->seed, number, kafka_error_name(error));
    if (!error)
        courier->acknowledged = (uint32_t)number + 1;
    courier->was_refused |= error != 0;
    courier->refusals += error == KAFKA_ERROR_KAFKA_STORAGE_ERROR;
}
