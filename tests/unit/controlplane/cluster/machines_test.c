// The machines as one, with the roster as theirs.
#include "controlplane/cluster/machines.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes/byteorder.h"
#include "controlplane/cluster/roster.h"
#include "tests/test.h"

static struct roster roster;
static struct machines *machines;
static uint64_t ticket;
static char answer[512];

static void say_one(void *context, struct machine_time at, const json_t *arguments,
                    struct ipc_reply *reply)
{
    reply->result = json_string("method one");
}

static void say_nothing(void *context, struct machine_time at, const json_t *arguments,
                        struct ipc_reply *reply)
{
    reply->result = json_string("nothing done");
}

static const struct machine_method more_methods[] = {
    {"one", say_one, NULL}, {"two", say_nothing, NULL}, {"nothing", say_nothing, NULL}, {0}};

static int begin(void **state)
{
    static struct machine more;
    static struct roster unused;
    more = roster_machine;
    more.name = "more";
    more.methods = more_methods;
    const struct machine_seat seats[] = {{&roster_machine, &roster}, {&more, &unused}};
    roster = (struct roster){0};
    ticket = 0;
    return machines_create(seats, 2, &machines);
}

static int end(void **state)
{
    machines_destroy(machines);
    return 0;
}

static void apply(uint64_t ms, const char *text)
{
    uint8_t command[MACHINES_ORIGIN_SIZE + 512];
    ticket++;
    const struct machines_origin from = {
        .member = 1, .start = 1, .ticket = ticket, .settled = ticket, .ms = ms};
    struct machines_origin origin;
    machines_write_origin(&from, command);
    memcpy(command + MACHINES_ORIGIN_SIZE, text, strlen(text));
    json_t *message =
        machines_apply(machines, span_of(command, MACHINES_ORIGIN_SIZE + strlen(text)), &origin);
    assert_true(message || machines_fault(machines));
    answer[json_dumpb(message, answer, sizeof(answer) - 1, JSON_COMPACT)] = '\0';
    json_decref(message);
}

// Nor is the refusal what the id stands for from then on.
static void ids_that_are_too_many_are_not_remembered(void **state)
{
    char text[64];
    for (uint32_t i = 0; i < MACHINES_IDS_MAX; i++) {
        snprintf(text, sizeof(text), "{\"method\":\"nothing\",\"id\":\"%u\"}", i);
        apply(1, text);
    }
    assert_non_null(strstr(answer, "nothing done"));
    apply(MACHINES_ID_MS, "{\"method\":\"nothing\",\"id\":\"late\"}");
    assert_non_null(strstr(answer, "too-many-ids"));
    apply(MACHINES_ID_MS + 1, "{\"method\":\"nothing\",\"id\":\"late\"}");
    assert_non_null(strstr(answer, "nothing done"));
}

static void who_looks_again_sees_what_is_there_now(void **state)
{
    apply(1, "{\"method\":\"member.list\",\"id\":\"a\"}");
    apply(1, "{\"method\":\"member.add\",\"arguments\":"
             "{\"member\":1,\"name\":\"m1\",\"address\":\"127.0.0.1:1\"}}");
    apply(1, "{\"method\":\"member.list\",\"id\":\"a\"}");
    assert_non_null(strstr(answer, "m1"));
}

// Though nothing happens in the cluster that would end it.
static void a_token_is_good_for_an_hour(void **state)
{
    char text[160], hash[ROSTER_HASH_SIZE];
    snprintf(hash, sizeof(hash), "%064d", 1);
    snprintf(text, sizeof(text), "{\"method\":\"member.token\",\"arguments\":{\"secret\":\"%s\"}}",
             hash);
    apply(1, "{\"method\":\"member.add\",\"arguments\":"
             "{\"member\":1,\"name\":\"m1\",\"address\":\"127.0.0.1:1\"}}");
    apply(1, text);
    json_t *second = json_pack("{s:i, s:s, s:s, s:s}", "member", 2, "name", "m2", "address",
                               "127.0.0.1:2", "secret", hash);
    assert_true(roster_would_add(&roster, second, ROSTER_TOKEN_MS, &(struct ipc_reply){.fd = -1}));
    assert_false(
        roster_would_add(&roster, second, ROSTER_TOKEN_MS + 1, &(struct ipc_reply){.fd = -1}));
    json_decref(second);
}

