#include "controlplane/cli/task.h"

#include <errno.h>
#include <inttypes.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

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
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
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

// The command gets its own process group, so that Ctrl-C reaches only the worker. Returns an errno.
static int spawn(const char *const *program, char **environment, int input, pid_t *child)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none, restored;
    sigemptyset(&none);
    sigemptyset(&restored);
    sigaddset(&restored, SIGPIPE); // librdkafka may ignore it
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
    posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK |
                                              POSIX_SPAWN_SETSIGDEF);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &restored);
    int error = posix_spawnp(child, program[0], &actions, &attributes,
                             (char *const *)(uintptr_t)program, environment);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&actions);
    return error;
}

static int await_exit(struct task_runner *runner, pid_t child)
{
    int status = 0;
    while (waitpid(child, &status, WNOHANG) == 0) {
        int number = sigwaitinfo(&runner->signals, NULL);
        if (number < 0 || number == SIGCHLD)
            continue;
        if (++runner->stop_requests == 1)
            fputs("weirctl: stopping after the running command; signal again to terminate it\n",
                  stderr);
        else
            kill(-child, runner->stop_requests == 2 ? SIGTERM : SIGKILL);
    }
    return status;
}

enum cli_exit task_run(struct task_runner *runner, const rd_kafka_message_t *record,
                       uint64_t attempt, char *failure)
{
    struct variables variables;
    pid_t child = 0;
    char **environment = make_environment(record, attempt, &variables);
    int input = environment ? open_value(record) : -1;
    int error = input < 0 ? errno : spawn(runner->program, environment, input, &child);
    free((void *)environment);
    if (input >= 0)
        close(input);
    if (child == 0 || error) {
        fprintf(stderr, "weirctl: cannot run %s: %s\n", runner->program[0], strerror(error));
        return CLI_LOCAL;
    }
    int status = await_exit(runner, child);
    *failure = '\0';
    if (WIFSIGNALED(status))
        snprintf(failure, TASK_FAILURE_SIZE, "killed by signal %d", WTERMSIG(status));
    else if (WEXITSTATUS(status) != 0)
        snprintf(failure, TASK_FAILURE_SIZE, "exit status %d", WEXITSTATUS(status));
    return CLI_OK;
}
