// OpenSSL builds and verifies the path as it does in a client, but without a trust anchor.
#include "base/transport/tls/tls_chain.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/bytes/list_reader.h"
#include "base/log.h"
#include "base/transport/tls/tls_priv.h"

// Ignores the missing trust anchor. The dates are checked separately, because OpenSSL skips those
// of the last certificate.
static int on_verify(int is_valid, X509_STORE_CTX *context)
{
    switch (X509_STORE_CTX_get_error(context)) {
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
        return 1;
    default:
        return is_valid;
    }
}

static char *describe(const X509 *certificate, const char *flaw)
{
    char subject[TLS_NAME_SIZE], *text;
    bool has_subject = certificate && tls_format_subject(certificate, subject, sizeof(subject));
    CHECK(asprintf(&text, "the chain is broken at %s: %s", has_subject ? subject : "a certificate",
                   flaw) >= 0);
    return text;
}

static bool is_root(X509 *certificate)
{
    return X509_self_signed(certificate, 0) == 1;
}

static bool issues(X509 *issuer, X509 *subject)
{
    return X509_cmp(issuer, subject) != 0 && X509_check_issued(issuer, subject) == X509_V_OK;
}

// Returns a certificate that has issued no other one in the file, or NULL. Duplicates and
// cross-signed certificates are outside the path too, but each has issued one.
static X509 *find_unrelated(STACK_OF(X509) * file)
{
    for (int i = 1; i < sk_X509_num(file); i++) {
        X509 *candidate = sk_X509_value(file, i);
        bool is_related = X509_cmp(candidate, sk_X509_value(file, 0)) == 0;
        for (int j = 0; !is_related && j < sk_X509_num(file); j++)
            is_related = issues(candidate, sk_X509_value(file, j));
        if (!is_related)
            return candidate;
    }
    return NULL;
}

// Public CAs link to the issuer's certificate, and always issue from an intermediate. A private
// root may issue directly.
static bool links_to_issuer(const X509 *certificate)
{
    AUTHORITY_INFO_ACCESS *links = X509_get_ext_d2i(certificate, NID_info_access, NULL, NULL);
    bool has_link = false;
    for (int i = 0; i < sk_ACCESS_DESCRIPTION_num(links); i++)
        has_link |= OBJ_obj2nid(sk_ACCESS_DESCRIPTION_value(links, i)->method) == NID_ad_ca_issuers;
    AUTHORITY_INFO_ACCESS_free(links);
    return has_link;
}

static char *check_path(STACK_OF(X509) * path, STACK_OF(X509) * file)
{
    const int length = sk_X509_num(path);
    for (int i = 1; i < length; i++) {
        X509 *issuer = sk_X509_value(path, i);
        if (!is_root(issuer) && X509_cmp_current_time(X509_get0_notAfter(issuer)) < 0)
            return describe(issuer, "this intermediate has expired");
    }
    if (is_root(sk_X509_value(path, length - 1)))
        return NULL; // the path is complete, so clients ignore the rest
    X509 *unrelated = find_unrelated(file);
    if (unrelated)
        return describe(unrelated, "it has issued no other certificate in the file");
    if (length == 1 && links_to_issuer(sk_X509_value(path, 0)))
        return strdup("the file has no intermediate certificate, so clients may not trust it");
    return NULL;
}

size_t tls_count_pem_blocks(struct span pem, const char *label)
{
    struct list_reader reader = {.rest = pem};
    size_t marks = 0; // two for each block
    for (struct span line; list_reader_next(&reader, &line);) {
        const uint8_t *found = memmem(line.data, line.size, label, strlen(label));
        if (found && !span_has_text(line, " REQUEST")) {
            line.size = (size_t)(found - line.data);
            marks += span_has_text(line, "BEGIN ") || span_has_text(line, "END ");
        }
    }
    return (marks + 1) / 2;
}

char *tls_chain_check(struct span pem, STACK_OF(X509) * file)
{
    const int count = sk_X509_num(file);
    if (tls_count_pem_blocks(pem, "CERTIFICATE") > (size_t)count)
        return strdup("a certificate in the file is skipped, because its BEGIN line is indented, "
                      "joined to other text or damaged");
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    X509_STORE *no_anchors = X509_STORE_new();
    char *flaw = NULL;
    if (context && no_anchors &&
        X509_STORE_CTX_init(context, no_anchors, sk_X509_value(file, 0), file) == 1) {
        X509_STORE_CTX_set_verify_cb(context, on_verify);
        flaw = X509_verify_cert(context) == 1
                   ? check_path(X509_STORE_CTX_get0_chain(context), file)
                   : describe(X509_STORE_CTX_get_current_cert(context),
                              X509_verify_cert_error_string(X509_STORE_CTX_get_error(context)));
    }
    X509_STORE_CTX_free(context);
    X509_STORE_free(no_anchors);
    ERR_clear_error();
    return flaw;
}

const char *tls_chain_flaw(const struct tls_certificate *certificate)
{
    return certificate ? certificate->flaw : NULL;
}

void tls_chain_log(const char *name, const char *flaw)
{
    if (flaw)
        log_warning("clients may refuse the certificate chain", LOG_STRING("certificate", name),
                    LOG_STRING("problem", flaw), LOG_STRING("remedy", TLS_CHAIN_REMEDY));
}

void tls_chain_log_file(const char *name, const char *path)
{
    char *flaw = tls_chain_file_flaw(path);
    tls_chain_log(name, flaw);
    free(flaw);
}

static bool has_intermediate_for(const struct tls_certificate *certificate, X509 *subject)
{
    for (int i = 0; i < sk_X509_num(certificate->chain); i++) {
        X509 *issuer = sk_X509_value(certificate->chain, i);
        if (issues(issuer, subject) && !is_root(issuer))
            return true;
    }
    return false;
}

bool tls_chain_loses_issuer(const struct tls_certificate *previous,
                            const struct tls_certificate *next)
{
    if (!previous || !next || previous == next)
        return false;
    for (int i = -1; i < (next->chain ? sk_X509_num(next->chain) : 0); i++) {
        X509 *subject = i < 0 ? next->leaf : sk_X509_value(next->chain, i);
        if (has_intermediate_for(previous, subject) && !has_intermediate_for(next, subject))
            return true;
    }
    return false;
}

bool tls_format_subject(const X509 *certificate, char *out, size_t size)
{
    BIO *text = BIO_new(BIO_s_mem());
    if (!text)
        return false;
    int length = 0;
    if (X509_NAME_print_ex(text, X509_get_subject_name(certificate), 0, XN_FLAG_RFC2253) >= 0)
        length = BIO_read(text, out, (int)size - 1);
    BIO_free(text);
    out[length > 0 ? length : 0] = '\0';
    return length > 0;
}
