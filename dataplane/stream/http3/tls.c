// The TLS handshake of QUIC (RFC 9001). GnuTLS runs the protocol. The listener's OpenSSL context
// selects the certificate, signs, and verifies the client, as it does for TCP.
#include <gnutls/abstract.h>
#include <ngtcp2/ngtcp2_crypto_gnutls.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/containers/intern.h"
#include "base/os/monitor_client.h"
#include "base/transport/tls/tls_external.h"
#include "dataplane/stream/http3/http3_priv.h"

#define PRIORITY_SIZE    1024U
#define SERVER_NAME_SIZE 256U
#define CLIENT_CHAIN_MAX 16U

#define DEFAULT_SUITES "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
#define DEFAULT_GROUPS "X25519:P-256:X448:P-384:P-521"

// A certificate in the form of GnuTLS. It is made by the first handshake that needs it, because a
// listener can have thousands.
struct signer {
    const struct tls_context *context;
    uint32_t index;
    gnutls_privkey_t key;
    uint32_t length;
    gnutls_pcert_st chain[];
};

struct http3_tls {
    struct intern_entry references;
    struct tls_context *context; // one reference
    gnutls_priority_t priority;
    gnutls_certificate_credentials_t credentials;
    enum config_client_certificate client;
    uint32_t count;
    _Atomic(struct signer *) keys[]; // by certificate; written once, by any worker
};

// The names of OpenSSL and of GnuTLS.
struct algorithm {
    const char *name, *keyword;
};

static const struct algorithm suites[] = {
    {"TLS_AES_128_GCM_SHA256", "AES-128-GCM"},
    {"TLS_AES_256_GCM_SHA384", "AES-256-GCM"},
    {"TLS_CHACHA20_POLY1305_SHA256", "CHACHA20-POLY1305"},
    {"TLS_AES_128_CCM_SHA256", "AES-128-CCM"},
    {NULL, NULL},
};

static const struct algorithm groups[] = {
    {"X25519", "GROUP-X25519"},
    {"X448", "GROUP-X448"},
    {"P-256", "GROUP-SECP256R1"},
    {"prime256v1", "GROUP-SECP256R1"},
    {"secp256r1", "GROUP-SECP256R1"},
    {"P-384", "GROUP-SECP384R1"},
    {"secp384r1", "GROUP-SECP384R1"},
    {"P-521", "GROUP-SECP521R1"},
    {"secp521r1", "GROUP-SECP521R1"},
    {"ffdhe2048", "GROUP-FFDHE2048"},
    {"ffdhe3072", "GROUP-FFDHE3072"},
    {"ffdhe4096", "GROUP-FFDHE4096"},
    {NULL, NULL},
};

// Appends the keywords for a list to `priority`, and returns false if there is none. `errbuf` names
// an element without a keyword. OpenSSL 3.5 also has the marks `*` and `?`, and the separator `/`.
static bool translate(const char *list, const struct algorithm *table, char *priority, char *errbuf)
{
    const size_t before = strlen(priority);
    for (const char *at = list; *(at += strspn(at, ":/*? ")); at += strcspn(at, ":/ ")) {
        struct span name = span_of(at, strcspn(at, ":/ "));
        const struct algorithm *row = table;
        while (row->name && !http_same(name, span_of_string(row->name)))
            row++;
        size_t size = strlen(priority);
        if (row->name)
            (void)snprintf(priority + size, PRIORITY_SIZE - size, ":+%s", row->keyword);
        else
            (void)snprintf(errbuf, ERRBUF_SIZE, "HTTP/3 cannot use `%.*s`", (int)name.size, at);
        if (*at == '-') // it removes a group, which must not stay in use
            return false;
    }
    return strlen(priority) > before;
}

bool http3_tls_check_list(const char *list, bool has_groups, char *errbuf)
{
    char priority[PRIORITY_SIZE] = "";
    return translate(list, has_groups ? groups : suites, priority, errbuf);
}

