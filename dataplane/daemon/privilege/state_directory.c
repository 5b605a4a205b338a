// The directory of the control socket stays root's, or the user could replace the sockets of both
// daemons. An unprivileged data plane therefore keeps its state files one level below.
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/os/file.h"
#include "base/os/pattern.h"
#include "base/os/shortage.h"
#include "dataplane/daemon/services.h"

#define DIRECTORY_SUFFIX ".state"
#define FILE_PREFIX      "/node"

// With `only_roots`, the files of other users stay. Otherwise the files become root's.
// Files that are no service's are not Weir's.
static void move_files(const char *from, const char *to, bool only_roots)
{
    for (uint32_t i = 0; services_state_file_at(i); i++) {
        char path[PATH_MAX];
        struct stat status;
        glob_t found;
        (void)snprintf(path, sizeof(path), "%s%s", from, services_state_file_at(i));
        pattern_glob(path, strlen(from), &found);
        for (size_t j = 0; j < found.gl_pathc; j++) {
            const char *file = found.gl_pathv[j];
            (void)snprintf(path, sizeof(path), "%s%s", to, file + strlen(from));
            if (shortage_check("move the state", lstat(file, &status)) == 0 &&
                S_ISREG(status.st_mode) && (!only_roots || status.st_uid == 0) &&
                shortage_check("move the state", rename(file, path)) == 0 && !only_roots)
                monitor_give(path, &(struct privilege_user){.uid = 0});
        }
        globfree(&found);
    }
}

// Root takes the directory first, so that no other user can change it while the files move.
static void move_state(const char *socket_path, const char *directory, bool inwards)
{
    struct stat status;
    char pinned[32], prefix[48];
    int fd = monitor_open_path(directory, &status);
    if (fd < 0)
        return;
    (void)snprintf(pinned, sizeof(pinned), "/proc/self/fd/%d", fd);
    (void)snprintf(prefix, sizeof(prefix), "%s" FILE_PREFIX, pinned);
    if (S_ISDIR(status.st_mode) && shortage_check("move the state", chown(pinned, 0, 0)) == 0 &&
        shortage_check("move the state", chmod(pinned, 0700)) == 0)
        move_files(inwards ? socket_path : prefix, inwards ? prefix : socket_path, inwards);
    close(fd);
}

static bool only_root_writes_beside(const char *path)
{
    struct stat status;
    int fd = file_open_folder(path);
    bool result = fd >= 0 && fstat(fd, &status) == 0 && status.st_uid == 0 &&
                  !(status.st_mode & (S_IWGRP | S_IWOTH));
    fd_close(&fd);
    return result;
}

enum error state_directory_open(struct daemon *daemon, bool is_successor, char *errbuf)
{
    const char *socket_path = daemon->socket_path;
    const struct privilege_user *user = &daemon->user;
    char directory[PATH_MAX];
    char prefix[PATH_MAX];
    (void)snprintf(directory, sizeof(directory), "%s" DIRECTORY_SUFFIX, socket_path);
    (void)snprintf(prefix, sizeof(prefix), "%s" DIRECTORY_SUFFIX FILE_PREFIX, socket_path);
    daemon->state_prefix = strdup(user->uid != 0 ? prefix : socket_path);
    CHECK(daemon->state_prefix);
    if (is_successor || geteuid() != 0) // a successor has its predecessor's user
        return ERROR_NONE;
    if (user->uid == 0) {
        if (only_root_writes_beside(socket_path)) {
            move_state(socket_path, directory, false);
            rmdir(directory);
        }
        return ERROR_NONE;
    }
    shortage_check("move the state", mkdir(directory, 0700));
    move_state(socket_path, directory, true);
    if (monitor_give_directory(directory, user))
        return ERROR_NONE;
    return error_explain(errbuf, ERRBUF_SIZE, ERROR_SYSTEM,
                         "cannot give %s to the user %s: %s; remove it, and restart Weir with the "
                         "supplied unit, which has CAP_CHOWN",
                         directory, user->name, strerror(errno));
}

void daemon_state_path(const struct daemon *daemon, const char *suffix, char path[static PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s%s", daemon->state_prefix, suffix);
}
