// Authentication by JSON Web Tokens, as bearer tokens (RFC 6750).
#include "dataplane/stream/filter/auth/credentials/jwt.h"

#include <errno.h>
#include <stdlib.h>

#include "base/config/features/authentication/authentication.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/transport/tls/tls.h"
#include "dataplane/stream/filter/auth/credentials/jwks_source.h"
#include "dataplane/stream/filter/auth/method.h"

#define FETCH_WAIT_NS (3 * NANOSECONDS_PER_SECOND)
#define FETCH_POLL_NS (10 * NANOSECONDS_PER_MILLISECOND)
// Remembered tokens expire by the monotonic clock, which misses steps of the wall clock.
#define REMEMBER_MAX_S 300.0

struct jwt_entry {
    struct jwk_set *keys;                // one reference; NULL with `jwks-url`
    struct jwks_source *source;          // one reference, or NULL
    struct jwt_revocations *revocations; // owned, or NULL
    uint64_t settings_digest;            // of all that a verdict depends on, except for the keys
};

struct fetch_wait {
    uint64_t deadline_ns;
    uint64_t keys_digest; // of the keys that have not verified the token
};

static void destroy(void *shared)
{
    struct jwt_entry *entry = shared;
    jwk_set_release(entry->keys);
    jwks_source_release(entry->source);
    jwt_revocations_destroy(entry->revocations);
    free(entry);
}

static enum error explain_fault(const char *path, const struct jwk_fault *fault, char *errbuf)
{
    if (fault->line == 0)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID, "%s: %s", path, fault->message);
    return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID, "%s:%u: %s", path, fault->line,
                         fault->message);
}

static enum error explain_errno(const char *path, char *errbuf)
{
    return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID, "cannot read %s: %s", path,
                         strerror(errno));
}

static enum error load_keys(struct jwt_entry *entry, const struct config_auth_jwt *config,
                            const char *path, enum jwk_format format, char *errbuf)
{
    size_t size;
    char *text = file_read(path, &size);
    if (!text)
        return explain_errno(path, errbuf);
    struct jwk_fault fault;
    entry->keys = jwk_set_parse(span_of(text, size), format, config->algorithm, &fault);
    explicit_bzero(text, size);
    free(text);
    return entry->keys ? ERROR_NONE : explain_fault(path, &fault, errbuf);
}

static enum error open_keys(struct jwt_entry *entry, const struct config_auth_jwt *config,
                            char *errbuf)
{
    if (config->jwks_file)
        return load_keys(entry, config, config->jwks_file, JWK_FORMAT_JWKS, errbuf);
    if (config->key_file)
        return load_keys(entry, config, config->key_file, JWK_FORMAT_PEM, errbuf);
    if (config->secret_file)
        return load_keys(entry, config, config->secret_file, JWK_FORMAT_SECRETS, errbuf);
    const char *fault = config->ca_file ? tls_ca_file_fault(config->ca_file) : NULL;
    if (fault)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                             "%s: %s; use a PEM file of CA certificates", config->ca_file, fault);
    entry->source = jwks_source_acquire(config);
    return entry->source ? ERROR_NONE : ERROR_NO_MEMORY;
}

static enum error load_revocations(struct jwt_entry *entry, const char *path, char *errbuf)
{
    size_t size;
    char *text = file_read(path, &size);
    if (!text)
        return explain_errno(path, errbuf);
    struct jwk_fault fault;
    entry->revocations = jwt_revocations_parse(span_of(text, size), &fault);
    free(text);
    return entry->revocations ? ERROR_NONE : explain_fault(path, &fault, errbuf);
}

static uint64_t chain_text(uint64_t digest, const char *text)
{
    struct span span = span_of_string(text);
    return siphash24((struct siphash_key){.k0 = digest, .k1 = CONFIG_AUTH_JWT}, span.data,
                     span.size);
}

static uint64_t digest_settings(const struct jwt_entry *entry, const struct config_auth_jwt *config)
{
    uint64_t digest = chain_text(config->leeway_ns, config->user_claim);
    digest += entry->revocations ? jwt_revocations_digest(entry->revocations) : 0;
    digest = chain_text(digest, config->issuer);
    for (uint32_t i = 0; i < config->audience_count; i++)
        digest = chain_text(digest, config->audiences[i]);
    return digest;
}

static enum error create(const struct config_authentication *config, void **shared, char *errbuf)
{
    struct jwt_entry *entry = *shared = calloc(1, sizeof(*entry));
    if (!entry)
        return ERROR_NO_MEMORY;
    enum error error = open_keys(entry, &config->jwt, errbuf);
    if (!error && config->jwt.revoked_file)
        error = load_revocations(entry, config->jwt.revoked_file, errbuf);
    if (!error)
        entry->settings_digest = digest_settings(entry, &config->jwt);
    return error;
}

