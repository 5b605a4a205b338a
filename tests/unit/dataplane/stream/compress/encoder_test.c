// The gzip encoders with random slices, flushes and output sizes. zlib decodes what they write.
#define ZLIB_CONST
#include <string.h>
#include <zlib.h>

#include "base/hash/random.h"
#include "dataplane/stream/compress/encoder_priv.h"
#include "tests/test.h"

#define TEXT_SIZE 200000U

static uint8_t text[TEXT_SIZE], decoded[TEXT_SIZE + 1];
static struct random generator;

// Small numbers are as likely as large ones.
static size_t random_size(uint32_t max_bits)
{
    return 1 + random_below(&generator, 1U << random_below(&generator, max_bits + 1));
}

// Repeats earlier parts, between runs of bytes that cannot be compressed.
static void fill_text(void)
{
    for (size_t at = 0; at < TEXT_SIZE;) {
        const size_t distance =
            at > 0 && random_below(&generator, 3) ? 1 + random_below(&generator, at) : 0;
        for (size_t left = random_size(10); left > 0 && at < TEXT_SIZE; left--, at++)
            text[at] = distance ? text[at - distance] : (uint8_t)random_next(&generator);
    }
}

// Reaches a goal, and decodes the output. Returns zlib's last result.
static int reach(const struct encoder *encoder, void *state, enum encoder_goal goal,
                 struct span slice, z_stream *decoder)
{
    static uint8_t in[1U << 16], out[1U << 14];
    struct encoder_io io = {.in = span_of(memcpy(in, slice.data, slice.size), slice.size)};
    int result = Z_OK;
    for (bool is_done = false; !is_done;) {
        io.out = out;
        io.capacity = 63 + random_size(13);
        const enum encoder_result step = encoder->step(state, goal, &io);
        assert_int_not_equal(step, ENCODER_FAILED);
        is_done = goal == ENCODER_CONSUME ? io.in.size == 0 : step == ENCODER_REACHED;
        decoder->next_in = out;
        decoder->avail_in = (uInt)(io.out - out);
        result = inflate(decoder, Z_SYNC_FLUSH);
        assert_int_equal(decoder->avail_in, 0);
    }
    memset(in, 0, slice.size); // the encoder must not need it any more
    return result;
}

static void check_stream(const struct encoder *encoder, void *state, size_t size)
{
    z_stream decoder = {.next_out = decoded, .avail_out = sizeof(decoded)};
    assert_int_equal(inflateInit2(&decoder, MAX_WBITS + 16), Z_OK);
    size_t at = 0;
    for (size_t slice = random_size(16); at + slice <= size; slice = random_size(16)) {
        reach(encoder, state, ENCODER_CONSUME, span_of(text + at, slice), &decoder);
        at += slice;
        if (random_below(&generator, 4) > 0)
            continue;
        reach(encoder, state, ENCODER_FLUSH, span_of("", 0), &decoder);
        assert_int_equal(decoder.total_out, at);
    }
    assert_int_equal(reach(encoder, state, ENCODER_FINISH, span_of(text + at, size - at), &decoder),
                     Z_STREAM_END);
    assert_int_equal(decoder.total_out, size);
    assert_memory_equal(decoded, text, size);
    inflateEnd(&decoder);
}

static void a_flush_delivers_all_input_so_far(void **unused)
{
    generator = random_from_seed(1);
    fill_text();
    for (uint32_t level = 1; level <= 2; level++) {
        const struct encoder *encoder = encoder_for(CONFIG_CODING_GZIP, level);
        void *state = NULL;
        for (size_t round = 0; round < 200; round++) {
            assert_true(encoder->begin(&state, level, UINT64_MAX));
            check_stream(encoder, state, round < 3 ? round : random_below(&generator, TEXT_SIZE));
        }
        encoder->destroy(state);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_flush_delivers_all_input_so_far),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
