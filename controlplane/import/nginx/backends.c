// `upstream` and the `*_pass` directives. Timeouts and TLS belong to a location in nginx and to a
// backend in Weir, so an upstream becomes one backend for each set of them.

#include "controlplane/import/nginx/nginx_priv.h"

// An `if` or `limit_except` inherits the directive, but a nested location does not.
struct directive *nginx_pass_directive(const struct state *state)
{
    static const char *const names[] = {"proxy_pass", "fastcgi_pass", "uwsgi_pass", "grpc_pass"};
    struct directive *pass = NULL;
    for (size_t i = 0; !pass && i < 2 * COUNT_OF(names); i++)
        pass = nginx_own(i < COUNT_OF(names) ? state->scope : state->location,
                         names[i % COUNT_OF(names)]);
    return pass;
}

bool nginx_read_pass(struct nginx *nginx, const struct state *state, struct pass *pass)
{
    struct directive *directive = nginx_pass_directive(state);
    const char *url = directive ? nginx_expand(nginx, state, directive, directive->args[0]) : NULL;
    if (!url)
        return false;
    const char *host = strstr(url, "://") ? strstr(url, "://") + 3 : url;
    bool is_unix = starts(host, "unix:");
    const char *end = is_unix ? strchrnul(host + 5, ':') : host + strcspn(host, "/?{");
    const char *fixed = import_copy(nginx->import, host, (size_t)(end - host));
    // After a complete host, a variable starts the path.
    bool is_complete =
        (strchr(fixed, ':') && !ends(fixed, ":")) || starts(end, "{path}") ||
        starts(end, "{original_target}") ||
        (nginx_definition(nginx, "upstream", fixed) && (state->choices || !strstr(end, "}{")));
    if (*end == '{' && !is_complete)
        end += strcspn(end, "/?");
    *pass = (struct pass){
        .directive = directive,
        .module = import_copy(nginx->import, directive->name, strcspn(directive->name, "_")),
        .url = url,
        .host = import_copy(nginx->import, host, (size_t)(end - host)),
        .uri = end + (is_unix && *end),
        .has_tls = starts(url, "https:") || starts(url, "grpcs:") || starts(url, "suwsgi:") ||
                   nginx_is_on(state->scope, "proxy_ssl", false),
    };
    const struct directive *upstream = nginx_definition(nginx, "upstream", pass->host);
    return (host == url || *url != '{') && !(upstream && upstream->denies);
}

static json_t *add_server(struct nginx *nginx, json_t *backend, const char *address, int port)
{
    if (starts(address, "unix:"))
        address = nginx_replace(nginx, import_path(nginx->import, address + 5), "///", "/");
    else if (!strchr(address, ':') || ends(address, "]"))
        address = FORMAT("%s:%d", address, port);
    if (starts(address, "0.0.0.0:"))
        address = FORMAT("127.0.0.1%s", strchr(address, ':'));
    json_t *server = import_add_map(backend, "servers");
    import_set(server, "name", import_name(nginx->import, "servers", basename(address)));
    import_set(server, "address", address);
    return server;
}

static uint64_t weight_of(struct nginx *nginx, const struct directive *line)
{
    const char *weight = nginx_option(line, "weight=");
    return weight ? nginx_parse_size(nginx, line, weight) : 1;
}

// The weight is divided by `scale`.
static void read_server(struct nginx *nginx, const struct directive *line, uint64_t scale,
                        json_t *backend)
{
    json_t *server = add_server(nginx, backend, line->args[0], 80);
    for (size_t i = 1; i < line->count; i++) {
        const char *option = line->args[i], *value = strchrnul(option, '=');
        if (starts(option, "weight="))
            import_set_number(server, "weight", (weight_of(nginx, line) + scale - 1) / scale);
        else if (is(option, "down"))
            import_set(server, "state", "maintenance");
        else if (starts(option, "max_conns="))
            import_set(backend, "total-connections", value + 1);
        else if (starts(option, "max_fails="))
            import_set(import_map(backend, "breaker"), "consecutive-errors", value + 1);
    }
    const char *timeout = nginx_option(line, "fail_timeout=");
    uint64_t ms = timeout ? nginx_parse_ms(nginx, line, timeout) : 0;
    if (ms >= 10)
        import_set_duration(import_map(backend, "breaker"), "open-duration", MIN(ms, 3600000));
}

