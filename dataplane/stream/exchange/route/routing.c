// Moves a request to its route, and starts that route's action once the hops have passed.

#include "base/config/model/listeners.h"
#include "base/log.h"
#include "dataplane/stream/exchange/exchange_priv.h"
#include "dataplane/stream/exchange/route/guards.h"
#include "dataplane/stream/exchange/route/match.h"

// An include may have been injected into a page, so it reaches only internal routes that have
// `esi`.
static bool may_enter_internal(const struct http_stream *stream)
{
    return stream->original_request || config_route_is_named(stream->route) ||
           (stream->is_fragment && stream->route->esi.enabled == CONFIG_ON);
}

// The overrides of an open route follow only a path that it has named itself. Otherwise they apply
// only on an internal route, which no client can name.
static uint8_t waived_on(const struct config_http_route *route, const struct route_entry *entry)
{
    bool is_named = !entry->is_expanded && !entry->is_listener_page;
    return is_named || (route && route->internal == CONFIG_ON) ? entry->overrides : 0;
}

// A server may have acted on a rerouted request already, so only a further backend can refuse it.
static bool needs_admission(const struct exchange *exchange)
{
    return exchange->handler && !exchange->env->observer &&
           (exchange->stream.proxied || !hops_have_moved(exchange) ||
            exchange->claim.kibibytes == 0);
}

static void choose_handler(struct exchange *exchange, const struct route_entry *entry)
{
    struct http_stream *stream = &exchange->stream;
    const struct config_http_route *route = stream->route;
    if (route && route->timeout_ns)
        stream->deadline_ns = min_u64(stream->deadline_ns, entry->began_ns + route->timeout_ns);
    bool lacks_named = !route && entry->first && config_route_is_named(entry->first);
    exchange->backend = lacks_named ? CONFIG_NONE : routing_backend(stream, route);
    stream->proxied = exchange->backend != CONFIG_NONE;
    if (route)
        exchange->handler = exchange->env->handlers[route->index];
    else if (stream->proxied)
        exchange->handler = exchange->env->handlers[stream->env->config->http_route_count];
}

static void log_unsafe_escape(const struct http_stream *stream)
{
    static struct log_limit limit = LOG_LIMIT(1, 600 * NANOSECONDS_PER_SECOND);
    log_limited(
        &limit, LOG_INFO, "request refused: its path has a malformed escape or a control character",
        LOG_STRING("listener", stream->listener->name),
        LOG_STRING("remedy", "correct the client, or list the character in allowed-escapes"));
}

// Fails the request's own hop if its route cannot take it at all.
static void check_match(struct exchange *exchange, const struct route_match *match)
{
    const struct config_http_route *route = match->route;
    // CONNECT reaches whatever the servers can reach, so a route must name the method.
    if (exchange->stream.request.method == HTTP_CONNECT && (!route || route->method_count == 0)) {
        hops_fail(exchange, REFUSAL_CONNECT);
    } else if (match->refused) {
        if (match->has_unsafe_escape && !exchange->env->observer)
            log_unsafe_escape(&exchange->stream);
        hops_fail(exchange, (enum refusal)HTTP_FAULT_TARGET);
    } else if (route && route->internal == CONFIG_ON && !may_enter_internal(&exchange->stream)) {
        hops_fail(exchange, REFUSAL_NO_ROUTE); // the client has chosen this path
        hops_mark_refused(exchange);
    } else if (match->misplaced_preflight) {
        hops_fail(exchange, REFUSAL_CROSS_ORIGIN);
    }
}

// Adds the hop of the request's route, and those of its other readings. Returns false if the first
// cannot be added. Not inlined, so that its large frame is gone before the filters run.
static __attribute__((noinline)) bool add_hops(struct exchange *exchange,
                                               const struct route_entry *entry)
{
    struct http_stream *stream = &exchange->stream;
    struct template_input variables;
    struct route_request request = route_request_of(stream, entry->first, &variables);
    request.sent_path = http_stream_sent_path(stream);
    struct route_match match;
    router_find(exchange->env->router, &request, &match);
    struct hop hop = {
        .route = match.route,
        .kind = (uint8_t)entry->kind,
        .waived = waived_on(match.route, entry),
        .names_target = entry->names_target,
    };
    hop.guards = match.route ? match.route->guards & (uint8_t)~hop_skipped_guards(&hop) : 0;
    if (!hops_add(exchange, &hop, span_of(NULL, 0)))
        return false;
    if (exchange->env->observer)
        exchange->env->observer->hop_added(exchange, stream->hop, &request);
    stream->route = match.route;
    stream->captures = match.captures;
    exchange->prefix_size = match.prefix_size;
    check_match(exchange, &match);
    if (match.rival_count > 0)
        guards_add_rivals(exchange, &match);
    if (entry->first && entry->is_expanded && exchange_has_guards(exchange))
        guards_add_skipped_routes(exchange);
    return true;
}

