#include "dataplane/stream/cache/forecast.h"

#include <stdatomic.h>
#include <string.h>

#include "base/hash/siphash.h"

// A slot has a tag, and below it a signed score. A cacheable response adds 1, and a quick
// uncacheable one subtracts 1. Waiting in vain for a slow one costs more, so it weighs more.
#define SCORE_MASK  0xffU
#define SLOW_WEIGHT 4
#define DECISIVE    (-3) // a score that ends the waiting, whatever the wider scopes say

static const struct {
    int8_t min, likely, max;
} scores[FORECAST_SCOPES] = {
    [FORECAST_KEY] = {DECISIVE, 1, 1},
    [FORECAST_PATH] = {DECISIVE, 1, 4},
    [FORECAST_DIRECTORY] = {DECISIVE, 1, 10},
    [FORECAST_SITE] = {-16, 3, 10},
};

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
    uint64_t site =
        hash_more(hash_more(has_credentials, route, strlen(route)), text, key->target_at);
    uint64_t directory = hash_more(site, text + key->target_at, name - key->target_at);
    return (struct forecast_subject){{
        [FORECAST_KEY] = directory ^ key->hash,
        [FORECAST_PATH] = hash_more(directory, text + name, end - name),
        [FORECAST_DIRECTORY] = hash_more(directory, text + extension, end - extension),
        [FORECAST_SITE] = site,
    }};
}

static uint32_t tag_of(uint64_t hash)
{
    return (uint32_t)(hash >> 32) & ~SCORE_MASK;
}

static int score_of(const struct forecast_table *table, const struct forecast_subject *subject,
                    uint32_t scope)
{
    uint64_t hash = subject->hashes[scope];
    uint32_t slot =
        atomic_load_explicit(&table->slots[scope][hash % FORECAST_SLOTS], memory_order_relaxed);
    return (slot & ~SCORE_MASK) == tag_of(hash) ? (int8_t)(slot & SCORE_MASK) : 0;
}

// Returns 1 if the narrowest scope with enough evidence is for waiting, and -1 if it is against.
// Returns 0 if there is no such scope.
static int verdict_of(const struct forecast_table *table, const struct forecast_subject *subject)
{
    for (uint32_t scope = 0; scope < FORECAST_SCOPES; scope++) {
        int score = score_of(table, subject, scope);
        if (score >= scores[scope].likely || score <= DECISIVE)
            return score > 0 ? 1 : -1;
    }
    return 0;
}

struct forecast forecast_get(const struct forecast_table *table,
                             const struct forecast_subject *subject)
{
    int own = score_of(table, subject, FORECAST_KEY);
    return (struct forecast){
        .is_likely = verdict_of(table, subject) > 0,
        .is_proven = own > 0,
        .is_suspect = own < 0 || score_of(table, subject, FORECAST_PATH) < 0,
    };
}

static int weight_of(struct forecast_lesson lesson)
{
    if (lesson.evidence < EVIDENCE_UNCACHEABLE)
        return 1;
    return !lesson.is_slow ? -1 : lesson.was_awaited ? INT8_MIN : -SLOW_WEIGHT;
}

void forecast_learn(struct forecast_table *table, const struct forecast_subject *subject,
                    struct forecast_lesson lesson)
{
    const bool is_guess = lesson.evidence == EVIDENCE_GUESSED_LIFETIME;
    const int weight = weight_of(lesson);
    // Routine responses get no entries of their own, which would evict the exceptions.
    const bool is_routine = !lesson.is_slow && !lesson.is_unstored &&
                            (is_guess || verdict_of(table, subject) == weight);
    // Players that are ahead of a live stream get quick 404s for each new segment. Those make a
    // path suspect, but never end the waiting.
    const bool is_quick_error = lesson.evidence == EVIDENCE_ERROR && !lesson.is_slow;
    const uint32_t end = is_guess         ? FORECAST_PATH
                         : is_quick_error ? FORECAST_DIRECTORY
                                          : FORECAST_SCOPES;
    for (uint32_t scope = 0; scope < end; scope++) {
        uint64_t hash = subject->hashes[scope];
        int before = score_of(table, subject, scope);
        int min = is_quick_error ? MIN(before, -1) : scores[scope].min;
        int score = MAX(min, MIN(before + weight, scores[scope].max));
        if (score != before && (before != 0 || !is_routine || scope >= FORECAST_DIRECTORY))
            atomic_store_explicit(&table->slots[scope][hash % FORECAST_SLOTS],
                                  tag_of(hash) | ((uint32_t)score & SCORE_MASK),
                                  memory_order_relaxed);
        // A known exception, such as a long poll, has already counted in the wider scopes.
        if (weight < 0 && before <= (lesson.is_slow ? DECISIVE : -1))
            return;
    }
}
