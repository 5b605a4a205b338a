// SHA-256 as text: what is kept of secrets, and what chains the lines of an audit log.
#pragma once

#include <jansson.h>

#include "base/bytes/span.h"

#define DIGEST_TEXT_SIZE 65 // hexadecimal digits, and the terminator

void digest_text(struct span bytes, char text[DIGEST_TEXT_SIZE]);

// The digest of an array or object. The order of keys does not matter. Takes `value`.
void digest_json(json_t *value, char text[DIGEST_TEXT_SIZE]);

// The same digest, of bytes that arrive in parts.
struct digest;
struct digest *digest_create(void);
void digest_destroy(struct digest *digest);
void digest_add(struct digest *digest, struct span bytes);
void digest_finish(struct digest *digest, char text[DIGEST_TEXT_SIZE]); // at most once
