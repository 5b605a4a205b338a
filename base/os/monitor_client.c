#include "base/os/monitor_client.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <search.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "base/log.h"
#include "base/memory.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/os/shortage.h"

union one_descriptor {
    struct cmsghdr header;
    char space[CMSG_SPACE(sizeof(int))];
};

// A file in memory for privileged_path(). A new version takes the same descriptor.
struct copy {
    const char *original;
    int fd;
    char path[32];
};

#define REPLY_MS 30000

static int channel_fd = -1;
static bool is_reply_overdue; // it must arrive before the next request; guarded by `channel_lock`
static pthread_mutex_t channel_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t copies_lock = PTHREAD_MUTEX_INITIALIZER;
static void *copies; // a tree of tsearch(3)

ssize_t monitor_send(int channel, const void *message, size_t size, int fd)
{
    union one_descriptor control = {.header = {.cmsg_len = CMSG_LEN(sizeof(int)),
                                               .cmsg_level = SOL_SOCKET,
                                               .cmsg_type = SCM_RIGHTS}};
    memcpy(CMSG_DATA(&control.header), &fd, sizeof(fd));
    const struct msghdr header = {.msg_iov = &(struct iovec){(void *)message, size},
                                  .msg_iovlen = 1,
                                  .msg_control = fd >= 0 ? &control : NULL,
                                  .msg_controllen = fd >= 0 ? sizeof(control) : 0};
    return TEMP_FAILURE_RETRY(sendmsg(channel, &header, MSG_NOSIGNAL));
}

ssize_t monitor_receive(int channel, void *message, size_t size, int *fd)
{
    union one_descriptor control = {.header.cmsg_len = 0};
    // The length has no padding, so the kernel closes any second descriptor.
    struct msghdr header = {.msg_iov = &(struct iovec){message, size},
                            .msg_iovlen = 1,
                            .msg_control = &control,
                            .msg_controllen = CMSG_LEN(sizeof(int))};
    ssize_t received = TEMP_FAILURE_RETRY(recvmsg(channel, &header, MSG_CMSG_CLOEXEC));
    *fd = -1;
    if (control.header.cmsg_len == CMSG_LEN(sizeof(int)) && control.header.cmsg_type == SCM_RIGHTS)
        memcpy(fd, CMSG_DATA(&control.header), sizeof(*fd));
    return received;
}

void monitor_attach(int fd)
{
    channel_fd = fd;
    is_reply_overdue = false;
}

bool monitor_is_attached(void)
{
    return channel_fd >= 0;
}

int monitor_fd(void)
{
    return channel_fd;
}

bool monitor_has_exited(uint64_t now_ns)
{
    static uint64_t due_ns;
    if (!monitor_is_attached() || now_ns < due_ns)
        return false;
    due_ns = now_ns + (NANOSECONDS_PER_SECOND / 10);
    return poll(&(struct pollfd){.fd = channel_fd}, 1, 0) > 0;
}

int monitor_output_fd(const char *path)
{
    if (strcmp(path, "/dev/stdout") == 0)
        return STDOUT_FILENO;
    return strcmp(path, "/dev/stderr") == 0 ? STDERR_FILENO : -1;
}

static bool receive_reply(struct monitor_reply *reply, int timeout_ms, int *fd)
{
    struct pollfd channel = {.fd = channel_fd, .events = POLLIN};
    errno = 0;
    is_reply_overdue = TEMP_FAILURE_RETRY(poll(&channel, 1, timeout_ms)) == 0 ||
                       monitor_receive(channel_fd, reply, sizeof(*reply), fd) != sizeof(*reply);
    return !is_reply_overdue;
}

static void exchange(const struct monitor_request *request, size_t size, int fd,
                     struct monitor_reply *reply)
{
    static struct log_limit limit = LOG_LIMIT(1, 60 * NANOSECONDS_PER_SECOND);
    int received_fd = -1;
    pthread_mutex_lock(&channel_lock);
    if (is_reply_overdue && receive_reply(reply, 0, &received_fd))
        fd_close(&received_fd);
    const bool has_failed = is_reply_overdue || monitor_send(channel_fd, request, size, fd) < 0 ||
                            !receive_reply(reply, REPLY_MS, &received_fd);
    if (has_failed && shortage_report("reach weir-monitor", errno)) {
        *reply = (struct monitor_reply){.error = errno};
        (void)snprintf(reply->text, sizeof(reply->text), "cannot reach weir-monitor: %s",
                       strerror(errno));
    } else if (has_failed) {
        *reply = (struct monitor_reply){
            .error = EPIPE, .text = "weir-monitor does not respond; restart the daemon"};
        log_limited(&limit, LOG_ERROR, "weir-monitor does not respond: changes that need root fail",
                    LOG_STRING("remedy", "restart the daemon"));
    }
    pthread_mutex_unlock(&channel_lock);
    if (!reply->error && reply->fd >= 0 && received_fd < 0)
        reply->error = EMFILE;
    reply->fd = received_fd;
}

