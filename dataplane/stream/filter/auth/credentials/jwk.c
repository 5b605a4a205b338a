// Binds keys to their algorithms, and verifies signatures (RFC 7518 section 3, RFC 8037).
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

#include "base/hash/siphash.h"
#include "dataplane/stream/filter/auth/credentials/jose_priv.h"

#define RSA_BITS_MIN          2048 // RFC 7518 section 3.3
#define RSA_BITS_MAX          8192
#define RSA_EXPONENT_BITS_MAX 64
#define ECDSA_DER_MAX         160

enum jws_scheme {
    JWS_HMAC,
    JWS_PKCS1,
    JWS_PSS,
    JWS_ECDSA,
    JWS_EDDSA,
};

struct jws_algorithm {
    const char *name;
    const char *key_type; // OpenSSL's name of the type or the curve
    const EVP_MD *(*hash)(void);
    enum jws_scheme scheme;
};

// The first row of a key type is its default.
static const struct jws_algorithm algorithms[] = {
    {"HS256", "HMAC", EVP_sha256, JWS_HMAC},       {"HS384", "HMAC", EVP_sha384, JWS_HMAC},
    {"HS512", "HMAC", EVP_sha512, JWS_HMAC},       {"RS256", "RSA", EVP_sha256, JWS_PKCS1},
    {"RS384", "RSA", EVP_sha384, JWS_PKCS1},       {"RS512", "RSA", EVP_sha512, JWS_PKCS1},
    {"PS256", "RSA", EVP_sha256, JWS_PSS},         {"PS384", "RSA", EVP_sha384, JWS_PSS},
    {"PS512", "RSA", EVP_sha512, JWS_PSS},         {"ES256", "prime256v1", EVP_sha256, JWS_ECDSA},
    {"ES384", "secp384r1", EVP_sha384, JWS_ECDSA}, {"ES512", "secp521r1", EVP_sha512, JWS_ECDSA},
    {"Ed25519", "ED25519", NULL, JWS_EDDSA},       {"Ed448", "ED448", NULL, JWS_EDDSA},
};

// "EdDSA" stands for both curves.
static bool has_name(const struct jws_algorithm *algorithm, const char *name)
{
    return strcmp(algorithm->name, name) == 0 ||
           (algorithm->scheme == JWS_EDDSA && strcmp(name, "EdDSA") == 0);
}

// NULL matches any key type or name.
static const struct jws_algorithm *find_algorithm(const char *key_type, const char *name)
{
    for (size_t i = 0; i < COUNT_OF(algorithms); i++) {
        if ((!key_type || strcmp(algorithms[i].key_type, key_type) == 0) &&
            (!name || has_name(&algorithms[i], name)))
            return &algorithms[i];
    }
    return NULL;
}

bool jws_algorithm_is_known(const char *name)
{
    return find_algorithm(NULL, name) != NULL;
}

static const struct jws_algorithm *algorithm_of(const struct jwk_candidate *candidate)
{
    char curve[64] = "";
    const EVP_PKEY *key = candidate->public_key;
    const char *type = key ? EVP_PKEY_get0_type_name(key) : "HMAC";
    if (!type || (key && EVP_PKEY_is_a(key, "EC")))
        type = EVP_PKEY_get_group_name(key, curve, sizeof(curve), NULL) ? curve : "";
    if (candidate->algorithm)
        return find_algorithm(type, candidate->algorithm);
    const struct jws_algorithm *algorithm = find_algorithm(type, candidate->fallback_algorithm);
    return algorithm ? algorithm : find_algorithm(type, NULL);
}

static const char *rsa_weakness(const EVP_PKEY *key)
{
    if (EVP_PKEY_get_bits(key) < RSA_BITS_MIN || EVP_PKEY_get_bits(key) > RSA_BITS_MAX)
        return "the RSA key is too weak or too large; use a key of 2048 to 8192 bits";
    BIGNUM *exponent = NULL;
    // With the exponent 1, anybody can sign.
    bool is_sound = EVP_PKEY_get_bn_param(key, OSSL_PKEY_PARAM_RSA_E, &exponent) &&
                    BN_is_odd(exponent) && !BN_is_one(exponent) &&
                    BN_num_bits(exponent) <= RSA_EXPONENT_BITS_MAX;
    BN_free(exponent);
    return is_sound ? NULL : "the RSA key has an invalid exponent; generate a new key";
}

static const char *weakness(const struct jwk_candidate *candidate,
                            const struct jws_algorithm *algorithm)
{
    if (algorithm->scheme == JWS_PKCS1 || algorithm->scheme == JWS_PSS)
        return rsa_weakness(candidate->public_key);
    // RFC 7518 section 3.2.
    if (algorithm->scheme == JWS_HMAC &&
        candidate->secret.size < (size_t)EVP_MD_get_size(algorithm->hash()))
        return "the secret is too short; use at least 32 bytes for HS256, 48 for HS384 and 64 for "
               "HS512";
    return NULL;
}

static bool may_have_signed(const struct jwk *key, const char *key_id)
{
    return !key->id || !key_id || strcmp(key->id, key_id) == 0;
}

// Tells whether a token for this key would use up its tries before it.
static bool is_out_of_reach(const struct jwk_set *set, const struct jws_algorithm *algorithm,
                            const char *id)
{
    uint32_t rivals = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct jwk *key = &set->keys[i];
        rivals += key->algorithm == algorithm && may_have_signed(key, id);
    }
    return rivals >= JWK_TRIES_MAX;
}

