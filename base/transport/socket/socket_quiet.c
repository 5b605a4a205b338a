// Short sends that wake nobody. The completion of an ordinary send ends the worker's wait, so a
// lone request would cost two more system calls. docs/design/proxy.md#batched-io
//
// The kernel reads a copy of the bytes. The pieces are released, and the user gets `sent`, at the
// end of the same iteration, as if the copy were the socket's send buffer. Nothing above the
// transport therefore waits for the result. If the transport does, the next iteration does not
// sleep.
#include <errno.h>
#include <string.h>

#include "base/transport/socket/socket_priv.h"

static uint8_t *bytes_of(struct transport *transport, const struct send_copy *copy)
{
    return transport->copied_bytes[copy - transport->copies];
}

bool socket_send_quietly(struct socket_connection *self)
{
    struct transport *transport = self->transport;
    const uint32_t index = (uint32_t)__builtin_ctz(~transport->used_copies);
    if (index == RING_QUIET_MAX || self->in_flight_bytes > SEND_COPY_SIZE || self->credit == 0 ||
        self->stage != STAGE_OPEN)
        return false;
    transport->used_copies |= 1U << index;
    self->copy = &transport->copies[index];
    *self->copy = (struct send_copy){.connection = self, .size = self->in_flight_bytes};
    uint8_t *bytes = bytes_of(transport, self->copy), *end = bytes;
    for (uint32_t i = 0; i < self->in_flight; i++)
        end = mempcpy(end, self->queue->parts[i].iov_base, self->queue->parts[i].iov_len);
    ring_send_quietly(transport->ring, self->fd, bytes, self->copy->size, &self->sending);
    return true;
}

static void release_originals(struct socket_connection *self)
{
    const uint32_t count = self->in_flight;
    if (count == 0)
        return;
    self->in_flight = 0;
    self->owes_sent = true;
    self->transport->counters.sent_bytes += self->in_flight_bytes;
    socket_release_queue(self, count);
}

void sockets_report_sent(struct transport *transport)
{
    for (uint32_t left = transport->used_copies; left; left &= left - 1) {
        struct socket_connection *self = transport->copies[__builtin_ctz(left)].connection;
        release_originals(self);
        if (self->owes_sent && self->stage == STAGE_OPEN && !connection_is_sending(&self->base)) {
            self->owes_sent = false;
            self->base.user->sent(&self->base);
        }
    }
}

bool sockets_need_results(const struct transport *transport)
{
    for (uint32_t left = transport->used_copies; left; left &= left - 1) {
        const struct send_copy *copy = &transport->copies[__builtin_ctz(left)];
        const struct socket_connection *self = copy->connection;
        if (!copy->awaits_space && (connection_is_sending(&self->base) || self->owes_sent ||
                                    self->finish_wanted || self->stage != STAGE_OPEN))
            return true;
    }
    return false;
}

// Returns what the socket has taken of the copy's rest, or a negative errno.
static int32_t send_rest(const struct socket_connection *self)
{
    const struct send_copy *copy = self->copy;
    const ssize_t size = send(self->fd, bytes_of(self->transport, copy) + copy->sent,
                              copy->size - copy->sent, MSG_DONTWAIT | MSG_NOSIGNAL);
    return size < 0 ? -errno : (int32_t)size;
}

void socket_copy_sent(struct socket_connection *self, int32_t result)
{
    struct transport *transport = self->transport;
    struct send_copy *copy = self->copy;
    const bool is_closing = self->stage == STAGE_CLOSING;
    if (copy->awaits_space && !is_closing) {
        if (socket_continues_waiting(self, result))
            return;
        result = result < 0 ? result : send_rest(self);
    }
    release_originals(self);
    copy->sent += result > 0 ? (uint32_t)result : 0;
    const bool is_whole = copy->sent == copy->size;
    if (!is_whole && (result >= 0 || result == -EAGAIN) && !is_closing) {
        copy->awaits_space = true;
        self->credit = 0;
        ring_poll_writable(transport->ring, self->fd, &self->sending);
        return;
    }
    transport->used_copies &= ~(1U << (copy - transport->copies));
    self->copy = NULL;
    self->sends = false;
    if (is_closing) {
        socket_may_go(self);
    } else if (!is_whole) {
        socket_send_failed(self, result);
    } else {
        self->owes_sent |= self->stage != STAGE_OPEN || self->base.blocked;
        socket_send_queue(self);
        socket_send_finish(self);
    }
}
