// Translates each `virtual_server` into a pool and its VIPs.
#include <stdlib.h>
#include <strings.h>

#include "controlplane/import/keepalived/keepalived_priv.h"

struct service {
    struct import *import;
    const struct keepalived_statement *block;
    json_t *pool;
    const char *protocol, *forward;
    uint64_t port; // of all its VIPs; 0: any, or several
    uint32_t vip_count;
};

static void add_vip(struct service *service, const struct ip_address *address, uint64_t port)
{
    struct import *import = service->import;
    char text[IP_TEXT_SIZE];
    const char *ports = port ? import_format(import, "%u", (unsigned)port) : "any";
    const char *name = import_name(
        import, "vips",
        import_format(import, "%s-%s-%s", service->protocol, ip_format(address, text), ports));
    if (!get_text(service->pool, "name"))
        import_set(service->pool, "name", import_name(import, "pools", name));
    json_t *vip = import_add_map(import->output, "vips");
    import_set(vip, "name", name);
    import_set(vip, "address", text);
    import_set(vip, "port", ports);
    import_set(vip, "protocol", service->protocol);
    import_set(vip, "pool", get_text(service->pool, "name"));
    if (strcmp(service->protocol, "udp") == 0 && keepalived_child(service->block, "ops"))
        import_set(vip, "scheduling", "per-packet");
    service->port = service->vip_count++ == 0 || service->port == port ? port : 0;
}

// An entry of a group is an address, or a range in its last byte such as `192.0.2.1-10`.
static void add_group_entry(struct service *service, struct keepalived_statement *entry)
{
    char *range = import_format(service->import, "%s", entry->words[0]), *end = NULL;
    struct ip_address address;
    if (ip_parse(strsep(&range, "-"), &address) != ERROR_NONE)
        return;
    unsigned long last =
        range ? strtoul(range, &end, ip_is_v4(&address) ? 10 : 16) : address.bytes[15];
    if (last > UINT8_MAX || (end && *end))
        return;
    for (unsigned long byte = address.bytes[15]; byte <= last; byte++) {
        entry->used = true;
        address.bytes[15] = (uint8_t)byte;
        add_vip(service, &address, keepalived_number(service->import, entry, 1, 1, 0));
    }
}

static void add_vips(struct service *service)
{
    const struct keepalived_statement *block = service->block;
    struct ip_prefix address;
    if (ip_network_parse(keepalived_word(block, 1), &address) == ERROR_NONE)
        add_vip(service, &address.address, keepalived_number(service->import, block, 2, 1, 0));
    if (strcmp(keepalived_word(block, 1), "group") != 0)
        return;
    const char *name = keepalived_word(block, 2);
    import_set(service->pool, "name", import_name(service->import, "pools", name));
    KEEPALIVED_EACH (group, block->parent, "virtual_server_group") {
        if (strcmp(keepalived_word(group, 1), name) != 0)
            continue;
        for (struct keepalived_statement *entry = group->children;
             entry && !service->import->failed; entry = entry->next)
            add_group_entry(service, entry);
    }
}

// `method` may be NULL.
static const char *forward_of(struct import *import, const struct keepalived_statement *method)
{
    const char *name = keepalived_word(method, 1), *tunnel = keepalived_word(method, 3);
    if (strcasecmp(name, "DR") == 0)
        return "direct";
    if (method && strcasecmp(name, "TUN") == 0) {
        if (strcmp(tunnel, "gue") == 0 && strcmp(keepalived_word(method, 5), "6080") != 0)
            keepalived_report(import, method, IMPORT_UNSUPPORTED, "Weir sends GUE to port 6080");
        return *tunnel ? tunnel : "ipip";
    }
    if (method && strcasecmp(name, "NAT") != 0)
        keepalived_report(import, method, IMPORT_UNSUPPORTED, "the pool uses NAT instead");
    return "nat";
}

