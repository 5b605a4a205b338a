// Checks routes. What cannot work is an error. What is accepted but never matches, or has no
// effect, is a warning.
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "base/config/model/listeners.h"
#include "base/config/validate/validate_priv.h"

bool validate_is_token(const char *text)
{
    return text[0] != '\0' && text[strspn(text, TOKEN_LETTERS)] == '\0';
}

static void check_route(struct reader *reader, const struct config_http_route *route)
{
    int goals = (route->backend != CONFIG_NONE) + (route->split_count > 0) +
                (route->answer.status != 0) + config_reroute_is_set(&route->reroute);
    if (goals == 0 && (route->files.root || validate_is_bad(reader, &route->reroute.path) ||
                       validate_is_bad(reader, &route->reroute.route)))
        goals = 1;
    if (goals != 1 && !validate_is_bad(reader, &route->backend) &&
        !validate_is_bad(reader, &route->split) && !validate_is_bad(reader, &route->files.root) &&
        !validate_is_bad(reader, &route->answer.status))
        complain(reader, validate_node_of(reader, route->name, route),
                 "%s\nwrite one of `backend:`, `split:`, `respond:`, `reroute:` and `files:`",
                 goals == 0 ? "the route has no action" : "the route has more than one action");
    for (uint32_t i = 0; i < route->path_count; i++) {
        const char *path = route->paths[i];
        const char *star = strchr(path, '*');
        if (path[0] != '/' || strchr(path, '?') || (star && (star[1] != '\0' || star[-1] != '/')))
            complain(reader, validate_node_of(reader, &route->paths[i], route),
                     "invalid path\nwrite `/exact`, or `/prefix/*` for a path and all below it; "
                     "use `path-regex` for other patterns");
    }
    for (uint32_t i = 0; i < route->host_count; i++) {
        const char *star = strrchr(route->hosts[i], '*');
        bool port = route->hosts[i][0] != '[' && strchr(route->hosts[i], ':');
        if (port || (star && (star != route->hosts[i] || star[1] != '.')))
            complain(reader, validate_node_of(reader, &route->hosts[i], route),
                     "invalid host\nwrite `example.com`, or `*.example.com` for its subdomains, "
                     "without a scheme or a port");
    }
}

// Returns true if a regular expression has an escape that normalization removes from every path.
static bool has_decoded_escape(const char *pattern)
{
    for (const char *at = strchr(pattern, '%'); at; at = strchr(at + 1, '%')) {
        if (!isxdigit((unsigned char)at[1]) || !isxdigit((unsigned char)at[2]))
            continue;
        const char digits[] = {at[1], at[2], '\0'};
        int byte = (int)strtol(digits, NULL, 16);
        if (isalnum(byte) || (byte != 0 && strchr("-._~", byte)))
            return true;
    }
    return false;
}

// Returns why a regular expression, or a part of it, cannot match as it was meant to, or NULL.
static const char *pattern_fault(const char *pattern)
{
    if (pattern[0] == '^' && isalnum((unsigned char)pattern[1]) && !strpbrk(pattern, "|?*{"))
        return "this expression never matches: every path starts with `/`\nstart it with `^/`";
    if (strstr(pattern, "\\?"))
        return "`path-regex` does not see the query string\nmatch the query with `query-params`";
    if (has_decoded_escape(pattern))
        return "this escape never matches: letters, digits and `-._~` are decoded first\nwrite "
               "the character itself";
    return NULL;
}

static void review_pairs(struct reader *reader, const struct config_condition *conditions,
                         uint32_t count, const char *separators)
{
    for (uint32_t i = 0; i < count; i++) {
        if (strpbrk(conditions[i].name, separators))
            warn(reader, validate_node_of(reader, &conditions[i].name, &conditions[i]),
                 "this name contains a separator, so it matches only if that is encoded\nwrite "
                 "`{name: NAME, value: VALUE}`");
    }
}

