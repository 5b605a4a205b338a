// Prefetches the states of limits that are keyed by the client's address.
#include <stdlib.h>

#include "base/config/model/listeners.h"
#include "dataplane/stream/filter/rate_limit/limiter/ratelimit_priv.h"

static void add_early(const struct rate_limits *limits, const uint32_t *indexes, uint32_t count,
                      struct early_limits *early)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct rate_limit *limit = &limits->items[indexes[i]];
        if (limit->config->key_count != 1 || !config_key_is_address(limit->parts[0].kind))
            continue;
        uint32_t at = 0;
        while (at < EARLY_LIMITS_MAX && early->items[at] && early->items[at] != limit)
            at++;
        if (at < EARLY_LIMITS_MAX)
            early->items[at] = limit;
    }
}

enum error rate_limits_find_early(struct rate_limits *limits)
{
    const struct config *config = limits->config;
    limits->early = calloc(config->listener_count + 1U, sizeof(*limits->early));
    if (!limits->early)
        return ERROR_NO_MEMORY;
    for (uint32_t i = 0; limits->count > 0 && i < config->listener_count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        add_early(limits, listener->rate_limits, listener->rate_limit_count, &limits->early[i]);
        for (uint32_t j = 0; j < config->http_route_count; j++) {
            const struct config_http_route *route = &config->http_routes[j];
            if (route->rate_limit_count > 0 && config_route_applies(config, route, i))
                add_early(limits, route->rate_limits, route->rate_limit_count, &limits->early[i]);
        }
    }
    return ERROR_NONE;
}

void rate_limits_prefetch(const struct rate_limits *limits, const struct config_listener *listener,
                          const struct ip_address *client)
{
    size_t index = (size_t)(listener - limits->config->listeners);
    DCHECK(index < limits->config->listener_count);
    const struct early_limits *early = &limits->early[index];
    for (uint32_t i = 0; i < EARLY_LIMITS_MAX && early->items[i]; i++) {
        const struct rate_limit *limit = early->items[i];
        struct limit_request request;
        rate_limit_resolve(limit, rate_limit_address_hash(limit, client), &request);
        limit_table_prefetch(&limit->state->table, request.hash);
    }
}
