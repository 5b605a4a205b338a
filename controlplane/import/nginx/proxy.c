// What a route changes in the requests to a backend and in its responses.
#include <strings.h>

#include "base/config/config.h"
#include "controlplane/import/nginx/nginx_priv.h"

static const char *proxy_host(struct nginx *nginx, const struct pass *pass)
{
    const char *port = pass->has_tls ? ":443" : ":80";
    if (starts(pass->host, "unix:"))
        return "localhost";
    return import_copy(nginx->import, pass->host,
                       strlen(pass->host) - (ends(pass->host, port) ? strlen(port) : 0));
}

const char *nginx_request_headers(struct nginx *nginx, struct state state, const struct pass *pass,
                                  json_t *keys)
{
    const char *host = proxy_host(nginx, pass);
    json_t *seen = PACK("{}");
    nginx_bind(nginx, &state, (struct binding){"proxy_host", .text = host});
    FOR_EACH (header, nginx_find(state.scope, SETTING(pass, "set_header"))) {
        const char *name = header->args[0];
        if (config_is_written_by_codec(name) && strcasecmp(name, "Host") != 0)
            continue;
        // The cache requests its own slices.
        if (strcasecmp(name, "Range") == 0 &&
            import_is_among(header->args[1], "(?i)$slice_range|${slice_range}"))
            continue;
        // A header whose value is not supported is removed, so that no client can supply it.
        const char *value = nginx_expand(nginx, &state, header, header->args[1]);
        value = value && *value ? value : NULL;
        if (strcasecmp(name, "Host") == 0) {
            host = value;
        } else if (value ? !is(get_text(seen, name), value) : !get_text(seen, name)) {
            json_array_append(import_list(keys, "request-headers"),
                              PACK("{ss ss* sO*}", "name", name, "value", value, "add",
                                   value && get_text(seen, name) ? json_true() : NULL));
            import_set(seen, name, value);
        }
    }
    if (!nginx_is_on(state.scope, SETTING(pass, "pass_request_headers"), true))
        json_array_insert(import_list(keys, "request-headers"), 0, PACK("{ss}", "name", "*"));
    return is(host, "{authority}") ? NULL : host;
}

// Whether the backend gets the path of `pass` in place of the location's prefix.
bool nginx_replaces_prefix(const struct state *state, const struct pass *pass)
{
    return *pass->uri && !strchr(pass->directive->args[0], '$') && !state->is_rewritten &&
           !is(pass->uri, state->path);
}

static bool set_path(struct nginx *nginx, const struct state *state, const struct pass *pass,
                     json_t *keys)
{
    const char *path = pass->uri;
    if (nginx_replaces_prefix(state, pass)) {
        if (state->kind == PATH_PREFIX && is(state->path, "/"))
            import_add(keys, "path-prefixes", "/");
        import_set(import_map(keys, "rewrite"), "path", path);
        return true;
    }
    if (*path && strchr(pass->directive->args[0], '$')) {
        if (!strstr(path, "{query}") && !strstr(path, "{original_target}"))
            path = FORMAT("%s?", path);
    } else if (state->is_rewritten) {
        path = nginx_target(nginx, state, pass->directive);
    } else {
        if (!*path)
            json_object_set(keys, "preserve-target", json_true());
        return true;
    }
    if (!path)
        return false;
    // After a prefix, Weir would replace only that prefix.
    if (state->kind == PATH_PREFIX && !is(state->path, "/")) {
        import_list(keys, "path-prefixes");
        import_add(keys, "path-regex",
                   FORMAT("^%s", import_regex_quote(nginx->import, state->path)));
    }
    import_set(import_map(keys, "rewrite"), "path", path);
    return true;
}

static void map_location(struct nginx *nginx, const struct state *state, json_t *keys,
                         const char *from, const char *to)
{
    if (from && to)
        json_array_append(
            import_list(keys, "response-locations"),
            PACK("{ss ss}", "from", from, "to", nginx_absolute_url(nginx, state, to)));
}

