// Reads keys from JSON Web Key Sets, PEM text and lists of secrets.
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>

#include "base/bytes/list_reader.h"
#include "base/bytes/span_text.h"
#include "base/bytes/text.h"
#include "base/ipc/json_get.h"
#include "dataplane/stream/filter/auth/credentials/jose_priv.h"

#define MEMBER_BYTES_MAX 8192U // decoded
#define PEM_BEGIN        "-----BEGIN "

struct key_reader {
    struct jwk_set *set;
    const char *algorithm;
    bool is_published;
    struct jwk_fault *fault;
};

struct member_bytes {
    size_t size;
    uint8_t data[MEMBER_BYTES_MAX];
};

struct curve {
    const char *key_type, *name;
    size_t width; // of a coordinate; 0: the key is `x` alone
};

static const struct curve curves[] = {
    {"EC", "P-256", 32},   {"EC", "P-384", 48}, {"EC", "P-521", 66},
    {"OKP", "Ed25519", 0}, {"OKP", "Ed448", 0},
};

static bool fail(struct key_reader *reader, uint32_t line, const char *message)
{
    reader->fault->line = line;
    snprintf(reader->fault->message, ERRBUF_SIZE, "%s", message);
    return false;
}

static bool decode(const json_t *value, struct member_bytes *bytes)
{
    return jose_decode(span_of_string(json_string_value(value)), false, bytes->data,
                       sizeof(bytes->data), &bytes->size) &&
           bytes->size > 0;
}

// Frees the builder.
static EVP_PKEY *build_key(const char *type, OSSL_PARAM_BLD *builder, bool is_complete)
{
    OSSL_PARAM *parameters = is_complete ? OSSL_PARAM_BLD_to_param(builder) : NULL;
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    EVP_PKEY *key = NULL;
    if (parameters && context && EVP_PKEY_fromdata_init(context) == 1)
        EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, parameters);
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(parameters);
    OSSL_PARAM_BLD_free(builder);
    return key;
}

static BIGNUM *number_of(const json_t *jwk, const char *name)
{
    struct member_bytes bytes;
    return decode(json_object_get(jwk, name), &bytes) ? BN_bin2bn(bytes.data, (int)bytes.size, NULL)
                                                      : NULL;
}

static EVP_PKEY *read_rsa(const json_t *jwk)
{
    BIGNUM *modulus = number_of(jwk, "n"), *exponent = number_of(jwk, "e");
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    EVP_PKEY *key = build_key("RSA", builder,
                              builder && modulus && exponent &&
                                  OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, modulus) &&
                                  OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, exponent));
    BN_free(modulus);
    BN_free(exponent);
    return key;
}

// Some issuers leave out leading zeros, and some add one.
static bool read_coordinate(const json_t *jwk, const char *name, size_t width, uint8_t *out)
{
    BIGNUM *number = number_of(jwk, name);
    bool fits = number && BN_bn2binpad(number, out, (int)width) > 0;
    BN_free(number);
    return fits;
}

// OpenSSL refuses a point that is not on the curve.
static EVP_PKEY *read_point(const json_t *jwk, const struct curve *curve)
{
    struct member_bytes point;
    if (curve->width == 0)
        return decode(json_object_get(jwk, "x"), &point)
                   ? EVP_PKEY_new_raw_public_key_ex(NULL, curve->name, NULL, point.data, point.size)
                   : NULL;
    point.data[0] = POINT_CONVERSION_UNCOMPRESSED;
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    return build_key(
        "EC", builder,
        builder && read_coordinate(jwk, "x", curve->width, point.data + 1) &&
            read_coordinate(jwk, "y", curve->width, point.data + 1 + curve->width) &&
            OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, curve->name, 0) &&
            OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point.data,
                                             1 + (2 * curve->width)));
}

// RFC 7517 section 4.7: the first certificate holds the key.
static EVP_PKEY *read_x5c(const json_t *jwk)
{
    struct member_bytes der;
    const uint8_t *at = der.data;
    X509 *certificate = decode(json_array_get(json_object_get(jwk, "x5c"), 0), &der)
                            ? d2i_X509(NULL, &at, (long)der.size)
                            : NULL;
    EVP_PKEY *key = certificate ? X509_get_pubkey(certificate) : NULL;
    X509_free(certificate);
    return key;
}