void exchange_enter_route(struct exchange *exchange, const struct route_entry *entry,
                          const struct config_http_route *left)
{
    struct http_stream *stream = &exchange->stream;
    const struct filter_chains *chains = exchange->env->chains;
    bool has_entered = add_hops(exchange, entry);
    if (has_entered) {
        choose_handler(exchange, entry);
        has_entered = entry->kind == HOP_REQUEST
                          ? filter_run_init(&exchange->filters, chains, stream)
                          : filter_run_reroute(&exchange->filters, chains, stream);
    }
    if (!has_entered)
        stream->route = left; // its chain may still be in place
    if (!has_entered || (stream->hop->reason == REFUSAL_NONE && needs_admission(exchange) &&
                         !exchange_admit(exchange)))
        exchange_refuse(exchange, REFUSAL_NO_MEMORY);
    else
        hops_run(exchange);
}

static void add_server_targets(struct exchange *exchange)
{
    const struct config_http_route *route = exchange->stream.route;
    struct hop *own = exchange->hops.own;
    bool maps_path = route && (route->rewrite.path || route->cgi.root || route->cgi.script);
    bool may_be_webdav = exchange->stream.request.method == HTTP_METHOD_OTHER;
    if (!(maps_path || may_be_webdav) || own->has_server_targets || !exchange_has_guards(exchange))
        return;
    own->has_server_targets = true;
    if (maps_path)
        server_targets_add(exchange);
    if (may_be_webdav)
        destination_add_targets(exchange);
}

static void start_handler(struct exchange *exchange)
{
    const struct config_http_route *route = exchange->stream.route;
    bool forwards = exchange->handler->body;
    if (forwards)
        add_server_targets(exchange);
    if (!hops_may_proceed(exchange))
        return;
    if (forwards) {
        if (exchange_body_is_spent(exchange)) {
            exchange_refuse(exchange, REFUSAL_BODY_SPENT);
            return;
        }
        if (exchange->stream.backend) {
            exchange_forget_backend(exchange);
            exchange->queued_ns = 0; // that wait was for the earlier backend
        }
        exchange->body_taken = true;
        if (route && route->mirror.percent > 0 && !exchange->env->observer &&
            !exchange->was_mirrored) {
            exchange->was_mirrored = true;
            exchange->env->mirroring->begin(exchange);
        }
    }
    exchange_set_state(exchange, EXCHANGE_HANDLING);
    exchange->handler->start(exchange);
}

void exchange_decline(struct exchange *exchange)
{
    const struct http_stream *stream = &exchange->stream;
    const struct config_http_route *route = stream->route;
    exchange_stop_handler(exchange);
    exchange->handler =
        stream->proxied ? exchange->env->handlers[stream->env->config->http_route_count] : NULL;
    if (config_route_forbids(route))
        hops_mark_refused(exchange);
    if (exchange->handler)
        start_handler(exchange);
    else if (route->answer.status != 0)
        exchange_respond(exchange, &route->answer);
    else if (config_reroute_is_set(&route->reroute))
        exchange_reroute(exchange, templates_of_route(stream->env->templates, route)->reroute,
                         route->reroute.route);
    else
        exchange_refuse(exchange, REFUSAL_FILE_MISSING);
}

static bool must_become_get(const struct http_stream *stream)
{
    const struct http_message *request = &stream->request;
    return stream->route && stream->route->rewrite.force_get == CONFIG_ON &&
           (http_has_body(request) ||
            (request->method != HTTP_GET && request->method != HTTP_HEAD));
}

void exchange_run_route(struct exchange *exchange)
{
    if (must_become_get(&exchange->stream))
        reroute_as_get(exchange);
    else if (exchange->handler)
        start_handler(exchange);
    else if (exchange->stream.route)
        exchange_decline(exchange);
    else
        exchange_refuse(exchange, REFUSAL_NO_ROUTE);
}
