// Start tables and tails lose no match.
#include "tests/unit/dataplane/stream/filter/waf/engine/shortcuts.h"

#include "base/hash/random.h"
#include "tests/test.h"

static void only_a_list_that_needs_no_prefix_is_a_tail(void **unused)
{
    static const char *const rows[][2] = {
        {";.*(?:cat|dog)\\b", "(?:cat|dog)\\b"},
        {"(?i)[;(]\\((?:cat|dog)", "(?i)(?:cat|dog)"},
        {"[]|](a|b)(?:cat|[)|]og)", "(?:cat|[)|]og)"},
        {";(?:cat|dog)?", NULL},
        {";(?:cat|dog){0,1}", NULL},
        {";(?:cat|dog)|x", NULL},
        {";(?:c'*at|dog)", NULL},
        {"a long prefix before (?:x|y)", NULL},
        {";(?i)(?:cat|dog)", NULL},
        {"(;)(?:cat|dog)\\1", NULL},
        {"\\Q(?:cat|dog)\\E", NULL},
        {"[[:alpha:](?:cat|dog|bird)]", NULL},
        {"(*ACCEPT)(?:cat|dog|bird)", NULL},
    };
    struct region region = {.limit = 1U << 20};
    for (size_t i = 0; i < COUNT_OF(rows); i++)
        assert_string_equal(waf_find_tail(&region, rows[i][0]), rows[i][rows[i][1] != NULL]);
    region_fini(&region);
}

static void write_random(char *out, struct random *random, const char *const *parts, size_t choices,
                         uint32_t count)
{
    for (*out = '\0'; count > 0; count--)
        out = stpcpy(out, parts[random_below(random, choices)]);
}

static void random_expressions_match_the_same(void **unused)
{
    static const char *const atoms[] = {
        "a",     "b+",     "^",     "$",     "\\b",        "\\B",        "\\n",
        "\\s",   "[^a]",   "(?i)",  "(?!a)", "(?<=b)",     "(a|_)",      "\\xe9",
        "|",     "\\Z",    "\\G",   "a*+",   "(?:^|b)",    "(?:ab|\\n)", "(?:a|b )?",
        "(?-m)", "(?=ab)", "\\n^a", " \\b",  "a(*COMMIT)", "\\R",        "(?:^a|b$|_\\b)"};
    static const char *const bytes[] = {"a", "b", "A", " ", "\n", "\r", "_", "\xe9"};
    struct random random = random_from_seed(1);
    struct waf_matcher *matcher = waf_matcher_create();
    uint32_t match_count = 0, tail_count = 0;
    for (uint32_t round = 0; round < 500; round++) {
        char expression[64], text[16];
        struct shortcuts shortcuts;
        write_random(expression, &random, atoms, COUNT_OF(atoms), 1 + (round % 4));
        assert_true(shortcuts_init(&shortcuts, expression));
        tail_count += shortcuts.tail != NULL;
        for (uint32_t i = 0; i < 200; i++) {
            bool matches;
            write_random(text, &random, bytes, COUNT_OF(bytes), i % 10);
            if (!shortcuts_agree(&shortcuts, matcher, span_of_string(text), &matches))
                fail_msg("%s on \"%s\"", expression, text);
            match_count += matches;
        }
        region_fini(&shortcuts.region);
    }
    waf_matcher_destroy(matcher);
    assert_true(match_count > 10000 && tail_count > 20);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_list_that_needs_no_prefix_is_a_tail),
        cmocka_unit_test(random_expressions_match_the_same),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
