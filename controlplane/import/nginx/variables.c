// Turns texts with nginx's variables into Weir's templates. Weir has no assignments, so a variable
// is replaced by its value, or by a map if the value depends on a condition.
#include <ctype.h>
#include <strings.h>

#include "controlplane/import/nginx/nginx_priv.h"

#define TEMPLATE_LENGTH_MAX 8192
#define EXPANSION_DEPTH_MAX 64

static const struct {
    const char *names, *template;
} builtins[] = {
    {"uri", "{path}"},
    {"args", "{query}"},
    {"request_uri", "{original_target}"},
    {"request", "{method} {original_target} {protocol}"},
    {"host", "{host}"},
    {"server_port", "{port}"},
    {"request_method", "{method}"},
    {"server_protocol", "{protocol}"},
    {"remote_addr|binary_remote_addr|proxy_protocol_addr", "{client}"},
    {"remote_port|proxy_protocol_port", "{client_port}"},
    {"remote_user", "{user}"},
    {"proxy_add_x_forwarded_for", "{forwarded_for}"},
    {"request_id", "{request_id}"},
    {"content_type", "{header:Content-Type}"},
    {"content_length", "{header:Content-Length}"},
    {"ssl_server_name|ssl_preread_server_name", "{sni}"},
    {"ssl_client_s_dn", "{client_subject}"},
    {"ssl_early_data", ""}, // Weir accepts none
    {"upstream_addr", "{server}"},
    {"upstream_cache_status", "{cache_status}"},
};

// Variables whose value depends on whether another one is empty.
static const struct {
    const char *name, *from, *if_empty, *otherwise;
} switches[] = {
    {"is_args", "{query}", "", "?"},
    {"scheme", "{tls_version}", "http", "https"},
    {"https", "{tls_version}", "", "on"},
    {"ssl_protocol", "{tls_version}", "", "TLSv{tls_version}"},
    {"ssl_client_verify", "{client_subject}", "NONE", "SUCCESS"},
};

void nginx_bind(struct nginx *nginx, struct state *state, struct binding binding)
{
    binding.next = state->bindings;
    state->bindings =
        memcpy(import_allocate(nginx->import, sizeof(binding)), &binding, sizeof(binding));
}

const char *nginx_replace(struct nginx *nginx, const char *text, const char *from, const char *to)
{
    size_t done = 0;
    for (const char *at; !nginx->import->failed && (at = strstr(text + done, from));) {
        done = (size_t)(at - text) + strlen(to);
        text = FORMAT("%.*s%s%s", (int)(at - text), text, to, at + strlen(from));
    }
    return text;
}

const char *nginx_header_name(struct nginx *nginx, const char *variable)
{
    char *name = FORMAT("%s", variable);
    for (char *at = name; *at; at++) {
        if (*at == '_')
            *at = '-';
        else if (at == name || at[-1] == '-')
            *at = (char)toupper((uint8_t)*at);
    }
    return name;
}

const char *nginx_variable_name(struct nginx *nginx, const char **text)
{
    bool has_braces = (*text)[1] == '{';
    const char *name = *text + 1 + has_braces;
    size_t length = 0;
    while (isalnum((uint8_t)name[length]) || name[length] == '_')
        length++;
    if (isdigit((uint8_t)*name) && !has_braces)
        length = 1;
    *text = name + length + (has_braces && name[length] == '}');
    return import_copy(nginx->import, name, length);
}

