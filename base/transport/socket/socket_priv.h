// A connection on a socket, for socket.c and the socket_*.c files.
#pragma once

#include "base/transport/transport_priv.h"

enum stage {
    STAGE_CONNECTING,
    STAGE_OPEN,
    STAGE_FAILED,    // its user was told, and will close it
    STAGE_LINGERING, // given up: what is queued is sent, then the peer's end awaited
    STAGE_CLOSING,   // the socket goes as soon as the kernel has done with it
};

// The pieces that wait to be sent. A connection has a queue only while it has such pieces.
struct send_queue {
    struct msghdr message;
    struct ring_operation *zero_copy; // the send in flight in place of `sending`, or NULL
    struct iovec parts[CONNECTION_PIECES];
    struct buffer *buffers[CONNECTION_PIECES]; // that hold the parts
};

struct socket_connection {
    struct connection base;
    struct transport *transport;
    struct ring_operation receiving, sending, ending; // `ending`: connects and closes
    struct ring_operation watching;
    struct socket_connection *next_waiting, *next_asking;
    struct buffer *inbox, *inbox_end; // received, not yet wanted
    struct send_queue *queue;         // NULL: nothing is queued
    struct send_copy *copy;           // what `sending` sends in place of the queue, or NULL
    struct socket_fallback *fallback; // owned, or NULL; only until it is connected
    struct timer liveness;            // runs while data may be in flight; see liveness.c
    uint64_t received_ns;             // see connection_received_ns()
    uint64_t gap_ns;                  // when a timeout first found the latest gap
    int fd;
    uint32_t pinned_sends; // zero-copy sends that await their notification
    uint8_t stage;
    bool asked;          // `receiving` is the kernel's
    bool cancelled;      // and was asked to end
    bool polls;          // asked only whether something has come, which is then read directly
    bool polls_next;     // the kernel has found no buffer
    bool is_movable;     // see parked.h
    bool is_settled;     // see connection_settle()
    bool bulk;           // much arrives, and is read directly into large buffers
    uint8_t short_reads; // in a row
    bool waits, asks;
    bool owes_connected; // connect() has returned `fault`, and the user has not been called yet
    bool heard;          // something that it will be called back for
    bool sends;     // `sending` is the kernel's: a send, or with `in_flight` 0 a wait for space
    bool owes_sent; // the queue was sent directly, and the user has not been called yet
    bool has_large; // a queued piece is in a large buffer
    bool was_reset; // a send has failed, so the end of the input is no FIN
    bool refuses;   // the peer takes nothing more, but may have said why
    bool ends;      // `ending` is the kernel's
    bool resets;    // SO_LINGER is 0, so the kernel sends a reset when the socket is closed
    bool finish_wanted, finish_sent;
    bool peer_finished;
    bool has_unread_fin;       // a send or a wait for space has met it
    uint8_t pauses;            // in this wait for space; see socket_send.c
    bool awaits_drain;         // see connection_await_drain()
    bool watches, was_watched; // `watching` is the kernel's; it has been
    uint8_t in_flight;         // pieces of `queue`, its first
    uint16_t error;            // the errno with which it has failed, or 0
    uint16_t keepalive_s;      // the idle time of TCP keepalive; 0: it is off
    uint32_t in_flight_bytes;  //
    int32_t fault;             // of receiving, told when the inbox is empty
    uint32_t taken;            // by the peer, when somebody asked
    int32_t credit;            // bytes that the kernel takes after the queued ones, at least
    int32_t measured_credit;   // `credit` when the kernel was last asked
    union {
        uint64_t watched_ns; // the latest call of connection_watch()
        uint64_t lingers_ns; // since when it has sent everything
    };
};

extern const struct connection_ops socket_ops;

static inline struct socket_connection *socket_of(struct connection *connection)
{
    return (struct socket_connection *)connection;
}

