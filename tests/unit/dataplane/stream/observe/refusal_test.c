#include "dataplane/stream/observe/refusal.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/files.h"
#include "tests/test.h"

static void every_refusal_has_a_name_of_its_own_and_a_help(void **state)
{
    for (int i = REFUSAL_NONE; i < REFUSALS; i++) {
        const char *name = refusal_name((enum refusal)i);
        // Names are labels of counters: lower case, digits and hyphens.
        assert_int_equal(strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-"), strlen(name));
        assert_true(strlen(refusal_help((enum refusal)i)) > 0);
        for (int j = 0; j < i; j++)
            assert_string_not_equal(name, refusal_name((enum refusal)j));
    }
}

// Whether a row of the page has the name, and the status where the client gets one from us.
static bool is_told(const char *page, enum refusal refusal)
{
    char name[64], status[8] = "none";
    snprintf(name, sizeof(name), "`%s`", refusal_name(refusal));
    if (refusal_status(refusal) > 0)
        snprintf(status, sizeof(status), "%u", refusal_status(refusal));
    for (const char *row = strstr(page, "\n| "); row; row = strstr(row + 1, "\n| ")) {
        size_t cell = strcspn(row + 3, "|"), size = strcspn(row + 3, "\n");
        const char *found = memmem(row + 3, size, name, strlen(name));
        if (found && (memmem(row + 3, cell, status, strlen(status)) ||
                      memmem(row + 3, cell, "as sent", strlen("as sent"))))
            return true;
    }
    return false;
}

static void the_page_about_errors_has_a_row_for_each(void **state)
{
    char *page = read_file(getenv("ERRORS_PAGE"));
    for (int i = REFUSAL_NONE + 1; i < REFUSALS; i++) {
        if (!is_told(page, (enum refusal)i))
            fail_msg("nothing about `%s`, or another status", refusal_name((enum refusal)i));
    }
    free(page);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_refusal_has_a_name_of_its_own_and_a_help),
        cmocka_unit_test(the_page_about_errors_has_a_row_for_each),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
