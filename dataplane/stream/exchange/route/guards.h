// A guard protects a resource, not a URL. A handler that derives another target from the request's
// path adds that target here, and uses it only after hops_may_proceed(). The request then
// passes the guards of the route that would match the target, and stays on its own route.
#pragma once

#include "dataplane/stream/exchange/handler.h"

// The kinds differ in the guards that the operator evidently did not mean for the target.
enum target_kind {
    TARGET_REQUESTED,   // the request itself, as some server reads it
    TARGET_DESTINATION, // the URL that a WebDAV request writes to
    TARGET_SCRIPT,      // the request's path without its path info
    TARGET_CONFIGURED,  // the configuration names it: an index file, a fallback, a fixed path
    TARGET_EXPANDED,    // a template has made it from the request
    TARGET_SYNONYM,     // another URL with the same content, such as a precompressed file
    TARGET_REWRITTEN,   // a path of the server or below the root, which may also be a URL
};

// The path is `head`, `tail` and `rest` joined. All parts are borrowed and percent-encoded.
struct derived_target {
    enum target_kind kind;
    struct span head, tail, rest;
    struct span fixed; // of TARGET_REWRITTEN: the start of the path that the configuration names
    uint8_t steps;     // of TARGET_REQUESTED: as in struct route_rival
};

// Returns true if the guards that `route` turns off stay off for a target that `other` would match,
// which may be NULL. An earlier route is an exception to `route`, and so keeps what it inherits.
static inline bool target_keeps_overrides(enum target_kind kind,
                                          const struct config_http_route *route,
                                          const struct config_http_route *other)
{
    return kind == TARGET_CONFIGURED && (!other || other->index > route->index);
}

static inline bool exchange_has_guards(const struct exchange *exchange)
{
    return router_has_guards(exchange->env->router);
}

// Costs one route lookup.
void exchange_add_target(struct exchange *exchange, const struct derived_target *target);
// Returns true if exchange_add_target() would add a guard. For a target that is optional.
bool exchange_target_is_guarded(struct exchange *exchange, const struct derived_target *target);
