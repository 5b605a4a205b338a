// Pools, their members and balancers, as one snapshot has them.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/config/balancers.h"
#include "base/containers/registry.h"
#include "base/hash/crc32c.h"
#include "base/os/clock.h"
#include "base/placement/placement.h"
#include "dataplane/packet/tables/tables_priv.h"

// What a member's slot stands for. The name is not in it: a renamed member keeps its flows.
struct member_identity {
    char pool[CONFIG_NAME_SIZE];
    struct ip_address address;
    uint16_t port;
    uint16_t forward;
};

static enum wire_tunnel_kind tunnel_kind(enum config_forward forward)
{
    DCHECK(config_forward_tunnels(forward));
    return forward == CONFIG_FORWARD_GRE   ? WIRE_TUNNEL_GRE
           : forward == CONFIG_FORWARD_GUE ? WIRE_TUNNEL_GUE
                                           : WIRE_TUNNEL_IPIP;
}

// What the way to a tunnelled member takes, which may be less than its port.
static uint32_t path_mtu(struct compiler *compiler, struct tables_member *member)
{
    const struct tables_context *context = compiler->context;
    uint32_t mtu = compiler->tables->ports[member->out_port].mtu;
    uint64_t until_ns;
    uint16_t told =
        context->path_mtu(context->context, &member->address, context->now_ns, &until_ns);
    member->path_mtu = told < mtu ? told : 0;
    if (member->path_mtu == 0)
        return mtu;
    tables_step_at(&compiler->tables->next_path_ns, until_ns);
    return told;
}

// What fits the way to a member: less by the outer headers of a tunnel.
static uint16_t ip_size_max(struct compiler *compiler, struct tables_member *member)
{
    enum config_forward forward = (enum config_forward)member->forward;
    bool tunnels = config_forward_tunnels(forward);
    uint32_t mtu =
        tunnels ? path_mtu(compiler, member) : compiler->tables->ports[member->out_port].mtu;
    uint32_t outer =
        config_forward_outer_size(forward, ip_is_v4(&member->address)) + member->list_size;
    return (uint16_t)(mtu > outer ? mtu - outer : 0);
}

// Where the tunnel to a member begins: at its port's address towards it. False: that has none.
static bool aim_tunnel(const struct compiler *compiler, struct tables_member *member)
{
    const struct tables_port *out = &compiler->tables->ports[member->out_port];
    const struct ip_address *source =
        ip_source_towards(out->addresses, out->address_count, &member->address);
    if (!source)
        return false;
    const struct config_port *port = &compiler->config->ports[member->out_port];
    struct ip_prefix sources = {*source, 128};
    for (uint32_t i = 0; i < port->tunnel_source_count; i++) {
        if (member->forward != CONFIG_FORWARD_GUE &&
            ip_same_version(&port->tunnel_sources[i].address, source))
            sources = port->tunnel_sources[i];
    }
    wire_tunnel_between(tunnel_kind(member->forward), &sources, &member->address, &member->tunnel);
    return true;
}

static uint8_t network_length(const struct tables *tables, const struct tables_member *member)
{
    const struct tables_port *port = &tables->ports[member->out_port];
    uint8_t length = UINT8_MAX;
    for (uint32_t i = 0; i < port->address_count; i++) {
        if (port->addresses[i].length < length &&
            ip_prefixes_contain(&port->addresses[i], 1, &member->address))
            length = port->addresses[i].length;
    }
    return length;
}

static enum error reach_member(struct compiler *compiler, const struct config_pool *pool,
                               const struct config_member *from, struct tables_member *member)
{
    const struct route *route = route_lookup(compiler->tables->routes, &from->address);
    if (!route) {
        snprintf(compiler->why, TABLES_WHY_SIZE,
                 "pool %s: no route to server %s: add a route to one of the ports", pool->name,
                 from->name);
        return ERROR_NOT_FOUND;
    }
    member->out_port = (uint16_t)route->port;
    if (config_forward_tunnels(pool->forward)) {
        bool aimed = aim_tunnel(compiler, member);
        CHECK(aimed); // validate_ways() has seen it
        CHECK(wire_tunnel_size(tunnel_kind(pool->forward), &from->address) ==
              config_forward_outer_size(pool->forward, ip_is_v4(&from->address)));
    }
    if (pool->second_chance > 0)
        member->list_size =
            (uint8_t)gue_hops_size(pool->second_chance + 1, ip_is_v4(&from->address));
    const struct ip_address *hop = route->on_link ? &from->address : &route->via;
    member->next_hop = *hop;
    member->network_length = network_length(compiler->tables, member);
    member->ip_size_max = ip_size_max(compiler, member);
    return tables_need_hop(compiler, route->port, hop, &member->neighbour);
}

static struct tables_member *member_at(struct compiler *compiler, uint32_t slot)
{
    if (slot >= compiler->tables->member_limit)
        compiler->tables->member_limit = slot + 1;
    return &compiler->tables->members[slot];
}

