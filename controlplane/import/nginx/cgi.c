// The script and the variables of FastCGI and uWSGI.
#include <ctype.h>

#include "controlplane/import/nginx/nginx_priv.h"

// `try_files` clears $fastcgi_path_info, so a location saves it in a variable of its own.
static bool is_path_info(const struct directive *param)
{
    FOR_EACH (set, nginx_own(param->parent, "set")) {
        if (ends(param->args[1], set->args[0]))
            return is(set->args[1], "$fastcgi_path_info");
    }
    return ends(param->args[1], "path_info");
}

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
                                     "REMOTE_ADDR|REMOTE_PORT|REMOTE_USER|SERVER_ADDR|SERVER_PORT|"
                                     "PATH_INFO");
    if (starts(name, "PATH_") &&
        (is_path_info(param) || (is(param->name, "uwsgi_param") && is(value, "$document_uri"))))
        return true;
    return import_is_among(name, "(?i)SERVER_SOFTWARE|GATEWAY_INTERFACE|CONTENT_LENGTH") ||
           import_is_among(FORMAT("%s=%s", name, value),
                           "(?i)SCRIPT_NAME=$fastcgi_script_name|REQUEST_SCHEME=$scheme|"
                           "REDIRECT_STATUS=200|HTTP_PROXY=");
}

bool nginx_tests_script(const struct state *state)
{
    const struct directive *try = nginx_own(state->scope, "try_files");
    return try && is(try->args[1], "=404") &&
           import_is_among(try->args[0], "(?i)$uri|$fastcgi_script_name");
}

// nginx runs whatever the location matches, and Weir needs the extensions. They are taken from the
// location's expression, such as `\.(php|phar)$`. After `try_files $uri`, there is no path info.
static void set_extensions(struct nginx *nginx, const struct state *state, json_t *cgi)
{
    static const char *const known[] = {"php", "php5", "php7", "phtml", "phar",
                                        "cgi", "fcgi", "pl",   "py",    "sh"};
    const char *path, *split = nginx_value(state->scope, "fastcgi_split_path_info", "");
    nginx_location_path(nginx, state->location, &path);
    bool is_whole = nginx_tests_script(state) &&
                    (!*split || is(nginx_value(state->scope, "try_files", ""), "$uri"));
    const char *patterns = is_whole ? " " : FORMAT(" %s %s", path, split);
    for (size_t i = 0; i < COUNT_OF(known); i++) {
        const char *at = patterns;
        while ((at = strstr(at + 1, known[i])) &&
               (!strchr(".(|:", at[-1]) || isalnum((uint8_t)at[strlen(known[i])])))
            ;
        if (at)
            import_add(cgi, "extensions", FORMAT(".%s", known[i]));
    }
    if (!json_object_get(cgi, "extensions"))
        import_add(cgi, "extensions", "*");
    else if (json_equal(json_object_get(cgi, "extensions"), PACK("[s]", ".php")))
        json_object_del(cgi, "extensions");
}

static bool set_script(struct nginx *nginx, const struct state *state, const struct pass *pass,
                       const struct directive *param, json_t *cgi)
{
    const char *name = nginx_expand(nginx, state, param, param->args[1]), *script;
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
    import_set(cgi, "root", root);
    if (strstr(param->args[1], "realpath_root"))
        json_object_set(cgi, "resolve-root", json_true());
    import_set(cgi, "script", is(script, "{path}") ? NULL : script);
    if (!strchr(script, '{'))
        return true;
    const char *index = nginx_value(state->scope, "fastcgi_index", "index.php");
    import_set(cgi, "index", is(index, "index.php") ? NULL : basename(index));
    set_extensions(nginx, state, cgi);
    // Unless nginx looks for the script, it may exist only where the server runs.
    if (!nginx_tests_script(state) &&
        (!is_below_base || !starts(pass->host, "unix:") ||
         is(json_string_value(json_array_get(json_object_get(cgi, "extensions"), 0)), "*")))
        json_object_set(cgi, "check-script", json_false());
    return true;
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
        script && is(import_get(cgi, "root"), nginx_expand(nginx, state, script, "$document_root"));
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
        json_object_set(params, name,
                        PACK("{ss ss*}", "name", name, "value", is(value, "") ? NULL : value));
    }
    if (!script && is(pass->module, "fastcgi"))
        import_set(cgi, "script", "/");
    json_object_foreach(params, name, entry) json_array_append(import_list(cgi, "params"), entry);
    return true;
}
