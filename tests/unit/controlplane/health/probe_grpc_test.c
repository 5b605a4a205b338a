#include "tests/test.h"

#include <string.h>

#include "controlplane/health/probe_priv.h"

#define BYTES(text) text, sizeof(text) - 1

static void the_request_names_the_service(void **state)
{
    uint8_t out[PROBE_GRPC_REQUEST_SIZE];
    char name[256] = "";
    assert_int_equal(probe_grpc_write_request(NULL, out), 5);
    assert_memory_equal(out, "\0\0\0\0\0", 5);
    assert_int_equal(probe_grpc_write_request("x.Y", out), 10);
    assert_memory_equal(out, "\0\0\0\0\5\n\3x.Y", 10);
    assert_int_equal(probe_grpc_write_request(memset(name, 'x', 255), out), 263);
    assert_memory_equal(out, "\0\0\0\1\2\n\xff\1xx", 10);
}

static void only_serving_passes(void **state)
{
    static const char large[PROBE_TEXT_SIZE + 2], ok[] = "grpc-status: 0\r\n";
    static const struct {
        long http_status;
        const char *trailer, *body;
        size_t size;
        const char *why; // a part of it; NULL: the check passes
    } cases[] = {
        {200, ok, BYTES("\0\0\0\0\2\10\1"), NULL},
        {200, ok, BYTES("\0\0\0\0\15\22\2hi\35wxyz\10\1\20\2"), NULL}, // unknown fields
        {200, ok, BYTES("\0\0\0\0\2\10\2"), "reports NOT_SERVING"},
        {200, ok, BYTES("\0\0\0\0\0"), "reports UNKNOWN"},
        {200, ok, BYTES(""), "not a HealthCheckResponse"},
        {200, ok, BYTES("\1\0\0\0\2\10\1"), "not a HealthCheckResponse"},
        {200, ok, BYTES("\0\0\0\0\3\10\1"), "not a HealthCheckResponse"},
        {200, ok, BYTES("\0\0\0\0\4\10\1\22\1"), "not a HealthCheckResponse"},
        {200, ok, BYTES(large), "too large"},
        {200, "grpc-status: 14\r\n", BYTES("\0\0\0\0\2\10\1"), "failed with grpc-status 14"},
        {200, "grpc-status: 12\r\n", BYTES(""), "does not implement"},
        {200, "grpc-status: \r\n", BYTES("\0\0\0\0\2\10\1"), "no grpc-status"},
        {404, ok, BYTES("\0\0\0\0\2\10\1"), "unexpected status 404"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct probe_grpc response = {0};
        char text[PROBE_WHY_SIZE];
        for (size_t at = 0; at < cases[i].size; at++)
            probe_grpc_take_body(&response, cases[i].body + at, 1);
        probe_grpc_take_header(&response, cases[i].trailer, strlen(cases[i].trailer));
        const char *why = probe_grpc_judge(&response, cases[i].http_status, text);
        if (cases[i].why ? !why || !strstr(why, cases[i].why) : why != NULL)
            fail_msg("case %zu: %s", i, why ? why : "passed");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_request_names_the_service),
        cmocka_unit_test(only_serving_passes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
