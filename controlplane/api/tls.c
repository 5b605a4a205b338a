#include "controlplane/api/tls_priv.h"

#include <errno.h>
#include <gnutls/x509.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/os/file_stamp.h"
#include "base/transport/tls/tls_chain.h"
#include "controlplane/api/api.h"

#define FILES       3
#define UNIT_PREFIX "weir-" // an authority's other units do not mean us

struct tls_pair {
    gnutls_certificate_credentials_t credentials;
    bool asks;      // clients for certificates
    uint32_t users; // connections, and struct tls while it is the newest
};

struct tls {
    const char *paths[FILES];        // borrowed; certificate, key, clients' authority or NULL
    struct file_stamp stamps[FILES]; // as they were when `newest` was read
    char *texts[FILES];              // owned
    struct tls_pair *newest;
};

void tls_end(struct tls_pair *pair)
{
    if (--pair->users > 0)
        return;
    gnutls_certificate_free_credentials(pair->credentials);
    free(pair);
}

static gnutls_datum_t datum_of(char *text)
{
    return (gnutls_datum_t){.data = (unsigned char *)text, .size = (unsigned)strlen(text)};
}

// Takes the texts for certificates. `why` says what they are not.
static struct tls_pair *make_pair(char *const texts[FILES], const char *const paths[FILES],
                                  char *why)
{
    struct tls_pair *pair = calloc(1, sizeof(*pair));
    if (!pair || gnutls_certificate_allocate_credentials(&pair->credentials) != 0) {
        free(pair);
        error_explain(why, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
        return NULL;
    }
    pair->users = 1;
    pair->asks = texts[2];
    gnutls_datum_t certificate = datum_of(texts[0]), key = datum_of(texts[1]);
    int code = gnutls_certificate_set_x509_key_mem(pair->credentials, &certificate, &key,
                                                   GNUTLS_X509_FMT_PEM);
    if (code < 0) {
        error_explain(why, ERRBUF_SIZE, ERROR_INVALID,
                      "%s and %s are not a matching PEM certificate and key: %s", paths[0],
                      paths[1], gnutls_strerror(code));
    } else if (texts[2]) {
        gnutls_datum_t clients = datum_of(texts[2]);
        code =
            gnutls_certificate_set_x509_trust_mem(pair->credentials, &clients, GNUTLS_X509_FMT_PEM);
        if (code <= 0)
            error_explain(why, ERRBUF_SIZE, ERROR_INVALID, "%s contains no PEM certificate",
                          paths[2]);
    }
    if (code >= 0 && !(texts[2] && code == 0))
        return pair;
    tls_end(pair);
    return NULL;
}

// Whether the files are others than those that were read last; `stamps` gets how they are.
static bool have_changed(const struct tls *tls, struct file_stamp stamps[FILES])
{
    bool differ = false;
    for (size_t i = 0; i < FILES; i++) {
        stamps[i] = tls->paths[i] ? file_stamp_of_path(tls->paths[i]) : (struct file_stamp){0};
        differ |= !file_stamp_equal(stamps[i], tls->stamps[i]);
    }
    return differ;
}

static enum error read_files(struct tls *tls, char *why)
{
    char *texts[FILES] = {NULL};
    struct file_stamp stamps[FILES];
    struct tls_pair *pair = NULL;
    have_changed(tls, stamps); // before they are read: what changes meanwhile is read again
    size_t i = 0;
    for (size_t size;
         i < FILES && (!tls->paths[i] || (texts[i] = file_read(tls->paths[i], &size)));)
        i++;
    if (i < FILES)
        error_explain(why, ERRBUF_SIZE, ERROR_SYSTEM, "cannot read %s: %s", tls->paths[i],
                      strerror(errno));
    else
        pair = make_pair(texts, tls->paths, why);
    for (i = 0; i < FILES; i++) {
        free(pair ? tls->texts[i] : texts[i]);
        if (pair)
            tls->texts[i] = texts[i];
    }
    if (!pair)
        return ERROR_INVALID;
    tls_chain_log_file(tls->paths[0], tls->paths[0]);
    memcpy(tls->stamps, stamps, sizeof(stamps));
    if (tls->newest)
        tls_end(tls->newest);
    tls->newest = pair;
    return ERROR_NONE;
}

enum error tls_create(const struct tls_files *files, struct tls **tls, char *why)
{
    struct tls *made = calloc(1, sizeof(*made));
    if (!made)
        return error_explain(why, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
    made->paths[0] = files->certificate;
    made->paths[1] = files->key;
    made->paths[2] = files->clients;
    enum error error = read_files(made, why);
    if (error)
        tls_destroy(made);
    else
        *tls = made;
    return error;
}

void tls_destroy(struct tls *tls)
{
    if (!tls)
        return;
    if (tls->newest)
        tls_end(tls->newest);
    for (size_t i = 0; i < FILES; i++)
        free(tls->texts[i]);
    free(tls);
}

const char *tls_certificate(const struct tls *tls)
{
    return tls->texts[0];
}

const char *tls_key(const struct tls *tls)
{
    return tls->texts[1];
}

struct tls_pair *tls_begin(struct tls *tls, gnutls_session_t session)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    struct file_stamp stamps[FILES];
    char why[ERRBUF_SIZE];
    if (have_changed(tls, stamps)) {
        if (read_files(tls, why) == ERROR_NONE)
            log_info("API certificate reloaded", LOG_STRING("certificate", tls->paths[0]));
        else // one file may have come before the other
            log_limited(&limit, LOG_WARNING,
                        "API certificate not reloaded; keeping the previous one",
                        LOG_STRING("why", why));
    }
    gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, tls->newest->credentials);
    if (tls->newest->asks)
        gnutls_certificate_server_set_request(session, GNUTLS_CERT_REQUEST);
    tls->newest->users++;
    return tls->newest;
}

