// The server is a loop's guest: it owns an epoll of its listening socket and its peers, never
// blocks, and does one thing a peer at a time: receive a request, answer it, send the reply.
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/bytes/nearest.h"
#include "base/check.h"
#include "base/ipc/handover.h"
#include "base/ipc/ipc_priv.h"
#include "base/ipc/listener.h"
#include "base/log.h"
#include "base/number.h"
#include "base/os/acceptor.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/os/shortage.h"

#define EXCHANGE_NS  (10ull * NANOSECONDS_PER_SECOND) // of a request to come, of a reply to go
#define IDLE_NS      (5ull * NANOSECONDS_PER_SECOND)  // a client that watches asks more often
#define LISTENER     IPC_CLIENTS_MAX // its number among the epoll's events; below: a peer's
#define WHY_SIZE     256
#define METHOD_SHOWN 64 // bytes of a method's name that are said again

struct ipc_peer {
    int fd;            // -1: free
    uint64_t since_ns; // when it began to be idle, to send its request, or to take its reply
    uint8_t *request;  // owned; the frame that is coming in
    size_t request_have;
    uint8_t *reply; // owned; NULL: none is going out
    size_t reply_size;
    size_t reply_sent;
    int reply_fd; // owned; goes with the reply's first bytes; -1: none
    bool has_asked;
    bool closing;   // after the reply
    bool postponed; // `request` is whole and waits for ipc_server_resume(); not in the epoll
};

struct ipc_server {
    const struct ipc_method *methods; // borrowed
    void *context;                    // borrowed
    const char **method_names;        // owned; of `method_count`
    size_t method_count;
    struct ipc_listener listener;
    struct acceptor acceptor;
    bool owns_path; // closing removes the socket's file
    int epoll_fd;
    struct ipc_server_counts counts;
    struct ipc_peer peers[IPC_CLIENTS_MAX];
};

static struct ipc_server *ipc_server_new(const struct ipc_method *methods, void *context)
{
    struct ipc_server *server = calloc(1, sizeof(*server));
    if (!server)
        return NULL;
    server->methods = methods;
    server->context = context;
    while (methods[server->method_count].name)
        server->method_count++;
    server->method_names = calloc(server->method_count + 1, sizeof(*server->method_names));
    if (!server->method_names) {
        free(server);
        return NULL;
    }
    for (size_t i = 0; i < server->method_count; i++)
        server->method_names[i] = methods[i].name;
    for (size_t i = 0; i < IPC_CLIENTS_MAX; i++)
        server->peers[i] = (struct ipc_peer){.fd = -1, .reply_fd = -1};
    return server;
}

// Borrows the listener unless it succeeds.
static enum error ipc_server_start(const struct ipc_listener *listener,
                                   const struct ipc_method *methods, void *context,
                                   struct ipc_server **server, char *why, size_t why_size)
{
    const char *path = listener->address.sun_path;
    struct epoll_event event = {.events = EPOLLIN, .data.u32 = LISTENER};
    int epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    enum error error = ERROR_NONE;
    struct ipc_server *opened = NULL;
    if (epoll_fd < 0 ||
        (listener->fd >= 0 && epoll_ctl(epoll_fd, EPOLL_CTL_ADD, listener->fd, &event) != 0))
        error = error_explain(why, why_size, ERROR_SYSTEM, "cannot listen on %s: %s", path,
                              strerror(errno));
    else if (!(opened = ipc_server_new(methods, context)))
        error = error_explain(why, why_size, ERROR_NO_MEMORY, "cannot listen on %s: %s", path,
                              error_text(ERROR_NO_MEMORY));
    if (opened) {
        opened->listener = *listener;
        opened->epoll_fd = epoll_fd;
        opened->acceptor = (struct acceptor){listener->fd, epoll_fd, LISTENER, 0};
        *server = opened;
    } else if (epoll_fd >= 0) {
        close(epoll_fd);
    }
    return error;
}

