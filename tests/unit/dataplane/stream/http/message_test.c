#include "dataplane/stream/http/message.h"

#include <stdio.h>
#include <string.h>

#include "dataplane/stream/http/parse.h"
#include "tests/test.h"
#include "tests/unit/dataplane/stream/http/head.h"

#define FIELDS 16u

// "a|b|" of what was found.
static void join(char *out, size_t room, struct span found)
{
    size_t size = strlen(out);
    snprintf(out + size, room - size, "%.*s|", (int)found.size, (const char *)found.data);
}

static void lists_part_at_commas_outside_of_quotes(void **state)
{
    static const struct {
        const char *list, *elements;
    } rows[] = {
        {"", ""},
        {"a", "a|"},
        {"a,b", "a|b|"},
        {" a , b\t", "a|b|"},
        {",,a,, ,b,", "a|b|"},
        {"for=\"[::1]:80,x\", b", "for=\"[::1]:80,x\"|b|"},
        {"\"a\\\",b\",c", "\"a\\\",b\"|c|"},
        {"\"a,b", "\"a,b|"}, // never closed
        {"\"a\\", "\"a\\|"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        char found[64] = "";
        struct span list = span_of_string(rows[i].list), element;
        while (http_list_next(&list, &element))
            join(found, sizeof(found), element);
        assert_string_equal(found, rows[i].elements);
    }
}

static void numbers_are_digits_alone(void **state)
{
    static const struct {
        const char *text;
        uint64_t number; // UINT64_MAX: it is none
    } rows[] = {
        {"0", 0},           {"7", 7},           {"999999999999999999", 999999999999999999},
        {"", UINT64_MAX},   {"07", UINT64_MAX}, {"1000000000000000000", UINT64_MAX},
        {"-1", UINT64_MAX}, {"1 ", UINT64_MAX}, {"1s", UINT64_MAX},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        uint64_t number = UINT64_MAX;
        assert_int_equal(http_number(span_of_string(rows[i].text), &number),
                         rows[i].number != UINT64_MAX);
        assert_int_equal(number, rows[i].number);
    }
}

static void fields_are_found_by_number_and_by_name(void **state)
{
    struct http_field fields[FIELDS];
    struct http_message message =
        parse_head(HTTP_REQUEST,
                   "GET / HTTP/1.1\r\nHost: a\r\nX-Tenant: 1\r\nX-Forwarded-For: 192.0.2.1\r\n"
                   "x-tenant:2\r\nx-forwarded-for: 192.0.2.2 \r\n\r\n",
                   fields, FIELDS);
    char found[64] = "";
    const struct http_field *field = NULL;
    while ((field = http_find(&message, HTTP_X_FORWARDED_FOR, field)))
        join(found, sizeof(found), http_value(&message, field));
    while ((field = http_find_name(&message, span_of_string("X-TENANT"), field)))
        join(found, sizeof(found), http_value(&message, field));
    assert_string_equal(found, "192.0.2.1|192.0.2.2|1|2|");
    assert_true(http_has(&message, HTTP_HOST) && !http_has(&message, HTTP_COOKIE));
    assert_null(http_find(&message, HTTP_COOKIE, NULL));
    assert_null(http_find_name(&message, span_of_string("X-Tenan"), NULL));
}

static void cookies_and_parameters_are_found(void **state)
{
    static const struct {
        const char *name, *cookie, *parameter; // NULL: there is none
    } rows[] = {
        {"id", "7", "1"},    {"theme", "dark=er", NULL}, {"empty", "", ""}, {"flag", "", ""},
        {"late", "x", NULL}, {"a%20b", NULL, "c"},       {"i", NULL, NULL}, {"ID", NULL, NULL},
    };
    struct http_field fields[FIELDS];
    struct http_message message =
        parse_head(HTTP_REQUEST,
                   "GET /p?id=1&id=2&empty=&flag&a%20b=c HTTP/1.1\r\nHost: a\r\n"
                   "Cookie: id=7; theme=dark=er;empty=; flag\r\nCookie: late=x\r\n\r\n",
                   fields, FIELDS);
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct span value;
        bool has = http_cookie(&message, span_of_string(rows[i].name), &value);
        assert_int_equal(has, rows[i].cookie != NULL);
        assert_true(!has || http_same(value, span_of_string(rows[i].cookie)));
        struct span query = http_part(&message, message.query), name;
        for (has = false; !has && http_pair_next(&query, '&', &name, &value);)
            has = span_equal(name, span_of_string(rows[i].name));
        assert_int_equal(has, rows[i].parameter != NULL);
        assert_true(!has || http_same(value, span_of_string(rows[i].parameter)));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lists_part_at_commas_outside_of_quotes),
        cmocka_unit_test(numbers_are_digits_alone),
        cmocka_unit_test(fields_are_found_by_number_and_by_name),
        cmocka_unit_test(cookies_and_parameters_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
