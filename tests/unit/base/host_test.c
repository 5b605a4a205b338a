#include "base/host.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/files.h"
#include "tests/test.h"

// Returns the memory of a machine whose files `script` creates.
static uint64_t memory_of(const char *script)
{
    char root[] = "/tmp/weir-host-XXXXXX", command[512];
    assert_non_null(mkdtemp(root));
    snprintf(command, sizeof(command),
             "cd %s; C=sys/fs/cgroup; mkdir -p proc/self $C/a/b $C/memory; %s", root, script);
    assert_int_equal(system(command), 0); // NOLINT(cert-env33-c)
    uint64_t bytes = host_memory_bytes(root);
    remove_tree(root);
    return bytes;
}

static void the_lowest_limit_applies(void **state)
{
#define IN(group) "echo 0::" group " >proc/self/cgroup; "
    uint64_t machine = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    assert_int_equal(memory_of(""), machine);
    assert_int_equal(memory_of(IN("/a/b") "echo max >$C/a/b/memory.max"), machine);
    assert_int_equal(memory_of(IN("/a/b") "echo 900 >$C/a/b/memory.max; echo 800 >$C/a/memory.max"),
                     800);
    assert_int_equal(memory_of(IN("/a/b") "echo 700 >$C/a/b/memory.high"), 700);
    assert_int_equal(memory_of(IN("/") "echo 600 >$C/memory.max"), 600); // in a container
    assert_int_equal(memory_of("echo 500 >$C/memory/memory.limit_in_bytes"), 500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_lowest_limit_applies)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
