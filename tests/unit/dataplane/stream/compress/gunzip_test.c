// The gzip decoder, with members that zlib has written, in random slices and output sizes.
#include "dataplane/stream/compress/gunzip.h"

#define ZLIB_CONST
#include <string.h>
#include <zlib.h>

#include "base/hash/random.h"
#include "base/transport/transport.h"
#include "tests/test.h"

#define TEXT_SIZE 100000U
#define SPACE     (4 * TEXT_SIZE)
#define ROUNDS    (400U / TEST_SHARE)

static uint8_t text[TEXT_SIZE], packed[SPACE], decoded[SPACE];
static struct random generator;
static struct transport *transport;

// Small numbers are as likely as large ones.
static size_t random_size(uint32_t max_bits)
{
    return 1 + random_below(&generator, 1U << random_below(&generator, max_bits + 1));
}

static uint8_t *sometimes(char *field)
{
    return random_below(&generator, 2) ? (uint8_t *)field : NULL;
}

// Returns the end of the member.
static size_t add_member(size_t at, struct span part)
{
    static char name[] = "page.html";
    gz_header header = {.extra = sometimes(name),
                        .extra_len = 4,
                        .name = sometimes(name),
                        .comment = sometimes(name),
                        .hcrc = (int)random_below(&generator, 2)};
    z_stream stream = {.next_in = part.data,
                       .avail_in = (uInt)part.size,
                       .next_out = packed + at,
                       .avail_out = (uInt)(SPACE - at)};
    assert_int_equal(deflateInit2(&stream, (int)random_below(&generator, 7), Z_DEFLATED, 31, 8,
                                  random_below(&generator, 4) ? Z_DEFAULT_STRATEGY : Z_FIXED),
                     Z_OK);
    assert_int_equal(deflateSetHeader(&stream, &header), Z_OK);
    assert_int_equal(deflate(&stream, Z_FINISH), Z_STREAM_END);
    deflateEnd(&stream);
    return SPACE - stream.avail_out;
}

// Packs the start of `text` in one to three members. `*last_at` becomes the start of the last.
static struct span pack(size_t *text_size, size_t *last_at)
{
    size_t size = 0;
    *text_size = 0;
    for (size_t members = random_size(1) + random_below(&generator, 2); members > 0; members--) {
        size_t part_size = random_size(15) - 1;
        *last_at = size;
        size = add_member(size, span_of(text + *text_size, part_size));
        *text_size += part_size;
    }
    return span_of(packed, size);
}

// Returns the size of the output, or SIZE_MAX if the input is corrupt or incomplete.
static size_t unpack(struct span input)
{
    struct gunzip *gunzip = gunzip_create(transport_buffers(transport));
    assert_non_null(gunzip);
    const uint32_t bits = (uint32_t)random_below(&generator, 14);
    size_t used = 0;
    bool is_valid = true;
    for (bool has_ended = false; is_valid && !has_ended && used < SPACE / 2;) {
        size_t offered = random_size(bits);
        offered = offered < input.size ? offered : input.size;
        struct span slice = span_of(input.data, offered);
        size_t size = random_size(13);
        is_valid = gunzip_run(gunzip, &slice, decoded + used, &size);
        assert_true(!is_valid || offered == 0 || slice.size < offered || size > 0);
        input = span_of(slice.data, input.size - (offered - slice.size));
        used += size;
        has_ended = offered == 0 && size == 0;
    }
    is_valid &= gunzip_is_complete(gunzip);
    gunzip_destroy(gunzip);
    return is_valid ? used : SIZE_MAX;
}

static void every_division_gives_the_text(void **state)
{
    for (uint32_t round = 0; round < ROUNDS; round++) {
        size_t text_size;
        size_t last_at;
        const struct span input = pack(&text_size, &last_at);
        assert_int_equal(unpack(input), text_size);
        assert_memory_equal(decoded, text, text_size);
    }
}

static void a_cut_member_is_incomplete(void **state)
{
    for (uint32_t round = 0; round < ROUNDS; round++) {
        size_t text_size;
        size_t last_at;
        struct span input = pack(&text_size, &last_at);
        input.size -= 1 + (random_size(15) % (input.size - last_at - 1));
        assert_int_equal(unpack(input), SIZE_MAX);
    }
}

// A change in a header's name or time does not affect the text.
static void a_changed_bit_never_changes_the_text(void **state)
{
    for (uint32_t round = 0; round < ROUNDS; round++) {
        size_t text_size;
        size_t last_at;
        const struct span input = pack(&text_size, &last_at);
        packed[random_below(&generator, input.size)] ^=
            (uint8_t)(1U << random_below(&generator, 8));
        size_t size = unpack(input);
        assert_true(size == SIZE_MAX || (size == text_size && memcmp(decoded, text, size) == 0));
    }
}

int main(void)
{
    const struct transport_options options = {.connections = 4, .memory_bytes = 4U << 20};
    char errbuf[RING_WHY_SIZE];
    if (transport_create(&options, &transport, errbuf) != ERROR_NONE)
        return 1;
    generator = random_from_seed(1);
    for (size_t i = 0; i < TEXT_SIZE; i++)
        text[i] = i > 300 && random_below(&generator, 8) ? text[i - 300] : (uint8_t)random_size(8);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_division_gives_the_text),
        cmocka_unit_test(a_cut_member_is_incomplete),
        cmocka_unit_test(a_changed_bit_never_changes_the_text),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    transport_destroy(transport);
    return failed;
}
