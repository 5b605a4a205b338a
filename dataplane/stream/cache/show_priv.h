// What the views of the cache share.
#pragma once

#include "base/ipc/json_set.h"
#include "base/os/clock.h"
#include "dataplane/stream/cache/cache.h"
#include "dataplane/stream/cache/rules/cache_rules.h"

static inline int64_t show_now_ms(void)
{
    return (int64_t)clock_realtime_ms();
}

void cache_explain(const struct service_context *view, const json_t *arguments,
                   struct ipc_reply *reply);

// Loads the newest object of a hashed key from the disk, and visits it unless it is purged or the
// disk is slow. It takes one read. A small object stays in memory.
void cache_access_load(struct http_cache *cache, const struct cache_key *key, cache_visitor *visit,
                       void *context);

// Returns a string of printable ASCII, in which other bytes are percent-encoded.
json_t *cache_text_json(struct span text);

// Returns "fresh", "stale", "soft-purged" or "must-validate".
const char *cache_object_freshness(const struct cache_object *object, int64_t now_ms);

// Describes an object that is no marker. The key's headers and cookies are left out.
json_t *cache_object_json(const struct service_context *view, const struct cache_object *object,
                          int64_t now_ms);

// Scans the store from the `cursor` in `arguments` for a few milliseconds, so that the main thread
// stays responsive. Returns the arguments that continue the scan, or NULL at its end.
json_t *cache_scan_page(const struct service_context *view, const json_t *arguments,
                        cache_visitor *visit, void *context);
