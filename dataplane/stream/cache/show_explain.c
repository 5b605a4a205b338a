// `cache explain`: the route and the key of a URL, what is stored for it, and which rule kept it
// out of the cache. It sends no request to a server.
#include <stdlib.h>

#include "base/ipc/json_get.h"
#include "base/memory.h"
#include "dataplane/cache/tier.h"
#include "dataplane/stream/cache/show_priv.h"
#include "dataplane/stream/cache/url.h"

#define LISTED_MAX 100U

struct explanation {
    const struct service_context *view;
    const struct config_listener *listener; // NULL: there is no HTTP listener
    const struct config_http_route *route;  // NULL: none matches
    struct cache_key key;
    int64_t now_ms;
    uint64_t count;  // of the objects in memory, including those of earlier pages
    json_t *objects; // owned; the first LISTED_MAX of them
    struct cache_url url;
};

static bool caches(const struct config_http_route *route)
{
    return route && route->cache.enabled == CONFIG_ON;
}

static bool has_tls(const struct config_listener *listener)
{
    return listener->tls.certificate_count > 0;
}

// A balancer in front may change the port and the scheme, so every HTTP listener is a candidate.
// The URL's port counts most, then its scheme, then whether the route caches.
static void choose_route(struct explanation *self, const struct url_parts *parts)
{
    const struct config *config = self->view->config;
    struct router *router = router_create(self->view->routes);
    CHECK(router);
    int best = -1;
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        if (listener->protocol != CONFIG_STREAM_HTTP)
            continue;
        const struct config_http_route *route = cache_url_route(&self->url, router, i);
        bool is_port =
            listener->address.port == self->url.port && (parts->has_scheme || self->url.port != 80);
        bool is_scheme = parts->has_scheme && has_tls(listener) == parts->https;
        int score = (4 * is_port) + (2 * is_scheme) + caches(route);
        if (score > best) {
            best = score;
            self->listener = listener;
            self->route = route;
        }
    }
    router_destroy(router);
}

// Returns false if no request can have this URL.
static bool resolve(struct explanation *self, const struct url_parts *parts)
{
    if (!cache_url_init(&self->url, parts, parts->https))
        return false;
    choose_route(self, parts);
    if (!parts->has_scheme && self->listener)
        self->url.https = has_tls(self->listener);
    return cache_url_key(&self->url, self->view->config, self->listener,
                         caches(self->route) ? self->route : NULL, &self->key);
}

// Describes an object as the route's next request would see it, which differs after a reload.
static json_t *describe(const struct explanation *self, const struct cache_object *object)
{
    const struct cache_meta *meta = (const struct cache_meta *)cache_object_meta(object).data;
    const struct config_route_cache *config = caches(self->route) ? &self->route->cache : NULL;
    json_t *item = cache_object_json(self->view, object, self->now_ms);
    if (!config || !span_equal(cache_object_key(object).text, self->key.text))
        return item;
    int64_t expires_ms = cache_expires_ms(config, meta);
    json_object_set_new(item, "expires_ms", json_integer(expires_ms));
    json_object_set_new(item, "ttl_s", json_integer(cache_ttl_s(expires_ms, self->now_ms)));
    if (cache_is_obsolete(config, meta))
        json_object_set_new(item, "state", json_string("obsolete"));
    else if (expires_ms <= self->now_ms && self->now_ms < meta->expires_ms)
        json_object_set_new(item, "state", json_string("stale"));
    return item;
}

// Keys with headers or cookies cannot be looked up by the URL alone, so the store is scanned.
static void collect(void *context, const struct cache_object *object)
{
    struct explanation *self = context;
    const struct cache_key key = cache_object_key(object);
    if (cache_object_is(object, CACHE_OBJECT_MARKER) ||
        !span_equal(cache_url_purge_text(&self->url, &key),
                    cache_url_purge_text(&self->url, &self->key)))
        return;
    if (self->count++ < LISTED_MAX)
        json_array_append_new(self->objects, describe(self, object));
}

static void note_presence(void *context, const struct cache_object *object)
{
    *(bool *)context = true;
}

// An object whose body was not read is a stream, which the scan does not find.
static void collect_stream(void *context, const struct cache_object *object)
{
    struct explanation *self = context;
    if (!cache_object_is_filling(object))
        return;
    json_t *item = cache_object_json(self->view, object, self->now_ms);
    json_object_set_new(item, "state", json_string(cache_object_freshness(object, self->now_ms)));
    json_array_append_new(self->objects, item);
}

