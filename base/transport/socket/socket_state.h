// The three machines of a socket. socket_state.c has their transitions.
// docs/design/proxy.md#the-states-of-a-socket
//
// Each state says which operation the kernel has. The order of the states matters, because
// socket_priv.h tests for groups of them with one comparison.
#pragma once

#include <stdint.h>

enum receive_state {
    RECEIVE_IDLE,
    RECEIVE_DIRECT,   // the worker reads by system calls right now, and may call the user
    RECEIVE_FINISHED, // the peer's FIN was read
    RECEIVE_FAILED,   // a read has failed with `fault`
    // The kernel has `receive_operation`.
    RECEIVE_POLLING,  // it waits until the socket is readable
    RECEIVE_BUFFERED, // it reads into the ring's buffers, once or multishot
    RECEIVE_CANCELLED,
    RECEIVE_STATES,
};

enum send_state {
    SEND_IDLE,
    SEND_DONE,   // the kernel has taken the queue, and the user has yet to get `sent`
    SEND_FAILED, // nothing more is sent, but the peer may have said why
    SEND_HELD,   // for `hears_first`, on the list of sockets_ask()
    // The kernel has `send_operation`, or the one of a zero-copy send.
    SEND_RING,
    SEND_ZERO_COPY,
    SEND_AWAITING_SPACE,
    SEND_AWAITING_DRAIN, // see connection_await_drain()
    // Bytes outside the queue may be unsent. See socket_quiet.c.
    SEND_QUIET,
    SEND_QUIET_REPORTED, // the user has had `sent`
    SEND_QUIET_SHORT,    // `rest` waits for space
    SEND_STATES,
};

enum close_state {
    SOCKET_OPEN,
    SOCKET_HALF_CLOSED, // our FIN was sent
    // The user has closed the connection in order.
    SOCKET_DRAINING,  // the queue is still being sent
    SOCKET_LINGERING, // our FIN was sent, and the peer's is awaited
    // The user has had `failed`, and will close the connection.
    SOCKET_FAILED,
    // The user has yet to get `connected`.
    SOCKET_UNCONNECTED,
    SOCKET_CONNECTING,       // the kernel has `close_operation`
    SOCKET_CONNECT_RETURNED, // connect() has returned `error`, which sockets_turn() reports
    // The socket goes as soon as the kernel is done with it.
    SOCKET_CONNECT_CANCELLED, // the kernel has `close_operation`
    SOCKET_CANCELLING,        // the other machines' operations are ending
    SOCKET_CLOSING,           // the kernel has `close_operation`
    SOCKET_CLOSED,            // the memory may still be in use
    SOCKET_STATES,
};

// For each state, a bit for each state that may follow it.
extern const struct socket_transitions {
    uint16_t receiving[RECEIVE_STATES], sending[SEND_STATES], closing[SOCKET_STATES];
} socket_transitions;
