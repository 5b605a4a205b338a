// A connection on a socket. It is three machines, whose states are in socket_state.h:
//  - receiving: socket_receive.c, and socket_splice.c;
//  - sending: socket_send.c, and its shortcuts socket_quiet.c and socket_zero_copy.c;
//  - closing: socket_close.c, which follows socket_connect.c.
//
// The peer and the kernel decide the order of completions, so each one is handled in every state of
// the other two machines. A user's callback may change all three.
#pragma once

#include "base/containers/container.h"
#include "base/transport/socket/socket_state.h"
#include "base/transport/transport_priv.h"

// How the peer has ended its side. A send may find that out before a read does.
enum peer_end {
    PEER_SENDS,
    PEER_FIN,
    PEER_RESET, // a send has consumed the error, so a read would take the end for a FIN
};

// The pieces that wait to be sent. A connection has a queue only while it has such pieces.
struct send_queue {
    struct msghdr message;
    struct ring_operation *zero_copy; // the send in flight, in SEND_ZERO_COPY
    bool has_large;                   // a piece is in a large buffer
    struct iovec parts[CONNECTION_PIECES];
    struct buffer *buffers[CONNECTION_PIECES]; // that hold the parts
};

struct socket_connection {
    struct connection base;
    struct transport *transport;
    int fd;
    uint8_t receiving; // enum receive_state
    uint8_t sending;   // enum send_state
    uint8_t closing;   // enum close_state
    uint8_t peer;      // enum peer_end

    // Receiving
    struct ring_operation receive_operation;
    struct buffer *inbox, *inbox_end; // received, not yet wanted
    uint64_t received_ns;             // see connection_received_ns()
    int32_t fault;                    // a negative errno, reported when the inbox is empty; or 0
    uint8_t short_reads;              // in a row
    bool bulk;                        // much arrives, and is read directly into large buffers
    bool is_movable;                  // see parked.h
    bool has_completion;              // sockets_ask() has seen it waiting in the ring

    // Sending
    struct ring_operation send_operation;
    struct send_queue *queue; // NULL: nothing is queued
    struct buffer *rest;      // precedes the queue in SEND_QUIET_SHORT; owned, or NULL
    struct socket_connection *next_held;
    uint32_t in_flight_bytes;
    int32_t credit;          // bytes that the kernel takes after the queued ones, at least
    int32_t measured_credit; // `credit` when the kernel was last asked
    uint32_t pinned_sends;   // zero-copy sends that await their notification
    uint8_t in_flight;       // pieces of `queue`, its first
    uint8_t pauses;          // in this wait for space

    // Closing
    bool finish_wanted; // a FIN follows the queue
    bool resets;        // SO_LINGER is 0, so the kernel sends a reset when the socket is closed
    bool is_settled;    // see connection_settle()
    bool is_scheduled;  // see socket_wait()
    uint16_t error;     // the errno with which it has failed, or 0
    struct ring_operation close_operation; // also connects
    struct socket_fallback *fallback;      // owned, or NULL; only until it is connected
    struct socket_connection *next_scheduled;
    union {
        uint64_t watched_ns; // the latest call of connection_watch()
        uint64_t lingers_ns; // since when it has sent everything
    };

    // Whether the peer is still there
    struct ring_operation watch_operation;
    struct timer liveness; // runs while data may be in flight; see liveness.c
    uint64_t gap_ns;       // when a timeout first found the latest gap
    uint32_t taken;        // by the peer, when somebody asked
    uint16_t keepalive_s;  // the idle time of TCP keepalive; 0: it is off
    bool watches;          // the kernel has `watch_operation`

    struct holding holding;
    uint32_t blocked_bytes; // the queue's part of `holding`, while the connection is blocked
};

#define SOCKET_FROM(operation, field) CONTAINER_OF(operation, struct socket_connection, field)

// Moves a machine, which is `receiving`, `sending` or `closing`, to its next state. A release build
// does not read the table.
#define SOCKET_MOVE(self, machine, state)                                    \
    do {                                                                     \
        DCHECK(socket_transitions.machine[(self)->machine] & 1U << (state)); \
        (self)->machine = (uint8_t)(state);                                  \
    } while (0)

// Returns true if the connection is established, and its user may be called.
static inline bool socket_is_open(const struct socket_connection *self)
{
    return self->closing <= SOCKET_HALF_CLOSED;
}

// Returns true if bytes still flow, although the user may have closed the connection.
static inline bool socket_is_active(const struct socket_connection *self)
{
    return self->closing <= SOCKET_LINGERING;
}

static inline bool socket_is_connecting(const struct socket_connection *self)
{
    return self->closing >= SOCKET_UNCONNECTED && self->closing <= SOCKET_CONNECT_RETURNED;
}

// Returns true after socket_go(). A completion then only has to call socket_may_go().
static inline bool socket_is_going(const struct socket_connection *self)
{
    return self->closing >= SOCKET_CONNECT_CANCELLED;
}

// Returns true if the kernel has `receive_operation`.
static inline bool socket_awaits_input(const struct socket_connection *self)
{
    return self->receiving >= RECEIVE_POLLING;
}

// Returns true if nothing keeps a new send from starting.
static inline bool socket_can_send(const struct socket_connection *self)
{
    return self->sending <= SEND_DONE;
}

static inline bool socket_sends_quietly(const struct socket_connection *self)
{
    return self->sending == SEND_QUIET || self->sending == SEND_QUIET_REPORTED;
}