static struct login_key login_key_of(const struct auth_check *check, uint64_t keys_digest,
                                     struct span token)
{
    const struct jwt_entry *entry = check->shared;
    return login_cache_key(check->logins, entry->settings_digest + keys_digest, token);
}

static enum jwt_verdict verify_and_remember(struct auth_check *check, struct span token,
                                            struct jwt_login *login)
{
    const struct jwt_entry *entry = check->shared;
    struct jwk_set *fetched = entry->source ? jwks_source_keys(entry->source) : NULL;
    const struct jwt_policy policy = {.config = &check->config->jwt,
                                      .keys = entry->source ? fetched : entry->keys,
                                      .revocations = entry->revocations};
    double now_s = (double)clock_realtime_ns() / (double)NANOSECONDS_PER_SECOND;
    enum jwt_verdict verdict = jwt_verify(token, &policy, now_s, login);
    if (verdict == JWT_VALID) {
        double time_s = MIN(login->remaining_s, REMEMBER_MAX_S);
        login_cache_add(check->logins, login_key_of(check, jwk_set_digest(policy.keys), token),
                        login->identity,
                        http_stream_now_ns(check->stream) +
                            (uint64_t)(time_s * (double)NANOSECONDS_PER_SECOND));
    }
    jwk_set_release(fetched);
    return verdict;
}

static enum auth_result poll_again(struct auth_check *check, uint64_t now_ns)
{
    check->until_ns = now_ns + FETCH_POLL_NS;
    return AUTH_WAIT;
}

// Returns true if the request should be checked again, because other keys have come or may come.
static bool await_keys(struct auth_check *check, uint64_t keys_digest, uint64_t now_ns)
{
    struct jwks_source *source = ((const struct jwt_entry *)check->shared)->source;
    struct fetch_wait *wait = check->pending;
    if (!wait) {
        jwks_source_request_fetch(source, now_ns);
        check->pending = wait = malloc(sizeof(*wait));
        if (!wait)
            return false;
        wait->deadline_ns = now_ns + FETCH_WAIT_NS;
    }
    wait->keys_digest = keys_digest;
    return now_ns < wait->deadline_ns &&
           (jwks_source_is_fetching(source) || jwks_source_digest(source) != keys_digest);
}

// A wrong signature is the client's fault only if Weir knows that it has the right key.
static enum auth_fault fault_of(const struct jwt_entry *entry, enum jwt_verdict verdict,
                                const struct jwt_login *login)
{
    if (verdict == JWT_NO_KEYS || verdict == JWT_UNKNOWN_KEY)
        return AUTH_FAULT_KEYS;
    if (login->may_need_new_keys && entry->source &&
        !(login->names_key && jwks_source_is_current(entry->source)))
        return AUTH_FAULT_KEYS;
    return verdict == JWT_EXPIRED ? AUTH_FAULT_NONE : AUTH_FAULT_CLIENT;
}

static enum auth_result verify(struct auth_check *check)
{
    const struct jwt_entry *entry = check->shared;
    const struct fetch_wait *wait = check->pending;
    uint64_t now_ns = http_stream_now_ns(check->stream);
    uint64_t keys_digest =
        entry->source ? jwks_source_digest(entry->source) : jwk_set_digest(entry->keys);
    if (wait && now_ns < wait->deadline_ns && keys_digest == wait->keys_digest &&
        jwks_source_is_fetching(entry->source))
        return poll_again(check, now_ns);
    char *const *places;
    uint32_t count = config_auth_places(check->config, &places);
    struct span token = auth_find_token(check->stream, places, count);
    if (token.size == 0)
        return AUTH_ABSENT;
    check->identity =
        login_cache_find(check->logins, login_key_of(check, keys_digest, token), now_ns);
    if (check->identity)
        return AUTH_ACCEPTED;
    struct jwt_login login;
    enum jwt_verdict verdict = verify_and_remember(check, token, &login);
    check->identity = login.identity;
    if (verdict == JWT_VALID)
        return AUTH_ACCEPTED;
    if (login.may_need_new_keys && entry->source && await_keys(check, keys_digest, now_ns)) {
        check->fault = AUTH_FAULT_KEYS;
        return poll_again(check, now_ns);
    }
    check->fault = fault_of(entry, verdict, &login);
    check->lacks_keys =
        entry->source && jwks_source_is_failing(entry->source) &&
        (verdict == JWT_UNKNOWN_KEY || (login.may_need_new_keys && !login.names_key));
    check->reason = jwt_verdict_word(verdict);
    return verdict == JWT_NO_KEYS || verdict == JWT_NO_MEMORY ? AUTH_UNAVAILABLE : AUTH_INVALID;
}

static void release(struct auth_check *check)
{
    free(check->pending);
}

const struct auth_method auth_jwt = {
    .scheme = "Bearer",
    .create = create,
    .destroy = destroy,
    .verify = verify,
    .release = release,
};
