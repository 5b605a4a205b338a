// The content phase: `try_files`, and then static files or a backend.
#include "controlplane/import/nginx/nginx_priv.h"

#define CHOICES_MAX 8 // variables that one route assumes a value for

const char *nginx_split_root(struct nginx *nginx, const char *name, const char **rest)
{
    name = nginx_replace(nginx, nginx_replace(nginx, name, "/{path}", "{path}"), "//", "/");
    if (starts(name, "{path}")) {
        *rest = name;
        return "/";
    }
    if (*name != '/')
        return NULL;
    *rest = strchrnul(name, '{');
    while (**rest != '/' && !starts(*rest, "{path}") && !starts(*rest, "{map:script_name"))
        --*rest;
    return *rest == name ? "/" : import_copy(nginx->import, name, (size_t)(*rest - name));
}

json_t *nginx_files(struct nginx *nginx, const char *root)
{
    return PACK("{ss sb sb}", "root", root, "dot-files", true, "follow-symlinks", true);
}

// Returns the template of the file that an argument of `try_files` names, or NULL.
static const char *file_name(struct nginx *nginx, const struct state *state,
                             const struct directive *at, const char *uri)
{
    const struct directive *alias = nginx_find(state->scope, "alias");
    const char *prefix, *rest = uri;
    // To the alias of an expression, `try_files` appends the whole URI.
    bool appends = alias && is(at->name, "try_files") &&
                   nginx_location_path(nginx, alias->parent, &prefix) == PATH_REGEX;
    if (!appends && *uri == '$' && is(nginx_variable_name(nginx, &rest), "uri"))
        return nginx_expand(nginx, state, at, FORMAT("${request_filename}%s", rest));
    if (alias && nginx_location_path(nginx, alias->parent, &prefix) == PATH_PREFIX &&
        starts(uri, prefix) && strchr(uri, '$'))
        uri += strlen(prefix);
    return nginx_expand(nginx, state, at, FORMAT("${document_root}%s", uri));
}

// Returns `files` for these URIs, or NULL.
static json_t *find_files(struct nginx *nginx, const struct state *state,
                          const struct directive *at, const char *const *uris, size_t count)
{
    const char *base = nginx_expand(nginx, state, at, "$document_root"), *rest;
    const char *whole = nginx_expand(nginx, state, at, "$request_filename");
    if (!base || !whole)
        return NULL;
    bool strips =
        state->kind == PATH_PREFIX && is(whole, FORMAT("%s{1}", base)) && !strchr(base, '{');
    const char *root = nginx_split_root(nginx, is(base, whole) ? base : FORMAT("%s/", base), &rest);
    if (!root)
        return NULL;
    json_t *files = nginx_files(nginx, root);
    if (strips)
        json_object_set(files, "strip-prefix", json_true());
    for (size_t i = 0; i < count; i++) {
        const char *name = file_name(nginx, state, at, uris[i]);
        if (!name)
            return NULL;
        if (strips)
            name = nginx_replace(nginx, name, "{1}", "{path}");
        name = nginx_replace(nginx, nginx_replace(nginx, name, "/{path}", "{path}"), "//", "/");
        if (!starts(name, root) && !is(root, "/"))
            return NULL;
        name += is(root, "/") ? 0 : strlen(root);
        // No file has a query in its name.
        if (!strchr(name, '?'))
            import_add(files, "try",
                       *name == '/' || starts(name, "{path}") || starts(name, "{map:script_name")
                           ? name
                           : FORMAT("/%s", name));
    }
    return json_object_get(files, "try") ? files : NULL;
}

// Adds the action for the last argument of `try_files`.
static bool add_fallback(struct nginx *nginx, const struct state *state,
                         const struct directive *try, json_t *keys)
{
    const char *last = try->args[try->count - 1];
    if (*last != '=')
        return json_object_set(keys, "reroute", nginx_redirect(nginx, state, try, last)) == 0;
    if (!is(last, "=404") || !json_object_get(keys, "files"))
        import_set_number(import_map(keys, "respond"), "status",
                          nginx_parse_size(nginx, try, last + 1));
    return true;
}

