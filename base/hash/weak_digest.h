// MD5 and SHA-1, for formats that prescribe them. Neither resists a chosen collision.
#pragma once

#include "base/bytes/span.h"

// Each writes its digest, of 16 or 20 bytes, and returns that size.
size_t weak_digest_md5(struct span data, uint8_t *out);
size_t weak_digest_sha1(struct span data, uint8_t *out);
