// The key schedule of TLS 1.3 (RFC 8446 section 7.1) as an OpenSSL provider (decision 74).
//
// A handshake derives about twenty keys. For each, OpenSSL's own implementation looks up HMAC and
// the hash by name several times, which takes longer than the hashing. This one computes the same
// function with OpenSSL's hashes, and looks them up once. It keeps no secret beyond a derivation.
#include <openssl/core_dispatch.h>
#include <openssl/core_names.h>
#include <openssl/kdf.h>
#include <openssl/provider.h>
#include <string.h>

#include "base/transport/tls_priv.h"

#define PROVIDER      "weir"
#define BLOCK_MAX     128U // of SHA-384
#define LABEL_MAX     255U // RFC 8446: with its prefix
#define CONTEXT_MAX   255U
#define INFO_SIZE_MAX (2 + 1 + LABEL_MAX + 1 + CONTEXT_MAX)

// Set once. The hashes of all cipher suites of TLS 1.3.
static EVP_MD *sha256, *sha384;
static OSSL_PROVIDER *loaded; // for the life of the process; NULL: it is not used

struct derivation {
    EVP_MD_CTX *context;
    const EVP_MD *hash;
    size_t hash_size;
};

static bool digest(const struct derivation *derivation, const struct span *parts, size_t count,
                   uint8_t *out)
{
    bool good = EVP_DigestInit_ex2(derivation->context, derivation->hash, NULL);
    for (size_t i = 0; good && i < count; i++)
        good = EVP_DigestUpdate(derivation->context, parts[i].data, parts[i].size);
    return good && EVP_DigestFinal_ex(derivation->context, out, NULL);
}

// RFC 2104, of `first` followed by `second`. No key of the schedule is longer than a block.
static bool hmac(const struct derivation *derivation, struct span key, struct span first,
                 struct span second, uint8_t out[static EVP_MAX_MD_SIZE])
{
    size_t block_size = (size_t)EVP_MD_get_block_size(derivation->hash);
    uint8_t inner_pad[BLOCK_MAX], outer_pad[BLOCK_MAX];
    if (key.size > block_size)
        return false;
    memset(inner_pad, 0x36, sizeof(inner_pad));
    memset(outer_pad, 0x5c, sizeof(outer_pad));
    for (size_t i = 0; i < key.size; i++) {
        inner_pad[i] ^= key.data[i];
        outer_pad[i] ^= key.data[i];
    }
    const struct span inner[] = {span_of(inner_pad, block_size), first, second};
    const struct span outer[] = {span_of(outer_pad, block_size),
                                 span_of(out, derivation->hash_size)};
    bool good = digest(derivation, inner, 3, out) && digest(derivation, outer, 2, out);
    explicit_bzero(inner_pad, sizeof(inner_pad));
    explicit_bzero(outer_pad, sizeof(outer_pad));
    return good;
}

// Returns a span without data if the parameter is absent.
static struct span bytes_of(const OSSL_PARAM *parameters, const char *name)
{
    const OSSL_PARAM *found = OSSL_PARAM_locate_const(parameters, name);
    return found ? span_of(found->data, found->data_size) : span_of(NULL, 0);
}

static uint8_t *append(uint8_t *out, struct span bytes)
{
    return bytes.size > 0 ? mempcpy(out, bytes.data, bytes.size) : out;
}

// HKDF-Expand-Label, with HKDF-Expand of RFC 5869 section 2.3.
static bool expand_label(const struct derivation *derivation, const OSSL_PARAM *parameters,
                         struct span secret, struct span context, uint8_t *out, size_t size)
{
    struct span prefix = bytes_of(parameters, OSSL_KDF_PARAM_PREFIX);
    struct span label = bytes_of(parameters, OSSL_KDF_PARAM_LABEL);
    if (!secret.data || prefix.size + label.size > LABEL_MAX || context.size > CONTEXT_MAX ||
        size > UINT8_MAX * derivation->hash_size)
        return false;
    uint8_t info[INFO_SIZE_MAX + 1], block[EVP_MAX_MD_SIZE];
    info[0] = (uint8_t)(size >> 8);
    info[1] = (uint8_t)size;
    info[2] = (uint8_t)(prefix.size + label.size);
    uint8_t *at = append(append(info + 3, prefix), label);
    *at++ = (uint8_t)context.size;
    uint8_t *counter = append(at, context);
    bool good = true;
    *counter = 1;
    for (size_t done = 0; good && done < size; done += derivation->hash_size, ++*counter) {
        good = hmac(derivation, secret, span_of(block, done > 0 ? derivation->hash_size : 0),
                    span_of(info, (size_t)(counter + 1 - info)), block);
        size_t left = size - done;
        memcpy(out + done, block, left < derivation->hash_size ? left : derivation->hash_size);
    }
    explicit_bzero(block, sizeof(block));
    return good;
}

