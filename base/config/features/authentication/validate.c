// Checks `authentication`, and its use by routes. Sets the method of each entry.
#include <stdlib.h>
#include <string.h>

#include "base/config/config.h"
#include "base/config/files.h"
#include "base/config/model/guards.h"
#include "base/config/model/listeners.h"
#include "base/config/template/template.h"
#include "base/config/validate/validate_priv.h"

static void check_places(struct reader *reader, char *const *from, uint32_t count,
                         const void *record)
{
    for (uint32_t i = 0; i < count; i++) {
        const char *place = from[i];
        if (place && ((strncmp(place, "header:", 7) != 0 && strncmp(place, "cookie:", 7) != 0 &&
                       strncmp(place, "query:", 6) != 0) ||
                      !validate_is_token(strchr(place, ':') + 1)))
            complain(reader, validate_node_of(reader, &from[i], record),
                     "invalid place of a credential\nwrite `header:NAME`, `cookie:NAME` or "
                     "`query:NAME`");
    }
}

static bool is_local_host(const char *host, size_t size)
{
    return (strncmp(host, "127.", 4) == 0 && strspn(host, "0123456789.:") == size) ||
           strncmp(host, "[::1]", 5) == 0 ||
           (strncmp(host, "localhost", 9) == 0 && (size == 9 || host[9] == ':'));
}

static void check_jwks_url(struct reader *reader, const struct config_auth_jwt *jwt)
{
    const struct tree_node *node = validate_node_of(reader, &jwt->jwks_url, jwt);
    bool is_plain = strncmp(jwt->jwks_url, "http://", 7) == 0;
    if (!is_plain && strncmp(jwt->jwks_url, "https://", 8) != 0) {
        complain(reader, node, "invalid URL\nstart it with `https://`");
        return;
    }
    const char *host = strchr(jwt->jwks_url, '/') + 2;
    size_t size = strcspn(host, "/?#");
    if (size == 0 || memchr(host, '@', size) || strpbrk(host, " \t\r\n"))
        complain(reader, node, "invalid URL\nname a host, and use no credentials and no spaces");
    else if (is_plain && !is_local_host(host, size))
        warn(reader, node,
             "with `http://`, anybody on the network path can supply keys\nuse `https://`");
    if (is_plain && jwt->ca_file)
        warn(reader, validate_node_of(reader, &jwt->ca_file, jwt),
             "`ca-file` has no effect with `http://`\nuse `https://`, or remove it");
}

static void check_jwt_algorithm(struct reader *reader, const struct config_auth_jwt *jwt)
{
    const struct tree_node *node = validate_node_of(reader, &jwt->algorithm, jwt);
    const char *name = jwt->algorithm;
    bool has_size =
        strlen(name) == 5 && name[1] == 'S' &&
        (!strcmp(name + 2, "256") || !strcmp(name + 2, "384") || !strcmp(name + 2, "512"));
    bool is_hmac = has_size && name[0] == 'H';
    bool is_rsa = has_size && (name[0] == 'R' || name[0] == 'P');
    if (jwt->secret_file && !is_hmac)
        complain(reader, node, "invalid algorithm for secrets\nuse `HS256`, `HS384` or `HS512`");
    else if (!jwt->secret_file && !is_rsa && !(is_hmac && jwt->jwks_file))
        complain(reader, node,
                 "invalid algorithm for RSA keys\nuse `RS256`, `RS384`, `RS512`, `PS256`, `PS384` "
                 "or `PS512`; other public keys need no `algorithm`");
}

