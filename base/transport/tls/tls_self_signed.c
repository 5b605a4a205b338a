// Self-signed certificates: for TLS-ALPN-01, and in place of one that ACME has yet to deliver.
#include <openssl/x509v3.h>
#include <stdlib.h>

#include "base/hash/random.h"
#include "base/transport/tls/tls_priv.h"

#define DAY_S 86400L

static struct intern_table placeholders = {.lock = PTHREAD_MUTEX_INITIALIZER};

static bool sign(X509 *leaf, EVP_PKEY *key, const char *subject, const char *const *extensions)
{
    uint64_t serial = random_os_u64();
    X509_NAME *name = X509_get_subject_name(leaf);
    bool good =
        X509_set_version(leaf, X509_VERSION_3) &&
        ASN1_INTEGER_set_uint64(X509_get_serialNumber(leaf), serial | 1) &&
        X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const uint8_t *)subject, -1, -1, 0) &&
        X509_set_issuer_name(leaf, name) && X509_gmtime_adj(X509_getm_notBefore(leaf), -DAY_S) &&
        X509_gmtime_adj(X509_getm_notAfter(leaf), 365 * DAY_S) && X509_set_pubkey(leaf, key);
    for (; good && extensions && *extensions; extensions += 2) {
        X509_EXTENSION *extension = X509V3_EXT_nconf(NULL, NULL, extensions[0], extensions[1]);
        good = extension && X509_add_ext(leaf, extension, -1);
        X509_EXTENSION_free(extension);
    }
    return good && X509_sign(leaf, key, EVP_sha256()) > 0;
}

struct tls_certificate *tls_self_sign(const char *subject, const char *const *extensions)
{
    struct tls_certificate *certificate = calloc(1, sizeof(*certificate));
    if (!certificate)
        return NULL;
    intern_add(NULL, &certificate->entry, span_of(NULL, 0));
    certificate->leaf = X509_new();
    certificate->key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    if (certificate->leaf && certificate->key &&
        sign(certificate->leaf, certificate->key, subject, extensions))
        return certificate;
    tls_certificate_release(certificate);
    return NULL;
}

struct tls_certificate *tls_placeholder(void)
{
    static const char subject[] = "Weir has no ACME certificate yet";
    struct intern_entry *known = intern_find(&placeholders, span_of_string(subject));
    if (known)
        return (struct tls_certificate *)known;
    struct tls_certificate *certificate = tls_self_sign(subject, NULL);
    if (certificate)
        intern_add(&placeholders, &certificate->entry, span_of_string(subject));
    return certificate;
}
