#include "base/os/file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/test.h"

static void assert_file(const char *path, const char *expected, mode_t mode)
{
    size_t size;
    struct stat status;
    char *text = file_read(path, &size);
    assert_string_equal(text, expected);
    assert_int_equal(size, strlen(expected));
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 0777, mode);
    free(text);
}

static void a_file_keeps_its_mode_only_on_request(void **state)
{
    char folder[] = "/tmp/weir-file-XXXXXX", path[64];
    size_t size;
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof(path), "%s/file", folder);
    assert_null(file_read(path, &size));
    assert_true(file_replace(path, span_of("one", 3), 0600));
    assert_file(path, "one", 0600);
    assert_int_equal(chmod(path, 0640), 0);
    assert_true(file_replace(path, span_of("", 0), 0600 | FILE_INHERIT));
    assert_file(path, "", 0640);
    assert_true(file_replace(path, span_of("key", 3), 0600));
    assert_file(path, "key", 0600);
    if (chown(path, geteuid() + 1, (gid_t)-1) == 0) { // needs root
        assert_false(file_may_be_planted(path));
        assert_int_equal(chmod(path, 0666) | chmod(folder, 01777), 0);
        assert_true(file_replace(path, span_of("", 0), 0600 | FILE_INHERIT));
        assert_file(path, "", 0600);
    }
    unlink(path);
    assert_int_equal(rmdir(folder), 0); // nothing is left beside it
    assert_false(file_replace(path, span_of("one", 3), 0600));
}

static void who_cannot_wait_does_it_in_steps(void **state)
{
    char folder[] = "/tmp/weir-file-XXXXXX", path[64];
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof(path), "%s/file", folder);
    assert_true(file_replace(path, span_of("one", 3), 0600));
    int fd = file_write_beside(path, span_of("two", 3), 0600), in = file_open_folder(path);
    assert_true(fd >= 0 && in >= 0);
    assert_file(path, "one", 0600);
    assert_true(file_take_place(path));
    assert_file(path, "two", 0600);
    assert_int_equal(fsync(in), 0);
    close(fd);
    close(in);
    unlink(path);
    assert_int_equal(rmdir(folder), 0);
    assert_int_equal(file_write_beside(path, span_of("one", 3), 0600), -1);
    assert_int_equal(file_open_folder(path), -1);
    close(in = file_open_folder("file"));
    assert_true(in >= 0);
    close(in = file_open_folder("/file"));
    assert_true(in >= 0);
}

static void state_that_another_user_may_have_placed_is_not_read(void **state)
{
    char folder[] = "/tmp/weir-file-XXXXXX", path[64], other[64];
    size_t size;
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof(path), "%s/file", folder);
    snprintf(other, sizeof(other), "%s/other", folder);
    assert_true(file_replace(path, span_of("one", 3), 0644));
    char *text = file_read_own(path, &size);
    assert_string_equal(text, "one");
    free(text);
    assert_int_equal(symlink(path, other), 0);
    assert_null(file_read_own(other, &size));
    unlink(other);
    assert_int_equal(mkfifo(other, 0600), 0);
    assert_null(file_read_own(other, &size));
    unlink(other);
    if (chown(path, geteuid() + 1, (gid_t)-1) == 0) // needs root
        assert_null(file_read_own(path, &size));
    unlink(path);
    assert_int_equal(rmdir(folder), 0);
}

static void endless_input_ends_at_the_limit(void **state)
{
    size_t size;
    errno = 0;
    assert_null(file_read_input("/dev/zero", 5000, &size));
    assert_int_equal(errno, EFBIG);
    char *text = file_read_input("/dev/null", 0, &size);
    assert_string_equal(text, "");
    free(text);

    char input[] = "abc\nd\0f\nabcd\n", line[sizeof("abc\n")];
    FILE *file = fmemopen(input, sizeof(input) - 1, "r");
    assert_int_equal(file_read_line(file, line, sizeof(line)), 4);
    assert_string_equal(line, "abc\n");
    assert_int_equal(file_read_line(file, line, sizeof(line)), 4);
    errno = 0;
    assert_int_equal(file_read_line(file, line, sizeof(line)), -1);
    assert_int_equal(errno, EFBIG);
    fclose(file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_keeps_its_mode_only_on_request),
        cmocka_unit_test(who_cannot_wait_does_it_in_steps),
        cmocka_unit_test(state_that_another_user_may_have_placed_is_not_read),
        cmocka_unit_test(endless_input_ends_at_the_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
