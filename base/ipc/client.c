#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "base/ipc/handover.h"
#include "base/ipc/ipc_priv.h"
#include "base/os/clock.h"
#include "base/os/monitor_client.h"
#include "base/os/shortage.h"

// Descriptors that may come with one reply; the kernel closes what is more.
#define DESCRIPTORS_MAX 4

struct ipc_client {
    int fd;
    bool broken;      // out of step with the server
    bool asked;       // and the reply was not taken yet
    uint8_t *request; // owned; the frame that is going out
    size_t request_size;
    size_t request_sent;
    uint8_t *reply; // owned; the frame that is coming in
    size_t reply_have;
    int reply_fd; // owned; came with it; -1: none
};

static enum error ipc_connect_error(const char *path, char *why, size_t why_size)
{
    switch (errno) {
    case ENOENT:
    case ECONNREFUSED:
        snprintf(why, why_size,
                 "no process is listening on %s: start the daemon, or specify its socket", path);
        return ERROR_NOT_FOUND;
    case EACCES:
    case EPERM:
        snprintf(why, why_size,
                 "permission denied for %s: run as root or as a member of the socket's group",
                 path);
        return ERROR_PERMISSION;
    case EAGAIN:
        snprintf(why, why_size, "the process listening on %s does not respond: try again", path);
        return ERROR_TIMEOUT;
    default:
        snprintf(why, why_size, "cannot connect to %s: %s", path, strerror(errno));
        return ERROR_SYSTEM;
    }
}

enum error ipc_client_open(const char *path, struct ipc_client **client, char *why, size_t why_size)
{
    struct sockaddr_un address;
    enum error error = ipc_address_of(path, &address, why, why_size);
    if (error)
        return error;
    struct ipc_client *opened = malloc(sizeof(*opened));
    if (!opened) {
        snprintf(why, why_size, "out of memory");
        return ERROR_NO_MEMORY;
    }
    *opened = (struct ipc_client){
        .fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), .reply_fd = -1};
    if (opened->fd < 0) {
        snprintf(why, why_size, "cannot create a socket: %s", strerror(errno));
        error = ERROR_SYSTEM;
        goto fail_free;
    }
    // A Unix socket connects at once or, with a full backlog, not at all (EAGAIN).
    if (connect(opened->fd, (const struct sockaddr *)&address, sizeof(address)) != 0 &&
        (errno != EACCES || monitor_call(MONITOR_CONNECT, 0, span_of(NULL, 0), opened->fd, NULL))) {
        error = ipc_connect_error(path, why, why_size);
        goto fail_close;
    }
    *client = opened;
    return ERROR_NONE;

fail_close:
    close(opened->fd);
fail_free:
    shortage_report("connect to a local socket", errno);
    free(opened);
    return error;
}

struct ipc_client *ipc_client_adopt(int fd)
{
    struct ipc_client *client = malloc(sizeof(*client));
    if (client)
        *client = (struct ipc_client){.fd = fd, .reply_fd = -1};
    return client;
}

// Forgets the exchange under way.
static void ipc_client_clear(struct ipc_client *client)
{
    free(client->request);
    free(client->reply);
    if (client->reply_fd >= 0)
        close(client->reply_fd);
    *client = (struct ipc_client){.fd = client->fd, .broken = client->broken, .reply_fd = -1};
}

void ipc_client_close(struct ipc_client *client)
{
    if (!client)
        return;
    ipc_client_clear(client);
    close(client->fd);
    free(client);
}

int ipc_client_fd(const struct ipc_client *client)
{
    return client->fd;
}

// ERROR_EMPTY: the socket takes no more now.
static enum error ipc_client_send(struct ipc_client *client)
{
    while (client->request_sent < client->request_size) {
        ssize_t n = send(client->fd, client->request + client->request_sent,
                         client->request_size - client->request_sent, MSG_NOSIGNAL);
        if (n >= 0)
            client->request_sent += (size_t)n;
        else if (errno == EAGAIN || errno == EWOULDBLOCK)
            return ERROR_EMPTY;
        else if (errno == EPIPE || errno == ECONNRESET)
            client->request_sent = client->request_size; // maybe after a reply that says why
        else if (shortage_report("send a local request", errno) || errno != EINTR)
            return ERROR_SYSTEM;
    }
    return ERROR_NONE;
}

// Keeps the first descriptor that came and closes all others.
static void ipc_take_descriptors(struct msghdr *message, int *fd)
{
    for (struct cmsghdr *part = CMSG_FIRSTHDR(message); part; part = CMSG_NXTHDR(message, part)) {
        if (part->cmsg_level != SOL_SOCKET || part->cmsg_type != SCM_RIGHTS)
            continue;
        size_t count = (part->cmsg_len - CMSG_LEN(0)) / sizeof(int);
        for (size_t i = 0; i < count; i++) {
            int taken;
            memcpy(&taken, CMSG_DATA(part) + i * sizeof(int), sizeof(int));
            if (*fd < 0)
                *fd = taken;
            else
                close(taken);
        }
    }
}

