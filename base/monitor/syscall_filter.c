// The seccomp filters. A call that they forbid fails with ENOSYS, on which libraries fall back to
// an older call. Operations on a ring pass seccomp, so base/ring restricts each ring, and these
// filters forbid rings without restrictions.
#include <asm/termbits.h>
#include <errno.h>
#include <linux/netlink.h>
#include <sched.h>
#include <seccomp.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>

#include "base/monitor/monitor.h"

// All that the data plane and its libraries need once they run. Some exist only on x86-64.
static const char allowed[] =
    // Memory
    "brk get_mempolicy madvise mbind membarrier mincore mlock mmap mprotect mremap msync munlock "
    "munmap set_mempolicy "
    // Threads, signals and time
    "alarm clock_getres clock_gettime clock_nanosleep exit exit_group futex getcpu getitimer "
    "getpriority gettimeofday kill nanosleep pause prctl restart_syscall rseq rt_sigaction "
    "rt_sigpending rt_sigprocmask rt_sigreturn rt_sigsuspend rt_sigtimedwait "
    "sched_get_priority_max sched_get_priority_min sched_getaffinity sched_getparam "
    "sched_getattr sched_setattr "
    "sched_getscheduler sched_setaffinity sched_setscheduler sched_yield set_robust_list "
    "setitimer setpriority sigaltstack tgkill time wait4 "
    // Identity and limits, which a process without capabilities can only reduce
    "capget capset getegid geteuid getgid getgroups getpid getppid getrandom getresgid getresuid "
    "getrlimit getrusage gettid getuid prlimit64 seccomp setresuid setrlimit sysinfo times umask "
    "uname "
    // Descriptors
    "close close_range dup dup2 dup3 epoll_create epoll_create1 epoll_ctl epoll_pwait "
    "epoll_pwait2 epoll_wait eventfd eventfd2 fcntl inotify_add_watch inotify_init1 "
    "inotify_rm_watch io_uring_enter io_uring_register memfd_create pipe pipe2 poll ppoll "
    "pselect6 select signalfd4 timerfd_create timerfd_gettime timerfd_settime "
    // Files
    "access copy_file_range faccessat faccessat2 fadvise64 fallocate fchmod fchown fdatasync "
    "flock fstat fstatfs fsync ftruncate getcwd getdents64 lseek lstat mkdir mkdirat newfstatat "
    "open openat openat2 pread64 preadv preadv2 pwrite64 pwritev pwritev2 read readahead readlink "
    "readlinkat readv rename renameat renameat2 rmdir sendfile splice stat statfs statx "
    "sync_file_range truncate unlink unlinkat utimensat vmsplice write writev "
    // The mode and group of a Unix socket, which cannot be opened for fchmod() and fchown()
    "chmod fchmodat fchownat "
    // Sockets
    "accept accept4 bind connect getpeername getsockname getsockopt listen recvfrom recvmmsg "
    "recvmsg sendmmsg sendmsg sendto setsockopt shutdown socketpair ";

// The control plane's scripts inherit its filter, so it also allows what ordinary programs need.
static const char allowed_for_programs[] =
    // Processes
    "arch_prctl execve execveat fork get_robust_list getpgid getpgrp getsid ioprio_get ioprio_set "
    "landlock_add_rule landlock_create_ruleset landlock_restrict_self pidfd_open "
    "pidfd_send_signal rt_sigqueueinfo rt_tgsigqueueinfo sched_rr_get_interval sched_setparam "
    "set_tid_address setfsgid setfsuid setgid setgroups setpgid setregid setresgid setreuid setsid "
    "setuid tkill vfork waitid "
    // Files
    "chdir chown creat fchdir fgetxattr flistxattr fremovexattr fsetxattr "
    "getdents getxattr inotify_init lchown lgetxattr link linkat listxattr llistxattr "
    "lremovexattr lsetxattr mknod mknodat removexattr setxattr symlink symlinkat sync syncfs tee "
    "utime utimes "
    // Memory, timers and IPC
    "io_cancel io_destroy io_getevents io_setup io_submit mlock2 mlockall msgctl msgget msgrcv "
    "msgsnd munlockall semctl semget semop semtimedop shmat shmctl shmdt shmget signalfd socket "
    "timer_create timer_delete timer_getoverrun timer_gettime timer_settime ";

static int add_calls(scmp_filter_ctx filter, const char *names, uint32_t action)
{
    char name[32];
    int result = 0;
    for (int size = 0; result == 0 && sscanf(names, "%31s%n", name, &size) == 1; names += size)
        result = seccomp_rule_add(filter, action, seccomp_syscall_resolve_name(name), 0);
    return result;
}

static int add_ioctl(scmp_filter_ctx filter, uint32_t mask, uint32_t request)
{
    return seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(ioctl), 1,
                            SCMP_A1(SCMP_CMP_MASKED_EQ, mask, request));
}

