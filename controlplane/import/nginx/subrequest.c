// The subrequest of `auth_request`. nginx runs the server's rewrite rules again for it, selects a
// location, and shares the variables with it. The importer does not predict the result. It lists
// what cannot affect the subrequest, and everything else makes the protected routes deny.
#include <ctype.h>
#include <strings.h>

#include "controlplane/import/nginx/nginx_priv.h"

// A subrequest has these from the client's request.
#define FIXED_VARIABLES                                                             \
    "(?i)^(?:host|scheme|https|request|request_uri|request_method|invalid_referer|" \
    "binary_remote_addr|(?:server|remote|proxy_protocol|ssl|http|cookie)_\\w+)$"

// The directives of its location, besides the harmless ones. A subrequest has no access phase.
#define PLAIN_DIRECTIVES                                                                  \
    "^(?:internal|proxy_\\w+|allow|deny|satisfy|auth_\\w+|error_page|add_header|expires|" \
    "(?:access|error)_log|(?:client|keepalive|log)_\\w+|send_timeout|resolver\\w*|root|"  \
    "default_type|charset|gzip\\w*)$"

#define NAMED_GROUP   "\\(\\?P?[<']"
#define MAP_DEPTH_MAX 8U

static const char *variable_of(struct nginx *nginx, const char *text)
{
    return nginx_variable_name(nginx, &text);
}

// Returns true if a directive other than `except` may assign to the variable in this server.
static bool is_assigned(struct nginx *nginx, const struct directive *block, const char *name,
                        const struct directive *except)
{
    const char *group = FORMAT("(?i)" NAMED_GROUP "%s[>']", name);
    for (const struct directive *item = block->first; item; item = item->next) {
        if (is(item->name, "server") && item != nginx->server->block)
            continue;
        bool assigns = item != except && *item->args[0] == '$' &&
                       import_is_among(item->name, "set|set_escape_uri|auth_request_set") &&
                       strcasecmp(variable_of(nginx, item->args[0]), name) == 0;
        for (size_t i = 0; i <= item->count; i++) // the key of a map's entry is its name
            assigns |=
                import_match(nginx->import, group, i ? item->args[i - 1] : item->name) != NULL;
        if (assigns || (item->first && is_assigned(nginx, item, name, except)))
            return true;
    }
    return false;
}

// Returns true if each variable in the text has the same value when the subrequest reaches `test`.
static bool is_fixed(struct nginx *nginx, const char *text, const struct directive *test)
{
    while ((text = strchr(text, '$'))) {
        const char *name = nginx_variable_name(nginx, &text);
        const struct directive *set = test->parent->first;
        while (set != test && !(is(set->name, "set") && is(variable_of(nginx, set->args[0]), name)))
            set = set->next;
        // nginx keeps the first value of a map, unless that is volatile.
        const struct directive *map = nginx_definition(nginx, "map", FORMAT("$%s", name));
        bool is_known = set != test || map || import_match(nginx->import, FIXED_VARIABLES, name);
        for (const struct directive *entry = map ? map->first : NULL; entry; entry = entry->next)
            is_known &= !is(entry->name, "volatile");
        if (!is_known || is_assigned(nginx, nginx->top, name, set))
            return false;
    }
    return true;
}

// Returns the first variable that the map reads and that a subrequest may change, or NULL.
// NOLINTNEXTLINE(misc-no-recursion): nginx_step() and `depth` bound it
static const char *find_changing_input(struct nginx *nginx, const struct directive *map,
                                       uint32_t depth)
{
    for (const struct directive *item = map; item; item = item == map ? map->first : item->next) {
        const char *text = item == map && map->count == 1 ? "" : item->args[0];
        while ((text = strchr(text, '$'))) {
            const char *name = nginx_variable_name(nginx, &text);
            if (*item->name == '~' &&
                (isdigit((uint8_t)*name) || strstr(item->name, FORMAT("<%s>", name))))
                continue; // a capture of this entry
            const struct directive *inner = nginx_definition(nginx, "map", FORMAT("$%s", name));
            if (depth == MAP_DEPTH_MAX || !nginx_step(nginx, item) ||
                is_assigned(nginx, nginx->top, name, NULL) ||
                (inner ? find_changing_input(nginx, inner, depth + 1) != NULL
                       : !import_match(nginx->import, FIXED_VARIABLES, name)))
                return name;
        }
    }
    return NULL;
}