int monitor_call(enum monitor_request_type type, uint32_t number, struct span data, int fd,
                 struct monitor_reply *reply)
{
    struct monitor_request request = {.type = type, .number = number};
    struct monitor_reply unused;
    reply = reply ? reply : &unused;
    *reply = (struct monitor_reply){.error = EACCES, .fd = -1};
    if (monitor_is_attached() && data.size < sizeof(request.data)) {
        if (data.size > 0)
            memcpy(request.data, data.data, data.size);
        exchange(&request, offsetof(struct monitor_request, data) + data.size, fd, reply);
    }
    errno = reply->error;
    return reply->error;
}

int monitor_request(enum monitor_request_type type, uint32_t number, struct monitor_reply *reply)
{
    return monitor_call(type, number, span_of(NULL, 0), -1, reply);
}

static int open_by_monitor(const char *path, int flags)
{
    struct monitor_reply reply;
    monitor_call(MONITOR_OPEN, (uint32_t)flags, span_of_string(path), -1, &reply);
    return reply.fd;
}

int privileged_create(const char *path, int flags, mode_t mode)
{
    int fd = shortage_check("open a file", open(path, flags, mode));
    return fd < 0 && errno == EACCES ? open_by_monitor(path, flags) : fd;
}

int privileged_open(const char *path, int flags)
{
    return privileged_create(path, flags, 0600);
}

int privileged_stat(const char *path, struct stat *status)
{
    int result = shortage_check("examine a file", stat(path, status));
    int fd = result != 0 && errno == EACCES ? open_by_monitor(path, O_RDONLY) : -1;
    if (fd < 0)
        return result;
    result = fstat(fd, status);
    close(fd);
    return result;
}

int privileged_bind(int fd, const struct sockaddr *address, socklen_t size)
{
    int result = bind(fd, address, size);
    if (result == 0 || errno != EACCES)
        return result;
    return monitor_call(MONITOR_BIND, 0, span_of(address, size), fd, NULL) ? -1 : 0;
}

void privileged_grow_buffer(int fd, int option, int bytes)
{
    bool receives = option == SO_RCVBUF;
    int forced = receives ? SO_RCVBUFFORCE : SO_SNDBUFFORCE;
    if (setsockopt(fd, SOL_SOCKET, forced, &bytes, sizeof(bytes)) != 0 &&
        monitor_call(receives ? MONITOR_GROW_RECEIVE : MONITOR_GROW_SEND, (uint32_t)bytes,
                     span_of(NULL, 0), fd, NULL) != 0)
        setsockopt(fd, SOL_SOCKET, option, &bytes, sizeof(bytes));
}

// Returns a file in memory with the contents, or -1. libpq wants a key that others cannot read.
static int copy_by_monitor(const char *path)
{
    int source = open_by_monitor(path, O_RDONLY);
    if (source < 0)
        return -1;
    int fd = memfd_create("weir-file", MFD_CLOEXEC);
    if (fd >= 0 && (fchmod(fd, 0400) != 0 || sendfile(fd, source, NULL, FILE_BYTES_MAX) < 0)) {
        close(fd);
        fd = -1;
    }
    close(source);
    return fd;
}

static int compare_copies(const void *a, const void *b)
{
    return strcmp(((const struct copy *)a)->original, ((const struct copy *)b)->original);
}

// Takes `fd`.
static const struct copy *store_copy(const char *path, int fd)
{
    struct copy **found =
        (struct copy **)tfind(&(struct copy){.original = path}, &copies, compare_copies);
    if (found) {
        dup3(fd, (*found)->fd, O_CLOEXEC);
        close(fd);
        return *found;
    }
    struct copy *copy = memory_need(sizeof(*copy) + strlen(path) + 1);
    *copy = (struct copy){.original = memcpy(copy + 1, path, strlen(path) + 1), .fd = fd};
    (void)snprintf(copy->path, sizeof(copy->path), "/proc/self/fd/%d", fd);
    (void)tsearch(copy, &copies, compare_copies);
    return copy;
}

const char *privileged_path(const char *path)
{
    if (!path || !monitor_is_attached() || access(path, R_OK) == 0 || errno != EACCES)
        return path;
    int fd = copy_by_monitor(path);
    if (fd < 0)
        return path;
    pthread_mutex_lock(&copies_lock);
    const struct copy *copy = store_copy(path, fd);
    pthread_mutex_unlock(&copies_lock);
    return copy->path;
}