// Drivers get whole groups of ioctl() requests, as the kernel's ioctl-number.rst lists them. A
// terminal's requests are named one by one, because it may be root's, and some type into it.
static int add_ioctls(scmp_filter_ctx filter, bool runs_programs)
{
    // Sockets, block devices, files, file clones, VFIO, RDMA (mlx4, mlx5), vhost, DPAA
    static const uint8_t groups[] = {0x89, 0x12, 'f', 0x94, ';', 0x1b, 0xaf, 'u'};
    static const uint32_t requests[] = {FIOASYNC, FIOCLEX, FIONBIO,   FIONCLEX,   FIONREAD,
                                        TCGETS,   TCGETS2, TIOCGPGRP, TIOCGWINSZ, TIOCOUTQ};
    // For a script's own pseudoterminal
    static const uint32_t of_programs[] = {TCFLSH,    TCSBRK,    TCSETS,    TCSETS2,    TCSETSF,
                                           TCSETSF2,  TCSETSW,   TCSETSW2,  TIOCGPTN,   TIOCGPTPEER,
                                           TIOCNOTTY, TIOCSCTTY, TIOCSPGRP, TIOCSPTLCK, TIOCSWINSZ};
    int result = add_ioctl(filter, 0xffc0, _IO('T', 0xc0)); // TUN and TAP
    for (size_t i = 0; result == 0 && i < sizeof(groups); i++)
        result = add_ioctl(filter, 0xff00, _IO(groups[i], 0));
    for (size_t i = 0; result == 0 && i < COUNT_OF(requests); i++)
        result = add_ioctl(filter, UINT32_MAX, requests[i]);
    for (size_t i = 0; runs_programs && !result && i < COUNT_OF(of_programs); i++)
        result = add_ioctl(filter, UINT32_MAX, of_programs[i]);
    return result;
}

static int add_allowed(scmp_filter_ctx filter)
{
    static const scmp_datum_t families[] = {AF_UNIX, AF_INET, AF_INET6};
    int result = add_calls(filter, allowed, SCMP_ACT_ALLOW);
    if (result == 0)
        result = add_ioctls(filter, false);
    for (size_t i = 0; result == 0 && i < COUNT_OF(families); i++)
        result = seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(socket), 1,
                                  SCMP_A0(SCMP_CMP_EQ, families[i], 0));
    if (result == 0) // for getifaddrs() and the state of links
        result = seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(socket), 2,
                                  SCMP_A0(SCMP_CMP_EQ, AF_NETLINK, 0),
                                  SCMP_A2(SCMP_CMP_EQ, NETLINK_ROUTE, 0));
    return result ? result
                  : seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(clone), 1,
                                     SCMP_A0(SCMP_CMP_MASKED_EQ, CLONE_THREAD, CLONE_THREAD));
}

static int add_allowed_for_programs(scmp_filter_ctx filter)
{
    int result = add_calls(filter, allowed, SCMP_ACT_ALLOW);
    if (result == 0)
        result = add_calls(filter, allowed_for_programs, SCMP_ACT_ALLOW);
    if (result == 0)
        result = add_ioctls(filter, true);
    return result ? result
                  : seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(clone), 1,
                                     SCMP_A0(SCMP_CMP_MASKED_EQ, CLONE_NEWUSER, 0));
}

// libxdp calls bpf() when a port closes. seccomp cannot read the flags of clone3(), so glibc has to
// use clone().
static int add_expected(scmp_filter_ctx filter)
{
    return add_calls(filter, "bpf clone3 io_uring_setup", SCMP_ACT_ERRNO(ENOSYS));
}

// Returns 0 or a negative errno value.
static int load(uint32_t fallback, bool logs, int (*add_rules)(scmp_filter_ctx filter))
{
    scmp_filter_ctx filter = seccomp_init(fallback);
    int result = filter ? seccomp_attr_set(filter, SCMP_FLTATR_CTL_TSYNC, 1) : -ENOMEM;
    if (result == 0)
        result = seccomp_attr_set(filter, SCMP_FLTATR_API_SYSRAWRC, 1);
    if (result == 0)
        result = seccomp_attr_set(filter, SCMP_FLTATR_CTL_LOG, logs);
    if (result == 0)
        result = add_rules(filter);
    if (result == 0)
        result = seccomp_load(filter);
    seccomp_release(filter);
    return result;
}

enum error monitor_filter_syscalls(bool runs_programs, char *errbuf)
{
    int result =
        load(SCMP_ACT_ERRNO(ENOSYS), true, runs_programs ? add_allowed_for_programs : add_allowed);
    if (result == 0) // the later filter decides, so the kernel does not log these calls
        result = load(SCMP_ACT_ALLOW, false, add_expected);
    if (result == 0)
        return ERROR_NONE;
    return error_explain(errbuf, ERRBUF_SIZE, ERROR_SYSTEM,
                         "cannot install the seccomp filter: %s; the kernel needs "
                         "CONFIG_SECCOMP_FILTER, and a container or unit must allow seccomp()",
                         strerror(-result));
}
