#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/reap.h"
#include "base/os/shortage.h"
#include "dataplane/bgp/kernel_priv.h"
#include "dataplane/bgp/watchdog_priv.h"

#define NO_TIMEOUT (-1)

// The child's loop. Each message is the time in milliseconds until the next one is due. SIGTERM,
// SIGINT and SIGHUP stay blocked as in the parent, so a signal to the group does not end it early.
static _Noreturn void watch(int fd, const char *interface)
{
    prctl(PR_SET_NAME, "weir-watchdog");
    dup2(fd, STDIN_FILENO);
    closefrom(STDERR_FILENO + 1);
    for (int timeout_ms = NO_TIMEOUT;;) {
        struct pollfd event = {.fd = STDIN_FILENO, .events = POLLIN};
        if (TEMP_FAILURE_RETRY(poll(&event, 1, timeout_ms)) == 0) {
            // Before the message: a blocked log may be what stalls the data plane.
            if (bgp_kernel_set_link(interface, false) == 0)
                log_error("the data plane has stalled: all addresses withdrawn",
                          LOG_INT("timeout-ms", timeout_ms));
            timeout_ms = NO_TIMEOUT;
            continue;
        }
        ssize_t size = read(STDIN_FILENO, &timeout_ms, sizeof(timeout_ms));
        if (size == 0 || (size < 0 && !shortage_back_off("run the BGP watchdog", errno)))
            _exit(EXIT_SUCCESS);
    }
}

int bgp_watchdog_start(struct bgp_watchdog *watchdog, const char *interface)
{
    int fds[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) != 0)
        return errno;
    pid_t pid = fork();
    if (pid == 0) {
        close(fds[0]);
        watch(fds[1], interface);
    }
    int error = pid < 0 ? errno : 0;
    close(fds[1]);
    if (error)
        close(fds[0]);
    else
        *watchdog = (struct bgp_watchdog){.pid = pid, .fd = fds[0]};
    return error;
}

void bgp_watchdog_stop(struct bgp_watchdog *watchdog)
{
    if (watchdog->pid == 0)
        return;
    close(watchdog->fd);
    // It may be stopped, or blocked on the log. Without root, only the end of the socket ends it.
    if (kill(watchdog->pid, SIGKILL) == 0)
        (void)reap_child(watchdog->pid);
    else
        (void)waitpid(watchdog->pid, NULL, WNOHANG);
    watchdog->pid = 0;
}

void bgp_watchdog_feed(struct bgp_watchdog *watchdog, uint64_t timeout_ns)
{
    int timeout_ms = (int)(timeout_ns / NANOSECONDS_PER_MILLISECOND);
    if (watchdog->pid == 0 ||
        send(watchdog->fd, &timeout_ms, sizeof(timeout_ms), MSG_DONTWAIT | MSG_NOSIGNAL) >= 0 ||
        shortage_report("feed the BGP watchdog", errno) || (errno != EPIPE && errno != ECONNRESET))
        return;
    log_warning("the BGP watchdog has exited: a hang will not withdraw the addresses",
                LOG_STRING("remedy", "restart weir-dataplane"));
    bgp_watchdog_stop(watchdog);
}
