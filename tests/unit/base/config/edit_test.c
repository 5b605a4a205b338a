#include "tests/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/config/config.h"
#include "tests/read_config.h"
#include "tests/unit/base/config/generate.h"
#include "tests/unit/base/config/texts.h"

static const char file[] = "# ours\n"
                           "node: {name: n, cores: [0, 1]}   # the machine\n"
                           "\n"
                           "pools:\n"
                           "  # the web\n"
                           "  - name: web   # first\n"
                           "    members:\n"
                           "      - {name: s1, address: 10.0.0.3}  # old\n"
                           "      - address: 10.0.0.4\n"
                           "        weight: 2\n"
                           "\n"
                           "  - name: a.b\n"
                           "access:\n"
                           "  - name: r\n"
                           "    from:   # friends\n"
                           "      - 10.0.0.0/8\n"
                           "      - 10.1.0.0/16\n"
                           "    # and all ports\n"
                           "vips: [{name: v, port: 1, port: 2}]\n";

struct edit {
    const char *path, *value; // NULL: deleted
    const char *from, *to;    // what is other in the file then
};

static const struct edit edits[] = {
    {"node.name", "m", "name: n,", "name: m,"},
    {"node.cores", "[3, 5-6]", "[0, 1]", "[3, 5-6]"},
    {"node.cores", "3", "[0, 1]", "3"},
    {"node.log.level", "debug", "[0, 1]}", "[0, 1], log: {level: debug}}"},
    {"pools.web.members.s1.weight", "5", "10.0.0.3}", "10.0.0.3, weight: 5}"},
    {"pools.web.members.10.0.0.4.weight", "5", "weight: 2", "weight: 5"},
    {"pools.web.members.10.0.0.4.port", "80", "weight: 2\n", "weight: 2\n        port: 80\n"},
    {"pools.web.members.10.0.0.5.port", "80", "weight: 2\n",
     "weight: 2\n      - {name: \"10.0.0.5\", port: 80}\n"},
    {"pools.a.b.members.s1.address", "fd00::", "a.b\n",
     "a.b\n    members: [{name: s1, address: \"fd00::\"}]\n"},
    {"pools.new.name", "new", "a.b\n", "a.b\n  - {name: new}\n"},
    {"pools.on.balancer", "maglev", "a.b\n", "a.b\n  - {name: \"on\", balancer: maglev}\n"},
    {"access.r.from", "10.2.0.0/16", "from:   # friends\n      - 10.0.0.0/8\n      - 10.1.0.0/16\n",
     "from: 10.2.0.0/16   # friends\n"},
    {"nodes.x.node.cores", "[1]", "port: 2}]\n", "port: 2}]\nnodes: {x: {node: {cores: [1]}}}\n"},
    {"node.cores", NULL, ", cores: [0, 1]", ""},
    {"node.name", NULL, "name: n, ", ""},
    {"node", NULL, "node: {name: n, cores: [0, 1]}   # the machine\n", ""},
    {"pools.web.members.s1", NULL, "      - {name: s1, address: 10.0.0.3}  # old\n", ""},
    {"pools.web.members.10.0.0.4.weight", NULL, "        weight: 2\n", ""},
    {"pools.web.members.10.0.0.4.address", NULL, "address: 10.0.0.4\n        ", ""},
    {"pools.a.b", NULL, "  - name: a.b\n", ""},
    {"access.r.from", NULL, "    from:   # friends\n      - 10.0.0.0/8\n      - 10.1.0.0/16\n", ""},
};

static void changes_one_place_and_nothing_else(void **state)
{
    for (size_t i = 0; i < sizeof(edits) / sizeof(edits[0]); i++) {
        char expected[2048];
        const char *at = strstr(file, edits[i].from);
        assert_non_null(at);
        snprintf(expected, sizeof(expected), "%.*s%s%s", (int)(at - file), file, edits[i].to,
                 at + strlen(edits[i].from));
        char *after = edited_text(file, edits[i].path, edits[i].value);
        assert_string_equal(after, expected);
        free(after);
    }
}