static void review_conditions(struct reader *reader, const struct config_http_route *route)
{
    for (uint32_t i = 0; i < route->host_count; i++) {
        const char *host = route->hosts[i];
        if (strpbrk(host, " \n/,@?#\"\\^{|}<>") || !host[strspn(host, "*.")])
            warn(reader, validate_node_of(reader, &route->hosts[i], route),
                 "this host never matches\nwrite one host name for each list item, without a path");
        else if (strstr(host, "]:"))
            warn(reader, validate_node_of(reader, &route->hosts[i], route),
                 "the port is ignored: a host matches with any port\nremove it, and select the "
                 "port with `listeners`");
    }
    for (uint32_t i = 0; i < route->pattern_count; i++) {
        const char *fault = pattern_fault(route->patterns[i]);
        if (fault)
            warn(reader, validate_node_of(reader, &route->patterns[i], route), "%s", fault);
    }
    for (uint32_t i = 0; i < route->method_count; i++) {
        if (!validate_is_token(route->methods[i]) || strpbrk(route->methods[i], "*|!"))
            warn(reader, validate_node_of(reader, &route->methods[i], route),
                 "this method never matches\nwrite a list such as `[GET, POST]`, or remove "
                 "`methods` to match all");
    }
    for (uint32_t i = 0; i < route->header_count; i++) {
        const struct config_condition *header = &route->headers[i];
        if (!validate_is_token(header->name))
            warn(reader, validate_node_of(reader, &header->name, header),
                 "this header name never matches\nuse letters, digits and `-`, without a colon");
    }
    review_pairs(reader, route->cookies, route->cookie_count, "=;");
    review_pairs(reader, route->queries, route->query_count, "=&?");
}

static void review_respond(struct reader *reader, const struct config_http_route *route)
{
    const struct config_answer *answer = &route->answer;
    const struct tree_node *status = validate_node_of(reader, &answer->status, route);
    bool located = answer->to != NULL;
    for (uint32_t i = 0; i < route->response_edit_count; i++)
        located |= strcasecmp(route->response_edits[i].name, "location") == 0;
    if (!located && answer->status > 300 && answer->status <= 308 && answer->status != 304)
        warn(reader, status, "this redirect has no target\nadd `location:`");
    if (answer->body && (answer->status == 204 || answer->status == 304))
        warn(reader, validate_node_of(reader, &answer->body, route),
             "`body` has no effect: a response with this status has none\nremove `body`");
    else if (answer->variables == CONFIG_OFF && template_variables(answer->body))
        warn(reader, validate_node_of(reader, &answer->body, route),
             "`body` has no variables, and is sent as it is\nadd `variables: on` to expand them");
    if (answer->status == 444)
        warn(reader, status,
             "unlike in nginx, this status is sent and does not close the connection\nwrite 403 "
             "or 404");
    const char *unused = NULL;
    if (route->rewrite.path || route->rewrite.host)
        unused = "rewrite";
    else if (route->preserve_target == CONFIG_ON)
        unused = "preserve-target";
    else if (route->request_edit_count > 0)
        unused = "request-headers";
    else if (route->timeout_ns > 0)
        unused = "timeout";
    else if (route->priority != CONFIG_PRIORITY_NORMAL)
        unused = "priority";
    if (unused)
        warn(reader, validate_node_of(reader, route->name, route),
             "`%s` has no effect on a route with `respond`\nremove it", unused);
}

static bool ends_in_slash(const char *path)
{
    return path && path[0] && path[strlen(path) - 1] == '/';
}

// nginx's `location /a/` is a prefix, but `paths: [/a/]` is exact. An exact path can be intended,
// so only routes that map one directory to another get the warning.
static void review_directories(struct reader *reader, const struct config_http_route *route)
{
    if (route->path_count == 0 || (!route->files.root && !ends_in_slash(route->rewrite.path)))
        return;
    for (uint32_t i = 0; i < route->path_count; i++) {
        if (!ends_in_slash(route->paths[i]) || strcmp(route->paths[i], "/") == 0)
            return;
    }
    warn(reader, validate_node_of(reader, &route->paths[0], route),
         "this path matches only itself\nadd `*` to match all below it; if it is meant to be "
         "exact, also list it without the final slash");
}

static void review_action(struct reader *reader, const struct config_http_route *route)
{
    if (route->answer.status != 0) {
        review_respond(reader, route);
        return;
    }
    review_directories(reader, route);
    uint32_t weights = 0;
    for (uint32_t i = 0; i < route->split_count; i++)
        weights += route->split[i].weight;
    if (route->split_count > 0 && weights == 0)
        warn(reader, validate_node_of(reader, route->name, route),
             "every weight of `split` is 0, so the last backend gets all requests\ngive one a "
             "weight");
}

// Returns true if a listener without HTTP would obey a deny route that named it.
static bool could_deny(const struct config_http_route *route, enum config_stream_protocol protocol)
{
    return route->answer.status == 403 && !config_route_needs_http(route) &&
           route->protocol == CONFIG_STREAM_HTTP &&
           (route->host_count + route->host_pattern_count > 0
                ? protocol == CONFIG_STREAM_TLS
                : route->from_count + route->when_count > 0);
}

