#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/containers/container.h"
#include "base/containers/link.h"
#include "base/os/acceptor.h"
#include "base/os/clock.h"
#include "base/transport/accept/handover.h"
#include "base/transport/socket/socket_priv.h"

// While memory is full, new connections wait in the kernel. A longer wait would look like an
// outage, so after this time they are accepted, and their requests are refused.
#define FULL_PAUSE_NS NANOSECONDS_PER_SECOND

#define RENEWAL_NS NANOSECONDS_PER_SECOND // see transports_share_sockets()

// A multishot accept may take a whole listen queue at once. With less room than that, the listener
// polls its socket instead, and checks for room before each accept.
#define BURST_MAX 4096u
#define BATCH_MAX 64U // accepts after one poll
// Other workers use up room too, so a multishot accept ends this long after its latest client.
#define MULTISHOT_NS (100 * NANOSECONDS_PER_MILLISECOND)
// No account has a socket that is on its way to another worker, so that needs spare descriptors.
#define DIVERT_ROOM 256U

enum accept_method {
    ACCEPT_AFTER_POLL,
    ACCEPT_ONCE,
    ACCEPT_MULTISHOT
};

struct listener {
    struct transport *transport;
    struct listener *next;
    const struct listener_user *user;
    void *context;
    struct ring_operation accepting;
    struct timer retry;
    struct timer multishot; // runs to `busy_until_ns`, or to an earlier value of it
    struct acceptor socket;
    uint64_t waits_since_ns; // for room for the next client; 0: it does not wait
    uint64_t busy_until_ns;  // MULTISHOT_NS after the latest client
    uint16_t keepalive_s;    // for its connections
    uint8_t method;          // enum accept_method, of `accepting`
    bool accepts;            // `accepting` is the kernel's
    bool cancelled;
    bool stopped; // by transport_stop_accepting() or listener_retire()
    bool owns_fd;
    bool closed;
    uint32_t held_count;
    int held[BATCH_MAX]; // see hold(); the oldest is first
};

#define FROM(operation, field) CONTAINER_OF(operation, struct listener, field)

void transport_count_idle(struct transport *transport, int change)
{
    transport->idle_connections += (uint32_t)change;
}

static bool is_nearly_full(const struct transport *transport)
{
    return transport_fitting_clients(transport, DESCRIPTORS_CLIENT) <=
           BURST_MAX + transport->idle_connections;
}

static void close_own_socket(struct listener *listener)
{
    if (!listener->owns_fd)
        return;
    close(listener->socket.fd);
    listener->socket.fd = -1;
    listener->owns_fd = false;
}

// The ring's accept cannot check for room, and other workers may have used that up meanwhile. Such
// a client waits here instead of in the listen queue. Returns false if it cannot. A listener takes
// at most one descriptor from the process's reserve.
static bool hold(struct listener *listener, int fd)
{
    const uint32_t count = listener->held_count;
    if (count == BATCH_MAX ||
        (count > 0 && transport_descriptor_room(listener->transport, DESCRIPTORS_ALL) == 0))
        return false;
    listener->held[listener->held_count++] = fd;
    transport_count_files(listener->transport, 1);
    return true;
}

static int take_held(struct listener *listener)
{
    const int fd = listener->held[0];
    memmove(listener->held, listener->held + 1, --listener->held_count * sizeof(fd));
    transport_count_files(listener->transport, -1);
    return fd;
}

static void unlink_listener(struct listener *listener)
{
    while (listener->held_count > 0)
        close(take_held(listener));
    close_own_socket(listener);
    LINK_FIND_AND_REMOVE(listener, &listener->transport->listeners);
    free(listener);
}

static bool pauses_for_memory(struct transport *transport)
{
    if (!memory_is_full(buffers_usage(transport->buffers))) {
        transport->full_since_ns = 0;
        return false;
    }
    if (!transport->full_since_ns)
        transport->full_since_ns = transport->now_ns;
    return transport->now_ns - transport->full_since_ns < FULL_PAUSE_NS;
}

static void stop_accepting(struct listener *listener)
{
    if (!listener->accepts || listener->cancelled)
        return;
    listener->cancelled = true;
    ring_cancel(listener->transport->ring, &listener->accepting);
}

// Replaces a multishot accept by a poll if the next clients may have to wait.
static void review_accept(struct listener *listener)
{
    struct transport *transport = listener->transport;
    if (listener->method == ACCEPT_MULTISHOT &&
        (is_nearly_full(transport) || pauses_for_memory(transport)))
        stop_accepting(listener);
}

struct connection *transport_adopt(struct transport *transport, int fd)
{
    struct connection *connection =
        transport_can_adopt(transport) ? socket_connection_create(transport, fd) : NULL;
    if (connection)
        transport->counters.accepted++;
    else
        transport->counters.refused++;
    return connection;
}

