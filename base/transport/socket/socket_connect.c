// How a socket gets from SOCKET_UNCONNECTED to SOCKET_OPEN.
#include <errno.h>
#include <linux/tcp.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/transport/socket/fallback.h"
#include "base/transport/socket/liveness.h"
#include "base/transport/socket/socket_priv.h"

struct socket_fallback {
    struct transport_address address;
    uint64_t keepalive_ns;
    int32_t first_result; // 0 until the first address has failed
};

static int create_socket(sa_family_t family)
{
    int fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 && family != AF_UNIX)
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    return fd;
}

void transport_set_fallback(struct connection *connection, struct transport_address address,
                            uint64_t keepalive_ns)
{
    struct socket_connection *self = socket_of(connection);
    CHECK(self->closing == SOCKET_CONNECTING && !self->fallback);
    if ((self->fallback = malloc(sizeof(*self->fallback))))
        *self->fallback = (struct socket_fallback){address, keepalive_ns, 0};
}

// Takes the result of a connect. Returns true if another one has started, on a new socket.
static bool fall_back(struct socket_connection *self, int32_t *result)
{
    struct socket_fallback *fallback = self->fallback;
    const struct transport_address *address = &fallback->address;
    bool is_due = *result < 0 && self->closing == SOCKET_CONNECTING && !fallback->first_result;
    int fd = is_due ? create_socket(address->socket.any.sa_family) : -1;
    if (fd < 0) {
        if (*result < 0 && fallback->first_result)
            *result = fallback->first_result;
        free(fallback);
        self->fallback = NULL;
        return false;
    }
    fallback->first_result = *result;
    if (self->fd >= 0)
        close(self->fd);
    self->fd = fd;
    self->error = 0;
    if (fallback->keepalive_ns)
        transport_keep_alive(&self->base, fallback->keepalive_ns);
    ring_connect(self->transport->ring, fd, &address->socket.any, address->size,
                 &self->close_operation);
    return true;
}

static void connected(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct socket_connection *self = SOCKET_FROM(operation, close_operation);
    if (self->fd < 0) // socket() has failed
        result = -self->error;
    if (self->fallback && fall_back(self, &result))
        return;
    if (self->closing == SOCKET_CONNECT_CANCELLED) {
        SOCKET_MOVE(self, closing, SOCKET_CANCELLING);
        socket_may_go(self);
        return;
    }
    if (result < 0) {
        socket_fail(self, result);
        return;
    }
    SOCKET_MOVE(self, closing, SOCKET_OPEN);
    self->received_ns = self->transport->now_ns;
    self->transport->counters.connected++;
    self->base.user->connected(&self->base);
    if (socket_is_active(self)) {
        socket_start_receiving(self);
        socket_send_queue(self);
        socket_send_finish(self);
    }
}

// If socket() fails for another cause than a shortage, such as a host without IPv6, the connect
// fails with that error.
static struct connection *open_socket(struct transport *transport, sa_family_t family)
{
    errno = EMFILE;
    const int fd = transport_claim_descriptor(transport) ? create_socket(family) : -1;
    const int error = fd < 0 ? errno : 0;
    const bool is_short = fd < 0 && connection_fault_is_local(connection_fault_of(error));
    struct connection *connection = is_short ? NULL : socket_connection_create(transport, fd);
    if (!connection) {
        transport->counters.refused++;
        if (fd >= 0)
            close(fd);
        errno = is_short ? error : ENOMEM;
        return NULL;
    }
    socket_of(connection)->closing = SOCKET_UNCONNECTED; // its first state
    socket_of(connection)->close_operation.done = connected;
    socket_of(connection)->error = (uint16_t)error;
    return connection;
}

struct connection *transport_open_local(struct transport *transport)
{
    return open_socket(transport, AF_UNIX);
}

// The call never waits. The ring would repeat it many times if the listen queue is full.
bool transport_connect_local(struct connection *connection, const struct transport_address *address)
{
    struct socket_connection *self = socket_of(connection);
    CHECK(self->closing == SOCKET_UNCONNECTED);
    int result = connect(self->fd, &address->socket.any, address->size) == 0 ? 0 : -errno;
    if (result == -EAGAIN)
        return false;
    self->error = (uint16_t)-result;
    SOCKET_MOVE(self, closing, SOCKET_CONNECT_RETURNED);
    self->short_reads = 1; // the first receive waits for the peer, instead of trying in vain
    socket_wait(self);
    return true;
}

struct connection *transport_connect(struct transport *transport,
                                     const struct transport_address *address,
                                     const struct connection_user *user, void *context)
{
    struct connection *connection = open_socket(transport, address->socket.any.sa_family);
    if (!connection)
        return NULL;
    connection_use(connection, user, context);
    struct socket_connection *self = socket_of(connection);
    SOCKET_MOVE(self, closing, SOCKET_CONNECTING);
    ring_connect(transport->ring, self->fd, &address->socket.any, address->size,
                 &self->close_operation);
    return connection;
}

bool connection_is_connecting(struct connection *connection)
{
    return socket_is_connecting(socket_below(connection));
}