// nginx keeps the first value of a map, which may be that for the request or for its subrequest.
bool nginx_subrequest_allows_map(struct nginx *nginx, const struct directive *at,
                                 const struct directive *map)
{
    const char *input = find_changing_input(nginx, map, 0);
    if (input)
        REPORT(at, DENIED,
               "this map reads $%s, which may differ in the subrequest of `auth_request`; base it "
               "on $request_uri",
               input);
    return !input;
}

// Such an `if` was false for the client's request, so it is false for the subrequest too.
static bool is_safe_rule(struct nginx *nginx, const struct directive *rule)
{
    if (is(rule->name, "set")) {
        const char *name = variable_of(nginx, rule->args[0]);
        return !strchr(rule->args[1], '$') && !is_assigned(nginx, nginx->top, name, rule);
    }
    if (!is(rule->name, "if"))
        return !import_is_among(rule->name, "set_escape_uri|rewrite|return|break");
    if (rule->count == 2 || !rule->first || rule->first->next || !is(rule->first->name, "return"))
        return false;
    return is_fixed(nginx, rule->args[0], rule) &&
           (strchr(rule->args[1], '~')
                ? !import_match(nginx->import, NAMED_GROUP "\\w", rule->args[2])
                : is_fixed(nginx, rule->args[2], rule));
}

// Returns the first rule of the server that may affect the subrequest, or NULL.
static const struct directive *find_unsafe_rule(struct nginx *nginx, const struct state *state)
{
    struct server *server = nginx->server;
    if (!server->has_checked_rules) {
        server->unsafe_rule = server->block->first;
        while (server->unsafe_rule && is_safe_rule(nginx, server->unsafe_rule))
            server->unsafe_rule = server->unsafe_rule->next;
        server->has_checked_rules = true;
    }
    // A request for which an `if` was true goes on if its error page is a named location.
    FOR_EACH (page, server->unsafe_rule ? NULL : nginx_find(server->block, "error_page")) {
        if (state->kind == PATH_NAMED && is(page->args[page->count - 1], state->location->args[0]))
            return nginx_own(server->block, "if");
    }
    return server->unsafe_rule;
}

// Returns a location that may take the subrequest from `location`, or NULL.
static const struct directive *find_rival(struct nginx *nginx, const struct directive *location,
                                          const char *uri)
{
    const char *path;
    if (nginx_location_path(nginx, location, &path) != PATH_PREFIX ||
        starts(location->args[0], "^~"))
        return NULL;
    FOR_EACH (other, nginx_own(nginx->server->block, "location")) {
        if (nginx_location_path(nginx, other, &path) == PATH_REGEX &&
            import_may_match(nginx->import, path, uri))
            return other;
    }
    return NULL;
}

// A `set` in the subrequest's location must not change a variable of the protected one.
static bool is_plain(struct nginx *nginx, const struct state *state, const struct directive *item)
{
    if (!is(item->name, "set"))
        return import_match(nginx->import, PLAIN_DIRECTIVES, item->name) ||
               import_directive_find(nginx->import, item->name)->kind == IMPORT_HARMLESS;
    const struct binding *binding = state->bindings;
    const char *name = variable_of(nginx, item->args[0]);
    while (binding && (!binding->name || strcasecmp(binding->name, name) != 0))
        binding = binding->next;
    return !binding && !nginx_own(item->parent, "try_files");
}

// Sets `*doubt` to the first directive that is not on the lists. Follows one `try_files`.
static struct directive *find_location(struct nginx *nginx, const struct state *state,
                                       const char *uri, bool may_go_on,
                                       const struct directive **doubt)
{
    struct directive *location = nginx_static_location(nginx, uri);
    if (!location || location->denies)
        return NULL;
    const struct directive *files = may_go_on ? nginx_own(location, "try_files") : NULL;
    if (files && files->count != 2)
        files = NULL;
    *doubt = find_rival(nginx, location, uri);
    for (const struct directive *item = location->first; item && !*doubt; item = item->next)
        *doubt = item == files || is_plain(nginx, state, item) ? NULL : item;
    return files && !*doubt ? find_location(nginx, state, files->args[1], false, doubt) : location;
}

struct directive *nginx_subrequest_location(struct nginx *nginx, const struct state *state,
                                            const char *uri)
{
    const struct directive *doubt = find_unsafe_rule(nginx, state);
    if (doubt) {
        REPORT(doubt, DENIED,
               "nginx runs this again for the subrequest of `auth_request`; move it into a "
               "location");
        return NULL;
    }
    struct directive *location = find_location(nginx, state, uri, true, &doubt);
    if (doubt)
        REPORT(doubt, DENIED,
               "this may affect the subrequest of `auth_request`; give %s an exact location that "
               "only passes it on",
               uri);
    return doubt ? NULL : location;
}
