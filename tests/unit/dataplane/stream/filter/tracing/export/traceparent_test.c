#include "dataplane/stream/filter/tracing/export/traceparent.h"

#include "tests/test.h"

#define TRACE "0af7651916cd43dd8448eb211c80319c"
#define SPAN  "b7ad6b7169203331"

static void valid_headers_are_written_as_version_00(void **state)
{
    static const char *const cases[][2] = {
        {"00-" TRACE "-" SPAN "-00", "00-" TRACE "-" SPAN "-00"},
        {"00-" TRACE "-" SPAN "-09", "00-" TRACE "-" SPAN "-01"},
        {"01-" TRACE "-" SPAN "-02", "00-" TRACE "-" SPAN "-02"},
        {"fe-" TRACE "-" SPAN "-ff-Anything", "00-" TRACE "-" SPAN "-03"},
        {"00-00000000000000000000000000000001-0000000000000001-01",
         "00-00000000000000000000000000000001-0000000000000001-01"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct traceparent parent;
        char text[TRACEPARENT_TEXT_SIZE + 1] = "";
        assert_true(traceparent_parse(span_of_string(cases[i][0]), &parent));
        traceparent_format(&parent, text);
        assert_string_equal(cases[i][1], text);
    }
}

static void invalid_headers_are_refused(void **state)
{
    static const char *const cases[] = {
        "",
        "ff-" TRACE "-" SPAN "-01",
        "0g-" TRACE "-" SPAN "-01",
        "00-" TRACE "-" SPAN "-01-",
        "01-" TRACE "-" SPAN "-01.more",
        "01-" TRACE "-" SPAN "-1",
        "00-" TRACE "-" SPAN "-0A",
        "00-" TRACE "_" SPAN "-01",
        "00-" TRACE "0-" SPAN "-01",
        "00-" TRACE "-0000000000000000-01",
        "00-00000000000000000000000000000000-" SPAN "-01",
        "00-" TRACE "-" SPAN "-01,00-" TRACE "-" SPAN "-01",
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct traceparent parent;
        if (traceparent_parse(span_of_string(cases[i]), &parent))
            fail_msg("accepted: %s", cases[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(valid_headers_are_written_as_version_00),
        cmocka_unit_test(invalid_headers_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
