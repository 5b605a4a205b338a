// Invalidation by unsafe methods (RFC 9111 section 4.4).

#include "base/bytes/span_text.h"
#include "base/config/features/authentication/authentication.h"
#include "base/config/model/listeners.h"
#include "dataplane/stream/cache/cache_priv.h"
#include "dataplane/stream/http/grpc.h"

static struct span url_of(const struct cache_key *key)
{
    return span_of(key->text.data + key->host_at, key->target_end - key->host_at);
}

void invalidate_by_purge(const struct cache_worker *worker, const struct cache_purge *purge)
{
    cache_purge(worker->store, purge);
    purge_relay_send(&worker->cache->relay, purge);
}

// The invalidation of one URL.
struct invalidation {
    struct exchange *exchange;
    const struct http_message *message;
    const char *header;         // of `message`, which has the URL; NULL: the request's own URL
    struct http_message direct; // the request without its forwarding headers
};

// Writes the key that `request` would have for the URL.
static bool build_key(const struct invalidation *self, const struct cache_request *request,
                      uint8_t out[static CACHE_KEY_SIZE_MAX], struct cache_key *key)
{
    if (!self->header)
        return cache_key_build(request, "", out, CACHE_KEY_SIZE_MAX, key);
    return cache_key_of_location(request, "", self->message, self->header, out, CACHE_KEY_SIZE_MAX,
                                 key);
}

static void invalidate_key(const struct invalidation *self, const struct cache_request *request)
{
    struct cache_worker *worker = self->exchange->env->cache;
    struct cache_key key;
    if (!build_key(self, request, worker->key, &key))
        return;
    cache_key_hash(worker->store, &key);
    cache_invalidate(worker->thread, &key);
    purge_relay_send(&worker->cache->relay,
                     &(struct cache_purge){CACHE_PURGE_URL, false, url_of(&key)});
}

// `listener` is NULL for all listeners that are not part of a key.
static void invalidate_listener(const struct invalidation *self,
                                const struct config_http_route *route,
                                const struct config_listener *listener)
{
    const struct http_stream *stream = &self->exchange->stream;
    struct cache_request request = {.message = &self->direct,
                                    .route = route,
                                    .listener = listener,
                                    .login.entries = stream->env->config->authentications};
    invalidate_key(self, &request);
    request.flags = CACHE_REQUEST_HTTPS;
    invalidate_key(self, &request);
    if (stream->request.known & CACHE_FORWARDING_FIELDS) {
        (void)request_init(&request, stream, route);
        request.listener = listener;
        invalidate_key(self, &request);
    }
}

// Keys are listed where that is possible, because a purge causes a sweep and a write to the disk.
static void invalidate_route(void *context, const struct config_http_route *route)
{
    const struct invalidation *self = context;
    const struct config *config = self->exchange->stream.env->config;
    struct cache_worker *worker = self->exchange->env->cache;
    route = config_route_on(config, self->exchange->stream.listener, route->index);
    if (route->cache.enabled != CONFIG_ON || config_route_bypasses_cache(route))
        return;
    if (!cache_key_is_exact(route) || self->exchange->stream.original_request ||
        (route->preserve_target == CONFIG_ON && self->exchange->stream.original_path.size > 0)) {
        const struct cache_request request = {
            .message = &self->direct, .route = route, .login.entries = config->authentications};
        struct cache_key key;
        if (build_key(self, &request, worker->key, &key))
            invalidate_by_purge(worker,
                                &(struct cache_purge){CACHE_PURGE_URL, false, url_of(&key)});
        return;
    }
    invalidate_listener(self, route, NULL);
    for (uint32_t i = 0; i < config->listener_count; i++) {
        if (config->listeners[i].request_edit_count > 0 && config_route_applies(config, route, i))
            invalidate_listener(self, route, &config->listeners[i]);
    }
}

// Returns the path of the URL in `self->header`, or an empty span if that is not on this host.
static struct span path_in_header(const struct invalidation *self,
                                  uint8_t url[static CACHE_KEY_SIZE_MAX])
{
    static const struct config_http_route plain_route;
    const struct cache_request request = {.message = &self->direct, .route = &plain_route};
    struct cache_key key;
    if (!build_key(self, &request, url, &key))
        return span_of(url, 0);
    return span_until(span_of(url + key.target_at, key.target_end - key.target_at), "?");
}

// No key is built for the request's own URL unless one of its routes caches.
static void invalidate_url(struct invalidation *self, const struct http_message *message,
                           const char *header)
{
    self->message = message;
    self->header = header;
    uint8_t url[CACHE_KEY_SIZE_MAX];
    const struct span path = header ? path_in_header(self, url) : http_path(&self->direct);
    if (path.size == 0)
        return;
    router_visit_url(self->exchange->env->router, http_part(&self->direct, self->direct.authority),
                     path, invalidate_route, self);
    const struct http_stream *stream = &self->exchange->stream;
    if (hops_have_moved(self->exchange) && stream->route) // the URL alone does not lead there
        invalidate_route(self, stream->route);
}

void invalidate_for_response(struct exchange *exchange, const struct http_message *response)
{
    if (!cache_invalidates(&exchange->stream.request, response->status))
        return;
    // The path of a gRPC call names a method, which has no representation to store.
    if (exchange->stream.grpc && grpc_has_content_type(response))
        return;
    struct invalidation self = {exchange, .direct = *http_stream_original(&exchange->stream)};
    self.direct.known &= ~CACHE_FORWARDING_FIELDS;
    invalidate_url(&self, NULL, NULL);
    invalidate_url(&self, response, "location");
    invalidate_url(&self, response, "content-location");
    // WebDAV's COPY and MOVE (RFC 4918 section 10.3)
    if (self.direct.method == HTTP_METHOD_OTHER &&
        (response->status == 201 || response->status == 204))
        invalidate_url(&self, &self.direct, "destination");
    // The query of a write to an object store has a signature, or the ID of an upload.
    if (self.direct.query.at > 0 &&
        (self.direct.method == HTTP_PUT || self.direct.method == HTTP_DELETE ||
         http_signs_headers(&self.direct))) {
        self.direct.query.at = self.direct.query.size = 0;
        invalidate_url(&self, NULL, NULL);
    }
}
