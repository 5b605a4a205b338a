// The life of a connection on a socket. What is asked of the kernel is an operation of its ring; a
// connection's memory stays until the last of them has ended.
#include <errno.h>
#include <linux/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/containers/container.h"
#include "base/transport/socket/fallback.h"
#include "base/transport/socket/liveness.h"
#include "base/transport/socket/socket_priv.h"

struct socket_fallback {
    struct transport_address address;
    uint64_t keepalive_ns;
    int32_t first_result; // 0 until the first address has failed
};

void socket_may_go(struct socket_connection *self)
{
    if (self->stage != STAGE_CLOSING || self->asked || self->sends || self->ends || self->waits ||
        self->asks || self->watches)
        return;
    struct transport *transport = self->transport;
    if (self->fd >= 0) {
        self->ends = true;
        ring_close_socket(transport->ring, self->fd, &self->ending);
        self->fd = -1;
        return;
    }
    if (self->pinned_sends > 0)
        return;
    socket_release_queue(self, self->base.queued_pieces);
    socket_release_inbox(self);
    transport->settled -= self->is_settled;
    pool_release(&transport->connections, pool_index(&transport->connections, self));
    transport_update_account(transport);
    transport->has_freed_connection = true;
}

void socket_set_reset(struct socket_connection *self, bool resets)
{
    if (self->resets == resets)
        return;
    self->resets = resets;
    const struct linger linger = {.l_onoff = resets};
    setsockopt(self->fd, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger));
}

void socket_go(struct socket_connection *self)
{
    if (self->base.breaks)
        socket_set_reset(self, true);
    else if (self->stage == STAGE_LINGERING &&
             !socket_has_unsent(self)) // the kernel has all the data
        socket_set_reset(self, false);
    self->stage = STAGE_CLOSING;
    timer_cancel(&self->transport->timers, &self->base.timer);
    timer_cancel(&self->transport->timers, &self->liveness);
    socket_cancel_receiving(self);
    socket_abort_zero_copy(self);
    if (self->in_flight > 0 && self->queue->zero_copy)
        ring_cancel(self->transport->ring, self->queue->zero_copy);
    else if (self->sends)
        ring_cancel(self->transport->ring, &self->sending);
    if (self->ends)
        ring_cancel(self->transport->ring, &self->ending);
    if (self->watches)
        ring_cancel(self->transport->ring, &self->watching);
    socket_may_go(self);
}

void socket_wait(struct socket_connection *self)
{
    if (self->waits)
        return;
    self->waits = true;
    self->next_waiting = self->transport->waiting;
    self->transport->waiting = self;
}

void socket_fail(struct socket_connection *self, int32_t result)
{
    if (self->stage == STAGE_LINGERING) {
        socket_go(self);
    } else if (self->stage < STAGE_FAILED) {
        self->stage = STAGE_FAILED;
        self->transport->counters.failed++;
        self->error = (uint16_t)-result;
        self->base.user->failed(&self->base, connection_fault_of(-result));
    }
}

void socket_start_lingering(struct socket_connection *self)
{
    self->lingers_ns = self->transport->now_ns;
    connection_expire(self->transport, &self->base, self->lingers_ns + LINGER_NS);
}

static void ended(struct ring_operation *operation, int32_t result, uint32_t flags);

void sockets_turn(struct transport *transport)
{
    struct socket_connection *next = transport->waiting;
    transport->waiting = NULL;
    while (next) {
        struct socket_connection *self = next;
        next = self->next_waiting;
        if (self->owes_connected && self->stage == STAGE_CONNECTING)
            ended(&self->ending, self->fault, 0);
        self->waits = false;
        socket_deliver(self);
        socket_start_receiving(self);
        if (self->stage == STAGE_OPEN || self->stage == STAGE_LINGERING)
            socket_send_queue(self);
        if (self->stage == STAGE_LINGERING && self->finish_sent && self->peer_finished)
            socket_go(self);
        else
            socket_may_go(self);
    }
}

static bool has_heard(const struct socket_connection *self)
{
    return self->inbox || self->peer_finished || self->fault || self->heard;
}

static bool has_more(const struct socket_connection *self)
{
    uint8_t next;
    return recv(self->fd, &next, sizeof(next), MSG_PEEK | MSG_DONTWAIT) >= 0 || errno != EAGAIN;
}

bool socket_is_silent(const struct connection *connection)
{
    const struct socket_connection *self = (const struct socket_connection *)connection;
    return !self->transport->calls_back && !has_heard(self) &&
           ((self->asked && ring_is_idle(self->transport->ring)) || !has_more(self));
}

void socket_ask(struct socket_connection *self)
{
    if (self->asks)
        return;
    self->asks = true;
    self->next_asking = self->transport->asking;
    self->transport->asking = self;
}

static void note_heard(struct ring_operation *operation)
{
    if (operation->done == socket_received)
        SOCKET_FROM(operation, receiving)->heard = true;
}

void sockets_ask(struct transport *transport)
{
    struct socket_connection *next = transport->asking;
    if (!next)
        return;
    transport->asking = NULL;
    // One look serves them all, right before they send. Later bytes could be a response. A
    // connection with a pending receive and no completion has received nothing.
    ring_look(transport->ring, note_heard);
    while (next) {
        struct socket_connection *self = next;
        next = self->next_asking;
        self->asks = false;
        self->base.hears_first = has_heard(self) || (!self->asked && has_more(self));
        if (self->stage == STAGE_OPEN)
            socket_send_queue(self);
        socket_may_go(self);
    }
}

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
    CHECK(self->stage == STAGE_CONNECTING && self->ends && !self->fallback);
    if ((self->fallback = malloc(sizeof(*self->fallback))))
        *self->fallback = (struct socket_fallback){address, keepalive_ns, 0};
}

