// Requests with something wrong in them, and records that do not lie where the request does.
#include "tests/test.h"
#include "tests/unit/storage/kafka/sample.h"

#define MEMORY 4096u

static uint8_t memory[MEMORY] __attribute__((aligned(8)));

// Produce version 7 by "c", without a transaction: acks -1, timeout 1000.
#define PRODUCE "0000 0007 00000001 0001'c' ffff ffff 000003e8 "
// Topic "t" with partition 5, up to its records.
#define PARTITION "00000001 0001't' 00000001 00000005 "
// Metadata version 9, the first flexible one, up to its topics.
#define METADATA "0003 0009 00000001 0001'c' 00 "

static enum kafka_fault read_request(struct span bytes, size_t room, struct kafka_request *request)
{
    struct kafka_arena arena = {memory, room};
    return kafka_request_read(bytes, &arena, request);
}

static void test_faults(void **state)
{
    static const struct {
        const char *bytes;
        enum kafka_fault fault;
        const char *field;
        size_t room; // MEMORY if 0
    } cases[] = {
        {PRODUCE PARTITION "00000003'abc'", KAFKA_FAULT_NONE, NULL, 0},
        {PRODUCE PARTITION "ffffffff", KAFKA_FAULT_NONE, NULL, 0},
        {"", KAFKA_FAULT_TRUNCATED, "header", 0},
        {"0000 0007 00000001 0005'abc'", KAFKA_FAULT_TRUNCATED, "header", 0},
        {"0004 0000 00000001 0001'c'", KAFKA_FAULT_API, "api_key", 0},
        {"ffff 0000 00000001 0001'c'", KAFKA_FAULT_API, "api_key", 0},
        {"0001 000e 00000001 0001'c' 00", KAFKA_FAULT_VERSION, "api_version", 0},
        {"0001 0003 00000001 0001'c'", KAFKA_FAULT_VERSION, "api_version", 0},
        {"0001 ffff 00000001 0001'c'", KAFKA_FAULT_VERSION, "api_version", 0},
        {PRODUCE "0000", KAFKA_FAULT_TRUNCATED, "topics", 0},
        {PRODUCE PARTITION "00000004'abc'", KAFKA_FAULT_LENGTH, "records", 0},
        {PRODUCE PARTITION "fffffffe", KAFKA_FAULT_LENGTH, "records", 0},
        {PRODUCE PARTITION "00000003'abcd'", KAFKA_FAULT_NONE, NULL, 0},
        {METADATA "00000000 01 00 00", KAFKA_FAULT_NONE, NULL, 0}, // librdkafka: all topics
        {PRODUCE "7fffffff 0001't'", KAFKA_FAULT_LENGTH, "topics", 0},
        {PRODUCE "ffffffff", KAFKA_FAULT_LENGTH, "topics", 0},
        {PRODUCE "00000001 ffff 00000000", KAFKA_FAULT_LENGTH, "name", 0},
        {PRODUCE "00000000", KAFKA_FAULT_TOO_LARGE, "request", 16},
        {PRODUCE PARTITION "00000000", KAFKA_FAULT_TOO_LARGE, "topics", 64},
        // No topics, three times true; then with tagged fields that nobody knows.
        {METADATA "01 010101 00", KAFKA_FAULT_NONE, NULL, 0},
        {METADATA "01 010101 02 0003'abc' 800100", KAFKA_FAULT_NONE, NULL, 0},
        {METADATA "01 010101 02 0003'abc'", KAFKA_FAULT_TRUNCATED, "tagged fields", 0},
        {METADATA "01 010101 01 0003'ab'", KAFKA_FAULT_TRUNCATED, "tagged fields", 0},
        {METADATA "ffffffff0f 010101 00", KAFKA_FAULT_LENGTH, "topics", 0},
        {METADATA "ffffffff1f 010101 00", KAFKA_FAULT_TRUNCATED, "topics", 0},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct kafka_request request;
        size_t room = cases[i].room ? cases[i].room : MEMORY;
        print_message("%s\n", cases[i].bytes);
        assert_int_equal(read_request(sample_bytes(cases[i].bytes), room, &request),
                         cases[i].fault);
        assert_string_equal(request.fault_field ? request.fault_field : "none",
                            cases[i].field ? cases[i].field : "none");
    }
}

static void test_produce(void **state)
{
    struct kafka_request request;
    struct span bytes = sample_bytes(PRODUCE PARTITION "00000003'abc'");
    assert_int_equal(read_request(bytes, MEMORY, &request), KAFKA_FAULT_NONE);
    assert_int_equal(request.header.api, KAFKA_PRODUCE);
    assert_int_equal(request.header.version, 7);
    assert_int_equal(request.header.correlation_id, 1);
    const struct kafka_produce_request *produce = request.produce;
    assert_null(produce->transactional_id.data);
    assert_int_equal(produce->acks, -1);
    assert_int_equal(produce->timeout_ms, 1000);
    assert_int_equal(produce->topics.count, 1);
    const struct kafka_produce_request_partition *partition =
        produce->topics.items->partitions.items;
    assert_int_equal(partition->index, 5);
    assert_ptr_equal(partition->records.data, bytes.data + bytes.size - 3);
    assert_int_equal(partition->records.size, 3);
}

// Who asks in a version that we do not speak is answered all the same.
static void test_an_unspoken_version_has_a_header(void **state)
{
    struct kafka_request request;
    assert_int_equal(read_request(sample_bytes("0012 0063 00000005 0001'c' 00"), MEMORY, &request),
                     KAFKA_FAULT_VERSION);
    assert_int_equal(request.header.api, KAFKA_API_VERSIONS);
    assert_int_equal(request.header.version, 99);
    assert_int_equal(request.header.correlation_id, 5);
}

// An element has two bytes at least, so 1 MiB has no 2^20 of them, whatever the arena would take.
static void test_a_count_needs_its_bytes(void **state)
{
    static uint8_t bytes[1u << 20];
    struct span head = sample_bytes("0003 0001 00000001 0001'c' 00100000");
    memcpy(bytes, head.data, head.size);
    struct kafka_request request;
    assert_int_equal(read_request(span_of(bytes, sizeof(bytes)), MEMORY, &request),
                     KAFKA_FAULT_LENGTH);
    assert_string_equal(request.fault_field, "topics");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_faults),
        cmocka_unit_test(test_produce),
        cmocka_unit_test(test_an_unspoken_version_has_a_header),
        cmocka_unit_test(test_a_count_needs_its_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
