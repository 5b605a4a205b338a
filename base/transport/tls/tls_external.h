// Lends a listener's certificates, keys and CAs to another TLS library, which QUIC needs. The keys
// stay in OpenSSL, and both libraries select and verify by the same code. Any thread may call this.
//
// An `index` is a position in the listener's `tls.certificates`.
#pragma once

#include "base/transport/tls/tls.h"

#define TLS_SIGNATURE_MAX         2048U // RSA with 16384 bits
#define TLS_EXTERNAL_TICKETS_SIZE 64U

// The signatures that a client accepts. The rarer key types are left to the library.
struct tls_signatures {
    bool ecdsa, rsa;
};

struct tls_context *tls_context_acquire(struct tls_context *context);

// Returns the index of the certificate for a handshake. `server_name` may be NULL.
uint32_t tls_sni_select(const struct tls_context *context, const char *server_name,
                        struct tls_signatures accepted);
// Returns true if `host` is `server_name`, or a name of a certificate that `server_name` selects.
bool tls_sni_covers(const struct tls_context *context, const char *server_name, struct span host);

// Returns true if RFC 8446 has a signature scheme for the certificate's key.
bool tls_key_suits_1_3(const struct tls_context *context, uint32_t index);

uint32_t tls_chain_length(const struct tls_context *context, uint32_t index);
// Returns a certificate of the chain in DER, for free(). The leaf is at 0. NULL: out of memory.
uint8_t *tls_chain_der(const struct tls_context *context, uint32_t index, uint32_t position,
                       size_t *size);

// Signs a hash of the named `digest` with ECDSA or RSA-PSS, or else a message with EdDSA. Returns
// the size of the signature, or 0.
size_t tls_sign(const struct tls_context *context, uint32_t index, const char *digest,
                struct span input, uint8_t signature[static TLS_SIGNATURE_MAX]);

// A client whose certificate has been verified. One thread uses it.
struct tls_client;

// Verifies a client's chain, which is in DER and starts with the leaf. Returns NULL if the listener
// does not accept it. `*reason` is then static text, or NULL for a lack of memory.
struct tls_client *tls_verify_client(const struct tls_context *context, const struct span *chain,
                                     uint32_t count, const char **reason);
// Returns the subject (RFC 4514), which the client owns, or NULL for NULL.
const char *tls_client_name(const struct tls_client *client);
void tls_client_destroy(struct tls_client *client); // NULL is allowed

// Works as tls_still_admits() does, for a TLS 1.3 handshake under `original`. `suite` is OpenSSL's
// name of the cipher suite. `client` is NULL without a certificate.
bool tls_still_admits_external(const struct tls_context *context,
                               const struct tls_context *original, const char *suite,
                               struct tls_client *client);

// Derives a key for session tickets. It changes with the keys of OpenSSL's tickets.
void tls_tickets_derive(uint8_t key[static TLS_EXTERNAL_TICKETS_SIZE]);
