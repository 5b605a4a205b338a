// Which files each revision has.
#include "tests/unit/controlplane/commit/rig.h"

#include "controlplane/commit/manifest.h"

static json_t *manifest(uint32_t version, uint32_t count, uint32_t size)
{
    json_t *files = json_object();
    for (uint32_t i = 0; i < count; i++) {
        char name[16];
        snprintf(name, sizeof(name), "f%u", i);
        json_object_set_new(files, name,
                            json_pack("{s:o, s:i, s:o}", "id",
                                      json_sprintf("%016x-%s", version, name), "size", (int)size,
                                      "sha256", json_sprintf("%064x", version)));
    }
    return files;
}

// Commits a revision. Takes `files`, which may be NULL.
static void put(struct commit *commit, json_t *files, int within_ms)
{
    int base = (int)commit_active(commit);
    told(commit, 1, "config.propose",
         json_pack("{s:i, s:s, s:s, s:o*, s:i}", "base", base, "text", "t", "author", "ann",
                   "files", files, "confirm_within_ms", within_ms));
    judge(commit, 1, base + 1, "a", true);
    assert_int_equal(commit_active(commit), base + 1);
}

static const char *roll_back(struct commit *commit, int revision)
{
    return told(commit, 1, "config.rollback",
                json_pack("{s:i, s:s}", "revision", revision, "author", "ann"));
}

static void an_unconfirmed_revision_takes_its_files_along(void **state)
{
    struct commit *commit = commit_create();
    put(commit, manifest(1, 1, 1), 0);
    put(commit, NULL, 0);
    put(commit, manifest(2, 1, 1), 100);
    assert_string_equal(report(commit, 200, "a", 3), "4");
    assert_false(json_equal(manifest_of(commit, 3), manifest_of(commit, 1)));
    assert_true(json_equal(manifest_of(commit, 4), manifest_of(commit, 1)));
    commit_destroy(commit);
}

static void only_a_change_of_files_is_a_store(void **state)
{
    static const struct {
        const char *text;
        uint32_t version, count; // of the files
        bool force, stores;
    } steps[] = {
        {"t", 1, 0, false, false}, // the first commit
        {"t", 1, 1, false, true},  // file put
        {"t", 2, 1, true, true},   // file put --force
        {"t", 2, 0, false, true},  // file delete, back to the files of the first commit
        {"t", 1, 1, true, false},  // a rollback
        {"t", 1, 1, false, false}, // the same text again, to undo an edit
        {"u", 3, 1, false, false},
    };
    struct commit *commit = commit_create();
    for (int i = 0; i < (int)COUNT_OF(steps); i++) {
        told(commit, 1, "config.propose",
             json_pack("{s:i, s:s, s:s, s:o, s:b}", "base", i, "text", steps[i].text, "author",
                       "ann", "files", manifest(steps[i].version, steps[i].count, 1), "force",
                       steps[i].force));
        assert_int_equal(commit_only_stores(commit, (uint64_t)i, (uint64_t)i + 1), steps[i].stores);
        judge(commit, 1, i + 1, "a", true);
    }
    assert_true(commit_only_stores(commit, 1, 4)); // a node has missed some
    assert_false(commit_only_stores(commit, 1, 5));
    assert_false(commit_only_stores(commit, 3, 3));
    assert_false(commit_only_stores(commit, 3, 2));
    commit_destroy(commit);
}

static void old_revisions_lose_their_files_and_keep_their_texts(void **state)
{
    struct commit *commit = commit_create();
    put(commit, NULL, 0);
    for (uint32_t version = 0; version < 5; version++) {
        put(commit, manifest(version, 1, MANIFEST_FILE_BYTES_MAX), 0);
        put(commit, NULL, 0);
    }
    json_t *snapshot = commit_machine.save(commit);
    assert_int_equal(commit_machine.load(commit, snapshot), ERROR_NONE);
    json_t *kept = manifest_collect(commit);
    assert_int_equal(json_object_size(kept), 4);
    assert_null(manifest_of(commit, 1));
    assert_int_equal(commit_text(commit, 3).size, 1);
    assert_string_equal(roll_back(commit, 3), "not-found");
    assert_string_equal(roll_back(commit, 4), "12");
    json_decref(kept);
    json_decref(snapshot);
    commit_destroy(commit);
}

static void the_number_of_entries_is_bounded(void **state)
{
    struct commit *commit = commit_create();
    put(commit, manifest(1, MANIFEST_FILES_MAX, 0), 0);
    for (uint32_t i = 0; i < MANIFEST_HISTORY_ENTRIES_MAX / MANIFEST_FILES_MAX; i++)
        put(commit, NULL, 0);
    assert_true(json_is_null(manifest_of(commit, 1)));
    assert_int_equal(json_object_size(manifest_of(commit, 2)), MANIFEST_FILES_MAX);
    commit_destroy(commit);
}