static void add_index(struct nginx *nginx, const struct state *state, json_t *files)
{
    FOR_EACH (index, nginx_find(state->scope, "index")) {
        for (size_t i = 0; i < index->count; i++) {
            const char *name = nginx_expand(nginx, state, index, index->args[i]);
            if (name && *name != '/' && strpbrk(name, "{/"))
                REPORT(index, UNSUPPORTED, "`%s` is not a plain file name", index->args[i]);
            else if (name)
                import_add(files, "index", name);
        }
    }
    if (json_equal(json_object_get(files, "index"), PACK("[s]", "index.html")))
        json_object_del(files, "index");
}

// Writes a route that passes the request on to the next one unless this file exists.
static void try_file(struct nginx *nginx, const struct state *state, json_t *keys, const char *name,
                     const char *if_found)
{
    const char *rest, *root = nginx_split_root(nginx, name, &rest);
    if (!root)
        return;
    json_t *next = PACK("s", ""), *own = import_keep(nginx->import, json_deep_copy(keys));
    json_t *files = if_found ? nginx_files(nginx, "/") : import_map(own, "files");
    json_object_del(files, "strip-prefix");
    json_object_update(files,
                       PACK("{ss s[s] ss*}", "root", root, "try", rest, "if-found", if_found));
    json_object_update(own, PACK("{sO s{sO}}", "files", files, "reroute", "route", next));
    nginx_finish(nginx, state, own);
    nginx_place_label(nginx, next);
}

static struct state assume_match(struct nginx *nginx, const struct state *state, const char *text,
                                 const char *regex)
{
    text = nginx_expand_early(nginx, state, state->scope, text);
    return nginx_assume(nginx, state, PACK("{ss* ss}", "variable", text, "regex", regex));
}

// Weir takes a directory's name below the root for its URL. Where the two differ, as in the alias
// of an expression, the routes must name the URLs of the index files and of the redirect.
static void map_directories(struct nginx *nginx, const struct state *state, json_t *keys,
                            const char *name, const char *uri)
{
    json_t *files = import_map(keys, "files"), *indexes = json_object_get(files, "index");
    struct state directory = assume_match(nginx, state, "$uri", "/$");
    indexes = indexes ? indexes : PACK("[s]", "index.html");
    for (size_t i = 0; i < json_array_size(indexes); i++) {
        const char *index = json_string_value(json_array_get(indexes, i));
        if (*index != '/')
            try_file(nginx, &directory, keys, FORMAT("%s%s", name, index),
                     FORMAT("%s%s", uri, index));
    }
    const char *url = nginx_absolute_url(nginx, state, uri);
    const char *query = nginx_expand(nginx, state, state->scope, "$is_args$args");
    if (nginx_find(state->scope, "alias")) { // it may supply a final slash that the URL lacks
        directory = assume_match(nginx, state, "$uri", "[^/]$");
        directory = assume_match(nginx, &directory, "$request_filename", "/$");
        directory = assume_match(nginx, &directory, "$request_method", "^(GET|HEAD|POST)$");
        json_t *own =
            PACK("{s{si ss}}", "respond", "status", 301, "location", FORMAT("%s/?{query}", url));
        json_object_update(own, import_keep(nginx->import, json_deep_copy(keys)));
        json_object_del(own, "files");
        nginx_finish(nginx, &directory, own);
    }
    // The dot keeps a path with two slashes from naming a host.
    json_array_append(import_list(keys, "response-headers"),
                      PACK("{ss ss s[i]}", "name", "Location", "value",
                           FORMAT("%s%s/%s", url == uri ? "/." : "", url, query ? query : ""),
                           "statuses", 301));
}