static uint64_t member_since(const struct tables *previous, uint32_t slot, uint64_t revision)
{
    bool was_there = previous && slot < previous->member_limit && previous->members[slot].used;
    return was_there ? previous->members[slot].since : revision;
}

static uint32_t hash_of_pool(const char *name)
{
    return crc32c(0, span_of(name, strlen(name)));
}

static enum error compile_member(struct compiler *compiler, const struct config_pool *pool,
                                 const struct config_member *from, struct tables_pool *into)
{
    const struct tables_context *context = compiler->context;
    struct member_identity identity = {
        .address = from->address, .port = from->port, .forward = (uint16_t)pool->forward};
    memcpy(identity.pool, pool->name, sizeof(identity.pool));
    uint32_t slot;
    enum error error = registry_acquire(context->members, &identity, sizeof(identity), &slot);
    if (error)
        return tables_no_slot(compiler, error, "member", from->name);
    struct tables_member *member = member_at(compiler, slot);
    *member = (struct tables_member){
        .used = true,
        .address = from->address,
        .port = network_port(from->port),
        .weight = from->weight,
        .forward = (uint8_t)pool->forward,
        .client_address = (uint8_t)pool->client_address,
        .pool = into->slot,
        .pool_hash = hash_of_pool(pool->name),
        .since = member_since(context->previous, slot, context->revision),
    };
    memcpy(member->name, from->name, sizeof(member->name));
    memcpy(member->pool_name, pool->name, sizeof(member->pool_name));
    error = reach_member(compiler, pool, from, member);
    if (error)
        return error;
    into->members[into->member_count++] = slot;
    return ERROR_NONE;
}

void tables_release_pool(struct tables_pool *pool)
{
    if (!pool || --pool->references > 0)
        return;
    shared_balancer_release(pool->shared[0]);
    shared_balancer_release(pool->shared[1]);
    free(pool->shares);
    free(pool->weights);
    free(pool->members);
    free(pool);
}

// The first `bits` of 16 bytes, as two words in memory.
static void mask_of(uint32_t bits, uint64_t *words)
{
    uint8_t bytes[16] = {0};
    for (uint32_t i = 0; i < sizeof(bytes); i++) {
        uint32_t left = bits > 8 * i ? bits - 8 * i : 0;
        bytes[i] = (uint8_t)(left >= 8 ? 0xff : 0xff00u >> left);
    }
    memcpy(words, bytes, sizeof(bytes));
}

// What a client is: with affinity a prefix, else an address.
static void compile_affinity(const struct config_affinity *from, struct tables_pool *pool)
{
    pool->affinity_ms = (uint32_t)(from->timeout_ns / NANOSECONDS_PER_MILLISECOND);
    mask_of(pool->affinity_ms ? from->prefix_ipv6 : 128, pool->client_masks[false]);
    mask_of(pool->affinity_ms ? 96 + from->prefix_ipv4 : 128, pool->client_masks[true]);
}

static enum error compile_pool(struct compiler *compiler, const struct config_pool *from,
                               struct tables_pool **result)
{
    struct tables_pool *pool = calloc(1, sizeof(*pool));
    if (!pool)
        return tables_out_of_memory(compiler);
    *result = pool;
    pool->references = 1;
    pool->policy = config_pool_balancer(from);
    pool->params = placement_pool_params(compiler->config, from);
    for (uint32_t i = 0; i < compiler->config->vip_count; i++)
        pool->has_vips |= &compiler->config->pools[compiler->config->vips[i].pool] == from;
    pool->second_chance = from->second_chance;
    pool->forward = from->forward;
    pool->stateless = from->stateless;
    compiler->tables->has_stateless_pools |= pool->stateless;
    pool->reset_connections = from->reset_connections;
    compile_affinity(&from->affinity, pool);
    uint32_t *shortest_ms = &compiler->tables->affinity_min_ms;
    if (pool->affinity_ms > 0 && (*shortest_ms == 0 || pool->affinity_ms < *shortest_ms))
        *shortest_ms = pool->affinity_ms;
    memcpy(pool->name, from->name, sizeof(pool->name));
    pool->weights = calloc(from->member_count + 1, sizeof(*pool->weights));
    pool->members = calloc(from->member_count + 1, sizeof(*pool->members));
    if (!pool->weights || !pool->members ||
        placement_pool_ids(compiler->config, from, pool->weights))
        return tables_out_of_memory(compiler);
    enum error error =
        registry_acquire(compiler->context->pools, from->name, strlen(from->name) + 1, &pool->slot);
    if (error)
        return tables_no_slot(compiler, error, "pool", from->name);
    for (uint32_t i = 0; i < from->member_count; i++) {
        error = compile_member(compiler, from, &from->members[i], pool);
        if (error)
            return error;
    }
    return ERROR_NONE;
}

