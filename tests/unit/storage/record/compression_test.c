#include "storage/record/compression.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes/byteorder.h"
#include "tests/test.h"

#define LARGEST 300000u // more than one block of any of them

static struct compressor *compressor;
static uint8_t plain[LARGEST], packed[COMPRESSED_SIZE_MAX(LARGEST) + 1], unpacked[LARGEST];

// Even, then random, then few different bytes.
static void fill(size_t size, int content)
{
    static const uint64_t kinds[] = {1, 256, 10};
    uint64_t state = 88172645463325252u;
    for (size_t i = 0; i < size; i++) {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        plain[i] = (uint8_t)(state % kinds[content]);
    }
}

static void check_one(enum compression kind, size_t size)
{
    size_t packed_size = 0, out = 0;
    assert_int_equal(
        compressor_compress(compressor, kind, span_of(plain, size), packed, &packed_size),
        ERROR_NONE);
    assert_true(packed_size <= COMPRESSED_SIZE_MAX(size));
    struct span in = span_of(packed, packed_size);
    assert_int_equal(compressor_decompress(compressor, kind, in, unpacked, size, &out), ERROR_NONE);
    assert_int_equal(out, size);
    assert_memory_equal(unpacked, plain, size);
    assert_int_equal(compressor_decompress(compressor, kind, in, unpacked, size - 1, &out),
                     ERROR_TOO_LARGE);
    in.size--;
    assert_true(compressor_decompress(compressor, kind, in, unpacked, size, &out) < 0);
    in.size += 2;
    packed[packed_size] = 1;
    assert_int_equal(compressor_decompress(compressor, kind, in, unpacked, size, &out),
                     ERROR_INVALID);
}

static void what_was_compressed_comes_back(void **state)
{
    static const size_t sizes[] = {1, 2, 100, 4096, 65536, 65537, LARGEST};
    for (enum compression kind = COMPRESSION_GZIP; kind < COMPRESSION_COUNT; kind++)
        for (int content = 0; content < 3; content++)
            for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
                fill(sizes[i], content);
                check_one(kind, sizes[i]);
            }
}

// Java's clients write blocks of 32 KiB, each with its size.
static void snappys_frames_hold_many_blocks(void **state)
{
    static const uint8_t header[16] = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0,
                                       0,    0,   0,   1,   0,   0,   0,   1};
    const size_t block = 32768, size = 5 * block + 77;
    size_t at = sizeof(header), out;
    memcpy(packed, header, sizeof(header));
    fill(size, 2);
    for (size_t from = 0; from < size; from += block) {
        size_t left = size - from, written;
        assert_int_equal(compressor_compress(compressor, COMPRESSION_SNAPPY,
                                             span_of(plain + from, left < block ? left : block),
                                             packed + at + 4, &written),
                         ERROR_NONE);
        store_be32(packed + at, (uint32_t)written);
        at += 4 + written;
    }
    struct span in = span_of(packed, at);
    assert_int_equal(
        compressor_decompress(compressor, COMPRESSION_SNAPPY, in, unpacked, size, &out),
        ERROR_NONE);
    assert_int_equal(out, size);
    assert_memory_equal(unpacked, plain, size);
    assert_int_equal(
        compressor_decompress(compressor, COMPRESSION_SNAPPY, in, unpacked, size - 1, &out),
        ERROR_TOO_LARGE);
    in.size -= 1;
    assert_int_equal(
        compressor_decompress(compressor, COMPRESSION_SNAPPY, in, unpacked, size, &out),
        ERROR_INVALID);
}

static void what_is_none_of_them_is_told(void **state)
{
    const struct span in = span_of("no compression makes this", 25);
    size_t out;
    for (int kind = 0; kind < 8; kind++) {
        bool known = kind != COMPRESSION_NONE && kind < COMPRESSION_COUNT;
        assert_int_equal(compressor_decompress(compressor, (enum compression)kind, in, unpacked,
                                               sizeof(unpacked), &out),
                         known ? ERROR_INVALID : ERROR_UNSUPPORTED);
    }
    assert_string_equal(compression_name(COMPRESSION_ZSTD), "zstd");
    assert_string_equal(compression_name((enum compression)7), "unknown");
}

static int create(void **state)
{
    return compressor_create(&compressor);
}

static int destroy(void **state)
{
    compressor_destroy(compressor);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_compressed_comes_back),
        cmocka_unit_test(snappys_frames_hold_many_blocks),
        cmocka_unit_test(what_is_none_of_them_is_told),
    };
    return cmocka_run_group_tests(tests, create, destroy);
}
