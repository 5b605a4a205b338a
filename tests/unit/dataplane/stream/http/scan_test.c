#include "dataplane/stream/http/scan_priv.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash/random.h"
#include "tests/test.h"

static const char token[] = "!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyz"
                            "ABCDEFGHIJKLMNOPQRSTUVWXYZ"; // RFC 9110 section 5.6.2

static void assert_same(struct scan one, struct scan other)
{
    assert_int_equal(one.lf, other.lf);
    assert_int_equal(one.cr, other.cr);
    assert_int_equal(one.stop, other.stop);
    assert_int_equal(one.wrong, other.wrong);
}

static void each_byte_is_what_the_standard_says(void **state)
{
    uint8_t bytes[SCAN_BYTES];
    for (int byte = 0; byte < 256; byte++) {
        memset(bytes, byte, sizeof(bytes));
        bool stop = byte == 0 || !strchr(token, byte);
        bool wrong = (byte < 0x20 && !strchr("\t\r\n", byte)) || byte == 0 || byte == 0x7f;
        assert_same(scan_plain(bytes), (struct scan){.lf = byte == '\n' ? UINT32_MAX : 0,
                                                     .cr = byte == '\r' ? UINT32_MAX : 0,
                                                     .stop = stop ? UINT32_MAX : 0,
                                                     .wrong = wrong ? UINT32_MAX : 0});
    }
}

static void vectors_see_what_plain_c_sees(void **state)
{
    struct random random = random_from_seed(7);
    uint8_t bytes[SCAN_BYTES];
    for (int turn = 0; turn < 100000; turn++) {
        for (size_t i = 0; i < sizeof(bytes); i++)
            bytes[i] = (uint8_t)random_below(&random, turn % 2 ? 256 : 64);
        struct scan plain = scan_plain(bytes);
#ifdef __SSSE3__
        assert_same(scan_ssse3(bytes), plain);
#endif
#ifdef __AVX2__
        assert_same(scan_avx2(bytes), plain);
#endif
        assert_same(scan_block(bytes), scan_join(plain, scan_plain(bytes + SCAN_HALF), SCAN_HALF));
    }
}

// In memory of exactly its size: the address sanitizer sees a read beyond.
static void the_rest_is_seen_without_what_is_around_it(void **state)
{
    struct random random = random_from_seed(8);
    for (size_t size = 1; size < 3 * SCAN_BYTES; size++) {
        uint8_t *bytes = malloc(size);
        assert_non_null(bytes);
        for (size_t i = 0; i < size; i++)
            bytes[i] = (uint8_t)random_below(&random, 64);
        for (size_t left = 1; left <= size && left < SCAN_BYTES; left++) {
            uint8_t padded[SCAN_BYTES];
            memset(padded, 'a', sizeof(padded)); // which has no bit
            memcpy(padded, bytes + size - left, left);
            assert_same(scan_rest(span_of(bytes, size), size - left), scan_block(padded));
        }
        free(bytes);
    }
}

static void a_span_ends_at_the_first_other_byte(void **state)
{
    uint8_t *bytes = malloc(70);
    assert_non_null(bytes);
    for (size_t size = 0; size <= 70; size++) {
        memset(bytes, 'a', 70);
        assert_int_equal(scan_span(&scan_token, span_of(bytes + 70 - size, size)), size);
        for (size_t at = 0; at < size; at++) {
            bytes[at] = at % 2 ? ':' : 0xe1; // which is 'a' but for its highest bit
            assert_int_equal(scan_span(&scan_token, span_of(bytes, size)), at);
            bytes[at] = 'a';
        }
    }
    free(bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_byte_is_what_the_standard_says),
        cmocka_unit_test(vectors_see_what_plain_c_sees),
        cmocka_unit_test(the_rest_is_seen_without_what_is_around_it),
        cmocka_unit_test(a_span_ends_at_the_first_other_byte),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
