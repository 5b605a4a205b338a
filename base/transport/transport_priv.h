// What the files of the transport share.
#pragma once

#include "base/containers/pool.h"
#include "base/os/clock.h"
#include "base/ring/quiet_send.h"
#include "base/transport/accept/descriptor_queue.h"
#include "base/transport/accept/room.h"
#include "base/transport/socket/splice.h"
#include "base/transport/task.h"
#include "base/transport/tls/handshake_queue.h"
#include "base/transport/transport.h"

// How long a peer may take for what was given to a connection before it was closed.
#define CONNECTION_DRAIN_NS (60ull * NANOSECONDS_PER_SECOND)

// Lingering close (RFC 9112 section 9.6): closing while the peer still sends causes a reset, which
// can destroy the last bytes that we sent. What arrives is discarded until the peer closes, is
// silent for LINGER_NS, or LINGER_MAX_NS have passed.
#define LINGER_NS     (5ull * NANOSECONDS_PER_SECOND)
#define LINGER_MAX_NS (30ull * NANOSECONDS_PER_SECOND)

// What a connection costs, with what OpenSSL has for it. A socket's includes its user's state.
#define SOCKET_COST_BYTES        512U
#define TLS_COST_BYTES           (18U << 10)
#define TLS_RECORD_COST_BYTES    (17U << 10) // in addition, while a record is incomplete
#define TLS_HANDSHAKE_COST_BYTES (44U << 10) // instead, until the handshake is over

struct socket_connection;

struct transport {
    struct ring *ring;
    const struct quiet_sends *quiet; // the ring's
    struct buffers *buffers;
    struct pool connections;   // of struct socket_connection
    struct pool send_queues;   // of struct send_queue
    struct pool tls;           // of struct tls_connection
    uint32_t idle_connections; // see transport_count_idle()
    uint32_t files;            // see transport_count_files()
    uint32_t settled;          // see connection_settle()
    uint32_t reserved_clients;
    struct descriptor_account descriptors;
    TAILQ_HEAD(, descriptor_waiter) waiters[2]; // by their `is_bulk`
    bool has_grant;                             // see transport_claim_descriptor()
    struct timer_wheel timers;
    uint64_t now_ns;
    uint32_t delay_ms;                   // the sum of all long turns; it wraps
    struct socket_connection *scheduled; // for sockets_turn()
    uint32_t unflushed_bytes;            // read directly since the tasks last ran
    uint64_t pinned_bytes;               // of zero-copy sends that await their notification
    uint64_t full_since_ns;              // since when memory is full; 0: it is not
    bool calls_back;                     // what else has come may not have been seen yet
    struct socket_connection *held;      // that send as soon as they have heard all that came
    struct listener *listeners;          // all; owned
    struct transport_task *tasks;        // borrowed
    struct transport_task *delayed;      // by transport_soon(); borrowed
    struct splicer splicer;
    struct handshake_queue handshakes;
    bool has_freed_connection; // since listeners_turn()
    struct timer renewal;      // of the accepts
    struct transport_counters counters;
    uint64_t measured_ns; // since when `happened` counts
    uint32_t happened;
    uint64_t gather_ns; // how long an iteration waits for further events; 0: not at all
    uint64_t busy_ns;   // see gather_update()
    int32_t slow_lead;  // above 0: over three quarters of the measured requests had a slow server
    bool is_batching;   // iterations have many events, so a send's completion costs little
    int64_t greedy_quarters[RESOURCES]; // a quarter of each amount of transport_set_greedy()
    struct holdings holdings;
};

// The layers follow from the top. Only loop.c calls them all. Each calls only those after it, and
// reports upwards by a result or a callback.

// Accepting

// Returns how many more clients fit in all resources.
uint32_t transport_fitting_clients(const struct transport *transport, enum descriptor_use use);
// Resumes the accepts that wait for room, and follows transports_share_sockets().
void listeners_turn(struct transport *transport);
void listeners_destroy(struct transport *transport);
void transport_serve_waiters(struct transport *transport);

// TLS connections

size_t tls_connection_size(void);
void tls_connections_destroy(struct transport *transport); // what OpenSSL has of them

// Sockets

// Creates the pools for this many connections.
enum error sockets_init(struct transport *transport, uint32_t count);
// Closes their sockets. The ring is gone.
void sockets_destroy(struct transport *transport);
// Looks after those that wait.
void sockets_turn(struct transport *transport);
// Calls `sent` for the quiet sends of this iteration.
void sockets_report_sent(struct transport *transport);
// Returns true if a connection cannot continue without the result of a quiet send.
bool sockets_need_results(const struct transport *transport);
// The last thing in a turn: those that had to hear first may send.
void sockets_ask(struct transport *transport);

// A connection on a socket, which is its own from now on; NULL: no room, and the socket is as it
// was.
struct connection *socket_connection_create(struct transport *transport, int fd);
// Whether a socket's connection has nothing to hear: neither here nor in the kernel.
bool socket_is_silent(const struct connection *connection);

// transport.c

// Call it after the number of connections has changed.
void transport_update_account(struct transport *transport);
// Runs the tasks that are scheduled. No user may be in a callback.
void transport_run_tasks(struct transport *transport);
void tasks_run(struct transport_task **list);