// Without lists the client's order applies, so a phone gets ChaCha20 and no second round trip.
static enum error create_priority(struct http3_tls *tls, const struct config_listener *listener,
                                  char *errbuf)
{
    const struct config_listener_tls *config = &listener->tls;
    char priority[PRIORITY_SIZE];
    (void)snprintf(
        priority, sizeof(priority),
        "NORMAL:%%DISABLE_TLS13_COMPAT_MODE%s:-VERS-ALL:+VERS-TLS1.3:-CIPHER-ALL:-GROUP-ALL",
        config->ciphersuites || config->groups ? ":%SERVER_PRECEDENCE" : "");
    if (!translate(config->ciphersuites ? config->ciphersuites : DEFAULT_SUITES, suites, priority,
                   errbuf) ||
        !translate(config->groups ? config->groups : DEFAULT_GROUPS, groups, priority, errbuf))
        return ERROR_INVALID;
    int error = gnutls_priority_init(&tls->priority, priority, NULL);
    if (error)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                             "listener %s: GnuTLS refuses the settings for HTTP/3: %s",
                             listener->name, gnutls_strerror(error));
    return ERROR_NONE;
}

static int sign(const struct signer *keys, const char *digest, const gnutls_datum_t *input,
                gnutls_datum_t *signature)
{
    uint8_t bytes[TLS_SIGNATURE_MAX];
    size_t size =
        tls_sign(keys->context, keys->index, digest, span_of(input->data, input->size), bytes);
    signature->data = size > 0 ? gnutls_malloc(size) : NULL;
    if (!signature->data)
        return GNUTLS_E_PK_SIGN_FAILED;
    memcpy(signature->data, bytes, size);
    signature->size = (unsigned)size;
    return 0;
}

static int sign_message(gnutls_privkey_t key, gnutls_sign_algorithm_t algorithm, void *keys,
                        unsigned flags, const gnutls_datum_t *message, gnutls_datum_t *signature)
{
    return sign(keys, NULL, message, signature);
}

static int sign_hash(gnutls_privkey_t key, gnutls_sign_algorithm_t algorithm, void *keys,
                     unsigned flags, const gnutls_datum_t *hash, gnutls_datum_t *signature)
{
    const char *digest = gnutls_digest_get_name(gnutls_sign_get_hash_algorithm(algorithm));
    return digest ? sign(keys, digest, hash, signature) : GNUTLS_E_PK_SIGN_FAILED;
}

static int describe_key(gnutls_privkey_t key, unsigned flags, void *context)
{
    const struct signer *keys = context;
    unsigned bits = 0;
    int algorithm = gnutls_pubkey_get_pk_algorithm(keys->chain[0].pubkey, &bits);
    if (flags & GNUTLS_PRIVKEY_INFO_HAVE_SIGN_ALGO) // GnuTLS has matched it with the certificate
        return 1;
    if (flags & GNUTLS_PRIVKEY_INFO_PK_ALGO)
        return algorithm;
    return flags & GNUTLS_PRIVKEY_INFO_PK_ALGO_BITS ? (int)bits : -1;
}

static void keys_destroy(struct signer *keys)
{
    if (!keys)
        return;
    for (uint32_t i = 0; i < keys->length; i++)
        gnutls_pcert_deinit(&keys->chain[i]);
    gnutls_privkey_deinit(keys->key);
    free(keys);
}

static struct signer *keys_create(const struct tls_context *context, uint32_t index)
{
    uint32_t length = tls_chain_length(context, index);
    struct signer *keys = calloc(1, sizeof(*keys) + (length * sizeof(keys->chain[0])));
    if (!keys)
        return NULL;
    keys->context = context;
    keys->index = index;
    bool good = true;
    while (good && keys->length < length) {
        size_t size = 0;
        gnutls_datum_t der = {.data = tls_chain_der(context, index, keys->length, &size)};
        der.size = (unsigned)size;
        good = der.data && gnutls_pcert_import_x509_raw(&keys->chain[keys->length], &der,
                                                        GNUTLS_X509_FMT_DER, 0) == 0;
        keys->length += good;
        free(der.data);
    }
    if (good && gnutls_privkey_init(&keys->key) == 0 &&
        gnutls_privkey_import_ext4(keys->key, keys, sign_message, sign_hash, NULL, NULL,
                                   describe_key, 0) == 0)
        return keys;
    keys_destroy(keys);
    return NULL;
}

static struct signer *keys_of(struct http3_tls *tls, uint32_t index)
{
    struct signer *known = atomic_load(&tls->keys[index]);
    struct signer *made = known ? NULL : keys_create(tls->context, index);
    if (made && atomic_compare_exchange_strong(&tls->keys[index], &known, made))
        return made;
    keys_destroy(made);
    return known;
}

