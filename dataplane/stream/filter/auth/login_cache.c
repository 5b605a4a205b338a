// A set-associative table. Each set is ordered by the time of use, the latest first.
#include "dataplane/stream/filter/auth/login_cache.h"

#include <stdlib.h>

#include "base/hash/random.h"

#define WAYS 4U

struct cached_login {
    struct login_key key;
    uint64_t until_ns;
    struct identity *identity; // one reference; NULL: the slot is free
};

static void forget(struct login_cache *logins, struct cached_login *login)
{
    logins->identity_bytes -= login->identity ? sizeof(struct identity) + login->identity->size : 0;
    identity_release(login->identity);
    *login = (struct cached_login){.identity = NULL};
}

void login_cache_fini(struct login_cache *logins)
{
    for (uint32_t i = 0; logins->slots && i < LOGINS_MAX; i++)
        identity_release(logins->slots[i].identity);
    free(logins->slots);
}

struct login_key login_cache_key(struct login_cache *logins, uint64_t scope, struct span credential)
{
    if (logins->secret.k0 == 0)
        random_os_bytes(&logins->secret, sizeof(logins->secret));
    struct login_key key;
    siphash24_wide((struct siphash_key){logins->secret.k0, logins->secret.k1 ^ scope},
                   credential.data, credential.size, key.words);
    return key;
}

static struct cached_login *set_of(const struct login_cache *logins, struct login_key key)
{
    return &logins->slots[key.words[0] % (LOGINS_MAX / WAYS) * WAYS];
}

// Returns the way that has the key, or WAYS.
static uint32_t way_of(const struct cached_login *set, struct login_key key)
{
    uint32_t way = 0;
    while (way < WAYS &&
           ((set[way].key.words[0] ^ key.words[0]) | (set[way].key.words[1] ^ key.words[1])) != 0)
        way++;
    return way;
}

static void move_to_front(struct cached_login *set, uint32_t way)
{
    const struct cached_login login = set[way];
    for (; way > 0; way--)
        set[way] = set[way - 1];
    set[0] = login;
}

struct identity *login_cache_find(struct login_cache *logins, struct login_key key, uint64_t now_ns)
{
    if (!logins->slots)
        return NULL;
    struct cached_login *set = set_of(logins, key);
    uint32_t way = way_of(set, key);
    if (way == WAYS || now_ns >= set[way].until_ns)
        return NULL;
    move_to_front(set, way);
    return identity_acquire(set[0].identity);
}

void login_cache_add(struct login_cache *logins, struct login_key key, struct identity *identity,
                     uint64_t until_ns)
{
    if (!logins->slots)
        logins->slots = calloc(LOGINS_MAX, sizeof(struct cached_login));
    if (!logins->slots)
        return;
    logins->identity_bytes += sizeof(*identity) + identity->size;
    while (logins->identity_bytes > LOGINS_BYTES_MAX)
        forget(logins, &logins->slots[logins->hand++ % LOGINS_MAX]);
    struct cached_login *set = set_of(logins, key);
    uint32_t way = way_of(set, key);
    way = way < WAYS ? way : WAYS - 1;
    identity_acquire(identity);
    forget(logins, &set[way]);
    set[way] = (struct cached_login){.key = key, .until_ns = until_ns, .identity = identity};
    move_to_front(set, way);
}
