#include "base/bytes/varint.h"

#include "tests/test.h"

// protobuf's own examples of sint64, the edges of each length, and the extremes.
static void values_have_their_bytes(void **state)
{
    static const struct {
        int64_t value;
        size_t size;
        uint8_t bytes[VARINT_SIZE_MAX];
    } rows[] = {
        {0, 1, {0}},
        {-1, 1, {1}},
        {1, 1, {2}},
        {-2, 1, {3}},
        {63, 1, {0x7e}},
        {-64, 1, {0x7f}},
        {64, 2, {0x80, 0x01}},
        {8191, 2, {0xfe, 0x7f}},
        {8192, 3, {0x80, 0x80, 0x01}},
        {0x7fffffff, 5, {0xfe, 0xff, 0xff, 0xff, 0x0f}},
        {-0x80000000ll, 5, {0xff, 0xff, 0xff, 0xff, 0x0f}},
        {INT64_MAX, 10, {0xfe, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01}},
        {INT64_MIN, 10, {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01}},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        uint8_t out[VARINT_SIZE_MAX];
        assert_int_equal(varint_size(rows[i].value), rows[i].size);
        assert_ptr_equal(varint_write(out, rows[i].value), out + rows[i].size);
        assert_memory_equal(out, rows[i].bytes, rows[i].size);
        struct cursor cursor = cursor_of(span_of(out, rows[i].size));
        assert_int_equal(varint_read(&cursor), rows[i].value);
        assert_true(cursor_ok(&cursor) && cursor_left(&cursor) == 0);
        cursor = cursor_of(span_of(out, rows[i].size - 1));
        varint_read(&cursor);
        assert_false(cursor_ok(&cursor));
    }
}

static void a_32_bit_value_has_at_most_five_bytes(void **state)
{
    static const struct {
        uint8_t bytes[6];
        bool valid;
    } rows[] = {
        {{0xff, 0xff, 0xff, 0xff, 0x0f}, true},
        {{0x80, 0x80, 0x80, 0x80, 0x10}, false},
        {{0x80, 0x80, 0x80, 0x80, 0x80, 0x00}, false},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct cursor cursor = cursor_of(span_of(rows[i].bytes, sizeof(rows[i].bytes)));
        assert_int_equal(uvarint_read32(&cursor), rows[i].valid ? UINT32_MAX : 0);
        assert_int_equal(cursor_ok(&cursor), rows[i].valid);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_have_their_bytes),
        cmocka_unit_test(a_32_bit_value_has_at_most_five_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