static const char *balancer_of(const struct service *service)
{
    static const char *const pairs[][2] = {
        {"rr", "round-robin"},       {"wrr", "weighted-round-robin"},
        {"lc", "least-connections"}, {"wlc", "least-connections"},
        {"sh", "source-hash"},       {"mh", "source-hash"},
        {"twos", "two-choices"},     {"fo", "failover"}};
    const struct keepalived_statement *scheduler = keepalived_child(service->block, "lvs_sched");
    const char *name = keepalived_word(scheduler, 1);
    if (keepalived_child(service->block, import_format(service->import, "%s-port", name)))
        return "maglev";
    for (size_t i = 0; i < COUNT_OF(pairs); i++) {
        if (strcmp(name, pairs[i][0]) == 0)
            return pairs[i][1];
    }
    if (scheduler)
        keepalived_report(service->import, scheduler, IMPORT_UNSUPPORTED,
                          "the pool uses `least-connections` instead");
    return "least-connections";
}

static void translate_persistence(const struct service *service)
{
    const struct keepalived_statement *timeout =
        keepalived_child(service->block, "persistence_timeout");
    const struct keepalived_statement *mask =
        keepalived_child(service->block, "persistence_granularity");
    uint64_t timeout_ms = keepalived_number(service->import, timeout, 1, 1000, 360000);
    if ((!timeout && !mask) || timeout_ms == 0)
        return;
    json_t *affinity = import_map(service->pool, "affinity");
    import_set_duration(affinity, "timeout", timeout_ms);
    struct ip_address netmask;
    if (ip_parse(keepalived_word(mask, 1), &netmask) == ERROR_NONE) {
        uint32_t bits;
        memcpy(&bits, netmask.bytes + 12, sizeof(bits));
        if (bits != UINT32_MAX)
            import_set_number(affinity, "prefix-ipv4", (uint64_t)__builtin_popcount(bits));
    } else if (mask || strchr(keepalived_word(service->block, 1), ':')) {
        import_set_number(affinity, "prefix-ipv6",
                          keepalived_number(service->import, mask, 1, 1, 128));
    }
}

// Returns the port that the server gets traffic on. Only NAT can change it.
static uint64_t port_of(const struct service *service, const struct keepalived_statement *server)
{
    uint64_t port = keepalived_number(service->import, server, 2, 1, 0);
    return port && strcmp(service->forward, "nat") == 0 ? port : service->port;
}

// A pool has one forwarding method, check and limit. Those of its first server apply.
static void translate_shared_settings(const struct service *service)
{
    struct import *import = service->import;
    json_t *first_health = NULL;
    uint64_t first_limit = 0;
    KEEPALIVED_EACH (server, service->block, "real_server") {
        json_t *health = keepalived_health(import, server, port_of(service, server));
        uint64_t limit = keepalived_number(import, keepalived_child(server, "uthreshold"), 1, 1, 0);
        const char *forward = forward_of(import, keepalived_inherit(server, "lvs_method"));
        first_limit = first_health ? first_limit : limit;
        first_health = first_health ? first_health : health;
        if (!json_equal(health, first_health) || limit != first_limit ||
            strcmp(forward, service->forward) != 0)
            keepalived_report(import, server, IMPORT_UNSUPPORTED,
                              "it gets the check, `uthreshold` and `lvs_method` of the first "
                              "server, which differ from its own");
    }
    if (json_object_size(first_health) > 0) {
        json_object_set(service->pool, "health", first_health);
        import_set_number(service->pool, "panic", 0);
    }
    if (first_limit == 0)
        return;
    const char *name = get_text(service->pool, "name");
    import_add(service->pool, "rate-limits", name);
    json_array_append_new(import_list(import->output, "rate-limits"),
                          json_pack("{ss ss ss sI}", "name", name, "key", "server", "algorithm",
                                    "concurrent", "max-concurrent", (json_int_t)first_limit));
}