static void admit(struct listener *listener, int fd, bool fits)
{
    struct transport *transport = listener->transport;
    struct transport_address peer = {.size = sizeof(peer.socket)};
    // It may have gone already.
    bool wanted = !listener->closed && getpeername(fd, &peer.socket.any, &peer.size) == 0;
    struct connection *connection = wanted && fits ? socket_connection_create(transport, fd) : NULL;
    if (!connection) {
        transport->counters.refused += wanted;
        close(fd);
        review_accept(listener);
        if (wanted)
            listener->user->refused(listener, listener->context);
        return;
    }
    transport->counters.accepted++;
    socket_of(connection)->keepalive_s = listener->keepalive_s;
    listener->user->accepted(listener, listener->context, connection, &peer);
    review_accept(listener);
}

void listener_take(struct listener *listener, int fd)
{
    admit(listener, fd, true);
}

static void take(struct listener *listener, int fd)
{
    const struct listener_user *user = listener->user;
    const struct transport *transport = listener->transport;
    listener->waits_since_ns = 0;
    listener->busy_until_ns = transport->now_ns + MULTISHOT_NS;
    if (!listener->closed && user->divert &&
        transport_descriptor_room(transport, DESCRIPTORS_CLIENT) >= DIVERT_ROOM &&
        user->divert(listener->context, fd))
        return;
    const bool fits = listener->method == ACCEPT_AFTER_POLL ||
                      transport_fitting_clients(transport, DESCRIPTORS_ACCEPTED) > 0;
    if (!fits && hold(listener, fd))
        review_accept(listener);
    else
        admit(listener, fd, fits);
}

static enum accept_obstacle find_obstacle(struct listener *listener)
{
    struct transport *transport = listener->transport;
    if (pauses_for_memory(transport))
        return ACCEPT_NO_MEMORY;
    if (!listener->waits_since_ns)
        listener->waits_since_ns = transport->now_ns;
    const bool is_full = transport_is_full(transport);
    transport->holdings.clients_wait |= is_full;
    if (is_full && transport_lacks(transport, RESOURCE_SLOTS))
        return ACCEPT_NO_CONNECTIONS;
    if (is_full && transport_lacks(transport, RESOURCE_MEMORY))
        return ACCEPT_NO_CONNECTION_MEMORY;
    if (transport->connections.used >= transport->reserved_clients &&
        !descriptors_take_turn(DESCRIPTORS_CLIENT, !is_full, listener->waits_since_ns,
                               transport->now_ns))
        return ACCEPT_NO_DESCRIPTORS;
    listener->waits_since_ns = 0;
    return ACCEPT_POSSIBLE;
}

// The batch shrinks with the room, because these clients have yet to open connections to servers.
static void take_batch(struct listener *listener)
{
    struct transport *transport = listener->transport;
    enum accept_obstacle obstacle = find_obstacle(listener);
    uint32_t count = 0;
    do {
        int fd = acceptor_take(&listener->socket, obstacle, transport->now_ns);
        if (fd < 0)
            break;
        take(listener, fd);
    } while (++count < BATCH_MAX &&
             count < transport_fitting_clients(transport, DESCRIPTORS_CLIENT) / 8);
}

// No other process can serve these clients, so a listener that has stopped does not wait for room.
static void admit_held(struct listener *listener)
{
    while (listener->held_count > 0) {
        enum accept_obstacle obstacle =
            listener->stopped ? ACCEPT_POSSIBLE : find_obstacle(listener);
        if (obstacle != ACCEPT_POSSIBLE) {
            acceptor_take(&listener->socket, obstacle, listener->transport->now_ns); // it pauses
            return;
        }
        admit(listener, take_held(listener), true);
    }
}

static void accept_more(struct listener *listener)
{
    struct transport *transport = listener->transport;
    if (listener->accepts || listener->closed || listener->stopped)
        return;
    admit_held(listener);
    if (listener->socket.retry_ns) {
        timer_start(&transport->timers, &listener->retry, listener->socket.retry_ns);
        return;
    }
    listener->accepts = true;
    listener->cancelled = false;
    if (pauses_for_memory(transport) || is_nearly_full(transport)) {
        listener->method = ACCEPT_AFTER_POLL;
        ring_poll(transport->ring, listener->socket.fd, &listener->accepting);
        return;
    }
    const bool is_busy = transport->now_ns < listener->busy_until_ns;
    listener->method = is_busy ? ACCEPT_MULTISHOT : ACCEPT_ONCE;
    ring_accept(transport->ring, listener->socket.fd, is_busy, &listener->accepting);
    if (is_busy)
        timer_start(&transport->timers, &listener->multishot, listener->busy_until_ns);
}

static void end_multishot(struct timer *timer, uint64_t now_ns, void *context)
{
    struct listener *listener = FROM(timer, multishot);
    if (now_ns < listener->busy_until_ns)
        timer_start(&listener->transport->timers, timer, listener->busy_until_ns);
    else
        stop_accepting(listener); // accepted() starts again
}

