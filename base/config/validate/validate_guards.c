// Resolves the guards of routes: `off`, and inheritance from listeners. It runs before the checks
// of the single guards.

#include "base/config/model/guards.h"
#include "base/config/model/listeners.h"
#include "base/config/validate/validate_priv.h"

uint32_t validate_count_references(struct reader *reader, const uint32_t *items, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (items[i] != CONFIG_OPT_OUT)
            continue;
        if (count > 1)
            complain(reader, validate_node_of(reader, &items[i], NULL),
                     "`off` cannot be combined with names\nremove it, or remove the names");
        return 0;
    }
    return count;
}

void validate_set_guard(struct config_http_route *route, enum config_guard guard, bool applies,
                        bool overrides)
{
    route->guards |= applies ? (uint8_t)guard : 0;
    route->overrides |= overrides ? (uint8_t)guard : 0;
}

static void resolve_route(struct reader *reader, struct config_http_route *route)
{
    validate_set_guard(route, CONFIG_GUARD_DENY, config_route_denies(route), false);
    validate_set_guard(route, CONFIG_GUARD_INTERNAL, route->internal == CONFIG_ON, false);
    CONFIG_FOR_EACH_FEATURE (each) {
        if ((*each)->resolve)
            (*each)->resolve(reader, route);
    }
}

static void resolve_listener(struct reader *reader, struct config_listener *listener)
{
    struct config_http_route *defaults = &listener->defaults;
    memcpy(defaults->name, listener->name, sizeof(defaults->name));
    defaults->index = defaults->backend = defaults->reroute.route = CONFIG_NONE;
    resolve_route(reader, defaults);
    if (defaults->guards && listener->protocol != CONFIG_STREAM_HTTP)
        complain(reader, validate_node_of(reader, listener->name, listener),
                 "`%s` needs HTTP, which this listener does not speak\nremove it",
                 config_guard_name(defaults->guards & -defaults->guards));
    defaults->inherited = defaults->guards;
}

static void inherit(struct reader *reader, struct config_http_route *route,
                    const struct config_http_route *defaults)
{
    route->inherited = defaults->guards & (uint8_t)~route->overrides;
    route->guards |= route->inherited;
    CONFIG_FOR_EACH_FEATURE (each) {
        if ((*each)->inherit)
            (*each)->inherit(reader, route, defaults);
    }
}

void validate_resolve_guards(struct reader *reader)
{
    struct config *config = reader->config;
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        config->http_routes[i].index = config->http_routes[i].variant = i;
        resolve_route(reader, &config->http_routes[i]);
    }
    for (uint32_t i = 0; i < config->listener_count; i++) {
        config->listeners[i].defaults.variant = config->http_route_count + i;
        resolve_listener(reader, &config->listeners[i]);
    }
}

void validate_copy_routes(struct reader *reader)
{
    struct config *config = reader->config;
    uint32_t count = 0;
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        count += listener->defaults.guards ? config->http_route_count : 0;
        if (count > CONFIG_ROUTE_COPIES_MAX) {
            complain(reader, validate_node_of(reader, listener->name, listener),
                     "too many routes inherit guards\nthe number of routes times the number of "
                     "listeners with guards is limited to %u; set the guards on the routes",
                     CONFIG_ROUTE_COPIES_MAX);
            return;
        }
    }
    config->route_copies = arena_take(reader->model, (count + 1) * sizeof(*config->route_copies));
    for (uint32_t i = 0; i < config->listener_count; i++) {
        struct config_listener *listener = &config->listeners[i];
        if (!listener->defaults.guards)
            continue;
        listener->routes = &config->route_copies[config->route_copy_count];
        for (uint32_t j = 0; j < config->http_route_count; j++) {
            struct config_http_route *copy = &config->route_copies[config->route_copy_count];
            *copy = config->http_routes[j];
            copy->variant = config_route_variant_count(config);
            config->route_copy_count++;
            if (config_route_applies(config, copy, i))
                inherit(reader, copy, &listener->defaults);
        }
    }
}

enum login_scope validate_login_scope(const struct config *config,
                                      const struct config_http_route *route)
{
    if (route->overrides & CONFIG_GUARD_AUTHENTICATION || route->index == CONFIG_NONE)
        return route->authentication_count > 0 ? LOGIN_EVERYWHERE : LOGIN_NOWHERE;
    bool has_login = false, is_open = false;
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        if (listener->protocol != CONFIG_STREAM_HTTP || !config_route_applies(config, route, i))
            continue;
        has_login |= listener->defaults.authentication_count > 0;
        is_open |= listener->defaults.authentication_count == 0;
    }
    return !has_login ? LOGIN_NOWHERE : is_open ? LOGIN_SOMEWHERE : LOGIN_EVERYWHERE;
}
