// The history of purges: its bounds, catching up, snapshots, and nodes of an older release.
#include "controlplane/purge/purge.h"

#include <stdlib.h>
#include <string.h>

#include "controlplane/cluster/machines.h"
#include "tests/test.h"

struct replica {
    struct purges purges;
    struct machines *machines;
    uint64_t ticket;
};

// A replica of an older release has no machine for purges.
static void replica_init(struct replica *replica, bool is_older)
{
    *replica = (struct replica){.ticket = 0};
    purges_init(&replica->purges);
    const struct machine_seat seat = {&purge_machine, &replica->purges};
    assert_int_equal(machines_create(&seat, is_older ? 0 : 1, &replica->machines), ERROR_NONE);
}

static void replica_fini(struct replica *replica)
{
    machines_destroy(replica->machines);
    purges_fini(&replica->purges);
}

// Returns the version in the result, or 0. Takes `arguments`.
static uint64_t apply(struct replica *replica, const char *method, json_t *arguments)
{
    static uint8_t command[MACHINES_ORIGIN_SIZE + (2 * PURGE_ENTRY_BYTES_MAX)];
    replica->ticket++;
    struct machines_origin origin = {
        .member = 1, .start = 1, .ticket = replica->ticket, .settled = replica->ticket, .ms = 1};
    machines_write_origin(&origin, command);
    json_t *text = json_pack("{s:s?, s:o}", "method", method, "arguments", arguments);
    size_t size = json_dumpb(text, (char *)command + MACHINES_ORIGIN_SIZE,
                             sizeof(command) - MACHINES_ORIGIN_SIZE, 0);
    json_t *answer =
        machines_apply(replica->machines, span_of(command, MACHINES_ORIGIN_SIZE + size), &origin);
    json_int_t version =
        json_integer_value(json_object_get(json_object_get(answer, "result"), "version"));
    json_decref(answer);
    json_decref(text);
    return (uint64_t)version;
}

// `width` pads the tag.
static uint64_t purge_tag(struct replica *replica, unsigned number, int width)
{
    return apply(replica, "cache.purge",
                 json_pack("{s:o}", "tag", json_sprintf("%0*u", width, number)));
}

static void report(struct replica *replica, const char *node, uint64_t version)
{
    apply(replica, "cache.report",
          json_pack("{s:s, s:I, s:I, s:s}", "node", node, "applied", (json_int_t)version, "seen",
                    (json_int_t)version, "result", PURGE_APPLIED));
}

static void install_snapshot(struct replica *from, struct replica *to)
{
    struct span snapshot = machines_save(from->machines);
    assert_int_equal(machines_load(to->machines, snapshot), ERROR_NONE);
    free((void *)snapshot.data);
    to->ticket = from->ticket;
}

static void assert_next(const struct replica *replica, uint64_t applied, const char *expected,
                        uint64_t expected_version)
{
    uint64_t version;
    json_t *batch = purges_next(&replica->purges, applied, 2, &version);
    char *text = json_dumps(batch, JSON_COMPACT);
    assert_string_equal(text, expected);
    assert_int_equal(version, expected_version);
    free(text);
    json_decref(batch);
}

static void a_node_gets_what_it_missed_in_order(void **state)
{
    struct replica replica;
    replica_init(&replica, false);
    assert_int_equal(purge_tag(&replica, 1, 1), 1);
    report(&replica, "a", 1);
    assert_int_equal(purge_tag(&replica, 2, 1), 3);
    assert_int_equal(purge_tag(&replica, 3, 1), 4);
    assert_next(&replica, 0, "[{\"tag\":\"1\"},{\"tag\":\"2\"}]", 3);
    assert_next(&replica, purges_progress(&replica.purges, "a").applied,
                "[{\"tag\":\"2\"},{\"tag\":\"3\"}]", 4);
    assert_next(&replica, 4, "[]", 4);
    assert_null(purges_progress(&replica.purges, "b").result);
    replica_fini(&replica);
}

static void a_node_that_missed_more_than_is_kept_purges_everything(void **state)
{
    struct replica replica;
    replica_init(&replica, false);
    for (unsigned i = 1; i <= PURGE_HISTORY_MAX; i++)
        purge_tag(&replica, i, 1);
    assert_next(&replica, 0, "[{\"tag\":\"1\"},{\"tag\":\"2\"}]", 2);
    uint64_t version = purge_tag(&replica, 0, 1);
    assert_int_equal(json_array_size(replica.purges.entries), PURGE_HISTORY_MAX);
    assert_next(&replica, 0, "[{\"all\":true}]", version);
    assert_next(&replica, 1, "[{\"tag\":\"2\"},{\"tag\":\"3\"}]", 3);
    replica_fini(&replica);
}

