#include "base/placement/upgrade.h"

#include <stdio.h>

#include "base/config/config.h"
#include "base/placement/placement.h"

#define DISAGREES "would disagree with nodes that are not upgraded about the clients of"
#define MOVES     "moves most clients of"

// The first of the gravest findings.
struct finding {
    enum placement_upgrade verdict;
    const char *effect, *kind, *name;
};

static void note(struct finding *first, struct finding next)
{
    if (next.verdict > first->verdict)
        *first = next;
}

static void note_move(struct finding *first, bool has_peers, const char *kind, const char *name)
{
    note(first, (struct finding){has_peers ? PLACEMENT_REFUSED : PLACEMENT_MOVES,
                                 has_peers ? DISAGREES : MOVES, kind, name});
}

static void check_pool(struct finding *first, const struct config *config,
                       const struct config_pool *pool, bool has_peers)
{
    if (pool->member_count < 2 || !placement_pool_policy(pool)->by_hash)
        return;
    // With a second chance, a connection that is older than the process never gets a flow.
    if (pool->stateless || pool->second_chance > 0)
        note(first,
             (struct finding){PLACEMENT_REFUSED, "would break connections of", "pool", pool->name});
    const bool by_client =
        pool->balancer == CONFIG_BALANCER_SOURCE_HASH || pool->affinity.timeout_ns > 0;
    // Without synchronization, a NAT connection cannot continue on another node anyway.
    const bool may_change_node =
        config->flow_sync.peer_count > 0 || !config_forward_two_way(pool->forward);
    if (has_peers ? by_client || may_change_node : pool->balancer == CONFIG_BALANCER_SOURCE_HASH)
        note_move(first, has_peers, "pool", pool->name);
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

enum placement_upgrade placement_check_upgrade(const struct config *config, uint32_t running,
                                               struct placement_objection *objection)
{
    if (config->placement != 0 || running == config_placement(config))
        return PLACEMENT_KEPT;
    const bool has_peers = config->flow_sync.peer_count > 0 || config->vrrp.interface[0] ||
                           config->bgp.interface[0] ||
                           config_nodes(config_source(config), ignore_node, NULL) > 1;
    // Nodes without ports can share a cluster's file that has no `nodes`.
    const bool has_stream_peers = has_peers || config->revision > 0;
    struct finding first = {.verdict = PLACEMENT_KEPT};
    for (uint32_t i = 0; i < config->vip_count; i++)
        check_pool(&first, config, &config->pools[config->vips[i].pool], has_peers);
    for (uint32_t i = 0; i < config->backend_count; i++) {
        const struct config_backend *backend = &config->backends[i];
        if (placement_backend_policy(backend)->by_hash && has_choice(backend))
            note_move(&first, has_stream_peers, "backend", backend->name);
    }
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        if (is_split(&config->http_routes[i]))
            note_move(&first, has_stream_peers, "route", config->http_routes[i].name);
    }
    if (first.verdict == PLACEMENT_KEPT)
        return PLACEMENT_KEPT;
    (void)snprintf(objection->problem, sizeof(objection->problem),
                   "the new hash placement %s %s `%s`", first.effect, first.kind, first.name);
    (void)snprintf(objection->remedy, sizeof(objection->remedy),
                   "to keep the old one, add the top-level key `x-placement: %u`%s; see "
                   "docs/reference/versions.md",
                   running,
                   config->revision > 0 ? " in a commit, which older nodes accept too"
                                        : " to the file of every node");
    return first.verdict;
}