static void edits_texts_of_every_form(void **state)
{
    static const struct {
        const char *before, *path, *value, *after;
    } cases[] = {
        {"", "node.name", "lab", "node: {name: lab}"},
        {"# soon\n", "node.name", "lab", "# soon\n\nnode: {name: lab}"},
        {"\xef\xbb\xbfnode: {name: é}", "node.name", "lab", "\xef\xbb\xbfnode: {name: lab}"},
        {"{}", "node.name", "lab", "{node: {name: lab}}"},
        {"node:\n", "node.name", "lab", "node: {name: lab}\n"},
        {"node: # it\n  name: n", "node.cores", "1", "node: # it\n  name: n\n  cores: 1"},
        {"node:\r\n  name: n\r\n", "node.cores", "1", "node:\r\n  name: n\r\n  cores: 1\r\n"},
        {"node: {name: 'n' }", "node.name", "on", "node: {name: \"on\" }"},
        {"{\"node\" : {\"name\" : \"n\"}}", "node.name", "m", "{\"node\" : {\"name\" : m}}"},
        {"pools:\n- name: a\nlog: {}\n", "pools.b.name", "b",
         "pools:\n- name: a\n- {name: b}\nlog: {}\n"},
        {"routes:\n  - name: r\n    respond:\n      body: |\n        one\n        two\n\n  - name: "
         "s\n",
         "routes.r.respond.body", "x\ny",
         "routes:\n  - name: r\n    respond:\n      body: \"x\\ny\"\n\n  - name: s\n"},
        {"pools:\n  - name: a\n    members:\n      - address: 10.0.0.1\nlog: {}\n",
         "pools.a.members.10.0.0.1.address", NULL, "pools:\n  - name: a\nlog: {}\n"},
        {"nodes:\n  a:\n    node: {cores: 1}\n  b: {log: {path: /x}}\n", "nodes.a.node.cores", NULL,
         "nodes:\n  a: {}\n  b: {log: {path: /x}}\n"},
        {"nodes: {a: {}, b: {}}", "nodes.a", NULL, "nodes: {b: {}}"},
        {"nodes: {a.b: {node: {}}}", "nodes.a.b.node.name", "x", "nodes: {a.b: {node: {name: x}}}"},
        {"pools: [name: a, name: b]", "pools.a.name", "c", "pools: [name: c, name: b]"},
        {"pools: [name: a, 'name': b]", "pools.b.balancer", "maglev",
         "pools: [name: a, {'name': b, balancer: maglev}]"},
        {"pools: [{name: a}, name: b]", "pools.a", NULL, "pools: [name: b]"},
        {"pools: [&k name: a, {name: b}]", "pools.a", NULL, "pools: [{name: b}]"},
        {"pools: [? name : a]", "pools.a.balancer", "maglev",
         "pools: [{? name : a, balancer: maglev}]"},
        {"pools: [{name: p, members: [address: 10.0.0.1]}]", "pools.p.members.10.0.0.1.address",
         "10.0.0.2", "pools: [{name: p, members: [{address: 10.0.0.2, name: \"10.0.0.1\"}]}]"},
        {"pools: [{name: p, members: [address: 10.0.0.1, 10.0.0.2]}]", "pools.p.members.10.0.0.1",
         NULL, "pools: [{name: p, members: [10.0.0.2]}]"},
        {"pools:\n- []\n- &k 'name': a\n", "pools.a.balancer", "maglev",
         "pools:\n- []\n- &k 'name': a\n  balancer: maglev\n"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char *after = edited_text(cases[i].before, cases[i].path, cases[i].value);
        assert_string_equal(after, cases[i].after);
        free(after);
    }
}

// libfyaml takes a large text piece by piece.
static void edits_large_texts(void **state)
{
    char *text, *expected;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    fputs("pools:\n- name: web\n  members:\n", out);
    for (int i = 0; i < 10000; i++)
        fprintf(out, "  - {name: s%d, weight: 1}  # é\n", i);
    fclose(out);
    char *after = edited_text(text, "pools.web.members.s9998.weight", "25");
    out = open_memstream(&expected, &size);
    const char *at = strstr(text, "s9998, weight: 1") + strlen("s9998, weight: ");
    fprintf(out, "%.*s25%s", (int)(at - text), text, at + 1);
    fclose(out);
    assert_true(strcmp(after, expected) == 0);
    free(after);
    free(expected);
    free(text);
}

static void says_what_is_wrong(void **state)
{
    static const struct {
        const char *path, *value, *why;
    } cases[] = {
        {"pools.web.members.s1.wieght", "5",
         "unknown path `pools.web.members.s1.wieght`: did you mean `pools.web.members.s1.weight`?"},
        {"pool.web.members.s1.weight", "5",
         "unknown path `pool.web.members.s1.weight`: did you mean `pools.web.members.s1.weight`?"},
        {"node.log.xyzzy", "5",
         "unknown path `node.log.xyzzy`: the keys of `node.log` are level, format"},
        {"node.name.x", "5", "unknown path `node.name.x`: did you mean `node.name`?"},
        {"pools.web.members.s1.weight", "heavy",
         "`heavy`: not a whole number: write a whole number from 0 to 65535"},
        {"node.cores", "[1, x]",
         "`x`: not a CPU number: write a CPU number, a range such as 0-3 or a list such as [1, "
         "4-7]; the highest is 1023"},
        {"node.cores", "[1", "`[1`: not a list: write it as in [a, b]"},
        {"pools.web", "5", "`pools.web`: this is a section: set one of its keys"},
        {"pools", "5", "`pools`: this is a section: set one of its keys"},
        {"", "5",
         "unknown path ``: a path starts with one of node, ports, pools, vips, access, stream, "
         "acme, certificates, log, cache, backends, rate-limits, waiting-rooms, authentication, "
         "waf, bans, "
         "rate-limit-store, "
         "listeners, maps, routes, flow-sync, vrrp, bgp, x-placement, revision"},
        {"pools.", "5", "`pools.`: this is a section: set one of its keys"},
        {"pools.web.members.other", NULL, "nothing is set at `pools.web.members.other`"},
        {"pools.wbe.members.s1.weight", NULL,
         "nothing is set at `pools.wbe.members.s1.weight`: did you mean "
         "`pools.web.members.s1.weight`?"},
        {"log.path", NULL, "nothing is set at `log.path`"},
        {"vips.v.port", NULL,
         "`vips.v.port`: the key is duplicated, or the YAML there cannot be edited automatically; "
         "use `weirctl config edit`"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char *after = NULL, why[512] = "";
        struct span text = span_of(file, strlen(file));
        enum error error =
            cases[i].value
                ? config_set(text, cases[i].path, cases[i].value, &after, why, sizeof(why))
                : config_delete(text, cases[i].path, &after, why, sizeof(why));
        assert_true(error);
        assert_null(after);
        assert_string_equal(why, cases[i].why);
    }
}

static void a_number_selects_an_item_without_a_name(void **state)
{
#define STRINGS(list) "routes: [{name: r, replace-text: {strings: [" list "]}}]\n"
    static const char text[] =
        STRINGS("{find: a, with: A}, {find: 3, with: B}, {find: 9, with: C}");
    static const char *const rows[][2] = {
        {"1", STRINGS("{find: a, with: x}, {find: 3, with: B}, {find: 9, with: C}")},
        {"a", STRINGS("{find: a, with: x}, {find: 3, with: B}, {find: 9, with: C}")},
        {"9", STRINGS("{find: a, with: A}, {find: 3, with: B}, {find: 9, with: x}")},
        {"3", NULL},
        {"4", NULL},
        {"0", NULL},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        char path[64], *after = NULL, why[512] = "";
        snprintf(path, sizeof(path), "routes.r.replace-text.strings.%s.with", rows[i][0]);
        (void)config_set(span_of_string(text), path, "x", &after, why, sizeof(why));
        if (rows[i][1])
            assert_string_equal(after ? after : why, rows[i][1]);
        else
            assert_non_null(strstr(why, "selects no item, or two"));
        free(after);
    }
}

static void set_again(void *context, const char *path, const char *before, const char *after)
{
    char **text = context;
    char *next = edited_text(*text, path, after);
    free(*text);
    *text = next;
}

static void complain_of_change(void *context, const char *path, const char *before,
                               const char *after)
{
    // What is new comes last: the order is another one, and that of some lists is told.
    size_t length = strlen(path);
    if (strcmp(path, "access") == 0 || (length > 8 && strcmp(path + length - 8, ".members") == 0))
        return;
    fail_msg("%s: %s -> %s\n%s", path, before ? before : "(none)", after ? after : "(none)",
             *(char **)context);
}

// Whatever config_diff() tells can be set by its path: all of a configuration out of nothing.
static void builds_any_configuration_value_by_value(void **state)
{
    for (unsigned long seed = 1; seed <= 2; seed++) {
        char *generated = generate_config(seed), *text = strdup("");
        struct config *config = read_config(generated);
        config_diff(NULL, config, set_again, &text);
        struct config *built = read_config(text);
        config_diff(config, built, complain_of_change, &text);
        config_destroy(built);
        config_destroy(config);
        free(generated);
        free(text);
    }
}

struct round {
    const char *text;
    const struct config *config;
};

static void delete_and_set(void *context, const char *path, const char *before, const char *after)
{
    const struct round *round = context;
    char *without = NULL, why[512];
    const char *last = strrchr(path, '.');
    if (strcmp(last, ".name") == 0 || strcmp(last, ".to") == 0 || strstr(path, ".routes.") ||
        (strcmp(last, ".address") == 0 && strstr(path, ".members.")))
        return; // what an item is found by
    if (config_delete(span_of(round->text, strlen(round->text)), path, &without, why,
                      sizeof(why)) != ERROR_NONE)
        return; // a default
    char *again = edited_text(without, path, after);
    struct config *config = read_config(again);
    config_diff(round->config, config, complain_of_change, &again);
    config_destroy(config);
    free(without);
    free(again);
}

static void what_is_deleted_can_be_set_again(void **state)
{
    for (unsigned long seed = 1; seed <= 2; seed++) {
        char *generated = generate_config(seed);
        struct config *config = read_config(generated);
        struct round round = {generated, config};
        config_diff(NULL, config, delete_and_set, &round);
        config_destroy(config);
        free(generated);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(changes_one_place_and_nothing_else),
        cmocka_unit_test(edits_texts_of_every_form),
        cmocka_unit_test(edits_large_texts),
        cmocka_unit_test(says_what_is_wrong),
        cmocka_unit_test(a_number_selects_an_item_without_a_name),
        cmocka_unit_test(builds_any_configuration_value_by_value),
        cmocka_unit_test(what_is_deleted_can_be_set_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
