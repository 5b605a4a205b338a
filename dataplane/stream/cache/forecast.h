// Predicts from earlier responses whether the response to a miss can be stored.
//
// A response speaks for three scopes: its key, its path with any query, and the paths of its
// directory that have its extension. The narrowest scope with an entry decides. The tables are
// direct-mapped, and may lose or confuse entries: the content of no response depends on them.
//
// All workers read and write without a lock. A quick response that was predicted writes nothing.
#pragma once

#include "dataplane/cache/store.h"

#define FORECAST_SLOTS 16384U

enum forecast_scope {
    FORECAST_KEY,
    FORECAST_PATH,
    FORECAST_DIRECTORY,
    FORECAST_SCOPES
};

// All zeros is empty.
struct forecast_table {
    _Atomic uint32_t slots[FORECAST_SCOPES][FORECAST_SLOTS];
};

struct forecast_subject {
    uint64_t hashes[FORECAST_SCOPES];
};

enum forecast {
    FORECAST_UNKNOWN,
    FORECAST_CACHEABLE,
    FORECAST_UNCACHEABLE, // by responses for this very path
};

enum forecast_evidence {
    EVIDENCE_STATED_LIFETIME,
    EVIDENCE_GUESSED_LIFETIME, // speaks only for its key
    EVIDENCE_UNCACHEABLE,
};

// Requests with credentials have subjects of their own, because their pages may be personal.
struct forecast_subject forecast_subject_of(const struct cache_key *key, const char *route,
                                            bool has_credentials);
enum forecast forecast_get(const struct forecast_table *table,
                           const struct forecast_subject *subject);
// A wrong forecast costs most if the response `is_slow`, so its URL always gets its own entries.
void forecast_learn(struct forecast_table *table, const struct forecast_subject *subject,
                    enum forecast_evidence evidence, bool is_slow);