// Receives what there is of the reply, at most `size` bytes. ERROR_EMPTY where there is nothing
// yet.
static enum error ipc_client_receive_some(struct ipc_client *client, size_t size)
{
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(DESCRIPTORS_MAX * sizeof(int))];
    struct iovec bytes = {.iov_base = client->reply + client->reply_have, .iov_len = size};
    struct msghdr message = {
        .msg_iov = &bytes,
        .msg_iovlen = 1,
        .msg_control = control,
        .msg_controllen = sizeof(control),
    };
    ssize_t n = recvmsg(client->fd, &message, MSG_CMSG_CLOEXEC);
    if (n < 0) {
        if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR)
            return ERROR_EMPTY;
        shortage_report("receive a local reply", errno);
        return errno == ECONNRESET ? ERROR_CLOSED : ERROR_SYSTEM;
    }
    ipc_take_descriptors(&message, &client->reply_fd);
    if (n == 0)
        return ERROR_CLOSED;
    client->reply_have += (size_t)n;
    return ERROR_NONE;
}

// Receives one whole frame.
static enum error ipc_client_receive(struct ipc_client *client)
{
    for (;;) {
        struct span received = span_of(client->reply, client->reply_have);
        size_t want;
        enum error error = ipc_frame_want(received, IPC_REPLY_BYTES_MAX, &want);
        if (error)
            return error;
        if (ipc_frame_is_whole(received, want))
            return ERROR_NONE;
        if (received.size == 0 || received.size == IPC_LENGTH_BYTES) {
            uint8_t *grown = realloc(client->reply, want);
            if (!grown)
                return ERROR_NO_MEMORY;
            client->reply = grown;
        }
        error = ipc_client_receive_some(client, want - received.size);
        if (error)
            return error;
    }
}

static enum error ipc_request_encode(const char *method, json_t *arguments, uint8_t **frame,
                                     size_t *size)
{
    json_t *request = json_object();
    enum error error = ERROR_NO_MEMORY;
    if (json_object_set_new(request, "method", json_string(method)) == 0 &&
        (!arguments || json_object_set(request, "arguments", arguments) == 0))
        error = ipc_frame_encode(request, IPC_REQUEST_BYTES_MAX, frame, size);
    json_decref(request);
    return error;
}

enum error ipc_client_ask(struct ipc_client *client, const char *method, json_t *arguments)
{
    CHECK(!client->asked);
    if (client->broken)
        return ERROR_CLOSED;
    enum error error =
        ipc_request_encode(method, arguments, &client->request, &client->request_size);
    client->asked = !error;
    return error;
}

enum error ipc_client_take(struct ipc_client *client, json_t **reply, int *fd)
{
    if (client->broken)
        return ERROR_CLOSED;
    json_t *message = NULL;
    enum error error = ipc_client_send(client);
    if (!error)
        error = ipc_client_receive(client);
    if (error == ERROR_EMPTY)
        return error;
    if (!error && !client->asked)
        error = ERROR_INVALID;
    if (!error)
        error =
            ipc_reply_parse(ipc_frame_body(span_of(client->reply, client->reply_have)), &message);
    if (!error && fd) {
        bool wanted = json_object_get(message, "result");
        *fd = wanted ? client->reply_fd : -1;
        client->reply_fd = wanted ? -1 : client->reply_fd;
    }
    if (!error)
        *reply = message;
    client->broken = error;
    ipc_client_clear(client);
    return error;
}

// Until there is something to receive, or room for what is left of the request.
static enum error ipc_client_wait(const struct ipc_client *client, uint64_t deadline_ns)
{
    uint64_t now_ns = clock_monotonic_ns();
    if (now_ns >= deadline_ns)
        return ERROR_TIMEOUT;
    short events = client->request_sent < client->request_size ? POLLOUT : POLLIN;
    struct pollfd poll_fd = {.fd = client->fd, .events = events};
    // Rounded up, so that the last fraction of a millisecond is not spun away.
    uint64_t left_ms = (deadline_ns - now_ns) / NANOSECONDS_PER_MILLISECOND + 1;
    int ready = poll(&poll_fd, 1, left_ms < INT32_MAX ? (int)left_ms : INT32_MAX);
    if (ready < 0 && errno != EINTR)
        return ERROR_SYSTEM;
    return ERROR_NONE; // ready, or the caller comes back to see that the time is over
}

enum error ipc_client_call(struct ipc_client *client, const char *method, json_t *arguments,
                           int timeout_ms, json_t **reply, int *fd)
{
    CHECK(timeout_ms >= 0);
    uint64_t deadline_ns =
        clock_monotonic_ns() + (uint64_t)timeout_ms * NANOSECONDS_PER_MILLISECOND;
    enum error error = ipc_client_ask(client, method, arguments);
    if (error)
        return error; // nothing was sent: still in step
    while ((error = ipc_client_take(client, reply, fd)) == ERROR_EMPTY) {
        error = ipc_client_wait(client, deadline_ns);
        if (error) {
            client->broken = true;
            ipc_client_clear(client);
            return error;
        }
    }
    return error;
}