enum error ipc_server_open(const char *path, const struct ipc_method *methods, void *context,
                           struct ipc_server **server, char *why, size_t why_size)
{
    struct ipc_listener listener;
    enum error error = ipc_listener_open(path, IPC_CLIENTS_MAX, &listener, why, why_size);
    if (error)
        return error;
    error = ipc_server_start(&listener, methods, context, server, why, why_size);
    if (error)
        ipc_listener_close(&listener);
    else
        (*server)->owns_path = true;
    return error;
}

enum error ipc_server_inherit(int fd, const char *path, const struct ipc_method *methods,
                              void *context, struct ipc_server **server, char *why, size_t why_size)
{
    struct ipc_listener listener = {.fd = fd};
    struct stat status;
    if (lstat(path, &status) == 0) {
        listener.device = status.st_dev;
        listener.inode = status.st_ino;
    }
    enum error error = ipc_address_of(path, &listener.address, why, why_size);
    if (!error)
        error = ipc_server_start(&listener, methods, context, server, why, why_size);
    if (error)
        close(fd);
    return error;
}

static void ipc_peer_close(struct ipc_peer *peer)
{
    close(peer->fd); // leaves the epoll with it
    if (peer->reply_fd >= 0)
        close(peer->reply_fd);
    free(peer->request);
    free(peer->reply);
    *peer = (struct ipc_peer){.fd = -1, .reply_fd = -1};
}

void ipc_server_close(struct ipc_server *server)
{
    if (!server)
        return;
    for (size_t i = 0; i < IPC_CLIENTS_MAX; i++)
        if (server->peers[i].fd >= 0)
            ipc_peer_close(&server->peers[i]);
    if (server->owns_path)
        ipc_listener_close(&server->listener);
    else
        close(server->listener.fd);
    close(server->epoll_fd);
    free(server->method_names);
    free(server);
}

int ipc_server_socket(const struct ipc_server *server)
{
    return server->listener.fd;
}

void ipc_server_own_path(struct ipc_server *server, bool owns)
{
    server->owns_path = owns;
}

int ipc_server_fd(const struct ipc_server *server)
{
    return server->epoll_fd;
}

struct ipc_server_counts ipc_server_counts(const struct ipc_server *server)
{
    return server->counts;
}

// The frame of a reply; one that is too large becomes an error that says so. NULL: out of memory.
static uint8_t *ipc_reply_frame(struct ipc_reply *reply, size_t *size)
{
    uint8_t *frame = NULL;
    json_t *message = ipc_reply_message(reply);
    enum error error =
        message ? ipc_frame_encode(message, IPC_REPLY_BYTES_MAX, &frame, size) : ERROR_NO_MEMORY;
    json_decref(message);
    if (error == ERROR_TOO_LARGE) {
        struct ipc_reply apology = {.fd = -1};
        ipc_reply_error(&apology, "reply-too-large", "request less data at a time",
                        "the reply is larger than %u MiB", IPC_REPLY_BYTES_MAX >> 20);
        return ipc_reply_frame(&apology, size);
    }
    return error ? NULL : frame;
}

static void ipc_answer_unknown(const struct ipc_server *server, const char *method,
                               struct ipc_reply *reply)
{
    char remedy[sizeof(reply->remedy)];
    const char *nearest = nearest_word(method, server->method_names, server->method_count);
    if (nearest) {
        snprintf(remedy, sizeof(remedy), "did you mean %s?", nearest);
    } else {
        size_t used = (size_t)snprintf(remedy, sizeof(remedy), "available methods:");
        for (size_t i = 0; i < server->method_count && used < sizeof(remedy); i++)
            used += (size_t)snprintf(remedy + used, sizeof(remedy) - used, " %s",
                                     server->method_names[i]);
    }
    ipc_reply_error(reply, "unknown-method", remedy, "unknown method %.*s", METHOD_SHOWN, method);
}

