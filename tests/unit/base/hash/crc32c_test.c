#include "base/hash/crc32c.h"

#include <stdlib.h>
#include <string.h>

#include "tests/test.h"

// RFC 3720 appendix B.4, which prints a CRC's first byte first.
static void the_standards_examples_hold(void **state)
{
    uint8_t zeros[32] = {0}, ones[32], up[32], down[32];
    memset(ones, 0xff, sizeof(ones));
    for (uint8_t i = 0; i < 32; i++) {
        up[i] = i;
        down[i] = 31 - i;
    }
    static const uint8_t read_command[48] = {
        0x01, 0xc0, 0, 0, 0, 0, 0,    0, 0,    0, 0, 0,    0, 0, 0, 0,
        0x14, 0,    0, 0, 0, 0, 0x04, 0, 0,    0, 0, 0x14, 0, 0, 0, 0x18,
        0x28, 0,    0, 0, 0, 0, 0,    0, 0x02, 0, 0, 0,    0, 0, 0, 0};
    const struct {
        struct span message;
        uint32_t crc;
    } rows[] = {
        {{zeros, 32}, 0x8a9136aa},
        {{ones, 32}, 0x62a8ab43},
        {{up, 32}, 0x46dd794e},
        {{down, 32}, 0x113fdb5c},
        {{read_command, 48}, 0xd9963a56},
        {{(const uint8_t *)"123456789", 9}, 0xe3069283}, // not the standard's, but everybody's
        {{NULL, 0}, 0},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        assert_int_equal(crc32c(0, rows[i].message), rows[i].crc);
        for (size_t cut = 0; cut < rows[i].message.size; cut++) {
            uint32_t head = crc32c(0, span_of(rows[i].message.data, cut));
            struct span rest = span_of(rows[i].message.data + cut, rows[i].message.size - cut);
            assert_int_equal(crc32c(head, rest), rows[i].crc);
        }
    }
}

static void check_replaced(uint8_t *message, size_t at, size_t replaced, size_t behind)
{
    size_t size = at + replaced + behind;
    uint32_t crc = crc32c(0, span_of(message, size));
    uint32_t before = crc32c(0, span_of(message + at, replaced));
    for (size_t i = 0; i < replaced; i++)
        message[at + i] ^= (uint8_t)(i * 37 + 1);
    uint32_t after = crc32c(0, span_of(message + at, replaced));
    assert_int_equal(crc32c_replace(crc, before, after, (uint32_t)behind),
                     crc32c(0, span_of(message, size)));
}

static void replaced_bytes_change_the_crc_without_the_rest(void **state)
{
    size_t room = (1u << 25) + 64;
    uint8_t *message = calloc(1, room);
    assert_non_null(message);
    for (size_t i = 0; i < 4096; i++)
        message[i] = (uint8_t)(i * i + 7);
    for (size_t behind = 0; behind < 600; behind++)
        check_replaced(message, behind % 9, 1 + behind % 23, behind);
    for (uint32_t bit = 9; bit <= 25; bit++)
        check_replaced(message, 5, 22, 1u << bit);
    check_replaced(message, 3, 8, (1u << 25) - 1);
    free(message);
}

// Too long to be tried: as many zero bytes in two steps are as many in one.
static void the_longest_distances_agree_with_their_halves(void **state)
{
    for (uint32_t bit = 1; bit < 32; bit++) {
        uint32_t half = crc32c_replace(0, 0, 0x12345678, 1u << (bit - 1));
        assert_int_equal(crc32c_replace(0, 0, half, 1u << (bit - 1)),
                         crc32c_replace(0, 0, 0x12345678, 1u << bit));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_standards_examples_hold),
        cmocka_unit_test(replaced_bytes_change_the_crc_without_the_rest),
        cmocka_unit_test(the_longest_distances_agree_with_their_halves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
