#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/containers/container.h"
#include "base/containers/link.h"
#include "base/os/clock.h"
#include "base/transport/handover.h"
#include "base/transport/keepalive.h"
#include "base/transport/transport_priv.h"

// After an error of ours (no descriptors), connections wait in the kernel for so long.
#define RETRY_NS (100ull * NANOSECONDS_PER_MILLISECOND)

// While memory is full, new connections wait in the kernel. A longer wait would look like an
// outage, so after this time they are accepted, and their requests are refused.
#define FULL_PAUSE_NS NANOSECONDS_PER_SECOND

// A new connection wakes only one of the rings that accept from a socket. If that ring's process is
// dying, no other sees the connection until the next one arrives. A new accept looks at the queue
// first, so each is renewed at this interval.
#define RENEWAL_NS NANOSECONDS_PER_SECOND

// All that wait in the kernel, so many at the most, may be accepted before anybody is asked. Where
// there could be too many, one is taken at a time, and the others go on waiting.
#define BURST_MAX 4096u

struct listener {
    struct transport *transport;
    struct listener *next;
    const struct listener_user *user;
    void *context;
    struct ring_operation accepting;
    struct timer retry, renewal;
    int fd;
    bool accepts; // `accepting` is the kernel's
    bool again;   // and goes on by itself
    bool cancelled;
    bool stopped; // by transport_stop_accepting() or listener_retire()
    bool owns_fd;
    bool closed;
};

#define FROM(operation, field) CONTAINER_OF(operation, struct listener, field)

// Clients leave a quarter for connections to servers, or none of them could be served.
bool transport_is_full(const struct transport *transport)
{
    const struct pool *connections = &transport->connections;
    return connections->used >= connections->capacity / 4 * 3 + transport->idle_connections ||
           connections->used == connections->capacity;
}

void transport_count_idle(struct transport *transport, int change)
{
    bool was_full = transport_is_full(transport);
    transport->idle_connections += (uint32_t)change;
    if (was_full && !transport_is_full(transport))
        listeners_resume(transport);
}

static bool is_nearly_full(const struct transport *transport)
{
    return transport->connections.used + BURST_MAX >= transport->connections.capacity / 4 * 3;
}

static void close_own_socket(struct listener *listener)
{
    if (!listener->owns_fd)
        return;
    close(listener->fd);
    listener->fd = -1;
    listener->owns_fd = false;
}

static void unlink_listener(struct listener *listener)
{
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

static void accept_more(struct listener *listener)
{
    struct transport *transport = listener->transport;
    if (listener->accepts || listener->closed || listener->stopped ||
        transport_is_full(transport) || timer_is_running(&listener->retry))
        return;
    if (pauses_for_memory(transport)) {
        timer_start(&transport->timers, &listener->retry, transport->now_ns + RETRY_NS);
        return;
    }
    listener->accepts = true;
    listener->cancelled = false;
    listener->again = !is_nearly_full(transport);
    ring_accept(transport->ring, listener->fd, listener->again, &listener->accepting);
    if (!timer_is_running(&listener->renewal)) // all listeners in one turn
        timer_start(&transport->timers, &listener->renewal,
                    (transport->now_ns / RENEWAL_NS + 1) * RENEWAL_NS);
}

static void stop_accepting(struct listener *listener)
{
    if (!listener->accepts || listener->cancelled)
        return;
    listener->cancelled = true;
    ring_cancel(listener->transport->ring, &listener->accepting);
}

struct connection *transport_adopt(struct transport *transport, int fd)
{
    struct connection *connection =
        transport_is_full(transport) ? NULL : socket_connection_create(transport, fd);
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
        transport->counters.refused++;
        close(fd);
        if (wanted)
            listener->user->refused(listener, listener->context);
        return;
    }
    transport->counters.accepted++;
    listener->user->accepted(listener, listener->context, connection, &peer);
    if (listener->again && (is_nearly_full(transport) || pauses_for_memory(transport)))
        stop_accepting(listener);
}

void listener_take(struct listener *listener, int fd)
{
    admit(listener, fd, true);
}

static void take(struct listener *listener, int fd)
{
    const struct listener_user *user = listener->user;
    if (listener->closed || !user->divert || !user->divert(listener->context, fd))
        admit(listener, fd, !listener->again || !transport_is_full(listener->transport));
}

// If a wake-up has met our cancellation, the other process sees that connection late: see
// RENEWAL_NS.
static void empty_queue(struct listener *listener)
{
    for (uint32_t i = 0; i < BURST_MAX && !transport_is_full(listener->transport); i++) {
        int fd = accept4(listener->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0)
            break;
        take(listener, fd);
    }
    close_own_socket(listener);
}

static void accepted(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct listener *listener = FROM(operation, accepting);
    listener->accepts = flags & RING_MORE;
    if (result >= 0)
        take(listener, result);
    else if (result != -ECANCELED && result != -ECONNABORTED && !listener->closed)
        timer_start(&listener->transport->timers, &listener->retry,
                    listener->transport->now_ns + RETRY_NS);
    if (listener->stopped && !listener->closed && !listener->accepts)
        empty_queue(listener);
    if (listener->closed && !listener->accepts)
        unlink_listener(listener);
    else
        accept_more(listener);
}

static void try_again(struct timer *timer, uint64_t now_ns, void *context)
{
    accept_more(FROM(timer, retry));
}

static void renew(struct timer *timer, uint64_t now_ns, void *context)
{
    stop_accepting(FROM(timer, renewal));
}

void listeners_resume(struct transport *transport)
{
    for (struct listener *listener = transport->listeners; listener; listener = listener->next)
        accept_more(listener);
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
        .fd = fd,
    };
    timer_init(&made->retry, try_again);
    timer_init(&made->renewal, renew);
    transport->listeners = made;
    accept_more(made);
    *listener = made;
    return ERROR_NONE;
}

void listener_defer(struct listener *listener, bool defer)
{
    // Another kind of socket does not know it, and goes on as it was.
    setsockopt(listener->fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &(int){defer}, sizeof(int));
}

void listener_keep_alive(struct listener *listener, uint64_t idle_ns)
{
    keepalive_enable(listener->fd, idle_ns);
}

bool transport_stop_accepting(struct transport *transport)
{
    bool has_stopped = true;
    for (struct listener *listener = transport->listeners; listener; listener = listener->next) {
        listener->stopped = true;
        stop_accepting(listener);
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
    timer_cancel(&listener->transport->timers, &listener->renewal);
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
