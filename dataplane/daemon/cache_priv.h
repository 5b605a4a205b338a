// What the daemon's requests about the cache share.
#pragma once

#include "dataplane/daemon/show_priv.h"
#include "dataplane/stream/cache_rules/cache_rules.h"

static inline int64_t cache_now_ms(void)
{
    return (int64_t)clock_realtime_ms();
}

// cache_access.c

// Returns the main thread's attachment to the store.
struct cache_thread *cache_access_thread(struct daemon *daemon);

// Loads the newest object of a hashed key from the disk, and visits it unless it is purged or the
// disk is slow. It takes one read. A small object stays in memory.
void cache_access_load(struct daemon *daemon, const struct cache_key *key, cache_visitor *visit,
                       void *context);

// cache_objects.c

// Returns a string of printable ASCII, in which other bytes are percent-encoded.
json_t *cache_text_json(struct span text);

// Returns "fresh", "stale", "soft-purged" or "must-validate".
const char *cache_object_freshness(const struct cache_object *object, int64_t now_ms);

// Describes an object that is no marker. The key's headers and cookies are left out.
json_t *cache_object_json(struct daemon *daemon, const struct cache_object *object, int64_t now_ms);

// Scans the store from the `cursor` in `arguments` for a few milliseconds, so that the main thread
// stays responsive. Returns the arguments that continue the scan, or NULL at its end.
json_t *cache_scan_page(const struct daemon *daemon, const json_t *arguments, cache_visitor *visit,
                        void *context);