static void check_jwt(struct reader *reader, const struct config_authentication *entry)
{
    const struct config_auth_jwt *jwt = &entry->jwt;
    const struct tree_node *node = validate_section_given(reader, jwt);
    if (!!jwt->jwks_url + !!jwt->jwks_file + !!jwt->key_file + !!jwt->secret_file != 1)
        complain(reader, node,
                 "`jwt` needs exactly one source of keys\nset one of `jwks-url`, `jwks-file`, "
                 "`key-file` and `secret-file`");
    check_places(reader, jwt->from, jwt->from_count, jwt);
    if (jwt->jwks_url)
        check_jwks_url(reader, jwt);
    if (jwt->algorithm)
        check_jwt_algorithm(reader, jwt);
    // RFC 7519 section 4.1.3. One issuer signs the tokens of many applications with the same key.
    const struct tree_node *audience = tree_entry(node, "audience");
    if (!audience || audience->is_null)
        complain(reader, node,
                 "`jwt` needs `audience`, to tell this application's tokens from those of others\n"
                 "add `audience: NAME` with the `aud` of your tokens, or `audience: []` if they "
                 "have none");
    const void *const of_url[] = {&jwt->ca_file, &jwt->refresh_ns};
    for (size_t i = 0; !jwt->jwks_url && i < COUNT_OF(of_url); i++) {
        if (validate_given(reader, of_url[i]))
            warn(reader, validate_given(reader, of_url[i]),
                 "this setting has no effect without `jwks-url`\nremove it");
    }
}

static void check_forward(struct reader *reader, const struct config_auth_forward *forward)
{
    const char *path = forward->path;
    bool is_target = path && path[0] == '/';
    for (; is_target && *path; path++)
        is_target = *path > ' ' && *path < 0x7f && !strchr("#{}", *path);
    if (forward->path && !is_target)
        complain(reader, validate_node_of(reader, &forward->path, forward),
                 "invalid path\nstart it with `/`, use no variables, and percent-encode spaces");
    for (uint32_t i = 0; i < forward->copied_header_count; i++) {
        const char *name = forward->copied_headers[i];
        if (name && (!validate_is_token(name) || config_is_written_by_codec(name)))
            complain(reader, validate_node_of(reader, &forward->copied_headers[i], forward),
                     "this header cannot be copied\nname a header such as `Remote-User`");
    }
    struct text_template *login = NULL;
    char errbuf[TEMPLATE_ERRBUF_SIZE] = "out of memory\ntry again";
    validate_map_names(reader, &forward->login, forward);
    if (forward->login && template_compile(forward->login, TEMPLATE_URL, NULL, &login, errbuf))
        complain(reader, validate_node_of(reader, &forward->login, forward), "%s", errbuf);
    else if (template_variables(forward->login) & VARIABLES_OF_IDENTITY)
        warn(reader, validate_node_of(reader, &forward->login, forward),
             "`{user}` and `{claim:NAME}` are empty before the login\nremove them");
    free(login);
}

static void check_basic(struct reader *reader, const struct config_auth_basic *basic)
{
    if (!basic->file == (basic->user_count == 0) && !validate_is_bad(reader, &basic->file))
        complain(reader, validate_section_given(reader, basic),
                 "`basic` needs exactly one list of users\nset either `file` or `users`");
    for (uint32_t i = 0; i < basic->user_count; i++) {
        const struct config_auth_user *user = &basic->users[i];
        if (user->name && (strpbrk(user->name, ":\n") || user->name[0] == '#'))
            complain(reader, validate_node_of(reader, &user->name, user),
                     "invalid user name\nuse one line without a colon or a leading `#`");
        if (user->password_hash && strchr(user->password_hash, '\n'))
            complain(reader, validate_node_of(reader, &user->name, user),
                     "the user's `password-hash` has a line break\nwrite it on one line");
    }
}