// Returns true if the kernel may lack bytes that were given to the connection.
static inline bool socket_has_unsent(const struct socket_connection *self)
{
    return self->queue || self->copy;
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

#define SOCKET_FROM(operation, field)                      \
    ((struct socket_connection *)((uint8_t *)(operation) - \
                                  offsetof(struct socket_connection, field)))

// socket.c

// Frees a closing connection once the kernel has no operation on it.
void socket_may_go(struct socket_connection *self);
// Sets SO_LINGER. With `resets`, the kernel sends RST at close, also if the process is killed.
void socket_set_reset(struct socket_connection *self, bool resets);
// Closes the socket at once.
void socket_go(struct socket_connection *self);
// Has sockets_turn() visit the connection, at the end of this iteration or in the next one.
void socket_wait(struct socket_connection *self);
// `result` is a negative errno.
void socket_fail(struct socket_connection *self, int32_t result);
void socket_start_lingering(struct socket_connection *self);
// Has sockets_ask() start the send of a connection that `hears_first`.
void socket_ask(struct socket_connection *self);

// socket_receive.c

// Asks the kernel for what arrives next, if the user wants it.
void socket_start_receiving(struct socket_connection *self);
void socket_cancel_receiving(struct socket_connection *self);
void socket_received(struct ring_operation *operation, int32_t result, uint32_t flags);
// Passes the inbox, and then the peer's FIN or an error, to the user.
void socket_deliver(struct socket_connection *self);
// Keeps `size` received bytes at the start of `buffer` for the connection's user.
void socket_put_in_inbox(struct socket_connection *self, struct buffer *buffer, uint32_t size);
void socket_release_inbox(struct socket_connection *self);

// socket_send.c

void socket_init_credit(struct socket_connection *self);
// Implement the functions of struct connection_ops.
void socket_send(struct connection *connection, const struct piece *pieces, uint32_t count);
uint32_t socket_window(struct connection *connection, uint32_t wanted);
uint32_t socket_unacknowledged(struct connection *connection);
bool socket_progresses(struct connection *connection);
// Starts to send the queue, or reports that it was sent, unless the kernel is busy with it.
void socket_send_queue(struct socket_connection *self);
// Sends FIN if that is wanted, and the queue is empty.
void socket_send_finish(struct socket_connection *self);
void socket_sent(struct ring_operation *operation, int32_t result, uint32_t flags);
// Takes the result of a send that was incomplete.
void socket_send_failed(struct socket_connection *self, int32_t result);
// Blocks a connection whose queue is empty until its socket is writable.
void socket_await_space(struct socket_connection *self);
// Takes the result of a wait for space. Returns true if the wait continues.
bool socket_continues_waiting(struct socket_connection *self, int32_t result);
// Accounts for bytes that have bypassed the queue.
void socket_note_spliced(struct socket_connection *self, uint32_t size);
// Releases the first `count` pieces of the queue.
void socket_release_queue(struct socket_connection *self, uint32_t count);

// A zero-copy send has taken only `size` bytes. An ordinary one sends the rest, or gets the error.
void socket_resend(struct socket_connection *self, uint32_t size);

// liveness.c

// Returns the value for `keepalive_s`. Accepted sockets inherit the options of a listening one.
uint16_t keepalive_enable(int fd, uint64_t idle_ns);
// Starts the timer `liveness`.
void socket_await_acknowledgement(struct socket_connection *self);

// socket_quiet.c

// Sends a copy of the pieces in flight. Returns false if an ordinary send has to send them.
bool socket_send_quietly(struct socket_connection *self);
void socket_copy_sent(struct socket_connection *self, int32_t result);

// socket_zero_copy.c

// Sends the pieces in flight. Returns false if an ordinary send has to do that.
bool socket_send_zero_copy(struct socket_connection *self);
// Resets the connection if the kernel holds memory for it, which a close would not release.
void socket_abort_zero_copy(struct socket_connection *self);

// socket_splice.c

// Splices what has arrived to the user's target. Returns false if it has received nothing: an
// ordinary read then gets the bytes, or reports the end or the error.
bool socket_splice(struct socket_connection *self);
// Undoes connection_await_drain(), once the socket is writable.
void socket_end_drain(struct socket_connection *self);
