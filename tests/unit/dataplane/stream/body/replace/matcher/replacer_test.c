// The replacer, by examples and against a naive model.
#include <time.h>

#include "tests/test.h"
#include "tests/unit/dataplane/stream/body/replace/matcher/model.h"

// The result is valid until the next call.
static const char *replace(const struct config_replace *config, const char *text, bool is_last)
{
    static char output[64];
    struct span with[CONFIG_REPLACE_STRINGS_MAX], input = span_of_string(text);
    for (uint32_t i = 0; i < config->string_count; i++)
        with[i] = span_of_string(config->strings[i].with);
    struct replace_table *table = replace_table_create(config);
    void *memory = malloc(replacer_size(table));
    struct byte_writer out = byte_writer_of(output, sizeof(output) - 1);
    assert_true(replacer_run(replacer_init(memory, table, with), &input, is_last, &out));
    output[out.size] = '\0';
    free(memory);
    free(table);
    return output;
}

static void examples(void **unused)
{
    static const struct {
        char strings[2][2][8];
        const char *text, *so_far, *whole;
        enum config_switch once, ignore_case;
    } rows[] = {
        {{{"a", "aa"}, {"b", ""}}, "abca", "aacaa", "aacaa", CONFIG_OFF, CONFIG_OFF},
        {{{"a", "b"}, {"b", "a"}}, "abA", "baA", "baA", CONFIG_OFF, CONFIG_OFF},
        {{{"bc", "1"}, {"abcd", "2"}}, "abcd abc", "2 ", "2 a1", CONFIG_OFF, CONFIG_OFF},
        {{{"abc", "1"}, {"ab", "2"}}, "abc ab", "1 ", "1 2", CONFIG_OFF, CONFIG_OFF},
        {{{"ab", "2"}, {"abc", "1"}}, "abc ab", "2c 2", "2c 2", CONFIG_OFF, CONFIG_OFF},
        {{{"aab", "1"}, {"x", "2"}}, "aaab aaa", "a1 a", "a1 aaa", CONFIG_OFF, CONFIG_OFF},
        {{{"ab", "1"}, {"c", "2"}}, "ababcca", "1ab2ca", "1ab2ca", CONFIG_ON, CONFIG_OFF},
        {{{"aB", "1"}, {"ä", "2"}}, "Ab AÄä", "1 AÄ2", "1 AÄ2", CONFIG_OFF, CONFIG_ON},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        char texts[2][2][8];
        memcpy(texts, rows[i].strings, sizeof(texts));
        struct config_replace_string strings[] = {{texts[0][0], texts[0][1]},
                                                  {texts[1][0], texts[1][1]}};
        const struct config_replace config = {.strings = strings,
                                              .string_count = 2,
                                              .once = rows[i].once,
                                              .ignore_case = rows[i].ignore_case};
        assert_string_equal(replace(&config, rows[i].text, false), rows[i].so_far);
        assert_string_equal(replace(&config, rows[i].text, true), rows[i].whole);
    }
}

// Few letters make strings that overlap and repeat.
static char *random_text(struct random *random, char *text, size_t size, uint64_t letters)
{
    for (size_t i = 0; i < size; i++)
        text[i] = "abA\xff"[random_below(random, letters)];
    text[size] = '\0';
    return text;
}

static void random_strings_and_cuts_agree_with_the_model(void **unused)
{
    for (uint64_t seed = 0; seed < 10000; seed++) {
        struct random random = random_from_seed(seed);
        char texts[CONFIG_REPLACE_STRINGS_MAX][2][10], text[100];
        struct config_replace_string strings[CONFIG_REPLACE_STRINGS_MAX];
        const struct config_replace config = {
            .strings = strings,
            .string_count = seed % 50 == 0 ? CONFIG_REPLACE_STRINGS_MAX : 1 + (uint32_t)(seed % 4),
            .once = random_below(&random, 3) ? CONFIG_OFF : CONFIG_ON,
            .ignore_case = random_below(&random, 2) ? CONFIG_OFF : CONFIG_ON};
        uint64_t letters = 1 + random_below(&random, 4), longest = 1 + random_below(&random, 9);
        for (uint32_t i = 0; i < config.string_count; i++) {
            size_t size = 1 + random_below(&random, longest);
            strings[i].find = random_text(&random, texts[i][0], size, letters);
            strings[i].with = random_text(&random, texts[i][1], random_below(&random, 6), 4);
        }
        random_text(&random, text, random_below(&random, sizeof(text)), letters);
        if (!agrees_with_model(&config, span_of_string(text), &random))
            fail_msg("seed %d", (int)seed);
    }
}

// Deletes every `a`, while `aa…ab` of this size is always about to match. Returns the CPU time.
static clock_t time_of_near_misses(size_t size)
{
    static char text[1 << 18], find[CONFIG_REPLACE_FIND_MAX + 1];
    char a[] = "a", empty[] = "";
    memset(text, 'a', sizeof(text) - 1);
    memcpy(mempcpy(find, text, size - 1), "b", sizeof("b"));
    struct config_replace_string strings[] = {{find, empty}, {a, empty}};
    const struct config_replace config = {.strings = strings, .string_count = 2};
    clock_t began = clock();
    assert_string_equal(replace(&config, text, true), "");
    return clock() - began;
}

// A search that reads held bytes again would take about 500 times as long.
static void time_does_not_depend_on_the_length_of_a_string(void **unused)
{
    assert_true(time_of_near_misses(CONFIG_REPLACE_FIND_MAX) < 30 * time_of_near_misses(2));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(examples),
        cmocka_unit_test(random_strings_and_cuts_agree_with_the_model),
        cmocka_unit_test(time_does_not_depend_on_the_length_of_a_string),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
