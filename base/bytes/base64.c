#include "base/bytes/base64.h"

#include <limits.h>
#include <openssl/evp.h>

#include "base/check.h"
#include "base/memory.h"

#define DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

char *base64_to_text(struct span bytes)
{
    CHECK(bytes.size < INT_MAX / 2);
    char *text = memory_need(((bytes.size + 2) / 3 * 4) + 1);
    EVP_EncodeBlock((uint8_t *)text, bytes.data, (int)bytes.size);
    return text;
}

// EVP_DecodeBlock() skips spaces, and counts padding as data.
uint8_t *base64_to_bytes(const char *text, size_t *size)
{
    size_t digits = strspn(text, DIGITS);
    size_t length = digits + strspn(text + digits, "=");
    if (text[length] || length % 4 != 0 || length - digits > 2 || length > INT_MAX)
        return NULL;
    uint8_t *bytes = memory_need((length / 4 * 3) + 1);
    CHECK(EVP_DecodeBlock(bytes, (const uint8_t *)text, (int)length) >= 0);
    *size = digits * 3 / 4;
    return bytes;
}
