#include "controlplane/cluster/inbox.h"

#include <stdlib.h>

#include "base/bytes/byteorder.h"
#include "base/hash/random.h"
#include "tests/test.h"

#define SIZE_MAX_TAKEN 20000u
#define STREAM_SIZE    (1u << 20)

struct taker {
    uint32_t count;  // of messages
    uint64_t sum;    // of their bytes
    uint32_t wanted; // messages
};

static bool take(void *context, struct span message)
{
    struct taker *taker = context;
    taker->count++;
    for (size_t i = 0; i < message.size; i++)
        taker->sum = taker->sum * 31 + message.data[i];
    return taker->count != taker->wanted;
}

static size_t write_messages(uint8_t *stream, struct random *random, struct taker *expected)
{
    size_t used = 0;
    for (;;) {
        uint64_t most = random_below(random, 2) ? SIZE_MAX_TAKEN : 9;
        uint32_t size = 1 + (uint32_t)random_below(random, most);
        if (used + INBOX_SIZE_BYTES + size > STREAM_SIZE)
            return used;
        store_be32(stream + used, size);
        for (uint32_t i = 0; i < size; i++)
            stream[used + INBOX_SIZE_BYTES + i] = (uint8_t)random_next(random);
        take(expected, span_of(stream + used + INBOX_SIZE_BYTES, size));
        used += INBOX_SIZE_BYTES + size;
    }
}

static void messages_are_whole_however_they_come(void **state)
{
    uint8_t *stream = malloc(STREAM_SIZE);
    for (uint64_t seed = 0; seed < 20 / TEST_SHARE; seed++) {
        struct random random = random_from_seed(seed);
        struct taker expected = {0}, got = {0};
        size_t size = write_messages(stream, &random, &expected), at = 0;
        struct inbox inbox = {.size_max = SIZE_MAX_TAKEN};
        while (at < size) {
            size_t piece = 1 + random_below(&random, random_below(&random, 3) ? 8 : 70000);
            piece = piece < size - at ? piece : size - at;
            assert_true(inbox_take(&inbox, span_of(stream + at, piece), take, &got));
            at += piece;
        }
        assert_int_equal(got.count, expected.count);
        assert_true(got.sum == expected.sum);
        inbox_fini(&inbox);
    }
    free(stream);
}

static void what_is_too_long_or_empty_ends_it(void **state)
{
    for (uint32_t size = 0; size <= SIZE_MAX_TAKEN + 1; size += SIZE_MAX_TAKEN + 1) {
        struct inbox whole = {.size_max = SIZE_MAX_TAKEN}, split = whole;
        struct taker got = {0};
        uint8_t head[INBOX_SIZE_BYTES];
        store_be32(head, size);
        assert_false(inbox_take(&whole, span_of(head, sizeof(head)), take, &got));
        assert_true(inbox_take(&split, span_of(head, 3), take, &got));
        assert_false(inbox_take(&split, span_of(head + 3, 1), take, &got) &&
                     inbox_take(&split, span_of(head, 1), take, &got));
        assert_int_equal(got.count, 0);
        inbox_fini(&whole);
        inbox_fini(&split);
    }
}

static void who_wants_no_more_gets_no_more(void **state)
{
    static const uint8_t two[] = {0, 0, 0, 1, 'a', 0, 0, 0, 1, 'b'};
    struct inbox inbox = {.size_max = SIZE_MAX_TAKEN};
    struct taker got = {.wanted = 1};
    assert_false(inbox_take(&inbox, span_of(two, sizeof(two)), take, &got));
    assert_int_equal(got.count, 1);
    inbox_fini(&inbox);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_are_whole_however_they_come),
        cmocka_unit_test(what_is_too_long_or_empty_ends_it),
        cmocka_unit_test(who_wants_no_more_gets_no_more),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
