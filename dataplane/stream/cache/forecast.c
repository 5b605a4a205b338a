#include "dataplane/stream/cache/forecast.h"

#include <stdatomic.h>
#include <string.h>

#include "base/hash/siphash.h"

// A slot has a tag, and below it the doubt: how many cacheable responses must follow in a row until
// the scope counts as cacheable. A scope in which both kinds alternate thus makes no request wait.
#define DOUBT_MAX 3U
#define SLOT_USED 4U
#define NO_ENTRY  UINT32_MAX

static uint64_t hash_more(uint64_t hash, const void *data, size_t size)
{
    return siphash24((struct siphash_key){.k0 = hash}, data, size);
}

struct forecast_subject forecast_subject_of(const struct cache_key *key, const char *route,
                                            bool has_credentials)
{
    const uint8_t *text = key->text.data;
    const uint8_t *query = memchr(text + key->target_at, '?', key->target_end - key->target_at);
    size_t end = query ? (size_t)(query - text) : key->target_end, name = end, extension = end;
    // A final slash belongs to the name, so that /a/ and /b/ are in one directory.
    while (name > key->target_at + 1U && (name == end || text[name - 1] != '/')) {
        if (text[--name] == '.' && extension == end)
            extension = name;
    }
    uint64_t directory = hash_more(hash_more(has_credentials, route, strlen(route)), text, name);
    return (struct forecast_subject){{
        [FORECAST_KEY] = directory ^ key->hash,
        [FORECAST_PATH] = hash_more(directory, text + name, end - name),
        [FORECAST_DIRECTORY] = hash_more(directory, text + extension, end - extension),
    }};
}

static uint32_t tag_of(uint64_t hash)
{
    return ((uint32_t)(hash >> 32) & ~DOUBT_MAX) | SLOT_USED;
}

static uint32_t doubt_of(const struct forecast_table *table, const struct forecast_subject *subject,
                         uint32_t scope)
{
    uint64_t hash = subject->hashes[scope];
    uint32_t slot =
        atomic_load_explicit(&table->slots[scope][hash % FORECAST_SLOTS], memory_order_relaxed);
    return (slot & ~DOUBT_MAX) == tag_of(hash) ? slot & DOUBT_MAX : NO_ENTRY;
}

// Returns the doubt of the narrowest scope that has an entry, and sets `scope`.
static uint32_t find_doubt(const struct forecast_table *table,
                           const struct forecast_subject *subject, uint32_t *scope)
{
    for (*scope = 0; *scope < FORECAST_SCOPES; ++*scope) {
        uint32_t doubt = doubt_of(table, subject, *scope);
        if (doubt != NO_ENTRY)
            return doubt;
    }
    return NO_ENTRY;
}

enum forecast forecast_get(const struct forecast_table *table,
                           const struct forecast_subject *subject)
{
    uint32_t scope;
    if (find_doubt(table, subject, &scope) == 0)
        return FORECAST_CACHEABLE;
    return scope < FORECAST_DIRECTORY ? FORECAST_UNCACHEABLE : FORECAST_UNKNOWN;
}

void forecast_learn(struct forecast_table *table, const struct forecast_subject *subject,
                    enum forecast_evidence evidence, bool is_slow)
{
    const bool is_guess = evidence == EVIDENCE_GUESSED_LIFETIME;
    const uint32_t goal = evidence == EVIDENCE_UNCACHEABLE ? DOUBT_MAX : 0;
    uint32_t scope;
    if (!is_slow && (is_guess || find_doubt(table, subject, &scope) == goal))
        return;
    for (scope = 0; scope < (is_guess ? FORECAST_PATH : FORECAST_SCOPES); scope++) {
        uint32_t doubt = doubt_of(table, subject, scope);
        if (doubt == goal) // a known exception, such as a long poll, says nothing about others
            return;
        uint64_t hash = subject->hashes[scope];
        doubt = goal == 0 && doubt != NO_ENTRY ? doubt - 1 : goal;
        atomic_store_explicit(&table->slots[scope][hash % FORECAST_SLOTS], tag_of(hash) | doubt,
                              memory_order_relaxed);
    }
}
