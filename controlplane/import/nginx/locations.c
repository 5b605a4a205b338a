// Orders locations so that the first match is the one that nginx selects.
//
// On each level nginx takes an exact match, or else the longest prefix, whose nested locations it
// searches in the same way. Unless that finds an exact match or an expression, it then tries the
// level's expressions, except after a `^~` prefix. So all final matches are written first, inner
// levels before outer ones, and the prefixes follow.
#include "controlplane/import/nginx/nginx_priv.h"

struct prefix {
    struct directive *block;
    const char *path;
    struct prefix *end; // the prefixes between this one and `end` extend it
    size_t position;    // the last place in the file among those
    bool skips_regexes, is_written;
    bool is_below_skip; // it extends a prefix that has `skips_regexes`
};

struct level {
    struct prefix *prefixes; // in alphabetical order
    struct prefix **ordered; // in the file's order, but each after its extensions
    size_t count;
    json_t *paths; // of the exact and prefix locations
};

// A named location takes over the variables and the body limit of the location that leads to it.
struct named_use {
    struct state state;
    json_t *label;
    json_t *keys; // of a response in place of a location, or NULL
    struct named_use *next;
};

enum path_kind nginx_location_path(struct nginx *nginx, const struct directive *location,
                                   const char **path)
{
    const char *first = location->args[0];
    size_t length = starts(first, "~*") || starts(first, "^~") ? 2 : *first == '=' || *first == '~';
    *path = location->count > 1 ? location->args[1] : first + length;
    if (starts(first, "~*"))
        *path = FORMAT("(?i)%s", *path);
    if (*first == '~')
        return PATH_REGEX;
    if (!**path)
        *path = "/";
    return *first == '=' ? PATH_EXACT : *first == '@' ? PATH_NAMED : PATH_PREFIX;
}

static int compare_paths(const void *a, const void *b)
{
    return strcmp(((const struct prefix *)a)->path, ((const struct prefix *)b)->path);
}

static int compare_positions(const void *a, const void *b)
{
    const struct prefix *one = *(struct prefix *const *)a, *other = *(struct prefix *const *)b;
    if (one->position != other->position)
        return one->position < other->position ? -1 : 1;
    return compare_paths(other, one);
}

static struct level read_level(struct nginx *nginx, const struct directive *block)
{
    size_t count = 0;
    FOR_EACH (location, nginx_own(block, "location"))
        count++;
    if (count == 0)
        return (struct level){0};
    struct level level = {import_allocate(nginx->import, count * sizeof(struct prefix)),
                          (struct prefix **)import_allocate(nginx->import, count * sizeof(void *)),
                          0, PACK("{}")};
    FOR_EACH (location, nginx_own(block, "location")) {
        struct prefix prefix = {location, .position = level.count,
                                .skips_regexes = starts(location->args[0], "^~")};
        enum path_kind kind = nginx_location_path(nginx, location, &prefix.path);
        if (kind == PATH_REGEX || kind == PATH_NAMED)
            continue;
        json_t *kinds = import_map(level.paths, prefix.path);
        if (*prefix.path != '/')
            REPORT(location, HARMLESS, "this never matches, because every path starts with `/`");
        else if (kind == PATH_PREFIX && json_object_get(kinds, "prefix"))
            REPORT(location, UNSUPPORTED, "an earlier location has the same prefix");
        else if (kind == PATH_PREFIX)
            level.prefixes[level.count++] = prefix;
        import_set(kinds, kind == PATH_PREFIX ? "prefix" : "exact", "");
    }
    qsort(level.prefixes, level.count, sizeof(struct prefix), compare_paths);
    for (size_t i = level.count; i-- > 0;) {
        struct prefix *prefix = level.ordered[i] = &level.prefixes[i], *next = prefix + 1;
        for (; next < level.prefixes + level.count && starts(next->path, prefix->path);
             next = next->end)
            prefix->position = MAX(next->position, prefix->position);
        prefix->end = next;
    }
    const struct prefix *skip_end = level.prefixes;
    for (struct prefix *prefix = level.prefixes; prefix < level.prefixes + level.count; prefix++) {
        prefix->is_below_skip = prefix < skip_end;
        skip_end = prefix->skips_regexes && prefix->end > skip_end ? prefix->end : skip_end;
    }
    qsort((void *)level.ordered, level.count, sizeof(void *), compare_positions);
    return level;
}

