// Messages that make no sense do not get further than message_parse(). What does comes out as it
// went in: tests/fuzz/cluster_message_fuzz.c.
#include "controlplane/cluster/message.h"

#include <stdlib.h>

#include "tests/test.h"

#define TERM 7u

static const uint8_t membership[] = {1, 1, 0, 0, 0, 0,   0, 0, 0, 1, 0, 0,
                                     0, 0, 0, 0, 0, 'a', 0, 1, 0, 0, 0, 0};
static const uint8_t without_voters[] = {1, 1, 0, 0, 0, 0,   0, 0, 0, 1, 0, 0,
                                         0, 0, 0, 0, 0, 'a', 0, 2, 0, 0, 0, 0};
static const uint8_t too_many[] = {1, 9, 0, 0, 0, 0,   0, 0, 0, 1, 0, 0,
                                   0, 0, 0, 0, 0, 'a', 0, 1, 0, 0, 0, 0};
static const uint8_t command[] = {0, 0, 0, 1, 'x'};
static const uint8_t half_a_command[] = {0, 0, 0, 2, 'x'};

#define SPAN(bytes) {.data = (bytes), .size = sizeof(bytes)}

#define APPEND(prev, prev_of, ...)                        \
    {                                                     \
        .kind = MESSAGE_APPEND, .term = TERM, .append = { \
            .prev_index = (prev),                         \
            .prev_term = (prev_of),                       \
            .count = 1,                                   \
            .entries = {__VA_ARGS__}                      \
        }                                                 \
    }

#define SNAPSHOT(at, of, since, members)                      \
    {                                                         \
        .kind = MESSAGE_SNAPSHOT, .term = TERM, .snapshot = { \
            .index = (at),                                    \
            .term = (of),                                     \
            .membership_index = (since),                      \
            .membership = SPAN(members)                       \
        }                                                     \
    }

static enum error read_back(const struct message *message, size_t cut)
{
    static struct message again;
    struct message addressed = *message;
    struct span bytes;
    addressed.address = "a";
    assert_int_equal(message_write(&addressed, &bytes), ERROR_NONE);
    enum error error = message_parse(span_of(bytes.data, bytes.size - cut), &again);
    free((void *)(uintptr_t)bytes.data);
    return error;
}

static void what_makes_sense_is_read(void **state)
{
    static const struct message messages[] = {
        APPEND(0, 0, {.term = 1, .kind = ENTRY_MEMBERSHIP, .data = SPAN(membership)}),
        APPEND(5, 3, {.term = 3, .kind = ENTRY_COMMAND, .data = SPAN(command)}),
        APPEND(5, 3, {.term = TERM, .kind = ENTRY_BARRIER}),
        SNAPSHOT(5, 3, 1, membership),
        {.kind = MESSAGE_APPENDED, .term = TERM, .appended = {.rejected = 5, .last_index = 4}},
        {.kind = MESSAGE_VOTE, .term = TERM, .vote = {.last_index = 5, .last_term = 3}},
        {.kind = MESSAGE_VOTED, .term = TERM, .voted = {.granted = true}},
        {.kind = MESSAGE_TAKE_OVER, .term = TERM, .take_over = {.last_index = 5, .last_term = 3}},
        {.kind = MESSAGE_READ, .term = TERM, .round = 1},
        {.kind = MESSAGE_PULSE, .term = TERM},
        {.kind = MESSAGE_PULSE_ANSWERED, .term = TERM},
    };
    for (size_t i = 0; i < sizeof(messages) / sizeof(messages[0]); i++) {
        assert_int_equal(read_back(&messages[i], 0), ERROR_NONE);
        assert_int_equal(read_back(&messages[i], 1), ERROR_INVALID);
    }
}

static void what_makes_no_sense_is_refused(void **state)
{
    static const struct message messages[] = {
        // The first entry of all is no membership.
        APPEND(0, 0, {.term = 1, .kind = ENTRY_COMMAND, .data = SPAN(command)}),
        // An entry without a term, of a later term than the sender's, of an earlier one than the
        // last.
        APPEND(5, 3, {.term = 0, .kind = ENTRY_BARRIER}),
        APPEND(5, 3, {.term = TERM + 1, .kind = ENTRY_BARRIER}),
        APPEND(5, 3, {.term = 2, .kind = ENTRY_BARRIER}),
        // An index without a term, and the other way round.
        APPEND(5, 0, {.term = 3, .kind = ENTRY_BARRIER}),
        APPEND(0, 3, {.term = 3, .kind = ENTRY_MEMBERSHIP, .data = SPAN(membership)}),
        APPEND(5, 3, {.term = 3, .kind = (enum entry_kind)4}),
        APPEND(5, 3, {.term = 3, .kind = ENTRY_COMMAND}),
        APPEND(5, 3, {.term = 3, .kind = ENTRY_COMMAND, .data = SPAN(half_a_command)}),
        APPEND(5, 3, {.term = 3, .kind = ENTRY_MEMBERSHIP, .data = SPAN(without_voters)}),
        APPEND(5, 3, {.term = 3, .kind = ENTRY_MEMBERSHIP, .data = SPAN(too_many)}),
        APPEND(MESSAGE_INDEX_MAX + 1, 3, {.term = 3, .kind = ENTRY_BARRIER}),
        SNAPSHOT(0, 0, 0, membership),
        SNAPSHOT(5, TERM + 1, 1, membership),
        SNAPSHOT(5, 3, 6, membership),
        SNAPSHOT(5, 3, 1, without_voters),
        // Something is refused that is there.
        {.kind = MESSAGE_APPENDED, .term = TERM, .appended = {.rejected = 5, .last_index = 5}},
        {.kind = MESSAGE_VOTE, .term = TERM, .vote = {.last_index = 5, .last_term = TERM + 1}},
        {.kind = MESSAGE_READ, .term = 0},
    };
    for (size_t i = 0; i < sizeof(messages) / sizeof(messages[0]); i++)
        if (read_back(&messages[i], 0) != ERROR_INVALID)
            fail_msg("message %zu is taken", i);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_makes_sense_is_read),
        cmocka_unit_test(what_makes_no_sense_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
