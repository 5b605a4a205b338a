// The sending machine. start_send() chooses how the queue leaves, and socket_sent() takes every
// completion. A short send is no failure: the rest waits for space.
//
// A connection tracks its credit, which is the free space of the kernel's send buffer. Its user
// reads no more from its source than that, so a slow peer's data waits in the kernel. A connection
// without credit is blocked until the socket is writable again.
// docs/design/proxy.md#memory
//
// io_uring cannot wait for space once the peer has sent FIN, because POLLRDHUP ends each of its
// polls. It then gives a send up, or blocks a kernel thread with it. Such a connection therefore
// sends by system calls, and looks for space at growing intervals.
#include <errno.h>
#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <linux/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>

#include "base/os/shortage.h"
#include "base/transport/socket/socket_priv.h"

#define FIRST_CREDIT 16384 // the default of net.ipv4.tcp_wmem
#define CREDIT_MIN   ((int32_t)WINDOW_MIN)

void socket_init_credit(struct socket_connection *self)
{
    self->credit = FIRST_CREDIT;
    self->measured_credit = INT32_MAX;
}

// TCP counts queued bytes in `wmem_queued`, and Unix sockets in `wmem_alloc`.
static __attribute__((noinline)) void measure_credit(struct socket_connection *self)
{
    uint32_t info[SK_MEMINFO_VARS] = {[SK_MEMINFO_SNDBUF] = FIRST_CREDIT};
    getsockopt(self->fd, SOL_SOCKET, SO_MEMINFO, info, &(socklen_t){sizeof(info)});
    uint32_t queued = info[SK_MEMINFO_WMEM_QUEUED], allocated = info[SK_MEMINFO_WMEM_ALLOC];
    int64_t credit =
        (int64_t)info[SK_MEMINFO_SNDBUF] - MAX(queued, allocated) - self->base.queued_bytes;
    self->credit = self->measured_credit = credit > 0 ? (int32_t)credit : 0;
}

// A blocked connection's client is charged for the queue, and for a window in the layers above.
static void set_blocked(struct socket_connection *self, bool is_blocked)
{
    const uint32_t bytes = is_blocked ? self->base.queued_bytes + WINDOW_MIN : 0;
    holding_add_queued(&self->transport->holdings, &self->holding,
                       (int64_t)bytes - self->blocked_bytes);
    self->blocked_bytes = bytes;
    self->base.blocked = is_blocked;
}

static __attribute__((noinline)) void update_blocked(struct socket_connection *self)
{
    if (self->credit < CREDIT_MIN)
        measure_credit(self);
    set_blocked(self, self->credit < CREDIT_MIN);
}

static void spend_credit(struct socket_connection *self, uint32_t size)
{
    self->credit = size < (uint32_t)self->credit ? self->credit - (int32_t)size : 0;
    if (!timer_is_running(&self->liveness) && self->keepalive_s)
        socket_await_acknowledgement(self);
}

uint32_t socket_window(struct connection *connection, uint32_t wanted)
{
    struct socket_connection *self = socket_of(connection);
    // The kernel is asked at most once for each CREDIT_MIN bytes that are sent.
    if ((uint32_t)self->credit < wanted && self->measured_credit - self->credit >= CREDIT_MIN &&
        !connection->blocked)
        measure_credit(self);
    return (uint32_t)self->credit;
}

static __attribute__((noinline)) void shift_queue(struct send_queue *queue, uint32_t count,
                                                  size_t left)
{
    memmove(queue->parts, queue->parts + count, left * sizeof(queue->parts[0]));
    memmove((void *)queue->buffers, (void *)(queue->buffers + count),
            left * sizeof(struct buffer *));
}

void socket_release_queue(struct socket_connection *self, uint32_t count)
{
    struct send_queue *queue = self->queue;
    if (count == 0)
        return;
    for (uint32_t i = 0; i < count; i++) {
        self->base.queued_bytes -= (uint32_t)queue->parts[i].iov_len;
        buffer_release(self->transport->buffers, queue->buffers[i]);
    }
    self->base.queued_pieces = (uint8_t)(self->base.queued_pieces - count);
    if (self->base.queued_pieces > 0) {
        shift_queue(queue, count, self->base.queued_pieces);
        return;
    }
    struct pool *queues = &self->transport->send_queues;
    pool_release(queues, pool_index(queues, queue));
    self->queue = NULL;
}

