// The firewall's transformations and validators: examples, and properties of random values.
#include "dataplane/stream/filter/waf/engine/decode/transform.h"

#include <stdlib.h>

#include "base/bytes/span_text.h"
#include "base/hash/random.h"
#include "tests/test.h"

#define TEXT(literal) {(const uint8_t *)(literal), sizeof(literal) - 1}

enum {
    VALUE_MAX = 256
};

// Applies a comma-separated chain, and checks each step against the promises of the header.
static struct span apply(const char *chain, struct span value, uint8_t result[VALUE_MAX])
{
    for (struct span names = span_of_string(chain); names.size;) {
        enum waf_transform transform;
        assert_true(waf_transform_find(span_cut(&names, ','), &transform));
        size_t size;
        uint8_t *output = malloc(waf_transform_capacity(transform, value.size) ?: 1);
        bool changed = waf_transform_apply(transform, value, output, &size);
        assert_int_equal(changed, !span_equal(value, span_of(output, size)));
        assert_true(!changed || waf_byte_classes(value) & waf_transform_triggers(transform));
        assert_true(size <= VALUE_MAX);
        value = span_of(memcpy(result, output, size), size);
        free(output);
    }
    return value;
}

static const struct {
    const char *chain;
    struct span input, output;
} examples[] = {
    {"base64Decode", TEXT("d2Vp\r\ncg=="), TEXT("weir")},
    {"base64decode", TEXT("d2Vpcg"), TEXT("weir")},
    {"base64Decode", TEXT("d2V.pcg"), TEXT("")},
    {"base64DecodeExt", TEXT("d2V.p cg"), TEXT("weir")},
    {"base64Encode", TEXT("weir"), TEXT("d2Vpcg==")},
    {"cmdLine", TEXT("D^i\"R ,; /S\\ 'x' (y"), TEXT("dir/s x(y")},
    {"compressWhitespace", TEXT(" \ta\r\n b\v"), TEXT(" a b ")},
    {"cssDecode", TEXT("\\61 \\000062c\\ff41\\\n\\z\\"), TEXT("abcaz")},
    {"cssDecode", TEXT("a\0\\62"), TEXT("a\0b")},
    {"escapeSeqDecode", TEXT("\\t\\x41\\101\\\\"), TEXT("\tAA\\")},
    {"hexDecode", TEXT("4a4B4"), TEXT("JK")},
    {"hexEncode", TEXT("\0\xff"), TEXT("00ff")},
    {"htmlEntityDecode", TEXT("&LT;&#65&#x000042;&amp;gt;&quot "), TEXT("<AB&gt;\" ")},
    {"htmlEntityDecode", TEXT("&ltx;&#;&#x;&copy;&"), TEXT("&ltx;&#;&#x;&copy;&")},
    {"jsDecode", TEXT("\\u0041\\uff42\\x43\\477\\q\\u12\\"), TEXT("AbC'7qu12\\")},
    {"length", TEXT(""), TEXT("0")},
    {"lowercase", TEXT("@AZ[É"), TEXT("@az[É")},
    {"md5,hexEncode", TEXT("abc"), TEXT("900150983cd24fb0d6963f7d28e17f72")},
    {"normalisePath", TEXT("/a//b/./../c/"), TEXT("/a/c/")},
    {"normalizePath", TEXT("/../a/.."), TEXT("/")},
    {"normalizePath", TEXT("./a/../../../b/."), TEXT("../../b")},
    {"normalizePathWin", TEXT("c:\\a\\..\\\\b"), TEXT("c:/b")},
    {"removeComments", TEXT("a/*b*/c<!--d-->e--f"), TEXT("ace")},
    {"removeCommentsChar", TEXT("a/*b*/c<!--d-->e--f#"), TEXT("abcdef")},
    {"removeNulls", TEXT("\0a\0"), TEXT("a")},
    {"removeWhitespace", TEXT(" a\tb\xc2\xa0"), TEXT("ab")},
    {"replaceComments", TEXT("a/*/b*/c*/d/*e"), TEXT("a c*/d ")},
    {"replaceNulls", TEXT("a\0"), TEXT("a ")},
    {"sha1,hexEncode", TEXT("abc"), TEXT("a9993e364706816aba3e25717850c26c9cd0d89d")},
    {"sqlHexDecode", TEXT("(0x4142,0xz)"), TEXT("(AB,0xz)")},
    {"trim", TEXT("\t a b\n"), TEXT("a b")},
    {"trimLeft", TEXT(" a "), TEXT("a ")},
    {"trimRight", TEXT(" a "), TEXT(" a")},
    {"uppercase", TEXT("`az{"), TEXT("`AZ{")},
    {"urlDecode", TEXT("a+%2541%zz%u0041%4"), TEXT("a %41%zz%u0041%4")},
    {"urlDecodeUni", TEXT("%U0041%uff1c%u0441%42%u12"), TEXT("A<AB%u12")},
    {"urlEncode", TEXT("a *-\xff"), TEXT("a+*%2d%ff")},
    {"utf8toUnicode", TEXT("é€😀\xc0\xaf\xe2z"), TEXT("%u00e9%u20ac%u1f600%u002fz")},
    {"utf8toUnicode,urlDecodeUni", TEXT("«Čļư’»"), TEXT("<Clu'>")},
};

