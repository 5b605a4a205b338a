// Each daemon has its own session, so Ctrl-C reaches it only once. Its process group includes the
// processes of upgrades. The daemons report through base/os/notify.h, as they do to systemd.
#include "controlplane/cli/commands/node/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/log.h"
#include "base/os/notify.h"
#include "base/os/reclaim.h"

struct child {
    const char *const *words;
    pid_t group; // 0: not started
    pid_t pid;   // of its main process; 0: none
};

struct supervisor {
    struct child data, control;
    struct sockaddr_un address; // of `notify_fd`, as $NOTIFY_SOCKET spells it
    int notify_fd;
    bool is_stopping, has_failed;
    bool is_upgrading; // a successor names itself if `data.pid` crashes
};

static bool has_processes(const struct child *child)
{
    siginfo_t info;
    return child->pid || (child->group && waitid(P_PGID, (id_t)child->group, &info,
                                                 WEXITED | WNOHANG | WNOWAIT) == 0);
}

static void terminate(const struct child *child)
{
    if (has_processes(child) && kill(-child->group, SIGTERM) != 0 && child->pid)
        kill(child->pid, SIGTERM); // it has not created its group yet
}

// A second SIGTERM makes a daemon stop at once, so only a signal repeats it.
static void stop(struct supervisor *supervisor, bool has_failed)
{
    supervisor->has_failed |= has_failed;
    if (has_failed && supervisor->is_stopping)
        return;
    supervisor->is_stopping = true;
    terminate(&supervisor->control);
    terminate(&supervisor->data);
}

// The daemon's standard input is a pipe that only this process can write to. If this process is
// killed, the kernel therefore sends SIGTERM to the group. PR_SET_PDEATHSIG would end at an
// upgrade. The signals stay blocked until the daemon reads them.
static void start(struct supervisor *supervisor, struct child *child)
{
    int ends[2];
    pid_t pid = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
    if (pid > 0) {
        close(ends[0]);
        child->group = child->pid = pid;
        return;
    }
    if (pid == 0 && setsid() > 0 && dup2(ends[0], STDIN_FILENO) == 0 &&
        fcntl(STDIN_FILENO, F_SETOWN, -getpid()) == 0 &&
        fcntl(STDIN_FILENO, F_SETSIG, SIGTERM) == 0 &&
        fcntl(STDIN_FILENO, F_SETFL, O_ASYNC | O_NONBLOCK) == 0 &&
        setenv("NOTIFY_SOCKET", supervisor->address.sun_path, 1) == 0)
        execvp(child->words[0], (char *const *)child->words);
    log_error("cannot start", LOG_STRING("program", child->words[0]),
              LOG_STRING("why", strerror(errno)));
    if (pid == 0)
        _exit(EXIT_FAILURE);
    stop(supervisor, true);
}

// Any process can send to the socket, so the sender's credentials decide.
static bool read_notification(struct supervisor *supervisor)
{
    char text[32] = "";
    struct {
        _Alignas(struct cmsghdr) char header[CMSG_LEN(0)];
        struct ucred sender;
    } control = {.sender.pid = 0};
    struct msghdr message = {.msg_iov = &(struct iovec){text, sizeof(text) - 1},
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = sizeof(control)};
    if (recvmsg(supervisor->notify_fd, &message, MSG_DONTWAIT) < 0)
        return false;
    pid_t sender = control.sender.pid > 0 ? control.sender.pid : -1;
    pid_t successor = strncmp(text, "MAINPID=", 8) == 0 ? (pid_t)strtol(text + 8, NULL, 10) : 0;
    bool is_ready = strcmp(text, "READY=1") == 0 && !supervisor->is_stopping;
    bool is_main = sender == supervisor->data.pid;
    bool may_name = is_main || (supervisor->is_upgrading && sender == successor);
    if (may_name && getpgid(successor) == supervisor->data.group) {
        supervisor->data.pid = successor;
        supervisor->is_upgrading = false;
    } else if (is_main && strncmp(text, NOTIFY_UPGRADING, strlen(NOTIFY_UPGRADING)) == 0) {
        supervisor->is_upgrading = strcmp(text, NOTIFY_UPGRADING "1") == 0;
    } else if (is_main && is_ready && !supervisor->control.group) {
        start(supervisor, &supervisor->control);
    } else if (sender == supervisor->control.pid && is_ready) {
        notify_ready();
    }
    return true;
}

