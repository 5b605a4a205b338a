// Moves bytes to a socket without copying them, from another socket or from a pipe.
// docs/design/proxy.md#handshakes-and-splicing
//
// One pipe serves the whole worker, and whatever the client's socket does not take is read back
// into memory. A slow client thus holds no pipe, and back-pressure keeps one code path.
#include <errno.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "base/transport/socket/socket_priv.h"

bool connection_can_splice(const struct connection *connection)
{
    return connection->ops == &socket_ops &&
           !((const struct socket_connection *)connection)->transport->splicer.is_unsupported;
}

// Spliced bytes would overtake queued ones.
static bool is_idle(const struct socket_connection *target)
{
    return socket_is_open(target) && !socket_has_unsent(target) && !target->finish_wanted &&
           target->sending != SEND_FAILED;
}

uint32_t connection_send_pipe(struct connection *connection, int pipe_fd, uint32_t size, bool fills)
{
    struct socket_connection *self = socket_of(connection);
    if (!is_idle(self))
        return 0;
    size_t sent = splicer_send_pipe(&self->transport->splicer, pipe_fd, self->fd, size, 0);
    self->transport->counters.sent_bytes += sent;
    if (fills && sent == size)
        socket_note_spliced(self, size);
    else if (sent > 0)
        socket_await_space(self, SEND_AWAITING_SPACE);
    return (uint32_t)sent;
}

static bool set_unsent_limit(const struct socket_connection *self, int bytes)
{
    return setsockopt(self->fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof(bytes)) == 0;
}

// With a TCP_NOTSENT_LOWAT of 1, a socket is writable only when it has nothing left to transmit.
bool connection_await_drain(struct connection *connection)
{
    struct socket_connection *self = socket_of(connection);
    if (!is_idle(self) || !set_unsent_limit(self, 1))
        return false;
    socket_await_space(self, SEND_AWAITING_DRAIN);
    return true;
}

void socket_end_drain(struct socket_connection *self)
{
    set_unsent_limit(self, 0); // the system's default
}

// Empties the pipe into the target's queue, where the bytes are charged to the slow peer. Returns
// their number, or 0 without memory.
static uint32_t queue_rest(struct socket_connection *self, struct connection *target, uint32_t size)
{
    struct splicer *splicer = &self->transport->splicer;
    struct piece rest;
    uint8_t *data = piece_create(self->transport->buffers, size, &rest);
    if (!data) {
        splicer_close(splicer);
        socket_receive_failed(self, -ENOMEM);
        return 0;
    }
    CHECK(read(splicer->pipe[0], data, size) == size);
    socket_of(target)->credit = 0;
    connection_send(target, &rest, 1);
    return size;
}

bool socket_splice(struct socket_connection *self)
{
    struct transport *transport = self->transport;
    struct connection *base = &self->base;
    uint64_t size = 0;
    struct connection *to = base->user->splice_target(base, &size);
    if (!to || to->ops != &socket_ops || !is_idle(socket_of(to)))
        return false;
    uint32_t window = transport_limit_window(transport, connection_window(to, WINDOW_MAX));
    size_t sent = 0;
    const ssize_t received =
        splicer_relay(&transport->splicer, self->fd, socket_of(to)->fd, MIN(size, window), &sent);
    if (received < 0 && received != -EAGAIN && connection_has_ended(base)) {
        socket_receive_failed(self, (int32_t)received); // the kernel reports it only once
        return true;
    }
    if (received <= 0)
        return false;
    transport->counters.sent_bytes += sent;
    if (sent > 0)
        socket_note_spliced(socket_of(to), (uint32_t)sent);
    if ((size_t)received > sent) {
        socket_note_lost_error(socket_of(to));
        sent += queue_rest(self, to, (uint32_t)((size_t)received - sent));
    }
    transport->counters.received_bytes += sent;
    self->received_ns = transport->now_ns;
    if (sent > 0)
        base->user->spliced(base, (uint32_t)sent);
    return true;
}
