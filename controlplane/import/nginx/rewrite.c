// The rewrite phases of a server and of a location: `if`, `set`, `rewrite`, `return` and `break`.
// A condition splits the state in two. In a location, both parts run through all later rules. In a
// server, a request that no rule ends simply goes on to the later routes.
#include <ctype.h>

#include "controlplane/import/nginx/nginx_priv.h"

#define CONDITIONS_MAX 16 // of one route

static bool run_rules(struct nginx *nginx, struct state *state, struct directive *rule);

static bool in_server(const struct nginx *nginx, const struct state *state)
{
    return state->location == nginx->server->block;
}

// Returns the current path and query in the form of `reroute.path`, or NULL.
const char *nginx_target(struct nginx *nginx, const struct state *state, const struct directive *at)
{
    const char *path = nginx_expand(nginx, state, at, "$uri");
    const char *query = nginx_expand(nginx, state, at, "$args");
    if (!path || !query)
        return NULL;
    if (!strchr("/{", *path))
        path = FORMAT("/%s", path);
    if (is(query, "{query}"))
        return path;
    if (is(strstr(query, "{query}"), "{query}") && ends(query, "&{query}"))
        return FORMAT("%s?%.*s", path, (int)(strlen(query) - strlen("&{query}")), query);
    return FORMAT("%s?%s%s", path, query, *query && !strstr(query, "{query}") ? "?" : "");
}

static void reroute(struct nginx *nginx, const struct state *state, const struct directive *at,
                    json_t *label)
{
    const char *path = state->is_rewritten ? nginx_target(nginx, state, at) : NULL;
    if (state->is_rewritten && !path)
        nginx_deny(nginx, state, at);
    else
        json_object_set(nginx_route(nginx, state), "reroute",
                        label ? PACK("{ss* sO}", "path", path, "route", label) : PACK("s?", path));
}

// Returns true if a path with this start may reach a location that replaces its prefix.
static bool may_replace_prefix(struct nginx *nginx, const struct directive *block,
                               const char *start)
{
    const struct directive *pass = nginx_own(block, "proxy_pass");
    bool may = nginx_own(block, "alias") ||
               (pass && import_match(nginx->import, "://(?:unix:[^:]*:|(?!unix:)[^/$]*)/[^$]*$",
                                     pass->args[0]));
    FOR_EACH (location, nginx_own(block, "location")) {
        const char *path;
        if (nginx_location_path(nginx, location, &path) == PATH_REGEX)
            path = import_regex_prefix(nginx->import, path);
        may |= nginx_prefixes_overlap(path, start) && may_replace_prefix(nginx, location, start);
    }
    return may;
}

static void leave_rules(struct nginx *nginx, const struct state *state, const struct directive *at)
{
    if (in_server(nginx, state) && state->has_left_location &&
        may_replace_prefix(nginx, state->location,
                           import_copy(nginx->import, at->args[1], strcspn(at->args[1], "$?")))) {
        REPORT(at, DENIED, "`break` disables `alias` and the path of `proxy_pass`; write `last`");
        import_deny(nginx_route(nginx, state), 403);
    } else if (in_server(nginx, state) || state->must_reroute) {
        reroute(nginx, state, at, nginx->first_label);
    } else {
        nginx_check_access(nginx, *state);
    }
}

// Runs the rules of a location from `rule` in `block` on, and then the later phases.
static void run_to_end(struct nginx *nginx, struct state state, struct directive *block,
                       struct directive *rule)
{
    if (json_array_size(state.when) > CONDITIONS_MAX)
        nginx_deny(nginx, &state, block);
    else if (run_rules(nginx, &state, rule) &&
             (block == state.location || run_rules(nginx, &state, block->next)))
        leave_rules(nginx, &state, block);
}

static bool is_url(const char *text)
{
    return starts(text, "http://") || starts(text, "https://") || starts(text, "$scheme");
}