// If a wake-up has met our cancellation, the other process sees that connection late: see
// transports_share_sockets().
static void empty_queue(struct listener *listener)
{
    for (uint32_t i = 0; i < BURST_MAX && !transport_is_full(listener->transport); i++) {
        int fd = acceptor_take(&listener->socket, ACCEPT_POSSIBLE, listener->transport->now_ns);
        if (fd < 0)
            break;
        take(listener, fd);
    }
    admit_held(listener);
    close_own_socket(listener);
}

static void accepted(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct listener *listener = FROM(operation, accepting);
    listener->accepts = flags & RING_MORE;
    if (!listener->accepts)
        timer_cancel(&listener->transport->timers, &listener->multishot);
    const bool is_open = !listener->closed && !listener->stopped;
    if (result >= 0 && is_open && listener->method == ACCEPT_ONCE &&
        find_obstacle(listener) != ACCEPT_POSSIBLE)
        CHECK(hold(listener, result)); // an accept starts only while no client is held
    else if (result >= 0 && listener->method != ACCEPT_AFTER_POLL)
        take(listener, result);
    else if (result >= 0 && is_open)
        take_batch(listener);
    else if (is_open && !(result == -ECANCELED && listener->cancelled))
        acceptor_fail(&listener->socket, -result, listener->transport->now_ns);
    if (listener->stopped && !listener->closed && !listener->accepts)
        empty_queue(listener);
    if (listener->closed && !listener->accepts)
        unlink_listener(listener);
    else
        accept_more(listener);
}

static void end_pause(struct listener *listener)
{
    timer_cancel(&listener->transport->timers, &listener->retry);
    acceptor_resume(&listener->socket, listener->socket.retry_ns);
    accept_more(listener);
}

static void try_again(struct timer *timer, uint64_t now_ns, void *context)
{
    end_pause(FROM(timer, retry));
}

static _Atomic bool are_sockets_shared;

void transports_share_sockets(bool are_shared)
{
    are_sockets_shared = are_shared;
}

static void renew_accepts(struct timer *timer, uint64_t now_ns, void *context)
{
    const struct transport *transport = context;
    for (struct listener *listener = transport->listeners; listener; listener = listener->next)
        stop_accepting(listener); // accepted() starts again
}

static void listeners_resume(struct transport *transport)
{
    transport->has_freed_connection = false;
    for (struct listener *listener = transport->listeners; listener; listener = listener->next) {
        if (listener->waits_since_ns && !transport_is_full(transport))
            end_pause(listener);
    }
}

void listeners_turn(struct transport *transport)
{
    if (transport->has_freed_connection)
        listeners_resume(transport);
    if (!are_sockets_shared || timer_is_running(&transport->renewal))
        return;
    timer_init(&transport->renewal, renew_accepts);
    timer_start(&transport->timers, &transport->renewal, transport->now_ns + RENEWAL_NS);
}

enum error transport_listen(struct transport *transport, int fd, const struct listener_user *user,
                            void *context, struct listener **listener)
{
    struct listener *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    *made = (struct listener){
        .transport = transport,
        .next = transport->listeners,
        .user = user,
        .context = context,
        .accepting.done = accepted,
        .socket = {.fd = fd, .epoll_fd = -1},
    };
    timer_init(&made->retry, try_again);
    timer_init(&made->multishot, end_multishot);
    transport->listeners = made;
    accept_more(made);
    *listener = made;
    return ERROR_NONE;
}

void listener_defer(struct listener *listener, bool defer)
{
    // Another kind of socket does not know it, and goes on as it was.
    setsockopt(listener->socket.fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &(int){defer}, sizeof(int));
}

void listener_keep_alive(struct listener *listener, uint64_t idle_ns)
{
    listener->keepalive_s = keepalive_enable(listener->socket.fd, idle_ns);
}

bool transport_stop_accepting(struct transport *transport)
{
    bool has_stopped = true;
    for (struct listener *listener = transport->listeners; listener; listener = listener->next) {
        listener->stopped = true;
        stop_accepting(listener);
        admit_held(listener);
        has_stopped &= !listener->accepts;
    }
    return has_stopped;
}

void listener_retire(struct listener *listener)
{
    listener->stopped = listener->owns_fd = true;
    if (listener->accepts)
        stop_accepting(listener);
    else
        empty_queue(listener);
}

void listener_close(struct listener *listener)
{
    listener->closed = true;
    timer_cancel(&listener->transport->timers, &listener->retry);
    if (listener->accepts)
        stop_accepting(listener);
    else
        unlink_listener(listener);
}

void listeners_destroy(struct transport *transport)
{
    while (transport->listeners)
        unlink_listener(transport->listeners);
}
