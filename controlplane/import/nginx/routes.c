// Writes the conditions of a state as those of a route.
#include <ctype.h>

#include "base/config/model/model.h"
#include "controlplane/import/nginx/nginx_priv.h"

#define ALTERNATIVES_LENGTH_MAX 1000 // of one expression; PCRE2 refuses one that is too large

bool nginx_prefixes_overlap(const char *a, const char *b)
{
    return starts(a, b) || starts(b, a);
}

void nginx_guard(struct nginx *nginx, struct state *state, struct guard guard)
{
    guard.next = state->guards;
    state->guards = memcpy(import_allocate(nginx->import, sizeof(guard)), &guard, sizeof(guard));
}

// `{path}` is decoded, except for %25.
static const char *quote(struct nginx *nginx, const char *path)
{
    return import_regex_quote(nginx->import, nginx_replace(nginx, path, "%", "%25"));
}

// Narrows a state to the requests whose current path matches, and binds the captures. An
// expression without groups empties the numbered ones.
void nginx_match_regex(struct nginx *nginx, struct state *state, const char *regex)
{
    nginx_bind(nginx, state, (struct binding){.text = "$uri", .regex = regex});
    // An expression that matches every path is needed only to carry the guards.
    if (!state->guards && (import_is_among(regex, "^|^/|.*|^.*|^.*$|^/.*$|.") || !*regex))
        return;
    if (state->is_rewritten || state->kind == PATH_NAMED) {
        const char *uri = nginx_expand_early(nginx, state, state->scope, "$uri");
        *state = nginx_assume(nginx, state, PACK("{ss* ss}", "variable", uri, "regex", regex));
        return;
    }
    if (state->kind == PATH_REGEX)
        nginx_guard(nginx, state, (struct guard){.regex = state->path});
    else if (state->kind == PATH_EXACT)
        nginx_guard(nginx, state,
                    (struct guard){.regex = FORMAT("^%s$", quote(nginx, state->path))});
    else if (state->kind == PATH_PREFIX)
        nginx_guard(nginx, state, (struct guard){.prefix = state->path});
    state->kind = PATH_REGEX;
    state->path = regex;
    state->captures = state->bindings;
}

struct state nginx_assume(struct nginx *nginx, const struct state *state, json_t *condition)
{
    struct state narrower = *state;
    narrower.when = PACK("[]");
    json_array_extend(narrower.when, state->when);
    json_array_append(narrower.when, condition);
    return narrower;
}

static void add_path_condition(json_t *route, const char *regex, bool negate)
{
    json_t *condition = import_add_map(route, "when");
    import_set(condition, "variable", "{path}");
    import_set(condition, "regex", regex);
    if (negate)
        json_object_set(condition, "negate", json_true());
}

// Adds the conditions that the route's own expression does not imply.
static void add_guards(struct nginx *nginx, const struct state *state, json_t *route)
{
    const char *known = import_regex_prefix(nginx->import, state->path), *excluded = NULL;
    known = *known ? known : "/";
    for (const struct guard *guard = state->guards; guard && !nginx->import->failed;
         guard = guard->next) {
        if (guard->regex) {
            add_path_condition(route, guard->regex, false);
        } else if (!guard->negate && !starts(known, guard->prefix)) {
            add_path_condition(route, FORMAT("^%s", quote(nginx, guard->prefix)), false);
        } else if (guard->negate && nginx_prefixes_overlap(known, guard->prefix)) {
            excluded = FORMAT("^%s%s%s", quote(nginx, guard->prefix), excluded ? "|" : "",
                              excluded ? excluded : "");
        }
        if (excluded && (!guard->next || strlen(excluded) > ALTERNATIVES_LENGTH_MAX)) {
            add_path_condition(route, excluded, true);
            excluded = NULL;
        }
    }
}

static const char *escape_path(struct nginx *nginx, const char *path)
{
    path = nginx_replace(nginx, path, "%", "%25");
    return nginx_replace(nginx, nginx_replace(nginx, path, "*", "%2A"), "?", "%3F");
}

static const char *route_name(struct nginx *nginx, const struct state *state)
{
    const char *path = "";
    if (is(state->location->name, "location"))
        nginx_location_path(nginx, state->location, &path);
    char *words = FORMAT("%.24s", path + (starts(path, "(?i)") ? 4 : 0));
    for (char *at = words; *at; at++) {
        if (!isalnum((uint8_t)*at) && *at != '_')
            *at = ' ';
    }
    return import_name(nginx->import, "routes", FORMAT("%s %s", nginx->server->name, words));
}

// A label is a JSON string that a `reroute` holds before its route exists.
void nginx_place_label(struct nginx *nginx, json_t *label)
{
    json_array_append(nginx->labels, label);
}

json_t *nginx_route(struct nginx *nginx, const struct state *state)
{
    json_t *output = nginx->import->output, *route = import_add_map(output, "routes");
    if (json_array_size(import_list(output, "routes")) == CONFIG_HTTP_ROUTES_MAX + 1)
        REPORT(state->scope, ERROR, "Weir takes at most %d routes", CONFIG_HTTP_ROUTES_MAX);
    const char *name = route_name(nginx, state);
    import_set(route, "name", name);
    import_set_place(route, state->scope->place);
    for (size_t i = 0; i < json_array_size(nginx->labels); i++)
        json_string_set(json_array_get(nginx->labels, i), name);
    json_array_clear(nginx->labels);
    json_object_update(route, nginx->selection);
    bool is_internal = state->kind != PATH_ANY && nginx_find(state->scope, "internal");
    if (state->kind == PATH_REGEX)
        import_add(route, "path-regex", *state->path ? state->path : "^");
    else if (state->kind == PATH_EXACT)
        import_add(route, "paths", escape_path(nginx, state->path));
    else if (state->kind == PATH_PREFIX && (is_internal || !is(state->path, "/")))
        import_add(route, "path-prefixes", escape_path(nginx, state->path));
    if (is_internal || state->kind == PATH_NAMED)
        json_object_set(route, "internal", json_true());
    if (state->kind == PATH_REGEX)
        add_guards(nginx, state, route);
    if (state->when)
        json_array_extend(import_list(route, "when"), state->when);
    return route;
}
