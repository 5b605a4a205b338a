// Checks FastCGI and uWSGI backends, and `cgi` of routes. validate_edits.c checks the templates.
#include "base/config/features/cgi/cgi.h"
#include "base/config/files.h"
#include "base/config/validate/warn_priv.h"

#define PROTOCOL_BIT(protocol) (1U << (protocol))

// The fallbacks may form a loop, which is reported elsewhere.
static uint32_t protocols_of_backend(const struct config *config, uint32_t index)
{
    uint32_t protocols = 0;
    for (uint32_t steps = 0; index < config->backend_count && steps < config->backend_count;
         steps++) {
        protocols |= PROTOCOL_BIT(config->backends[index].connections.protocol);
        index = config->backends[index].fallback;
    }
    return protocols;
}

static uint32_t protocols_of_route(const struct config *config,
                                   const struct config_http_route *route)
{
    uint32_t protocols = protocols_of_backend(config, route->backend);
    for (uint32_t i = 0; i < route->split_count; i++)
        protocols |= protocols_of_backend(config, route->split[i].backend);
    if (route->mirror.timeout_ns > 0)
        protocols |= protocols_of_backend(config, route->mirror.backend);
    return protocols;
}

static bool has_cgi(uint32_t protocols)
{
    return protocols & (PROTOCOL_BIT(CONFIG_SERVER_FASTCGI) | PROTOCOL_BIT(CONFIG_SERVER_UWSGI));
}

static void check_params(struct reader *reader, const struct config_cgi *cgi)
{
    struct named *names = arena_take(reader->scratch, (cgi->param_count + 1) * sizeof(*names));
    uint32_t count = 0;
    for (uint32_t i = 0; i < cgi->param_count; i++) {
        const struct config_cgi_param *param = &cgi->params[i];
        if (!param->name)
            continue;
        const struct tree_node *node = validate_node_of(reader, &param->name, param);
        bool varies = template_variables(param->value) != 0;
        names[count++] = (struct named){param->name, strlen(param->name), node};
        if (!validate_is_token(param->name))
            complain(reader, node, "invalid name of a CGI variable\nuse letters, digits and `_`");
        else if (strcmp(param->name, "CONTENT_LENGTH") == 0)
            complain(reader, node, "Weir sets this variable from the request body\nremove it");
        else if (varies && strcmp(param->name, "SCRIPT_FILENAME") == 0)
            complain(reader, node,
                     "a request could make any file run\nuse `cgi.root` and `cgi.script`");
        else if (varies && config_cgi_param_is_verbatim(param))
            complain(reader, node,
                     "a value of several lines cannot have variables\nwrite it on one line");
    }
    validate_refuse_twice(reader, names, count, "duplicate CGI variable", "set it once");
}

static void check_script(struct reader *reader, const struct config_cgi *cgi)
{
    if (cgi->script && (!strchr("/{", cgi->script[0]) || strstr(cgi->script, "/../")))
        complain(reader, validate_node_of(reader, &cgi->script, cgi),
                 "invalid script\nwrite a path such as `/index.php`");
    if (cgi->index && strchr(cgi->index, '/'))
        complain(reader, validate_node_of(reader, &cgi->index, cgi),
                 "`index` must be a file name\nuse `script` to run one script for all paths");
    for (uint32_t i = 0; i < cgi->extension_count; i++) {
        const char *extension = cgi->extensions[i];
        if (extension && strcmp(extension, "*") != 0 &&
            (extension[0] != '.' || !validate_is_token(extension)))
            complain(reader, validate_node_of(reader, &cgi->extensions[i], cgi),
                     "invalid extension\nwrite it as in `.php`, or `*` if every file is a script");
    }
}

static void check_route(struct reader *reader, const struct config_http_route *route)
{
    const struct config_cgi *cgi = &route->cgi;
    check_script(reader, cgi);
    check_params(reader, cgi);
    if (!cgi->root && cgi->resolve_root == CONFIG_ON)
        warn(reader, validate_node_of(reader, &cgi->resolve_root, route),
             "`resolve-root` has no effect without `root`\nremove it");
    if (!cgi->root)
        return;
    const struct tree_node *root = validate_node_of(reader, &cgi->root, route);
    if (route->files.root)
        complain(reader, root,
                 "`files` in this route would serve the source of the scripts\nmove `files` to a "
                 "later route, and give that one `reroute: {path: /index.php}`");
    else if (!(protocols_of_route(reader->config, route) & PROTOCOL_BIT(CONFIG_SERVER_FASTCGI)))
        complain(reader, root,
                 "`root` needs a FastCGI backend\nset its `connections.protocol: fastcgi`; for "
                 "uWSGI, set DOCUMENT_ROOT in `params`");
}

