// `proxy_cache` and its relatives. All zones become Weir's one cache.
#include <ctype.h>

#include "controlplane/import/nginx/nginx_priv.h"

// Weir's key always has the URL. Returns false if it cannot have all that nginx's key has.
static bool read_key(struct nginx *nginx, struct state state, const struct directive *key,
                     json_t *cache)
{
    nginx_bind(nginx, &state, (struct binding){"proxy_host", .text = ""});
    nginx_bind(nginx, &state, (struct binding){"slice_range", .text = ""});
    const char *template = nginx_expand(nginx, &state, key, key->args[0]);
    for (const char *at = template; at && (at = strchr(at, '{')); at++) {
        const char *name = import_copy(nginx->import, at + 1, strcspn(at + 1, "}"));
        if (starts(name, "header:") || starts(name, "cookie:"))
            import_add(import_map(cache, "key"), *name == 'h' ? "headers" : "cookies", name + 7);
        else if (!starts(name, "query") && !isdigit((uint8_t)*name) &&
                 !import_is_among(
                     name, "scheme|host|authority|port|method|path|original_target|map:is_args"))
            return false;
    }
    return template != NULL;
}

// Returns the directive that names the header, or NULL.
static const struct directive *find_header(struct directive *rules, const char *name)
{
    FOR_EACH (rule, rules) {
        if (string_is_listed(name, rule->args, rule->count, strcasecmp))
            return rule;
    }
    return NULL;
}

static void read_lifetimes(struct nginx *nginx, struct directive *rules, bool force, json_t *cache)
{
    static const char *const usual[] = {"200", "301-302"};
    FOR_EACH (rule, rules) {
        uint64_t ms = nginx_parse_ms(nginx, rule, rule->args[rule->count - 1]);
        const char *const *statuses = rule->count > 1 ? rule->args : usual;
        for (size_t i = 0; ms >= 1000 && i < (rule->count > 1 ? rule->count - 1 : 2); i++) {
            json_t *entry = import_add_map(cache, "lifetimes");
            import_set(entry, "status", is(statuses[i], "any") ? "200-599" : statuses[i]);
            import_set_duration(entry, "lifetime", ms);
            if (force)
                json_object_set(entry, "force", json_true());
        }
    }
}

// Translates `proxy_cache_valid` and `proxy_ignore_headers`.
static void read_response_rules(struct nginx *nginx, const struct directive *scope,
                                const struct pass *pass, json_t *cache)
{
    struct directive *ignored = nginx_find(scope, SETTING(pass, "ignore_headers"));
    const struct directive *control = find_header(ignored, "Cache-Control");
    const struct directive *expires = find_header(ignored, "Expires");
    const struct directive *cookie = find_header(ignored, "Set-Cookie");
    read_lifetimes(nginx, nginx_find(scope, SETTING(pass, "cache_valid")), control != NULL, cache);
    if (control && !json_object_get(cache, "lifetimes"))
        REPORT(control, UNSUPPORTED,
               "Weir overrides Cache-Control only with a lifetime: add `force-lifetime`");
    else if (control)
        REPORT(control, TRANSLATED,
               "the forced lifetimes override Cache-Control and Expires; requests with cookies "
               "need `cookies: strip` to use them");
    else if (expires)
        REPORT(expires, UNSUPPORTED, "Weir overrides Expires only together with Cache-Control");
    if (cookie && find_header(nginx_find(scope, SETTING(pass, "hide_header")), "Set-Cookie"))
        import_set(cache, "set-cookie", "strip");
    else if (cookie)
        REPORT(cookie, TRANSLATED,
               "a response with Set-Cookie is not stored, unless you add `set-cookie: strip`");
    if (find_header(ignored, "Vary"))
        import_add(import_map(cache, "vary"), "ignore", "*");
}

// Returns false if no request may use the cache.
static bool read_bypasses(struct nginx *nginx, const struct state *state, struct directive *rules,
                          json_t *bypasses)
{
    FOR_EACH (rule, rules) {
        for (size_t i = 0; i < rule->count; i++) {
            const char *variable = nginx_expand_early(nginx, state, rule, rule->args[i]);
            if (variable && strchr(variable, '{'))
                import_set(import_map(bypasses, variable), "variable", variable);
            else if (!is(variable, "") && !is(variable, "0"))
                return false;
        }
    }
    return true;
}

// Returns the route's `cache`, or NULL. `bypasses` gets the conditions under which it is not used.
json_t *nginx_cache(struct nginx *nginx, const struct state *state, const struct pass *pass,
                    json_t *bypasses)
{
    const struct directive *scope = state->scope;
    if (!nginx_is_on(scope, SETTING(pass, "cache"), false) ||
        !read_bypasses(nginx, state, nginx_find(scope, SETTING(pass, "cache_bypass")), bypasses) ||
        !read_bypasses(nginx, state, nginx_find(scope, SETTING(pass, "no_cache")), bypasses))
        return NULL;
    json_t *cache = PACK("{sb ss sb}", "request-directives", false, "max-heuristic-lifetime", "0s",
                         "convert-conditional", true);
    const struct directive *key = nginx_find(scope, SETTING(pass, "cache_key"));
    if (key && !read_key(nginx, *state, key, cache)) {
        REPORT(key, UNSUPPORTED, "Weir cannot build this key, so the route does not cache");
        return NULL;
    }
    read_response_rules(nginx, scope, pass, cache);
    const struct directive *stale = nginx_find(scope, SETTING(pass, "cache_use_stale"));
    if (!nginx_option(stale, "error") && !nginx_option(stale, "timeout"))
        import_set(cache, "stale-if-error", "0s");
    else if (nginx_option(stale, "updating"))
        import_set(cache, "stale-timeout", "1s");
    if (nginx_is_on(scope, SETTING(pass, "cache_background_update"), false) &&
        nginx_option(stale, "updating"))
        import_set(cache, "stale-while-revalidate", "10m");
    if (!is(pass->module, "proxy") || nginx_is_on(scope, "proxy_cache_convert_head", true))
        json_object_set(cache, "convert-head", json_true());
    if (nginx_is_on(scope, SETTING(pass, "cache_lock"), false))
        import_set(cache, "wait-timeout", "5s");
    const struct directive *zone = nginx_definition(nginx, SETTING(pass, "cache_path"),
                                                    nginx_value(scope, SETTING(pass, "cache"), ""));
    if (zone)
        REPORT(zone, TRANSLATED, "the cache is in memory; add `cache.disk` for a larger one");
    import_set(import_map(nginx->import->output, "cache"), "memory", "256MiB");
    return cache;
}
