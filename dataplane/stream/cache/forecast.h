// Predicts from earlier responses whether the response to a miss can be stored.
//
// A response counts in four scopes: its key, its path with any query, the paths of its directory
// that have its extension, and its host on its route. The narrowest scope with enough evidence
// decides whether requests wait for each other. A wrong decision costs time or fetches. Only the
// key's own responses can prove a URL cacheable, which lets Weir change what the server sees.
//
// The tables are direct-mapped, and may lose entries. All workers read and write without a lock.
// A run of quick responses that were all predicted writes nothing.
#pragma once

#include "dataplane/cache/store.h"

#define FORECAST_SLOTS 16384U

enum forecast_scope {
    FORECAST_KEY,
    FORECAST_PATH,
    FORECAST_DIRECTORY,
    FORECAST_SITE,
    FORECAST_SCOPES
};

// All zeros is empty.
struct forecast_table {
    _Atomic uint32_t slots[FORECAST_SCOPES][FORECAST_SLOTS];
};

struct forecast_subject {
    uint64_t hashes[FORECAST_SCOPES];
};

struct forecast {
    bool is_likely;  // the response is worth waiting for
    bool is_proven;  // the key's own responses were cacheable
    bool is_suspect; // responses for this path were not
};

enum forecast_evidence {
    EVIDENCE_STATED_LIFETIME,
    EVIDENCE_GUESSED_LIFETIME, // counts only for its key
    EVIDENCE_UNCACHEABLE,
    EVIDENCE_ERROR, // the same, but a quick one counts only for its key and its path
};

struct forecast_lesson {
    enum forecast_evidence evidence;
    bool is_slow;     // the response took longer than a short wait
    bool was_awaited; // other requests waited for it
    bool is_unstored; // a 304 has stated the lifetime, so no object remembers it
};

// Requests with credentials have subjects of their own, because their pages may be personal.
struct forecast_subject forecast_subject_of(const struct cache_key *key, const char *route,
                                            bool has_credentials);
struct forecast forecast_get(const struct forecast_table *table,
                             const struct forecast_subject *subject);
void forecast_learn(struct forecast_table *table, const struct forecast_subject *subject,
                    struct forecast_lesson lesson);
