// TLS over another connection: the user above sends and receives plain bytes. OpenSSL does the
// cryptography; none of its types is visible outside this module.
//
// Certificates and contexts are immutable and reference-counted. Any thread may create, use and
// release them. Files are read on every call, but parsed only if no live object has the same
// contents. Sessions are resumed by tickets, whose keys the whole process shares.
#pragma once

#include "base/config/files.h"
#include "base/config/model/model.h"
#include "base/transport/transport.h"

struct tls_certificate;
struct tls_context;

// Why a certificate cannot be used.
struct tls_fault {
    bool in_key;        // the key file is at fault, not the chain file
    const char *reason; // static storage
};
// Returns what to do about the file at fault, in static storage.
const char *tls_fault_remedy(const struct tls_fault *fault);

// Loads a PEM certificate chain and its private key. Returns NULL and fills `fault` if they cannot
// be used together.
struct tls_certificate *tls_certificate_load(const char *chain, const char *key,
                                             struct tls_fault *fault);
void tls_certificate_release(struct tls_certificate *certificate); // NULL is allowed

// The period in which every certificate of a chain is valid, in seconds since 1970-01-01 UTC.
struct tls_validity {
    int64_t not_before, not_after;
};
// Returns zeros for NULL.
struct tls_validity tls_certificate_validity(const struct tls_certificate *certificate);

// Returns the DNS name at `index`, or NULL after the last one. The certificate owns it.
const char *tls_certificate_name(const struct tls_certificate *certificate, uint32_t index);

// Reads the validity of a PEM file without its key. A chain is valid while all of its certificates
// are, a CA bundle while any is. Returns why the file cannot be read (static storage), or NULL.
const char *tls_file_validity(const char *path, bool is_bundle, struct tls_validity *validity);
// The same for any file with dates. Revocation lists end with the first of them, or with
// `not_after` 0 if none has a next update.
const char *tls_file_dates(const char *path, enum config_file_dates kind,
                           struct tls_validity *validity);

// Returns why a file of CA certificates cannot be used (static storage), or NULL if it can.
const char *tls_ca_file_fault(const char *path);

// The same for a file of revocation lists.
const char *tls_crl_file_fault(const char *path);

// What makes a valid file of revocation lists refuse all certificates of a CA.
struct tls_crl_gaps {
    bool has_expired;   // a list is past its next update
    char unlisted[256]; // the subject of a CA without a list, or empty
};

// `ca_path` may be NULL. A file that cannot be used has no gaps.
struct tls_crl_gaps tls_crl_find_gaps(const char *path, const char *ca_path);

// Checks a list of TLS 1.2 ciphers, or of TLS 1.3 cipher suites, in OpenSSL's syntax. On failure
// `why` (ERRBUF_SIZE bytes) names the element that selects nothing; OpenSSL would ignore it.
bool tls_ciphers_check(const char *list, bool tls_1_3, char *why);
// Checks a list of key exchange groups, separated by colons. On failure it writes `why`.
bool tls_groups_check(const char *list, char *why);

// Creates the context for the clients of a listener. On ERROR_INVALID and ERROR_NO_MEMORY `why`
// (ERRBUF_SIZE bytes) names the file and what is wrong with it.
enum error tls_context_create(const struct config *config, const struct config_listener *listener,
                              struct tls_context **context, char *why);

// Makes a listener's handshakes accept certificates outside their validity period. That suits only
// a CA of Weir's own. Call it before the context is used.
void tls_context_ignore_dates(struct tls_context *context);

// Returns a listener's certificate, by its position in `tls.certificates`. The context owns it.
const struct tls_certificate *tls_context_certificate(const struct tls_context *context,
                                                      uint32_t index);

// Returns the earliest `not_after` of a listener's certificates.
int64_t tls_context_expiry(const struct tls_context *context);

