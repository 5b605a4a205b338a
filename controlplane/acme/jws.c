// JSON Web Signatures (RFC 7515), as RFC 8555 section 6.2 uses them.
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <stdlib.h>

#include "base/bytes/base64.h"
#include "base/keys/digest.h"
#include "controlplane/acme/crypto_priv.h"

#define P256_BYTES 32

json_t *acme_base64url(struct span bytes)
{
    char *text = base64_to_text(bytes);
    for (char *at = strpbrk(text, "+/"); at; at = strpbrk(at, "+/"))
        *at = *at == '+' ? '-' : '_';
    json_t *result = json_stringn(text, strcspn(text, "="));
    free(text);
    return result;
}

json_t *acme_bio_text(BIO *bio)
{
    char *text = NULL;
    long size = BIO_get_mem_data(bio, &text);
    return json_stringn(text, (size_t)size);
}

json_t *acme_key_generate(bool is_rsa)
{
    EVP_PKEY *key = is_rsa ? EVP_PKEY_Q_keygen(NULL, NULL, "RSA", (size_t)2048)
                           : EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    BIO *bio = BIO_new(BIO_s_mem());
    bool good = key && bio && PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL);
    json_t *pem = good ? acme_bio_text(bio) : NULL;
    BIO_free(bio);
    EVP_PKEY_free(key);
    return pem;
}

EVP_PKEY *acme_key_parse(const char *key)
{
    BIO *bio = key ? BIO_new_mem_buf(key, -1) : NULL;
    EVP_PKEY *parsed = bio ? PEM_read_bio_PrivateKey(bio, NULL, NULL, (char[]){""}) : NULL;
    BIO_free(bio);
    return parsed;
}

json_t *acme_digest(const char *text)
{
    struct digest digest = digest_of(span_of_string(text));
    return acme_base64url(span_of(digest.bytes, sizeof(digest.bytes)));
}

static json_t *coordinate(const EVP_PKEY *key, const char *name)
{
    BIGNUM *number = NULL;
    uint8_t bytes[P256_BYTES];
    bool good = key && EVP_PKEY_get_bn_param(key, name, &number) &&
                BN_bn2binpad(number, bytes, P256_BYTES) == P256_BYTES;
    BN_free(number);
    return good ? acme_base64url(span_of(bytes, sizeof(bytes))) : NULL;
}

json_t *acme_jwk(const char *key)
{
    EVP_PKEY *parsed = acme_key_parse(key);
    json_t *jwk = json_pack("{s:s, s:s, s:o, s:o}", "crv", "P-256", "kty", "EC", "x",
                            coordinate(parsed, OSSL_PKEY_PARAM_EC_PUB_X), "y",
                            coordinate(parsed, OSSL_PKEY_PARAM_EC_PUB_Y));
    EVP_PKEY_free(parsed);
    return jwk;
}

json_t *acme_thumbprint(const json_t *value)
{
    char *text = json_dumps(value, JSON_COMPACT | JSON_SORT_KEYS);
    json_t *thumbprint = text ? acme_digest(text) : NULL;
    free(text);
    return thumbprint;
}

static json_t *encode_part(const json_t *part)
{
    char *text = part ? json_dumps(part, JSON_COMPACT) : NULL;
    json_t *encoded = acme_base64url(span_of_string(text ? text : ""));
    free(text);
    return encoded;
}

static json_t *create_jws(const json_t *header, const json_t *payload,
                          json_t *(*sign)(const void *key, struct span input), const void *key)
{
    json_t *head = encode_part(header);
    json_t *body = encode_part(payload);
    json_t *input = json_sprintf("%s.%s", json_string_value(head), json_string_value(body));
    json_t *signature = sign(key, span_of_string(json_string_value(input)));
    json_decref(input);
    return json_pack("{s:o, s:o, s:o}", "protected", head, "payload", body, "signature", signature);
}

// RFC 7518 section 3.4: the signature is R and S at their full width, not DER.
static json_t *sign_es256(const void *pem, struct span input)
{
    uint8_t der[(2 * P256_BYTES) + 16];
    uint8_t raw[2 * P256_BYTES];
    size_t size = sizeof(der);
    EVP_PKEY *key = acme_key_parse(pem);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool good = key && context && EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, key) == 1 &&
                EVP_DigestSign(context, der, &size, input.data, input.size) == 1;
    const uint8_t *at = der;
    ECDSA_SIG *signature = good ? d2i_ECDSA_SIG(NULL, &at, (long)size) : NULL;
    good = signature && BN_bn2binpad(ECDSA_SIG_get0_r(signature), raw, P256_BYTES) > 0 &&
           BN_bn2binpad(ECDSA_SIG_get0_s(signature), raw + P256_BYTES, P256_BYTES) > 0;
    ECDSA_SIG_free(signature);
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
    return good ? acme_base64url(span_of(raw, sizeof(raw))) : NULL;
}

static json_t *sign_hs256(const void *secret, struct span input)
{
    struct digest mac = digest_hmac_lines(*(const struct span *)secret, &input, 1);
    return acme_base64url(span_of(mac.bytes, sizeof(mac.bytes)));
}

json_t *acme_jws_sign(const char *key, const json_t *header, const json_t *payload)
{
    return create_jws(header, payload, sign_es256, key);
}

json_t *acme_jws_mac(struct span secret, const json_t *header, const json_t *payload)
{
    return create_jws(header, payload, sign_hs256, &secret);
}
