// HTTP-date (RFC 9110 section 5.6.7).
#include "tests/test.h"

#include <time.h>

#include "base/hash/random.h"
#include "dataplane/stream/http/date.h"

#define NOW_S   INT64_C(1767268800) // in 2026
#define INVALID INT64_MIN

static int64_t parsed(const char *text, int64_t now_s)
{
    int64_t time_s;
    return http_date_parse(span_of_string(text), now_s, &time_s) ? time_s : INVALID;
}

static void formats_and_their_limits(void **state)
{
    static const struct {
        const char *text;
        int64_t time_s;
    } rows[] = {
        {"Sun, 06 Nov 1994 08:49:37 GMT", 784111777},
        {"Sunday, 06-Nov-94 08:49:37 GMT", 784111777},
        {"Sun Nov  6 08:49:37 1994", 784111777},
        {"sUN, 06 nOV 1994 08:49:37 gmt", 784111777},
        {"Wed, 31 Dec 1969 23:59:60 GMT", 0},
        {"Mon, 01 Jan 1900 00:00:00 GMT", -2208988800},
        {"Wednesday, 01-Jan-76 00:00:00 GMT", 3345062400},
        {"Saturday, 01-Jan-77 00:00:00 GMT", 220924800},
        {"", INVALID},
        {"0", INVALID},
        {"Sun, 06 Nov 1994 08:49:37 UTC", INVALID},
        {"Sun, 06 Nov 94 08:49:37 GMT", INVALID},
        {"Sun,  6 Nov 1994 08:49:37 GMT", INVALID},
        {"Sun, 06-Nov-1994 08:49:37 GMT", INVALID},
        {"Sun, 06 Nov 1994 24:00:00 GMT", INVALID},
        {"Sun, 06 Noo 1994 08:49:37 GMT", INVALID},
        {"Sun, 31 Nov 1994 08:49:37 GMT", INVALID},
        {"Mon, 29 Feb 2100 00:00:00 GMT", INVALID},
        {"Sun, 06 Nov 1994 08:49:37 GMT; length=5", INVALID},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        if (parsed(rows[i].text, NOW_S) != rows[i].time_s)
            fail_msg("%s", rows[i].text);
    }
}

static void agrees_with_the_c_library(void **state)
{
    struct random random = random_from_seed(1994);
    for (int round = 0; round < 20000; round++) {
        time_t time_s = (time_t)random_below(&random, round % 2 ? 253402300800 : 4102444800);
        struct tm parts;
        char text[64], own[HTTP_DATE_SIZE + 1] = "";
        assert_non_null(gmtime_r(&time_s, &parts));
        strftime(text, sizeof(text), "%a, %d %b %Y %T GMT", &parts);
        http_date_format(time_s, own);
        assert_string_equal(own, text);
        assert_int_equal(parsed(text, NOW_S), time_s);
        strftime(text, sizeof(text), "%a %b %e %T %Y", &parts);
        assert_int_equal(parsed(text, NOW_S), time_s);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(formats_and_their_limits),
        cmocka_unit_test(agrees_with_the_c_library),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