static void review_listeners(struct reader *reader, const struct config_http_route *route)
{
    const struct config *config = reader->config;
    const struct tree_node *node = validate_node_of(reader, route->name, route);
    bool edits =
        route->rewrite.path || route->rewrite.host || route->request_edit_count > 0 ||
        route->response_edit_count + route->cookie_edit_count + route->location_edit_count > 0 ||
        route->timeout_ns > 0 || route->preserve_target == CONFIG_ON;
    bool applies = false;
    bool on_http = false;
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        const struct config_feature *feature = config_feature_of_protocol(
            route->protocol != CONFIG_STREAM_HTTP ? route->protocol : listener->protocol);
        if (config_route_applies(config, route, i)) {
            applies = true;
            on_http |= listener->protocol == CONFIG_STREAM_HTTP;
        } else if (config_route_names_listener(route, i) && feature) {
            warn(reader, node, "this route never matches on listener %s\n%s", listener->name,
                 feature->route_rules);
            return;
        } else if (config_route_names_listener(route, i)) {
            warn(reader, node,
                 "this route never matches on listener %s, which does not speak HTTP\nthere a "
                 "route can only deny by `from`, or with `protocol: tls` use `hosts`, `from` and "
                 "`backend`",
                 listener->name);
            return;
        } else if (route->listener_count == 0 && could_deny(route, listener->protocol)) {
            warn(reader, node,
                 "this route does not deny connections on listener %s, which does not speak "
                 "HTTP\nname the listeners that it is meant for in `listeners`",
                 listener->name);
            return;
        }
    }
    if (!applies)
        warn(reader, node, "this route never matches: no listener uses it\nadd %s `%s` listener",
             route->protocol == CONFIG_STREAM_HTTP ? "an" : "a",
             schema_words_stream_protocol[route->protocol]);
    else if (!on_http && route->access_log == CONFIG_ROUTE_NOT_LOGGED)
        warn(reader, node, "`access-log` has no effect on connections without HTTP\nremove it");
    else if (!on_http && edits)
        warn(reader, node,
             "`rewrite`, `preserve-target`, header changes and `timeout` have no effect on TLS "
             "passthrough or PostgreSQL sessions\nremove them");
}

static bool host_covers(const char *wide, const char *narrow)
{
    if (wide[0] != '*')
        return strcasecmp(wide, narrow) == 0;
    size_t suffix = strlen(wide + 1);
    size_t size = strlen(narrow);
    return size > suffix && strcasecmp(wide + 1, narrow + size - suffix) == 0;
}

static bool path_covers(const char *wide, const char *narrow)
{
    size_t same = 0;
    while (wide[same] && wide[same] == narrow[same])
        same++;
    return wide[same] == '*' || (!narrow[same] && (!wide[same] || strcmp(wide + same, "/*") == 0));
}

static bool prefix_covers(const char *wide, const char *narrow)
{
    // `/a/*` also matches `/a`, which the prefix `/a/` does not.
    size_t size = strlen(wide);
    return strncmp(wide, narrow, size) == 0 && narrow[size] != '*';
}

static bool method_covers(const char *wide, const char *narrow)
{
    return strcasecmp(wide, narrow) == 0 ||
           (strcasecmp(wide, "GET") == 0 && strcasecmp(narrow, "HEAD") == 0);
}

// An empty list matches everything.
static bool list_covers(char *const *wide, uint32_t wide_count, char *const *narrow,
                        uint32_t narrow_count, bool (*covers)(const char *, const char *))
{
    for (uint32_t i = 0; wide_count > 0 && i < narrow_count; i++) {
        uint32_t j = 0;
        while (j < wide_count && !covers(wide[j], narrow[i]))
            j++;
        if (j == wide_count)
            return false;
    }
    return wide_count == 0 || narrow_count > 0;
}

static bool paths_cover(const struct config_http_route *wide,
                        const struct config_http_route *narrow)
{
    if (wide->prefix_count > 0 && narrow->pattern_count == 0 &&
        (narrow->path_count == 0 || narrow->prefix_count == 0))
        return list_covers(wide->prefixes, wide->prefix_count,
                           narrow->path_count > 0 ? narrow->paths : narrow->prefixes,
                           narrow->path_count + narrow->prefix_count, prefix_covers);
    if (wide->path_count == 0)
        return !config_route_has_paths(wide);
    return strcmp(wide->paths[0], "/*") == 0 ||
           (narrow->pattern_count + narrow->prefix_count == 0 &&
            list_covers(wide->paths, wide->path_count, narrow->paths, narrow->path_count,
                        path_covers));
}

