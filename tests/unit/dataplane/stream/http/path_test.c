#include "dataplane/stream/http/path.h"

#include <stdio.h>
#include <string.h>

#include "dataplane/stream/http/parse.h"
#include "dataplane/stream/http/write.h"
#include "tests/test.h"
#include "tests/unit/dataplane/stream/http/head.h"

// The examples of RFC 3986 section 5.2.4 among them.
static const struct {
    const char *path, *normal;
} paths[] = {
    {"/", "/"},
    {"/a/b/c/./../../g", "/a/g"},
    {"/mid/content=5/../6", "/mid/6"},
    {"/public/%2e%2E/private", "/private"},
    {"/public/.%2e/private/", "/private/"},
    {"/..", "/"},
    {"/../../a", "/a"},
    {"/a/..", "/"},
    {"/a/.", "/a/"},
    {"/a/b/..", "/a/"},
    {"/a/...", "/a/..."},
    {"/.a/..b/c.", "/.a/..b/c."},
    {"/a//../b", "/a/b"},
    {"/%7Euser/%41%2f%zz%4", "/~user/A%2f%zz%4"},
    {"/a%", "/a%"},
    {"/a%2fb/../c%2f", "/c%2f"},
};

static void paths_that_mean_the_same_are_the_same(void **state)
{
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        char head[256], asked[256], wanted[256];
        snprintf(head, sizeof(head), "GET %s?q=/../ HTTP/1.1\r\nHost: h\r\n\r\n", paths[i].path);
        struct http_field fields[8];
        struct http_message message = parse_head(HTTP_REQUEST, head, fields, 8);
        assert_true(http_normalize_path(&message));
        struct span path = http_path(&message);
        assert_int_equal(path.size, strlen(paths[i].normal));
        assert_memory_equal(path.data, paths[i].normal, path.size);
        // And that is what is asked for.
        size_t written;
        assert_int_equal(http_write_request(&message, &(struct http_changes){.edit_count = 0},
                                            (uint8_t *)asked, sizeof(asked), &written),
                         ERROR_NONE);
        int size = snprintf(wanted, sizeof(wanted), "GET %s?q=/../ HTTP/1.1\r\n", paths[i].normal);
        assert_memory_equal(asked, wanted, (size_t)size);
    }
}

static void a_path_that_servers_read_differently_is_refused_unchanged(void **state)
{
    static const char *const ambiguous[] = {
        "/%61/..%2fb", "/a%2F../b", "/a%2f%2e%2e", "/a/..%5Cb", "/a/..\\b",
        "/a\\../b",    "/a/..;/b",  "/a/%2e.;x/b", "/%%36%31",  "/%2%65%2%65/a",
    };
    for (size_t i = 0; i < sizeof(ambiguous) / sizeof(ambiguous[0]); i++) {
        char head[256];
        snprintf(head, sizeof(head), "GET %s HTTP/1.0\r\n\r\n", ambiguous[i]);
        struct http_message message = parse_head(HTTP_REQUEST, head, NULL, 0);
        if (http_normalize_path(&message))
            fail_msg("%s is accepted", ambiguous[i]);
        assert_memory_equal(head + 4, ambiguous[i], strlen(ambiguous[i]));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(paths_that_mean_the_same_are_the_same),
        cmocka_unit_test(a_path_that_servers_read_differently_is_refused_unchanged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
