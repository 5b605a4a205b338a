// The receiving machine. It reads in one of three ways:
//  - A new connection gets one small buffer from the ring at a time.
//  - After a few short messages, one multishot receive serves all further ones.
//  - A connection that carries much, and any while memory is short, waits until it is readable. It
//    then reads as much as its user's window allows, so nothing is read that cannot be passed on.
// docs/design/proxy.md#memory
#include <errno.h>

#include "base/os/shortage.h"
#include "base/transport/socket/socket_priv.h"

// Numbers of short reads in a row. The end of a long message is a short read too.
#define MULTISHOT_AFTER 3
#define BULK_ENDS_AFTER 8

// TLS and HTTP/2 pass data on in tasks. These run early once so many bytes were read for them.
#define FLUSH_BYTES (512U << 10)

void socket_release_inbox(struct socket_connection *self)
{
    while (self->inbox) {
        struct buffer *buffer = self->inbox;
        self->inbox = buffer->next;
        buffer_release(self->transport->buffers, buffer);
    }
}

void socket_cancel_receiving(struct socket_connection *self)
{
    if (self->receiving != RECEIVE_POLLING && self->receiving != RECEIVE_BUFFERED)
        return;
    SOCKET_MOVE(self, receiving, RECEIVE_CANCELLED);
    ring_cancel(self->transport->ring, &self->receive_operation);
}

static bool reads_directly(const struct socket_connection *self)
{
    return self->bulk || self->is_movable || self->base.places || self->base.splices;
}

static enum ring_receive_mode receive_mode(const struct socket_connection *self)
{
    if (self->short_reads >= MULTISHOT_AFTER)
        return RING_RECEIVE_MULTISHOT;
    return self->short_reads > 0 ? RING_RECEIVE_POLL_FIRST : RING_RECEIVE_ONCE;
}

static void start_polling(struct socket_connection *self)
{
    SOCKET_MOVE(self, receiving, RECEIVE_POLLING);
    ring_poll(self->transport->ring, self->fd, &self->receive_operation);
}

void socket_start_receiving(struct socket_connection *self)
{
    struct transport *transport = self->transport;
    if (!self->base.receives || self->receiving != RECEIVE_IDLE || !socket_is_active(self))
        return;
    if (reads_directly(self) || memory_is_short(buffers_usage(transport->buffers))) {
        start_polling(self);
        return;
    }
    SOCKET_MOVE(self, receiving, RECEIVE_BUFFERED);
    ring_receive(transport->ring, self->fd, buffers_ring(transport->buffers), receive_mode(self),
                 &self->receive_operation);
}

void socket_receive(struct connection *connection)
{
    struct socket_connection *self = socket_of(connection);
    if (!connection->receives)
        return; // what comes meanwhile waits, and then the kernel is asked to end
    if (self->inbox || self->fault ||
        (self->receiving == RECEIVE_FINISHED && !connection->finish_told))
        socket_wait(self);
    socket_start_receiving(self);
}

void socket_deliver(struct socket_connection *self)
{
    struct connection *base = &self->base;
    while (self->inbox && base->receives && socket_is_open(self)) {
        struct buffer *buffer = self->inbox;
        self->inbox = buffer->next;
        base->user->received(
            base, (struct piece){.buffer = buffer, .at = buffer->begins, .size = buffer->filled});
    }
    if (!socket_is_open(self)) {
        socket_linger_after_input(self);
    } else if (!base->receives) {
        return;
    } else if (self->fault) {
        socket_fail(self, self->fault);
    } else if (self->receiving == RECEIVE_FINISHED && !base->finish_told) {
        base->finish_told = true;
        base->user->finished(base);
        if (self->sending == SEND_FAILED)
            socket_fail(self, -EPIPE);
    }
}

static void note_read(struct socket_connection *self, uint32_t size)
{
    self->transport->counters.received_bytes += size;
    self->received_ns = self->transport->now_ns;
    if (size >= BUFFER_SMALL_SIZE) {
        self->bulk = true;
        self->short_reads = 0;
    } else if (self->short_reads < BULK_ENDS_AFTER) {
        self->short_reads++;
    } else {
        self->bulk = false;
    }
}

// Keeps `size` received bytes at the start of `buffer` for the connection's user.
static void put_in_inbox(struct socket_connection *self, struct buffer *buffer, uint32_t size)
{
    buffer->begins = 0;
    buffer->filled = size;
    buffer->next = NULL;
    if (self->inbox)
        self->inbox_end->next = buffer;
    else
        self->inbox = buffer;
    self->inbox_end = buffer;
    note_read(self, size);
}

void transport_unread(struct connection *connection, struct piece piece)
{
    struct socket_connection *self = socket_of(connection);
    DCHECK(connection->ops == &socket_ops && !connection->receives && piece.buffer->uses == 1);
    struct buffer *buffer = piece.buffer;
    if (piece.size == 0) {
        buffer_release(self->transport->buffers, buffer);
        return;
    }
    buffer->begins = piece.at;
    buffer->filled = piece.size;
    buffer->next = self->inbox;
    self->inbox = buffer;
    if (!buffer->next)
        self->inbox_end = buffer;
}

void socket_receive_failed(struct socket_connection *self, int32_t result)
{
    SOCKET_MOVE(self, receiving, RECEIVE_FAILED);
    self->fault = result;
    shortage_report("receive on a connection", -result);
}