// Returns false if a longer prefix of an outer level takes all such requests.
static bool enter(struct state *state, struct directive *location, enum path_kind kind,
                  const char *path)
{
    for (const struct guard *guard = state->guards; guard; guard = guard->next) {
        if (guard->prefix && starts(path, guard->prefix) == guard->negate)
            return false;
    }
    state->location = state->scope = location;
    state->kind = kind;
    state->path = path;
    return *path == '/';
}

static void write_prefixes(struct nginx *nginx, struct state state, const struct prefix *prefix)
{
    if (prefix->is_written || !enter(&state, prefix->block, PATH_PREFIX, prefix->path))
        return;
    struct level level = read_level(nginx, prefix->block);
    for (size_t i = 0; i < level.count; i++)
        write_prefixes(nginx, state, level.ordered[i]);
    nginx_run_location(nginx, state);
}

// Inside an expression, nginx searches only the nested expressions.
static void write_regexes(struct nginx *nginx, const struct state *outer)
{
    FOR_EACH (location, nginx_own(outer->location, "location")) {
        const char *regex;
        if (nginx_location_path(nginx, location, &regex) != PATH_REGEX)
            continue;
        struct state state = *outer;
        state.location = state.scope = location;
        nginx_match_regex(nginx, &state, regex);
        write_regexes(nginx, &state);
        nginx_run_location(nginx, state);
    }
}

static struct directive *find_exact(struct nginx *nginx, const struct directive *block,
                                    const char *wanted)
{
    const char *path;
    struct directive *location = nginx_own(block, "location");
    while (nginx_location_path(nginx, location, &path) != PATH_EXACT || !is(path, wanted))
        location = location->next_same;
    return location;
}

// A location that ends in a slash and has a backend also redirects its path without the slash. If
// the path has an exact location too, the redirect gets the settings of that one.
static void write_exact(struct nginx *nginx, const struct state *outer, const struct level *level)
{
    FOR_EACH (location, nginx_own(outer->location, "location")) {
        const char *path;
        enum path_kind kind = nginx_location_path(nginx, location, &path);
        struct state state = *outer;
        if (kind == PATH_EXACT && enter(&state, location, kind, path))
            nginx_run_location(nginx, state);
        if (kind == PATH_REGEX || !ends(path, "/"))
            continue;
        const char *bare = import_copy(nginx->import, path, strlen(path) - 1);
        if (json_object_get(level->paths, bare) || !starts(bare, outer->path) ||
            !enter(&state, location, PATH_EXACT, bare) || !nginx_pass_directive(&state))
            continue;
        if (kind == PATH_PREFIX && json_object_get(json_object_get(level->paths, path), "exact"))
            state.location = state.scope = find_exact(nginx, outer->location, path);
        import_map(level->paths, bare);
        const char *url = nginx_absolute_url(nginx, &state, "{path}/?{query}");
        nginx_finish(nginx, &state, PACK("{s{si ss}}", "respond", "status", 301, "location", url));
    }
}

static void write_final_matches(struct nginx *nginx, struct state state, const struct level *level)
{
    write_exact(nginx, &state, level);
    struct state for_regexes = state;
    for (size_t i = 0; i < level->count && !nginx->import->failed; i++) {
        struct prefix *prefix = level->ordered[i];
        struct state inner = state;
        if (!enter(&inner, prefix->block, PATH_PREFIX, prefix->path))
            continue;
        for (const struct prefix *next = prefix + 1; next < prefix->end; next = next->end) {
            if (!next->is_written)
                nginx_guard(nginx, &inner, (struct guard){next->path, .negate = true});
        }
        struct level nested = read_level(nginx, prefix->block);
        write_final_matches(nginx, inner, &nested);
        if (!prefix->skips_regexes && !prefix->is_below_skip)
            continue;
        inner.location = state.location;
        if (!prefix->skips_regexes) // the later expressions will not see its requests
            write_regexes(nginx, &inner);
        if (state.location == nginx->server->block) {
            write_prefixes(nginx, state, prefix);
            prefix->is_written = true;
        } else if (!prefix->is_below_skip) {
            nginx_guard(nginx, &for_regexes, (struct guard){prefix->path, .negate = true});
        }
    }
    write_regexes(nginx, &for_regexes);
}

