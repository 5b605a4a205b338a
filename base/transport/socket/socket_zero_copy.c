// Zero-copy sends. The kernel reads the pieces until the peer has acknowledged them, so a send
// holds its buffers until its notification. The next send does not wait for that.
// docs/design/log.md#zero-copy-send
#include "base/transport/socket/socket_priv.h"

#define ZERO_COPY_MIN (64U << 10) // bytes

struct pinned_send {
    struct ring_operation operation; // first
    struct socket_connection *socket;
    struct buffer *buffers[CONNECTION_PIECES]; // held
    uint32_t count, size, sent;
};

static void fall_back(struct socket_connection *self)
{
    self->transport->counters.zero_copy_fallbacks += self->base.zero_copy_limit > 0;
    self->base.zero_copy_limit = 0;
}

static void notified(struct ring_operation *operation, int32_t was_copied, uint32_t flags)
{
    struct pinned_send *send = (struct pinned_send *)operation;
    struct socket_connection *self = send->socket;
    struct transport *transport = self->transport;
    if (was_copied)
        fall_back(self);
    else if (self->base.zero_copy_limit > 0)
        transport->counters.zero_copy_bytes += send->sent;
    for (uint32_t i = 0; i < send->count; i++)
        buffer_release(transport->buffers, send->buffers[i]);
    transport->pinned_bytes -= send->size;
    buffers_free(transport->buffers, send, sizeof(*send));
    self->pinned_sends--;
    socket_owe_sent(self); // the user, a FIN or a close may have waited for this
}

// An old kernel, a Unix socket and the locked memory limit all show as a failed send. So any
// failure counts as a short send, and an ordinary one sends the rest.
static void sent(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct pinned_send *send = (struct pinned_send *)operation;
    struct socket_connection *self = send->socket;
    operation->done = notified;
    send->sent = result > 0 ? (uint32_t)result : 0;
    if (send->sent < send->size)
        fall_back(self);
    socket_sent(&self->send_operation, (int32_t)send->sent, 0);
    if (!(flags & RING_MORE))
        notified(operation, 0, 0);
}

bool socket_send_zero_copy(struct socket_connection *self)
{
    struct transport *transport = self->transport;
    if (self->in_flight_bytes < ZERO_COPY_MIN ||
        transport->pinned_bytes >= self->base.zero_copy_limit)
        return false;
    struct pinned_send *send = buffers_allocate(transport->buffers, sizeof(*send));
    if (!send)
        return false;
    *send = (struct pinned_send){.operation.done = sent,
                                 .socket = self,
                                 .count = self->in_flight,
                                 .size = self->in_flight_bytes};
    for (uint32_t i = 0; i < send->count; i++) {
        send->buffers[i] = self->queue->buffers[i];
        buffer_hold(send->buffers[i]);
    }
    transport->pinned_bytes += send->size;
    self->pinned_sends++;
    SOCKET_MOVE(self, sending, SEND_ZERO_COPY);
    self->queue->zero_copy = &send->operation;
    self->queue->message =
        (struct msghdr){.msg_iov = self->queue->parts, .msg_iovlen = send->count};
    ring_send_zero_copy(transport->ring, self->fd, &self->queue->message, &send->operation);
    return true;
}

// Connecting to AF_UNSPEC discards the send buffer at once: see connect(2).
void socket_abort_zero_copy(struct socket_connection *self)
{
    const struct sockaddr none = {.sa_family = AF_UNSPEC};
    self->base.zero_copy_limit = 0;
    if (self->pinned_sends > 0 && connect(self->fd, &none, sizeof(none)) < 0)
        socket_set_reset(self, true);
}