static const struct curve *curve_of(const json_t *jwk)
{
    for (size_t i = 0; i < COUNT_OF(curves); i++) {
        if (field_is(jwk, "kty", curves[i].key_type) && field_is(jwk, "crv", curves[i].name))
            return &curves[i];
    }
    return NULL;
}

// RFC 7517 sections 4.2 to 4.4.
static bool is_for_signatures(const json_t *jwk)
{
    const json_t *use = json_object_get(jwk, "use"), *operations = json_object_get(jwk, "key_ops");
    bool verifies = json_array_size(operations) == 0;
    for (size_t i = 0; i < json_array_size(operations); i++)
        verifies |= string_equal(json_string_value(json_array_get(operations, i)), "verify");
    const char *algorithm = get_text(jwk, "alg");
    return verifies && (!use || field_is(jwk, "use", "sig")) &&
           (!algorithm || jws_algorithm_is_known(algorithm));
}

// Returns the fault of a key, or NULL. RFC 7517 section 5: keys of other kinds are ignored.
static const char *read_jwk(struct key_reader *reader, const json_t *jwk)
{
    const struct curve *curve = curve_of(jwk);
    bool is_secret = field_is(jwk, "kty", "oct") && !reader->is_published;
    if (!is_for_signatures(jwk) || !(is_secret || curve || field_is(jwk, "kty", "RSA")))
        return NULL;
    struct jwk_candidate candidate = {.id = get_text(jwk, "kid"),
                                      .algorithm = get_text(jwk, "alg"),
                                      .fallback_algorithm = reader->algorithm};
    struct member_bytes secret;
    if (is_secret)
        candidate.secret =
            span_of(secret.data, decode(json_object_get(jwk, "k"), &secret) ? secret.size : 0);
    else if (!json_object_get(jwk, curve ? "x" : "n"))
        candidate.public_key = read_x5c(jwk);
    else
        candidate.public_key = curve ? read_point(jwk, curve) : read_rsa(jwk);
    const char *fault = candidate.public_key || candidate.secret.size > 0
                            ? jwk_set_add(reader->set, &candidate)
                            : "the key is incomplete or invalid; export it again";
    EVP_PKEY_free(candidate.public_key);
    OPENSSL_cleanse(secret.data, candidate.secret.size);
    return fault;
}

static bool read_jwks(struct key_reader *reader, struct span text)
{
    uint32_t line;
    json_t *document = jose_parse_object(text, &line);
    if (!document)
        return fail(reader, line,
                    "invalid JSON, a duplicate member or more than 16 levels; expected a JSON Web "
                    "Key Set");
    const json_t *keys = json_object_get(document, "keys");
    bool is_valid = json_is_array(keys);
    if (!is_valid && json_object_get(document, "jwks_uri"))
        fail(reader, 0, "this is an OpenID configuration; use the URL in its member `jwks_uri`");
    else if (!is_valid)
        fail(reader, 0, "the list `keys` is missing; expected a JSON Web Key Set");
    for (size_t i = 0; is_valid && i < json_array_size(keys); i++) {
        const char *fault = read_jwk(reader, json_array_get(keys, i));
        if (fault)
            snprintf(reader->fault->message, ERRBUF_SIZE, "key %zu: %s", i + 1, fault);
        is_valid = !fault || reader->is_published;
    }
    json_decref(document);
    return is_valid;
}

// `*previous` is the last certificate that was read. Its issuer belongs to its chain, and must not
// become a signer of tokens.
static const char *read_pem_block(struct key_reader *reader, const char *label, const uint8_t *der,
                                  long size, X509 **previous)
{
    struct jwk_candidate candidate = {.fallback_algorithm = reader->algorithm};
    bool is_issuer = false;
    if (strcmp(label, PEM_STRING_PUBLIC) == 0) {
        candidate.public_key = d2i_PUBKEY(NULL, &der, size);
    } else if (strcmp(label, PEM_STRING_RSA_PUBLIC) == 0) {
        candidate.public_key = d2i_PublicKey(EVP_PKEY_RSA, NULL, &der, size);
    } else if (strcmp(label, PEM_STRING_X509) == 0) {
        X509 *certificate = d2i_X509(NULL, &der, size);
        candidate.public_key = certificate ? X509_get_pubkey(certificate) : NULL;
        is_issuer =
            *previous && candidate.public_key && X509_verify(*previous, candidate.public_key) == 1;
        X509_free(*previous);
        *previous = certificate;
    }
    if (!candidate.public_key)
        return "expected a public key or a certificate; `openssl pkey -pubout` extracts the public "
               "key from a private one";
    const char *fault = is_issuer ? NULL : jwk_set_add(reader->set, &candidate);
    EVP_PKEY_free(candidate.public_key);
    return fault;
}

