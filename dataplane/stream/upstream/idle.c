// Bounds the connections that all workers together keep open to one server.
//
// A connection belongs to one worker, so under light load each worker would keep its own for
// requests that one connection could serve. The node keeps twice as many as the server's recent
// peak of requests, and closes the others after their first request. If that would close many
// connections per second, they are worth keeping, and the pools grow.
//
// A connection is counted from its first idle period until it closes, so reuse writes nothing here.
#include "dataplane/stream/upstream/backend_priv.h"
#include "dataplane/stream/upstream/upstream_priv.h"

#define POOLED_MIN        8U
#define CLOSES_BURST      256U
#define CLOSE_INTERVAL_NS (100ULL * NANOSECONDS_PER_MILLISECOND)

// Races between workers can lose an update, which moves the bound by a few connections.
static uint32_t update_peak(const struct server *server, uint64_t now_ns)
{
    struct shared_server *shared = server->shared;
    uint32_t outstanding = server_sum_outstanding(server);
    if (outstanding >= shared->peak || now_ns >= shared->peak_until_ns) {
        shared->peak = outstanding;
        shared->peak_until_ns = now_ns + server->backend->config->connections.idle_ns;
    }
    return shared->peak;
}

static bool take_close(struct shared_server *shared, uint64_t now_ns)
{
    uint64_t from_ns = shared->closes_until_ns;
    from_ns = from_ns > now_ns ? from_ns : now_ns;
    if (from_ns - now_ns >= CLOSES_BURST * CLOSE_INTERVAL_NS)
        return false;
    shared->closes_until_ns = from_ns + CLOSE_INTERVAL_NS;
    return true;
}

// `others`: the connections that the node keeps already.
static bool node_may_keep(const struct server *server, uint32_t others, uint64_t now_ns)
{
    const struct config_backend *config = server->backend->config;
    if (server->backend->node->worker_count == 1 || server->idle_count < config->connections.warm)
        return true;
    if (config->total_connections > 0 && others >= config->total_connections)
        return false;
    return others < 2 * update_peak(server, now_ns) || others < POOLED_MIN ||
           !take_close(server->shared, now_ns);
}

bool server_keep_idle(const struct upstream_pool *pool, const struct server *server,
                      bool *is_pooled)
{
    const struct config_server_connections *limits = &server->backend->config->connections;
    if (server->idle_count >= limits->idle || limits->proxy_header == CONFIG_ON ||
        upstream_pool_is_short(pool) ||
        (server->idle_count >= server_idle_base(server) && !surplus_is_allowed(pool)))
        return false;
    if (*is_pooled)
        return true;
    *is_pooled = true;
    return node_may_keep(server, server->shared->pooled++, transport_now_ns(pool->transport));
}

void server_unpool(const struct server *server, bool *is_pooled)
{
    if (*is_pooled)
        server->shared->pooled--;
    *is_pooled = false;
}