static void transformations_give_the_documented_results(void **state)
{
    for (size_t i = 0; i < COUNT_OF(examples); i++) {
        uint8_t buffer[VALUE_MAX];
        struct span result = apply(examples[i].chain, examples[i].input, buffer);
        if (!span_equal(result, examples[i].output))
            fail_msg("%s gives \"%.*s\"", examples[i].chain, (int)result.size, result.data);
    }
    enum waf_transform transform;
    assert_false(waf_transform_find(span_of_string("lower"), &transform));
}

static void random_values_keep_the_invariants(void **state)
{
    static const uint8_t alphabet[] = "%+&#;\\/.*-<!> \n'^,(uxA04f\xc2\xa0\xe2";
    static const char *const equivalent[][2] = {
        {"base64Encode,base64Decode", ""},
        {"hexEncode,hexDecode", ""},
        {"urlEncode,urlDecodeUni", ""},
        {"cmdLine,cmdLine", "cmdLine"},
        {"normalizePathWin,normalizePath", "normalizePathWin"},
    };
    struct random random = random_from_seed(1);
    for (unsigned round = 0; round < 4000 / TEST_SHARE; round++) {
        uint8_t bytes[16], one[VALUE_MAX], other[VALUE_MAX];
        struct span value = span_of(bytes, random_below(&random, sizeof(bytes)));
        for (size_t i = 0; i < value.size; i++)
            bytes[i] = alphabet[random_below(&random, sizeof(alphabet))];
        for (size_t i = 0; i < COUNT_OF(examples); i++)
            apply(examples[i].chain, value, one);
        for (size_t i = 0; i < COUNT_OF(equivalent); i++)
            assert_true(span_equal(apply(equivalent[i][0], value, one),
                                   apply(equivalent[i][1], value, other)));
    }
}

static void validators_find_the_first_invalid_sequence(void **state)
{
    assert_int_equal(waf_find_invalid_utf8(span_of_string("aé€")), 6);
    assert_int_equal(waf_find_invalid_utf8(span_of_string("é\xc0\xaf")), 2);
    assert_int_equal(waf_find_invalid_utf8(span_of_string("a\xe2\x82")), 1);
    assert_int_equal(waf_find_invalid_url_encoding(span_of_string("a%2F")), 4);
    assert_int_equal(waf_find_invalid_url_encoding(span_of_string("%41%4")), 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(transformations_give_the_documented_results),
        cmocka_unit_test(random_values_keep_the_invariants),
        cmocka_unit_test(validators_find_the_first_invalid_sequence),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
