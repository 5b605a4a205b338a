#include "dataplane/stream/route/cgi_path.h"

#include "base/hash/random.h"
#include "tests/test.h"

// Returns "FILE|PATH_INFO", or "" if the path is refused.
static const char *split(const struct config_cgi *cgi, const char *path)
{
    static char text[256];
    struct byte_writer out = {.data = (uint8_t *)text, .capacity = sizeof(text)};
    struct cgi_path parts;
    if (!cgi_path_split(cgi, span_of_string(path), span_of_string(cgi->script), true, &parts))
        return "";
    cgi_path_put_file(&out, cgi, &parts);
    bytes_put_u8(&out, '|');
    cgi_path_put(&out, parts.info);
    bytes_put_u8(&out, '\0');
    return out.failed ? "" : text;
}

static void the_first_script_in_the_path_runs(void **state)
{
    struct config_cgi cgi = {.root = (char[]){"/r/"}, .index = (char[]){"i.php"}};
    assert_string_equal(split(&cgi, "//a.php/b.php/c%2Fd"), "/r/a.php|/b.php/c/d");
    assert_string_equal(split(&cgi, "/app-5.2/.x/"), "/r/app-5.2/.x/i.php|");
    assert_string_equal(split(&cgi, "/a.php.jpg"), "");
    assert_string_equal(split(&cgi, "/a.dir/b.php"), "");
    cgi.check_script = CONFIG_ON;
    assert_string_equal(split(&cgi, "/a.dir/b.php"), "/r/a.dir/b.php|");
    cgi.extensions = (char *[]){(char[]){".pl"}, (char[]){"*"}};
    cgi.extension_count = 1;
    assert_string_equal(split(&cgi, "/a.php/b.pl/c"), "/r/a.php/b.pl|/c");
    cgi.extension_count = 2;
    assert_string_equal(split(&cgi, "/a/b"), "/r/a/b|");
    cgi.script = (char[]){"/app"};
    assert_string_equal(split(&cgi, "/app/b"), "/r/app|/b");
    assert_string_equal(split(&cgi, "/apple"), "/r/app|");
}

static void any_path_names_a_script_below_the_root_or_nothing(void **state)
{
    static const char *const parts[] = {"/",   "/",   "a",   ".php", ".php", "u.jpg", ".",
                                        "%2e", "%2F", "%5c", "%00",  "%0a",  "%"};
    const struct config_cgi cgi = {.root = (char[]){"/r"}, .index = (char[]){"i.php"}};
    struct random random = random_from_seed(1);
    uint32_t accepted = 0;
    for (int i = 0; i < 30000; i++) {
        char path[64] = "/";
        char *at = path + 1;
        for (uint64_t count = random_below(&random, 9); count > 0; count--)
            at = stpcpy(at, parts[random_below(&random, COUNT_OF(parts))]);
        const char *text = split(&cgi, path);
        if (!text[0])
            continue;
        accepted++;
        struct span file = span_of(text, strcspn(text, "|\\\n"));
        assert_memory_equal(text, "/r/", 3);
        assert_memory_equal(text + file.size - 4, ".php|", 5);
        assert_false(span_has_text(file, ".jpg/") || strstr(text, "/../"));
    }
    assert_true(accepted > 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_script_in_the_path_runs),
        cmocka_unit_test(any_path_names_a_script_below_the_root_or_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
