// Regular expressions: their cost, and the literals that they require.
#include "dataplane/stream/route/regex.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdio.h>
#include <string.h>

#include "base/hash/random.h"
#include "dataplane/stream/route/required.h"
#include "tests/test.h"

static struct regex *compile(const char *text)
{
    struct regex *regex = NULL;
    error_buffer errbuf;
    if (regex_acquire(text, &regex, errbuf) != ERROR_NONE)
        fail_msg("%s: %s", text, errbuf);
    return regex;
}

static void equal_expressions_are_compiled_once(void **unused)
{
    struct regex *regexes[] = {compile("^/a"), compile("^/a"), compile("^/b")};
    assert_ptr_equal(regexes[0], regexes[1]);
    assert_ptr_not_equal(regexes[0], regexes[2]);
    for (size_t i = 0; i < COUNT_OF(regexes); i++)
        regex_release(regexes[i]);
}

static void the_cost_is_bounded(void **unused)
{
    static const struct {
        const char *text;
        size_t size; // of "/aaa...a-b"
        enum regex_result expected;
    } rows[] = {
        {"^/(a+)+b", 100, REGEX_NO_MATCH},         {"^/(a+)+\\1b", 100, REGEX_TOO_COSTLY},
        {"^/(a+){9}b", 100, REGEX_TOO_COSTLY},     {"a++b", 60000, REGEX_TOO_COSTLY},
        {"(?=a*+)a\\d", 60000, REGEX_TOO_COSTLY},  {"^/(a+)\\1b", 60000, REGEX_TOO_COSTLY},
        {".*\\.(css|js)$", 60000, REGEX_NO_MATCH}, {".*/(a|b)", 60000, REGEX_MATCH},
        {"^/(a|b)+-b$", 500, REGEX_MATCH},         {"[a-z]+b", 500, REGEX_NO_MATCH},
    };
    static char path[60000];
    struct regex_scratch *scratch = regex_scratch_create();
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        memset(path, 'a', rows[i].size);
        path[0] = '/';
        path[rows[i].size - 2] = '-';
        path[rows[i].size - 1] = 'b';
        struct regex *regex = compile(rows[i].text);
        regex_reset_budget(scratch);
        enum regex_result result = regex_match(regex, scratch, span_of(path, rows[i].size));
        if (result != rows[i].expected)
            fail_msg("%s: %d", rows[i].text, result);
        regex_release(regex);
    }
    regex_scratch_destroy(scratch);
}

static void ordinary_expressions_take_long_paths(void **unused)
{
    static const struct {
        const char *text;
        const char *matching; // ends of the path
        const char *other;
    } rows[] = {
        {"(?i).+\\.(?:css|js|ico|woff2?)$", "/a.JS", ".json"},
        {"(.+)/$", "/", "/a"},
        {"([^/]*)\\.(css|js)$", "/app.js", ".json"},
        {"(?<n>.+)\\.[0-9a-f]{8}\\.(js|css)$", ".0123abcd.js", ".0123abc.js"},
        {"[^/]+\\.php$", "/index.php", "/.php"},
        {"^/([a-z0-9]|-|/)+$", "-", "."},
        {"([a-z]|-)+\\.php$", "/a.php", "/.php"},
        {"\\w{2,}?\\.(css|js)$", "/ab.js", "/a.js"},
        {"(.*)/(.*)\\.(jpg|png)$", "/a.png", ".png/a"},
        {"^/(.*)/(.*)/(.*)\\.html$", "/a/b.html", "/a/b.htmll"},
        {"^/(?:(?!api/).)*$", "/a", "/api/"},
        {"^/(\\w+/?)+$", "a", "."},
    };
    static const char *const fillers[] = {"aaaaaaaa", "/abcdefg"};
    static char path[16384 + 16];
    struct regex_scratch *scratch = regex_scratch_create();
    for (size_t i = 0; i < COUNT_OF(rows) * COUNT_OF(fillers); i++) {
        size_t row = i / COUNT_OF(fillers);
        struct regex *regex = compile(rows[row].text);
        char *end = stpcpy(path, "/img/a");
        while (end < path + 16376)
            end = stpcpy(end, fillers[i % COUNT_OF(fillers)]);
        regex_reset_budget(scratch); // one for all, as with several routes
        for (uint32_t round = 0; round < 4; round++) {
            stpcpy(end, round % 2 ? rows[row].matching : rows[row].other);
            enum regex_result result = regex_match(regex, scratch, span_of_string(path));
            if (result != (round % 2 ? REGEX_MATCH : REGEX_NO_MATCH))
                fail_msg("%s on %s in round %u: %d", rows[row].text, end - 8, round, result);
        }
        regex_release(regex);
    }
    regex_scratch_destroy(scratch);
}

static uint32_t random_cost(void *context, const char *literal)
{
    return (uint32_t)random_below(context, 10);
}

static void random_text(struct random *random, const char *const *parts, size_t count, char *out)
{
    *out = '\0';
    for (uint64_t left = 1 + random_below(random, 8); left > 0; left--)
        out = stpcpy(out, parts[random_below(random, count)]);
}