// Returns true if `send_operation` or a zero-copy operation is a send, and not a wait for space.
static inline bool socket_has_send_in_flight(const struct socket_connection *self)
{
    return self->sending == SEND_RING || self->sending == SEND_ZERO_COPY ||
           socket_sends_quietly(self);
}

// Returns true if the kernel may lack bytes that were given to the connection.
static inline bool socket_has_unsent(const struct socket_connection *self)
{
    return self->queue || self->sending >= SEND_QUIET;
}

// Has sockets_turn() visit the connection, at the end of this iteration or in the next one. The
// connection's memory stays until then.
static inline void socket_wait(struct socket_connection *self)
{
    if (self->is_scheduled)
        return;
    self->is_scheduled = true;
    self->next_scheduled = self->transport->scheduled;
    self->transport->scheduled = self;
}

extern const struct connection_ops socket_ops;

static inline struct socket_connection *socket_of(struct connection *connection)
{
    return (struct socket_connection *)connection;
}

// Returns the socket that carries a connection, or NULL, as for a stream of HTTP/2.
static inline struct socket_connection *socket_find(struct connection *connection)
{
    while (connection->ops->below)
        connection = connection->ops->below(connection);
    return connection->ops == &socket_ops ? socket_of(connection) : NULL;
}

// Returns the socket of a plain or a TLS connection.
static inline struct socket_connection *socket_below(struct connection *connection)
{
    struct socket_connection *self = socket_find(connection);
    CHECK(self);
    return self;
}

// These implement struct connection_ops.
void socket_send(struct connection *connection, const struct piece *pieces, uint32_t count);
void socket_receive(struct connection *connection);
void socket_finish(struct connection *connection);
void socket_close(struct connection *connection, bool at_once);
bool socket_progresses(struct connection *connection);
uint32_t socket_window(struct connection *connection, uint32_t wanted);
uint32_t socket_unacknowledged(struct connection *connection);

// socket_receive.c

// Asks the kernel for what arrives next, if the user wants it.
void socket_start_receiving(struct socket_connection *self);
void socket_cancel_receiving(struct socket_connection *self);
void socket_received(struct ring_operation *operation, int32_t result, uint32_t flags);
// Passes the inbox, and then the peer's FIN or an error, to the user.
void socket_deliver(struct socket_connection *self);
void socket_release_inbox(struct socket_connection *self);
// Ends the input with a negative errno, which follows the inbox.
void socket_receive_failed(struct socket_connection *self, int32_t result);

// socket_send.c

void socket_init_credit(struct socket_connection *self);
// Starts to send the queue, or reports that it was sent, unless the kernel is busy with it.
void socket_send_queue(struct socket_connection *self);
void socket_cancel_sending(struct socket_connection *self);
void socket_sent(struct ring_operation *operation, int32_t result, uint32_t flags);
// Ends the output with a negative errno.
void socket_send_failed(struct socket_connection *self, int32_t result);
// Call it after a direct send that may have consumed the socket's error.
void socket_note_lost_error(struct socket_connection *self);
// Blocks the connection until its socket is writable. `state` says what follows then.
void socket_await_space(struct socket_connection *self, enum send_state state);
// Has the user get `sent` once more, when nothing is left to send.
void socket_owe_sent(struct socket_connection *self);
// Accounts for bytes that have bypassed the queue.
void socket_note_spliced(struct socket_connection *self, uint32_t size);
// Releases the first `count` pieces of the queue.
void socket_release_queue(struct socket_connection *self, uint32_t count);

// socket_quiet.c

// Sends a copy of the pieces in flight. Returns false if an ordinary send has to send them.
bool socket_send_quietly(struct socket_connection *self);
void socket_sent_quietly(struct socket_connection *self, int32_t result, uint32_t flags);
// Sends what it can of `rest`. Returns 0 if that was all, and otherwise -EAGAIN or an error.
int32_t socket_send_rest(struct socket_connection *self);

// socket_zero_copy.c

// Sends the pieces in flight. Returns false if an ordinary send has to do that.
bool socket_send_zero_copy(struct socket_connection *self);
// Resets the connection if the kernel holds memory for it, which a close would not release.
void socket_abort_zero_copy(struct socket_connection *self);

// socket_splice.c

// Splices what has arrived to the user's target. Returns false if it has got neither bytes nor an
// error. An ordinary read then gets the bytes, or reports the end.
bool socket_splice(struct socket_connection *self);
// Undoes connection_await_drain(), once the socket is writable.
void socket_end_drain(struct socket_connection *self);

// socket_close.c

// Reports a negative errno to the user, once. A connection without a user goes.
void socket_fail(struct socket_connection *self, int32_t result);
// Sends FIN if that is wanted, and the queue is empty.
void socket_send_finish(struct socket_connection *self);
// These continue an orderly close, when the queue has been sent or something has arrived.
void socket_linger_after_output(struct socket_connection *self);
void socket_linger_after_input(struct socket_connection *self);
// Takes the next step of a connection that is going, once the kernel has no operation on it.
void socket_may_go(struct socket_connection *self);
// Sets SO_LINGER. With `resets`, the kernel sends RST at close, also if the process is killed.
void socket_set_reset(struct socket_connection *self, bool resets);

// liveness.c

// Returns the value for `keepalive_s`. Accepted sockets inherit the options of a listening one.
uint16_t keepalive_enable(int fd, uint64_t idle_ns);
// Starts the timer `liveness`.
void socket_await_acknowledgement(struct socket_connection *self);
