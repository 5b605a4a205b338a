#include <stdio.h>
#include <stdlib.h>

#include "base/config/model/listeners.h"
#include "base/hash/siphash.h"
#include "base/wire/ip.h"
#include "controlplane/health/targets_priv.h"

#define IDENTITY_SIZE 4096u // the texts of a server and its checks have less together

static const char *or_nothing(const char *text)
{
    return text ? text : "";
}

// By all that makes a difference to what a check finds.
static uint64_t key_of(const struct target *target)
{
    static const struct siphash_key key = {0};
    const struct config_health *how = target->how;
    char text[IDENTITY_SIZE], address[IP_TEXT_SIZE];
    bool verifies = target->connections && target->connections->tls == CONFIG_ON;
    int size = snprintf(
        text, sizeof(text), "%s\n%s\n%s\n%s\n%s\n%u\n%d\n%s\n%s\n%d\n%s\n%s\n%s\n%d%d\n%s",
        target->pool, target->member, ip_format(&target->at.address, address),
        or_nothing(target->at.host), or_nothing(target->at.path), target->at.port, (int)how->check,
        or_nothing(how->host), or_nothing(how->path), (int)how->method, or_nothing(how->header),
        or_nothing(how->body), or_nothing(how->script), target->proxy_header, verifies,
        or_nothing(verifies ? target->connections->host : NULL));
    for (uint32_t i = 0; i < how->status_count; i++)
        size += snprintf(text + size, sizeof(text) - (size_t)size, "\n%u-%u",
                         how->statuses[i].first, how->statuses[i].last);
    return siphash24(key, text, (size_t)size);
}

// Covers the settings that most checks lack. Without them the key is the one that nodes of version
// 0.1.0 compute, so both can share results.
static uint64_t mix_payloads(uint64_t key, const struct config_health *how)
{
    for (uint32_t i = 0; i < how->request_header_count; i++)
        key = siphash_text(siphash_text(key, how->request_headers[i].name),
                           how->request_headers[i].value);
    if (how->send || how->send_hex || how->expect || how->expect_hex)
        key = siphash_text(
            siphash_text(siphash_text(siphash_text(key, how->send), how->send_hex), how->expect),
            how->expect_hex);
    for (uint32_t i = 0; i < how->argument_count; i++)
        key = siphash_text(key, how->arguments[i]);
    if (how->body_md5)
        key = siphash_text(key, how->body_md5);
    if (how->service)
        key = siphash_text(key, how->service);
    const struct check_type *type = check_type_of(how->check);
    return type->extend_key ? type->extend_key(key, how) : key;
}

// Returns true if the same endpoint is a different server on each node.
static bool is_node_local(const struct config_endpoint *at)
{
    return at->path || !ip_is_unicast(&at->address) || ip_is_link_local(&at->address);
}

struct list {
    const struct targets_hosts *hosts;
    uint64_t node;
    uint16_t port;      // `health-port` of the server that is being added; 0: none
    struct target *all; // NULL while the targets are only counted
    uint32_t count;
    const struct ip_address *vips[CONFIG_VIPS_MAX]; // of the pool that is being added
    enum error error;
};

static uint64_t full_key(const struct target *target, uint64_t node)
{
    uint64_t key = mix_payloads(key_of(target), target->how);
    if (target->connections && target->connections->protocol == CONFIG_SERVER_HTTP2)
        key = siphash_text(key, "http2");
    if (target->connections && config_protocol_is_cgi(target->connections->protocol))
        key = siphash_text(key + target->connections->protocol, "cgi");
    if (target->round.config)
        key = siphash_text(key, "via-vip");
    return is_node_local(&target->at) ? key ^ node : key;
}

static void add(struct list *list, struct target target)
{
    target.place = list->count++;
    if (!list->all)
        return;
    if (target.how->port != 0 && !target.at.path)
        target.at.port = target.how->port;
    if (list->port != 0 && !target.at.path)
        target.at.port = list->port;
    target.key = full_key(&target, list->node);
    if (target.round.config && list->hosts && list->hosts->ids)
        target.round.id = list->hosts->find_id(list->hosts->ids, target.pool, target.member);
    if (target.round.config && !list->error)
        list->error = vip_round_init(&target.round, list->vips);
    list->all[target.place] = target;
}