// Returns false if no child has exited.
static bool reap(struct supervisor *supervisor)
{
    int status = 0;
    pid_t pid = waitpid(-1, &status, WNOHANG);
    while (read_notification(supervisor)) // the process may have named its successor
        ;
    struct child *child = pid == supervisor->data.pid ? &supervisor->data : &supervisor->control;
    if (pid <= 0)
        return false;
    bool awaits_successor = supervisor->is_upgrading && !supervisor->is_stopping;
    if (pid == child->pid) {
        child->pid = 0;
        awaits_successor &= child == &supervisor->data && has_processes(child);
        if (awaits_successor || (status == 0 && supervisor->is_stopping))
            return true;
    } else {
        // The parent of a successor passes on its failure.
        supervisor->is_upgrading &= status == 0 && has_processes(&supervisor->data);
        if (!awaits_successor || supervisor->is_upgrading || supervisor->data.pid)
            return true;
        child = &supervisor->data;
    }
    log_error("a daemon has exited; stopping the node", LOG_STRING("program", child->words[0]),
              LOG_INT(WIFEXITED(status) ? "status" : "signal",
                      WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status)));
    stop(supervisor, true);
    return true;
}

void supervisor_defer_signals(void)
{
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGHUP);
    sigaddset(&signals, SIGUSR1);
    sigaddset(&signals, SIGUSR2);
    sigprocmask(SIG_BLOCK, &signals, NULL);
}

static int open_signals(void)
{
    static const int numbers[] = {SIGCHLD, SIGHUP, SIGINT, SIGTERM, SIGUSR1, SIGUSR2, 0};
    sigset_t signals;
    sigemptyset(&signals);
    for (const int *number = numbers; *number; number++)
        sigaddset(&signals, *number);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    (void)signal(SIGCHLD, SIG_DFL);
    (void)signal(SIGPIPE, SIG_IGN);
    return signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC);
}

bool supervisor_run(const char *const *dataplane, const char *const *controlplane)
{
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    struct supervisor supervisor = {.data.words = dataplane,
                                    .control.words = controlplane,
                                    .address.sun_family = AF_UNIX,
                                    .notify_fd = fd};
    struct sockaddr *address = (struct sockaddr *)&supervisor.address;
    struct pollfd fds[] = {{.fd = open_signals(), .events = POLLIN}, {.fd = fd, .events = POLLIN}};
    if (fd < 0 || fds[0].fd < 0 || prctl(PR_SET_CHILD_SUBREAPER, 1) != 0 ||
        setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int)) != 0 ||
        bind(fd, address, sizeof(sa_family_t)) != 0 || // the kernel chooses an abstract name
        getsockname(fd, address, &(socklen_t){sizeof(supervisor.address)}) != 0) {
        log_error("cannot start", LOG_STRING("why", strerror(errno)));
        return false;
    }
    supervisor.address.sun_path[0] = '@';
    start(&supervisor, &supervisor.data);
    while (has_processes(&supervisor.data) || supervisor.control.pid) {
        struct signalfd_siginfo info = {.ssi_signo = 0};
        poll(fds, 2, -1);
        int number = read(fds[0].fd, &info, sizeof(info)) > 0 ? (int)info.ssi_signo : SIGCHLD;
        if (number == SIGINT || number == SIGTERM)
            stop(&supervisor, false);
        while (reap(&supervisor))
            ;
        if ((number == SIGHUP || number == SIGUSR1 || number == SIGUSR2) && supervisor.data.pid)
            kill(supervisor.data.pid, number);
    }
    // After a crash, keepalived still has to remove its addresses. The exit of process 1 kills it.
    for (uint32_t attempts = 0; waitpid(-1, NULL, WNOHANG) >= 0 && reclaim_wait(&attempts);)
        ;
    return supervisor.is_stopping && !supervisor.has_failed;
}