// Moves the pieces that have to wait out of buffers that are too large for them.
static __attribute__((noinline)) void keep_queue(struct socket_connection *self)
{
    struct send_queue *queue = self->queue;
    if (!queue)
        return;
    for (uint32_t i = self->in_flight; i < self->base.queued_pieces; i++) {
        struct buffer *buffer = queue->buffers[i];
        struct piece piece = {buffer,
                              (uint32_t)((uint8_t *)queue->parts[i].iov_base - buffer->data),
                              (uint32_t)queue->parts[i].iov_len};
        piece_keep(self->transport->buffers, &piece);
        queue->buffers[i] = piece.buffer;
        queue->parts[i].iov_base = piece.buffer->data + piece.at;
    }
    queue->has_large = false;
}

// Shortens the parts by what the kernel has taken. Returns how many of them are now empty.
static uint32_t advance_queue(struct socket_connection *self, size_t size)
{
    uint32_t count = 0;
    self->transport->counters.sent_bytes += size;
    self->base.queued_bytes -= (uint32_t)size;
    for (; count < self->base.queued_pieces; count++) {
        struct iovec *part = &self->queue->parts[count];
        size_t taken = MIN(size, part->iov_len);
        *part = (struct iovec){(uint8_t *)part->iov_base + taken, part->iov_len - taken};
        size -= taken;
        if (part->iov_len > 0)
            break;
    }
    return count;
}

// Splices what it can at once. Returns false if that is nothing.
static __attribute__((noinline)) bool splice_queue(struct socket_connection *self)
{
    size_t size = splicer_send(&self->transport->splicer, self->fd, self->queue->parts,
                               self->queue->buffers, self->base.queued_pieces);
    if (size == 0)
        return false;
    socket_release_queue(self, advance_queue(self, size));
    return true;
}

void socket_note_lost_error(struct socket_connection *self)
{
    if (self->peer == PEER_SENDS && connection_has_ended(&self->base))
        self->peer = PEER_RESET;
}

