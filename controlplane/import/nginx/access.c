// The access phase: `allow`, `deny`, `auth_basic`, `auth_request` and `satisfy`. A rule that cannot
// be translated makes its routes deny.
#include "controlplane/import/nginx/nginx_priv.h"

bool nginx_is_denied(const struct directive *scope)
{
    while (scope && !scope->denies)
        scope = scope->parent;
    return scope != NULL;
}

// Returns the addresses whose first matching rule is `action`, as a list of alternatives. Each has
// `from`, unless it matches all, and `except`.
static json_t *match_addresses(struct nginx *nginx, const struct directive *scope,
                               const char *action)
{
    while (scope && !nginx_own(scope, "allow") && !nginx_own(scope, "deny"))
        scope = scope->parent;
    json_t *groups = PACK("[]"), *others = PACK("[]"), *group = NULL;
    for (struct directive *rule = scope ? scope->first : NULL; rule && !nginx->import->failed;
         rule = rule->next) {
        if (!is(rule->name, "allow") && !is(rule->name, "deny"))
            continue;
        rule->is_used = true;
        const char *network = nginx_network(nginx, rule->args[0]);
        if (!network && !is(rule->args[0], "all")) {
            REPORT(rule, ERROR, "`%s` is not an IP network", rule->args[0]);
            break;
        }
        if (!is(rule->name, action)) {
            json_array_append_new(others, json_string(network));
            group = NULL;
        } else if (!group && nginx_step(nginx, rule)) {
            nginx->steps -= (int64_t)json_array_size(others) / 16;
            group = PACK("{so}", "except", json_copy(others));
            json_array_append(groups, group);
        }
        if (!network) {
            json_object_del(group, "from");
            break;
        }
        if (group)
            import_add(group, "from", network);
    }
    return groups;
}

static struct state assume_addresses(struct nginx *nginx, struct state state, const json_t *group)
{
    json_t *from = json_object_get(group, "from"), *except = json_object_get(group, "except");
    if (from)
        state =
            nginx_assume(nginx, &state, PACK("{ss sO}", "variable", "{client}", "networks", from));
    if (json_array_size(except) > 0)
        state = nginx_assume(
            nginx, &state,
            PACK("{ss sO sb}", "variable", "{client}", "networks", except, "negate", true));
    return state;
}

// Writes the deny routes. Returns false if they leave no client.
bool nginx_check_addresses(struct nginx *nginx, const struct state *state)
{
    const json_t *groups = match_addresses(nginx, state->scope, "deny");
    for (size_t i = 0; i < json_array_size(groups); i++) {
        struct state denied = assume_addresses(nginx, *state, json_array_get(groups, i));
        nginx_respond(nginx, &denied, 403);
        if (denied.when == state->when)
            return false;
    }
    return true;
}

static const char *basic_authentication(struct nginx *nginx, const struct state *state)
{
    const struct directive *file = nginx_find(state->scope, "auth_basic_user_file");
    const struct directive *basic = nginx_find(state->scope, "auth_basic");
    const char *realm = basic->args[0];
    if (!file)
        return NULL;
    json_t *entry = PACK("{s{ss} ss}", "basic", "file", import_path(nginx->import, file->args[0]),
                         "realm", realm);
    import_set_place(entry, basic->place);
    return nginx_share(nginx, "authentication", realm, entry);
}

// A header of the authentication server's response becomes a claim, which variables.c knows under
// the invented prefix `auth_response_`.
static void bind_auth_variables(struct nginx *nginx, struct state *state, json_t *forward)
{
    static const char prefix[] = "$upstream_http_";
    FOR_EACH (set, nginx_find(state->scope, "auth_request_set")) {
        const char *value = set->args[1];
        if (is(value, "$upstream_http_set_cookie")) {
            value = ""; // Weir passes these cookies on by itself
        } else if (starts(value, prefix)) {
            const char *header = value + strlen(prefix);
            if (!is(header, "location"))
                import_add(forward, "copy-headers", nginx_header_name(nginx, header));
            value = FORMAT("$auth_response_%s", header);
        }
        nginx_bind(nginx, state,
                   (struct binding){set->args[0] + (set->args[0][0] == '$'), .text = value});
    }
}