static void map_locations(struct nginx *nginx, const struct state *state, const struct pass *pass,
                          json_t *keys)
{
    struct directive *rules = nginx_find(state->scope, "proxy_redirect");
    json_t *rewrite = import_map(keys, "rewrite");
    bool has_default = !rules && !strchr(pass->directive->args[0], '$');
    FOR_EACH (rule, rules) {
        has_default |= is(rule->args[0], "default");
        if (rule->count == 2)
            map_location(nginx, state, keys, nginx_expand(nginx, state, rule, rule->args[0]),
                         nginx_expand(nginx, state, rule, rule->args[1]));
    }
    // A server learns the name of its upstream only from Host.
    bool is_known =
        is(get_text(rewrite, "host"), pass->host) ||
        (!nginx_definition(nginx, "upstream", pass->host) && !starts(pass->host, "unix:"));
    const char *prefix = "/";
    if (*pass->uri)
        nginx_location_path(nginx, state->location, &prefix);
    if (has_default && is_known)
        map_location(nginx, state, keys, FORMAT("%s%s", pass->url, *pass->uri ? "" : "/"), prefix);
}

static void set_cookie_flag(struct nginx *nginx, const struct directive *rule, const char *flag,
                            json_t *edit)
{
    bool is_set = strncasecmp(flag, "no", 2) != 0;
    if (import_is_among(flag, "(?i)secure|nosecure"))
        json_object_set(edit, "secure", json_boolean(is_set));
    else if (import_is_among(flag, "(?i)httponly|nohttponly"))
        json_object_set(edit, "http-only", json_boolean(is_set));
    else if (import_is_among(flag, "(?i)samesite=strict|samesite=lax"))
        import_set(edit, "same-site", strcasestr(flag, "lax") ? "lax" : "strict");
    else if (import_is_among(flag, "(?i)samesite=none|nosamesite"))
        import_set(edit, "same-site", is_set ? "none" : "off");
    else
        REPORT(rule, UNSUPPORTED, "`%s` has no equivalent", flag);
}

// Many files append attributes to the new path, as in `/ "/; Secure"`.
static void replace_in_cookies(struct nginx *nginx, const struct state *state,
                               const char *attribute, json_t *keys)
{
    FOR_EACH (rule, nginx_find(state->scope, FORMAT("proxy_cookie_%s", attribute))) {
        char *flags = FORMAT("%s", rule->args[1]);
        const char *from = nginx_expand(nginx, state, rule, rule->args[0]);
        const char *to = nginx_expand(nginx, state, rule, strsep(&flags, ";"));
        if (rule->count < 2 || !from || !to)
            continue;
        json_t *edit =
            is(from, to) ? PACK("{}") : PACK("{s{ss ss}}", attribute, "from", from, "to", to);
        for (const char *flag; (flag = strsep(&flags, "; "));) {
            if (*flag)
                set_cookie_flag(nginx, rule, flag, edit);
        }
        if (json_object_size(edit) > 0)
            json_array_append(import_list(keys, "response-cookies"), edit);
    }
}

static void edit_cookies(struct nginx *nginx, const struct state *state, json_t *keys)
{
    replace_in_cookies(nginx, state, "path", keys);
    replace_in_cookies(nginx, state, "domain", keys);
    FOR_EACH (rule, nginx_find(state->scope, "proxy_cookie_flags")) {
        const char *name = rule->args[0];
        if (rule->count < 2)
            continue;
        json_t *edit = import_add_map(keys, "response-cookies");
        import_set(edit, "name", *name == '~' ? NULL : name);
        for (size_t i = 1; i < rule->count; i++)
            set_cookie_flag(nginx, rule, rule->args[i], edit);
    }
}

static void withhold_request(struct nginx *nginx, const struct directive *scope, json_t *keys)
{
    const struct directive *method = nginx_find(scope, "proxy_method");
    bool has_body = nginx_is_on(scope, "proxy_pass_request_body", true);
    if (method && !has_body)
        json_object_set(import_map(keys, "rewrite"), "force-get", json_true());
    else if (method)
        REPORT(method, UNSUPPORTED, "Weir can only make a request a GET without a body");
    else if (!has_body && !nginx_find(scope, "internal")) // the target of an `auth_request`
        REPORT(nginx_find(scope, "proxy_pass_request_body"), UNSUPPORTED,
               "Weir leaves the body out only for `auth_request` and `proxy_method GET`");
}