// Returns the entry of `when` for an `if`, or NULL. Binds the captures of its expression.
json_t *nginx_condition(struct nginx *nginx, struct state *state, const struct directive *test)
{
    const char *relation = test->args[1] + (test->args[1][0] == '!');
    if (test->count == 2) // a file test
        return NULL;
    const char *variable = nginx_expand_early(nginx, state, test, test->args[0]);
    const char *value = test->args[2];
    if (*relation == '=')
        value = nginx_expand_early(nginx, state, test, value);
    if (!variable || !value || strstr(variable, "{user}"))
        return NULL;
    json_t *condition = PACK("{ss}", "variable", variable);
    if (*relation == '~') {
        value = FORMAT("%s%s", relation[1] ? "(?i)" : "", value);
        import_set(condition, "variable", nginx_subject(nginx, variable));
        import_set(condition, "regex", *value ? value : "^");
        if (relation == test->args[1])
            nginx_bind(nginx, state, (struct binding){.text = test->args[0], .regex = value});
    } else if (strchr(value, '{')) {
        import_set(condition, "variable", FORMAT("%s = %s", variable, value));
        import_set(condition, "regex", "^(.*) = \\1$");
    } else if (*relation) {
        import_set(condition, "value", value);
    }
    if (relation != test->args[1])
        json_object_set(condition, "negate", json_true());
    return condition;
}

static const char *lookup(struct nginx *nginx, const struct state *state,
                          const struct directive *at, const char *name);

// `before` has the bindings that precede the assignment.
static const char *conditional_value(struct nginx *nginx, struct state before,
                                     const struct directive *at, const struct binding *binding)
{
    before.captures = NULL;
    const char *old = lookup(nginx, &before, at, binding->name);
    const json_t *test = nginx_condition(nginx, &before, binding->condition);
    const char *value = nginx_expand(nginx, &before, at, binding->text);
    if (!test && binding->condition->count == 2)
        REPORT(binding->condition, UNSUPPORTED,
               "a file test can set a variable only in a location; move these rules there");
    if (!test || !value || !old)
        return NULL;
    if (nginx_constant_result(test) >= 0)
        return nginx_constant_result(test) ? value : old;
    const char *equals = get_text(test, "value"), *regex = get_text(test, "regex");
    bool negate = json_object_get(test, "negate") || (!equals && !regex);
    if (!equals && !regex)
        regex = "^0?$";
    return nginx_add_map(nginx, binding->name,
                         PACK("{ss ss s[{ss* ss* ss}]}", "from", get_text(test, "variable"),
                              "default", negate ? value : old, "entries", "equals", equals, "regex",
                              regex, "value", negate ? old : value));
}

static int count_groups(const char *regex)
{
    int count = 0;
    for (const char *at = regex; *at; at += *at == '\\' && at[1] ? 2 : 1)
        count += *at == '(' && (at[1] != '?' || at[2] == 'P' || at[2] == '\'' ||
                                (at[2] == '<' && !strchr("=!", at[3])));
    return count;
}

static const char *capture(struct nginx *nginx, const struct state *before,
                           const struct directive *at, const struct binding *binding,
                           const char *name)
{
    bool is_number = isdigit((uint8_t)*name);
    if (is_number && *name - '0' > count_groups(binding->regex))
        return "";
    const char *value = FORMAT("{%s%s}", is_number ? "" : "capture:", name);
    if (binding == before->captures)
        return value;
    const char *from = nginx_expand_early(nginx, before, at, binding->text);
    if (!from)
        return NULL;
    return nginx_add_map(
        nginx, is_number ? "capture" : name,
        PACK("{ss s[{ss ss}]}", "from", from, "entries", "regex", binding->regex, "value", value));
}

// Returns the `root` or `alias` that applies, or NULL.
static const struct directive *find_root(const struct directive *scope)
{
    const struct directive *root = NULL;
    for (; scope && !root; scope = scope->parent)
        root = nginx_own(scope, nginx_own(scope, "alias") ? "alias" : "root");
    return root;
}

static const char *document_root(struct nginx *nginx, const struct state *state)
{
    const struct directive *root = find_root(state->scope);
    const char *path = root ? nginx_expand(nginx, state, root, root->args[0]) : "html";
    if (!path)
        return NULL;
    if (!strchr("/{", *path))
        path = FORMAT("/usr/share/nginx/%s", path);
    bool has_slash = root && is(root->name, "root") && ends(path, "/");
    return import_copy(nginx->import, path, strlen(path) - has_slash);
}

