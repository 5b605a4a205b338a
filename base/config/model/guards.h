// A route inherits the guards of the listener that a request arrives on. Validation makes a copy of
// each route for each listener that has guards, so the stream plane reads only a route's own
// fields.
#pragma once

#include "base/config/model/model.h"

#define CONFIG_ROUTE_COPIES_MAX 262144U

// Returns route `index` as it is on a listener.
static inline const struct config_http_route *
config_route_on(const struct config *config, const struct config_listener *listener, uint32_t index)
{
    return &(listener->routes ? listener->routes : config->http_routes)[index];
}

// The variants are the routes, then the `defaults` of the listeners, and then the copies. Code that
// prepares a guard iterates over them, and finds its result by a route's `variant`.
static inline uint32_t config_route_variant_count(const struct config *config)
{
    return config->http_route_count + config->listener_count + config->route_copy_count;
}

static inline const struct config_http_route *config_route_variant(const struct config *config,
                                                                   uint32_t variant)
{
    if (variant < config->http_route_count)
        return &config->http_routes[variant];
    variant -= config->http_route_count;
    return variant < config->listener_count
               ? &config->listeners[variant].defaults
               : &config->route_copies[variant - config->listener_count];
}

// Returns true if a route or a listener has a guard, turns one off, or changes what it costs.
static inline bool config_has_guards(const struct config *config)
{
    for (uint32_t i = 0; i < config_route_variant_count(config); i++) {
        const struct config_http_route *route = config_route_variant(config, i);
        if (route->guards || route->overrides || route->rate_limit_cost > 0)
            return true;
    }
    return false;
}

static inline bool config_route_has_require(const struct config_http_route *route)
{
    const struct config_require *own = &route->require;
    return own->user_count + own->scope_count + own->role_count + own->claim_count > 0;
}