// Takes the result of a read that has no data: 0 or a negative errno.
static void note_no_data(struct socket_connection *self, int32_t result)
{
    // A send whose completion is still to come may have consumed a reset. The next read knows.
    if (result == 0 && socket_has_send_in_flight(self) && connection_has_ended(&self->base))
        return;
    if (result == 0 && self->peer != PEER_RESET) {
        SOCKET_MOVE(self, receiving, RECEIVE_FINISHED);
        self->peer = PEER_FIN;
    } else if (result != -ECANCELED && result != -EAGAIN) {
        socket_receive_failed(self, result ? result : -ECONNRESET);
    }
}

// Returns the number of bytes, or 0.
static uint32_t read_into(struct socket_connection *self, uint8_t *memory, uint32_t size)
{
    ssize_t got = recv(self->fd, memory, size, MSG_DONTWAIT);
    if (got > 0)
        return (uint32_t)got;
    note_no_data(self, got == 0 ? 0 : -errno);
    return 0;
}

// The ring must not read into the user's place, because that may move. Returns the number of bytes
// if more may be waiting, and otherwise 0.
static uint32_t fill_place(struct socket_connection *self)
{
    struct connection *base = &self->base;
    struct buffer *ahead = buffer_take(self->transport->buffers, BUFFER_SMALL);
    if (!ahead) {
        socket_receive_failed(self, -ENOMEM);
        return 0;
    }
    struct iovec parts[] = {base->user->place(base), {ahead->data, CONNECTION_LOOKAHEAD}};
    ssize_t got =
        recvmsg(self->fd, &(struct msghdr){.msg_iov = parts, .msg_iovlen = 2}, MSG_DONTWAIT);
    if (got <= 0)
        note_no_data(self, got == 0 ? 0 : -errno);
    uint32_t size = got > 0 ? (uint32_t)got : 0;
    uint32_t placed = size < parts[0].iov_len ? size : (uint32_t)parts[0].iov_len;
    if (size > placed)
        put_in_inbox(self, ahead, size - placed);
    else
        buffer_release(self->transport->buffers, ahead);
    if (placed > 0) {
        note_read(self, placed);
        base->user->placed(base, placed);
    }
    return size - placed == CONNECTION_LOOKAHEAD ? size : 0;
}

static void fill_places(struct socket_connection *self)
{
    uint32_t size, total = 0;
    do {
        total += size = fill_place(self);
        socket_deliver(self);
    } while (size > 0 && total < FLUSH_BYTES && self->base.places && self->base.receives &&
             !self->inbox);
}

static void read_window(struct socket_connection *self)
{
    struct transport *transport = self->transport;
    const struct connection_user *user = self->base.user;
    uint32_t size = user && user->window ? user->window(&self->base) : BUFFER_LARGE_SIZE;
    size = transport_limit_window(transport,
                                  MIN(size, memory_read_max(buffers_usage(transport->buffers))));
    struct piece piece = {.buffer = buffer_take_for_read(transport->buffers, &size)};
    if (!piece.buffer) {
        socket_receive_failed(self, -ENOMEM);
        return;
    }
    piece.size = read_into(self, piece.buffer->data, size);
    if (piece.size == 0) {
        buffer_release(transport->buffers, piece.buffer);
        return;
    }
    if (piece.size <= BUFFER_SMALL_SIZE)
        piece_keep(transport->buffers, &piece);
    transport->unflushed_bytes += MAX(piece.size, piece.buffer->capacity / 8);
    put_in_inbox(self, piece.buffer, piece.size);
}

static void read_directly(struct socket_connection *self)
{
    const struct connection *base = &self->base;
    if (!base->receives || self->inbox || !socket_is_active(self))
        return;
    SOCKET_MOVE(self, receiving, RECEIVE_DIRECT);
    if (base->places)
        fill_places(self);
    else if (!base->splices || !socket_splice(self))
        read_window(self);
    if (self->receiving == RECEIVE_DIRECT)
        SOCKET_MOVE(self, receiving, RECEIVE_IDLE);
}

void socket_received(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct socket_connection *self = SOCKET_FROM(operation, receive_operation);
    struct transport *transport = self->transport;
    self->has_completion = false;
    if (!(flags & RING_MORE))
        SOCKET_MOVE(self, receiving, RECEIVE_IDLE);
    if (flags & RING_HAS_BUFFER) {
        struct buffer *buffer = buffers_received(transport->buffers, ring_flags_buffer(flags));
        if (result > 0)
            put_in_inbox(self, buffer, (uint32_t)result);
        else
            buffer_release(transport->buffers, buffer);
    }
    if (socket_is_going(self)) {
        socket_may_go(self);
        return;
    }
    if (result == -ENOBUFS) {
        buffers_ran_out(transport->buffers);
        start_polling(self);
    } else if (result <= 0) {
        note_no_data(self, result);
    } else if (!(flags & RING_HAS_BUFFER)) { // a poll
        read_directly(self);
    }
    if (!self->base.receives)
        socket_cancel_receiving(self); // its user has had enough
    socket_deliver(self);
    if (flags & RING_MORE && reads_directly(self))
        socket_cancel_receiving(self);
    socket_start_receiving(self);
    if (transport->unflushed_bytes >= FLUSH_BYTES)
        transport_run_tasks(transport);
}
