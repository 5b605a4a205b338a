// Decides which guards of other routes apply to a request, and adds their hops.
// docs/design/guards.md#derived-targets
#include "dataplane/stream/exchange/route/guards.h"

#include "base/config/model/listeners.h"
#include "dataplane/stream/exchange/exchange_priv.h"

// Returns true if `other` takes its content from where the request's own route does.
static bool shares_origin(const struct exchange *exchange, const struct config_http_route *other)
{
    const struct http_stream *stream = &exchange->stream;
    if (config_routes_share_root(stream->route, other))
        return true;
    if (!stream->proxied || (stream->route && stream->route->cgi.root && other->cgi.root))
        return false;
    bool shares = exchange->backend ==
                  (other->index == CONFIG_NONE ? stream->listener->backend : other->backend);
    for (uint32_t i = 0; i < other->split_count; i++)
        shares |= exchange->backend == other->split[i].backend;
    return shares;
}

// Returns the route that would serve `path` if `route` and the deny routes after it did not exist,
// or `route` itself if it does not deny.
static const struct config_http_route *
route_behind(struct exchange *exchange, const struct config_http_route *route, struct span path)
{
    const struct config *config = exchange->stream.env->config;
    for (uint32_t first = route->index + 1; route && route->guards & CONFIG_GUARD_DENY;) {
        struct route_match match = {.route = NULL};
        while (first < config->http_route_count &&
               config_route_is_named(&config->http_routes[first]))
            first++;
        if (first < config->http_route_count)
            exchange_match_path(exchange, path, &config->http_routes[first], &match);
        route = match.route;
        first = route ? route->index + 1 : first;
    }
    return route ? route : &exchange->stream.listener->defaults;
}

// A rewritten path is the URL of the same resource only if the other route passes it on unchanged
// to the same server or directory. A rewrite that leads into a guarded directory by name is a
// deliberate second entrance.
static bool is_alias(struct exchange *exchange, const struct config_http_route *other,
                     const struct derived_target *target, struct span path)
{
    if (router_path_matches(exchange->env->router, other, target->fixed))
        return false;
    const struct config_http_route *serving = route_behind(exchange, other, path);
    return !serving->rewrite.path && serving->files.strip_prefix == CONFIG_OFF &&
           shares_origin(exchange, serving);
}

// Returns true if the request runs a script, and `other` forwards to a server that runs none.
static bool is_other_application(const struct exchange *exchange,
                                 const struct config_http_route *other)
{
    const struct config_http_route *route = exchange->stream.route;
    return route && route->cgi.root && !config_route_root(other) && other->backend != CONFIG_NONE &&
           other->backend != exchange->backend && !config_reroute_is_set(&other->reroute);
}

// Returns true if the guards of `other`, which matches `path`, are meant for the target.
static bool protects(struct exchange *exchange, const struct config_http_route *other,
                     const struct derived_target *target, struct span path)
{
    const struct config_http_route *route = exchange->stream.route;
    if (target->kind == TARGET_REQUESTED || target->kind == TARGET_DESTINATION)
        return true;
    if (route && route->index == other->index)
        return false;
    bool has_paths = config_route_has_paths(other);
    switch (target->kind) {
    case TARGET_SCRIPT: // `paths: [/index.php/public/*]` ahead of the guard is an exception to it
        return !config_route_has_paths(route) || route->pattern_count > 0 ||
               route->index > other->index;
    case TARGET_SYNONYM:
        return has_paths && !is_other_application(exchange, other);
    case TARGET_REWRITTEN:
        return has_paths && is_alias(exchange, other, target, path);
    default: // a route for all remaining paths guards its own content
        return has_paths ||
               (route && route->internal == CONFIG_OFF && config_routes_share_root(route, other));
    }
}

// Returns true if the route's `rewrite` keeps each client in a part of the backend.
static bool confines_clients(const struct exchange *exchange, const struct config_http_route *route)
{
    if (!route || route->index == CONFIG_NONE)
        return false;
    const struct template_set *own = templates_of_route(exchange->stream.env->templates, route);
    return (own->path && own->path->variables & VARIABLES_OF_IDENTITY) ||
           (own->host && own->host->variables & VARIABLES_OF_IDENTITY);
}

// Only the own route's `rewrite` applies, so another spelling would reach every client's part.
static bool evades_rewrite(const struct exchange *exchange, const struct config_http_route *other)
{
    const struct http_stream *stream = &exchange->stream;
    uint32_t backend = (stream->route ? stream->route : &stream->listener->defaults)->backend;
    return backend != CONFIG_NONE && other->backend == backend &&
           confines_clients(exchange, other) && !confines_clients(exchange, stream->route);
}

