// The firewall's request parsers. Each value is recorded as `KIND name=value|`.
#include "dataplane/stream/filter/waf/engine/decode/parse.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/test.h"

#define FORM                      "application/x-www-form-urlencoded"
#define JSON                      "application/json"
#define XML                       "text/xml"
#define MULTIPART                 "multipart/form-data; boundary=B"
#define HEADER(parameters)        "Content-Disposition: form-data; " parameters
#define PART(parameters, content) "--B\r\n" HEADER(parameters) "\r\n\r\n" content "\r\n"
#define DECLARE(encoding)         "<?xml version='1.0' encoding = '" encoding "'?>"
#define END                       "--B--\r\n"

static uint8_t arena[1 << 20];
static struct record {
    char text[1024];
    char last_header[128];
    size_t allocated;
    size_t calls;
    size_t refused_call; // counted from 1
} record;

static uint8_t *allocate(void *context, size_t size)
{
    if (++record.calls == record.refused_call)
        return NULL;
    record.allocated += size;
    assert_true(record.allocated <= sizeof(arena));
    return arena + record.allocated - size;
}

static bool emit(void *context, enum waf_field field, struct span name, struct span value)
{
    static const char *const kinds[] = {"", "cookie ", "file ", "content ", "", "text", "@"};
    size_t used = strlen(record.text);
    bool header = field == WAF_FIELD_PART_HEADER;
    (void)snprintf(header ? record.last_header : record.text + used,
                   header ? sizeof(record.last_header) : sizeof(record.text) - used, "%s%.*s=%.*s|",
                   kinds[field], (int)name.size, name.data, (int)value.size, value.data);
    return ++record.calls != record.refused_call;
}

static const struct waf_sink sink = {.allocate = allocate, .emit = emit, .may_block = true};

static struct waf_parse_result parse_bytes(const char *type, struct span bytes, bool truncated,
                                           size_t refused_call)
{
    record = (struct record){.refused_call = refused_call};
    struct waf_body body = {waf_body_type_of(span_of_string(type)), span_of_string(type), bytes,
                            truncated};
    return waf_parse_body(&body, &sink);
}

static struct waf_parse_result parse(const char *type, const char *text)
{
    return parse_bytes(type, span_of_string(text), false, 0);
}

struct example {
    const char *type, *body, *expected;
};

static const struct example valid[] = {
    {FORM "; charset=UTF-8", "a=1&&a=x+y%26=&%62&=c", "a=1|a=x y&=|b=|=c|"},
    {"text/plain; x=/json", "a=1", ""},
    {JSON, "", ""},
    {JSON, " -0.50e+3 ", "json=-0.50e+3|"},
    {JSON, "{\"a\":1, \"a\" : null,\"\":{\"b\":true}}", "json.a=1|json.a=|json.empty-key.b=true|"},
    {"Application/LD+JSON;v=1", "[[1],{\"a\":[]},false]",
     "json.array_0.array_0=1|json.array_1.a=|json.array_2=false|"},
    {JSON, "{\"\\u0061\":\"é\\u00e9\\u20ac\\ud83d\\ude00\\n\\\"\"}", "json.a=éé€😀\n\"|"},
    {XML, "<a xmlns='u' b='&lt;'>x<c>&#121;</c><!--n--><![CDATA[<z>]]></a>", "@b=<|text=xy<z>|"},
    {"application/soap+xml", "<!DOCTYPE a SYSTEM 'a.dtd'><a>x</a>", "text=x|"},
    {XML, "<?xml version='1.0' encoding='windows-1252'?><a>\xe9</a>", "text=é|"},
    {XML, DECLARE("windows-1251") "<\xd7\xf7>\xff\x98x</\xd7\xf7>", "text=я\uFFFDx|"},
    {XML, DECLARE("Shift_JIS") "<\x90\x94 a='\x95\\\\'/>", "@a=表\\|text=|"},
    {XML, DECLARE("gb2312") "<\xca\xfd>\x81\x30\x81\x30</\xca\xfd>", "text=\xc2\x80|"},
    {XML "; charset=\"KOI8-R\"", "<a>\xd1</a>", "text=я|"},
    {XML "; charset=utf-8", DECLARE("ISO-8859-2") "<\xbe>\xbe</\xbe>", "text=ž|"},
    {JSON ";charset=cp1251", "[\"\xff\"]", "json.array_0=я|"},
    {JSON ";charset=latin1", "[\"я\"]", "json.array_0=я|"},
    {XML, "<a>\n  <b/>\n  <b>x\n y</b>\n  <!--c-->\n  <b/>\t<b>z</b>\n</a>", "text=x\n y z |"},
    {MULTIPART, END, ""},
    {MULTIPART, PART("name=a", "1\r\n--C") PART("name=\"b\\\"\"", "") END, "a=1\r\n--C|b\"=|"},
    {MULTIPART, PART("name=f; filename=\"c:\\it's;\"; size=1", "x") END,
     "file f=c:\\it's;|content f=x|"},
    {MULTIPART, PART("name=f; filename=a; filename*=utf-8''%62", "x") END,
     "file f=a|file f=b|content f=x|"},
    {MULTIPART, PART("name=f; filename=\"\"", "x") END, "file f=|f=x|"},
    {MULTIPART, "preamble\n--B\n" HEADER("name=a") "\n\n1\n--B--", "a=1|"},
};

