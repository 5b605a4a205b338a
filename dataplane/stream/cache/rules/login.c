// The cache on a route with `authentication`. Its keys name the route, so no other route can serve
// its objects. The credential that Weir has checked stands for the user, the claims or the route in
// the key, and therefore does not make a response personal.
#include "base/config/features/authentication/authentication.h"
#include "dataplane/stream/cache/rules/rules_priv.h"

enum cache_reason cache_login_bypass(const struct cache_request *request)
{
    const struct config_cache_key *key = &request->route->cache.key;
    const struct identity *identity = request->login.identity;
    if (config_route_bypasses_cache(request->route))
        return CACHE_REASON_AUTHENTICATED;
    if (key->user == CONFIG_ON && identity_user(identity).size == 0)
        return CACHE_REASON_NO_IDENTITY;
    for (uint32_t i = 0; i < key->claim_count; i++) {
        uint32_t at = 0;
        struct span value;
        if (!identity_claim(identity, span_of_string(key->claims[i]), &at, &value) ||
            value.size == 0)
            return CACHE_REASON_NO_IDENTITY;
    }
    return CACHE_REASON_NONE;
}

bool cache_login_has_header(const struct cache_login *login, struct span name)
{
    return login->header && http_same(name, span_of_string(login->header));
}

bool cache_login_has_parameter(const struct cache_request *request, struct span name)
{
    const struct config_http_route *route = request->route;
    for (uint32_t i = 0; request->login.entries && i < route->authentication_count; i++) {
        const struct config_authentication *entry =
            &request->login.entries[route->authentications[i]];
        if (config_auth_has_secret_parameter(entry, name) ||
            (entry->method == CONFIG_AUTH_SIGNED_URL &&
             (span_equal(name, TEXT("expires")) || span_equal(name, TEXT("key-id")))))
            return true;
    }
    return false;
}

// Returns the name of the claim that a copied header is, or NULL.
static const char *claim_of_header(const struct cache_login *login, struct span name)
{
    for (uint32_t i = 0; i < login->copied_header_count; i++) {
        if (http_same_variable(name, span_of_string(login->copied_headers[i])))
            return login->copied_headers[i];
    }
    return NULL;
}

bool cache_login_sets_header(const struct cache_login *login, struct span name)
{
    return claim_of_header(login, name) ||
           (login->accepted_by && http_same_variable(name, TEXT("remote-user")));
}

// No text of an identity has a control character, so CR separates them.
static void put_value(struct byte_writer *out, struct span value)
{
    bytes_put_u8(out, '\r');
    bytes_put(out, value);
}

static void put_claim(struct byte_writer *out, const struct identity *identity, const char *name)
{
    struct span value;
    bytes_put(out, TEXT("\n:claim "));
    bytes_put_string(out, name);
    for (uint32_t at = 0; identity_claim(identity, span_of_string(name), &at, &value);)
        put_value(out, value);
}

void cache_login_put_key(struct byte_writer *out, const struct cache_request *request)
{
    const struct config_cache_key *key = &request->route->cache.key;
    const struct cache_login *login = &request->login;
    bool has_user = key->user == CONFIG_ON;
    bytes_put(out, TEXT("\n:authenticated "));
    bytes_put_string(out, request->route->name);
    if (!login->accepted_by)
        return;
    size_t shared_size = out->size;
    for (uint32_t i = 0; i < key->claim_count; i++)
        put_claim(out, login->identity, key->claims[i]);
    for (uint32_t i = 0; i < key->header_count; i++) {
        struct span name = span_of_string(key->headers[i]);
        const char *claim = claim_of_header(login, name);
        if (claim && !http_same_variable(name, TEXT("remote-user")))
            put_claim(out, login->identity, claim);
        else
            has_user |= cache_login_sets_header(login, name);
    }
    if (has_user) {
        bytes_put(out, TEXT("\n:user"));
        put_value(out, identity_user(login->identity));
    }
    if (out->size > shared_size) {
        bytes_put(out, TEXT("\n:entry "));
        bytes_put_string(out, login->accepted_by->name);
    }
}
