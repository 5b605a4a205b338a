// Chooses the certificates for a handshake by the server name (SNI, RFC 6066 section 3). A name may
// have one certificate of each key type. All of them are given to OpenSSL, which takes the one that
// suits the negotiated cipher and signature algorithm.
#include <ctype.h>
#include <stdlib.h>

#include "base/transport/tls/tls_priv.h"

// A run of the context's sorted names that are equal.
struct candidates {
    const struct tls_name *first;
    uint32_t count;
};

bool tls_name_normalize(const char *name, char out[static TLS_NAME_SIZE])
{
    size_t size = strlen(name);
    if (size > 0 && name[size - 1] == '.')
        size--;
    if (size >= TLS_NAME_SIZE)
        return false;
    for (size_t i = 0; i < size; i++)
        out[i] = (char)tolower((unsigned char)name[i]);
    out[size] = '\0';
    return true;
}

static struct candidates find_name(const struct tls_context *context, const char *name)
{
    uint32_t low = 0;
    for (uint32_t high = context->name_count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        if (strcmp(context->names[middle].name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    uint32_t end = low;
    while (end < context->name_count && strcmp(context->names[end].name, name) == 0)
        end++;
    return (struct candidates){.first = context->names + low, .count = end - low};
}

static int key_type(const struct tls_context *context, const struct tls_name *name)
{
    return EVP_PKEY_get_base_id(context->certificates[name->certificate]->key);
}

static bool client_accepts(SSL *ssl, int type)
{
    int count = SSL_get_sigalgs(ssl, -1, NULL, NULL, NULL, NULL, NULL);
    bool signs = count == 0;
    for (int i = 0; i < count && !signs; i++) {
        int algorithm = NID_undef;
        SSL_get_sigalgs(ssl, i, &algorithm, NULL, NULL, NULL, NULL);
        signs = (algorithm == EVP_PKEY_RSA_PSS ? EVP_PKEY_RSA : algorithm) == type;
    }
    if (!signs || SSL_version(ssl) == TLS1_3_VERSION)
        return signs;
    const STACK_OF(SSL_CIPHER) *ciphers = SSL_get_client_ciphers(ssl);
    int wanted = type == EVP_PKEY_EC ? NID_auth_ecdsa : NID_auth_rsa;
    for (int i = 0; i < sk_SSL_CIPHER_num(ciphers); i++) {
        if (SSL_CIPHER_get_auth_nid(sk_SSL_CIPHER_value(ciphers, i)) == wanted)
            return true;
    }
    return false;
}

// Returns the first candidate whose signature the client accepts, or NULL.
static const struct tls_name *first_usable(const struct tls_context *context,
                                           struct candidates candidates,
                                           struct tls_signatures accepted)
{
    for (uint32_t i = 0; i < candidates.count; i++) {
        int type = key_type(context, &candidates.first[i]);
        if (type == EVP_PKEY_EC ? accepted.ecdsa : type != EVP_PKEY_RSA || accepted.rsa)
            return &candidates.first[i];
    }
    return NULL;
}

// Overwrites a part of `name`. Returns the wildcard that matches the name, or NULL.
static const char *to_wildcard(char *name)
{
    char *dot = strchr(name, '.');
    if (!dot || dot == name)
        return NULL;
    dot[-1] = '*';
    return dot - 1;
}

// The exact name is preferred to a wildcard. Returns none if the client can use neither.
static struct candidates find_requested(const struct tls_context *context, const char *requested,
                                        struct tls_signatures accepted)
{
    const struct candidates none = {.count = 0};
    char name[TLS_NAME_SIZE];
    if (!requested || !tls_name_normalize(requested, name))
        return none;
    struct candidates exact = find_name(context, name);
    if (first_usable(context, exact, accepted))
        return exact;
    const char *pattern = to_wildcard(name);
    struct candidates wildcard = pattern ? find_name(context, pattern) : none;
    return first_usable(context, wildcard, accepted) ? wildcard : none;
}

// Other names get the first certificate, or one with the same name and another key type.
static struct candidates find_candidates(const struct tls_context *context, const char *requested,
                                         struct tls_signatures accepted)
{
    const struct tls_certificate *fallback = context->certificates[0];
    struct candidates found = find_requested(context, requested, accepted);
    return found.count == 0 && fallback->name_count > 0 ? find_name(context, fallback->names[0])
                                                        : found;
}

uint32_t tls_sni_select(const struct tls_context *context, const char *server_name,
                        struct tls_signatures accepted)
{
    struct candidates found = find_candidates(context, server_name, accepted);
    // ECDSA costs a fraction of RSA, and clients prefer it.
    const struct tls_name *chosen =
        first_usable(context, found, (struct tls_signatures){.ecdsa = accepted.ecdsa});
    if (!chosen)
        chosen = first_usable(context, found, accepted);
    return chosen ? chosen->certificate : 0;
}

static bool share_certificate(struct candidates a, struct candidates b)
{
    for (uint32_t i = 0; i < a.count; i++) {
        for (uint32_t j = 0; j < b.count; j++) {
            if (a.first[i].certificate == b.first[j].certificate)
                return true;
        }
    }
    return false;
}

bool tls_sni_covers(const struct tls_context *context, const char *server_name, struct span host)
{
    static const struct tls_name fallback = {.certificate = 0};
    char text[TLS_NAME_SIZE], wanted[TLS_NAME_SIZE], name[TLS_NAME_SIZE];
    if (host.size >= sizeof(text))
        return false;
    *(char *)mempcpy(text, host.data, host.size) = '\0';
    if (!tls_name_normalize(text, wanted) || !tls_name_normalize(server_name, name))
        return false;
    if (strcmp(wanted, name) == 0)
        return true;
    struct candidates selected = find_name(context, name);
    const char *wildcard = to_wildcard(name);
    if (selected.count == 0 && wildcard)
        selected = find_name(context, wildcard);
    if (selected.count == 0)
        selected = (struct candidates){.first = &fallback, .count = 1};
    if (share_certificate(selected, find_name(context, wanted)))
        return true;
    wildcard = to_wildcard(wanted);
    return wildcard && share_certificate(selected, find_name(context, wildcard));
}

static bool present(SSL *ssl, const struct tls_certificate *certificate)
{
    struct tls_pair pair = tls_worker_pair(certificate);
    return SSL_use_cert_and_key(ssl, pair.leaf, pair.key, certificate->chain, 1) == 1;
}

static int on_certificate(SSL *ssl, void *argument)
{
    const struct tls_context *context = argument;
    const struct tls_certificate *fallback = context->certificates[0];
    if (context->certificate_count == 1)
        return 1; // the SSL_CTX has it
    const struct tls_signatures accepted = {.ecdsa = client_accepts(ssl, EVP_PKEY_EC),
                                            .rsa = client_accepts(ssl, EVP_PKEY_RSA)};
    struct candidates found =
        find_candidates(context, SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name), accepted);
    if (found.count == 0)
        return present(ssl, fallback);
    // In reverse, so that the first certificate of each key type replaces the later ones.
    for (uint32_t i = found.count; i-- > 0;) {
        if (!present(ssl, context->certificates[found.first[i].certificate]))
            return 0;
    }
    return 1;
}

// Acknowledges the extension, which also makes OpenSSL keep the name in the session.
static int on_server_name(SSL *ssl, int *alert, void *argument)
{
    return SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name) ? SSL_TLSEXT_ERR_OK
                                                              : SSL_TLSEXT_ERR_NOACK;
}

static int compare_names(const void *left, const void *right)
{
    const struct tls_name *a = left;
    const struct tls_name *b = right;
    int order = strcmp(a->name, b->name);
    return order != 0 ? order : (int)a->certificate - (int)b->certificate;
}

bool tls_sni_index(struct tls_context *context)
{
    size_t count = 0;
    for (uint32_t i = 0; i < context->certificate_count; i++)
        count += context->certificates[i]->name_count;
    context->names = calloc(count + 1, sizeof(*context->names));
    if (!context->names)
        return false;
    for (uint32_t i = 0; i < context->certificate_count; i++) {
        const struct tls_certificate *certificate = context->certificates[i];
        for (uint32_t j = 0; j < certificate->name_count; j++)
            context->names[context->name_count++] = (struct tls_name){certificate->names[j], i};
    }
    qsort(context->names, count, sizeof(*context->names), compare_names);
    return true;
}

void tls_sni_enable(struct tls_context *context, SSL_CTX *ctx)
{
    SSL_CTX_set_tlsext_servername_callback(ctx, on_server_name);
    SSL_CTX_set_cert_cb(ctx, on_certificate, context);
}
