// The monitor: a child process that stays root, and does for its daemon what needs root
// (SECURITY.md). base/os/monitor_client.h has the requests.
//
// The monitor does not trust the daemon. It reads the configuration file itself, and serves a
// request only if that file names its subject. It exits when the daemon closes the socket.
#pragma once

#include "base/config/config.h"
#include "base/config/files.h"
#include "base/error.h"
#include "base/os/monitor_client.h"
#include "base/os/privilege.h"

struct monitor;

// A request after its checks. `data` has a terminator after its end, and `fd` is borrowed or -1.
struct monitor_message {
    enum monitor_request_type type;
    uint32_t number;
    struct span data;
    int fd;
};

// Everything is borrowed.
struct monitor_options {
    const struct privilege_user *user; // of the daemon
    const char *config_path;           // NULL: there is no file
    const char *node;                  // whose sections of the file; may be NULL
    struct span config_text;           // what runs at the start
    const char *socket_path;           // of the daemon's own Unix socket
    const char *files[3];              // that the command line names, or NULL
    uint16_t ports[2];                 // that the command line names, or 0
    // The daemon sends no MONITOR_PREPARE: the file is read when a request is not allowed so far.
    bool follows_file;
    // Serves the daemon's own requests, and sees MONITOR_COMMIT. Returns 0 or an errno value.
    int (*serve)(struct monitor *monitor, const struct monitor_message *message,
                 struct monitor_reply *reply);
    void *context;
};

// Forks the monitor and attaches this process to it. The process must have one thread.
enum error monitor_start(const struct monitor_options *options, char *errbuf);
// Detaches from the monitor that monitor_start() has forked, and waits for its exit.
void monitor_stop(void);

// The parts of the monitor's loop.
struct monitor *monitor_create(const struct monitor_options *options);
void monitor_destroy(struct monitor *monitor);
// Serves the bytes of one request. The caller closes `fd` and `reply->fd`.
void monitor_serve(struct monitor *monitor, struct span request, int fd,
                   struct monitor_reply *reply);

// For `serve`. The configurations are NULL if they are missing or invalid.
const struct monitor_options *monitor_options(const struct monitor *monitor);
const struct config *monitor_running(struct monitor *monitor);
const struct config *monitor_prepared(struct monitor *monitor); // the running one after a commit
// Reads the file, and makes it the running configuration if it is valid.
void monitor_follow_file(struct monitor *monitor);

// grants.c

// Returns NULL if the monitor opens this file of `config` for the daemon. Otherwise it returns what
// the operator can do besides giving the user access, which may be empty.
const char *monitor_refuses_file(const struct config *config, const char *config_path,
                                 const struct config_file *file);

// Returns true if a commit may name this file of root.
bool monitor_is_meant_for_weir(const char *path, const char *config_path);

// trust.c

// Opens a path as root, with O_PATH. Follows only links that belong to root or to the owner of the
// file, because another user's link could lead anywhere. Returns -1 with errno, for such a link
// EACCES.
int monitor_open_path(const char *path, struct stat *status);
// Opens a regular file for reading, as root with the same rule for links. EINVAL: another type.
int monitor_open_input(const char *path);
// As realpath(), with the same rule for links.
bool monitor_resolve(const char *path, char target[static PATH_MAX]);
// Fails with a message if `user` can change the configuration file.
enum error monitor_check_config_file(const char *path, const struct privilege_user *user,
                                     char *errbuf);
// As config_assemble(), but `user` must not be able to change what is included.
bool monitor_assemble(const char *path, const struct privilege_user *user, char **text,
                      size_t *size, char *errbuf);
// As monitor_check_config_file(), for the included files too unless `config` is NULL.
enum error monitor_check_config(const struct config *config, const char *path,
                                const struct privilege_user *user, char *errbuf);
// Returns true for a directory, and for a regular file with one name.
bool monitor_can_give(const struct stat *status);
// Makes a regular file or a directory the user's, if it exists.
void monitor_give(const char *path, const struct privilege_user *user);
// The same for a directory and its files. It is created if it is missing. False sets errno.
bool monitor_give_directory(const char *path, const struct privilege_user *user);

// syscall_filter.c

// Limits the system calls of all threads, and forbids further io_uring instances.
enum error monitor_filter_syscalls(bool runs_programs, char *errbuf);
