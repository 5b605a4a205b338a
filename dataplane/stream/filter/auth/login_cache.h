// The credentials that one worker has verified, so that it need not verify them again. It keeps
// only their keyed hashes. The table survives reloads, and starts as zeros.
#pragma once

#include "base/hash/siphash.h"
#include "dataplane/stream/http/identity.h"

#define LOGINS_MAX       65536U
#define LOGINS_BYTES_MAX (16U << 20) // of their identities

struct cached_login;

struct login_cache {
    struct cached_login *slots; // owned; NULL until the first login
    struct siphash_key secret;
    uint64_t identity_bytes;
    uint32_t hand; // the slot that is evicted next
};

struct login_key {
    uint64_t words[2];
};

void login_cache_fini(struct login_cache *logins);

// `scope` stands for everything else that the verification depends on, such as keys and settings.
struct login_key login_cache_key(struct login_cache *logins, uint64_t scope,
                                 struct span credential);

// Returns a new reference, or NULL.
struct identity *login_cache_find(struct login_cache *logins, struct login_key key,
                                  uint64_t now_ns);

// Takes a reference of its own. Other logins may be forgotten to make room.
void login_cache_add(struct login_cache *logins, struct login_key key, struct identity *identity,
                     uint64_t until_ns);
