#include "tests/test.h"

#include <errno.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/reap.h"

static void test_waits_only_for_a_child_that_exits(void **state)
{
    const pid_t child = fork();
    if (child == 0) {
        pause();
        _exit(0);
    }
    assert_true(child > 0);
    const bool has_exited = reap_child(child);
    assert_int_equal(kill(child, SIGKILL), 0);
    assert_false(has_exited);
    assert_int_equal(waitid(P_PID, (id_t)child, &(siginfo_t){0}, WEXITED | WNOWAIT), 0);
    assert_true(reap_child(child));
    assert_int_equal(waitpid(child, NULL, WNOHANG), -1);
    assert_int_equal(errno, ECHILD);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_waits_only_for_a_child_that_exits)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