enum error tables_compile_pools(struct compiler *compiler)
{
    const struct config *config = compiler->config;
    struct tables *tables = compiler->tables;
    tables->pools = calloc(config->pool_count + 1, sizeof(struct tables_pool *));
    if (!tables->pools)
        return tables_out_of_memory(compiler);
    for (uint32_t i = 0; i < config->pool_count; i++) {
        // Counted first: tables_destroy() frees a pool that was half compiled.
        tables->pool_count++;
        enum error error = compile_pool(compiler, &config->pools[i], &tables->pools[i]);
        if (!error && !compiler->rehearses)
            error = tables_share_out(compiler, i);
        if (error)
            return error;
    }
    return ERROR_NONE;
}

// Where a kept member is reached now; without a route packets go on to where it was, and without an
// address of ours there from the one that was.
static enum error reach_kept_member(struct compiler *compiler, struct tables_member *member)
{
    const struct route *route = route_lookup(compiler->tables->routes, &member->address);
    if (route) {
        member->out_port = (uint16_t)route->port;
        member->next_hop = route->on_link ? member->address : route->via;
        if (config_forward_tunnels(member->forward))
            aim_tunnel(compiler, member);
    }
    member->network_length = network_length(compiler->tables, member);
    member->ip_size_max = ip_size_max(compiler, member);
    return tables_need_hop(compiler, member->out_port, &member->next_hop, &member->neighbour);
}

// A member that left the configuration stays in the tables while flows go to it. One that was there
// a snapshot ago stays in any case: until that snapshot was retired a worker could still give it a
// flow.
enum error tables_keep_members(struct compiler *compiler)
{
    const struct tables_context *context = compiler->context;
    const struct tables *previous = context->previous;
    for (uint32_t slot = 1; previous && slot < previous->member_limit; slot++) {
        const struct tables_member *before = &previous->members[slot];
        if (!before->used || compiler->tables->members[slot].used)
            continue;
        if (before->removed && !before->is_guest &&
            context->member_flows(context->context, slot) == 0)
            continue;
        struct tables_member *member = member_at(compiler, slot);
        *member = *before;
        member->removed = true;
        member->is_guest = false;
        compiler->tables->has_removed_members = true;
        enum error error = reach_kept_member(compiler, member);
        if (error)
            return error;
    }
    return ERROR_NONE;
}

// A VIP's flows outlast a change of its pool, so the server's pool may be another one, or a removed
// one. Returns `fallback` if the tables do not know its name.
static const char *pool_of_guest(const struct tables *tables, const struct tables_guest *guest,
                                 const char *fallback)
{
    if (guest->pool_hash == 0 || guest->pool_hash == hash_of_pool(fallback))
        return fallback;
    for (uint32_t i = 0; i < tables->pool_count; i++) {
        if (hash_of_pool(tables->pools[i]->name) == guest->pool_hash)
            return tables->pools[i]->name;
    }
    for (uint32_t slot = 1; slot < tables->member_limit; slot++) {
        if (tables->members[slot].used && tables->members[slot].pool_hash == guest->pool_hash)
            return tables->members[slot].pool_name;
    }
    return fallback;
}

static uint32_t create_guest_server(struct compiler *compiler, const struct tables_guest *guest,
                                    const struct member_identity *identity)
{
    const struct tables_context *context = compiler->context;
    const struct route *route = route_lookup(compiler->tables->routes, &guest->address);
    if (!route)
        return 0;
    struct tables_member member = {.used = true,
                                   .removed = true,
                                   .address = guest->address,
                                   .port = guest->server_port,
                                   .out_port = (uint16_t)route->port,
                                   .forward = guest->forward,
                                   .client_address = guest->client_address};
    memcpy(member.pool_name, identity->pool, sizeof(member.pool_name));
    member.pool_hash = guest->pool_hash ? guest->pool_hash : hash_of_pool(identity->pool);
    if (identity->port)
        ip_port_format(&guest->address, identity->port, member.name);
    else
        ip_format(&guest->address, member.name);
    uint32_t slot;
    if ((config_forward_tunnels(guest->forward) && !aim_tunnel(compiler, &member)) ||
        reach_kept_member(compiler, &member) ||
        registry_acquire(context->members, identity, sizeof(*identity), &slot))
        return 0;
    member.since = member_since(context->previous, slot, context->revision);
    *member_at(compiler, slot) = member;
    compiler->tables->has_removed_members = true;
    return slot;
}

uint32_t tables_add_guest_server(struct compiler *compiler, const struct tables_guest *guest,
                                 const char pool[static CONFIG_NAME_SIZE])
{
    struct member_identity identity = {.address = guest->address,
                                       .port = network_port(guest->server_port),
                                       .forward = guest->forward};
    memcpy(identity.pool, pool_of_guest(compiler->tables, guest, pool), sizeof(identity.pool));
    uint32_t slot = registry_find(compiler->context->members, &identity, sizeof(identity));
    if (slot == REGISTRY_NONE || !compiler->tables->members[slot].used)
        slot = create_guest_server(compiler, guest, &identity);
    if (slot != 0)
        compiler->tables->members[slot].is_guest = compiler->tables->members[slot].removed;
    return slot;
}
