// Turns a URL that an operator wrote into the request that a client would send, its route and its
// cache key. It uses the parser, the router and the key function of real requests.
#pragma once

#include "base/ipc/purge_request.h"
#include "dataplane/stream/cache/rules/cache_rules.h"
#include "dataplane/stream/http/parse.h"
#include "dataplane/stream/route/route.h"

// About 80 KiB: keep it on the heap.
struct cache_url {
    bool https;
    bool any_host; // the URL is only a path
    uint16_t port;
    struct http_message message; // a GET with only a Host header

    // The rest is private.
    struct http_field fields[2];
    uint8_t head[HTTP_HEAD_SIZE_MAX];
    uint8_t key[CACHE_KEY_SIZE_MAX];
};

// Returns false if Weir would refuse a request for this URL.
bool cache_url_init(struct cache_url *url, const struct url_parts *parts, bool https);

// Returns the route that the request takes on a listener, or NULL.
const struct config_http_route *cache_url_route(const struct cache_url *url, struct router *router,
                                                uint32_t listener);

// Builds the key on `route`, or with default settings if that is NULL. Only a route needs
// `config`. `listener` may be NULL. The key is valid until the next call. Returns false if it is
// too long for the cache.
bool cache_url_key(struct cache_url *url, const struct config *config,
                   const struct config_listener *listener, const struct config_http_route *route,
                   struct cache_key *key);

// Returns the part of a key that a purge of this URL names: the host, unless any, and the target.
struct span cache_url_purge_text(const struct cache_url *url, const struct cache_key *key);

// Returns false if no route with `cache` can match the URL's host, whatever the path.
bool cache_url_host_is_cached(const struct cache_url *url, const struct config *config);
