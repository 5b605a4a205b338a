// Loads certificates, keys and CA bundles from PEM files. Parsing costs far more than reading, so
// the results are shared by the digest of the files' contents (base/containers/intern.h).
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/os/file_stamp.h"
#include "base/os/monitor_client.h"
#include "base/transport/tls/tls_chain.h"
#include "base/transport/tls/tls_priv.h"

#define PEM_BYTES_MAX (16 << 20)
#define NO_MEMORY     "out of memory"

static struct intern_table certificates = {.lock = PTHREAD_MUTEX_INITIALIZER};
static struct intern_table trusts = {.lock = PTHREAD_MUTEX_INITIALIZER};

struct pem {
    uint8_t *bytes; // owned
    size_t size;
};

// The first error is the cause; the others are its consequences.
const char *tls_error_reason(void)
{
    unsigned long error = ERR_peek_error();
    const char *text =
        ERR_SYSTEM_ERROR(error) ? strerror(ERR_GET_REASON(error)) : ERR_reason_error_string(error);
    ERR_clear_error();
    return text ? text : NO_MEMORY;
}

static const char *read_regular(int fd, struct pem *pem)
{
    struct stat status;
    if (fstat(fd, &status) != 0)
        return strerror(errno);
    if (!S_ISREG(status.st_mode))
        return "not a regular file";
    if (status.st_size > PEM_BYTES_MAX)
        return "the file is larger than 16 MiB";
    pem->bytes = malloc((size_t)status.st_size + 1);
    if (!pem->bytes)
        return NO_MEMORY;
    for (ssize_t got = 1; got > 0 && pem->size < (size_t)status.st_size; pem->size += (size_t)got) {
        got = read(fd, pem->bytes + pem->size, (size_t)status.st_size - pem->size);
        if (got < 0)
            return strerror(errno);
    }
    return NULL;
}

// Returns why a file cannot be read, or NULL. Never waits for the writer of a pipe. The caller
// calls pem_fini() in either case.
static const char *pem_read(const char *path, struct pem *pem)
{
    int fd = privileged_open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return strerror(errno);
    const char *reason = read_regular(fd, pem);
    close(fd);
    return reason;
}

static void pem_fini(struct pem *pem)
{
    if (pem->bytes)
        OPENSSL_cleanse(pem->bytes, pem->size);
    free(pem->bytes);
}

// There is no terminal to ask. Notes that a passphrase was needed.
static int on_passphrase(char *out, int size, int writes, void *needed)
{
    if (needed)
        *(bool *)needed = true;
    return -1;
}

// Returns why reading has stopped before the end of a PEM file, or NULL.
static const char *pem_end_fault(void)
{
    unsigned long last = ERR_peek_last_error();
    if (ERR_GET_LIB(last) != ERR_LIB_PEM || ERR_GET_REASON(last) != PEM_R_NO_START_LINE)
        return tls_error_reason();
    ERR_clear_error();
    return NULL;
}

// Appends every certificate of a file to `found`. Returns why it failed, or NULL.
static const char *parse_certificates(const struct pem *pem, STACK_OF(X509) * found)
{
    BIO *bio = BIO_new_mem_buf(pem->bytes, (int)pem->size);
    X509 *next = NULL;
    ERR_clear_error();
    while (bio && (next = PEM_read_bio_X509_AUX(bio, NULL, on_passphrase, NULL)) != NULL) {
        if (sk_X509_push(found, next) <= 0)
            break;
    }
    X509_free(next);
    BIO_free(bio);
    const char *reason = pem_end_fault();
    return reason || sk_X509_num(found) > 0 ? reason : "the file contains no PEM certificate";
}

static int64_t seconds_of(const ASN1_TIME *time)
{
    struct tm parts;
    return ASN1_TIME_to_tm(time, &parts) == 1 ? (int64_t)timegm(&parts) : 0;
}

// A chain is valid while all of its certificates are, and a bundle while any is. Neither is empty.
static struct tls_validity validity_of(const STACK_OF(X509) * file, bool is_bundle)
{
    struct tls_validity validity = {0};
    for (int i = 0; i < sk_X509_num(file); i++) {
        int64_t from = seconds_of(X509_get0_notBefore(sk_X509_value(file, i)));
        int64_t until = seconds_of(X509_get0_notAfter(sk_X509_value(file, i)));
        if (i == 0 || (is_bundle ? from < validity.not_before : from > validity.not_before))
            validity.not_before = from;
        if (i == 0 || (is_bundle ? until > validity.not_after : until < validity.not_after))
            validity.not_after = until;
    }
    return validity;
}