// The configuration does not say whether an alias is a file or a directory, so both must work.
static void allow_file_or_directory(struct nginx *nginx, const struct state *state, json_t *keys)
{
    const struct directive *try = nginx_own(state->scope, "try_files");
    const struct directive *alias = nginx_own(state->location, "alias");
    const char *base = nginx_expand(nginx, state, state->scope, "$document_root"), *path = "",
               *rest;
    const char *name = nginx_expand(nginx, state, state->scope, "$request_filename");
    const char *uri = nginx_expand(nginx, state, state->scope, "$uri");
    enum path_kind kind = alias ? nginx_location_path(nginx, state->location, &path) : PATH_ANY;
    if (!base || !name || !uri || !nginx_split_root(nginx, name, &rest) ||
        (try && kind == PATH_REGEX))
        return;
    if (kind == PATH_PREFIX && !ends(path, "/") && !ends(base, "/") &&
        (!try || nginx_option(try, "$uri"))) {
        struct state exact = *state;
        nginx_match_regex(nginx, &exact, FORMAT("^%s$", import_regex_quote(nginx->import, path)));
        try_file(nginx, &exact, keys, base, NULL);
    }
    json_t *files = import_map(keys, "files");
    const char *root = get_text(files, "root");
    if ((try && !nginx_option(try, "$uri/")) || json_object_get(files, "strip-prefix") ||
        is(name, uri) || is(name, FORMAT("%s%s", root, uri)) ||
        is(name, FORMAT("%s/%s", root, uri)))
        return;
    if (kind != PATH_EXACT || ends(path, "/") || ends(name, "/"))
        map_directories(nginx, state, keys, name, uri);
    else if (!try)
        json_array_remove(import_list(files, "try"), 1);
}

static bool serve_files(struct nginx *nginx, const struct state *state, json_t *keys)
{
    static const char *const plain[] = {"$uri", "$uri/"};
    const struct directive *try = nginx_own(state->scope, "try_files");
    bool has_root = nginx_find(state->scope, "root") || nginx_find(state->scope, "alias");
    if (has_root && !(try && try->count == 2 && is(try->args[0], "/dev/null"))) {
        json_t *files = try ? find_files(nginx, state, try, try->args, try->count - 1)
                            : find_files(nginx, state, state->scope, plain, 2);
        if (!files)
            return false;
        add_index(nginx, state, files);
        if (nginx_is_on(state->scope, "autoindex", false))
            json_object_set(files, "list-directories", json_true());
        if (nginx_is_on(state->scope, "brotli_static", false))
            import_add(files, "precompressed", "br");
        if (nginx_is_on(state->scope, "gzip_static", false))
            import_add(files, "precompressed", "gzip");
        json_object_set(keys, "files", files);
        nginx_file_types(nginx, state, keys);
        if (!nginx_is_on(state->scope, "etag", true))
            import_set(import_add_map(keys, "response-headers"), "name", "ETag");
        allow_file_or_directory(nginx, state, keys);
    } else if (!try) {
        import_set_number(import_map(keys, "respond"), "status", 404);
    }
    if (try && !add_fallback(nginx, state, try, keys))
        return false;
    nginx_finish(nginx, state, keys);
    return true;
}

// `keys` are those of nginx_proxy().
static void add_backend_routes(struct nginx *nginx, const struct state *state,
                               const struct pass *pass, json_t *keys, json_t *access)
{
    json_object_update(keys, access);
    json_t *bypasses = PACK("{}"), *cache = nginx_cache(nginx, state, pass, bypasses);
    JSON_FOR_EACH_FIELD (variable, condition, cache ? bypasses : NULL) {
        struct state bypassed = nginx_assume(nginx, state, condition);
        nginx_finish(nginx, &bypassed, import_keep(nginx->import, json_deep_copy(keys)));
    }
    if (cache)
        json_object_set(keys, "cache", cache);
    nginx_finish(nginx, state, keys);
}

