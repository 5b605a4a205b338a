#include "base/transport/tls/acme_challenges.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes/escape.h"
#include "base/bytes/span_text.h"
#include "base/transport/tls/tls_priv.h"

#define PROTOCOL            "acme-tls/1"
#define ACME_IDENTIFIER_OID "1.3.6.1.5.5.7.1.31"

struct pending {
    char domain[TLS_NAME_SIZE];
    char authorization[ACME_AUTHORIZATION_SIZE];
    SSL_CTX *ctx; // one reference; NULL for HTTP-01
};

struct challenge_table {
    struct pending *items; // owned
    size_t count;
    char thumbprint[64];
};

atomic_bool acme_challenges_active;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct challenge_table table;

static int select_protocol(SSL *ssl, const unsigned char **chosen, unsigned char *size,
                           const unsigned char *offered, unsigned offered_size, void *argument)
{
    *chosen = (const unsigned char *)PROTOCOL;
    *size = sizeof(PROTOCOL) - 1;
    return SSL_TLSEXT_ERR_OK;
}

// RFC 8737 section 3: the certificate has the domain, and the digest as an OCTET STRING.
static SSL_CTX *create_context(const struct pending *pending)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    char proof[128] = "critical,DER:0420";
    char name[TLS_NAME_SIZE + 4];
    SHA256((const uint8_t *)pending->authorization, strlen(pending->authorization), digest);
    escape_hex(digest, sizeof(digest), proof + strlen(proof));
    snprintf(name, sizeof(name), "DNS:%s", pending->domain);
    const char *const extensions[] = {"subjectAltName", name, ACME_IDENTIFIER_OID, proof, NULL};
    struct tls_certificate *certificate = tls_self_sign("Weir ACME challenge", extensions);
    SSL_CTX *ctx = certificate ? SSL_CTX_new(TLS_server_method()) : NULL;
    if (ctx && SSL_CTX_use_cert_and_key(ctx, certificate->leaf, certificate->key, NULL, 1) == 1 &&
        SSL_CTX_set_app_data(ctx, &table) == 1) {
        SSL_CTX_set_alpn_select_cb(ctx, select_protocol, NULL);
    } else {
        SSL_CTX_free(ctx);
        ctx = NULL;
    }
    tls_certificate_release(certificate);
    ERR_clear_error();
    return ctx;
}

bool acme_challenges_set(const struct acme_challenge *challenges, size_t count,
                         const char *thumbprint)
{
    struct challenge_table next = {.items = calloc(count + 1, sizeof(*next.items))};
    snprintf(next.thumbprint, sizeof(next.thumbprint), "%s", thumbprint);
    bool is_complete = next.items != NULL;
    for (; is_complete && next.count < count; next.count++) {
        const struct acme_challenge *challenge = &challenges[next.count];
        struct pending *item = &next.items[next.count];
        snprintf(item->domain, sizeof(item->domain), "%s", challenge->domain);
        snprintf(item->authorization, sizeof(item->authorization), "%s", challenge->authorization);
        item->ctx = challenge->is_tls ? create_context(item) : NULL;
        is_complete = item->ctx || !challenge->is_tls;
    }
    pthread_mutex_lock(&lock);
    struct challenge_table old = table;
    table = next;
    pthread_mutex_unlock(&lock);
    atomic_store(&acme_challenges_active, count > 0 || thumbprint[0]);
    for (size_t i = 0; i < old.count; i++)
        SSL_CTX_free(old.items[i].ctx);
    free(old.items);
    return is_complete;
}

bool acme_challenges_answer(struct span token, bool is_own_domain,
                            char authorization[static ACME_AUTHORIZATION_SIZE])
{
    authorization[0] = '\0';
    pthread_mutex_lock(&lock);
    if (is_own_domain && table.thumbprint[0])
        snprintf(authorization, ACME_AUTHORIZATION_SIZE, "%.*s.%s", (int)token.size,
                 (const char *)token.data, table.thumbprint);
    for (size_t i = 0; i < table.count; i++) {
        struct span rest = span_of_string(table.items[i].authorization);
        if (!table.items[i].ctx && span_equal(span_cut(&rest, '.'), token))
            memcpy(authorization, table.items[i].authorization, ACME_AUTHORIZATION_SIZE);
    }
    pthread_mutex_unlock(&lock);
    return authorization[0] != '\0';
}

// Returns the only name in an extension's list, which starts after `header_size` bytes.
static struct span only_name(SSL *ssl, unsigned extension, size_t header_size)
{
    const unsigned char *bytes;
    size_t size;
    if (SSL_client_hello_get0_ext(ssl, extension, &bytes, &size) != 1 || size < header_size ||
        bytes[header_size - 1] != size - header_size)
        return span_of("", 0);
    return span_of(bytes + header_size, size - header_size);
}

bool tls_acme_is_validation(const SSL *ssl)
{
    return SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl)) == &table;
}

int tls_acme_on_client_hello(SSL *ssl, int *alert, void *argument)
{
    if (!acme_challenges_are_active() ||
        !span_equal(only_name(ssl, TLSEXT_TYPE_application_layer_protocol_negotiation, 3),
                    span_of_string(PROTOCOL)))
        return SSL_CLIENT_HELLO_SUCCESS;
    struct span domain = only_name(ssl, TLSEXT_TYPE_server_name, 5);
    bool is_validation = false;
    pthread_mutex_lock(&lock);
    for (size_t i = 0; i < table.count && !is_validation; i++) {
        const struct pending *item = &table.items[i];
        is_validation = item->ctx && span_equal(domain, span_of_string(item->domain)) &&
                        SSL_set_SSL_CTX(ssl, item->ctx);
    }
    pthread_mutex_unlock(&lock);
    if (is_validation) {
        // The CA has no client certificate. It gets no session to resume, and tls.c closes the
        // connection after the handshake.
        SSL_set_verify(ssl, SSL_VERIFY_NONE, NULL);
        SSL_set_options(ssl, SSL_OP_NO_TICKET);
        SSL_set_num_tickets(ssl, 0);
    }
    return SSL_CLIENT_HELLO_SUCCESS;
}