const char *tls_file_validity(const char *path, bool is_bundle, struct tls_validity *validity)
{
    struct pem pem = {.bytes = NULL};
    STACK_OF(X509) *found = sk_X509_new_null();
    const char *reason = found ? pem_read(path, &pem) : NO_MEMORY;
    if (!reason)
        reason = parse_certificates(&pem, found);
    if (!reason)
        *validity = validity_of(found, is_bundle);
    sk_X509_pop_free(found, X509_free);
    pem_fini(&pem);
    return reason;
}

char *tls_chain_file_flaw(const char *path)
{
    struct pem pem = {.bytes = NULL};
    STACK_OF(X509) *found = sk_X509_new_null();
    char *flaw = found && !pem_read(path, &pem) && !parse_certificates(&pem, found)
                     ? tls_chain_check(span_of(pem.bytes, pem.size), found)
                     : NULL;
    sk_X509_pop_free(found, X509_free);
    pem_fini(&pem);
    return flaw;
}

// Skips a name that no client can ask for. False: no memory.
static bool add_name(struct tls_certificate *certificate, const char *name, size_t size)
{
    char normal[TLS_NAME_SIZE];
    if (size == 0 || strnlen(name, size + 1) != size || !tls_name_normalize(name, normal))
        return true;
    certificate->names[certificate->name_count] = strdup(normal);
    return certificate->names[certificate->name_count++] != NULL;
}

// RFC 6125 section 6.4.4: the common name counts only if there is no subjectAltName.
static bool read_names(struct tls_certificate *certificate)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate->leaf, NID_subject_alt_name, NULL, NULL);
    int count = names ? sk_GENERAL_NAME_num(names) : 0;
    certificate->names = calloc((size_t)count + 1, sizeof(*certificate->names));
    bool good = certificate->names != NULL;
    for (int i = 0; good && i < count; i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type == GEN_DNS)
            good = add_name(certificate, (const char *)ASN1_STRING_get0_data(name->d.dNSName),
                            (size_t)ASN1_STRING_length(name->d.dNSName));
    }
    char common[TLS_NAME_SIZE];
    if (good && !names &&
        X509_NAME_get_text_by_NID(X509_get_subject_name(certificate->leaf), NID_commonName, common,
                                  sizeof(common)) > 0)
        good = add_name(certificate, common, strlen(common));
    GENERAL_NAMES_free(names);
    return good;
}

static const char *parse_chain(const struct pem *pem, struct tls_certificate *certificate)
{
    certificate->chain = sk_X509_new_null();
    const char *reason =
        certificate->chain ? parse_certificates(pem, certificate->chain) : NO_MEMORY;
    if (reason)
        return reason;
    certificate->validity = validity_of(certificate->chain, false);
    certificate->flaw = tls_chain_check(span_of(pem->bytes, pem->size), certificate->chain);
    certificate->leaf = sk_X509_shift(certificate->chain);
    if (sk_X509_num(certificate->chain) == 0) {
        sk_X509_free(certificate->chain);
        certificate->chain = NULL;
    }
    if (!X509_get0_pubkey(certificate->leaf))
        return "the certificate's public key cannot be decoded";
    return read_names(certificate) ? NULL : NO_MEMORY;
}

static bool key_fits_a_later_certificate(const struct tls_certificate *certificate)
{
    for (int i = 0; certificate->key && i < sk_X509_num(certificate->chain); i++) {
        if (X509_check_private_key(sk_X509_value(certificate->chain, i), certificate->key) == 1)
            return true;
    }
    return false;
}

static const char *parse_key(const struct pem *pem, struct tls_certificate *certificate)
{
    bool encrypted = false;
    BIO *bio = BIO_new_mem_buf(pem->bytes, (int)pem->size);
    if (!bio)
        return NO_MEMORY;
    certificate->key = PEM_read_bio_PrivateKey(bio, NULL, on_passphrase, &encrypted);
    BIO_free(bio);
    if (!certificate->key)
        return encrypted ? "the key is protected by a passphrase"
                         : "the file contains no PEM private key";
    if (X509_check_private_key(certificate->leaf, certificate->key) != 1)
        return "the key does not match the certificate";
    return NULL;
}

