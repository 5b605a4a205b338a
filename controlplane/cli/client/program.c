#include "controlplane/cli/client/program.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/bytes/text.h"
#include "base/ipc/ipc.h"
#include "base/os/file.h"
#include "controlplane/cli/client/local_node.h"

#define DATAPLANE "weir-dataplane"
// Where this program is in a build directory.
#define BUILT_WEIRCTL "/controlplane/cli/weirctl"
#define SUFFIX_SIZE   64

char *program_capture(const char *const *words, int fd, int *status)
{
    int ends[2];
    *status = -1;
    if (pipe2(ends, O_CLOEXEC) < 0)
        return NULL;
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[1], fd);
    posix_spawn_file_actions_addopen(&actions, fd == STDOUT_FILENO ? STDERR_FILENO : STDOUT_FILENO,
                                     "/dev/null", O_WRONLY, 0);
    pid_t child;
    int failed = posix_spawnp(&child, words[0], &actions, NULL, (char *const *)words, environ);
    posix_spawn_file_actions_destroy(&actions);
    close(ends[1]);
    FILE *output = fdopen(ends[0], "r");
    size_t size;
    char *text = output ? file_read_stream(output, &size) : NULL;
    if (output)
        fclose(output);
    else
        close(ends[0]);
    while (!failed && waitpid(child, status, 0) < 0 && errno == EINTR)
        ;
    return text;
}

int program_lend(struct span text, char path[static PROGRAM_FD_PATH_SIZE])
{
    int fd = memfd_create("weirctl", 0);
    if (fd >= 0 && text.size > 0 && write(fd, text.data, text.size) != (ssize_t)text.size) {
        close(fd);
        fd = -1;
    }
    snprintf(path, PROGRAM_FD_PATH_SIZE, "/dev/fd/%d", fd);
    return fd;
}

static void find_daemon(const char *plane, char path[static PATH_MAX])
{
    ssize_t size = readlink("/proc/self/exe", path, PATH_MAX - SUFFIX_SIZE);
    path[size > 0 ? size : 0] = '\0';
    char *built = strstr(path, BUILT_WEIRCTL);
    char *slash = strrchr(path, '/');
    if (built)
        (void)snprintf(built, SUFFIX_SIZE, "/%s/daemon/weir-%s", plane, plane);
    else if (slash)
        (void)snprintf(slash, SUFFIX_SIZE, "/weir-%s", plane);
    if (access(path, X_OK) != 0)
        (void)snprintf(path, PATH_MAX, "weir-%s", plane);
}

void program_find_dataplane(char path[static PATH_MAX])
{
    find_daemon("dataplane", path);
}

void program_find_controlplane(char path[static PATH_MAX])
{
    find_daemon("controlplane", path);
}

// The data plane may run as root, and read what this user cannot.
static const char *severity_of(const char *line, bool has_failed)
{
    if (geteuid() != 0 && strstr(line, strerror(EACCES)))
        return "unchecked";
    return has_failed ? "error" : "warning";
}

// Each problem is one line, and its remedy is the next one, indented. Changes `output`.
static json_t *parse_problems(char *output, const char *path, const char *name, bool has_failed)
{
    json_t *problems = json_array();
    json_t *problem = NULL;
    for (char *line = NULL; (line = strsep(&output, "\n"));) {
        if (problem && strncmp(line, "  ", 2) == 0) {
            json_object_set_new(problem, "remedy", ipc_text(line + 2));
        } else if (line[0] == '/' || string_starts_with(line, path)) { // the others are log lines
            bool is_main = string_starts_with(line, path);
            char *renamed = NULL;
            if (asprintf(&renamed, "%s%s", is_main ? name : "",
                         is_main ? line + strlen(path) : line) < 0)
                break;
            problem = json_pack("{s:s, s:o, s:s}", "severity", severity_of(line, has_failed),
                                "line", ipc_text(renamed), "remedy", "");
            json_array_append_new(problems, problem);
            free(renamed);
        }
    }
    return problems;
}

json_t *program_check_config(const char *path, const char *name, const char *node)
{
    char program[PATH_MAX];
    int status = 0;
    program_find_dataplane(program);
    local_node_adopt_secrets(local_node_find());
    char *output = program_capture((const char *const[]){program, "--check", "--config", path,
                                                         node ? "--name" : NULL, node, NULL},
                                   STDERR_FILENO, &status);
    json_t *problems = status == -1 ? NULL : parse_problems(output, path, name, status != 0);
    free(output);
    if (problems && status != 0 && json_array_size(problems) == 0)
        json_array_append_new(problems, json_pack("{s:s, s:s, s:s}", "severity", "error", "line",
                                                  DATAPLANE " --check has failed without a message",
                                                  "remedy", "run it by hand"));
    return problems;
}

void program_suggest_word(const char *word)
{
    for (const unsigned char *at = (const unsigned char *)word; *at; at++) {
        bool is_plain = isalnum(*at) || *at >= 0x80 || strchr("/._-", *at);
        (void)fprintf(stderr, is_plain ? "%c" : "\\%c", *at);
    }
}
