// The two inputs of Basic authentication: the htpasswd file, and the client's credentials.
#pragma once

#include "base/error.h"
#include "base/hash/siphash.h"
#include "dataplane/stream/filter/auth/credentials/password_hash.h"

#define HTPASSWD_NAME_MAX 255U // as in htpasswd

struct htpasswd_user {
    uint64_t name_digest, hash_digest; // keyed
    struct span name, hash;            // borrowed from the file's text
    uint32_t line;
};

// Immutable, so all threads may read it.
struct htpasswd {
    struct siphash_key secret;
    struct htpasswd_user *users; // owned; ordered by `name_digest`
    size_t count;
};

struct htpasswd_fault {
    uint32_t line;
    const char *cause; // static; it quotes nothing from the file
};

// Reads lines of `name:hash` or `name:hash:comment`. ERROR_INVALID with `*fault`; ERROR_NO_MEMORY.
enum error htpasswd_parse(struct span text, struct siphash_key secret, struct htpasswd *file,
                          struct htpasswd_fault *fault);
void htpasswd_fini(struct htpasswd *file);

// For an unknown name it returns another user, whose hash takes a realistic time to check. A name
// keeps that user while others come and go. Returns NULL only if the file has no users.
const struct htpasswd_user *htpasswd_find(const struct htpasswd *file, struct span name,
                                          bool *is_known);

struct basic_credentials {
    size_t name_size, size;
    char text[HTPASSWD_NAME_MAX + 1 + PASSWORD_MAX + 3]; // `name:password`, terminated
};

// Decodes what follows "Basic" in Authorization (RFC 7617 section 2). Returns false if that is
// malformed, or if the name or the password is too long.
bool basic_credentials_decode(struct span token, struct basic_credentials *credentials);
