// The keys, signatures and certificates of ACME. No I/O. Keys are passed as PEM. The caller owns
// every returned value, which is NULL on failure.
#pragma once

#include <jansson.h>

#include "base/bytes/span.h"

#define ACME_CHAIN_BYTES_MAX (32U << 10)

// jws.c

json_t *acme_key_generate(bool is_rsa);
// Returns the SHA-256 digest of a text, in base64url.
json_t *acme_digest(const char *text);
// Returns the public JWK of a P-256 key.
json_t *acme_jwk(const char *key);
// Returns the digest of a value in canonical form. For a JWK, that is the thumbprint of RFC 7638.
json_t *acme_thumbprint(const json_t *value);
// Returns a flattened JWS with ES256. `payload` is NULL for a POST-as-GET request.
json_t *acme_jws_sign(const char *key, const json_t *header, const json_t *payload);
// The same with HS256.
json_t *acme_jws_mac(struct span secret, const json_t *header, const json_t *payload);

// certificate.c

// Returns a certificate signing request in base64url.
json_t *acme_csr(const char *key, const json_t *domains);
// Returns the DNS names of a PEM chain's first certificate, as an array of strings.
json_t *acme_chain_names(const char *pem);
// Returns {chain, key, serial, renewal_id, not_before_ms, not_after_ms} if the PEM chain is for the
// key and all domains. Otherwise sets `*fault`, which has static storage. `renewal_id` is the
// identifier of RFC 9773, and may be missing.
json_t *acme_chain_read(struct span pem, const char *key, const json_t *domains,
                        const char **fault);
