// Hands what an earlier process has written as root to `node.user`. It runs as root, at a start.
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/config/features/acme/acme.h"
#include "dataplane/daemon/privileges.h"

#define STATE_DIRECTORY      "/var/lib/weir"
#define LOGS_DIRECTORY       "/var/log/weir"
#define STATE_DIRECTORY_MODE 01775 // sticky, because the control plane's state is in it too

struct handover {
    const struct config *config;
    const struct privilege_user *user;
    const char *state_directory, *logs_directory; // NULL: none
};

static bool is_directly_in(const char *path, const char *directory)
{
    size_t size = directory ? strlen(directory) : 0;
    return size > 0 && strncmp(path, directory, size) == 0 && path[size] == '/' &&
           !strchr(path + size + 1, '/') && path[size + 1] != '.' &&
           strncmp(path + size + 1, "controlplane", strlen("controlplane")) != 0;
}

static bool is_in_own_directory(const struct handover *handover, const char *path)
{
    return is_directly_in(path, handover->state_directory) ||
           is_directly_in(path, handover->logs_directory);
}

// A control plane's revision could name any file, so only the unit's directories count for it.
static bool covers(const struct handover *handover, const struct config_file *file)
{
    bool is_data = file->use == CONFIG_FILE_DISK || file->use == CONFIG_FILE_STORAGE;
    return (is_data && handover->config->revision == 0) ||
           (config_file_is_written(file) && is_in_own_directory(handover, file->path));
}

// The user cannot connect to root's socket, so it cannot tell that nothing listens there. The
// directory is opened first, because the user could swap it for a link to any other.
static void remove_stale_socket(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct stat status;
    char copy[PATH_MAX];
    const char *name = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
    (void)snprintf(copy, sizeof(copy), "%s", path);
    (void)snprintf(address.sun_path, sizeof(address.sun_path), "%s", path);
    int directory = monitor_open_path(dirname(copy), &status);
    if (directory < 0)
        return;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) == 0 && S_ISSOCK(status.st_mode) &&
        connect(fd, (const struct sockaddr *)&address, sizeof(address)) && errno == ECONNREFUSED)
        unlinkat(directory, name, 0);
    close(fd);
    close(directory);
}

static void hand_over_file(void *context, const struct config_file *file)
{
    const struct handover *handover = context;
    const struct config *config = handover->config;
    if (!covers(handover, file))
        return;
    struct stat status;
    bool is_storage = file->use == CONFIG_FILE_STORAGE;
    if (stat(file->path, &status) == 0 && S_ISDIR(status.st_mode) == is_storage)
        monitor_give(file->path, handover->user);
    for (uint32_t i = 0; is_storage && i < config->certificate_count; i++) {
        char path[PATH_MAX];
        if (config_is_acme(&config->certificates[i]))
            monitor_give(config_acme_path(config, &config->certificates[i], path), handover->user);
    }
}

// Does the unit's work for a start without it, if the configuration writes to a standard directory.
static void adopt_directory(void *context, const struct config_file *file)
{
    struct handover *handover = context;
    if (!config_file_is_written(file))
        return;
    if (!handover->logs_directory && is_directly_in(file->path, LOGS_DIRECTORY))
        handover->logs_directory = LOGS_DIRECTORY;
    if (!handover->state_directory && is_directly_in(file->path, STATE_DIRECTORY))
        handover->state_directory = STATE_DIRECTORY;
}

// The unit names the directories that it has created.
static struct handover plan(const struct config *config, const struct privilege_user *user)
{
    struct handover handover = {config, user, getenv("STATE_DIRECTORY"), getenv("LOGS_DIRECTORY")};
    config_files_visit(config, adopt_directory, &handover);
    return handover;
}

bool ownership_will_give(const struct config *config, const struct config_file *file)
{
    const struct handover handover = plan(config, privilege_current_user());
    bool is_own = is_in_own_directory(&handover, file->path);
    struct stat status;
    if (!covers(&handover, file) || (!is_own && stat(file->path, &status) != 0))
        return false;
    privilege_raise();
    int fd = monitor_open_path(file->path, &status);
    int error = errno;
    privilege_lower();
    if (fd < 0)
        return is_own && error == ENOENT;
    close(fd);
    if (S_ISSOCK(status.st_mode)) // it is removed
        return true;
    // If it is the user's already, the start still hands over its directory or its certificates.
    bool changes = status.st_uid == handover.user->uid ? is_own || S_ISDIR(status.st_mode)
                                                       : monitor_can_give(&status);
    return changes && (status.st_mode & S_IWUSR);
}

void ownership_hand_over(const struct config *config, const struct privilege_user *user)
{
    struct handover handover = plan(config, user);
    if (handover.logs_directory && !getenv("LOGS_DIRECTORY"))
        mkdir(LOGS_DIRECTORY, 0750);
    if (handover.state_directory && !getenv("STATE_DIRECTORY")) {
        mkdir(STATE_DIRECTORY, 0755);
        // The user must not be the first to create these.
        mkdir(STATE_DIRECTORY "/controlplane", 0700);
        mkdir(STATE_DIRECTORY "/controlplane-files", 0700);
    }
    if (handover.state_directory && chown(handover.state_directory, 0, user->gid) == 0)
        chmod(handover.state_directory, STATE_DIRECTORY_MODE);
    if (handover.logs_directory)
        monitor_give(handover.logs_directory, user);
    config_files_visit(config, hand_over_file, &handover);
    for (uint32_t i = 0; i < config->listener_count; i++) {
        if (config->listeners[i].address.path)
            remove_stale_socket(config->listeners[i].address.path);
    }
}
