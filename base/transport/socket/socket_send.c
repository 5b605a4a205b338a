// The sending half of a socket's connection.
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

static void update_blocked(struct socket_connection *self)
{
    if (self->credit < CREDIT_MIN)
        measure_credit(self);
    self->base.blocked = self->credit < CREDIT_MIN;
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
    for (uint32_t i = self->in_flight; queue && i < self->base.queued_pieces; i++) {
        struct buffer *buffer = queue->buffers[i];
        struct piece piece = {buffer,
                              (uint32_t)((uint8_t *)queue->parts[i].iov_base - buffer->data),
                              (uint32_t)queue->parts[i].iov_len};
        piece_keep(self->transport->buffers, &piece);
        queue->buffers[i] = piece.buffer;
        queue->parts[i].iov_base = piece.buffer->data + piece.at;
    }
    self->has_large = false;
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
    self->owes_sent = !self->queue;
    return true;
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
    self->was_reset |= error == ECONNRESET;
    if (size > 0)
        socket_release_queue(self, advance_queue(self, (size_t)size));
    if (self->queue)
        self->credit = 0;
    keep_queue(self);
    return self->queue && (error == 0 || error == EAGAIN);
}

static __attribute__((noinline)) int poll_now(const struct socket_connection *self)
{
    struct pollfd state = {.fd = self->fd, .events = POLLRDHUP};
    return poll(&state, 1, 0) == 1 ? state.revents : 0;
}

bool connection_has_ended(struct connection *connection)
{
    return poll_now(socket_below(connection)) & (POLLERR | POLLHUP);
}

void socket_await_space(struct socket_connection *self)
{
    if (!self->sends)
        ring_poll_writable(self->transport->ring, self->fd, &self->sending);
    self->sends = self->base.blocked = true;
}

// The queue is empty.
static void report_sent(struct socket_connection *self)
{
    self->owes_sent = false;
    if (self->stage == STAGE_LINGERING && self->base.peer_ends) {
        socket_go(self);
        return;
    }
    if (self->base.blocked)
        update_blocked(self);
    if (self->stage == STAGE_LINGERING) {
        socket_start_lingering(self);
    } else if (self->stage == STAGE_OPEN && self->base.blocked) {
        socket_await_space(self);
    } else if (self->stage == STAGE_OPEN) {
        self->base.user->sent(&self->base);
    }
    socket_send_finish(self);
}

static void start_send(struct socket_connection *self)
{
    if (self->sends || self->refuses || self->stage == STAGE_CONNECTING) {
        keep_queue(self);
        return;
    }
    if (self->base.hears_first) {
        socket_ask(self);
        return;
    }
    const bool is_half_closed = self->peer_finished || self->has_unread_fin;
    if ((self->has_large || is_half_closed) && send_directly(self) && is_half_closed) {
        socket_await_space(self);
        return;
    }
    self->owes_sent = !self->queue;
    // After a splice, sockets_turn() sends the rest, or reports that there is none.
    if (!self->queue || (self->base.queued_bytes > SPLICE_RUN_MIN && splice_queue(self))) {
        socket_wait(self);
        return;
    }
    struct send_queue *queue = self->queue;
    self->sends = true;
    self->in_flight = self->base.queued_pieces;
    self->in_flight_bytes = self->base.queued_bytes;
    queue->zero_copy = NULL;
    if ((!self->transport->is_batching && socket_send_quietly(self)) ||
        (self->base.zero_copy_limit > 0 && socket_send_zero_copy(self)))
        return;
    if (self->in_flight == 1) {
        ring_send(self->transport->ring, self->fd, queue->parts[0].iov_base,
                  queue->parts[0].iov_len, &self->sending);
        return;
    }
    queue->message = (struct msghdr){.msg_iov = queue->parts, .msg_iovlen = self->in_flight};
    ring_send_pieces(self->transport->ring, self->fd, &queue->message, &self->sending);
}

void socket_resend(struct socket_connection *self, uint32_t size)
{
    self->sends = false;
    self->in_flight = 0;
    advance_queue(self, size);
    start_send(self);
}

void socket_send_queue(struct socket_connection *self)
{
    if (self->queue)
        start_send(self);
    else if (self->owes_sent && !self->sends)
        report_sent(self);
}

// Returns true if the last piece can be spliced. More of them may follow in this iteration, and
// one splice then sends them all.
static bool gathers_splice(const struct socket_connection *self)
{
    if (self->base.queued_bytes <= SPLICE_RUN_MIN)
        return false;
    const uint32_t last = self->base.queued_pieces - 1U;
    return !self->has_large && splicer_takes(&self->transport->splicer, self->queue->parts[last],
                                             self->queue->buffers[last]);
}

static void send_queued(struct socket_connection *self)
{
    if (self->queue && gathers_splice(self))
        socket_wait(self);
    else if (self->queue)
        start_send(self);
    if (!self->base.blocked)
        update_blocked(self);
}