const char *tls_certificate_try(const struct tls_certificate *certificate, SSL_CTX *ctx)
{
    SSL *ssl = ctx ? SSL_new(ctx) : NULL;
    bool good = ssl && SSL_use_cert_and_key(ssl, certificate->leaf, certificate->key,
                                            certificate->chain, 1) == 1;
    SSL_free(ssl);
    return good ? NULL : tls_error_reason();
}

// Applies OpenSSL's security level, which refuses short keys and weak signatures.
static const char *check_strength(const struct tls_certificate *certificate)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_server_method());
    const char *reason = tls_certificate_try(certificate, ctx);
    SSL_CTX_free(ctx);
    return reason;
}

static void certificate_destroy(struct tls_certificate *certificate)
{
    X509_free(certificate->leaf);
    sk_X509_pop_free(certificate->chain, X509_free);
    EVP_PKEY_free(certificate->key);
    for (uint32_t i = 0; i < certificate->name_count; i++)
        free(certificate->names[i]);
    free(certificate->names);
    free(certificate->flaw);
    free(certificate);
}

static struct tls_certificate *parse_pair(const struct pem *chain, const struct pem *key,
                                          struct tls_fault *fault)
{
    struct tls_certificate *made = calloc(1, sizeof(*made));
    fault->reason = made ? parse_chain(chain, made) : NO_MEMORY;
    if (!fault->reason) {
        fault->reason = parse_key(key, made);
        fault->in_key = fault->reason && !key_fits_a_later_certificate(made);
        if (fault->reason && !fault->in_key)
            fault->reason = "the key's certificate is not the first in the file";
    }
    ERR_clear_error();
    if (!fault->reason)
        fault->reason = check_strength(made);
    if (!fault->reason)
        return made;
    if (made)
        certificate_destroy(made);
    return NULL;
}

static struct tls_certificate *find_or_parse_pair(const struct pem *chain, const struct pem *key,
                                                  struct tls_fault *fault)
{
    uint8_t parts[2][SHA256_DIGEST_LENGTH];
    uint8_t digest[SHA256_DIGEST_LENGTH];
    SHA256(chain->bytes, chain->size, parts[0]);
    SHA256(key->bytes, key->size, parts[1]);
    SHA256((const uint8_t *)parts, sizeof(parts), digest);
    struct intern_entry *known = intern_find(&certificates, span_of(digest, sizeof(digest)));
    if (known)
        return (struct tls_certificate *)known;
    struct tls_certificate *made = parse_pair(chain, key, fault);
    if (made) {
        memcpy(made->digest, digest, sizeof(digest));
        intern_add(&certificates, &made->entry, span_of(made->digest, sizeof(digest)));
    }
    return made;
}

struct tls_certificate *tls_certificate_load(const char *chain, const char *key,
                                             struct tls_fault *fault)
{
    struct pem chain_pem = {.bytes = NULL};
    struct pem key_pem = {.bytes = NULL};
    *fault = (struct tls_fault){.reason = pem_read(chain, &chain_pem)};
    if (!fault->reason) {
        fault->reason = pem_read(key, &key_pem);
        fault->in_key = fault->reason != NULL;
    }
    struct tls_certificate *certificate =
        fault->reason ? NULL : find_or_parse_pair(&chain_pem, &key_pem, fault);
    pem_fini(&chain_pem);
    pem_fini(&key_pem);
    return certificate;
}

void tls_certificate_release(struct tls_certificate *certificate)
{
    if (certificate && intern_release(&certificate->entry))
        certificate_destroy(certificate);
}

const char *tls_fault_remedy(const struct tls_fault *fault)
{
    return fault->in_key ? "use a PEM file with this certificate's key, without a passphrase"
                         : "use a PEM file with the certificate, followed by its intermediates";
}

struct tls_validity tls_certificate_validity(const struct tls_certificate *certificate)
{
    return certificate ? certificate->validity : (struct tls_validity){0};
}

const char *tls_certificate_name(const struct tls_certificate *certificate, uint32_t index)
{
    return index < certificate->name_count ? certificate->names[index] : NULL;
}

