#include "base/transport/tls/tls_external.h"

#include <openssl/err.h>
#include <openssl/rsa.h>
#include <stdlib.h>

#include "base/transport/tls/tls_priv.h"

struct tls_context *tls_context_acquire(struct tls_context *context)
{
    intern_acquire(&context->entry);
    return context;
}

bool tls_key_suits_1_3(const struct tls_context *context, uint32_t index)
{
    const EVP_PKEY *key = context->certificates[index]->key;
    int type = EVP_PKEY_get_base_id(key);
    char curve[64];
    if (type != EVP_PKEY_EC)
        return type == EVP_PKEY_RSA || type == EVP_PKEY_RSA_PSS || type == EVP_PKEY_ED25519 ||
               type == EVP_PKEY_ED448;
    int id = EVP_PKEY_get_group_name(key, curve, sizeof(curve), NULL) ? OBJ_sn2nid(curve) : 0;
    return id == NID_X9_62_prime256v1 || id == NID_secp384r1 || id == NID_secp521r1;
}

uint32_t tls_chain_length(const struct tls_context *context, uint32_t index)
{
    const struct tls_certificate *certificate = context->certificates[index];
    return 1 + (certificate->chain ? (uint32_t)sk_X509_num(certificate->chain) : 0);
}

uint8_t *tls_chain_der(const struct tls_context *context, uint32_t index, uint32_t position,
                       size_t *size)
{
    const struct tls_certificate *certificate = context->certificates[index];
    const X509 *link =
        position == 0 ? certificate->leaf : sk_X509_value(certificate->chain, (int)position - 1);
    int length = i2d_X509(link, NULL);
    uint8_t *der = length > 0 ? malloc((size_t)length) : NULL;
    uint8_t *end = der;
    if (der)
        *size = (size_t)i2d_X509(link, &end);
    return der;
}

static bool sign_message(EVP_PKEY *key, struct span message, uint8_t *signature, size_t *size)
{
    EVP_MD_CTX *signer = EVP_MD_CTX_new();
    bool good = signer && EVP_DigestSignInit(signer, NULL, NULL, NULL, key) == 1 &&
                EVP_DigestSign(signer, signature, size, message.data, message.size) == 1;
    EVP_MD_CTX_free(signer);
    return good;
}

// RFC 8446 section 4.2.3: RSA uses PSS, with a salt as long as the hash.
static bool sign_hash(EVP_PKEY *key, const char *digest, struct span hash, uint8_t *signature,
                      size_t *size)
{
    EVP_PKEY_CTX *signer = EVP_PKEY_CTX_new(key, NULL);
    bool good = signer && EVP_PKEY_sign_init(signer) == 1;
    if (good && EVP_PKEY_get_base_id(key) != EVP_PKEY_EC)
        good = EVP_PKEY_CTX_set_rsa_padding(signer, RSA_PKCS1_PSS_PADDING) > 0 &&
               EVP_PKEY_CTX_set_signature_md(signer, EVP_get_digestbyname(digest)) > 0 &&
               EVP_PKEY_CTX_set_rsa_pss_saltlen(signer, RSA_PSS_SALTLEN_DIGEST) > 0;
    good = good && EVP_PKEY_sign(signer, signature, size, hash.data, hash.size) == 1;
    EVP_PKEY_CTX_free(signer);
    return good;
}

size_t tls_sign(const struct tls_context *context, uint32_t index, const char *digest,
                struct span input, uint8_t signature[static TLS_SIGNATURE_MAX])
{
    EVP_PKEY *key = tls_worker_pair(context->certificates[index]).key;
    size_t size = TLS_SIGNATURE_MAX;
    if (digest ? sign_hash(key, digest, input, signature, &size)
               : sign_message(key, input, signature, &size))
        return size;
    ERR_clear_error();
    return 0;
}