// An alias replaces the prefix of its location, or the whole path in any other location.
static const char *request_filename(struct nginx *nginx, struct state state,
                                    const struct directive *at)
{
    const struct directive *root = find_root(state.scope);
    if (!root || is(root->name, "root"))
        return nginx_expand(nginx, &state, at, "$document_root$uri");
    if (state.has_left_location) {
        REPORT(root, DENIED, "after `rewrite ... break`, nginx responds with 500 here; use `root`");
        return NULL;
    }
    const char *prefix, *alias = document_root(nginx, &state);
    if (!alias || nginx_location_path(nginx, root->parent, &prefix) != PATH_PREFIX)
        return alias;
    if (ends(prefix, "/") && !ends(alias, "/") && !ends(alias, "}")) {
        REPORT(root, DENIED, "nginx finds no file in this directory; end its name with `/`");
        return NULL;
    }
    const char *regex = FORMAT("^%s(.*)", import_regex_quote(nginx->import, prefix));
    nginx_bind(nginx, &state, (struct binding){.text = "$uri", .regex = regex});
    if (state.kind == PATH_PREFIX && state.location == root->parent && !state.is_rewritten)
        state.captures = state.bindings;
    const char *rest = is(prefix, "/") ? "{path}" : lookup(nginx, &state, at, "1");
    return rest ? FORMAT("%s%s", alias, rest) : NULL;
}

// Returns a map that gives the first group of an expression, or else `otherwise`.
static const char *extract(struct nginx *nginx, const char *name, const char *from,
                           const char *regex, const char *otherwise)
{
    if (!from || !otherwise)
        return NULL;
    return nginx_add_map(nginx, name,
                         PACK("{ss ss s[{ss ss}]}", "from", from, "default", otherwise, "entries",
                              "regex", regex, "value", "{1}"));
}

// nginx ignores the case of these names and does not decode them, which a test must not miss.
static const char *lookup_field(struct nginx *nginx, const struct state *state,
                                const struct directive *at, const char *name)
{
    const char *rest = strchr(name, '_') + 1;
    bool is_exact = state->is_subject && !ends(at->name, "_zone");
    if (starts(name, "arg_")) {
        const char *query = nginx_expand_early(nginx, state, at, "$args");
        if (is(query, "{query}") && !is_exact)
            return FORMAT("{query:%s}", rest);
        return is(query, "")
                   ? ""
                   : extract(nginx, name, query, FORMAT("(?i)(?:^|&)%s=([^&]*)", rest), "");
    }
    if (starts(name, "cookie_"))
        return is_exact ? extract(nginx, name, "{header:Cookie}",
                                  FORMAT("(?i)(?:^|[;,] *)%s *= *([^;]*)", rest), "")
                        : FORMAT("{cookie:%s}", rest);
    if (is(name, "http_host") && !state->is_subject)
        return "{authority}";
    const char *header = FORMAT("{header:%s}", nginx_header_name(nginx, rest));
    if (!strchr(rest, '_') || !nginx_is_on(state->scope, "underscores_in_headers", false))
        return header;
    return extract(nginx, name, header, "(.+)", FORMAT("{header:%s}", rest));
}

// nginx adds the charset of its own responses after it has evaluated this. Its errors and its
// redirects to a directory are HTML. Weir's are not, and differ from files in having no validator.
static const char *sent_header(struct nginx *nginx, const struct state *state, const char *name)
{
    const char *header = FORMAT("{response_header:%s}", nginx_header_name(nginx, name));
    if (!is(name, "content_type") || nginx_pass_directive(state))
        return header;
    const char *from = FORMAT("%s;{response_header:ETag}{response_header:Last-Modified}", header);
    return nginx_add_map(nginx, "media_type",
                         PACK("{ss s[{ss ss}{ss ss}]}", "from", from, "entries", "regex",
                              "^(text/plain; charset=utf-8)?;$", "value", "text/html", "regex",
                              "^([^;]*)", "value", "{1}"));
}