// A send through the ring would pin a large buffer for as long as the peer takes. A system call
// frees it at once, and shows which bytes have to wait. The ring's send of the rest reports errors.
// Returns true if the socket is full.
static __attribute__((noinline)) bool send_directly(struct socket_connection *self)
{
    const struct msghdr message = {.msg_iov = self->queue->parts,
                                   .msg_iovlen = self->base.queued_pieces};
    ssize_t size = sendmsg(self->fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
    const int error = size < 0 ? errno : 0;
    if (error && error != EAGAIN && error != EPIPE)
        socket_note_lost_error(self);
    if (size > 0)
        socket_release_queue(self, advance_queue(self, (size_t)size));
    if (self->queue)
        self->credit = 0;
    keep_queue(self);
    return self->queue && (error == 0 || error == EAGAIN);
}

static bool has_events(struct connection *connection, int events)
{
    const struct socket_connection *self = socket_find(connection);
    struct pollfd state = {.fd = self ? self->fd : -1};
    return self && poll(&state, 1, 0) == 1 && state.revents & events;
}

bool connection_has_ended(struct connection *connection)
{
    return has_events(connection, POLLERR | POLLHUP);
}

bool connection_has_error(struct connection *connection)
{
    return has_events(connection, POLLERR);
}

void socket_await_space(struct socket_connection *self, enum send_state state)
{
    set_blocked(self, true);
    if (self->sending != SEND_AWAITING_SPACE && self->sending != SEND_AWAITING_DRAIN)
        ring_poll_writable(self->transport->ring, self->fd, &self->send_operation);
    else if (state == SEND_AWAITING_SPACE)
        return; // it waits already
    SOCKET_MOVE(self, sending, state);
}

// The queue is empty.
static void report_sent(struct socket_connection *self)
{
    if (!socket_is_open(self)) {
        set_blocked(self, false);
        socket_linger_after_output(self);
        return;
    }
    if (self->base.blocked)
        update_blocked(self);
    if (self->base.blocked)
        socket_await_space(self, SEND_AWAITING_SPACE);
    else
        self->base.user->sent(&self->base);
    if (self->finish_wanted)
        socket_send_finish(self);
}

void socket_owe_sent(struct socket_connection *self)
{
    // In every other state, what the machine waits for leads to a report.
    if (self->sending == SEND_IDLE)
        SOCKET_MOVE(self, sending, SEND_DONE);
    else if (self->sending == SEND_QUIET_REPORTED)
        SOCKET_MOVE(self, sending, SEND_QUIET);
    socket_wait(self);
}

static void send_by_ring(struct socket_connection *self)
{
    struct send_queue *queue = self->queue;
    self->in_flight = self->base.queued_pieces;
    self->in_flight_bytes = self->base.queued_bytes;
    if ((!self->transport->is_batching && socket_send_quietly(self)) ||
        (self->base.zero_copy_limit > 0 && socket_send_zero_copy(self)))
        return;
    SOCKET_MOVE(self, sending, SEND_RING);
    if (self->in_flight == 1) {
        ring_send(self->transport->ring, self->fd, queue->parts[0].iov_base,
                  queue->parts[0].iov_len, &self->send_operation);
        return;
    }
    queue->message = (struct msghdr){.msg_iov = queue->parts, .msg_iovlen = self->in_flight};
    ring_send_pieces(self->transport->ring, self->fd, &queue->message, &self->send_operation);
}

// The queue is not empty.
static void start_send(struct socket_connection *self)
{
    if (!socket_can_send(self) || !socket_is_active(self)) {
        if (self->sending != SEND_HELD) // it leaves in this iteration
            keep_queue(self);
        return;
    }
    if (self->base.hears_first) {
        SOCKET_MOVE(self, sending, SEND_HELD);
        self->next_held = self->transport->held;
        self->transport->held = self;
        return;
    }
    const bool is_half_closed = self->peer == PEER_FIN;
    if ((self->queue->has_large || is_half_closed) && send_directly(self) && is_half_closed)
        socket_await_space(self, SEND_AWAITING_SPACE);
    else if (!self->queue || (self->base.queued_bytes > SPLICE_RUN_MIN && splice_queue(self)))
        socket_owe_sent(self); // sockets_turn() sends the rest, or reports that there is none
    else
        send_by_ring(self);
}

void socket_send_queue(struct socket_connection *self)
{
    if (self->queue) {
        start_send(self);
    } else if (self->sending == SEND_DONE) {
        SOCKET_MOVE(self, sending, SEND_IDLE);
        report_sent(self);
    }
}

void socket_send(struct connection *connection, const struct piece *pieces, uint32_t count)
{
    struct socket_connection *self = socket_of(connection);
    struct pool *queues = &self->transport->send_queues; // has one for each connection
    if (count == 0)
        return;
    if (!self->queue) {
        self->queue = pool_at(queues, pool_acquire(queues));
        self->queue->has_large = false;
    }
    struct send_queue *queue = self->queue;
    uint32_t size = 0, at = connection->queued_pieces;
    bool may_splice = false;
    for (const struct piece *piece = pieces; piece < pieces + count; piece++, at++) {
        struct buffer *buffer = queue->buffers[at] = piece->buffer;
        queue->parts[at] = (struct iovec){buffer->data + piece->at, piece->size};
        queue->has_large |= buffer_is_large(buffer);
        may_splice |= buffer_may_splice(buffer);
        size += piece->size;
    }
    connection->queued_pieces = (uint8_t)at;
    connection->queued_bytes += size;
    spend_credit(self, size);
    // More such pieces may follow in this iteration, and one splice then sends them all.
    if (may_splice && !queue->has_large)
        socket_wait(self);
    else
        start_send(self);
    if (connection->blocked)
        set_blocked(self, true);
    else if (self->credit < CREDIT_MIN)
        update_blocked(self);
}

void socket_note_spliced(struct socket_connection *self, uint32_t size)
{
    spend_credit(self, size);
    update_blocked(self);
    if (self->base.blocked)
        socket_owe_sent(self);
}

void socket_cancel_sending(struct socket_connection *self)
{
    if (self->sending == SEND_ZERO_COPY)
        ring_cancel(self->transport->ring, self->queue->zero_copy);
    else if (self->sending >= SEND_RING && !socket_sends_quietly(self)) // a quiet send never waits
        ring_cancel(self->transport->ring, &self->send_operation);
}

void socket_send_failed(struct socket_connection *self, int32_t result)
{
    const struct connection *base = &self->base;
    SOCKET_MOVE(self, sending, SEND_FAILED);
    if (shortage_report("send on a connection", -result)) {
        socket_fail(self, result); // the peer knows nothing of it, and would wait
        return;
    }
    // EPIPE follows the peer's FIN. Any other error has taken the place of a reset.
    if (result != -EPIPE || !base->drains)
        self->peer = PEER_RESET;
    // A server may reject a body with a response and close. That response is read first, and
    // socket_deliver() then reports the failure.
    const bool reads_on = base->drains || (base->receives && self->receiving != RECEIVE_FINISHED);
    if (!socket_is_open(self) || base->finish_told || !reads_on)
        socket_fail(self, result);
}

// The socket is writable, or has an error that the next send reports. Even a tiny send buffer then
// takes some bytes.
static void unblock(struct socket_connection *self)
{
    if (self->sending == SEND_AWAITING_DRAIN)
        socket_end_drain(self);
    measure_credit(self);
    if (self->credit < CREDIT_MIN)
        self->credit = self->measured_credit = CREDIT_MIN;
    set_blocked(self, false);
}

// Takes the result of a poll or a pause. Returns true if the wait for space has ended well.
static __attribute__((noinline)) bool end_wait(struct socket_connection *self, int32_t result)
{
    struct ring *ring = self->transport->ring;
    if (result >= 0 && (result & (POLLRDHUP | POLLERR | POLLHUP)) == POLLRDHUP)
        self->peer = PEER_FIN;
    if (result >= 0 && !(result & (POLLOUT | POLLERR | POLLHUP))) {
        ring_pause(ring, self->pauses, &self->send_operation);
        self->pauses = (uint8_t)MIN(self->pauses + 1U, RING_PAUSE_DOUBLINGS);
        return false;
    }
    if (result >= 0) {
        self->pauses = 0;
        result = self->rest ? socket_send_rest(self) : 0;
    }
    if (result == 0)
        unblock(self);
    else if (result == -ETIME || result == -EAGAIN)
        ring_poll_writable(ring, self->fd, &self->send_operation);
    else
        socket_send_failed(self, result);
    return result == 0;
}

// io_uring gives a send up after the peer's FIN, and after many waits for a small buffer. An error
// that comes after some bytes also leaves only their number.
static __attribute__((noinline)) void end_short_send(struct socket_connection *self, int32_t result)
{
    const bool is_error = result < 0 && result != -EAGAIN && result != -ECANCELED;
    if (is_error || connection_has_ended(&self->base)) {
        socket_send_failed(self, is_error ? result : -ECONNRESET);
        return;
    }
    socket_await_space(self, SEND_AWAITING_SPACE);
    socket_release_queue(self, advance_queue(self, (uint32_t)MAX(result, 0)));
}

void socket_sent(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct socket_connection *self = SOCKET_FROM(operation, send_operation);
    if (socket_is_going(self)) {
        SOCKET_MOVE(self, sending, SEND_IDLE);
        socket_may_go(self);
        return;
    }
    if (socket_sends_quietly(self)) {
        socket_sent_quietly(self, result, flags);
        return;
    }
    const uint32_t count = self->in_flight;
    self->in_flight = 0;
    if (socket_has_send_in_flight(self)) {
        if (result != (int32_t)self->in_flight_bytes) {
            end_short_send(self, result);
            return;
        }
        self->transport->counters.sent_bytes += (uint32_t)result;
    } else if (!end_wait(self, result)) {
        return;
    }
    SOCKET_MOVE(self, sending, SEND_IDLE);
    socket_release_queue(self, count);
    if (self->queue)
        start_send(self);
    else
        report_sent(self);
}

uint32_t socket_unacknowledged(struct connection *connection)
{
    int in_kernel = 0;
    ioctl(socket_of(connection)->fd, SIOCOUTQ, &in_kernel);
    return connection->queued_bytes + (uint32_t)in_kernel;
}

// TCP counts what the peer has acknowledged. A slow peer may need minutes for what the kernel has
// taken, and a reset would destroy that. A Unix socket only knows how much is queued, which changes
// as the peer reads.
bool socket_progresses(struct connection *connection)
{
    struct socket_connection *self = socket_of(connection);
    struct tcp_info info = {.tcpi_bytes_acked = 0};
    socklen_t size = sizeof(info);
    uint32_t before = self->taken;
    uint32_t in_kernel = socket_unacknowledged(connection) - connection->queued_bytes;
    bool is_tcp = getsockopt(self->fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0;
    self->taken = is_tcp ? (uint32_t)info.tcpi_bytes_acked : in_kernel;
    bool has_data = connection_is_sending(connection) || socket_has_unsent(self) ||
                    (is_tcp && in_kernel > 1); // 1: the FIN
    return has_data && self->taken != before;
}
