// The script and the variables of FastCGI and uWSGI.
#include "controlplane/import/nginx/nginx_priv.h"

#define EXTENSIONS_MAX 15 // and `*`

// These read the file's own expressions. An extension is like `\.php[57]?` or `\.(?:pl|cgi)`.
#define EXTENSION "\\\\?\\.((?:(?:\\w|\\[\\w+\\]|\\((?:\\?:)?[\\w|?]+\\))\\?{0,1})++)"
#define NO_WORDS  "(?:\\?P?<\\w+>|\\W)*+$"
#define SPLIT     "^\\^?\\((?:[^()|]|\\(\\?[U:][^()]*\\))*?" EXTENSION "\\)\\(" NO_WORDS
// Before a slash that must follow, it may be that of a directory.
#define MENTION EXTENSION "(?!\\)*\\\\?/)(?:\\$\\||" NO_WORDS ")"
#define DOTTED  "(?<!/|/\\\\)(\\.\\d*[A-Za-z]\\w*)\\)*\\\\?/"
// Every match has the extension at the end of a segment.
#define ENDING                                                                                  \
    "^(?!\\(\\?i)(?:[^()|]|(\\((?:[^()]|(?1))*+\\))|\\()*?" EXTENSION "\\)*(?:\\$|\\((?:\\?:)?" \
    "(?:\\\\?/\\|\\$|\\$\\|\\\\?/)\\))$"

// Returns true if Weir sends this variable with this value by itself.
static bool is_standard(struct nginx *nginx, const struct directive *param, bool has_root)
{
    const char *name = param->args[0], *value = param->args[1];
    if (is(name, "DOCUMENT_ROOT"))
        return has_root && import_is_among(value, "(?i)$document_root|$realpath_root");
    if (nginx_trusts_headers(nginx) && import_is_among(name, "(?i)HTTPS|REQUEST_SCHEME"))
        return false;
    if (*value == '$' && strcasecmp(value + 1, name) == 0)
        return import_is_among(name, "(?i)QUERY_STRING|REQUEST_METHOD|CONTENT_TYPE|CONTENT_LENGTH|"
                                     "REQUEST_URI|DOCUMENT_URI|SERVER_PROTOCOL|HTTPS|"
                                     "REMOTE_ADDR|REMOTE_PORT|REMOTE_USER|SERVER_ADDR|SERVER_PORT");
    if (is(name, "PATH_INFO") && is(param->name, "uwsgi_param") && is(value, "$document_uri"))
        return true;
    return import_is_among(name, "(?i)SERVER_SOFTWARE|GATEWAY_INTERFACE|CONTENT_LENGTH") ||
           import_is_among(FORMAT("%s=%s", name, value),
                           "(?i)REQUEST_SCHEME=$scheme|REDIRECT_STATUS=200|HTTP_PROXY=");
}

bool nginx_tests_script(const struct state *state)
{
    const struct directive *try = nginx_own(state->scope, "try_files");
    return try && is(try->args[1], "=404") &&
           import_is_among(try->args[0], "(?i)$uri|$fastcgi_script_name");
}

// Adds each text that `done` and a match of the EXTENSION `rest` make up to `found`.
static void list_extensions(struct nginx *nginx, const char *done, const char *rest, json_t *found)
{
    if (json_object_size(found) > EXTENSIONS_MAX || !nginx_step(nginx, nginx->top))
        return;
    if (!*rest || strlen(done) + strlen(rest) > 255) { // validation refuses a long one
        import_set(found, FORMAT("%s%s", done, rest), "");
        return;
    }
    const char *end = rest + 1 + (strchr("([", *rest) ? strcspn(rest, ")]") : 0);
    const char *next = end + (*end == '?');
    if (next != end)
        list_extensions(nginx, done, next, found);
    if (end == rest + 1)
        list_extensions(nginx, FORMAT("%s%c", done, *rest), next, found);
    for (const char *at = rest + (starts(rest, "(?:") ? 3 : 1); at < end - (*rest == '[');) {
        int length = *rest == '[' ? 1 : (int)strcspn(at, "|)");
        list_extensions(nginx, done, FORMAT("%.*s%s", length, at, next), found);
        at += length + (*rest == '(');
    }
}

