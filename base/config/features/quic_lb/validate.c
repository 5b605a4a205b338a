// Checks `quic-lb` in listeners and VIPs, and the server IDs of members.
#include <string.h>

#include "base/config/balancers.h"
#include "base/config/config.h"
#include "base/config/features/quic_lb/quic_lb.h"
#include "base/config/features/rate_limits/rate_limits.h"
#include "base/config/validate/validate_priv.h"

static bool is_hexadecimal(const char *text)
{
    return text[strspn(text, "0123456789abcdefABCDEF")] == '\0';
}

static void check_format(struct reader *reader, const struct config_quic_lb *lb, uint32_t max)
{
    if (lb->server_id_bytes + lb->nonce_bytes > max)
        complain(reader, validate_node_of(reader, &lb->nonce_bytes, lb),
                 "the server ID and the nonce have %u bytes together, and the limit is %u\nlower "
                 "`server-id-length` or `nonce-length`",
                 lb->server_id_bytes + lb->nonce_bytes, max);
    if (lb->key && !validate_is_bad(reader, &lb->key) &&
        (strlen(lb->key) / 2 != QUIC_LB_KEY_SIZE || strlen(lb->key) % 2 ||
         !is_hexadecimal(lb->key)))
        complain(reader, validate_node_of(reader, &lb->key, lb),
                 "the key is not 32 hexadecimal digits\ncreate one with `openssl rand -hex 16`");
}

// Returns true if the field is absent, or a number that fits into `size` bytes.
static bool check_server_id(struct reader *reader, char *const *field, uint32_t size)
{
    if (!*field)
        return true;
    const struct tree_node *node = validate_node_of(reader, field, NULL);
    if (!is_hexadecimal(*field))
        complain(reader, node, "the server ID is not a hexadecimal number\nwrite it as in `0a01`");
    else if (strlen(*field + strspn(*field, "0")) > 2 * (size_t)size)
        complain(reader, node,
                 "the server ID does not fit into `server-id-length: %u`\nuse at most %u digits, "
                 "or raise the length",
                 size, 2 * size);
    else
        return true;
    return false;
}

// Discovery must not make a file invalid, so a discovered member may repeat an ID.
static void check_members(struct reader *reader, const struct config_pool *pool, uint32_t size)
{
    const uint32_t count = pool->member_count - pool->found_count;
    union quic_lb_server_id *ids = arena_take(reader->scratch, count * sizeof(*ids));
    struct named *named = arena_take(reader->scratch, count * sizeof(*named));
    for (uint32_t i = 0; i < pool->member_count; i++) {
        const struct config_member *member = &pool->members[i];
        if (!check_server_id(reader, &member->quic_server_id, size))
            return;
        if (i >= count)
            continue;
        ids[i] = config_quic_lb_server_id(size, member->quic_server_id, member->name);
        named[i] = (struct named){&ids[i], sizeof(ids[i]),
                                  validate_node_of(reader, &member->quic_server_id, member)};
    }
    validate_refuse_twice(reader, named, count, "another server of the pool has this server ID",
                          "give each server its own `quic-server-id`, or raise `server-id-length`");
}

static void check_limits(struct reader *reader, const struct tree_node *node,
                         const uint32_t *limits, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct config_rate_limit *limit = &reader->config->rate_limits[limits[i]];
        if (!config_limit_counts_traffic(limit))
            complain(reader, node,
                     "the limit %s counts connections, and `quic-lb` tracks none\ngive the limit "
                     "`unit: packets`, or limit connections on the servers",
                     limit->name);
    }
}

// Returns the key of a pool's setting that needs flows, or NULL.
static const char *find_stateful_key(const struct config_pool *pool)
{
    if (pool->affinity.timeout_ns)
        return "affinity";
    if (pool->second_chance)
        return "second-chance";
    return balancer_is_stateless(config_pool_balancer(pool)) ? NULL : "balancer";
}

static void check_vip(struct reader *reader, const struct config_vip *vip)
{
    const struct config_pool *pool = &reader->config->pools[vip->pool];
    const struct tree_node *node = validate_node_of(reader, vip->quic_lbs, vip->quic_lbs);
    if (vip->protocol != CONFIG_PROTOCOL_UDP)
        complain(reader, node, "`quic-lb` needs `protocol: udp`\nchange the protocol");
    else if (config_vip_is_wide(vip))
        complain(reader, node,
                 "`quic-lb` works with neither a port range nor `scheduling: per-packet`\ngive the "
                 "VIP a single port, and remove `scheduling`");
    if (config_forward_two_way(pool->forward))
        complain(reader, node,
                 "`quic-lb` keeps no flows, and `forward: %s` needs them for replies\ngive pool %s "
                 "`forward: direct`, `static-nat` or a tunnel",
                 config_forward_text(pool->forward), pool->name);
    else if (find_stateful_key(pool))
        warn(reader, node,
             "`%s` of pool %s needs flows, so this VIP selects servers by a hash\ngive the VIP a "
             "pool without that key",
             find_stateful_key(pool), pool->name);
    check_limits(reader, node, vip->rate_limits, vip->rate_limit_count);
    check_limits(reader, node, pool->rate_limits, pool->rate_limit_count);
    uint32_t seen = 0;
    for (uint32_t i = 0; i < vip->quic_lb_count; i++) {
        const struct config_quic_lb *lb = &vip->quic_lbs[i];
        check_format(reader, lb, QUIC_LB_FIELDS_MAX);
        if (seen >> lb->config_id & 1)
            complain(reader, validate_node_of(reader, &lb->config_id, lb),
                     "two entries have config ID %u\ngive each its own `config-id`", lb->config_id);
        seen |= 1U << lb->config_id;
    }
}

// Checks the members once for each length that the pool's VIPs use.
static void check_pool(struct reader *reader, uint32_t index)
{
    const struct config *config = reader->config;
    const struct config_pool *pool = &config->pools[index];
    uint32_t sizes = 0;
    for (uint32_t v = 0; v < config->vip_count; v++) {
        const struct config_vip *vip = &config->vips[v];
        for (uint32_t i = 0; vip->pool == index && i < vip->quic_lb_count; i++)
            sizes |= 1U << vip->quic_lbs[i].server_id_bytes;
    }
    for (uint32_t size = 1; size <= QUIC_LB_SERVER_ID_MAX && reader->problems->count == 0; size++) {
        if (sizes >> size & 1)
            check_members(reader, pool, size);
    }
    for (uint32_t i = 0; sizes == 0 && i < pool->member_count; i++) {
        if (!pool->members[i].quic_server_id)
            continue;
        warn(reader, validate_node_of(reader, &pool->members[i].quic_server_id, NULL),
             "`quic-server-id` has no effect\nadd `quic-lb` to a UDP VIP of pool %s", pool->name);
        return;
    }
}

static void validate_quic_lb(struct reader *reader)
{
    const struct config *config = reader->config;
    if (reader->problems->count > 0)
        return; // these checks follow references
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_quic_lb *lb = &config->listeners[i].quic_lb;
        check_format(reader, lb, CONFIG_QUIC_LB_LISTENER_MAX);
        check_server_id(reader, &lb->server_id, lb->server_id_bytes);
    }
    for (uint32_t i = 0; i < config->vip_count; i++) {
        if (config->vips[i].quic_lb_count > 0)
            check_vip(reader, &config->vips[i]);
    }
    for (uint32_t i = 0; i < config->pool_count; i++)
        check_pool(reader, i);
}

const struct config_feature config_feature_quic_lb = {
    .validate = validate_quic_lb,
};
