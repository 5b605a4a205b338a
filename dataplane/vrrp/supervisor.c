// The process `weir-vrrp`, which runs keepalived. It writes keepalived's files, reports the role,
// restarts keepalived, and takes the node out of the election if the data plane falls silent. It
// never writes to the log, which may be what blocks the data plane.
//
// SIGTERM, SIGINT and SIGHUP stay blocked as in the data plane. The end of the socket ends it.
//
// keepalived must end with the data plane and notice a hang, but survive an upgrade. The system's
// keepalived would need a second configuration and a polling script.
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/number.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/os/shortage.h"
#include "dataplane/vrrp/vrrp_priv.h"

#define PLANE_FD       STDIN_FILENO
#define POLL_MS        100
#define RESTART_NS     NANOSECONDS_PER_SECOND
#define STOP_SECONDS   5
#define FILE_MODE      0600
#define DEDUCTION_NONE INT32_MIN

// A pipe that is read line by line.
struct lines {
    int fd;
    size_t size;
    char text[VRRP_REPORT_SIZE];
};

struct supervisor {
    const char *program;
    bool trusts_plane;
    pid_t keepalived; // 0: it does not run
    uint64_t restart_ns;
    uint64_t deadline_ns; // of the next update
    int deduction;        // as in the file
    uint32_t failing_scripts;
    bool needs_reload;
    enum vrrp_role role;
    struct lines notify, output;
    int output_fd; // the end of `output` that keepalived writes to
    char conf[VRRP_UPDATE_SIZE];
};

// A full socket loses the message. The reply to the next update repeats the role.
__attribute__((format(printf, 1, 2))) static void report(const char *format, ...)
{
    char text[VRRP_REPORT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    shortage_check("run weir-vrrp",
                   (int)send(PLANE_FD, text, strlen(text), MSG_DONTWAIT | MSG_NOSIGNAL));
}

static void set_role(struct supervisor *supervisor, enum vrrp_role role)
{
    supervisor->role = role;
    report("failing %u", supervisor->failing_scripts);
    report("role %s", vrrp_role_name(role));
}

// keepalived never sees a part of a file. There is no fsync(), because a slow disk must not delay
// a failover.
static bool write_file(const char *name, const char *text)
{
    int fd = open("new", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, FILE_MODE);
    bool written = fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text) &&
                   rename("new", name) == 0;
    if (!written)
        report("log cannot write the file %s: %s", name, strerror(errno));
    fd_close(&fd);
    return written;
}

// keepalived adds the file's number to its priority. Below -253, it enters the fault state.
static void set_deduction(struct supervisor *supervisor, long wanted)
{
    char text[16];
    int deduction = (int)MIN(MAX(wanted, -VRRP_PRIORITY), VRRP_LEAVE);
    (void)snprintf(text, sizeof(text), "%d\n", -deduction);
    // A drain and an upgrade must also work on a full disk.
    if (deduction != supervisor->deduction &&
        (write_file(VRRP_PRIORITY_FILE, text) ||
         file_overwrite(VRRP_PRIORITY_FILE, span_of_string(text))))
        supervisor->deduction = deduction;
}

static _Noreturn void exec_keepalived(const struct supervisor *supervisor)
{
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    setpgid(0, 0); // Ctrl-C at a terminal is for the data plane, which hands over first
    const int input = shortage_check("start keepalived", open("/dev/null", O_RDONLY | O_CLOEXEC));
    if (dup2(input, STDIN_FILENO) < 0)
        _exit(EXIT_FAILURE); // it must not inherit the data plane's socket
    dup2(supervisor->output_fd, STDOUT_FILENO);
    dup2(supervisor->output_fd, STDERR_FILENO);
    // Its own pid files let it run beside the system's keepalived. Without an environment, it
    // cannot send notifications to systemd in the data plane's name.
    unlink("keepalived.pid");
    unlink("vrrp.pid");
    execle(supervisor->program, "keepalived", "--vrrp", "--dont-fork", "--dont-respawn",
           "--log-console", "--no-syslog", "--use-file=" VRRP_CONF_FILE, "--pid=keepalived.pid",
           "--vrrp_pid=vrrp.pid", NULL, (char *[]){NULL});
    perror(supervisor->program);
    _exit(EXIT_FAILURE);
}

