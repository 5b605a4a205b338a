// The cluster's bans as a state machine.
#include "controlplane/ban/ban.h"

#include <string.h>

#include "base/ipc/ban.h"
#include "base/number.h"
#include "tests/controlplane/methods.h"
#include "tests/test.h"

#define NOW_MS 1000000U

static struct cluster_bans bans;

static int open_bans(void **state)
{
    cluster_bans_init(&bans);
    return 0;
}

static int close_bans(void **state)
{
    cluster_bans_fini(&bans);
    return 0;
}

// Returns the error code, or NULL.
static const char *command(const char *name, const char *text)
{
    const struct machine_method *method = find_method(ban_machine.methods, name);
    json_t *arguments = json_loads(text, 0, NULL);
    assert_non_null(arguments);
    struct ipc_reply reply = {.fd = -1};
    machine_call(method, &bans, (struct machine_time){1, NOW_MS}, arguments, &reply);
    json_decref(arguments);
    json_decref(reply.result);
    return reply.code;
}

// Compares what a new node is sent: "+prefix:duration" for a ban, "-prefix:0" for an unban.
static void expect_entries(uint64_t now_ms, const char *expected)
{
    char text[256] = "";
    uint64_t version;
    json_t *rows = cluster_bans_next(&bans, 0, now_ms, &version);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        snprintf(text + strlen(text), sizeof(text) - strlen(text), "%c%s:%d ",
                 json_is_true(json_object_get(row, "banned")) ? '+' : '-',
                 json_string_value(json_object_get(row, "prefix")),
                 (int)json_integer_value(json_object_get(row, "duration_ms")));
    }
    json_decref(rows);
    assert_string_equal(text, expected);
    assert_int_equal(version, bans.version);
}

// Nodes of all releases must agree on these bounds.
static void duration_and_reason_have_bounds(void **state)
{
    static const struct {
        const char *duration_ms;
        int reason_size;
        bool is_valid;
    } cases[] = {{"315360000000", BAN_REASON_SIZE - 1, true},
                 {"315360000001", 1, false},
                 {"-1", 1, false},
                 {"1.5", 1, false},
                 {"0", BAN_REASON_SIZE, false}};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        char text[BAN_REASON_SIZE + 100];
        snprintf(text, sizeof(text),
                 "{\"prefix\": \"::1\", \"duration_ms\": %s, \"reason\": \"%*s\"}",
                 cases[i].duration_ms, cases[i].reason_size, "x");
        assert_int_equal(command("ban.add", text) == NULL, cases[i].is_valid);
    }
}

static void bans_expire_and_survive_a_snapshot(void **state)
{
    assert_null(command("ban.add", "{\"prefix\": \"10.0.0.9/24\", \"duration_ms\": 5000}"));
    assert_null(command("ban.add", "{\"prefix\": \"::1\", \"duration_ms\": 0}"));
    assert_null(command("ban.share", "{\"bans\": [{\"prefix\": \"::1\", \"duration_ms\": 9},"
                                     "{\"prefix\": \"::2\", \"duration_ms\": 2000}]}"));
    assert_null(command("ban.remove", "{\"prefix\": \"::3\"}"));
    assert_string_equal(command("ban.add", "{\"prefix\": \"::/0\"}"), "invalid-arguments");
    assert_string_equal(command("ban.add", "{\"prefix\": \"host\"}"), "invalid-arguments");
    json_t *saved = ban_machine.save(&bans);
    assert_null(command("ban.remove", "{\"prefix\": \"::1\"}"));
    assert_int_equal(ban_machine.load(&bans, saved), ERROR_NONE);
    json_object_set_new(saved, "version", json_integer(1));
    assert_int_equal(ban_machine.load(&bans, saved), ERROR_INVALID);
    json_decref(saved);
    expect_entries(NOW_MS + 1000, "+10.0.0.0/24:4000 +::1/128:0 +::2/128:1000 -::3/128:0 ");

    ban_machine.rewind(&bans, 1000);
    assert_int_equal(ban_machine.ends_ms(&bans), NOW_MS + 1000);
    ban_machine.advance(&bans, (struct machine_time){2, NOW_MS + 4000});
    expect_entries(NOW_MS + 4000, "-10.0.0.0/24:0 +::1/128:0 -::3/128:0 ");
    assert_true(ban_machine.ends_ms(&bans) == UINT64_MAX);
}

static void the_table_is_bounded_and_is_sent_in_batches(void **state)
{
    char text[64];
    for (uint32_t i = 0; i <= BAN_MANUAL_MAX; i++) {
        snprintf(text, sizeof(text), "{\"prefix\": \"1::%x\"}", i);
        assert_int_equal(command("ban.add", text) == NULL, i < BAN_MANUAL_MAX);
    }
    size_t count = 0;
    for (uint64_t version = 0; version < bans.version;) {
        json_t *rows = cluster_bans_next(&bans, version, NOW_MS, &version);
        assert_int_equal(json_array_size(rows), BAN_BATCH_MAX);
        count += json_array_size(rows);
        json_decref(rows);
    }
    assert_int_equal(count, BAN_MANUAL_MAX);
    for (uint32_t i = 0; i < BAN_LIFTED_MAX + 5; i++) {
        snprintf(text, sizeof(text), "{\"prefix\": \"1::%x\"}", i);
        assert_null(command("ban.remove", text));
    }
    assert_int_equal(json_object_size(bans.entries), BAN_LIFTED_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(duration_and_reason_have_bounds, open_bans, close_bans),
        cmocka_unit_test_setup_teardown(bans_expire_and_survive_a_snapshot, open_bans, close_bans),
        cmocka_unit_test_setup_teardown(the_table_is_bounded_and_is_sent_in_batches, open_bans,
                                        close_bans),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
