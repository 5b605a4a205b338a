#include "tests/storage/broker_rig.h"

#include <stdlib.h>

#include "storage/kafka/protocol/layout.h"
#include "tests/test.h"

#define DISK_SIZE     (32u << 20)
#define RESPONSE_SIZE (4u << 20)
#define WAIT_MAX_MS   60000u

static void taken(struct broker_exchange *exchange)
{
}

static void answered(struct broker_exchange *exchange)
{
    ((struct broker_rig *)exchange)->answered = true;
}

static void start_broker(struct broker_rig *rig)
{
    const struct broker_options options = {.store = rig->log.store,
                                           .timers = &rig->timers,
                                           .path = span_of_string("/dev/log-disk"),
                                           .node = RIG_NODE,
                                           .port = 9092,
                                           .unix_ms = rig->start_ms,
                                           .partitions = 1};
    rig->now_ns = 0;
    timer_wheel_init(&rig->timers, NANOSECONDS_PER_MILLISECOND, 0);
    assert_int_equal(broker_create(&options, &rig->broker), ERROR_NONE);
}

int rig_setup(void **state)
{
    static struct broker_rig rig;
    const struct store_topic topic = broker_topic_defaults(span_of_string("t"), 1);
    small_log_open(&rig.log, DISK_SIZE, &topic);
    rig.principal = NULL;
    rig.start_ms = RIG_NOW_MS;
    rig.fetch_cursor = 0;
    start_broker(&rig);
    *state = &rig;
    return 0;
}

int rig_teardown(void **state)
{
    struct broker_rig *rig = *state;
    small_log_settle(&rig->log); // a restarted broker may be appending markers
    broker_destroy(rig->broker);
    small_log_close(&rig->log);
    return 0;
}

void rig_restart(struct broker_rig *rig)
{
    broker_destroy(rig->broker);
    small_log_restart(&rig->log, true);
    start_broker(rig);
}

static const void *decode(const struct broker_exchange *exchange)
{
    static uint8_t bytes[RESPONSE_SIZE], memory[RESPONSE_SIZE] __attribute__((aligned(8)));
    const struct kafka_header *header = &exchange->request.header;
    const struct kafka_api_entry *api = kafka_api_find((int16_t)header->api);
    struct kafka_arena arena = {memory, sizeof(memory)};
    size_t size = 0;
    for (size_t i = 0; i < exchange->output.piece_count; i++) {
        const struct iovec *piece = &exchange->output.pieces[i];
        assert_true(piece->iov_len <= sizeof(bytes) - size);
        memcpy(bytes + size, piece->iov_base, piece->iov_len);
        size += piece->iov_len;
    }
    struct kafka_reader reader = {.cursor = cursor_of(span_of(bytes, size)),
                                  .arena = &arena,
                                  .version = header->version,
                                  .flexible = header->version >= api->flexible};
    cursor_take(&reader.cursor, 8 + reader.flexible); // size, correlation id, tagged fields
    const void *response = kafka_message_read(&reader, api->response());
    assert_non_null(response);
    return response;
}

void rig_pass(struct broker_rig *rig, uint64_t ms)
{
    rig->now_ns += ms * NANOSECONDS_PER_MILLISECOND;
    timer_wheel_advance(&rig->timers, rig->now_ns, NULL);
    small_log_settle(&rig->log);
}

const void *rig_ask(struct broker_rig *rig, enum kafka_api api, int16_t version,
                    const void *request)
{
    static const struct broker_user user = {.taken = taken, .answered = answered};
    static uint64_t arena[64];
    rig->exchange = (struct broker_exchange){
        .user = &user,
        .request = {.header = {.api = api, .version = version}, .produce = request},
        .principal = rig->principal,
        .fetch_cursor = rig->fetch_cursor,
        .arena = {(uint8_t *)arena, sizeof(arena)},
        .client_host = span_of_string("192.0.2.9"),
        .local_host = span_of_string("192.0.2.7")};
    rig->answered = false;
    broker_ask(rig->broker, &rig->exchange, rig->now_ns);
    small_log_settle(&rig->log);
    for (rig->waited_ms = 0; !rig->answered; rig->waited_ms++) {
        assert_true(rig->waited_ms < WAIT_MAX_MS);
        rig_pass(rig, 1);
    }
    assert_false(rig->exchange.output.failed);
    const void *response = rig->exchange.output.piece_count > 0 ? decode(&rig->exchange) : NULL;
    rig->unreported = rig->exchange.unreported;
    broker_end(&rig->exchange);
    return response;
}

uint32_t rig_configs(const char *text, struct kafka_config_value *configs)
{
    uint32_t count = 0;
    while (*text) {
        size_t key_size = strcspn(text, "=;"), size = strcspn(text, ";");
        assert_true(count < RIG_CONFIGS);
        configs[count] = (struct kafka_config_value){.name = span_of(text, key_size)};
        if (key_size < size)
            configs[count].value = span_of(text + key_size + 1, size - key_size - 1);
        count++;
        text += size + (text[size] == ';');
    }
    return count;
}

const struct kafka_created_topic *rig_create(struct broker_rig *rig, const char *name,
                                             int32_t partitions, const char *configs)
{
    struct kafka_config_value items[RIG_CONFIGS];
    const struct kafka_creatable_topic topic = {.name = span_of_string(name),
                                                .num_partitions = partitions,
                                                .replication_factor = 1,
                                                .configs = {items, rig_configs(configs, items)}};
    const struct kafka_create_topics_request request = {.topics = {&topic, 1}};
    const struct kafka_create_topics_response *response =
        rig_ask(rig, KAFKA_CREATE_TOPICS, 7, &request);
    return response->topics.items;
}

const struct kafka_produce_response_partition *
rig_produce(struct broker_rig *rig, const char *topic, int32_t partition, struct span batch)
{
    const struct kafka_produce_request_partition item = {.index = partition, .records = batch};
    const struct kafka_produce_request_topic asked = {span_of_string(topic), {&item, 1}};
    const struct kafka_produce_request request = {
        .acks = -1, .timeout_ms = 1000, .topics = {&asked, 1}};
    const struct kafka_produce_response *response = rig_ask(rig, KAFKA_PRODUCE, 9, &request);
    return response->topics.items[0].partitions.items;
}