// Returns NULL if the address is invalid.
static json_t *member_of(const struct service *service, const struct keepalived_statement *server)
{
    struct import *import = service->import;
    struct ip_prefix address;
    char text[IP_TEXT_SIZE];
    if (!keepalived_address(import, server, 1, &address))
        return NULL;
    if (!ip_is_unicast(&address.address)) {
        keepalived_report(import, server, IMPORT_UNSUPPORTED,
                          "the packet plane cannot forward to this machine");
        return NULL;
    }
    json_t *member = import_keep(import, json_object());
    const char *name =
        import_name(import, import_format(import, "pool %s", get_text(service->pool, "name")),
                    ip_format(&address.address, text));
    if (strcmp(name, text) != 0)
        import_set(member, "name", name);
    import_set(member, "address", text);
    if (port_of(service, server) != service->port)
        import_set_number(member, "port", port_of(service, server));
    return member;
}

static void translate_members(const struct service *service)
{
    const char *scheduler = keepalived_word(keepalived_child(service->block, "lvs_sched"), 1);
    // `fo` prefers the highest weight, and Weir's `failover` the first server.
    bool sorts = strcmp(scheduler, "fo") == 0;
    bool ignores_weights = sorts || strcmp(scheduler, "rr") == 0 || strcmp(scheduler, "lc") == 0;
    json_t *members = import_list(service->pool, "members");
    json_t *weights = import_keep(service->import, json_array());
    KEEPALIVED_EACH (server, service->block, "real_server") {
        json_t *member = member_of(service, server);
        uint64_t weight =
            keepalived_number(service->import, keepalived_child(server, "weight"), 1, 1, 1);
        if (!member)
            continue;
        if (weight == 0 || (weight != 1 && !ignores_weights))
            import_set_number(member, "weight", weight);
        size_t index = json_array_size(members);
        while (sorts && index > 0 &&
               json_integer_value(json_array_get(weights, index - 1)) < (json_int_t)weight)
            index--;
        json_array_insert(members, index, member);
        json_array_insert_new(weights, index, json_integer((json_int_t)weight));
    }
    const struct keepalived_statement *sorry = keepalived_child(service->block, "sorry_server");
    json_t *member = sorry ? member_of(service, sorry) : NULL;
    if (!member)
        return;
    json_object_set_new(member, "fallback", json_true());
    json_array_append(members, member);
    if (json_object_get(service->pool, "health"))
        keepalived_report(service->import, sorry, IMPORT_TRANSLATED,
                          "in Weir it must pass the health check of the other servers");
}

static void translate_service(struct import *import, struct keepalived_statement *block)
{
    const char *protocol = keepalived_word(keepalived_child(block, "protocol"), 1);
    struct service service = {.import = import,
                              .block = block,
                              .pool = import_keep(import, json_object()),
                              .protocol = strcasecmp(protocol, "UDP") == 0 ? "udp" : "tcp"};
    if (!*protocol || strcasecmp(protocol, service.protocol) == 0)
        add_vips(&service);
    if (service.vip_count == 0) {
        keepalived_report(import, block, IMPORT_UNSUPPORTED,
                          "a service needs an IP address, and TCP or UDP");
        block->children = NULL;
        return;
    }
    const struct keepalived_statement *first = keepalived_next(block->children, "real_server");
    service.forward = forward_of(import, keepalived_inherit(first ? first : block, "lvs_method"));
    if (strcmp(service.forward, "nat") != 0)
        import_set(service.pool, "forward", service.forward);
    import_set(service.pool, "balancer", balancer_of(&service));
    translate_persistence(&service);
    translate_shared_settings(&service);
    translate_members(&service);
    json_array_append(import_list(import->output, "pools"), service.pool);
}

void keepalived_translate_services(struct import *import, const struct keepalived_statement *root)
{
    KEEPALIVED_EACH (block, root, "virtual_server") {
        if (!import->failed)
            translate_service(import, block);
    }
}
