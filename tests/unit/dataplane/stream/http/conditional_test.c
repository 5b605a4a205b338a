// Entity tags, Range and Content-Range (RFC 9110 sections 8.8.3 and 14).
#include "tests/test.h"

#include <stdio.h>

#include "base/hash/random.h"
#include "dataplane/stream/http/conditional.h"
#include "dataplane/stream/http/parse.h"
#include "tests/unit/dataplane/stream/http/head.h"

static bool listed(enum http_field_id id, const char *list, const char *etag)
{
    char text[256];
    struct http_field fields[4];
    snprintf(text, sizeof(text), "GET / HTTP/1.0\r\n%s: %s\r\n\r\n", http_field_name(id), list);
    struct http_message request = parse_head(HTTP_REQUEST, text, fields, COUNT_OF(fields));
    return http_etag_listed(&request, id, span_of_string(etag));
}

static void entity_tags(void **state)
{
    static const struct {
        const char *list, *etag;
        bool strong, weak;
    } rows[] = {
        {"\"1\"", "\"1\"", true, true},
        {"W/\"1\"", "\"1\"", false, true},
        {"W/\"1\"", "W/\"1\"", false, true},
        {"W/\"1\"", "W/\"2\"", false, false},
        {"w/\"1\"", "\"1\"", false, false},
        {"\"a\\\", \"b,c\"", "\"b,c\"", true, true},
        {"\"a,\"1\"", "\"1\"", false, false},
        {"*", "", true, true},
        {",", "", false, false},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        if (listed(HTTP_IF_MATCH, rows[i].list, rows[i].etag) != rows[i].strong ||
            listed(HTTP_IF_NONE_MATCH, rows[i].list, rows[i].etag) != rows[i].weak)
            fail_msg("%s in %s", rows[i].etag, rows[i].list);
    }
}

static void ranges_of_ten_bytes(void **state)
{
    static const struct {
        const char *value;
        int count; // -1: Range is ignored
        struct http_range items[2];
    } rows[] = {
        {"bytes=0-0", 1, {{0, 1}}},
        {"BYTES=3-", 1, {{3, 10}}},
        {"bytes=3-99999999999999999999999", 1, {{3, 10}}},
        {"bytes=-4", 1, {{6, 10}}},
        {"bytes=-40", 1, {{0, 10}}},
        {"bytes=4-5, 2-3,,50-60", 1, {{2, 6}}},
        {"bytes=0-1,8-9,4-4,1-8", 1, {{0, 10}}},
        {"bytes=-2,0-1", 2, {{0, 2}, {8, 10}}},
        {"bytes=10-", 0, {{0}}},
        {"bytes=-0", 0, {{0}}},
        {"bytes=5-4", -1, {{0}}},
        {"bytes=1-2,x", -1, {{0}}},
        {"bytes=-", -1, {{0}}},
        {"bytes=", -1, {{0}}},
        {"items=1-2", -1, {{0}}},
    };
    struct http_ranges ranges;
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        bool applies = http_ranges_parse(span_of_string(rows[i].value), 10, &ranges);
        if ((applies ? (int)ranges.count : -1) != rows[i].count ||
            (applies &&
             memcmp(ranges.items, rows[i].items, ranges.count * sizeof(ranges.items[0])) != 0))
            fail_msg("%s", rows[i].value);
    }
    assert_false(http_ranges_parse(span_of_string("bytes=0-"), 0, &ranges));
}

static void too_many_ranges_are_ignored(void **state)
{
    char text[4096] = "bytes=", *end = text + strlen(text);
    struct http_ranges ranges;
    for (uint32_t i = HTTP_RANGES_MAX; i > 0; i--)
        end += snprintf(end, 16, "%u-%u,", 2 * i, 2 * i);
    assert_true(http_ranges_parse(span_of_string(text), 1000, &ranges));
    assert_int_equal(ranges.count, HTTP_RANGES_MAX);
    snprintf(end, 16, "0-0");
    assert_false(http_ranges_parse(span_of_string(text), 1000, &ranges));
}

static void a_part_is_exactly_the_bytes_that_were_asked_for(void **state)
{
    struct random random = random_from_seed(206);
    uint32_t parts = 0;
    for (int round = 0; round < 20000; round++) {
        char text[64] = "bytes=", *end = text + strlen(text);
        uint64_t size = 1 + random_below(&random, 20), asked = 0;
        for (uint64_t i = random_below(&random, 3); i < 3; i++) {
            uint32_t first = (uint32_t)random_below(&random, 24);
            uint32_t last = first + (uint32_t)random_below(&random, 12);
            end += snprintf(end, 8, "%u-%u,", first % 100, last % 100);
            asked |= ((UINT64_C(2) << last) - (UINT64_C(1) << first)) & ((UINT64_C(1) << size) - 1);
        }
        struct http_ranges ranges;
        uint64_t sent = 0;
        assert_true(http_ranges_parse(span_of_string(text), size, &ranges));
        for (uint32_t i = 0; i < ranges.count; i++) {
            assert_true(i == 0 || ranges.items[i - 1].end < ranges.items[i].first);
            sent += (UINT64_C(1) << ranges.items[i].end) - (UINT64_C(1) << ranges.items[i].first);
        }
        assert_int_equal(sent, asked);
        parts += ranges.count > 1;
    }
    assert_true(parts > 1000);
}

static void content_ranges(void **state)
{
    static const char *const invalid[] = {
        "bytes 5-4/10",
        "bytes 0-10/10",
        "bytes */10",
        "bytes 0-1",
        "bytes=0-1/10",
        "bytes 0-1/10 x",
        "bytes 0-1/99999999999999999999",
    };
    struct http_range range;
    uint64_t size;
    for (size_t i = 0; i < COUNT_OF(invalid); i++)
        assert_false(http_content_range_parse(span_of_string(invalid[i]), &range, &size));
    assert_true(http_content_range_parse(span_of_string("bytes 2-9/10"), &range, &size));
    assert_true(range.first == 2 && range.end == 10 && size == 10);
    assert_true(http_content_range_parse(span_of_string("bytes 2-9/*"), &range, &size));
    assert_true(size == UINT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entity_tags),
        cmocka_unit_test(ranges_of_ten_bytes),
        cmocka_unit_test(too_many_ranges_are_ignored),
        cmocka_unit_test(a_part_is_exactly_the_bytes_that_were_asked_for),
        cmocka_unit_test(content_ranges),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
