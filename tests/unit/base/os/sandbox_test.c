#include "base/os/sandbox.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/test.h"

#define UNIT                                                             \
    "[Service]\nProtectHome=yes\nPrivateTmp=yes\nProtectSystem=strict\n" \
    "StateDirectory=weir\nInaccessiblePaths=-/var/lib/weir/controlplane\n# ReadWritePaths=/srv\n"

static void a_unit_hides_or_protects_paths(void **state)
{
    static const struct {
        const char *settings, *path;
        bool writes;
        enum sandbox_fault fault;
    } rows[] = {
        {"", "/root", true, SANDBOX_NONE},
        {UNIT, "/root", false, SANDBOX_HOME},
        {UNIT, "/rooted/weir.pem", false, SANDBOX_NONE},
        {UNIT "ProtectHome = read-only \n", "/home", false, SANDBOX_NONE},
        {UNIT "BindReadOnlyPaths=-/run/user/7/:/run/user/7:rbind", "/run/user/7/a", false,
         SANDBOX_NONE},
        {UNIT, "/var/tmp/weir.log", true, SANDBOX_TMP},
        {UNIT "PrivateTmp=no", "/tmp/php.sock", false, SANDBOX_NONE},
        {UNIT, "/srv/weir/log", true, SANDBOX_READ_ONLY},
        {UNIT "ReadWritePaths=/opt -/srv/weir", "/srv/weir/log", true, SANDBOX_NONE},
        {UNIT "ReadWritePaths=/opt \"-/srv/Al's Site\"", "/srv/Al's Site/log", true, SANDBOX_NONE},
        {UNIT "ReadWritePaths='/srv/My Site'", "/srv/My/log", true, SANDBOX_READ_ONLY},
        {UNIT "ReadWritePaths=/srv/My\\ Site", "/srv/My Site/log", true, SANDBOX_NONE},
        {UNIT "ReadWritePaths=/srv/My Site", "/srv/My Site/log", true, SANDBOX_READ_ONLY},
        {UNIT "BindPaths=/a:/a /home/My Site:/home/My Site", "/home/My Site", true, SANDBOX_NONE},
        {UNIT, "/var/lib/weir/log", true, SANDBOX_NONE},
        {UNIT, "/var/lib/weir/controlplane/log", true, SANDBOX_INACCESSIBLE},
        {UNIT, "/dev/nvme0n1", true, SANDBOX_NONE},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct sandbox sandbox = {.hides_home = false};
        sandbox_parse(&sandbox, rows[i].settings);
        if (sandbox_check(&sandbox, rows[i].path, rows[i].writes) != rows[i].fault)
            fail_msg("row %zu", i);
    }
}

static void a_link_is_followed(void **state)
{
    char folder[] = "/tmp/weir-sandbox-XXXXXX";
    char link[64];
    assert_non_null(mkdtemp(folder));
    snprintf(link, sizeof(link), "%s/link", folder);
    assert_int_equal(symlink("/etc", link), 0);
    struct sandbox sandbox = {.hides_home = false};
    sandbox_parse(&sandbox, "InaccessiblePaths=/etc");
    assert_int_equal(sandbox_check(&sandbox, link, false), SANDBOX_INACCESSIBLE);
    assert_int_equal(unlink(link), 0);
    assert_int_equal(rmdir(folder), 0);
}

static void a_long_list_keeps_its_first_paths(void **state)
{
    struct sandbox sandbox = {.is_read_only = true};
    for (int i = 0; i < SANDBOX_PATHS_SIZE; i++)
        sandbox_parse(&sandbox, "ReadWritePaths=/srv - \"\"\n=\n");
    assert_in_range(strlen(sandbox.writable), 1, SANDBOX_PATHS_SIZE - 1);
    assert_int_equal(sandbox_check(&sandbox, "/srv/log", true), SANDBOX_NONE);
    assert_int_equal(sandbox_check(&sandbox, "/opt/log", true), SANDBOX_READ_ONLY);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_unit_hides_or_protects_paths),
        cmocka_unit_test(a_link_is_followed),
        cmocka_unit_test(a_long_list_keeps_its_first_paths),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
