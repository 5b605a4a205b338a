// Decides whether a listener admits a client: in the handshake of another TLS library, and again
// for an open connection after a reload.
#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash/siphash.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/transport/tls/tls_connection_priv.h"

#define SUBJECT_SIZE 4096U

struct tls_client {
    STACK_OF(X509) * chain; // starts with the leaf
    uint64_t verified_scope;
    char *subject;
};

// What a complete handshake has established.
struct handshake {
    const struct tls_context *context;
    const char *cipher;
    bool is_1_3;
    X509 *leaf;               // NULL: the client has shown no certificate
    STACK_OF(X509) * chain;   // NULL after a resumption
    uint64_t *verified_scope; // the result of scope_of() for which the chain was last verified
};

void tls_log_client_failure(const struct ip_address *client, const char *host, const char *reason)
{
    static struct log_limit limits[] = {[0 ... 31] = LOG_LIMIT(1, 60 * NANOSECONDS_PER_SECOND)};
    static struct log_limit debugging = LOG_LIMIT(10, NANOSECONDS_PER_SECOND);
    char address[IP_TEXT_SIZE];
    log_limited(log_enabled(LOG_DEBUG) ? &debugging
                                       : &limits[siphash_text(0, reason) % COUNT_OF(limits)],
                LOG_INFO, "TLS handshake with a client failed",
                LOG_STRING("client", ip_format(client, address)),
                LOG_STRING("host", host ? host : "none"), LOG_STRING("why", reason));
}

// Applies what OpenSSL applies in a handshake of its own. Returns NULL, or why it refuses the
// chain.
static const char *verify(const struct tls_context *context, X509 *leaf, STACK_OF(X509) * chain)
{
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    bool good = check && X509_STORE_CTX_init(check, context->trust->store, leaf, chain) == 1 &&
                X509_STORE_CTX_set_default(check, "ssl_client") == 1;
    if (good)
        X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check),
                                         SSL_CTX_get_security_level(context->ctx));
    if (good && SSL_CTX_get_verify_depth(context->ctx) > 0)
        X509_STORE_CTX_set_depth(check, SSL_CTX_get_verify_depth(context->ctx));
    const char *reason = good ? NULL : "out of memory";
    if (good && X509_verify_cert(check) != 1)
        reason = X509_verify_cert_error_string(X509_STORE_CTX_get_error(check));
    X509_STORE_CTX_free(check);
    ERR_clear_error();
    return reason;
}

struct tls_client *tls_verify_client(const struct tls_context *context, const struct span *chain,
                                     uint32_t count, const char **reason)
{
    CHECK(context->trust && count > 0);
    *reason = "unreadable certificate";
    struct tls_client *client = calloc(1, sizeof(*client));
    if (!client)
        return NULL;
    client->chain = sk_X509_new_reserve(NULL, (int)count);
    bool good = client->chain;
    for (uint32_t i = 0; good && i < count; i++) {
        const uint8_t *der = chain[i].data;
        X509 *link = d2i_X509(NULL, &der, (long)chain[i].size);
        good = link && sk_X509_push(client->chain, link) > 0;
    }
    if (good)
        *reason = verify(context, sk_X509_value(client->chain, 0), client->chain);
    if (!*reason) {
        char text[SUBJECT_SIZE] = "";
        tls_format_subject(sk_X509_value(client->chain, 0), text, sizeof(text));
        client->subject = strdup(text);
    }
    ERR_clear_error();
    if (client->subject)
        return client;
    tls_client_destroy(client);
    return NULL;
}

const char *tls_client_name(const struct tls_client *client)
{
    return client ? client->subject : NULL;
}

void tls_client_destroy(struct tls_client *client)
{
    if (!client)
        return;
    sk_X509_pop_free(client->chain, X509_free);
    free(client->subject);
    free(client);
}

