#include "tests/unit/base/config/texts.h"

#include <stdlib.h>
#include <string.h>

#include "tests/capture.h"
#include "tests/read_config.h"
#include "tests/test.h"

struct config *read_valid(const char *text)
{
    return read_node_config(text, "n");
}

char *edited_text(const char *text, const char *path, const char *value)
{
    char *after = NULL, why[512] = "";
    struct span span = span_of_string(text);
    enum error error = value ? config_set(span, path, value, &after, why, sizeof(why))
                             : config_delete(span, path, &after, why, sizeof(why));
    if (error)
        fail_msg("%s: %s\n%s", path, why, text);
    return after;
}

static void print_change(void *context, const char *path, const char *before, const char *after)
{
    print_error("%s: %s, expected %s\n", path, before ? before : "none", after ? after : "none");
}

void assert_same_config(const char *text, const char *expected)
{
    struct config *one = read_valid(text), *other = read_valid(expected);
    if (config_diff(one, other, print_change, NULL) > 0)
        fail_msg("misread:\n%s", text);
    config_destroy(one);
    config_destroy(other);
}

void assert_reported(const char *text, enum error result, const char *expected)
{
    struct config_problems problems;
    enum error error = config_check_text(span_of(text, strlen(text)), "n", NULL, &problems);
    char *printed = CAPTURE(out, config_problems_print(&problems, "text", out));
    if (error != result || problems.count != (expected ? 1 : 0) ||
        (expected && !strstr(printed, expected)))
        fail_msg("%s\nexpected: %s\ngot: %s", text, expected ? expected : "nothing", printed);
    free(printed);
    config_problems_fini(&problems);
}

void assert_rows_reported(const char *const (*rows)[2], size_t count, enum error result)
{
    for (size_t i = 0; i < count; i++)
        assert_reported(rows[i][0], result, rows[i][1]);
}
