#include "tests/test.h"

#include <stdlib.h>
#include <string.h>

#include "base/config/edit/secrets.h"

#define MASK   CONFIG_MASK
#define QUOTED "\"" MASK "\""
#define CHECKED(health) \
    "backends:\n- name: app\n  health:\n    check: tcp\n" health "  servers: []\n"
#define OVERRIDES(items) "rate-limits: [{name: api, overrides: [" items "]}]\n"
#define EDITS(name, value) \
    "- {name: " name ", request-headers: [{name: Authorization, value: " value "}]}\n"
#define ANSWERED(value)                                                                         \
    "stream: {cores: [0]}\n"                                                                    \
    "listeners: [{name: l, address: ':80', response-headers: [{name: A, value: " value "}]}]\n" \
    "routes: [{name: a, respond: {status: 200}}]\n"

static void masks_only_the_secrets_and_restores_them(void **state)
{
    static const struct {
        const char *text, *masked;
    } cases[] = {
        {"node: {name: a, hash-seed: 4711} # rack 4\n",
         "node: {name: a, hash-seed: " MASK "} # rack 4\n"},
        {"{\"node\":{\"hash-seed\":\"4711\"}}", "{\"node\":{\"hash-seed\":" QUOTED "}}"},
        {"\ufeffnode:\r\n  name: \u00e4\r\n  hash-seed:\t!!int 4711\r\n",
         "\ufeffnode:\r\n  name: \u00e4\r\n  hash-seed:\t!!int " MASK "\r\n"},
        {"nodes: {a: {node: {hash-seed: 1}}, b: {node: {hash-seed: 2}}}",
         "nodes: {a: {node: {hash-seed: " MASK "}}, b: {node: {hash-seed: " MASK "}}}"},
        {"log: {users: [{name: a, verifiers: [x, 'y''z']}, {name: b, verifiers: z}]}",
         "log: {users: [{name: a, verifiers: [" MASK ", " QUOTED "]}, {name: b, verifiers: " MASK
         "}]}"},
        {CHECKED("    send: |\n      AUTH a\n      # b\n"),
         CHECKED("    send: |\n      " MASK "\n")},
        {CHECKED("    send: >-\n\n      AUTH a\n"), CHECKED("    send: >-\n\n      " MASK "\n")},
        {CHECKED("    send: AUTH\n      a\n"), CHECKED("    send: " MASK "\n")},
        {CHECKED("    send: \"AUTH \\\"\n      a\"\n"), CHECKED("    send: " QUOTED "\n")},
        {CHECKED("    path: /ready\n"), CHECKED("    path: /ready\n")},
        {CHECKED("    path: /ready?k=1\n"), CHECKED("    path: " MASK "\n")},
        {"routes: [{name: a, rewrite: {path: /old, host: h}, cache: on}, {name: b, rewrite: {path: "
         "'/?k=1'}}]",
         "routes: [{name: a, rewrite: {path: /old, host: h}, cache: on}, {name: b, rewrite: "
         "{path: " QUOTED "}}]"},
        // An anchor is secret if one of its uses is, or if it has none.
        {"x-a: [&a 1, &b two, &c 3]\nnode: {hash-seed: *a, name: *b}\nrevision: *a\n",
         "x-a: [&a " MASK ", &b two, &c " MASK
         "]\nnode: {hash-seed: *a, name: *b}\nrevision: *a\n"},
        {"x-a: &a {name: n, hash-seed: 1}\nnode: {<<: *a, hash-seed: 2}\n",
         "x-a: &a {name: n, hash-seed: " MASK "}\nnode: {<<: *a, hash-seed: " MASK "}\n"},
        {"node: {hash-seed: !file /k}", "node: {hash-seed: !file " MASK "}"},
        {"node: {hashseed: 1}", "node: {hashseed: " MASK "}"},
        {"node: {}\n# - name: a\n#   value: >-\n#     one\n#\n#     two\n#   add: on\n",
         "node: {}\n# - name: a\n#   " MASK "\n#     " MASK "\n#\n#     " MASK "\n#   add: on\n"},
        {"# hash-seed: 1\nnode: {name: 'a # token'} # old password x\n",
         "# " MASK "\nnode: {name: 'a # token'} # " MASK "\n"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        uint32_t line = 0;
        char *masked = config_mask(span_of_string(cases[i].text));
        assert_string_equal(masked ? masked : "none", cases[i].masked);
        char *restored =
            config_unmask(span_of_string(cases[i].masked), span_of_string(cases[i].text), &line);
        assert_string_equal(restored ? restored : "none", cases[i].text);
        free(masked);
        free(restored);
    }
    assert_null(config_mask(span_of_string("node: {hash-seed: 1")));
    char *masked = config_mask(span_of_string("node: {hash-seed: 1,4711}"));
    assert_string_equal(masked, "node: {hash-seed: " MASK "," MASK "}");
    free(masked);
    masked = config_mask(span_of_string("node: {hash-seed: [47\u00e411: a, '47': b]}"));
    assert_string_equal(masked, "node: {hash-seed: [" MASK ": " MASK ", " QUOTED ": " MASK "]}");
    free(masked);
}

static void a_mask_stands_only_for_the_secret_at_its_path(void **state)
{
    static const struct {
        const char *base, *edited, *restored; // NULL: refused
        uint32_t line;
    } cases[] = {
        {"routes:\n" EDITS("a", "one") EDITS("b", "two"),
         "routes:\n" EDITS("b", MASK) EDITS("c", "new") EDITS("a", MASK),
         "routes:\n" EDITS("b", "two") EDITS("c", "new") EDITS("a", "one"), 0},
        {"routes:\n" EDITS("a", "one"), "routes:\n" EDITS("a", MASK) EDITS("b", MASK), NULL, 3},
        {"routes:\n" EDITS("a", "one"), "routes:\n" EDITS("a", "&x " MASK) EDITS("b", "*x"), NULL,
         3},
        {"node: {hash-seed: 1}", "node: {hash-seed: &x " MASK ",\n name: *x}", NULL, 2},
        {"routes:\n" EDITS("a", "one") EDITS("b", "two"),
         "routes:\n" EDITS("a", "&x " MASK) EDITS("b", "*x"), NULL, 2},
        {"node:\n  hash-seed: a, b\n", "node: {hash-seed: " MASK "}", "node: {hash-seed: \"a, b\"}",
         0},
        {OVERRIDES("{key: a}, {key: b}"), OVERRIDES("{key: c}, {key: " MASK "}, {key: " MASK "}"),
         OVERRIDES("{key: c}, {key: a}, {key: b}"), 0},
        {OVERRIDES("{key: a}, {key: b}"), OVERRIDES("{key: c}, {key: " MASK "}"),
         OVERRIDES("{key: c}, {key: b}"), 0},
        {OVERRIDES("{key: a}, {key: b}"), OVERRIDES("{key: " MASK "}"), NULL, 1},
        {"", "node: {hash-seed: " MASK "}", NULL, 1},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        uint32_t line = 0;
        char *restored =
            config_unmask(span_of_string(cases[i].edited), span_of_string(cases[i].base), &line);
        assert_string_equal(restored ? restored : "refused",
                            cases[i].restored ? cases[i].restored : "refused");
        assert_int_equal(line, cases[i].line);
        free(restored);
    }
}

// Each secret has "4711" in it.
static const char every_secret[] =
    "node: {hash-seed: 4711, cores: [1]}\n"
    "stream: {cores: [0], tracing: {endpoint: 'http://127.0.0.1:4318/t?k=4711'}}\n"
    "log: {path: /l, size: 64MiB, address: '127.0.0.1:9092', users: [{name: ann, verifiers: "
    "['SCRAM-SHA-256$4096:"
    "4711AAAAAAAAAAAAAAAAAA==$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=:"
    "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=']}]}\n"
    "cache: {memory: 16MiB}\n"
    "ports: [{name: p, device: net_null0}]\npools: [{name: p, forward: direct}]\n"
    "vips: [{name: v, address: 10.9.0.1, port: 443, protocol: udp, pool: p,\n"
    "  quic-lb: [{key: 4711aaaaaaaaaaaaaaaaaaaaaaaaaaaa}]}]\n"
    "rate-limits: [{name: api, key: address, rate: 1/s,\n"
    "  overrides: [{key: '2001:db8:4711::', rate: 2/s}, {key: '2001:db8:1:4711::', rate: 3/s}]}]\n"
    "listeners: [{name: web, address: ':80', response-headers: [{name: A, value: a4711}]}]\n"
    "routes:\n"
    "- {name: r, backend: a, rate-limits: [api], rewrite: {path: '/?k=4711'},\n"
    "   headers: [{name: A, value: a4711}], cookies: [{name: a, value: a4711}],\n"
    "   query-params: [{name: a, value: a4711}], request-headers: [{name: A, value: a4711}],\n"
    "   cache: {bypass: {headers: [{name: A, value: a4711}]}}}\n"
    "backends:\n"
    "- {name: a, servers: &s [{name: s, address: '127.0.0.1:1'}], health: {check: http,\n"
    "   path: '/?k=4711', header: 'A: 4711', body: a4711,\n"
    "   request-headers: [{name: A, value: a4711}]}}\n"
    "- {name: b, servers: *s, health: {check: tcp, send: a4711, expect: a4711}}\n"
    "- {name: c, servers: *s, health: {check: tcp, send-hex: '4711', expect-hex: '4711'}}\n";

static void a_masked_text_can_be_compared_but_not_run(void **state)
{
    struct config *config = NULL;
    struct config_problems problems;
    char *masked = config_mask(span_of_string(every_secret));
    assert_non_null(masked);
    assert_null(strstr(masked, "4711"));
    assert_int_equal(config_find_mask(span_of_string(every_secret)), 0);
    assert_int_equal(config_find_mask(span_of_string(masked)), 1);
    const char *texts[] = {every_secret, masked};
    for (size_t i = 0; i < COUNT_OF(texts); i++) {
        config_read_node(span_of_string(texts[i]), NULL, &config, &problems);
        assert_string_equal(problems.count ? problems.items[0].message : "", "");
        assert_int_equal(config_diff(config, config, NULL, NULL), 0);
        config_problems_fini(&problems);
        config_destroy(config);
    }
    assert_int_equal(config_read_text(span_of_string(masked), &config, &problems), ERROR_INVALID);
    assert_string_equal(problems.items[0].message, "`hash-seed` is masked");
    config_problems_fini(&problems);
    free(masked);
}

static bool covers_all(const void *context, const char *path)
{
    return true;
}

static void a_token_with_paths_cannot_give_a_secret_a_new_use(void **state)
{
    static const struct {
        const char *text;
        bool is_allowed;
    } cases[] = {
        {"routes:\n" EDITS("a", "!file /k") EDITS("b", "new") EDITS("c", "new"), true},
        {"routes:\n" EDITS("a", "new"), true},
        {"routes:\n" EDITS("a", "!file /other") EDITS("b", "/k"), false},
        {"routes:\n" EDITS("a", "!file /k") EDITS("b", "!file /k"), false},
        {"routes:\n" EDITS("a", "&k !file /k") EDITS("c", "*k"), false},
    };
    struct span base = span_of_string("routes:\n" EDITS("a", "!file /k") EDITS("b", "/k"));
    char outside[CONFIG_PATH_SIZE];
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        assert_int_equal(
            config_stays_within(base, span_of_string(cases[i].text), covers_all, NULL, outside),
            cases[i].is_allowed);
}

static void a_value_that_contains_a_mask_is_refused(void **state)
{
    struct span text = span_of_string(ANSWERED("Bearer " MASK));
    struct config *config = NULL;
    struct config_problems problems;
    assert_int_equal(config_find_mask(text), 2);
    assert_int_equal(config_read_text(text, &config, &problems), ERROR_INVALID);
    assert_string_equal(problems.items[0].message, "`value` is masked");
    config_problems_fini(&problems);
}

static void problems_do_not_quote_secrets(void **state)
{
    static const char *const texts[] = {
        "node: {hash-seed: 4711x}",
        "x-a: &a 4711x\nnode: {hash-seed: *a}",
        "node:\n  hash-seed: \"a\" 4711\n",
        CHECKED("    send-hex: 4711x\n"),
        CHECKED("    request-headers: ['Authorization: 4711']\n"),
        CHECKED("    send: \"a\n      b\" 4711\n"),
        "routes:\n" EDITS("a", "*4711"),
        "routes:\n" EDITS("a", "a,4711"),
        "routes:\n" EDITS("a", "!a 4711"),
        "routes: [{name: a, headers: [{name: a, value:4711}]}]",
        "routes: [{name: a, header: [{name: a, valu: *4711}]}]",
        OVERRIDES("{k4711: 1/s}"),
        ANSWERED("'{a4711}'"),
        ANSWERED("'{heder:4711}'"),
        ANSWERED("'{capture:a4711}'"),
        ANSWERED("'{map:a4711}'"),
    };
    for (size_t i = 0; i < COUNT_OF(texts); i++) {
        struct config_problems problems;
        assert_int_equal(config_check_text(span_of_string(texts[i]), NULL, NULL, &problems),
                         ERROR_INVALID);
        bool is_masked = false;
        for (uint32_t j = 0; j < problems.count; j++) {
            assert_null(strstr(problems.items[j].words, "4711"));
            assert_null(strstr(problems.items[j].message, "4711"));
            assert_null(strstr(problems.items[j].remedy, "4711"));
            is_masked |= strcmp(problems.items[j].words, MASK) == 0;
        }
        assert_true(is_masked);
        config_problems_fini(&problems);
    }
}

static void a_report_loses_its_quotations(void **state)
{
    char *masked = config_mask_problems("f:1:2: `a` is wrong: `4711`\n  did you mean `b`?\n"
                                        "f:3:4: unknown variable `{4711}`: `x`\n  or `{{4711}}`\n"
                                        "cannot read /etc/a.pem");
    assert_string_equal(masked, "f:1:2: `a` is wrong: `" MASK "`\n  did you mean `b`?\n"
                                "f:3:4: unknown variable `" MASK "`\n  or `" MASK "`\n"
                                "cannot read /etc/a.pem");
    free(masked);
}

static bool covers_nothing(const void *context, const char *path)
{
    return false;
}

static void a_forbidden_path_does_not_name_a_secret(void **state)
{
    char outside[CONFIG_PATH_SIZE];
    assert_false(config_stays_within(span_of_string(OVERRIDES("{key: a4711}")),
                                     span_of_string(OVERRIDES("")), covers_nothing, NULL, outside));
    assert_string_equal(outside, "rate-limits/api/overrides/" MASK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(masks_only_the_secrets_and_restores_them),
        cmocka_unit_test(a_mask_stands_only_for_the_secret_at_its_path),
        cmocka_unit_test(a_masked_text_can_be_compared_but_not_run),
        cmocka_unit_test(a_token_with_paths_cannot_give_a_secret_a_new_use),
        cmocka_unit_test(a_value_that_contains_a_mask_is_refused),
        cmocka_unit_test(problems_do_not_quote_secrets),
        cmocka_unit_test(a_report_loses_its_quotations),
        cmocka_unit_test(a_forbidden_path_does_not_name_a_secret),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
