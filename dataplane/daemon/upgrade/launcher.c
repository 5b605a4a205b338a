#include "dataplane/daemon/upgrade/launcher.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/pidfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/os/host.h"
#include "base/os/monitor_client.h"
#include "base/os/privilege.h"

#define PASSED_MAX    (1U << 20) // 256 listeners with HTTP/3 and 256 workers have 2^17 sockets
#define VARIABLES_MAX 4

static struct passed_fd {
    int fd;
    bool is_owned;
} *passed; // owned
static uint32_t passed_count;
static pid_t child; // 0: there is none

const char *launcher_program(void)
{
    const char *inherited = getenv(LAUNCHER_PROGRAM);
    // Unlike /proc/self/exe, it has not followed symbolic links.
    return inherited ? inherited
                     : (const char *)getauxval(AT_EXECFN); // NOLINT(performance-no-int-to-ptr)
}

static void close_passed(void)
{
    for (; passed_count > 0; passed_count--) {
        if (passed[passed_count - 1].is_owned)
            close(passed[passed_count - 1].fd);
    }
    free(passed);
    passed = NULL;
}

static int add_passed(uint32_t position, int fd, bool copies)
{
    if (monitor_is_attached())
        return monitor_call(MONITOR_UPGRADE_PASS, position, span_of(NULL, 0), fd, NULL);
    if (position == 0) {
        close_passed();
        passed = memory_need(PASSED_MAX * sizeof(*passed));
    }
    if (position != passed_count || position >= PASSED_MAX)
        return EINVAL;
    passed[position] = (struct passed_fd){
        copies ? fcntl(fd, F_DUPFD_CLOEXEC, LAUNCHER_FIRST_FD + (int)position) : fd, copies};
    if (passed[position].fd < 0)
        return errno;
    passed_count++;
    return 0;
}

int launcher_pass(uint32_t position, int fd)
{
    return add_passed(position, fd, true);
}

int launcher_lend(uint32_t position, int fd)
{
    return add_passed(position, fd, false);
}

// The child moves the descriptors to their numbers in order. One that an earlier move would
// overwrite goes to a spare number first. The child has its own table, so a client's number will
// do.
static int add_moves(posix_spawn_file_actions_t *actions)
{
    const int count = (int)passed_count, end = LAUNCHER_FIRST_FD + (2 * count);
    bool *is_source = calloc((size_t)end, sizeof(*is_source));
    int *sources = calloc((size_t)end, sizeof(*sources));
    int error = is_source && sources ? 0 : ENOMEM;
    for (int i = 0; !error && i < count; i++) {
        sources[i] = passed[i].fd;
        if (sources[i] < end)
            is_source[sources[i]] = true;
    }
    for (int i = 0, spare = LAUNCHER_FIRST_FD + count; !error && i < count; i++) {
        if (sources[i] >= LAUNCHER_FIRST_FD + i)
            continue;
        while (is_source[spare])
            spare++;
        error = posix_spawn_file_actions_adddup2(actions, sources[i], spare);
        sources[i] = spare++;
    }
    for (int i = 0; !error && i < count; i++)
        error = posix_spawn_file_actions_adddup2(actions, sources[i], LAUNCHER_FIRST_FD + i);
    free(is_source);
    free(sources);
    return error == EBADF ? EMFILE : error; // a number is above the limit
}

// Passes the text as the last descriptor, and writes the variable that names it.
static int pass_config(struct span text, char *variable, size_t size)
{
    (void)snprintf(variable, size, LAUNCHER_CONFIG "=/proc/self/fd/%u",
                   LAUNCHER_FIRST_FD + passed_count);
    int fd = memfd_create("weir-config", MFD_CLOEXEC);
    if (fd < 0)
        return errno;
    bool is_written = write(fd, text.data, text.size) == (ssize_t)text.size;
    int error = is_written ? launcher_pass(passed_count, fd) : ENOMEM;
    close(fd);
    return error;
}

