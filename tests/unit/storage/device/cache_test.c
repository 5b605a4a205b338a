#include "storage/device/cache_priv.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "tests/files.h"
#include "tests/test.h"

// A disk 8:0 with a partition 8:1, as they look in /sys/dev/block.
static char folder[] = "cache_test.XXXXXX";

static void in_folder(char *path, const char *name)
{
    snprintf(path, 128, "%s/%s", folder, name);
}

static void write_attribute(const char *name, const char *value)
{
    char path[128];
    in_folder(path, name);
    write_file(path, value);
}

static int make_disk(void **state)
{
    static const char *const folders[] = {"sda", "sda/sda1", "sda/queue"};
    char path[128];
    assert_non_null(mkdtemp(folder));
    for (size_t i = 0; i < 3; i++) {
        in_folder(path, folders[i]);
        assert_int_equal(mkdir(path, 0700), 0);
    }
    in_folder(path, "8:0");
    assert_int_equal(symlink("sda", path), 0);
    in_folder(path, "8:1");
    assert_int_equal(symlink("sda/sda1", path), 0);
    return 0;
}

static int remove_disk(void **state)
{
    remove_tree(folder);
    return 0;
}

static void the_disk_says_what_a_commit_takes(void **state)
{
    static const struct {
        const char *write_cache, *fua;
        enum device_commit commit, file_commit;
    } disks[] = {
        {"write through\n", "0\n", DEVICE_WRITES_LAST, DEVICE_FLUSHES},
        {"write through\n", "1\n", DEVICE_WRITES_LAST, DEVICE_FLUSHES},
        {"write back\n", "1\n", DEVICE_FORCES_UNIT_ACCESS, DEVICE_FORCES_UNIT_ACCESS},
        {"write back\n", "0\n", DEVICE_FLUSHES, DEVICE_FLUSHES},
        {"", "", DEVICE_FLUSHES, DEVICE_FLUSHES},
    };
    for (size_t i = 0; i < sizeof(disks) / sizeof(disks[0]); i++) {
        write_attribute("sda/queue/write_cache", disks[i].write_cache);
        write_attribute("sda/queue/fua", disks[i].fua);
        assert_int_equal(device_commit_find(folder, makedev(8, 0), false), disks[i].commit);
        assert_int_equal(device_commit_find(folder, makedev(8, 1), false), disks[i].commit);
        assert_int_equal(device_commit_find(folder, makedev(8, 1), true), disks[i].file_commit);
    }
    assert_int_equal(device_commit_find(folder, makedev(9, 0), false), DEVICE_FLUSHES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_disk_says_what_a_commit_takes),
    };
    return cmocka_run_group_tests(tests, make_disk, remove_disk);
}