static void valid_bodies_yield_their_values(void **state)
{
    for (size_t i = 0; i < COUNT_OF(valid); i++) {
        assert_string_equal(parse(valid[i].type, valid[i].body).message ?: "", "");
        assert_string_equal(record.text, valid[i].expected);
    }
    assert_string_equal(record.last_header, "a=" HEADER("name=a|"));
}

static void every_prefix_of_a_valid_body_is_valid(void **state)
{
    for (size_t i = 0; i < COUNT_OF(valid); i++) {
        for (struct span prefix = span_of_string(valid[i].body); prefix.size; prefix.size--) {
            struct waf_parse_result result = parse_bytes(valid[i].type, prefix, true, 0);
            assert_string_equal(result.message ?: "", "");
            assert_false(result.flags & WAF_URLENCODED_ERROR);
        }
    }
}

static void a_cut_value_is_emitted(void **state)
{
    static const struct example cut[] = {
        {JSON, "{\"a\":\"x\\ty\\u00", "json.a=x\ty|"},
        {XML, "<a>x<![CDATA[y", "text=xy|"},
        {MULTIPART, PART("name=a", "x") "y", "a=x\r\ny|"},
    };
    for (size_t i = 0; i < COUNT_OF(cut); i++) {
        assert_int_equal(parse(cut[i].type, cut[i].body).status, WAF_PARSE_MALFORMED);
        parse_bytes(cut[i].type, span_of_string(cut[i].body), true, 0);
        assert_string_equal(record.text, cut[i].expected);
    }
}

static void every_refusal_of_the_sink_is_reported(void **state)
{
    for (size_t i = 0; i < COUNT_OF(valid); i++) {
        parse(valid[i].type, valid[i].body);
        for (size_t call = record.calls; call > 0; call--)
            assert_int_equal(
                parse_bytes(valid[i].type, span_of_string(valid[i].body), false, call).status,
                WAF_PARSE_LIMIT);
    }
}