static void each_match_contains_a_required_literal(void **unused)
{
    static const char *const items[] = {
        "a",   "a",   "b",    "b",     "ab",    "B",      "/",         "\\.",      ".",    "^",
        "$",   "(",   "(",    ")",     ")",     ")",      "|",         "|",        "?",    "*",
        "+",   "{0}", "{2}",  "{0,1}", "{,1}",  "{",      "[",         "]",        "[^",   "[ab]",
        "(?:", "(?=", "(?!",  "(?<=",  "(?<!",  "(?>",    "(?|",       "(?i)",     "(?x)", " ",
        "#",   "(?#", "\\Q",  "\\E",   "\\w",   "\\b",    "\\x61",     "\\1",      "(?1)", "(?(1)",
        "\\K", "\\c", "(?i:", "(?<n>", "(?'n'", "(?P<n>", "(*ACCEPT)", "[:alpha:]"};
    static const char *const bytes[] = {"a", "a", "b", "b", "A", "/", ".", "]", "{"};
    struct random random = random_from_seed(1);
    struct regex_scratch *scratch = regex_scratch_create();
    uint32_t checked = 0;
    for (uint32_t round = 0; round < 100000; round++) {
        char text[128];
        error_buffer errbuf;
        struct regex *regex = NULL;
        struct required_literals required;
        random_text(&random, items, COUNT_OF(items), text);
        required_literals_find(text, random_cost, &random, &required);
        if (required.count == 0 || regex_acquire(text, &regex, errbuf) != ERROR_NONE)
            continue;
        for (uint32_t i = 0; i < 30; i++) {
            char path[16];
            random_text(&random, bytes, COUNT_OF(bytes), path);
            regex_reset_budget(scratch);
            if (regex_match(regex, scratch, span_of_string(path)) != REGEX_MATCH)
                continue;
            uint32_t found = 0;
            while (found < required.count && !strcasestr(path, required.texts[found]))
                found++;
            if (found == required.count)
                fail_msg("%s matches %s without %s", text, path, required.texts[0]);
            checked++;
        }
        regex_release(regex);
    }
    assert_true(checked > 10000);
    regex_scratch_destroy(scratch);
}

static void expect_as_pcre2(const char *text, const pcre2_code *code, const char *path,
                            struct regex_scratch *scratch)
{
    struct regex *regex = compile(text);
    pcre2_match_data *match = pcre2_match_data_create(32, NULL);
    int pairs = pcre2_match(code, (PCRE2_SPTR)path, strlen(path), 0, 0, match, NULL);
    regex_reset_budget(scratch);
    enum regex_result result = regex_match(regex, scratch, span_of_string(path));
    if (result != (pairs > 0 ? REGEX_MATCH : REGEX_NO_MATCH))
        fail_msg("%s on %s: %d", text, path, result);
    for (int group = 1; group < pairs && group <= (int)TEMPLATE_CAPTURES_MAX; group++) {
        const PCRE2_SIZE *found = pcre2_get_ovector_pointer(match) + (2 * (size_t)group);
        size_t begin;
        size_t end;
        regex_group(scratch, (uint32_t)group, &begin, &end);
        if (found[0] != PCRE2_UNSET && (begin != found[0] || end != found[1]))
            fail_msg("%s on %s: group %d", text, path, group);
    }
    pcre2_match_data_free(match);
    regex_release(regex);
}

static void the_linear_form_has_the_same_matches_and_groups(void **unused)
{
    static const char *const items[] = {"a",       "b",      "a+",  "b*",  ".*",   ".+?",  "[ab]+",
                                        "\\w{2,}", "a{1,}?", "a++", "\\+", "\\++", "a?",   "(a|b)",
                                        "(a*)",    "(.+)",   "|",   "$",   "\\b",  "(?i)", "(?U)",
                                        "[+]*?",   "*",      "+",   "?",   "{2}",  "\\1",  "(?x)",
                                        " ",       "a{,}",   "]+"};
    static const char *const opens[] = {"(", "(", "(?:", "(?=", "(?!", "(?>", "(?<n>", "(?i:"};
    static const char *const closes[] = {")", ")", ")+", ")*", ")*?", ")?", ")++", "){2}", "){2,}"};
    static const char *const bytes[] = {"a", "a", "b", "b", "A", "+"};
    struct random random = random_from_seed(1);
    struct regex_scratch *scratch = regex_scratch_create();
    for (uint32_t round = 0; round < 4000; round++) {
        char inside[64];
        char text[160];
        char path[32] = "------------";
        random_text(&random, items, COUNT_OF(items), inside);
        // On the hyphens, the first alternative is so slow that the linear form takes over.
        snprintf(text, sizeof(text), "(?:-+)+\\d|(?<!-)(?!-)%s%s%s%s%s",
                 items[random_below(&random, COUNT_OF(items))],
                 opens[random_below(&random, COUNT_OF(opens))], inside,
                 closes[random_below(&random, COUNT_OF(closes))],
                 items[random_below(&random, COUNT_OF(items))]);
        int fault = 0;
        PCRE2_SIZE offset = 0;
        pcre2_code *code =
            pcre2_compile((PCRE2_SPTR)text, PCRE2_ZERO_TERMINATED,
                          PCRE2_NO_AUTO_POSSESS | PCRE2_NO_START_OPTIMIZE, &fault, &offset, NULL);
        random_text(&random, bytes, COUNT_OF(bytes), path + 12);
        if (code)
            expect_as_pcre2(text, code, path, scratch);
        pcre2_code_free(code);
    }
    regex_scratch_destroy(scratch);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(equal_expressions_are_compiled_once),
        cmocka_unit_test(the_cost_is_bounded),
        cmocka_unit_test(ordinary_expressions_take_long_paths),
        cmocka_unit_test(the_linear_form_has_the_same_matches_and_groups),
        cmocka_unit_test(each_match_contains_a_required_literal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