void nginx_select_location(struct nginx *nginx, const struct state *state)
{
    struct level level = read_level(nginx, state->location);
    write_final_matches(nginx, *state, &level);
    for (size_t i = 0; i < level.count; i++)
        write_prefixes(nginx, *state, level.ordered[i]);
    if (level.count == 0 || !is(level.prefixes[0].path, "/"))
        nginx_check_access(nginx, *state);
}

// Returns the server's named, exact or longest prefix location for a URI, or NULL.
struct directive *nginx_static_location(struct nginx *nginx, const char *uri)
{
    struct directive *best = NULL;
    size_t length = 0;
    FOR_EACH (location, nginx_own(nginx->server->block, "location")) {
        const char *path;
        enum path_kind kind = nginx_location_path(nginx, location, &path);
        if ((kind == PATH_EXACT || kind == PATH_NAMED) && is(path, uri))
            return location;
        if (kind == PATH_PREFIX && starts(uri, path) && strlen(path) > length) {
            best = location;
            length = strlen(path);
        }
    }
    return best;
}

static json_t *use_named(struct nginx *nginx, const struct state *from, struct directive *location)
{
    struct state state = {location, location, PATH_NAMED, "", .bindings = nginx->server_bindings};
    state.body_bytes = from->body_bytes ? from->body_bytes : nginx_body_limit(nginx, from->scope);
    // Rewritten paths travel with the request, so their bindings must not apply a second time.
    bool has_variables = nginx_own(from->location, "set") || nginx_own(from->location, "if") ||
                         nginx_find(from->scope, "auth_request_set");
    if (has_variables && !from->is_rewritten && from->kind != PATH_NAMED)
        state.bindings = from->bindings;
    struct named_use **use = &nginx->named_uses;
    while (*use &&
           ((*use)->state.location != location || (*use)->state.bindings != state.bindings ||
            (*use)->state.body_bytes != state.body_bytes))
        use = &(*use)->next;
    if (!*use) {
        *use = import_allocate(nginx->import, sizeof(**use));
        **use = (struct named_use){state, .label = PACK("s", "")};
    }
    return (*use)->label;
}

json_t *nginx_redirect(struct nginx *nginx, const struct state *state, const struct directive *at,
                       const char *uri)
{
    if (*uri == '@') {
        struct directive *location = nginx_static_location(nginx, uri);
        if (!location) {
            REPORT(at, UNSUPPORTED, "the server has no location %s", uri);
            return NULL;
        }
        const char *path = state->is_rewritten ? nginx_target(nginx, state, at) : NULL;
        return PACK("{ss* sO}", "path", path, "route", use_named(nginx, state, location));
    }
    const char *path = nginx_expand(nginx, state, at, uri);
    if (!path)
        return NULL;
    // An internal redirect drops the query.
    bool has_query =
        strstr(path, "{query}") || strstr(path, "{original_target}") || ends(path, "?");
    return PACK("s", FORMAT("%s%s%s", strchr("/{", *path) ? "" : "/", path, has_query ? "" : "?"));
}

void nginx_write_named_locations(struct nginx *nginx)
{
    for (const struct named_use *use = nginx->named_uses; use; use = use->next) {
        nginx_place_label(nginx, use->label);
        if (use->keys)
            json_object_update(nginx_route(nginx, &use->state), use->keys);
        else
            nginx_run_location(nginx, use->state);
    }
    nginx->named_uses = NULL;
}

// Returns the `reroute` to a route that has only these keys.
json_t *nginx_named_response(struct nginx *nginx, json_t *keys)
{
    struct named_use **use = &nginx->named_uses;
    while (*use && !json_equal((*use)->keys, keys))
        use = &(*use)->next;
    if (!*use) {
        struct directive *server = nginx->server->block;
        *use = import_allocate(nginx->import, sizeof(**use));
        **use = (struct named_use){
            {server, server, PATH_NAMED, .path = ""}, PACK("s", ""), .keys = keys};
    }
    return PACK("{sO}", "route", (*use)->label);
}