static const struct example malformed[] = {
    {JSON, "[1,]", "expected a value"},
    {JSON, "[1.]", "expected a value"},
    {JSON, "[01]", "expected a comma"},
    {JSON, "[1}", "expected a comma"},
    {JSON, "{a:1}", "expected a key"},
    {JSON, "{\"a\" 1}", "expected a colon"},
    {JSON, "{} {}", "after the end"},
    {JSON, "\"\\x41 and more\"", "invalid escape"},
    {JSON, "\"\xc0\xaf and more\"", "UTF-8"},
    {XML, "<a></b>", "mismatched tag"},
    {XML, "<!DOCTYPE a [<!ENTITY e 'x'>]><a>&e;</a>", "its own DTD"},
    {XML, "<!DOCTYPE a SYSTEM 'a.dtd'><a>&e;</a>", "external DTD"},
    {XML, "<?xml version='1.0' encoding='UTF-7'?><a/>", "unknown encoding"},
    {XML, "<?xml version='1.0encoding' encoding='IBM037'?><a/>", "unknown encoding"},
    {XML, DECLARE("latin99") "<a>\xff</a>", "cannot convert"},
    {XML "; charset=utf-16", "<a/>", "names an unknown encoding"},
    {FORM "; charset=utf-8; CHARSET = ibm037", "a", "names an unknown encoding"},
    {"multipart/form-data-boundary=C; boundary=B", END, "Content-Type is invalid"},
    {"multipart/form-data", END, "no valid boundary"},
    {MULTIPART "; Boundary=C", END, "more than one"},
    {MULTIPART ",C", END, "semicolon"},
    {MULTIPART, PART("filename=a", "") END, "no name"},
    {MULTIPART, "--B\r\n\r\nx\r\n" END, "no name"},
    {MULTIPART, PART("name=a; name=b", "") END, "ambiguous"},
    {MULTIPART, PART("name=a; FileName=b", "") END, "ambiguous"},
    {MULTIPART, PART("name=a; filename =b", "") END, "no value"},
    {MULTIPART, PART("name='a; filename=b'", "") END, "single quotes"},
    {MULTIPART, PART("name=\"a\\\"", "") END, "closing quote"},
    {MULTIPART, PART("name=a\r\n" HEADER("name=b"), "") END, "repeated"},
    {MULTIPART, PART("name=a;\r\n filename=b", "") END, "folded"},
    {MULTIPART, PART("name=a\r\nA : b", "") END, "invalid header"},
    {MULTIPART, PART("name=a\n", "") END, "mixed"},
    {MULTIPART, PART("name=a", "x\n--B") END, "its own line"},
    {MULTIPART, PART("name=a", "x\r\n--Bx") END, "text follows"},
    {MULTIPART, HEADER("name=a") "\r\n\r\nx\r\n" END, "precedes"},
    {MULTIPART, END PART("name=a", "x"), "follows the final"},
};

static void malformed_bodies_name_the_cause_also_as_a_prefix(void **state)
{
    for (size_t i = 0; i < 2 * sizeof(malformed) / sizeof(malformed[0]); i++) {
        const struct example *example = &malformed[i / 2];
        struct waf_parse_result result =
            parse_bytes(example->type, span_of_string(example->body), i % 2, 0);
        if (result.status != WAF_PARSE_MALFORMED || !strstr(result.message, example->expected))
            fail_msg("%s: %s", example->body, result.message ?: "accepted");
    }
}

static void an_incomplete_body_is_malformed_unless_it_is_a_prefix(void **state)
{
    assert_non_null(strstr(parse(MULTIPART, "--B\r\nA: b").message ?: "", "final boundary"));
    assert_non_null(strstr(parse(MULTIPART, "text").message ?: "", "not contain its boundary"));
}

static void utf16_needs_no_converter_and_other_encodings_may_block(void **state)
{
    struct span wide = span_of("\xff\xfe<\0a\0>\0\x4f\x04<\0/\0a\0>\0", 18);
    assert_int_equal(parse_bytes(XML "; charset=UTF-16", wide, false, 0).status, WAF_PARSE_OK);
    assert_string_equal(record.text, "text=я|");
    const struct waf_body body = {WAF_BODY_XML, span_of_string(XML ";charset=cp1251"),
                                  span_of_string("<a>\xff</a>"), false};
    assert_int_equal(
        waf_parse_body(&body, &(struct waf_sink){.allocate = allocate, .emit = emit}).status,
        WAF_PARSE_LIMIT);
}

