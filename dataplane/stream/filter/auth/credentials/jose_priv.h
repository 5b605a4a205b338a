// What the parsers of tokens and keys share.
#pragma once

#include <jansson.h>
#include <openssl/evp.h>

#include "base/containers/intern.h"
#include "dataplane/stream/filter/auth/credentials/jwk.h"

#define JOSE_DEPTH_MAX 16U

// jose_text.c

// Decodes at most `capacity` bytes. Strict text is canonical base64url without padding (RFC 7515
// section 2). Other text may also be padded, or use the standard alphabet.
bool jose_decode(struct span text, bool is_strict, uint8_t *bytes, size_t capacity, size_t *size);

// Returns an object, or NULL. Refuses duplicate members and more than JOSE_DEPTH_MAX levels.
// `*line` is that of a syntax error, or 0.
json_t *jose_parse_object(struct span text, uint32_t *line);

// jwk.c

struct jws_algorithm;

struct jwk {
    const struct jws_algorithm *algorithm;
    char *id;             // owned, or NULL
    EVP_PKEY *public_key; // owned; NULL for a secret
    uint8_t *secret;      // owned
    size_t secret_size;
};

struct jwk_set {
    struct intern_entry entry; // only counts references
    uint64_t digest;
    uint32_t count;
    struct jwk keys[JWK_SET_KEYS_MAX];
};

struct jwk_candidate {
    const char *id;                 // or NULL
    const char *algorithm;          // that the key names, or NULL
    const char *fallback_algorithm; // or NULL
    EVP_PKEY *public_key;           // borrowed; NULL for a secret
    struct span secret;
};

bool jws_algorithm_is_known(const char *name);
// Returns why the key cannot be used (static storage), or NULL.
const char *jwk_set_add(struct jwk_set *set, const struct jwk_candidate *candidate);