struct tls_client_options {
    const char *ca_file;      // NULL: the system's trust store
    const char *identity;     // PEM file with our certificate and its key; NULL: none is presented
    const char *ciphers;      // for TLS 1.2; NULL: the default
    const char *identity_key; // PEM file with the key, if that is not in `identity`
    const char *crl_file;     // NULL: revocation is not checked
    uint32_t verify_depth;    // intermediate certificates at most; 0: OpenSSL's limit
    bool skips_verification;
    bool ignores_dates; // as with tls_context_ignore_dates()
};

// Creates the context for connections to servers. Errors are those of tls_context_create().
enum error tls_context_create_client(const struct tls_client_options *options,
                                     struct tls_context **context, char *why);

// Connections that use the context keep it alive. NULL is allowed.
void tls_context_release(struct tls_context *context);

// The plain side of a connection that was accepted, which is the TLS connection's from now on.
// NULL: no memory, and it is as it was. Its user is set by connection_use(): `connected` tells when
// the handshake is over. It fails if that is not by `until_ns`.
struct connection *tls_accept(struct transport *transport, struct tls_context *context,
                              struct connection *below, uint64_t until_ns);

// Sets what an accepted connection sends in clear before it fails, if its client starts with a
// plain HTTP request. `reply` has static storage.
void tls_set_plaintext_reply(struct connection *connection, const char *reply);

// The same as tls_accept() for a connection that is being made, without a time limit. `connected`
// tells when the server has shown that it is `host` (terminated; an address or a name).
struct connection *tls_connect(struct transport *transport, struct tls_context *context,
                               struct connection *below, const char *host);

// The latest session with one server. One thread uses it, and the connections that it is given to.
struct tls_session_cache;

// Offers the cached session, and caches those that the server issues. Call it directly after
// tls_connect(), with the same `context` and `host`. A cache that was filled with others is
// replaced, and so is NULL. Without memory, the handshake is a full one.
void tls_resume(struct connection *connection, struct tls_context *context, const char *host,
                struct tls_session_cache **cache);
// Makes the next handshake a full one. NULL is allowed.
void tls_session_cache_clear(struct tls_session_cache *cache);
void tls_session_cache_release(struct tls_session_cache *cache); // NULL is allowed

// Offers h2 by ALPN, and with `or_http1` also http/1.1. Call it directly after tls_connect().
void tls_offer_http2(struct connection *connection, bool or_http1);

// A failed handshake of this tls_connect() is not logged: its user knows the server's name.
void tls_leave_logging_to_user(struct connection *connection);

// Logs why the handshake of a client has failed. `host` may be NULL, and `reason` is static. Each
// reason has its own rate limit, so that scanners do not hide an expired certificate.
void tls_log_client_failure(const struct ip_address *client, const char *host, const char *reason);

// Returns true if the listener of `context` would admit the client of a complete handshake, with
// its version, its cipher and its certificate. It may verify that certificate again.
bool tls_still_admits(const struct tls_context *context, struct connection *connection);

bool tls_has_client_certificate(const struct connection *connection);

// What the client's certificate says it is (RFC 4514), terminated; false: it has shown none.
bool tls_client_subject(const struct connection *connection, char *out, size_t size);

// What is wrong with the certificate that the client has shown, in a few words of static storage.
// NULL: nothing, or it has shown none. Also while `failed` is told.
const char *tls_client_fault(const struct connection *connection);

// Whether the peer has not said that it ends (RFC 8446 section 6.1). Where it did end, anybody on
// the way may have cut it off. Only of what is encrypted by us.
bool tls_wants_word(const struct connection *connection);

// Returns the name that the client sent by SNI, valid as long as the connection, or NULL.
const char *tls_server_name(const struct connection *connection);

// Returns true if the handshake has selected HTTP/2 by ALPN.
bool tls_is_http2(const struct connection *connection);

// Returns true if a client may send requests for `host`, which has no port, on this accepted
// connection (RFC 9110 section 4.3.3). The host must be the SNI name, or a name of the certificate
// for that. Without SNI or without TLS, any host is allowed.
bool tls_covers_host(const struct connection *connection, struct span host);

// "1.2" or "1.3"; empty while the handshake goes on; NULL: it is not encrypted by us.
const char *tls_version(const struct connection *connection);
