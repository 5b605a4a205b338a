#include "dataplane/stream/proxy/postgres/messages/cancel_keys.h"

#include <pthread.h>

#include "base/check.h"
#include "base/containers/link.h"
#include "base/hash/siphash.h"

#define BUCKETS 16384U

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct cancel_key *buckets[BUCKETS];

// Servers choose the keys and verify them, so the hash needs no secret.
static uint64_t digest_of(struct span key)
{
    return siphash24((struct siphash_key){0}, key.data, key.size);
}

void cancel_keys_add(struct cancel_key *entry, struct span key, const void *owner)
{
    CHECK(owner && !entry->owner);
    entry->digest = digest_of(key);
    entry->owner = owner;
    pthread_mutex_lock(&lock);
    entry->next = buckets[entry->digest % BUCKETS];
    buckets[entry->digest % BUCKETS] = entry;
    pthread_mutex_unlock(&lock);
}

void cancel_keys_remove(struct cancel_key *entry)
{
    if (!entry->owner)
        return;
    pthread_mutex_lock(&lock);
    LINK_FIND_AND_REMOVE(entry, &buckets[entry->digest % BUCKETS]);
    pthread_mutex_unlock(&lock);
    entry->owner = NULL;
}

bool cancel_keys_find(struct span key, void *owner, size_t size)
{
    uint64_t digest = digest_of(key);
    pthread_mutex_lock(&lock);
    const struct cancel_key *entry = buckets[digest % BUCKETS];
    while (entry && entry->digest != digest)
        entry = entry->next;
    if (entry)
        memcpy(owner, entry->owner, size);
    pthread_mutex_unlock(&lock);
    return entry != NULL;
}