static bool add_routes_of_found_path(struct nginx *nginx, struct state state, const char *uri,
                                     json_t *access)
{
    struct pass pass;
    json_t *keys = PACK("{}");
    nginx_change_uri(nginx, &state, uri);
    if (!nginx_read_pass(nginx, &state, &pass) || !nginx_proxy(nginx, &state, &pass, keys))
        return false;
    add_backend_routes(nginx, &state, &pass, keys, access);
    return true;
}

// With a backend, `try_files` only selects the path that the backend gets. The request stays in
// its location, so each path gets routes of its own there.
static bool try_before_backend(struct nginx *nginx, const struct state *state,
                               const struct pass *pass, json_t *unchanged, json_t *access)
{
    const struct directive *try = nginx_own(state->scope, "try_files");
    bool keeps_target = is(pass->module, "proxy") && json_object_get(unchanged, "preserve-target");
    bool replaces_prefix = nginx_replaces_prefix(state, pass);
    json_t *labels = PACK("{}");
    for (size_t i = 0; i + 1 < try->count; i++) {
        json_t *files = find_files(nginx, state, try, &try->args[i], 1), *next = PACK("s", "");
        if (!files)
            return false;
        const char *uri = try->args[i];
        bool is_same = import_is_among(uri, "(?i)$uri|$uri/|$fastcgi_script_name");
        if (keeps_target && !is_same)
            REPORT(try, UNSUPPORTED,
                   "nginx sends `%s` only after an internal redirect, and Weir never does", uri);
        else if (replaces_prefix && !is_same)
            REPORT(try, UNSUPPORTED, "Weir cannot replace the prefix of `%s`; use `rewrite`", uri);
        uri = is_same || keeps_target || replaces_prefix
                  ? "$uri"
                  : import_copy(nginx->import, uri, strlen(uri) - (ends(uri, "/") && uri[1]));
        if (!json_object_get(labels, uri))
            json_object_set(labels, uri, PACK("s", ""));
        json_object_set(import_map(files, "if-found"), "route", json_object_get(labels, uri));
        json_t *keys = PACK("{sO}", "files", files);
        json_object_update(keys, access);
        if (i + 2 < try->count)
            json_object_set(import_map(keys, "reroute"), "route", next);
        else if (!add_fallback(nginx, state, try, keys))
            return false;
        nginx_finish(nginx, state, keys);
        nginx_place_label(nginx, next);
    }
    JSON_FOR_EACH_FIELD (uri, label, labels) {
        nginx_place_label(nginx, label);
        if (is(uri, "$uri"))
            add_backend_routes(nginx, state, pass, unchanged, access);
        else if (!add_routes_of_found_path(nginx, *state, uri, access))
            nginx_deny(nginx, state, try);
    }
    return true;
}

static bool serve_backend(struct nginx *nginx, const struct state *state, json_t *access)
{
    struct pass pass;
    json_t *keys = PACK("{}");
    if (!nginx_read_pass(nginx, state, &pass) || strchr(pass.host, '{'))
        return false;
    if (!*pass.host) {
        nginx_respond(nginx, state, 500);
        return true;
    }
    if (!nginx_proxy(nginx, state, &pass, keys))
        return false;
    bool checks_script =
        json_object_get(json_object_get(keys, "cgi"), "root") && nginx_tests_script(state);
    if (nginx_own(state->scope, "try_files") && !checks_script)
        return try_before_backend(nginx, state, &pass, keys, access);
    add_backend_routes(nginx, state, &pass, keys, access);
    return true;
}

// Returns the first variable of a template, or NULL.
static const char *first_variable(struct nginx *nginx, const char *text)
{
    const char *start = text ? strchr(text, '{') : NULL, *end = start ? strchr(start, '}') : NULL;
    return end ? import_copy(nginx->import, start, (size_t)(end - start) + 1) : NULL;
}

