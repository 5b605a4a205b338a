// What the files of the transport share.
#pragma once

#include "base/clock.h"
#include "base/pool.h"
#include "base/transport/handshake_queue.h"
#include "base/transport/splice.h"
#include "base/transport/task.h"
#include "base/transport/transport.h"

// How long a peer may take for what was given to a connection before it was closed.
#define CONNECTION_DRAIN_NS (60ull * NANOSECONDS_PER_SECOND)

struct socket_connection;

struct transport {
    struct ring *ring;
    struct buffers *buffers;
    struct pool connections; // of struct socket_connection
    struct pool tls;         // of struct tls_connection
    struct timer_wheel timers;
    uint64_t now_ns;
    struct socket_connection *waiting; // for a buffer to receive into, or to give what they have
    bool hurries;                      // some of them need not wait
    uint32_t looked_at; // the last connection that was looked at for one that holds up others
    bool calls_back;    // what else has come may not have been seen yet
    struct socket_connection *asking; // that send as soon as they have heard all that came
    struct listener *listeners;       // all; owned
    struct transport_task *tasks;     // borrowed
    struct transport_task *starving;  // those that wait for a buffer; borrowed
    struct splicer splicer;
    struct handshake_queue handshakes;
    struct transport_counters counters;
    uint64_t measured_ns; // since when `happened` counts
    uint32_t happened;
    bool gathers; // so much happens that a turn waits for more than one thing
};

// A connection on a socket, which is its own from now on; NULL: no room, and the socket is as it
// was.
struct connection *socket_connection_create(struct transport *transport, int fd);

// Whether a socket's connection has nothing to hear: neither here nor in the kernel.
bool socket_is_silent(const struct connection *connection);

size_t tls_connection_size(void);
void tls_connections_destroy(struct transport *transport); // what OpenSSL has of them

// Looks after those that wait.
void sockets_turn(struct transport *transport);
// The last thing in a turn: those that had to hear first may send.
void sockets_ask(struct transport *transport);

// There is room for a connection again.
void listeners_resume(struct transport *transport);

size_t socket_connection_size(void);

// Closes their sockets. The ring is gone.
void sockets_destroy(struct transport *transport);
void listeners_destroy(struct transport *transport);