static void ipc_answer_malformed(struct ipc_server *server, struct ipc_peer *peer, const char *why,
                                 struct ipc_reply *reply)
{
    server->counts.malformed++;
    peer->closing = true; // where the next request starts is anyone's guess
    ipc_reply_error(reply, "malformed-request",
                    "send the length, followed by {\"method\": \"...\", \"arguments\": {...}}",
                    "%s", why);
}

static void ipc_answer(struct ipc_server *server, struct ipc_peer *peer, struct ipc_reply *reply)
{
    char why[WHY_SIZE];
    struct ipc_request request;
    struct span body = ipc_frame_body(span_of(peer->request, peer->request_have));
    if (ipc_request_parse(body, &request, why, sizeof(why)) != ERROR_NONE) {
        ipc_answer_malformed(server, peer, why, reply);
        return;
    }
    const struct ipc_method *method = server->methods;
    while (method->name && strcmp(method->name, request.method) != 0)
        method++;
    reply->method = method;
    if (method->name)
        method->handle(server->context, request.arguments, reply);
    else
        ipc_answer_unknown(server, request.method, reply);
    ipc_request_fini(&request);
}

// Makes `reply` what the peer is sent next. False: the peer cannot be kept.
static bool ipc_peer_reply(struct ipc_peer *peer, struct ipc_reply *reply)
{
    if (reply->fd_given)
        peer->reply_fd = reply->fd;
    free(peer->request);
    peer->request = NULL;
    peer->request_have = 0;
    peer->has_asked = true;
    peer->reply = ipc_reply_frame(reply, &peer->reply_size);
    peer->reply_sent = 0;
    if (!peer->reply)
        return false;
    // The handler may close its descriptor before the socket takes it.
    if (reply->fd >= 0 && !reply->fd_given && !reply->code) {
        peer->reply_fd =
            shortage_check("serve a local client", fcntl(reply->fd, F_DUPFD_CLOEXEC, 0));
        return peer->reply_fd >= 0;
    }
    return true;
}

static ssize_t ipc_send(int socket, const uint8_t *data, size_t size, int fd)
{
    struct iovec bytes = {.iov_base = (void *)(uintptr_t)data, .iov_len = size};
    struct msghdr message = {.msg_iov = &bytes, .msg_iovlen = 1};
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))] = {0};
    if (fd >= 0) {
        message.msg_control = control;
        message.msg_controllen = sizeof(control);
        struct cmsghdr *part = CMSG_FIRSTHDR(&message);
        part->cmsg_level = SOL_SOCKET;
        part->cmsg_type = SCM_RIGHTS;
        part->cmsg_len = CMSG_LEN(sizeof(int));
        memcpy(CMSG_DATA(part), &fd, sizeof(int));
    }
    return sendmsg(socket, &message, MSG_NOSIGNAL);
}

static bool ipc_may_retry(int error)
{
    shortage_report("serve a local client", error);
    return error == EAGAIN || error == EINTR;
}

// Sends what the socket takes. False: the peer is gone, or done with.
static bool ipc_peer_send(struct ipc_peer *peer, uint64_t now_ns)
{
    while (peer->reply_sent < peer->reply_size) {
        ssize_t n = ipc_send(peer->fd, peer->reply + peer->reply_sent,
                             peer->reply_size - peer->reply_sent, peer->reply_fd);
        if (n < 0)
            return ipc_may_retry(errno);
        fd_close(&peer->reply_fd);
        peer->reply_sent += (size_t)n;
    }
    free(peer->reply);
    peer->reply = NULL;
    peer->since_ns = now_ns;
    return !peer->closing;
}