static const char *read_pem_at(struct key_reader *reader, struct span text, X509 **previous)
{
    // OpenSSL would pass over a damaged first line, and take the next block.
    const uint8_t *next = memmem(text.data + 1, text.size - 1, PEM_BEGIN, strlen(PEM_BEGIN));
    BIO *input = BIO_new_mem_buf(text.data, (int)(next ? (size_t)(next - text.data) : text.size));
    char *label = NULL, *headers = NULL;
    uint8_t *der = NULL;
    long size = 0;
    const char *fault = input && PEM_read_bio(input, &label, &headers, &der, &size)
                            ? read_pem_block(reader, label, der, size, previous)
                            : "the PEM block is damaged; export the key again";
    OPENSSL_free(label);
    OPENSSL_free(headers);
    OPENSSL_clear_free(der, (size_t)size);
    BIO_free(input);
    return fault;
}

static bool read_pem(struct key_reader *reader, struct span text)
{
    const uint8_t *end = text.data + text.size;
    const char *fault = NULL;
    X509 *previous = NULL;
    struct list_reader lines = {.rest = text};
    for (struct span line; !fault && list_reader_next(&lines, &line);) {
        if (line.size > strlen(PEM_BEGIN) && span_starts_with(line, span_of_string(PEM_BEGIN)))
            fault = read_pem_at(reader, span_of(line.data, (size_t)(end - line.data)), &previous);
    }
    X509_free(previous);
    fault = fault ? fault : lines.fault;
    return !fault || fail(reader, lines.line, fault);
}

static bool read_secrets(struct key_reader *reader, struct span text)
{
    struct jwk_candidate candidate = {.fallback_algorithm = reader->algorithm};
    struct list_reader lines = {.rest = text};
    while (list_reader_next(&lines, &candidate.secret)) {
        // RFC 8725 section 2.1: anybody could sign with a public key that is taken for a secret.
        const char *fault = span_has_text(candidate.secret, PEM_BEGIN)
                                ? "this is a PEM file; name it in `key-file`"
                                : list_secret_fault(candidate.secret);
        if (fault || (fault = jwk_set_add(reader->set, &candidate)))
            return fail(reader, lines.line, fault);
    }
    return !lines.fault || fail(reader, lines.line, lines.fault);
}

static bool read_keys(struct key_reader *reader, struct span text, enum jwk_format format)
{
    if (text.size > JWK_SET_BYTES_MAX)
        return fail(reader, 0, "it is larger than 1 MiB; remove some keys");
    if (format == JWK_FORMAT_PEM)
        return read_pem(reader, text);
    return format == JWK_FORMAT_SECRETS ? read_secrets(reader, text) : read_jwks(reader, text);
}

struct jwk_set *jwk_set_parse(struct span text, enum jwk_format format, const char *algorithm,
                              struct jwk_fault *fault)
{
    struct key_reader reader = {.set = calloc(1, sizeof(struct jwk_set)),
                                .algorithm = algorithm,
                                .is_published = format == JWK_FORMAT_PUBLISHED_JWKS,
                                .fault = fault};
    *fault = (struct jwk_fault){.line = 0};
    if (!reader.set) {
        fail(&reader, 0, "out of memory");
        return NULL;
    }
    intern_add(NULL, &reader.set->entry, span_of(NULL, 0));
    bool is_valid = read_keys(&reader, span_without_bom(text), format);
    ERR_clear_error();
    if (is_valid && reader.set->count == 0 && !fault->message[0]) {
        fail(&reader, 0, "it has no key that verifies signatures; add one");
        is_valid = reader.is_published;
    }
    if (is_valid)
        return reader.set;
    jwk_set_release(reader.set);
    return NULL;
}