// DPDK opens devices and huge pages without O_CLOEXEC, so all other descriptors are closed.
static int spawn(const char *program, char **argv, char *const *variables, size_t variable_count)
{
    size_t count = 0;
    while (environ[count])
        count++;
    char **environment = (char **)memory_need((variable_count + count + 1) * sizeof(char *));
    memcpy((void *)environment, (const void *)variables, variable_count * sizeof(char *));
    memcpy((void *)(environment + variable_count), (void *)environ, (count + 1) * sizeof(char *));
    posix_spawn_file_actions_t actions;
    int error = posix_spawn_file_actions_init(&actions);
    if (!error)
        error = add_moves(&actions);
    if (!error)
        error = posix_spawn_file_actions_addclosefrom_np(&actions,
                                                         LAUNCHER_FIRST_FD + (int)passed_count);
    if (!error)
        error = posix_spawn(&child, program, &actions, NULL, argv, environment);
    child = error ? 0 : child;
    posix_spawn_file_actions_destroy(&actions);
    free((void *)environment);
    return error;
}

int launcher_start(const struct launch *launch)
{
    if (monitor_is_attached())
        return monitor_request(MONITOR_UPGRADE_START, launch->is_rollback, NULL);
    char texts[VARIABLES_MAX][PATH_MAX + sizeof(LAUNCHER_PROGRAM)];
    char *variables[VARIABLES_MAX] = {texts[0], texts[1], texts[2], texts[3]};
    const size_t size = sizeof(texts[0]);
    size_t count = 0;
    int error = child != 0 || passed_count < 2 ? EINVAL : 0;
    (void)snprintf(texts[count++], size, LAUNCHER_STATE "=%d", LAUNCHER_FIRST_FD + 1);
    if (launch->user)
        (void)snprintf(texts[count++], size, LAUNCHER_USER "=%u:%u", launch->user->uid,
                       launch->user->gid);
    if (!error && launch->is_rollback)
        error = pass_config(launch->running_text, texts[count++], size);
    if (launch->is_rollback && !getenv(LAUNCHER_PROGRAM))
        (void)snprintf(texts[count++], size, LAUNCHER_PROGRAM "=%s", launcher_program());
    if (!error)
        error = spawn(launch->is_rollback ? "/proc/self/exe" : launcher_program(), launch->argv,
                      variables, count);
    close_passed();
    return error;
}

int launcher_poll(int *status)
{
    if (monitor_is_attached()) {
        struct monitor_reply reply;
        monitor_request(MONITOR_UPGRADE_POLL, 0, &reply);
        *status = reply.value;
        return reply.error;
    }
    if (child == 0)
        return ECHILD;
    if (waitpid(child, status, WNOHANG) == 0)
        return EAGAIN;
    child = 0;
    return 0;
}

// The process ID comes from an unprivileged process, so it counts only if it is the child's child.
static void signal_successor(pid_t successor, int number)
{
    char parent[16];
    int fd = child != 0 && successor > 0 ? pidfd_open(successor, 0) : -1;
    if (fd < 0)
        return;
    if (host_read_field("", "PPid:", parent, sizeof(parent), "/proc/%d/status", successor) &&
        strtol(parent, NULL, 10) == child)
        pidfd_send_signal(fd, number, NULL, 0);
    close(fd);
}

void launcher_kill(pid_t successor)
{
    if (monitor_is_attached())
        monitor_request(MONITOR_UPGRADE_KILL, (uint32_t)successor, NULL);
    else if (successor != 0)
        signal_successor(successor, SIGKILL);
    else if (child != 0)
        kill(child, SIGKILL);
}

void launcher_reload(pid_t successor)
{
    if (monitor_is_attached())
        monitor_request(MONITOR_UPGRADE_RELOAD, (uint32_t)successor, NULL);
    else
        signal_successor(successor, SIGHUP);
}

void launcher_release(void)
{
    if (monitor_is_attached()) {
        monitor_request(MONITOR_UPGRADE_RELEASE, 0, NULL);
    } else if (child != 0) {
        kill(child, SIGKILL);
        TEMP_FAILURE_RETRY(waitpid(child, NULL, 0));
        child = 0;
    }
}
