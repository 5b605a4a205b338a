// What all of a list's items stand for together, and the tables of the packet plane must hold: what
// a start or a reload would refuse is refused here, with its place.
#include <inttypes.h>
#include <string.h>

#include "base/config/validate/validate_priv.h"
#include "base/hash/siphash.h"

static uint64_t count_prefixes(const struct ip_prefix *prefixes, uint32_t count, bool v4)
{
    uint64_t of_version = 0;
    for (uint32_t i = 0; i < count; i++)
        of_version += ip_is_v4(&prefixes[i].address) == v4;
    return count == 0 ? 1 : of_version; // an empty list is one item: any
}

// A rule stands for every combination of its lists' items, once for each IP version.
static uint64_t combinations(const struct config_access_rule *rule, bool v4)
{
    uint64_t ports = rule->port_count ? rule->port_count : 1;
    uint64_t source_ports = rule->source_port_count ? rule->source_port_count : 1;
    return count_prefixes(rule->from, rule->from_count, v4) *
           count_prefixes(rule->to, rule->to_count, v4) * ports * source_ports;
}

static void check_combinations(struct reader *reader, bool v4)
{
    const struct config *config = reader->config;
    uint64_t sum = 0;
    for (uint32_t i = 0; i < config->access_rule_count; i++) {
        const struct config_access_rule *rule = &config->access_rules[i];
        uint64_t own = combinations(rule, v4);
        sum += own;
        if (sum <= CONFIG_COMBINATIONS_MAX)
            continue;
        complain(reader, validate_node_of(reader, rule->name, rule),
                 "too many combinations of %s networks and ports: %" PRIu64
                 " in this rule, %" PRIu64 " in total so far\nthe limit for all rules together is "
                 "%u; merge networks or use fewer port ranges",
                 v4 ? "IPv4" : "IPv6", own, sum, CONFIG_COMBINATIONS_MAX);
        return;
    }
}

// Where a member of a NAT or FullNAT pool is asked and answers.
struct endpoint_key {
    struct ip_address address;
    uint16_t port;     // 0: of echo
    uint16_t protocol; // from 1 on, 0: the key is free
};

#define SET_ROOM (4 * 65536u) // a power of two, well above CONFIG_ENDPOINTS_MAX

struct endpoint_key_set {
    struct endpoint_key *keys;
    uint32_t count;
};

static struct endpoint_key key_of(const struct config_vip *vip, const struct config_member *member)
{
    return (struct endpoint_key){
        .address = member->address,
        .port = (member->port && vip->port) || config_vip_has_range(vip) ? member->port : vip->port,
        .protocol = (uint16_t)(vip->protocol + 1)};
}

// Returns the index of a key, or of the free place where it belongs.
static uint32_t place_of(const struct endpoint_key_set *set, const struct endpoint_key *key)
{
    static const struct siphash_key any = {0};
    uint32_t at = (uint32_t)siphash24(any, key, sizeof(*key)) % SET_ROOM;
    while (set->keys[at].protocol != 0 && memcmp(&set->keys[at], key, sizeof(*key)) != 0)
        at = (at + 1) % SET_ROOM;
    return at;
}

static void add_key(struct endpoint_key_set *set, const struct endpoint_key *key)
{
    uint32_t at = place_of(set, key);
    set->count += set->keys[at].protocol == 0;
    set->keys[at] = *key;
}

static bool counts(struct reader *reader, const struct config_vip *vip)
{
    if (vip->pool == CONFIG_NONE || validate_is_bad(reader, &vip->port) ||
        validate_is_bad(reader, &vip->protocol))
        return false;
    const struct config_pool *pool = &reader->config->pools[vip->pool];
    return config_forward_translates(pool->forward) && !validate_is_bad(reader, &pool->forward);
}

// Whether a vip before this one brought its pool's members to the same ports.
static bool is_repeated(const struct config *config, uint32_t vip_index)
{
    const struct config_vip *vip = &config->vips[vip_index];
    for (uint32_t i = 0; i < vip_index; i++) {
        const struct config_vip *other = &config->vips[i];
        if (other->pool == vip->pool && other->port == vip->port &&
            other->ports.last == vip->ports.last && other->protocol == vip->protocol)
            return true;
    }
    return false;
}

static void add_members(struct reader *reader, const struct config_vip *vip,
                        struct endpoint_key_set *set)
{
    const struct config_pool *pool = &reader->config->pools[vip->pool];
    for (uint32_t i = 0; i < pool->member_count && set->count <= CONFIG_ENDPOINTS_MAX; i++) {
        const struct config_member *member = &pool->members[i];
        if (validate_is_bad(reader, &member->address) || validate_is_bad(reader, &member->port))
            continue;
        const struct endpoint_key key = key_of(vip, member);
        add_key(set, &key);
    }
}

