#include "base/bytes/byte_writer.h"

#include "tests/test.h"

static void fills_its_buffer_exactly(void **state)
{
    uint8_t bytes[3];
    struct byte_writer out = byte_writer_of(bytes, sizeof(bytes));
    bytes_put_string(&out, "ab");
    bytes_put_u8(&out, 'c');
    bytes_put(&out, span_of(NULL, 0));
    assert_false(out.failed);
    assert_true(span_is_text(bytes_written(&out), "abc"));
}

static void ignores_writes_after_one_that_does_not_fit(void **state)
{
    uint8_t bytes[3];
    struct byte_writer out = byte_writer_of(bytes, sizeof(bytes));
    bytes_put_string(&out, "abcd");
    bytes_put_u8(&out, 'e');
    assert_true(out.failed);
    assert_int_equal(out.size, 0);
}

static void appends_in_network_order(void **state)
{
    uint8_t bytes[17];
    uint8_t *at = append_be32(append_be16(bytes, 0x6162), 0x63646566);
    at = append_percent(append_be64(at, 0x3132333435363738), 0xaf);
    assert_true(span_is_text(span_of(bytes, (size_t)(at - bytes)), "abcdef12345678%AF"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fills_its_buffer_exactly),
        cmocka_unit_test(ignores_writes_after_one_that_does_not_fit),
        cmocka_unit_test(appends_in_network_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
