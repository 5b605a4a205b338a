// Purges that `weirctl` or the control plane requests.
//
// A purge is in force at once, but its reply is postponed until the disk tier has made it durable.
// All requests that wait share one sync, and the main thread does not block meanwhile.
#include <stdlib.h>

#include "base/log.h"
#include "base/memory.h"
#include "dataplane/cache/purge.h"
#include "dataplane/cache/tier.h"
#include "dataplane/daemon/control/show_priv.h"
#include "dataplane/stream/cache/cache.h"
#include "dataplane/stream/cache/url.h"

struct purge_commit {
    struct cache_waiter waiter; // first
    bool has_new_purges;        // they were recorded after the current sync began
    bool is_complete;           // the sync has ended
    bool is_durable;
    bool is_replying; // the handlers are being called for the postponed requests
    json_t *errors;   // owned; [{"index", "code", "message", "remedy"}] for the last cache.follow
};

// The scratch space for the purges of one request.
struct purger {
    const struct config *config;
    struct cache_store *store;
    struct router *router; // owned
    bool soft;
    json_t *recorded; // owned; its keys are the texts that the current purge has recorded
    struct cache_url url;
};

static void record(struct purger *purger, enum cache_purge_kind kind, struct span text)
{
    const char *name = text.size ? (const char *)text.data : "";
    if (json_object_getn(purger->recorded, name, text.size))
        return;
    json_object_setn_new_nocheck(purger->recorded, name, text.size, json_true());
    const struct cache_purge purge = {.kind = kind, .soft = purger->soft, .text = text};
    cache_purge(purger->store, &purge);
}

static void record_key(struct purger *purger, enum cache_purge_kind kind,
                       const struct config_http_route *route)
{
    struct cache_key key;
    if (!cache_url_key(&purger->url, purger->config, NULL, route, &key))
        return;
    record(purger, kind,
           kind == CACHE_PURGE_HOST
               ? span_of(key.text.data + key.host_at, (size_t)key.target_at - key.host_at)
               : cache_url_purge_text(&purger->url, &key));
}

// Returns true if requests for a URL may take the route although a plain GET does not.
static bool needs_more_than_url(const struct config_http_route *route, bool any_host)
{
    return route->header_count > 0 || route->cookie_count > 0 || route->from_count > 0 ||
           route->when_count > 0 || (any_host && route->host_count + route->host_pattern_count > 0);
}

// A route may sort the query or remove parameters, so the key depends on the route.
static void record_routed_keys(struct purger *purger)
{
    const struct config *config = purger->config;
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_http_route *route = cache_url_route(&purger->url, purger->router, i);
        if (route && route->cache.enabled == CONFIG_ON)
            record_key(purger, CACHE_PURGE_URL, route);
    }
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        const struct config_http_route *route = &config->http_routes[i];
        if (route->cache.enabled == CONFIG_ON && needs_more_than_url(route, purger->url.any_host))
            record_key(purger, CACHE_PURGE_URL, route);
    }
}

// Records the URL as each route has it in a key. Returns false if no request can have this URL.
static bool record_url(struct purger *purger, enum cache_purge_kind kind,
                       const struct url_parts *parts)
{
    if (!cache_url_init(&purger->url, parts, parts->https))
        return false;
    record_key(purger, kind, NULL);
    if (kind == CACHE_PURGE_URL && purger->url.message.query.at != 0)
        record_routed_keys(purger);
    return true;
}

static bool record_prefix(struct purger *purger, struct url_parts parts)
{
    // Other caches write a prefix as "/images/*".
    if (parts.target.size > 0 && parts.target.data[parts.target.size - 1] == '*')
        parts.target.size--;
    return record_url(purger, CACHE_PURGE_PREFIX, &parts);
}