static struct http3_session *session_of(gnutls_session_t handshake)
{
    return ((ngtcp2_crypto_conn_ref *)gnutls_session_get_ptr(handshake))->user_data;
}

// Returns `name`, or NULL if the client has sent none.
static const char *read_server_name(gnutls_session_t handshake, char name[static SERVER_NAME_SIZE])
{
    size_t size = SERVER_NAME_SIZE;
    unsigned type;
    return gnutls_server_name_get(handshake, name, &size, &type, 0) == 0 ? name : NULL;
}

static int select_certificate(gnutls_session_t handshake, const gnutls_datum_t *issuers,
                              int issuer_count, const gnutls_pk_algorithm_t *algorithms,
                              int algorithm_count, gnutls_pcert_st **chain, unsigned *length,
                              gnutls_privkey_t *key)
{
    struct http3_tls *tls = session_of(handshake)->tls;
    struct tls_signatures accepted = {false, false};
    gnutls_sign_algorithm_t scheme;
    for (size_t i = 0; gnutls_sign_algorithm_get_requested(handshake, i, &scheme) == 0; i++) {
        accepted.ecdsa |= gnutls_sign_get_pk_algorithm(scheme) == GNUTLS_PK_ECDSA;
        accepted.rsa |= gnutls_sign_get_pk_algorithm(scheme) == GNUTLS_PK_RSA_PSS;
    }
    char name[SERVER_NAME_SIZE];
    struct signer *keys =
        keys_of(tls, tls_sni_select(tls->context, read_server_name(handshake, name), accepted));
    if (!keys)
        return -1;
    *chain = keys->chain;
    *length = keys->length;
    *key = keys->key;
    return 0;
}

static int verify_client(gnutls_session_t handshake)
{
    struct http3_session *session = session_of(handshake);
    unsigned count = 0;
    const gnutls_datum_t *ders = gnutls_certificate_get_peers(handshake, &count);
    if (!ders || count == 0)
        return session->tls->client == CONFIG_CLIENT_CERTIFICATE_REQUIRED;
    struct span chain[CLIENT_CHAIN_MAX];
    count = MIN(count, CLIENT_CHAIN_MAX);
    for (unsigned i = 0; i < count; i++)
        chain[i] = span_of(ders[i].data, ders[i].size);
    tls_client_destroy(session->certificate);
    session->certificate =
        tls_verify_client(session->tls->context, chain, count, &session->failure.detail);
    session->failure.refused_certificate = session->failure.detail != NULL;
    return session->certificate == NULL;
}

static enum error set_up(struct http3_tls *tls, const struct config *config,
                         const struct config_listener *listener, char *errbuf)
{
    for (uint32_t i = 0; i < tls->count; i++) {
        if (!tls_key_suits_1_3(tls->context, i))
            return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                                 "listener %s: HTTP/3 cannot use the key of certificate %s; use "
                                 "RSA, EdDSA, or ECDSA with P-256, P-384 or P-521",
                                 listener->name,
                                 config->certificates[listener->tls.certificates[i]].name);
    }
    if (gnutls_certificate_allocate_credentials(&tls->credentials) != 0)
        return ERROR_NO_MEMORY;
    gnutls_certificate_set_retrieve_function2(tls->credentials, select_certificate);
    gnutls_certificate_set_verify_function(tls->credentials, verify_client);
    if (tls->client != CONFIG_CLIENT_CERTIFICATE_OFF) // only for the names that a client is shown
        gnutls_certificate_set_x509_trust_file(tls->credentials,
                                               privileged_path(listener->tls.client_authorities),
                                               GNUTLS_X509_FMT_PEM);
    return create_priority(tls, listener, errbuf);
}

enum error http3_tls_create(const struct config *config, const struct config_listener *listener,
                            struct tls_context *context, struct http3_tls **tls, char *errbuf)
{
    uint32_t count = listener->tls.certificate_count;
    struct http3_tls *made = calloc(1, sizeof(*made) + (count * sizeof(made->keys[0])));
    if (!made)
        return ERROR_NO_MEMORY;
    intern_add(NULL, &made->references, span_of(NULL, 0));
    made->context = tls_context_acquire(context);
    made->client = listener->tls.client;
    made->count = count;
    enum error error = set_up(made, config, listener, errbuf);
    if (error)
        http3_tls_release(made);
    else
        *tls = made;
    return error;
}

