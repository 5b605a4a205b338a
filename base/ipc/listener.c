#include "base/ipc/listener.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/ipc/ipc_priv.h"
#include "base/os/monitor_client.h"
#include "base/os/shortage.h"

#define LOCK_TRIES    100
#define LOCK_PAUSE_NS 10000000
#define SOCKET_MODE   0660

static const char not_permitted[] =
    "permission denied: give this user write access to the directory, or choose another path";

static enum error ipc_fail(enum error error, char *why, size_t why_size, const char *path,
                           const char *what)
{
    return error_explain(why, why_size, error, "cannot listen on %s: %s", path, what);
}

// What is at the path and stays there, as a sentence; NULL for a socket that nobody listens at any
// more.
static const char *ipc_occupant(const struct sockaddr_un *address)
{
    struct stat status;
    if (lstat(address->sun_path, &status) == 0 && !S_ISSOCK(status.st_mode))
        return "the path exists and is not a socket: remove the file, or choose another path";
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return strerror(errno);
    bool stale = connect(fd, (const struct sockaddr *)address, sizeof(*address)) != 0 &&
                 errno == ECONNREFUSED;
    close(fd);
    return stale ? NULL
                 : "another process is listening on this socket: stop it, or choose another path";
}

// Two that start at once do not take each other's socket, not listened at yet, for a stale one: the
// directory is locked in between. The lock goes with the descriptor, which the caller closes. -1:
// `errno`; EWOULDBLOCK: the other one takes longer than LOCK_TRIES.
static int ipc_lock_directory(const char *path)
{
    char directory[sizeof(((struct sockaddr_un *)0)->sun_path)];
    strcpy(directory, path);
    int fd = open(dirname(directory), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    for (int i = 0; fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0; i++) {
        if (errno != EWOULDBLOCK || i == LOCK_TRIES) {
            int error = errno;
            close(fd);
            errno = error;
            return -1;
        }
        nanosleep(&(struct timespec){.tv_nsec = LOCK_PAUSE_NS}, NULL);
    }
    return fd;
}

static enum error ipc_listener_bind(const struct ipc_listener *listener, char *why, size_t why_size)
{
    const struct sockaddr *address = (const struct sockaddr *)&listener->address;
    const char *path = listener->address.sun_path;
    int bound = bind(listener->fd, address, sizeof(listener->address));
    if (bound != 0 && errno == EADDRINUSE) {
        const char *occupant = ipc_occupant(&listener->address);
        if (occupant)
            return ipc_fail(ERROR_EXISTS, why, why_size, path, occupant);
        unlink(path);
        bound = bind(listener->fd, address, sizeof(listener->address));
    }
    if (bound != 0 && errno == EACCES)
        return ipc_fail(ERROR_PERMISSION, why, why_size, path, not_permitted);
    if (bound != 0)
        return ipc_fail(ERROR_SYSTEM, why, why_size, path, strerror(errno));
    return ERROR_NONE;
}

// Nobody can connect before listen(), so there is no moment at which the mode is a wider one.
static enum error ipc_listener_listen(struct ipc_listener *listener, int backlog, char *why,
                                      size_t why_size)
{
    const char *path = listener->address.sun_path;
    struct stat status;
    if (chmod(path, SOCKET_MODE) != 0 || lstat(path, &status) != 0 ||
        listen(listener->fd, backlog) != 0)
        return ipc_fail(ERROR_SYSTEM, why, why_size, path, strerror(errno));
    listener->device = status.st_dev;
    listener->inode = status.st_ino;
    return ERROR_NONE;
}

static enum error ipc_listener_take_path(struct ipc_listener *listener, int backlog, char *why,
                                         size_t why_size)
{
    const char *path = listener->address.sun_path;
    int lock = ipc_lock_directory(path);
    if (lock < 0 && errno == ENOENT)
        return ipc_fail(ERROR_NOT_FOUND, why, why_size, path,
                        "the directory does not exist: create it, or choose another path");
    if (lock < 0 && errno == EWOULDBLOCK)
        return ipc_fail(
            ERROR_EXISTS, why, why_size, path,
            "the directory is locked (flock) by another process that is starting: try again");
    if (lock < 0 && errno == EACCES)
        return ipc_fail(ERROR_PERMISSION, why, why_size, path, not_permitted);
    if (lock < 0)
        return ipc_fail(ERROR_SYSTEM, why, why_size, path, strerror(errno));
    enum error error = ipc_listener_bind(listener, why, why_size);
    if (!error) {
        error = ipc_listener_listen(listener, backlog, why, why_size);
        if (error)
            unlink(path);
    }
    close(lock);
    return error;
}

enum error ipc_listener_open(const char *path, int backlog, struct ipc_listener *listener,
                             char *why, size_t why_size)
{
    struct ipc_listener opened = {.fd = -1};
    enum error error = ipc_address_of(path, &opened.address, why, why_size);
    if (error)
        return error;
    opened.fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (opened.fd < 0)
        return ipc_fail(ERROR_SYSTEM, why, why_size, path, strerror(errno));
    error = ipc_listener_take_path(&opened, backlog, why, why_size);
    if (error)
        close(opened.fd);
    else
        *listener = opened;
    return error;
}

void ipc_listener_close(struct ipc_listener *listener)
{
    struct stat status;
    if (lstat(listener->address.sun_path, &status) == 0 && status.st_dev == listener->device &&
        status.st_ino == listener->inode && unlink(listener->address.sun_path) != 0)
        monitor_request(MONITOR_REMOVE_SOCKET, 0, NULL); // the directory is root's
    close(listener->fd);
}

char *ipc_folder_make(const char *socket_path)
{
    const char *slash = strrchr(socket_path, '/');
    if (!slash || slash == socket_path)
        return NULL;
    char *folder = strndup(socket_path, (size_t)(slash - socket_path));
    if (folder && shortage_check("create a directory", mkdir(folder, 0755)) == 0)
        return folder;
    free(folder);
    return NULL;
}

void ipc_folder_remove(char *folder)
{
    if (folder)
        rmdir(folder);
    free(folder);
}