static const char *lookup_builtin(struct nginx *nginx, const struct state *state,
                                  const struct directive *at, const char *name)
{
    if (starts(name, "auth_response_")) // see bind_auth_variables()
        return FORMAT("{claim:%s}", nginx_header_name(nginx, name + 14));
    if (isdigit((uint8_t)*name) || (json_object_get(nginx->assigned, name) && !is(name, "args")))
        return "";
    char *lower = FORMAT("%s", name);
    for (char *letter = lower; *letter && !starts(name, "cookie_") && !starts(name, "arg_");
         letter++)
        *letter = (char)tolower((uint8_t)*letter);
    name = lower;
    if (!import_has_form(nginx->import, FORMAT("$%s", name), "text", NULL, 0)) {
        REPORT(at, UNSUPPORTED, "Weir has no equivalent of $%s", name);
        return NULL;
    }
    if (import_is_among(name, "(?i)remote_addr|binary_remote_addr|proxy_add_x_forwarded_for") &&
        !nginx_knows_client(nginx, state->scope, at))
        return NULL;
    // Weir's own variable believes the X-Forwarded-Proto of a trusted proxy.
    if (is(name, "scheme") && !nginx_trusts_headers(nginx))
        return "{scheme}";
    for (size_t i = 0; i < COUNT_OF(builtins); i++) {
        if (import_is_among(name, FORMAT("(?i)%s", builtins[i].names)))
            return builtins[i].template;
    }
    for (size_t i = 0; i < COUNT_OF(switches); i++) {
        const char *from =
            is(name, "is_args") ? lookup(nginx, state, at, "args") : switches[i].from;
        if (is(name, switches[i].name) && from)
            return nginx_add_map(nginx, name,
                                 PACK("{ss ss s[{ss ss}]}", "from", from, "default",
                                      switches[i].otherwise, "entries", "equals", "", "value",
                                      switches[i].if_empty));
    }
    if (starts(name, "http_") || starts(name, "cookie_") || starts(name, "arg_"))
        return lookup_field(nginx, state, at, name);
    if (starts(name, "sent_http_"))
        return sent_header(nginx, state, name + 10);
    if (import_is_among(name, "(?i)document_root|realpath_root"))
        return document_root(nginx, state);
    if (is(name, "request_filename"))
        return request_filename(nginx, *state, at);
    if (is(name, "invalid_referer"))
        return nginx_referer_map(nginx, state);
    const char *first = nginx_value(state->scope, "server_name", "");
    return is(name, "server_name") ? first + (*first == '.') : NULL;
}

// Returns $fastcgi_path_info or $fastcgi_script_name.
static const char *split_path(struct nginx *nginx, const struct state *state,
                              const struct directive *at, bool is_info)
{
    const struct binding split = {
        .text = "$uri", .regex = nginx_value(state->scope, "fastcgi_split_path_info", NULL)};
    if (is_info)
        return split.regex ? capture(nginx, state, at, &split, "2") : "";
    const char *index = nginx_value(state->scope, "fastcgi_index", NULL);
    const char *name = nginx_expand_early(nginx, state, at, "$uri");
    name = split.regex ? extract(nginx, "script_name", name, split.regex, name) : name;
    if (!name || !index || !is(at->name, "fastcgi_param"))
        return name;
    return nginx_add_map(nginx, "script_name",
                         PACK("{ss ss s[{ss ss+}]}", "from", name, "default", name, "entries",
                              "regex", "/$", "value", name, index));
}

// In nginx a variable keeps its value across an internal redirect. Returns true, and reports it, if
// a location reads one that it has not set, and that another location may have set.
static bool is_carried(struct nginx *nginx, const struct state *state, const struct directive *at,
                       const char *name)
{
    const json_t *setters = json_object_get(nginx->carried, name);
    if (!setters || is(name, "args") || state->location == nginx->server->block)
        return false;
    bool is_own = json_object_get(setters, FORMAT("%p", (void *)state->location));
    if (json_object_size(setters) == (is_own ? 1 : 0))
        return false;
    REPORT(at, UNSUPPORTED, "$%s may come from another location; set it in this one too", name);
    return true;
}

