#include "base/os/file_stamp.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/os/file.h"
#include "tests/test.h"

static void assert_changed(const char *path, struct file_stamp *stamp)
{
    assert_false(file_stamp_equal(*stamp, file_stamp_of_path(path)));
    *stamp = file_stamp_of_path(path);
    assert_true(file_stamp_equal(*stamp, file_stamp_of_path(path)));
}

// Repeats the write until the file system's clock has ticked.
static void overwrite_and_restore_times(const char *path)
{
    struct stat before, after;
    assert_int_equal(stat(path, &before), 0);
    do {
        assert_true(file_overwrite(path, span_of("two", 3)));
        const struct timespec times[] = {before.st_atim, before.st_mtim};
        assert_int_equal(utimensat(AT_FDCWD, path, times, 0), 0);
        assert_int_equal(stat(path, &after), 0);
    } while (memcmp(&before.st_ctim, &after.st_ctim, sizeof(after.st_ctim)) == 0);
}

static void every_change_shows_and_reading_does_not(void **state)
{
    char path[] = "/tmp/weir-stamp-XXXXXX";
    close(mkstemp(path));
    struct file_stamp stamp = {0};
    assert_changed(path, &stamp);
    assert_true(file_replace(path, span_of("one", 3), 0600));
    assert_changed(path, &stamp);
    assert_true(file_replace(path, span_of("one", 3), 0600));
    assert_changed(path, &stamp);
    overwrite_and_restore_times(path);
    assert_changed(path, &stamp);
    assert_int_equal(chmod(path, 0644), 0);
    assert_changed(path, &stamp);

    struct statx status;
    free(file_read(path, &(size_t){0}));
    assert_int_equal(statx(AT_FDCWD, path, 0, STATX_BASIC_STATS, &status), 0);
    assert_true(file_stamp_equal(stamp, file_stamp_of_statx(&status)));

    assert_int_equal(unlink(path), 0);
    assert_changed(path, &stamp);
    assert_int_equal(errno, ENOENT);
    assert_int_equal(stamp.mode, 0);
    assert_false(file_stamp_equal(stamp, (struct file_stamp){0}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_change_shows_and_reading_does_not)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
