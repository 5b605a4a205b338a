#include "controlplane/cluster/digest.h"

#include <openssl/evp.h>
#include <openssl/sha.h>

#include "base/bytes/escape.h"
#include "base/check.h"

void digest_text(struct span bytes, char text[DIGEST_TEXT_SIZE])
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    SHA256(bytes.data, bytes.size, digest);
    escape_hex(digest, sizeof(digest), text);
}

struct digest *digest_create(void)
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    CHECK(context && EVP_DigestInit_ex(context, EVP_sha256(), NULL));
    return (struct digest *)context;
}

void digest_destroy(struct digest *digest)
{
    EVP_MD_CTX_free((EVP_MD_CTX *)digest);
}

void digest_add(struct digest *digest, struct span bytes)
{
    CHECK(EVP_DigestUpdate((EVP_MD_CTX *)digest, bytes.data, bytes.size));
}

void digest_finish(struct digest *digest, char text[DIGEST_TEXT_SIZE])
{
    uint8_t bytes[SHA256_DIGEST_LENGTH];
    CHECK(EVP_DigestFinal_ex((EVP_MD_CTX *)digest, bytes, NULL));
    escape_hex(bytes, sizeof(bytes), text);
}

static int add_text(const char *text, size_t size, void *digest)
{
    digest_add(digest, span_of(text, size));
    return 0;
}

void digest_json(json_t *value, char text[DIGEST_TEXT_SIZE])
{
    struct digest *digest = digest_create();
    json_dump_callback(value, add_text, digest, JSON_COMPACT | JSON_SORT_KEYS);
    digest_finish(digest, text);
    digest_destroy(digest);
    json_decref(value);
}
