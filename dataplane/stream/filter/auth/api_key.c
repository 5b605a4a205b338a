// The method `api-key`: looks up the SHA-256 of the client's key in a file.
#include "base/config/features/authentication/authentication.h"
#include "base/keys/key_file.h"
#include "base/os/clock.h"
#include "dataplane/stream/filter/auth/method.h"

static enum error create(const struct config_authentication *config, void **shared, char *errbuf)
{
    struct key_file *file = NULL;
    enum error error = key_file_load(KEY_FORMAT_API, config->api_key.file, &file, errbuf);
    *shared = file;
    return error;
}

static void destroy(void *shared)
{
    key_file_release(shared);
}

// A JWT starts with `{"` in base64url.
static bool is_jwt(struct span token)
{
    return token.size > 3 && memcmp(token.data, "eyJ", 3) == 0 && span_has_text(token, ".");
}

static enum auth_result accept_key(struct auth_check *check, const struct key_entry *key)
{
    if (key->expires_s <= clock_realtime_ns() / NANOSECONDS_PER_SECOND) {
        check->reason = "expired";
        check->fault = AUTH_FAULT_NONE;
        return AUTH_INVALID;
    }
    struct identity_builder builder;
    bool fits = identity_begin(&builder, key->name);
    CHECK(fits);
    uint8_t scope[KEY_SCOPES_MAX]; // RFC 6749 section 3.3: spaces separate scopes
    for (size_t i = 0; i < key->scopes.size; i++)
        scope[i] = key->scopes.data[i] == ',' ? ' ' : key->scopes.data[i];
    if (key->scopes.size > 0)
        identity_add(&builder, span_of_string("scope"), span_of(scope, key->scopes.size));
    check->identity = identity_finish(&builder);
    return check->identity ? AUTH_ACCEPTED : AUTH_UNAVAILABLE;
}

static enum auth_result verify(struct auth_check *check)
{
    char *const *places;
    uint32_t count = config_auth_places(check->config, &places);
    for (uint32_t i = 0; i < count; i++) {
        struct span token = auth_find_token(check->stream, &places[i], 1);
        if (token.size == 0)
            continue;
        const struct key_entry *key = key_file_find(check->shared, token);
        if (key)
            return accept_key(check, key);
        // A JWT is meant for another entry, and must not count as a wrong key.
        if (!is_jwt(token)) {
            check->reason = "unknown-key";
            return AUTH_INVALID;
        }
    }
    return AUTH_ABSENT;
}

const struct auth_method auth_api_key = {
    .scheme = "Bearer",
    .create = create,
    .destroy = destroy,
    .verify = verify,
};
