// JSON Web Tokens (RFC 7519) in the compact form of RFC 7515. Pure.
//
// Weir uses jansson and OpenSSL, which it links anyway. Debian's cjose lacks EdDSA, its libjwt
// lacks key sets, and rhonabwy needs GnuTLS.
//
// A worker remembers a keyed hash of each verified token. The hash also covers the keys, settings
// and revocations, so a change invalidates the remembered tokens without a message to the workers.
#pragma once

#include "base/config/model/model.h"
#include "dataplane/stream/filter/auth/credentials/jwk.h"
#include "dataplane/stream/filter/auth/credentials/jwt_revocations.h"
#include "dataplane/stream/http/identity.h"

#define JWT_BYTES_MAX 16384U

// X(name, the word in the access log)
#define JWT_VERDICT_LIST(X)                   \
    X(JWT_VALID, "accepted")                  \
    X(JWT_TOO_LARGE, "too-large")             \
    X(JWT_MALFORMED, "malformed")             \
    X(JWT_NO_EXPIRY, "no-expiry")             \
    X(JWT_EXPIRED, "expired")                 \
    X(JWT_NOT_YET_VALID, "not-yet-valid")     \
    X(JWT_WRONG_ISSUER, "wrong-issuer")       \
    X(JWT_WRONG_AUDIENCE, "wrong-audience")   \
    X(JWT_WRONG_ALGORITHM, "wrong-algorithm") \
    X(JWT_WRONG_SIGNATURE, "wrong-signature") \
    X(JWT_UNKNOWN_KEY, "unknown-key")         \
    X(JWT_NO_KEYS, "no-keys")                 \
    X(JWT_NO_USER, "no-user")                 \
    X(JWT_REVOKED, "revoked")                 \
    X(JWT_NO_MEMORY, "no-memory")

#define JWT_VERDICT_NAME(name, word) name,
enum jwt_verdict {
    JWT_VERDICT_LIST(JWT_VERDICT_NAME)
};
#undef JWT_VERDICT_NAME

// All pointers are borrowed.
struct jwt_policy {
    const struct config_auth_jwt *config;
    const struct jwk_set *keys;                // NULL: there are none yet
    const struct jwt_revocations *revocations; // or NULL
};

struct jwt_login {
    struct identity *identity; // one reference if the token is valid
    double remaining_s;        // until a valid token expires, with the leeway
    bool may_need_new_keys;    // the issuer may have signed it with a key that the set lacks
    bool names_key;            // it has a `kid`
};

// `now_s` is the time since 1970.
enum jwt_verdict jwt_verify(struct span token, const struct jwt_policy *policy, double now_s,
                            struct jwt_login *login);

const char *jwt_verdict_word(enum jwt_verdict verdict);
