// The password hashes of an htpasswd file: Apache's `$apr1$` and `{SHA}`, nginx's `{SSHA}`, and
// those of libcrypt.
#pragma once

#include "base/bytes/span.h"

#define PASSWORD_HASH_MAX 255U
#define PASSWORD_MAX      255U // as in htpasswd

// Returns NULL if `hash` has the form of a known hash, or else the cause and the remedy.
const char *password_hash_fault(struct span hash);

// `hash` has no fault. This is slow by design, and any thread may call it.
bool password_hash_matches(const char *hash, const char *password);
