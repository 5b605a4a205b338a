// Refuses the settings that need flows in a pool with `stateless: on`.
#include "base/config/balancers.h"
#include "base/config/features/rate_limits/rate_limits.h"
#include "base/config/validate/validate_priv.h"

static void refuse(struct reader *reader, const struct config_pool *pool, const char *setting,
                   const char *value, const char *remedy)
{
    complain(reader, validate_node_of(reader, &pool->stateless, pool),
             "a stateless pool keeps no flows, and `%s%s` needs them\n%s, or remove `stateless`",
             setting, value, remedy);
}

static void check_pool(struct reader *reader, const struct config_pool *pool)
{
    if (config_forward_two_way(pool->forward))
        refuse(reader, pool, "forward: ", config_forward_text(pool->forward),
               "use `direct`, `static-nat` or a tunnel");
    if (!balancer_is_stateless(config_pool_balancer(pool)))
        refuse(reader, pool, "balancer: ", config_balancer_text(pool->balancer),
               "use `maglev`, `ring`, `source-hash` or `failover`");
    if (pool->affinity.timeout_ns)
        refuse(reader, pool, "affinity", "", "use `balancer: source-hash` instead");
    if (pool->reset_connections != CONFIG_RESET_NEVER)
        refuse(reader, pool, "reset-connections", "", "remove it");
}

// A SYN marks a new TCP connection. Only a flow shows its end, or the first datagram of UDP.
static void check_limits(struct reader *reader, const struct config_vip *vip,
                         const uint32_t *limits, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct config_rate_limit *limit = &reader->config->rate_limits[limits[i]];
        if (!config_limit_counts_traffic(limit) &&
            (limit->algorithm == CONFIG_LIMIT_CONCURRENT || vip->protocol != CONFIG_PROTOCOL_TCP))
            refuse(reader, &reader->config->pools[vip->pool], "rate-limits: ", limit->name,
                   "limit the rate of packets, bytes or TCP connections");
    }
}

void validate_stateless_pools(struct reader *reader)
{
    const struct config *config = reader->config;
    if (reader->problems->count > 0)
        return; // a reference may be unresolved
    for (uint32_t i = 0; i < config->pool_count; i++) {
        if (config->pools[i].stateless)
            check_pool(reader, &config->pools[i]);
    }
    for (uint32_t i = 0; i < config->vip_count; i++) {
        const struct config_vip *vip = &config->vips[i];
        const struct config_pool *pool = &config->pools[vip->pool];
        if (pool->stateless) {
            check_limits(reader, vip, vip->rate_limits, vip->rate_limit_count);
            check_limits(reader, vip, pool->rate_limits, pool->rate_limit_count);
        }
    }
}
