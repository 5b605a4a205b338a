#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/pidfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/file.h"
#include "base/os/script.h"
#include "base/wire/ip.h"
#include "controlplane/health/probe_priv.h"

#define VARIABLES     10
#define VARIABLE_SIZE 320
#define ARGUMENTS_MAX (CONFIG_SCRIPT_ARGUMENTS_MAX + 6)

// What a program finds in its environment: nothing of our own but where programs are.
static void write_environment(const struct probe_request *request,
                              char texts[VARIABLES][VARIABLE_SIZE],
                              char *environment[VARIABLES + 1])
{
    const struct config_endpoint *at = &request->at;
    char address[IP_TEXT_SIZE];
    ip_format(&at->address, address);
    snprintf(texts[0], VARIABLE_SIZE, SCRIPT_PATH_VARIABLE);
    snprintf(texts[1], VARIABLE_SIZE, "WEIR_POOL=%s", request->pool);
    snprintf(texts[2], VARIABLE_SIZE, "WEIR_MEMBER=%s", request->member);
    snprintf(texts[3], VARIABLE_SIZE, "WEIR_ADDRESS=%s", at->path ? at->path : address);
    snprintf(texts[5], VARIABLE_SIZE, "WEIR_HOST=%s", probe_host_name(request, ""));
    snprintf(texts[4], VARIABLE_SIZE, "WEIR_PORT=%u", at->port);
    int count = 6;
    if (request->how->haproxy_arguments) {
        snprintf(texts[count++], VARIABLE_SIZE, "HAPROXY_PROXY_NAME=%s", request->pool);
        snprintf(texts[count++], VARIABLE_SIZE, "HAPROXY_SERVER_NAME=%s", request->member);
        snprintf(texts[count++], VARIABLE_SIZE, "HAPROXY_SERVER_ADDR=%s",
                 at->path ? at->path : address);
        snprintf(texts[count++], VARIABLE_SIZE, "HAPROXY_SERVER_PORT=%u", at->port);
    }
    for (int i = 0; i < count; i++)
        environment[i] = texts[i];
    environment[count] = NULL;
}

static void write_arguments(const struct config_health *how, char *address, char *port, char **out)
{
    static char unused[] = "NOT_USED"; // HAProxy's word for the address and the port of a backend
    char *const haproxy[] = {unused, unused, address, port};
    *out++ = how->script;
    if (how->haproxy_arguments)
        out = mempcpy(out, haproxy, sizeof(haproxy));
    for (uint32_t i = 0; i < how->argument_count; i++) {
        char *text = how->arguments[i];
        *out++ = strcmp(text, "{address}") == 0 ? address
                 : strcmp(text, "{port}") == 0  ? port
                                                : text;
    }
    *out = NULL;
}

static enum error probe_script_begin(struct probe *probe, const struct probe_request *request)
{
    char texts[VARIABLES][VARIABLE_SIZE], *environment[VARIABLES + 1];
    int ends[2];
    probe->process = 0;
    probe->late = false;
    probe->line_size = 0;
    if (pipe2(ends, O_CLOEXEC) != 0)
        return ERROR_SYSTEM;
    probe->output_fd = ends[0];
    fcntl(ends[0], F_SETFL, O_NONBLOCK);
    write_environment(request, texts, environment);
    char *arguments[ARGUMENTS_MAX];
    write_arguments(request->how, strchr(texts[3], '=') + 1, strchr(texts[4], '=') + 1, arguments);
    int error = script_spawn((const char *const *)arguments, environment, ends[1], &probe->process);
    close(ends[1]);
    if (error) { // the next turn tells it
        probe->process = 0;
        // Here EAGAIN means that the limit on processes is reached.
        probe->is_shortage = error == EAGAIN || probe_is_shortage(probe, error);
        snprintf(probe->line, sizeof(probe->line), "cannot run the script: %s",
                 script_explain_error(request->how->script, error));
        return ERROR_NONE;
    }
    probe->process_fd = pidfd_open(probe->process, 0);
    return probe->process_fd >= 0 && probe_watch(probe, probe->process_fd, EPOLLIN) &&
                   probe_watch(probe, ends[0], EPOLLIN)
               ? ERROR_NONE
               : ERROR_SYSTEM;
}

// Keeps the first line, and what it writes from being held up.
static void take_output(struct probe *probe)
{
    char bytes[4096];
    ssize_t size = 0;
    while (probe->output_fd >= 0 && (size = read(probe->output_fd, bytes, sizeof(bytes))) > 0) {
        for (ssize_t i = 0; i < size && probe->line_size < sizeof(probe->line) - 1; i++)
            probe->line[probe->line_size++] = bytes[i];
    }
    if (size == 0)
        fd_close(&probe->output_fd);
}

static void tell(struct probe *probe, const siginfo_t *end, uint64_t now_ns)
{
    char why[PROBE_WHY_SIZE];
    probe->line[probe->line_size] = '\0';
    probe->line[strcspn(probe->line, "\r\n")] = '\0';
    if (probe->late)
        snprintf(why, sizeof(why), "script timed out");
    else if (end->si_code != CLD_EXITED)
        snprintf(why, sizeof(why), "script killed by signal %d", end->si_status);
    else if (!probe->line[0])
        snprintf(why, sizeof(why), "script exited with status %d", end->si_status);
    else
        snprintf(why, sizeof(why), "%s", probe->line);
    bool good = !probe->late && end->si_code == CLD_EXITED && end->si_status == 0;
    probe_end(probe, good ? NULL : why, now_ns);
}

static void probe_script_turn(struct probe *probe, uint64_t now_ns)
{
    siginfo_t end = {.si_pid = 0};
    if (probe->process == 0) {
        probe_end(probe, probe->line, now_ns);
        return;
    }
    if (!probe->late && now_ns >= probe->began_ns + probe->timeout_ns) {
        probe->late = true;
        kill(-probe->process, SIGKILL);
    }
    bool ended = waitid(P_PIDFD, (id_t)probe->process_fd, &end, WEXITED | WNOHANG | WNOWAIT) == 0 &&
                 end.si_pid != 0;
    take_output(probe);
    if (ended)
        tell(probe, &end, now_ns);
}

// While its end has not been taken, nobody else has its number.
static void probe_script_clear(struct probe *probe)
{
    if (probe->process > 0) {
        kill(-probe->process, SIGKILL);
        waitpid(probe->process, NULL, WNOHANG);
    }
    fd_close(&probe->process_fd);
    fd_close(&probe->output_fd);
}

static uint64_t deadline_ns(const struct probe *probe)
{
    if (probe->late)
        return UINT64_MAX;
    return probe->process == 0 ? 0 : probe->began_ns + probe->timeout_ns;
}

const struct probe_driver probe_script_driver = {probe_script_begin, probe_script_turn, deadline_ns,
                                                 probe_script_clear};
