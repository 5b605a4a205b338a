// Commands that look for damage: CLI_DAMAGED where they find some.
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/ipc/json_get.h"
#include "controlplane/cli/client/program.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"

#define LOOK_NS   100000000
#define PROGRAM   "weir-dataplane"
#define NOT_FOUND 127 // exit status, as of a shell

static enum error print_rots(const json_t *result, bool of_topics, FILE *out, FILE *notes)
{
    static const struct view view = {
        .rows = "rots",
        .columns =
            {
                {"TOPIC", "topic", VIEW_TEXT, NULL},
                {"PARTITION", "partition", VIEW_COUNT, NULL},
                {"FIRST-LOST", "first_offset", VIEW_COUNT, NULL},
                {"NEXT-INTACT", "next_offset", VIEW_COUNT, NULL},
                {"CORRUPT", "bytes", VIEW_BYTES, NULL},
            },
    };
    struct view narrow = view;
    if (!of_topics)
        view_remove_column(&narrow, "TOPIC");
    enum error error = view_print(&narrow, result, true, out, notes);
    json_int_t count = get_integer(result, "rot_count");
    json_int_t listed = (json_int_t)json_array_size(json_object_get(result, "rots"));
    if (!error && count > listed)
        fprintf(notes, "%" JSON_INTEGER_FORMAT " more corrupt ranges are not listed\n",
                count - listed);
    return error;
}

static enum error view_verification(const json_t *result, bool all, FILE *out, FILE *notes)
{
    char bytes[TABLE_BYTES_SIZE];
    const json_t *checked = json_object_get(result, "checked_bytes");
    if (!json_is_integer(checked))
        return ERROR_INVALID;
    table_bytes((uint64_t)json_integer_value(checked), bytes);
    if (json_array_size(json_object_get(result, "rots")) == 0) {
        fprintf(out, "verified %s on disk: no corruption found\n", bytes);
        return ERROR_NONE;
    }
    fprintf(notes, "verified %s on disk: records are lost\n", bytes);
    return print_rots(result, false, out, notes);
}

static enum error view_health(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view_column lines[] = {
        {"log", "path", VIEW_TEXT, NULL},
        {"damaged", "damaged", VIEW_YES_NO, NULL},
        {"size", "size_bytes", VIEW_BYTES, NULL},
        {"free", "free_bytes", VIEW_BYTES, NULL},
        {"valid superblocks (of 2)", "superblocks", VIEW_COUNT, NULL},
        {"valid snapshots (of 2)", "snapshots", VIEW_COUNT, NULL},
        {"torn writes in journal", "unfinished_bytes", VIEW_BYTES, NULL},
        {"corrupt in journal", "journal_rotten_bytes", VIEW_BYTES, NULL},
        {"batches to recover", "recovered_batches", VIEW_COUNT, NULL},
    };
    static const struct view partitions = {
        .rows = "partitions",
        .none = "the log has no topics",
        .columns =
            {
                {"TOPIC", "topic", VIEW_TEXT, NULL},
                {"PARTITION", "partition", VIEW_COUNT, NULL},
                {"FIRST-OFFSET", "first_offset", VIEW_COUNT, NULL},
                {"NEXT-OFFSET", "next_offset", VIEW_COUNT, NULL},
                {"SIZE", "bytes", VIEW_BYTES, NULL},
                {"DURABILITY", "durability", VIEW_TEXT, NULL},
                {"CORRUPT", "rotten_bytes", VIEW_BYTES, NULL},
            },
    };
    enum error error = view_print_lines(lines, COUNT_OF(lines), result, out);
    if (!error)
        error = view_print_below(&partitions, result, all, out, notes);
    if (error || json_array_size(json_object_get(result, "rots")) == 0)
        return error;
    fputc('\n', out);
    return print_rots(result, true, out, notes);
}

// Takes the answer, and ends with what it says.
static enum cli_exit print(const struct options *options, const char *method, json_t *answer,
                           view_function *view, bool damaged)
{
    enum cli_exit result = damaged ? CLI_DAMAGED : CLI_OK;
    if (options_given(options, &option_json))
        request_print_json(answer, stdout);
    else if (view(answer, false, stdout, stderr) != ERROR_NONE)
        result = request_not_understood(method);
    json_decref(answer);
    return result;
}

static enum cli_exit check_topic(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    json_t *arguments = json_pack("{s:s}", "name", invocation->arguments[0]);
    if (!arguments)
        return request_not_utf8();
    struct ipc_client *client;
    enum cli_exit result = request_open(options, &client);
    if (result != CLI_OK) {
        json_decref(arguments);
        return result;
    }
    json_t *answer;
    result = request_call(client, "verify.start", arguments, &answer, NULL);
    while (result == CLI_OK && json_is_false(json_object_get(answer, "done"))) {
        json_decref(answer);
        nanosleep(&(struct timespec){.tv_nsec = LOOK_NS}, NULL);
        result = request_call(client, "verify.read", NULL, &answer, NULL);
    }
    ipc_client_close(client);
    if (result != CLI_OK)
        return result;
    bool damaged = get_integer(answer, "rot_count") > 0;
    return print(options, "verify.read", answer, invocation->view, damaged);
}

// Runs it, and reads what it says. NULL: nothing that is understood.
static json_t *ask_program(const char *log, int *status)
{
    char program[PATH_MAX], check[] = "--check-log";
    char *arguments[] = {program, check, (char *)(uintptr_t)log, NULL};
    posix_spawn_file_actions_t actions;
    json_t *answer = NULL;
    pid_t child;
    int ends[2];
    *status = NOT_FOUND << 8;
    program_find_dataplane(program);
    if (pipe2(ends, O_CLOEXEC) < 0)
        return NULL;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
    int failed = posix_spawnp(&child, program, &actions, NULL, arguments, environ);
    posix_spawn_file_actions_destroy(&actions);
    close(ends[1]);
    if (!failed) {
        answer = json_loadfd(ends[0], 0, NULL);
        while (waitpid(child, status, 0) < 0 && errno == EINTR)
            ;
    }
    close(ends[0]);
    return answer;
}

static enum cli_exit check_log(const struct invocation *invocation)
{
    int status;
    json_t *answer = ask_program(invocation->arguments[0], &status);
    if (answer && status == 0)
        return print(invocation->options, "--check-log", answer, invocation->view,
                     get_flag(answer, "damaged"));
    json_decref(answer);
    if (!WIFEXITED(status))
        fprintf(stderr, "weirctl: " PROGRAM " was killed by signal %d\n", WTERMSIG(status));
    else if (WEXITSTATUS(status) == NOT_FOUND)
        fputs("weirctl: this command needs " PROGRAM
              ", which is neither next to weirctl nor in $PATH\n  install it, or add its directory "
              "to $PATH\n",
              stderr);
    return CLI_LOCAL; // it has said why
}

const struct command check_commands[] = {
    {
        .words = {"topic", "verify"},
        .arguments = {ARGUMENT_NAME},
        .names = {"show.topics", "topics", NULL},
        .usage = "NAME",
        .help = "read a whole topic from disk and report corruption",
        .example = "weirctl topic verify orders",
        .options = {&option_json},
        .view = view_verification,
        .run = check_topic,
    },
    {
        .words = {"log", "check"},
        .arguments = {ARGUMENT_PATH},
        .usage = "PATH",
        .help = "check a log device or file that no data plane has open",
        .example = "weirctl log check /var/lib/weir/log",
        .options = {&option_json},
        .target = TARGET_FILES,
        .view = view_health,
        .run = check_log,
    },
    {.words = {NULL}},
};