// Weir needs a fixed backend, root and bandwidth. Returns a variable in one of them and
// its possible values, or NULL. `*is_complete` is false if it can have others.
static const char *find_choice(struct nginx *nginx, const struct state *state, json_t *values,
                               bool *is_complete)
{
    struct pass pass = {.host = NULL};
    const char *root = NULL;
    if (!nginx_read_pass(nginx, state, &pass) || is(pass.module, "fastcgi"))
        root = nginx_expand(nginx, state, state->scope, "$document_root");
    const char *const texts[] = {pass.host, root, nginx_limit_rate(nginx, state)};
    for (size_t i = 0; i < COUNT_OF(texts); i++) {
        const char *variable = first_variable(nginx, texts[i]);
        *is_complete = variable && nginx_map_values(nginx, variable, values);
        if (*is_complete)
            return variable;
        json_object_clear(values);
    }
    // A name that the request completes may be that of an upstream.
    const char *variable = first_variable(nginx, pass.host);
    JSON_FOR_EACH_FIELD (name, unused,
                         variable ? json_object_get(nginx->defined, "upstream") : NULL) {
        size_t length = strcspn(pass.host, "{");
        if (length > 0 && strncmp(name, pass.host, length) == 0 && name[length])
            import_set(values, name + length, "");
    }
    if (!variable || (json_object_size(values) == 0 && !nginx_find(state->scope, "internal")) ||
        *pass.host == '{')
        return NULL;
    REPORT(pass.directive, TRANSLATED, "a name that is not that of an upstream gets 502");
    return variable;
}

// Writes separate routes for each value of a variable. Returns false if there is no need.
static bool serve_choices(struct nginx *nginx, struct state state, json_t *keys)
{
    json_t *values = PACK("{}");
    bool is_complete;
    state.captures = NULL;
    const char *variable = find_choice(nginx, &state, values, &is_complete);
    if (!variable || json_object_get(state.choices, variable) ||
        json_object_size(state.choices) == CHOICES_MAX)
        return false;
    size_t left = json_object_size(values);
    JSON_FOR_EACH_FIELD (value, unused, values) {
        struct state chosen = state;
        if (--left > 0 || !is_complete)
            chosen =
                nginx_assume(nginx, &state, PACK("{ss ss}", "variable", variable, "value", value));
        chosen.choices = PACK("{ss}", variable, value);
        json_object_update(chosen.choices, state.choices);
        nginx_serve(nginx, &chosen, keys);
    }
    if (!is_complete)
        nginx_respond(nginx, &state, 502);
    return true;
}

// nginx redirects to an index file, and `try_files` may then miss that file or prefer another. Weir
// redirects only to another route, so the paths of files get a route of their own.
static void split_off_files(struct nginx *nginx, const struct state *state, json_t *keys)
{
    const struct directive *try = nginx_own(state->scope, "try_files");
    bool tries_directory = false, may_prefer_other = false;
    for (size_t i = 0; try && i + 1 < try->count; i++) {
        if (is(try->args[i], "$uri") && !may_prefer_other)
            return;
        may_prefer_other |= strchr(try->args[i], '$') && !is(try->args[i], "$uri/");
        tries_directory |= ends(try->args[i], "/");
    }
    if (!tries_directory || state->kind == PATH_EXACT)
        return;
    struct state files =
        nginx_assume(nginx, state, PACK("{ss ss}", "variable", "{path}", "regex", "[^/]$"));
    serve_files(nginx, &files, import_keep(nginx->import, json_copy(keys)));
}

void nginx_serve(struct nginx *nginx, const struct state *state, json_t *keys)
{
    if (!nginx_step(nginx, state->scope) || serve_choices(nginx, *state, keys))
        return;
    const struct directive *pass = nginx_pass_directive(state);
    if (!pass)
        split_off_files(nginx, state, keys);
    if (pass ? !serve_backend(nginx, state, keys)
             : !serve_files(nginx, state, import_keep(nginx->import, json_copy(keys))))
        nginx_deny(nginx, state, pass ? pass : state->scope);
}