static uint8_t *allocate_unchecked(void *context, size_t size)
{
    return arena;
}

// The parser reads only the first tag of it.
static void a_document_too_large_for_expat_is_refused(void **state)
{
    const struct waf_body body = {WAF_BODY_XML, span_of_string(XML),
                                  span_of(memcpy(arena, "<a>", 4), (size_t)INT_MAX + 1), false};
    const struct waf_sink unchecked = {.allocate = allocate_unchecked, .emit = emit};
    assert_int_equal(waf_parse_body(&body, &unchecked).status, WAF_PARSE_LIMIT);
}

static void irregularities_set_flags(void **state)
{
    assert_int_equal(parse(FORM, "a=5%").flags, WAF_URLENCODED_ERROR);
    assert_int_equal(parse(MULTIPART, PART("name=a", "") END).flags, 0);
    assert_int_equal(parse(MULTIPART, "\r\n" END).flags, WAF_MULTIPART_DATA_BEFORE);
    assert_int_equal(parse("multipart/form-data; boundary=\"a b\"", "--a b--").flags,
                     WAF_MULTIPART_BOUNDARY_QUOTED | WAF_MULTIPART_BOUNDARY_WHITESPACE);
}

static enum waf_parse_status parse_repeated(const char *type, const char *start, const char *unit,
                                            size_t count)
{
    static char text[16384];
    char *end = stpcpy(text, start);
    while (count--)
        end = stpcpy(end, unit);
    return parse_bytes(type, span_of_string(text), true, 0).status;
}

static void limits_hold(void **state)
{
    for (size_t over = 0; over <= 1; over++) {
        enum waf_parse_status status = over ? WAF_PARSE_LIMIT : WAF_PARSE_OK;
        assert_int_equal(parse_repeated(JSON, "", "[", WAF_DEPTH_MAX + over), status);
        assert_int_equal(parse_repeated(XML, "", "<a>", WAF_DEPTH_MAX + over), status);
        assert_int_equal(parse_repeated(JSON, "{\"", "k", 8192 - strlen("json.") + over), status);
        assert_int_equal(
            parse_repeated(MULTIPART, "--B\r\n", "A: b\r\n", WAF_PART_HEADERS_MAX + over), status);
    }
    char long_key[4096];
    (void)snprintf(long_key, sizeof(long_key), "{\"%4000d\":[", 0);
    assert_int_equal(parse_repeated(JSON, long_key, "1,", 10), WAF_PARSE_OK);
    assert_int_equal(parse_repeated(JSON, long_key, "1,", 4000), WAF_PARSE_LIMIT);
}

static void queries_are_decoded_and_cookies_are_not(void **state)
{
    record = (struct record){0};
    waf_parse_query(span_of_string("a=%41;b"), &sink);
    waf_parse_cookies(span_of_string("a=%41=;; b ; =c "), &sink);
    assert_string_equal(record.text, "a=A;b|cookie a=%41=|cookie b =|cookie =c|");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(valid_bodies_yield_their_values),
        cmocka_unit_test(every_prefix_of_a_valid_body_is_valid),
        cmocka_unit_test(a_cut_value_is_emitted),
        cmocka_unit_test(every_refusal_of_the_sink_is_reported),
        cmocka_unit_test(malformed_bodies_name_the_cause_also_as_a_prefix),
        cmocka_unit_test(an_incomplete_body_is_malformed_unless_it_is_a_prefix),
        cmocka_unit_test(utf16_needs_no_converter_and_other_encodings_may_block),
        cmocka_unit_test(a_document_too_large_for_expat_is_refused),
        cmocka_unit_test(irregularities_set_flags),
        cmocka_unit_test(limits_hold),
        cmocka_unit_test(queries_are_decoded_and_cookies_are_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
