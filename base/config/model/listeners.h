// How routes and certificates relate to listeners. Validation and the stream plane share these
// rules, so that a warning says exactly what happens at run time.
#pragma once

#include <stdbool.h>

#include "base/config/model/model.h"

// Returns true if a listener also has its port for UDP.
static inline bool config_listener_has_udp(const struct config_listener *listener)
{
    return listener->http3 == CONFIG_ON;
}

// Returns true for a deny route: one that responds with an error status.
static inline bool config_route_denies(const struct config_http_route *route)
{
    return route->answer.status >= 400 && !route->files.root;
}

// Returns true for a deny route that keeps clients from a resource. Other statuses report a state,
// such as maintenance, or only select an error page.
static inline bool config_route_forbids(const struct config_http_route *route)
{
    uint32_t status = route->answer.status;
    return config_route_denies(route) && (status == 401 || status == 403 || status == 404);
}

static inline bool config_route_forwards(const struct config_http_route *route)
{
    return route->backend != CONFIG_NONE || route->split_count > 0;
}

// Returns the directory of a route's files or scripts, or NULL.
static inline const char *config_route_root(const struct config_http_route *route)
{
    return route->files.root ? route->files.root : route->cgi.root;
}

// `route` may be NULL.
bool config_routes_share_root(const struct config_http_route *route,
                              const struct config_http_route *other);

static inline uint32_t config_route_count_paths(const struct config_http_route *route)
{
    return route->path_count + route->prefix_count + route->pattern_count;
}

static inline bool config_route_has_paths(const struct config_http_route *route)
{
    return config_route_count_paths(route) > 0;
}

// Returns true if a route has conditions besides listeners, hosts, paths and methods.
static inline bool config_route_has_conditions(const struct config_http_route *route)
{
    return (route->header_count | route->cookie_count | route->query_count | route->from_count |
            route->when_count) != 0 ||
           route->protocol != CONFIG_STREAM_HTTP;
}

// Returns true if servers get the client's own forwarding headers. Either argument may be NULL.
static inline bool config_preserves_forwarding(const struct config_listener *listener,
                                               const struct config_http_route *route)
{
    return (listener && listener->preserve_forwarding == CONFIG_ON) ||
           (route && route->preserve_forwarding == CONFIG_ON);
}

// Returns true if a route is reached only by its name, like a named location of nginx.
static inline bool config_route_is_named(const struct config_http_route *route)
{
    return route->internal == CONFIG_ON && !config_route_has_paths(route);
}

// Returns true if a route's `listeners` has this one.
bool config_route_names_listener(const struct config_http_route *route, uint32_t listener);

// Returns true if a route has conditions that only an HTTP request can meet.
bool config_route_needs_http(const struct config_http_route *route);

// Returns true if a route is tried at all on a listener. Without HTTP, a route can choose the
// backend of TLS passthrough, or deny connections of a listener that it names. A route with
// the conditions of another protocol is tried only on its listeners, and other routes only if they
// name one.
bool config_route_applies(const struct config *config, const struct config_http_route *route,
                          uint32_t listener);

// Returns the certificate that Weir presents to a backend's servers, or NULL.
static inline const struct config_certificate *
config_client_certificate(const struct config *config,
                          const struct config_server_connections *connections)
{
    bool presents = connections->tls == CONFIG_ON && connections->certificate != CONFIG_NONE;
    return presents ? &config->certificates[connections->certificate] : NULL;
}

// Returns true if a listener, a backend or the log has the certificate. Others are never loaded.
bool config_certificate_is_used(const struct config *config, uint32_t certificate);

bool config_has_index(const uint32_t *indexes, uint32_t count, uint32_t index);

// Returns NULL if no backend has the name.
const struct config_backend *config_find_backend(const struct config *config, const char *name);
