#include "base/hash/weak_digest.h"

#include <nettle/md5.h>
#include <nettle/sha1.h>

size_t weak_digest_md5(struct span data, uint8_t *out)
{
    struct md5_ctx context;
    md5_init(&context);
    md5_update(&context, data.size, data.data);
    md5_digest(&context, MD5_DIGEST_SIZE, out);
    return MD5_DIGEST_SIZE;
}

size_t weak_digest_sha1(struct span data, uint8_t *out)
{
    struct sha1_ctx context;
    sha1_init(&context);
    sha1_update(&context, data.size, data.data);
    sha1_digest(&context, SHA1_DIGEST_SIZE, out);
    return SHA1_DIGEST_SIZE;
}
