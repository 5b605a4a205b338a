#include "tests/unit/controlplane/commit/rig.h"

#define NODE        "node: {name: n}\nstream: {cores: [0]}\n"
#define OTHER_CORES "node: {name: n}\nstream: {cores: [0, 1]}\n"
#define FOUR                                                                                      \
    "backends: [{name: b, servers: [{name: s1, address: \"10.0.0.1:80\"}, {name: s2, address: "   \
    "\"10.0.0.2:80\"}, {name: s3, address: \"10.0.0.3:80\"}, {name: s4, address: \"10.0.0.4:80\"" \
    "}]}]\n"
#define THREE                                                                                   \
    "backends: [{name: b, servers: [{name: s1, address: \"10.0.0.1:80\"}, {name: s2, address: " \
    "\"10.0.0.2:80\"}, {name: s9, address: \"10.0.0.9:80\"}]}]\n"
#define RENAMED  "backends: [{name: b, servers: [{name: x, address: \"10.0.0.3:80\"}]}]\n"
#define ONE      "backends: [{name: b, servers: [{name: s3, address: \"10.0.0.3:80\"}]}]\n"
#define LISTENER "listeners: [{name: l, address: \":80\", backend: b}]\n"

static void a_revision_that_removes_much_takes_force(void **state)
{
    static const struct {
        const char *before, *after;
        bool force;
        const char *why;
    } cases[] = {
        {"", NODE FOUR LISTENER, false, ""},
        {NODE FOUR LISTENER, NODE FOUR LISTENER, false, ""},
        {NODE ONE LISTENER, NODE FOUR LISTENER, false, ""},
        {"broken: [", NODE ONE LISTENER, false, ""},
        {NODE ONE LISTENER, OTHER_CORES ONE LISTENER, false,
         "only a restart can change stream.cores: if that is meant, commit it with --force, then "
         "run `weirctl config apply`"},
        {NODE ONE LISTENER, OTHER_CORES ONE LISTENER, true, ""},
        {NODE FOUR LISTENER, NODE THREE LISTENER, false,
         "it removes 2 of 4 members, more than 25 %: if that is meant, commit it with --force"},
        {NODE FOUR LISTENER, NODE THREE LISTENER, true, ""},
        {NODE ONE LISTENER, NODE RENAMED LISTENER, false, ""},
        {NODE FOUR LISTENER, NODE FOUR, false,
         "it removes 1 of 1 services, more than 25 %: if that is meant, commit it with --force"},
        {NODE FOUR LISTENER, NODE LISTENER, true,
         "configuration:3:48: no backend has this name: `b`\n  write the name of an item in "
         "`backends`, or add one [unknown-name at listeners.l.backend]\n"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char why[COMMIT_REASON_MAX] = "";
        struct span before = span_of(cases[i].before, strlen(cases[i].before));
        struct span after = span_of(cases[i].after, strlen(cases[i].after));
        assert_int_equal(commit_judge(after, before, "n", cases[i].force, why), !*cases[i].why);
        assert_string_equal(why, cases[i].why);
    }
}

static void a_difference_is_told_by_path(void **state)
{
    struct span before = span_of(NODE ONE, strlen(NODE ONE));
    struct span after = span_of(NODE ONE LISTENER, strlen(NODE ONE LISTENER));
    json_t *changes = commit_difference(before, after, NULL);
    assert_true(json_array_size(changes) > 0);
    json_t *path = json_object_get(json_array_get(changes, 0), "path");
    assert_string_equal(json_string_value(path), "listeners.l.name");
    json_decref(changes);
    assert_null(commit_difference(before, span_of("[", 1), NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_revision_that_removes_much_takes_force),
        cmocka_unit_test(a_difference_is_told_by_path),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