// Returns a hop whose `guards` are 0 if the request has nothing to pass on `other`.
static struct hop plan_hop(struct exchange *exchange, const struct config_http_route *other,
                           const struct derived_target *target, struct span path)
{
    const struct http_stream *stream = &exchange->stream;
    const struct config_http_route *route = stream->route;
    const struct hop *own = exchange->hops.own;
    struct hop hop = {.route = other,
                      .kind = target->kind == TARGET_REQUESTED ? HOP_READING : HOP_DERIVED,
                      .steps = target->steps,
                      .waived = own->waived};
    if (route)
        hop.waived |= route->inherited;
    if (route && target_keeps_overrides(target->kind, route, other))
        hop.waived |= route->overrides;
    hop.guards = other->guards & (uint8_t)~hop_skipped_guards(&hop);
    // The listener's limits may have counted the request not at all, or at a lower cost.
    bool costs_more = other->rate_limit_cost > (route ? route->rate_limit_cost : 0);
    if (stream->listener->rate_limit_count > 0 && (hop_skips_listener_limits(own) || costs_more) &&
        !hop_skips_listener_limits(&hop))
        hop.guards |= CONFIG_GUARD_RATE_LIMITS;
    if (target->kind > TARGET_SCRIPT || stream->original_request) // the client did not name it
        hop.guards &= (uint8_t)~CONFIG_GUARD_INTERNAL;
    for (const struct hop *planned = own->next; planned; planned = planned->next)
        hop.guards &= planned->route == other ? (uint8_t)~planned->guards : UINT8_MAX;
    if (hop.guards && !protects(exchange, other, target, path))
        hop.guards = 0;
    if (hop.kind == HOP_READING && evades_rewrite(exchange, other)) {
        hop.guards |= CONFIG_GUARD_AUTHENTICATION;
        hop.reason = REFUSAL_FORBIDDEN;
    }
    return hop;
}

// Returns true if the target has guards on a route other than the request's. `adds` adds their hop.
static bool take_route(struct exchange *exchange, const struct config_http_route *other,
                       const struct derived_target *target, struct span path, bool adds)
{
    if (!other || other == exchange->stream.route)
        return false;
    const struct hop hop = plan_hop(exchange, other, target, path);
    if (hop.guards && adds)
        hops_add(exchange, &hop, path);
    return hop.guards != 0;
}

// A handler that starts again derives the same target again.
static bool is_known(const struct exchange *exchange, enum target_kind kind, struct span path)
{
    for (const struct hop *hop = exchange->hops.own; hop; hop = hop->next) {
        if (kind != TARGET_SYNONYM && hop->kind == HOP_DERIVED && span_equal(hop_path(hop), path))
            return true;
    }
    return false;
}

// Without `adds`, it returns REFUSAL_FORBIDDEN for a target that has guards.
static enum refusal take_path(struct exchange *exchange, const struct derived_target *target,
                              struct span path, bool adds)
{
    struct route_match match;
    enum refusal refusal = exchange_match_path(exchange, path, NULL, &match);
    if (refusal != REFUSAL_NONE)
        return refusal;
    if (!match.route && target->kind == TARGET_DESTINATION)
        match.route = &exchange->stream.listener->defaults;
    bool is_guarded = take_route(exchange, match.route, target, path, adds);
    for (uint32_t i = 0; i < match.rival_count; i++)
        is_guarded |= take_route(exchange, match.rivals[i].route, target, path, adds);
    return is_guarded && !adds ? REFUSAL_FORBIDDEN : REFUSAL_NONE;
}

static enum refusal take_target(struct exchange *exchange, const struct derived_target *target,
                                bool adds)
{
    const struct span parts[] = {target->head, target->tail, target->rest};
    struct piece joined;
    uint8_t *end = piece_create(exchange_memory(exchange),
                                (uint32_t)(parts[0].size + parts[1].size + parts[2].size), &joined);
    if (!end)
        return REFUSAL_NO_MEMORY;
    for (size_t i = 0; i < COUNT_OF(parts); i++)
        end = parts[i].size > 0 ? mempcpy(end, parts[i].data, parts[i].size) : end;
    struct span path = piece_span(&joined);
    enum refusal refusal = REFUSAL_NONE;
    if (!span_equal(path, http_path(&exchange->stream.request)) &&
        !is_known(exchange, target->kind, path))
        refusal = take_path(exchange, target, path, adds);
    piece_drop(exchange_memory(exchange), &joined);
    return refusal;
}

void exchange_add_target(struct exchange *exchange, const struct derived_target *target)
{
    hops_fail(exchange, take_target(exchange, target, true));
}

bool exchange_target_is_guarded(struct exchange *exchange, const struct derived_target *target)
{
    return take_target(exchange, target, false) != REFUSAL_NONE;
}

void guards_add_rivals(struct exchange *exchange, const struct route_match *match)
{
    for (const struct route_rival *rival = match->rivals;
         rival < match->rivals + match->rival_count; rival++) {
        const struct derived_target request = {.kind = TARGET_REQUESTED, .steps = rival->steps};
        take_route(exchange, rival->route, &request, router_read_path(exchange->env->router, rival),
                   true);
    }
}

void guards_add_skipped_routes(struct exchange *exchange)
{
    static const struct derived_target request = {.kind = TARGET_EXPANDED};
    hops_fail(exchange, take_path(exchange, &request, http_path(&exchange->stream.request), true));
}

static bool serves_fixed_files(const struct exchange *exchange)
{
    const struct http_stream *stream = &exchange->stream;
    const struct template_list *tries =
        &templates_of_route(stream->env->templates, stream->route)->tries;
    bool is_fixed = tries->count > 0;
    for (uint32_t i = 0; i < tries->count; i++)
        is_fixed &= !tries->items[i]->variables;
    return is_fixed;
}

bool guards_would_serve_refused(struct exchange *exchange,
                                const struct config_http_route *refused_on)
{
    const struct config_http_route *route = exchange->stream.route;
    if (!exchange->handler->body && serves_fixed_files(exchange))
        return false;
    const struct config_http_route *guarded =
        route_behind(exchange, refused_on, http_path(&exchange->stream.request));
    // A route that reroutes may have a front controller behind it.
    return shares_origin(exchange, guarded) ||
           (route && route->cgi.root && config_reroute_is_set(&guarded->reroute));
}
