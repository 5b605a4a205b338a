// The keys that verify JSON Web Tokens, and their sources: JSON Web Key Sets (RFC 7517), PEM text
// and lists of secrets. Each key has exactly one algorithm (RFC 8725 section 3.1). A set is
// immutable, and any thread may use it.
#pragma once

#include "base/bytes/span.h"
#include "base/error.h"

#define JWK_SET_BYTES_MAX (1U << 20)
#define JWK_SET_KEYS_MAX  256U
#define JWK_TRIES_MAX     8U // signature checks for one token

struct jwk_set;

enum jwk_format {
    JWK_FORMAT_JWKS,
    JWK_FORMAT_PUBLISHED_JWKS, // secrets are ignored, and bad keys are left out
    JWK_FORMAT_PEM,
    JWK_FORMAT_SECRETS,
};

// It never quotes a secret.
struct jwk_fault {
    uint32_t line; // 0: unknown
    error_buffer message;
};

// `algorithm` is that of the RSA keys or secrets that name none, or NULL. Returns one reference, or
// NULL with a fault. A published set may be empty, and comes with the fault of a key that was left
// out. Otherwise the fault's message is empty.
struct jwk_set *jwk_set_parse(struct span text, enum jwk_format format, const char *algorithm,
                              struct jwk_fault *fault);
struct jwk_set *jwk_set_acquire(struct jwk_set *set);
void jwk_set_release(struct jwk_set *set); // NULL is allowed

uint32_t jwk_set_count(const struct jwk_set *set);
// Is equal for sets with the same keys in any order.
uint64_t jwk_set_digest(const struct jwk_set *set);

// RFC 7515 section 5.2.
struct jws_signature {
    const char *algorithm, *key_id; // as the header claims; the ID may be NULL
    struct span input, value;
};

enum jwk_verdict {
    JWK_UNKNOWN_KEY,
    JWK_WRONG_ALGORITHM,
    JWK_WRONG_SIGNATURE,
    JWK_VERIFIED,
};

enum jwk_verdict jwk_set_verify(const struct jwk_set *set, const struct jws_signature *signature);
