// Compiles filter chains. Listeners that want the same filters form a class, and so do routes.
// There is one chain per pair of classes, so the size does not grow with listeners times routes.
#include "dataplane/stream/filter/chain.h"

#include <stdlib.h>

_Static_assert(FILTER_COUNT <= 32, "a set of filters is a uint32_t");

struct chain_pair {
    struct filter_chain all, guards;
};

struct classes {
    uint32_t *of;   // owned: the class of each listener or route
    uint32_t *sets; // owned: the filters of each class, one bit each
    uint32_t count;
};

struct filter_chains {
    const struct filter *const *filters; // NULL: there are none
    const struct config *config;
    struct classes listeners;
    struct classes routes;      // by variant, after entry 0 for requests without a route
    struct chain_pair *chains;  // owned: by listener class, then by route class
    void *shared[FILTER_COUNT]; // owned
};

bool filter_always(const struct config *config, const struct config_listener *listener)
{
    return true;
}

static bool classes_init(struct classes *classes, uint32_t members)
{
    classes->of = calloc(members + 1U, sizeof(uint32_t));
    classes->sets = calloc(members + 1U, sizeof(uint32_t));
    return classes->of && classes->sets;
}

static void classes_assign(struct classes *classes, uint32_t member, uint32_t set)
{
    uint32_t index = 0;
    while (index < classes->count && classes->sets[index] != set)
        index++;
    if (index == classes->count)
        classes->sets[classes->count++] = set;
    classes->of[member] = index;
}

static void classify(struct filter_chains *chains)
{
    const struct filter *const *filters = chains->filters;
    const struct config *config = chains->config;
    for (uint32_t i = 0; i < config->listener_count; i++) {
        uint32_t set = 0;
        for (uint32_t f = 0; filters && f < FILTER_COUNT; f++) {
            if (filters[f]->wants_listener &&
                filters[f]->wants_listener(config, &config->listeners[i]))
                set |= 1U << f;
        }
        classes_assign(&chains->listeners, i, set);
    }
    classes_assign(&chains->routes, 0, 0);
    for (uint32_t i = 0; i < config_route_variant_count(config); i++) {
        uint32_t set = 0;
        for (uint32_t f = 0; filters && f < FILTER_COUNT; f++) {
            if (filters[f]->wants_route &&
                filters[f]->wants_route(config, config_route_variant(config, i)))
                set |= 1U << f;
        }
        classes_assign(&chains->routes, i + 1, set);
    }
}

static void append_if(bool has_hook, struct filter_link *phase, struct filter_link link)
{
    if (!has_hook)
        return;
    while (phase->filter)
        phase++;
    *phase = link;
}

static void compile(const struct filter *const *filters, struct filter_chain *chain, uint32_t set,
                    bool only_guards)
{
    for (uint32_t f = 0; f < FILTER_COUNT; f++) {
        if (!(set >> f & 1) || (only_guards && !filters[f]->guard))
            continue;
        const struct filter *filter = filters[f];
        const struct filter_link link = {filter, chain->state_size, (uint8_t)filter->guard};
        CHECK(filter->state_size == 0 || filter->done);
        chain->set |= 1U << f;
        chain->state_size += (filter->state_size + 7) & ~7U;
        append_if(filter->request_headers != NULL, chain->request_headers, link);
        append_if(filter->request_body != NULL, chain->request_body, link);
        append_if(filter->upstream_server != NULL, chain->upstream_server, link);
        append_if(filter->upstream_headers != NULL, chain->upstream_headers, link);
        append_if(filter->response_headers != NULL, chain->response_headers, link);
        append_if(filter->done != NULL, chain->done, link);
    }
}

static struct filter_chains *compile_chains(const struct filter *const *filters,
                                            const struct config *config)
{
    struct filter_chains *chains = calloc(1, sizeof(*chains));
    if (!chains)
        return NULL;
    chains->filters = filters;
    chains->config = config;
    const struct classes *listeners = &chains->listeners, *routes = &chains->routes;
    if (classes_init(&chains->listeners, config->listener_count) &&
        classes_init(&chains->routes, config_route_variant_count(config))) {
        classify(chains);
        chains->chains =
            calloc((size_t)listeners->count * routes->count + 1, sizeof(struct chain_pair));
    }
    if (!chains->chains) {
        filter_chains_destroy(chains);
        return NULL;
    }
    for (uint32_t l = 0; l < listeners->count; l++) {
        for (uint32_t r = 0; r < routes->count; r++) {
            struct chain_pair *pair = &chains->chains[(l * routes->count) + r];
            compile(filters, &pair->all, listeners->sets[l] | routes->sets[r], false);
            compile(filters, &pair->guards, listeners->sets[l] | routes->sets[r], true);
        }
    }
    return chains;
}