static void the_history_and_a_batch_are_bounded_in_bytes(void **state)
{
    const unsigned width = 16000;
    struct replica replica;
    struct replica loaded;
    replica_init(&replica, false);
    replica_init(&loaded, false);
    for (unsigned i = 1; i <= 150; i++)
        purge_tag(&replica, i, (int)width);
    assert_int_equal(purge_tag(&replica, 0, PURGE_ENTRY_BYTES_MAX), 0);
    assert_int_equal(json_array_size(replica.purges.entries),
                     PURGE_HISTORY_BYTES_MAX / (width + 10));
    uint64_t version;
    json_t *batch = purges_next(&replica.purges, replica.purges.dropped, SIZE_MAX, &version);
    assert_int_equal(json_array_size(batch), (PURGE_BATCH_BYTES_MAX / width) + 1);
    json_decref(batch);
    install_snapshot(&replica, &loaded);
    assert_int_equal(loaded.purges.bytes, replica.purges.bytes);
    assert_int_equal(loaded.purges.dropped, replica.purges.dropped);
    replica_fini(&replica);
    replica_fini(&loaded);
}

static void a_snapshot_of_an_older_release_hides_no_purge(void **state)
{
    struct replica older;
    struct replica newer;
    struct replica behind;
    replica_init(&older, true);
    replica_init(&newer, false);
    replica_init(&behind, false);
    purge_tag(&behind, 1, 1);
    for (unsigned i = 1; i <= 2; i++) {
        apply(&older, NULL, json_object()); // it counted the command, and refused it
        assert_int_equal(purge_tag(&newer, i, 1), i);
    }
    install_snapshot(&older, &behind);
    assert_next(&behind, 1, "[{\"all\":true}]", 2);
    assert_int_equal(purge_tag(&behind, 3, 1), purge_tag(&newer, 3, 1));
    assert_next(&behind, 2, "[{\"tag\":\"3\"}]", 3);
    replica_fini(&older);
    replica_fini(&newer);
    replica_fini(&behind);
}

static void a_restored_cluster_purges_everything_once(void **state)
{
    struct replica replica;
    struct replica restored;
    replica_init(&replica, false);
    replica_init(&restored, false);
    for (unsigned i = 1; i <= 5; i++)
        report(&replica, "a", purge_tag(&replica, i, 1));
    json_t *saved = purge_machine.save(&replica.purges);
    json_t *states = json_pack("{s:O}", purge_machine.name, saved);
    purges_adjust_backup(states);
    json_decref(states);
    assert_int_equal(purge_machine.load(&restored.purges, saved), ERROR_NONE);
    assert_next(&restored, purges_progress(&restored.purges, "a").applied, "[{\"all\":true}]", 1);
    purge_tag(&restored, 6, 1);
    assert_next(&restored, 1, "[{\"tag\":\"6\"}]", 2);
    json_decref(saved);
    replica_fini(&replica);
    replica_fini(&restored);
}

static void the_node_that_has_seen_the_least_gives_way(void **state)
{
    struct replica replica;
    replica_init(&replica, false);
    for (unsigned i = 0; i <= PURGE_NODES_MAX; i++) {
        char name[16];
        snprintf(name, sizeof(name), "n%u", i);
        report(&replica, name, i == 7 ? 1 : 2);
    }
    assert_int_equal(json_object_size(replica.purges.nodes), PURGE_NODES_MAX);
    assert_null(purges_progress(&replica.purges, "n7").result);
    replica_fini(&replica);
}

static void an_invalid_state_changes_nothing(void **state)
{
    static const char *const changes[] = {
        "{\"version\": 9}",
        "{\"dropped\": 1}",
        "{\"dropped\": -1}",
        "{\"entries\": {}}",
        "{\"nodes\": []}",
        "{\"nodes\": {\"a\": {\"applied\": 1}}}",
        "{\"entries\": [{\"version\": 1}]}",
    };
    struct replica replica;
    replica_init(&replica, false);
    purge_tag(&replica, 1, 1);
    for (size_t i = 0; i < COUNT_OF(changes); i++) {
        json_t *saved = purge_machine.save(&replica.purges);
        assert_int_equal(json_object_update_new(saved, json_loads(changes[i], 0, NULL)), 0);
        assert_int_equal(purge_machine.load(&replica.purges, saved), ERROR_INVALID);
        assert_next(&replica, 0, "[{\"tag\":\"1\"}]", 1);
        json_decref(saved);
    }
    replica_fini(&replica);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_gets_what_it_missed_in_order),
        cmocka_unit_test(a_node_that_missed_more_than_is_kept_purges_everything),
        cmocka_unit_test(the_history_and_a_batch_are_bounded_in_bytes),
        cmocka_unit_test(a_snapshot_of_an_older_release_hides_no_purge),
        cmocka_unit_test(a_restored_cluster_purges_everything_once),
        cmocka_unit_test(the_node_that_has_seen_the_least_gives_way),
        cmocka_unit_test(an_invalid_state_changes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
