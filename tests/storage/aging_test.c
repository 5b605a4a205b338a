// A wrong wall clock deletes nothing early, and keeps nothing for ever. After a long stop,
// producers have time to return.
#include "storage/log/maintenance/cleaner.h"
#include "tests/storage/broker_rig.h"
#include "tests/test.h"

#define MINUTE INT64_C(60000)
#define HOUR   (60 * MINUTE)
#define DAY    (24 * HOUR)
#define YEAR   (365 * DAY)
#define TODAY  (57 * YEAR)
#define LIMIT  (7 * DAY)

static struct small_log subject;
static int64_t wall_ms, monotonic_ms;

static uint64_t read_clock(void)
{
    return (uint64_t)wall_ms;
}

static void pass(int64_t duration_ms)
{
    wall_ms += duration_ms;
    monotonic_ms += duration_ms;
    for (uint32_t round = 0; round < 3; round++) {
        cleaner_follow_clock(subject.store->cleaner, read_clock(), (uint64_t)monotonic_ms);
        cleaner_retain(subject.store->cleaner, read_clock());
        do
            small_log_settle(&subject);
        while (cleaner_compact(subject.store->cleaner, read_clock(), STORE_COMPACT_STEP));
        journal_seal(subject.store->journal);
        small_log_settle(&subject);
    }
}

static void restart(int64_t jump_ms)
{
    wall_ms += jump_ms;
    monotonic_ms = 0;
    small_log_restart(&subject, true);
    pass(0);
}

static void open_log(const struct store_topic *topic, int64_t error_ms)
{
    small_log_open(&subject, 24U << 20, topic);
    subject.now_ms = read_clock;
    wall_ms = TODAY;
    restart(error_ms);
}

// A NULL value makes a tombstone.
static void produce(const char *key, const char *value, int64_t time_ms)
{
    struct record record = {.timestamp_ms = time_ms,
                            .key = span_of_string(key),
                            .value = value ? span_of_string(value) : span_of(NULL, 0)};
    small_log_append(&subject, &record, 1, COMPRESSION_NONE);
}

static bool has_record(uint64_t offset)
{
    struct store_read read;
    const struct store_offsets offsets = partition_offsets(small_log_partition(&subject));
    if (offset < offsets.first)
        return false;
    small_log_read(&subject, offset, 1, &read);
    const bool is_there = read.count > 0 && load_be64(read.pieces[0].data) == offset;
    partition_read_end(&read);
    return is_there;
}

static void records_stay_for_their_retention(void **state)
{
    static const struct {
        const char *name;
        int64_t error_ms, producer_error_ms; // of the clocks, when the record arrives
        struct {
            int64_t jump_ms;
            bool is_stopped;
        } events[6];     // each follows a day of running
        int64_t left_ms; // then, until the record goes
    } cases[] = {
        {"no jump", 0, 0, {{0}}, 7 * DAY},
        {"downtime", 0, 0, {{4 * DAY, true}}, 2 * DAY},
        {"long downtime", 0, 0, {{80 * DAY, true}}, 0},
        {"behind, stopped", -50 * YEAR, 0, {{50 * YEAR, true}}, 7 * DAY},
        {"behind, running", -50 * YEAR, 0, {{50 * YEAR, false}}, 7 * DAY},
        {"a month behind, stopped", -30 * DAY, 0, {{30 * DAY, true}}, 6 * DAY},
        {"both behind", -YEAR, -YEAR, {{YEAR, true}, {HOUR, true}}, 5 * DAY - HOUR},
        {"ahead, stopped", 0, 0, {{YEAR, true}, {1, true}}, 5 * DAY},
        {"ahead, running", 0, 0, {{30 * DAY, false}, {1, true}}, 5 * DAY},
        {"ahead and back", 0, 0, {{YEAR, true}, {-YEAR, false}}, 5 * DAY},
        {"back and forward", 0, 0, {{-30 * DAY, true}, {30 * DAY, true}}, 7 * DAY},
        {"both ahead", YEAR, YEAR, {{-YEAR, true}}, 7 * DAY},
        {"producer ahead", 0, 50 * YEAR, {{HOUR, true}, {HOUR, true}, {HOUR, true}}, 4 * DAY},
        {"many steps",
         0,
         0,
         {{YEAR, false}, {5000, false}, {4000, false}, {3000, false}, {6000, false}, {7000, false}},
         DAY},
    };
    const struct store_topic topic = {.retention_ms = LIMIT, .retention_bytes = UINT64_MAX};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        open_log(&topic, cases[i].error_ms);
        produce("key", "value", TODAY + cases[i].producer_error_ms);
        for (size_t k = 0; k < COUNT_OF(cases[i].events) && cases[i].events[k].jump_ms; k++) {
            pass(DAY);
            if (cases[i].events[k].is_stopped)
                restart(cases[i].events[k].jump_ms);
            else
                wall_ms += cases[i].events[k].jump_ms;
            pass(0);
        }
        if (cases[i].left_ms > 0) {
            pass(cases[i].left_ms - 1000);
            if (!has_record(0))
                fail_msg("%s: the record goes early", cases[i].name);
            pass(2000);
        }
        if (has_record(0))
            fail_msg("%s: the record stays", cases[i].name);
        small_log_close(&subject);
    }
}

