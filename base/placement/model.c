#include "base/placement/model.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/placement/placement.h"

static bool allocate(struct placement_model *model, uint32_t count)
{
    *model = (struct placement_model){.count = count,
                                      .servers = calloc(count + 1u, sizeof(*model->servers)),
                                      .members = calloc(count + 1u, sizeof(*model->members))};
    return model->servers && model->members;
}

static bool is_enabled(enum config_member_state state, uint16_t weight)
{
    return state == CONFIG_MEMBER_ACTIVE && weight > 0;
}

// Returns what a pool hashes: the flow, the client's address, or a prefix of it.
static uint64_t pool_key(const struct config_pool *pool, bool v4)
{
    const struct config_affinity *affinity = &pool->affinity;
    if (affinity->timeout_ns > 0)
        return v4 ? 96 + affinity->prefix_ipv4 : affinity->prefix_ipv6;
    return config_pool_balancer(pool)->by_source ? 128 : 0;
}

enum error placement_model_of_pool(struct placement_model *model, const struct config *config,
                                   const struct config_vip *vip)
{
    const struct config_pool *pool = &config->pools[vip->pool];
    if (!allocate(model, pool->member_count) || placement_pool_ids(config, pool, model->members))
        return ERROR_NO_MEMORY;
    model->params = placement_pool_params(config, pool);
    const uint64_t words[] = {pool_key(pool, ip_is_v4(&vip->address))};
    model->key = siphash13_words(model->params.key, words, 1);
    bool uses_fallback = true;
    for (uint32_t i = 0; i < pool->member_count; i++) {
        const struct config_member *member = &pool->members[i];
        uses_fallback &= member->fallback || !is_enabled(member->state, member->weight);
    }
    for (uint32_t i = 0; i < pool->member_count; i++) {
        const struct config_member *member = &pool->members[i];
        model->servers[i] = (struct config_endpoint){
            .address = member->address, .port = member->port ? member->port : vip->port};
        if (is_enabled(member->state, member->weight) && (bool)member->fallback == uses_fallback)
            model->members[i].weight = member->weight;
        else
            model->members[i].standing = placement_standing(pool, member);
    }
    const struct balancer_ops *policy = config_pool_balancer(pool);
    model->policy = balancer_is_stateless(policy) ? policy : &balance_maglev;
    return ERROR_NONE;
}

static uint64_t backend_key(const struct config_backend *backend, uint64_t seed)
{
    const bool is_header = backend->hash_by == CONFIG_HASH_BY_HEADER;
    const bool is_named = is_header || backend->hash_by == CONFIG_HASH_BY_COOKIE;
    uint64_t words[] = {seed, backend->hash_by, config_backend_balancer(backend)->by_hash};
    for (const char *at = backend->hash_name; is_named && at && *at; at++)
        words[1] = words[1] * 257 + (uint8_t)(is_header ? tolower((uint8_t)*at) : *at);
    return siphash13_words((struct siphash_key){0}, words, 3);
}

enum error placement_model_of_backend(struct placement_model *model, const struct config *config,
                                      const struct config_backend *backend)
{
    if (!allocate(model, backend->server_count))
        return ERROR_NO_MEMORY;
    model->params = placement_backend_params(config, backend);
    model->key = backend_key(backend, config->node.hash_seed);
    uint16_t priority = CONFIG_PRIORITY_MAX;
    for (uint32_t i = 0; i < backend->server_count; i++) {
        const struct config_server *server = &backend->servers[i];
        if (is_enabled(server->state, server->weight) && server->priority < priority)
            priority = server->priority;
    }
    model->count = 0;
    for (uint32_t i = 0; i < backend->server_count; i++) {
        const struct config_server *server = &backend->servers[i];
        if (server->priority != priority)
            continue;
        struct ip_address address = server->address.address;
        if (server->address.host) { // any address that is its own gives the same shares
            const uint64_t hash = siphash_text(0, server->address.host);
            memcpy(address.bytes, &hash, sizeof(hash));
        }
        model->servers[model->count] = server->address;
        model->members[model->count++] = placement_server(model->params, server, &address);
    }
    const struct balancer_ops *policy = config_backend_balancer(backend);
    model->policy = policy->by_hash ? policy : &balance_maglev;
    return ERROR_NONE;
}

enum error placement_model_build(struct placement_model *model)
{
    return shared_balancer_acquire(model->policy, model->members, model->count, model->params,
                                   &model->shared);
}

void placement_model_fini(struct placement_model *model)
{
    shared_balancer_release(model->shared);
    free(model->servers);
    free(model->members);
}