// keepalived's second process outlives a killed first one for a moment. It is in the same process
// group, and becomes a child of this process.
static void reap_group(pid_t group)
{
    kill(-group, SIGTERM);
    alarm(STOP_SECONDS);
    while (waitpid(-group, NULL, 0) > 0)
        continue;
    if (errno == EINTR) {
        kill(-group, SIGKILL);
        while (waitpid(-group, NULL, 0) > 0)
            continue;
    }
    alarm(0);
}

// A line is `INSTANCE "weir" STATE PRIORITY`.
static void take_notification(struct supervisor *supervisor, const char *line)
{
    if (strstr(line, " MASTER_RX_LOWER_PRI "))
        report("yield");
    else if (strstr(line, " MASTER "))
        set_role(supervisor, VRRP_ACTIVE);
    else if (strstr(line, " BACKUP "))
        set_role(supervisor, VRRP_STANDBY);
    else if (strstr(line, " FAULT "))
        set_role(supervisor, VRRP_FAULT);
    else if (strstr(line, " STOP "))
        set_role(supervisor, VRRP_STOPPED);
}

// keepalived tells a script's state only in its log: `VRRP_Script(NAME) RESULT`.
static void take_script_result(struct supervisor *supervisor, const char *message)
{
    static const char start[] = "VRRP_Script(" VRRP_SCRIPT_NAME;
    if (strncmp(message, start, strlen(start)) != 0)
        return;
    char *result;
    uint32_t bit = 1U << (strtoul(message + strlen(start), &result, 10) % CONFIG_VRRP_TRACKS_MAX);
    if (strstr(result, ") succeeded") || strstr(result, ") considered successful"))
        supervisor->failing_scripts &= ~bit;
    else if (strstr(result, ") failed") || strstr(result, ") timed_out"))
        supervisor->failing_scripts |= bit;
}

// keepalived forgets a script that leaves its configuration.
static void forget_removed_scripts(struct supervisor *supervisor)
{
    for (uint32_t i = 0; i < CONFIG_VRRP_TRACKS_MAX; i++) {
        char block[32];
        (void)snprintf(block, sizeof(block), "vrrp_script " VRRP_SCRIPT_NAME "%u {", i);
        if (!strstr(supervisor->conf, block))
            supervisor->failing_scripts &= ~(1U << i);
    }
}

static void take_output(struct supervisor *supervisor, const char *line)
{
    static const size_t time_size = sizeof("Thu Jan  1 00:00:00 1970: ") - 1;
    bool has_time = strlen(line) > time_size && strncmp(line + time_size - 2, ": ", 2) == 0;
    const char *message = has_time ? line + time_size : line;
    take_script_result(supervisor, message);
    // Weir chooses the scripts' user and limits their paths itself.
    if (!strstr(message, "'keepalived_script' does not exist") &&
        !strstr(message, "script_security not enabled"))
        report("log %s", message);
}

static void read_lines(struct supervisor *supervisor, struct lines *lines,
                       void (*take)(struct supervisor *supervisor, const char *line))
{
    for (char byte; read(lines->fd, &byte, 1) == 1;) {
        if (byte == '\n') {
            lines->text[lines->size] = '\0';
            lines->size = 0;
            take(supervisor, lines->text);
        } else if (lines->size < sizeof(lines->text) - 1) {
            lines->text[lines->size++] = byte;
        }
    }
}

static void keep_running(struct supervisor *supervisor, uint64_t now_ns)
{
    if (supervisor->keepalived && waitpid(supervisor->keepalived, NULL, WNOHANG) != 0) {
        set_role(supervisor, VRRP_STOPPED);
        reap_group(supervisor->keepalived);
        read_lines(supervisor, &supervisor->notify, take_notification);
        set_role(supervisor, VRRP_STOPPED);
        supervisor->keepalived = 0;
        supervisor->failing_scripts = 0;
    }
    if (!supervisor->keepalived && supervisor->conf[0] && now_ns >= supervisor->restart_ns) {
        pid_t pid = fork();
        if (pid == 0)
            exec_keepalived(supervisor);
        if (pid < 0)
            report("log cannot fork: %s", strerror(errno));
        else
            setpgid(pid, pid);
        supervisor->keepalived = MAX(pid, 0);
        supervisor->restart_ns = now_ns + RESTART_NS;
    }
    // SIGHUP would end a keepalived that is still starting.
    bool is_up = supervisor->role != VRRP_STARTING && supervisor->role != VRRP_STOPPED;
    if (supervisor->needs_reload && supervisor->keepalived && is_up) {
        kill(supervisor->keepalived, SIGHUP);
        supervisor->needs_reload = false;
    }
}

