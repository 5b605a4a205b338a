// Any bytes as a request of Kafka's protocol. What is read can be written, and reads back as the
// same; and a scan finds records where the parser does. A DescribeAcls request is also answered.
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "storage/kafka/admin/admin.h"
#include "storage/kafka/protocol/layout.h"
#include "tests/fuzz/fuzz.h"

#define MEMORY  (1u << 20)
#define WRITTEN (1u << 20)
#define PIECES  4096u

struct subject {
    uint8_t memory[MEMORY] __attribute__((aligned(8)));
    uint8_t own[WRITTEN];
    uint8_t bytes[WRITTEN];
    size_t size; // of bytes
};

// Writes what was read the way a client would. Returns false if it has too many records for it.
static bool write_again(struct subject *subject, const struct kafka_api_entry *api, int16_t version,
                        const void *message)
{
    static struct iovec pieces[PIECES];
    struct kafka_output output = {
        .bytes = subject->own, .room = WRITTEN, .pieces = pieces, .piece_room = PIECES};
    struct kafka_writer writer = {
        .output = &output, .version = version, .flexible = version >= api->flexible};
    kafka_message_write(&writer, api->request(), message);
    if (output.failed)
        return false;
    subject->size = 0;
    for (size_t i = 0; i < output.piece_count; i++) {
        CHECK(pieces[i].iov_len <= WRITTEN - subject->size);
        memcpy(subject->bytes + subject->size, pieces[i].iov_base, pieces[i].iov_len);
        subject->size += pieces[i].iov_len;
    }
    size_t left = output.used - writer.piece_from;
    CHECK(left <= WRITTEN - subject->size);
    memcpy(subject->bytes + subject->size, subject->own + writer.piece_from, left);
    subject->size += left;
    return true;
}

static void check_same(const struct subject *one, const struct subject *other)
{
    CHECK(one->size == other->size && memcmp(one->bytes, other->bytes, one->size) == 0);
}

static void check_written(const struct subject *first, const struct kafka_api_entry *api,
                          int16_t version)
{
    static struct subject again;
    struct kafka_arena arena = {again.memory, MEMORY};
    struct kafka_reader reader = {
        .cursor = cursor_of(span_of(first->bytes, first->size)),
        .arena = &arena,
        .version = version,
        .flexible = version >= api->flexible,
    };
    const void *message = kafka_message_read(&reader, api->request());
    CHECK(message && cursor_left(&reader.cursor) == 0);
    CHECK(write_again(&again, api, version, message));
    check_same(first, &again);
}

static bool has_records(const struct kafka_produce_request *request, const uint8_t *at, size_t size)
{
    for (uint32_t i = 0; i < request->topics.count; i++)
        for (uint32_t k = 0; k < request->topics.items[i].partitions.count; k++) {
            struct span records = request->topics.items[i].partitions.items[k].records;
            if (records.data == at)
                return records.size == size;
        }
    return false;
}

// Scans after every `step` bytes, as a connection does.
static void check_scan(const struct kafka_request *parsed, const uint8_t *data, size_t size,
                       size_t step)
{
    struct kafka_scan scan = {.request_bytes = size};
    for (size_t sent = step, position, length; sent <= size; sent += step)
        if (kafka_scan_next(&scan, span_of(data, sent), &position, &length) == KAFKA_SCAN_RECORDS) {
            CHECK(position <= sent && length <= size - position && length > sent - position);
            CHECK(!parsed || has_records(parsed->produce, data + position, length));
        }
}

static void ignore(struct broker_exchange *exchange)
{
}

static void answer_acls(const struct kafka_request *request, struct kafka_arena arena)
{
    static char *patterns[] = {"*", "orders", "orders.*"};
    static const struct config_log_user users[] = {
        {"app", .topics = {.read = patterns, .read_count = 3}},
        {"ops", .topics = {.admin = patterns, .admin_count = 2},
         .groups = {.describe = patterns, .describe_count = 3}}};
    static const struct broker_user user = {.answered = ignore};
    struct broker_context context = {.policy = {.users = users, .user_count = 2}};
    struct broker_exchange exchange = {
        .user = &user, .request = *request, .arena = arena, .broker = &context};
    broker_describe_acls(&exchange);
    CHECK(!exchange.output.failed && exchange.output.piece_count == 1);
    memory_end(&exchange);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct subject whole;
    struct span source = span_of(data, size);
    struct kafka_arena arena = {whole.memory, MEMORY};
    struct kafka_request request;
    enum kafka_fault fault = kafka_request_read(source, &arena, &request);
    CHECK(!fault == !request.fault_field);
    CHECK(kafka_fault_text(fault) && kafka_api_name(request.header.api));
    if (fault == KAFKA_FAULT_NONE) {
        const struct kafka_api_entry *api = kafka_api_find((int16_t)request.header.api);
        if (!write_again(&whole, api, request.header.version, request.produce))
            return 0;
        check_written(&whole, api, request.header.version);
        if (request.header.api == KAFKA_DESCRIBE_ACLS)
            answer_acls(&request, arena);
    }
    for (size_t step = 1; step <= size; step = step * 8 + 3)
        check_scan(fault ? NULL : &request, data, size, step);
    return 0;
}