static void check_entry(struct reader *reader, struct config_authentication *entry)
{
    const void *const sections[CONFIG_AUTH_METHODS] = {&entry->basic,          &entry->jwt,
                                                       &entry->api_key,        &entry->signed_url,
                                                       &entry->signed_request, &entry->forward};
    uint32_t count = 0;
    for (enum config_auth_method method = 0; method < CONFIG_AUTH_METHODS; method++) {
        if (validate_section_given(reader, sections[method])) {
            entry->method = method;
            count++;
        }
    }
    if (count != 1) {
        complain(reader, validate_node_of(reader, entry->name, entry),
                 "an entry of `authentication` needs exactly one method\nset one of `basic`, "
                 "`jwt`, `api-key`, `signed-url`, `signed-request` and `forward`");
        return;
    }
    if (entry->realm && strpbrk(entry->realm, "\"\\\n"))
        complain(reader, validate_node_of(reader, &entry->realm, entry),
                 "invalid realm\nuse one line without quotes and backslashes");
    if (entry->realm &&
        (entry->method == CONFIG_AUTH_FORWARD || entry->method == CONFIG_AUTH_SIGNED_URL))
        warn(reader, validate_node_of(reader, &entry->realm, entry),
             "`realm` has no effect with this method\nremove it");
    if (entry->method == CONFIG_AUTH_BASIC)
        check_basic(reader, &entry->basic);
    if (entry->method == CONFIG_AUTH_JWT)
        check_jwt(reader, entry);
    if (entry->method == CONFIG_AUTH_FORWARD)
        check_forward(reader, &entry->forward);
    check_places(reader, entry->api_key.from, entry->api_key.from_count, &entry->api_key);
}

static void check_route(struct reader *reader, const struct config_http_route *route, bool *used)
{
    const struct config *config = reader->config;
    const struct tree_node *node = validate_node_of(reader, route->name, route);
    const struct tree_node *
        requires
    = validate_section_given(reader, &route->require);
    enum login_scope scope =
        requires
    ? validate_login_scope(config, route) : LOGIN_EVERYWHERE;
    if (scope != LOGIN_EVERYWHERE)
        complain(reader, requires, "`require` needs `authentication`\n%s",
                 scope == LOGIN_SOMEWHERE
                     ? "only some listeners have it; name those in the route's `listeners`"
                     : "name an entry of `authentication` next to it");
    bool has_claims = route->authentication_count == 0;
    for (uint32_t i = 0; i < route->authentication_count; i++) {
        if (route->authentications[i] >= config->authentication_count)
            continue;
        const struct config_authentication *entry =
            &config->authentications[route->authentications[i]];
        used[route->authentications[i]] = true;
        has_claims |= !entry->basic.file && entry->basic.user_count == 0 &&
                      !entry->signed_url.file && !entry->signed_request.file;
    }
    const struct config_require *require = &route->require;
    if (!has_claims && require->scope_count + require->role_count + require->claim_count > 0)
        warn(reader, validate_section_given(reader, require),
             "Basic logins and signatures have no scopes, roles or claims, so every client gets "
             "403\nuse `require.users`");
    for (uint32_t i = 0; route->authentication_count > 0 && i < route->listener_count; i++) {
        if (route->listeners[i] < config->listener_count &&
            config->listeners[route->listeners[i]].protocol != CONFIG_STREAM_HTTP)
            complain(reader, node,
                     "`authentication` needs HTTP, which the listener `%s` does not speak\n"
                     "remove one of the two from the route",
                     config->listeners[route->listeners[i]].name);
    }
}

// A route's own `authentication` replaces the listener's `require` too. Inheriting that would lock
// out the users of a second login, so a route that repeats one of the listener's has to choose.
static void check_dropped_require(struct reader *reader, const struct config_http_route *route)
{
    const struct config *config = reader->config;
    if (route->authentication_count == 0 || validate_section_given(reader, &route->require))
        return;
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_http_route *defaults = &config->listeners[i].defaults;
        if (!config_route_has_require(defaults) || !config_route_applies(config, route, i))
            continue;
        for (uint32_t j = 0; j < route->authentication_count; j++) {
            uint32_t login = route->authentications[j];
            if (login >= config->authentication_count ||
                !config_has_index(defaults->authentications, defaults->authentication_count, login))
                continue;
            complain(reader, validate_node_of(reader, &route->authentications[j], route),
                     "naming this login drops the `require` of listener %s\nrepeat that `require` "
                     "in the route, or add `require: {}` to admit every user of the login",
                     defaults->name);
            return;
        }
    }
}