static void read_balancer(struct nginx *nginx, const struct directive *upstream, json_t *backend)
{
    const struct directive *hash = nginx_own(upstream, "hash");
    const char *balancer = "weighted-round-robin";
    if (hash || nginx_own(upstream, "ip_hash"))
        balancer = "maglev";
    else if (nginx_own(upstream, "least_conn"))
        balancer = "least-requests";
    else if (nginx_own(upstream, "random") ||
             json_array_size(json_object_get(backend, "servers")) < 2)
        balancer = NULL;
    import_set(backend, "balancer", balancer);
    if (!hash || import_is_among(hash->args[0], "(?i)$remote_addr|$binary_remote_addr"))
        return;
    const char *rest = hash->args[0], *name = *rest == '$' ? nginx_variable_name(nginx, &rest) : "";
    if (!*rest && import_is_among(name, "(?i)uri|request_uri"))
        import_set(backend, "hash-by", "path");
    else if (!*rest && starts(name, "http_"))
        json_object_update(backend, PACK("{ss ss}", "hash-by", "header", "hash-name",
                                         nginx_header_name(nginx, name + 5)));
    else if (!*rest && starts(name, "cookie_"))
        json_object_update(backend, PACK("{ss ss}", "hash-by", "cookie", "hash-name", name + 7));
    else
        REPORT(hash, UNSUPPORTED, "Weir cannot hash this key, and hashes the client address");
}

static void read_tls(struct nginx *nginx, const struct state *state, const struct pass *pass,
                     json_t *connections)
{
    const struct directive *scope = state->scope,
                           *name = nginx_find(scope, SETTING(pass, "ssl_name"));
    const char *ca = nginx_value(scope, SETTING(pass, "ssl_trusted_certificate"), NULL);
    const char *crl = nginx_value(scope, SETTING(pass, "ssl_crl"), NULL);
    const char *chain = nginx_value(scope, SETTING(pass, "ssl_certificate"), NULL);
    json_object_set(connections, "tls", json_true());
    if (nginx_is_on(scope, SETTING(pass, "ssl_verify"), false)) {
        import_set(connections, "ca-file", ca ? import_path(nginx->import, ca) : NULL);
        import_set(connections, "crl-file", crl ? import_path(nginx->import, crl) : NULL);
        import_set_number(connections, "verify-depth",
                          nginx_size(nginx, scope, SETTING(pass, "ssl_verify_depth"), 1));
    } else {
        json_object_set(connections, "verify", json_false());
    }
    bool uses_name = nginx_is_on(scope, SETTING(pass, "ssl_server_name"), false) ||
                     !json_object_get(connections, "verify");
    if (name && !is(name->args[0], "$proxy_host"))
        import_set(connections, "sni", name->args[0]);
    else if (uses_name && nginx_definition(nginx, "upstream", pass->host))
        import_set(connections, "sni", pass->host);
    if (chain)
        import_set(
            connections, "certificate",
            nginx_certificate(nginx, chain,
                              nginx_value(scope, SETTING(pass, "ssl_certificate_key"), chain)));
}

static void read_retries(struct nginx *nginx, const struct directive *scope,
                         const struct pass *pass, json_t *retry)
{
    const struct directive *next = nginx_find(scope, SETTING(pass, "next_upstream"));
    uint64_t tries = nginx_size(nginx, scope, SETTING(pass, "next_upstream_tries"), 0);
    if (nginx_option(next, "off"))
        tries = 1;
    if (tries > 0)
        import_set_number(retry, "attempts", MIN(tries, 10));
    for (size_t i = 0; next && tries != 1 && i < next->count; i++) {
        if (starts(next->args[i], "http_"))
            import_add(retry, "statuses", next->args[i] + 5);
        else if (import_is_among(next->args[i], "non_idempotent|timeout"))
            REPORT(next, TRANSLATED,
                   "Weir repeats only idempotent requests, and not after a response timeout");
    }
}