struct filter_chains *filter_chains_create_empty(const struct config *config)
{
    return compile_chains(NULL, config);
}

enum error filter_chains_create(const struct filter *const *filters, const struct config *config,
                                struct filter_chains **chains, char *errbuf)
{
    struct filter_chains *made = compile_chains(filters, config);
    enum error error = made ? ERROR_NONE : ERROR_NO_MEMORY;
    for (uint32_t f = 0; !error && f < FILTER_COUNT; f++) {
        if (filters[f]->create_shared)
            error = filters[f]->create_shared(config, &made->shared[f], errbuf);
    }
    if (error)
        filter_chains_destroy(made);
    else
        *chains = made;
    return error;
}

enum error filter_chains_add_tls(struct filter_chains *chains, struct tls_context *const *contexts,
                                 char *errbuf)
{
    enum error error = ERROR_NONE;
    for (uint32_t f = 0; !error && f < FILTER_COUNT; f++) {
        if (chains->shared[f] && chains->filters[f]->add_tls)
            error = chains->filters[f]->add_tls(chains->shared[f], contexts, errbuf);
    }
    return error;
}

void *const *filter_chains_shared(const struct filter_chains *chains)
{
    return chains->shared;
}

bool filter_locals_init(const struct filter *const *filters, void *locals[static FILTER_COUNT])
{
    bool complete = true;
    for (uint32_t f = 0; f < FILTER_COUNT; f++) {
        locals[f] = filters[f]->local_size > 0 ? calloc(1, filters[f]->local_size) : NULL;
        complete &= locals[f] || filters[f]->local_size == 0;
    }
    return complete;
}

void filter_locals_fini(const struct filter *const *filters, void *locals[static FILTER_COUNT])
{
    for (uint32_t f = 0; f < FILTER_COUNT; f++) {
        if (locals[f])
            filters[f]->fini_local(locals[f]);
        free(locals[f]);
    }
}

void filter_chains_destroy(struct filter_chains *chains)
{
    if (!chains)
        return;
    for (uint32_t f = 0; f < FILTER_COUNT; f++) {
        if (chains->shared[f])
            chains->filters[f]->destroy_shared(chains->shared[f]);
    }
    free(chains->listeners.of);
    free(chains->listeners.sets);
    free(chains->routes.of);
    free(chains->routes.sets);
    free(chains->chains);
    free(chains);
}

const struct filter_chain *filter_chains_find(const struct filter_chains *chains, uint32_t set)
{
    for (uint32_t i = 0; i < chains->listeners.count * chains->routes.count; i++) {
        const struct chain_pair *pair = &chains->chains[i];
        if (pair->all.set == set || pair->guards.set == set)
            return pair->all.set == set ? &pair->all : &pair->guards;
    }
    return NULL;
}

static const struct chain_pair *pair_of(const struct filter_chains *chains,
                                        const struct http_stream *stream)
{
    uint32_t listener = chains->listeners.of[stream->listener - chains->config->listeners];
    uint32_t route = chains->routes.of[stream->route ? stream->route->variant + 1 : 0];
    return &chains->chains[(listener * chains->routes.count) + route];
}

static bool start_run(struct filter_run *run, const struct filter_chain *chain,
                      const struct http_stream *stream)
{
    static const struct filter_chain empty;
    run->state = (uint8_t *)run; // never used by a chain without state
    if (chain->state_size > 0) {
        run->state = buffers_allocate(transport_buffers(stream->env->transport), chain->state_size);
        if (run->state)
            memset(run->state, 0, chain->state_size);
        else
            chain = &empty;
    }
    run->chain = chain;
    run->earlier = NULL;
    run->next = chain->request_headers;
    run->skipped = hop_skipped_guards(stream->hop);
    return chain != &empty;
}

bool filter_run_init(struct filter_run *run, const struct filter_chains *chains,
                     const struct http_stream *stream)
{
    return start_run(run, &pair_of(chains, stream)->all, stream);
}

struct filter_run *filter_run_add_guards(struct filter_run *run, const struct filter_chains *chains,
                                         const struct http_stream *stream)
{
    struct filter_run *added =
        buffers_allocate(transport_buffers(stream->env->transport), sizeof(*added));
    if (!added)
        return NULL;
    bool started = start_run(added, &pair_of(chains, stream)->guards, stream);
    added->earlier = run->earlier;
    run->earlier = added;
    return started ? added : NULL;
}