// One step down the schedule: HKDF-Extract(Derive-Secret(previous, "derived", ""), input). A
// missing input, and the salt of the first step, are zeros.
static bool extract(const struct derivation *derivation, const OSSL_PARAM *parameters, uint8_t *out,
                    size_t size)
{
    static const uint8_t zeros[EVP_MAX_MD_SIZE];
    struct span input = bytes_of(parameters, OSSL_KDF_PARAM_KEY);
    struct span previous = bytes_of(parameters, OSSL_KDF_PARAM_SALT);
    uint8_t salt[EVP_MAX_MD_SIZE] = {0}, empty_hash[EVP_MAX_MD_SIZE], secret[EVP_MAX_MD_SIZE];
    bool good = size == derivation->hash_size;
    if (good && previous.data)
        good =
            digest(derivation, NULL, 0, empty_hash) &&
            expand_label(derivation, parameters, previous, span_of(empty_hash, size), salt, size);
    good = good && hmac(derivation, span_of(salt, size), input.data ? input : span_of(zeros, size),
                        span_of(zeros, 0), secret);
    if (good)
        memcpy(out, secret, size);
    explicit_bzero(salt, sizeof(salt));
    explicit_bzero(secret, sizeof(secret));
    return good;
}

static const EVP_MD *hash_of(const OSSL_PARAM *parameters)
{
    const char *name = NULL;
    const OSSL_PARAM *found = OSSL_PARAM_locate_const(parameters, OSSL_KDF_PARAM_DIGEST);
    if (!found || !OSSL_PARAM_get_utf8_string_ptr(found, &name))
        return NULL;
    if (strcmp(name, EVP_MD_get0_name(sha256)) == 0 || EVP_MD_is_a(sha256, name))
        return sha256;
    return EVP_MD_is_a(sha384, name) ? sha384 : NULL;
}

// libssl passes all parameters in this call. A caller that sets any beforehand gets an error.
static int derive(void *context, unsigned char *out, size_t size, const OSSL_PARAM parameters[])
{
    struct derivation derivation = {.context = context, .hash = hash_of(parameters)};
    int mode;
    if (!derivation.hash ||
        !OSSL_PARAM_get_int(OSSL_PARAM_locate_const(parameters, OSSL_KDF_PARAM_MODE), &mode))
        return 0;
    derivation.hash_size = (size_t)EVP_MD_get_size(derivation.hash);
    if (mode == EVP_KDF_HKDF_MODE_EXTRACT_ONLY)
        return extract(&derivation, parameters, out, size);
    return mode == EVP_KDF_HKDF_MODE_EXPAND_ONLY &&
           expand_label(&derivation, parameters, bytes_of(parameters, OSSL_KDF_PARAM_KEY),
                        bytes_of(parameters, OSSL_KDF_PARAM_DATA), out, size);
}

static void *create_context(void *provider)
{
    return EVP_MD_CTX_new();
}

static void free_context(void *context)
{
    EVP_MD_CTX_free(context);
}

static const OSSL_ALGORITHM *query_operation(void *provider, int operation, int *no_cache)
{
    static const OSSL_DISPATCH functions[] = {
        {OSSL_FUNC_KDF_NEWCTX, (void (*)(void))create_context},
        {OSSL_FUNC_KDF_FREECTX, (void (*)(void))free_context},
        {OSSL_FUNC_KDF_DERIVE, (void (*)(void))derive},
        {0, NULL},
    };
    static const OSSL_ALGORITHM algorithms[] = {
        {OSSL_KDF_NAME_TLS1_3_KDF, "provider=" PROVIDER, functions, NULL},
        {NULL, NULL, NULL, NULL},
    };
    *no_cache = 0;
    return operation == OSSL_OP_KDF ? algorithms : NULL;
}

static int init_provider(const OSSL_CORE_HANDLE *core, const OSSL_DISPATCH *in,
                         const OSSL_DISPATCH **out, void **provider)
{
    static const OSSL_DISPATCH functions[] = {
        {OSSL_FUNC_PROVIDER_QUERY_OPERATION, (void (*)(void))query_operation},
        {0, NULL},
    };
    *out = functions;
    *provider = NULL;
    return 1;
}

// A machine that is configured for FIPS, or for any other provider, keeps its own key schedule.
static void load(void)
{
    sha256 = EVP_MD_fetch(NULL, OSSL_DIGEST_NAME_SHA2_256, NULL);
    sha384 = EVP_MD_fetch(NULL, OSSL_DIGEST_NAME_SHA2_384, NULL);
    EVP_KDF *own = EVP_KDF_fetch(NULL, OSSL_KDF_NAME_TLS1_3_KDF, NULL);
    bool is_default = own && !EVP_default_properties_is_fips_enabled(NULL) &&
                      strcmp(OSSL_PROVIDER_get0_name(EVP_KDF_get0_provider(own)), "default") == 0;
    EVP_KDF_free(own);
    if (sha256 && sha384 && is_default && OSSL_PROVIDER_add_builtin(NULL, PROVIDER, init_provider))
        loaded = OSSL_PROVIDER_try_load(NULL, PROVIDER, 1);
}

const char *tls_kdf_properties(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    return loaded ? "?provider=" PROVIDER : NULL;
}
