// Checks the rate limits that VIPs and pools name, and keeps their settings out of the stream
// plane.
#include "base/config/features/rate_limits/rate_limits.h"
#include "base/config/validate/validate_priv.h"

static bool has_key(const struct config_rate_limit *limit, enum config_key_kind kind)
{
    for (uint32_t i = 0; i < limit->key_count; i++) {
        if (config_key_part_parse(limit->key[i]).kind == kind)
            return true;
    }
    return false;
}

static void check_settings(struct reader *reader, const struct config_rate_limit *limit)
{
    const struct {
        bool refused;
        const void *field;
        const char *message;
    } rules[] = {
        {limit->algorithm == CONFIG_LIMIT_LEAKY_BUCKET, &limit->algorithm,
         "a VIP or pool cannot delay packets\nuse `algorithm: token-bucket`"},
        {limit->algorithm == CONFIG_LIMIT_SLIDING_COUNTER, &limit->algorithm,
         "a VIP or pool does not count what it drops\nuse `algorithm: sliding-window`"},
        {limit->algorithm > CONFIG_LIMIT_LEAKY_BUCKET && config_limit_counts_traffic(limit),
         &limit->algorithm,
         "packets and bytes are counted by a token bucket\nremove `algorithm`, or use `unit: "
         "connections`"},
        {limit->scope == CONFIG_LIMIT_SCOPE_CLUSTER, &limit->scope,
         "nodes cannot share the limits of VIPs and pools\nremove `scope`, and divide the quota "
         "among the nodes"},
        {limit->headers != CONFIG_LIMIT_HEADERS_ALWAYS, &limit->headers,
         "a VIP or pool sends no HTTP headers\nremove `headers`"},
        {limit->missing_key != CONFIG_MISSING_KEY_ADDRESS, &limit->missing_key,
         "a packet always has its key\nremove `missing-key`"},
        {limit->ban_after.count > 0, &limit->ban_after,
         "a packet's source can be spoofed, so this limit could ban innocent clients\nremove "
         "`ban-after`"},
    };
    for (size_t i = 0; i < COUNT_OF(rules); i++) {
        if (rules[i].refused)
            complain(reader, validate_node_of(reader, rules[i].field, limit), "%s",
                     rules[i].message);
    }
}

// A packet that is larger than the burst could never pass.
static void check_burst(struct reader *reader, const struct config_rate_limit *limit,
                        const struct config_quota *quota, const void *owner)
{
    const struct config *config = reader->config;
    uint32_t mtu = 0;
    for (uint32_t i = 0; i < config->port_count; i++)
        mtu = MAX(config->ports[i].mtu, mtu);
    const void *field = quota->burst ? (const void *)&quota->burst : &quota->rate;
    if (limit->unit == CONFIG_LIMIT_UNIT_BYTES && config_quota_burst(limit, quota) < mtu)
        complain(reader, validate_node_of(reader, field, owner),
                 "a full-sized packet can never pass\nset `burst` to at least the MTU, %u", mtu);
}

static void check_l4_limit(struct reader *reader, const struct config_rate_limit *limit)
{
    check_settings(reader, limit);
    check_burst(reader, limit, &limit->quota, limit);
    for (uint32_t i = 0; i < limit->override_count; i++)
        check_burst(reader, limit, &limit->overrides[i].quota, &limit->overrides[i]);
}

static void check_stream_limit(struct reader *reader, const struct config_rate_limit *limit)
{
    if (config_limit_is_l4(reader->config, limit))
        complain(
            reader, validate_node_of(reader, limit->name, limit),
            "a VIP or pool cannot share a limit with a listener or route\ndefine a second limit");
    else if (config_limit_counts_traffic(limit))
        complain(reader, validate_node_of(reader, &limit->unit, limit),
                 "listeners and routes do not count packets or bytes\nremove `unit`, or name the "
                 "limit on a VIP or pool");
    else if (has_key(limit, CONFIG_KEY_SERVER))
        complain(
            reader, validate_node_of(reader, &limit->key, limit),
            "`key: server` is for pools\nuse another key, or the backend's `total-connections`");
}

// `owner` is an HTTP listener or a route.
static void check_http(struct reader *reader, const uint32_t *limits, uint32_t count,
                       const void *owner)
{
    for (uint32_t i = 0; i < count; i++) {
        if (reader->config->rate_limits[limits[i]].unit == CONFIG_LIMIT_UNIT_CONNECTIONS)
            complain(reader, validate_node_of(reader, &limits[i], owner),
                     "with HTTP, a limit counts requests\nremove `unit` from the limit");
    }
}

static bool has_source_key_only(const struct config_rate_limit *limit)
{
    bool by_source = has_key(limit, CONFIG_KEY_ADDRESS) || has_key(limit, CONFIG_KEY_PREFIX);
    return limit->key_count <= (by_source ? 1 : 0);
}

static void check_punt(struct reader *reader, const struct config_punt *punt)
{
    for (uint32_t i = 0; i < punt->rate_limit_count; i++) {
        const struct config_rate_limit *limit = &reader->config->rate_limits[punt->rate_limits[i]];
        if (!config_limit_counts_traffic(limit) || !has_source_key_only(limit))
            complain(reader, validate_node_of(reader, &punt->rate_limits[i], punt),
                     "the limit %s does not apply to a port\nuse `unit: packets` or `unit: bytes`, "
                     "with `key: address`, `key: prefix` or no key",
                     limit->name);
    }
}

static void check_vip(struct reader *reader, const struct config_vip *vip)
{
    for (uint32_t i = 0; i < vip->rate_limit_count; i++) {
        const struct config_rate_limit *limit = &reader->config->rate_limits[vip->rate_limits[i]];
        if (!has_source_key_only(limit))
            complain(reader, validate_node_of(reader, &vip->rate_limits[i], vip),
                     "the key of the limit %s does not apply to a VIP\nuse `key: address`, `key: "
                     "prefix` or no key",
                     limit->name);
    }
}

static void check_pool(struct reader *reader, const struct config_pool *pool)
{
    for (uint32_t i = 0; i < pool->rate_limit_count; i++) {
        const struct config_rate_limit *limit = &reader->config->rate_limits[pool->rate_limits[i]];
        if (limit->key_count != 1 || !has_key(limit, CONFIG_KEY_SERVER))
            complain(reader, validate_node_of(reader, &pool->rate_limits[i], pool),
                     "a pool's limits apply to each of its servers\ngive the limit %s `key: "
                     "server`, or name it on a VIP",
                     limit->name);
    }
}

void validate_l4_limits(struct reader *reader, const bool *by_stream)
{
    const struct config *config = reader->config;
    for (uint32_t i = 0; i < config->rate_limit_count; i++) {
        if (by_stream[i])
            check_stream_limit(reader, &config->rate_limits[i]);
        else if (config_limit_is_l4(config, &config->rate_limits[i]))
            check_l4_limit(reader, &config->rate_limits[i]);
    }
    for (uint32_t i = 0; i < config->port_count; i++)
        check_punt(reader, &config->ports[i].punt);
    for (uint32_t i = 0; i < config->vip_count; i++)
        check_vip(reader, &config->vips[i]);
    for (uint32_t i = 0; i < config->pool_count; i++)
        check_pool(reader, &config->pools[i]);
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        if (listener->protocol == CONFIG_STREAM_HTTP)
            check_http(reader, listener->rate_limits, listener->rate_limit_count, listener);
    }
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        const struct config_http_route *route = &config->http_routes[i];
        check_http(reader, route->rate_limits, route->rate_limit_count, route);
    }
}
