// URLs in a server's response, mapped back through a rewrite.
#include "dataplane/stream/route/location.h"

#include "tests/test.h"

struct row {
    const char *client_path, *server_path;
    size_t kept_size;
    const char *sent;
    const char *expected; // NULL: unchanged
};

static void check(const struct row *rows, size_t count,
                  bool (*map_value)(const struct location_map *, struct span, struct byte_writer *))
{
    char host[] = "10.0.0.1";
    const struct config_endpoint address = {.host = host, .port = 9000};
    for (const struct row *row = rows; row < rows + count; row++) {
        const struct location_map map = {
            .client = {span_of_string("site.test:8080"), span_of_string(row->client_path), false},
            .server = {span_of_string("inside"), span_of_string(row->server_path), false},
            .address = &address,
            .kept_size = row->kept_size,
        };
        char text[256] = "";
        struct byte_writer out = {.data = (uint8_t *)text, .capacity = sizeof(text) - 1};
        bool changed = map_value(&map, span_of_string(row->sent), &out);
        text[out.size] = '\0';
        assert_string_equal(changed ? text : "unchanged",
                            row->expected ? row->expected : "unchanged");
    }
}

static void urls_are_mapped_back(void **state)
{
    static const struct row rows[] = {
        {"/app/a", "/a", 1, "/login?x=/a#y", "/app/login?x=/a#y"},
        {"/app", "/", 0, "/", "/app/"},
        {"/app/a", "/a", 1, "/app/login", NULL},
        {"/app/a", "/a", 1, "/apple", "/app/apple"},
        {"/app/a", "/a", 1, "login", NULL},
        {"/app/a", "/a", 1, "myapp://inside/a", NULL},
        {"/app/a", "/a", 1, "http://inside.other.test/a", NULL},
        {"/app/a", "/a", 1, "http://inside@other.test/a", NULL},
        {"/app/a", "/a", 1, "//other.test/a", NULL},
        {"/app/a", "/a", 1, "HTTP://Inside:80?q", "http://site.test:8080/app/?q"},
        {"/app/a", "/a", 1, "http://inside:9000/b", "http://site.test:8080/app/b"},
        {"/app/a", "/a", 1, "http://10.0.0.1:9000/b", "http://site.test:8080/app/b"},
        {"/app/a", "/a", 1, "http://10.0.0.1:9001/b", NULL},
        {"/app/a", "/a", 1, "https://inside/b", "https://site.test/app/b"},
        {"/app/a", "/a", 1, "https://site.test/b", "https://site.test/app/b"},
        {"//other.test/a", "/a", 1, "/b", "/other.test/b"},
        {"/a/x/y", "/b/x/y", 1, "/b/x/z", "/a/x/z"},
        {"/a/x/y", "/b/x/y", 1, "/b/z", NULL},
        {"/a/x/y", "/b/x/y", 6, "/b/z", "/a/z"},
        {"/a", "/in/a", 1, "/in", "/"},
        {"/a", "/in/a", 1, "/inner", NULL},
        {"/a", "/in/a", 1, "/in//other.test", "/other.test"},
        {"/a", "/in/a", 1, "/in/\\other.test", "/%5Cother.test"},
        {"/old", "/new", LOCATION_EXACT, "/new?a", "/old?a"},
        {"/old", "/new", LOCATION_EXACT, "/new/a", NULL},
    };
    check(rows, COUNT_OF(rows), location_map_url);
}

static void refresh_is_mapped_back(void **state)
{
    static const struct row rows[] = {
        {"/app/a", "/a", 1, "5; url=/b", "5; url=/app/b"},
        {"/app/a", "/a", 1, "0;URL = 'http://inside'", "0;URL = 'http://site.test:8080/app/'"},
        {"/app/a", "/a", 1, "5", NULL},
    };
    check(rows, COUNT_OF(rows), location_map_refresh);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(urls_are_mapped_back),
        cmocka_unit_test(refresh_is_mapped_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
