// Detects a server that hangs, so that stale-if-error need not wait for the backend's timeout.
//
// A revalidation stalls if it gets no response headers within `stale-timeout`. Requests for that
// object then get the stale response at once. One slow page says little about the others. But if a
// second object stalls and the backend has responded to no fetch in between, all its objects count
// as stalled. Background fetches keep trying, and the first response ends the stall.
#include "dataplane/stream/cache/cache_priv.h"

// How long a stall is remembered after the last request that it has affected.
#define STALL_MS 30000

enum backend_mark {
    BACKEND_SUSPECT, // one object has stalled
    BACKEND_STALLED,
};

// The backends of a `split` have one fingerprint, so a response from any of them ends the stall.
static uint64_t backend_hash(const struct cache_request *request, enum backend_mark mark)
{
    return request->route->cache.fingerprint ^ mark;
}

// Returns true if the memo has the hash. It writes the shared slot at most once per second.
static bool renew(struct cache_memo *memo, uint64_t hash, int64_t now_ms)
{
    bool known = cache_memo_has(memo, hash, now_ms);
    if (known && !cache_memo_has(memo, hash, now_ms + STALL_MS - 1000))
        cache_memo_add(memo, hash, now_ms + STALL_MS);
    return known;
}

bool stall_is_known(const struct cache_client *client, const struct cache_key *key)
{
    struct cache_memo *memo = &client->worker->cache->stalled;
    int64_t now_ms = cache_now_ms(client->worker);
    return client->request.route->cache.stale_timeout_ns > 0 &&
           (renew(memo, backend_hash(&client->request, BACKEND_STALLED), now_ms) ||
            renew(memo, version_hash(key, client->object), now_ms));
}

void stall_watch(struct cache_client *client, enum cache_use use,
                 void (*fire)(struct timer *timer, uint64_t now_ns, void *context))
{
    const struct config_route_cache *config = &client->request.route->cache;
    struct transport *transport = client->worker->transport;
    if (client->watches_stall || config->stale_timeout_ns == 0)
        return;
    // A request that demands a validation, such as a browser's reload, waits longer for a slow
    // page.
    bool demands = use == CACHE_USE_REJECTED ||
                   !cache_may_collapse(&client->request, stored_of(client->object).meta);
    uint64_t timeout_ns = config->stale_timeout_ns + (demands ? wait_timeout_ns(config) : 0);
    client->watches_stall = true;
    timer_init(&client->stall_timer, fire);
    timer_start(transport_timers(transport), &client->stall_timer,
                transport_now_ns(transport) + timeout_ns);
}

static void record(struct cache_client *client, uint64_t version, int64_t now_ms)
{
    struct cache_memo *memo = &client->worker->cache->stalled;
    if (cache_memo_has(memo, version, now_ms))
        return;
    bool second = cache_memo_has(memo, backend_hash(&client->request, BACKEND_SUSPECT), now_ms);
    cache_memo_add(memo, version, now_ms + STALL_MS);
    cache_memo_add(memo, backend_hash(&client->request, second ? BACKEND_STALLED : BACKEND_SUSPECT),
                   now_ms + STALL_MS);
}

static bool awaits_headers(const struct cache_client *client)
{
    const struct fetch *fetch = client->fetch;
    return client->phase == CACHE_PHASE_WAITING ||
           (client->phase == CACHE_PHASE_FETCHING && fetch && fetch->kind == FETCH_FOREGROUND &&
            fetch->mode == FETCH_AWAITING);
}

bool stall_confirm(struct cache_client *client)
{
    struct cache_worker *worker = client->worker;
    struct cache_query query;
    if (!awaits_headers(client) || !query_build(client, &query))
        return false;
    // The stale response may have been purged or evicted during the wait.
    struct cache_object *object = cache_peek(worker->thread, &query);
    int64_t now_ms = cache_now_ms(worker);
    bool usable = object && !cache_object_is(object, CACHE_OBJECT_MARKER) &&
                  cache_serves_on_error(&client->request, stored_of(object).meta, 0, now_ms);
    if (usable)
        record(client, version_hash(&query.key, object), now_ms);
    cache_object_release(worker->thread, object);
    return usable;
}

static void forget(struct cache_worker *worker, uint64_t hash)
{
    if (cache_memo_has(&worker->cache->stalled, hash, cache_now_ms(worker)))
        cache_memo_add(&worker->cache->stalled, hash, 0);
}

void stall_forget(const struct fetch *fetch)
{
    forget(fetch->worker, backend_hash(&fetch->request, BACKEND_SUSPECT));
    forget(fetch->worker, backend_hash(&fetch->request, BACKEND_STALLED));
    if (fetch->old)
        forget(fetch->worker, version_hash(&fetch->key, fetch->old));
}
