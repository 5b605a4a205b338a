// What a process can still do after it has given up root. Each test runs in a child.
#include <errno.h>
#include <linux/capability.h>
#include <linux/fs.h>
#include <linux/if_tun.h>
#include <linux/io_uring.h>
#include <linux/landlock.h>
#include <linux/vfio.h>
#include <pthread.h>
#include <rdma/rdma_user_ioctl_cmds.h>
#include <sched.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/monitor/monitor.h"
#include "base/ring/ring.h"
#include "tests/test.h"

#define REFUSED(call) ((call) < 0 && errno == ENOSYS)

static void run_in_child(void (*body)(void))
{
    int status = 0;
    pid_t pid = fork();
    if (pid == 0) {
        body();
        syscall(SYS_exit_group, 0); // a sanitizer's exit would make other calls
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
}

// Returns the descriptor of the one ring of the process.
static int ring_fd(void)
{
    int fd = 0;
    while (syscall(SYS_io_uring_enter, fd, 0, 0, 0, NULL, 0) < 0)
        CHECK(++fd < 100);
    return fd;
}

static void filter_data_plane(void)
{
    error_buffer errbuf;
    char *const arguments[] = {(char[]){"false"}, NULL};
    struct ring *ring = NULL;
    ring_reserve_spares();
    CHECK(monitor_filter_syscalls(false, errbuf) == ERROR_NONE);
    CHECK(REFUSED(execv("/bin/false", arguments)));
    CHECK(REFUSED(syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0)));
    CHECK(REFUSED(unshare(CLONE_NEWUSER)));
    CHECK(REFUSED(socket(AF_PACKET, SOCK_RAW, 0)));
    CHECK(REFUSED(syscall(SYS_io_uring_setup, 1, &(struct io_uring_params){.flags = 0})));
    const unsigned long requests[] = {VFIO_IOMMU_MAP_DMA, RDMA_VERBS_IOCTL, TUNSETQUEUE,
                                      SIOCGIFFLAGS,       BLKGETSIZE64,     TIOCOUTQ};
    for (size_t i = 0; i < COUNT_OF(requests); i++)
        CHECK(!REFUSED(ioctl(-1, requests[i])));
    CHECK(REFUSED(ioctl(-1, TIOCSTI)) && REFUSED(ioctl(-1, TCSETS)));
    CHECK(socket(AF_INET, SOCK_STREAM, 0) >= 0);
    const struct ring_options options = {.submissions = 8, .completions = 16};
    CHECK(ring_create(&options, &ring, errbuf) == ERROR_NONE);
    CHECK(syscall(SYS_io_uring_register, ring_fd(), IORING_REGISTER_PERSONALITY, NULL, 0) < 0 &&
          errno == EACCES);
    enum error error = ERROR_NONE;
    for (int i = 0; i < 100 && !error; i++)
        error = ring_create(&options, &ring, errbuf);
    CHECK(error == ERROR_FULL);
}

static void the_data_plane_starts_no_program_and_no_unrestricted_ring(void **state)
{
    run_in_child(filter_data_plane);
}

static void filter_control_plane(void)
{
    error_buffer errbuf;
    CHECK(monitor_filter_syscalls(true, errbuf) == ERROR_NONE);
    CHECK(REFUSED(ioctl(-1, TIOCSTI)) && REFUSED(ioctl(-1, TIOCLINUX)));
    CHECK(!REFUSED(ioctl(-1, TCSETS)));
    CHECK(REFUSED(chroot("/")));
    CHECK(REFUSED(syscall(SYS_clone, CLONE_NEWUSER | SIGCHLD, 0, 0, 0, 0)));
    CHECK(REFUSED(unshare(CLONE_NEWUSER)));
    CHECK(REFUSED(syscall(SYS_io_uring_setup, 1, &(struct io_uring_params){.flags = 0})));
    CHECK(execv("/bin/true", (char *const[]){(char[]){"true"}, NULL}) == 0);
}

static void the_control_plane_runs_scripts(void **state)
{
    run_in_child(filter_control_plane);
}

static uint32_t capabilities(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
    CHECK(syscall(SYS_capget, &header, sets) == 0 && sets[1].permitted == 0);
    return sets[0].permitted;
}

static void *keep_raw_sockets(void *barrier)
{
    privilege_drop_thread(CAP_TO_MASK(CAP_NET_RAW));
    pthread_barrier_wait(barrier);
    pthread_barrier_wait(barrier);
    CHECK(capabilities() == CAP_TO_MASK(CAP_NET_RAW) && syscall(SYS_setresuid, 0, 0, 0) < 0);
    return NULL;
}

static void drop_root(void)
{
    struct privilege_user user;
    error_buffer errbuf;
    pthread_barrier_t barrier;
    pthread_t thread;
    CHECK(privilege_find_user("nobody", NULL, &user, errbuf) == ERROR_NONE);
    CHECK(privilege_confine(&user, false, errbuf) == ERROR_NONE);
    pthread_barrier_init(&barrier, NULL, 2);
    privilege_raise();
    CHECK(pthread_create(&thread, NULL, keep_raw_sockets, &barrier) == 0);
    privilege_lower();
    pthread_barrier_wait(&barrier);
    privilege_drop();
    pthread_barrier_wait(&barrier);
    pthread_join(thread, NULL);
    CHECK(capabilities() == 0 && prctl(PR_GET_DUMPABLE, 0, 0, 0, 0) == 0);
    if (syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION) >= 2)
        CHECK(execv("/bin/false", (char *const[]){(char[]){"false"}, NULL}) < 0 && errno == EACCES);
}

static void only_the_thread_that_asks_keeps_a_capability(void **state)
{
    if (geteuid() == 0)
        run_in_child(drop_root);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_data_plane_starts_no_program_and_no_unrestricted_ring),
        cmocka_unit_test(the_control_plane_runs_scripts),
        cmocka_unit_test(only_the_thread_that_asks_keeps_a_capability),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