static void add_server(struct list *list, struct target target)
{
    struct ip_address addresses[TARGETS_ADDRESSES_MAX], fallbacks[TARGETS_ADDRESSES_MAX] = {0};
    const struct targets_hosts *hosts = list->hosts;
    uint32_t count =
        target.at.host && hosts ? hosts->find(hosts->context, target.at.host, addresses) : 0;
    target.unresolved = target.at.host && count == 0;
    uint32_t fallback_count = count > 0 && hosts->fallbacks
                                  ? hosts->find(hosts->fallbacks, target.at.host, fallbacks)
                                  : 0;
    if (count == 0)
        add(list, target);
    for (uint32_t i = 0; i < count; i++) {
        target.at.address = addresses[i];
        target.fallback = fallbacks[i];
        target.has_fallback = i < fallback_count;
        add(list, target);
    }
}

static int by_key(const void *left, const void *right)
{
    const struct target *a = left, *b = right;
    return a->key < b->key ? -1 : a->key > b->key;
}

struct target *targets_find(struct target *all, uint32_t count, uint64_t key)
{
    const struct target wanted = {.key = key};
    return count ? bsearch(&wanted, all, count, sizeof(*all), by_key) : NULL;
}

void targets_rename(struct target *all, uint32_t count, const struct config_renames *renames,
                    uint64_t node)
{
    for (struct target *target = all; target < all + count; target++) {
        const struct config_rename *rename =
            config_renames_find(renames, target->pool, target->member);
        if (!rename || !rename->keeps_address)
            continue;
        target->pool = rename->to.pool;
        target->member = rename->to.server;
        target->key = full_key(target, node);
        target->under_way = false; // the result would have the old key
    }
    qsort(all, count, sizeof(*all), by_key);
}

static void read_pool(const struct config *config, uint32_t index, struct list *list)
{
    const struct config_pool *pool = &config->pools[index];
    uint16_t port = config_pool_port(config, index);
    const uint32_t vips = config_via_vip_addresses(config, index, list->vips);
    for (uint32_t i = 0; pool->health.check && i < pool->member_count; i++) {
        const struct config_member *member = &pool->members[i];
        if (member->state == CONFIG_MEMBER_MAINTENANCE)
            continue;
        add(list,
            (struct target){
                .pool = pool->name,
                .member = member->name,
                .how = &pool->health,
                .round = {.config = vips > 0 ? config : NULL, .pool = index, .count = vips},
                .proxy_header = pool->client_address == CONFIG_CLIENT_ADDRESS_PROXY_V2,
                .at = {.address = member->address, .port = member->port ? member->port : port}});
    }
}

static void read_backend(const struct config *config, const struct config_backend *backend,
                         struct list *list)
{
    for (uint32_t i = 0; backend->health.check && i < backend->server_count; i++) {
        const struct config_server *server = &backend->servers[i];
        if (server->state == CONFIG_MEMBER_MAINTENANCE)
            continue;
        list->port = server->health_port;
        add_server(
            list,
            (struct target){.pool = backend->name,
                            .member = server->name,
                            .how = &backend->health,
                            .at = server->address,
                            .connections = &backend->connections,
                            .certificate = config_client_certificate(config, &backend->connections),
                            .proxy_header = backend->connections.proxy_header == CONFIG_ON});
    }
}

static void read_all(const struct config *config, struct list *list)
{
    list->count = 0;
    list->port = 0;
    for (uint32_t i = 0; config && i < config->pool_count; i++)
        read_pool(config, i, list);
    for (uint32_t i = 0; config && i < config->backend_count; i++)
        read_backend(config, &config->backends[i], list);
}

void targets_free(struct target *all, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        vip_round_fini(&all[i].round);
    free(all);
}

enum error targets_read(const struct config *config, const struct targets_hosts *hosts,
                        uint64_t node, struct target **all, uint32_t *count)
{
    struct list list = {.hosts = hosts, .node = node};
    read_all(config, &list);
    list.all = calloc(list.count + 1, sizeof(*list.all));
    if (!list.all)
        return ERROR_NO_MEMORY;
    read_all(config, &list);
    if (list.error) {
        targets_free(list.all, list.count);
        return list.error;
    }
    qsort(list.all, list.count, sizeof(*list.all), by_key);
    *all = list.all;
    *count = list.count;
    return ERROR_NONE;
}