static void set_buffering(struct nginx *nginx, const struct state *state, const struct pass *pass,
                          json_t *keys)
{
    bool is_default = strcmp(pass->module, "proxy") != 0;
    if (nginx_is_on(state->scope, SETTING(pass, "request_buffering"), true) != is_default)
        json_object_set(import_map(keys, "buffering"), "request", json_boolean(!is_default));
    if (nginx_is_on(state->scope, SETTING(pass, "buffering"), true) != is_default)
        json_object_set(import_map(keys, "buffering"), "response", json_boolean(!is_default));
}

static const struct directive *find_header(const struct directive *scope, const char *directive,
                                           const char *name)
{
    FOR_EACH (line, nginx_find(scope, directive)) {
        if (strcasecmp(line->args[0], name) == 0)
            return line;
    }
    return NULL;
}

// nginx asks a server to switch protocols only with the headers that the file sets. Weir passes on
// the client's Upgrade, so it is removed unless nginx would send the same.
static void set_upgrade(struct nginx *nginx, const struct state *state, const struct pass *pass,
                        json_t *keys)
{
    const char *directive = SETTING(pass, "set_header"), *value = NULL;
    const struct directive *upgrade = find_header(state->scope, directive, "Upgrade");
    const struct directive *connection = find_header(state->scope, directive, "Connection");
    if (upgrade && connection &&
        (strchr(connection->args[1], '$') || strcasestr(connection->args[1], "upgrade")))
        value = nginx_expand_early(nginx, state, upgrade, upgrade->args[1]);
    if (value && *value)
        import_set_duration(keys, "upgrade-idle-timeout",
                            nginx_timeout_ms(nginx, state->scope, "proxy_read_timeout", 60, 86400));
    if (value && strcasecmp(value, "{header:Upgrade}") == 0)
        return;
    json_t *removal = import_add_map(keys, "request-headers");
    import_set(removal, "name", "Upgrade");
    if (value && *value)
        json_array_append(import_list(removal, "when"),
                          PACK("{ss ss sb}", "variable", FORMAT("{header:Upgrade} %s", value),
                               "regex", "(?i)^(.+) \\1$", "negate", true));
}

bool nginx_proxy(struct nginx *nginx, const struct state *state, const struct pass *pass,
                 json_t *keys)
{
    bool is_cgi = import_is_among(pass->module, "fastcgi|uwsgi");
    import_set(keys, "backend", nginx_backend(nginx, state, pass));
    if (is_cgi && !state->is_rewritten)
        json_object_set(keys, "preserve-target", json_true());
    if (((!is_cgi || state->is_rewritten) && !set_path(nginx, state, pass, keys)) ||
        (is_cgi && !nginx_cgi(nginx, state, pass, keys)))
        return false;
    if (!is_cgi) {
        import_set(import_map(keys, "rewrite"), "host",
                   nginx_request_headers(nginx, *state, pass, keys));
        set_upgrade(nginx, state, pass, keys);
        if (!find_header(state->scope, SETTING(pass, "pass_header"), "Server"))
            import_set(import_add_map(keys, "response-headers"), "name", "Server");
    }
    if (is(pass->module, "proxy")) {
        withhold_request(nginx, state->scope, keys);
        map_locations(nginx, state, pass, keys);
        edit_cookies(nginx, state, keys);
    }
    if (json_object_size(import_map(keys, "rewrite")) > 0)
        json_object_set(import_map(keys, "rewrite"), "keep-location", json_true());
    set_buffering(nginx, state, pass, keys);
    FOR_EACH (hidden, nginx_find(state->scope, SETTING(pass, "hide_header"))) {
        if (!config_is_written_by_codec(hidden->args[0]) &&
            !find_header(state->scope, SETTING(pass, "pass_header"), hidden->args[0]))
            import_set(import_add_map(keys, "response-headers"), "name", hidden->args[0]);
    }
    if (nginx->server->has_internal &&
        !nginx_option(nginx_find(state->scope, SETTING(pass, "ignore_headers")),
                      "X-Accel-Redirect"))
        json_object_set(keys, "accel-redirect", json_true());
    return true;
}
