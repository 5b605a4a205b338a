// Short sends that wake nobody. The completion of an ordinary send ends the worker's wait, so a
// lone request would cost two more system calls. docs/design/proxy.md#batched-io
//
// The kernel reads a copy of the bytes. The pieces are released, and the user gets `sent`, at the
// end of the same iteration, as if the copy were the socket's send buffer. Nothing above the
// transport therefore waits for the result. If the transport does, the next iteration does not
// sleep. What a full socket has not taken waits for space like any other send.
#include <errno.h>
#include <string.h>

#include "base/transport/socket/socket_priv.h"

bool socket_send_quietly(struct socket_connection *self)
{
    struct transport *transport = self->transport;
    if (!quiet_sends_fit(transport->quiet, self->in_flight_bytes) || self->credit == 0 ||
        !socket_is_open(self))
        return false;
    SOCKET_MOVE(self, sending, SEND_QUIET);
    ring_send_quietly(transport->ring, self->fd, self->queue->parts, self->in_flight,
                      &self->send_operation);
    return true;
}

static void release_originals(struct socket_connection *self)
{
    const uint32_t count = self->in_flight;
    if (count == 0)
        return;
    self->in_flight = 0;
    self->transport->counters.sent_bytes += self->in_flight_bytes;
    socket_release_queue(self, count);
}

// Returns the socket of the lowest bit in `slots`.
static struct socket_connection *first_sender(const struct transport *transport, uint32_t slots)
{
    return SOCKET_FROM(transport->quiet->sends[__builtin_ctz(slots)].operation, send_operation);
}

void sockets_report_sent(struct transport *transport)
{
    for (uint32_t left = transport->quiet->used; left; left &= left - 1) {
        struct socket_connection *self = first_sender(transport, left);
        if (self->sending != SEND_QUIET)
            continue;
        release_originals(self);
        if (socket_is_open(self) && !connection_is_sending(&self->base)) {
            SOCKET_MOVE(self, sending, SEND_QUIET_REPORTED);
            self->base.user->sent(&self->base);
        }
    }
}

// Returns true if neither the user nor a close waits for the result.
static bool is_reported(const struct socket_connection *self)
{
    return self->sending == SEND_QUIET_REPORTED && !connection_is_sending(&self->base) &&
           !self->finish_wanted && socket_is_open(self);
}

bool sockets_need_results(const struct transport *transport)
{
    for (uint32_t left = transport->quiet->used; left; left &= left - 1) {
        if (!is_reported(first_sender(transport, left)))
            return true;
    }
    return false;
}

// Moves the unsent bytes out of the ring's slot, which other connections need.
static __attribute__((noinline)) void keep_rest(struct socket_connection *self, int32_t result,
                                                uint32_t slot)
{
    struct transport *transport = self->transport;
    const uint32_t sent = (uint32_t)MAX(result, 0), size = self->in_flight_bytes - sent;
    const bool is_full = result >= 0 || result == -EAGAIN;
    if (is_full && (self->rest = buffer_create(transport->buffers, size)))
        memcpy(self->rest->data, transport->quiet->bytes[slot] + sent, size);
    release_originals(self);
    self->credit = 0;
    if (self->rest)
        socket_await_space(self, SEND_QUIET_SHORT);
    else
        socket_send_failed(self, is_full ? -ENOMEM : result);
}

int32_t socket_send_rest(struct socket_connection *self)
{
    struct buffer *rest = self->rest;
    const ssize_t size = send(self->fd, rest->data + rest->begins, rest->capacity - rest->begins,
                              MSG_DONTWAIT | MSG_NOSIGNAL);
    if (size < 0)
        return -errno;
    rest->begins += (uint32_t)size;
    if (rest->begins < rest->capacity)
        return -EAGAIN;
    buffer_release(self->transport->buffers, rest);
    self->rest = NULL;
    return 0;
}

void socket_sent_quietly(struct socket_connection *self, int32_t result, uint32_t flags)
{
    if (result != (int32_t)self->in_flight_bytes) {
        keep_rest(self, result, ring_flags_buffer(flags));
        return;
    }
    if (self->sending == SEND_QUIET_REPORTED && !self->base.blocked && socket_is_open(self)) {
        SOCKET_MOVE(self, sending, SEND_IDLE);
    } else {
        release_originals(self);
        SOCKET_MOVE(self, sending, SEND_DONE);
    }
    socket_send_queue(self);
    socket_send_finish(self);
}