static json_t *read_settings(struct nginx *nginx, const struct state *state,
                             const struct pass *pass)
{
    const struct directive *scope = state->scope;
    json_t *backend = PACK("{}"), *connections = import_map(backend, "connections");
    bool is_grpc = is(pass->module, "grpc");
    if (!is(pass->module, "proxy"))
        import_set(connections, "protocol", is_grpc ? "http2" : pass->module);
    if (is(pass->module, "uwsgi") && nginx_size(nginx, scope, "uwsgi_modifier1", 0))
        import_set(connections, "uwsgi-modifier1", nginx_value(scope, "uwsgi_modifier1", NULL));
    uint64_t ms = nginx_timeout_ms(nginx, scope, SETTING(pass, "connect_timeout"), 60, 600);
    if (ms != 3000)
        import_set_duration(connections, "connect-timeout", ms);
    ms = nginx_timeout_ms(nginx, scope, SETTING(pass, "read_timeout"), 60, 86400);
    if (ms != 60000)
        import_set_duration(backend, is_grpc ? "grpc-idle-timeout" : "timeout", ms);
    if (nginx_is_on(scope, SETTING(pass, "ignore_client_abort"), false))
        json_object_set(backend, "abort-on-close", json_false());
    if (nginx_is_on(scope, "proxy_protocol", false)) {
        REPORT(nginx_find(scope, "proxy_protocol"), TRANSLATED,
               "Weir sends version 2 instead of 1");
        json_object_set(connections, "send-proxy-protocol", json_true());
    }
    if (pass->has_tls)
        read_tls(nginx, state, pass, connections);
    read_retries(nginx, scope, pass, import_map(backend, "retry"));
    return backend;
}

const char *nginx_backend(struct nginx *nginx, const struct state *state, const struct pass *pass)
{
    const struct directive *upstream = nginx_definition(nginx, "upstream", pass->host);
    json_t *settings = read_settings(nginx, state, pass);
    const char *key = FORMAT("%p %s %s", (void *)nginx->top, pass->host,
                             import_fingerprint(nginx->import, settings));
    const char *name = get_text(nginx->shared, key);
    if (name)
        return name;
    json_t *backend = PACK("{}"), *backup = PACK("{}");
    import_set_place(backend, (upstream ? upstream : pass->directive)->place);
    json_object_del(nginx->import->names, "servers"); // each backend has its own
    if (upstream) {
        uint64_t scale = 1;
        FOR_EACH (server, nginx_own(upstream, "server"))
            scale = MAX(scale, (weight_of(nginx, server) + UINT16_MAX - 1) / UINT16_MAX);
        FOR_EACH (server, nginx_own(upstream, "server"))
            read_server(nginx, server, scale, nginx_option(server, "backup") ? backup : backend);
        read_balancer(nginx, upstream, backend);
    } else {
        add_server(nginx, backend, pass->host, pass->has_tls ? 443 : 80);
        if (nginx->is_fragment && !strpbrk(pass->host, ".:") && !is(pass->host, "localhost"))
            REPORT(pass->directive, TRANSLATED,
                   "no upstream is called `%s`, so it is taken as a host name", pass->host);
    }
    json_object_update(backend, settings);
    if (upstream && json_object_size(backup) > 0) {
        import_set_place(backup, upstream->place);
        read_balancer(nginx, upstream, backup);
        json_object_update(backup, settings);
        import_set(backend, "fallback",
                   nginx_share(nginx, "backends", FORMAT("%s-backup", pass->host), backup));
    }
    name = nginx_share(nginx, "backends", basename(pass->host), backend);
    import_set(nginx->shared, key, name);
    return name;
}