static void redirect(struct nginx *nginx, const struct state *state, const struct directive *at,
                     int status, const char *text)
{
    const char *url = nginx_expand(nginx, state, at, text);
    if (url)
        nginx_finish(nginx, state,
                     PACK("{s{si ss}}", "respond", "status", status, "location",
                          nginx_absolute_url(nginx, state, url)));
    else
        nginx_deny(nginx, state, at);
}

static void run_return(struct nginx *nginx, const struct state *state, const struct directive *rule)
{
    if (!isdigit((uint8_t)rule->args[0][0])) {
        redirect(nginx, state, rule, 302, rule->args[0]);
        return;
    }
    int status = (int)nginx_parse_size(nginx, rule, rule->args[0]);
    const char *text = rule->args[1];
    if (*text && import_is_among(rule->args[0], "301|302|303|307|308")) {
        redirect(nginx, state, rule, status, text);
        return;
    }
    if (status == 444) {
        REPORT(rule, TRANSLATED, "Weir responds with 403 instead of closing the connection");
        status = 403;
    }
    json_t *respond = PACK("{si}", "status", status);
    if ((*text || status < 300) && status != 204 && status != 304) {
        const char *body = strchr(text, '$') ? nginx_expand(nginx, state, rule, text) : text;
        import_set(respond, "content-type", nginx_return_type(nginx, state));
        import_set(respond, "body", body ? body : ""); // without one, `error_page` would apply
        if (body && body != text)
            json_object_set(respond, "variables", json_true());
    }
    nginx_finish(nginx, state, PACK("{sO}", "respond", respond));
}

static void rewrite_to_redirect(struct nginx *nginx, const struct state *state,
                                const struct directive *rule)
{
    const char *url = rule->args[1];
    int status = is(rule->args[2], "permanent") ? 301 : 302;
    if (ends(url, "?")) {
        url = import_copy(nginx->import, url, strlen(url) - 1);
    } else if (strchr(url, '?')) {
        struct state with_query =
            nginx_assume(nginx, state, PACK("{ss ss}", "variable", "{query}", "regex", "."));
        redirect(nginx, &with_query, rule, status, FORMAT("%s&$args", url));
    } else if (!strstr(url, "$request_uri")) {
        url = FORMAT("%s?$args", url);
    }
    redirect(nginx, state, rule, status, url);
}

void nginx_change_uri(struct nginx *nginx, struct state *state, const char *uri)
{
    const char *mark = strchrnul(uri, '?');
    if (*mark) {
        const char *query = ends(mark, "?") ? FORMAT("%.*s", (int)strlen(mark + 1) - 1, mark + 1)
                                            : FORMAT("%s&$args", mark + 1);
        nginx_bind(nginx, state, (struct binding){"args", .text = query});
    }
    nginx_bind(
        nginx, state,
        (struct binding){"uri", .text = import_copy(nginx->import, uri, (size_t)(mark - uri))});
    state->is_rewritten = true;
}

static bool may_match(struct nginx *nginx, const struct state *state, const struct directive *rule)
{
    const char *known = state->kind == PATH_REGEX ? "" : state->path;
    if (state->is_rewritten)
        known = nginx_expand(nginx, state, rule, "$uri");
    return !known || nginx_prefixes_overlap(import_copy(nginx->import, known, strcspn(known, "{")),
                                            import_regex_prefix(nginx->import, rule->args[0]));
}

static bool always_matches(struct nginx *nginx, const struct state *state, const char *regex)
{
    const char *prefix = state->kind == PATH_PREFIX && !state->is_rewritten ? state->path : "/";
    prefix = import_regex_quote(nginx->import, prefix);
    regex += *regex == '^';
    regex += starts(regex, prefix) ? strlen(prefix) : *regex == '/';
    return !*regex || import_is_among(regex, ".*|.*$|(.*)|(.*)$");
}

