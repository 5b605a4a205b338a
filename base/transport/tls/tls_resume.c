// Resumes TLS sessions with servers. A resumed handshake verifies no certificate, so a cache is
// tied to the context and the host name with which its session was verified.
//
// OpenSSL invalidates a session that it has used in TLS 1.3, or whose connection ends without
// close_notify. Connections therefore get and leave copies.
#include <openssl/err.h>
#include <stdlib.h>

#include "base/transport/tls/tls_connection_priv.h"

// Each resumption yields a new ticket. This bounds the chain (RFC 8446 section 4.6.1).
#define VERIFIED_NS_MAX (3600ULL * NANOSECONDS_PER_SECOND)

struct tls_session_cache {
    struct tls_context *context; // one reference
    SSL_SESSION *session;        // owned, or NULL
    uint64_t verified_ns;        // when a full handshake last filled it
    _Atomic uint32_t refcount;   // its owner and each connection; any thread may drop the last
    char host[];
};

void tls_session_cache_clear(struct tls_session_cache *cache)
{
    if (!cache)
        return;
    SSL_SESSION_free(cache->session);
    cache->session = NULL;
}

void tls_session_cache_release(struct tls_session_cache *cache)
{
    if (!cache || --cache->refcount > 0)
        return;
    SSL_SESSION_free(cache->session);
    tls_context_release(cache->context);
    free(cache);
}

// In TLS 1.3 this is called after the handshake, for each ticket.
static int on_new_session(SSL *ssl, SSL_SESSION *session)
{
    const struct tls_connection *connection = BIO_get_data(SSL_get_rbio(ssl));
    struct tls_session_cache *cache = connection->sessions;
    if (!cache || SSL_get_verify_result(ssl) != X509_V_OK)
        return 0;
    SSL_SESSION_free(cache->session);
    cache->session = SSL_SESSION_dup(session);
    if (!SSL_session_reused(ssl))
        cache->verified_ns = clock_monotonic_ns();
    return 0; // `session` stays OpenSSL's
}

void tls_resume_enable(SSL_CTX *ctx)
{
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL |
                                            SSL_SESS_CACHE_NO_AUTO_CLEAR);
    SSL_CTX_sess_set_new_cb(ctx, on_new_session);
}

static struct tls_session_cache *create_cache(struct tls_context *context, const char *host)
{
    size_t host_size = strlen(host) + 1;
    struct tls_session_cache *cache = calloc(1, sizeof(*cache) + host_size);
    if (!cache)
        return NULL;
    intern_acquire(&context->entry);
    cache->context = context;
    cache->refcount = 1;
    memcpy(cache->host, host, host_size);
    return cache;
}

static bool may_resume(const struct tls_session_cache *cache)
{
    const X509 *certificate = cache->session ? SSL_SESSION_get0_peer(cache->session) : NULL;
    return certificate && clock_monotonic_ns() - cache->verified_ns < VERIFIED_NS_MAX &&
           X509_cmp_current_time(X509_get0_notAfter(certificate)) > 0;
}

struct tls_session_cache *tls_session_cache_offer(SSL *ssl, struct tls_context *context,
                                                  const char *host,
                                                  struct tls_session_cache **cache)
{
    if (!*cache || (*cache)->context != context || strcmp((*cache)->host, host) != 0) {
        tls_session_cache_release(*cache);
        *cache = create_cache(context, host);
    }
    if (*cache) {
        (*cache)->refcount++;
        SSL_SESSION *copy = may_resume(*cache) ? SSL_SESSION_dup((*cache)->session) : NULL;
        if (copy)
            SSL_set_session(ssl, copy);
        SSL_SESSION_free(copy);
    }
    ERR_clear_error();
    return *cache;
}