// Receives up to one request. `*reply` is set up and `*answered` true when it is time to answer.
// False: the peer is gone.
static bool ipc_peer_receive(struct ipc_server *server, struct ipc_peer *peer, uint64_t now_ns,
                             struct ipc_reply *reply, bool *answered)
{
    for (;;) {
        size_t want;
        struct span received = span_of(peer->request, peer->request_have);
        enum error error = ipc_frame_want(received, IPC_REQUEST_BYTES_MAX, &want);
        if (error) {
            ipc_answer_malformed(server, peer,
                                 error == ERROR_TOO_LARGE ? "the request exceeds the size limit"
                                                          : "the request is empty",
                                 reply);
            *answered = true;
            return true;
        }
        if (ipc_frame_is_whole(received, want)) {
            ipc_answer(server, peer, reply);
            *answered = true;
            return true;
        }
        if (peer->request_have == 0 || peer->request_have == IPC_LENGTH_BYTES) {
            uint8_t *grown = realloc(peer->request, want);
            if (!grown)
                return false;
            peer->request = grown;
        }
        ssize_t n =
            recv(peer->fd, peer->request + peer->request_have, want - peer->request_have, 0);
        if (n < 0)
            return ipc_may_retry(errno);
        if (n == 0)
            return false;
        if (peer->request_have == 0)
            peer->since_ns = now_ns;
        peer->request_have += (size_t)n;
    }
}

static bool ipc_peer_turn(struct ipc_server *server, struct ipc_peer *peer, uint64_t now_ns)
{
    bool sending = peer->reply != NULL;
    if (!sending) {
        struct ipc_reply reply = {.fd = -1};
        bool answered = false;
        if (!ipc_peer_receive(server, peer, now_ns, &reply, &answered))
            return false;
        if (!answered)
            return true;
        if (reply.postponed) {
            peer->postponed = true;
            return epoll_ctl(server->epoll_fd, EPOLL_CTL_DEL, peer->fd, NULL) == 0;
        }
        if (!ipc_peer_reply(peer, &reply))
            return false;
        peer->since_ns = now_ns;
    }
    if (!ipc_peer_send(peer, now_ns))
        return false;
    bool still_sending = peer->reply != NULL;
    if (still_sending == sending)
        return true;
    // A peer that does not take its reply is not read from: it waits, we do not gather.
    struct epoll_event event = {
        .events = still_sending ? EPOLLOUT : EPOLLIN,
        .data.u32 = (uint32_t)(peer - server->peers),
    };
    return epoll_ctl(server->epoll_fd, EPOLL_CTL_MOD, peer->fd, &event) == 0;
}

// One too many: told so as far as its empty socket takes it, and closed.
static void ipc_server_refuse(struct ipc_server *server, int fd)
{
    struct ipc_reply reply = {.fd = -1};
    ipc_reply_error(&reply, "too-many-clients", "close a connection, or try again later",
                    "the limit of %u clients is reached", IPC_CLIENTS_MAX);
    size_t size;
    uint8_t *frame = ipc_reply_frame(&reply, &size);
    if (frame)
        (void)ipc_send(fd, frame, size, -1);
    free(frame);
    close(fd);
    server->counts.refused++;
}

static bool ipc_peer_is_busy(const struct ipc_peer *peer)
{
    return peer->request_have > 0 || peer->reply;
}

// A place for one more: a free one, or that of who has asked nothing for longest. The number of
// places: there is none.
static uint32_t ipc_server_place(struct ipc_server *server, uint64_t now_ns)
{
    uint32_t idlest = IPC_CLIENTS_MAX;
    for (uint32_t i = 0; i < IPC_CLIENTS_MAX; i++) {
        const struct ipc_peer *peer = &server->peers[i];
        if (peer->fd < 0)
            return i;
        if (ipc_peer_is_busy(peer) || now_ns - peer->since_ns < IDLE_NS)
            continue;
        if (idlest == IPC_CLIENTS_MAX || peer->since_ns < server->peers[idlest].since_ns)
            idlest = i;
    }
    if (idlest < IPC_CLIENTS_MAX) {
        ipc_peer_close(&server->peers[idlest]);
        server->counts.stalled++;
    }
    return idlest;
}