// Returns true if some requests do not match, or go on with the next rule.
static bool run_rewrite(struct nginx *nginx, const struct state *state, struct directive *rule)
{
    const char *flag = rule->args[2];
    if (!may_match(nginx, state, rule))
        return true;
    struct state matched = *state;
    nginx_match_regex(nginx, &matched, rule->args[0]);
    if (is_url(rule->args[1]) || import_is_among(flag, "redirect|permanent")) {
        rewrite_to_redirect(nginx, &matched, rule);
        return !always_matches(nginx, state, rule->args[0]);
    }
    nginx_change_uri(nginx, &matched, rule->args[1]);
    matched.must_reroute = !is(flag, "break");
    matched.has_left_location = !matched.must_reroute;
    if (*flag) {
        leave_rules(nginx, &matched, rule);
    } else if (in_server(nginx, state)) {
        json_t *next = PACK("s", "");
        reroute(nginx, &matched, rule, next);
        nginx_place_label(nginx, next);
        return true;
    } else {
        run_to_end(nginx, matched, rule->parent, rule->next);
    }
    return !always_matches(nginx, state, rule->args[0]);
}

static void run_set(struct nginx *nginx, struct state *state, struct directive *rule,
                    struct directive *condition)
{
    const char *name = rule->args[0] + (rule->args[0][0] == '$');
    import_set(nginx->assigned, name, "");
    nginx_bind(nginx, state, (struct binding){name, rule->args[1], .condition = condition});
    if (is(name, "args") && in_server(nginx, state))
        REPORT(rule, UNSUPPORTED, "the query can be changed only in a location");
    else if (is(name, "args"))
        state->is_rewritten = true;
}

// Writes the route that tests for a file. It leads to the next route if the condition holds.
// Returns the label to which it leads otherwise, or NULL.
static json_t *test_file(struct nginx *nginx, const struct state *state,
                         const struct directive *test)
{
    bool negate = test->args[0][0] == '!';
    const char *kind = test->args[0] + negate, *rest;
    const char *name = nginx_expand(nginx, state, test, test->args[1]);
    const char *root = name ? nginx_split_root(nginx, name, &rest) : NULL;
    if (!root)
        return NULL;
    json_t *files = nginx_files(nginx, root), *holds = PACK("s", ""), *fails = PACK("s", "");
    if (!is(kind, "-d"))
        import_add(files, "try", rest);
    if (!is(kind, "-f"))
        import_add(files, "try", FORMAT("%s/", rest));
    json_object_set(import_map(files, "if-found"), "route", negate ? fails : holds);
    json_object_update(nginx_route(nginx, state), PACK("{sO s{sO}}", "files", files, "reroute",
                                                       "route", negate ? holds : fails));
    nginx_place_label(nginx, holds);
    return fails;
}

static bool only_assigns(const struct directive *block)
{
    const struct directive *rule = block->first;
    while (rule && is(rule->name, "set") && !is(rule->args[0], "$args"))
        rule = rule->next;
    return !rule && !block->denies;
}

int nginx_constant_result(const json_t *condition)
{
    const char *text = get_text(condition, "variable"), *value = get_text(condition, "value");
    if (!text || strchr(text, '{') || json_object_get(condition, "regex"))
        return -1;
    return (value ? is(text, value) : *text && !is(text, "0")) !=
           !!json_object_get(condition, "negate");
}

