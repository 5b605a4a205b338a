// Decides which idle connections a worker keeps, and shares the others among all workers.
//
// Under light load, each worker would keep a connection for requests that one could serve. The
// workers therefore keep only a few per server, and park the others where any worker finds them.
// Parking takes a lock, so at a high rate the workers keep more. With a limit for the node they
// keep none. A worker then connects only if no connection is idle, and the limit holds for open
// ones.
//
// An HTTP/2 connection cannot move, and closes instead. With `min-idle`, workers keep all: each
// always has a connection of its own, so none would take a parked one.
#include <stdlib.h>

#include "base/containers/array.h"
#include "base/containers/container.h"
#include "dataplane/stream/upstream/upstream_priv.h"

#define PRIVATE_MIN 8U

// Per server, the node gives up a burst of connections, and then one in each interval.
#define PARK_BURST        4096U
#define PARK_INTERVAL_NS  (250ULL * NANOSECONDS_PER_MICROSECOND)
#define CLOSE_BURST       128U
#define CLOSE_INTERVAL_NS NANOSECONDS_PER_SECOND

#define SWEEP_NS (250ULL * NANOSECONDS_PER_MILLISECOND)

// A race between workers can lose an update, which allows one more.
static bool take_allowance(struct shared_idle *idle, bool can_move, uint64_t now_ns)
{
    uint64_t cost_ns = can_move ? PARK_INTERVAL_NS : CLOSE_INTERVAL_NS;
    uint64_t burst = can_move ? PARK_BURST : CLOSE_BURST, due_ns = idle->allowance_ns;
    if (!pace_take(&due_ns, cost_ns, burst * cost_ns, now_ns))
        return false;
    idle->allowance_ns = due_ns;
    return true;
}

bool server_keep_private(const struct upstream_pool *pool, const struct server *server,
                         bool can_move, bool *is_private)
{
    const struct backend *backend = server->backend;
    struct shared_idle *idle = &server->shared->idle;
    if (*is_private || backend->node->worker_count == 1)
        return true;
    bool gives_up = backend->config->connections.warm == 0 &&
                    ((can_move && backend->has_totals) ||
                     (idle->private_count >= PRIVATE_MIN &&
                      take_allowance(idle, can_move, transport_now_ns(pool->transport))));
    if (!gives_up)
        idle->private_count++;
    return *is_private = !gives_up;
}

void server_end_private(const struct server *server, bool *is_private)
{
    if (*is_private)
        server->shared->idle.private_count--;
    *is_private = false;
}

// Closes the parked connections that expire until `until_ns`, and updates the gauge.
static void close_parked(const struct server *server, uint64_t until_ns)
{
    struct shared_idle *idle = &server->shared->idle;
    uint32_t kept = 0;
    pthread_mutex_lock(&idle->lock);
    for (uint32_t i = 0; i < idle->count; i++) {
        if (idle->entries[i].until_ns <= until_ns)
            parked_connection_close(idle->entries[i].connection);
        else
            idle->entries[kept++] = idle->entries[i];
    }
    // The addresses of a host name share a slot, and a server that is renamed gets a new one.
    uint64_t shown = idle->shown_slot == server->slot ? idle->shown : 0;
    __atomic_fetch_add(&server->backend->node->gauges.server_idle[server->slot], kept - shown,
                       __ATOMIC_RELAXED);
    idle->shown_slot = server->slot;
    idle->count = idle->shown = kept;
    pthread_mutex_unlock(&idle->lock);
}

static bool has_parked(const struct server *server)
{
    return server->shared->idle.count > 0 || server->shared->idle.shown > 0;
}

// Only the worker that has parked the latest connection keeps sweeping.
static void sweep(struct timer *timer, uint64_t now_ns, void *transport)
{
    const struct server *server = CONTAINER_OF(timer, struct server, sweep_timer);
    if (server->shared->idle.sweeper != server->backend->worker)
        return;
    close_parked(server, now_ns);
    if (has_parked(server))
        timer_start(transport_timers(transport), timer, now_ns + SWEEP_NS);
}

void server_watch_parked(const struct upstream_pool *pool, struct server *server)
{
    if (timer_is_running(&server->sweep_timer) || !has_parked(server))
        return;
    timer_init(&server->sweep_timer, sweep);
    timer_start(transport_timers(pool->transport), &server->sweep_timer,
                transport_now_ns(pool->transport) + SWEEP_NS);
}

void server_drop_parked(const struct upstream_pool *pool, struct server *server)
{
    timer_cancel(transport_timers(pool->transport), &server->sweep_timer);
    if (server->shared->revision == server->backend->revision && has_parked(server))
        close_parked(server, UINT64_MAX);
}

bool server_park(struct upstream_pool *pool, struct server *server, struct connection *connection,
                 uint64_t until_ns)
{
    const struct backend *backend = server->backend;
    struct shared_idle *idle = &server->shared->idle;
    struct idle_entry entry = {.until_ns = until_ns, .revision = backend->revision};
    bool is_surplus = idle->count >= server_idle_base(server);
    if (idle->count >= backend->config->connections.idle * backend->node->worker_count ||
        (is_surplus && !surplus_is_allowed(pool)) ||
        !connection_park(connection, &entry.connection))
        return false;
    pthread_mutex_lock(&idle->lock);
    if (array_grow(&idle->entries, idle->count, &idle->capacity, sizeof(*idle->entries)))
        idle->entries[idle->count++] = entry;
    else
        parked_connection_close(entry.connection);
    idle->sweeper = backend->worker;
    pthread_mutex_unlock(&idle->lock);
    server_watch_parked(pool, server);
    if (is_surplus)
        surplus_watch(pool, until_ns);
    return true;
}

struct connection *server_unpark(const struct upstream_pool *pool, const struct server *server)
{
    struct shared_idle *idle = &server->shared->idle;
    struct connection *connection = NULL;
    while (!connection && idle->count > 0) {
        pthread_mutex_lock(&idle->lock);
        const struct idle_entry entry =
            idle->count > 0 ? idle->entries[--idle->count] : (struct idle_entry){0};
        pthread_mutex_unlock(&idle->lock);
        if (entry.until_ns == 0)
            break;
        // A reload may have changed how the server is verified.
        if (entry.until_ns > transport_now_ns(pool->transport) &&
            (!entry.connection.ssl || entry.revision == server->backend->revision))
            connection = connection_unpark(pool->transport, entry.connection);
        else
            parked_connection_close(entry.connection);
    }
    return connection;
}