static bool offers_cipher(const struct tls_context *context, const char *name)
{
    const STACK_OF(SSL_CIPHER) *ciphers = SSL_CTX_get_ciphers(context->ctx);
    for (int i = 0; i < sk_SSL_CIPHER_num(ciphers); i++) {
        if (strcmp(SSL_CIPHER_get_name(sk_SSL_CIPHER_value(ciphers, i)), name) == 0)
            return true;
    }
    return false;
}

static bool has_authority(const struct tls_trust *trust, const X509 *authority, int hint)
{
    int count = sk_X509_num(trust->authorities);
    for (int i = 0; i < count; i++) {
        if (X509_cmp(sk_X509_value(trust->authorities, (hint + i) % count), authority) == 0)
            return true;
    }
    return false;
}

// Returns true if `context` accepts every chain that `old` accepts. A resumed session needs this,
// because its ticket lacks the intermediates by which it could be verified again.
static bool trusts_no_less(const struct tls_context *context, const struct tls_context *old)
{
    const struct tls_trust *trust = context->trust;
    if (SSL_CTX_get_security_level(context->ctx) > SSL_CTX_get_security_level(old->ctx) ||
        context->settings.verify_depth != old->settings.verify_depth ||
        memcmp(trust->crl_digest, old->trust->crl_digest, sizeof(trust->crl_digest)) != 0)
        return false;
    for (int i = 0; trust != old->trust && i < sk_X509_num(old->trust->authorities); i++) {
        if (!has_authority(trust, sk_X509_value(old->trust->authorities, i), i))
            return false;
    }
    return true;
}

// Returns a digest of all that verify() depends on.
static uint64_t scope_of(const struct tls_context *context)
{
    uint64_t scope;
    memcpy(&scope, context->trust->digest, sizeof(scope));
    return scope ^ context->settings.verify_depth ^
           (uint64_t)SSL_CTX_get_security_level(context->ctx) << 32;
}

static bool admits(const struct tls_context *context, struct handshake handshake)
{
    enum config_client_certificate mode = context->settings.client;
    if (context == handshake.context)
        return true;
    if ((context->settings.needs_1_3 && !handshake.is_1_3) ||
        !offers_cipher(context, handshake.cipher))
        return false;
    // A client that was never asked may have a certificate, which a route may need.
    if (!handshake.leaf)
        return mode == CONFIG_CLIENT_CERTIFICATE_OFF ||
               (mode != CONFIG_CLIENT_CERTIFICATE_REQUIRED && handshake.context->trust);
    if (mode == CONFIG_CLIENT_CERTIFICATE_OFF) // nothing vouches for its subject any more
        return false;
    if (*handshake.verified_scope != scope_of(context) &&
        !trusts_no_less(context, handshake.context) &&
        verify(context, handshake.leaf, handshake.chain))
        return false;
    *handshake.verified_scope = scope_of(context);
    return true;
}

bool tls_still_admits(const struct tls_context *context, struct connection *connection)
{
    CHECK(connection->ops == &tls_ops);
    struct tls_connection *self = (struct tls_connection *)connection;
    return admits(context, (struct handshake){
                               .context = self->context,
                               .cipher = SSL_get_cipher_name(self->ssl),
                               .is_1_3 = SSL_version(self->ssl) >= TLS1_3_VERSION,
                               .leaf = SSL_get0_peer_certificate(self->ssl),
                               .chain = SSL_get_peer_cert_chain(self->ssl),
                               .verified_scope = &self->verified_scope,
                           });
}

bool tls_still_admits_external(const struct tls_context *context,
                               const struct tls_context *original, const char *suite,
                               struct tls_client *client)
{
    struct handshake handshake = {.context = original, .cipher = suite, .is_1_3 = true};
    if (client) {
        handshake.leaf = sk_X509_value(client->chain, 0);
        handshake.chain = client->chain;
        handshake.verified_scope = &client->verified_scope;
    }
    return admits(context, handshake);
}