static void check_endpoints(struct reader *reader)
{
    const struct config *config = reader->config;
    uint64_t most = 0;
    for (uint32_t i = 0; i < config->vip_count; i++) {
        if (counts(reader, &config->vips[i]))
            most += config->pools[config->vips[i].pool].member_count;
    }
    if (most <= CONFIG_ENDPOINTS_MAX)
        return;
    struct endpoint_key_set set = {
        .keys = arena_take(reader->scratch, SET_ROOM * sizeof(struct endpoint_key))};
    for (uint32_t i = 0; i < config->vip_count; i++) {
        const struct config_vip *vip = &config->vips[i];
        if (!counts(reader, vip) || is_repeated(config, i))
            continue;
        add_members(reader, vip, &set);
        if (set.count <= CONFIG_ENDPOINTS_MAX)
            continue;
        complain(reader, validate_node_of(reader, &vip->pool, vip),
                 "too many server addresses and ports in `nat` and `fullnat` pools\nthe limit is "
                 "%u, and a server without `port` counts once per VIP port; use fewer servers or "
                 "VIPs, or a tunnel such as `forward: ipip`",
                 CONFIG_ENDPOINTS_MAX);
        return;
    }
}

static bool is_static_nat(const struct config *config, const struct config_vip *vip)
{
    return vip->pool != CONFIG_NONE &&
           config->pools[vip->pool].forward == CONFIG_FORWARD_STATIC_NAT;
}

bool validate_is_static_nat_server(const struct config *config, const struct config_vip *vip,
                                   const struct config_member *member)
{
    if (!config_forward_translates(config->pools[vip->pool].forward))
        return false;
    const struct endpoint_key key = key_of(vip, member);
    for (uint32_t i = 0; i < config->vip_count; i++) {
        const struct config_vip *other = &config->vips[i];
        if (!is_static_nat(config, other))
            continue;
        const struct config_pool *pool = &config->pools[other->pool];
        for (uint32_t j = 0; j < pool->member_count; j++) {
            const struct endpoint_key taken = key_of(other, &pool->members[j]);
            if (memcmp(&key, &taken, sizeof(key)) == 0)
                return true;
        }
    }
    return false;
}

// The endpoints of `static-nat` servers, and the VIP of each.
struct claims {
    struct endpoint_key_set set;
    const struct config_vip **vips; // indexed like the keys
};

// Complains if a server of the VIP is claimed by another. A `static-nat` VIP claims its own.
static void check_claims(struct reader *reader, const struct config_vip *vip, struct claims *claims)
{
    const struct config_pool *pool = &reader->config->pools[vip->pool];
    for (uint32_t i = 0; i < pool->member_count && claims->set.count <= CONFIG_ENDPOINTS_MAX; i++) {
        const struct config_member *member = &pool->members[i];
        if (validate_is_bad(reader, &member->address) || validate_is_bad(reader, &member->port))
            continue;
        const struct endpoint_key key = key_of(vip, member);
        const struct config_vip **owner = &claims->vips[place_of(&claims->set, &key)];
        if (*owner && *owner != vip) {
            complain(reader, validate_node_of(reader, &vip->pool, vip),
                     "server `%s` also serves VIP `%s` (line %u) at the same address and port\n"
                     "`forward: static-nat` finds the VIP of a reply by these alone; give the "
                     "server a port for each VIP, or use `forward: nat`",
                     member->name, (*owner)->name,
                     validate_node_of(reader, &(*owner)->pool, *owner)->line);
            return;
        }
        if (pool->forward == CONFIG_FORWARD_STATIC_NAT) {
            *owner = vip;
            add_key(&claims->set, &key);
        }
    }
}

static void check_static_nat(struct reader *reader)
{
    const struct config *config = reader->config;
    bool in_use = false;
    for (uint32_t i = 0; i < config->pool_count; i++) {
        const struct config_pool *pool = &config->pools[i];
        if (pool->forward != CONFIG_FORWARD_STATIC_NAT)
            continue;
        in_use = true;
        if (pool->discover.dns || pool->discover.srv || pool->discover.file)
            complain(reader, validate_node_of(reader, &pool->forward, pool),
                     "`discover` does not work with `forward: static-nat`\na discovered server "
                     "might serve another VIP; list the servers in `members`, or use `forward: "
                     "nat`");
    }
    if (!in_use)
        return;
    struct claims claims = {
        .set.keys = arena_take(reader->scratch, SET_ROOM * sizeof(struct endpoint_key)),
        .vips = arena_take(reader->scratch, SET_ROOM * sizeof(struct config_vip *))};
    for (uint32_t i = 0; i < config->vip_count; i++) {
        if (counts(reader, &config->vips[i]) && is_static_nat(config, &config->vips[i]))
            check_claims(reader, &config->vips[i], &claims);
    }
    for (uint32_t i = 0; i < config->vip_count; i++) {
        const struct config_vip *vip = &config->vips[i];
        if (counts(reader, vip) && !is_static_nat(config, vip) && !is_repeated(config, i))
            check_claims(reader, vip, &claims);
    }
}

void validate_sums(struct reader *reader)
{
    check_combinations(reader, true);
    check_combinations(reader, false);
    check_endpoints(reader);
    check_static_nat(reader);
}
