// The audit log on a disk of its own kind: cut, altered, full, and longer than a file.
#include "tests/test.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/os/file.h"
#include "controlplane/rights/audit.h"

static char folder[64], path[96], older[128];

static int set_up(void **state)
{
    strcpy(folder, "/tmp/weir-audit-XXXXXX");
    if (!mkdtemp(folder))
        return -1;
    snprintf(path, sizeof(path), "%s/audit.log", folder);
    snprintf(older, sizeof(older), "%s.1", path);
    return 0;
}

static int tear_down(void **state)
{
    unlink(path);
    unlink(older);
    return rmdir(folder);
}

static struct audit *reopen(struct audit *audit)
{
    char why[ERRBUF_SIZE] = "";
    audit_close(audit);
    audit_open(folder, "audit.log", &audit, why);
    assert_string_equal(why, "");
    return audit;
}

static void note(struct audit *audit, int number)
{
    audit_note(audit, json_pack("{s:i}", "number", number));
}

// How many lines are right, negative if one more is there that is not.
static int check(const char *file, struct audit_check *check)
{
    FILE *in = fopen(file, "r");
    assert_non_null(in);
    bool right = audit_check(check, in);
    fclose(in);
    return right ? (int)check->lines : -(int)check->lines;
}

static void each_line_holds_the_one_before(void **state)
{
    struct audit *audit = reopen(NULL);
    note(audit, 1);
    note(audit, 2);
    audit = reopen(audit);
    note(audit, 3);
    struct audit_check all = {0};
    assert_int_equal(check(path, &all), 3);
    assert_string_equal(all.first,
                        "0000000000000000000000000000000000000000000000000000000000000000");

    // A crash in the middle of a line leaves half of it, which nobody was told of.
    FILE *file = fopen(path, "a");
    fputs("{\"time\":\"20", file);
    fclose(file);
    assert_int_equal(check(path, &(struct audit_check){0}), -3);
    audit = reopen(audit);
    note(audit, 4);
    audit_close(audit);
    assert_int_equal(check(path, &(struct audit_check){0}), 4);

    size_t size;
    char *text = file_read(path, &size), *two = strstr(text, "\"number\":2");
    assert_non_null(two);
    two[9] = '5';
    assert_true(file_replace(path, span_of(text, size), 0600));
    assert_int_equal(check(path, &(struct audit_check){0}), -2); // the next one knows better
    two[9] = '2';
    char *line = strchr(text, '\n') + 1, *next = strchr(line, '\n') + 1; // without the second line
    memmove(line, next, strlen(next) + 1);
    assert_true(file_replace(path, span_of(text, strlen(text)), 0600));
    assert_int_equal(check(path, &(struct audit_check){0}), -1);
    free(text);
}

static void a_full_disk_leaves_a_gap_that_is_told(void **state)
{
    struct audit *audit = reopen(NULL);
    struct rlimit before, small = {.rlim_cur = 150};
    note(audit, 1);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    small.rlim_max = before.rlim_max;
    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    note(audit, 2); // half of it fits
    note(audit, 3);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_equal(audit_missing(audit), 2);
    audit_skip(audit);
    note(audit, 4);
    note(audit, 5);
    audit_close(audit);
    assert_int_equal(check(path, &(struct audit_check){0}), 3);
    char *text = file_read(path, &(size_t){0});
    assert_non_null(strstr(text, "\"number\":4,\"missing\":3,"));
    assert_null(strstr(strstr(text, "\"number\":5"), "missing"));
    free(text);
}

static void the_chain_goes_on_in_the_next_file(void **state)
{
    struct audit *audit = reopen(NULL);
    char *long_text = malloc(1u << 20);
    memset(long_text, 'x', (1u << 20) - 1);
    long_text[(1u << 20) - 1] = '\0';
    for (int i = 0; i < 17; i++)
        audit_note(audit, json_pack("{s:s}", "text", long_text));
    free(long_text);
    struct audit_check all = {0}, newer = {0};
    assert_int_equal(check(older, &all), 15);
    assert_int_equal(check(path, &newer), 2);
    assert_string_equal(newer.first, all.last);
    assert_int_equal(check(path, &all), 17);
    unlink(path); // between the two steps of a rotation
    audit = reopen(audit);
    note(audit, 1);
    audit_close(audit);
    struct audit_check again = {0};
    assert_int_equal(check(older, &again), 15);
    assert_int_equal(check(path, &again), 16);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_line_holds_the_one_before, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_disk_leaves_a_gap_that_is_told, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_chain_goes_on_in_the_next_file, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
