// A Produce request comes in piece by piece: where its records begin is known as soon as their
// length is there.
#include "tests/test.h"
#include "tests/unit/storage/kafka/sample.h"

#define PRODUCE "0000 0007 00000001 0001'c' ffff 0001 000003e8 00000001 0001't' "
#define RECORDS 300u

static void test_records_are_found_once_their_length_is_there(void **state)
{
    // Two partitions: 300 bytes of records in the first, none in the second.
    static const struct {
        const char *version, *head, *tail;
    } requests[] = {
        {"7", PRODUCE "00000002 00000005 0000012c", "00000006 ffffffff"},
        {"9, flexible", "0000 0009 00000001 0001'c' 00 00 0001 000003e8 02 02't' 03 00000005 ad02",
         "00 00000006 00 00 00 00"},
    };
    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++) {
        print_message("version %s\n", requests[i].version);
        struct span head = sample_bytes(requests[i].head), tail = sample_bytes(requests[i].tail);
        uint8_t bytes[256 + RECORDS] = {0};
        memcpy(bytes, head.data, head.size);
        memcpy(bytes + head.size + RECORDS, tail.data, tail.size);
        struct kafka_scan scan = {.request_bytes = head.size + RECORDS + tail.size};
        size_t position = 0, size = 0, all = scan.request_bytes;
        for (size_t there = 0; there < head.size; there++)
            assert_int_equal(kafka_scan_next(&scan, span_of(bytes, there), &position, &size),
                             KAFKA_SCAN_MORE);
        for (int turn = 0; turn < 2; turn++) { // asked again, it says the same
            assert_int_equal(kafka_scan_next(&scan, head, &position, &size), KAFKA_SCAN_RECORDS);
            assert_int_equal(position, head.size);
            assert_int_equal(size, RECORDS);
        }
        for (size_t there = head.size + RECORDS; there < all; there++)
            assert_int_equal(kafka_scan_next(&scan, span_of(bytes, there), &position, &size),
                             KAFKA_SCAN_MORE);
        assert_int_equal(kafka_scan_next(&scan, span_of(bytes, all), &position, &size),
                         KAFKA_SCAN_END);
    }
}

// Who leaves the first records where they are finds the next ones all the same.
static void test_records_may_stay(void **state)
{
    struct span request =
        sample_bytes(PRODUCE "00000002 00000005 00000003'abc' 00000006 00000004'defg'");
    struct span two = {request.data, request.size - 13}, most = {request.data, request.size - 1};
    struct kafka_scan scan = {.request_bytes = request.size};
    size_t position, size;
    assert_int_equal(kafka_scan_next(&scan, two, &position, &size), KAFKA_SCAN_RECORDS);
    assert_int_equal(size, 3);
    assert_int_equal(kafka_scan_next(&scan, most, &position, &size), KAFKA_SCAN_RECORDS);
    assert_int_equal(size, 4);
    assert_int_equal(position, request.size - 4);
    assert_int_equal(kafka_scan_next(&scan, request, &position, &size), KAFKA_SCAN_END);
}

static void test_nothing_to_find(void **state)
{
    static const struct {
        const char *name, *bytes;
        size_t records_bytes_max;
    } cases[] = {
        {"another API", "0001 0004 00000001", 1000},
        {"no API", "0005 0004 00000001", 1000},
        {"no version", "0000 0063 00000001", 1000},
        {"records beyond the request", PRODUCE "00000001 00000005 00000100", 255},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        print_message("%s\n", cases[i].name);
        struct span bytes = sample_bytes(cases[i].bytes);
        struct kafka_scan scan = {.request_bytes = bytes.size + cases[i].records_bytes_max};
        size_t position, size;
        for (int turn = 0; turn < 2; turn++)
            assert_int_equal(kafka_scan_next(&scan, bytes, &position, &size), KAFKA_SCAN_END);
    }
}

// Whoever sends tagged fields for ever, a few bytes at a time, must not have them passed anew each
// time.
static void test_a_scan_does_not_wait_for_ever(void **state)
{
    static uint8_t bytes[8192]; // zeros: tags without a value
    struct span head = sample_bytes("0000 0009 00000001 0001'c' ffff7f");
    memcpy(bytes, head.data, head.size);
    struct kafka_scan scan = {.request_bytes = 1u << 20};
    size_t position, size;
    assert_int_equal(kafka_scan_next(&scan, span_of(bytes, 4096), &position, &size),
                     KAFKA_SCAN_MORE);
    assert_int_equal(kafka_scan_next(&scan, span_of(bytes, 8192), &position, &size),
                     KAFKA_SCAN_END);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_records_are_found_once_their_length_is_there),
        cmocka_unit_test(test_records_may_stay),
        cmocka_unit_test(test_nothing_to_find),
        cmocka_unit_test(test_a_scan_does_not_wait_for_ever),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
