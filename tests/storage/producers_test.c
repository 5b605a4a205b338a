// Idempotent producers: how many are known, and who is forgotten.
#include <stdlib.h>

#include "storage/log/partitions/producers.h"
#include "storage/record/batch.h"
#include "storage/record/batch_builder.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define PARTITIONS 65536u
#define PRODUCERS  3000u

// As when a topic with very many partitions is deleted.
static void who_wrote_to_what_is_gone_is_forgotten(void **state)
{
    struct producers *producers;
    uint64_t offset;
    assert_int_equal(producers_create(2 * PARTITIONS, PARTITIONS, &producers), ERROR_NONE);
    for (uint32_t i = 0; i < 2 * PARTITIONS; i++)
        producers_note(producers, i % 2, i, 0, 0, 1, i);
    for (uint32_t i = 1; i < PARTITIONS; i++)
        producers_forget(producers, i);
    for (uint32_t i = 0; i < 2 * PARTITIONS; i++)
        assert_int_equal(producers_judge(producers, i % 2, i, 0, 0, 1, &offset),
                         i % 2 == 0 ? PRODUCER_REPEATS : PRODUCER_GOES_ON);
    producers_destroy(producers);
}

static uint64_t append(struct small_log *log, int64_t producer, int32_t sequence)
{
    uint8_t memory[256];
    struct record record = {.timestamp_ms = 1, .value = span_of("value", 5)};
    struct batch header = batch_new(1);
    struct batch_builder builder;
    struct span bytes;
    header.producer_id = producer;
    header.producer_epoch = 0;
    header.base_sequence = sequence;
    batch_builder_init(&builder, &header, memory, sizeof(memory));
    assert_int_equal(batch_builder_append(&builder, &record), ERROR_NONE);
    assert_int_equal(batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &bytes),
                     ERROR_NONE);
    return small_log_append_batch(log, bytes);
}

// Each of many has all that it may have under way, and sends it again after the power was cut.
static void many_producers_do_not_push_each_other_out(void **state)
{
    struct small_log log;
    small_log_open(&log, 64u << 20, &small_log_forever);
    for (uint32_t again = 0; again < 2; again++) {
        for (uint32_t i = 0; i < PRODUCERS * PRODUCER_BATCHES; i++)
            assert_int_equal(append(&log, i % PRODUCERS, (int32_t)(i / PRODUCERS)), i);
        small_log_restart(&log, true);
    }
    small_log_close(&log);
}

static void only_batches_after_a_retriable_refusal_are_deferred(void **state)
{
    static const struct {
        int16_t epoch;
        int32_t sequence;
        enum producer_verdict verdict;
        char outcome; // appended, to be retried, or failed
    } trace[] = {
        {0, INT32_MAX - 1, PRODUCER_GOES_ON, 'a'},
        {0, INT32_MAX, PRODUCER_GOES_ON, 'r'},
        {0, 0, PRODUCER_DEFERRED, 'r'},
        {0, INT32_MAX, PRODUCER_GOES_ON, 'r'}, // from a connection that the client has left
        {0, INT32_MAX, PRODUCER_GOES_ON, 'a'},
        {0, 1, PRODUCER_DEFERRED, 'r'},
        {1, 1, PRODUCER_GAP, 'f'},
        {1, 0, PRODUCER_GOES_ON, 'r'},
        {1, 1, PRODUCER_DEFERRED, 'r'},
        {1, 0, PRODUCER_GOES_ON, 'f'},
        {1, 1, PRODUCER_GAP, 'f'},
        {1, 0, PRODUCER_GOES_ON, 'a'},
        {1, 2, PRODUCER_GAP, 'f'},
    };
    struct producers *producers;
    assert_int_equal(producers_create(1, 1, &producers), ERROR_NONE);
    for (uint64_t i = 0, offset; i < sizeof(trace) / sizeof(trace[0]); i++) {
        struct batch batch = {.producer_epoch = trace[i].epoch, .base_sequence = trace[i].sequence};
        assert_int_equal(
            producers_judge(producers, 0, 0, trace[i].epoch, trace[i].sequence, 1, &offset),
            trace[i].verdict);
        if (trace[i].outcome == 'a')
            producers_note(producers, 0, 0, trace[i].epoch, trace[i].sequence, 1, i);
        else
            producers_note_refusal(producers, 0, &batch, trace[i].outcome == 'r');
    }
    producers_destroy(producers);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_batches_after_a_retriable_refusal_are_deferred),
        cmocka_unit_test(who_wrote_to_what_is_gone_is_forgotten),
        cmocka_unit_test(many_producers_do_not_push_each_other_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