static bool add_authority(struct tls_trust *trust, X509 *authority)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    X509_NAME *subject = X509_NAME_dup(X509_get_subject_name(authority));
    if (!subject || sk_X509_NAME_push(trust->subjects, subject) <= 0) {
        X509_NAME_free(subject);
        return false;
    }
    if (X509_STORE_add_cert(trust->store, authority) != 1 ||
        X509_digest(authority, EVP_sha256(), digest, NULL) != 1)
        return false;
    // A sum, not an XOR: a CA that is listed twice must not cancel itself out.
    for (size_t i = 0; i < sizeof(trust->fingerprint); i++)
        trust->fingerprint[i] = (uint8_t)(trust->fingerprint[i] + digest[i]);
    return true;
}

static const char *parse_trust(const struct pem *pem, struct tls_trust *trust)
{
    STACK_OF(X509) *found = trust->authorities = sk_X509_new_null();
    trust->subjects = sk_X509_NAME_new_null();
    const char *reason = found && trust->subjects ? parse_certificates(pem, found) : NO_MEMORY;
    for (int i = 0; !reason && i < sk_X509_num(found); i++)
        reason = add_authority(trust, sk_X509_value(found, i)) ? NULL : tls_error_reason();
    return reason;
}

// Adds the revocation lists of a file to `store`, and removes their CAs from `unlisted`. Either may
// be NULL. `first` starts as zeros, and gets the dates of the list that ends first.
static const char *parse_crls(const struct pem *pem, X509_STORE *store, STACK_OF(X509) * unlisted,
                              struct tls_validity *first)
{
    BIO *bio = BIO_new_mem_buf(pem->bytes, (int)pem->size);
    X509_CRL *crl;
    uint32_t count = 0;
    ERR_clear_error();
    for (bool good = bio; good && (crl = PEM_read_bio_X509_CRL(bio, NULL, on_passphrase, NULL));
         count++) {
        const ASN1_TIME *next_update = X509_CRL_get0_nextUpdate(crl);
        if (next_update && (!first->not_after || seconds_of(next_update) < first->not_after))
            *first = (struct tls_validity){seconds_of(X509_CRL_get0_lastUpdate(crl)),
                                           seconds_of(next_update)};
        for (int i = sk_X509_num(unlisted) - 1; i >= 0; i--) {
            if (X509_NAME_cmp(X509_get_subject_name(sk_X509_value(unlisted, i)),
                              X509_CRL_get_issuer(crl)) == 0)
                X509_free(sk_X509_delete(unlisted, i));
        }
        good = !store || X509_STORE_add_crl(store, crl) == 1;
        X509_CRL_free(crl);
    }
    BIO_free(bio);
    const char *reason = pem_end_fault();
    if (!reason && tls_count_pem_blocks(span_of(pem->bytes, pem->size), "X509 CRL") > count)
        return "the BEGIN line of a revocation list is indented, joined to other text or damaged";
    return reason || count > 0 ? reason : "the file contains no PEM revocation list";
}

