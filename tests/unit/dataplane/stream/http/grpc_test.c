#include "tests/test.h"

#include <stdio.h>

#include "base/hash/random.h"
#include "dataplane/stream/http/grpc.h"
#include "dataplane/stream/http/parse.h"
#include "tests/unit/dataplane/stream/http/head.h"

// Returns a request with one more header line. It is valid until the next call.
static const struct http_message *request_with(const char *method, const char *line)
{
    static char text[256];
    static struct http_field fields[4];
    static struct http_message message;
    snprintf(text, sizeof(text), "%s / HTTP/1.1\r\nHost: h\r\n%s\r\n\r\n", method, line);
    message = parse_head(HTTP_REQUEST, text, fields, 4);
    return &message;
}

static void a_call_is_a_post_with_the_content_type(void **state)
{
    assert_true(grpc_is_call(request_with("POST", "Content-Type: application/grpc")));
    assert_true(grpc_is_call(request_with("POST", "content-type: Application/gRPC+proto")));
    assert_true(grpc_is_call(request_with("POST", "content-type: application/grpc;v=1")));
    assert_false(grpc_is_call(request_with("POST", "content-type: application/grpc-web")));
    assert_false(grpc_is_call(request_with("POST", "content-type: application/grp")));
    assert_false(grpc_is_call(request_with("POST", "accept: application/grpc")));
    assert_false(grpc_is_call(request_with("GET", "content-type: application/grpc")));
}

static void timeouts_are_parsed(void **state)
{
    const struct {
        const char *text;
        uint64_t ns;
    } good[] = {{"7n", 7},
                {"0m", 0},
                {"007u", 7000},
                {"99999999m", 99999999000000},
                {"2S", 2000000000},
                {"1M", 60000000000},
                {"1H", 3600000000000},
                {"99999999H", 3153600000000000000}};
    const char *const bad[] = {"", "S", "5", "5s", "-5S", "1.5S", " 5S", "123456789n", "5SS"};
    uint64_t ns;
    for (size_t i = 0; i < COUNT_OF(good); i++) {
        assert_true(grpc_timeout_parse(span_of_string(good[i].text), &ns));
        assert_int_equal(ns, good[i].ns);
    }
    for (size_t i = 0; i < COUNT_OF(bad); i++)
        assert_false(grpc_timeout_parse(span_of_string(bad[i]), &ns));
}

static void a_written_timeout_is_never_shorter_and_hardly_longer(void **state)
{
    char text[GRPC_TIMEOUT_SIZE];
    grpc_timeout_format(0, text);
    assert_string_equal(text, "1n");
    grpc_timeout_format(99999999, text);
    assert_string_equal(text, "99999999n");
    grpc_timeout_format(100000000, text);
    assert_string_equal(text, "100000u");
    struct random random = random_from_seed(1);
    for (uint32_t i = 0; i < 10000; i++) {
        uint64_t ns = (random_next(&random) >> (3 + (i % 61))) + 1, again;
        assert_true(grpc_timeout_parse(span_of(text, grpc_timeout_format(ns, text)), &again));
        assert_in_range(again, ns, ns + (ns / 100000));
    }
}

static void statuses_are_found(void **state)
{
    assert_int_equal(grpc_status_find(request_with("GET", "grpc-status: 0")), GRPC_OK);
    assert_int_equal(grpc_status_find(request_with("GET", "Grpc-Status: 14")), GRPC_UNAVAILABLE);
    assert_int_equal(grpc_status_find(request_with("GET", "grpc-status: 16")), 16);
    assert_int_equal(grpc_status_find(request_with("GET", "grpc-status: 17")), GRPC_UNKNOWN);
    assert_int_equal(grpc_status_find(request_with("GET", "grpc-status:")), GRPC_UNKNOWN);
    assert_int_equal(grpc_status_find(request_with("GET", "grpc-message: 0")), GRPC_NO_STATUS);
}

static void messages_are_percent_encoded(void **state)
{
    const struct {
        const char *text, *encoded;
    } cases[] = {{"a b", "a b"},
                 {" 5 % ", "%205 %25%20"},
                 {"\r\n\xc3\xa4", "%0D%0A%C3%A4"},
                 {"0123456789abc defgh", "0123456789abc%20"}};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        char out[17] = "";
        grpc_message_encode(span_of_string(cases[i].text), out, sizeof(out) - 1);
        assert_string_equal(out, cases[i].encoded);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_call_is_a_post_with_the_content_type),
        cmocka_unit_test(timeouts_are_parsed),
        cmocka_unit_test(a_written_timeout_is_never_shorter_and_hardly_longer),
        cmocka_unit_test(statuses_are_found),
        cmocka_unit_test(messages_are_percent_encoded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
