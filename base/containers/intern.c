#include "base/containers/intern.h"

#include "base/check.h"
#include "base/containers/link.h"
#include "base/hash/siphash.h"

// Keys come from the operator's files, so the hash needs no secret.
static struct intern_entry **bucket_of(struct intern_table *table, struct span key)
{
    const struct siphash_key none = {.k0 = 0};
    return &table->buckets[siphash24(none, key.data, key.size) % INTERN_BUCKETS];
}

// Fails for an entry whose last holder is waiting for the lock in order to remove it.
static bool try_acquire(struct intern_entry *entry)
{
    uint32_t refs = atomic_load(&entry->refs);
    while (refs > 0) {
        if (atomic_compare_exchange_weak(&entry->refs, &refs, refs + 1))
            return true;
    }
    return false;
}

struct intern_entry *intern_find(struct intern_table *table, struct span key)
{
    struct intern_entry **bucket = bucket_of(table, key);
    pthread_mutex_lock(&table->lock);
    struct intern_entry *entry = *bucket;
    while (entry && !(span_equal(entry->key, key) && try_acquire(entry)))
        entry = entry->next;
    pthread_mutex_unlock(&table->lock);
    return entry;
}

void intern_add(struct intern_table *table, struct intern_entry *entry, struct span key)
{
    entry->table = table;
    entry->key = key;
    atomic_init(&entry->refs, 1);
    if (!table)
        return;
    struct intern_entry **bucket = bucket_of(table, key);
    pthread_mutex_lock(&table->lock);
    entry->next = *bucket;
    *bucket = entry;
    pthread_mutex_unlock(&table->lock);
}

bool intern_release(struct intern_entry *entry)
{
    uint32_t refs = atomic_fetch_sub_explicit(&entry->refs, 1, memory_order_acq_rel);
    CHECK(refs > 0);
    if (refs > 1 || !entry->table)
        return refs == 1;
    struct intern_entry **link = bucket_of(entry->table, entry->key);
    pthread_mutex_lock(&entry->table->lock);
    LINK_FIND_AND_REMOVE(entry, link);
    pthread_mutex_unlock(&entry->table->lock);
    return true;
}