// Each call closes a segment, and so causes a pass.
static void compact(void)
{
    produce("other", "value", wall_ms);
    partition_roll(subject.store->cleaner, small_log_partition(&subject));
    pass(0);
}

static void compaction_does_not_count_a_jump(void **state)
{
    static const struct {
        struct store_topic topic;
        const char *first, *second; // values of one key; the first must stay for the limit
    } cases[] = {
        {{.tombstone_ms = LIMIT}, NULL, NULL},
        {{.expires = true, .retention_ms = LIMIT}, "value", NULL},
        {{.compaction_lag_min_ms = LIMIT}, "old", "new"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct store_topic topic = cases[i].topic;
        topic.compacted = true;
        topic.dirty_ppm = 1;
        topic.retention_bytes = UINT64_MAX;
        open_log(&topic, 0);
        produce("key", cases[i].first, wall_ms);
        if (cases[i].second)
            produce("key", cases[i].second, wall_ms);
        compact();
        restart(YEAR);
        compact();
        assert_true(has_record(0));
        pass(LIMIT + 1);
        compact();
        assert_false(has_record(0));
        small_log_close(&subject);
    }
}

static int64_t producer_id(struct broker_rig *rig, const char *name)
{
    const struct kafka_init_producer_id_response *response =
        ASK(INIT_PRODUCER_ID, init_producer_id, 4, span_of_string(name), 1000, -1, -1);
    assert_int_equal(response->error_code, KAFKA_ERROR_NONE);
    return response->producer_id;
}

static int64_t offset_after(struct broker_rig *rig, uint64_t duration_ms)
{
    const int32_t index = 0;
    rig_pass(rig, duration_ms);
    return ASK(OFFSET_FETCH, offset_fetch, 7, span_of_string("g"),
               .topics = ONE(offset_fetch_request_topic, span_of_string("t"), {&index, 1}))
        ->PARTITION->committed_offset;
}

static void a_jump_expires_no_offset_and_no_transactional_id(void **state)
{
    struct broker_rig *rig = *state;
    const int64_t id = producer_id(rig, "id");
    ASK(OFFSET_COMMIT, offset_commit, 5, span_of_string("g"), -1, .member_id = span_of_string(""),
        .topics = ONE(offset_commit_topic, span_of_string("t"),
                      ONE(offset_commit_partition, .committed_offset = 5)));
    cleaner_follow_clock(rig->log.store->cleaner, RIG_NOW_MS, 0);
    rig->start_ms = RIG_NOW_MS + YEAR;
    cleaner_follow_clock(rig->log.store->cleaner, RIG_NOW_MS + YEAR, 0);
    store_stop(rig->log.store);
    rig_restart(rig);
    assert_int_equal(offset_after(rig, 6 * DAY), 5);
    assert_int_equal(producer_id(rig, "id"), id);
    cleaner_follow_clock(rig->log.store->cleaner, RIG_NOW_MS + YEAR + 14 * DAY, 0);
    assert_int_equal(offset_after(rig, 8 * DAY), -1);
    assert_int_not_equal(producer_id(rig, "id"), id);
}

static void producers_have_an_hour_to_return_after_a_long_stop(void **state)
{
    struct broker_rig *rig = *state;
    const int64_t early = producer_id(rig, "early"), late = producer_id(rig, "late");
    rig->start_ms += 8 * DAY;
    rig_restart(rig);
    rig_pass(rig, 59 * MINUTE);
    assert_int_equal(producer_id(rig, "early"), early);
    rig_pass(rig, 2 * MINUTE);
    assert_int_equal(producer_id(rig, "early"), early);
    assert_int_not_equal(producer_id(rig, "late"), late);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_stay_for_their_retention),
        cmocka_unit_test(compaction_does_not_count_a_jump),
        cmocka_unit_test_setup_teardown(a_jump_expires_no_offset_and_no_transactional_id, rig_setup,
                                        rig_teardown),
        cmocka_unit_test_setup_teardown(producers_have_an_hour_to_return_after_a_long_stop,
                                        rig_setup, rig_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