static void add_second(uint32_t secret)
{
    char text[240];
    snprintf(text, sizeof(text),
             "{\"method\":\"member.token\",\"arguments\":{\"secret\":\"%064u\"}}", secret);
    apply(1, text);
    snprintf(text, sizeof(text),
             "{\"method\":\"member.add\",\"arguments\":{\"member\":2,\"name\":\"m2\","
             "\"address\":\"127.0.0.1:2\",\"secret\":\"%064u\"}}",
             secret);
    apply(1, text);
}

// Who has not heard of its return yet would send it away again.
static void who_was_removed_needs_a_new_number(void **state)
{
    apply(1, "{\"method\":\"member.add\",\"arguments\":"
             "{\"member\":1,\"name\":\"m1\",\"address\":\"127.0.0.1:1\"}}");
    add_second(1);
    assert_null(strstr(answer, "error"));
    apply(1, "{\"method\":\"member.remove\",\"arguments\":{\"name\":\"m2\"}}");
    assert_null(strstr(answer, "error"));
    add_second(2);
    assert_non_null(strstr(answer, "was removed"));
}

static void a_snapshot_may_be_older_than_a_machine(void **state)
{
    static struct roster same, later;
    struct machine new_machine = roster_machine;
    new_machine.name = "later";
    const struct machine_seat seats[] = {{&roster_machine, &same}, {&new_machine, &later}};
    struct machines *newer;
    apply(1, "{\"method\":\"member.add\",\"arguments\":"
             "{\"member\":1,\"name\":\"m1\",\"address\":\"127.0.0.1:1\"}}");
    struct span saved = machines_save(machines);
    assert_int_equal(machines_create(seats, 2, &newer), ERROR_NONE);
    assert_int_equal(machines_load(newer, saved), ERROR_NONE);
    assert_int_equal(same.count, 1);
    assert_int_equal(later.count, 0);
    machines_destroy(newer);
    free((void *)(uintptr_t)saved.data);
}

static void later_commands_do_not_change_an_image(void **state)
{
    apply(5000, "{\"method\":\"nothing\",\"id\":\"a\"}");
    json_t *image = machines_capture(machines), *copy = json_deep_copy(image);
    apply(5000, "{\"method\":\"nothing\",\"id\":\"b\"}");
    uint8_t rewind[MACHINES_ORIGIN_SIZE + sizeof(uint64_t)];
    struct machines_origin origin = {.member = 1, .ticket = MACHINES_TICKET_OF_CLOCK, .ms = 5000};
    machines_write_origin(&origin, rewind);
    store_be64(rewind + MACHINES_ORIGIN_SIZE, 2000);
    machines_apply(machines, span_of(rewind, sizeof(rewind)), &origin);
    assert_true(json_equal(image, copy));
    json_decref(image);
    json_decref(copy);
    image = machines_capture(machines);
    const json_t *entry = json_object_get(json_object_get(image, "ids"), "a");
    assert_int_equal(json_integer_value(json_array_get(entry, 0)), 2000);
    assert_true(json_is_string(json_array_get(entry, 2)));
    json_decref(image);
}

static void an_id_answers_only_its_own_request(void **state)
{
    static const struct {
        const char *command, *expected;
    } steps[] = {
        {"{'method':'one','id':'a','arguments':{'x':1,'y':2}}", "method one"},
        {"{'method':'one','id':'a','arguments':{'y':2,'x':1},'request':'r'}", "method one"},
        {"{'method':'one','id':'a','arguments':{'x':1,'y':3}}", "key-reused"},
        {"{'method':'two','id':'a','arguments':{'x':1,'y':2}}", "key-reused"},
        {"{'method':'one','id':'b','request':'r'}", "method one"},
        {"{'method':'two','id':'b','request':'r'}", "method one"},
        {"{'method':'one','id':'b','request':'s'}", "key-reused"},
    };
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        char text[128];
        snprintf(text, sizeof(text), "%s", steps[i].command);
        for (char *quote; (quote = strchr(text, '\''));)
            *quote = '"';
        apply(1, text);
        assert_non_null(strstr(answer, steps[i].expected));
        struct span saved = machines_save(machines);
        assert_int_equal(machines_load(machines, saved), ERROR_NONE);
        free((void *)(uintptr_t)saved.data);
    }
}