static void validate_authentication(struct reader *reader)
{
    const struct config *config = reader->config;
    bool used[CONFIG_AUTHENTICATIONS_MAX] = {false};
    for (uint32_t i = 0; i < config_route_variant_count(config); i++)
        check_route(reader, config_route_variant(config, i), used);
    for (uint32_t i = 0; i < config->http_route_count; i++)
        check_dropped_require(reader, &config->http_routes[i]);
    for (uint32_t i = 0; i < config->authentication_count; i++) {
        struct config_authentication *entry = &config->authentications[i];
        check_entry(reader, entry);
        if (!used[i])
            warn(reader, validate_node_of(reader, entry->name, entry),
                 "no route uses this authentication, so it protects nothing\n"
                 "add `authentication: [%s]` to a route",
                 entry->name);
    }
    validate_unique_names(reader, config->authentications, sizeof(*config->authentications),
                          config->authentication_count, "give each entry a unique name");
}

static void visit_files(const struct config_file_walk *walk, const struct config *config)
{
    for (uint32_t i = 0; i < config->authentication_count; i++) {
        const struct config_authentication *entry = &config->authentications[i];
        config_offer_input(walk, &entry->basic.file, entry, "basic.file");
        config_offer_input(walk, &entry->jwt.jwks_file, entry, "jwt.jwks-file");
        config_offer_input(walk, &entry->jwt.key_file, entry, "jwt.key-file");
        config_offer_input(walk, &entry->jwt.secret_file, entry, "jwt.secret-file");
        config_offer_dated(walk, &entry->jwt.ca_file, entry, "jwt.ca-file", CONFIG_DATES_CA);
        config_offer_input(walk, &entry->jwt.revoked_file, entry, "jwt.revoked-file");
        config_offer_input(walk, &entry->api_key.file, entry, "api-key.file");
        config_offer_input(walk, &entry->signed_url.file, entry, "signed-url.file");
        config_offer_input(walk, &entry->signed_request.file, entry, "signed-request.file");
    }
}

static void resolve(struct reader *reader, struct config_http_route *route)
{
    uint32_t written = route->written.authentication_count;
    route->authentication_count =
        validate_count_references(reader, route->authentications, written);
    validate_set_guard(route, CONFIG_GUARD_AUTHENTICATION,
                       route->authentication_count > 0 || config_route_has_require(route),
                       written > 0);
}

static void inherit(struct reader *reader, struct config_http_route *route,
                    const struct config_http_route *defaults)
{
    if (route->inherited & CONFIG_GUARD_AUTHENTICATION) {
        route->authentications = defaults->authentications;
        route->authentication_count = defaults->authentication_count;
        if (config_route_has_require(route)) // then it is the route's own guard
            route->inherited &= (uint8_t)~CONFIG_GUARD_AUTHENTICATION;
        else
            route->require = defaults->require;
    }
}

static const char *guard_value(struct config_route_ref route, uint32_t index)
{
    return index < route.self->authentication_count
               ? route.config->authentications[route.self->authentications[index]].name
               : NULL;
}

static const char *find_loss(struct config_route_ref from, struct config_route_ref to)
{
    const struct config_require *had = &from.self->require;
    const struct config_require *has = &to.self->require;
    if (from.self->authentication_count > 0 && to.self->authentication_count == 0)
        return "authentication";
    bool is_looser = (had->user_count > 0 && has->user_count == 0) ||
                     (had->role_count > 0 && has->role_count == 0) ||
                     has->scope_count < had->scope_count || has->claim_count < had->claim_count;
    return is_looser ? "a condition of `require`" : NULL;
}

const struct config_feature config_feature_authentication = {
    .resolve = resolve,
    .validate = validate_authentication,
    .visit_files = visit_files,
    .guard = CONFIG_GUARD_AUTHENTICATION,
    .guard_key = "authentication",
    .inherit = inherit,
    .guard_value = guard_value,
    .find_loss = find_loss,
};