static void check_backend(struct reader *reader, const struct config_backend *backend)
{
    const struct config_server_connections *connections = &backend->connections;
    const struct config_health *health = &backend->health;
    if (!config_protocol_is_cgi(connections->protocol))
        return;
    if (config_reuses_connections(connections) && backend->connections_max == 0 &&
        backend->total_connections == 0)
        complain(reader, validate_node_of(reader, &connections->fastcgi_keep_conn, backend),
                 "kept connections could occupy all processes of a server\nset `total-connections` "
                 "below the server's processes, divided by the number of nodes");
    if (connections->warm > 0)
        complain(reader, validate_node_of(reader, &connections->warm, backend),
                 "an unused connection occupies a process of the server\nremove `min-idle`");
    if (!health->port &&
        (health->check == CONFIG_HEALTH_HTTPS || health->check == CONFIG_HEALTH_GRPC ||
         health->check == CONFIG_HEALTH_GRPCS))
        complain(reader, validate_node_of(reader, &health->check, backend),
                 "a FastCGI or uWSGI server cannot pass this check\nuse `http`, `tcp` or `tls`, or "
                 "set `port`");
}

static void validate_cgi(struct reader *reader)
{
    const struct config *config = reader->config;
    for (uint32_t i = 0; i < config->backend_count; i++)
        check_backend(reader, &config->backends[i]);
    for (uint32_t i = 0; i < config->http_route_count; i++)
        check_route(reader, &config->http_routes[i]);
    for (uint32_t i = 0; i < config->authentication_count; i++) {
        const struct config_authentication *entry = &config->authentications[i];
        if (entry->method == CONFIG_AUTH_FORWARD &&
            has_cgi(protocols_of_backend(config, entry->forward.backend)))
            complain(reader, validate_node_of(reader, &entry->forward.backend, entry),
                     "forward authentication needs an HTTP backend\nserve the application on a "
                     "local listener, and name a backend that leads there");
    }
}

static void warn_backend(struct reader *reader, const struct config_server_connections *connections)
{
    static const char not_reused[] = "where each request has a new connection";
    if (connections->protocol != CONFIG_SERVER_FASTCGI)
        WARN_NO_EFFECT(reader, connections->fastcgi_keep_conn, "without `protocol: fastcgi`",
                       "remove it");
    if (connections->protocol != CONFIG_SERVER_UWSGI)
        WARN_NO_EFFECT(reader, connections->uwsgi_modifier1, "without `protocol: uwsgi`",
                       "remove it");
    if (config_reuses_connections(connections))
        return;
    WARN_NO_EFFECT(reader, connections->idle, not_reused, "remove it");
    WARN_NO_EFFECT(reader, connections->idle_ns, not_reused, "remove it");
    WARN_NO_EFFECT(reader, connections->keepalive_ns, not_reused, "remove it");
}

static void warn_no_script(struct reader *reader, const char *name)
{
    warn(reader, validate_node_of(reader, name, NULL),
         "the FastCGI server is not told which script to run\nuse a route with `cgi: {root: "
         "DIRECTORY}`, or `cgi: {script: /}` if the server is a single application");
}

static void warn_route(struct reader *reader, const struct config_http_route *route)
{
    static const char fixed[] = "unless the request names a script below `root`";
    const struct config_cgi *cgi = &route->cgi;
    const struct tree_node *node = validate_node_of(reader, route->name, NULL);
    uint32_t protocols = protocols_of_route(reader->config, route);
    bool is_set = cgi->root || cgi->script || cgi->param_count > 0;
    if (is_set && !has_cgi(protocols))
        warn(reader, node,
             "`cgi` has no effect without a FastCGI or uWSGI backend\nset the backend's "
             "`connections.protocol`, or remove it");
    if (!is_set && protocols & PROTOCOL_BIT(CONFIG_SERVER_FASTCGI))
        warn_no_script(reader, route->name);
    if (!cgi->index || config_cgi_script_varies(cgi))
        return;
    WARN_NO_EFFECT(reader, cgi->index, fixed, "remove it");
    WARN_NO_EFFECT(reader, cgi->check_script, fixed, "remove it");
    if (cgi->extension_count > 0)
        warn(reader, node, "`extensions` has no effect %s\nremove it", fixed);
}

static void warn_cgi(struct reader *reader)
{
    const struct config *config = reader->config;
    for (uint32_t i = 0; i < config->backend_count; i++)
        warn_backend(reader, &config->backends[i].connections);
    for (uint32_t i = 0; i < config->http_route_count; i++)
        warn_route(reader, &config->http_routes[i]);
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        if (listener->protocol == CONFIG_STREAM_HTTP &&
            protocols_of_backend(config, listener->backend) & PROTOCOL_BIT(CONFIG_SERVER_FASTCGI))
            warn_no_script(reader, listener->name);
    }
}

static void visit_files(const struct config_file_walk *walk, const struct config *config)
{
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        const struct config_http_route *route = &config->http_routes[i];
        if (config_cgi_script_varies(&route->cgi) && route->cgi.check_script == CONFIG_ON)
            config_offer_file(walk, &route->cgi.root, route,
                              (struct config_file){.key = "cgi.root",
                                                   .use = CONFIG_FILE_DIRECTORY,
                                                   .is_optional = true});
    }
}

const struct config_feature config_feature_cgi = {
    .validate = validate_cgi,
    .review = warn_cgi,
    .visit_files = visit_files,
};
