// The monitor's loop, and the requests that both daemons have.
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/bytes/text.h"
#include "base/config/sources.h"
#include "base/memory.h"
#include "base/monitor/grants_priv.h"
#include "base/os/file.h"
#include "base/os/reap.h"
#include "base/os/shortage.h"

#define CHANNEL_FD       (STDERR_FILENO + 1)
#define BUFFER_BYTES_MAX (64U << 20)

struct monitor {
    struct monitor_options options;
    struct grants *running;  // owned, or NULL
    struct grants *prepared; // owned; NULL: the file was the running configuration
};

static pid_t monitor_pid; // in the daemon
static int monitor_channel;

struct monitor *monitor_create(const struct monitor_options *options)
{
    struct monitor *monitor = memory_need(sizeof(*monitor));
    *monitor = (struct monitor){.options = *options};
    if (options->config_path)
        monitor->running = grants_create(&monitor->options, options->config_text);
    return monitor;
}

void monitor_destroy(struct monitor *monitor)
{
    grants_destroy(monitor->running);
    grants_destroy(monitor->prepared);
    free(monitor);
}

const struct monitor_options *monitor_options(const struct monitor *monitor)
{
    return &monitor->options;
}

const struct config *monitor_running(struct monitor *monitor)
{
    return grants_config(monitor->running);
}

const struct config *monitor_prepared(struct monitor *monitor)
{
    return grants_config(monitor->prepared ? monitor->prepared : monitor->running);
}

// Assembly parses the file, so the daemon asks for it only if the file needs it.
static int prepare(struct monitor *monitor, uint32_t which, bool assembles, char *errbuf)
{
    const struct monitor_options *options = &monitor->options;
    char draft[FILE_BESIDE_SIZE];
    if (!options->config_path)
        return ENOENT;
    if (which == SOURCES_RUNNING) {
        grants_destroy(monitor->prepared);
        monitor->prepared = grants_create(options, grants_text(monitor->running));
        return 0;
    }
    const char *path =
        which == SOURCES_MAIN ? options->config_path : sources_revision_file(options->config_path);
    file_name_beside(path, draft);
    path = which == SOURCES_DRAFT ? draft : path;
    size_t size = 0;
    char *text = file_read_descriptor(trust_open_config(path, options->user), &size);
    int error = errno;
    if (!text)
        return monitor_check_config_file(path, options->user, errbuf) ? EPERM : error;
    if (assembles && !monitor_assemble(path, options->user, &text, &size, errbuf))
        return EINVAL;
    if (!grants_have_text(monitor->prepared, span_of(text, size))) {
        grants_destroy(monitor->prepared);
        monitor->prepared = grants_have_text(monitor->running, span_of(text, size))
                                ? NULL
                                : grants_create(options, span_of(text, size));
    }
    free(text);
    return 0;
}

static int assemble(struct monitor *monitor, const char *path, struct monitor_reply *reply)
{
    int error = string_equal(path, monitor->options.config_path)
                    ? prepare(monitor, SOURCES_MAIN, true, reply->text)
                    : EACCES;
    if (error)
        return error;
    struct span text = grants_text(monitor->prepared ? monitor->prepared : monitor->running);
    int fd = memfd_create("weir-config", MFD_CLOEXEC);
    if (fd >= 0 && pwrite(fd, text.data, text.size, 0) == (ssize_t)text.size)
        reply->fd = fd;
    else if (fd >= 0)
        close(fd);
    return reply->fd < 0 ? ENOMEM : 0;
}

static struct sources survey(const struct monitor_options *options, bool reads_included)
{
    return sources_survey(&(struct config_assembly){.path = options->config_path,
                                                    .open = trust_open_config,
                                                    .context = options->user},
                          reads_included);
}

static int serve_sources(const struct monitor_options *options, uint32_t request,
                         struct monitor_reply *reply)
{
    if ((request == SOURCES_SURVEY || request == SOURCES_SURVEY_INCLUDED) && options->config_path) {
        const struct sources sources = survey(options, request == SOURCES_SURVEY_INCLUDED);
        memcpy(reply->text, &sources, offsetof(struct sources, selects_revision) + sizeof(bool));
        return 0;
    }
    if (options->follows_file || (request != SOURCES_RAN_FILES && request != SOURCES_RAN_REVISION))
        return EACCES;
    sources_record(request == SOURCES_RAN_REVISION);
    return 0;
}

static void commit(struct monitor *monitor)
{
    if (!monitor->prepared)
        return;
    grants_destroy(monitor->running);
    monitor->running = monitor->prepared;
    monitor->prepared = NULL;
}

