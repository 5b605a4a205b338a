#include "controlplane/cli/commands/log/task.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/number.h"
#include "controlplane/cli/commands/log/task_guard.h"

#define KEY_BYTES_MAX 4096
#define PREFIX        "WEIR_RECORD_"

struct variables {
    char topic[288], partition[48], offset[48], attempt[48], key[32 + KEY_BYTES_MAX];
};

void task_runner_init(struct task_runner *runner, const char *const *program)
{
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
    *runner = (struct task_runner){.program = program};
    sigemptyset(&runner->signals);
    sigaddset(&runner->signals, SIGCHLD);
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        struct sigaction action;
        // A blocked signal is delivered even if it is ignored, which would defeat nohup.
        if (sigaction(numbers[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaddset(&runner->signals, numbers[i]);
    }
    sigprocmask(SIG_BLOCK, &runner->signals, NULL);
    signal(SIGCHLD, SIG_DFL); // an inherited SIG_IGN would discard the exit status
}

bool task_runner_is_stopping(struct task_runner *runner)
{
    const struct timespec no_wait = {.tv_sec = 0};
    int number;
    while ((number = sigtimedwait(&runner->signals, NULL, &no_wait)) > 0)
        runner->stop_requests += number != SIGCHLD;
    return runner->stop_requests > 0;
}

// Returns the command's environment, or NULL. The caller frees the array but not its strings.
static char **make_environment(const rd_kafka_message_t *record, uint64_t attempt,
                               struct variables *own)
{
    size_t inherited = 0, count = 0;
    while (environ[inherited])
        inherited++;
    char **all = calloc(inherited + 6, sizeof(*all));
    if (!all)
        return NULL;
    for (size_t i = 0; i < inherited; i++)
        if (strncmp(environ[i], PREFIX, strlen(PREFIX)) != 0)
            all[count++] = environ[i];
#define SET(field, ...) (snprintf(own->field, sizeof(own->field), __VA_ARGS__), own->field)
    all[count++] = SET(topic, PREFIX "TOPIC=%s", rd_kafka_topic_name(record->rkt));
    all[count++] = SET(partition, PREFIX "PARTITION=%" PRId32, record->partition);
    all[count++] = SET(offset, PREFIX "OFFSET=%" PRId64, record->offset);
    all[count++] = SET(attempt, PREFIX "ATTEMPT=%" PRIu64, attempt);
    if (record->key && record->key_len <= KEY_BYTES_MAX && !memchr(record->key, 0, record->key_len))
        all[count] = SET(key, PREFIX "KEY=%.*s", (int)record->key_len, (const char *)record->key);
#undef SET
    return all;
}

// Returns a file that holds the value, or -1. Unlike a pipe, it never blocks the worker.
static int open_value(const rd_kafka_message_t *record)
{
    int fd = memfd_create("record", MFD_CLOEXEC);
    for (size_t done = 0; fd >= 0 && done < record->len;) {
        ssize_t written =
            pwrite(fd, (const char *)record->payload + done, record->len - done, (off_t)done);
        if (written < 0) {
            close(fd);
            return -1;
        }
        done += (size_t)written;
    }
    return fd;
}

// Searches PATH as execvp() does. That function would give a file of an unknown format to the
// shell, and then every task would fail instead of the worker. Returns NULL with errno.
static const char *find_program(const char *name, char *path)
{
    if (strchr(name, '/'))
        return name;
    const char *directory = getenv("PATH");
    for (directory = directory ? directory : "/bin:/usr/bin";; directory++) {
        struct stat file;
        int size = (int)strcspn(directory, ":");
        if (snprintf(path, PATH_MAX, "%.*s%s%s", size, directory, size ? "/" : "", name) <
                PATH_MAX &&
            stat(path, &file) == 0 && S_ISREG(file.st_mode) && access(path, X_OK) == 0)
            return path;
        directory += size;
        if (!*directory)
            break;
    }
    errno = ENOENT;
    return NULL;
}

static void await_guard(struct task_runner *runner, pid_t guard, const struct task_outcome *outcome)
{
    int status = 0;
    while (waitpid(guard, &status, WNOHANG) == 0) {
        int number = sigwaitinfo(&runner->signals, NULL);
        if (number < 0 || number == SIGCHLD)
            continue;
        if (++runner->stop_requests == 1)
            fputs("weirctl: stopping after the running command; signal again to terminate it\n",
                  stderr);
        else
            kill(guard, runner->stop_requests == 2 ? TASK_GUARD_TERMINATE : TASK_GUARD_KILL);
    }
    if (!WIFSIGNALED(status))
        return;
    // The guard is the command's parent, so whoever has killed it meant the worker.
    if (outcome->command > 0)
        kill(-outcome->command, SIGKILL);
    fprintf(stderr,
            "weirctl: weir-task, the command's parent, was killed by signal %d; the worker and the "
            "command end too, and the record stays in the queue\n",
            WTERMSIG(status));
    raise(SIGKILL);
}

// Returns an errno if the command could not be started.
static int run_guarded(struct task_runner *runner, const struct task_command *command, int *status)
{
    struct task_outcome *outcome =
        mmap(NULL, sizeof(*outcome), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (outcome == MAP_FAILED)
        return errno;
    pid_t guard = task_guard_start(command, outcome);
    if (guard < 0)
        outcome->error = errno;
    else
        await_guard(runner, guard, outcome);
    int error = outcome->error;
    *status = outcome->has_ended ? outcome->status : W_EXITCODE(0, SIGKILL); // the third signal
    munmap(outcome, sizeof(*outcome));
    return error;
}

enum cli_exit task_run(struct task_runner *runner, const rd_kafka_message_t *record,
                       uint64_t attempt, char *failure)
{
    struct variables variables;
    char path[PATH_MAX];
    int status = 0;
    char **environment = make_environment(record, attempt, &variables);
    struct task_command command = {.arguments = (char *const *)(uintptr_t)runner->program,
                                   .environment = environment};
    command.path = environment ? find_program(runner->program[0], path) : NULL;
    command.input = command.path ? open_value(record) : -1;
    int error = command.input < 0 ? errno : run_guarded(runner, &command, &status);
    free((void *)environment);
    if (command.input >= 0)
        close(command.input);
    if (command.input < 0 || error)
        return CLI_FAIL(CLI_LOCAL, "cannot run %s: %s\n", runner->program[0], strerror(error));
    *failure = '\0';
    if (WIFSIGNALED(status))
        snprintf(failure, TASK_FAILURE_SIZE, "killed by signal %d", WTERMSIG(status));
    else if (WEXITSTATUS(status) != 0)
        snprintf(failure, TASK_FAILURE_SIZE, "exit status %d", WEXITSTATUS(status));
    return CLI_OK;
}
