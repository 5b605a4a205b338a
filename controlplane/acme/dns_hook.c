// Runs `acme.dns-hook` for the TXT record of a DNS-01 challenge (RFC 8555 section 8.4).
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/ipc/ipc.h"
#include "base/ipc/json_get.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/script.h"
#include "controlplane/acme/job_priv.h"

#define TIMEOUT_NS  (300 * NANOSECONDS_PER_SECOND)
#define CLEANUP_NS  (5 * NANOSECONDS_PER_SECOND) // for all cleanups of a cancelled job
#define POLL_MS     20
#define OUTPUT_SIZE 512U

// Appends what has arrived to `output`. The end is kept, because errors come last.
static void read_output(int fd, char output[static OUTPUT_SIZE])
{
    char bytes[OUTPUT_SIZE + 65536];
    size_t size = strlen(output);
    memcpy(bytes, output, size + 1);
    ssize_t count = read(fd, bytes + size, sizeof(bytes) - size);
    size += count > 0 ? (size_t)count : 0;
    size_t kept = MIN(size, OUTPUT_SIZE - 1);
    for (size_t i = 0; i < kept; i++) {
        output[i] = bytes[size - kept + i];
        if ((unsigned char)output[i] < ' ')
            output[i] = ' ';
    }
    output[kept] = '\0';
}

// Returns how the process has failed, or NULL. The caller owns the text.
static json_t *await_exit(struct acme_job *job, pid_t process, int fd, uint64_t grace_ns)
{
    char output[OUTPUT_SIZE] = "";
    uint64_t deadline_ns = clock_monotonic_ns() + TIMEOUT_NS;
    int status = -1;
    while (waitpid(process, &status, WNOHANG) == 0) {
        uint64_t now_ns = clock_monotonic_ns();
        if (now_ns >= deadline_ns ||
            (job->cancelled_ns && now_ns >= job->cancelled_ns + grace_ns)) {
            kill(-process, SIGKILL);
            waitpid(process, NULL, 0);
            return json_string("timed out");
        }
        read_output(fd, output);
        poll(NULL, 0, POLL_MS);
    }
    if (status == 0)
        return NULL;
    read_output(fd, output);
    const char *text = json_string_value(acme_keep(job, ipc_text(output)));
    return WIFEXITED(status) ? json_sprintf("exit status %d: %s", WEXITSTATUS(status), text)
                             : json_sprintf("killed by signal %d: %s", WTERMSIG(status), text);
}

static json_t *run_program(struct acme_job *job, const char *const *arguments, uint64_t grace_ns)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return json_string(strerror(errno));
    fcntl(ends[0], F_SETFL, O_NONBLOCK);
    char *const environment[] = {(char[]){SCRIPT_PATH_VARIABLE}, NULL};
    pid_t process;
    int error = script_spawn(arguments, environment, ends[1], &process);
    close(ends[1]);
    json_t *fault = error ? json_string(script_explain_error(arguments[0], error))
                          : await_exit(job, process, ends[0], grace_ns);
    close(ends[0]);
    return fault;
}

bool acme_run_hook(struct acme_job *job, const char *action, const json_t *challenge)
{
    bool is_cleanup = strcmp(action, "cleanup") == 0;
    const char *record = json_string_value(
        acme_keep(job, json_sprintf("_acme-challenge.%s.", get_text(challenge, "domain"))));
    const json_t *value = acme_keep(job, acme_digest(get_text(challenge, "authorization")));
    const char *const arguments[] = {get_text_or(job->settings, "dns_hook", ""), action, record,
                                     json_string_value(value), NULL};
    const char *fault =
        json_string_value(acme_keep(job, run_program(job, arguments, is_cleanup ? CLEANUP_NS : 0)));
    if (fault && is_cleanup)
        log_warning("acme.dns-hook did not remove a record", LOG_STRING("record", record),
                    LOG_STRING("why", fault));
    else if (fault)
        acme_fail(job, "%s did not add %s: %s", arguments[0], record, fault);
    return !fault;
}
