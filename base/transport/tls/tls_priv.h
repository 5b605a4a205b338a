// What the files of TLS share.
#pragma once

#include <openssl/sha.h>
#include <openssl/ssl.h>

#include "base/containers/intern.h"
#include "base/transport/tls/tls_external.h"

#define TLS_NAME_SIZE 256u

struct tls_certificate {
    struct intern_entry entry;            // first
    uint8_t digest[SHA256_DIGEST_LENGTH]; // of both files; the key of `entry`
    X509 *leaf;
    STACK_OF(X509) * chain; // NULL: the file has no other certificate
    EVP_PKEY *key;
    struct tls_validity validity;
    char *flaw;   // see tls_chain_flaw(); owned
    char **names; // normalized; "*.example.com" covers one label; owned
    uint32_t name_count;
};

// Trusted CA certificates.
struct tls_trust {
    struct intern_entry entry;            // first
    uint8_t digest[SHA256_DIGEST_LENGTH]; // of the files; the key of `entry`
    X509_STORE *store;
    STACK_OF(X509) * authorities;              // NULL for the system's store
    STACK_OF(X509_NAME) * subjects;            // of `authorities`, or NULL
    uint8_t crl_digest[SHA256_DIGEST_LENGTH];  // zeros without CRLs
    uint8_t fingerprint[SHA256_DIGEST_LENGTH]; // of the CAs in any order, and of the CRLs
};

struct tls_name {
    const char *name;     // borrowed from the certificate
    uint32_t certificate; // index into the context's
};

// What an SSL_CTX is built from, besides certificates and CAs. It outlives the configuration.
struct tls_settings {
    char *ciphers, *ciphersuites, *groups; // owned; NULL: the default
    const char *protocol;                  // the only one that ALPN may select; static; NULL: HTTP
    enum config_client_certificate client;
    uint32_t verify_depth;
    bool is_server, needs_1_3, offers_http2, ignores_dates;
};

struct tls_context {
    struct intern_entry entry;            // first; each connection holds a reference
    uint8_t digest[SHA256_DIGEST_LENGTH]; // of a client context's inputs; random for a listener
    struct tls_settings settings;
    SSL_CTX *ctx;            // for the threads that make no copy
    struct tls_trust *trust; // one reference, or NULL
    struct tls_name *names;  // sorted by name, then by certificate; owned
    uint32_t name_count;
    uint32_t certificate_count;
    struct tls_certificate *certificates[]; // one reference each
};

// acme_challenges.c

// Moves a TLS-ALPN-01 validation to the SSL_CTX of its challenge.
int tls_acme_on_client_hello(SSL *ssl, int *alert, void *argument);
bool tls_acme_is_validation(const SSL *ssl);

// tls.c

SSL *tls_ssl_of(struct connection *connection);

// tls_chain.c

// Counts the blocks of a PEM file that a person would see. OpenSSL skips some of them in silence.
size_t tls_count_pem_blocks(struct span pem, const char *label);

// Returns the flaw of the certificates that were parsed from `pem`, or NULL. The caller frees it.
char *tls_chain_check(struct span pem, STACK_OF(X509) * file);

// tls_context.c

// Builds the equal of `context->ctx` in the calling thread's library context. NULL: no memory.
SSL_CTX *tls_context_build(struct tls_context *context);

// tls_files.c

// Returns the cause of the last failure in OpenSSL (static storage), and clears the error queue.
const char *tls_error_reason(void);

// Loads a PEM file of CA certificates, or the system's store if `path` is NULL. Returns NULL and
// sets `*reason` (static storage) on failure. `crl_path` may be NULL.
struct tls_trust *tls_trust_load(const char *path, const char *crl_path, const char **reason);
void tls_trust_release(struct tls_trust *trust); // NULL is allowed

// Returns why connections of `ctx` cannot present a certificate, or NULL if they can.
const char *tls_certificate_try(const struct tls_certificate *certificate, SSL_CTX *ctx);

// tls_chain.c

// Writes the subject (RFC 4514) as terminated text. Returns false if it is empty.
bool tls_format_subject(const X509 *certificate, char *out, size_t size);

// tls_resume.c

// Lets the connections of a client context use tls_resume().
void tls_resume_enable(SSL_CTX *ctx);
// Gives `ssl` the session of `*cache`, which it creates or replaces if that is not for this context
// and host. Returns a new reference to the cache, or NULL without memory.
struct tls_session_cache *tls_session_cache_offer(SSL *ssl, struct tls_context *context,
                                                  const char *host,
                                                  struct tls_session_cache **cache);

// tls_self_signed.c. These certificates have no `names` and no `validity`. NULL: out of memory.

// `extensions` is NULL, or has pairs of a name and a value in OpenSSL's syntax, and then NULL.
struct tls_certificate *tls_self_sign(const char *subject, const char *const *extensions);
// Returns a reference to what is served until ACME has delivered a certificate.
struct tls_certificate *tls_placeholder(void);

// tls_sni.c

// Copies a host name in lower case and without a trailing dot. Returns false if it is too long.
bool tls_name_normalize(const char *name, char out[static TLS_NAME_SIZE]);

// Sorts the names of a server context's certificates. False: no memory.
bool tls_sni_index(struct tls_context *context);
// Makes `ctx` choose among those certificates for each handshake.
void tls_sni_enable(struct tls_context *context, SSL_CTX *ctx);

// tls_tickets.c

// Ticket keys change once per period. A ticket is accepted in its own period and in the next one.
#define TLS_TICKETS_PERIOD_S (6u * 3600u)

void tls_tickets_enable(SSL_CTX *ctx);

// tls_worker.c. Each function returns the calling worker's copy, or else the shared original. The
// result is borrowed until the next call, or the end of the loop iteration.

struct tls_pair {
    X509 *leaf;
    EVP_PKEY *key;
};

SSL_CTX *tls_worker_ctx(struct tls_context *context);
struct tls_pair tls_worker_pair(const struct tls_certificate *certificate);