static const char *add_crls(const struct pem *pem, struct tls_trust *trust)
{
    // A session from before a revocation must not resume.
    SHA256(pem->bytes, pem->size, trust->crl_digest);
    for (size_t i = 0; i < sizeof(trust->crl_digest); i++)
        trust->fingerprint[i] ^= trust->crl_digest[i];
    X509_STORE_set_flags(trust->store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    return parse_crls(pem, trust->store, NULL, &(struct tls_validity){0});
}

static void trust_destroy(struct tls_trust *trust)
{
    X509_STORE_free(trust->store);
    sk_X509_pop_free(trust->authorities, X509_free);
    sk_X509_NAME_pop_free(trust->subjects, X509_NAME_free);
    free(trust);
}

// `pem` is NULL for the system's store. `crls` may be NULL.
static struct tls_trust *find_or_parse_trust(const struct pem *pem, const struct pem *crls,
                                             struct span digest, const char **reason)
{
    struct intern_entry *known = intern_find(&trusts, digest);
    if (known)
        return (struct tls_trust *)known;
    struct tls_trust *made = calloc(1, sizeof(*made));
    *reason = NO_MEMORY;
    if (!made)
        return NULL;
    made->store = X509_STORE_new();
    if (made->store && pem)
        *reason = parse_trust(pem, made);
    else if (made->store)
        *reason = X509_STORE_set_default_paths(made->store) == 1 ? NULL : tls_error_reason();
    if (!*reason && crls)
        *reason = add_crls(crls, made);
    if (*reason) {
        trust_destroy(made);
        return NULL;
    }
    memcpy(made->digest, digest.data, digest.size);
    intern_add(&trusts, &made->entry, span_of(made->digest, digest.size));
    return made;
}

// The system's store is a bundle file and a directory; either may be missing. It counts as changed
// when the bundle's contents or the directory's stamp do.
static void digest_system_store(uint8_t digest[static SHA256_DIGEST_LENGTH])
{
    const char *file = getenv(X509_get_default_cert_file_env());
    const char *directory = getenv(X509_get_default_cert_dir_env());
    struct pem pem = {.bytes = NULL};
    const struct file_stamp stamp =
        file_stamp_of_path(directory ? directory : X509_get_default_cert_dir());
    uint8_t state[SHA256_DIGEST_LENGTH + sizeof(stamp)] = {0};
    if (!pem_read(file ? file : X509_get_default_cert_file(), &pem))
        SHA256(pem.bytes, pem.size, state);
    pem_fini(&pem);
    memcpy(state + SHA256_DIGEST_LENGTH, &stamp, sizeof(stamp));
    SHA256(state, sizeof(state), digest);
}

struct tls_trust *tls_trust_load(const char *path, const char *crl_path, const char **reason)
{
    struct pem pem = {.bytes = NULL};
    struct pem crls = {.bytes = NULL};
    struct tls_trust *trust = NULL;
    *reason = path ? pem_read(path, &pem) : NULL;
    if (!*reason && crl_path)
        *reason = pem_read(crl_path, &crls);
    if (!*reason) {
        uint8_t parts[2][SHA256_DIGEST_LENGTH] = {{0}};
        uint8_t digest[SHA256_DIGEST_LENGTH];
        if (path)
            SHA256(pem.bytes, pem.size, parts[0]);
        else
            digest_system_store(parts[0]);
        if (crl_path)
            SHA256(crls.bytes, crls.size, parts[1]);
        SHA256((const uint8_t *)parts, sizeof(parts), digest);
        trust = find_or_parse_trust(path ? &pem : NULL, crl_path ? &crls : NULL,
                                    span_of(digest, sizeof(digest)), reason);
    }
    pem_fini(&pem);
    pem_fini(&crls);
    return trust;
}

void tls_trust_release(struct tls_trust *trust)
{
    if (trust && intern_release(&trust->entry))
        trust_destroy(trust);
}

const char *tls_ca_file_fault(const char *path)
{
    const char *reason = NULL;
    tls_trust_release(tls_trust_load(path, NULL, &reason));
    return reason;
}

const char *tls_crl_file_fault(const char *path)
{
    return tls_file_dates(path, CONFIG_DATES_CRL, &(struct tls_validity){0});
}

const char *tls_file_dates(const char *path, enum config_file_dates kind,
                           struct tls_validity *validity)
{
    *validity = (struct tls_validity){0};
    if (kind != CONFIG_DATES_CRL)
        return tls_file_validity(path, kind == CONFIG_DATES_CA, validity);
    struct pem pem = {.bytes = NULL};
    const char *reason = pem_read(path, &pem);
    if (!reason)
        reason = parse_crls(&pem, NULL, NULL, validity);
    pem_fini(&pem);
    return reason;
}

struct tls_crl_gaps tls_crl_find_gaps(const char *path, const char *ca_path)
{
    struct tls_crl_gaps gaps = {.has_expired = false};
    struct pem crls = {.bytes = NULL}, cas = {.bytes = NULL};
    STACK_OF(X509) *unlisted = sk_X509_new_null();
    if (unlisted && ca_path && !pem_read(ca_path, &cas))
        parse_certificates(&cas, unlisted);
    struct tls_validity first = {0};
    if (!pem_read(path, &crls) && !parse_crls(&crls, NULL, unlisted, &first) &&
        sk_X509_num(unlisted) > 0)
        tls_format_subject(sk_X509_value(unlisted, 0), gaps.unlisted, sizeof(gaps.unlisted));
    gaps.has_expired = first.not_after && first.not_after <= time(NULL);
    sk_X509_pop_free(unlisted, X509_free);
    pem_fini(&cas);
    pem_fini(&crls);
    return gaps;
}