void monitor_follow_file(struct monitor *monitor)
{
    error_buffer errbuf;
    bool is_revision = sources_revision_file(NULL) && monitor->options.config_path &&
                       survey(&monitor->options, false).selects_revision;
    if (prepare(monitor, is_revision ? SOURCES_REVISION : SOURCES_MAIN, true, errbuf) == 0 &&
        grants_config(monitor->prepared))
        commit(monitor);
}

static bool allows_path(struct monitor *monitor, enum grant_kind kind, const char *path)
{
    if (grants_allow_path(monitor->running, kind, path))
        return true;
    if (!monitor->options.follows_file)
        return grants_allow_path(monitor->prepared, kind, path);
    monitor_follow_file(monitor);
    return grants_allow_path(monitor->running, kind, path);
}

static bool is_version_of(const char *path, const char *file)
{
    static const char *const suffixes[] = {"", ".new", ".before", ".confirmed"};
    size_t size = strlen(file);
    for (size_t i = 0; i < COUNT_OF(suffixes); i++) {
        if (strncmp(path, file, size) == 0 && strcmp(path + size, suffixes[i]) == 0)
            return true;
    }
    return false;
}

static bool is_on_command_line(const struct monitor *monitor, const char *path)
{
    const struct monitor_options *options = &monitor->options;
    for (size_t i = 0; i < COUNT_OF(options->files); i++) {
        if (options->files[i] && strcmp(path, options->files[i]) == 0)
            return true;
    }
    char target[PATH_MAX];
    if (!options->config_path)
        return false;
    const char *written = sources_revision_file(options->config_path);
    return strcmp(path, options->config_path) == 0 || is_version_of(path, written) ||
           (monitor_resolve(written, target) && is_version_of(path, target));
}

// For an access log. After an upgrade the daemon has chosen the descriptor, so it must be one that
// the daemon can write to already.
static int open_output(int output, int *fd)
{
    int flags = fcntl(output, F_GETFL);
    if (flags < 0 || (flags & O_PATH) || (flags & O_ACCMODE) == O_RDONLY ||
        (flags & O_ACCMODE) == O_ACCMODE)
        return EACCES;
    *fd = trust_reopen(dup(output), O_WRONLY | O_APPEND | O_NOCTTY | O_NONBLOCK);
    return *fd < 0 ? errno : 0;
}

static int open_file(struct monitor *monitor, const char *path, int flags, int *fd)
{
    if (monitor_output_fd(path) >= 0)
        return open_output(monitor_output_fd(path), fd);
    bool is_input = (flags & O_ACCMODE) == O_RDONLY &&
                    (is_on_command_line(monitor, path) || allows_path(monitor, GRANT_INPUT, path));
    bool is_disk =
        !is_input && !monitor->options.follows_file && allows_path(monitor, GRANT_DISK, path);
    if (!is_input && !is_disk)
        return EACCES;
    struct stat status;
    int path_fd = monitor_open_path(path, &status);
    if (path_fd < 0)
        return is_disk ? EACCES : errno;
    if (is_disk ? !S_ISBLK(status.st_mode) : !S_ISREG(status.st_mode)) {
        close(path_fd);
        return EACCES;
    }
    *fd = trust_reopen(path_fd, is_disk ? flags & (O_ACCMODE | O_EXCL | O_DIRECT) : O_RDONLY);
    return *fd < 0 ? errno : 0;
}

static bool allows_address(struct monitor *monitor, const struct ip_address *address, uint16_t port)
{
    const struct monitor_options *options = &monitor->options;
    if (options->follows_file)
        return port != 0 && (port == options->ports[0] || port == options->ports[1]);
    return port != 0 && (grants_allow_address(monitor->running, address, port) ||
                         grants_allow_address(monitor->prepared, address, port));
}

static int bind_socket(struct monitor *monitor, struct span data, int fd)
{
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } address;
    bool is_v4 = data.size == sizeof(address.v4);
    if (!is_v4 && data.size != sizeof(address.v6))
        return EACCES;
    memcpy(&address, data.data, data.size);
    if (address.any.sa_family != (is_v4 ? AF_INET : AF_INET6))
        return EACCES;
    const struct ip_address ip =
        is_v4 ? ip_from_v4(&address.v4.sin_addr) : ip_from_v6(&address.v6.sin6_addr);
    if (!allows_address(monitor, &ip, ntohs(is_v4 ? address.v4.sin_port : address.v6.sin6_port)))
        return EACCES;
    return bind(fd, &address.any, (socklen_t)data.size) == 0 ? 0 : errno;
}