void http3_tls_release(struct http3_tls *tls)
{
    if (!tls || !intern_release(&tls->references))
        return;
    for (uint32_t i = 0; i < tls->count; i++)
        keys_destroy(atomic_load(&tls->keys[i]));
    if (tls->priority)
        gnutls_priority_deinit(tls->priority);
    if (tls->credentials)
        gnutls_certificate_free_credentials(tls->credentials);
    tls_context_release(tls->context);
    free(tls);
}

static ngtcp2_conn *connection_of(ngtcp2_crypto_conn_ref *reference)
{
    return ((struct http3_session *)reference->user_data)->quic;
}

// A resumed session is not verified again, so only listeners without client certificates resume.
static bool resumes(const struct http3_tls *tls)
{
    return tls->client == CONFIG_CLIENT_CERTIFICATE_OFF;
}

static bool enable_tickets(gnutls_session_t handshake)
{
    uint8_t key[TLS_EXTERNAL_TICKETS_SIZE];
    tls_tickets_derive(key);
    const gnutls_datum_t datum = {key, sizeof(key)};
    bool good = gnutls_session_ticket_enable_server(handshake, &datum) == 0;
    explicit_bzero(key, sizeof(key));
    return good;
}

bool handshake_start(struct http3_session *session, struct http3_tls *tls)
{
    static const gnutls_datum_t protocol = {(unsigned char *)"h3", 2};
    intern_acquire(&tls->references);
    session->tls = tls;
    session->reference = (ngtcp2_crypto_conn_ref){connection_of, session};
    gnutls_session_t handshake;
    if (gnutls_init(&handshake, GNUTLS_SERVER | GNUTLS_NO_AUTO_SEND_TICKET) != 0)
        return false;
    session->handshake = handshake;
    gnutls_session_set_ptr(handshake, &session->reference);
    ngtcp2_conn_set_tls_native_handle(session->quic, handshake);
    gnutls_handshake_set_timeout(handshake, 0); // ngtcp2 has the timeout
    if (tls->client != CONFIG_CLIENT_CERTIFICATE_OFF)
        gnutls_certificate_server_set_request(
            handshake, tls->client == CONFIG_CLIENT_CERTIFICATE_REQUIRED ? GNUTLS_CERT_REQUIRE
                                                                         : GNUTLS_CERT_REQUEST);
    return gnutls_priority_set(handshake, tls->priority) == 0 &&
           gnutls_credentials_set(handshake, GNUTLS_CRD_CERTIFICATE, tls->credentials) == 0 &&
           gnutls_alpn_set_protocols(handshake, &protocol, 1, GNUTLS_ALPN_MANDATORY) == 0 &&
           ngtcp2_crypto_gnutls_configure_server_session(handshake) == 0 &&
           (!resumes(tls) || enable_tickets(handshake));
}

bool handshake_complete(struct http3_session *session)
{
    gnutls_datum_t protocol;
    if (gnutls_alpn_get_selected_protocol(session->handshake, &protocol) != 0) {
        ngtcp2_conn_set_tls_alert(session->quic, GNUTLS_A_NO_APPLICATION_PROTOCOL);
        return false;
    }
    const char *cipher = gnutls_cipher_get_name(gnutls_cipher_get(session->handshake));
    const struct algorithm *suite = suites;
    while (suite->name && strcmp(suite->keyword, cipher) != 0)
        suite++;
    session->suite = suite->name ? suite->name : "";
    if (resumes(session->tls)) // without a ticket, the next handshake is a full one
        gnutls_session_ticket_send(session->handshake, 1, 0);
    char name[SERVER_NAME_SIZE];
    if (!read_server_name(session->handshake, name))
        return true;
    session->server_name = strdup(name);
    return session->server_name;
}

void handshake_free(struct http3_session *session)
{
    if (!session->handshake)
        return;
    ngtcp2_conn_set_tls_native_handle(session->quic, NULL);
    gnutls_deinit(session->handshake);
    session->handshake = NULL;
}

bool http3_session_covers_host(const struct http3_session *session, struct span host)
{
    const char *name = session->server_name;
    return !name || span_equal(host, span_of_string(name)) ||
           tls_sni_covers(session->tls->context, name, host);
}

bool http3_session_is_admitted(const struct http3_session *session,
                               const struct tls_context *context)
{
    return tls_still_admits_external(context, session->tls->context, session->suite,
                                     session->certificate);
}