// The separators are those of Surrogate-Key and Cache-Tag.
static void record_tags(struct purger *purger, struct span tags)
{
    size_t start = 0;
    for (size_t end = 0; end <= tags.size; end++) {
        if (end < tags.size && tags.data[end] != ' ' && tags.data[end] != ',')
            continue;
        if (end > start)
            record(purger, CACHE_PURGE_TAG, span_of(tags.data + start, end - start));
        start = end + 1;
    }
}

static bool record_regex(struct purger *purger, struct span regex, struct ipc_reply *reply)
{
    char conditions[PURGE_TEXT_MAX + 8], errbuf[ERRBUF_SIZE];
    (void)snprintf(conditions, sizeof(conditions), "url %.*s", (int)regex.size,
                   (const char *)regex.data);
    enum error error =
        cache_purge_pattern(purger->store, span_of_string(conditions), purger->soft, errbuf);
    if (error == ERROR_INVALID)
        ipc_reply_error(reply, "invalid-arguments",
                        "use PCRE syntax without backreferences and lookaround", "%s", errbuf);
    else if (error)
        record(purger, CACHE_PURGE_ALL, span_of(NULL, 0));
    return error != ERROR_INVALID;
}

static bool check_host(const struct purger *purger, struct ipc_reply *reply)
{
    if (purger->url.any_host || cache_url_host_is_cached(&purger->url, purger->config))
        return true;
    ipc_reply_error(reply, "not-found", "write the host as clients do; see weirctl cache top",
                    "no route with `cache` matches this host");
    return false;
}

// Returns false after it has made `reply` an error. A purge with a doubtful host is in force all
// the same, because the disk tier may have objects of an earlier configuration.
static bool apply(struct purger *purger, const struct purge_request *request,
                  struct ipc_reply *reply)
{
    purger->soft = request->soft;
    json_object_clear(purger->recorded);
    if (request->kind == PURGE_REGEX)
        return record_regex(purger, request->text, reply);
    if (request->kind == PURGE_TAG) {
        record_tags(purger, request->text);
        return true;
    }
    if (request->kind == PURGE_ALL) {
        record(purger, CACHE_PURGE_ALL, span_of(NULL, 0));
        return true;
    }
    enum cache_purge_kind kind = request->kind == PURGE_URL ? CACHE_PURGE_URL : CACHE_PURGE_HOST;
    if (request->kind == PURGE_PREFIX ? record_prefix(purger, request->url)
                                      : record_url(purger, kind, &request->url))
        return check_host(purger, reply);
    ipc_reply_error(reply, "invalid-arguments", "write it as a client would send it",
                    "Weir refuses requests for this URL, so it cannot be in the cache");
    return false;
}

static struct purger *purger_create(const struct daemon *daemon)
{
    struct purger *purger = memory_need(sizeof(*purger));
    purger->config = daemon->config;
    purger->store = streams_cache(daemon->streams);
    purger->router = router_create(streams_routes(daemon->streams));
    purger->recorded = json_object();
    CHECK(purger->router && purger->recorded);
    return purger;
}

static void purger_destroy(struct purger *purger)
{
    json_decref(purger->recorded);
    router_destroy(purger->router);
    free(purger);
}

static void sync_ended(struct cache_waiter *waiter)
{
    struct purge_commit *commit = (struct purge_commit *)waiter;
    commit->is_complete = true;
    commit->is_durable = waiter->outcome == CACHE_SYNC_DONE;
}

static void postpone(struct daemon *daemon, struct ipc_reply *reply)
{
    if (!daemon->purge_commit) {
        daemon->purge_commit = memory_need(sizeof(*daemon->purge_commit));
        *daemon->purge_commit = (struct purge_commit){.waiter.ready = sync_ended};
    }
    daemon->purge_commit->has_new_purges = true;
    reply->postponed = true;
}

// Returns true if the handler was called again for a postponed request, which now has its reply.
static bool acknowledge(const struct daemon *daemon, struct ipc_reply *reply)
{
    const struct purge_commit *commit = daemon->purge_commit;
    if (!commit || !commit->is_replying)
        return false;
    reply->result = json_pack("{s:b}", "durable", commit->is_durable);
    return true;
}