// Returns `text`, which is empty if the file cannot be read.
static const char *read_trusted(char text[static VRRP_UPDATE_SIZE])
{
    int fd = open(VRRP_TRUSTED_FILE, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? 0 : read(fd, text, VRRP_UPDATE_SIZE - 1);
    text[size > 0 ? size : 0] = '\0';
    fd_close(&fd);
    return text;
}

// Returns false once every data plane has closed the socket.
static bool take_updates(struct supervisor *supervisor, uint64_t now_ns)
{
    static char text[VRRP_UPDATE_SIZE];
    ssize_t size;
    while ((size = recv(PLANE_FD, text, sizeof(text) - 1, MSG_DONTWAIT)) > 0) {
        text[size] = '\0';
        char *rest;
        supervisor->deadline_ns = now_ns + strtoull(text, &rest, 10) * NANOSECONDS_PER_MILLISECOND;
        set_deduction(supervisor, strtol(rest, &rest, 10));
        const char *conf =
            supervisor->trusts_plane ? rest + strspn(rest, "\n") : read_trusted(text);
        if (conf[0] && strcmp(conf, supervisor->conf) != 0 && write_file(VRRP_CONF_FILE, conf)) {
            memcpy(supervisor->conf, conf, strlen(conf) + 1);
            supervisor->needs_reload = supervisor->keepalived != 0;
            forget_removed_scripts(supervisor);
        }
        set_role(supervisor, supervisor->role);
    }
    return size < 0 && (errno == EAGAIN || shortage_back_off("run weir-vrrp", errno));
}

// The lock waits for the keepalived of a data plane that has just ended.
static bool open_files(struct supervisor *supervisor)
{
    int ends[2], lock = open(".", O_RDONLY | O_CLOEXEC);
    if (lock < 0 || flock(lock, LOCK_EX) != 0 || pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0)
        return false;
    supervisor->output.fd = ends[0];
    supervisor->output_fd = ends[1];
    if ((unlink(VRRP_NOTIFY_FILE) != 0 && errno != ENOENT) ||
        mkfifo(VRRP_NOTIFY_FILE, FILE_MODE) != 0)
        return false;
    supervisor->notify.fd = open(VRRP_NOTIFY_FILE, O_RDWR | O_NONBLOCK | O_CLOEXEC);
    return supervisor->notify.fd >= 0;
}

static void interrupt(int number)
{
}

_Noreturn void vrrp_supervise(int fd, int directory_fd, const char *program, bool trusts_plane)
{
    static struct supervisor supervisor;
    supervisor.trusts_plane = trusts_plane;
    supervisor.program = program;
    supervisor.deduction = DEDUCTION_NONE;
    prctl(PR_SET_NAME, "weir-vrrp");
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = interrupt}, NULL);
    dup2(fd, PLANE_FD);
    bool has_directory = fchdir(directory_fd) == 0;
    closefrom(STDERR_FILENO + 1);
    while (!has_directory || !open_files(&supervisor)) {
        const int error = errno;
        closefrom(STDERR_FILENO + 1);
        if (!has_directory || !shortage_report("start weir-vrrp", error) ||
            poll(&(struct pollfd){.fd = PLANE_FD}, 1, POLL_MS) > 0) {
            report("log cannot create its files: %s", strerror(error));
            _exit(EXIT_FAILURE);
        }
    }
    for (uint64_t now_ns; take_updates(&supervisor, now_ns = clock_monotonic_ns());) {
        if (supervisor.conf[0] && now_ns >= supervisor.deadline_ns)
            set_deduction(&supervisor, VRRP_LEAVE);
        keep_running(&supervisor, now_ns);
        struct pollfd events[] = {{.fd = PLANE_FD, .events = POLLIN},
                                  {.fd = supervisor.notify.fd, .events = POLLIN},
                                  {.fd = supervisor.output.fd, .events = POLLIN}};
        poll(events, COUNT_OF(events), POLL_MS);
        read_lines(&supervisor, &supervisor.notify, take_notification);
        read_lines(&supervisor, &supervisor.output, take_output);
    }
    if (supervisor.keepalived)
        reap_group(supervisor.keepalived);
    _exit(EXIT_SUCCESS);
}
