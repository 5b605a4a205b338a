// What a configuration is for one worker.
#include <stdio.h>
#include <stdlib.h>

#include "base/config/config.h"
#include "base/containers/container.h"
#include "base/containers/link.h"
#include "dataplane/stream/body/buffered_request.h"
#include "dataplane/stream/filter/compress.h"
#include "dataplane/stream/forward/forward.h"
#include "dataplane/stream/proxy/proxy_priv.h"

static enum error create_listener(const struct config_listener *config,
                                  struct proxy_descriptors sockets,
                                  struct proxy_listener **listener)
{
    if (sockets.count == 0)
        return ERROR_NONE;
    struct proxy_listener *made =
        calloc(1, sizeof(*made) + sockets.count * sizeof(made->sockets[0]));
    if (!made)
        return ERROR_NO_MEMORY;
    *made = (struct proxy_listener){.config = config, .socket_count = sockets.count};
    for (uint32_t i = 0; i < sockets.count; i++)
        made->sockets[i].fd = sockets.fds[i];
    *listener = made;
    return ERROR_NONE;
}

static enum error use_compiled(struct generation *generation, struct compiled *compiled)
{
    const struct config *config = generation->config;
    CHECK(compiled->config == config);
    generation->compiled = compiled_acquire(compiled);
    generation->listener_tls = compiled->listener_tls;
    for (uint32_t i = 0; i < config->listener_count; i++)
        generation->env.forwards_subject |=
            config->listeners[i].tls.client != CONFIG_CLIENT_CERTIFICATE_OFF;
    generation->env.shared = filter_chains_shared(compiled->chains);
    generation->env.templates = http_routes_templates(compiled->routes);
    generation->router = router_create(compiled->routes);
    generation->env.matcher = generation->router ? router_matcher(generation->router) : NULL;
    generation->error_pages =
        error_page_lender_create(compiled->error_pages, &generation->upstream);
    return generation->router && generation->error_pages ? ERROR_NONE : ERROR_NO_MEMORY;
}

enum error generation_create(const struct config *config, const struct generation_parts *parts,
                             struct generation **generation, char *why)
{
    snprintf(why, ERRBUF_SIZE, "out of memory for the configuration");
    struct generation *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    made->config = config_hold(config);
    made->counters = parts->backends.counters;
    made->holders = parts->holders;
    made->holders->workers++;
    made->env = (struct filter_env){.config = config, .counters = made->counters};
    made->placement = placement_hold(parts->placement);
    made->env.placement = made->upstream.placement = made->placement;
    made->upstream.config = config;
    made->listeners = calloc(config->listener_count + 1u, sizeof(*made->listeners));
    made->udp_sockets = calloc(config->listener_count + 1U, sizeof(*made->udp_sockets));
    enum error error = made->listeners && made->udp_sockets ? ERROR_NONE : ERROR_NO_MEMORY;
    if (!error)
        error = use_compiled(made, parts->compiled);
    if (!error)
        error = backend_set_init(&made->upstream, parts->compiled->backend_tls, &parts->backends,
                                 parts->first ? &parts->first->upstream : NULL);
    for (uint32_t i = 0; !error && i < config->listener_count; i++) {
        made->udp_sockets[i] = parts->sockets[i].udp;
        error =
            create_listener(&config->listeners[i], parts->sockets[i].stream, &made->listeners[i]);
    }
    if (error) {
        generation_destroy(made);
        return error;
    }
    *generation = made;
    return ERROR_NONE;
}

static void publish(struct generation *generation, enum generation_holder holder, uint32_t count)
{
    if (count != generation->published[holder])
        generation->holders->counts[holder] += count - generation->published[holder];
    generation->published[holder] = count;
}

void proxy_publish_holders(struct proxy *proxy)
{
    struct generation *old = proxy->generations ? proxy->generations->next : NULL;
    for (; old; old = old->next) {
        uint32_t tunnels = old->held[HOLDER_TUNNEL], listeners = old->held[HOLDER_LISTENER];
        publish(old, HOLDER_REQUEST, old->upstream.refcount - tunnels - listeners);
        publish(old, HOLDER_TUNNEL, tunnels);
        publish(old, HOLDER_LISTENER, listeners);
    }
}

static void free_parts(struct generation *generation)
{
    for (enum generation_holder holder = 0; holder < HOLDERS; holder++)
        publish(generation, holder, 0);
    generation->holders->workers--;
    backend_set_fini(&generation->upstream);
    error_page_lender_destroy(generation->error_pages);
    router_destroy(generation->router);
    compiled_release(generation->compiled);
    free(generation->listeners);
    free(generation->udp_sockets);
    placement_release(generation->placement);
    config_destroy((struct config *)(uintptr_t)generation->config);
    free(generation);
}

void generation_destroy(struct generation *generation)
{
    if (!generation)
        return;
    for (uint32_t i = 0; generation->listeners && i < generation->config->listener_count; i++)
        free(generation->listeners[i]);
    free_parts(generation);
}

static void destroy_unused(struct backend_set *set)
{
    struct generation *generation = CONTAINER_OF(set, struct generation, upstream);
    LINK_FIND_AND_REMOVE(generation, &generation->proxy->generations);
    free_parts(generation);
}

void generation_attach(struct generation *generation, struct proxy *proxy)
{
    generation->proxy = proxy;
    generation->next = proxy->generations;
    proxy->generations = generation;
    generation->env.transport = proxy->transport;
    generation->env.random = &proxy->random;
    generation->env.bans = proxy->bans ? proxy->bans->bans : NULL;
    generation->env.host = &exchange_filter_host;
    generation->env.helpers = proxy->helpers;
    generation->env.locals = proxy->filter_locals;
    generation->env.expansions = proxy->expansions;
    generation->upstream.pool = &proxy->upstream;
    generation->upstream.destroy = destroy_unused;
    generation->exchanges = (struct exchange_env){
        .filters = &generation->env,
        .chains = generation->compiled->chains,
        .handlers = generation->compiled->handlers,
        .body_filters = generation->compiled->body_filters,
        .buffering = &buffering_hooks,
        .mirroring = &mirror_hooks,
        .router = generation->router,
        .backends = &generation->upstream,
        .placement = generation->placement,
        .error_pages = generation->error_pages,
        .file_types = generation->compiled->file_types,
        .cache = proxy->cache,
        .mirrors = &proxy->mirrors,
        .files = &proxy->files,
        .compressor = &proxy->compressor,
        .claims = &proxy->claims,
    };
    compressor_configure(&proxy->compressor, generation->config,
                         compress_counts_of(generation->counters));
}