static const char *forward_authentication(struct nginx *nginx, struct state *state)
{
    const char *uri = nginx_value(state->scope, "auth_request", ""), *prefix;
    struct directive *location = nginx_subrequest_location(nginx, state, uri);
    if (!location)
        return NULL;
    struct state inner = {location, location, .path = "", .bindings = state->bindings};
    nginx_bind(nginx, &inner, (struct binding){"uri", .text = uri, .starts_subrequest = true});
    nginx_bind(nginx, &inner, (struct binding){"args", .text = ""});
    FOR_EACH (set, nginx_own(location, "set"))
        nginx_bind(nginx, &inner,
                   (struct binding){set->args[0] + (set->args[0][0] == '$'), .text = set->args[1]});
    struct pass pass;
    if (!nginx_read_pass(nginx, &inner, &pass) || !is(pass.module, "proxy") ||
        strchr(pass.url, '{'))
        return NULL;
    nginx_location_path(nginx, location, &prefix);
    bool replaces_all = strchr(pass.directive->args[0], '$') || !starts(uri, prefix);
    if (*pass.uri)
        uri = FORMAT("%s%s", pass.uri, replaces_all ? "" : uri + strlen(prefix));
    const char *backend = nginx_backend(nginx, &inner, &pass);
    json_t *forward = PACK("{ss ss}", "backend", backend, "path", uri);
    size_t unsupported = nginx->unknown_count;
    import_set(forward, "host", nginx_request_headers(nginx, inner, &pass, forward));
    if (nginx->unknown_count > unsupported) // the header might carry a requirement
        return NULL;
    bind_auth_variables(nginx, state, forward);
    json_t *entry = PACK("{sO}", "forward", forward);
    import_set_place(entry, location->place);
    return nginx_share(nginx, "authentication", backend, entry);
}

static bool knows_addresses(struct nginx *nginx, const struct directive *scope, const char *action)
{
    const struct directive *rule = nginx_find(scope, action);
    return !rule || is(rule->args[0], "all") || nginx_knows_client(nginx, scope, rule);
}

void nginx_check_access(struct nginx *nginx, struct state state)
{
    const struct directive *scope = state.scope;
    bool has_basic = nginx_is_on(scope, "auth_basic", false);
    bool has_forward = nginx_is_on(scope, "auth_request", false);
    bool needs_one = is(nginx_value(scope, "satisfy", ""), "any") && (has_basic || has_forward);
    const char *basic = has_basic ? basic_authentication(nginx, &state) : NULL;
    const char *forward = has_forward ? forward_authentication(nginx, &state) : NULL;
    if (nginx_is_denied(scope)) {
        nginx_deny(nginx, &state, NULL);
        return;
    }
    if ((has_basic && !basic) || (has_forward && !forward) || (basic && forward && !needs_one)) {
        nginx_deny(nginx, &state,
                   nginx_find(scope, has_basic && !basic ? "auth_basic" : "auth_request"));
        return;
    }
    json_t *keys = PACK("{}");
    if (!knows_addresses(nginx, scope, "allow") || !knows_addresses(nginx, scope, "deny") ||
        !nginx_rate_limits(nginx, &state, keys)) {
        nginx_deny(nginx, &state, NULL);
        return;
    }
    if (!needs_one && !nginx_check_addresses(nginx, &state))
        return;
    const json_t *allowed = needs_one ? match_addresses(nginx, scope, "allow") : NULL;
    for (size_t i = 0; i < json_array_size(allowed); i++) {
        struct state open = assume_addresses(nginx, state, json_array_get(allowed, i));
        nginx_serve(nginx, &open, keys);
    }
    if (basic)
        import_add(keys, "authentication", basic);
    if (forward)
        import_add(keys, "authentication", forward);
    nginx_serve(nginx, &state, keys);
}
