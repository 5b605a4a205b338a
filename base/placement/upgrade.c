#include "base/placement/upgrade.h"

#include "base/config/config.h"
#include "base/placement/placement.h"

static bool pool_moves(const struct config *config, const struct config_pool *pool, bool has_peers)
{
    if (pool->member_count < 2 || !config_pool_balancer(pool)->by_hash)
        return false;
    // With a second chance, a connection that is older than the process never gets a flow.
    if (pool->stateless || pool->second_chance > 0 || config_pool_balancer(pool)->by_source)
        return true;
    // Without synchronization, a NAT connection cannot continue on another node anyway.
    return has_peers && (pool->affinity.timeout_ns > 0 || config->flow_sync.peer_count > 0 ||
                         !config_forward_two_way(pool->forward));
}

static bool has_choice(const struct config_backend *backend)
{
    return backend->server_count > 1 ||
           (backend->server_count == 1 && backend->servers[0].address.host);
}

static bool is_split(const struct config_http_route *route)
{
    uint32_t weighted = 0;
    for (uint32_t i = 0; i < route->split_count; i++)
        weighted += route->split[i].weight > 0;
    return weighted > 1 && route->postgres.shard_by == CONFIG_SHARD_NONE;
}

static void ignore_node(void *context, const char *node)
{
}

// Returns the name of a pool, backend or route whose clients another placement moves, or NULL.
static const char *find_moved(const struct config *config, const char **kind)
{
    const bool has_peers = config->flow_sync.peer_count > 0 || config->vrrp.interface[0] ||
                           config->bgp.interface[0] ||
                           config_nodes(config_source(config), ignore_node, NULL) > 1;
    *kind = "pool";
    for (uint32_t i = 0; i < config->vip_count; i++) {
        const struct config_pool *pool = &config->pools[config->vips[i].pool];
        if (pool_moves(config, pool, has_peers))
            return pool->name;
    }
    *kind = "backend";
    for (uint32_t i = 0; i < config->backend_count; i++) {
        const struct config_backend *backend = &config->backends[i];
        if (config_backend_balancer(backend)->by_hash && has_choice(backend))
            return backend->name;
    }
    *kind = "route";
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        if (is_split(&config->http_routes[i]))
            return config->http_routes[i].name;
    }
    return NULL;
}

enum error placement_check_upgrade(const struct config *config, uint32_t running,
                                   char why[static ERRBUF_SIZE])
{
    if (config->placement != 0 || running == config_placement(config))
        return ERROR_NONE;
    const char *kind, *name = find_moved(config, &kind);
    if (!name)
        return ERROR_NONE;
    return error_explain(why, ERRBUF_SIZE, ERROR_UNSUPPORTED,
                         "the new hash placement would move most clients of %s `%s`: to keep them "
                         "in place, add the top-level key `x-placement: %u` %s; see "
                         "docs/reference/versions.md",
                         kind, name, running,
                         config->revision > 0 ? "in a commit, which older nodes accept too"
                                              : "to the file of every node");
}

enum error placement_check_rollback(const struct config *config, char why[static ERRBUF_SIZE])
{
    const char *kind, *name = config_placement(config) != 1 ? find_moved(config, &kind) : NULL;
    if (!name)
        return ERROR_NONE;
    return error_explain(why, ERRBUF_SIZE, ERROR_UNSUPPORTED,
                         "the hash placement of the older release would move most clients of %s "
                         "`%s`: first switch to it with the top-level key `x-placement: 1` and a "
                         "reload; see docs/topics/placement.md",
                         kind, name);
}