static const char *lookup_bound(struct nginx *nginx, const struct state *state,
                                const struct directive *at, const char *name)
{
    if ((is(name, "fastcgi_script_name") && !state->keeps_path_info) ||
        (is(name, "fastcgi_path_info") && is(at->name, "fastcgi_param")))
        return split_path(nginx, state, at, ends(name, "info"));
    if (import_is_among(name, "(?i)document_uri|fastcgi_script_name"))
        name = "uri";
    else if (is(name, "query_string"))
        name = "args";
    struct state before = *state;
    bool is_subrequest = false;
    for (const struct binding *binding = state->bindings; binding; binding = binding->next) {
        before.bindings = binding->next;
        is_subrequest |= binding->starts_subrequest;
        if (binding == nginx->server_bindings && is_carried(nginx, state, at, name))
            return NULL;
        if (binding->name && strcasecmp(binding->name, name) == 0)
            return binding->condition ? conditional_value(nginx, before, at, binding)
                                      : nginx_expand(nginx, &before, at, binding->text);
        if (!binding->name &&
            (isdigit((uint8_t)*name) || strstr(binding->regex, FORMAT("<%s>", name))))
            return capture(nginx, &before, at, binding, name);
    }
    if (is_carried(nginx, state, at, name))
        return NULL;
    struct directive *map = nginx_definition(nginx, "map", FORMAT("$%s", name));
    if (map && is_subrequest && !nginx_subrequest_allows_map(nginx, at, map))
        return NULL;
    return map ? nginx_map(nginx, state, map) : lookup_builtin(nginx, state, at, name);
}

static const char *lookup(struct nginx *nginx, const struct state *state,
                          const struct directive *at, const char *name)
{
    const char *value = NULL;
    if (nginx->depth++ == EXPANSION_DEPTH_MAX || !nginx_step(nginx, at))
        REPORT(at, UNSUPPORTED, "$%s depends on itself, or on too many other variables", name);
    else
        value = lookup_bound(nginx, state, at, name);
    nginx->depth--;
    const char *made = import_match(nginx->import, "^\\{map:([^}]+)", value);
    json_t *map = made ? json_object_get(nginx->maps, made) : NULL;
    if (map && !get_text(map, "#file"))
        import_set_place(map, at->place);
    const char *chosen = value ? get_text(state->choices, value) : NULL;
    return chosen ? chosen : value;
}

// Takes the next literal text. Weir would read a word in braces as a variable.
static const char *take_literal(struct nginx *nginx, const char **text)
{
    const char *start = *text;
    size_t length = 1;
    while (isalnum((uint8_t)start[length]) || (start[length] && strchr("_-.", start[length])))
        length++;
    bool is_word = *start == '{' && isalnum((uint8_t)start[1]) && length <= 33;
    if (start[length] == ':')
        length += strcspn(start + length, "{}\",$");
    is_word &= start[length] == '}';
    length = 1 + (is_word ? length : strcspn(start + 1, "${"));
    *text += length;
    return FORMAT(is_word ? "{%.*s}" : "%.*s", (int)length, start);
}

const char *nginx_expand(struct nginx *nginx, const struct state *state, const struct directive *at,
                         const char *text)
{
    const char *result = "";
    while (*text && !nginx->import->failed) {
        const char *part = *text == '$'
                               ? lookup(nginx, state, at, nginx_variable_name(nginx, &text))
                               : take_literal(nginx, &text);
        nginx->unknown_count += !part;
        if (!part)
            return NULL;
        result = *result ? FORMAT("%s%s", result, part) : part;
        if (strlen(result) > TEMPLATE_LENGTH_MAX) {
            REPORT(at, UNSUPPORTED, "a value may have %d bytes", TEMPLATE_LENGTH_MAX);
            return NULL;
        }
    }
    // In a URL, Weir leaves the `?` before an empty query out.
    if (import_is_among(at->name, "return|rewrite|try_files|proxy_pass|error_page|index"))
        result = nginx_replace(nginx, result, "{map:is_args}", "?");
    return result;
}

const char *nginx_expand_early(struct nginx *nginx, const struct state *state,
                               const struct directive *at, const char *text)
{
    struct state early = *state;
    early.captures = NULL;
    early.is_subject = true;
    return nginx_expand(nginx, &early, at, text);
}