static bool add_to_digest(struct jwk_set *set, const struct jwk *key)
{
    uint8_t *der = NULL;
    int size = key->public_key ? i2d_PUBKEY(key->public_key, &der) : 0;
    struct span material =
        der ? span_of(der, (size_t)size) : span_of(key->secret, key->secret_size);
    struct siphash_key context = {.k0 = (uint64_t)(key->algorithm - algorithms)};
    context.k1 = key->id ? siphash24(context, key->id, strlen(key->id)) : 0;
    if (material.size > 0)
        set->digest += siphash24(context, material.data, material.size);
    OPENSSL_free(der);
    return material.size > 0;
}

static void key_fini(struct jwk *key)
{
    free(key->id);
    EVP_PKEY_free(key->public_key);
    OPENSSL_clear_free(key->secret, key->secret_size);
}

const char *jwk_set_add(struct jwk_set *set, const struct jwk_candidate *candidate)
{
    struct jwk key = {.algorithm = algorithm_of(candidate), .secret_size = candidate->secret.size};
    if (!key.algorithm)
        return candidate->algorithm
                   ? "`alg` does not fit the key; correct it"
                   : "unsupported key type; use RSA, P-256, P-384, P-521, Ed25519 or Ed448";
    const char *fault = weakness(candidate, key.algorithm);
    if (fault)
        return fault;
    if (set->count == JWK_SET_KEYS_MAX)
        return "there are more than 256 keys; remove some";
    if (is_out_of_reach(set, key.algorithm, candidate->id))
        return "more than 8 keys of one algorithm have no distinct `kid`; remove some";
    key.id = candidate->id ? strdup(candidate->id) : NULL;
    if (!candidate->public_key)
        key.secret = OPENSSL_memdup(candidate->secret.data, key.secret_size);
    else if (EVP_PKEY_up_ref(candidate->public_key))
        key.public_key = candidate->public_key;
    if ((candidate->id && !key.id) || (!key.secret && !key.public_key) ||
        !add_to_digest(set, &key)) {
        key_fini(&key);
        return "out of memory";
    }
    set->keys[set->count++] = key;
    return NULL;
}

struct jwk_set *jwk_set_acquire(struct jwk_set *set)
{
    intern_acquire(&set->entry);
    return set;
}

void jwk_set_release(struct jwk_set *set)
{
    if (!set || !intern_release(&set->entry))
        return;
    for (uint32_t i = 0; i < set->count; i++)
        key_fini(&set->keys[i]);
    free(set);
}

uint32_t jwk_set_count(const struct jwk_set *set)
{
    return set->count;
}

uint64_t jwk_set_digest(const struct jwk_set *set)
{
    return set->digest;
}

static bool verify_hmac(const struct jwk *key, struct span input, struct span value)
{
    uint8_t expected[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    return HMAC(key->algorithm->hash(), key->secret, (int)key->secret_size, input.data, input.size,
                expected, &size) &&
           size == value.size && CRYPTO_memcmp(expected, value.data, size) == 0;
}

// RFC 7518 section 3.4: the signature is R and S at their full width. Returns an empty span if not.
static struct span ecdsa_to_der(const struct jwk *key, struct span value,
                                uint8_t der[static ECDSA_DER_MAX])
{
    int width = (EVP_PKEY_get_bits(key->public_key) + 7) / 8, size = 0;
    if (value.size != 2 * (size_t)width)
        return span_of(der, 0);
    ECDSA_SIG *pair = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(value.data, width, NULL), *s = BN_bin2bn(value.data + width, width, NULL);
    if (pair && ECDSA_SIG_set0(pair, r, s)) {
        uint8_t *end = der;
        size = i2d_ECDSA_SIG(pair, &end);
    } else {
        BN_free(r);
        BN_free(s);
    }
    ECDSA_SIG_free(pair);
    return span_of(der, size > 0 ? (size_t)size : 0);
}

static bool verify_public(const struct jwk *key, struct span input, struct span value)
{
    const struct jws_algorithm *algorithm = key->algorithm;
    uint8_t der[ECDSA_DER_MAX];
    if (algorithm->scheme == JWS_ECDSA)
        value = ecdsa_to_der(key, value, der);
    else if (value.size != (size_t)EVP_PKEY_get_size(key->public_key))
        return false;
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    EVP_PKEY_CTX *options = NULL;
    bool is_valid =
        context && value.size > 0 &&
        EVP_DigestVerifyInit(context, &options, algorithm->hash ? algorithm->hash() : NULL, NULL,
                             key->public_key) == 1;
    if (is_valid && algorithm->scheme == JWS_PSS)
        is_valid = EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) > 0 &&
                   EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) > 0;
    is_valid =
        is_valid && EVP_DigestVerify(context, value.data, value.size, input.data, input.size) == 1;
    EVP_MD_CTX_free(context);
    return is_valid;
}

enum jwk_verdict jwk_set_verify(const struct jwk_set *set, const struct jws_signature *signature)
{
    enum jwk_verdict verdict = JWK_UNKNOWN_KEY;
    uint32_t tries = 0;
    for (uint32_t i = 0; i < set->count && tries < JWK_TRIES_MAX; i++) {
        const struct jwk *key = &set->keys[i];
        if (!may_have_signed(key, signature->key_id))
            continue;
        if (!has_name(key->algorithm, signature->algorithm)) {
            verdict = tries > 0 ? verdict : JWK_WRONG_ALGORITHM;
            continue;
        }
        if (key->secret ? verify_hmac(key, signature->input, signature->value)
                        : verify_public(key, signature->input, signature->value))
            return JWK_VERIFIED;
        ERR_clear_error(); // the thread's next TLS call would take the error for its own
        verdict = JWK_WRONG_SIGNATURE;
        tries++;
    }
    return verdict;
}
