#include "controlplane/cli/client/folder.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool folder_path(enum folder folder, const char *name, char path[static FOLDER_PATH_SIZE])
{
    const char *variable = folder == FOLDER_CONFIG ? "XDG_CONFIG_HOME" : "XDG_STATE_HOME";
    const char *beside = folder == FOLDER_CONFIG ? "/.config" : "/.local/state";
    const char *base = getenv(variable), *home = getenv("HOME");
    bool named = base && *base == '/'; // one that is relative is to be ignored
    if (!named && (!home || *home != '/'))
        return false;
    int length = snprintf(path, FOLDER_PATH_SIZE, "%s%s/weir/%s", named ? base : home,
                          named ? "" : beside, name);
    return length < FOLDER_PATH_SIZE;
}

enum cli_exit folder_missing(void)
{
    fputs("weirctl: cannot locate the home directory\n  set $HOME\n", stderr);
    return CLI_LOCAL;
}

bool folder_make(const char *path)
{
    return folder_make_with_mode(path, 0700);
}

bool folder_make_with_mode(const char *path, mode_t mode)
{
    char above[FOLDER_PATH_SIZE];
    snprintf(above, sizeof(above), "%s", path);
    for (char *end = strchr(above + 1, '/'); end; end = strchr(end + 1, '/')) {
        *end = '\0';
        if (mkdir(above, mode) != 0 && errno != EEXIST)
            return false;
        *end = '/';
    }
    return true;
}

static bool is_trusted(uid_t owner)
{
    const char *caller = getenv("SUDO_UID");
    return owner == 0 || (caller && strtoul(caller, NULL, 10) == owner);
}

// Shortens `path` to its last component of another user. Returns false if there is none.
static bool find_foreign(char *path)
{
    for (char *end = path + strlen(path); end && end > path; end = strrchr(path, '/')) {
        struct stat status;
        *end = '\0';
        if (lstat(path, &status) == 0 && !is_trusted(status.st_uid))
            return true;
    }
    return false;
}

static bool refuse_output(const char *path, const char *part)
{
    fprintf(stderr,
            "weirctl: root does not write %s, because another user can change %s\n"
            "  choose a directory that only root can write to, such as /var/backups or /etc/weir\n",
            path, part);
    return false;
}

bool folder_check_output(const char *path)
{
    char copy[PATH_MAX];
    char resolved[PATH_MAX];
    struct stat parent;
    struct stat file;
    (void)snprintf(copy, sizeof(copy), "%s", path);
    char *directory = dirname(copy);
    if (geteuid() != 0)
        return true;
    if (!realpath(directory, resolved) || stat(resolved, &parent) != 0) {
        fprintf(stderr, "weirctl: cannot write %s: %s\n", path, strerror(errno));
        return false;
    }
    bool is_shared = parent.st_uid == 0 && (parent.st_mode & (S_IWGRP | S_IWOTH));
    if ((is_shared && !(parent.st_mode & S_ISVTX)) || find_foreign(resolved))
        return refuse_output(path, resolved);
    if (strchr(path, '/') && find_foreign(directory)) // a symbolic link
        return refuse_output(path, directory);
    // In a directory that is not shared, root has chosen the file's owner.
    if (is_shared && lstat(path, &file) == 0 && !is_trusted(file.st_uid))
        return refuse_output(path, path);
    return true;
}
