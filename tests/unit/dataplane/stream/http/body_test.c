// How chunks are read, whole and forged, is in smuggling_test.c; here is what that does not show.
#include "dataplane/stream/http/body.h"

#include <stdio.h>
#include <string.h>

#include "tests/test.h"

static void runs_stay_where_they_were_received(void **state)
{
    static const char bytes[] = "3\r\nabc\r\n4;x\r\ndefg\r\n0\r\n\r\n";
    struct http_chunks chunks;
    struct span received = span_of(bytes, strlen(bytes)), run;
    http_chunks_init(&chunks, 16);
    assert_int_equal(http_chunks_next(&chunks, &received, &run), HTTP_CHUNKS_RUN);
    assert_true((const char *)run.data == bytes + 3 && run.size == 3);
    assert_int_equal(http_chunks_next(&chunks, &received, &run), HTTP_CHUNKS_RUN);
    assert_true((const char *)run.data == bytes + 13 && run.size == 4);
    assert_int_equal(http_chunks_next(&chunks, &received, &run), HTTP_CHUNKS_END);
    assert_int_equal(received.size, 2); // the trailers' end
}

// A signature of each chunk may be as large as a chunk is, for as long as the body is.
static void content_pays_for_extensions(void **state)
{
    static const struct {
        const char *chunk;
        int passed; // chunks before one is refused; 100: all
    } rows[] = {
        {"4;abcd\r\nwxyz\r\n", 100},
        {"4;abcde\r\nwxyz\r\n", 12},  // a byte of debt each; with 12, five more are over the limit
        {"00000001  \r\nw\r\n", 100}, // padding is no debt
        {"1;abcdefgh\r\nw\r\n", 2},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct http_chunks chunks;
        struct span run;
        http_chunks_init(&chunks, 16);
        int passed = 0;
        enum http_chunks_verdict verdict = HTTP_CHUNKS_MORE;
        while (passed < 100 && verdict != HTTP_CHUNKS_BAD) {
            struct span received = span_of(rows[i].chunk, strlen(rows[i].chunk));
            while ((verdict = http_chunks_next(&chunks, &received, &run)) == HTTP_CHUNKS_RUN)
                ;
            passed += verdict == HTTP_CHUNKS_MORE;
        }
        assert_int_equal(passed, rows[i].passed);
        assert_int_equal(chunks.fault, passed < 100 ? HTTP_FAULT_CHUNK_EXTENSION : HTTP_FAULT_NONE);
    }
}

struct outcome {
    struct http_chunks chunks;
    enum http_chunks_verdict verdict;
    size_t taken, content;
};

static struct outcome read_in_steps(struct span bytes, size_t step, bool lenient)
{
    struct outcome outcome = {.verdict = HTTP_CHUNKS_MORE};
    http_chunks_init(&outcome.chunks, 16);
    outcome.chunks.lenient = lenient;
    while (outcome.verdict == HTTP_CHUNKS_MORE && outcome.taken < bytes.size) {
        struct span run, received = span_of(bytes.data + outcome.taken, step);
        while ((outcome.verdict = http_chunks_next(&outcome.chunks, &received, &run)) ==
               HTTP_CHUNKS_RUN)
            outcome.content += run.size;
        outcome.taken += step - received.size;
    }
    return outcome;
}

// Single bytes never take the fast path. All texts of seven of these bytes follow a chunk.
static void framing_means_the_same_whole_and_in_single_bytes(void **state)
{
    static const char alphabet[] = "\r\n0a; ";
    char text[] = "1;extension\r\nx.......\r\n0123456789\r\n0\r\n";
    char *const varied = strchr(text, '.');
    const struct span bytes = span_of(text, strlen(text));
    for (uint32_t number = 0; number < 2 * 279936; number++) {
        for (uint32_t i = 0, rest = number / 2; i < 7; i++, rest /= 6)
            varied[i] = alphabet[rest % 6];
        const struct outcome whole = read_in_steps(bytes, bytes.size, number % 2);
        const struct outcome single = read_in_steps(bytes, 1, number % 2);
        assert_true(whole.verdict == single.verdict && whole.chunks.fault == single.chunks.fault &&
                    whole.taken == single.taken && whole.content == single.content &&
                    whole.chunks.extensions == single.chunks.extensions);
    }
}

static void a_head_says_the_size_in_the_fewest_digits(void **state)
{
    for (int bits = 0; bits < 64; bits++) {
        for (int below = 0; below < 2; below++) {
            uint64_t size = ((uint64_t)1 << bits) - (uint64_t)below;
            if (size == 0)
                continue;
            uint8_t out[HTTP_CHUNK_HEAD_MAX];
            char expected[32];
            snprintf(expected, sizeof(expected), "%lx\r\n", (unsigned long)size);
            assert_int_equal(http_chunk_head(out, size), strlen(expected));
            assert_memory_equal(out, expected, strlen(expected));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(runs_stay_where_they_were_received),
        cmocka_unit_test(content_pays_for_extensions),
        cmocka_unit_test(framing_means_the_same_whole_and_in_single_bytes),
        cmocka_unit_test(a_head_says_the_size_in_the_fewest_digits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
