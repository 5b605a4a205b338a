#include "dataplane/stream/observe/access_topic.h"

#include "tests/storage/small_log.h"
#include "tests/test.h"

#define DISK_SIZE (8u << 20)

struct subject {
    struct small_log log;
    struct feed *feed;
    struct access_topic *topic;
};

static void woken(void *context)
{
}

static int setup(void **state)
{
    static struct subject subject;
    small_log_open(&subject.log, DISK_SIZE, &small_log_forever);
    assert_int_equal(feed_create(subject.log.store, woken, NULL, &subject.feed), ERROR_NONE);
    assert_int_equal(access_topic_open(subject.feed, "t", &subject.topic), ERROR_NONE);
    *state = &subject;
    return 0;
}

static int teardown(void **state)
{
    struct subject *subject = *state;
    access_topic_close(subject->topic);
    small_log_close(&subject->log);
    feed_destroy(subject->feed);
    return 0;
}

static void run_log(struct subject *subject)
{
    feed_turn(subject->feed);
    small_log_settle(&subject->log);
}

static void a_line_is_a_record(void **state)
{
    static const char *const lines[] = {"first", "second", "third"};
    struct subject *subject = *state;
    for (uint32_t i = 0; i < 3; i++)
        access_topic_add(subject->topic, span_of(lines[i], strlen(lines[i])), 1000 - i);
    assert_int_equal(access_topic_flush(subject->topic), 0);
    run_log(subject);

    struct store_read read = {.count = 0};
    static uint8_t room[4096];
    struct batch batch;
    struct record_reader reader;
    struct record record;
    small_log_read(&subject->log, 0, 1, &read);
    struct cursor cursor = cursor_of(read.pieces[0]);
    assert_int_equal(batch_read(&cursor, &batch), BATCH_OK);
    assert_int_equal(
        record_reader_init(&reader, &batch, subject->log.compressor, room, sizeof(room)),
        ERROR_NONE);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(record_next(&reader, &record), ERROR_NONE);
        assert_int_equal(record.offset, i);
        assert_int_equal(record.timestamp_ms, 1000 - i);
        assert_null(record.key.data);
        assert_int_equal(record.value.size, strlen(lines[i]));
        assert_memory_equal(record.value.data, lines[i], record.value.size);
    }
    assert_int_equal(record_next(&reader, &record), ERROR_EMPTY);
    partition_read_end(&read);
}

static void lines_gather_while_the_log_is_busy(void **state)
{
    static const char line[1000];
    struct subject *subject = *state;
    uint64_t added = 0;
    for (; added < 100; added++) {
        access_topic_add(subject->topic, span_of(line, sizeof(line)), 1);
        assert_int_equal(access_topic_flush(subject->topic), 0);
    }
    while (access_topic_add(subject->topic, span_of(line, sizeof(line)), 1))
        assert_true(++added < 1000);
    run_log(subject);
    assert_int_equal(access_topic_flush(subject->topic), 0);
    run_log(subject);
    assert_int_equal(partition_offsets(small_log_partition(&subject->log)).next, added);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_line_is_a_record, setup, teardown),
        cmocka_unit_test_setup_teardown(lines_gather_while_the_log_is_busy, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