void socket_send(struct connection *connection, const struct piece *pieces, uint32_t count)
{
    struct socket_connection *self = socket_of(connection);
    struct pool *queues = &self->transport->send_queues; // has one for each connection
    if (count == 0)
        return;
    if (!self->queue)
        self->queue = pool_at(queues, pool_acquire(queues));
    struct send_queue *queue = self->queue;
    uint32_t size = 0, at = connection->queued_pieces;
    for (const struct piece *piece = pieces; piece < pieces + count; piece++, at++) {
        struct buffer *buffer = queue->buffers[at] = piece->buffer;
        queue->parts[at] = (struct iovec){buffer->data + piece->at, piece->size};
        self->has_large |= buffer->kind == BUFFER_LARGE;
        size += piece->size;
    }
    connection->queued_pieces = (uint8_t)at;
    connection->queued_bytes += size;
    spend_credit(self, size);
    send_queued(self);
}

void socket_note_spliced(struct socket_connection *self, uint32_t size)
{
    spend_credit(self, size);
    update_blocked(self);
    if (self->base.blocked) {
        self->owes_sent = true;
        socket_wait(self);
    }
}

void socket_send_finish(struct socket_connection *self)
{
    if (!self->finish_wanted || self->finish_sent || socket_has_unsent(self) ||
        self->pinned_sends > 0 || self->stage == STAGE_CONNECTING || self->stage == STAGE_CLOSING)
        return;
    socket_set_reset(self, false);
    self->finish_sent = true;
    // The call never waits, but io_uring would start a thread for it. ENOTCONN follows a reset,
    // which the next read reports after the data that has arrived.
    if (shutdown(self->fd, SHUT_WR) < 0 && errno != ENOTCONN && !self->fault)
        self->fault = -errno;
    if (self->fault || (self->stage == STAGE_LINGERING && self->peer_finished))
        socket_wait(self);
}

// The socket is writable, or has an error that the next send reports. Even a tiny send buffer then
// takes some bytes.
static void unblock(struct socket_connection *self)
{
    if (self->awaits_drain)
        socket_end_drain(self);
    measure_credit(self);
    if (self->credit < CREDIT_MIN)
        self->credit = self->measured_credit = CREDIT_MIN;
    self->base.blocked = false;
}

void socket_send_failed(struct socket_connection *self, int32_t result)
{
    if (result < 0 && shortage_report("send on a connection", -result)) {
        self->refuses = true;
        socket_fail(self, result); // the peer knows nothing of it, and would wait
        return;
    }
    // A server may reject a body with a response and close. That response is read first.
    self->refuses = self->stage == STAGE_OPEN && !self->base.finish_told &&
                    (self->base.drains || (self->base.receives && !self->peer_finished));
    // EPIPE follows the peer's FIN. Any other error has taken the place of a reset.
    self->was_reset |= result != -EPIPE || !self->base.drains;
    if (!self->refuses)
        socket_fail(self, result < 0 ? result : -ECONNRESET);
}

bool socket_continues_waiting(struct socket_connection *self, int32_t result)
{
    struct ring *ring = self->transport->ring;
    if (result == -ETIME) {
        ring_poll_writable(ring, self->fd, &self->sending);
    } else if (result >= 0 && !(result & (POLLOUT | POLLERR | POLLHUP))) {
        self->has_unread_fin = true;
        ring_pause(ring, self->pauses, &self->sending);
        self->pauses = (uint8_t)MIN(self->pauses + 1U, RING_PAUSE_DOUBLINGS);
    } else {
        self->pauses = 0;
        return false;
    }
    return self->sends = true;
}

// Takes the result of an incomplete send. Returns true if only the peer's FIN has ended it.
static bool was_given_up(const struct socket_connection *self, int32_t result)
{
    return (result >= 0 || result == -EAGAIN || result == -ECANCELED) &&
           poll_now(self) == POLLRDHUP;
}

void socket_sent(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct socket_connection *self = SOCKET_FROM(operation, sending);
    if (self->copy) {
        socket_copy_sent(self, result);
        return;
    }
    uint32_t count = self->in_flight;
    self->sends = false;
    self->in_flight = 0;
    if (self->stage == STAGE_CLOSING) {
        socket_may_go(self);
        return;
    }
    if (count == 0 && socket_continues_waiting(self, result))
        return;
    if (result < 0 || (count > 0 && (uint32_t)result < self->in_flight_bytes)) {
        if (count > 0 && was_given_up(self, result)) {
            self->has_unread_fin = true;
            socket_resend(self, (uint32_t)MAX(result, 0));
        } else {
            socket_send_failed(self, result);
        }
        return;
    }
    if (count == 0) {
        unblock(self);
    } else {
        self->transport->counters.sent_bytes += (uint32_t)result;
        socket_release_queue(self, count);
    }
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
    bool has_data =
        connection_is_sending(connection) || self->copy || (is_tcp && in_kernel > 1); // 1: the FIN
    return has_data && self->taken != before;
}