static void a_manifest_has_limits(void **state)
{
    const struct {
        uint32_t count, size;
        bool is_valid;
    } cases[] = {
        {MANIFEST_FILES_MAX + 1, 0, false},
        {1, MANIFEST_FILE_BYTES_MAX + 1, false},
        {4, MANIFEST_BYTES_MAX / 4, true},
        {4, (MANIFEST_BYTES_MAX / 4) + 1, false},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        json_t *files = manifest(1, cases[i].count, cases[i].size);
        assert_int_equal(manifest_is_valid(files), cases[i].is_valid);
        json_decref(files);
    }
}

static const char *stage(struct commit *commit, json_t *before, json_t *files)
{
    return told(commit, 1, "file.stage",
                json_pack("{s:o*, s:o}", "before", before, "files", files));
}

static void the_first_revision_gets_the_staged_files(void **state)
{
    struct commit *commit = commit_create();
    assert_string_equal(stage(commit, NULL, manifest(1, 1, 1)), "0");
    assert_string_equal(stage(commit, NULL, manifest(2, 3, 1)), "stale-base");
    assert_string_equal(stage(commit, manifest(1, 1, 1), manifest(1, 2, 1)), "0");
    json_t *snapshot = commit_machine.save(commit);
    assert_int_equal(commit_machine.load(commit, snapshot), ERROR_NONE);
    put(commit, NULL, 0);
    assert_int_equal(json_object_size(manifest_of(commit, 1)), 2);
    assert_string_equal(stage(commit, NULL, manifest(3, 1, 1)), "stale-base");
    json_decref(snapshot);
    commit_destroy(commit);
}

static const char *erase(struct commit *commit, const char *name)
{
    return told(commit, 1, "file.erase", json_pack("{s:s}", "name", name));
}

static void erasing_keeps_the_active_version_and_other_files(void **state)
{
    struct commit *commit = commit_create();
    assert_int_equal(commit_machine.state_version(commit), CLUSTER_VERSION_FIRST);
    put(commit, manifest(1, 2, 1), 0);
    assert_int_equal(commit_machine.state_version(commit), CLUSTER_VERSION_FILES);
    assert_string_equal(erase(commit, "f0"), "in-use");
    assert_string_equal(erase(commit, "other"), "not-found");
    put(commit, manifest(2, 2, 1), 0);
    put(commit, manifest(3, 2, 1), 100);
    assert_string_equal(erase(commit, "f0"), "unconfirmed");
    told(commit, 1, "config.confirm", json_pack("{s:i}", "revision", 3));
    json_t *image = commit_machine.save(commit), *copy = json_deep_copy(image);
    json_t *result = command(commit, 1, "file.erase", json_pack("{s:s}", "name", "f0"));
    assert_int_equal(json_integer_value(json_object_get(result, "erased")), 2);
    assert_int_equal(json_array_size(json_object_get(result, "copies")), 2); // f1 has f0's digests
    assert_true(json_equal(image, copy));
    json_t *snapshot = commit_machine.save(commit);
    assert_int_equal(commit_machine.load(commit, snapshot), ERROR_NONE);
    assert_null(json_object_get(manifest_of(commit, 1), "f0"));
    assert_non_null(json_object_get(manifest_of(commit, 1), "f1"));
    assert_non_null(json_object_get(manifest_of(commit, 3), "f0"));
    assert_true(manifest_is_erased(commit, "0000000000000002-f0"));
    assert_string_equal(erase(commit, "f0"), "0");
    assert_int_equal(manifest_erased_count(commit), 2);
    assert_int_equal(commit_machine.state_version(commit), CLUSTER_VERSION_ERASE);
    assert_int_equal(commit_machine.command_version("file.erase", NULL), CLUSTER_VERSION_ERASE);
    assert_string_equal(roll_back(commit, 1), "4");
    assert_string_equal(erase(commit, "f1"), "busy");
    json_decref(snapshot);
    json_decref(result);
    json_decref(copy);
    json_decref(image);
    commit_destroy(commit);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_unconfirmed_revision_takes_its_files_along),
        cmocka_unit_test(only_a_change_of_files_is_a_store),
        cmocka_unit_test(old_revisions_lose_their_files_and_keep_their_texts),
        cmocka_unit_test(the_number_of_entries_is_bounded),
        cmocka_unit_test(a_manifest_has_limits),
        cmocka_unit_test(the_first_revision_gets_the_staged_files),
        cmocka_unit_test(erasing_keeps_the_active_version_and_other_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
