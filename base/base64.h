// Base64 with padding (RFC 4648 section 4), for bytes in JSON. The caller frees the results.
#pragma once

#include "base/span.h"

char *base64_to_text(struct span bytes);
// Returns NULL if `text` is not base64. The result has space for a terminator.
uint8_t *base64_to_bytes(const char *text, size_t *size);