// Takes the result of a connect. Returns true if another one has started, on a new socket.
static bool fall_back(struct socket_connection *self, int32_t *result)
{
    struct socket_fallback *fallback = self->fallback;
    const struct transport_address *address = &fallback->address;
    bool is_due = *result < 0 && self->stage == STAGE_CONNECTING && !fallback->first_result;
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
    ring_connect(self->transport->ring, fd, &address->socket.any, address->size, &self->ending);
    return true;
}

static void ended(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct socket_connection *self = SOCKET_FROM(operation, ending);
    if (self->stage == STAGE_CONNECTING && self->fd < 0) // socket() has failed
        result = -self->error;
    if (self->fallback && fall_back(self, &result))
        return;
    self->ends = false;
    switch ((enum stage)self->stage) {
    case STAGE_CONNECTING:
        if (result < 0) {
            socket_fail(self, result);
            break;
        }
        self->stage = STAGE_OPEN;
        self->received_ns = self->transport->now_ns;
        self->transport->counters.connected++;
        self->base.user->connected(&self->base);
        if (self->stage == STAGE_OPEN) {
            socket_start_receiving(self);
            socket_send_queue(self);
            socket_send_finish(self);
        }
        break;
    case STAGE_CLOSING:
        socket_may_go(self);
        break;
    case STAGE_OPEN:
    case STAGE_FAILED:
    case STAGE_LINGERING:
        break;
    }
}

static void socket_receive(struct connection *connection)
{
    struct socket_connection *self = socket_of(connection);
    if (!connection->receives)
        return; // what comes meanwhile waits, and then the kernel is asked to end
    if (self->inbox || self->fault || (self->peer_finished && !connection->finish_told)) {
        socket_wait(self);
    }
    socket_start_receiving(self);
}

static void socket_finish(struct connection *connection)
{
    socket_of(connection)->finish_wanted = true;
    socket_send_finish(socket_of(connection));
}

static void socket_close(struct connection *connection, bool at_once)
{
    struct socket_connection *self = socket_of(connection);
    connection->user = NULL;
    connection->places = false;
    connection->splices = false;
    if (at_once || self->refuses || self->stage != STAGE_OPEN) {
        socket_go(self);
        return;
    }
    self->stage = STAGE_LINGERING;
    socket_release_inbox(self);
    connection->receives = true;
    socket_start_receiving(self);
    if (!connection->peer_ends)
        socket_finish(connection);
    if (connection_is_sending(connection) || self->copy)
        connection_expire(self->transport, connection,
                          self->transport->now_ns + CONNECTION_DRAIN_NS);
    else
        socket_start_lingering(self);
    if (connection->peer_ends ? !socket_has_unsent(self) : self->peer_finished && self->finish_sent)
        socket_go(self);
}

const struct connection_ops socket_ops = {
    .send = socket_send,
    .receive = socket_receive,
    .finish = socket_finish,
    .close = socket_close,
    .progresses = socket_progresses,
    .window = socket_window,
    .unacknowledged = socket_unacknowledged,
};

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

struct connection *socket_connection_create(struct transport *transport, int fd)
{
    uint32_t number = pool_acquire(&transport->connections);
    if (number == POOL_NONE)
        return NULL;
    struct socket_connection *self = pool_at(&transport->connections, number);
    transport_update_account(transport);
    memset(self, 0, sizeof(*self));
    self->base.ops = &socket_ops;
    connection_init_timer(&self->base);
    self->transport = transport;
    self->receiving.done = socket_received;
    self->sending.done = socket_sent;
    self->ending.done = ended;
    self->fd = fd;
    self->stage = STAGE_OPEN;
    self->received_ns = transport->now_ns;
    socket_init_credit(self);
    return &self->base;
}

// If socket() fails for another cause than a shortage, such as a host without IPv6, the connect
// fails with that error.
static struct connection *open_socket(struct transport *transport, sa_family_t family)
{
    errno = EMFILE;
    const int fd =
        transport_descriptor_room(transport, DESCRIPTORS_ALL) > 0 ? create_socket(family) : -1;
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
    socket_of(connection)->stage = STAGE_CONNECTING;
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
    CHECK(self->stage == STAGE_CONNECTING && !self->ends && !self->owes_connected);
    int result = connect(self->fd, &address->socket.any, address->size) == 0 ? 0 : -errno;
    if (result == -EAGAIN)
        return false;
    self->fault = result;
    self->owes_connected = true;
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
    self->ends = true;
    ring_connect(transport->ring, self->fd, &address->socket.any, address->size, &self->ending);
    return connection;
}

struct transport_address transport_local_address(struct connection *connection)
{
    struct transport_address address = {.size = sizeof(address.socket)};
    if (getsockname(socket_below(connection)->fd, &address.socket.any, &address.size) < 0)
        return (struct transport_address){.size = 0};
    return address;
}

struct transport_address transport_peer_address(struct connection *connection)
{
    struct transport_address address = {.size = sizeof(address.socket)};
    if (getpeername(socket_below(connection)->fd, &address.socket.any, &address.size) < 0)
        return (struct transport_address){.size = 0};
    return address;
}

enum error sockets_init(struct transport *transport, uint32_t count)
{
    enum error error = pool_init(&transport->connections, count, sizeof(struct socket_connection));
    return error ? error : pool_init(&transport->send_queues, count, sizeof(struct send_queue));
}

void sockets_destroy(struct transport *transport)
{
    for (uint32_t number = 1; number <= transport->connections.touched; number++) {
        struct socket_connection *self = pool_at(&transport->connections, number);
        if (self->fd < 0) // it was released
            continue;
        socket_abort_zero_copy(self);
        close(self->fd);
        free(self->fallback);
    }
}
