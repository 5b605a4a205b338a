#include "base/transport/tls/websocket.h"

#include <openssl/evp.h>
#include <openssl/sha.h>

bool websocket_accept(struct span key, char accept[WEBSOCKET_ACCEPT_SIZE])
{
    static const char guid[] = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
    uint8_t digest[SHA_DIGEST_LENGTH];
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool hashed = context && EVP_DigestInit_ex(context, EVP_sha1(), NULL) &&
                  EVP_DigestUpdate(context, key.data, key.size) &&
                  EVP_DigestUpdate(context, guid, sizeof(guid) - 1) &&
                  EVP_DigestFinal_ex(context, digest, NULL);
    EVP_MD_CTX_free(context);
    return hashed && EVP_EncodeBlock((uint8_t *)accept, digest, sizeof(digest)) > 0;
}
