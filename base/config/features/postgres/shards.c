#include "base/config/features/postgres/shards.h"

#include <stdio.h>
#include <strings.h>

#include "base/config/config.h"
#include "base/hash/rendezvous.h"
#include "base/hash/siphash.h"

#define SAMPLES 2000U // tenants from which the share that moves is estimated

// Users' data is placed by this, so the result must never change: it depends only on the tenant,
// the shard IDs and the weights.
const struct config_share *config_shard_of(const struct config_http_route *route,
                                           const char *tenant)
{
    const struct config_share *best = route->split;
    double best_score = -1;
    for (uint32_t i = 0; i < route->split_count; i++) {
        const struct config_share *shard = &route->split[i];
        const struct siphash_key key = {.k0 = shard->shard_id - 1U};
        double score = rendezvous_score(siphash24(key, tenant, strlen(tenant)), shard->weight);
        if (score > best_score || (score >= best_score && shard->shard_id > best->shard_id)) {
            best = shard;
            best_score = score;
        }
    }
    return best;
}

// A route before and after a change.
struct change {
    const struct config *from, *to;
    const struct config_http_route *before, *after;
};

static bool is_sharded(const struct config_http_route *route)
{
    return route->postgres.shard_by != CONFIG_SHARD_NONE;
}

static bool has_address(const struct config_backend *backend, const struct config_endpoint *address)
{
    for (uint32_t i = 0; i < backend->server_count; i++) {
        if (config_same_endpoint(&backend->servers[i].address, address))
            return true;
    }
    return false;
}

// A backend that is renamed keeps its servers, and one whose servers are replaced keeps its name.
static bool is_same_backend(const struct change *change, uint32_t before, uint32_t after)
{
    if (before == CONFIG_NONE || after == CONFIG_NONE)
        return before == after;
    const struct config_backend *old = &change->from->backends[before];
    const struct config_backend *next = &change->to->backends[after];
    uint32_t kept = 0;
    while (kept < old->server_count && has_address(next, &old->servers[kept].address))
        kept++;
    return strcmp(old->name, next->name) == 0 || (kept > 0 && kept == old->server_count);
}

static uint32_t backend_of(const struct config_http_route *route, const char *tenant)
{
    return is_sharded(route) ? config_shard_of(route, tenant)->backend : route->backend;
}

static bool has_same_key(const struct config_route_postgres *one,
                         const struct config_route_postgres *other)
{
    return one->shard_by == other->shard_by &&
           (!one->shard_option || strcasecmp(one->shard_option, other->shard_option) == 0);
}

static uint32_t count_moved_samples(const struct change *change)
{
    bool keeps_key = has_same_key(&change->before->postgres, &change->after->postgres);
    uint32_t moved = 0;
    for (uint32_t i = 0; i < SAMPLES; i++) {
        char tenant[16];
        snprintf(tenant, sizeof(tenant), "t%u", i);
        moved += !is_same_backend(change, backend_of(change->before, tenant),
                                  backend_of(change->after, keeps_key ? tenant : tenant + 1));
    }
    return moved;
}

static uint64_t total_weight(const struct config_http_route *route)
{
    uint64_t total = 0;
    for (uint32_t i = 0; i < route->split_count; i++)
        total += route->split[i].weight;
    return total;
}

// Returns true if each shard has kept its ID, its backend and its share of the weights.
static bool keeps_shards(const struct change *change)
{
    const struct config_http_route *before = change->before;
    const struct config_http_route *after = change->after;
    uint64_t old_total = total_weight(before);
    uint64_t new_total = total_weight(after);
    uint64_t kept = 0;
    for (uint32_t i = 0; i < before->split_count; i++) {
        for (uint32_t j = 0; j < after->split_count; j++) {
            const struct config_share *old = &before->split[i];
            const struct config_share *next = &after->split[j];
            if (old->shard_id == next->shard_id &&
                old->weight * new_total == next->weight * old_total &&
                is_same_backend(change, old->backend, next->backend))
                kept += next->weight;
        }
    }
    return kept > 0 && kept == new_total && has_same_key(&before->postgres, &after->postgres);
}

static bool has_one_backend(const struct config_http_route *route)
{
    uint32_t backend = backend_of(route, "");
    for (uint32_t i = 0; is_sharded(route) && i < route->split_count; i++) {
        if (route->split[i].weight > 0 && route->split[i].backend != backend)
            return false;
    }
    return true;
}

// Returns the percentage of the tenants that move, rounded up. Samples can miss a small share, so
// they do not decide whether any tenant moves.
static uint32_t moved_percent(const struct change *change)
{
    if (!change->after)
        return 100;
    if ((!is_sharded(change->before) && !is_sharded(change->after)) || keeps_shards(change))
        return 0;
    uint32_t moved = count_moved_samples(change);
    if (moved == 0)
        return !has_one_backend(change->before) || !has_one_backend(change->after);
    return ((moved * 100) + SAMPLES - 1) / SAMPLES;
}

static const struct config_http_route *find_route(const struct config *config, const char *name)
{
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        if (strcmp(config->http_routes[i].name, name) == 0)
            return &config->http_routes[i];
    }
    return NULL;
}

// A route that has lost its name is compared with each new one, because it may have been renamed.
static uint32_t assess_route(struct change change)
{
    change.after = find_route(change.to, change.before->name);
    if (!change.after && !is_sharded(change.before))
        return 0;
    uint32_t percent = moved_percent(&change);
    bool is_gone = !change.after;
    for (uint32_t i = 0; is_gone && i < change.to->http_route_count; i++) {
        change.after = &change.to->http_routes[i];
        if (!is_sharded(change.after) || find_route(change.from, change.after->name))
            continue;
        uint32_t renamed = moved_percent(&change);
        percent = MIN(renamed, percent);
    }
    return percent;
}

bool config_moves_tenants(const struct config *from, const struct config *to, error_buffer warning)
{
    uint32_t count = 0;
    int size = 0;
    for (uint32_t i = 0; i < from->http_route_count; i++) {
        const struct config_http_route *route = &from->http_routes[i];
        uint32_t percent = config_postgres_is_set(&route->postgres)
                               ? assess_route((struct change){from, to, route, NULL})
                               : 0;
        if (percent > 0 && count++ == 0)
            size = snprintf(warning, ERRBUF_SIZE,
                            "this change moves about %u %% of the tenants of route `%s` to another "
                            "backend",
                            percent, route->name);
    }
    if (count > 1)
        snprintf(warning + size, ERRBUF_SIZE - (size_t)size, ", and tenants of %u more route%s",
                 count - 1, count == 2 ? "" : "s");
    return count > 0;
}