// The script ends where `fastcgi_split_path_info` says, or at the extension that the location asks
// for. Any other path is a script as a whole, as is each after `try_files $uri`.
static bool set_extensions(struct nginx *nginx, const struct state *state, bool is_local,
                           json_t *cgi)
{
    const struct directive *split = nginx_find(state->scope, "fastcgi_split_path_info");
    const char *path, *extension;
    enum path_kind kind = nginx_location_path(nginx, state->location, &path);
    if (kind != PATH_REGEX)
        path =
            FORMAT("%s%s", import_regex_quote(nginx->import, path), kind == PATH_EXACT ? "$" : "");
    json_t *found = PACK("{}"), *unused;
    bool is_whole = nginx_tests_script(state) &&
                    (!split || is(nginx_value(state->scope, "try_files", ""), "$uri"));
    if (split && !is_whole) {
        if (!(extension = import_match(nginx->import, SPLIT, split->args[0]))) {
            REPORT(split, DENIED,
                   "Weir ends a script only at an extension, as in `^(.+?\\.php)(/.*)$`");
            return false;
        }
        list_extensions(nginx, ".", extension, found);
    }
    // At the end of the path, an extension divides nothing. `.php` is Weir's default.
    extension = is_whole ? NULL : import_match(nginx->import, MENTION, path);
    bool divides = extension && (is(extension, "php") || !ends(path, FORMAT("%s$", extension)));
    if (divides)
        list_extensions(nginx, ".", extension, found);
    if (!divides || state->is_rewritten || get_text(cgi, "script") ||
        !import_match(nginx->import, ENDING, path))
        import_set(found, "*", "");
    // nginx has no default index. Without `*`, the location matches no directory.
    const char *index =
        nginx_value(state->scope, "fastcgi_index", get_text(found, "*") ? "" : "index.php");
    import_set(cgi, "index", is(index, "index.php") ? NULL : basename(index));
    // Unless nginx looks for the script, it may exist only where the server runs, or be no file.
    if (!nginx_tests_script(state) && (!is_local || (!split && !extension))) {
        json_object_set(cgi, "check-script", json_false());
        // Weir then runs nothing below a directory that looks like a file.
        const char *dotted = import_match(nginx->import, DOTTED,
                                          get_text(cgi, "script") ? get_text(cgi, "script") : path);
        if (dotted && !get_text(found, dotted))
            REPORT(state->location, UNSUPPORTED,
                   "`%s` may end a script or a directory; add `fastcgi_split_path_info` or "
                   "`try_files $uri =404`",
                   dotted);
    }
    json_object_foreach(found, extension, unused) import_add(cgi, "extensions", extension);
    if (json_equal(json_object_get(cgi, "extensions"), PACK("[s]", ".php")))
        json_object_del(cgi, "extensions");
    return true;
}

static bool set_script(struct nginx *nginx, const struct state *state, const struct pass *pass,
                       const struct directive *param, json_t *cgi)
{
    struct state whole = *state;
    whole.keeps_path_info = true;
    const char *name = nginx_expand(nginx, &whole, param, param->args[1]), *script;
    const char *base = nginx_expand(nginx, state, param, "$document_root");
    const char *root = name && base ? nginx_split_root(nginx, name, &script) : NULL;
    if (!root)
        return false;
    bool is_below_base =
        *base == '/' && starts(name, base) && !strchr(base, '{') && !is(name, base);
    if (is_below_base && !starts(script, "{path}")) {
        root = base;
        script = FORMAT("%s%s", name[strlen(base)] == '/' ? "" : "/", name + strlen(base));
    }
    // Without `script`, Weir appends the whole rewritten path to the root.
    const char *uri = state->is_rewritten ? nginx_expand(nginx, state, param, "$uri") : NULL;
    if (uri && is(script, "{path}") && ends(name, uri) && !is(name, uri))
        root = import_copy(nginx->import, name, strlen(name) - strlen(uri));
    import_set(cgi, "root", root);
    if (strstr(param->args[1], "realpath_root"))
        json_object_set(cgi, "resolve-root", json_true());
    import_set(cgi, "script", is(script, "{path}") ? NULL : script);
    if (!strchr(script, '{'))
        return true;
    return set_extensions(nginx, state, is_below_base && starts(pass->host, "unix:"), cgi);
}

bool nginx_cgi(struct nginx *nginx, const struct state *state, const struct pass *pass,
               json_t *keys)
{
    json_t *cgi = import_map(keys, "cgi"), *params = PACK("{}"), *entry;
    const struct directive *script = NULL;
    const char *name;
    struct directive *all = nginx_find(state->scope, SETTING(pass, "param"));
    FOR_EACH (param, is(pass->module, "fastcgi") ? all : NULL)
        script = is(param->args[0], "SCRIPT_FILENAME") ? param : script;
    if (script && !set_script(nginx, state, pass, script, cgi))
        return false;
    bool has_root =
        script && is(get_text(cgi, "root"), nginx_expand(nginx, state, script, "$document_root"));
    // Unless the request's path names the script, Weir's own division of it is not nginx's.
    bool divides =
        script && import_match(nginx->import, "\\$\\{?(fastcgi_script_name|request_filename)\\}?$",
                               script->args[1]);
    FOR_EACH (param, all) {
        name = param->args[0];
        json_object_del(params, name); // the last one counts
        if (strstr(param->args[1], "realpath_root") &&
            (!json_object_get(cgi, "resolve-root") ||
             !import_is_among(name, "(?i)SCRIPT_FILENAME|DOCUMENT_ROOT")))
            REPORT(param, TRANSLATED, "only SCRIPT_FILENAME can make Weir resolve links");
        if ((script && is(name, "SCRIPT_FILENAME")) || is_standard(nginx, param, has_root))
            continue;
        const char *value = nginx_expand(nginx, state, param, param->args[1]);
        const char *own = is(name, "PATH_INFO") ? "$fastcgi_path_info" : "$fastcgi_script_name";
        if (divides && import_is_among(name, "PATH_INFO|SCRIPT_NAME") && value &&
            is(nginx_expand(nginx, state, param, own), value))
            continue;
        json_object_set(params, name,
                        PACK("{ss ss*}", "name", name, "value", is(value, "") ? NULL : value));
    }
    if (!divides && is(pass->module, "fastcgi") && json_object_get(params, "SCRIPT_NAME"))
        import_set(import_map(params, "PATH_INFO"), "name", "PATH_INFO");
    if (!script && is(pass->module, "fastcgi"))
        import_set(cgi, "script", "/");
    json_object_foreach(params, name, entry) json_array_append(import_list(cgi, "params"), entry);
    return true;
}