// Returns true if some requests go on with the next rule.
static bool run_if(struct nginx *nginx, struct state *state, struct directive *test)
{
    bool is_server = in_server(nginx, state), goes_on = true;
    // The block of an `if` does not inherit `try_files`, so there even `set` changes the route.
    bool uses_maps = only_assigns(test) &&
                     (is_server || (test->count != 2 && !nginx_own(state->scope, "try_files")));
    FOR_EACH (rule, nginx_own(test, "set"))
        import_set(nginx->assigned, rule->args[0] + (rule->args[0][0] == '$'), "");
    if (!uses_maps) {
        struct state inner = *state;
        json_t *otherwise = test->count == 2 ? test_file(nginx, state, test) : NULL;
        json_t *condition = otherwise ? NULL : nginx_condition(nginx, &inner, test);
        if ((!otherwise && !condition) || test->denies || test->parent != state->location) {
            nginx_deny(nginx, state, test);
            return false;
        }
        int constant = nginx_constant_result(condition);
        if (condition && constant < 0)
            inner = nginx_assume(nginx, &inner, condition);
        inner.scope = is_server ? inner.scope : test;
        if (constant != 0 && is_server)
            goes_on = run_rules(nginx, &inner, test->first) || constant < 0;
        else if (constant != 0)
            run_to_end(nginx, inner, test, test->first);
        goes_on &= is_server || constant <= 0;
        if (otherwise)
            nginx_place_label(nginx, otherwise);
    }
    FOR_EACH (rule, uses_maps || is_server ? nginx_own(test, "set") : NULL)
        run_set(nginx, state, rule, test);
    return goes_on;
}

// Returns true if some requests reach the end of the block.
static bool run_rules(struct nginx *nginx, struct state *state, struct directive *rule)
{
    bool goes_on = true;
    for (; rule && goes_on; rule = rule->next) {
        if (!import_is_among(rule->name, "set|set_escape_uri|if|rewrite|return|break"))
            continue;
        rule->is_used = true;
        goes_on = nginx_step(nginx, rule);
        if (!goes_on)
            break;
        if (starts(rule->name, "set")) {
            run_set(nginx, state, rule, NULL);
        } else if (is(rule->name, "if")) {
            goes_on = run_if(nginx, state, rule);
        } else if (is(rule->name, "rewrite")) {
            goes_on = run_rewrite(nginx, state, rule);
        } else if (is(rule->name, "return")) {
            run_return(nginx, state, rule);
            goes_on = false;
        } else {
            state->has_left_location = state->must_reroute;
            state->must_reroute = false;
            leave_rules(nginx, state, rule);
            goes_on = false;
        }
    }
    return goes_on;
}

void nginx_run_location(struct nginx *nginx, struct state state)
{
    if (!nginx_step(nginx, state.location))
        return;
    if (nginx_is_denied(state.location)) {
        nginx_deny(nginx, &state, NULL);
        return;
    }
    // Other methods get the block of `limit_except`, which inherits no rewrite rules.
    struct directive *limit = nginx_own(state.location, "limit_except");
    if (limit) {
        const char *methods =
            nginx_option(limit, "GET") && !nginx_option(limit, "HEAD") ? "|HEAD" : "";
        for (size_t i = limit->count; i-- > 0 && !nginx->import->failed;)
            methods = FORMAT("%s%s%s", i ? "|" : "", limit->args[i], methods);
        struct state other = nginx_assume(nginx, &state,
                                          PACK("{ss ss sb}", "variable", "{method}", "regex",
                                               FORMAT("(?i)^(%s)$", methods), "negate", true));
        other.scope = limit;
        nginx_check_access(nginx, other);
    }
    run_to_end(nginx, state, state.location, state.location->first);
}

void nginx_run_server(struct nginx *nginx, struct state state)
{
    if (nginx_is_denied(state.scope)) {
        nginx_deny(nginx, &state, NULL);
        return;
    }
    const json_t *routes = import_list(nginx->import->output, "routes");
    size_t count = json_array_size(routes);
    json_t *label = nginx->first_label = PACK("s", "");
    nginx->server_bindings = state.bindings;
    bool goes_on = run_rules(nginx, &state, state.scope->first);
    nginx->server_bindings = state.bindings;
    if (goes_on || label->refcount > 1 || nginx->named_uses) {
        if (json_array_size(routes) == count)
            nginx->first_label = NULL;
        nginx_place_label(nginx, label);
        nginx_select_location(nginx, &state);
    }
    nginx_write_named_locations(nginx);
}