// Only the record on disk has the lifetime, and the tags that purges are compared with.
static void read_disk(struct explanation *self, struct cache_store *store)
{
    bool in_memory = false;
    cache_store_visit(store, &self->key, note_presence, &in_memory);
    if (!in_memory && cache_tier_has(store, &self->key))
        cache_access_load(self->view->state, &self->key, collect_stream, self);
}

static json_t *rule_json(const char *rule, const char *text)
{
    return json_pack("{s:s, s:s}", "rule", rule, "text", text);
}

static json_t *reason_json(enum cache_reason reason)
{
    return rule_json(cache_reason_word(reason), cache_reason_text(reason));
}

// Returns why the configuration keeps a plain GET out of the cache, or null.
static json_t *exclusion_of(const struct explanation *self)
{
    if (!self->route)
        return rule_json("no-route", "No route matches a GET of this URL without other headers.");
    if (!caches(self->route))
        return rule_json("cache-off", "The route does not have `cache: on`.");
    struct cache_request request;
    enum cache_reason reason =
        cache_request_init(&request, &self->url.message, self->route, 0, NULL);
    return reason && reason != CACHE_REASON_NO_IDENTITY ? reason_json(reason) : json_null();
}

static void read_marker(void *context, const struct cache_object *object)
{
    const struct cache_meta *meta = (const struct cache_meta *)cache_object_meta(object).data;
    if (cache_object_is(object, CACHE_OBJECT_MARKER))
        *(struct cache_refusal *)context =
            (struct cache_refusal){.reason = (enum cache_reason)meta->reason,
                                   .status = meta->status,
                                   .age_s = cache_age_s(meta, show_now_ms())};
}

static json_t *last_refusal_of(const struct explanation *self)
{
    struct cache_refusal refusal = {.reason = CACHE_REASON_NONE};
    // On a busy node another URL soon takes the slot in the table. A marker stays longer.
    if (!cache_refusals_find(http_cache_refusals(self->view->state), &self->key, self->now_ms,
                             &refusal))
        cache_store_visit(http_cache_store(self->view->state), &self->key, read_marker, &refusal);
    if (refusal.reason == CACHE_REASON_NONE)
        return json_null();
    json_t *item = reason_json(refusal.reason);
    json_object_set_new(item, "status", refusal.status ? number(refusal.status) : json_null());
    json_object_set_new(item, "age_s", number(refusal.age_s));
    return item;
}

static json_t *explain(struct explanation *self, const json_t *arguments)
{
    struct cache_store *store = http_cache_store(self->view->state);
    cache_key_hash(store, &self->key);
    self->objects = json_array();
    if (!json_object_get(arguments, "cursor"))
        read_disk(self, store);
    self->count = get_unsigned(arguments, "count");
    json_t *next = cache_scan_page(self->view, arguments, collect, self);
    if (next)
        json_object_set_new(next, "count", number(self->count));
    bool on_disk = cache_tier_has(store, &self->key);
    size_t start = self->url.any_host ? self->key.target_at : 0;
    struct span url = span_of(self->key.text.data + start, self->key.target_end - start);
    return json_pack("{s:o, s:s?, s:s?, s:b, s:b, s:o, s:o, s:o, s:o, s:o*}", "url",
                     cache_text_json(url), "listener", self->listener ? self->listener->name : NULL,
                     "route", self->route ? self->route->name : NULL, "stored",
                     self->count > 0 || on_disk, "on_disk", on_disk, "in_memory",
                     number(self->count), "objects", self->objects, "excluded", exclusion_of(self),
                     "last_refusal", last_refusal_of(self), "next", next);
}

void cache_explain(const struct service_context *view, const json_t *arguments,
                   struct ipc_reply *reply)
{
    struct url_parts parts;
    if (!purge_request_read_url(arguments, &parts, reply))
        return;
    struct explanation *self = memory_need(sizeof(*self));
    memset(self, 0, offsetof(struct explanation, url));
    self->view = view;
    self->now_ms = show_now_ms();
    if (resolve(self, &parts))
        reply->result = explain(self, arguments);
    else
        ipc_reply_error(reply, "invalid-arguments", "write it as a client would send it",
                        "this URL cannot be in the cache: it is invalid or too long");
    free(self);
}