static int grow_buffer(const struct monitor_message *message)
{
    int option = message->type == MONITOR_GROW_RECEIVE ? SO_RCVBUFFORCE : SO_SNDBUFFORCE;
    int type = 0;
    if (message->number > BUFFER_BYTES_MAX ||
        getsockopt(message->fd, SOL_SOCKET, SO_TYPE, &type, &(socklen_t){sizeof(type)}) != 0 ||
        type == SOCK_STREAM)
        return EACCES;
    return setsockopt(message->fd, SOL_SOCKET, option, &message->number, sizeof(int)) ? errno : 0;
}

static int remove_socket(const char *path)
{
    struct stat status;
    return lstat(path, &status) == 0 && S_ISSOCK(status.st_mode) && unlink(path) == 0 ? 0 : EACCES;
}

static int dispatch(struct monitor *monitor, const struct monitor_message *message,
                    struct monitor_reply *reply)
{
    switch (message->type) {
    case MONITOR_OPEN:
        return open_file(monitor, (const char *)message->data.data, (int)message->number,
                         &reply->fd);
    case MONITOR_BIND:
        return bind_socket(monitor, message->data, message->fd);
    case MONITOR_GROW_RECEIVE:
    case MONITOR_GROW_SEND:
        return grow_buffer(message);
    case MONITOR_REMOVE_SOCKET:
        return remove_socket(monitor->options.socket_path);
    case MONITOR_PREPARE:
        return monitor->options.follows_file
                   ? EACCES
                   : prepare(monitor, message->number, false, reply->text);
    case MONITOR_ASSEMBLE:
        return message->number == SOURCES_MAIN
                   ? assemble(monitor, (const char *)message->data.data, reply)
                   : serve_sources(&monitor->options, message->number, reply);
    case MONITOR_COMMIT:
        if (monitor->options.follows_file)
            return EACCES;
        commit(monitor);
        return monitor->options.serve(monitor, message, reply);
    default:
        return monitor->options.serve(monitor, message, reply);
    }
}

void monitor_serve(struct monitor *monitor, struct span request, int fd,
                   struct monitor_reply *reply)
{
    const size_t header_size = offsetof(struct monitor_request, data);
    struct monitor_request copy = {.type = 0};
    *reply = (struct monitor_reply){.error = EINVAL, .fd = -1};
    if (request.size < header_size || request.size >= sizeof(copy))
        return;
    memcpy(&copy, request.data, request.size);
    const struct monitor_message message = {.type = (enum monitor_request_type)copy.type,
                                            .number = copy.number,
                                            .data = span_of(copy.data, request.size - header_size),
                                            .fd = fd};
    reply->error = dispatch(monitor, &message, reply);
}

// The daemon's signals stay blocked, so that the monitor serves it until it has stopped.
static _Noreturn void run(const struct monitor_options *options, int channel)
{
    struct rlimit files;
    prctl(PR_SET_NAME, "weir-monitor");
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) // an upgrade passes every listening socket
        setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max});
    dup2(channel, CHANNEL_FD);
    closefrom(CHANNEL_FD + 1);
    struct monitor *monitor = monitor_create(options);
    for (;;) {
        struct monitor_request request;
        struct monitor_reply reply;
        int fd = -1;
        ssize_t size = monitor_receive(CHANNEL_FD, &request, sizeof(request), &fd);
        if (size < 0 && shortage_back_off("receive a request in weir-monitor", errno))
            continue;
        if (size <= 0)
            _exit(EXIT_SUCCESS);
        monitor_serve(monitor, span_of(&request, (size_t)size), fd, &reply);
        if (fd >= 0) // before the reply, so that the daemon's close() frees the port
            close(fd);
        while (monitor_send(CHANNEL_FD, &reply, sizeof(reply), reply.fd) < 0 &&
               shortage_back_off("send a reply from weir-monitor", errno))
            continue;
        if (reply.fd >= 0)
            close(reply.fd);
    }
}

enum error monitor_start(const struct monitor_options *options, char *errbuf)
{
    int ends[2] = {-1, -1};
    pid_t pid = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == 0 ? fork() : -1;
    if (pid == 0) {
        close(ends[0]);
        run(options, ends[1]);
    }
    int error = errno;
    close(ends[1]);
    if (pid > 0) {
        monitor_pid = pid;
        monitor_channel = ends[0];
        monitor_attach(ends[0]);
        return ERROR_NONE;
    }
    close(ends[0]);
    return error_explain(errbuf, ERRBUF_SIZE, ERROR_SYSTEM,
                         "cannot start weir-monitor: %s; check the limits on processes and files",
                         strerror(error));
}

void monitor_stop(void)
{
    monitor_attach(-1);
    close(monitor_channel);
    (void)reap_child(monitor_pid);
}
