// Kafka's protocol: what a broker pays to read a request, and to write its answer, for a producer
// with one partition a request (as librdkafka's are) and for a consumer of eight.
#include <string.h>

#include "base/check.h"
#include "bench/shim/shim.h"
#include "storage/kafka/protocol/codec.h"

#define MEMORY     8192u
#define PARTITIONS 8u

static const uint8_t produce[] = "\0\0\0\7\0\0\0\1\0\7rdkafka\xff\xff\xff\xff\0\0\x75\x30\0\0\0\1"
                                 "\0\6access\0\0\0\1\0\0\0\3\0\0\0\100"
                                 "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

static void read_produce(struct bench_state *state, int64_t unused)
{
    static uint8_t memory[MEMORY] __attribute__((aligned(8)));
    struct span source = span_of(produce, sizeof(produce) - 1);
    struct kafka_request request;
    while (bench_next(state)) {
        struct kafka_arena arena = {memory, MEMORY};
        CHECK(kafka_request_read(source, &arena, &request) == KAFKA_FAULT_NONE);
        bench_keep(&request);
        bench_keep(memory);
    }
    bench_items(state, 1, "request");
}

static void write_answer(struct bench_state *state, const struct kafka_header *to,
                         union kafka_response answer)
{
    static uint8_t bytes[MEMORY];
    struct iovec pieces[2 * PARTITIONS + 1];
    while (bench_next(state)) {
        struct kafka_output output = {
            .bytes = bytes, .room = MEMORY, .pieces = pieces, .piece_room = 2 * PARTITIONS + 1};
        kafka_response_write(&output, to, answer);
        CHECK(!output.failed);
        bench_keep(bytes);
    }
    bench_items(state, 1, "answer");
}

static void answer_produce(struct bench_state *state, int64_t unused)
{
    struct kafka_produce_response_partition partition = kafka_produce_response_partition_default;
    partition.base_offset = 123456789;
    struct kafka_produce_response_topic topic = {.name = span_of("access", 6),
                                                 .partitions = {&partition, 1}};
    struct kafka_produce_response answer = {.topics = {&topic, 1}};
    struct kafka_header to = {.api = KAFKA_PRODUCE, .version = 7, .correlation_id = 1};
    write_answer(state, &to, &answer);
}

static void answer_fetch(struct bench_state *state, int64_t count)
{
    static uint8_t records[1u << 16];
    const struct span lent = span_of(records, sizeof(records));
    struct kafka_fetch_response_partition partitions[PARTITIONS];
    for (size_t i = 0; i < PARTITIONS; i++) {
        partitions[i] = kafka_fetch_response_partition_default;
        partitions[i].records.items = &lent;
        partitions[i].records.count = 1;
    }
    struct kafka_fetch_response_topic topic = {.name = span_of("access", 6),
                                               .partitions = {partitions, (uint32_t)count}};
    struct kafka_fetch_response answer = {.topics = {&topic, 1}};
    struct kafka_header to = {.api = KAFKA_FETCH, .version = 11, .correlation_id = 1};
    write_answer(state, &to, &answer);
}

int main(int argc, char **argv)
{
    bench_add("kafka_produce_read", read_produce, 1);
    bench_add("kafka_produce_answer", answer_produce, 1);
    bench_add("kafka_fetch_answer", answer_fetch, 1);
    bench_add("kafka_fetch_answer", answer_fetch, PARTITIONS);
    return bench_main(argc, argv);
}