// Returns true only if `wide` certainly matches all that `narrow` does.
static bool route_covers(const struct config *config, const struct config_http_route *wide,
                         const struct config_http_route *narrow)
{
    if (config_route_is_named(wide) || config_route_is_named(narrow))
        return false;
    if (config_route_has_conditions(wide) || wide->host_pattern_count > 0 ||
        !list_covers(wide->hosts, wide->host_count, narrow->hosts, narrow->host_count,
                     host_covers) ||
        !paths_cover(wide, narrow) ||
        !list_covers(wide->methods, wide->method_count, narrow->methods, narrow->method_count,
                     method_covers))
        return false;
    bool applies = false;
    for (uint32_t i = 0; i < config->listener_count; i++) {
        if (!config_route_applies(config, narrow, i))
            continue;
        if (!config_route_applies(config, wide, i))
            return false;
        applies = true;
    }
    return applies;
}

static bool redirects_all_to_https(const struct config_http_route *route)
{
    return route->answer.to && strncasecmp(route->answer.to, "https://", 8) == 0 &&
           !config_route_has_paths(route) && !config_route_has_conditions(route) &&
           !config_route_is_named(route) && route->host_pattern_count == 0;
}

// A route for all hosts, for some clients or for named listeners is taken as an intended exception.
static bool hides_redirect(const struct config *config, const struct config_http_route *route,
                           const struct config_http_route *redirect)
{
    if (!redirects_all_to_https(redirect) || route->listener_count > 0 ||
        route->answer.status >= 300 || route->host_count + route->host_pattern_count == 0 ||
        route->internal == CONFIG_ON || config_route_has_conditions(route))
        return false;
    bool shares_host = redirect->host_count == 0;
    for (uint32_t i = 0; i < route->host_count; i++)
        shares_host |=
            list_covers(redirect->hosts, redirect->host_count, &route->hosts[i], 1, host_covers);
    bool is_plain = redirect->listener_count > 0;
    for (uint32_t i = 0; i < redirect->listener_count; i++)
        is_plain &= config->listeners[redirect->listeners[i]].tls.certificate_count == 0;
    return shares_host && is_plain;
}

// Comparing all pairs is quadratic, so it stops after this much work: about 2,000 simple routes.
#define SHADOW_STEPS_MAX 6000000

static void review_order(struct reader *reader)
{
    const struct config *config = reader->config;
    int64_t steps = SHADOW_STEPS_MAX;
    const bool *is_target = validate_reroute_targets(reader);
    uint32_t first = 0; // a reroute skips the routes before this one
    for (uint32_t i = 1; i < config->http_route_count && steps > 0; i++) {
        first = is_target[i] ? i : first;
        struct config_http_route *route = &config->http_routes[i];
        for (const struct config_http_route *earlier = config->http_routes + first; earlier < route;
             earlier++) {
            steps -= 1 + (earlier->host_count * (1 + (route->host_count / 16))) +
                     earlier->path_count + earlier->prefix_count + earlier->listener_count;
            if (hides_redirect(config, earlier, route))
                warn(reader, validate_node_of(reader, earlier->name, earlier),
                     "this route also serves plain HTTP, because it precedes the redirect %s\n"
                     "move the redirect before this route or its `include`, or set `listeners`",
                     route->name);
            if (!route_covers(config, earlier, route))
                continue;
            warn(reader, validate_node_of(reader, route->name, route),
                 "this route is never reached: route %s matches the same requests first\nmove it "
                 "before %s; the first matching route wins",
                 earlier->name, earlier->name);
            route->is_hidden = true;
            break;
        }
    }
}

void validate_routes(struct reader *reader)
{
    const struct config *config = reader->config;
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        check_route(reader, &config->http_routes[i]);
        validate_conditions(reader, &config->http_routes[i]);
    }
    validate_edits(reader);
    validate_reroutes(reader);
    if (reader->problems->count > 0)
        return; // values may be missing, and warnings would be dropped
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        review_conditions(reader, &config->http_routes[i]);
        review_action(reader, &config->http_routes[i]);
        review_listeners(reader, &config->http_routes[i]);
    }
    review_order(reader);
}