static void ipc_server_accept(struct ipc_server *server, uint64_t now_ns)
{
    int fd = acceptor_take(&server->acceptor, ACCEPT_POSSIBLE, now_ns);
    if (fd < 0)
        return;
    ipc_server_adopt(server, fd, now_ns);
}

void ipc_server_adopt(struct ipc_server *server, int fd, uint64_t now_ns)
{
    uint32_t place = ipc_server_place(server, now_ns);
    if (place == IPC_CLIENTS_MAX) {
        ipc_server_refuse(server, fd);
        return;
    }
    struct epoll_event event = {.events = EPOLLIN, .data.u32 = place};
    if (epoll_ctl(server->epoll_fd, EPOLL_CTL_ADD, fd, &event) != 0) {
        acceptor_fail(&server->acceptor, errno, now_ns);
        close(fd);
        return;
    }
    server->peers[place].fd = fd;
    server->peers[place].since_ns = now_ns;
    server->counts.accepted++;
}

// Returns the time at which the peer counts as stalled, or UINT64_MAX.
static uint64_t ipc_peer_due_ns(const struct ipc_peer *peer)
{
    return ipc_peer_is_busy(peer) && !peer->postponed ? peer->since_ns + EXCHANGE_NS : UINT64_MAX;
}

uint64_t ipc_server_due_ns(const struct ipc_server *server)
{
    uint64_t due_ns = server->acceptor.retry_ns ? server->acceptor.retry_ns : UINT64_MAX;
    for (size_t i = 0; i < IPC_CLIENTS_MAX; i++)
        due_ns = min_u64(due_ns, ipc_peer_due_ns(&server->peers[i]));
    return due_ns;
}

static void ipc_server_close_stalled(struct ipc_server *server, uint64_t now_ns)
{
    for (size_t i = 0; i < IPC_CLIENTS_MAX; i++) {
        struct ipc_peer *peer = &server->peers[i];
        if (now_ns >= ipc_peer_due_ns(peer)) {
            ipc_peer_close(peer);
            server->counts.stalled++;
        }
    }
}

void ipc_server_close_idle(struct ipc_server *server)
{
    for (size_t i = 0; i < IPC_CLIENTS_MAX; i++) {
        if (server->peers[i].has_asked && !ipc_peer_is_busy(&server->peers[i]))
            ipc_peer_close(&server->peers[i]);
    }
}

void ipc_server_turn(struct ipc_server *server, uint64_t now_ns)
{
    struct epoll_event events[IPC_CLIENTS_MAX + 1];
    acceptor_resume(&server->acceptor, now_ns);
    int count = epoll_wait(server->epoll_fd, events, IPC_CLIENTS_MAX + 1, 0);
    CHECK(count >= 0 || errno == EINTR);
    bool accepting = false;
    for (int i = 0; i < count; i++) {
        uint32_t number = events[i].data.u32;
        if (number == LISTENER) {
            accepting = true;
            continue;
        }
        struct ipc_peer *peer = &server->peers[number];
        if (!ipc_peer_turn(server, peer, now_ns))
            ipc_peer_close(peer);
    }
    ipc_server_close_stalled(server, now_ns);
    // Last, when all who left have made room. One a turn: the epoll stays readable for the next.
    if (accepting)
        ipc_server_accept(server, now_ns);
}

void ipc_server_resume(struct ipc_server *server, uint64_t now_ns)
{
    for (uint32_t i = 0; i < IPC_CLIENTS_MAX; i++) {
        struct ipc_peer *peer = &server->peers[i];
        if (!peer->postponed)
            continue;
        peer->postponed = false;
        struct epoll_event event = {.events = EPOLLIN, .data.u32 = i};
        if (shortage_check("add to an epoll",
                           epoll_ctl(server->epoll_fd, EPOLL_CTL_ADD, peer->fd, &event)) != 0 ||
            !ipc_peer_turn(server, peer, now_ns))
            ipc_peer_close(peer);
    }
}
