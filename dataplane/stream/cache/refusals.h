// Remembers why the cache last refused a URL, for `weirctl cache explain`.
//
// The table is direct-mapped: a URL replaces any other URL in its slot. It is only a diagnostic,
// and no response depends on it. Any thread may use it, without a lock.
#pragma once

#include <stdatomic.h>

#include "dataplane/cache/store.h"
#include "dataplane/stream/cache/rules/reason.h"

#define CACHE_REFUSAL_SLOT_BITS 13U

// All zeros is an empty table.
struct cache_refusals {
    _Atomic uint64_t slots[1U << CACHE_REFUSAL_SLOT_BITS]; // writers: all workers
};

struct cache_refusal {
    enum cache_reason reason;
    uint16_t status; // of the response; 0: the request bypassed the cache
    uint32_t age_s;
};

// Only the host and the target of `key` count. `now_ms` is the wall clock.
void cache_refusals_note(struct cache_refusals *table, const struct cache_key *key,
                         enum cache_reason reason, uint16_t status, int64_t now_ms);

// Returns false if no refusal of this URL is remembered.
bool cache_refusals_find(const struct cache_refusals *table, const struct cache_key *key,
                         int64_t now_ms, struct cache_refusal *refusal);
