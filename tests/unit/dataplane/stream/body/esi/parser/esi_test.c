// The ESI parser, and the URLs of includes.
#include <stdio.h>

#include "base/hash/random.h"
#include "dataplane/stream/body/esi/parser/request.h"
#include "tests/test.h"
#include "tests/unit/dataplane/stream/body/esi/parser/render.h"

// Each row leaves the parser as it found it. NULL: the output is the input.
static const char *const elements[][2] = {
    {"<!DOCTYPE html><p class=\"a-b\">a < b --> c ]]> <svg:g></svg:g> <esi> <ESI:x></p>", NULL},
    {"<", NULL},
    {".", NULL},
    {"<esi:include src=\"/a\"/>", "{/a}"},
    {"<esi:include\n src = '/a>\"' ttl=\"1\"\t></esi:include>", "{/a>\"}"},
    {"<esi:include src=\"/a\" onerror=\"continue\" alt=\"/b\" />", "{/a|/b!}"},
    {"<esi:comment text=\"a > b\" />", ""},
    {"<esi:remove>a<esi:include src='/a'/><!-- </esi:remove> --></esi:remove >", ""},
    {"<esi:remove/>a", "a"},
    {"<!--esi a-b<esi:include src='/a-->'/>--->", " a-b{/a-->}-"},
    {"<!--esi<!-- a -->b-->", "<!-- a -->b"},
    {"<!-- <esi:include src='/a'/> --->", NULL},
    {"<!-->", NULL},
    {"<![CDATA[<esi:include src='/a'/>]]]>", NULL},
    {"<esi:vars>a</esi:vars>", "?a"},
    {"<esi:include/><esi:include src=/a/><esi:include src=''/><esi:includes src='a'/>", "????"},
};

static void expect_output(const char *body, size_t step, size_t text_max, const char *expected)
{
    char *text = render(span_of_string(body), step, text_max);
    assert_string_equal(text, expected);
    free(text);
}

static void any_sequence_of_elements_in_any_slices_has_their_output(void **unused)
{
    struct random random = random_from_seed(1);
    for (uint32_t round = 0; round < 5000; round++) {
        char body[2048], expected[2048], *in = body, *out = expected;
        for (uint32_t i = 0; i <= round % 16; i++) {
            const char *const *element = elements[random_below(&random, COUNT_OF(elements))];
            in = stpcpy(in, element[0]);
            out = stpcpy(out, element[1] ? element[1] : element[0]);
        }
        size_t step = 1 + random_below(&random, round % 3 ? 500 : 4);
        expect_output(body, step, 1 + random_below(&random, 200), expected);
    }
}

static void unfinished_markup_ends_with_the_template_or_at_the_limit(void **unused)
{
    expect_output("a<esi", 1, 1, "a<esi");
    expect_output("a<!--es", 1, 1, "a<!--es");
    expect_output("a<esi:include src='/a", 1, 1, "a?");
    expect_output("a<esi:remove>b", 1, 1, "a");
    static char tag[ESI_TAG_SIZE_MAX + 2];
    snprintf(tag, sizeof(tag), "%-*s>", (int)ESI_TAG_SIZE_MAX - 1, "<esi:include src='a'");
    expect_output(tag, 1, 1, "{a}");
    snprintf(tag, sizeof(tag), "%-*s>", (int)ESI_TAG_SIZE_MAX, "<esi:include src='a'");
    expect_output(tag, 1, 1, "?>");
}

static void urls_are_decoded_and_resolved(void **unused)
{
    static const char *const cases[][2] = {
        {"/x", "h/x"},
        {"x/y:z", "h/a/x/y:z"},
        {"../x#y", "h/a/../x"},
        {"?x=http://y", "h/a/b?x=http://y"},
        {"HTTPS://o:1/x?y", "o:1/x?y"},
        {"//o", "o/"},
        {"http://o?x", "o/?x"},
        {"/?a&amp;b&c&#38;&#x26;&#039;&lt;&amp;amp;&copy;&amp", "h/?a&b&c&&'<&amp;&copy;&amp"},
        {"/a b\r\n&#10;\xc3\xa4%5B", "h/a%20b%0D%0A%0A%C3%A4%5B"},
        {"ftp://o/", ""},
        {"http:///x", ""},
        {"#x", ""},
    };
    const struct esi_url base = {span_of_string("h"), span_of_string("/a/b?c/d")};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct span src = span_of_string(cases[i][0]);
        uint8_t out[256];
        struct esi_url url = esi_url_resolve(base, src, out);
        char text[64] = "";
        if (url.target.size > 0)
            memcpy(mempcpy(text, url.authority.data, url.authority.size), url.target.data,
                   url.target.size);
        assert_string_equal(text, cases[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_sequence_of_elements_in_any_slices_has_their_output),
        cmocka_unit_test(unfinished_markup_ends_with_the_template_or_at_the_limit),
        cmocka_unit_test(urls_are_decoded_and_resolved),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