// The unit that is ours, without its prefix. One at most counts: the first.
static void find_unit(gnutls_x509_crt_t certificate, char unit[TLS_NAME_SIZE])
{
    char found[TLS_NAME_SIZE];
    for (unsigned i = 0;; i++) {
        size_t size = sizeof(found);
        int code = gnutls_x509_crt_get_dn_by_oid(
            certificate, GNUTLS_OID_X520_ORGANIZATIONAL_UNIT_NAME, i, 0, found, &size);
        if (code == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE)
            return;
        if (code == 0 && strncmp(found, UNIT_PREFIX, strlen(UNIT_PREFIX)) == 0) {
            strcpy(unit, found + strlen(UNIT_PREFIX));
            return;
        }
    }
}

bool tls_client(gnutls_session_t session, char name[TLS_NAME_SIZE], char unit[TLS_NAME_SIZE],
                const char **wrong)
{
    unsigned count = 0, status = 0;
    const gnutls_datum_t *shown = gnutls_certificate_get_peers(session, &count);
    gnutls_typed_vdata_st purpose = {.type = GNUTLS_DT_KEY_PURPOSE_OID,
                                     .data = (unsigned char *)(uintptr_t)GNUTLS_KP_TLS_WWW_CLIENT};
    gnutls_x509_crt_t certificate;
    *wrong = NULL;
    name[0] = unit[0] = '\0';
    if (!shown || count == 0)
        return false;
    // Each time: a connection may outlive its certificate.
    if (gnutls_certificate_verify_peers(session, &purpose, 1, &status) != 0 || status != 0) {
        *wrong = status & GNUTLS_CERT_EXPIRED ? "the client certificate has expired"
                                              : "the certificate is not signed by the client CA, "
                                                "or is not valid for client authentication";
        return false;
    }
    if (gnutls_x509_crt_init(&certificate) != 0)
        return false;
    size_t size = TLS_NAME_SIZE;
    if (gnutls_x509_crt_import(certificate, &shown[0], GNUTLS_X509_FMT_DER) == 0) {
        if (gnutls_x509_crt_get_dn_by_oid(certificate, GNUTLS_OID_X520_COMMON_NAME, 0, 0, name,
                                          &size) != 0)
            strcpy(name, "?");
        find_unit(certificate, unit);
    }
    gnutls_x509_crt_deinit(certificate);
    return true;
}
