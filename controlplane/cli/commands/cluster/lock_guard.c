#include "controlplane/cli/commands/cluster/lock_guard.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/number.h"
#include "base/os/clock.h"
#include "controlplane/cli/commands/log/task_guard.h"

#define GRACE_NS   (5 * NANOSECONDS_PER_SECOND) // for the process group, after the program's exit
#define NOT_FOUND  127                          // exit code, as of a shell
#define OF_SIGNALS 128                          // likewise, plus the signal's number

struct update {
    uint64_t deadline_ns;
    int64_t signal_number;
};

struct guard {
    int fd, child_fd; // updates from weirctl; a signalfd for SIGCHLD
    pid_t program, group;
    uint64_t deadline_ns;
    uint64_t grace_ns; // UINT64_MAX while the program runs
    int code;
    int last_signal; // that weirctl has sent, or 0
};

static int code_of(int status)
{
    return WIFEXITED(status) ? WEXITSTATUS(status) : OF_SIGNALS + WTERMSIG(status);
}

static _Noreturn void fail(const struct lock_job *job)
{
    fprintf(stderr, "weirctl: cannot run %s: %s\n", job->words[0], strerror(errno));
    _exit(NOT_FOUND);
}

static _Noreturn void execute(const struct lock_job *job, pid_t group)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    setpgid(0, group);
    sigprocmask(SIG_SETMASK, job->signal_mask, NULL);
    execvp(job->words[0], (char *const *)(uintptr_t)job->words);
    fail(job);
}

// On a terminal, the group also contains weirctl and the rest of its pipeline.
static void send_signal(const struct guard *guard, int number)
{
    if (guard->group == guard->program)
        kill(-guard->group, number);
    else if (guard->grace_ns == UINT64_MAX)
        kill(guard->program, number);
}

// The guard is a subreaper, so what the program leaves behind becomes its child.
static bool has_children_in_group(const struct guard *guard)
{
    return waitid(P_PGID, (id_t)guard->group, &(siginfo_t){0}, WEXITED | WNOHANG | WNOWAIT) == 0;
}

static void reap(struct guard *guard)
{
    struct signalfd_siginfo info;
    int status = 0;
    if (read(guard->child_fd, &info, sizeof(info)) < 0)
        return;
    for (pid_t child = 0; (child = waitpid(-1, &status, WNOHANG)) > 0;) {
        if (child != guard->program)
            continue;
        guard->code = code_of(status);
        guard->grace_ns = clock_monotonic_ns() + GRACE_NS;
        if (guard->last_signal != SIGTERM && has_children_in_group(guard))
            send_signal(guard, SIGTERM);
    }
}

// Returns true if the program and its group have ended by themselves.
static bool supervise(struct guard *guard)
{
    while (guard->grace_ns == UINT64_MAX || has_children_in_group(guard)) {
        uint64_t now_ns = clock_monotonic_ns();
        uint64_t end_ns = MIN(guard->grace_ns, guard->deadline_ns);
        struct pollfd events[] = {{guard->fd, POLLIN, 0}, {guard->child_fd, POLLIN, 0}};
        struct update update;
        if (now_ns >= end_ns)
            return false;
        poll(events, 2, (int)((end_ns - now_ns) / NANOSECONDS_PER_MILLISECOND) + 1);
        reap(guard);
        if (!events[0].revents)
            continue;
        if (recv(guard->fd, &update, sizeof(update), 0) != sizeof(update))
            return false; // weirctl has died
        guard->deadline_ns = update.deadline_ns;
        if (update.signal_number) {
            guard->last_signal = (int)update.signal_number;
            send_signal(guard, guard->last_signal);
        }
    }
    return true;
}

// It blocks all signals and has its own process group, so it outlives weirctl's group.
static _Noreturn void run_guard(const struct lock_job *job, int fd)
{
    sigset_t signals;
    sigfillset(&signals);
    sigprocmask(SIG_SETMASK, &signals, NULL);
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    struct guard guard = {.fd = fd,
                          .child_fd = signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC),
                          .group = job->is_grouped ? 0 : getpgrp(),
                          .deadline_ns = job->deadline_ns,
                          .grace_ns = UINT64_MAX,
                          .code = OF_SIGNALS + SIGKILL};
    setpgid(0, 0);
    prctl(PR_SET_NAME, "weir-lock"); // `killall weirctl` must not match it
    if (guard.child_fd < 0 || prctl(PR_SET_CHILD_SUBREAPER, 1) != 0)
        fail(job);
    guard.program = fork();
    if (guard.program < 0)
        fail(job);
    if (guard.program == 0)
        execute(job, guard.group);
    if (job->is_grouped)
        guard.group = guard.program;
    setpgid(guard.program, guard.group); // a signal may come before the program has run
    if (!supervise(&guard) || guard.last_signal != 0)
        task_guard_kill_descendants(guard.program);
    // A process of another user cannot be killed. The lock stays held until it ends.
    while (waitid(P_PGID, (id_t)guard.group, &(siginfo_t){0}, WEXITED) == 0)
        ;
    _exit(guard.code);
}

pid_t lock_guard_start(const struct lock_job *job, int *fd)
{
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
        return -1;
    prctl(PR_SET_CHILD_SUBREAPER, 1); // in case the guard is killed
    pid_t guard = fork();
    if (guard <= 0)
        close(pair[0]);
    if (guard == 0)
        run_guard(job, pair[1]);
    close(pair[1]);
    *fd = pair[0];
    return guard;
}

void lock_guard_update(int fd, uint64_t deadline_ns, int signal_number)
{
    const struct update update = {deadline_ns, signal_number};
    send(fd, &update, sizeof(update), MSG_NOSIGNAL | MSG_DONTWAIT);
}

bool lock_guard_has_ended(pid_t guard, int *code)
{
    int status = 0;
    if (waitpid(guard, &status, WNOHANG) == 0)
        return false;
    if (WIFSIGNALED(status))
        task_guard_kill_descendants(guard);
    *code = code_of(status);
    return true;
}
