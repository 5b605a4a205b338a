#include "base/os/script.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <unistd.h>

#include "base/os/privilege.h"
#include "base/os/write_error.h"

int script_spawn(const char *const *arguments, char *const *environment, int output, pid_t *process)
{
    // The data plane names the scripts, and it is not trusted with the control plane's user.
    if (privilege_current_user() &&
        (strncmp(arguments[0], "/etc/weir/", strlen("/etc/weir/")) != 0 ||
         strstr(arguments[0], "/../")))
        return EPERM;
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t blocked, ignored;
    sigemptyset(&blocked);
    sigemptyset(&ignored);
    sigaddset(&ignored, SIGPIPE);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions, output, STDERR_FILENO);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK |
                                              POSIX_SPAWN_SETSIGDEF);
    posix_spawnattr_setsigmask(&attributes, &blocked);
    posix_spawnattr_setsigdefault(&attributes, &ignored);
    int error = posix_spawn(process, arguments[0], &actions, &attributes, (char *const *)arguments,
                            environment);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&actions);
    return error;
}

// ENOENT is also the error for a script that exists, if its interpreter does not.
const char *script_explain_error(const char *path, int error)
{
    if (error == ENOEXEC)
        return "it has no #! line";
    if (error == ENOENT && access(path, F_OK) == 0)
        return "its #! line names no program, or ends in CR LF";
    return write_error_text(error);
}