static void an_id_from_an_earlier_release_reports_no_success(void **state)
{
    const char *saved = "{\"index\":1,\"ms\":1,\"sessions\":[],\"machines\":{},"
                        "\"ids\":{\"a\":[1,{\"result\":{}}]}}";
    assert_int_equal(machines_load(machines, span_of_string(saved)), ERROR_NONE);
    apply(1, "{\"method\":\"one\",\"id\":\"a\"}");
    assert_non_null(strstr(answer, "undecided"));
}

static void only_a_change_that_is_not_understood_stops_them(void **state)
{
    static const struct {
        const char *command;
        bool stops;
    } cases[] = {
        {"{\"method\":\"later.put\"}", true},
        {"{\"method\":\"one\",\"version\":200}", true},
        {"{\"method\":\"one\",\"version\":5}", false},
        {"{\"method\":\"one\",\"arguments\":{\"version\":200}}", false},
        {"{\"method\":\"later.get\",\"reads\":true}", false},
        {"{\"method\":", false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        end(state);
        begin(state);
        apply(1, cases[i].command);
        apply(2, "{\"method\":\"one\"}");
        assert_int_equal(machines_index(machines), cases[i].stops ? 0 : 2);
        assert_true(!cases[i].stops || strstr(machines_fault(machines), "upgrade"));
    }
}

static void a_snapshot_of_a_newer_version_is_refused(void **state)
{
    const char *saved =
        "{\"version\":200,\"index\":1,\"ms\":1,\"sessions\":[],\"machines\":{},\"ids\":{}}";
    assert_int_equal(machines_load(machines, span_of_string(saved)), ERROR_INVALID);
}

static void answers_and_recorded_versions_are_not_compared(void **state)
{
    apply(1, "{\"method\":\"member.add\",\"arguments\":"
             "{\"member\":1,\"name\":\"m1\",\"address\":\"127.0.0.1:1\"}}");
    json_auto_t *before = machines_capture_comparable(machines);
    apply(
        1,
        "{\"method\":\"member.version\",\"id\":\"a\",\"arguments\":{\"member\":1,\"version\":5}}");
    json_auto_t *after = machines_capture_comparable(machines);
    assert_int_equal(roster.members[0].version, 5);
    assert_true(json_equal(before, after));
}

static uint32_t pauses;

static void count_pause(void)
{
    pauses++;
}

static void a_large_image_is_encoded_whole_with_pauses(void **state)
{
    json_t *image = json_array();
    for (json_int_t i = 0; i < 50000; i++)
        json_array_append_new(image, json_integer(i));
    char *expected = json_dumps(image, JSON_COMPACT);
    struct span text = machines_encode(image, 0, count_pause);
    assert_int_equal(text.size, strlen(expected));
    assert_memory_equal(text.data, expected, text.size);
    assert_in_range(pauses, text.size / MACHINES_PAUSE_BYTES - 1, text.size / MACHINES_PAUSE_BYTES);
    free((void *)(uintptr_t)text.data);
    free(expected);
    json_array_append_new(image, json_string_nocheck("\xff")); // jansson cannot encode it
    assert_null(machines_encode(image, 0, NULL).data);
    json_decref(image);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(ids_that_are_too_many_are_not_remembered, begin, end),
        cmocka_unit_test_setup_teardown(who_looks_again_sees_what_is_there_now, begin, end),
        cmocka_unit_test_setup_teardown(a_snapshot_may_be_older_than_a_machine, begin, end),
        cmocka_unit_test_setup_teardown(later_commands_do_not_change_an_image, begin, end),
        cmocka_unit_test_setup_teardown(an_id_answers_only_its_own_request, begin, end),
        cmocka_unit_test_setup_teardown(an_id_from_an_earlier_release_reports_no_success, begin,
                                        end),
        cmocka_unit_test_setup_teardown(only_a_change_that_is_not_understood_stops_them, begin,
                                        end),
        cmocka_unit_test_setup_teardown(a_snapshot_of_a_newer_version_is_refused, begin, end),
        cmocka_unit_test_setup_teardown(answers_and_recorded_versions_are_not_compared, begin, end),
        cmocka_unit_test(a_large_image_is_encoded_whole_with_pauses),
        cmocka_unit_test_setup_teardown(a_token_is_good_for_an_hour, begin, end),
        cmocka_unit_test_setup_teardown(who_was_removed_needs_a_new_number, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
