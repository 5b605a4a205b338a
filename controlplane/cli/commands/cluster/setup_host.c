// Runs systemctl and the daemons' one-shot modes, and moves the state, for the set-up commands.
#include "controlplane/cli/commands/cluster/setup_priv.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/file.h"
#include "controlplane/cli/commands/cluster/unit_name.h"
#include "controlplane/cluster/identity.h"

#define PREVIOUS "previous-"

enum errors {
    SHOW_ERRORS,
    HIDE_ERRORS,
};

// Returns true if the program exits with 0. Its standard output is discarded.
static bool run(enum errors errors, const char *const *words)
{
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
    if (errors == HIDE_ERRORS)
        posix_spawn_file_actions_adddup2(&actions, STDOUT_FILENO, STDERR_FILENO);
    pid_t child;
    int error = posix_spawnp(&child, words[0], &actions, NULL, (char *const *)words, environ);
    posix_spawn_file_actions_destroy(&actions);
    if (error) {
        if (errors == SHOW_ERRORS)
            fprintf(stderr, "weirctl: cannot run %s: %s\n", words[0], strerror(error));
        return false;
    }
    int status = -1;
    while (waitpid(child, &status, 0) < 0 && errno == EINTR) {
    }
    return status == 0;
}

#define RUN(errors, ...) run(errors, (const char *const[]){__VA_ARGS__, NULL})

bool setup_check_config(const char *path)
{
    char name[CONFIG_NAME_SIZE];
    return RUN(SHOW_ERRORS, DATAPLANE, "--name", unit_name(DATAPLANE, name), "--config", path,
               "--check");
}

enum cli_exit setup_check_machine(void)
{
    if (geteuid() != 0)
        return CLI_FAIL(CLI_USAGE, "this command starts system services; run it as root\n");
    // The first fails unless systemd is running, and the second unless it knows the units.
    if (!RUN(HIDE_ERRORS, "systemctl", "daemon-reload") ||
        !RUN(HIDE_ERRORS, "systemctl", "cat", DATAPLANE, CONTROLPLANE))
        return CLI_FAIL(
            CLI_LOCAL,
            "this command needs systemd and Weir's units, which the package installs\n"
            "  without them, start weir-controlplane with --member, and with --join and --token "
            "on a new node\n");
    if (!setup_check_config(SETUP_CONFIG))
        return CLI_FAIL(CLI_LOCAL,
                        "the data plane cannot start with " SETUP_CONFIG "; nothing was changed\n");
    return CLI_OK;
}

bool setup_store_node(const char *state, const char *address, const char *peer, const char *token)
{
    char name[CONFIG_NAME_SIZE];
    // The child inherits the token as a file, because every user can read its arguments.
    int fd = memfd_create("token", 0);
    if (fd < 0)
        return CLI_FAIL(false, "cannot create a file for the token: %s\n", strerror(errno));
    dprintf(fd, "%s", peer ? token : "");
    char file[32];
    snprintf(file, sizeof(file), "/proc/self/fd/%d", fd);
    // Without a peer, the list ends before --join.
    bool is_stored =
        RUN(SHOW_ERRORS, CONTROLPLANE, "--setup", "--name", unit_name(CONTROLPLANE, name),
            "--log-level", "error", "--state", state, "--config", SETUP_CONFIG, "--member", address,
            peer ? "--join" : NULL, peer, "--token-file", file);
    close(fd);
    return is_stored;
}

bool setup_unit_is_active(const char *unit)
{
    return RUN(HIDE_ERRORS, "systemctl", "is-active", "--quiet", unit);
}

bool setup_unit(const char *verb, const char *unit)
{
    // A unit that has hit its start limit would refuse to start.
    if (strcmp(verb, "start") == 0 || strcmp(verb, "restart") == 0)
        RUN(HIDE_ERRORS, "systemctl", "reset-failed", unit);
    if (RUN(SHOW_ERRORS, "systemctl", "--quiet", verb, unit))
        return true;
    return CLI_FAIL(false, "cannot %s %s\n  see the cause: journalctl -n 20 -u %s\n", verb, unit,
                    unit);
}

bool setup_has_state(void)
{
    return access(identity_paths(SETUP_STATE).authority, F_OK) == 0;
}

static int is_state_file(const struct dirent *entry)
{
    return entry->d_name[0] != '.' && strcmp(entry->d_name, "joining") != 0 &&
           strncmp(entry->d_name, PREVIOUS, strlen(PREVIOUS)) != 0;
}

// The files move, not their directory: the data plane's unit hides that with a mount.
static bool move_state(const char *from, const char *to)
{
    struct dirent **entries = NULL;
    // The control plane's user owns the state directory, and may have put a link there.
    const int flags = O_DIRECTORY | O_CLOEXEC;
    int source = open(from, flags | (strcmp(from, SETUP_STATE) ? O_NOFOLLOW : 0));
    int target = open(to, flags | (strcmp(to, SETUP_STATE) ? O_NOFOLLOW : 0));
    int count = source < 0 || target < 0 ? -1 : scandir(from, &entries, is_state_file, NULL);
    bool is_moved = count >= 0;
    for (int i = 0; i < count && is_moved; i++)
        is_moved = renameat(source, entries[i]->d_name, target, entries[i]->d_name) == 0;
    is_moved = is_moved && fsync(target) == 0 && fsync(source) == 0;
    if (!is_moved)
        fprintf(stderr, "weirctl: cannot move the files of %s to %s: %s\n", from, to,
                strerror(errno));
    for (int i = 0; i < count; i++)
        free(entries[i]);
    free(entries);
    fd_close(&source);
    fd_close(&target);
    return is_moved;
}

bool setup_adopt_joined_state(void)
{
    char previous[] = SETUP_STATE "/" PREVIOUS "XXXXXX";
    if (setup_has_state()) {
        if (!mkdtemp(previous))
            return CLI_FAIL(false, "cannot create a directory in " SETUP_STATE ": %s\n",
                            strerror(errno));
        if (!move_state(SETUP_STATE, previous))
            return false;
        fprintf(stderr, "this node's earlier state is kept in %s\n", previous);
    }
    if (!move_state(SETUP_JOINING, SETUP_STATE))
        return false;
    rmdir(SETUP_JOINING);
    return true;
}