uint64_t cache_purge_turn(struct daemon *daemon, uint64_t now_ns)
{
    struct purge_commit *commit = daemon->purge_commit;
    if (!commit)
        return UINT64_MAX;
    if (commit->has_new_purges) {
        commit->has_new_purges = false;
        cache_waiter_cancel(&commit->waiter);
        enum cache_sync outcome =
            cache_sync(cache_access_thread(streams_http_cache(daemon->streams)), &commit->waiter);
        commit->is_complete = outcome != CACHE_SYNC_WAIT;
        commit->is_durable = outcome == CACHE_SYNC_DONE;
    }
    if (!commit->is_complete)
        return UINT64_MAX; // the disk tier's thread wakes the loop
    commit->is_complete = false;
    commit->is_replying = true;
    ipc_server_resume(daemon->server, now_ns);
    commit->is_replying = false;
    return now_ns; // a resumed request may be another purge
}

void cache_purge_stop(struct daemon *daemon)
{
    if (!daemon->purge_commit)
        return;
    cache_waiter_cancel(&daemon->purge_commit->waiter);
    json_decref(daemon->purge_commit->errors);
    free(daemon->purge_commit);
    daemon->purge_commit = NULL;
}

void cache_purge_one(void *daemon, const json_t *arguments, struct ipc_reply *reply)
{
    struct purge_request request;
    if (acknowledge(daemon, reply) || !purge_request_read(arguments, &request, reply))
        return;
    struct purger *purger = purger_create(daemon);
    bool is_valid = apply(purger, &request, reply);
    purger_destroy(purger);
    if (!is_valid)
        return;
    const char *kind = purge_kind_names[request.kind];
    const char *text = get_text(arguments, kind);
    log_info(request.soft ? "cache soft-purged" : "cache purged", LOG_STRING("kind", kind),
             LOG_STRING("value", text ? text : ""));
    postpone(daemon, reply);
}

void cache_purge_follow(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    struct daemon *daemon = context;
    if (acknowledge(daemon, reply)) {
        json_object_set(reply->result, "errors", daemon->purge_commit->errors);
        return;
    }
    if (get_flag(arguments, "backlog"))
        catch_up_begin(streams_catch_up(daemon->streams), (int64_t)clock_realtime_ms());
    json_t *errors = json_array();
    struct purger *purger = purger_create(daemon);
    JSON_FOR_EACH_AT (index, purge, json_object_get(arguments, "purges")) {
        struct purge_request request;
        struct ipc_reply refusal = {.fd = -1};
        if (!purge_request_read(purge, &request, &refusal)) {
            log_warning("purging the whole cache: a purge of the cluster is not understood",
                        LOG_STRING("why", refusal.message),
                        LOG_STRING("remedy", "run the same release on all nodes"));
            request = (struct purge_request){.kind = PURGE_ALL};
        }
        if (!apply(purger, &request, &refusal))
            json_array_append_new(errors,
                                  json_pack("{s:I, s:s, s:o, s:s}", "index", (json_int_t)index,
                                            "code", refusal.code, "message",
                                            ipc_text(refusal.message), "remedy", refusal.remedy));
    }
    purger_destroy(purger);
    postpone(daemon, reply);
    json_decref(daemon->purge_commit->errors);
    daemon->purge_commit->errors = errors;
}

void cache_purge_confirm(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    int64_t now_ms = (int64_t)clock_realtime_ms();
    bool wants_more = catch_up_confirm(streams_catch_up(daemon->streams), &daemon->config->cache,
                                       (int64_t)get_unsigned(arguments, "confirmed_ms"), now_ms);
    reply->result = json_pack("{s:I}", "wanted_ms", (json_int_t)(wants_more ? now_ms : 0));
}
